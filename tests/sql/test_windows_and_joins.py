"""The final result of each kind of window and join is DuckDB's, for push queries, persistent queries and one-time queries."""
import json
import random
from collections import Counter

import pytest

from sql import duck
from sql.probe import Probe

SOURCES = {"a": "STREAM", "b": "STREAM", "s": "TABLE", "t": "TABLE"}
AGGREGATES = "count(*) AS n, count(v) AS known, coalesce(sum(v), 0) AS total, min(v) AS low, max(v) AS high"
BY_WINDOW = f"SELECT g, WINDOWSTART AS since, WINDOWEND AS until, {AGGREGATES} FROM a WINDOW {{}} GROUP BY g HAVING g < 99"
GROUPED = "(FROM a WHERE g < 99)"
HOPS = f"SELECT g, w, w + 100, {AGGREGATES} FROM {GROUPED}, range(0, 9000, {{}}) r(w) WHERE time BETWEEN w AND w + 99 GROUP BY g, w"
SESSIONS = f"""SELECT g, min(time), max(time), {AGGREGATES} FROM (
    SELECT *, count(*) FILTER (gap > 40) OVER (PARTITION BY g ORDER BY time) AS number FROM (
        SELECT *, time - lag(time) OVER (PARTITION BY g ORDER BY time) AS gap FROM {GROUPED})) GROUP BY g, number"""
VERSIONS = "(SELECT *, lead(time, 1, 99999) OVER (PARTITION BY k ORDER BY time) AS replaced FROM t_records)"
WINDOWS = {"TUMBLING (SIZE 100 MILLISECONDS": HOPS.format(100), "HOPPING (SIZE 100 MILLISECONDS, ADVANCE BY 30 MILLISECONDS": HOPS.format(30),
           "SESSION (40 MILLISECONDS": SESSIONS}


def queries():
    """Yields a name, the kind of the result, the query, and DuckDB's if that differs."""
    for window, theirs in WINDOWS.items():
        for emit in "CHANGES", "FINAL":
            yield f"{window.split()[0]}-{emit}", "TABLE", BY_WINDOW.format(f"{window}, GRACE PERIOD 1 SECOND)") + f" EMIT {emit}", theirs
    yield "having", "TABLE", f"SELECT g, {AGGREGATES} FROM a WHERE g IS NOT NULL GROUP BY g HAVING count(*) % 2 = 0", None
    yield "filtered-table", "TABLE", "SELECT k, v FROM s WHERE v > 0", None
    yield "retraction", "TABLE", "SELECT g, count(*) AS n, sum(v) AS total FROM s WHERE v > -20 AND g >= 0 GROUP BY g HAVING count(*) > 0", None
    for join, key in ("INNER", "x.k"), ("LEFT", "x.k"), ("RIGHT", "y.k"), ("FULL", "ROWKEY"):
        ours, theirs = (f"SELECT {column} AS id, x.v, y.v FROM {{}} x {join} JOIN {{}} y {{}} ON x.k = y.k" for column in (key, "coalesce(x.k, y.k)"))
        yield f"tables-{join}", "TABLE", ours.format("s", "t", ""), theirs.format("s", "t", "")
        yield (f"streams-{join}", "STREAM", ours.format("a", "b", "WITHIN (50 MILLISECONDS, 120 MILLISECONDS) GRACE PERIOD 1 SECOND"),
               theirs.format("a", "b", "") + " AND y.time BETWEEN x.time - 50 AND x.time + 120")
    for join in "INNER", "LEFT":
        yield f"foreign-key-{join}", "TABLE", f"SELECT s.k, s.v, t.v FROM s {join} JOIN t ON s.g = t.k", None
        yield (f"look-up-{join}", "STREAM", f"SELECT a.k, a.v, t.v FROM a {join} JOIN t ON a.k = t.k",
               f"SELECT a.k, a.v, t.v FROM a ASOF LEFT JOIN t_records t ON a.k = t.k AND a.time >= t.time WHERE t.is_row OR {join == 'LEFT'}")
        for name, term in ("column", "t.g"), ("expression", "t.k % 3 + t.g"):
            yield (f"look-up-{name}-{join}", "STREAM", f"SELECT a.g, a.v, t.v FROM a {join} JOIN t ON a.g = {term}",
                   f"SELECT a.g, a.v, t.v FROM a {join} JOIN {VERSIONS} t ON a.g = {term} AND a.time BETWEEN t.time AND t.replaced")
    yield "three-tables", "TABLE", "SELECT s.k, t.v, u.v FROM s JOIN t ON s.k = t.k LEFT JOIN s u ON s.k = u.k", None


def generate(seed):
    """(source, key, value, time), in the order of time. The last records close the windows of each partition."""
    rng, records = random.Random(seed), []
    for time in sorted(rng.sample(range(3000), 500)):
        source = rng.choice("aaabbst")
        value = {name: rng.choice([number] * 9 + [None]) for name, number in (("g", rng.randrange(6)), ("v", rng.randint(-50, 50))) if rng.random() < 0.95}
        records.append((source, rng.randrange(15), None if SOURCES[source] == "TABLE" and rng.random() < 0.25 else value, time))
    return records + [(source, key, {"g": 99, "v": 0}, 20000) for key in range(99, 120) for source in "ab"]


@pytest.fixture(scope="module", params=[1, 2, *(pytest.param(seed, marks=pytest.mark.soak) for seed in range(3, 20))])
def data(request):
    records, database = generate(request.param), duck.Database()
    for name, kind in SOURCES.items():
        rows = [(key, (value or {}).get("g"), (value or {}).get("v"), time, value is not None) for source, key, value, time in records if source == name]
        database.execute(f"CREATE TABLE {name}_records AS FROM (VALUES {str(rows)[1:-1].replace('None', 'NULL')}) r(k, g, v, time, is_row)")
        database.execute(f"CREATE TABLE {name} AS FROM {name}_records" + " QUALIFY time = max(time) OVER (PARTITION BY k) AND is_row" * (kind == "TABLE"))
    return request.param, records, database


@pytest.mark.parametrize("name, kind, ours, theirs", [pytest.param(*query, id=query[0]) for query in queries()])
def test_the_final_result_is_duckdbs(data, name, kind, ours, theirs):
    """The persistent query is restarted several times, and its topic is read by a one-time query."""
    seed, records, database = data
    expected = Counter(database.execute(theirs or ours))
    once, _, emit = ours.partition(" EMIT ")

    def check(rows):
        assert Counter(map(tuple, rows)) == expected

    with Probe(seed) as probe:
        for source, its_kind in SOURCES.items():
            probe.sql(f"CREATE {its_kind} {source} (k INT {'PRIMARY ' * (its_kind == 'TABLE')}KEY, g INT, v INT) "
                      f"WITH (kafka_topic='{source}', format='JSON', partitions={1 + seed % 3})")
        probe.sql(f"CREATE {kind} result AS {ours}")
        for number, (source, key, value, time) in enumerate(records):
            probe.append(source, str(key), None if value is None else json.dumps(value), time)
            if number % 90 == 0:
                probe.run_queries()
                probe.stop_queries()
        probe.run_queries()
        pushed = probe.sql(f"{once} EMIT {emit or 'CHANGES'}")
        check(pushed.table if kind == "TABLE" else pushed.rows)
        check(probe.sql(f"SELECT {', '.join(pushed.columns)} FROM result").rows)
        if "look-up" not in name:  # a one-time query sees a table as it is now
            check(probe.sql(once.replace("ROWKEY", "coalesce(x.k, y.k)")).rows)
