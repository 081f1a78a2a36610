"""`weir topics`, `configs` and `apply`, and --dry-run."""
import json
import re

import pytest

from harness.cluster import Cluster
from harness.node import weir
from harness.wait import until
from tools.support import create_topic, on_terminal, write_json

pytestmark = [pytest.mark.basic, pytest.mark.asan]


def test_topics_are_managed_with_kafkas_flags_and_output(node):
    assert node.weir("topics --create --topic t-a --partitions 2 --config retention.ms=9000").stdout == "Created topic t-a.\n"
    assert "already exists" in node.weir("topics --create --topic t-a", code=1).stderr
    assert node.weir("topics --create --topic t-a --if-not-exists").stdout == ""
    assert node.weir("topics --list").stdout == "t-a\n"
    lines = node.weir("topics --describe --topic t-a").stdout.splitlines()
    assert re.fullmatch(r"Topic: t-a\tTopicId: [\w-]{22}\tPartitionCount: 2\tReplicationFactor: 1\t"
                        r"Configs: min.insync.replicas=1,retention.ms=9000", lines[0])
    assert lines[2].startswith("\tTopic: t-a\tPartition: 1\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: ")

    node.weir("topics --alter --topic t-a --partitions 3")
    [topic] = node.json("topics --describe --topic t-.*")
    assert len(topic["partitions"]) == 3 and topic["configs"] == {"min.insync.replicas": "1", "retention.ms": "9000"}
    assert "no topic called" in node.weir("topics --describe --topic unknown", code=1).stderr
    assert "no topic called" in node.weir("topics --delete --topic t-a.+?", code=1).stderr  # Java's lazy +, not (.+)?
    node.weir("topics --delete --topic t-a")
    assert node.weir("topics --list").stdout == ""


def test_topic_settings_are_changed_listed_and_deleted(node):
    node.weir("topics --create --topic c")
    changed = node.weir("configs --alter --entity-type topics --entity-name c --add-config cleanup.policy=[compact,delete],retention.ms=5")
    assert changed.stdout == "Completed updating config for topic c.\n"
    assert node.weir("configs --describe --topic c").stdout.startswith(
        "Dynamic configs for topic c are:\n  cleanup.policy=compact,delete sensitive=false synonyms="
        "{DYNAMIC_TOPIC_CONFIG:cleanup.policy=compact,delete, DEFAULT_CONFIG:log.cleanup.policy=delete}\n")
    node.weir("configs --alter --topic c --delete-config retention.ms")
    assert "retention.ms" not in node.weir("configs --describe --topic c").stdout
    assert "isn't set here" in node.weir("configs --alter --topic c --delete-config retention.ms", code=1).stderr
    assert "nothing was changed" in node.weir("configs --alter --topic c --add-config retention.ms=soon", code=1).stderr


def test_settings_take_durations_and_can_be_altered_with_their_topic(node):
    def described():
        [topic] = node.json("topics describe t")
        return len(topic["partitions"]), topic["configs"]["retention.ms"]

    node.weir("topics create t --config retention.ms=1d")
    assert described() == (1, "86400000")
    node.weir("configs --alter --topic t --add-config retention.ms=90s")
    node.weir("topics alter t --config retention.ms=12h --dry-run")
    assert "retention.ms" in node.weir("topics alter t --partitions 2 --config retention.ms=soon", code=1).stderr
    node.weir("topics alter t --partitions 1 --config retention.ms=12h", code=1)
    assert described() == (1, "90000")
    node.weir("topics alter t --partitions 2 --config retention.ms=12h")
    assert described() == (2, "43200000")


def test_broker_settings_are_changed_and_listed(node):
    assert len(node.json("configs --describe --broker 1 --all")[0]["configs"]) > 100
    node.weir("configs --alter --broker 1 --add-config num.io.threads=4")
    assert "num.io.threads=4" in node.weir("configs --describe --broker 1").stdout
    node.weir("configs --alter --broker-defaults --add-config log.retention.ms=77000")
    assert "log.retention.ms=77000" in node.weir("configs --describe --entity-type brokers").stdout


def test_the_credentials_of_a_user_are_listed_in_one_line(node):
    for password in ("SCRAM-SHA-256=[password=x]", "SCRAM-SHA-512=[iterations=8192,password=y]"):
        node.weir("configs --alter --entity-type users --entity-name ann --add-config " + password)
    assert node.weir("configs --describe --entity-type users").stdout == \
        "SCRAM credential configs for user-principal 'ann' are SCRAM-SHA-256=iterations=4096, SCRAM-SHA-512=iterations=8192\n"
    assert node.json("configs --describe --entity-type users --scram") == [{"user": "ann", "credentials": [
        {"mechanism": "SCRAM-SHA-256", "iterations": 4096}, {"mechanism": "SCRAM-SHA-512", "iterations": 8192}]}]


def test_dry_run_says_what_would_change_and_changes_nothing(node, tmp_path):
    def state():
        return [node.weir(command).stdout for command in ("topics --describe", "get-offsets --topic dry --time earliest",
                                                          "cluster list-endpoints", "configs --describe --client c")]

    node.weir("topics --create --topic dry --partitions 2")
    node.weir("produce --topic dry", input="a\nb\n")
    offsets = write_json(tmp_path / "all.json", {"version": 1, "partitions": [dict(topic="dry", partition=p, offset=-1) for p in (0, 1)]})
    before = state()
    for command, expected in (("topics --create --topic drier", "Topic drier can be created."),
                              ("topics --alter --topic dry --partitions 5", "1 topic can have that many partitions."),
                              ("topics --delete --topic dry", "1 topic will be deleted"),
                              ("configs --alter --topic dry --add-config retention.ms=5000", "The cluster accepts these changes."),
                              ("configs --alter --client c --add-config request_percentage=5", "The cluster accepts these changes."),
                              (f"delete-records --offset-json-file {offsets}", "Records of 2 partitions will be deleted."),
                              ("cluster unregister --id 1", "Broker 1 will be unregistered.")):
        assert node.weir(command, "--dry-run").stdout.startswith(expected)
        node.json(command, "--dry-run")
    assert "(INVALID_CONFIG)" in node.weir("configs --alter --topic dry --add-config retention.ms=soon --dry-run", code=1).stderr
    assert state() == before


def test_apply_makes_the_topics_match_a_file(cluster, tmp_path):
    """`weir apply` makes all changes or none, and deletes topics only with --prune."""
    def topics():
        return {topic["topic"]: len(topic["partitions"]) for topic in broker.json("topics --describe")}

    broker, file, unchanged = cluster.nodes[0], tmp_path / "topics.json", "The cluster is already as the file says.\n"
    create_topic(cluster, "kept", "--partitions", "2", "--config", "retention.ms=5000")
    write_json(file, [{"topic": "kept", "partitions": 3, "configs": {"segment.ms": "7000"}},
                      {"topic": "made", "partitions": 2, "replicationFactor": 2}])
    plan = broker.weir("apply", file, "--dry-run").stdout
    for line in ("+ made  2 partitions  2 replicas\n", "~ kept  partitions: 2 -> 3\n",
                 "~ kept  retention.ms: 5000 -> (the default)  (may delete records)\n"):
        assert line in plan
    assert "1 changed setting may delete records" in broker.weir("apply", file, code=1).stderr
    assert topics() == {"kept": 2}
    assert broker.weir("apply", file, "--yes").stdout.endswith("Done.\n")
    assert broker.weir("apply", file).stdout == unchanged
    assert topics() == {"kept": 3, "made": 2}

    write_json(file, broker.json("topics --describe --topic kept|made"))
    assert broker.weir("apply", file).stdout == unchanged

    write_json(file, [{"topic": "made", "configs": {"retention.ms": "soon"}}, {"topic": "never"}])
    assert "(INVALID_CONFIG)" in broker.weir("apply", file, code=1).stderr
    write_json(file, [{"topic": "made"}])
    assert "- kept\n" in on_terminal(broker, "apply", file, "--prune", typed="n\n", code=1)
    assert "add --yes" in broker.weir("apply", file, "--prune", code=1).stderr
    assert topics() == {"kept": 3, "made": 2}
    broker.weir("apply", file, "--prune", "--yes")
    assert topics() == {"made": 2}


def test_apply_exports_only_what_a_file_can_declare(node, tmp_path):
    """Internal topics, inherited settings and the throttles of a move are left out. Applying the file changes nothing."""
    node.weir("configs --alter --entity-type brokers --entity-default --add-config log.retention.ms=99999999")
    node.weir("topics --create --topic b --partitions 2 --config segment.ms=7000 --config cleanup.policy=compact")
    node.weir("topics --create --topic a --config leader.replication.throttled.replicas=0:1")
    node.weir("topics --create --topic __consumer_offsets")
    exported, file = node.weir("apply --export").stdout, tmp_path / "topics.json"
    assert exported == json.dumps([
        {"topic": "a", "partitions": 1, "replicationFactor": 1, "configs": {}},
        {"topic": "b", "partitions": 2, "replicationFactor": 1, "configs": {"cleanup.policy": "compact", "segment.ms": "7000"}},
    ], indent=2) + "\n"
    file.write_text(exported)
    assert node.weir("apply", file, "--prune").stdout == "The cluster is already as the file says.\n"


def test_configs_and_acls_work_through_any_controller(tmp_path):
    """Changes go to the active controller, and questions about a node to that node."""
    cluster = Cluster(tmp_path, settings=["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                                          "super.users=User:ANONYMOUS"]).start()
    cluster.weir("topics --create --topic t")
    for member in cluster.nodes:
        def ask(command, code=0):
            return weir(*command.split(), "--bootstrap-controller", member.controller_address, code=code)

        ask(f"configs --alter --topic t --add-config retention.ms={member.id}")
        assert f"retention.ms={member.id} " in ask("configs --describe --topic t").stdout
        ask(f"configs --alter --broker 2 --add-config log.cleaner.threads={member.id}")
        ask("configs --alter --broker-logger 2 --add-config root=WARN")
        assert "root=WARN" in ask("configs --describe --broker-logger 2").stdout
        assert ask("configs --describe --entity-type brokers").stdout.count("Dynamic configs for broker") == 3
        ask("configs --alter --user alice --add-config producer_byte_rate=1000")
        ask("configs --alter --user alice --add-config SCRAM-SHA-256=[password=SECRET]")
        ask("acls --add --allow-principal User:alice --operation Read --topic t")
        assert "User:alice" in ask("acls --list").stdout
        ask("acls --remove --force --topic t")
        assert "User:alice" not in ask("acls --list").stdout
    assert "node 9 isn't a controller" in ask("configs --describe --broker 9", code=1).stderr
    assert "ask a broker with --bootstrap-server" in ask("configs --describe --entity-type topics", code=1).stderr


def test_list_shows_the_sizes_of_one_replica_and_of_all(cluster):
    """A sum that lacks a replica doesn't pass for the whole."""
    def sizes():
        return {topic.pop("topic"): topic for topic in cluster.json("topics list --sizes")}

    cluster.weir("topics create empty")
    cluster.weir("topics create t --partitions 2 --replication-factor 3")
    cluster.weir("produce t", input="a record\n" * 1000)
    until("all replicas have the records", lambda: sizes()["t"]["bytesOfAllReplicas"] == 3 * sizes()["t"]["bytes"])
    on_disk = sum(path.stat().st_size for path in cluster.nodes[0].data.glob("*/t-*/*.log"))
    assert sizes()["t"] == {"partitions": 2, "bytes": on_disk, "bytesOfAllReplicas": 3 * on_disk} and sizes()["empty"]["bytes"] == 0
    assert cluster.weir("topics list --sizes --topic t").stdout.split()[2:] == ["BYTES", "BYTES-OF-ALL-REPLICAS", "t", "2", str(on_disk), str(3 * on_disk)]
    cluster.nodes[2].stop()
    assert sizes()["t"] == {"partitions": 2, "bytes": on_disk, "bytesOfAllReplicas": None}
    assert "at least" in on_terminal(cluster, "topics list --sizes")
    cluster.nodes[2].start()
