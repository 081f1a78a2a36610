"""Malicious and broken clients. Whatever they send, the node keeps running, uses little memory, and serves other clients."""
import resource
import struct
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import pytest

from harness import VARIANT, clients, wire
from harness.process import run
from harness.wait import until
from real.random_requests import random_requests, seeded_random, send_and_close, with_changed_bytes
from real.single_records import fetch_without_reading, produce_megabytes

CODECS = {"gzip": 1, "snappy": 2, "lz4": 3, "zstd": 4}
MB = 1 << 20


@pytest.fixture
def rng():
    return seeded_random()


@pytest.fixture
def connect(node):
    """Opens a connection that stays open until the end of the test."""
    with ExitStack() as connections:
        yield lambda: connections.enter_context(wire.Connection(node.bootstrap))


def exchange(node, frame):
    """Sends the frame on a new connection and returns the response, or None if the node closes the connection."""
    with suppress(ConnectionError), wire.Connection(node.bootstrap) as connection:
        return connection.exchange(frame)


def exchange_in_parallel(node, frame, count):
    """Sends the frame on several connections, and checks that other clients are served meanwhile. Returns the results of each."""
    with ThreadPoolExecutor(count) as threads:
        jobs = [threads.submit(exchange, node, frame) for _ in range(count)]
        until("each request has ended", lambda: wire.check_serves(node) or all(job.done() for job in jobs))
    return [job.result() for job in jobs]


def check_peak_memory(node, before, most):
    if VARIANT == "opt":
        assert node.memory("VmHWM") - before < most


@pytest.mark.asan
def test_invalid_frames(node, rng):
    """The node survives random and truncated frames, frames with wrong lengths, and unknown APIs and versions."""
    for length in (0, -1, 1, 4, 9, 10, 13, 2**31 - 1, -2**31, 100 * MB, 100 * MB + 1):
        send_and_close(node.bootstrap, struct.pack(">i", length), 0.02)
        send_and_close(node.bootstrap, struct.pack(">i", length) + rng.randbytes(40), 0.02)
    for _ in range(150):
        body = rng.randbytes(rng.choice((8, 10, 14, 30, 200, 5000)))
        send_and_close(node.bootstrap, struct.pack(">i", len(body)) + body, 0.005)
        send_and_close(node.bootstrap, rng.randbytes(rng.randrange(1, 300)), 0.005)
    for key in (*range(93), 0x7000, 0x7001, -1, -32768, 32767):
        for version in (-1, 0, 1, 99, 32767):
            send_and_close(node.bootstrap, wire.request(key, version, rng.randbytes(rng.randrange(60)), flexible=rng.random() < 0.5), 0.002)
    for valid in (wire.produce("t", wire.batch(wire.record(0, b"x"))), wire.fetch("t"), wire.request(wire.METADATA, 1, bytes(4))):
        for end in range(0, len(valid), 3):
            send_and_close(node.bootstrap, valid[:end], 0.001)
            send_and_close(node.bootstrap, struct.pack(">i", max(end - 4, 0)) + valid[4:end], 0.001)
    wire.check_serves(node)


@pytest.mark.asan
def test_random_requests(node, rng):
    """The node survives well-formed requests with random contents, of every API in every version, and copies with a few changed bytes."""
    requests = list(random_requests(rng))
    assert len(requests) > 250
    for frames in requests:
        send_and_close(node.bootstrap, frames, 0.004)
    wire.check_serves(node)


@pytest.mark.basic
@pytest.mark.asan
@pytest.mark.tsan
@pytest.mark.needs("kcat")
def test_invalid_batches_are_not_stored(node, rng):
    """A batch whose header doesn't match its contents is refused, with each codec. Whatever is stored has a correct CRC."""
    for topic in ("checked", "unchecked"):
        clients.create_topic(node, topic, 3)
    one = wire.record(0, b"value")
    two = one + wire.record(1, b"another")
    invalid = {
        "a wrong CRC": wire.batch(one, crc=1),
        "a count that is too high": wire.batch(one, count=2),
        "a count that is too low": wire.batch(two, count=1),
        "a count of 2^31-1": wire.batch(one, count=2**31 - 1),
        "a count of -1": wire.batch(one, count=-1),
        "no records": wire.batch(b"", count=0, last=-1),
        "a wrong last offset": wire.batch(one, last=7),
        "magic 3": wire.batch(one, magic=3),
        "a length that is too high": wire.batch(one, length=2**31 - 1),
        "a length that is too low": wire.batch(one, length=10),
        "a length of -1": wire.batch(one, length=-1),
        "no bytes": b"",
        "half a header": wire.batch(one)[:30],
        "half a record": wire.batch(one[:-3]),
        "a record of 2^31-1 bytes": wire.batch(wire.varint(2**31 - 1) + one[1:]),
        "two batches": wire.batch(one) + wire.batch(one),
        "codec 5": wire.batch(one, codec=5),
        "codec 7": wire.batch(one, codec=7),
        "a control batch": wire.batch(one, codec=0x20),
        "bytes after the last record": wire.batch(one + b"xyz"),
    }
    for name, codec in CODECS.items():
        compressed = wire.compress(codec, two)
        assert wire.produce_error(exchange(node, wire.produce("checked", wire.batch(compressed, codec, 2))))[0] == 0, name
        invalid |= {f"{name}: random bytes": wire.batch(rng.randbytes(200), codec),
                    f"{name}: truncated": wire.batch(compressed[:-4], codec, 2),
                    f"{name}: a wrong count": wire.batch(compressed, codec, 3),
                    f"{name}: empty": wire.batch(b"", codec)}
        for _ in range(30):
            changed = bytearray(compressed)
            changed[rng.randrange(len(changed))] ^= 1 << rng.randrange(8)
            exchange(node, wire.produce("unchecked", wire.batch(bytes(changed), codec, 2)))
    for what, batch in invalid.items():
        response = exchange(node, wire.produce("checked", batch))
        assert response is None or wire.produce_error(response)[0] != 0, what

    valid = wire.produce("checked", wire.batch(two, count=2)), wire.fetch("checked")
    for _ in range(300):
        send_and_close(node.bootstrap, with_changed_bytes(rng, rng.choice(valid), first=4), 0.003)
    wire.check_serves(node)
    stored = run("kcat", "-b", node.bootstrap, "-C", "-t", "checked", "-o", "beginning", "-e", "-q", "-X", "check.crcs=true").stdout
    assert stored.count("value\nanother\n") >= len(CODECS)


@pytest.mark.parametrize("codec, megabytes", [("gzip", 300), ("snappy", 15), ("lz4", 200), ("zstd", 300)])
def test_decompression_bombs_take_limited_memory(node, codec, megabytes):
    """Small batches that decompress to huge sizes take limited memory, whether the topic stores them unchanged or recompresses them."""
    clients.create_topic(node, "unchanged", 3)
    clients.create_topic(node, "recompressed", 3, config={"compression.type": "lz4"})
    batch = wire.batch(wire.compress(CODECS[codec], wire.record(0, bytes(megabytes * MB))), CODECS[codec])
    assert len(batch) < MB
    before = node.reset_peak_memory()
    for topic in ("unchanged", "recompressed"):
        exchange_in_parallel(node, wire.produce(topic, batch), 3)
    check_peak_memory(node, before, 500 * MB)


@pytest.mark.no_sanitizer
def test_freed_memory_returns_to_the_kernel(node):
    """Threads keep the buffers of a large batch only for some seconds."""
    clients.create_topic(node, "large", 1, config={"compression.type": "lz4"})
    before = node.reset_peak_memory()
    batch = wire.batch(wire.compress(CODECS["gzip"], wire.record(0, bytes(2 * MB))), CODECS["gzip"])
    assert wire.produce_error(exchange(node, wire.produce("large", batch)))[0] == 0
    assert node.memory("VmHWM") - before > 2 * MB
    until("the memory is returned", lambda: node.memory() - before < MB, state=lambda: node.memory() - before)


def test_slow_clients_block_nobody(node, connect):
    """Connections that stall inside a frame's length prefix, or send a huge frame byte by byte, don't block other clients. If another
    request needs their memory, the node closes them."""
    for i in range(200):
        connect().send(bytes(i % 4))
    slow = [connect() for _ in range(12)]
    for connection in slow:
        connection.send(struct.pack(">ihh", 100 * MB, wire.PRODUCE, 7))
    for _ in range(20):
        for connection in slow:
            with suppress(ConnectionError):
                connection.send(b"x")
        wire.check_serves(node)
    connect().exchange(wire.produce("unknown", bytes(200000)))
    node.wait_for_output("closed a slow connection because others wait for memory")


@pytest.mark.tsan
def test_clients_that_never_read_take_limited_memory(node, connect):
    """60 clients fetch gigabytes and read nothing. Other clients are served meanwhile, and after the 60 disconnect."""
    clients.create_topic(node, "unread", 3)
    produce_megabytes(node, "unread", 20)
    before = node.reset_peak_memory()
    connections = [connect() for _ in range(60)]
    for connection in connections:
        fetch_without_reading(connection, "unread")
    for _ in range(10):
        wire.check_serves(node)
    check_peak_memory(node, before, 100 * MB)
    for connection in connections:
        connection.close()
    wire.check_serves(node)


def test_idle_connections_cost_little(node, connect):
    """Each of ten thousand idle connections takes less than 4 KB, and its descriptor is closed when the client disconnects."""
    count = min(10000, resource.getrlimit(resource.RLIMIT_NOFILE)[1] // 2 - 500)  # connections may take half of the descriptors
    before = node.reset_peak_memory()
    connections = [connect() for _ in range(count)]
    wire.check_serves(node)
    node.wait_until("it has accepted them all", lambda: node.open_files() >= count)
    check_peak_memory(node, before, count * 4096)
    for connection in connections:
        connection.close()
    node.wait_until("it has closed them", lambda: node.open_files() <= 300)


def test_huge_frames_share_one_budget(node):
    """24 clients each send a request of 60 MB at once. Each gets a response, although the node has only 384 MB for requests."""
    frame = wire.produce("unknown", bytes(60 * MB), acks=1)
    before = node.reset_peak_memory()
    assert all(exchange_in_parallel(node, frame, 24))
    check_peak_memory(node, before, 600 * MB)


def test_fetches_of_very_many_partitions_take_limited_memory(node):
    """Fetches of very many partitions queue for memory. A fetch with too many partitions is refused, and `weir status` reports that."""
    def fetch_of(count):
        head = struct.pack(">iiiibi", -1, 0, 1, 1, 0, 1) + wire.text("many") + struct.pack(">i", count)
        return wire.request(wire.FETCH, 4, head + struct.pack(">iqi", 0, 0, 1) * count)

    clients.create_topic(node, "many", 3)
    before = node.reset_peak_memory()
    assert exchange_in_parallel(node, fetch_of(3000000), 3) == [None] * 3
    assert all(exchange_in_parallel(node, fetch_of(40000), 10))
    check_peak_memory(node, before, 400 * MB)
    assert "a request was refused as too large on broker" in node.weir("status", code=None).stdout


def test_tls_on_a_plaintext_listener_is_named_in_the_log(node):
    """The first bytes of a TLS handshake aren't reported as the size of a request."""
    send_and_close(node.bootstrap, bytes.fromhex("1603010200") + bytes(512), 1)
    until("the log names TLS", lambda: "the client seems to use TLS" in node.output())


def test_invalid_client_id_is_repaired(node):
    """A member id begins with the client id, and is stored. Invalid UTF-8 is replaced in it, as in Kafka."""
    with wire.Connection(node.bootstrap) as c:
        def join():
            c.exchange(wire.request(wire.FIND_COORDINATOR, 0, wire.text("g")))
            response = c.exchange(wire.join_group("g", None, b"z\xfcrich"))
            return b"rich-" in response and response
        assert "z\ufffdrich-".encode() in until("the coordinator issues a member id", join)
