"""A member of a consumer group, for test_groups.py: BOOTSTRAP GROUP TOPIC [NAME=VALUE...]"""
import signal
import sys
import threading

from confluent_kafka import Consumer


def report(what, partitions):
    print(what, *sorted(p.partition for p in partitions), flush=True)


def main(bootstrap, group, topic, *settings):
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest",
                         **dict(s.split("=", 1) for s in settings)})
    consumer.subscribe([topic], on_assign=lambda _, v: report("assigned", v), on_revoke=lambda _, v: report("revoked", v),
                       on_lost=lambda _, v: report("lost", v))
    while not stopping.is_set():
        m = consumer.poll(0.05)
        if m and m.error():
            print("error", m.error(), flush=True)
        elif m:
            print("read", m.value().decode(), flush=True)
    consumer.close()


main(*sys.argv[1:])
