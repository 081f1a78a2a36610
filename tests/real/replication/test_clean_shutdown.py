"""After a clean shutdown the next start skips log recovery. After an unclean one it scans the logs."""
import re
import signal
import socket
import ssl

import pytest

from harness import clients, wire
from harness.certificates import Authority
from harness.cluster import Cluster
from harness.load import PARTITIONS, Load, end_and_check
from harness.node import BROKER, COMBINED, Node
from real.controllers import STEADY_LEADER, others
from real.messages import frame
from real.monitored import add_tls_listeners
from real.single_records import large_value, produce, read_values


def scan_lines(node):
    """The log lines about partitions scanned at this start, excluding the metadata log, which every start reads."""
    return [line for line in node.output().splitlines() if "scanned" in line and "__cluster_metadata" not in line]


@pytest.mark.basic
@pytest.mark.tsan
def test_signals_stop_a_node_under_load_cleanly(node):
    """After SIGTERM or SIGINT there is a clean-shutdown marker, the next start scans nothing, and no record is lost."""
    assert "power" not in node.output()  # a new directory must not be mistaken for a power failure
    clients.create_topic(node, "plain", PARTITIONS)
    clients.create_topic(node, "durable", PARTITIONS, config={"log.durable": "true"})
    loads = [Load(node, topic, f"{topic}-{idempotent}", idempotent).start()
             for topic in ("plain", "durable") for idempotent in (True, False)]
    marker = node.data / ".kafka_cleanshutdown"
    for how in (signal.SIGTERM, signal.SIGINT, signal.SIGTERM):
        for load in loads:
            load.wait_acked()
        assert not scan_lines(node) and not marker.exists()
        node.stop(how)
        assert marker.exists()
        assert "stopped" in node.output().splitlines()[-1]
        node.start()
    end_and_check(node, *loads[:2])
    end_and_check(node, *loads[2:])
    assert not scan_lines(node) and not marker.exists()


def test_a_reboot_causes_a_scan_unless_the_shutdown_was_clean(node):
    """After kill -9 and a reboot of the machine, the node scans all its partition logs, logs the reason, and loses no record."""
    clients.create_topic(node, "boot", 3, config={"log.durable": "true"})
    values = [large_value(offset) for offset in range(60)]
    for offset, value in enumerate(values):
        assert produce(node, "boot", value) == (0, offset)
    assert produce(node, "boot", b"other partition", 1) == (0, 0)

    def start_after_reboot():
        (node.data / "weir-boot-id").write_text("0" * 32)
        node.start()
        assert read_values(node, "boot") == values and read_values(node, "boot", 1) == [b"other partition"]

    node.kill()
    start_after_reboot()
    node.wait_for_output("every partition has been scanned")
    assert "power failure" in node.output()
    node.stop()
    start_after_reboot()
    assert "power failure" not in node.output() and not scan_lines(node)


@pytest.mark.asan
def test_a_stop_resets_a_connection_that_has_only_asked_for_versions(node):
    """franz-go retries after a reset. If such a connection ends in order, it suspects a missing login and fails its records."""
    with wire.Connection(node.bootstrap) as young, wire.Connection(node.bootstrap) as used:
        young.exchange(frame("ApiVersions", 0, {}))
        used.exchange(frame("Metadata", 1, {}))
        node.stop()
        assert used.sock.recv(1) == b""
        with pytest.raises(ConnectionResetError):
            young.sock.recv(1)
    node.start()


@pytest.mark.asan
def test_a_stop_resets_new_connections_over_tls_too(tmp_path):
    """That holds before and after the handshake. No close_notify comes first, which a client would take for an orderly end."""
    authority = Authority(tmp_path / "authority")
    node = add_tls_listeners(Node(tmp_path / "node"), authority, SECURE=authority.issue("node")).start()
    address = re.search(r"SECURE://([\d.:]+)", " ".join(node.settings))[1]
    tls = ssl.create_default_context(cafile=authority.file)
    with wire.Connection(address) as silent, wire.Connection(address) as young, wire.Connection(address) as used:
        for c in young, used:
            c.sock = tls.wrap_socket(c.sock, server_hostname=node.host)
        young.exchange(frame("ApiVersions", 0, {}))
        used.exchange(frame("Metadata", 1, {}))
        node.stop()
        while socket.socket.recv(used.sock, 100):  # reads below TLS, because the module ssl may hide a reset
            pass
        for c in silent, young:
            with pytest.raises(ConnectionResetError):
                socket.socket.recv(c.sock, 1)


def test_a_clean_stop_alarms_no_other_node(tmp_path):
    """While each node in turn stops and starts under load, the other nodes log no warning, and call nobody dead."""
    cluster = Cluster(tmp_path, (COMBINED, COMBINED, COMBINED, BROKER), [STEADY_LEADER]).start()
    clients.create_topic(cluster, "t", PARTITIONS, replicas=3)
    load = Load(cluster, "t", "load", True).start()
    active = cluster.wait_voters_caught_up()
    for stopped in (active, *others(cluster.nodes, active)):
        load.wait_acked()
        starts = {node: len(node.output()) for node in others(cluster.nodes, stopped)}
        stopped.stop()
        load.wait_acked()
        stopped.start()
        clients.wait_in_sync(cluster, "t")
        lines = [line for node, start in starts.items() for line in node.output()[start:].splitlines()]
        assert not [line for line in lines if re.search(r" (WARN|ERROR) |\bdead\b", line)]
    end_and_check(cluster, load)
