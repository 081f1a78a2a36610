"""What a plain run of unit_uv leaves out: the tests that need root, and ThreadSanitizer."""
import pytest

from harness import BIN
from harness.process import run


@pytest.mark.root
@pytest.mark.asan
def test_group_root():
    run(BIN / "unit_uv", "root/")


@pytest.mark.soak
@pytest.mark.tsan
def test_all_other_groups():
    run(BIN / "unit_uv")
