"""The share coordinator responds to other brokers as Kafka's does, and stores each state in the same partition and format."""
import ctypes
import functools

import pytest

from harness.node import Node, weir
from interop.protocol import KEYS, NOT_LOADED, Script
from interop.responses import UNKNOWN_ID, error_codes
from interop.test_authorization import (ALTER, CLIENT, CLUSTER, CLUSTER_ACTION, GROUP, RESOURCES, SETTINGS, TOPIC, acl, allow_everything,
                                        set_acls)

pytestmark = pytest.mark.java

INITIALIZE, READ, WRITE, DELETE = (f"{verb}ShareGroupState" for verb in ("Initialize", "Read", "Write", "Delete"))
SUMMARY = "ReadShareGroupStateSummary"
APIS = (INITIALIZE, READ, WRITE, SUMMARY, DELETE)
VERSIONS = {INITIALIZE: (0, 0), READ: (0, 0), WRITE: (0, 1), DELETE: (0, 0), SUMMARY: (0, 1), "FindCoordinator": (5, 6)}
AVAILABLE, ACKNOWLEDGED, ARCHIVING, ARCHIVED = 0, 2, 3, 4
SHARE_KEY, STATE_TOPIC, PARTITIONS = 2, "__share_group_state", 7
STATE_SETTINGS = [f"share.coordinator.state.topic.num.partitions={PARTITIONS}", "share.coordinator.snapshot.update.records.per.snapshot=3"]


def body(group, topic="$id:t", **fields):
    return {"groupId": group, "topics": [{"topicId": topic, "partitions": [fields]}]}


def batches(*rows):
    return [dict(zip(("firstOffset", "lastOffset", "deliveryState", "deliveryCount"), row)) for row in rows]


def key(script, group):
    return f"{group}:{script.topic_ids['t']}:0"


def state_partition(script, group):
    return abs(functools.reduce(lambda h, c: ctypes.c_int32(31 * h + ord(c)).value, key(script, group), 0)) % PARTITIONS


def wait_until_loaded(script):
    def loaded(response):
        return not error_codes(response) & NOT_LOADED
    script.wait_for_leader("t", 1)
    script.wait_for("the topic exists", loaded, "FindCoordinator", 6, {"keyType": SHARE_KEY, "coordinatorKeys": [key(script, "g")]})
    for group in KEYS:
        script.wait_for("the share coordinator has loaded", loaded, SUMMARY, 1, body(group))


def start(node):
    script = Script(node, VERSIONS)
    node.start()
    script.create_topic("t", 1)
    wait_until_loaded(script)
    return script


def check_placement(script):
    def ends():
        partitions = [{"partitionIndex": i, "timestamp": -1} for i in range(PARTITIONS)]
        found = script.require("ListOffsets", 5, {"replicaId": -1, "topics": [{"name": STATE_TOPIC, "partitions": partitions}]})
        return {(p["partitionIndex"], p["offset"]) for p in found["topics"][0]["partitions"]}
    for group in ("placed", "a:b", "grüße", "x" * 300):
        before = ends()
        script.require(INITIALIZE, 0, body(group))
        assert [index for index, _ in ends() - before] == [state_partition(script, group)]


def write_history(script, group):
    script.call(INITIALIZE, body(group, stateEpoch=2, startOffset=-1))
    script.call(SUMMARY, body(group))
    script.call(READ, body(group, leaderEpoch=3))
    for offset, complete, rows in [(10, 0, []), (10, 0, [(10, 29, AVAILABLE, 1)]),
                                   (10, 5, [(20, 22, ACKNOWLEDGED, 2), (14, 15, ARCHIVED, 1), (25, 35, AVAILABLE, 2)]),
                                   (12, 7, [(23, 24, ACKNOWLEDGED, 2), (30, 30, ARCHIVING, 3)]), (11, 9, [(0, 40, AVAILABLE, 1)]),
                                   (12, 6, []), (21, 5, [(30, 30, ARCHIVED, 3)])]:
        script.call(WRITE, body(group, stateEpoch=2, leaderEpoch=3, startOffset=offset, deliveryCompleteCount=complete,
                                stateBatches=batches(*rows)))
        script.call(READ, body(group, leaderEpoch=3))
        script.call(SUMMARY, body(group))


def send_refused_requests(script):
    script.begin("epochs")
    for api, fields in [(INITIALIZE, dict(stateEpoch=2, startOffset=5)), (READ, dict(leaderEpoch=4)), (READ, dict(leaderEpoch=3)),
                        (WRITE, dict(stateEpoch=2, leaderEpoch=3)), (WRITE, dict(stateEpoch=1, leaderEpoch=4)),
                        (WRITE, dict(stateEpoch=2, leaderEpoch=5)), (INITIALIZE, dict(stateEpoch=1)),
                        (INITIALIZE, dict(stateEpoch=3, startOffset=1)), (READ, dict(leaderEpoch=3)), (READ, dict(leaderEpoch=4)),
                        (WRITE, dict(stateEpoch=2, leaderEpoch=4)), (READ, dict(leaderEpoch=-1)), (WRITE, dict(stateEpoch=-1)),
                        (INITIALIZE, dict(stateEpoch=-1)), (DELETE, {}), (DELETE, {}), (READ, {}), (WRITE, {}), (SUMMARY, {})]:
        script.call(api, body("epochs", **fields))
    script.begin("late requests")
    for api, fields in [(INITIALIZE, {}), (WRITE, {}), (READ, {}), (WRITE, dict(stateEpoch=1)), (WRITE, dict(startOffset=7)),
                        (INITIALIZE, {}), (READ, {})]:
        script.call(api, body("late", **fields))
    for part, request in {"unknown topic": body("g", UNKNOWN_ID), "unknown partition": body("g", partition=1), "no group": body(""),
                          "negative partition": body("g", partition=-1), "no topics": {"groupId": "g"},
                          "no partitions": {"groupId": "g", "topics": [{"topicId": "$id:t"}]}}.items():
        script.begin(part)
        for api in APIS:
            script.call(api, request)
    script.begin("keys")
    for text in (f"g:{UNKNOWN_ID}:0", f"a:b:{UNKNOWN_ID}:-1", "", "g", f":{UNKNOWN_ID}:0", "g:t:0", f"g:{UNKNOWN_ID}:x"):
        script.call("FindCoordinator", {"keyType": SHARE_KEY, "coordinatorKeys": [text]})


def test_responses(program, recording, tmp_path):
    """The five requests and FindCoordinator get Kafka's responses: valid or not, after a restart, and with and without CLUSTER_ACTION."""
    node = program.node(tmp_path, [*SETTINGS, *STATE_SETTINGS])
    script = start(node)
    check_placement(script)
    for group in ("lowest", "highest"):
        script.begin(f"{group} versions", group == "highest")
        write_history(script, group)
    send_refused_requests(script)
    node.stop()
    node.start()
    wait_until_loaded(script)
    script.begin("after a restart")
    for epoch in (2, 3):
        script.call(READ, body("highest", leaderEpoch=epoch))
    script.call(SUMMARY, body("epochs"))
    set_acls(script, "127.0.0.1", allow_everything((CLUSTER, TOPIC, GROUP), "127.0.0.1"))
    for part, acls in {"with other rights": [*allow_everything((TOPIC, GROUP), CLIENT), acl(CLUSTER, RESOURCES[CLUSTER], ALTER)],
                       "with ClusterAction": [acl(CLUSTER, RESOURCES[CLUSTER], CLUSTER_ACTION)]}.items():
        set_acls(script, CLIENT, acls)
        script.begin(part)
        for api in APIS:
            script.call(api, body("guarded"), source=CLIENT)
        script.call("FindCoordinator", {"keyType": SHARE_KEY, "coordinatorKeys": [f"g:{UNKNOWN_ID}:0"]}, source=CLIENT)
    node.stop()
    recording.check(script.cases())


def test_kafka_decodes_the_stored_state(kafka_tools, tmp_path):
    """kafka-dump-log.sh and `weir dump` print the same for weir's snapshots, updates and tombstones."""
    node = Node(tmp_path, STATE_SETTINGS)
    script = start(node)
    write_history(script, "g")
    script.require(DELETE, 0, body("g"))
    node.stop()
    words = ["--share-group-state-decoder", "--files", str(next(node.data.rglob(f"{STATE_TOPIC}-{state_partition(script, 'g')}/*.log")))]
    expected = kafka_tools("org.apache.kafka.tools.DumpLogSegments", *words).stdout
    assert all(text in expected for text in ('"type":"0"', '"type":"1"', '"deliveryState":3', "<DELETE>"))
    assert weir("dump", *words).stdout == expected
