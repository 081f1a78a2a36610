"""Three nodes keep a topic with three replicas while they are killed, paused and restarted under load. No acknowledged record is lost or
duplicated. `make bench` measures how long clients wait."""
import itertools

import pytest

from harness import clients
from harness.cluster import Cluster
from harness.load import PARTITIONS, Load, Reader, end_and_check
from harness.wait import until
from real.single_records import produce

TOPIC = "replicated"
HOUR = 3600_000
# With these settings, a test would never end if the cluster waited for a timeout to notice that a broker is gone.
NO_TIMEOUTS = [f"broker.session.timeout.ms={HOUR}", f"broker.fence.grace.ms={HOUR}", f"replica.lag.time.max.ms={HOUR}"]


def start_cluster(directory, settings=()):
    """Each node is the preferred leader of one partition: node 1 of partition 0, and so on."""
    cluster = Cluster(directory, settings=["min.insync.replicas=2", *settings]).start()
    clients.create_topic(cluster, TOPIC, assignment=[[1, 2, 3], [2, 3, 1], [3, 1, 2]])
    return cluster


def elect_preferred_leaders(cluster):
    for node in cluster.nodes:  # only the node that was down surely knows that it left the ISR
        clients.wait_in_sync(node, TOPIC)
    for partition in range(PARTITIONS):
        cluster.weir("leader-election", "--election-type", "preferred", "--topic", TOPIC, "--partition", partition)
    until("each node leads a partition", lambda: all(p.leader == p.id + 1 for p in clients.partitions(cluster, TOPIC).values()))


def check_and_stop(cluster, *loads):
    clients.wait_in_sync(cluster, TOPIC)
    loads[0].wait_acked()
    end_and_check(cluster, *loads)
    cluster.stop()


@pytest.mark.basic
@pytest.mark.tsan
def test_a_killed_leader_is_replaced_without_a_timeout(tmp_path):
    """Producers continue while the leader is dead, also if it was the active controller."""
    cluster = start_cluster(tmp_path, NO_TIMEOUTS)
    load = Load(cluster, TOPIC).start()
    for is_controller in (False, True) * 4:
        elect_preferred_leaders(cluster)
        load.wait_acked()
        controller = cluster.active_controller()
        victim = next(node for node in cluster.nodes if (node is controller) == is_controller)
        victim.kill()
        load.wait_acked()
        victim.start()
    check_and_stop(cluster, load)


@pytest.mark.basic
@pytest.mark.tsan
def test_clients_work_through_a_rolling_restart(tmp_path):
    """A node hands its partitions over before it stops, so the controller never finds it dead. Clients get no error."""
    cluster = start_cluster(tmp_path, NO_TIMEOUTS)
    load, reader = Load(cluster, TOPIC).start(), Reader(cluster, TOPIC).start()
    for node in cluster.nodes * 2:
        elect_preferred_leaders(cluster)
        load.wait_acked()
        node.stop()
        load.wait_acked()
        read = [len(records) for records in reader.stored]
        until("the consumer continues", lambda: all(len(reader.stored[p]) > read[p] for p in range(PARTITIONS)))
        node.start()
    reader.end_with(end_and_check(cluster, load))
    assert not reader.errors
    for node in cluster.nodes:
        assert " is fenced: " not in node.output(ever=True)
    cluster.stop()


def test_killed_replicas_may_come_back_in_any_order(tmp_path):
    """All three nodes are killed one after another, and come back in each of the six orders."""
    cluster = start_cluster(tmp_path)
    loads = [Load(cluster, TOPIC, name).start() for name in ("a", "b")]
    for first, second, third in itertools.permutations(cluster.nodes):
        loads[0].wait_acked()
        cluster.node(1).kill()
        loads[0].wait_acked()  # node 1 misses these records
        cluster.kill()
        first.start(wait=False)
        second.start()
        first.wait_ready()
        third.start()
    check_and_stop(cluster, *loads)


def test_a_paused_leader_loses_nothing_when_it_continues(tmp_path):
    """A leader is paused until its successor has accepted new records. It then resumes and handles its queued requests, and no record is
    lost."""
    cluster = start_cluster(tmp_path, ["broker.session.timeout.ms=2000", "broker.heartbeat.interval.ms=500"])
    loads = [Load(cluster, TOPIC).start()]
    for n in range(3):
        loads[0].wait_acked()
        victim = clients.leader_of(cluster, TOPIC, 0)
        victim.pause()
        for node in cluster.nodes:
            until("the paused node is fenced", lambda: node is victim or victim.id not in clients.broker_ids(node))
        loads.append(Load(cluster, TOPIC, f"meanwhile{n}").start())
        loads[-1].wait_acked()
        victim.resume()
        loads[-1].end()
        clients.wait_in_sync(cluster, TOPIC)
    check_and_stop(cluster, *loads)


def test_topics_deleted_while_a_node_was_down_leave_its_disk(cluster):
    """A node that starts again deletes their directories once they can't be undeleted, also if there is a new topic with the same name.
    It keeps the others."""
    cluster.weir("configs --alter --entity-type brokers --entity-default --add-config deleted.topic.retention.ms=2000")
    for topic in ("gone", "again", "kept"):
        clients.create_topic(cluster, topic, replicas=3)
        assert produce(clients.leader_of(cluster, topic, 0), topic, b"old")[0] == 0
    node = next(node for node in cluster.nodes if node is not cluster.active_controller())
    node.kill()
    cluster.weir("topics --delete --topic gone|again")
    clients.create_topic(cluster, "again", replicas=2)

    def with_old_records():
        return [path.parent.name for path in node.data.glob("[!_]*/*.log") if b"old" in path.read_bytes()]

    assert len(with_old_records()) == 3
    node.start()
    until("only the topic that exists is left", lambda: with_old_records() == ["kept-0"], ignore=OSError, state=with_old_records)
