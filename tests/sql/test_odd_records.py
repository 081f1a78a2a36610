"""Records that Produce accepts and librdkafka stumbles over. A query goes on, or says why it can't."""
import os

import pytest

from harness import wire
from sql.support import RunningQuery, create_topic, produce, query, sql_status

LZ4, ZSTD = 3, 4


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


def test_the_status_shows_a_query_that_cannot_unpack_a_batch(broker, topic, tmp_path):
    create_topic(broker, topic, partitions=1)
    write_batch(broker, topic, wire.batch(wire.compress(LZ4, wire.record(0, b"{}")) + b"more", LZ4))
    assert start_copy(broker, topic, tmp_path).wait() == 1
    assert f"{topic}-0 has damaged records" in str(sql_status(broker))
