"""A CI step passes only if everything ran and nothing failed. Each fault injected here must make a step of .ci/run fail."""
import os
import shutil

import pytest

from harness import BIN, ROOT
from harness.process import run
from harness.recording import Recording

TARGETS = "test sim tidy integration asan quiet deploy-test package-test manual-test upgrade-test image-test".split()
PASSING = "def test_passes():\n    pass\n"

# Name -> a test with a fault, and what the step must report about it.
PLANTED = {
    "record-lost-on-the-first-run-only": ("""
from pathlib import Path
from harness import clients, load
def test_planted(node):
    clients.create_topic(node, "t", load.PARTITIONS)
    writer = load.Load(node, "t").start()
    writer.wait_acked()
    writer.end()
    if not Path("ran-before").exists():
        Path("ran-before").touch()
        writer.acked[writer.sent] = (0, 1000000)
    load.end_and_check(node, writer)
""", "is lost"),
    "address-sanitizer-in-a-process-that-nobody-checks": ("""
import os
def test_planted():
    os.system("echo 'int main(int n) { char a[1]; a[n] = 1; }' | gcc -w -fsanitize=address,undefined -xc - -o bug && ./bug")
""", "AddressSanitizer"),
    "undefined-behaviour-in-a-process-that-nobody-checks": ("""
import os
def test_planted():
    os.system("echo 'int main(int n) { return n << (n + 40); }' | gcc -w -fsanitize=address,undefined -xc - -o bug && ./bug")
""", "UndefinedBehaviorSanitizer"),
    "crash-of-a-node-that-is-started-again": ("""
import os, signal
def test_planted(node):
    os.kill(node.pid, signal.SIGABRT)
    node.wait()
    node.start()
""", "has crashed"),
    "failure-in-a-thread": ("""
import threading
def test_planted():
    thread = threading.Thread(target=lambda: 1 / 0)
    thread.start()
    thread.join()
""", "ZeroDivisionError"),
    "skipped-test": ("""
import pytest
@pytest.mark.needs("a-program-that-nobody-has")
def test_planted():
    pass
""", "skipped in CI"),
    "skipped-file": ("import pytest\npytest.importorskip('a_module_that_nobody_has')\n", "skipped in CI"),
    "expected-failure": ("import pytest\n@pytest.mark.xfail\ndef test_planted():\n    assert False\n", "skipped in CI"),
    "changed-line-of-a-tool": ("""
from pathlib import Path
from harness.recording import Recording
def test_planted(node):
    Path("recorded.txt").write_text("=== create\\nCreated topic t. \\n\\n")
    Recording(Path("recorded.txt")).check({"create": node.weir("topics", "--create", "--topic", "t").stdout})
""", "+ Created topic t."),
}


def step(directory, *command):
    """Runs a step of .ci/run. Returns its exit code, how many tests it counts as passed and as failed, and its output."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST", "MAKE", "ONLY", "EXCEPT"))}
    done = run(ROOT / ".ci/step", "planted", *command, cwd=directory, env={**environment, "CI": "true"}, code=None)
    _, passed, failed, _ = (directory / "build/results/steps").read_text().split()
    return done.returncode, int(passed), int(failed), done.stdout


def step_of_tests(directory, **files):
    for name in "conftest.py", "pytest.ini":
        shutil.copy(ROOT / "tests" / name, directory)
    for name, text in files.items():
        (directory / f"{name}.py").write_text(text)
    return step(directory, "env", f"PYTHONPATH={ROOT}/tests", "/usr/bin/python3", "-m", "pytest", "-q", "-n1", "--basetemp=tmp")


def test_step_with_a_passing_test_is_green(tmp_path):
    assert step_of_tests(tmp_path, test_passing=PASSING)[:3] == (0, 1, 0)


@pytest.mark.parametrize("fault", PLANTED)
def test_planted_fault_makes_the_step_red(tmp_path, fault):
    source, message = PLANTED[fault]
    code, _, failed, output = step_of_tests(tmp_path, test_passing=PASSING, test_planted=source)
    assert (code, failed) == (1, 1) and message in output, output


@pytest.mark.parametrize("command", ["true", "echo '3 passed, 0 failed'; false", "echo '3 passed, 1 failed'"])
def test_step_is_red_without_tests_or_if_its_exit_code_and_its_count_disagree(tmp_path, command):
    assert step(tmp_path, "sh", "-c", command)[0] == 1


@pytest.mark.parametrize("target", TARGETS)
def test_make_target_fails_if_pytest_fails(tmp_path, target):
    """A make target fails if pytest exits with an error, even after printing that a test passed. pytest is a stub; nothing is built or
    installed."""
    for program in "unit", "unit_uv":
        (tmp_path / program).symlink_to("/bin/true")
    code, passed, failed, _ = step(tmp_path, "make", "-C", ROOT, target, "-o", "deb", "-o", "image", "INSTALL=:", "BUILD=:",
                                   f"B={tmp_path}", "PYTEST=echo 1 passed; false")
    assert (code, passed, failed) == (1, 1, 1)


def test_unit_tests_fail_if_none_matches():
    run(BIN / "unit_uv", "no-such-test", code=5)


def test_pytest_fails_if_every_test_was_skipped(tmp_path):
    (tmp_path / "test_skipped.py").write_text("import pytest\ndef test_skipped():\n    pytest.skip()\n")
    run("env", "CI=", f"PYTHONPATH={ROOT}/tests", "/usr/bin/python3", "-m", "pytest", "-p", "harness.verdict", cwd=tmp_path,
        code=pytest.ExitCode.NO_TESTS_COLLECTED)


@pytest.mark.parametrize("cases, accepted", [
    ({"a": "same\nweir's", "b": "x"}, True),
    ({"a": "same\nKafka's", "b": "x"}, False),
    ({"a": "same\nweir's\nmore", "b": "x"}, False),
    ({"a": "same\nweir's"}, False),
    ({"a": "same\nweir's", "b": "x", "c": ""}, False),
], ids=["as-listed", "difference-is-gone", "further-difference", "case-missing", "case-not-recorded"])
def test_recording_accepts_exactly_the_listed_differences(tmp_path, cases, accepted):
    (tmp_path / "r.txt").write_text("=== a\nsame\nKafka's\n=== b\nx\n")
    (tmp_path / "r.diff").write_text("### The reason.\n=== a\n- Kafka's\n+ weir's\n")
    if accepted:
        Recording(tmp_path / "r.txt").check(cases)
    else:
        pytest.raises(AssertionError, Recording(tmp_path / "r.txt").check, cases)
