"""Each client writes the records of records.py with every codec, and reads them back: from the beginning, from offsets and from
timestamps. What it must report follows from the records alone. A live Kafka confirms these expectations."""
from collections import namedtuple

import pytest

from clients import records, segment, toolchain
from harness import kafka

COUNT = len(records.records())

# command: builds the client.
# found, not_found: how it prints the result of a search by timestamp.
# reads_from_time: it also prints the records from there on.
# null_header: what the client writes for a header without a value.
# reads: whether the client can consume. Otherwise the Java client reads what it wrote.
Client = namedtuple("Client", "command found not_found reads_from_time null_header reads", defaults=[True, None, True])
LIBRDKAFKA, JAVA = ("{offset}\t-", "-1\t-"), ("{offset}\t{time}", "none")
CLIENTS = {
    "kcat": Client(lambda: toolchain.debian_python("client_kcat.py"), None, None),
    "librdkafka-debian": Client(lambda: toolchain.debian_python("client_confluent.py"), *LIBRDKAFKA),
    "librdkafka": Client(lambda: toolchain.pypi_python("client_confluent.py"), *LIBRDKAFKA),
    "java-2.1.0": Client(lambda: toolchain.java("Client", "2.1.0"), *JAVA),
    "java-3.6.2": Client(lambda: toolchain.java("Client", "3.6.2"), *JAVA),
    "java": Client(lambda: toolchain.java("Client"), *JAVA),
    "kafka-python": Client(lambda: toolchain.pypi_python("client_kafka_python.py"), *JAVA, null_header=b""),
    "franz-go": Client(lambda: toolchain.go("franz"), "{offset}\t{time}", f"{COUNT}\t-1", reads_from_time=False),
    "sarama": Client(lambda: toolchain.go("sarama"), *LIBRDKAFKA, reads_from_time=False),
    "kafkajs": Client(lambda: toolchain.node_js("client.js"), "{offset}", f"{COUNT}", reads_from_time=False, null_header=b"", reads=False),
}
MARKS = {
    "kcat": [pytest.mark.basic, pytest.mark.asan, pytest.mark.needs("kcat")],
    "librdkafka-debian": [pytest.mark.basic, pytest.mark.asan],
    "java-2.1.0": [pytest.mark.java],
    "java-3.6.2": [pytest.mark.java, pytest.mark.soak],
    "java": [pytest.mark.java],
    "kafkajs": [pytest.mark.java],
}


def topics(name):
    """Topic -> its codec, and whether its producer is idempotent."""
    return {f"{name}-{idem}{codec}": (codec, bool(idem)) for codec in records.CODECS for idem in ("", "idem-")}


def expected_records(name):
    """The records with their offsets, as the client prints them."""
    if name == "kcat":  # kcat writes different records
        values = [f"key-{i % 7}\tweir {i:03} {'x' * 100}" if i % 5 else f"None\tno key {'y' * 100} {i}" for i in range(COUNT)]
        return [f"{offset}\tnow\t{value}\ta\t1\tb\ttwo\ta\t" for offset, value in enumerate(values)]
    null = CLIENTS[name].null_header
    return [f"{offset}\t" + records.line(time, key, value, [(n, null if v is None else v) for n, v in headers])
            for offset, (time, key, value, headers) in enumerate(records.records())]


def expected_searches(client, lines):
    """The expected results of searches by timestamp: the first record with that timestamp or a later one."""
    for wanted in records.TIMES:
        offset, time = next(((i, record[0]) for i, record in enumerate(records.records()) if record[0] >= wanted), (COUNT, None))
        yield f"{wanted}\t" + (client.found.format(offset=offset, time=time) if time else client.not_found)
        if client.reads_from_time:
            yield from (f"{wanted}\t{line}" for line in lines[offset:])


def expected_report(name):
    client, lines = CLIENTS[name], expected_records(name)
    report = {"create": sorted(topics(name))}
    for codec in records.CODECS:
        report[f"produce-{codec}"] = report[f"idem-{codec}"] = [f"0\t{COUNT - 1}"]
        if client.reads:
            report[f"read-{codec}"] = report[f"read-idem-{codec}"] = lines
            report[f"offset-{codec}"] = [f"{start}\t{line}" for start in records.OFFSETS for line in lines[start:]]
        if name == "kcat":
            report[f"offset-{codec}"] += [f"-3\t{line}" for line in lines[-3:]]
            report[f"time-{codec}"] = [f"{offset}\tright" for offset in (0, 9, 20, 39)] + [f"kcat-{codec} [0] offset -1"]
            report[f"ends-{codec}"] = [f"kcat-{codec} [0] offset {offset}" for offset in (0, COUNT)]
        else:
            report[f"time-{codec}"] = list(expected_searches(client, lines))
            report[f"ends-{codec}"] = [f"0\t{COUNT}"]
    return report


def check_report(node, name, directory):
    records.write(directory / "records")
    report = toolchain.report(CLIENTS[name].command(), node.bootstrap, name, ",".join(records.CODECS), directory / "records")
    expected = expected_report(name)
    for check in {**expected, **report}:
        assert report.get(check) == expected.get(check), check
    if not CLIENTS[name].reads:
        read = toolchain.report(toolchain.java("Client"), "dump", node.bootstrap, *topics(name))["read"]
        assert read == [f"{topic}\t{line}" for topic in topics(name) for line in expected_records(name)]


@pytest.mark.parametrize("name", [pytest.param(name, marks=MARKS.get(name, ())) for name in CLIENTS])
def test_client_reads_what_it_wrote(node, name, tmp_path):
    """A client library reads back the records that it wrote. The segments hold its batches with their codec, producer id and sequence."""
    check_report(node, name, tmp_path)
    for topic, (codec, idempotent) in topics(name).items():
        partition, = node.data.rglob(f"{topic}-0")
        assert segment.problem(str(partition), records.CODECS[codec], COUNT, idempotent) is None, topic


@pytest.fixture(scope="module")
def kafka_node(tmp_path_factory):
    return kafka.program.node(tmp_path_factory.mktemp("kafka")).start()


@pytest.mark.kafka
@pytest.mark.soak
@pytest.mark.no_sanitizer
@pytest.mark.xdist_group("records-on-kafka")
@pytest.mark.parametrize("name", CLIENTS)
def test_client_reports_the_same_with_kafka(kafka_node, name, tmp_path):
    """A client library that writes and reads records on a real Kafka reports the results that are expected of weir."""
    check_report(kafka_node, name, tmp_path)
