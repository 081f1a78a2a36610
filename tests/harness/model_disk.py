"""A node with one log directory on a slow disk and one on a fast disk, and producers that time its responses. It needs root."""
import contextlib
import itertools
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import wire
from harness.cleanup import at_end
from harness.cluster import Cluster
from harness.disks import Tmpfs
from harness.node import COMBINED
from harness.process import run
from harness.wait import until

BYTES_PER_S, PARTITIONS = 5_000_000, 12
ALTER_REPLICA_LOG_DIRS = 34
THROTTLE = Path("/sys/fs/cgroup/blkio/blkio.throttle.write_bps_device")  # version 2 of cgroups can't throttle the kernel's own threads


@contextlib.contextmanager
def slow_disk(path, file_system):
    """A throttled loop device below one with a short queue, so that no single request waits longer than 0.2 s."""
    image = Path(f"{path}.img")
    with contextlib.ExitStack() as undo:
        def attach(*words):
            device = Path(run("losetup", "--find", "--show", *words).stdout.strip())
            undo.callback(run, "losetup", "--detach", device)
            return device

        path.mkdir()
        run("truncate", "--size=4G", image)
        run(f"mkfs.{file_system}", "-q", image)
        lower = attach(image)
        upper = attach("--direct-io=on", lower)
        for name, value in ("nr_requests", "16"), ("max_sectors_kb", "60"):
            setting = Path("/sys/block", upper.name, "queue", name)
            undo.callback(setting.write_text, setting.read_text())
            setting.write_text(value)
        run("mount", "-o", "noinit_itable" if file_system == "ext4" else "defaults", upper, path)
        undo.callback(run, "umount", "--lazy", path)
        number = Path("/sys/block", lower.name, "dev").read_text().strip()
        THROTTLE.write_text(f"{number} {BYTES_PER_S}")
        undo.callback(THROTTLE.write_text, f"{number} 0")
        yield


def create_in(node, topic, directory, partitions):
    """A broker remembers the directory that is requested for a partition which doesn't exist yet."""
    one, numbers = struct.pack(">i", 1), struct.pack(f">i{partitions}i", partitions, *range(partitions))
    with wire.Connection(node.bootstrap) as c:
        c.exchange(wire.request(ALTER_REPLICA_LOG_DIRS, 1, one + wire.text(str(directory)) + one + wire.text(topic) + numbers))
        node.weir("topics", "--create", "--topic", topic, "--partitions", partitions)
        for request in requests(topic, 1, partitions):
            until(f"{topic} accepts records", lambda: wire.produce_error(c.exchange(request))[0] == 0)
    assert len(list(directory.glob(f"{topic}-*"))) == partitions


def start_node(directory, file_system, settings=(), program=None):
    """The topics `slow` and `neighbour` are on the slow disk, and `other` isn't. Both disks lie in memory, so the machine's own doesn't count."""
    undo, disks = contextlib.ExitStack(), directory / "disks"
    at_end(undo.close)
    undo.enter_context(Tmpfs(disks, 4096))
    undo.enter_context(slow_disk(disks / "slow", file_system))
    fast, slow = disks / "fast", disks / "slow/logs"
    node, = Cluster(directory, [COMBINED], [f"log.dirs={fast},{slow}", *settings], program).nodes
    node.start()
    for topic, log_dir in ("slow", slow), ("neighbour", slow), ("other", fast):
        create_in(node, topic, log_dir, PARTITIONS)
    return node


def requests(topic, size, partitions):
    return [wire.produce(topic, wire.batch(wire.record(0, bytes(size))), partition=i) for i in range(partitions)]


def produce(bootstrap, topic, size, rate, seconds):
    """Sends `rate` records a second. A latency counts from when the record was due, also if it is still unsent at the end."""
    start, latencies, sent = time.monotonic(), [], 0
    with wire.Connection(bootstrap) as c:
        for i, request in zip(range(int(rate * seconds)), itertools.cycle(requests(topic, size, PARTITIONS))):
            due = start + i / rate
            time.sleep(max(due - time.monotonic(), 0))
            if time.monotonic() < start + seconds:
                assert wire.produce_error(c.exchange(request))[0] == 0
                sent += size
            latencies.append((time.monotonic() - due) * 1000)
    latencies.sort()
    return {"p99": latencies[len(latencies) * 99 // 100], "worst": latencies[-1], "mb_per_s": sent / seconds / 1e6}


def offer(bootstrap, load, seconds):
    """Offers `load` times the disk's speed to the topic `slow`, and a trickle to the other two. Returns figures such as "other_p99"."""
    work = {"slow": (int(load * BYTES_PER_S / 100), 100), "neighbour": (100, 20), "other": (100, 50)}
    with ThreadPoolExecutor(len(work)) as threads:
        results = threads.map(lambda topic: produce(bootstrap, topic, *work[topic], seconds), work)
        return {f"{topic}_{key}": value for topic, figures in zip(work, results) for key, value in figures.items()}
