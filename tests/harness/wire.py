"""As much of Kafka's protocol as an attacker needs: frames, a record batch, and a few requests that show that a node works."""
import ctypes
import functools
import socket
import struct
import time
import zlib

from harness.wait import LIMIT

PRODUCE, FETCH, METADATA, FIND_COORDINATOR, JOIN_GROUP, API_VERSIONS, CREATE_TOPICS, DESCRIBE_QUORUM = 0, 1, 3, 10, 11, 18, 19, 55


@functools.cache
def library(name, function, result=ctypes.c_size_t):
    f = getattr(ctypes.CDLL(name), function)
    f.restype = result
    return f


def crc32c(data):
    return library("libisal.so.2", "crc32_iscsi", ctypes.c_uint32)(bytes(data), len(data), -1) ^ 0xFFFFFFFF


def varint(n):
    n, out = (n << 1) ^ (n >> 63), b""
    while n > 127:
        out += bytes([n & 127 | 128])
        n >>= 7
    return out + bytes([n])


def record(delta, value, key=None):
    body = b"\0" + varint(0) + varint(delta) + (varint(len(key)) + key if key else varint(-1)) + varint(len(value)) + value + varint(0)
    return varint(len(body)) + body


def batch(records, codec=0, count=None, last=None, crc=None, length=None, magic=2, producer=(-1, -1, -1)):
    """records: the bytes after the number of records, compressed or not. None stands for the right value."""
    count = 1 if count is None else count
    last = count - 1 if last is None else last
    now = int(time.time() * 1000)
    tail = struct.pack(">hiqqqhii", codec, last, now, now, *producer, count) + records
    head = struct.pack(">ibI", 0, magic, crc32c(tail) if crc is None else crc)
    return struct.pack(">qi", 0, len(head + tail) if length is None else length) + head + tail


def text(s):
    if s is None:
        return struct.pack(">h", -1)
    data = s if isinstance(s, bytes) else s.encode()
    return struct.pack(">h", len(data)) + data


def request(key, version, body, correlation=1, flexible=False, client_id="bad day"):
    head = struct.pack(">hhi", key, version, correlation) + text(client_id) + (b"\0" if flexible else b"")
    return struct.pack(">i", len(head) + len(body)) + head + body


def produce(topic, data, acks=-1, partition=0, version=7):
    return request(PRODUCE, version, struct.pack(">hhi", -1, acks, 5000) + struct.pack(">i", 1) + text(topic) +
                   struct.pack(">iii", 1, partition, len(data)) + data)


def fetch(topic, offset=0, most=1 << 20, wait=0, partition=0):
    return request(FETCH, 4, struct.pack(">iiiib", -1, wait, 1, most, 0) + struct.pack(">i", 1) + text(topic) +
                   struct.pack(">iiqi", 1, partition, offset, most))


def join_group(group, instance, client_id):
    body = text(group) + struct.pack(">ii", 900000, 900000) + text("") + text(instance) + text("type")
    return request(JOIN_GROUP, 5, body + struct.pack(">i", 1) + text("protocol") + bytes(4), client_id=client_id)


def produce_error(response):
    """The error code and the base offset of the only partition in a response to produce()."""
    at = 4 + 4
    at += 2 + struct.unpack_from(">h", response, at)[0] + 4 + 4
    return struct.unpack_from(">hq", response, at)


class Connection:
    """A connection that sends any bytes."""

    def __init__(self, address, timeout=LIMIT):
        host, port = address.split(":")
        self.sock = socket.create_connection((host, int(port)), timeout=timeout)

    def send(self, data):
        self.sock.sendall(data)

    def read(self, n):
        out = bytearray()
        while len(out) < n:
            got = self.sock.recv(n - len(out))
            if not got:
                raise ConnectionError("closed")
            out += got
        return bytes(out)

    def response(self):
        return self.read(struct.unpack(">i", self.read(4))[0])

    def exchange(self, data):
        self.send(data)
        return self.response()

    def drain(self, seconds):
        """Reads until the other side closes the connection or sends nothing for this time."""
        self.sock.settimeout(seconds)
        try:
            while self.sock.recv(65536):
                pass
            return True
        except TimeoutError:
            return False
        except OSError:
            return True

    def close(self):
        self.sock.close()

    def __enter__(self):
        return self

    def __exit__(self, *ended):
        self.close()


def check_serves(node):
    """Fails unless the node responds to a new client."""
    assert node.alive(), "the node has ended"
    with Connection(node.bootstrap) as c:
        assert c.exchange(request(API_VERSIONS, 0, b""))[4:6] == b"\0\0"
        c.exchange(request(METADATA, 1, struct.pack(">i", 0)))


def compress(codec, data):
    """Compresses data. codec: 1 gzip, 2 snappy, 3 lz4, 4 zstd."""
    output = ctypes.create_string_buffer(len(data) + len(data) // 4 + 65536)
    n, size = ctypes.c_size_t(len(data)), ctypes.c_size_t(len(output))
    if codec == 1:
        c = zlib.compressobj(9, zlib.DEFLATED, 31)
        return c.compress(data) + c.flush()
    if codec == 2:
        assert library("libsnappy.so.1", "snappy_compress", ctypes.c_int)(data, n, output, ctypes.byref(size)) == 0
        return output.raw[:size.value]
    if codec == 3:
        independent = struct.pack("IIIIQIIiIIIII", 4, 1, *[0] * 11) + bytes(8)  # blocks of 64 KB, as Kafka requires
        made = library("liblz4.so.1", "LZ4F_compressFrame")(output, size, data, n, independent)
        return output.raw[:made]
    made = library("libzstd.so.1", "ZSTD_compress")(output, size, data, n, ctypes.c_int(9))
    return output.raw[:made]
