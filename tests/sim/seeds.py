"""Which scenarios there are, and which seeds a run tries."""
import os
import re

from harness import ROOT

SCENARIOS = re.findall(r"^SCENARIO\((\w+)\)", (ROOT / "tests/sim/scenarios.def").read_text(), re.M)


def rows(name, columns):
    """The rows of a table in this folder. A row that has more or fewer columns is an error."""
    lines = (ROOT / "tests/sim" / name).read_text().splitlines()
    table = [line.split(" | ") for line in lines if line and not line.startswith("#")]
    assert all(len(row) == columns for row in table), [row for row in table if len(row) != columns]
    return table


FIRST = int(os.environ.get("FIRST") or 1)  # `make soak` has another for each version
SEEDS = int(os.environ.get("SEEDS") or 30)
SHORT_SEEDS = int(os.environ.get("SHORT_SEEDS") or SEEDS)  # of `outages`
OPEN_BUGS = {(scenario, int(seed)): message for scenario, seed, message in rows("open_bugs.txt", 3)}
