"""A machine of cluster.nodes is lost, and one with another name takes its place. The nodes are secured, so each name must be in a
certificate. Each machine has a network of its own, and a lost machine drops all packets."""
import itertools
import shutil

import pytest

from harness import clients
from harness.load import PARTITIONS, Load, Reader, end_and_check
from harness.network import NOBODY, add_host, address, ip, isolate
from harness.node import SEVERAL_LOOPS, WEIR, Brokers, Node, weir
from harness.process import Process, run
from harness.wait import until

pytestmark = [pytest.mark.root, pytest.mark.needs("ip")]
EXIT_CONFIG = 78


class Machines(Brokers):
    """The secured machines a, b and c, under a producer and a consumer. `nodes` has the machines that are nodes 1, 2 and 3 at present."""

    def __init__(self, directory, settings=(), binary=WEIR):
        isolate()
        self.dir, self.settings, self.names, self._numbers = directory, settings, {}, itertools.count(1)
        (directory / "nsswitch.conf").write_text("hosts: files\n")
        (directory / "hosts").touch()
        self.write_names()
        for name in "hosts", "nsswitch.conf":
            run("mount", "--bind", directory / name, f"/etc/{name}")
        self.authority = None
        self.nodes = [self.new_machine(name, f"node.id={node_id}", "cluster.nodes=a,b,c") for node_id, name in enumerate("abc", 1)]
        for node in self.nodes:
            node.binary = binary
        first = self.nodes[0].start(wait=False).wait_for_output("waits for")
        self.authority, self.command_config = first.data / "authority.pem", first.data / "client.properties"
        for node in self.nodes[1:]:
            self.copy_authority(node).start(wait=False)
        for node in self.nodes:
            node.wait_ready()
        lines = (first.data / "librdkafka.properties").read_text().splitlines()
        self.client_login = dict(line.split("=", 1) for line in lines if "=" in line and not line.startswith("#"))
        self.client_login["ssl.ca.location"] = str(first.data / "ca.pem")
        until("the voters can change", lambda: any("kraft.version" in line and "FinalizedVersionLevel: 1" in line
                                                   for line in self.weir("features", "describe").stdout.splitlines()))
        clients.create_topic(self, "t", PARTITIONS, replicas=3)
        self.load, self.reader = Load(self, "t", pause=0.01).start(), Reader(self, "t").start()
        self.load.wait_acked()

    @property
    def bootstrap(self):
        return ",".join(f"{node.name}:9092" for node in self.nodes if node.alive() and node.is_ready())

    def weir(self, command, *words, **options):
        return super().weir(command, *words, "--command-config", self.command_config, **options)

    def weir_at(self, node, command, *words):
        return weir(*command.split(), *words, "--bootstrap-server", f"{node.name}:9092", "--command-config", self.command_config)

    def write_names(self):
        """Overwrites the hosts file in place, so running programs never find it empty. /etc/hosts wouldn't show a renamed file."""
        with (self.dir / "hosts").open("r+") as hosts:
            hosts.write("".join(f"{at} {name}\n" for name, at in self.names.items()))
            hosts.truncate()

    def copy_authority(self, node):
        node.data.mkdir()
        shutil.copy(self.authority, node.data)
        return node

    def new_machine(self, name, *settings):
        node = Node(self.dir / name, [*settings, "secure=true", SEVERAL_LOOPS, "quorum.election.ms=1000", "offsets.topic.num.partitions=2",
                                      *(setting.format(name=name) for setting in self.settings)])
        node.name, node.port, node.number = name, 9092, next(self._numbers)
        node.host, node.namespace = address(node.number), add_host(node.number)
        node.prefix = ["ip", "netns", "exec", node.namespace]
        ip(f"route add default via {address(254)}", namespace=node.namespace)
        self.names[name] = node.host
        self.write_names()
        return self.copy_authority(node) if self.authority else node

    def lose(self, node_id):
        self.nodes[node_id - 1].kill()
        return self.cut_off(node_id)

    def cut_off(self, node_id):
        node = self.nodes[node_id - 1]
        ip(f"link set port{node.number} nomaster")
        for other in self.nodes:
            if other is not node:
                ip(f"neigh replace {node.host} lladdr {NOBODY} dev eth0 nud permanent", namespace=other.namespace)
        for other in self.nodes:
            if other is not node:
                until("the lost machine is fenced", lambda: str(node_id) not in [
                    line.split()[0] for line in self.weir_at(other, "cluster list-endpoints").stdout.splitlines()])
        return node

    def bring_back(self, node):
        return self.reconnect(node).start(wait=False)

    def reconnect(self, node):
        ip(f"link set port{node.number} master br0")
        for other in self.nodes:
            ip(f"neigh flush to {node.host} nud permanent", namespace=other.namespace)
        return node

    def prepare_successor(self, node_id, name):
        names = [name if other_id == node_id else node.name for other_id, node in enumerate(self.nodes, 1)]
        self.nodes[node_id - 1] = self.new_machine(name, f"node.id={node_id}", f"cluster.nodes={','.join(names)}")
        return self.nodes[node_id - 1]

    def command(self, node_id, name):
        """`weir cluster replace`, not yet started."""
        return Process(self.dir / f"replace-{name}", [WEIR, "cluster", "replace", node_id, "--with", name, "--yes", "--bootstrap-server",
                                                      self.bootstrap, "--command-config", self.command_config])

    def replace(self, node_id, name):
        old = self.lose(node_id)
        command = self.command(node_id, name).start()
        self.prepare_successor(node_id, name).start()
        assert command.wait() == 0, command.tail()
        return old

    def check_without(self, node, restarts=True):
        """The other two nodes are enough for records and for the metadata. The node then starts again, with the list that it had."""
        if node.alive():
            clients.wait_in_sync(self, "t")
            node.kill()
        self.load.wait_acked()
        topic = f"without-{node.name}-{next(self._numbers)}"
        for other in self.nodes:
            if other is not node:
                self.weir_at(other, "topics --create", "--topic", f"{topic}-{other.name}", "--replication-factor", 1)
        if restarts:
            node.start()

    def end(self):
        self.reader.end_with(end_and_check(self, self.load))


def test_a_machine_with_another_name_replaces_a_lost_voter_while_the_others_keep_running(tmp_path):
    """The new machine waits for the operator's command. Afterwards it has the vote and the replicas, a node with the old list finds it
    after a restart, and the lost machine can't take its place back, even while the new machine is down."""
    machines = Machines(tmp_path)
    a, b, _ = machines.nodes
    assert "still runs" in machines.weir("cluster replace 3 --with d --yes", code=1).stderr
    assert "has only 3 machines" in machines.weir("cluster replace 4 --with d --dry-run", code=1).stderr
    c = machines.lose(3)
    assert "b is node 2" in machines.weir("cluster replace 3 --with b --dry-run", code=1).stderr
    assert "9092 is a port for clients" in machines.weir("cluster replace 3 --with d:9092 --dry-run", code=1).stderr
    d = machines.prepare_successor(3, "d").start(wait=False).wait_for_output("weir cluster replace 3 --with d:9093")
    mistyped = machines.weir("cluster replace 3 --with dd --yes").stderr
    assert "the name dd doesn't resolve" in mistyped
    assert "d has become node 3, and not dd. So the right list is cluster.nodes=a,b,d\n" in mistyped
    d.wait_ready()
    machines.check_without(a, restarts=False)
    b.kill()
    a.start().wait_for_output("node 3 leads")  # a has missed some metadata, so it must follow d, which its list doesn't have
    machines.check_without(b)

    clients.wait_in_sync(machines, "t")
    d.kill()
    assert machines.bring_back(c).wait() == EXIT_CONFIG
    assert "the machine at d:9093 is node 3 now" in c.output()
    d.start()
    assert machines.json("cluster replace 3 --with d")["clusterNodes"] == "a,b,d"
    machines.end()


@pytest.mark.soak
def test_a_machine_with_a_copy_of_a_voters_disk_is_refused_until_that_voter_has_stopped(tmp_path):
    """The copy has the voter's directory id. If both machines were let in, both would vote as node 3."""
    machines = Machines(tmp_path)
    a, _, c = machines.nodes
    c.stop()
    d = machines.new_machine("d", "node.id=3", "cluster.nodes=a,b,d")
    shutil.copytree(c.data, d.data, dirs_exist_ok=True)
    c.start()
    until("node 3 has called the other voters", lambda: all(f"connected to controller {i}" in c.output() for i in (1, 2)))
    assert d.start(wait=False).wait() == EXIT_CONFIG
    assert "node 3 runs on another machine, at c:9093" in d.output() and "connected to controller" not in d.output()

    machines.lose(3)
    machines.nodes[2] = d.start()
    machines.check_without(a)
    machines.end()


@pytest.mark.soak
def test_a_machine_that_was_only_cut_off_stops_when_it_finds_its_successor(tmp_path):
    """Otherwise it would tell clients for ever that it leads its old partitions."""
    machines = Machines(tmp_path)
    c = machines.cut_off(3)
    command = machines.command(3, "d").start()
    machines.prepare_successor(3, "d").start()
    assert command.wait() == 0
    assert machines.reconnect(c).wait() == EXIT_CONFIG
    machines.check_without(machines.nodes[0])
    machines.end()


@pytest.mark.soak
def test_the_command_ends_if_a_machine_that_was_only_cut_off_returns_first(tmp_path):
    machines = Machines(tmp_path)
    c = machines.cut_off(3)
    command = machines.command(3, "d").start().wait_for_output("node 3 has yet to start")
    machines.reconnect(c)
    assert command.wait() == 1
    assert "To keep that machine, restart its node" in command.output()
    c.stop()
    c.start().wait_for_output("this node has become a voter")
    machines.check_without(machines.nodes[0])
    machines.end()


STEPS = ["waits, because", "Formatting metadata directory", "asks to join the voters", "ready for clients"]


@pytest.mark.parametrize("victim", ["new machine", *(pytest.param(f"{which} survivor", marks=pytest.mark.soak) for which in ("first", "second"))])
def test_a_replacement_continues_after_a_kill_at_each_step(tmp_path, victim):
    """At each step of the new machine, a node and the command are killed and started again. The nodes advertise only their listener for
    clients, as is usual in a cloud."""
    machines = Machines(tmp_path, ["advertised.listeners=SASL_SSL://{name}:9092"])
    machines.lose(3)
    new, command = machines.prepare_successor(3, "d"), machines.command(3, "d")
    node = {"first survivor": machines.nodes[0], "second survivor": machines.nodes[1], "new machine": new}[victim]
    new.start(wait=False)
    for step in STEPS:
        until(f"the new machine prints {step!r}", lambda: step in new.output(ever=True), longest_pause=0.001, state=new.tail)
        node.kill()
        command.kill()
        node.start(wait=node is not new)
        command.start()
    assert command.wait() == 0, command.tail()
    machines.check_without(machines.nodes[0])
    machines.end()


@pytest.mark.soak
def test_the_lost_machine_may_return_until_the_new_one_has_its_vote(tmp_path):
    machines = Machines(tmp_path)
    c = machines.lose(3)
    command = machines.command(3, "d").start().wait_for_output("node 3 has yet to start")
    machines.bring_back(c).wait_ready()
    assert command.wait() == 1
    assert "c has returned" in command.output()
    machines.check_without(machines.nodes[0])
    machines.end()


@pytest.mark.soak
def test_a_lost_machine_that_runs_the_last_release_does_not_lock_its_successor_out(tmp_path):
    """A node with controller.quorum.voters stands in for 0.4.0: it neither confirms its address nor notices its successor."""
    machines = Machines(tmp_path)
    c = machines.replace(3, "d")
    d = machines.nodes[2]
    d.kill()
    c.settings += ["cluster.nodes=", "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093", "listeners=SASL_SSL://:9092,CONTROLLER://:9093",
                   "advertised.listeners=SASL_SSL://c:9092,CONTROLLER://c:9093"]
    machines.bring_back(c).wait_for_output("another machine is node 3 now")
    d.start()
    machines.check_without(machines.nodes[0])
    machines.end()


@pytest.mark.soak
def test_the_command_refuses_while_a_survivor_runs_the_last_release(tmp_path):
    """0.4.0 sends its messages only to the address in its own list. A program with that version's number stands in for it."""
    old = tmp_path / "weir"
    version = weir("--version").stdout.split()[1]
    old.write_bytes(WEIR.read_bytes().replace(f"{version}\0".encode(), b"0.4.0\0"))
    old.chmod(0o755)
    machines = Machines(tmp_path, binary=old)
    machines.lose(3)
    assert "node 1 runs weir 0.4.0" in machines.weir("cluster replace 3 --with d --yes --timeout 1", code=1).stderr


@pytest.mark.soak
def test_a_cluster_restarts_after_all_its_first_machines_were_replaced(tmp_path):
    """No list is brought up to date, not even that of a broker that has joined, and the lost machines' names no longer resolve."""
    machines = Machines(tmp_path, ["balancer.mode=off"])
    broker = machines.new_machine("broker", "node.id=4", "cluster.join=a,b,c").start()
    for node_id, name in (2, "d"), (3, "e"), (1, "f"), (2, "g"):
        del machines.names[machines.replace(node_id, name).name]
        machines.write_names()
    everybody = [*machines.nodes, broker]
    for node in everybody:
        node.kill()
    for node in everybody:
        node.start(wait=False)
    for node in everybody:
        node.wait_ready()
    for node in machines.nodes:
        machines.check_without(node)
    machines.end()


@pytest.mark.soak
def test_two_nodes_find_each_other_although_both_have_outdated_lists(tmp_path):
    machines = Machines(tmp_path)
    machines.replace(2, "d")
    machines.replace(3, "e")
    a, d, e = machines.nodes
    e.settings.append("cluster.nodes=a,b,e")
    clients.wait_in_sync(machines, "t")
    for node in machines.nodes:
        node.kill()
    d.start(wait=False)
    e.start()
    d.wait_ready()
    a.start()
    machines.end()
