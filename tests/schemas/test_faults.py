"""The registry gives no wrong answer when its topic is in trouble."""
import json
import os

from harness import wire
from harness.cluster import Cluster
from harness.node import WEIR, Node
from harness.process import run
from schemas.connections import Client, schema
from schemas.rest import Refused, Rest, served

NOT_ENOUGH_REPLICAS = 19


def test_no_setting_deletes_schemas(tmp_path):
    """The topic keeps its records, so no id is given out twice."""
    api = Rest(Node(tmp_path / "node").with_registry().start())
    at = ["--bootstrap-server", api.node.bootstrap]
    assert api.register("a", '"int"') == 1
    run(WEIR, "configs", *at, "--alter", "--topic", "_schemas", "--add-config", "cleanup.policy=delete")
    offsets = tmp_path / "offsets.json"
    offsets.write_text(json.dumps({"version": 1, "partitions": [{"topic": "_schemas", "partition": 0, "offset": -1}]}))
    run(WEIR, "delete-records", *at, "--offset-json-file", offsets, code=None)
    assert api.register("b", '"long"') == Refused(50001)
    api.node.stop()
    assert Rest(api.node.start()).get("/schemas/ids/1") == served('"int"')


def test_a_flood_of_look_ups_evicts_no_id_of_another_user(tmp_path):
    """So that id is still served while `_schemas` has no leader. Without logins, each address is a user."""
    cluster = Cluster(tmp_path).with_registry().start()
    node, leader, _ = cluster.nodes
    run(WEIR, "topics", "--bootstrap-server", node.bootstrap, "--create", "--topic", "_schemas", "--replica-assignment", str(leader.id),
        "--config", "cleanup.policy=compact")
    bob, eve = Client(node.registry), Client(node.registry, source="127.0.0.2")
    known = f"/schemas/ids/{bob.register('bob')}"
    assert bob.code("GET", known) == eve.code("GET", known) == 200
    for n in range(20):
        assert eve.code("GET", f"/schemas/ids/{eve.register(f'eve{n}', schema(doc=str(n).ljust(900_000)))}") == 200
    leader.kill()
    assert bob.code("GET", known) == 200


def test_a_leader_that_is_cut_off_denies_nothing(tmp_path):
    """The others may have gone on without it. Told that an id doesn't exist, a consumer may skip records, and a producer gives them up."""
    cluster = Cluster(tmp_path).with_registry().start()
    assert Rest(cluster.nodes[0]).register("a", '"int"') == 1
    [topic] = json.loads(run("kcat", "-L", "-J", "-b", cluster.bootstrap, "-t", "_schemas").stdout)["topics"]
    [leader] = [node for node in cluster.nodes if node.id == topic["partitions"][0]["leader"]]
    others = [node for node in cluster.nodes if node is not leader]
    run(WEIR, "topics", "--bootstrap-server", leader.bootstrap, "--create", "--topic", "orders", "--replica-assignment", str(leader.id),
        "--config", "confluent.value.schema.validation=true")
    for node in others:
        node.pause()
        os.waitid(os.P_PID, node.pid, os.WSTOPPED | os.WNOWAIT)  # until then its threads go on fetching
    with wire.Connection(leader.bootstrap) as producer:
        response = producer.exchange(wire.produce("orders", wire.batch(wire.record(0, b"\0\0\0\0\2")), acks=1))
    assert wire.produce_error(response)[0] == NOT_ENOUGH_REPLICAS
    assert Rest(leader).get("/schemas/ids/2") == Refused(50004)
    for node in others:
        node.resume()
    assert Rest(leader).get("/schemas/ids/2") == Refused(40403)
