"""Real idempotent producers retry batches that a leader had appended before a fault."""
import re

import pytest

from harness import clients, kafka
from harness.cluster import Cluster
from harness.node import BROKER, COMBINED
from harness.wait import LIMIT, until
from real import outages
from real.single_records import read_values

IN_FLIGHT = 5
PRODUCERS = {"librdkafka": lambda cluster: clients.producer(cluster, {"enable.idempotence": True, "linger.ms": 0}),
             "java": kafka.JavaProducer}


@pytest.mark.parametrize("client", ["librdkafka", pytest.param("java", marks=pytest.mark.java)])
def test_five_waiting_batches_are_stored_once_after_a_restart(tmp_path, client):
    """Both followers stall and are killed, so the batches wait for their acknowledgement while the leader stops."""
    cluster = Cluster(tmp_path, settings=["min.insync.replicas=2"]).start()
    leader, *followers = cluster.nodes
    cluster.wait_voters_caught_up()
    clients.create_topic(cluster, "t", assignment=[[1, 2, 3]])
    producer, errors = PRODUCERS[client](cluster), []
    values = [b"record %d" % n for n in range(1 + IN_FLIGHT)]

    def append(value):
        producer.produce("t", value, partition=0, on_delivery=lambda error, _: errors.append(error and error.str()))
        until(f"the leader has appended {value}", lambda: any(value in file.read_bytes() for file in leader.data.glob("t-0/*.log")))

    append(values[0])
    assert producer.flush(LIMIT) == 0
    # The kill comes after the appends, because a kill makes the producer send a Metadata request. With that request in flight,
    # the producer would send only four batches.
    for follower in followers:
        follower.pause()
    for value in values[1:]:
        append(value)
    outages.kill(*followers)
    leader.stop()
    outages.start(leader, followers[0])  # with both followers, one of them might be elected, and the batches truncated
    assert producer.flush(LIMIT) == 0
    assert errors == [None] * len(values)
    assert read_values(cluster, "t") == values


@pytest.mark.java
def test_a_batch_that_waits_for_a_silent_leader_is_acknowledged_after_many_later_ones(tmp_path):
    """Java's producer writes to the new leader while its request to the old leader is still open. The retry comes afterwards."""
    cluster = Cluster(tmp_path, roles=[COMBINED] * 3 + [BROKER] * 2, settings=["min.insync.replicas=2"]).start()
    successor, (leader, slow_follower) = cluster.nodes[0], cluster.nodes[3:]
    clients.create_topic(cluster, "t", assignment=[[4, 1, 5]])
    clients.create_topic(cluster, "other", assignment=[[3, 2, 1]])
    clients.create_topic(cluster, "third", assignment=[[2]])
    producer, errors = kafka.JavaProducer(cluster), {}
    values = [b"record %d" % n for n in range(4 * IN_FLIGHT)]

    def send(value, topic="t"):
        producer.produce(topic, value, partition=0, on_delivery=lambda error, _: errors.update({value: error and error.str()}))

    def send_and_wait(value, topic="t"):
        send(value, topic)
        until(f"{value} is acknowledged", lambda: producer.poll(0.1) or value in errors)

    send_and_wait(b"connects to node 3", "other")
    send_and_wait(b"connects to node 2", "third")
    send_and_wait(values[0])
    slow_follower.pause()
    send(values[1])
    until("a follower has the batch", lambda: any(values[1] in file.read_bytes() for file in successor.data.glob("t-0/*.log")))
    leader.pause()
    slow_follower.resume()
    until("the leader is fenced", lambda: any(re.search(r"broker 4 .* is fenced", node.output()) for node in cluster.controllers))
    cluster.node(3).kill()  # so the producer asks node 2 for the leaders of all its topics
    send_and_wait(b"shows that the producer has new metadata", "other")
    for value in values[2:]:
        send_and_wait(value)
    leader.kill()
    assert producer.flush(LIMIT) == 0 and not any(errors.values())
    assert read_values(cluster, "t") == values
