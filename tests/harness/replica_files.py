"""Reads, compares and damages the files of replicas, without weir's help. The nodes may be running."""
import itertools
import os
import re
import struct
from collections import namedtuple

from harness import wire

HEADER_BYTES, TRANSACTIONAL, CONTROL = 61, 0x10, 0x20
ABORT_MARKER_KEY = bytes(4)
EPOCHS_FILE = "leader-epoch-checkpoint"

# first, end: its first offset, and the offset after its last. at: its position in the file `path`.
Batch = namedtuple("Batch", "first end path at data")


class NotWhole(Exception):
    """A replica is damaged, or differs from another. On a running node it may also be in the middle of a change."""


def batches_in(path, data):
    at = 0
    while at < len(data):
        if len(data) - at < HEADER_BYTES:
            raise NotWhole(f"{path} ends within the batch at position {at}")
        first, length, _epoch, magic, crc, _attributes, last_delta = struct.unpack_from(">qiibIhi", data, at)
        batch = data[at:at + 12 + length]
        if len(batch) != 12 + length or length < HEADER_BYTES - 12 or magic != 2 or crc != wire.crc32c(batch[21:]):
            raise NotWhole(f"{path} has an invalid batch at position {at}")
        yield Batch(first, first + last_delta + 1, path, at, batch)
        at += len(batch)


def records_in(batch, markers=False):
    """Yields offset, key and value of each record of a batch that isn't compressed."""
    data, at = batch.data, HEADER_BYTES

    def varint():
        nonlocal at
        n = shift = 0
        while True:
            n, shift, at = n | (data[at] & 127) << shift, shift + 7, at + 1
            if data[at - 1] < 128:
                return n >> 1 ^ -(n & 1)

    def field():
        nonlocal at
        length = varint()
        at += max(length, 0)
        return data[at - length:at] if length >= 0 else None

    while at < len(data) and (markers or not data[22] & CONTROL):
        length = varint()
        end, at = at + length, at + 1
        _timestamp, delta = varint(), varint()
        yield batch.first + delta, field(), field()
        at = end


def read_replica(directory, start=0):
    """The batches from offset `start` on. Raises NotWhole if a file is damaged or missing."""
    try:
        names = set(os.listdir(directory))
        bases = sorted({name[:20] for name in names if name.endswith((".log", "index"))})
        for name in (base + suffix for base in bases[:-1] for suffix in (".index", ".timeindex")):
            if name not in names:
                raise NotWhole(f"{directory / name} is missing")
        paths = [directory / f"{base}.log" for base in bases]
        batches = [batch for path in paths for batch in batches_in(path, path.read_bytes())]
    except FileNotFoundError as e:
        raise NotWhole(f"{e.filename} is missing") from None
    for before, batch in zip(batches, batches[1:]):
        if batch.first < before.end:
            raise NotWhole(f"{batch.path}: offset {batch.first} follows offset {before.end - 1}")
    return [batch for batch in batches if batch.end > start]


def check_indexes(path, batches, start):
    """Each row of a segment's indexes must name one of its batches. Rows may be missing: that only makes a search longer. The scrubber
    begins at the log's start, so the rows of deleted records may be wrong. A reader checks a row before it uses it."""
    def rows_of(suffix, layout):
        data, size = path.with_suffix(suffix).read_bytes(), struct.calcsize(layout)
        return list(struct.iter_unpack(layout, data[:len(data) // size * size]))

    base, newest, places, times = int(path.stem), -1, set(), set()
    for batch in batches:
        newest = max(newest, *struct.unpack_from(">q", batch.data, 35))
        places.add((batch.end - 1 - base, batch.at))
        times.update((newest, offset - base) for offset in range(batch.first, batch.end))
    for suffix, layout, offset_at, allowed in (".index", ">ii", 0, places), (".timeindex", ">qi", 1, times):
        rows = rows_of(suffix, layout) if path.with_suffix(suffix).exists() else []
        if base < start:
            rows = itertools.dropwhile(lambda row: row not in allowed or base + row[offset_at] < start, rows)
        if wrong := set(rows) - allowed:
            raise NotWhole(f"{path.with_suffix(suffix)} has the wrong rows {sorted(wrong)[:5]}")


def check_epochs(path, batches):
    """leader-epoch-checkpoint must give each of the batches its epoch."""
    if not (text := re.fullmatch(rb"0\n(\d+)\n((?:\d+ \d+\n)*)", path.read_bytes())) or int(text[1]) != text[2].count(b"\n"):
        raise NotWhole(f"{path} is malformed")
    rows = [tuple(map(int, line.split())) for line in text[2].splitlines()]
    for batch in batches:
        saved = [epoch for epoch, start in rows if start < batch.end][-1:]
        if saved != list(struct.unpack_from(">i", batch.data, 12)):
            raise NotWhole(f"{path} has the wrong epoch {saved} for offset {batch.first}")


def check_indexes_and_epochs(directory, offsets):
    """Raises NotWhole if an index is wrong, or the saved leader epoch of one of the offsets. A node saves epochs with its recovery point."""
    batches = read_replica(directory)
    try:
        for path, of_segment in itertools.groupby(batches, lambda batch: batch.path):
            check_indexes(path, of_segment, offsets.start)
        if saved := [batch for batch in batches if batch.end - 1 in offsets]:
            check_epochs(directory / EPOCHS_FILE, saved)
    except FileNotFoundError as e:
        raise NotWhole(f"{e.filename} is missing") from None


def without_aborted(batches):
    aborts, kept = {}, []  # producer id -> whether its next marker is an abort
    for batch in reversed(batches):
        attributes, producer = batch.data[22], batch.data[43:51]
        if attributes & CONTROL:
            aborts[producer] = any(key == ABORT_MARKER_KEY for _, key, _ in records_in(batch, markers=True))
        elif not (attributes & TRANSACTIONAL and aborts.get(producer)):
            kept.append(batch)
    return kept[::-1]


def latest_values(batches):
    """What a compacted log stands for: key -> (offset, value), without the deleted keys."""
    latest = {key: (offset, value) for batch in without_aborted(batches) for offset, key, value in records_in(batch)}
    return {key: found for key, found in latest.items() if found[1] is not None}


def compare_replicas(directories, start=0, reached=0, compacted=False):
    """Returns the offset up to which all replicas have the same content. Raises NotWhole if they differ below the end of the shortest one,
    or if that ends before `reached`. Each replica compacts at its own times, so of compacted ones only the latest values count."""
    replicas = [read_replica(directory, start) for directory in directories]
    end = min(batches[-1].end if batches else start for batches in replicas)
    if end < reached:
        raise NotWhole(f"a replica of {directories[0].name} ends at offset {end}, before {reached}")
    contents = []
    for directory, batches in zip(directories, replicas):
        batches = [batch for batch in batches if batch.end <= end]
        for expected, batch in zip([start, *(batch.end for batch in batches)], batches):
            if batch.first > expected and not compacted:
                raise NotWhole(f"{directory} lacks the offsets from {expected} to {batch.first - 1}")
        contents.append(latest_values(batches) if compacted else {batch.first: batch.data for batch in batches})
        if different := contents[0].items() ^ contents[-1].items():
            raise NotWhole(f"{directory} differs from {directories[0]} at {sorted(dict(different))[:5]}")
    return end


def flip_bit(file, position, bit=0):
    """file: open for reading and writing."""
    byte, = os.pread(file.fileno(), 1, position)
    os.pwrite(file.fileno(), bytes([byte ^ 1 << bit]), position)
