"""`weir sql server` on a cluster with logins and ACLs. Its own user has only the rights that docs/security.md names."""
import contextlib
import json
import re
import socket
import ssl
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from harness import BIN
from harness.certificates import Authority
from harness.node import Node
from harness.wait import until
from real.security.two_tenants import PLAIN
from real.sweep_world import new_cluster
from schemas.connections import Client
from sql.rest import Caller, Server, insert


class Secured:
    """A node and a server with TLS. alice and bob may do everything with the topics that begin with their names."""

    def __init__(self, directory):
        self.directory, self.authority = directory, Authority(directory / "ca")
        self.node = Node(directory / "node", flags=["--secure"]).with_registry("https").start()
        self.admin_file = self.node.data / "client.properties"
        for user in ("sql", "alice", "bob"):
            self.admin(f"configs --alter --user {user} --add-config SCRAM-SHA-512=[password=secret:{user}]")
        self.admin("acls --add --allow-principal User:sql --cluster --operation Describe --operation DescribeConfigs")
        self.admin("acls --add --allow-principal User:sql --topic *")
        self.admin("acls --add --allow-principal User:sql --group _weir-sql- --transactional-id _weir-sql- --resource-pattern-type prefixed")
        for user in ("alice", "bob"):
            self.admin(f"acls --add --allow-principal User:{user} --topic {user} --resource-pattern-type prefixed")
        (directory / "tls").write_text(f"ssl.keystore.location={self.authority.issue('sql')}")
        (directory / "trusted").write_text(Path(self.authority.file).read_text() + (self.node.data / "ca.pem").read_text())
        self.server = Server(directory / "server", self.node, *self.login("sql"), "--tls-config", directory / "tls")
        self.alice, self.bob = self.caller("alice:secret:alice"), self.caller("bob:secret:bob")
        self.boss = self.caller("admin:" + re.search(r'password="(.*?)"', self.admin_file.read_text())[1])

    def admin(self, command, *words):
        return self.node.weir(command, *words, "-c", self.admin_file)

    def login(self, user):
        (self.directory / user).write_text(
            f"security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location={self.directory}/trusted\n"
            "sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
            f'username="{user}" password="secret:{user}";')
        return "-c", self.directory / user

    def caller(self, login=None):
        return Caller(self.server, "--cacert", self.authority.file, *(["--basic", "--user", login] if login else []))


@pytest.fixture(scope="module")
def s(tmp_path_factory):
    secured = Secured(tmp_path_factory.mktemp("secured"))
    yield secured
    secured.server.stop()
    secured.node.stop()
    assert "secret:" not in secured.server.output()


@pytest.fixture
def table(s, topic):
    """A table of alice's, with one row."""
    name = f"alice_{topic}"
    s.alice.ksql(f"CREATE TABLE {name} (k INT PRIMARY KEY, hidden INT) WITH (kafka_topic='{name}', partitions=1, value_format='JSON');"
                 f"INSERT INTO {name} VALUES (1, 1);")
    return name


def copy(s, table):
    [created] = s.alice.ksql(f"CREATE TABLE {table}_copy WITH (kafka_topic='{table}_copy') AS SELECT * FROM {table};")
    return created["commandStatus"]["queryId"]


def test_only_the_health_check_needs_no_login(s):
    for path in ("/info", "/metrics", "/status", "/other"):
        assert s.caller().call(path).code == 40100
    until("it is healthy", lambda: s.caller().call("/healthcheck").status == 200)
    assert s.caller().call("/ksql", "", "-H", "Content-Length: 1000000").code == 40100  # it doesn't wait for the body


def test_a_wrong_password_is_refused_slowly_and_like_an_unknown_user(s):
    assert s.alice.call("/info").status == 200
    began = time.monotonic()
    wrong, unknown = s.caller("alice:secret:bob").call("/info"), s.caller('no"body,=:x').call("/info")
    assert wrong == unknown and wrong.code == 40100 and time.monotonic() - began >= 1


def test_a_silent_bootstrap_server_delays_no_refusal(s, tmp_path):
    """A client that asked all bootstrap servers would wait 1.5 s for the silent one, with each of three mechanisms."""
    def seconds_of_refusal():
        began = time.monotonic()
        assert Caller(server, "--user", "bob:wrong").call("/info").status == 401
        return time.monotonic() - began

    with socket.create_server(("127.0.0.1", 0)) as silent:
        brokers = SimpleNamespace(bootstrap=f"{s.node.bootstrap},127.0.0.1:{silent.getsockname()[1]}")
        server = Server(tmp_path, brokers, *s.login("sql"), "--service-id", "silent")
        assert 0.5 <= min(seconds_of_refusal() for _ in range(2)) < 4.5
        server.stop()


@pytest.mark.soak
def test_passwords_are_checked_whichever_broker_hangs(tmp_path):
    cluster = new_cluster(tmp_path, 3).start()
    (tmp_path / "admin").write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN.format('admin')};")
    server = Server(tmp_path / "server", cluster, "-c", tmp_path / "admin")
    for node in cluster.nodes:
        node.pause()
        assert Caller(server, "--user", "admin:wrong").call("/info").status == 401
        node.resume()
    server.stop()
    cluster.stop()


def test_wrong_passwords_keep_no_other_caller_of_their_address_out(s):
    """The 40 guesses take 20 s, and Bob is served before most of them."""
    guesses = [Client(s.server.url, f"nobody:{i}", ca=s.authority.file).send("GET", "/info") for i in range(40)]
    assert s.bob.call("/info").status == 200
    answered = 0
    for guess in guesses:
        guess.sock.setblocking(False)
        with contextlib.suppress(ssl.SSLWantReadError):
            answered += bool(guess.sock.recv(1))
    assert answered < 30


AS_IN_THE_CHART = """config.providers=dir
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
ssl.keystore.type=PEM
ssl.keystore.key=${dir:FOLDER:sql.pem}
ssl.keystore.certificate.chain=${dir:FOLDER:sql.pem}"""


@pytest.mark.parametrize("settings", ["ssl.keystore.location=FOLDER/sql.pem", AS_IN_THE_CHART], ids=["location", "provider"])
def test_a_renewed_certificate_needs_no_restart(s, tmp_path, settings):
    """A damaged file leaves the old certificate in use, and an open connection goes on."""
    first, second, file = Authority(tmp_path / "first"), Authority(tmp_path / "second"), tmp_path / "sql.pem"
    Path(first.issue("sql")).rename(file)
    (tmp_path / "tls").write_text(settings.replace("FOLDER", str(tmp_path)))
    server = Server(tmp_path / "server", s.node, *s.login("sql"), "--tls-config", tmp_path / "tls", "--service-id", "renewed")
    file.write_text("half a file")
    server.wait_for_output("the old ones stay")
    old = Client(server.url, "bob:secret:bob", ca=first.file)
    connection = old.connect()
    Path(second.issue("sql")).rename(file)
    server.wait_for_output("use the changed certificates")
    assert re.search(r"^20\d\d-\S+Z weir: new connections use", server.output(), re.MULTILINE)
    assert Caller(server, "--cacert", second.file, "--user", "bob:secret:bob").call("/info", None, "--http2").status == 200
    assert old.send("GET", "/info", on=connection).getresponse().status == 200
    server.stop()


@pytest.mark.soak
def test_a_deleted_password_soon_stops_working(s):
    s.admin("configs --alter --user carol --add-config SCRAM-SHA-512=[password=x]")
    assert s.caller("carol:x").call("/info").status == 200
    s.admin("configs --alter --user carol --delete-config SCRAM-SHA-512")
    until("it is refused", lambda: s.caller("carol:x").call("/info").status == 401)


def test_the_server_lends_nobody_its_own_rights(s, table):
    assert s.alice.rows_of_copy(f"SELECT * FROM {table} WHERE k = 1;") == [[1, 1]]
    for sql in (f"SELECT * FROM {table} WHERE k = 1", f"SELECT * FROM {table} EMIT CHANGES", f"PRINT '{table}'",
                f"SELECT (SELECT COUNT(*) FROM RECORDS('{table}'))", "SELECT * FROM `_weir-sql-default_-catalog`"):
        assert s.bob.call("/query", {"ksql": sql}).code == 40301, sql
    s.bob.ksql("CREATE STREAM bob (n INT) WITH (kafka_topic='bob', partitions=1, value_format='JSON');")
    for sql in (f"INSERT INTO {table} VALUES (2, 2)", f"DROP TABLE {table}", f"DESCRIBE {table}", f"EXPLAIN SELECT * FROM {table}",
                f"ASSERT TOPIC {table}", f"ASSERT NOT EXISTS SCHEMA SUBJECT '{table}-value'",
                f"ALTER TABLE {table} ADD COLUMN x INT", f"CREATE STREAM x WITH (kafka_topic='{table}', value_format='JSON')",
                f"CREATE TABLE x WITH (kafka_topic='bob_x') AS SELECT * FROM {table}", "CREATE STREAM x AS SELECT * FROM bob",
                f"CREATE STREAM x WITH (kafka_topic='{table}') AS SELECT * FROM bob", f"INSERT INTO bob SELECT hidden AS n FROM {table}"):
        assert s.bob.call("/ksql", {"ksql": sql}).code == 40301, sql


def test_http2_with_tls_has_the_same_logins_and_rights(s, table):
    assert s.alice.call("/info", None, "--http2", "-o", "/dev/null", "-w", "%{http_version} %{http_code}") == (200, "2 ")
    for caller, code in ((s.caller(), 40100), (s.caller("alice:wrong"), 40100), (s.bob, 40301)):
        assert insert(caller, table, [{"k": 2}], "--http2").code == code
    assert s.caller().call("/is_valid_property/auto.offset.reset", None, "--http2").code == 40100
    assert insert(s.alice, table, [{"k": 3}], "--http2", "-H", "Origin: http://a").code == 40300
    assert insert(s.alice, table, [{"k": 4}], "--http2").json == [{"status": "ok", "seq": 0}]
    assert s.alice.rows(f"SELECT k FROM {table} ORDER BY k;") == [[1], [4]]


def test_only_the_creator_and_admins_see_and_change_a_query(s, table):
    name = copy(s, table)
    assert s.alice.query_state(name)["creator"] == "User:alice" and name in s.alice.call("/metrics").text
    seen = s.bob.ksql("SHOW TOPICS; SHOW TABLES EXTENDED; SHOW QUERIES;"), s.bob.call("/metrics"), s.bob.call("/status")
    assert "alice" not in str(seen).lower()
    for sql in (f"PAUSE {name}", f"TERMINATE {name}", "TERMINATE ALL", f"DROP TABLE {table}_copy"):
        assert s.bob.call("/ksql", {"ksql": sql}).code == 40301, sql
    s.alice.ksql(f"PAUSE {name};")
    s.boss.ksql(f"TERMINATE {name};")


def test_queries_stop_without_their_users_rights_and_stored_ones_resume(s, table):
    name, curl = copy(s, table), s.alice.push(f"SELECT * FROM {table} EMIT CHANGES;")
    assert s.bob.call("/close-query", {"queryId": curl.query_id}).code == 40000
    until("it has copied", lambda: s.alice.rows(f"SELECT k FROM {table}_copy;") == [[1]])
    denial = f"--deny-principal User:alice --deny-host 127.0.0.1 --operation Read --topic {table}"
    s.admin(f"acls --add {denial}")
    assert curl.wait() == 0 and '"error_code":40301' in curl.output()
    until("it pauses", lambda: s.alice.query_state(name)["state"] == "PAUSED")
    assert "READ" in s.alice.query_state(name)["queryErrors"][0]["errorMessage"]
    s.alice.ksql(f"INSERT INTO {table} VALUES (2, 2);")
    assert s.alice.query_state(name)["lag"] == 1
    s.admin(f"acls --remove --force {denial}")
    until("it has gone on", lambda: len(s.alice.rows(f"SELECT k FROM {table}_copy;")) == 2)


@pytest.mark.no_sanitizer
def test_idle_producers_that_are_slow_to_close_delay_no_acl_and_no_insert(s, topic, tmp_path):
    """Two producers expire. Closing the first one hangs, so the second one is still there when Bob inserts."""
    def insert_as(login):
        return Caller(server, "--user", login).call("/ksql", {"ksql": f"INSERT INTO {name} VALUES (1);"}).status

    name, skip, slow = f"bob_{topic}", tmp_path / "skip", tmp_path / "slow"
    assert (BIN / "slow_closes.so").exists(), "`make integration-build` builds it"
    server = Server(tmp_path, s.node, *s.login("sql"), "--service-id", "closing",
                    env={"LD_PRELOAD": str(BIN / "slow_closes.so"), "SKIP_MINUTES": str(skip), "SLOW_CLOSES": str(slow)})
    Caller(server, *s.boss.flags).ksql(f"CREATE STREAM {name} (n INT) WITH (kafka_topic='{name}', partitions=1, value_format='JSON');")
    assert insert_as("sql:secret:sql") == 200
    slow.touch()
    skip.touch()
    server.wait_for_output("closing weir-for:admin#producer")
    until("Bob has inserted", lambda: insert_as("bob:secret:bob") == 200)
    s.admin(f"acls --add --deny-principal User:bob --operation Write --topic {name}")
    until("Bob is refused", lambda: insert_as("bob:secret:bob") == 403)
    slow.unlink()
    server.wait_for_output("closing weir-for:sql#producer")
    server.stop()


def test_the_server_shows_no_schema_that_its_caller_may_not_see(s, topic):
    s.alice.ksql(f"CREATE STREAM alice_{topic} (hidden INT) WITH (kafka_topic='alice_{topic}', partitions=1, value_format='AVRO');")
    number = json.loads(s.admin(f"schemas list alice_{topic}-value --json").stdout)[0]["id"]
    create = f"CREATE STREAM {{0}}_copy WITH (kafka_topic='{{0}}_copy', partitions=1, value_format='AVRO', value_schema_id={number});"
    s.alice.ksql(create.format("alice"))  # a worker has the schema in its cache now
    assert s.bob.call("/ksql", {"ksql": create.format("bob")}).code == 40301


def test_metrics_name_no_query_whose_results_the_caller_may_not_see(s, table):
    s.admin(f"acls --add --allow-principal User:bob --operation Read --topic {table}")
    name = copy(s, table)
    until("bob has the right", lambda: s.bob.rows(f"SELECT k FROM {table};"), ignore=AssertionError)
    assert name in s.alice.call("/metrics").text and name not in s.bob.call("/metrics").text
    s.admin(f"acls --remove --force --allow-principal User:bob --operation Read --topic {table}")
    s.alice.ksql(f"TERMINATE {name};")


def test_a_caller_pays_for_what_the_server_does(s):
    """Topics and schemas count in its account. Records count against its quota, also those of a persistent query, and delay nobody else."""
    s.admin("configs --alter --user dave --add-config SCRAM-SHA-512=[password=x]")
    s.admin("configs --alter --user dave --add-config producer_byte_rate=5000")
    s.admin("acls --add --allow-principal User:dave --topic dave --resource-pattern-type prefixed")
    dave = s.caller("dave:x")
    until("dave has his rights", lambda: dave.ksql(
        "CREATE STREAM dave (n INT) WITH (kafka_topic='dave', partitions=1, value_format='AVRO');"), ignore=AssertionError)
    [created] = dave.ksql("INSERT INTO dave VALUES (1);"
                          "CREATE STREAM dave2 WITH (kafka_topic='dave2') AS SELECT LPAD('x', 900000, 'x') AS text FROM dave;")
    name = created["commandStatus"]["queryId"]
    until("the query has written its result, and waits", lambda: "producer_byte_rate" in str(dave.query_state(name)["queryErrors"]))
    assert dave.query_state(name)["recordsWritten"] == 1
    for sql in ("INSERT INTO dave VALUES (2);", "CREATE TYPE dave AS INT;"):
        assert "producer_byte_rate" in dave.call("/ksql", {"ksql": sql}).json["message"]
    assert "producer_byte_rate" in dave.call("/inserts-stream", '{"target": "dave"}\n{"n": 2}\n').text
    accounts = {row["user"]: row for row in json.loads(s.admin("accounts --json").stdout)}
    assert accounts["dave"]["schemaBytes"] and accounts["dave"]["metadataBytes"] and not accounts["sql"]["schemaBytes"]
    s.bob.ksql("CREATE STREAM bob_paid (n INT) WITH (kafka_topic='bob_paid', partitions=1, value_format='JSON'); INSERT INTO bob_paid VALUES (1);")
    dave.ksql(f"TERMINATE {name};")


@pytest.mark.soak
def test_a_callers_quotas_slow_its_scans_and_its_new_topics(s):
    """The scan has 3 MB, of which the quota allows 1 MB in ten seconds. The first topic uses up the mutations of several minutes."""
    s.admin("configs --alter --user erin --add-config SCRAM-SHA-512=[password=x]")
    s.admin("configs --alter --user erin --add-config consumer_byte_rate=100000,controller_mutation_rate=0.1")
    s.admin("acls --add --allow-principal User:erin --topic erin --resource-pattern-type prefixed")
    erin, create = s.caller("erin:x"), "CREATE STREAM {0} (text STRING) WITH (kafka_topic='{0}', partitions=30, value_format='JSON');"
    until("erin has her rights", lambda: erin.ksql(create.format("erin")), ignore=AssertionError)
    erin.ksql("INSERT INTO erin VALUES " + ", ".join(["(LPAD('x', 100000, 'x'))"] * 30) + ";")
    began = time.monotonic()
    assert erin.rows("SELECT SUM(LEN(text)) FROM erin;") == [[3_000_000]] and time.monotonic() - began > 9
    assert "quota" in erin.call("/ksql", {"ksql": create.format("erin2")}).json["message"]
    s.bob.ksql(create.format("bob_free"))


def test_one_users_push_queries_leave_room_for_others(s, table):
    sql = f"SELECT * FROM {table} EMIT CHANGES"
    curls = [s.alice.push(sql) for _ in range(16)]
    assert s.alice.call("/query", {"ksql": sql}).code == 40003
    (s.directory / "slow").write_text(f'{{"target": "{table}"}}' + "\n" * 200_000)
    assert '"error_code":40003' in s.alice.call("/inserts-stream", None, "--data-binary", f"@{s.directory}/slow", "--limit-rate", "100k").text
    assert s.alice.rows(f"SELECT * FROM {table}") == s.boss.rows(f"{sql} LIMIT 1") == [[1, 1]]
    for curl in curls:
        curl.kill()
    until("her places are free", lambda: s.alice.rows(f"{sql} LIMIT 1"), ignore=AssertionError)


def test_it_allows_nothing_while_others_could_write_its_catalog(s):
    grant = "--allow-principal User:bob --operation Write --topic *"
    s.admin(f"acls --add {grant}")
    assert "User:bob may WRITE" in s.node.weir("sql server --port 0", *s.login("sql"), code=78).stderr
    s.server.wait_for_output("User:bob may WRITE")
    assert s.alice.call("/ksql", {"ksql": "SHOW TYPES;"}).status == s.caller().call("/healthcheck").status == 503
    s.admin(f"acls --remove --force {grant}")
    until("it works again", lambda: s.alice.call("/ksql", {"ksql": "SHOW TYPES;"}).status == 200)


def test_it_doesnt_start_unless_it_can_read_the_acls(s):
    assert "--operation DescribeConfigs" in s.node.weir("sql server --port 0", *s.login("bob"), code=78).stderr


def test_no_password_crosses_a_network_unencrypted(s):
    assert "--tls-config" in s.node.weir("sql server --port 0 --host 0.0.0.0", *s.login("sql"), code=2).stderr
    for url in ("http://192.0.2.1:8088", "http://127.0.0.1.example", "http://localhost:1@example"):
        assert "https" in s.node.weir("sql", "--server", url, *s.login("alice"), code=2).stderr


def test_the_command_logs_in_with_its_settings(s, table):
    command = "sql --csv", "--server", s.server.url, f"SELECT hidden FROM {table}"
    assert s.node.weir(*command, *s.login("alice")).stdout.split() == ["HIDDEN", "1"]
    assert "no ACL lets User:bob" in s.node.weir(*command, *s.login("bob"), code=1).stderr
    assert "password is wrong" in s.node.weir(*command, *s.login("nobody"), code=1).stderr
