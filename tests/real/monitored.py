"""Helpers for the tests of metrics, alerts and the status page: a cluster that serves metrics, and clients that generate traffic."""
import urllib.request

from harness import clients
from harness.cluster import Cluster
from harness.load import Worker
from harness.ports import free_port
from harness.wait import LIMIT

TOPIC, PARTITIONS, GROUP = "safe", 6, "readers"


def http_get(port, path):
    with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=LIMIT) as response:
        return response.read().decode()


def serve_metrics(node):
    """Gives a node that isn't started yet a listener for metrics, and the attribute `metrics_port`."""
    node.metrics_port = free_port()
    node.settings.append(f"metrics.listener=127.0.0.1:{node.metrics_port}")
    return node


class Traffic(Worker):
    """Writes 120 records and lets GROUP read up to `read_limit`, five times a second. It ignores errors."""

    def __init__(self, cluster):
        super().__init__("traffic")
        self.producer, self.read_limit = clients.producer(cluster), 10000
        self.consumer = clients.consumer(cluster, {"group.id": GROUP, "auto.offset.reset": "earliest", "enable.auto.commit": True,
                                                   "auto.commit.interval.ms": 200, "session.timeout.ms": 6000})

    def write(self, count):
        for n in range(count):
            self.producer.produce(TOPIC, "a record", partition=n % PARTITIONS)

    def run(self):
        self.consumer.subscribe([TOPIC])
        while not self.ending.wait(0.2):
            if len(self.producer) < 1000:
                self.write(120)
            self.producer.poll(0)
            self.consumer.consume(self.read_limit, 0.1)
        self.consumer.close()


class MonitoredCluster(Cluster):
    """Three nodes with metrics."""

    def __init__(self, directory):
        super().__init__(directory, settings=["offsets.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0"])
        for node in self.nodes:
            serve_metrics(node)

    def start_with_traffic(self):
        clients.create_topic(self.start(), TOPIC, PARTITIONS, replicas=3)
        self.traffic = Traffic(self).start()
        return self
