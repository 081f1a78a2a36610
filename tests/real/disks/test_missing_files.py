"""Files are missing at a start: the end of the metadata log, all of it, or a whole log directory."""
import os
import shutil
import struct

import pytest
from confluent_kafka import KafkaError

from harness import wire
from harness.cluster import Cluster
from harness.node import COMBINED, Node, weir
from harness.wait import LIMIT, until
from real.controllers import METADATA_LOG, all_output, create_topics, others, segments, snapshots, wait_for_topics, wait_for_voters
from real.single_records import produce, read_values

SNAPSHOT_SOON = "metadata.log.max.record.bytes.between.snapshots=3000"
TOPICS = [f"t{n}" for n in range(40)]
ELECT_LEADERS, UNCLEAN = 43, 1


def truncate_metadata_log(node, fraction):
    """Keeps this fraction of each segment. 0 removes the files."""
    for segment in segments(node):
        if fraction:
            os.truncate(segment, int(segment.stat().st_size * fraction))
        else:
            segment.unlink()


def refusal(node):
    """Starts a node that must exit with an error, and returns what it has printed."""
    assert node.start(wait=False).wait() > 0
    return node.output()


def strays(directory):
    return list(directory.glob("*-stray"))


def create_with_a_record(node, *topics):
    create_topics(node, *topics)
    for topic in topics:
        assert produce(node, topic, b"x")[0] == 0


@pytest.fixture
def single_voter(tmp_path):
    """A node that has TOPICS, each with a record, and a snapshot of the metadata."""
    node = Node(tmp_path / "node", [SNAPSHOT_SOON]).start()
    create_with_a_record(node, *TOPICS)
    until("a snapshot", lambda: snapshots(node))
    yield node
    node.stop()


@pytest.mark.parametrize("end", [Node.stop, Node.kill])
def test_single_voter_does_not_start_without_the_end_of_its_log(single_voter, tmp_path, end):
    """The only voter refuses to start if its metadata segments are removed, truncated near their end, or truncated before the snapshot. It
    starts when the files are restored."""
    node, log = single_voter, single_voter.data / METADATA_LOG
    for fraction in (0, 0.9, 0.33):
        end(node)
        backup = shutil.copytree(log, tmp_path / "backup")
        truncate_metadata_log(node, fraction)
        message = refusal(node)
        assert "is missing" in message and "weir quorum recover" in message
        shutil.rmtree(log)
        backup.rename(log)
        assert read_values(node.start(), TOPICS[-1]) == [b"x"]
        assert not strays(node.data)


def test_single_voter_is_recovered_without_the_missing_changes(single_voter):
    """`weir quorum recover` shows which partitions the metadata has lost. After a confirmation the node starts, and keeps their files."""
    node = single_voter
    node.stop()
    node.settings = []  # so that no snapshot has the next topic
    create_with_a_record(node.start(), "late")
    node.stop()
    truncate_metadata_log(node, 0)
    preview = weir("quorum", "recover", "--data", node.data).stdout
    assert "late-0" in preview and "t0-0" not in preview and "Nothing was written" in preview
    refusal(node)
    assert "Recovered" in weir("quorum", "recover", "--data", node.data, "--give-up-missing-changes").stdout
    assert read_values(node.start(), "t0") == [b"x"]
    assert "may be lost" in node.weir("status", code=1).stdout and "quorum recover" in node.weir("events --kind loss --topic t0").stdout
    assert (node.data / "late-0").exists() and not strays(node.data)
    create_topics(node, "after")


def test_node_with_partitions_but_no_metadata_refuses_to_start(tmp_path):
    """A node with partitions but no metadata refuses to start, also at the second attempt. It starts once the metadata is restored."""
    node, = Cluster(tmp_path, [COMBINED]).start().nodes
    create_with_a_record(node, "t")
    node.stop()
    log = node.data / METADATA_LOG
    backup = log.rename(tmp_path / "backup")
    for _ in range(2):
        assert "holds partitions (t-0)" in refusal(node)
    shutil.rmtree(log)
    backup.rename(log)
    assert read_values(node.start(), "t") == [b"x"]
    node.stop()


def test_one_voter_of_three_copies_the_metadata_again(tmp_path):
    """A voter without the end of its log doesn't start. Its message says how to copy the metadata from the others, and that works."""
    cluster = Cluster(tmp_path, settings=[SNAPSHOT_SOON]).start()
    create_topics(cluster.nodes[0], *TOPICS)
    wait_for_voters(cluster, cluster.nodes)
    leader = cluster.wait_voters_caught_up()
    victim = others(cluster.nodes, leader)[0]
    victim.stop()
    truncate_metadata_log(victim, 0.9)
    assert "metadata.log.dir" in refusal(victim)
    victim.settings.append(f"metadata.log.dir={victim.dir}/metadata")
    victim.write_config()
    weir("format", "--ignore-formatted", "-c", victim.config)
    victim.start()
    until("it votes again", lambda: "has caught up and votes" in all_output(cluster.nodes))
    cluster.wait_voters_caught_up()
    create_topics(leader, "after")
    wait_for_topics([victim], [*TOPICS, "after"])
    cluster.stop()


def test_two_directories_with_the_same_id_stop_the_start(tmp_path):
    """The message names both, and its advice works."""
    first, second = tmp_path / "first", tmp_path / "second"
    node = Node(tmp_path / "node", [f"log.dirs={first},{second}"]).start()
    create_with_a_record(node, "a", "b")
    node.stop()
    shutil.copy(first / "meta.properties", second)
    for node.flags in ["--check"], []:
        assert f"{first} and {second} have the same directory.id" in refusal(node)
    (second / "meta.properties").unlink()
    assert read_values(node.start(), "a") == read_values(node, "b") == [b"x"]


def elect_unclean(node, topic, partition):
    """Returns the partition's error code."""
    body = struct.pack(">bi", UNCLEAN, 1) + wire.text(topic) + struct.pack(">iii", 1, partition, LIMIT * 1000)
    with wire.Connection(node.bootstrap) as connection:
        return struct.unpack_from(">h", connection.exchange(wire.request(ELECT_LEADERS, 1, body)), 24 + len(topic))[0]


def test_missing_log_directory_takes_its_partitions_offline(tmp_path):
    """If a directory is removed from log.dirs, its partitions are offline until it is back, and lose no record. If an unclean election is
    forced instead, they start empty, and their old files are never used again."""
    kept, removed = tmp_path / "kept", tmp_path / "removed"
    node = Node(tmp_path / "node", [f"metadata.log.dir={tmp_path}/meta", f"log.dirs={kept},{removed}"]).start()
    create_topics(node, "t", partitions=8)
    for partition in range(8):
        assert produce(node, "t", b"first of %d" % partition, partition)[0] == 0
    offline = [partition for partition in range(8) if (removed / f"t-{partition}").exists()]
    assert 0 < len(offline) < 8

    def restart_with(*directories):
        node.stop()
        node.settings[-1] = "log.dirs=" + ",".join(map(str, directories))
        lines = [line for line in node.start().output().splitlines() if "directory.id=" in line]
        assert len(lines) == (0 if removed in directories else 1)
        return lines

    for _ in range(2):
        line, = restart_with(kept)
        assert f" {len(offline)} partitions" in line and f"t-{offline[0]}" in line
        for partition in range(8):
            assert produce(node, "t", b"more", partition)[0] == (KafkaError.KAFKA_STORAGE_ERROR if partition in offline else 0)
    restart_with(kept, removed)
    for partition in offline:
        assert read_values(node, "t", partition) == [b"first of %d" % partition]

    restart_with(kept)
    for partition in offline:
        assert elect_unclean(node, "t", partition) == 0
        assert produce(node, "t", b"new", partition)[0] == 0
        assert read_values(node, "t", partition) == [b"new"]
    restart_with(kept, removed)
    for partition in offline:
        assert read_values(node, "t", partition) == [b"new"]
    assert len(strays(removed)) == len(offline) and not strays(kept)
    node.stop()
