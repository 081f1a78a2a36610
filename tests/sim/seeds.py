"""Which scenarios there are, and which seeds a run tries."""
import hashlib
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


def seed_of_sources():
    """The same in every clone. Each change of the product's code changes it; documents and tests don't."""
    digest = hashlib.sha256()
    for folder in ("base", "proto", "log", "metadata", "quorum", "broker", "tools"):
        for path in sorted((ROOT / folder).rglob("[!.]*")):
            if path.suffix in (".c", ".h", ".def", ".msg", ".proto", ".py"):
                digest.update(path.read_bytes())
    return int(digest.hexdigest(), 16) % 10**9


FIRST = int(os.environ.get("FIRST") or seed_of_sources())
SEEDS = int(os.environ.get("SEEDS") or 100)
