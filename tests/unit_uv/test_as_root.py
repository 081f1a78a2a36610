"""The tests in C that need root. A plain run of unit_uv leaves them out."""
import pytest

from harness import BIN
from harness.process import run


@pytest.mark.root
@pytest.mark.asan
def test_group_root():
    """The tests of the group `root` pass."""
    run(BIN / "unit_uv", "root/")
