"""A cluster that has begun with older feature levels raises them as the manual says."""
import json

from harness import clients, wire
from harness.cluster import Cluster
from harness.node import weir
from harness.wait import LIMIT, until
from real.messages import errors, frame, response

SETTINGS = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]
OLD = {"metadata.version": 30, "share.version": 0, "streams.version": 0, "weir.version": 0}
NEW = {"metadata.version": 33, "share.version": 2, "streams.version": 1, "weir.version": 2}
ADD_RANGE = "acls --add --allow-principal User:a --allow-host 10.0.0.0/8 --operation Read --topic jobs"
UNSUPPORTED_VERSION = 35


def command(address, line, **options):
    return weir(*line.split(), "--bootstrap-server", address, **options)


def levels(address):
    listed = json.loads(command(address, "features describe --json").stdout)
    return {row["feature"]: row["level"] for row in listed if row["feature"] in NEW}


def join_streams_group(address):
    topology = dict(Subtopologies=[dict(SubtopologyId="0", SourceTopics=["jobs"])])
    join = dict(GroupId="counter", MemberId="m", ProcessId="p", RebalanceTimeoutMs=LIMIT * 1000, Topology=topology,
                ActiveTasks=[], StandbyTasks=[], WarmupTasks=[])
    with wire.Connection(address) as connection:
        return response("StreamsGroupHeartbeat", 0, connection.exchange(frame("StreamsGroupHeartbeat", 0, join)))


def test_a_running_cluster_raises_its_levels_and_uses_them(tmp_path):
    cluster = Cluster(tmp_path, settings=SETTINGS)
    for node in cluster.nodes:
        node.format_flags = [f"--feature={name}={level}" for name, level in OLD.items()]
    nodes = cluster.start().bootstrap.split(",")
    first = nodes[0]
    assert levels(first) == OLD
    assert "needs metadata.version 4.4-IV1" in command(first, ADD_RANGE, code=1).stderr
    assert errors(join_streams_group(first)) == {UNSUPPORTED_VERSION}

    until("each node has registered with the present version",
          lambda: command(first, "features upgrade --release-version 4.4 --dry-run", code=None).returncode == 0)
    command(first, "features upgrade --release-version 4.4")
    assert "never go back to Kafka" in command(first, "features upgrade --feature weir.version=2 --yes").stderr
    until("each node has the new levels", lambda: all(levels(node) == NEW for node in nodes))

    command(first, ADD_RANGE)
    until("each node has the ACL", lambda: all("host=10.0.0.0/8" in command(node, "acls --list").stdout for node in nodes))

    command(first, "configs --alter --group workers --add-config share.auto.offset.reset=earliest")
    clients.create_topic(cluster, "jobs", 1, replicas=3)
    command(first, "produce --topic jobs", input="a\nb\n")
    assert command(first, "share-consume --topic jobs --group workers --max-messages 2").stdout == "a\nb\n"

    [task] = until("the coordinator assigns a task", lambda: [t for node in nodes for t in join_streams_group(node)["ActiveTasks"] or []])
    assert task["Partitions"] == [0]
    cluster.stop()
