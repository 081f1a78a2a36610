"""The registry client of kafkajs, which is the most used one for JavaScript. It writes no message indexes for protobuf, so it can't take
part in test_clients.py."""
import json

import pytest

from clients import toolchain
from harness.node import Node
from harness.process import run
from real.single_records import read_values
from schemas.serializers import PROGRAMS
from sql.support import create_topic

VALUE = {"total": {"currency": {"code": "NOK"}}}
# Each schema refers to the one before it: the name of the reference, and the text.
CHAINS = {
    "AVRO": [(f"shop.{name}", json.dumps({"type": "record", "name": name, "namespace": "shop", "fields": [{"name": field, "type": type}]}))
             for name, field, type in [("Currency", "code", "string"), ("Money", "currency", "shop.Currency"), ("Order", "total", "shop.Money")]],
    "PROTOBUF": [(f"{name}.proto", f'syntax = "proto3"; package shop; {text}') for name, text in [
        ("currency", "message Currency { string code = 1; }"),
        ("money", 'import "currency.proto"; message Money { Currency currency = 1; }'),
        ("order", 'import "money.proto"; message Order { Money total = 1; map<string, string> labels = 2; }')]],
    "JSON": [(f"https://shop.example/{name}", json.dumps({"$id": f"https://shop.example/{name}", "type": "object", "properties": {field: type}}))
             for name, field, type in [("currency", "code", {"type": "string"}), ("money", "currency", {"$ref": "https://shop.example/currency"}),
                                       ("order", "total", {"$ref": "https://shop.example/money"})]]}
INCOMPATIBLE = {"AVRO": json.dumps({"type": "record", "name": "Other", "fields": []}), "PROTOBUF": 'syntax = "proto3"; message Other {}',
                "JSON": '{"type": "string"}'}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    node = Node(tmp_path_factory.mktemp("kafkajs")).with_registry().start()
    yield node
    node.stop()


def kafkajs(node, *calls):
    program = toolchain.node_project("schema-kafkajs", PROGRAMS / "kafkajs") / "client.js"
    return json.loads(run("node", program, node.registry, input=json.dumps(calls)).stdout)


@pytest.mark.parametrize("format", CHAINS)
def test_kafkajs_uses_schemas_with_references(node, format):
    """It registers and finds them, is refused a breaking change, and reads its own records and those of `weir produce`."""
    subjects = [f"{format}.currency", f"{format}.money", f"{format}-value"]
    references = [[], *([{"name": name, "subject": subject, "version": 1}] for (name, _), subject in zip(CHAINS[format], subjects))]
    schemas = [{"type": format, "schema": text, "references": used} for (_, text), used in zip(CHAINS[format], references)]
    registrations = [["register", schema, {"subject": subject}] for schema, subject in zip(schemas, subjects)]
    results = kafkajs(node, *registrations, registrations[-1])
    assert [result.get("version") for result in results] == [1] * 4, results
    first, id = results[0]["id"], results[-1]["id"]
    create_topic(node, format, [])
    node.weir("produce", format, input=json.dumps(VALUE))

    *found, refusal, own = kafkajs(node, ["getRegistryIdBySchema", subjects[0], schemas[0]], ["getRegistryId", subjects[-1], 1],
                                   ["getLatestSchemaId", subjects[-1]],
                                   ["register", {"type": format, "schema": INCOMPATIBLE[format]}, {"subject": subjects[-1]}], ["encode", id, VALUE])
    assert found == [first, id, id] and refusal["status"] == 409
    weirs = {"type": "Buffer", "data": list(read_values(node, format)[0])}
    assert kafkajs(node, ["decode", own], ["decode", weirs]) == [VALUE, VALUE]
