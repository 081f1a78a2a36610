"""`weir dump`, with files that Kafka has written. dump/README.md describes them."""
import json
from pathlib import Path

import pytest

from harness.node import weir

pytestmark = [pytest.mark.basic, pytest.mark.asan]

FILES = Path(__file__).parent / "dump"
SEGMENT = f"{100:020}"


def dump(flags, code):
    return weir("dump", *flags.split(), code=code, cwd=FILES)


def test_dump_prints_what_kafka_prints():
    expected = (FILES / "expected.txt").read_text()
    headings = [line for line in expected.splitlines() if line.startswith("### ")]
    assert headings
    assert "".join(f"{heading}\n" + dump(heading.replace("###", "--files"), None).stdout for heading in headings) == expected


@pytest.mark.parametrize("flags, code, message", [
    (f"--files {SEGMENT}.log", 1, "there is no batch at position 570"),
    (f"--files {SEGMENT}.index --verify-index-only", 1, "index offset: 110, log offset: 111"),
    (f"--files {SEGMENT}.timeindex", 1, "comes after 1700000000021"),
    (f"--files {SEGMENT}.log --deep-iteration", 1, "100.log: offset 107 is followed by 110"),
    (f"--files {300:020}.log", 1, "no such file"),
    (f"--files {113:020}.snapshot", 0, ""),
    ("--deep-iteration", 2, "--files FILE,FILE is missing"),
    ("--files x.log --value-decoder-class a.B", 2, "Java classes")])
def test_the_message_and_the_exit_code_say_what_is_wrong(flags, code, message):
    assert message in dump(flags, code).stderr


def test_json_has_a_line_for_each_batch():
    batches = [json.loads(line) for line in dump(f"--json --files {SEGMENT}.log --print-data-log", 1).stdout.splitlines()]
    assert len(batches) == 6 and batches[1]["records"][2]["sequence"] == 0
