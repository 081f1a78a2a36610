"""One disk of three suffers anything, also during an outage of all nodes. Nobody gives a command, and no acknowledged record is lost."""
import contextlib
import os
import random
import shutil
import struct

import pytest

from harness import clients
from harness.disks import Image
from harness.replica_files import EPOCHS_FILE, NotWhole, read_replica, records_in
from harness.wait import LIMIT, until
from real.outages import PER_SEGMENT, Site, cut_power, flip_in_batch, folder, kill, put_back, segments, soak, start, stop
from real.single_records import batch_of, produce, read_values

SECTOR = 512
DURABLE = ["log.durable=true"]


def name_of(value):
    return getattr(value, "__name__", None) or ",".join(value) or "defaults"


# ---- kinds of damage ----

def overwrite(path, position, data):
    with path.open("r+b") as file:
        os.pwrite(file.fileno(), data, position)


def remove(directory, *patterns):
    for path in {path for pattern in patterns for path in directory.glob(pattern)}:
        path.unlink()


def change_topic_id(directory):
    path = directory / "partition.metadata"
    overwrite(path, path.read_text().index("topic_id: ") + 12, b"Damaged")


def earlier(directory):
    """Where the test keeps a copy of a partition's folder."""
    return directory.parents[1] / "earlier" / directory.name


# f: the partition's folder. s: its four segments, of which the last is newer than the checkpoint.
DAMAGES = {
    "none": lambda f, s: None,
    "old-value": lambda f, s: flip_in_batch(s[1], 10, 100),
    "old-epoch": lambda f, s: flip_in_batch(s[1], 10, 14),
    "old-sector-of-zeros": lambda f, s: overwrite(s[1], 4096, bytes(SECTOR)),
    "old-sector-of-garbage": lambda f, s: overwrite(s[1], 4096, random.Random(1).randbytes(SECTOR)),
    "old-segment-cut": lambda f, s: os.truncate(s[1], 4096),
    "old-segment-gone": lambda f, s: remove(f, f"{s[1].stem}.*"),
    "old-segment-replaced-by-another": lambda f, s: shutil.copy(s[0], s[1]),
    "compacted-segment-gone": lambda f, s: remove(f, f"{s[1].stem}.*"),
    "first-segment-gone": lambda f, s: remove(f, f"{s[0].stem}.*", "*.snapshot"),
    "first-segment-and-manifest-gone": lambda f, s: remove(f, f"{s[0].stem}.*", "*.snapshot", "weir-*"),
    "old-segment-and-manifest-gone": lambda f, s: remove(f, f"{s[1].stem}.*", "weir-*"),
    "only-segments-left": lambda f, s: remove(f, "*index", "*.snapshot", "[a-z]*"),
    "indexes-gone": lambda f, s: remove(f, "*index"),
    "epochs-gone": lambda f, s: remove(f, EPOCHS_FILE),
    "new-value": lambda f, s: flip_in_batch(s[-1], 5, 100),
    "new-sector-of-zeros": lambda f, s: overwrite(s[-1], 2048, bytes(SECTOR)),
    "new-segment-cut": lambda f, s: os.truncate(s[-1], 2048),
    "new-segment-gone": lambda f, s: remove(f, f"{s[-1].stem}.*"),
    "last-offset": lambda f, s: flip_in_batch(s[-1], -1, 6),
    "last-epoch": lambda f, s: flip_in_batch(s[-1], -1, 14),
    "topic-id": lambda f, s: change_topic_id(f),
    "folder-gone": lambda f, s: shutil.rmtree(f),
    "folder-emptied": lambda f, s: remove(f, "*"),
    "folder-put-back": lambda f, s: put_back(earlier(f), f),
}


def site_with_a_topic_for_each_damage(directory, settings=()):
    site = Site(directory, settings).form()
    site.create(*(topic for topic in DAMAGES if "compacted" not in topic))
    site.create("compacted-segment-gone", config={"cleanup.policy": "compact", "min.compaction.lag.ms": 86400000})
    site.write(3 * PER_SEGMENT)
    site.stop()
    shutil.copytree(copied := folder(site.node(1), "folder-put-back"), earlier(copied))
    site.start().wait_in_sync()
    site.elect_preferred_leaders()
    site.write(PER_SEGMENT // 2)
    return site


def damage_each_topic(node):
    for topic, damage in DAMAGES.items():
        assert len(segments(node, topic)) == 4
        damage(folder(node, topic), segments(node, topic))


# ---- outages: node 1 leads, and is damaged in the body of the `with` ----

@contextlib.contextmanager
def one_node(site, end):
    end(site.node(1))
    yield
    site.write(3)
    site.start()


@contextlib.contextmanager
def damaged_node_first(site, end):
    """It is the last to go, and the first to return, beside a node that had left the ISR."""
    end(site.node(3))
    site.wait_in_sync()
    site.write(3)
    end(site.node(2), site.node(1))
    yield
    start(site.node(1), site.node(3))
    site.start()


@contextlib.contextmanager
def damaged_node_last(site, end):
    """The two others go on without it."""
    end(*site.nodes)
    yield
    start(site.node(2), site.node(3))
    site.check_served()
    site.write(3)
    site.start()


@contextlib.contextmanager
def all_together(site, end):
    end(*site.nodes)
    yield
    site.start()


@pytest.mark.parametrize("outage, end, settings", [
    (damaged_node_first, kill, []), (all_together, cut_power, []),
    soak(one_node, stop, []), soak(one_node, kill, []), soak(damaged_node_first, stop, []), soak(damaged_node_first, cut_power, DURABLE),
    soak(damaged_node_last, cut_power, []), soak(all_together, kill, []), soak(all_together, cut_power, DURABLE)], ids=name_of)
def test_no_damage_to_one_replica_loses_a_record(tmp_path, outage, end, settings):
    site = site_with_a_topic_for_each_damage(tmp_path, settings)
    with outage(site, end):
        damage_each_topic(site.node(1))
    site.check_healed()


@pytest.mark.parametrize("outage, end", [(one_node, stop), soak(all_together, cut_power)], ids=name_of)
def test_damage_is_not_taken_for_the_work_of_kafka(tmp_path, outage, end):
    """The log directory also loses all files that only weir writes."""
    site = site_with_a_topic_for_each_damage(tmp_path)
    with outage(site, end):
        damage_each_topic(site.node(1))
        remove(site.node(1).data, "weir-*-checkpoint", "weir-boot-id", "[a-z]*-0/weir-*")
    # Without a manifest, a folder with a damaged topic id looks like the only copy of another topic. So the operator is asked to look at it.
    [stray] = until("a folder is set aside", lambda: list(site.node(1).data.glob("topic-id-0.*-stray")))
    until("`weir status` reports it", lambda: "the metadata doesn't know: 1 on broker 1" in site.status())
    shutil.rmtree(stray)
    site.check_healed()


@pytest.mark.soak
def test_no_damage_to_a_running_leader_loses_a_record(tmp_path):
    """A node doesn't miss a removed file while it has it open, so it is restarted after some more writes."""
    site = site_with_a_topic_for_each_damage(tmp_path)
    damage_each_topic(site.node(1))
    site.write(3)
    site.node(1).kill()
    site.start().check_healed()


@pytest.mark.parametrize("end", [kill, soak(stop)], ids=name_of)
def test_an_operator_may_remove_all_deleted_files(tmp_path, end):
    """`find -name '*.deleted' -delete` on every node takes the manifests too. No record is lost, and no equal segment is written again."""
    site = Site(tmp_path).form()
    site.create("orders")
    site.create("keys", config={"cleanup.policy": "compact", "min.compaction.lag.ms": 86400000})
    site.write(3 * PER_SEGMENT)
    site.stop()
    site.start().wait_in_sync()
    site.write(3)
    end(*site.nodes)
    for node in site.nodes:
        remove(node.data, "**/*.deleted")
    site.start().check_healed(warns_of="accepted as complete")
    until("all are verified", lambda: "aren't verified" not in site.status())
    assert not any("with a copy from" in node.output() for node in site.nodes)


# ---- whole disks ----

@pytest.mark.parametrize("end, settings", [
    (cut_power, []), soak(cut_power, DURABLE), soak(kill, []), soak(stop, []), soak(cut_power, ["metadata.log.dir={dir}/metadata"]),
    soak(cut_power, ["log.dirs={dir}/data-first,{dir}/data"]), soak(cut_power, ["min.insync.replicas=1"])], ids=name_of)
def test_an_empty_disk_wins_no_election(tmp_path, end, settings):
    site = Site(tmp_path, settings).form()
    site.create_in_each_order()
    site.write(10)
    with all_together(site, end):
        shutil.rmtree(site.node(1).data)
    site.check_healed()


@pytest.mark.soak
def test_the_longest_log_wins_after_a_power_cut(tmp_path):
    """No disk is bad, but each has lost another part of what wasn't synced. A record survives if one replica has kept it."""
    site = Site(tmp_path).form()
    site.create_in_each_order()
    site.write(10)
    with all_together(site, cut_power):
        for n, topic in enumerate(site.acknowledged):
            for node, kept in (site.nodes[n % 3], 3), (site.nodes[(n + 1) % 3], 6):
                first_lost = read_replica(folder(node, topic))[kept]
                os.truncate(first_lost.path, first_lost.at)
    site.check_healed()


@pytest.mark.soak
@pytest.mark.root
def test_a_volume_that_lost_its_page_cache_without_a_reboot_wins_no_election(tmp_path):
    site = Site(tmp_path)
    with Image(site.node(1).dir / "volume", 96) as volume:
        site.node(1).data = volume.path / "data"
        site.form().create("t")
        site.write(10)
        with damaged_node_first(site, kill):
            volume.die()
            volume.back()
        site.check_healed()
        site.stop()


# ---- damage that only compaction or a consumer meets ----

def test_a_lost_index_of_aborted_transactions_costs_no_committed_value(tmp_path):
    """Without the index, compaction would take the aborted value for the key's newest one."""
    site = Site(tmp_path, ["log.cleaner.backoff.ms=200", "transaction.state.log.num.partitions=1"]).form()
    site.create("t", config={"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.01})
    site.write(1, value=b"committed")
    (key, _), = site.acknowledged["t"].values()
    producer = clients.producer(site, {"transactional.id": "aborts"})
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    producer.produce("t", b"aborted", key)
    assert producer.flush(LIMIT) == 0
    producer.abort_transaction(LIMIT)
    index = until("the abort is indexed", lambda: next(folder(site.node(1), "t").glob("*.txnindex"), None))
    with one_node(site, stop):
        index.unlink()
    site.write(2 * PER_SEGMENT)

    def values(node):
        return [value for batch in read_replica(folder(node, "t")) for _, k, value in records_in(batch) if k == key]
    for node in site.nodes:
        until(f"node {node.id} compacts the log", lambda: len(values(node)) < 2, ignore=NotWhole)
    site.check_healed()


def test_a_consumer_gets_past_a_flipped_bit_without_a_scrub(tmp_path):
    """Like Java's consumer, this one fetches the same offset again when a checksum is wrong."""
    site = Site(tmp_path).form()
    site.create("active", "closed")
    site.write(PER_SEGMENT + 10)
    flip_in_batch(segments(site.node(1), "active")[-1], 5, 100)
    flip_in_batch(segments(site.node(1), "closed")[0], 5, 100)
    until("the consumer gets past both", lambda: site.read("active", PER_SEGMENT + 5) and site.read("closed", 5))
    site.check_served()


@pytest.mark.parametrize("inner_offset", [1, 2, 1000000])
def test_a_batch_inside_a_torn_value_does_not_enter_the_log(node, inner_offset):
    """A record's value holds valid batches, and a kill cuts its write short."""
    inner = b"".join(struct.pack(">q", inner_offset + n) + batch_of(b"never produced")[8:] for n in range(2))
    clients.create_topic(node, "t")
    assert produce(node, "t", b"before") == (0, 0)
    assert produce(node, "t", inner + b"x" * 50000) == (0, 1)
    node.kill()
    os.truncate(segments(node, "t")[-1], 16384)
    assert produce(node.start(), "t", b"after") == (0, 1)
    assert read_values(node, "t") == [b"before", b"after"]
