"""The client that steady.py specifies, on aiokafka."""
import ast
import asyncio
import itertools
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.errors import KafkaError


async def read(settings, topic, partitions):
    settings = {name: value for name, value in settings.items() if name != "enable_idempotence"}
    async with AIOKafkaConsumer(auto_offset_reset="earliest", **settings) as consumer:
        consumer.assign([TopicPartition(topic, p) for p in range(partitions)])
        async for record in consumer:
            print("read", record.partition, record.value.decode(), flush=True)


async def write_one(producer, topic, partition, number):
    try:
        await producer.send_and_wait(topic, str(number).encode(), partition=partition)
        print("written", partition, number, flush=True)
    except KafkaError as error:
        print("error writing", repr(error), flush=True)


async def main(bootstrap, topic, partitions, *words):
    settings = {name: ast.literal_eval(value) for name, value in (word.split("=") for word in words)}
    settings["bootstrap_servers"] = bootstrap.split(",")
    async with AIOKafkaProducer(**settings) as producer, asyncio.TaskGroup() as tasks:
        tasks.create_task(read(settings, topic, int(partitions)))
        for number in itertools.count():
            for p in range(int(partitions)):
                tasks.create_task(write_one(producer, topic, p, number))
            await asyncio.sleep(0.01)


asyncio.run(main(*sys.argv[1:]))
