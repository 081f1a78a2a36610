#!/usr/bin/python3
"""Several builds of weir side by side: all run, measurements alternate, and the medians of the brokers' CPU are
printed. It shows differences of a few percent where single runs, an hour apart, differ by half.

    compare.py ROW,… TURNS NAME=PROGRAM …

Rows: produce_1k produce_16k produce_100 consume_1k request_5 request_1 durable_1 durable_300 heartbeat commit wider, and of three nodes
replicated transaction trickle steady wide crowd, and with 10,000 more partitions idle_10k replicated_10k. Each turn is 0.3 GB,
20,000 requests, 4,000 records, 500 transactions, 4 s of traffic, or 10 s at rest. `make build/opt/bench_load` first; `chrt -r 5` before the command keeps a busy machine's other work
out of the figures."""
import glob
import os
import shutil
import statistics
import sys

import bench
import members
import systems
import traffic
from measure import Span
from three import Three

BYTES = 300_000_000
SIZES = {"produce_1k": 1024, "produce_16k": 1024, "produce_100": 100}
REQUEST = {"partitions": 1, "size": 1024, "acks": "all", "linger_ms": 0, "enable_idempotence": "true",
           "batch_num_messages": 1}


def start(name, program):
    systems.SYSTEMS[name] = systems.Weir(program)
    out = bench.Bench(name, 1, {})
    out.group, out.three, out.traffic_topics = None, None, set()
    out.start("compare")
    return out


def free_pages(node):
    """Frees the pages that the previous turn wrote, so that this turn reuses pages that the host has already mapped."""
    for path in glob.glob(os.path.join(glob.escape(str(node.node.data)), "**", "turn*", "*.log"), recursive=True):
        os.truncate(path, 0)


def produce(node, row, topic):
    node.create([topic], bench.PARTITIONS)
    free_pages(node)
    more = {"batch_size": 16384} if row == "produce_16k" else {}
    with Span(node.meter) as span:
        out = node.load("produce", topic, partitions=bench.PARTITIONS, records=BYTES // SIZES[row], size=SIZES[row],
                        acks=1, linger_ms=5, **more)
    return {"s/GB": span.cpu * bench.GB / out["bytes"], "kernel threads s/GB": span.kernel * bench.GB / out["bytes"]}


def consume(node, row, topic):
    if not hasattr(node, "filled"):
        node.create(["filled"], bench.PARTITIONS)
        node.filled = BYTES // 1024
        node.load("produce", "filled", partitions=bench.PARTITIONS, records=node.filled, size=1024)
    with Span(node.meter, sync=False) as span:
        out = node.load("consume", "filled", partitions=bench.PARTITIONS, records=node.filled)
    return {"s/GB": span.cpu * bench.GB / out["bytes"]}


def request(node, row, topic):
    node.create([topic], 1)
    with Span(node.meter) as span:
        out = node.load("produce", topic, records=20000, max_in_flight_requests_per_connection=int(row[-1]), **REQUEST)
    return {"µs": span.cpu / out["acked"] * 1e6}


def durable(node, row, topic):
    partitions = int(row.split("_")[1])
    node.create([topic], partitions, {"log.durable": "true"})
    out = node.load("latency", topic, partitions=partitions, rate=1000, records=4000, size=1024, acks="all", linger_ms=0)
    return {"p50 ms": out["p50_ms"], "p99 ms": out["p99_ms"]}


def member(node, row, topic):
    if not node.group:
        node.create([members.TOPIC], 1)
        node.group = members.settled(node.node.port, 100)
    call = node.group[0].commit if row == "commit" else lambda _: node.group[0].heartbeat()
    with Span(node.meter) as span:
        for i in range(20000):
            call(i)
    return {"µs": span.cpu / 20000 * 1e6}


def three_of(node):
    if not node.three:
        node.three = Three(node.system)
        node.three.create("transactions", 6)
        node.three.create("acks", 1)
        node.three.many = False
    return node.three


def with_many(node, row):
    three = three_of(node)
    if row.endswith("10k") and not three.many:
        three.create_many()
        three.many = True
    return three


def idle(node, row, topic):
    return {"%": with_many(node, row).meter.idle_percent(10)}


def replicated(node, row, topic):
    three = with_many(node, row)
    with Span(three.meter) as span:
        out = node.load_three(three, "latency", "acks", rate=1000, records=4000, size=1024, acks="all", linger_ms=0)
    return {"µs": span.cpu / 4000 * 1e6, "p50 ms": out["p50_ms"], "p99 ms": out["p99_ms"]}


def real_traffic(node, row, topic):
    """Each row keeps its topic from turn to turn."""
    where = node.node if row == "wider" else three_of(node)
    if row not in node.traffic_topics:
        node.traffic_topics.add(row)
        partitions = traffic.WORK[row]["partitions"]
        topics = traffic.topics_of(row)
        node.create(topics, partitions) if row == "wider" else where.create(topics[0], partitions)
    return traffic.run(where.bootstrap, node.meter if row == "wider" else where.meter, row, 4)


def transaction(node, row, topic):
    three_of(node)
    out, span = node.transactions(node.three, 500, topic)
    return {"/s": 500 / out["seconds"], "p50 ms": out["p50_ms"], "p99 ms": out["p99_ms"], "µs": span.cpu / 500 * 1e6}


KINDS = {"heartbeat": member, "commit": member, "transaction": transaction, "replicated": replicated, "idle": idle,
         "produce": produce, "consume": consume, "request": request, "durable": durable, **dict.fromkeys(traffic.WORK, real_traffic)}


def compare(rows, turns, programs):
    nodes, figures = {}, {}
    try:
        for name, program in programs:
            nodes[name] = start(name, os.path.abspath(program))
        for row in rows:
            for turn in range(turns + 1): # the first one isn't counted
                for name in list(nodes)[::1 if turn % 2 else -1]:
                    got = KINDS[row.split("_")[0]](nodes[name], row, f"turn-{row}-{turn}")
                    for unit, value in got.items() if turn else ():
                        figures.setdefault((row, unit), {}).setdefault(name, []).append(value)
    finally:
        for node in nodes.values():
            if node.three:
                node.three.stop()
            node.stop()
        shutil.rmtree(systems.DATA, ignore_errors=True)
    return figures


def main():
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    figures = compare(sys.argv[1].split(","), int(sys.argv[2]), [a.split("=", 1) for a in sys.argv[3:]])
    for (row, unit), of in figures.items():
        print(f"{row} {unit}: " + ", ".join(f"{name} {statistics.median(v):.3g} ({min(v):.3g}–{max(v):.3g})"
                                            for name, v in of.items()))


if __name__ == "__main__":
    systems.DATA = systems.DATA.with_name(f"compare-{os.getpid()}")
    main()
