"""The rows for `weir sql`. At a scale of 1, the topic has 5 million JSON records of 200 bytes in six partitions."""
import json
import os
import statistics
import subprocess
import threading
import time

from harness import clients
from harness.node import WEIR
from harness.process import run

PARTITIONS, SIZE, LIVE_PER_S = 6, 200, 200


def order(number):
    """Every tenth order has failed."""
    text = (f'{{"id":{number},"customer":"c-{number % 9973}","status":"{"paid" if number % 10 else "failed"}",'
            f'"total":{number % 50000 / 100},"items":[{{"sku":"A-{number % 997}","count":2}}],"express":false,"note":"')
    return text.ljust(SIZE - 2, "x") + '"}'


def timed(*command):
    """Returns the seconds that a command takes, and the result of run()."""
    began = time.monotonic()
    done = run(*command, timeout=1800)
    return time.monotonic() - began, done


class Queries:
    """The group of these rows. Bench inherits from it."""

    def sql_command(self, statement):
        return [WEIR, "sql", "--bootstrap-server", self.node.bootstrap, "--json", statement]

    def count_rows(self, failed):
        count = self.sql_command("SELECT count(*) AS n FROM orders WHERE status = 'failed'")
        for _ in range(2):  # the first run warms up the broker
            seconds, done = timed("/usr/bin/time", "--format=%M", *count)
        # With its default queue, kcat would often sleep for a second.
        jq_seconds, jq = timed("sh", "-c", f"kcat -C -b {self.node.bootstrap} -t orders -e -q -X fetch.wait.max.ms=5 "
                               "-X queued.min.messages=1000000 -X queued.max.messages.kbytes=262144 "
                               """| jq -n 'reduce (inputs | select(.status == "failed")) as $order (0; . + 1)'""")
        assert json.loads(done.stdout)["n"] == int(jq.stdout) == failed
        self.report("sql_count_s", seconds)
        self.report("sql_count_jq_s", jq_seconds)
        self.report("sql_count_gain", jq_seconds / seconds)
        self.report("sql_count_mib", int(done.stderr.split()[-1]) / 1024)

    def last_records_row(self):
        runs = [timed(*self.sql_command("SELECT * FROM orders ORDER BY offset DESC LIMIT 10")) for _ in range(21)]
        assert all(done.stdout.count("\n") == 10 for _, done in runs)
        self.report("sql_last_ms", 1000 * statistics.median(seconds for seconds, _ in runs))
        self.report("sql_last_max_ms", 1000 * max(seconds for seconds, _ in runs))

    def latency_rows(self, records):
        producer = clients.producer(self.node, {"linger.ms": 0, "socket.nagle.disable": True})

        def send(count):
            for number in range(count):
                producer.produce("live", json.dumps({"sent": time.monotonic()}), partition=number % PARTITIONS)
                time.sleep(1 / LIVE_PER_S)
            producer.flush()

        send(PARTITIONS)
        command = self.sql_command(f"SELECT sent FROM live EMIT CHANGES LIMIT {PARTITIONS + records}")
        with subprocess.Popen(command, stdout=subprocess.PIPE) as query:
            for _ in range(PARTITIONS):
                query.stdout.readline()
            threading.Thread(target=send, args=[records]).start()
            delays = sorted(time.monotonic() - json.loads(line)["sent"] for line in query.stdout)
        assert len(delays) == records
        self.report("sql_live_p50_ms", 1000 * delays[records // 2])
        self.report("sql_live_p99_ms", 1000 * delays[records * 99 // 100])

    def group_sql(self):
        records = int(self.scale * 500_000) * 10
        self.start("sql")
        self.create(["orders", "live"], PARTITIONS)
        with subprocess.Popen(["kcat", "-P", "-b", self.node.bootstrap, "-t", "orders", "-K", " "], stdin=subprocess.PIPE,
                              text=True) as kcat:
            kcat.stdin.writelines(f"{number} {order(number)}\n" for number in range(records))
        os.sync()
        self.count_rows(records // 10)
        self.last_records_row()
        self.latency_rows(max(1000, int(4000 * self.scale)))
