"""docs/guarantees.md and docs/compatibility.md agree with the tests that they rest on."""
import re
import sys

from harness import ROOT


def plain(text):
    """The text in one line, without Markdown's backquotes and links."""
    return " ".join(re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", text).replace("`", "").split())


def defines(path, test):
    """`test` is the name of a function, or GROUP/NAME of a unit test."""
    definition = rf"(?m)^(def|void|TEST(_LONG)?(_EACH)?)[ (]{test.replace('/', ', ')}[(),]"
    return path.is_file() and re.search(definition, path.read_text())


def test_each_test_that_the_guarantees_name_exists():
    named = re.findall(r"\[`([\w/]+)`\]\(\.\./(tests/[^)]+)\)", (ROOT / "docs/guarantees.md").read_text())
    assert named
    assert not [(test, path) for test, path in named if not defines(ROOT / path, test)]


def test_each_recorded_difference_from_kafka_is_documented():
    """Each reason in a .diff file is a sentence of docs/compatibility.md, or the beginning of one."""
    page = plain((ROOT / "docs/compatibility.md").read_text())
    reasons = {(reason, str(path.relative_to(ROOT))) for path in ROOT.glob("tests/*/recorded/*/*.diff")
               for reason in re.findall(r"(?m)^### (.*)", path.read_text())}
    assert reasons
    assert not [(reason, path) for reason, path in sorted(reasons) if plain(reason).removesuffix(".") not in page]


def test_make_test_installs_every_python_package_that_the_tests_import():
    """It imports all tests, also those that it doesn't run. The programs of clients and packages, and the oracles, have an environment of their own."""
    files = [path for path in (ROOT / "tests").rglob("*.py") if path.parent not in (ROOT / "tests/clients/python", ROOT / "tests/packages/programs")]
    imported = {name for path in files if not path.match("*_oracle.py")
                for name in re.findall(r"(?m)^(?:import|from) (\w+)", path.read_text())}
    ours = {name for path in files for name in (path.stem, *path.relative_to(ROOT).parts)}
    [installed] = re.findall(r"(?m)^TEST_PACKAGES :=((?:.*\\\n)*.*)", (ROOT / "tests/targets.mk").read_text())
    assert {f"python3-{name.replace('_', '-')}" for name in imported - ours - sys.stdlib_module_names} <= set(installed.split())
