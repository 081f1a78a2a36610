"""`weir metadata` and `weir dump` read the metadata log of Apache Kafka, from its files and from its running controller."""
import json
import re
import shutil

import pytest

from harness import clients, kafka
from harness.cluster import Cluster
from harness.node import BROKER, COMBINED, weir
from harness.ports import free_port
from harness.wait import LIMIT, until
from interop.command_lines import CLASSES, KafkaTools, lines_of, wait_metadata_applied, write_plan

pytestmark = [pytest.mark.kafka, pytest.mark.soak, pytest.mark.no_sanitizer, pytest.mark.xdist_group("kafka-metadata-log")]

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SETTINGS = f"""
controller.quorum.voters
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT
inter.broker.listener.name=PLAINTEXT
sasl.enabled.mechanisms=PLAIN
listener.name.sasl.plain.sasl.jaas.config={PLAIN} user_admin="secret";
delegation.token.secret.key=wordless
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:admin
initial.broker.registration.timeout.ms=600000
metadata.max.idle.interval.ms=4000
metadata.log.max.record.bytes.between.snapshots=4000
offsets.topic.replication.factor=1
"""
WITH_BOTH_BROKERS = """
topics --create --topic orders --partitions 3 --replication-factor 2 --config retention.ms=86400000
topics --create --topic short-lived --partitions 2 --replication-factor 1
configs --alter --entity-type topics --entity-name orders --add-config compression.type=zstd --delete-config retention.ms
configs --alter --entity-type topics --entity-name orders --add-config min.insync.replicas=2
configs --alter --entity-type users --entity-name alice --add-config SCRAM-SHA-256=[password=x]
configs --alter --entity-type users --entity-name alice --delete-config SCRAM-SHA-256
configs --alter --entity-type users --entity-name bob --entity-type clients --entity-default --add-config request_percentage=12.5
acls --add --allow-principal User:alice --operation Read --topic orders
acls --remove --allow-principal User:alice --operation Read --topic orders --force
"""
AFTER_THE_RESTART = """
reassign-partitions --execute --reassignment-json-file plan.json
topics --alter --topic orders --partitions 4
leader-election --election-type preferred --all-topic-partitions
configs --alter --entity-type brokers --entity-name 2 --add-config log.cleaner.threads=2
"""


def start_kafka(directory, sasl_ports):
    """Node 1 is the controller and a broker, node 2 is a broker."""
    cluster = Cluster(directory, [COMBINED, BROKER], lines_of(SETTINGS), kafka.program)
    one, two = cluster.nodes
    for node, port in zip(cluster.nodes, sasl_ports):
        listeners = f"PLAINTEXT://{node.bootstrap},SASL://127.0.0.1:{port}"
        node.settings += [f"listeners={listeners}" + (f",CONTROLLER://{one.controller_address}" if node is one else ""),
                          f"controller.quorum.bootstrap.servers={one.controller_address}", f"broker.rack=rack-{node.id}"]
    one.format_flags = ["--standalone", "--add-scram", "SCRAM-SHA-256=[name=first,password=secret]"]
    two.format_flags = ["--no-initial-controllers"]
    return cluster.start()


def create_and_expire_token(tools, node, sasl_port):
    address, config = f"127.0.0.1:{sasl_port}", tools.dir / "client.properties"
    config.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
                      f'sasl.jaas.config={PLAIN} username="admin" password="secret";\n')
    command = f"delegation-tokens --command-config {config}"
    created = tools.output(f"{command} --create --max-life-time-period -1 --renewer-principal User:bob", address)
    hmac = re.search(r"\s(\S+)\s+User:admin", created)[1]
    wait_metadata_applied(node.bootstrap, node.controller_address)
    tools.output(f"{command} --expire --expiry-time-period -1 --hmac {hmac}", address)


@pytest.fixture(scope="module")
def controller(kafka_tools, tmp_path_factory):
    """A running controller whose log has every kind of record that Kafka still writes."""
    directory, sasl_ports = tmp_path_factory.mktemp("kafka-metadata-log"), [free_port(), free_port()]
    tools, (one, two) = KafkaTools(kafka_tools, directory), start_kafka(directory, sasl_ports).nodes

    def run_lines(text):
        for line in lines_of(text):
            tools.output(line, one.bootstrap)
            wait_metadata_applied(*(node.bootstrap for node in (one, two) if node.alive()))

    tools.wait_unfenced(one.bootstrap, 2)
    run_lines(WITH_BOTH_BROKERS)
    create_and_expire_token(tools, one, sasl_ports[0])
    producer = clients.producer(one, {"enable.idempotence": True})  # makes the broker request a block of producer ids
    producer.produce("orders", "value")
    assert producer.flush(LIMIT) == 0
    two.kill()
    tools.wait_unfenced(one.bootstrap, 1)
    run_lines("topics --delete --topic short-lived")
    two.start()
    clients.wait_in_sync(one, "orders")
    write_plan(directory / "plan.json", "orders", [two.id])  # node 1 has led since the kill, so the leader changes
    run_lines(AFTER_THE_RESTART)
    until("node 2 leads orders-0", lambda: clients.partitions(one, "orders")[0].leader == two.id)
    two.stop()
    tools.wait_unfenced(one.bootstrap, 1)
    run_lines("cluster unregister --id 2")
    until("there is a snapshot after the first", lambda: len(list(one.data.glob("__cluster_metadata-0/*.checkpoint"))) > 1)
    return one


@pytest.fixture(scope="module")
def log(controller):
    """A copy of the controller's log and snapshots, which no longer grows."""
    controller.pause()
    copy = shutil.copytree(controller.data / "__cluster_metadata-0", controller.dir / "copy" / "__cluster_metadata-0")
    controller.resume()
    return copy


def test_dump_prints_each_record_as_kafka_does(log, kafka_tools):
    words = ["--cluster-metadata-decoder", "--files", ",".join(sorted(map(str, [*log.glob("*.log"), *log.glob("*.checkpoint")])))]
    expected = kafka_tools(CLASSES["dump-log"], *words).stdout
    assert len(set(re.findall(r'payload: {"type":"(\w+)"', expected))) >= 20
    assert weir("dump", *words).stdout.split("\n") == expected.split("\n")


def test_verify_blame_and_at_read_kafkas_files(log):
    """On a metadata log that Kafka wrote, `weir metadata verify` finds no damage, `blame` shows a change of leader, and `at` shows the one
    topic that is left."""
    assert weir("metadata", "verify", log).stdout.endswith(": no faults\n")
    assert re.search(r"partition orders-0: leader [12] -> [12] ", weir("metadata", "blame", log, "orders-0").stdout)
    assert [topic["name"] for topic in json.loads(weir("metadata", "at", log, "--json").stdout)["topics"]] == ["orders"]


def test_running_controller_shows_what_its_files_have(controller):
    """`weir metadata` shows the same whether it reads a running Kafka controller, which sends its newest snapshot first, or that
    controller's files."""
    address = ["--bootstrap-controller", controller.controller_address]
    assert len(weir("metadata", "diff", controller.data / "__cluster_metadata-0", *address).stdout.splitlines()) == 2  # only the headings
    verified = weir("metadata", "verify", *address).stdout
    assert ", 1 snapshots;" in verified and verified.endswith(": no faults\n")
    assert weir("metadata", "dump", *address).stdout.split()[4] == "SnapshotHeader"


def test_listener_of_a_broker_is_refused(controller):
    assert "isn't a controller's listener" in weir("metadata", "at", "--bootstrap-controller", controller.bootstrap, code=1).stderr
