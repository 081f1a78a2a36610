"""The tests notice each deliberate bug of canaries.def. tests/fuzz runs the rows with the scenario `fuzz`."""
import re

import pytest

from harness import ROOT, VARIANT
from harness.process import run
from sim.canary import CANARIES, build_with_bug, expecting_a_crash
from sim.seeds import SCENARIOS


def canaries_of(*scenarios):
    return pytest.mark.parametrize("canary", [c for c in CANARIES if c.scenario in scenarios], ids=lambda canary: canary.name)


@pytest.mark.basic
def test_every_canary_still_fits_the_product():
    """Each deliberate bug in canaries.def replaces a source line that occurs exactly once in its file. Otherwise it couldn't be planted."""
    assert [c.name for c in CANARIES if (ROOT / c.file).read_text().split("\n").count(c.line) != 1] == []
    assert {c.scenario for c in CANARIES} <= {*SCENARIOS, "unit", "fuzz"}


@pytest.mark.basic
def test_every_canary_names_a_unit_test_that_exists():
    """Otherwise only `make soak` would notice that a test was renamed."""
    sources = "".join(path.read_text() for path in (ROOT / "tests/unit").rglob("test_*.c"))
    names = "\n".join("/".join(found) for found in re.findall(r"(?m)^\w*TEST\w*\((\w+),\s*(\w+)", sources))
    assert [c.name for c in CANARIES if c.scenario == "unit" and "/".join(c.within.split("/")[:2]) not in names] == []


@pytest.mark.soak
@pytest.mark.timeout(0)  # the simulator limits each seed's processor time
@canaries_of(*SCENARIOS)
def test_scenario_catches(canary, tmp_path):
    """With a deliberate bug from canaries.def compiled in, the simulation scenario named for that bug fails for one of its first seeds."""
    sim = build_with_bug(canary, VARIANT, "sim", tmp_path)
    for seed in range(1, int(canary.within) + 1):
        if f"FAIL {canary.scenario}," in run(sim, 1, seed, canary.scenario, code=None, timeout=None, env=expecting_a_crash()).stdout:
            return
    pytest.fail(f"{canary.within} seeds of {canary.scenario} passed with this bug")


@pytest.mark.soak
@pytest.mark.timeout(0)  # the runner limits each test's time
@canaries_of("unit")
def test_unit_test_catches(canary, tmp_path):
    """With a deliberate bug from canaries.def compiled in, the unit test named for that bug fails."""
    unit = build_with_bug(canary, VARIANT, "unit", tmp_path)
    assert f"FAIL {canary.within}" in run(unit, canary.within, code=1, timeout=None, env=expecting_a_crash()).stdout
