"""An order in each format. It imports the type of its total, and each version adds a field."""
import base64
import functools
import json
import tempfile
from pathlib import Path

from harness.process import run
from schemas import oracles

FORMATS = ("AVRO", "PROTOBUF", "JSON")
MONEY_PROTO = 'syntax = "proto3"; package shop; message Money { string currency = 1; double amount = 2; }'
# Order isn't the first message, so its records need an index.
ORDER_PROTO = """syntax = "proto3";
package shop;
import "shop/money.proto";
import "google/protobuf/timestamp.proto";
message Receipt { optional string text = 1; }
// What a customer has bought.
message Order {
  oneof buyer { string customer = 1; int32 guest_number = 2; }
  Money total = 3;
  map<string, string> labels = 4;
  google.protobuf.Timestamp placed = 5;
  %s
}
"""


def topic(format):
    return f"orders.{format.lower()}"


def notes(version):
    return [f"note{n}" for n in range(2, version + 1)]


def value(version, customer):
    return {"customer": customer, "total": {"currency": "€", "amount": 2.5}, "labels": {"gift": "yes"}, "placed": "2024-05-06T07:08:09Z",
            **{note: f"text of {note}" for note in notes(version)}}


def avro(version):
    def record(name, types, more=()):
        fields = [{"name": field, "type": type} for field, type in types.items()]
        return json.dumps({"type": "record", "name": name, "namespace": "shop", "fields": [*fields, *more]})

    types = {"customer": "string", "total": "Money", "labels": {"type": "map", "values": "string"}, "placed": "string"}
    return {"schema": record("Order", types, [{"name": note, "type": "string", "default": ""} for note in notes(version)]),
            "imported": {"name": "shop.Money", "schema": record("Money", {"currency": "string", "amount": "double"})}}


def json_schema(version):
    def closed_object(title, **properties):
        return json.dumps({"title": title, "type": "object", "properties": properties, "additionalProperties": False})

    text = {"type": "string"}
    return {"schema": closed_object("Order", customer=text, total={"$ref": "money.json"}, placed=text,
                                    labels={"type": "object", "additionalProperties": text}, **dict.fromkeys(notes(version), text)),
            "imported": {"name": "money.json", "schema": closed_object("Money", currency=text, amount={"type": "number"})}}


def protobuf(version):
    text = ORDER_PROTO % " ".join(f"string {note} = {number};" for number, note in enumerate(notes(version), 6))
    with tempfile.TemporaryDirectory() as directory:
        (shop := Path(directory) / "shop").mkdir()
        (shop / "money.proto").write_text(MONEY_PROTO)
        (shop / "order.proto").write_text(text)
        run(oracles.python(), "-m", "grpc_tools.protoc", "-I.", "--include_imports", "-oshop/compiled", "shop/order.proto", cwd=directory)
        return {"schema": text, "imported": {"name": "shop/money.proto", "schema": MONEY_PROTO}, "message": "shop.Order",
                "descriptors": base64.b64encode((shop / "compiled").read_bytes()).decode()}


@functools.cache
def schema(format, version):
    """What an application of that version was built with, as members of a request of serializers.py."""
    return {"format": format, "topic": topic(format), **{"AVRO": avro, "PROTOBUF": protobuf, "JSON": json_schema}[format](version)}
