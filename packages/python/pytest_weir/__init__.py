"""A real broker for each test. pytest loads this plug-in by itself.

    def test_one_node(weir):
        producer = Producer({"bootstrap.servers": weir.bootstrap_servers})

    @pytest.mark.weir(nodes=3, settings={"num.partitions": 6})
    def test_three_nodes(weir):
        weir.kill(2)

The environment variable WEIR names a program to run in place of the one in this package.
"""
import json
import os
import subprocess
from collections.abc import Generator, Iterator, Mapping
from importlib.metadata import distribution
from typing import Self

import pytest

__all__ = ["Weir", "WeirError"]

_running: list[Weir] = []


class WeirError(RuntimeError):
    """A command of weir has failed. The message has the command's reason."""


def _find_program() -> str:
    if given := os.environ.get("WEIR"):
        return given
    for file in distribution("@PYPI_NAME@").files or ():
        if file.name == "weir" and os.path.exists(file.locate()):
            return str(file.locate())
    raise WeirError("the program weir isn't where the installer has recorded it; set WEIR to its path")


class Weir:
    """A cluster on free ports, which serves clients when the constructor returns. Its nodes have the ids 1 to `nodes`.

    The nodes and their files go with stop(), at the end of a `with` block, or when this process ends in any way.
    """

    bootstrap_servers: str
    """HOST:PORT of each broker, separated by commas."""
    schema_registry: str
    """The URL of each node's schema registry, separated by commas."""

    def __init__(self, nodes: int = 1, settings: Mapping[str, str | int | float | bool] | None = None) -> None:
        self._program = _find_program()
        sets = [f"--set={name}={value}" for name, value in (settings or {}).items()]
        self._process = subprocess.Popen([self._program, "lab", "run", "--json", f"--nodes={nodes}", *sets], stdin=subprocess.PIPE,
                                         stdout=subprocess.PIPE, stderr=subprocess.PIPE, encoding="utf-8")
        assert self._process.stdout
        if not (line := self._process.stdout.readline()):
            raise WeirError(self._process.communicate()[1])
        ready = json.loads(line)
        self.bootstrap_servers, self.schema_registry, self._dir = ready["bootstrapServers"], ready["schemaRegistry"], ready["dir"]
        _running.append(self)

    def kill(self, node: int) -> None:
        """Kills a node, as in a crash."""
        self._lab("kill", str(node))

    def restart(self, node: int) -> None:
        """Starts a killed node again, with its data and its address, and waits until it serves clients."""
        self._lab("start", str(node))

    def pause(self, node: int) -> None:
        """Suspends a node, as if its machine hung."""
        self._lab("pause", str(node))

    def resume(self, node: int) -> None:
        """Lets a suspended node continue."""
        self._lab("resume", str(node))

    def log(self) -> str:
        """Returns the end of each node's log."""
        return self._lab("log")

    def stop(self) -> None:
        """Kills the nodes, and deletes their files. A second call does nothing."""
        if self in _running:
            _running.remove(self)
            errors = self._process.communicate("\n")[1]  # closing stdin isn't enough if a fork of this process has it too
            if self._process.returncode > 0:
                raise WeirError(errors)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.stop()

    def _lab(self, *words: str) -> str:
        if self not in _running:
            raise WeirError("the cluster has been stopped")
        done = subprocess.run([self._program, "lab", *words, "--dir", self._dir], capture_output=True, encoding="utf-8")
        if done.returncode:
            raise WeirError(done.stderr)
        return done.stdout


@pytest.fixture
def weir(request: pytest.FixtureRequest) -> Iterator[Weir]:
    """A broker and a schema registry for this test alone. The marker `weir` takes the arguments of Weir()."""
    marker = request.node.get_closest_marker("weir")
    with Weir(*marker.args, **marker.kwargs) if marker else Weir() as cluster:
        yield cluster


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "weir(nodes=1, settings={}): the cluster that the fixture `weir` starts")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Adds the logs of all running clusters to the report of a failure."""
    report = yield
    for cluster in _running if report.failed else ():
        try:
            log = cluster.log()
        except WeirError as error:  # an exception in this hook would end the whole session
            log = str(error)
        report.sections.append((f"weir at {cluster.bootstrap_servers}", log))
    return report
