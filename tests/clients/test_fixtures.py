"""The examples of docs/testing.md pass as they are written."""
import os
import re
import shutil
import sys

import pytest

from clients import toolchain
from harness import ROOT, kafka
from harness.node import WEIR
from harness.process import run

_, *PARTS = re.split(r"(?m)^## (.*)\n", (ROOT / "docs/testing.md").read_text())
EXAMPLES = {heading: re.findall(r"(?ms)^```\w+\n(.*?)^```", text) for heading, text in zip(PARTS[::2], PARTS[1::2])}
IN_PYTHON = ["pytest", "Three nodes and a kill"]


@pytest.fixture
def project(tmp_path, monkeypatch):
    """The reader's working directory, with weir in the PATH. Returns a function that saves a section's code there."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(WEIR.parent), prepend=":")
    return lambda heading, name: (tmp_path / name).write_text("\n".join(EXAMPLES[heading]))


def test_each_example_has_a_test():
    assert set(EXAMPLES) == {*IN_PYTHON, "JUnit", "Go", "Node.js"}


def test_the_readme_shows_the_fixture_for_pytest():
    assert EXAMPLES["pytest"][0] in (ROOT / "README.md").read_text()


@pytest.mark.parametrize("heading", IN_PYTHON, ids=["one_node", "three_nodes"])
def test_the_example_for_pytest_passes(project, heading, tmp_path):
    project(heading, "test_orders.py")
    (tmp_path / "pytest.ini").touch()
    env = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    assert "1 passed" in run(sys.executable, "-m", "pytest", "--basetemp", tmp_path / "tmp", env=env).stdout


@pytest.mark.java
def test_the_example_for_junit_passes(project):
    project("JUnit", "OrdersTest.java")
    path = f".:{kafka.class_path('clients-newest')}:{kafka.class_path('junit')}"
    run("javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", path, "OrdersTest.java")
    junit = kafka.java(path, "org.junit.platform.console.ConsoleLauncher")
    assert " 1 tests successful" in run(*junit, "execute", "--select-class", "OrdersTest").stdout


def test_the_example_for_go_passes(project, tmp_path):
    project("Go", "orders_test.go")
    for name in ("go.mod", "go.sum"):
        shutil.copy(toolchain.HERE / "go" / name, tmp_path)
    assert "--- PASS" in toolchain.run_go("test", "-v", "-vet=off", cwd=tmp_path).stdout


def test_the_example_for_node_passes(project, tmp_path):
    project("Node.js", "orders.test.mjs")
    (tmp_path / "node_modules").symlink_to(toolchain.node_project() / "node_modules")
    assert "# pass 1\n" in run("node", "--test", "--test-reporter=tap", "orders.test.mjs").stdout
