"""Encodes any request and decodes any response of proto/schema. A message is a dictionary with the schema's field names."""
import re
import runpy
import socket
import struct

from harness import ROOT, wire

NUMBERS = {kind: struct.Struct(">" + letter) for kind, letter in dict(
    bool="?", int8="b", int16="h", uint16="H", int32="i", uint32="I", int64="q", float64="d").items()}
GENERATOR = runpy.run_path(str(ROOT / "proto/gen.py"))
SCHEMA = GENERATOR["Schema"]()
for path in sorted(ROOT.glob("proto/schema/*.msg")):
    SCHEMA.read(str(path))
MESSAGES = {m.c_name: m for m in SCHEMA.messages}
KEYS = {a["name"]: int(a["key"]) for a in SCHEMA.apis}


def served_apis():
    """The rows of handlers.def: API -> its versions, the listeners that serve it, and whether brokers forward it."""
    rows = re.findall(r"^X\((\w+), ([^,]+), ([^,]+),", (ROOT / "broker/api/handlers.def").read_text(), re.M)
    versions = {a["name"]: GENERATOR["stable_versions"](a) for a in SCHEMA.apis}
    return {api: (versions[api],
                  [name for name in ("broker", "controller") if "ON_BOTH" in on or "ON_" + name.upper() in on], "FORWARDED" in traits)
            for api, on, traits in rows}


def unsigned(n):
    out = b""
    while n > 127:
        out += bytes([n & 127 | 128])
        n >>= 7
    return out + bytes([n])


class Encoded:
    """An array whose elements are already encoded."""

    def __init__(self, n, data):
        self.n, self.data = n, data


class Nested(dict):
    """A message that is embedded in a bytes field, prefixed with its version."""

    def __init__(self, name, version, **fields):
        super().__init__(fields)
        self.codec = Codec(name, version)


class Codec:
    """Encodes and decodes one version of one message type."""

    def __init__(self, name, version):
        self.message, self.version = MESSAGES[name], version
        self.flexible = self.has(self.message.flexible)

    def has(self, versions):
        return versions[0] <= self.version <= versions[1]

    def fields(self, of=None):
        """The fields of the message, or of the struct that is the type of the field `of`."""
        return [f for f in (self.message.structs[of.kind] if of else self.message).fields if self.has(f.versions)]

    def default(self, f):
        if f.default == "null" and self.has(f.nullable):
            return None
        return [] if f.array else {} if f.is_struct() else f.default_number() if f.kind in NUMBERS else bytes(16 * (f.kind == "uuid"))

    def length_kind(self, f, array):
        """The type of the length in front of an array, a string or bytes. None: a varint."""
        return None if self.flexible and not f.never_compact else NUMBERS["int16" if f.kind == "string" and not array else "int32"]

    def length(self, f, n, array=False):
        kind = self.length_kind(f, array)
        return kind.pack(n) if kind else unsigned(n + 1)

    def element(self, f, value):
        if f.kind in NUMBERS:
            return NUMBERS[f.kind].pack(value)
        if f.kind == "uuid":
            return value
        if f.is_struct():
            optional = not f.array and self.has(f.nullable)
            return b"\xff" if value is None else b"\1" * optional + self.encode(value, f)
        if isinstance(value, Nested):
            value = struct.pack(">h", value.codec.version) + value.codec.encode(value)
        value = value.encode() if isinstance(value, str) else value
        return self.length(f, -1) if value is None else self.length(f, len(value)) + value

    def field(self, f, value):
        if not f.array:
            return self.element(f, value)
        if value is None:
            return self.length(f, -1, True)
        if isinstance(value, Encoded):
            return self.length(f, value.n, True) + value.data
        return self.length(f, len(value), True) + b"".join(self.element(f, e) for e in value)

    def encode(self, values, of=None):
        """Encodes `values`, omitting the fields that this version lacks."""
        out, tagged = [], []
        for f in self.fields(of):
            if not self.has(f.tagged):
                out.append(self.field(f, values[f.name] if f.name in values else self.default(f)))
            elif f.name in values:
                tagged.append((f.tag, self.field(f, values[f.name])))
        if self.flexible:
            out += [unsigned(len(tagged)), *(unsigned(tag) + unsigned(len(data)) + data for tag, data in sorted(tagged))]
        return b"".join(out)

    def read_length(self, source, f, array=False):
        kind = self.length_kind(f, array)
        return source.number(kind) if kind else source.unsigned() - 1

    def read_element(self, source, f):
        if f.kind in NUMBERS:
            return source.number(NUMBERS[f.kind])
        if f.is_struct():
            return None if not f.array and self.has(f.nullable) and source.take(1) == b"\xff" else self.decode(source, f)
        n = 16 if f.kind == "uuid" else self.read_length(source, f)
        return None if n < 0 else source.take(n).decode(errors="replace") if f.kind == "string" else source.take(n)

    def decode(self, source, of=None):
        """Decodes a message, or the struct of the field `of`. Skips tagged fields."""
        values = {f.name: [self.read_element(source, f) for _ in range(self.read_length(source, f, True))] if f.array
                  else self.read_element(source, f) for f in self.fields(of) if not self.has(f.tagged)}
        if self.flexible:
            source.skip_tags()
        return values


class Source:
    def __init__(self, data):
        self.data, self.at = data, 0

    def take(self, n):
        self.at += n
        return bytes(self.data[self.at - n:self.at])

    def number(self, kind):
        return kind.unpack(self.take(kind.size))[0]

    def unsigned(self):
        byte = self.take(1)[0]
        return byte if byte < 128 else byte - 128 + (self.unsigned() << 7)

    def skip_tags(self):
        for _ in range(self.unsigned()):
            self.unsigned()
            self.take(self.unsigned())


def request(api, version, values, client_id=b"sweep"):
    """The header and the body, without the size in front."""
    codec = Codec(api + "Request", version)
    return struct.pack(">hhih", KEYS[api], version, 1, len(client_id)) + client_id + b"\0" * codec.flexible + codec.encode(values)


def frame(api, version, values):
    data = request(api, version, values)
    return struct.pack(">i", len(data)) + data


def response(api, version, data):
    codec, source = Codec(api + "Response", version), Source(data)
    source.take(4)
    if codec.flexible and api != "ApiVersions":
        source.skip_tags()
    return codec.decode(source)


def errors(value):
    """The error codes anywhere in a response."""
    if isinstance(value, list):
        return set().union(*map(errors, value))
    if isinstance(value, dict):
        return set().union(*({v} - {0} if name.endswith("ErrorCode") else errors(v) for name, v in value.items()))
    return set()


class Client(wire.Connection):
    """A connection of a user who has logged in with PLAIN. The password is the user's name."""

    def __init__(self, address, user):
        super().__init__(address)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.call("SaslHandshake", 1, Mechanism="PLAIN")
        assert not errors(self.call("SaslAuthenticate", 1, AuthBytes=f"\0{user}\0{user}")), f"{user} can't log in"

    def call(self, api, version, **values):
        return response(api, version, self.exchange(frame(api, version, values)))
