"""Prometheus watches three nodes with the files of deploy/monitoring. Faults fire the alerts, and a rolling restart fires none."""
import contextlib
import ctypes
import json
import os
import re
import shutil
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import pytest
from confluent_kafka.admin import NewTopic

from harness import clients, model_disk, wire
from harness.certificates import Authority
from harness.disks import Image, frozen, full
from harness.load import Worker
from harness.network import Network
from harness.node import Node, weir
from harness.ports import free_port
from harness.process import Process, run
from harness.replica_files import flip_bit
from harness.wait import LIMIT, until
from real.monitored import (MONITORING_DIR, TOPIC, Browser, MonitoredCluster, PrometheusServer, add_tls_listeners, http_get,
                            open_hanging_transaction, run_promtool, serve_metrics)

# A scrape takes 3 s while a thread of the node is stuck. The second job has time for that.
CONFIG = """\
global: {{scrape_interval: 1s, evaluation_interval: 1s}}
rule_files: [rules.yml]
scrape_configs:
  - {{job_name: weir, static_configs: [{{targets: {targets}}}]}}
  - {{job_name: slow, scrape_interval: 5s, scrape_timeout: 5s, static_configs: [{{targets: {targets}}}]}}
"""
NEEDS_SETTINGS = "expiry_time|(flush|sync)_duration"  # these panels have data only with TLS, or while there are syncs
PTRACE_ATTACH, PTRACE_DETACH, WAIT_ALL = 16, 17, 0x40000000


class Prometheus(PrometheusServer):
    """Watches a cluster. Each minute in alerts.yml lasts `minute` seconds, and so does each hour."""

    def __init__(self, cluster, minute):
        rules = re.sub(r"(for: |\[)(\d+)m", lambda m: f"{m[1]}{int(m[2]) * minute}s", (MONITORING_DIR / "alerts.yml").read_text())
        rules = rules.replace(" * 60\n", f" * {minute}\n").replace(" * 3600\n", f" * {minute}\n")
        config = CONFIG.format(targets=[f"{node.host}:{node.metrics_port}" for node in cluster.nodes])
        super().__init__(cluster.dir / "prometheus", {"prometheus.yml": config, "rules.yml": rules})
        self.wait_for_data(f'sum(up{{job="weir"}}) == {len(cluster.nodes)}')

    def fired(self, since):
        rows = self.query(f'max_over_time(ALERTS{{alertstate="firing"}}[{int(time.time() - since) + 1}s])')
        return {row["metric"]["alertname"] for row in rows}

    def wait_for_panels(self, is_wanted):
        panels = json.loads((MONITORING_DIR / "dashboard.json").read_text())["panels"]
        for expression in filter(is_wanted, (target["expr"] for panel in panels for target in panel.get("targets", ()))):
            self.wait_for_data(expression.replace("$__rate_interval", "10s").replace("$cluster", ""))

    def wait_for_alerts(self, *names):
        since = time.time()
        until(f"{names} fire", lambda: self.fired(since) >= set(names), 2 * LIMIT, state=lambda: self.fired(since))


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
    pending = 'ALERTS{alertname!~".*Slow|WeirRequestsQueue"}'  # a busy machine makes these pending; the next test has them
    until("no alert is pending", lambda: not prometheus.query(pending), state=lambda: prometheus.query(pending))
    prometheus.wait_for_panels(lambda expression: not re.search(NEEDS_SETTINGS, expression))
    assert not prometheus.fired(began)
    assert not prometheus.query('max_over_time(ALERTS{alertname="WeirPartitionsOffline"}[1h])'), "not even for a moment"


@pytest.mark.needs("promtool")
def test_the_alerts_about_latency_ignore_a_restart_but_not_a_lasting_delay(tmp_path):
    """The series are made up, so the machine's load doesn't matter. Each has one event a minute."""
    def case(seconds, firing):
        return {"interval": "1m",
                "input_series": [{"series": name % part, "values": values}
                                 for name in histograms for part, values in (("sum", seconds), ("count", "0+1x30"))],
                "promql_expr_test": [{"expr": 'count(count_over_time(ALERTS{alertstate="firing"}[1h])) or vector(0)', "eval_time": "30m",
                                      "exp_samples": [{"labels": "{}", "value": firing}]}]}

    histograms = ["weir_log_flush_duration_seconds_%s", "weir_metadata_sync_duration_seconds_%s",
                  *(f'weir_request_phase_duration_seconds_%s{{phase="{phase}"}}' for phase in ("queue", "local", "remote", "idle"))]
    quick, slow, stalls_for_three_minutes = "0+0.09x30", "0+0.6x30", "0+0x5 30 60 90+0x22"
    run_promtool(tmp_path, [case(quick, 0), case(stalls_for_three_minutes, 0), case(slow, 5)])


@pytest.mark.needs("promtool")
def test_an_upgrade_that_is_unfinished_after_a_day_fires_an_alert(tmp_path):
    def case(old_node_minutes, firing):
        return {"interval": "1m",
                "input_series": [{"series": 'weir_build_info{instance="a", version="0.4.0"}', "values": "1x1500"},
                                 {"series": 'weir_build_info{instance="b", version="0.4.0"}', "values": "1x1500"},
                                 {"series": 'weir_build_info{instance="c", version="0.3.0"}', "values": f"1x{old_node_minutes}"}],
                "promql_expr_test": [{"expr": 'count(count_over_time(ALERTS{alertstate="firing"}[2d])) or vector(0)', "eval_time": "25h",
                                      "exp_samples": [{"labels": "{}", "value": firing}]}]}

    run_promtool(tmp_path, [case(600, 0), case(1500, 1)], every_minutes=20)


def check_alerts(tmp_path, series, *expected, every_minutes=1):
    """promtool runs alerts.yml on made-up series, with one value a minute. expected: (minute, alert, [labels of each that fires])."""
    tests = [{"expr": f'ALERTS{{alertname="{alert}", alertstate="firing"}}', "eval_time": f"{minute}m",
              "exp_samples": [{"labels": f'ALERTS{{alertname="{alert}", alertstate="firing", {labels}}}', "value": 1} for labels in firing]}
             for minute, alert, firing in expected]
    case = {"interval": "1m", "input_series": [{"series": name, "values": values} for name, values in series.items()], "promql_expr_test": tests}
    run_promtool(tmp_path, [case], every_minutes)


@pytest.mark.needs("promtool")
def test_no_alert_mixes_two_clusters(tmp_path):
    """The healthy cluster b hides no problem of the cluster a, and their sums and versions cause no alert together."""
    series = {}
    for cluster, has_controller, version in (("a", 0, "0.4.0"), ("b", 1, "0.5.0")):
        labels = f'job="weir", cluster="{cluster}", instance="{cluster}1"'
        series |= {f"weir_quorum_leader_known{{{labels}}}": f"{has_controller}x1500", f"weir_partitions{{{labels}}}": "9x1500",
                   f'weir_build_info{{{labels}, version="{version}"}}': "1x1500",
                   f'weir_group_lag_records{{{labels}, group="g", topic="t"}}': "6000+1x1500"}
    series['weir_backup_interval_seconds{job="weir", cluster="b", instance="b1"}'] = "60x1500"
    check_alerts(tmp_path, series, (5, "WeirNoController", ['job="weir", cluster="a", severity="critical"']),
                 (60, "WeirConsumersFallBehind", []), (60, "WeirRestorePointAgeAbsent", []))
    check_alerts(tmp_path, series, (1480, "WeirVersionsDiffer", []), every_minutes=20)


def test_each_aggregation_and_join_of_the_alerts_keeps_the_cluster():
    expressions = " ".join(re.findall(r"expr: (.*)", (MONITORING_DIR / "alerts.yml").read_text()))
    operators = re.findall(r"\b(?:sum|min|max|avg|count|group|topk|bottomk|quantile|stddev|scalar|on|without|ignoring) ?(?:by )?\([^)]*", expressions)
    assert len(operators) > 20 and [operator for operator in operators if not re.search(r"\b(by|on) \(job, cluster", operator)] == []


@pytest.mark.needs("promtool")
def test_the_first_loss_and_the_first_damage_fire_alerts(tmp_path):
    """Neither series has an earlier value to rise from. The alert about the loss lasts its hour although the broker has died."""
    series = {'weir_records_given_up_time_seconds{instance="a", topic="t", partition="0"}': "_x9 600 stale",
              'weir_damage_found_total{instance="a"}': "_x9 1x20", 'process_start_time_seconds{instance="a"}': "_x9 500x20"}
    loss = ['topic="t", partition="0", severity="warning"']
    check_alerts(tmp_path, series, (10, "WeirRecordsGivenUp", loss), (60, "WeirRecordsGivenUp", loss), (71, "WeirRecordsGivenUp", []),
                 (10, "WeirDamageFound", ['instance="a", severity="warning"']))


@pytest.mark.needs("promtool")
def test_a_stuck_group_and_the_lag_in_time_fire_alerts(tmp_path):
    """The group `idle` is far behind too, but its coordinator takes it for abandoned."""
    series = {'weir_finding{finding="GROUP_STUCK", group="stuck"}': "1x10", 'weir_finding{finding="GROUP_LATE", group="late"}': "1x10",
              'weir_group_lag_seconds{group="late", topic="t"}': "2000+60x10", 'weir_group_lag_seconds{group="idle", topic="t"}': "90000+60x10"}
    check_alerts(tmp_path, series, (6, "WeirGroupStuck", ['group="stuck", severity="warning"']),
                 (6, "WeirGroupLate", ['group="late", severity="warning"']))


@pytest.mark.needs("promtool")
def test_a_late_leader_ends_no_alert_about_a_group(tmp_path):
    """The scrape of minute 7 lacks the ages of the group's records."""
    labels, gap = '{group="g", topic="t"}', "{0}x6 stale {0}x5"
    series = {'weir_finding{finding="GROUP_LATE", group="g"}': "1x12", f"weir_group_lag_seconds{labels}": gap.format(2000),
              f"weir_group_retention_used_ratio{labels}": gap.format(0.9)}
    check_alerts(tmp_path, series, *((minute, alert, ['group="g", severity="warning"'])
                                     for minute in (7, 8) for alert in ("WeirGroupLate", "WeirRetentionOvertakesGroup")))


def firing(prometheus, alert):
    """Returns the summaries of the alerts with that name."""
    alerts = json.loads(http_get(prometheus.port, "/api/v1/alerts"))["data"]["alerts"]
    return [each["annotations"]["summary"] for each in alerts if each["labels"]["alertname"] == alert and each["state"] == "firing"]


def findings_everywhere(node):
    """Returns the texts of the findings that `weir status`, the status page and `weir ui` show."""
    # For a moment, the page may still have the numbers that Prometheus has made the node collect while it was starting.
    until("the page knows the cluster", lambda: "findings" in json.loads(http_get(node.metrics_port, "/status.json")))
    sources = (node.weir("status --json", code=None).stdout, http_get(node.metrics_port, "/status.json"), node.weir("status --overview").stdout)
    return [" | ".join(finding["what"] for finding in json.loads(text)["findings"]) for text in sources]


@pytest.mark.needs("prometheus")
def test_an_alert_names_its_cluster_and_its_certificate(tmp_path):
    """One of two clusters has a certificate that ends tomorrow, which status and both pages show too. Clusters without names are noticed."""
    authority = Authority(tmp_path / "authority")
    nodes = {name: add_tls_listeners(serve_metrics(Node(tmp_path / name)), authority, A=authority.issue(name, days=days)).start()
             for name, days in (("old", 1), ("new", 30))}
    named = [{"targets": [f"127.0.0.1:{node.metrics_port}"], "labels": {"cluster": name}} for name, node in nodes.items()]
    jobs = [{"job_name": "weir", "static_configs": named},
            {"job_name": "careless", "static_configs": [{"targets": [target for each in named for target in each["targets"]]}]}]
    config = {"global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": ["rules.yml"], "scrape_configs": jobs}
    rules = re.sub(r"for: \d+m", "for: 1s", (MONITORING_DIR / "alerts.yml").read_text())
    prometheus = PrometheusServer(tmp_path / "prometheus", {"prometheus.yml": json.dumps(config), "rules.yml": rules})
    prometheus.wait_for_data('ALERTS{alertname="WeirClustersMixed", alertstate="firing", job="careless"}')
    prometheus.wait_for_data('ALERTS{alertname="WeirCertificateEnds", job="weir"}')
    assert not prometheus.query('ALERTS{alertname="WeirClustersMixed", job="weir"} or ALERTS{alertname=~"WeirCert.*", cluster="new"}')
    assert any(summary.startswith("Cluster old: A certificate of the listener A") for summary in firing(prometheus, "WeirCertificateEnds"))
    until("all show it", lambda: all("a certificate of node 1 (listener A) has 23 h" in text for text in findings_everywhere(nodes["old"])),
          state=lambda: findings_everywhere(nodes["old"]))
    nodes["old"].weir("status", code=2)
    nodes["new"].weir("status")


@pytest.mark.needs("prometheus")
@pytest.mark.parametrize("by_operator", [False, True])
def test_an_unclean_election_warns_everywhere(tmp_path, by_operator):
    """The old leader's records are gone, so nothing is set aside. The warning outlasts the controller that has decided, and a restart."""
    def counted(series):
        return sum(float(line.split()[-1]) for node in cluster.nodes for line in http_get(node.metrics_port, "/metrics").splitlines()
                   if line.startswith(series + " "))

    def all_warn():
        return all("acknowledged records of t-0 may be lost" in text for text in findings_everywhere(third))

    cluster = MonitoredCluster(tmp_path).start()
    first, second, third = cluster.nodes
    prometheus = Prometheus(cluster, minute=60)
    clients.create_topic(cluster, "t", assignment=[[1, 2]],
                         config={"unclean.leader.election.enable": str(not by_operator).lower(), "min.insync.replicas": "1"})
    second.stop()
    first.weir("produce", "--topic", "t", input="only on the first\n")
    assert "\nweir_isr_shrinks_total 1\n" in http_get(first.metrics_port, "/metrics")
    first.stop()
    shutil.rmtree(next(first.data.glob("**/t-0")))
    second.start()
    if by_operator:
        third.weir("leader-election --election-type unclean --topic t --partition 0 --yes")
    until("the alert fires", lambda: firing(prometheus, "WeirRecordsGivenUp"))
    assert firing(prometheus, "WeirRecordsGivenUp")[0].startswith("Acknowledged records of t-0 may be lost")
    second.wait_for_output("WARN [metadata] t-0: broker 2 became the leader in an unclean election")
    first.start()
    until("the old leader is in sync", lambda: counted("weir_isr_expands_total") == 1)
    assert counted("weir_unclean_leader_elections_total") == counted('weir_records_given_up_total{decision="elected_uncleanly"}') == 1
    for node in cluster.nodes:
        until("all warn", all_warn, state=lambda: findings_everywhere(third))
        node.stop()
        node.start()
    until("all warn", all_warn, state=lambda: findings_everywhere(third))
    assert firing(prometheus, "WeirRecordsGivenUp")
    assert third.weir("events --kind loss --warnings --topic t").stdout.count("unclean election") == 1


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
@pytest.mark.needs("prometheus", "chromium", "chromedriver")
def test_problems_are_shown_while_they_last(tmp_path):
    """A directory that is full, and one that hangs, show in `weir status` and on the page, and fire their alerts until they work again."""
    def status():
        return first.weir("status", code=None).stdout

    def wait_until_over(alert):
        until(f"{alert} has ended", lambda: not prometheus.query(f'ALERTS{{alertname="{alert}"}}') and "log directory" not in status())

    with Image(f"{tmp_path}/disk", 64) as disk:
        cluster = MonitoredCluster(tmp_path)
        first, _, third = cluster.nodes
        third.settings += [f"metadata.log.dir={third.data}", f"log.dirs={disk.path}/data", "num.serving.threads=2"]
        prometheus = Prometheus(cluster.start_with_traffic(), minute=1)
        browser = Browser(tmp_path / "browser").show_page(third)
        with full(disk):
            prometheus.wait_for_alerts("WeirDirectoryFull")
            assert f"1 log directory is full: {disk.path}/data of broker 3" in status()
            browser.wait_for_texts(f"1 log directory is full: {disk.path}/data of broker 3")
        wait_until_over("WeirDirectoryFull")
        with frozen(disk):
            prometheus.wait_for_alerts("WeirDirectoryHangs")
            browser.wait_for_texts(f"1 log directory hangs: {disk.path}/data of broker 3")
        wait_until_over("WeirDirectoryHangs")
        cluster.traffic.end()
        cluster.stop()


@pytest.mark.soak
@pytest.mark.needs("prometheus", "chromium", "chromedriver")
def test_damage_is_shown_until_it_is_given_up(tmp_path):
    """While the other replica is down, the repair waits. When that lacks the record too, the page and an alert give the command."""
    skip = "scrub --topic t --partition 0 --skip 0-0"
    cluster = MonitoredCluster(tmp_path).start()
    first, second, _ = cluster.nodes
    prometheus, browser = Prometheus(cluster, minute=1), Browser(tmp_path / "browser").show_page(first)
    clients.create_topic(cluster, "t", assignment=[[1, 2]])
    first.weir("produce", "--topic", "t", input="a record\n")
    second.stop()
    for node in (first, second):
        with next(node.data.glob(f"**/t-0/{0:020}.log")).open("r+b") as segment:
            segment.seek(65)  # within the record
            segment.write(b"bad")
    first.weir("scrub --topic t --timeout 0", code=1)
    browser.wait_for_texts("1 damaged replica is being repaired or waits for another replica (on broker 1)")
    prometheus.wait_for_alerts("WeirRepairWaits")

    second.start()
    browser.wait_for_texts("No replica has the records at offsets 0-0 of t-0", f"weir {skip}")
    prometheus.wait_for_alerts("WeirRecordsLost")
    assert f"weir {skip}" in http_get(prometheus.port, "/api/v1/alerts")

    first.weir(skip, "--yes")
    browser.wait_for_texts("Acknowledged records of t-0 may be lost")
    until("the alerts have ended", lambda: not prometheus.query('ALERTS{alertname=~"WeirRecordsLost|WeirRepairWaits"}'))
    cluster.stop()


@pytest.mark.soak
@pytest.mark.needs("prometheus")
def test_records_that_were_set_aside_fire_an_alert_until_their_file_is_gone(tmp_path):
    cluster = MonitoredCluster(tmp_path).start()
    first, second, _ = cluster.nodes
    prometheus = Prometheus(cluster, minute=1)
    clients.create_topic(cluster, "t", config={"unclean.leader.election.enable": "true", "min.insync.replicas": "1"}, assignment=[[1, 2]])
    first.weir("produce", "--topic", "t", input="on both\n")
    second.stop()
    first.weir("produce", "--topic", "t", input="only on the first\n")
    first.stop()
    second.start().weir("produce", "--topic", "t", input="in its place\n")
    first.start()
    prometheus.wait_for_alerts("WeirRecordsSetAside")
    assert "broker 1 has set aside possibly acknowledged records" in cluster.weir("status", code=2).stdout
    [kept] = first.data.glob("**/weir-set-aside.committed.*")
    dumped = weir("dump", "--print-data-log", "--files", kept).stdout
    assert "Log starting offset: 1" in dumped and "only on the first" in dumped and "on both" not in dumped
    kept.unlink()
    until("the alert has ended", lambda: not prometheus.query('ALERTS{alertname="WeirRecordsSetAside"}'))
    cluster.stop()


class Writes(Worker):
    """Writes to a topic that the node leads, one request at a time."""

    def __init__(self, node, topic, size=1):
        super().__init__("writes")
        self.node, self.request = node, wire.produce(topic, wire.batch(wire.record(0, bytes(size), b"key")))

    def run(self):
        with wire.Connection(self.node.bootstrap) as connection:
            while not self.ending.wait(0.1):
                connection.exchange(self.request)


@pytest.mark.soak
@pytest.mark.needs("prometheus")
def test_what_is_overdue_fires_its_alert(tmp_path):
    """A certificate that ends tomorrow, a hanging transaction, a cleaner that doesn't work, and a client that exceeds its quota."""
    cluster, authority = MonitoredCluster(tmp_path), Authority(tmp_path / "authority")
    first = add_tls_listeners(cluster.node(1), authority, A=authority.issue("node", days=1))
    first.settings += ["transaction.partition.verification.enable=false", "log.cleaner.backoff.ms=3600000",
                       "log.flush.offset.checkpoint.interval.ms=2000"]
    prometheus = Prometheus(cluster.start(), minute=1)
    clients.create_topic(cluster, "t", assignment=[[1]])
    clients.create_topic(cluster, "c", assignment=[[1]], config={"cleanup.policy": "compact", "segment.bytes": 1 << 20, "flush.ms": 100})
    first.weir("configs --alter --entity-type clients --entity-default --add-config producer_byte_rate=100000")
    open_hanging_transaction(first, "t", int(time.time() * 1000))
    writes = Writes(first, "c", 100000).start()
    prometheus.wait_for_panels(lambda expression: re.search(NEEDS_SETTINGS, expression))
    prometheus.wait_for_alerts("WeirCertificateExpires", "WeirCertificateEnds", "WeirTransactionHangs", "WeirCompactionBehind",
                               "WeirClientsThrottled")
    writes.end()


@pytest.mark.soak
@pytest.mark.root
@pytest.mark.needs("prometheus", "strace")
def test_a_slow_disk_fires_the_alerts_about_time(tmp_path):
    """Slow syncs are local time where that broker leads, and remote time where it follows. Writes that block make requests queue."""
    def delay(calls):
        flags = [f"-p{slow.pid}", f"-etrace={calls}", f"-einject={calls}:delay_enter=700ms"]
        return Process(tmp_path / calls, ["strace", "-f", *flags]).start()

    def wait_for(alert, node):
        prometheus.wait_for_data(f'ALERTS{{alertname="{alert}", alertstate="firing", instance=~".*:{node.metrics_port}"}}')

    cluster = MonitoredCluster(tmp_path)
    for node in cluster.nodes:
        node.settings += ["log.durable=true", "num.serving.threads=1"]
    prometheus = Prometheus(cluster.start(), minute=3)  # only the slow job can scrape a blocked thread, and a rate needs two samples
    healthy, slow, _ = sorted(cluster.nodes, key=lambda node: "\nweir_controller_active 1" in http_get(node.metrics_port, "/metrics"))
    clients.create_topic(cluster, "led", assignment=[[slow.id]])
    clients.create_topic(cluster, "followed", assignment=[[healthy.id, slow.id]])
    writers, syncs = [Writes(slow, "led").start(), Writes(healthy, "followed").start()], delay("fdatasync,io_submit")
    wait_for("WeirSyncsSlow", slow)
    wait_for("WeirRequestsSlow", slow)
    wait_for("WeirReplicationSlow", healthy)
    until("the metadata's alert fires", lambda: healthy.weir(f"configs --alter --topic led --add-config retention.ms={time.time_ns()}")
          and prometheus.query('ALERTS{alertname="WeirMetadataSyncsSlow", alertstate="firing"}'))
    syncs.kill()
    writes = delay("pwrite64,pwritev,pwritev2")
    writers += [Writes(slow, "led").start() for _ in range(2)]  # a single client may always find the thread idle
    wait_for("WeirRequestsQueue", slow)
    writes.kill()
    for writer in writers:
        writer.end()


@pytest.mark.soak
@pytest.mark.root
@pytest.mark.needs("prometheus")
def test_a_disk_that_is_behind_fires_an_alert(tmp_path):
    began, port = time.time(), free_port()
    node = model_disk.start_node(tmp_path, "ext4", [f"metrics.listener=127.0.0.1:{port}"])
    node.metrics_port = port
    prometheus = Prometheus(SimpleNamespace(nodes=[node], dir=tmp_path), minute=1)
    until("it fires", lambda: model_disk.offer(node.bootstrap, load=10, seconds=3) and "WeirDiskBehind" in prometheus.fired(began))


def test_damage_in_the_old_metadata_log_fires_an_alert(tmp_path):
    """A snapshot covers the damaged batch, so the node starts and serves."""
    cluster = MonitoredCluster(tmp_path)
    third = cluster.node(3)
    third.settings.append("metadata.log.max.snapshot.interval.ms=300")
    prometheus = Prometheus(cluster.start(), minute=1)
    directory = next(third.data.glob("**/__cluster_metadata-0"))
    for topic in ("a", "b"):  # each is longer than the distance between two rows of the index
        snapshots = set(directory.glob("*.checkpoint"))
        clients.create_topic(cluster, topic, 100)
        until("there is a new snapshot", lambda: set(directory.glob("*.checkpoint")) - snapshots)
    third.stop()
    with min(directory.glob("*.log")).open("r+b") as segment:
        flip_bit(segment, 16)  # the magic byte of the first batch
    third.start()
    prometheus.wait_for_alerts("WeirMetadataDamaged")
    assert "broker 3 found damage in its metadata log" in cluster.weir("status", code=2).stdout
    cluster.stop()


@pytest.mark.soak
@pytest.mark.root
@pytest.mark.needs("ip", "prometheus", "chromium", "chromedriver")
def test_a_cut_between_two_brokers_is_shown(tmp_path):
    """`weir status`, the page and an alert name a follower and the leader that it can't fetch from."""
    cluster = MonitoredCluster(tmp_path)
    network, (first, second, third) = Network(cluster), cluster.nodes
    for node in cluster.nodes:
        node.settings.append(f"metrics.listener={node.host}:{node.metrics_port}")
    clients.create_topic(cluster.start(), "t", assignment=[[1, 2, 3]])
    prometheus, browser = Prometheus(cluster, minute=1), Browser(tmp_path / "browser").show_page(third)
    with network.broker_port_blocked([second], [first]):
        prometheus.wait_for_alerts("WeirLeaderUnreachable")
        browser.wait_for_texts("can't fetch records: broker 2 from broker 1")
        assert "can't fetch records: broker 2 from broker 1" in cluster.weir("status", code=1).stdout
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
