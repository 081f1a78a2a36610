"""DuckDB, from PyPI, as the judge of queries."""
import importlib
import sys

from harness.cache import pypi_environment

PYPI = ["duckdb==2.0.1"]


def connect():
    """Returns an empty database in memory."""
    sys.path.extend(map(str, pypi_environment("duckdb", PYPI).glob("lib/python*/site-packages")))
    return importlib.import_module("duckdb").connect(config={"threads": 1})
