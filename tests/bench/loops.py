#!/usr/bin/python3
"""Counts the instructions of a request for one partition on a node with 2 serving loops and on one with 64. Needs valgrind.

A request costs more if another loop than its connection's owns the partition, so the two cases have rows of their own."""
import re
import struct

import systems
import probe
import voters
from harness import wire
from harness.node import Node
from harness.process import run

TOPIC, REQUESTS = "t", 2000


def first_loop_partition(loops):
    """The first connection is on the first loop. Returns a partition of that loop, by the hash of broker/node/partition_id.c."""
    value = 2166136261
    for byte in TOPIC.encode():
        value = (value ^ byte) * 16777619 % 2 ** 32
    return -(value >> 8) % loops


def produce(partition):
    records = probe.batch(b"probe")
    return probe.request(0, 3, struct.pack(">hhii", -1, 1, 30000, 1) + probe.text(TOPIC) + struct.pack(">iii", 1, partition, len(records))
                         + records)


def fetch(partition):
    """Asks for the last record."""
    return probe.request(1, 4, struct.pack(">iiiibi", -1, 0, 1, 1 << 20, 0, 1) + probe.text(TOPIC)
                         + struct.pack(">iiqi", 1, partition, 2 * REQUESTS - 1, 1 << 20))


class CountedNode(Node):
    def prepare(self):
        return ["valgrind", "--tool=callgrind", f"--callgrind-out-file={self.dir}/counts", *super().prepare()]

    def instructions(self, connection, request):
        for _ in range(2):  # the first turn creates files and fills caches
            run("callgrind_control", "--zero", self.pid)
            for _ in range(REQUESTS):
                connection.exchange(request)
        run("callgrind_control", "--dump", self.pid)
        dump, = self.dir.glob("counts.*")
        count = int(re.search(r"^summary: (\d+)", dump.read_text(), re.M)[1])
        dump.unlink()
        return count // REQUESTS


def measure(loops):
    node = CountedNode(systems.new_directory("loops"), [f"num.serving.threads={loops}"])
    try:
        node.start()
        with wire.Connection(node.bootstrap) as connection:
            connection.send(voters.creation(TOPIC, 128, 1))
            voters.check_created(connection, TOPIC)
            for where, partition in (("its own", first_loop_partition(loops)), ("another", first_loop_partition(loops) + 1)):
                for request in (produce, fetch):
                    print(f"{loops} loops, {request.__name__}, partition on {where} loop:", node.instructions(connection, request(partition)))
    finally:
        node.kill()


if __name__ == "__main__":
    measure(2)
    measure(64)
