"""Limits of the machine: how a node behaves when it reaches them, and what it logs."""
import os
import socket
import time

import kill
import wire
from disk import put, values
from lost import refused
from node import Node
from room import Tmpfs
from wire import Raw

FILES, PARTITIONS = "256:1024", 400  # the soft limit is there to be raised


def knock(node):
    """Opens a connection that sends nothing, whether the node accepts it or not."""
    s = socket.socket()
    s.setblocking(False)
    s.connect_ex(("127.0.0.1", node.port))
    return s


def files(directory):
    """There are more connections than files may be open. The log directories stay online, existing connections work, also for partitions
    whose files aren't open yet, and new ones are accepted when there is room."""
    with Node(directory, files=FILES, settings=["log.segment.bytes=1048576"]) as node:
        kill.create(node, {"old": {}, "new": {}}, PARTITIONS)
        with Raw(node, 20) as c:
            def stored(topic, p):
                return wire.produce_error(c.ask(wire.produce(topic, wire.batch(wire.record(0, b"%d" % p)), partition=p)))

            for p in range(PARTITIONS):
                assert stored("old", p) == (0, 0), f"partition {p}"
            idle, slowest = [knock(node) for _ in range(1100)], 0
            try:
                time.sleep(1)
                most = node.fds()
                for topic, offset in (("old", 1), ("new", 0)):
                    for p in range(PARTITIONS):
                        began = time.monotonic()
                        assert stored(topic, p) == (0, offset), f"{topic}-{p}: {node.said()[-1500:]}"
                        assert b"%d" % p in c.ask(wire.fetch(topic, offset, partition=p)), f"{topic}-{p} isn't read"
                        slowest = max(slowest, time.monotonic() - began)
                        most = max(most, node.fds())
                assert most > 256, "the soft limit wasn't raised"
            finally:
                for s in idle:
                    s.close()
        began = time.monotonic()
        wire.well(node, 10)
        waited = time.monotonic() - began
        kill.create(node, {"afterwards": {}})
        for p in (0, PARTITIONS - 1):
            assert put(node, "new", b"more", p) == (0, 1) and values(node, "new", p) == [b"%d" % p, b"more"]
        assert "offline" not in node.said(), node.said()
        node.stop()
        return f"{most} descriptors at most, slowest produce and fetch {slowest * 1000:.0f} ms, served {waited * 1000:.0f} ms later"


def starts(directory):
    """If the node can't start, it says what is wrong, with the name of the setting, the address or the file system."""
    def said(*settings, files=None):
        return refused(Node(os.path.join(directory, "none"), settings=settings, files=files))

    assert "num.network.threads=100000: it must be between 1 and 1000" in said("num.network.threads=100000")
    few = said(files=20)
    assert "open files" in few and "may have 20: raise the limit (ulimit -n" in few, few
    assert "can't start: could not create a descriptor for signals: Too many open files; raise" in said(files=4)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        node = Node(os.path.join(directory, "taken"))
        node.port = taken.getsockname()[1]
        address = refused(node)
        assert f"PLAINTEXT://127.0.0.1:{node.port} could not be opened (in use elsewhere)" in address, address
    with Tmpfs(os.path.join(directory, "disk"), 16) as small, Node(directory, settings=[f"log.dirs={small.path}/data"]) as node:
        node.stop()
        assert small.remount("ro")
        disk = refused(node)
        assert f"{small.path}/data" in disk and "the file system is read-only" in disk, disk
