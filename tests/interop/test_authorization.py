"""Each API responds as Kafka's does to a client that has no ACL, the wrong ACLs, or the right ones.

All clients are User:ANONYMOUS here, so the ACLs are for addresses. The node and the client that creates the ACLs connect from 127.0.0.1,
and the client under test from 127.0.0.2."""
import collections
import re

import pytest

from harness.node import Node
from interop.batches import batch
from interop.protocol import GROUP as GROUP_KEY, IMPOSSIBLE, TRANSACTION, Client
from interop.responses import UNKNOWN_ID, error_codes, render

pytestmark = pytest.mark.java

SETTINGS = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true"]
CLIENT = "127.0.0.2"
TOPIC, GROUP, CLUSTER, ID, TOKEN, USER = 2, 3, 4, 5, 6, 7
TYPE_NAMES = {TOPIC: "topic", GROUP: "group", CLUSTER: "cluster", ID: "id"}
OPERATIONS = ["All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction", "DescribeConfigs", "AlterConfigs",
              "IdempotentWrite"]
ALL, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE = range(2, 13)
DENY, ALLOW = 2, 3
POSSIBLE = {TOPIC: (READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS),
            GROUP: (READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS),
            CLUSTER: (CREATE, DELETE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE),
            ID: (WRITE, DESCRIBE)}
RESOURCES = {TOPIC: "a-here", GROUP: "a-group", CLUSTER: "kafka-cluster", ID: "a-id"}
NO_PRODUCER = 999999
BOTH = ("a-here", "a-none")  # a topic that exists, and one that doesn't


def topics(**fields):
    return [{"name": t, **fields} for t in BOTH]


def partitions(key="partitions", name="name", **fields):
    return [{name: t, key: [fields]} for t in BOTH]


def resources(**fields):
    return {"resources": [{"resourceType": t, "resourceName": n, **fields} for t, n in
                          [(2, "a-here"), (2, "a-none"), (4, "1"), (4, ""), (32, "a-group"), (16, "a-metrics")]]}


OFFSETS = {"topics": partitions(partitionIndex=0, committedOffset=0)}
ACL = {"resourceType": TOPIC, "resourceName": "x", "resourcePatternType": 3, "principal": "User:x", "host": "*", "operation": READ,
       "permissionType": ALLOW}
ANY_ACL = {"resourceTypeFilter": 1, "resourceNameFilter": None, "patternTypeFilter": 1, "principalFilter": None, "hostFilter": None,
           "operation": 1, "permissionType": 1}
NO_ACL = {**ANY_ACL, "resourceTypeFilter": TOPIC, "resourceNameFilter": "y", "patternTypeFilter": 3}
MARKER = {"producerId": NO_PRODUCER, "producerEpoch": 0, "transactionResult": True, "topics": [{"name": "a-none", "partitionIndexes": [0]}]}

# API, version, request, and the ACLs that matter to it as (resource, operation).
REQUESTS = [
    ("Produce", 9, {"acks": -1, "timeoutMs": 60000, "topicData": [
        {"name": t, "partitionData": [{"index": 0, "records": batch()}]} for t in BOTH]}, [(TOPIC, WRITE)]),
    ("Produce", 13, {"acks": -1, "timeoutMs": 60000, "topicData": [
        {"topicId": "$id:a-here", "partitionData": [{"index": 0, "records": batch()}]}]}, [(TOPIC, WRITE)]),
    ("Fetch", 12, {"maxWaitMs": 0, "maxBytes": 1000, "sessionEpoch": -1,
                   "topics": partitions(name="topic", partition=0, partitionMaxBytes=1)}, [(TOPIC, READ)]),
    ("Fetch", 13, {"maxWaitMs": 0, "maxBytes": 1000, "sessionEpoch": -1, "topics": [
        {"topicId": "$id:a-here", "partitions": [{"partition": 0, "partitionMaxBytes": 1}]}]}, [(TOPIC, READ)]),
    ("ListOffsets", 7, {"topics": partitions(partitionIndex=0, timestamp=-1)}, [(TOPIC, DESCRIBE)]),
    ("Metadata", 9, {"topics": topics(), "allowAutoTopicCreation": False, "includeTopicAuthorizedOperations": True,
                     "includeClusterAuthorizedOperations": True}, [(TOPIC, DESCRIBE), (CLUSTER, DESCRIBE)]),
    ("Metadata", 12, {"topics": [{"topicId": "$id:a-here", "name": None}]}, [(TOPIC, DESCRIBE)]),
    ("Metadata", 12, {"topics": None}, [(TOPIC, DESCRIBE)]),
    ("Metadata", 12, {"topics": [{"name": "a.b!c"}], "allowAutoTopicCreation": True, "includeTopicAuthorizedOperations": True},
     [(TOPIC, DESCRIBE), (TOPIC, CREATE), (CLUSTER, CREATE)]),
    ("OffsetCommit", 8, {"groupId": "a-group", **OFFSETS}, [(GROUP, READ), (TOPIC, READ)]),
    ("OffsetFetch", 7, {"groupId": "a-group", "topics": [{"name": t, "partitionIndexes": [0]} for t in BOTH]},
     [(GROUP, DESCRIBE), (TOPIC, DESCRIBE)]),
    ("OffsetFetch", 9, {"groups": [{"groupId": "a-group", "topics": None}]}, [(GROUP, DESCRIBE), (TOPIC, DESCRIBE)]),
    ("FindCoordinator", 3, {"key": "a-group"}, [(GROUP, DESCRIBE)]),
    ("FindCoordinator", 6, {"keyType": 1, "coordinatorKeys": ["a-id", "b-id"]}, [(ID, DESCRIBE)]),
    ("JoinGroup", 5, {"groupId": "a-group", "sessionTimeoutMs": 1, "memberId": "m", "protocolType": "consumer"}, [(GROUP, READ)]),
    ("SyncGroup", 5, {"groupId": "a-group", "generationId": 1, "memberId": "m", "protocolType": "x", "protocolName": "y"}, [(GROUP, READ)]),
    ("Heartbeat", 4, {"groupId": "a-group", "generationId": 1, "memberId": "m"}, [(GROUP, READ)]),
    ("LeaveGroup", 5, {"groupId": "a-group", "members": [{"memberId": "m"}]}, [(GROUP, READ)]),
    ("DescribeGroups", 5, {"groups": ["a-group", "b-group"], "includeAuthorizedOperations": True}, [(GROUP, DESCRIBE)]),
    ("ListGroups", 4, {}, [(GROUP, DESCRIBE), (CLUSTER, DESCRIBE)]),
    ("ConsumerGroupHeartbeat", 0, {"groupId": "a-group", "memberId": "m", "memberEpoch": 5, "subscribedTopicNames": list(BOTH),
                                   "rebalanceTimeoutMs": 1000, "topicPartitions": []}, [(GROUP, READ), (TOPIC, DESCRIBE)]),
    ("ConsumerGroupDescribe", 0, {"groupIds": ["a-group"], "includeAuthorizedOperations": True}, [(GROUP, DESCRIBE)]),
    ("DeleteGroups", 2, {"groupsNames": ["b-group"]}, [(GROUP, DELETE)]),
    ("OffsetDelete", 0, {"groupId": "a-group", "topics": partitions(partitionIndex=9)}, [(GROUP, DELETE), (TOPIC, READ)]),
    ("CreateTopics", 7, {"topics": [{"name": "a-here", "numPartitions": 1, "replicationFactor": 1}, {"name": "b!", "numPartitions": 1}]},
     [(TOPIC, CREATE), (CLUSTER, CREATE)]),
    ("CreateTopics", 7, {"topics": [{"name": "a-new", "numPartitions": 1, "replicationFactor": 1}], "validateOnly": True},
     [(TOPIC, CREATE), (CLUSTER, CREATE), (TOPIC, DESCRIBE_CONFIGS)]),
    ("DeleteTopics", 5, {"timeoutMs": 60000, "topicNames": ["a-none"]}, [(TOPIC, DELETE), (TOPIC, DESCRIBE), (CLUSTER, DELETE)]),
    ("DeleteTopics", 6, {"timeoutMs": 60000, "topics": [{"name": None, "topicId": UNKNOWN_ID}]}, [(TOPIC, DELETE), (CLUSTER, DELETE)]),
    ("CreatePartitions", 3, {"timeoutMs": 60000, "topics": topics(count=1)}, [(TOPIC, ALTER)]),
    ("DeleteRecords", 2, {"timeoutMs": 60000, "topics": partitions(partitionIndex=0, offset=0)}, [(TOPIC, DELETE)]),
    ("InitProducerId", 4, {"transactionalId": None, "transactionTimeoutMs": 1000}, [(CLUSTER, IDEMPOTENT_WRITE), (TOPIC, WRITE)]),
    ("InitProducerId", 4, {"transactionalId": "a-id", "transactionTimeoutMs": 0}, [(ID, WRITE)]),
    ("OffsetForLeaderEpoch", 4, {"topics": partitions(name="topic", partition=0, leaderEpoch=0)},
     [(TOPIC, DESCRIBE), (CLUSTER, CLUSTER_ACTION)]),
    ("AddPartitionsToTxn", 3, {"v3AndBelowTransactionalId": "a-id", "v3AndBelowProducerId": NO_PRODUCER, "v3AndBelowTopics": [
        {"name": t, "partitions": [0]} for t in BOTH]}, [(ID, WRITE), (TOPIC, WRITE)]),
    ("AddPartitionsToTxn", 4, {"transactions": [{"transactionalId": "a-id", "producerId": NO_PRODUCER, "topics": [
        {"name": "a-here", "partitions": [0]}]}]}, [(CLUSTER, CLUSTER_ACTION), (ID, WRITE)]),
    ("AddOffsetsToTxn", 3, {"transactionalId": "a-id", "producerId": NO_PRODUCER, "groupId": "a-group"}, [(ID, WRITE), (GROUP, READ)]),
    ("EndTxn", 3, {"transactionalId": "a-id", "producerId": NO_PRODUCER, "committed": True}, [(ID, WRITE)]),
    ("WriteTxnMarkers", 1, {"markers": [MARKER]}, [(CLUSTER, CLUSTER_ACTION), (CLUSTER, ALTER)]),
    ("TxnOffsetCommit", 3, {"transactionalId": "a-id", "groupId": "a-group", "producerId": NO_PRODUCER, **OFFSETS},
     [(ID, WRITE), (GROUP, READ), (TOPIC, READ)]),
    ("DescribeTransactions", 0, {"transactionalIds": ["a-id"]}, [(ID, DESCRIBE)]),
    ("ListTransactions", 1, {}, [(ID, DESCRIBE)]),
    ("DescribeProducers", 0, {"topics": [{"name": t, "partitionIndexes": [0]} for t in BOTH]}, [(TOPIC, READ)]),
    ("DescribeAcls", 3, {**NO_ACL, "resourceTypeFilter": ID}, [(CLUSTER, DESCRIBE)]),
    ("CreateAcls", 3, {"creations": [ACL, {**ACL, "resourceName": ""}, {**ACL, "resourceType": 4}]}, [(CLUSTER, ALTER)]),
    ("DeleteAcls", 3, {"filters": [NO_ACL]}, [(CLUSTER, ALTER)]),
    ("DescribeConfigs", 4, resources(configurationKeys=["retention.ms", "num.io.threads"]),
     [(TOPIC, DESCRIBE_CONFIGS), (GROUP, DESCRIBE_CONFIGS), (CLUSTER, DESCRIBE_CONFIGS)]),
    ("AlterConfigs", 2, {**resources(configs=[]), "validateOnly": True},
     [(TOPIC, ALTER_CONFIGS), (GROUP, ALTER_CONFIGS), (CLUSTER, ALTER_CONFIGS)]),
    ("IncrementalAlterConfigs", 1, {**resources(configs=[]), "validateOnly": True},
     [(TOPIC, ALTER_CONFIGS), (GROUP, ALTER_CONFIGS), (CLUSTER, ALTER_CONFIGS)]),
    ("DescribeLogDirs", 4, {"topics": [{"topic": "a-here", "partitions": [0]}]}, [(CLUSTER, DESCRIBE)]),
    ("ElectLeaders", 2, {"topicPartitions": [{"topic": "a-none", "partitions": [0]}], "timeoutMs": 60000}, [(CLUSTER, ALTER)]),
    ("AlterPartitionReassignments", 0, {"timeoutMs": 60000, "topics": partitions(partitionIndex=9, replicas=[1])}, [(CLUSTER, ALTER)]),
    ("ListPartitionReassignments", 0, {"timeoutMs": 60000, "topics": None}, [(CLUSTER, DESCRIBE)]),
    ("DescribeClientQuotas", 1, {"components": [{"entityType": "user", "matchType": 2}]}, [(CLUSTER, DESCRIBE_CONFIGS)]),
    ("AlterClientQuotas", 1, {"entries": [{"entity": [{"entityType": "user", "entityName": "x"}], "ops": [{"key": "no", "value": 1}]}]},
     [(CLUSTER, ALTER_CONFIGS)]),
    ("DescribeQuorum", 2, {"topics": [{"topicName": "other", "partitions": [{}]}]}, [(CLUSTER, DESCRIBE)]),
    ("UpdateFeatures", 1, {"featureUpdates": [{"feature": "none", "maxVersionLevel": 1, "upgradeType": 1}], "validateOnly": True},
     [(CLUSTER, ALTER)]),
    ("UnregisterBroker", 0, {"brokerId": 99}, [(CLUSTER, ALTER)]),
    ("DescribeCluster", 1, {"includeClusterAuthorizedOperations": True}, [(CLUSTER, DESCRIBE)]),
    ("ListConfigResources", 1, {"resourceTypes": [16]}, [(CLUSTER, DESCRIBE_CONFIGS)]),
    ("DescribeTopicPartitions", 0, {"topics": topics(), "responsePartitionLimit": 10}, [(TOPIC, DESCRIBE)]),
    ("DescribeTopicPartitions", 0, {"topics": [], "responsePartitionLimit": 10}, [(TOPIC, DESCRIBE)]),
    ("TxnOffsetCommit", 6, {"transactionalId": "a-id", "groupId": "a-group", "producerId": NO_PRODUCER, "topics": [
        {"topicId": topic, "partitions": [{}]} for topic in ("$id:a-here", UNKNOWN_ID)]}, [(ID, WRITE), (GROUP, READ), (TOPIC, READ)]),
    ("UnregisterController", 0, {"controllerId": 99}, [(CLUSTER, ALTER)]),
]

RANGES = ["127.0.0.2/32", "127.0.0.2/31", "127.0.0.3/31", "127.0.0.0/30", "127.0.0.4/30", "127.0.0.0/8", "0.0.0.0/0", "::/0", "::1/128",
          "2001:db8::/32", "::ffff:127.0.0.0/104", "::ffff:127.0.0.0/8", "127.0.0.0/33", "::/129", "127.0.0.0/", "/8", "127.0.0.0/-1",
          "127.0.0.0/08", "127.0.0.0/8/8", "127.0.0/8", "256.0.0.0/8", "*/8", ""]

COMMANDS = [
    "--add --allow-principal User:al --operation Read --operation DescribeConfigs --topic tools",
    "--add --deny-principal User:al --deny-host 10.0.0.7 --topic tools --cluster",
    "--add --producer --allow-principal User:al --topic tools --transactional-id tx",
    "--add --consumer --allow-principal User:al --allow-principal User:bo --topic tools --group g --resource-pattern-type prefixed",
    "--list --topic tools",
    "--list --topic tools-x --resource-pattern-type match",
    "--list --principal User:bo",
    "--remove --allow-principal User:al --operation Read --topic tools --force",
    "--remove --topic tools --resource-pattern-type any --force",
    "--list --principal User:al",
]


def acl(kind, name, operation=ALL, host=CLIENT, permission=ALLOW):
    return {"resourceType": kind, "resourceName": name, "resourcePatternType": 3, "principal": "User:ANONYMOUS", "host": host,
            "operation": operation, "permissionType": permission}


def set_acls(client, host, acls):
    """Replaces the host's ACLs, and waits for the change, because Kafka responds before its broker has applied it."""
    def wait_for_count(n):
        client.wait_for(f"{host} has {n} ACLs", lambda response: sum(len(r["acls"]) for r in response["resources"]) == n,
                        "DescribeAcls", 3, of_host)
    of_host = {**ANY_ACL, "hostFilter": host}
    client.require("DeleteAcls", 3, {"filters": [of_host]})
    wait_for_count(0)
    if acls:
        client.require("CreateAcls", 3, {"creations": acls})
        wait_for_count(len(acls))


def allow_everything(kinds, host):
    return [acl(kind, RESOURCES[CLUSTER] if kind == CLUSTER else "*", host=host) for kind in kinds]


def prepare(client):
    client.create_topic("a-here", 1, {"retention.ms": "-1"})
    client.wait_for_coordinator(GROUP_KEY)
    client.wait_for_coordinator(TRANSACTION)
    client.wait_for_producer_ids()
    client.require("OffsetCommit", 8, {"groupId": "a-group", "topics": [{"name": "a-here", "partitions": [{"partitionIndex": 0}]}]})
    client.require("InitProducerId", 4, {"transactionalId": "a-id", "transactionTimeoutMs": 60000})
    set_acls(client, "127.0.0.1", allow_everything((*POSSIBLE, TOKEN, USER), "127.0.0.1"))


def acl_sets(relevant):
    """Name -> the ACLs with which a request is sent."""
    denied = [acl(kind, RESOURCES[kind], operation, permission=DENY) for kind, operation in relevant]
    return {"no ACL": [], "other resources": [acl(kind, "another") for kind in (TOPIC, GROUP, ID)],
            **{f"{TYPE_NAMES[kind]}:{OPERATIONS[operation - ALL]}": [acl(kind, RESOURCES[kind], operation)]
               for kind in POSSIBLE for operation in POSSIBLE[kind]},
            "all that matter": [acl(kind, RESOURCES[kind], operation) for kind, operation in relevant],
            "all but those": allow_everything(POSSIBLE, CLIENT) + denied}


def describe(responses):
    """responses: response text -> the names of the ACL sets that produced it. The first is the response without ACLs, which all unnamed
    sets got too."""
    refused, *others = responses
    return "\n".join([f"without ACLs, and with any that isn't named: {refused}",
                      *(f"with {', '.join(responses[text])}: {text}" for text in others)])


def try_range(client, host):
    """Allows these hosts to write to a topic. Returns the result, and what the client may do then."""
    created = client.exchange("CreateAcls", 3, {"creations": [acl(TOPIC, "a-here", WRITE, host)]})
    if error_codes(created) != {"NONE"}:
        return render(client.normalizer("CreateAcls", created))
    client.wait_for(f"{host} has an ACL", lambda response: response["resources"], "DescribeAcls", 3, {**ANY_ACL, "hostFilter": host})
    responses = {api: client.exchange(api, 4, body, source=CLIENT) for api, body in [
        ("Metadata", {"topics": [{"name": "a-here"}]}), ("InitProducerId", {"transactionalId": None})]}
    set_acls(client, host, [])
    return "\n".join(f"{api} {sorted(error_codes(response))}" for api, response in responses.items())


def test_responses(program, recording, tmp_path):
    """Each request gets the same response as from Kafka under each set of ACLs: none, ACLs for other resources, each possible ACL alone,
    all that matter to the request, and all but those. Ranges of hosts are valid and match as in Kafka."""
    node = program.node(tmp_path, SETTINGS)
    client = Client(node)
    node.start()
    prepare(client)
    batches = {}  # each set of ACLs is created once, for all requests that need it
    for n, (api, version, body, relevant) in enumerate(REQUESTS, 1):
        for name, acls in acl_sets(relevant).items():
            batches.setdefault(repr(acls), (acls, []))[1].append((f"{n} {api} v{version}", name, api, version, body))
    found = collections.defaultdict(lambda: collections.defaultdict(list))  # case -> response -> names of the ACLs
    for acls, requests in batches.values():
        set_acls(client, CLIENT, acls)
        for case, name, api, version, body in requests:
            response = client.exchange(api, version, body, source=CLIENT)
            assert response != IMPOSSIBLE, case
            found[case][render(client.normalizer(api, response))].append(name)
    set_acls(client, CLIENT, [])
    ranges = {f"hosts {host!r}": try_range(client, host) for host in RANGES}
    node.stop()
    recording.check({case: describe(responses) for case, responses in found.items()} | ranges)


def in_order(output):
    """Kafka's tool keeps resources and their ACLs in hash tables. This sorts both, and leaves every blank where it is."""
    def sort(pattern, text):
        found = iter(sorted(re.findall(pattern, text)))
        return re.sub(pattern, lambda _: next(found), text)
    resource = r"(?s)\w+ ACLs for resource .*?\n\n"
    return sort(resource, re.sub(resource, lambda match: sort(r"\(principal=.*\)", match[0]), output))


def test_weir_acls_prints_what_kafka_acls_prints(kafka_tools, tmp_path):
    """`weir acls` and kafka-acls.sh print the same for the same commands. Each runs against its own node."""
    for_kafka, for_weir = (Node(tmp_path / name, [*SETTINGS, "super.users=User:ANONYMOUS"]).start() for name in ("a", "b"))
    for command in COMMANDS:
        expected = kafka_tools("org.apache.kafka.tools.AclCommand", "--bootstrap-server", for_kafka.bootstrap, *command.split())
        assert expected.returncode == 0, expected.stdout + expected.stderr
        assert in_order(for_weir.weir("acls", *command.split()).stdout) == in_order(expected.stdout), command
    for_kafka.stop()
    for_weir.stop()
