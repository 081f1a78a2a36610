"""Makes every librdkafka call that weir supports, through confluent-kafka: calls_confluent.py BOOTSTRAP PREFIX."""
import os
import sys
import time

from confluent_kafka import Consumer, ElectionType, KafkaError, KafkaException, Producer, TopicCollection, TopicPartition
from confluent_kafka.admin import (AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic,
                                   OffsetSpec, ResourceType)

from clients.python import plain

BOOTSTRAP, PREFIX = sys.argv[1:3]
BASE = {"bootstrap.servers": BOOTSTRAP, "broker.address.family": "v4"}
A, B, LATE, LATER = (f"{PREFIX}-{n}" for n in ("a", "b", "late", "later"))
NEW = [f"{PREFIX}-new-{n}" for n in range(10)]
RECORDS, NOW = 600, int(time.time() * 1000)
PARTS = [TopicPartition(A, p, 0) for p in range(3)]

admin = AdminClient(BASE)


def own(metadata):
    """Keeps only the topics of this run."""
    return {t: d for t, d in metadata.topics.items() if t.startswith(PREFIX)}


def produce(topic, count, **settings):
    """Sends without waiting; returns how many records were acknowledged, and the errors."""
    producer, reports = Producer({**BASE, "linger.ms": 0, "batch.num.messages": 10, **settings}), []
    for i in range(count):
        producer.produce(topic, b"x" * 4000, str(i), partition=i % 3 if topic == A else 0, timestamp=NOW + i,
                         on_delivery=lambda e, m: reports.append(e))
        producer.poll(0)
    return producer.flush(30), len(reports), [e for e in reports if e]


def request_new_topics():
    """A consumer requests topics that don't exist yet, each time while large responses are in flight."""
    consumer = Consumer({**BASE, "group.id": PREFIX, "allow.auto.create.topics": True})
    consumer.get_watermark_offsets(PARTS[0], timeout=20)  # from here on it knows the leader, so it fetches at once
    for topic in NEW:
        consumer.assign(PARTS[:1])
        consumer.list_topics(topic, timeout=20)


def start_early(topic, create):
    """A consumer is assigned a partition of a topic that doesn't exist yet, and gets its first record."""
    consumer = Consumer({**BASE, "group.id": PREFIX, "enable.auto.commit": False, "allow.auto.create.topics": not create,
                         "topic.metadata.refresh.interval.ms": 500, "auto.offset.reset": "earliest"})
    consumer.assign([*PARTS, TopicPartition(topic, 0, 0)])
    m, counts = consumer.poll(20), {A: 0, topic: 0}
    if create:
        admin.create_topics([NewTopic(topic, 1, 1)])[topic].result(30)
    produce(topic, 1)
    while m:
        if m.error() and m.error().code() != KafkaError.UNKNOWN_TOPIC_OR_PART:
            return m.error(), counts
        counts[m.topic()] += not m.error()
        if counts == {A: RECORDS, topic: 1}:
            return counts, consumer.position([*PARTS, TopicPartition(topic, 0)])
        m = consumer.poll(20)
    return "stuck", counts


def alter(kind, name, operation, setting, value=None):
    entry = ConfigEntry(setting, value, incremental_operation=operation)
    return admin.incremental_alter_configs([ConfigResource(kind, name, incremental_configs=[entry])])


def configs(kind, name):
    """The settings that differ from their defaults."""
    entries, = admin.describe_configs([ConfigResource(kind, name)]).values()
    return {n: (e.value, e.is_read_only, list(e.synonyms)) for n, e in entries.result(30).items() if e.source in (1, 2)}


def offsets(spec):
    return admin.list_offsets({TopicPartition(A, p): spec for p in range(3)})


def at_once():
    """Sends many requests of several kinds before the first response arrives."""
    asked = [f for _ in range(30) for f in (
        admin.describe_cluster(), *offsets(OffsetSpec.latest()).values(),
        *admin.describe_configs([ConfigResource(ResourceType.TOPIC, A)]).values(),
        *admin.describe_topics(TopicCollection([A])).values())]
    return sum(f.result(30) is not None for f in asked)


def consumer_queries():
    consumer = Consumer({**BASE, "group.id": PREFIX})
    return (own(consumer.list_topics(timeout=20)), consumer.get_watermark_offsets(PARTS[0], timeout=20),
            consumer.offsets_for_times([TopicPartition(A, 0, NOW + 100), TopicPartition(A, 1, 1 << 45)], timeout=20))


TOPIC, BROKER, OP = ResourceType.TOPIC, ResourceType.BROKER, AlterConfigOpType
plain.run([
    ("create", lambda: admin.create_topics([NewTopic(A, 3, 1, config={"retention.ms": "-1"}), NewTopic(B, 1, 1)])),
    ("create again", lambda: admin.create_topics([NewTopic(A, 3, 1)])),
    ("create, only tried", lambda: admin.create_topics([NewTopic(f"{PREFIX}-c", 1, 1)], validate_only=True)),
    ("list", lambda: own(admin.list_topics(timeout=20)), B),
    ("list one", lambda: admin.list_topics(A, timeout=20)),
    ("cluster id", lambda: admin.cluster_id(20)),
    ("describe cluster", lambda: admin.describe_cluster(include_authorized_operations=True)),
    ("describe", lambda: admin.describe_topics(TopicCollection([A, B, "none"]), include_authorized_operations=True)),
    ("produce", lambda: produce(A, RECORDS, **{"enable.idempotence": True})),
    ("produce without acks", lambda: produce(B, 100, acks=0)),
    ("many at once", at_once),
    ("earliest", lambda: offsets(OffsetSpec.earliest())),
    ("latest", lambda: offsets(OffsetSpec.latest())),
    ("greatest time", lambda: offsets(OffsetSpec.max_timestamp())),
    ("at a time", lambda: offsets(OffsetSpec.for_timestamp(NOW + 100))),
    ("consumer asks", consumer_queries),
    ("ask for new topics", request_new_topics),
    ("start before the topic", lambda: start_early(LATE, False)),
    ("start before it is created", lambda: start_early(LATER, True)),
    ("set", lambda: alter(TOPIC, A, OP.SET, "max.message.bytes", "12345")),
    ("append", lambda: alter(TOPIC, A, OP.APPEND, "cleanup.policy", "compact")),
    ("configs", lambda: configs(TOPIC, A), "delete,compact"),
    ("subtract", lambda: alter(TOPIC, A, OP.SUBTRACT, "cleanup.policy", "compact")),
    ("delete setting", lambda: alter(TOPIC, A, OP.DELETE, "max.message.bytes")),
    ("set all", lambda: admin.alter_configs([ConfigResource(TOPIC, A, set_config={"retention.ms": "7777777"})])),
    ("configs then", lambda: configs(TOPIC, A), "7777777"),
    ("set broker's", lambda: alter(BROKER, "1", OP.SET, "log.cleaner.threads", "2")),
    ("broker's configs", lambda: configs(BROKER, "1"), '"2"'),
    ("delete broker's", lambda: alter(BROKER, "1", OP.DELETE, "log.cleaner.threads")),
    ("more partitions", lambda: admin.create_partitions([NewPartitions(B, 4)])),
    ("fewer partitions", lambda: admin.create_partitions([NewPartitions(B, 2)])),
    ("elect", lambda: admin.elect_leaders(ElectionType.PREFERRED, [TopicPartition(A, 0), TopicPartition(A, 9)])),
    ("delete records", lambda: admin.delete_records([TopicPartition(A, 0, 50), TopicPartition(A, 1, 1 << 40)])),
    ("earliest then", lambda: offsets(OffsetSpec.earliest())),
    ("delete", lambda: admin.delete_topics([A, B, LATE, LATER, *NEW, "none"])),
    ("list then", lambda: list(own(admin.list_topics(timeout=20))), "[]"),
], {KafkaException: lambda e: e.args[0], KafkaError: lambda e: e.name(), ConfigResource: lambda r: r.name,
    TopicPartition: lambda p: f"{p.topic}-{p.partition} {p.offset} {p.leader_epoch} {p.error and p.error.name()}"})
os._exit(0)
