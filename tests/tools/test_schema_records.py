"""`weir consume` and `weir produce` with schemas."""
import json
import struct

import pytest
from confluent_kafka import KafkaError

from harness import clients
from harness.node import WEIR, Node
from harness.ports import free_port
from harness.process import run
from harness.wait import LIMIT
from schemas import oracles
from sql.support import Record, create_topic, parse_rows, produce, query
from tools.registries import AGE, NAME, FakeRegistry, framed, register, rest, user
from tools.support import in_background, on_terminal

pytestmark = pytest.mark.asan

ORDER = [{"name": "note", "type": ["null", "string"]}, {"name": "buyer", "type": user(NAME)},
         {"name": "day", "type": {"type": "int", "logicalType": "date"}},
         {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2}}]
PROTO = {"user.proto": 'syntax = "proto3"; message User { string name = 1; }',
         "order.proto": 'syntax = "proto3"; import "user.proto"; message Other {} message Order { User buyer = 1; repeated sint32 n = 2; }'}
SAMPLES = [dict(topic=kind.lower(), type=kind, schema=schema, value={"buyer": {"name": "Zoë"}, **more}) for kind, schema, more in [
    ("AVRO", user(*ORDER, name="Order"), {"note": "soon", "day": "2026-12-24", "price": -12.25}),
    ("PROTOBUF", PROTO, {"n": [1, -2]}),
    ("JSON", {"title": "Order", "type": "object", "properties": {"buyer": {"type": "object", "properties": {"name": {"type": "string"}}}}}, {})]]


@pytest.fixture
def node(tmp_path):
    node = Node(tmp_path / "node").with_registry().start()
    yield node
    node.stop()


def decoded(node, topic, *flags):
    return parse_rows(node.weir("consume", topic, "--last=10000", "--decode", "--json", *flags).stdout)


def stored(node, topic):
    return [bytes.fromhex(row["v"]) for row in query(node, f"SELECT FROM_BYTES(ROWVALUE_BYTES, 'hex') AS `v` FROM {topic}")]


def test_weir_and_confluents_serializers_read_each_others_records(node):
    """In all three formats, with a union, logical types, a reference, and a message that isn't the first of its file."""
    for sample, data in zip(SAMPLES, oracles.ask("serializers_oracle.py", SAMPLES, node.registry)):
        topic = sample["topic"]
        create_topic(node, topic, [bytes.fromhex(data)])
        assert decoded(node, topic)[0]["value"] == sample["value"]
        assert query(node, f"SELECT buyer->name AS `name` FROM {topic}") == [{"name": "Zoë"}]
        node.weir("produce", topic, *["--value-message=Order"] * (topic == "protobuf"), input=json.dumps(sample["value"]))
    ours = [sample | {"hex": stored(node, sample["topic"])[1].hex()} for sample in SAMPLES]
    assert oracles.ask("serializers_oracle.py", ours, node.registry) == [sample["value"] for sample in SAMPLES]


def test_a_header_may_name_a_records_schema(node):
    """Confluent's serializers put the GUID there. A topic that validates takes such records, and the tools read them."""
    samples = [sample | {"in_header": True} for sample in SAMPLES]
    for sample, (data, headers) in zip(samples, oracles.ask("serializers_oracle.py", samples, node.registry)):
        topic, [(name, header)] = sample["topic"], headers.items()
        node.weir("topics create", topic, "--config=confluent.value.schema.validation=true")
        producer, errors = clients.producer(node), []
        for value in (header, header[:10] + "0000" + header[14:]):
            producer.produce(topic, bytes.fromhex(data), headers=[(name, bytes.fromhex(value))], on_delivery=lambda e, _, to=errors: to.append(e))
            assert producer.flush(LIMIT) == 0
        assert [error and error.code() for error in errors] == [None, KafkaError.INVALID_RECORD]
        assert decoded(node, topic)[0]["value"] == sample["value"]
        [row] = query(node, f"SELECT buyer->name AS `name`, ROWVALUE_TEXT AS `text` FROM {topic}")
        assert (row["name"], json.loads(row["text"])) == ("Zoë", sample["value"])


def test_produce_passes_no_schema_header_on_with_a_value_that_it_encodes(node):
    """Readers would believe the header."""
    create_topic(node, "t", [])
    register(node, "t-value", user(NAME))
    for flags in [], ["--raw"]:
        node.weir("produce t --reader-property=parse.headers=true", *flags, input='__value_schema_id:x,trace:7\t{"name": "Ada"}')
    names = query(node, "SELECT TRANSFORM(ROWHEADERS, h => h->key) AS names FROM t")
    assert [row["NAMES"] for row in names] == [["trace"], ["__value_schema_id", "trace"]]


def test_sql_names_the_rule_of_the_topic_that_refuses_a_record(node):
    create_topic(node, "t", ['{"n": 1}'])
    node.weir("topics create checked --config=confluent.value.schema.validation=true")
    node.weir("topics create compacted --config=cleanup.policy=compact")
    for sql in "INSERT INTO checked (n) VALUES (1)", "CREATE STREAM c WITH (KAFKA_TOPIC='checked') AS SELECT n FROM t":
        (node.dir / "q.sql").write_text(sql)
        error = node.weir("sql", "--file", node.dir / "q.sql", "--state-dir", node.dir / "state", code=1).stderr
        assert "schema of the subject checked-value" in error and "compacted" not in error
    error = node.weir("sql", "INSERT INTO compacted (n) VALUES (1)", code=1).stderr
    assert "needs a key" in error and "schema" not in error


def test_the_tools_write_nothing_with_a_schema_that_has_rules(node):
    """They would skip the rules. Metadata is no obstacle, and reading works."""
    create_topic(node, "t", [])
    register(node, "t-value", user(NAME), metadata={"properties": {"owner": "shop"}})
    node.weir("produce t", input='{"name": "Ada"}')
    rules = {"domainRules": [{"name": "hide", "type": "ENCRYPT", "tags": ["PII"]}]}
    register(node, "t-value", user(NAME), ruleSet=rules)
    rest(node, "/config/copy-value", {"defaultRuleSet": rules}, "PUT")
    declare = "CREATE STREAM s WITH (KAFKA_TOPIC='t', VALUE_FORMAT='AVRO')"
    assert query(node, f"{declare}; SELECT name AS `name` FROM s") == [{"name": "Ada"}]
    for command in (["produce t"], ["sql", "INSERT INTO s (name) VALUES ('Bo')"],
                    ["sql", "CREATE STREAM c WITH (KAFKA_TOPIC='copy') AS SELECT * FROM s"]):
        assert "has rules, which weir doesn't run" in node.weir(*command, input='{"name": "Bo"}', code=1).stderr, command
    assert len(stored(node, "t")) == 1


def test_confluents_deserializers_read_what_sql_writes(node):
    """With the schemas that SQL has made from its columns."""
    columns = "`n` BIGINT, `price` DECIMAL(6, 2), `day` DATE, `m` MAP<STRING, ARRAY<INT>>, `s` STRUCT<`x` DOUBLE, `no` STRING>"
    values = "-5, -12.25, '2026-12-24', MAP('k' := ARRAY[0, -1]), STRUCT(`x` := 1e-1, `no` := CAST(NULL AS STRING))"
    written = []
    for kind in "AVRO", "JSON_SR", "PROTOBUF":
        query(node, f"CREATE STREAM {kind} ({columns}) WITH (VALUE_FORMAT='{kind}', PARTITIONS=1); INSERT INTO {kind} VALUES ({values})")
        text = rest(node, f"/subjects/{kind}-value/versions/latest" + "?format=serialized" * (kind == "PROTOBUF"))["schema"]
        written.append(dict(topic=kind, type=kind.removesuffix("_SR"), hex=stored(node, kind)[0].hex(),
                            schema=text if kind == "PROTOBUF" else json.loads(text)))
    row = {"n": -5, "price": -12.25, "day": "2026-12-24", "m": [{"key": "k", "value": [0, -1]}], "s": {"x": 0.1, "no": None}}
    assert oracles.ask("serializers_oracle.py", written, node.registry) == [row, row | {"day": 20811}, row | {
        "n": "-5", "price": {"value": "+zc=", "precision": 4, "scale": 2}, "day": {"year": 2026, "month": 12, "day": 24}, "s": {"x": 0.1}}]


def test_consume_decodes_only_at_a_terminal_or_on_request(node, tmp_path, monkeypatch):
    """A pipe, --raw and Kafka's script get the bytes."""
    data = framed(register(node, "t-value", user(NAME)), b"\x06A\xc2\x9b")
    create_topic(node, "t", [data])
    assert on_terminal(node, "consume t --last 1").startswith('{"name":"A\\u009b"}\n')
    assert node.weir("consume t --last 1").stdout.encode() == data + b"\n"
    assert on_terminal(node, "consume t --last 1 --raw").encode().startswith(data)
    (tmp_path / "kafka-console-consumer.sh").symlink_to(WEIR)
    monkeypatch.setattr("tools.support.WEIR", tmp_path / "kafka-console-consumer.sh")
    assert on_terminal(node, "--topic t --from-beginning --max-messages 1").encode().startswith(data)


def test_integer_keys_and_envelopes_are_decoded_and_text_is_not(node):
    """A long that begins like the id of a schema is still a number."""
    register(node, "s", user(NAME))
    longs, lookalike = [7, -1, 2**24 + 5, 1_700_000_000_000], '{"schema": "v1", "payload": 1}'
    keys = [struct.pack(">i", -42), *(struct.pack(">q", n) for n in longs), "abc\n", "Zoë", '{"schema":null,"payload":"k"}']
    create_topic(node, "t", [Record({"schema": {"type": "struct"}, "payload": {"a": 1}}, key) for key in keys] + [lookalike, b"\0\0\0\1"])
    records = decoded(node, "t")
    assert [r["key"] for r in records] == [-42, *longs, "abc\n", "Zoë", "k", None, None]
    assert [r["value"] for r in records] == [{"a": 1}] * len(keys) + [lookalike, "\0\0\0\1"]


def test_what_cannot_be_decoded_is_shown_as_bytes_with_the_reason(node):
    """The records after it are decoded, each with its own version."""
    old, new = register(node, "t-value", user(NAME)), register(node, "t-value", user(NAME, AGE))
    create_topic(node, "t", [framed(99, b"x"), framed(old, b"\x7e"), framed(old, b"\2A"), framed(new, b"\2B\4")])
    unknown, cut, *good = node.weir("consume t --last 4 --decode").stdout.splitlines()
    assert unknown.startswith("000000006378 (not decoded: schema 99: ") and "not found" in unknown
    assert cut.startswith("00000000017e (not decoded: schema 1: ")
    assert good == ['{"name":"A"}', '{"name":"B","age":2}']


@pytest.mark.parametrize("response, ids, requests", [((200, {"schema": '"int"'}), 2, 2), ((404, {"message": "no"}), 2, 2), (None, 500, 1)])
def test_the_registry_is_not_asked_for_each_record(node, response, ids, requests):
    """It is asked once for each id, and only once at all if it stays silent."""
    registry = FakeRegistry(lambda path: response)
    create_topic(node, "t", [framed(1 + i % ids, b"\2") for i in range(500)])
    records = decoded(node, "t", f"--command-property=schema.registry.url={registry.url}")
    assert len(records) == 500 and all(r["value"] == 1 or r["valueError"] for r in records)
    assert len(registry.paths) == requests


def test_the_cache_of_schemas_is_bounded(node):
    """After 40 MB of other schemas, the first one has to be fetched again."""
    registry = FakeRegistry(lambda path: (200, {"schema": '"int"' + " " * 1_000_000}))
    create_topic(node, "t", [framed(n, b"\2") for n in [*range(1, 42), 1]])
    assert [r["value"] for r in decoded(node, "t", registry.flag)] == [1] * 42
    assert registry.paths.count("/schemas/ids/1") == 2


def test_a_cycle_of_references_is_an_error(node):
    """A hostile registry can't keep the command busy."""
    cycle = {"id": 1, "version": 1, "schema": '"A"', "references": [{"name": "A", "subject": "a", "version": 1}]}
    create_topic(node, "t", [framed(1, b"")])
    assert "invalid" in decoded(node, "t", FakeRegistry(lambda path: (200, cycle)).flag)[0]["valueError"]


def test_consume_follows_a_registry_that_moves(node):
    """It asks a broker again when the address no longer responds, and still stops cleanly."""
    create_topic(node, "t", [framed(register(node, "a", "int"), b"\x54")])
    consumer = in_background(node, "consume t --from-beginning --decode")
    consumer.wait_for_output("42")
    node.stop()
    node.with_registry().start()
    produce(node, "t", [framed(register(node, "b", "string"), b"\x0amoved")])
    consumer.wait_for_output('"moved"')
    consumer.stop()


def test_produce_encodes_keys_and_values_until_a_line_does_not_fit(node):
    """A tombstone stays one, and a flag chooses an older version."""
    for subject, schema in (("t-key", "long"), ("t-value", user(NAME)), ("t-value", user(NAME, AGE))):
        register(node, subject, schema)
    lines = '1\t{"name": "A", "age": 3}\n2\t-\n3\t{"name": 5}\n4\t{"name": "D"}\n'
    message = node.weir("produce --topic t --property parse.key=true null.marker=-", input=lines, code=1).stderr
    assert "line 3: the value doesn't fit version 2 of t-value" in message and "name" in message
    node.weir("produce t --value-subject t-value:1", input='{"name": "E"}')
    assert [(r["key"], r["value"]) for r in decoded(node, "t")] == [(1, {"name": "A", "age": 3}), (2, None), (None, {"name": "E"})]


def test_produce_writes_text_only_without_a_schema_or_on_request(node, tmp_path):
    """If it can't find out whether there is a schema, it writes nothing."""
    node.weir("produce --topic t", input="a")
    node.weir("produce t --value-subject typo", input="x", code=1)
    assert "--raw" in node.weir(f"produce t --schema-registry http://127.0.0.1:{free_port()}", input="x", code=1).stderr
    register(node, "t-value", user(NAME))
    node.weir("produce t --raw", input="b")
    (tmp_path / "kafka-console-producer.sh").symlink_to(WEIR)
    run(tmp_path / "kafka-console-producer.sh", "--topic=t", "-b", node.bootstrap, input="c")
    assert stored(node, "t") == [b"a", b"b", b"c"]


def test_produce_names_one_line_for_invalid_json(node):
    """It is the line of the input."""
    register(node, "t-value", "int")
    message = node.weir("produce --topic t", input="1\n{\n", code=1).stderr
    assert "line 2: " in message and "valid JSON" in message and "line 1" not in message
