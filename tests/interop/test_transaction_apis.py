"""The transactional APIs respond as Kafka's do. Each part of the script runs four times: with transaction.version 2 and 1, and with the
lowest and the highest version of each API."""
import functools
import itertools
import re
import struct

import pytest

from harness.wait import until
from interop.batches import batch
from interop.protocol import GROUP, TRANSACTION, Script, now
from interop.responses import error_codes

pytestmark = pytest.mark.java

# The versions that know transactions: read_committed came with ListOffsets 2, stable offsets with OffsetFetch 7.
VERSIONS = {
    "FindCoordinator": (1, 6), "InitProducerId": (0, 5), "AddPartitionsToTxn": (0, 5), "AddOffsetsToTxn": (0, 4), "TxnOffsetCommit": (0, 6),
    "EndTxn": (0, 5), "WriteTxnMarkers": (1, 2), "DescribeTransactions": (0, 0), "ListTransactions": (0, 2), "DescribeProducers": (0, 0),
    "Produce": (3, 13), "Fetch": (4, 18), "ListOffsets": (2, 11), "OffsetFetch": (7, 10), "DeleteTopics": (1, 5),
}
# The highest versions that clients use with transaction.version 1.
VERSIONS_1 = {"Produce": 11, "TxnOffsetCommit": 4, "EndTxn": 4}
SETTINGS = ["transaction.abort.timed.out.transaction.cleanup.interval.ms=100"]
LAST_EPOCH = 32766  # of a producer id
TOPIC, PARTITIONS = "t", 94
GENERATION = "generationIdOrMemberEpoch"
TIMEOUT_MS = 5000  # of the transactions that time out; one Produce must fit into it


class TransactionScript(Script):
    def __init__(self, node):
        super().__init__(node, VERSIONS)
        self.transaction_version, self.partitions = 2, iter(range(PARTITIONS))
        self.producers = {}  # part -> the producer whose transaction was begun earlier

    def version(self, api):
        version = super().version(api)
        return min(version, VERSIONS_1.get(api, version)) if self.transaction_version == 1 else version

    def wait_ready(self):
        self.wait_for_coordinator(GROUP)
        self.wait_for_coordinator(TRANSACTION)
        self.normalizer.epoch = self.wait_for_leader(TOPIC, PARTITIONS)["partitions"][0]["leaderEpoch"]
        self.wait_for_producer_ids()

    def downgrade(self):
        feature = {"feature": "transaction.version", "maxVersionLevel": 1, "upgradeType": 2}
        self.keep("UpdateFeatures", self.exchange("UpdateFeatures", 2, {"featureUpdates": [feature]}))
        finalized = {"name": "transaction.version", "maxVersionLevel": 1, "minVersionLevel": 1}
        self.wait_for("the broker uses transaction.version 1", lambda response: finalized in response["finalizedFeatures"],
                      "ApiVersions", 4, {"clientSoftwareName": "test", "clientSoftwareVersion": "1"})
        self.transaction_version = 1


def transactional_id(part, name):
    return re.sub("[ ,]+", "-", f"{part} {name}")


class Producer:
    """A transactional id with a partition of its own, and the producer id and epoch of its last InitProducerId or EndTxn."""

    def __init__(self, script, name="p"):
        self.script, self.name = script, transactional_id(script.part, name)
        self.topic, self.partition, self.sequence = TOPIC, next(script.partitions), 0
        self.id = self.epoch = -1
        self.group = f"{self.name}-group"

    def identity(self, **fields):
        return {"transactionalId": self.name, "producerId": self.id, "producerEpoch": self.epoch, **fields}

    def learn(self, response):
        if response.get("errorCode") == "NONE" and response.get("producerId", -1) >= 0:
            if (self.id, self.epoch) != (response["producerId"], response["producerEpoch"]):
                self.sequence = 0
            self.id, self.epoch = response["producerId"], response["producerEpoch"]

    def init(self, **fields):
        self.learn(self.script.call("InitProducerId", {"transactionalId": self.name, "transactionTimeoutMs": 600000, **fields}))

    def take_over(self, **fields):
        """Sends InitProducerId, which aborts the open transaction. The coordinator may require a retry after the abort."""
        body = {"transactionalId": self.name, "transactionTimeoutMs": 600000, **fields}
        response = self.script.exchange("InitProducerId", self.script.version("InitProducerId"), body)
        refused = response["errorCode"] == "CONCURRENT_TRANSACTIONS"
        self.script.keep("InitProducerId", {"outcome": "CONCURRENT_TRANSACTIONS, and is sent again" if refused else "is sent once"})
        if refused:
            self.wait_for_markers()
            self.init(**fields)
        else:
            self.learn(self.script.keep("InitProducerId", response))

    def add(self, verify=False, topic=None, partitions=None, **ids):
        topics = [{"name": topic or self.topic, "partitions": [self.partition] if partitions is None else partitions}]
        if self.script.highest:
            body = {"transactions": [{**self.identity(**ids), "verifyOnly": verify, "topics": topics}]}
        else:
            body = {f"v3AndBelow{k[0].upper()}{k[1:]}": v for k, v in self.identity(**ids, topics=topics).items()}
        self.script.call("AddPartitionsToTxn", body)

    def send(self, *values, transactional=True, **fields):
        fields = {"producer": self.id, "producer_epoch": self.epoch, "sequence": self.sequence, "first": now(), "last": now(), **fields}
        records = batch([v.encode() for v in values], attributes=0x10 * transactional, **fields)
        response = self.script.call("Produce", {"transactionalId": self.name, "acks": -1, "timeoutMs": 60000, "topicData": [
            {"name": self.topic, "topicId": f"$id:{self.topic}", "partitionData": [{"index": self.partition, "records": records}]}]})
        if error_codes(response) == {"NONE"}:
            self.sequence = fields["sequence"] + len(values)

    def add_offsets(self, **ids):
        self.script.call("AddOffsetsToTxn", self.identity(**{"groupId": self.group, **ids}))

    def commit_offset(self, offset, topic=None, **fields):
        partition = {"partitionIndex": 0, "committedOffset": offset, "committedMetadata": "m"}
        topics = [{"name": topic or self.topic, "topicId": f"$id:{topic or self.topic}", "partitions": [partition]}]
        self.script.call("TxnOffsetCommit", self.identity(**{"groupId": self.group, "topics": topics, **fields}))

    def end(self, committed, learn=True, **ids):
        response = self.script.call("EndTxn", self.identity(committed=committed, **ids))
        if learn:
            self.learn(response)
        self.wait_for_markers()

    def wait_for_state(self, what, condition):
        self.script.wait_for(f"{self.name}: {what}", lambda response: condition(response["transactionStates"][0]["transactionState"]),
                             "DescribeTransactions", 0, {"transactionalIds": [self.name]})

    def wait_for_markers(self):
        """Waits for the markers. The coordinator responds before it has written them, and refuses the producer's requests until then."""
        self.wait_for_state("no transaction is ending", lambda state: not state.startswith("Prepare"))

    def describe(self):
        self.script.call("DescribeTransactions", {"transactionalIds": [self.name]})

    def mark(self, committed, topic=None, coordinator_epoch=10, **ids):
        """Writes a marker, as a coordinator does."""
        ids = self.identity(**ids)
        self.script.call("WriteTxnMarkers", {"markers": [{
            "producerId": ids["producerId"], "producerEpoch": ids["producerEpoch"], "transactionResult": committed,
            "topics": [{"name": topic or self.topic, "partitionIndexes": [self.partition]}],
            "coordinatorEpoch": coordinator_epoch, "transactionVersion": self.script.transaction_version}]})

    def read(self):
        """The records that consumers of both isolation levels read."""
        at = {"partition": self.partition, "partitionMaxBytes": 1 << 20}
        for committed in (0, 1):
            self.script.call("Fetch", {"minBytes": 0, "maxBytes": 1 << 20, "isolationLevel": committed, "sessionEpoch": -1, "topics": [
                {"topic": self.topic, "topicId": f"$id:{self.topic}", "partitions": [at]}]})
            self.script.call("ListOffsets", {"replicaId": -1, "isolationLevel": committed, "topics": [
                {"name": self.topic, "partitions": [{"partitionIndex": self.partition, "timestamp": -1}]}]})

    def producers(self):
        self.script.call("DescribeProducers", {"topics": [{"name": self.topic, "partitionIndexes": [self.partition]}]})

    def offsets(self):
        topic = {"name": self.topic, "partitionIndexes": [0]}
        for stable in (False, True):
            self.script.call("OffsetFetch", {"requireStable": stable, **({"groups": [{"groupId": self.group, "topics": [
                {**topic, "topicId": f"$id:{self.topic}"}]}]} if self.script.highest else {"groupId": self.group, "topics": [topic]})})


def whole_transaction(script, committed):
    """One transaction with records and offsets, as all requests show it before and after its end."""
    p = Producer(script)
    script.call("FindCoordinator", {"keyType": 1, "coordinatorKeys": [p.name]} if script.highest else {"keyType": 1, "key": p.name})
    p.init()
    p.describe()
    p.end(committed)  # there is nothing to end
    p.add()
    p.add()  # again
    p.send("a", "b")
    p.add_offsets()
    p.commit_offset(5)
    p.describe()
    for states in ([], ["Ongoing", "Bogus"], ["Empty"]):
        script.call("ListTransactions", {"producerIdFilters": [p.id], "stateFilters": states})
    if script.highest:
        began = now()
        until("the transaction is older than the shortest filter", lambda: now() > began + 2)
        for more in ({"durationFilter": 1}, {"durationFilter": 1 << 40}, {"transactionalIdPattern": ".*" + p.name[-9:]},
                     {"transactionalIdPattern": p.name[:9]}, {"transactionalIdPattern": "("}):
            script.call("ListTransactions", {"producerIdFilters": [p.id], **more})
    p.producers()
    p.read()
    p.offsets()
    old = p.identity()
    p.end(committed)
    p.describe()
    script.call("EndTxn", {**old, "committed": committed})  # a client that has lost the response retries
    script.call("EndTxn", {**old, "committed": not committed})
    p.producers()
    p.read()
    p.offsets()
    p.end(not committed)
    p.add()  # the next transaction
    p.send("c")
    p.end(True)
    p.describe()
    p.read()


def try_each_call(p, **ids):
    """Tries each transactional request in a state in which the producer may not send it."""
    p.add(**ids)
    p.add_offsets(**ids)
    p.commit_offset(7, **ids)
    p.end(True, learn=False, **ids)
    p.end(False, learn=False, **ids)


def fenced(script):
    """A second producer with the same transactional id ends the transaction of the first one."""
    old = Producer(script)
    old.init()
    old.add()
    old.send("a")
    old.add_offsets()
    old.commit_offset(5)
    new = Producer(script)
    new.take_over()
    try_each_call(old)
    old.send("b")
    if script.highest:
        old.init(producerId=old.id, producerEpoch=old.epoch)
    old.read()
    old.offsets()
    new.describe()
    new.add()
    new.send("c")
    try_each_call(old)
    old.send("d")
    new.end(True)
    new.describe()
    new.read()


def unknown_producers(script):
    """Producer ids and epochs that don't exist."""
    p = Producer(script)
    p.init()
    p.add()
    for ids in ({"transactionalId": "unknown"}, {"transactionalId": ""}, {"producerId": p.id + 100000}, {"producerId": -1},
                {"producerEpoch": p.epoch + 1}, {"producerEpoch": p.epoch - 1}):
        try_each_call(p, **ids)
    p.send("a", producer=p.id + 100000)
    p.send("a", producer_epoch=p.epoch + 1)
    p.add(topic="unknown")
    p.add(partitions=[p.partition, 9999])
    p.add(partitions=[])
    p.commit_offset(5, topic="unknown")
    p.commit_offset(5, groupId="")
    p.add_offsets(groupId="")
    script.call("DescribeTransactions", {"transactionalIds": ["unknown", "", p.name]})
    script.call("DescribeProducers", {"topics": [{"name": "unknown", "partitionIndexes": [0]},
                                               {"name": p.topic, "partitionIndexes": [9999]}]})
    p.end(False)


def init_producer_id(script):
    """InitProducerId, with requests that are refused, and by a producer that raises its own epoch."""
    p = Producer(script)
    for timeout in (0, -1, 900001, 900000):
        p.init(transactionTimeoutMs=timeout)
    p.init(transactionalId="")
    script.call("InitProducerId", {"transactionalId": None, "transactionTimeoutMs": 0})
    if script.highest:
        first = {"producerId": p.id, "producerEpoch": p.epoch}
        p.init(**first)
        p.init(**first)  # the response was lost
        p.init()
        p.init(**first)
        for ids in ({"producerId": p.id}, {"producerEpoch": p.epoch}, {"producerId": p.id + 100000, "producerEpoch": p.epoch},
                    {"producerId": p.id, "producerEpoch": p.epoch + 1}, {"producerId": p.id, "producerEpoch": LAST_EPOCH}):
            p.init(**ids)
        Producer(script, "new").init(producerId=p.id, producerEpoch=LAST_EPOCH)
        script.call("InitProducerId", {"transactionalId": None, "transactionTimeoutMs": 0, "producerId": p.id, "producerEpoch": 3})
        p.add()
        p.send("a")
        p.take_over(producerId=p.id, producerEpoch=p.epoch)  # its own transaction is aborted
        p.read()
    p.describe()


def last_epoch(script):
    """After the last epoch of a producer id, the producer gets another id."""
    p = Producer(script, "ends")
    p.init()
    p.add()
    p.send("a")
    old = p.identity()
    p.end(True)
    p.describe()
    script.call("EndTxn", {**old, "committed": True})
    p.add()
    p.send("b")
    p.end(True)
    p.describe()
    p.read()
    p.init()
    try_each_call(p, **old)
    p = Producer(script, "begins")
    p.init()
    if script.highest:
        old = {"producerId": p.id, "producerEpoch": p.epoch}
        p.init(**old)
        p.init(**old)
    p.init()
    p = Producer(script, "fenced")
    p.init()
    p.add()
    p.send("a")
    Producer(script, "fenced").take_over()
    try_each_call(p)
    p.producers()
    p.read()


def timed_out(script):
    """A transaction that takes longer than its timeout is aborted."""
    p = script.producers[script.part]
    p.wait_for_state("the transaction has timed out", lambda state: state == "CompleteAbort")
    p.describe()
    try_each_call(p)
    p.send("b")
    p.producers()
    p.read()
    p.init()
    p.add()
    p.send("c")
    p.end(True)
    p.describe()
    p.read()


def markers(script):
    """Markers that no coordinator of this cluster has sent."""
    p = Producer(script)
    unknown = {"producerId": 123456789, "producerEpoch": 0}
    p.mark(True, coordinator_epoch=5, **unknown)
    p.mark(True, coordinator_epoch=4, **unknown)
    p.init()
    p.add()
    p.send("a")
    p.mark(True, topic="unknown")
    p.mark(False, producerEpoch=p.epoch + 1)
    p.producers()
    p.read()
    p.mark(True, producerEpoch=p.epoch + 1)
    p.mark(True)
    p.send("b")


def refused_batches(script):
    """Batches of transactional producers that a partition refuses."""
    p = Producer(script, "early")
    p.init()
    p.send("not added")
    p.end(True)
    p = Producer(script)
    p.init()
    p.add()
    p.send("a")
    p.send("a", sequence=0)  # again
    p.send("not transactional", transactional=False)
    p.send("gap", sequence=7)
    p.send("b")
    p.producers()
    p.end(True)
    p.describe()
    p.send("late")
    p.read()


def group_members(script):
    """A member of a group commits with its generation (KIP-447)."""
    p = Producer(script)
    p.init()
    p.add_offsets()
    member = script.require("JoinGroup", 3, {"groupId": p.group, "sessionTimeoutMs": 600000, "rebalanceTimeoutMs": 600000,
                                             "protocolType": "consumer", "protocols": [{"name": "range", "metadata": ""}]})["memberId"]
    for ids in ({GENERATION: 1}, {"memberId": "unknown"}, {GENERATION: 1, "memberId": "unknown"},
                {GENERATION: 2, "memberId": member}, {GENERATION: 1, "memberId": member, "groupInstanceId": "i"},
                {GENERATION: 1, "memberId": member}, {}):
        p.commit_offset(5, **(ids if script.highest else {}))
    p.offsets()
    p.end(True)
    p.describe()
    p.offsets()


def member_epochs(script):
    """From version 6 on, TxnOffsetCommit has errors of its own for an unknown group and for a stale member epoch (KIP-1319)."""
    def commit_in_each_version(epoch):
        topic = {"name": TOPIC, "topicId": f"$id:{TOPIC}", "partitions": [{"partitionIndex": 0, "committedOffset": 5}]}
        body = p.identity(groupId=p.group, memberId="m", generationIdOrMemberEpoch=epoch, topics=[topic])
        for version in range(4, script.version("TxnOffsetCommit") + 1):
            script.keep("TxnOffsetCommit", script.exchange("TxnOffsetCommit", version, body))
    if script.highest:
        p = Producer(script)
        p.init()
        p.add_offsets()
        commit_in_each_version(1)
        joined = script.require("ConsumerGroupHeartbeat", 1, {"groupId": p.group, "memberId": "m", "rebalanceTimeoutMs": 600000,
                                                              "subscribedTopicNames": ["none"], "topicPartitions": []})
        for step in (-1, 1, 0):
            commit_in_each_version(joined["memberEpoch"] + step)
        p.end(True)


def deleted_topic(script):
    """A transaction ends although one of its topics was deleted."""
    p = Producer(script)
    p.topic, p.partition = p.name, 0
    script.create_topic(p.topic, 1)
    p.init()
    p.add()
    p.send("a")
    script.call("DeleteTopics", {"topicNames": [p.topic], "timeoutMs": 60000})
    script.wait_for("the broker knows of the deletion", lambda response: error_codes(response) == {"UNKNOWN_TOPIC_OR_PARTITION"},
                    "Metadata", 12, {"topics": [{"name": p.topic}], "allowAutoTopicCreation": False})
    p.end(True)
    p.describe()


def verification(script):
    """The requests by which brokers verify a transaction before they append."""
    if script.highest:
        p = Producer(script)
        p.init()
        p.add(verify=True)
        p.add()
        p.add(verify=True)
        p.add(verify=True, partitions=[p.partition, 0])
        p.add(verify=True, producerEpoch=p.epoch + 1)
        p.add(verify=True, transactionalId="unknown")
        p.end(False)
        p.describe()
        p.add(verify=True)


def open_at_restart(script):
    """The broker is restarted while a transaction is open. A new process that knows the id and the epoch commits it, as Flink does."""
    p = script.producers[script.part]
    p.describe()
    p.producers()
    p.read()
    p.end(True)
    p.describe()
    p.read()


def commit(script):
    whole_transaction(script, True)


def abort(script):
    whole_transaction(script, False)


PARTS = [commit, abort, fenced, unknown_producers, init_producer_id, last_epoch, markers, refused_batches, group_members, deleted_topic,
         verification, open_at_restart, timed_out, member_epochs]


def part_name(transaction_version, highest, play):
    return f"transaction version {transaction_version}, {'highest' if highest else 'lowest'}, {play.__name__}"


def state_partition(name):
    """The partition of __transaction_state for an id, by its hash in Java."""
    code = functools.reduce(lambda h, c: 31 * h + ord(c) & 0xffffffff, name, 0)
    return min(code, (1 << 32) - code) % 50


def store_last_epoch(script, name):
    """Stores a transactional id whose producer has reached the second-to-last epoch, in the coordinator's topic and in Kafka's format."""
    producer_id = script.call("InitProducerId", {"transactionalId": None, "transactionTimeoutMs": 0})["producerId"]
    key = struct.pack(">hh", 0, len(name)) + name.encode()
    value = struct.pack(">hqhibiqq", 0, producer_id, LAST_EPOCH - 1, 60000, 0, -1, now(), -1)
    partition = {"index": state_partition(name), "records": batch((value,), key=key, first=now(), last=now())}
    topic = {"name": "__transaction_state", "partitionData": [partition]}
    script.require("Produce", 9, {"acks": -1, "timeoutMs": 60000, "topicData": [topic]}, client_id="__admin_client")


def open_transaction(script, **fields):
    script.producers[script.part] = p = Producer(script)
    p.init(**fields)
    p.add()
    p.send("a")


def test_script(program, recording, tmp_path):
    """In a fixed sequence of transactional requests, each gets the same response as from Kafka, field by field."""
    broker = program.node(tmp_path, SETTINGS)
    script = TransactionScript(broker)
    broker.start()
    script.create_topic(TOPIC, PARTITIONS)
    script.wait_ready()
    for version, highest in itertools.product((2, 1), (False, True)):
        script.begin("before the restart")
        for name in ("ends", "begins", "fenced"):
            store_last_epoch(script, transactional_id(part_name(version, highest, last_epoch), name))
        script.begin(part_name(version, highest, open_at_restart))
        open_transaction(script)
    broker.stop()
    broker.start()
    script.wait_ready()
    for version in (2, 1):
        if version == 1:
            script.begin("downgrade")
            script.downgrade()
        for highest in (False, True):  # their timeouts pass during the other parts
            script.begin(part_name(version, highest, timed_out), highest)
            open_transaction(script, transactionTimeoutMs=TIMEOUT_MS)
        for play, highest in itertools.product(PARTS, (False, True)):
            script.begin(part_name(version, highest, play), highest)
            play(script)
    broker.stop()
    recording.check(script.cases())
