"""Confluent's serializers, for the tests of the tools. oracles.ask() runs it, with the URL of a registry as its argument.

The question is a list of {topic, type, schema, value} to serialize, or with `hex` instead of `value` to deserialize. Protobuf's schema is
a mapping of file names to texts, of which the last has the message Order, or a descriptor in base64. With `in_header`, the answer is
the value and the header that names its schema."""
import base64
import datetime
import decimal
import importlib
import json
import sys
import tempfile
from pathlib import Path

import grpc_tools.protoc
from confluent_kafka.schema_registry import SchemaRegistryClient, avro, header_schema_id_serializer, json_schema, protobuf
from confluent_kafka.serialization import SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

LOGICAL = {"price": decimal.Decimal, "day": datetime.date.fromisoformat}
client = SchemaRegistryClient({"url": sys.argv[1]})


def compile_order(files):
    if isinstance(files, str):
        file = descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(files))
        pool = descriptor_pool.DescriptorPool()
        protobuf._init_pool(pool)  # the files that every registry knows
        pool.Add(file)
        return message_factory.GetMessageClass(pool.FindMessageTypeByName(file.message_type[0].name))
    with tempfile.TemporaryDirectory() as directory:
        for name, text in files.items():
            Path(directory, name).write_text(text)
        assert grpc_tools.protoc.main(["protoc", f"-I{directory}", f"--python_out={directory}", *files]) == 0
        sys.path.append(directory)
        return importlib.import_module(name.replace(".proto", "_pb2")).Order


def serialize(kind, schema, value, context, conf):
    if kind == "PROTOBUF":
        order = compile_order(schema)
        return protobuf.ProtobufSerializer(order, client, conf)(json_format.ParseDict(value, order()), context)
    if kind == "JSON":
        return json_schema.JSONSerializer(json.dumps(schema), client, conf=conf)(value, context)
    value = {name: LOGICAL[name](str(field)) if name in LOGICAL else field for name, field in value.items()}
    return avro.AvroSerializer(client, json.dumps(schema), conf=conf)(value, context)


def deserialize(kind, schema, data, context):
    if kind == "PROTOBUF":
        return json_format.MessageToDict(protobuf.ProtobufDeserializer(compile_order(schema))(data, context))
    return (json_schema.JSONDeserializer(json.dumps(schema)) if kind == "JSON" else avro.AvroDeserializer(client))(data, context)


def answer(item):
    context = SerializationContext(item["topic"], "value", [])
    if "hex" in item:
        return deserialize(item["type"], item["schema"], bytes.fromhex(item["hex"]), context)
    conf = {"schema.id.serializer": header_schema_id_serializer} if item.get("in_header") else {}
    data = serialize(item["type"], item["schema"], item["value"], context, conf).hex()
    return [data, {name: value.hex() for name, value in context.headers}] if conf else data


json.dump([answer(item) for item in json.load(sys.stdin)], sys.stdout, default=lambda x: float(x) if type(x) is decimal.Decimal else str(x))
