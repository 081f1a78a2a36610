"""A node and a SQL server with two tenants, bob and eve, for test_two_tenants.py.

Everything that isn't eve's has a marker: bob's names, records and schemas have words that begin with `secret`, and the names of
sweep_world.py count too. Each request comes from an address of its own. So the address tells which audit lines belong to the request, and
the rate limit for refusals drops no line."""
import base64
import http.client
import itertools
import json
import re
import socket
from typing import NamedTuple

from harness import ROOT, wire
from harness.ports import free_port
from harness.wait import LIMIT, until
from real import messages
from real.sweep_world import GROUP, PREFIXED, TOPIC, TRANSACTIONAL_ID, USERS, World, acl, new_cluster
from sql.rest import EARLIEST, Server

MARKER = re.compile(rb"secret_[a-z]+|swept|spare|group-\d|transaction-\d|streams-\d|member-\d|absent-\d|other-\d|m{20}", re.I)
PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="{0}" password="{0}"'
BOBS_TOPIC, BOBS_GROUP = "bob.secret_topic", "bob.secret_group"
BOBS_SCHEMA = {"type": "record", "name": "secret_type", "fields": [
    {"name": "secret_field", "type": "long"}, {"name": "stage", "type": {"type": "enum", "name": "Stage", "symbols": ["secret_symbol"]}}]}
addresses = (f"127.1.{i // 250}.{i % 250 + 1}" for i in itertools.count())


def markers(data):
    return {found.lower().decode() for found in MARKER.findall(data if isinstance(data, bytes) else data.encode())}


def table(path, pattern):
    """The rows of a table in the product's source."""
    rows = re.findall(pattern, (ROOT / path).read_text(), re.M)
    assert rows, f"{path} has no such table"
    return rows


class Exchange(NamedTuple):
    what: str
    user: str
    address: str
    sent: bytes
    received: bytes
    status: int = 0  # of HTTP

    def leaks(self):
        """The markers that the response has, and doesn't merely repeat from the request."""
        return markers(self.received) - markers(self.sent)


class KafkaClient(messages.Client):
    def __init__(self, address, user):
        host, port = address.split(":")
        self.source = next(addresses)
        self.sock = socket.create_connection((host, int(port)), LIMIT, (self.source, 0))
        self.call("SaslHandshake", 1, Mechanism="PLAIN")
        assert not messages.errors(self.call("SaslAuthenticate", 1, AuthBytes=f"\0{user}\0{user}"))


class Tenants:
    def __init__(self, directory):
        self.directory, self.node = directory, new_cluster(directory, 1).nodes[0]
        passwords = "".join(f' user_{user}="{user}"' for user in (*USERS, "bob", "eve"))
        self.node.settings += [f"sasl.jaas.config={PLAIN.format('admin')}{passwords};", "metrics.security.protocol=SASL_PLAINTEXT"]
        self.world = World([self.node.start()])
        self.registry_port, self.metrics_port = (self.port_of(name) for name in ("schema.registry.listener", "metrics.listener"))
        self.world.do("CreateAcls", 1, Creations=[
            *(acl(kind, prefix, user, pattern=PREFIXED) for kind in (TOPIC, GROUP, TRANSACTIONAL_ID)
              for user, prefix in (("bob", "bob."), ("eve", "eve."), ("sql", "_weir-sql-"))), acl(TOPIC, "*", "sql")])
        self.node.weir("acls --add --allow-principal User:sql --cluster --operation Describe --operation DescribeConfigs", *self.login("admin"))
        self.eves_topic_id = self.world.create_topic("eve.topic", 1)
        self.server = Server(directory / "sql", self.node, *self.login("sql"), "--port", free_port())
        self.plant_markers()

    def stop(self):
        self.server.stop()
        self.node.stop()

    def restart_server(self):
        self.server.stop()
        self.server.start().wait_for_output('"url"')

    def port_of(self, setting):
        return next(int(line.rpartition(":")[2]) for line in self.node.settings if line.startswith(setting + "="))

    def login(self, user):
        path = self.directory / f"{user}.properties"
        path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN.format(user)};\n")
        return "--command-config", path

    def plant_markers(self):
        self.world.produce("swept", [0], wire.batch(wire.record(0, b"secret_record")))
        registered = self.succeed(lambda: self.registry("bob", "POST", f"/subjects/{BOBS_TOPIC}-value/versions", {"schema": json.dumps(BOBS_SCHEMA)}))
        self.schema_id, self.schema_guid = registered["id"], registered["guid"]
        self.succeed(lambda: self.sql("bob", f"CREATE TABLE secret_table (k STRING PRIMARY KEY) WITH (KAFKA_TOPIC='{BOBS_TOPIC}', "
                                             "VALUE_FORMAT='AVRO', PARTITIONS=1);"))
        self.query_id = self.succeed(lambda: self.sql(
            "bob", "INSERT INTO secret_table VALUES ('secret_key', 1, 'secret_symbol'); CREATE TYPE secret_alias AS STRUCT<secret_member INT>;"
                   "CREATE TABLE secret_sink WITH (KAFKA_TOPIC='bob.secret_results') AS SELECT k, 'secret_literal' AS secret_column "
                   "FROM secret_table;"))[-1]["commandStatus"]["queryId"]
        self.world.do("OffsetCommit", 2, GroupId=BOBS_GROUP, Topics=[dict(Name=BOBS_TOPIC, Partitions=[dict(CommittedMetadata="secret_note")])])
        until("bob's query runs, and his table has a copy",
              lambda: b"secret_literal" in self.sql("bob", "SELECT * FROM secret_sink WHERE k = 'secret_key';", "/query").received)
        self.succeed(lambda: self.sql("eve", "CREATE STREAM own (k STRING KEY, v BYTES) WITH (KAFKA_TOPIC='eve.topic', VALUE_FORMAT='KAFKA');"))

    def succeed(self, request):
        """Repeats an HTTP request until a new ACL or a coordinator is ready, and returns the response's JSON."""
        def attempt():
            done = request()
            assert done.status == 200, done
            return done
        return json.loads(until("the request succeeds", attempt, ignore=AssertionError).received)

    # ---- requests ----

    def kafka(self, user, listener, api, version, values):
        """`received` is empty if the node closes the connection."""
        sent = messages.frame(api, version, values)
        with KafkaClient(self.node.controller_address if listener == "controller" else self.node.bootstrap, user) as client:
            try:
                received = client.exchange(sent)
            except ConnectionError:
                received = b""
        return Exchange(f"{api} v{version} at the {listener}", user, client.source, sent, received)

    def http(self, port, user, method, path, body=None, password=None, **headers):
        source, sent = next(addresses), body if isinstance(body, str | None) else json.dumps(body)
        basic = base64.b64encode(f"{user}:{password or user}".encode()).decode()
        connection = http.client.HTTPConnection("127.0.0.1", port, LIMIT, (source, 0))
        try:
            connection.request(method, path, sent, {"Content-Type": "application/json", "Authorization": f"Basic {basic}", **headers})
            response = connection.getresponse()
            return Exchange(f"{method} {path} {sent or ''}", user, source, f"{path} {sent}".encode(), response.read(), response.status)
        finally:
            connection.close()

    def registry(self, user, *request, **headers):
        return self.http(self.registry_port, user, *request, **headers)

    def sql(self, user, text, path="/ksql"):
        return self.http(self.server.port, user, "POST", path, {"ksql": text, "streamsProperties": EARLIEST})

    # ---- verdicts ----

    def check_audited(self, process, verbs, exchanges):
        """Waits until the process has logged a line with one of the verbs, the user and the address for each exchange."""
        def all_are_logged():
            logged = set(re.findall(rf"\[audit\] (?:{verbs}): User:(\S+) from ([\d.]+): ", process.output()))
            missing = sorted({x.what for x in exchanges if (x.user, x.address) not in logged})
            assert not missing, f"no line with {verbs} for {missing}"
            return True
        until("the audit log has the lines", all_are_logged, ignore=AssertionError)


def check_no_leaks(exchanges, allowed=()):
    leaks = {x.what: x.leaks() - set(allowed) for x in exchanges if x.leaks() - set(allowed)}
    assert not leaks, f"eve sees {leaks}"
