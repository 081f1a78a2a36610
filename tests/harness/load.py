"""Clients that run while a test injects faults, and the checks of what was stored. Their topics have PARTITIONS partitions."""
import collections
import threading
import time

from confluent_kafka import KafkaError, KafkaException, TopicPartition, libversion

from harness import clients
from harness.cleanup import at_end
from harness.wait import LIMIT, until

PARTITIONS = 3
IN_FLIGHT = 400  # the most unacknowledged records per producer
# With two requests in flight, an idempotent librdkafka before 2.3 can end with a fatal error (its pull request 4438): a leader dies with a
# batch, the next leader refuses the retry for now, and so it must reject the following batch with OUT_OF_ORDER_SEQUENCE_NUMBER.
PRODUCER = {"acks": "all", "linger.ms": 2, "max.in.flight": 1 if libversion()[1] < 0x02030000 else 5}
# That setting counts each connection by itself. If the old leader's connection stays open, only one record at a time avoids the bug.
IN_FLIGHT_WITH_SILENT_LEADERS = 1 if PRODUCER["max.in.flight"] == 1 else IN_FLIGHT
NOT_FAILURES = (KafkaError._PARTITION_EOF, KafkaError._TRANSPORT, KafkaError._ALL_BROKERS_DOWN)


class Worker(threading.Thread):
    """A thread that runs until `ending` is set or the test ends."""

    def __init__(self, name):
        super().__init__(name=name, daemon=True)
        self.ending = threading.Event()
        at_end(self.ending.set)

    def start(self):
        super().start()
        return self

    def end(self):
        self.ending.set()
        self.join(2 * LIMIT)
        assert not self.is_alive(), f"{self.name} doesn't end"


def value_of(name, number):
    return f"{name}:{number}:".encode() + bytes(number % 700)


def key_of(value):
    """The name of the writer and the number of the record. Fails if the record is torn."""
    name, number, _ = value.split(b":", 2)
    assert value == value_of(name.decode(), int(number)), f"torn record {value[:50]}"
    return name.decode(), int(number)


class Load(Worker):
    """A producer that continues through every fault. acked: number of the record -> (partition, offset). pause: seconds between records.
    producer: one to use in place of librdkafka's."""

    def __init__(self, brokers, topic, name="load", idempotent=True, settings=None, pause=0.002, in_flight=IN_FLIGHT, producer=None):
        super().__init__(name)
        self.topic, self.idempotent, self.pause, self.in_flight = topic, idempotent, pause, in_flight
        self.on_hold = False  # while it is true, no new records are sent
        self.acked, self.failed, self.sent, self._newest_acked = {}, [], 0, collections.Counter()
        self._producer = producer or clients.producer(brokers, {**PRODUCER, "enable.idempotence": idempotent, **(settings or {})})

    def record(self, number):
        """The arguments of produce() for the record with this number."""
        return {"value": value_of(self.name, number), "partition": number % PARTITIONS}

    def _delivered(self, number, error, message):
        if error:
            self.failed.append((number, error.str()))
        else:
            self.acked[number] = (message.partition(), message.offset())
            self._newest_acked[message.partition()] = number + 1

    def run(self):
        while not self.ending.is_set():
            if not self.on_hold and self.sent - len(self.acked) - len(self.failed) < self.in_flight:
                number, self.sent = self.sent, self.sent + 1
                self._producer.produce(self.topic, **self.record(number),
                                       on_delivery=lambda error, message, number=number: self._delivered(number, error, message))
                self._producer.poll(0)
                time.sleep(self.pause)
            else:
                self._producer.poll(0.01)

    def wait_acked(self, partitions=range(PARTITIONS)):
        """Waits until each of the partitions has acknowledged a record that was sent after this call."""
        sent = self.sent
        until(f"{self.name} gets new acknowledgements", lambda: all(self._newest_acked[p] > sent for p in partitions),
              state=lambda: f"sent {self.sent}, acknowledged {len(self.acked)}, failed {self.failed[:3]}")

    def end(self):
        """Fails unless every record was acknowledged."""
        super().end()
        assert self._producer.flush(LIMIT) == 0, f"{self.name}: some records got no response"
        assert not self.failed, f"{self.name}: {self.failed[:3]}"


def reader_of(brokers, topic, partitions=PARTITIONS, settings=None):
    consumer = clients.consumer(brokers, settings)
    consumer.assign([TopicPartition(topic, p, 0) for p in range(partitions)])
    return consumer


def read_more(consumer, stored, on_disconnect=lambda error: None):
    """Adds the next records to `stored`, and returns the partitions that reached their end. Fails on a gap, a wrong CRC or an error."""
    ends = set()
    for message in consumer.consume(1000, 0.1):
        if error := message.error():
            assert error.code() in NOT_FAILURES, error.str()
            if error.code() == KafkaError._PARTITION_EOF:
                ends.add(message.partition())
            else:
                on_disconnect(error)
        else:
            records = stored[message.partition()]
            assert message.offset() == len(records), f"partition {message.partition()}: offset {message.offset()}, not {len(records)}"
            records.append(key_of(message.value()))
    return ends


def read_all(brokers, topic, partitions=PARTITIONS, settings=None):
    """The records that Loads have written, for each partition in order: (name of the load, number of the record)."""
    consumer, stored, ends = reader_of(brokers, topic, partitions, settings), [[] for _ in range(partitions)], set()
    limit = time.monotonic() + LIMIT
    try:
        while len(ends) < partitions:
            assert time.monotonic() < limit, f"{topic} wasn't read to its end in {LIMIT} s"
            ends |= read_more(consumer, stored)
    finally:
        consumer.close()
    return stored


class Reader(Worker):
    """A consumer that reads what Loads write, through every fault. `stored` is like the result of read_all(). `errors` has the
    lost connections that the client passed on to the application."""

    def __init__(self, brokers, topic):
        super().__init__(f"reader of {topic}")
        self.stored, self._consumer = [[] for _ in range(PARTITIONS)], reader_of(brokers, topic)
        self.errors = []

    def run(self):
        try:
            while not self.ending.is_set():
                read_more(self._consumer, self.stored, self.errors.append)
        finally:
            self._consumer.close()

    def end_with(self, stored):
        """Stops the reader, and fails unless it has read exactly these records."""
        until(f"the {self.name} has read everything", lambda: not self.is_alive() or sum(map(len, self.stored)) >= sum(map(len, stored)))
        self.end()
        assert self.stored == stored, f"the {self.name} has read other records than are stored"


def check_acked(load, acked, stored):
    """Each record of `acked` is stored where it was acknowledged, and only once if the producer is idempotent."""
    places = collections.defaultdict(list)
    for partition, records in enumerate(stored):
        for offset, (name, number) in enumerate(records):
            if name == load.name:
                places[number].append((partition, offset))
    for number, place in acked.items():
        found = places[number]
        assert found, f"{load.name}: record {number}, acknowledged at {place}, is lost"
        # If a batch gets a retriable error and the next one succeeds, librdkafka reports both as stored, the first without an offset.
        no_offset = load.idempotent and (place[1] is None or place[1] < 0)
        assert place in found or no_offset, f"{load.name}: record {number} is at {found}, not at {place}"
        assert len(found) == 1 or not load.idempotent, f"{load.name}: record {number} is stored {len(found)} times: {found}"


def end_and_check(brokers, *loads):
    """Ends the loads of one topic, and returns its records after check_stored()."""
    for load in loads:
        load.end()
    stored = read_all(brokers, loads[0].topic)
    check_stored(loads, stored)
    return stored


def check_stored(loads, stored):
    """Fails if a record is lost or torn, or if an idempotent producer's records are duplicated or out of order."""
    for load in loads:
        assert load.acked, f"{load.name} has written nothing"
        check_acked(load, load.acked, stored)
        for partition, records in enumerate(stored if load.idempotent else ()):
            numbers = [number for name, number in records if name == load.name]
            assert numbers == sorted(numbers), f"{load.name}: partition {partition} is out of order"


class Transactions(Worker):
    """Writes one transaction after the other, each with a record for every partition, and aborts every fourth.
    committed: for each transaction True, False, or None if the producer didn't learn the result. pause: seconds between them."""

    def __init__(self, brokers, topic, name, pause=0):
        super().__init__(name)
        self.brokers, self.topic, self.pause, self.committed, self.failed = brokers, topic, pause, [], []
        self.on_hold = False  # while it is true, no transaction begins

    def _new_producer(self):
        producer = clients.producer(self.brokers, {"transactional.id": self.name, "linger.ms": 0, "transaction.timeout.ms": 30000})
        # If librdkafka before 2.10 connects to a node just as it dies, it finds no coordinator until that node is back.
        # So this gives up early, and run() creates a new producer.
        producer.init_transactions(10)
        return producer

    def _write(self, producer, number):
        producer.begin_transaction()
        for partition in range(PARTITIONS):
            producer.produce(self.topic, value_of(self.name, number), partition=partition)
        commit = number % 4 != 0
        if not commit:
            producer.flush(60)  # otherwise the client drops the records that it hasn't sent
        while True:
            try:
                (producer.commit_transaction if commit else producer.abort_transaction)(60)
                return commit
            except KafkaException as e:
                if e.args[0].txn_requires_abort():
                    commit = False
                elif not e.args[0].retriable() or self.ending.is_set():
                    raise

    def run(self):
        producer = None
        while not self.ending.wait(self.pause):
            if self.on_hold:
                continue
            self.committed.append(None)
            try:
                producer = self._new_producer() if producer is None else producer
                self.committed[-1] = self._write(producer, len(self.committed) - 1)
            except KafkaException as e:
                self.failed.append(e.args[0].str())
                producer = None

    def wait_committed(self):
        """Waits until a transaction that began after this call has committed."""
        begun = len(self.committed)
        until(f"{self.name} commits again", lambda: any(self.committed[begun:]), state=lambda: self.failed[-3:])


def end_and_check_transactions(brokers, *writers):
    """Ends the writers of one topic. A consumer with read_committed must see each committed transaction once, and no aborted one."""
    for writer in writers:
        writer.end()
    consumer, seen, ends = reader_of(brokers, writers[0].topic), collections.Counter(), set()
    missing = {(p, w.name, n) for w in writers for n, committed in enumerate(w.committed) if committed for p in range(PARTITIONS)}

    def has_read_all():  # the markers may come a moment after the producer's response
        for message in consumer.consume(10000, 0.1):
            if not message.error():
                record = (message.partition(), *key_of(message.value()))
                seen[record] += 1
                missing.discard(record)
            elif message.error().code() == KafkaError._PARTITION_EOF:
                ends.add(message.partition())
        return not missing and len(ends) == PARTITIONS
    until("every committed transaction is read", has_read_all, state=lambda: f"{len(missing)} are missing: {sorted(missing)[:5]}")
    consumer.close()
    check_transactions(writers, seen)


def check_transactions(writers, seen):
    """seen: (partition, name of the writer, number of the transaction) -> how often a consumer with read_committed has read it."""
    for writer in writers:
        for number, committed in enumerate(writer.committed):
            counts = [seen[p, writer.name, number] for p in range(PARTITIONS)]
            allowed = [0, 1] if committed is None else [int(committed)]
            assert counts in [[n] * PARTITIONS for n in allowed], f"{writer.name}: transaction {number}, {committed=}, read {counts} times"
