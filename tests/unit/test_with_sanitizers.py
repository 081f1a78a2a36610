"""CI runs most unit tests without sanitizers. `make soak` runs all with sanitizers, which find a leak after an injected fault."""
import pytest

from harness import BIN, ROOT
from harness.process import run

SLICES = 8  # `make soak` can continue after each

# Beside the other parts of the soak, these tests may get only a tenth of a core.
pytestmark = [pytest.mark.soak, pytest.mark.timeout(4 * 3600)]


@pytest.mark.parametrize("command", ["unit -q", "unit_uv"])
def test_quick_unit_tests_pass(command):
    program, *flags = command.split()
    run(BIN / program, *flags, cwd=ROOT, timeout=None)


@pytest.mark.parametrize("first", range(SLICES))
def test_long_unit_tests_pass(first):
    names = run(BIN / "unit", "-l", "-s").stdout.split()[first::SLICES]
    assert names
    for name in names:
        run(BIN / "unit", "-s", name, cwd=ROOT, timeout=None)
