"""The rows for `weir sql`. The topics have JSON records of 200 bytes in six partitions. The plain counts have keys of 30 bytes and tiny values."""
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
CACHE_BYTES = 256 * MIB  # weir's default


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


def streams_command(site, *arguments):
    return [*kafka.java_program(f"streams-{kafka.VERSION}", Path(__file__).parents[1] / "Count.java", lambda *words: ["java", "-Xmx1g", "-cp", *words]),
            site.bootstrap, *arguments]


def windowed_count(site):
    (file := systems.new_directory("count").with_suffix(".sql")).write_text("""
        CREATE STREAM orders (k STRING KEY, id BIGINT) WITH (kafka_topic='weir-in', value_format='JSON');
        CREATE TABLE counts WITH (kafka_topic='weir-out', value_format='KAFKA') AS
            SELECT k, count(*) FROM orders WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 1 MINUTE) GROUP BY k;""")
    ours = CountingJob(site, "weir", [WEIR, "sql", "--bootstrap-server", site.bootstrap, "--state-dir", "state", "--file", file])
    theirs, warm_up = CountingJob(site, "streams", streams_command(site, "streams", "windows")), []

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


class PlainCount:
    """weir and Kafka Streams count the same topic. Only the one whose turn it is runs."""

    def __init__(self, site, name):
        self.site, self.name, self.written, self.reported = site, name, 0, 0
        for topic in "in", "out", "weir":
            site.create(f"{name}-{topic}", PARTITIONS, {} if topic == "in" else {"retention.bytes": str(50 * MIB), "segment.bytes": str(50 * MIB)})
        (file := systems.new_directory(name).with_suffix(".sql")).write_text(f"""
            CREATE STREAM events (k STRING KEY, v INT) WITH (kafka_topic='{name}-in', value_format='JSON');
            CREATE TABLE counts WITH (kafka_topic='{name}-weir', value_format='KAFKA') AS SELECT k, count(*) FROM events GROUP BY k;""")
        self.weir = Process(systems.new_directory(f"{name}-weir"), [WEIR, "sql", "--bootstrap-server", site.bootstrap, "--state-dir", "state", "--service-id", name,
                                                                    "--statestore-cache-max-bytes", CACHE_BYTES, "--file", file]).start()
        self.streams = Process(systems.new_directory(f"{name}-streams"), streams_command(site, name, CACHE_BYTES)).start()
        self.client = clients.consumer(site, {"group.id": name, "enable.partition.eof": False})
        self.client.assign([TopicPartition(f"_weir-sql-{name}-status", 0, OFFSET_BEGINNING)])
        self.weir.wait_for_output("running from")
        self.write(1000, "n")
        self.run(self.weir, self.streams)

    def write(self, records, key):
        """`key` is awk's expression for the number of the key of record n."""
        program = rf"""BEGIN {{ srand({self.written}); for (n = 0; n < {records}; n++) printf "user-%08d-aaaaaaaaaaaaaaaa {{\"v\":1}}\n", {key} }}"""
        run("sh", "-c", f"""awk "$0" | kcat -P -b {self.site.bootstrap} -t {self.name}-in -K ' '""", program, timeout=600)
        self.written, self.last_records = self.written + records, records

    def committed_records(self, process):
        if process is self.streams:
            return sum(max(p.offset, 0) for p in self.client.committed([TopicPartition(f"{self.name}-in", p) for p in range(PARTITIONS)], 60))
        for report in self.client.consume(1000, 0.05):
            self.reported = self.reported if report.error() else json.loads(report.value())["read"]
        return self.reported

    def run(self, *processes):
        """Lets them catch up, and pauses them again. Returns the last one's processor time for a record, and its compilers' share."""
        meter = Meter(processes[-1:])
        cpu, compilers = meter.cpu(), meter.compilers()
        for process in processes:
            process.resume()
        for process in processes:
            until("it has counted each record", lambda p=process: self.committed_records(p) == self.written or not p.alive(), 600, state=process.tail)
            assert process.alive(), process.tail()
            process.pause()
        cpu = meter.cpu() - cpu
        return warmth.Turn(cpu / self.last_records * 1e6, (meter.compilers() - compilers) / cpu)


def plain_count(name, all_keys, turn_records):
    """First each key gets a record, and then each record has a random key. A turn with 10 million keys is long enough to include the
    writing of weir's file."""
    def work(site):
        count, warm_up = PlainCount(site, name), []

        def warm(records, key):
            count.write(records, key)
            warm_up.append(count.run(count.weir, count.streams))

        def prepare(keys, records, seconds):
            parts = max(keys // 1_250_000, 1)
            for part in range(parts):
                warm(keys // parts, f"({part * keys // parts} + n) * 7654321 % {keys}")
            while not warmth.is_warm(warm_up) and len(warm_up) < seconds / 2:
                warm(records // 2, f"int(rand() * {keys})")

        def turn(seconds):
            keys, records = max(int(all_keys * seconds / SECONDS), 1000), int(turn_records * seconds / SECONDS)
            if not warm_up:
                prepare(keys, records, seconds)
            count.write(records, f"int(rand() * {keys})")
            us, streams_us = (count.run(process).cost for process in (count.weir, count.streams))
            mib, streams_mib = (process.memory("VmHWM") / MIB for process in (count.weir, count.streams))
            return {"us": us, "streams_us": streams_us, "time": us / streams_us, "mib": mib, "streams_mib": streams_mib,
                    "streams_is_warm": warmth.is_warm(warm_up)}

        yield turn
        count.client.close()
        count.weir.kill()
        count.streams.kill()

    return row(name, f"a count of {all_keys:,} keys, exactly once, with a cache of 256 MiB", work, Figure("us", "µs", "processor time for a record"),
               Figure("streams_us", "µs", "the same in Kafka Streams, with RocksDB"), Figure("time", "times", "compared with Kafka Streams", Target(1)),
               Figure("mib", "MiB", "peak memory"), Figure("streams_mib", "MiB", "the same in Kafka Streams"))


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
    return Row(name, what, work, list(figures), site=one_node, seconds=SECONDS, turns=3, cost=None, systems=("weir",), published=False)


ROWS = [
    row("sql", "`weir sql`", sql, Figure("count_s", "s", "a filtered count"), Figure("jq_s", "s", "the same with kcat and jq"),
        Figure("count_mib", "MiB", "peak memory of the count", Target(150)), Figure("last_ms", "ms", "the last 10 records, median", Target(200)),
        Figure("live_ms", "ms", "from a produced record to its line of EMIT CHANGES, 99th percentile", Target(50))),
    row("sql_windows", "a windowed count of 10,000 keys, exactly once", windowed_count, Figure("us", "µs", "processor time for a record"),
        Figure("time", "times", "compared with Kafka Streams", Target(0.5)), Figure("mib", "MiB", "peak memory"),
        Figure("memory", "times", "compared with Kafka Streams", Target(0.1))),
    plain_count("sql_count_1k", 1000, 1_000_000),
    plain_count("sql_count_1m", 1_000_000, 1_000_000),
    plain_count("sql_count_10m", 10_000_000, 1_500_000),
    row("sql_pull", "a pull query by key, in a table of 100,000", pull_query, Figure("ms", "ms", "median"),
        Figure("p99_ms", "ms", "99th percentile", Target(5))),
    row("sql_pull_restart", "the first pull query of a server, in a table of a million keys", first_pull,
        Figure("s", "s", "from a restart to the row, with 1 % of the keys changed", Target(2)), Figure("build_s", "s", "the same without a file")),
]
