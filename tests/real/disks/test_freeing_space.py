"""Each way to delete records frees a log directory that has neither a free byte nor its reserve."""
import shutil

import pytest

from harness import clients
from harness.cluster import Cluster
from harness.disks import Tmpfs, fill_disk
from harness.node import Node
from harness.wait import LIMIT, until
from tools.support import write_json

pytestmark = pytest.mark.root

RECORDS = 800  # of 10 KB, each in a batch and so with an index row


def produce(brokers, n):
    producer = clients.producer(brokers, {"enable.idempotence": True, "batch.num.messages": 1})
    for _ in range(n):
        producer.produce("t", bytes(10000))
    assert producer.flush(LIMIT) == 0


def use_disk(node, disk):
    node.settings += [f"log.dirs={disk.path}/data", f"metadata.log.dir={node.data}", "log.retention.check.interval.ms=500",
                      "log.segment.delete.delay.ms=0"]


def restart_on_full_disk(node, disk):
    node.kill()
    (disk.path / "data/weir-reserve").unlink()
    fill_disk(disk.path / "another-program")
    node.start()


def free_space(brokers, disk, way):
    """way: "retention", "topic", or the offset for DeleteRecords."""
    if way == "retention":
        brokers.weir("configs --alter --topic t --add-config retention.ms=1")
    elif way == "topic":
        brokers.weir("topics --delete --topic t")
    else:
        offsets = {"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": way}]}
        brokers.weir("delete-records", "--offset-json-file", write_json(brokers.dir / "offsets.json", offsets))
    until("the disk has space", lambda: shutil.disk_usage(disk.path).free > 4 << 20)


@pytest.mark.parametrize("way", ["retention", "topic", RECORDS])
def test_a_single_node_frees_its_active_segment(tmp_path, way):
    with Tmpfs(tmp_path / "disk", 16) as disk:
        node = Node(tmp_path)
        use_disk(node, disk)
        clients.create_topic(node.start(), "t")
        produce(node, RECORDS)
        restart_on_full_disk(node, disk)
        free_space(node, disk, way)
        node.stop()


@pytest.mark.parametrize("way", ["retention", "topic", RECORDS - 1, RECORDS + 5])
def test_a_follower_frees_space_under_a_new_leader(tmp_path, way):
    """The follower was the leader until its restart, and can't append the new leader's records."""
    cluster = Cluster(tmp_path)
    with Tmpfs(tmp_path / "disk", 16) as disk:
        use_disk(cluster.node(1), disk)
        clients.create_topic(cluster.start(), "t", assignment=[[1, 2, 3]], config={"segment.bytes": 1 << 20})
        produce(cluster, RECORDS)
        restart_on_full_disk(cluster.node(1), disk)
        produce(cluster, 10)
        free_space(cluster, disk, way)
        if way != "topic":
            clients.wait_in_sync(cluster, "t")
        cluster.stop()
