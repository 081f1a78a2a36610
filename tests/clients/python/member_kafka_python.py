"""A member of a consumer group on kafka-python, for test_groups.py: BOOTSTRAP GROUP TOPIC"""
import signal
import sys
import threading

from kafka import ConsumerRebalanceListener, KafkaConsumer

# kafka-python (newest: 3.0.13) loses the response to a join that arrives between two calls of poll(). The member then joins again, or it
# keeps silent until its session times out. So a poll has to be much longer than the pause before the next one, also on a busy machine.
POLL_MS = 1000


def report(what, partitions):
    print(what, *sorted(p.partition for p in partitions), flush=True)


class Listener(ConsumerRebalanceListener):
    def on_partitions_assigned(self, assigned):
        report("assigned", assigned)

    def on_partitions_revoked(self, revoked):
        report("revoked", revoked)


def main(bootstrap, group, topic):
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    consumer = KafkaConsumer(bootstrap_servers=bootstrap.split(","), group_id=group, auto_offset_reset="earliest")
    consumer.subscribe([topic], listener=Listener())
    while not stopping.is_set():
        for records in consumer.poll(POLL_MS).values():
            for r in records:
                print("read", r.value.decode(), flush=True)
    consumer.close()


main(*sys.argv[1:])
