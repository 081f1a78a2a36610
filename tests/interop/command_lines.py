"""Runs lines such as `topics --list` with Kafka's tools or with weir's commands, and collects what they print."""
import itertools
import json
import re
import struct

from harness import wire
from harness.cluster import Cluster
from harness.kafka import SINGLE_NODE
from harness.node import COMBINED, WEIR
from harness.process import run
from harness.recording import difference, render
from harness.wait import until

# The name of Kafka's script, without "kafka-" and ".sh" -> the class that it runs.
CLASSES = {
    "acls": "org.apache.kafka.tools.AclCommand",
    "broker-api-versions": "org.apache.kafka.tools.BrokerApiVersionsCommand",
    "client-metrics": "org.apache.kafka.tools.ClientMetricsCommand",
    "cluster": "org.apache.kafka.tools.ClusterTool",
    "configs": "org.apache.kafka.tools.ConfigCommand",
    "console-consumer": "org.apache.kafka.tools.consumer.ConsoleConsumer",
    "console-producer": "org.apache.kafka.tools.ConsoleProducer",
    "console-share-consumer": "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
    "consumer-groups": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
    "delegation-tokens": "org.apache.kafka.tools.DelegationTokenCommand",
    "delete-records": "org.apache.kafka.tools.DeleteRecordsCommand",
    "dump-log": "org.apache.kafka.tools.DumpLogSegments",
    "features": "org.apache.kafka.tools.FeatureCommand",
    "get-offsets": "org.apache.kafka.tools.GetOffsetShell",
    "groups": "org.apache.kafka.tools.GroupsCommand",
    "leader-election": "org.apache.kafka.tools.LeaderElectionCommand",
    "log-dirs": "org.apache.kafka.tools.LogDirsCommand",
    "metadata-quorum": "org.apache.kafka.tools.MetadataQuorumCommand",
    "reassign-partitions": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
    "share-groups": "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
    "storage": "kafka.tools.StorageTool",
    "topics": "org.apache.kafka.tools.TopicCommand",
    "transactions": "org.apache.kafka.tools.TransactionsCommand",
}
# Kafka's defaults are too short for several JVMs on a busy machine.
SLOW_JVMS = ["controller.quorum.fetch.timeout.ms=20000", "initial.broker.registration.timeout.ms=600000"]
DESCRIBE_CONFIGS, INCREMENTAL_ALTER_CONFIGS, GROUP_RESOURCE = 32, 44, 32


class KafkaTools:
    """Kafka's tools. A word that ends with .json, .csv or .properties names a file in `directory`."""

    def __init__(self, kafka_tools, directory):
        self.kafka_tools, self.dir = kafka_tools, directory

    def __call__(self, line, address, option="--bootstrap-server"):
        """The result is like that of subprocess.run()."""
        script, *words = [str(self.dir / word) if word.endswith((".json", ".csv", ".properties")) else word for word in line.split()]
        position = 1 if script == "cluster" else 0  # only kafka-cluster.sh wants the address after its subcommand
        return self.execute(script, [*words[:position], option, address, *words[position:]])

    def execute(self, script, words):
        return self.kafka_tools(CLASSES[script], *words)

    def output(self, line, address):
        """The standard output of a line that must succeed."""
        done = self(line, address)
        assert done.returncode == 0, f"{line}: {done.stdout}{done.stderr}"
        return done.stdout

    def wait_unfenced(self, address, count):
        until(f"{count} brokers aren't fenced", lambda: self("cluster list-endpoints", address).stdout.count("127.0.0.1") == count)


class WeirScripts(KafkaTools):
    """weir, called by the names of Kafka's scripts."""

    def __init__(self, directory):
        super().__init__(None, directory)
        for script in CLASSES:
            (directory / f"kafka-{script}.sh").symlink_to(WEIR)

    def execute(self, script, words):
        return run(self.dir / f"kafka-{script}.sh", *words, code=None)


def single_node(program, directory):
    """A node of weir or Kafka with the same server.properties, so that the tools' output is comparable."""
    return Cluster(directory, [COMBINED], SINGLE_NODE, program).nodes[0]


def write_plan(path, topic, replicas):
    """A file for reassign-partitions that moves partition 0."""
    path.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "replicas": replicas}]}))


def lines_of(text):
    """The lines that are neither empty nor comments."""
    return [line for line in text.splitlines() if line and not line.startswith("#")]


def add_case(cases, name, text):
    """Adds a case. If the command line has run before, a number is added to its name."""
    names = itertools.chain([name], (f"{name} ({n})" for n in itertools.count(2)))
    cases[next(name for name in names if name not in cases)] = text


def compare_outputs(theirs, ours, lines, address):
    """Runs each line with Kafka's tool and then with weir's. Fails unless both have the same standard output and exit code, and returns
    these. {own} in a line is a different name for each of the two."""
    def printed(tools, line, own):
        done = tools(line.format(own=own), address)
        text = re.sub(r"(?m)(?<=\t)2\d(?= *\t$)", "2N", done.stdout) if "find-hanging" in line else done.stdout  # the age varies
        return f"{text.replace(own, 'own') if '{own}' in line else text}exit code {done.returncode}"

    outputs, wrong = [], {}
    for line in lines:
        outputs.append(printed(theirs, line, "own-1"))
        if differing := difference(outputs[-1], printed(ours, line, "own-2")):
            add_case(wrong, line, differing)
    assert not wrong, f"- Kafka's tool, + weir\n{render(wrong)}"
    return outputs


def without_stack_frames(text):
    return re.sub(r"(?m)^\t(at .*|\.\.\. \d+ more)\n", "", text)


def transcript(done):
    """Both outputs and the exit code. Of a Java stack trace only the exceptions and their messages are kept."""
    errors = "".join(f"stderr: {line}\n" for line in without_stack_frames(done.stderr).splitlines())
    return f"{without_stack_frames(done.stdout)}{errors}exit code {done.returncode}"


def sort_list(text, before, item):
    """Sorts the items of each list in brackets. `before` and `item` are regular expressions."""
    return re.sub(rf"({before})\[(.*)\]", lambda m: f"{m[1]}[{', '.join(sorted(re.findall(item, m[2])))}]", text)


def mask_column(text, heading, mask):
    """Replaces the cells below a heading, in a table whose columns are separated by tabs."""
    rows = [line.split("\t") for line in text.split("\n")]
    column = None
    for row in rows:
        if column is not None and column < len(row) - 1:
            row[column] = re.sub(r"-?\d+", mask, row[column].rstrip()).ljust(len(row[column]))
        elif heading in (cells := [cell.strip() for cell in row]):
            column = cells.index(heading)
    return "\n".join("\t".join(row) for row in rows)


def directory_id(node):
    return re.search(r"directory\.id=(\S+)", (node.data / "meta.properties").read_text())[1]


def normalize(text, nodes):
    """Replaces what differs between two runs of Kafka: ports, directories, random ids, times, and offsets of the metadata log."""
    for number, node in enumerate(nodes, 1):
        text = text.replace(str(node.data), f"DATA{number}").replace(directory_id(node), "DIRECTORY".ljust(22, "_"))
        text = re.sub(rf"\b{node.port}\b", f"PORT{number}", text)
        text = re.sub(rf"\b{node.controller_port}\b", f"CTRL{number}", text)
    text = re.sub(r"TopicId: [\w-]{22}", "TopicId: ID", text)
    text = re.sub(r"(?m) Epoch: \d+$", " Epoch: N", text)
    text = re.sub(r"(?m)^((?:LeaderEpoch|HighWatermark|MaxFollowerLag|MaxFollowerLagTimeMs): +)-?\d+$", r"\1N", text)
    for heading, mask in (("LogEndOffset", "N"), ("Lag", "N"), ("LastFetchTimestamp", "TIME"), ("LastCaughtUpTimestamp", "TIME"),
                          ("LastTimestamp", "TIME")):
        text = mask_column(text, heading, mask)
    return text


_marks = itertools.count(45001)


def wait_metadata_applied(*addresses):
    """Waits until each of these listeners shows all changes of the metadata that have been acknowledged. The first must be a broker's.

    Nodes apply changes in order, so this changes a setting of a group that no test looks at, and waits for that. It does so twice, because
    Kafka shows a batch of changes a moment before it has acted on them."""
    group, name = struct.pack(">ib", 1, GROUP_RESOURCE) + wire.text("barrier"), wire.text("consumer.session.timeout.ms")
    for _ in range(2):
        value = wire.text(str(next(_marks)))
        with wire.Connection(addresses[0]) as broker:
            response = broker.exchange(wire.request(INCREMENTAL_ALTER_CONFIGS, 0,
                                                    group + struct.pack(">i", 1) + name + b"\0" + value + b"\0"))
        assert response[12:14] == b"\0\0", response
        describe = wire.request(DESCRIBE_CONFIGS, 1, group + struct.pack(">i", 1) + name + b"\0")
        for address in addresses:
            with wire.Connection(address) as node:
                until(f"{address} has applied the metadata", lambda: name + value in node.exchange(describe),
                      state=lambda: node.exchange(describe))
