"""Metadata, rules and GUIDs in the REST API. The unit tests have the registry's rarer cases."""
import pytest

from harness.node import Node
from schemas import oracles
from schemas.rest import Refused, Rest, compact, guid_of

ONE, TWO, THREE = (compact({"type": "record", "name": "R", "fields": [{"name": name, "type": "int", "default": 0} for name in names]})
                   for names in ("a", "ab", "abc"))


def rule(name, **more):
    return {"name": name, "kind": "CONDITION", "mode": "WRITE", "type": "CEL", "expr": "true", "disabled": False, **more}


def rules(*domain):
    return {"domainRules": list(domain)}


def properties(**values):
    return {"properties": values}


@pytest.fixture
def api(tmp_path):
    api = Rest(Node(tmp_path / "node").with_registry().start())
    yield api
    api.node.stop()


def contract(api, path):
    return {name: value for name, value in api.get(path).items() if name in ("metadata", "ruleSet")}


def test_metadata_and_rules_belong_to_a_schemas_identity(api):
    """Their layout and a rule's defaults don't. Each route gives them back, also after a kill."""
    full = {"metadata": {"tags": {"R.a": ["PII", "SECRET"]}, "properties": {"a": "1", "b": "2"}},
            "ruleSet": rules(rule("r", kind="TRANSFORM", mode="WRITEREAD"))}
    loose = {"metadata": {"properties": {"b": 2, "a": "1"}, "tags": {"R.a": ["SECRET", "PII", "PII"]}, "sensitive": []},
             "ruleSet": rules({"type": "CEL", "expr": "true", "name": "r", "tags": None})}
    assert [api.register("s", ONE, **more) for more in ({}, full, loose, {})] == [1, 2, 2, 1]
    assert api.register("t", ONE, **loose) == api.post("/subjects/s", ONE, **loose)["id"] == 2
    assert api.post("/subjects/s", ONE, metadata=properties(a="2")) == Refused(40403)
    guid = api.get("/subjects/t/versions/1")["guid"]
    api.node.kill()
    api.node.start()
    for path in ("/schemas/ids/2", f"/schemas/guids/{guid}", "/subjects/s/versions/latest", "/subjects/s/metadata?key=b&value=2&key=a&value=1"):
        assert contract(api, path) == full, path
    assert api.get(f"/schemas/guids/{guid}/ids") == [{"context": ".", "id": 2}]
    assert api.get("/subjects/s/metadata?key=a&value=2") == api.get(f"/schemas/guids/{guid_of(TWO)}") == Refused(40403)
    assert api.get("/subjects/s/metadata?key=a") == Refused(400)
    assert api.get("/subjects/s/metadata?key=%00&value=1") == Refused(40403)


def test_a_new_version_inherits_each_part_that_it_doesnt_name(api):
    """The response tells the serializer. A registration without a schema means the latest one, and an empty part ends the inheritance."""
    first = {"metadata": properties(owner="shop"), "ruleSet": rules(rule("r"))}
    api.register("s", ONE, **first)
    for _ in range(2):
        response = api.post("/subjects/s/versions", TWO)
        assert response == {"id": 2, "version": 2, "guid": api.get("/schemas/ids/2")["guid"], "schema": TWO, **first}
    assert api.post("/subjects/s", TWO)["id"] == 2
    assert api.register("s", None, ruleSet={}) == 3
    assert api.get("/schemas/ids/3")["schema"] == TWO
    assert api.register("s", THREE) == 4 and contract(api, "/schemas/ids/4") == first | {"ruleSet": {}}


def test_rules_come_back_only_with_a_version(api):
    """As in Confluent's registry, the same schema with the same rules is else found among the older versions."""
    ruled = {"ruleSet": rules(rule("r"))}
    assert [api.register("s", ONE, **more) for more in (ruled, {"ruleSet": {}}, ruled)] == [1, 2, 1]
    assert contract(api, "/subjects/s/versions/latest") == {"ruleSet": {}}
    assert api.post("/subjects/s/versions", ONE, version=-1, **ruled)["version"] == 3
    assert contract(api, "/subjects/s/versions/latest")["ruleSet"] == ruled["ruleSet"]


def numbered(number):
    return {"metadata": properties(**{"confluent:version": str(number)})}


@pytest.mark.parametrize("stored", [ONE, ONE.replace(",", ", ")], ids=["weirs_layout", "another_layout"])
def test_a_look_up_prefers_the_version_with_exactly_its_metadata(tmp_path, stored):
    """Only then does it disregard confluent:version. Otherwise a producer would get another id than it has had in Confluent's registry."""
    node = Node(tmp_path).start()
    node.weir("topics create _schemas --config cleanup.policy=compact")
    for number, more in enumerate([{}, numbered(2), numbered(3)], 1):
        key = {"keytype": "SCHEMA", "subject": "s", "version": number, "magic": 1}
        value = {"subject": "s", "version": number, "id": number, "schema": stored, "deleted": False, **more}
        node.weir("produce --topic _schemas --property parse.key=true", input=f"{compact(key)}\t{compact(value)}\n")
    node.stop()
    api = Rest(node.with_registry().start())
    node.weir("schemas take-over")
    for path in ("/subjects/s", "/subjects/s/versions"):
        assert [api.post(path, ONE, **more)["id"] for more in ({}, numbered(1), numbered(2), numbered(3))] == [1, 1, 2, 3]
    api.delete("/subjects/s/versions/1")
    assert api.post("/subjects/s", ONE)["id"] == api.register("s", ONE) == 3
    node.stop()


@pytest.mark.parametrize("number", [-1, 0])
def test_a_number_that_is_no_version_asks_for_the_next(api, number):
    """The schema becomes the latest version, and a repetition adds no further version."""
    assert [api.register("s", ONE, version=1), api.register("s", TWO)] == [1, 2]
    assert [api.register("s", ONE, **numbered(number)) for _ in range(2)] == [3, 3]
    assert contract(api, "/subjects/s/versions/latest") == numbered(3)


def test_a_registration_without_a_schema_keeps_the_indexes_of_the_messages(api):
    """JavaScript's serializer doesn't count a map's entry, but it hasn't written this text. Paid must stay at 1, and Refunded at 2."""
    api.register("s", """syntax = "proto3"; message Order {
        repeated TagsEntry tags = 1;
        message TagsEntry { option map_entry = true; string key = 1; string value = 2; }
        message Paid { int32 cents = 1; }
        message Refunded { int32 refund = 1; } }""", schemaType="PROTOBUF")
    api.client.headers["Confluent-Client-Version"] = "javascript/1.3.0"
    assert api.register("s", None, metadata=properties(owner="shop")) == 2
    assert api.get("/schemas/ids/2")["schema"] == api.get("/schemas/ids/1")["schema"]


def test_a_null_member_doesnt_make_a_setting_vanish(api):
    """The member needsWeir marks the empty rule set that weir 0.4.0 adds to some settings."""
    api.put("/config", overrideRuleSet=rules(rule("r")) | {"needsWeir": None})
    api.register("s", ONE)
    assert contract(api, "/schemas/ids/1") == {"ruleSet": rules(rule("r"))}


def test_settings_add_defaults_and_overrides(api):
    """They also reach a schema that the subject has without them. A subject with settings of its own gets none of the registry's."""
    api.register("s", ONE)
    api.put("/config/own", compatibility="FULL")
    settings = {"defaultMetadata": properties(a="default", b="default"), "overrideMetadata": properties(c="override"),
                "defaultRuleSet": rules(rule("x"), rule("y")), "overrideRuleSet": rules(rule("z"))}
    assert api.put("/config", **settings) == settings
    api.put("/config", compatibility="BACKWARD")
    assert api.get("/config") == settings | {"compatibilityLevel": "BACKWARD"}
    assert [api.register("s", ONE), api.register("s", ONE), api.post("/subjects/s", ONE)["id"], api.register("own", ONE)] == [2, 2, 1, 1]
    assert api.register("s", TWO, metadata=properties(b="own", c="own"), ruleSet=rules(rule("z", expr="own"), rule("x", expr="own"))) == 3
    assert contract(api, "/schemas/ids/3") == {"metadata": properties(a="default", b="own", c="override"),
                                               "ruleSet": rules(rule("y"), rule("x", expr="own"), rule("z"))}


def test_a_group_allows_a_breaking_change(api):
    """Only versions with the same value of the group's property are compared."""
    api.put("/config/s", compatibility="BACKWARD", compatibilityGroup="major")
    assert [api.register("s", '"int"', metadata=properties(major="1")), api.register("s", ONE, metadata=properties(major="2"))] == [1, 2]
    assert api.register("s", TWO, metadata=properties(major="1")) == api.register("s", '"long"') == Refused(409)
    assert api.post("/compatibility/subjects/s/versions", '"long"', metadata=properties(major="1")) == {"is_compatible": True}
    assert api.register("s", '"long"', metadata=properties(major="1")) == 3


def test_an_import_keeps_rules_and_guids(api, tmp_path):
    """A version gets nothing from the one before it. Its GUID stays, although the source may have computed it from another layout."""
    source, foreign = Rest(Node(tmp_path / "source").with_registry().start()), guid_of("another layout")
    source.put("/mode", mode="IMPORT")
    source.register("s", ONE, id=1, version=1, metadata=properties(**{"confluent:version": "1"}), ruleSet=rules(rule("r")))
    source.register("s", TWO, id=2, version=2, guid=foreign)
    source.put("/config/s", compatibility="FULL", overrideRuleSet=rules(rule("o")))
    for copied in (2, 0):
        assert api.node.json("schemas import", "--from", source.node.registry)["copied"] == copied
    assert api.get("/schemas") == source.get("/schemas") and api.get("/config/s") == source.get("/config/s")
    assert api.get(f"/schemas/guids/{foreign}") == {"guid": foreign, "schema": TWO}
    assert api.node.json("schemas show s --version 1")["ruleSet"] == rules(rule("r"))
    assert '-      "confluent:version": "1"' in api.node.weir("schemas diff s").stdout
    source.node.stop()


def test_confluents_serializer_runs_the_stored_rules(api):
    """Its client registers them, and finds them again by a property."""
    assert oracles.ask("contracts_oracle.py", {"schema": ONE}, api.node.registry) == {"allowed": {"a": 1}, "forbidden": "Rule failed: positive"}
