"""Queries on records with schemas. tests/tools/test_schema_records.py has the formats."""
import struct

import pytest

from harness import clients
from sql.support import Record, RunningQuery, create_topic, error_of, produce, query
from tools.registries import AGE, NAME, FakeRegistry, framed, register, rest, user

pytestmark = pytest.mark.asan

DOWN = 503, {"message": "it is down"}


def wait_for_results(command, broker, topic, count):
    command.wait_until(f"{topic} has {count} records",
                       lambda: clients.partitions(broker, topic) and len(query(broker, f"SELECT offset FROM {topic}")) >= count)


def test_decoded_records_look_like_json_records(broker, topic):
    """Fields of all versions are columns, and keys are plain text: in scans, joins and continuous queries."""
    old, new, text = register(broker, topic, user(NAME)), register(broker, topic, user(NAME, AGE)), register(broker, "text", "string")
    create_topic(broker, topic, [Record(framed(old, b"\2A"), struct.pack(">i", 2)), Record(framed(new, b"\2B\4"), framed(text, b"\2A"))])
    rows = [{"key": "2", "name": "A", "age": None}, {"key": "A", "name": "B", "age": 2}]
    assert query(broker, f"SELECT key, name, age FROM {topic}") == rows
    assert query(broker, f"SELECT key, name, age FROM {topic} EMIT CHANGES LIMIT 2") == rows
    for field, name in (("age", "A"), ("name", "B")):
        assert query(broker, f"SELECT b.name FROM {topic} a JOIN latest('{topic}') b ON b.key = a.{field}") == [{"name": name}]


def test_a_query_says_why_records_stay_bytes(broker, topic):
    """So does the error about a column that is missing for that reason."""
    registry = FakeRegistry(lambda path: DOWN)
    create_topic(broker, topic, [framed(1, b"\xff")])
    result = broker.weir("sql --json", f"SELECT value FROM {topic}", registry.flag)
    assert "0000000001ff" in result.stdout and "can't be decoded: schema 1: it is down" in result.stderr
    assert "it is down" in error_of(broker, f"SELECT name FROM {topic}", registry.flag)


def test_a_persistent_query_waits_for_the_registry(broker, topic, tmp_path):
    """It skips no record meanwhile, and its copies keep their bytes."""
    records = [Record(framed(register(broker, topic, user(NAME)), b"\2A"), b"\0\0\0\1"),
               Record(framed(register(broker, topic, user(NAME, AGE)), b"\2A\4"), b"\0\0\0\2")]
    registry = FakeRegistry(lambda path: DOWN if len(registry.paths) == 2 else (200, rest(broker, path)))
    create_topic(broker, topic, records[:1])
    command = RunningQuery(tmp_path, broker, f"CREATE STREAM {topic}_a AS SELECT * FROM {topic} WHERE name = 'A'", registry.flag).start()
    wait_for_results(command, broker, f"{topic}_a", 1)
    produce(broker, topic, records)
    wait_for_results(command, broker, f"{topic}_a", 3)
    command.stop()
    assert len(registry.paths) == 3
    assert query(broker, f"SELECT key, value FROM {topic}_a", "--raw") == query(broker, f"SELECT key, value FROM {topic}", "--raw")


def test_a_persistent_query_that_began_raw_stays_raw(broker, topic, tmp_path):
    """Its fields would otherwise become NULL."""
    create_topic(broker, topic)
    for count, flags in ((1, ["--raw"]), (2, [])):
        produce(broker, topic, [{"schema": None, "payload": {"n": count}}])
        command = RunningQuery(tmp_path, broker, f"CREATE STREAM {topic}_n AS SELECT payload ->> 'n' AS n FROM {topic}", *flags).start()
        wait_for_results(command, broker, f"{topic}_n", count)
        command.stop()
    assert query(broker, f"SELECT n FROM {topic}_n") == [{"n": 1}, {"n": 2}]
