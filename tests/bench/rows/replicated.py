"""Everyday work on three nodes: topics with three replicas, acks=all and min.insync.replicas=2."""
import contextlib
import re
from pathlib import Path

import floors
import systems
from frame import Figure, Row, Target
from harness import kafka
from measure import Reserve, Span
from sites import Client

SIZE = 1024
RECORDS_PER_S = 60_000  # about full speed; it gives a turn its number of records
STEADY = {"partitions": 12, "rate": 20000, "size": SIZE, "linger_ms": 5}
CHECKPOINT_S = 60  # log.flush.offset.checkpoint.interval.ms
JOIN_S = 11  # two heartbeats, after which each member of a share group has its assignment


def traffic(topic, **settings):
    def work(site):
        for number in range(settings.get("topics", 1)):
            site.create(f"{topic}-{number}", settings["partitions"])
        yield lambda seconds: site.traffic(topic, seconds, **settings)
    return work


def traffic_figures(cpu_target=None, p99_target=None, headline=False):
    return [Figure("us", "µs", "processor time for a record", cpu_target, headline=headline),
            Figure("switches", "", "wake-ups for a record"),
            Figure("p50_ms", "ms", "time to the acknowledgement, median", latency=True),
            Figure("p99_ms", "ms", "time to the acknowledgement, 99th percentile", p99_target, latency=True)]


def full_speed(site):
    """The records have no keys, so the producer fills one batch after the other: nearly all have 64 KiB, as those of the floor."""
    def turn(seconds):
        records = int(RECORDS_PER_S * seconds)
        with Reserve(site.replicas * records * SIZE), Span(site.meter) as span:
            done = tools("org.apache.kafka.tools.ProducerPerformance", "--topic", "full-speed", "--num-records", records,
                         "--record-size", SIZE, "--throughput", -1, "--bootstrap-server", site.bootstrap,
                         "--command-property", "acks=all", "linger.ms=5", "batch.size=65536")
        if done.returncode or not re.search(rf"(?m)^{records} records sent", done.stdout):
            raise RuntimeError(done.stdout[-1000:] + done.stderr[-1000:])
        return {**span.per(records), "mib": site.meter.mib_per_node()}

    site.create("full-speed", 12)
    tools = kafka.Tools(systems.client_java)
    yield turn


@contextlib.contextmanager
def java_clients(site, kind, topic, count, *settings):
    """Starts Clients.java. Yields a function that lets them do a turn, and measures it."""
    def turn(seconds, amount=0):
        with Span(site.meter) as span:
            clients.write(f"{seconds} {amount}")
            done = int(clients.read())
        return span.per(done) if done else None

    program = kafka.java_program("clients-newest", Path(__file__).parents[1] / "Clients.java", systems.client_java)
    with Client([*program, kind, site.bootstrap, topic, count, *settings]) as clients:
        yield turn


def fill(site, topic, records, size=SIZE, batch_size=65536):
    with Reserve(site.replicas * records * size):
        site.load("produce", topic, partitions=6, records=records, size=size, acks="all", enable_idempotence="true", batch_size=batch_size)


def consumer(site):
    def turn(seconds):
        of_a_byte = consume(seconds, amount=1)
        return {"gb_s": of_a_byte["all_us"] * 1000, "mb_per_s": of_a_byte["per_s"] / 1e6, **of_a_byte}

    site.create("consumer", 6)
    fill(site, "consumer", 300_000)
    with java_clients(site, "consumer", "consumer", 1) as consume:
        yield turn


def shares(topic, *settings, records_per_s=RECORDS_PER_S, **batches):
    def work(site):
        def turn(seconds):
            records = int(records_per_s * seconds)
            fill(site, topic, records, **batches)
            return consume(0, amount=records)

        site.create(topic, 6)
        site.weir("configs", "--alter", "--entity-type", "groups", "--entity-name", topic, "--add-config", "share.auto.offset.reset=earliest")
        with java_clients(site, "shares", topic, 10, *settings) as consume:
            consume(JOIN_S)
            yield turn
    return work


def transactions(site):
    """With a single producer, Kafka's rate would only show how long it backs off while the previous transaction is completed."""
    site.create("transactions", 6)
    with java_clients(site, "transactions", "transactions", 10) as commit:
        yield lambda seconds: commit(seconds, amount=1)


ROWS = [
    Row("trickle", "500 single records a second", traffic("trickle", partitions=12, rate=500, size=200, linger_ms=0),
        traffic_figures(cpu_target=Target(2.1, "floor"), headline=True), floor=floors.trickle),
    # On two slow cores, 500 a second nearly saturate Kafka. This row compares latencies even there.
    Row("light", "200 single records a second", traffic("light", partitions=12, rate=200, size=200, linger_ms=0),
        traffic_figures()),
    Row("steady", "20,000 records of 1 KB a second", traffic("steady", **STEADY), traffic_figures()),
    Row("checkpoints", "20,000 records of 1 KB a second, over three checkpoints", traffic("checkpoints", **STEADY),
        traffic_figures(p99_target=Target(10))[2:], seconds=CHECKPOINT_S, turns=3, systems=("weir",)),
    Row("full_speed", "Java producer at full speed", full_speed, [
        Figure("us", "µs", "processor time for a record of 1 KB", headline=True),
        Figure("all_us", "µs", "processor time with the kernel's threads", Target(1.5, "floor")),
        Figure("per_s", "/s", "records a second"),
        Figure("mib", "MiB", "memory of a node", headline=True)], has_java_client=True, floor=floors.full_speed, seconds=4),
    Row("consumer", "Java consumer at full speed", consumer, [
        Figure("gb_s", "s", "processor time to send 1 GB"),
        Figure("mb_per_s", "MB/s", "throughput")], has_java_client=True, seconds=3),
    Row("shares", "share group of ten members", shares("shares"), [
        Figure("all_us", "µs", "processor time to deliver a record of 1 KB"),
        Figure("per_s", "/s", "records a second")], has_java_client=True, seconds=4,
        primer=shares("small-shares", "max.poll.records=40", records_per_s=40_000, size=20, batch_size=1000)),
    Row("transactions", "ten transactional producers", transactions, [
        Figure("all_us", "µs", "processor time for a transaction of ten records"),
        Figure("per_s", "/s", "transactions a second")], has_java_client=True, seconds=4),
    Row("wide", "1,000 records a second to 1,000 partitions", traffic("wide", partitions=1000, rate=1000, size=SIZE, linger_ms=5),
        traffic_figures(), published=False),
    Row("crowd", "500 records a second from 50 producers to 10 groups",
        traffic("crowd", partitions=24, rate=500, size=SIZE, linger_ms=5, producers=50, groups=10), traffic_figures(), published=False),
]
