"""The group APIs respond as Kafka's do: for groups of both protocols, groups that only commit offsets, and groups that change their
protocol. Each part of the script runs with the lowest and with the highest version of each API."""
import itertools
import struct

import pytest

from harness.wait import until
from interop.protocol import GROUP, Script
from interop.responses import UNKNOWN_ID

pytestmark = pytest.mark.java

VERSIONS = {
    "FindCoordinator": (0, 6), "JoinGroup": (0, 9), "SyncGroup": (0, 5), "Heartbeat": (0, 4), "LeaveGroup": (0, 5), "OffsetCommit": (2, 10),
    "OffsetFetch": (1, 10), "OffsetDelete": (0, 0), "DeleteGroups": (0, 3), "DescribeGroups": (0, 6), "ListGroups": (0, 5),
    "ConsumerGroupHeartbeat": (0, 1), "ConsumerGroupDescribe": (0, 1),
}
NEVER_MS = 900000  # a timeout that no test reaches
TIMEOUT_MS = 4000  # a timeout that a test waits for; a few calls must fit into it
SETTINGS = ["group.initial.rebalance.delay.ms=0", "group.min.session.timeout.ms=100", "group.max.size=3", "group.consumer.max.size=3",
            "group.consumer.assignment.interval.ms=0", f"group.consumer.max.session.timeout.ms={NEVER_MS}",
            f"group.consumer.session.timeout.ms={NEVER_MS}", "group.consumer.min.heartbeat.interval.ms=100",
            "group.consumer.heartbeat.interval.ms=400", "offset.metadata.max.bytes=100"]
TOPIC, OTHER = "t", "other"


def subscription():
    """The metadata of a member with the protocol type `consumer`."""
    return struct.pack(">hih", 0, 1, len(TOPIC)) + TOPIC.encode() + b"\xff" * 4


def assignment(*partitions):
    return subscription()[:-4] + struct.pack(f">i{len(partitions)}i", len(partitions), *partitions) + b"\xff" * 4


class Group:
    def __init__(self, script):
        self.script, self.name = script, script.part.replace(", ", "-")

    def commit(self, offset=5, topic=TOPIC, partition=0, metadata="m", **ids):
        body = {"groupId": self.name, "generationIdOrMemberEpoch": -1, "memberId": "", "topics": [{
            "name": topic, "topicId": f"$id:{topic}", "partitions": [
                {"partitionIndex": partition, "committedOffset": offset, "committedMetadata": metadata}]}], **ids}
        return self.script.call("OffsetCommit", body)

    def fetch(self, topics=((TOPIC, (0, 1)),), **ids):
        """Sends OffsetFetch in the old or the new format. Only the new format names the member."""
        topics = topics and [{"name": name, "partitionIndexes": partitions} for name, partitions in topics]
        if self.script.highest:
            topics = topics and [{**t, "topicId": f"$id:{t['name']}"} for t in topics]
            return self.script.call("OffsetFetch", {"groups": [{"groupId": self.name, "topics": topics, **ids}]})
        return self.script.call("OffsetFetch", {"groupId": self.name, "topics": topics or []})

    def describe(self):
        """Describes the group by the APIs of both protocols."""
        self.script.call("DescribeGroups", {"groups": [self.name]})
        self.script.call("ConsumerGroupDescribe", {"groupIds": [self.name]})

    def wait_until_empty(self):
        self.script.wait_for(f"{self.name} is empty", lambda response: response["groups"][0]["groupState"] == "Empty",
                             "DescribeGroups", 5, {"groups": [self.name]})

    def listed(self, **filters):
        """Sends ListGroups, and records only this group's entry."""
        response = self.script.call("ListGroups", filters if self.script.highest else {})
        response["groups"] = [g for g in response["groups"] if g["groupId"] == self.name]

    def delete_offset(self, topic=TOPIC, partition=0):
        self.script.call("OffsetDelete", {"groupId": self.name, "topics": [{"name": topic, "partitions": [{"partitionIndex": partition}]}]})

    def delete(self):
        self.script.call("DeleteGroups", {"groupsNames": [self.name]})

    def inspect(self):
        self.describe()
        self.listed()
        self.fetch()


class Member:
    """A member of the classic protocol. It has a connection of its own, because its requests may have to wait."""

    def __init__(self, group, name, instance=None, session_ms=NEVER_MS, rebalance_ms=NEVER_MS, kind="consumer", protocols=("range",)):
        self.group, self.script, self.name, self.instance = group, group.script, name, instance
        self.id, self.generation, self.connection = "", -1, f"{group.name}/{name}"
        self.join_fields = {"sessionTimeoutMs": session_ms, "rebalanceTimeoutMs": rebalance_ms, "protocolType": kind,
                            "protocols": [{"name": p, "metadata": subscription()} for p in protocols]}

    def identity(self, **fields):
        static = {"groupInstanceId": self.instance} if self.instance else {}
        return {"groupId": self.group.name, "memberId": self.id, **static, **fields}

    def call(self, api, body, **more):
        return self.script.call(api, body, connection=self.connection, **more)

    def learn(self, response):
        if response.get("memberId"):
            self.id = response["memberId"]
            self.script.normalizer.names[self.id] = f"<{self.name}>"
        if response.get("errorCode") == "NONE":
            self.generation = response["generationId"]
        return response

    def join(self, **fields):
        response = self.learn(self.call("JoinGroup", self.identity(**self.join_fields, **fields)))
        if response.get("errorCode") == "MEMBER_ID_REQUIRED":
            response = self.learn(self.call("JoinGroup", self.identity(**self.join_fields, **fields)))
        return response

    def begin(self, api, body):
        """Sends a request whose response may wait for other members."""
        self.script.exchange(api, self.script.version(api), body, connection=self.connection, mode="send")

    def begin_join(self, **fields):
        if not self.id and not self.instance and self.script.highest:
            self.learn(self.call("JoinGroup", self.identity(**self.join_fields, **fields)))
        self.begin("JoinGroup", self.identity(**self.join_fields, **fields))

    def end_join(self):
        return self.learn(self.call("JoinGroup", {}, mode="receive"))

    def sync_body(self, assignments=None, **fields):
        """assignments: member -> its partitions, as the leader decides."""
        protocol = {"protocolType": self.join_fields["protocolType"], "protocolName": self.join_fields["protocols"][0]["name"]}
        given = [{"memberId": m.id, "assignment": assignment(*p)} for m, p in (assignments or {}).items()]
        return self.identity(**{"generationId": self.generation, "assignments": given, **protocol, **fields})

    def sync(self, assignments=None, **fields):
        return self.call("SyncGroup", self.sync_body(assignments, **fields))

    def begin_sync(self):
        self.begin("SyncGroup", self.sync_body())

    def end_sync(self):
        return self.call("SyncGroup", {}, mode="receive")

    def heartbeat(self, **fields):
        self.call("Heartbeat", self.identity(**{"generationId": self.generation, **fields}))

    def wait_for_rebalance(self):
        """Waits for the rebalance that another member's pending request starts."""
        self.script.call_until("a rebalance begins", lambda response: response["errorCode"] != "NONE", "Heartbeat",
                               self.identity(generationId=self.generation), connection=self.connection)

    def commit(self, offset=5, **fields):
        ids = {k: v for k, v in self.identity().items() if k != "groupId"}
        return self.group.commit(offset, **{"generationIdOrMemberEpoch": self.generation, **ids, **fields})

    def leave(self, **fields):
        ids = self.identity(**fields)
        return self.call("LeaveGroup", {"groupId": ids.pop("groupId"), "members": [ids]} if self.script.highest else ids)


def stable_group(script, **fields):
    """A stable group: its leader and another member."""
    group = Group(script)
    a, b = Member(group, "a", **fields), Member(group, "b", **fields)
    a.join()
    a.sync({a: [0, 1]})
    b.begin_join()
    a.wait_for_rebalance()
    a.begin_join()
    a.end_join()
    b.end_join()
    b.begin_sync()
    a.sync({a: [0], b: [1]})
    b.end_sync()
    return group, a, b


def classic(script):
    """Two members join and leave."""
    group = Group(script)
    a = Member(group, "a")
    script.call("FindCoordinator", {"coordinatorKeys": [group.name, "x"]} if script.highest else {"key": group.name})
    group.inspect()
    a.join()
    group.describe()
    a.heartbeat()
    a.commit()  # before it has its assignment
    a.sync({a: [0, 1]})
    a.sync({a: [1]})  # again
    a.heartbeat()
    a.commit()
    group.inspect()
    group.delete()
    a.join()  # the leader, with the same subscription
    a.sync({a: [0, 1]})
    b = Member(group, "b")
    b.begin_join()
    a.wait_for_rebalance()
    a.commit(6)
    a.sync()
    group.describe()
    a.begin_join()
    a.end_join()
    b.end_join()
    group.describe()
    b.heartbeat()
    b.begin_sync()
    a.sync({a: [0], b: [1]})
    b.end_sync()
    b.join()  # not the leader: it learns the generation
    b.heartbeat()
    a.commit(7)
    b.commit(8, partition=1)
    group.inspect()
    b.leave()
    b.heartbeat()
    b.leave()
    a.wait_for_rebalance()
    a.join()
    a.sync({a: [0, 1]})
    group.inspect()
    a.leave()
    group.inspect()
    group.delete_offset()
    group.fetch()


def refused(script):
    """Requests of classic members that the coordinator refuses."""
    group, a, b = stable_group(script)
    for fields in ({"memberId": "unknown"}, {"memberId": ""}, {"generationId": 1}, {"generationId": 9}, {"generationId": -1},
                   {"groupId": "no such"}, {"groupId": ""}):
        a.call("Heartbeat", {**a.identity(generationId=a.generation), **fields})
        a.call("SyncGroup", {**a.sync_body(), **fields})
        a.call("OffsetCommit", {"topics": [], **a.identity(), "generationIdOrMemberEpoch": fields.get("generationId", a.generation),
                                **{k: v for k, v in fields.items() if k != "generationId"}})
        a.commit(6, **{k if k != "generationId" else "generationIdOrMemberEpoch": v for k, v in fields.items()})
        if "generationId" not in fields:
            a.leave(**fields)
    if script.highest:
        a.sync(protocolName="roundrobin")
        a.sync(protocolType="connect")
    c = Member(group, "c")
    for fields in ({"protocolType": "connect"}, {"protocolType": ""}, {"protocols": [{"name": "roundrobin", "metadata": ""}]},
                   {"protocols": []}, {"sessionTimeoutMs": 99}, {"sessionTimeoutMs": 1 << 30}, {"memberId": "unknown"}, {"groupId": ""},
                   {"groupId": "no such", "memberId": "unknown"}):
        c.call("JoinGroup", {**c.identity(**c.join_fields), **fields})
    group.commit()  # from a client that isn't a member
    group.delete_offset()
    group.delete_offset(OTHER)
    group.delete()
    group.inspect()
    c.begin_join()
    a.wait_for_rebalance()
    b.heartbeat()
    b.sync()
    for m in (a, b):
        m.begin_join()
    for m in (a, b, c):
        m.end_join()
    Member(group, "d").join()  # exceeds the group's maximum size
    for m in (a, b, c):
        m.leave()
    group.inspect()


def timeouts(script):
    """Members that send no heartbeat, no SyncGroup, or no JoinGroup. JoinGroup 0 has no rebalance timeout: it uses the session's."""
    rebalance_timeout = {"rebalance_ms" if script.highest else "session_ms": TIMEOUT_MS}
    group = Group(script)
    a = Member(group, "a", session_ms=TIMEOUT_MS)
    a.join()
    a.sync({a: [0, 1]})
    group.wait_until_empty()
    group.describe()
    a.heartbeat()
    a.commit()
    a.join()
    a = Member(group, "new a", **{name: 500 for name in rebalance_timeout})
    a.join()
    group.wait_until_empty()  # it doesn't request its assignment
    group.describe()
    a.sync({a: [0]})
    group.inspect()
    group, a, b = stable_group(script, **rebalance_timeout)
    a.begin_join()  # the leader begins a rebalance, in which b takes no part
    a.end_join()
    group.describe()
    b.heartbeat()
    a.sync({a: [0, 1]})
    a.leave()
    group.inspect()


def static(script):
    """Members with an instance id, which exist since JoinGroup 5."""
    if not script.highest:
        return
    group = Group(script)
    a, b = Member(group, "a", "instance a"), Member(group, "b", "instance b")
    a.join()
    a.sync({a: [0, 1]})
    b.begin_join()
    a.wait_for_rebalance()
    a.begin_join()
    a.end_join()
    a.sync({a: [0]})
    b.end_join()
    b.sync()
    group.inspect()
    new = Member(group, "new a", "instance a")
    new.join()
    new.sync()
    for m in (a, new):
        m.heartbeat()
        m.sync()
        m.commit()
    a.join()
    a.leave()
    group.inspect()
    for fields in ({"groupInstanceId": "unknown"}, {"memberId": "", "groupInstanceId": "unknown"}, {"memberId": "unknown"}):
        new.leave(**fields)
        new.heartbeat(**fields)
        new.commit(**fields)
    leaving = [{"memberId": "", "groupInstanceId": i} for i in ("instance a", "instance b", "x")]
    script.call("LeaveGroup", {"groupId": group.name, "members": leaving})
    group.inspect()


def protocols(script):
    """Among the protocols that all members support, the group uses the one with the most votes."""
    group = Group(script)
    a = Member(group, "a", protocols=("x", "range", "z"), kind="connect")
    b = Member(group, "b", protocols=("z", "range"), kind="connect")
    a.join()
    group.describe()
    a.sync({a: [0]})
    b.begin_join()
    a.wait_for_rebalance()
    a.begin_join()
    a.end_join()
    b.end_join()
    group.describe()
    group.delete_offset()
    a.leave()
    b.leave()
    group.inspect()


def simple(script):
    """Offsets of a group without members."""
    group = Group(script)
    group.fetch()
    group.fetch(None)
    group.commit()
    group.commit(7, partition=1, metadata="x" * 101)
    group.commit(7, partition=1, metadata="")
    group.commit(-1, partition=1)
    group.commit(8, partition=99)
    group.commit(9, OTHER)
    group.commit(topics=[{"name": "none", "topicId": UNKNOWN_ID, "partitions": [{"partitionIndex": 0, "committedOffset": 1}]}])
    group.commit(generationIdOrMemberEpoch=5)
    group.commit(memberId="unknown")
    group.commit(generationIdOrMemberEpoch=5, memberId="unknown")
    group.fetch()
    group.fetch(None)
    if script.highest:
        group.fetch(memberId="unknown", memberEpoch=5)
        for filters in ({"statesFilter": ["Empty"]}, {"statesFilter": ["stable"]}, {"statesFilter": ["Bogus"]},
                        {"typesFilter": ["classic"]}, {"typesFilter": ["consumer"]}, {"typesFilter": ["bogus"]},
                        {"typesFilter": ["CLASSIC"], "statesFilter": ["empty"]}):
            group.listed(**filters)
    group.inspect()
    group.delete_offset()
    group.delete_offset("none")
    group.delete_offset(partition=99)
    group.fetch(None)
    group.delete()
    group.delete()
    group.delete_offset()
    group.inspect()


class Consumer:
    """A member of the new protocol."""

    def __init__(self, group, name, assignor="range", **subscribes):
        self.group, self.script, self.id, self.epoch, self.owned = group, group.script, name, 0, None
        self.first = {"rebalanceTimeoutMs": NEVER_MS, "serverAssignor": assignor, "topicPartitions": [],
                      **(subscribes or {"subscribedTopicNames": [TOPIC]})}

    def heartbeat(self, **fields):
        """Sends the next heartbeat. Afterwards the member owns what it was given."""
        return self.learn(self.script.call("ConsumerGroupHeartbeat", self.body(**fields)))

    def body(self, **fields):
        first = self.first if self.epoch <= 0 else {}
        return {"groupId": self.group.name, "memberId": self.id, "memberEpoch": self.epoch, **first, **fields}

    def learn(self, response):
        if response.get("errorCode") == "NONE":
            self.epoch = response["memberEpoch"]
            if response.get("assignment"):
                self.owned = response["assignment"]["topicPartitions"]
        return response

    def acknowledge(self, **fields):
        """Sends a heartbeat that confirms the member's assignment."""
        return self.heartbeat(topicPartitions=self.owned or [], **fields)

    def commit(self, offset=5, **fields):
        return self.group.commit(offset, **{"generationIdOrMemberEpoch": self.epoch, "memberId": self.id, **fields})


def consumers(script):
    """Two members of the new protocol join and leave."""
    group = Group(script)
    a, b = Consumer(group, "a"), Consumer(group, "b")
    a.heartbeat()
    a.acknowledge()
    a.heartbeat()
    a.commit()
    group.inspect()
    b.heartbeat()
    group.inspect()
    a.heartbeat()
    group.describe()
    a.acknowledge()
    b.heartbeat()
    b.acknowledge()
    a.commit(6)
    b.commit(7, partition=1)
    group.inspect()
    if script.highest:
        group.fetch(memberId=a.id, memberEpoch=a.epoch)
        group.fetch(memberId=a.id, memberEpoch=a.epoch + 1)
        group.fetch(memberId="unknown", memberEpoch=a.epoch)
        group.listed(typesFilter=["consumer"], statesFilter=["Stable"])
    a.commit(8, generationIdOrMemberEpoch=a.epoch - 1)
    a.commit(8, generationIdOrMemberEpoch=a.epoch + 1)
    a.commit(8, memberId="unknown")
    group.commit(8)
    group.delete_offset()
    group.delete_offset(OTHER)
    group.delete()
    b.heartbeat(memberEpoch=-1)
    a.heartbeat()
    a.acknowledge()
    group.inspect()
    a.heartbeat(subscribedTopicNames=[TOPIC, OTHER])
    a.acknowledge()
    a.heartbeat(subscribedTopicNames=[])
    a.acknowledge()
    a.heartbeat(memberEpoch=-1)
    a.heartbeat(memberEpoch=-1)
    group.inspect()
    group.delete()


def consumers_refused(script):
    """Requests of new-protocol members that the coordinator refuses."""
    group = Group(script)
    a = Consumer(group, "a")
    a.heartbeat(memberEpoch=5)
    a.heartbeat(memberEpoch=-1)
    a.heartbeat(serverAssignor="bogus")
    a.heartbeat(groupId="")
    made = a.heartbeat(memberId="")  # in the first version, the coordinator generates the member id
    if made["memberId"]:
        a.heartbeat(memberId=made["memberId"], memberEpoch=-1)
    a.heartbeat(rebalanceTimeoutMs=-1)
    a.heartbeat(topicPartitions=None)
    a.heartbeat(subscribedTopicNames=None)
    a.heartbeat(memberEpoch=-3)
    a.heartbeat(instanceId="")
    a.heartbeat(instanceId="i", memberEpoch=-2)
    a.heartbeat(memberEpoch=-2)
    a.heartbeat(rackId="")
    if script.highest:
        a.heartbeat(subscribedTopicRegex="(")
        a.heartbeat(subscribedTopicNames=None, subscribedTopicRegex="(")
    a.epoch = 0
    a.heartbeat()
    a.heartbeat(memberEpoch=a.epoch - 1)
    a.heartbeat(memberEpoch=a.epoch + 1)
    a.heartbeat(memberId="unknown")
    a.heartbeat(topicPartitions=[{"topicId": UNKNOWN_ID, "partitions": [0]}])
    a.heartbeat(serverAssignor="bogus")
    Member(group, "classic", protocols=("x",), kind="connect").join()
    b, c, d = (Consumer(group, name) for name in "bcd")
    b.heartbeat()
    c.heartbeat()
    d.heartbeat()  # exceeds the group's maximum size
    Member(group, "one too many").join()
    a.heartbeat()
    a.heartbeat(memberEpoch=0)  # the member rejoins
    for m in (a, b, c):
        m.heartbeat(memberEpoch=-1)
    group.inspect()


def consumers_static(script):
    """Members of the new protocol with an instance id."""
    group = Group(script)
    a, new, b = Consumer(group, "a"), Consumer(group, "new a"), Consumer(group, "b")
    i = {"instanceId": "i"}
    a.heartbeat(**i)
    a.acknowledge(**i)
    new.heartbeat(**i)  # the old member is still in the group
    a.heartbeat(instanceId="other")
    a.heartbeat(memberEpoch=-2, **i)
    group.inspect()
    b.heartbeat()
    group.inspect()
    new.heartbeat(memberEpoch=5, **i)
    new.epoch = 0
    new.heartbeat(**i)
    new.acknowledge(**i)
    b.heartbeat()
    a.epoch = 2
    a.heartbeat(**i)
    a.heartbeat(memberEpoch=-1, **i)
    a.commit()
    group.inspect()
    new.heartbeat(memberEpoch=-1, **i)
    b.heartbeat(memberEpoch=-1)
    group.inspect()


def patterns(script):
    """Subscriptions by regular expression, which exist since ConsumerGroupHeartbeat 1."""
    if script.highest:
        group = Group(script)
        a = Consumer(group, "a", subscribedTopicRegex=f"{TOPIC}|nothing", subscribedTopicNames=[])
        until("the coordinator has matched the pattern",
              lambda: a.learn(script.exchange("ConsumerGroupHeartbeat", 1, a.body())) and a.owned)
        a.acknowledge()
        group.inspect()
        a.heartbeat(subscribedTopicRegex="(")
        a.heartbeat(subscribedTopicRegex="")
        a.heartbeat()
        a.acknowledge()
        a.heartbeat(memberEpoch=-1)
        group.inspect()


def converted(script):
    """The members of a classic group change to the new protocol, and back."""
    group = Group(script)
    a, b = Member(group, "a"), Consumer(group, "b")
    a.join()
    a.sync({a: [0, 1]})
    a.commit()
    b.heartbeat()
    group.inspect()
    a.wait_for_rebalance()
    a.sync()
    a.join()
    a.sync()
    a.heartbeat()
    a.commit(6)
    a.commit(6, generationIdOrMemberEpoch=a.generation + 1)
    group.inspect()
    a.heartbeat(generationId=a.generation + 1)
    a.heartbeat(memberId="unknown")
    a.sync(generationId=a.generation + 1)
    b.heartbeat()
    b.acknowledge()
    group.inspect()
    b.heartbeat(memberEpoch=-1)
    group.inspect()
    a.heartbeat()
    a.join()
    a.sync({a: [0, 1]})
    group.inspect()
    a.leave()
    group.inspect()
    b.epoch = 0
    b.heartbeat()  # an empty classic group is replaced
    group.inspect()
    b.heartbeat(memberEpoch=-1)
    a = Member(group, "a again")
    a.join()  # an empty group of the new protocol is replaced, too
    a.sync({a: [0, 1]})
    group.inspect()


PARTS = [classic, refused, timeouts, static, protocols, simple, consumers, consumers_refused, consumers_static, patterns, converted]


def test_script(program, recording, tmp_path):
    """In a fixed sequence of consumer group requests, each gets the same response as from Kafka, field by field. After a restart, each
    group is in the same state as on Kafka."""
    broker = program.node(tmp_path, SETTINGS)
    script = Script(broker, VERSIONS)
    broker.start()
    script.create_topic(TOPIC, 2)
    script.create_topic(OTHER, 1)
    script.wait_for_coordinator(GROUP)
    groups = {}
    for highest, play in itertools.product((False, True), PARTS):
        script.begin(f"{'highest' if highest else 'lowest'}, {play.__name__}", highest)
        groups[script.part, highest] = Group(script)
        play(script)
    broker.stop()
    broker.start()
    script.wait_for_coordinator(GROUP)
    for (part, highest), group in groups.items():
        script.begin(f"{part}, after a restart", highest)
        group.inspect()
    broker.stop()
    recording.check(script.cases())
