"""Writes and reads steadily with default settings, as tests/interop/rolling.py wants it: BOOTSTRAP TOPIC PARTITIONS."""
import os
import select
import sys
import threading
import time

from confluent_kafka import OFFSET_END, Consumer, Producer, TopicPartition


def say(what, partition):
    os.write(1, f"{what} {partition} {time.time_ns() // 1000000}\n".encode())  # two threads share a line otherwise


def read(bootstrap, topic, partitions):
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic})
    consumer.assign([TopicPartition(topic, p, OFFSET_END) for p in range(partitions)])
    while True:
        m = consumer.poll(1)
        if m and m.error():
            say("error reading", m.error())
        elif m:
            say("read", m.partition())


def written(err, m):
    if err:
        say("error writing", err)
    else:
        say("written", m.partition())


def main(bootstrap, topic, partitions):
    threading.Thread(target=read, args=(bootstrap, topic, int(partitions)), daemon=True).start()
    producer = Producer({"bootstrap.servers": bootstrap})
    while not select.select([sys.stdin], [], [], 0)[0]:
        for p in range(int(partitions)):
            producer.produce(topic, b"x", partition=p, on_delivery=written)
        producer.poll(0.01)
    producer.flush()


main(*sys.argv[1:])
