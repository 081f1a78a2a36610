"""Plants an operator's everyday troubles in a cluster, with real clients. The tests of the commands and of the page share them."""
import itertools
import threading
import time
from contextlib import contextmanager

from confluent_kafka import TopicPartition

from harness import clients

MINUTE_MS = 60000


@contextmanager
def running(*works):
    """Runs each work(stop) in a thread of its own, until the block ends. `stop` is a threading.Event."""
    stop = threading.Event()
    threads = [threading.Thread(target=work, args=[stop]) for work in works]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def fill(brokers, topic, partitions, n, size=10, age_ms=5 * MINUTE_MS):
    """Writes n records of that age to each partition, each in a batch of its own."""
    producer = clients.producer(brokers, {"batch.num.messages": 1})
    for i in range(n * partitions):
        producer.produce(topic, bytes(size), partition=i % partitions, timestamp=int(time.time() * 1000) - age_ms)
    assert producer.flush(60) == 0


def flood(brokers, topic, client_id):
    def work(stop):
        producer = clients.producer(brokers, {"client.id": client_id, "batch.size": 100000})
        while not stop.wait(0.05):
            if len(producer) < 100:
                for _ in range(10):
                    producer.produce(topic, bytes(10000), partition=0)
            producer.poll(0)
        producer.purge()
    return work


def member(brokers, group, topic, on_record, settings=None):
    """on_record(consumer, record, stop) returns false if it hasn't finished the record. Finished records are committed."""
    def work(stop):
        consumer = clients.consumer(brokers, {"group.id": group, "client.id": f"{group}-worker", "auto.offset.reset": "earliest",
                                              "enable.partition.eof": False, **(settings or {})})
        consumer.subscribe([topic])
        while not stop.is_set():
            record = consumer.poll(0.2)
            if record and not record.error() and on_record(consumer, record, stop):
                consumer.commit(record, asynchronous=True)
        consumer.close()
    return work


def slow_member(brokers, group, topic):
    return member(brokers, group, topic, lambda consumer, record, stop: not stop.wait(0.5))


def batch_member(brokers, group, topic, records, seconds):
    """As a slow Java consumer, it takes many records at once, and commits only when it has finished all of them."""
    taken = itertools.count(1)
    return member(brokers, group, topic, lambda consumer, record, stop: next(taken) % records == 0 and not stop.wait(seconds))


def stuck_member(brokers, group, topic, partition, offset):
    """It reads everything, except that it never gets past this record."""
    def on_record(consumer, record, stop):
        if (record.partition(), record.offset()) != (partition, offset):
            return record.partition() != partition or record.offset() < offset
        consumer.pause([TopicPartition(topic, partition)])
        return False
    return member(brokers, group, topic, on_record)


def crashing_member(brokers, group, topic, offset):
    """It ends at this record, and is started again after 5 s."""
    def work(stop):
        while not stop.is_set():
            crashed = threading.Event()

            def on_record(consumer, record, _, crashed=crashed):
                if record.offset() == offset or stop.is_set():
                    crashed.set()
                return not crashed.is_set()
            member(brokers, group, topic, on_record)(crashed)
            stop.wait(5)
    return work


@contextmanager
def open_transaction(brokers, topic):
    """Commits one record of five minutes ago, and leaves the transaction of a second one open."""
    producer = clients.producer(brokers, {"transactional.id": "hung", "transaction.timeout.ms": 15 * MINUTE_MS})
    producer.init_transactions()
    for commits in True, False:
        producer.begin_transaction()
        producer.produce(topic, b"x", timestamp=int(time.time() * 1000) - 5 * MINUTE_MS)
        producer.commit_transaction() if commits else producer.flush()
    yield
    producer.abort_transaction()


def late_member(brokers, group, topic):
    """It needs longer than max.poll.interval.ms for each record. The broker must allow group.min.session.timeout.ms=1000."""
    return member(brokers, group, topic, lambda consumer, record, stop: stop.wait(2.5),
                  {"session.timeout.ms": 1500, "heartbeat.interval.ms": 300, "max.poll.interval.ms": 1500})


@contextmanager
def four_troubles(brokers):
    """The client runaway-job floods the topic clicks. The group reports is too slow, and the group billing is stuck at offset 7 of orders-1.
    Somebody has changed retention.ms of orders."""
    clients.create_topic(brokers, "clicks", 2)
    clients.create_topic(brokers, "orders", 3)
    clients.create_topic(brokers, "sales", 1)
    fill(brokers, "orders", 3, 20)
    fill(brokers, "sales", 1, 1000)
    brokers.weir("configs", "--alter", "--topic", "orders", "--add-config", "retention.ms=86400000")
    with running(flood(brokers, "clicks", "runaway-job"), slow_member(brokers, "reports", "sales"),
                 stuck_member(brokers, "billing", "orders", 1, 7)):
        yield
