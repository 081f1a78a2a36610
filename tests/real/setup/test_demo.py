"""The script of `make demo` loses no record, and leaves no process and no directory."""
import os
import signal

import pytest

from harness import ROOT
from harness.process import Process, run


@pytest.fixture
def demo(tmp_path):
    """The demo script, not started yet. It leads its own process group, as it would in a terminal."""
    scratch = tmp_path / "scratch"
    scratch.mkdir()
    demo = Process(tmp_path / "demo", ["setsid", ROOT / "tests" / "demo.py"], env={"TMPDIR": str(scratch)})
    yield demo
    assert not list(scratch.iterdir())
    run("pgrep", "--full", scratch, code=1)


def check_ends_well(demo):
    assert demo.wait() == 0
    assert " lost 0   doubled 0 " in demo.output().splitlines()[-1]


def test_the_demo_ends_after_its_seconds(demo):
    demo.command.append(1)
    check_ends_well(demo.start())


def test_ctrl_c_ends_the_demo_after_it_has_killed_leaders(demo, tmp_path):
    def starts():
        return sum(path.read_text().count("ready for clients") for path in tmp_path.glob("scratch/*/*/output"))

    demo.start().wait_until("two killed nodes are back", lambda: starts() >= 3 + 2)
    os.killpg(demo.pid, signal.SIGINT)
    check_ends_well(demo)
    assert " acknowledged 0 " not in demo.output()


def test_ctrl_c_ends_the_demo_while_it_starts(demo):
    demo.start().wait_for_output("Three brokers")
    os.killpg(demo.pid, signal.SIGINT)
    check_ends_well(demo)
