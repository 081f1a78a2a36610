"""The row for `weir sql`. The topic has 5 million JSON records of 200 bytes in six partitions."""
import json
import os
import statistics
import subprocess
import threading
import time

from frame import Figure, Row, Target
from harness import clients
from harness.node import WEIR
from harness.process import run
from sites import one_node

PARTITIONS, SIZE, LIVE_PER_S = 6, 200, 200
SECONDS, RECORDS = 20, 5_000_000  # of a turn at full scale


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


def sql_command(site, statement):
    return [WEIR, "sql", "--bootstrap-server", site.bootstrap, "--json", statement]


def count_figures(site, failed):
    count = sql_command(site, "SELECT count(*) AS n FROM orders WHERE status = 'failed'")
    seconds, done = timed("/usr/bin/time", "--format=%M", *count)
    # With its default queue, kcat would often sleep for a second.
    jq_seconds, jq = timed("sh", "-c", f"kcat -C -b {site.bootstrap} -t orders -e -q -X fetch.wait.max.ms=5 "
                           "-X queued.min.messages=1000000 -X queued.max.messages.kbytes=262144 "
                           """| jq -n 'reduce (inputs | select(.status == "failed")) as $order (0; . + 1)'""")
    assert json.loads(done.stdout)["n"] == int(jq.stdout) == failed
    return {"count_s": seconds, "jq_s": jq_seconds, "count_mib": int(done.stderr.split()[-1]) / 1024}


def last_records_ms(site):
    runs = [timed(*sql_command(site, "SELECT * FROM orders ORDER BY offset DESC LIMIT 10")) for _ in range(21)]
    assert all(done.stdout.count("\n") == 10 for _, done in runs)
    return 1000 * statistics.median(seconds for seconds, _ in runs)


def live_p99_ms(site, records):
    producer = clients.producer(site, {"linger.ms": 0, "socket.nagle.disable": True})

    def send(count):
        for number in range(count):
            producer.produce("live", json.dumps({"sent": time.monotonic()}), partition=number % PARTITIONS)
            time.sleep(1 / LIVE_PER_S)
        producer.flush()

    send(PARTITIONS)
    command = sql_command(site, f"SELECT sent FROM live EMIT CHANGES LIMIT {PARTITIONS + records}")
    with subprocess.Popen(command, stdout=subprocess.PIPE) as query:
        for _ in range(PARTITIONS):
            query.stdout.readline()
        threading.Thread(target=send, args=[records]).start()
        delays = sorted(time.monotonic() - json.loads(line)["sent"] for line in query.stdout)
    assert len(delays) == records
    return 1000 * delays[records * 99 // 100]


def sql(site):
    def turn(seconds):
        records = int(RECORDS * seconds / SECONDS) // 10 * 10
        site.delete_topics()
        site.create("orders", PARTITIONS)
        site.create("live", PARTITIONS)
        with subprocess.Popen(["kcat", "-P", "-b", site.bootstrap, "-t", "orders", "-K", " "], stdin=subprocess.PIPE, text=True) as kcat:
            kcat.stdin.writelines(f"{number} {order(number)}\n" for number in range(records))
        os.sync()
        return {**count_figures(site, records // 10), "last_ms": last_records_ms(site), "live_ms": live_p99_ms(site, int(LIVE_PER_S * seconds))}

    yield turn


ROWS = [Row("sql", "`weir sql`", sql, [
    Figure("count_s", "s", "a filtered count"),
    Figure("jq_s", "s", "the same with kcat and jq"),
    Figure("count_mib", "MiB", "peak memory of the count", Target(150)),
    Figure("last_ms", "ms", "the last 10 records, median", Target(200)),
    Figure("live_ms", "ms", "from a produced record to its line of EMIT CHANGES, 99th percentile", Target(50))],
    site=one_node, seconds=SECONDS, cost=None, systems=("weir",), published=False)]
