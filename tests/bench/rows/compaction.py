"""One node compacts one full segment, whose keys come in random order. A turn lasts from the record that rolls the segment until its copy
has replaced it; deleting the old files comes later. Then kcat must read exactly the last record of each key."""
import functools
import itertools
import random

from frame import Figure, Row
from harness import wire
from harness.process import run
from harness.wait import until
from measure import MIB, Reserve, Span
from sites import one_node

RECORDS_PER_KEY = 5.7
FULL_SIZE_S = 5  # a shorter turn has fewer keys
MAP_BYTES = 128 * MIB  # log.cleaner.dedupe.buffer.size
IN_FLIGHT = 64
ZSTD = 4


def cleaning_node(program):
    return one_node(program, ["log.cleaner.backoff.ms=200"])


class Segment:
    """The batches of a segment, and the lines that kcat prints for it after compaction. Each value ends with its offset."""

    def __init__(self, keys, value_bytes, batch_records, codec):
        order = [number % keys for number in range(int(keys * RECORDS_PER_KEY))]
        random.Random(1).shuffle(order)
        key, value = b"key-%06d", b"%%0%dd" % value_bytes
        some_key, some_value = b"k" * len(key % 0), b"v" * value_bytes
        formats = [wire.record(delta, some_value, some_key).replace(b"%", b"%%").replace(some_key, key).replace(some_value, value)
                   for delta in range(batch_records)]  # filling these in is several times as fast as wire.record()
        self.batches = []
        for base in range(0, len(order), batch_records):
            numbers = order[base:base + batch_records]
            records = b"".join(form % fields for form, fields in zip(formats, zip(numbers, itertools.count(base))))
            self.batches.append(wire.batch(wire.compress(codec, records) if codec else records, codec, len(numbers)))
        self.records, self.size = len(order), sum(map(len, self.batches))
        line, last_offsets = (b"%d " + key + b" " + value + b"\n").decode(), dict(zip(order, itertools.count()))
        self.compacted = "".join(line % (offset, order[offset], offset) for offset in sorted(last_offsets.values()))


def append(site, topic, batches):
    with wire.Connection(site.bootstrap) as connection:
        for first in range(0, len(batches), IN_FLIGHT):
            requests = [wire.produce(topic, batch) for batch in batches[first:first + IN_FLIGHT]]
            connection.send(b"".join(requests))
            for _ in requests:
                assert wire.produce_error(connection.response())[0] == 0


def read_all(site, topic):
    return run("kcat", "-Cqe", "-b", site.bootstrap, "-t", topic, "-X", "check.crcs=true", "-X", "fetch.wait.max.ms=10",
               "-X", "queued.min.messages=2000000", "-X", "queued.max.messages.kbytes=1000000", "-f", "%o %k %s\n").stdout


def compact(site, topic, segment):
    site.create(topic, 1, {"cleanup.policy": "compact", "segment.bytes": str(segment.size)})
    assert read_all(site, topic) == ""  # waits until the node leads the partition
    append(site, topic, segment.batches)
    file, = site.nodes[0].dir.glob(f"**/{topic}-0/*.log")
    with Reserve(MAP_BYTES + segment.size / RECORDS_PER_KEY), Span(site.meter) as span:
        append(site, topic, [wire.batch(wire.record(0, b"segment", b"next"))])
        until("the segment is compacted", lambda: file.stat().st_size < segment.size, ignore=FileNotFoundError, longest_pause=0.02)
    if read_all(site, topic) != f"{segment.compacted}{segment.records} next segment\n":
        raise RuntimeError(f"{site.system} hasn't kept exactly the last record of each key")
    site.delete_topics()
    return {"cpu_s": span.cpu, "seconds": span.seconds, "mb": segment.size / 1e6, "busy": span.busy, "compiling": span.compilers / span.cpu}


def compaction_row(name, what, keys=1000000, value_bytes=100, batch_records=136, codec=0, published=False):
    """By default a batch has 16 KiB, as those of the Java client."""
    def work(site):
        segment = functools.cache(lambda seconds: Segment(int(keys * min(seconds / FULL_SIZE_S, 1)), value_bytes, batch_records, codec))
        topics = (f"{name}-{turn}" for turn in itertools.count())
        yield lambda seconds: compact(site, next(topics), segment(seconds))
    return Row(name, what, work, [Figure("cpu_s", "s", "processor time")], site=cleaning_node, seconds=FULL_SIZE_S, cost="cpu_s",
               published=published)


ROWS = [
    compaction_row("compaction", "compacting 680 MB with a million keys", published=True),
    compaction_row("compaction-zstd", "compacting a million keys in zstd batches", codec=ZSTD),
    compaction_row("compaction-small", "compacting 100,000 keys, with one small record in each batch", keys=100000, value_bytes=8,
                   batch_records=1),
]
