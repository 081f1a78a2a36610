"""At a terminal, a deletion or a shorter retention shows what it would destroy, and asks."""
import json
import re
import time

import pytest
from confluent_kafka import TopicPartition

from harness import clients
from harness.disks import Tmpfs
from harness.node import WEIR, Node
from harness.wait import LIMIT
from tools import support
from tools.support import on_terminal

pytestmark = [pytest.mark.asan]
HOUR_MS = 3600000
QUESTION = "Go on? [y/N]"


@pytest.fixture
def orders(node):
    """The topic has 60 records of 1 KB that are ten hours old, and then 40 new ones. Three groups are at the offsets 10, 70 and 100."""
    clients.create_topic(node, "orders", config={"retention.ms": str(24 * HOUR_MS)})
    producer = clients.producer(node)
    now = int(time.time() * 1000)
    for n in range(100):
        producer.produce("orders", bytes(1000), timestamp=now - (10 * HOUR_MS if n < 60 else 0))
    assert producer.flush(LIMIT) == 0
    for group, offset in (("slow", 10), ("billing", 70), ("done", 100)):
        consumer = clients.consumer(node, {"group.id": group})
        consumer.commit(offsets=[TopicPartition("orders", 0, offset)], asynchronous=False)
        consumer.close()
    return node


def declined(node, command, *words):
    """Returns what the terminal shows before the question, in one line."""
    shown = on_terminal(node, command, *words, typed="n\n", code=1)
    assert QUESTION in shown and "nothing was changed" in shown
    return " ".join(shown.split())


def settings(node):
    return node.weir("configs --describe --topic orders").stdout


def test_a_deletion_shows_the_bytes_and_the_groups_that_are_behind(orders, tmp_path):
    (tmp_path / "none.json").write_text("[]")
    for command in (["topics delete orders"], ["apply", "--prune", tmp_path / "none.json"]):
        assert re.search(r"orders: 100 records, 10\d KB\. 2 groups haven't read them: slow \(90 unread\), billing \(30 unread\)\.",
                         declined(orders, *command))
    assert "orders" in clients.topics(orders)
    assert "`weir topics undelete orders`" in on_terminal(orders, "topics delete orders", typed="y\n")
    assert "orders" not in clients.topics(orders)


def test_a_share_group_counts_too(orders):
    orders.weir("share-groups --reset-offsets --group workers --topic orders --to-earliest --execute")
    assert "3 groups haven't read them: workers (100 unread), slow" in declined(orders, "topics delete orders")


def test_a_deletion_of_records_counts_only_those_before_the_offset(orders, tmp_path):
    (tmp_path / "o.json").write_text(json.dumps({"version": 1, "partitions": [{"topic": "orders", "partition": 0, "offset": 50}]}))
    assert re.search(r"orders: 50 records, 5\d(\.\d)? KB\. 1 group hasn't read them: slow \(40 unread\)\.",
                     declined(orders, "delete-records", "--offset-json-file", tmp_path / "o.json"))


def test_each_way_to_a_shorter_retention_asks(orders):
    old_ones = r"orders: 60 records, 6\d(\.\d)? KB\. 1 group hasn't read them: slow \(50 unread\)\."
    before = settings(orders)
    assert re.search(old_ones, declined(orders, f"configs --alter --topic orders --add-config retention.ms={HOUR_MS}"))
    assert re.search(old_ones, declined(orders, "topics alter orders --config retention.ms=1h"))
    assert re.search(r"orders: 8[01] records, .* slow .* billing ", declined(orders, "configs --alter --topic orders --add-config retention.bytes=20300"))
    assert settings(orders) == before

    # The topic's own setting shields it from the cluster's default, until that setting goes.
    orders.weir("configs --alter --topic orders --add-config cleanup.policy=compact")
    assert QUESTION not in on_terminal(orders, f"configs --alter --broker-defaults --add-config log.retention.ms={HOUR_MS}")
    assert QUESTION not in on_terminal(orders, "configs --alter --topic orders --delete-config cleanup.policy")
    assert re.search(old_ones, declined(orders, "configs --alter --topic orders --delete-config retention.ms"))

    orders.weir("configs --alter --broker-defaults --delete-config log.retention.ms")
    orders.weir("configs --alter --topic orders --delete-config retention.ms")
    assert re.search(old_ones, declined(orders, f"configs --alter --broker-defaults --add-config log.retention.ms={HOUR_MS}"))

    orders.weir(f"configs --alter --topic orders --add-config cleanup.policy=compact,retention.ms={HOUR_MS}")
    assert re.search(old_ones, declined(orders, "configs --alter --topic orders --add-config cleanup.policy=delete"))


def test_a_retention_that_destroys_nothing_asks_nothing(orders):
    for hours in (48, 12):
        assert QUESTION not in on_terminal(orders, f"configs --alter --topic orders --add-config retention.ms={hours * HOUR_MS}")
        assert f"retention.ms={hours * HOUR_MS} " in settings(orders)


def test_yes_pipes_and_kafkas_script_names_never_ask(orders, tmp_path, monkeypatch):
    shorten = "--alter --topic orders --add-config retention.bytes={}"
    assert "destroys" not in on_terminal(orders, "configs --yes " + shorten.format(30000))
    assert orders.weir("configs " + shorten.format(20000)).stdout == "Completed updating config for topic orders.\n"
    for script, command in (("kafka-configs.sh", shorten.format(10000)), ("kafka-topics.sh", "--delete --topic orders")):
        (tmp_path / script).symlink_to(WEIR)
        monkeypatch.setattr(support, "WEIR", tmp_path / script)
        assert "destroys" not in on_terminal(orders, command)
    assert "orders" not in clients.topics(orders)


def test_a_protected_topic_says_how_to_lift_the_protection(node):
    """The cluster's default doesn't keep `weir check` from cleaning up."""
    node.weir("configs --alter --broker-defaults --add-config deletion.protection.enable=true")
    node.weir("topics --create --topic t")
    node.weir("check")
    assert set(clients.topics(node)) == {"t"}
    sql = node.weir("sql", "CREATE STREAM s (a INT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON'); DROP STREAM s DELETE TOPIC;", code=1)
    assert "deletion.protection.enable=false" in sql.stderr
    advice = re.search(r"run `weir (.*)`", node.weir("topics delete t", code=1).stderr)[1]
    node.weir(advice)
    node.weir("topics delete t")


def test_a_deletion_by_a_pattern_says_which_topics_go_and_which_stay(node):
    def create_all():
        for topic in ("a1", "a3"):
            clients.create_topic(node, topic)

    create_all()
    clients.create_topic(node, "a2", config={"deletion.protection.enable": "true"})
    delete = "topics --delete --topic a."
    for shown in (declined(node, delete), " ".join(node.weir(delete, "--dry-run").stdout.split())):
        assert "Protected, and so not deleted: a2 To be deleted: a1, a3 2 topics will be deleted" in shown
    shown = on_terminal(node, delete, typed="y\n", code=1)
    assert '"a2" was not deleted' in shown and "2 other topics were deleted: a1, a3" in shown and "undelete NAME" in shown
    create_all()
    assert "2 other topics were deleted: a1, a3" in node.weir(delete, code=1).stderr
    assert set(clients.topics(node)) == {"a2"}


def test_figures_that_lack_a_partition_say_so(cluster):
    clients.create_topic(cluster, "t1", assignment=[[1], [3]])
    clients.create_topic(cluster, "t2", assignment=[[3]])
    producer = clients.producer(cluster)
    producer.produce("t1", bytes(1000), partition=0)
    assert producer.flush(LIMIT) == 0
    cluster.node(3).stop()
    shown = declined(cluster.node(1), "topics --delete --topic t.")
    assert re.search(r"t1: at least 1 record, at least 1\.\d KB\. Partitions", shown)
    assert "t2: an unknown number of records, an unknown size." in shown
    assert re.search(r"In all, at least 1\.\d KB in 2 topics", shown)


def test_compaction_asks(orders):
    assert "newest record of each key" in declined(orders, "configs --alter --topic orders --add-config cleanup.policy=compact")
    orders.weir("configs --alter --topic orders --add-config cleanup.policy=compact")
    assert QUESTION not in on_terminal(orders, "topics alter orders --config cleanup.policy=compact,delete")


def test_a_deletion_that_cannot_be_undone_says_so(node):
    """An earlier topic of the same name was kept."""
    clients.create_topic(node, "t")
    node.weir("topics delete t")
    node.weir("configs --alter --broker-defaults --add-config deleted.topic.retention.ms=0")
    clients.create_topic(node, "t")
    assert "can't be undone with `weir topics undelete`" in declined(node, "topics delete t")
    assert "kept nothing to undelete" in on_terminal(node, "topics delete t --yes")


@pytest.mark.root
def test_a_deletion_warns_if_the_disk_is_too_full_to_keep_the_files(tmp_path):
    with Tmpfs(tmp_path / "disk", 100) as disk:
        node = Node(tmp_path / "node", [f"log.dirs={disk.path}/data", f"metadata.log.dir={tmp_path}/metadata"]).start()
        try:
            clients.create_topic(node, "t")
            assert "Don't count on" not in declined(node, "topics delete t")
            (disk.path / "ballast").write_bytes(bytes(92 << 20))
            shown = on_terminal(node, "topics delete t", typed="y\n")
            assert "Don't count on `weir topics undelete`" in shown and "may still" not in shown
        finally:
            node.stop()
