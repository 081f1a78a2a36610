"""The cluster that the sweep runs against, and a valid request of each API for that cluster.

A field gets its value from World.values() by its name, else by its entity in the schema, else it keeps its default. So a new API
needs a line here only if that request would be refused, or if it changes something that must be restored."""
import base64
import re
import struct
import uuid
from contextlib import contextmanager

from harness import ROOT, wire
from harness.cluster import Cluster
from harness.node import CLUSTER_ID, COMBINED
from harness.ports import free_port
from harness.wait import LIMIT, until
from real.messages import Client, Codec, Nested, errors, request

# A super user, as nodes are; a user whose ACLs allow everything but CLUSTER_ACTION; a user without ACLs; a producer and a consumer;
# a SQL server.
USERS = ("admin", "owner", "nobody", "honest", "sql")
PARTITIONS, PRODUCERS, GROUPS, MEMBERS, TRANSACTIONS, ACLS, QUOTAS = 200, 500, 200, 20, 200, 1000, 200
HOUR_MS = 3600000
GHOST = 77  # a broker that is registered and never runs
TOPIC, GROUP, CLUSTER_RESOURCE, TRANSACTIONAL_ID = 2, 3, 4, 5  # types of resources in ACLs
LITERAL, PREFIXED, ALL, READ, CLUSTER_ACTION, DENY, ALLOW = 3, 4, 2, 3, 9, 2, 3
BROKER_LOGGER, CLIENT_METRICS = 8, 16
PASSWORD = dict(Mechanism=1, Iterations=4096, Salt=b"salt", SaltedPassword=bytes(32))
GROUP_SETTING_RECORD = bytes([1, 4, 0, 32]) + b"\x06swept\x02a\x02b\0"  # a ConfigRecord, as the metadata log has it
TOKEN_USER = dict(PrincipalType="User", PrincipalName="owner")
SCHEMA = dict(Operation=8, User=b"admin", Subject=b"swept-value", Text=b'"int"', NormalizedText=b'"int"')  # a registration
METADATA_LOG = "__cluster_metadata"
FEATURES = [dict(Name=name, MaxSupportedVersion=100)
            for name in re.findall(r'#define \w+ +"([\w.]+\.version)"', (ROOT / "metadata/features.h").read_text())]
SETTINGS = """\
listeners=SASL_PLAINTEXT://{node.bootstrap},CONTROLLER://{node.controller_address}
listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
security.inter.broker.protocol=SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.mechanism.controller.protocol=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="admin" {users};
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin
delegation.token.secret.key=swept
bucket.url=file://{bucket}
backup.interval.ms=0
metrics.listener=127.0.0.1:{http}
schema.registry.listener=127.0.0.1:{registry}
schema.registry.security.protocol=SASL_PLAINTEXT
offsets.topic.replication.factor={n}
transaction.state.log.replication.factor={n}
transaction.state.log.min.isr=1
share.coordinator.state.topic.replication.factor={n}
share.coordinator.state.topic.min.isr=1
transaction.max.timeout.ms={hour}
max.new.id.bytes=32767
group.initial.rebalance.delay.ms=0
group.max.session.timeout.ms={hour}
group.consumer.max.session.timeout.ms={hour}
group.consumer.session.timeout.ms={hour}
group.consumer.assignment.interval.ms=0
"""
# Its source topic is missing, so that no internal topics are created.
STREAMS_JOIN = dict(RebalanceTimeoutMs=HOUR_MS, ProcessId="process", SourceTopicRegex=[], ActiveTasks=[], StandbyTasks=[], WarmupTasks=[],
                    topicName="swept", Name="swept", **{"Subtopologies.SourceTopics": ["absent"]})


def new_cluster(directory, size):
    """A cluster with authentication and ACLs that hasn't started yet."""
    cluster, users = Cluster(directory, [COMBINED] * size), " ".join(f'user_{user}="{user}"' for user in USERS)
    bucket = (directory / "bucket").resolve()
    bucket.mkdir(parents=True, exist_ok=True)
    for node in cluster.nodes:
        node.settings += SETTINGS.format(node=node, n=size, hour=HOUR_MS, http=free_port(), registry=free_port(), users=users,
                                         bucket=bucket).splitlines()
    return cluster


def batch(producer=-1, epoch=-1, sequence=-1):
    tail = bytearray(wire.batch(wire.record(0, b"swept"))[21:])
    struct.pack_into(">qhi", tail, 22, producer, epoch, sequence)
    return struct.pack(">qiibI", 0, len(tail) + 9, 0, 2, wire.crc32c(tail)) + tail


def acl(kind, name, user, operation=ALL, pattern=LITERAL):
    return dict(ResourceType=kind, ResourceName=name, ResourcePatternType=pattern, Principal=f"User:{user}", Host="*",
                Operation=operation, PermissionType=ALLOW)


def fill(codec, values, of=None):
    """A message or a struct with one element in each array. A key of `values` is a field's name, Parent.Name, or an entity."""
    out = {}
    for f in codec.fields(of):
        key = next((k for k in (of and f"{of.name}.{f.name}", f.name, f.entity) if k in values), None)
        if key:
            value = values[key]
        elif f.is_struct():
            value = fill(codec, values, f)
        elif f.array:
            value = "swept" if f.kind == "string" else bytes(16) if f.kind == "uuid" else 0
        else:
            value = codec.default(f)
        out[f.name] = [value] if f.array and value is not None and not isinstance(value, list) else value
    return out


class World:
    """The active controller leads the partitions and coordinates the groups and transactions that the requests name."""

    def __init__(self, nodes):
        self.nodes, self.new_groups, self.new_transactions = nodes, [], []
        self.node = until("an active controller", self.find_controller)
        self.admin = Client(self.node.bootstrap, "admin")
        self.controller = Client(self.node.controller_address, "admin")
        self.do("CreateAcls", 1, Creations=[
            *(acl(kind, "*", "owner") for kind in (TOPIC, GROUP, TRANSACTIONAL_ID)), acl(CLUSTER_RESOURCE, "kafka-cluster", "owner"),
            dict(acl(CLUSTER_RESOURCE, "kafka-cluster", "owner", CLUSTER_ACTION), PermissionType=DENY),
            *(acl((TOPIC, GROUP, TRANSACTIONAL_ID)[i % 3], f"other-{i}", f"other-{i % 50}", READ, (LITERAL, PREFIXED)[i % 2])
              for i in range(ACLS))])
        self.do("AlterClientQuotas", 0, Entries=[dict(Entity=[dict(EntityType="user", EntityName=f"other-{i}")],
                                                      Ops=[dict(Key="producer_byte_rate", Value=1e9)]) for i in range(QUOTAS)])
        self.do("AlterUserScramCredentials", 0, Upsertions=[dict(PASSWORD, Name=f"other-{i}") for i in range(QUOTAS)])
        self.topic_id = self.create_topic("swept", PARTITIONS)
        self.spare_id = self.create_topic("spare", 2)
        self.wait_for_topic("swept", "owner")
        self.produce("swept", range(PARTITIONS), batch())
        for producer in range(PRODUCERS):
            self.produce("swept", [0], batch(1000000 + producer, 0, 0))
        self.make_schemas()
        self.make_groups()
        self.make_transactions()
        partition = f":{base64.urlsafe_b64encode(self.topic_id).decode().rstrip('=')}:0"
        self.share_state_group = self.coordinated("state", 2, suffix=partition)[0].removesuffix(partition)
        self.ghost = dict(BrokerId=GHOST, ClusterId=CLUSTER_ID, IncarnationId=uuid.uuid4().bytes, Features=FEATURES, Rack="rack",
                          Listeners=[dict(Name="SASL_PLAINTEXT", Host="127.0.0.1", Port=1)], LogDirs=[uuid.uuid4().bytes])
        self.topics = self.list_topics()
        self.epoch = self.metadata_log()["LeaderEpoch"]

    def find_controller(self):
        for node in self.nodes:
            with Client(node.controller_address, "admin") as client:
                if not errors(client.call("DescribeQuorum", 0, Topics=[dict(TopicName=METADATA_LOG, Partitions=[{}])])):
                    return node
        return None

    def do(self, api, version, client=None, **values):
        """Repeats a request that prepares the cluster until it succeeds: a leader or a coordinator may not be ready yet."""
        def attempt():
            response = (client or self.admin).call(api, version, **values)
            assert not errors(response), f"errors {errors(response)}"
            return response
        return until(f"{api} succeeds", attempt, ignore=AssertionError)

    def log_slow_callbacks(self):
        self.do("IncrementalAlterConfigs", 0, Resources=[dict(ResourceType=BROKER_LOGGER, ResourceName=str(self.node.id),
                                                              Configs=[dict(Name="server", Value="DEBUG")])])

    def replicas(self):
        return [self.node.id, *(n.id for n in self.nodes if n is not self.node)]

    def create_topic(self, name, partitions, setting=("retention.ms", str(24 * HOUR_MS))):
        return self.do("CreateTopics", 7, Topics=[dict(
            Name=name, NumPartitions=-1, ReplicationFactor=-1, Configs=[dict(Name=setting[0], Value=setting[1])],
            Assignments=[dict(PartitionIndex=i, BrokerIds=self.replicas()) for i in range(partitions)])])["Topics"][0]["TopicId"]

    def wait_for_topic(self, name, user):
        for node in self.nodes:
            with Client(node.bootstrap, user) as client:
                self.do("Metadata", 4, client, Topics=[dict(Name=name)], AllowAutoTopicCreation=False)

    def list_topics(self):
        return {r["ResourceName"] for r in self.do("ListConfigResources", 1, ResourceTypes=[TOPIC])["ConfigResources"]}

    def produce(self, topic, partitions, records):
        self.do("Produce", 7, Acks=1, TimeoutMs=LIMIT * 1000,
                TopicData=[dict(Name=topic, PartitionData=[dict(Index=i, Records=records) for i in partitions])])

    def coordinated(self, prefix, key_type, n=1, suffix=""):
        """Returns n group ids (key_type 0), transactional ids (1) or keys of share partitions (2) that this node coordinates."""
        found = self.do("FindCoordinator", 6, KeyType=key_type, CoordinatorKeys=[f"{prefix}-{i}{suffix}" for i in range(4 * n + 50)])
        return [c["Key"] for c in found["Coordinators"] if c["NodeId"] == self.node.id][:n]

    def commit(self, group, partitions, metadata="", **member):
        self.do("OffsetCommit", 2, GroupId=group, **member, Topics=[dict(Name="swept", Partitions=[
            dict(PartitionIndex=i, CommittedOffset=1, CommittedMetadata=metadata) for i in range(partitions)])])

    def join_classic(self, group, user_data=b""):
        subscription = Nested("ConsumerProtocolSubscription", 0, Topics=["swept"], UserData=user_data)
        joined = self.do("JoinGroup", 3, GroupId=group, SessionTimeoutMs=HOUR_MS, RebalanceTimeoutMs=HOUR_MS, ProtocolType="consumer",
                         Protocols=[dict(Name="range", Metadata=subscription)])
        return dict(GroupId=group, MemberId=joined["MemberId"], GenerationId=joined["GenerationId"])

    def join_consumer(self, group, member, topics):
        return self.do("ConsumerGroupHeartbeat", 1, GroupId=group, MemberId=member, RebalanceTimeoutMs=HOUR_MS,
                       SubscribedTopicNames=topics, TopicPartitions=[])["MemberEpoch"]

    def join_share(self, member, topics):
        return self.do("ShareGroupHeartbeat", 1, GroupId=self.share, MemberId=member, SubscribedTopicNames=topics)["MemberEpoch"]

    def set_share_offsets(self, group, topic, partitions):
        self.do("AlterShareGroupOffsets", 0, GroupId=group,
                Topics=[dict(TopicName=topic, Partitions=[dict(PartitionIndex=i) for i in range(partitions)])])

    def join_streams(self, group, member):
        values = dict(STREAMS_JOIN, GroupId=group, MemberId=member)
        return self.do("StreamsGroupHeartbeat", 1, **fill(Codec("StreamsGroupHeartbeatRequest", 1), values))

    def make_schemas(self):
        self.create_topic("_schemas", 1, ("cleanup.policy", "compact"))
        fingerprint = self.do("Registry", 1, **SCHEMA)["Fingerprint"]
        assert self.do("Registry", 1, **SCHEMA, Fingerprint=fingerprint)["Entries"][0]["Id"] == 1

    def make_groups(self):
        self.classic, self.consumer, self.share, self.idle_share, self.own_group, *idle = self.coordinated("group", 0, GROUPS)
        self.streams = self.coordinated("streams", 0, 1)[0]
        self.join_streams(self.streams, "member")
        for group in idle:
            self.commit(group, 1)
        self.commit(self.classic, PARTITIONS, "m" * 4000)
        self.do("SyncGroup", 2, **self.join_classic(self.classic, bytes(500000)))
        for i in range(MEMBERS):
            self.join_consumer(self.consumer, f"member-{i}", ["swept", *(f"absent-{j}-" + "x" * 100 for j in range(100))])
        self.set_share_offsets(self.share, "swept", PARTITIONS)
        for i in range(MEMBERS):
            self.join_share(f"member-{i}", ["swept"])

    def begin_transaction(self, name, partitions):
        producer = self.do("InitProducerId", 1, TransactionalId=name, TransactionTimeoutMs=HOUR_MS)
        values = dict(transactionalId=name, TransactionalId=name, producerId=producer["ProducerId"],
                      ProducerEpoch=producer["ProducerEpoch"], V3AndBelowProducerEpoch=producer["ProducerEpoch"])
        self.do("AddPartitionsToTxn", 3, **fill(Codec("AddPartitionsToTxnRequest", 3),
                                                dict(values, topicName="swept", Partitions=list(partitions))))
        return values

    def make_transactions(self):
        self.transaction, *others = self.coordinated("transaction", 1, TRANSACTIONS)
        for name in others:
            self.begin_transaction(name, [1])
        self.begin_transaction(self.transaction, range(1, PARTITIONS))

    def values(self, api, listener):
        """The fields of a valid request, except those that the API's scene supplies."""
        subscription = Nested("ConsumerProtocolSubscription", 3, Topics=["swept"], UserData=b"", GenerationId=1, RackId="rack",
                              OwnedPartitions=[dict(Topic="swept", Partitions=[0])])
        setting = {"ResourceType": TOPIC, "ResourceName": "spare", "Name": "retention.ms", "Value": "1000000"}
        acls = {name + end: value for name, value in acl(TOPIC, "spare", "swept", READ).items() for end in ("", "Filter")}
        log = dict(topicName=METADATA_LOG, TopicId=bytes(15) + b"\1", CurrentLeaderEpoch=self.epoch)
        voter = dict(VoterId=GHOST, VoterDirectoryId=self.ghost["LogDirs"][0], Name="CONTROLLER", Host="127.0.0.1", Port=1,
                     CurrentLeaderEpoch=self.epoch)
        return {
            "topicName": "swept", "TopicId": self.topic_id, "groupId": self.classic, "transactionalId": self.transaction,
            "ClusterId": CLUSTER_ID, "TimeoutMs": 5000, "timeoutMs": 5000, "BrokerIds": self.replicas(), "Replicas": self.replicas(),
            "IncludeAuthorizedOperations": True, "IncludeTopicAuthorizedOperations": True, "IncludeSynonyms": True,
            "IncludeDocumentation": True, "IncludeClusterAuthorizedOperations": True,
            **{
                "Produce": dict(TransactionalId=None, Acks=-1, Records=batch()),
                "Fetch": dict(MaxWaitMs=10, MinBytes=1, PartitionMaxBytes=1 << 20,
                              ForgottenTopicsData=[dict(Topic="spare", Partitions=[0])], **(log if listener == "controller" else {})),
                "DescribeCluster": dict(EndpointType=2 if listener == "controller" else 1),
                "ListOffsets": dict(ReplicaId=-1, Timestamp=1),
                "FindCoordinator": dict(Key=self.classic),
                "JoinGroup": dict(SessionTimeoutMs=HOUR_MS, RebalanceTimeoutMs=100, ProtocolType="consumer", Name="range",
                                  Metadata=subscription),
                "SyncGroup": dict(ProtocolType="consumer", ProtocolName="range", Assignment=Nested(
                    "ConsumerProtocolAssignment", 3, AssignedPartitions=[dict(Topic="swept", Partitions=[0])], UserData=b"")),
                "ListGroups": dict(StatesFilter="Empty", TypesFilter="classic"),
                "SaslHandshake": dict(Mechanism="PLAIN"),
                "ApiVersions": dict(ClientSoftwareName="sweep", ClientSoftwareVersion="1", ClusterId=CLUSTER_ID, NodeId=self.node.id),
                "CreateTopics": {**setting, "Topics.Name": "created", "NumPartitions": -1, "ReplicationFactor": -1},
                "InitProducerId": dict(TransactionTimeoutMs=HOUR_MS),
                "WriteTxnMarkers": dict(producerId=2000000, ProducerEpoch=32767, CoordinatorEpoch=2**31 - 1),
                **dict.fromkeys(("DescribeAcls", "CreateAcls", "DeleteAcls"), acls),
                "DescribeConfigs": dict(setting, ConfigurationKeys=None),
                **dict.fromkeys(("AlterConfigs", "IncrementalAlterConfigs"), setting),
                "AlterReplicaLogDirs": dict(Path=str(self.node.data.resolve())),
                "CreatePartitions": dict(Count=3),
                **dict.fromkeys(("CreateDelegationToken", "DescribeDelegationToken"), TOKEN_USER),
                "DescribeClientQuotas": dict(EntityType="user", MatchType=2, Match=None),
                "AlterClientQuotas": dict(EntityType="user", EntityName="swept", Key="producer_byte_rate", Value=1e9),
                "DescribeQuorum": log,
                "FetchSnapshot": log,
                "DescribeUserScramCredentials": dict(Name="other-0"),
                "AlterUserScramCredentials": {**PASSWORD, "Deletions.Name": "deleted", "Name": "swept"},
                "UpdateFeatures": dict(Feature="group.version", MaxVersionLevel=1),
                "Envelope": dict(RequestData=request("ListPartitionReassignments", 0, {}), ClientHostAddress=bytes([127, 0, 0, 1]),
                                 RequestPrincipal=Nested("DefaultPrincipalData", 0, Type="User", Name="owner")),
                "BrokerRegistration": self.ghost,
                "BrokerHeartbeat": dict(WantFence=True, OfflineLogDirs=self.ghost["LogDirs"]),
                "ListTransactions": dict(StateFilters="Ongoing"),
                "ConsumerGroupHeartbeat": dict(RebalanceTimeoutMs=HOUR_MS, ServerAssignor="uniform"),
                "ConsumerGroupDescribe": dict(groupId=self.consumer),
                **dict.fromkeys(("ShareGroupDescribe", "DescribeShareGroupOffsets"), dict(groupId=self.share)),
                "StreamsGroupHeartbeat": STREAMS_JOIN,
                "StreamsGroupDescribe": dict(groupId=self.streams),
                "ControllerRegistration": dict(self.ghost, ControllerId=GHOST),
                "AssignReplicasToDirs": dict(Id=self.ghost["LogDirs"][0]),
                "ListConfigResources": dict(ResourceTypes=TOPIC),
                **dict.fromkeys(("AddRaftVoter", "RemoveRaftVoter", "UpdateRaftVoter"), voter),
                "Registry": SCHEMA,
                "RestoreMetadata": {**setting, "Topics.Name": "created", "Point": "p", "Stage": 0,
                                    "Action": 1, "LeaderEpoch": 1, "NumPartitions": 1, "ReplicationFactor": 1,
                                    "Encoded": GROUP_SETTING_RECORD},
                "Scrub": dict(Action=1, FirstOffset=0),
                "ListOwned": dict(Kind=2, User=b"admin"),
                "NodeStatus": dict(NodeId=self.node.id),
                "NodeEvents": dict(NodeId=self.node.id),
                "BackupCut": dict(Attempt=1, Step=4),
                "BackupCopy": dict(MaxMs=1000, EndOffset=1, IsBase=True),
                "ReadReplica": dict(MaxBytes=1 << 20, AcceptsUncommitted=True),
            }.get(api, {})}

    # A scene is the fixture of one request: it creates what the request needs, yields the field values, and cleans up afterwards.

    def metadata_log(self):
        log = self.do("DescribeQuorum", 0, self.controller, Topics=[dict(TopicName=METADATA_LOG, Partitions=[{}])])
        return log["Topics"][0]["Partitions"][0]

    @contextmanager
    def topics_scene(self):
        before = self.metadata_log()["HighWatermark"]
        yield dict(topicName="spare", TopicId=self.spare_id)
        if self.metadata_log()["HighWatermark"] != before:
            def remove():
                names = sorted(self.list_topics() - self.topics - {"spare"})
                self.admin.call("DeleteTopics", 3, TopicNames=["spare", *names[-1000:]], TimeoutMs=LIMIT * 1000)
                # The controller may respond before a change is visible on the broker. Once this change is visible, all earlier ones are
                # too.
                self.spare_id = self.create_topic("spare", 2)
                return self.list_topics() <= self.topics | {"spare"}
            until("the topics of a request are deleted", remove)

    @contextmanager
    def telemetry_scene(self):
        """A client instance that hasn't pushed yet, with a subscription."""
        self.do("IncrementalAlterConfigs", 0, Resources=[dict(ResourceType=CLIENT_METRICS, ResourceName="all",
                                                              Configs=[dict(Name="metrics", Value="*")])])
        client = self.do("GetTelemetrySubscriptions", 0)
        yield dict(ClientInstanceId=client["ClientInstanceId"], SubscriptionId=client["SubscriptionId"], Metrics=b"\x0a\x00")

    @contextmanager
    def deletion_scene(self):
        with self.topics_scene() as values:
            yield dict(values, TopicId=bytes(16))  # a name or an id, not both

    @contextmanager
    def undeletion_scene(self):
        """A topic that is being undeleted, in which a group had an offset."""
        deleted_id = self.create_topic("undeleted", 1)
        self.do("OffsetCommit", 2, GroupId=self.own_group, Topics=[dict(Name="undeleted", Partitions=[{}])])
        self.do("DeleteTopics", 3, TopicNames=["undeleted"], TimeoutMs=LIMIT * 1000)
        begun = self.do("UndeleteTopic", 0, Action=1, TopicId=deleted_id, Name="undeleted", Demand=2)
        yield dict(DeletedTopicId=deleted_id, TopicId=begun["Topics"][0]["UndeletedId"])
        self.do("DeleteTopics", 3, TopicNames=["undeleted"], TimeoutMs=LIMIT * 1000)
        self.admin.call("DeleteGroups", 0, GroupsNames=[self.own_group])

    @contextmanager
    def offsets_scene(self):
        self.commit(self.own_group, 1)
        yield dict(groupId=self.own_group)
        self.admin.call("DeleteGroups", 0, GroupsNames=[self.own_group])

    @contextmanager
    def classic_scene(self):
        """Uses a new group each time, because a member added by an earlier request would delay the next rebalance."""
        self.new_groups = self.new_groups or self.coordinated(uuid.uuid4().hex, 0, 100)
        member = self.join_classic(self.new_groups.pop())
        yield member
        self.admin.call("LeaveGroup", 0, **member)
        self.admin.call("DeleteGroups", 0, GroupsNames=[member["GroupId"]])

    @contextmanager
    def consumer_scene(self):
        member = dict(GroupId=self.consumer, MemberId="own")
        yield dict(member, MemberEpoch=self.join_consumer(self.consumer, "own", ["spare"]))
        self.admin.call("ConsumerGroupHeartbeat", 1, **member, MemberEpoch=-1)

    @contextmanager
    def transaction_scene(self):
        """Uses a new producer each time, because a partition remembers the highest epoch that a request has claimed."""
        self.new_transactions = self.new_transactions or self.coordinated(uuid.uuid4().hex, 1, 100)
        values = dict(self.begin_transaction(self.new_transactions.pop(), [1]), groupId=self.own_group)
        self.do("AddOffsetsToTxn", 0, **fill(Codec("AddOffsetsToTxnRequest", 0), values))
        yield values
        self.admin.call("EndTxn", 0, **fill(Codec("EndTxnRequest", 0), values))

    @contextmanager
    def share_member_scene(self):
        member = dict(GroupId=self.share, MemberId="own")
        yield dict(member, MemberEpoch=self.join_share("own", ["spare"]))
        self.admin.call("ShareGroupHeartbeat", 1, **member, MemberEpoch=-1)

    @contextmanager
    def share_offsets_scene(self):
        self.set_share_offsets(self.idle_share, "swept", 1)
        yield dict(groupId=self.idle_share)

    @contextmanager
    def share_state_scene(self):
        state = dict(GroupId=self.share_state_group, Topics=[dict(TopicId=self.topic_id, Partitions=[{}])])
        for verb in ("Delete", "Initialize", "Read"):
            self.do(f"{verb}ShareGroupState", 0, **state)
        yield dict(GroupId=self.share_state_group)

    @contextmanager
    def share_session_scene(self):
        """A member that holds the first records. Only the user who opens a session may use it."""
        with self.share_state_scene() as group, Client(self.node.bootstrap, "owner") as owner:
            member = dict(group, MemberId="own", MaxRecords=500, BatchSize=500)
            fetch = dict(member, MaxWaitMs=1000, Topics=[dict(TopicId=self.topic_id, Partitions=[{}])])
            until("the member has records", lambda: owner.call("ShareFetch", 1, **fetch)["Responses"][0]["Partitions"][0]["Records"])
            yield dict(member, ShareSessionEpoch=1, AcknowledgeTypes=1, **{"ForgottenTopicsData.Partitions": 1})
            owner.call("ShareFetch", 1, **member, ShareSessionEpoch=-1)

    @contextmanager
    def streams_scene(self):
        """Uses a new group each time, because a group keeps its first topology."""
        self.new_groups = self.new_groups or self.coordinated(uuid.uuid4().hex, 0, 100)
        member = dict(GroupId=self.new_groups.pop(), MemberId="own")
        yield member
        self.admin.call("StreamsGroupHeartbeat", 1, **member, MemberEpoch=-1)
        self.admin.call("DeleteGroups", 0, GroupsNames=[member["GroupId"]])

    @contextmanager
    def acls_scene(self):
        yield {}
        self.do("DeleteAcls", 1, Filters=[dict(ResourceTypeFilter=1, ResourceNameFilter=None, PatternTypeFilter=1, HostFilter=None,
                                               PrincipalFilter="User:swept", Operation=1, PermissionType=1)])

    @contextmanager
    def passwords_scene(self):
        self.do("AlterUserScramCredentials", 0, Upsertions=[dict(PASSWORD, Name="deleted")])
        yield {}

    @contextmanager
    def token_scene(self):
        token = dict(Hmac=self.do("CreateDelegationToken", 3, Renewers=[TOKEN_USER])["Hmac"])
        yield token
        self.admin.call("ExpireDelegationToken", 2, **token, ExpiryTimePeriodMs=-1)

    @contextmanager
    def ghost_scene(self):
        epoch = self.do("BrokerRegistration", 3, self.controller, **self.ghost)["BrokerEpoch"]
        yield dict(BrokerId=GHOST, BrokerEpoch=epoch, NewIsr=[GHOST])
        self.controller.call("UnregisterBroker", 0, BrokerId=GHOST)

    @contextmanager
    def controller_scene(self):
        self.do("ControllerRegistration", 0, self.controller, ControllerId=GHOST, Features=FEATURES)
        yield dict(ControllerId=GHOST)

    @contextmanager
    def plain_scene(self):
        yield {}

    def scene(self, api):
        return getattr(self, next((scene for scene, apis in SCENES.items() if api in apis), "plain") + "_scene")()


SCENES = {
    "topics": ("RestoreMetadata", "Metadata", "CreateTopics", "DeleteRecords", "CreatePartitions", "AlterConfigs", "IncrementalAlterConfigs",
               "AlterPartitionReassignments"),
    "deletion": ("DeleteTopics",),
    "undeletion": ("UndeleteOffsets",),
    "offsets": ("OffsetCommit", "OffsetDelete", "DeleteGroups"),
    "classic": ("JoinGroup", "SyncGroup", "Heartbeat", "LeaveGroup"),
    "consumer": ("ConsumerGroupHeartbeat",),
    "transaction": ("InitProducerId", "AddPartitionsToTxn", "AddOffsetsToTxn", "EndTxn", "TxnOffsetCommit"),
    "share_member": ("ShareGroupHeartbeat",),
    "share_offsets": ("AlterShareGroupOffsets", "DeleteShareGroupOffsets"),
    "share_state": (*(f"{verb}ShareGroupState" for verb in ("Initialize", "Read", "Write", "Delete")), "ReadShareGroupStateSummary"),
    "share_session": ("ShareFetch", "ShareAcknowledge"),
    "streams": ("StreamsGroupHeartbeat",),
    "acls": ("CreateAcls",),
    "telemetry": ("PushTelemetry",),
    "passwords": ("AlterUserScramCredentials",),
    "token": ("RenewDelegationToken", "ExpireDelegationToken", "DescribeDelegationToken"),
    "controller": ("UnregisterController",),
    "ghost": ("AlterPartition", "AlterTier", "BrokerRegistration", "BrokerHeartbeat", "UnregisterBroker", "AllocateProducerIds", "AssignReplicasToDirs"),
}

# The APIs whose generated request gets an error even with all permissions, and why.
REFUSED = {
    "SaslHandshake": "the user has logged in",
    "SaslAuthenticate": "the user has logged in",
    "ElectLeaders": "the preferred replica leads",
    "DescribeCluster": "version 0 can't request controllers",
    "BrokerRegistration": "version 0 has no directories",
    "StreamsGroupTopologyDescriptionUpdate": "weir stores no descriptions",
    "FetchSnapshot": "there is no snapshot yet",
    **dict.fromkeys(("AlterPartition", "AssignReplicasToDirs"), "the broker has no replicas"),
    **dict.fromkeys(("AddRaftVoter", "RemoveRaftVoter", "UpdateRaftVoter"), "the voters are fixed by a setting"),
    **dict.fromkeys(("RaftHello", "Raft"), "the sweep isn't a voter"),
}


def is_refused(api, version, listener):
    if api == "Metadata":
        return version in (10, 11)  # they have the field TopicId, but it must not be used
    if api == "Fetch":
        return listener == "controller" and version < 12  # the response can't name the leader, so the node closes the connection
    return api in REFUSED
