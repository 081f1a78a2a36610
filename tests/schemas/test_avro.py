"""schema/avro beside Avro's Java library, and with hostile input."""
import json
import os
import subprocess
from decimal import Decimal
from pathlib import Path
from types import SimpleNamespace

import pytest

from harness import kafka
from schemas.avro_schemas import Generator, record
from schemas.probe import NORMALIZED, probe

SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.soak) for seed in range(1, 4))]
ENUM = {"type": "enum", "name": "a.E", "symbols": ["A"]}


def exact(text):
    """Parses JSON so that no number is rounded, or equal to a boolean."""
    return json.loads(text, parse_int=lambda n: (Decimal(n),), parse_float=lambda n: (Decimal(n),))


def java(requests):
    command = kafka.java_program("avro", Path(__file__).with_name("AvroOracle.java"))
    out = subprocess.run(command, input=json.dumps(requests).encode(), stdout=subprocess.PIPE, check=True).stdout
    return [SimpleNamespace(**response) for response in exact(out)]


def weir(requests):
    return probe("AVRO", requests)


def both(requests):
    return list(zip(requests, weir(requests), java(requests), strict=True))


def source(schema, **imports):
    return {"text": json.dumps(schema, separators=(",", ":")), "imports": imports}


def request(op, schema, **more):
    return {"op": op, "schema": source(schema), **more}


def special_sources():
    middle = source(record("a.M", e="E"), E=source(ENUM))
    yield source(record("b.R", m="a.M", e=["null", "a.E"]), M=middle)
    yield source(["a.M", "a.E"], M=middle, E=source(ENUM))
    yield source("a.E", E=source(ENUM))
    for again in (ENUM, ENUM | {"doc": "other"}, ENUM | {"symbols": ["B"]}, ENUM | {"custom": 1}):
        yield source(record("a.R", e=again), E=source(ENUM))
        yield source(record("a.R", e=ENUM, f=again))
    yield from map(source, [record("a.R", early="E", late=ENUM), record("a.R", e=ENUM, f={"type": "E"}), record("a.int", me=["a.int"]),
                            record("a.R", bare=record(".B"), again="B"), record("größe"), record("R") | {"type": "error"}, record("a..R"),
                            ENUM | {"aliases": [".Old"]}, [], [[]], ["int", {"type": "int"}], {"type": "union"}, "map", 1])
    for default in (None, {"f": None}):
        yield source(record("R") | {"fields": [{"name": "f", "type": ["R", "null"], "default": default}]})
    for text in ('/* a */ {"type": // "b\n "int", "c": "/*\\"//"}', '"int" x', '/* "int"', "", '{"type":"int","a":1,"b":2,"a":3}',
                 '{"type":"int","n":[-0,-0.0,1E2,1.10,0.001,0.0009,9999999.0,1e300,123456789012345678901234567890],"s":"\\ud83d\\ude00"}'):
        yield {"text": text}


@pytest.mark.parametrize("seed", SEEDS)
def test_parser_and_canonical_text_are_javas(seed):
    """weir accepts the schemas that Java accepts, and prints the same text."""
    g = Generator(seed)
    sources = [*special_sources(), *(source(change(g.schema())) for change in (dict, g.evolve, g.damage, g.damage) for _ in range(1000))]
    results = both([{"op": "print", "schema": s} for s in sources])
    for asked, ours, theirs in results:
        assert (ours.ok, ours.result) == (theirs.ok, theirs.result), (asked, ours, theirs)
    assert 500 < sum(not theirs.ok for _, _, theirs in results) < 1500


def test_normalized_text_ignores_the_order_of_keys():
    """Schemas that differ only in the order of their keys have one normalized text, whose canonical text is itself."""
    schemas = [Generator(seed).schema() for seed in range(300)]
    texts = [r.result for r in weir([request("print", s, style=NORMALIZED) for s in schemas])]
    reordered = weir([{"op": "print", "schema": {"text": json.dumps(s, sort_keys=True)}, "style": NORMALIZED} for s in schemas])
    again = weir([{"op": "print", "schema": {"text": text}} for text in texts])
    assert all(texts) and texts == [r.result for r in reordered] == [r.result for r in again]


@pytest.mark.parametrize("seed", SEEDS)
def test_verdicts_are_javas(seed):
    """At least 10,000 pairs get the verdict of SchemaCompatibility, and exactly the refusals have a reason."""
    g, requests = Generator(seed), []
    for _ in range(6000):
        old = g.schema()
        new = g.evolve(old)
        requests += [request("can_read", new, writer=source(old)), request("can_read", old, writer=source(new))]
    results = both(requests)
    for asked, ours, theirs in results:
        assert (ours.parsed, ours.ok, not ours.why) == (theirs.parsed, theirs.ok, theirs.ok), (asked, ours, theirs)
    verdicts = [theirs.ok for _, _, theirs in results if theirs.parsed]
    print(f"{sum(verdicts)} of {len(verdicts)} pairs are compatible")
    assert len(verdicts) >= 10000 and 0.35 < sum(verdicts) / len(verdicts) < 0.65


@pytest.mark.parametrize("seed", SEEDS)
def test_records_have_javas_values_both_ways(seed):
    """weir decodes Java's records to the values that Java reads. Java reads the same values from what weir encodes of that JSON."""
    g = Generator(seed)
    schemas = [g.schema() for _ in range(1000)] * 3
    decoded = both([request("decode", s, hex=r.result) for s, r in zip(schemas, java([request("generate", s) for s in schemas]))])
    encoded = weir([request("encode", s, json=ours.result) for s, (_, ours, _) in zip(schemas, decoded)])
    again = java([request("decode", s, hex=r.result) for s, r in zip(schemas, encoded)])
    for (asked, ours, theirs), written, read in zip(decoded, encoded, again, strict=True):
        assert ours.ok and theirs.ok and written.ok and read.ok, (asked, ours, theirs, written, read)
        assert exact(ours.result) == theirs.result == read.result, asked


def test_missing_fields_get_javas_defaults():
    """An empty object is encoded with the values that Java fills in for a writer without fields."""
    schemas = [s for seed in range(2000) for s in [Generator(seed).schema()] if all("default" in field for field in s["fields"])]
    encoded = weir([request("encode", s, json="{}") for s in schemas])
    read = java([asked for s, r in zip(schemas, encoded)
                 for asked in (request("decode", s, hex=r.result), request("decode", s, hex="", writer=source(s | {"fields": []})))])
    for s, ours, theirs in zip(schemas, read[::2], read[1::2], strict=True):
        assert ours.ok and ours == theirs, s
    assert len(schemas) > 400


# ---- hostile input ----

def array(items):
    return {"type": "array", "items": items}


def doubling(**field):
    """A record whose only value has 2^50 parts."""
    t = record("T0")
    for n in range(50):
        t = record(f"T{n + 1}", a=t, b=f"T{n}")
        t["fields"] = [f | field for f in t["fields"]]
    return t


def with_itself(schema):
    return request("can_read", schema, writer=source(schema))


def chain(stored=True):
    return source([record(f"T{n}", next=f"T{(n + 1) % 5000}") for n in range(5000)]) | {"stored": stored}


def namesakes(n):
    return [record(f"n{i}.T", **{f"f{i}": "int"}) for i in range(n)]


HUGE = "feffffffffffffff7f"
DECIMAL = {"type": "bytes", "logicalType": "decimal", "precision": 2**31 - 1}
TWINS = [record("A", x=["A", "B"]), record("B", x=["A", "B"])]
HOSTILE = {  # a part of the reason, or None if it succeeds
    "deep_schema": ("nested", lambda: {"op": "print", "schema": {"text": '{"type":"array","items":' * 30000}}),
    "open_comments": ("valid JSON", lambda: {"op": "print", "schema": {"text": "/* " * 300000}}),
    "long_namespace": ("1000 bytes", lambda: request("print", record("n" * 100000 + ".R"))),
    "many_doubles": ("steps", lambda: request("print", {"type": "int", "x": [1e-300 / 3] * 40000})),
    "chain_parsed": ("nested", lambda: {"op": "print", "schema": chain(stored=False)}),
    "chain_printed": ("nested", lambda: {"op": "print", "schema": chain()}),
    "chain_compared": ("nested", lambda: {"op": "can_read", "schema": chain(), "writer": chain()}),
    "wide_record": (None, lambda: with_itself(record("R", **{f"f{n}": "int" for n in range(20000)}))),
    "wide_enum": (None, lambda: with_itself(ENUM | {"symbols": [f"S{n}" for n in range(50000)]})),
    "wide_union": (None, lambda: with_itself([record(f"T{n}") for n in range(2000)])),
    "union_of_namesakes": ("too m", lambda: with_itself(namesakes(5000))),
    "doubling_compared": (None, lambda: with_itself(doubling())),
    "doubling_decoded": ("steps", lambda: request("decode", doubling(), hex="")),
    "doubling_defaults": ("steps", lambda: request("print", doubling(default={}))),
    "doubling_encoded": ("steps", lambda: {"op": "encode", "schema": source(doubling(default={})) | {"stored": True}, "json": "{}"}),
    "endless_record": ("nested", lambda: request("decode", record("R", r="R"), hex="")),
    "countless_nulls": ("steps", lambda: request("decode", array("null"), hex=HUGE)),
    "countless_records": ("steps", lambda: request("decode", array(record("R")), hex=HUGE)),
    "countless_fixed": ("steps", lambda: request("decode", array({"type": "fixed", "name": "F", "size": 0}), hex=HUGE)),
    "long_decimal": ("steps", lambda: request("decode", DECIMAL, hex="7f" * 500000)),
    "huge_exponent": ("steps", lambda: request("encode", DECIMAL, json="1e2000000000")),
    "huge_fixed": ("steps", lambda: request("encode", DECIMAL | {"type": "fixed", "name": "F", "size": 2**31 - 1}, json="1")),
    "ambiguous_branches": ("steps", lambda: request("encode", TWINS, json='{"x":' * 190 + "1" + "}" * 190)),
}


@pytest.mark.parametrize("name", HOSTILE)
def test_hostile_input_ends_soon(name):
    """Hostile schemas and records get their answer within a second of processor time."""
    reason, make_request = HOSTILE[name]

    def measure():
        before = os.times().children_user
        [response] = weir([make_request()])
        assert not response.ok and reason in response.why if reason else response.ok, response.why
        return os.times().children_user - before
    assert any(measure() < 1 for _ in range(5))
