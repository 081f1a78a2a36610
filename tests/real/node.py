"""A real node: its process, its directory, its output, and the kernel's figures of its memory."""
import os
import re
import signal
import socket
import subprocess
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
READY = "ready for clients"


given = set()


def free_port():
    """Returns each port only once, because the node that will use it may not listen yet."""
    while True:
        with socket.socket() as s:
            s.bind(("127.0.0.1", 0))
            port = s.getsockname()[1]
        if port not in given:
            given.add(port)
            return port


class Node:
    """A node with a port and a directory of its own, which a test can start and kill."""

    def __init__(self, directory, build="opt", settings=(), files=None):
        """files: the number of files that the process may open, in the format of prlimit."""
        self.dir, self.settings, self.files = directory, list(settings), files
        self.data = os.path.join(directory, "data")
        self.binary = os.path.join(ROOT, "build", build, "weir")
        self.port = free_port()
        self.bootstrap = f"127.0.0.1:{self.port}"
        self.output = os.path.join(directory, "output")
        self.process = None
        self.began = 0  # where in the output this start begins
        os.makedirs(directory, exist_ok=True)

    def program(self):
        return ["prlimit", f"--nofile={self.files}", self.binary] if self.files else [self.binary]

    def start(self, wait=30):
        command = [*self.program(), "server", "--data", self.data, "--port", str(self.port)]
        for s in self.settings:
            command += ["--set", s]
        self.began = os.path.getsize(self.output) if os.path.exists(self.output) else 0
        with open(self.output, "ab") as out:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out, cwd=self.dir)
        end = time.monotonic() + wait
        while READY not in self.said():
            if self.process.poll() is not None or time.monotonic() > end:
                self.kill()
                raise AssertionError(f"the node doesn't start: {self.said()[-3000:]}")
            time.sleep(0.01)
        return self

    def said(self):
        """Its output since the last start."""
        with open(self.output, errors="replace") as f:
            f.seek(self.began)
            return f.read()

    def says(self, text, seconds=5):
        """Waits until that is in its output. Log lines appear a moment after the event."""
        end = time.monotonic() + seconds
        while text not in self.said() and time.monotonic() < end:
            time.sleep(0.01)
        return text in self.said()

    def said_ever(self):
        with open(self.output, errors="replace") as f:
            return f.read()

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def stop(self, how=signal.SIGTERM, wait=20):
        """Stops the node cleanly, and returns how long that took. Fails if the node had ended before, or ends with an error."""
        assert self.alive(), f"the node has ended: {self.said()[-3000:]}"
        began = time.monotonic()
        self.process.send_signal(how)
        try:
            code = self.process.wait(wait)
        except subprocess.TimeoutExpired:
            self.kill()
            raise AssertionError(f"no stop within {wait} s: {self.said()[-2000:]}")
        took = time.monotonic() - began
        self.process = None
        assert code == 0, f"exit code {code}: {self.said()[-4000:]}"
        return took

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def memory(self, figure):
        with open(f"/proc/{self.process.pid}/status") as f:
            return int(re.search(figure + r":\s+(\d+)", f.read()).group(1)) * 1024

    def rss(self):
        return self.memory("VmRSS")

    def fds(self):
        return len(os.listdir(f"/proc/{self.process.pid}/fd"))

    def __enter__(self):
        return self.start()

    def __exit__(self, *ended):
        self.kill()
