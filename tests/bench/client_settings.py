#!/usr/bin/python3
"""The figures for the client settings in docs/troubleshooting.md: how long each library waits for a leader that is gone. It needs root.

A leader is killed, and a leader's machine vanishes, as in faults.py: first with the libraries' defaults, then with the settings that the
page gives. A cell has the longest gap of all turns in seconds, for the producer and for the consumer."""
import argparse
import sys

from faults import READ, WRITTEN, Machines
from clients import steady

LIMIT_S = 100


def cell(turns, library):
    worst = [max(turn[library, kind] for turn in turns) for kind in (WRITTEN, READ) if (library, kind) in turns[0]]
    return " / ".join(f"> {LIMIT_S}" if gap > LIMIT_S else f"{gap:.1f}" for gap in worst)


def measure_column(machines, libraries, fault, as_in_manual, turns):
    """Each turn has new clients, because some don't recover from the turn before."""
    gaps, failing = [], set()
    for turn in range(turns):
        with machines.clients(libraries, as_in_manual) as running:
            gaps.append(machines.measure(running, fault, turn, reads=True, limit=LIMIT_S))
            failing |= {client.library for client in running if client.errors}
        print(" ", *(f"{library} {cell(gaps[-1:], library)};" for library in libraries), file=sys.stderr, flush=True)
    return {library: cell(gaps, library) + (", errors" if library in failing else "") for library in libraries}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--turns", type=int, default=4, help="a machine vanishes only once under the defaults, which takes minutes")
    parser.add_argument("--only", default=",".join(steady.PROGRAMS), help="default: %(default)s")
    args = parser.parse_args()
    libraries = args.only.split(",")
    machines = Machines(libraries)
    columns = [measure_column(machines, libraries, machines.killed, False, args.turns),
               measure_column(machines, libraries, machines.vanished, False, 1),
               measure_column(machines, libraries, machines.vanished, True, args.turns)]
    print("| client | kill -9 | machine vanishes | the same with the settings |\n|---|---|---|---|")
    for library in libraries:
        print(f"| {library} |", *(f"{column[library]} |" for column in columns))


if __name__ == "__main__":
    main()
