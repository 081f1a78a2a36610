"""A plug-in of pytest that lets `make soak` continue where it has stopped. Each result is written as soon as its test has ended."""
import collections
import json
import os
import time
from pathlib import Path

import pytest

from harness import ROOT
from harness.commits import changed_test_files, clean_commit

RECORD = ROOT / "tests/releases/soak.md"
PASSED, FAILED, NOT_REACHED = "passed", "failed", "not reached"


class Progress:
    """A file with lines of JSON, each of which maps tests to their results. A test that is skipped or interrupted stays NOT_REACHED."""

    def __init__(self, path):
        self.path = Path(path).absolute()
        self.reports = self.path.with_suffix(".failures")  # pytest prints them only at its end, which a kill prevents
        self.kept_from = self.path.with_suffix(".kept")  # names the commits whose passed tests keep() has taken over

    def results(self):
        """A test's first result stands, so repeating it hides no failure."""
        results = {}
        for line in self.path.read_text().splitlines() if self.path.exists() else ():
            results |= {test: result for test, result in json.loads(line).items() if results.get(test, NOT_REACHED) == NOT_REACHED}
        return results

    def counts(self):
        return collections.Counter(self.results().values())

    def is_finished(self):
        counts = self.counts()
        return bool(counts) and not counts[NOT_REACHED]

    def add(self, result, *tests):
        with self.path.open("ab", buffering=0) as file:  # one write, because the workers of xdist share the file
            file.write(json.dumps(dict.fromkeys(tests, result)).encode() + b"\n")

    def inherit(self, items, commit):
        """Takes the results of the last run on another commit, good or bad, for the tests that can't tell the two commits apart."""
        last = max(set(self.path.parents[1].glob(f"*/{self.path.name}")) - {self.path}, key=os.path.getmtime, default=None)
        if last and (changed := changed_test_files(last.parent.name, commit, ignored=RECORD)) is not None:
            results = Progress(last).results()
            for result in PASSED, FAILED:
                self.add(result, *(item.nodeid for item in items if results.get(item.nodeid) == result and item.path not in changed))

    def keep(self, items, commit):
        """Takes over the tests that have passed on an earlier commit, on the word of whoever has mended the others."""
        earlier = Progress(self.path.parents[1] / commit / self.path.name)
        if earlier.path != self.path and (passed := {test for test, result in earlier.results().items() if result == PASSED}):
            self.kept_from.write_text(earlier.commits())
            self.add(PASSED, *(item.nodeid for item in items if item.nodeid in passed))

    def commits(self):
        """The commits on which the results came about, the oldest first."""
        return (f"{self.kept_from.read_text()}, " if self.kept_from.exists() else "") + self.path.parent.name

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config, items):
        self.add(NOT_REACHED, *(item.nodeid for item in items))
        if config.option.keep:
            self.keep(items, config.option.keep)
        elif config.option.commit:
            self.inherit(items, config.option.commit)
        results = self.results()
        items[:] = [item for item in items if results[item.nodeid] == NOT_REACHED]

    def pytest_collectreport(self, report):
        if not report.passed:
            self.add(FAILED, report.nodeid)


class Recorder:
    """Runs only in pytest's main process. After Ctrl-C, a worker may see its test fail because the test's nodes have ended."""

    def __init__(self, progress, commit):
        self.progress, self.commit, self.called = progress, commit, set()

    def _add(self, result, test):
        if self.commit and clean_commit(ignored=RECORD) != self.commit:
            pytest.exit(f"the sources are no longer those of commit {self.commit}")
        self.progress.add(result, test)

    def pytest_runtest_logreport(self, report):
        if report.failed:
            with self.progress.reports.open("a") as file:
                print(f"== {report.nodeid}", report.longreprtext, *(text for _, text in report.sections), sep="\n", file=file)
            self._add(FAILED, report.nodeid)
        elif report.when == "call" and report.passed:
            self.called.add(report.nodeid)
        elif report.when == "teardown" and report.nodeid in self.called:
            self._add(PASSED, report.nodeid)


def pytest_addoption(parser):
    parser.addoption("--progress", help="for `make soak`: keep the results in this file, and leave out the tests that have one")
    parser.addoption("--commit", help="for `make soak`: stop if the sources differ from this commit")
    parser.addoption("--keep", help="for `make soak`: leave out the tests that have passed on this earlier commit")
    parser.addoption("--until", type=float, help="for `make soak`: start no test after this Unix time")


def pytest_configure(config):
    if config.option.progress:
        progress = Progress(config.option.progress)
        config.pluginmanager.register(progress)
        if not hasattr(config, "workerinput"):
            config.pluginmanager.register(Recorder(progress, config.option.commit))


def pytest_runtest_setup(item):
    if item.config.option.until and time.time() > item.config.option.until:
        pytest.skip(NOT_REACHED)
