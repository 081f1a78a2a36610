"""A topic that insists on schemas, with librdkafka as the producer."""
import json
import struct
import urllib.request

from confluent_kafka import KafkaError

from harness import clients
from harness.cluster import Cluster
from harness.node import Node
from harness.wait import LIMIT, until


def rest(node, method, path, **body):
    request = urllib.request.Request(node.registry + path, json.dumps(body).encode() if body else None,
                                     {"Content-Type": "application/json"}, method=method)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=LIMIT) as response:
        return json.load(response)


def test_every_broker_takes_only_live_schemas_of_the_subject(tmp_path):
    """A producer can use a schema from its registration at any broker until its deletion. Other values get INVALID_RECORD."""
    def errors(value):
        found = []
        for partition in range(3):
            producer.produce("orders", value and value + bytes(1000), partition=partition, on_delivery=lambda e, _: found.append(e and e.code()))
        assert producer.flush(LIMIT) == 0
        return set(found)

    def register(node, subject, avro_type):
        return struct.pack(">bi", 0, rest(node, "POST", f"/subjects/{subject}/versions", schema=json.dumps(avro_type))["id"])

    cluster = Cluster(tmp_path, settings=["num.serving.threads=2"])
    nodes, refused = [node.with_registry() for node in cluster.nodes], {KafkaError.INVALID_RECORD}
    clients.create_topic(cluster.start(), "orders", assignment=[[1], [2], [3]], config={"confluent.value.schema.validation": "true"})
    producer = clients.producer(cluster, {"compression.type": "lz4"})
    assert errors(b"\0\0\0\0\1") == errors(b"text") == errors(register(nodes[0], "other-value", "string")) == refused
    assert errors(None) == {None}
    for node, avro_type in zip(nodes, ["int", "long", "double"]):
        latest = register(node, "orders-value", avro_type)
        assert errors(latest) == {None}
    rest(nodes[0], "DELETE", "/subjects/orders-value/versions/3")
    until("the deleted schema is refused", lambda: errors(latest) == refused)


def test_the_log_says_when_validation_refuses_a_dead_letter(tmp_path):
    """It names the setting to change."""
    node, prefix = Node(tmp_path).with_registry().start(), "errors.deadletterqueue"
    clients.create_topic(node, "dlq.jobs", config={"confluent.value.schema.validation": "true", f"{prefix}.group.enable": "true"})
    node.weir("configs --alter --group g", "--add-config",
              f"{prefix}.topic.name=dlq.jobs,{prefix}.copy.record.enable=true,share.auto.offset.reset=earliest")
    node.weir("produce --topic jobs", input="text")
    node.weir("share-consume --topic jobs --group g --reject --max-messages 1")
    node.wait_for_output("confluent.value.schema.validation for that topic")
    node.stop()
