"""Kafka Connect in distributed mode copies the lines of a file to a topic, and from there through a transformation to another file."""
import json
import urllib.request

import pytest

from clients.workload import ROUNDS, TopicReader, kill_each_broker, wait_for_first_output
from harness import clients, kafka
from harness.ports import free_port
from harness.process import Process
from harness.wait import LIMIT, until

TOPIC, LINES = "lines", 1000
SETTINGS = """\
bootstrap.servers={bootstrap}
group.id=connect
listeners=http://{address}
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

pytestmark = [pytest.mark.soak, pytest.mark.java]


class Worker(Process):
    def __init__(self, directory, cluster, more_settings=""):
        jars = kafka.class_path(f"connect-{kafka.VERSION}")
        super().__init__(directory, kafka.java(jars, "org.apache.kafka.connect.cli.ConnectDistributed", "worker.properties"),
                         {"LOG4J_LEVEL": "INFO"})
        self.address = f"127.0.0.1:{free_port()}"
        (self.dir / "worker.properties").write_text(SETTINGS.format(bootstrap=cluster.bootstrap, address=self.address) + more_settings)

    def rest(self, method, path, body=None):
        """Calls the REST API. It raises OSError while the worker starts or rebalances."""
        request = urllib.request.Request(f"http://{self.address}/{path}", body and json.dumps(body).encode(),
                                         {"Content-Type": "application/json"}, method=method)
        with urllib.request.urlopen(request, timeout=LIMIT) as response:
            return json.load(response)

    def create(self, connector, config):
        until(f"the {connector} is created", lambda: self.rest("PUT", f"connectors/{connector}/config", config), ignore=OSError)

    def wait_running(self, connector):
        """Waits until the connector and its task run. Returns the address of the task's worker."""
        def status():
            return self.rest("GET", f"connectors/{connector}/status")

        def worker_of_task():
            now = status()
            return [part["state"] for part in (now["connector"], *now["tasks"])] == ["RUNNING"] * 2 and now["tasks"][0]["worker_id"]
        return until(f"the {connector} runs", worker_of_task, ignore=OSError, state=status)


@pytest.mark.parametrize("rounds", ROUNDS)
def test_each_line_is_copied(cluster, tmp_path, rounds):
    """While Kafka Connect copies a file to a topic and on to another file, each broker and then the source's worker are killed. Each line
    is in the topic once; the output file may repeat lines, because it has no transactions."""
    source, sink, written = tmp_path / "source", tmp_path / "sink", []
    source.touch()
    sink.touch()

    def write():
        lines = [str(len(written) + i) for i in range(LINES)]
        with source.open("a") as file:
            file.write("\n".join(lines) + "\n")
        written.extend(lines)

    def missing():
        return {f"Struct{{n={line}}}" for line in written} ^ set(sink.read_text().splitlines())

    def wait_copied():
        until("the sink has exactly the lines of the source", lambda: not missing(), state=lambda: sorted(missing())[:5])

    clients.create_topic(cluster, TOPIC, replicas=3)
    first, second = (Worker(tmp_path / f"worker-{i}", cluster) for i in range(2))
    first.start()
    first.create("source", {"connector.class": "FileStreamSource", "file": str(source), "topic": TOPIC, "exactly.once.support": "required"})
    first.create("sink", {"connector.class": "FileStreamSink", "file": str(sink), "topics": TOPIC, "transforms": "name",
                          "transforms.name.type": "org.apache.kafka.connect.transforms.HoistField$Value", "transforms.name.field": "n"})
    first.wait_running("source")
    first.wait_running("sink")
    write()
    second.start()
    kill_each_broker(cluster, write, wait_copied, rounds)

    killed, survivor = (first, second) if first.wait_running("source") == first.address else (second, first)
    wait_for_first_output(cluster, TOPIC, write)
    killed.kill()
    write()
    wait_copied()
    survivor.wait_running("source")
    survivor.wait_running("sink")
    topic = TopicReader(cluster, TOPIC, 1)
    topic.read_until("it has each line", lambda: len(topic.distinct_values()) >= len(written))
    assert topic.values() == [written]
