"""`weir migrate`, as far as it needs no Kafka. tests/migration/test_migrate.py has the rest."""
import json
import struct
import zlib

import pytest

from harness import clients
from harness.cluster import Cluster
from harness.node import BROKER, COMBINED, CONTROLLER, weir
from harness.wait import until

pytestmark = pytest.mark.asan


@pytest.fixture
def member(tmp_path):
    """A node that is formatted, and doesn't run."""
    member = Cluster(tmp_path, [COMBINED]).node(1)
    member.format()
    return member


def blockers(member):
    member.write_config()
    done = weir("migrate", "check", "--config", member.config, "--json", code=None)
    found = [f for f in json.loads(done.stdout)["findings"] if f["level"] == "BLOCKER"]
    assert done.returncode == bool(found) and all(f["next"] for f in found)
    return found


def test_check_changes_no_file(member):
    def files():
        return {path: path.stat().st_mtime_ns for path in [member.data, *member.data.rglob("*")]}
    before = files()
    assert blockers(member) == [] and files() == before


@pytest.mark.parametrize("setting, words", [
    ("process.roles", "ZooKeeper"), ("create.topic.policy.class.name=com.example.Policy", "Java classes"),
    ("remote.log.storage.system.enable=true", "tiered storage"), ("log.dirs=/nowhere", "weir wouldn't start")])
def test_check_names_the_setting_that_stands_in_the_way(member, setting, words):
    member.settings.append(setting)
    [found] = blockers(member)
    assert words in found["what"]


def test_check_lists_each_partition_with_an_old_message_format(member):
    body = struct.pack(">bbqii", 1, 0, 0, -1, 100) + bytes(100)
    for name in "a-0", "b-0":
        (member.data / name).mkdir()
        (member.data / name / f"{0:020}.log").write_bytes(struct.pack(">qiI", 0, 4 + len(body), zlib.crc32(body)) + body)
    assert [found["subjects"] for found in blockers(member)] == [["a-0", "b-0"]]


def test_back_refuses_under_the_controllers_of_weir_and_says_when_the_way_is_closed(node):
    assert node.json("migrate status")["phase"] == "weir"
    assert "the controllers run weir, and they go back first" in node.weir("migrate back --exec false", code=1).stderr
    node.weir("features upgrade --feature weir.version=1")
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
