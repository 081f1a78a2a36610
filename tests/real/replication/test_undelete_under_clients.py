"""A topic is deleted by mistake while its applications run, and one command brings it back."""
import pytest
from confluent_kafka import TopicPartition

from harness import clients
from harness.cluster import Cluster
from harness.kafka import JavaProducer
from harness.load import PARTITIONS, Load, read_all
from harness.wait import LIMIT, until

TOPIC = "orders"


def consume_and_commit(cluster, group):
    """Returns a member of the group, and the offsets that it has committed."""
    member = clients.consumer(cluster, {"group.id": group, "auto.offset.reset": "earliest", "enable.partition.eof": False})
    member.subscribe([TOPIC])
    seen = set()
    until("the member reads all partitions", lambda: seen.update(m.partition() for m in member.consume(100, 0.1)) or len(seen) == PARTITIONS)
    return member, {p.partition: p.offset for p in member.commit(asynchronous=False)}


def committed_offsets(cluster, group):
    asked = [TopicPartition(TOPIC, p) for p in range(PARTITIONS)]
    return {p.partition: p.offset for p in clients.consumer(cluster, {"group.id": group}).committed(asked, LIMIT)}


@pytest.mark.java
def test_producers_go_on_and_groups_get_their_offsets(tmp_path):
    """Java's producer creates the topic again, and both producers write to the newer topic. After --replace they go on in the older one.
    Each acknowledged record is in one of the two topics, at its offset. A stopped group has its offsets again, and those of a group
    with a member are printed."""
    cluster = Cluster(tmp_path, settings=[f"num.partitions={PARTITIONS}", "default.replication.factor=3"]).start()
    clients.create_topic(cluster, TOPIC, PARTITIONS, 3)
    loads = [Load(cluster, TOPIC, "java", producer=JavaProducer(cluster)).start(), Load(cluster, TOPIC, "librdkafka").start()]

    def wait_acked():
        for load in loads:
            load.wait_acked()

    wait_acked()
    stopped, offsets_of_stopped = consume_and_commit(cluster, "stopped")
    stopped.close()
    running, offsets_of_running = consume_and_commit(cluster, "running")
    before = {load: load.acked.copy() for load in loads}

    cluster.weir("topics delete", TOPIC)
    until("a producer has created the topic again", lambda: TOPIC in clients.topics(cluster))
    wait_acked()
    done = cluster.weir("topics undelete", TOPIC, "--replace")
    wait_acked()
    for load in loads:
        load.on_hold = True
    acked = {load: load.acked.copy() for load in loads}
    cluster.weir("topics undelete", TOPIC, "--as", "meanwhile")

    older, newer = read_all(cluster, TOPIC), read_all(cluster, "meanwhile")
    for load in loads:
        for number, (partition, offset) in acked[load].items():
            topics = [older] if number in before[load] else [older, newer]
            assert any(topic[partition][offset:offset + 1] == [(load.name, number)] for topic in topics), f"{load.name} {number} is lost"
    assert any(newer)
    assert committed_offsets(cluster, "stopped") == offsets_of_stopped
    for partition, offset in offsets_of_running.items():
        assert f" {partition},{offset}" in done.stdout + done.stderr
    running.close()
