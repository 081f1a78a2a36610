"""Real clients read the records that only the bucket has."""
import re
import shutil
from types import SimpleNamespace

import pytest
from confluent_kafka import TopicPartition

from harness import clients
from harness.certificates import Authority
from harness.node import SEVERAL_LOOPS
from harness.ports import free_port
from harness.wait import LIMIT, until
from real.monitored import add_tls_listeners
from tools.support import on_terminal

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
@pytest.mark.tsan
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


def test_lost_packs_with_aborted_transactions_come_back(start_cluster, bucket):
    """Before local retention deletes the segments, each lost pack is back with the same bytes, also if transactions reach across it."""
    cluster = start_cluster(*QUICK, "backup.interval.ms=0", "transaction.state.log.replication.factor=1",
                            "transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=1", nodes=1)
    cluster.weir("features", "upgrade", "--feature", "weir.version=2", "--yes")
    clients.create_topic(cluster, "t", config={**TIERED, "local.retention.bytes": "-2", "segment.bytes": str(1 << 20)})
    producers = [clients.producer(cluster, {"transactional.id": f"p{i}"}) for i in range(3)]
    for producer in producers:
        producer.init_transactions(LIMIT)
        producer.begin_transaction()
    for n in range(30):
        producer = producers[n % 3]
        for _ in range(20):
            producer.produce("t", value(0, n))
        assert producer.flush(LIMIT) == 0
        if n % 4 == 0:
            (producer.abort_transaction if n % 12 else producer.commit_transaction)(LIMIT)
            producer.begin_transaction()
    for producer in producers:
        producer.abort_transaction(LIMIT)
    active = int(max(cluster.node(1).data.glob("t-0/*.log")).stem)
    until("all closed segments are tiered", lambda: max(offsets(cluster, "latest-tiered"), default=-1) >= active - 1)
    packs = {file: file.read_bytes() for file in bucket.path.glob("*/packs/*/*")}
    assert len(packs) >= 5
    for file in packs:
        file.unlink()
    cluster.weir("configs", "--alter", "--topic", "t", "--add-config", "local.retention.bytes=1")
    until("the segments have left the disk", lambda: offsets(cluster, "earliest-local")[0] >= active)
    assert all(file.exists() and file.read_bytes() == content for file, content in packs.items())


def test_users_take_turns(start_cluster, bucket):
    """One user's backlog in many partitions delays another user's upload by a few packs."""
    partitions, login = 30, "org.apache.kafka.common.security.plain.PlainLoginModule required"
    cluster = start_cluster(*QUICK, "backup.interval.ms=0", "remote.log.manager.copy.max.bytes.per.second=100000", nodes=1)
    cluster.weir("features", "upgrade", "--feature", "weir.version=2", "--yes")
    cluster.stop()
    node = cluster.node(1)
    address = f"{node.host}:{free_port()}"
    node.settings += [f"listeners=PLAINTEXT://{node.bootstrap},USERS://{address},CONTROLLER://{node.controller_address}",
                      f"advertised.listeners=PLAINTEXT://{node.bootstrap},USERS://{address}",
                      "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
                      "sasl.enabled.mechanisms=PLAIN", f'listener.name.users.plain.sasl.jaas.config={login} user_bob="bob";']
    cluster.start()
    bob = SimpleNamespace(bootstrap=address, client_login={"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
                                                           "sasl.username": "bob", "sasl.password": "bob"})
    config = {"remote.storage.enable": "true", "local.retention.ms": "1"}
    clients.create_topic(cluster, "backlog", partitions, config=config)
    clients.create_topic(bob, "t", config=config)
    producer = clients.producer(cluster)
    for partition in range(partitions):
        producer.produce("backlog", bytes(50000), partition=partition)
    assert producer.flush(LIMIT) == 0

    def count_packs():
        return sum("/packs/" in name for name in bucket.objects())

    until("the backlog is being uploaded", lambda: count_packs() > 2)
    producer.produce("t", b"x")
    assert producer.flush(LIMIT) == 0
    until("bob's record is tiered", lambda: offsets(cluster, "latest-tiered") == [0])
    assert count_packs() < partitions - 5


def test_turning_tiering_off_asks_at_a_terminal(start_cluster):
    cluster = start_cluster(*QUICK, nodes=1)
    fill(cluster)
    alter = "configs --alter --topic t --add-config remote.log.delete.on.disable=true"
    assert "only in the bucket" in on_terminal(cluster, alter + ",remote.storage.enable=false", columns=200, typed="n\n", code=1)
    assert "Go on?" not in on_terminal(cluster, alter)
    check_all_records(cluster)
