"""weir built by clang, in build/clang."""
import pytest

from harness import BUILD, CLANG, ROOT
from harness.process import run

BIN = BUILD / "clang"

pytestmark = [pytest.mark.soak, pytest.mark.needs(CLANG), pytest.mark.timeout(3600)]


@pytest.fixture(scope="module", autouse=True)
def build_without_warnings():
    run("make", "V=clang", f"CC={CLANG}", "WERROR=-Werror", "test-build", cwd=ROOT, timeout=None)


@pytest.mark.parametrize("program", ["unit", "unit_uv"])
def test_unit_tests_pass(program):
    run(BIN / program, *(["-j"] if program == "unit" else []), cwd=ROOT, timeout=None)
