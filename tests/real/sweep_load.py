"""Three nodes with 512 MB each serve an honest producer and consumer while the sweep runs against them. SWEEP_SECONDS=n (300)"""
import os
import random
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, nullcontext

from confluent_kafka import Consumer, Producer

import sweep
from messages import served
from quorum import LEADS, Quorum, ready, until
from sweep_world import GROUP, TOPIC, World, acl, configure

MEMORY = 512 << 20
ISR_CHANGE = re.compile(r"partition (\S+): asks for an ISR of (\d+) replicas instead of (\d+)")


def limit_memory(node, cleanup):
    """Lets the node start in a cgroup below ours. Returns False if this machine doesn't allow that."""
    with open("/proc/self/cgroup") as f:
        ours = dict(line.strip().split(":", 2)[1:] for line in f)
    parent, limit = (("/sys/fs/cgroup/memory" + ours["memory"], "memory.limit_in_bytes") if "memory" in ours else
                     ("/sys/fs/cgroup" + ours.get("", ""), "memory.max"))
    group = os.path.join(parent, f"weir-{os.getpid()}-{node.id}")
    try:
        os.mkdir(group)
        cleanup.callback(os.rmdir, group)
        with open(os.path.join(group, limit), "r+") as f:
            f.write(str(MEMORY))
    except OSError:
        return False
    node.program = lambda: ["sh", "-c", 'echo $$ > "$0" && exec "$@"', os.path.join(group, "cgroup.procs"), node.binary]
    return True


class Honest:
    """A producer with acks=all that never retries, so that it hides no error, and a consumer in a group."""

    def __init__(self, nodes):
        self.errors, self.acknowledged, self.read, self.slowest = [], 0, 0, 0
        common = {"bootstrap.servers": ",".join(n.bootstrap for n in nodes), "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
                  "sasl.username": "honest", "sasl.password": "honest", "log_level": 0, "error_cb": self.errors.append}
        self.producer = Producer({**common, "acks": "all", "retries": 0})
        self.consumer = Consumer({**common, "group.id": "honest", "auto.offset.reset": "earliest",
                                  "on_commit": lambda error, partitions: error and error.code() > 0 and self.errors.append(error)})
        self.consumer.subscribe(["honest"])

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged += 1
            self.slowest = max(self.slowest, message.latency() or 0)

    def consume(self):
        for m in self.consumer.consume(1000, 0.02):
            self.errors += [m.error()] if m.error() else []
            self.read += not m.error()
        return self.read >= self.acknowledged

    def run(self, stop):
        while not stop.is_set():
            for i in range(20):
                self.producer.produce("honest", bytes(500), partition=i % 6, on_delivery=self.delivered)
            self.producer.poll(0)
            self.consume()
        assert self.producer.flush(60) == 0, "the producer's last records aren't acknowledged"
        until("the consumer has read everything", 60, self.consume)
        self.consumer.close()


class Attack(sweep.Sweep):
    """Measures nothing, and sends what brokers forward to a broker that has to forward it."""
    forwarded = {api for api, (_, _, forwarded) in served().items() if forwarded}

    def port(self, target):
        if target.listener == "broker" and target.api in self.forwarded:
            return next(n for n in self.world.nodes if n is not self.node).port
        return super().port(target)

    def run(self, user, seed, stop):
        """Sends the cases of one user in random order. A user without rights changes nothing, and so needs no scenes."""
        targets = [self.with_rights(t) for t in sweep.targets() if t.user == user]
        cases = [(t, make) for t in targets for _, make in self.cases(t, sweep.HUGE)]
        sent = 0
        while True:
            random.Random(seed + sent).shuffle(cases)
            for target, make in cases:
                if stop.is_set():
                    return sent
                with nullcontext({}) if user == "nobody" else self.world.scene(target.api) as scene:
                    self.exchange(target, self.request(target, scene, make))
                sent += 1


def leader_epochs(world):
    topic = world.do("Metadata", 7, Topics=[dict(Name="honest")])["Topics"][0]
    return [p["LeaderEpoch"] for p in topic["Partitions"]]


def under_load(directory):
    seed = int(os.environ.get("SEED", random.randrange(1 << 30)))
    q = Quorum(directory)
    configure(q)
    with ExitStack() as cleanup:
        limited = all([limit_memory(v, cleanup) for v in q.voters])
        for v in q.voters if not limited else ():
            with open(v.properties, "a") as f:
                f.write(f"queued.max.request.bytes={MEMORY // 4}\n")
        cleanup.enter_context(q)
        world = World([ready(v, 60) for v in q.voters])
        world.do("CreateAcls", 1, Creations=[acl(kind, "honest", "honest") for kind in (TOPIC, GROUP)])
        world.do("CreateTopics", 4, Topics=[dict(Name="honest", NumPartitions=6, ReplicationFactor=3,
                                                 Configs=[dict(Name="min.insync.replicas", Value="2")])])
        world.topics.add("honest")
        world.wait_for_topic("honest", "honest")
        epochs, said = leader_epochs(world), [len(v.said()) for v in q.voters]
        honest, stop = Honest(q.voters), threading.Event()
        with ThreadPoolExecutor(3) as threads:
            jobs = [threads.submit(honest.run, stop), *(threads.submit(Attack(world).run, user, seed, stop) for user in ("owner", "nobody"))]
            end = time.monotonic() + int(os.environ.get("SWEEP_SECONDS", "300"))
            try:
                while time.monotonic() < end and len(q.alive()) == 3 and not any(job.done() for job in jobs):
                    time.sleep(0.1)
            finally:
                stop.set()
        for v in q.voters:
            assert v.alive(), f"SEED={seed}: node {v.id} has ended: {v.said()[-2000:]}"
        output = "".join(v.said()[at:] for v, at in zip(q.voters, said))
        assert not LEADS.search(output) and leader_epochs(world) == epochs, f"SEED={seed}: there was an election"
        shrunk = [name for name, new, old in ISR_CHANGE.findall(output) if int(new) < int(old) and not name.startswith("spare-")]
        assert not shrunk, f"SEED={seed}: the ISR of {shrunk[:10]} has shrunk"  # the sweep itself reassigns `spare`
        assert not honest.errors, f"SEED={seed}: {len(honest.errors)} errors at the honest clients: {honest.errors[:5]}"
        sent = sum(job.result() or 0 for job in jobs)
        peak = max(v.memory("VmHWM") for v in q.voters)
        assert peak < MEMORY, f"SEED={seed}: a node had {peak >> 20} MB"
        q.stop()
        return (f"{sent} cases, {honest.acknowledged} honest records in at most {honest.slowest:.2f} s each, at most {peak >> 20} MB "
                f"{'in' if limited else 'without'} cgroups")
