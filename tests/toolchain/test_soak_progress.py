"""`make soak` continues where it has stopped, and counts only what has run."""
import sys
from types import SimpleNamespace

import pytest

from harness import ROOT, commits, progress
from harness.process import run
from harness.progress import FAILED, NOT_REACHED, PASSED, Progress

TESTS = """
import os, pathlib, pytest

def is_first_time(name):
    return not os.path.exists(name) and not pathlib.Path(name).touch()

@pytest.fixture
def bad_end():
    yield
    assert False

def test_passes():
    assert is_first_time("passes")

def test_fails_once():
    assert not is_first_time("fails")

def test_ends_badly(bad_end):
    pass

def test_is_skipped():
    pytest.skip()

def test_is_killed_once():
    if is_first_time("killed"):
        os.killpg(0, 9)
"""


def test_a_killed_run_continues_and_repeats_no_test(tmp_path):
    def run_tests(*options):
        done = run("setsid", "--wait", sys.executable, "-m", "pytest", "-p", "harness.progress", "--progress=progress", *options,
                   cwd=tmp_path, env={"PYTHONPATH": str(ROOT / "tests")}, code=None)
        return list(Progress(tmp_path / "progress").results().values()), done.stdout

    (tmp_path / "test_some.py").write_text(TESTS)
    assert run_tests("--until=1")[0] == [NOT_REACHED] * 5
    assert run_tests("--commit=another", "-k", "ends_badly")[0] == [NOT_REACHED] * 5
    assert run_tests()[0] == [PASSED, FAILED, FAILED, NOT_REACHED, NOT_REACHED]
    results, output = run_tests("-n", "2")
    assert results == [PASSED, FAILED, FAILED, NOT_REACHED, PASSED]
    assert "= 1 passed, 1 skipped in" in output


@pytest.mark.parametrize("changed, kept", [("test_a.py", {"test_b.py": FAILED}), ("test_b.py", {"test_a.py": PASSED}),
                                           ("test_imported.py", {"test_b.py": FAILED}), ("conftest.py", {}), ("product.c", {})])
def test_a_result_outlives_only_a_change_of_other_tests(tmp_path, monkeypatch, changed, kept):
    def commit(file, text):
        (tmp_path / file).write_text(text)
        commits.git("add", file)
        commits.git("-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-m", "a change")
        directory = tmp_path / commits.git("rev-parse", "HEAD")
        directory.mkdir()
        return Progress(directory / "part")

    monkeypatch.setattr(commits, "ROOT", tmp_path)
    monkeypatch.setattr(progress, "RECORD", "soak.md")
    commits.git("init")
    old = commit("test_a.py", "import test_imported\n")
    old.add(PASSED, "test_a.py")
    old.add(FAILED, "test_b.py")
    new = commit(changed, "changed\n")
    new.inherit([SimpleNamespace(nodeid=name, path=tmp_path / name) for name in old.results()], new.path.parent.name)
    assert new.results() == kept


def test_keeping_takes_over_only_what_has_passed_and_names_both_commits(tmp_path):
    old, new = (Progress(tmp_path / commit / "part") for commit in ("old", "new"))
    for each in old, new:
        each.path.parent.mkdir()
    old.add(PASSED, "good", "removed")
    old.add(FAILED, "mended")
    new.keep([SimpleNamespace(nodeid=name) for name in ("good", "mended")], "old")
    assert (new.results(), new.commits()) == ({"good": PASSED}, "old, new")
