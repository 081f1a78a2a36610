"""Minimal consumer group members for both protocols, over bare sockets. They are so cheap that only the broker's time counts."""
import socket
import struct
import time

import probe
from probe import text

FIND, COMMIT, JOIN, HEARTBEAT, SYNC, CONSUMER_HEARTBEAT = 10, 8, 11, 12, 14, 68
REBALANCE_IN_PROGRESS = struct.pack(">h", 27)
TOPIC = "read"


def texts(data, n):
    """The next n strings, and the position after them."""
    out = []
    for _ in range(n):
        size = max(struct.unpack_from(">h", data)[0], 0)
        out.append(data[2:2 + size].decode())
        data = data[2 + size:]
    return out, data


class Member:
    def __init__(self, port, group):
        self.group, self.id, self.generation, self.leads = group, "", -1, False
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file = self.socket.makefile("rb")

    def send(self, key, version, body):
        self.socket.sendall(probe.request(key, version, text(self.group) + body))

    def read_response(self):
        size = struct.unpack(">i", self.file.read(4))[0]
        return self.file.read(size)[4:]

    def join(self):
        self.send(JOIN, 2, struct.pack(">ii", 30000, 60000) + text(self.id) + text("consumer") + struct.pack(">i", 1) +
                  text("range") + struct.pack(">i", 0))

    def joined(self):
        out = self.read_response()
        error, self.generation = struct.unpack_from(">hi", out, 4)
        if not error:
            (_, leader, self.id), _ = texts(out[10:], 3)
            self.leads = leader == self.id
        return error

    def sync(self, members):
        give = members if self.leads else []
        self.send(SYNC, 1, struct.pack(">i", self.generation) + text(self.id) + struct.pack(">i", len(give)) +
                  b"".join(text(m.id) + struct.pack(">i", 4) + b"some" for m in give))

    def heartbeat(self, error=b"\0\0"):
        self.send(HEARTBEAT, 1, struct.pack(">i", self.generation) + text(self.id))
        got = self.read_response()[4:6]
        if got != error:
            check(got)
        return got == error

    def send_commit(self, offset):
        self.send(COMMIT, 2, struct.pack(">i", self.generation) + text(self.id) + struct.pack(">qi", -1, 1) + text(TOPIC) +
                  struct.pack(">iiq", 1, 0, offset) + text(""))

    def commit(self, offset):
        self.send_commit(offset)
        check(self.read_response()[-2:])


def heartbeats(members):
    """One heartbeat of each member, all at once."""
    for m in members:
        m.send(HEARTBEAT, 1, struct.pack(">i", m.generation) + text(m.id))
    for m in members:
        check(m.read_response()[4:6])


def commits(members):
    """One commit of each member, all at once."""
    for m in members:
        m.send_commit(1)
    for m in members:
        check(m.read_response()[-2:])


def check(error):
    if error != b"\0\0":
        raise RuntimeError(f"error {struct.unpack('>h', error)[0]}")


def coordinator_is_ready(port, group):
    found = probe.exchange(port, probe.request(FIND, 0, text(group)))
    if not found or found[:2] != b"\0\0":
        return False
    m = Member(port, group)
    m.send(HEARTBEAT, 1, struct.pack(">i", 0) + text("nobody"))
    return struct.unpack_from(">h", m.read_response(), 4)[0] == 25 # UNKNOWN_MEMBER_ID


def finish(members):
    """After all have sent JoinGroup, gives each its assignment."""
    for m in members:
        if m.joined():
            raise RuntimeError("a member couldn't join")
    for m in members:
        m.sync(members)
    for m in members:
        check(m.read_response()[4:6])


def rebalance(members):
    """Seconds until each member has a new assignment. The first member leads, because a member that joins before it would get the old
    generation."""
    at = time.monotonic()
    members[0].join()
    while not members[1].heartbeat(REBALANCE_IN_PROGRESS):
        pass
    for m in members[1:]:
        m.join()
    finish(members)
    return time.monotonic() - at


def settled(port, n):
    """Starts a new group, and returns its members."""
    probe.seconds_until(lambda: coordinator_is_ready(port, "g"), limit=60, step=0.1)
    group = [Member(port, "g") for _ in range(n)]
    group[0].join()
    finish(group[:1])
    for m in group[1:]:
        m.join()
    time.sleep(1) # the group waits for the first member, and so also for the members that join before it
    group[0].join()
    finish(group)
    return group


# ---- the new protocol ----


def compact(s):
    return bytes([len(s) + 1]) + s.encode()


def varint(data, at):
    value = shift = 0
    while True:
        byte = data[at]
        value, shift, at = value | (byte & 127) << shift, shift + 7, at + 1
        if byte < 128:
            return value, at


def varint_bytes(n):
    out = b""
    while n > 127:
        out, n = out + bytes([n & 127 | 128]), n >> 7
    return out + bytes([n])


class Consumer:
    """A member that subscribes to one topic. Members may share a socket, because no response waits for other members."""

    def __init__(self, file, group, name, topic):
        self.file, self.group, self.id, self.topic = file, group, name, topic
        self.epoch, self.topic_id, self.owns, self.due = 0, bytes(16), [], 0

    def heartbeat(self):
        """Sends a full heartbeat, so that the response has the assignment. Returns true if it has changed."""
        owned = b"\1"
        if self.owns:
            owned = b"\2" + self.topic_id + varint_bytes(len(self.owns) + 1) + struct.pack(f">{len(self.owns)}i", *self.owns) + b"\0"
        body = compact(self.group) + compact(self.id) + struct.pack(">i", self.epoch) + b"\0\0" + struct.pack(">i", 60000) + \
            b"\2" + compact(self.topic) + b"\0" + owned + b"\0"
        self.file.write(probe.request(CONSUMER_HEARTBEAT, 0, b"\0" + body))
        self.file.flush()
        out = self.file.read(struct.unpack(">i", self.file.read(4))[0])
        check(out[9:11])
        message, at = varint(out, 11)
        size, at = varint(out, at + max(message - 1, 0))
        self.epoch, interval, given = struct.unpack_from(">iib", out, at + max(size - 1, 0))
        self.due = time.monotonic() + interval / 1000
        assert given == 1
        topics, at = varint(out, at + max(size - 1, 0) + 9)
        before, self.owns = self.owns, []
        if topics > 1:
            self.topic_id = out[at:at + 16]
            n, at = varint(out, at + 16)
            self.owns = list(struct.unpack_from(f">{n - 1}i", out, at))
        return self.owns != before


def settle(port, group, topic, count):
    """Seconds from the join of the last of `count` members until each has one of as many partitions."""
    members = [Consumer(connection(port), group, f"m{i}", topic) for i in range(count)]
    for m in members:
        m.heartbeat()
    joined = time.monotonic()
    while {tuple(m.owns[1:]) for m in members} != {()} or len({p for m in members for p in m.owns}) < count:
        m = min(members, key=lambda m: m.due)
        time.sleep(max(0, m.due - time.monotonic()))
        while m.heartbeat():  # a member acknowledges each change of its assignment at once
            pass
    return time.monotonic() - joined


def connection(port):
    s = socket.create_connection(("127.0.0.1", port), timeout=60)
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return s.makefile("rwb")
