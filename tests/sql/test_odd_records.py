"""Records that Produce accepts and librdkafka stumbles over. A query goes on."""
import ctypes
import os

import pytest

from harness import wire
from sql.support import RunningQuery, create_topic, produce, query, sql_status

GZIP, SNAPPY, LZ4, ZSTD = 1, 2, 3, 4


def write_batch(broker, topic, batch):
    with wire.Connection(broker.bootstrap) as connection:
        assert wire.produce_error(connection.exchange(wire.produce(topic, batch)))[0] == 0


def start_copy(broker, topic, directory):
    (directory / "copy.sql").write_text(f"""CREATE STREAM s (n INT) WITH (kafka_topic='{topic}', value_format='JSON');
                                            CREATE STREAM {topic}_copy AS SELECT n FROM s;""")
    return RunningQuery(directory / "query", broker, "--file", directory / "copy.sql").start()


def test_too_many_headers_stop_no_query(broker, topic, tmp_path):
    create_topic(broker, topic, partitions=1)
    body = bytes(3) + wire.varint(-1) + wire.varint(7) + b'{"N":1}' + wire.varint(100_001) + bytes(2) * 100_001
    write_batch(broker, topic, wire.batch(wire.varint(len(body)) + body))
    produce(broker, topic, [{"N": 2}])
    both = [{"N": 1}, {"N": 2}]
    for emit in "", "EMIT CHANGES":
        assert query(broker, f"SELECT n FROM {topic} {emit} LIMIT 2") == both
        done = broker.weir("sql", "--json", f"SELECT n, ROWHEADERS AS h FROM {topic} {emit} LIMIT 1")
        assert done.stdout == '{"N":2,"H":[]}\n' and "more headers than can be read" in done.stderr
    copy = start_copy(broker, topic, tmp_path)
    copy.wait_until("it has started", lambda: topic.upper() in str(sql_status(broker)))
    copy.wait_until("it has copied both", lambda: query(broker, f"SELECT count(*) AS n FROM {topic}_copy") == [{"N": 2}])
    log = "SELECT source_offset AS o FROM ksql_processing_log WHERE reason LIKE '%headers%left out%'"
    copy.wait_until("it has logged the first", lambda: query(broker, log) == [{"O": 0}])
    copy.stop()


@pytest.mark.soak
def test_a_batch_that_unpacks_to_100_mib_is_read(broker, topic):
    broker.weir("topics --create --config max.message.bytes=50000000", "--topic", topic)
    records = b"".join(wire.record(i, os.urandom(400_000).ljust(1 << 20)) for i in range(100))
    write_batch(broker, topic, wire.batch(wire.compress(ZSTD, records), ZSTD, 100))
    assert query(broker, f"SELECT count(ROWVALUE_BYTES) AS n FROM {topic}") == [{"N": 100}]


def snappy_stream(data):
    block = wire.compress(SNAPPY, data)
    return b"\x82SNAPPY\0" + 2 * (1).to_bytes(4) + len(block).to_bytes(4) + block


def lz4_frame(header, data, end):
    checksum = ctypes.CDLL("libxxhash.so.0").XXH32(header, ctypes.c_size_t(len(header)), 0) >> 8 & 0xff
    return b"\x04\x22\x4d\x18" + header + bytes([checksum]) + (len(data) | 1 << 31).to_bytes(4, "little") + data + bytes(4) + end


def test_batches_that_only_java_could_unpack_are_read(broker, topic):
    """The broker compresses them again."""
    first, second = wire.record(0, b"{}"), wire.record(1, b"{}")
    batches = [(GZIP, wire.compress(GZIP, first) + wire.compress(GZIP, second)), (SNAPPY, snappy_stream(first) + snappy_stream(second)),
               (LZ4, lz4_frame(b"\x60\x40", first + second, b"more")), (LZ4, lz4_frame(b"\x64\x40", first + second, b"sum?")),
               (LZ4, lz4_frame(b"\x68\x40" + (99).to_bytes(8, "little"), first + second, b""))]
    create_topic(broker, topic, partitions=1)
    for codec, data in batches:
        write_batch(broker, topic, wire.batch(data, codec, 2))
    assert query(broker, f"SELECT count(*) AS n FROM {topic}") == [{"N": 2 * len(batches)}]
