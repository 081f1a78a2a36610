"""Commands are cheap enough for scripts that call them in a loop."""
import resource

import pytest

from harness.node import weir


def processor_seconds(run, *words):
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    run(*words)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


@pytest.mark.no_sanitizer
@pytest.mark.parametrize("command", ["topics --list", "consumer-groups --describe --group g"])
def test_a_command_costs_at_most_three_times_as_much_as_printing_the_version(node, command):
    """What it costs to load a program differs from machine to machine, so the test compares two runs instead of counting milliseconds.
    Other load can only add to either cost, so it takes the minimum of 20 turns."""
    node.weir("topics --create --topic t")
    node.weir("consumer-groups --reset-offsets --group g --topic t --to-earliest --execute")
    versions, commands = zip(*((processor_seconds(weir, "--version"), processor_seconds(node.weir, command)) for _ in range(20)))
    assert min(commands) <= 3 * min(versions)
