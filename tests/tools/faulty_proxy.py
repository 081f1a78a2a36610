"""A proxy between a client and a broker that behaves like a broken cluster. It loses, repeats, reorders or alters a batch of records, and
reports success to the client."""
import struct

from harness import wire
from tools.frame_server import FrameServer, api_key, with_size

FAULT_AT = 5  # the number of the batch that is damaged


def find_batch(request):
    """The position and the size of the record batch, which is recognised by its base offset 0, a plausible length, and magic 2."""
    at = request.find(bytes(8), 8)
    while at >= 0:
        length = struct.unpack_from(">i", request, at + 8)[0] if at + 61 < len(request) else -1
        if 49 <= length <= len(request) - at - 12 and request[at + 16] == 2:
            return at, 12 + length
        at = request.find(bytes(8), at + 1)
    raise ValueError("no record batch")


def without_producer_id(request, alter):
    """Removes the producer id, with which the broker would detect the fault. `alter` also changes a letter of the first value."""
    request = bytearray(request)
    at, size = find_batch(request)
    struct.pack_into(">qhi", request, at + 43, -1, -1, -1)
    if alter:
        request[at + 61 + 10] ^= 1
    struct.pack_into(">I", request, at + 17, wire.crc32c(request[at + 21:at + size]))
    return bytes(request)


class FaultyProxy(FrameServer):
    """`fault` is None, lost, duplicate, reordered or altered."""

    def __init__(self, node, fault):
        self.node, self.fault, self.batches = node, fault, 0
        self.delayed_request = self.last_response = self.last_record_count = None
        super().__init__()

    def responses(self, requests):
        """Handles one request after the other, which is enough because the client waits for the response of each partition anyway."""
        with wire.Connection(self.node.bootstrap) as broker:
            for request in requests:
                yield self.produce(broker, request) if api_key(request) == wire.PRODUCE else broker.exchange(with_size(request))

    def produce(self, broker, request):
        self.batches += 1
        fault = self.fault if self.batches == FAULT_AT else None
        request = without_producer_id(request, alter=fault == "altered")
        if fault in ("lost", "reordered"):
            self.delayed_request = request if fault == "reordered" else None
            return self.invent_response(request)
        self.last_response = broker.exchange(with_size(request))
        self.last_record_count = struct.unpack_from(">i", request, find_batch(request)[0] + 57)[0]
        if fault == "duplicate":
            broker.exchange(with_size(request))
        if self.delayed_request:
            broker.exchange(with_size(self.delayed_request))
            self.delayed_request = None
        return self.last_response

    def invent_response(self, request):
        """Derives the response from the last one, as if this batch had been stored behind that batch."""
        response = bytearray(request[4:8] + self.last_response[4:])
        at = 5 + 1 + response[6] + 1 + 4 + 2  # position of the base offset, in version 9 or later for one partition
        struct.pack_into(">q", response, at, struct.unpack_from(">q", response, at)[0] + self.last_record_count)
        return bytes(response)
