"""Runs the commands of docs/sql.md as they are written. Only their ports differ."""
from harness import ROOT
from harness.ports import free_port
from harness.terminal import Terminal, examples

GUIDE = (ROOT / "docs/sql.md").read_text()


def test_the_commands_print_what_the_guide_shows(node, tmp_path):
    terminal, port = Terminal(tmp_path, GUIDE, node), free_port()
    for command, shown in examples(GUIDE):
        command = command.replace(":8088", f":{port}").replace("sql server", f"sql server --port {port}")
        terminal.type(command, shown, repeat=bool(terminal.job and shown))  # the job's results take a moment
