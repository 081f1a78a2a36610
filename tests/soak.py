#!/usr/bin/python3
"""`make soak`: the tests that take too long for CI.

    soak.py MINUTES [PART,...]

It starts no test after MINUTES, but lets those that run finish. The results are kept for their commit in build/soak, so the next run
continues where this one has stopped, also after a kill. A failed test isn't repeated, and PART.failures there has its report.
If a commit changes only files named test_*.py, their tests run again, and all other results stand.
After another mend that can't affect the tests that have passed, KEEP=COMMIT keeps those results of that commit. The row then names both commits.
A finished part gets a row in tests/releases/soak.md."""
import collections
import datetime
import os
import random
import re
import shutil
import subprocess
import sys
import threading
import time

from harness import BUILD, ROOT
from harness.commits import clean_commit
from harness.progress import FAILED, NOT_REACHED, PASSED, RECORD, Progress

VERSION = re.search(r"^## ([0-9.]+),", (ROOT / "CHANGELOG.md").read_text(), re.M)[1]
# A version keeps its seeds, so the run after a mend includes the seed that has failed. `make sim FIRST=N` tries others.
FIRST_SEED = random.Random(VERSION).randrange(10 ** 12)
# The seeds of each scenario and of the short one, the seconds of each fuzzer, and the minutes of each test with random faults.
AMOUNTS = {"SEEDS": "300", "SHORT_SEEDS": "5000", "SECONDS": "120", "MINUTES": "30"}
RANDOM_FAULTS = "tests/real/replication/test_random_faults.py"
MIXED_FAULTS = "tests/migration/test_mixed_faults.py"
AGEING = "tests/real/ageing"
ROUND_TRIP = "tests/migration/test_round_trip.py"

# Tests of real processes wait most of the time, so the parts that only compute run meanwhile, with a low priority. At the
# lowest priority they would get too little time, and reach their timeouts. The parts that measure processor time, or
# need all of it, run alone at the end.
REAL, MEANWHILE, ALONE = "real", "meanwhile", "alone"
# minutes: about how long the part takes if it has two cores to itself. build: targets of make. tests: arguments of pytest.
Part = collections.namedtuple("Part", "queue minutes variant build jobs tests")
OTHER_PARTS = [f"--ignore=tests/{folder}" for folder in "unit sim fuzz applications deploy model toolchain kubernetes packages".split()]
# In each queue, the parts that have found the most bugs come first. A mend outdates all results, so a failure should come early.
PARTS = {
    "faults": Part(REAL, 32, "opt", ["integration-build"], 0, [RANDOM_FAULTS, "-m", "soak"]),
    "long": Part(REAL, 35, "opt", ["integration-build"], 1, ["tests", "-m", "soak and not kafka and not quiet", *OTHER_PARTS,
                                                             f"--ignore={RANDOM_FAULTS}", f"--ignore={AGEING}"]),
    "ageing": Part(REAL, 61, "opt", ["integration-build"], 0, [AGEING, "-m", "soak"]),
    "mixed": Part(REAL, 32, "opt", ["integration-build"], 0, [MIXED_FAULTS]),
    "kafka": Part(REAL, 20, "opt", ["integration-build"], 2, ["tests", "-m", "kafka", "--ignore=tests/migration", "--ignore=tests/deploy"]),
    "fuzzers": Part(REAL, 30, "fuzz", ["fuzz-build"], 2, ["tests/fuzz"]),  # they run for a fixed time, so they need a normal priority
    "migration": Part(REAL, 25, "opt", ["integration-build"], 0, ["tests/migration", "-m", "soak", f"--ignore={MIXED_FAULTS}",
                                                                  f"--ignore={ROUND_TRIP}"]),
    "tsan": Part(REAL, 12, "tsan", ["tsan-build"], 2, ["tests", "-m", "tsan"]),
    "asan": Part(REAL, 20, "asan", ["asan-build"], 3, ["tests/real", "-m", "not soak and not quiet"]),
    "more_asan": Part(REAL, 8, "asan", ["asan-build"], 3, ["tests", "-m", "asan and not soak", "--ignore=tests/real"]),
    "posix": Part(REAL, 3, "opt/posix", ["posix-build"], 2, ["tests/real/replication", "tests/real/quorum", "-m", "basic"]),
    "applications": Part(REAL, 8, "opt", ["integration-build"], 2, ["tests/applications", "-m", "soak and not kafka"]),
    "deploy": Part(REAL, 40, "opt", ["integration-build", "dist"], 1, ["tests/deploy", "-m", "soak",
                                                                       "--ignore=tests/deploy/test_portable.py"]),
    "portable": Part(REAL, 30, "opt", ["integration-build", "deb", "linux-packages"], 0, ["tests/deploy/test_portable.py"]),
    "packages": Part(REAL, 10, "opt", ["integration-build", "linux-packages"], 0, ["tests/packages", "-m", "soak"]),
    "kubernetes": Part(REAL, 25, "opt", ["integration-build", "image"], 0, ["tests/kubernetes", "-m", "soak"]),

    "seeds": Part(MEANWHILE, 50, "opt", ["test-build"], 2, ["tests/sim/test_scenarios.py", "-m", "not soak"]),
    "canaries": Part(MEANWHILE, 25, "opt", ["test-build"], 2, ["tests/sim", "-m", "soak"]),
    "unit": Part(MEANWHILE, 12, "asan", ["asan-build"], 2, ["tests/unit"]),
    "analyzer": Part(MEANWHILE, 5, "opt", ["requirements"], 2, ["tests/toolchain/test_analyzer.py"]),
    "arm64": Part(MEANWHILE, 30, "opt", ["requirements"], 2, ["tests/toolchain/test_arm64.py"]),  # this part and the next two build for themselves
    "macos": Part(MEANWHILE, 15, "opt", ["requirements"], 0, ["tests/toolchain/test_macos.py"]),
    "clang": Part(MEANWHILE, 5, "opt", ["requirements"], 0, ["tests/toolchain/test_clang.py"]),
    "model": Part(MEANWHILE, 12, "opt", ["requirements"], 0, ["tests/model"]),

    "round_trip": Part(ALONE, 50, "opt", ["integration-build"], 0, [ROUND_TRIP, "-m", "soak"]),
    "sweep": Part(ALONE, 40, "opt", ["integration-build"], 0, ["tests", "-m", "soak and quiet", "--ignore=tests/migration"]),
}
ONE_AT_A_TIME = threading.Lock()  # for make and for soak.md, which the queues share


def run_part(part, progress, commit, end):
    with ONE_AT_A_TIME:
        if subprocess.call(["make", "--no-print-directory", *part.build]) != 0:
            return
    priority = ["nice", "-n", "10"] if part.queue == MEANWHILE else []
    subprocess.call([*priority, sys.executable, "-m", "pytest", "-q", "-n", str(part.jobs), "--dist=loadgroup", f"--progress={progress.path}",
                     f"--commit={commit or ''}", f"--keep={os.environ.get('KEEP', '')}", f"--until={end}", *part.tests],
                    env={**os.environ, **AMOUNTS, "V": part.variant, "FIRST": str(FIRST_SEED), "CI": ""}, stdin=subprocess.DEVNULL)


def run_queue(queue, parts, commit, end):
    for name, progress in ((name, progress) for name, progress in parts.items() if PARTS[name].queue == queue):
        if time.time() < end and not progress.is_finished():
            began = time.time()
            print(f"\n== {name} begins", flush=True)
            run_part(PARTS[name], progress, commit, end)
            print(f"\n== {name} has run for {(time.time() - began) / 60:.0f} minutes; alone it needs about {PARTS[name].minutes}", flush=True)
        if commit and progress.is_finished():
            with ONE_AT_A_TIME:
                record(name, progress)


def record(name, progress):
    counts, date = progress.counts(), datetime.date.fromtimestamp(progress.path.stat().st_mtime)
    key = f"| {VERSION} | {name} |"
    others = [line for line in RECORD.read_text().splitlines(keepends=True) if not line.startswith(key)]
    RECORD.write_text("".join(others) + f"{key} {progress.commits()} | {date} | {counts[PASSED]} | {counts[FAILED]} |\n")


def summarize(parts):
    """Returns the exit code, which is 0 only if all tests of these parts have passed."""
    print()
    for name, progress in parts.items():
        counts = progress.counts()
        rest = "" if progress.is_finished() else f", {counts[NOT_REACHED] or 'all'} {NOT_REACHED}"
        failures = [test for test, result in progress.results().items() if result == FAILED]
        print(f"{name:14}{counts[PASSED]:5} passed, {counts[FAILED]} failed{rest}", *failures, sep="\n    ")
    total = sum((progress.counts() for progress in parts.values()), collections.Counter())
    print(f"{total[PASSED]} passed, {total[FAILED]} failed", flush=True)
    if unfinished := [name for name, progress in parts.items() if not progress.is_finished()]:
        return f"Not finished. To continue: make soak ONLY={','.join(unfinished)}"
    return total[FAILED] > 0


def main(minutes, only=""):
    end, names = time.time() + float(minutes) * 60, only.split(",") if only else list(PARTS)
    if not set(names) <= set(PARTS):
        return f"the parts are {', '.join(PARTS)}"
    commit = clean_commit(ignored=RECORD)
    results = BUILD / "soak" / (commit or "trial")
    if not commit:
        print("Some changes aren't committed, so the results won't be kept.")
        shutil.rmtree(results, ignore_errors=True)
    results.mkdir(parents=True, exist_ok=True)
    parts = {name: Progress(results / f"{name}.jsonl") for name in names}
    meanwhile = threading.Thread(target=run_queue, args=(MEANWHILE, parts, commit, end), daemon=True)  # Ctrl-C ends it, too
    meanwhile.start()
    run_queue(REAL, parts, commit, end)
    meanwhile.join()
    run_queue(ALONE, parts, commit, end)
    return summarize(parts)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if 2 <= len(sys.argv) <= 3 else __doc__)
