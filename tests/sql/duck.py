"""DuckDB, from PyPI, as the judge of queries."""
import importlib
import sys

from harness.cache import cached
from harness.process import run

PYPI = ["duckdb==2.0.1"]


def connect():
    """Returns an empty database in memory."""
    def install(directory):
        run(sys.executable, "-m", "venv", directory)
        run(directory / "bin/pip", "install", "-q", "--disable-pip-version-check", "--target", directory / "packages", *PYPI, timeout=800)

    sys.path.append(str(cached("sql-duckdb", PYPI, install) / "packages"))
    return importlib.import_module("duckdb").connect(config={"threads": 1})
