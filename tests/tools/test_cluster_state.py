"""The commands that describe a cluster: `weir log-dirs`, `api-versions`, `features`, `metadata-quorum`, `cluster`, `status`, `report`."""
import json
import re
import tarfile

import pytest

from harness.node import Node, weir
from harness.wait import until
from tools.support import create_topic, on_terminal, start_cluster

pytestmark = [pytest.mark.basic, pytest.mark.asan]


def test_log_dirs_and_api_versions_print_kafkas_lines(node):
    lines = node.weir("log-dirs --describe").stdout.splitlines()
    assert lines[:2] == ["Querying brokers for log directories information", "Received log directory information from brokers 1"]
    assert json.loads(lines[2])["brokers"][0]["broker"] == 1
    lines = node.weir("api-versions").stdout.splitlines()
    assert lines[0].startswith(f"{node.bootstrap} (id: 1 rack: ") and lines[0].endswith(" isFenced: false) -> (")
    assert "\tProduce(0): 0 to 13 [usable: 13]," in lines and lines[-1] == ")"


def test_features_prints_kafkas_lines(node):
    assert re.search(r"^Feature: metadata.version +SupportedMinVersion: 3.3-IV3 +SupportedMaxVersion: 4.4-IV2 +"
                     r"FinalizedVersionLevel: 4.4-IV2 +Epoch: \d+$", node.weir("features describe").stdout, re.M)
    assert node.weir("features upgrade --dry-run --feature metadata.version=99", code=1).stderr == "weir: 1 out of 1 operation(s) failed.\n"


def test_metadata_quorum_and_cluster_print_kafkas_lines(node):
    assert re.match(r"ClusterId: {14}[\w-]{22}\nLeaderId: {15}1\n", node.weir("metadata-quorum describe --status").stdout)
    assert node.json("metadata-quorum describe")["nodes"][0]["role"] == "leader"
    _, endpoint = node.weir("cluster list-endpoints").stdout.splitlines()
    assert endpoint.split() == ["1", node.host, str(node.port), "null", "unfenced", "broker"]
    assert "broker 99 stays registered" in node.weir("cluster unregister --id 99", code=1).stderr


def test_tables_fit_the_terminal(cluster):
    """On a terminal of 40 columns, no line of a table is wider than that. Output to a pipe is the same as Kafka's."""
    create_topic(cluster, "narrow", "--replica-assignment", "1", "--config", "retention.ms=77")
    for command in ("cluster list-endpoints", "metadata-quorum describe --replication", "log-dirs --describe",
                    "configs --describe --topic narrow", "configs --describe --all --broker 1"):
        assert max(map(len, on_terminal(cluster, command, columns=40).splitlines())) <= 40, command
    assert cluster.weir("metadata-quorum describe --replication").stdout.startswith("NodeId\tDirectoryId")
    assert re.search(r"^retention.ms +DYNAMIC_TOPIC_CONFIG +77$", on_terminal(cluster, "configs --describe --topic narrow"), re.M)
    assert re.search(r"^\d +narrow-0 +0 B +0 +/.*/[ab]$", on_terminal(cluster, "log-dirs --describe", columns=300), re.M)


def test_status_names_the_cause_before_its_effects(cluster):
    """`weir status` suggests a next step for each problem, and uses the exit codes of monitoring plugins."""
    def is_critical():
        return cluster.json("status", code=None)["status"] == "CRITICAL"

    create_topic(cluster, "single", "--replica-assignment", "3")
    create_topic(cluster, "guarded", "--replica-assignment", "3:1", "--config", "min.insync.replicas=2")
    assert "3 of 3 brokers run" in cluster.weir("status", code=None).stdout and not is_critical()

    cluster.node(3).stop()
    cluster.wait_voters_caught_up()
    until("the status is critical", is_critical)
    output = cluster.weir("status", code=2).stdout
    assert output.startswith(f"CRITICAL: broker 3 ({cluster.node(3).bootstrap}) is down\n") and output.count("CRITICAL") == 1
    for text in ("nobody can write or read it (topic single)", "min.insync.replicas are in sync (topic guarded)", "-> start broker 3"):
        assert output.count(text) == 1
    for line in on_terminal(cluster, "status", columns=40, code=2).splitlines():
        assert len(line) <= 40 or re.fullmatch(r" *`weir [^`]*`", line), "only a command may be wider, so that it can be copied"

    cluster.node(3).start()
    until("the status isn't critical any more", lambda: not is_critical())


def test_status_exits_with_3_if_the_state_is_unknown():
    assert weir("status", "--bootstrap-server", "127.0.0.1:1", code=3).stderr.startswith("weir: no broker listens")
    assert weir("status", "--nonsense", code=3).stderr


def test_report_writes_an_archive_although_a_broker_is_down(tmp_path):
    """The archive has the settings without their secrets, and the log lines of each node. An existing file isn't overwritten."""
    cluster, path = start_cluster(tmp_path, "ssl.key.password=TOP-SECRET", "bucket.secret.key=TOP-SECRET"), tmp_path / "report.tar.gz"
    cluster.node(2).stop()
    cluster.wait_voters_caught_up()
    until("broker 2 is fenced", lambda: "is down" in cluster.weir("status", code=None).stdout)
    assert str(path) in cluster.weir("report", "--output", path).stdout
    with tarfile.open(path) as tar:
        files = {member.name.removeprefix("report/"): tar.extractfile(member).read() for member in tar if member.isfile()}
    assert {"cluster.json", "topics.json", "quorum.json", "broker-1/settings.properties"} <= set(files)
    assert not any("broker-2" in name for name in files) and any("log-of-node-1" in name for name in files)
    json.loads(files["topics.json"])
    for node_id in (1, 3):
        assert b"node %d of cluster" % node_id in files[f"broker-{node_id}/log.txt"]
    assert b"WARNING" in files["status.txt"]
    assert not [name for name, content in files.items() if b"TOP-SECRET" in content]
    assert "can't be written" in cluster.weir("report", "--output", path, code=1).stderr
    cluster.stop()


def test_report_has_only_the_logs_of_the_named_cluster(node, tmp_path):
    """That holds for a node that doesn't respond, too."""
    def local_logs(name, *flags):
        node.weir("report", "--output", tmp_path / name, *flags)
        with tarfile.open(tmp_path / name) as tar:
            return [name for name in tar.getnames() if "log-of-node" in name]

    other, impatient = Node(tmp_path / "other").start(), tmp_path / "client.properties"
    impatient.write_text("request.timeout.ms=100\n")
    assert local_logs("running.tar.gz") == [f"report/log-of-node-1-{node.pid}.txt"]
    node.pause()
    assert local_logs("paused.tar.gz", "--command-config", impatient) == [f"report/log-of-node-1-{node.pid}.txt"]
    node.resume()
    assert "nothing to report" in weir("report", "-b", "127.0.0.1:1", "--output", tmp_path / "none.tar.gz", code=1).stderr
    other.stop()


def test_add_controller_reads_only_the_settings_that_describe_the_voter(node, tmp_path):
    """As with Kafka's tool, the file needn't be one with which a node could start."""
    def add(*lines, code=0):
        (tmp_path / "short").write_text("\n".join(["process.roles=controller", "node.id=2", f"log.dirs={node.data},/other", *lines]))
        done = node.weir("metadata-quorum add-controller --dry-run", "--command-config", tmp_path / "short", code=code)
        return done.stderr or done.stdout.split("endpoints: ")[1].strip()

    assert add("controller.listener.names=C", "listeners=PLAINTEXT://a:1,C://a:2", "num.partitions=banana") == "C://a:2"
    assert add("controller.listener.names=d, c", "listeners=C://:2", "advertised.listeners=c://b:3,D://[::1]:4") == "D://[::1]:4, C://b:3"
    assert "has C://HOST:PORT" in add("controller.listener.names=C", "listeners=PLAINTEXT://a:1", code=2)
    assert "lack controller.listener.names" in add(code=2)
    assert "must contain controller" in add("process.roles=broker", code=2)
    assert "node.id" in add("node.id=-1", code=2)
    assert "/missing can't be read" in add("controller.listener.names=C", "metadata.log.dir=/missing", code=1)


def test_add_controller_derives_the_listener_from_cluster_nodes(node, tmp_path):
    (tmp_path / "settings").write_text(f"cluster.nodes=127.0.0.1:7092,127.0.0.1:7094,127.0.0.1:7096\nnode.id=2\nlog.dirs={node.data}\n")
    added = node.weir("metadata-quorum add-controller --dry-run", "--command-config", tmp_path / "settings").stdout
    assert "controller 2 " in added and added.endswith("CONTROLLER://127.0.0.1:7094\n")
