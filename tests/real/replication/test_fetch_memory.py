"""The limit on a follower's responses, with the kernel's sockets and a container's memory."""
import filecmp
import os
import re
from pathlib import Path

import pytest

from harness import clients, wire
from harness.certificates import Authority
from harness.cleanup import at_end
from harness.cluster import Cluster
from harness.wait import until
from real.monitored import add_tls_listeners

MIB, PARTITIONS = 1 << 20, 16


def limit_memory(node, limit):
    """From its next start on."""
    root = Path("/sys/fs/cgroup")
    parent, file = (root / "memory", "memory.limit_in_bytes") if (root / "memory").is_dir() else (root, "memory.max")
    group = parent / f"weir-test-{os.getpid()}"
    group.mkdir()
    at_end(group.rmdir)
    at_end(node.kill)
    (group / file).write_text(str(limit))
    node.prefix = ["sh", "-c", f'echo $$ >{group}/cgroup.procs && exec "$@"', "sh"]


@pytest.mark.soak
@pytest.mark.root
def test_a_follower_in_a_small_container_catches_up_over_tls(tmp_path):
    """Each batch exceeds the reserve, so all streams but one pause within a response. All batches together exceed the container."""
    def segment(node, partition):
        return node.data / f"t-{partition}" / f"{0:020}.log"

    def is_copied(partition):
        return filecmp.cmp(segment(leaders[partition], partition), segment(follower, partition), shallow=False)

    authority = Authority(tmp_path / "authority")
    cluster = Cluster(tmp_path, settings=["inter.broker.listener.name=TLS", "num.serving.threads=8"])
    for node in cluster.nodes:
        add_tls_listeners(node, authority, TLS=authority.issue(f"node{node.id}"))
    leaders, follower = cluster.nodes[:2] * (PARTITIONS // 2), cluster.nodes[2]
    clients.create_topic(cluster.start(), "t", assignment=[[leader.id, follower.id] for leader in leaders],
                         config={"max.message.bytes": 10 * MIB, "min.insync.replicas": 1})
    follower.stop()
    batch = wire.batch(wire.record(0, os.urandom(9 * MIB)))
    for partition, leader in enumerate(leaders):
        with wire.Connection(leader.bootstrap) as connection:
            assert wire.produce_error(connection.exchange(wire.produce("t", batch, acks=1, partition=partition)))[0] == 0
    limit_memory(follower, 128 * MIB)
    follower.start()
    until("it has all records", lambda: all(map(is_copied, range(PARTITIONS))), ignore=FileNotFoundError)
    peak_kib = int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{follower.pid}/status").read_text())[1])
    assert peak_kib < 48 * 1024
