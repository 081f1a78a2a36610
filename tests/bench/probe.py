"""Requests so simple that only the broker's time counts: Metadata version 1 and Produce version 3 over a bare socket."""
import socket
import struct
import time


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def text(s):
    return struct.pack(">h", len(s)) + s.encode()


def request(key, version, body):
    out = struct.pack(">hhi", key, version, 1) + text("probe") + body
    return struct.pack(">i", len(out)) + out


def batch(value):
    record = b"\0\0\0\x01" + bytes([2 * len(value)]) + value + b"\0"
    records = bytes([2 * len(record)]) + record
    now = int(time.time() * 1000)
    tail = struct.pack(">hiqqqhii", 0, 0, now, now, -1, -1, -1, 1) + records
    return struct.pack(">qiibI", 0, 9 + len(tail), -1, 2, crc32c(tail)) + tail


def exchange(port, message, timeout=30):
    """Sends a request, and returns the response without its length and correlation id, or None if there is no response."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=timeout) as s:
            s.sendall(message)
            got = b""
            while len(got) < 4 or len(got) < 4 + struct.unpack(">i", got[:4])[0]:
                more = s.recv(1 << 20)
                if not more:
                    return None
                got += more
            return got[8:]
    except OSError:
        return None


METADATA_BROKERS = request(3, 1, struct.pack(">i", 0)) # no topics


def serves_metadata(port):
    """True if the broker lists itself in its Metadata response."""
    out = exchange(port, METADATA_BROKERS)
    return out is not None and struct.unpack(">i", out[:4])[0] > 0


def produced(port, topic, partition=0):
    """True if one record was acknowledged."""
    records = batch(b"probe")
    body = struct.pack(">hhii", -1, 1, 30000, 1) + text(topic) + struct.pack(">iii", 1, partition, len(records)) + records
    out = exchange(port, request(0, 3, body))
    if out is None:
        return False
    at = 4 + 2 + len(topic) + 4 + 4
    return struct.unpack_from(">h", out, at)[0] == 0


def seconds_until(what, limit=300, step=0.001):
    """Measures how long it takes until what() is true, with a resolution of `step` seconds or of 1 %, so that asking costs little."""
    start = time.monotonic()
    while not what():
        if time.monotonic() - start > limit:
            raise RuntimeError(f"{what} wasn't true after {limit} s")
        time.sleep(max(step, (time.monotonic() - start) / 100))
    return time.monotonic() - start
