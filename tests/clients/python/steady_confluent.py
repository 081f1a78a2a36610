"""The client that steady.py specifies, on confluent-kafka."""
import itertools
import os
import sys
import threading
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition


def report(what, error, message):
    line = f"error {error}" if error else f"{what} {message.partition()} {message.value().decode()}"
    os.write(1, f"{line}\n".encode())  # with print(), two threads would share a line


def read(settings, topic, partitions):
    consumer = Consumer({**settings, "group.id": topic})
    consumer.assign([TopicPartition(topic, p, OFFSET_BEGINNING) for p in range(partitions)])
    while True:
        if (message := consumer.poll(1)) is not None:
            report("read", message.error(), message)


def main(bootstrap, topic, partitions, *words):
    settings = {"bootstrap.servers": bootstrap, **dict(word.split("=") for word in words)}
    threading.Thread(target=read, args=(settings, topic, int(partitions)), daemon=True).start()
    producer = Producer(settings)
    for number in itertools.count():
        for p in range(int(partitions)):
            producer.produce(topic, str(number), partition=p, on_delivery=lambda error, message: report("written", error, message))
        producer.poll(0)
        time.sleep(0.01)


main(*sys.argv[1:])
