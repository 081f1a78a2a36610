"""Fails a run without a failed test if any process has a sanitizer report, a test is skipped in CI, or no test passed."""
import os
import shutil
import tempfile
from pathlib import Path

import pytest

# The tests that may be skipped when CI=true: id of the test -> reason.
ALLOWED_SKIPS = {}

REPORTS = pytest.StashKey[Path]()


def pytest_configure(config):
    """Each process that a test starts inherits these settings, so its report is found even if nobody looks at its exit code."""
    reports = config.stash[REPORTS] = Path(tempfile.mkdtemp(prefix="weir-sanitizer-"))
    config.add_cleanup(lambda: shutil.rmtree(reports))
    common = f"log_path={reports}/report:exitcode=99:print_summary=1"
    os.environ.update(ASAN_OPTIONS=f"{common}:verify_asan_link_order=0",  # some tests load a library of their own first
                      TSAN_OPTIONS=f"{common}:suppressions={Path(__file__).with_name('tsan.supp')}",
                      UBSAN_OPTIONS=f"{common}:print_stacktrace=1")


def take_reports(config):
    texts = []
    for path in config.stash[REPORTS].iterdir():
        texts.append(path.read_text(errors="replace"))
        path.unlink()
    return "\n".join(texts)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    report = (yield).get_result()
    if call.when == "teardown" and (text := take_reports(item.config)):
        report.outcome, report.longrepr = "failed", f"a sanitizer has reported:\n{text}\n{report.longrepr or ''}"
    forbid_skip(report)


@pytest.hookimpl(hookwrapper=True)
def pytest_make_collect_report():
    forbid_skip((yield).get_result())


def forbid_skip(report):
    if report.skipped and os.environ.get("CI") == "true" and report.nodeid not in ALLOWED_SKIPS:
        report.outcome, report.longrepr = "failed", f"skipped in CI, and not listed in ALLOWED_SKIPS: {report.longrepr}"
        vars(report).pop("wasxfail", None)  # an expected failure is a skip, too


def pytest_sessionfinish(session):
    config = session.config
    if hasattr(config, "workerinput") or config.option.collectonly:  # a worker of xdist sees only some of the tests
        return
    if session.exitstatus == pytest.ExitCode.OK and not config.pluginmanager.get_plugin("terminalreporter").stats.get("passed"):
        session.exitstatus = pytest.ExitCode.NO_TESTS_COLLECTED
