"""DuckDB, from PyPI, as the judge of queries. It runs in a process of its own, because it is installed for another Python than the tests'."""
import pickle
import subprocess
from pathlib import Path

from harness.cache import pypi_environment
from harness.cleanup import at_end

PYPI = ["duckdb==2.0.1"]


class Refusal(Exception):
    """DuckDB can't run a statement."""


class Database:
    """An empty database in memory. It ends with the test or the fixture that has made it."""

    def __init__(self):
        command = [pypi_environment("duckdb", PYPI) / "bin/python", "-P", Path(__file__).with_name("duck_oracle.py")]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        at_end(self._process.communicate)
        at_end(self._process.kill)

    def execute(self, sql, parameters=()):
        """Returns the rows of the last statement."""
        pickle.dump((sql, parameters), self._process.stdin)
        self._process.stdin.flush()
        rows, refusal = pickle.load(self._process.stdout)
        if refusal is not None:
            raise Refusal(refusal)
        return rows
