#!/usr/bin/python3
"""Writes VERSION.tar.xz: two small data directories of the present version, and what clients see in them. Run it once for each release.

The node of the directory `stopped` was shut down, and that of `killed` was killed."""
import json
import shutil
import sys
import tarfile
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from confluent_kafka import TopicPartition

from harness import clients
from harness.node import Node, weir
from harness.wait import LIMIT, until

HERE = Path(__file__).parent
ENDINGS = ["stopped", "killed"]
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
# Nothing expires, however old the archive is.
SETTINGS = ["log.retention.ms=-1", "offsets.retention.minutes=100000000", "offsets.topic.num.partitions=2",
            "transaction.state.log.num.partitions=2", "group.initial.rebalance.delay.ms=0", "super.users=User:ANONYMOUS",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"]
# These give a small directory snapshots, several segments and compacted ones.
WHILE_WRITING = ["metadata.log.max.record.bytes.between.snapshots=1024", "log.cleaner.backoff.ms=100", "log.segment.delete.delay.ms=0"]


def records_of(node, topic, partition):
    """The committed records, each as [offset, timestamp, key, value, headers]."""
    consumer, found = clients.consumer(node, {"isolation.level": "read_committed"}), []
    consumer.assign([TopicPartition(topic, partition, -2)])
    while not (message := consumer.poll(LIMIT)).error():
        texts = [part and part.decode() for part in (message.key(), message.value())]
        found.append([message.offset(), message.timestamp()[1], *texts, [[k, v.decode()] for k, v in message.headers() or []]])
    consumer.close()
    return found


def observe(node):
    """What clients see of a node. The outputs of the commands have Kafka's format, so they stay the same from version to version."""
    topics = {name: topic for name, topic in clients.topics(node).items() if not name.startswith("__")}
    seen = {f"{name}-{index}": records_of(node, name, index) for name, topic in topics.items() for index in topic.partitions}
    for command, *words in (["topics", "--describe", "--exclude-internal"], ["acls", "--list"], ["cluster", "cluster-id"],
                            ["configs", "--describe", "--entity-type", "users"]):
        seen[command] = node.weir(command, *words).stdout
    group = clients.consumer(node, {"group.id": "billing"})
    seen["offsets"] = [place.offset for place in group.committed([TopicPartition("orders", i) for i in range(2)], LIMIT)]
    group.close()
    return seen


def write_in_transactions(node, outcomes):
    producer = clients.producer(node, {"transactional.id": "payer"})
    producer.init_transactions(LIMIT)
    for outcome in outcomes:
        producer.begin_transaction()
        producer.produce("payments", outcome, partition=0)
        producer.flush(LIMIT)
        (producer.abort_transaction if outcome == "aborted" else producer.commit_transaction)(LIMIT)


def fill(node):
    clients.create_topic(node, "deleted")
    clients.create_topic(node, "orders", 2, config={"index.interval.bytes": "64", "segment.ms": "1"})
    clients.create_topic(node, "prices", config={"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
    clients.create_topic(node, "payments")
    node.weir("topics", "--delete", "--topic", "deleted")
    for codec in CODECS:
        producer = clients.producer(node, {"compression.type": codec, "enable.idempotence": True})
        for number in range(8):
            producer.produce("orders", f"{codec} " * 20, f"order {number}", number % 2, headers={"codec": codec})
        producer.produce("prices", codec, "tea")
        producer.flush(LIMIT)
    until("prices is compacted", lambda: len(records_of(node, "prices", 0)) == 2)
    deletion = node.dir / "deletion.json"
    deletion.write_text(json.dumps({"version": 1, "partitions": [{"topic": "orders", "partition": 1, "offset": 5}]}))
    node.weir("delete-records", "--offset-json-file", deletion)
    write_in_transactions(node, ["committed", "aborted", "committed"])
    node.weir("consume", "--topic", "orders", "--group", "billing", "--from-beginning", "--max-messages", 35)
    node.weir("acls", "--add", "--allow-principal", "User:billing", "--consumer", "--topic", "orders", "--group", "billing")
    for setting in "SCRAM-SHA-512=[password=secret]", "producer_byte_rate=1000000":
        node.weir("configs", "--alter", "--entity-type", "users", "--entity-name", "billing", "--add-config", setting)


def main(directory):
    node = Node(directory / "node", SETTINGS + WHILE_WRITING).start()
    fill(node)
    node.stop()
    node.settings = SETTINGS
    content = directory / "content"
    content.mkdir()
    for ending in ENDINGS:
        write_in_transactions(node.start(), [f"before the node was {ending}"])
        (content / f"{ending}.json").write_text(json.dumps(observe(node)))
        node.kill() if ending == "killed" else node.stop()
        shutil.copytree(node.data, content / ending)
    with tarfile.open(HERE / f"{weir('--version').stdout.split()[1]}.tar.xz", "w:xz") as archive:
        archive.add(content, ".")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        main(Path(scratch))
