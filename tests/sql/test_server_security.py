"""`weir sql server` on a cluster with logins and ACLs. Its own user has only the rights that docs/security.md names."""
import re
import time
from pathlib import Path

import pytest

from harness.certificates import Authority
from harness.node import Node
from harness.wait import until
from sql.rest import Caller, Server


class Secured:
    """A node and a server with TLS. alice and bob may do everything with the topics that begin with their names."""

    def __init__(self, directory):
        self.directory, self.authority = directory, Authority(directory / "ca")
        self.node = Node(directory / "node", flags=["--secure"]).start()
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
                f"ALTER TABLE {table} ADD COLUMN x INT", f"CREATE STREAM x WITH (kafka_topic='{table}', value_format='JSON')",
                f"CREATE TABLE x WITH (kafka_topic='bob_x') AS SELECT * FROM {table}", "CREATE STREAM x AS SELECT * FROM bob",
                f"CREATE STREAM x WITH (kafka_topic='{table}') AS SELECT * FROM bob", f"INSERT INTO bob SELECT hidden AS n FROM {table}"):
        assert s.bob.call("/ksql", {"ksql": sql}).code == 40301, sql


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


def test_one_users_push_queries_leave_room_for_others(s, table):
    sql = f"SELECT * FROM {table} EMIT CHANGES"
    curls = [s.alice.push(sql) for _ in range(16)]
    assert s.alice.call("/query", {"ksql": sql}).code == 40003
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
