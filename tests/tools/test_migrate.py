"""`weir migrate`, as far as it needs no Kafka. tests/migration/test_migrate.py has the rest."""
import json
import os
import re
import struct
import zlib

import pytest

from harness import clients
from harness.cluster import Cluster
from harness.node import BROKER, COMBINED, CONTROLLER, weir
from harness.wait import until
from real.single_records import produce

pytestmark = pytest.mark.asan


@pytest.fixture
def member(tmp_path):
    """A node that is formatted, and doesn't run."""
    member = Cluster(tmp_path, [COMBINED]).node(1)
    member.format()
    return member


def assert_findings(done, expected):
    """expected: level -> words that its findings contain. The exit code must be that of the worst of these levels."""
    assert done.returncode == (1 if "BLOCKER" in expected else 3 if "UNCHECKED" in expected else 0), done.stdout + done.stderr
    findings = json.loads(done.stdout)["findings"]
    for level, words in expected.items():
        text = "\n".join(f"{f['what']}: {' '.join(f['subjects'])}" for f in findings if f["level"] == level and f["next"])
        assert [word for word in words if word not in text] == [], done.stdout
    return done.stdout


def check_machine(member, env=None, **expected):
    member.write_config()
    return assert_findings(weir("migrate", "check", "--config", member.config, "--json", env=env, code=None), expected)


def check_cluster(brokers, user=None, **expected):
    def check():
        return assert_findings(brokers.weir("migrate check --json", code=None, **({"user": user} if user else {})), expected)
    return until("the check has these findings", check, ignore=(AssertionError,))


def test_check_changes_no_file(member):
    def files():
        return {path: path.stat().st_mtime_ns for path in [member.data, *member.data.rglob("*")]}
    before = files()
    check_machine(member, UNCHECKED=["No Kafka runs here"])
    assert files() == before


@pytest.mark.parametrize("setting, words", [
    ("process.roles", "ZooKeeper"), ("create.topic.policy.class.name=com.example.Policy", "Java classes"),
    ("zookeeper.metadata.migration.enable=true", "isn't finished"), ("group.share.persister.class.name=com.example.Store", "share groups"),
    ("remote.log.storage.system.enable=true", "tiered storage"), ("log.dirs=/nowhere", "weir wouldn't start")])
def test_check_names_the_setting_that_stands_in_the_way(member, setting, words):
    member.settings.append(setting)
    check_machine(member, BLOCKER=[words])


def test_check_names_the_timeouts_that_become_shorter(member):
    member.settings += ["controller.quorum.fetch.timeout.ms=10000", "quorum.election.ms", "broker.session.timeout.ms"]
    check_machine(member, UNCHECKED=[], WARNING=["after 400 ms, not after the 10000 ms", "after 1200 ms, not after Kafka's 9000 ms"])


def test_check_says_that_it_cannot_read_a_segment(member):
    segment = member.data / "a-0" / f"{0:020}.log"
    segment.parent.mkdir()
    segment.symlink_to(segment)  # not even root can open that
    member.settings.append(f"log.dirs={os.path.relpath(member.data)}")
    check_machine(member, BLOCKER=["weir wouldn't start"], UNCHECKED=["The message formats can't be read"], WARNING=["A relative path"])


def test_check_lists_each_partition_with_an_old_message_format(member):
    body = struct.pack(">bbqii", 1, 0, 0, -1, 100) + bytes(100)
    for name in "a-0", "b-0":
        (member.data / name).mkdir()
        (member.data / name / f"{0:020}.log").write_bytes(struct.pack(">qiI", 0, 4 + len(body), zlib.crc32(body)) + body)
    check_machine(member, BLOCKER=["old format 1: a-0 b-0"])


def test_check_warns_of_topics_and_is_incomplete_while_a_broker_is_down(tmp_path):
    cluster = Cluster(tmp_path, [COMBINED, BROKER]).start()
    clients.create_topic(cluster, "single", assignment=[[1]], config={"max.message.bytes": "100000000"})
    clients.create_topic(cluster, "pair", replicas=2, config={"min.insync.replicas": "2"})
    check_cluster(cluster, WARNING=["one replica", "is replaced: pair", "max.message.bytes"])
    cluster.node(2).stop()
    check_cluster(cluster, UNCHECKED=["A node is down: 2"], WARNING=["aren't in sync: pair"])
    assert "No blocker" not in cluster.weir("migrate check", code=3).stdout


def test_no_broker_is_replaced_by_a_user_who_cannot_see_all_topics(tmp_path):
    cluster = Cluster(tmp_path, [COMBINED], ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                                             "allow.everyone.if.no.acl.found=true"]).start()
    cluster.weir("produce --topic hidden", input="first\n")
    cluster.weir("acls --add --topic hidden --allow-principal User:other --operation All")
    check_cluster(cluster, UNCHECKED=["topics that this user can't see"])
    assert "topics that this user can't see" in cluster.weir("migrate run --exec false --timeout 1", code=1).stderr


def test_back_refuses_under_the_controllers_of_weir_and_says_when_the_way_is_closed(node):
    assert node.json("migrate status")["phase"] == "weir"
    assert "the controllers run weir, and they go back first" in node.weir("migrate back --exec false", code=1).stderr
    node.weir("features upgrade --release-version 4.4")
    assert "can be upgraded" in node.weir("features upgrade --feature weir.version=1 --dry-run").stdout
    refusal = node.weir("features upgrade --feature weir.version=1", code=1).stderr
    assert "never go back to Kafka" in refusal and "add --yes" in refusal
    assert node.json("migrate status")["phase"] == "weir"
    node.weir("features upgrade --feature weir.version=1 --yes")
    until("the move is final", lambda: node.json("migrate status")["phase"] == "final")
    assert "the way back is closed" in node.weir("migrate back --exec false", code=1).stderr


def test_run_continues_with_a_broker_that_is_down(tmp_path):
    cluster = Cluster(tmp_path, [COMBINED, BROKER]).start()
    clients.create_topic(cluster, "t", replicas=2)
    assert "There is no broker for this command to replace" in cluster.weir("migrate run --exec false").stdout
    cluster.node(2).stop()
    error = cluster.weir("migrate run", "--exec", "exit {id}", code=1).stderr
    assert "exited with code 2" in error and "--exec 'exit {id}' --nodes 2\n" in error and "To undo this step" in error


def test_status_shows_which_controllers_run_without_a_quorum(tmp_path):
    cluster = Cluster(tmp_path, [CONTROLLER] * 2)
    cluster.node(1).start(wait=False)
    addresses = ",".join(node.controller_address for node in cluster.nodes)

    def status():
        seen = json.loads(weir("migrate", "status", "--bootstrap-controller", addresses, "--json").stdout)
        return [node["program"] for node in seen["nodes"]] == ["weir", None] and seen
    assert cluster.node(2).controller_address in until("the first controller responds", status)["next"]


def test_the_empty_epoch_file_that_kafka_leaves_for_a_replica_without_records_is_no_damage(member):
    member.start()
    for topic in "unused", "used":
        clients.create_topic(member, topic)
    until("the broker leads", lambda: produce(member, "used", b"first")[0] == 0)
    topic_id = re.search(r"TopicId: (\S+)", member.weir("topics --describe --topic unused").stdout)[1]
    member.stop()
    unused = member.data / "unused-0"
    unused.mkdir()
    (unused / "partition.metadata").write_text(f"version: 0\ntopic_id: {topic_id}")
    (unused / f"{0:020}.log").touch()
    for path in list(member.data.rglob("weir-manifest*")):
        path.unlink()
    for topic in "unused", "used":
        (member.data / f"{topic}-0/leader-epoch-checkpoint").write_bytes(b"")
    member.start()
    for topic in "unused", "used":
        until("the broker leads", lambda: produce(member, topic, b"next")[0] == 0)
    member.stop()
    assert re.findall(r"(\w+)-0: rebuilt leader-epoch-checkpoint", member.output()) == ["used"]


def test_check_logs_in_to_the_controllers_with_settings_of_their_own(tmp_path):
    def jaas(user):
        return (f'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="{user}" password="secret" '
                f'user_{user}="secret";')
    cluster = Cluster(tmp_path, [CONTROLLER, BROKER], [
        "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT", "inter.broker.listener.name=PLAINTEXT",
        "sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.controller.protocol=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
        f"listener.name.controller.plain.{jaas('voter')}", f"listener.name.plaintext.plain.{jaas('admin')}"]).start()
    admin, voter = tmp_path / "admin", tmp_path / "voter"
    for path in admin, voter:
        path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n{jaas(path.name)}")
    cluster.weir(f"topics --create --topic large --config max.message.bytes=100000000 --command-config {admin}")
    check = f"migrate check --json --command-config {admin} --controller-config"
    until("the check is complete", lambda: assert_findings(cluster.weir(f"{check} {voter}", code=None), {"WARNING": ["max.message.bytes"]}),
          ignore=(AssertionError,))
    assert f"the login at {cluster.node(1).controller_address} failed" in cluster.weir(f"{check} {admin}", code=1).stderr
