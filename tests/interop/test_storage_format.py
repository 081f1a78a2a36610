"""`weir storage format` accepts, refuses and prints what kafka-storage.sh does, and writes the same file with the first voters."""
import re

import pytest

from harness.cluster import Cluster
from harness.node import CLUSTER_ID, CONTROLLER, machine_name
from interop.command_lines import CLASSES, KafkaTools, WeirScripts, without_stack_frames

pytestmark = pytest.mark.java

# Nothing listens on these ports.
DYNAMIC = "controller.quorum.bootstrap.servers=127.0.0.1:29393"
NODES = {
    "dynamic": ["process.roles=controller", "listeners=CONTROLLER://127.0.0.1:29393", DYNAMIC],
    "any address": ["process.roles=controller", "listeners=CONTROLLER://:29393", DYNAMIC],
    "static": ["process.roles=controller", "listeners=CONTROLLER://127.0.0.1:29393", "controller.quorum.voters=1@127.0.0.1:29393"],
    "broker": ["process.roles=broker", "listeners=PLAINTEXT://127.0.0.1:29392", DYNAMIC],
}
A, B = "JEXY6aqzQY-32P5TStzaFg", "MvDxzVmcRsaTz33bUuRU6A"
ONE, TWO, OTHER = f"1@127.0.0.1:29393:{A}", f"2@localhost:29394:{B}", f"2@127.0.0.1:29393:{A}"
# The kind of node -> the arguments besides the cluster's id and the settings.
ARGUMENTS = {
    "dynamic": ["", "-s", "-N", f"-I {ONE}", f"-I {ONE},{TWO}", f"-I {OTHER}", "-s -N", f"-N -I {ONE}", f"-I {ONE},{ONE}",
                "-I 1@127.0.0.1:29393", f"-I 1:2:{A}", f"-I 1@h:x:{A}", f"-I x@h:1:{A}", "-I 1@h:1:x", f"-I 1@[::1:1:{A}",
                f"-I 1@h:70000:{A}", "-I ,", "-s --feature kraft.version=0", "-s --feature kraft.version=1", "-s --feature kraft.version=2",
                "-N --feature kraft.version=0", "-N --feature kraft.version=1", "-s --release-version 3.7"],
    "any address": ["-s"],
    "static": ["", "-N", "-s", f"-I {ONE}", "--feature kraft.version=0", "--feature kraft.version=1"],
    "broker": ["", "-N", "-s", f"-I {ONE}"],
}


def error_message(stderr):
    """The message without what each program puts around it: weir's name, or Java's exceptions and the usage, whose lines are wrapped."""
    text = re.sub(r"(?m)^Caused by: .*\n|^[\w.]+Exception: |^weir: ", "", without_stack_frames(stderr))
    return " ".join(re.sub(r"(?s)^usage:.*error:", "", text).split())


def first_voters(kafka_tools, data):
    """The snapshot with the first voters as Kafka's tool reads it. A directory id that the command line doesn't name is random."""
    lines = []
    for path in data.glob("__cluster_metadata-0/*.checkpoint"):
        dump = kafka_tools(CLASSES["dump-log"], "--cluster-metadata-decoder", "--files", path)
        assert dump.returncode == 0, dump
        lines += [f"{path.name}: {record}\n" for record in re.findall(r"SnapshotHeader|SnapshotFooter|KRaftV\w+ \{.*\}", dump.stdout)]
    return re.sub(rf'"(?!{A}|{B})[\w-]{{22}}"', '"RANDOM"', "".join(lines))


def test_first_voters(program, recording, kafka_tools, tmp_path):
    """Each valid or invalid way to specify the initial voters has the same result as with Kafka, on each kind of node."""
    tools = KafkaTools(kafka_tools, tmp_path) if program.name == "kafka" else WeirScripts(tmp_path)
    config, cases = tmp_path / "server.properties", {}
    for kind, lines in ARGUMENTS.items():
        for line in lines:
            data = tmp_path / f"data-{len(cases)}"
            config.write_text("\n".join(["node.id=1", "controller.listener.names=CONTROLLER", f"log.dirs={data}", *NODES[kind], ""]))
            done = tools.execute("storage", ["format", "-t", CLUSTER_ID, "-c", config, *line.split()])
            error = f"error: {error_message(done.stderr)}\n" if done.stderr else ""
            text = f"{done.stdout}{error}{first_voters(kafka_tools, data)}exit code {done.returncode}"
            if kind == "any address" and program.name == "weir":
                text = text.replace(f'"host":"{machine_name()}"', '"host":"MACHINE"')
            cases[f"{kind}: format {line}".strip()] = text.replace(str(data), "DATA")
    recording.check(cases)


def test_controllers_start_on_what_kafka_has_formatted(kafka_tools, tmp_path):
    """One controller begins a quorum and another follows it, both on directories from Kafka's formatter."""
    cluster = Cluster(tmp_path, [CONTROLLER] * 2)
    for node, flag in zip(cluster.nodes, ["--standalone", "--no-initial-controllers"]):
        node.settings += ["controller.quorum.voters", f"controller.quorum.bootstrap.servers={cluster.node(1).controller_address}"]
        node.write_config()
        kafka_tools(CLASSES["storage"], "format", "-t", CLUSTER_ID, "-c", node.config, flag).check_returncode()
        node.formatted = True
    cluster.start().stop()
