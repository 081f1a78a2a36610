"""Real clients push their metrics (KIP-714), with no setting of their own."""
import json

import pytest

from clients import toolchain
from harness import clients
from harness.node import Node
from harness.process import Process
from harness.wait import until
from real.monitored import Browser, PrometheusServer, http_get, serve_metrics
from real.monitoring.test_status_page import check_screens

pytestmark = pytest.mark.java

RECORDS, HOSTILE = 30, '<img src=x>"} 1\\'
CONFIG = """\
scrape_configs:
  - {{job_name: clients, scrape_interval: 1s, metrics_path: /metrics/clients, static_configs: [{{targets: ['127.0.0.1:{port}']}}]}}
"""


@pytest.fixture
def node(tmp_path):
    """A node with a subscription, a Java producer and a librdkafka consumer."""
    node = serve_metrics(Node(tmp_path / "node")).start()
    clients.create_topic(node, "t", 3)
    node.weir("client-metrics", "--alter", "--name", "all", "--metrics", "*", "--interval", 500)
    Process(tmp_path / "producer", [*toolchain.java("Pushing"), node.bootstrap, "t", RECORDS]).start()
    Process(tmp_path / "consumer", [*toolchain.pypi_python("pushing.py"), node.bootstrap, "t", HOSTILE]).start()
    yield node
    node.stop()


@pytest.mark.needs("prometheus")
def test_metrics_of_clients_reach_prometheus(node, tmp_path):
    """While there is a subscription, Prometheus has the metrics of both clients, and a counter is the exact sum of its changes."""
    prometheus = PrometheusServer(tmp_path / "prometheus", {"prometheus.yml": CONFIG.format(port=node.metrics_port)})
    java = 'client_id="checkout", client_software_name="apache-kafka-java", user="ANONYMOUS"'
    prometheus.wait_for_data(f'kafka_client_producer_topic_record_send_total{{{java}, topic="t"}} == {RECORDS}')
    prometheus.wait_for_data(f"kafka_client_producer_record_queue_time_avg{{{java}}}")
    prometheus.wait_for_data(f'kafka_client_consumer_coordinator_assigned_partitions{{client_id={json.dumps(HOSTILE)}}} == 3')
    assert not prometheus.query("min_over_time(up[1h]) == 0")
    assert "\nweir_telemetry_dropped_samples_total 0\n" in http_get(node.metrics_port, "/metrics")
    listed = json.loads(http_get(node.metrics_port, "/status.json"))["nodes"][0]["clients"]
    assert [(c["name"], c["software"], c["pushing"]) for c in listed] == [(HOSTILE, "confluent-kafka-python", 1),
                                                                         ("checkout", "apache-kafka-java", 1)]
    node.weir("client-metrics", "--delete", "--name", "all")
    until("the series have ended", lambda: http_get(node.metrics_port, "/metrics/clients") == "")


@pytest.mark.soak
@pytest.mark.needs("chromium", "chromedriver")
def test_the_status_page_lists_clients(node, tmp_path):
    """The page has the name and the software of each client, and shows HTML in a name as text."""
    browser = Browser(tmp_path / "browser").show_page(node)
    browser.wait_for_texts("checkout", "apache-kafka-java", HOSTILE, "rdkafka")
    assert browser.evaluate("document.images.length") == 0
    check_screens(browser, "clients")
