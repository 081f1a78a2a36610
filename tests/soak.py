#!/usr/bin/python3
"""`make soak`: the tests that take too long for CI.

    soak.py MINUTES [PART,...]

It starts no test after MINUTES, but lets those that run finish. The results are kept for their commit in build/soak, so the next run
continues where this one has stopped, also after a kill. A failed test isn't repeated, and PART.failures there has its report.
If a commit changes only files named test_*.py, their tests run again, and all other results stand.
A finished part gets a row in tests/releases/soak.md."""
import collections
import datetime
import os
import random
import re
import shutil
import subprocess
import sys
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
ROUND_TRIP = "tests/migration/test_round_trip.py"
SWEEP = "tests/real/hostile/test_sweep.py"

# build: targets of make. tests: arguments of pytest.
Part = collections.namedtuple("Part", "variant build jobs tests")
PARTS = {
    "seeds": Part("opt", ["test-build"], 2, ["tests/sim/test_scenarios.py", "-m", "not soak"]),
    "canaries": Part("opt", ["test-build"], 2, ["tests/sim", "-m", "soak"]),
    "model": Part("opt", ["requirements"], 0, ["tests/model"]),
    "fuzzers": Part("fuzz", ["fuzz-build"], 2, ["tests/fuzz"]),
    "tsan": Part("tsan", ["tsan-build"], 2, ["tests", "-m", "tsan"]),
    "asan": Part("asan", ["asan-build"], 3, ["tests/real", "-m", "not soak and not quiet"]),
    "kafka": Part("opt", ["integration-build"], 2, ["tests", "-m", "kafka", "--ignore=tests/migration", "--ignore=tests/deploy"]),
    "migration": Part("opt", ["integration-build"], 0, ["tests/migration", "-m", "soak", f"--ignore={MIXED_FAULTS}",
                                                        f"--ignore={ROUND_TRIP}"]),
    "round_trip": Part("opt", ["integration-build"], 0, [ROUND_TRIP, "-m", "soak"]),
    "mixed": Part("opt", ["integration-build"], 0, [MIXED_FAULTS]),
    "applications": Part("opt", ["integration-build"], 2, ["tests/applications", "-m", "soak and not kafka"]),
    "deploy": Part("opt", ["integration-build", "dist"], 1, ["tests/deploy", "-m", "soak"]),
    "kubernetes": Part("opt", ["integration-build", "image"], 0, ["tests/kubernetes", "-m", "soak"]),
    "clang": Part("opt", ["requirements"], 0, ["tests/toolchain/test_clang.py"]),  # these two build for themselves
    "arm64": Part("opt", ["requirements"], 2, ["tests/toolchain/test_arm64.py"]),
    "analyzer": Part("opt", ["requirements"], 2, ["tests/toolchain/test_analyzer.py"]),
    "faults": Part("opt", ["integration-build"], 0, [RANDOM_FAULTS, "-m", "soak"]),
    "sweep": Part("opt", ["integration-build"], 0, [SWEEP, "-m", "soak"]),  # measures processor time: run nothing beside it
    "long": Part("opt", ["integration-build"], 1, ["tests", "-m", "soak and not kafka", "--ignore=tests/sim", "--ignore=tests/fuzz",
                                                   "--ignore=tests/applications", "--ignore=tests/deploy", "--ignore=tests/model",
                                                   "--ignore=tests/toolchain", "--ignore=tests/kubernetes", f"--ignore={RANDOM_FAULTS}",
                                                   f"--ignore={SWEEP}"]),
}


def run_part(part, progress, commit, end):
    if subprocess.call(["make", "--no-print-directory", *part.build]) == 0:
        subprocess.call([sys.executable, "-m", "pytest", "-q", "-n", str(part.jobs), "--dist=loadgroup", f"--progress={progress.path}",
                         f"--commit={commit or ''}", f"--until={end}", *part.tests],
                        env={**os.environ, **AMOUNTS, "V": part.variant, "FIRST": str(FIRST_SEED), "CI": ""}, stdin=subprocess.DEVNULL)


def record(name, commit, progress):
    counts, date = progress.counts(), datetime.date.fromtimestamp(progress.path.stat().st_mtime)
    key = f"| {VERSION} | {name} |"
    others = [line for line in RECORD.read_text().splitlines(keepends=True) if not line.startswith(key)]
    RECORD.write_text("".join(others) + f"{key} {commit} | {date} | {counts[PASSED]} | {counts[FAILED]} |\n")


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
    for name, progress in parts.items():
        if time.time() < end and not progress.is_finished():
            print(f"\n== {name}", flush=True)
            run_part(PARTS[name], progress, commit, end)
        if commit and progress.is_finished():
            record(name, commit, progress)
    return summarize(parts)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if 2 <= len(sys.argv) <= 3 else __doc__)
