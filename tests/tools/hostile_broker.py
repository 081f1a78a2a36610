"""A broker that tells librdkafka of impossible topics, and refuses its group."""
import socket
import struct
import threading

METADATA, FIND_COORDINATOR, API_VERSIONS = 3, 10, 18
GROUP_AUTHORIZATION_FAILED = 30


def text(s):
    return struct.pack(">h", len(s)) + s


def array(items):
    return struct.pack(">i", len(items)) + b"".join(items)


class HostileBroker:
    """Runs inside a `with` block. topics: (name, numbers of its partitions), whichever topic is asked for. No partition has a leader."""

    def __init__(self, topics):
        self.topics = topics
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.at = f"127.0.0.1:{self.port}"

    def __enter__(self):
        threading.Thread(target=self.accept, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        try:
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()
        except OSError:
            pass

    def serve(self, connection):
        try:
            with connection, connection.makefile("rb") as stream:
                while len(head := stream.read(4)) == 4:
                    frame = stream.read(struct.unpack(">i", head)[0])
                    answer = frame[4:8] + self.answer(struct.unpack(">h", frame[:2])[0])
                    connection.sendall(struct.pack(">i", len(answer)) + answer)
        except OSError:
            pass

    def answer(self, key):
        if key == API_VERSIONS:  # version 3; each API up to FindCoordinator and those of groups, in version 0 to 1 or 2
            apis = [struct.pack(">hhhb", api, 0, 1 if api == METADATA else 2, 0) for api in range(15)]
            return struct.pack(">hb", 0, len(apis) + 1) + b"".join(apis) + struct.pack(">ib", 0, 0)
        if key == FIND_COORDINATOR:
            return struct.pack(">ih", 0, GROUP_AUTHORIZATION_FAILED) + text(b"no \x1b[2J") + struct.pack(">ihi", -1, 0, -1)
        broker = struct.pack(">i", 1) + text(b"127.0.0.1") + struct.pack(">ih", self.port, -1)
        topics = [b"\0\0" + text(name) + b"\0" + array([struct.pack(">hiiii", 0, n, -1, 0, 0) for n in numbers])
                  for name, numbers in self.topics]
        return array([broker]) + struct.pack(">i", 1) + array(topics)
