"""Servers share persistent queries, and take over those of a dead one. An ordinary consumer reads the results."""
import collections
import json
import random
import re
import shutil
import time
from types import SimpleNamespace

import pytest
from confluent_kafka import OFFSET_BEGINNING, TopicPartition

from harness import clients
from harness.cluster import Cluster
from harness.network import Network
from harness.process import run
from harness.wait import until
from sql.rest import Server
from sql.support import sql_status

PARTITIONS = 3
TAKEOVER_SECONDS = 15
TABLES = ("DIRECT", "CHAINED")
QUERIES = """
CREATE STREAM clicks (id INT, page STRING) WITH (KAFKA_TOPIC = 'clicks', VALUE_FORMAT = 'JSON');
CREATE STREAM copy AS SELECT * FROM clicks;
CREATE TABLE direct AS SELECT page, count(*) AS n, max(id) AS id FROM clicks GROUP BY page;
CREATE TABLE chained AS SELECT page, count(*) AS n, max(id) AS id FROM copy GROUP BY page;
"""


class Site:
    """Runs QUERIES on three servers, writes clicks, and compares the results with them."""

    def __init__(self, brokers, directory, keys, replicas=1, file=None):
        self.brokers, self.keys, self.clicks = brokers, keys, 0
        self.copied, self.counts, self.newest = [], {table: {} for table in TABLES}, dict.fromkeys(TABLES, -1)
        clients.create_topic(brokers, "clicks", PARTITIONS, replicas)
        self.producer = clients.producer(brokers, {"enable.idempotence": True, "queue.buffering.max.messages": 1_000_000})
        self.click(keys)
        self.producer.flush()
        if not file:
            brokers.weir("sql", QUERIES)
            assert [(q["state"], q["lag"]) for q in sql_status(brokers)] == [("WAITING", keys), ("WAITING", keys), ("WAITING", 0)]
        self.servers = [Server(directory / f"server-{i}", brokers, *(["--file", file] if file else [])) for i in range(3)]
        self.wait_until_shared()
        self.consumer = clients.consumer(brokers, {"enable.partition.eof": False})
        self.read_from_the_beginning()
        self.check_results()

    def read_from_the_beginning(self):
        self.copied = []
        self.consumer.assign([TopicPartition(topic, i, OFFSET_BEGINNING) for topic in ("COPY", *TABLES) for i in range(PARTITIONS)])

    def wait_until_shared(self):
        def busy_ports():
            return {int(q["server"].split(":")[-1]) for q in sql_status(self.brokers) if q["state"] == "RUNNING"}
        until("each server runs one query", lambda: busy_ports() == {server.port for server in self.servers},
              state=lambda: sql_status(self.brokers))

    def click(self, count):
        for i in range(self.clicks, self.clicks + count):
            self.producer.produce("clicks", json.dumps({"id": i, "page": str(i % self.keys)}), partition=i % PARTITIONS)
        self.clicks += count

    def read_results(self):
        for record in self.consumer.consume(100_000, 0):
            if record.error():
                continue
            row, topic = json.loads(record.value()), record.topic()
            if topic == "COPY":
                self.copied.append(row["ID"])
            else:
                self.counts[topic][int(record.key())] = row["N"]
                self.newest[topic] = max(self.newest[topic], row["ID"])

    def click_until_processed(self):
        """Keeps clicks flowing until each query has processed a new one. Returns how long that took."""
        def has_new_results():
            self.click(20)
            self.read_results()
            return min(self.newest.values()) >= first
        first, began = self.clicks, time.monotonic()
        until("all queries write new results", has_new_results)
        return time.monotonic() - began

    def check_results(self):
        def is_complete():
            self.read_results()
            return min(len(self.copied), *(sum(counts.values()) for counts in self.counts.values())) >= self.clicks
        until("all clicks are processed", is_complete)
        assert sorted(self.copied) == list(range(self.clicks))
        assert self.counts == dict.fromkeys(TABLES, collections.Counter(i % self.keys for i in range(self.clicks)))

    def kill_server(self, index):
        """Kills it during a burst of clicks, so that it may have an open transaction. Returns the seconds until all queries go on."""
        self.click(self.keys // 5)
        self.producer.flush()
        self.servers[index].kill()
        return self.click_until_processed()

    def stop(self):
        self.check_results()
        for server in self.servers:
            if server.alive():
                server.stop()


@pytest.mark.asan
def test_queries_of_a_killed_server_continue_exactly(node, tmp_path):
    site = Site(node, tmp_path, keys=1000)
    site.kill_server(0)
    site.check_results()
    node.weir("sql", "TERMINATE ALL")
    until("the state's files are gone", lambda: not list(tmp_path.glob("server-[12]/state/**/_weir-sql-*")))
    assert not sql_status(node)
    site.stop()


def test_the_server_probes_its_idle_connections(node, tmp_path):
    """Otherwise each client of a query would find out only by its own next request that a broker's machine has vanished."""
    def has_early_probe():
        sockets = run("ss", "-Htnop", "dport", "=", node.port).stdout
        return re.search(rf"pid={server.pid},.*timer:\(keepalive,([0-4](\.\d+)?sec|[\d.]+ms)", sockets)

    server = Server(tmp_path / "server", node)
    until("a connection is to be probed within 5 s", has_early_probe)
    server.stop()


def test_a_short_transaction_timeout_needs_no_other_setting(node, tmp_path):
    """librdkafka refuses a producer whose socket.timeout.ms is longer than its transaction.timeout.ms."""
    clients.create_topic(node, "clicks", PARTITIONS, 1)
    node.weir("sql", QUERIES)
    server = Server(tmp_path / "server", node, "--command-property", "transaction.timeout.ms=20000")
    until("all queries run", lambda: [q["state"] for q in sql_status(node)] == ["RUNNING"] * 3, state=server.output)
    server.stop()


def test_servers_share_the_queries_of_a_file(node, tmp_path):
    (tmp_path / "site.sql").write_text(QUERIES)
    site = Site(node, tmp_path, keys=100, file=tmp_path / "site.sql")
    site.servers[0].stop()
    site.click_until_processed()
    site.stop()
    assert [q["state"] for q in sql_status(node)] == ["WAITING"] * 3


@pytest.mark.soak
@pytest.mark.root
def test_queries_continue_within_a_minute_after_a_brokers_machine_has_vanished(tmp_path):
    cluster = Cluster(tmp_path / "cluster", settings=["default.replication.factor=3"])
    network = Network(cluster)
    site = Site(cluster.start(), tmp_path, keys=100, replicas=3)
    vanished, *others = cluster.nodes
    with network.unplugged(vanished):
        began, live = time.monotonic(), SimpleNamespace(bootstrap=",".join(node.bootstrap for node in others))
        impatient = {"socket.timeout.ms": 2000, "socket.connection.setup.timeout.ms": 1000}
        site.producer = clients.producer(live, {"enable.idempotence": True, **impatient})
        site.consumer = clients.consumer(live, {"enable.partition.eof": False, **impatient})
        site.read_from_the_beginning()
        site.click(site.keys)
        site.check_results()
        assert time.monotonic() - began < 60
    site.stop()
    cluster.stop()


@pytest.mark.soak
def test_100000_keys_continue_within_15_seconds_of_each_of_20_kills(node, tmp_path):
    site, choice, seconds = Site(node, tmp_path, keys=100_000), random.Random(1), []
    for _ in range(20):
        index = choice.randrange(3)
        seconds.append(round(site.kill_server(index), 1))
        shutil.rmtree(site.servers[index].dir / "state")
        site.servers[index] = Server(site.servers[index].dir, node)
        site.wait_until_shared()
    site.stop()
    print("seconds until the queries went on:", seconds)
    assert max(seconds) <= TAKEOVER_SECONDS


@pytest.mark.soak
def test_results_are_exact_after_frozen_servers_and_killed_brokers(tmp_path):
    cluster = Cluster(tmp_path, settings=["transaction.state.log.num.partitions=3", "offsets.topic.num.partitions=3"]).start()
    site = Site(cluster, tmp_path, keys=1000, replicas=3)
    assert not [name for name, topic in site.producer.list_topics(timeout=30).topics.items() if len(topic.partitions[0].replicas) != 3]
    for server, node in zip(site.servers, cluster.nodes):
        server.pause()
        site.click_until_processed()
        server.resume()
        site.wait_until_shared()
        node.kill()
        site.click_until_processed()
        cluster.start()
    site.stop()
    cluster.stop()


@pytest.mark.soak
def test_servers_continue_after_a_long_outage(node, tmp_path):
    site = Site(node, tmp_path, keys=100)
    node.kill()
    for server in site.servers:
        server.wait_for_output("; trying again\n")
    node.start()
    site.click_until_processed()
    site.wait_until_shared()
    site.stop()
