"""The directory `services` of a release's archive: a node with schemas and a tiered topic, its bucket, and the state of a persistent query."""
import json
import shutil
from types import SimpleNamespace

from bucket.buckets import FileBucket, await_point
from harness import clients
from harness.node import Node, weir
from harness.wait import LIMIT, until
from schemas.connections import Client as Registry
from sql.rest import Caller, Server
from sql.support import parse_rows, query

ALLOW_TIERING = "features upgrade --feature weir.version=2 --yes"
SETTINGS = ["log.retention.ms=-1", "offsets.retention.minutes=100000000", "offsets.topic.num.partitions=2",
            "transaction.state.log.num.partitions=2", "group.initial.rebalance.delay.ms=0", "remote.log.manager.task.interval.ms=100",
            "log.retention.check.interval.ms=100", "log.segment.delete.delay.ms=0"]
TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.ms": "1"}
SCHEMAS = {"orders-value": ("AVRO", '{"type":"record","name":"Order","fields":[{"name":"customer","type":"string"}]}'),
           "prices-value": ("PROTOBUF", 'syntax = "proto3"; message Price { int64 cents = 1; }'),
           "deleted-value": ("JSON", '{"type":"object"}')}
CONTRACT = {"metadata": {"properties": {"owner": "billing"}},
            "ruleSet": {"domainRules": [{"name": "short", "kind": "CONDITION", "mode": "WRITE", "type": "CEL", "disabled": False}]}}
QUERIES = """
CREATE STREAM placed WITH (KAFKA_TOPIC = 'orders', VALUE_FORMAT = 'AVRO');
CREATE TABLE totals WITH (VALUE_FORMAT = 'JSON') AS SELECT customer, COUNT(*) AS n FROM placed GROUP BY customer;
"""
# If they are repeated 30 times, these statements make the catalog's history so long that it gets a snapshot.
WIDE_TYPE = f"CREATE TYPE wide AS STRUCT<{', '.join(f'field_{i} INT' for i in range(800))}>; DROP TYPE wide;"


def new_node(directory, bucket):
    return Node(directory, [*SETTINGS, f"bucket.url=file://{bucket}"]).with_registry()


def order_and_count(node, expected_count):
    """Writes one more order, and runs a server until the query of the catalog has counted it. The pull query leaves a copy on disk."""
    node.weir("produce --topic orders", input='{"customer":"shop"}\n')
    server = Server(node.dir / "sql", node)
    server.wait_until("it has counted the order", lambda: query(node, "SELECT n FROM totals") == [{"N": expected_count}])
    pull = ["sql", "--json", "--server", server.url, "SELECT n FROM totals WHERE customer = 'shop'"]
    server.wait_until("a pull query sees that count", lambda: parse_rows(weir(*pull).stdout) == [{"N": expected_count}])
    server.stop()


def history_of_changes(node):
    return node.weir("events --kind change --since 2027-01-01T00:00 --json").stdout.splitlines()


def observe(node):
    """An older release's archive lacks what that release didn't have."""
    registry = Registry(node.registry)
    until("the registry has loaded its schemas", lambda: registry.code(path="/subjects") == 200)
    seen = {path: registry.get(path)[1] for path in ("/subjects", "/schemas?deleted=true", "/config/orders-value")}
    seen["guids"] = [version.pop("guid") for version in seen["/schemas?deleted=true"]]
    seen["history"] = node.weir("consume --topic history --partition 0 --offset earliest --max-messages 5").stdout
    seen["orders"] = query(node, "SELECT * FROM placed")
    return seen


def fill(node):
    node.weir(ALLOW_TIERING)
    node.weir("configs --alter --broker-defaults --add-config balancer.mode=propose")
    clients.create_topic(node, "history", config=TIERED)
    producer = clients.producer(node, {"enable.idempotence": True})
    for day in range(1, 6):
        producer.produce("history", f"day {day}", timestamp=day * 86_400_000)
        producer.flush(LIMIT)
    until("only the bucket has the first records", lambda: not (node.data / f"history-0/{0:020}.log").exists())
    registry = Registry(node.registry)
    for subject, (kind, text) in SCHEMAS.items():
        registry.register(subject, {"schemaType": kind, "schema": text})
    registry.register("ruled-value", {"schema": '"string"', **CONTRACT})
    assert registry.code("DELETE", "/subjects/deleted-value") == registry.code("PUT", "/config/orders-value", {"compatibility": "FULL"}) == 200
    clients.create_topic(node, "orders", config={"confluent.value.schema.validation": "true", "balancer.enable": "false"})
    server = Server(node.dir / "sql", node)
    for statements in QUERIES, *[WIDE_TYPE] * 30:
        Caller(server).ksql(statements)
    server.stop()
    assert any(b'{"snapshot":' in segment.read_bytes() for segment in node.data.glob("*-catalog-0/*.log"))
    order_and_count(node, expected_count=1)


def write(scratch, content):
    content.mkdir()
    bucket = FileBucket(content / "bucket")
    node = new_node(scratch, bucket.path)
    node.settings.append("backup.interval.ms=2000")
    fill(node.start())
    (content / "seen.json").write_text(json.dumps(observe(node)))
    (content / "events.txt").write_text("\n".join(history_of_changes(node)))
    await_point(bucket, SimpleNamespace(id=node.weir("cluster cluster-id").stdout.split()[-1]))
    node.stop()
    for name in "data", "sql/state":
        shutil.copytree(node.dir / name, content / name)
