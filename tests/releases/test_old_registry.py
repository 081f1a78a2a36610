"""The present version continues a registry with schemas that 0.4.0 has taken over from its predecessor: no upgrade rewrites a stored schema.
`old-schemas.txt` has the records of _schemas, as key, tab and value, after the requests of KEPT and then REWRITTEN."""
import json

import pytest

from harness import clients
from harness.node import Node
from harness.wait import LIMIT
from releases.data import HERE
from schemas import java_client as java
from schemas.rest import Refused, Rest

pytestmark = pytest.mark.basic
PRICE = '{"type":"record","name":"Price","fields":[{"name":"cents","type":"long","doc":""}]}'
# Each is a subject, a query and a body, and got the next id.
KEPT = [("price", "?normalize=true", {"schema": PRICE}),
        ("offer", "", {"schema": '{"type":"array","items":"Price"}', "references": [{"name": "Price", "subject": "price", "version": 1}]}),
        ("note", "?normalize=true", {"schemaType": "JSON", "schema": '{"type": "string", "maxLength": 9}'}),
        ("limit", "", {"schemaType": "PROTOBUF", "schema": "message Limit { optional float max = 1 [default = 1e10]; }"}),
        ("tags", "", {"schemaType": "PROTOBUF", "schema": java.ORDER[:java.ORDER.index("  message Paid")] + "}"}),
        ("normalized", "?normalize=true", {"schemaType": "PROTOBUF", "schema": java.ORDER.replace("shop", "store")})]
REWRITTEN = {"schemaType": "PROTOBUF", "schema": java.ORDER}  # in the subject orders-value; the stored text lacks the entry of its map
RECORDS = HERE / "old-schemas.txt"


def test_ids_and_texts_stay_and_a_rewritten_schema_gets_a_new_version(tmp_path):
    records = [line.split("\t") for line in RECORDS.read_text().splitlines()]
    node = Node(tmp_path).start()
    clients.create_topic(node, "_schemas", config={"cleanup.policy": "compact"})
    producer = clients.producer(node, {"enable.idempotence": True})
    for key, value in records:
        producer.produce("_schemas", value, key)
    assert producer.flush(LIMIT) == 0
    node.stop()
    api = Rest(node.with_registry().start())

    for id, (subject, query, body) in enumerate(KEPT, 1):
        assert api.post(f"/subjects/{subject}{query}", **body)["id"] == api.register(subject, query=query, **body) == id
    assert api.post("/subjects/orders-value", **REWRITTEN) == Refused(40403)
    id = api.register("orders-value", **REWRITTEN)
    assert id == len(KEPT) + 2 and api.get("/subjects/orders-value/versions") == [1, 2]
    assert java.message_of(api.get(f"/schemas/ids/{id}")["schema"], java.COUNTING_ENTRIES["Paid"]) == "Paid"
    stored = {version["id"]: version["schema"] for key, value in records if '"SCHEMA"' in key for version in [json.loads(value)]}
    assert len(stored) == len(KEPT) + 1 and {id: api.get(f"/schemas/ids/{id}")["schema"] for id in stored} == stored
    node.stop()
