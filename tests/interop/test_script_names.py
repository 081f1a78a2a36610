"""Run under the names of Kafka's scripts against weir, weir's commands print what Kafka's tools print against Kafka."""
import json
import re
import time
from pathlib import Path

from harness import clients
from harness.wait import LIMIT
from interop.command_lines import (KafkaTools, WeirScripts, add_case, lines_of, normalize, single_node, wait_metadata_applied,
                                   without_stack_frames)

LINES = lines_of(Path(__file__).with_name("script_names.txt").read_text())


def write_files(directory):
    partitions = [{"topic": "test-a", "partition": p} for p in (0, 1)]
    (directory / "plan.json").write_text(json.dumps({"version": 1, "partitions": [{**p, "replicas": [1]} for p in partitions]}))
    (directory / "topics.json").write_text(json.dumps({"version": 1, "topics": [{"topic": "test-a"}]}))
    (directory / "offsets.json").write_text(json.dumps({"version": 1, "partitions": [{**p, "offset": 1} for p in partitions]}))
    (directory / "offsets.csv").write_text("test-a,0,1\ntest-a,1,0\n")


def fill(node):
    """Creates two topics and a group. Each record is its own batch, with a timestamp at least half an hour before or after the test."""
    for topic, partitions in (("test-a", 3), ("test-b", 1)):
        clients.create_topic(node, topic, partitions, config={"retention.ms": "-1"})
    producer = clients.producer(node, {"enable.idempotence": True})
    for partition, minutes in ((0, -30), (0, 50), (1, -40), (1, -35), (1, -30), (1, 50)):
        producer.produce("test-a", "value", "key", partition, timestamp=int(time.time() + 60 * minutes) * 1000)
        assert producer.flush(LIMIT) == 0
    node.weir("consumer-groups", "--reset-offsets", "--group", "test-g", "--topic", "test-a", "--to-earliest", "--execute")


def in_fixed_order(text):
    """Sorts the two lists whose order differs between runs of Kafka: a user's SCRAM credentials, and the partitions of delete-records."""
    text = re.sub(r"(?<= are )SCRAM-.*", lambda found: ", ".join(sorted(found[0].split(", "))), text)
    return re.sub(r"(?m)(^partition: .*\n)+", lambda found: "".join(sorted(found[0].splitlines(keepends=True))), text)


def test_output_and_exit_code(program, recording, request, tmp_path):
    """Each line of script_names.txt has the standard output and the exit code that it has with Kafka. Standard error is left out,
    because weir words its error messages in its own way."""
    tools = KafkaTools(request.getfixturevalue("kafka_tools"), tmp_path) if program.name == "kafka" else WeirScripts(tmp_path)
    node = single_node(program, tmp_path).start()
    write_files(tmp_path)
    fill(node)
    cases = {}
    for line in LINES:
        if program.name == "kafka":  # a node of weir shows a change as soon as it has acknowledged it
            wait_metadata_applied(node.bootstrap)
        done = tools(line, node.bootstrap)
        add_case(cases, line, in_fixed_order(normalize(without_stack_frames(done.stdout), [node])) + f"exit code {done.returncode}")
    node.stop()
    recording.check(cases)


def test_commands_that_kafka_lacks(program, tmp_path):
    """weir's own commands also work on Kafka."""
    node = single_node(program, tmp_path).start()
    fill(node)
    (tmp_path / "topics.json").write_text(node.weir("topics", "--describe", "--json", "--topic", "test-a").stdout)
    status = node.weir("status", code=None)
    assert status.stdout and status.returncode in (0, 1, 2), status  # these codes say how healthy the cluster is
    for line in ("check --num-records 2000", "reassign-partitions --balance --dry-run", f"apply {tmp_path}/topics.json --dry-run",
                 "e2e-latency --topic test-a --num-records 10 --producer-acks all --record-size 10", "cluster cluster-id"):
        assert node.weir(*line.split()).stdout
