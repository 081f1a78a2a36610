"""Generated queries give DuckDB's rows, over JSON records with nested, mixed and missing values.

The stream `a` is declared. The topic `b` has records of the same shape, and gets its types from a sample. random_queries.py lists where
the two languages differ.
"""
import datetime
import json
import random
from decimal import Decimal

import pytest

from sql import duck
from sql.probe import Probe, Refused
from sql.random_queries import MACROS, START_MS, TEXTS, Grammar, for_duckdb, for_weir

FIELDS = """id INTEGER, g INTEGER, i BIGINT, d DOUBLE, price DECIMAL(6, 2), s VARCHAR, mixed VARCHAR, ok BOOLEAN, ms BIGINT, born VARCHAR,
    numbers «ARRAY<INTEGER>¦INTEGER[]», r STRUCT«<¦(»x INTEGER, name VARCHAR, sub STRUCT«<¦(»y BIGINT«>>¦))»"""
KINDS = ["expressions", "groups", "joins", "subqueries", "combinations", "orders", "windows", "pushed_rows", "pushed_groups"]
RECORDS, PARTITIONS = 40, 3


def make_value(rng):
    def some(**fields):
        return {name: None if rng.random() < 0.08 else value for name, value in rng.sample(list(fields.items()), len(fields)) if rng.random() < 0.92}

    return some(g=rng.randrange(4), i=rng.randint(-9, 9), d=rng.choice([rng.randint(-40, 40) / 8, rng.randrange(4)]), price=rng.randint(-60, 60) / 20,
                s=rng.choice(TEXTS), mixed=rng.choice([12, -3, 1.5, True, "a", "12"]), ok=rng.random() < 0.6,
                ms=rng.choice([0, START_MS]) + rng.choice([0, -1, rng.randint(-10**9, 10**9)]), born=rng.choice(["2024-02-29", "1970-01-01", "1899-12-31"]),
                numbers=rng.choices([1, 2, 3, -4, None], k=rng.randrange(5)), r=some(x=rng.randrange(5), name=rng.choice(TEXTS), sub=some(y=rng.randint(-2, 2))))


def load(probe, judge, directory, rng):
    for topic in "ab":
        probe.create_topic(topic, PARTITIONS)
        offsets, lines = [0] * PARTITIONS, []
        for number in range(RECORDS):
            key, time = rng.randrange(20), START_MS + 1000 * (number + rng.randint(-5, 5))
            partition, value = key % PARTITIONS, {"id": number, **make_value(rng)} if topic == "a" or rng.random() < 0.9 else None
            probe.append(topic, f"k{key}", value and json.dumps(value, ensure_ascii=number % 2), time, partition)
            lines.append(json.dumps({"ROWKEY": f"k{key}", "ROWTIME": time, "ROWPARTITION": partition, "ROWOFFSET": offsets[partition], **(value or {})}))
            offsets[partition] += 1
        (directory / topic).write_text("\n".join(lines))
        judge.execute(f"""CREATE TABLE all_{topic} (ROWKEY VARCHAR, ROWTIME BIGINT, ROWPARTITION INTEGER, ROWOFFSET BIGINT, {for_duckdb(FIELDS)});
            COPY all_{topic} FROM '{directory / topic}' (FORMAT json);
            CREATE TABLE {topic} AS FROM all_{topic} WHERE id IS NOT NULL""")
    judge.execute("CREATE TABLE latest_b AS FROM all_b QUALIFY ROWOFFSET = max(ROWOFFSET) OVER (PARTITION BY ROWKEY) AND id IS NOT NULL")
    for name, body in MACROS.items():
        judge.execute(f"CREATE MACRO ksql_{name} AS {body}")
    probe.sql(f"CREATE STREAM a (ROWKEY VARCHAR KEY, {for_weir(FIELDS)}) WITH (KAFKA_TOPIC = 'a', VALUE_FORMAT = 'JSON')")


def normalize(value):
    if isinstance(value, (list, tuple)):
        return [normalize(item) for item in value]
    if isinstance(value, datetime.date):
        return value.isoformat(timespec="milliseconds") if isinstance(value, datetime.datetime) else value.isoformat()
    if type(value) in (int, float, Decimal):
        return round(float(value) + 1.234e-9, 7) + 0.0  # the addend keeps short fractions away from the point where rounding turns
    return value


def find_difference(probe, kind, query, expected):
    try:
        result = probe.sql(query)
    except Refused as refusal:
        return str(refusal)
    ours, theirs = normalize(result.table if kind == "pushed_groups" else result.rows), normalize(expected)
    if kind != "orders":
        ours, theirs = sorted(ours, key=repr), sorted(theirs, key=repr)
    return next((f"{x} instead of {y} {result.notices}" for x, y in zip(ours + ["no row"], theirs + ["no row"]) if repr(x) != repr(y)), None)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("seed, count", [(0, 100), *(pytest.param(seed, 500, marks=pytest.mark.soak) for seed in range(1, 3))])
def test_queries_agree_with_duckdb(kind, seed, count, tmp_path):
    """Each query that DuckDB can run gives the same rows in weir. More than count / 2 of the queries have rows."""
    generate, differences, refusals, with_rows = getattr(Grammar(f"{kind} {seed}"), kind), [], [], 0
    judge = duck.Database()
    with Probe() as probe:
        load(probe, judge, tmp_path, random.Random(f"{kind} {seed}"))
        for number, query in enumerate(generate() for _ in range(2 * count)):
            if number >= count and with_rows > count / 2:
                break
            try:
                expected = judge.execute(for_duckdb(query))
            except duck.Refusal as refusal:
                refusals.append(str(refusal))
                continue
            with_rows += bool(expected)
            if difference := find_difference(probe, kind, for_weir(query), expected):
                differences.append(f"{for_weir(query)}\n    {difference}")
    if differences:
        pytest.fail("\n".join([f"{len(differences)} queries differ; the shortest:", *sorted(differences, key=len)[:4]]), pytrace=False)
    assert len(refusals) <= count / 20, refusals[:3]
    assert with_rows > count / 2
