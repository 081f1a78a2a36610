"""The documents agree with the repository and with the program."""
import sys

from harness import ROOT
from harness.node import WEIR
from harness.process import run


def test_generated_pages_are_up_to_date():
    run(sys.executable, "-B", ROOT / "deploy/generate.py", WEIR, "--check")
