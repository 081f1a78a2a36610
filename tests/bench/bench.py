#!/usr/bin/python3
"""weir beside Apache Kafka 4.4.0: the same clients, the same work, one after the other in one run.

    bench.py [--scale S] [--only GROUP,…|all] [--system kafka,weir] [--out FILE]

Groups: start produce tls codecs java requests latency burst partitions many wider members groups shares sql tools slow_disk, and of three
nodes: three traffic wide three_java three_shares replicas failover faults takeover transactions. A scale of 1 produces 1 GB a row.
Without --only it runs the groups of publish.py. If it does so with both systems and a scale of at least 1, it writes their figures into
README.md and docs/benchmarks.md."""
import argparse
import json
import os
import re
import resource
import shutil
import subprocess
import sys
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import systems
import members
import probe
import publish
from harness import BIN, kafka
from harness.certificates import Authority
from harness.ports import free_port
from harness.process import Process
from measure import Meter, Reserve, Span, kernel_seconds, kernel_threads, touch_memory
from queries import Queries
from rows import ROWS, table
from shares import Shares
from slow_disk import SlowDisk
from three import Three, ThreeNodes
from traffic import WORK, Traffic

PARTITIONS = 6
GB = 1e9
RESERVE = Reserve()
RESERVE_MORE = 0.5 * GB # for the client's queue
BURST = 2 * 1000 ** 3


class Bench(ThreeNodes, Traffic, Shares, Queries, SlowDisk):
    def __init__(self, system, scale, figures):
        self.system, self.scale, self.figures = system, scale, figures
        self.node = self.meter = None

    def report(self, row, value):
        self.figures.setdefault(row, {})[self.system] = value
        print(f"  {self.system:6} {row}: {value:.4g}", file=sys.stderr, flush=True)

    # Starting and stopping a node.

    def start(self, name, settings=()):
        """Starts a node. In the settings, {port} stands for the node's port."""
        self.node = systems.SYSTEMS[self.system].node(systems.new_directory(f"{self.system}-{name}"))
        self.node.settings += [s.format(port=self.node.port) for s in settings]
        return self.launch()

    def launch(self):
        """Seconds from exec to the first Metadata response."""
        self.node.command = self.node.prepare()
        at = time.monotonic()
        Process.start(self.node)
        probe.seconds_until(self.responds, limit=120, step=0.0005)
        seconds = time.monotonic() - at
        self.meter = Meter(self.node.pid)
        return seconds

    def responds(self):
        if not self.node.alive():
            raise RuntimeError(f"{self.system} ended: {self.node.tail()}")
        return probe.serves_metadata(self.node.port)

    def stop(self):
        if self.node and self.node.alive():
            self.node.stop()
        if self.meter:
            self.meter.close()
        if self.node:
            shutil.rmtree(self.node.dir, ignore_errors=True)
        self.node = self.meter = None

    def kill(self):
        self.node.kill()
        self.meter.close()

    def create(self, topics, partitions, config=None):
        from confluent_kafka.admin import AdminClient, NewTopic
        admin = AdminClient({"bootstrap.servers": self.node.bootstrap, "broker.address.family": "v4"})
        new = [NewTopic(t, partitions, 1, config=config or {}) for t in topics]
        for done in admin.create_topics(new, request_timeout=120, operation_timeout=120).values():
            done.result()

    def load(self, mode, topic, **settings):
        args = [f"{k.replace('_', '.') if k not in OURS else k}={v}" for k, v in settings.items()]
        done = subprocess.run([BIN / "bench_load", mode, self.node.bootstrap, topic, *args],
                              capture_output=True, text=True, timeout=1800)
        if done.returncode:
            raise RuntimeError(f"load {mode} {topic}: {done.stderr[-2000:]}")
        out = json.loads(done.stdout)
        if out.get("failed"):
            raise RuntimeError(f"load {mode} {topic}: {out}; {done.stderr[-2000:]}")
        return out

    # Groups of rows.

    def group_start(self):
        seconds = [self.start("start")]
        self.meter.quiet_since()
        time.sleep(2)
        self.report("idle_mib", self.meter.resident_mib())
        self.report("idle_cpu", self.meter.idle_percent(10 if self.scale < 1 else 30))
        self.report("idle_mib", self.meter.resident_mib())
        for _ in range(2):
            at = time.monotonic()
            self.node.stop()
            stop_s = time.monotonic() - at
            self.meter.close()
            seconds.append(self.launch())
        self.report("start_s", sorted(seconds[1:])[0])
        self.report("start_first_s", seconds[0])
        self.report("stop_s", stop_s)
        self.stop()

    def cpu_row(self, row, payload, span):
        per = payload / GB
        self.report(row, span.cpu / per)
        self.report(row + "_user", span.user / per)
        self.report(row + "_kthreads", span.kernel / per)
        self.report(row + "_all", (span.cpu + span.kernel) / per)

    def produce_row(self, row, topic, size, gb, **settings):
        self.create([topic], PARTITIONS)
        records = int(gb * self.scale * GB / size)
        RESERVE.fill(gb * self.scale * GB + RESERVE_MORE)
        with Span(self.meter) as span:
            RESERVE.release()
            out = self.load("produce", topic, partitions=PARTITIONS, records=records, size=size, acks=1, linger_ms=5,
                            **settings)
        self.cpu_row(row, out["bytes"], span)
        self.report(row + "_mb_s", out["bytes"] / 1e6 / out["seconds"])
        return records

    def consume_row(self, row, topic, records, **settings):
        with Span(self.meter, sync=False) as span:
            out = self.load("consume", topic, partitions=PARTITIONS, records=records, **settings)
        self.cpu_row(row, out["bytes"], span)
        self.report(row + "_mb_s", out["bytes"] / 1e6 / out["seconds"])

    def group_produce(self):
        self.start("produce")
        self.produce_row("warm_1k", "warm", 1024, 0.5) # warms up the JVM
        records = self.produce_row("produce_1k", "p1k", 1024, 1)
        self.consume_row("warm_consume", "p1k", records)
        self.consume_row("consume_1k", "p1k", records)
        self.produce_row("produce_16k", "p16k", 1024, 1, batch_size=16384)
        self.produce_row("produce_100", "p100", 100, 0.5)
        self.report("after_mib", self.meter.resident_mib())
        self.stop()

    def group_tls(self):
        """The same as in group_produce, over TLS. Then many connections with one request each."""
        authority = Authority(systems.new_directory("authority"))
        tls, controller = free_port(), free_port()
        ours = f"PLAINTEXT://127.0.0.1:{{port}},SSL://127.0.0.1:{tls}"
        self.start("tls", [f"listeners={ours},CONTROLLER://127.0.0.1:{controller}", f"advertised.listeners={ours}",
                           "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
                           f"controller.quorum.voters=1@127.0.0.1:{controller}",
                           "ssl.keystore.type=PEM", f"ssl.keystore.location={authority.issue('broker')}"])
        client = {"bootstrap_servers": f"127.0.0.1:{tls}", "security_protocol": "ssl", "ssl_ca_location": authority.file}
        self.produce_row("warm_tls", "warm", 1024, 0.5, **client) # warms up the JVM
        records = self.produce_row("tls_produce_1k", "t1k", 1024, 1, **client)
        self.consume_row("warm_tls_consume", "t1k", records, **client)
        self.consume_row("tls_consume_1k", "t1k", records, **client)
        count = max(500, int(3000 * self.scale))
        for _ in range(2):
            with Span(self.meter, sync=False) as span:
                probe.handshakes(tls, authority.file, count)
        self.report("tls_handshake_us", span.cpu / count * 1e6)
        self.stop()

    def group_codecs(self):
        self.start("codecs")
        for codec in ("lz4", "zstd"):
            records = self.produce_row(f"produce_{codec}", codec, 1024, 1, compression_codec=codec)
            self.consume_row(f"consume_{codec}", codec, records)
        self.report("after_codecs_mib", self.meter.resident_mib())
        self.stop()

    def java_rows(self, row, bootstrap, meter, replicas):
        """Imitates a typical application's producer: batches are small, because 5 ms of records are spread over twelve partitions."""
        count = max(100000, int(self.scale * GB / 1024))
        # The first run warms up the JVM and isn't counted.
        for _ in range(2):
            RESERVE.fill(replicas * count * 1024 + RESERVE_MORE)
            with Span(meter) as span:
                RESERVE.release()
                done = subprocess.run(["java", "-Xmx512M", "-cp", kafka.class_path(kafka.SERVER),
                                       "org.apache.kafka.tools.ProducerPerformance", "--topic", "java", "--num-records",
                                       str(count), "--record-size", "1024", "--throughput", "-1", "--producer-props",
                                       f"bootstrap.servers={bootstrap}", "acks=all", "linger.ms=5",
                                       "batch.size=65536"], capture_output=True, text=True, timeout=1800)
            if done.returncode or f"{count} records sent" not in done.stdout:
                raise RuntimeError(f"{done.stdout[-1000:]}{done.stderr[-1000:]}")
        self.report(row + "_us", span.cpu / count * 1e6)
        self.report(row + "_all_us", (span.cpu + span.kernel) / count * 1e6)
        self.report(row + "_per_s", float(re.search(r"([0-9.]+) records/sec", done.stdout.splitlines()[-1]).group(1)))

    def group_java(self):
        self.start("java")
        self.create(["java"], 12)
        self.java_rows("java", self.node.bootstrap, self.meter, 1)

    def group_three_java(self):
        three = Three(self.system)
        try:
            three.create("java", 12)
            self.java_rows("three_java", three.bootstrap, three.meter, 3)
        finally:
            three.stop()

    def group_requests(self):
        self.start("requests")
        for row, flight in (("request_5", 5), ("request_1", 1)):
            self.create([row], 1)
            count = max(2000, int(100000 * self.scale))
            # The first run warms up the JVM and isn't counted.
            for _ in range(2):
                with Span(self.meter) as span:
                    out = self.load("produce", row, partitions=1, records=count, size=1024, acks="all", linger_ms=0,
                                    enable_idempotence="true", batch_num_messages=1,
                                    max_in_flight_requests_per_connection=flight)
            self.report(row + "_us", span.cpu / out["acked"] * 1e6)
            self.report(row + "_all_us", (span.cpu + span.kernel) / out["acked"] * 1e6)
            self.report(row + "_per_s", out["acked"] / out["seconds"])
        self.stop()

    def group_latency(self):
        self.start("latency")
        durable = {"weir": {"log.durable": "true"}, "kafka": {"flush.messages": "1"}}[self.system]
        count = max(3000, int(20000 * self.scale))
        for row, partitions, config in (("latency", 1, {}), ("durable_1", 1, durable), ("durable_300", 300, durable)):
            self.create([row], partitions, config)
            self.load("latency", row, partitions=partitions, rate=1000, records=2000, size=1024, acks="all", linger_ms=0)
            with Span(self.meter) as span:
                out = self.load("latency", row, partitions=partitions, rate=1000, records=count, size=1024, acks="all",
                                linger_ms=0)
            for what in ("p50_ms", "p99_ms", "max_ms"):
                self.report(f"{row}_{what}", out[what])
            self.report(f"{row}_cpu_us", span.cpu / out["acked"] * 1e6)
        self.stop()

    def group_burst(self):
        """Runs long enough to include a checkpoint (log.flush.offset.checkpoint.interval.ms, 60 s)."""
        self.start("burst")
        self.create(["burst"], PARTITIONS)
        self.load("latency", "burst", partitions=PARTITIONS, rate=1000, records=5000, size=1024, acks="all", linger_ms=0)
        RESERVE.fill(BURST + RESERVE_MORE)
        RESERVE.release()
        self.load("produce", "burst", partitions=PARTITIONS, records=BURST // 1024, size=1024, acks=1, linger_ms=5)
        out = self.load("latency", "burst", partitions=PARTITIONS, rate=1000, records=70000, size=1024, acks="all",
                        linger_ms=0)
        for what in ("p50_ms", "p99_ms", "max_ms"):
            self.report(f"burst_{what}", out[what])
        self.stop()

    def time_creation(self, topics, partitions):
        """Creates the topics. Returns the seconds until each partition has a leader, and until the node is idle."""
        start = time.monotonic()
        for i in range(0, len(topics), 5): # Kafka's controller writes at most 10,000 records per request
            self.create(topics[i:i + 5], partitions)
        probe.seconds_until(lambda: probe.partitions_led(self.node.port, topics) == len(topics) * partitions, step=0.005)
        led = time.monotonic()
        return led - start, max(self.meter.quiet_since(), led) - start

    def restart_row(self, row, topic):
        self.kill()
        at = time.monotonic()
        self.launch()
        self.report(row + "_metadata_s", time.monotonic() - at)
        probe.seconds_until(lambda: probe.produced(self.node.port, topic))
        self.report(row + "_s", time.monotonic() - at)

    def group_partitions(self):
        self.start("partitions")
        self.meter.quiet_since()
        topics = [f"many-{i}" for i in range(10)]
        led, quiet = self.time_creation(topics, 1000)
        self.report("create_10k_led_s", led)
        self.report("create_10k_s", quiet)
        self.report("memory_10k_mib", self.meter.resident_mib())
        time.sleep(5)
        self.report("idle_10k_cpu", self.meter.idle_percent(10 if self.scale < 1 else 30))
        for t in topics:
            self.load("touch", t, partitions=1000, acks=1)
        self.report("memory_10k_used_mib", self.meter.resident_mib())
        self.report("idle_10k_used_cpu", self.meter.idle_percent(10))
        self.restart_row("restart_10k", topics[3])
        self.stop()

    def scrape_rows(self, port):
        """Prometheus reads the metrics, while a client sends one request after the other."""
        def scrape():
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as response:
                return response.read()

        with ThreadPoolExecutor(1) as thread:
            scraped, waits = thread.submit(probe.seconds_until, scrape), []
            while not waits or not scraped.done():
                waits.append(probe.seconds_until(self.responds))
        self.report("scrape_100k_s", scraped.result())
        self.report("scrape_100k_wait_s", max(waits))

    def group_many(self):
        if self.system != "weir":
            return
        metrics_port = free_port()
        self.start("many", [f"metrics.listener=127.0.0.1:{metrics_port}"])
        topics = [f"many-{i}" for i in range(100)]
        led, quiet = self.time_creation(topics, 1000)
        self.report("create_100k_s", quiet)
        self.report("memory_100k_mib", self.meter.resident_mib())
        self.report("idle_100k_cpu", self.meter.idle_percent(10))
        self.scrape_rows(metrics_port)
        self.restart_row("restart_100k", topics[30])
        self.report("memory_100k_restarted_mib", self.meter.resident_mib())
        self.stop()

    def group_members(self):
        """A consumer group of 100. One of them sends heartbeats and commits, then all send them at once."""
        self.start("members")
        self.create([members.TOPIC], 1)
        group = members.settled(self.node.port, 100)
        self.report("rebalance_100_ms", 1000 * sorted(members.rebalance(group) for _ in range(21))[10])
        count = max(5000, int(30000 * self.scale))
        for row, call in (("heartbeat", lambda _: group[0].heartbeat()), ("group_commit", group[0].commit)):
            for turn in range(2): # the first turn is a warm-up
                times = []
                with Span(self.meter) as span:
                    for i in range(count):
                        at = time.monotonic()
                        call(turn * count + i)
                        times.append(time.monotonic() - at)
            times.sort()
            self.report(f"{row}_us", span.cpu / count * 1e6)
            self.report(f"{row}_p50_ms", 1000 * times[count // 2])
            self.report(f"{row}_p99_ms", 1000 * times[count * 99 // 100])
        for row, call in (("heartbeats", members.heartbeats), ("group_commits", members.commits)):
            for _ in range(2):
                with Span(self.meter) as span:
                    for _ in range(count // len(group)):
                        call(group)
            self.report(f"{row}_us", span.cpu / count * 1e6)
        self.stop()

    def group_groups(self):
        """Large groups of both protocols, and many small ones."""
        self.start("groups")
        self.create([members.TOPIC], 1)
        self.create(["settle"], 1000)
        group = members.settled(self.node.port, 1000)
        self.report("rebalance_1000_ms", 1000 * sorted(members.rebalance(group) for _ in range(5))[2])
        self.report("settle_1000_s", members.settle(self.node.port, "new", "settle", 1000))
        file = members.connection(self.node.port)
        for i in range(11000):
            if i == 1000: # the first 1,000 are a warm-up
                before = self.meter.resident_mib()
            members.Consumer(file, f"group-{i}", "m", members.TOPIC).heartbeat()
        self.report("memory_group_kib", (self.meter.resident_mib() - before) * 1024 / 10000)
        self.stop()

    def group_tools(self):
        self.start("tools")
        self.create(["a", "b"], 3)
        command, runs = [*systems.SYSTEMS[self.system].topics_tool(), "--bootstrap-server", self.node.bootstrap, "--list"], []
        for _ in range(3 if self.system == "kafka" else 20):
            used, at = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic()
            done = subprocess.run(command, capture_output=True, text=True)
            if done.returncode or set(done.stdout.split()) < {"a", "b"}:
                raise RuntimeError(f"{done.args}: {done.stdout}{done.stderr}")
            wall, now = time.monotonic() - at, resource.getrusage(resource.RUSAGE_CHILDREN)
            runs.append((wall, now.ru_utime + now.ru_stime - used.ru_utime - used.ru_stime))
        self.report("tool_ms", 1000 * sorted(r[0] for r in runs)[len(runs) // 2])
        self.report("tool_cpu_ms", 1000 * sorted(r[1] for r in runs)[len(runs) // 2])
        self.stop()


OURS = {"partitions", "records", "size", "rate", "transactions"}
GROUPS = [n[len("group_"):] for base in Bench.__mro__ for n in base.__dict__ if n.startswith("group_")]


def floor(mode, *args):
    path = os.path.join(systems.DATA, "floor.dat")
    out = None
    if mode != "consume" and os.path.exists(path):
        os.unlink(path)
    if mode == "produce":
        RESERVE.fill(args[0] + RESERVE_MORE)
    os.sync()
    before = kernel_threads()
    RESERVE.release()
    done = subprocess.run([BIN / "bench_floor", mode, path, *map(str, args)], check=True,
                          capture_output=True, text=True)
    if mode != "consume":
        os.sync()
    out = json.loads(done.stdout)
    return out["user"] + out["system"], kernel_seconds(before, kernel_threads()), out


def floors(scale, only, figures):
    def report(row, value):
        figures.setdefault(row, {})["floor"] = value

    os.makedirs(systems.DATA, exist_ok=True)
    size = int(scale * GB)
    if "produce" in only:
        for row, frame in (("produce_1k", 1000000), ("produce_100", 1000000), ("produce_16k", 16384),
                           ("consume_1k", 1000000)):
            mode = row.split("_")[0]
            cpu, kernel, out = floor(mode, size, frame)
            report(row, cpu * GB / out["bytes"])
            report(row + "_kthreads", kernel * GB / out["bytes"])
            report(row + "_all", (cpu + kernel) * GB / out["bytes"])
            if mode == "produce" and row == "produce_16k":
                floor("produce", size, 1000000) # writes the data that the consume row reads
    if "requests" in only:
        for row, flight in (("request_5", 5), ("request_1", 1)):
            cpu, kernel, out = floor("request", max(2000, int(100000 * scale)), flight)
            report(row + "_us", cpu * 1e6 / out["frames"])
            report(row + "_all_us", (cpu + kernel) * 1e6 / out["frames"])
    if "members" in only:
        cpu, _, out = floor("members", max(100, int(1000 * scale)), 100)
        report("heartbeats_us", cpu * 1e6 / out["frames"])
    if "traffic" in only:
        rate = WORK["trickle"]["rate"]
        done = subprocess.run([BIN / "bench_floor", "replicated", os.path.join(systems.DATA, "floor.replica"),
                               str(int(rate * max(5, 20 * scale))), str(rate)], check=True, capture_output=True)
        for what, value in json.loads(done.stdout).items():
            report(f"trickle_{what}", value)
    if "latency" in only:
        for row, files in (("durable_1", 1), ("durable_300", 300)):
            done = subprocess.run([BIN / "bench_floor", "sync", os.path.join(systems.DATA, "floor.sync"),
                                   str(max(1000, int(5000 * scale))), str(files)], check=True, capture_output=True)
            for what, value in json.loads(done.stdout).items():
                report(f"{row}_{what}", value)
    if os.path.exists(os.path.join(systems.DATA, "floor.dat")):
        os.unlink(os.path.join(systems.DATA, "floor.dat"))


def main():
    parse = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parse.add_argument("--scale", type=float, default=1)
    parse.add_argument("--only")
    parse.add_argument("--system", default="kafka,weir")
    parse.add_argument("--out", help="a file for all figures of this run, as JSON")
    args = parse.parse_args()
    only = GROUPS if args.only == "all" else args.only.split(",") if args.only else publish.GROUPS
    systems_run, figures, failed = args.system.split(","), {}, []
    if not set(only) <= set(GROUPS):
        parse.error(f"groups are {' '.join(GROUPS)}")
    touch_memory(4 + 6 * args.scale)
    floors(args.scale, only, figures)
    for group in only:
        for system in systems_run:
            bench = Bench(system, args.scale, figures)
            try:
                getattr(bench, "group_" + group)()
            except Exception as e: # the other rows are still useful
                failed.append(f"{system} {group}: {e}")
                print("FAILED", failed[-1], file=sys.stderr)
            finally:
                bench.stop()
                RESERVE.release()
            if args.out:
                with open(args.out, "w") as f:
                    json.dump(figures, f, indent=1)
    print(table(figures, ROWS))
    for line in failed:
        print("failed:", line)
    if not failed and not args.only and args.scale >= 1 and set(systems_run) == set(systems.SYSTEMS):
        publish.publish(figures)
        print("README.md and docs/benchmarks.md have the new figures")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
