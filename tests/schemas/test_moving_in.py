"""weir serves a _schemas that Confluent's registry has written, and takes it over. A producer plays that registry, with records that
were written by hand after its format."""
import json

import pytest
from confluent_kafka import KafkaError

from harness import clients
from harness.node import Node
from harness.process import run
from harness.wait import LIMIT, until
from schemas import orders
from schemas.rest import Refused, Rest, compact, served
from schemas.serializers import ClientError, Serializer, id_of

# As Confluent prints a descriptor: types have their full names, oneofs follow the other fields, and a map is a nested message.
MONEY_PROTO = 'syntax = "proto3";\npackage shop;\n\nmessage Money {\n  string currency = 1;\n  double amount = 2;\n}\n'
ORDER_PROTO = """syntax = "proto3";
package shop;

import "shop/money.proto";
import "google/protobuf/timestamp.proto";

message Receipt {
  optional string text = 1;
}
message Order {
  .shop.Money total = 3;
  repeated .shop.Order.LabelsEntry labels = 4;
  .google.protobuf.Timestamp placed = 5;

  oneof buyer {
    string customer = 1;
    int32 guest_number = 2;
  }

  message LabelsEntry {
    option map_entry = true;
\x20\x20
    string key = 1;
    string value = 2;
  }
}
"""
ORDER_IDS = {"AVRO": 12, "PROTOBUF": 22, "JSON": 32}  # each one's import has the id before it
NOOP = ({"keytype": "NOOP", "magic": 0}, None)


def schema_record(subject, version, id, schema, deleted=False, **more):
    return ({"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1},
            {"subject": subject, "version": version, "id": id, **more, "schema": schema, "deleted": deleted})


def subject_record(keytype, subject, **value):
    return {"keytype": keytype, "subject": subject, "magic": 0}, {**({"subject": subject} if subject else {}), **value}


def tombstone(record):
    return record[0], None


def order_records():
    for format, id in ORDER_IDS.items():
        order = orders.schema(format, 1)
        name, type = order["imported"]["name"], {} if format == "AVRO" else {"schemaType": format}
        texts = [MONEY_PROTO, ORDER_PROTO] if format == "PROTOBUF" else [compact(json.loads(s["schema"])) for s in (order["imported"], order)]
        yield schema_record(name, 1, id - 1, texts[0], **type)
        yield schema_record(f"{order['topic']}-value", 1, id, texts[1], **type, references=[{"name": name, "subject": name, "version": 1}])


def produce(node, *records):
    """Returns the codes of the errors."""
    producer, errors = clients.producer(node, {"max.in.flight": 1}), []
    for key, value in records:
        producer.produce("_schemas", value and compact(value), compact(key), on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(LIMIT) == 0
    return [error.code() for error in errors if error]


def stored_records(node):
    return run("kcat", "-C", "-e", "-b", node.bootstrap, "-t", "_schemas", "-K", "\t").stdout.splitlines()


@pytest.fixture
def api(tmp_path):
    """A node that had the orders in _schemas before its registry was turned on."""
    node = Node(tmp_path).start()
    clients.create_topic(node, "_schemas", config={"cleanup.policy": "compact"})
    assert not produce(node, NOOP, NOOP, *order_records())
    node.stop()
    yield Rest(node.with_registry().start())
    node.stop()


def test_another_registrys_topic_is_served_and_not_written(api):
    """Ids, versions and texts are as they were, and a refusal names the command that ends this state."""
    before = stored_records(api.node)
    stored = sorted((value for _, value in order_records()), key=lambda value: value["subject"])
    assert [{**found, "deleted": False} for found in api.get("/schemas")] == [served(**value) for value in stored]
    assert api.get("/mode") == {"mode": "READONLY"}
    assert {api.put("/mode", mode="READWRITE"), api.put("/config", compatibility="NONE"), api.delete("/subjects/orders.avro-value"),
            api.register("new", '"int"')} == {Refused(42205)}
    assert "weir schemas take-over" in api.message
    assert stored_records(api.node) == before


def test_serializers_find_their_schemas(api):
    """They get the old ids although Confluent has printed the texts, before the take-over and after it. New versions need it."""
    def check_old_versions():
        for format, id in ORDER_IDS.items():
            for register in (False, True):
                assert id_of(data := python.write(format, 1, register)) == id
            assert python.read(format, 1, data) == orders.value(1, python.name)

    python = Serializer("confluent-python", [api.node.registry])
    check_old_versions()
    with pytest.raises(ClientError, match="take-over"):
        python.write("PROTOBUF", 2)
    api.node.weir("schemas take-over")
    assert [id_of(python.write(format, 2)) for format in ORDER_IDS] == [33, 34, 35]
    check_old_versions()


def test_weir_follows_the_other_registry(api):
    """Each kind of record takes effect while weir runs. Unknown kinds and other contexts are skipped."""
    first, second = schema_record("s", 1, 40, '"int"'), schema_record("s", 2, 41, '"long"', guid="unknown to weir", ts=1, offset=9)
    level = subject_record("CONFIG", "s", compatibilityLevel="NONE")
    for records, path, expected in [
            ([subject_record("CONTEXT", None, context=".test"), schema_record(":.test:s", 1, 40, '"null"'), first],
             "/schemas/ids/40", served('"int"')),
            ([second, NOOP], "/subjects/s/versions", [1, 2]),
            ([subject_record("CONFIG", None, compatibilityLevel="FULL")], "/config", {"compatibilityLevel": "FULL"}),
            ([level], "/config/s", {"compatibilityLevel": "NONE"}),
            ([tombstone(level)], "/config/s", Refused(40408)),
            ([schema_record("s", 1, 40, '"int"', deleted=True)], "/subjects/s/versions", [2]),
            ([tombstone(first)], "/subjects/s/versions?deleted=true", [2]),
            ([subject_record("DELETE_SUBJECT", "s", version=2)], "/subjects/s/versions", Refused(40401)),
            ([subject_record("CLEAR_SUBJECT", "s")], "/subjects/s/versions?deleted=true", Refused(40401))]:
        assert api.get(path) != expected
        assert not produce(api.node, *records)
        until(f"{path} is {expected}", lambda: api.get(path) == expected)


def test_after_the_take_over_only_weir_writes(api):
    """It goes on after the other registry's last id, in that registry's format, also after a kill."""
    last = schema_record("deleted", 1, 90, '"bytes"')
    assert not produce(api.node, last, tombstone(last))
    api.node.weir("schemas take-over")
    for version, schema in enumerate(['"int"', '"long"'], 1):
        assert produce(api.node, schema_record("late", 1, 90 + version, '"null"')) == [KafkaError.TOPIC_EXCEPTION]
        assert api.register("new", schema) == 90 + version
        api.node.kill()
        api.node.start()
    assert "\t".join(map(compact, schema_record("new", 2, 92, '"long"'))) in stored_records(api.node)


def test_inherited_rules_are_never_dropped(api):
    """Clients get them with the schema, and a new version gets them too."""
    rules = {"domainRules": [{"name": "hide", "kind": "TRANSFORM", "type": "ENCRYPT", "mode": "WRITEREAD"}]}
    assert not produce(api.node, schema_record("secret", 1, 40, '"int"', ruleSet=rules))
    api.node.weir("schemas take-over")
    assert api.get("/schemas/ids/40")["ruleSet"] == rules
    assert api.register("secret", '"int"') == 40
    assert api.post("/subjects/secret/versions", '"long"')["ruleSet"] == {"domainRules": [rules["domainRules"][0] | {"disabled": False}]}


def test_the_other_writers_batches_may_follow_each_other(api):
    """A restore sends them without a pause, and they would change their order if some had to be sent again."""
    assert api.get("/subjects")
    producer, errors = clients.producer(api.node, {"enable.idempotence": False, "retries": 0, "batch.num.messages": 1}), []
    for key, value in (schema_record("s", n, 100 + n, f'{{"type":"fixed","name":"f","size":{n}}}') for n in range(1, 101)):
        producer.produce("_schemas", compact(value), compact(key), on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(LIMIT) == 0 and errors == [None] * 100
    assert api.get("/subjects/s/versions") == list(range(1, 101))
