"""Persistent queries and INSERT, as real processes. An ordinary consumer reads what they have written."""
import json
import random
import re
import shutil
from types import SimpleNamespace

import pytest
from confluent_kafka import OFFSET_BEGINNING, TopicPartition

from bucket.buckets import FileBucket, await_point
from harness import clients
from harness.cluster import Cluster
from harness.node import WEIR, Node
from harness.process import Process
from sql.support import Record, RunningQuery, create_topic, produce, query, sql_status

PARTITIONS = 3
FEW_PARTITIONS = ["transaction.state.log.num.partitions=3"]
QUERIES = """
CREATE STREAM `big` AS SELECT * FROM orders WHERE total >= 50;
CREATE TABLE `totals` WITH (KEY_FORMAT = 'JSON') AS SELECT customer, count(*) AS `n`, sum(total) AS `sum` FROM `big` GROUP BY customer;
"""


class Shop:
    """Writes orders, and compares the results of QUERIES with them."""

    def __init__(self, brokers, directory, replicas=1):
        self.bootstrap, self.dir, self.random = brokers.bootstrap, directory, random.Random(1)
        self.orders, self.big, self.totals, self.consumer = [], [], {}, None
        clients.create_topic(brokers, "orders", PARTITIONS, replicas)
        (directory / "shop.sql").write_text(QUERIES)
        self.producer = clients.producer(brokers, {"enable.idempotence": True})
        self.order(20)
        self.producer.flush()

    def start_queries(self, name):
        process = Process(self.dir / name, [WEIR, "sql", "--bootstrap-server", self.bootstrap, "--file", self.dir / "shop.sql",
                                            "--state-dir", self.dir / "state"]).start().wait_for_output("the topic totals")
        if not self.consumer:
            self.consumer = clients.consumer(self, {"enable.partition.eof": False})
            self.consumer.assign([TopicPartition(topic, i, OFFSET_BEGINNING) for topic in ("big", "totals") for i in range(PARTITIONS)])
        return process

    def order(self, count):
        for _ in range(count):
            self.orders.append({"id": len(self.orders), "customer": self.random.randrange(300), "total": self.random.randrange(100)})
            self.producer.produce("orders", json.dumps(self.orders[-1]), partition=len(self.orders) % PARTITIONS)

    def read_results(self):
        for record in self.consumer.consume(10000, 0):
            if not record.error() and record.topic() == "big":
                self.big.append(json.loads(record.value()))
            elif not record.error():
                self.totals[int(record.key())] = json.loads(record.value())

    def order_until_processed(self, process):
        """Keeps orders flowing until one of the new ones is among the results."""
        def has_new_result():
            self.order(10)
            self.read_results()
            return any(order["id"] >= first for order in self.big[known:])
        first, known = len(self.orders), len(self.big)
        process.wait_until("it has written a new result", has_new_result)

    def check_results(self, process):
        def is_complete():
            self.read_results()
            return len(self.big) >= len(big) and sum(row["n"] for row in self.totals.values()) >= len(big)
        self.order(20)
        big, totals = [order for order in self.orders if order["total"] >= 50], {}
        for order in big:
            row = totals.setdefault(order["customer"], {"n": 0, "sum": 0})
            row.update(n=row["n"] + 1, sum=row["sum"] + order["total"])
        process.wait_until("it has processed all orders", is_complete)
        assert sorted(self.big, key=lambda order: order["id"]) == big
        assert self.totals == totals


def test_results_are_exact_after_20_kills_with_killed_brokers_and_an_emptied_disk(tmp_path):
    cluster = Cluster(tmp_path, settings=FEW_PARTITIONS).start()
    shop = Shop(cluster, tmp_path, replicas=3)
    process = shop.start_queries("queries")
    for kill in range(20):
        shop.order_until_processed(process)
        if kill % 7 == 3:
            cluster.nodes[kill // 7].kill()
            shop.order_until_processed(process)
            cluster.start()
        shop.order(shop.random.randrange(500))
        shop.producer.flush()
        process.kill()
        if kill == 12:
            shutil.rmtree(tmp_path / "state")
        process.start()
    shop.check_results(process)
    process.stop()
    cluster.stop()


@pytest.mark.asan
def test_second_process_fences_the_first(node, tmp_path):
    shop = Shop(node, tmp_path)
    first = shop.start_queries("first")
    shop.check_results(first)
    second = shop.start_queries("second")
    assert first.wait() == 1 and "fenced" in first.output()
    shop.check_results(second)
    second.stop()


def test_queries_outlast_their_only_bootstrap_server(tmp_path):
    cluster = Cluster(tmp_path, settings=FEW_PARTITIONS).start()
    shop = Shop(cluster, tmp_path, replicas=3)
    shop.bootstrap = cluster.nodes[0].bootstrap
    process = shop.start_queries("queries")
    shop.check_results(process)
    cluster.nodes[0].kill()
    shop.check_results(process)
    assert "the id of" not in process.output()
    process.stop()
    cluster.stop()


def test_a_query_continues_with_a_restored_input_but_not_with_a_new_one(tmp_path):
    """Both have a new id, and the same last record."""
    def count_until(n):
        process.start().wait_for_output("the topic totals")
        # If the topic is still empty when the query infers its columns, the first row has no column n.
        process.wait_until("it has counted all orders", lambda: [row.get("n") for row in query(node, "SELECT * FROM latest('totals')")] == [n])
        process.stop()

    bucket = FileBucket(tmp_path / "bucket")
    node = Node(tmp_path / "node", [*FEW_PARTITIONS, f"bucket.url=file://{bucket.path}", "backup.interval.ms=2000", "log.retention.ms=-1"]).start()
    order = Record({"customer": 1, "total": 50}, timestamp=1700000000123)
    (tmp_path / "shop.sql").write_text(QUERIES)
    process = Process(tmp_path / "queries", [WEIR, "sql", "--bootstrap-server", node.bootstrap, "--file", tmp_path / "shop.sql",
                                             "--state-dir", tmp_path / "state"])
    create_topic(node, "orders", [order])
    count_until(1)
    await_point(bucket, SimpleNamespace(id=node.weir("cluster cluster-id").stdout.split()[-1]))
    node.weir("topics --delete --topic orders")
    node.weir("restore --topic orders --yes", "--bucket", f"file://{bucket.path}")
    produce(node, "orders", [order])
    count_until(2)
    node.weir("topics --delete --topic orders")
    create_topic(node, "orders", [order] * 3)
    assert process.start().wait() == 1 and "created again" in process.output()
    node.stop()


def test_an_expired_tombstone_is_a_gap_but_a_transactions_marker_is_none(tmp_path):
    """A reader skips both offsets."""
    def write(*records):
        producer.begin_transaction()
        for key, value in records:
            producer.produce("stock", value, key)
        producer.commit_transaction()

    def count_until(n):
        process.start().wait_for_output("the topic totals")
        process.wait_until("it has counted all items", lambda: [row.get("ITEMS") for row in query(node, "SELECT * FROM latest('totals')")] == [n])
        process.stop()

    def is_tombstone_gone():
        write(("b", '{"n":1}'))  # begins a new segment
        return not query(node, "SELECT rowoffset FROM records('stock') WHERE rowkey_text = 'a'")

    node = Node(tmp_path / "node", [*FEW_PARTITIONS, "log.cleaner.backoff.ms=100"]).start()
    node.weir("topics --create --topic stock --partitions 1 --config cleanup.policy=compact --config delete.retention.ms=0")
    producer, file = clients.producer(node, {"transactional.id": "stock"}), tmp_path / "stock.sql"
    producer.init_transactions()
    file.write_text("CREATE TABLE `totals` AS SELECT n, count(*) AS items FROM stock GROUP BY n;")
    process = Process(tmp_path / "queries", [WEIR, "sql", "--bootstrap-server", node.bootstrap, "--file", file, "--state-dir", tmp_path / "state"])
    write(("a", '{"n":1}'))
    count_until(1)
    write(("b", '{"n":1}'))
    write(("c", '{"n":1}'))
    count_until(3)
    write(("a", None))
    node.weir("configs --alter --topic stock --add-config segment.ms=1,min.cleanable.dirty.ratio=0")
    node.wait_until("compaction has removed the tombstone", is_tombstone_gone)
    assert process.start().wait() == 1 and "delete.retention.ms" in process.output()
    file.write_text(file.read_text() + re.search("RESUME .*?'.*?'", process.output())[0])
    write(("d", '{"n":1}'))
    count_until(4)
    node.stop()


def test_status_shows_the_lag_of_a_stopped_file(node, tmp_path):
    shop = Shop(node, tmp_path)
    process = shop.start_queries("queries")
    shop.check_results(process)
    process.wait_until("it reports", lambda: [(q["state"], q["lag"]) for q in sql_status(node)] == [("RUNNING", 0)] * 2)
    process.stop()
    shop.order(7)
    shop.producer.flush()
    status = node.weir("status", code=1).stdout
    assert "no process runs the SQL quer" in status and "WAITING; lag 7;" in status
    for topic in ("_weir-sql-big", "_weir-sql-totals"):
        node.weir(f"topics --delete --topic {topic}")
    node.wait_until("the queries are forgotten", lambda: not sql_status(node))


def test_a_query_advises_an_undeletion_of_its_results(node, tmp_path):
    shop = Shop(node, tmp_path)
    process = shop.start_queries("queries")
    shop.check_results(process)
    shop.consumer.close()  # librdkafka's consumer may never end if its topic is deleted first
    node.weir("topics delete totals")
    shop.order(7)
    shop.producer.flush()
    process.wait_for_output("`weir topics undelete totals`")
    process.stop()


@pytest.mark.soak
def test_queries_continue_after_a_long_outage(node, tmp_path):
    shop = Shop(node, tmp_path)
    process = shop.start_queries("queries")
    shop.order_until_processed(process)
    node.kill()
    process.wait_for_output("trying again")
    node.start()
    shop.check_results(process)
    process.stop()


def test_documented_acls_are_enough(tmp_path):
    node = Node(tmp_path / "node", FEW_PARTITIONS).start()
    shop = Shop(node, tmp_path)
    node.stop()
    node.settings += ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]
    node.start()
    for acl in ["--topic orders --operation Read --operation Write",
                "--topic big --topic totals --operation Create --operation Write --operation Read",
                "--topic default_ksql_processing_log --operation Create --operation Write",
                "--resource-pattern-type prefixed --topic _weir-sql- --operation Create --operation Write --operation Read",
                "--resource-pattern-type prefixed --transactional-id _weir-sql- --operation Write",
                "--cluster --operation ClusterAction"]:  # for the node itself
        node.weir("acls --add --allow-principal User:ANONYMOUS " + acl)
    node.stop()
    node.settings.pop()
    node.start()
    shop.check_results(shop.start_queries("queries"))
    assert "ACL" in node.weir("sql", "CREATE STREAM other AS SELECT * FROM orders", code=1).stderr
    node.stop()


@pytest.mark.asan
def test_insert_writes_each_part_of_a_record(node):
    clients.create_topic(node, "t", 2)
    node.weir("sql", """INSERT INTO t (ROWPARTITION, ROWTIME, ROWKEY, ROWVAL, ROWHEADERS) VALUES
                        (1, 5, 'k', TO_BYTES('00ff', 'hex'),
                         ARRAY[STRUCT(KEY := 'a', VALUE := TO_BYTES('b', 'utf8')), STRUCT(KEY := 'c', VALUE := CAST(NULL AS BYTES))]),
                        (1, 6, '', NULL, NULL)""")
    consumer = clients.consumer(node)
    consumer.assign([TopicPartition("t", 1, 0)])
    assert [(r.timestamp()[1], r.key(), r.value(), r.headers()) for r in consumer.consume(2, 120)] == [
        (5, b"k", b"\0\xff", [("a", b"b"), ("c", None)]), (6, b"", None, None)]


@pytest.mark.asan
def test_result_that_is_too_large_goes_to_the_log(node, tmp_path):
    """The others are written, though together they are too large as well. INSERT fails instead."""
    create_topic(node, "t", [{"n": n} for n in [2_000_000, 5000] + [1000] * 50], partitions=1)
    node.weir("topics --create --topic WIDE --config max.message.bytes=4000")
    (tmp_path / "wide.sql").write_text("CREATE STREAM wide AS SELECT LPAD('', CAST(n AS INT), 'x') AS text FROM t;")
    process = RunningQuery(tmp_path / "query", node, "--file", tmp_path / "wide.sql").start()
    process.wait_until("it has written the others", lambda: query(node, "SELECT count(*) AS n FROM wide") == [{"N": 50}])
    log = "SELECT source_offset AS o FROM ksql_processing_log WHERE reason LIKE '%max.message.bytes%'"
    process.wait_until("it has logged two", lambda: query(node, log) == [{"O": 0}, {"O": 1}])
    process.stop()
    assert "max.message.bytes" in node.weir("sql", "INSERT INTO wide (ROWVAL) VALUES (LPAD('', 5000, 'x'))", code=1).stderr


def test_state_beyond_the_memory_flag_goes_to_the_file(node, tmp_path):
    """With the default memory, the file would get these 2 MB only half a minute after the last count."""
    keys = 2000
    clients.create_topic(node, "wide")
    producer = clients.producer(node)
    for number in range(2 * keys):
        producer.produce("wide", "{}", key=str(number % keys).ljust(1000))
    producer.flush()
    (tmp_path / "count.sql").write_text("""CREATE STREAM wide (k STRING KEY, v INT) WITH (kafka_topic='wide', value_format='JSON');
        CREATE TABLE wide_counts AS SELECT k, count(*) AS n FROM wide GROUP BY k;""")
    process = Process(tmp_path / "count", [WEIR, "sql", "--bootstrap-server", node.bootstrap, "--file", tmp_path / "count.sql", "--state-dir",
                                           tmp_path / "state", "--statestore-cache-max-bytes", 500_000]).start().wait_for_output("running from")
    process.wait_until("it has counted each key twice",
                       lambda: query(node, "SELECT count(*) AS n FROM records('WIDE_COUNTS') WHERE rowvalue_text LIKE '%2%'") == [{"N": keys}])
    assert sum(path.stat().st_size for path in (tmp_path / "state").iterdir()) > 1_000_000
    process.stop()
