"""Planned changes of leader lose no record and store none twice, even for producers without acks=all or without idempotence."""
import collections
import itertools

import pytest
from confluent_kafka import Producer

from harness import clients
from harness.kafka import JavaProducer
from harness.load import Load, end_and_check
from real.replication.test_replicas import TOPIC, elect_preferred_leaders, start_cluster

RESTARTS = 20


def librdkafka(cluster, **settings):
    return Producer({"bootstrap.servers": cluster.bootstrap, "log_level": 0, **settings})


@pytest.mark.soak
@pytest.mark.java
@pytest.mark.timeout(900)
@pytest.mark.parametrize("loops", [1, 16])
def test_planned_restarts_lose_and_double_nothing(tmp_path, loops):
    """Each restart moves leaders twice: when the node stops, and in the preferred election after its return."""
    cluster = start_cluster(tmp_path, [f"num.serving.threads={loops}"])
    producers = {"acks-1": librdkafka(cluster, acks=1), "acks-1-at-once": librdkafka(cluster, acks=1, **{"linger.ms": 0}),
                 "librdkafka": librdkafka(cluster), "java": JavaProducer(cluster)}
    loads = [Load(cluster, TOPIC, name, idempotent=name == "java", pause=0.0002, producer=producer).start()
             for name, producer in producers.items()]

    def wait_acked():
        for load in loads:
            load.wait_acked()

    for node in itertools.islice(itertools.cycle(cluster.nodes), RESTARTS):
        wait_acked()
        node.stop()
        wait_acked()
        node.start()
        elect_preferred_leaders(cluster)
    clients.wait_in_sync(cluster, TOPIC)
    copies = collections.Counter(record for records in end_and_check(cluster, *loads) for record in records)
    print({load.name: len(load.acked) for load in loads})
    assert [record for record, n in copies.items() if n > 1] == []
    cluster.stop()
