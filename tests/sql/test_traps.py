"""Everyday queries on topics that nobody has declared: none is silently wrong, and no odd record changes or stops one."""
import json

import pytest

from sql.probe import Probe, Refused

PEOPLE = [{"value": 20, "timestamp": "2013-01-01T10:00:00Z", "name": "x", "rating": 7, "price": "9.50", "ok": True, "tags": ["p"],
           "user": {"name": "Ann", "age": 42, "seen": "2013-01-02T01:00:00.123456+02:00"}, "id": 2**64 - 1, "code": "2013"},
          {"value": 100, "timestamp": "2013-12-02T10:00:00Z", "name": "y", "rating": 7.5, "price": "120.00", "ok": False, "tags": ["q"],
           "user": {"name": "Bob", "age": 7, "seen": "2013-01-02 00:30:00"}, "id": 2**64 - 2, "code": "2014"}]
MORNING = "BETWEEN '2013-01-01 09:00:00' AND '2013-01-01 11:00:00'"


def fill(probe, topic, values):
    """The keys count from 0."""
    probe.create_topic(topic)
    for key, value in enumerate(values):
        probe.append(topic, str(key), json.dumps(value))


@pytest.fixture
def probe():
    with Probe() as probe:
        fill(probe, "m", PEOPLE)
        yield probe


@pytest.mark.parametrize("query, expected", [
    ("avg(value) FROM m", 60),
    ("name FROM m WHERE value > 90", "y"),
    ("count(DISTINCT tumble(timestamp, '1 day')) FROM m", 2),
    ("CAST(user->seen AS DATE) FROM m LIMIT 1", "2013-01-01"),
    ("name FROM m WHERE CAST(timestamp AS TIMESTAMP) >= CAST('2013-12-01' AS TIMESTAMP)", "y"),
    ("name FROM m WHERE timestamp > CAST('2013-12-02' AS DATE)", "y"),
    ("count(*) FROM m WHERE timestamp > ago('1 hour')", 0),
    (f"name FROM m WHERE timestamp {MORNING}", "x"),
    (f"name FROM m WHERE timestamp {MORNING} EMIT CHANGES", "x"),
    (f"name FROM (SELECT name, timestamp AS t FROM m) s WHERE t {MORNING}", "x"),
    ("name FROM m WHERE '2013-01-02' > user->seen", "x"),
    (f"count(*) FROM m WHERE CAST(timestamp AS STRING) {MORNING}", 0),
    ("count(*) FROM m WHERE timestamp BETWEEN '2013' AND 'z'", 2),
    ("count(*) FROM m WHERE timestamp + name > '2013'", 2),
    ("name FROM m WHERE code < '2013-01-01'", "x"),
    ("min(CAST(name AS STRING)) FROM m", "x"),
    ("CAST('true' AS BOOLEAN)", True),
    ("sum(rating / 2) FROM m", 7.25),
    ("user->name FROM m WHERE user->name = 'Ann'", "Ann"),
    ("tags[1] FROM m LIMIT 1", "p"),
    ("round(1234, -2)", 1200),
    ("count(DISTINCT id) FROM m", 2),
])
def test_an_everyday_query_is_right(probe, query, expected):
    assert probe.sql("SELECT " + query).rows == [[expected]]


@pytest.mark.parametrize("condition", ["price > 100", "ok = 'true'", "user->age = '42'"])
def test_a_comparison_of_different_types_is_refused(probe, condition):
    with pytest.raises(Refused, match="expected"):
        probe.sql(f"SELECT count(*) FROM m WHERE {condition}")


def test_a_declared_string_is_ordered_as_text(probe):
    probe.sql("CREATE STREAM s (timestamp STRING) WITH (kafka_topic='m', value_format='JSON')")
    assert probe.sql(f"SELECT * FROM s WHERE timestamp {MORNING}").rows == []


def test_a_string_among_times_that_is_no_time_is_reported(probe):
    probe.append("m", "2", '{"timestamp": "never"}')
    result = probe.sql("SELECT name FROM m WHERE timestamp > '2013-06-01'")
    assert result.rows == [["y"]] and "no valid TIMESTAMP" in str(result.notices)


def test_a_stream_copies_times_and_numbers_unchanged(probe):
    probe.sql(f"CREATE STREAM early AS SELECT * FROM m WHERE timestamp {MORNING}")
    probe.run_queries()
    assert [json.loads(record.value) for record in probe.read("EARLY")] == PEOPLE[:1]


def test_a_stream_keeps_tombstones_and_writes_booleans(probe):
    probe.append("m", "1", None)
    probe.sql("CREATE STREAM slim AS SELECT user->age > 17 AS adult FROM m")
    probe.run_queries()
    assert [(record.key, record.value) for record in probe.read("SLIM")] == [(b"0", b'{"ADULT":true}'), (b"1", b'{"ADULT":false}'), (b"1", None)]


def test_a_table_is_read_without_its_history(probe):
    fill(probe, "orders", [{"customer": "a", "total": 10}] * 3)
    probe.sql("CREATE TABLE totals AS SELECT customer, sum(total) AS spent FROM orders GROUP BY customer")
    probe.run_queries(every_change=True)
    assert (len(probe.read("TOTALS")), probe.sql("SELECT sum(spent) FROM totals").rows) == (3, [[30]])


def test_a_persistent_query_logs_text_in_place_of_an_object_and_goes_on(probe):
    probe.sql("CREATE TABLE visits AS SELECT user->name AS who, count(*) AS n FROM m GROUP BY user->name")
    for value in {"user": "unknown"}, PEOPLE[0]:
        probe.append("m", "k", json.dumps(value))
    probe.run_queries()
    assert probe.sql("SELECT n FROM visits WHERE who = 'Ann'").rows == [[2]]
    assert probe.sql("SELECT source_offset FROM ksql_processing_log").rows == [[2]]


@pytest.mark.parametrize("field, query, expected", [
    ("true", "SELECT count(*) FROM t WHERE fraud = true", [[4]]),
    ("big", "SELECT total >= 5 AS big, count(*) FROM t WHERE total >= 0 GROUP BY big", [[False, 5], [True, 5]]),
    ("STATUS", "SELECT count(*) FROM t WHERE status = 'failed'", [[4]]),
])
def test_a_field_of_one_record_changes_the_meaning_of_no_name(probe, field, query, expected):
    fill(probe, "t", [{field: 0}] + [{"status": "failed" if i < 4 else "ok", "fraud": i < 4, "total": i} for i in range(10)])
    assert sorted(probe.sql(query).rows) == expected


@pytest.mark.parametrize("emit, notice", [("", "an expression failed once"), ("EMIT CHANGES", "1 expression failed")])
def test_a_join_on_a_nested_field_does_not_compare_all_pairs(probe, emit, notice):
    """ON fails for one user, and the notice counts how often it was computed."""
    fill(probe, "users", [{"after": {"id": n}} for n in range(50)])
    fill(probe, "orders", [{"buyer": 60}] * 20)
    result = probe.sql(f"SELECT u.ROWKEY FROM orders o JOIN LATEST('users') u ON 120 / u.after->id = o.buyer {emit}")
    assert result.rows == [["2"]] * 20 and result.notices[0].startswith(notice)


def test_a_stream_is_joined_with_a_field_of_a_tables_key(probe):
    probe.sql("CREATE TABLE t (k STRUCT<id INT, part INT> PRIMARY KEY, v INT) WITH (kafka_topic='t', format='JSON', partitions=1)")
    for part, value in (1, '{"v": 1}'), (2, '{"v": 2}'), (3, '{"v": 3}'), (2, None):
        probe.append("t", json.dumps({"id": 20, "part": part}), value)
    assert probe.sql("SELECT name, v FROM m JOIN t ON m.value = t.k->id EMIT CHANGES").rows == [["x", 1], ["x", 3]]
