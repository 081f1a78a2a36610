"""`weir migrate` and `weir roll` with real Kafka nodes."""
import json
import subprocess

import pytest

from harness import clients, kafka
from harness.cleanup import at_end
from harness.cluster import Cluster
from harness.node import BROKER, COMBINED, CONTROLLER, WEIR, weir, weir_program
from harness.wait import until
from migration.production import SecureCluster
from tools.test_migrate import check_cluster, check_machine

pytestmark = [pytest.mark.kafka, pytest.mark.soak, pytest.mark.no_sanitizer, pytest.mark.timeout(900)]
VERSIONS = pytest.mark.parametrize("version", ["3.9.1", kafka.VERSION])
SMALL = ["log.cleaner.dedupe.buffer.size=2097152"]


def run_with_exec(cluster, command, action):
    """Runs a command whose --exec calls action(node). Returns the ids of those nodes, the exit code, and the output."""
    process = subprocess.Popen([WEIR, *command.split(), "--bootstrap-server", cluster.bootstrap, "--exec", "echo exec {id}; read done"],
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    at_end(process.kill)
    ids, output = [], ""
    for line in process.stdout:
        output += line
        print(line, end="")
        if line.startswith("exec "):
            ids.append(int(line.split()[1]))
            action(cluster.node(ids[-1]))
            print(file=process.stdin, flush=True)
    return ids, process.wait(), output


def restart_as(program):
    def restart(node):
        if node.alive():
            node.stop()
        node.switch_to(program).start(wait=False)
    return restart


def wait_status(cluster, phase, programs):
    def status():
        done = cluster.weir("migrate status --json", code=None)
        assert done.returncode == 0, done.stderr
        seen = json.loads(done.stdout)
        assert (seen["phase"], {node["node"]: node["program"] for node in seen["nodes"]}) == (phase, dict(enumerate(programs, 1)))
        return seen
    return until(f"the phase is {phase}", status, ignore=(AssertionError,))


@VERSIONS
def test_brokers_are_replaced_one_at_a_time_and_return_also_after_an_interruption(tmp_path, version):
    program = kafka.KafkaProgram(version)
    cluster = Cluster(tmp_path, [CONTROLLER, BROKER, BROKER], SMALL, program).start()
    wait_status(cluster, "kafka", ["Kafka"] * 3)
    clients.create_topic(cluster, "t", 2, replicas=2)
    cluster.weir("produce --topic t", input="first\n")
    check_cluster(cluster)

    assert "node 2 still runs Kafka" in cluster.weir("migrate run --exec true --timeout 2", code=1).stderr
    assert run_with_exec(cluster, "migrate run", restart_as(weir_program))[:2] == ([2], 0)
    assert "returns node 2 to Kafka" in wait_status(cluster, "mixed", ["Kafka", "weir", "Kafka"])["undo"]

    ids, code, output = run_with_exec(cluster, "migrate run --timeout 2", lambda node: node.kill())
    assert (ids, code) == ([3], 1) and "To undo this step instead, stop weir on node 3" in output
    assert run_with_exec(cluster, "migrate run --all", restart_as(weir_program))[:2] == ([3], 0)
    assert "Stop Kafka on node 1" in wait_status(cluster, "brokers-replaced", ["Kafka", "weir", "weir"])["next"]
    assert run_with_exec(cluster, "migrate run", None)[:2] == ([], 0)

    cluster.node(3).stop()
    assert run_with_exec(cluster, "migrate back", restart_as(program))[:2] == ([3, 2], 0)
    wait_status(cluster, "kafka", ["Kafka"] * 3)
    assert cluster.weir("consume --topic t --from-beginning --max-messages 1").stdout == "first\n"


def test_run_finds_a_broker_that_is_down_although_kafka_3_does_not_list_it(tmp_path):
    cluster = Cluster(tmp_path, [COMBINED, BROKER], SMALL, kafka.KafkaProgram("3.9.1")).start()
    wait_status(cluster, "kafka", ["Kafka"] * 2)
    clients.create_topic(cluster, "t", replicas=2)
    cluster.node(2).stop()
    wait_status(cluster, "unknown", ["Kafka", None])
    print(cluster.weir("status", code=None).stdout)
    assert "Run your command for it by hand" in cluster.weir("migrate run", "--exec", "true {host}", code=1).stderr
    assert run_with_exec(cluster, "migrate run", restart_as(weir_program))[:2] == ([2], 0)


def test_status_follows_the_takeover(tmp_path):
    cluster = Cluster(tmp_path, [CONTROLLER, CONTROLLER, BROKER], SMALL, kafka.program)
    first, second, broker = cluster.nodes
    broker.switch_to(weir_program)
    cluster.start()
    wait_status(cluster, "brokers-replaced", ["Kafka", "Kafka", "weir"])

    def take_over(node):
        weir("migrate", "take-over", "--config", node.config)
        node.switch_to(weir_program).start(wait=False)
    first.stop()
    take_over(first)
    assert "stop Kafka on node 2" in wait_status(cluster, "takeover", ["weir", "Kafka", "weir"])["next"]
    second.stop()
    assert "ran last on node 2" in wait_status(cluster, "no-quorum", ["weir", None, "weir"])["next"]
    take_over(second)
    assert "Stop weir on nodes 1, 2" in wait_status(cluster, "weir", ["weir"] * 3)["undo"]


@VERSIONS
def test_roll_waits_for_a_killed_kafka_broker_although_it_still_seems_in_sync(tmp_path, version):
    cluster = Cluster(tmp_path, [COMBINED, BROKER], SMALL, kafka.KafkaProgram(version)).start()
    wait_status(cluster, "kafka", ["Kafka"] * 2)
    clients.create_topic(cluster, "t", replicas=2)
    assert "its old process still runs" in cluster.weir("roll --exec true --timeout 2", code=1).stderr

    def kill_and_start(node):
        assert all("Enabling request processing" in other.output() for other in cluster.nodes)
        node.kill()
        node.start(wait=False)
    assert run_with_exec(cluster, "roll", kill_and_start)[:2] == ([2, 1], 0)


def test_a_secure_cluster_has_no_blockers_and_check_says_what_a_user_may_not_see(tmp_path):
    """Its quorum is dynamic, and the client can't use the controller's port."""
    cluster = SecureCluster(tmp_path, [CONTROLLER, BROKER], "4.3.1").configure(dynamic_voters=True).start()
    wait_status(cluster, "kafka", [None, "Kafka"])
    cluster.weir("topics --create --topic t")
    assert "doesn't know" not in check_cluster(cluster, UNCHECKED=["A controller doesn't respond"])
    for node in cluster.nodes:
        check_machine(node)
    check_cluster(cluster, user="app", UNCHECKED=["This user can't see", "settings of a node can't be read"])
    done = cluster.weir("produce --topic t", input="first\n", code=None)
    assert done.returncode == 0 or "refuses all SCRAM logins of librdkafka before 2.6.1" in done.stderr
    assert "may not describe" in cluster.weir("migrate run --exec false", user="app", code=1).stderr

    assert "--allow-unavailable" in cluster.weir("migrate run --exec false", code=1).stderr
    command = f"migrate run --allow-unavailable --command-config {cluster.properties['admin']}"
    assert run_with_exec(cluster, command, restart_as(weir_program))[:2] == ([2], 0)
    wait_status(cluster, "brokers-replaced", ["Kafka", "weir"])
    cluster.node(1).stop()
    until("no controller leads", lambda: cluster.json("migrate status")["phase"] == "no-quorum")
