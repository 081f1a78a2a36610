"""Controllers and brokers in separate processes. The brokers copy the metadata log as observers."""
import collections
import re
import shutil

import pytest

from harness import clients
from harness.cluster import Cluster
from harness.load import PARTITIONS, Load, end_and_check
from harness.node import BROKER, CONTROLLER
from harness.wait import until
from real.controllers import (FREQUENT_SNAPSHOTS, METADATA_LOG, create_topics, current_quorum, first_number, segments, snapshots,
                              topic_names, wait_for_equal_logs, wait_for_topics)


def start_cluster(directory, controllers, settings=()):
    return Cluster(directory, [CONTROLLER] * controllers + [BROKER] * 2, settings).start()


def check_records_pass(cluster, topic):
    """Records that a client of one broker produces reach a client of the other."""
    wait_for_topics(cluster.brokers, [topic])
    load = Load(cluster.brokers[0], topic, idempotent=False).start()  # a producer id would need the controller
    load.wait_acked()
    end_and_check(cluster.brokers[1], load)


@pytest.mark.basic
def test_one_controller_and_two_brokers(tmp_path):
    """Both brokers create topics and lead partitions. All three nodes have the same metadata log, byte for byte."""
    cluster = start_cluster(tmp_path, 1)
    for broker, topic in zip(cluster.brokers, "ab"):
        clients.create_topic(broker, topic, PARTITIONS)
    wait_for_topics(cluster.brokers, "ab")
    assert {p.leader for p in clients.partitions(cluster, "a").values()} == {broker.id for broker in cluster.brokers}
    check_records_pass(cluster, "a")
    wait_for_equal_logs(cluster)
    cluster.stop()


def test_killed_broker_starts_from_its_own_copy(tmp_path):
    """A killed broker restarts from its own copy of the metadata log, and fetches only the changes that it has missed."""
    cluster = start_cluster(tmp_path, 1)
    survivor, victim = cluster.brokers
    clients.create_topic(survivor, "before", PARTITIONS)
    wait_for_equal_logs(cluster)
    victim.kill()
    until("the killed broker is fenced", lambda: clients.broker_ids(survivor) == {survivor.id})
    clients.create_topic(survivor, "meanwhile", PARTITIONS)
    victim.start()
    assert int(re.search(r"loaded the log up to offset (\d+)", victim.output())[1]) > 10
    assert topic_names(victim) >= {"before", "meanwhile"}
    check_records_pass(cluster, "before")
    wait_for_equal_logs(cluster)
    cluster.stop()


def test_brokers_work_without_the_controller(tmp_path):
    """Brokers serve clients while the only controller is down, and fetch metadata from it again when it is back. They can also shut down
    while it is down."""
    cluster = start_cluster(tmp_path, 1)
    controller, first, second = cluster.nodes
    clients.create_topic(first, "before", PARTITIONS)
    wait_for_topics(cluster.brokers, ["before"])
    controller.kill()
    check_records_pass(cluster, "before")
    controller.start()
    clients.create_topic(second, "after", PARTITIONS)
    check_records_pass(cluster, "after")
    wait_for_equal_logs(cluster)
    controller.stop()
    cluster.stop()


def test_broker_waits_for_a_controller(tmp_path):
    """A broker that finds no controller logs that, and can be stopped."""
    broker, = Cluster(tmp_path, [CONTROLLER, BROKER]).brokers
    broker.start(wait=False).wait_for_output("can't fetch the metadata log")
    broker.stop()


@pytest.mark.tsan
def test_brokers_follow_each_new_active_controller(tmp_path):
    """The active one of three controllers is killed again and again. Topics can still be created, and all nodes end up with the same
    metadata log."""
    cluster = start_cluster(tmp_path, 3)
    for n in range(3):
        broker = cluster.brokers[n % 2]
        clients.create_topic(broker, f"before-{n}", PARTITIONS)
        leader = cluster.active_controller()
        leader.kill()
        clients.create_topic(broker, f"after-{n}", PARTITIONS)
        leader.start()
    wait_for_topics(cluster.brokers, [f"{when}-{n}" for when in ("before", "after") for n in range(3)])
    check_records_pass(cluster, "after-2")
    wait_for_equal_logs(cluster)
    cluster.stop()


@pytest.mark.tsan
def test_broker_fetches_what_it_lacks(tmp_path):
    """A broker that was down fetches the metadata log. A broker that has lost its copy also fetches a snapshot."""
    cluster = start_cluster(tmp_path, 1, FREQUENT_SNAPSHOTS)
    controller, other, broker = cluster.nodes
    topics = {f"t{n}" for n in range(40)}
    broker.stop()
    create_topics(other, *topics, partitions=4)
    assert topic_names(broker.start()) == topics
    wait_for_equal_logs(cluster)

    broker.stop()
    shutil.rmtree(broker.data / METADATA_LOG)
    until("the controller has a snapshot", lambda: snapshots(controller))
    assert topic_names(broker.start()) == topics
    assert "installed the snapshot" in broker.output()
    cluster.stop()


def test_broker_that_was_down_for_long_fetches_a_snapshot(tmp_path):
    """If the controllers have deleted the log segments that a broker has missed, the broker fetches a snapshot and the log after it."""
    cluster = start_cluster(tmp_path, 3, [*FREQUENT_SNAPSHOTS, "metadata.log.segment.ms=200"])
    other, broker = cluster.brokers
    topics = ["before"]
    create_topics(broker, *topics)
    broker.kill()
    end_of_its_copy = current_quorum(cluster).high_watermark

    def create_until_old_segments_are_deleted():
        topics.append(f"t{len(topics)}")
        create_topics(other, topics[-1], partitions=4)
        return all(first_number(segments(controller)[0]) > end_of_its_copy for controller in cluster.controllers)
    until("the controllers delete the start of their logs", create_until_old_segments_are_deleted)
    assert topic_names(broker.start()) == set(topics)
    assert "installed the snapshot" in broker.output()
    create_topics(broker, "after")
    wait_for_topics(cluster.brokers, ["after"])
    cluster.stop()


def test_replicas_are_spread_over_racks_and_brokers(tmp_path):
    """Six brokers in two racks get ten partitions with three replicas. Each partition is in both racks, each broker gets an even share of
    replicas and leaders, and all brokers show the same assignment."""
    cluster = Cluster(tmp_path, [CONTROLLER] + [BROKER] * 6)
    for broker in cluster.brokers:
        broker.settings.append(f"broker.rack=rack-{broker.id % 2}")
    cluster.start()
    clients.create_topic(cluster, "spread", partitions=10, replicas=3)
    wait_for_topics(cluster.brokers, ["spread"])
    partitions = clients.partitions(cluster, "spread").values()
    for p in partitions:
        assert len(set(p.replicas)) == 3 and p.leader == p.replicas[0] and set(p.isrs) == set(p.replicas)
        assert {replica % 2 for replica in p.replicas} == {0, 1}
    assert sorted(collections.Counter(p.leader for p in partitions).values()) == [1, 1, 2, 2, 2, 2]
    assert list(collections.Counter(replica for p in partitions for replica in p.replicas).values()) == [5] * 6
    for broker in cluster.brokers:
        assert {p.id: p.replicas for p in clients.partitions(broker, "spread").values()} == {p.id: p.replicas for p in partitions}
    cluster.stop()
