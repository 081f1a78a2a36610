#!/usr/bin/python3
"""weir beside a warm Apache Kafka: the same clients and the same work, in alternating turns.

A run of all published rows writes its results into README.md and docs/benchmarks.md. Results of different runs are never mixed."""
import argparse
import contextlib
import json
import sys

import systems
import contenders
import publish
import tables
from harness import BUILD
from harness.commits import clean_commit
from rows import ROWS

RESULTS = BUILD / "bench-results.json"


def measure_all(rows, programs, scale, results):
    """Fills `results`, row by row. Returns whether all rows have succeeded."""
    for site in dict.fromkeys(row.site for row in rows):
        with contextlib.closing(contenders.measure_site([row for row in rows if row.site == site], programs, scale)) as measured:
            for row, result in measured:
                if result:
                    results[row.name] = result
                    RESULTS.write_text(json.dumps(results, indent=1))
    return len(results) == len(rows)


def main():
    names = [row.name for row in ROWS]
    parser = argparse.ArgumentParser(description=__doc__, epilog=f"Rows: {' '.join(names)}")
    parser.add_argument("--only", help="rows with commas between them, or `all`; by default the published ones")
    parser.add_argument("--system", default="weir,kafka")
    parser.add_argument("--scale", type=float, default=1, help="a factor for the length of each turn")
    args = parser.parse_args()
    only = names if args.only == "all" else args.only.split(",") if args.only else [row.name for row in ROWS if row.published]
    if not set(only) <= set(names):
        parser.error(parser.epilog)
    programs, results = {name: systems.SYSTEMS[name] for name in args.system.split(",")}, {}
    rows = [row for row in ROWS if row.name in only and set(row.systems) & set(programs)]
    publishes, commit = not args.only and args.scale == 1 and programs == systems.SYSTEMS, clean_commit(ignored="*.md")
    if publishes and not commit:
        parser.error("published figures name their commit: commit your changes, or choose rows or a scale")
    try:
        has_succeeded = measure_all(rows, programs, args.scale, results)
    finally:
        lines = tables.measured(rows, results)
        print(tables.gains("median (range)", lines), tables.targets(lines), tables.conditions(rows, results), sep="\n")
    if publishes:
        publish.publish(rows, results, commit)
        print(f"README.md and docs/benchmarks.md have the figures of commit {commit}.")
    return 0 if has_succeeded else "Some rows have failed: see above."


if __name__ == "__main__":
    sys.exit(main())
