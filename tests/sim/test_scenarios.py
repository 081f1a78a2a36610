"""Every scenario of scenarios.def, for SEEDS seeds from FIRST on. A failure prints the command that repeats it."""
import os
import re

import pytest

from harness import BIN
from harness.process import run
from sim.seeds import FIRST, SCENARIOS, SEEDS, rows

CHUNK = 10  # seeds in one test
CHEAP = ("io", "node", "requests", "quorum")  # a seed takes about a tenth of a second

pytestmark = pytest.mark.timeout(0)  # the simulator limits each seed's processor time


def simulate(scenario, first, seeds, *flags, **options):
    return run(BIN / "sim", seeds, first, scenario, *flags, timeout=None, **options).stdout


def chunks():
    """The scenarios take turns, so a run that is stopped early has tried them all."""
    for first in range(FIRST, FIRST + SEEDS, CHUNK):
        for scenario in SCENARIOS:
            yield pytest.param(scenario, first, min(CHUNK, FIRST + SEEDS - first), marks=[pytest.mark.basic] if first == FIRST else [])


@pytest.mark.parametrize("scenario, first, seeds", list(chunks()))
def test_new_seeds(scenario, first, seeds):
    """Each simulation scenario passes all its checks for a range of random seeds."""
    assert simulate(scenario, first, seeds) == f"{seeds} passed, 0 failed\n"


@pytest.mark.asan
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_two_more_seeds(scenario):
    """Each simulation scenario passes for two further seeds, which is few enough for a slow build with sanitizers."""
    simulate(scenario, FIRST + SEEDS, 2)


@pytest.mark.parametrize("scenario, seed", [pytest.param(scenario, seed, marks=[pytest.mark.basic] if scenario in CHEAP else [])
                                            for scenario, seeds, _ in rows("found_bugs.txt", 3) for seed in seeds.split()])
def test_seed_that_found_a_bug(scenario, seed):
    """Each simulation seed that once exposed a bug, as listed in found_bugs.txt, now passes."""
    simulate(scenario, seed, 1)


@pytest.mark.basic
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_same_seed_gives_same_trace(scenario):
    """A simulation is deterministic: a seed's trace depends neither on the process's environment and memory addresses, nor on the seed that
    ran before it."""
    both = simulate(scenario, FIRST, 2, "-v").splitlines()[:-1]
    alone = simulate(scenario, FIRST + 1, 1, "-v", env={**os.environ, "PADDING": "x" * 5000}).splitlines()[:-1]
    end_of_first, end_of_second = (n for n, line in enumerate(both) if line.startswith("trace "))
    assert both[end_of_first] != both[end_of_second], "two seeds have the same trace"
    for expected, line in zip(both[end_of_first + 1:], alone, strict=True):
        assert line == expected


@pytest.mark.soak
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_everything_in_the_tally_happens(scenario):
    """Each event that tally.def expects a simulation scenario to cover happens within 1,000 seeds. Usually far fewer are needed."""
    happened = set()
    for first in range(FIRST + SEEDS, FIRST + SEEDS + 1000, CHUNK):
        counts = dict(re.findall(rf"^tally ({scenario}_\w+) +(\d+)$", simulate(scenario, first, CHUNK, "-t"), re.M))
        assert counts or scenario in ("io", "failover")
        happened |= {name for name, count in counts.items() if int(count)}
        if happened == set(counts):
            break
    assert happened == set(counts)


@pytest.mark.parametrize("brokers, partitions", [pytest.param(10, 1000, marks=pytest.mark.basic), pytest.param(50, 50000, marks=pytest.mark.soak)])
def test_large_failover(brokers, partitions):
    """A cluster whose brokers have different numbers of serving loops loses a broker, and then its active controller. Every partition gets
    a leader, keeps its records, and has a full ISR again in the end."""
    assert "heap of a broker" in run(BIN / "sim", "failover", brokers, partitions, "1-4", timeout=None).stdout
