"""`weir lab` with Kafka's nodes, and what monitoring shows of a mixed cluster. deploy/test_from_kafka.py runs the rehearsal of the page."""
import json
from types import SimpleNamespace

import pytest

from harness import kafka
from harness.node import weir
from harness.wait import LIMIT, until
from real.monitored import Browser, http_get
from tools.test_lab import Lab

pytestmark = [pytest.mark.kafka, pytest.mark.soak]


@pytest.mark.needs("chromium", "chromedriver")
@pytest.mark.parametrize("version", ["3.9.1", kafka.VERSION])
def test_a_node_of_kafka_is_a_problem_only_when_it_is_down(version, tmp_path):
    lab = Lab(tmp_path / "lab", 3, "--nodes", 2, "--controllers", 1, "--kafka", kafka.KafkaProgram(version).release())
    address = lab.status("address")
    weir("topics", "--create", "--topic", "orders", "--partitions", 4, "-b", address[1])
    lab.run("start", 1, "--as", "weir")
    port = int(lab.status("statusPage")[1].rpartition(":")[2])

    def status(node=1):
        return weir("status", "-b", address[node], code=None).stdout

    for node in 1, 2:
        until("the cluster is healthy", lambda: status(node).startswith("OK: 2 of 2 brokers run; 1 topic, 4 partitions"), state=status)
        assert "weir runs on: broker 1\nKafka runs on: broker 2; the controllers\n" in status(node)
    browser = Browser(tmp_path / "browser").show_page(SimpleNamespace(host="127.0.0.1", metrics_port=port))
    browser.wait_for_texts("Everything works", "Broker 2 runs Kafka", "Controller 3\nKafka\nactive controller", "lab/2/data")
    assert "is ready" in http_get(port, "/health/ready")
    metrics = http_get(port, "/metrics").splitlines()
    assert {"weir_cluster_brokers 2", "weir_cluster_brokers_kafka 1", "weir_quorum_leader_known 1"} <= set(metrics)

    lab.run("pause", 2)
    until("broker 2 is down", lambda: "1 of 2 brokers run" in status(), state=status)
    browser.wait_for_texts(f"Broker 2 ({address[2]}) is down", "Broker 2 runs Kafka")
    lab.run("resume", 2)
    browser.wait_for_texts("Everything works")
    pids = lab.status("pid")
    lab.run("roll", "--allow-unavailable", "--timeout", LIMIT)
    assert lab.status("runs") == {1: "weir", 2: "Kafka", 3: "Kafka"} and not set(pids.values()) & set(lab.status("pid").values())
    lab.run("kill", 3)
    until("no controller is active", lambda: "no controller is active" in status(), state=status)
    browser.wait_for_texts("o controller is active")


def test_combined_nodes_become_weir_only_when_told_and_go_back(tmp_path):
    lab = Lab(tmp_path / "lab", 3, "--kafka", kafka.KafkaProgram("4.3.1").release() / "libs")
    lab.create_topic("orders", 1, 3)
    weir("produce", "--topic", "orders", "-b", lab.bootstrap, input="Kafka\n")
    assert "weir migrate take-over" in lab.run("start", "--as", "weir", code=1).stderr
    for node in 1, 2, 3:
        weir("migrate", "take-over", "--config", lab.dir / f"{node}/server.properties")
    lab.run("start", "controllers", "--as", "weir")
    assert "kafkaBrokers" not in json.loads(weir("status", "--json", "-b", lab.bootstrap, code=None).stdout)
    weir("produce", "--topic", "orders", "-b", lab.bootstrap, input="weir\n")
    lab.run("start", "controllers", "--as", "kafka")
    assert json.loads(weir("status", "--json", "-b", lab.bootstrap, code=None).stdout)["kafkaBrokers"] == [1, 2, 3]
    assert weir("consume", "--topic", "orders", "--from-beginning", "--max-messages", 2, "-b", lab.bootstrap).stdout == "Kafka\nweir\n"
