"""The server of `weir ui`, over HTTP. tools/ui/README.md describes its requests."""
import http.client
import json
import os
import signal
import socket
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlencode

import pytest

from harness import clients
from harness.cluster import Cluster
from harness.node import BROKER, COMBINED, Node, weir
from harness.ports import free_port
from harness.process import pause
from harness.wait import LIMIT, until
from sql.support import NUMBERS, Ui

MANY_ROWS = f"SELECT i, LPAD('', 10000, '0') FROM {NUMBERS} n"
COMMANDS_MAX, CONNS_MAX = 32, 128


class Server(Ui):
    def __init__(self, node, *flags):
        super().__init__(node.dir.parent, node, *flags)

    def request(self, path, body="", method="POST", **headers):
        connection = http.client.HTTPConnection(*self.address, timeout=LIMIT)
        connection.request(method, path, body.encode(), {"Authorization": f"Bearer {self.secret}", **headers})
        return connection.getresponse()

    def call(self, name, body="", code=0, **parameters):
        """The JSON lines of a command, which must exit with `code`."""
        response = self.request(f"/api/{name}?{urlencode(parameters)}", body)
        assert response.status == 200, response.read()
        *lines, end = [json.loads(line) for line in response if line.strip()]
        assert end["exit"] == code, (lines, end)
        return lines

    def rows(self, sql):
        return [event["row"] for event in self.call("sql", sql) if "row" in event]

    def error(self, sql):
        return self.call("sql", sql, code=1)[-1]["error"]

    def children(self):
        return [int(pid) for file in Path(f"/proc/{self.pid}/task").glob("*/children") for pid in file.read_text().split()]


def next_event(response, name):
    return next(event for event in map(json.loads, response) if name in event)


def has_ended(pid):
    try:
        return "zombie" in Path(f"/proc/{pid}/status").read_text()
    except OSError:
        return True


@pytest.fixture
def ui(node):
    """A server for a node whose topic `a.b` has three records. It must stop cleanly after the test, unless the test has ended it."""
    clients.create_topic(node, "a.b")
    node.weir("produce", "--topic", "a.b", input="1\n2\n3\n")
    server = Server(node)
    yield server
    if server.popen:
        server.stop()


# ---- the start ----

def test_the_start_reports_an_unreachable_cluster_and_a_port_in_use(node):
    nobody = f"127.0.0.1:{free_port()}"
    done = weir("ui", "--bootstrap-server", nobody, code=1)
    assert nobody in done.stderr and not done.stdout
    assert "--port" in node.weir("ui", "--port", node.port, code=1).stderr


def test_a_restart_on_the_same_port_has_a_new_secret(node):
    port = free_port()
    first = Server(node, "--port", port)
    first.call("topics")
    first.stop(signal.SIGINT)
    assert Server(node, "--port", port).request("/api/topics").status == 200
    assert first.request("/api/topics").status == 403


def test_commands_log_in_with_the_command_config(tmp_path):
    node = Node(tmp_path / "node", flags=["--secure"]).start()
    login = ["--command-config", node.data / "client.properties"]
    node.weir("topics --create --topic t", *login)
    ui = Server(node, *login)
    assert len(ui.call("topics", topic="t")[0]) == 1
    assert ui.rows("SELECT count(*) FROM t") == [[0]]


# ---- access ----

def test_only_the_owner_of_the_secret_is_served(ui):
    for headers in ({"Authorization": ""}, {"Host": "evil.example"}, {"Origin": "http://127.0.0.1:1"}):
        assert ui.request("/api/topics", **headers).status == 403
    assert ui.request("/api/topics", Host="localhost:1", Origin="http://localhost:1").status == 200  # an ssh tunnel
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.2", ui.address[1]))


def test_a_server_on_all_addresses_takes_any_name_but_only_its_secret_and_its_own_origin(node):
    ui = Server(node, "--host", "0.0.0.0")
    ui.address = ("127.0.0.2", ui.address[1])
    for host in ("localhost:1", "desk.example:1"):  # a container's port, published under another number
        own = {"Host": host, "Origin": f"http://{host}"}
        assert ui.request("/api/server", **own).status == 200
        for wrong in ({"Authorization": ""}, {"Origin": "http://evil.example:1"}):
            assert ui.request("/api/server", **own | wrong).status == 403


def test_every_response_forbids_foreign_code_frames_and_caching(ui):
    for method, path, status in (("GET", "/", 200), ("POST", "/api/groups", 200), ("OPTIONS", "/api/sql", 405)):
        response = ui.request(path, method=method)
        policy = response.headers["Content-Security-Policy"]
        assert response.status == status and ui.secret.encode() not in response.read()
        assert "default-src 'none'" in policy and "frame-ancestors 'none'" in policy and "unsafe" not in policy
        assert (response.headers["X-Content-Type-Options"], response.headers["Cache-Control"]) == ("nosniff", "no-store")


def test_read_only_changes_nothing(node):
    clients.create_topic(node, "t")
    ui = Server(node, "--read-only")
    assert json.load(ui.request("/api/server")) == {"cluster": node.bootstrap, "readOnly": True}
    assert ui.request("/api/reset?group=g", "t,0,0").status == 403
    for sql in ("SELECT 1; INSERT INTO t (ROWVAL) VALUES ('x')", "CREATE STREAM copy AS SELECT ROWVALUE_TEXT FROM t",
                "CREATE STREAM fresh (id INTEGER) WITH (partitions=1)"):
        assert "read-only" in ui.error(sql)["message"]
    assert ui.rows("SELECT count(*) FROM t") == [[0]] and list(clients.topics(node)) == ["t"]


def test_sql_touches_no_file(ui, tmp_path):
    path = tmp_path / "stolen"
    path.write_text("SELECT 1")
    for sql in (f"RUN SCRIPT '{path}'", f"ATTACH '{path}' AS a", f"SELECT readfile('{path}')", f"SELECT load_extension('{path}')"):
        assert str(path) not in ui.error(sql)["message"]  # an error about the file would name it


def test_the_process_list_shows_neither_sql_nor_the_secret(ui):
    with ui.request("/api/sql", "SELECT 'private words' FROM a.b EMIT CHANGES") as response:
        next_event(response, "row")
        [child] = ui.children()
        shown = b"".join(Path(f"/proc/{pid}/{name}").read_bytes() for pid in (ui.pid, child) for name in ("cmdline", "environ"))
    assert b"--events" in shown and b"private words" not in shown and ui.secret.encode() not in shown


# ---- commands ----

def test_a_name_selects_only_its_topic(node, ui):
    clients.create_topic(node, "a-b")
    assert len(ui.call("topics")[0]) == 2
    assert len(ui.call("topics", topic="a.b")[0]) == len(ui.call("configs", topic="a.b")[0]) == 1
    assert ui.call("offsets", topic="a.b", time="latest") == [[{"topic": "a.b", "partition": 0, "offset": 3}]]
    end = json.load(ui.request("/api/topics?topic=--help"))
    assert end["exit"] == 1 and "no topic" in end["stderr"]


def test_a_reset_commits_the_previewed_offsets(node, ui):
    group = '--all-groups, "$(x)" é'
    [preview] = ui.call("reset-preview", group=group, topic="a.b", **{"to-latest": ""})
    assert ui.call("groups") == [[]]
    node.weir("produce", "--topic", "a.b", input="4\n")
    assert ui.call("reset", "".join("{topic},{partition},{newOffset}\n".format(**row) for row in preview), group=group) == [preview]
    [[described]] = ui.call("consumer-groups", group=group)
    assert [(p["currentOffset"], p["lag"]) for p in described["partitions"]] == [(3, 1)]


@pytest.mark.asan
def test_values_arrive_without_loss(ui):
    values = {"9007199254740991": 2**53 - 1, "-9007199254740993": {"integer": "-9007199254740993"}, "1e-1 + 2e-1": 0.1 + 0.2,
              "0.10 + 0.2": "0.30", "TO_BYTES('ff00', 'hex')": {"hex": "ff00"}, "TO_BYTES('', 'hex')": {"hex": ""}, "''": "",
              "CAST(NULL AS INT)": None, "CHR(10) + CHR(0) + 'é'": "\n\0é", "ARRAY[1]": "[1]"}
    assert ui.rows(f"SELECT {', '.join(values)}") == [list(values.values())]


def test_an_error_has_its_place_in_bytes(ui):
    sql = "SELECT 'é'; SELECT wrong FROM a.b"
    error = ui.error(sql)
    assert sql.encode()[error["start"]:][:error["length"]] == b"wrong"


def test_rows_arrive_while_the_query_runs(ui):
    with ui.request("/api/sql", "SELECT ROWVALUE_TEXT AS v, COUNT(*) FROM a.b WHERE ROWVALUE_TEXT = '1' GROUP BY ROWVALUE_TEXT EMIT CHANGES") as response:
        columns = next_event(response, "begin")["begin"]["columns"]
        assert [(column["type"], column["isKey"]) for column in columns] == [("STRING", True), ("BIGINT", False)]
        first = next_event(response, "row")
        ui.call("sql", "INSERT INTO a.b (ROWVAL) VALUES ('1')")
        assert next_event(response, "row") == {"row": ["1", 2], "group": first["group"], "isDeleted": False}


@pytest.mark.asan
@pytest.mark.parametrize("sql", ["SELECT ROWVALUE_TEXT FROM a.b EMIT CHANGES", MANY_ROWS], ids=["idle", "busy"])
@pytest.mark.parametrize("cause", ["close", "stop", "kill"])
def test_a_command_ends_with_its_connection_or_its_server(ui, sql, cause):
    response = ui.request("/api/sql", sql)
    next_event(response, "row")
    [child] = ui.children()
    {"close": response.close, "stop": ui.stop, "kill": ui.kill}[cause]()
    until("the command has ended", lambda: has_ended(child))


@pytest.mark.soak
def test_a_command_that_hangs_is_killed(ui):
    with ui.request("/api/sql", MANY_ROWS) as response:
        next_event(response, "row")
        pause(ui.children()[0])
    until("the command has ended", lambda: not ui.children())


def test_the_last_line_reports_a_killed_command(ui):
    response = ui.request("/api/sql", MANY_ROWS)
    next_event(response, "row")
    os.kill(ui.children()[0], signal.SIGKILL)
    assert json.loads(response.readlines()[-1])["exit"] == 128 + signal.SIGKILL


# ---- workers ----

REFRESHED = ("status", "top-clients", "events", "consumer-groups")  # the commands of the overview


@pytest.mark.asan
def test_refreshing_starts_no_process_and_opens_no_connection(ui):
    def sockets():
        return {link for fd in Path(f"/proc/{worker}/fd").iterdir() if (link := str(fd.readlink())).startswith("socket:")}

    for name in REFRESHED:
        ui.call(name)
    [worker] = ui.children()
    before = sockets()
    for name in 5 * REFRESHED:
        ui.call(name)
    assert ui.children() == [worker] and sockets() == before
    ui.stop()
    assert has_ended(worker)


@pytest.mark.asan
def test_a_worker_that_fails_or_is_killed_is_replaced(ui):
    ui.call("topics")
    ui.call("topics", topic="missing", code=1)
    assert ui.children() == [] and len(ui.call("topics")[0]) == 1
    os.kill(ui.children()[0], signal.SIGKILL)
    until("the worker has ended", lambda: not ui.children())
    assert len(ui.call("topics")[0]) == 1


@pytest.mark.asan
def test_a_worker_that_hangs_holds_up_no_other_request(ui):
    ui.call("topics")
    [worker] = ui.children()
    pause(worker)
    with ui.request("/api/topics") as held:
        assert len(ui.call("topics")[0]) == 1
        os.kill(worker, signal.SIGCONT)
        assert json.loads(held.readlines()[-1])["exit"] == 0


def test_a_worker_finds_a_broker_at_its_new_address(tmp_path):
    def brokers():
        return ui.call("top-clients")[0]["brokers"]

    cluster = Cluster(tmp_path, (COMBINED, BROKER)).start()
    ui, moved = Server(cluster.node(1)), cluster.node(2)
    until("both brokers respond", lambda: brokers() == 2)
    workers = ui.children()
    moved.stop()
    moved.port = free_port()
    moved.start()
    until("both brokers respond again", lambda: brokers() == 2)
    assert ui.children() == workers


@pytest.mark.soak
def test_an_idle_worker_ends(ui):
    ui.call("topics")
    until("the worker has ended", lambda: not ui.children(), seconds=60 + LIMIT)


# ---- limits ----

def test_a_slow_reader_holds_up_only_its_own_query(ui):
    with ui.request("/api/sql", MANY_ROWS) as response:
        next_event(response, "row")
        until("the query waits", lambda: "sleeping" in Path(f"/proc/{ui.children()[0]}/status").read_text())
        assert ui.rows("SELECT count(*) FROM a.b") == [[3]]
        assert [next_event(response, "row")["row"][0] for _ in range(1000)] == list(range(2, 1002))


@pytest.mark.asan
def test_the_size_of_a_request_is_limited(ui):
    assert ui.rows(f"SELECT LEN('{'x' * 3_000_000}')") == [[3_000_000]]
    assert ui.request("/api/sql", " " * (17 << 20)).status == 413
    assert ui.request("/api/sql", Cookie="x" * 200_000).status == 400


def test_the_number_of_commands_is_limited(ui):
    """A command counts while its body is still arriving."""
    head = f"POST /api/sql HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {ui.secret}\r\nContent-Length: 9\r\n\r\n"
    with ExitStack() as sockets:
        for _ in range(2 * COMMANDS_MAX):
            sockets.enter_context(socket.create_connection(ui.address)).sendall(head.encode())
        until("a command is refused", lambda: ui.request("/api/topics").status == 503)
    until("a command runs again", lambda: ui.request("/api/topics").status == 200)


@pytest.mark.asan
def test_strangers_neither_lock_the_owner_out_nor_end_a_query(ui):
    with ui.request("/api/sql", "SELECT ROWVALUE_TEXT FROM a.b WHERE ROWOFFSET >= 2 EMIT CHANGES") as response, ExitStack() as sockets:
        next_event(response, "row")
        before = ui.open_files()
        for sent in (b"", b"GET / HT", b"POST /api/sql HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n") * CONNS_MAX:
            sockets.enter_context(socket.create_connection(ui.address)).sendall(sent)
        ui.call("sql", "INSERT INTO a.b (ROWVAL) VALUES ('4')")
        assert next_event(response, "row")["row"] == ["4"]
        assert ui.open_files() <= before + 1.5 * CONNS_MAX
