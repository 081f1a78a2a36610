"""What `weir cost` says when it can't know everything. tests/real/monitoring/test_cost_in_zones.py judges its figures."""
import re
import time

import pytest
from confluent_kafka import TopicPartition

from harness import clients
from harness.wait import LIMIT, until
from real.sweep_world import CLUSTER_RESOURCE, TOPIC, acl, new_cluster
from tools import troubles
from tools.support import create_topic
from tools.test_accounts import call, login

READ, DESCRIBE, DESCRIBE_CONFIGS = 3, 8, 10


def kinds(cost):
    return {(advice["kind"], advice["topic"]) for advice in cost["advice"]}


def unread_ms(brokers, topic):
    return next(row["unreadMs"] for row in brokers.json("cost")["topics"] if row["topic"] == topic)


def notes(brokers):
    return "\n".join(brokers.json("cost")["notes"])


def read_one(brokers, topic, settings=None):
    consumer = clients.consumer(brokers, settings)
    consumer.assign([TopicPartition(topic, 0, 0)])
    assert consumer.poll(LIMIT).value()
    consumer.close()


@pytest.mark.asan
def test_money_appears_only_for_the_prices_that_were_given(cluster):
    create_topic(cluster, "clicks", "--replication-factor", 3)
    troubles.fill(cluster, "clicks", 1, 100, size=10000)
    assert "MONEY" not in cluster.weir("cost").stdout and cluster.json("cost")["moneyPerMonth"] is None
    cost = cluster.json("cost", "--price-disk", 1000)
    assert cost["moneyPerMonth"] == pytest.approx(cost["diskBytes"] / 1e6, abs=0.01) and cost["diskBytes"] > 2e6
    assert [row["moneyPerMonth"] for row in cost["traffic"]] == [None] * 4
    assert "a month, without what has no price" in " ".join(cluster.weir("cost", "--price-disk", 1000).stdout.split())
    assert "without a currency" in cluster.weir("cost", "--price-disk", "$1", code=2).stderr


def test_a_sample_is_no_read_but_a_consumer_is(node):
    node.weir("topics create clicks")
    troubles.fill(node, "clicks", 1, 100, size=10000)
    assert kinds(node.json("cost")) == {("compression", "clicks")}
    until("nobody has read the topic for a while", lambda: unread_ms(node, "clicks") > 2000)  # each try takes a sample
    assert ("unread", "clicks") in kinds(node.json("cost", "--unread-after", "2s"))
    began = time.monotonic()
    read_one(node, "clicks")
    assert unread_ms(node, "clicks") <= (time.monotonic() - began) * 1000 + 100


def test_no_month_is_projected_from_a_sample(node):
    node.weir("topics create clicks")
    troubles.fill(node, "clicks", 1, 100, size=10000)
    assert kinds(node.json("cost")) == {("compression", "clicks")}
    month = {row["traffic"]: row["unknownZoneBytes"] for row in node.json("cost")["traffic"]}
    assert month["consumers"] == 0 and month["other"] < month["producers"] / 10  # the sample has a quarter of the records or more


def test_a_topic_isnt_unread_while_the_broker_of_one_partition_is_down(cluster):
    """Only that broker knows of a consumer that reads only that partition."""
    create_topic(cluster, "clicks", "--replica-assignment", "3,1")
    troubles.fill(cluster, "clicks", 2, 100, size=10000)
    until("nobody has read the topic for a while", lambda: unread_ms(cluster, "clicks") > 1000)
    read_one(cluster, "clicks")
    cluster.nodes[2].stop()
    cost = until("the broker is down", lambda: (cost := cluster.json("cost", "--unread-after", "1s"))["missingNodes"] and cost)
    assert ("unread", "clicks") not in kinds(cost)
    assert re.search(r"whether anybody reads them: 1\. .* broker 3 hasn't reported", "\n".join(cost["notes"]))


def test_a_broker_that_is_down_or_has_restarted_vouches_for_no_topic(cluster):
    """Its disks still count, and the notes say what is missing."""
    create_topic(cluster, "clicks", "--replication-factor", 3)
    troubles.fill(cluster, "clicks", 1, 100, size=10000)
    until("nobody has read the topic for a while", lambda: unread_ms(cluster, "clicks") > 2000)
    disk_bytes, victim = cluster.json("cost")["diskBytes"], cluster.nodes[2]
    victim.stop()
    cost = until("the broker is down", lambda: (cost := cluster.json("cost", "--unread-after", "1s"))["missingNodes"] ==
                 [{"node": 3, "reason": "it is down"}] and cost)
    assert ("unread", "clicks") not in kinds(cost) and cost["diskBytes"] == disk_bytes
    assert "The traffic that broker 3 has served is missing: it is down." in cost["notes"]
    began = time.monotonic()
    victim.start()
    assert unread_ms(cluster, "clicks") <= (time.monotonic() - began) * 1000 + 100
    until("the note names it", lambda: re.search(r"that takes 7 days of watching, and broker 3 has run for \d+ s", cluster.weir("cost").stdout))


def test_a_consumer_that_names_a_brokers_rack_has_a_zone(cluster):
    def consumers():
        return next(row for row in cluster.json("cost")["traffic"] if row["traffic"] == "consumers")
    create_topic(cluster, "clicks", "--replica-assignment", "1")
    troubles.fill(cluster, "clicks", 1, 10, size=10000)
    read_one(cluster, "clicks", {"client.rack": "elsewhere"})
    assert until("it has counted", lambda: (row := consumers())["unknownZoneBytes"] and row)["otherZoneBytes"] == 0
    read_one(cluster, "clicks", {"client.rack": "rack-2"})
    assert until("it has counted", lambda: (row := consumers())["otherZoneBytes"] and row)["sameZoneBytes"] == 0


def test_the_notes_say_why_consumers_still_read_in_other_zones(cluster):
    create_topic(cluster, "clicks", "--replica-assignment", "1")
    troubles.fill(cluster, "clicks", 1, 10, size=10000)
    cluster.weir("configs --alter --entity-type brokers --entity-default", "--add-config",
                 "client.rack.ranges=[0.0.0.0/0=zone-1,::/0=zone-1,192.0.2.0/24=rack-2,192.0.2.1=]")
    until("all brokers have the ranges",
          lambda: all("=zone-1" in node.weir("configs --describe --all", "--broker", node.id).stdout for node in cluster.nodes))
    assert re.findall(r"has the rack (.*), which is no broker's", notes(cluster)) == ["zone-1"]
    assert "Consumers still read" not in notes(cluster)
    read_one(cluster, "clicks")
    until("the note names the user", lambda: re.search(r"Consumers still read .* share group.*: ANONYMOUS \(100 %\)", notes(cluster)))


def test_a_note_names_the_broker_without_a_rack(cluster):
    node = cluster.nodes[2]
    node.stop()
    node.settings.remove("broker.rack=rack-3")
    node.start()
    text = until("the note names it", lambda: "without a broker.rack, whose traffic has no zone: 3." in (text := notes(cluster)) and text)
    assert "client.rack.ranges" not in text


def test_each_right_adds_a_part_and_the_notes_name_the_next(tmp_path):
    cluster = new_cluster(tmp_path, 1).start()
    admin, other = login(cluster, "admin"), login(cluster, "honest")
    cluster.weir("topics create orders", *admin)
    cluster.weir("produce orders", *admin, input="the same words again\n" * 1000)
    assert "Describe on the cluster" in cluster.weir("cost", *other, code=1).stderr
    for right, note in ((acl(CLUSTER_RESOURCE, "kafka-cluster", "honest", DESCRIBE), "you don't have Describe."),
                        (acl(TOPIC, "orders", "honest", DESCRIBE), "That needs DescribeConfigs."),
                        (acl(TOPIC, "orders", "honest", DESCRIBE_CONFIGS), "That needs Read.")):
        call(cluster, "admin", "CreateAcls", 1, Creations=[right])
        cost = cluster.json("cost", *other)
        assert cost["advice"] == [] and cost["notes"][-1].endswith(note)
    call(cluster, "admin", "CreateAcls", 1, Creations=[acl(TOPIC, "orders", "honest", READ)])
    cost = cluster.json("cost", *other)
    assert kinds(cost) == {("compression", "orders")} and {"admin", "honest"} <= {row["user"] for row in cost["users"]}
    cluster.stop()
