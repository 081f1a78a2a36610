"""Real clients read the records that only the bucket has."""
import re
import shutil

import pytest
from confluent_kafka import TopicPartition

from harness import clients
from harness.certificates import Authority
from harness.node import SEVERAL_LOOPS
from harness.wait import LIMIT, until
from real.monitored import add_tls_listeners

QUICK = ["remote.log.manager.task.interval.ms=100", "log.retention.check.interval.ms=100", SEVERAL_LOOPS]
TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "retention.ms": "-1", "segment.bytes": str(2 << 20)}
PARTITIONS, RECORDS, T0 = 2, 600, 1_700_000_000_000


def value(partition, n):
    return f"{partition} {n} ".encode().ljust(10000, b".")


def offsets(cluster, time):
    return [int(line.split(":")[2]) for line in cluster.weir("get-offsets", "--topic", "t", "--time", time).stdout.split()]


def fill(cluster):
    cluster.weir("features", "upgrade", "--feature", "weir.version=2", "--yes")
    clients.create_topic(cluster, "t", config=TIERED, assignment=[[node.id for node in cluster.nodes]] * PARTITIONS)
    producer = clients.producer(cluster, {"enable.idempotence": True, "batch.size": 100000})
    for n in range(RECORDS):
        for partition in range(PARTITIONS):
            producer.produce("t", value(partition, n), partition=partition, timestamp=T0 + n)
    assert producer.flush(LIMIT) == 0
    until("each replica has only its last segment",
          lambda: all(len(list(node.data.glob("t-*/*.log"))) == PARTITIONS for node in cluster.nodes))


def check_all_records(cluster, settings=None):
    consumer, counts = clients.consumer(cluster, {"enable.partition.eof": False, **(settings or {})}), [0] * PARTITIONS
    consumer.assign([TopicPartition("t", partition, 0) for partition in range(PARTITIONS)])
    while sum(counts) < PARTITIONS * RECORDS:
        message = consumer.poll(LIMIT)
        assert message is not None and not message.error()
        n = counts[message.partition()]
        assert (message.offset(), message.value()) == (n, value(message.partition(), n))
        counts[message.partition()] += 1
    consumer.close()


@pytest.mark.basic
def test_old_records_come_from_the_bucket(start_cluster):
    """A consumer gets every record in order, also from a new leader, and `weir get-offsets` shows where they are."""
    cluster = start_cluster(*QUICK)
    fill(cluster)
    local = offsets(cluster, "earliest-local")
    assert min(local) > RECORDS // 2 and offsets(cluster, "earliest") == [0] * PARTITIONS
    assert offsets(cluster, "earliest-pending-upload") == local == [last + 1 for last in offsets(cluster, "latest-tiered")]
    assert offsets(cluster, T0 + 123) == [123] * PARTITIONS
    check_all_records(cluster)
    cluster.node(1).kill()
    check_all_records(cluster)


def test_a_follower_serves_them_over_tls(start_cluster, tmp_path):
    """A consumer in a follower's rack gets them from that follower, with the smallest cache, while the leader has no bucket."""
    cluster = start_cluster(*QUICK, "bucket.cache.bytes=0", "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector")
    fill(cluster)
    cluster.stop()
    authority = Authority(tmp_path / "authority")
    for node in cluster.nodes:
        add_tls_listeners(node, authority, TLS=authority.issue(f"node{node.id}")).settings.append(f"broker.rack=rack{node.id}")
    (tmp_path / "empty").mkdir()
    cluster.node(1).settings.append(f"bucket.url=file://{tmp_path}/empty")
    cluster.start()
    clients.wait_in_sync(cluster, "t")
    cluster.weir("leader-election", "--election-type", "preferred", "--all-topic-partitions")
    address = re.search(r"TLS://([\d.:]+)", cluster.node(1).config.read_text())[1]
    check_all_records(cluster, {"bootstrap.servers": address, "security.protocol": "SSL", "ssl.ca.location": authority.file,
                                "client.rack": "rack2"})


def test_a_broker_without_the_bucket_is_named(start_cluster):
    """It needs a catalog for a lost log, keeps running, and `weir status` says what it lacks."""
    cluster = start_cluster(*QUICK, nodes=1)
    node = cluster.node(1)
    fill(cluster)
    node.stop()
    shutil.rmtree(node.data / "t-0")
    node.settings.append("bucket.url=")
    node.start()
    until("it has missed the catalog", lambda: "this node has no bucket.url" in node.output())
    assert "it has no bucket.url" in cluster.weir("status", code=None).stdout
