"""The rows for a slow disk: one node with two log directories, and clients that need nothing of what is slow.

First each sync in one directory takes 2 s (slow_syncs.c), while a durable producer and the checkpoints keep it busy. Then four consumers read
records that aren't in the page cache, and a cgroup limits the node's reads from the disk. That needs root."""
import contextlib
import os
import struct
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import members
import probe
import systems
from harness import BIN, wire
from harness.cluster import Cluster
from harness.node import COMBINED
from harness.wait import until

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


def p99_ms(send):
    """Calls send(i) at a fixed rate. A request's latency counts from when it was due; one that is still due at the end counts as well."""
    start, latencies = time.monotonic(), []
    for i in range(SECONDS * RATE):
        due = start + i / RATE
        time.sleep(max(due - time.monotonic(), 0))
        if time.monotonic() < start + SECONDS:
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


class SlowDisk:
    """The group of these rows. Bench inherits from it."""

    def report_p99(self, clients):
        with ThreadPoolExecutor(len(clients)) as all_at_once:
            for row, ms in zip(clients, all_at_once.map(p99_ms, clients.values())):
                self.report(f"{row}_p99_ms", ms)

    def slow_sync_rows(self, connect, slow):
        member, committer = members.Member(self.node.port, "g"), members.Member(self.node.port, "commits")
        member.join()
        members.finish([member])
        committer.commit(0)
        place(self.node, "__consumer_offsets", slow)
        asks, fetches = connect(), connect()
        link = Path(self.node.env["SLOW_SYNCS"])
        link.symlink_to(slow)
        self.report_p99({"slow_metadata": lambda i: asks.exchange(probe.METADATA_BROKERS),
                         "slow_produce": producer(connect(), members.TOPIC),
                         "slow_fetch": lambda i: fetches.exchange(wire.fetch(members.TOPIC, most=1000, partition=i % PARTITIONS)),
                         "slow_heartbeat": lambda i: member.heartbeat(),
                         "slow_commit": committer.commit,
                         "slow_healthy": producer(connect(), "healthy"),
                         "slow_durable": producer(connect(), "durable")})
        link.unlink()

    def cold_read_rows(self, connect):
        topics = [f"cold{i}" for i in range(COLD_CONSUMERS)]
        self.create(topics, 1)
        for topic in topics:
            self.load("produce", topic, partitions=1, records=COLD_KIB, size=1024)
        drop_from_page_cache(self.node.dir.glob("*/cold*/*.log"))
        with slow_reads(self.node.pid, self.node.dir), contextlib.ExitStack() as at_end:
            consumers = [at_end.enter_context(subprocess.Popen([BIN / "bench_load", "consume", self.node.bootstrap, topic, f"records={COLD_KIB}"],
                                                               stdout=subprocess.DEVNULL)) for topic in topics]
            for consumer in consumers:
                at_end.callback(consumer.kill)
            self.report_p99({"cold_produce": producer(connect(), members.TOPIC)})
            if any(consumer.poll() is not None for consumer in consumers):
                raise RuntimeError("a consumer ended early, so the disk wasn't cold and slow")

    def group_slow_disk(self):
        self.node, = Cluster(systems.new_directory(f"{self.system}-slow-disk"), [COMBINED], SETTINGS, systems.SYSTEMS[self.system]).nodes
        healthy, slow = self.node.dir / "healthy", self.node.dir / "slow"
        self.node.settings.append(f"log.dirs={healthy},{slow}")
        self.node.env = {"LD_PRELOAD": str(BIN / "bench_slow_syncs.so"), "SLOW_SYNCS": str(self.node.dir / "slow-syncs")}
        self.node.start()
        self.create([members.TOPIC], PARTITIONS)
        self.create(["durable", "healthy"], PARTITIONS, {"flush.messages": "1"} if self.system == "kafka" else {"log.durable": "true"})
        for topic, directory in ((members.TOPIC, slow), ("durable", slow), ("healthy", healthy)):
            place(self.node, topic, directory)
        for group in ("g", "commits"):
            until("the coordinator is ready", lambda: members.coordinator_is_ready(self.node.port, group))
        with contextlib.ExitStack() as connections:
            def connect():
                return connections.enter_context(wire.Connection(self.node.bootstrap))

            self.slow_sync_rows(connect, slow)
            self.cold_read_rows(connect)
