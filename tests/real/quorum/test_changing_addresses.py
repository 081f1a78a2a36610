"""Nodes restart with new addresses, as pods do. Their resolver never learns of that, so no test can pass by waiting for it."""
import itertools
import shutil
import time
import urllib.request

import pytest

from harness import clients
from harness.certificates import Authority
from harness.load import Load, Transactions, end_and_check, end_and_check_transactions
from harness.network import NOBODY, add_host, address, ip, isolate
from harness.node import SEVERAL_LOOPS, Brokers, Node
from harness.process import run
from harness.wait import LIMIT, until

pytestmark = [pytest.mark.root, pytest.mark.needs("ip")]


class Pods(Brokers):
    """Three voters, and further brokers. They resolve names by `cached`, and the test's clients by the truth."""

    def __init__(self, directory, count, settings=()):
        isolate()
        self.dir, self.cached, self._numbers = directory, {}, itertools.count(1)
        self.nodes = [self.new_pod("weir", ordinal, settings) for ordinal in range(count)]
        for node in self.nodes:
            self.give_address(node)
            self.cached[node.name] = node.host
        (directory / "nsswitch.conf").write_text("hosts: files\n")
        self.write_names()
        for name in "hosts", "nsswitch.conf":
            run("mount", "--bind", directory / name, f"/etc/{name}")
        for node in self.nodes:
            node.start(wait=False)
        for node in self.nodes:
            node.wait_ready()

    @property
    def bootstrap(self):
        return ",".join(node.bootstrap for node in self.nodes if node.alive())

    def new_pod(self, cluster, ordinal, settings):
        node = Node(self.dir / f"{cluster}-{ordinal}", [f"cluster.pods={cluster}-{{ordinal}}", f"node.id={ordinal + 1}", SEVERAL_LOOPS,
                                                        "metrics.listener=:9404", "quorum.election.ms=1000", "dns.cache.ms=0", *settings])
        node.name, node.port = node.dir.name, 9092
        return node

    def give_address(self, node):
        number = next(self._numbers)
        node.host, node.namespace = address(number), add_host(number)
        node.prefix = ["ip", "netns", "exec", node.namespace, "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', self.dir / "cached"]

    def write_names(self):
        for file, names in ("cached", self.cached), ("hosts", {node.name: node.host for node in self.nodes}):
            (self.dir / file).write_text("".join(f"{at} {name}\n" for name, at in names.items()))

    def move(self, node, leave_behind):
        node.stop()
        leave_behind(self, node)
        self.give_address(node)
        self.write_names()
        node.start(wait=False)


def black_hole(pods, node):
    ip("addr flush dev eth0", namespace=node.namespace)
    for other in pods.nodes:
        ip(f"neigh replace {node.host} lladdr {NOBODY} dev eth0 nud permanent", namespace=other.namespace)


def unknown_name(pods, node):
    del pods.cached[node.name]


def closed_ports(pods, node):
    pass


def other_cluster(pods, node):
    stranger = pods.new_pod("other", 0, ["cluster.voters=1", *(s for s in node.settings if s.startswith("secure"))])
    stranger.prefix = node.prefix
    stranger.start()


def wait_for_probe(node):
    until(f"{node.name} is ready", lambda: urllib.request.urlopen(f"http://{node.host}:9404/health/ready", timeout=LIMIT).read(),
          ignore=OSError, state=node.tail)


def test_nodes_reach_each_other_while_their_names_lead_elsewhere(tmp_path):
    """Only one voter keeps its address. The others vote, lead partitions and get markers, whatever has become of their old ones."""
    pods = Pods(tmp_path, 5, ["transaction.state.log.num.partitions=1", "balancer.mode=off"])
    for ordinal, leave_behind in (4, closed_ports), (3, unknown_name), (1, black_hole), (0, other_cluster):
        pods.move(pods.nodes[ordinal], leave_behind)
        wait_for_probe(pods.nodes[ordinal])
    pods.nodes[2].stop()
    for topic in "plain", "transactions":
        clients.create_topic(pods, topic, 3, assignment=[[1, 2, 5], [2, 4, 1], [4, 5, 2]], config={"min.insync.replicas": "3"})
    load, transactions = Load(pods, "plain").start(), Transactions(pods, "transactions", "writer").start()
    load.wait_acked()
    transactions.wait_committed()
    end_and_check(pods, load)
    end_and_check_transactions(pods, transactions)


def test_a_secured_voter_is_reached_at_its_new_address(tmp_path):
    authority = Authority(tmp_path / "authority")
    pods = Pods(tmp_path, 3, ["secure=true", f"secure.authority.files={authority.file},{authority.dir}/ca.key",
                              "metrics.security.protocol=PLAINTEXT"])
    for node, leave_behind in zip(pods.nodes, (other_cluster, black_hole)):
        pods.move(node, leave_behind)
        wait_for_probe(node)


def test_a_voter_with_a_new_volume_gets_its_vote_back_at_its_new_address(tmp_path):
    pods = Pods(tmp_path, 3)
    pods.move(pods.nodes[0], lambda pods, node: shutil.rmtree(node.data))
    wait_for_probe(pods.nodes[0])


def test_a_node_that_has_yet_to_join_is_not_taken_for_a_stranger(tmp_path):
    assert not any("another node responds" in node.output() for node in Pods(tmp_path, 3).nodes)


def test_a_new_pod_does_not_join_the_cluster_that_has_an_old_address_of_its_own(tmp_path):
    pods = Pods(tmp_path, 1, ["cluster.voters=1"])
    pods.move(pods.nodes[0], other_cluster)
    new = pods.new_pod("weir", 1, ["cluster.voters=1"])
    pods.give_address(new)
    new.start(wait=False).wait_for_output("has other cluster.pods")
    pods.cached["weir-0"] = pods.nodes[0].host
    pods.write_names()
    new.wait_ready()


def test_a_restarted_broker_neither_is_ready_nor_leads_before_clients_can_find_it(tmp_path):
    seconds = 3
    pods = Pods(tmp_path, 3, [f"dns.cache.ms={seconds}000", "leader.imbalance.check.interval.seconds=1"])
    node = pods.nodes[0]
    clients.create_topic(pods, "t", assignment=[[1, 2, 3]])
    for wait in wait_for_probe, lambda node: until("it leads again", lambda: clients.partitions(pods, "t")[0].leader == 1):
        node.stop()
        began = time.monotonic()
        wait(node.start())
        assert time.monotonic() - began >= seconds
