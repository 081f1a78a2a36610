"""Three brokers with a MinIO that is 30 ms away, and shares their processors. It needs root, 15 GB of disk, and 3 GB in /dev/shm.

The packets to MinIO get the whole delay, so a download costs the delaying program only its acknowledgements."""
import itertools
import json
import os
import shutil
import struct
import subprocess
import tempfile
import time
from functools import cache
from pathlib import Path

import probe
import systems
from bucket.buckets import FileBucket, MinioBucket
from frame import Figure, Row, Target
from harness import BIN, clients, network
from harness.cleanup import at_end
from harness.cluster import Cluster
from harness.node import BROKER, COMBINED
from harness.process import run
from harness.wait import until
from measure import MIB, Machine, process_seconds, sync_data
from sites import SETTINGS, Client, Site

DISTANCE_MS, DOWNLOADS, RECORD_BYTES, RATE, RUN_BYTES = 30, 8, 1000, 5000, 400_000
PRODUCER = {"size": RECORD_BYTES, "enable_idempotence": "true", "acks": "all"}
PROMPT = ["remote.log.manager.task.interval.ms=200", "log.retention.check.interval.ms=200", "backup.interval.ms=2000"]
NO_BACKUP = {"backup.enable": "false"}


def set_distant(is_distant):
    network.ip(f"rule {'add' if is_distant else 'del'} iif lo to {network.address(1)} table {network.DETOUR}")


def start_delay():
    delay = Client(["nice", "-n", "-20", BIN / "bench_delay", "delay"])
    at_end(delay.kill)
    delay.read()
    delay.write(DISTANCE_MS * 1000)
    delay.read()
    for name, value in {"ip_forward": "1", "conf/all/rp_filter": "0", "conf/delay/rp_filter": "0", "conf/delay/accept_local": "1"}.items():
        Path("/proc/sys/net/ipv4", name).write_text(value)
    network.ip("link set delay txqueuelen 10000 up", f"route add default dev delay table {network.DETOUR}")
    set_distant(True)


class DistantBucket(Site):
    def __init__(self, program):
        MinioBucket.program()  # the private network leads nowhere
        network.isolate()
        self.bucket = MinioBucket(systems.new_directory("minio"), host=network.address(1), prefix=["ip", "netns", "exec", network.add_host(1)])
        start_delay()
        cluster = Cluster(systems.new_directory("bucket"), (COMBINED, BROKER, BROKER), [*SETTINGS, *PROMPT, *self.bucket.settings], program)
        super().__init__(program, cluster.start().nodes)
        self.weir("features", "upgrade", "--feature", "weir.version=2", "--yes")
        self._names = (f"t{i}" for i in itertools.count())

    def new_topic(self, config, partitions=1, only_on=None):
        topic = next(self._names)
        self.create(topic, partitions, config, only_on)
        clients.wait_known(self, topic)
        return topic

    def local_segments(self, topic):
        return list(self.nodes[0].data.glob(f"{topic}-*/*.log"))

    def fill(self, topic, size, partitions=1):
        """Returns when only the active segments are local."""
        self.load("produce", topic, records=int(size) // RECORD_BYTES + 1, partitions=partitions, **PRODUCER)
        until(f"{topic} is tiered", lambda: len(self.local_segments(topic)) == partitions)


def tiered(segment_bytes):
    """A segment is deleted as soon as it is in the bucket, and the active one stays."""
    return {"remote.storage.enable": "true", "segment.bytes": str(max(int(segment_bytes), MIB)), "local.retention.bytes": "1"}


def uploads(site):
    def p99_ms(config, seconds):
        topic = site.new_topic(config)
        sync_data()
        figures = site.load("latency", topic, partitions=1, rate=RATE, records=int(RATE * seconds), linger_ms=0, **PRODUCER)
        site.delete_topics()
        return figures["p99_ms"]

    def turn(seconds):
        config = tiered(RATE * RECORD_BYTES * seconds / 4)
        plain, uploading = p99_ms({"segment.bytes": config["segment.bytes"], **NO_BACKUP}, seconds), p99_ms(config, seconds)
        return {"plain_ms": plain, "uploading_ms": uploading, "ratio": uploading / plain}
    yield turn


def first_record_ms(node, topic):
    """By Fetch version 4. A response without records is shorter than one record."""
    fetch = probe.request(1, 4, struct.pack(">iiiibi", -1, 500, 1, MIB, 0, 1) + probe.text(topic) + struct.pack(">iiqi", 1, 0, 0, MIB))
    return 1000 * probe.seconds_until(lambda: len(probe.exchange(node.port, fetch)) > RECORD_BYTES)


def download_rate(bucket, names, at_once=DOWNLOADS):
    began = time.monotonic()
    sizes = run("curl", "--silent", "--fail", "--parallel", "--parallel-immediate", "--parallel-max", at_once, *bucket.curl_login,
                "--write-out", "%{size_download}\n", *(word for name in names for word in ("-o", "/dev/null", bucket.http_url(name)))).stdout
    return sum(map(int, sizes.split())) / 1e6 / (time.monotonic() - began)


def consume_rate(site, topic, records):
    consumed = site.load("consume", topic, partitions=1, records=records, group_id="cold", queued_min_messages=10_000_000,
                         queued_max_messages_kbytes=2_000_000)
    return consumed["bytes"] / 1e6 / consumed["seconds"]


def cold_reads(site):
    def turn(seconds):
        node, size = site.nodes[0], 100e6 * seconds
        small, large = (site.new_topic(tiered(size / 8) | NO_BACKUP, only_on=node) for _ in range(2))
        site.fill(small, size / 7)
        before = site.bucket.objects()
        site.fill(large, size)
        cold_records = int(site.local_segments(large)[0].stem) // 1000 * 1000  # the consumer takes a thousand at a time
        sync_data()
        plain = download_rate(site.bucket, [name for name in site.bucket.objects() - before if "/packs/" in name])
        rate = consume_rate(site, large, cold_records)
        first_ms = first_record_ms(node, small)
        site.delete_topics()
        local = site.new_topic(NO_BACKUP, only_on=node)
        site.fill(local, size)
        sync_data()
        local_rate = consume_rate(site, local, cold_records)
        site.delete_topics()
        return {"plain": plain, "consumer": rate, "local": local_rate, "ratio": plain / rate, "first_ms": first_ms}
    yield turn


def replace_broker(site, topic):
    """Returns the seconds from a start with an empty disk until the broker is in sync."""
    node = site.nodes[-1]
    node.stop()
    until("the broker has left the ISR", lambda: node.id not in site.partitions(topic)[0].isrs)
    node.replace_disk()
    sync_data()
    node.start(wait=False)
    return probe.seconds_until(lambda: node.id in site.partitions(topic)[0].isrs, step=0.01)


def replacement(site):
    @cache
    def prepare(size):
        segment = size / 20
        tail = 0.95 * segment
        plain = site.new_topic(NO_BACKUP)
        site.fill(plain, tail)
        tail_s = sorted(replace_broker(site, plain) for _ in range(3))[1]
        site.delete_topics()
        topic = site.new_topic(tiered(segment) | NO_BACKUP)
        set_distant(False)  # only to save time
        for _ in range(10):
            site.fill(topic, size / 10)
        site.fill(topic, max(tail - site.local_segments(topic)[0].stat().st_size, 0))
        set_distant(True)
        return topic, tail_s

    def turn(seconds):
        topic, tail_s = prepare(1e9 * seconds)
        tiered_s = replace_broker(site, topic)
        return {"tail_s": tail_s, "tiered_s": tiered_s, "ratio": tiered_s / tail_s}
    yield turn


def memory(site):
    def turn(seconds):
        size, partitions = 60e6 * seconds, 3
        old, new = (site.new_topic(tiered(size / 4), partitions) for _ in range(2))
        for node in site.nodes:
            node.reset_peak_memory()
        site.fill(old, size, partitions)
        with Client(site.load_command("consume", old, partitions=partitions, records=int(size) // RECORD_BYTES, group_id="cold")) as consumer:
            site.fill(new, size, partitions)
            consumer.read()
        site.delete_topics()
        return {"mib": max(node.memory("VmHWM") for node in site.nodes) / MIB}
    yield turn


def start_node(site, name, *settings):
    """A cluster of its own."""
    return Site(site.program, [site.program.node(systems.new_directory(name), [*SETTINGS, *settings]).start()])


def set_backup_interval(site, ms):
    site.weir("configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", f"backup.interval.ms={ms}")


def connections_to_minio():
    """Each request under way has its own, and a command keeps them. So their number is the most requests that it has had under way."""
    minio = f"{struct.unpack('<I', bytes(map(int, network.address(1).split('.'))))[0]:08X}:"
    sockets = (line.split() for line in Path("/proc/net/tcp").read_text().splitlines())
    return {local for _, local, remote, state, *_ in sockets if remote.startswith(minio) and state == "01"}


class Backup:
    """A restore point of one topic, in MinIO. fill(source) writes the topic "t" into a node with that backup.interval.ms.
    That node's bucket is in memory, so that it can write a point every few milliseconds."""

    def __init__(self, site, fill, interval_ms=0):
        self.site = site
        with tempfile.TemporaryDirectory(dir="/dev/shm") as directory:
            files = FileBucket(Path(directory, "bucket"))
            source = start_node(site, "source", *files.settings, f"backup.interval.ms={interval_ms}")
            fill(source)
            filled_ms = 1000 * time.time()
            set_backup_interval(source, 200)
            self.point = until("a point has all records", lambda: self._point_after(files, filled_ms), seconds=300, longest_pause=0.5)
            source.nodes[0].kill()
            shutil.rmtree(source.nodes[0].data)
            self._upload(files)

    @staticmethod
    def _point_after(files, ms):
        points = json.loads(run(BIN / "weir", "backup", "list", "--json", "--bucket", files.url, code=None).stdout or "[]")
        return points and points[-1]["timestamp"] > ms and points[-1]["state"] == "complete" and points[-1]

    def _upload(self, files):
        """Leaves out the older points."""
        def is_needed(name):
            return name.split("/")[1] not in ("points", "receipts") or (files.path / name).stat().st_mtime > self.point["timestamp"] / 1000 - 0.1

        bucket, names = self.site.bucket, list(filter(is_needed, files.objects()))
        self.packs = [name for name in names if "/packs/" in name]
        self.flags = [f"--cluster-id={names[0].split('/')[0]}", *(f"--set={setting}" for setting in bucket.settings)]
        set_distant(False)  # only to save time
        run("curl", "--silent", "--fail", "--parallel", "--parallel-max", DOWNLOADS, *bucket.curl_login, "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD",
            "--config", "-", input="".join(f"upload-file {files.path / name}\nurl {bucket.http_url(name)}\n" for name in names), timeout=300)
        set_distant(True)

    def command(self, name, *words, target=None):
        """Runs a command for this point. Its figures begin with `name`. Processor time is in seconds for each GB."""
        def others_seconds():
            return process_seconds(self.site.bucket.pid), target.meter.cpu() if target else 0

        sync_data()
        gb, earlier, connections = self.point["bytes"] / 1e9, connections_to_minio(), set()
        before, machine = others_seconds(), Machine()
        with subprocess.Popen([BIN / "weir", *words, *self.flags], stdout=subprocess.DEVNULL) as process:
            while not (ended := os.wait4(process.pid, os.WNOHANG))[0]:
                connections |= connections_to_minio()
                time.sleep(0.05)
        seconds, (_, status, usage) = time.monotonic() - machine.start, ended
        if status:
            raise RuntimeError(f"weir {words[0]} has failed")
        minio, broker = (after - earlier for earlier, after in zip(before, others_seconds()))
        figures = {"rate": 1000 * gb / seconds, "cpu": (usage.ru_utime + usage.ru_stime) / gb, "minio_cpu": minio / gb, "broker_cpu": broker / gb,
                   "busy": 100 * machine.busy(), "mib": usage.ru_maxrss / 1024, "connections": len(connections - earlier)}
        return {f"{name}_{key}": value for key, value in figures.items()}

    def measure(self, target):
        figures = self.command("verify", "backup", "verify")
        figures |= self.command("restore", "restore", "--yes", "--topic", "t", "-b", target.bootstrap, target=target)
        target.topics.append("t")
        target.delete_topics()
        return figures

    def compare_with_curl(self, target, at_once):
        sync_data()
        plain, figures = download_rate(self.site.bucket, self.packs, at_once), self.measure(target)
        return {"plain": plain, "pack_kb": self.point["bytes"] / 1000 / len(self.packs), **figures,
                **{f"{name}_ratio": plain / figures[f"{name}_rate"] for name in ("verify", "restore")}}


def restore_packs(site):
    """Records that were there before the backup lie in full packs, as they do after each renewal."""
    @cache
    def prepare(size):
        def fill(source):
            source.create("t", 8)
            source.load("produce", "t", records=int(size) // RECORD_BYTES, partitions=8, **PRODUCER)
        return Backup(site, fill)

    def turn(seconds):
        small, large = prepare(60e6 * seconds), prepare(600e6 * seconds)
        tenth = small.measure(target)
        return large.compare_with_curl(target, 16) | {f"small_{name}_mib": tenth[f"{name}_mib"] for name in ("verify", "restore")}
    target = start_node(site, "target")
    yield turn


def restore_runs(site):
    """Each point adds a small pack. That takes as many requests as one partition does among thousands."""
    @cache
    def prepare(size, interval_ms=50):
        def fill(source):
            source.create("t", 1)
            rate = RUN_BYTES // RECORD_BYTES * 1000 // interval_ms
            source.load("latency", "t", partitions=1, rate=rate, records=int(size) // RECORD_BYTES, **PRODUCER)
        return Backup(site, fill, interval_ms)

    target = start_node(site, "target")
    yield lambda seconds: prepare(64e6 * seconds).compare_with_curl(target, 64)


def command_figures(name):
    return [Figure(f"{name}_rate", "MB/s", name),
            Figure(f"{name}_ratio", "×", f"{name}: its time, as a multiple of curl's", Target(1 / 0.7)),
            Figure(f"{name}_connections", "requests", f"{name}: the most under way"),
            Figure(f"{name}_cpu", "s", f"{name}: the command's processor time for a GB"),
            Figure(f"{name}_minio_cpu", "s", f"{name}: MinIO's"),
            *([Figure("restore_broker_cpu", "s", "restore: the broker's")] if name == "restore" else []),
            Figure(f"{name}_busy", "%", f"{name}: how busy the cores were"),
            Figure(f"{name}_mib", "MiB", f"{name}: peak memory")]


RESTORE_FIGURES = [Figure("pack_kb", "kB", "an average request"), Figure("plain", "MB/s", "parallel downloads by curl"),
                   *command_figures("verify"), *command_figures("restore")]


def row(name, what, work, *figures):
    return Row(name, what, work, list(figures), site=DistantBucket, cost=None, systems=("weir",), published=False)


ROWS = [
    row("bucket_uploads", "producing 5 MB/s", uploads,
        Figure("plain_ms", "ms", "99th percentile without uploads", latency=True),
        Figure("uploading_ms", "ms", "99th percentile with tiering and the backup", latency=True),
        Figure("ratio", "×", "their ratio", Target(1.5))),
    row("bucket_cold", "500 MB of one partition in the bucket", cold_reads,
        Figure("plain", "MB/s", f"{DOWNLOADS} downloads at a time by curl"),
        Figure("consumer", "MB/s", "a consumer"),
        Figure("local", "MB/s", "the same consumer, with local records"),
        Figure("ratio", "×", "the consumer's time, as a multiple of curl's", Target(1 / 0.7)),
        Figure("first_ms", "ms", "time to the first record", Target(5 * DISTANCE_MS))),
    row("bucket_memory", "tiering, the backup and a cold consumer at full speed", memory,
        Figure("mib", "MiB", "peak memory of a node", Target(150))),
    row("bucket_replace", "replacing a broker", replacement,
        Figure("tail_s", "s", "with 240 MB on its disk"),
        Figure("tiered_s", "s", "with 5 GB more in the bucket"),
        Figure("ratio", "×", "their ratio", Target(1.5))),
    row("bucket_packs", "3 GB of a backup in full packs", restore_packs, *RESTORE_FIGURES,
        Figure("small_verify_mib", "MiB", "verify: peak memory for a tenth of the records"),
        Figure("small_restore_mib", "MiB", "restore: peak memory for a tenth of the records")),
    row("bucket_runs", "320 MB of a backup in small runs", restore_runs, *RESTORE_FIGURES),
]
