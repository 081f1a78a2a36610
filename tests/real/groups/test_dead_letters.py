"""The dead-letter queue on three nodes with logins and ACLs."""
import base64

from harness import wire
from harness.wait import until
from real.messages import Client, errors
from real.sweep_world import new_cluster

BROKER_RESOURCE, GROUP_RESOURCE, SHARE_KEY, REJECT = 4, 32, 2, 3


def call(nodes, api, version, **values):
    """Waits until one of the nodes is the leader or the coordinator that the request needs."""
    def attempt():
        for node in filter(lambda n: n.alive(), nodes):
            with Client(node.bootstrap, "admin") as client:
                if not errors(response := client.call(api, version, **values)):
                    return response
        return None
    return until(f"{api} succeeds", attempt)


def configure(nodes, kind, resource, name, value):
    call(nodes, "IncrementalAlterConfigs", 1, Resources=[dict(ResourceType=kind, ResourceName=resource,
                                                              Configs=[dict(Name=f"errors.deadletterqueue.{name}", Value=value)])])


def test_letters_survive_the_death_of_their_leader(tmp_path):
    """While the dead-letter topic is missing, the log says what to do. A leader is killed meanwhile. Once brokers may create the topic,
    the letters of all partitions reach its one partition."""
    def session(partition, epoch, **fields):
        return dict(GroupId="g", MemberId=f"m{partition}", ShareSessionEpoch=epoch,
                    Topics=[dict(TopicId=topic_id, Partitions=[dict(PartitionIndex=partition, **fields)])])

    def has_letters():
        found = call(nodes, "Fetch", 4, Topics=[dict(Topic="dlq.jobs", Partitions=[dict(PartitionMaxBytes=1 << 20)])])
        return all(b"job %d" % i in found["Responses"][0]["Partitions"][0]["Records"] for i in range(3))

    cluster = new_cluster(tmp_path, 3)
    for node in (nodes := cluster.nodes):
        node.settings += ["share.coordinator.state.topic.num.partitions=1"]
        node.start(wait=False)
    for node in nodes:
        node.wait_ready()
    configure(nodes, GROUP_RESOURCE, "g", "topic.name", "dlq.jobs")
    configure(nodes, GROUP_RESOURCE, "g", "copy.record.enable", "true")
    replicas = [dict(PartitionIndex=i, BrokerIds=[n.id for n in nodes[i:] + nodes[:i]]) for i in range(3)]
    topic_id = call(nodes, "CreateTopics", 7, Topics=[dict(Name="jobs", NumPartitions=-1, ReplicationFactor=-1,
                                                           Assignments=replicas)])["Topics"][0]["TopicId"]
    call(nodes, "FindCoordinator", 6, KeyType=SHARE_KEY, CoordinatorKeys=[f"g:{base64.urlsafe_b64encode(topic_id).decode()[:22]}:0"])
    for i, leader in enumerate(nodes):
        call(nodes, "InitializeShareGroupState", 0, GroupId="g", Topics=[dict(TopicId=topic_id, Partitions=[dict(Partition=i)])])
        call([leader], "Produce", 7, Acks=-1, TimeoutMs=30000,
             TopicData=[dict(Name="jobs", PartitionData=[dict(Index=i, Records=wire.batch(wire.record(0, b"job %d" % i)))])])
        with Client(leader.bootstrap, "admin") as member:
            assert not errors(member.call("ShareFetch", 2, **session(i, 0), MaxWaitMs=30000, MinBytes=1, MaxRecords=1, BatchSize=1))
            assert not errors(member.call("ShareAcknowledge", 2, **session(i, 1, AcknowledgementBatches=[dict(AcknowledgeTypes=[REJECT])])))
    nodes[0].wait_for_output("offset 0 of jobs-0 can't be written to the dead-letter topic dlq.jobs, and will be tried again: create that")
    nodes[0].kill()
    call(nodes, "ShareFetch", 2, **session(0, 0), MaxWaitMs=100, MaxRecords=1, BatchSize=1)
    configure(nodes, BROKER_RESOURCE, "", "auto.create.topics.enable", "true")
    until("all letters are written", has_letters)
    cluster.stop()
