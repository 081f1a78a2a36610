"""Replays the requests of ksqlDB's Java client, CLI and ksql-migrations, version 8.4.2, and checks the parts of each response that those
programs rely on. The programs themselves aren't in a public package registry, so they are run only by hand."""
import http.client
import json
import re
from contextlib import closing

import pytest

from harness.wait import LIMIT, until
from sql.rest import Caller, Server
from sql.support import create_topic, query

ROWS = 3000
V1 = "application/vnd.ksql.v1+json"

# What the clients' classes require. A type stands for a value of that type, a text for a regular expression, a list for an array of such
# items, and a dictionary for an object with at least these members. The members of an object with the key ANY all look alike.
ANY = ...
TYPE = {"type": "BOOLEAN|INTEGER|BIGINT|DECIMAL|DOUBLE|STRING|ARRAY|MAP|STRUCT|TIME|DATE|TIMESTAMP|BYTES"}
FIELDS = [{"name": str, "schema": TYPE}]
SOURCE = dict.fromkeys(["name", "topic", "keyFormat", "valueFormat"], str)
QUERY = {"id": str, "queryString": str, "sinks": [str], "sinkKafkaTopics": [str], "statusCount": {ANY: int}, "queryType": "PERSISTENT|PUSH"}
SOURCE_DESCRIPTION = {
    **SOURCE, **dict.fromkeys(["type", "timestamp", "statistics", "errorStats", "statement"], str), "fields": FIELDS,
    **dict.fromkeys(["queryOffsetSummaries", "sourceConstraints", "clusterStatistics", "clusterErrorStats"], list),
    "readQueries": [QUERY], "writeQueries": [QUERY]}
QUERY_DESCRIPTION = {
    **dict.fromkeys(["id", "statementText", "topology", "executionPlan", "consumerGroupId"], str), "fields": FIELDS,
    **dict.fromkeys(["sources", "sinks", "queryErrors", "tasksMetadata"], list), "overriddenProperties": dict,
    "ksqlHostQueryStatus": {ANY: "RUNNING|ERROR|PAUSED"}, "queryType": "PERSISTENT|PUSH"}
FUNCTION = {"name": str, "type": "SCALAR|AGGREGATE|TABLE"}
CHANGE = {"@type": "currentStatus", "commandId": "(stream|table|type|pause|resume|terminate)/.+/(create|drop|alter|execute)",
          "commandStatus": {"status": "SUCCESS", "message": str}, "commandSequenceNumber": int}
EXISTS = {"@type": "warning_entity", "message": "Cannot add .*"}
CLUSTER_IDS = {"scope": {"path": list, "clusters": {"kafka-cluster": str, "ksql-cluster": str}}}


def check(value, shape, path="response"):
    if isinstance(shape, dict):
        assert isinstance(value, dict), path
        for name, member in (dict.fromkeys(value, shape[ANY]) if ANY in shape else shape).items():
            assert name in value, f"{path} lacks {name}"
            check(value[name], member, f"{path}.{name}")
    elif isinstance(shape, list):
        assert isinstance(value, list), path
        for item in value:
            check(item, shape[0], f"{path}[]")
    elif isinstance(shape, str):
        assert re.fullmatch(shape, value), path
    else:
        assert isinstance(value, shape), path


@pytest.fixture(scope="module")
def server(broker, tmp_path_factory):
    create_topic(broker, "numbers", [{"n": n} for n in range(ROWS)])
    server = Server(tmp_path_factory.mktemp("server"), broker)
    Caller(server).ksql("""CREATE STREAM numbers (n INT) WITH (kafka_topic='numbers', value_format='JSON'); CREATE TYPE money AS DECIMAL(5, 2);
        CREATE STREAM prices (k STRING KEY, price money) WITH (kafka_topic='prices', partitions=1, value_format='AVRO');
        CREATE TABLE counts AS SELECT k, COUNT(*) AS n FROM prices GROUP BY k;""")
    yield server
    server.stop()


@pytest.fixture
def java(server):
    """The Java client, which ksql-migrations uses too, begins with HTTP/2."""
    return Caller(server, "--http2-prior-knowledge")


def execute(java, sql, **properties):
    response = java.call("/ksql", {"ksql": sql, "streamsProperties": properties, "sessionVariables": {}})
    assert response.status == 200, response
    [entity] = response.json
    return entity


def pull(java, sql, **properties):
    return java.call("/query-stream", {"sql": sql, "properties": properties, "sessionVariables": {}, "requestProperties": {}}, "-H", f"Accept: {V1}")


def cli_request(sql, **properties):
    return {"ksql": sql, "streamsProperties": properties, "requestProperties": {}, "sessionVariables": {}, "commandSequenceNumber": -1}


def test_the_cli_keeps_its_connection_after_any_result(server):
    """The CLI takes a closed connection for the end of the rows, and drops those that it hasn't printed yet."""
    with closing(http.client.HTTPConnection("127.0.0.1", server.port, timeout=LIMIT)) as connection:
        connection.connect()
        first_socket = connection.sock
        for sql in ("SELECT n FROM numbers;", "SELECT n, LPAD('x', 1000, 'x') FROM numbers;", f"SELECT n FROM numbers EMIT CHANGES LIMIT {ROWS};",
                    f"PRINT numbers FROM BEGINNING LIMIT {ROWS};", "SELECT n FROM numbers;"):
            connection.request("POST", "/query", json.dumps(cli_request(sql, **{"auto.offset.reset": "earliest"})), {"Accept": "application/json"})
            lines = connection.getresponse().read().splitlines()
            assert sum(line.startswith((b'{"row":', b"rowtime: ")) for line in lines) == ROWS
            assert connection.sock is first_socket, sql


@pytest.mark.parametrize("path, shape", [
    ("/info", {"KsqlServerInfo": {"version": r"0\.29\.\d+", "kafkaClusterId": str, "ksqlServiceId": str, "serverStatus": str}}),
    ("/healthcheck", {"isHealthy": bool, "details": {ANY: {"isHealthy": bool}}}),
    ("/status", {"commandStatuses": {"type/MONEY/create": "SUCCESS"}}),
    ("/status/type/MONEY/create", {"status": "SUCCESS", "message": str}),
    ("/v1/metadata", {"version": str, "clusterId": CLUSTER_IDS}),
    ("/v1/metadata/id", CLUSTER_IDS),
    ("/is_valid_property/ksql.streams.producer.enable.idempotence", bool)])
def test_a_get_may_have_a_body_and_unknown_parameters(java, path, shape):
    check(java.call(path + "?unknown=1", None, "-X", "GET", "-d", '{"sessionVariables":{}}').json, shape)


@pytest.mark.parametrize("sql, shape", [
    ("list streams;", {"streams": [SOURCE]}),
    ("list tables;", {"tables": [{**SOURCE, "isWindowed": bool}]}),
    ("list topics;", {"topics": [{"name": str, "replicaInfo": [int]}]}),
    ("list queries;", {"queries": [QUERY]}),
    ("describe `PRICES`;", {"sourceDescription": SOURCE_DESCRIPTION}),
    ("SHOW TABLES EXTENDED;", {"sourceDescriptions": [SOURCE_DESCRIPTION]}),
    ("SHOW QUERIES EXTENDED;", {"queryDescriptions": [QUERY_DESCRIPTION]}),
    ("EXPLAIN CTAS_COUNTS_3;", {"queryDescription": QUERY_DESCRIPTION}),
    ("EXPLAIN SELECT * FROM prices EMIT CHANGES;", {"queryDescription": QUERY_DESCRIPTION}),
    ("EXPLAIN CREATE STREAM c AS SELECT * FROM prices;", {"queryDescription": QUERY_DESCRIPTION}),
    ("SHOW TYPES;", {"types": {ANY: TYPE}}),
    ("SHOW FUNCTIONS;", {"functions": [FUNCTION]}),
    ("DESCRIBE FUNCTION abs;", {**FUNCTION, **dict.fromkeys(["description", "author", "version", "path"], str), "functions": list}),
    ("SHOW PROPERTIES;", {"properties": [{"name": str, "scope": str}], "overwrittenProperties": [str], "defaultProperties": [str]}),
    ("assert topic 'prices' with (partitions=1,replicas=1) timeout 2 seconds;", {"@type": "assert_topic", "topicName": "prices", "exists": bool}),
    ("assert schema subject 'prices-value';", {"@type": "assert_schema", "subject": "prices-value", "id": type(None), "exists": bool}),
    ("assert schema id 1;", {"subject": type(None), "id": int, "exists": bool}),
    ("assert schema subject 'prices-value' id 1;", {"exists": bool}),
    ("assert not exists schema subject 'numbers-value' id 1;", {"exists": bool}),
    ("assert not exists schema subject 'numbers-value';", {"exists": bool}),
    ("assert not exists schema id 77;", {"exists": bool})])
def test_an_entity_has_all_that_its_class_requires(java, sql, shape):
    check(execute(java, sql), {**shape, "statementText": str, "warnings": [{"message": str}]})


def test_a_false_assertion_has_its_own_code(java):
    assert java.call("/ksql", {"ksql": "assert topic 'missing' timeout 200 milliseconds;"}).code == 41700
    assert java.call("/ksql", {"ksql": "assert topic 'prices' with (other=1);"}).code == 40001


def test_an_application_can_declare_its_streams_at_each_start(java):
    for sql, again in [("CREATE STREAM IF NOT EXISTS s (n INT) WITH (kafka_topic='s', value_format='JSON', partitions=1);", EXISTS),
                       ("CREATE TABLE IF NOT EXISTS t AS SELECT n, COUNT(*) FROM s GROUP BY n;", EXISTS),
                       ("CREATE TYPE IF NOT EXISTS y AS INT;", CHANGE), ("DROP TABLE IF EXISTS t DELETE TOPIC;", CHANGE),
                       ("DROP STREAM IF EXISTS s;", CHANGE), ("DROP TYPE IF EXISTS y;", CHANGE)]:
        check(execute(java, sql), CHANGE)
        check(execute(java, sql), again)


def test_a_property_is_ignored_only_where_ksqldb_ignores_it_or_it_changes_no_result(java):
    tuning = {"ksql.streams.client.id": "me", "max.in.flight.requests.per.connection": 1, "metric.reporters": ["a", "b"]}
    execute(java, "list streams;", **tuning)
    assert pull(java, "SELECT 1;", **tuning, **{"my.own": {}}).status == 200
    assert java.call("/inserts-stream", {"target": "prices", "properties": {"my.own": 1}}).status == 200
    for path in "/ksql", "/query":
        assert "my.own" in java.call(path, cli_request("SELECT 1;", **{"my.own": 1})).json["message"]
    for name in "default.timestamp.extractor", "ksql.fail.on.deserialization.error", "ksql.streams.sasl.jaas.config", "ksql.service.id":
        assert pull(java, "SELECT 1;", **{name: "true"}).code == 40000, name


def test_migrations_keep_their_versions_in_a_table(java):
    """The requests of initialize-metadata, apply, info and destroy-metadata, with fewer columns."""
    def versions():
        header, *rows = pull(java, "SELECT version, state FROM MIGRATION_SCHEMA_VERSIONS WHERE version_key IN ('1', '2');").json
        check(header, {"header": {"queryId": str, "schema": "`VERSION` STRING, `STATE` STRING"}})
        return [row["row"]["columns"] for row in rows]

    execute(java, """CREATE STREAM MIGRATION_EVENTS (version_key STRING KEY, version STRING, state STRING)
        WITH (KAFKA_TOPIC='default_ksql_MIGRATION_EVENTS', VALUE_FORMAT='JSON', PARTITIONS=1, REPLICAS= 1 );\n""")
    execute(java, """CREATE TABLE MIGRATION_SCHEMA_VERSIONS WITH (KAFKA_TOPIC='default_ksql_MIGRATION_SCHEMA_VERSIONS') AS SELECT version_key,
        latest_by_offset(version) as version, latest_by_offset(state) AS state FROM MIGRATION_EVENTS GROUP BY version_key;\n""")
    assert versions() == []
    for state in "RUNNING", "MIGRATED":
        body = '{"target":"`MIGRATION_EVENTS`"}\n' + json.dumps({"VERSION_KEY": "1", "`VERSION`": "1", "STATE": state}) + "\n"
        assert java.call("/inserts-stream", body).json == {"status": "ok", "seq": 0}
    until("the table has the version", lambda: versions() == [["1", "MIGRATED"]])
    [writer] = execute(java, "describe MIGRATION_SCHEMA_VERSIONS;")["sourceDescription"]["writeQueries"]
    for sql in f"TERMINATE {writer['id']};", "DROP TABLE MIGRATION_SCHEMA_VERSIONS DELETE TOPIC;", "DROP STREAM MIGRATION_EVENTS DELETE TOPIC;":
        check(execute(java, sql), CHANGE)


def test_a_server_takes_its_defaults_from_the_file_of_a_ksqldb_server(broker, server, tmp_path):
    (tmp_path / "ksql-server.properties").write_text("""listeners=http://0.0.0.0:8088\nbootstrap.servers=elsewhere:9092\nksql.service.id=shop_
        ksql.streams.auto.offset.reset=earliest \nksql.output.topic.name.prefix=file_\nksql.streams.num.standby.replicas=1""")
    other = Server(tmp_path, broker, "--config", tmp_path / "ksql-server.properties", "--set", "ksql.output.topic.name.prefix=flag_")
    api = Caller(other)
    assert "no effect: listeners, bootstrap.servers." in other.output()
    assert api.call("/info").json["KsqlServerInfo"]["ksqlServiceId"] == "shop_"

    execute(api, "CREATE STREAM few AS SELECT n FROM numbers WHERE n < 2;")
    until("the query has read the old records", lambda: len(query(broker, "SELECT ROWOFFSET FROM flag_FEW")) == 2)
    shown = execute(api, "SHOW PROPERTIES;", **{"ksql.output.topic.name.prefix": "own_"})
    values = {item["name"]: item["value"] for item in shown["properties"]}
    assert (values["ksql.output.topic.name.prefix"], shown["overwrittenProperties"]) == ("own_", ["ksql.output.topic.name.prefix"])
    assert set(values) - set(shown["defaultProperties"]) == {"ksql.output.topic.name.prefix", "auto.offset.reset", "ksql.service.id"}
    other.stop()


def test_a_server_refuses_a_default_that_it_cannot_follow(broker, tmp_path):
    for line in "ksql.readonly.topics=orders", "ksql.fail.on.deserialization.error=true", "auto.offset.reset=now":
        (tmp_path / "file").write_text(line)
        assert line.split("=")[0] in broker.weir("sql server --port 0", "--config", tmp_path / "file", code=2).stderr
    assert "auto.ofset.reset" in broker.weir("sql server --port 0 --set auto.ofset.reset=earliest", code=2).stderr
