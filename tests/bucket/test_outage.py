"""What clients and the operator see while the bucket is down."""
import json
import os

import pytest

from bucket.buckets import await_point
from harness import clients
from harness.wait import until
from real.monitored import Browser, serve_metrics
from real.monitoring.test_monitoring import Prometheus
from sql.support import Ui

QUICK = ("backup.interval.ms=200", "remote.log.manager.task.interval.ms=100", "log.retention.check.interval.ms=100")


def status(cluster):
    return json.loads(cluster.weir("status", "--json", code=None).stdout)


def test_clients_go_on_and_the_status_says_how_long_the_disks_last(start_cluster, bucket):
    cluster = start_cluster(*QUICK, nodes=1)
    cluster.weir("features", "upgrade", "--feature", "weir.version=2", "--yes")
    clients.create_topic(cluster, "t", config={"remote.storage.enable": "true", "segment.bytes": "1048576", "local.retention.bytes": "1"})
    until("there is a point", lambda: status(cluster).get("restorePointAgeMs") is not None)
    away = bucket.path.rename(bucket.path.with_name("away"))
    written = []

    def write_and_look():
        written.append("".join(os.urandom(50000).hex() + "\n" for _ in range(10)))
        cluster.weir("produce", "--topic", "t", input=written[-1])
        effects = [" ".join(f["effects"]) for f in status(cluster)["findings"] if "can't use the bucket" in f["what"]]
        return effects and "a disk of broker 1 is full in" in effects[0] and "no complete restore point for" in effects[0]
    until("the status has a forecast", write_and_look, state=lambda: status(cluster))
    assert cluster.weir("consume", "--topic", "t", "--from-beginning", "--max-messages", str(10 * len(written))).stdout == "".join(written)
    away.rename(bucket.path)
    until("the findings have ended", lambda: "bucket" not in str(status(cluster)["findings"]), state=lambda: status(cluster))


@pytest.mark.needs("chromium", "chromedriver")
def test_both_pages_show_the_age_of_the_backup(start_cluster, tmp_path):
    cluster = start_cluster(*QUICK, nodes=1)
    cluster.stop()
    node = serve_metrics(cluster.nodes[0]).start()
    clients.create_topic(cluster, "t")
    browser = Browser(tmp_path / "browser")
    for url in (f"http://{node.host}:{node.metrics_port}/", Ui(tmp_path, node).url):
        browser.call("/url", {"url": url})
        browser.wait_for_texts("the last complete restore point is")


@pytest.mark.soak
@pytest.mark.needs("prometheus")
def test_an_old_restore_point_fires_an_alert(start_cluster, bucket):
    cluster = start_cluster(*QUICK, nodes=1)
    cluster.stop()
    serve_metrics(cluster.nodes[0])
    prometheus = Prometheus(cluster.start(), minute=1)
    prometheus.wait_for_data("weir_backup_points_total > 0")
    away = bucket.path.rename(bucket.path.with_name("away"))
    prometheus.wait_for_alerts("WeirBucketFails", "WeirRestorePointOld")
    away.rename(bucket.path)
    until("the alerts have ended", lambda: not prometheus.query('ALERTS{alertname=~"WeirBucketFails|WeirRestorePointOld"}'))


@pytest.mark.soak
@pytest.mark.needs("prometheus")
def test_a_lost_object_and_a_missing_bucket_url_fire_alerts(start_cluster, bucket):
    """The only replica is down, so the lost pack can't be replaced. Then its broker comes back without the bucket."""
    cluster = start_cluster(*QUICK, "bucket.grace.ms=4000")
    cluster.stop()
    for node in cluster.nodes:
        serve_metrics(node)
    prometheus = Prometheus(cluster.start(), minute=1)
    clients.create_topic(cluster, "t", assignment=[[3]])
    cluster.weir("produce", "--topic", "t", input="a record\n")
    await_point(bucket, cluster)
    prometheus.wait_for_data("weir_backup_points_total > 0")
    cluster.node(3).kill()
    next(bucket.path.glob("*/packs/*/*")).unlink()
    prometheus.wait_for_alerts("WeirRestorePointBroken")
    until("`weir status` names the partition", lambda: "t-0 has no leader; the points may lack all records" in " ".join(
        cluster.node(1).weir("status", code=None).stdout.split()))
    cluster.node(3).settings = [setting for setting in cluster.node(3).settings if not setting.startswith("bucket.")]
    cluster.start()
    prometheus.wait_for_alerts("WeirRestorePointAgeAbsent")
