"""What Apache Kafka did in a test, kept in a file, so that weir can be compared with it without running Kafka.

NAME.txt has a section for each case: a line `=== CASE`, then Kafka's text. `pytest-3 --record -m kafka FILE` writes it.

NAME.diff, written by hand, lists where weir differs on purpose. Each section has exactly the lines that differ, with `- ` before Kafka's
and `+ ` before weir's. A line that begins with `### ` quotes the sentence of docs/compatibility.md that covers the sections after it."""
import difflib
import re

from harness.kafka import VERSION

MISSING = "(no such case)"


def parse(text):
    """Case -> text."""
    _, *parts = re.split(r"(?m)^=== (.*)\n", re.sub(r"(?m)^### .*\n", "", text))
    return {case: body.removesuffix("\n") for case, body in zip(parts[::2], parts[1::2])}


def render(cases):
    return "".join(f"=== {case}\n{text}\n" for case, text in cases.items())


def difference(expected, got):
    lines = list(difflib.unified_diff(expected.split("\n"), got.split("\n"), n=0, lineterm=""))[2:]
    return "\n".join(f"{line[0]} {line[1:]}" for line in lines if not line.startswith("@@"))


class Recording:
    def __init__(self, path, is_kafka=False, record=False):
        self.path, self.is_kafka, self.record = path, is_kafka, record and is_kafka

    def read(self):
        return parse(self.path.read_bytes().decode())

    def intended_differences(self):
        path = self.path.with_suffix(".diff")
        if self.is_kafka or not path.exists():
            return {}
        text = path.read_bytes().decode()
        assert text.startswith("### "), f"{path} must begin with a reason"
        return {case: lines.rstrip("\n") for case, lines in parse(text).items()}

    def check(self, cases):
        """Compares `cases` (name -> text, with run-specific values masked) with the recording. Fails on an unlisted difference, on a case
        that only one side has, and on a listed difference that no longer occurs."""
        assert cases and parse(render(cases)) == cases, "there is no case, or one has a line that begins with === or ###"
        if self.record:
            self.path.parent.mkdir(parents=True, exist_ok=True)
            self.path.write_text(f"### Recorded from Apache Kafka {VERSION}. Don't edit it.\n{render(cases)}")
        recorded, intended = self.read(), self.intended_differences()
        found = {case: difference(recorded.get(case, MISSING), cases.get(case, MISSING)) for case in {**recorded, **cases, **intended}}
        wrong = {case: lines or "(no longer differs)" for case, lines in found.items() if lines != intended.get(case, "")}
        if wrong:
            raise AssertionError(f"{len(wrong)} of {len(found)} cases differ from {self.path} (- recorded, + now):\n{render(wrong)}")
