"""With metrics.kafka.names=true, the alerts and panels that a team has written for Apache Kafka work in a real Prometheus."""
import json

import pytest

from harness import clients, wire
from harness.cluster import Cluster
from harness.wait import until
from real.monitored import PrometheusServer, http_get, serve_metrics

ALERTS = {"OfflinePartition": "max(kafka_controller_kafkacontroller_offlinepartitionscount) > 0",
          "MissingReplica": "kafka_server_replicamanager_underreplicatedpartitions > 0",
          "BelowMinimum": "kafka_server_replicamanager_underminisrpartitioncount > 0",
          "NoController": "sum(kafka_controller_kafkacontroller_activecontrollercount) < 1"}


def watch(cluster):
    targets = [f"{node.host}:{node.metrics_port}" for node in cluster.nodes]
    config = {"global": {"scrape_interval": "1s", "evaluation_interval": "500ms"}, "rule_files": ["rules.yml"],
              "scrape_configs": [{"job_name": "kafka", "static_configs": [{"targets": targets}]}]}
    rules = {"groups": [{"name": "kafka", "rules": [{"alert": name, "expr": expression} for name, expression in ALERTS.items()]}]}
    return PrometheusServer(cluster.dir / "prometheus", {"prometheus.yml": json.dumps(config), "rules.yml": json.dumps(rules)})


@pytest.mark.needs("prometheus")
def test_each_fault_fires_its_alert_and_a_healthy_cluster_none(tmp_path):
    def firing():
        return {row["metric"]["alertname"] for row in prometheus.query('ALERTS{alertstate="firing"}')}

    def wait_for(*alerts):
        until(f"just {alerts} fire", lambda: firing() == set(alerts), state=firing)

    cluster = Cluster(tmp_path, settings=["metrics.kafka.names=true"])
    for node in cluster.nodes:
        serve_metrics(node)
    prometheus = watch(cluster)
    cluster.start()
    clients.create_topic(cluster, "replicated", assignment=[[1, 2, 3]], config={"min.insync.replicas": 2})
    clients.create_topic(cluster, "strict", assignment=[[1, 2]], config={"min.insync.replicas": 2})
    clients.create_topic(cluster, "alone", assignment=[[2]])
    prometheus.wait_for_data("sum(kafka_server_replicamanager_partitioncount) == 6")
    wait_for()

    cluster.node(3).kill()
    wait_for("MissingReplica")
    cluster.node(3).start()
    wait_for()
    cluster.node(2).kill()
    wait_for("MissingReplica", "BelowMinimum", "OfflinePartition")
    cluster.node(3).kill()
    wait_for("MissingReplica", "BelowMinimum", "OfflinePartition", "NoController")
    cluster.start()
    wait_for()


def test_a_topics_counter_does_not_fall_when_its_leader_moves(tmp_path):
    """Prometheus would take the fall for a restart, and show a spike of traffic."""
    cluster = Cluster(tmp_path, settings=["metrics.kafka.names=true"])
    preferred, stand_in = cluster.node(1), serve_metrics(cluster.node(2))
    clients.create_topic(cluster.start(), "moves", assignment=[[1, 2]])
    preferred.stop()
    with wire.Connection(stand_in.bootstrap) as connection:
        request = wire.produce("moves", wire.batch(wire.record(0, b"value")), acks=1)
        until("the other replica takes a record", lambda: wire.produce_error(connection.exchange(request))[0] == 0)
    preferred.start()
    clients.wait_in_sync(cluster, "moves")

    def scrape_after_move():
        cluster.weir("leader-election", "--election-type", "preferred", "--all-topic-partitions", code=None)
        text = http_get(stand_in.metrics_port, "/metrics")
        return "\nkafka_server_replicamanager_leadercount 0\n" in text and text
    assert 'kafka_server_brokertopicmetrics_messagesin_total{topic="moves"} 1\n' in until("the leader has moved back", scrape_after_move)
