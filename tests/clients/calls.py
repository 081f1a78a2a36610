#!/usr/bin/env python3
"""What the newest release of each client offers for what weir has, called on both nodes: the results are Kafka's.

A list of calls is a program, LIST BOOTSTRAP PREFIX, that names its topics PREFIX-… and prints a line for each call: its
name, a tab, the result.

    calls.py NAME OURS THEIRS     one list on nodes that run"""
import os
import re
import sys
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "clients"))
import toolchain  # noqa: E402
from kafka import BUILD  # noqa: E402
from nodes import fresh  # noqa: E402
from tally import Tally, run_client  # noqa: E402

# What is a node's own, texts of errors, and a setting of ours.
OWN = re.compile(r'''(?<![\w.-])([\w+/-]{22}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|1[789]\d{11})(?![\w.-])|"Uuid":\[[\d,]*\]|'''
                 r'''"(error_message|ErrMessage|ErrorMessage|ErrMsg)": ?(null|"(\\.|[^"\\])*")|(?<=Error): [^"]*|'''
                 r'''"log\.durable": ?(\{[^}]*\}|"\w+"), ?''')


def plain(node, line):
    """A result without what may differ."""
    return OWN.sub("", line.replace(node.dir, "DIR").replace(str(node.port), "PORT"))


def difference(expected, got):
    """Where two results part, for long lines."""
    at = max(0, len(os.path.commonprefix([expected, got])) - 100)
    return None if expected == got else f"Kafka {expected[at:at + 300]!r}, ours {got[at:at + 300]!r}"


def compare(tally, ours, theirs, name, command):
    """Runs one list on both nodes at once."""
    def run(node):
        facts, end = run_client(command, node.bootstrap, name, [], "", os.path.join(node.dir, f"{name}.err"))
        return {check: plain(node, "\n".join(lines)) for check, lines in facts.items()}, end

    with ThreadPoolExecutor() as pool:
        (expected, expected_end), (got, end) = pool.map(run, (theirs, ours))
    tally.test(f"{name}/ends", expected_end or end)
    for check, result in expected.items():
        tally.test(f"{name}/{check}", difference(result, got.get(check, "nothing")))


def main(name, ours, theirs):
    tally = Tally()
    nodes = [SimpleNamespace(bootstrap=b, port=b.split(":")[1], dir=fresh(os.path.join(BUILD, f"{name}-{n}")))
             for n, b in (("ours", ours), ("theirs", theirs))]
    compare(tally, *nodes, name, dict(toolchain.CALLS)[name]())
    return tally.end()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) == 4 else __doc__)
