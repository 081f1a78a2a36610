"""Nodes form a cluster by `weir server --cluster`, without a configuration file. Each "machine" is a process with ports of its own."""
import shutil

import pytest

from harness.node import Brokers, Node, weir
from harness.ports import free_port
from harness.wait import until
from real.controllers import meta_property


def new_address():
    return f"127.0.0.1:{free_port()}"


class Machines(Brokers):
    """Three nodes that haven't started yet."""

    def __init__(self, directory):
        self.addresses = [new_address() for _ in range(3)]
        self.nodes = [Node(directory / str(node_id)) for node_id in (1, 2, 3)]
        self.set_flags()

    def set_flags(self):
        for node_id, node in enumerate(self.nodes, 1):
            node.flags = ["--node-id", node_id, "--cluster", ",".join(self.addresses)]

    @property
    def bootstrap(self):
        return ",".join(node.bootstrap for node in self.nodes if node.alive())

    def start(self):
        """Starts the nodes that don't run, and waits until all serve clients. Returns the cluster id, which they must agree on."""
        for node in self.nodes:
            if not node.alive():
                node.start(wait=False)
        cluster_id, = {meta_property(node.wait_ready(), "cluster.id") for node in self.nodes}
        return cluster_id

    def stop(self):
        for node in self.nodes:
            node.stop()

    def wait_until_voters_can_change(self):
        until("kraft.version is 1", lambda: any("kraft.version" in line and "FinalizedVersionLevel: 1" in line
                                                for line in self.weir("features", "describe").stdout.splitlines()))

    def wait_for_third_voter(self):
        until("the third voter is added", lambda: any("there are 3 voters now" in node.output() for node in self.nodes[:2]))

    def create_topic(self, topic, *flags):
        self.weir("topics", "--create", "--topic", topic, *flags)

    def topics(self):
        return set(self.weir("topics", "--list").stdout.split())


@pytest.fixture
def machines(tmp_path):
    return Machines(tmp_path)


def test_server_stop_knows_the_id_of_a_node_without_a_settings_file(machines):
    machines.start()
    listed = weir("server-stop", "--dry-run", "--node-id", 2).stdout
    assert [node.pid for node in machines.nodes if f"(process {node.pid}, directory {node.data})" in listed] == [machines.nodes[1].pid]


def test_nodes_log_which_peers_they_wait_for(machines):
    """Nodes log which others they wait for, and form the cluster when the last one starts. After that, any two nodes are enough."""
    first, second, third = machines.nodes
    third.start(wait=False).wait_for_output(f"waits for {machines.addresses[0]}, {machines.addresses[1]}")
    second.start(wait=False)
    third.wait_for_output(f"waits for {machines.addresses[0]}\n")
    machines.start()
    machines.wait_until_voters_can_change()
    machines.create_topic("kept", "--partitions", 3)
    until("the topic is described", lambda: "ReplicationFactor:" in machines.weir("topics", "--describe").stdout)
    machines.stop()

    first.start(wait=False)
    third.start()
    first.wait_ready()
    assert "kept" in machines.topics()
    first.stop()


def test_cluster_of_three_stores_a_record_twice_before_it_acknowledges_it(machines):
    machines.start()
    machines.create_topic("orders")
    until("the topic is described", lambda: "ReplicationFactor: 3" in machines.weir("topics", "--describe").stdout)
    assert "min.insync.replicas=2" in machines.weir("topics", "--describe").stdout


@pytest.mark.parametrize("node_id, step", [(2, "waits for"), (1, "begins a new cluster"), (1, "Formatting metadata directory"),
                                           (3, "joins it"), (3, "Formatting metadata directory")])
def test_machine_is_killed_while_the_cluster_forms(machines, node_id, step):
    """One cluster forms even if a machine is killed while it waits for the others, after it has decided to form the cluster, when only it
    has the cluster id, or when it has copied the id from another machine."""
    victim = machines.nodes[node_id - 1]
    for node in [victim] if step == "waits for" else machines.nodes:
        node.start(wait=False)
    until(f"it prints {step!r}", lambda: step in victim.output(), longest_pause=0.001)
    victim.kill()
    machines.start()
    machines.stop()


def test_first_machine_with_an_empty_disk_forms_no_new_cluster(machines):
    """If the node that would bootstrap a new cluster loses its disk, it waits while it is alone, and then joins the existing cluster."""
    first, second, third = machines.nodes
    cluster_id = machines.start()
    machines.wait_until_voters_can_change()
    machines.create_topic("kept")
    second.stop()
    first.stop()
    third.kill()
    shutil.rmtree(first.data)
    first.start(wait=False).wait_for_output("waits for")
    assert machines.start() == cluster_id
    assert "kept" in machines.topics()
    machines.stop()


def test_broker_joins_if_its_id_is_free(machines, tmp_path):
    """A new broker joins only if its id is unused. It is refused if another broker or a controller has that id."""
    def newcomer(name, node_id):
        return Node(tmp_path / name, flags=["--node-id", node_id, "--join", ",".join(machines.addresses)])
    cluster_id = machines.start()
    broker = newcomer("broker", 4).start()
    assert meta_property(broker, "cluster.id") == cluster_id
    for node in machines.nodes:  # a newcomer may hear from only one of them
        until("each machine knows broker 4", lambda: any(line.split()[:1] == ["4"]
                                                            for line in node.weir("cluster list-endpoints").stdout.splitlines()))
    for node_id in (4, 2):
        duplicate = newcomer(f"duplicate-{node_id}", node_id)
        assert duplicate.start(wait=False).wait() == 1
        assert "has this node's id" in duplicate.output()
    machines.stop()
    broker.stop()


def test_single_node_grows_into_a_cluster(machines):
    """A single node becomes the first of three machines and keeps its topics. After that, the two others are enough."""
    first = machines.nodes[0]
    first.flags = ["--node-id", 1]
    cluster_id = meta_property(first.start(), "cluster.id")
    machines.create_topic("old")
    first.stop()
    machines.set_flags()
    assert machines.start() == cluster_id
    machines.wait_for_third_voter()
    first.kill()
    machines.create_topic("new")
    until("both topics are listed", lambda: machines.topics() >= {"old", "new"})


def test_dead_machine_is_replaced_by_one_with_another_address(machines, tmp_path):
    """The replacement also works if the two surviving nodes have restarted with the new address list, before the new machine has started."""
    first, second, third = machines.nodes
    cluster_id = machines.start()
    machines.wait_until_voters_can_change()
    third.kill()
    machines.addresses[2], machines.nodes[2] = new_address(), Node(tmp_path / "new")
    machines.set_flags()
    for node in (second, first):
        node.stop()
        node.start()
    machines.nodes[2].start(wait=False).wait_for_output("weir cluster replace 3")
    second.weir("cluster replace 3 --yes", "--with", machines.addresses[2])
    assert machines.start() == cluster_id
    first.kill()
    machines.create_topic("new")
