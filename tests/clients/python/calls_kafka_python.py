"""Makes every kafka-python call that weir supports: calls_kafka_python.py BOOTSTRAP PREFIX."""
import sys
import time

from kafka import KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import ConfigResource, KafkaAdminClient, OffsetSpec

from clients.python import plain

BOOTSTRAP, PREFIX = sys.argv[1:3]
A, B, LATE = (f"{PREFIX}-{n}" for n in ("a", "b", "late"))
RECORDS, NOW = 600, int(time.time() * 1000)
PARTS = [TopicPartition(A, p) for p in range(3)]

admin = KafkaAdminClient(bootstrap_servers=BOOTSTRAP)


def produce(topic, count, **settings):
    """Sends without waiting, and returns where the last records of topic A were stored."""
    producer = KafkaProducer(bootstrap_servers=BOOTSTRAP, batch_size=50_000, **settings)
    sent = [producer.send(topic, b"x" * 4000, partition=i % 3 if topic == A else 0, timestamp_ms=NOW + i)
            for i in range(count)]
    producer.flush(30)
    producer.close()
    return [f.get(30).offset for f in sent[-3:]] if topic == A else len(sent)


def start_early():
    """A consumer requests a topic that doesn't exist yet while large responses are in flight, and gets the topic's first record."""
    late, counts = TopicPartition(LATE, 0), {A: 0, LATE: 0}
    consumer = KafkaConsumer(bootstrap_servers=BOOTSTRAP, auto_offset_reset="earliest", metadata_max_age_ms=500)
    consumer.assign(PARTS)
    consumer.poll(20_000, max_records=1, update_offsets=False)
    consumer.assign([*PARTS, late])
    consumer.partitions_for_topic(LATE)
    produce(LATE, 1)
    while counts != {A: RECORDS, LATE: 1}:
        got = consumer.poll(20_000)
        if not got:
            return "stuck", counts
        for tp, batch in got.items():
            counts[tp.topic] += len(batch)
    return counts, [consumer.position(tp) for tp in (*PARTS, late)], [consumer.highwater(tp) for tp in (*PARTS, late)]


def consumer_queries():
    consumer = KafkaConsumer(bootstrap_servers=BOOTSTRAP)
    return ([t for t in consumer.topics() if t.startswith(PREFIX)], consumer.partitions_for_topic(A),
            consumer.beginning_offsets(PARTS), consumer.end_offsets(PARTS),
            consumer.offsets_for_times({PARTS[0]: NOW + 100, PARTS[1]: 1 << 45}))


def alter(kind, name, **changes):
    return admin.alter_configs([ConfigResource(kind, name, {k.replace("_", "."): v for k, v in changes.items()})])


def configs(kind, name):
    return admin.describe_configs([ConfigResource(kind, name)], include_synonyms=kind == "TOPIC")


def own(directories):
    """Keeps only the partitions of this run."""
    return [{**p, "partition_size": p["partition_size"] > 0} for broker in directories for d in broker["log_dirs"]
            for t in d["topics"] if t["name"].startswith(PREFIX) for p in t["partitions"]]


plain.run([
    ("create", lambda: admin.create_topics({A: {"num_partitions": 3, "configs": {"retention.ms": "-1"}}, B: {}})),
    ("create again", lambda: admin.create_topics([A])),
    ("create, only tried", lambda: admin.create_topics([f"{PREFIX}-c"], validate_only=True)),
    ("wait", lambda: admin.wait_for_topics([A, B])),
    ("list", lambda: [t for t in admin.list_topics() if t.startswith(PREFIX)]),
    ("describe", lambda: admin.describe_topics([A, B])),
    ("describe by page", lambda: admin.describe_topic_partitions([A, B], response_partition_limit=2)),
    ("describe cluster", lambda: admin.describe_cluster()),
    ("produce", lambda: produce(A, RECORDS)),
    ("produce without acks", lambda: produce(B, 100, acks=0, enable_idempotence=False)),
    ("offsets", lambda: [admin.list_partition_offsets(dict.fromkeys(PARTS, spec)) for spec in OffsetSpec]),
    ("producers", lambda: [(s.producer_epoch, s.last_sequence) for p in admin.describe_producers(PARTS).values()
                            for s in p.active_producers]),
    ("directories", lambda: own(admin.describe_log_dirs())),
    ("consumer asks", consumer_queries),
    ("start before the topic", start_early),
    ("alter", lambda: alter("TOPIC", A, max_message_bytes="12345", cleanup_policy=("APPEND", "compact"))),
    ("configs", lambda: configs("TOPIC", A), "12345"),
    ("alter wrongly", lambda: alter("TOPIC", A, max_message_bytes="x")),
    ("reset", lambda: admin.reset_configs([ConfigResource("TOPIC", A, {"max.message.bytes": None})])),
    ("alter the old way", lambda: admin.alter_configs([ConfigResource("TOPIC", A, {"retention.ms": "7777777"})],
                                                      incremental=False)),
    ("configs then", lambda: configs("TOPIC", A), "7777777"),
    ("alter broker", lambda: alter("BROKER", "1", log_cleaner_threads="2")),
    ("broker's configs", lambda: configs("BROKER", "1"), '"2"'),
    ("reset broker", lambda: admin.reset_configs([ConfigResource("BROKER", "1", {"log.cleaner.threads": None})])),
    ("resources", lambda: admin.list_config_resources(["BROKER"])),
    ("features", lambda: admin.describe_features()["metadata.version"]["finalized"]),
    ("update a feature", lambda: admin.update_features({"metadata.version": 99}, validate_only=True)),
    ("quorum", lambda: admin.describe_metadata_quorum()["topics"][0]["partitions"][0]["leader_id"]),
    ("more partitions", lambda: admin.create_partitions({B: 4})),
    ("fewer partitions", lambda: admin.create_partitions({B: 2})),
    ("elect", lambda: admin.elect_leaders(0, {A: [0]})),
    ("reassign", lambda: admin.alter_partition_reassignments({PARTS[0]: [1], PARTS[1]: [9], PARTS[2]: None})),
    ("reassignments", lambda: admin.list_partition_reassignments()),
    ("delete records", lambda: admin.delete_records({PARTS[0]: 50})),
    ("delete", lambda: admin.delete_topics([A, B, LATE])),
    ("list then", lambda: [t for t in admin.list_topics() if t.startswith(PREFIX)], "[]"),
], {TopicPartition: lambda p: f"{p.topic}-{p.partition}"})
