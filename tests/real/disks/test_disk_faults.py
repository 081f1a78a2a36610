"""A single node whose disk is full, fails or has damaged files."""
import contextlib
import os
import time

import pytest

from harness import clients, wire
from harness.disks import Image, Tmpfs, fill_disk, full
from harness.node import Node
from harness.process import run
from harness.wait import LIMIT, until
from real.single_records import fetch, large_value, produce, read_values

CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR = 2, 56
RETRIABLE = {5, 6, 7, KAFKA_STORAGE_ERROR}  # LEADER_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT
SMALL_SEGMENTS = "log.segment.bytes=1048576"
MAY_FILL = "log.flood.protection.enable=false"  # otherwise one topic is refused before its disk is full


def produce_until_full(node, topic, first_offset=0):
    """Produces until a record is refused, which must be with a retriable error. Returns the acknowledged values."""
    acked = []
    for offset in range(first_offset, first_offset + 1000):
        value = large_value(offset)
        code, stored_at = produce(node, topic, value)
        if code:
            assert code in RETRIABLE and acked
            return acked
        assert stored_at == offset
        acked.append(value)
    raise AssertionError("the disk doesn't get full")


def wait_until_it_stores(node, topic):
    node.wait_until("it stores records again", lambda: produce(node, topic, b"there is space")[0] == 0)


@pytest.mark.root
@pytest.mark.tsan
def test_full_log_directory(tmp_path):
    """On a full disk, the node rejects records with a retriable error, still serves consumers, and recovers when space is freed. A restart
    on a full disk loses nothing."""
    with Tmpfs(tmp_path / "disk", 12) as disk:
        node = Node(tmp_path, [f"log.dirs={disk.path}/data", f"metadata.log.dir={tmp_path}/data", SMALL_SEGMENTS, MAY_FILL]).start()
        clients.create_topic(node, "full", 3)
        acked = produce_until_full(node, "full")
        assert read_values(node, "full") == acked
        wire.check_serves(node)
        produce(node, "full", b"a small record may fit")

        disk.grow(40)
        wait_until_it_stores(node, "full")
        stored = read_values(node, "full")
        assert stored[:len(acked)] == acked

        stored += produce_until_full(node, "full", len(stored))
        assert read_values(node, "full") == stored
        node.kill()
        node.start()
        assert read_values(node, "full") == stored
        wire.check_serves(node)
        node.stop()
        disk.grow(80)
        node.start()
        assert read_values(node, "full") == stored
        assert produce(node, "full", b"there is space")[0] == 0
        node.stop()


@pytest.mark.root
def test_full_disk_with_the_metadata_log(tmp_path):
    """If the only disk is full, the node serves consumers and metadata requests. Everything continues when there is space."""
    with Tmpfs(tmp_path / "data", 12) as disk:
        node = Node(tmp_path, [SMALL_SEGMENTS, MAY_FILL]).start()
        clients.create_topic(node, "full", 3)
        acked = produce_until_full(node, "full")
        time.sleep(3)  # The disk stays full during a heartbeat and other periodic work, which have no visible effect.
        wire.check_serves(node)
        assert read_values(node, "full") == acked

        disk.grow(40)
        wait_until_it_stores(node, "full")
        clients.create_topic(node, "afterwards", 3)
        assert read_values(node, "full")[:len(acked)] == acked
        node.stop()
        node.start()
        assert read_values(node, "full")[:len(acked)] == acked
        node.stop()


@pytest.mark.root
def test_start_on_a_disk_without_a_free_byte(tmp_path):
    """Records and another program's file fill the only disk. The node starts by using its reserved space, and deleting a topic frees
    space."""
    with Tmpfs(tmp_path / "data", 16) as disk:
        node = Node(tmp_path, [SMALL_SEGMENTS, MAY_FILL]).start()
        for topic in ("big", "small"):
            clients.create_topic(node, topic, 3)
        acked = produce_until_full(node, "big")

        def start_and_check():
            node.start().wait_for_output("only deletions and changes of settings")
            assert read_values(node, "big") == acked
            wire.check_serves(node)
            assert produce(node, "small", b"x")[0] in RETRIABLE

        node.kill()
        fill_disk(disk.path / "another-program")
        start_and_check()
        assert "reserve" in node.output()
        node.stop()
        start_and_check()
        assert "reserve" not in node.output()  # the first start has used up the reserve

        admin = clients.admin(node)
        admin.delete_topics(["big"], operation_timeout=LIMIT, request_timeout=LIMIT)["big"].result()
        wait_until_it_stores(node, "small")
        clients.create_topic(node, "afterwards", 3)
        assert (disk.path / "weir-reserve").stat().st_size == 1 << 20
        node.stop()


@pytest.mark.basic
def test_a_wrong_bit_affects_only_its_batch(node):
    """A fetch of a batch with a flipped bit gets CORRUPT_MESSAGE, the node logs its location, and all other batches are served, after a
    clean stop and after kill -9. The partition also keeps working if a whole file is missing."""
    count, value = 40, os.urandom(500)
    clients.create_topic(node, "damaged", 3)
    for partition in range(3):
        for offset in range(count):
            assert produce(node, "damaged", value, partition) == (0, offset)
    node.stop()
    logs = [node.data / f"damaged-{partition}" / f"{0:020}.log" for partition in range(3)]
    batch_size = logs[0].stat().st_size // count
    damaged_offsets = {0: 7, 1: count - 1}
    for partition, position in ((0, 10), (1, 16)):  # in the length of a batch; in its magic byte
        data = bytearray(logs[partition].read_bytes())
        data[damaged_offsets[partition] * batch_size + position] ^= 1
        logs[partition].write_bytes(data)
    logs[1].with_suffix(".index").rename(logs[2].with_suffix(".index"))

    for end_offset in (count, count + 1):
        node.start()
        for partition in range(3):
            for offset in range(count):
                code, batches = fetch(node, "damaged", offset, partition)
                if offset == damaged_offsets.get(partition):
                    assert code == CORRUPT_MESSAGE
                else:
                    assert code == 0 and value in batches[:batch_size], f"partition {partition}, offset {offset}"
            assert produce(node, "damaged", value, partition) == (0, end_offset)
        for partition, offset in damaged_offsets.items():
            node.wait_for_output(f"damaged-{partition}: {logs[partition]} is damaged from position {offset * batch_size}")
        assert "offline" not in node.output()
        node.kill()

    node.start().kill()
    logs[2].unlink()
    node.start()
    code, offset = produce(node, "damaged", value, 2)
    assert code == 0 and fetch(node, "damaged", offset, 2)[0] == 0
    node.wait_for_output(f"damaged-2: {logs[2].name} is missing")
    assert produce(node, "damaged", value, 0) == (0, count + 2)


def check_one_directory_fails(tmp_path, failing_dir, fail, repair=None, settings=()):
    """One of two log directories fails. Its partitions get KAFKA_STORAGE_ERROR, and the others are served, also after a restart."""
    good_dir = tmp_path / "good"
    node = Node(tmp_path, [f"log.dirs={good_dir},{failing_dir}", f"metadata.log.dir={tmp_path}/metadata", *settings]).start()
    clients.create_topic(node, "spread", 8)
    for partition in range(8):
        assert produce(node, "spread", b"first of %d" % partition, partition)[0] == 0
    good, lost = ([p for p in range(8) if (directory / f"spread-{p}").exists()] for directory in (good_dir, failing_dir))
    assert good and lost

    fail()
    for partition in lost:
        node.wait_until("it notices the failure", lambda: produce(node, "spread", b"x" * 50000, partition)[0])
        assert produce(node, "spread", b"x", partition)[0] == KAFKA_STORAGE_ERROR
    if repair:
        repair()
        for partition in lost:
            assert produce(node, "spread", b"x", partition)[0] == KAFKA_STORAGE_ERROR
    for partition in good:
        assert produce(node, "spread", b"second", partition)[0] == 0
        assert read_values(node, "spread", partition) == [b"first of %d" % partition, b"second"]
    wire.check_serves(node)
    node.wait_for_output("offline")
    assert len([line for line in node.output().splitlines() if "offline" in line]) == 1

    node.stop()
    node.start()
    for partition in good:
        assert produce(node, "spread", b"third", partition)[0] == 0
    node.stop()


@pytest.mark.root
def test_a_directory_whose_syncs_fail_stays_offline(tmp_path):
    """A disk accepts writes, but can't sync them because the disk below it is full. Its log directory stays offline after the disk works
    again, because records may be lost."""
    with Tmpfs(tmp_path / "below", 40) as below, Image(below.path / "disk", 64) as disk:
        filler = below.path / "another-program"
        check_one_directory_fails(tmp_path, disk.path / "data", lambda: fill_disk(filler), filler.unlink, ["log.durable=true"])


@pytest.mark.root
@pytest.mark.parametrize("durable", ["false", "true"])
def test_a_restart_after_a_failed_write_loses_no_record(tmp_path, durable):
    """The kernel reports a failed write once, and keeps its pages in the cache as if they were on disk. All that the next process serves
    is still there when the cache is gone."""
    with Tmpfs(tmp_path / "below", 80) as below, Image(below.path / "disk", 64) as disk:
        node = Node(tmp_path, [f"log.dirs={disk.path}/data", f"metadata.log.dir={tmp_path}/metadata", f"log.durable={durable}"]).start()
        clients.create_topic(node, "thin", 1)
        assert produce(node, "thin", b"first")[0] == 0
        node.stop()
        node.start()
        run("sync", "--file-system", disk.path)
        run("fallocate", "--length=64M", disk.file)
        run("fstrim", disk.path)  # only writes to new blocks will fail, so the journal survives
        value = b"x" * 900_000
        with full(below):
            with contextlib.suppress(ConnectionError):  # the node stops when its only directory fails
                produce(node, "thin", value)
            until("the write fails", lambda: "offline" in node.output())
            node.kill()

        node.start()
        assert produce(node, "thin", b"last") == (0, 2)
        node.stop()
        disk.back()
        assert fetch(node.start(), "thin", 1)[1].count(value) == 1
        assert read_values(node, "thin") == [b"first", value, b"last"]
        node.stop()


@pytest.mark.root
def test_a_disk_that_dies_affects_only_its_partitions(tmp_path):
    with Image(tmp_path / "disk", 64) as disk:
        check_one_directory_fails(tmp_path, disk.path / "data", disk.die)


def test_a_directory_that_is_renamed_affects_only_its_partitions(tmp_path):
    directory = tmp_path / "failing"
    check_one_directory_fails(tmp_path, directory, lambda: directory.rename(tmp_path / "renamed"))


def test_an_idle_directory_that_is_emptied_fails_at_the_next_checkpoint(tmp_path):
    emptied = tmp_path / "emptied"
    node = Node(tmp_path, [f"log.dirs={tmp_path / 'good'},{emptied}", "log.flush.offset.checkpoint.interval.ms=200"]).start()
    node.weir("status")
    for file in emptied.iterdir():
        file.unlink(missing_ok=True)
    node.wait_for_output("offline")
    assert node.weir("status", code=None).returncode != 0
    node.stop()
