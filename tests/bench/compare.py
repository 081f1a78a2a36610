#!/usr/bin/python3
"""Several builds of weir side by side: all run, and their turns of one row alternate. It shows differences of a few percent where single
runs, an hour apart, differ by half.

    compare.py ROW TURNS NAME=PROGRAM …

`make build/opt/bench_load` first; `chrt -r 5` before the command keeps a busy machine's other work out of the figures."""
import contextlib
import os
import shutil
import sys

import systems
import frame
import tables
from harness.cleanup import at_end
from rows import ROWS


def compare(row, count, programs):
    """Maps each build's name to its result."""
    top, turn_of, results = systems.DATA, {}, {name: {"turns": []} for name in programs}
    at_end(lambda: shutil.rmtree(top))
    with contextlib.ExitStack() as stack:
        for name, program in programs.items():
            systems.DATA = top / name
            turn_of[name] = stack.enter_context(contextlib.contextmanager(row.work)(row.site(systems.Weir(os.path.abspath(program)))))
            turn_of[name](frame.WARM_UP_TURN_S)
        for number in range(count):
            for name in list(programs)[::1 if number % 2 else -1]:
                results[name]["turns"].append(turn_of[name](row.seconds))
    return results


def main():
    by_name = {row.name: row for row in ROWS}
    if len(sys.argv) < 4 or sys.argv[1] not in by_name:
        sys.exit(f"{__doc__}\nRows: {' '.join(by_name)}")
    row = by_name[sys.argv[1]]
    results = compare(row, int(sys.argv[2]), dict(word.split("=", 1) for word in sys.argv[3:]))
    print(tables.markdown([row.what, *results], [[f.what, *(tables.cell(results, f, name) for name in results)] for f in row.figures]))


if __name__ == "__main__":
    main()
