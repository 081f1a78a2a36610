"""Keeps the results of a commit, and writes them into README.md and docs/benchmarks.md."""
import datetime
import json
import os
import re

import systems
import tables
from harness import ROOT

README, BENCHMARKS = "README.md", "docs/benchmarks.md"


def save(directory, row, system, result):
    (directory / f"{row.name}.{system}.json").write_text(json.dumps(result, indent=1))


def load(directory):
    results = {}
    for path in directory.glob("*.json"):
        row, system = path.stem.rsplit(".", 1)
        results.setdefault(row, {})[system] = json.loads(path.read_text())
    return results


def replace_table(path, name, table):
    mark = f"<!-- make bench writes the {name} -->\n"
    text, count = re.subn(mark + r"(\n(\|.*\n)+)?", lambda _: f"{mark}\n{table}", path.read_text())
    if count != 1:
        raise RuntimeError(f"{path} needs this line once: {mark}")
    path.write_text(text)


def publish(rows, results, commit):
    title = f"`make bench`, commit {commit}, {datetime.date.today()}, {len(os.sched_getaffinity(0))} cores, Java {systems.newest_java().version}"
    lines = tables.measured(rows, results)
    replace_table(ROOT / README, "gains", tables.gains(title, tables.headlines(lines)))
    replace_table(ROOT / BENCHMARKS, "gains", tables.gains(title, lines))
    replace_table(ROOT / BENCHMARKS, "targets", tables.targets(lines))
    replace_table(ROOT / BENCHMARKS, "conditions", tables.conditions(rows, results))
