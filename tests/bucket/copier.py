"""copier.py BOOTSTRAP N copies the topic `in` to `out` exactly once, in transactions of up to N records."""
import sys

from confluent_kafka import Consumer, Producer, TopicPartition

settings = {"bootstrap.servers": sys.argv[1], "log_level": 0}
producer = Producer({**settings, "transactional.id": "copier"})
producer.init_transactions()
consumer = Consumer({**settings, "group.id": "copier", "enable.auto.commit": False, "auto.offset.reset": "earliest"})
consumer.subscribe(["in"])
while True:
    if not (records := [record for record in consumer.consume(int(sys.argv[2]), 0.1) if not record.error()]):
        continue
    producer.begin_transaction()
    for record in records:
        producer.produce("out", record.value(), partition=record.partition())
    ends = {record.partition(): record.offset() + 1 for record in records}
    producer.send_offsets_to_transaction([TopicPartition("in", *end) for end in ends.items()], consumer.consumer_group_metadata())
    producer.commit_transaction()
    print("committed", flush=True)
