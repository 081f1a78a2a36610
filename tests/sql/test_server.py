"""`weir sql server` on a cluster without logins: ksqlDB's REST API, and `weir sql --server`."""
import http.client
import json
import os
import select
import socket
from contextlib import ExitStack, closing

import pytest

from harness.cache import pypi_environment
from harness.process import Process, run
from harness.wait import LIMIT, until
from sql.rest import EARLIEST, Caller, Server
from sql.support import Record, RunningQuery, Ui, create_topic, error_of, produce, query

PYPI = ["ksql-python-ng==0.29.0.1", "httpx==0.27.2"]  # the client fails with later versions of httpx
ENDLESS = "SELECT COUNT(*) FROM numbers a CROSS JOIN numbers b CROSS JOIN numbers c WHERE a.n + b.n + c.n < 0;"


@pytest.fixture(scope="module")
def server(broker, tmp_path_factory):
    create_topic(broker, "orders", [Record({"total": total}, shop, timestamp=1700000000123) for shop, total in [("a", 1), ("b", 2), ("a", 3)]],
                 config={"retention.ms": "-1"})
    create_topic(broker, "numbers", [{"n": n} for n in range(5000)])
    server = Server(tmp_path_factory.mktemp("server"), broker)
    Caller(server).ksql("CREATE STREAM orders (shop STRING KEY, total INT) WITH (kafka_topic='orders', value_format='JSON');")
    yield server
    server.stop()


@pytest.fixture
def api(server):
    return Caller(server)


def declare(api, topic, kind="STREAM", key="KEY"):
    return api.ksql(f"CREATE {kind} {topic} (k STRING {key}, n INT) WITH (kafka_topic='{topic}', partitions=1, value_format='JSON');")


def post(server, sql):
    """Returns the connection, and doesn't wait for the response."""
    connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=LIMIT)
    connection.request("POST", "/query-stream", json.dumps({"sql": sql}))
    return connection


def test_info_and_health(api):
    info = api.call("/info").json["KsqlServerInfo"]
    assert (info["ksqlServiceId"], len(info["kafkaClusterId"])) == ("default_", 22)
    until("it is healthy", lambda: api.call("/healthcheck").json["isHealthy"])


def test_a_change_has_a_status_and_a_sequence_number(api, topic):
    [created] = declare(api, topic)
    assert (created["@type"], created["commandId"]) == ("currentStatus", f"stream/`{topic.upper()}`/create")
    assert api.call(f"/status/stream/{topic.upper()}/create").json == created["commandStatus"]
    assert api.call("/status").json["commandStatuses"][created["commandId"]] == "SUCCESS"
    assert api.call("/status/stream/OTHER/create").code == 40400
    api.ksql("DESCRIBE ${name};", sessionVariables={"name": topic}, commandSequenceNumber=created["commandSequenceNumber"])
    assert api.call("/ksql", {"ksql": "SHOW STREAMS;", "commandSequenceNumber": 10**6}).code == 50301


def test_each_kind_of_statement_has_its_entity(api):
    entities = {e["@type"]: e for e in api.ksql("""
        CREATE TYPE money AS ARRAY<STRUCT<amount DECIMAL(5, 2)>>; CREATE STREAM IF NOT EXISTS orders (n INT); DEFINE x = 'y';
        LIST STREAMS; SHOW TABLES; SHOW TOPICS; SHOW TYPES; SHOW FUNCTIONS; SHOW PROPERTIES; SHOW VARIABLES; SHOW QUERIES EXTENDED;
        SHOW STREAMS EXTENDED; DESCRIBE orders; DESCRIBE FUNCTION abs; EXPLAIN SELECT total FROM orders EMIT CHANGES;""")}
    assert list(entities) == """currentStatus warning_entity streams tables kafka_topics type_list function_names properties variables
        query_descriptions source_descriptions sourceDescription describe_function queryDescription""".split()
    assert {"type": "STREAM", "name": "ORDERS", "topic": "orders", "keyFormat": "KAFKA", "valueFormat": "JSON",
            "isWindowed": False} in entities["streams"]["streams"]
    assert {"name": "orders", "replicaInfo": [1]} in entities["kafka_topics"]["topics"]
    assert entities["type_list"]["types"]["MONEY"]["memberSchema"]["fields"][0]["schema"]["parameters"] == {"precision": 5, "scale": 2}
    assert [(f["name"], f["schema"]["type"], f.get("type")) for f in entities["sourceDescription"]["sourceDescription"]["fields"]] == [
        ("SHOP", "STRING", "KEY"), ("TOTAL", "INTEGER", None)]
    assert entities["queryDescription"]["queryDescription"]["sources"] == ["ORDERS"]
    assert entities["variables"]["variables"] == [{"name": "x", "value": "y"}]
    assert api.ksql("SHOW VARIABLES;")[0]["variables"] == []


def test_an_error_names_its_statement_and_has_the_results_before_it(api):
    error = api.call("/ksql", {"ksql": "SHOW TABLES; DESCRIBE nothing; SHOW STREAMS;"}).json
    assert (error["@type"], error["error_code"], error["statementText"]) == ("statement_error", 40001, "DESCRIBE nothing;")
    assert error["message"].startswith("line 1:10: ") and [e["@type"] for e in error["entities"]] == ["tables"]


def test_wrong_requests_get_their_codes(api):
    for path, body, code in [
            ("/ksql", {"ksql": "SELECT * FROM orders;"}, 40002), ("/ksql", "{", 40000), ("/ksql", "", 40000), ("/ksql", {"ksql": 1}, 40000),
            ("/ksql", {"ksql": "", "streamsProperties": {"bootstrap.servers": "elsewhere"}}, 40000),
            ("/ksql", {"ksql": "", "sessionVariables": {"x": []}}, 40000), ("/ksql", {"ksql": "RUN SCRIPT '/etc/passwd';"}, 40001),
            ("/query", {"ksql": "DROP STREAM orders;"}, 40001), ("/query", {"ksql": "SELECT 1; SELECT 2;"}, 40001),
            ("/query", {"ksql": ""}, 40000), ("/query-stream", {"sql": "SELECT missing FROM orders EMIT CHANGES;"}, 40001),
            ("/close-query", {"queryId": "x"}, 40000), ("/inserts-stream", {"target": "other"}, 40001), ("/other", None, 40400)]:
        assert api.call(path, body).code == code, (path, body)


def test_rows_come_in_each_media_type(api):
    body = {"sql": "SELECT * FROM orders WHERE shop = 'a';"}
    bare = [{"queryId": None, "columnNames": ["SHOP", "TOTAL"], "columnTypes": ["STRING", "INTEGER"]}, ["a", 1], ["a", 3]]
    assert [json.loads(line) for line in api.call("/query-stream", body).text.splitlines()] == bare
    assert api.call("/query-stream", body, "-H", "Accept: application/json").json == bare
    for path in ("/query", "/query-stream"):
        header, *rows = api.call(path, body, "-H", "Accept: application/vnd.ksql.v1+json").json
        assert header["header"]["schema"] == "`SHOP` STRING KEY, `TOTAL` INTEGER"
        assert rows == [{"row": {"columns": row}} for row in bare[1:]]
    assert api.call("/query", body, "-H", "Accept: application/vnd.ksql.v1+protobuf").code == 40600
    assert api.call("/query", {"ksql": "SELECT total FROM orders EMIT CHANGES LIMIT 1;", "streamsProperties": EARLIEST}).json[1:] == [
        {"row": {"columns": [1]}}, {"finalMessage": "Limit Reached"}]
    assert api.call("/query-stream", {"sql": "PRINT 'orders' FROM BEGINNING LIMIT 1;"}).text.strip() == (
        'rowtime: 2023/11/14 22:13:20.123 Z, key: a, value: {"total": 1}, partition: 0')


def test_a_response_says_that_records_didnt_fit(api, broker, topic):
    declare(api, topic)
    produce(broker, topic, ["no JSON"])
    assert "1 record" in api.call("/query-stream", {"sql": f"SELECT * FROM {topic};"}).json["warning"]
    produce(broker, topic, ["{}"] * 1000)  # the header has left before a long result ends
    assert "1 record" in api.rows(f"SELECT LPAD('x', 100, 'x'), * FROM {topic};")[-1]["message"]


def test_a_push_query_sends_new_rows_at_once_until_it_is_closed(api, topic):
    declare(api, topic)
    api.ksql(f"INSERT INTO {topic} VALUES ('old', 1);")
    curl = api.push(f"SELECT * FROM {topic} EMIT CHANGES;")
    assert api.ksql(f"INSERT INTO {topic} VALUES ('new', 2);") == []
    curl.wait_for_output('"new"')
    assert api.call("/close-query", {"queryId": curl.query_id}).status == 200
    assert curl.wait() == 0 and curl.output().splitlines()[1:] == ['["new",2]']


def test_a_deleted_row_of_a_table_is_a_tombstone(api, broker, topic):
    declare(api, topic, "TABLE", "PRIMARY KEY")
    curl = api.push(f"SELECT * FROM {topic} EMIT CHANGES LIMIT 2;", "/query")
    produce(broker, topic, [Record({"n": 1}, "a")])
    curl.wait_for_output('"a",1')
    produce(broker, topic, [Record(None, "a")])
    assert curl.wait() == 0 and json.loads(curl.output())[2] == {"row": {"columns": ["a", None], "tombstone": True}}


def test_a_persistent_query_runs_and_shows_in_the_metrics(api):
    name = api.ksql("CREATE TABLE sums AS SELECT shop, SUM(total) AS total FROM orders GROUP BY shop;")[0]["commandStatus"]["queryId"]
    until("it has the sum", lambda: api.rows("SELECT total FROM sums WHERE shop = 'a';") == [[4]])
    assert api.ksql(f"EXPLAIN {name};")[0]["queryDescription"]["sinks"] == ["SUMS"]
    api.ksql(f"PAUSE {name};")
    labels = f'service="default_",query="{name}"'
    lines = {f'weir_sql_query_state{{{labels},state="PAUSED"}} 1', f"weir_sql_query_lag{{{labels}}} 0",
             f"weir_sql_query_records_read_total{{{labels}}} 3"}
    until("the metrics show it", lambda: lines <= set(api.call("/metrics").text.splitlines()), state=lambda: api.call("/metrics").text)
    assert api.query_state(name)["state"] == "PAUSED"


def test_a_new_server_keeps_a_copy_of_a_table_for_pull_queries(broker, topic, tmp_path):
    server = Server(tmp_path, broker, "--service-id", "copies")
    declare(Caller(server), topic, "TABLE", "PRIMARY KEY")
    assert Caller(server).rows(f"SELECT * FROM {topic} WHERE k = 'a';") == []
    assert len(list(tmp_path.glob("state/tables-copies/*.db"))) == 1
    Caller(server).ksql(f"DROP TABLE {topic};")
    until("its file is gone", lambda: not list(tmp_path.glob("state/tables-copies/*")))
    server.stop()


def test_a_copy_outlasts_a_kill_and_has_old_rows_on_request(program, topic, tmp_path):
    node = program.node(tmp_path / "node").start()
    create_topic(node, topic, [Record({"n": 1}, "a"), Record({"n": 2}, "b")])
    server = Server(tmp_path / "server", node)
    declare(Caller(server), topic, "TABLE", "PRIMARY KEY")
    pull = f"SELECT n FROM {topic} WHERE k IN ('a', 'b');"
    assert Caller(server).rows(pull) == [[1], [2]]
    server.kill()
    [file] = tmp_path.glob("server/state/tables-*/*.db")
    os.link(file, tmp_path / "first.db")
    produce(node, topic, [Record({"n": 3}, "a")])
    server = Server(tmp_path / "server", node)
    api = Caller(server)
    assert api.rows(pull) == [[3], [2]] and file.samefile(tmp_path / "first.db")

    until("it has read the catalog", lambda: api.call("/healthcheck").json["isHealthy"])
    node.kill()
    until("it offers old rows", lambda: "standby.reads" in api.call("/query-stream", {"sql": pull}).text)
    assert api.call("/query-stream", {"sql": pull}).status == 503
    old = api.call("/query-stream", {"sql": pull, "properties": {"ksql.query.pull.enable.standby.reads": True}}, "-H", "Accept: application/json").json
    assert old[1:] == [[3], [2]] and "are as they were" in old[0]["warning"]
    node.start()
    until("it has new rows again", lambda: api.call("/query-stream", {"sql": pull}).status == 200)
    assert file.samefile(tmp_path / "first.db")
    server.kill()
    node.kill()


def test_a_copy_ends_with_its_topic(program, topic, tmp_path):
    """The new topic has the same offsets and the same last record, and the server never sees it missing."""
    def create(n):
        create_topic(node, topic, [Record({"n": n}, "a"), Record({"n": 0}, "b", timestamp=1700000000123)], config={"retention.ms": "-1"})

    node = program.node(tmp_path / "node").start()
    create(1)
    server = Server(tmp_path / "server", node)
    api, pull = Caller(server), f"SELECT n FROM {topic} WHERE k = 'a';"
    declare(api, topic, "TABLE", "PRIMARY KEY")
    assert api.rows_of_copy(pull) == [[1]]
    server.pause()
    query(node, f"SELECT * FROM {topic};" * 10)  # meanwhile the server's last fetch ends
    node.weir(f"topics --delete --topic {topic}")
    create(2)
    server.resume()
    until("it has the new row", lambda: api.rows(pull) == [[2]])
    server.stop()
    node.kill()


def test_a_long_result_arrives_whole(api):
    assert api.rows("SELECT n, LPAD('x', 100, 'x') FROM numbers;") == [[n, "x" * 100] for n in range(5000)]


def test_a_client_that_doesnt_read_holds_its_query_back(server, api):
    """The result has 2.5 TB."""
    def is_idle():
        return all(open(f"{tasks}/{task}/stat").read().rpartition(") ")[2][0] == "S" for task in os.listdir(tasks))

    tasks = f"/proc/{server.pid}/task"
    with post(server, "SELECT LPAD('x', 100000, 'x') FROM numbers a CROSS JOIN numbers b;").getresponse() as response:
        assert response.status == 200
        until("the server waits", is_idle, ignore=OSError)
        assert api.rows("SELECT 1;") == [[1]]


def test_a_query_ends_when_its_client_leaves(server, api):
    """Otherwise these would keep all turns of their address."""
    for _ in range(20):
        post(server, ENDLESS).close()
    assert api.rows("SELECT 1;") == [[1]]


def test_scans_and_slow_readers_block_no_short_request(server, api, topic):
    """All come from one address. Of the 20 long requests, 16 get a turn."""
    declare(api, topic, "TABLE", "PRIMARY KEY")
    api.ksql(f"INSERT INTO {topic} VALUES ('a', 1);")
    rows = "SELECT EXPLODE(GENERATE_SERIES(1, 10000)), LPAD('x', 10000, 'x')"
    with ExitStack() as stack:
        sockets = [stack.enter_context(closing(post(server, rows + rest))).sock for rest in [";", f" FROM {topic};"] * 10]
        until("16 responses have begun", lambda: len(select.select(sockets, [], [], 0)[0]) >= 16)
        assert api.rows(f"SELECT n FROM {topic} WHERE k = 'a';") == [[1]]
        assert api.ksql("SHOW QUERIES;") and api.call("/metrics").status == 200


def test_only_a_push_query_may_run_for_ever(broker, server, tmp_path):
    limited = Server(tmp_path, broker, "--max-request-seconds", "1")
    api = Caller(limited)
    curl = api.push("SELECT * FROM orders EMIT CHANGES;")
    assert "--max-request-seconds" in api.call("/query", {"ksql": ENDLESS}).json["message"]
    assert api.call("/close-query", {"queryId": curl.query_id}).status == 200
    limited.stop()


def test_requests_may_follow_each_other_without_waiting(server):
    request = b'POST /query-stream HTTP/1.1\r\nHost: localhost\r\nContent-Length: 30\r\n%s\r\n{"sql":"SELECT * FROM orders"}'
    with socket.create_connection(("127.0.0.1", server.port), LIMIT) as connection:
        for last_header in [b""] * 4 + [b"Connection: close\r\n"]:
            connection.sendall(request % last_header)
        assert connection.makefile().read().count('["b",2]') == 5


def test_web_pages_cant_call_it(api):
    for header in ("Origin: https://evil.example", "Origin: null", "Sec-Fetch-Site: cross-site", "Host: evil.example:8088"):
        assert api.call("/ksql", {"ksql": "SHOW TOPICS;"}, "-H", header).code == api.call("/metrics", None, "-H", header).code == 40300
    assert api.call("/info", None, "-H", "Host: localhost:8088").status == 200


def test_it_listens_beyond_loopback_only_if_told_so(broker, tmp_path):
    assert "--allow-anonymous" in broker.weir("sql server --host 0.0.0.0 --port 0", code=2).stderr
    server = Server(tmp_path, broker, "--service-id", "open", "--host", "0.0.0.0", "--allow-anonymous")
    by_name = Caller(server, "-H", "Host: ksqldb-server")
    assert by_name.call("/metrics").status == 200 and by_name.call("/metrics", None, "-A", "Mozilla/5.0").status == 403
    server.stop()


def test_stopping_cuts_off_running_queries_visibly(broker, server, tmp_path):
    other = Server(tmp_path, broker)
    busy, curl = post(other, ENDLESS), Caller(other).push("SELECT * FROM orders EMIT CHANGES;")
    other.stop()
    assert curl.wait() != 0
    busy.close()


def test_a_headless_server_runs_its_file_and_takes_no_statements(broker, server, tmp_path):
    (tmp_path / "queries.sql").write_text("CREATE STREAM few WITH (kafka_topic='few') AS SELECT n FROM numbers WHERE n < 2;")
    headless = Server(tmp_path / "server", broker, "--service-id", "file", "--file", tmp_path / "queries.sql")
    until("it has written", lambda: len(query(broker, "SELECT ROWOFFSET FROM few")) == 2)
    assert Caller(headless).call("/ksql", {"ksql": "SHOW TOPICS;"}).code == 40300
    until("the metrics show it", lambda: 'state="RUNNING"} 1' in Caller(headless).call("/metrics").text)
    headless.stop()


def test_a_client_from_pypi_works(server):
    run(pypi_environment("ksql-client", PYPI) / "bin/python", "-", server.url, env={}, input="""if True:
        import json, sys
        sys.modules["telnetlib"] = sys  # the client imports it for its own tests, and Python 3.13 lacks it
        from ksql import KSQLAPI, utils
        client = KSQLAPI(sys.argv[1], timeout=120)
        client.create_stream("totals", ["total INT"], "orders", "JSON")
        assert "TOTALS" in utils.get_all_streams(client) and client.get_properties()
        text = "".join(client.query("SELECT * FROM totals EMIT CHANGES LIMIT 3", stream_properties={"auto.offset.reset": "earliest"}))
        assert [item["row"]["columns"] for item in json.loads(text)[1:4]] == [[1], [2], [3]]
        utils.drop_stream(client, "totals")
        assert utils.get_stream_info(client, "totals") is None""")


def test_the_command_prints_the_same_through_a_server(broker, server):
    sql = """SELECT *, ROWTIME, 1.50, NULL, ARRAY[STRUCT(`a b` := MAP('k' := 1e3))], ROWKEY_BYTES FROM orders; DESCRIBE orders;
             SELECT ${x} FROM orders EMIT CHANGES LIMIT 1; SELECT missing FROM orders;"""
    local, remote = (broker.weir("sql -d x=total", *flags, input=sql, code=1) for flags in ([], ["--server", server.url]))
    assert (remote.stdout, remote.stderr) == (local.stdout, local.stderr) and "MISSING" in local.stderr.upper()


def test_the_command_reads_every_type_from_a_server(broker, server):
    sql = r"""SELECT TRUE, 9007199254740993, CAST(-0.05 AS DECIMAL(38, 20)), 0.1e0 + 0.2e0, 1e0 / 0, -1e0 / 0, 0e0 / 0, ' a"\\é ', '',
                  FROM_BYTES(TO_BYTES('610062', 'hex'), 'utf8'), TO_BYTES('00fe', 'hex'), TO_BYTES('', 'hex'), FROM_DAYS(1),
                  FROM_DAYS(-800000), CAST('10:00' AS TIME), FROM_UNIXTIME(1500), FROM_UNIXTIME(9223372036854775807),
                  FROM_UNIXTIME(-9223372036854775807), ARRAY[NULL], MAP(2 := 'b', 1 := NULL), MAP(ARRAY[1] := 2), STRUCT(),
                  ARRAY[STRUCT(`key` := 1, `a``,b` := ARRAY[MAP('z' := 1.5, 'a' := 2.5)])] AS `NULL, KEY`;"""
    for form in ("--vertical", "--json", "--csv"):
        assert broker.weir("sql", form, "--server", server.url, sql).stdout == broker.weir("sql", form, sql).stdout


def test_the_command_lists_the_same_through_a_server(broker, tmp_path):
    server = Server(tmp_path, broker, "--service-id", "lists")
    Caller(server).ksql("""CREATE TYPE prices AS MAP<INT, ARRAY<STRUCT<amount DECIMAL(5, 2)>>>;
        CREATE STREAM sales (shop STRING KEY, total INT, trace BYTES HEADER('trace')) WITH (kafka_topic='orders', value_format='JSON');
        CREATE TABLE hourly AS SELECT shop, SUM(total) AS total FROM sales WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY shop;""")
    until("it has read all", lambda: query(broker, "SHOW QUERIES EXTENDED", "--server", server.url)[0]["read"] == 3)
    sql = """SET 'cache.max.bytes.buffering' = '0'; DEFINE x = 'y'; SHOW PROPERTIES; SHOW VARIABLES; SHOW TYPES; SHOW TOPICS;
        SHOW FUNCTIONS; DESCRIBE FUNCTION abs; SHOW STREAMS; SHOW TABLES; SHOW STREAMS EXTENDED; SHOW TABLES EXTENDED; DESCRIBE sales;
        DESCRIBE hourly EXTENDED; SHOW QUERIES; SHOW QUERIES EXTENDED; EXPLAIN SELECT total FROM sales; DROP TYPE IF EXISTS nothing;
        SELECT * FROM hourly EMIT CHANGES LIMIT 0;
        SELECT 'é',
            'é', missing FROM sales"""
    local, remote = (broker.weir("sql --csv", flags, sql, code=1) for flags in ("--service-id=lists", f"--server={server.url}"))
    assert (remote.stdout, remote.stderr) == (local.stdout, local.stderr) and "_deleted" in local.stdout
    [listed] = query(broker, "SHOW QUERIES", "--server", server.url)
    assert query(broker, f"EXPLAIN {listed['query']}", "--server", server.url)[0] == listed
    server.stop()


def test_the_command_prints_a_topic_through_a_server(broker, server):
    assert query(broker, "PRINT 'orders' FROM BEGINNING LIMIT 1", "--server", server.url) == [
        {"record": 'rowtime: 2023/11/14 22:13:20.123 Z, key: a, value: {"total": 1}, partition: 0'}]


def test_no_variable_gets_a_change_past_read_only(broker, server):
    for value, sql in (("DROP", "${x} STREAM orders"), ("TOPICS; DROP STREAM orders", "SHOW ${x}"), ("; DROP", "${x} STREAM orders")):
        error_of(broker, sql, "--server", server.url, "--read-only", "-d", f"x={value}")
    # In JSON, the invalid byte of this name would become U+FFFD. Only the server would then replace the second variable.
    refused = broker.weir("sql", "--server", server.url, "--read-only", "-d", "a=/*", "-d", "\udcff=*/ DROP STREAM orders --",
                          input="${a} ${\ufffd} */ SHOW STREAMS", code=2)
    assert "UTF-8" in refused.stderr
    assert "ORDERS" in [row["stream"] for row in query(broker, "SHOW STREAMS", "--server", server.url, "--read-only")]


def test_the_command_keeps_its_session_and_its_flags(broker, server, tmp_path):
    assert query(broker, "SELECT ${x} AS x", "--server", server.url, "-i", "DEFINE x = '7'") == [{"X": 7}]
    assert query(broker, "SELECT '${y}' AS y", "--server", server.url, "-i", "DEFINE x = '7'; DEFINE y = '$${x}'") == [{"Y": "${x}"}]
    for sql in ("INSERT INTO orders VALUES ('c', 1)", "DROP STREAM orders", "CREATE TYPE t AS INT"):
        assert "--read-only" in error_of(broker, sql, "--server", server.url, "--read-only")
    push = RunningQuery(tmp_path / "push", broker, "--server", server.url, "SELECT * FROM orders EMIT CHANGES")
    push.start()
    push.wait_for_rows(3)
    push.stop()


def test_the_page_can_use_a_server(broker, tmp_path):
    server = Server(tmp_path / "server", broker, "--service-id", "page")
    Caller(server).ksql("CREATE TYPE only_there AS INT;")
    ui = Ui(tmp_path, broker, "--sql-server", server.url)
    connection = http.client.HTTPConnection(*ui.address, timeout=LIMIT)
    connection.request("POST", "/api/sql", "SHOW TYPES", {"Authorization": f"Bearer {ui.secret}"})
    assert b'{"row":["ONLY_THERE"' in connection.getresponse().read()
    ui.stop()
    server.stop()


@pytest.mark.soak
def test_statements_that_need_too_much_memory_together_are_ended(api, topic):
    """A small one goes on."""
    declare(api, topic)
    small = api.push(f"SELECT * FROM {topic} EMIT CHANGES;")
    large = "k <> LPAD('', 30000000, 'x')"
    queries = []
    while not any("1 GiB" in query.output() for query in queries):
        assert len(queries) < 60
        queries.append(Process(api.server.home / f"large-{len(queries)}", api.command(
            "/query-stream", {"sql": f"SELECT * FROM {topic} WHERE {large} EMIT CHANGES;"}, "--no-buffer")).start().wait_for_output("{"))
    api.ksql(f"INSERT INTO {topic} VALUES ('later', 1);")
    small.wait_for_output("later")


@pytest.mark.no_sanitizer
def test_a_server_returns_the_memory_of_a_finished_query(broker, tmp_path):
    """malloc would keep the peak of each thread that has read records."""
    create_topic(broker, "large", [{"text": "x" * 200}] * 200_000)
    server = Server(tmp_path, broker)
    before = server.memory()
    assert Caller(server).rows("SELECT COUNT(*) FROM large;") == [[200_000]]
    until("the server has shrunk again", lambda: server.memory() < before + (4 << 20), state=lambda: (before, server.memory()))
    server.stop()


@pytest.mark.soak
def test_a_server_closes_a_producer_that_nobody_has_used_for_two_minutes(broker, tmp_path):
    """A producer has threads and connections. The server closes it although no further statement comes."""
    create_topic(broker, "rare", [{"n": 0}])
    server = Server(tmp_path, broker, "--service-id", "rare_")
    api = Caller(server)
    api.ksql("CREATE STREAM rare (n INT) WITH (kafka_topic='rare', value_format='JSON');")
    until("the server has a producer of its own for its status, and so won't take the INSERT's",
          lambda: api.rows("SELECT COUNT(*) FROM `_weir-sql-rare_-status`;") != [[0]], ignore=AssertionError)
    before = server.open_files()
    api.ksql("INSERT INTO rare VALUES (1);")
    assert server.open_files() > before
    until("the producer's connections are closed", lambda: server.open_files() <= before, 120 + LIMIT, state=server.open_files)
    server.stop()
