"""For ksql_cases.py: turns the JSON of a case into a key or value and back, with the reference libraries and none of weir's code."""
import base64
import datetime
import decimal
import io
import json
import re
import struct
from decimal import Decimal

import fastavro
from confluent_kafka.schema_registry.common.protobuf import _init_pool
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

decimal.getcontext().prec = 200
EPOCH = datetime.date(1970, 1, 1)
Field = descriptor_pb2.FieldDescriptorProto
for conversions in fastavro.read.LOGICAL_READERS, fastavro.write.LOGICAL_WRITERS:  # the cases have times as numbers
    for name in [name for name in conversions if "decimal" not in name]:
        del conversions[name]


def parse_columns(text):
    """Returns (name, type, words after it) for each column. A type is a tuple such as ("ARRAY", ("INTEGER",))."""
    tokens = [t[1:-1] if t[0] in '`"' else t.upper() for t in re.findall(r"`[^`]*`|\"[^\"]*\"|'[^']*'|[\w@]+|\S", text + ">")]

    def take_list(take, end):
        items = []
        while tokens[0] != end:
            items.append(take())
            if tokens[0] == ",":
                tokens.pop(0)
        tokens.pop(0)
        return items

    def take_type():
        kind = tokens.pop(0)
        if kind == "DECIMAL" and tokens.pop(0):
            return kind, *take_list(lambda: int(tokens.pop(0)), ")")
        if kind in ("ARRAY", "MAP", "STRUCT") and tokens.pop(0):
            return kind, *take_list((lambda: take_column()[:2]) if kind == "STRUCT" else take_type, ">")
        return {"INT": "INTEGER", "VARCHAR": "STRING"}.get(kind, kind),

    def take_column():
        name, type, words = tokens.pop(0), take_type(), []
        while tokens[0] not in ",>":
            words.append(tokens.pop(0))
        return name, type, words

    return take_list(take_column, ">")


def to_json(value):
    if isinstance(value, dict):
        return "{" + ",".join(f"{json.dumps(k)}:{to_json(v)}" for k, v in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(to_json, value)) + "]"
    return str(value) if isinstance(value, Decimal) else json.dumps(value)


def member(value, name):
    return value.get(name, next((v for k, v in value.items() if k.upper() == name.upper()), None))


def to_text(value):
    return value if isinstance(value, str) else to_json(value)


def to_avro(value, schema, names):
    if isinstance(schema, list):
        return to_avro(value, next(branch for branch in schema if branch != "null"), names)
    schema = names.get(schema, {"type": schema}) if isinstance(schema, str) else schema
    kind = schema["type"]
    if value is None:
        return None
    if schema.get("logicalType") == "decimal":
        return Decimal(value).quantize(Decimal(1).scaleb(-schema.get("scale", 0)))
    if kind == "record":
        return {field["name"]: to_avro(member(value, field["name"]), field["type"], names) for field in schema["fields"]}
    if kind == "array":
        items = [{"key": k, "value": v} for k, v in value.items()] if isinstance(value, dict) else value
        return [to_avro(item, schema["items"], names) for item in items]
    if kind == "map":
        return {k: to_avro(v, schema["values"], names) for k, v in value.items()}
    return {"int": int, "long": int, "float": float, "double": float, "bytes": base64.b64decode,
            "boolean": lambda v: v in (True, "true")}.get(kind, to_text)(value)


def describe_message(message, type, nullables):
    """PROTOBUF_NOSR has no schema but its columns."""
    known = {"DECIMAL": ".confluent.type.Decimal", "DATE": ".google.type.Date", "TIME": ".google.type.TimeOfDay", "TIMESTAMP": ".google.protobuf.Timestamp"}
    if nullables == "WRAPPER":
        known |= {kind: f".google.protobuf.{name}Value" for kind, name in
                  dict(BOOLEAN="Bool", INTEGER="Int32", BIGINT="Int64", DOUBLE="Double", STRING="String", BYTES="Bytes").items()}
    for number, (name, part) in enumerate(type[1:], 1):
        field = message.field.add(name=name, number=number, label=Field.LABEL_REPEATED if part[0] in ("ARRAY", "MAP") else Field.LABEL_OPTIONAL)
        part = part[1] if part[0] == "ARRAY" else part
        part = ("STRUCT", ("key", part[1]), ("value", part[2])) if part[0] == "MAP" else part
        if part[0] == "STRUCT":
            describe_message(message.nested_type.add(name=f"Part{number}"), part, nullables)
        if part[0] in (*known, "STRUCT"):
            field.type, field.type_name = Field.TYPE_MESSAGE, known.get(part[0], f"Part{number}")
        else:
            field.type = Field.Type.Value("TYPE_" + {"INTEGER": "INT32", "BIGINT": "INT64", "BOOLEAN": "BOOL"}.get(part[0], part[0]))


def to_message(value, descriptor):
    """Returns the arguments of the message's constructor."""
    if descriptor.full_name == "confluent.type.Decimal":
        scale = max(0, -Decimal(value).as_tuple().exponent)
        unscaled = int(Decimal(value).scaleb(scale))
        return {"value": unscaled.to_bytes(unscaled.bit_length() // 8 + 1, signed=True), "scale": scale}
    if descriptor.full_name == "google.protobuf.Timestamp":
        return {"seconds": value // 1000, "nanos": value % 1000 * 10**6}
    if descriptor.full_name == "google.type.Date":
        return dict(zip(("year", "month", "day"), (EPOCH + datetime.timedelta(value)).timetuple()))
    if descriptor.full_name == "google.type.TimeOfDay":
        return {"hours": value // 3600000, "minutes": value // 60000 % 60, "seconds": value // 1000 % 60, "nanos": value % 1000 * 10**6}
    if descriptor.file.name == "google/protobuf/wrappers.proto":
        value = {"value": value}

    def single(item, field):
        if field.message_type:
            return to_message(item, field.message_type)
        return {Field.TYPE_STRING: to_text, Field.TYPE_ENUM: to_text, Field.TYPE_BYTES: base64.b64decode, Field.TYPE_DOUBLE: float,
                Field.TYPE_FLOAT: float, Field.TYPE_BOOL: lambda v: v in (True, "true")}.get(field.type, int)(item)

    def repeated(items, field):
        return [single(item, field) for item in ([{"key": k, "value": v} for k, v in items.items()] if isinstance(items, dict) else items)]

    return {field.name: (repeated if field.is_repeated else single)(member(value, field.name), field)
            for field in descriptor.fields if member(value, field.name) is not None}


class AbsentBytes(bytes):
    """Without presence, protobuf writes the same for NULL and for no bytes."""


def from_message(m):
    if not hasattr(m, "DESCRIPTOR"):
        return m
    known = {"confluent.type.Decimal": lambda: Decimal(int.from_bytes(m.value, signed=True)).scaleb(-m.scale),
             "google.protobuf.Timestamp": lambda: m.seconds * 1000 + m.nanos // 10**6,
             "google.type.Date": lambda: (datetime.date(m.year, m.month, m.day) - EPOCH).days,
             "google.type.TimeOfDay": lambda: ((m.hours * 60 + m.minutes) * 60 + m.seconds) * 1000 + m.nanos // 10**6}
    if m.DESCRIPTOR.full_name in known:
        return known[m.DESCRIPTOR.full_name]()
    if m.DESCRIPTOR.file.name == "google/protobuf/wrappers.proto":
        return m.value
    return {f.name: list(map(from_message, getattr(m, f.name))) if f.is_repeated else
            None if f.has_presence and not m.HasField(f.name) else
            AbsentBytes() if not f.has_presence and getattr(m, f.name) == b"" else from_message(getattr(m, f.name)) for f in m.DESCRIPTOR.fields}


def message_class(file, index):
    def unmark_maps(messages):  # so all maps are lists of entries
        for message in messages:
            message.ClearField("options")
            unmark_maps(message.nested_type)

    _init_pool(pool := descriptor_pool.DescriptorPool())
    unmark_maps(file.message_type)
    file.name = "case.proto"
    return message_factory.GetMessageClass(pool.AddSerializedFile(file.SerializeToString()).message_types_by_name[file.message_type[index].name])


class Serde:
    """The key or the value of a source, as the probe describes it."""
    PACKED = {"INTEGER": (">i", int), "BIGINT": (">q", int), "DOUBLE": (">d", float), "TIMESTAMP": (">q", int)}

    def __init__(self, probe, source, part):
        self.probe, self.subject, self.format = probe, f"{source['topic']}-{part}", source[part]["format"]
        self.schema_name, self.nullables = source[part]["schema_name"], (None, "OPTIONAL", "WRAPPER")[source[part]["nullables"]]
        self.type = parse_columns("x " + source[part]["type"])[0][1]
        self.columns = list(self.type[1:])
        if not self.columns or self.format == "DELIMITED":
            self.type, self.format = ("STRING",), "KAFKA"
        elif source[part]["is_unwrapped"] or self.format == "KAFKA":
            self.type = self.columns[0][1]

    def class_of_columns(self):
        file = descriptor_pb2.FileDescriptorProto(syntax="proto2" if self.nullables == "OPTIONAL" else "proto3", dependency=[
            "google/protobuf/wrappers.proto",
            "confluent/type/decimal.proto", "google/type/date.proto", "google/type/timeofday.proto", "google/protobuf/timestamp.proto"])
        describe_message(file.message_type.add(name="Row"), self.type, self.nullables)
        return message_class(file, 0)

    def write(self, value):
        if value is None:
            return None
        if self.format == "KAFKA" and self.type[0] in self.PACKED:
            form, convert = self.PACKED[self.type[0]]
            return struct.pack(form, convert(value))
        if self.format == "KAFKA":
            return base64.b64decode(value) if self.type[0] == "BYTES" else to_text(value).encode()
        if self.format == "JSON":
            return to_json(value).encode()
        if self.format == "PROTOBUF_NOSR":
            make = self.class_of_columns()
            return make(**to_message(value, make.DESCRIPTOR)).SerializeToString()
        id, text = self.probe.ask("schema", subject=self.subject)["schema"][0]
        frame = struct.pack(">bi", 0, id)
        if self.format == "JSON_SR":
            return frame + to_json(value).encode()
        if self.format == "AVRO":
            schema = fastavro.parse_schema(json.loads(text), names := {})
            fastavro.schemaless_writer(out := io.BytesIO(), schema, to_avro(value, schema, names))
            return frame + out.getvalue()
        file = descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(text))
        index = next((i for i, message in enumerate(file.message_type) if message.name == self.schema_name.split(".")[-1]), 0)
        make = message_class(file, index)
        return frame + bytes([2, 2 * index] if index else [0]) + make(**to_message(value, make.DESCRIPTOR)).SerializeToString()

    def read(self, data):
        if data is None:
            return None
        if self.format == "KAFKA" and self.type[0] in self.PACKED:
            return struct.unpack(self.PACKED[self.type[0]][0], data)[0]
        if self.format == "KAFKA":
            return data if self.type[0] == "BYTES" else data.decode()
        if self.format in ("JSON", "JSON_SR"):
            return json.loads(data[5 * (self.format == "JSON_SR"):], parse_float=Decimal)
        if self.format == "PROTOBUF_NOSR":
            return from_message(self.class_of_columns().FromString(data))
        _, text = self.probe.ask("schema", id=int.from_bytes(data[1:5]))["schema"][0]
        if self.format == "AVRO":
            return fastavro.schemaless_reader(io.BytesIO(data[5:]), json.loads(text))
        index, payload = (data[6] // 2, data[7:]) if data[5] else (0, data[6:])
        return from_message(message_class(descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(text)), index).FromString(payload))


def matches(got, expected, type):
    """Like ksqlDB's own runner, this lets a DOUBLE differ by a millionth, and a field's name be in upper case."""
    if got is None or expected is None:
        return got is expected or isinstance(got, AbsentBytes)
    if type[0] == "MAP":
        got, expected = ({to_text(e["key"]): e["value"] for e in side} if isinstance(side, list) else side for side in (got, expected))
        return got.keys() == expected.keys() and all(matches(got[k], expected[k], type[2]) for k in got)
    if type[0] == "STRUCT" and isinstance(got, dict) and isinstance(expected, dict):
        return len(got) == len(expected) and all(matches(got.get(k, got.get(k.upper())), v, member(dict(type[1:]), k) or ("",)) for k, v in expected.items())
    if type[0] == "ARRAY":
        return len(got) == len(expected) and all(matches(*pair, type[1]) for pair in zip(got, expected))
    if type[0] == "DOUBLE":
        return repr(float(got)) == repr(float(expected)) or abs(float(got) - float(expected)) < 1e-6
    if type[0] == "DECIMAL":
        return Decimal(got).as_tuple() == Decimal(expected).as_tuple()
    return (base64.b64encode(got).decode() if isinstance(got, bytes) else got) == expected and isinstance(got, bool) == isinstance(expected, bool)
