#!/usr/bin/python3
"""Several builds of weir side by side: all run, and their turns alternate. It shows differences of a few percent where single runs, an
hour apart, differ by half.

    compare.py ROW,… TURNS NAME=PROGRAM[:LOOPS] …

`make bench-build` first; `chrt -r 5` before the command keeps a busy machine's other work out of the figures."""
import os
import sys

import systems
import contenders
import tables
from rows import ROWS


def program(text):
    path, _, loops = text.partition(":")
    return systems.Weir(os.path.abspath(path), int(loops or systems.LOOPS))


def main():
    by_name = {row.name: row for row in ROWS}
    if len(sys.argv) < 4 or not set(sys.argv[1].split(",")) <= set(by_name):
        sys.exit(f"{__doc__}\nRows: {' '.join(by_name)}")
    programs = {name: program(text) for name, text in (word.split("=", 1) for word in sys.argv[3:])}
    for name in sys.argv[1].split(","):
        for row, results in contenders.measure_site([by_name[name]], programs, turns=int(sys.argv[2])):
            print(tables.builds(row, results or sys.exit(1)), flush=True)


if __name__ == "__main__":
    main()
