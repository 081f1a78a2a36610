"""weir's codec and Kafka's own message classes agree on every message, in every version, with random values."""
import os
import random
from pathlib import Path

import pytest

from harness import BIN, kafka
from harness.process import run

pytestmark = pytest.mark.java
VALUES = 25  # random messages for each message type and version


def compare(directory, seed):
    ours, kafkas = directory / "from-weir", directory / "from-kafka"
    ours.write_text(run(BIN / "wire_gen", "make", seed, VALUES).stdout)
    run(*kafka.java_program(kafka.SERVER, Path(__file__).parent / "wire" / "WireDiff.java"), ours, kafkas, seed, VALUES, timeout=600)
    run(BIN / "wire_gen", "check", kafkas)


def test_each_codec_reads_and_rewrites_the_bytes_of_the_other(tmp_path):
    """weir's codec and Kafka's message classes know the same messages and versions. Each decodes what the other wrote, encodes it again to
    the same bytes, and prints the same JSON."""
    compare(tmp_path, 1)


@pytest.mark.soak
def test_the_codecs_agree_with_a_fresh_seed(tmp_path):
    """weir's codec and Kafka's message classes agree on messages generated from a new random seed. The variable SEED repeats a run."""
    seed = os.environ.get("SEED") or random.SystemRandom().randrange(1 << 31)
    print(f"SEED={seed}")
    compare(tmp_path, seed)
