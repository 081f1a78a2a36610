"""A disk that is too slow for its producers, under a real kernel. tests/bench has the latencies."""
import pytest

from harness import model_disk

pytestmark = [pytest.mark.root, pytest.mark.soak]


@pytest.mark.parametrize("file_system", ["ext4", "xfs"])
def test_a_disk_that_is_too_slow_slows_its_producer(tmp_path, file_system):
    """Through several checkpoints, the node accepts little more than the disk writes, refuses nothing, and says that the disk is slow.
    It doesn't take it for one that hangs."""
    node = model_disk.start_node(tmp_path, file_system, ["log.flush.offset.checkpoint.interval.ms=10000"])
    figures = model_disk.offer(node.bootstrap, load=10, seconds=40)
    assert figures["slow_mb_per_s"] * 1e6 < 1.3 * model_disk.BYTES_PER_S
    assert "are slowed down" in node.output() and "other replicas take over" not in node.output()
    node.stop()
