"""Three nodes with 512 MB each serve an honest producer and consumer while the sweep runs against them."""
import os
import random
import re
import threading
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from contextlib import nullcontext
from pathlib import Path

import pytest

from harness import clients
from harness.cleanup import at_end
from harness.wait import LIMIT, until
from real.hostile.sweep import APIS, HUGE, Sweep, targets
from real.sweep_world import GROUP, TOPIC, World, acl, new_cluster

MEMORY = 512 << 20
ISR_CHANGE = re.compile(r"partition (\S+): requesting an ISR of (\d+) replicas instead of (\d+)")


def limit_memory(node):
    """Starts the node in a child cgroup with a memory limit. If this machine forbids that, sets the budget that the node would choose
    there."""
    ours = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    parent, limit = (("memory" + ours["memory"], "memory.limit_in_bytes") if "memory" in ours else (ours.get("", ""), "memory.max"))
    cgroup = Path(f"/sys/fs/cgroup/{parent}/weir-{os.getpid()}-{node.id}")
    try:
        cgroup.mkdir()
        at_end(cgroup.rmdir)
        at_end(node.kill)
        with (cgroup / limit).open("r+") as f:
            f.write(str(MEMORY))
        node.prefix = ["sh", "-c", 'echo $$ > "$0" && exec "$@"', cgroup / "cgroup.procs"]
    except OSError:
        print(f"node {node.id} runs without a cgroup")
        node.settings.append(f"queued.max.request.bytes={MEMORY // 4}")


class HonestClients:
    """A producer with acks=all that never retries, so that it hides no error, and a consumer in a group."""

    def __init__(self, cluster):
        self.errors, self.acknowledged, self.read = [], 0, 0
        common = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "honest", "sasl.password": "honest",
                  "error_cb": self.errors.append}
        self.producer = clients.producer(cluster, {**common, "acks": "all", "retries": 0})
        self.consumer = clients.consumer(cluster, {**common, "group.id": "honest", "auto.offset.reset": "earliest",
                                                   "enable.auto.commit": True, "enable.partition.eof": False, "on_commit": self.committed})
        self.consumer.subscribe(["honest"])

    def committed(self, error, partitions):
        if error and error.code() > 0:  # negative codes are librdkafka's own, such as "no offset to commit"
            self.errors.append(error)

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged += 1

    def consume(self):
        for message in self.consumer.consume(1000, 0.02):
            if message.error():
                self.errors.append(message.error())
            else:
                self.read += 1
        return self.read >= self.acknowledged

    def run(self, stop):
        try:
            while not stop.is_set():
                for i in range(20):
                    self.producer.produce("honest", bytes(500), partition=i % 6, on_delivery=self.delivered)
                self.producer.poll(0)
                self.consume()
            assert self.producer.flush(LIMIT) == 0, "the producer's last records aren't acknowledged"
            until("the consumer has read everything", self.consume)
        finally:
            self.consumer.close()
        return self.acknowledged


class Attack(Sweep):
    """A sweep that sends forwardable requests to a broker that isn't the active controller, so that it must forward them."""

    def address(self, target):
        _, _, forwarded = APIS[target.api]
        if target.listener == "broker" and forwarded:
            return next(node for node in self.world.nodes if node is not self.node).bootstrap
        return super().address(target)

    def run(self, user, rng, stop):
        """Sends the cases of one user in random order. A user without rights changes nothing, and so needs no scenes."""
        own_targets = [self.with_rights(target) for api in APIS for target in targets(api) if target.user == user]
        cases = [(target, change) for target in own_targets for _, change in self.cases(target, [HUGE])]
        sent = 0
        while True:
            rng.shuffle(cases)
            for target, change in cases:
                if stop.is_set():
                    return sent
                with nullcontext() if user == "nobody" else self.world.scene(target.api) as scene:
                    self.exchange(target, self.frame(target, scene, change))
                sent += 1


def leader_epochs(world):
    """The leader epochs of the metadata log and of the honest clients' partitions."""
    topic = world.do("Metadata", 7, Topics=[dict(Name="honest")])["Topics"][0]
    return world.metadata_log()["LeaderEpoch"], [p["LeaderEpoch"] for p in topic["Partitions"]]


@pytest.mark.soak
@pytest.mark.quiet
@pytest.mark.no_sanitizer
def test_the_sweep_does_not_disturb_other_clients(tmp_path):
    """While requests with extreme field values are sent to a cluster, ordinary clients get no error, no leader changes, and no ISR shrinks.
    The variables SWEEP_SECONDS and SEED control the run."""
    seed = int(os.environ.get("SEED", random.randrange(1 << 30)))
    print(f"SEED={seed}")
    cluster = new_cluster(tmp_path, 3)
    for node in cluster.nodes:
        limit_memory(node)
    world = World(cluster.start().nodes)
    world.do("CreateAcls", 1, Creations=[acl(kind, "honest", "honest") for kind in (TOPIC, GROUP)])
    world.do("CreateTopics", 4, Topics=[dict(Name="honest", NumPartitions=6, ReplicationFactor=3,
                                             Configs=[dict(Name="min.insync.replicas", Value="2")])])
    world.topics.add("honest")
    world.wait_for_topic("honest", "honest")
    epochs, earlier_output = leader_epochs(world), {node: len(node.output()) for node in cluster.nodes}

    honest, stop = HonestClients(cluster), threading.Event()
    with ThreadPoolExecutor(3) as threads:
        jobs = [threads.submit(honest.run, stop),
                *(threads.submit(Attack(world).run, user, random.Random(seed), stop) for user in ("owner", "nobody"))]
        try:
            wait(jobs, int(os.environ.get("SWEEP_SECONDS", "300")), FIRST_COMPLETED)
        finally:
            stop.set()

    assert all(node.alive() for node in cluster.nodes)
    counts = [job.result() for job in jobs]
    print("%d honest records, %d cases with rights, %d cases without" % tuple(counts))
    assert all(counts)
    output = "".join(node.output()[start:] for node, start in earlier_output.items())
    assert "this node leads the metadata" not in output and leader_epochs(world) == epochs
    shrunk = [partition for partition, new, old in ISR_CHANGE.findall(output) if int(new) < int(old)]
    assert not [partition for partition in shrunk if not partition.startswith("spare-")]  # the sweep itself reassigns `spare`
    assert not honest.errors
    assert max(node.memory("VmHWM") for node in cluster.nodes) < MEMORY
    cluster.stop()
