#!/usr/bin/python3
"""The table of bad days in docs/guarantees.md: the same faults with Kafka and with weir, both with their default settings. It needs root.

It takes about 45 minutes. Each day gets a new cluster of each system, with the machines and the clients of faults.py. The clients have their libraries' defaults, but
for a second Java producer, which has acks=1. Each turn has new clients and topics, and its victim is the active controller in every second
turn. A turn's line has each producer's longest gap between two acknowledgements, and how many of its acknowledged records are lost."""
import argparse
import contextlib
import time

from faults import DISK_MB, PARTITIONS, WRITTEN, Machines
import systems
from confluent_kafka import KafkaError, KafkaException
from harness import cleanup, clients, disks, kafka
from harness.load import reader_of
from harness.node import BROKER, COMBINED, CONTROLLER
from harness.wait import LIMIT, until

LIBRARIES = ["java", "librdkafka", "java acks=1"]
LIMIT_S = 90  # a longer gap counts as endless
WATCH_S = 15  # for a fault that needn't take its victim out of the ISRs. It is longer than Kafka's session of 9 s.
STALL_S, SYNC_MS = 3, 500
LINK_MB_PER_S, LINK_QUEUE_MS = 5, 250
FLOOD_RECORD = bytes(100_000)
FLOOD_MB_PER_S = 20
DELETED_RECORDS, REGRET_S = 1000, 90  # Kafka removes a deleted topic's files after 60 s


class DefaultKafka(systems.Kafka):
    settings = kafka.KafkaProgram.settings


SYSTEMS = {"kafka": DefaultKafka(), "weir": systems.Weir()}


def stored_records(cluster, topic):
    """(partition, number) of each record that a consumer gets."""
    consumer, stored, ends = reader_of(cluster, topic, PARTITIONS), set(), set()

    def read_more():
        for message in consumer.consume(10_000, 0.1):
            if not message.error():
                stored.add((message.partition(), int(message.value())))
            elif message.error().code() == KafkaError._PARTITION_EOF:
                ends.add(message.partition())
        return len(ends) == PARTITIONS

    with contextlib.closing(consumer):
        until(f"{topic} is read to its end", read_more)
    return stored


def losses(cluster, client):
    """Only what a leader has replicated can be read, so all replicas must be in sync first."""
    clients.wait_in_sync(cluster, client.topic)
    with contextlib.suppress(AssertionError):
        until("the last records are committed", lambda: client.acknowledged <= stored_records(cluster, client.topic), seconds=3)
    return len(client.acknowledged - stored_records(cluster, client.topic))


def gaps(fault, **arguments):
    """A day on which a fault hits a leader. fault(machines, node) is a context manager."""
    def day(machines, turn):
        with machines.clients(LIBRARIES) as running:
            found = machines.measure(running, lambda node: fault(machines, node), turn, limit=LIMIT_S, **arguments)
        return "; ".join(f"{client.library}: {found[client.library, WRITTEN]:.2f} s, {losses(machines.cluster, client)} lost, "
                         f"{client.errors} errors" for client in running)
    return day


def report(text):
    print(f"    {text}", flush=True)


@contextlib.contextmanager
def vanished(machines, node):
    """Clients wait for their own timeouts here, so this also reports when the cluster has replaced the leader."""
    other, began = next(each for each in machines.cluster.nodes if each is not node), time.monotonic()
    with machines.vanished(node):
        until("the victim leads no partition", lambda: all(p["leader"] != node.id for p in machines.partitions(other)), ignore=AssertionError)
        report(f"new leaders after {time.monotonic() - began:.1f} s")
        yield


@contextlib.contextmanager
def stalled(_machines, node):
    node.pause()
    time.sleep(STALL_S)
    node.resume()
    yield


@contextlib.contextmanager
def cut_off(machines, node):
    """Only the other nodes can't reach the victim. Its clients can."""
    machines.network.partition([node], [other for other in machines.cluster.nodes if other is not node])
    time.sleep(STALL_S)
    machines.network.heal()
    yield


def slow_syncs(machines, _node):
    return disks.delayed_syncs(machines.cluster.nodes, SYNC_MS)


@contextlib.contextmanager
def slow_syncs_and_kill(machines, node):
    """The node returns only afterwards, because Kafka's doesn't start while syncs are that slow."""
    with slow_syncs(machines, node):
        node.kill()
        yield
    node.start()


def full_link(machines, node):
    return machines.network.full_link(node, True, LINK_MB_PER_S, LINK_QUEUE_MS)


def report_ended_nodes(machines):
    report(f"{sum(not node.alive() for node in machines.cluster.nodes)} of 3 processes have ended")


@contextlib.contextmanager
def full_disk(machines, node):
    with machines.full(node):
        yield
        report_ended_nodes(machines)


@contextlib.contextmanager
def restarted(_machines, node):
    node.stop()
    node.start()
    yield


def flood(machines, _turn):
    """One producer tries to write twice as much as a disk takes. Kafka's brokers don't start again on full disks, so there is one turn."""
    @contextlib.contextmanager
    def flooded(_node):
        clients.create_topic(machines.cluster, "careless", PARTITIONS, 3)
        flooder, began = clients.producer(machines.cluster), time.monotonic()
        for sent in range(2 * DISK_MB * 10 ** 6 // len(FLOOD_RECORD)):
            time.sleep(max(0, began + sent * len(FLOOD_RECORD) / (FLOOD_MB_PER_S * 10 ** 6) - time.monotonic()))
            flooder.produce("careless", FLOOD_RECORD, partition=sent % PARTITIONS)
            flooder.poll(0)
        yield
        report_ended_nodes(machines)

    with machines.clients(LIBRARIES) as running:
        found = machines.measure(running, flooded, 0, limit=2 * WATCH_S, watch_s=WATCH_S)
    return "; ".join(f"{client.library}: {found[client.library, WRITTEN]:.2f} s, {client.errors} errors" for client in running)


def write_numbers(cluster, topic, numbers):
    producer = clients.producer(cluster)
    for number in numbers:
        producer.produce(topic, str(number), partition=number % PARTITIONS)
    assert producer.flush(LIMIT) == 0


def deleted_topic(machines, _turn):
    cluster = machines.cluster
    clients.create_topic(cluster, "orders", PARTITIONS, 3)
    write_numbers(cluster, "orders", range(DELETED_RECORDS))
    cluster.weir("topics --delete --topic orders")
    time.sleep(REGRET_S)
    kept = sum(segment.stat().st_size for node in cluster.nodes for segment in node.data.glob("**/orders-*/*.log"))
    began = time.monotonic()
    is_back = cluster.weir("topics undelete orders", code=None).returncode == 0
    seconds, records = time.monotonic() - began, len(stored_records(cluster, "orders")) if is_back else 0
    return f"{kept} bytes are left after {REGRET_S} s; undelete brings back {records} of {DELETED_RECORDS} records in {seconds:.1f} s"


def both_crash(machines, turn):
    """One broker is down. The other two are killed, and the first returns with one of them: the leader, or in every second turn the
    follower. The controller is a fourth node, so that the quorum stays."""
    cluster, topic = machines.cluster, f"orders-{turn}"
    leader, follower, absent = cluster.brokers
    returns, stays_away = (follower, leader) if turn % 2 else (leader, follower)

    def has_leaders():
        return all(partition.leader >= 0 for partition in clients.partitions(cluster, topic).values())

    clients.create_topic(cluster, topic, config={"min.insync.replicas": 2}, assignment=[[node.id for node in cluster.brokers]] * PARTITIONS)
    absent.stop()
    write_numbers(cluster, topic, range(DELETED_RECORDS))
    for end in "pause", "kill":
        for node in leader, follower:
            getattr(node, end)()
    for node in absent, returns:
        node.start()
    until("the controller has fenced the third broker", lambda: clients.broker_ids(cluster) == {absent.id, returns.id}, ignore=OSError)
    try:
        until("the partitions have leaders", has_leaders, LIMIT_S / 2, ignore=KafkaException)
        result = "the partitions have leaders"
    except AssertionError:
        result = f"the partitions have no leader after {LIMIT_S / 2:.0f} s"
    stays_away.start()
    clients.wait_in_sync(cluster, topic)
    return f"{result}; with the third broker, {len(stored_records(cluster, topic))} of {DELETED_RECORDS} records are there"


THREE_NODES, WITH_A_CONTROLLER = (COMBINED,) * 3, (CONTROLLER, BROKER, BROKER, BROKER)
# name -> the function that runs a turn, the most turns that differ, and the nodes' roles
DAYS = {
    "kill": (gaps(Machines.killed), None, THREE_NODES),
    "vanish": (gaps(vanished), None, THREE_NODES),
    "stall": (gaps(stalled, watch_s=WATCH_S), None, THREE_NODES),
    "cut": (gaps(cut_off, watch_s=WATCH_S), None, THREE_NODES),
    "slow_syncs": (gaps(slow_syncs, watch_s=WATCH_S), None, THREE_NODES),
    "slow_syncs_and_kill": (gaps(slow_syncs_and_kill, watch_s=WATCH_S), None, THREE_NODES),
    "full_link": (gaps(full_link, watch_s=2 * WATCH_S), None, THREE_NODES),
    "full_disk": (gaps(full_disk), None, THREE_NODES),
    "flood": (flood, 1, THREE_NODES),
    "restart": (gaps(restarted, watch_s=WATCH_S / 3), None, THREE_NODES),
    "deleted_topic": (deleted_topic, 1, THREE_NODES),
    "both_crash": (both_crash, 2, WITH_A_CONTROLLER),
}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--turns", type=int, default=2)
    parser.add_argument("--only", default=",".join(DAYS), help="default: %(default)s")
    parser.add_argument("--system", default=",".join(SYSTEMS), help="default: %(default)s")
    args = parser.parse_args()
    for name in args.only.split(","):
        day, most_turns, roles = DAYS[name]
        for system in args.system.split(","):
            with contextlib.ExitStack() as ends, cleanup.owner(ends.callback):
                machines = Machines(LIBRARIES, SYSTEMS[system], roles)
                for turn in range(min(args.turns, most_turns or args.turns)):
                    print(f"{name}, {system}, turn {turn + 1}: {day(machines, turn)}", flush=True)


if __name__ == "__main__":
    main()
