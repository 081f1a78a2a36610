"""Requests that need a follower, a second log directory, a login or an old metadata.version get the same responses as from Kafka."""
import pytest

from harness import kafka
from harness.cluster import Cluster
from harness.node import BROKER, COMBINED, weir
from harness.ports import free_port
from interop.batches import T0, batch
from interop.protocol import GROUP, Script
from interop.responses import error_codes

pytestmark = pytest.mark.java
VERSIONS = {api: (version, version) for api, version in dict(
    ListOffsets=7, OffsetForLeaderEpoch=4, AlterReplicaLogDirs=2, AlterClientQuotas=1, ConsumerGroupHeartbeat=1, JoinGroup=5,
    SaslHandshake=1, ApiVersions=0, DescribeCluster=1, CreateTopics=4, CreatePartitions=3).items()}
CONSUMER, DEBUGGING = -1, -2  # replica ids
SETTINGS = """\
listeners=PLAINTEXT://{node.bootstrap},CONTROLLER://{node.controller_address},SASL://127.0.0.1:{sasl}
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
listener.name.sasl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a="a";
log.dirs={node.data}/a,{node.data}/b
offsets.topic.num.partitions=1
group.consumer.assignment.interval.ms=0
"""


def succeeds(response):
    return error_codes(response) == {"NONE"}


def create(s, topic, *replicas):
    assignments = [{"partitionIndex": i, "brokerIds": ids} for i, ids in enumerate(replicas)]
    s.require("CreateTopics", 7, {"topics": [{"name": topic, "numPartitions": -1, "replicationFactor": -1, "assignments": assignments,
                                              "configs": [{"name": "retention.ms", "value": "-1"}]}]})


def old_metadata_version(s):
    s.begin("a controller describes the cluster only from metadata.version 3.7 on")
    describe = {"api": "DescribeCluster", "body": {"endpointType": 2}, "port": s.node.controller_port}
    s.call(**describe)
    if s.node.program.name == "weir":  # its own commands are exempt
        weir("cluster", "cluster-id", "--bootstrap-controller", s.node.controller_address)
    for feature, level in ("metadata.version", 33), ("group.version", 1):
        s.require("UpdateFeatures", 1, {"featureUpdates": [{"feature": feature, "maxVersionLevel": level}]})
    s.wait_for("the controller describes the cluster", succeeds, version=1, **describe)


def follower(s, leader):
    def offsets(replica, timestamp=-1, epoch=-1):
        return {"replicaId": replica, "topics": [{"name": "followed", "partitions": [
            {"timestamp": timestamp, "currentLeaderEpoch": epoch}]}]}
    create(s, "followed", [leader.id, s.node.id])
    create(s, "elsewhere", [leader.id])
    s.wait_for("the topic has a leader", succeeds, "ListOffsets", 7, offsets(CONSUMER), port=leader.port)
    for time in T0, T0 + 1:
        records = [{"name": "followed", "partitionData": [{"records": batch(first=time, last=time)}]}]
        s.require("Produce", 9, {"acks": -1, "timeoutMs": 60000, "topicData": records}, port=leader.port)
    s.wait_for("the broker knows the topic", succeeds, "Metadata", 12, {"topics": [{"name": "elsewhere"}], "allowAutoTopicCreation": False})
    s.begin("a follower lists offsets for the replica id -2")
    for timestamp in -1, -2, -3, T0 + 1, T0 + 2:
        s.call("ListOffsets", offsets(DEBUGGING, timestamp))
    s.call("ListOffsets", {"replicaId": DEBUGGING, "topics": [{"name": "elsewhere", "partitions": [{"currentLeaderEpoch": 1}]}]})
    for epoch in -2, -1, 0, 1:
        s.begin(f"a follower in epoch 0 is asked with epoch {epoch}")
        for replica in CONSUMER, DEBUGGING:
            s.call("ListOffsets", offsets(replica, epoch=epoch))
            s.call("OffsetForLeaderEpoch",
                   {"replicaId": replica, "topics": [{"topic": "followed", "partitions": [{"currentLeaderEpoch": epoch}]}]})


def log_directories(s):
    def move(**partitions):
        s.call("AlterReplicaLogDirs", {"dirs": [{"path": f"{s.node.data}/{name}", "topics": [{"name": "later", "partitions": indexes}]}
                                                for name, indexes in partitions.items()]})
    s.begin("directories are named before the topic exists")
    move(a=[0, 1], b=[1, 2, 3, 4, 5], none=[6])
    create(s, "later", *[[s.node.id]] * 6)
    s.wait_for_leader("later", 6)
    described = s.require("DescribeLogDirs", 4, {"topics": [{"topic": "later", "partitions": list(range(6))}]})["results"]
    s.keep("DescribeLogDirs", dict(sorted(
        (d["logDir"][-1], sorted(p["partitionIndex"] for t in d["topics"] for p in t["partitions"])) for d in described)))
    move(a=[0], b=[1, 6])


def quotas(s):
    s.begin("a quota for the empty name")
    for kind in "user", "client-id", "ip":
        for remove in False, True:
            s.call("AlterClientQuotas", {"entries": [{"entity": [{"entityType": kind, "entityName": ""}],
                                                      "ops": [{"key": "producer_byte_rate", "value": 1000, "remove": remove}]}]})


def login(s, port):
    s.begin("ApiVersions during a login")
    s.call("SaslHandshake", {"mechanism": "PLAIN"}, port=port)
    s.call("ApiVersions", {}, port=port)
    s.call("ApiVersions", {}, port=port, mode="receive")


def stopped_broker(s, broker):
    s.begin("a stopped broker gets new replicas")
    broker.stop()
    s.wait_for("the broker is fenced", lambda response: len(response["brokers"]) == 1, "DescribeCluster", 1, {})
    s.call("CreateTopics", {"topics": [{"name": "new", "numPartitions": 1, "replicationFactor": 2}]})
    s.call("CreatePartitions", {"topics": [{"name": "followed", "count": 2, "assignments": None}], "timeoutMs": 60000})


def groups(s):
    def join(instance, member, assignor):
        s.call("ConsumerGroupHeartbeat", {"groupId": "g", "instanceId": instance, "memberId": member, "serverAssignor": assignor,
                                          "rebalanceTimeoutMs": 60000, "subscribedTopicNames": ["absent"], "topicPartitions": []})
    s.begin("static members join with the assignor uniform")
    for instance in "abc":
        join(instance, f"{instance}-uniform", "uniform")
    for before, assignor in ("uniform", "range"), ("range", None):
        s.begin(f"static members return with the assignor {assignor}")
        for instance in "abc":
            s.require("ConsumerGroupHeartbeat", 1,
                      {"groupId": "g", "instanceId": instance, "memberId": f"{instance}-{before}", "memberEpoch": -2})
            join(instance, f"{instance}-{assignor}", assignor)
    s.begin("a classic member without a subscription joins a group of the new protocol")
    request = {"groupId": "g", "sessionTimeoutMs": 60000, "protocolType": "consumer", "protocols": [{"name": "range"}]}
    s.call("JoinGroup", {**request, "memberId": s.call("JoinGroup", request)["memberId"]})


def test_responses(program, recording, tmp_path):
    """Each request of the script gets the same response as from Kafka."""
    first, second = Cluster(tmp_path, [COMBINED, BROKER], kafka.SINGLE_NODE, program).nodes
    sasl = free_port()
    settings = SETTINGS.format(node=first, sasl=sasl).splitlines()
    first.settings += [*settings, f"log.dirs={first.data}/a"]  # a second directory needs metadata.version 3.7
    first.format_flags = ["--release-version", "3.6"]
    s = Script(first, VERSIONS)
    first.start()
    old_metadata_version(s)
    first.stop()
    first.settings += settings
    first.format_flags = ["--ignore-formatted"]
    first.format()
    first.start()
    s.wait_for_coordinator(GROUP)
    second.start()
    s.wait_for("both brokers are up", lambda response: len(response["brokers"]) == 2, "DescribeCluster", 1, {})
    groups(s)
    follower(s, second)
    log_directories(s)
    quotas(s)
    login(s, sasl)
    stopped_broker(s, second)
    first.stop()
    recording.check(s.cases())
