"""Makes every aiokafka call that weir supports: calls_aiokafka.py BOOTSTRAP PREFIX."""
import asyncio
import os
import sys
import time

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, NewPartitions, NewTopic
from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType
from aiokafka.admin.records_to_delete import RecordsToDelete

from clients.python import plain

BOOTSTRAP, PREFIX = sys.argv[1:3]
A, B, LATE = (f"{PREFIX}-{n}" for n in ("a", "b", "late"))
RECORDS, NOW = 600, int(time.time() * 1000)
PARTS = [TopicPartition(A, p) for p in range(3)]


async def produce(topic, count, **settings):
    async with AIOKafkaProducer(bootstrap_servers=BOOTSTRAP, **settings) as producer:
        sent = [await producer.send(topic, b"x" * 4000, partition=i % 3 if topic == A else 0, timestamp_ms=NOW + i)
                for i in range(count)]
        return [getattr(await f, "offset", None) for f in sent[-3:]]


async def start_early():
    """A consumer requests a topic that doesn't exist yet while large responses are in flight, and gets the topic's first record."""
    late, counts = TopicPartition(LATE, 0), {A: 0, LATE: 0}
    async with AIOKafkaConsumer(bootstrap_servers=BOOTSTRAP, auto_offset_reset="earliest", metadata_max_age_ms=500) as consumer:
        consumer.assign(PARTS)
        await consumer.getone()
        consumer.assign([*PARTS, late])
        await produce(LATE, 1)
        while counts != {A: RECORDS, LATE: 1}:
            counts[(await asyncio.wait_for(consumer.getone(), 20)).topic] += 1
        return counts, [await consumer.position(tp) for tp in (*PARTS, late)]


async def consumer_queries():
    async with AIOKafkaConsumer(bootstrap_servers=BOOTSTRAP) as consumer:
        return ([t for t in await consumer.topics() if t.startswith(PREFIX)], await consumer.beginning_offsets(PARTS),
                await consumer.end_offsets(PARTS), await consumer.offsets_for_times({PARTS[0]: NOW + 100, PARTS[1]: 1 << 45}))


async def at_once():
    """Sends many requests of several kinds before the first response arrives."""
    asked = [f for _ in range(30) for f in (admin.describe_cluster(), admin.describe_topics([A]), configs())]
    return len(await asyncio.gather(*asked))


async def own(names):
    return [t for t in await names if t.startswith(PREFIX)]


async def configs():
    """The settings that differ from their defaults."""
    response, = await admin.describe_configs([ConfigResource(ConfigResourceType.TOPIC, A)])
    return [entry for r in response.to_object()["resources"] for entry in r["config_entries"] if entry["config_source"] == 1]


loop = asyncio.new_event_loop()
admin = AIOKafkaAdminClient(loop=loop, bootstrap_servers=BOOTSTRAP)
plain.run([(name, lambda call=call: loop.run_until_complete(call()), *until) for name, call, *until in [
    ("start", lambda: admin.start()),
    ("create", lambda: admin.create_topics([NewTopic(A, 3, 1), NewTopic(B, 1, 1)])),
    ("create again", lambda: admin.create_topics([NewTopic(A, 3, 1)])),
    ("create, only tried", lambda: admin.create_topics([NewTopic(f"{PREFIX}-c", 1, 1)], validate_only=True)),
    ("list", lambda: own(admin.list_topics()), B),
    ("describe", lambda: admin.describe_topics([A, B])),
    ("describe cluster", lambda: admin.describe_cluster()),
    ("produce", lambda: produce(A, RECORDS, enable_idempotence=True)),
    ("produce without acks", lambda: produce(B, 100, acks=0)),
    ("many at once", at_once),
    ("consumer asks", consumer_queries),
    ("start before the topic", start_early),
    ("alter", lambda: admin.alter_configs([ConfigResource(ConfigResourceType.TOPIC, A, {"max.message.bytes": "12345"})])),
    ("configs", configs, "12345"),
    ("more partitions", lambda: admin.create_partitions({B: NewPartitions(4)})),
    ("delete records", lambda: admin.delete_records({PARTS[0]: RecordsToDelete(50)})),
    ("delete", lambda: admin.delete_topics([A, B, LATE])),
    ("list then", lambda: own(admin.list_topics()), "[]"),
]], {TopicPartition: lambda p: f"{p.topic}-{p.partition}"})
os._exit(0)
