"""The broker that the queries run against."""
import itertools

import pytest

from harness.node import Node

numbers = itertools.count(1)


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    """One node for all tests of a file. A test that stops or breaks its broker uses `node` or `cluster` instead."""
    node = Node(tmp_path_factory.mktemp("broker")).with_registry().start()
    yield node
    node.stop()


@pytest.fixture
def topic():
    """A name that no other test uses. The topic doesn't exist yet."""
    return f"topic_{next(numbers)}"


@pytest.fixture(autouse=True)
def state_home(tmp_path, monkeypatch):
    """Keeps the prompt's history and the state of persistent queries out of the user's home directory."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state-home"))
    monkeypatch.delenv("STATE_DIRECTORY", raising=False)
    return tmp_path / "state-home"
