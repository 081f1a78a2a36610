"""Makes docs/metrics.md of broker/monitor/metrics.def, and alerts.yml of cluster/findings.def, for ../generate.py."""
import json
import os
import re

HERE = os.path.dirname(os.path.abspath(__file__))
TABLE = os.path.join(HERE, "../../broker/monitor/metrics.def")
FINDINGS = os.path.join(HERE, "../../cluster/findings.def")
STRINGS = r'((?:"(?:[^"\\]|\\.)*"\s*)+)'
LABELS = {"NODE": "", "BUCKET": "", "BALANCER": "",
          "BUILD": "version", "API": "api", "ERROR": "api, error", "LOOP": "loop", "DIR": "dir", "EVENT": "event",
          "VOTER": "node", "FOLLOWER": "broker", "LEADER": "broker", "LOST": "topic, partition, offsets", "TOPIC": "topic",
          "STATE": "kind", "PHASE": "api, phase", "LISTENER": "listener",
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
#       static_configs: [{targets: ['a.example:9404', 'b.example:9404', 'c.example:9404']}]
# Restarting the nodes one after the other fires no alert. tests/real/monitoring/test_monitoring.py checks that, and that faults fire them.
# `make docs` writes this file. Severities, limits and texts are those of `weir status` and of the status page.
groups:
  - name: weir
    rules:
"""
NODE, VALUE = "{{ $labels.instance }}", "{{ $value }}"
DISK = "{{ $labels.dir }} on " + NODE
DISK_USED = "ceil(100 - 100 * weir_disk_free_bytes / weir_disk_size_bytes) >= LIMIT"
PARTITIONS = {"n": VALUE, "names": "the status page has more"}
LOST = {"names": "offsets {{ $labels.offsets }} of {{ $labels.topic }}-{{ $labels.partition }}",
        "detail": "--topic {{ $labels.topic }} --partition {{ $labels.partition }} --skip {{ $labels.offsets }}"}
TIME = {"names": NODE, "detail": "{{ $value | humanizeDuration }}"}
DAYS_LEFT = "floor((weir_certificate_expiry_time_seconds - time()) / 86400) < LIMIT"
SEE_STATUS = {"names": NODE, "detail": "weir status says why"}
CERTIFICATE = {"names": "the listener {{ $labels.listener }} on " + NODE, "detail": VALUE}


def mean_exceeds_limit(histogram, labels=""):
    return f"rate({histogram}_sum{labels}[5m]) / rate({histogram}_count{labels}[5m]) > LIMIT / 1000"


def phase_is_slow(phase):
    return "max by (instance) (" + mean_exceeds_limit("weir_request_phase_duration_seconds", f'{{phase="{phase}"}}') + ")"


# The alert, its finding, its expression, how long that must hold, and the values for the finding's templates.
# LIMIT stands for the finding's limit.
ALERTS = [
    ("WeirNodeDown", "NODE_DOWN", 'up{job="weir"} == 0', "LIMITm", {"names": NODE}),
    ("WeirNoController", "NO_CONTROLLER", "max(weir_quorum_leader_known) == 0", "1m", {}),
    ("WeirPartitionsOffline", "PARTITIONS_OFFLINE", "max(weir_cluster_partitions_offline) > 0", "1m", PARTITIONS),
    ("WeirWritesRefused", "UNDER_MIN_ISR", "sum(weir_partitions_under_min_isr) > 0", "3m", PARTITIONS),
    ("WeirUnderReplicated", "UNDER_REPLICATED", "max(weir_cluster_partitions_under_replicated) > 0", "10m",
     {"n": VALUE, "names": "weir_follower_lag_records shows the broker"}),
    ("WeirBalancerBlocked", "BALANCER_BLOCKED", "max(weir_balancer_blocked) == 1", "15m", SEE_STATUS),
    ("WeirDiskFailed", "DISK_FAILED", "weir_log_dir_offline == 1", None, {"names": DISK}),
    ("WeirReplicasOffline", "REPLICAS_OFFLINE", "weir_replicas_offline > 0", None, {"n": VALUE, "names": f"on {NODE}"}),
    ("WeirDiskAlmostFull", "DISK_ALMOST_FULL", DISK_USED, "5m", {"names": f"{DISK}, {VALUE} %"}),
    ("WeirDiskFull", "DISK_FULL", DISK_USED, "5m", {"names": f"{DISK}, {VALUE} %"}),
    ("WeirDirectoryFull", "DIRECTORY_FULL", "weir_log_dir_full == 1", "1m", {"names": DISK}),
    ("WeirDirectoryHangs", "DIRECTORY_HANGS", "weir_log_dir_hanging == 1", "1m", {"names": DISK}),
    ("WeirLeaderUnreachable", "LEADER_UNREACHABLE", "weir_leader_unreachable == 1", "1m",
     {"names": NODE + " from broker {{ $labels.broker }}"}),
    ("WeirThreadStuck", "THREAD_STUCK", "weir_loop_late == 1", "LIMITm", {"names": NODE, "detail": "{{ $labels.loop }}"}),
    ("WeirVersionsDiffer", "VERSIONS_DIFFER", "count by (job) (count by (job, version) (weir_build_info)) > 1", "1440m",
     {"names": f"in {VALUE} versions"}),
    ("WeirRecordsLost", "RECORDS_LOST", "weir_lost_offsets > 0", "1m", LOST),
    ("WeirRecordsSetAside", "RECORDS_SET_ASIDE", "weir_set_aside_committed_bytes > 0", None,
     {"names": NODE, "detail": "weir status names them"}),
    ("WeirRepairWaits", "REPLICAS_IN_REPAIR", "weir_replicas_in_repair > 0", "10m", {"n": VALUE, "names": f"on {NODE}"}),
    ("WeirDamageFound", "DISK_DAMAGES_DATA", "increase(weir_damage_found_total[LIMITm]) > 0", None, {"names": NODE}),
    ("WeirMetadataDamaged", "METADATA_DAMAGED", 'weir_events_total{event="metadata_log_damaged"} > 0', None, {"names": NODE}),
    ("WeirBucketFails", "BUCKET_FAILS", "weir_bucket_failing == 1", "5m", SEE_STATUS),
    ("WeirTieredRecordsUnreadable", "TIER_UNREADABLE", "weir_tier_reads_failing > weir_bucket_failing", "1m", SEE_STATUS),
    ("WeirTieringStuck", "TIER_UPLOADS_STUCK", "weir_tier_uploads_failing > weir_bucket_failing", "15m", SEE_STATUS),
    ("WeirRestorePointOld", "RESTORE_POINT_OLD", "max by (job) (weir_backup_point_age_seconds > LIMIT * weir_backup_interval_seconds) < +Inf", "1m",
     {**SEE_STATUS, "names": "{{ $value | humanizeDuration }}"}),
    ("WeirRestorePointBroken", "RESTORE_POINT_BROKEN", "max by (job) (weir_backup_point_age_seconds) == +Inf", None, SEE_STATUS),
    ("WeirRestorePointAgeAbsent", "BROKER_LACKS_BUCKET",
     "(weir_partitions > 0 unless weir_backup_interval_seconds) and on (job) (last_over_time(weir_backup_interval_seconds[7d]) > 0)", "5m",
     {"names": NODE}),
    ("WeirBucketSweepFails", "SWEEP_FAILS", "weir_bucket_sweep_failing > weir_bucket_failing", "15m", SEE_STATUS),
    ("WeirBucketRemovalHeld", "REMOVAL_HELD", "weir_bucket_removal_held == 1", "15m", SEE_STATUS),
    ("WeirConsumersFallBehind", "CONSUMERS_BEHIND",
     "sum by (group) (weir_group_lag_records) > LIMIT and sum by (group) (deriv(weir_group_lag_records[15m])) > 0", "15m",
     {"names": "{{ $labels.group }}", "detail": VALUE}),
    ("WeirGroupKeepsRebalancing", "GROUP_KEEPS_REBALANCING", "max by (group) (weir_group_keeps_rebalancing) == 1", "5m",
     {"names": "{{ $labels.group }}", "detail": "weir events says why"}),
    ("WeirRetentionOvertakesGroup", "RETENTION_OVERTAKES",
     'floor(100 * max by (group) (weir_group_retention_used_ratio{group!~"console-consumer-.*"})) >= LIMIT', "5m",
     {"names": "{{ $labels.group }}", "detail": VALUE}),
    ("WeirShareGroupFallsBehind", "SHARE_GROUPS_BEHIND",
     "sum by (group) (weir_share_group_lag_records) > LIMIT and sum by (group) (deriv(weir_share_group_lag_records[15m])) > 0", "15m",
     {"names": "{{ $labels.group }}", "detail": VALUE}),
    ("WeirDeadLettersStuck", "DEAD_LETTERS_STUCK", "sum by (group) (weir_share_group_dead_letters_stuck) > 0", "3m",
     {"names": "{{ $labels.group }}", "detail": f"{VALUE} waiting"}),
    ("WeirConnectionsRefused", "CONNECTIONS_REFUSED",
     'sum by (instance) (increase(weir_events_total{event=~"net_refused|net_unauthenticated_closed"}[5m])) > 0', "5m", {"names": NODE}),
    ("WeirRequestsQueue", "REQUESTS_QUEUE", phase_is_slow("queue"), "10m", TIME),
    ("WeirRequestsSlow", "REQUESTS_SLOW", phase_is_slow("local"), "10m", TIME),
    ("WeirReplicationSlow", "REPLICATION_SLOW", phase_is_slow("remote"), "10m", TIME),
    ("WeirSyncsSlow", "SYNCS_SLOW", mean_exceeds_limit("weir_log_flush_duration_seconds"), "10m", {**TIME, "names": DISK}),
    ("WeirMetadataSyncsSlow", "SYNCS_SLOW", mean_exceeds_limit("weir_metadata_sync_duration_seconds"), "10m",
     {**TIME, "names": f"the metadata log on {NODE}"}),
    ("WeirDiskBehind", "DISK_BEHIND", "100 * rate(weir_log_dir_back_pressure_seconds_total[5m]) > LIMIT", "10m", {"names": DISK}),
    ("WeirClientsThrottled", "CLIENTS_THROTTLED", "100 * rate(weir_request_throttle_seconds_total[15m]) > LIMIT", "20m",
     {"names": NODE, "detail": "{{ $labels.api }}"}),
    ("WeirCompactionBehind", "COMPACTION_BEHIND", "weir_compaction_delay_seconds > LIMIT * 3600", None, TIME),
    ("WeirTransactionHangs", "TRANSACTION_HANGS", "weir_oldest_transaction_age_seconds > LIMIT * 60", "5m", TIME),
    ("WeirCertificateExpires", "CERTIFICATE_EXPIRES", DAYS_LEFT, None, CERTIFICATE),
    ("WeirCertificateEnds", "CERTIFICATE_ENDS", DAYS_LEFT, None, CERTIFICATE),
]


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


def findings():
    """name: severity, limit, text, advice."""
    with open(FINDINGS, encoding="utf-8") as f:
        found = re.finditer(r"^FINDING\((\w+), (\w+), (\d+),\s*" + STRINGS + r",\s*" + STRINGS + r"\)", f.read(), re.M)
    return {m[1]: (m[2].lower(), m[3], text(m[4]), text(m[5])) for m in found}


def sentence(template, values):
    """Expands a template of findings.def. Without a value for n, it is about one thing."""
    def expand(m):
        return m[1].split("|")["n" in values] if "|" in m[1] else {"n": "1", **values}[m[1]]

    out = re.sub(r"\{([^}]*)\}", expand, template)
    return out[0].upper() + out[1:]


def alerts():
    rules, table = [], findings()
    for alert, finding, expr, duration, values in ALERTS:
        severity, limit, summary, advice = table[finding]
        rules.append(f"      - alert: {alert}\n"
                     f"        expr: {expr.replace('LIMIT', limit)}\n"
                     + (f"        for: {duration.replace('LIMIT', limit)}\n" if duration else "") +
                     f"        labels: {{severity: {severity}}}\n"
                     f"        annotations:\n"
                     f"          summary: {json.dumps(sentence(summary, values))}\n"
                     f"          action: {json.dumps(sentence(advice, values) + '.')}\n")
    return ALERTS_HEAD + "\n".join(rules)
