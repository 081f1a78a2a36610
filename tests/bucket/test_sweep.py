"""Removal from the bucket, `weir bucket` and `weir backup`, with a real node."""
import json
import shutil

import pytest

from harness import clients
from harness.node import weir
from harness.wait import LIMIT, until

QUICK = ["bucket.grace.ms=2000", "remote.log.manager.task.interval.ms=100", "log.retention.check.interval.ms=100"]
TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "retention.ms": "-1", "segment.bytes": str(1 << 20)}


def produce(cluster, numbers):
    producer = clients.producer(cluster, {"batch.size": 100000, "enable.idempotence": True})
    for n in numbers:
        producer.produce("t", str(n).ljust(10000), partition=0)
    assert producer.flush(LIMIT) == 0


def bucket_command(node, *words, **options):
    return weir("bucket", *words, "--config", node.config, "--bootstrap-controller", node.controller_address,
                "--bootstrap-server", node.bootstrap, **options)


def status(node):
    return json.loads(bucket_command(node, "status", "--json").stdout)


def points(bucket):
    until("the cluster has a folder", bucket.objects)
    return [row["point"] for row in json.loads(weir("backup", "list", "--bucket", bucket.url, "--json").stdout)]


def put_back(copy, directory):
    shutil.rmtree(directory)
    shutil.copytree(copy, directory)


@pytest.mark.basic
@pytest.mark.tsan
def test_verify_names_the_lost_offsets(start_cluster, bucket):
    """Without a node, `weir backup verify` tells an intact point from a damaged one, which `delete` gives up."""
    def backup(*words, **options):
        return weir("backup", *words, "--bucket", bucket.url, **options)

    cluster = start_cluster("backup.interval.ms=200", nodes=1)
    clients.create_topic(cluster, "t", assignment=[[1]])
    produce(cluster, [0])
    until("a point has the record", lambda: points(bucket) and json.loads(backup("verify", "--json").stdout)["bytes"] > 10000)
    cluster.stop()
    assert "is intact" in backup("verify", "--point", "0s").stdout
    assert "the oldest is" in backup("verify", "--point", "1h", code=1).stderr
    pack, = bucket.path.glob("*/packs/*/*")
    pack.unlink()
    output = backup("verify", code=1).stdout
    assert output.startswith("t-0 lacks offsets 0 to 0: ") and pack.name in output
    *older, newest = points(bucket)
    assert backup("delete", "--point", newest, code=None).returncode and newest in points(bucket)
    backup("delete", "--point", newest, "--yes")
    assert points(bucket) == older


def test_an_old_disk_sets_a_hold(start_cluster, bucket, tmp_path):
    """If the only node silently starts from an old disk, at weir.version 0, points expire only after the operator's release."""
    cluster = start_cluster(*QUICK, "backup.interval.ms=200", "backup.retention.ms=400", nodes=1)
    node = cluster.node(1)
    until("there is a point", lambda: points(bucket))
    node.stop()
    shutil.copytree(node.data, tmp_path / "old")
    last = points(bucket)[-1]
    node.start()
    until("points expire after a plain restart", lambda: points(bucket)[0] > last)
    node.stop()
    put_back(tmp_path / "old", node.data)
    oldest = points(bucket)[0]
    for _ in range(2):
        node.start()
        until("the node reports the hold", lambda: "gone back in time" in node.output())
        node.stop()
    node.start()
    until("many points are overdue", lambda: status(node)["expiredPoints"] > 6)
    assert points(bucket)[0] == oldest
    bucket_command(node, "release", "--yes")
    until("they expire", lambda: points(bucket)[0] > oldest)
    assert status(node)["hold"] is None


@pytest.mark.parametrize("unnoticed", [False, pytest.param(True, marks=pytest.mark.soak)])
def test_restored_metadata_gets_its_tiered_records_back(start_cluster, bucket, tmp_path, unnoticed):
    """Old metadata names a catalog that is gone. After `weir bucket reattach` and the release, a consumer gets all records."""
    def fill(numbers):
        produce(cluster, numbers)
        until("only the last segment is local", lambda: len(list(node.data.glob("t-0/*.log"))) == 1)

    cluster = start_cluster(*QUICK, "backup.interval.ms=0", nodes=1)
    node = cluster.node(1)
    metadata = node.data / "__cluster_metadata-0"
    cluster.weir("features", "upgrade", "--feature", "weir.version=2", "--yes")
    clients.create_topic(cluster, "t", config=TIERED, assignment=[[1]])
    fill(range(200))
    node.stop()
    shutil.copytree(metadata, tmp_path / "old")
    catalogs = list(bucket.path.glob("*/catalogs/*/*"))
    node.start()
    fill(range(200, 500))
    until("the old catalogs are removed", lambda: not any(path.exists() for path in catalogs))
    node.stop()
    put_back(tmp_path / "old", metadata)
    if unnoticed:
        node.start()
        until("the leader reports what it lacks", lambda: "weir bucket reattach" in node.output() and status(node)["hold"])
        node.stop()
    weir("quorum", "recover", "--config", node.config, "--give-up-the-other-voters")
    node.start()
    until("there is a hold", lambda: status(node)["hold"])
    assert "t-0 has the offsets 0 up to" in bucket_command(node, "status").stdout
    assert "the only copy" in bucket_command(node, "release", "--yes", code=1).stderr
    bucket_command(node, "reattach", "--yes")
    bucket_command(node, "release", "--yes")
    fill(range(500, 700))
    until("all garbage is removed", lambda: status(node)["unneeded"]["objects"] == 0)
    values = cluster.weir("consume", "--topic", "t", "--partition", 0, "--offset", 0, "--max-messages", 700).stdout.split()
    assert values == [str(n) for n in range(700)]


def test_metadata_from_before_the_tiering(start_cluster, tmp_path):
    """The leader begins a second tier at its local start, and offloads more. `weir bucket reattach` joins the two."""
    def tier(numbers):
        cluster.weir("configs", "--alter", "--topic", "t", "--add-config", "remote.storage.enable=true,local.retention.bytes=1")
        produce(cluster, numbers)
        until("only the last segment is local", lambda: len(list(node.data.glob("t-0/*.log"))) == 1)

    cluster = start_cluster(*QUICK, "backup.interval.ms=0", nodes=1)
    node = cluster.node(1)
    metadata = node.data / "__cluster_metadata-0"
    cluster.weir("features", "upgrade", "--feature", "weir.version=2", "--yes")
    clients.create_topic(cluster, "t", config={"segment.bytes": str(1 << 20)}, assignment=[[1]])
    node.stop()
    shutil.copytree(metadata, tmp_path / "old")
    node.start()
    tier(range(300))
    node.stop()
    put_back(tmp_path / "old", metadata)
    weir("quorum", "recover", "--config", node.config, "--give-up-the-other-voters")
    node.start()
    tier(range(300, 600))
    until("there is a hold", lambda: status(node)["hold"])
    assert "offsets 0 up to" in bucket_command(node, "reattach", "--yes").stdout
    assert status(node)["forgotten"] == []
    values = cluster.weir("consume", "--topic", "t", "--partition", 0, "--offset", 0, "--max-messages", 600).stdout.split()
    assert values == [str(n) for n in range(600)]


def test_reattach_replaces_no_newer_records(start_cluster, tmp_path):
    """The log has gone back with the metadata. That is no obstacle, until a producer uses the forgotten offsets again."""
    cluster = start_cluster(*QUICK, "backup.interval.ms=0", nodes=1)
    node = cluster.node(1)
    cluster.weir("features", "upgrade", "--feature", "weir.version=2", "--yes")
    clients.create_topic(cluster, "t", config=TIERED, assignment=[[1]])
    produce(cluster, [0])
    node.stop()
    shutil.copytree(node.data, tmp_path / "old")
    node.start()
    until("a segment is tiered", lambda: produce(cluster, [1] * 50) or not (node.data / f"t-0/{0:020}.log").exists())
    node.stop()
    put_back(tmp_path / "old", node.data)
    weir("quorum", "recover", "--config", node.config, "--give-up-the-other-voters")
    node.start()
    until("it could be reattached", lambda: "Partitions (1)" in bucket_command(node, "reattach", "--dry-run", code=None).stdout)
    produce(cluster, [2])
    assert "producers have written other records" in bucket_command(node, "reattach", "--yes", code=1).stdout
    assert "reattached" in bucket_command(node, "reattach", "--yes", "--replace").stdout


@pytest.mark.parametrize("written", [False, pytest.param(True, marks=pytest.mark.soak)])
def test_an_old_disk_gets_its_tiered_records_back(start_cluster, tmp_path, written):
    """The documented steps bring them back. If their offsets were used again, they stay until the operator gives them up."""
    def fill(numbers):
        produce(cluster, numbers)
        until("only the last segment is local", lambda: len(list(node.data.glob("t-0/*.log"))) == 1)

    cluster = start_cluster(*QUICK, "bucket.grace.ms=600000", "backup.interval.ms=0", nodes=1)
    node = cluster.node(1)
    cluster.weir("features", "upgrade", "--feature", "weir.version=2", "--yes")
    clients.create_topic(cluster, "t", config=TIERED, assignment=[[1]])
    fill(range(150))
    node.stop()
    shutil.copytree(node.data, tmp_path / "old")
    node.start()
    fill(range(150, 450))
    node.stop()
    put_back(tmp_path / "old", node.data)
    node.start()
    until("there is a hold", lambda: status(node)["hold"])
    node.stop()
    weir("quorum", "recover", "--config", node.config, "--give-up-the-other-voters")
    node.start()
    if written:
        fill(range(1000, 1500))
        assert "other records" in bucket_command(node, "reattach", "--yes", code=1).stdout
        bucket_command(node, "release", "--yes", code=1)
        bucket_command(node, "release", "--yes", "--give-up-forgotten")
    else:
        bucket_command(node, "reattach", "--yes")
        bucket_command(node, "release", "--yes")
        values = cluster.weir("consume", "--topic", "t", "--partition", 0, "--offset", 0, "--max-messages", 300).stdout.split()
        assert values == [str(n) for n in range(300)]
