"""With records out of order and beyond the grace period, windows and joins give the results of Kafka Streams (LateRecords.java)."""
import random
from collections import Counter
from pathlib import Path

import pytest

from harness import kafka
from harness.process import run
from sql.probe import Probe

pytestmark = [pytest.mark.java, pytest.mark.xdist_group("late_records")]

GRACE = "GRACE PERIOD 50 MILLISECONDS"
WINDOWS = {"TUMBLING": "SIZE 100 MILLISECONDS", "HOPPING": "SIZE 100 MILLISECONDS, ADVANCE BY 30 MILLISECONDS", "SESSION": "40 MILLISECONDS"}
QUERIES = {
    **{f"{kind}_{emit}": f"TABLE result AS SELECT k, count(*) FROM a WINDOW {kind} ({size}, {GRACE}) GROUP BY k EMIT {emit}"
       for kind, size in WINDOWS.items() for emit in ("CHANGES", "FINAL")},
    **{f"{kind}_JOIN": f"STREAM result AS SELECT {key}, a.v, b.v FROM a {kind} JOIN b WITHIN 40 MILLISECONDS {GRACE} ON a.k = b.k"
       for kind, key in (("INNER", "a.k"), ("LEFT", "a.k"), ("FULL", "ROWKEY"))}}

rng = random.Random(1)
# Times are multiples of 10, so many records are exactly at a limit.
RECORDS = [(rng.choice("ab"), rng.choice("xyz"), str(i), 10 * (30 + i - rng.choice([0, 0, rng.randrange(25)]))) for i in range(600)]


@pytest.fixture(scope="module")
def streams_results(tmp_path_factory):
    command = kafka.java_program(f"streams-{kafka.VERSION}", Path(__file__).with_name("LateRecords.java"))
    lines = "".join(" ".join(map(str, record)) + "\n" for record in RECORDS)
    return run(*command, input=lines, cwd=tmp_path_factory.mktemp("streams"), timeout=600).stdout.splitlines()


def as_line(name, record):
    start = [str(int.from_bytes(record.key[-8:]))] if len(record.key) > 1 else []
    return " ".join([name, chr(record.key[0]), *start, *(field.strip('"') or "null" for field in (record.value or b"").decode().split(","))])


@pytest.mark.parametrize("name", QUERIES)
def test_each_result_is_that_of_kafka_streams(streams_results, name):
    expected = Counter(line for line in streams_results if line.startswith(name))
    with Probe() as probe:
        for topic in "ab":
            probe.sql(f"CREATE STREAM {topic} (k STRING KEY, v STRING) WITH (kafka_topic='{topic}', value_format='DELIMITED', partitions=1)")
        probe.sql("CREATE " + QUERIES[name])
        for record in RECORDS:
            probe.append(*record)
            probe.run_queries(every_change=True)
        got = Counter(as_line(name, record) for record in probe.read("RESULT"))
    assert expected and (sorted(got - expected), sorted(expected - got)) == ([], [])
