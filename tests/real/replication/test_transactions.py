"""Transactions on three nodes: committed records are read once, aborted ones never, and no open transaction blocks readers for ever."""
import json

import pytest
from confluent_kafka import KafkaError, TopicPartition

from harness import clients
from harness.cleanup import at_end
from harness.cluster import Cluster
from harness.load import PARTITIONS, Transactions, end_and_check_transactions
from harness.wait import LIMIT, until

TOPIC, STATE = "transactional", "__transaction_state"


@pytest.fixture
def cluster(tmp_path):
    """Three nodes in three racks. One of them coordinates all transactions."""
    cluster = Cluster(tmp_path, settings=[
        "min.insync.replicas=2", "transaction.state.log.num.partitions=1", "transaction.state.log.min.isr=2",
        "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"])
    for node in cluster.nodes:
        node.settings.append(f"broker.rack=rack-{node.id}")
    clients.create_topic(cluster.start(), TOPIC, PARTITIONS, replicas=3)
    yield cluster
    cluster.stop()


def begin_transaction(cluster, name, *values, timeout_ms=600_000):
    """Returns a producer with an open transaction, whose records all replicas of partition 0 have."""
    producer = clients.producer(cluster, {"transactional.id": name, "linger.ms": 0, "transaction.timeout.ms": timeout_ms})
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    for value in values:
        producer.produce(TOPIC, value, partition=0)
    assert producer.flush(LIMIT) == 0
    return producer


def committed_reader(cluster, settings=None):
    consumer = clients.consumer(cluster, {"isolation.level": "read_committed", **(settings or {})})
    at_end(consumer.close)
    consumer.assign([TopicPartition(TOPIC, 0, 0)])
    return consumer


def read_past(consumer, value):
    """Reads up to that value, and on to the end of what is committed. Returns all values."""
    values = []

    def at_the_end():
        message = consumer.poll(0.1)
        if message is not None and not message.error():
            values.append(message.value().decode())
        return value in values and message is not None and message.error() and message.error().code() == KafkaError._PARTITION_EOF
    until(f"the consumer reads {value}", at_the_end, state=lambda: values)
    return values


@pytest.mark.basic
@pytest.mark.tsan
def test_transactions_survive_kills_of_their_coordinator(cluster):
    """The coordinator is killed again and again, in any phase of the transactions of four producers."""
    writers = [Transactions(cluster, TOPIC, f"writer{i}").start() for i in range(4)]

    def wait_committed():
        for writer in writers:
            writer.wait_committed()

    for _ in range(6):
        wait_committed()
        clients.wait_in_sync(cluster, STATE)
        clients.wait_in_sync(cluster, TOPIC)
        coordinator = clients.leader_of(cluster, STATE, 0)
        coordinator.kill()
        wait_committed()
        coordinator.start()
    end_and_check_transactions(cluster, *writers)


def test_an_open_transaction_times_out_after_all_nodes_were_killed(cluster):
    """A transaction that was open when all nodes were killed times out and is aborted. Readers then get the records committed after it."""
    begin_transaction(cluster, "open", "never committed", timeout_ms=5000)
    cluster.kill()
    cluster.start()
    begin_transaction(cluster, "next", "a").commit_transaction(LIMIT)
    assert read_past(committed_reader(cluster), "a") == ["a"]


def test_a_follower_serves_only_committed_records(cluster):
    """A consumer that reads from the follower in its rack (KIP-392) gets no aborted record. It gets the records after an open transaction
    only when that transaction has ended."""
    leader = clients.leader_of(cluster, TOPIC, 0)
    follower = next(node for node in cluster.nodes if node is not leader)
    begin_transaction(cluster, "one", "a", "b").commit_transaction(LIMIT)
    begin_transaction(cluster, "two", "aborted").abort_transaction(LIMIT)
    still_open = begin_transaction(cluster, "three", "c")
    begin_transaction(cluster, "four", "d").commit_transaction(LIMIT)

    sources = []  # the broker that the consumer fetches from, ten times a second

    def note_source(statistics):
        sources.append(json.loads(statistics)["topics"].get(TOPIC, {}).get("partitions", {}).get("0", {}).get("broker"))

    consumer = committed_reader(cluster, {"client.rack": f"rack-{follower.id}", "statistics.interval.ms": 100, "stats_cb": note_source})
    assert read_past(consumer, "b") == ["a", "b"]
    still_open.commit_transaction(LIMIT)
    assert read_past(consumer, "d") == ["c", "d"]
    until("the consumer reads from the follower", lambda: consumer.poll(0.1) is None and sources[-1:] == [follower.id])
