"""python3 -m mutants.run COUNT SEED TESTS [PLACE…]: takes COUNT terms, drawn by chance, out of their conditions, and prints which of these
mutants the quick tests notice. The quick tests are the unit tests and the seeds of `make test`, or those whose name matches the regular
expression TESTS. A PLACE is a folder, a file or FILE:LINE. The same SEED draws the same terms from the same code.

All drawn terms go into one build, each with a switch (switches.h). Each test runs once with all terms in place, which shows the terms that
matter to that test. Then each test runs without all of those terms that no cheaper test has noticed. If the test fails, it runs again
without each half of them, and so on. So a mutant counts as noticed only if a test fails for that mutant alone. One mutant may hide
another, so in the end each missed mutant runs alone, in the cheapest of its tests."""
import contextlib
import itertools
import os
import random
import re
import resource
import signal
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from harness import ROOT, VARIANT
from harness.process import run
from mutants.terms import find_terms, with_switches
from sim.canary import command_of_make, link_with
from sim.seeds import SCENARIOS

# The code in which a mistake loses records or grants a right.
CRITICAL = ["log", "metadata", "quorum", "broker/data", "broker/api/records", "broker/services/group", "broker/services/transaction",
            "broker/services/backup", "broker/security", "bucket"]
BUILD = ROOT / "build" / VARIANT / "mutants"
SWITCHES = BUILD / "switches"
TAKEN_OUT, HAS_RUN, HAS_DECIDED = 1, 2, 4  # as in switches.c
ALONE_SECONDS = 0.5  # the processor time for the tests in which a missed mutant runs alone
HANG_FACTOR = 4  # a mutant hangs if a test takes this many times the processor time that it takes with all terms, and two seconds more


class Test(NamedTuple):
    seconds: float
    name: str
    command: list
    deciding: set  # the numbers of the terms that have had the value with which they decide
    suspects: set  # those, and the terms that have run and may have an effect, such as a call


def draw(count, seed, places):
    """Returns (file, term) for each drawn term. Its index is the term's number."""
    terms = set()
    for place in places:
        path, _, line = place.partition(":")
        for file in run("git", "ls-files", path, cwd=ROOT).stdout.split():
            source = (ROOT / file).read_text() if file.endswith(".c") else ""
            terms.update((file, term) for term in find_terms(source) if not line or term.line == int(line))
    if not terms:
        sys.exit(f"There is no condition with several terms in {' '.join(places)}.")
    print(f"Trying {min(count, len(terms))} of {len(terms)} terms, drawn with SEED={seed}.", flush=True)
    return sorted(random.Random(seed).sample(sorted(terms), min(count, len(terms))))


def build(drawn):
    """Links `unit` and `sim` with a switch at each drawn term. Only the files that have such terms are compiled again."""
    compiler = command_of_make(VARIANT, f"build/{VARIANT}/log/log.o", "log/log.c")
    compiler.remove("log/log.c")
    objects = []
    for file in sorted({file for file, _ in drawn} | {"tests/mutants/switches.c"}):
        source = BUILD / file
        source.parent.mkdir(parents=True, exist_ok=True)
        source.write_text(with_switches((ROOT / file).read_text(), {n: term for n, (where, term) in enumerate(drawn) if where == file}))
        objects.append(source.with_suffix(".o"))
        run(*compiler, "-Og", "-g0", "-w", "-include", "tests/mutants/switches.h", "-iquote", Path(file).parent, source, "-o", objects[-1],
            cwd=ROOT, timeout=None)
    for program in "unit", "sim":
        link_with(objects, VARIANT, program, BUILD)


def quick_tests():
    """Maps the name of each quick test to its command."""
    names = run(ROOT / "build" / VARIANT / "unit", "-l", "-q").stdout.split()
    return ({name: [BUILD / "unit", "-q", "-x", name] for name in names}
            | {f"sim/{scenario}#{seed}": [BUILD / "sim", "1", seed, scenario] for scenario in SCENARIOS for seed in "12"})


def passes(command, taken_out, count, seconds):
    """Runs a test without the terms `taken_out`, of `count` terms in all, until its first row fails."""
    SWITCHES.write_bytes(bytes(TAKEN_OUT if n in taken_out else 0 for n in range(count)))
    env = {**os.environ, "TEST_DIR": str(BUILD), "MUTANT_SWITCHES": str(SWITCHES), "MUTANT_SECONDS": str(seconds)}
    with subprocess.Popen(command, cwd=ROOT, env=env, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, process_group=0) as test:
        try:
            return not any(line.startswith(b"FAIL ") for line in test.stdout) and test.wait() == 0
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(test.pid, signal.SIGKILL)


def seconds_of_children():
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def observe(commands, terms):
    """Runs each test with all terms in place, and yields what the test has cost and seen."""
    with_effects = {n for n, term in enumerate(terms) if term.may_have_effect()}
    for name, command in commands.items():
        before = seconds_of_children()
        if not passes(command, set(), len(terms), seconds=900):
            print(f"{name} is left out, because it fails with all terms in place.", flush=True)
            continue
        notes = SWITCHES.read_bytes()
        deciding = {n for n, note in enumerate(notes) if note & HAS_DECIDED}
        yield Test(seconds_of_children() - before, name, command, deciding, deciding | {n for n in with_effects if notes[n] & HAS_RUN})


def noticed_by(test, suspects, count):
    """Returns those of the suspects without which the test fails."""
    if not suspects or passes(test.command, set(suspects), count, seconds=int(HANG_FACTOR * test.seconds) + 2):
        return []
    if len(suspects) == 1:
        return suspects
    half = len(suspects) // 2
    return noticed_by(test, suspects[:half], count) + noticed_by(test, suspects[half:], count)


def find_noticed(tests, count):
    """Yields (number, test) for each term that a test notices. The tests come cheapest first."""
    missed = set(range(count))
    for test in tests:
        for n in noticed_by(test, sorted(missed & test.suspects), count):
            missed.remove(n)
            yield n, test
    for n in sorted(missed):
        own = sorted((test for test in tests if n in test.suspects), key=lambda test: n not in test.deciding)
        for test, seconds in zip(own, itertools.accumulate(test.seconds for test in own), strict=True):
            if seconds <= ALONE_SECONDS and noticed_by(test, [n], count):
                yield n, test
                break


def main(count, seed, pattern, places):
    drawn = draw(count, seed, places)
    labels = {n: f"{file}:{term.line}  {term.text}" for n, (file, term) in enumerate(drawn)}
    build(drawn)
    commands = {name: command for name, command in quick_tests().items() if re.search(pattern, name)}
    tests = sorted(observe(commands, [term for _, term in drawn]))
    print(f"With all terms in place, {len(tests)} tests take {sum(test.seconds for test in tests):.0f} s of processor time.", flush=True)

    for n, test in find_noticed(tests, len(drawn)):
        print(f"noticed {labels.pop(n)}  ({test.name})", flush=True)
    for n, label in labels.items():
        deciding = [test.name for test in tests if n in test.deciding]
        print(f"MISSED  {label}  " + (f"(decides in {len(deciding)} tests, such as {deciding[0]})" if deciding else "(never decides)"))
    print(f"The tests noticed {len(drawn) - len(labels)} of {len(drawn)} missing terms.")


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]), sys.argv[3], sys.argv[4:] or CRITICAL)
