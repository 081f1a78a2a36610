"""`weir transactions`, with transactions of `weir perf produce`."""
import pytest

from harness.wait import until
from tools.support import in_background

pytestmark = [pytest.mark.basic, pytest.mark.asan]


@pytest.fixture(autouse=True)
def topic(node):
    node.weir("topics --create --topic x")


def leave_transaction_open(node, name):
    """Kills a producer in the middle of a transaction. Returns the first offset of that transaction."""
    def open_transactions():
        offsets = [row["currentTransactionStartOffset"] for row in node.json("transactions describe-producers --topic x --partition 0")]
        return [offset for offset in offsets if offset is not None]

    producer = in_background(node, "perf produce --topic x --num-records 9999999 --record-size 10 --throughput 200",
                             "--transactional-id", name, "--transaction-duration-ms", 600000)
    [offset] = producer.wait_until("its transaction has a record", open_transactions)
    producer.kill()
    assert {row["transactionalId"]: row["transactionState"] for row in node.json("transactions list")}[name] == "Ongoing"
    return offset


def test_a_committed_transaction_is_listed_and_read(node):
    node.weir("perf produce --topic x --num-records 100 --record-size 10 --transactional-id committed")
    header, row = node.weir("transactions list").stdout.splitlines()
    assert header.split() == ["TransactionalId", "Coordinator", "ProducerId", "TransactionState"] and row.startswith("committed")
    assert node.weir("consume --topic x --from-beginning --max-messages 100 --isolation-level read_committed").stdout.count("\n") == 100
    assert "(TRANSACTIONAL_ID_NOT_FOUND)" in node.weir("transactions describe --transactional-id unknown", code=1).stderr


def test_an_open_transaction_is_described_and_terminated(node):
    leave_transaction_open(node, "open")
    [transaction] = node.json("transactions describe --transactional-id open")
    assert transaction["topicPartitions"] == "x-0" and transaction["currentTransactionStartTimeMs"] > 0
    node.weir("transactions forceTerminateTransaction --transactionalId open")
    assert node.json("transactions describe --transactional-id open")[0]["topicPartitions"] == ""


def test_an_open_transaction_is_aborted_by_its_offset(node):
    """`find-hanging` doesn't list the open transaction, because its coordinator knows it."""
    abort = f"transactions abort --topic x --partition 0 --start-offset {leave_transaction_open(node, 'open')}"
    assert len(node.weir("transactions find-hanging --topic x --max-transaction-timeout 0").stdout.splitlines()) == 1  # the header
    assert "needs --topic or --broker-id" in node.weir("transactions find-hanging", code=2).stderr
    node.weir(abort)
    assert "no open transaction begins" in node.weir(abort, code=1).stderr


def test_a_follower_describes_its_producers(cluster):
    """As in Kafka, --broker-id may name any replica, so `find-hanging` can search all partitions of a broker."""
    cluster.weir("topics --create --topic replicated --replica-assignment 1:2")
    until("each broker knows the topic", lambda: all("replicated" in node.weir("topics --list").stdout for node in cluster.nodes))
    cluster.weir("produce --topic replicated", input="a record\n")
    describe = "transactions describe-producers --topic replicated --partition 0 --broker-id"
    assert len(cluster.json(f"{describe} 1")) == 1 and cluster.json(f"{describe} 2") == cluster.json(f"{describe} 1")
    assert "(NOT_LEADER_OR_FOLLOWER)" in cluster.weir(f"{describe} 3", code=1).stderr
    cluster.weir("transactions find-hanging --broker-id 2")
