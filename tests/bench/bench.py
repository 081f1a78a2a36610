#!/usr/bin/python3
"""weir beside a warm Apache Kafka: the same clients and the same work, one after the other.

Results at full scale are kept for their commit, so a row that runs alone later joins them. As soon as a commit has all the headline rows,
its results are written into README.md and docs/benchmarks.md."""
import argparse
import contextlib
import multiprocessing
import shutil
import signal
import sys
import traceback

import systems
import frame
import publish
import tables
from harness import BUILD, cleanup
from harness.commits import clean_commit
from rows import ROWS

RESULTS = BUILD / "bench-results"
HANGS_AFTER_S = 180  # beyond the time that a row should take


@contextlib.contextmanager
def own_cleanup():
    """What the body gives to the harness's at_end() happens at the body's end."""
    with contextlib.ExitStack() as stack, cleanup.owner(stack.callback):
        yield


@contextlib.contextmanager
def time_limit(seconds):
    def expire(*_):
        raise RuntimeError(f"the row hasn't ended after {seconds:.0f} s")
    signal.signal(signal.SIGALRM, expire)
    signal.alarm(int(seconds))
    try:
        yield
    finally:
        signal.alarm(0)


def measure_site(rows, system, scale, directory):
    """Measures rows that have the same site. It runs in a process of its own, so that a site may move into a private network."""
    has_failed = False
    with own_cleanup():
        site = rows[0].site(systems.SYSTEMS[system])
        for row in rows:
            try:
                site.delete_topics()
                with time_limit(frame.WARM_UP_LIMIT_S * scale ** 2 + frame.TURNS * row.seconds * scale + HANGS_AFTER_S), own_cleanup():
                    publish.save(directory, row, system, frame.measure(site, row, scale))
            except Exception:  # the other rows are still useful
                print(f"FAILED: {row.name} of {system}", traceback.format_exc(), *(node.tail() for node in site.nodes), sep="\n", file=sys.stderr)
                has_failed = True
    sys.exit(has_failed)


def in_own_process(function, *arguments):
    """Returns whether it has succeeded."""
    child = multiprocessing.get_context("fork").Process(target=function, args=arguments)
    child.start()
    try:
        child.join()
    finally:
        child.terminate()  # not kill(): it has to stop its nodes
        child.join()
        shutil.rmtree(systems.DATA, ignore_errors=True)
    return child.exitcode == 0


def measure_all(rows, system_names, scale, directory):
    """Returns whether all have succeeded. The sites with headlines come first, so that a run that is interrupted can be published."""
    has_succeeded = True
    for site in dict.fromkeys(row.site for row in sorted(rows, key=lambda row: not row.has_headline)):
        for system in system_names:
            if here := [row for row in rows if row.site == site and system in row.systems]:
                has_succeeded &= in_own_process(measure_site, here, system, scale, directory)
    return has_succeeded


def report(rows, results, commit):
    lines, published = tables.measured(rows, results), [row for row in ROWS if row.published]
    print(tables.gains("median (range)", lines), tables.targets(lines), tables.conditions(rows, results), sep="\n")
    missing = [row.name for row in published if row.has_headline and set(results.get(row.name, ())) != set(row.systems)]
    if not commit:
        print("Not published: that takes the full scale, and a tree whose changes are committed.")
    elif missing:
        print(f"Not published: commit {commit} still needs ONLY={','.join(missing)}.")
    else:
        publish.publish(published, results, commit)
        print(f"README.md and docs/benchmarks.md have the figures of commit {commit}.")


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
    commit = clean_commit(ignored="*.md") if args.scale == 1 else None
    if args.scale == 1 and not args.only and not commit:
        parser.error("published figures name their commit: commit your changes, or choose rows or a scale")
    rows, directory = [row for row in ROWS if row.name in only], RESULTS / (commit or "trial")
    if not commit:
        shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True, exist_ok=True)
    try:
        return 0 if measure_all(rows, args.system.split(","), args.scale, directory) else "Some rows have failed: see above."
    finally:
        report(rows, publish.load(directory), commit)


if __name__ == "__main__":
    sys.exit(main())
