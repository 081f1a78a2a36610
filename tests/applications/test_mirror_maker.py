"""MirrorMaker 2 moves a topic and a group from Apache Kafka to weir, with the settings that docs/from-kafka.md gives."""
import re
import textwrap

import pytest

from clients.workload import ROUNDS, Numbers, TopicReader, kill_each_broker
from harness import ROOT, clients, kafka
from harness.process import Process
from harness.wait import until

TOPIC, GROUP, PARTITIONS, BATCH = "orders", "billing", 4, 1000
# Shortens MirrorMaker's intervals, so that the test needn't wait for minutes.
SHORT_INTERVALS = """\
plugin.discovery=service_load
weir.offset.flush.interval.ms=1000
refresh.topics.interval.seconds=1
refresh.groups.interval.seconds=1
sync.topic.configs.interval.seconds=1
emit.checkpoints.interval.seconds=1
sync.group.offsets.interval.seconds=1
"""

pytestmark = [pytest.mark.soak, pytest.mark.kafka]


def documented_settings(source, target):
    lines = textwrap.dedent(re.search(r"`mm2.properties`:\n\n((?:    .*\n)+)", (ROOT / "docs/from-kafka.md").read_text())[1])
    return lines.replace("kafka.example:9092", source.bootstrap).replace("weir.example:9092", target.bootstrap)


def consume_in_group(brokers, count):
    lines = brokers.weir("consume", "--topic", TOPIC, "--group", GROUP, "--from-beginning", "--max-messages", count).stdout
    return sorted(map(int, lines.split()))


def end_offsets(brokers):
    return sorted(brokers.weir("get-offsets", "--topic", TOPIC).stdout.split())


def committed_offsets(brokers):
    lines = brokers.weir("consumer-groups", "--describe", "--group", GROUP).stdout.splitlines()
    return sorted(line.split()[1:4] for line in lines if line.startswith(GROUP))


@pytest.mark.parametrize("rounds", ROUNDS)
def test_records_settings_and_offsets_arrive(cluster, tmp_path, rounds):
    """Each weir broker is killed while MirrorMaker 2 copies a topic from Kafka. Afterwards weir has the topic's records and settings, and a
    consumer group continues on weir where it stopped on Kafka."""
    source = kafka.program.node(tmp_path / "kafka").start()
    clients.create_topic(source, TOPIC, PARTITIONS, config={"retention.ms": "7000000"})
    numbers = Numbers(source, TOPIC, BATCH)
    numbers.write()
    consume_in_group(source, BATCH)

    def wait_equal(query):
        until(f"{query.__name__} are Kafka's", lambda: query(cluster) == query(source), state=lambda: (query(cluster), query(source)))

    config = tmp_path / "mm2.properties"
    config.write_text(documented_settings(source, cluster) + SHORT_INTERVALS)
    command = kafka.java(kafka.class_path(f"connect-{kafka.CONNECT_VERSION}"), "org.apache.kafka.connect.mirror.MirrorMaker", config)
    mirror_maker = Process(tmp_path / "mirror-maker", command, {"LOG4J_LEVEL": "INFO"}).start()
    mirror_maker.stop_code = kafka.program.stop_code
    until("weir has the topic", lambda: TOPIC in cluster.weir("topics", "--list").stdout.split())
    until("weir has the group", lambda: GROUP in cluster.weir("consumer-groups", "--list").stdout.split())
    wait_equal(committed_offsets)
    kill_each_broker(cluster, numbers.write, lambda: wait_equal(end_offsets), rounds)
    mirror_maker.stop()

    assert TopicReader(cluster, TOPIC, PARTITIONS).read_to_end().records == TopicReader(source, TOPIC, PARTITIONS).read_to_end().records
    assert "retention.ms=7000000" in cluster.weir("topics", "--describe", "--topic", TOPIC).stdout
    assert consume_in_group(cluster, numbers.count - BATCH) == list(range(BATCH, numbers.count))
