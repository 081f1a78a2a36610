"""Answers with protoc and Python's protobuf library. The argument names a function here, and the input has its arguments.
Descriptors are in base64, and records in hex."""
import base64
import importlib
import itertools
import json
import random
import struct
import sys
import tempfile
from pathlib import Path

from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from grpc_tools import protoc

SITE = Path(protoc.__file__).parents[1]


def to_base64(data):
    return base64.b64encode(data).decode()


def from_base64(text):
    return descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(text))


def compile_files(files):
    """Returns the descriptors of the files and their imports, each after its imports. None: protoc refuses."""
    with tempfile.TemporaryDirectory() as directory:
        for name, text in files.items():
            Path(directory, name).parent.mkdir(parents=True, exist_ok=True)
            Path(directory, name).write_text(text, encoding="utf-8")
        if protoc.main(["protoc", f"-I{directory}", f"-I{SITE}/grpc_tools/_proto", "--include_imports", "--retain_options", f"-o{directory}/out", *files]):
            return None
        found = descriptor_pb2.FileDescriptorSet.FromString(Path(directory, "out").read_bytes())
        return {file.name: to_base64(file.SerializeToString()) for file in found.file}


def accepts(texts):
    return [compile_files({"a.proto": text}) is not None for text in texts]


def load(descriptors):
    pool = descriptor_pool.DescriptorPool()
    for name, text in descriptors.items():
        file = from_base64(text)
        file.name = name
        pool.Add(file)
    return pool


def describe(descriptors):
    """Returns each descriptor as text, with its custom options decoded. Empty options count as none."""
    pool = load(descriptors)
    message_factory.GetMessageClassesForFiles(descriptors, pool)
    parse = message_factory.GetMessageClass(pool.FindMessageTypeByName("google.protobuf.FileDescriptorProto")).FromString
    texts = {}
    for name, text in descriptors.items():
        file = parse(parse(base64.b64decode(text)).SerializeToString(deterministic=True))  # sorts the options
        file.name = name
        texts[name] = str(file).replace("    options {\n    }\n", "")
    return texts


def nested(messages):
    for message in messages:
        yield message
        yield from nested(message.nested_type)


def loosen(descriptors):
    """As other writers have them: without the default json_name, with relative names, and without the kinds of named types."""
    files = {name: from_base64(text) for name, text in descriptors.items()}
    for field in (field for file in files.values() for message in nested(file.message_type) for field in message.field):
        if " " not in field.json_name:
            field.ClearField("json_name")
        if field.type in (field.TYPE_MESSAGE, field.TYPE_ENUM):
            field.type_name = field.type_name[1:]
            field.ClearField("type")
    return {name: to_base64(file.SerializeToString()) for name, file in files.items()}


def built_in():
    """The descriptors that Confluent's client has for the files which it doesn't register, without the files' options."""
    importlib.import_module("confluent_kafka.schema_registry.protobuf")
    names = [importlib.import_module(f"google.type.{path.stem}").DESCRIPTOR.name for path in SITE.glob("google/type/*_pb2.py")]
    found = {}
    for name in [*names, *(f"confluent/{name}.proto" for name in ("meta", "type/decimal", "type/variant", "types/decimal"))]:
        file = descriptor_pb2.FileDescriptorProto.FromString(descriptor_pool.Default().FindFileByName(name).serialized_pb)
        file.ClearField("options")
        found[name] = to_base64(file.SerializeToString())
    return found


def scalar(field):
    if field.enum_type:
        is_open = not field.enum_type.is_closed and field.enum_type.name != "NullValue"
        return random.choice([value.number for value in field.enum_type.values] + [77] * is_open)
    if field.cpp_type == field.CPPTYPE_STRING:
        return random.randbytes(random.randrange(5)) if field.type == field.TYPE_BYTES else random.choice(["", "a", 'é"\n\x01😀', "x" * 200])
    if field.cpp_type in (field.CPPTYPE_FLOAT, field.CPPTYPE_DOUBLE):
        value = struct.unpack_from("f" if field.type == field.TYPE_FLOAT else "d", random.randbytes(8))[0]
        return random.choice([0.0, -0.0, 0.1, float("-inf"), float("nan"), value if abs(value) > 1e-37 else 1.0])
    if field.type == field.TYPE_BOOL:
        return random.random() < 0.5
    size = 2 ** (32 if field.cpp_type in (field.CPPTYPE_INT32, field.CPPTYPE_UINT32) else 64)
    low = -size // 2 if field.cpp_type in (field.CPPTYPE_INT32, field.CPPTYPE_INT64) else 0
    return random.choice([0, 1, low, low + size - 1, low + random.randrange(size)])


SAMPLES = {"Timestamp": ["0001-01-01T00:00:00Z", "1969-12-31T23:59:59.5Z", "9999-12-31T23:59:59.999999999Z", "1970-01-01T00:00:00Z"],
           "Duration": ["0s", "-0.000001s", "315576000000s", "-3.25s", "1.000000001s"], "FieldMask": ["", "a,user.firstName"],
           "Value": [None, 0, 1.5, "", False, [], {}, {"a": [None, {"": 2}]}],
           "Any": [{}, {"@type": "x/lib.Price", "cents": 5}, {"@type": "x/google.protobuf.Any", "value": {"@type": "x/lib.Price", "cents": 1}}]}


def fill(message, pool, depth):
    kind = message.DESCRIPTOR
    message.SetInParent()
    if kind.name in SAMPLES:
        return json_format.ParseDict(random.choice(SAMPLES[kind.name]), message, descriptor_pool=pool)
    for field in [*kind.fields, *sorted(pool.FindAllExtensions(kind), key=lambda field: field.number)]:
        if not field.is_required and random.random() < 0.25 * depth:
            continue
        held = message.Extensions[field] if field.is_extension else getattr(message, field.name)
        for _ in range(random.randrange(4) if field.is_repeated else 1):
            if field.message_type and field.message_type.GetOptions().map_entry:
                key, value = field.message_type.fields
                if value.message_type:
                    fill(held[scalar(key)], pool, depth + 1)
                else:
                    held[scalar(key)] = scalar(value)
            elif field.message_type:
                fill(held.add() if field.is_repeated else held, pool, depth + 1)
            elif field.is_repeated:
                held.append(scalar(field))
            elif field.is_extension:
                message.Extensions[field] = scalar(field)
            else:
                setattr(message, field.name, scalar(field))
    return message


def to_json(pool, name, data, own_names=True):
    message = message_factory.GetMessageClass(pool.FindMessageTypeByName(name)).FromString(data)
    return json_format.MessageToDict(message, preserving_proto_field_name=own_names, descriptor_pool=pool)


def paths(messages, scope, path=()):
    for index, message in enumerate(messages):
        if not message.options.map_entry:
            yield f"{scope}.{message.name}".lstrip("."), (*path, index)
            yield from paths(message.nested_type, f"{scope}.{message.name}", (*path, index))


def indexes(descriptors):
    """For each file, the indexes of each message that a record can have."""
    return {name: dict(paths(from_base64(text).message_type, "")) for name, text in descriptors.items()}


def permute(text, depth):
    """The file's descriptor with the messages at this depth in every order, protoc's first. Each has a package of its own."""
    found = {}
    for number in itertools.count():
        name = f"p{number}.proto"
        file = from_base64(compile_files({name: f'syntax = "proto2"; package p{number}; {text}'})[name])
        messages = file.message_type[0].nested_type if depth else file.message_type
        orders = list(itertools.permutations(message.name for message in messages))
        if number == len(orders):
            return found
        messages.sort(key=lambda message: orders[number].index(message.name))
        found[name] = to_base64(file.SerializeToString())


def records(descriptors, names):
    """For each message, a record, and two records that are joined around unknown fields."""
    random.seed(1)
    pool, found = load(descriptors), []
    for file in names:
        descriptor = from_base64(descriptors[file])
        for name, path in paths(descriptor.message_type, descriptor.package):
            new = message_factory.GetMessageClass(pool.FindMessageTypeByName(name))
            one, other = (fill(new(), pool, 1).SerializeToString(deterministic=True) for _ in range(2))
            indexes = bytes([0] if path == (0,) else [2 * n for n in (len(path), *path)])
            for data in one, one + bytes.fromhex("c00201 c3020801c402") + other:
                try:
                    value, camel = to_json(pool, name, data), to_json(pool, name, data, False)
                except json_format.SerializeToJsonError:  # two durations of different signs were merged
                    value = camel = None
                found.append({"file": file, "name": name, "indexes": indexes.hex(), "hex": data.hex(), "value": value, "camel": camel})
    return found


def read(descriptors, items):
    pool = load(descriptors)
    return [to_json(pool, name, bytes.fromhex(data)) for name, data in items]


if __name__ == "__main__":
    json.dump(globals()[sys.argv[1]](*json.load(sys.stdin)), sys.stdout)
