"""Runs the commands of docs/tour.md as they are written. Only their ports differ."""
import os
import re

import pytest

from harness import ROOT
from harness.cleanup import at_end
from harness.node import Node
from harness.ports import free_port_range
from harness.terminal import Terminal, examples

# These commands show a state that the cluster reaches a moment after the command before them.
REPEATED = ("weir status", "weir events", "weir topics --describe")
# The page shows one run. Another run has other times, another active controller, and another leader of _schemas.
VARYING = r"2027-\S+Z|(?<=WARN node )3|(?<=is down \()its [^)]+|1 partition got a new leader"


@pytest.mark.needs("kcat")
def test_the_commands_print_what_the_tour_shows(tmp_path):
    node = Node(tmp_path / "node").with_registry().start()  # as `make run` starts it
    page, port = re.sub(VARYING, "…", (ROOT / "docs/tour.md").read_text()), free_port_range(9)
    for offset, shown_port in enumerate([*range(9092, 9098), *range(9404, 9407)]):
        page = page.replace(f"127.0.0.1:{shown_port}", f"127.0.0.1:{port + offset}")
    terminal = Terminal(tmp_path, page, node)
    for command, shown in examples(page):
        if command == "weir lab start":
            node.stop()
            command += f" --port {port} --status-port {port + 6} --exit-with {os.getpid()}"
            terminal.env["WEIR_BOOTSTRAP_SERVERS"] = f"127.0.0.1:{port}"
            at_end(lambda: terminal.output_of("weir lab stop"))
        terminal.type(command.replace("localhost:9092", node.bootstrap), shown, repeat=command.startswith(REPEATED))
