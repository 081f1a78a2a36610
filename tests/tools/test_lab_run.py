"""`weir lab run` holds a cluster for one test, and leaves nothing behind."""
import json
import os
import signal
import subprocess

import pytest

from harness.cleanup import at_end
from harness.node import WEIR, weir
from harness.process import run
from harness.wait import LIMIT, until
from tools.test_exit_with import lab, watch

pytestmark = pytest.mark.basic


@pytest.fixture(autouse=True)
def temporary_directory(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))


def start(*flags):
    """A shell ignores SIGINT in a job that it runs in the background, and the command must not inherit that from these tests."""
    command = subprocess.Popen(["env", "--default-signal=INT", WEIR, "lab", "run", "--json", *flags], stdin=subprocess.PIPE,
                               stdout=subprocess.PIPE, start_new_session=True)
    at_end(command.wait)
    at_end(command.kill)
    return command, json.loads(command.stdout.readline())


@pytest.mark.parametrize("end", ["line", "closed"])
def test_nothing_is_left_when_the_command_has_ended(end, tmp_path):
    """That includes a node that was started again, and one that hangs."""
    command, ready = start("--nodes", "3")
    lab(ready["dir"], "kill", 2)
    lab(ready["dir"], "start", 2)
    nodes = [watch(node["pid"]) for node in lab(ready["dir"], "pause", 3)]
    if end == "line":
        os.write(command.stdin.fileno(), b"\n")
    else:
        command.stdin.close()
    assert command.wait(LIMIT) == 0 and list(tmp_path.iterdir()) == []
    assert [ends() for ends in nodes] == [True] * 3


@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGKILL], ids=["ctrl_c", "kill"])
def test_nothing_is_left_after_a_signal_to_the_whole_process_group(how, tmp_path):
    command, ready = start()
    ends = watch(lab(ready["dir"], "pause", 1)[0]["pid"])
    os.killpg(command.pid, how)
    assert ends()
    until("the directory is gone", lambda: list(tmp_path.iterdir()) == [])


def test_without_nodes_the_directory_is_for_the_files_of_the_caller(tmp_path):
    command, ready = start("--nodes", "0")
    (tmp_path / ready["dir"] / "file").touch()
    command.stdin.close()
    assert command.wait(LIMIT) == 0 and list(tmp_path.iterdir()) == []


def test_a_start_that_fails_says_why_and_leaves_nothing(tmp_path):
    assert "num.partitions" in weir("lab", "run", "--set", "num.partitions=many", code=1).stderr
    assert list(tmp_path.iterdir()) == []


def test_a_misspelt_setting_is_an_error():
    assert "did you mean num.partitions?" in weir("lab", "run", "--set", "num.partitons=3", code=1).stderr


def test_an_unknown_setting_is_only_a_warning_on_request():
    _, ready = start("--set", "num.partitons=3", "--ignore-unknown-settings")
    assert "did you mean num.partitions?" in weir("lab", "log", "--dir", ready["dir"]).stdout


def test_a_temporary_directory_that_cannot_hold_data_is_named(monkeypatch):
    monkeypatch.setenv("TMPDIR", "/a,b")
    assert "TMPDIR is /a,b" in weir("lab", "run", code=1).stderr


def test_a_node_that_cannot_start_shows_its_log(tmp_path):
    _, other = start()
    failed = weir("lab", "run", "--set", f"schema.registry.listener={other['schemaRegistry'].removeprefix('http://')}", code=1)
    assert "The log of node 1:\n" in failed.stderr and " ERROR " in failed.stderr


def test_the_only_node_keeps_its_ports_and_its_log_across_a_kill():
    _, ready = start()
    lab(ready["dir"], "kill", 1)
    assert weir("lab", "log", "--dir", ready["dir"]).stdout.startswith("The log of node 1 (stopped):\n")
    assert lab(ready["dir"], "start", 1)[0]["address"] == ready["bootstrapServers"]
    assert lab(ready["dir"], "log", 1)[0]["log"].count("ready for clients") == 2
    assert lab(ready["dir"], "log", "--lines", 2)[0]["log"].count("\n") == 2


@pytest.mark.parametrize("flags, is_offered", [([], False), (["--set", "telemetry.max.bytes=1000"], True)], ids=["default", "set"])
def test_clients_are_offered_to_push_metrics_only_on_request(flags, is_offered):
    _, ready = start(*flags)
    listed = run(WEIR, "api-versions", "--bootstrap-server", ready["bootstrapServers"]).stdout
    assert ("GetTelemetrySubscriptions(71): 0" in listed) == is_offered
