"""`weir scrub`: it finds damage under running nodes, shows what becomes of it, and gives up records that no replica has."""
import os
import re

import pytest
from confluent_kafka import OFFSET_BEGINNING, TopicPartition

from harness import clients
from harness.certificates import Authority
from harness.disks import Image
from harness.node import Node, weir
from harness.ports import free_port
from harness.replica_files import NotWhole, compare_replicas, flip_bit, read_replica
from harness.wait import LIMIT, until
from interop.command_lines import CLASSES
from tools.support import on_terminal, write_json

pytestmark = pytest.mark.asan

RECORDS, DAMAGED = 24, 4  # the first segment has the first ten
SKIP = f"scrub --topic t --partition 0 --skip {DAMAGED}-{DAMAGED}"
ACCEPT = "scrub --accept-missing-starts"


def value(offset):
    return f"record {offset:03} ".encode().ljust(100000, b".")


def fill_topic(brokers, replicas, policy="delete", config=None):
    """Makes the partition t-0, with three segments and a batch for each record."""
    clients.create_topic(brokers, "t", assignment=[replicas], config={"segment.bytes": 1 << 20, "cleanup.policy": policy} | (config or {}))
    producer = clients.producer(brokers, {"acks": "all"})
    for offset in range(RECORDS):
        producer.produce("t", value(offset), str(offset))
        assert producer.flush(LIMIT) == 0


def directory_of(node):
    return next(node.data.glob("**/t-0"))


def damage(node):
    batch = read_replica(directory_of(node))[DAMAGED]
    with batch.path.open("r+b") as segment:
        flip_bit(segment, batch.at + 1000)


def finding(broker, outcome):
    return {"topic": "t", "partition": 0, "broker": broker, "firstOffset": DAMAGED, "lastOffset": DAMAGED, "outcome": outcome}


def consume(brokers, n):
    consumer = clients.consumer(brokers)
    consumer.assign([TopicPartition("t", 0, OFFSET_BEGINNING)])
    messages = consumer.consume(n, LIMIT)
    consumer.close()
    return [message.error() or message.value() for message in messages]


def test_a_flipped_bit_is_found_and_repaired(cluster):
    fill_topic(cluster, [1, 2, 3])
    assert cluster.weir("scrub").stdout == "Scrubbed 3 replicas: no damage was found.\n"
    damage(cluster.node(1))
    assert cluster.json("scrub --broker 2") == {"findings": [], "incomplete": [], "replicas": 1}
    assert cluster.json("scrub") == {"findings": [finding(1, "repaired")], "incomplete": [], "replicas": 3}
    assert compare_replicas([directory_of(node) for node in cluster.nodes]) == RECORDS
    shown = on_terminal(cluster, "scrub --topic t --partition 0")
    assert "3 of 3 replicas" in shown and shown.endswith("no damage was found.\n")


def test_one_read_over_tls_finds_a_flipped_bit(tmp_path):
    authority, tls = Authority(tmp_path / "keys"), f"127.0.0.1:{free_port()}"
    node = Node(tmp_path / "node", [f"ssl.keystore.location={authority.issue('node')}"])
    node.settings.append(f"listeners=PLAINTEXT://{node.bootstrap},SSL://{tls},CONTROLLER://127.0.0.1:0")
    fill_topic(node.start(), [1])
    damage(node)
    consumer = clients.consumer(node, {"bootstrap.servers": tls, "security.protocol": "SSL", "ssl.ca.location": authority.file})
    consumer.assign([TopicPartition("t", 0, 0)])
    until("the damage is logged", lambda: f"offsets {DAMAGED} to {DAMAGED} can't be read" in node.output())
    consumer.close()


def test_a_broker_that_is_down_is_named_and_may_have_the_records(cluster):
    fill_topic(cluster, [1, 2])
    cluster.node(2).stop()
    until("broker 2 is fenced", lambda: "broker 2 is incomplete: it is down" in cluster.weir("scrub", code=1).stdout)
    damage(cluster.node(1))
    assert "t-0 on broker 1, offsets 4-4: damaged" in cluster.weir("scrub --timeout 0", code=1).stdout
    assert "waits for another replica (t-0 on broker 1)" in cluster.weir("status", code=None).stdout
    assert "broker 2 may still have these records" in on_terminal(cluster, SKIP, typed="n\n", code=1)
    cluster.node(2).start()
    until("broker 1 is repaired", lambda: read_replica(directory_of(cluster.node(1))), ignore=NotWhole)
    assert consume(cluster, RECORDS) == [value(offset) for offset in range(RECORDS)]


@pytest.mark.java
def test_lost_records_are_reported_and_passed_over_after_skip(cluster, kafka_tools):
    """The consumers of librdkafka and of Java get all other records, and so does a new replica."""
    rest = [value(offset) for offset in range(RECORDS) if offset != DAMAGED]
    fill_topic(cluster, [1])
    assert "nothing was skipped" in cluster.weir(SKIP, code=1).stderr
    damage(cluster.node(1))
    assert cluster.json("scrub", code=1)["findings"] == [finding(1, "lost")]
    assert "Nothing was changed" in cluster.weir(SKIP, "--dry-run").stdout
    assert "add --yes" in cluster.weir(SKIP, code=1).stderr
    assert f"    weir {SKIP} --bootstrap-server {cluster.bootstrap}\n" in cluster.weir("scrub --topic t", code=1).stdout

    assert "now pass over the lost records at offsets 4-4 of t-0" in on_terminal(cluster, SKIP, typed="y\n")
    assert consume(cluster, len(rest)) == rest
    assert "no replica has" not in cluster.weir("status", code=None).stdout
    java = kafka_tools(CLASSES["console-consumer"], "--bootstrap-server", cluster.bootstrap, "--topic", "t", "--partition", "0",
                       "--offset", "earliest", "--max-messages", str(len(rest)))
    assert java.stdout.encode().splitlines() == rest
    plan = write_json(cluster.dir / "plan.json", {"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1, 2]}]})
    cluster.weir("reassign-partitions --execute", "--reassignment-json-file", plan)
    until("broker 2 is in sync", lambda: 2 in clients.partitions(cluster, "t")[0].isrs)
    assert compare_replicas([directory_of(cluster.node(i)) for i in (1, 2)]) == RECORDS
    cluster.weir("scrub")


def test_the_command_that_status_prints_works_as_printed(cluster):
    """All replicas have lost the same batch. The command is copied from a narrow terminal."""
    fill_topic(cluster, [1, 2, 3])
    for node in cluster.nodes:
        damage(node)
    assert cluster.json("scrub", code=1)["findings"] == [finding(broker, "lost") for broker in (1, 2, 3)]
    weir(*re.search(r"`weir (scrub .*)`", on_terminal(cluster, "status", columns=60, code=2))[1].split(), "--yes")
    assert consume(cluster, RECORDS - 1) == [value(offset) for offset in range(RECORDS) if offset != DAMAGED]


def remove_segments(node, *bases, files="*"):
    for path in [path for base in bases for path in directory_of(node).glob(f"{base:020}.{files}")]:
        path.unlink()


def start_without_segments(node, *bases, policy="delete"):
    fill_topic(node.start(), [1], policy)
    node.stop()
    remove_segments(node, *bases)
    return node.start()


@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_the_command_that_status_names_accepts_a_missing_start(tmp_path, policy):
    node = start_without_segments(Node(tmp_path, ["log.cleaner.enable=false"]), 0, 10, policy=policy)
    assert "t-0: no replica has offsets 0-19" in node.weir(ACCEPT, "--dry-run").stdout
    assert "add --yes" in node.weir(ACCEPT, code=1).stderr
    command = re.search(rf"`weir ({ACCEPT}.*?)`", node.weir("status", code=2).stdout)[1]
    assert "t-0: gave up offsets 0-19" in weir(*command.split(), "--yes").stdout
    assert consume(node, 4) == [value(offset) for offset in range(20, RECORDS)]
    assert "no replica has" not in node.weir("status", code=None).stdout


@pytest.mark.parametrize("policy, files", [("delete", "*"), ("delete", "log"), ("compact", "*")])
def test_segments_that_were_removed_from_running_nodes_are_noticed(cluster, policy, files):
    fill_topic(cluster, [1, 2, 3], policy, {"min.compaction.lag.ms": 86400000})
    for node in cluster.nodes:
        remove_segments(node, 0, 10, files=files)
    assert "t-0: gave up offsets 0-19" in cluster.weir(ACCEPT, "--yes").stdout
    assert consume(cluster, 4) == [value(offset) for offset in range(20, RECORDS)]


def test_damage_in_the_middle_is_no_missing_start(tmp_path):
    node = start_without_segments(Node(tmp_path), 10)
    assert node.json(ACCEPT, "--yes") == {"givenUp": [], "incomplete": []}
    assert "offsets 10-19 of t-0" in node.weir("status", code=2).stdout


def test_a_start_that_a_replica_has_or_may_have_is_kept(cluster):
    """Broker 1 lacks two segments. Broker 2 lacks only the first, and is down at first."""
    fill_topic(cluster, [1, 2])
    cluster.node(2).stop()
    remove_segments(cluster.node(2), 0)
    remove_segments(cluster.node(1), 0, 10)
    assert "offsets 0-19: damaged" in cluster.weir("scrub --broker 1 --timeout 0", code=1).stdout
    assert "broker 2 may have the records" in cluster.weir(ACCEPT, "--yes", code=1).stdout
    cluster.node(2).start()
    given_up = until("the start is accepted", lambda: cluster.json(ACCEPT, "--yes", code=None)["givenUp"])
    assert given_up == [{"topic": "t", "partition": 0, "firstOffset": 0, "lastOffset": 9}]
    assert consume(cluster, RECORDS - 10) == [value(offset) for offset in range(10, RECORDS)]


def test_a_start_ends_where_a_damaged_replica_has_records(cluster):
    """Broker 1 lacks offsets 0-19. Broker 2 has most of 10-19, but can't repair that segment for broker 1."""
    fill_topic(cluster, [1, 2])
    cluster.stop()
    remove_segments(cluster.node(1), 0, 10)
    batch = read_replica(directory_of(cluster.node(2)))[15]
    with batch.path.open("r+b") as segment:
        flip_bit(segment, batch.at + 1000)
    remove_segments(cluster.node(2), 0)
    cluster.start()
    given_up = until("the start is accepted", lambda: cluster.json(ACCEPT, "--yes", code=None)["givenUp"])
    assert given_up == [{"topic": "t", "partition": 0, "firstOffset": 0, "lastOffset": 9}]


def test_accepting_a_start_needs_delete_on_the_topic(tmp_path):
    node = start_without_segments(Node(tmp_path, ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                                                  "allow.everyone.if.no.acl.found=true"]), 0)
    node.weir("acls --add --allow-principal User:ANONYMOUS --topic t --operation Describe")
    assert node.json(ACCEPT, "--yes", code=1)["givenUp"] == []
    node.weir("acls --add --allow-principal User:ANONYMOUS --topic t --operation Delete")
    assert "gave up offsets 0-9" in node.weir(ACCEPT, "--yes").stdout


@pytest.mark.root
def test_the_right_copy_wins_if_disk_and_page_cache_differ(tmp_path):
    """A damaged page in the cache is dropped, because the disk has the right bytes. A sound page is written over damage on the disk."""
    def flip_on_disk():
        with disk.file.open("r+b") as image:
            flip_bit(image, position)

    with Image(tmp_path / "disk", 64) as disk:
        node = Node(tmp_path / "node")
        node.data = disk.path / "data"
        fill_topic(node.start(), [1])
        with read_replica(directory_of(node))[DAMAGED].path.open("rb", 0) as segment:
            os.fsync(segment.fileno())
            position = disk.file.read_bytes().index(value(DAMAGED)[:10])
            flip_on_disk()
            os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            assert value(DAMAGED) not in segment.read()
        flip_on_disk()
        assert node.json("scrub")["findings"] == []
        assert consume(node, RECORDS) == [value(offset) for offset in range(RECORDS)]

        flip_on_disk()
        assert node.json("scrub")["findings"] == [finding(1, "repaired")]
        assert disk.file.read_bytes()[position:position + 10] == value(DAMAGED)[:10]
        node.stop()


@pytest.mark.parametrize("flags, message, code", [("--skip 1-2", "needs --topic and --partition", 2),
                                                  ("--topic t --partition 0 --skip 2-1", "the first and the last offset", 2),
                                                  ("--topic none", "there is no topic none", 1),
                                                  ("--broker 9", "there is no such broker", 1)])
def test_wrong_arguments_are_explained(node, flags, message, code):
    assert message in node.weir("scrub " + flags, code=code).stderr
