"""Kafka Connect in distributed mode copies the lines of a file to a topic and from there to another file, with a change in between, while
brokers and a worker are killed. Each line is in the topic once. The sink may repeat some, because files have no transactions."""
import json
import os
import urllib.error
import urllib.request

from applications import Application, Failed, attempt, begin, by_partition, until, weir
from kafka import class_path, java
from nodes import free_ports

TOPIC, LINES = "lines", 1000

WORKER = """\
bootstrap.servers={brokers}
group.id=connect
listeners=http://127.0.0.1:{port}
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
status.storage.topic=connect-status
offset.flush.interval.ms=1000
scheduled.rebalance.max.delay.ms=0
plugin.discovery=service_load
exactly.once.source.support=enabled
"""


class Worker(Application):
    def __init__(self, number, cluster):
        self.port = free_ports(1)[0]
        super().__init__(f"connect-{number}", *java(
            class_path("connect-4.3.1"), "org.apache.kafka.connect.cli.ConnectDistributed", "worker.properties"))
        with open(os.path.join(self.dir, "worker.properties"), "w") as f:
            f.write(WORKER.format(brokers=cluster.brokers, port=self.port))

    def rest(self, method, path, body=None):
        """The answer of the REST API. None if there was none, or an error."""
        request = urllib.request.Request(f"http://127.0.0.1:{self.port}/{path}", json.dumps(body).encode() if body else None,
                                         {"Content-Type": "application/json"}, method=method)
        try:
            with urllib.request.urlopen(request, timeout=30) as answer:
                return json.loads(answer.read() or "true")
        except (urllib.error.URLError, OSError) as e:
            self.error = f"{method} {path}: {e.read().decode() if isinstance(e, urllib.error.HTTPError) else e}"
            return None

    def make(self, name, **config):
        until(name, lambda: self.rest("PUT", f"connectors/{name}/config", config), lambda: self.error)

    def states(self, name):
        """The states of the connector and its tasks."""
        told = self.rest("GET", f"connectors/{name}/status") or {"connector": {"state": self.error}, "tasks": []}
        return [told["connector"]["state"], *(t["state"] for t in told["tasks"])]

    def running(self, *names):
        for name in names:
            until(f"{name} running", lambda: self.states(name) == ["RUNNING"] * 2, lambda: self.states(name))


def lines_of(path):
    if not os.path.exists(path):
        return []
    with open(path) as f:
        return f.read().splitlines()


def survive(cluster, one, two):
    source, sink = os.path.join(one.dir, "in"), os.path.join(one.dir, "out")
    written = 0

    def write():
        nonlocal written
        with open(source, "a") as f:
            f.write("".join(f"{i}\n" for i in range(written, written + LINES)))
        written += LINES

    def finish():
        until("all lines", lambda: len(set(lines_of(sink))) == written, lambda: f"{len(set(lines_of(sink)))} of {written}")

    cluster.create(TOPIC, partitions=1)
    one.start()
    one.make("source", **{"connector.class": "FileStreamSource", "file": source, "topic": TOPIC,
                          "exactly.once.support": "required"})
    one.make("sink", **{"connector.class": "FileStreamSink", "file": sink, "topics": TOPIC, "transforms": "name",
                        "transforms.name.type": "org.apache.kafka.connect.transforms.HoistField$Value", "transforms.name.field": "n"})
    one.running("source", "sink")
    write()
    two.start()
    cluster.die(write, finish)
    begin(cluster.brokers, TOPIC, write)
    copier = one.rest("GET", "connectors/source/status")["tasks"][0]["worker_id"]
    killed, left = (one, two) if copier.endswith(str(one.port)) else (two, one)
    killed.kill()
    write()
    finish()
    left.running("source", "sink")
    told = [line.split()[1] for line in by_partition(cluster.brokers, TOPIC)]
    if told != [str(i) for i in range(written)]:
        raise Failed(f"{len(told)} records for {written} lines")
    if set(lines_of(sink)) != {f"Struct{{n={i}}}" for i in range(written)}:
        raise Failed(f"wrong lines: {lines_of(sink)[:3]}")


def run(tally, cluster):
    workers = [Worker(n, cluster) for n in (1, 2)]
    try:
        tally.test("applications/Kafka Connect", attempt(survive, cluster, *workers))
    finally:
        for w in workers:
            if w.process:
                w.kill()
