"""With metrics.kafka.names=true, alerts that a team has written for Apache Kafka fire in a real Prometheus."""
import json

import pytest

from harness import clients
from harness.cluster import Cluster
from harness.wait import until
from real.monitored import PrometheusServer, serve_metrics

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
