"""The table that is printed: for each row its name, unit, description and target."""


def traffic_rows(name, what, target, switches="", p99=""):
    return [(f"{name}_us", "µs", f"{what}: CPU of all nodes for a record", target), (f"{name}_switches", "", "  context switches", switches),
            (f"{name}_p50_ms", "ms", "  to the acknowledgement: p50", ""), (f"{name}_p99_ms", "ms", "  p99", p99),
            (f"{name}_consumed_p50_ms", "ms", "  to the consumer: p50", ""), (f"{name}_consumed_p99_ms", "ms", "  p99", "")]


def share_rows(name, where):
    return [(f"{name}_us", "µs", f"{where}, a share group of 10 members fetches and accepts 1 KB: CPU for a record", "≤ 1/4 of Kafka"),
            (f"{name}_with_produce_us", "µs", "  with its produce", ""), (f"{name}_per_s", "1/s", "  rate", "")]


# The faults of faults.py: name -> what, and the targets for the median and the worst gap in seconds
FAULTS = {
    "kill": ("kill -9 of a leader", 0.2, 1.1),
    "kill_controller": ("kill -9 of a leader that is the active controller", 0.2, 1.1),
    "leader_full": ("a leader's disk is full", 1.5, 3),
    "follower_full": ("a follower's disk is full", 1.5, 3),
    "follower_vanishes": ("a follower's machine vanishes", 2.5, 4),
    "leader_vanishes": ("a leader's machine vanishes, with the client settings of docs/troubleshooting.md", 4, 6),
}
FAULT_CLIENTS = ["java", "librdkafka"]


def fault_rows():
    for fault, (what, median, worst) in FAULTS.items():
        for client in FAULT_CLIENTS:
            yield f"{fault}_{client}_median_s", "s", f"{what}: the longest gap of {client}, median", f"≤ {median} s"
            yield f"{fault}_{client}_worst_s", "s", "  the worst", f"≤ {worst} s"


# (figure, unit, what, target)
ROWS = [
    *traffic_rows("trickle", "trickle: 3 nodes, 12 partitions, 500/s of 200 B", "≤ 1.5 × floor", switches="≤ 12"),
    *traffic_rows("steady", "steady: the same, 20,000/s of 1 KB", ""),
    *traffic_rows("wide", "wide: 3 nodes, 1,000 partitions, 1,000/s", ""),
    *traffic_rows("crowd", "crowd: 3 nodes, 50 producers, 10 groups, 500/s", ""),
    *traffic_rows("wider", "wider: 1 node, 6,000 partitions, 2,000/s", ""),
    *traffic_rows("wider_first", "the same while the partitions get their first records", "", p99="≤ 100 ms"),
    ("three_java_all_us", "µs", "3 nodes, Kafka's producer at full speed: CPU for a record", "≤ 1/4 of Kafka"),
    ("three_java_per_s", "1/s", "  rate", ""),
    ("produce_1k_all", "s/GB", "produce 1 KB, acks=1, linger 5 ms: CPU", "≤ 1/4 of Kafka, ≤ 2 × floor"),
    ("produce_1k_kthreads", "s/GB", "  of that, kernel threads", ""),
    ("produce_1k_mb_s", "MB/s", "  rate", ""),
    ("produce_16k_all", "s/GB", "produce 1 KB, batches of 16 KiB: CPU", ""),
    ("produce_100_all", "s/GB", "produce 100 B: CPU", "≤ 1/5 of Kafka"),
    ("produce_100_kthreads", "s/GB", "  of that, kernel threads", ""),
    ("produce_lz4_all", "s/GB", "produce 1 KB, lz4: CPU", ""),
    ("produce_zstd_all", "s/GB", "produce 1 KB, zstd: CPU", ""),
    ("consume_1k_all", "s/GB", "consume 1 KB, cached: CPU", "≤ 1/2 of Kafka, ≤ 1.3 × floor"),
    ("consume_1k_kthreads", "s/GB", "  of that, kernel threads", ""),
    ("consume_1k_mb_s", "MB/s", "  rate", ""),
    ("tls_produce_1k_all", "s/GB", "over TLS, produce 1 KB: CPU", "≤ 1/3 of Kafka"),
    ("tls_consume_1k_all", "s/GB", "over TLS, consume 1 KB, cached: CPU", "≤ 1/3 of Kafka"),
    ("tls_handshake_us", "µs", "a new connection with TLS: CPU", ""),
    ("consume_lz4_all", "s/GB", "consume lz4: CPU", ""),
    ("consume_zstd_all", "s/GB", "consume zstd: CPU", ""),
    ("java_us", "µs", "a record of the Java producer, acks=all, 12 partitions, batches of 64 KiB, linger 5 ms: CPU", ""),
    ("java_all_us", "µs", "  with kernel threads", ""),
    ("java_per_s", "1/s", "  rate", ""),
    ("request_5_us", "µs", "1 KB a request, idempotent, acks=all, 5 in flight: CPU", "≤ 20 µs"),
    ("request_5_all_us", "µs", "  with kernel threads", ""),
    ("request_1_us", "µs", "the same, one in flight: CPU", "≤ 35 µs"),
    ("request_1_all_us", "µs", "  with kernel threads", ""),
    ("latency_p50_ms", "ms", "produce to ack, 1,000/s, acks=all: p50", ""),
    ("latency_p99_ms", "ms", "  p99", ""),
    ("burst_p50_ms", "ms", "the same after a burst of 2 GB: p50", ""),
    ("burst_p99_ms", "ms", "  p99", "≤ 5 ms, ≤ Kafka"),
    ("burst_max_ms", "ms", "  the longest", ""),
    ("durable_1_p50_ms", "ms", "the same, fsync before ack, 1 partition: p50", "≤ 2 ms"),
    ("durable_1_p99_ms", "ms", "  p99", "≤ 10 ms"),
    ("durable_300_p50_ms", "ms", "the same, 300 partitions: p50", "≤ 2 ms"),
    ("durable_300_p99_ms", "ms", "  p99", "≤ 10 ms"),
    ("slow_metadata_p99_ms", "ms", "while the syncs of one log directory take 2 s, p99 of Metadata", "≤ 50 ms"),
    ("slow_produce_p99_ms", "ms", "  of a produce to that directory", "≤ 50 ms"),
    ("slow_fetch_p99_ms", "ms", "  of a fetch from it", "≤ 50 ms"),
    ("slow_heartbeat_p99_ms", "ms", "  of a group's heartbeat", "≤ 50 ms"),
    ("slow_commit_p99_ms", "ms", "  of a commit of one offset", "≤ 50 ms"),
    ("slow_healthy_p99_ms", "ms", "  of a produce with fsync to the other directory", "≤ 50 ms"),
    ("slow_durable_p99_ms", "ms", "  of a produce with fsync to the slow one, which falls behind", ""),
    ("cold_produce_p99_ms", "ms", "beside four consumers that read from a cold disk of 8 MB/s: p99 of a produce", "≤ 50 ms"),
    ("start_s", "s", "exec to first Metadata response", "≤ 0.030 s"),
    ("start_first_s", "s", "  the very first time, directories formatted (not by Kafka)", ""),
    ("stop_s", "s", "SIGTERM to exit", "≤ 3 s"),
    ("idle_mib", "MiB", "idle: resident memory", "≤ 10 MiB"),
    ("idle_cpu", "%", "idle: CPU", "≤ 0.2 %"),
    ("after_mib", "MiB", "memory after produce and consume", "≤ 64 MiB"),
    ("after_codecs_mib", "MiB", "memory after lz4 and zstd", ""),
    ("create_10k_s", "s", "create 10,000 partitions until led and quiet", "≤ 1 s"),
    ("create_10k_led_s", "s", "  until led", ""),
    ("memory_10k_mib", "MiB", "memory with 10,000 partitions", "≤ 40 MiB"),
    ("memory_10k_used_mib", "MiB", "  each with a record", ""),
    ("idle_10k_cpu", "%", "idle CPU with 10,000 partitions", "≤ 0.5 %"),
    ("idle_10k_used_cpu", "%", "  each with a record", ""),
    ("restart_10k_s", "s", "kill -9, restart to first acknowledged produce, 10,000", "≤ 1 s"),
    ("create_100k_s", "s", "create 100,000 partitions", "≤ 10 s"),
    ("memory_100k_mib", "MiB", "memory with 100,000 partitions", "≤ 400 MiB"),
    ("memory_100k_restarted_mib", "MiB", "  after a restart", ""),
    ("idle_100k_cpu", "%", "idle CPU with 100,000 partitions", ""),
    ("scrape_100k_s", "s", "read the metrics of 100,000 partitions", "≤ 1 s"),
    ("scrape_100k_wait_s", "s", "  the longest that a client waits meanwhile", "≤ 0.5 s"),
    ("restart_100k_s", "s", "kill -9, restart to first acknowledged produce, 100,000", "≤ 5 s"),
    ("rebalance_100_ms", "ms", "100 members of a group join again, until each has its assignment", ""),
    ("rebalance_1000_ms", "ms", "  1,000 members", "≤ 2 s"),
    ("settle_1000_s", "s", "1,000 members of the new protocol: the last joins, until each has its partition", "≤ 12 s"),
    ("memory_group_kib", "KiB", "memory of a group with one member, of 10,000", "≤ 4 KiB"),
    ("heartbeats_us", "µs", "a heartbeat, when 100 members send one at once: CPU", "≤ 10 µs, ≤ 1/4 of Kafka"),
    ("heartbeat_us", "µs", "  when one member sends them, one after the other", ""),
    ("group_commits_us", "µs", "a commit of one offset, when 100 members send one at once: CPU", "≤ 25 µs, ≤ 1/4 of Kafka"),
    ("group_commit_us", "µs", "  when one member sends them, one after the other", ""),
    ("group_commit_p50_ms", "ms", "  request to response: p50", ""),
    ("group_commit_p99_ms", "ms", "  p99", ""),
    ("three_idle_mib", "MiB", "three nodes, idle: resident memory", "≤ 30 MiB"),
    ("three_produce_all", "s/GB", "three replicas, produce 1 KB, acks=all: CPU of the three", "≤ 1/6 of Kafka"),
    ("three_latency_p50_ms", "ms", "the same, produce to ack, 1,000/s: p50", "≤ 0.5 ms"),
    ("three_latency_p99_ms", "ms", "  p99", "≤ 5 ms"),
    ("three_10k_cpu", "%", "three nodes with 10,000 partitions of three replicas: idle CPU of the busiest", "≤ 1 %"),
    ("three_10k_mib", "MiB", "  memory of the largest", "≤ 60 MiB"),
    ("three_10k_latency_p50_ms", "ms", "  produce to ack beside them, 1,000/s, acks=all: p50", ""),
    ("three_10k_latency_p99_ms", "ms", "  p99", ""),
    ("failover_ms", "ms", "kill -9 of the leader to the next acknowledged record: median", "≤ 250 ms"),
    ("failover_max_ms", "ms", "  the longest", "≤ 500 ms"),
    ("restart_ms", "ms", "the leader is restarted cleanly: the longest gap", "≤ 200 ms"),
    *fault_rows(),
    ("takeover_100k_s", "s", "kill -9 of the active controller to the next new topic, 100,000 partitions: the longest", "≤ 1 s"),
    ("transactions_per_s", "1/s", "three replicas, transactions of ten records, one producer: rate", "≥ 2 × Kafka"),
    ("transaction_p50_ms", "ms", "  a commit: p50", ""),
    ("transaction_p99_ms", "ms", "  p99", "≤ 1/2 of Kafka"),
    ("transaction_us", "µs", "  a transaction: CPU of the three", ""),
    *share_rows("shares", "one node"),
    *share_rows("three_shares", "three replicas"),
    ("sql_count_s", "s", "`weir sql`: a filtered count over JSON records of 200 bytes", ""),
    ("sql_count_jq_s", "s", "  the same with kcat and jq", ""),
    ("sql_count_gain", "×", "  how many times as fast `weir sql` is", "≥ 3"),
    ("sql_count_mib", "MiB", "  its peak memory", "≤ 150 MiB"),
    ("sql_last_ms", "ms", "`weir sql`: the last 10 records of that topic, start to exit: median", "≤ 200 ms"),
    ("sql_last_max_ms", "ms", "  the longest", ""),
    ("sql_live_p50_ms", "ms", "`weir sql`: from a produced record to its line of EMIT CHANGES: p50", ""),
    ("sql_live_p99_ms", "ms", "  p99", "≤ 50 ms"),
    ("tool_ms", "ms", "`topics --list`: start to response", "≤ 15 ms"),
    ("tool_cpu_ms", "ms", "  CPU", "≤ 5 ms"),
]


def number(value):
    return "–" if value is None else f"{value:.3g}" if value < 1000 else f"{value:,.0f}"


def ratio(value, beside):
    return "–" if not value or not beside else f"{value / beside:.2f}" if value / beside >= 0.01 else "< 0.01"


def table(figures, rows):
    """A table in Markdown of the rows that have figures."""
    out = ["| what | unit | Kafka | weir | floor | weir / Kafka | weir / floor | target |", "|---|---|---|---|---|---|---|---|"]
    for name, unit, what, target in rows:
        row = figures.get(name)
        if not row:
            continue
        kafka, weir, floor = (row.get(k) for k in ("kafka", "weir", "floor"))
        out.append(f"| {what} | {unit} | {number(kafka)} | {number(weir)} | {number(floor)} | {ratio(weir, kafka)} | "
                   f"{ratio(weir, floor)} | {target} |")
    return "\n".join(out)
