"""Shared helpers for the tests of commands."""
import fcntl
import json
import os
import pty
import re
import struct
import subprocess
import termios
from contextlib import suppress

from harness import clients
from harness.cleanup import at_end
from harness.cluster import Cluster
from harness.node import WEIR
from harness.process import Process, run
from harness.wait import LIMIT, until

NO_REBALANCE_DELAY = "group.initial.rebalance.delay.ms=0"


def start_cluster(directory, *settings):
    cluster = Cluster(directory, settings=[NO_REBALANCE_DELAY, *settings])
    for node in cluster.nodes:
        node.settings += [f"broker.rack=rack-{node.id}", f"log.dirs={node.data}/a,{node.data}/b"]
    return cluster.start()


def create_topic(cluster, topic, *flags):
    """Creates a topic with `weir topics`, and waits until each broker shows it."""
    cluster.weir("topics", "--create", "--topic", topic, *flags)
    for node in cluster.brokers:
        until(f"broker {node.id} shows {topic}", lambda: clients.partitions(node, topic))


def write_json(path, value):
    path.write_text(json.dumps(value))
    return path


def run_printed_command(output):
    """Gives a shell the last command that the output has in backticks. That command must name the cluster itself."""
    env = {**os.environ, "PATH": f"{WEIR.parent}:{os.environ['PATH']}"}
    run("sh", "-c", re.findall(r"`(.*?)`", output)[-1], env=env)


def in_background(node, command, *words):
    """Starts a command against the node, and returns its Process."""
    line = [WEIR, *command.split(), "--bootstrap-server", node.bootstrap, *words]
    return Process(node.dir.parent / command.split()[0], line, only_stdout=True).start()


def on_terminal(brokers, command, *words, columns=80, typed="", code=0, meanwhile=None, before_agreeing=None):
    """Runs a command on a terminal of that width, on which the user has typed something. Returns what the terminal shows.
    If the command asks for confirmation, the user calls before_agreeing() and then agrees."""
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
    os.write(ours, typed.encode())
    address = ["--bootstrap-server", brokers.bootstrap] if brokers else []
    process = subprocess.Popen([WEIR, *command.split(), *address, *words], stdin=theirs, stdout=theirs, stderr=theirs)
    at_end(process.kill)
    os.close(theirs)
    shown = b""
    with open(ours, "rb", 0) as terminal:
        if meanwhile:
            meanwhile()
        with suppress(OSError):  # EIO: the command has closed the terminal
            while more := terminal.read(65536):
                shown += more
                if before_agreeing and shown.endswith(b"[y/N] "):
                    before_agreeing()
                    os.write(ours, b"y\n")
    assert process.wait(LIMIT) == code, shown.decode()
    return shown.decode().replace("\r\n", "\n")
