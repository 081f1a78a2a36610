"""Writing restore points. Where the moment matters, the test plays the broker that writes them."""
import json
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from bucket.buckets import FileBucket
from harness import clients, wire
from harness.node import SEVERAL_LOOPS, weir
from harness.wait import LIMIT, until
from real import messages
from real.monitored import serve_metrics
from real.monitoring.test_time_metrics import scrape

SURVEY, KEEP, HOLD, GROUPS, DATA, SCHEMAS, RELEASE, END = range(8)
LOG_CHANGED, CHAIN_BROKEN = 95, 99
SMALL = ["transaction.state.log.num.partitions=1", "log.cleaner.backoff.ms=20", SEVERAL_LOOPS]
ONE_REPLICA = ["transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1"]


def call(node, api, **values):
    with wire.Connection(node.bootstrap) as connection:
        return messages.response(api, 0, connection.exchange(messages.frame(api, 0, values)))


def cut(node, step):
    return call(node, "BackupCut", Attempt=1, Step=step)


def mark(node, step=DATA):
    return cut(node, step)["Partitions"][0]


def copy(node, marked, start=0, **conditions):
    one = dict(TopicId=marked["TopicId"], Index=0, LeaderEpoch=marked["LeaderEpoch"], Series=1, StartOffset=start, EndOffset=marked["EndOffset"],
               IsBase=start == 0, LastDigest=-1, Rewrites=-1, Compactions=-1, Amendments=0)
    return call(node, "BackupCopy", MaxMs=60000, Ranges=[{**one, **conditions}])["Results"][0]


def write(brokers, partitions=(0,), value="v", key="k", settings=None):
    producer = clients.producer(brokers, settings or {})
    producer.list_topics("t", timeout=LIMIT)
    for partition in partitions:
        producer.produce("t", value, key, partition=partition)
    assert producer.flush(LIMIT) == 0


def count_objects(bucket):
    return Counter(name.split("/")[1] for name in bucket.objects())


def await_points(bucket, n=2):
    """The next point may have been cut before this call, but not the one after it."""
    before = count_objects(bucket)["points"] + 1  # the newest may still lack its receipt
    until(f"{n} more restore points", lambda: count_objects(bucket)["points"] >= before + n)


def verify(bucket):
    return json.loads(weir("backup", "verify", "--bucket", bucket.url, "--json", code=None).stdout)


@pytest.fixture
def lone_node(start_cluster):
    """It writes no points by itself."""
    return start_cluster("backup.interval.ms=0", *SMALL, *ONE_REPLICA, nodes=1).nodes[0]


@pytest.mark.parametrize("owner", ["killed", "stopped"])
def test_commits_wait_at_most_a_second_for_a_lost_owner(lone_node, owner):
    """The hold ends by itself, and its owner can't use the cut afterwards."""
    clients.create_topic(lone_node, "t")
    producer = clients.producer(lone_node, {"transactional.id": "x"})
    producer.init_transactions(LIMIT)
    producer.list_topics("t", timeout=LIMIT)

    def time_held_commit():
        producer.begin_transaction()
        producer.produce("t", "v")
        assert producer.flush(LIMIT) == 0
        with wire.Connection(lone_node.bootstrap) as connection:
            began = time.monotonic()
            connection.exchange(messages.frame("BackupCut", 0, dict(Attempt=1, Step=HOLD)))
            if owner == "killed":
                connection.close()
            producer.commit_transaction(LIMIT)
            seconds = time.monotonic() - began
        assert seconds > 0.8 and "couldn't hold commits" in cut(lone_node, RELEASE)["ErrorMessage"]
        return seconds
    assert any(time_held_commit() < 1 for _ in range(10))  # a busy machine only adds time


def test_delete_records_waits_for_the_copy(lone_node):
    clients.create_topic(lone_node, "t")
    write(lone_node)
    marked = mark(lone_node, KEEP)
    with ThreadPoolExecutor() as pool:
        deletion = pool.submit(call, lone_node, "DeleteRecords", TimeoutMs=60000, Topics=[dict(Name=b"t", Partitions=[dict(PartitionIndex=0, Offset=1)])])
        with pytest.raises(TimeoutError):
            deletion.result(0.3)
        assert copy(lone_node, marked)["ErrorCode"] == 0
        cut(lone_node, END)
    assert mark(lone_node)["StartOffset"] == 1


@pytest.mark.soak
def test_a_slow_upload_gets_a_longer_hold(lone_node):
    """Otherwise an application that keeps deleting records would spoil each cut of a busy cluster."""
    def time_held_deletion():
        began = time.monotonic()
        cut(lone_node, KEEP)
        call(lone_node, "DeleteRecords", TimeoutMs=60000, Topics=[dict(Name=b"t", Partitions=[dict(PartitionIndex=0, Offset=0)])])
        cut(lone_node, END)
        return time.monotonic() - began
    clients.create_topic(lone_node, "t")
    assert time_held_deletion() > 9.9 and time_held_deletion() > 19.9


@pytest.mark.basic
def test_a_copy_is_the_log_as_of_the_cut(lone_node):
    """Compaction waits for a copy. After it, neither that cut can be copied, nor a chain be continued that lacks a purged tombstone."""
    clients.create_topic(lone_node, "t", config={"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0",
                                                 "delete.retention.ms": "0"})
    write(lone_node)
    marked = mark(lone_node, KEEP)
    for _ in range(10):
        write(lone_node, value=None)
    first = copy(lone_node, marked, Compactions=marked["Compactions"])
    assert first["ErrorCode"] == 0
    assert copy(lone_node, marked, 1, LastDigest=first["LastDigest"])["ErrorCode"] == 0
    assert copy(lone_node, marked, 1, LastDigest=first["LastDigest"] ^ 1)["ErrorCode"] == CHAIN_BROKEN
    cut(lone_node, END)
    until("it is compacted", lambda: copy(lone_node, marked, Compactions=marked["Compactions"])["ErrorCode"] == LOG_CHANGED)

    def is_purged():
        write(lone_node, key="other")
        return copy(lone_node, mark(lone_node), 1, Rewrites=first["Rewrites"])["ErrorCode"] == CHAIN_BROKEN
    until("the tombstone is purged", is_purged)


def test_requests_follow_brokers_and_not_partitions(start_cluster, bucket):
    """1,000 partitions cost a pack or two for each broker. An idle cluster writes nothing but points."""
    cluster = start_cluster("backup.interval.ms=0", *SMALL)
    clients.create_topic(cluster, "t", 1000)
    write(cluster, range(1000))
    cluster.weir("configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "backup.interval.ms=200")
    await_points(bucket)
    before = count_objects(bucket)
    assert before["packs"] <= 6 and before["pages"] <= 2 and verify(bucket)["bytes"] == 1000 * 70
    await_points(bucket, 3)
    assert set(count_objects(bucket) - before) <= {"points", "receipts", "sweep"}


def test_another_broker_continues_the_backup(start_cluster, bucket):
    """When the owner is dead, points go on without a new base. A broker with another bucket stops them, and is named."""
    cluster = start_cluster("backup.interval.ms=200", *SMALL)
    clients.create_topic(cluster, "t", assignment=[[1, 2, 3], [2, 3, 1], [3, 1, 2]])
    write(cluster, range(3))
    await_points(bucket)
    packs = count_objects(bucket)["packs"]
    cluster.node(1).kill()
    await_points(bucket)
    assert count_objects(bucket)["packs"] == packs and verify(bucket)["bytes"] == 3 * 70
    cluster.node(1).settings += FileBucket(bucket.path.with_name("other")).settings
    cluster.start()
    until("the status names it", lambda: "broker 1 can't see what broker" in " ".join(cluster.weir("status", code=None).stdout.split()))


@pytest.mark.soak
def test_an_owner_that_was_paused_continues_the_newest_point(start_cluster, bucket):
    """Otherwise its points would get old numbers, and a restore would pass them over."""
    cluster = start_cluster("backup.interval.ms=200", *SMALL)
    await_points(bucket)
    cluster.node(1).pause()
    await_points(bucket, 20)
    cluster.node(1).resume()
    await_points(bucket, 20)
    numbers = [path.name[:10] for path in bucket.path.glob("*/points/[0-9]*")]
    assert len(numbers) - len(set(numbers)) <= 3


@pytest.mark.parametrize("folder", ["packs", "pages", "snapshots"])
@pytest.mark.parametrize("harm", ["lost", "damaged"])
def test_the_cluster_uploads_again_what_verify_finds(start_cluster, bucket, folder, harm):
    """No sweep is due. Only the harmed topic's records are uploaded again."""
    def packs_with(word):
        return [path for path in bucket.path.glob("*/packs/*/[!.]*") if word in path.read_bytes()]

    cluster = start_cluster("backup.interval.ms=200", nodes=1)
    for topic, value in (("t", "precious"), ("other", "untouched")):
        clients.create_topic(cluster, topic)
        cluster.weir("produce", topic, "--compression-codec", "none", input=f"{value}\n")
        await_points(bucket)
    for path in packs_with(b"precious") if folder == "packs" else [p for p in bucket.path.glob(f"*/{folder}/**/[!.]*") if p.is_file()]:
        if harm == "lost":
            path.unlink()
        else:
            path.write_bytes(bytes(byte ^ 1 for byte in path.read_bytes()))
    assert not verify(bucket)["intact"]
    await_points(bucket)
    until("a new point is intact", lambda: weir("backup", "verify", "--dry-run", "--bucket", bucket.url, code=None).returncode == 0)
    assert folder == "pages" or len(packs_with(b"untouched")) == 1
    assert "records: " in cluster.weir("restore --topic t --as copy --yes").stdout
    assert cluster.weir("consume copy --from-beginning --to-end").stdout == "precious\n"


def test_a_new_generation_mends_a_damaged_backup(start_cluster, bucket):
    """The base has several packs."""
    cluster = start_cluster("backup.interval.ms=200", nodes=1)
    clients.create_topic(cluster, "t")
    write(cluster, [0] * 50, value=bytes(900000))
    await_points(bucket)
    next(bucket.path.glob("*/packs/*/*")).unlink()
    weir("backup", "verify", "--dry-run", "--bucket", bucket.url, code=1)
    cluster.weir("configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "backup.generation=1")
    await_points(bucket)
    result = verify(bucket)
    assert result["intact"] and result["bytes"] > 50 * 900000


def status(cluster):
    return " ".join(cluster.weir("status", code=None).stdout.split())


def point_age(node):
    return scrape(node).get("weir_backup_point_age_seconds")


@pytest.mark.tsan
def test_a_lost_pack_is_replaced_without_an_operator(start_cluster, bucket):
    cluster = start_cluster("backup.interval.ms=200", "bucket.grace.ms=4000", nodes=1)
    clients.create_topic(cluster, "t")
    write(cluster)
    await_points(bucket)
    next(bucket.path.glob("*/packs/*/*")).unlink()
    until("the newest point is intact again", lambda: verify(bucket).get("intact") and verify(bucket)["bytes"] == 70)
    until("the status is content", lambda: cluster.weir("status", code=None).returncode == 0)


def test_every_broker_reports_the_age_of_the_last_complete_point(start_cluster, bucket):
    """It stays low while a user's partition has no leader. It grows while a broker has no bucket, although partial points go on."""
    cluster = start_cluster("backup.interval.ms=200", *SMALL)
    cluster.stop()
    for node in cluster.nodes:
        serve_metrics(node)
    clients.create_topic(cluster.start(), "t", assignment=[[3]])
    write(cluster)
    await_points(bucket)
    until("all brokers know a recent point", lambda: all(point_age(node) < 1 for node in cluster.nodes))
    cluster.node(3).kill()
    until("points go on", lambda: "t-0 has no leader; the points lack only" in status(cluster))
    await_points(bucket, 10)
    until("the other brokers know a recent point", lambda: all(point_age(node) < 1 for node in cluster.nodes[:2]))
    until("the status shows that point", lambda: "the point that a restore would take is 0 s old" in status(cluster))
    cluster.node(3).settings = [setting for setting in cluster.node(3).settings if not setting.startswith("bucket.")]
    cluster.start()
    until("the status names it", lambda: "broker 3 has no bucket.url" in status(cluster))
    assert point_age(cluster.node(3)) is None
    until("partial points go on", lambda: "partial points go on" in status(cluster))
    until("the other brokers report the age", lambda: all(point_age(node) > 1 for node in cluster.nodes[:2]))


def test_status_says_that_the_backup_is_off(lone_node):
    assert "the backup is off" in lone_node.weir("status").stdout


def test_the_first_backup_can_be_throttled(start_cluster, bucket):
    """Partial points go on meanwhile, and the rate can be changed."""
    cluster = start_cluster("backup.interval.ms=0", "backup.throttled.rate=100000", "bucket.grace.ms=8000", nodes=1)
    clients.create_topic(cluster, "t")
    write(cluster, [0] * 2000, value=bytes(20000), settings={"batch.size": 1})
    began = time.monotonic()
    cluster.weir("configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "backup.interval.ms=200")
    until("the status names the throttle", lambda: "at backup.throttled.rate; partial points go on" in status(cluster))
    assert sum(pack.stat().st_size for pack in bucket.path.glob("*/packs/*/[!.]*")) <= 100000 * (time.monotonic() - began)
    cluster.weir("configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "backup.throttled.rate=1000000000")
    until("a complete point", lambda: "the last complete restore point is" in status(cluster))


def test_a_deleted_topic_can_be_freed_at_once(start_cluster, bucket):
    """The other topic can still be restored from a point that had both."""
    cluster = start_cluster("backup.interval.ms=0", nodes=1)
    clients.create_topic(cluster, "t")
    write(cluster)
    clients.create_topic(cluster, "large")
    producer = clients.producer(cluster)
    for _ in range(4):
        producer.produce("large", bytes(900000))
    assert producer.flush(LIMIT) == 0
    cluster.weir("configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "backup.interval.ms=200")
    await_points(bucket)
    cluster.weir("configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "backup.interval.ms=0")
    free = ["bucket", "free", "--topic", "large", "--yes", "--bucket", bucket.url, "-C", cluster.node(1).controller_address]
    assert "is still backed up" in weir(*free, code=1).stderr
    cluster.weir("topics", "--delete", "--topic", "large")
    assert json.loads(weir(*free, "--json").stdout)["bytes"] > 4 * 900000
    cluster.weir("restore", "--topic", "t", "--as", "copy", "--point", "1", "--yes")
    assert cluster.weir("get-offsets", "--topic", "copy").stdout.strip() == "copy:0:1"


def test_a_single_replica_without_a_manifest_gets_points(start_cluster, bucket):
    """Kafka leaves its logs so."""
    cluster = start_cluster("backup.interval.ms=0", nodes=1)
    clients.create_topic(cluster, "t")
    write(cluster)
    cluster.stop()
    manifests = list(cluster.node(1).dir.rglob("*manifest*"))
    assert manifests
    for file in manifests:
        file.unlink()
    cluster.node(1).settings.append("backup.interval.ms=200")
    cluster.start()
    await_points(bucket, 1)
    assert verify(bucket)["bytes"] == 70
