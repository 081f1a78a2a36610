"""Kafka loads the records in which weir names the owners of groups, transactional ids and metadata."""
import pytest

from harness import kafka
from harness.cluster import Cluster
from harness.node import BROKER, CONTROLLER, weir, weir_program
from harness.wait import until
from real.messages import Client

pytestmark = [pytest.mark.kafka, pytest.mark.soak, pytest.mark.no_sanitizer, pytest.mark.timeout(900)]
SETTINGS = [*kafka.SINGLE_NODE, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"]
LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="ann" password="ann" user_ann="ann";'
WITH_LOGIN = ["listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT", "inter.broker.listener.name=PLAINTEXT",
              "sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
              f"listener.name.plaintext.plain.sasl.jaas.config={LOGIN}"]


def init_producer(client):
    def attempt():
        response = client.call("InitProducerId", 4, TransactionalId="x", TransactionTimeoutMs=9000, ProducerId=-1, ProducerEpoch=-1)
        return not response["ErrorCode"] and (response["ProducerId"], response["ProducerEpoch"])

    client.call("FindCoordinator", 3, Key="x", KeyType=1)
    return until("the producer has its id", attempt)


def test_kafka_loads_records_with_owners(tmp_path):
    """A Kafka broker goes on with the offset and the transactional id that a user has stored on weir."""
    program = kafka.KafkaProgram()
    cluster = Cluster(tmp_path, [CONTROLLER, BROKER], SETTINGS, program)
    controller, broker = cluster.nodes
    broker.settings += WITH_LOGIN
    controller.start().wait_for_output("Kafka Server started")
    broker.switch_to(weir_program).start()
    with Client(broker.bootstrap, "ann") as ann:
        producer_id, epoch = init_producer(ann)
        ann.call("CreateTopics", 4, Topics=[dict(Name="t", NumPartitions=1, ReplicationFactor=1)], timeoutMs=30000)
        ann.call("FindCoordinator", 3, Key="g")
        offsets = [dict(Name="t", Partitions=[dict(CommittedOffset=7)])]
        until("the offset is stored", lambda: not ann.call("OffsetCommit", 8, GroupId="g", Topics=offsets)["Topics"][0]["Partitions"][0]["ErrorCode"])
    broker.stop()
    for topic in "__consumer_offsets", "__transaction_state":
        assert b"\x08user\x06ann" in min(broker.data.glob(f"{topic}-0/*.log")).read_bytes()
    broker.switch_to(program).start().wait_for_output("Kafka Server started")
    with Client(broker.bootstrap, "ann") as ann:
        assert init_producer(ann) == (producer_id, epoch + 1)
        topics = until("the group is loaded", lambda: ann.call("OffsetFetch", 3, GroupId="g", Topics=None)["Topics"])
        assert topics[0]["Partitions"][0]["CommittedOffset"] == 7
    cluster.stop()


def test_kafka_replays_metadata_with_owners(tmp_path):
    """A Kafka broker shows the topic, partitions and setting for which weir's controller has stored an owner."""
    cluster = Cluster(tmp_path, [CONTROLLER, BROKER], SETTINGS)
    controller, broker = cluster.nodes
    broker.settings += WITH_LOGIN
    controller.start()
    broker.switch_to(kafka.KafkaProgram()).start().wait_for_output("Kafka Server started")
    with Client(broker.bootstrap, "ann") as ann:
        ann.call("CreateTopics", 4, timeoutMs=30000,
                 Topics=[dict(Name="t", NumPartitions=2, ReplicationFactor=1, Configs=[dict(Name="flush.ms", Value="9")])])
        [topic] = until("Kafka has the topic", lambda: ann.call("Metadata", 4, Topics=None)["Topics"])
        [result] = ann.call("DescribeConfigs", 1, Resources=[dict(ResourceType=2, ResourceName="t", ConfigurationKeys=["flush.ms"])])["Results"]
    assert (len(topic["Partitions"]), result["Configs"][0]["Value"]) == (2, "9")
    cluster.stop()
    assert "2 partitions  owner ann\n  flush.ms=9\n" in weir("metadata", "at", controller.data).stdout
