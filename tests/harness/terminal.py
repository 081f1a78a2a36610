"""Types the commands of a page that follow `desk$`, and compares what they print with what the page shows."""
import os
import re
import signal

from harness import BIN, documents
from harness.process import Process, run
from harness.wait import until


def lines_of(text):
    """Without the widths of columns, which depend on ports and on the first rows that a continuous query gets."""
    return [" ".join(re.sub("-+", "-", line).split()) for line in text.splitlines()]


def matches(shown, printed):
    """Within a line, … stands for any text. A line that has only … stands for any number of lines."""
    pattern = "".join("(.*\n)*" if line == "…" else re.escape(line).replace("…", ".*") + "\n" for line in shown)
    return re.fullmatch(pattern, "".join(f"{line}\n" for line in printed))


def examples(page):
    """(a command, the lines below it), for each `desk$` of the page."""
    found = [(command, lines_of(shown)) for command, shown in documents.examples(page)]
    assert len(found) == page.count("desk$") > 0
    return found


class Terminal:
    """A reader's shell. Its directory has the page's files, and weir's commands connect to `brokers` by default."""

    def __init__(self, directory, page, brokers, env=None, job_stop_code=0):
        self.dir, self.bootstrap, self.job, self.job_stop_code = directory, brokers.bootstrap, None, job_stop_code
        self.env = {**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}", "WEIR_BOOTSTRAP_SERVERS": self.bootstrap, **(env or {})}
        for name, content in documents.files(page).items():
            (directory / name).write_text(content)

    def output_of(self, command):
        printed = run("bash", "-c", f"exec 2>&1; {command}", cwd=self.dir, env=self.env, code=None).stdout
        return lines_of(printed.replace(self.bootstrap, "localhost:9092"))

    def type(self, command, shown, repeat=False):
        """repeat: the command shows something that takes a moment, so the reader repeats it until it prints the lines `shown`."""
        if command.endswith("&"):
            self.job = self._start("job", command[:-1])
            self.job.stop_code = self.job_stop_code
        elif command == "kill %%":
            self.job.stop()
            self.job = None
        elif shown[-1:] == ["^C"]:
            self._check_endless_command(command, shown[:-1])
        elif repeat:
            until(f"`{command}` prints {shown}", lambda: matches(shown, self.output_of(command)), state=lambda: self.output_of(command))
        else:
            printed = self.output_of(command)
            assert matches(shown, printed), f"`{command}` prints {printed}, and not {shown}"

    def _start(self, name, command):
        return Process(self.dir / name, ["bash", "-c", f"cd ..; exec {command}"], self.env).start()

    def _check_endless_command(self, command, shown):
        """The command may print more than the page shows, such as the earlier rows of a group."""
        process = self._start("endless", command)
        process.wait_until(f"it prints {shown}", lambda: all(matches(["…", line, "…"], lines_of(process.output())) for line in shown))
        process.stop(signal.SIGINT)
