"""Helpers for tests in which clients or applications run while brokers are killed."""
import pytest
from confluent_kafka import OFFSET_BEGINNING, KafkaError, TopicPartition

from harness import clients
from harness.cleanup import at_end
from harness.load import NOT_FAILURES
from harness.wait import until

# How often each node is killed or restarted.
ROUNDS = [1, pytest.param(5, marks=pytest.mark.soak)]


def produce(brokers, topic, records):
    """Writes pairs of key and value. The key selects the partition."""
    brokers.weir("produce", "--topic", topic, "--reader-property", "parse.key=true", input="".join(f"{k}\t{v}\n" for k, v in records))


class Numbers:
    """Writes the numbers 0, 1, 2, ... to a topic, each as key and as value."""

    def __init__(self, brokers, topic, batch):
        self.brokers, self.topic, self.batch, self.count = brokers, topic, batch, 0

    def write(self):
        produce(self.brokers, self.topic, ((i, i) for i in range(self.count, self.count + self.batch)))
        self.count += self.batch


class TopicReader:
    """Reads a topic from its beginning. records: for each partition the pairs of key and value that it has read, as text."""

    def __init__(self, brokers, topic, partitions, isolation="read_committed"):
        self.topic, self.records, self._ends = topic, [[] for _ in range(partitions)], set()
        self._consumer = clients.consumer(brokers, {"isolation.level": isolation, "fetch.wait.max.ms": 200})
        self._consumer.assign([TopicPartition(topic, p, OFFSET_BEGINNING) for p in range(partitions)])
        at_end(self.close)

    def close(self):
        if self._consumer is not None:
            self._consumer.close()
        self._consumer = None

    def values(self):
        """For each partition the values that it has read."""
        return [[value for _, value in records] for records in self.records]

    def distinct_values(self):
        return {value for records in self.records for _, value in records}

    def on_error(self, message):
        assert message.error().code() in NOT_FAILURES, message.error().str()

    def read_until(self, what, check):
        def read_and_check():
            for message in self._consumer.consume(100000, 0.05):
                if not (error := message.error()):
                    self.records[message.partition()].append(((message.key() or b"").decode(), message.value().decode()))
                elif error.code() == KafkaError._PARTITION_EOF:
                    self._ends.add(message.partition())
                else:
                    self.on_error(message)
            return check()
        until(f"{self.topic}: {what}", read_and_check, state=lambda: f"records by partition: {[len(r) for r in self.records]}")
        return self

    def read_to_end(self):
        """Reads to the end of the topic. Call it only on a new reader."""
        return self.read_until("each partition is read to its end", lambda: len(self._ends) == len(self.records))


def wait_for_first_output(brokers, topic, write):
    """Calls write(), which gives an application input. Returns as soon as the application has written to the topic, committed or not."""
    def end():
        return sum(int(line.split(":")[-1]) for line in brokers.weir("get-offsets", "--topic", topic).stdout.split())
    before = end()
    write()
    until(f"{topic} has new records", lambda: end() > before)


def wait_all_in_sync(cluster):
    """Waits until each replica of each topic is in sync, those of internal topics too."""
    def lagging():
        return cluster.weir("topics", "--describe", "--under-replicated-partitions").stdout
    until("all replicas are in sync", lambda: not lagging(), state=lagging)


def kill_each_broker(cluster, write, wait_processed, rounds=1):
    """Kills the brokers in turn, so each leader and each coordinator dies. write() gives the clients input before and after a kill.
    wait_processed() must return while the broker is still dead."""
    for node in cluster.nodes * rounds:
        write()
        node.kill()
        write()
        wait_processed()
        node.start()
        wait_all_in_sync(cluster)
