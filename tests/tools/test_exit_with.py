"""Nodes for the tests of applications: they end with the process that --exit-with names, and labs find free ports."""
import contextlib
import json
import os
import select
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.cleanup import at_end
from harness.node import WEIR, weir
from harness.process import Process
from harness.wait import LIMIT

pytestmark = pytest.mark.basic

# Starts a node from a thread, which ends once the node serves clients. Then it prints the node's pid and port.
PARENT = """
import concurrent.futures, json, os, signal, subprocess, sys
def start():
    node = subprocess.Popen([str(os.getpid()) if word == "PID" else word for word in sys.argv[1:]], stdout=subprocess.PIPE)
    return node.pid, json.loads(node.stdout.readline())["ports"][0]
with concurrent.futures.ThreadPoolExecutor() as pool:
    started = pool.submit(start).result()
print(*started, flush=True)
signal.pause()
"""


def watch(pid):
    """Returns a function that waits for the end of the process, and says whether it came. The test's end kills the process."""
    def kill():
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(pidfd, signal.SIGKILL)
        os.close(pidfd)
    pidfd, poll = os.pidfd_open(pid), select.poll()
    poll.register(pidfd)
    at_end(kill)
    return lambda: bool(poll.poll(LIMIT * 1000))


def start_with_parent(directory, *flags):
    parent = Process(directory, [sys.executable, "-c", PARENT, WEIR, "server", "--port", 0, "--json", *flags], only_stdout=True)
    pid, port = parent.start().wait_for_output("\n").output().split()
    return parent, f"127.0.0.1:{port}", watch(int(pid))


def lab(directory, *words):
    return json.loads(weir("lab", *words, "--dir", directory, "--json").stdout)


def test_a_node_ends_with_its_killed_parent_but_not_with_the_thread_that_started_it(tmp_path):
    parent, address, ends = start_with_parent(tmp_path, "--exit-with", "PID")
    weir("topics", "--create", "--topic", "t", "--bootstrap-server", address)
    parent.kill()
    assert ends()


def test_without_the_flag_a_node_outlives_its_parent(tmp_path):
    parent, address, _ = start_with_parent(tmp_path)
    parent.kill()
    weir("topics", "--create", "--topic", "t", "--bootstrap-server", address)


@pytest.mark.parametrize("command", [["server", "--data"], ["lab", "start", "--dir"]], ids=["server", "lab"])
def test_nothing_starts_for_a_process_that_has_ended(command, tmp_path):
    assert "there is no such process" in weir(*command, tmp_path, "--port", 0, "--exit-with", 2**30, code=2).stderr


def test_the_nodes_of_a_lab_end_with_the_process_also_after_a_restart(tmp_path):
    test = Process(tmp_path, ["sleep", "infinity"]).start()
    lab(tmp_path, "start", "--port", 0, "--exit-with", test.pid)
    lab(tmp_path, "kill", 2)
    nodes = [watch(node["pid"]) for node in lab(tmp_path, "start", 2)]
    test.kill()
    assert [ends() for ends in nodes] == [True] * 3


def test_labs_that_start_at_once_get_different_ports(tmp_path):
    test = Process(tmp_path, ["sleep", "infinity"]).start()
    with ThreadPoolExecutor() as pool:
        labs = pool.map(lambda name: lab(tmp_path / name, "start", "--nodes", 1, "--port", 0, "--exit-with", test.pid), "abc")
    assert len({node["address"] for [node] in labs}) == 3
