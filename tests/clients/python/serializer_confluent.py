"""The serializers of Confluent's client for Python. tests/schemas/serializers.py describes its input and output."""
import base64
import json
import sys
import traceback

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory


def connect(request):
    config = {"url": ",".join(request["urls"]), "retries.wait.ms": 10, "timeout": 120}
    if "user" in request:
        config |= {"basic.auth.user.info": f"{request['user']}:{request['password']}", "ssl.ca.location": request["authority"]}
    return SchemaRegistryClient(config)


def compiled_class(request):
    """It stands for the class that protoc would generate."""
    files = descriptor_pb2.FileDescriptorSet.FromString(base64.b64decode(request["descriptors"])).file
    return message_factory.GetMessages(files)[request["message"]]


def write(client, request, context):
    config = {"auto.register.schemas": request["register"]}
    if request["format"] == "PROTOBUF":
        message = json_format.ParseDict(request["value"], compiled_class(request)())
        return ProtobufSerializer(type(message), client, config)(message, context)
    name, imported = request["imported"]["name"], Schema(request["imported"]["schema"], request["format"])
    if request["register"]:
        client.register_schema(name, imported)
    schema = Schema(request["schema"], request["format"], [SchemaReference(name, name, client.lookup_schema(name, imported).version)])
    serializer = AvroSerializer if request["format"] == "AVRO" else JSONSerializer
    return serializer(schema_registry_client=client, schema_str=schema, conf=config)(request["value"], context)


def read(client, request, context):
    data = base64.b64decode(request["data"])
    if request["format"] == "PROTOBUF":
        return json_format.MessageToDict(ProtobufDeserializer(compiled_class(request), schema_registry_client=client)(data, context))
    deserializer = AvroDeserializer if request["format"] == "AVRO" else JSONDeserializer
    return deserializer(schema_registry_client=client, schema_str=None)(data, context)


def serve(request):
    context = SerializationContext(request["topic"], MessageField.VALUE)
    try:
        with connect(request) as client:
            if "data" in request:
                return {"value": read(client, request, context)}
            return {"data": base64.b64encode(write(client, request, context)).decode()}
    except Exception:
        return {"error": traceback.format_exc()}


for line in sys.stdin:
    print(json.dumps(serve(json.loads(line))), flush=True)
