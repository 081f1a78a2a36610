"""A node whose syncs are slow waits for as few of them in a row as it can."""
from harness import clients, wire
from harness.disks import allow_delayed_syncs, delayed_syncs
from harness.node import Node
from real import messages

PARTITIONS, SYNC_SECONDS = 7, 2


def test_a_few_durable_partitions_share_a_slow_sync(tmp_path):
    """One request writes to seven partitions. The client gives up before seven syncs in a row could end."""
    def write():
        batches = [dict(Index=i, Records=wire.batch(wire.record(0, b"v"))) for i in range(PARTITIONS)]
        with wire.Connection(node.bootstrap, timeout=PARTITIONS * SYNC_SECONDS - 1) as connection:
            frame = messages.frame("Produce", 7, dict(Acks=-1, TimeoutMs=30000, TopicData=[dict(Name="durable", PartitionData=batches)]))
            response = messages.response("Produce", 7, connection.exchange(frame))
        assert [p["ErrorCode"] for p in response["Responses"][0]["PartitionResponses"]] == [0] * PARTITIONS

    node = Node(tmp_path / "node")
    node.settings += ["num.serving.threads=1", "log.dir.hang.timeout.ms=60000"]
    allow_delayed_syncs(node)
    node.start()
    clients.create_topic(node, "durable", PARTITIONS, config={"log.durable": "true"})
    write()  # a log's first sync also covers its directory
    with delayed_syncs([node], SYNC_SECONDS * 1000):
        write()
    node.stop()
