"""ShareFetch and ShareAcknowledge respond as Kafka's do. Each part of the script has its own group and topic.

Neither program asks the group coordinator about a member that fetches, so the script stores each group's first state itself."""
import itertools

import pytest

from harness.wait import LIMIT
from interop.batches import batch
from interop.protocol import TRANSACTION, Script, now
from interop.responses import UNKNOWN_ID, error_codes
from interop.test_authorization import CLIENT, DESCRIBE, GROUP, READ, SETTINGS, TOPIC, acl, allow_everything, set_acls

pytestmark = pytest.mark.java

VERSIONS = {"ShareFetch": (1, 2), "ShareAcknowledge": (1, 2)}
GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
SHARE_KEY, GROUP_CONFIG, RECORD_LIMIT, CLOSE = 2, 32, 1, -1


def succeeds(response):
    return error_codes(response) == {"NONE"}


class Queue:
    """A topic with two partitions, and a share group of the same name. Partition 0 has batches of the given sizes."""

    def __init__(self, script, sizes, config=None):
        self.script, self.name = script, script.part.replace(" ", "-")
        self.id = f"$id:{self.name}"
        script.create_topic(self.name, 2)
        for name, value in (config or {}).items():
            self.configure(name, value)
        key = f"{self.name}:{script.topic_ids[self.name]}:0"
        script.wait_for("the share coordinator exists", succeeds, "FindCoordinator", 6, {"keyType": SHARE_KEY, "coordinatorKeys": [key]})
        partitions = [{"partition": i, "stateEpoch": 1, "startOffset": 0} for i in range(2)]
        script.wait_for("the group has a state", succeeds, "InitializeShareGroupState", 0,
                        {"groupId": self.name, "topics": [{"topicId": self.id, "partitions": partitions}]})
        for size in sizes:
            self.produce(size)

    def configure(self, name, value):
        group = {"resourceType": GROUP_CONFIG, "resourceName": self.name}
        self.script.require("IncrementalAlterConfigs", 1, {"resources": [{**group, "configs": [{"name": name, "value": value}]}]})
        self.script.wait_for(f"{name} is set", lambda response: response["results"][0]["configs"][0]["value"] == value,
                             "DescribeConfigs", 4, {"resources": [{**group, "configurationKeys": [name]}]})

    def produce(self, size, transactional_id=None, **fields):
        timestamp = now()
        records = batch([b"v"] * size, first=timestamp, last=timestamp, **fields)
        data = [{"name": self.name, "partitionData": [{"index": 0, "records": records}]}]
        self.script.require("Produce", 12, {"acks": -1, "timeoutMs": LIMIT * 1000, "topicData": data, "transactionalId": transactional_id})


class Member:
    """An acknowledgement is (first offset, last offset, type, ...)."""

    def __init__(self, queue, name, **options):
        self.queue, self.name, self.epoch, self.options = queue, name, 0, {"connection": f"{queue.name} {name}", **options}

    def send(self, api, acks, partition=0, topic=None, **fields):
        batches = [{"firstOffset": first, "lastOffset": last, "acknowledgeTypes": types} for first, last, *types in acks]
        topics = [{"topicId": topic or self.queue.id, "partitions": [{"partitionIndex": partition, "acknowledgementBatches": batches}]}]
        body = {"groupId": self.queue.name, "memberId": self.name, "shareSessionEpoch": self.epoch, "topics": topics, **fields}
        if self.queue.script.call(api, body, **self.options).get("errorCode") == "NONE":
            self.epoch = body["shareSessionEpoch"] + 1

    def fetch(self, *acks, **fields):
        """Waits for records."""
        self.send("ShareFetch", acks, **{"maxWaitMs": 20000, "minBytes": 1, "maxRecords": 500, "batchSize": 500, **fields})

    def poll(self, *acks, **fields):
        """Expects no records."""
        self.fetch(*acks, **{"maxWaitMs": 20, **fields})

    def ack(self, *acks, **fields):
        self.send("ShareAcknowledge", acks, **fields)


def members(queue):
    return Member(queue, "alice"), Member(queue, "bob")


def delivery(script):
    alice, bob = members(Queue(script, [4] * 8))
    alice.fetch(maxRecords=5)
    bob.fetch(maxBytes=1)
    alice.fetch((0, 3, ACCEPT), batchSize=8)
    alice.poll(topics=[])
    alice.ack((4, 7, ACCEPT, RELEASE, REJECT, GAP), (12, 19, ACCEPT))
    bob.fetch((8, 11, ACCEPT))
    alice.ack((20, 27, ACCEPT), shareSessionEpoch=CLOSE)
    bob.fetch(topics=[])
    bob.poll((5, 5, ACCEPT), (28, 31, ACCEPT), shareSessionEpoch=CLOSE)
    bob.poll()


def delivery_limit(script):
    alice, _ = members(Queue(script, [8]))
    for last in (7, 7, 7, 3, 0):
        alice.fetch()
        alice.ack((0, last, RELEASE))
    alice.fetch()


def max_locks(script):
    alice, bob = members(Queue(script, [60] * 4, {"share.partition.max.record.locks": "100"}))
    alice.fetch()
    alice.ack((1, 119, ACCEPT))
    bob.poll()
    alice.ack((0, 0, ACCEPT))
    bob.fetch()


def sessions(script):
    queue = Queue(script, [4])
    alice, bob = members(queue)
    for epoch in (1, CLOSE, -2):
        alice.poll(shareSessionEpoch=epoch)
        alice.ack(shareSessionEpoch=epoch)
    alice.ack()
    alice.poll((0, 3, ACCEPT))
    for wrong in ({"groupId": None}, {"memberId": None}, {"memberId": ""}, {"memberId": "m" * 37}):
        alice.poll(**wrong)
        alice.ack(**wrong)
    alice.fetch()
    for epoch in (2, -2):
        alice.poll(shareSessionEpoch=epoch)
        alice.ack(shareSessionEpoch=epoch)
    alice.poll(shareSessionEpoch=0)
    alice.options["connection"] += " again"
    alice.ack((0, 1, ACCEPT))
    alice.poll(partition=1, maxWaitMs=1000, forgottenTopicsData=[{"topicId": queue.id, "partitions": [0]}])
    alice.ack((2, 3, RELEASE))
    alice.poll(topics=[])
    bob.poll(topics=[])
    bob.poll(maxRecords=0)
    bob.fetch()


def invalid_acknowledgements(script):
    alice, bob = members(Queue(script, [4] * 2))
    alice.fetch(maxRecords=4)
    bob.fetch()
    for acks in ([], [(1, 0, ACCEPT)], [(0, 1)], [(0, 2, ACCEPT, ACCEPT)], [(0, 0, 5)], [(0, 0, -1)], [(0, 0, RENEW)], [(-5, 0, ACCEPT)],
                 [(2, 3, ACCEPT), (0, 1, ACCEPT)], [(4, 7, ACCEPT)], [(0, 3, ACCEPT), (4, 4, ACCEPT)], [(8, 9, ACCEPT)],
                 [(3, 3, ACCEPT)], [(3, 3, ACCEPT)], [(0, 2, ACCEPT)], [(0, 3, REJECT)]):
        alice.ack(*acks)
    alice.poll((1, 0, ACCEPT))
    alice.poll((4, 7, ACCEPT))


def unknown_partitions(script):
    alice, bob = members(Queue(script, []))
    alice.poll(topic=UNKNOWN_ID)
    for wrong in ({"partition": 2}, {"partition": -1}):
        alice.poll(shareSessionEpoch=0, **wrong)
        alice.poll((0, 0, ACCEPT), **wrong)
        alice.ack((0, 0, ACCEPT), **wrong)
        alice.ack(**wrong)
    alice.ack((0, 0, ACCEPT), topic=UNKNOWN_ID)
    bob.fetch(groupId="without-state")


def deleted_records(script):
    queue = Queue(script, [4] * 4)
    alice, bob = members(queue)
    alice.fetch(maxRecords=4)
    script.require("DeleteRecords", 2, {"timeoutMs": LIMIT * 1000, "topics": [{"name": queue.name, "partitions": [{"offset": 8}]}]})
    alice.ack((0, 3, RELEASE))
    bob.fetch()


def transactions(script, isolation="read_uncommitted"):
    queue = Queue(script, [], {"share.isolation.level": isolation})
    for n, commits in enumerate((False, True, None), 1):
        name = {"transactionalId": f"{queue.name}-{n}"}
        producer = script.require("InitProducerId", 4, {**name, "transactionTimeoutMs": 600000})
        ids = {key: producer[key] for key in ("producerId", "producerEpoch")}
        queue.produce(2, f"{queue.name}-{n}", attributes=16, producer=ids["producerId"], producer_epoch=ids["producerEpoch"], sequence=0)
        if commits is not None:
            script.require("EndTxn", 5, {**name, **ids, "committed": commits})
            script.wait_for("the marker is written", lambda response, end=3 * n: response["topics"][0]["partitions"][0]["offset"] == end,
                            "ListOffsets", 5, {"replicaId": -1, "topics": [{"name": queue.name, "partitions": [{"timestamp": -1}]}]})
    Member(queue, "alice").fetch()


def read_committed(script):
    transactions(script, "read_committed")


def rights(script):
    queue = Queue(script, [4])
    alice = Member(queue, "alice", source=CLIENT)
    for on_group, on_topic in ((DESCRIBE, READ), (READ, DESCRIBE), (READ, READ), (READ, DESCRIBE)):
        set_acls(script, CLIENT, [acl(GROUP, queue.name, on_group), acl(TOPIC, queue.name, on_topic)])
        alice.fetch()
        alice.ack((0, 0, ACCEPT))
        alice.poll((1, 1, ACCEPT))


def record_limit(script):
    alice, bob = members(Queue(script, [4] * 3))
    alice.fetch(maxRecords=3, shareAcquireMode=RECORD_LIMIT)
    bob.fetch(maxRecords=1, shareAcquireMode=RECORD_LIMIT)
    bob.fetch(maxRecords=7, batchSize=1, shareAcquireMode=RECORD_LIMIT)
    alice.fetch()


def renewal(script):
    queue = Queue(script, [4] * 2, {"share.record.lock.duration.ms": "60000"})
    alice, _ = members(queue)
    alice.fetch(maxRecords=4)
    alice.ack((0, 1, RENEW, ACCEPT), isRenewAck=True)
    alice.poll((0, 0, RENEW), isRenewAck=True)
    alice.poll((0, 0, RENEW), isRenewAck=True, maxWaitMs=0, minBytes=0, maxBytes=0, maxRecords=0)
    queue.configure("share.renew.acknowledge.enable", "false")
    alice.ack((0, 0, RENEW), isRenewAck=True)


def switched_off(script):
    alice, _ = members(Queue(script, []))
    script.require("UpdateFeatures", 2, {"featureUpdates": [{"feature": "share.version", "maxVersionLevel": 0, "upgradeType": 2}]})
    script.wait_for("share groups are off", lambda response: all(f["name"] != "share.version" for f in response["finalizedFeatures"]),
                    "ApiVersions", 4, {"clientSoftwareName": "test", "clientSoftwareVersion": "1"})
    alice.poll()
    alice.ack()


IN_BOTH_VERSIONS = (delivery, sessions, invalid_acknowledgements, unknown_partitions, rights)
IN_VERSION_2 = (delivery_limit, max_locks, deleted_records, transactions, read_committed, record_limit, renewal, switched_off)


def test_script(program, recording, tmp_path):
    """In a fixed sequence of fetches and acknowledgements, each gets the same response as from Kafka, field by field."""
    broker = program.node(tmp_path, [*SETTINGS, "share.coordinator.state.topic.num.partitions=1", "transaction.state.log.num.partitions=1"])
    script = Script(broker, VERSIONS)
    broker.start()
    set_acls(script, "127.0.0.1", allow_everything((TOPIC, GROUP), "127.0.0.1"))
    script.wait_for_coordinator(TRANSACTION)
    script.wait_for_producer_ids()
    for play, version in [*itertools.product(IN_BOTH_VERSIONS, (1, 2)), *itertools.product(IN_VERSION_2, (2,))]:
        script.begin(f"{play.__name__.replace('_', ' ')} v{version}", version == 2)
        play(script)
    broker.stop()
    recording.check(script.cases())
