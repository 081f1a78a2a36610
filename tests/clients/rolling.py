"""Rolling restarts under load: clients with default settings write and read while three nodes are restarted one after another.
They meet no error and hardly notice it.

A client is a program: BOOTSTRAP TOPIC PARTITIONS. It writes to each partition every 10 ms and reads along, prints `written PARTITION
MS` and `read PARTITION MS`, when that was, or `error WHAT`, and ends after a line on its standard input."""
import itertools
import os
import statistics
import subprocess
import threading
import time
from collections import defaultdict

import toolchain
from applications import WEIR, attempt, until, weir
from kafka import HERE

TOPIC, PARTITIONS, WHAT = "steady", 3, ("written", "read")
ROUNDS = {"rolling": 1, "rolling-long": 5}
SETTLE_S, UNDISTURBED_S = 1, 2
GAP_MS = 200
BACKOFF_MS = {("sarama", "read"): 2000}  # it rests so long before it asks the new leader, whatever it was told

CLIENTS = [
    ("librdkafka", lambda: [toolchain.venv(), os.path.join(HERE, "python", "steady_confluent.py")]),
    ("java", lambda: toolchain.java_client("newest", "Steady")),
    ("franz-go", lambda: [*toolchain.go("franz"), "steady"]),
    ("sarama", lambda: [*toolchain.go("sarama"), "steady"]),
]


class Client:
    def __init__(self, command, brokers):
        self.times, self.errors = defaultdict(list), []
        self.process = subprocess.Popen([*command, brokers, TOPIC, str(PARTITIONS)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.DEVNULL, text=True)
        self.thread = threading.Thread(target=self.listen)
        self.thread.start()

    def listen(self):
        for line in self.process.stdout:
            what, *rest = line.split()
            if what in ("written", "read"):
                self.times[what, int(rest[0])].append(int(rest[1]))
            else:
                self.errors.append(line.strip())

    def gap(self, what, since):
        """The longest time since then without a record of some partition."""
        each = [[since, *(t for t in self.times[what, p] if t > since), now()] for p in range(PARTITIONS)]
        return max(b - a for times in each for a, b in zip(times, times[1:]))

    def end(self):
        self.process.stdin.write("\n")
        self.process.stdin.close()
        try:
            self.process.wait(30)
        except subprocess.TimeoutExpired:
            self.process.kill()
        self.thread.join()


def now():
    return time.time_ns() // 1000000


def restart(cluster, node, clients):
    """For each client, of writing and of reading: how much longer it paused while the node restarted than it did before, on what may
    be a busy machine."""
    until("preferred leaders", lambda: subprocess.run(
        [WEIR, "leader-election", "--bootstrap-server", cluster.brokers, "--election-type", "preferred", "--all-topic-partitions"],
        capture_output=True).returncode == 0)
    time.sleep(SETTLE_S)
    began = now()
    time.sleep(UNDISTURBED_S)
    before = {key: clients[key[0]].gap(key[1], began) for key in itertools.product(clients, WHAT)}
    began = now()
    node.stop()
    node.start()
    until("all replicas in sync", lambda: not weir(cluster.brokers, "topics", "--describe", "--under-replicated-partitions"))
    return {(name, what): clients[name].gap(what, began) - ms for (name, what), ms in before.items()}


def roll(cluster, clients, rounds):
    """What went wrong, if anything."""
    until("records of all partitions", lambda: all(len(c.times) == len(WHAT) * PARTITIONS for c in clients.values()),
          lambda: {name: (sorted(c.times), c.errors[:3]) for name, c in clients.items()})
    found = [restart(cluster, node, clients) for _ in range(rounds) for node in cluster.nodes]
    bad = [f"{name}: {c.errors[:3]}" for name, c in clients.items() if c.errors]
    for name, what in found[0]:
        gaps = [f[name, what] for f in found]
        told = f"{name}, {what}: {statistics.median(gaps):.0f} ms longer than without a restart, at most {max(gaps)}"
        print(f"  {told}", flush=True)
        if statistics.median(gaps) > GAP_MS + BACKOFF_MS.get((name, what), 0):
            bad.append(told)
    return "; ".join(bad) or None


def run(tally, cluster, part="rolling"):
    commands = {}
    for name, make in CLIENTS:
        try:
            commands[name] = make()
        except (toolchain.Missing, subprocess.CalledProcessError, OSError) as e:
            tally.skip(f"{part}/{name}", str(e))
    weir(cluster.brokers, "topics", "--create", "--if-not-exists", "--topic", TOPIC, "--partitions", str(PARTITIONS),
         "--replication-factor", str(len(cluster.nodes)))
    clients = {name: Client(command, cluster.brokers) for name, command in commands.items()}
    try:
        tally.test(f"applications/{part} restarts", attempt(roll, cluster, clients, ROUNDS[part]))
    finally:
        for c in clients.values():
            c.end()
