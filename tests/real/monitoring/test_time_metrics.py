"""A known delay shows in the metric that is meant for it. Other work can only add time, so the delay gives only a lower bound."""
import contextlib
import re
import socket
import ssl
import struct
import time
from pathlib import Path

import pytest

from harness import clients, wire
from harness.certificates import Authority
from harness.node import Node
from harness.process import run
from harness.wait import until
from real import messages
from real.monitored import MonitoredCluster, add_tls_listeners, http_get, open_hanging_transaction, serve_metrics

DELAY, HOUR_MS, OFFSET_COMMIT, GZIP = 0.3, 3600000, 8, 1
AGE = "weir_oldest_transaction_age_seconds"
RECORD = wire.record(0, b"a record")


def scrape(node):
    return {name: float(value) for name, value in re.findall(r"^(weir_.*) (\S+)$", http_get(node.metrics_port, "/metrics"), re.M)}


def phases(node, api, requests=1):
    """Phase -> seconds, once that many requests are counted. Checks that they add up."""
    found = until(f"{api} is counted", lambda: (m := scrape(node)).get(f'weir_requests_total{{api="{api}"}}', 0) >= requests and m)
    times = {name.split('"')[3]: v for name, v in found.items() if name.startswith(f'weir_request_phase_seconds_total{{api="{api}"')}
    assert sum(times.values()) == pytest.approx(found[f'weir_request_duration_seconds_sum{{api="{api}"}}'])
    return times


def check_delay(node, api, phase, requests=1):
    times = phases(node, api, requests)
    assert times[phase] >= DELAY / 2, times
    return times


@contextlib.contextmanager
def paused(*nodes):
    for node in nodes:
        node.pause()
        until("all its threads have stopped", lambda: all(") T " in s.read_text() for s in Path(f"/proc/{node.pid}/task").glob("*/stat")))
    yield
    time.sleep(DELAY)
    for node in nodes:
        node.resume()


def connect(node):
    connection = wire.Connection(node.bootstrap)
    connection.exchange(wire.request(wire.API_VERSIONS, 0, b""))
    return connection


@pytest.fixture
def node(tmp_path):
    node = serve_metrics(Node(tmp_path, ["num.serving.threads=2", "transaction.partition.verification.enable=false"])).start()
    clients.create_topic(node, "t")
    return node


def test_the_wait_in_the_socket_of_a_busy_node_is_queue_time(node):
    with connect(node) as c:
        began = time.monotonic()
        with paused(node):
            c.send(wire.produce("t", wire.batch(RECORD)))
        c.response()
        c.exchange(wire.request(wire.API_VERSIONS, 0, b""))
        took = time.monotonic() - began
    assert sum(check_delay(node, "Produce", "queue").values()) <= took


def test_a_long_poll_is_idle_and_responses_queue_behind_it(node):
    with connect(node) as c:
        c.exchange(wire.fetch("t", wait=int(DELAY * 3000)) + wire.produce("unknown", wire.batch(RECORD)))
        c.response()
    check_delay(node, "FetchConsumer", "idle")
    check_delay(node, "Produce", "response_queue")


def test_a_client_that_reads_slowly_causes_send_time(node):
    with connect(node) as c:
        for _ in range(20):
            c.exchange(wire.produce("t", wire.batch(wire.record(0, bytes(1000000)))))
        c.send(wire.fetch("t", most=30 << 20))
        c.sock.recv(1, socket.MSG_PEEK)
        time.sleep(DELAY)
        c.response()
    assert check_delay(node, "FetchConsumer", "send")["idle"] == 0


@pytest.mark.soak
def test_a_quota_causes_throttle_time_and_no_queue_time(node):
    node.weir("configs --alter --entity-type clients --entity-default --add-config producer_byte_rate=50000")
    with connect(node) as c:
        responses = [c.exchange(wire.produce("t", wire.batch(wire.record(0, bytes(size))))) for size in (650000, 1)]
    told = sum(struct.unpack(">i", response[-4:])[0] for response in responses) / 1000
    assert sum(phases(node, "Produce", 2).values()) < told / 4
    assert scrape(node)['weir_request_throttle_seconds_total{api="Produce"}'] == pytest.approx(told)


def test_pauses_that_overlap_count_once_as_throttle_time(node):
    """The requests are in flight together, and each response tells the client to pause."""
    node.weir("configs --alter --entity-type clients --entity-default --add-config producer_byte_rate=1")
    began = time.monotonic()
    with connect(node) as c:
        c.send(wire.produce("t", wire.batch(RECORD)) * 5)
        longest = max(struct.unpack(">i", c.response()[-4:])[0] for _ in range(5)) / 1000
    phases(node, "Produce", 5)
    assert 0 < longest <= scrape(node)['weir_request_throttle_seconds_total{api="Produce"}'] <= longest + time.monotonic() - began


@pytest.mark.soak
def test_the_wait_behind_a_clients_own_request_is_no_queue_time(node):
    """A connection isn't read while its batch is unpacked. If that counted, any client could fire WeirRequestsQueue."""
    records = wire.compress(GZIP, b"".join(wire.record(i, bytes(500000)) for i in range(200)))
    with connect(node) as c:
        c.exchange(wire.produce("t", wire.batch(records, GZIP, 200)) + wire.fetch("t"))
        c.response()
    assert phases(node, "FetchConsumer")["queue"] < phases(node, "Produce")["local"] / 2


@pytest.mark.soak
def test_the_wait_for_other_nodes_is_remote_time(tmp_path):
    """For acks=all, for a coordinator's records, and for a request that is forwarded to the controller."""
    cluster = MonitoredCluster(tmp_path)
    for each in cluster.nodes:
        each.settings.append("num.serving.threads=3")
    cluster.start()
    first, *others = sorted(cluster.nodes, key=lambda each: scrape(each)["weir_controller_active"])
    for topic in ("t", "__consumer_offsets"):
        others[0].weir("topics --create", "--topic", topic, "--replica-assignment", ":".join(str(each.id) for each in (first, *others)))
        clients.wait_known(cluster, topic)
    one = struct.pack(">i", 1)
    commit = wire.text("g") + struct.pack(">ihq", -1, 0, -1) + one + wire.text("t") + one + struct.pack(">iqh", 0, 1, 0)
    requests = {"Produce": wire.produce("t", wire.batch(RECORD)), "OffsetCommit": wire.request(OFFSET_COMMIT, 2, commit),
                "CreateTopics": wire.request(wire.CREATE_TOPICS, 2, one + wire.text("new") + struct.pack(">ihiiib", 1, 1, 0, 0, 30000, 0))}
    with connect(first) as c:
        until("the coordinator is loaded", lambda: c.exchange(requests["OffsetCommit"])[-2:] == b"\0\0")
        for api, request in requests.items():
            with paused(*others):
                c.send(request)
            c.response()
            until(f"{api} has waited", lambda: phases(first, api)["remote"] >= DELAY / 2, state=lambda: phases(first, api))
            assert check_delay(first, api, "remote")["idle"] == 0
    assert check_delay(first, "FetchFollower", "idle")["remote"] == 0


@pytest.mark.parametrize("skew_ms", [HOUR_MS // 2, -HOUR_MS])
def test_a_hanging_transaction_ages_whatever_its_timestamps_say(node, skew_ms):
    """No coordinator knows it. It is still shown after a restart, until it is aborted."""
    began = time.time()
    open_hanging_transaction(node, "t", int(began * 1000) + skew_ms)
    assert until("it has an age", lambda: scrape(node)[AGE]) <= time.time() - began + 0.001
    node.stop()
    with connect(node.start()) as c:
        until("it has an age again", lambda: c.exchange(wire.fetch("t")) and scrape(node)[AGE] > 0)
    node.weir("transactions abort --topic t --partition 0 --start-offset 0")
    until("it has ended", lambda: scrape(node)[AGE] == 0)


def test_each_listener_shows_the_first_expiry_of_its_present_chain(tmp_path):
    """The renewed certificate outlives its authority, which is only in the trust store."""
    def expiry(file):
        return ssl.cert_time_to_seconds(run("openssl", "x509", "-noout", "-enddate", "-in", file).stdout.strip().partition("=")[2])

    def shown():
        return {name.split('"')[1]: value for name, value in scrape(node).items() if name.startswith("weir_certificate_expiry")}

    authority, node = Authority(tmp_path / "authority"), serve_metrics(Node(tmp_path / "node"))
    short, expired, renewed = authority.issue("short", days=1), authority.issue("expired", days=-1), authority.issue("renewed", days=90)
    add_tls_listeners(node, authority, A=short, B=expired).start()
    assert shown() == {"A": expiry(short), "B": expiry(expired)}
    assert scrape(node)['weir_truststore_expiry_time_seconds{listener="A"}'] == expiry(authority.file)
    node.weir(f"configs --alter --entity-type brokers --entity-name 1 --add-config listener.name.b.ssl.keystore.location={renewed}")
    until("the new one is shown", lambda: shown() == {"A": expiry(short), "B": expiry(authority.file)}, state=shown)


def test_an_error_in_the_list_of_a_response_is_counted(node):
    with connect(node) as c:
        c.exchange(messages.frame("Metadata", 4, dict(Topics=[dict(Name="missing")], AllowAutoTopicCreation=False)))
    until("it is counted", lambda: scrape(node).get('weir_request_errors_total{api="Metadata",error="UNKNOWN_TOPIC_OR_PARTITION"}'))
