"""Builds the clients of each language. Most functions return the command that runs one. Downloads stay in the caches of the package
managers; build results go to build/cache."""
import os
import shutil
import sys
from pathlib import Path

import pytest

from harness import kafka
from harness.cache import cached, pypi_environment
from harness.process import run

HERE = Path(__file__).parent
PYPI = ["confluent-kafka==2.16.2", "kafka-python==3.0.13", "aiokafka==0.15.0", "lz4==4.4.5", "zstandard==0.26.0", "python-snappy==0.7.3"]
BUILD_S = 800


def need(*programs):
    for program in programs:
        if not shutil.which(program):
            pytest.skip(f"needs {program}")


def files(folder):
    return sorted(path for path in (HERE / folder).rglob("*") if path.is_file())


def java(name, version="newest"):
    need("java", "javac", "mvn")
    return kafka.java_program(f"clients-{version}", HERE / "java" / f"{name}.java")


def python(interpreter, script):
    return ["env", f"PYTHONPATH={HERE.parent}", interpreter, HERE / "python" / script]


def debian_python(script):
    return python(sys.executable, script)


def pypi_python(script):
    return python(pypi_environment("venv", PYPI) / "bin/python", script)


def run_go(verb, *words, cwd, cgo=False, **env):
    need("go")
    # Without inlining and debug information, and with fewer collections, the compiler needs two thirds of the time.
    return run("go", verb, "-gcflags=all=-l -dwarf=false", "-ldflags=-w", *words, cwd=cwd, timeout=BUILD_S,
               env={**os.environ, "GOFLAGS": "-mod=readonly -buildvcs=false", "CGO_ENABLED": str(int(cgo)), "GOGC": "400", **env})


def go(name):
    return [cached("go", files("go"), lambda directory: run_go("build", "-o", f"{directory}/", "./...", cwd=HERE / "go")) / name]


def c(name):
    need("gcc")
    source = HERE / "c" / f"{name}.c"
    return [cached(f"c-{name}", [source], lambda directory: run("gcc", "-O1", "-o", directory / name, source, "-lrdkafka")) / name]


def node_project(name="node", source=HERE / "node"):
    def install(directory):
        shutil.copytree(source, directory, dirs_exist_ok=True)
        run("npm", "install", "--no-package-lock", "--no-audit", "--no-fund", "--silent", cwd=directory, timeout=BUILD_S)
    need("node", "npm")
    return cached(name, files(source), install)


def node_js(script):
    return ["node", node_project() / script]


def report(command, *words):
    """Runs a client that prints lines `NAME<tab>TEXT`. Returns NAME -> its texts, in order."""
    found = {}
    for line in run(*command, *words, timeout=600).stdout.splitlines():
        name, _, text = line.partition("\t")
        found.setdefault(name, []).append(text)
    return found
