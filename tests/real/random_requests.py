"""Random requests, and a client that doesn't wait for their responses."""
import contextlib
import os
import random

from harness import BIN, wire
from harness.process import run
from real.messages import KEYS, Codec


def seeded_random():
    """Returns a random number generator. A failed test prints the seed; SEED=n in the environment repeats the run."""
    seed = int(os.environ.get("SEED", random.randrange(1000000)))
    print(f"SEED={seed}")
    return random.Random(seed)


def send_and_close(address, data, seconds):
    """Sends bytes on a new connection. They may never get a response, so it closes the connection after a short silence."""
    with contextlib.suppress(ConnectionError), wire.Connection(address) as connection:
        connection.send(data)
        connection.drain(seconds)


def with_changed_bytes(rng, data, first=0):
    data = bytearray(data)
    for _ in range(rng.randrange(1, 4) if data else 0):
        data[rng.randrange(first, len(data))] = rng.choice((0, 1, 127, 128, 255, rng.randrange(256)))
    return bytes(data)


def random_requests(rng):
    """For every API in every version: a well-formed request with random contents, followed by a copy with a few changed bytes."""
    for line in run(BIN / "wire_gen", "make", rng.randrange(1000000), 2).stdout.splitlines():
        name, version, body, _ = line.split("\t", 3)
        if name.endswith("Request") and name.removesuffix("Request") in KEYS:
            key, version, body = KEYS[name.removesuffix("Request")], int(version), bytes.fromhex(body)
            flexible = Codec(name, version).flexible
            yield wire.request(key, version, body, 1, flexible) + wire.request(key, version, with_changed_bytes(rng, body), 2, flexible)
