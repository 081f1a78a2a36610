"""DuckDB, from PyPI, as the judge of queries. It runs in a process of its own, because it is installed for another Python than the tests'."""
import pickle
import subprocess

from harness.cache import pypi_environment
from harness.cleanup import at_end

PYPI = ["duckdb==2.0.1"]
SERVER = """
import duckdb, pickle, sys
database = duckdb.connect(config={"threads": 1})
while sys.stdin.buffer.peek():
    sql, parameters = pickle.load(sys.stdin.buffer)
    try:
        answer = database.execute(sql, parameters).fetchall(), None
    except Exception as refusal:
        answer = None, str(refusal)
    pickle.dump(answer, sys.stdout.buffer, protocol=5)
    sys.stdout.flush()
"""


class Refusal(Exception):
    """DuckDB can't run a statement."""


class Database:
    """An empty database in memory. It ends with the test or the fixture that has made it."""

    def __init__(self):
        self._process = subprocess.Popen([pypi_environment("duckdb", PYPI) / "bin/python", "-c", SERVER], stdin=subprocess.PIPE,
                                         stdout=subprocess.PIPE)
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
