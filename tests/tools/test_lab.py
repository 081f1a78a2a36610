"""`weir lab` and `weir roll`."""
import json
import re
import shutil
import socket
import struct
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from urllib.request import ProxyHandler, build_opener

import pytest

from harness import ROOT, clients, wire
from harness.cleanup import at_end
from harness.load import PARTITIONS, Load, end_and_check
from harness.node import WEIR, Brokers, weir
from harness.ports import free_port_range
from harness.wait import LIMIT, until
from schemas.connections import Client

pytestmark = pytest.mark.asan


class Lab(Brokers):
    """A cluster of `weir lab`. It is stopped at the end of the test."""

    def __init__(self, directory, nodes, *flags):
        self.dir, port = directory, free_port_range(3 * nodes)
        self.bootstrap = ",".join(f"127.0.0.1:{port + 2 * i}" for i in range(nodes))
        at_end(lambda: self.run("stop"))
        self.started = self.run("start", "--port", port, "--status-port", port + 2 * nodes, *flags).stdout

    def run(self, *words, code=0):
        return weir("lab", *words, "--dir", self.dir, code=code, timeout=3 * LIMIT)

    def create_topic(self, topic, *arguments, **options):
        """Creates a topic, and waits until it is visible on each node."""
        clients.create_topic(self, topic, *arguments, **options)
        for address in self.bootstrap.split(","):
            clients.wait_in_sync(SimpleNamespace(bootstrap=address), topic)

    def status(self, column):
        return {node["node"]: node[column] for node in json.loads(self.run("status", "--json").stdout)}


@pytest.fixture
def lab(tmp_path):
    """Three nodes. The timeout keeps a busy machine from causing an election."""
    return Lab(tmp_path / "lab", 3, "--nodes", 3, "--set", "quorum.election.ms=2000")


@pytest.mark.parametrize("nodes", [1, pytest.param(4, marks=pytest.mark.soak)])
def test_a_secure_lab_serves_the_user_admin_and_can_be_rolled(tmp_path, nodes):
    """The fourth node joins as a broker."""
    lab = Lab(tmp_path / "lab", nodes, "--nodes", nodes, "--secure", "--set", "quorum.election.ms=2000")
    as_admin = ["--command-config", lab.dir / "client.properties"]
    assert lab.weir("topics --list", code=1).stderr
    printed = lab.run("roll", "--nodes", nodes).stdout
    assert printed.endswith("The rolling restart is complete.\n") and re.search(r"the port \d+, and will run /.*/weir\.", printed)
    assert lab.weir("status", *as_admin).stdout.startswith(f"OK: {nodes} of {nodes} broker")


def test_the_authority_of_a_lab_can_be_replaced(tmp_path):
    """With the commands of docs/security.md. After each step, the login file in the lab's directory works."""
    lab = Lab(tmp_path / "lab", 3, "--nodes", 3, "--secure", "--set", "quorum.election.ms=2000")
    old_login = shutil.copy(lab.dir / "client.properties", tmp_path)
    shutil.copy(lab.dir / "authority.pem", tmp_path)
    restart = re.search(r"RESTART='(cp authority.pem lab/.*)'", (ROOT / "docs/security.md").read_text())[1].replace("weir ", f"{WEIR} ")
    for step in "add", "switch", "finish":
        lab.weir(f"authority {step}", "--exec", restart, cwd=tmp_path, timeout=3 * LIMIT)
        lab.weir("topics --list", "-c", lab.dir / "client.properties")
    lab.weir("topics --list", "-c", old_login, code=1)


def test_lab_starts_kills_pauses_and_stops_nodes(lab):
    lab.create_topic("t", replicas=3)
    assert lab.status("state") == {1: "running", 2: "running", 3: "running"}
    lab.run("kill", 2)
    assert lab.status("state") == {1: "running", 2: "stopped", 3: "running"}
    assert lab.weir("topics --list").stdout == "t\n"
    lab.run("start", 2)
    lab.run("pause", 3)
    assert lab.status("state") == {1: "running", 2: "running", 3: "paused"}
    lab.run("resume", 3)
    assert "has a cluster already" in lab.run("start", "--nodes", 3, code=2).stderr
    assert "has no node 7" in lab.run("kill", 7, code=2).stderr
    lab.run("stop")
    assert lab.status("state") == {1: "stopped", 2: "stopped", 3: "stopped"}


def test_each_node_of_a_lab_serves_the_status_page(lab):
    pages = lab.status("statusPage")
    assert f"The status page is at {pages[1]}\n" in lab.started and len(set(pages.values())) == 3
    for page in pages.values():
        with build_opener(ProxyHandler({})).open(page, timeout=LIMIT) as response:
            assert response.headers.get_content_type() == "text/html"


def test_each_node_of_a_lab_serves_the_schema_registry(lab):
    urls = lab.status("schemaRegistry")
    assert f"The schema registry is at {urls[1]}\n" in lab.started and len(set(urls.values())) == 3
    for url in urls.values():
        until("it lists its subjects", lambda: Client(url).get("/subjects") == (200, []))


@pytest.mark.basic
def test_a_failed_start_of_a_lab_says_why_leaves_nothing_running_and_can_be_repeated(tmp_path):
    port = free_port_range(9)
    start = ["lab", "start", "--secure", "--port", port, "--status-port", port + 6, "--dir", tmp_path]
    at_end(lambda: weir("lab", "stop", "--dir", tmp_path))
    with socket.create_server(("127.0.0.1", port)):
        error = weir(*start, code=1).stderr
    assert error.startswith("weir: node 1 has ended: ") and "in use" in error
    assert "running" not in weir("lab", "status", "--dir", tmp_path).stdout.split()
    weir(*start)
    assert "has a cluster already" in weir(*start, code=2).stderr


def test_a_node_that_is_suspended_while_it_starts_is_still_awaited(tmp_path):
    """The script stands for a node that a debugger or a sanitizer suspends just before it fails."""
    port, script = free_port_range(3), tmp_path / "node"
    script.write_text("#!/bin/sh\nkill -STOP $$\nexit 1\n")
    script.chmod(0o755)
    at_end(lambda: weir("lab", "stop", "--dir", tmp_path))
    start = ["lab", "start", "--nodes", 1, "--port", port, "--status-port", port + 2, "--binary", script, "--dir", tmp_path]
    with ThreadPoolExecutor() as pool, socket.create_server(("127.0.0.1", port)) as listener:
        failed = pool.submit(weir, *start, code=1)
        listener.settimeout(LIMIT)
        listener.accept()[0].close()
        until("the node is suspended", lambda: "paused" in weir("lab", "status", "--dir", tmp_path).stdout.split())
        for _ in range(3):  # A command that had given up on the node would no longer connect.
            listener.accept()[0].close()
        weir("lab", "resume", 1, "--dir", tmp_path)
        assert failed.result().stderr.startswith("weir: node 1 has ended: ")


def test_roll_restarts_every_node_and_a_producer_sees_no_error(lab):
    """`weir roll` restarts the active controller last."""
    lab.create_topic("t", PARTITIONS, replicas=3)
    load, pids = Load(lab, "t").start(), lab.status("pid")
    load.wait_acked()
    [controller] = [node for node in lab.json("metadata-quorum describe")["nodes"] if node["role"] == "leader"]
    plan = lab.json("roll --dry-run")
    assert sorted(plan["order"]) == [1, 2, 3] and plan["order"][-1] == controller["id"] and plan["unavailable"] == []
    assert [json.loads(line)["node"] for line in lab.run("roll", "--json").stdout.splitlines()] == plan["order"]
    assert not lab.status("pid").items() & pids.items()
    load.wait_acked()
    end_and_check(lab, load)


def test_roll_refuses_to_make_a_topic_unavailable(lab, tmp_path):
    """`weir roll` stops if a restart would make a topic unavailable, and prints the command that resumes the roll."""
    lab.create_topic("single")
    pids = lab.status("pid")
    assert "--allow-unavailable" in lab.run("roll", code=1).stderr
    assert "single: it has one replica" in lab.weir("roll --dry-run").stdout
    settings = tmp_path / "my client.properties"
    settings.touch()
    error = lab.weir("roll --allow-unavailable", "--command-config", settings, "--exec", "test {id} = 0", code=1).stderr
    assert f" --command-config '{settings}' " in error
    assert "exited with code 1. To resume it, run:\n  weir roll " in error and "--exec 'test {id} = 0' --nodes " in error
    error = lab.weir("roll --allow-unavailable --exec true --timeout 1", code=1).stderr
    assert "hasn't registered again, and its old process still runs" in error
    assert lab.status("pid") == pids


def test_roll_check_fails_while_a_node_is_down(lab):
    pids = lab.status("pid")
    until("no node is down", lambda: lab.weir("roll --check", code=None).stdout == "No node is down.\n")
    assert lab.json("roll --check") == {"down": []} and lab.status("pid") == pids
    lab.run("stop", 2)
    until("the check names the node", lambda: "node 2 is down" in lab.weir("roll --check", code=1).stderr, ignore=AssertionError)


def test_roll_restarts_one_of_two_voters_only_on_request(tmp_path):
    lab = Lab(tmp_path / "lab", 2, "--nodes", 2)
    until("both nodes vote", lambda: sum(node["role"] != "observer" for node in lab.json("metadata-quorum describe")["nodes"]) == 2)
    assert "only two voters" in lab.weir("roll --dry-run").stdout
    assert "only two voters" in lab.weir("roll --exec false --timeout 1", code=1).stderr
    assert "`false` exited" in lab.weir("roll --exec false --allow-unavailable", code=1).stderr


def test_roll_warns_before_it_restarts_the_only_voter(node):
    assert "node 1 is the only voter" in node.weir("roll --dry-run").stderr
    assert "node 1 is the only voter" in node.weir("roll --exec false --allow-unavailable", code=1).stderr
    assert node.weir("roll --check").stderr == ""


def test_roll_refuses_a_command_that_is_the_same_for_two_nodes(lab):
    assert "would be the same for nodes" in lab.weir("roll --allow-unavailable", "--exec", "false {host}", code=1).stderr
    assert "`false 127.0.0.1` exited" in lab.weir("roll --allow-unavailable --nodes 1", "--exec", "false {host}", code=1).stderr


def test_roll_names_a_node_that_is_down_and_says_why_it_waits(lab):
    lab.create_topic("t", 1, replicas=3, config={"min.insync.replicas": "2"})
    lab.run("kill", 3)
    until("the plan names it", lambda: "node 3, 127.0.0.1, which is down" in lab.run("roll", "--dry-run").stdout)
    assert lab.run("roll", "--nodes", 1, "--timeout", 6, code=1).stdout.count("Waiting, because ") == 1


def test_a_node_with_a_replaced_disk_copies_its_replicas_from_the_others(lab):
    lab.create_topic("t", replicas=3)
    lab.weir("produce --topic t", input="a record\n")
    data = lab.dir / "3/data"
    cluster_id = re.search(r"^cluster.id=(.*)", (data / "meta.properties").read_text(), re.M)[1]
    lab.run("kill", 3)
    shutil.rmtree(data)
    weir("format", "-t", cluster_id, "-c", lab.dir / "3/server.properties")
    lab.run("start", 3)
    until("node 3 has the record", lambda: b"a record" in (data / "t-0" / f"{0:020}.log").read_bytes(), ignore=FileNotFoundError)
    clients.wait_in_sync(lab, "t")


def append_old_registration(metadata_dir, broker_id):
    """Appends a registration without log directories to the metadata log, as brokers sent it before Kafka 3.7."""
    last_record = weir("metadata", "dump", metadata_dir).stdout.splitlines()[-1].split()
    offset, epoch = int(last_record[0]) + 1, int(last_record[2])
    value = b"\1\0\0" + struct.pack(">i16sqBBBB", broker_id, b"incarnation 0001", offset, 1, 1, 0, 1) + b"\0"
    batch = wire.batch(wire.record(0, value))
    with max(metadata_dir.glob("*.log")).open("ab") as f:
        f.write(struct.pack(">q", offset) + batch[8:12] + struct.pack(">i", epoch) + batch[16:])


def test_lab_starts_a_copy_of_a_cluster_from_its_metadata(lab, tmp_path):
    """`weir lab` starts a local copy of a cluster from its metadata, even if a broker had registered without log directories. `weir roll`
    works on that copy."""
    lab.weir("topics --create --topic t --partitions 6 --replication-factor 3 --config retention.ms=77777777")
    until("node 1 has the topic", lambda: weir("topics", "--list", "-b", lab.bootstrap.split(",")[0]).stdout)
    lab.run("stop")
    metadata_dir = shutil.copytree(lab.dir / "1/data/__cluster_metadata-0", tmp_path / "metadata")
    append_old_registration(metadata_dir, 9)

    copy = Lab(tmp_path / "copy", 4, "--metadata", metadata_dir)
    assert list(copy.status("state").items()) == [(node_id, "running") for node_id in (1, 2, 3, 9)]
    description = copy.weir("topics --describe --topic t").stdout
    assert "PartitionCount: 6" in description and "retention.ms=77777777" in description
    copy.run("roll")


def test_separate_controllers_are_stopped_and_started_by_their_role(tmp_path):
    lab = Lab(tmp_path / "lab", 2, "--nodes", 1, "--controllers", 1)
    assert lab.status("roles") == {1: "broker", 2: "controller"}
    lab.run("stop", "controllers")
    assert lab.status("state") == {1: "running", 2: "stopped"}
    lab.run("start", "controllers")
    weir("topics", "--create", "--topic", "orders", "-b", lab.status("address")[1])


def test_a_change_to_kafka_that_cannot_work_stops_no_node(lab, tmp_path):
    pids = lab.status("pid")
    assert "has never run Kafka" in lab.run("start", "--as", "kafka", code=2).stderr
    assert "has no kafka_2.13" in lab.run("start", "--kafka", tmp_path, code=2).stderr
    for version, refusal in ("3.8.1", "from 3.9 on"), ("4.4.0", "can't form one quorum"):
        (tmp_path / version / "libs").mkdir(parents=True)
        (tmp_path / version / f"libs/kafka_2.13-{version}.jar").touch()
        assert refusal in lab.run("start", 1, "--kafka", tmp_path / version, code=2).stderr
    assert lab.status("pid") == pids


def test_a_directory_without_a_parent_is_explained(tmp_path):
    assert "its parent doesn't exist" in weir("lab", "start", "--dir", tmp_path / "missing/lab", code=1).stderr
