"""Flink SQL counts the visits of each page in each second, from one topic into another (Visits.java), and runs what `weir sql --flink` prints."""
import json
import random
from collections import Counter
from pathlib import Path

import pytest

from clients.workload import ROUNDS, TopicReader, kill_each_broker, wait_for_first_output
from harness import clients, kafka
from harness.node import WEIR
from harness.process import Process
from harness.wait import until

VISITS, PAGES, STEP_MS = 1000, 7, 10

pytestmark = [pytest.mark.soak, pytest.mark.java]


def expected_rows(visits):
    """(page, its first visit, number of visits) for each page and second. The window of the last second is still open."""
    windows = {}
    for visit in visits:
        if visit["ms"] // 1000 < visits[-1]["ms"] // 1000:
            windows.setdefault((visit["page"], visit["ms"] // 1000), []).append(visit["ms"])
    return sorted((page, min(times), len(times)) for (page, _), times in windows.items())


@pytest.mark.parametrize("rounds", ROUNDS)
def test_each_window_is_written_once(cluster, tmp_path, rounds):
    """A Flink job writes each window's result exactly once, although each broker is killed and the job dies between a checkpoint and its
    commit. The next job resumes from that checkpoint and commits the prepared transactions."""
    command = [*kafka.java_program("flink-2.3.0", Path(__file__).with_name("Visits.java")), cluster.bootstrap]
    for topic in ("visits", "counted"):
        clients.create_topic(cluster, topic, replicas=3)
    job, output, visits = Process(tmp_path / "job", command), TopicReader(cluster, "counted", 1), []

    def start_job():
        job.start()
        until("the job runs", lambda: "Completed checkpoint" in job.output() or not job.alive(), seconds=600)  # Flink starts slowly
        assert job.alive()

    def write():
        new = [{"page": f"p{i % PAGES}", "ms": i * STEP_MS} for i in range(len(visits), len(visits) + VISITS)]
        cluster.weir("produce", "--topic", "visits", input="".join(f"{json.dumps(visit)}\n" for visit in new))
        visits.extend(new)

    def check_rows():
        expected = expected_rows(visits)
        output.read_until("all windows are written", lambda: len(output.distinct_values()) >= len(expected))
        assert sorted((row["page"], row["since"], row["visits"]) for row in map(json.loads, output.values()[0])) == expected

    def kill_job_after_checkpoint():
        """True if the job has left rows that aren't committed."""
        wait_for_first_output(cluster, "counted", write)
        (job.dir / "die").touch()
        assert job.wait() == 137
        (job.dir / "die").unlink()
        uncommitted = TopicReader(cluster, "counted", 1, "read_uncommitted").read_to_end().distinct_values()
        committed = TopicReader(cluster, "counted", 1).read_to_end().distinct_values()
        checkpoint = max(job.dir.glob("checkpoints/*/chk-*/_metadata"), key=lambda path: path.stat().st_mtime)
        job.command = [*command, checkpoint.parent]
        start_job()
        write()  # a checkpoint has no watermark, so only new input closes the windows that were open in it
        check_rows()
        return uncommitted - committed

    start_job()
    kill_each_broker(cluster, write, check_rows, rounds)
    until("the job has died before a commit", kill_job_after_checkpoint, seconds=800)


SOURCES = "".join(f"CREATE STREAM {name} (k {key} KEY, g STRING, v INT, d DOUBLE, ok BOOLEAN) WITH (kafka_topic='{name}', value_format='JSON');"
                  for name, key in [("x", "STRING"), ("y", "BIGINT")])
AGGREGATES = "WINDOWSTART AS since, WINDOWEND AS until, count(*) AS n, count(v), sum(v), min(d), max(v), avg(v)"
EXPORTED = {
    "filtered": "STREAM AS SELECT *, v * 2 - 1 AS odd, d + v AS total, NOT v >= 3 AS small FROM y "
                "WHERE NOT (g = 'a' AND v < 5) AND (d <= 2.5 OR ok <> FALSE OR v > 7 OR ok = TRUE OR g IS NULL)",
    "tumbled": f"TABLE AS SELECT g, {AGGREGATES} FROM x WINDOW TUMBLING (SIZE 5 SECONDS, GRACE PERIOD 1 SECOND) GROUP BY g EMIT FINAL",
    "hopped": f"TABLE WITH (key_format='JSON') AS SELECT g, ok, {AGGREGATES} FROM x WINDOW HOPPING (SIZE 2 MINUTES, ADVANCE BY 30 SECONDS, "
              "GRACE PERIOD 1 SECOND) WHERE v > 0 GROUP BY g, ok HAVING count(*) > 1 EMIT FINAL",
    **{f"streams_{join}": f"STREAM AS SELECT x.g, x.k, x.v, y.v FROM x {join} JOIN y WITHIN (2 SECONDS, 5 SECONDS) GRACE PERIOD 1 SECOND ON x.g = y.g"
       for join in ("inner", "left")}}


def write_generated(node):
    """Fields may be missing or null. The last records close all windows."""
    rng, producer, start = random.Random(1), clients.producer(node), 1798452000000
    for topic in "xy":
        clients.create_topic(node, topic, config={"retention.ms": -1})
    for i in range(400):
        topic, value = rng.choice("xy"), {"g": rng.choice("abcd"), "v": rng.randrange(10), "d": rng.randrange(20) / 4, "ok": rng.random() < 0.5}
        value = json.dumps({name: rng.choice([field] * 9 + [None]) for name, field in value.items() if rng.random() < 0.95})
        producer.produce(topic, value, i.to_bytes(8) if topic == "y" else rng.choice("abc"),
                         timestamp=start + 500 * i)
    for topic in "xy":
        producer.produce(topic, '{"g":"z","v":1,"ok":true}', bytes(8) if topic == "y" else "end", timestamp=start + 10**6)
    assert producer.flush(60) == 0


def test_an_exported_query_gives_the_same_rows_on_flink(node, tmp_path):
    """These queries have each form that sql/flink/flink.c accepts."""
    def rows(lines):
        return Counter(frozenset((name, value) for name, value in json.loads(line).items() if not name.startswith("WINDOW")) for line in lines)

    write_generated(node)
    statements = [f"CREATE {query.replace(' ', f' {name} ', 1)};" for name, query in EXPORTED.items()]
    for name in EXPORTED:
        clients.create_topic(node, f"{name.upper()}-flink", config={"retention.ms": -1})
    node.weir("sql", SOURCES)
    scripts = [node.weir("sql", "--flink", statement).stdout for statement in statements]
    node.weir("sql", "".join(statements))
    Process(tmp_path / "server", [WEIR, "sql", "server", "--bootstrap-server", node.bootstrap, "--port", 0, "--state-dir", "."]).start()
    java = kafka.java_program("flink-2.3.0", Path(__file__).with_name("Statements.java"), lambda *words: kafka.java(*words, heap="2g"))
    job = Process(tmp_path / "job", [*java, *scripts]).start()
    until("Flink runs", lambda: "all scripts have started" in job.output() or 'thread "main"' in job.output(), seconds=600)
    assert "all scripts have started" in job.output()

    for name in EXPORTED:
        def differences():
            ours = rows(node.weir("sql", "--json", f"SELECT * FROM {name}").stdout.splitlines())
            theirs = rows(TopicReader(node, f"{name.upper()}-flink", 1).read_to_end().values()[0])
            return (ours - theirs, theirs - ours) if len(ours) > 20 else "too few rows"
        until(f"both have the same rows in {name}", lambda: differences() == ({}, {}), state=differences)
