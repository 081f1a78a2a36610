"""The nodes that the commands run against."""
import pytest

from harness.node import Node
from tools.support import NO_REBALANCE_DELAY, start_cluster


@pytest.fixture
def node(tmp_path):
    """One node. It must stop cleanly after the test."""
    node = Node(tmp_path / "node", [NO_REBALANCE_DELAY]).start()
    yield node
    node.stop()


@pytest.fixture
def cluster(tmp_path):
    """Three nodes, each in a rack of its own and with two log directories. They must stop cleanly after the test."""
    cluster = start_cluster(tmp_path)
    yield cluster
    cluster.stop()
