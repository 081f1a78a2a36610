"""The REST API behaves as Confluent documents it. No server of Confluent's was available, so these expectations are no recordings."""
import base64
import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import ROOT
from harness.node import Node
from schemas.rest import Refused, Rest, compact, served


def record(name="R", **fields):
    """An Avro record in its canonical text. A field is its type, or (its type, its default)."""
    return compact({"type": "record", "name": name, "fields": [
        {"name": field, **(dict(zip(("type", "default"), kind)) if isinstance(kind, tuple) else {"type": kind})}
        for field, kind in fields.items()]})


def proto(fields):
    return f'syntax = "proto3"; message M {{ {fields} }}'


def closed_object(**types):
    return compact({"type": "object", "properties": {name: {"type": types[name]} for name in types}, "additionalProperties": False})


ONE, TWO, THREE = record(a="int"), record(a="int", b=("int", 0)), record(a="int", b=("int", 0), c=("int", 0))
INCOMPATIBLE = record(a="boolean")
OUTER, TO_FIRST_OF_S = record("Outer", inner="R"), [{"name": "R", "subject": "s", "version": 1}]


@pytest.fixture
def empty(tmp_path):
    api = Rest(Node(tmp_path).with_registry().start())
    yield api
    api.node.stop()


@pytest.fixture
def api(empty):
    """The subject s has ONE and TWO, with the ids 1 and 2."""
    assert [empty.register("s", ONE), empty.register("s", TWO)] == [1, 2]
    return empty


def version(subject, number, id, schema, **more):
    return served(schema, subject=subject, version=number, id=id, **more)


def check_gets(api, expected):
    assert {path: api.get(path) for path in expected} == expected


# ---- registering and reading ----

def test_a_new_registry_has_the_defaults(empty):
    """It answers before anything was registered."""
    check_gets(empty, {"/": {}, "/subjects": [], "/schemas": [], "/contexts": ["."], "/schemas/types": ["JSON", "PROTOBUF", "AVRO"],
                       "/config": {"compatibilityLevel": "BACKWARD"}, "/mode": {"mode": "READWRITE"}, "/associations/resources/-/orders": []})


def test_each_route_finds_a_schema(api):
    """A schema has one id in all subjects, and is found by that id, by its versions and by its text."""
    assert api.register("t", TWO) == 2
    first, second, other = version("s", 1, 1, ONE), version("s", 2, 2, TWO), version("t", 1, 2, TWO)
    check_gets(api, {
        "/subjects": ["s", "t"], "/subjects/": ["s", "t"], "/subjects/s/versions": [1, 2], "/subjects/s/versions/1": first,
        "/subjects/s/versions/latest": second, "/subjects/s/versions/-1": second, "/subjects/s/versions/1/schema": json.loads(ONE),
        "/schemas/ids/2": served(TWO), "/schemas/ids/2?fetchMaxId=false": served(TWO),
        "/schemas/ids/2/schema": json.loads(TWO), "/schemas/ids/2/subjects": ["s", "t"],
        "/schemas/ids/2/versions": [{"subject": "s", "version": 2}, {"subject": "t", "version": 1}],
        "/schemas": [first, second, other], "/schemas?latestOnly=true": [second, other], "/schemas?subjectPrefix=t": [other]})
    assert api.post("/subjects/s", ONE) == first


def test_an_id_names_its_version_in_the_subject_that_the_client_asks_for(api):
    """It is the newest such version, also if the broker has cached the id before. An empty subject stands for any."""
    assert api.get("/schemas/ids/2?subject=t") == served(TWO)
    assert api.register("t", TWO) == 2
    api.delete("/subjects/s/versions/1")
    assert api.register("s", ONE) == 1
    check_gets(api, {"/schemas/ids/2?subject=t": served(TWO, subject="t", version=1), "/schemas/ids/2?subject=": served(TWO, subject="s", version=2),
                     "/schemas/ids/1?subject=s": served(ONE, subject="s", version=3), "/schemas/ids/1": served(ONE)})


def test_layout_makes_no_new_version(api):
    """A known schema gets its id again, also if it isn't the latest."""
    assert api.register("s", json.dumps(json.loads(ONE), indent=2, sort_keys=True), schemaType="AVRO", references=[]) == 1
    assert api.register("s", TWO, id=-1, version=0, schemaType=None, references=None, metadata=None, ruleSet=None) == 2
    assert api.get("/subjects/s/versions") == [1, 2]


def test_long_lists_are_whole(empty):
    """Lists that the brokers pass in several pages lose and repeat nothing, and offset and limit select from them."""
    names, schema = [f"s{n:03}" for n in range(120)], compact({"description": "x" * 10000})
    assert {empty.register(name, schema, schemaType="JSON") for name in names} == {1}
    assert [found["subject"] for found in empty.get("/schemas")] == names
    check_gets(empty, {"/schemas/ids/1/subjects": names, "/subjects?limit=-1": names, "/subjects?offset=5&limit=2": names[5:7],
                       "/subjects?subjectPrefix=s11": names[110:], "/subjects?subjectPrefix=:*:": names, "/subjects?offset=200": [],
                       "/subjects?subjectPrefix=:*:s11": names[110:], "/subjects?subjectPrefix=:.:": names,
                       "/schemas/ids/1/subjects?offset=99&limit=3": names[99:102]})


def test_a_subjects_name_is_decoded_once(empty):
    """Imported files have slashes in their subjects."""
    assert empty.register("a%2Fb+c%20%C3%A4%2541", ONE) == 1
    assert empty.get("/subjects") == ["a/b+c ä%41"]


def test_concurrent_registrations_are_checked_against_each_other(api):
    """Of several schemas that each fit the subject, but not each other, one is accepted."""
    rivals = [record(a="int", c=({"type": "fixed", "name": "F", "size": size}, "x" * size)) for size in range(1, 9)]
    with ThreadPoolExecutor(len(rivals)) as pool:
        results = list(pool.map(lambda schema: api.register("s", schema), rivals))
    assert (results.count(3), results.count(Refused(409))) == (1, 7)


def test_protobuf_has_one_id_as_text_and_as_descriptor(empty):
    """Clients send and ask for either form."""
    assert empty.register("p", proto("string name = 1;"), schemaType="PROTOBUF") == 1
    text, descriptor = empty.get("/schemas/ids/1"), empty.get("/schemas/ids/1?format=serialized")
    assert text["schemaType"] == "PROTOBUF" and "string name = 1;" in text["schema"]
    assert b"\x0a\x04name" in base64.b64decode(descriptor["schema"], validate=True)
    assert empty.register("p", **descriptor) == empty.register("p", **text) == 1
    assert empty.get("/subjects/p/versions/1/schema", parse=str) == text["schema"]
    assert empty.get("/subjects/p/versions/1?format=serialized") == version("p", 1, 1, **descriptor)
    assert empty.post("/subjects/p?format=serialized", **text) == version("p", 1, 1, **descriptor)


def test_errors_have_confluents_codes(api):
    """Clients decide by the code, for example whether they go on to register."""
    codes = {40401: ["/subjects/x/versions", "/subjects/x/versions/1", "/subjects/x/versions/latest", "/subjects/x/versions/1/schema"],
             40402: ["/subjects/s/versions/3", "/subjects/s/versions/3/schema", "/subjects/s/versions/3/referencedby"],
             40403: ["/schemas/ids/3", "/schemas/ids/0", "/schemas/ids/3/schema", "/schemas/ids/3/subjects", "/schemas/ids/3/versions"],
             40408: ["/config/s"], 40409: ["/mode/s"], 404: ["/nothing"],
             42202: [f"/subjects/s/versions/{number}" for number in (0, -2, "first", 2 ** 31)]}
    check_gets(api, {path: Refused(code) for code in codes for path in codes[code]})
    assert api.post("/subjects/x", ONE) == api.delete("/subjects/x") == api.delete("/subjects/x/versions/1") == Refused(40401)
    assert api.delete("/config/s") == api.delete("/mode/s") == Refused(40401)
    assert api.delete("/subjects/s/versions/3") == api.post("/compatibility/subjects/s/versions/3", ONE) == Refused(40402)
    assert api.post("/subjects/s", THREE) == Refused(40403)
    assert api.put("/config", compatibility="SIDEWAYS") == Refused(42203)
    assert api.put("/mode", mode="WRITEONLY") == Refused(42204)
    assert api.register("a%00b", ONE) == api.register("a" * 501, ONE) == Refused(42208)
    assert api.register("x", compact({"description": "x" * 2 ** 20}), schemaType="JSON") == Refused(42209)
    assert api.call("POST", "/subjects/s/versions", "{") == Refused(400)
    for format, text in [("AVRO", "{"), ("AVRO", ""), ("AVRO", None), ("AVRO", OUTER), ("PROTOBUF", proto("int32 a;")), ("JSON", "[1"),
                         ("XML", ONE)]:
        assert api.register("x", text, schemaType=format) == Refused(42201), text
    assert api.get("/subjects?deleted=true") == ["s"]


# ---- compatibility ----

# After the versions {a, b} and {a, b = 0, c = 0}. The key says what each can't do.
CHANGES = {"": record(a="int", b="int", d=("int", 0)),
           "read the latest": record(a="int", b="int", d="int"), "read the first": record(a="int", b="int", c="int"),
           "be read by the latest": record(b="int"), "be read by the first": record(a="int")}
FORBIDDEN = {"NONE": [], "BACKWARD": ["read the latest"], "BACKWARD_TRANSITIVE": ["read the latest", "read the first"],
             "FORWARD": ["be read by the latest"], "FORWARD_TRANSITIVE": ["be read by the latest", "be read by the first"],
             "FULL": ["read the latest", "be read by the latest"], "FULL_TRANSITIVE": list(CHANGES)[1:]}


@pytest.mark.asan
def test_findings_outlive_the_version_that_caused_them(empty):
    """Objections to several versions, and a limit that one of them exceeds, are reported intact."""
    empty.put("/config", compatibility="NONE")
    for n in range(1, 6):
        assert empty.register("s", record(**{f"f{i}": "int" for i in range(600 // n)})) == n
    assert empty.register("j", compact({"title": "t" * 500000, "const": "a" * 50 + "b"}), schemaType="JSON") == 6
    empty.put("/config", compatibility="FULL_TRANSITIVE")
    assert empty.register("s", record(**{f"f{i}": "string" for i in range(600)})) == Refused(409)
    assert isinstance(empty.register("j", compact({"pattern": "^(a+)+$"}), schemaType="JSON"), Refused)
    assert empty.message == "Invalid schema: the pattern ^(a+)+$ takes too many steps to match"


@pytest.mark.parametrize("level", FORBIDDEN)
def test_each_level_refuses_its_changes(empty, level):
    """A check and a registration have the same verdict."""
    assert empty.put("/config", compatibility=level) == {"compatibility": level}
    for subject, (flaw, schema) in enumerate(CHANGES.items()):
        assert [empty.register(subject, record(a="int", b="int")), empty.register(subject, THREE)] == [1, 2]
        fits = flaw not in FORBIDDEN[level]
        assert empty.post(f"/compatibility/subjects/{subject}/versions", schema) == {"is_compatible": fits}, flaw
        assert (empty.register(subject, schema) != Refused(409)) == fits, flaw
        assert len(empty.get(f"/subjects/{subject}/versions")) == 2 + fits


@pytest.mark.parametrize("format, old, new", [
    pytest.param("AVRO", record(price="int"), record(price="string"), id="avro"),
    pytest.param("PROTOBUF", proto("int32 price = 1;"), proto("string price = 1;"), id="protobuf"),
    pytest.param("JSON", closed_object(price="integer"), closed_object(price="string"), id="json")])
def test_a_refusal_names_the_field(empty, format, old, new):
    """So does a verbose check."""
    assert empty.register("s", old, schemaType=format) == 1
    assert empty.register("s", new, schemaType=format) == Refused(409) and "price" in empty.message
    verdict = empty.post("/compatibility/subjects/s/versions/latest?verbose=True", new, schemaType=format)
    assert not verdict["is_compatible"] and "price" in verdict["messages"][0]


def test_a_check_compares_with_the_version_that_it_names(api):
    """A subject without versions accepts anything."""
    for place, fits in {"s/versions/1": False, "s/versions/2": True, "s/versions/latest": True, "new/versions/latest": True}.items():
        assert api.post(f"/compatibility/subjects/{place}", record(b="int")) == {"is_compatible": fits}, place


def test_a_subjects_level_overrides_the_registrys(api):
    """It does so until it is deleted. Only NONE lets a subject change its format."""
    assert api.put("/config", compatibility="full") == {"compatibility": "FULL"}
    assert api.get("/config/s?defaultToGlobal=true") == {"compatibilityLevel": "FULL"}
    assert api.register("s", "{}", schemaType="JSON") == Refused(409)
    assert api.put("/config/s", compatibility="NONE") == {"compatibility": "NONE"}
    assert api.register("s", "{}", schemaType="JSON") == 3
    assert api.get("/config/s") == api.delete("/config/s") == {"compatibilityLevel": "NONE"}
    assert api.register("s", THREE) == Refused(409)
    assert api.delete("/config") == {"compatibilityLevel": "FULL"}
    check_gets(api, {"/config": {"compatibilityLevel": "BACKWARD"}, "/config/s": Refused(40408)})


@pytest.mark.parametrize("format, one, other", [
    pytest.param("AVRO", '{"type":"int","y":1,"x":2,"z":3}', '{"type":"int","z":3,"x":2,"y":1}', id="avro"),
    pytest.param("PROTOBUF", proto("bool b = 2; bool a = 1; bool c = 3;"), proto("bool c = 3; bool a = 1; bool b = 2;"), id="protobuf"),
    pytest.param("JSON", closed_object(a="string", b="string"), closed_object(b="string", a="string"), id="json")])
def test_normalization_ignores_order(empty, format, one, other):
    """It does so if the request or the subject's settings ask for it."""
    def ids(subject, query=""):
        return [empty.register(subject, text, query, schemaType=format) for text in (one, other)]

    assert ids("asked", "?normalize=true") == [1, 1]
    assert empty.post("/subjects/asked?normalize=True", other, schemaType=format)["id"] == 1
    assert empty.put("/config/set", normalize=True) == {"normalize": True}
    assert ids("set") == [1, 1]
    assert ids("plain", "?normalize=False") == [2, 3]


# ---- references and deletion ----

def test_references_name_versions_that_exist(api):
    """The version -1 is stored as the latest one's number, and other references make another schema."""
    assert api.register("o", OUTER, references=[{**TO_FIRST_OF_S[0], "version": 3}]) == Refused(42201)
    assert api.register("o", OUTER, references=TO_FIRST_OF_S) == 3
    assert api.register("o", OUTER, references=[{**TO_FIRST_OF_S[0], "version": -1}]) == 4
    assert api.register("top", record("Top", outer="Outer"), references=[{"name": "Outer", "subject": "o", "version": 2}]) == 5
    check_gets(api, {"/subjects/o/versions/1": version("o", 1, 3, OUTER, references=TO_FIRST_OF_S),
                     "/schemas/ids/4": served(OUTER, references=[{**TO_FIRST_OF_S[0], "version": 2}]),
                     "/subjects/s/versions/1/referencedby": [3], "/subjects/s/versions/latest/referencedby": [4],
                     "/subjects/o/versions/1/referencedby": []})


def test_an_avro_schema_may_spell_out_its_references(api):
    """Java's generated classes do so, and must find the version that has the references."""
    assert api.register("o", OUTER, references=TO_FIRST_OF_S) == 3
    inlined = json.loads(OUTER)
    inlined["fields"][0]["type"] = json.loads(ONE)
    assert api.register("o", json.dumps(inlined)) == 3
    inlined["fields"][0]["type"] = json.loads(TWO)
    assert api.register("o", json.dumps(inlined)) == 4


def test_a_referenced_version_stays(api):
    """It can be deleted only as far as the schema that refers to it is."""
    assert api.register("o", OUTER, references=TO_FIRST_OF_S) == 3
    for query in ("", "?permanent=true"):
        assert api.delete(f"/subjects/s{query}") == api.delete(f"/subjects/s/versions/1{query}") == Refused(42206)
        assert api.delete(f"/subjects/o{query}") == [1]
        assert api.delete(f"/subjects/s{query}") == [1, 2]


def test_a_version_is_deleted_in_two_steps(api):
    """After the first it is hidden, but its records can still be read."""
    assert api.delete("/subjects/s/versions/2?permanent=true") == Refused(40407)
    assert api.delete("/subjects/s/versions/latest") == 2
    assert api.delete("/subjects/s/versions/2") == Refused(40406)
    check_gets(api, {"/subjects/s/versions": [1], "/subjects/s/versions?deleted=true": [1, 2], "/subjects/s/versions?deletedOnly=true": [2],
                     "/subjects/s/versions/2": Refused(40402), "/subjects/s/versions/latest": version("s", 1, 1, ONE),
                     "/schemas/ids/2": served(TWO), "/schemas/ids/2/subjects": [], "/schemas/ids/2/subjects?deleted=true": ["s"],
                     "/subjects?deletedOnly=true": []})
    assert api.post("/subjects/s", TWO) == Refused(40403)
    assert api.post("/subjects/s?deleted=true", TWO)["id"] == api.get("/subjects/s/versions/2?deleted=true")["id"] == 2
    assert api.delete("/subjects/s/versions/2?permanent=true") == 2
    check_gets(api, {"/schemas/ids/2": Refused(40403), "/subjects/s/versions?deleted=true": [1]})


def test_a_subject_is_deleted_in_two_steps(api):
    """After the second, its settings are gone and its versions begin at 1 again, but its ids aren't used again."""
    api.put("/config/s", compatibility="FULL")
    assert api.delete("/subjects/s?permanent=true") == Refused(40405)
    assert api.delete("/subjects/s") == [1, 2]
    assert api.delete("/subjects/s") == Refused(40404)
    check_gets(api, {"/subjects": [], "/subjects?deleted=true": ["s"], "/subjects?deletedOnly=true": ["s"], "/schemas": [],
                     "/subjects/s/versions": Refused(40401), "/schemas/ids/1": served(ONE)})
    assert api.delete("/subjects/s?permanent=true") == [1, 2]
    check_gets(api, {"/subjects?deleted=true": [], "/schemas/ids/1": Refused(40403), "/config/s": Refused(40408)})
    api.register("s", THREE)
    assert api.get("/subjects/s/versions/latest") == version("s", 1, 3, THREE)


def test_soft_deleted_versions_keep_their_numbers_and_ids(api):
    """A new version needn't be compatible with them."""
    api.delete("/subjects/s")
    assert api.register("s", INCOMPATIBLE) == 3
    assert api.delete("/subjects/s") == [3]
    assert api.register("s", ONE) == 1
    assert api.get("/subjects/s/versions") == [4]


# ---- modes ----

def test_readonly_refuses_changes(api):
    """Serializers still get the ids of known schemas."""
    assert api.put("/mode", mode="READONLY") == api.get("/mode") == api.get("/mode/s?defaultToGlobal=true") == {"mode": "READONLY"}
    assert {api.register("s", THREE), api.delete("/subjects/s"), api.delete("/subjects/s/versions/1"),
            api.put("/config/s", compatibility="NONE")} == {Refused(42205)}
    assert api.register("s", ONE) == 1
    assert api.delete("/mode") == {"mode": "READONLY"}
    assert api.register("s", THREE) == 3


def test_a_subjects_mode_overrides_the_registrys(api):
    """Only READONLY_OVERRIDE is stronger."""
    api.put("/mode/s", mode="READWRITE")
    api.put("/mode", mode="READONLY_OVERRIDE")
    assert api.register("s", THREE) == Refused(42205)
    api.put("/mode", mode="READONLY")
    assert api.register("s", THREE) == 3
    assert api.get("/mode/s") == api.delete("/mode/s") == {"mode": "READWRITE"}
    assert api.delete("/subjects/s") == Refused(42205)


def test_an_import_keeps_ids_and_versions(empty):
    """It checks no compatibility, can be repeated, and later ids are higher."""
    assert empty.put("/mode", mode="IMPORT") == {"mode": "IMPORT"}
    imported = [version("s", 3, 70, INCOMPATIBLE), version("s", 8, 50, ONE), version("t", 1, 50, ONE)]
    assert [empty.register(**each) for each in reversed(imported * 2)] == [50, 50, 70] * 2
    assert empty.get("/schemas") == imported
    empty.put("/mode", mode="READWRITE")
    empty.register("s", TWO)
    assert empty.get("/subjects/s/versions/latest") == version("s", 9, 71, TWO)


def test_an_import_overwrites_nothing(api):
    """An id needs the mode IMPORT, and that needs force where there are schemas."""
    assert api.register("t", THREE, id=9) == api.put("/mode", mode="IMPORT") == api.put("/mode/s", mode="IMPORT") == Refused(42205)
    assert api.put("/mode/t", mode="IMPORT") == api.put("/mode?force=true", mode="IMPORT") == {"mode": "IMPORT"}
    assert api.register("t", THREE) == api.register("t", THREE, id=1, version=1) == Refused(42205)
    assert api.register("s", THREE, id=9, version=1) == Refused(42207)
    assert api.get("/schemas") == [version("s", 1, 1, ONE), version("s", 2, 2, TWO)]


# ---- parameters and settings ----

# Those of kafkajs's client, of Karapace's, of Python's, and of a client that is yet to be written.
FOREIGN_PARAMETERS = "name=Money&includeSubjects=True&deleted_only=True&unheardOf=1&unheardOf&%ff=%"


def test_every_route_ignores_the_parameters_that_it_doesnt_read(api, tmp_path_factory):
    """These include the parameters of other routes. The route does what it does without them."""
    table = (ROOT / "broker/services/registry/rest/routes.c").read_text()
    routes = re.findall(r'ROUTE\("(\w+)", "([^"]+)"(.*?)\),\n', table, re.DOTALL)
    names = dict(re.findall(r'\[P_(\w+)\] = \{"(\w+)"', (ROOT / "broker/services/registry/rest/parameters.c").read_text()))
    twin = Rest(Node(tmp_path_factory.mktemp("twin")).with_registry().start())
    assert [twin.register("s", ONE), twin.register("s", TWO)] == [1, 2] and len(routes) > 30
    for method, route, row in sorted(routes, key=lambda route: route[0] == "DELETE"):
        read = re.findall(r"P\((\w+)", row) + ["OFFSET", "LIMIT"] * ("PAGE" in row)
        query = "&".join([FOREIGN_PARAMETERS, *(f"{name}=true" for key, name in names.items() if key not in read)])
        path = route.format(subject="s", version=1, id=1, guid=served(ONE)["guid"], namespace="-", topic="t")
        body = None if method == "GET" else json.dumps({"schema": THREE, "compatibility": "FULL", "mode": "READWRITE"})
        expected = (api if route == "/v1/metadata/id" else twin).call(method, path, body)
        assert api.call(method, f"{path}?{query}", body) == expected != Refused(400), (method, path)
    twin.node.stop()


def test_an_odd_value_means_the_default(api):
    """So a deletion is permanent only with the very word `true`."""
    for path in ["/schemas/ids/1?format=pretty", "/schemas/ids/1?referenceFormat=qualified", "/subjects?limit=-5&offset=-1", "/subjects?deletedOnly=1"]:
        assert api.get(path) == api.get(path.split("?")[0]), path
    assert api.register("s", INCOMPATIBLE, "?force=true") == Refused(409)
    assert api.delete("/subjects/s?permanent=yes") == api.get("/subjects/s/versions?deleted=true") == [1, 2]


def test_unknown_members_of_a_body_are_ignored(api):
    """A client may send back what it has fetched, from this registry or a newer one."""
    assert api.register("o", OUTER, references=[TO_FIRST_OF_S[0] | {"schema": ONE}], createTs=5, schemaTags=[{"tags": ["A"]}], unheardOf=1) == 3
    assert api.put("/config", **{"compatibility": "FULL"} | api.get("/config"), unheardOf=True) == {"compatibility": "FULL"}
    assert api.get("/config") == {"compatibilityLevel": "FULL"}
    assert api.put("/mode", mode="READONLY", unheardOf=True) == {"mode": "READONLY"}


def test_a_parameter_is_refused_if_the_response_would_mislead(api):
    """Confluent's registry reads each of these. Nothing is changed then."""
    api.put("/mode", mode="READONLY")
    for request in ["DELETE /mode?recursive=true", "GET /schemas?ruleType=CEL", "GET /schemas/ids/1?findTags=*",
                    "GET /subjects/s/versions/1?findTags=PII", "GET /subjects?limit=ten"]:
        assert api.call(*request.split()) == Refused(400), request
        assert request.split("?")[1].split("=")[0] in api.message
    assert api.get("/mode") == {"mode": "READONLY"}


def test_the_defaults_of_clients_are_accepted(api):
    """These are the queries of Confluent's clients for Java, Python, Go and JavaScript, and of franz-go, for calls without options."""
    for path in ["/schemas/ids/1?fetchMaxId=false", "/schemas/ids/1/versions?normalize=true",
                 "/schemas/ids/1/subjects?deleted=false&subject=s&limit=-1&offset=0", "/subjects/s/versions/1?deleted=False&normalize=true",
                 "/schemas?subjectPrefix=&aliases=false&deleted=false&latestOnly=false&offset=0&limit=-1", "/contexts?offset=0&limit=-1",
                 "/subjects?deleted=False&deleted_only=False&offset=0&limit=-1", "/subjects?deleted=false&deletedOnly=false&subjectPrefix=%3A%2A%3A",
                 "/subjects/s/versions?deleted=false&deletedOnly=false", "/config?defaultToGlobal=false", "/mode?defaultToGlobal=true",
                 "/associations/resources/-/t?resourceType=topic&associationType=value&offset=0&limit=-1"]:
        assert api.get(path) == api.get(path.split("?")[0]), path
    assert api.put("/mode?force=False", mode="READWRITE") == api.delete("/mode?recursive=false") == {"mode": "READWRITE"}


def test_parameters_take_effect(api):
    """These are the ones that no other test uses."""
    assert api.register("o", OUTER, references=TO_FIRST_OF_S) == 3
    assert api.get("/schemas/ids/1?fetchMaxId=true") == served(ONE, maxId=3)
    assert api.register("s", THREE) == 4
    assert json.loads(api.get("/schemas/ids/3?format=resolved")["schema"])["fields"][0]["type"] == json.loads(ONE)
    api.delete("/subjects/o")
    api.delete("/subjects/s/versions/2")
    check_gets(api, {"/schemas/ids/1?fetchMaxId=true": served(ONE, maxId=4), "/subjects/s/versions/1/referencedby": [],
                     "/subjects/s/versions/1/referencedby?deleted=true": [3], "/subjects?deletedOnly=True": ["o"],
                     "/subjects/s/versions?deleted=true&deletedAsNegative=true": [1, -2, 3], "/contexts?offset=1": []})


def test_a_subject_may_accept_flawed_avro(api):
    """validateNewSchemas=false allows a default of the wrong type, as old versions of Avro did. A null removes a setting."""
    flawed = record(a="int", b=("int", "none"))
    assert api.register("t", flawed) == Refused(42201)
    assert api.put("/config/t", validateNewSchemas=False, validateFields=False) == {"validateNewSchemas": False, "validateFields": False}
    api.put("/config/t", compatibility="NONE", validateFields=None)
    assert api.get("/config/t") == {"compatibilityLevel": "NONE", "validateNewSchemas": False}
    assert api.register("t", flawed) == 3 and api.register("u", flawed) == Refused(42201)
    api.put("/config/t", compatibility=None, validateNewSchemas=None)
    assert api.get("/config/t") == Refused(40408)


# ---- the whole registry ----

def test_what_weir_lacks_is_refused_by_name(api):
    """None is ignored: an id means another schema in each context, and a tag may ask for encryption."""
    assert api.register(":.test:s", ONE) == Refused(42208) and "contexts" in api.message
    assert api.get("/schemas/ids/1?subject=:.test:s") == Refused(42208) and "contexts" in api.message
    assert api.get("/subjects?subjectPrefix=:.test:") == Refused(42208) and "contexts" in api.message
    assert api.get("/contexts/.test/subjects") == Refused(404) and "contexts" in api.message
    assert api.get("/exporters") == api.call("POST", "/exporters", '{"name":"e"}') == Refused(404) and "exporters" in api.message
    for name, value in {"schemaTagsToAdd": [{"tags": ["PII"]}], "propagateSchemaTags": True, "schemaTagsToRemove": [{"tags": ["PII"]}]}.items():
        assert api.register("s", THREE, **{name: value}) == Refused(42201) and name in api.message
    for name, value in {"alias": "t", "validateFields": True, "validateRules": True, "compatibilityPolicy": "LENIENT", "normalize": "yes",
                        "validateNewSchemas": 0, "defaultRuleSet": []}.items():
        assert api.put("/config/s", compatibility="NONE", **{name: value}) == Refused(42205) and name in api.message
    check_gets(api, {"/subjects/s/versions": [1, 2], "/config/s": Refused(40408)})


def test_every_kind_of_change_survives_a_kill(api):
    """The node answers as before, and doesn't use a deleted id again."""
    assert [api.register("o", OUTER, references=TO_FIRST_OF_S), api.register("gone", THREE)] == [3, 4]
    assert [api.delete(f"/subjects/{path}") for path in ("s/versions/2", "o", "gone", "gone?permanent=true")] == [2, [1], [1], [1]]
    api.put("/config", compatibility="FULL")
    api.put("/config/s", compatibility="NONE", normalize=True)
    api.put("/mode/s", mode="READONLY")
    before = {path: api.get(path) for path in ("/schemas", "/schemas?deleted=true", "/config", "/config/s", "/mode/s")}
    api.node.kill()
    api.node.start()
    check_gets(api, before)
    assert api.register("new", INCOMPATIBLE) == 5
