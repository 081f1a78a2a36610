"""A weir broker that has lost its manifests copies the logs of Kafka's brokers."""
import pytest

from harness import clients, kafka
from harness.cluster import Cluster
from harness.node import BROKER, CONTROLLER
from harness.replica_files import read_replica
from harness.wait import until
from real.monitored import http_get, serve_metrics

pytestmark = [pytest.mark.kafka, pytest.mark.soak, pytest.mark.no_sanitizer, pytest.mark.timeout(300)]
SETTINGS = ["log.roll.ms=1", "log.cleaner.backoff.ms=200", "log.cleaner.dedupe.buffer.size=2000000"]
POLICIES = {"whole": "delete", "first": "delete", "middle": "delete", "compacted": "compact", "key": "compact"}
LOST_SEGMENTS = {"first": 0, "middle": 2, "key": 2}
KEYS = "aabaac"


def test_a_log_without_a_manifest_is_copied_from_kafka(tmp_path):
    """Only Kafka compacts. Lost segments are copied back, and a log that equals Kafka's isn't written again."""
    cluster = Cluster(tmp_path, [CONTROLLER, BROKER, BROKER], SETTINGS).start()
    ours, theirs = cluster.brokers
    for topic, policy in POLICIES.items():
        ours.weir(f"topics --create --topic {topic} --replication-factor 2 --config cleanup.policy={policy} "
                  "--config min.compaction.lag.ms=3600000")
        clients.wait_in_sync(cluster, topic)
        for key in KEYS:
            ours.weir(f"produce --topic {topic} --property parse.key=true", input=f"{key}\tvalue\n")
    theirs.stop()
    theirs.switch_to(kafka.KafkaProgram()).start().wait_for_output("Kafka Server started")
    for topic in POLICIES:
        clients.wait_in_sync(cluster, topic)
    ours.stop()
    theirs.weir("configs --alter --topic compacted --delete-config min.compaction.lag.ms")
    until("Kafka has compacted", lambda: not (theirs.data / f"compacted-0/{1:020}.log").exists())
    for path in [*ours.data.rglob("weir-manifest*"), ours.data / "log-start-offset-checkpoint"]:
        path.unlink(missing_ok=True)
    for topic, base in LOST_SEGMENTS.items():
        (ours.data / f"{topic}-0/{base:020}.log").unlink()

    serve_metrics(ours).start().wait_for_output("key-0: replaced the unverified offsets")
    until("all are verified", lambda: "\nweir_unverified_replicas 0\n" in http_get(ours.metrics_port, "/metrics"))
    assert "whole-0: replaced" not in ours.output()
    for topic in "whole", "first", "middle", "key":
        assert len(read_replica(ours.data / f"{topic}-0")) == len(KEYS)
