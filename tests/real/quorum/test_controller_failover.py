"""Brokers forward requests to the active controller. Clients see no error when it is killed or paused."""
import re

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import NewTopic

from harness import clients
from harness.cluster import Cluster
from harness.node import BROKER, CONTROLLER, Member
from harness.wait import until
from real.controllers import TopicCreator, create_topics, end_creators, others, wait_created, wait_for_equal_logs, wait_for_topics


@pytest.mark.tsan
def test_forwarded_requests_survive_the_active_controller(cluster):
    """Topics are created at two brokers while the third, the active controller, is killed. Every request creates its topic."""
    for _ in range(5):
        leader = cluster.active_controller()
        creators = [TopicCreator(node.bootstrap).start() for node in others(cluster.nodes, leader)]
        wait_created(creators)
        leader.kill()
        wait_created(creators)
        end_creators(creators)
        assert [creator.errors() for creator in creators] == [set(), set()]
        leader.start()
    cluster.wait_voters_caught_up()


@pytest.mark.parametrize("partitions", [5000, pytest.param(100000, marks=[pytest.mark.soak, pytest.mark.no_sanitizer])])
def test_failover_with_many_partitions(cluster, partitions):
    """A CreateTopics that reaches a broker just after the active controller was killed succeeds, six times in a row."""
    create_topics(cluster.nodes[0], *(f"large-{n}" for n in range(partitions // 1000)), partitions=1000, replicas=3)
    for n in range(6):
        leader = cluster.wait_voters_caught_up()
        leader.kill()
        create_topics(others(cluster.nodes, leader)[0], f"next-{n}")
        leader.start()
    cluster.wait_voters_caught_up()


class LibrdkafkaCreator(TopicCreator):
    def __init__(self, broker):
        super().__init__(broker.bootstrap, pause=0.02)
        self._admin = clients.admin(broker)

    def create(self, topic):
        try:
            self._admin.create_topics([NewTopic(topic, 3, 1)])[topic].result()
            return 0
        except KafkaException as e:
            return e.args[0].code()


def knows_a_leader(controller):
    """True if the controller's latest log line about leadership names a leader."""
    lines = re.findall(r"(leads|no leader of) the metadata", controller.output())
    return lines[-1:] == ["leads"]


@pytest.mark.parametrize("interrupt, restore", [(Member.kill, Member.start), (Member.pause, Member.resume)], ids=["killed", "paused"])
def test_librdkafka_sees_no_error_while_controllers_fail(tmp_path, interrupt, restore):
    """Of three dedicated controllers, the active one fails, or a follower, or both. No request gets an error, and every topic exists."""
    cluster = Cluster(tmp_path, [CONTROLLER] * 3 + [BROKER] * 2).start()
    creators = [LibrdkafkaCreator(broker).start() for broker in cluster.brokers]
    wait_created(creators)
    for which in ("active", "follower", "active", "both", "active", "both"):
        leader = cluster.active_controller()
        follower, third = others(cluster.controllers, leader)
        victims = {"active": [leader], "follower": [follower], "both": [leader, follower]}[which]
        for victim in victims:
            interrupt(victim)
        if which == "both":
            until("the third controller has no leader", lambda: not knows_a_leader(third))
        else:
            wait_created(creators)
        for victim in victims:
            restore(victim)
        wait_created(creators)
    topics = end_creators(creators)
    assert [creator.errors() for creator in creators] == [set(), set()]
    wait_for_topics(cluster.brokers, topics)
    wait_for_equal_logs(cluster)
    cluster.stop()
