"""A flood of large pushes of client metrics."""
import gzip
import re
import socket
import struct

import pytest

from harness.process import run
from harness.wait import until
from real import messages
from real.monitored import http_get, serve_metrics
from real.sweep_world import CLIENT_METRICS, new_cluster

POINTS, POINTS_MAX, GZIP = 10100, 10000, 1


def field(number, body):
    return bytes([number << 3 | 2, len(body)]) + body


def gauge(n):
    """Many of these names become the same in Prometheus, and the label needs escaping."""
    point = b"\x31" + struct.pack("<q", n) + field(7, field(1, b"key") + field(2, field(1, bytes([n % 256]))))
    return field(1, field(2, field(2, field(1, b"x%c" % (n // 256)) + field(5, field(1, point)))))


@pytest.mark.asan
@pytest.mark.needs("promtool")
def test_the_page_stays_valid_and_the_node_stops_cleanly(tmp_path):
    """The page has no invalid line and no series twice. The node stops cleanly while pushes wait, also those of closed connections."""
    node, payload = serve_metrics(new_cluster(tmp_path, 1).nodes[0]).start(), gzip.compress(b"".join(map(gauge, range(POINTS))))
    first, *others = clients = [messages.Client(node.bootstrap, "admin") for _ in range(20)]
    subscription = dict(ResourceType=CLIENT_METRICS, ResourceName="all", Configs=[dict(Name="metrics", Value="*")])
    assert not messages.errors(first.call("IncrementalAlterConfigs", 0, Resources=[subscription]))
    until("the broker has the subscription", lambda: first.call("GetTelemetrySubscriptions", 0)["RequestedMetrics"])
    pushes = {}
    for client in clients:
        given = client.call("GetTelemetrySubscriptions", 0)
        pushes[client] = dict(ClientInstanceId=given["ClientInstanceId"], SubscriptionId=given["SubscriptionId"], CompressionType=GZIP,
                              Metrics=payload)
    assert not messages.errors(first.call("PushTelemetry", 0, **pushes[first]))
    page = http_get(node.metrics_port, "/metrics/clients")
    series = re.findall(r"(?m)^kafka_client_.*}", page)
    assert len(series) == len(set(series)) == 256
    run("promtool", "check", "metrics", input="# HELP kafka_client_x_ promtool wants a text.\n" + page)
    assert f"\nweir_telemetry_dropped_samples_total {POINTS - POINTS_MAX}\n" in http_get(node.metrics_port, "/metrics")

    for client in others:
        client.send(messages.frame("PushTelemetry", 0, pushes[client]) * 2)
    others[0].response()
    for client in others[::2]:
        client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.close()
    node.stop()
