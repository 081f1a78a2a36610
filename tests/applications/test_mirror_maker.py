"""MirrorMaker 2 moves topics and a group from Apache Kafka to weir, with the settings and the commands of docs/from-hosted-kafka.md."""
import re

import pytest

from clients.workload import ROUNDS, Numbers, TopicReader, kill_each_broker
from harness import ROOT, clients, kafka
from harness.certificates import Authority
from harness.ports import free_port
from harness.terminal import Terminal, examples
from harness.wait import LIMIT, until

TOPIC, GROUP, PARTITIONS, BATCH = "orders", "billing", 4, 1000
# Shortens MirrorMaker's intervals, so that the test needn't wait for minutes.
SHORT_INTERVALS = """\
plugin.discovery=service_load
weir.offset.flush.interval.ms=1000
refresh.topics.interval.seconds=1
refresh.groups.interval.seconds=1
sync.topic.configs.interval.seconds=1
emit.checkpoints.interval.seconds=1
sync.group.offsets.interval.seconds=1
"""

pytestmark = [pytest.mark.soak, pytest.mark.kafka, pytest.mark.needs("openssl")]


def start_hosted_kafka(directory, authority):
    """Returns Kafka, and the address at which the user `mirror` logs in over TLS. That user has only the rights that the page names. The
    test's own clients use another listener, as super users."""
    source, port = kafka.program.node(directory), free_port()
    source.settings += [
        f"listeners=PLAINTEXT://{source.bootstrap},CONTROLLER://{source.controller_address},SASL_SSL://127.0.0.1:{port}",
        "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL",
        "ssl.keystore.type=PEM", f"ssl.keystore.location={authority.issue('kafka')}", "sasl.enabled.mechanisms=PLAIN",
        'listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_mirror="SECRET";',
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]
    source.start()
    for rights in ("--topic", "*", "--operation", "Read", "--operation", "DescribeConfigs"), ("--group", "*", "--operation", "Describe"):
        source.weir("acls", "--add", "--allow-principal", "User:mirror", *rights)
    return source, f"127.0.0.1:{port}"


class Reader:
    """Follows the page. The weir cluster needs no login, so its client.properties has only the protocol."""

    def __init__(self, directory, hosted_address, authority, cluster):
        release = kafka.stand_in_release(directory / "release", f"connect-{kafka.VERSION}")
        self.page = (ROOT / "docs/from-hosted-kafka.md").read_text().replace("/opt/kafka", str(release))
        self.page = self.page.replace("kafka.example:9092", hosted_address).replace("weir.example:9092", cluster.bootstrap)
        self.terminal = Terminal(directory, self.page, cluster, {"LOG4J_LEVEL": "INFO"}, kafka.program.stop_code)
        for name, more in {"hosted": f"ssl.truststore.type=PEM\nssl.truststore.location={authority.file}\n", "mm2": SHORT_INTERVALS,
                           "client": "security.protocol=PLAINTEXT\n"}.items():
            with open(directory / f"{name}.properties", "a") as file:
                file.write(more)

    def follow(self, heading):
        for command, shown in examples(re.search(rf"(?ms)^## {heading}\n(.*?)^## ", self.page)[1]):
            self.terminal.type(command, shown, repeat=command.startswith(("weir", "diff")))


def consume_in_group(brokers, count):
    lines = brokers.weir("consume", "--topic", TOPIC, "--group", GROUP, "--from-beginning", "--max-messages", count).stdout
    return sorted(map(int, lines.split()))


def end_offsets(brokers):
    return sorted(brokers.weir("get-offsets", "--topic", TOPIC).stdout.split())


def committed_offsets(brokers):
    lines = brokers.weir("consumer-groups", "--describe", "--group", GROUP).stdout.splitlines()
    return sorted(line.split()[1:4] for line in lines if line.startswith(GROUP))


def write_two_transactions(brokers, topic):
    clients.create_topic(brokers, topic)
    producer = clients.producer(brokers, {"transactional.id": topic})
    producer.init_transactions(LIMIT)
    for value, end in ("aborted", producer.abort_transaction), ("committed", producer.commit_transaction):
        producer.begin_transaction()
        producer.produce(topic, value)
        producer.flush(LIMIT)
        end(LIMIT)


@pytest.mark.parametrize("rounds", ROUNDS)
def test_records_settings_and_offsets_arrive(cluster, tmp_path, rounds):
    """Each weir broker is killed while MirrorMaker 2 copies topics from Kafka. Afterwards weir has the committed records and the settings,
    and a consumer group continues on weir where it stopped on Kafka."""
    authority = Authority(tmp_path / "authority")
    source, hosted_address = start_hosted_kafka(tmp_path / "kafka", authority)
    clients.create_topic(source, TOPIC, PARTITIONS, config={"retention.ms": "7000000", "local.retention.ms": "6000000"})
    numbers, reader = Numbers(source, TOPIC, BATCH), Reader(tmp_path, hosted_address, authority, cluster)
    numbers.write()
    consume_in_group(source, BATCH)
    reader.follow("Log in at the hosted cluster")
    write_two_transactions(source, "payments")
    clients.create_topic(source, "_schemas")

    def wait_equal(query):
        until(f"{query.__name__} are Kafka's", lambda: query(cluster) == query(source), state=lambda: (query(cluster), query(source)))

    reader.follow("Start MirrorMaker")
    until("weir has the topics", lambda: {TOPIC, "payments"} <= set(cluster.weir("topics", "--list").stdout.split()))
    until("weir has the group", lambda: GROUP in cluster.weir("consumer-groups", "--list").stdout.split())
    wait_equal(committed_offsets)
    reader.follow("Check how far the copy is")
    payments = TopicReader(cluster, "payments", 1)
    assert payments.read_until("a record arrives", payments.distinct_values).values() == [["committed"]]
    kill_each_broker(cluster, numbers.write, lambda: wait_equal(end_offsets), rounds)
    consume_in_group(source, numbers.count - BATCH)
    wait_equal(committed_offsets)
    reader.follow("Move the applications")

    assert TopicReader(cluster, TOPIC, PARTITIONS).read_to_end().records == TopicReader(source, TOPIC, PARTITIONS).read_to_end().records
    settings = cluster.weir("topics", "--describe", "--topic", TOPIC).stdout
    assert "retention.ms=7000000" in settings and "local.retention.ms" not in settings
    assert "_schemas" not in cluster.weir("topics", "--list").stdout.split()
    moved, numbers.brokers = numbers.count, cluster
    numbers.write()
    assert consume_in_group(cluster, BATCH) == list(range(moved, numbers.count))
