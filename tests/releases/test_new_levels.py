"""tests/deploy/test_upgrade.py has the same steps after a real upgrade, but it needs root."""
from harness.cluster import Cluster
from releases import new_levels


def test_a_running_cluster_raises_the_new_levels_and_uses_them(tmp_path):
    cluster = Cluster(tmp_path, settings=new_levels.SETTINGS)
    for node in cluster.nodes:
        node.format_flags = new_levels.OLD_FLAGS
    new_levels.raise_and_use(cluster.start())
    cluster.stop()
