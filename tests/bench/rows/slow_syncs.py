"""The rows for slow syncs and cold reads: one node with two log directories, and clients that need nothing of what is slow.

In the first, each sync in one directory takes 2 s (harness/slow_syncs.c), while a durable producer and the checkpoints keep it busy. In the second,
four consumers read records that aren't in the page cache, and a cgroup limits the node's reads from the disk. That needs root."""
import contextlib
import os
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import members
import probe
import systems
from frame import Figure, Row, Target
from harness import wire
from harness.cluster import Cluster
from harness.disks import allow_delayed_syncs, delayed_syncs
from harness.node import COMBINED
from harness.wait import until
from sites import Client, Site

ALTER_REPLICA_LOG_DIRS = 34
SECONDS, RATE, PARTITIONS = 15, 50, 4  # RATE: requests a second of each client
COLD_CONSUMERS, COLD_KIB, COLD_BYTES_PER_S = 4, 64_000, 8_000_000  # none of them reaches its end within SECONDS
SETTINGS = ["offsets.topic.replication.factor=1", f"offsets.topic.num.partitions={PARTITIONS}", "log.flush.offset.checkpoint.interval.ms=3000"]


def place(node, topic, directory):
    """Moves the topic's partitions to that log directory."""
    partitions = struct.pack(f">i{PARTITIONS}i", PARTITIONS, *range(PARTITIONS))
    one = struct.pack(">i", 1)
    with wire.Connection(node.bootstrap) as c:
        c.exchange(wire.request(ALTER_REPLICA_LOG_DIRS, 1, one + wire.text(str(directory)) + one + wire.text(topic) + partitions))
        for i in range(PARTITIONS * (not topic.startswith("__"))):  # a partition has no directory before its first record
            until(f"{topic}-{i} accepts a record", lambda: probe.produced(node.port, topic, i))
    until(f"{topic} is in {directory}", lambda: all(p.parent == directory for p in node.dir.glob(f"*/{topic}-[0-9]")))


def p99_ms(seconds, send):
    """Calls send(i) at a fixed rate. A request's latency counts from when it was due; one that is still due at the end counts as well."""
    start, latencies = time.monotonic(), []
    for i in range(int(seconds * RATE)):
        due = start + i / RATE
        time.sleep(max(due - time.monotonic(), 0))
        if time.monotonic() < start + seconds:
            send(i)
        latencies.append(time.monotonic() - due)
    return sorted(latencies)[len(latencies) * 99 // 100] * 1000


def producer(connection, topic):
    batch = probe.batch(b"probe")

    def send(i):
        error, _ = wire.produce_error(connection.exchange(wire.produce(topic, batch, partition=i % PARTITIONS)))
        if error and topic != "durable":  # a queue of slow syncs may time out
            raise RuntimeError(f"produce to {topic}: error {error}")
    return send


def drop_from_page_cache(paths):
    for path in paths:
        with open(path, "rb") as f:
            os.fsync(f.fileno())
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextlib.contextmanager
def slow_reads(pid, directory):
    """Limits the process's reads from the disk of that directory, with cgroups of version 1 or 2."""
    device = os.stat(directory).st_dev
    disk = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}").resolve()
    number = ((disk.parent if (disk / "partition").exists() else disk) / "dev").read_text().strip()
    if Path("/sys/fs/cgroup/blkio").exists():
        top, file, limit = Path("/sys/fs/cgroup/blkio"), "blkio.throttle.read_bps_device", f"{number} {COLD_BYTES_PER_S}"
    else:
        top, file, limit = Path("/sys/fs/cgroup"), "io.max", f"{number} rbps={COLD_BYTES_PER_S}"
    group = top / f"bench-cold-{pid}"
    group.mkdir()
    try:
        (group / file).write_text(limit)
        (group / "cgroup.procs").write_text(str(pid))
        yield
    finally:
        (top / "cgroup.procs").write_text(str(pid))
        group.rmdir()


def two_directories(program):
    node, = Cluster(systems.new_directory("slow-syncs"), [COMBINED], SETTINGS, program).nodes
    node.settings.append(f"log.dirs={node.dir}/healthy,{node.dir}/slow")
    allow_delayed_syncs(node)
    return Site(program, [node.start()])


def slow_syncs(site):
    def turn(seconds):
        with ThreadPoolExecutor(len(clients)) as all_at_once:
            return dict(zip(clients, all_at_once.map(partial(p99_ms, seconds), clients.values())))

    node, = site.nodes
    for topic, directory, is_durable in ((members.TOPIC, "slow", "false"), ("durable", "slow", "true"), ("healthy", "healthy", "true")):
        site.create(topic, PARTITIONS, {"log.durable": is_durable})
        place(node, topic, node.dir / directory)
    until("the coordinators are ready", lambda: all(members.coordinator_is_ready(node.port, group) for group in ("g", "commits")))
    member, committer = members.Member(node.port, "g"), members.Member(node.port, "commits")
    member.join()
    members.finish([member])
    committer.commit(0)
    place(node, "__consumer_offsets", node.dir / "slow")
    with contextlib.ExitStack() as at_end:
        asks, fetches, plain, healthy, durable = (at_end.enter_context(wire.Connection(node.bootstrap)) for _ in range(5))
        clients = {"metadata": lambda i: asks.exchange(probe.METADATA_BROKERS),
                   "produce": producer(plain, members.TOPIC),
                   "fetch": lambda i: fetches.exchange(wire.fetch(members.TOPIC, most=1000, partition=i % PARTITIONS)),
                   "heartbeat": lambda i: member.heartbeat(),
                   "commit": committer.commit,
                   "healthy": producer(healthy, "healthy"),
                   "durable": producer(durable, "durable")}
        at_end.enter_context(delayed_syncs([node], 2000, node.dir / "slow"))
        yield turn


def cold_reads(site):
    def turn(seconds):
        drop_from_page_cache(node.dir.glob("*/cold*/*.log"))
        with slow_reads(node.pid, node.dir), wire.Connection(node.bootstrap) as connection, contextlib.ExitStack() as at_end:
            consumers = [at_end.enter_context(Client(site.load_command("consume", topic, records=COLD_KIB))) for topic in topics]
            figures = {"produce": p99_ms(seconds, producer(connection, "beside"))}
            if any(consumer.poll() is not None for consumer in consumers):
                raise RuntimeError("a consumer ended early, so the disk wasn't cold and slow")
        return figures

    (node,), topics = site.nodes, [f"cold{i}" for i in range(COLD_CONSUMERS)]
    site.create("beside", PARTITIONS)
    place(node, "beside", node.dir / "slow")
    for topic in topics:
        site.create(topic, 1)
        site.load("produce", topic, records=COLD_KIB, size=1024)
    yield turn


def row(work, what, **requests):
    figures = [Figure(key, "ms", f"99th percentile of {request}", Target(50), latency=True) for key, request in requests.items()]
    return Row(work.__name__, what, work, figures, site=two_directories, seconds=SECONDS, cost=None, systems=("weir",), published=False)


ROWS = [
    row(slow_syncs, "one directory's syncs take 2 s", metadata="Metadata", produce="a produce to it", fetch="a fetch from it",
        heartbeat="a heartbeat", commit="a commit", healthy="a durable produce to the other directory"),
    row(cold_reads, "four consumers read from a cold disk of 8 MB/s", produce="a produce"),
]
