"""Runs Applications.java, and checks what its clients have written and read. It prints:

    acked PARTITION OFFSET NUMBER          the producer of the topic `numbers`
    read-GROUP PARTITION OFFSET NUMBER
    done-GROUP PARTITION OFFSET -          the broker has confirmed the commit or the acceptance of this record
    opened N                               twice: two transactions have written N to the topic `held`. One will commit, the other abort"""
import re
from collections import Counter, defaultdict
from pathlib import Path

from confluent_kafka import TopicPartition

from clients.program import ClientProgram
from clients.workload import TopicReader
from harness import clients, kafka
from harness.load import PARTITIONS
from harness.node import weir_program


class ReaderOfBothPrograms(TopicReader):
    """After a power cut, a former leader returns as a follower with a shorter log. librdkafka before 2.1 sends no leader epoch, so it may still
    fetch there. Kafka then says OFFSET_OUT_OF_RANGE, and this reader asks for the same offset again. From weir, that error stays a failure."""

    def __init__(self, cluster, topic):
        super().__init__(cluster, topic, PARTITIONS)
        self.cluster = cluster

    def on_error(self, message):
        found = re.search(r"Offset out of range \(broker (\d+)\)", message.error().str())
        if not found or self.cluster.node(int(found[1])).program is weir_program:
            return super().on_error(message)
        self._consumer.incremental_unassign([TopicPartition(self.topic, message.partition())])
        self._consumer.incremental_assign([TopicPartition(self.topic, message.partition(), message.offset())])


class JavaClients(ClientProgram):
    """One group of each type that the cluster's version of Kafka has."""

    def __init__(self, cluster):
        self.cluster, self.ended_transactions = cluster, 0
        self.readers = ["classic"] if cluster.is_kafka_3 else ["classic", "consumer", "share"]
        counters = ["count-classic"] if cluster.is_kafka_3 else ["count-classic", "count-streams"]
        for topic in ("numbers", "held", *counters):
            clients.create_topic(cluster, topic, PARTITIONS, replicas=3)
        if "share" in self.readers:
            cluster.weir("configs", "--alter", "--group", "share", "--add-config", "share.auto.offset.reset=earliest")
        self.counts = [ReaderOfBothPrograms(cluster, topic) for topic in counters]
        java = kafka.java_program(f"streams-{kafka.VERSION}", Path(__file__).with_name("Applications.java"))
        super().__init__(cluster.dir / "java", [*java, cluster.properties["app"], *self.readers, *counters], {"LOG4J_LEVEL": "INFO"})

    def _records(self, event):
        return {tuple(map(int, words[1:])) for words in self.events(event)}

    def _wait_processed(self, acked):
        for group in self.readers:
            self.wait_until(f"the group {group} has read {len(acked)} numbers", lambda: acked <= self._records(f"read-{group}"))
        for output in self.counts:
            output.read_until(f"{len(acked)} numbers are counted", lambda: sum(map(len, output.records)) >= len(acked) or not self.alive())
        assert self.alive(), "a Java client has got an error"

    def wait_progress(self):
        """Waits until each partition has a new number, and each group has processed it."""
        before = self._records("acked")
        self.wait_until("the producer writes", lambda: len({p for p, _, _ in self._records("acked") - before}) == PARTITIONS)
        self.wait_until("two transactions are open", lambda: len(self.events("opened")) == 2 * (self.ended_transactions + 1))
        self._wait_processed(self._records("acked"))

    def pause(self):
        """The producer pauses, so Streams soon has nothing to commit."""
        (self.dir / "pause").touch()
        self._wait_processed(self._records("acked"))

    def resume(self):
        (self.dir / "pause").unlink()

    def end_open_transactions(self):
        """Commits one and aborts the other. Two new ones begin."""
        reader = TopicReader(self.cluster, "held", PARTITIONS)
        expected = [("commit", str(n)) for n in range(self.ended_transactions + 1)]
        assert all(records == expected[:-1][:len(records)] for records in reader.read_to_end().records)
        (self.dir / f"end-{self.ended_transactions}").touch()
        self.ended_transactions += 1
        reader.read_until("the committed transaction shows", lambda: all(len(records) >= len(expected) for records in reader.records))
        assert reader.records == [expected] * PARTITIONS
        reader.close()

    def _check_nothing_done_is_read_again(self, group):
        done = set()
        for event, partition, offset, _ in self.events(f"read-{group}", f"done-{group}"):
            if event.startswith("done"):
                done.add((partition, offset))
            else:
                assert (partition, offset) not in done, f"the group {group} has read offset {offset} of partition {partition} again"
        assert done, f"the group {group} has never committed"

    def end_and_check(self):
        """Returns the number of acknowledged records."""
        (self.dir / "stop").touch()
        self.wait_until("the producer has stopped", lambda: self.events("stopped"))
        self.end_open_transactions()
        acked = self._records("acked")
        self._wait_processed(acked)
        self.kill()
        assert acked == {(n % PARTITIONS, n // PARTITIONS, n) for n in range(len(acked))}
        stored = TopicReader(self.cluster, "numbers", PARTITIONS).read_to_end().values()
        assert stored == [[str(n) for n in range(p, len(acked), PARTITIONS)] for p in range(PARTITIONS)]
        for group in self.readers:
            assert self._records(f"read-{group}") == acked, group
            self._check_nothing_done_is_read_again(group)
        totals = Counter(str(n % 10) for n in range(len(acked)))
        for output in self.counts:
            counts = defaultdict(list)
            for digit, count in sum(output.records, []):
                counts[digit].append(int(count))
            assert counts == {digit: list(range(1, total + 1)) for digit, total in totals.items()}, output.topic
        return len(acked)
