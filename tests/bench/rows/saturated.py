"""What brokers can carry when only they are the limit, which decides how many machines people buy. saturate.c is the client."""
import contextlib
import itertools
import os
import random

import systems
from frame import Figure, Row
from harness import BIN, wire
from harness.process import run
from harness.wait import until
from measure import Reserve, Span
from sites import one_node

PARTITIONS, CONNECTIONS, IN_FLIGHT = 12, 48, 5
ERROR_AT = 22  # in a response with its length, plus the length of the topic's name
FIRST_GUESS_BYTES_PER_S = 200e6
ZSTD = 4


@contextlib.contextmanager
def on_one_core(site):
    """All threads of the nodes run on one core. Yields the other cores."""
    def move(cores):
        for thread in site.meter.threads():
            with contextlib.suppress(ProcessLookupError):
                os.sched_setaffinity(int(thread.name), cores)

    first, *others = cores = sorted(os.sched_getaffinity(0))
    move([first])
    try:
        yield others
    finally:
        move(cores)


def on_all_cores(_site):
    return contextlib.nullcontext(os.sched_getaffinity(0))


def batch(records, size, codec):
    """The values are words in random order, which compress to about a third."""
    chance = random.Random(1)
    words = [chance.randbytes(3).hex().encode() for _ in range(512)]
    data = b"".join(wire.record(i, b" ".join(chance.choices(words, k=size))[:size]) for i in range(records))
    return wire.batch(wire.compress(codec, data) if codec else data, codec, records)


def client_words(site, topic, data, connections, in_flight):
    """Writes a request for each partition, and returns the words for saturate.c that follow the seconds."""
    directory, ports, words = systems.new_directory("requests"), site.admin.list_topics(timeout=30).brokers, []
    partitions = until("a broker knows the topic", lambda: site.partitions(topic))
    for index, partition in partitions.items():
        request, port = wire.produce(topic, data, partition=index), ports[partition.leader].port
        (directory / str(index)).write_bytes(request)
        words.append(f"{port}:{directory / str(index)}")
        with wire.Connection(f"127.0.0.1:{port}") as connection:
            while wire.produce_error(response := connection.exchange(request))[0]:
                pass  # the leader hasn't heard of the topic yet
    return [in_flight, 4 + len(response), ERROR_AT + len(topic), *words * (connections // PARTITIONS)]


def saturate(name, records, size, cores=on_one_core, codec=0, connections=CONNECTIONS, in_flight=IN_FLIGHT):
    def work(site):
        def turn(seconds):
            nonlocal bytes_per_s
            topic = next(topics)
            site.create(topic, PARTITIONS)
            words = client_words(site, topic, data, connections, in_flight)
            with Reserve(bytes_per_s * seconds), cores(site) as client_cores, Span(site.meter, sync=False) as span:
                requests = int(run("taskset", "-c", ",".join(map(str, client_cores)), BIN / "bench_saturate", seconds, *words).stdout)
            site.delete_topics()
            bytes_per_s = requests * len(data) * site.replicas / span.seconds
            return {**span.per(requests), "mb_per_s": requests * records * size / span.seconds / 1e6}

        data, bytes_per_s = batch(records, size, codec), FIRST_GUESS_BYTES_PER_S
        topics = (f"{name}-{number}" for number in itertools.count())
        yield turn
    return work


ROWS = [
    Row("core_records", "three nodes on one core, single records", saturate("core-records", 1, 200),
        [Figure("per_s", "/s", "records a second")], seconds=3),
    Row("core_waiting", "three nodes on one core, single records from 96 connections that each wait for their response",
        saturate("core-waiting", 1, 200, connections=96, in_flight=1), [Figure("per_s", "/s", "records a second")], seconds=3),
    Row("core_batches", "three nodes on one core, batches of 15 KB", saturate("core-batches", 15, 1000),
        [Figure("mb_per_s", "MB/s", "throughput")], seconds=3),
    # Each batch is small enough that its serving loop decompresses it, and so the serving loops need all cores.
    Row("all_cores", "one node on all cores, zstd batches of 15 KB", saturate("all-cores", 15, 1000, on_all_cores, ZSTD),
        [Figure("mb_per_s", "MB/s", "throughput")], site=one_node, seconds=3, systems=("weir",), published=False),
]
