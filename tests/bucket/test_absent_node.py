"""What works with two of three nodes also works after their crash."""
from harness import clients
from harness.wait import LIMIT, until

QUICK = ["remote.log.manager.task.interval.ms=100", "log.retention.check.interval.ms=100", "log.cleaner.backoff.ms=100", "backup.interval.ms=500",
         "leader.election.timeout.ms=1000"]
MIB = 1 << 20
TOPICS = {"tiered": {"remote.storage.enable": "true", "local.retention.bytes": "1"},
          "compacted": {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"}}


def write(brokers, records):
    producer = clients.producer(brokers, {"enable.idempotence": True, "batch.size": 100000})
    errors = []
    for topic in list(TOPICS) * records:
        producer.produce(topic, b"." * 10000, b"key", on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(LIMIT) == 0 and not any(errors)


def has_shrunk(node, topic):
    try:
        return sum(path.stat().st_size for path in node.data.glob(f"{topic}-0/*.log")) < 2 * MIB
    except FileNotFoundError:
        return False


def test_two_nodes_back_up_tier_and_compact_after_a_crash(start_cluster, bucket):
    """All three nodes are killed before a checkpoint has covered their last records, and one node stays away."""
    def receipts():
        return {name for name in bucket.objects() if "/receipts/" in name}

    cluster = start_cluster(*QUICK)
    cluster.weir("features", "upgrade", "--feature", "weir.version=2", "--yes")
    for topic, config in TOPICS.items():
        clients.create_topic(cluster, topic, config={**config, "segment.bytes": str(MIB), "min.insync.replicas": "2"}, assignment=[[1, 2, 3]])
    write(cluster, 10)
    cluster.kill()
    survivors = cluster.nodes[:2]
    for node in survivors:
        node.start(wait=False)
    for node in survivors:
        node.wait_ready()
    write(survivors[0], 500)
    before = receipts()
    for topic in TOPICS:
        until(f"the {topic} topic has shrunk", lambda: all(has_shrunk(node, topic) for node in survivors))
    until("two more restore points", lambda: len(receipts() - before) >= 2)
