"""`weir migrate take-over` without a JVM: weir writes the logs, and a quorum-state of Kafka's makes them Kafka's."""
import os

import pytest

from harness.cluster import Cluster
from harness.node import BROKER, CONTROLLER
from harness.wait import until
from migration.test_takeover import assert_weir_refuses, permit, start_weir
from real.controllers import METADATA_LOG, all_output, create_topics, wait_for_topics
from real.single_records import produce, read_values

KAFKA_STATE = '{"leaderId":3,"leaderEpoch":1,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}'


def give_to_kafka(node):
    node.kill()
    (node.data / METADATA_LOG / "quorum-state").write_text(KAFKA_STATE)


def test_a_broker_stays_unfenced_while_two_voters_take_over_without_a_silent_one(tmp_path):
    cluster = Cluster(tmp_path, [CONTROLLER] * 3 + [BROKER]).start()
    first, second, silent, broker = cluster.nodes
    create_topics(broker, "before")
    cluster.wait_voters_caught_up()
    silent.pause()
    for node in first, second:
        give_to_kafka(node)
    assert_weir_refuses(first)
    assert "node ids" in permit(first, "--without", "three", code=1).stderr
    for node in first, second:
        start_weir(node, "--without", silent.id)
    first.wait_ready()
    silent.resume()
    create_topics(broker, "after")
    wait_for_topics([broker], ["before", "after"])
    cluster.wait_voters_caught_up()
    assert " fenced" not in all_output(cluster.nodes)
    cluster.stop()


def test_a_broker_that_misses_a_deletion_and_the_takeover_never_serves_the_old_records(tmp_path):
    """The topic can't be undeleted, so the snapshot doesn't prove the deletion, and the broker keeps the records in a stray directory."""
    cluster = Cluster(tmp_path, [CONTROLLER, BROKER, BROKER], ["deleted.topic.retention.ms=0"]).start()
    controller, absent, other = cluster.nodes
    for topic in "kept", "deleted":
        absent.weir(f"topics --create --topic {topic} --replica-assignment {absent.id}")
        until("the broker leads", lambda: produce(absent, topic, b"old")[0] == 0)
    absent.stop()
    other.weir("topics --delete --topic deleted")
    give_to_kafka(controller)
    start_weir(controller).wait_ready()
    absent.start().weir(f"topics --create --topic deleted --replica-assignment {absent.id}")
    until("the broker leads", lambda: produce(absent, "deleted", b"new")[0] == 0)
    assert read_values(absent, "deleted") == [b"new"] and read_values(absent, "kept") == [b"old"]
    until("the old directory is set aside", lambda: list(absent.data.glob("deleted-0.*-stray")))
    cluster.stop()


@pytest.mark.no_sanitizer  # the leak check needs to trace the process, which it can't after a change of user
def test_the_files_keep_the_owner_of_the_metadata_log(tmp_path):
    node, = Cluster(tmp_path, [CONTROLLER]).start().nodes
    give_to_kafka(node)
    owner = os.geteuid() or 12345
    node.data.chmod(0o777)  # like a mount point that belongs to root
    for path in node.data.rglob("*"):
        os.chown(path, owner, -1)
    assert "weir may take over" in permit(node, "--set", "log.dirs=/proc/self/cwd", cwd=node.data).stdout
    assert {path.stat().st_uid for path in node.data.rglob("*")} == {owner}
