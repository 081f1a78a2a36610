"""The floors of the rows: what floor.c takes for a turn's work, with bare system calls."""
import contextlib
import json
import shutil

import systems
from harness import BIN
from harness.certificates import Authority
from harness.process import run
from measure import Meter, Reserve, Span

RATE = 500  # single records a second
REPLICAS = 3
BATCH_BYTES = 64 * 1024
BATCH_RECORDS = 63  # of 1 KB, with their headers
BATCHES_PER_S, TLS_MB_PER_S = 1000, 100  # they only set the amount of work


@contextlib.contextmanager
def floor(mode, *numbers):
    """Gives a function that runs floor.c. Its files are deleted afterwards."""
    directory = systems.new_directory("floor")
    try:
        yield lambda: json.loads(run(BIN / "bench_floor", mode, directory, *map(str, numbers), timeout=600).stdout)
    finally:
        shutil.rmtree(directory)


def trickle(seconds):
    """Single records go to three replicas and to a consumer."""
    records = int(RATE * seconds)
    with floor("records", records, RATE) as turn:
        used = turn()
    return {"us": used["cpu"] / records * 1e6, "switches": used["switches"] / records}


def full_speed(seconds):
    """Full batches go to three replicas, and from there to the disk."""
    batches = int(BATCHES_PER_S * seconds)
    with floor("batches", batches) as turn, Reserve(REPLICAS * batches * BATCH_BYTES), Span(Meter([])) as span:
        used = turn()
    records = batches * BATCH_RECORDS
    return {"us": used["cpu"] / records * 1e6, "all_us": (used["cpu"] + span.kernel) / records * 1e6}


def tls(seconds):
    """pread() and SSL_write() of each record of TLS."""
    megabytes = int(TLS_MB_PER_S * seconds)
    with floor("tls", megabytes, Authority(systems.new_directory("floor-authority")).issue("floor")) as turn:
        return {"send_s": turn()["cpu"] / megabytes * 1000}


def syncs(seconds):
    """One write and one fdatasync for each record. Three replicas on this machine need three of each, on the same disk."""
    with floor("sync", int(RATE * seconds), RATE) as turn:
        return turn()
