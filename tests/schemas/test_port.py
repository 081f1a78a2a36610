"""The registry's port: when it opens, how it is found, its limits, and its stop."""
import contextlib
import http.client
import itertools
import json
import re
import select
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import wire
from harness.cluster import Cluster
from harness.node import BROKER, CONTROLLER, WEIR, Node
from harness.process import Process, run
from harness.wait import LIMIT, until
from schemas.connections import Client, response_of, schema

pytestmark = pytest.mark.asan

DESCRIBE_CLUSTER = 60
USERS = ["sasl.enabled.mechanisms=PLAIN",
         'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="a" user_bob="b";']
LOGIN = ["schema.registry.security.protocol=SASL_PLAINTEXT", *USERS]
ACLS = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true"]
CONNECTIONS, WAITING, TURNS, TURNS_OF_USER = 128, 32, 8, 2  # of a small_node()


def small_node(directory, settings=(), files=1024):
    node = Node(directory, settings).with_registry()
    node.prefix = ["prlimit", f"--nofile={files}:{files}"]
    return node.start()


def told_urls(node):
    with wire.Connection(node.bootstrap) as connection:
        response = connection.exchange(wire.request(DESCRIBE_CLUSTER, 0, b"\0\0", flexible=True))
    return re.findall("https?://.*", response.decode("latin-1"))


def await_responses(connections, n):
    """Returns the statuses that have arrived, when there are n. It leaves them unread."""
    def readable():
        return select.select([c.sock for c in connections], [], [], 0)[0]
    until(f"{n} responses", lambda: len(readable()) >= n)
    return sorted(int(s.recv(12, socket.MSG_PEEK)[9:]) for s in readable())


# ---- opening and finding it ----

def test_no_registry_opens_unasked(tmp_path):
    """So an upgrade opens no port."""
    node = Node(tmp_path).start()
    assert told_urls(node) == [] and "schema registry" not in node.output()


def test_a_node_for_tests_reports_its_registry(tmp_path):
    """--port 0 --json has the URL."""
    server = Process(tmp_path, [WEIR, "server", "--data", "data", "--port", 0, "--json"], only_stdout=True).start()
    assert Client(json.loads(server.wait_for_output("}\n").output())["schemaRegistry"]).register("s") == 1
    server.stop()


def test_the_flag_of_make_run_takes_another_port_if_8081_is_taken(tmp_path):
    """The node prints it, and tells it to the tools."""
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(OSError):  # something else has it
            stack.enter_context(socket.create_server(("127.0.0.1", 8081)))
        node = Node(tmp_path, flags=["--with-registry"]).start()
    [url] = told_urls(node)
    node.wait_for_output(f"The schema registry is at {url}\n")
    assert Client(url).code() == 200


def test_a_taken_port_stops_the_start(tmp_path):
    """The message names the setting."""
    node = Node(tmp_path).with_registry()
    with socket.create_server(("127.0.0.1", node.registry_port)):
        assert f"{node.settings[0]} could not be opened" in run(*node.prepare(), code=1).stderr


@pytest.mark.parametrize("flags", [[], ["--check"]], ids=["start", "check"])
@pytest.mark.parametrize("settings, message", [
    (["schema.registry.security.protocol=SSL"], "ssl.keystore.location"),
    (["schema.registry.security.protocol=SASL_PLAINTEXT"], "listener.name.schema_registry.sasl.enabled.mechanisms"),
    (["listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0", *USERS,
      "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"], "has a login"),
], ids=["no key", "no mechanism", "no protocol"])
def test_a_registry_is_never_open_by_mistake(tmp_path, settings, message, flags):
    """The node doesn't start until the operator has chosen a protection that works, or none."""
    node = Node(tmp_path, settings, flags).with_registry()
    said = run(*node.prepare(), code=78).stderr
    assert "schema.registry.security.protocol" in said and message in said
    run(*node.prepare(), "--set", "schema.registry.security.protocol=PLAINTEXT", *({"--check"} - set(flags)))


def test_a_web_page_can_not_use_an_open_port(tmp_path):
    """Neither under its own host name, nor by a form."""
    node = Node(tmp_path, ["schema.registry.advertised.listener=proxy.example:80"]).with_registry().start()
    assert told_urls(node) == ["http://proxy.example:80"]
    hosts = ("localhost:1", "Proxy.example", "evil.example", "proxy.example.evil")
    assert [Client(node.registry, headers={"Host": host}).code() for host in hosts] == [200, 200, 403, 403]
    form = Client(node.registry, headers={"Origin": "http://evil.example", "Content-Type": "text/plain"})
    assert form.code("POST", "/subjects/s/versions", schema()) == 415


def test_on_all_addresses_only_a_browser_needs_a_known_name(tmp_path):
    """Programs may know the broker by any name, and the tools are told its advertised one."""
    [url] = told_urls(Node(tmp_path, ["schema.registry.listener=:0"]).start())
    assert [Client(url, headers={"Host": "a.example", "User-Agent": agent}).code() for agent in ("Java", "Mozilla/5.0")] == [200, 403]


# ---- limits ----

def test_the_servers_own_refusals_are_json(tmp_path):
    """A long body is refused before it is sent."""
    node = small_node(tmp_path)
    client = Client(node.registry)
    assert response_of(client.announce_body((2 << 20) + 1))[0] == 413
    assert Client(node.registry, headers={"X": "x" * 17_000}).code() == 400
    assert [client.code(method, "/nothing") for method in ("GET", "PATCH", "@")] == [404, 404, 400]


def test_hundreds_of_clients_keep_their_connections(tmp_path):
    """No response ends one."""
    client = Client(small_node(tmp_path, files=4096).registry)
    connections = []
    for _ in range(250):
        connections.append(client.send("GET", "/"))
        assert response_of(connections[-1])[0] == 200
    assert all(c.sock and response_of(client.send("GET", "/", on=c))[0] == 200 for c in connections)


def test_a_flood_of_connections_displaces_only_its_own(tmp_path):
    """It takes no more than the port's share of the descriptors."""
    node = small_node(tmp_path)
    files, victim = node.open_files(), Client(node.registry, source="127.0.0.2")
    connection = victim.send("GET", "/")
    response_of(connection)
    for _ in range(3 * CONNECTIONS):
        Client(node.registry).connect()
    assert victim.code() == 200 and response_of(victim.send("GET", "/", on=connection))[0] == 200
    assert node.open_files() <= files + CONNECTIONS + 8


def test_a_user_with_slow_requests_locks_nobody_out(tmp_path):
    """It has its share of the turns, and loses its waiting places to another user. Its turns are free when it has gone."""
    node = small_node(tmp_path, LOGIN)
    ann, bob = Client(node.registry, "ann:a"), Client(node.registry, "bob:b")
    assert ann.register("s") == bob.register("s")
    assert bob.code("GET", "/schemas/ids/1") == 200  # what is in the cache has a queue of its own
    slow = [ann.announce_body() for _ in range(TURNS_OF_USER + WAITING + 10)]
    assert await_responses(slow, TURNS_OF_USER + 10) == [100] * TURNS_OF_USER + [503] * 10
    burst = [bob.send("POST", f"/subjects/s{i}/versions", schema()) for i in range(WAITING // 2)]
    assert {response_of(connection)[0] for connection in burst} == {200}
    assert ann.code("GET", "/schemas/ids/1") == 200
    for connection in slow:
        connection.close()
    until("ann is served again", lambda: ann.code() == 200)
    node.stop()


def leave_response_unread(client):
    """Small segments keep the kernel's buffers too small for the response."""
    connection = client.connect()
    connection.close()
    connection.sock = socket.socket()
    connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)
    connection.sock.bind((client.source, 0))
    connection.sock.connect((connection.host, connection.port))
    return client.send("GET", "/subjects/large/versions/1", on=connection)


@pytest.mark.parametrize("stall, status", [(Client.announce_body, 100), (leave_response_unread, 200)], ids=["body", "response"])
def test_slow_users_with_all_turns_lock_nobody_out(tmp_path, stall, status):
    """Another user is served before their 20 s are over, although more of their requests wait."""
    node = small_node(tmp_path)
    honest, hostile = Client(node.registry), [Client(node.registry, source=f"127.0.1.{i + 1}") for i in range(TURNS)]
    honest.register("large", schema(doc="x" * 900_000))
    assert await_responses([stall(client) for client in hostile], TURNS) == [status] * TURNS
    for client in hostile * 3:
        stall(client)
    look_up = honest.send("GET", "/subjects")
    look_up.sock.settimeout(15)
    assert response_of(look_up) == (200, ["large"])
    node.stop()


def test_a_slow_request_keeps_a_turn_that_no_other_user_needs(tmp_path):
    """Its user's own waiting requests don't count. The 5 s of a silent connection are the clock."""
    client, body = Client(small_node(tmp_path).registry), json.dumps(schema()).encode()
    slow = [client.announce_body(len(body)) for _ in range(TURNS_OF_USER + 1)]
    silent = client.connect()
    silent.send(b"GET /")
    with contextlib.suppress(ConnectionResetError):
        assert silent.sock.recv(1) == b""
    for connection in slow:
        connection.send(body)
    assert {response_of(connection)[0] for connection in slow} == {200}


def flood(node, logins, n_running):
    """Fills the queue of logins from one address. The node must refuse wrong passwords only after the test."""
    guesses = [Client(node.registry, login).send("GET", "/") for login in itertools.islice(logins, n_running + WAITING + 10)]
    assert await_responses(guesses, 10) == [503] * 10


SLOW_REFUSALS = [*LOGIN, f"connection.failed.authentication.delay.ms={LIMIT * 1000}"]


def test_wrong_passwords_hold_up_only_their_name_at_their_address(tmp_path):
    """There, a right password on a new connection looks like one more guess, even if it is in the cache."""
    node = small_node(tmp_path, SLOW_REFUSALS)
    ann = Client(node.registry, "ann:a")
    assert ann.code() == 200
    flood(node, (f"ann:{i}" for i in itertools.count()), 1)
    assert ann.code() == 503
    assert Client(node.registry, "bob:b").code() == 200
    assert Client(node.registry, "ann:a", source="127.0.0.2").code() == 200


def test_new_names_give_a_guesser_no_more_than_four_turns(tmp_path):
    """So guessing stays slow, and other addresses have their turns."""
    node = small_node(tmp_path, SLOW_REFUSALS)
    flood(node, (f"name{i}:x" for i in itertools.count()), 4)
    assert Client(node.registry, "bob:b", source="127.0.0.2").code() == 200


def test_only_the_credentials_that_a_connection_has_proven_skip_the_queue(tmp_path):
    """Bob's password is in the cache, but was proven on another connection."""
    node = small_node(tmp_path, SLOW_REFUSALS)
    ann, bob = Client(node.registry, "ann:a"), Client(node.registry, "bob:b")
    connection = ann.connect()
    assert response_of(ann.send("GET", "/schemas/types", on=connection))[0] == bob.code() == 200
    flood(node, (f"name{i}:x" for i in itertools.count()), 4)
    assert response_of(ann.send("GET", "/schemas/types", on=connection))[0] == 200
    assert response_of(bob.send("GET", "/schemas/types", on=connection))[0] == 503


def test_the_names_of_an_address_take_turns(tmp_path):
    """Four names hold all turns, and have 28 more guesses waiting. Bob waits for one guess of each, and not for all."""
    node = small_node(tmp_path, [*LOGIN, "connection.failed.authentication.delay.ms=500"])
    guesses = [Client(node.registry, f"name{i % 4}:x").send("GET", "/") for i in range(WAITING)]
    assert Client(node.registry, "bob:b").code() == 200
    assert len(await_responses(guesses, 1)) < WAITING - 4


# ---- the stop ----

@pytest.mark.tsan
def test_a_node_stops_cleanly_under_load(tmp_path):
    """Requests are in every state. Each acknowledged schema is kept, and is in the audit log."""
    node, ids, numbers = small_node(tmp_path, LOGIN + ACLS), {}, itertools.count()

    def register_until_stopped(login):
        client = Client(node.registry, login)
        with contextlib.suppress(OSError, http.client.HTTPException):
            for i in numbers:
                code, response = client.call("POST", f"/subjects/s{i}/versions", schema(f"r{i}"))
                if code == 200:
                    ids[f"s{i}"] = response["id"]
    for _ in range(10):
        Client(node.registry, "bob:b").announce_body()
    with ThreadPoolExecutor(16) as pool:
        load = pool.map(register_until_stopped, ["ann:a"] * 8 + ["ann:wrong"] * 8)
        try:
            until("some are registered", lambda: len(ids) > 30)
            node.stop()
        finally:
            node.kill()
        list(load)
    assert set(ids) <= set(re.findall(r"REGISTER SUBJECT (\w+)", node.output()))
    stored = Client(node.start().registry, "ann:a").get("/schemas?limit=1000000")[1]
    assert ids.items() <= {version["subject"]: version["id"] for version in stored}.items()


def test_a_broker_stops_while_requests_wait_for_a_coordinator(tmp_path):
    """_schemas can't get its three replicas. The controller has the same setting, and leaves the port to the broker."""
    cluster = Cluster(tmp_path, [CONTROLLER, BROKER]).with_registry()
    controller, broker = cluster.nodes
    controller.settings = broker.settings
    cluster.start()
    for _ in range(30):
        Client(broker.registry).send("POST", "/subjects/s/versions", schema())
    broker.wait_for_output("_schemas, which could not be created")
    cluster.stop()


def test_the_tools_use_no_registry_of_another_cluster(tmp_path):
    """A broker's address for its registry may lead elsewhere, as it does through a tunnel."""
    other = Node(tmp_path / "other").with_registry().start()
    node = small_node(tmp_path / "own", [f"schema.registry.advertised.listener={other.registry.removeprefix('http://')}"])
    assert "isn't this cluster's schema registry" in run(WEIR, "schemas", "list", "--bootstrap-server", node.bootstrap, code=1).stderr
