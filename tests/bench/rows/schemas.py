"""The schema registry, on one node. Where two costs are compared, their requests alternate, so that a busy machine adds to both."""
import contextlib
import http.client
import json
import statistics
import struct
import time

import probe
import systems
from frame import Figure, Row, Target
from harness import clients, wire
from measure import MIB, Meter
from sites import SETTINGS, Site

SUBJECTS, VERSIONS = 10_000, 100_000
FIELDS = ",".join(f'{{"name":"field_{i}","type":["null","string"],"default":null}}' for i in range(10))
MEDIA_TYPE = "application/vnd.schemaregistry.v1+json"
ROUNDS_PER_S = 8
PRODUCES = {"single": (1, 200), "batch": (150, 100), "large": (5000, 3)}  # the records of a request, and the requests of a round


def node_with_registry(program):
    return Site(program, [program.node(systems.new_directory("registry"), SETTINGS).with_registry().start()])


def connect(node):
    return contextlib.closing(http.client.HTTPConnection(node.host, node.registry_port, timeout=60))


def rest(connection, path, **body):
    connection.request("POST" if body else "GET", path, json.dumps(body) if body else None, {"Content-Type": MEDIA_TYPE})
    response = connection.getresponse()
    answer = json.load(response)
    assert response.status == 200, answer
    return answer


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def avro_schema(number):
    """About 600 bytes."""
    return f'{{"type":"record","name":"Order{number}","fields":[{FIELDS}]}}'


def compare(site, seconds, count, plain, other):
    """Returns the node's processor time for a call of `other`, in µs and as a multiple of that for `plain`: the medians of the rounds."""
    def cost_us(request):
        before = site.meter.cpu()
        for _ in range(count):
            request()
        return (site.meter.cpu() - before) / count * 1e6

    rounds = [(cost_us(plain), cost_us(other)) for _ in range(1 + int(ROUNDS_PER_S * seconds))]
    return statistics.median(b for _, b in rounds), statistics.median(b / a for a, b in rounds)


def look_up(site):
    """Both use bare sockets: a slower client would leave the node colder caches."""
    def get():
        registry.sock.sendall(request)
        response = registry.sock.recv(4096)
        assert response.startswith(b"HTTP/1.1 200") and response.endswith(b"}")

    def turn(seconds):
        us, times = compare(site, seconds, 300, lambda: broker.exchange(metadata), get)
        return {"us": us, "times": times}

    site.create("orders", 1)
    metadata = wire.request(wire.METADATA, 1, struct.pack(">i", 1) + wire.text("orders"))
    with connect(site.nodes[0]) as registry, wire.Connection(site.bootstrap) as broker:
        schema_id = rest(registry, "/subjects/orders-value/versions", schema=avro_schema(0))["id"]
        request = f"GET /schemas/ids/{schema_id} HTTP/1.1\r\nHost: 127.0.0.1\r\nAccept: {MEDIA_TYPE}\r\nUser-Agent: bench\r\n\r\n".encode()
        yield turn


def check_ids(site):
    def producer(topic, records):
        def produce():
            assert wire.produce_error(broker.exchange(request))[0] == 0

        values = (struct.pack(">bi95x", 0, ids[i % len(ids)]) for i in range(records))
        request = wire.produce(topic, wire.batch(b"".join(map(wire.record, range(records), values)), count=records))
        return produce

    def turn(seconds):
        figures = {}
        for name, (records, count) in PRODUCES.items():
            figures[f"{name}_us"], figures[name] = compare(site, seconds, count, producer("plain", records), producer("checked", records))
        return figures

    site.create("plain", 1)
    site.create("checked", 1, {"confluent.value.schema.validation": "true"})
    with connect(site.nodes[0]) as registry, wire.Connection(site.bootstrap) as broker:
        schemas = (json.dumps({"type": "enum", "name": "Status", "symbols": [f"S{i}" for i in range(n)]}) for n in range(1, 11))
        ids = [rest(registry, "/subjects/checked-value/versions", schema=schema)["id"] for schema in schemas]
        yield turn


def load(site):
    def turn(_seconds):
        began = time.monotonic()
        node.start(wait=False)
        probe.seconds_until(node.is_ready)
        with connect(node) as registry:
            assert rest(registry, f"/schemas/ids/{VERSIONS}")["schema"] == avro_schema(VERSIONS - 1)
        figures = {"s": time.monotonic() - began, "cpu_s": Meter([node]).cpu(), "mib": node.memory() / MIB}
        node.stop()
        return figures

    node = site.program.node(systems.new_directory("many-schemas")).start()
    clients.create_topic(node, "_schemas", config={"cleanup.policy": "compact"})
    producer = clients.producer(node, {"batch.num.messages": 1, "queue.buffering.max.messages": VERSIONS})  # as a registry writes them
    for number in range(VERSIONS):
        place = {"subject": f"topic-{number % SUBJECTS}-value", "version": number // SUBJECTS + 1}
        producer.produce("_schemas", compact({**place, "id": number + 1, "schema": avro_schema(number), "deleted": False}),
                         compact({"keytype": "SCHEMA", **place, "magic": 1}))
    producer.flush()
    del producer
    node.with_registry().stop()
    yield turn


def unused(site):
    def idle_mib(node, seconds):
        node.start()
        time.sleep(seconds)
        mib = node.memory() / MIB
        node.stop()
        return mib

    def turn(seconds):
        without, with_it = (site.program.node(systems.new_directory(name)) for name in ("no-registry", "unused-registry"))
        return {"mib": idle_mib(with_it.with_registry(), seconds / 2) - idle_mib(without, seconds / 2)}

    yield turn


def row(name, what, work, *figures, cost=None):
    return Row(name, what, work, list(figures), site=node_with_registry, cost=cost, systems=("weir",), published=False)


ROWS = [
    row("schema_by_id", "look-up of a schema by its id", look_up, Figure("us", "µs", "processor time"),
        Figure("times", "times", "compared with Metadata for one topic", Target(2)), cost="us"),
    row("schema_check", "Produce that checks ids: records of 100 bytes, 10 schemas", check_ids,
        *(Figure(name, "times", f"processor time compared with no check, {records} in a request", Target(1.2)) for name, (records, _) in PRODUCES.items()),
        cost="single_us"),
    row("schema_load", "start with 100,000 versions of schemas", load, Figure("s", "s", "time to the first look-up", Target(2)),
        Figure("cpu_s", "s", "processor time"), Figure("mib", "MiB", "memory")),
    row("schema_unused", "a registry that nobody uses", unused, Figure("mib", "MiB", "added memory", Target(1))),
]
