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
          "FLOOD": "dir, topic, user", "STATE": "kind", "PHASE": "api, phase", "LISTENER": "listener",
          "GROUP": "group, topic", "ACTIVITY": "group",
          "SHARE_GROUP": "group, topic", "DELIVERY": "group, topic", "PARTITION": "topic, partition"}
HEAD = """# Metrics

<!-- `make docs` writes this page from broker/monitor/metrics.def. -->

`http://HOST:9404/metrics` serves these metrics in Prometheus' text format; [Monitoring](monitoring.md) says how
to collect them. `metrics.partitions=true` adds the metrics with the label `partition`. The last column names
the MBeans of Apache Kafka that say the same.

| metric | type | labels | what it says | Kafka's MBean |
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

# excuses: {"NO_ALERT": why, …}; values: for the templates of findings.def
Finding = namedtuple("Finding", "name severity limit text advice alerts excuses")
Alert = namedtuple("Alert", "name duration expression values")


def text(literals):
    return "".join(re.findall(r'"((?:[^"\\]|\\.)*)"', literals))


def rows():
    """name, type, scope, help, MBean of each metric."""
    with open(TABLE, encoding="utf-8") as f:
        source = f.read()
    return [(m[1], m[2].lower(), m[3], text(m[4]), text(m[5]))
            for m in re.finditer(r"^METRIC\((\w+), (\w+), (\w+),\s*" + STRINGS + r",\s*" + STRINGS + ",", source, re.M)]


def metrics_page():
    lines = []
    for name, kind, scope, says, mbean in rows():
        beans = "<br>".join(f"`{b.strip()}`" for b in mbean.split(";")) if mbean else ""
        lines.append(f"| `{name}` | {kind} | {LABELS[scope]} | {says} | {beans} |\n")
    return HEAD + "".join(lines)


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
