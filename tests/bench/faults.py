#!/usr/bin/python3
"""What a fault of one node of three costs clients: the longest gap between two acknowledgements of a partition. It needs root.

The nodes have default settings, and each has its own network address and file system. Each client writes a record to each of three
partitions every 10 ms, and all clients go through the same faults. Unless a fault says which, the victim is the active controller in every
second turn.

Turns follow each other within seconds, and what backs off after repeated faults would add up. So librdkafka is restarted for each turn: it
would wait up to 10 s before it connects to a node again. So is a node whose disk was full, which would stay out of the ISR ever longer."""
import argparse
import contextlib
import json
import random
import re
import statistics
import subprocess
import sys
import threading
import time

import systems
from clients import steady
from harness import ROOT, clients, disks
from harness.cleanup import at_end
from harness.cluster import Cluster
from harness.network import Network
from harness.node import COMBINED
from harness.wait import LIMIT, until

# name -> what, and the targets for the median and the worst gap in seconds
FAULTS = {
    "kill": ("kill -9 of a leader", 0.2, 1.1),
    "kill_controller": ("kill -9 of a leader that is the active controller", 0.2, 1.1),
    "leader_full": ("a leader's disk is full", 1.5, 3),
    "follower_full": ("a follower's disk is full", 1.5, 3),
    "follower_vanishes": ("a follower's machine vanishes", 2.5, 4),
    "leader_vanishes": ("a leader's machine vanishes, with the client settings of docs/troubleshooting.md", 4, 6),
}
FAULT_CLIENTS = ["java", "librdkafka"]

PARTITIONS, DISK_MB = 3, 512
WRITTEN, READ = "written", "read"
CALM_S = 0.5  # before a fault, each client has worked this long without a pause of half that time
TIMER_S = 1  # the period of librdkafka's timers; a fault comes at a random moment of it
WATCH_S = 3.5  # gaps count this long after the victim has left the ISRs, because Metadata stops listing a fenced broker after 3 s


def manual_settings(library):
    """The words NAME=VALUE in the library's row of the table in docs/troubleshooting.md."""
    row = re.search(rf"^\| {re.escape(library)}\b.*", (ROOT / "docs/troubleshooting.md").read_text(), re.MULTILINE | re.IGNORECASE)[0]
    return re.findall(r"`(\S+=\S+)`", row)


class Client:
    """Runs a program of clients/steady.py, and notes when it prints what. acknowledged: (partition, number) of each written record."""

    def __init__(self, library, topic, command, output):
        self.library, self.topic, self.errors, self._command, self._output = library, topic, 0, command, output
        self.has_met_a_fault = False
        self.start()

    def start(self):
        self.times, self.acknowledged = {(kind, p): [] for kind in (WRITTEN, READ) for p in range(PARTITIONS)}, set()
        with open(self._output, "ab") as log:
            self._process = subprocess.Popen(list(map(str, self._command)), stdout=subprocess.PIPE, stderr=log, text=True)
        self._reader = threading.Thread(target=self._note_output, daemon=True)
        self._reader.start()

    def _note_output(self):
        for line in self._process.stdout:
            kind, _, rest = line.partition(" ")
            if kind in (WRITTEN, READ) and line.endswith("\n"):
                partition, number = map(int, rest.split())
                self.times[kind, partition].append(time.monotonic())
                if kind == WRITTEN:
                    self.acknowledged.add((partition, number))
            self.errors += kind == "error"

    def kinds(self):
        """What it has done so far. Not every program reads."""
        return [WRITTEN, READ] if self.times[READ, 0] else [WRITTEN]

    def has_worked_since(self, since, kinds):
        assert self._process.poll() is None, f"{self.library} has ended"
        return all(times and times[-1] > since for (kind, _), times in self.times.items() if kind in kinds)

    def longest_gap(self, kind, since):
        """Of the gaps that have ended after that time, in any partition."""
        longest = 0
        for p in range(PARTITIONS):
            times = self.times[kind, p]
            for i in range(len(times) - 1, 0, -1):
                if times[i] <= since:
                    break
                longest = max(longest, times[i] - times[i - 1])
        return longest

    def is_calm(self, since):
        now, kinds = time.monotonic(), self.kinds()
        return (self.has_worked_since(now - CALM_S / 2, kinds)
                and all(max(since, self.times[WRITTEN, p][0]) < now - CALM_S for p in range(PARTITIONS))
                and all(self.longest_gap(kind, now - CALM_S) < CALM_S / 2 for kind in kinds))

    def stop(self):
        self._process.kill()
        self._process.wait()
        self._reader.join()


class Machines:
    """The cluster, and the faults that can be done to it. libraries: those of clients/steady.py that will be used. Settings may follow a
    library's name, as in "java acks=1"."""

    def __init__(self, libraries, program=systems.SYSTEMS["weir"], roles=(COMBINED,) * 3):
        # Builds may need the real network, so they come first.
        self._commands = {library: steady.PROGRAMS[library.split()[0]]() for library in libraries}
        self.cluster = Cluster(systems.new_directory("faults"), roles, program=program)
        program.server(self.cluster.nodes[0].config)  # for Kafka, building this command downloads the jars
        self.network, self._disks, self._topics, self._n_topics = Network(self.cluster), {}, [], 0
        mounts = contextlib.ExitStack()
        at_end(mounts.close)
        at_end(self.cluster.kill)
        for node in self.cluster.nodes:
            self._disks[node] = mounts.enter_context(disks.Image(node.dir / "disk", DISK_MB))
            node.data = self._disks[node].path / "data"
            disks.allow_delayed_syncs(node)
        self.cluster.start()

    @contextlib.contextmanager
    def clients(self, libraries, as_in_manual=False):
        """Runs a client of each library, on a new topic of its own."""
        running, self._topics = [], [f"gaps-{self._n_topics + i}" for i in range(len(libraries))]
        self._n_topics += len(libraries)
        try:
            for library, topic in zip(libraries, self._topics):
                clients.create_topic(self.cluster, topic, PARTITIONS, 3, {"min.insync.replicas": "2"})
                settings = manual_settings(library) if as_in_manual else library.split()[1:]
                command = [*self._commands[library], self.cluster.bootstrap, topic, PARTITIONS, *settings]
                running.append(Client(library, topic, command, self.cluster.dir / f"{topic}.log"))
            yield running
        finally:
            for client in running:
                client.stop()

    def partitions(self, node):
        """The partitions of the running clients' topics, as this node knows them."""
        topics = node.json("topics", "--describe", "--topic", "|".join(self._topics))
        return [partition for topic in topics for partition in topic["partitions"]]

    def _place_leaders(self, leaders):
        """Spreads the leaders of each topic over these nodes, and waits until all replicas are in sync."""
        def replicas(p):
            first = leaders[p % len(leaders)]
            return [first.id, *(node.id for node in self.cluster.nodes if node is not first)]

        def are_placed():
            self.cluster.weir("leader-election", "--election-type", "preferred", "--all-topic-partitions", code=None)
            return all(len(p["isr"]) == 3 and p["leader"] == replicas(p["partition"])[0] for p in self.partitions(leaders[0]))

        plan = self.cluster.dir / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [
            {"topic": topic, "partition": p, "replicas": replicas(p)} for topic in self._topics for p in range(PARTITIONS)]}))
        self.cluster.weir("reassign-partitions", "--execute", "--reassignment-json-file", plan)
        until("the leaders are in their places", are_placed)

    @contextlib.contextmanager
    def killed(self, node):
        node.kill()
        yield
        node.start()

    @contextlib.contextmanager
    def vanished(self, node):
        with self.network.unplugged(node):
            node.kill()
            yield
        node.start()

    @contextlib.contextmanager
    def full(self, node):
        with disks.full(self._disks[node]):
            yield
        node.kill()
        node.start()

    def measure(self, running, fault, turn, leads=True, controller=None, reads=False, limit=LIMIT, watch_s=None):
        """Does the fault to one node. Returns (library, WRITTEN or READ) -> its longest gap; infinity: it didn't end within the limit.
        watch_s: the time for which gaps count, if the victim may stay in the ISRs."""
        active = self.cluster.wait_voters_caught_up()
        is_controller = turn % 2 == 1 if controller is None else controller
        victim = active if is_controller else [node for node in self.cluster.nodes if node is not active][turn // 2 % 2]
        others = [node for node in self.cluster.nodes if node is not victim]
        self._place_leaders(self.cluster.nodes if leads else others)
        for client in running:
            if client.library == "librdkafka" and client.has_met_a_fault:
                client.stop()
                client.start()
            client.has_met_a_fault = True
        placed = time.monotonic()
        until("the clients work steadily", lambda: all(client.is_calm(placed) for client in running),
              state=lambda: [client.library for client in running if not client.is_calm(placed)])
        time.sleep(random.uniform(0, TIMER_S))
        watched = [(client, kind) for client in running for kind in (client.kinds() if reads else [WRITTEN])]
        began = time.monotonic()
        with fault(victim):
            if watch_s is None:
                until("the victim has left every ISR", lambda: all(victim.id not in p["isr"] for p in self.partitions(others[0])))
            end = time.monotonic() + (watch_s or WATCH_S)
            with contextlib.suppress(AssertionError):
                until("the clients go on", lambda: all(client.has_worked_since(end, [kind]) for client, kind in watched), limit)
            return {(client.library, kind): client.longest_gap(kind, began) if client.has_worked_since(end, [kind]) else float("inf")
                    for client, kind in watched}


# name -> the fault, and the arguments of measure()
HOW = {
    "kill": (Machines.killed, {"controller": False}),
    "kill_controller": (Machines.killed, {"controller": True}),
    "leader_full": (Machines.full, {}),
    "follower_full": (Machines.full, {"leads": False}),
    "follower_vanishes": (Machines.vanished, {"leads": False}),
    "leader_vanishes": (Machines.vanished, {}),
}


def measure_row(machines, name, turns):
    """Library -> its gap in each turn."""
    (fault, arguments), gaps = HOW[name], {library: [] for library in FAULT_CLIENTS}
    with machines.clients(FAULT_CLIENTS, as_in_manual=name == "leader_vanishes") as running:
        for turn in range(turns):
            for (library, _), gap in machines.measure(running, lambda node: fault(machines, node), turn, **arguments).items():
                gaps[library].append(gap)
        for client in running:
            print(f"  {name}, {client.library}:", *(f"{gap:.2f}" for gap in gaps[client.library]), file=sys.stderr, flush=True)
            assert not client.errors, f"{client.library} has reported {client.errors} errors"
    return gaps


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--turns", type=int, default=20)
    parser.add_argument("--only", default=",".join(FAULTS), help="default: %(default)s")
    args = parser.parse_args()
    machines = Machines(FAULT_CLIENTS)
    table = ["| fault | " + " | ".join(f"{library}: median / worst, s" for library in FAULT_CLIENTS) + " | target |", "|---" * 4 + "|"]
    for name in args.only.split(","):
        what, median_target, worst_target = FAULTS[name]
        cells = []
        for gaps in measure_row(machines, name, args.turns).values():
            median, worst = statistics.median(gaps), max(gaps)
            cells.append(f"{median:.2f} / {worst:.2f}" + (", missed" if median > median_target or worst > worst_target else ""))
        table.append(f"| {what} | {' | '.join(cells)} | {median_target} / {worst_target} |")
    print("\n".join(table))


if __name__ == "__main__":
    main()
