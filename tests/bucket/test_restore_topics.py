"""`weir restore` takes each topic by itself: their order, their failures, and several commands at once."""
import base64
import json
import re
import subprocess

import pytest
from confluent_kafka import TopicPartition

from bucket.buckets import WatchedBucket, await_point
from bucket.test_commands import restart_without_bucket
from bucket.test_restore import ACLS, ALONE, QUICK, burn_down, commit, committed, numbers, objects_of, read, write
from harness import clients, wire
from harness.cleanup import at_end
from harness.disks import Tmpfs
from harness.node import WEIR, Node
from harness.wait import LIMIT, until
from real import messages
from schemas.connections import Client as Registry
from tools.support import on_terminal, run_printed_command


def fill(cluster, *topics):
    for topic in topics:
        clients.create_topic(cluster, topic)
        write(cluster, topic, range(3))


def commit_anywhere(cluster, group, topic, offset):
    """Also beyond the topic's end."""
    consumer = clients.consumer(cluster, {"group.id": group})
    consumer.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)
    consumer.close()


def closed_topics(cluster):
    return set(re.findall(r"topic (\S+) are:\n(?: .*\n)*? +restore.point=", cluster.weir("configs --describe --entity-type topics").stdout))


def opened_topics(output):
    return re.findall(r"(?m)^(\S+) is open", output)


def test_topics_open_one_by_one_and_quotas_come_last(start_cluster, bucket):
    """Schemas, offsets and ACLs are there when the first topic opens. A repeated command undoes nothing that has happened since.
    A topic that is given up no longer keeps the restore from ending."""
    old, new = (start_cluster(*QUICK, *ALONE, *ACLS, nodes=1, registry=True) for _ in range(2))
    fill(old, "plain", "urgent", "logs-1", "logs-2")
    Registry(old.nodes[0].registry).register("s")
    commit(old, "g", "urgent", 1)
    old.weir("acls --add --allow-principal User:ann --operation Read --topic urgent")
    old.weir("configs --alter --user ann --add-config producer_byte_rate=9e9")
    await_point(bucket, old)
    burn_down(old)

    assert "--first urgnet" in new.weir("restore --yes --first urgnet", code=1).stderr
    output = new.weir("restore --yes --first urgent --exclude logs-.*").stdout
    assert opened_topics(output) == ["_schemas", "urgent", "plain"] and "still closed: logs-1, logs-2" in output
    assert closed_topics(new) == {"logs-1", "logs-2"}
    assert committed(new, "g", "urgent") == 1 and "ann" in new.weir("acls --list").stdout

    write(new, "urgent", [3])
    commit(new, "g", "urgent", 4)
    new.weir("acls --remove --force --allow-principal User:ann --operation Read --topic urgent")
    assert opened_topics(new.weir("restore --yes --include logs-1").stdout) == ["logs-1"]
    assert "producer_byte_rate" not in new.weir("configs --describe --user ann").stdout
    new.weir("topics --delete --topic logs-2")
    assert "The restore is finished" in new.weir("restore --yes").stdout
    assert "producer_byte_rate" in new.weir("configs --describe --user ann").stdout
    assert (numbers(new, "urgent"), committed(new, "g", "urgent"), numbers(new, "logs-1")) == ([0, 1, 2, 3], 4, [0, 1, 2])
    assert "ann" not in new.weir("acls --list").stdout


def test_a_command_takes_the_point_of_one_that_has_begun_first(start_cluster, bucket):
    """The first command has planned with an older point, and waits for its operator. It shows its new plan, and ends the restore."""
    def run_other_command():
        if not others:
            write(old, "a", [3])
            await_point(bucket, old)
            others.append(new.weir("restore --yes --include b").stdout)

    old, new, others = start_cluster(*QUICK, *ALONE, nodes=1), start_cluster(*QUICK, *ALONE, nodes=1), []
    fill(old, "a", "b")
    await_point(bucket, old)
    shown = on_terminal(new, "restore --include a", before_agreeing=run_other_command)
    first, second = re.findall(r"Point (\d+) of", shown)
    assert first != second and f"Point {second} of" in others[0] and "The restore is finished" in shown
    assert (numbers(new, "a"), numbers(new, "b")) == ([0, 1, 2, 3], [0, 1, 2])


def test_commands_may_start_at_the_same_moment(start_cluster, bucket):
    """They all replace the empty registry and create the topics."""
    old = start_cluster(*QUICK, *ALONE, nodes=1, registry=True)
    new = start_cluster(*QUICK, *ALONE, nodes=1, registry=True)
    fill(old, *"abc")
    Registry(old.nodes[0].registry).register("s")
    await_point(bucket, old)
    new.weir("schemas list")
    commands = [subprocess.Popen([WEIR, "restore", "--yes", "--include", topic, "-b", new.bootstrap], stdout=subprocess.PIPE, text=True)
                for topic in "abc"]
    for command in commands:
        at_end(command.kill)
    outputs = [command.communicate(timeout=LIMIT)[0] for command in commands]
    assert [command.returncode for command in commands] == [0, 0, 0]
    assert any("The restore is finished" in output for output in outputs)
    assert [numbers(new, topic) for topic in "abc"] == [[0, 1, 2]] * 3
    assert Registry(new.nodes[0].registry).get("/subjects")[1] == ["s"]


def test_a_topic_that_fails_stops_no_other(start_cluster, bucket):
    """One lacks an object, one has a damaged byte in the pack that it shares with the intact topic, and one's name is taken."""
    old, new = start_cluster(*QUICK, *ALONE, "backup.interval.ms=0", nodes=1), start_cluster(*QUICK, *ALONE, nodes=1)
    fill(old, "intact", "taken", "damaged", "lost")
    write(old, "damaged", ["needle"])
    commit(old, "g", "taken", 2)
    old.weir("configs --alter --entity-type brokers --entity-default --add-config backup.interval.ms=200")
    await_point(bucket, old)
    shared = objects_of(bucket, old, "packs")
    write(old, "lost", [3])
    await_point(bucket, old)
    burn_down(old)
    for pack in objects_of(bucket, old, "packs") - shared:
        pack.unlink()
    for pack in shared:
        pack.write_bytes(pack.read_bytes().replace(b"needle", b"noodle"))
    clients.create_topic(new, "taken")

    assert "newest point that has all its objects" in new.weir("restore --dry-run --exclude taken").stdout
    assert "all its objects" not in new.weir("restore --dry-run --exclude taken lost").stdout
    plan = new.weir("restore --dry-run --point 0s", code=1).stdout
    assert re.findall(r"The topic (\S+) will fail", plan) == ["lost", "taken"]
    result = new.weir("restore --yes --point 0s", code=1)
    assert re.findall(r"(?m)^ +(\S+): ", result.stderr) == ["damaged", "lost", "taken"] and "--skip-damaged" in result.stderr
    assert numbers(new, "intact") == [0, 1, 2] and closed_topics(new) == {"damaged", "lost"}
    assert committed(new, "g", "taken") < 0

    result = new.weir("restore --yes --skip-damaged --json", code=1)
    assert re.findall(r"(?m)^ +(\S+): ", result.stderr) == ["taken"]
    assert json.loads(result.stdout.splitlines()[-1])["closedTopics"] == 0 and numbers(new, "lost") == [0, 1, 2]


def test_the_plan_goes_back_only_if_that_gains_records(start_cluster, bucket):
    """All records of one topic are lost, as after `weir bucket free`. The whole points lack that topic, or have it empty."""
    old, new = start_cluster(*QUICK, *ALONE, nodes=1), start_cluster(*QUICK, *ALONE, nodes=1)
    fill(old, "orders")
    await_point(bucket, old)
    clients.create_topic(old, "clicks")
    await_point(bucket, old)
    before = objects_of(bucket, old, "packs")
    write(old, "clicks", [0])
    await_point(bucket, old)
    lost = objects_of(bucket, old, "packs") - before
    write(old, "orders", [3])
    await_point(bucket, old)
    burn_down(old)
    for pack in lost:
        pack.unlink()

    assert "clicks-0 needs" in new.weir("restore --yes --topic clicks", "--cluster-id", old.id, code=1).stderr
    assert "clicks-0 needs" in new.weir("restore --yes", code=1).stderr
    assert numbers(new, "orders") == [0, 1, 2, 3]


def test_a_tiered_topic_that_fails_leaves_the_others_their_own_records(start_cluster, bucket):
    """The topics are copied together, in the order of their ids. The first one's packs are cut off."""
    def topic_id(topic):
        return base64.urlsafe_b64decode(re.search(r"TopicId: (\S+)", old.weir(f"topics --describe --topic {topic}").stdout)[1] + "==")

    old, new = start_cluster(*QUICK, *ALONE, nodes=1), start_cluster(*QUICK, *ALONE, nodes=1)
    old.weir("features upgrade --feature weir.version=2 --yes")
    for topic in "abc":
        clients.create_topic(old, topic, config={"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": str(1 << 20)})
        for _ in range(2):
            write(old, topic, [topic * 600000])
    until("the first segments are tiered", lambda: not any((old.nodes[0].data / f"{topic}-0/{0:020}.log").exists() for topic in "abc"))
    await_point(bucket, old)
    failing, *others = sorted("abc", key=topic_id)
    records = [read(old, topic) for topic in others]
    burn_down(old)
    for pack in objects_of(bucket, old, "packs"):
        if {topic for topic in "abc" if topic.encode() * 100 in pack.read_bytes()} == {failing}:
            pack.write_bytes(pack.read_bytes()[:-100])

    assert opened_topics(new.weir("restore --yes", code=1).stdout) == others
    assert [read(new, topic) for topic in others] == records


def test_a_command_that_ends_the_restore_names_a_taken_name_that_it_has_not_chosen(start_cluster, bucket):
    """The command for that topic comes too late, and only learns that the restore has ended."""
    old, new = start_cluster(*QUICK, *ALONE, nodes=1), start_cluster(*QUICK, *ALONE, nodes=1)
    fill(old, "taken", "other")
    await_point(bucket, old)
    clients.create_topic(new, "taken")
    output = new.weir("restore --yes --include other").stdout
    assert "The restore is finished" in output and "stay closed" not in output
    assert re.search(r"aren't restored, because .*: taken\.", output)


def test_a_name_that_is_freed_after_the_plan_gets_the_old_settings(start_cluster, bucket):
    """The plan has said that the topic will fail. The next command fills it."""
    old, new = start_cluster(*QUICK, *ALONE, nodes=1), start_cluster(*QUICK, *ALONE, nodes=1)
    fill(old, "taken", "other")
    old.weir("configs --alter --topic taken --add-config retention.ms=-1")
    await_point(bucket, old)
    clients.create_topic(new, "taken")
    on_terminal(new, "restore", before_agreeing=lambda: new.weir("topics --delete --topic taken"), code=1)
    assert opened_topics(new.weir("restore --yes").stdout) == ["taken"]
    assert "retention.ms=-1" in new.weir("configs --describe --topic taken").stdout


def test_what_was_stored_is_loaded(start_cluster, bucket):
    """The new cluster would refuse a request for these settings, and for this batch. A group is beyond the end of its topic."""
    old = start_cluster(*QUICK, *ALONE, "message.max.bytes=100000", nodes=1)
    new = start_cluster(*QUICK, *ALONE, "message.max.bytes=1000", "log.retention.hours=48",
                        "group.consumer.max.session.timeout.ms=50000", nodes=1)
    old.weir("features upgrade --feature weir.version=2 --yes")
    clients.create_topic(old, "t", config={"remote.storage.enable": "true", "local.retention.ms": "259200000"})
    write(old, "t", ["1".ljust(5000)])
    old.weir("configs --alter --group g --add-config consumer.session.timeout.ms=60000")
    commit_anywhere(old, "g", "t", 7)
    old.weir("configs --alter --entity-type brokers --entity-default --add-config log.retention.ms=172800000")
    await_point(bucket, old)
    new.weir("restore --yes")
    assert (numbers(new, "t"), committed(new, "g", "t")) == ([1], 1)
    assert "local.retention.ms=259200000" in new.weir("configs --describe --topic t").stdout
    assert "=60000" in new.weir("configs --describe --group g").stdout


@pytest.mark.needs("openssl")
def test_the_user_who_restores_keeps_the_rights_to_finish(tmp_path, start_cluster, bucket):
    """That user is no super user, and lacks ClusterAction. The old cluster has denied the user everything."""
    old = start_cluster(*QUICK, *ALONE, *ACLS, nodes=1)
    fill(old, "t")
    commit(old, "g", "t", 1)
    old.weir("acls --add --deny-principal User:bob --operation All --cluster --topic * --group *")
    old.weir("configs --alter --user ann --add-config producer_byte_rate=9e9")
    await_point(bucket, old)
    new = Node(tmp_path / "new", [*bucket.settings, *QUICK], ["--secure"]).start()
    at_end(new.stop)
    admin, bob = new.data / "client.properties", tmp_path / "bob.properties"
    bob.write_text(re.sub(r'username=".*" password=".*"', 'username="bob" password="b"', admin.read_text()))
    for command in ("configs --alter --user bob --add-config SCRAM-SHA-512=[password=b]",
                    "acls --add --allow-principal User:bob --operation Alter --operation AlterConfigs --operation DescribeConfigs --cluster",
                    "acls --add --allow-principal User:bob --operation Read --topic * --group *"):
        new.weir(command, "--command-config", admin)
    assert "might lock out" in new.weir("restore --yes --exclude t", "--command-config", bob).stdout
    assert "t is open.\nRestoring quotas\nThe restore is finished" in new.weir("restore --yes", "--command-config", bob).stdout


@pytest.mark.root
def test_the_plan_refuses_records_that_cannot_fit(tmp_path, start_cluster, bucket):
    """Nothing is created then. The other topics fit."""
    old = start_cluster(*QUICK, *ALONE, nodes=1)
    fill(old, "small", "large")
    write(old, "large", ["0" * 500000] * 26)
    await_point(bucket, old)
    with Tmpfs(tmp_path / "disk", 12) as disk:
        new = Node(tmp_path / "new", [*bucket.settings, *QUICK, *ALONE, f"log.dirs={disk.path}/data", f"metadata.log.dir={tmp_path}/metadata"]).start()
        at_end(new.stop)
        assert "The replicas need 13 MB" in new.weir("restore --yes", code=1).stderr
        assert not clients.topics(new)
        assert opened_topics(new.weir("restore --yes --exclude large").stdout) == ["small"]


def test_a_partition_without_a_leader_sets_no_other_topic_back(start_cluster, bucket):
    """A commit waits for ever for that partition. The group has passed the end that the point has for it."""
    old, new = start_cluster(*QUICK), start_cluster(*QUICK, *ALONE, nodes=1)
    clients.create_topic(old, "stale")
    clients.create_topic(old, "fresh", 1, 3)
    write(old, "stale", range(3))
    commit(old, "g", "stale", 1)
    producer = clients.producer(old, {"transactional.id": "careless"})
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    producer.produce("stale", "3")
    producer.produce("fresh", "0")
    assert producer.flush(LIMIT) == 0
    await_point(bucket, old)
    clients.leader_of(old, "stale", 0).stop()
    producer.commit_transaction(LIMIT)
    write(old, "fresh", [1])
    commit_anywhere(old, "g", "stale", 7)
    await_point(bucket, old)
    burn_down(old)

    output = " ".join(new.weir("restore --yes", "--cluster-id", old.id).stdout.split())
    assert "are older in this point, because partitions had no leader or too few in-sync replicas: stale (partition 0)." in output
    assert "A transaction that wrote to one of those partitions may lack its records there" in output
    assert (numbers(new, "fresh"), numbers(new, "stale")) == ([0, 1], [0, 1, 2])
    assert committed(new, "g", "stale") in (4, 5)  # the end, before or after the marker that aborts the open transaction


def test_a_new_leader_that_lacks_in_sync_replicas_sets_no_other_topic_back(start_cluster, bucket):
    """The leader has a record that can't commit, so after a restart it never learns its high watermark."""
    cluster = start_cluster(*QUICK)
    clients.create_topic(cluster, "stale", assignment=[[2, 3]], config={"min.insync.replicas": 2})
    clients.create_topic(cluster, "fresh", assignment=[[1]])
    write(cluster, "stale", range(3))
    await_point(bucket, cluster)
    cluster.node(3).stop()
    producer = clients.producer(cluster.node(2), {"acks": 1, "enable.idempotence": False})
    producer.produce("stale", "3")
    assert producer.flush(LIMIT) == 0
    cluster.node(2).stop()
    cluster.node(2).start()
    until("a leader of stale-0", lambda: clients.leader_of(cluster, "stale", 0) is cluster.node(2))
    write(cluster.node(1), "fresh", range(2))
    await_point(bucket, cluster)
    assert "stale (partition 0)" in " ".join(cluster.node(1).weir("restore --dry-run --topic stale --as old").stdout.split())
    cluster.node(1).weir("restore --yes --topic fresh --as copy")
    assert numbers(cluster.node(1), "copy") == [0, 1]


def test_a_commit_that_lacks_in_sync_replicas_sets_no_other_topic_back(start_cluster, bucket):
    """Two topics fall below min.insync.replicas. Only the one that lacks the commit's marker is older."""
    old, new = start_cluster(*QUICK), start_cluster(*QUICK, *ALONE, nodes=1)
    for topic in "stale", "idle":
        clients.create_topic(old, topic, assignment=[[2, 3]], config={"min.insync.replicas": 2})
    clients.create_topic(old, "fresh", 1, 3)
    write(old, "idle", range(3))
    write(old, "stale", range(3))
    producer = clients.producer(old, {"transactional.id": "careless"})
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    producer.produce("stale", "3")
    producer.produce("fresh", "0")
    assert producer.flush(LIMIT) == 0
    await_point(bucket, old)
    old.node(3).stop()
    producer.commit_transaction(LIMIT)
    write(old, "fresh", [1])
    await_point(bucket, old)
    burn_down(old)

    output = " ".join(new.weir("restore --yes", "--cluster-id", old.id).stdout.split())
    assert "too few in-sync replicas: stale (partition 0)." in output
    assert "A transaction that wrote to one of those partitions may lack its records there" in output
    assert [numbers(new, topic) for topic in ("fresh", "stale", "idle")] == [[0, 1], [0, 1, 2], [0, 1, 2]]


def test_the_plan_names_the_point_that_has_what_a_stale_partition_lacks(start_cluster, bucket):
    """A new generation uploads everything again, which a partition without a leader can't."""
    cluster = start_cluster(*QUICK)
    clients.create_topic(cluster, "stale", assignment=[[3]])
    write(cluster, "stale", range(3))
    await_point(bucket, cluster)
    cluster.node(3).stop()
    cluster.node(1).weir("configs --alter --broker-defaults --add-config backup.generation=1")
    await_point(bucket, cluster)
    plan = cluster.node(1).weir("restore --dry-run --topic stale --as copy").stdout
    point = re.search(r"has records of stale-0 that this point lacks. `--topic stale --point (\d+)`", plan)[1]
    cluster.node(1).weir("restore --yes --topic stale --as copy", "--point", point)
    assert numbers(cluster.node(1), "copy") == [0, 1, 2]


def test_the_plan_names_the_point_that_has_an_undeleted_topic_that_is_empty_now(start_cluster, bucket):
    """The topic has a new id, and loses its leader before anything is uploaded under that id."""
    cluster = start_cluster(*QUICK)
    node = cluster.node(1)
    clients.create_topic(cluster, "back", assignment=[[3]])
    write(cluster, "back", range(3))
    await_point(bucket, cluster)
    node.weir("configs --alter --broker-defaults --add-config backup.interval.ms=3600000")
    node.weir("topics delete back")
    node.weir("topics undelete back")
    cluster.node(3).stop()
    node.weir("configs --alter --broker-defaults --delete-config backup.interval.ms")
    await_point(bucket, cluster)
    newest = re.search(r"Point (\d+) is nearly complete: ", node.weir("backup verify").stdout)[1]
    plan = node.weir("restore --dry-run --topic back --as copy", "--point", newest).stdout
    assert "are empty in this point, and come back without records: back-0." in plan
    point = re.search(r"before it was undeleted or created again. `--topic back --point (\d+)`", plan)[1]
    node.weir("restore --yes --topic back --as copy", "--point", point)
    assert numbers(node, "copy") == [0, 1, 2]


def test_a_partial_point_is_restored_only_by_its_number(start_cluster, bucket):
    """One partition's leader has no bucket. The group has passed the end that the partial point has for that partition."""
    def plan_for(*words):
        return new.weir("restore --dry-run", "--cluster-id", old.id, *words).stdout

    old, new = start_cluster(*QUICK, *ALONE, "offsets.topic.num.partitions=1"), start_cluster(*QUICK, *ALONE, nodes=1)
    clients.create_topic(old, "first")
    commit_anywhere(old, "g", "first", 0)
    healthy = clients.leader_of(old, "__consumer_offsets", 0)
    failing = next(node for node in old.nodes if node is not healthy)
    clients.create_topic(old, "stale", assignment=[[failing.id]])
    clients.create_topic(old, "fresh", assignment=[[healthy.id]])
    write(old, "stale", range(3))
    await_point(bucket, old)
    restart_without_bucket(failing)
    write(old, "fresh", [1])
    commit_anywhere(old, "g", "stale", 7)
    await_point(bucket, old)
    burn_down(old)

    newest = re.search(r"are partial: .* `--point (\d+)`", plan_for())[1]
    assert "This point is partial" not in plan_for() + plan_for("--point", "0s")
    output = new.weir("restore --yes", "--cluster-id", old.id, "--point", newest).stdout
    assert "part of a transaction" in output and re.search(r"stale, .*: .*stale-0", output)
    assert (numbers(new, "fresh"), numbers(new, "stale"), committed(new, "g", "stale")) == ([1], [0, 1, 2], 3)


def test_an_offset_comes_back_without_metadata_that_is_now_too_long(start_cluster, bucket):
    old = start_cluster(*QUICK, *ALONE, "offset.metadata.max.bytes=9000", nodes=1)
    fill(old, "t")
    commit(old, "g", "t", 1)
    partition = dict(PartitionIndex=0, CommittedOffset=2, CommittedMetadata=b"x" * 9000)
    with wire.Connection(old.nodes[0].bootstrap) as connection:
        request = messages.frame("OffsetCommit", 8, dict(GroupId=b"g", GenerationIdOrMemberEpoch=-1, Topics=[dict(Name=b"t", Partitions=[partition])]))
        assert not messages.errors(messages.response("OffsetCommit", 8, connection.exchange(request)))
    await_point(bucket, old)
    new = start_cluster(*QUICK, *ALONE, nodes=1)
    assert "without their metadata" in " ".join(new.weir("restore --yes").stdout.split())
    assert committed(new, "g", "t") == 2


def output_of(cluster, command, code=0):
    """Both streams, as one line."""
    result = cluster.weir(command, code=code)
    return " ".join((result.stdout + result.stderr).split())


def start_pair(start_cluster, bucket, *topics):
    """Returns a cluster whose newest point has the topics, and an empty one."""
    old, new = start_cluster(*QUICK, *ALONE, nodes=1), start_cluster(*QUICK, *ALONE, nodes=1)
    fill(old, *topics)
    await_point(bucket, old)
    return old, new


def remove_point(bucket, cluster, output):
    """The point that the output of a restore names."""
    number = int(re.search(r"[Pp]oint (\d+) of", output)[1])
    next((bucket.path / cluster.id / "points").glob(f"{number:010}-*")).unlink()


def test_a_finished_restore_names_the_topics_that_the_cluster_lacks(start_cluster, bucket):
    """The command that it gives brings the topic back. Without the point, it says that it doesn't know."""
    old, new = start_pair(start_cluster, bucket, "taken", "other")
    clients.create_topic(new, "taken")
    new.weir("restore --yes", code=1)
    assert "in place of these topics of the point: taken." in output_of(new, "restore --yes")
    new.weir("topics --delete --topic taken")
    output = output_of(new, "restore --yes")
    assert "lacks these topics of the point: taken." in output and "--delete-config restore.progress" in output
    new.weir(re.search(r"`weir (restore --topic .*?)`", output)[1], "--yes")
    assert numbers(new, "taken") == [0, 1, 2] and "topics of the point" not in output_of(new, "restore --yes")
    remove_point(bucket, old, output)
    assert "is unknown" in output_of(new, "restore --yes")


def test_a_restore_whose_point_has_expired_keeps_its_open_topics(start_cluster, bucket):
    """The same command and one for another point give the same way out, and that way works."""
    old, new = start_pair(start_cluster, bucket, "open", "closed")
    remove_point(bucket, old, output_of(new, "restore --yes --exclude closed"))
    await_point(bucket, old)
    assert "delete only the closed topics" in output_of(new, "restore --yes --point 1", code=1)
    output = output_of(new, "restore --yes", code=1)
    assert "has expired" in output and "delete only the closed topics" in output
    new.weir("topics --delete --topic closed")
    new.weir(re.search(r"`weir (configs .*?)`", output)[1])
    assert "isn't finished" not in output_of(new, f"restore --yes --topic closed --cluster-id {old.id}")
    assert numbers(new, "open") == numbers(new, "closed") == [0, 1, 2]


def test_a_point_from_during_a_restore_names_the_point_with_the_closed_topics(start_cluster, bucket):
    """A command for the whole of that point then advises no deletion of topics."""
    old, middle = start_pair(start_cluster, bucket, "open", "closed")
    new = start_cluster(*QUICK, *ALONE, nodes=1)
    await_point(bucket, middle)  # a complete one, whose plan mentions the partial ones
    middle.weir(f"restore --yes --exclude closed --cluster-id {old.id}")
    await_point(bucket, middle)
    burn_down(middle)
    partial = re.search(r"`--point (\d+)`", output_of(new, f"restore --dry-run --cluster-id {middle.id}"))[1]
    output = output_of(new, f"restore --yes --cluster-id {middle.id} --point {partial}")
    assert f"of cluster {old.id}. Only that point has the topics that were still closed" in output
    refusal = output_of(new, f"restore --yes --cluster-id {old.id}", code=1)
    assert "has finished" in refusal and "--topic" in refusal and "delete " not in refusal
    new.weir(re.search(r"`weir (restore --topic .*?)`", output)[1].replace("NAME", "closed"), "--yes")
    assert numbers(new, "open") == numbers(new, "closed") == [0, 1, 2]


def test_a_full_bucket_fails_only_the_tiered_topic(start_cluster):
    """The bucket is full from the start, then has room for nothing but small objects, and at last for all."""
    def restore_with_room(room, topic, code):
        bucket.before = lambda request: int(request.headers.get("Content-Length", 0)) > room and (507, "InsufficientStorage")
        return output_of(new, f"restore --yes --include tiered {topic} {' '.join(bucket.flags)}", code)

    bucket = WatchedBucket()
    old, new = (start_cluster(*QUICK, *ALONE, nodes=1, bucket=bucket) for _ in range(2))
    old.weir("features upgrade --feature weir.version=2 --yes")
    fill(old, "a", "b", "c")
    clients.create_topic(old, "tiered", config={"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": str(1 << 20)})
    for value in "12":
        write(old, "tiered", [value.ljust(600000)])
    until("the first segment is tiered", lambda: not (old.nodes[0].data / f"tiered-0/{0:020}.log").exists())
    await_point(bucket, old)
    burn_down(old)
    for room, topic in ((0, "a"), (100000, "b")):
        output = restore_with_room(room, topic, code=1)
        assert "a second time" in output and f"{topic} is open" in output and "tiered: This cluster's bucket is full" in output
    restore_with_room(1 << 30, "c", code=0)
    assert numbers(new, "tiered") == [1, 2]


def test_a_group_with_members_can_get_its_offsets_afterwards(start_cluster, bucket):
    """The restore prints the offsets, and the command that sets them."""
    cluster = start_cluster(*QUICK, *ALONE, nodes=1)
    fill(cluster, "t", "other")
    commit(cluster, "g", "t", 2)
    await_point(bucket, cluster)
    member = clients.consumer(cluster, {"group.id": "g"})
    member.subscribe(["other"])
    until("it has joined", lambda: member.poll(0.05) or member.assignment())
    cluster.weir("topics --delete --topic t")
    output = output_of(cluster, "restore --yes --topic t")
    member.close()
    run_printed_command(output)
    assert committed(cluster, "g", "t") == 2
