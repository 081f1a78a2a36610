#!/usr/bin/python3
"""`make soak`: the tests that take too long for CI, for as many minutes as it is given.

    soak.py MINUTES [PART,...]

The parts run in a random order, and so do the tests of each. A part gets its share of the time that is left, and starts no test after that.
What still runs at the very end is interrupted. Time that is left over goes to more seeds. The summary says what wasn't reached."""
import collections
import os
import random
import signal
import subprocess
import sys
import time
import xml.etree.ElementTree as xml
from pathlib import Path

RESULTS = Path("build/soak")
NOT_REACHED = "not reached"
RANDOM_FAULTS = "tests/real/test_random_faults.py"
MIXED_FAULTS = "tests/migration/test_mixed_faults.py"

# weight: about the minutes that the whole part takes. build: targets of make. tests: arguments of pytest.
Part = collections.namedtuple("Part", "weight variant build jobs tests")
PARTS = {
    "seeds": Part(15, "opt", ["test-build"], 2, ["tests/sim/test_scenarios.py", "-m", "not soak"]),
    "canaries": Part(10, "opt", ["test-build"], 2, ["tests/sim", "-m", "soak"]),
    "model": Part(5, "opt", ["requirements"], 0, ["tests/model"]),
    "fuzzers": Part(15, "fuzz", ["fuzz-build"], 2, ["tests/fuzz"]),
    "tsan": Part(5, "tsan", ["tsan-build"], 2, ["tests", "-m", "tsan"]),
    "asan": Part(10, "asan", ["asan-build"], 3, ["tests/real", "-m", "not soak and not quiet"]),
    "kafka": Part(15, "opt", ["integration-build"], 2, ["tests", "-m", "kafka", "--ignore=tests/migration", "--ignore=tests/deploy"]),
    "migration": Part(45, "opt", ["integration-build"], 0, ["tests/migration", "-m", "soak", f"--ignore={MIXED_FAULTS}"]),
    "mixed": Part(30, "opt", ["integration-build"], 0, [MIXED_FAULTS]),
    "applications": Part(5, "opt", ["integration-build"], 2, ["tests/applications", "-m", "soak and not kafka"]),
    "deploy": Part(25, "opt", ["integration-build", "dist"], 1, ["tests/deploy", "-m", "soak"]),
    "clang": Part(5, "opt", ["requirements"], 0, ["tests/toolchain/test_clang.py"]),  # these two build for themselves
    "arm64": Part(15, "opt", ["requirements"], 0, ["tests/toolchain/test_arm64.py"]),
    "faults": Part(30, "opt", ["integration-build"], 0, [RANDOM_FAULTS, "-m", "soak"]),
    "long": Part(20, "opt", ["integration-build"], 1, ["tests", "-m", "soak and not kafka", "--ignore=tests/sim", "--ignore=tests/fuzz",
                                                       "--ignore=tests/applications", "--ignore=tests/deploy", "--ignore=tests/model",
                                                       "--ignore=tests/toolchain", f"--ignore={RANDOM_FAULTS}"]),
}


def run_until(end, command, env=None):
    """Returns the exit code, or None if the command was interrupted at the end."""
    process = subprocess.Popen(command, env={**os.environ, **(env or {})}, stdin=subprocess.DEVNULL, start_new_session=True)
    try:
        return process.wait(max(end - time.time(), 0))
    except subprocess.TimeoutExpired:
        return None
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGINT)
            process.wait()


def outcomes(path):
    """Counts the tests in pytest's report: 'passed', 'failed', and for those that didn't run (reason, file)."""
    counts = collections.Counter()
    for test in xml.parse(path).iter("testcase") if path.exists() else ():
        if test.find("failure") is not None or test.find("error") is not None:
            counts["failed"] += 1
        elif test.find("skipped") is not None:
            counts[test.find("skipped").get("message"), test.get("classname").replace(".", "/")] += 1
        elif test.get("name"):
            counts["passed"] += 1
    return counts


def run_part(name, share, end):
    """Returns the number of tests that passed and failed, and the notes for the summary."""
    part, report = PARTS[name], RESULTS / f"{name}.xml"
    print(f"\n== {name}", flush=True)
    built = run_until(end, ["make", "--no-print-directory", *part.build]) if time.time() < end else None
    if built != 0:
        return (0, 0, [NOT_REACHED]) if built is None else (0, 1, ["its build failed"])
    seconds = int((end - time.time()) * share)
    env = {"V": part.variant, "FIRST": str(random.randrange(10 ** 12)), "SEEDS": str(seconds + 10), "SECONDS": str(seconds // 8 + 1)}
    report.unlink(missing_ok=True)
    code = run_until(end, [sys.executable, "-m", "pytest", "-q", "-rfE", "-n", str(part.jobs), "--dist=loadgroup", f"--junitxml={report}",
                           f"--until={time.time() + seconds:.0f}", f"--interrupted-at={end}", *part.tests], env)
    counts = outcomes(report)
    passed, failed = counts.pop("passed", 0), counts.pop("failed", 0)
    failed += sum(count for (reason, _), count in counts.items() if reason != NOT_REACHED)  # as in CI, a skip fails
    notes = [f"{reason}: {count} of {file}" for (reason, file), count in sorted(counts.items())]
    if code is None:
        notes.append(f"interrupted at the end; its other tests were {NOT_REACHED}")
    elif code != 0 and not failed and (passed or not counts):  # if it reached no test, the notes say so
        failed, notes = 1, [*notes, f"pytest exited with {code}"]
    return passed, failed, notes


def main(minutes, only=""):
    end, names = time.time() + float(minutes) * 60, only.split(",") if only else list(PARTS)
    if not set(names) <= set(PARTS):
        sys.exit(f"the parts are {', '.join(PARTS)}")
    RESULTS.mkdir(parents=True, exist_ok=True)
    random.shuffle(names)
    names.sort(key=lambda name: name != "seeds")  # they find the most in a minute, so even the shortest run has some
    weights = [PARTS[name].weight for name in names]
    results = [(name, *run_part(name, weights[i] / sum(weights[i:]), end)) for i, name in enumerate(names)]
    if "seeds" in names and end - time.time() > 60:
        results.append(("more seeds", *run_part("seeds", 0.9, end)))
    print()
    for name, passed, failed, notes in results:
        print(f"{name:14}{passed:5} passed {failed:3} failed", *notes, sep="\n    ")
    passed, failed = (sum(result[i] for result in results) for i in (1, 2))
    print(f"{passed} passed, {failed} failed")
    return failed > 0 or passed == 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if 2 <= len(sys.argv) <= 3 else __doc__)
