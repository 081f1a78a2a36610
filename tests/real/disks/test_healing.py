"""One of three nodes has a damaged, full or hanging disk, or can't be reached. The others take over, and the cluster heals by itself."""
import contextlib
import os

import pytest

from harness import clients
from harness.cluster import Cluster
from harness.disks import Image, Tmpfs, frozen, full
from harness.load import IN_FLIGHT_WITH_SILENT_LEADERS, PARTITIONS, Load, end_and_check
from harness.network import Network
from harness.replica_files import NotWhole, compare_replicas, flip_bit, read_replica
from harness.wait import LIMIT, until
from real.controllers import others, wait_for_voters
from real.single_records import read_values

TOPIC = "healing"
# A test would never end if a leader waited until a follower lags, or a follower until its fetch times out.
SETTINGS = ["min.insync.replicas=2", "replica.lag.time.max.ms=3600000", "replica.socket.timeout.ms=3600000"]


def elect_preferred_leaders(cluster):
    cluster.weir("leader-election", "--election-type", "preferred", "--all-topic-partitions", code=None)


def partitions_at(node):
    return clients.partitions(node, TOPIC).values()


def wait_until_it_leads(cluster, node):
    """The node is the preferred leader of all partitions."""
    def leads():
        elect_preferred_leaders(cluster)
        return all(p.leader == node.id for p in partitions_at(node))
    until(f"node {node.id} leads again", leads)


# ---- damage ----

def kill_and_flip_a_bit(node, batch):
    node.kill()
    with batch.path.open("r+b") as file:
        flip_bit(file, batch.at + len(batch.data) // 2)


def stop_and_cut_the_end(node, batch):
    node.stop()
    os.truncate(batch.path, batch.at + len(batch.data) // 2)


@pytest.mark.basic
@pytest.mark.tsan
@pytest.mark.parametrize("damage", [kill_and_flip_a_bit, stop_and_cut_the_end])
def test_a_damaged_replica_is_repaired_from_the_others(tmp_path, damage):
    """The leader's active segment is damaged in the middle. Consumers read all records, also when that node leads again, and also after the
    two other disks have been replaced in turn."""
    cluster = Cluster(tmp_path, settings=SETTINGS).start()
    victim, values = cluster.node(1), [b"record %d" % n for n in range(3000)]
    directories = [node.data / f"{TOPIC}-0" for node in cluster.nodes]
    clients.create_topic(cluster, TOPIC, assignment=[[1, 2, 3]])
    producer = clients.producer(cluster, {"enable.idempotence": True, "batch.num.messages": 30})
    for value in values:
        producer.produce(TOPIC, value)
    assert producer.flush(LIMIT) == 0

    damage(victim, next(batch for batch in read_replica(directories[0]) if batch.end > 1470))
    victim.start()
    assert read_values(cluster, TOPIC) == values
    wait_until_it_leads(cluster, victim)
    assert read_values(cluster, TOPIC) == values

    for node in others(cluster.nodes, victim):
        node.kill()
        node.replace_disk()
        node.start()
        wait_for_voters(cluster, cluster.nodes)
        until("all replicas are whole", lambda: compare_replicas(directories, reached=len(values)), ignore=NotWhole)
        until("`weir status` is content", lambda: node.weir("status", code=None).returncode == 0)
    assert read_values(cluster, TOPIC) == values
    cluster.stop()


# ---- giving way ----

def check_gives_way(cluster, sick, fault, leader):
    """During the fault, the sick node neither leads nor is in an ISR, even if an election prefers it, and producers continue. Afterwards it
    returns. `leader` is the preferred leader of all partitions."""
    healthy = others(cluster.nodes, sick)
    clients.create_topic(cluster, TOPIC, assignment=[[node.id for node in (leader, *others(cluster.nodes, leader))]] * PARTITIONS)
    load = Load(healthy[0], TOPIC, settings={"socket.timeout.ms": 3000}, in_flight=IN_FLIGHT_WITH_SILENT_LEADERS).start()
    load.wait_acked()

    def has_given_way():
        return all(p.leader not in (sick.id, -1) and sick.id not in p.isrs for p in partitions_at(healthy[0]))

    with fault:
        until(f"node {sick.id} has given way", has_given_way, state=lambda: [(p.leader, p.isrs) for p in partitions_at(healthy[0])])
        load.wait_acked()
        elect_preferred_leaders(healthy[0])
        load.wait_acked()
        assert has_given_way()
    clients.wait_in_sync(healthy[0], TOPIC)
    wait_until_it_leads(cluster, leader)
    load.wait_acked()
    end_and_check(cluster, load)
    cluster.stop()


@pytest.mark.root
@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_node_with_a_full_disk_gives_way(tmp_path, role):
    """The node is also the active controller, and its metadata log is on the full disk."""
    cluster = Cluster(tmp_path, settings=SETTINGS)
    with contextlib.ExitStack() as stack:
        disks = {node: stack.enter_context(Tmpfs(node.data, 16)) for node in cluster.nodes}
        sick = cluster.start().active_controller()
        check_gives_way(cluster, sick, full(disks[sick]), leader=sick if role == "leader" else others(cluster.nodes, sick)[0])


@pytest.mark.root
@pytest.mark.needs("fsfreeze")
def test_a_leader_whose_disk_hangs_gives_way(tmp_path):
    """Its metadata log is on another disk, so its heartbeats go on."""
    cluster = Cluster(tmp_path, settings=SETTINGS)
    sick = cluster.node(1)
    with Image(tmp_path / "disk", 64) as disk:
        sick.settings += [f"log.dirs={disk.path}/data", f"metadata.log.dir={sick.data}"]
        check_gives_way(cluster.start(), sick, frozen(disk), leader=sick)


@pytest.mark.root
@pytest.mark.needs("ip")
def test_a_leader_that_only_its_followers_cannot_reach_gives_way(tmp_path):
    """Clients and the controller still reach it."""
    cluster = Cluster(tmp_path, settings=SETTINGS)
    network, sick = Network(cluster), cluster.node(1)
    check_gives_way(cluster.start(), sick, network.broker_port_blocked(others(cluster.nodes, sick), [sick]), leader=sick)
