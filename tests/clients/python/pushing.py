"""pushing.py BOOTSTRAP TOPIC CLIENT_ID: a consumer of librdkafka with the default settings reads until it is killed."""
import sys

from confluent_kafka import Consumer

bootstrap, topic, client_id = sys.argv[1:]
consumer = Consumer({"bootstrap.servers": bootstrap, "client.id": client_id, "group.id": "readers"})
consumer.subscribe([topic])
while True:
    consumer.poll(1)
