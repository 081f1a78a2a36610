"""python3 -m mutants.run COUNT SEED [PATH…]: takes COUNT terms, drawn by chance, out of their conditions, one at a time, and prints whether
the quick tests notice. The quick tests are the unit tests and the seeds of `make test`. The same SEED draws the same terms from the same code.
Without a PATH, the terms come from the code in which a mistake loses records or grants a right."""
import contextlib
import os
import random
import signal
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

from harness import ROOT, VARIANT
from harness.process import run
from mutants.terms import find_terms
from sim.canary import compile_in_place_of, link_with

CRITICAL = ["log", "metadata", "quorum", "broker/data", "broker/api/records", "broker/services/group", "broker/services/transaction",
            "broker/services/backup", "broker/security", "bucket"]
QUICK_TESTS = {"unit": ["-j", "-q"], "sim": ["2"]}
HANG_FACTOR = 4  # a mutant hangs if its tests take this many times as long as those of the unchanged code


def first_failure(program, directory, timeout):
    """Runs the program's quick tests until one fails, and returns the line that says so. Returns None if all pass."""
    def kill_all():
        with contextlib.suppress(ProcessLookupError):
            os.killpg(tests.pid, signal.SIGKILL)

    with subprocess.Popen([program, *QUICK_TESTS[program.name]], cwd=ROOT, env={**os.environ, "TMPDIR": str(directory)}, text=True,
                          errors="replace", stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, start_new_session=True) as tests:
        watchdog = threading.Timer(timeout, kill_all)
        watchdog.start()
        try:
            failure = next((line.strip() for line in tests.stdout if line.startswith("FAIL ")), None)
            if failure is None and tests.wait() != 0:
                failure = f"{program.name} hangs" if watchdog.finished.is_set() else f"{program.name} exits with {tests.returncode}"
            return failure
        finally:
            watchdog.cancel()
            kill_all()


def measure_timeouts():
    """Runs the tests of the unchanged code. If one of them failed, every mutant would seem to be noticed."""
    timeouts = {}
    for name in QUICK_TESTS:
        began = time.monotonic()
        with tempfile.TemporaryDirectory() as directory:
            if failure := first_failure(ROOT / "build" / VARIANT / name, directory, 3600):
                sys.exit(f"The unchanged code doesn't pass: {failure}")
        timeouts[name] = HANG_FACTOR * (time.monotonic() - began)
    return timeouts


def try_mutant(file, text, timeouts):
    """Returns the first failure of the tests, with `text` in the place of the file. Returns None if no test notices."""
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        mutant = compile_in_place_of(file, text, VARIANT, directory)
        for program in QUICK_TESTS:
            if failure := first_failure(link_with(mutant, VARIANT, program, directory), directory, timeouts[program]):
                return failure
    return None


def main(count, seed, paths):
    files = [path for path in run("git", "ls-files", *paths, cwd=ROOT).stdout.split() if path.endswith(".c")]
    sources = {file: (ROOT / file).read_text() for file in files}
    terms = [(file, term) for file in files for term in find_terms(sources[file])]
    if not terms:
        sys.exit(f"There is no condition with several terms in {' '.join(paths)}.")
    drawn = random.Random(seed).sample(terms, min(count, len(terms)))
    print(f"Trying {len(drawn)} of {len(terms)} terms, drawn with SEED={seed}.", flush=True)

    timeouts, missed = measure_timeouts(), 0
    for file, term in drawn:
        source = sources[file]
        failure = try_mutant(file, term.taken_out_of(source), timeouts)
        missed += failure is None
        place = f"{file}:{term.line(source)}  {term.text(source)}"
        print(f"noticed {place}  ({failure})" if failure else f"MISSED  {place}", flush=True)
    print(f"The quick tests noticed {len(drawn) - missed} of {len(drawn)} missing terms.")


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]), sys.argv[3:] or CRITICAL)
