"""Runs the targets in build/fuzz. SECONDS in the environment is the time for each."""
import os
import re
import subprocess
from pathlib import Path

import pytest

from harness import BUILD
from sim.canary import CANARIES, build_with_bug, expecting_a_crash

FUZZ = BUILD / "fuzz"
SECONDS = max(1, int(os.environ.get("SECONDS") or 60))  # for libFuzzer, 0 means for ever
TARGETS = sorted(path.stem.removeprefix("fuzz_") for path in Path(__file__).parent.glob("fuzz_*.c"))
CRASH = re.compile(r"ERROR: AddressSanitizer|ERROR: libFuzzer: (deadly signal|out-of-memory|timeout)|runtime error:|assertion failed")

# An input of fuzz_requests runs a whole cluster. It reaches so much code that libFuzzer's "entropic" choice of inputs would take 40 % of
# the time.
REQUESTS_FLAGS = ["-timeout=60", "-entropic=0"]

pytestmark = [pytest.mark.soak, pytest.mark.timeout(0)]  # each run has a limit of its own


def fuzz(program, limit, artifacts, *arguments):
    """Runs a target under a limit of prlimit. Returns its exit code and what it printed."""
    assert program.exists(), f"{program} isn't built"
    done = subprocess.run(["prlimit", limit, program, "-max_len=4096", f"-artifact_prefix={artifacts}", *arguments],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", env=expecting_a_crash())
    return done.returncode, done.stdout


@pytest.mark.parametrize("target", TARGETS)
def test_target_finds_its_planted_bug(target, tmp_path):
    """Each fuzzer finds a bug planted in front of its decoder within 60 s of processor time, which shows that its input reaches the
    decoder."""
    _, output = fuzz(FUZZ / f"canary_{target}", "--cpu=60", f"{tmp_path}/")
    if not re.search("heap-buffer-overflow|assertion failed|null pointer", output):
        pytest.fail(f"the planted bug wasn't found:\n{output[-3000:]}")


@pytest.mark.parametrize("target", TARGETS)
def test_target_finds_nothing(target):
    """No fuzzed input crashes a decoder, on a stack as small as a broker thread's. An input that does is kept in build/fuzz/found."""
    corpus, found = FUZZ / "corpus" / target, FUZZ / "found"
    corpus.mkdir(parents=True, exist_ok=True)
    found.mkdir(exist_ok=True)
    flags = [f"-max_total_time={SECONDS}", "-rss_limit_mb=1024", *(REQUESTS_FLAGS if target == "requests" else ["-timeout=10"])]
    code, output = fuzz(FUZZ / f"fuzz_{target}", f"--stack={256 * 1024}", found / f"{target}-", *flags, corpus)
    assert code == 0, output[-8000:]


@pytest.mark.parametrize("canary", [c for c in CANARIES if c.scenario == "fuzz"], ids=lambda canary: canary.name)
def test_requests_target_finds_a_former_crash(canary, tmp_path):
    """fuzz_requests finds a crash that weir once had, from an empty corpus."""
    program = build_with_bug(canary, "fuzz", "fuzz_requests", tmp_path)
    _, output = fuzz(program, f"--cpu={canary.within}", f"{tmp_path}/", *REQUESTS_FLAGS)
    if not CRASH.search(output):
        pytest.fail(f"not found within {canary.within} s of processor time:\n{output[-3000:]}")
