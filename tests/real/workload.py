"""The clients of test_random_faults.py, and the audits of what they have stored. They work slowly, and old records are deleted after their
audit, so a test of any length needs little processor time and little space."""
import collections
import json

from confluent_kafka import OFFSET_BEGINNING, KafkaError, KafkaException, TopicPartition

from harness import clients
from harness.kafka import JavaProducer
from harness.load import (IN_FLIGHT_WITH_SILENT_LEADERS, NOT_FAILURES, PARTITIONS, Load, Transactions, Worker, check_stored,
                          check_transactions, key_of)
from harness.wait import until
from real.single_records import produce

PLAIN, TRANSACTIONAL, KEYED, PROBES = "plain", "transactional", "keyed", "probes"
OFFSETS, TRANSACTION_STATE = "__consumer_offsets", "__transaction_state"
COMPACTED = (KEYED, OFFSETS, TRANSACTION_STATE)
# Each commits this offset once, at the beginning. The log never gets so far, or `weir status` would warn of their lag.
IDLE_GROUPS = {f"idle{n}": 10 ** 9 + n for n in range(6)}
SEGMENT_BYTES = {PLAIN: 65536, TRANSACTIONAL: 32768, KEYED: 8192, PROBES: 8192, OFFSETS: 8192, TRANSACTION_STATE: 16384}

# The clients give up a silent connection soon, and a record never.
CLIENT = {"socket.timeout.ms": 5000, "socket.connection.setup.timeout.ms": 3000}
LOAD = {"settings": {**CLIENT, "message.timeout.ms": 0}, "pause": 0.05, "in_flight": IN_FLIGHT_WITH_SILENT_LEADERS}
MEMBER = {"group.id": "readers", "enable.auto.commit": True, "auto.commit.interval.ms": 250, "auto.offset.reset": "earliest",
          "enable.partition.eof": False, "fetch.wait.max.ms": 500, "session.timeout.ms": 10000, "heartbeat.interval.ms": 1000, **CLIENT}


class KeyedLoad(Load):
    """Updates 200 keys in turn. In between, it writes new keys twice, and deletes each of them some seconds later."""

    def record(self, number):
        turn, step = divmod(number, 4)
        n = (turn % 200, turn, turn, turn - 50)[step]
        return {"key": b"%s%d" % (b"brief" if step else b"lasting", n), "value": b"%100d" % number if step < 3 else None,
                "partition": n % PARTITIONS}

    def hold_and_get_values(self):
        """Holds the load, and returns the value of each key that isn't deleted."""
        self.on_hold = True
        until(f"all records of {self.name} are acknowledged", lambda: len(self.acked) == self.sent, state=lambda: self.failed[:3])
        return without_deleted({record["key"]: record["value"] for record in map(self.record, range(self.sent))})


def without_deleted(values):
    return {key: value for key, value in values.items() if value is not None}


class Group:
    """Two consumers of PLAIN that commit. read: for each partition, offset -> record. committed: the highest acknowledged offsets."""

    def __init__(self, brokers):
        self.read, self.committed = [{} for _ in range(PARTITIONS)], [0] * PARTITIONS
        self.members = [GroupMember(brokers, self, f"member{n}").start() for n in range(2)]

    def on_commit(self, error, partitions):
        for p in partitions:
            if not error and not p.error:
                self.committed[p.partition] = max(self.committed[p.partition], p.offset)

    def wait_committed(self, offsets):
        def has_committed():
            assert all(member.is_alive() for member in self.members), "a member of the group has failed"
            return all(have >= want for have, want in zip(self.committed, offsets))
        until(f"the group commits {offsets}", has_committed, state=lambda: self.committed)


class GroupMember(Worker):
    def __init__(self, brokers, group, name):
        super().__init__(name)
        self.group, self._consumer = group, clients.consumer(brokers, {**MEMBER, "on_commit": group.on_commit})

    def _take(self, message):
        if error := message.error():
            assert error.code() in NOT_FAILURES, error.str()
            return
        read, offset, record = self.group.read[message.partition()], message.offset(), key_of(message.value())
        assert offset == 0 or offset - 1 in read, f"the group skips offset {offset - 1} of partition {message.partition()}"
        assert read.setdefault(offset, record) == record, f"offset {offset} of partition {message.partition()} has changed"

    def run(self):
        self._consumer.subscribe([PLAIN])
        try:
            while not self.ending.is_set():
                if (message := self._consumer.poll(0.2)) is not None:  # during a rebalance, consume() commits what it hasn't returned yet
                    self._take(message)
        finally:
            self._consumer.close()


def read_messages(brokers, topic):
    """All committed records of the topic, for each partition in order."""
    consumer, messages, ends = clients.consumer(brokers), [[] for _ in range(PARTITIONS)], set()

    def has_read_all():
        for message in consumer.consume(10000, 0.1):
            if not (error := message.error()):
                messages[message.partition()].append(message)
            elif error.code() == KafkaError._PARTITION_EOF:
                ends.add(message.partition())
            else:
                assert error.code() in NOT_FAILURES, f"{topic}: {error.str()}"
        return len(ends) == PARTITIONS

    try:
        consumer.assign([TopicPartition(topic, p, OFFSET_BEGINNING) for p in range(PARTITIONS)])
        until(f"{topic} is read to its end", has_read_all, longest_pause=0)
    finally:
        consumer.close()
    return messages


class History:
    """All records that a topic has ever had. records: for each partition, offset -> record. starts: where the partitions begin now."""

    def __init__(self, brokers, topic):
        self.brokers, self.topic = brokers, topic
        self.records, self.starts = [{} for _ in range(PARTITIONS)], [0] * PARTITIONS

    def read_again(self):
        """Adds the new records. Fails if one that isn't deleted is no longer there."""
        for p, messages in enumerate(read_messages(self.brokers, self.topic)):
            known = [(offset, record) for offset, record in self.records[p].items() if offset >= self.starts[p]]
            found = [(message.offset(), key_of(message.value())) for message in messages]
            assert found[:len(known)] == known, f"{self.topic}-{p} has changed: {sorted(set(known) ^ set(found[:len(known)]))[:5]}"
            assert all(a[0] < b[0] for a, b in zip(found, found[1:])), f"{self.topic}-{p} is read out of order"
            self.records[p].update(found)

    def read_again_and_delete(self, directory):
        """Deletes the records that it has now read for the second time."""
        starts = [max(records, default=0) for records in self.records]
        self.read_again()
        file = directory / "delete.json"
        file.write_text(json.dumps({"partitions": [{"topic": self.topic, "partition": p, "offset": n} for p, n in enumerate(starts)]}))
        self.brokers.weir("delete-records", "--offset-json-file", file)
        self.starts = starts


class Workload:
    """Creates the topics and starts the clients. segment_setting: the setting that allows tiny segments."""

    def __init__(self, cluster, segment_setting="internal.segment.bytes"):
        self.cluster = cluster
        for topic, config in {PLAIN: {}, TRANSACTIONAL: {}, KEYED: {"cleanup.policy": "compact"}, PROBES: {"retention.bytes": 1}}.items():
            clients.create_topic(cluster, topic, PARTITIONS, replicas=3, config=config)
        self.loads = [Load(cluster, PLAIN, name, **LOAD).start() for name in ("first", "second")]
        self.keyed = KeyedLoad(cluster, KEYED, "keyed", **LOAD).start()
        self.writer = Transactions(cluster, TRANSACTIONAL, "writer", pause=0.25).start()
        self.group = Group(cluster)
        self.histories = {topic: History(cluster, topic) for topic in (PLAIN, TRANSACTIONAL)}
        for group, offset in IDLE_GROUPS.items():
            self._call_as(group, lambda consumer: consumer.commit(offsets=[TopicPartition(PLAIN, 0, offset)], asynchronous=False))
        self.writer.wait_committed()  # now the internal topics exist
        for topic, size in SEGMENT_BYTES.items():
            cluster.weir("configs", "--alter", "--topic", topic, "--add-config", f"{segment_setting}={size}")

    def add_java_producer(self):
        self.loads.append(Load(self.cluster, PLAIN, "java", pause=LOAD["pause"], producer=JavaProducer(self.cluster)).start())

    def count_duplicates(self):
        """For each producer of PLAIN, how many surplus copies of its records the group has read."""
        copies = collections.Counter(record for read in self.group.read for record in list(read.values()))
        return {load.name: sum(n - 1 for (name, _), n in copies.items() if name == load.name) for load in self.loads}

    def _call_as(self, group, call):
        consumer = clients.consumer(self.cluster, {"group.id": group})
        try:
            return until(f"the coordinator of {group} responds", lambda: call(consumer), ignore=KafkaException)[0]
        finally:
            consumer.close()

    def start_of(self, topic, partition):
        return self.histories[topic].starts[partition] if topic in self.histories else 0

    def wait_writable(self, nodes, seconds):
        """Waits until each partition of PROBES has acknowledged a record at one of the nodes. No client library's timers delay that."""
        def stores(node, partition):
            try:
                return produce(node, PROBES, b"probe", partition, timeout=1)[0] == 0
            except OSError:
                return False

        waiting = set(range(PARTITIONS))

        def all_have_stored():
            waiting.difference_update([p for p in waiting if any(stores(node, p) for node in nodes)])
            return not waiting
        until("all partitions take records", all_have_stored, seconds, state=lambda: f"{PROBES}: {waiting} don't")

    def wait_progress(self, offsets):
        """Waits until all producers have written something new, and the group has committed these offsets of PLAIN."""
        for load in (*self.loads, self.keyed):
            load.wait_acked()
        self.writer.wait_committed()
        self.group.wait_committed(offsets)

    def _check_compacted(self):
        """Each key has its last value, and no deleted key is back. No group has lost its offset."""
        def differences():
            messages = (message for partition in read_messages(self.cluster, KEYED) for message in partition)
            found = without_deleted({message.key(): message.value() for message in messages})
            return sorted(found.items() ^ self.keyed.hold_and_get_values().items())

        self.keyed.hold_and_get_values()
        until(f"{KEYED} has the last value of each key", lambda: not differences(), seconds=10, state=lambda: differences()[:10])
        self.keyed.on_hold = False
        for group, offset in IDLE_GROUPS.items():
            assert self._call_as(group, lambda consumer: consumer.committed([TopicPartition(PLAIN, 0)], 10)).offset == offset, group

    def audit(self):
        """Reads all topics from their beginning, and deletes old records."""
        self.group.wait_committed([len(records) for records in self.histories[PLAIN].records])
        for history in self.histories.values():
            history.read_again_and_delete(self.cluster.dir)
        self._check_compacted()

    def end_and_check(self):
        """Each acknowledged record has been read once and in order, by the audits and by the group. Returns their number."""
        for worker in (*self.loads, self.keyed, self.writer):
            worker.end()
        self._check_compacted()
        plain, transactional = self.histories[PLAIN], self.histories[TRANSACTIONAL]
        committed = {(p, self.writer.name, n) for n, outcome in enumerate(self.writer.committed) if outcome for p in range(PARTITIONS)}

        def transactions_read():
            return collections.Counter((p, *record) for p, records in enumerate(transactional.records) for record in records.values())

        def has_read_all():  # markers, and a new leader's high watermark, may come a moment late
            plain.read_again()
            transactional.read_again()
            return sum(map(len, plain.records)) >= sum(load.sent for load in self.loads) and committed <= set(transactions_read())
        until("all acknowledged records are read", has_read_all, seconds=10)
        check_stored(self.loads, [[records[offset] for offset in range(len(records))] for records in plain.records])
        check_transactions([self.writer], transactions_read())
        self.group.wait_committed([len(records) for records in plain.records])
        for member in self.group.members:
            member.end()
        assert self.group.read == plain.records, "the group has read other records than are stored"
        return sum(len(load.acked) for load in (*self.loads, self.keyed)) + len(committed)
