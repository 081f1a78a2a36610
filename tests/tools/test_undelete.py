"""`weir topics undelete`, `deleted` and `purge`, against real nodes."""
import base64
import os
import re
import shutil
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import KafkaException, TopicPartition

from harness import clients, wire
from harness.cluster import Cluster
from harness.disks import Tmpfs
from harness.node import Node
from harness.wait import LIMIT, until
from tools.support import write_json

pytestmark = pytest.mark.asan

PARTITIONS = 3
UNDELETE_TOPIC = 28700


def write(brokers, topic, count, partitions=range(PARTITIONS), producer=None, size=0):
    """Returns (partition, offset) -> value of the records, which are all acknowledged."""
    producer, stored = clients.producer(brokers, {"acks": "all"}) if producer is None else producer, {}

    def delivered(error, message):
        assert not error
        stored[message.partition(), message.offset()] = message.value()

    for partition in partitions:
        for _ in range(count):
            producer.produce(topic, os.urandom(8 + size), partition=partition, on_delivery=delivered)
    assert producer.flush(LIMIT) == 0
    return stored


def read(brokers, topic):
    """Returns (partition, offset) -> value of the topic's committed records."""
    consumer, stored = clients.consumer(brokers, {"auto.offset.reset": "earliest"}), {}
    unread = set(clients.partitions(brokers, topic))
    consumer.assign([TopicPartition(topic, p, -2) for p in unread])

    def has_read_all():
        for message in consumer.consume(10000, 0.1):
            if message.error():
                unread.discard(message.partition())
            else:
                stored[message.partition(), message.offset()] = message.value()
        return not unread

    until(f"{topic} is read", has_read_all)
    consumer.close()
    return stored


def kept_logs(node):
    return list(node.data.glob("*.de1e*-delete"))


def delete(brokers, topic):
    brokers.weir("topics delete", topic)


@pytest.fixture
def orders(tmp_path):
    """A cluster of three, whose topic `orders` has the records `stored`."""
    cluster = Cluster(tmp_path).start()
    clients.create_topic(cluster, "orders", PARTITIONS, 3, config={"min.insync.replicas": "2"})
    cluster.stored = write(cluster, "orders", 100)
    return cluster


@pytest.mark.basic
def test_a_topic_comes_back_with_its_records_and_settings(node):
    """The records have their old offsets, and new records follow them. A partition that never had a record is no obstacle."""
    clients.create_topic(node, "orders", PARTITIONS, config={"retention.ms": "123456789", "segment.bytes": "1048576"})
    stored = write(node, "orders", 3000, partitions=[0, 2], size=1000)
    delete(node, "orders")
    assert "orders" not in clients.topics(node)
    assert [(t["topic"], t["kept_partitions"]) for t in node.json("topics list-deleted")] == [("orders", PARTITIONS)]

    assert "Topic orders is back" in node.weir("topics undelete", "orders").stdout
    stored |= write(node, "orders", 1)
    assert read(node, "orders") == stored
    assert (0, 3000) in stored
    assert "retention.ms=123456789" in node.weir("topics describe", "orders").stdout
    assert node.json("topics list-deleted") == []
    assert "undeleted topic orders with 3 partitions" in node.weir("events").stdout


@pytest.mark.parametrize("how", ["stop", "kill"])
def test_a_topic_comes_back_after_all_nodes_have_restarted(orders, how):
    """Neither the metadata nor the files of a deleted topic depend on a running process."""
    delete(orders, "orders")
    getattr(orders, how)()
    orders.start()
    orders.weir("topics undelete", "orders")
    assert read(orders, "orders") == orders.stored


@pytest.mark.parametrize("down_at_the_deletion", [True, False])
def test_a_topic_comes_back_while_a_broker_is_down(orders, down_at_the_deletion):
    """The broker copies the records when it returns, and removes its old files."""
    if not down_at_the_deletion:
        delete(orders, "orders")
    orders.node(3).kill()
    if down_at_the_deletion:
        orders.stored |= write(orders, "orders", 10)
        delete(orders, "orders")
    orders.weir("topics undelete", "orders")
    assert read(orders, "orders") == orders.stored

    orders.node(3).start()
    clients.wait_in_sync(orders, "orders")
    until("the old files are gone", lambda: not kept_logs(orders.node(3)))


def test_a_name_that_is_taken_needs_a_choice(orders):
    """--replace exchanges the two topics only once, and --as brings the newer one back beside the older."""
    delete(orders, "orders")
    clients.create_topic(orders, "orders", 1, 3)
    newer = write(orders, "orders", 5, partitions=[0])
    assert "--replace" in orders.weir("topics undelete", "orders", code=1).stderr

    orders.weir("topics undelete", "orders", "--replace")
    assert "was itself undeleted" in orders.weir("topics undelete", "orders", "--replace", code=1).stderr
    orders.weir("topics undelete", "orders", "--as", "orders-newer")
    assert read(orders, "orders") == orders.stored
    assert read(orders, "orders-newer") == newer


def test_a_protected_topic_isnt_replaced(node):
    """--replace is a deletion, so deletion.protection.enable refuses it."""
    clients.create_topic(node, "orders")
    delete(node, "orders")
    clients.create_topic(node, "orders", config={"deletion.protection.enable": "true"})
    assert "is protected" in node.weir("topics undelete", "orders", "--replace", code=1).stderr


def test_the_command_doesnt_guess_among_topics_of_one_name(node):
    """It lists them, and --topic-id chooses."""
    clients.create_topic(node, "orders", PARTITIONS)
    stored = write(node, "orders", 5)
    delete(node, "orders")
    clients.create_topic(node, "orders")
    delete(node, "orders")
    refused = node.weir("topics undelete", "orders", code=1)
    older = node.json("topics list-deleted", "orders")[1]["id"]
    assert older in refused.stdout and "--topic-id" in refused.stderr

    node.weir("topics undelete", "--topic-id", older)
    assert read(node, "orders") == stored


def test_lost_files_refuse_the_undeletion(orders):
    """Nothing is created. With --accept-loss, the other partitions come back."""
    delete(orders, "orders")
    for node in orders.nodes:
        until("the logs are kept", lambda: len(kept_logs(node)) == PARTITIONS)
        shutil.rmtree(*node.data.glob("orders-1.*"))
    assert "Partition 1 may lack acknowledged records" in orders.weir("topics undelete", "orders", code=1).stderr
    assert "orders" not in clients.topics(orders)

    orders.weir("topics undelete", "orders", "--accept-loss")
    assert read(orders, "orders") == {place: value for place, value in orders.stored.items() if place[0] != 1}
    assert "may lack acknowledged records: orders-1" in orders.weir("events").stdout


def shorten_kept_log(node, partition):
    segment = until("the log is kept", lambda: next(node.data.glob(f"orders-{partition}.*/*.log"), None))
    os.truncate(segment, segment.stat().st_size // 2)


def test_a_broker_that_returns_finds_its_log_in_any_directory(tmp_path):
    """The only whole log is on a broker that is down, and in another log directory than the metadata has said."""
    cluster = Cluster(tmp_path)
    for node in cluster.nodes:
        node.settings.append(f"log.dirs={node.data},{node.dir}/second")
    cluster.start()
    cluster.weir("topics", "--create", "--topic", "orders", "--replica-assignment", "1:2")
    stored, short, whole = write(cluster, "orders", 100, [0]), cluster.node(1), cluster.node(2)
    delete(cluster, "orders")
    log, = until("the log is kept", lambda: list(whole.dir.glob("*/*.de1e*-delete")))
    whole.kill()
    log.rename(whole.dir / ("second" if log.parent == whole.data else "data") / log.name)
    segment, = until("the log is kept", lambda: list(short.dir.glob("*/*.de1e*-delete/*.log")))
    os.truncate(segment, 0)

    with ThreadPoolExecutor() as pool:
        command = pool.submit(short.weir, "topics undelete", "orders")
        short.wait_for_output("orders-0 is undeleted")
        whole.start()
        command.result()
    assert read(cluster, "orders") == stored


def test_one_shortened_log_loses_nothing(orders):
    """The election compares the kept logs, so it doesn't matter that the old leader's log has lost its end."""
    leader = orders.node(clients.partitions(orders, "orders")[0].leader)
    delete(orders, "orders")
    shorten_kept_log(leader, 0)
    orders.weir("topics undelete", "orders")
    assert read(orders, "orders") == orders.stored


def test_a_shortened_only_log_keeps_the_topic_closed(node):
    """The command names the partition and its offsets. Only --accept-loss opens the topic."""
    clients.create_topic(node, "orders")
    write(node, "orders", 100, partitions=[0])
    delete(node, "orders")
    shorten_kept_log(node, 0)
    assert "ended at 100 when it was deleted" in node.weir("topics undelete", "orders", code=1).stderr
    assert node.json("topics list-deleted")[0]["state"] == "being undeleted as orders"
    assert "has lost the offsets" in node.weir("topics undelete", "orders", "--accept-loss").stderr
    assert "may lack acknowledged records: orders-0" in node.weir("events").stdout


def test_files_that_vanish_during_an_undeletion_keep_the_topic_closed(node):
    """A broker that has restarted knows no end offset of its log, and may remove the log for space just after it has reported it."""
    clients.create_topic(node, "orders")
    write(node, "orders", 10, partitions=[0])
    delete(node, "orders")
    shutil.rmtree(*until("the log is kept", lambda: kept_logs(node)))

    def uuid(text):
        return base64.urlsafe_b64decode(text + "==")

    directory = re.search(r"directory.id=(.*)", (node.data / "meta.properties").read_text())[1]
    reported = struct.pack(">ii16sqb", 0, 1, uuid(directory), -1, 0)
    begin = b"\1" + uuid(node.json("topics list-deleted")[0]["id"]) + b"\7orders\0\0\0\0\2" + reported + b"\0"
    wire.Connection(node.bootstrap).exchange(wire.request(UNDELETE_TOPIC, 0, begin, flexible=True))
    assert "were removed while it was being undeleted" in node.weir("topics undelete", "orders", code=1).stderr


def test_deleted_records_stay_deleted(node, tmp_path):
    """The start offset that DeleteRecords has set just before the deletion comes back too."""
    clients.create_topic(node, "orders")
    stored = write(node, "orders", 10, partitions=[0])
    offsets = write_json(tmp_path / "offsets.json", {"version": 1, "partitions": [{"topic": "orders", "partition": 0, "offset": 4}]})
    node.weir("delete-records", "--offset-json-file", offsets)
    delete(node, "orders")
    node.weir("topics undelete", "orders")
    assert read(node, "orders") == {place: value for place, value in stored.items() if place[1] >= 4}


def test_no_batch_overtakes_an_older_one_of_a_forgotten_producer(node):
    """librdkafka takes a batch's success for that of all earlier ones. So a batch that was in flight behind a refused one is refused too,
    and the producer's retry begins with its oldest batch."""
    def send(sequence):
        return wire.produce_error(connection.exchange(wire.produce("orders", wire.batch(wire.record(0, b"v"), producer=(7, 0, sequence)))))

    not_enough_replicas = 19
    clients.create_topic(node, "orders")
    connection = wire.Connection(node.bootstrap)
    assert send(0) == (0, 0)
    delete(node, "orders")
    assert send(5)[0] != 0
    node.weir("topics undelete", "orders")
    assert [send(6)[0], send(7)[0]] == [not_enough_replicas] * 2
    assert [send(5), send(6), send(7)] == [(0, 1), (0, 2), (0, 3)]


def test_an_open_transaction_is_aborted_and_listed(node):
    """Readers of committed records get past the transaction, and don't see its records."""
    clients.create_topic(node, "orders", PARTITIONS)
    producer = clients.producer(node, {"transactional.id": "billing"})
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    stored = write(node, "orders", 2, producer=producer)
    producer.commit_transaction(LIMIT)
    producer.begin_transaction()
    first_offset = min(write(node, "orders", 2, partitions=[1], producer=producer))[1]
    delete(node, "orders")

    (aborted,) = node.json("topics undelete", "orders")["aborted_transactions"]
    assert (aborted["partition"], aborted["first_offset"], aborted["transactional_id"]) == (1, first_offset, "billing")
    stored |= write(node, "orders", 1)
    assert read(node, "orders") == stored


def test_no_half_of_a_transaction_commits_in_a_partition(node):
    """The producer of the aborted first half is fenced, so it can't write and commit the second half."""
    clients.create_topic(node, "orders")
    producer = clients.producer(node, {"transactional.id": "billing"})
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    write(node, "orders", 1, partitions=[0], producer=producer)
    delete(node, "orders")
    node.weir("topics undelete", "orders")
    with pytest.raises((KafkaException, SystemError)):  # the client raises a fatal error from its callback
        producer.produce("orders", b"second half")
        producer.commit_transaction(LIMIT)
    assert read(node, "orders") == {}


def test_an_offset_of_an_open_transaction_is_printed(node):
    """Nobody knows whether that transaction has committed, so the operator has to choose."""
    clients.create_topic(node, "orders")
    write(node, "orders", 10, partitions=[0])
    producer = clients.producer(node, {"transactional.id": "billing"})
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    producer.send_offsets_to_transaction([TopicPartition("orders", 0, 6)], clients.consumer(node).consumer_group_metadata(), LIMIT)
    delete(node, "orders")
    assert "group test was committing offset 6 of partition 0" in node.weir("topics undelete", "orders").stderr


def test_a_topic_that_cant_open_replaces_none(orders):
    """With fewer running replicas than min.insync.replicas, --replace is refused. --as waits, and its advice works."""
    orders.weir("topics alter", "orders", "--config", "min.insync.replicas=3")
    delete(orders, "orders")
    clients.create_topic(orders, "orders", 1, 3)
    orders.node(3).stop()
    assert "couldn't open" in orders.weir("topics undelete", "orders", "--replace", code=1).stderr

    with ThreadPoolExecutor() as pool:
        command = pool.submit(orders.weir, "topics undelete", "orders", "--as", "older")
        until("the topic exists", lambda: "older" in clients.topics(orders))
        orders.weir("topics alter", "older", "--config", "min.insync.replicas=2")
        command.result()
    assert read(orders, "older") == orders.stored


def test_the_name_of_the_metadata_log_is_refused(node):
    """The controller would assert that no topic has that name."""
    clients.create_topic(node, "orders")
    delete(node, "orders")
    assert "internal topic" in node.weir("topics undelete", "orders", "--as", "__cluster_metadata", code=1).stderr


def test_a_purged_topic_leaves_no_files(orders):
    """That includes the files of a broker that was down at the time."""
    delete(orders, "orders")
    until("the logs are kept", lambda: kept_logs(orders.node(3)))
    orders.node(3).kill()
    assert "--yes" in orders.weir("topics purge", "orders", code=None).stderr
    orders.weir("topics purge", "orders", "--yes")
    orders.node(3).start()
    until("the files are gone", lambda: not any(list(node.data.glob("*-delete")) for node in orders.nodes))
    assert "no deleted topic orders is kept" in orders.weir("topics undelete", "orders", code=1).stderr
    assert "purged the deleted topic orders" in orders.weir("events").stdout


def test_a_deleted_topic_expires(node):
    """deleted.topic.retention.ms also applies to the topics that were deleted before it was lowered."""
    clients.create_topic(node, "orders", PARTITIONS)
    write(node, "orders", 1)
    delete(node, "orders")
    until("the logs are kept", lambda: kept_logs(node))
    node.weir("configs", "--alter", "--broker-defaults", "--add-config", "deleted.topic.retention.ms=1")
    until("the files are gone", lambda: not list(node.data.glob("*-delete")))
    assert node.json("topics list-deleted") == []


@pytest.mark.root
def test_kept_files_count_as_free_space_and_give_way(tmp_path):
    """Another topic can fill most of the disk without one refused write."""
    def usable_megabytes():
        return node.json("status", "--overview", code=None)["nodes"][0]["dirs"][0]["free"] >> 20

    with Tmpfs(tmp_path / "disk", 200) as disk:
        node = Node(disk.path).start()
        clients.create_topic(node, "orders")
        clients.create_topic(node, "other")
        write(node, "orders", 1200, partitions=[0], size=100_000)
        delete(node, "orders")
        until("the kept files count as free", lambda: usable_megabytes() > 180)
        assert kept_logs(node)

        producer = clients.producer(node, {"retries": 0})
        for _ in range(150):
            write(node, "other", 10, partitions=[0], producer=producer, size=100_000)
        assert "short of space" in node.output()
        node.stop()
