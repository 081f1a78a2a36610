"""Shared by the tests of whole applications: three nodes of weir, which are killed one after the other while an application works. An
application is a separate process. Its output is in build/interop/NAME/output."""
import os
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "clients"))
from cluster import Cluster  # noqa: E402
from kafka import BUILD  # noqa: E402
from nodes import ROOT, fresh  # noqa: E402

WEIR = os.path.join(ROOT, "build", "opt", "weir")
WAIT_S = 180  # a JVM has taken 100 s to start on a busy machine


class Failed(Exception):
    pass


def weir(bootstrap, *args, text=""):
    """Returns the output of one of weir's tools, which can ask weir and Kafka."""
    done = subprocess.run([WEIR, args[0], "--bootstrap-server", bootstrap, *args[1:]], input=text, text=True,
                          capture_output=True, timeout=WAIT_S)
    if done.returncode:
        raise Failed(f"weir {' '.join(args)}: {done.stderr or done.stdout}")
    return done.stdout


def until(what, holds, tell=lambda: ""):
    end = time.monotonic() + WAIT_S
    while not holds():
        if time.monotonic() > end:
            raise Failed(f"{what} didn't come about in {WAIT_S} s: {tell()}")
        time.sleep(0.1)


def attempt(step, *args):
    """Returns what went wrong, or None."""
    try:
        return step(*args)
    except (Failed, subprocess.TimeoutExpired) as e:
        return str(e)


class Application:
    """A program with its own directory, and its output in a file. `with` runs it. It can be killed and started again."""

    def __init__(self, name, *command):
        self.dir = fresh(os.path.join(BUILD, name))
        self.command, self.process = command, None

    def start(self):
        with open(os.path.join(self.dir, "output"), "ab") as out:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=out, stderr=out, cwd=self.dir,
                                            env={**os.environ, "LOG4J_LEVEL": "INFO"})

    def kill(self):
        self.process.kill()
        self.process.wait()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.process.terminate()
        try:
            self.process.wait(WAIT_S)
        except subprocess.TimeoutExpired:
            self.kill()


def begin(brokers, topic, write):
    """Writes input for the application, and returns as soon as the application has written something to the topic."""
    def end():
        return sum(int(line.split(":")[-1]) for line in weir(brokers, "get-offsets", "--topic", topic).split())
    before = end()
    write()
    until(f"more records in {topic}", lambda: end() > before)


def by_partition(brokers, topic):
    """The committed records of the topic as PARTITION VALUE, in the order of each partition."""
    lines = weir(brokers, "consume", "--topic", topic, "--from-beginning", "--isolation-level", "read_committed", "--timeout-ms", "2000",
                 "--formatter-property", "print.partition=true").splitlines()
    return sorted(lines, key=lambda line: line.split()[0])


class Brokers(Cluster):
    """Three nodes of weir, each of which is killed several times."""

    def __init__(self, tool, rounds):
        super().__init__("ours", "combined", tool)
        self.rounds = rounds

    def die(self, write, finish):
        """Kills one after the other while the application works. write() gives it input, and finish() waits until all of it is done."""
        for node in self.nodes * self.rounds:
            write()
            node.kill()
            write()
            finish()
            node.start()
            self.wait_unfenced(len(self.nodes))
            until("every replica in sync", lambda: not weir(self.brokers, "topics", "--describe", "--under-replicated-partitions"))

    def create(self, *topics, partitions):
        for topic in topics:
            weir(self.brokers, "topics", "--create", "--topic", topic, "--partitions", str(partitions), "--replication-factor",
                 str(len(self.nodes)))
