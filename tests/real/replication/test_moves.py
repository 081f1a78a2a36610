"""Replicas move between three brokers and between log directories, while a producer writes and a broker is killed. In the end each
replica is in its new place and nowhere else, and no record is lost."""
import json
import time

import pytest

from harness import clients
from harness.cluster import Cluster
from harness.load import PARTITIONS, Load, end_and_check
from harness.node import WEIR
from harness.process import Process
from harness.wait import LIMIT, until

FILLED, LOADED = "filled", "loaded"  # a topic with many bytes to move, and one that gets new records all the time
RECORD_BYTES = 10_000


def brokers_of(partition, shift):
    """The two brokers that host a partition. Each value of `shift` gives a different assignment."""
    return [(partition + shift) % 3 + 1, (partition + shift + 1) % 3 + 1]


def plan(topic, partitions, shift):
    return [{"topic": topic, "partition": p, "replicas": brokers_of(p, shift)} for p in partitions]


def directories_of(broker, partition):
    """The broker's directories for a partition of FILLED, except those being deleted."""
    found = [*broker.dir.glob(f"*/{FILLED}-{partition}"), *broker.dir.glob(f"*/{FILLED}-{partition}.*")]
    return [path for path in found if not path.name.endswith("-delete")]


class LoadedCluster(Cluster):
    """Three nodes with both topics. FILLED begins with shift 0, LOADED with three replicas."""

    def __init__(self, directory, partitions, megabytes):
        super().__init__(directory, settings=["min.insync.replicas=2"])
        self.partitions, self.records = range(partitions), megabytes * 10 ** 6 // RECORD_BYTES
        self.bytes = partitions * megabytes * 10 ** 6
        self.limit = LIMIT + self.bytes // 4_000_000  # seconds to wait for a move

    def start_and_fill(self):
        self.start()
        clients.create_topic(self, LOADED, PARTITIONS, replicas=3)
        clients.create_topic(self, FILLED, assignment=[brokers_of(p, 0) for p in self.partitions], config={"min.insync.replicas": "1"})
        producer = clients.producer(self, {"enable.idempotence": True, "linger.ms": 20})
        for _ in range(self.records):
            for p in self.partitions:
                producer.produce(FILLED, bytes(RECORD_BYTES), partition=p)
            if len(producer) > 5000:
                producer.flush(LIMIT)
        assert producer.flush(LIMIT) == 0
        self.load = Load(self, LOADED).start()
        self.load.wait_acked()

    def reassign(self, partitions, *flags):
        path = self.dir / "plan.json"
        path.write_text(json.dumps({"version": 1, "partitions": partitions}))
        self.weir("reassign-partitions", "--reassignment-json-file", path, *flags)

    def wait_move_begun(self):
        until("a broker gets a new replica", lambda: any(
            directories_of(node, p) for node in self.nodes for p in self.partitions if node.id not in brokers_of(p, 0)))

    def wait_placed(self, *shifts):
        """Waits until each partition of FILLED is in sync on the brokers of one of the shifts, and no other broker has a directory of it.
        The order of the replicas doesn't matter: a cancelled move changes it, as in Kafka."""
        def is_placed(p):
            with_directory = {node.id for node in self.nodes if (node.data / f"{FILLED}-{p.id}").is_dir()}
            return set(p.replicas) == set(p.isrs) == with_directory and any(with_directory == set(brokers_of(p.id, s)) for s in shifts)

        def misplaced():
            return [(p.id, p.replicas, p.isrs) for p in clients.partitions(self, FILLED).values() if not is_placed(p)]
        until("each replica is in its place", lambda: not misplaced(), self.limit, state=misplaced)

    def kill_and_restart(self, node):
        node.kill()
        until("the killed broker is fenced", lambda: node.id not in clients.broker_ids(self))
        node.start()

    def check_and_stop(self):
        self.load.wait_acked()
        end_and_check(self, self.load)
        ends = self.weir("get-offsets", "--topic", FILLED).stdout.split()
        assert sorted(ends) == sorted(f"{FILLED}:{p}:{self.records}" for p in self.partitions)
        self.stop()


@pytest.fixture(params=[pytest.param((12, 2), id="24MB"), pytest.param((100, 20), id="2GB", marks=pytest.mark.soak)])
def cluster(request, tmp_path):
    return LoadedCluster(tmp_path, *request.param)


def throttle_for(cluster):
    """Returns how many seconds a reassignment of FILLED should take, and the throttle rate for that. Each broker receives a third of the
    bytes."""
    seconds = max(6, cluster.bytes // 60_000_000)
    return seconds, cluster.bytes // 3 // seconds


def test_moves_can_be_cancelled_and_survive_a_kill(cluster):
    """Cancelled reassignments leave nothing behind. When started again, they complete although a broker is killed."""
    cluster.start_and_fill()
    moves = plan(FILLED, cluster.partitions, 1) + plan(LOADED, range(PARTITIONS), 1)
    cluster.reassign(moves, "--execute", "--throttle", throttle_for(cluster)[1])
    cluster.wait_move_begun()
    cluster.reassign(moves, "--cancel")
    cluster.wait_placed(0, 1)  # some partitions may have finished moving

    cluster.reassign(moves, "--execute")
    cluster.kill_and_restart(cluster.node(2))
    cluster.wait_placed(1)
    cluster.check_and_stop()


def test_moves_respect_their_throttle(cluster):
    """Throttled reassignments complete, but no sooner than their rate allows."""
    cluster.start_and_fill()
    seconds, rate = throttle_for(cluster)
    began = time.monotonic()
    cluster.reassign(plan(FILLED, cluster.partitions, 1), "--execute", "--throttle", rate)
    cluster.wait_placed(1)
    assert time.monotonic() - began > 0.9 * seconds
    cluster.check_and_stop()


def test_a_broker_is_drained_while_another_is_killed(cluster):
    """Killing a broker may make `weir drain` fail. Running it again completes the drain and removes the throttle."""
    cluster.start_and_fill()
    cluster.reassign(plan(LOADED, range(PARTITIONS), 1), "--execute")  # with three replicas, no broker could be drained
    for node in cluster.nodes:
        until("two replicas each", lambda: all(len(p.replicas) == 2 for p in clients.partitions(node, LOADED).values()))
    drain = Process(cluster.dir / "drain", [WEIR, "drain", 3, "--yes", "-b", cluster.bootstrap, "--throttle", cluster.bytes // 6])
    drain.start()
    cluster.wait_move_begun()
    cluster.kill_and_restart(cluster.node(2))
    until("the first call ends", lambda: not drain.alive(), cluster.limit)
    cluster.weir("drain", 3, "--yes", timeout=cluster.limit)

    until("broker 3 has deleted its replicas", lambda: all(
        path.name.endswith("-delete") for topic in (FILLED, LOADED) for path in cluster.node(3).data.glob(f"{topic}-*")))
    until("the other brokers have them", lambda: all(sorted(p.isrs) == [1, 2] for p in clients.partitions(cluster, FILLED).values()))
    until("the throttle is gone", lambda: "throttled" not in cluster.weir("configs", "--describe", "--broker", 1).stdout)
    cluster.check_and_stop()


@pytest.mark.tsan
def test_moves_between_directories_survive_a_kill(cluster):
    """Every replica moves to the other log directory of its broker, and one of the brokers is killed meanwhile."""
    for node in cluster.nodes:
        node.settings.append(f"log.dirs={node.data},{node.dir / 'other'}")
    cluster.start_and_fill()

    def other_directory(node, p):
        [now] = directories_of(node, p)
        return node.dir / ("other" if now.parent == node.data else "data")

    targets = {(i, p): other_directory(cluster.node(i), p) for p in cluster.partitions for i in brokers_of(p, 0)}
    cluster.reassign([{**move, "log_dirs": [str(targets[i, move["partition"]]) for i in move["replicas"]]}
                      for move in plan(FILLED, cluster.partitions, 0)], "--execute")
    cluster.kill_and_restart(cluster.node(2))

    def misplaced():
        return [(i, p, found) for (i, p), target in targets.items()
                if (found := directories_of(cluster.node(i), p)) != [target / f"{FILLED}-{p}"]]
    until("each replica is in its new directory", lambda: not misplaced(), cluster.limit, state=misplaced)
    clients.wait_in_sync(cluster, FILLED)
    cluster.check_and_stop()
