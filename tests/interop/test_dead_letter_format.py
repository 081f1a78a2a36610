"""Dead letters have the headers, the partition and the topic that Kafka gives them."""
import pytest

from harness.process import run
from interop.batches import batch
from interop.protocol import Script
from interop.test_share_state_apis import INITIALIZE, STATE_SETTINGS, SUMMARY, body, wait_until_loaded

pytestmark = pytest.mark.java

SETTINGS = [*STATE_SETTINGS, "errors.deadletterqueue.auto.create.topics.enable=true", "group.share.delivery.count.limit=2",
            "num.partitions=2"]
NAME, COPY, ENABLE = (f"errors.deadletterqueue.{name}" for name in ("topic.name", "copy.record.enable", "group.enable"))
TOPIC_RESOURCE, GROUP_RESOURCE, GZIP, PARTITION = 2, 32, 1, 3
ACCEPT, RELEASE, REJECT = 1, 2, 3


def configure(script, group, settings):
    configs = [{"name": name, "value": value} for name, value in settings.items()]
    script.call("IncrementalAlterConfigs", {"resources": [{"resourceType": GROUP_RESOURCE, "resourceName": group, "configs": configs}]})


def fetch_and_acknowledge(script, group, first, types, finished):
    """Waits until that many records are finished, so that the letters have a fixed order."""
    def is_finished(response):
        state = response["results"][0]["partitions"][0]
        return state["startOffset"] + state["deliveryCompleteCount"] >= finished

    def request(epoch, **fields):
        return {"groupId": group, "memberId": "AAAAAAAAAAAAAAAAAAAAAg", "shareSessionEpoch": epoch,
                "topics": [{"topicId": "$id:t", "partitions": [{"partitionIndex": PARTITION, **fields}]}]}
    script.wait_for("records are acquired", lambda response: "firstOffset" in str(response),
                    "ShareFetch", 2, {**request(0), "maxWaitMs": 5000, "maxRecords": 10, "batchSize": 10})
    acknowledged = {"firstOffset": first, "lastOffset": first + len(types) - 1, "acknowledgeTypes": types}
    script.require("ShareAcknowledge", 2, request(1, acknowledgementBatches=[acknowledged]))
    script.wait_for("the record is archived", is_finished, SUMMARY, 1, body(group, partition=PARTITION))


def test_letters(program, recording, tmp_path):
    """A rejected record and one that reaches the delivery limit get Kafka's letters, with and without a copy, in a topic that the broker
    creates. The same names of topics are refused."""
    node = program.node(tmp_path, SETTINGS)
    script, letters = Script(node, {"IncrementalAlterConfigs": (1, 1), "DescribeConfigs": (4, 4)}), {}
    node.start()
    script.begin("settings")
    for name in ("__internal", " __padded", "no prefix", "dlq." + "x" * 245, ""):
        configure(script, "g", {NAME: name})
    for group, copy in {"copied": "true", "plain": "false"}.items():
        configure(script, group, {NAME: f"dlq.{group}", COPY: copy})
    script.create_topic("t", PARTITION + 1, {"retention.ms": "-1"})
    wait_until_loaded(script)
    records = batch([b"rejected", b"accepted", b"released"], attributes=GZIP)
    script.require("Produce", 9, {"acks": -1, "timeoutMs": 30000,
                                  "topicData": [{"name": "t", "partitionData": [{"index": PARTITION, "records": records}]}]})
    for group in ("copied", "plain"):
        script.require(INITIALIZE, 0, body(group, partition=PARTITION))
        fetch_and_acknowledge(script, group, 0, [REJECT, ACCEPT, RELEASE], finished=2)
        fetch_and_acknowledge(script, group, 2, [RELEASE], finished=3)
        letters[group] = run("kcat", "-b", node.bootstrap, "-C", "-e", "-q", "-Z", "-t", f"dlq.{group}",
                             "-f", "%p %k %s %h\n").stdout.strip()
    script.call("DescribeConfigs", {"resources": [{"resourceType": TOPIC_RESOURCE, "resourceName": "dlq.plain",
                                                   "configurationKeys": [ENABLE, "message.timestamp.type"]}]})
    node.stop()
    recording.check({**script.cases(), **letters})
