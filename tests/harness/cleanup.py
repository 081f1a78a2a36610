"""Stops everything that a test or fixture has started when it ends, even if it fails. In a script, that happens at exit."""
import atexit
import contextlib

_owners = [atexit.register]


def at_end(function):
    """Calls the function when the test or fixture that is running now ends. The function registered last is called first."""
    _owners[-1](function)


@contextlib.contextmanager
def owner(register):
    _owners.append(register)
    try:
        yield
    finally:
        _owners.pop()
