"""A fake broker that sends librdkafka invalid topic names, and rejects its group requests."""
import struct

from harness.wire import API_VERSIONS, METADATA
from tools.frame_server import FrameServer, api_key

FIND_COORDINATOR = 10
INVALID_REQUEST = 42


def text(s):
    return struct.pack(">h", len(s)) + s


def array(items):
    return struct.pack(">i", len(items)) + b"".join(items)


class HostileBroker(FrameServer):
    """Lists these topics, whichever topic is requested. Each has one partition without a leader."""

    def __init__(self, topics):
        self.topics = topics
        super().__init__()

    def responses(self, requests):
        for request in requests:
            yield request[4:8] + self.body(api_key(request))

    def body(self, key):
        if key == API_VERSIONS:  # version 3; each API up to FindCoordinator and those of groups, in version 0 to 1 or 2
            apis = [struct.pack(">hhhb", api, 0, 1 if api == METADATA else 2, 0) for api in range(15)]
            return struct.pack(">hb", 0, len(apis) + 1) + b"".join(apis) + struct.pack(">ib", 0, 0)
        if key == FIND_COORDINATOR:
            return struct.pack(">ih", 0, INVALID_REQUEST) + text(b"no \x1b[2J") + struct.pack(">ihi", -1, 0, -1)
        broker = struct.pack(">i", 1) + text(b"127.0.0.1") + struct.pack(">ih", self.port, -1)
        topics = [b"\0\0" + text(name) + b"\0" + array([struct.pack(">hiiii", 0, 0, -1, 0, 0)]) for name in self.topics]
        return array([broker]) + struct.pack(">i", 1) + array(topics)
