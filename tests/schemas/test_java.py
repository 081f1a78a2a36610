"""Replays what Confluent's Java serializers sent, beside other clients that count the messages of a protobuf file in other ways."""
import base64
import json
from collections import namedtuple

import pytest

from harness.node import Node
from schemas import java_client as java
from schemas.rest import Refused, Rest
from sql.support import create_topic, parse_rows, query

Sender = namedtuple("Sender", "text query client payloads")
HEAD = 'syntax = "proto3"; package shop; '
MAP, MESSAGES = "map<string, string> tags = 1;", "message Paid { int64 cents = 1; } message Refunded { int64 refund = 1; }"
MAP_FIRST = f"{HEAD}message Order {{ {MAP} {MESSAGES} }}"
DESCRIPTOR = base64.b64encode(base64.b64decode(java.ORDER_DESCRIPTOR).replace(b"default", b"o.proto")).decode()  # as protoc names it
NORMALIZE = "?normalize=true"
SENDERS = [Sender(java.ORDER, "", "", java.COUNTING_ENTRIES),
           Sender(java.ORDER_DESCRIPTOR, "", "", java.COUNTING_ENTRIES),
           Sender(DESCRIPTOR, NORMALIZE, "python/2.16.2", java.COUNTING_ENTRIES),
           Sender(java.ORDER, NORMALIZE, "", java.SKIPPING_ENTRIES),
           Sender(java.ORDER_DESCRIPTOR, NORMALIZE, "", java.SKIPPING_ENTRIES),
           Sender(DESCRIPTOR, "", "javascript/1.10.1", java.SKIPPING_ENTRIES)]


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    node = Node(tmp_path_factory.mktemp("java")).with_registry().start()
    yield node
    node.stop()


def framed(id, payload):
    return b"\0" + id.to_bytes(4, "big") + bytes.fromhex(payload)


def register(node, subject, sender):
    """Returns the id, which a producer with auto.register.schemas=false gets too."""
    api = Rest(node)
    api.client.headers["Confluent-Client-Version"] = sender.client
    id = api.register(subject, sender.text, sender.query, schemaType="PROTOBUF")
    assert api.post(f"/subjects/{subject}{sender.query}", sender.text, schemaType="PROTOBUF")["id"] == id
    return id


def decoded(node, topic):
    return [row["value"] for row in parse_rows(node.weir("consume", topic, "--last=100", "--decode", "--json").stdout)]


@pytest.mark.parametrize("topic, step", [("forwards", 1), ("backwards", -1)])
def test_each_record_is_read_as_the_message_that_was_written(node, topic, step):
    """By Java, by weir's tools and by SQL, in whichever order the producers register. The topic validates the ids."""
    api, records, expected = Rest(node), [], []
    for sender in SENDERS[::step]:
        id = register(node, f"{topic}-value", sender)
        for message, payload in sender.payloads.items():
            assert java.message_of(api.get(f"/schemas/ids/{id}")["schema"], payload) == message
            records.append(framed(id, payload))
            expected.append(java.VALUES[message])
    assert api.get(f"/subjects/{topic}-value/versions") == [1, 2]
    create_topic(node, topic, records, config={"confluent.value.schema.validation": "true"})
    assert decoded(node, topic) == expected
    rows = query(node, f"CREATE STREAM {topic} (cents BIGINT, refund BIGINT) WITH (KAFKA_TOPIC = '{topic}', VALUE_FORMAT = 'PROTOBUF'); "
                       f"SELECT cents, refund FROM {topic};")
    assert rows == [{"CENTS": 500, "REFUND": None}, {"CENTS": None, "REFUND": 7}] * len(SENDERS)


def test_weir_writes_the_bytes_that_java_writes(node):
    for topic, sender in {"plain": SENDERS[0], "normalized": SENDERS[3]}.items():
        id = register(node, f"{topic}-value", sender)
        create_topic(node, topic, [])
        for message, value in java.VALUES.items():
            node.weir("produce", topic, f"--value-message=Order.{message}", input=json.dumps(value))
        rows = query(node, f"SELECT FROM_BYTES(ROWVALUE_BYTES, 'hex') AS `v` FROM {topic}")
        assert [bytes.fromhex(row["v"]) for row in rows] == [framed(id, payload) for payload in sender.payloads.values()]


@pytest.mark.parametrize("step", [1, -1])
def test_a_file_with_a_map_first_is_another_schema_than_javas(node, step):
    """Each is served with its own declarations, whichever is registered first."""
    api, texts = Rest(node), [java.ORDER, MAP_FIRST][::step]
    ids = {text: api.register(f"both{step}", text, schemaType="PROTOBUF") for text in texts}
    served = {text: api.get(f"/schemas/ids/{id}")["schema"] for text, id in ids.items()}
    assert "message TagsEntry" in served[java.ORDER] and "map<" in served[MAP_FIRST]


def test_an_index_that_may_mean_two_messages_is_refused(node):
    """With this text, Go means a Paid by the index 1, and Java with use.latest.version means a Refunded."""
    id = Rest(node).register("unclear-value", MAP_FIRST, schemaType="PROTOBUF")
    create_topic(node, "unclear", [framed(id, java.COUNTING_ENTRIES["Paid"])])
    reason = "may mean shop.Order.Paid or shop.Order.Refunded"
    assert reason in node.weir("consume unclear --last=1 --decode").stdout
    result = node.weir("sql", input="CREATE STREAM s (cents BIGINT) WITH (KAFKA_TOPIC = 'unclear', VALUE_FORMAT = 'PROTOBUF'); SELECT cents FROM s;",
                       code=None)
    assert reason in result.stderr and "500" not in result.stdout
    assert reason in node.weir("produce unclear --value-message=Order.Paid", input="{}", code=1).stderr


def reference(name):
    return {"name": name, "subject": name, "version": 1}


def avro(name, *types):
    return json.dumps({"type": "record", "name": name, "fields": [{"name": f"f{n}", "type": type} for n, type in enumerate(types)]})


# For each format: the imports, what a producer posts, and Confluent's normal form of that.
MOVED = {
    "AVRO": ({"A": avro("A"), "B": avro("B")}, avro("R", "B", "A")[:-1] + ', "y": 1, "x": 2}', avro("R", "B", "A")[:-1] + ', "x": 2, "y": 1}'),
    "JSON": ({"a.json": "{}", "b.json": "true"}, '{"not": {"$ref": "b.json"}, "items": {"$ref": "a.json"}}',
             '{"items":{"$ref":"a.json"},"not":{"$ref":"b.json"}}'),
    "PROTOBUF": ({"a.proto": HEAD + "message A {}", "b.proto": HEAD + "message B {}"},
                 java.ORDER.replace("\n\n", '\nimport "b.proto"; import "a.proto";', 1),
                 MAP_FIRST.replace(HEAD, HEAD + 'import "a.proto"; import "b.proto";'))}


@pytest.mark.parametrize("format", MOVED)
def test_a_producer_that_normalizes_finds_its_imported_schema(node, format):
    """Confluent's normal form has the references sorted by name, and the producer sends them in the order of their use."""
    api, (imports, posted, stored), id = Rest(node), MOVED[format], 1000 * (1 + list(MOVED).index(format))
    references = [reference(name) for name in imports]
    for name, text in imports.items():
        api.register(name, text, schemaType=format)
    api.put(f"/mode/{format}", mode="IMPORT")
    assert api.register(format, stored, id=id, version=1, schemaType=format, references=references) == id
    api.delete(f"/mode/{format}")
    members = {"schemaType": format, "references": references[::-1]}
    assert api.post(f"/subjects/{format}", posted, **members) == Refused(40403)
    assert api.post(f"/subjects/{format}{NORMALIZE}", posted, **members)["id"] == api.register(format, posted, NORMALIZE, **members) == id


def with_entry(field, entry, before="", after=""):
    """A message whose map is spelled out, as Java posts it."""
    return (f"{HEAD}message Order {{ repeated {entry} {field} = 1; {before} "
            f"message {entry} {{ option map_entry = true; string key = 1; string value = 2; }} {after} }}")


# Protoc's name of the entry, and that of Confluent's library, which builds the descriptor of a DynamicMessage from text.
@pytest.mark.parametrize("id, field, entries", [(5000, "tags", ["TagsEntry", "tagsEntry"]), (6000, "by_URL", ["ByURLEntry", "ByUrlEntry"])])
def test_a_map_is_found_under_either_name_of_its_entry(node, id, field, entries):
    """Wherever the entry stands among the messages. In a new subject, both names give one id."""
    api, subject = Rest(node), f"{field}-value"
    api.put(f"/mode/{subject}", mode="IMPORT")
    api.register(subject, MAP_FIRST.replace("tags", field), id=id, version=1, schemaType="PROTOBUF")
    api.delete(f"/mode/{subject}")
    for text in [with_entry(field, entry, **{place: MESSAGES}) for entry in entries for place in ("before", "after")]:
        assert register(node, subject, Sender(text, NORMALIZE, "", None)) == id, text
    assert len({register(node, f"{field}-new", Sender(with_entry(field, entry), "", "", None)) for entry in entries}) == 1


def test_an_entry_keeps_its_name_if_protocs_is_taken(node):
    """As map<K, V>, this schema would declare TagsEntry twice."""
    id = register(node, "taken", Sender(with_entry("tags", "tagsEntry", before="message TagsEntry {}"), "", "", None))
    assert "message tagsEntry" in Rest(node).get(f"/schemas/ids/{id}")["schema"]
