"""The client that steady.py specifies, on kafka-python."""
import ast
import itertools
import os
import sys
import threading
import time

from kafka import KafkaConsumer, KafkaProducer, TopicPartition


def report(*words):
    os.write(1, (" ".join(map(str, words)) + "\n").encode())  # with print(), two threads would share a line


def read(settings, topic, partitions):
    consumer = KafkaConsumer(auto_offset_reset="earliest", **settings)
    consumer.assign([TopicPartition(topic, p) for p in range(partitions)])
    for record in consumer:
        report("read", record.partition, record.value.decode())


def main(bootstrap, topic, partitions, *words):
    settings = {name: ast.literal_eval(value) for name, value in (word.split("=") for word in words)}
    settings["bootstrap_servers"] = bootstrap.split(",")
    threading.Thread(target=read, args=(settings, topic, int(partitions)), daemon=True).start()
    producer = KafkaProducer(**settings)
    for number in itertools.count():
        for p in range(int(partitions)):
            sent = producer.send(topic, str(number).encode(), partition=p)
            sent.add_callback(lambda _, p=p, number=number: report("written", p, number))
            sent.add_errback(lambda error: report("error writing", repr(error)))
        time.sleep(0.01)


main(*sys.argv[1:])
