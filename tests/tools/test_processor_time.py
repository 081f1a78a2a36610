"""Commands are cheap enough for scripts that call them in a loop."""
import resource

import pytest


@pytest.mark.no_sanitizer
@pytest.mark.parametrize("command", ["topics --list", "consumer-groups --describe --group g"])
def test_a_command_takes_at_most_8_ms_of_processor_time(node, command):
    """A command takes about 2 ms. Other load on the machine can only add to that, so the test uses the minimum of 20 runs."""
    def processor_seconds():
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        node.weir(command)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

    node.weir("topics --create --topic t")
    node.weir("consumer-groups --reset-offsets --group g --topic t --to-earliest --execute")
    assert min(processor_seconds() for _ in range(20)) <= 0.008
