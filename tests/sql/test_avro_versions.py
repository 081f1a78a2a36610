"""Avro records of an older schema give the rows that Avro's Java library reads with the newer one."""
import base64
import json
import random
import struct
from decimal import Decimal

import pytest

from schemas.test_avro import java, source
from sql.probe import Probe

PROMOTIONS = {"int": ["long", "double"], "long": ["double"], "float": ["double"], "string": ["bytes"], "double": [], "boolean": [], "bytes": []}
DEFAULTS = {"int": -7, "long": 2**40, "float": 1.5, "double": 1e-5, "string": "é", "boolean": True, "bytes": "\xff\0", "null": None}
EXTRA = "EXTRA"  # the only value of a branch that a later version has added
PAIRS, RECORDS = 60, 4


def kind_of(t):
    return "union" if isinstance(t, list) else t if isinstance(t, str) else t["type"]


def default_of(t):
    return {"union": lambda: default_of(t[0]), "enum": lambda: t["symbols"][-1], "array": lambda: [default_of(t["items"])],
            "map": lambda: {"k": default_of(t["values"])}, "record": lambda: {f["name"]: default_of(f["type"]) for f in t["fields"]},
            }.get(kind_of(t), lambda: DEFAULTS[t])()


class Versions(random.Random):
    """Makes a schema, and a later version that can read it."""
    names = 0

    def name(self):
        self.names += 1
        return f"n{self.names}"

    def record(self, depth=0):
        return {"type": "record", "name": self.name(), "fields": [{"name": self.name(), "type": self.type(depth + 1)} for _ in range(3)]}

    def type(self, depth):
        plain = [lambda: self.choice(list(PROMOTIONS))] * 3 + [lambda: {"type": "enum", "name": self.name(), "symbols": ["A", "B", "C"]}]
        nested = [lambda: self.record(depth), lambda: {"type": "array", "items": self.type(depth + 1)},
                  lambda: {"type": "map", "values": self.type(depth + 1)}, lambda: ["null", self.record(depth)], lambda: ["int", "string", "null"]]
        return self.choice(plain + nested * (depth < 3))()

    def renamed(self, named):
        return named | {"name": self.name(), "aliases": [named["name"]]} if self.random() < 0.3 else named

    def evolve(self, t, may_be_union=True):
        kind = kind_of(t)
        if kind == "union":
            return [self.evolve(branch, False) for branch in reversed(t)]
        if kind == "record":
            fields = [self.renamed(f | {"type": self.evolve(f["type"])}) for f in t["fields"] if self.random() < 0.85]
            added = self.type(2)
            t = self.renamed(t | {"fields": [{"name": self.name(), "type": added, "default": default_of(added)}, *reversed(fields)]})
        elif kind == "enum":
            t = self.renamed(t | self.choice([{"symbols": ["C", "D", "B", "A"]}, {"symbols": ["B", "OTHER"], "default": "OTHER"}]))
        elif kind in ("array", "map"):
            t = {key: value if key == "type" else self.evolve(value) for key, value in t.items()}
        else:
            t = self.choice([t, *PROMOTIONS.get(t, [])])
        return self.choice([t, t, ["null", t], [{"type": "enum", "name": self.name(), "symbols": [EXTRA]}, t]]) if may_be_union else t


def comparable(t, value, is_ours):
    """weir has a STRUCT for a choice, and base64 for bytes. Java's side has the shortest digits of a float."""
    kind = kind_of(t)
    if value in (None, EXTRA):
        return value
    if kind == "union":
        branches = [branch for branch in t if branch != "null"]
        if len(branches) > 1 and is_ours:
            [(name, value)] = [(name, item) for name, item in value.items() if item is not None]
            branches = [b for b in branches if (b if isinstance(b, str) else b.get("name", b["type"])) == name.lower()]
        elif len(branches) > 1:
            branches = [b for b in branches if kind_of(b) != "enum" or b["symbols"] != [EXTRA]]
            branches = [b for b in branches if len(branches) == 1 or isinstance(value, str) == (b in ("string", "bytes"))]
        return comparable(branches[0], value, is_ours)
    if kind == "record":
        value = {name.lower(): item for name, item in value.items()}
        return [comparable(f["type"], value[f["name"]], is_ours) for f in t["fields"]]
    if kind == "array":
        return [comparable(t["items"], item, is_ours) for item in value]
    if kind == "map":
        return {key: comparable(t["values"], item, is_ours) for key, item in value.items()}
    if kind == "bytes":
        return base64.b64decode(value) if is_ours else value.encode("latin-1")
    value = value[0] if isinstance(value, tuple) else value
    if kind == "float":
        return repr(struct.unpack("f", struct.pack("f", float(value))))
    return repr(float(value)) if kind == "double" else int(value) if isinstance(value, Decimal) else value


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.soak) for seed in range(1, 4))])
def test_old_records_are_read_as_java_reads_them(seed):
    """With defaults, aliases, promotions, changed unions and enums, at any depth: in a stream, in its copy, and without a declaration."""
    versions = Versions(seed)
    pairs = [(old, versions.evolve(old, False)) for old in (versions.record() for _ in range(PAIRS))]
    written = java([{"op": "generate", "schema": source(schema)} for old, new in pairs for schema in [old] * RECORDS + [new]])
    asked = [{"op": "decode", "schema": source(new), "writer": source(schema)} for old, new in pairs for schema in [old] * RECORDS + [new]]
    read = java([request | {"hex": data.result, "padding": 4096} for request, data in zip(asked, written, strict=True)])
    assert [response.why for response in read if not response.ok] == []
    for i, (old, new) in enumerate(pairs):
        own = slice(i * (RECORDS + 1), (i + 1) * (RECORDS + 1))
        with Probe() as probe:
            probe.create_topic("t")
            first, second = (probe.ask("schema", subject="t-value", schema=json.dumps(schema), type=0)["schema"][0][0] for schema in (old, new))
            for schema_id, data in zip([first] * RECORDS + [second], written[own], strict=True):
                probe.append("t", None, struct.pack(">bi", 0, schema_id) + bytes.fromhex(data.result))
            probe.sql("CREATE STREAM s WITH (KAFKA_TOPIC = 't', VALUE_FORMAT = 'AVRO'); CREATE STREAM c AS SELECT * FROM s")
            probe.run_queries()
            expected = [comparable(new, response.result, False) for response in read[own]]
            for name in "t", "s", "c", "s EMIT CHANGES":
                result = probe.sql(f"SELECT * FROM {name}")
                rows = [comparable(new, dict(zip(result.columns, row, strict=True)), True) for row in result.rows]
                assert rows == expected, (name, old, new, result.notices)
