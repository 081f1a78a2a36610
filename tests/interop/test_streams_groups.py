"""Streams groups (KIP-1071) respond as Kafka's do, with and without rights, and Kafka's tool manages them."""
import re

import pytest

from harness.node import Node
from interop.protocol import GROUP as GROUP_KEY, TRANSACTION, Script
from interop.test_authorization import CLIENT, CLUSTER, CREATE, DESCRIBE, GROUP, READ, TOPIC, acl, allow_everything, set_acls
from interop.test_authorization import SETTINGS as AUTHORIZER
from interop.test_group_apis import NEVER_MS, VERSIONS as GROUP_VERSIONS, Group, Member

pytestmark = pytest.mark.java

HEARTBEAT, DESCRIPTION, UPDATE = "StreamsGroupHeartbeat", "StreamsGroupDescribe", "StreamsGroupTopologyDescriptionUpdate"
VERSIONS = {**GROUP_VERSIONS, HEARTBEAT: (0, 1), DESCRIPTION: (0, 1), UPDATE: (0, 0), "TxnOffsetCommit": (5, 5), "Metadata": (12, 12)}
SETTINGS = [*AUTHORIZER, "group.initial.rebalance.delay.ms=0", "group.streams.initial.rebalance.delay.ms=0", "group.streams.max.size=3",
            "group.streams.assignment.interval.ms=0", f"group.streams.max.session.timeout.ms={NEVER_MS}",
            f"group.streams.session.timeout.ms={NEVER_MS}", "group.streams.num.standby.replicas=1"]
NO_TASKS = {"activeTasks": [], "standbyTasks": [], "warmupTasks": []}
GROUP_SETTINGS = 32  # a type of resource


def subtopology(name="0", sources=("t",), reads=(), writes=(), changelogs=(), **more):
    def internal(topics):
        return [topic if isinstance(topic, dict) else {"name": topic} for topic in topics]
    return {"subtopologyId": name, "sourceTopics": sources, "repartitionSourceTopics": internal(reads), "repartitionSinkTopics": writes,
            "stateChangelogTopics": internal(changelogs), **more}


class Application(Group):
    def __init__(self, script, *subtopologies):
        super().__init__(script)
        self.topology = {"epoch": 1, "subtopologies": subtopologies or [subtopology()]}

    def describe(self, **options):
        self.script.call(DESCRIPTION, {"groupIds": [self.name], "includeAuthorizedOperations": True,
                                       "includeTopologyDescription": self.script.highest}, **options)

    def configure(self, settings):
        resource = {"resourceType": GROUP_SETTINGS, "resourceName": self.name}
        configs = [{"name": name, "value": value} for name, value in settings.items()]
        self.script.require("IncrementalAlterConfigs", 1, {"resources": [{**resource, "configs": configs}]})
        self.script.create_topic(f"after-{self.name}", 1)  # a broker that has this topic has the settings, too


class Thread:
    """A member. It owns what it was last assigned."""

    def __init__(self, group, name, source="127.0.0.1", **identity):
        self.group, self.name, self.source, self.identity = group, name, source, identity
        self.epoch, self.endpoints, self.tasks = 0, 0, NO_TASKS

    def send(self, **fields):
        body = {"groupId": self.group.name, "memberId": self.name, "memberEpoch": self.epoch, "endpointInformationEpoch": self.endpoints}
        response = self.group.script.call(HEARTBEAT, {**body, **self.identity, **fields}, source=self.source)
        if response["errorCode"] == "NONE":
            self.epoch, self.endpoints = response["memberEpoch"], response["endpointInformationEpoch"]
        if response["activeTasks"] is not None:
            self.tasks = {role: response[role] for role in NO_TASKS}
        return self

    def join(self, **fields):
        return self.send(**{"memberEpoch": 0, "rebalanceTimeoutMs": NEVER_MS, "processId": self.name, "topology": self.group.topology,
                            **NO_TASKS, **fields})

    def report(self, **fields):
        return self.send(**{**self.tasks, **fields})

    def leave(self, **fields):
        self.send(memberEpoch=-1, **fields)


def tasks_move(script):
    group = Application(script, subtopology(changelogs=["log"]))
    a = Thread(group, "a").join(userEndpoint={"host": "a", "port": 1}, rackId="r", clientTags=[{"key": "k", "value": "v"}]).report()
    b = Thread(group, "b").join(userEndpoint={"host": "b", "port": 65535})
    a.send().send()
    group.describe()
    b.report()
    offsets = [{"subtopologyId": "0", "partition": 0, "offset": 7}]
    a.report(taskOffsets=offsets, taskEndOffsets=offsets)
    b.report().report()
    a.report()
    group.describe()
    a.leave()
    group.listed()
    b.report().report()


def one_process(script):
    group = Application(script, subtopology(changelogs=["log"]))
    a, b = (Thread(group, name).join(processId="p") for name in "ab")
    a.report().report()
    b.report()
    a.report(memberEpoch=a.epoch - 1)  # it has missed a response
    a.send(memberEpoch=a.epoch - 1)
    a.join(processId="p")


def internal_topics(script):
    changelog = {"name": "made-log", "replicationFactor": 1, "topicConfigs": [{"key": "cleanup.policy", "value": "compact"}]}
    join = [{"sourceTopics": [0], "repartitionSourceTopics": [0]}]
    group = Application(script, subtopology(writes=["made-joined", "made-fixed", "made-free"]),
                        subtopology("1", ["late"], ["made-joined"], changelogs=[changelog], copartitionGroups=join),
                        subtopology("2", [], [{"name": "made-fixed", "partitions": 4}, "made-free"]))
    endpoint = {"host": "a", "port": 1}
    Thread(group, "a").join(groupId="early-endpoint", userEndpoint=endpoint)
    a = Thread(group, "a").join().report()
    group.describe()
    script.create_topic("late", 3)
    script.create_topic("after-late", 1)  # Kafka's coordinator learns of a topic a little after its leader
    a.report()
    for topic in ("made-log", "made-joined", "made-fixed", "made-free"):
        script.wait_for_leader(topic, 2)
    script.create_topic("after-made", 1)
    a.report(userEndpoint=endpoint)
    group.describe()
    found = script.require("DescribeConfigs", 4, {"resources": [
        {"resourceType": TOPIC, "resourceName": "made-log", "configurationKeys": ["cleanup.policy"]}]})
    assert found["results"][0]["configs"][0]["value"] == "compact"
    a.leave()


def topologies(script):
    for n, subtopologies in enumerate([
        [],
        [subtopology(sources=["t", "other"], copartitionGroups=[{"sourceTopics": [0, 1]}])],
        [subtopology(reads=[{"name": "r", "partitions": 5}], copartitionGroups=[{"sourceTopics": [0], "repartitionSourceTopics": [0]}])],
        [subtopology(changelogs=["other"])],
        [subtopology(changelogs=[{"name": "r", "replicationFactor": 9}])],
        [subtopology(changelogs=[{"name": "log", "partitions": 2}])],
        [subtopology(sources=["__consumer_offsets"])],
        [subtopology(writes=["a b"])],
        [subtopology(sources=[])],
        [subtopology(sourceTopicRegex=["t.*"])],
        [subtopology(reads=["unwritten"])],
        [subtopology("0", [], ["x"], ["y"]), subtopology("1", [], ["y"], ["x"])],
        [subtopology(copartitionGroups=[{"sourceTopics": [1]}])],
        [subtopology(), subtopology()],
    ]):
        Thread(Application(script), "a").join(groupId=f"topology-{n}", topology={"subtopologies": subtopologies})


def refused(script):
    group = Application(script)
    a = Thread(group, "a").send(memberEpoch=1)
    a.leave()
    for fields in ({"groupId": ""}, {"memberId": ""}, {"instanceId": ""}, {"rackId": ""}, {"rebalanceTimeoutMs": -1}, {"topology": None},
                   {"activeTasks": None}, {"standbyTasks": [{"subtopologyId": "0"}]}, {}):
        a.join(**fields)
    for fields in ({"memberEpoch": -3}, {"memberEpoch": -2}, {"memberEpoch": 9}, {"memberEpoch": 1}, {"memberId": "x"},
                   {"topology": group.topology}, {"warmupTasks": None}, {"activeTasks": [{"subtopologyId": "9"}]},
                   {"activeTasks": [{"subtopologyId": "0", "partitions": [2]}]}):
        a.report(**fields)
    for epoch in (2, 1, 0):
        Thread(group, "b").join(topology={"epoch": epoch, "subtopologies": [subtopology(sources=["other"])]})
    Thread(group, "c").join()
    Thread(group, "d").join()
    script.call(DESCRIPTION, {"groupIds": ["", "unknown"]})
    script.call(UPDATE, {"groupId": group.name, "memberId": "a", "topologyEpoch": 1})


def static(script):
    group = Application(script)
    a = Thread(group, "a", instanceId="i").join(processId="p")
    b = Thread(group, "b", instanceId="i").join(processId="p")
    a.send(memberEpoch=-2)
    group.describe()
    b.join(processId="p", userEndpoint={"host": "b", "port": 1})
    a.report(memberEpoch=2)
    b.send(memberEpoch=-2).join(processId="q").send(instanceId="unknown")


def shutdown(script):
    group = Application(script)
    a, b = (Thread(group, name).join() for name in "ab")
    a.leave(shutdownApplication=True)
    b.report().leave()
    group.describe()
    a.join().report(shutdownApplication=True).report()


def settings(script):
    group = Application(script)
    group.configure({"streams.initial.rebalance.delay.ms": str(NEVER_MS), "streams.heartbeat.interval.ms": "6000",
                     "streams.rack.aware.assignment.tags": "zone", "streams.assignor.name": "sticky"})
    Thread(group, "a").join().report(clientTags=[{"key": "zone", "value": "z"}])
    group.describe()


def offsets(script):
    group = Application(script)
    group.commit()
    a, b = (Thread(group, name).join() for name in "ab")
    a.report().report()
    b.report()
    producer = script.require("InitProducerId", 4, {"transactionalId": "x", "transactionTimeoutMs": NEVER_MS})
    transaction = {"transactionalId": "x", "producerId": producer["producerId"], "producerEpoch": producer["producerEpoch"]}
    for member, epoch, partition in (("a", 3, 1), ("a", 2, 0), ("a", 2, 1), ("a", 1, 0), ("a", 4, 0), ("b", 2, 1), ("x", 3, 0), ("", -1, 0)):
        ids = {"memberId": member, "generationIdOrMemberEpoch": epoch}
        group.commit(partition=partition, **ids)
        script.call("TxnOffsetCommit", {**transaction, **ids, "groupId": group.name,
                                        "topics": [{"name": "t", "partitions": [{"partitionIndex": partition}]}]})
    script.require("EndTxn", 5, {**transaction, "committed": False})
    for epoch in (2, 3):
        group.commit(topic="other", memberId="a", generationIdOrMemberEpoch=epoch)
        group.fetch(memberId="a", memberEpoch=epoch)
    group.delete_offset()
    group.delete_offset("other")
    group.delete()
    a.leave()
    b.leave()
    group.delete_offset()
    group.fetch()


def other_protocols(script):
    group = Application(script)
    consumer = {"groupId": group.name, "memberId": "c", "rebalanceTimeoutMs": 1, "subscribedTopicNames": [], "topicPartitions": []}
    group.commit()
    classic = Member(group, "classic")
    classic.join()
    a = Thread(group, "a").join()
    group.describe()
    classic.leave()
    a.join()
    Group.describe(group)
    classic.heartbeat()
    Member(group, "refused").join()
    script.call("ConsumerGroupHeartbeat", consumer)
    a.leave()
    script.call("ConsumerGroupHeartbeat", consumer)
    classic = Member(group, "classic again")
    classic.join()
    group.inspect()
    classic.leave()
    script.call("ConsumerGroupHeartbeat", consumer)
    script.call("ConsumerGroupHeartbeat", {**consumer, "memberEpoch": -1})
    a.join()


def rights(script):
    group = Application(script, subtopology(changelogs=["guarded"]))
    a, granted = Thread(group, "a", source=CLIENT), []
    set_acls(script, "127.0.0.1", allow_everything((TOPIC, GROUP, CLUSTER), "127.0.0.1"))
    for more in ([], [acl(GROUP, group.name, DESCRIBE)], [acl(GROUP, group.name, READ)], [acl(TOPIC, "t", DESCRIBE)],
                 [acl(TOPIC, "guarded", DESCRIBE)]):
        granted += more
        set_acls(script, CLIENT, granted)
        a.join()
        group.describe(source=CLIENT)
        script.call(UPDATE, {"groupId": group.name, "memberId": "a"}, source=CLIENT)
    set_acls(script, CLIENT, [*granted[:-1], acl(TOPIC, "guarded", CREATE)])
    group.describe(source=CLIENT)
    script.call("Metadata", {"topics": [{"name": "guarded"}], "allowAutoTopicCreation": False})
    a.report()
    script.wait_for_leader("guarded", 2)


COMMANDS = [
    "--list --state Stable", "--describe --group tasks_move --state --verbose", "--describe --group tasks_move --members --verbose",
    "--describe --group tasks_move --offsets", "--delete --group tasks_move",
    "--reset-offsets --group offsets --input-topic t:1 --to-earliest --execute", "--delete-offsets --group offsets --input-topic t",
    "--delete --group internal_topics", "--list --state Empty"]
PARTS = [tasks_move, one_process, internal_topics, topologies, refused, static, shutdown, settings, offsets, other_protocols, rights]


def run_tool(tools, broker, command):
    """The order of the lines and the widths of the columns vary."""
    result = tools("org.apache.kafka.tools.streams.StreamsGroupCommand", "--bootstrap-server", broker.bootstrap, *command.split())
    lines = sorted(" ".join(line.split()) for line in re.sub(r"127\.0\.0\.1:\d+", "<broker>", result.stdout).splitlines() if line.strip())
    return "\n".join([f"exit code {result.returncode}", *lines])


def test_script(program, recording, kafka_tools, tmp_path):
    """In a fixed sequence of requests to streams groups, each gets the same response as from Kafka. kafka-streams-groups.sh prints the
    same, and the groups are the same after a restart."""
    broker = program.node(tmp_path, SETTINGS)
    script = Script(broker, VERSIONS)
    broker.start()
    for topic, partitions in (("t", 2), ("log", 2), ("other", 1)):
        script.create_topic(topic, partitions)
    script.wait_for_coordinator(GROUP_KEY)
    script.wait_for_coordinator(TRANSACTION)
    script.wait_for_producer_ids()
    for play in (tasks_move, settings):
        script.begin(f"lowest, {play.__name__}", highest=False)
        play(script)
    for play in PARTS:
        script.begin(play.__name__)
        play(script)
    printed = {command: run_tool(kafka_tools, broker, command) for command in COMMANDS}
    broker.stop()
    broker.start()
    script.wait_for_coordinator(GROUP_KEY)
    script.begin("after a restart")
    for name in ("static", "shutdown", "settings", "offsets", "internal_topics", "other_protocols"):
        script.call(DESCRIPTION, {"groupIds": [name]})
    broker.stop()
    recording.check(script.cases() | printed)


def test_member_learns_why_it_cannot_work(tmp_path):
    """A member is told why its internal topic can't be created. Without streams.version, it gets UNSUPPORTED_VERSION."""
    node = Node(tmp_path, SETTINGS).start()
    script = Script(node, VERSIONS)
    script.create_topic("t", 1)
    script.wait_for_coordinator(GROUP_KEY)
    join = {"groupId": "g", "memberId": "a", "rebalanceTimeoutMs": 1, **NO_TASKS,
            "topology": {"subtopologies": [subtopology(changelogs=[{"name": "log", "replicationFactor": 9}])]}}
    assert re.search("log can't be created: .*9", script.require(HEARTBEAT, 1, join)["status"][0]["statusDetail"])
    script.require("UpdateFeatures", 2, {"featureUpdates": [{"feature": "streams.version", "maxVersionLevel": 0, "upgradeType": 2}]})
    assert script.exchange(HEARTBEAT, 1, join)["errorCode"] == "UNSUPPORTED_VERSION"
    node.stop()
