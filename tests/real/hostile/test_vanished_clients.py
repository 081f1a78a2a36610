"""Clients that vanish without FIN or RST, as when a machine loses its power or its route."""
import time
from pathlib import Path

import pytest

from harness import clients, wire
from harness.cleanup import at_end
from harness.cluster import Cluster
from harness.network import Network
from harness.node import COMBINED
from harness.process import run
from real.single_records import fetch_without_reading, produce_megabytes

ESTABLISHED = "01"


def unsent_bytes(node):
    """For each established connection of the node: the port of its peer -> the bytes that the peer hasn't acknowledged."""
    rows = [line.split() for line in Path(f"/proc/{node.pid}/net/tcp").read_text().splitlines()[1:]]
    return {int(peer.split(":")[1], 16): int(queues.split(":")[0], 16) for _, own, peer, state, queues, *_ in rows
            if own.endswith(f":{node.port:04X}") and state == ESTABLISHED}


@pytest.mark.root
def test_connections_of_vanished_clients_are_closed(tmp_path):
    """The node drops the responses of vanished clients long before the kernel's timeout of 15 minutes. A short interruption closes no
    connection, and a live client that doesn't read stays connected."""
    cluster = Cluster(tmp_path, [COMBINED])
    Network(cluster)
    [node] = cluster.start().nodes
    clients.create_topic(node, "much")
    produce_megabytes(node, "much", 20)
    alive, *vanishing = connections = [wire.Connection(node.bootstrap) for _ in range(21)]
    for connection in connections:
        at_end(connection.close)
        connection.exchange(wire.request(wire.API_VERSIONS, 0, b""))  # now the node has accepted it
    descriptors, last_request = node.open_files(), time.monotonic()
    for connection in connections:
        fetch_without_reading(connection, "much")
    ports = {connection.sock.getsockname()[1] for connection in vanishing}
    node.wait_until("each connection has unsent responses", lambda: all(map(unsent_bytes(node).get, ports)))

    run("ip", "-batch", "-", input="".join(f"rule add ipproto tcp sport {port} blackhole\n" for port in ports))
    wire.check_serves(node)
    node.wait_until("it has closed their connections", lambda: not ports & set(unsent_bytes(node)))
    assert time.monotonic() - last_request > 20
    wire.check_serves(node)
    node.wait_until("it has closed their descriptors", lambda: node.open_files() <= descriptors - len(vanishing) + 2)
    assert len(alive.response()) > 1000 and alive.sock.getsockname()[1] in unsent_bytes(node)
    alive.close()
    node.stop()
