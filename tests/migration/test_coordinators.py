"""Groups, transactions and share state move between a Kafka broker and a weir broker, and their clients notice nothing.

A story is what the clients of one group or transactional id do. At each `yield`, the coordinators and the partitions' leader may move.
Each story begins once in every placement. Meanwhile both brokers compact their replicas of the coordinators' topics."""
import base64
import itertools
import os
import re
import struct

import pytest

from harness import kafka, wire
from harness.cluster import Cluster
from harness.node import BROKER, COMBINED, weir_program
from harness.replica_files import NotWhole, read_replica
from harness.wait import LIMIT, until
from interop.batches import batch
from interop.protocol import NOT_LOADED, Client, now
from interop.responses import error_codes
from interop.test_streams_groups import NO_TASKS, subtopology
from migration.production import KAFKA_COMPLAINTS

pytestmark = [pytest.mark.kafka, pytest.mark.soak]

KAFKA, WEIR, THIRD = 1, 2, 3  # node ids
GROUPS, TRANSACTIONS, SHARES, LETTERS = "__consumer_offsets", "__transaction_state", "__share_group_state", "dlq.letters"
PARTITIONS = {"orders": 3, "events": 3, "queue": 1}
NEVER_MS, QUEUE_RECORDS, TRANSACTIONAL = 900000, 10, 0x10
TOPIC_CONFIG, BROKER_CONFIG, GROUP_CONFIG = 2, 4, 32
ACCEPT, RELEASE, REJECT = 1, 2, 3
LATEST, EARLIEST, TWO_PRUNINGS_S = -1, -2, 120
SETTINGS = [*(f"{topic}.{setting}" for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
              for setting in ("num.partitions=1", "replication.factor=2")),
            *(f"group.{kind}.{setting}" for kind in ("consumer", "share", "streams")
              for setting in (f"max.session.timeout.ms={NEVER_MS}", f"session.timeout.ms={NEVER_MS}", "assignment.interval.ms=0")),
            *(f"group.{kind}.assignor.offload.enable=false" for kind in ("consumer", "share", "streams")),
            f"broker.session.timeout.ms={NEVER_MS}",
            "group.initial.rebalance.delay.ms=0", "group.streams.initial.rebalance.delay.ms=0", "auto.leader.rebalance.enable=false",
            "log.cleaner.dedupe.buffer.size=2000000", "log.cleaner.backoff.ms=1000", "log.index.size.max.bytes=65536",
            "log.flush.offset.checkpoint.interval.ms=1000", "replica.fetch.backoff.ms=20", "replica.fetch.wait.max.ms=100",
            "share.coordinator.snapshot.update.records.per.snapshot=3", "share.coordinator.state.topic.prune.interval.ms=2000",
            "share.coordinator.cold.partition.snapshot.interval.ms=2000", f"add.partitions.to.txn.retry.backoff.max.ms={LIMIT * 1000}"]


def succeeds(response):
    return error_codes(response) <= {"NONE"}


class MixedCluster(Cluster):
    def __init__(self, directory, version, transaction_version):
        super().__init__(directory, [COMBINED, BROKER, BROKER], SETTINGS, kafka.KafkaProgram(version))
        self.is_kafka_3, self.transaction_version, self.leaders = version.startswith("3."), transaction_version, {}
        self.node(KAFKA).settings += [r"broker.rack=z\u00fcrich"]
        self.node(KAFKA).format_flags = [] if self.is_kafka_3 else [f"--feature=transaction.version={transaction_version}"]
        self.node(WEIR).switch_to(weir_program).settings += ["broker.rack=bern", "num.serving.threads=2"]
        self.client = Client(self.node(KAFKA))
        self.node(KAFKA).start().wait_for_output("Kafka Server started")
        self.node(WEIR).start()
        self.coordinator_topics = [GROUPS, TRANSACTIONS] + [SHARES] * (not self.is_kafka_3)
        for key_type in range(len(self.coordinator_topics)):
            self.call(WEIR, "FindCoordinator", 6, {"keyType": key_type, "coordinatorKeys": ["g:AAAAAAAAAAAAAAAAAAAAAg:0"]})
        for topic, partitions in {**PARTITIONS, LETTERS: 1}.items():
            created = self.call(KAFKA, "CreateTopics", 7,
                                {"topics": [{"name": topic, "numPartitions": partitions, "replicationFactor": 2}]})
            self.client.topic_ids[topic] = created["topics"][0]["topicId"]
        self.let_kafka_compact(False)
        for topic in (GROUPS, TRANSACTIONS):
            self.configure(TOPIC_CONFIG, topic, {"segment.ms": "1000", "min.cleanable.dirty.ratio": "0"})
        self.move({"queue": KAFKA})
        self.produce({"queue": [0]}, QUEUE_RECORDS)

    def call(self, to, api, version, body, done=succeeds, retry=(), **options):
        """Repeats a request until done(response). It fails on errors that aren't in `retry`. to: a node id, or a topic for its leader."""
        def check(response):
            assert done(response) or error_codes(response) <= {"NONE", *NOT_LOADED, *retry}, f"{api} with {self.leaders}: {response}"
            return not error_codes(response) & NOT_LOADED and done(response)
        self.client.node = self.node(self.leaders.get(to, to))
        if options.get("mode") == "send":
            return self.client.exchange(api, version, body, **options)
        return self.client.wait_for(f"{api} with {self.leaders}: {body}", check, api, version, body, **options)

    def configure(self, resource_type, name, settings):
        configs = [{"name": key, "value": value} for key, value in settings.items()]
        self.call(KAFKA, "IncrementalAlterConfigs", 1,
                  {"resources": [{"resourceType": resource_type, "resourceName": name, "configs": configs}]})

    def let_kafka_compact(self, allowed):
        """Kafka's group coordinator can fail to load __consumer_offsets while Kafka compacts that topic (KAFKA-21117). A coordinator loads
        when the topic's leader moves, so Kafka may compact only while no leader moves. weir compacts at any time."""
        self.configure(BROKER_CONFIG, str(KAFKA), {"log.cleaner.min.compaction.lag.ms": str(0 if allowed else NEVER_MS)})

    def move(self, leaders):
        """Waits until both brokers know the new leaders."""
        def is_known(response):
            return succeeds(response) and all(p["leaderId"] == leaders[t["name"]] for t in response["topics"] for p in t["partitions"])
        numbers = {topic: list(range(PARTITIONS.get(topic, 1))) for topic in leaders}
        self.call(KAFKA, "AlterPartitionReassignments", 0, {"topics": [
            {"name": topic, "partitions": [{"partitionIndex": p, "replicas": [to, KAFKA + WEIR - to]} for p in numbers[topic]]}
            for topic, to in leaders.items()]})
        self.call(KAFKA, "ElectLeaders", 2, {"topicPartitions": [{"topic": t, "partitions": p} for t, p in numbers.items()]},
                  lambda response: error_codes(response) <= {"NONE", "ELECTION_NOT_NEEDED"})
        self.leaders.update(leaders)
        for node in (KAFKA, WEIR):
            self.call(node, "Metadata", 12, {"topics": [{"name": topic} for topic in leaders], "allowAutoTopicCreation": False}, is_known,
                      retry={"UNKNOWN_TOPIC_OR_PARTITION"})
        for topic in leaders:
            self.list_offset(topic)

    def list_offset(self, topic, isolation=0, timestamp=LATEST):
        """Returns the sum over the topic's partitions."""
        partitions = [{"partitionIndex": p, "timestamp": timestamp} for p in range(PARTITIONS.get(topic, 1))]
        body = {"replicaId": -1, "isolationLevel": isolation, "topics": [{"name": topic, "partitions": partitions}]}
        response = self.call(topic, "ListOffsets", 5, body,
                             retry={"NOT_LEADER_OR_FOLLOWER", "OFFSET_NOT_AVAILABLE", "UNKNOWN_TOPIC_OR_PARTITION"})
        return sum(p["offset"] for p in response["topics"][0]["partitions"])

    def produce(self, partitions, count=1, transactional_id=None, options=None, **fields):
        records = batch([b"v"] * count, first=(timestamp := now()), last=timestamp, **fields)
        data = [{"name": t, "partitionData": [{"index": p, "records": records} for p in numbers]} for t, numbers in partitions.items()]
        return self.call(data[0]["name"], "Produce", 12 if self.transaction_version == 2 else 11,
                         {"acks": -1, "timeoutMs": LIMIT * 1000, "topicData": data, "transactionalId": transactional_id},
                         retry={"NOT_ENOUGH_REPLICAS"}, **options or {})  # the coordinator is loading

    def commit(self, group, offset, member="", epoch=-1):
        self.call(GROUPS, "OffsetCommit", 9, {"groupId": group, "memberId": member, "generationIdOrMemberEpoch": epoch,
                                              "topics": offsets(offset, [0])})

    def committed(self, group):
        body = {"groups": [{"groupId": group, "topics": [{"name": "orders", "partitionIndexes": [0]}]}], "requireStable": True}
        response = self.call(GROUPS, "OffsetFetch", 8, body, lambda response: True)
        partition = response["groups"][0]["topics"][0]["partitions"][0]
        return partition["committedOffset"] if succeeds(partition) else partition["errorCode"]


def offsets(offset, partitions):
    return [{"name": "orders", "partitions": [{"partitionIndex": p, "committedOffset": offset} for p in partitions]}]


def deletion(c, group):
    c.call(GROUPS, "DeleteGroups", 2, {"groupsNames": [group]})
    yield
    assert c.committed(group) == -1
    assert group not in [entry["groupId"] for entry in c.call(GROUPS, "ListGroups", 4, {})["groups"]]


# ---- Groups ----

class ClassicMember:
    SUBSCRIPTION = struct.pack(">hi", 0, 1) + wire.text("orders") + struct.pack(">i", -1)
    ASSIGNMENT = struct.pack(">hi", 0, 1) + wire.text("orders") + struct.pack(">5i", 3, 0, 1, 2, -1)

    def __init__(self, c, group):
        self.c, self.identity = c, {"groupId": group, "groupInstanceId": "static", "memberId": ""}
        self.join()

    def join(self):
        joined = self.c.call(GROUPS, "JoinGroup", 5, {
            **self.identity, "sessionTimeoutMs": NEVER_MS, "rebalanceTimeoutMs": NEVER_MS, "protocolType": "consumer",
            "protocols": [{"name": "range", "metadata": self.SUBSCRIPTION}]})
        self.identity["memberId"], self.generation = joined["memberId"], joined["generationId"]
        self.send("SyncGroup", assignments=[{"memberId": joined["memberId"], "assignment": self.ASSIGNMENT}])

    def send(self, api, **fields):
        return self.c.call(GROUPS, api, 3, {**self.identity, "generationId": self.generation, **fields})

    def leave(self):
        self.c.call(GROUPS, "LeaveGroup", 3, {"groupId": self.identity["groupId"], "members": [{"groupInstanceId": "static"}]})


class Member:
    """A member of a consumer, share or streams group. Each heartbeat has all fields, as a client's first one to a new coordinator."""

    def __init__(self, c, kind, group, name, topology=None, **fields):
        self.c, self.kind, self.epoch, self.count = c, kind, 0, 0
        self.fields = {"groupId": group, "memberId": name, **fields, **({} if kind == "Share" else {"rebalanceTimeoutMs": NEVER_MS})}
        self.owned = {"Consumer": {"topicPartitions": []}, "Share": {}, "Streams": NO_TASKS}[kind]
        self.beat(**{"topology": topology} if topology else {})

    def beat(self, **fields):
        response = self.c.call(GROUPS, f"{self.kind}GroupHeartbeat", int(self.kind != "Streams"),
                               {**self.fields, **self.owned, "memberEpoch": self.epoch, **fields})
        self.epoch, assignment = response["memberEpoch"], response.get("assignment") or response
        if (topics := assignment.get("topicPartitions", assignment.get("activeTasks"))) is not None:
            self.owned, self.count = {key: assignment[key] for key in self.owned}, sum(len(t["partitions"]) for t in topics)
        return self.epoch, self.count


def settle(members, partitions):
    """Waits until the members share the partitions. Then their epoch must survive a move."""
    def is_settled():
        epochs, counts = zip(*(member.beat() for member in members))
        return len(set(epochs)) == 1 and all(counts) and sum(counts) == partitions
    until("the members share the partitions", is_settled)
    before = [member.beat() for member in members]
    yield
    assert [member.beat() for member in members] == before, f"{members[0].fields} has rebalanced with {members[0].c.leaders}"


def classic_group(c, name):
    member = ClassicMember(c, name)
    c.commit(name, 5, member.identity["memberId"], member.generation)
    yield
    member.send("Heartbeat")
    assert base64.b64decode(member.send("SyncGroup")["assignment"]) == member.ASSIGNMENT
    assert ClassicMember(c, name).generation == member.generation
    yield
    member.leave()
    yield
    assert c.committed(name) == 5
    yield from deletion(c, name)


def invalid_names(c, name):
    """Both kinds replace invalid UTF-8, so all these joins are those of one static member in one group."""
    group = name + "\ufffd"
    for invalid in (b"\xfe", b"\xff", b"\xe2\x82"):
        c.committed(group)  # waits for the coordinator
        with wire.Connection(c.node(c.leaders[GROUPS]).bootstrap) as connection:
            assert connection.exchange(wire.join_group(name.encode() + invalid, invalid, invalid))[8:14] == struct.pack(">hi", 0, 1)
        described = c.call(GROUPS, "DescribeGroups", 4, {"groups": [group]}, lambda response: response["groups"][0]["members"])
        [member] = described["groups"][0]["members"]
        c.call(GROUPS, "SyncGroup", 3, {"groupId": group, "generationId": 1, "memberId": member["memberId"]})
        yield


def consumer_group(c, name):
    a = Member(c, "Consumer", name, "a", subscribedTopicNames=["orders", "events", "missing"], instanceId="static")
    yield from settle([a], 6)
    b = Member(c, "Consumer", name, "b", subscribedTopicRegex="ord.*|queue")
    a.beat()
    yield
    yield from settle([a, b], 7)
    a.beat(memberEpoch=-2)
    yield
    a = Member(c, "Consumer", name, "a2", subscribedTopicNames=["orders", "events", "missing"], instanceId="static")
    assert a.epoch == b.epoch
    b.beat(memberEpoch=-1)
    yield from settle([a], 6)
    c.commit(name, 7, "a2", a.epoch)
    a.beat(memberEpoch=-1)
    yield
    assert c.committed(name) == 7
    yield from deletion(c, name)


def upgrade_and_downgrade(c, name):
    old = ClassicMember(c, name)
    yield
    new = Member(c, "Consumer", name, "new", subscribedTopicNames=["orders"])
    yield
    old.join()
    assert new.beat()[1] > 0
    yield
    old.send("Heartbeat")
    new.beat(memberEpoch=-1)
    yield
    old.join()
    yield
    old.send("Heartbeat")
    old.leave()
    yield from streams_group(c, name)


def streams_group(c, name):
    topology = {"epoch": 1, "subtopologies": [subtopology("1", ["orders"], changelogs=["events"]), subtopology("0", ["queue"])]}
    tags = [{"key": key, "value": "v"} for key in ("zone", "cluster")]
    a = Member(c, "Streams", name, "a", topology, processId="a", clientTags=tags, userEndpoint={"host": "a", "port": 1})
    yield from settle([a], 4)
    b = Member(c, "Streams", name, "b", topology, processId="b")
    a.beat()
    yield
    yield from settle([a, b], 4)
    for member in (a, b):
        member.beat(memberEpoch=-1)
        yield
    yield from deletion(c, name)


# ---- Share groups ----

def consume(c, group, types):
    """Acquires the available records in a new session, acknowledges each as `types` says or else releases it, and returns their
    delivery counts."""
    def request(epoch, **fields):
        return {"groupId": group, "memberId": "a", "shareSessionEpoch": epoch,
                "topics": [{"topicId": "$id:queue", "partitions": [{"partitionIndex": 0, **fields}]}]}
    response = c.call("queue", "ShareFetch", 2, {**request(0), "maxWaitMs": 1000, "maxRecords": 100, "batchSize": 100},
                      lambda response: "firstOffset" in str(response), retry={"NOT_LEADER_OR_FOLLOWER"})
    counts = {offset: acquired["deliveryCount"] for acquired in response["responses"][0]["partitions"][0]["acquiredRecords"]
              for offset in range(acquired["firstOffset"], acquired["lastOffset"] + 1)}
    acks = [{"firstOffset": offset, "lastOffset": offset, "acknowledgeTypes": [types.get(offset, RELEASE)]} for offset in counts]
    c.call("queue", "ShareAcknowledge", 2, request(-1, acknowledgementBatches=acks))
    return counts


def set_start_offset(c, group, offset):
    c.call(GROUPS, "AlterShareGroupOffsets", 0,
           {"groupId": group, "topics": [{"topicName": "queue", "partitions": [{"partitionIndex": 0, "startOffset": offset}]}]})


def share_lag(c, group):
    body = {"groups": [{"groupId": group, "topics": [{"topicName": "queue", "partitions": [0]}]}]}
    return c.call(GROUPS, "DescribeShareGroupOffsets", 1, body)["groups"][0]["topics"][0]["partitions"][0]["lag"]


def share_group(c, name):
    for offset in (8, 4):
        set_start_offset(c, name, offset)
        assert share_lag(c, name) == QUEUE_RECORDS - offset
    member = Member(c, "Share", name, "a", subscribedTopicNames=["queue", "orders"])
    yield from settle([member], 4)
    assert consume(c, name, {4: ACCEPT, 6: ACCEPT, 8: REJECT}) == dict.fromkeys(range(4, 10), 1)
    yield
    assert share_lag(c, name) == 3
    assert consume(c, name, {5: ACCEPT, 9: ACCEPT}) == {5: 2, 7: 2, 9: 2}
    yield
    assert consume(c, name, {7: ACCEPT}) == {7: 3}
    member.beat(memberEpoch=-1)
    yield
    assert share_lag(c, name) == 0
    yield from deletion(c, name)


def state_beyond_the_log(c, name):
    """As after an unclean election. Only weir's leaders remove such state."""
    def call(api, **fields):
        body = {"groupId": name, "topics": [{"topicId": "$id:queue", "partitions": [{"partition": 0, **fields}]}]}
        return c.call(SHARES, f"{api}ShareGroupState", 0, body)["results"][0]["partitions"][0]
    if c.leaders["queue"] == WEIR:
        call("Initialize", stateEpoch=1, startOffset=6)
        call("Read")
        call("Write", stateEpoch=1, startOffset=6,
             stateBatches=[{"firstOffset": 8, "lastOffset": 20, "deliveryState": 2, "deliveryCount": 1}])
        assert consume(c, name, {}) == {6: 1, 7: 1}
        yield
        assert consume(c, name, {}) == {6: 2, 7: 2}
        assert call("Read", leaderEpoch=1 << 20)["stateBatches"][-1]["lastOffset"] == QUEUE_RECORDS - 1


def dead_letter(c, name):
    c.configure(TOPIC_CONFIG, LETTERS, {"errors.deadletterqueue.group.enable": "true"})
    c.configure(GROUP_CONFIG, name, {"errors.deadletterqueue.topic.name": LETTERS})
    set_start_offset(c, name, 9)
    yield
    before = c.list_offset(LETTERS)
    consume(c, name, {9: REJECT})
    until("the record is archived", lambda: share_lag(c, name) == 0)
    until("its letter is written", lambda: c.list_offset(LETTERS) == before + 1)


# ---- Transactions ----

class Producer:
    PARTITIONS = {"orders": [2, 0, 1], "events": [1, 2, 0]}

    def __init__(self, c, name):
        self.c, self.name, self.bumps_epoch = c, name, c.transaction_version == 2
        self.adopt(self.call("InitProducerId", 4, {"transactionalId": name, "transactionTimeoutMs": NEVER_MS}))

    def call(self, api, version, body):
        return self.c.call(TRANSACTIONS, api, version, body, retry={"CONCURRENT_TRANSACTIONS"})

    def adopt(self, response):
        self.id, self.epoch, self.sequence = response["producerId"], response["producerEpoch"], 0
        self.identity = {"transactionalId": self.name, "producerId": self.id, "producerEpoch": self.epoch}

    def add_partitions(self):
        if not self.bumps_epoch:
            fields = {**self.identity, "topics": [{"name": topic, "partitions": numbers} for topic, numbers in self.PARTITIONS.items()]}
            self.call("AddPartitionsToTxn", 3, {f"v3AndBelow{key[0].upper()}{key[1:]}": value for key, value in fields.items()})

    def produce(self, **options):
        return self.c.produce(self.PARTITIONS, 1, self.name, options, attributes=TRANSACTIONAL, producer=self.id, producer_epoch=self.epoch,
                              sequence=self.sequence)

    def write(self, offset, offset_partitions):
        self.add_partitions()
        self.produce()
        self.sequence += 1
        if not self.bumps_epoch:
            self.call("AddOffsetsToTxn", 4, {**self.identity, "groupId": self.name})
        self.c.call(GROUPS, "TxnOffsetCommit", 4 + self.bumps_epoch,
                    {**self.identity, "groupId": self.name, "topics": offsets(offset, offset_partitions)})

    def wait_for_state(self, state):
        self.c.call(TRANSACTIONS, "DescribeTransactions", 0, {"transactionalIds": [self.name]},
                    lambda response: response["transactionStates"][0]["transactionState"] == state)

    def end(self, commit):
        response = self.call("EndTxn", 4 + self.bumps_epoch, {**self.identity, "committed": commit})
        if self.bumps_epoch:
            self.adopt(response)


def transactions(c, name):
    producer = Producer(c, name)
    yield
    producer.write(1, [0, 1])  # compaction will keep half of this batch
    yield
    assert c.committed(name) == "UNSTABLE_OFFSET_COMMIT"
    producer.end(commit=True)
    producer.write(2, [0])
    first_attempt = producer.identity
    producer.end(commit=True)
    yield
    producer.identity = first_attempt  # as if the response had been lost
    producer.end(commit=True)
    until("the offset is committed", lambda: c.committed(name) == 2)
    producer.write(3, [0])
    yield
    Producer(c, name)
    yield
    until("the offset is aborted", lambda: c.committed(name) == 2)
    c.call(TRANSACTIONS, "EndTxn", 4, {**producer.identity, "committed": True}, lambda response: response["errorCode"] == "PRODUCER_FENCED")


def check_concurrent_producers(c):
    """Their checks queue up while Kafka's coordinator is paused, and then share requests."""
    c.move({TRANSACTIONS: KAFKA, **dict.fromkeys(PARTITIONS, WEIR)})
    producers = [Producer(c, f"concurrent-{i}") for i in range(20)]
    for producer in producers:
        producer.add_partitions()
    c.node(KAFKA).pause()
    for producer in producers:
        producer.produce(mode="send", connection=producer.name)
    c.node(KAFKA).resume()
    for producer in producers:
        producer.produce(mode="receive", connection=producer.name)
        producer.end(commit=True)


def start_lone_leader(c):
    """Starts the third broker, with the only replica of the topic "lone"."""
    third = c.node(THIRD).switch_to(weir_program).start()
    c.call(KAFKA, "CreateTopics", 7, {"topics": [{"name": "lone", "numPartitions": -1, "replicationFactor": -1,
                                                  "assignments": [{"partitionIndex": 0, "brokerIds": [THIRD]}]}]})
    c.leaders["lone"] = THIRD
    c.list_offset("lone")  # waits until it leads
    return third


def check_prepared_transactions(c):
    """One kind decides a commit while a partition's leader is paused. The other kind completes it."""
    third = start_lone_leader(c)
    for first, second in itertools.permutations((KAFKA, WEIR)):
        c.move({TRANSACTIONS: first})
        start = c.list_offset("lone")
        producer = Producer(c, f"prepared-{first}")
        producer.PARTITIONS = {"lone": [0]}
        producer.write(1, [0])
        third.pause()
        os.waitid(os.P_PID, third.popen.pid, os.WSTOPPED | os.WNOWAIT)  # on a busy machine, a thread could still write the marker
        producer.end(commit=True)
        c.move({TRANSACTIONS: second})
        producer.wait_for_state("PrepareCommit")
        third.resume()
        producer.wait_for_state("CompleteCommit")
        assert c.list_offset("lone", isolation=1) > start and c.committed(producer.name) == 1


def stop_and_check_output(c):
    c.node(WEIR).stop()
    complaints = re.compile(f"{KAFKA_COMPLAINTS.pattern}|IllegalStateException|Unknown message key|can't be decoded")
    assert not [line for node in c.nodes for line in node.output().splitlines() if complaints.search(line)][:3]


def is_compacted(node, topic):
    batches = read_replica(node.data / f"{topic}-0")
    return any(a.end < b.first for a, b in itertools.pairwise(batches))


@pytest.mark.parametrize("version, transaction_version", [("3.9.1", 0), ("4.3.1", 0), ("4.3.1", 2), ("4.4.0", 1), ("4.4.0", 2)])
def test_coordinators_move(tmp_path, version, transaction_version):
    """No member rebalances, no offset or acknowledgement changes, each transaction ends as decided, and both brokers load every record."""
    c = MixedCluster(tmp_path, version, transaction_version)
    stories = [classic_group, invalid_names, transactions]
    stories += [] if c.is_kafka_3 else [consumer_group, upgrade_and_downgrade, streams_group, share_group, state_beyond_the_log]
    stories += [dead_letter] if version >= "4.4" else []
    placements, running = list(itertools.product((KAFKA, WEIR), repeat=3)), []
    for turn, (data, states, groups) in enumerate(itertools.cycle(placements)):
        c.move({**dict.fromkeys(c.coordinator_topics, states), GROUPS: groups, LETTERS: groups, **dict.fromkeys(PARTITIONS, data)})
        running += [story(c, f"{story.__name__}-{turn}") for story in stories if turn < len(placements)]
        running = [story for story in running if next(story, "ended") is None]
        if turn == len(placements):
            c.let_kafka_compact(True)
            for node, topic in itertools.product(c.nodes[:2], (GROUPS, TRANSACTIONS)):
                until(f"node {node.id} has compacted {topic}", lambda: is_compacted(node, topic), ignore=(NotWhole, OSError))
            c.let_kafka_compact(False)
        if not running:
            break
    check_concurrent_producers(c)
    check_prepared_transactions(c)
    until("no transaction is open", lambda: all(c.list_offset(topic, isolation=1) == c.list_offset(topic) for topic in PARTITIONS))
    if c.is_kafka_3:
        for kind in ("Consumer", "Share", "Streams"):
            c.call(WEIR, f"{kind}GroupHeartbeat", 1, {"groupId": "g"}, lambda response: response["errorCode"] == "UNSUPPORTED_VERSION")
    c.node(THIRD).stop()
    stop_and_check_output(c)


def test_kafka_loads_share_state_that_weir_has_pruned(tmp_path):
    """No acknowledgement or delivery count is lost, although the records that stored them are gone."""
    c = MixedCluster(tmp_path, kafka.VERSION, 2)
    c.move(dict.fromkeys([*c.coordinator_topics, "queue"], WEIR))
    for group in ("idle", "busy", "deleted"):
        set_start_offset(c, group, 6)
        consume(c, group, {6: ACCEPT, 8: ACCEPT})
    c.call(GROUPS, "DeleteGroups", 2, {"groupsNames": ["deleted"]})
    end = c.list_offset(SHARES)
    until("weir has pruned the log", lambda: c.list_offset(SHARES, timestamp=EARLIEST) >= end, TWO_PRUNINGS_S + LIMIT, longest_pause=2)
    assert consume(c, "busy", {7: ACCEPT}) == {7: 2, 9: 2}
    c.move(dict.fromkeys([*c.coordinator_topics, "queue"], KAFKA))
    assert c.list_offset(SHARES, timestamp=EARLIEST) >= end
    assert (share_lag(c, "idle"), share_lag(c, "busy"), share_lag(c, "deleted")) == (2, 1, -1)
    assert consume(c, "idle", {}) == {7: 2, 9: 2}
    assert consume(c, "busy", {}) == {9: 3}
    stop_and_check_output(c)


@pytest.mark.parametrize("version, kafka_state", [("3.9.1", "PrepareAbort"), ("4.4.0", "CompleteAbort")])
def test_marker_for_a_partition_without_leader(tmp_path, version, kafka_state):
    """weir waits for a leader. Kafka 4.4 skips the marker, as docs/compatibility.md warns."""
    c = MixedCluster(tmp_path, version, 0)
    third = start_lone_leader(c)
    for coordinator, state in (WEIR, "PrepareAbort"), (KAFKA, kafka_state):
        c.move({TRANSACTIONS: coordinator, GROUPS: coordinator})
        producer = Producer(c, f"leaderless-{coordinator}")
        producer.PARTITIONS = {"lone": [0]}
        producer.write(1, [0])
        third.stop()
        c.call(coordinator, "Metadata", 12, {"topics": [{"name": "lone"}]},
               lambda response: response["topics"][0]["partitions"][0]["leaderId"] == -1)
        producer.end(commit=False)
        producer.wait_for_state(state)
        c.call(KAFKA, "UnregisterBroker", 0, {"brokerId": THIRD})  # or its old session would have to time out
        third.start()
        producer.wait_for_state("CompleteAbort")
        assert (c.list_offset("lone", isolation=1) == c.list_offset("lone")) == (state == "PrepareAbort")
