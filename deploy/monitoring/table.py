"""Makes docs/metrics.md of broker/monitor/metrics.def, and alerts.yml of cluster/findings.def, for ../generate.py."""
import json
import os
import re
from collections import namedtuple
from pathlib import Path

HERE = os.path.dirname(os.path.abspath(__file__))
TABLE = os.path.join(HERE, "../../broker/monitor/metrics.def")
FINDINGS = os.path.join(HERE, "../../cluster/findings.def")
STRINGS = r'((?:"(?:[^"\\]|\\.)*"\s*)+)'
LABELS = {"NODE": "", "BUCKET": "", "BALANCER": "",
          "BUILD": "version", "API": "api", "ERROR": "api, error", "LOOP": "loop", "DIR": "dir", "EVENT": "event",
          "VOTER": "node", "FOLLOWER": "broker", "LEADER": "broker", "LOST": "topic, partition, offsets", "TOPIC": "topic",
          "CLUSTER": "cluster_id", "FINDING": "finding, and topic or group", "DECISION": "decision", "GIVEN_UP": "topic, partition",
          "FLOOD": "dir, topic, user", "STATE": "kind", "PHASE": "api, phase", "LISTENER": "listener", "ZONE": "traffic, peer_zone",
          "GROUP": "group, topic", "ACTIVITY": "group",
          "SHARE_GROUP": "group, topic", "DELIVERY": "group, topic", "PARTITION": "topic, partition",
          "REQUEST": "request", "VERSION": "request, version", "QUANTILE": "request, quantile", "PURGATORY": "delayedOperation",
          "FETCHER": "clientId", "PROCESSOR": "listener, networkProcessor", "RAFT_STATE": "current_state"}
NODES = {"BROKERS": "brokers", "CONTROLLERS": "controllers", "ALL_NODES": "all"}
HEAD = """# Metrics

<!-- `make docs` writes this page from broker/monitor/metrics.def. -->

`http://HOST:9404/metrics` serves these metrics in Prometheus' text format; [Monitoring](monitoring.md) says how
to collect them. `metrics.partitions=true` adds the metrics with the label `partition`. The last column names
the MBeans of Apache Kafka that say the same. Some metrics can also have [Kafka's names](#kafkas-names).

| metric | type | labels | what it says | Kafka's MBean |
|---|---|---|---|---|
"""
KAFKA_HEAD = """
## Kafka's names

[`metrics.kafka.names=true`](monitoring.md#keep-kafkas-dashboards-and-alerts) adds these metrics. Their names, types and labels are those that Strimzi's rules for
Prometheus' JMX exporter give Kafka's MBeans. Strimzi has left out the metrics of requests since its release 1.3, so those have the names of its earlier rules.
Each metric with only the label `topic` also has a series without that label, for all topics. The metrics of partitions don't need `metrics.partitions`.

These panels of Strimzi's dashboards stay empty:

| dashboard | panels | why |
|---|---|---|
| Kafka, KRaft | JVM Memory Used, JVM GC Time, JVM GC Count, JVM Thread Count | weir has no JVM. `process_resident_memory_bytes` has its memory |
| Kafka, KRaft | Memory Usage, CPU Usage | Kubernetes has these numbers, and the panels ask for a container named `kafka`. The chart's is named `weir` |
| KRaft | Current Voted Leader, Metadata Records Commit Latency, and the four rates of the metadata topic's bytes, requests and responses | weir's Raft doesn't count these |

The panel Available Disk Space, and Strimzi's alerts about disk space and containers, also get their numbers from Kubernetes. The two alerts about containers ask for the
name `kafka`, so change that to `weir`. Otherwise KafkaNodeContainersDown fires always, and the alert about restarts never.

| metric | type | labels | on which nodes | what it says |
|---|---|---|---|---|
"""
ALERTS_HEAD = """# Alerts for Prometheus. In prometheus.yml:
#   rule_files: [/etc/prometheus/weir-alerts.yml]
#   scrape_configs:
#     - job_name: weir
#       static_configs: [{targets: ['a.example:9404', 'b.example:9404', 'c.example:9404'], labels: {cluster: main}}]
# For a further cluster, add its targets to the same job, with another value of the label `cluster`.
# Restarting the nodes one after the other fires no alert. tests/real/monitoring/test_monitoring.py checks that, and that faults fire them.
# `make docs` writes this file. Severities, limits and texts are those of `weir status` and of the status page.
groups:
  - name: weir
    rules:
"""
# The labels that tell clusters apart. The operator gives each cluster's targets the second one.
CLUSTER = "job, cluster"
CLUSTER_IN_WORDS = "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}"
DEFAULT_VALUES = {"names": "$instance", "detail": "weir status says why"}
# The user, the growth and the disk of a topic that floods a disk, as far as they are known. The growth is another metric, so it needs a query.
FLOODER = ("{{ with $labels.user }}user {{ . }}, {{ end }}"
           '{{ with printf "weir_flood_growth_bytes_per_second{instance=%q,dir=%q,topic=%q} > 0" $labels.instance $labels.dir $labels.topic | query }}'
           "{{ . | first | value | humanize }}B/s {{ end }}on {{ $labels.dir }} of {{ $labels.instance }}")
SHORT_FORMS = {"value": "{{ $value }}", "duration": "{{ $value | humanizeDuration }}", "flooder": FLOODER}

# kafka_nodes and kafka_name are empty unless metrics.kafka.names adds the metric
Metric = namedtuple("Metric", "name kind scope says mbean kafka_nodes kafka_name")
# excuses: {"NO_ALERT": why, …}; values: for the templates of findings.def
Finding = namedtuple("Finding", "name severity limit text advice alerts excuses")
Alert = namedtuple("Alert", "name duration expression values")


def text(literals):
    return "".join(re.findall(r'"((?:[^"\\]|\\.)*)"', literals))


def rows():
    source = re.sub(r"(?s)^/\*.*?\*/", "", Path(TABLE).read_text(encoding="utf-8"))
    for row in re.split(r"(?m)^METRIC\(", source)[1:]:
        m = re.match(r"(\w+), (\w+), (\w+),\s*" + STRINGS + r",\s*" + STRINGS + ",", row)
        kafka = re.search(r"KAFKA(?:_ONLY)?\((\w+)(?:, (\w+))?\)", row)
        nodes, kafka_name = (kafka[1], kafka[2] or m[1]) if kafka else ("", "")
        yield Metric(m[1], m[2].lower(), m[3], text(m[4]), text(m[5]), nodes, kafka_name)


def metrics_page():
    own, kafkas = [], []
    for m in rows():
        beans = "<br>".join(f"`{b.strip()}`" for b in m.mbean.split(";")) if m.mbean else ""
        is_kafka_only = m.name == m.kafka_name
        if not is_kafka_only:
            own.append(f"| `{m.name}` | {m.kind} | {LABELS[m.scope]} | {m.says} | {beans} |\n")
        if m.kafka_name:
            says = m.says if is_kafka_only else f"The same as `{m.name}`."
            kafkas.append(f"| `{m.kafka_name}` | {m.kind} | {LABELS[m.scope]} | {NODES[m.kafka_nodes]} | {says} |\n")
    return HEAD + "".join(own) + KAFKA_HEAD + "".join(sorted(kafkas))


def findings(source=None):
    """The rows of findings.def, each with the lines below it."""
    source = re.sub(r"(?s)/\*.*?\*/", "", source or Path(FINDINGS).read_text(encoding="utf-8"))
    for row in re.split(r"(?m)^FINDING\(", source)[1:]:
        m = re.match(r"(\w+), (\w+), (\d+),\s*" + STRINGS + r",\s*" + STRINGS + r"\)", row)
        found = re.findall(r'(?m)^ALERT\((\w+), "(\w*)",\s*' + STRINGS + r'((?:,\s*\.\w+ = "[^"]*")*)\)', row)
        assert len(found) == row.count("\nALERT("), f"an ALERT of {m[1]} is malformed"
        own = [Alert(name, duration, text(expression), dict(re.findall(r'\.(\w+) = "([^"]*)"', values)))
               for name, duration, expression, values in found]
        excuses = {kind: text(why) for kind, why in re.findall(r"(?m)^((?:NO|NOT|ONLY)_\w+)\(" + STRINGS, row)}
        yield Finding(m[1], m[2].lower(), m[3], text(m[4]), text(m[5]), own, excuses)


def sentence(template, values):
    """Expands a template of findings.def. Without a value for n, it is about one thing."""
    def expand(m):
        return m[1].split("|")["n" in values] if "|" in m[1] else {"n": "1", **DEFAULT_VALUES, **values}[m[1]]

    out = re.sub(r"\{([^}]*)\}", expand, template)
    return re.sub(r"\$(\w+)", lambda m: SHORT_FORMS.get(m[1], "{{ $labels." + m[1] + " }}"), out[0].upper() + out[1:])


def within_each_cluster(expression):
    """Adds the labels of the cluster to each aggregation and each join, so that no alert can mix two clusters."""
    expression = re.sub(r"\b(sum|min|max|avg|count)\(", r"\1 by () (", expression)
    return re.sub(r"\b(by|on) \(([^)]*)\)", lambda m: f"{m[1]} ({CLUSTER}{', ' * bool(m[2])}{m[2]})", expression)


def rule(finding, alert):
    expression = alert.expression.replace("LIMIT", finding.limit).replace("FOUND", f"weir_finding{{finding='{finding.name}'}}")
    expression = within_each_cluster(expression).replace("'", '"')
    action = sentence(finding.advice or "`weir status` shows the cause, and what to do", alert.values)
    return (f"      - alert: {alert.name}\n"
            f"        expr: {expression}\n"
            + (f"        for: {alert.duration.replace('LIMIT', finding.limit)}\n" if alert.duration else "") +
            f"        labels: {{severity: {finding.severity}}}\n"
            f"        annotations:\n"
            f"          summary: {json.dumps(CLUSTER_IN_WORDS + sentence(finding.text, alert.values))}\n"
            f"          action: {json.dumps(action + '.')}\n")


def alerts():
    return ALERTS_HEAD + "\n".join(rule(finding, alert) for finding in findings() for alert in finding.alerts)
