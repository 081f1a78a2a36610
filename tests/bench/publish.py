"""Writes the results of a run into README.md and docs/benchmarks.md."""
import datetime
import os
import re

import systems
import tables
from harness import ROOT

README, BENCHMARKS = "README.md", "docs/benchmarks.md"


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
