"""The rows for `weir sql`. The topics have JSON records of 200 bytes in six partitions."""
import http.client
import json
import os
import statistics
import subprocess
import threading
import time
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, TopicPartition

import systems
import warmth
from frame import Figure, Row, Target
from harness import clients, kafka
from harness.node import WEIR
from harness.ports import free_port
from harness.process import Process, run
from harness.wait import until
from measure import MIB, Meter
from sites import one_node

PARTITIONS, SIZE, LIVE_PER_S = 6, 200, 200
SECONDS, RECORDS = 20, 5_000_000  # of a turn at full scale
COUNTED, COUNTED_KEYS, TABLE_KEYS = 1_000_000, 10_000, 100_000
RESTARTED_KEYS = 1_000_000


def order(number):
    """Every tenth order has failed."""
    text = (f'{{"id":{number},"customer":"c-{number % 9973}","status":"{"paid" if number % 10 else "failed"}",'
            f'"total":{number % 50000 / 100},"items":[{{"sku":"A-{number % 997}","count":2}}],"express":false,"note":"')
    return text.ljust(SIZE - 2, "x") + '"}'


def write_orders(site, topic, records, keys):
    with subprocess.Popen(["kcat", "-P", "-b", site.bootstrap, "-t", topic, "-K", " "], stdin=subprocess.PIPE, text=True) as kcat:
        kcat.stdin.writelines(f"{number % keys} {order(number)}\n" for number in range(records))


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
    assert json.loads(done.stdout)["N"] == int(jq.stdout) == failed
    return {"count_s": seconds, "jq_s": jq_seconds, "count_mib": int(done.stderr.split()[-1]) / 1024}


def last_records_ms(site):
    runs = [timed(*sql_command(site, "SELECT * FROM orders ORDER BY ROWOFFSET DESC LIMIT 10")) for _ in range(21)]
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
        write_orders(site, "orders", records, records)
        os.sync()
        return {**count_figures(site, records // 10), "last_ms": last_records_ms(site), "live_ms": live_p99_ms(site, int(LIVE_PER_S * seconds))}

    yield turn


class CountingJob:
    """A process that counts the topic NAME-in into NAME-out."""

    def __init__(self, site, name, command):
        for topic in f"{name}-in", f"{name}-out":
            site.create(topic, PARTITIONS, {"retention.bytes": str(200 * MIB), "segment.bytes": str(50 * MIB)})
        self.site, self.name, self.written, self.counts = site, name, 0, {}
        self.process = Process(systems.new_directory(name), command).start()
        self.results = clients.consumer(site, {"isolation.level": "read_committed", "enable.partition.eof": False})
        self.results.assign([TopicPartition(f"{name}-out", partition, OFFSET_BEGINNING) for partition in range(PARTITIONS)])
        self.write(1)
        self.wait()

    def write(self, records):
        write_orders(self.site, f"{self.name}-in", records, COUNTED_KEYS)
        self.written += records

    def wait(self):
        def has_counted_all():
            self.counts.update((result.key(), int.from_bytes(result.value())) for result in self.results.consume(100_000, 0.1))
            return sum(self.counts.values()) == self.written
        self.process.wait_until("it has counted each record", has_counted_all)

    def turn(self, records):
        """The job is paused while the records are written. Otherwise the writer's pace would decide how often it commits."""
        meter = Meter([self.process])
        self.process.pause()
        self.write(records)
        cpu, compilers = meter.cpu(), meter.compilers()
        self.process.resume()
        self.wait()
        cpu, compilers = meter.cpu() - cpu, meter.compilers() - compilers
        return warmth.Turn(cpu / records * 1e6, compilers / cpu)


def windowed_count(site):
    (file := systems.new_directory("count").with_suffix(".sql")).write_text("""
        CREATE STREAM orders (k STRING KEY, id BIGINT) WITH (kafka_topic='weir-in', value_format='JSON');
        CREATE TABLE counts WITH (kafka_topic='weir-out', value_format='KAFKA') AS
            SELECT k, count(*) FROM orders WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 1 MINUTE) GROUP BY k;""")
    java = kafka.java_program(f"streams-{kafka.VERSION}", Path(__file__).parents[1] / "WindowedCount.java", lambda *words: ["java", "-Xmx1g", "-cp", *words])
    ours = CountingJob(site, "weir", [WEIR, "sql", "--bootstrap-server", site.bootstrap, "--state-dir", "state", "--file", file])
    theirs, warm_up = CountingJob(site, "streams", [*java, site.bootstrap]), []

    def turn(seconds):
        records = int(COUNTED * seconds / SECONDS)
        while not warmth.is_warm(warm_up) and len(warm_up) < 2 * seconds:
            warm_up.append(theirs.turn(records))
        us, streams_us = (job.turn(records).cost for job in (ours, theirs))
        mib, streams_mib = (job.process.memory("VmHWM") / MIB for job in (ours, theirs))
        return {"us": us, "streams_us": streams_us, "time": us / streams_us, "mib": mib, "streams_mib": streams_mib, "memory": mib / streams_mib,
                "streams_is_warm": warmth.is_warm(warm_up)}

    yield turn
    for job in ours, theirs:
        job.results.close()
        job.process.kill()


def pull_query(site):
    port = free_port()
    site.create("latest", PARTITIONS)
    write_orders(site, "latest", TABLE_KEYS, TABLE_KEYS)
    run(*sql_command(site, "CREATE TABLE latest (k STRING PRIMARY KEY, id BIGINT, status STRING) WITH (kafka_topic='latest', value_format='JSON')"))
    server = Process(systems.new_directory("sql-server"), [WEIR, "sql", "server", "--bootstrap-server", site.bootstrap, "--port", port, "--state-dir", "state"])
    connection = http.client.HTTPConnection("127.0.0.1", port)

    def ask_ms(key):
        began = time.monotonic()
        connection.request("POST", "/query-stream", json.dumps({"sql": f"SELECT id FROM latest WHERE k = '{key}';"}).encode())
        assert connection.getresponse().read().split()[-1] == b"[%d]" % key
        return 1000 * (time.monotonic() - began)

    def turn(seconds):
        times = sorted(ask_ms(number * 7919 % TABLE_KEYS) for number in range(int(1000 * seconds)))
        return {"ms": times[len(times) // 2], "p99_ms": times[len(times) * 99 // 100]}

    server.start()
    until("the server listens", lambda: connection.connect() is None, ignore=OSError)
    ask_ms(0)
    yield turn
    server.stop()


def first_pull(site):
    """The table grows to its size in the first turn. Each turn changes a hundredth of its keys while the server is stopped."""
    port, built = free_port(), {}
    site.create("users", PARTITIONS, {"cleanup.policy": "compact"})
    run(*sql_command(site, "CREATE TABLE users (k STRING PRIMARY KEY, id BIGINT, status STRING) WITH (kafka_topic='users', value_format='JSON')"))
    server = Process(systems.new_directory("sql-restart"), [WEIR, "sql", "server", "--bootstrap-server", site.bootstrap, "--port", port, "--state-dir", "state"])

    def start_and_ask(key):
        began, connection = time.monotonic(), http.client.HTTPConnection("127.0.0.1", port)
        server.start()
        until("the server listens", lambda: connection.connect() is None, ignore=OSError)
        connection.request("POST", "/query-stream", json.dumps({"sql": f"SELECT id FROM users WHERE k = '{key}';"}).encode())
        assert connection.getresponse().read().split()[-1] == b"[%d]" % key
        seconds = time.monotonic() - began
        server.stop()
        return seconds

    def turn(seconds):
        keys = int(RESTARTED_KEYS * seconds / SECONDS)
        if keys > built.get("keys", 0):
            write_orders(site, "users", keys, keys)
            built.update(keys=keys, seconds=start_and_ask(keys - 1))
        write_orders(site, "users", keys // 100, keys)
        return {"s": start_and_ask(keys - 1), "build_s": built["seconds"]}

    yield turn


def row(name, what, work, *figures):
    return Row(name, what, work, list(figures), site=one_node, seconds=SECONDS, cost=None, systems=("weir",), published=False)


ROWS = [
    row("sql", "`weir sql`", sql, Figure("count_s", "s", "a filtered count"), Figure("jq_s", "s", "the same with kcat and jq"),
        Figure("count_mib", "MiB", "peak memory of the count", Target(150)), Figure("last_ms", "ms", "the last 10 records, median", Target(200)),
        Figure("live_ms", "ms", "from a produced record to its line of EMIT CHANGES, 99th percentile", Target(50))),
    row("sql_windows", "a windowed count of 10,000 keys, exactly once", windowed_count, Figure("us", "µs", "processor time for a record"),
        Figure("time", "times", "compared with Kafka Streams", Target(0.5)), Figure("mib", "MiB", "peak memory"),
        Figure("memory", "times", "compared with Kafka Streams", Target(0.1))),
    row("sql_pull", "a pull query by key, in a table of 100,000", pull_query, Figure("ms", "ms", "median"),
        Figure("p99_ms", "ms", "99th percentile", Target(5))),
    row("sql_pull_restart", "the first pull query of a server, in a table of a million keys", first_pull,
        Figure("s", "s", "from a restart to the row, with 1 % of the keys changed", Target(2)), Figure("build_s", "s", "the same without a file")),
]
