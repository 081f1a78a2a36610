"""weir's partitions are in Kafka's format: Kafka's tools read them, and each program serves a copy of the other's."""
import re
import shutil

import pytest
from confluent_kafka import KafkaError, TopicPartition

from clients import records, toolchain
from harness import clients, kafka, wire
from harness.node import weir, weir_program
from harness.process import run
from harness.wait import LIMIT, until

pytestmark = pytest.mark.java

DUMP_LOG = "org.apache.kafka.tools.DumpLogSegments"
SMALL = [f"disk-{kind}{codec}" for kind in ("", "idem-") for codec in records.CODECS]
BIG, BIG_COUNT = "disk-big", 3000  # several segments, with entries in their indexes
TOPICS = [*SMALL, BIG]
COMPLAINT = re.compile(r"(?i)mismatch|isvalid: false|not found in the log|out of order|could not|exception|corrupt|non-consecutive|"
                       r"should be")
# Kafka's tool assumes offset -1 before every file, so it prints this false warning for each segment but a partition's first.
FALSE_COMPLAINT = re.compile(r"Non-consecutive offsets in .*/0*(\d+)\.log\n  -1 is followed by \1\n")


def java_client(*words):
    """Returns the fields of each line of its output."""
    rows = [line.split("\t") for line in run(*toolchain.java("Client"), *words, timeout=600).stdout.splitlines()]
    assert not [row for row in rows if "ERROR" in row]
    return rows


def read(node):
    """Topic -> its records, as the Java client reads them."""
    found = {topic: [] for topic in TOPICS}
    for _, topic, *fields in java_client("dump", node.bootstrap, *TOPICS):
        found[topic].append("\t".join(fields))
    return found


def fill(node, records_file):
    """Writes each codec with and without idempotence, and the big topic. Returns what read() finds."""
    java_client(node.bootstrap, "disk", ",".join(records.CODECS), records_file)
    clients.create_topic(node, BIG, config={"segment.bytes": "1048576", "retention.ms": "-1"})
    producer = clients.producer(node, {"enable.idempotence": True, "batch.size": 8192})
    for i in range(BIG_COUNT):
        producer.produce(BIG, b"%04d " % i * 200, timestamp=records.T0 + i)
    assert producer.flush(LIMIT) == 0
    found = read(node)
    assert len(found[BIG]) == BIG_COUNT
    for topic in SMALL:
        assert found[topic] == numbered(0), topic
    return found


def numbered(first_offset):
    return [f"{offset}\t{records.line(*record)}" for offset, record in enumerate(records.records(), first_offset)]


@pytest.fixture
def records_file(tmp_path):
    records.write(tmp_path / "records")
    return tmp_path / "records"


def dump_log(kafka_tools, files, *flags):
    assert files
    done = kafka_tools(DUMP_LOG, *flags, "--files", ",".join(map(str, files)))
    assert done.returncode == 0, done.stderr
    return done.stdout + done.stderr


def test_kafkas_tool_finds_no_fault_in_segments_indexes_and_snapshots(kafka_tools, records_file, tmp_path):
    """kafka-dump-log.sh reads every record, and checks every index."""
    node = weir_program.node(tmp_path / "node").start()
    written = fill(node, records_file)
    node.stop()
    assert len(list(node.data.glob(f"{BIG}-0/*.log"))) > 1
    for ending in (".log", ".index", ".timeindex", ".snapshot"):
        flags = ["--deep-iteration", "--print-data-log"] if ending == ".log" else []
        text = FALSE_COMPLAINT.sub("", dump_log(kafka_tools, sorted(node.data.glob(f"disk-*/*{ending}")), *flags))
        assert not [line[:300] for line in text.splitlines() if COMPLAINT.search(line.split(" payload:")[0])]
        if ending == ".log":
            assert len(re.findall(r"(?m)^\| offset: ", text)) == sum(map(len, written.values()))


# The producer, and what it writes or how its transaction ends. Each step takes one offset.
TRANSACTIONS = [(0, "a0"), (0, "a1"), (1, "b0"), (0, "abort"), (1, "b1"), (0, "a2"), (0, "commit"), (0, "a3"), (1, "abort"), (1, "b2"),
                (1, "commit"), (0, "abort"), (1, "b3"), (1, "commit")]


def test_aborted_transactions(program, recording, kafka_tools, tmp_path):
    """After transactions that overlap, a consumer gets the same committed records as from Kafka, and the .txnindex has the same entries.
    `weir dump` names the states of the transactions as Kafka's tool does."""
    node = program.node(tmp_path).start()
    clients.create_topic(node, "t")
    producers = [clients.producer(node, {"transactional.id": f"p{i}", "linger.ms": 0}) for i in range(2)]
    for producer in producers:
        producer.init_transactions(LIMIT)
        producer.begin_transaction()
    uncommitted = clients.consumer(node, {"isolation.level": "read_uncommitted"})
    for offset, (i, step) in enumerate(TRANSACTIONS):
        if step in ("abort", "commit"):
            getattr(producers[i], f"{step}_transaction")(LIMIT)
            producers[i].begin_transaction()
        else:
            producers[i].produce("t", step.encode(), partition=0)
            assert producers[i].flush(LIMIT) == 0
        # The producer gets its EndTxn response before the marker is written.
        until(f"offset {offset} is written", lambda: uncommitted.get_watermark_offsets(TopicPartition("t", 0), LIMIT)[1] > offset)
    consumer, committed = clients.consumer(node, {"isolation.level": "read_committed"}), []
    consumer.assign([TopicPartition("t", 0, 0)])
    while not (message := consumer.poll(LIMIT)).error():
        committed.append(f"{message.offset()} {message.value().decode()}")
    assert message.error().code() == KafkaError._PARTITION_EOF
    consumer.close()
    uncommitted.close()
    node.stop()
    states = max(node.data.glob("__transaction_state-*/*.log"), key=lambda path: path.stat().st_size)
    ours, kafkas = (re.findall('"transactionStatus":[^,]*,', text) for text in (
        weir("dump", "--transaction-log-decoder", "--files", states).stdout, dump_log(kafka_tools, [states], "--transaction-log-decoder")))
    assert ours and ours == kafkas
    index = dump_log(kafka_tools, list(node.data.glob("t-0/*.txnindex"))).replace(str(node.data), "<data>")
    ids = list(dict.fromkeys(re.findall(r"producerId: \d+", index)))  # each program allocates producer ids in its own blocks
    index = re.sub(r"producerId: \d+", lambda match: f"producerId: <producer {ids.index(match[0]) + 1}>", index)
    recording.check({"committed records": "\n".join([*committed, f"end {message.offset()}"]), "kafka-dump-log.sh": index})


@pytest.mark.soak
@pytest.mark.kafka
@pytest.mark.parametrize("writer, reader", [(weir_program, kafka.program), (kafka.program, weir_program)], ids=["to_kafka", "to_weir"])
def test_copied_partitions_are_served_and_take_new_records(records_file, tmp_path, writer, reader):
    """weir and Kafka each serve and append to partition directories copied from the other. Only the topic id is changed."""
    source, target = writer.node(tmp_path / "source").start(), reader.node(tmp_path / "target").start()
    written = fill(source, records_file)
    source.stop()
    java_client("create", target.bootstrap, *TOPICS)
    java_client("append", target.bootstrap, records_file, *TOPICS)  # so that each has a directory
    target.stop()
    for topic in TOPICS:
        directory = target.data / f"{topic}-0"
        topic_id = (directory / "partition.metadata").read_bytes()
        shutil.rmtree(directory)
        shutil.copytree(source.data / directory.name, directory)
        (directory / "partition.metadata").write_bytes(topic_id)
    target.start()
    assert read(target) == written
    appended = java_client("append", target.bootstrap, records_file, *TOPICS)
    assert appended == [["append", topic, str(len(written[topic])), str(len(written[topic]) + 39)] for topic in TOPICS]
    assert read(target) == {topic: lines + numbered(len(lines)) for topic, lines in written.items()}
    target.stop()


@pytest.mark.soak
@pytest.mark.kafka
def test_kafka_takes_a_producers_last_row_from_a_snapshot(tmp_path):
    """weir's snapshot has five rows for the producer. Kafka recognizes the last batch, and takes the next one."""
    def send(node, sequence):
        with wire.Connection(node.bootstrap) as connection:
            batch = wire.batch(wire.record(0, b"value"), producer=(7, 0, sequence))
            return wire.produce_error(connection.exchange(wire.produce("t", batch)))

    source, target = weir_program.node(tmp_path / "source"), kafka.program.node(tmp_path / "target")
    for node in source, target:
        clients.create_topic(node.start(), "t")
        until("the node leads", lambda: send(node, 0) == (0, 0))
        assert [send(node, n) for n in range(1, 5)] == [(0, n) for n in range(1, 5)]
        node.stop()
    shutil.copy(source.data / f"t-0/{5:020}.snapshot", target.data / "t-0")
    target.start()
    until("Kafka recognizes the last batch", lambda: send(target, 4) == (0, 4))
    assert send(target, 3)[0] == KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER, "Kafka has scanned the log instead"
    assert [send(target, n) for n in range(5, 10)] == [(0, n) for n in range(5, 10)]
    assert send(target, 4)[0] == KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER, "compatibility.md says that Kafka refuses so late a retry"
