"""BOOTSTRAP NAME GO [SETTING=VALUE ...]: begins a transaction and prints `ready`. Once the file GO exists, it calls
send_offsets_to_transaction() with a timeout of 1 s, and prints the error and the seconds that the call took."""
import os
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

bootstrap, name, go, *settings = sys.argv[1:]
common = {"bootstrap.servers": bootstrap, "log_level": 0}
consumer = Consumer({**common, "group.id": name})
producer = Producer({**common, "transactional.id": name, **dict(setting.split("=") for setting in settings)})
offsets = [TopicPartition("t", 0, 1)]
producer.init_transactions(100)
producer.begin_transaction()
producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), 100)
print("ready", flush=True)
while not os.path.exists(go):
    time.sleep(0.1)
began = time.monotonic()
try:
    producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), 1)
except KafkaException as e:
    print(e.args[0].name(), round(time.monotonic() - began, 1), flush=True)
os._exit(0)  # closing the clients would wait for the broker
