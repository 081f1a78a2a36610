"""weir saves the offsets of a deleted topic in records of its own, which a Kafka coordinator may find in `__consumer_offsets`."""
import struct

import pytest

from harness import kafka, wire
from interop.batches import batch
from interop.protocol import Client, now
from interop.responses import error_codes

pytestmark = [pytest.mark.kafka, pytest.mark.soak]

# The bytes that tests/unit/broker/services/group/test_saved_offsets.c expects.
KEY = struct.pack(">h", 28672) + wire.text("g") + b"t".ljust(16, b"\0") + struct.pack(">i", 1)
VALUE = struct.pack(">hq", 0, 11) + b"\3hi\0"


@pytest.mark.parametrize("version", ["3.9.1", kafka.VERSION])
def test_kafka_skips_saved_offsets(tmp_path, version):
    """Kafka loads the offset that follows a saved offset and its tombstone."""
    def call(api, api_version, body, **options):
        return client.wait_for(api, lambda response: error_codes(response) <= {"NONE"}, api, api_version, body, **options)

    node = kafka.KafkaProgram(version).node(tmp_path / "node", ["offsets.topic.num.partitions=1"]).start()
    client = Client(node)
    call("CreateTopics", 7, {"topics": [{"name": "t", "numPartitions": 1, "replicationFactor": 1}]})
    call("FindCoordinator", 4, {"coordinatorKeys": ["g"]})
    for value in (VALUE, None):
        records = batch([value], key=KEY, first=(timestamp := now()), last=timestamp)
        topic = {"name": "__consumer_offsets", "partitionData": [{"index": 0, "records": records}]}
        call("Produce", 9, {"acks": -1, "timeoutMs": 60000, "topicData": [topic]}, client_id="__admin_client")
    call("OffsetCommit", 8, {"groupId": "g", "topics": [{"name": "t", "partitions": [{"partitionIndex": 0, "committedOffset": 5}]}]})
    node.stop()
    node.start()
    fetched = call("OffsetFetch", 8, {"groups": [{"groupId": "g", "topics": [{"name": "t", "partitionIndexes": [0]}]}]})
    assert fetched["groups"][0]["topics"][0]["partitions"][0]["committedOffset"] == 5
    assert "28672" in node.output()  # Kafka has read the records, and warns that it skips them
    node.stop()
