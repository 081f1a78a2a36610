"""Consumers with default settings, whose addresses client.rack.ranges puts into the zone of a follower."""
import itertools
import re
import urllib.request

import pytest

from clients import steady, toolchain
from clients.program import ClientProgram
from harness import clients
from harness.cluster import Cluster
from harness.network import Network
from harness.node import BROKER, COMBINED
from harness.wait import LIMIT, until

pytestmark = pytest.mark.root

TOPIC, PARTITIONS, METRICS_PORT = "zoned", 3, 9404


def as_steady(name):
    return lambda bootstrap: [*steady.PROGRAMS[name](), bootstrap, TOPIC, PARTITIONS]


# Each program prints the values that it reads.
FOLLOW_REDIRECTS = {name: as_steady(name) for name in ("librdkafka", "java", "franz-go", "sarama")}
STAY_WITH_LEADER = {
    "kcat": lambda bootstrap: ["kcat", "-C", "-u", "-b", bootstrap, "-t", TOPIC],  # with librdkafka 2.0, which would stay with a dead follower
    "kafka-go-fetch": lambda bootstrap: [*toolchain.go("kafkagofetch"), bootstrap, TOPIC],
    "kafka-go": lambda bootstrap: [*toolchain.go("kafkago"), bootstrap.split(",")[0], "group", TOPIC],
    "kafkajs": lambda bootstrap: [*toolchain.node_js("member.js"), bootstrap, "group", TOPIC],
    "platformatic": lambda bootstrap: [*toolchain.node_js("reader_platformatic.js"), bootstrap, "group", TOPIC],
    **{name: as_steady(name) for name in ("kafka-python", "aiokafka")},
}
IN_CI = ["librdkafka", "java", "kcat", "kafka-go-fetch"]


def each(names):
    return pytest.mark.parametrize("client", [
        pytest.param(name, marks=[pytest.mark.soak] * (name not in IN_CI) + [pytest.mark.java] * (name == "java")) for name in names])


class Zones:
    """Broker 1 leads all partitions, and broker 2 is in the zone of the clients."""

    def __init__(self, directory):
        self.dir, self._marks = directory, itertools.count()
        self.cluster = Cluster(directory, (COMBINED, BROKER, BROKER), [f"metrics.listener=:{METRICS_PORT}", "group.initial.rebalance.delay.ms=0"])
        self.network = Network(self.cluster)
        self.leader, self.near, self.far = self.cluster.nodes
        for node in self.cluster.nodes:
            node.settings += [f"broker.rack=zone-{node.id}", "client.rack.ranges=0.0.0.0/0=zone-2"]
        self.cluster.start()
        clients.create_topic(self.cluster, "__consumer_offsets", assignment=[[1, 3]])
        clients.create_topic(self.cluster, TOPIC, assignment=[[1, 2, 3]] * PARTITIONS)
        self._producer = clients.producer(self.leader, {"linger.ms": 0})

    def write(self, count=1):
        """Writes `count` records of 1 KB to each partition. Returns the text with which the last one of each partition begins."""
        marks = [f"mark-{next(self._marks)}-" for _ in range(PARTITIONS)]
        for partition, mark in enumerate(marks):
            for value in [""] * (count - 1) + [mark]:
                self._producer.produce(TOPIC, value.ljust(1000, "x"), partition=partition)
        assert self._producer.flush(LIMIT) == 0
        return marks

    def sent_by(self, node):
        """The bytes of records that the broker has sent to consumers. A request just after another one gets the old figure."""
        text = urllib.request.urlopen(f"http://{node.host}:{METRICS_PORT}/metrics").read().decode()
        return sum(map(float, re.findall(rf'^weir_topic_read_bytes_total{{topic="{TOPIC}"}} (\S+)', text, re.M)))


@pytest.fixture
def zones(tmp_path, client):
    if client:  # builds the program, because the cluster's own network reaches no package registry
        {**FOLLOW_REDIRECTS, **STAY_WITH_LEADER}[client]("")
    zones = Zones(tmp_path)
    yield zones
    zones.cluster.stop()


def wait_until_read(reader, marks):
    for mark in marks:
        reader.wait_for_output(mark)


def start_reading_in_zone(zones, client):
    """Starts the consumer, and checks that less than 2 % of its bytes cross zones, both for old records and for new ones."""
    marks = zones.write(500)
    reader = ClientProgram(zones.dir / "reader", FOLLOW_REDIRECTS[client](zones.cluster.bootstrap)).start()
    wait_until_read(reader, marks)
    wait_until_read(reader, zones.write(100))
    assert zones.sent_by(zones.leader) + zones.sent_by(zones.far) < 0.02 * zones.sent_by(zones.near)
    return reader


@each(FOLLOW_REDIRECTS)
def test_a_consumer_reads_in_its_zone_until_the_follower_is_killed(zones, client):
    """The consumer then goes on with the leader. A client that stayed with the follower would stand still for five minutes."""
    reader = start_reading_in_zone(zones, client)
    zones.near.kill()
    wait_until_read(reader, zones.write())


@pytest.mark.soak  # the leader keeps a consumer for a minute if that consumer's metadata still lacks the follower
@each(FOLLOW_REDIRECTS)
def test_a_consumer_leaves_a_follower_that_is_cut_off_and_returns(zones, client):
    """The consumer still reaches the follower, but the follower gets no records."""
    reader = start_reading_in_zone(zones, client)
    zones.network.partition([zones.near], [zones.leader, zones.far])
    wait_until_read(reader, zones.write())
    before = zones.sent_by(zones.near)
    zones.network.heal()

    def reads_from_follower():
        wait_until_read(reader, zones.write())
        return zones.sent_by(zones.near) > before
    until("the consumer is back in its zone", reads_from_follower)


@each(STAY_WITH_LEADER)
def test_the_leader_serves_other_libraries(zones, client):
    """A library that isn't known to follow redirects well is never redirected by its address, so it gets no empty response either."""
    marks = zones.write(100)
    reader = ClientProgram(zones.dir / "reader", STAY_WITH_LEADER[client](zones.cluster.bootstrap)).start()
    wait_until_read(reader, marks[:1])  # kafka-go-fetch reads only partition 0
    assert zones.sent_by(zones.near) == 0


@pytest.mark.parametrize("client", [None])
def test_weirs_own_readers_get_all_records(zones):
    """`weir consume --to-end` asks the leaders, so that it prints all acknowledged records. A SQL query reads in its zone."""
    as_newer = ["--command-property", "client.software.version=2.8.0"]  # Debian 12's librdkafka is never redirected
    marks = zones.write(10)
    printed = zones.cluster.weir("consume", *as_newer, "--topic", TOPIC, "--from-beginning", "--to-end").stdout
    assert all(mark in printed for mark in marks) and zones.sent_by(zones.near) == 0

    marks = zones.write(10)
    printed = zones.cluster.weir("sql", *as_newer, f"PRINT '{TOPIC}' FROM BEGINNING LIMIT {20 * PARTITIONS};").stdout
    assert all(mark in printed for mark in marks)
    until("the metrics show that the follower has served the query", lambda: zones.sent_by(zones.near) > 0)
