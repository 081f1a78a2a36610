"""The rows for three nodes: topics with three replicas, acks=all and min.insync.replicas=2."""
import json
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import systems
import faults
import voters
from harness import BIN, wire
from harness.cluster import Cluster
from measure import Meter, Span

NODES = 3


def create_at(node, topic, partitions, replicas):
    """Creates a topic without a client library, which would choose the broker itself."""
    with wire.Connection(node.bootstrap) as connection:
        connection.send(voters.creation(topic, partitions, replicas))
        voters.check_created(connection, topic)


class Meters:
    """One meter for several processes."""

    def __init__(self, nodes):
        self.each = [Meter(n.pid) for n in nodes]

    def cpu(self):
        return tuple(sum(times) for times in zip(*(m.cpu() for m in self.each)))

    def switches(self):
        return sum(m.switches() for m in self.each)

    def resident_mib(self):
        return sum(m.resident_mib() for m in self.each)

    def idle_percent(self, seconds):
        """The CPU use of the busiest node."""
        with ThreadPoolExecutor(len(self.each)) as all_at_once:
            return max(all_at_once.map(lambda m: m.idle_percent(seconds), self.each))

    def close(self):
        for m in self.each:
            m.close()


class Three:
    """A cluster of three combined nodes."""

    def __init__(self, system):
        from confluent_kafka.admin import AdminClient
        cluster = Cluster(systems.new_directory(f"three-{system}"), program=systems.SYSTEMS[system]).start()
        self.nodes, self.bootstrap = cluster.nodes, cluster.bootstrap
        self.meter = Meters(self.nodes)
        self.admin = AdminClient({"bootstrap.servers": self.bootstrap, "broker.address.family": "v4", "log_level": "0"})

    def create(self, topic, partitions):
        from confluent_kafka.admin import NewTopic
        new = NewTopic(topic, partitions, NODES, config={"min.insync.replicas": "2"})
        for _ in range(60):
            try:
                self.admin.create_topics([new])[topic].result()
                break
            except Exception: # brokers are still being registered
                time.sleep(1)
        self.wait_in_sync(topic)

    def create_many(self):
        """10,000 partitions."""
        for i in range(10): # Kafka's controller writes at most 10,000 records per request
            self.create(f"many-{i}", 1000)
        time.sleep(3)

    def leader(self, topic):
        return self.nodes[self.admin.list_topics(topic, timeout=30).topics[topic].partitions[0].leader - 1]

    def wait_in_sync(self, topic):
        """Waits until every partition has a leader and all replicas in sync."""
        for _ in range(600):
            partitions = self.admin.list_topics(topic, timeout=30).topics[topic].partitions.values()
            if partitions and all(p.leader > 0 and len(p.isrs) == NODES for p in partitions):
                return
            time.sleep(0.1)
        raise RuntimeError(f"{topic} lacks replicas")

    def stop(self):
        for node in self.nodes:
            node.kill()  # the last node of Kafka would wait for a quorum
            shutil.rmtree(node.dir, ignore_errors=True)
        self.meter.close()


class ThreeNodes:
    """The groups of rows for three nodes. Bench inherits from it."""

    def transactions(self, three, count, name):
        """One transaction after the other, with ten records each."""
        with Span(three.meter) as span:
            out = self.load_three(three, "transactions", "transactions", partitions=6, transactions=count, records=10, size=1024,
                                  transactional_id=name, linger_ms=0)
        return out, span

    def load_three(self, three, mode, topic, **settings):
        one, self.node = self.node, three
        try:
            return self.load(mode, topic, **settings)
        finally:
            self.node = one

    def group_three(self):
        three = Three(self.system)
        try:
            time.sleep(5)
            self.report("three_idle_mib", three.meter.resident_mib())
            three.create("three", 6)
            records = int(self.scale * 1e9 / 1024)
            for _ in range(2): # the first run warms up the JVM
                with Span(three.meter) as span:
                    out = self.load_three(three, "produce", "three", partitions=6, records=records, size=1024, acks="all",
                                          linger_ms=5)
            self.report("three_produce_all", (span.cpu + span.kernel) / out["bytes"] * 1e9)
            three.create("slow", 1)
            out = self.load_three(three, "latency", "slow", rate=1000, records=max(5000, int(20000 * self.scale)), size=1024,
                                  acks="all", linger_ms=0)
            self.report("three_latency_p50_ms", out["p50_ms"])
            self.report("three_latency_p99_ms", out["p99_ms"])
        finally:
            three.stop()

    def group_replicas(self):
        three = Three(self.system)
        try:
            three.create("slow", 1)
            three.create_many()
            self.report("three_10k_cpu", three.meter.idle_percent(10 if self.scale < 1 else 30))
            self.report("three_10k_mib", max(m.resident_mib() for m in three.meter.each))
            out = self.load_three(three, "latency", "slow", rate=1000, records=5000, size=1024, acks="all", linger_ms=0)
            self.report("three_10k_latency_p50_ms", out["p50_ms"])
            self.report("three_10k_latency_p99_ms", out["p99_ms"])
        finally:
            three.stop()

    def gap(self, three, seconds, act):
        """The longest time until a record is acknowledged while act(leader) happens. There are three partitions, so the client is
        connected to all brokers. If the stopped one was its only connection, librdkafka 2.0 looks for the leader after 250 ms."""
        args = [BIN / "bench_load", "latency", three.bootstrap, "gap", "partitions=3", "rate=200",
                f"records={200 * seconds}", "size=1024", "acks=all", "linger.ms=0", "log_level=0"]
        client = subprocess.Popen(args, stdout=subprocess.PIPE, text=True)
        time.sleep(2)
        node = three.leader("gap")
        act(node)
        out = json.loads(client.communicate(timeout=120)[0])
        if out["failed"]:
            raise RuntimeError(f"records were lost: {out}")
        if not node.alive():
            node.start()
        three.wait_in_sync("gap")
        return out["max_ms"]

    def group_failover(self):
        """With the default settings of the client and of the brokers."""
        three = Three(self.system)
        kills, seconds = (3, 20) if self.system == "kafka" else (20 if self.scale >= 1 else 8, 5)
        try:
            three.create("gap", 3)
            gaps = sorted(self.gap(three, seconds, lambda n: n.kill()) for _ in range(kills))
            self.report("failover_ms", gaps[len(gaps) // 2])
            self.report("failover_max_ms", gaps[-1])
            self.report("restart_ms", max(self.gap(three, seconds, lambda n: (n.stop(), n.start())) for _ in range(3)))
        finally:
            three.stop()

    def group_faults(self):
        """In a process of its own, because it moves into a private network."""
        if self.system != "weir":
            return
        with subprocess.Popen([sys.executable, faults.__file__, "--json"], stdout=subprocess.PIPE) as child:
            try:
                for line in child.stdout:
                    for row, seconds in json.loads(line).items():
                        self.report(row, seconds)
            except BaseException:
                child.terminate()  # not kill(): it has to stop its nodes
                raise
        if child.returncode:
            raise RuntimeError(f"faults.py exited with {child.returncode}")

    def group_takeover(self):
        """The active controller is killed, and at that moment a client sends CreateTopics to another broker."""
        if self.system != "weir":
            return
        cluster, seconds = Cluster(systems.new_directory("takeover"), program=systems.SYSTEMS[self.system]).start(), []
        try:
            for i in range(100):
                create_at(cluster.nodes[0], f"many-{i}", 1000, NODES)
            for i in range(6):
                active = cluster.wait_voters_caught_up()
                at = time.monotonic()
                active.kill()
                create_at(next(node for node in cluster.nodes if node is not active), f"next-{i}", 1, 1)
                seconds.append(time.monotonic() - at)
                active.start()
            self.report("takeover_100k_s", max(seconds))
        finally:
            cluster.kill()
            shutil.rmtree(cluster.dir)

    def group_transactions(self):
        three = Three(self.system)
        try:
            three.create("transactions", 6)
            count = max(300, int(3000 * self.scale))
            for turn in range(2): # the first turn warms up the JVM
                out, span = self.transactions(three, count, f"bench-{turn}")
            self.report("transactions_per_s", count / out["seconds"])
            self.report("transaction_p50_ms", out["p50_ms"])
            self.report("transaction_p99_ms", out["p99_ms"])
            self.report("transaction_us", (span.cpu + span.kernel) / count * 1e6)
        finally:
            three.stop()
