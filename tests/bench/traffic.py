"""The rows for the traffic that people have: small batches, many partitions, many clients. The producers are idempotent, use acks=all,
send at a fixed rate, and choose a random partition for each record. Each group has one consumer that follows."""
import json
import subprocess

from harness import BIN
from measure import Reserve, Span
from three import NODES, Three

WORK = {
    "trickle": {"partitions": 12, "rate": 500, "size": 200, "linger.ms": 0},
    "steady": {"partitions": 12, "rate": 20000, "size": 1024, "linger.ms": 5},
    "wide": {"partitions": 1000, "rate": 1000, "size": 1024, "linger.ms": 5},
    "crowd": {"partitions": 24, "rate": 500, "size": 1024, "linger.ms": 5, "producers": 50, "groups": 10},
    # One producer of librdkafka can't keep this rate with 6,000 partitions: it looks at all of them for each request.
    "wider": {"topics": 12, "producers": 12, "partitions": 500, "rate": 2000, "size": 1024, "linger.ms": 5},
}


def topics_of(row):
    return [f"{row}-{i}" for i in range(WORK[row].get("topics", 1))]


def run(bootstrap, meter, row, seconds):
    """Returns the figures of one run. Only the time in which records are sent counts."""
    records = int(WORK[row]["rate"] * seconds)
    reserve = Reserve()
    reserve.fill(NODES * records * WORK[row]["size"] * 1.5)
    with subprocess.Popen([BIN / "bench_load", "traffic", bootstrap, row, f"records={records}", "enable.idempotence=true", "acks=all",
                           *(f"{name}={value}" for name, value in WORK[row].items())],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        client.stdout.readline()
        with Span(meter, sync=False) as span:
            switches = meter.switches()
            print(file=client.stdin, flush=True)
            reserve.release_evenly(seconds)
            out = json.loads(client.stdout.readline())
            switches = meter.switches() - switches
    return {"us": span.cpu / records * 1e6, "switches": switches / records, **out}


class Traffic:
    """The groups of these rows. Bench inherits from it."""

    def traffic_row(self, where, meter, row, name):
        for what, value in run(where.bootstrap, meter, row, max(5, 20 * self.scale)).items():
            self.report(f"{name}_{what}", value)

    def three_node_rows(self, *rows):
        for row in rows:
            three = Three(self.system)
            try:
                three.create(topics_of(row)[0], WORK[row]["partitions"])
                for _ in range(2):  # the first run creates the partitions' files, and warms up the JVM
                    self.traffic_row(three, three.meter, row, row)
            finally:
                three.stop()

    def group_traffic(self):
        self.three_node_rows("trickle", "steady")

    def group_wide(self):
        self.three_node_rows("wide", "crowd")

    def group_wider(self):
        self.start("wider")
        self.create(topics_of("wider"), WORK["wider"]["partitions"])
        self.traffic_row(self.node, self.meter, "wider", "wider_first")
        self.traffic_row(self.node, self.meter, "wider", "wider")
