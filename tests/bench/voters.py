#!/usr/bin/python3
"""Three voters in three processes on one disk: their memory use, and how fast they commit.

    voters.py [--turns N] [--out FILE]

one        CreateTopics of one partition at the active controller, one request at a time; alternates with `sync`, a
           quarter of a second each, because the speed of a shared disk changes from moment to moment
sync       three processes append 512 bytes to a file of their own and wait for fdatasync, again and again: a commit needs that
           of two voters, at the same time
batched    CreateTopics of 1,000 partitions with three replicas each, eight in flight: decided, agreed on, replayed by all three
idle       what the three processes hold in memory together"""
import argparse
import json
import multiprocessing
import os
import shutil
import socket
import statistics
import struct
import time

import systems
from harness import wire
from harness.cluster import Cluster, describe_quorum

DATA = systems.DATA / "quorum"
VOTERS, TURN_S, FLIGHT, TOPICS, PARTITIONS = 3, 0.25, 8, 100, 1000
SETTINGS = ("metadata.log.max.record.bytes.between.snapshots=2000000000",)


def sync_some(path, seconds, results):
    n, end = 0, time.monotonic() + seconds
    with open(path, "ab", buffering=0) as f:
        while time.monotonic() < end:
            f.write(b"\0" * 512)
            os.fdatasync(f.fileno())
            n += 1
    results.put(n / seconds)


def sync_rate():
    """Syncs a second, with three processes at once."""
    results = multiprocessing.Queue()
    processes = [multiprocessing.Process(target=sync_some, args=(os.path.join(DATA, f"sync{i}"), TURN_S, results))
              for i in range(VOTERS)]
    for p in processes:
        p.start()
    rates = [results.get() for _ in processes]
    for p in processes:
        p.join()
    return statistics.mean(rates)


def creation(topic, partitions, replicas):
    body = struct.pack(">i", 1) + wire.text(topic) + struct.pack(">ihiii?", partitions, replicas, 0, 0, 60000, False)
    return wire.request(wire.CREATE_TOPICS, 4, body)


def check_created(connection, topic):
    a = connection.response()
    error = struct.unpack_from(">h", a, 4 + 8 + 2 + len(topic))[0]
    assert error == 0, f"{topic}: error {error}"


def commit_rate(connection, turn):
    n, began = 0, time.monotonic()
    while time.monotonic() < began + TURN_S:
        topic = f"one-{turn}-{n}"
        connection.send(creation(topic, 1, 1))
        check_created(connection, topic)
        n += 1
    return n / (time.monotonic() - began)


def batched(leader, connection):
    """Records a second, from the first request to the last response."""
    first, began = describe_quorum(leader).high_watermark, time.monotonic()
    for i in range(TOPICS + FLIGHT):
        if i >= FLIGHT:
            check_created(connection, f"many-{i - FLIGHT}")
        if i < TOPICS:
            connection.send(creation(f"many-{i}", PARTITIONS, VOTERS))
    seconds = time.monotonic() - began
    return (describe_quorum(leader).high_watermark - first) / seconds


def start():
    return Cluster(systems.new_directory(DATA.name), settings=SETTINGS).start()


def connect(leader):
    connection = wire.Connection(leader.controller_address)
    connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    commit_rate(connection, "warm")
    return connection


def figures(turns):
    cluster = start()
    time.sleep(2)
    out = {"quorum_idle_mib": sum(node.memory() for node in cluster.nodes) / 2 ** 20}
    leader = cluster.active_controller()
    with connect(leader) as connection:
        pairs = [(sync_rate(), commit_rate(connection, n)) for n in range(turns)]
        out["quorum_sync_per_s"] = statistics.median(s for s, _ in pairs)
        out["quorum_commits_per_s"] = statistics.median(c for _, c in pairs)
        out["quorum_commit_share"] = statistics.median(c / s for s, c in pairs)
        out["quorum_records_per_s"] = batched(leader, connection)
    cluster.stop()
    shutil.rmtree(DATA, ignore_errors=True)
    return out


def main():
    parse = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parse.add_argument("--turns", type=int, default=12)
    parse.add_argument("--out", help="the figures as JSON")
    args = parse.parse_args()
    out = figures(args.turns)
    print(f"three nodes idle: {out['quorum_idle_mib']:.1f} MiB (target: at most 30)\n"
          f"one small batch at a time: {out['quorum_commits_per_s']:,.0f} a second, {100 * out['quorum_commit_share']:.0f} % of the "
          f"disk's {out['quorum_sync_per_s']:,.0f} (target: at least 50 %)\n"
          f"batched: {out['quorum_records_per_s']:,.0f} records a second (target: at least 300,000)")
    if args.out:
        with open(args.out, "w") as f:
            json.dump(out, f, indent=1)


if __name__ == "__main__":
    main()
