"""What a node does when it reaches a limit of the machine, and what it reports to the operator."""
import socket
from contextlib import ExitStack

import pytest

from harness import clients, wire
from harness.disks import Tmpfs
from harness.node import Node
from real.single_records import batch_of, produce, read_values


def test_more_connections_than_descriptors(tmp_path):
    """When clients open more connections than there are descriptors, the log directories stay online and existing connections work, even
    for partitions whose files aren't open yet. New connections are accepted once descriptors are free."""
    partitions, soft_limit, hard_limit = 400, 256, 1024
    node = Node(tmp_path, ["log.segment.bytes=1048576"])
    node.prefix = ["prlimit", f"--nofile={soft_limit}:{hard_limit}"]
    node.start()
    for topic in ("old", "new"):
        clients.create_topic(node, topic, partitions)

    with wire.Connection(node.bootstrap) as connection, ExitStack() as idle_connections:
        def produce_and_fetch(topic, offset):
            for p in range(partitions):
                value = b"value %d" % p
                assert wire.produce_error(connection.exchange(wire.produce(topic, batch_of(value), partition=p))) == (0, offset)
                assert value in connection.exchange(wire.fetch(topic, offset, partition=p))

        produce_and_fetch("old", 0)
        descriptors = node.open_files()
        for _ in range(hard_limit + 100):
            idle = idle_connections.enter_context(socket.socket())
            idle.setblocking(False)
            idle.connect_ex((node.host, node.port))
        # Connections may take half of the descriptors. That is more than the soft limit, which the node must have raised.
        node.wait_until("it has accepted all that it can", lambda: node.open_files() > descriptors + hard_limit // 2 - 20)
        produce_and_fetch("old", 1)
        produce_and_fetch("new", 0)

    node.wait_until("it has closed the idle connections", lambda: node.open_files() < descriptors + 100)
    wire.check_serves(node)
    clients.create_topic(node, "afterwards", 3)
    for p in (0, partitions - 1):
        assert produce(node, "new", b"more", p) == (0, 1)
        assert read_values(node, "new", p) == [b"value %d" % p, b"more"]
    assert "offline" not in node.output()
    node.stop()


def output_of_failed_start(node):
    assert node.start(wait=False).wait() != 0
    assert not node.is_ready()
    return node.output()


def test_a_start_with_too_many_threads_names_the_setting(tmp_path):
    node = Node(tmp_path, ["num.serving.threads=100000"])
    assert "num.serving.threads=100000: it must be between 0 and 1000" in output_of_failed_start(node)


@pytest.mark.no_sanitizer  # the sanitizer needs descriptors of its own
@pytest.mark.parametrize("limit, messages", [
    (20, ["open files", "may have 20: raise the limit (ulimit -n"]),
    (4, ["can't start: could not create a descriptor for signals: Too many open files; raise"])])
def test_a_start_with_too_few_descriptors_says_to_raise_the_limit(tmp_path, limit, messages):
    node = Node(tmp_path)
    node.prefix = ["prlimit", f"--nofile={limit}"]
    output = output_of_failed_start(node)
    for message in messages:
        assert message in output


def test_a_start_on_a_port_in_use_names_the_address(tmp_path):
    node = Node(tmp_path)
    with socket.create_server((node.host, node.port)):
        assert f"PLAINTEXT://{node.bootstrap} could not be opened (in use elsewhere)" in output_of_failed_start(node)


@pytest.mark.root
def test_a_start_on_a_read_only_disk_names_the_directory(tmp_path):
    with Tmpfs(tmp_path / "disk", 16) as disk:
        node = Node(tmp_path, [f"log.dirs={disk.path}/data"])
        node.start().stop()
        assert disk.remount("ro")
        output = output_of_failed_start(node)
        assert f"{disk.path}/data" in output and "the file system is read-only" in output
