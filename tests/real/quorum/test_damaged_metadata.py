"""A bit flips in a snapshot or in the metadata log while the node is down."""
import pytest

from harness.cluster import Cluster
from harness.node import BROKER, COMBINED, CONTROLLER
from harness.replica_files import HEADER_BYTES, batches_in
from harness.wait import until
from real.controllers import (FREQUENT_SNAPSHOTS, create_topics, others, segments, snapshots, topic_names, wait_for_equal_logs,
                              wait_for_topics)

EPOCH_AT = 12  # in a batch's header


def flip_bit(path, position):
    data = bytearray(path.read_bytes())
    data[position] ^= 4
    path.write_bytes(data)


def middle_batch(segment):
    batches = list(batches_in(segment, segment.read_bytes()))
    return batches[len(batches) // 2]


def check_refuses_damage(node, segment):
    """With a flipped bit in a record, the node exits, logs the file and the batch, and truncates nothing. Returns the bit's position."""
    batch = middle_batch(segment)
    position = batch.at + HEADER_BYTES
    flip_bit(segment, position)
    damaged = segment.read_bytes()
    assert node.start(wait=False).wait() > 0
    assert f"{segment.name}: the batch at position {batch.at}, offset {batch.first}, is damaged" in node.output()
    assert segment.read_bytes() == damaged
    return position


@pytest.mark.parametrize("roles", [pytest.param([COMBINED] * 3, id="voter"),
                                   pytest.param([CONTROLLER, BROKER, BROKER], id="observer", marks=pytest.mark.tsan)])
def test_damaged_snapshot_is_set_aside(tmp_path, roles):
    """A node with a corrupt snapshot logs the damage, starts from the previous snapshot and its log, and has the same topics as the
    others."""
    cluster = Cluster(tmp_path, roles, [*FREQUENT_SNAPSHOTS, "metadata.log.segment.ms=200"]).start()
    victim = others(cluster.brokers, cluster.active_controller())[0]
    other, topics = others(cluster.brokers, victim)[0], set()

    def create_until_two_snapshots():
        batch = {f"t{len(topics) + n}" for n in range(5)}
        create_topics(other, *batch)
        topics.update(batch)
        return len(snapshots(victim)) >= 2
    until("the node has two snapshots", create_until_two_snapshots)
    cluster.wait_voters_caught_up()
    victim.stop()
    newest = snapshots(victim)[-1]
    flip_bit(newest, 200)
    assert topic_names(victim.start()) == topics
    assert f"{newest.name} is damaged and set aside" in victim.output()
    assert newest.with_name(f"{newest.name}.damaged").exists()
    create_topics(other, "after")
    wait_for_topics([victim], ["after"])
    cluster.stop()


def test_damaged_batch_stops_one_voter_of_three(cluster):
    """A voter with a corrupt committed batch doesn't start, and the others continue. Once the batch is restored, the voter rejoins."""
    create_topics(cluster.nodes[0], *(f"t{n}" for n in range(50)))
    leader = cluster.wait_voters_caught_up()
    victim = others(cluster.nodes, leader)[0]
    victim.stop()
    segment = max(segments(victim), key=lambda path: path.stat().st_size)
    position = check_refuses_damage(victim, segment)
    create_topics(leader, "meanwhile")
    flip_bit(segment, position)
    create_topics(victim.start(), "after")
    cluster.wait_voters_caught_up()


def test_damaged_batch_stops_a_broker_and_the_only_controller(tmp_path):
    """Neither the observer nor the single voter starts with a damaged committed batch."""
    cluster = Cluster(tmp_path, [CONTROLLER, BROKER]).start()
    controller, broker = cluster.nodes
    create_topics(broker, "before", partitions=4)
    wait_for_equal_logs(cluster)
    cluster.stop()
    for node in (broker, controller):
        check_refuses_damage(node, segments(node)[0])


def test_damaged_epoch_stops_a_voter(tmp_path):
    """No checksum covers a batch's epoch. If it is higher than that of the next batch, the node exits and names the offset."""
    node = Cluster(tmp_path, [COMBINED]).start().nodes[0]
    create_topics(node, "first")
    create_topics(node, "second")
    node.stop()
    batch = middle_batch(segments(node)[0])
    flip_bit(batch.path, batch.at + EPOCH_AT)
    assert node.start(wait=False).wait() > 0
    assert f"reading the metadata log at offset {batch.first} " in node.output()
