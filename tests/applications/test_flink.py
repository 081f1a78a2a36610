"""Flink SQL counts the visits of each page in each second, from one topic into another (Visits.java), and runs the query of docs/sql.md."""
import json
import re
from pathlib import Path

import pytest

from clients.workload import ROUNDS, TopicReader, kill_each_broker, wait_for_first_output
from harness import ROOT, clients, documents, kafka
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
    command = [*kafka.java_program("flink-2.2.1", Path(__file__).with_name("Visits.java")), cluster.bootstrap]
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


def test_the_query_of_the_sql_guide(node, tmp_path):
    """The query at the end of docs/sql.md gives the sales that the page names."""
    files = documents.files((ROOT / "docs/sql.md").read_text())
    clients.create_topic(node, "orders")
    node.weir("produce", "--topic", "orders", input="\n".join(re.findall(r'\{"id".*\}', files["shop.sql"])))
    *statements, _ = files["flink.sql"].replace("localhost:9092", node.bootstrap).split(";")
    job = Process(tmp_path / "job", [*kafka.java_program("flink-2.2.1", Path(__file__).with_name("Statements.java")), *statements]).start()

    def rows():
        return re.findall(r"\+I\[2026-12-01T(.*), (\d+)\]", job.output())

    until("two windows have closed", lambda: len(rows()) >= 2 or not job.alive(), seconds=600)
    assert rows() == [("09:00", "175"), ("10:00", "250")]
