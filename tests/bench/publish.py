"""Writes the figures of one run into README.md and docs/benchmarks.md."""
import collections
import datetime
import os
import re

from harness import ROOT, kafka
from rows import number

# The groups of bench.py that measure the rows below.
GROUPS = ["start", "produce", "tls", "codecs", "java", "three_java", "three", "traffic", "transactions", "shares", "three_shares", "sql",
          "tools"]

Row = collections.namedtuple("Row", "figure unit what")
# README.md always shows these rows.
HEADLINES = [
    Row("three_java_all_us", "µs", "processor time for a record of 1 KB: three replicas, Java client at full speed"),
    Row("trickle_us", "µs", "processor time for a record: three replicas, 500 single records a second"),
    Row("after_mib", "MiB", "memory of a node after a load"),
    Row("start_s", "s", "restart of a node"),
]
# Of these, README.md shows those in which weir gains least.
WEAKEST = 3
OTHERS = [
    Row("three_java_per_s", "/s", "records a second: three replicas, Java client at full speed"),
    Row("trickle_p50_ms", "ms", "time to the acknowledgement, median: three replicas, 500 records a second"),
    Row("trickle_p99_ms", "ms", "time to the acknowledgement, 99th percentile: three replicas, 500 records a second"),
    Row("steady_us", "µs", "processor time for a record of 1 KB: three replicas, 20,000 records a second"),
    Row("steady_p50_ms", "ms", "time to the acknowledgement, median: three replicas, 20,000 records a second"),
    Row("steady_p99_ms", "ms", "time to the acknowledgement, 99th percentile: three replicas, 20,000 records a second"),
    Row("three_produce_all", "s", "processor time to store 1 GB in large batches: three replicas"),
    Row("transactions_per_s", "/s", "transactions a second: three replicas, one producer"),
    Row("transaction_us", "µs", "processor time for a transaction of ten records: three replicas"),
    Row("three_shares_us", "µs", "processor time to deliver a record of 1 KB to a share group of 10 members: three replicas"),
    Row("shares_us", "µs", "processor time to deliver a record of 1 KB to a share group of 10 members: one node"),
    Row("three_idle_mib", "MiB", "memory of three idle nodes"),
    Row("java_all_us", "µs", "processor time for a record of 1 KB: one node, Java client at full speed"),
    Row("java_per_s", "/s", "records a second: one node, Java client at full speed"),
    Row("produce_1k_all", "s", "processor time to store 1 GB in large batches: one node, records of 1 KB"),
    Row("produce_100_all", "s", "processor time to store 1 GB in large batches: one node, records of 100 bytes"),
    Row("produce_16k_all", "s", "processor time to store 1 GB in batches of 16 KiB: one node"),
    Row("produce_1k_mb_s", "MB/s", "throughput of one producer: one node, large batches"),
    Row("consume_1k_all", "s", "processor time to send 1 GB to a consumer"),
    Row("consume_1k_mb_s", "MB/s", "throughput of one consumer"),
    Row("produce_lz4_all", "s", "processor time to store 1 GB that is compressed with lz4"),
    Row("produce_zstd_all", "s", "processor time to store 1 GB that is compressed with zstd"),
    Row("tls_produce_1k_all", "s", "processor time to store 1 GB that arrives over TLS"),
    Row("tls_consume_1k_all", "s", "processor time to send 1 GB over TLS"),
    Row("tls_handshake_us", "µs", "processor time for a new connection with TLS"),
    Row("idle_mib", "MiB", "memory of an idle node"),
    Row("tool_ms", "ms", "`topics --list`, from its start to its output"),
]


def gain(figures, row):
    """How many times better weir is than Kafka. For a rate more is better, for all else less."""
    ratio = figures[row.figure]["weir"] / figures[row.figure]["kafka"]
    return ratio if row.unit.endswith("/s") else 1 / ratio


def table(figures, rows, title):
    lines = [f"| {title} | Kafka {kafka.VERSION} | weir | weir's gain |", "|---|--:|--:|--:|"]
    for row in rows:
        both = (f"{number(figures[row.figure][system])} {row.unit}".removesuffix(" /s") for system in ("kafka", "weir"))
        times = gain(figures, row)
        lines.append(f"| {row.what} | {' | '.join(both)} | {times:.{0 if times >= 10 else 1}f} × |")
    return "\n".join(lines)


def replace_table(path, new):
    text, count = re.subn(r"(?m)^\| `make bench`, .*\n(\|.*\n)+", lambda _: new + "\n", path.read_text())
    if count != 1:
        raise RuntimeError(f"{path} needs one table whose title begins with `make bench`")
    path.write_text(text)


def publish(figures):
    title = f"`make bench`, {datetime.date.today()}, all on {len(os.sched_getaffinity(0))} cores"
    weakest = sorted(OTHERS, key=lambda row: gain(figures, row))[:WEAKEST]
    replace_table(ROOT / "README.md", table(figures, HEADLINES + weakest[::-1], title))
    replace_table(ROOT / "docs/benchmarks.md", table(figures, HEADLINES + OTHERS, title))
