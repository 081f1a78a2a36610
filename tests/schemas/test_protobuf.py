"""schema/protobuf, judged by protoc and by the libraries that clients use."""
import base64
import json
import os
import re
from pathlib import Path

import pytest

from harness import ROOT
from harness.cache import cached
from harness.process import run
from schemas import oracles
from schemas.probe import CANONICAL, NORMALIZED, SERIALIZED, probe
from schemas.protobuf_files import SHARED, generate

NPM = ["@bufbuild/protobuf@2.17.0", "protobufjs@8.8.1"]
BATCHES = [pytest.param(range(n, n + 50), id=str(n), marks=[pytest.mark.soak] * (n > 0)) for n in range(0, 1000, 50)]
BASE = {"lib/base.proto": {"text": SHARED["lib/base.proto"]}}
IMPORTS = {**BASE, "lib/all.proto": {"text": SHARED["lib/all.proto"], "imports": BASE}}
P3 = 'syntax = "proto3"; '
ENTRY = "option map_entry = true;"


def ask(function, *arguments):
    return oracles.ask("protobuf_oracle.py", arguments, function)


def schema(text):
    return {"text": text, "imports": IMPORTS}


def results(requests):
    responses = probe("PROTOBUF", requests)
    for request, response in zip(requests, responses, strict=True):
        assert response.ok, (response.why, request)
    return [response.result for response in responses]


def printed(files, style):
    return dict(zip(files, results([{"op": "print", "schema": schema(text), "style": style} for text in files.values()])))


def assert_same(ours, theirs):
    for name in ours:
        assert ours[name].splitlines() == theirs[name].splitlines(), name


def system_files():
    top = Path(run("pkg-config", "--variable=includedir", "protobuf").stdout.strip())
    return {str(path.relative_to(top)): path.read_text() for path in [*top.glob("google/protobuf/**/*.proto"), *top.glob("protobuf-c/*.proto")]}


def built_in_files():
    return dict(re.findall(r"# (\S+)\n([^#]*)", (ROOT / "schema/protobuf/built_in.txt").read_text()))


def check_descriptors(files):
    theirs, canonical = ask("compile_files", files), printed(files, CANONICAL)
    expected = ask("describe", theirs)
    assert_same(ask("describe", {**theirs, **printed(files, SERIALIZED)}), expected)
    assert_same(ask("describe", ask("compile_files", canonical)), expected)
    assert_same(printed(canonical, CANONICAL), canonical)
    from_descriptors = printed({name: theirs[name] for name in files}, CANONICAL)
    assert_same({name: text for name, text in from_descriptors.items() if ENTRY not in text}, canonical)
    assert_same(ask("describe", {**theirs, **printed(from_descriptors, SERIALIZED)}), expected)
    for form in from_descriptors, ask("loosen", theirs):
        assert_same(printed({name: form[name] for name in files}, CANONICAL), from_descriptors)


@pytest.mark.parametrize("numbers", BATCHES)
def test_generated_files_give_protocs_descriptors(numbers):
    """A file gives protoc's descriptor, also after printing, and all its forms have one canonical text. Only a descriptor in which a
    message follows a map has another text, with the map's entry spelled out."""
    check_descriptors({**SHARED, **generate(numbers)})


def test_files_of_the_system_give_protocs_descriptors():
    """The same holds for the files of the system's packages."""
    assert len(system_files()) >= 11
    check_descriptors(system_files())


def test_built_in_files_are_those_of_the_clients():
    """Each file that weir declares itself can be imported, and equals the one in Confluent's client."""
    ours = built_in_files()
    assert printed(ours, CANONICAL) == printed(ask("built_in"), CANONICAL)
    printed({name: f'import "{name}";' for name in ours}, CANONICAL)


@pytest.mark.parametrize("numbers", BATCHES)
def test_normalized_text_is_stable(numbers):
    """protoc accepts a normalized text, and it prints as itself in both styles."""
    normalized = printed({**SHARED, **generate(numbers)}, NORMALIZED)
    assert ask("compile_files", normalized)
    for style in CANONICAL, NORMALIZED:
        assert_same(printed(normalized, style), normalized)


def test_javascript_uses_both_styles(tmp_path):
    """The libraries of both JavaScript clients load what weir prints, and a descriptor that comes back is the same schema."""
    modules = cached("protobuf-js", NPM, lambda to: run("npm", "install", "--prefix", to, "--no-audit", "--silent", *NPM, timeout=800))
    files = {**SHARED, **generate(range(20))}
    descriptors = ask("compile_files", files)
    canonical = printed({name: descriptors[name] for name in files}, CANONICAL)
    originals = {**generate(range(40), is_plain=True), **built_in_files(), **system_files()}
    texts = list(zip(originals.values(), printed(originals, CANONICAL).values()))
    (tmp_path / "in.json").write_text(json.dumps({"descriptors": {**descriptors, **printed(files, SERIALIZED)}, "texts": texts}))
    sent = json.loads(run("node", Path(__file__).parent / "protobuf_clients.js", tmp_path / "in.json",
                          env={**os.environ, "NODE_PATH": str(modules / "node_modules")}).stdout)
    assert_same(printed({name: sent[name] for name in files}, CANONICAL), canonical)


@pytest.mark.parametrize("numbers", BATCHES)
def test_records_are_those_of_pythons_library(numbers):
    """Records decode as in Python, also without indexes and with the normalized schema, and Python reads what weir encodes."""
    files = generate(numbers)
    descriptors = ask("compile_files", {**SHARED, **files})
    normalized = printed({name: descriptors[name] for name in files}, NORMALIZED)
    records = ask("records", descriptors, list(files))
    cases = [(r, normalized, r["indexes"]) for r in records] + [(r, files, "") for r in records if r["indexes"] == "00"]
    decoded = probe("PROTOBUF", [{"op": "decode", "schema": schema(texts[r["file"]]), "hex": head + r["hex"]} for r, texts, head in cases])
    for (record, _, _), got in zip(cases, decoded, strict=True):
        assert (json.loads(got.result) if got.ok else None) == record["value"], (got.why, record)
    inputs = [(r, got.result if n % 3 else json.dumps(r["camel"])) for n, (r, got) in enumerate(zip(records, decoded)) if got.ok]
    encoded = results([{"op": "encode", "schema": schema(descriptors[r["file"]]), "message": r["name"], "json": text} for r, text in inputs])
    values = ask("read", descriptors, [(r["name"], data[len(r["indexes"]):]) for (r, _), data in zip(inputs, encoded)])
    for (record, _), data, value in zip(inputs, encoded, values, strict=True):
        assert data.startswith(record["indexes"]) and value == record["value"], record
    assert len(inputs) > 300


def test_verdicts_are_protocs():
    """weir accepts a doubtful declaration if protoc does, in proto2 and in proto3."""
    bodies = """int32 a = 1; | required int32 a = 1; | optional int32 a = 0; | optional int32 a = 19000; | optional int32 a = 536870912;
        optional int32 a = 1; optional int32 b = 1; | optional int32 a = 1; optional int32 a = 2; | optional X a = 1; | optional M M = 1;
        optional int32 a_b = 1; optional int32 aB = 2; | reserved 1; optional int32 a = 1; | reserved "a"; optional int32 a = 1;
        reserved 1 to 5, 5; | reserved 1 to 5, 6; | reserved 5 to 1; | extensions 1 to 5; | extensions 1; reserved 1; | oneof o {}
        oneof o { optional int32 a = 1; } | oneof o { map<int32, int32> a = 1; } | map<float, int32> a = 1; | map<M, M> a = 1;
        repeated map<int32, M> a = 1; | map<int32, M> a = 1; message AEntry {} | enum E {} | enum E { A = 1; } | enum E { A = 0; B = 0; }
        enum E { A = 0; } enum F { A = 0; } | enum E { A = 0; reserved 0; } | optional group g = 1 {} | optional group G = 1 {}
        optional int32 a = 1 [default = 1]; | optional uint32 a = 1 [default = -1]; | optional int32 a = 1 [default = 2147483648];
        optional string a = 1 [default = 1]; | repeated int32 a = 1 [default = 1]; | repeated string a = 1 [packed = true];
        option nothing = 1; | option deprecated = "yes"; | option deprecated = true; option deprecated = true; | reserved "\\q"; | /* open
        extend M { optional int32 a = 1; } | extensions 1; extend M { required int32 a = 1; } | optional int32 a = 08;
        extensions 1; extend M { optional int32 a = 1; optional int32 b = 1; } | message N {} message M {} optional M.N a = 1;
        message N {} optional M . N a = 1; | message map {} optional map a = 1; | optional google.protobuf.Empty a = 1;"""
    texts = [f'syntax = "proto{n}"; message M {{ {body} }}' for body in re.split(r"[|\n]", bodies) for n in (2, 3)]
    ours = probe("PROTOBUF", [{"op": "print", "schema": {"text": text}} for text in texts])
    assert [(text, got.why) for text, got, ok in zip(texts, ours, ask("accepts", texts)) if got.ok != ok or bool(got.why) == ok] == []


def test_number_of_an_enum_is_decimal():
    """In JSON, a leading zero doesn't make the number of an enum octal."""
    text = "enum E { A = 8; B = 10; } message M { optional E e = 1; }"
    assert results([{"op": "encode", "schema": schema(text), "json": '{"e": "010"}'}]) == ["00080a"]


def wrapped(tag, depth, data=b""):
    for _ in range(depth):
        data = bytes([tag, len(data) & 127 | 128, len(data) >> 7 & 127 | 128, len(data) >> 14]) + data
    return data


@pytest.mark.parametrize("text, depth, n_accepted", [
    ("message M { optional group A = 2 { message In {} } optional group B = 1 {} message N {} }", 1, 3),
    ("message M { map<int32, M> a = 3; optional group B = 2 {} map<int32, M> c = 1; }", 1, 3),
    ("message M { oneof o { group A = 1 {} group B = 2 {} } message N {} }", 1, 2),
    ("message M { extensions 1, 2; } extend M { optional group A = 2 {} optional group B = 1 {} }", 0, 3),
    ("message M { map<int32, M> a = 2; map<int32, M> b = 1; message N {} }", 1, 6)])
def test_messages_of_a_descriptor_keep_their_indexes(text, depth, n_accepted):
    """In whatever order a descriptor has its messages, protoc gives them the same indexes in weir's text, or weir refuses it.
    The registry first parses a posted schema as if it were stored, so that must make no difference."""
    descriptors = ask("permute", text, depth)
    expected = ask("indexes", descriptors)
    for style in CANONICAL, NORMALIZED:
        responses = probe("PROTOBUF", [{"op": "print", "schema": {"text": d, "stored": True}, "style": style} for d in descriptors.values()])
        texts = {name: got.result for name, got in zip(descriptors, responses) if got.ok}
        # protoc refuses an entry that is spelled out, so the entry becomes a plain message.
        found = ask("indexes", ask("compile_files", {name: text.replace(ENTRY, "") for name, text in texts.items()}))
        assert {name: {m: path for m, path in found[name].items() if not m.endswith("Entry")} for name in texts} == \
            {name: expected[name] for name in texts}
        assert len(texts) == n_accepted and all(got.ok or "another message index" in got.why for got in responses)


def test_custom_option_of_a_descriptor_is_printed_or_refused():
    """A custom option is printed if an import declares it, and else the descriptor is refused with the option's number."""
    declaring = 'import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { optional bool secret = 1000; }'
    files = {"o.proto": declaring, "a.proto": 'import "o.proto"; message M { optional int32 a = 1 [(secret) = true]; }'}
    descriptor = ask("compile_files", files)["a.proto"]
    known, unknown = probe("PROTOBUF", [{"op": "print", "schema": {"text": descriptor, "imports": {"o.proto": {"text": text}}}}
                                        for text in (declaring, P3)])
    assert "[(secret) = true]" in known.result
    assert not unknown.ok and "M.a has the custom option 1000" in unknown.why


def test_newer_standard_option_is_left_out():
    """A descriptor may have a standard option that weir doesn't know, here the file's option 100."""
    descriptor = base64.b64encode(wrapped(0x42, 1, bytes.fromhex("a00601"))).decode()
    assert printed({"a": descriptor}, CANONICAL) == {"a": 'syntax = "proto2";\n'}


def many(pattern, count):
    return "".join(pattern.replace("#", str(n)).replace("@", str(n + 1)) for n in range(20000, 20000 + count))


RECURSIVE = "message M { optional M m = 1; repeated M list = 2; repeated bool bits = 3; map<int32, M> by = 4; }"
DOUBLING = P3 + many("message M# { M@ a = 1; M@ b = 2; }", 2000) + "message M22000 { M20000 a = 1; }"
HOSTILE = {
    "deep text": ("message M {" * 50000, {}, "too deeply"),
    "deep option": ("option (a) = " + "{a" * 50000, {}, "too deeply"),
    "deep descriptor": (base64.b64encode(wrapped(0x22, 1, wrapped(0x1a, 9000))).decode(), {}, "FileDescriptorProto"),
    "uninterpreted option": (base64.b64encode(wrapped(0x42, 1, bytes.fromhex("ba3e00"))).decode(), {}, "uninterpreted"),
    "empty messages": (base64.b64encode(b"\x22\x03\x0a\x01M" * 150000).decode(), {}, "memory"),
    "long package": ("package " + "a." * 200000 + "a;", {}, "1000 characters"),
    "many scopes": (P3 + "package " + "a." * 480 + 'a; import "google/type/date.proto"; message M {' + many("google.type.Date f# = #;", 9000) + "}", {}, "steps"),
    "wide": (P3 + "message M {" + many("int32 f# = #;", 20000) + "}", {}, ""),
    "many ranges": ("message M {" + many("reserved #;", 60000) + "}", {}, "steps"),
    "multiplied option": ("option (a) = {" + "n" * 400000 + ": [" + "1," * 200000 + "1]};", {}, "memory"),
    "multiplied ranges": ("message M { extensions " + many("#,", 50000) + f"1 [(a) = '{'x' * 400000}']; }}", {}, "it takes"),
    "exponential": (DOUBLING, {"op": "can_read", "writer": {"text": DOUBLING}}, ""),
    "deep record": (RECURSIVE, {"op": "decode", "hex": "00" + wrapped(0x0a, 9000).hex()}, "too deeply"),
    "deep groups": (RECURSIVE, {"op": "decode", "hex": "00" + "2b" * 100000}, "too deeply"),
    "empty items": (RECURSIVE, {"op": "decode", "hex": "00" + "1200" * 1000000}, "memory"),
    "empty entries": (RECURSIVE, {"op": "decode", "hex": "00" + "2200" * 200000}, ""),
    "huge count of indexes": (RECURSIVE, {"op": "decode", "hex": "feffffff0f00"}, "malformed"),
    "field across two parts": (RECURSIVE, {"op": "decode", "hex": "00" + "0a0118" + "0a0101"}, "cut off"),
    "deep JSON": (RECURSIVE, {"op": "encode", "json": '{"m":' * 9000}, "nested"),
}


@pytest.mark.parametrize("name", HOSTILE)
def test_hostile_input_ends(name):
    """Hostile input is processed within the limits, or is refused with the reason."""
    text, request, why = HOSTILE[name]
    got, = probe("PROTOBUF", [{"op": "print", "schema": {"text": text}, **request}])
    assert got.ok == (not why) and why in got.why, got.why
