"""Flink SQL counts the records of one topic per window and writes the result to another, exactly once. Brokers are killed, and the job's
process dies between a checkpoint and its commit. The next process continues from that checkpoint, and commits what the first one had
prepared."""
import glob
import json
import os
from collections import Counter

import toolchain
from applications import Application, Failed, attempt, begin, until, weir

VISITS, PAGES, STEP_MS = 1000, 7, 10


def read(brokers, level):
    """Reads the rows of the result."""
    lines = weir(brokers, "consume", "--topic", "counted", "--from-beginning", "--isolation-level", level, "--timeout-ms", "2000")
    return [(row["page"], row["since"], row["visits"]) for row in map(json.loads, lines.splitlines())]


def survive(cluster, job):
    written = 0

    def write():
        nonlocal written
        weir(cluster.brokers, "produce", "--topic", "visits", text="".join(
            json.dumps({"page": f"p{i % PAGES}", "ms": i * STEP_MS}) + "\n" for i in range(written, written + VISITS)))
        written += VISITS

    def expected():
        """The expected rows, without the last second, whose window is still open."""
        rows, per_second = [], 1000 // STEP_MS
        for start in range(0, written - per_second, per_second):
            pages = [(f"p{i % PAGES}", i) for i in range(start, start + per_second)]
            rows += [(page, STEP_MS * min(i for p, i in pages if p == page), n) for page, n in Counter(p for p, _ in pages).items()]
        return sorted(rows)

    def finish():
        until("all windows", lambda: len(set(read(cluster.brokers, "read_committed"))) == len(expected()),
              lambda: f"{len(read(cluster.brokers, 'read_committed'))} of {len(expected())}")

    def die():
        """Kills the process. True if it has left something to commit."""
        begin(cluster.brokers, "counted", write)
        with open(os.path.join(job.dir, "die"), "w"):
            job.process.wait(60)
        os.unlink(os.path.join(job.dir, "die"))
        left = len(read(cluster.brokers, "read_uncommitted")) - len(read(cluster.brokers, "read_committed"))
        newest = max(glob.glob(os.path.join(job.dir, "checkpoints", "*", "chk-*", "_metadata")), key=os.path.getmtime)
        job.command = [*command, os.path.dirname(newest)]
        job.start()
        finish()
        return left > 0

    cluster.create("visits", "counted", partitions=1)
    command = job.command
    job.start()
    cluster.die(write, finish)
    until("a death before a commit", die)
    rows = read(cluster.brokers, "read_committed")
    if sorted(rows) != expected():
        raise Failed(f"{len(rows)} rows instead of {len(expected())}: {sorted(set(rows) ^ set(expected()))[:5]}")


def run(tally, cluster):
    job = Application("flink", *toolchain.java_program("flink-2.2.1", "Visits"), cluster.brokers)
    try:
        tally.test("applications/Flink SQL", attempt(survive, cluster, job))
    finally:
        if job.process:
            job.kill()
