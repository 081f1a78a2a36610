"""What a plain run of unit_uv leaves out: the tests that need root, and ThreadSanitizer."""
import pytest

from harness import BIN
from harness.process import run


@pytest.mark.root
@pytest.mark.asan
def test_group_root():
    """The unit tests of unit_uv that need root pass."""
    run(BIN / "unit_uv", "root/")


@pytest.mark.soak
@pytest.mark.tsan
def test_all_other_groups():
    """The unit tests of unit_uv that don't need root pass, also in a build with ThreadSanitizer."""
    run(BIN / "unit_uv")
