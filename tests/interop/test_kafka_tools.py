"""Kafka's command-line tools print the same output for a weir node as for a Kafka node."""
import json

import pytest

from harness import clients
from harness.wait import LIMIT
from interop.command_lines import KafkaTools, add_case, lines_of, normalize, single_node, transcript, wait_metadata_applied, write_plan

pytestmark = pytest.mark.java

LINES = lines_of("""
topics --create --topic a --partitions 3 --replication-factor 1 --config retention.ms=-1 --config cleanup.policy=compact,delete
topics --create --topic a
topics --create --topic b --config retention.ms=x
topics --alter --topic a --partitions 5
topics --alter --topic a --partitions 2
topics --describe --topic a
topics --list --exclude-internal --topic a.*

configs --alter --topic a --add-config max.message.bytes=100000,compression.type=zstd --delete-config retention.ms
configs --describe --topic a
configs --describe --all --topic a

get-offsets --topic-partitions records-.*:0
get-offsets --topic-partitions records-.*:0 --time -3
get-offsets --topic-partitions records-.*:0 --time 1700000021000

consumer-groups --reset-offsets --group g --topic a --to-earliest --execute
consumer-groups --reset-offsets --group g --topic a:1 --shift-by 5 --execute
consumer-groups --describe --group g --verbose
consumer-groups --describe --group g --state --verbose
consumer-groups --describe --group nobody
consumer-groups --delete-offsets --group g --topic a:0 --topic nobody
consumer-groups --delete --group g
consumer-groups --delete --group g

leader-election --election-type preferred --topic a --partition 0
leader-election --election-type unclean --topic a --partition 1
leader-election --election-type preferred --topic a --partition 99
leader-election --election-type preferred --all-topic-partitions

reassign-partitions --generate --topics-to-move-json-file topics.json --broker-list 1
reassign-partitions --list
reassign-partitions --execute --reassignment-json-file plan.json
reassign-partitions --verify --reassignment-json-file plan.json
reassign-partitions --execute --throttle 1000000 --reassignment-json-file plan.json
reassign-partitions --verify --reassignment-json-file plan.json
reassign-partitions --cancel --reassignment-json-file plan.json

features upgrade --feature bogus.version=1
features upgrade --feature metadata.version=99
features downgrade --metadata 3.5-IV2
features downgrade --unsafe --metadata 3.5-IV2
features downgrade --feature metadata.version=33
features upgrade --feature metadata.version=29
features upgrade --feature metadata.version=33
features upgrade --dry-run --feature eligible.leader.replicas.version=1
features describe

metadata-quorum describe --status
metadata-quorum describe --replication
cluster unregister --id 99

topics --delete --topic a
topics --delete --topic a
""")


def write_records(node):
    """A topic for each codec, with 40 records in batches of 8. Time steps back at every tenth record, so the last isn't the latest."""
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        clients.create_topic(node, f"records-{codec}", config={"retention.ms": "-1"})
        producer = clients.producer(node, {"compression.type": codec, "batch.num.messages": 8, "enable.idempotence": True})
        for i in range(40):
            producer.produce(f"records-{codec}", f"value {i} " * 20, timestamp=1_700_000_000_000 + i * 1000 - (4500 if i % 10 == 9 else 0))
        assert producer.flush(LIMIT) == 0


def test_single_node(program, recording, kafka_tools, tmp_path):
    """Each command line of Kafka's tools has the same output and exit code against one weir node as against one Kafka node."""
    tools, node = KafkaTools(kafka_tools, tmp_path), single_node(program, tmp_path).start()
    (tmp_path / "topics.json").write_text(json.dumps({"version": 1, "topics": [{"topic": "a"}]}))
    write_plan(tmp_path / "plan.json", "a", [1])
    write_records(node)
    cases = {}
    for line in LINES:
        if program.name == "kafka":  # a node of weir shows a change as soon as it has acknowledged it
            wait_metadata_applied(node.bootstrap)
        add_case(cases, line, normalize(transcript(tools(line, node.bootstrap)), [node]))
    node.stop()
    recording.check(cases)
