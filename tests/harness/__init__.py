"""Shared helpers of the Python tests. README.md lists the modules."""
import os
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / "build"
VARIANT = os.environ.get("V", "opt")  # which build is tested, as in the Makefile
BIN = BUILD / VARIANT
CLANG = "clang-22"  # as in the Makefile
