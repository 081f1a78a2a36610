"""Statements and records that try to take a server's memory, or to change the results of others."""
import json
import resource

import pytest

from harness import VARIANT
from sql.probe import Probe, Refused

HUGE = "LPAD('', 30000000, LPAD('', 1000, 'x'))"


@pytest.fixture
def probe():
    with Probe() as p:
        if VARIANT == "opt":  # sanitizers reserve terabytes
            resource.prlimit(p.process.pid, resource.RLIMIT_AS, (1 << 30, 1 << 30))
            resource.prlimit(p.process.pid, resource.RLIMIT_CPU, (10, 10))
        p.create_topic("t")
        yield p


def write(probe, values):
    for value in values:
        probe.append("t", "k", json.dumps(value))


def repeat(pattern, n):
    return ", ".join(pattern.format(i) for i in range(n))


def nest(item, n):
    return f"SELECT {item} AS x FROM ({nest(item, n - 1)})" if n else "SELECT 1 AS x"


def struct(prefix, n, value=1):
    return f"STRUCT({repeat(f'{prefix}{{}} := {value}', n)})"


BOMBS = {
    "items": (f"SELECT SPLIT({HUGE}, '')", "32 MiB"),
    "type-of-aggregates": (nest("TOPK(1, x, x, x, 1)", 30), "too many levels"),
    "types-of-columns": (f"SELECT {repeat('x', 2000)} FROM ({nest(struct('n' * 900, 9, 'x'), 4)}) LIMIT 0", "too large"),
    "types-of-pushed-columns": (f"SELECT {repeat('EXPLODE(ARRAY[s]) AS c{}', 2000)} FROM t EMIT CHANGES", "too large"),
    "row": (f"SELECT {repeat('x', 2000)} FROM (SELECT {HUGE} AS x)", "too large"),
    "pushed-row": (f"SELECT {repeat(f'EXPLODE(ARRAY[{HUGE}])', 500)} FROM t EMIT CHANGES", "too large"),
    "distinct": (f"SELECT TOPK(DISTINCT {repeat('x', 2000)}, 1) FROM (SELECT {HUGE} AS x)", "too large"),
    "table-functions": (f"SELECT {repeat('CUBE_EXPLODE(GENERATE_SERIES({0}, {0} + 14))[1]', 500)} FROM t EMIT CHANGES LIMIT 1", "too large"),
    "common-types": (f"SELECT COALESCE({repeat('x, y', 10000)}) FROM (SELECT {struct('a', 1999)} AS x, {struct('b', 1999)} AS y)", "different STRUCTs"),
    "patterns": ("SELECT ARRAY[" + repeat("REGEXP_EXTRACT('(a{{9}}b|c){{900}}', ROWKEY)", 60000) + "] FROM t", "regular expressions"),
    "casts": (f"SELECT TRANSFORM(GENERATE_SERIES(1, 9000), i => CAST(x AS STRUCT<{repeat('b{} INT', 1999)}>)->b0) FROM (SELECT {struct('a', 1999)} AS x)",
              "too many steps"),
}


@pytest.mark.parametrize("name", BOMBS)
def test_a_small_statement_cannot_take_gigabytes_or_hours(probe, name):
    statement, expected = BOMBS[name]
    write(probe, [{"s": {f"{i:0250}": 1 for i in range(1000)}}])
    try:
        message = " ".join(probe.sql(statement).notices)
    except Refused as refusal:
        message = str(refusal)
    assert expected in message


@pytest.mark.parametrize("stranger", [{"userid": 0}, {"userId": 0.5}, {"userId": 10 ** 30}])
def test_one_record_does_not_change_what_the_others_give(probe, stranger):
    write(probe, [stranger] + [{"userId": 123456789}] * 100)
    assert probe.sql("SELECT DISTINCT CAST(userid / 2 AS STRING) FROM t WHERE ROWOFFSET > 0").rows == [["61728394"]]


def test_a_sampled_double_rounds_no_integer(probe):
    write(probe, [{"id": 0.5}, {"id": 2 ** 53 + 1}])
    result = probe.sql("SELECT id FROM t")
    assert result.rows == [[0.5]] and "didn't fit" in result.notices[0]


@pytest.mark.parametrize("item, message", [("SUM(1e308)", "too large"), ("TRANSFORM(ARRAY[7], n => (SELECT n))", "lambda")])
def test_a_result_that_would_be_wrong_is_refused(probe, item, message):
    write(probe, [{"n": 1}, {"n": 2}])
    with pytest.raises(Refused, match=message):
        probe.sql(f"SELECT {item} FROM t")


def test_a_full_list_leaves_the_other_aggregates_right(probe):
    write(probe, [{"n": n} for n in range(300)])
    result = probe.sql("""SELECT ARRAY_LENGTH(COLLECT_LIST(LPAD('', 9985, 'x'))), COUNT(*), COUNT_DISTINCT(LPAD(CAST(n AS STRING), 9000, 'x')),
                          LEN(MAX(LPAD('', n * 50, 'x'))) FROM t EMIT CHANGES""")
    assert result.table == [[79, 300, 300, 299 * 50]] and "COLLECT_LIST" in result.notices[-1]


def test_a_table_takes_back_only_what_an_aggregate_has_taken(probe):
    for key, value in ("a", '{"n":500000}'), ("b", '{"n":500000}'), ("c", '{"n":500000}'), ("b", None):
        probe.append("t", key, value)
    assert probe.sql("SELECT ARRAY_LENGTH(COLLECT_LIST(LPAD('', n, 'x'))), COUNT(*) FROM LATEST('t') EMIT CHANGES").table == [[1, 2]]
