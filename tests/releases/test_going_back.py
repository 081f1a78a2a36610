"""A node starts from metadata that a newer version has written. The tests imitate that version by changing bytes in the metadata log."""
import struct

import pytest

from harness import replica_files, wire
from harness.cluster import Cluster
from harness.node import COMBINED, CONTROLLER, Node, weir
from real.controllers import segments

ALTER_CONFIGS, GROUP, EXIT_CONFIG = 33, 32, 78
GROUP_VERSION_1, GROUP_VERSION_9 = b"group.version\0\1", b"group.version\0\x09"


def rewrite_first(node, old, new):
    """Replaces the first `old` in the metadata log of a killed node, and corrects the checksum of that batch."""
    [path] = segments(node)
    data = bytearray(path.read_bytes())
    batch = next(batch for batch in replica_files.batches_in(path, bytes(data)) if old in batch.data)
    covered = batch.data[21:].replace(old, new, 1)
    data[batch.at + 17:batch.at + len(batch.data)] = struct.pack(">I", wire.crc32c(covered)) + covered
    path.write_bytes(data)
    path.with_name("weir-log-batches").unlink(missing_ok=True)  # it has the old checksum


@pytest.mark.parametrize("roles", [CONTROLLER, COMBINED])
def test_a_node_stops_if_it_does_not_support_a_feature_level(tmp_path, roles):
    [node] = Cluster(tmp_path, [roles]).start().nodes
    weir("features", "--bootstrap-controller", node.controller_address, "disable", "--feature", "transaction.version")  # waits for the log
    node.kill()
    rewrite_first(node, GROUP_VERSION_1, GROUP_VERSION_9)
    assert node.start(wait=False).wait() == EXIT_CONFIG
    assert "install a version that supports the levels in `weir features describe`" in node.output()


def test_a_level_that_was_lowered_again_does_not_stop_a_node(tmp_path):
    node = Node(tmp_path).start()
    node.weir("features disable --feature group.version")
    node.kill()
    rewrite_first(node, GROUP_VERSION_1, GROUP_VERSION_9)
    node.start().weir("topics --create --topic t")


def test_a_group_setting_of_a_newer_version_can_be_deleted(tmp_path):
    """AlterConfigs deletes every setting that it doesn't list."""
    node = Node(tmp_path).start()
    node.weir("configs --alter --group g --add-config consumer.session.timeout.ms=50000")
    node.kill()
    rewrite_first(node, b"consumer.session.timeout.ms", b"tomorrow.session.timeout.ms")
    no_settings = wire.request(ALTER_CONFIGS, 0, struct.pack(">ib", 1, GROUP) + wire.text("g") + struct.pack(">i?", 0, False))
    with wire.Connection(node.start().bootstrap) as connection:
        _correlation, _throttle, _count, error = struct.unpack_from(">iiih", connection.exchange(no_settings))
    assert error == 0
