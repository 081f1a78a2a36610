"""One topic can't take a disk's last space."""
import json

import pytest

from harness import clients
from harness.cluster import Cluster
from harness.disks import Tmpfs
from harness.wait import LIMIT, until
from real.monitored import MONITORING_DIR, run_promtool

RECORDS = 600  # of 100 KB, which is more than the small disk takes


@pytest.mark.root
def test_a_flood_stops_at_a_followers_last_space_and_goes_on_in_order(tmp_path):
    """Only a follower's disk is small. Status names the flooder, another topic still reaches all three replicas, and when the disk has
    grown, the flooder's idempotent producer delivers each record once, and in order."""
    cluster = Cluster(tmp_path)
    delivered = []

    def status():
        return cluster.weir("status", code=None).stdout

    with Tmpfs(tmp_path / "disk", 48) as disk:
        cluster.node(3).settings += [f"log.dirs={disk.path}/data", f"metadata.log.dir={cluster.node(3).data}"]
        cluster.start()
        for topic in ("careless", "orders"):
            clients.create_topic(cluster, topic, assignment=[[1, 2, 3]], config={"min.insync.replicas": 3})
        flooder = clients.producer(cluster, {"enable.idempotence": True, "batch.num.messages": 1})
        for _ in range(RECORDS):
            flooder.produce("careless", bytes(100000), on_delivery=lambda error, record: delivered.append(error or record.offset()))
        until("status names the topic", lambda: "other topics go on: careless (" in status(), state=status)
        assert "of broker 3" in status()

        careful = clients.producer(cluster)
        careful.produce("orders", bytes(100000), on_delivery=lambda error, record: delivered.append(error or "order"))
        assert careful.flush(LIMIT) == 0 and delivered.pop() == "order"
        assert flooder.flush(0) > 0 and " is full" not in cluster.node(3).output()

        disk.grow(200)
        assert flooder.flush(LIMIT) == 0
        assert delivered == list(range(RECORDS))
        cluster.stop()


@pytest.mark.needs("promtool")
def test_the_alert_names_the_topic_the_user_the_growth_and_the_time_left(tmp_path):
    rules = MONITORING_DIR / "alerts.yml"
    labels = {"instance": "a", "dir": "/d", "topic": "careless", "user": "bob"}
    selector = ",".join(f'{name}="{value}"' for name, value in labels.items())
    action = json.loads(rules.read_text().split("alert: WeirTopicFillsDisk")[1].split("action: ")[1].splitlines()[0])
    summary = "A topic is filling a disk: careless (user bob, 12MB/s on /d of a, full in 3h 0m 0s)"
    case = {"interval": "1m",
            "input_series": [{"series": f"weir_flood_time_left_seconds{{{selector}}}", "values": "10800x10"},
                             {"series": f"weir_flood_growth_bytes_per_second{{{selector}}}", "values": "12000000x10"}],
            "alert_rule_test": [{"eval_time": "5m", "alertname": "WeirTopicFillsDisk",
                                 "exp_alerts": [{"exp_labels": {**labels, "severity": "warning"},
                                                 "exp_annotations": {"summary": summary, "action": action}}]}]}
    run_promtool(tmp_path, [case])
