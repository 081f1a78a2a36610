"""EMIT CHANGES while the cluster changes. tests/unit/sql/test_push.c tests the order of rows."""
from sql.support import Record, RunningQuery, create_topic, produce, query as run_query


def wait_for_count(query, count):
    query.wait_until(f"it has counted {count} records", lambda: query.rows()[-1:] == [{"N": count}])


def test_counts_through_new_partitions_and_a_restart(node, tmp_path):
    """A query counts each record once, although partitions are added and its broker is killed."""
    create_topic(node, "orders", ["a", "b"], partitions=1)
    query = RunningQuery(tmp_path / "query", node, "SELECT count(*) AS n FROM orders EMIT CHANGES").start()
    wait_for_count(query, 2)
    node.weir("topics", "--alter", "--topic", "orders", "--partitions", "2")
    produce(node, "orders", [Record("c", partition=1)])
    wait_for_count(query, 3)
    node.kill()
    node.start()
    produce(node, "orders", [Record("d", partition=0), Record("e", partition=1)])
    wait_for_count(query, 5)
    query.kill()


def test_fails_if_its_topic_is_deleted(broker, topic, tmp_path, capfd):
    """A query doesn't wait for ever for a topic that is gone."""
    create_topic(broker, topic, ["a"])
    query = RunningQuery(tmp_path / "query", broker, f"SELECT count(*) AS n FROM {topic} EMIT CHANGES").start()
    wait_for_count(query, 1)
    broker.weir("topics", "--delete", "--topic", topic)
    assert query.wait() == 1
    assert "deleted" in capfd.readouterr().err


def test_partitions_that_are_ahead_wait_for_the_others(broker, topic):
    """Each partition is later than the one before it, and larger than its buffer. Yet all rows come once, by time."""
    create_topic(broker, topic, [Record("x" * 4000, partition=i // 3000, timestamp=i + 1) for i in range(9000)], partitions=3)
    rows = run_query(broker, f"SELECT ROWTIME - 1 AS t FROM {topic} EMIT CHANGES LIMIT 9000")
    assert [row["T"] for row in rows] == list(range(9000))
