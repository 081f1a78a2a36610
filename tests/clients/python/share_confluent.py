"""A member of a share group, for test_share_groups.py: BOOTSTRAP GROUP TOPIC"""
import sys

from confluent_kafka import ShareConsumer


def report(partitions, error):
    if error:
        print("error", error, flush=True)
        return
    for partition, offsets in partitions.items():
        for offset in offsets:
            print("accepted", partition.partition, offset, flush=True)


def main(bootstrap, group, topic):
    consumer = ShareConsumer({"bootstrap.servers": bootstrap, "group.id": group})
    consumer.set_acknowledgement_commit_callback(report)
    consumer.subscribe([topic])
    while True:
        for m in consumer.poll(0.2):
            if m.error():
                print("error", m.error(), flush=True)
            else:
                print("read", m.partition(), m.offset(), m.value().decode(), flush=True)


main(*sys.argv[1:])
