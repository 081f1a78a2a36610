"""The registry gives no wrong answer when its topic is in trouble."""
import json
import os

from harness.cluster import Cluster
from harness.node import WEIR, Node
from harness.process import run
from schemas.rest import Refused, Rest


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
    assert Rest(api.node.start()).get("/schemas/ids/1") == {"schema": '"int"'}


def test_a_leader_that_is_cut_off_denies_nothing(tmp_path):
    """The others may have gone on without it, and a consumer that is told that an id doesn't exist may skip records."""
    cluster = Cluster(tmp_path).with_registry().start()
    assert Rest(cluster.nodes[0]).register("a", '"int"') == 1
    [topic] = json.loads(run("kcat", "-L", "-J", "-b", cluster.bootstrap, "-t", "_schemas").stdout)["topics"]
    [leader] = [node for node in cluster.nodes if node.id == topic["partitions"][0]["leader"]]
    others = [node for node in cluster.nodes if node is not leader]
    for node in others:
        node.pause()
        os.waitid(os.P_PID, node.pid, os.WSTOPPED | os.WNOWAIT)  # until then its threads go on fetching
    assert Rest(leader).get("/schemas/ids/2") == Refused(50004)
    for node in others:
        node.resume()
    assert Rest(leader).get("/schemas/ids/2") == Refused(40403)
