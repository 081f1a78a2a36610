"""Tiered topics have Kafka's settings, errors and offsets. Kafka runs with LocalTieredStorage, from the jars of its tests."""
import pytest

from harness import kafka
from interop.batches import T0, batch
from interop.protocol import Script

pytestmark = pytest.mark.java

SETTINGS = ["remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=100", "log.retention.check.interval.ms=100",
            "remote.fetch.max.wait.ms=60000"]
VERSIONS = {"CreateTopics": (4, 4), "IncrementalAlterConfigs": (1, 1), "ListOffsets": (11, 11), "Fetch": (12, 12), "DeleteRecords": (2, 2),
            "OffsetForLeaderEpoch": (4, 4), "Produce": (9, 9)}
ENABLE, NO_COPY, DELETE = "remote.storage.enable", "remote.log.copy.disable", "remote.log.delete.on.disable"
LATEST, EARLIEST, LARGEST, LOCAL, TIERED, PENDING = range(-1, -7, -1)
TOPIC_RESOURCE, SET, UNSET = 2, 0, 1
TIMES = [10, 50, 20, 30, 40]  # of batches with two records, each in a segment of its own

NEW_TOPICS = [
    {}, {"cleanup.policy": "compact"}, {"cleanup.policy": "compact,delete"}, {"cleanup.policy": ""},
    {"retention.ms": 1000, "local.retention.ms": 1001}, {"retention.ms": 1000, "local.retention.ms": 1000},
    {"retention.ms": 1000, "local.retention.ms": -1}, {"retention.ms": -1, "local.retention.ms": -1}, {"local.retention.ms": -3},
    {"retention.bytes": 1000, "local.retention.bytes": 1001}, {"retention.bytes": 1000, "local.retention.bytes": -1},
    {"local.retention.bytes": 1000}, {NO_COPY: "true"}, {NO_COPY: "true", "local.retention.ms": 1000},
    {NO_COPY: "true", "local.retention.bytes": 1000}, {NO_COPY: "true", "retention.bytes": 2000, "local.retention.bytes": 1000},
    {"local.retention.ms": 1000, "remote.copy.lag.ms": 2000}, {"local.retention.bytes": 1000, "remote.copy.lag.bytes": 2000},
    {ENABLE: "false", "retention.ms": 1000, "local.retention.ms": 1001}]


def start_node(program, directory):
    (directory / "bucket").mkdir()
    if program is not kafka.program:
        node = program.node(directory / "node", [*SETTINGS, f"bucket.url=file://{directory}/bucket"]).start()
        node.weir("features", "upgrade", "--feature", "weir.version=2", "--yes")
        return node
    jars = ":".join(jar for jar in kafka.class_path("local-tiered-storage").split(":") if "-test" in jar)
    return program.node(directory / "node", [
        *SETTINGS, "remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
        f"remote.log.storage.manager.class.path={jars}", f"rsm.config.dir={directory}/bucket",
        "remote.log.metadata.manager.listener.name=PLAINTEXT", "log.initial.task.delay.ms=100",
        *(f"rlmm.config.remote.log.metadata.topic.{name}=1" for name in ("replication.factor", "min.isr", "num.partitions"))]).start()


def offset_request(timestamp):
    return {"replicaId": -1, "topics": [{"name": "t", "partitions": [{"partitionIndex": 0, "timestamp": timestamp}]}]}


def wait_for_offset(script, timestamp, offset):
    script.wait_for(f"offset {timestamp} is {offset}", lambda response: response["topics"][0]["partitions"][0]["offset"] == offset,
                    "ListOffsets", 11, offset_request(timestamp))


def list_offsets(script, case, timestamps=(LATEST, EARLIEST, LOCAL, TIERED, PENDING)):
    for timestamp in timestamps:
        script.begin(f"{case}: offset for {timestamp}")
        script.call("ListOffsets", offset_request(timestamp))


def fetch(script, case, *offsets):
    for offset in offsets:
        script.begin(f"{case}: fetch from {offset}")
        partition = {"partition": 0, "fetchOffset": offset, "partitionMaxBytes": 1}
        script.call("Fetch", {"maxWaitMs": 0, "topics": [{"topic": "t", "partitions": [partition]}]})


def produce(script, time):
    records = batch([b"a", b"b"], first=T0 + time * 1000, last=T0 + time * 1000, key=bytes(300000))
    script.call("Produce", {"acks": -1, "timeoutMs": 30000, "topicData": [{"name": "t", "partitionData": [{"index": 0, "records": records}]}]})


def alter(script, settings):
    script.begin(f"alter {settings}")
    configs = [{"name": name, "value": value, "configOperation": SET if value else UNSET} for name, value in settings.items()]
    script.call("IncrementalAlterConfigs", {"resources": [{"resourceType": TOPIC_RESOURCE, "resourceName": "t", "configs": configs}]})


def delete_before(script, offset):
    script.begin(f"delete before {offset}")
    script.call("DeleteRecords", {"timeoutMs": 30000, "topics": [{"name": "t", "partitions": [{"partitionIndex": 0, "offset": offset}]}]})


def test_life_of_a_topic(program, recording, tmp_path):
    """A topic is created, tiered, read, searched and shortened, and then tiering is turned off and on again."""
    node = start_node(program, tmp_path)
    script = Script(node, VERSIONS)
    for settings in NEW_TOPICS:
        script.begin(f"create {settings}")
        configs = [{"name": name, "value": str(value)} for name, value in {ENABLE: "true", **settings}.items()]
        script.call("CreateTopics", {"validateOnly": True,
                                     "topics": [{"name": "new", "numPartitions": 1, "replicationFactor": 1, "configs": configs}]})
    script.create_topic("t", 1, {ENABLE: "true", "retention.ms": "-1", "local.retention.bytes": "1", "segment.bytes": "1048576"})
    list_offsets(script, "empty")
    script.begin("produce")
    for time in TIMES:
        produce(script, time)
    wait_for_offset(script, LOCAL, 8)
    list_offsets(script, "tiered")
    list_offsets(script, "tiered", [LARGEST, 0, T0 + 20000, T0 + 50001])
    fetch(script, "tiered", 0, 7, 8, 11)
    script.begin("end of the epoch")
    script.call("OffsetForLeaderEpoch", {"topics": [{"topic": "t", "partitions": [{"partition": 0, "leaderEpoch": 0}]}]})

    for offset in (11, 5, 1):
        delete_before(script, offset)
    list_offsets(script, "shortened")
    list_offsets(script, "shortened", [LARGEST, 0, T0 + 35000])
    fetch(script, "shortened", 4, 5)

    for settings in ({ENABLE: "false"}, {"cleanup.policy": "compact"}, {NO_COPY: "true", "local.retention.bytes": "-2"}):
        alter(script, settings)
    list_offsets(script, "read-only")
    fetch(script, "read-only", 5)

    alter(script, {ENABLE: "false", DELETE: "true"})
    wait_for_offset(script, EARLIEST, 8)
    list_offsets(script, "off")
    fetch(script, "off", 7, 8)

    alter(script, {ENABLE: "true", DELETE: None, NO_COPY: None, "local.retention.bytes": "1"})
    produce(script, 60)
    wait_for_offset(script, LOCAL, 10)
    list_offsets(script, "on again")
    delete_before(script, -1)
    list_offsets(script, "emptied")
    alter(script, {ENABLE: None})
    node.stop()
    recording.check(script.cases())
