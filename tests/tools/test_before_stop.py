"""`weir roll --before-stop`, with real nodes."""
import pytest

from harness import clients
from harness.cluster import Cluster
from harness.load import PARTITIONS, Load, end_and_check
from harness.node import BROKER, COMBINED, WEIR, weir
from harness.process import Process
from harness.wait import until


@pytest.fixture
def cluster(tmp_path):
    return Cluster(tmp_path, settings=["min.insync.replicas=2"]).start()


def kill_second_node(cluster):
    cluster.node(2).kill()
    until("node 2 is down", lambda: "node 2 is down" in cluster.node(3).weir("roll --check", code=None).stderr)


def before_stop(cluster, node_id):
    """Starts the command beside the node, as a pod does."""
    return Process(cluster.dir / f"hook{node_id}", [WEIR, "roll", "--before-stop", node_id, "-b", cluster.node(node_id).bootstrap]).start()


def test_a_stop_waits_until_the_absent_broker_is_in_sync(cluster):
    clients.create_topic(cluster, "t", PARTITIONS, 3)
    load = Load(cluster, "t").start()
    kill_second_node(cluster)
    hook = before_stop(cluster, 3)
    hook.wait_for_output("It waits for node 2, which is down")
    load.wait_acked()
    assert hook.alive()
    cluster.node(2).start()
    assert hook.wait() == 0 and "Node 3 may stop: it has no other node to wait for" in hook.output()
    assert all(2 in partition.isrs for partition in clients.partitions(cluster.node(3), "t").values())
    cluster.node(3).stop()
    load.wait_acked()
    end_and_check(cluster, load)


def test_the_wait_ends_after_its_timeout(cluster):
    """If the node isn't stopped after all, the next node doesn't conclude that most nodes are stopping."""
    kill_second_node(cluster)
    for node_id in 3, 1:
        assert f"node {node_id} has waited in vain" in cluster.node(3).weir(f"roll --before-stop {node_id} --timeout 2", code=1).stderr


def test_an_unknown_id_fails_at_once(cluster):
    assert "the cluster has no node 9" in cluster.node(1).weir("roll --before-stop 9", code=1).stderr


def test_the_wait_ends_when_most_nodes_stop(cluster):
    kill_second_node(cluster)
    first = before_stop(cluster, 3)
    first.wait_for_output("It waits for node 2")
    for hook in before_stop(cluster, 1), first:
        assert hook.wait() == 0 and "most nodes are stopping" in hook.output()


def test_the_wait_ends_when_the_quorum_is_lost(cluster):
    kill_second_node(cluster)
    hook = before_stop(cluster, 3)
    hook.wait_for_output("It waits for node 2")
    cluster.node(1).kill()
    assert hook.wait() == 0 and "no quorum" in hook.output()


def test_two_brokers_that_are_told_to_stop_go_one_after_the_other(tmp_path):
    """And each broker leaves only one entry in the queue."""
    cluster = Cluster(tmp_path, (COMBINED,) * 3 + (BROKER,)).start()
    cluster.wait_voters_caught_up()
    assert before_stop(cluster, 1).wait() == 0
    second = before_stop(cluster, 2)
    second.wait_for_output("It waits for node 1, which stops first")
    cluster.node(1).stop()
    cluster.node(1).start()
    assert second.wait() == 0
    again = before_stop(cluster, 1)
    until("node 1 waits in turn", lambda: "It waits for node 2, which stops first" in again.output())
    queue = cluster.node(1).weir("configs --describe --broker-defaults").stdout.split("cluster.stopping=")[1].split()[0]
    assert [entry.split(":")[0] for entry in queue.split(",")] == ["2", "1"]


def test_a_waiting_node_lets_the_node_pass_that_it_waits_for(tmp_path):
    """Broker 4 runs, but a throttle keeps it out of sync. Its stop would hurt the topic `both` only if broker 3 stopped too."""
    cluster = Cluster(tmp_path, (COMBINED,) + (BROKER,) * 3, settings=["balancer.mode=off", "min.insync.replicas=1"]).start()
    first = cluster.node(1)
    first.weir("topics --create --topic both --replica-assignment 3:4")
    first.weir("topics --create --topic slow --replica-assignment 3:4 --config follower.replication.throttled.replicas=*")
    first.weir("configs --alter --broker 4 --add-config follower.replication.throttled.rate=1")
    cluster.node(4).stop()
    first.weir("produce slow", input=("x" * 100_000 + "\n") * 200)
    cluster.node(4).start()
    clients.wait_in_sync(cluster, "both")
    waiting = before_stop(cluster, 3)
    waiting.wait_for_output("It waits for node 4, which isn't in sync yet: partition slow-0")
    assert "it has no other node to wait for" in first.weir("roll --before-stop 4 --timeout 20").stdout
    assert waiting.alive()


def test_a_bootstrap_broker_that_hangs_is_not_taken_for_a_lost_quorum(tmp_path):
    cluster = Cluster(tmp_path, (COMBINED,) * 3 + (BROKER,)).start()
    kill_second_node(cluster)
    hook = Process(tmp_path / "hook", [WEIR, "roll", "--before-stop", 3, "-b", cluster.node(4).bootstrap]).start()
    hook.wait_for_output("It waits for node 2")
    cluster.node(4).pause()
    cluster.node(2).start()
    assert hook.wait() == 0 and "it has no other node to wait for" in hook.output()


def test_an_empty_command_is_refused_before_anything_waits_for_a_restart():
    """As in `--exec "$RESTART"` in a new shell."""
    for command in "roll", "authority add":
        assert "--exec is empty" in weir(*command.split(), "--exec", "", "-b", "127.0.0.1:1", code=2).stderr
