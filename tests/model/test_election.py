"""spin searches all states of election.pml, which describes the parameters."""
import re
from pathlib import Path

import pytest

from harness.spin import find_counterexample

pytestmark = [pytest.mark.soak, pytest.mark.needs("spin", "cc")]

MODEL = Path(__file__).with_name("election.pml")
DEFAULTS = "MIN_ISR=2 RECORDS=1 EPOCHS=3 FAULT=SHORT_LOG RULE=WEIR MOVES=0 UPGRADE=0"


def find_loss(folder, parameters):
    """Returns the shortest history in which a promised record is lost, or None."""
    history = find_counterexample(MODEL, folder, f"{DEFAULTS} {parameters}", "-DBFS", "-DNOREDUCE")
    return history and "; ".join(re.findall(r"^\d [a-z].*", history, re.M))


@pytest.mark.parametrize("parameters", [
    "FAULT=WRONG_FILES MOVES=1",
    "FAULT=WRONG_LOG RECORDS=2 EPOCHS=2 MOVES=1",
    "FAULT=CUT_AND_LOST",
    "UPGRADE=1",
    "MIN_ISR=1 FAULT=WRONG_FILES",
    "MIN_ISR=1 FAULT=KILLS RECORDS=2 EPOCHS=2",
    "MIN_ISR=1 FAULT=KILLS UPGRADE=1 MOVES=1",
])
def test_the_election_loses_no_record(tmp_path, parameters):
    """In every order of events, each leader has all promised records."""
    loss = find_loss(tmp_path, parameters)
    assert loss is None, loss


@pytest.mark.parametrize("parameters", [
    "RULE=ANY_WITNESS",
    "RULE=KEEP_BELOW_MARK",
    "RULE=LONGEST_LOG FAULT=KILLS",
    "RULE=UNTIED_EPOCH FAULT=WRONG_LOG",
    "RULE=ALL_HAVE_A_SAY MIN_ISR=1 FAULT=KILLS UPGRADE=1",
    "RULE=HASTY_WITNESS FAULT=WRONG_FILES",
    "RULE=ONE_WITNESS",
    "RULE=STALE_WITNESSES",
    "RULE=STALE_REPORTS",
    "RULE=ONLY_WITNESSES MIN_ISR=1",
    "RULE=NO_STORED_EPOCH FAULT=WRONG_LOG",
    "RULE=HASTY_MOVES MOVES=1",
    "RULE=ONLY_OWN_EPOCH FAULT=CUT_AND_LOST",
    "RULE=KAFKA_FOR_EVER MIN_ISR=1 FAULT=WRONG_FILES",
    "RULE=TAIL_PROVES_EPOCH FAULT=WRONG_LOG",
])
def test_each_simpler_rule_loses_records(tmp_path, parameters):
    """No part of the election can be left out."""
    assert find_loss(tmp_path, parameters)
