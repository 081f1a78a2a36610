"""What ksqlDB's clients need of `weir sql server`: HTTP/2, /inserts-stream and /is_valid_property. tests/unit/net/test_http2.c has the
limits of HTTP/2."""
import http.client
import json
import socket
from pathlib import Path

import pytest

from clients.toolchain import node_project
from harness.cache import pypi_environment
from harness.process import run
from harness.wait import LIMIT, until
from sql.rest import Caller, Server, insert

PYPI = ["ksqldb==1.0.1", "httpx==0.29.0", "h2==4.4.1"]


@pytest.fixture(scope="module")
def server(broker, tmp_path_factory):
    server = Server(tmp_path_factory.mktemp("server"), broker)
    yield server
    server.stop()


@pytest.fixture
def api(server):
    return Caller(server)


def declare(api, topic, columns="k STRING KEY, n INT", kind="STREAM"):
    api.ksql(f"CREATE {kind} {topic} ({columns}) WITH (kafka_topic='{topic}', partitions=1, value_format='JSON');")


class OpenInserts:
    """A request to /inserts-stream whose body goes on."""

    def __init__(self, server, target):
        self.connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=LIMIT)
        self.connection.putrequest("POST", "/inserts-stream")
        self.connection.putheader("Transfer-Encoding", "chunked")
        self.connection.endheaders()
        self.socket = self.connection.sock.dup()
        self.send(json.dumps({"target": target}) + "\n")
        self.response = self.connection.getresponse()  # Java's client sends no row before it has this head

    def send(self, text):
        self.socket.sendall(f"{len(text):x}\r\n{text}\r\n".encode())

    def acknowledgement(self):
        return json.loads(self.response.readline())

    def close(self):
        self.response.close()
        self.socket.close()


class DeafClient:
    """A client of HTTP/2 whose window is 0, so that it gets only the heads of its responses."""
    DATA, HEADERS, RESET, SETTINGS, WINDOW = 0, 1, 3, 4, 8
    END_STREAM, END_HEADERS = 1, 4

    def __init__(self, server):
        self.socket = socket.create_connection(("127.0.0.1", server.port), timeout=LIMIT)
        self.input, self.stream = self.socket.makefile("rb"), -1
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + self.frame(self.SETTINGS, 0, 0, bytes([0, 4, 0, 0, 0, 0])))

    @staticmethod
    def frame(kind, flags, stream, payload):
        return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload

    def receive(self):
        """Returns the kind, the flags and the payload of the next frame."""
        head = self.input.read(9)
        payload = self.input.read(int.from_bytes(head[:3]))
        assert head[3] != self.RESET, payload
        if head[3] == self.SETTINGS and payload:
            self.socket.sendall(self.frame(self.SETTINGS, 1, 0, b""))
        return head[3], head[4], payload

    def send(self, text, flags=0):
        """Ignores the server's window, as ksqlDB's client for Java does."""
        self.socket.sendall(self.frame(self.DATA, flags, self.stream, text.encode()))

    def is_ok(self, path, body, flags=END_STREAM):
        """Posts the body, and waits for the head of the response."""
        self.stream += 2
        fields = {":method": "POST", ":scheme": "http", ":authority": "localhost", ":path": path}
        block = "".join(f"\0{chr(len(name))}{name}{chr(len(value))}{value}" for name, value in fields.items())
        self.socket.sendall(self.frame(self.HEADERS, self.END_HEADERS, self.stream, block.encode()))
        self.send(json.dumps(body) + "\n", flags)
        while True:
            kind, _, payload = self.receive()
            if kind == self.HEADERS:
                return payload[0] == 0x88  # the status 200, in the static table of HPACK

    def read_lines(self):
        """Opens the window at last, and reads the response to its end."""
        self.socket.sendall(b"".join(self.frame(self.WINDOW, 0, stream, (1 << 30).to_bytes(4)) for stream in (0, self.stream)))
        body = bytearray()
        while True:
            kind, flags, payload = self.receive()
            body += payload if kind == self.DATA else b""
            if kind == self.DATA and flags & self.END_STREAM:
                return [json.loads(line) for line in body.splitlines()]

    def close(self):
        self.input.close()
        self.socket.close()


def test_the_client_of_pypi(server, topic):
    run(pypi_environment("ksqldb", PYPI) / "bin/python", "-", server.url, topic, env={}, input="""if True:
        import asyncio, sys
        from ksqldb import KSQLdbClient
        client, name = KSQLdbClient(sys.argv[1]), sys.argv[2]
        client.ksql(f"CREATE TABLE {name} (k INT PRIMARY KEY, n INT) WITH (kafka_topic='{name}', partitions=1, value_format='JSON');")
        client.ksql(f"INSERT INTO {name} VALUES (1, 10), (2, 20);")
        assert client.get_properties()
        assert client.query_sync(f"SELECT * FROM {name} WHERE k = 2;", timeout=120)[1:] == [[2, 20]]

        async def push():
            rows = client.query_async(f"SELECT n FROM {name} EMIT CHANGES;", {"auto.offset.reset": "earliest"}, timeout=120)
            header = await anext(rows)
            assert [await anext(rows), await anext(rows)] == [[10], [20]]
            client.ksql(f"INSERT INTO {name} VALUES (3, 30);")
            assert await anext(rows) == [30]
            assert client.close_query(header["queryId"]) and [row async for row in rows] == []

        asyncio.run(push())""")


def test_the_client_of_npm(server, topic):
    run("node", node_project("ksqldb-client", Path(__file__).parent / "node") / "queries.js", str(server.port), topic)


@pytest.mark.parametrize("way", ["--http2-prior-knowledge", "--http2"])
def test_a_long_request_and_a_long_response_with_and_without_an_upgrade(api, way, tmp_path):
    """Both are longer than the first windows of HTTP/2."""
    (tmp_path / "body").write_text(json.dumps({"sql": "SELECT EXPLODE(GENERATE_SERIES(1, 10000)), LPAD('', 200, 'x');" + " " * 200_000}))
    *lines, version = run(*api.command("/query-stream", f"@{tmp_path}/body", way, "-w", "%{http_version}")).stdout.split("\n")
    assert version == "2" and [json.loads(line) for line in lines[1:]] == [[n, "x" * 200] for n in range(1, 10001)]


def test_a_push_query_keeps_its_place_until_its_client_has_the_response(server, api, topic):
    """Otherwise one caller could fill all connections with responses that it never reads, and lock the others out."""
    declare(api, topic)
    query, client = {"sql": f"SELECT * FROM {topic} EMIT CHANGES LIMIT 0;"}, DeafClient(server)
    assert [client.is_ok("/query-stream", query) for _ in range(66)] == [True] * 64 + [False] * 2
    client.close()
    until("the places are free again", lambda: api.call("/query-stream", query).status == 200)


def test_more_rows_than_a_window_holds_are_each_acknowledged_and_written(api, topic):
    declare(api, topic)
    count = 30_000
    acknowledged = insert(api, topic, [{"k": "x" * 200, "n": n} for n in range(count)], "--http2-prior-knowledge").json
    assert acknowledged == [{"status": "ok", "seq": n} for n in range(count)]
    assert api.rows(f"SELECT COUNT(*) FROM {topic} WHERE n = ROWOFFSET;") == [[count]]


@pytest.mark.parametrize("good", [30_000, 5_000])
def test_a_client_may_send_all_its_rows_before_it_reads(server, api, topic, good):
    """The rows are more than the server and the sockets hold, also those after the wrong one."""
    declare(api, topic)
    client = DeafClient(server)
    assert client.is_ok("/inserts-stream", {"target": topic}, flags=0)
    for n in range(30_001):
        client.send(json.dumps({"n": n if n < good else "wrong"}) + " " * 1000 + "\n")
    *written, failed = client.read_lines()
    client.close()
    assert written == [{"status": "ok", "seq": n} for n in range(good)] and (failed["status"], failed["seq"]) == ("error", good)
    assert api.rows(f"SELECT COUNT(*), SUM(ABS(n - ROWOFFSET)) FROM {topic};") == [[good, 0]]


def test_each_type_is_inserted_as_a_query_prints_it(api, topic):
    declare(api, topic, "k STRING KEY, b BOOLEAN, i INT, l BIGINT, d DOUBLE, e DECIMAL(5, 2), y BYTES, day DATE, t TIME, ts TIMESTAMP, "
                        "a ARRAY<INT>, m MAP<STRING, STRING>, s STRUCT<x INT, `y` STRING>, `low` INT, missing INT")
    row = {"k": "é\n", "B": True, "i": -2**31, "l": 2**63 - 1, "d": 0.1, "e": "123.4", "y": "AP8=", "day": "2024-02-29", "t": "23:59:01",
           "ts": "2024-02-29T01:02:03.456", "a": [1, None], "m": {"Key": "v"}, "s": {"x": 1, "`y`": "z"}, '"low"': 7}
    assert insert(api, f"`{topic.upper()}`", [row]).json == [{"status": "ok", "seq": 0}]
    assert api.rows(f"SELECT * FROM {topic};") == [["é\n", True, -2**31, 2**63 - 1, 0.1, 123.4, "AP8=", "2024-02-29", "23:59:01",
                                                    "2024-02-29T01:02:03.456", [1, None], {"Key": "v"}, {"X": 1, "y": "z"}, 7, None]]


def test_a_value_that_would_lose_digits_is_refused(api, topic):
    """Zeros are no loss, and neither are the digits with which JavaScript prints 2**60."""
    declare(api, topic, "d DOUBLE, day DATE, t TIME, ts TIMESTAMP")
    for row in ({"d": 2**53 + 1}, {"d": str(2**53 + 1)}, {"day": "2024-02-29T10:00"}, {"t": "10:00:00.0005"},
                {"ts": "2024-02-29T01:02:03.456789Z"}):
        assert "exactly" in insert(api, topic, [row]).json[0].get("message", ""), row
    exact = [{"d": 2**60, "day": "2024-02-29T00:00Z", "t": "10:00:00.5000"}, {"d": 1152921504606847000, "ts": "2024-02-29T01:02:03.456000+01:00"}]
    assert [line["status"] for line in insert(api, topic, exact).json] == ["ok", "ok"]


def test_a_wrong_row_ends_the_inserts_after_the_rows_before_it(api, topic):
    declare(api, topic, "k STRING PRIMARY KEY, n INT, e DECIMAL(3, 1), s STRUCT<x INT>", "TABLE")
    wrong = [{"k": "x", "n": 1.5}, {"k": "x", "n": 2**31}, {"k": "x", "n": "1"}, {"k": "x", "e": 0.25}, {"k": 1}, {"n": 1}, {"k": None},
             {"k": "x", "K": "y"}, ["x"], {"k": "x" * 2**20}, {"k": "x", "misspelled": 1}, {"k": "x", "s": {"y": 1}}]
    for n, row in enumerate(wrong):
        ok, failed = insert(api, topic, [{"k": str(n)}, row, {"k": "after"}]).json
        assert (ok["status"], failed["status"], failed["seq"], failed["error_code"]) == ("ok", "error", 1, 40000), row
    assert api.rows(f"SELECT k FROM {topic} ORDER BY k;") == sorted([str(n)] for n in range(len(wrong)))
    assert insert(api, topic, []).json == []
    assert [insert(api, target, []).code for target in ("other", "KSQL_PROCESSING_LOG", None)] == [40001, 40001, 40000]


def test_a_row_is_acknowledged_while_the_body_goes_on(server, api, topic):
    declare(api, topic)
    inserts = OpenInserts(server, topic)
    for n in range(2):
        inserts.send('{"n":')
        inserts.send(f"{n}}}\n")
        assert inserts.acknowledgement() == {"status": "ok", "seq": n}
        assert api.rows(f"SELECT COUNT(*) FROM {topic};") == [[n + 1]]
    api.ksql(f"DROP STREAM {topic};")
    inserts.send("{}\n")
    assert inserts.acknowledgement()["status"] == "error" and inserts.response.read() == b""
    inserts.close()


def test_inserts_share_a_producer_that_follows_its_topic(broker, api, topic):
    declare(api, topic)
    for n in range(5):
        api.ksql(f"INSERT INTO {topic} VALUES ('a', {n});")
        insert(api, topic, [{"k": "a", "n": n}])
    # The server's first report may take the idle producer for good, so the ten inserts may have had two.
    assert len(broker.weir(f"transactions describe-producers --topic {topic} --partition 0").stdout.splitlines()[1:]) <= 2
    api.ksql(f"DROP STREAM {topic} DELETE TOPIC;")
    until("it exists again", lambda: declare(api, topic) is None, ignore=AssertionError)
    api.ksql(f"INSERT INTO {topic} VALUES ('a', 1);")
    broker.weir(f"topics --alter --topic {topic} --partitions 2")
    insert(api, topic, [{"k": str(n)} for n in range(20)])
    assert api.rows(f"SELECT COUNT(*), COUNT_DISTINCT(ROWPARTITION) FROM {topic};") == [[21, 2]]


def test_a_property_is_valid_if_set_takes_it(api):
    for name in ("auto.offset.reset", "ksql.streams.auto.offset.reset", "commit.interval.ms"):
        assert api.call(f"/is_valid_property/{name}") == (200, "true")
    assert api.call("/is_valid_property/bootstrap.servers").code == 40000
