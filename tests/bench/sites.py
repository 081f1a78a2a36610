"""The running nodes on which rows are measured."""
import json
import subprocess

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

import systems
from harness import BIN
from harness.certificates import Authority
from harness.cluster import Cluster
from harness.node import Brokers
from harness.ports import free_port
from harness.process import run
from harness.wait import until
from measure import Meter, Reserve, Span

# They only shorten the pauses between turns and between rows.
SETTINGS = ["group.initial.rebalance.delay.ms=0", "log.segment.delete.delay.ms=1000"]


class Site(Brokers):
    """Nodes of one system that have been started. The harness kills them at the end."""

    def __init__(self, program, nodes):
        self.program, self.system, self.nodes, self.meter, self.topics = program, program.name, nodes, Meter(nodes), []
        self.bootstrap, self.replicas = ",".join(node.bootstrap for node in nodes), min(len(nodes), 3)
        self.admin = AdminClient({"bootstrap.servers": self.bootstrap, "broker.address.family": "v4", "log_level": 0})
        until("all brokers are registered", lambda: len(self.admin.list_topics(timeout=5).brokers) == len(nodes), ignore=KafkaException)

    def create(self, topic, partitions, config=None, replicas=None):
        replicas = replicas or self.replicas
        new = NewTopic(topic, partitions, replicas, config={"min.insync.replicas": str(min(replicas, 2)), **(config or {})})
        self.admin.create_topics([new], request_timeout=120, operation_timeout=120)[topic].result()
        self.topics.append(topic)
        self.wait_in_sync(topic)

    def partitions(self, topic):
        return self.admin.list_topics(topic, timeout=30).topics[topic].partitions

    def wait_in_sync(self, topic):
        def is_in_sync():
            partitions = self.partitions(topic).values()
            return partitions and all(p.leader >= 0 and len(p.isrs) == len(p.replicas) for p in partitions)
        until(f"all replicas of {topic} are in sync", is_in_sync)

    def delete_topics(self):
        """Deletes the topics that create() has made."""
        while self.topics:
            topic = self.topics.pop()
            self.admin.delete_topics([topic], request_timeout=120, operation_timeout=120)[topic].result()

    def load_command(self, mode, topic, **settings):
        """The command for load.c. In the names of the settings, an underscore stands for a dot."""
        return [BIN / "bench_load", mode, self.bootstrap, topic, *(f"{name.replace('_', '.')}={value}" for name, value in settings.items())]

    def load(self, mode, topic, **settings):
        done = run(*self.load_command(mode, topic, **settings), timeout=600)
        figures = json.loads(done.stdout)
        if figures.get("failed"):
            raise RuntimeError(f"load {mode} {topic}: {figures}; {done.stderr[-2000:]}")
        return figures

    def traffic(self, topic, seconds, rate, size, **settings):
        """A turn of idempotent producers at a fixed rate, and of consumers that follow. It uses the topics TOPIC-0, TOPIC-1 and so on.
        Only the time in which records are sent counts."""
        records = int(rate * seconds)
        command = self.load_command("traffic", topic, records=records, rate=rate, size=size, enable_idempotence="true", acks="all", **settings)
        with Reserve(self.replicas * records * size), Client(command) as client:
            client.read()
            switches = self.meter.switches()
            with Span(self.meter, sync=False) as span:
                client.write("")
                figures = json.loads(client.read())
        return {**span.per(records), "switches": (self.meter.switches() - switches) / records, **figures}


class Client(subprocess.Popen):
    """A program that takes and gives lines. It is killed at the end of its `with`."""

    def __init__(self, command):
        super().__init__([str(word) for word in command], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def write(self, line):
        print(line, file=self.stdin, flush=True)

    def read(self):
        line = self.stdout.readline()
        if not line:
            raise RuntimeError(f"{self.args[0]} has exited with {self.wait()}")
        return line

    def __exit__(self, *error):
        self.kill()
        super().__exit__(*error)


def one_node(program, settings=()):
    return Site(program, [program.node(systems.new_directory(f"one-{program.name}"), [*SETTINGS, *settings]).start()])


def one_node_with_tls(program):
    """One node with a second listener. `tls` has the settings for its clients."""
    node, authority = program.node(systems.new_directory("tls"), SETTINGS), Authority(systems.new_directory("authority"))
    tls, controller = (f"127.0.0.1:{free_port()}" for _ in range(2))
    ours = f"PLAINTEXT://{node.bootstrap},SSL://{tls}"
    node.settings += [f"listeners={ours},CONTROLLER://{controller}", f"advertised.listeners={ours}", f"controller.quorum.voters=1@{controller}",
                      "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
                      "ssl.keystore.type=PEM", f"ssl.keystore.location={authority.issue('broker')}"]
    site = Site(program, [node.start()])
    site.tls = {"bootstrap_servers": tls, "security_protocol": "ssl", "ssl_ca_location": authority.file}
    return site


def three_nodes(program, settings=()):
    cluster = Cluster(systems.new_directory(f"three-{program.name}"), settings=[*SETTINGS, *settings], program=program)
    return Site(program, cluster.start().nodes)
