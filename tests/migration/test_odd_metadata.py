"""Rare metadata passes between the two kinds of controllers. tests/unit/metadata/test_kafka_metadata.c has more cases, without Kafka."""
import struct

import pytest

from harness import clients, kafka, wire
from harness.node import weir, weir_program
from migration.test_kafka_on_weir_metadata import check_kafka_continues, start_kafka, start_weir
from migration.test_under_kafka_controllers import mixed_cluster, wait_shows
from real.controllers import segments, snapshots
from real.messages import frame

pytestmark = [pytest.mark.kafka, pytest.mark.soak]
TOPIC_RECORD, BEGIN_TRANSACTION_RECORD = 2, 23


def test_weir_follows_and_takes_over_what_its_own_controller_never_writes(tmp_path):
    """Kafka accepts a very long user name, and a reassignment that names a partition twice. Broker 2 is then being added, but no replica."""
    cluster = mixed_cluster(tmp_path, brokers=3).start()
    first, controller, user = cluster.brokers[0], cluster.controllers[0], "u" * 5000
    clients.create_topic(first, "t", assignment=[[1, 3]])
    twice = [dict(PartitionIndex=0, Replicas=replicas) for replicas in ([1, 3, 2], [3, 1])]
    with wire.Connection(first.bootstrap) as connection:
        connection.send(frame("AlterPartitionReassignments", 0, dict(TimeoutMs=60000, Topics=[dict(Name="t", Partitions=twice)])))
        wait_shows(first, "reassign-partitions --list", "replicas: 3,1. adding: 2")
    first.weir(f"configs --alter --entity-type users --entity-name {user} --add-config SCRAM-SHA-256=[password=x]")
    wait_shows(first, "configs --describe --entity-type users", user)

    controller.kill()
    weir("migrate", "take-over", "--config", controller.config)
    controller.switch_to(weir_program).start()
    cluster.brokers[2].stop()
    wait_shows(first, "reassign-partitions --list", "No partition reassignments found")
    controller.stop()
    start_kafka([controller], kafka.VERSION)
    check_kafka_continues(first, [controller])


def test_kafka_does_not_apply_a_transaction_that_weir_has_aborted(tmp_path):
    cluster = start_weir(tmp_path, voters=1, kraft_version=0)
    node = cluster.nodes[0]
    node.stop()
    log, at = segments(node)[-1].read_bytes(), 0
    while at < len(log):
        first, length, epoch, last_delta = struct.unpack_from(">qii7xi", log, at)
        at += 12 + length
    begin, topic = bytes([1, BEGIN_TRANSACTION_RECORD, 0, 0]), bytes([1, TOPIC_RECORD, 0]) + b"\x08aborted" + b"i" * 16 + b"\0"
    batch = wire.batch(wire.record(0, begin) + wire.record(1, topic), count=2)
    segments(node)[-1].write_bytes(log + struct.pack(">qii", first + last_delta + 1, len(batch) - 12, epoch) + batch[16:])

    node.start().weir("topics --create --topic later")
    node.stop()
    assert b"doesn't lead any more" in b"".join(path.read_bytes() for path in segments(node))
    start_kafka([node], kafka.VERSION)
    check_kafka_continues(cluster, [node])
    image = snapshots(node)[-1].read_bytes()
    assert b"later" in image and b"aborted" not in image
