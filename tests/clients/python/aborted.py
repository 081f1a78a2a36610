"""Two producers whose transactions overlap; some are aborted. Prints what a consumer of committed records gets.

    aborted.py BOOTSTRAP TOPIC"""
import sys

from confluent_kafka import Consumer, Producer, TopicPartition

# producer, then: what it writes, or how its transaction ends
STEPS = [(0, "a0"), (0, "a1"), (1, "b0"), (0, "abort"), (1, "b1"), (0, "a2"), (0, "commit"), (0, "a3"), (1, "abort"),
         (1, "b2"), (1, "commit"), (0, "abort"), (1, "b3"), (1, "commit")]


def main(bootstrap, topic):
    producers = [Producer({"bootstrap.servers": bootstrap, "transactional.id": f"{topic}-{i}", "linger.ms": 0})
                 for i in range(2)]
    open_now = [False, False]
    all_records = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "isolation.level": "read_uncommitted"})
    for p in producers:
        p.init_transactions(30)
    for step, (i, what) in enumerate(STEPS):
        if what == "abort":
            producers[i].abort_transaction(30)
        elif what == "commit":
            producers[i].commit_transaction(30)
        else:
            if not open_now[i]:
                producers[i].begin_transaction()
            producers[i].produce(topic, what.encode(), partition=0)
            producers[i].flush()
        open_now[i] = what not in ("abort", "commit")
        while all_records.get_watermark_offsets(TopicPartition(topic, 0), timeout=30)[1] <= step:
            pass  # a producer hears that its transaction has ended before the marker is there
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "isolation.level": "read_committed",
                         "enable.partition.eof": True})
    consumer.assign([TopicPartition(topic, 0, 0)])
    while (m := consumer.poll(30)) and not m.error():
        print(m.offset(), m.value().decode())
    print("end", consumer.get_watermark_offsets(TopicPartition(topic, 0), timeout=30)[1])


main(*sys.argv[1:])
