"""Record batches of every version, valid and invalid. They are made from Kafka's format, without weir's code."""
import gzip
import struct
import zlib

from harness.wire import crc32c, varint

T0 = 1_700_000_000_000  # the records' timestamp


def record(delta, key, value):
    def sized(data):
        return varint(-1) if data is None else varint(len(data)) + data
    body = b"\0" + varint(0) + varint(delta) + sized(key) + sized(value) + varint(0)
    return varint(len(body)) + body


def batch(values=(b"v",), base=0, epoch=-1, magic=2, attributes=0, first=T0, last=T0, producer=-1, producer_epoch=-1, sequence=-1,
          count=None, delta=None, records=None, crc=0, tail=b"", key=b"k"):
    """A batch of the newest version. Each of its fields can have a wrong value. crc: the bits to flip in the checksum."""
    body = records if records is not None else b"".join(record(i, key, v) for i, v in enumerate(values))
    body = gzip.compress(body, mtime=0) if attributes & 7 == 1 else body
    count = len(values) if count is None else count
    delta = len(values) - 1 if delta is None else delta
    rest = struct.pack(">hiqqqhii", attributes, delta, first, last, producer, producer_epoch, sequence, count) + body + tail
    return struct.pack(">qiibI", base, len(rest) + 9, epoch, magic, crc32c(rest) ^ crc) + rest


def old_message(magic):
    """A message of magic 0 or 1."""
    body = struct.pack(">bb", magic, 0) + (struct.pack(">q", T0) if magic else b"") + struct.pack(">i1si1s", 1, b"k", 1, b"v")
    return struct.pack(">qiI", 0, len(body) + 4, zlib.crc32(body)) + body
