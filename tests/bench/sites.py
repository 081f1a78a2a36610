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
SETTINGS = ["group.initial.rebalance.delay.ms=0", "log.segment.delete.delay.ms=200"]


class Site(Brokers):
    """Nodes of one system that have been started. The harness kills them at the end."""

    def __init__(self, program, nodes):
        self.program, self.system, self.nodes, self.meter, self.topics = program, program.name, nodes, Meter(nodes), []
        self.bootstrap, self.replicas = ",".join(node.bootstrap for node in nodes), min(len(nodes), 3)
        self.admin = AdminClient({"bootstrap.servers": self.bootstrap, "broker.address.family": "v4", "log_level": 0})
        until("all brokers are registered", lambda: len(self.admin.list_topics(timeout=5).brokers) == len(nodes), ignore=KafkaException)

    def create(self, topic, partitions, config=None, only_on=None):
        if only_on:
            new = NewTopic(topic, partitions, replica_assignment=[[only_on.id]] * partitions, config=config or {})
        else:
            new = NewTopic(topic, partitions, self.replicas, config={"min.insync.replicas": str(min(self.replicas, 2)), **(config or {})})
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
        """Deletes the topics that create() has made, and waits for that, so that it costs the next turn nothing."""
        while self.topics:
            topic = self.topics.pop()
            self.admin.delete_topics([topic], request_timeout=120, operation_timeout=120)[topic].result()
            self.weir("topics purge", topic, "--yes", code=None)  # Kafka and weir 0.4.0 keep no deleted topics
            until(f"the files of {topic} are gone", lambda: not any(any(node.dir.glob(f"*/{topic}-[0-9]*")) for node in self.nodes))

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


def three_nodes(program):
    """They also listen for TLS. The site's `tls` has the settings for such clients."""
    cluster = Cluster(systems.new_directory(f"three-{program.name}"), settings=SETTINGS, program=program)
    authority = Authority(systems.new_directory("authority"))
    key_store, addresses = authority.issue("broker"), [f"127.0.0.1:{free_port()}" for _ in cluster.nodes]
    for node, address in zip(cluster.nodes, addresses):
        node.settings += [f"listeners=PLAINTEXT://{node.bootstrap},SSL://{address},CONTROLLER://{node.controller_address}",
                          "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
                          "ssl.keystore.type=PEM", f"ssl.keystore.location={key_store}"]
    site = Site(program, cluster.start().nodes)
    site.tls = {"bootstrap_servers": addresses[0], "security_protocol": "ssl", "ssl_ca_location": authority.file}
    return site
