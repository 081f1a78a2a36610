"""One rule holds on every port: a tenant sees nothing of another tenant's, and each administrative change and each refusal has an audit line
with its user and address. The requests come from the product's tables of APIs, routes and statements. two_tenants.py has the cluster."""
import itertools
import json
import re
from urllib.parse import quote, urlencode

import pytest

from harness import wire
from harness.wait import until
from real import messages
from real.hostile.sweep import APIS, cases
from real.messages import Codec
from real.security.two_tenants import BOBS_GROUP, BOBS_SCHEMA, BOBS_TOPIC, KafkaClient, Tenants, check_no_leaks, table
from real.sweep_world import HOUR_MS, fill
from sql.support import Ui

pytestmark = pytest.mark.xdist_group("two_tenants")

CHANGE = "allowed|request|changed"
AS_OPERATOR = dict(UndeleteTopic=dict(Action=1), AlterTier=dict(BrokerId=-1))  # by default, one only lists, and one comes from a broker
AUTHORIZATION_FAILED = {29, 30, 31, 53, 65}  # of a topic, a group, the cluster, a transactional id and a token


@pytest.fixture(scope="module")
def t(tmp_path_factory):
    tenants = Tenants(tmp_path_factory.mktemp("tenants"))
    yield tenants
    tenants.stop()


# ---- Kafka's ports ----

def valid_request(t, api, version, listener, more):
    return fill(Codec(api + "Request", version), {**t.world.values(api, listener), **more})


def eves_requests(t, api, version, listener):
    """The valid request for others' resources, also with eve's own group or topic in it. Each also with one list or name left out, which
    often asks for everything."""
    own_group = dict.fromkeys(("groupId", "GroupId", "transactionalId", "Key"), "eve.own")
    own_topic = dict(topicName="eve.topic", TopicId=t.eves_topic_id, **{"PartitionData.Records": wire.batch(wire.record(0, b"own"))})
    for more in ({}, own_group) if api == "DeleteTopics" else ({}, own_group, own_topic):
        valid = valid_request(t, api, version, listener, more)
        for name, change in cases(Codec(api + "Request", version), valid, []):
            if name == "valid" or (name.endswith((" null", " empty")) and not more):
                yield change(valid)


def test_kafkas_apis_show_nothing_foreign_and_log_each_refusal(t):
    exchanges, refused = [], []
    for api, (versions, listeners, _) in APIS.items():
        for version, listener in itertools.product({versions[0], versions[-1]}, listeners):
            for values in eves_requests(t, api, version, listener):
                x = t.kafka("eve", listener, api, version, values)
                exchanges.append(x)
                if x.received and messages.errors(messages.response(api, version, x.received)) & AUTHORIZATION_FAILED:
                    refused.append(x)
    check_no_leaks(exchanges)
    t.check_audited(t.node, "denied", refused)
    assert "secret_record" in t.kafka("admin", "broker", "Fetch", 4, valid_request(t, "Fetch", 4, "broker", {})).leaks(), "markers can be seen"


def test_kafkas_apis_log_each_administrative_change(t):
    """An OffsetCommit of a client that isn't a member resets offsets, and a client's WriteTxnMarkers aborts a transaction."""
    t.world.topics = t.world.list_topics()  # a scene deletes all other topics at its end
    changes = []
    for api in [*table("broker/api/handlers.def", r"^X\((\w+), [^,]+, [^,]*AUDITED"), "OffsetCommit", "WriteTxnMarkers"]:
        version = APIS[api][0][-1]
        with t.world.scene(api) as scene:
            more = {**scene, **AS_OPERATOR.get(api, {})}
            changes.append(t.kafka("admin", "broker", api, version, valid_request(t, api, version, "broker", more)))
    t.check_audited(t.node, CHANGE, changes)


def test_routine_commits_fill_no_audit_log(t):
    """A consumer that assigns its own partitions commits as a tool does that resets offsets."""
    with KafkaClient(t.node.bootstrap, "eve") as eve:
        for group in ("eve.routine", "eve.routine", "eve.routine", "eve.last"):
            t.world.do("OffsetCommit", 2, eve, GroupId=group, Topics=[dict(Name="eve.topic", Partitions=[{}])])
    t.node.wait_for_output("groupId=eve.last")
    assert t.node.output().count("groupId=eve.routine") == 1


# ---- the schema registry ----

def registry_requests(t, subject):
    """Yields the right, the method, the path and the body of a request for each route."""
    for method, path, right in table("broker/services/registry/rest/routes.c", r'ROUTE\("(\w+)", "([^"]+)", \w+, (\w+)'):
        body = {"schema": json.dumps(BOBS_SCHEMA | {"name": "guess", "fields": []})} if method == "POST" else None
        if method == "PUT":
            body = {"mode": "READWRITE"} if path.startswith("/mode") else {"compatibility": "BACKWARD"}
        yield right, method, path.format(id=t.schema_id, guid=t.schema_guid, subject=subject, version=1, namespace="-", topic=BOBS_TOPIC), body


def test_the_registry_shows_nothing_foreign_and_logs_each_refusal(t):
    bobs = f"{BOBS_TOPIC}-value"
    exchanges = [t.registry("eve", *request, **headers) for _, *request in registry_requests(t, bobs)
                 for headers in ({}, {"Weir-For": "User:bob;127.0.0.1"})]
    borrowing = {"schema": '"secret_type"', "references": [{"name": "secret_type", "subject": bobs, "version": 1}]}
    exchanges.append(t.registry("eve", "POST", "/subjects/eve.topic-value/versions", borrowing))
    check_no_leaks(exchanges)
    assert exchanges[-1].status == 403
    t.check_audited(t.node, "denied", [x for x in exchanges if x.status == 403])


def test_the_registry_names_the_user_for_whom_a_server_is_refused(t):
    served = [t.registry("sql", "GET", path, **{"Weir-For": f"User:eve;192.0.2.{i}"})._replace(user="eve", address=f"192.0.2.{i}")
              for i, path in enumerate((f"/schemas/ids/{t.schema_id}", f"/subjects/{BOBS_TOPIC}-value/versions"))]
    assert [x.status for x in served] == [403, 403]
    t.check_audited(t.node, "denied", served)


def test_the_registry_logs_each_change(t):
    changes = [t.registry("admin", *request) for right, *request in registry_requests(t, "changed-value") if right != "OP_DESCRIBE"]
    t.check_audited(t.node, CHANGE, changes)


# ---- the SQL server ----

# What eve tries, for each kind of statement.
STATEMENTS = {
    "NONE": [";"],
    "QUERY": ["SELECT * FROM secret_table WHERE k = 'a'", "SELECT * FROM secret_table EMIT CHANGES LIMIT 1", "SELECT * FROM secret_tabl",
              "SELECT * FROM RECORDS('{topic}')", "SELECT * FROM `bob.secret_topi`", "SELECT * FROM KSQL_PROCESSING_LOG",
              "SELECT * FROM `_weir-sql-default_-catalog`"],
    "CREATE": ["CREATE STREAM x WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='AVRO')",
               "CREATE STREAM x WITH (KAFKA_TOPIC='eve.x', VALUE_FORMAT='AVRO', PARTITIONS=1, VALUE_SCHEMA_ID={schema})",
               "CREATE OR REPLACE TABLE secret_table (k INT PRIMARY KEY) WITH (KAFKA_TOPIC='eve.topic', VALUE_FORMAT='JSON')"],
    "CREATE_AS": ["CREATE TABLE x WITH (KAFKA_TOPIC='eve.x') AS SELECT * FROM secret_table",
                  "CREATE STREAM x WITH (KAFKA_TOPIC='{topic}') AS SELECT * FROM own"],
    "ALTER": ["ALTER TABLE secret_table ADD COLUMN x INT"],
    "DROP": ["DROP TABLE secret_table", "DROP TABLE secret_sink DELETE TOPIC"],
    "CREATE_TYPE": ["CREATE TYPE secret_alias AS INT"],
    "DROP_TYPE": ["DROP TYPE secret_alias"],
    "INSERT_VALUES": ["INSERT INTO secret_table (k) VALUES ('a')"],
    "INSERT_QUERY": ["INSERT INTO own SELECT k FROM secret_table"],
    "SHOW": [f"SHOW {what}" for what in ("TOPICS", "ALL TOPICS", "STREAMS EXTENDED", "TABLES EXTENDED", "QUERIES EXTENDED", "FUNCTIONS",
                                         "TYPES", "PROPERTIES", "VARIABLES")],
    "DESCRIBE": ["DESCRIBE secret_table EXTENDED", "DESCRIBE secret_sink"],
    "DESCRIBE_FUNCTION": ["DESCRIBE FUNCTION LEN"],
    "EXPLAIN": ["EXPLAIN {query}", "EXPLAIN SELECT * FROM secret_table"],
    "PRINT": ["PRINT '{topic}' FROM BEGINNING LIMIT 1"],
    "PAUSE": ["PAUSE {query}", "PAUSE ALL"],
    "RESUME": ["RESUME {query}", "RESUME {query} ACCEPT GAP 'a'"],
    "TERMINATE": ["TERMINATE {query}", "TERMINATE ALL"],
    "SET": ["SET 'auto.offset.reset'='earliest'"],
    "DEFINE": ["DEFINE a = 'b'"],
    "RUN_SCRIPT": ["RUN SCRIPT '/dev/null'"],
    "ASSERT_TOPIC": ["ASSERT TOPIC `{topic}`"],
    "ASSERT_SCHEMA": ["ASSERT SCHEMA SUBJECT '{topic}-value'", "ASSERT NOT EXISTS SCHEMA ID {schema}"],
}
CHANGES = [
    "CREATE STREAM a (n INT) WITH (KAFKA_TOPIC='bob.a', VALUE_FORMAT='AVRO', PARTITIONS=1)", "ALTER STREAM a ADD COLUMN m INT",
    "CREATE STREAM b WITH (KAFKA_TOPIC='bob.b') AS SELECT * FROM a", "PAUSE {query}", "RESUME {query}", "TERMINATE {query}",
    "INSERT INTO b SELECT * FROM a EMIT CHANGES", "TERMINATE {query}", "CREATE TYPE c AS INT", "DROP TYPE c", "DROP STREAM b",
    "DROP STREAM a DELETE TOPIC"]
# docs/limitations.md: all users of a service id share the types, and the refusal of a source or of a query names a topic of it.
SHARED_TYPES, TOPICS_IN_REFUSALS = ("secret_alias", "secret_member"), ("secret_topic", "secret_results")


def test_sql_statements_show_nothing_foreign_and_log_each_refusal(t):
    assert {*STATEMENTS, "KINDS"} == set(table("sql/syntax/tree.h", r"^    SQL_STATEMENT_(\w+)")), "each kind of statement must be tried"
    exchanges = []
    for kind, texts in STATEMENTS.items():
        for text, path in itertools.product(texts, ("/query", "/query-stream") if kind in ("QUERY", "PRINT") else ("/ksql",)):
            x = t.sql("eve", text.format(topic=BOBS_TOPIC, schema=t.schema_id, query=t.query_id) + ";", path)
            check_no_leaks([x], SHARED_TYPES if text == "SHOW TYPES" else TOPICS_IN_REFUSALS * (x.status == 403))
            exchanges.append(x)
    assert exchanges[-1].status == 200, "for eve, bob's schema doesn't exist"
    assert t.sql("bob", f"ASSERT SCHEMA ID {t.schema_id};").status == 200
    t.check_audited(t.server, "denied", [x for x in exchanges if x.status == 403])


def test_the_sql_servers_routes_show_nothing_foreign_and_log_each_refusal(t):
    named = dict(COMMAND_PATH="/status/table/secret_table/create", PROPERTY_PATH="/is_valid_property/a")
    body = json.dumps({"sql": "SELECT * FROM secret_table;", "target": "secret_table", "queryId": t.query_id}) + "\n"
    exchanges = [t.http(t.server.port, "eve", method, path or named[name], body if method == "POST" else None)
                 for method, path, name in table("sql/server/routes.c", r'^    \{"(\w+)", (?:"([^"]+)"|(\w+))')]
    refused = [x for x in exchanges if x.status == 403]
    check_no_leaks(refused, TOPICS_IN_REFUSALS)
    check_no_leaks(set(exchanges) - set(refused))
    assert len(refused) == 3
    t.check_audited(t.server, "denied", refused)


def test_the_sql_server_logs_each_change_under_its_caller(t):
    changes, query = [], None
    for text in CHANGES:
        changes.append(t.sql("bob", text.format(query=query) + ";"))
        query = json.loads(changes[-1].received)[0]["commandStatus"].get("queryId") or query
    t.check_audited(t.server, "changed", changes)
    t.server.wait_for_output(f"allowed: User:bob from {changes[0].address}: CREATE TOPIC bob.a ")
    t.server.wait_for_output(f"allowed: User:bob from {changes[-1].address}: DELETE TOPIC bob.a ")
    t.node.wait_for_output(f"DELETE SUBJECT bob.a-value for User:bob from {changes[-1].address}")


def write_with_bobs_schema(t, topic, key):
    """Any client can write a record that names another tenant's schema."""
    t.world.produce(topic, [0], wire.batch(wire.record(0, b"\0" + t.schema_id.to_bytes(4, "big") + b"\0\0", key)))


def test_a_persistent_query_decodes_with_its_creators_rights(t):
    write_with_bobs_schema(t, "eve.topic", b"bait")
    t.succeed(lambda: t.sql("eve", "CREATE STREAM loot WITH (KAFKA_TOPIC='eve.loot', VALUE_FORMAT='JSON') AS SELECT k, ROWVALUE_TEXT AS t FROM own;"))

    def results():
        x = t.sql("eve", "SELECT * FROM loot;", "/query")
        return b"bait" in x.received and x
    check_no_leaks([until("the query has read the record", results)])


def test_a_tables_copy_shows_only_the_schemas_that_the_caller_may_see(t):
    """All users share the copy. It must stay closed to eve after a restart too, and open to a user who may see the schema."""
    def pull(user):
        return t.sql(user, "SELECT * FROM guesses WHERE k = 'bait';", "/query")

    t.succeed(lambda: t.sql("eve", "CREATE TABLE guesses (k STRING PRIMARY KEY, stage STRING) WITH (KAFKA_TOPIC='eve.guesses', "
                                   "VALUE_FORMAT='AVRO', PARTITIONS=1); INSERT INTO guesses VALUES ('bait', 'own');"))
    assert b'"own"' in pull("eve").received and b"whole topic" not in pull("eve").received
    write_with_bobs_schema(t, "eve.guesses", b"bait")
    until("the copy has the record", lambda: pull("admin").leaks() == {"secret_symbol"})
    check_no_leaks([pull("eve")])
    t.restart_server()
    assert b"whole topic" not in pull("admin").received
    check_no_leaks([pull("eve")])


# ---- the metrics, the status page, and the page of weir ui ----

def test_the_metrics_port_shows_nothing_foreign_and_logs_each_refusal(t):
    exchanges = [t.http(t.metrics_port, "eve", method, path) for method, path in table("broker/monitor/monitor.c", r'^    \{"(\w+)", "(/[^"]*)"')]
    check_no_leaks(exchanges)
    refused = [x for x in exchanges if "/health/" not in x.what]
    assert {x.status for x in refused} == {403}
    t.check_audited(t.node, "denied", refused)


def test_weir_ui_shows_nothing_foreign(t):
    paths = [*table("tools/ui/routes.c", r'COMMAND\("(/api/[\w-]+)",'), *(f"/api/top-{name}" for name in table("tools/ui/routes.c", r'TOP\("(\w+)"'))]
    bobs = urlencode(dict(topic=BOBS_TOPIC, group=BOBS_GROUP, subject=f"{BOBS_TOPIC}-value", time=-1))
    ui = Ui(t.directory, t.node, *t.login("eve"), "--schema-registry", f"http://127.0.0.1:{t.registry_port}")
    exchanges = [t.http(ui.address[1], "eve", "POST", f"{path}?{query}", "SHOW TOPICS;", Authorization=f"Bearer {ui.secret}")
                 for path in paths for query in ("time=-1", bobs)]
    ui.stop()
    check_no_leaks(exchanges)
    assert any(b"eve.topic" in x.received for x in exchanges)


# ---- all ports ----

def test_each_port_logs_a_wrong_password_with_the_user_and_the_address(t):
    for process, port, path in ((t.server, t.server.port, "/info"), (t.node, t.registry_port, "/subjects"), (t.node, t.metrics_port, "/metrics")):
        x = t.http(port, "bob", "GET", path, password="guess")
        assert x.status == 401
        until("the failure is logged", lambda p=process, x=x: re.search(rf"\[audit\] {x.address}\b.* user bob could not log in", p.output()))
    x = t.http(t.server.port, "mistyped-password", "GET", "/info")
    t.server.wait_for_output(x.address + ": ")
    assert "mistyped" not in t.server.output()


FORGED = "eve.a\nFORGED "
COMMANDS = [
    "consumer-groups --list", "groups --list", *(f"consumer-groups --describe --all-groups {flag}" for flag in ("", "--members", "--state")),
    "consumer-groups --reset-offsets --all-groups --all-topics --to-earliest --dry-run", "transactions list", "schemas list", "status", "events",
    "top clients", "accounts", "configs --describe --entity-type groups", "configs --describe --entity-type topics"]


def test_no_name_forges_a_line_of_a_log_or_of_a_commands_output(t):
    with KafkaClient(t.node.bootstrap, "eve") as eve:
        t.world.do("OffsetCommit", 2, eve, GroupId=FORGED, Topics=[dict(Name="eve.topic", Partitions=[{}])])
        joined = messages.request("JoinGroup", 3, dict(GroupId=FORGED + "2", SessionTimeoutMs=HOUR_MS, RebalanceTimeoutMs=HOUR_MS,
                                                       ProtocolType="consumer", Protocols=[dict(Name=FORGED)]), FORGED.encode())
        eve.exchange(len(joined).to_bytes(4, "big") + joined)
        t.world.do("InitProducerId", 1, eve, TransactionalId=FORGED, TransactionTimeoutMs=HOUR_MS)
        t.world.do("IncrementalAlterConfigs", 0, eve, Resources=[dict(ResourceType=32, ResourceName=FORGED, Configs=[
            dict(Name="share.auto.offset.reset", Value="earliest")])])
    t.registry("eve", "POST", f"/subjects/{quote(FORGED)}/versions", {"schema": '"int"'})
    t.sql("eve", f"DESCRIBE `bob{FORGED}`;")
    t.succeed(lambda: t.sql("eve", f"CREATE STREAM `{FORGED}` (`{FORGED}` INT) WITH (KAFKA_TOPIC='eve.odd', VALUE_FORMAT='JSON', PARTITIONS=1);"
                                   f"CREATE STREAM odd WITH (KAFKA_TOPIC='eve.odd2') AS SELECT * FROM `{FORGED}`;"))
    t.world.produce("eve.odd", [0], wire.batch(wire.record(0, json.dumps({FORGED: "no number"}).encode())))
    t.server.wait_for_output("skipped")
    outputs = {"the node": t.node.output(), "the SQL server": t.server.output(),
               "the metrics": t.http(t.metrics_port, "admin", "GET", "/metrics").received.decode()}
    for words in (*map(str.split, COMMANDS), ["sql", "SELECT * FROM `eve.odd`; SHOW STREAMS; EXPLAIN SELECT * FROM odd; " f"SELECT * FROM `{FORGED}`;"]):
        done = t.node.weir(*words, *t.login("admin"), code=None)
        outputs[" ".join(words)] = done.stdout + done.stderr
    assert not [name for name, text in outputs.items() if re.search(r"^FORGED", text, re.M)]
    assert "FORGED" in outputs["consumer-groups --list"]
