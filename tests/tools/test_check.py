"""`weir check` writes records, reads them back, and reports each fault."""
import pytest

from harness.node import Node
from tools.faulty_proxy import FaultyProxy

pytestmark = [pytest.mark.basic, pytest.mark.asan]


def test_check_finds_no_fault_in_a_healthy_cluster(cluster):
    result = cluster.json("check --num-records 3000 --replication-factor 3")
    assert result == {"acknowledged": 3000, "lost": 0, "duplicate": 0, "reordered": 0, "altered": 0, "faults": []}
    assert cluster.weir("topics --list").stdout == ""


@pytest.mark.parametrize("fault, counted", [(None, []), ("lost", ["lost"]), ("duplicate", ["duplicate"]), ("reordered", ["reordered"]),
                                            ("altered", ["lost", "altered"])])
def test_check_finds_the_fault_of_a_proxy(tmp_path, fault, counted):
    """If a proxy in front of the broker tampers with records, `weir check` reports the affected offsets and deletes its test topic. An
    altered record also counts as a lost one."""
    node = Node(tmp_path)
    proxy = FaultyProxy(node, fault)
    node.settings.append(f"advertised.listeners=PLAINTEXT://{proxy.bootstrap}")
    node.start()
    result = proxy.json("check --num-records 1000 --partitions 1", code=1 if fault else 0)
    assert [kind for kind in ("lost", "duplicate", "reordered", "altered") if result[kind]] == counted
    assert "offset" in result["faults"][0] if fault else not result["faults"]
    assert proxy.weir("topics --list").stdout == ""
    node.stop()
