"""A single node is killed with kill -9 under load."""
import random
import time

import pytest

from harness import clients
from harness.load import PARTITIONS, Load, Reader, check_acked, end_and_check, read_all

TOPICS = {"plain": {}, "durable": {"log.durable": "true"}, "rolled": {"segment.bytes": "1048576", "segment.ms": "500"}}
PRODUCERS = {"none": True, "lz4": False, "zstd": True}  # codec -> is the producer idempotent?


@pytest.mark.parametrize("kills", [pytest.param(10, marks=pytest.mark.basic), pytest.param(30, marks=pytest.mark.soak)])
@pytest.mark.tsan
def test_a_killed_node_keeps_what_it_acknowledged(node, kills):
    """After each kill -9 and restart, a single node has every acknowledged record, and only once if its producer is idempotent. Records
    that a consumer has already read don't change."""
    for topic, config in TOPICS.items():
        clients.create_topic(node, topic, PARTITIONS, config=config)
    loads = [Load(node, topic, f"{topic}-{codec}", idempotent, {"compression.type": codec, "max.in.flight": 5}).start()
             for topic in TOPICS for codec, idempotent in PRODUCERS.items()]
    readers = {topic: Reader(node, topic).start() for topic in TOPICS}

    for _ in range(kills):
        for load in loads:
            load.on_hold = False
        for load in loads:
            load.wait_acked()
        time.sleep(random.uniform(0, 0.5))  # each kill finds the node at another point of its work
        node.kill()
        acked = {load: load.acked.copy() for load in loads}
        for load in loads:
            load.on_hold = True  # otherwise, on a slow machine, the topics would grow faster than they are read
        node.start()
        stored = {topic: read_all(node, topic) for topic in TOPICS}
        for load in loads:
            check_acked(load, acked[load], stored[load.topic])

    for topic, reader in readers.items():
        reader.end_with(end_and_check(node, *(load for load in loads if load.topic == topic)))
    assert len(list(node.data.glob("rolled-0/*.log"))) > 1
