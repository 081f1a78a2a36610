"""Everyday administration works while one node of three is down, and that node has the changes when it returns.

A task is a generator. It prepares with all nodes up, and yields. It makes its changes while one is down, and yields check(node), which
asserts their effect as that node shows it."""
import base64
import itertools
import re

import pytest

from harness.wait import LIMIT, until
from interop.batches import batch
from real.messages import Client, errors
from real.sweep_world import HOUR_MS, LITERAL, METADATA_LOG, PASSWORD, READ, TOPIC, acl, new_cluster

# Clients retry these: a node doesn't know the topic yet, or a leader or coordinator is moving, loading or ending a transaction.
RETRIED = {3, 5, 6, 14, 15, 16, 51, 78}
MESSAGE_TOO_LARGE, PREFERRED_LEADER_NOT_AVAILABLE = 10, 80
TRANSACTIONAL = 0x10  # an attribute of a batch
GROUP_KEY, TRANSACTION_KEY, SHARE_KEY = 0, 1, 2
BROKER_SETTINGS, GROUP_SETTINGS = 4, 32
PREFERRED, UNCLEAN = 0, 1
LATEST, EARLIEST, ANY_REPLICA = -1, -2, -2
TIMEOUT = dict(TimeoutMs=LIMIT * 1000)
TEN_RECORDS = batch([b"v"] * 10)
SETTINGS = ["default.replication.factor=3", "min.insync.replicas=2", "transaction.state.log.min.isr=2", "log.retention.ms=-1",
            "share.coordinator.state.topic.min.isr=2", "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
            "share.coordinator.state.topic.num.partitions=3", "auto.leader.rebalance.enable=false", f"broker.session.timeout.ms={HOUR_MS}"]
LOGIN = """\
security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="admin";
"""


def first_partition(response):
    return response["Topics"][0]["Partitions"][0]


class Admin:
    """A cluster and its administrator. The `victim` will go down. It is the active controller, and leads what the tasks prepare."""

    def __init__(self, directory):
        self.cluster, self.login = new_cluster(directory, 3), directory / "admin.properties"
        self.login.write_text(LOGIN)
        for node in self.cluster.nodes:
            node.settings += [*SETTINGS, f"log.dirs={node.data}/a,{node.data}/b"]
            node.format_flags = ["--feature", "streams.version=0"]
        self.first = self.cluster.start().nodes[0]
        quorum = self.do("DescribeQuorum", 0, Topics=[dict(TopicName=METADATA_LOG, Partitions=[{}])])
        self.victim = self.cluster.node(first_partition(quorum)["LeaderId"])
        self.first, self.second = (node for node in self.cluster.nodes if node is not self.victim)
        self.check_everywhere(self.check_brokers)

    def running(self):
        return {node.id for node in self.cluster.nodes if node.alive()}

    def check_everywhere(self, *checks):
        for check, node_id in itertools.product(checks, self.running()):
            until(f"{check.__qualname__} on node {node_id}", lambda: check(self.cluster.node(node_id)) or True, ignore=AssertionError)

    def check_brokers(self, node):
        assert {b["BrokerId"] for b in self.do("DescribeCluster", 0, node)["Brokers"]} == self.running()

    def do(self, api, version, node=None, error=None, **values):
        """Sends a request until it gets no error that clients retry. Fails unless it then gets `error`, or none."""
        def attempt():
            responses.append(client.call(api, version, **values))
            return not errors(responses[-1]) & RETRIED
        responses = []
        with Client((node or self.first).bootstrap, "admin") as client:
            until(f"{api} is served", attempt, state=lambda: responses[-1])
        assert errors(responses[-1]) == {error} - {None}, f"{api}: {responses[-1]}"
        return responses[-1]

    def create(self, topic, *nodes, **values):
        """Creates a topic with ten records."""
        replicas = [node.id for node in nodes or (self.victim, self.first, self.second)]
        new = dict(Name=topic, NumPartitions=-1, ReplicationFactor=-1, Assignments=[dict(BrokerIds=replicas)])
        created = self.do("CreateTopics", 7, Topics=[new | values])["Topics"][0]
        self.produce(topic)
        return created["TopicId"]

    def partitions(self, topic, node=None):
        return self.do("DescribeTopicPartitions", 0, node, Topics=[dict(Name=topic)], Cursor=None)["Topics"][0]["Partitions"]

    def check_replicated(self, topic, partitions, node):
        found = [(len(p["ReplicaNodes"]), set(p["IsrNodes"])) for p in self.partitions(topic, node)]
        assert found == [(3, self.running())] * partitions

    def leader(self, topic):
        return self.cluster.node(self.partitions(topic)[0]["LeaderId"])

    def produce(self, topic, records=TEN_RECORDS, **values):
        self.do("Produce", 12, self.leader(topic), Acks=-1, **TIMEOUT, **values,
                TopicData=[dict(Name=topic, PartitionData=[dict(Records=records)])])

    def offset(self, topic, node, timestamp=LATEST):
        topics = [dict(Name=topic, Partitions=[dict(Timestamp=timestamp)])]
        return first_partition(self.do("ListOffsets", 7, node, ReplicaId=ANY_REPLICA, Topics=topics))["Offset"]

    def coordinator(self, key, kind=GROUP_KEY):
        return self.cluster.node(self.do("FindCoordinator", 6, KeyType=kind, CoordinatorKeys=[key])["Coordinators"][0]["NodeId"])

    def key_on_victim(self, prefix, kind=GROUP_KEY, suffix=""):
        return next(f"{prefix}-{i}" for i in range(10) if self.coordinator(f"{prefix}-{i}{suffix}", kind) is self.victim)

    def in_group(self, group, api, version, **values):
        return self.do(api, version, self.coordinator(group), GroupId=group, **values)

    def commit(self, group, topic, offset):
        self.in_group(group, "OffsetCommit", 8, Topics=[dict(Name=topic, Partitions=[dict(CommittedOffset=offset)])])

    def committed(self, group, topic):
        return first_partition(self.in_group(group, "OffsetFetch", 7, Topics=[dict(Name=topic, PartitionIndexes=[0])]))["CommittedOffset"]

    def set_share_offset(self, group, topic, offset):
        self.in_group(group, "AlterShareGroupOffsets", 0, Topics=[dict(TopicName=topic, Partitions=[dict(StartOffset=offset)])])

    def share_offset(self, group, topic):
        groups = [dict(GroupId=group, Topics=[dict(TopicName=topic, Partitions=[0])])]
        return first_partition(self.in_group(group, "DescribeShareGroupOffsets", 1, Groups=groups)["Groups"][0])["StartOffset"]

    def init_producer(self, name):
        return self.do("InitProducerId", 1, self.coordinator(name, TRANSACTION_KEY), TransactionalId=name, TransactionTimeoutMs=HOUR_MS)

    def transaction_state(self, name):
        described = self.do("DescribeTransactions", 0, self.coordinator(name, TRANSACTION_KEY), TransactionalIds=[name])
        return described["TransactionStates"][0]["TransactionState"]

    def reassign(self, topic, *nodes):
        """Without nodes, cancels the reassignment."""
        self.do("AlterPartitionReassignments", 0, Topics=[dict(Name=topic, Partitions=[dict(Replicas=[n.id for n in nodes] or None)])])

    def restore_preferred_leaders(self, node):
        self.do("ElectLeaders", 2, node, ElectionType=PREFERRED, TopicPartitions=None)
        for topic in self.do("Metadata", 9, node, Topics=None)["Topics"]:
            assert all(p["LeaderId"] == p["ReplicaNodes"][0] for p in topic["Partitions"]), topic

    def elect(self, topic, kind, error=None):
        self.do("ElectLeaders", 2, error=error, ElectionType=kind, TopicPartitions=[dict(Topic=topic, Partitions=[0])])


# ---- the tasks ----

def topics(a):
    for topic in "grown", "deleted", "recreated":
        a.create(topic)
    yield
    a.do("DeleteTopics", 5, TopicNames=["deleted", "recreated"], **TIMEOUT)
    a.do("CreateTopics", 7, Topics=[dict(Name=name, NumPartitions=3, ReplicationFactor=3) for name in ("created", "recreated")])
    a.do("CreatePartitions", 3, Topics=[dict(Name="grown", Count=4, Assignments=None)], **TIMEOUT)
    a.do("Metadata", 9, Topics=[dict(Name="automatic")], AllowAutoTopicCreation=True)
    a.create("alone", a.victim, a.first, Configs=[dict(Name="min.insync.replicas", Value="1")])
    a.produce("created")

    def check(node):
        for topic, partitions, end in ("created", 3, 10), ("grown", 4, 10), ("automatic", 1, 0), ("recreated", 3, 0):
            a.check_replicated(topic, partitions, node)
            assert a.offset(topic, node) == end
        assert "deleted" not in [t["Name"] for t in a.do("Metadata", 9, node, Topics=None)["Topics"]]
        assert not list(node.data.glob("*/deleted-0"))
    yield check


def settings(a):
    a.create("limited")
    yield
    changes = [(TOPIC, "limited", "max.message.bytes", "100"), (BROKER_SETTINGS, "", "log.cleaner.backoff.ms", "1234"),
               (GROUP_SETTINGS, "any", "share.auto.offset.reset", "earliest")]
    resources = [dict(ResourceType=kind, ResourceName=name, Configs=[dict(Name=key, Value=value)], ConfigurationKeys=[key])
                 for kind, name, key, value in changes]
    a.do("AlterConfigs", 2, Resources=resources[:1])
    a.do("IncrementalAlterConfigs", 1, Resources=resources[1:])

    def check(node):
        described = a.do("DescribeConfigs", 4, node, Resources=resources)["Results"]
        assert [c["Value"] for r in described for c in r["Configs"]] == [value for *_, value in changes]
        a.produce("limited", error=MESSAGE_TOO_LARGE)
    yield check


def acls(a):
    def matching(topic):
        return {name + end: value for name, value in acl(TOPIC, topic, "nobody", READ).items() for end in ("", "Filter")} | {
            "PatternTypeFilter": LITERAL}
    a.create("granted")
    a.create("revoked")
    a.do("CreateAcls", 3, Creations=[matching("revoked")])
    yield
    a.do("CreateAcls", 3, Creations=[matching("granted")])
    a.do("DeleteAcls", 3, Filters=[matching("revoked")])

    def check(node):
        assert [r["ResourceName"] for r in a.do("DescribeAcls", 3, node, **matching(None))["Resources"]] == ["granted"]
        with Client(node.bootstrap, "nobody") as client:
            assert [t["Name"] for t in client.call("Metadata", 9, Topics=None)["Topics"]] == ["granted"]
    yield check


def quotas(a):
    def entry(user, **change):
        return dict(Entity=[dict(EntityType="user", EntityName=user)], Ops=[dict(Key="producer_byte_rate", **change)])
    a.do("AlterClientQuotas", 1, Entries=[entry("old", Value=1000)])
    yield
    a.do("AlterClientQuotas", 1, Entries=[entry("old", Remove=True), entry("new", Value=2000)])

    def check(node):
        entries = a.do("DescribeClientQuotas", 1, node)["Entries"]
        assert [(e["Entity"][0]["EntityName"], e["Values"][0]["Value"]) for e in entries] == [("new", 2000)]
    yield check


def users(a):
    a.do("AlterUserScramCredentials", 0, Upsertions=[dict(PASSWORD, Name="old")])
    yield
    a.do("AlterUserScramCredentials", 0, Upsertions=[dict(PASSWORD, Name="new")], Deletions=[dict(PASSWORD, Name="old")])

    def check(node):
        assert [r["User"] for r in a.do("DescribeUserScramCredentials", 0, node, Users=None)["Results"]] == ["new"]
    yield check


def tokens(a):
    old = a.do("CreateDelegationToken", 2, MaxLifetimeMs=-1)["Hmac"]
    yield
    new = a.do("CreateDelegationToken", 2, MaxLifetimeMs=-1)["Hmac"]
    expiry = a.do("RenewDelegationToken", 2, Hmac=new, RenewPeriodMs=HOUR_MS)["ExpiryTimestampMs"]
    a.do("ExpireDelegationToken", 2, Hmac=old, ExpiryTimePeriodMs=-1)

    def check(node):
        described = a.do("DescribeDelegationToken", 3, node, Owners=None)["Tokens"]
        assert [(t["Hmac"], t["ExpiryTimestamp"]) for t in described] == [(new, expiry)]
    yield check


def groups(a):
    a.create("consumed")
    reset, emptied, deleted = names = [a.key_on_victim(prefix) for prefix in ("reset", "emptied", "deleted")]
    for group in names:
        a.commit(group, "consumed", 7)
    yield
    a.commit(reset, "consumed", 3)
    a.in_group(emptied, "OffsetDelete", 0, Topics=[dict(Name="consumed", Partitions=[{}])])
    a.in_group(deleted, "DeleteGroups", 2, GroupsNames=[deleted])

    def check(node):
        assert [a.committed(group, "consumed") for group in names] == [3, -1, -1]
        assert a.in_group(reset, "DescribeGroups", 5, Groups=[reset])["Groups"][0]["GroupState"] == "Empty"
        listed = [g["GroupId"] for g in a.do("ListGroups", 5, node)["Groups"]]
        assert deleted not in listed and (reset in listed) == (node is a.coordinator(reset))
    yield check


def share_groups(a):
    partition = f":{base64.urlsafe_b64encode(a.create('queue')).decode().rstrip('=')}:0"
    reset, emptied = names = [a.key_on_victim(prefix, SHARE_KEY, partition) for prefix in ("share-reset", "share-emptied")]
    for group in names:
        a.set_share_offset(group, "queue", 7)
    yield
    a.set_share_offset(reset, "queue", 3)
    a.in_group(emptied, "DeleteShareGroupOffsets", 0, Topics=[dict(TopicName="queue")])

    def check(_):
        assert [a.share_offset(group, "queue") for group in names] == [3, -1]
    yield check


def records(a):
    a.create("trimmed")
    yield
    a.produce("trimmed")
    a.do("DeleteRecords", 2, a.leader("trimmed"), Topics=[dict(Name="trimmed", Partitions=[dict(Offset=15)])], **TIMEOUT)

    def check(node):
        assert (a.offset("trimmed", node, EARLIEST), a.offset("trimmed", node)) == (15, 20)
    yield check


def elections(a):
    a.create("failed-over")
    a.create("reordered", a.first, a.second, a.victim)
    a.create("leaderless", a.victim)
    yield
    a.elect("failed-over", PREFERRED, PREFERRED_LEADER_NOT_AVAILABLE)
    a.reassign("reordered", a.second, a.first, a.victim)
    a.elect("reordered", PREFERRED)
    a.reassign("leaderless", a.first)
    a.elect("leaderless", UNCLEAN)

    def check(node):
        assert [a.partitions(topic, node)[0]["LeaderId"] for topic in ("reordered", "leaderless")] == [a.second.id, a.first.id]
    yield check


def reassignments(a):
    for topic, other in ("moved-off", a.victim), ("moved-on", a.second), ("cancelled", a.second):
        a.create(topic, other, a.first)
    yield
    a.reassign("moved-off", a.second, a.first)
    a.reassign("moved-on", a.victim, a.first)
    a.reassign("cancelled", a.victim, a.first)
    a.reassign("cancelled")

    def check(node):
        waiting = [t["Name"] for t in a.do("ListPartitionReassignments", 0, node, Topics=None)["Topics"]]
        assert waiting == ([] if a.victim.alive() else ["moved-on"])
        for topic, other in ("moved-off", a.second), ("moved-on", a.victim if a.victim.alive() else a.second), ("cancelled", a.second):
            assert set(a.partitions(topic, node)[0]["IsrNodes"]) == {other.id, a.first.id}
            assert a.offset(topic, other) == 10
            assert any(node.data.glob(f"*/{topic}-0")) == (node in (other, a.first))
    yield check


def log_directories(a):
    def directories():
        described = a.do("DescribeLogDirs", 4, Topics=[dict(Topic="relocated", Partitions=[0])])["Results"]
        return [d["LogDir"] for d in described if d["Topics"]]
    a.create("relocated")
    yield
    [other] = {f"{a.first.data}/{name}" for name in "ab"} - set(directories())
    a.do("AlterReplicaLogDirs", 2, Dirs=[dict(Path=other, Topics=[dict(Name="relocated", Partitions=[0])])])

    def check(node):
        assert directories() == [other] and a.offset("relocated", node) == 10
    yield check


def transactions(a):
    def open_transactions(node):
        described = first_partition(a.do("DescribeProducers", 0, node, Topics=[dict(Name="open", PartitionIndexes=[0])]))
        return sum(p["CurrentTxnStartOffset"] >= 0 for p in described["ActiveProducers"])
    a.create("open")
    fenced, aborted = (a.key_on_victim(prefix, TRANSACTION_KEY) for prefix in ("fenced", "aborted"))
    for name in fenced, aborted:
        producer = a.init_producer(name)
        number, epoch = producer["ProducerId"], producer["ProducerEpoch"]
        a.produce("open", batch(attributes=TRANSACTIONAL, producer=number, producer_epoch=epoch, sequence=0), TransactionalId=name)
    yield
    assert open_transactions(a.leader("open")) == 2
    ongoing = a.do("ListTransactions", 0, a.coordinator(fenced, TRANSACTION_KEY), StateFilters=["Ongoing"])["TransactionStates"]
    assert fenced in [t["TransactionalId"] for t in ongoing]
    a.init_producer(fenced)
    a.do("WriteTxnMarkers", 1, a.leader("open"), Markers=[dict(producer, Topics=[dict(Name="open", PartitionIndexes=[0])])])

    def check(node):
        assert a.offset("open", node) == 14 and open_transactions(node) == 0
        assert a.transaction_state(fenced) == "Empty"
    yield check


def features(a):
    yield
    a.do("UpdateFeatures", 1, FeatureUpdates=[dict(Feature="streams.version", MaxVersionLevel=1)])

    def check(node):
        described = node.weir("features describe", "--command-config", a.login).stdout
        assert re.search(r"streams\.version.*FinalizedVersionLevel: 1", described)
    yield check


def internal_topics(a):
    a.create("used")
    yield
    assert [t["Name"] for t in a.do("Metadata", 9, Topics=None)["Topics"]] == ["used"]
    a.commit("group", "used", 3)
    a.set_share_offset("share", "used", 4)
    a.init_producer("producer")

    def check(node):
        for topic in "__consumer_offsets", "__transaction_state", "__share_group_state":
            a.check_replicated(topic, 3, node)
        assert (a.committed("group", "used"), a.share_offset("share", "used"), a.transaction_state("producer")) == (3, 4, "Empty")
    yield check


TASKS = {"new_cluster": [internal_topics],
         "used_cluster": [topics, settings, acls, quotas, users, tokens, groups, share_groups, records, elections, reassignments,
                          log_directories, transactions, features]}


@pytest.mark.parametrize("how", ["stop", "kill"])
@pytest.mark.parametrize("age", TASKS)
def test_changes_take_effect_while_a_node_is_down(tmp_path, age, how):
    """Each change succeeds and shows on the two other nodes. It shows on all three when the node is back, and leads again."""
    a = Admin(tmp_path)
    tasks = [task(a) for task in TASKS[age]]
    for task in tasks:
        next(task)
    getattr(a.victim, how)()
    a.check_everywhere(a.check_brokers)
    checks = [next(task) for task in tasks]
    a.check_everywhere(*checks)
    a.victim.start()
    a.check_everywhere(a.check_brokers, a.restore_preferred_leaders, *checks)
    a.cluster.stop()
