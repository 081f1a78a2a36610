"""spin searches all states of scheduler.pml, which describes the parameters."""
from pathlib import Path

import pytest

from harness.spin import find_counterexample

pytestmark = [pytest.mark.soak, pytest.mark.needs("spin", "cc")]

MODEL = Path(__file__).with_name("scheduler.pml")


@pytest.mark.timeout(2400)  # three loops have 70 million states, which take 3.3 GB
@pytest.mark.parametrize("parameters", ["LOOPS=2 EVENTS=5", "LOOPS=3 EVENTS=3"])
def test_each_loop_that_is_not_blocked_handles_its_events(tmp_path, parameters):
    """In every order of events, and whichever callbacks block for ever. No loop runs on two threads at once."""
    assert find_counterexample(MODEL, tmp_path, f"FLAW=NONE {parameters}", "-DCOLLAPSE") is None


@pytest.mark.parametrize("flaw", ["NO_ALARM", "ONE_JOINS", "NO_WAKE", "NO_NEXT_TURN", "WAKE_STOLEN", "LAST_LEAVES", "EARLY_IGNORED",
                                  "ALWAYS_JOINS"])
def test_each_simpler_scheduler_leaves_a_loop_waiting(tmp_path, flaw):
    """No part of the hand-over can be left out."""
    assert find_counterexample(MODEL, tmp_path, f"FLAW={flaw} LOOPS=3 EVENTS=3", "-DCOLLAPSE")
