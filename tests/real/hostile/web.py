"""The schema registry's port and a SQL server, as the users of test_neighbour.py call them."""
import base64
import http.client
import json
import re
from contextlib import closing

from harness.wait import LIMIT
from real.hostile.tenant import ask
from real.messages import Client
from real.sweep_world import CLUSTER_RESOURCE, GROUP, PREFIXED, TOPIC, TRANSACTIONAL_ID, acl
from sql.rest import EARLIEST, Server

DESCRIBE, DESCRIBE_CONFIGS = 8, 10
SERVER_LOGIN = """security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="sql" password="sql";"""


def start_sql_server(cluster):
    """Its user has the rights that docs/security.md names."""
    admins = [Client(node.bootstrap, "admin") for node in cluster.nodes]
    ask(admins, "CreateAcls", 1, Creations=[
        *(acl(CLUSTER_RESOURCE, "kafka-cluster", "sql", operation) for operation in (DESCRIBE, DESCRIBE_CONFIGS)),
        *(acl(kind, "_weir-sql-", "sql", pattern=PREFIXED) for kind in (GROUP, TRANSACTIONAL_ID)), acl(TOPIC, "*", "sql")])
    for node in cluster.nodes:
        ask([Client(node.bootstrap, "sql")], "DescribeAcls", 1, ResourceTypeFilter=1, PatternTypeFilter=1, Operation=1, PermissionType=1)
    (login := cluster.dir / "sql.properties").write_text(SERVER_LOGIN)
    return Server(cluster.dir / "sql", cluster, "-c", login)


def avro(doc=""):
    return {"schema": json.dumps({"type": "record", "name": "R", "doc": doc, "fields": [{"name": "n", "type": "int"}]})}


class WebUser:
    def __init__(self, user, node, server):
        self.registry, self.sql = int(re.search(r"schema.registry.listener=\S+:(\d+)", " ".join(node.settings))[1]), server.port
        self.headers = {"Authorization": "Basic " + base64.b64encode(f"{user}:{user}".encode()).decode()}

    def send(self, port, path, body=None, **headers):
        """Returns the connection, and doesn't wait for the response."""
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=LIMIT)
        connection.request("POST" if body or headers else "GET", path, body and json.dumps(body), {**self.headers, **headers})
        return connection

    def call(self, port, path, body=None):
        with closing(self.send(port, path, body)) as connection:
            response = connection.getresponse()
            return response.status, response.read().decode()

    def get(self, port, path, body=None):
        status, text = self.call(port, path, body)
        assert status == 200, text
        return text

    def refusal(self, statement):
        """Returns None if the statement succeeds."""
        status, text = self.call(self.sql, "/ksql", {"ksql": statement})
        return None if status == 200 else json.loads(text)["message"]

    def send_query(self, sql):
        return self.send(self.sql, "/query-stream", {"sql": sql, "properties": EARLIEST})

    def rows(self, sql):
        return [json.loads(line) for line in self.get(self.sql, "/query-stream", {"sql": sql, "properties": EARLIEST}).splitlines()[1:]]
