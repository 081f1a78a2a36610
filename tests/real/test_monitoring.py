"""Prometheus watches three nodes with the files of deploy/monitoring. Faults fire the alerts, and a rolling restart fires none."""
import contextlib
import ctypes
import json
import os
import re
import shutil
import socket
import time
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from confluent_kafka.admin import NewTopic

from harness import ROOT, clients, wire
from harness.disks import Image, frozen, full
from harness.load import Worker
from harness.node import Node
from harness.ports import free_port
from harness.process import Process, run
from harness.wait import LIMIT, until
from real.monitored import TOPIC, MonitoredCluster, http_get, serve_metrics

FILES = ROOT / "deploy" / "monitoring"
# A scrape takes 3 s while a thread of the node is stuck. The second job has time for that.
CONFIG = """\
global: {{scrape_interval: 1s, evaluation_interval: 1s}}
rule_files: [rules.yml]
scrape_configs:
  - {{job_name: weir, static_configs: [{{targets: {targets}}}]}}
  - {{job_name: slow, scrape_interval: 5s, scrape_timeout: 5s, static_configs: [{{targets: {targets}}}]}}
"""
PTRACE_ATTACH, PTRACE_DETACH, WAIT_ALL = 16, 17, 0x40000000


class Prometheus(Process):
    """Watches a cluster. Each minute in alerts.yml lasts `minute` seconds."""

    def __init__(self, cluster, minute):
        self.port = free_port()
        super().__init__(cluster.dir / "prometheus", ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
                                                      f"--web.listen-address=127.0.0.1:{self.port}"])
        rules = re.sub(r"(for: |\[)(\d+)m", lambda m: f"{m[1]}{int(m[2]) * minute}s", (FILES / "alerts.yml").read_text())
        (self.dir / "rules.yml").write_text(rules)
        (self.dir / "prometheus.yml").write_text(CONFIG.format(targets=[f"127.0.0.1:{node.metrics_port}" for node in cluster.nodes]))
        self.start().wait_for_output("Server is ready")
        self.wait_for_data('sum(up{job="weir"}) == 3')

    def query(self, expression):
        response = json.loads(http_get(self.port, "/api/v1/query?" + urllib.parse.urlencode({"query": expression})))
        return [row for row in response["data"]["result"] if row["value"][1] != "NaN"]

    def wait_for_data(self, expression):
        self.wait_until(f"data for {expression}", lambda: self.query(expression))

    def fired(self, since):
        rows = self.query(f'max_over_time(ALERTS{{alertstate="firing"}}[{int(time.time() - since) + 1}s])')
        return {row["metric"]["alertname"] for row in rows}

    def wait_for_alerts(self, *names):
        since = time.time()
        until(f"{names} fire", lambda: self.fired(since) >= set(names), 2 * LIMIT, state=lambda: self.fired(since))


def test_the_list_of_metrics_and_the_alerts_are_up_to_date():
    run(FILES / "table.py", "--check")


@pytest.mark.needs("prometheus", "promtool")
def test_a_rolling_restart_fires_no_alert_and_the_dashboard_has_data(tmp_path):
    """With the real alert durations, a rolling restart fires no alert and leaves none pending. promtool accepts the metrics."""
    began = time.time()
    cluster = MonitoredCluster(tmp_path).start_with_traffic()
    prometheus = Prometheus(cluster, minute=60)
    for node in cluster.nodes:
        run("promtool", "check", "metrics", input=http_get(node.metrics_port, "/metrics"))
    for node in cluster.nodes:
        node.stop()
        prometheus.wait_for_data(f'ALERTS{{alertname="WeirNodeDown", instance="127.0.0.1:{node.metrics_port}"}}')
        node.start()
        until("all replicas are in sync", lambda: all(
            "\nweir_cluster_partitions_under_replicated 0\n" in http_get(each.metrics_port, "/metrics") for each in cluster.nodes))
    until("no alert is pending", lambda: not prometheus.query("ALERTS"), state=lambda: prometheus.query("ALERTS"))
    for panel in json.loads((FILES / "dashboard.json").read_text())["panels"]:
        for target in panel.get("targets", ()):
            prometheus.wait_for_data(target["expr"].replace("$__rate_interval", "10s"))
    assert not prometheus.fired(began)
    assert not prometheus.query('max_over_time(ALERTS{alertname="WeirPartitionsOffline"}[1h])'), "not even for a moment"


@pytest.mark.needs("prometheus")
def test_dead_nodes_fire_alerts(tmp_path):
    """One dead node takes partitions offline and stops writes. With a second one, there is no controller."""
    cluster = MonitoredCluster(tmp_path).start()
    clients.create_topic(cluster, "alone", 6)
    clients.create_topic(cluster, "strict", 6, replicas=3, config={"min.insync.replicas": "3"})
    prometheus = Prometheus(cluster, minute=1)
    cluster.node(3).kill()
    prometheus.wait_for_alerts("WeirNodeDown", "WeirPartitionsOffline", "WeirWritesRefused")
    cluster.node(2).kill()
    prometheus.wait_for_alerts("WeirNoController")


@contextlib.contextmanager
def stuck_thread(node, name):
    """Freezes one thread of the node while the others continue."""
    thread = next(int(task.name) for task in Path(f"/proc/{node.pid}/task").iterdir() if (task / "comm").read_text().strip() == name)
    libc = ctypes.CDLL(None, use_errno=True)
    assert libc.ptrace(PTRACE_ATTACH, thread, None, None) == 0, os.strerror(ctypes.get_errno())
    os.waitpid(thread, WAIT_ALL)
    try:
        yield
    finally:
        libc.ptrace(PTRACE_DETACH, thread, None, None)


class Crowd(Worker):
    """Opens `count` connections that send nothing, and then five more each second."""

    def __init__(self, node, count):
        super().__init__("crowd")
        self.address, self.count = (node.host, node.port), count

    def run(self):
        with contextlib.ExitStack() as connections:
            while not self.ending.wait(0 if self.count > 0 else 0.2):
                connection = connections.enter_context(socket.socket())
                connection.setblocking(False)
                connection.connect_ex(self.address)
                self.count -= 1


@pytest.mark.soak
@pytest.mark.root
@pytest.mark.needs("prometheus")
def test_each_other_fault_fires_its_alert(tmp_path):
    """Each of these faults fires its alert: too many connections, a stuck thread, a disk that fills up and fails, a missing replica, a
    lagging group, and corrupt records."""
    with Image(f"{tmp_path}/disk", 64) as disk:
        cluster = MonitoredCluster(tmp_path)
        first, second, third = cluster.nodes
        second.prefix = ["prlimit", "--nofile=1024:1024"]
        third.settings.append(f"log.dirs={third.data},{disk.path}/data")
        prometheus = Prometheus(cluster.start_with_traffic(), minute=2)

        crowd = Crowd(second, 1100).start()
        with stuck_thread(first, "net-acceptor"), open(f"{disk.path}/filler", "wb") as filler:
            os.posix_fallocate(filler.fileno(), 0, int(shutil.disk_usage(disk.path).free * 0.95))
            prometheus.wait_for_alerts("WeirConnectionsRefused", "WeirThreadStuck", "WeirDiskAlmostFull", "WeirDiskFull")
        crowd.end()
        disk.die()
        prometheus.wait_for_alerts("WeirDiskFailed")

        third.kill()
        with min(third.data.glob(f"{TOPIC}-*/{0:020}.log")).open("r+b") as segment:
            segment.seek(100)  # within the records of the first batch
            segment.write(b"damaged")
        cluster.traffic.read_limit = 50
        cluster.traffic.write(60000)
        prometheus.wait_for_alerts("WeirUnderReplicated", "WeirConsumersFallBehind")
        third.start(wait=False)
        prometheus.wait_for_alerts("WeirDamageFound")


@pytest.mark.soak
@pytest.mark.root
@pytest.mark.needs("prometheus")
def test_ailments_are_shown_while_they_last(tmp_path):
    """A directory that is full, and one that hangs, show in `weir status` and fire their alerts until they work again. Records that no
    replica has fire an alert with the command that gives them up."""
    def status():
        return first.weir("status", code=None).stdout

    def wait_until_over(alert):
        until(f"{alert} has ended", lambda: not prometheus.query(f'ALERTS{{alertname="{alert}"}}') and "log directory" not in status())

    with Image(f"{tmp_path}/disk", 64) as disk:
        cluster = MonitoredCluster(tmp_path)
        first, _, third = cluster.nodes
        third.settings += [f"metadata.log.dir={third.data}", f"log.dirs={disk.path}/data", "num.serving.threads=2"]
        prometheus = Prometheus(cluster.start_with_traffic(), minute=1)
        with full(disk):
            prometheus.wait_for_alerts("WeirDirectoryFull")
            assert f"1 log directory is full: {disk.path}/data of broker 3" in status()
        wait_until_over("WeirDirectoryFull")
        with frozen(disk):
            prometheus.wait_for_alerts("WeirDirectoryHangs")
        wait_until_over("WeirDirectoryHangs")

        clients.create_topic(cluster, "alone", assignment=[[1]])
        first.weir("produce", "--topic", "alone", input="a record\n")
        with next(first.data.glob(f"**/alone-0/{0:020}.log")).open("r+b") as segment:
            segment.seek(65)  # within the record
            segment.write(b"bad")
        first.weir("scrub", "--topic", "alone", code=1)
        prometheus.wait_for_alerts("WeirRecordsLost")
        assert "weir scrub --topic alone --partition 0 --skip 0-0" in http_get(prometheus.port, "/api/v1/alerts")
        cluster.traffic.end()
        cluster.stop()


@pytest.mark.soak
def test_a_node_with_100000_partitions_serves_metrics_and_clients(tmp_path):
    """The metrics count all partitions, and clients get responses while the metrics are read again and again."""
    node = serve_metrics(Node(tmp_path)).start()
    admin = clients.admin(node)
    for i in range(10):  # one request may create 10,000 partitions
        admin.create_topics([NewTopic(f"many{i}", 10000, 1)], request_timeout=LIMIT)[f"many{i}"].result()

    def counts_all():
        return "\nweir_partitions 100000\n" in http_get(node.metrics_port, "/metrics")

    until("all partitions are counted", counts_all)
    with ThreadPoolExecutor(1) as scraper:
        for _ in range(5):
            time.sleep(0.3)  # a scrape within 250 ms of the previous one would get cached values
            scrape = scraper.submit(counts_all)
            while not scrape.done():
                wire.check_serves(node)
            assert scrape.result()
    node.stop()
