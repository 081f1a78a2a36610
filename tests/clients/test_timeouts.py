"""What the manual says about a call of librdkafka that ignores its timeout. python/offsets_confluent.py makes the call."""
import pytest

from clients import toolchain
from harness import clients
from harness.process import Process


@pytest.mark.soak
def test_send_offsets_waits_for_the_socket_timeout(program, tmp_path):
    """If its coordinator is silent, send_offsets_to_transaction() returns after socket.timeout.ms, whatever its own timeout is. If this
    fails for a new version of librdkafka, correct the manual."""
    node = program.node(tmp_path / "node", ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"]).start()
    clients.create_topic(node, "t")
    go = tmp_path / "go"

    def start(name, python, *settings):
        return Process(tmp_path / name, [*python("offsets_confluent.py"), node.bootstrap, name, go, *settings], only_stdout=True).start()

    versions = {"debian": toolchain.debian_python, "pypi": toolchain.pypi_python}
    default = [start(name, python) for name, python in versions.items()]
    short = [start(f"{name}-short", python, "socket.timeout.ms=5000") for name, python in versions.items()]
    for client in default + short:
        client.wait_for_output("ready")
    node.pause()
    go.touch()
    for client in short:
        client.wait()
    assert all(client.alive() for client in default)
    for client in default:
        client.wait()
    for client in short + default:
        print(client.dir.name, client.output())
        assert "_TIMED_OUT" in client.output()
    node.kill()
