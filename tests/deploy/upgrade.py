#!/usr/bin/python3
"""Upgrades three machines with systemd and real packages one by one, and brings the old version back. Meanwhile, producers, transactions and
a consumer group continue, and a node is killed. Clients must see no error, and no record may be lost.

    upgrade.py [--old COMMIT] [--short]      needs root

Builds three packages in build/upgrade: COMMIT (default: HEAD), the present sources, and the present sources with a new feature level, which
the test raises and lowers again. --short builds nothing: it "upgrades" to the same package, the one from `make deb`, and doesn't go back."""
import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import threading
from glob import glob

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "real"))
import kill  # noqa: E402
import machines  # noqa: E402
import transactions  # noqa: E402
from confluent_kafka import Consumer, KafkaException  # noqa: E402
from machines import ROOT, sh, until  # noqa: E402
from replicas import TOPIC, Load, quiet  # noqa: E402

BUILD = os.path.join(ROOT, "build", "upgrade")
PLAIN = "plain"


# ---- packages ----

def package(name, commit=None, change=None):
    """Builds a package in a directory of its own: from a commit, from the present sources, or from these with a change."""
    source = os.path.join(BUILD, name)
    print(f"building the package {name}", flush=True)
    if change:
        sh("cp", "-a", f"{BUILD}/now", source)  # also copies the object files, to save time
        change(source)
    else:
        os.makedirs(source)
        archive = f"git archive {commit}" if commit else "git ls-files -z | tar --null -T - -c"
        sh("bash", "-o", "pipefail", "-c", f"{archive} | tar -x -C '{source}'", cwd=ROOT)
    words = ["make", "deb", *(["WERROR="] if commit else [])]  # a newer compiler may warn of old sources
    made = subprocess.run(words, cwd=source, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False)
    if made.returncode:
        sys.exit(f"`make deb` fails in {source}:\n{made.stdout[-3000:]}{made.stderr[-3000:]}")
    shutil.copy(glob(f"{source}/build/package/weir_*.deb")[0], f"{BUILD}/{name}.deb")


def another_level(source):
    path = os.path.join(source, "metadata", "features.h")
    with open(path, encoding="utf-8") as f:
        text = f.read()
    with open(path, "w", encoding="utf-8") as f:
        f.write(re.sub(r"\bWEIR_VERSION = (\d+)", lambda m: f"WEIR_VERSION = {int(m[1]) + 1}", text))


def packages(args):
    shutil.rmtree(BUILD, ignore_errors=True)
    os.makedirs(BUILD)
    if args.short:
        for name in "old", "now":
            shutil.copy(glob(f"{ROOT}/build/package/weir_*.deb")[0], f"{BUILD}/{name}.deb")
    else:
        package("now")
        if subprocess.run(["git", "diff", "--quiet", args.old], cwd=ROOT, check=False).returncode == 0:
            shutil.copy(f"{BUILD}/now.deb", f"{BUILD}/old.deb")
        else:
            package("old", commit=args.old)
        package("next", change=another_level)


# ---- clients ----

class Member(threading.Thread):
    """A member of a consumer group. It remembers the records that it has read, and commits their offsets.

    It polls for one record at a time: consume(), which returns many, may lose some in librdkafka 2.0 when the group rebalances."""

    def __init__(self, q, seen):
        super().__init__(daemon=True)
        self.seen, self.wrong, self.over = seen, [], threading.Event()
        self.consumer = Consumer(quiet({"bootstrap.servers": q.bootstrap, "group.id": "upgraded", "auto.offset.reset": "earliest"}))
        self.consumer.subscribe([PLAIN])

    def run(self):
        while not self.over.is_set():
            m = self.consumer.poll(0.1)
            if m and m.error():
                self.wrong.append(m.error().str())
            elif m:
                self.seen.add((m.partition(), m.offset()))
        try:
            self.consumer.close()
        except KafkaException as e:
            self.wrong.append(str(e))


class Clients:
    def __init__(self, q):
        self.q, self.seen = q, set()
        for topic in PLAIN, TOPIC:
            q.weir("topics", "-b", q.bootstrap, "--create", "--topic", topic, "--partitions", str(kill.PARTITIONS))
        self.load = Load(q, "load", PLAIN)
        self.writers = [transactions.Writer(q, f"w{i}") for i in range(2)]
        self.members = [Member(q, self.seen) for _ in range(2)]
        for client in (self.load, *self.writers, *self.members):
            client.start()
        self.go_on()

    def go_on(self):
        """Waits until every client has made progress."""
        before = self.counts()
        until("progress of every client", 60, lambda: all(b > a + 5 for a, b in zip(before, self.counts())))

    def counts(self):
        return [len(self.load.acked), len(self.seen), *(len(w.ends) for w in self.writers)]

    def judge(self):
        self.load.end()
        for w in self.writers:
            w.over.set()
            w.join(60)
            assert not w.is_alive() and not w.failed, f"a transaction failed: {w.failed[:3]}"
        committed = transactions.judge(self.writers, transactions.read_committed(self.q, self.writers))
        kill.judge([self.load], kill.read_all(self.q, PLAIN), True)
        until("the group has read all", 60, lambda: self.seen >= {at for at in self.load.acked.values() if at[1] >= 0})
        for m in self.members:
            m.over.set()
            m.join(60)
            assert not m.wrong, f"the group met an error: {m.wrong[:3]}"
        return f"{len(self.load.acked)} records, {committed} transactions"


# ---- the cluster ----

def roll(q, *words):
    return q.weir("roll", "-b", q.bootstrap, "--timeout", "60", "--exec", "ssh {host} sudo systemctl restart weir", *words)


def change(q, clients, to):
    """Installs another version on all machines and restarts them one by one. After the first restart, a node is killed."""
    until("nodes that know of the others", 20, lambda: all(
        "in a cluster" in m.do("systemctl", "show", "-P", "StatusText", "weir") for m in q.voters))
    for said in q.install(to):
        assert "systemctl restart weir" in said, said
    order = json.loads(roll(q, "--dry-run", "--json"))["order"]
    victim = q.voters[order[1] - 1]
    said = roll(q, "--nodes", str(order[0]))
    clients.go_on()
    killed = victim.main_pid()
    victim.do("sh", "-c", f"kill -9 {killed}")
    until("the killed node", 30, lambda: victim.serves() and victim.main_pid() not in ("0", killed))
    said += roll(q, "--nodes", ",".join(map(str, order[1:])))
    assert all(m.current() for m in q.voters), "a node still runs the version before"
    clients.go_on()
    return "nodes were back after " + ", ".join(re.findall(r"after ([\d.]+) s", said)) + " s"


def levels(q, clients):
    """An upgrade doesn't raise the feature level. `weir features` raises it and lowers it again."""
    def level():
        said = q.weir("features", "-b", q.bootstrap, "describe")
        return int(re.search(r"Feature: weir.version.*FinalizedVersionLevel: (\d+)", said)[1])

    before = level()
    q.weir("features", "-b", q.bootstrap, "upgrade", "--feature", f"weir.version={before + 1}")
    assert level() == before + 1
    clients.go_on()
    q.weir("features", "-b", q.bootstrap, "downgrade", "--feature", f"weir.version={before}")
    assert level() == before


def inside(q):
    clients = None
    debs = {name: f"{BUILD}/{name}.deb" for name in ("old", "now", "next") if os.path.exists(f"{BUILD}/{name}.deb")}

    def form():
        nonlocal clients
        q.form("old")
        clients = Clients(q)

    tests = [("form a cluster", form), ("upgrade it", lambda: change(q, clients, "now"))]
    if "next" in debs:
        tests += [("bring the version before back", lambda: change(q, clients, "old")),
                  ("upgrade again", lambda: change(q, clients, "now")),
                  ("upgrade to a version with another feature level", lambda: change(q, clients, "next")),
                  ("raise and lower that level", lambda: levels(q, clients)),
                  ("go back from it", lambda: change(q, clients, "now"))]
    tests.append(("no client has met an error, and nothing is lost", lambda: clients.judge()))
    return machines.run(q, lambda: q.boot(debs, "now"), tests)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--old", default="HEAD")
    parser.add_argument("--short", action="store_true")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.inside:
        machines.enter(inside)
    packages(args)
    machines.begin(f"{BUILD}/now.deb")


main()
