"""`weir restore`, with real clients."""
import json
import re
import shutil
import struct
import subprocess
import sys
from pathlib import Path

import pytest
from confluent_kafka import OFFSET_BEGINNING, TIMESTAMP_CREATE_TIME, KafkaError, TopicPartition

from bucket.buckets import await_point
from harness import clients, wire
from harness.cleanup import at_end
from harness.node import SEVERAL_LOOPS, WEIR, Node, weir
from harness.process import Process
from harness.wait import LIMIT, until
from real import messages
from schemas.connections import Client as Registry
from tools.support import on_terminal

QUICK = ["backup.interval.ms=200", "remote.log.manager.task.interval.ms=100", "log.retention.check.interval.ms=100",
         "log.cleaner.backoff.ms=100", "group.initial.rebalance.delay.ms=0", "auto.create.topics.enable=false",
         "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3",
         SEVERAL_LOOPS]
ALONE = ["offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1"]
ACLS = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]
NOT_LEADER, POLICY_VIOLATION, INVALID_RECORD = 6, 44, 87
FILLING, OPENING = 2, 3  # stages


def burn_down(cluster):
    cluster.kill()
    for node in cluster.nodes:
        shutil.rmtree(node.data)


def write(brokers, topic, values, partition=0, **record):
    producer = clients.producer(brokers, {"enable.idempotence": True, "linger.ms": 50})
    producer.list_topics(topic, timeout=LIMIT)
    for value in values:
        producer.produce(topic, str(value), partition=partition, **record)
    assert producer.flush(LIMIT) == 0


def read(brokers, topic, partition=0):
    """Offset, timestamp, key and value of each committed record."""
    consumer, records = clients.consumer(brokers), []
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING)])
    while not (message := consumer.poll(LIMIT)).error():
        records.append((message.offset(), message.timestamp(), message.key(), message.value()))
    consumer.close()
    assert message.error().code() == KafkaError._PARTITION_EOF
    return records


def numbers(brokers, topic, partition=0):
    return [int(record[-1]) for record in read(brokers, topic, partition)]


def commit(brokers, group, topic, offset):
    brokers.weir("consumer-groups --reset-offsets --execute", "--group", group, "--topic", topic, "--to-offset", offset)


def committed(brokers, group, topic, partition=0):
    consumer = clients.consumer(brokers, {"group.id": group, "isolation.level": "read_uncommitted"})
    offset = consumer.committed([TopicPartition(topic, partition)], timeout=LIMIT)[0].offset
    consumer.close()
    return offset


def call(node, api, **values):
    with wire.Connection(node.bootstrap) as connection:
        version = 1 if api == "RestoreMetadata" else 0
        return messages.response(api, version, connection.exchange(messages.frame(api, version, values)))


def files(bucket, cluster):
    return {name: (bucket.path / name).read_bytes() for name in bucket.objects() if name.startswith(cluster.id)}


def test_an_exactly_once_copier_continues_after_all_disks_are_lost(tmp_path, start_cluster, minio_bucket):
    """The point is cut while it runs. Its offsets match its output, and in the end it has copied each record once."""
    def start_copier(cluster, step):
        return Process(tmp_path / f"copier{step}", [sys.executable, Path(__file__).with_name("copier.py"), cluster.bootstrap, step]).start()

    count, old = 30000, start_cluster(*QUICK, "min.insync.replicas=2", bucket=minio_bucket)
    for topic in ("in", "out"):
        clients.create_topic(old, topic, 3, 3)
    for partition in range(3):
        write(old, "in", range(count), partition)
    copier = start_copier(old, 10)
    copier.wait_for_output("committed\n" * 5)
    await_point(minio_bucket, old)
    burn_down(old)
    copier.kill()

    new = start_cluster(*QUICK, bucket=minio_bucket)
    new.weir("restore --yes", *(word for setting in minio_bucket.settings for word in ("--set", setting)))
    offsets = [max(committed(new, "copier", "in", partition), 0) for partition in range(3)]
    assert 0 < sum(offsets) < 3 * count
    assert [numbers(new, "out", partition) for partition in range(3)] == [list(range(offset)) for offset in offsets]
    copier = start_copier(new, 10000)
    copier.wait_until("it has copied all", lambda: all(committed(new, "copier", "in", partition) == count for partition in range(3)))
    for partition in range(3):
        until("the last marker has arrived", lambda: len(numbers(new, "out", partition)) >= count)
        assert numbers(new, "out", partition) == list(range(count))


def fill_tiered_topic(cluster, replicas):
    cluster.weir("features upgrade --feature weir.version=2 --yes")
    clients.create_topic(cluster, "tiered", 1, replicas, {"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": str(1 << 20)})
    producer = clients.producer(cluster, {"transactional.id": "t", "batch.size": 100000})
    producer.init_transactions(LIMIT)
    for end in (producer.commit_transaction, producer.commit_transaction, producer.abort_transaction):  # each spans a segment's end
        producer.begin_transaction()
        for n in range(120):
            producer.produce("tiered", str(n).ljust(10000))
        assert producer.flush(LIMIT) == 0
        end(LIMIT)
    until("only the bucket has the old segments", lambda: all(len(list(node.data.glob("tiered-0/*.log"))) == 1 for node in cluster.nodes))


def fill_compacted_topic(cluster):
    clients.create_topic(cluster, "compacted", 1, 3, {"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0",
                                                      "min.insync.replicas": "2"})
    for key in "abbbc":
        cluster.weir("produce --topic compacted --property parse.key=true", input=f"{key}\t1\n{key}\t2\n")
    until("it is compacted", lambda: len(read(cluster, "compacted")) == 4)
    cluster.weir("configs --alter --entity-type brokers --entity-default --add-config backup.generation=1")  # a new base has the gaps


@pytest.mark.needs("openssl")
def test_three_nodes_come_back_as_one_secure_node(tmp_path, start_cluster, bucket):
    """With their records, groups, schemas, settings, users and ACLs. The original's objects stay as they are, and aren't needed afterwards."""
    old = start_cluster(*QUICK, *ACLS, "log.retention.hours=-1", registry=True)
    fill_compacted_topic(old)
    fill_tiered_topic(old, 3)
    clients.create_topic(old, "jobs", 1, 3)
    write(old, "jobs", range(10), timestamp=1000)
    commit(old, "readers", "jobs", 7)
    old.weir("share-groups --reset-offsets --topic jobs --to-earliest --execute --group workers")
    old.weir("share-consume --topic jobs --group workers --max-messages 10")
    write(old, "jobs", [10], timestamp=1000)
    old.weir("configs --alter --group workers --add-config share.record.lock.duration.ms=20000,errors.deadletterqueue.topic.name=dlq.jobs")
    for user, setting in (("ann", "SCRAM-SHA-512=[password=old]"), ("admin", "SCRAM-SHA-512=[password=old]"), ("ann", "producer_byte_rate=9e9")):
        old.weir("configs --alter", "--user", user, "--add-config", setting)
    old.weir("acls --add --allow-principal User:ann --operation All --topic * --group *")
    schema_id = Registry(old.nodes[0].registry).register("s")
    records = {topic: read(old, topic) for topic in ("jobs", "compacted", "tiered")}
    await_point(bucket, old)
    burn_down(old)
    objects = files(bucket, old)

    new = Node(tmp_path / "new", [*bucket.settings, *QUICK], ["--secure"]).with_registry("https").start()
    at_end(new.stop)
    admin = ["--command-config", new.data / "client.properties"]
    new.weir("schemas list", *admin)
    plan = new.weir("restore --dry-run", *admin).stdout
    for note in ("replication factor is lowered to 1", "retention.ms=-1", "weir.version", "admin exists", "_schemas of this cluster is replaced"):
        assert note in plan
    assert "jobs" not in new.weir("topics --list", *admin).stdout
    new.weir("restore --yes", *admin)
    assert files(bucket, old) == objects
    shutil.rmtree(bucket.path / old.id)

    new.client_login = {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "ann", "sasl.password": "old",
                        "ssl.ca.location": str(new.data / "ca.pem")}
    assert {topic: read(new, topic) for topic in records} == records
    assert not (new.data / f"tiered-0/{0:020}.log").exists()
    assert committed(new, "readers", "jobs") == 7
    assert new.weir("share-consume --topic jobs --group workers --max-messages 1", *admin).stdout == "10\n"
    assert all(value in new.weir("configs --describe --group workers", *admin).stdout for value in ("=20000", "=dlq.jobs"))
    assert "producer_byte_rate" in new.weir("configs --describe --user ann", *admin).stdout
    registry = Registry(new.registry, "ann:old", new.data / "ca.pem")
    assert registry.get("/subjects/s/versions/1")[1]["id"] == schema_id
    assert registry.register("other", {"schema": '"double"'}) == schema_id + 100001
    write(new, "compacted", [3], key="d")
    until("compaction goes on", lambda: numbers(new, "compacted") == [2, 2, 2, 3])


def test_tiered_records_come_back_anywhere(start_cluster, bucket):
    """In their own cluster they stay in the bucket. A cluster without one gets them on its disks."""
    old = start_cluster(*QUICK, *ALONE, nodes=1)
    fill_tiered_topic(old, 1)
    await_point(bucket, old)
    old.weir("restore --yes --topic tiered --as copy")
    new = start_cluster(*QUICK, *ALONE, nodes=1, bucket=None)
    assert "no tiered storage" in new.weir("restore --yes --topic tiered", "--bucket", bucket.url).stdout
    assert read(old, "copy") == read(new, "tiered") == read(old, "tiered")
    assert not (old.nodes[0].data / f"copy-0/{0:020}.log").exists()


@pytest.mark.basic
@pytest.mark.tsan
def test_a_deleted_topic_comes_back(tmp_path, start_cluster, bucket):
    """With its start, its group's offset, and without its open transaction. A topic that exists isn't touched."""
    cluster = start_cluster(*QUICK)
    clients.create_topic(cluster, "t", 1, 3)
    write(cluster, "t", range(10))
    write(cluster, "t", range(10, 20))
    (tmp_path / "start.json").write_text(json.dumps({"partitions": [{"topic": "t", "partition": 0, "offset": 13}], "version": 1}))
    cluster.weir("delete-records", "--offset-json-file", tmp_path / "start.json")
    commit(cluster, "g", "t", 15)
    producer = clients.producer(cluster, {"transactional.id": "open"})
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    producer.produce("t", "-1")
    assert producer.flush(LIMIT) == 0
    write(cluster, "t", [20])
    await_point(bucket, cluster)
    cluster.weir("topics --delete --topic t")
    await_point(bucket, cluster)

    assert "--yes" in cluster.weir("restore --topic t", code=1).stderr
    point = re.search(r"Point (\d+)", cluster.weir("restore --yes --topic t").stdout)[1]
    write(cluster, "t", [21])
    assert "overwrites no topic" in cluster.weir("restore --yes --topic t", "--point", point, code=1).stderr
    assert numbers(cluster, "t") == list(range(13, 22))
    assert committed(cluster, "g", "t") == 15


def test_a_topic_that_was_created_again_hides_no_older_one(start_cluster, bucket):
    """The command names the last point of the deleted topic."""
    cluster = start_cluster(*QUICK, *ALONE, nodes=1)
    for values in ([1, 2], [3]):
        clients.create_topic(cluster, "t")
        for value in values:
            write(cluster, "t", [value])
            await_point(bucket, cluster)
        cluster.weir("topics --delete --topic t")
    older = re.search(r"--point \d+", cluster.weir("restore --yes --topic t", code=1).stderr)[0]
    cluster.weir(f"restore --yes --topic t {older}")
    assert numbers(cluster, "t") == [1, 2]


@pytest.mark.tsan
def test_a_killed_restore_continues_with_its_point(start_cluster, bucket):
    """Although the original writes newer points meanwhile. Once it has finished, it changes nothing."""
    def kill_at(step):
        with subprocess.Popen([WEIR, "restore", "--yes", "-b", new.bootstrap], stdout=subprocess.PIPE, text=True) as tool:
            any(line.startswith(step) for line in tool.stdout)
            tool.kill()

    old, new = start_cluster(*QUICK, *ALONE, nodes=1), start_cluster(*QUICK, *ALONE, nodes=1)
    for topic in ("t", "unwanted"):
        clients.create_topic(old, topic)
    write(old, "t", range(1000))
    commit(old, "g", "t", 5)
    await_point(bucket, old)
    kill_at("Creating topics")
    write(old, "t", [-1])
    await_point(bucket, old)
    for step in ("Committing", "Restoring ACLs", "Restoring records", "t is open", "Restoring quotas"):
        kill_at(step)
    new.weir("restore --yes")
    assert committed(new, "g", "t") == 5

    write(new, "t", [1000])  # with the producer id and the sequence of the first restored batch
    commit(new, "g", "t", 900)
    new.weir("topics --delete --topic unwanted")
    assert "nothing was changed" in new.weir("restore --yes").stdout
    assert (numbers(new, "t"), committed(new, "g", "t")) == (list(range(1001)), 900)
    assert "unwanted" not in clients.topics(new)


def test_a_restore_continues_no_log_that_others_have_written_to(tmp_path, start_cluster, bucket):
    """Wherever their records end. It does continue after its own batches, also after a first one that has lost deleted records."""
    def begin(name, batches):
        topic = dict(Name=name.encode(), NumPartitions=1, ReplicationFactor=1, Configs=[dict(Name=b"retention.ms", Value=b"-1")])
        created = call(node, "RestoreMetadata", Point=label, Action=1, Topics=[topic])["Topics"][0]
        partition = dict(TopicId=created["TopicId"], StartOffset=1, EndOffset=100, Records=batches)
        until("the leader has them", lambda: not messages.errors(call(node, "RestoreRecords", Partitions=[partition])))
        return f"restore --yes --topic t --as {name}"

    def batch(offset, values):
        return struct.pack(">q", offset) + wire.batch(b"".join(wire.record(i, b"%d" % n) for i, n in enumerate(values)), count=len(values))[8:]

    cluster = start_cluster(*QUICK, *ALONE, nodes=1)
    node = cluster.nodes[0]
    clients.create_topic(cluster, "t", config={"retention.ms": "-1"})
    with wire.Connection(node.bootstrap) as connection:
        for first in (0, 3, 6):
            until("it is written", lambda: wire.produce_error(connection.exchange(wire.produce("t", batch(0, range(first, first + 3)))))[0] == 0)
    (tmp_path / "start.json").write_text(json.dumps({"partitions": [{"topic": "t", "partition": 0, "offset": 1}], "version": 1}))
    cluster.weir("delete-records", "--offset-json-file", tmp_path / "start.json")
    await_point(bucket, cluster)
    cluster.weir("restore --yes --topic t --as whole")
    metadata = b"".join(log.read_bytes() for log in node.data.glob("__cluster_metadata-0/*.log"))
    label = re.search(cluster.id.encode() + rb"/[!-9;-~]+:t", metadata)[0]
    whole = max(node.data.glob("whole-0/*.log")).read_bytes()
    trimmed = whole[:12 + struct.unpack_from(">8xi", whole)[0]]

    for name, batches in (("empty", b""), ("trimmed", trimmed), ("full", whole)):
        cluster.weir(begin(name, batches))
        assert numbers(cluster, name) == list(range(1, 9))
    for count in (1, 3, 6, 10):
        name = f"used{count}"
        refusal = cluster.weir(begin(name, trimmed + batch(3, [-1] * count)), code=1).stderr
        assert f"Others have written to {name}-0" in refusal and "same command" not in refusal
        cluster.weir(f"configs --alter --topic {name} --delete-config restore.point")
        assert numbers(cluster, name) == [1, 2] + [-1] * count


def test_a_restore_opens_no_topic_that_another_tool_still_fills(start_cluster, bucket):
    """The restore of a cluster continues without a deleted topic. After its plan, `weir restore --topic` begins to bring that topic back."""
    def create(name, stage):
        topic = dict(Name=name, NumPartitions=1, ReplicationFactor=1)
        assert not messages.errors(call(new.nodes[0], "RestoreMetadata", Point=point.encode(), Stage=stage, Action=1, Topics=[topic]))

    old, new = start_cluster(*QUICK, *ALONE, nodes=1), start_cluster(*QUICK, *ALONE, nodes=1)
    for topic in ("kept", "deleted"):
        clients.create_topic(old, topic)
        write(old, topic, range(3))
    await_point(bucket, old)
    point = sorted(name for name in bucket.objects() if name.startswith(f"{old.id}/points/"))[-2]
    create(b"kept", stage=FILLING)  # as weir 0.3.0 leaves it
    on_terminal(new, "restore", before_agreeing=lambda: create(b"deleted", stage=0))
    assert numbers(new, "kept") == [0, 1, 2]
    assert "restore.point=" in new.weir("configs --describe --topic deleted").stdout
    # A protection doesn't hold for a topic that is being restored, so the command asks.
    new.weir("configs --alter --broker-defaults --add-config deletion.protection.enable=true")
    assert "deleted: an unknown number of records" in on_terminal(new, "topics delete deleted", typed="n\n", code=1)
    new.weir("restore --yes --topic deleted")
    assert numbers(new, "deleted") == [0, 1, 2]


def test_a_restore_checks_a_topic_again_that_was_replaced(tmp_path, start_cluster, bucket):
    """The restore has completed the topic t, and waits for the leader of another topic. Meanwhile t is deleted, and a second tool creates
    it again. All records of t have expired, so t is complete as soon as its log starts at offset 3."""
    def create(name):
        topic = dict(Name=name, NumPartitions=1, ReplicationFactor=1)
        created = call(running[0], "RestoreMetadata", Point=point.encode(), Stage=OPENING, Action=1, Topics=[topic])
        return new.node(created["Topics"][0]["Leaders"][0])

    old, new = start_cluster(*QUICK, *ALONE, nodes=1), start_cluster(*QUICK)
    for topic in ("t", "leaderless"):
        clients.create_topic(old, topic)
    write(old, "t", range(3))
    (tmp_path / "start.json").write_text(json.dumps({"partitions": [{"topic": "t", "partition": 0, "offset": 3}], "version": 1}))
    old.weir("delete-records", "--offset-json-file", tmp_path / "start.json")
    await_point(bucket, old)
    point = sorted(name for name in bucket.objects() if name.startswith(f"{old.id}/points/"))[-2]
    running = list(new.nodes)
    stopped = create(b"leaderless")
    stopped.stop()
    running.remove(stopped)
    leader = create(b"t")
    tool = subprocess.Popen([WEIR, "restore", "--yes", "-b", running[0].bootstrap], stdout=subprocess.DEVNULL)
    at_end(tool.kill)
    until("t is complete", (leader.data / "t-0" / f"{3:020}.log").exists)
    running[0].weir("topics --delete --topic t")
    create(b"t")
    stopped.start()
    assert tool.wait(LIMIT) == 0
    write(new, "t", [3])
    assert [record[0] for record in read(new, "t")] == [3]


def test_a_restore_does_no_harm_by_surprise(start_cluster, bucket):
    """It names a consumer that has started too early, records that would expire, and an ACL that would lock out the nodes."""
    old = start_cluster(*QUICK, *ALONE, *ACLS, "log.retention.check.interval.ms=3600000", nodes=1)
    new = start_cluster(*QUICK, *ALONE, ACLS[0], "allow.everyone.if.no.acl.found=true", nodes=1)
    clients.create_topic(old, "t")
    write(old, "t", range(3), timestamp=1000)
    commit(old, "g", "t", 2)
    for threads in (16, 32):  # no cluster takes that in one step
        old.weir(f"configs --alter --entity-type brokers --entity-default --add-config num.io.threads={threads}")
    old.weir("acls --add --allow-principal User:ann --operation Describe --cluster")
    await_point(bucket, old)
    plan = new.weir("restore --dry-run").stdout
    assert "--keep-expired: t." in plan and "might lock out" in plan

    clients.create_topic(new, "other")
    early = clients.consumer(new, {"group.id": "g"})
    early.subscribe(["other"])
    until("it has joined", lambda: early.poll(0.05) or early.assignment())
    (bucket.path / ("A" * 21 + "Q")).mkdir()  # a cluster without a point is no choice
    assert "group g has members" in new.weir("restore --dry-run").stdout
    assert "group g can't get its offsets back" in new.weir("restore --yes --keep-expired", code=1).stderr
    assert "1 topic is being restored: t." in new.weir("status", code=None).stdout
    assert "groups: 0" in new.weir("restore --dry-run --skip-groups").stdout
    early.close()
    new.weir("restore --yes")
    until("the warning has ended", lambda: "being restored" not in new.weir("status", code=None).stdout)
    assert (numbers(new, "t"), committed(new, "g", "t")) == ([0, 1, 2], 2)
    assert "retention.ms=-1" in new.weir("configs --describe --topic t").stdout
    assert "ann" not in new.weir("acls --list").stdout


def test_a_leader_takes_only_what_continues_a_closed_topic(start_cluster):
    """Repeated, early and damaged batches change nothing, clients wait, and the next leader goes on at a very high offset."""
    def send(*offsets, end=3, **batch):
        def attempt():
            result = call(clients.leader_of(cluster, "t", 0), "RestoreRecords", Partitions=[partition])["Partitions"][0]
            return result["ErrorCode"] in (0, INVALID_RECORD, POLICY_VIOLATION) and result
        records = b"".join(struct.pack(">q", start + n) + wire.batch(wire.record(0, b"%d" % n), **batch)[8:] for n in offsets)
        partition = dict(TopicId=topic["TopicId"], StartOffset=start, EndOffset=start + end, Records=records)
        return until("the leader responds", attempt, ignore=OSError)

    cluster, start = start_cluster(SEVERAL_LOOPS, bucket=None), 10 ** 12
    assert "Only `weir restore`" in cluster.weir("topics --create --topic t --config restore.point=p", code=1).stderr
    clients.create_topic(cluster, "open")
    assert "did you mean" not in cluster.weir("configs --alter --topic open --add-config restore.point=p", code=1).stderr
    topic = dict(Name=b"t", NumPartitions=1, ReplicationFactor=3, Configs=[dict(Name=b"retention.ms", Value=b"-1")])
    topic["TopicId"] = call(cluster.nodes[0], "RestoreMetadata", Point=b"p", Action=1, LeaderEpoch=7, Topics=[topic])["Topics"][0]["TopicId"]
    clients.wait_known(cluster, "t")
    assert [send(*offsets)["NextOffset"] - start for offsets in ([0], [0], [2], [0, 1])] == [1, 1, 1, 2]
    assert send(2, crc=1)["ErrorCode"] == send(2, 3)["ErrorCode"] == INVALID_RECORD
    leader = clients.leader_of(cluster, "t", 0)
    with wire.Connection(leader.bootstrap) as connection:
        assert wire.produce_error(connection.exchange(wire.produce("t", wire.batch(wire.record(0, b"x")))))[0] == NOT_LEADER
        for api, partition in (("Fetch", dict(FetchOffset=start)), ("ListOffsets", dict(Timestamp=-1))):
            request = messages.frame(api, 4, dict(ReplicaId=-1, Topics=[dict(Topic=b"t", Name=b"t", Partitions=[partition])]))
            assert NOT_LEADER in messages.errors(messages.response(api, 4, connection.exchange(request)))

    leader.kill()
    until("it is complete", lambda: send(2)["IsComplete"])
    call(clients.leader_of(cluster, "t", 0), "RestoreMetadata", Point=b"p", Action=2, Topics=[topic])
    assert [record[0] - start for record in read(cluster, "t")] == [0, 1, 2]
    assert send(3, end=4)["ErrorCode"] == POLICY_VIOLATION


def test_a_late_request_repeats_no_stage(node):
    """Nor does another point get in. AlterConfigs, which resets all that it doesn't name, opens no topic."""
    def create(name, stage, point=b"p"):
        return call(node, "RestoreMetadata", Point=point, Stage=stage, Action=1, Topics=[dict(Name=name, NumPartitions=1, ReplicationFactor=1)])

    create(b"t", 2)
    assert not messages.errors(call(node, "AlterConfigs", Resources=[dict(ResourceType=2, ResourceName=b"t")]))
    assert "restore.point=p" in node.weir("configs --describe --topic t").stdout
    assert create(b"late", 1)["Stage"] == 2
    assert create(b"other", 2, b"q")["ErrorCode"] and create(b"__consumer_offsets", 2)["ErrorCode"]
    assert set(clients.topics(node)) == {"t"}


def transact(producer, topic, *values):
    producer.begin_transaction()
    for value in values:
        producer.produce(topic, str(value))
    assert producer.flush(LIMIT) == 0


def transactional_producer(cluster, name="p"):
    producer = clients.producer(cluster, {"transactional.id": name})
    producer.init_transactions(LIMIT)
    return producer


def objects_of(bucket, cluster, folder):
    return {bucket.path / name for name in bucket.objects() if name.startswith(f"{cluster.id}/{folder}/")}


def first_batch(cluster, topic):
    """Base offset, attributes, base sequence and number of records, as on the disk."""
    return struct.unpack_from(">q13xh30xii", min((cluster.nodes[0].data / f"{topic}-0").glob("*.log")).read_bytes())


@pytest.mark.parametrize("codec, outcome", [("zstd", "commit"), ("lz4", "abort"), ("gzip", None)])
def test_a_batch_loses_only_its_deleted_records(tmp_path, start_cluster, bucket, codec, outcome):
    """It stays compressed, and a part of its transaction."""
    cluster = start_cluster(*QUICK, *ALONE, nodes=1)
    clients.create_topic(cluster, "t", config={"retention.ms": "-1"})
    producer = clients.producer(cluster, {"transactional.id": "p", "compression.type": codec, "linger.ms": 10000})
    producer.list_topics("t", timeout=LIMIT)
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    records = [(n, (TIMESTAMP_CREATE_TIME, 1000 - n), b"%d" % n, b"%0100d" % n) for n in range(10)]
    for _, (_, timestamp), key, value in records:
        producer.produce("t", value, key, timestamp=timestamp)
    assert producer.flush(LIMIT) == 0
    if outcome:
        getattr(producer, f"{outcome}_transaction")(LIMIT)
    _, attributes, _, count = first_batch(cluster, "t")
    assert attributes & 7 and count == 10
    (tmp_path / "start.json").write_text(json.dumps({"partitions": [{"topic": "t", "partition": 0, "offset": 3}], "version": 1}))
    cluster.weir("delete-records", "--offset-json-file", tmp_path / "start.json")
    await_point(bucket, cluster)

    cluster.weir("restore --yes --topic t --as copy")
    assert first_batch(cluster, "copy") == (3, attributes, 3, 7)
    write(cluster, "copy", [10])
    *restored, last = read(cluster, "copy")
    assert restored == (records[3:] if outcome == "commit" else []) and last[0] == 11


def test_a_lost_marker_commits_no_aborted_transaction(start_cluster, bucket):
    """The restore stops at the missing pack. With --skip-damaged it names the offsets, and the producer's next marker counts only for its own."""
    old, new = start_cluster(*QUICK, *ALONE, nodes=1), start_cluster(*QUICK, *ALONE, nodes=1)
    clients.create_topic(old, "t")
    write(old, "t", [0])
    producer = transactional_producer(old)
    transact(producer, "t", -1)
    await_point(bucket, old)
    before = objects_of(bucket, old, "packs")
    producer.abort_transaction(LIMIT)
    until("the marker is there", lambda: "t:0:3" in old.weir("get-offsets --topic t").stdout)
    await_point(bucket, old)
    lost = objects_of(bucket, old, "packs") - before
    transact(producer, "t", 1)
    producer.commit_transaction(LIMIT)
    commit(old, "g", "t", 1)
    await_point(bucket, old)
    burn_down(old)
    for pack in lost:
        pack.unlink()

    assert "--skip-damaged" in new.weir("restore --yes --point 0s", code=1).stderr
    point = call(new.nodes[0], "RestoreMetadata", Topics=[dict(Name=b"t")])
    call(new.nodes[0], "RestoreMetadata", Point=point["Point"], Action=4, Topics=point["Topics"])  # as if one that skips was interrupted
    assert "continues only with --skip-damaged" in new.weir("restore --yes", code=1).stderr
    assert "t-0 loses the offsets 2 to 2." in new.weir("restore --yes --skip-damaged").stdout
    assert (numbers(new, "t"), committed(new, "g", "t")) == ([0, 1], 1)


def test_a_restore_skips_only_the_offsets_that_it_names(start_cluster, bucket):
    """More and more is lost: the last tiered pack, a byte of the first one, the catalog, and the point's pages."""
    def restore(name):
        plan = new.weir("restore --yes --skip-damaged --topic tiered", "--as", name, "--cluster-id", old.id).stdout
        lost = {n for first, last in re.findall(r"tiered-0 loses the offsets (\d+) to (\d+)", plan) for n in range(int(first), int(last) + 1)}
        assert read(new, name) == [record for record in records if record[0] not in lost]
        return len(lost)

    old, new = start_cluster(*QUICK, *ALONE, "backup.interval.ms=0", nodes=1), start_cluster(*QUICK, *ALONE, nodes=1)
    new.weir("features upgrade --feature weir.version=2 --yes")
    fill_tiered_topic(old, 1)
    write(old, "tiered", [1])
    records, packs = read(old, "tiered"), sorted(objects_of(bucket, old, "packs"), key=lambda pack: pack.stat().st_mtime_ns)
    old.weir("configs --alter --entity-type brokers --entity-default --add-config backup.interval.ms=200")
    await_point(bucket, old)
    burn_down(old)

    packs[-1].write_bytes(packs[-1].read_bytes()[:-1])
    assert "too short" in new.weir("restore --yes --topic tiered --as last", "--cluster-id", old.id, code=1).stderr
    losses = [restore("last")]
    packs[0].write_bytes(packs[0].read_bytes().replace(b"    ", b"   x", 1))
    found = weir("backup", "verify", "--cluster-id", old.id, "--bucket", bucket.url, code=1)
    assert "earliest-local" in found.stderr and "remove that object" in found.stderr
    losses.append(restore("first"))
    for folder in ("catalogs", "pages"):
        shutil.rmtree(bucket.path / old.id / folder)
        losses.append(restore(folder))
    assert 0 < losses[0] <= losses[1] <= losses[2] < losses[3]


def test_damage_costs_only_the_block_that_verify_names(start_cluster, bucket):
    """The block is in the middle of a run. It has the marker of an aborted transaction, which the producer's next marker must not commit."""
    cluster = start_cluster(*QUICK, *ALONE, "backup.interval.ms=0", nodes=1)
    clients.create_topic(cluster, "t")
    producer = transactional_producer(cluster)
    write(cluster, "t", [0])
    transact(producer, "t", "-1".ljust(600000), "needle".ljust(600000))
    producer.abort_transaction(LIMIT)
    transact(producer, "t", "1".ljust(600000))
    producer.commit_transaction(LIMIT)
    write(cluster, "t", [2])
    cluster.weir("configs --alter --entity-type brokers --entity-default --add-config backup.interval.ms=200")
    await_point(bucket, cluster)
    for pack in objects_of(bucket, cluster, "packs"):
        pack.write_bytes(pack.read_bytes().replace(b"needle", b"noodle"))

    verified = weir("backup", "verify", "--dry-run", "--bucket", bucket.url, code=1)  # otherwise the cluster uploads the block again
    named = re.findall(r"t-0 lacks offsets (\d+ to \d+)", verified.stdout)
    assert "is damaged" in cluster.weir("restore --yes --topic t --as copy", code=1).stderr
    plan = cluster.weir("restore --yes --topic t --as copy --skip-damaged").stdout
    assert re.findall(r"t-0 loses the offsets (\d+ to \d+)", plan) == named == ["2 to 3"]
    assert numbers(cluster, "copy") == [0, 1, 2]


def test_a_restored_cluster_is_restored_again(start_cluster, minio_bucket):
    """Each cluster hands out the same producer ids, and a client uses a restored one. The server copies the tiered records."""
    login = [word for setting in minio_bucket.settings for word in ("--set", setting)]
    cluster = start_cluster(*QUICK, *ALONE, nodes=1, bucket=minio_bucket)
    fill_tiered_topic(cluster, 1)
    expected = numbers(cluster, "tiered")
    for n in (1, 2):
        producer = transactional_producer(cluster, "t")
        transact(producer, "tiered", n)
        producer.commit_transaction(LIMIT)
        transact(producer, "tiered", -1)
        with wire.Connection(cluster.bootstrap) as connection:
            batch = wire.batch(wire.record(0, b"0"), producer=(1 << 62, 100 * n, 0))
            assert wire.produce_error(connection.exchange(wire.produce("tiered", batch)))[0] == 0
        expected += [n, 0]
        await_point(minio_bucket, cluster)
        burn_down(cluster)
        old, cluster = cluster, start_cluster(*QUICK, *ALONE, nodes=1, bucket=minio_bucket)
        assert "Keep the old folder" in cluster.weir("restore --yes", "--cluster-id", old.id, *login).stdout
        assert numbers(cluster, "tiered") == expected
    await_point(minio_bucket, cluster)
    weir("backup", "verify", "--cluster-id", cluster.id, *login)


def test_a_registry_is_closed_before_it_is_replaced(start_cluster, bucket):
    """So a schema that it has acknowledged is never deleted."""
    old, used, new = (start_cluster(*QUICK, *ALONE, nodes=1, registry=True) for _ in range(3))
    for cluster in (old, used):
        Registry(cluster.nodes[0].registry).register("s")
    await_point(bucket, old)
    assert "_schemas exists" in used.weir("restore --yes", "--cluster-id", old.id, code=1).stderr
    new.weir("schemas list")
    new.weir("restore --yes", "--cluster-id", old.id)
    assert any(b"to be replaced" in log.read_bytes() for log in new.nodes[0].data.glob("__cluster_metadata-0/*.log"))
    assert Registry(new.nodes[0].registry).get("/subjects")[1] == ["s"]


def test_no_group_is_beyond_a_topic_that_was_left_out(start_cluster, bucket):
    """With backup.enable=false a point may have an end that the group has passed. The group must not skip the next records."""
    cluster = start_cluster(*QUICK, *ALONE, nodes=1)
    clients.create_topic(cluster, "t", 1, 1, {"backup.enable": "false"})
    write(cluster, "t", range(3))
    consumer = clients.consumer(cluster, {"group.id": "g"})
    consumer.commit(offsets=[TopicPartition("t", 0, 7)], asynchronous=False)
    consumer.close()
    await_point(bucket, cluster)
    cluster.weir("topics --delete --topic t")
    cluster.weir("restore --yes --topic t")
    write(cluster, "t", [3])
    assert [record[0] for record in read(cluster, "t")] == [committed(cluster, "g", "t")] == [3]


def test_require_empty_restores_once_and_never_into_a_cluster_in_use(tmp_path, start_cluster, bucket):
    """With the flags of the Helm chart's job, which runs at each upgrade, also after the old cluster's objects were removed."""
    old, new, used = (start_cluster(*QUICK, *ALONE, nodes=1) for _ in range(3))
    clients.create_topic(old, "t")
    write(old, "t", [1])
    old.weir("roll --before-stop 1")
    await_point(bucket, old)
    old.stop()
    command = ["restore --yes --require-empty", f"--cluster-id={old.id}", "--config", new.nodes[0].config]
    clients.create_topic(used, "other")
    assert "isn't empty: it has the topic other" in used.weir(*command, code=1).stderr
    assert used.weir("topics --list").stdout == "other\n"
    new.weir(*command)
    assert "cluster.stopping" not in new.weir("configs --describe --broker-defaults").stdout
    write(new, "t", [2])
    shutil.rmtree(bucket.path / old.id)
    assert "nothing was changed" in new.weir(*command).stdout
    assert numbers(new, "t") == [1, 2]
