"""A server that stands in for a broker."""
import socket
import struct
import threading
from contextlib import suppress

from harness.cleanup import at_end
from harness.node import Brokers


class FrameServer(Brokers):
    """Listens until the end of the test. A subclass has responses(requests), a generator that runs once for each connection. It gets the
    requests and yields the responses, both without the size in front."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.bootstrap = f"127.0.0.1:{self.port}"
        at_end(self.listener.close)
        at_end(lambda: self.listener.shutdown(socket.SHUT_RDWR))  # this ends accept()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, connection):
        def requests():
            while len(size := stream.read(4)) == 4:
                yield stream.read(struct.unpack(">i", size)[0])

        with suppress(OSError), connection, connection.makefile("rb") as stream:
            for response in self.responses(requests()):
                connection.sendall(with_size(response))


def with_size(data):
    return struct.pack(">i", len(data)) + data


def api_key(request):
    return struct.unpack_from(">h", request)[0]
