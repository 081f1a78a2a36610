"""The group coordinator's APIs for share groups respond as Kafka's do, and Kafka's tools for share groups print the same."""
import collections

import pytest

from harness.wait import until
from interop import test_authorization as acls
from interop.batches import batch
from interop.protocol import GROUP, Script
from interop.responses import render
from interop.test_group_apis import NEVER_MS, OTHER, TOPIC, VERSIONS as GROUP_VERSIONS, Consumer, Group, Member

pytestmark = pytest.mark.java

VERSIONS = {**GROUP_VERSIONS, "DeleteGroups": (0, 3), "ShareGroupHeartbeat": (1, 1), "ShareGroupDescribe": (1, 1),
            "DescribeShareGroupOffsets": (0, 1), "AlterShareGroupOffsets": (0, 0), "DeleteShareGroupOffsets": (0, 0)}
SETTINGS = ["group.initial.rebalance.delay.ms=0", "group.share.max.size=2", "group.share.assignment.interval.ms=0",
            f"group.share.max.session.timeout.ms={NEVER_MS}", f"group.share.session.timeout.ms={NEVER_MS}",
            "group.share.min.heartbeat.interval.ms=100", "share.coordinator.state.topic.num.partitions=1",
            "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
            "offsets.topic.num.partitions=1", *acls.SETTINGS]


def new_offsets(offsets):
    return [{"topicName": topic, "partitions": [{"partitionIndex": p, "startOffset": o} for p, o in partitions.items()]}
            for topic, partitions in offsets.items()]


class ShareGroup(Group):
    def describe_share(self):
        self.script.call("ShareGroupDescribe", {"groupIds": [self.name]})

    def offsets(self, **topics):
        named = [{"topicName": name, "partitions": partitions} for name, partitions in topics.items()]
        self.script.call("DescribeShareGroupOffsets", {"groups": [{"groupId": self.name, "topics": named or None}]})

    def alter(self, **offsets):
        self.script.call("AlterShareGroupOffsets", {"groupId": self.name, "topics": new_offsets(offsets)})

    def delete_offsets(self, *topics):
        self.script.call("DeleteShareGroupOffsets", {"groupId": self.name, "topics": [{"topicName": t} for t in topics]})

    def inspect(self):
        self.describe_share()
        self.listed()
        self.offsets()


class ShareMember(Consumer):
    def __init__(self, group, name, topic=OTHER):
        super().__init__(group, name)
        self.first = {"subscribedTopicNames": [topic]}

    def heartbeat(self, **fields):
        return self.learn(self.script.call("ShareGroupHeartbeat", self.body(**fields)))

    def wait_for_partitions(self, n):
        def has_them():
            self.learn(self.script.require("ShareGroupHeartbeat", 1, self.body()))
            return sum(len(t["partitions"]) for t in self.owned) == n
        until(f"{self.id} has {n} partitions", has_them)

    def join(self, partitions=1):
        self.heartbeat()
        self.wait_for_partitions(partitions)
        return self


def members(group):
    """Two members share a partition, change their subscriptions and leave."""
    group.inspect()
    a = ShareMember(group, "a").join()
    a.heartbeat(rackId="r")
    b = ShareMember(group, "b").join()
    group.inspect()
    a.heartbeat()
    a.heartbeat(memberEpoch=a.epoch - 1)  # as if the last response was lost
    a.heartbeat(subscribedTopicNames=[OTHER])
    a.heartbeat(subscribedTopicNames=[TOPIC, "none"])
    a.wait_for_partitions(2)
    b.heartbeat(subscribedTopicNames=[])
    group.inspect()
    group.listed(typesFilter=["Share"], statesFilter=["Stable"])
    group.listed(typesFilter=["consumer"])
    b.heartbeat(memberEpoch=-1)
    group.describe_share()
    a.heartbeat(memberEpoch=-1)
    group.inspect()
    a.epoch = 0
    a.heartbeat()


def refused(group):
    a = ShareMember(group, "a")
    for fields in ({"memberEpoch": 5}, {"memberEpoch": -1}, {"memberEpoch": -2}, {"groupId": ""}, {"memberId": ""}, {"rackId": ""},
                   {"subscribedTopicNames": None}, {"subscribedTopicNames": []}):
        a.heartbeat(**fields)
    a.join()
    for fields in ({"memberEpoch": 9}, {"memberEpoch": 1}, {"memberId": "unknown"}, {"memberId": "unknown", "memberEpoch": -1}):
        a.heartbeat(**fields)
    ShareMember(group, "b").heartbeat()
    ShareMember(group, "one too many").heartbeat()
    a.heartbeat(memberEpoch=0, subscribedTopicNames=[OTHER])
    group.alter(other={0: 1})
    group.delete_offsets(OTHER)
    group.delete()
    group.name = ""
    group.describe_share()
    group.offsets()
    group.alter(other={0: 1})
    group.delete_offsets(OTHER)


def changing_topic(group):
    """A topic gets more partitions, is deleted, and is created again."""
    script = group.script
    script.create_topic("changing", 1)
    a = ShareMember(group, "a", "changing").join()
    script.require("CreatePartitions", 3, {"timeoutMs": 60000, "topics": [{"name": "changing", "count": 3, "assignments": None}]})
    a.wait_for_partitions(3)
    group.inspect()
    script.require("DeleteTopics", 5, {"timeoutMs": 60000, "topicNames": ["changing"]})
    a.wait_for_partitions(0)
    group.inspect()
    script.create_topic("changing", 2)
    a.wait_for_partitions(2)
    group.inspect()


def offsets(group):
    group.offsets(t=[0, 9], none=[0])
    group.delete_offsets(TOPIC)
    group.delete()
    group.alter(t={0: 1, 9: 1}, none={0: 1})
    group.inspect()
    group.alter(t={0: 0, 1: 0}, other={0: 0})
    group.alter()
    group.offsets()
    group.script.highest = False
    group.offsets(t=[0])
    group.script.highest = True
    group.describe_share()
    group.delete_offsets(OTHER, "none")
    group.delete_offsets(OTHER)
    group.delete_offsets()
    group.offsets()
    group.offsets(other=[0])
    group.delete()
    group.inspect()
    group.offsets(t=[0])
    group.alter(t={0: 2})


def other_requests(group):
    """Requests for other types of group name a share group, with a member and without."""
    a = ShareMember(group, "a").join()
    for _ in range(2):
        classic = Member(group, "classic")
        classic.join()
        classic.id = "a"
        classic.sync()
        classic.heartbeat()
        classic.leave()
        Consumer(group, "consumer").heartbeat()
        group.describe()
        group.commit()
        group.fetch()
        group.fetch(None)
        group.delete_offset()
        group.script.highest = False
        group.commit()
        group.script.highest = True
        a.heartbeat(memberEpoch=-1)


def other_groups(group):
    """Requests for share groups name a group that only has offsets, and then a consumer group."""
    for create in (group.commit, Consumer(group, "consumer", subscribedTopicNames=["none"]).heartbeat):
        create()
        ShareMember(group, "a").heartbeat()
        group.inspect()
        group.alter(t={0: 1})
        group.delete_offsets(TOPIC)


def own_settings(group):
    configs = [{"name": "share.heartbeat.interval.ms", "value": "700"}]
    a = ShareMember(group, "a", "none").join(0)
    group.script.require("IncrementalAlterConfigs", 1, {"resources": [{"resourceType": 32, "resourceName": group.name, "configs": configs}]})
    group.script.call_until("the setting applies", lambda response: response["heartbeatIntervalMs"] != 5000, "ShareGroupHeartbeat", a.body())


PARTS = [members, refused, changing_topic, offsets, other_requests, other_groups, own_settings]

COMMANDS = [
    "--list", "--list --state", "--describe --group members --members --verbose", "--describe --group members --state --verbose",
    "--reset-offsets --group tool --topic t --to-earliest --execute", "--describe --group tool --verbose",
    "--reset-offsets --group tool --all-topics --to-latest --execute", "--describe --group tool",
    "--delete-offsets --group tool --topic t", "--delete --group tool", "--list",
]


def run_tools(kafka_tools, node):
    """The tools print groups and partitions in the order of hash tables."""
    def output(tool, command):
        result = kafka_tools(f"org.apache.kafka.tools.{tool}", "--bootstrap-server", node.bootstrap, *command.split())
        lines = result.stdout.replace(node.bootstrap, "127.0.0.1:<port>").splitlines()
        return "\n".join([f"exit {result.returncode}", *sorted(line.rstrip() for line in lines if line)])
    cases = {f"{n} share-groups {c}": output("consumer.group.ShareGroupCommand", c) for n, c in enumerate(COMMANDS, 1)}
    return cases | {f"groups {c}": output("GroupsCommand", c) for c in ("--list", "--list --share")}


NAMED = [{"topicName": t, "partitions": [0]} for t in acls.BOTH]
AUTHORIZED = [
    ("ShareGroupHeartbeat", {"groupId": "a-busy", "memberId": "m", "memberEpoch": 5, "subscribedTopicNames": ["a-here"]}),
    ("ShareGroupDescribe", {"groupIds": ["a-busy"], "includeAuthorizedOperations": True}),
    ("DescribeShareGroupOffsets", {"groups": [{"groupId": "a-busy", "topics": None}]}),
    ("DescribeShareGroupOffsets", {"groups": [{"groupId": "a-busy", "topics": NAMED}]}),
    ("AlterShareGroupOffsets", {"groupId": "a-idle", "topics": new_offsets({t: {0: 0} for t in acls.BOTH})}),
    ("DeleteShareGroupOffsets", {"groupId": "a-idle", "topics": [{"topicName": t} for t in acls.BOTH]}),
    ("DeleteGroups", {"groupsNames": ["a-busy"]}),
]


def try_rights(script):
    """Sends each request with each pair of one right on groups and one on the topic, as test_authorization.py does."""
    script.create_topic("a-here", 1)
    script.begin("a-busy")
    ShareMember(ShareGroup(script), "a", "a-here").join()
    script.require("AlterShareGroupOffsets", 0, {"groupId": "a-idle", "topics": new_offsets({"a-here": {0: 0}})})
    acls.set_acls(script, "127.0.0.1", acls.allow_everything(acls.POSSIBLE, "127.0.0.1"))
    found = collections.defaultdict(lambda: collections.defaultdict(list))
    for on_group in (None, acls.DESCRIBE, acls.READ, acls.DELETE):
        for on_topic in (None, acls.DESCRIBE, acls.READ):
            rights = [right for right in ((acls.GROUP, "*", on_group), (acls.TOPIC, "a-here", on_topic)) if right[2]]
            acls.set_acls(script, acls.CLIENT, [acls.acl(*right) for right in rights])
            name = "+".join(f"{acls.TYPE_NAMES[kind]}:{acls.OPERATIONS[operation - acls.ALL]}" for kind, _, operation in rights)
            for n, (api, body) in enumerate(AUTHORIZED, 1):
                response = script.exchange(api, script.version(api), body, source=acls.CLIENT)
                found[f"rights, {n} {api}"][render(script.normalizer(api, response))].append(name)
    return {case: acls.describe(responses) for case, responses in found.items()}


def test_script(program, recording, kafka_tools, tmp_path):
    """In a fixed sequence of requests about share groups, each gets the same response as from Kafka, also after a restart and without
    rights. kafka-share-groups.sh and kafka-groups.sh print the same."""
    broker = program.node(tmp_path, SETTINGS)
    script = Script(broker, VERSIONS)
    broker.start()
    script.create_topic(TOPIC, 2, {"retention.ms": "-1"})
    script.create_topic(OTHER, 1)
    for _ in range(3):
        script.require("Produce", 9, {"acks": -1, "timeoutMs": 60000, "topicData": [
            {"name": TOPIC, "partitionData": [{"index": 0, "records": batch()}]}]})
    script.wait_for_coordinator(GROUP)
    groups = []
    for play in PARTS:
        script.begin(play.__name__)
        groups.append(ShareGroup(script))
        play(ShareGroup(script))
    tools = run_tools(kafka_tools, broker)
    broker.stop()
    broker.start()
    script.wait_for_coordinator(GROUP)
    script.wait_for_leader(TOPIC, 2)
    script.begin("after a restart")
    for group in groups:
        group.inspect()
    rights = try_rights(script)
    broker.stop()
    recording.check(script.cases() | tools | rights)
