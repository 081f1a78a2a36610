"""Three nodes that are far from each other, and clients that are near to all of them. A distance is a round trip. It needs root.

Whole IP packets are delayed, so TCP's handshakes and windows feel the distance. Kafka's socket buffers are left to the kernel, as its
operators do at a distance: its defaults would allow a follower only 64 KiB in each round trip."""
import itertools
import json
import time
from functools import partial
from statistics import median

from confluent_kafka import KafkaException, TopicPartition

import systems
from frame import Figure, Row, Target
from harness import BIN, clients
from harness.cleanup import at_end
from harness.cluster import Cluster
from harness.network import Network
from harness.wait import until
from measure import Machine
from sites import SETTINGS, Client, Site

KERNEL_BUFFERS = [f"{name}.buffer.bytes=-1" for name in ("socket.send", "socket.receive", "replica.socket.receive")]
PARTITIONS, RECORD_BYTES, RATE = 6, 1000, 500
BULK_RECORDS = 20_000  # for each second of a turn
PRODUCER = {"partitions": PARTITIONS, "size": RECORD_BYTES, "enable_idempotence": "true", "acks": "all"}


class DistantNodes(Site):
    def __init__(self, program):
        self.cluster = Cluster(systems.new_directory(f"distant-{program.name}"), settings=[*SETTINGS, *KERNEL_BUFFERS], program=program)
        network = Network(self.cluster)
        self._delay = Client(["nice", "-n", "-20", BIN / "bench_delay", "delay"])  # a network doesn't wait for a core
        at_end(self._delay.kill)
        self._delay.read()
        network.route_through("delay")
        super().__init__(program, self.cluster.start().nodes)
        self.new_names = (f"far-{i}" for i in itertools.count())

    def set_distance(self, ms):
        self._delay.write(ms * 1000 // 2)
        self._delay.read()


def commit_ms(consumer, topic, offset):
    began = time.monotonic()
    consumer.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)
    return 1000 * (time.monotonic() - began)


def reassign(site, topic, assignment):
    """Returns the seconds until just these replicas are in sync."""
    plan = site.cluster.dir / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [
        {"topic": topic, "partition": p, "replicas": replicas} for p, replicas in enumerate(assignment)]}))
    began = time.monotonic()
    site.weir("reassign-partitions", "--execute", "--additional", "--reassignment-json-file", plan)
    until("the replicas are in sync", lambda: all(set(p.isrs) == set(assignment[p.id]) for p in site.partitions(topic).values()),
          longest_pause=0.02)
    return time.monotonic() - began


def bulk_rates(site, records):
    """Fills a topic at full speed. Then each partition loses a replica, and gets it back."""
    topic, megabytes = next(site.new_names), records * RECORD_BYTES / 1e6
    site.create(topic, PARTITIONS)
    clients.wait_known(site, topic)
    assignment = [p.replicas for _, p in sorted(site.partitions(topic).items())]
    produce_s = site.load("produce", topic, records=records, **PRODUCER)["seconds"]
    reassign(site, topic, [replicas[:-1] for replicas in assignment])
    catch_up_s = reassign(site, topic, assignment)
    site.delete_topics()
    return {"produce": megabytes / produce_s, "catch_up": megabytes / catch_up_s}


def topic_and_consumer(site):
    topic = next(site.new_names)
    clients.create_topic(site, topic, PARTITIONS, 3, {"min.insync.replicas": "2"})
    consumer = clients.consumer(site, {"group.id": topic})
    at_end(consumer.close)
    until("the group has a coordinator", lambda: commit_ms(consumer, topic, 0), ignore=KafkaException)
    return topic, consumer


def small_requests(site):
    def turn(seconds):
        for offset in range(int(seconds * 200)):
            commit_ms(consumer, topic, offset)
        site.load("produce", topic, records=int(seconds * 600), linger_ms=0, batch_num_messages=1, **PRODUCER)
        return site.load("transactions", topic, transactions=int(seconds * 10), records=PARTITIONS, transactional_id=topic, linger_ms=0, **PRODUCER)

    site.set_distance(0)
    topic, consumer = topic_and_consumer(site)
    yield turn


def replication(ms, site):
    """Each turn does all kinds of work, so that one warm-up serves them all."""
    def turn(seconds):
        site.set_distance(ms)
        cpu, machine, round_trips = site.meter.cpu(), Machine(), int(seconds * 100 / ms)
        single = site.load("latency", topic, rate=RATE // ms, records=round_trips // 2 + 1, linger_ms=0, **PRODUCER)
        records = site.load("latency", topic, rate=RATE, records=int(RATE * seconds / 5), linger_ms=0, **PRODUCER)
        commit = median(commit_ms(consumer, topic, offset) for offset in range(round_trips + 1))
        n = round_trips // 3 + 2
        transactions = site.load("transactions", topic, transactions=n, records=PARTITIONS, transactional_id=topic, linger_ms=0, **PRODUCER)
        return {"single_ms": single["p50_ms"], "p50_ms": records["p50_ms"], "commit_ms": commit, "transaction_ms": transactions["p50_ms"],
                "busy": machine.busy(), **bulk_rates(site, int(BULK_RECORDS * seconds)), "cpu_s": site.meter.cpu() - cpu}

    topic, consumer = topic_and_consumer(site)
    yield turn


def longest_wait_ms(site, victim):
    """Of the records of two seconds, during which a leader is killed. The producer learns of that before the other nodes do. So it may
    be told the old leader once more, and librdkafka then asks again only within a second."""
    topic = next(site.new_names)
    site.create(topic, PARTITIONS)
    clients.wait_known(site, topic)
    with Client([*site.load_command("latency", topic, rate=RATE, records=2 * RATE, linger_ms=0, **PRODUCER), "log_level=0"]) as producer:
        until("the records of half a second have arrived",
              lambda: sum(log.stat().st_size for log in victim.data.glob(f"{topic}-*/*.log")) > RATE * RECORD_BYTES / 2)
        victim.kill()
        figures = json.loads(producer.read())
    assert not figures["failed"], figures
    victim.start()
    site.wait_in_sync(topic)
    return figures["max_ms"]


def failover(ms, site):
    def turn(_seconds):
        active = site.cluster.active_controller()
        return {"leader_ms": longest_wait_ms(site, next(node for node in site.nodes if node is not active)),
                "controller_ms": longest_wait_ms(site, site.cluster.wait_voters_caught_up())}

    site.set_distance(ms)
    yield turn


FIGURES = [Figure("single_ms", "ms", "median time to the acknowledgement, one record at a time", latency=True),
           Figure("p50_ms", "ms", f"median time to the acknowledgement, {RATE} records a second", latency=True),
           Figure("commit_ms", "ms", "median time to commit an offset", latency=True),
           Figure("transaction_ms", "ms", "median time of a transaction", latency=True),
           Figure("produce", "MB/s", "producing 100 MB to six partitions"),
           Figure("catch_up", "MB/s", "copying them to new replicas")]
ROWS = [
    # The shorter distance comes first: it has more requests in a second, which warm Kafka sooner.
    Row("distance_2", "2 ms between the nodes", partial(replication, 2), FIGURES, site=DistantNodes, cost="cpu_s", primer=small_requests),
    Row("distance_30", "30 ms between the nodes", partial(replication, 30), FIGURES, site=DistantNodes, cost="cpu_s"),
    Row("distant_failover", "kill -9 with 60 ms between the nodes", partial(failover, 60), [
        Figure("leader_ms", "ms", "longest wait of a record, if a leader dies", Target(1000)),
        Figure("controller_ms", "ms", "longest wait of a record, if that is also the active controller", Target(1000))],
        site=DistantNodes, cost=None, systems=("weir",)),
]
