"""GetTelemetrySubscriptions, PushTelemetry and kafka-client-metrics.sh, compared with a Kafka that has an exporter."""
import gzip
import itertools
import re
import time
from pathlib import Path

import pytest

from harness import kafka
from harness.wait import until
from interop.command_lines import KafkaTools, WeirScripts, add_case, lines_of, wait_metadata_applied
from interop.protocol import Script
from interop.responses import ZERO_ID
from interop.test_authorization import CLIENT, POSSIBLE, SETTINGS, allow_everything, set_acls
from real.monitored import serve_metrics

pytestmark = pytest.mark.java

GET, PUSH, GZIP, MAX_BYTES = "GetTelemetrySubscriptions", "PushTelemetry", 1, 1000
NO_METRICS = b"\x0a\x00"  # a resource without any
COMMANDS = """
--list
--describe
--describe --name a
--alter --name a --metrics x.,y. --metrics z. --interval 1000 --match client_id=a.*,client_software_name=b
--list
--describe
--alter --name a --interval= --match=
--describe --name a
--alter --name a --interval 99
--alter --name a --interval soon
--alter --name a --match colour=red
--alter --name a --match client_id=(
--alter --generate-name
--alter --metrics x
--delete
--list --name a
--list --describe
--delete --name a
--delete --name a
--list
"""
SUBSCRIPTIONS = """
--name a --metrics a. --interval 200000 --match client_id=test|both|all
--name b --metrics a.,b. --interval 250000 --match client_id=both
--name c --metrics * --match client_id=all
--name d --metrics d. --interval 3600000 --match client_id=slow
--name e --metrics e. --match client_software_name=mine,client_software_version=1\\.\\d
--name f --metrics f. --match client_source_address=127.0.0.3,client_source_port=\\d+,client_instance_id=A+\\d+A
--name g --metrics g. --match client_id=first,client_id=last
--name h --metrics h. --match client_id=old,client_software_name=unknown
"""


class KafkaWithExporter(kafka.KafkaProgram):
    settings = [*kafka.KafkaProgram.settings, "metric.reporters=Exporter"]

    def server(self, config):
        return [*kafka.java_program(kafka.SERVER, Path(__file__).with_name("Exporter.java")), config]


class Clients(Script):
    """Each case is a new client instance."""

    def __init__(self, node):
        super().__init__(node, {GET: (0, 0), PUSH: (0, 0)})
        self.numbers = itertools.count(1)

    def case(self, name, **options):
        self.begin(name)
        self.instance, self.options, self.subscription = f"{next(self.numbers):A>21}A", options, 0
        return self

    def send(self, api, body):
        last = time.time()
        until("Kafka's clock, which counts milliseconds, has advanced", lambda: time.time() > last + 0.002)
        return self.call(api, {"clientInstanceId": self.instance, **body}, **self.options)

    def get(self):
        self.subscription = self.send(GET, {})["subscriptionId"] or self.subscription
        return self

    def push(self, **fields):
        self.send(PUSH, {"subscriptionId": self.subscription, "metrics": NO_METRICS, **fields})
        return self


def send_requests(clients, command):
    clients.case("no subscription").get().get().push()
    for line in lines_of(SUBSCRIPTIONS):
        command(f"--alter {line}")
    for client_id in ("test", "tests", "both", "all", "slow", "first", "last", "old"):
        clients.case(f"the client id {client_id}", client_id=client_id).get()
    versions = clients.require("ApiVersions", 3, {"clientSoftwareName": "mine", "clientSoftwareVersion": "1.2"}, connection="named")
    assert {71, 72} <= {api["apiKey"] for api in versions["apiKeys"]}
    clients.case("matching software", client_id="x", connection="named").get()
    clients.case("a matching address and instance id", client_id="x", source="127.0.0.3").get()
    assert clients.require(GET, 0, {"clientInstanceId": ZERO_ID})["clientInstanceId"] != ZERO_ID
    clients.case("reserved ids").push(clientInstanceId=ZERO_ID).push(clientInstanceId="A" * 21 + "Q")
    clients.case("too early").get().get().push().push().get()
    clients.case("terminating").get().push().push(terminating=True).push(terminating=True).push()
    clients.case("an unknown client").push().get().push()
    clients.case("a wrong subscription id").get().push(subscriptionId=1).get().get()
    for codec in (-1, 5):
        clients.case(f"the compression type {codec}").get().push(compressionType=codec).get()
    clients.case("no payload").get().push(metrics=b"", compressionType=GZIP)
    clients.case("gzip").get().push(metrics=gzip.compress(NO_METRICS), compressionType=GZIP)
    clients.case("broken gzip").get().push(compressionType=GZIP).get()
    clients.case("too large").get().push(metrics=bytes(MAX_BYTES + 1)).get()
    clients.case("too large when decompressed").get().push(metrics=gzip.compress(bytes(MAX_BYTES + 1)), compressionType=GZIP)
    clients.case("a changed subscription").get().push()
    command("--alter --name a --metrics other.")
    clients.push().get().push()
    set_acls(clients, "127.0.0.1", allow_everything(POSSIBLE, "127.0.0.1"))
    clients.case("without rights", source=CLIENT).get().push()


def test_requests_and_commands(program, recording, kafka_tools, tmp_path):
    """Both APIs respond as Kafka's do, with and without rights. Kafka's tool prints the same for both brokers, and so does weir's."""
    original = KafkaTools(kafka_tools, tmp_path)

    def command(line, tools=original):
        done = tools(f"client-metrics {line}", node.bootstrap)
        wait_metadata_applied(node.bootstrap)
        return "fails" if done.returncode else re.sub(r"for [\w-]{22}\.", "for NAME.", done.stdout) + "exit code 0"

    node = (KafkaWithExporter() if program is kafka.program else program).node(tmp_path, [*SETTINGS, f"telemetry.max.bytes={MAX_BYTES}"])
    clients, outputs, scripts = Clients(node), {}, WeirScripts(tmp_path)
    serve_metrics(node).start()
    for line in lines_of(COMMANDS):
        add_case(outputs, line, command(line))
    assert [command(line, scripts) for line in lines_of(COMMANDS)] == list(outputs.values())
    send_requests(clients, lambda line: command(line, scripts))
    node.stop()
    recording.check({**outputs, **clients.cases()})
