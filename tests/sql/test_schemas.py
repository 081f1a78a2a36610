"""Queries on records with schemas. tests/tools/test_schema_records.py has the formats."""
import base64
import struct

import pytest

from harness import clients
from sql.rest import Caller, Server
from sql.support import Record, RunningQuery, create_topic, error_of, produce, query
from tools.registries import AGE, NAME, FakeRegistry, framed, register, rest, user

pytestmark = pytest.mark.asan

DOWN = 503, {"message": "it is down"}


def wait_for_results(command, broker, topic, count):
    command.wait_until(f"{topic} has {count} records",
                       lambda: clients.partitions(broker, topic) and len(query(broker, f"SELECT ROWOFFSET FROM {topic}")) >= count)


def test_the_fields_of_all_versions_are_columns(broker, topic):
    """In scans, joins and push queries. The old record has the default of the new field."""
    old, new, text = register(broker, topic, user(NAME)), register(broker, topic, user(NAME, AGE)), register(broker, "text", "string")
    create_topic(broker, topic, [Record(framed(old, b"\2A"), framed(text, b"\2B")), Record(framed(new, b"\2B\4"), framed(text, b"\2C"))])
    rows = [{"ROWKEY": "B", "name": "A", "age": 0}, {"ROWKEY": "C", "name": "B", "age": 2}]
    for ending in "", "EMIT CHANGES LIMIT 2":
        assert query(broker, f"SELECT * FROM {topic} {ending}") == rows
    assert query(broker, f"SELECT b.name AS n FROM {topic} a JOIN LATEST('{topic}') b ON b.ROWKEY = a.name") == [{"N": "A"}]


def test_only_a_topic_with_schemas_needs_the_registry(broker, topic):
    """A single record with an id doesn't make it one."""
    registry = FakeRegistry(lambda path: DOWN)
    create_topic(broker, topic, [framed(1, b"\xff")])
    assert "it is down" in error_of(broker, f"SELECT name FROM {topic}", registry.flag)
    produce(broker, topic, ["a", "b"])
    assert query(broker, f"SELECT COUNT(ROWVALUE_TEXT) AS n FROM {topic}", registry.flag) == [{"N": 2}]


def test_a_persistent_query_waits_for_the_registry(broker, topic, tmp_path):
    """It skips no record meanwhile, and the keys keep their bytes."""
    old, new = register(broker, topic, user(NAME)), register(broker, topic, user(NAME, AGE))
    records = [Record(framed(old, b"\2A"), struct.pack(">i", 1)), Record(framed(new, b"\2A\4"), struct.pack(">i", -2))]
    late = f"/schemas/ids/{new}"
    registry = FakeRegistry(lambda path: DOWN if path == late and registry.paths.count(late) == 1 else (200, rest(broker, path)))
    create_topic(broker, topic, records[:1])
    (tmp_path / "q.sql").write_text(f"CREATE STREAM `{topic}_a` WITH (VALUE_FORMAT='JSON') AS SELECT name FROM {topic}")
    command = RunningQuery(tmp_path, broker, "--file", tmp_path / "q.sql", registry.flag).start()
    wait_for_results(command, broker, f"{topic}_a", 1)
    produce(broker, topic, records)
    wait_for_results(command, broker, f"{topic}_a", 3)
    command.stop()
    assert registry.paths.count(late) == 2
    assert query(broker, f"SELECT ROWKEY_BYTES, name FROM {topic}_a") == query(broker, f"SELECT ROWKEY_BYTES, name FROM {topic}")


def test_the_threads_of_a_server_use_the_registry(broker, topic, tmp_path):
    """They register, fetch and delete schemas. A result's schema may be given by its id."""
    server = Server(tmp_path / "server", broker)
    given = register(broker, topic, user(NAME))
    Caller(server).ksql(f"""CREATE STREAM a (`name` STRING) WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='PROTOBUF', PARTITIONS=1);
        CREATE STREAM b WITH (KAFKA_TOPIC='{topic}_b', VALUE_FORMAT='AVRO', VALUE_SCHEMA_ID={given}) AS SELECT * FROM a;
        INSERT INTO a VALUES ('A');""")
    assert Caller(server).rows("SELECT * FROM b EMIT CHANGES LIMIT 1;") == [["A"]]
    assert rest(broker, f"/subjects/{topic}_b-value/versions/latest")["id"] == given
    Caller(server).ksql("DROP STREAM b DELETE TOPIC;")
    assert f"{topic}_b-value" not in rest(broker, "/subjects")
    server.stop()


def produce_protobuf(broker, topic, text, *lines):
    rest(broker, f"/subjects/{topic}-value/versions", {"schemaType": "PROTOBUF", "schema": text})
    create_topic(broker, topic)
    broker.weir("produce", topic, input="\n".join(lines))


def test_protobuf_has_exact_numbers_and_its_zeros(broker, topic):
    """Also in nested messages, wrappers and maps. Only a field with presence can be NULL."""
    big = 2**53 + 1
    produce_protobuf(broker, topic, """syntax = "proto3"; import "google/protobuf/wrappers.proto"; message M {
        bool paid = 20; int64 total = 2; string s = 1; E e = 3; repeated fixed64 list = 4; map<int64, N> m = 5; N n = 6;
        google.protobuf.Int64Value w = 7; optional int32 o = 8; oneof x { int32 a = 9; } } message N { uint64 u = 1; } enum E { Z = 0; }""",
                     '{"total":9}', f'{{"total":{big},"paid":true,"list":[1],"m":{{"1":{{}}}},"n":{{}},"w":0,"o":0,"a":0}}')
    rows = [dict(paid=False, total=9, s="", e="Z", list=[], m={}, n=None, w=None, o=None, a=None),
            dict(paid=True, total=big, s="", e="Z", list=[1], m={"1": {"u": 0}}, n={"u": 0}, w=0, o=0, a=0)]
    for ending in "ORDER BY total", "EMIT CHANGES LIMIT 2":
        assert query(broker, f"SELECT {', '.join(rows[0])} FROM {topic} {ending}") == rows
    assert query(broker, f"SELECT total FROM {topic} WHERE total > 50") == [{"total": big}]


def test_proto2_has_its_declared_defaults(broker, topic):
    """A oneof's field that isn't chosen has none."""
    produce_protobuf(broker, topic, r"""message M { optional sint64 n = 1 [default = -7]; optional string s = 2 [default = "x"];
        optional bytes b = 3 [default = "\377"]; optional E e = 4 [default = B]; optional float f = 5 [default = 1.5];
        optional int32 o = 6; oneof x { int32 a = 7 [default = 1]; } } enum E { A = 1; B = 2; }""", "{}", '{"n":0,"o":0,"a":0}')
    row = dict(n=-7, s="x", b="/w==", e="B", f=1.5, o=None, a=None)
    assert query(broker, f"SELECT {', '.join(row)} FROM {topic}") == [row, row | dict(n=0, o=0, a=0)]


def test_avros_longs_and_decimals_are_numbers(broker, topic):
    """As text, 9 would be the greater one."""
    decimal = {"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2}
    register(broker, f"{topic}-value", user({"name": "n", "type": "long"}, {"name": "d", "type": decimal}))
    create_topic(broker, topic)
    broker.weir("produce", topic, input='{"n":9,"d":9.5}\n{"n":10000000000000001,"d":100.25}')
    assert query(broker, f"SELECT n, d FROM {topic} WHERE n > 50 OR d > 50") == [{"n": 10**16 + 1, "d": 100.25}]


def test_eight_bytes_need_a_schema_of_their_own_topic(broker, topic):
    """Otherwise they may be one of Java's longs."""
    data = framed(register(broker, f"{topic}_other-key", "int"), b"\x80\x80\1")
    create_topic(broker, topic, [Record(data, data)])
    assert query(broker, f"SELECT * FROM {topic}") == [{"ROWKEY": int.from_bytes(data, "big"), "ROWVAL": base64.b64encode(data).decode()}]
    for part in "key", "value":
        register(broker, f"{topic}-{part}", "int")
    assert query(broker, f"SELECT * FROM {topic}") == [{"ROWKEY": 8192, "ROWVAL": 8192}]


def test_a_record_with_the_id_of_a_forbidden_schema_stops_no_query(broker, topic):
    registry = FakeRegistry(lambda path: (403, {"message": "no"}) if "/ids/" in path else (404, {"message": "none"}))
    create_topic(broker, topic, ['{"n": 1}', framed(7, b"\xff"), '{"n": 2}', '{"n": 3}'])
    assert query(broker, f"SELECT n FROM {topic} EMIT CHANGES LIMIT 2", registry.flag) == [{"n": 1}, {"n": 2}]
