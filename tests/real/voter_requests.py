"""Requests for the controllers' listener: changes of the voters, and weir's own messages between voters."""
import struct

from harness import wire
from harness.node import CLUSTER_ID

ADD_VOTER, REMOVE_VOTER, UPDATE_VOTER, RAFT_HELLO, RAFT = 80, 81, 82, 0x7000, 0x7001


def varint(number):
    encoded = b""
    while number > 127:
        encoded += bytes([number & 127 | 128])
        number >>= 7
    return encoded + bytes([number])


def compact(data):
    """A string or bytes in a flexible version."""
    return varint(len(data) + 1) + (data.encode() if isinstance(data, str) else data)


def flexible_request(key, version, body):
    """A request in a flexible version whose body has no tagged fields."""
    return wire.request(key, version, body + b"\0", flexible=True)


def listeners(*endpoints):
    """Each endpoint is a name, a host and a port."""
    rows = [compact(name) + compact(host) + struct.pack(">Hx", port) for name, host, port in endpoints]
    return bytes([len(rows) + 1]) + b"".join(rows)


def add_voter(node_id, directory, endpoints, timeout_ms=20000, version=0):
    body = compact(CLUSTER_ID) + struct.pack(">ii", timeout_ms, node_id) + directory + endpoints
    return flexible_request(ADD_VOTER, version, body + (b"\0" if version >= 1 else b""))


def remove_voter(node_id, directory):
    return flexible_request(REMOVE_VOTER, 0, compact(CLUSTER_ID) + struct.pack(">i", node_id) + directory)


def update_voter(node_id, directory, endpoints, epoch, kraft_versions):
    body = compact(CLUSTER_ID) + struct.pack(">ii", epoch, node_id) + directory + endpoints + struct.pack(">hhx", *kraft_versions)
    return flexible_request(UPDATE_VOTER, 0, body)


def hello(sender_id, directory, receiver_id, cluster_id=CLUSTER_ID):
    """The first request on a connection between two controllers."""
    body = compact(cluster_id) + struct.pack(">i", sender_id) + directory * 2 + struct.pack(">iBH", receiver_id, 1, 0)
    return flexible_request(RAFT_HELLO, 0, body)


def protobuf(fields):
    """Encodes {number: value}. A value is an integer, bytes, or the fields of a nested message."""
    encoded = b""
    for number, value in fields.items():
        if isinstance(value, int):
            encoded += varint(number << 3) + varint(value % 2**64)
        else:
            data = protobuf(value) if isinstance(value, dict) else value
            encoded += varint(number << 3 | 2) + varint(len(data)) + data
    return encoded


def raft_message(epoch, sender, receiver, kind, fields):
    """A Message of proto/quorum.proto. `kind` is a number of its oneof, and `fields` is the value for it."""
    return flexible_request(RAFT, 0, compact(protobuf({1: epoch, 2: sender, 3: receiver, kind: fields})))
