"""`weir metadata` with a running node, and with its directory."""
import json
import os
import re
import struct
from pathlib import Path

import pytest

from harness.cluster import Cluster
from harness.node import COMBINED, weir
from harness.wait import until

pytestmark = [pytest.mark.basic, pytest.mark.asan]

FIRST_SEGMENT = f"__cluster_metadata-0/{0:020}.log"


@pytest.fixture
def node(tmp_path):
    """One node whose controller has a known port. If it runs after the test, it must stop cleanly."""
    cluster = Cluster(tmp_path, [COMBINED]).start()
    yield cluster.nodes[0]
    cluster.stop()


def live(node):
    return ["--bootstrap-controller", node.controller_address]


def metadata(*words, **options):
    return weir("metadata", *words, **options).stdout


def test_a_running_cluster_shows_the_same_as_its_directory(node):
    node.weir("topics --create --topic a --partitions 2 --config retention.ms=1000")
    node.weir("topics --create --topic b")
    for command, *words in map(str.split, ("dump", "dump --json --from 4", "at", "at --json", "at 4", "stats", "stats --json", "verify",
                                           "blame a")):
        assert metadata(command, *words, *live(node)) == metadata(command, node.data, *words), [command, *words]
    assert metadata("shell", *live(node), "ls", "/image/topics/byName") == "a\nb\n"
    assert metadata("shell", *live(node), input="ls image/topics/byName\n") == "a\nb\n"
    assert "position" not in metadata("verify", *live(node))


def test_a_broker_is_enough_to_find_the_controllers(node):
    """WEIR_BOOTSTRAP_SERVERS counts as for any other command, but a path comes first."""
    node.weir("topics --create --topic a")
    env = {**os.environ, "WEIR_BOOTSTRAP_SERVERS": node.bootstrap}
    assert metadata("blame", "a", env=env) == metadata("blame", "a", "-b", node.bootstrap) == metadata("blame", node.data, "a")
    assert metadata("diff", 3, env=env) == metadata("diff", "-b", node.bootstrap, 3) == metadata("diff", node.data, 3)
    assert metadata("shell", env=env, input="ls image/topics/byName\n") == "a\n"
    other = Path(__file__).parent / "metadata/kafka"
    assert metadata("at", other, env=env) == metadata("at", other)
    assert 'no file or directory "typo"' in weir("metadata", "blame", "typo", "a", env=env, code=2).stderr


def test_diff_compares_two_states_in_the_order_of_the_arguments(node):
    """Each of the two states may come from a directory or from a running cluster."""
    before = json.loads(metadata("at", "--json", *live(node)))["offset"]
    node.weir("topics --create --topic a")
    assert "topic a: created" in metadata("diff", *live(node), before)
    assert "topic a: created" in metadata("diff", node.data, before, *live(node))
    assert "topic a: deleted" in metadata("diff", "=".join(live(node)), node.data, before)
    assert "topic a: deleted" in metadata("diff", *live(node), "end", before)
    assert len(metadata("diff", node.data, *live(node)).splitlines()) == 2
    assert "topic a: created" in metadata("diff", Path(__file__).parent / "metadata/kafka", *live(node))
    assert "needs two states" in weir("metadata", "diff", *live(node), code=2).stderr


def test_a_cluster_whose_old_segments_are_deleted_is_read_from_its_snapshot(node):
    node.stop()
    node.settings += ["metadata.log.max.record.bytes.between.snapshots=3000", "metadata.max.retention.bytes=4000",
                      "metadata.log.segment.ms=100"]
    node.start()
    topics = 0
    while topics < 20 or (node.data / FIRST_SEGMENT).exists():
        assert topics < 2000, "no old segment was deleted"
        node.weir(f"topics --create --topic t{topics} --partitions 4")
        topics += 1
    node.stop()  # so that no snapshot is being written, and no file deleted, while the commands read
    node.settings = []
    node.start()
    assert metadata("at", *live(node)) == metadata("at", node.data)
    assert "1 snapshots" in metadata("verify", *live(node))
    assert json.loads(metadata("stats", "--json", *live(node)))["image"]["topics"] == topics
    assert "there is no snapshot of the state before it" in weir("metadata", "at", *live(node), 3, code=1).stderr


def test_the_port_of_a_broker_is_refused_with_a_hint(node):
    error = weir("metadata", "at", "--bootstrap-controller", node.bootstrap, code=1).stderr
    assert "isn't a controller's listener" in error and "controller.quorum.bootstrap.servers" in error


def test_a_directory_is_read_while_its_node_runs_and_afterwards(node):
    node.weir("topics --create --topic a --partitions 2 --config retention.ms=1000")
    assert "  1: Online  leader 1" in metadata("at", node.data)
    node.weir("topics --create --topic b")
    node.weir("topics --delete --topic a")
    node.stop()
    assert metadata("verify", node.data).endswith(": no faults\n")
    history = metadata("blame", node.data, "a")
    for event in ("topic a: created", "topic a: deleted, with 2 partitions", "retention.ms back to its default (was 1000)"):
        assert event in history
    image = json.loads(metadata("at", node.data, "--json"))
    assert [topic["name"] for topic in image["topics"]] == ["b"]


def test_verify_finds_a_raised_epoch(node):
    """No checksum covers the epoch of the last batch, but its stamp does."""
    node.stop()
    log, last = bytearray((node.data / FIRST_SEGMENT).read_bytes()), 0
    while (end := last + 12 + struct.unpack_from(">i", log, last + 8)[0]) < len(log):
        last = end
    struct.pack_into(">i", log, last + 12, 1000)
    (node.data / FIRST_SEGMENT).write_bytes(log)
    for path in (node.data, node.data / "__cluster_metadata-0", node.data / FIRST_SEGMENT):
        assert f"position {last}," in metadata("verify", path, code=1)


def test_verify_refuses_another_cluster_id_until_a_recovery(node):
    node.stop()
    node.settings += ["metadata.log.max.record.bytes.between.snapshots=1000"]
    node.start()
    node.weir("topics --create --topic a --partitions 50")
    until("a snapshot", lambda: list(node.data.glob("__cluster_metadata-0/*.checkpoint")))
    node.stop()
    assert "cluster.id" not in metadata("verify", node.data)
    meta = node.data / "meta.properties"
    meta.write_text(re.sub("cluster.id=.*", "cluster.id=" + "b" * 21 + "A", meta.read_text()))
    assert ".checkpoint: it is damaged, or was written with another cluster.id" in metadata("verify", node.data, code=1)
    weir("quorum", "recover", "--config", node.config, "--give-up-the-other-voters")
    assert metadata("verify", node.data).endswith(": no faults\n")
    node.start()
    assert "PartitionCount: 50" in node.weir("topics --describe --topic a").stdout


def test_no_command_shows_a_password(node):
    setting, log = "listener.name.plaintext.ssl.key.password", node.data / "__cluster_metadata-0"
    node.weir(f"configs --alter --broker 1 --add-config {setting}=SECRET")
    node.stop()
    for command, *words in map(str.split, ("dump", "dump --json", "at", "at --json", "diff 0 1000", f"blame {setting}",
                                           "shell cat /image/configs/BROKER:1/*")):
        output = metadata(command, log, *words)
        assert "SECRET" not in output and "(hidden)" in output, [command, *words]


def test_a_log_may_end_inside_a_transaction(node, tmp_path):
    """`weir metadata verify` accepts a metadata log that is truncated after any batch, and adds a note if a transaction is open there."""
    node.weir("topics --create --topic many --partitions 2500")
    node.stop()
    log, prefix = (node.data / FIRST_SEGMENT).read_bytes(), tmp_path / f"{0:020}.log"
    end, results = 0, []
    while end < len(log):
        end += 12 + struct.unpack_from(">i", log, end + 8)[0]
        prefix.write_bytes(log[:end])
        results.append(metadata("verify", prefix))
        assert results[-1].endswith(": no faults\n")
    assert any("ends inside a transaction" in result for result in results)
    assert "note:" not in results[-1]
