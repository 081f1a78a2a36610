"""Every scenario of scenarios.def, for SEEDS seeds from FIRST on. A failure prints the command that repeats it."""
import os
import re

import pytest

from harness import BIN, ROOT
from harness.process import run
from sim.canary import expecting_a_crash
from sim.seeds import FIRST, OPEN_BUGS, SCENARIOS, SEEDS, SHORT_SEEDS

CHUNK = 10  # seeds in one test
BASIC_SEEDS = 2  # of each scenario, in `make test`

pytestmark = pytest.mark.timeout(0)  # the simulator limits each seed's processor time


def simulate(scenario, first, seeds, *flags, **options):
    return run(BIN / "sim", seeds, first, scenario, *flags, timeout=None, **options).stdout


def check_seeds(scenario, first, seeds):
    """Leaves out the seeds of open_bugs.txt."""
    left_out = [seed for seed in range(first, first + seeds) if (scenario, seed) in OPEN_BUGS]
    for begin, end in zip([first, *(seed + 1 for seed in left_out)], [*left_out, first + seeds]):
        assert begin == end or simulate(scenario, begin, end - begin) == f"{end - begin} passed, 0 failed\n"


def count_events(kind, scenario, first, seeds):
    """How often each tally or coverage mark is reached."""
    return {name: int(count) for name, count in re.findall(rf"^{kind} (\w+) +(\d+)$", simulate(scenario, first, seeds, "-t"), re.M)}


def chunks():
    """The scenarios take turns, so a run that is stopped early has tried them all."""
    for scenario in SCENARIOS:
        yield pytest.param(scenario, FIRST, min(BASIC_SEEDS, SEEDS), marks=pytest.mark.basic)
    for first in range(FIRST + BASIC_SEEDS, FIRST + SEEDS, CHUNK):
        for scenario in SCENARIOS:
            yield scenario, first, min(CHUNK, FIRST + SEEDS - first)
    for first in range(FIRST + SEEDS, FIRST + SHORT_SEEDS, CHUNK):
        yield "outages", first, min(CHUNK, FIRST + SHORT_SEEDS - first)


@pytest.mark.parametrize("scenario, first, seeds", list(chunks()))
def test_new_seeds(scenario, first, seeds):
    """Each simulation scenario passes all its checks for a range of random seeds."""
    check_seeds(scenario, first, seeds)


@pytest.mark.asan
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_two_more_seeds(scenario):
    """Each simulation scenario passes for two further seeds, which is few enough for a slow build with sanitizers."""
    check_seeds(scenario, FIRST + SEEDS, 2)


def test_open_bugs_still_fail():
    """Each seed of open_bugs.txt fails with the message that its row has, so no row hides another bug or outlives its own."""
    for (scenario, seed), message in OPEN_BUGS.items():
        assert message in run(BIN / "sim", 1, seed, scenario, code=1, timeout=None, env=expecting_a_crash()).stderr


@pytest.mark.parametrize("scenario", [pytest.param(name, marks=[pytest.mark.basic] * (name == "outages")) for name in SCENARIOS])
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
    """Each event that tally.def expects a simulation scenario to cover happens within 1,000 seeds, or 5,000 short ones."""
    happened, prefixes = set(), (f"{scenario}_", *(["damage_"] if scenario == "outages" else []))
    for first in range(FIRST + SEEDS, FIRST + SEEDS + (5000 if scenario == "outages" else 1000), CHUNK):
        counts = {name: count for name, count in count_events("tally", scenario, first, CHUNK).items() if name.startswith(prefixes)}
        assert counts or scenario in ("io", "failover")
        happened |= {name for name, count in counts.items() if count}
        if happened == set(counts):
            break
    assert happened == set(counts)


@pytest.mark.soak
def test_every_coverage_mark_is_reached():
    """Some seed reaches each branch of the product that has a COVER() mark: one of 20,000 short seeds, or of 100 of each other scenario."""
    sources = [path for folder in ("base", "proto", "log", "metadata", "quorum", "config", "net", "cluster", "bucket", "broker")
               for path in (ROOT / folder).rglob("*.c")]
    marks = [mark for path in sources for mark in re.findall(r"\bCOVER\((\w+)\)", path.read_text())]
    marks = [mark for mark in marks if mark != "metadata_is_visited"]  # it counts work, in several places
    unreached = set(marks)
    assert marks and len(marks) == len(unreached), "two marks have the same name"
    for step in range(100):
        for scenario in SCENARIOS:
            seeds = 200 if scenario == "outages" else 1
            unreached -= count_events("cover", scenario, FIRST + step * seeds, seeds).keys()
            if not unreached:
                return
    pytest.fail(f"no seed reaches {sorted(unreached)}")


@pytest.mark.parametrize("brokers, partitions", [pytest.param(10, 1000, marks=pytest.mark.basic), pytest.param(50, 50000, marks=pytest.mark.soak)])
def test_large_failover(brokers, partitions):
    """A cluster whose brokers have different numbers of serving loops loses a broker, and then its active controller. Every partition gets
    a leader, keeps its records, and has a full ISR again in the end."""
    assert "heap of a broker" in run(BIN / "sim", "failover", brokers, partitions, "1-4", timeout=None).stdout


@pytest.mark.soak
def test_a_month_of_the_backup():
    """With a point every minute, a month uploads at most 1.5 times its records. docs/bucket.md has the figures that this prints."""
    figures = run(BIN / "unit", "backup_month/", timeout=None, env={**os.environ, "MONTH_PARTITIONS": "30"}).stdout
    print(figures)
    assert "30 partitions" in figures


@pytest.mark.soak
def test_balancing_comes_to_rest():
    """The planner's goals don't take turns for ever in any of 20,000 random clusters, and 60 large ones are quiet after their first day."""
    run(BIN / "unit", "balance_traffic/", timeout=None, env={**os.environ, "FULL_SIZE": "1"})
    run(BIN / "unit", "balance/random_clusters_come_to_rest", timeout=None, env={**os.environ, "FULL_SIZE": "1"})


@pytest.mark.soak
def test_large_balancing():
    """The planner alone, with 50 brokers and 50,000 partitions, ends within a tenth of the mean and copies at most 1.3 times the necessary
    bytes: after growth, for a drain, and from a lopsided start."""
    figures = run(BIN / "unit", "balance_figures/", timeout=None, env={**os.environ, "FULL_SIZE": "1"}).stdout
    print(figures)
    assert "50000 partitions" in figures
