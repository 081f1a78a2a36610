"""Real idempotent producers retry batches that the leader had appended before its restart."""
import pytest

from harness import clients, kafka
from harness.cluster import Cluster
from harness.wait import LIMIT, until
from real import outages
from real.single_records import read_values

IN_FLIGHT = 5
PRODUCERS = {"librdkafka": lambda cluster: clients.producer(cluster, {"enable.idempotence": True, "linger.ms": 0}),
             "java": kafka.JavaProducer}


@pytest.mark.parametrize("client", ["librdkafka", pytest.param("java", marks=pytest.mark.java)])
def test_five_waiting_batches_are_stored_once_after_a_restart(tmp_path, client):
    """Both followers are killed, so the batches wait for their acknowledgement while the leader stops."""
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
    outages.kill(*followers)
    for value in values[1:]:
        append(value)
    leader.stop()
    outages.start(leader, followers[0])  # with both followers, one of them might be elected, and the batches truncated
    assert producer.flush(LIMIT) == 0
    assert errors == [None] * len(values)
    assert read_values(cluster, "t") == values
