"""Runs programs for tests: in the background (Process), or to completion (run)."""
import os
import re
import signal
import subprocess
from pathlib import Path

from harness.cleanup import at_end
from harness.wait import LIMIT, until

CRASHES = {-signal.SIGABRT, -signal.SIGSEGV, -signal.SIGBUS, -signal.SIGFPE, -signal.SIGILL}

existing = []  # the processes of the tests and fixtures that haven't ended


def run(*command, code=0, input="", timeout=LIMIT, **options):
    """Like subprocess.run(), with the outputs as text. Fails unless the exit code is `code`; None accepts all but a crash."""
    command = [str(word) for word in command]
    done = subprocess.run(command, input=input, capture_output=True, text=True, errors="backslashreplace", timeout=timeout, **options)
    if done.returncode in CRASHES or code not in (None, done.returncode):
        # CI's summary has only the beginning of this message.
        raise AssertionError(f"exit code {done.returncode}, stderr {done.stderr[:100]!r}, of `{' '.join(command)[:500]}`:\n"
                             f"{done.stdout[-3000:]}{done.stderr[-3000:]}")
    return done


def pause(pid):
    """Returns when the process runs no more code. After SIGSTOP alone, its other threads work on until the kernel has scheduled the thread
    that takes the signal. A thread that waits for a disk, which has the state D, stops when its call returns."""
    def is_running(thread):
        try:
            return (thread / "stat").read_text().rpartition(")")[2].split()[0] in "RS"
        except (FileNotFoundError, ProcessLookupError):
            return False

    os.kill(pid, signal.SIGSTOP)
    until(f"process {pid} has stopped", lambda: not any(map(is_running, Path(f"/proc/{pid}/task").glob("*"))))


class Process:
    """A program with a directory of its own, in which the file `output` collects what it prints. It can be killed and started again. It is
    killed at the end of the test, and the test fails if it has ever crashed."""

    stop_code = 0  # the exit code of a clean stop

    def __init__(self, directory, command, env=None, only_stdout=False):
        self.dir, self.command, self.env = Path(directory), list(command), env or {}
        self.prefix = []  # a command that runs the program, such as prlimit
        self.stderr = None if only_stdout else subprocess.STDOUT  # None: pytest shows it after a failure
        self.output_path = self.dir / "output"
        self.popen, self.paused, self._output_start, self._exit_codes = None, False, 0, []
        self.dir.mkdir(parents=True, exist_ok=True)
        self.output_path.touch()
        existing.append(self)
        at_end(self._end)

    def start(self):
        assert not self.alive(), f"{self.dir} runs already"
        self.kill()
        self._output_start = self.output_path.stat().st_size
        with self.output_path.open("ab") as output:
            self.popen = subprocess.Popen([str(word) for word in self.prefix + self.command], stdin=subprocess.DEVNULL, stdout=output,
                                          stderr=self.stderr, cwd=self.dir, env={**os.environ, **self.env})
        return self

    @property
    def pid(self):
        return self.popen.pid

    def alive(self):
        return self.popen is not None and self.popen.poll() is None

    def pause(self):
        pause(self.pid)
        self.paused = True

    def resume(self):
        self.popen.send_signal(signal.SIGCONT)
        self.paused = False

    def wait(self):
        """Waits until the process has ended, and returns its exit code."""
        self._exit_codes.append(self.popen.wait(LIMIT))
        self.popen, self.paused = None, False
        return self._exit_codes[-1]

    def kill(self):
        if self.popen:
            self.popen.kill()
            self.wait()

    def stop(self, how=signal.SIGTERM):
        """Fails if the process had ended before, or doesn't stop cleanly."""
        assert self.alive(), f"{self.dir} had ended before it was stopped"
        self.popen.send_signal(how)
        exit_code = self.wait()
        assert exit_code == self.stop_code, f"{self.dir} exited with {exit_code}"

    def output(self, ever=False):
        """The process's output since its last start, or with `ever` since its first."""
        with self.output_path.open("rb") as f:
            f.seek(0 if ever else self._output_start)
            return f.read().decode(errors="replace")

    def tail(self):
        return self.output(ever=True)[-4000:] if self.output_path.exists() else ""

    def wait_until(self, what, check):
        """Like until(), but fails at once if the process ends."""
        def check_or_fail():
            was_alive, result = self.alive(), check()
            assert result or was_alive, f"{self.dir} ended while the test waited for this: {what}\n{self.tail()}"
            return result
        return until(f"{self.dir}: {what}", check_or_fail)

    def wait_for_output(self, text):
        self.wait_until(f"it prints {text!r}", lambda: text in self.output())
        return self

    def memory(self, figure="VmRSS"):
        """A value from /proc/PID/status, in bytes."""
        return int(re.search(figure + r":\s+(\d+)", Path(f"/proc/{self.pid}/status").read_text())[1]) * 1024

    def reset_peak_memory(self):
        """From now on, memory("VmHWM") is the peak since this call. Returns the resident memory."""
        Path(f"/proc/{self.pid}/clear_refs").write_text("5")
        return self.memory()

    def open_files(self):
        return len(os.listdir(f"/proc/{self.pid}/fd"))

    def _end(self):
        self.kill()
        existing.remove(self)
        assert not CRASHES.intersection(self._exit_codes), f"{self.dir} has crashed; exit codes {self._exit_codes}:\n{self.tail()}"
