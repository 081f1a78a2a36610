"""What tests download or compile once, and keep in build/cache."""
import fcntl
import hashlib
import shutil
import sys
from pathlib import Path

import pytest

from harness import BUILD
from harness.process import run


def cached(name, sources, make):
    """Returns a cache directory that make(directory) has filled. It is rebuilt when one of `sources` (files or other values) changes.
    Parallel tests wait for the test that builds it."""
    directory = BUILD / "cache" / name
    directory.parent.mkdir(parents=True, exist_ok=True)
    digest = hashlib.sha256(b"".join(s.read_bytes() if isinstance(s, Path) else repr(s).encode() for s in sources)).hexdigest()
    with open(f"{directory}.made", "a+") as made:
        fcntl.flock(made, fcntl.LOCK_EX)
        made.seek(0)
        if made.read() != digest or not directory.exists():
            made.truncate(0)
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir()
            make(directory)
            made.write(digest)
    return directory


def pypi_environment(name, packages):
    """Returns the directory of a virtual environment that has these packages from PyPI. Its programs are in bin/."""
    def install(directory):
        run(sys.executable, "-m", "venv", directory, timeout=800)
        run(directory / "bin/pip", "install", "-q", "--disable-pip-version-check", "--no-compile", *packages, timeout=800)
    return cached(name, packages, install)


def conda_install(prefix, packages):
    if not shutil.which("micromamba"):
        pytest.skip(f"needs micromamba to install {' '.join(packages)}")
    run("micromamba", "create", "--yes", "--prefix", prefix, "--channel", "conda-forge", *packages, timeout=900)


def conda_program(name, package):
    """Returns the path of a program from conda-forge."""
    return cached(name, [package], lambda directory: conda_install(directory / "env", [package])) / "env/bin" / name
