"""What tests download or compile once, and keep in build/cache."""
import fcntl
import functools
import hashlib
import shutil
from pathlib import Path

import pytest

from harness import BUILD, ROOT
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


@functools.cache
def project_python():
    """Returns the path of the Python that .python-version names. The tests themselves run on Debian's, which is older."""
    name = "python" + (ROOT / ".python-version").read_text().strip()
    if not shutil.which(name):
        pytest.skip(f"needs {name}")
    # A version manager's stand-in for the program may work only inside the repository.
    return run(name, "-c", "import sys; print(sys.executable)", cwd=ROOT).stdout.strip()


def pypi_environment(name, packages):
    """Returns the directory of a virtual environment that has these packages from PyPI. Its programs are in bin/."""
    def install(directory):
        run(project_python(), "-m", "venv", directory, timeout=800)
        run(directory / "bin/pip", "install", "-q", "--disable-pip-version-check", "--no-compile", *packages, timeout=800)
    return cached(name, [project_python(), *packages], install)


def conda_install(prefix, packages):
    if not shutil.which("micromamba"):
        pytest.skip(f"needs micromamba to install {' '.join(packages)}")
    run("micromamba", "create", "--yes", "--prefix", prefix, "--channel", "conda-forge", *packages, timeout=900)


def conda_program(name, package):
    """Returns the path of a program from conda-forge."""
    return cached(name, [package], lambda directory: conda_install(directory / "env", [package])) / "env/bin" / name
