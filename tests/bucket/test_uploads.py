"""What a leader puts into the bucket, with segments of several packs."""
from confluent_kafka import KafkaError, TopicPartition

from harness import clients
from harness.wait import LIMIT, until

QUICK = ["remote.log.manager.task.interval.ms=100", "log.retention.check.interval.ms=100", "backup.interval.ms=0"]


def test_aborted_records_stay_hidden_without_indexes_and_snapshots(start_cluster):
    """Two transactions span three runs. Only the committed one is read, although the uploader had nothing but the batches."""
    cluster = start_cluster(*QUICK)
    cluster.weir("features", "upgrade", "--feature", "weir.version=2", "--yes")
    clients.create_topic(cluster, "t", replicas=3, config={"segment.bytes": str(18 << 20)})
    producers = {name: clients.producer(cluster, {"transactional.id": name}) for name in ("aborts", "commits")}
    for producer in producers.values():
        producer.init_transactions(LIMIT)
        producer.begin_transaction()
    for _ in range(50):
        for name, producer in producers.items():
            producer.produce("t", bytes(200_000), key=name)
            assert producer.flush(LIMIT) == 0
    producers["aborts"].abort_transaction(LIMIT)
    producers["commits"].commit_transaction(LIMIT)
    until("both have ended", lambda: cluster.weir("get-offsets", "--topic", "t", "--time", "last-stable").stdout == "t:0:102\n")
    for node in cluster.nodes:
        for file in [*node.data.glob("t-0/*.txnindex"), *node.data.glob("t-0/*.snapshot")]:
            file.write_bytes(bytes(file.stat().st_size))
    cluster.weir("configs", "--alter", "--topic", "t", "--add-config", "remote.storage.enable=true,local.retention.ms=1")
    until("only the bucket has them", lambda: cluster.weir("get-offsets", "--topic", "t", "--time", "earliest-local").stdout == "t:0:102\n")

    consumer, keys = clients.consumer(cluster, {"isolation.level": "read_committed"}), []
    consumer.assign([TopicPartition("t", 0, 0)])
    while not (message := consumer.poll(LIMIT)).error():
        keys.append(message.key())
    consumer.close()
    assert message.error().code() == KafkaError._PARTITION_EOF and keys == [b"commits"] * 50
