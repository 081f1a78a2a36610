"""On one node of weir, weir's commands print what Kafka's tools print. Each line runs twice in a row: with Kafka's tool, then with weir."""
import json
import struct
import time

import pytest

from harness import clients, kafka, wire
from harness.node import weir
from harness.process import run
from harness.wait import LIMIT
from interop.command_lines import CLASSES, KafkaTools, compare_outputs, lines_of

pytestmark = pytest.mark.java

# {own} is a separate topic for each of the two tools, because the command changes it permanently.
LINES = {"topics": """
topics --create --topic {own} --partitions 2
topics --create --topic t --if-not-exists
topics --list --exclude-internal --topic t
topics --describe --topic t
topics --describe --topics-with-overrides --topic t
topics --describe --unavailable-partitions --topic t
topics --describe --under-replicated-partitions
""", "configs": """
configs --alter --topic t --add-config retention.ms=-1,cleanup.policy=[compact,delete]
configs --describe --topic t
configs --describe --entity-type topics --entity-name t
configs --describe --all --topic t
configs --describe --all --broker 1
configs --alter --entity-type brokers --entity-default --add-config log.cleaner.threads=1
configs --describe --entity-type brokers --entity-default
configs --describe --entity-type brokers --entity-name 1
""", "quotas": """
configs --alter --entity-type users --entity-name al --entity-type clients --entity-default --add-config producer_byte_rate=10485760
configs --alter --entity-type clients --entity-default --add-config request_percentage=12.5
configs --alter --ip 10.0.0.7 --add-config connection_creation_rate=20
configs --describe --entity-type clients --entity-default
configs --describe --entity-type users --entity-type clients
configs --describe --entity-type ips
""", "offsets": """
get-offsets --topic t
get-offsets --topic t --time earliest
get-offsets --topic-partitions t:0,t:1 --time -1
get-offsets --topic t --partitions 0 --time max-timestamp
log-dirs --describe --topic-list t
log-dirs --describe --topic-list t --broker-list 1
delete-records --offset-json-file offsets.json
get-offsets --topic t --time -2
""", "groups": """
consumer-groups --reset-offsets --group a --topic t --to-latest --execute
consumer-groups --reset-offsets --group a --topic t:0 --to-offset 2 --execute
consumer-groups --reset-offsets --group a --group group-whose-name-is-long --topic t --to-earliest --execute --export
consumer-groups --reset-offsets --group a --all-topics --shift-by 1 --dry-run
consumer-groups --reset-offsets --group a --topic t --by-duration PT1H --dry-run --export
consumer-groups --reset-offsets --group a --topic t --to-datetime 2026-01-01T00:00:00.000 --dry-run
consumer-groups --reset-offsets --all-groups --all-topics --to-current --dry-run --export
consumer-groups --reset-offsets --group a --from-file offsets.csv --execute
consumer-groups --list
consumer-groups --list --state --type
consumer-groups --list --state empty,stable
consumer-groups --describe --group a
consumer-groups --describe --all-groups --verbose
consumer-groups --describe --all-groups --members --verbose
consumer-groups --describe --all-groups --state --verbose
groups --list
groups --list --consumer
consumer-groups --delete-offsets --group a --topic t:0
consumer-groups --validate-regex a.*
""", "elections": """
leader-election --election-type preferred --topic t --partition 0
leader-election --election-type UNCLEAN --path-to-json-file offsets.json
leader-election --election-type preferred --all-topic-partitions
""", "transactions": """
transactions forceTerminateTransaction --transactionalId x
transactions list --transactional-id-pattern x.*
transactions describe --transactional-id x
transactions describe --transactional-id nobody
transactions describe-producers --topic t --partition 0
""", "versions": """
broker-api-versions
"""}
HANGING_TRANSACTION = """
transactions find-hanging --topic {own}
transactions abort --topic {own} --partition 0 --start-offset 0
transactions abort --topic {own} --partition 0 --start-offset 0
transactions find-hanging --topic {own}
"""
FORMATS = ["", "print.key=true", "print.timestamp=true", "print.key=true key.separator=|", "print.headers=true",
           "print.headers=true headers.separator=; print.key=true", "print.offset=true print.partition=true",
           "print.value=false print.key=true", "line.separator=/ print.key=true", "print.key=true null.literal=NONE",
           "print.timestamp=true print.key=true print.offset=true print.partition=true print.headers=true"]


class WeirCommands(KafkaTools):
    """weir's commands by their own names."""

    def execute(self, script, words):
        return weir({"broker-api-versions": "api-versions", "console-consumer": "consume"}.get(script, script), *words, code=None)


@pytest.fixture
def compare(node, kafka_tools, tmp_path):
    return lambda lines: compare_outputs(KafkaTools(kafka_tools, tmp_path), WeirCommands(None, tmp_path), lines, node.bootstrap)


@pytest.mark.parametrize("subject", LINES)
def test_administration(subject, node, compare, tmp_path):
    """Kafka's tools and weir's commands print the same for a node with one topic that has three records of an idempotent producer."""
    (tmp_path / "offsets.json").write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": 2}]}))
    (tmp_path / "offsets.csv").write_text("t,0,1\n")
    clients.create_topic(node, "t", config={"retention.ms": "-1"})
    producer = clients.producer(node, {"enable.idempotence": True})
    for value in "abc":
        producer.produce("t", value)
    assert producer.flush(LIMIT) == 0
    lines = lines_of(LINES[subject])
    for line, output in zip(lines, compare(lines)):
        assert output.endswith("exit code 0") or "nobody" in line, line


def test_hanging_transaction(node, compare):
    """Kafka's tool and weir's both find and abort a transaction that no coordinator knows. Creating it requires disabling transaction
    verification."""
    node.weir("configs", "--alter", "--broker-defaults", "--add-config", "transaction.partition.verification.enable=false")
    began, transactional, producer_id = int(time.time() - 20 * 60) * 1000, 0x10, 424242
    tail = struct.pack(">hiqqqhii", transactional, 0, began, began, producer_id, 0, 0, 1) + wire.record(0, b"value")
    batch = struct.pack(">qiibI", 0, 9 + len(tail), 0, 2, wire.crc32c(tail)) + tail
    for topic in ("own-1", "own-2"):
        clients.create_topic(node, topic)
        body = wire.text("gone") + struct.pack(">hii", -1, 5000, 1) + wire.text(topic) + struct.pack(">iii", 1, 0, len(batch)) + batch
        with wire.Connection(node.bootstrap) as connection:
            assert wire.produce_error(connection.exchange(wire.request(wire.PRODUCE, 7, body))) == (0, 0)
    node.weir("configs", "--alter", "--broker-defaults", "--delete-config", "transaction.partition.verification.enable")
    before, *_, after = compare(lines_of(HANGING_TRANSACTION))
    assert str(producer_id) in before and str(producer_id) not in after


@pytest.mark.parametrize("producer", ["java", "weir"])
def test_console_clients(producer, node, compare):
    """Both console consumers print the same for the records of either console producer, with all options for the format."""
    records = "h:1,g:\tkey0\tvalue 0\nh:x\tk\té€😀\na:b\t\tempty key\na:b\tk\t\n"
    words = ["--topic", "t", "--reader-property", "parse.key=true", "--reader-property", "parse.headers=true"]
    clients.create_topic(node, "t")
    if producer == "weir":
        node.weir("produce", *words, input=records)
    else:  # it reads standard input, so it needs a process of its own
        command = kafka.java(kafka.class_path(kafka.SERVER), CLASSES["console-producer"])
        run(*command, "--bootstrap-server", node.bootstrap, *words, input=records)
    outputs = compare(["console-consumer --topic t --partition 0 --offset earliest --max-messages 4"
                       + "".join(f" --formatter-property {option}" for option in options.split()) for options in FORMATS])
    assert outputs[FORMATS.index("print.key=true")] == "key0\tvalue 0\nk\té€😀\n\tempty key\nk\t\nexit code 0"
