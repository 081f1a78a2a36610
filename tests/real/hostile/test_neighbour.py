"""One user can't harm another. Java's clients work as one user (Neighbour.java) while another attacks (tenant_attacks.py).
WebNeighbour does the same with the schema registry and the SQL server.

In the environment, ATTACKS=groups,markers chooses attacks, and SEED the order and the sample of the sweep's cases."""
import itertools
import json
import os
import random
import sys
import threading
import time
from collections import Counter
from contextlib import contextmanager
from pathlib import Path

import pytest

from harness import kafka
from harness.cleanup import at_end
from harness.process import Process
from harness.wait import until
from real.hostile import tenant_attacks
from real.messages import Client
from real.sweep_world import GROUP, PREFIXED, TOPIC, TRANSACTIONAL_ID, acl, new_cluster
from real.hostile.tenant import PREFIX, USER, Tenant, ask
from real.hostile.tenant_attacks import ATTACKS, DEAD_LETTERS, DESCRIPTORS, LONG_WEB_ATTACKS, STORED, WEB_ATTACKS
from real.hostile.web import WebUser, avro, start_sql_server

pytestmark = [pytest.mark.java, pytest.mark.root, pytest.mark.no_sanitizer]

APPLICATIONS = ("classic transactions", "consumer transactions", "classic rebalances", "consumer rebalances", "queue", "new application",
                "administration")
# A round of an application stalls if it takes STALL_S, or if a node computes for STALL_PROCESSOR_S meanwhile. The second limit can be
# much lower, because a busy machine doesn't add to it. A round of the queue is only three requests.
STALL_S, STALL_PROCESSOR_S = 40, {**dict.fromkeys(APPLICATIONS, 4), "queue": 1}
WEB_STALL_S = 19  # a request that gets no turn is refused after 20 s
SETTINGS = """\
queued.max.request.bytes={requests}
socket.request.max.bytes={requests}
max.new.id.bytes
default.replication.factor={size}
offsets.topic.num.partitions={partitions}
transaction.state.log.num.partitions={partitions}
share.coordinator.state.topic.num.partitions={partitions}
group.consumer.min.heartbeat.interval.ms=200
group.consumer.heartbeat.interval.ms=200
group.share.min.heartbeat.interval.ms=100
group.share.heartbeat.interval.ms=100
group.share.assignment.interval.ms=0
"""
# The node finds its memory in a private copy of the cgroups' files. Its log goes through a reader that takes 500 KB/s while the file
# `slow` exists.
SMALL_MACHINE = """c=/sys/fs/cgroup; mount -t tmpfs none $c && mkdir $c/memory &&
echo {memory} | tee $c/memory.max >$c/memory/memory.limit_in_bytes && ulimit -n {descriptors} && exec "$@" &> >({python} -c '
import os, time
while data := os.read(0, 65536):
    os.write(1, data)
    time.sleep(os.path.exists("slow") * len(data) / 500000)')"""


def processor_seconds(node):
    fields = Path(f"/proc/{node.pid}/stat").read_text().rpartition(") ")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def clocks(nodes):
    return [time.monotonic(), *map(processor_seconds, nodes)]


class Neighbour(Process):
    """Runs Neighbour.java, and watches its rounds."""

    def __init__(self, cluster):
        command = kafka.java_program("clients-newest", Path(__file__).with_name("Neighbour.java"))
        super().__init__(cluster.dir / "neighbour", [*command, cluster.bootstrap])
        self.nodes, self.events, self.failures, self.slowest = cluster.nodes, Counter(), [], (0, "")
        self.nodes_recover = False  # they load state, so only STALL_S applies
        self.start()
        ended = threading.Event()
        watcher = threading.Thread(target=self.watch, args=[ended])
        watcher.start()
        at_end(watcher.join)
        at_end(ended.set)

    def watch(self, ended):
        running, rest = {}, ""
        with self.output_path.open() as output:
            while not ended.wait(0.05) and not self.failures:
                *lines, rest = (rest + output.read()).split("\n")
                for event, _, name in (line.partition(" ") for line in lines):
                    if event == "begun":
                        running[name] = clocks(self.nodes)
                    elif event == "done":
                        del running[name]
                    elif event == "failed":
                        self.failures.append(name)
                    self.events[event, name] += 1
                for name, begun in running.items():
                    waited, *computed = (now - then for now, then in zip(clocks(self.nodes), begun))
                    self.slowest = max(self.slowest, (round(100 * max(computed) / STALL_PROCESSOR_S[name]), name))
                    if waited > STALL_S or max(computed) > STALL_PROCESSOR_S[name] and not self.nodes_recover:
                        self.failures.append(f"{name}: stalls for {waited:.1f} s, while a node computes for {max(computed):.1f} s")

    def wait_for(self, event, counts):
        for name in APPLICATIONS:
            (self.dir / f"hurry {name}").touch()
        until(f"each application is {event}", lambda: self.failures or all(self.events[event, name] >= counts[name] for name in counts))
        if self.failures:
            pytest.fail(self.failures[0])

    def check_works(self):
        """Each application begins and completes another round."""
        lines = self.output().splitlines()
        self.wait_for("done", {name: lines.count(f"begun {name}") + 1 for name in APPLICATIONS})

    @contextmanager
    def resting(self):
        """The clients stay, but begin no round. A restart may rightly fail an acknowledgement or a change that is under way."""
        (self.dir / "pause").touch()
        self.wait_for("paused", {name: self.events["paused", name] + 1 for name in APPLICATIONS})
        yield
        (self.dir / "pause").unlink()


class WebNeighbour(WebUser):
    """Uses the schema registry and the SQL server. The limits for a stall apply to each request."""

    def __init__(self, cluster, server, others):
        super().__init__("honest", cluster.nodes[-1], server)
        self.nodes, self.others, self.numbers, self.failures, self.slowest = cluster.nodes, others, itertools.count(), [], (0, "")

    def call(self, port, path, body=None):
        begun = clocks(self.nodes)
        response = super().call(port, path, body)
        waited, *computed = (now - then for now, then in zip(clocks(self.nodes), begun))
        self.slowest = max(self.slowest, (round(100 * waited / WEB_STALL_S), path))
        assert waited < WEB_STALL_S and max(computed) < STALL_PROCESSOR_S["administration"], f"{path} {body} stalls"
        return response

    def check_works(self):
        """Its schemas have 20 KB, so they don't fit into what an attack has left of an account."""
        name = f"honest.web{next(self.numbers)}"
        schema = avro(name.ljust(20000))
        number = json.loads(self.get(self.registry, f"/subjects/{name}/versions", schema))["id"]
        assert name in self.get(self.registry, f"/schemas/ids/{number}")
        assert not self.refusal(f"CREATE TABLE `{name}` (k INT PRIMARY KEY, {', '.join(f'n{i:0900} INT' for i in range(20))}) "
                                f"WITH (KAFKA_TOPIC='{name}', VALUE_FORMAT='AVRO', PARTITIONS=1);")
        assert not self.refusal(f"INSERT INTO `{name}` (k) VALUES (1); SHOW QUERIES;")
        for rest in ("WHERE k = 1", "", "EMIT CHANGES LIMIT 1"):
            assert self.rows(f"SELECT k FROM `{name}` {rest};") == [[1]]
        self.get(self.sql, "/metrics")
        for other in self.others:
            other.check_works()


def start_cluster(directory, size, memory, partitions):
    cluster = new_cluster(directory, size)
    script = SMALL_MACHINE.format(memory=memory, descriptors=DESCRIPTORS, python=sys.executable)
    for node in cluster.nodes:
        # As on a large machine, one request may take less memory than all groups.
        node.settings += SETTINGS.format(size=size, partitions=partitions, requests=memory // 8).splitlines()
        node.prefix = ["unshare", "--mount", "bash", "-c", script, "bash"]
    admins = [Client(node.bootstrap, "admin") for node in cluster.start().nodes]
    prefixes = ((USER, PREFIX), ("honest", "honest."), ("honest", DEAD_LETTERS))
    ask(admins, "CreateAcls", 1, Creations=[acl(kind, prefix, user, pattern=PREFIXED)
                                            for user, prefix in prefixes for kind in (TOPIC, GROUP, TRANSACTIONAL_ID)])
    ask(admins, "CreateTopics", 4, Topics=[dict(Name=DEAD_LETTERS, NumPartitions=1, ReplicationFactor=size,
                                                Configs=[dict(Name="errors.deadletterqueue.group.enable", Value="true")])])
    for admin in admins:
        ask([admin], "Metadata", 4, Topics=[dict(Name=DEAD_LETTERS)], AllowAutoTopicCreation=False)
    return cluster


def withstand(neighbour, tenant, attacks):
    for attack in attacks:
        begun, neighbour.slowest = time.monotonic(), (0, "")
        try:
            with contextmanager(attack)(tenant):
                neighbour.check_works()
            assert not any("too many open files" in node.output().lower() for node in tenant.nodes), "a node has run out of descriptors"
        finally:
            print(f"{attack.__name__}: {time.monotonic() - begun:.1f} s; closest to a stall, in percent: {neighbour.slowest}",
                  *neighbour.failures, sep="\n")


def check_neighbour(directory, size, memory, attacks, thorough=False):
    seed = int(os.environ.get("SEED", random.randrange(1 << 30) if thorough else 1))
    print(f"SEED={seed}")
    if "ATTACKS" in os.environ:
        attacks = [getattr(tenant_attacks, name) for name in os.environ["ATTACKS"].split(",")]
    partitions = 2 * size  # of each coordinator's topic: one for each serving loop, so that the users share them
    cluster = start_cluster(directory, size, memory, partitions)
    neighbour = Neighbour(cluster)
    neighbour.check_works()
    tenant = Tenant(cluster.nodes, partitions, random.Random(seed), thorough)
    withstand(neighbour, tenant, attacks)

    with neighbour.resting():
        assert max(node.memory("VmHWM") for node in cluster.nodes) < memory
        cluster.kill()
        cluster.start()
        neighbour.nodes_recover = True
    print("restarted")
    neighbour.check_works()
    neighbour.nodes_recover = False
    tenant.connect()
    withstand(neighbour, tenant, [attack for attack in attacks if attack in STORED])
    tenant_attacks.end_transactions(tenant)
    if size > 1:
        with neighbour.resting():
            stopped, *neighbour.nodes = cluster.nodes
            stopped.stop()
            neighbour.nodes_recover = True
        print("one node has stopped, and the others take over the tenant's state")
        for _ in range(partitions):  # new names reach different coordinators
            neighbour.check_works()
    with neighbour.resting():
        neighbour.kill()
    cluster.stop()


def check_web_neighbour(directory, size, attacks, thorough=False):
    cluster = start_cluster(directory, size, 256 << 20, size)
    server = start_sql_server(cluster)
    neighbour = WebNeighbour(cluster, server, [Neighbour(cluster)] if thorough else [])
    for other in neighbour.others:
        other.check_works()  # from then on the coordinators are ready, which the tenant expects
    tenant = Tenant(cluster.nodes, size, random.Random(1), thorough)
    tenant.web = WebUser(USER, cluster.nodes[-1], server)
    withstand(neighbour, tenant, attacks)
    server.stop()
    for other in neighbour.others:
        with other.resting():
            other.kill()
    cluster.stop()


@pytest.mark.soak
def test_a_tenant_does_not_harm_its_neighbour(tmp_path):
    """Whatever a user does with its own names, another user and a super user get no error, no wrong result and no stall, also after a
    restart."""
    check_neighbour(tmp_path, 1, 256 << 20, ATTACKS)


@pytest.mark.soak
def test_a_tenant_does_not_harm_its_neighbour_in_a_cluster(tmp_path):
    """The same with three nodes and the whole sweep, and in the end without one node."""
    check_neighbour(tmp_path, 3, 512 << 20, ATTACKS, thorough=True)


def test_a_tenant_does_not_harm_the_neighbours_schemas_and_sql(tmp_path):
    """Whatever a user does on the registry's port and the SQL server, another user gets no error and no stall there."""
    check_web_neighbour(tmp_path, 1, WEB_ATTACKS)


@pytest.mark.soak
def test_a_tenant_does_not_harm_the_neighbours_schemas_and_sql_in_a_cluster(tmp_path):
    """The same with three nodes, with persistent queries and topics, and with Java's clients as well."""
    check_web_neighbour(tmp_path, 3, LONG_WEB_ATTACKS, thorough=True)


@pytest.mark.soak
def test_a_huge_topic_does_not_harm_the_neighbour(tmp_path):
    """With this much memory, the tenant's topic gets partitions whose names are too long for a directory."""
    check_neighbour(tmp_path, 1, 4 << 30, [tenant_attacks.metadata])
