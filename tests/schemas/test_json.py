"""JSON Schema: generated schemas and documents that Python's jsonschema judges, ordinary evolutions, references, and hostile input."""
import json
import os

import pytest

from schemas import oracles
from schemas.probe import CANONICAL, NORMALIZED, probe

V4 = {"$schema": "http://json-schema.org/draft-04/schema#"}
V2019, V2020 = ({"$schema": f"https://json-schema.org/draft/{name}/schema"} for name in ("2019-09", "2020-12"))
NULL, STRING, INTEGER, NUMBER = ({"type": name} for name in ("null", "string", "integer", "number"))
CLOSED = {"additionalProperties": False}


def compact(value, **options):
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False, **options)


def source(schema, imports=None, stored=False):
    return {"text": compact(schema), "imports": {name: source(s) for name, s in (imports or {}).items()}, "stored": stored}


def can_read(reader, writer):
    return {"op": "can_read", "schema": source(reader), "writer": source(writer)}


def encode(schema, document, **options):
    return {"op": "encode", "schema": source(schema, **options), "json": json.dumps(document)}


def verdicts(*requests):
    responses = probe("JSON", requests)
    assert [r.why for r in responses if not r.parsed] == []
    return [r.ok for r in responses]


def record(**properties):
    return {"type": "object", "properties": properties}


def ref(name):
    return {"$ref": f"#/definitions/{name}"}


def event(kind, **properties):
    return record(kind={"const": kind}, **properties) | {"required": ["kind"]}


@pytest.fixture(scope="module", params=[(2000, 40), pytest.param((15000, 80), marks=pytest.mark.soak)], ids=["some", "many"])
def cases(request):
    return oracles.ask("json_oracle.py", dict(zip(["cases", "documents"], request.param)))


def test_compatible_reader_accepts_the_writers_documents(cases):
    """Where two schemas count as compatible, jsonschema finds no document that only the writer allows. Both verdicts are frequent, and
    most refusals are confirmed by such a document."""
    pairs = [(case, reader, 1 - reader) for case in cases for reader in (0, 1)]
    responses = probe("JSON", [can_read(case["schemas"][r], case["schemas"][w]) for case, r, w in pairs])
    accepted = confirmed = 0
    for (case, r, w), response in zip(pairs, responses, strict=True):
        lost = [d for d, read, written in zip(case["documents"], case["valid"][r], case["valid"][w]) if written and not read]
        assert not (lost or response.why) if response.ok else response.why.startswith("$"), \
            compact([case["schemas"][r], case["schemas"][w], lost[:1], response.why])
        accepted += response.ok
        confirmed += bool(lost)
    print(f"{len(pairs)} pairs, {accepted} compatible, {confirmed} refusals confirmed")
    assert 0.25 < accepted / len(pairs) < 0.75 and confirmed > 0.6 * (len(pairs) - accepted)


def test_unchanged_parts_are_compatible(cases):
    """Whatever a property's schema is, it doesn't hinder a change of another property, and a new description doesn't either."""
    def around(part, other):
        return V2020 | record(other=other, part=part | {"$id": "part", "id": "part", "$schema": part.get("$schema", draft_7)})

    draft_7 = "http://json-schema.org/draft-07/schema#"
    parts = [case["schemas"][0] for case in cases]
    assert all(verdicts(*(can_read(around(part | {"description": "new"}, NUMBER), around(part, INTEGER)) for part in parts)))


def test_encode_validates_like_jsonschema(cases):
    """encode accepts exactly the documents that jsonschema accepts, and writes them compactly. A refusal begins with a path."""
    rows = [(case["schemas"][0], d, valid) for case in cases for d, valid in zip(case["documents"][:6], case["valid"][0])]
    for (schema, document, valid), response in zip(rows, probe("JSON", [encode(s, d) for s, d, _ in rows]), strict=True):
        assert response.parsed and response.ok == valid, compact([schema, document, response.why])
        assert response.result == compact(document).encode().hex() if valid else response.why.startswith("$")
    assert 0.25 < sum(valid for *_, valid in rows) / len(rows) < 0.75


def test_texts_are_compact_json(cases):
    """The canonical text and a decoded record keep the order of members, and the normalized text sorts them."""
    schemas = [case["schemas"][0] for case in cases[:300]]
    for op, style in ("print", CANONICAL), ("print", NORMALIZED), ("decode", CANONICAL):
        texts = [json.dumps(schema, indent=1) for schema in schemas]
        responses = probe("JSON", [{"op": op, "schema": {"text": text}, "style": style, "hex": text.encode().hex()} for text in texts])
        assert [r.result for r in responses] == [compact(schema, sort_keys=style == NORMALIZED) for schema in schemas]


def widened(make):
    return make(INTEGER), make(NUMBER)


def extended(make):
    return make({}), make({"new": STRING})


EVOLUTIONS = {
    "integer to number": (INTEGER, NUMBER),
    "more types": (STRING, {"type": ["string", "null"]}),
    "more values": (STRING | {"enum": ["a", "b"]}, STRING | {"enum": ["c", "b", "a"]}),
    "no enum": ({"enum": ["a"]}, STRING),
    "no pattern": (STRING | {"pattern": "^a"}, STRING),
    "no uniqueItems": ({"uniqueItems": True}, {"uniqueItems": False}),
    "smaller divisor": ({"multipleOf": 0.3}, {"multipleOf": 0.1}),
    **{name: ({name: 2}, {name: 1}) for name in ("minimum", "exclusiveMinimum", "minLength", "minItems", "minProperties")},
    **{name: ({name: 2}, {name: 3}) for name in ("maximum", "exclusiveMaximum", "maxLength", "maxItems", "maxProperties")},
    "newer draft": (V4 | {"items": [{"minimum": 1, "exclusiveMinimum": True}]}, V2020 | {"prefixItems": [{"minimum": 1}]}),
    "open: property removed": (record(a=STRING, b=STRING), record(a=STRING)),
    "open: empty property added": (record(a=INTEGER), record(a=NUMBER, b={"title": "any"})),
    "closed: property added": extended(lambda new: record(a=STRING, **new) | CLOSED),
    "closed: forbidden property removed": (record(a=INTEGER, b=False) | CLOSED, record(a=NUMBER) | CLOSED),
    "closed to open": (record(a=STRING) | CLOSED, record(a=STRING, b=STRING)),
    "partly open: property added": (record() | {"additionalProperties": INTEGER}, record(a=NUMBER) | {"additionalProperties": INTEGER}),
    "partly open: property removed": (record(a=INTEGER) | CLOSED, record() | {"additionalProperties": NUMBER}),
    "partly open: property becomes pattern": (record(s_a=STRING) | CLOSED, {"patternProperties": {"^s_": STRING}} | CLOSED),
    "partly open: pattern added": ({"patternProperties": {"^s_": STRING}} | CLOSED,
                                   {"properties": {"s_a": STRING}, "patternProperties": {"^s_": STRING, "^i_": INTEGER}} | CLOSED),
    "map": widened(lambda t: {"additionalProperties": t}),
    "optional": (record(a=STRING) | {"required": ["a"]}, record(a=STRING)),
    "fewer dependencies": ({"dependencies": {"a": ["b", "c"], "b": ["c"]}}, {"dependencies": {"a": ["b"]}}),
    "items": widened(lambda t: {"type": "array", "items": t}),
    "closed tuple": ({"items": [STRING], "additionalItems": False}, {"items": [STRING, NULL], "additionalItems": False}),
    "open tuple": ({"items": [STRING, NULL]}, {"items": [STRING]}),
    "wider anyOf": ({"anyOf": [record(a=STRING)]}, {"anyOf": [record(b=STRING), record(a=STRING)]}),
    "wider oneOf": ({"oneOf": [STRING, INTEGER]}, {"oneOf": [NULL, NUMBER, STRING]}),
    "oneOf that overlaps": ({"oneOf": [record(a=STRING), record(b=STRING)]}, {"oneOf": [NULL, record(a=STRING), record(b=STRING)]}),
    "oneOf to anyOf": ({"oneOf": [INTEGER, NUMBER]}, {"anyOf": [INTEGER, NUMBER]}),
    "oneOf of closed objects": [{"oneOf": [record(**{n: STRING}) | CLOSED | {"required": [n]} for n in names]} for names in ("ab", "abc")],
    "oneOf: property added to a closed object": extended(lambda new: {"oneOf": [record(a=STRING, **new) | CLOSED, record(b=STRING) | CLOSED]}),
    "oneOf: property added to each": extended(lambda new: {"oneOf": [record(**{n: STRING}, **new) | CLOSED for n in "abc"]}),
    "oneOf: property added deep inside": extended(lambda new: {
        "oneOf": [record(x={"items": ref(n)}) | CLOSED for n in "ab"],
        "definitions": {"a": record(a=STRING, **new) | CLOSED, "b": {"oneOf": [ref("a"), record(b=STRING) | CLOSED]}}}),
    "one more of 100 events": [{"oneOf": [ref(i) for i in range(n)], "definitions": {i: event(i, a=t) for i in range(n)}}
                               for n, t in ((100, INTEGER), (101, NUMBER))],
    "one more of 500 titled values": [{"oneOf": [{"const": i, "title": "t"} for i in range(n)]} for n in (500, 501)],
    "types to oneOf": ({"type": ["null", "integer"]}, {"oneOf": [NULL, NUMBER]}),
    "oneOf to types": ({"oneOf": [NULL, INTEGER]}, {"type": ["null", "number"]}),
    "Connect": (record(a=INTEGER | {"connect.index": 0, "connect.type": "int32"}),
                record(a={"connect.index": 0, "oneOf": [NULL, INTEGER | {"connect.type": "int64"}]})),
    "Jackson": extended(lambda new: record(a=(nullable := {"oneOf": [NULL | {"title": "Not included"}, ref("A")]})) | CLOSED |
                        {"definitions": {"A": record(next=nullable, **new) | CLOSED}}),
    "recursion": widened(lambda t: record(value=t, children={"type": "array", "items": {"$ref": "#"}})),
    "moved to a definition": (record(a=INTEGER), record(a=ref("a")) | {"definitions": {"a": NUMBER}}),
    "fewer allOf": ({"allOf": [record(a=INTEGER), record(b=STRING)]}, {"allOf": [record(a=NUMBER)]}),
    "narrower not": ({"not": NUMBER}, {"not": INTEGER}),
    "conditions": widened(lambda t: {"allOf": [{"if": event(i), "then": record(a=t)} for i in range(30)]}),
    "beside many unions": widened(lambda t: record(a=t) | {"allOf": [{"anyOf": [event(i), record(b=STRING)]} for i in range(30)]}),
    "closed by unevaluatedProperties": extended(lambda new: V2020 | {"allOf": [record(a=STRING, **new)], "oneOf": [event(1), event(2)],
                                                                     "unevaluatedProperties": False}),
    "beside a long chain": widened(lambda t: record(a=t, b=ref(0)) | {"definitions": {i: record(n=ref((i + 1) % 999)) for i in range(999)}}),
    "5,000 properties": widened(lambda t: record(**{f"p{i}": t for i in range(5000)}) | CLOSED),
}


@pytest.mark.parametrize("name", EVOLUTIONS)
def test_ordinary_evolution_is_backward_compatible(name):
    """A version that allows more can read the old one, and not the reverse."""
    old, new = EVOLUTIONS[name]
    backward, forward = probe("JSON", [can_read(new, old), can_read(old, new)])
    assert backward.ok, backward.why
    assert not forward.ok and forward.why.startswith("$") and "the writer" in forward.why


def test_new_property_must_not_make_an_old_record_match_twice():
    """The writer's open alternative allows {"new": ""}. For the reader that record matches both alternatives, so it is invalid."""
    old, new = extended(lambda new: {"oneOf": [record(**new) | CLOSED, record(b=STRING)]})
    assert verdicts(encode(old, {"new": ""}), encode(new, {"new": ""}), can_read(new, old)) == [True, False, False]


def test_failed_recursive_proof_is_forgotten():
    """What was proven while an alternative was believed to fit doesn't count once that alternative has failed."""
    narrow, wide = widened(lambda t: {"definitions": {"a": record(b=record(c=ref("b")), z=t), "b": record(a=ref("a"))}})
    reader = record(first={"anyOf": [ref("b"), {}]}, second=record(b=ref("a/properties/b"))) | narrow
    writer = record(first=ref("b"), second=record(b=ref("a/properties/b"))) | wide
    assert verdicts(can_read(reader, writer)) == [False]


TREE = {"$id": "tree", "$dynamicAnchor": "n", "$recursiveAnchor": True} | record(a={"$dynamicRef": "#n", "$recursiveRef": "#"})
STRICT_TREE = {"$id": "strict", "$dynamicAnchor": "n", "$recursiveAnchor": True, "$ref": "tree", "unevaluatedProperties": False}


@pytest.mark.parametrize("schema, imports, valid, invalid", [
    ({"$ref": "#/x/a~1b%20~0/1", "x": {"a/b ~": [0, STRING]}}, {}, "", 1),
    ({"$ref": "#a", "definitions": {"a": STRING | {"$id": "#a"}}}, {}, "", 1),
    (V2020 | {"$ref": "#a", "$defs": {"a": STRING | {"$anchor": "a"}}}, {}, "", 1),
    ({"$ref": "./a.json#/x"}, {"a.json": {"x": {"$ref": "#/y"}, "y": STRING}}, "", 1),
    ({"$id": "http://example.com/x/y.json", "items": {"$ref": "../a.json"}}, {"http://example.com/a.json": STRING}, [""], [1]),
    ({"$id": "http://example.com/y.json", "items": {"$ref": "a.json"}}, {"a.json": STRING}, [""], [1]),
    ({"$ref": "urn:a"}, {"a.json": STRING | {"$id": "urn:a"}}, "", 1),
    *((draft | STRICT_TREE, {"tree": draft | TREE}, {"a": {"a": {}}}, {"a": {"b": {}}}) for draft in (V2019, V2020)),
    (V2019 | {"allOf": [{"items": [STRING]}], "unevaluatedItems": False}, {}, [""], ["", 1]),
    (V2019 | {"anyOf": [{"additionalProperties": STRING}, {}], "unevaluatedProperties": False}, {}, {"a": ""}, {"a": 1}),
    (V4 | INTEGER, {}, 1, 1.0),
    (INTEGER | {"enum": [1, 1.5]}, {}, 1.0, 1.5),
    ({"multipleOf": 0.01}, {}, 19.99, 19.999),
    ({"maximum": 2 ** 70}, {}, 2 ** 70, 2 ** 70 + 1),
    ({"pattern": "^(?!x)[[\\u0041-\\u3040]+$"}, {}, "[é", "x"),
])
def test_example_means_what_the_specification_says(schema, imports, valid, invalid):
    """Pointers, anchors, imports and exact numbers, which the generator doesn't make, decide whether a document is valid."""
    assert verdicts(encode(schema, valid, imports=imports), encode(schema, invalid, imports=imports)) == [True, False]


def test_changed_import_is_compared():
    """Two schemas with the same text differ if their imports do."""
    old, new = widened(lambda t: source(record(a={"$ref": "a.json"}), {"a.json": t}))
    assert verdicts({"op": "can_read", "schema": new, "writer": old}, {"op": "can_read", "schema": old, "writer": new}) == [True, False]


def test_stored_schema_may_have_flaws():
    """A flawed schema that a registry has accepted still works, until a document needs a part that can't be checked."""
    schema = record(a={"not": {"$ref": "http://example.com/a"}}, b={"not": {"pattern": "("}}, c=STRING | {"required": True})
    assert verdicts(*(encode(schema, {name: ""}, stored=True) for name in "abc")) == [False, False, True]


def chain(n, link, last):
    return ref(0) | {"definitions": {i: link(ref(i + 1)) for i in range(n)} | {n: last}}


STEPS, DEPTH, MUCH = "too many steps", "nested", "it takes too m"
HOSTILE = {
    "deep text": (lambda: {"op": "print", "schema": {"text": '{"not":' * 100000}}, DEPTH),
    "deep record": (lambda: {"op": "decode", "schema": source({}), "hex": "5b" * 100000}, DEPTH),
    "long chain": (lambda: encode(chain(5000, lambda r: r, {}), 1), DEPTH),
    "deep change": (lambda: can_read(*widened(lambda t: chain(2000, lambda r: record(a=r), t))), DEPTH),
    "loop": (lambda: encode({"anyOf": [{"not": {"$ref": "#"}}]}, 1), "back to itself"),
    "many empty items": (lambda: encode({}, [[]] * 500000), "too many values"),
    "exponential validation": (lambda: encode(chain(60, lambda r: {"allOf": [r, r]}, {}), 1), STEPS),
    "exponential proof": (lambda: can_read(*widened(lambda t: chain(30, lambda r: {"oneOf": [r, r]}, t))), MUCH),
    "exponential paths": (lambda: can_read(*widened(lambda t: chain(50, lambda r: record(a=r, b=r), t))), "the type number"),
    "wide union": (lambda: can_read(*({"oneOf": [event(i) for i in range(n)]} for n in (3001, 3000))), MUCH),
    "wide allOf": (lambda: can_read(*({"allOf": [{"minimum": i} for i in range(n)]} for n in (10000, 10001))), STEPS),
    "many unique items": (lambda: encode({"uniqueItems": True}, [*range(50000), 0]), "uniqueItems"),
    "long number": (lambda: encode({"allOf": [{"multipleOf": 7}] * 1000}, 0) | {"json": "7" * 500000}, STEPS),
    "huge exponent": (lambda: encode({"multipleOf": 7}, 0) | {"json": "1e" + "9" * 100}, "multipleOf"),
    "long address": (lambda: encode({"$id": "a/" * 200000, "allOf": [{"$id": "b"}] * 20000}, 1), STEPS),
    "backtracking": (lambda: encode({"not": {"pattern": "^(a+)+$"}}, "a" * 50 + "b"), STEPS),
    "many matches": (lambda: encode({"patternProperties": {f"^x{i}": {} for i in range(3000)}}, dict.fromkeys(range(30000))), STEPS),
    "large patterns": (lambda: encode({"allOf": [{"pattern": f"(ab{i}){{500}}"} for i in range(9000)]}, ""), STEPS),
}


@pytest.mark.parametrize("name", HOSTILE)
def test_hostile_input_ends_with_a_reason(name):
    """Deep, wide and exponential input is decided or refused within the limits of one piece of work."""
    request, reason = HOSTILE[name]
    [response] = probe("JSON", [request()])
    assert not response.ok and reason in response.why


@pytest.mark.parametrize("pattern, text", [
    pytest.param(r"(?i)^(a*b).*?\1", "a" * 100000 + "b" + "a" * 300000, id="back-reference"),
    pytest.param("(?<=(?:a{1000}){60})", "a" * 30000, id="look-behind"),
    pytest.param("[" + "".join(map(chr, range(0x1000, 0x2501, 2))) + "]*$", "\u2500" * 330000, id="long class"),
])
def test_slow_part_of_a_pattern_is_charged(pattern, text):
    """A comparison ends within a second of processor time, even if one part of a pattern runs over a long value."""
    before = os.times().children_user
    [response] = probe("JSON", [can_read({"allOf": [{"not": {"pattern": pattern}}] * 20}, {"const": text})])
    assert STEPS in response.why and os.times().children_user - before < 1
