"""Checks the headers of the batches that a client has written."""
import struct
from pathlib import Path

from harness.replica_files import NotWhole, read_replica


def batches(directory):
    for batch in read_replica(Path(directory)):
        attributes, producer, sequence, count = struct.unpack_from(">21xh20xq2xii", batch.data)
        yield {"offset": batch.first, "codec": attributes & 7, "count": count, "producer": producer, "sequence": sequence}


def problem(directory, codec, count, idempotent):
    """Why the partition doesn't hold `count` records, all in batches of this codec; None if it does."""
    try:
        got = list(batches(directory))
    except NotWhole as e:
        return str(e)
    if sum(b["count"] for b in got) != count:
        return f"{sum(b['count'] for b in got)} records, not {count}"
    for b in got:
        if b["codec"] != codec:
            return f"the batch at {b['offset']} has codec {b['codec']}, not {codec}"
        if (b["producer"] >= 0) != idempotent:
            return f"the batch at {b['offset']} has producer id {b['producer']}"
        # a client that is started again for each batch has a new producer id each time
        if idempotent and b["producer"] == got[0]["producer"] and b["sequence"] != b["offset"]:
            return f"the batch at {b['offset']} has sequence {b['sequence']}"
    return None
