"""How `weir sql` reads from brokers: transactions, damage, failures, logins and ACLs."""
import json
import os
import subprocess

import pytest

from harness import clients, kafka
from harness.cleanup import at_end
from harness.node import WEIR, Node, weir
from harness.replica_files import flip_bit
from harness.wait import LIMIT, until
from sql.support import Record, RunningQuery, create_topic, error_of, produce, query


def config(directory, *lines):
    path = directory / "client.properties"
    path.write_text("\n".join(lines))
    return "--command-config", path


def values(brokers, source, *flags):
    return [row["ROWVAL"] for row in query(brokers, f"SELECT ROWVAL FROM {source}", *flags)]


def begin_transaction(brokers, topic, value):
    producer = clients.producer(brokers, {"transactional.id": f"{topic}-{value}", "transaction.timeout.ms": 600_000})
    producer.list_topics(topic, LIMIT)
    producer.init_transactions(LIMIT)
    producer.begin_transaction()
    producer.produce(topic, value)
    assert producer.flush(LIMIT) == 0
    return producer


def follow(directory, brokers, topic):
    """Returns a continuous query that has printed its first row."""
    running = RunningQuery(directory / "query", brokers, f"SELECT ROWVAL FROM {topic} EMIT CHANGES")
    running.start()
    running.wait_for_rows(1)
    return running


@pytest.mark.asan
def test_only_committed_records_are_read_whatever_the_settings_say(broker, topic, tmp_path):
    """The range ends in an aborted record and its marker, before an open transaction."""
    flags = config(tmp_path, "isolation.level=read_uncommitted", "group.id=shop", "transactional.id=shop", "auto.offset.reset=latest")
    create_topic(broker, topic, ["plain"])
    begin_transaction(broker, topic, "aborted").abort_transaction(LIMIT)
    pending = begin_transaction(broker, topic, "pending")
    produce(broker, topic, ["later"])
    assert values(broker, topic, *flags) == ["plain"]
    pending.commit_transaction(LIMIT)
    until("the marker is written", lambda: values(broker, topic, *flags) == ["plain", "pending", "later"])


def test_a_query_creates_no_topic(broker, topic, tmp_path):
    assert topic in error_of(broker, f"SELECT * FROM {topic}", *config(tmp_path, "allow.auto.create.topics=true"))
    create_topic(broker, topic)


@pytest.mark.asan
def test_empty_null_and_large_parts_of_records_arrive_as_they_are(broker, topic):
    """The last record is larger than a fetch."""
    create_topic(broker, topic, [Record("", "", headers=[("a", b""), ("a", None)]), Record(None), Record("x" * 900_000)])
    rows = query(broker, f"SELECT LEN(ROWKEY_BYTES), LEN(ROWVALUE_BYTES), ROWHEADERS FROM RECORDS('{topic}')")
    headers = [{"KEY": "a", "VALUE": ""}, {"KEY": "a", "VALUE": None}]
    assert [list(row.values()) for row in rows] == [[0, 0, headers], [None, None, []], [None, 900_000, []]]


def test_a_range_may_begin_and_end_in_a_gap_of_compaction(tmp_path):
    node = Node(tmp_path, ["log.cleaner.backoff.ms=50"]).start()
    create_topic(node, "t", [Record(value, key) for key, value in zip("abbbb", "vwxyz")],
                 config={"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"})

    def is_compacted():
        produce(node, "t", [Record("begins a segment", "c")])
        return values(node, "RECORDS('t') WHERE ROWOFFSET < 5") == ["v", "z"]

    until("the topic is compacted", is_compacted)
    assert values(node, "RECORDS('t') WHERE ROWOFFSET < 3") == ["v"]
    assert values(node, "RECORDS('t') WHERE ROWOFFSET BETWEEN 1 AND 2") == []
    node.stop()


def test_a_damaged_record_fails_the_query(node):
    create_topic(node, "t", ["some text"])
    with open(next(node.data.rglob("t-0/*.log")), "r+b") as segment:
        flip_bit(segment, segment.read().index(b"some text"))
    assert "t-0 has damaged records" in error_of(node, "SELECT ROWVAL FROM t")


@pytest.mark.asan
def test_a_continuous_query_fails_if_its_topic_is_deleted(broker, topic, tmp_path):
    create_topic(broker, topic, ["first"])
    running = follow(tmp_path, broker, topic)
    broker.weir("topics --delete", "--topic", topic)
    assert running.wait() == 1


def test_a_continuous_query_follows_a_new_leader(cluster, tmp_path):
    create_topic(cluster, "t", ["before"], replicas=3)
    running = follow(tmp_path, cluster, "t")
    clients.leader_of(cluster, "t", 0).kill()
    cluster.weir("produce --topic t", input="after\n")
    assert running.wait_for_rows(2) == [{"ROWVAL": "before"}, {"ROWVAL": "after"}]
    running.stop()


def test_a_one_time_query_names_a_partition_without_a_leader(cluster, tmp_path):
    create_topic(cluster, "t", ["a record"], partitions=3)
    clients.leader_of(cluster, "t", 1).stop()
    flags = config(tmp_path, "default.api.timeout.ms=500")
    until("the brokers know that the leader is gone", lambda: "t-1 can't be read" in error_of(cluster, "SELECT count(*) FROM t", *flags))


def test_a_continuous_query_outlasts_a_restart_and_can_be_ended_while_its_broker_hangs(node, tmp_path):
    create_topic(node, "t", ["before"])
    running = follow(tmp_path, node, "t")
    node.stop()
    node.start()
    produce(node, "t", ["after"])
    assert running.wait_for_rows(2) == [{"ROWVAL": "before"}, {"ROWVAL": "after"}]
    node.pause()
    running.stop()
    node.resume()


def stalled_scan(node, *flags):
    """Returns a one-time query that waits for its pipe, with more records left than it can have fetched."""
    create_topic(node, "t", ["x" * 50] * 50_000)
    scan = subprocess.Popen([WEIR, "sql", "-b", node.bootstrap, "--json", *flags, "SELECT ROWVAL FROM t"], text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    at_end(scan.kill)
    assert scan.stdout.readline()
    return scan


def test_a_scan_fails_if_its_topic_is_created_again(node):
    scan = stalled_scan(node)
    node.weir("topics --delete --topic t")
    create_topic(node, "t", ["new"])
    assert "deleted" in scan.communicate(timeout=LIMIT)[1] and scan.returncode == 1


@pytest.mark.soak
def test_a_scan_fails_if_its_broker_stays_down(node, tmp_path):
    scan = stalled_scan(node, *config(tmp_path, "default.api.timeout.ms=8000"))
    node.kill()
    assert "t-0 can't be read at offset" in scan.communicate(timeout=LIMIT)[1]
    node.start()


def test_a_bootstrap_server_whose_lookup_hangs_doesnt_hold_up_a_query(broker, topic, tmp_path):
    """The resolver first reads HOSTALIASES, which is a pipe."""
    create_topic(broker, topic, ["a record"])
    os.mkfifo(tmp_path / "aliases")
    done = weir("sql", "--json", "-b", f"hanging:9092,{broker.bootstrap}", f"SELECT ROWVAL FROM {topic};" * 8,
                env={**os.environ, "HOSTALIASES": str(tmp_path / "aliases")})
    assert done.stdout.count("a record") == 8


def test_a_user_with_sasl_and_tls_needs_only_an_acl_to_read_the_topic(tmp_path):
    node = Node(tmp_path / "node", flags=["--secure"]).start()
    admin = "--command-config", node.data / "client.properties"

    def login(password):
        return config(tmp_path, admin[1].read_text(), "sasl.mechanism=SCRAM-SHA-512", "sasl.jaas.config=org.apache.kafka.common.security."
                      f'scram.ScramLoginModule required username="billing" password="{password}";')

    node.weir("configs --alter --user billing --add-config SCRAM-SHA-512=[password=SECRET]", *admin)
    for topic in ("readable", "visible", "hidden"):
        node.weir("produce", "--topic", topic, *admin, input="a record\n")
    node.weir("acls --add --allow-principal User:billing --operation Read --topic readable", *admin)
    node.weir("acls --add --allow-principal User:billing --operation Describe --topic visible", *admin)
    user = login("SECRET")
    assert values(node, "readable", *user) == values(node, "readable EMIT CHANGES LIMIT 1", *user) == ["a record"]
    assert "hidden" not in json.dumps(query(node, "SHOW TOPICS", *user))
    for topic in ("visible", "hidden"):
        assert "no ACL lets this user" in error_of(node, f"SELECT ROWVAL FROM {topic}", *user)
    assert "Authentication failed" in error_of(node, "SHOW TOPICS", *login("WRONG"))
    node.stop()


@pytest.mark.soak
@pytest.mark.no_sanitizer
def test_memory_doesnt_grow_with_partitions_or_compressed_records(node, tmp_path):
    """The topic has 400 MB, which compress to a hundredth. The query is slower than the broker."""
    create_topic(node, "t", partitions=1000)
    producer = clients.producer(node, {"compression.type": "zstd", "linger.ms": 100})
    for i in range(100_000):
        producer.produce("t", os.urandom(30).hex().ljust(4000), partition=i // 100)
    assert producer.flush(LIMIT) == 0
    running = RunningQuery(tmp_path / "query", node, "SELECT COUNT(FROM_BYTES(ROWVALUE_BYTES, 'hex')) AS n FROM t GROUP BY 1 EMIT CHANGES")
    running.start()
    running.wait_until("it has counted all records", lambda: {"N": 100_000} in running.rows())
    assert running.memory("VmHWM") < 150 << 20
    running.stop()


@pytest.mark.kafka
@pytest.mark.soak
@pytest.mark.no_sanitizer
def test_all_three_kinds_of_query_work_with_apache_kafka(tmp_path):
    node = kafka.program.node(tmp_path / "kafka").start()
    orders = [{"status": "paid" if i % 3 else "failed", "total": i} for i in range(9)]
    totals = "SELECT status, sum(total) AS total FROM orders WHERE ROWTIME > 1000 GROUP BY status"

    def by_status(rows):
        return {row["status"]: row["TOTAL"] for row in rows}

    create_topic(node, "orders", orders, partitions=3)
    begin_transaction(node, "orders", json.dumps(orders[1])).abort_transaction(LIMIT)
    assert by_status(query(node, totals)) == {"paid": 27, "failed": 9}
    continuous = RunningQuery(tmp_path / "continuous", node, f"{totals} EMIT CHANGES")
    (tmp_path / "totals.sql").write_text(f"CREATE TABLE `totals` AS {totals}")
    persistent = RunningQuery(tmp_path / "persistent", node, "--file", tmp_path / "totals.sql")
    continuous.start()
    for copies in (2, 3):
        expected = {"paid": 27 * copies, "failed": 9 * copies}
        persistent.start()
        produce(node, "orders", orders)
        continuous.wait_until("it prints the totals", lambda: by_status(continuous.rows()) == expected)
        persistent.wait_until("it creates its topic", lambda: "totals" in clients.topics(node))
        persistent.wait_until("its topic has a record to sample", lambda: query(node, "SELECT ROWOFFSET FROM totals"))
        persistent.wait_until("it writes the totals", lambda: by_status(query(node, "SELECT ROWKEY AS `status`, total FROM totals")) == expected)
        persistent.kill()
    continuous.stop()
    node.kill()
