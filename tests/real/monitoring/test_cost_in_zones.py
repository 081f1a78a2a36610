"""`weir cost` on a cluster in three zones, judged by the kernel's counters of the links between the zones, and by the sizes of the files."""
import json
import random
import re
import time
import urllib.request

import pytest
from confluent_kafka import TopicPartition

from harness import BIN, clients
from harness.cluster import Cluster
from harness.network import Network, add_host, add_zone, address, bytes_between_zones, on_host
from harness.process import run
from harness.wait import LIMIT, until

pytestmark = [pytest.mark.root, pytest.mark.needs("ip")]

ZONES = {"a": 16, "b": 32, "c": 48}  # the host of each zone's clients, which begins a range of 16 addresses
PARTITIONS, MONTH_MS, DAY_MS, METRICS_PORT = 3, 30 * 86400_000, 86400_000, 9404
PLANTED = "producers", "replication", "consumers"  # the other traffic is mostly that of this test's commands
# A response that reaches its limit ends with a part of a batch, which is sent again. Equal loads would then differ by chance.
FETCH_BYTES = 32 << 20
SETTINGS = [f"replica.fetch.max.bytes={FETCH_BYTES}", f"replica.fetch.response.max.bytes={FETCH_BYTES}",
            "backup.interval.ms=0", "deleted.topic.retention.ms=0", "log.segment.delete.delay.ms=0", "log.retention.check.interval.ms=200",
            "remote.log.manager.task.interval.ms=200"]


def clicks(chance):
    return json.dumps([{"page": f"/products/{chance.randrange(1000)}", "user": chance.randrange(10 ** 9), "browser": "Firefox on Linux"}
                       for _ in range(50)]).encode()


def noise(chance):
    return chance.randbytes(4000)


class Zones:
    """A broker and a host for clients in each zone. Each topic has a leader in each zone, and three replicas."""

    def __init__(self, directory):
        (directory / "bucket").mkdir()
        self.cluster = Cluster(directory, settings=[*SETTINGS, f"bucket.url=file://{directory}/bucket"])
        Network(self.cluster)
        for node, (zone, host) in zip(self.cluster.nodes, ZONES.items(), strict=True):
            add_host(host)
            add_zone(zone, [node.id, host])
            node.settings += [f"broker.rack={zone}", f"metrics.listener={node.host}:{METRICS_PORT}"]
        self.cluster.start()

    def create(self, topic, config=None):
        clients.create_topic(self.cluster, topic, config=config, assignment=[[1, 2, 3], [2, 3, 1], [3, 1, 2]])

    def write(self, zone, topic, make_value, n, age_ms=0, batch_bytes=100_000):
        chance = random.Random(1)
        with on_host(f"host{ZONES[zone]}"):
            producer = clients.producer(self.cluster, {"batch.size": batch_bytes, "linger.ms": 1000})
        for i in range(n):
            producer.produce(topic, make_value(chance), b"%d" % i, partition=i % PARTITIONS, timestamp=int(time.time() * 1000) - age_ms)
        assert producer.flush(LIMIT) == 0

    def read_last(self, zone, topic, n, version):
        """The consumer claims that version of librdkafka, by which the brokers decide whether to redirect it."""
        with on_host(f"host{ZONES[zone]}"):
            consumer = clients.consumer(self.cluster, {"enable.partition.eof": False, "max.partition.fetch.bytes": FETCH_BYTES,
                                                       "client.software.name": "librdkafka", "client.software.version": version})
        ends = [consumer.get_watermark_offsets(TopicPartition(topic, p), LIMIT)[1] for p in range(PARTITIONS)]
        consumer.assign([TopicPartition(topic, p, end - n // PARTITIONS) for p, end in enumerate(ends)])
        assert len(consumer.consume(n, LIMIT)) == n
        consumer.close()

    def load(self, with_debug=True):
        """Plants the same load each time, and returns its bytes between zones."""
        before = bytes_between_zones()
        self.write("a", "clicks", clicks, 3000)
        self.write("b", "video", noise, 1500)
        if with_debug:
            self.write("c", "debug", noise, 1500)
        for zone in ZONES:
            self.read_last(zone, "clicks", 3000, "2.1.1")
        before_video = bytes_between_zones()
        self.read_last("c", "video", 1500, "2.0.2")
        self.bytes_of_old_consumer = bytes_between_zones() - before_video
        return bytes_between_zones() - before

    def file_bytes(self, topic):
        def sizes():
            return [[file.stat().st_size for file in node.data.glob(f"{topic}-*/*.log")] for node in self.cluster.nodes]
        return sum(map(sum, until("no file vanishes meanwhile", sizes, ignore=FileNotFoundError)))

    def metric(self, pattern):
        texts = [urllib.request.urlopen(f"http://{node.host}:{METRICS_PORT}/metrics", timeout=LIMIT).read().decode() for node in self.cluster.nodes]
        return sum(float(value) for text in texts for value in re.findall(rf"(?m)^{pattern} (\S+)$", text))

    def cost(self, *flags):
        return self.cluster.json("cost", "--limit", 10, *flags)


@pytest.fixture
def zones(tmp_path):
    zones = Zones(tmp_path)
    yield zones
    zones.cluster.stop()


def advice_of(cost):
    return {(advice["kind"], advice["topic"]): advice for advice in cost["advice"]}


def follow(advice):
    """Runs the printed command in a shell, with the operator's subnets in the place of the word SUBNET."""
    command = re.sub(r"SUBNET=(\w)", lambda match: f"{address(ZONES[match[1]])}/28={match[1]}", advice["command"])
    run("sh", "-c", f'PATH={BIN}:$PATH; {command}')


def assert_near(figure, truth):
    assert abs(figure - truth) <= 0.05 * truth


def assert_traffic(cost, row, truth):
    """The row's bytes of a month are `truth` in the time that was observed. That time differs a little between the brokers."""
    times = [broker["observedMs"] for broker in cost["brokers"]]
    least, most = (row["betweenZonesBytes"] * ms / MONTH_MS for ms in (min(times), max(times)))
    assert_near(min(max(truth, least), most), truth)


def flows(cost, *names):
    return {"betweenZonesBytes": sum(row["betweenZonesBytes"] for row in cost["traffic"] if row["traffic"] in names)}


def test_the_traffic_is_that_of_the_network_and_each_advice_saves_what_it_promises(zones):
    """Within 5 %. Each change is made with the printed command, and the same load is then planted again."""
    for topic in "clicks", "video", "debug":
        zones.create(topic)
        zones.write("a", topic, noise, PARTITIONS)  # a follower may fetch its first records twice, so those mustn't be part of a load

    # No client's zone is known, so the figures for clients are estimates.
    at_first = zones.load()
    cost = zones.cost()
    assert_traffic(cost, flows(cost, *PLANTED), at_first)
    assert set(advice_of(cost)) == {("zones", None), ("compression", "clicks")}
    advice = advice_of(cost)["zones", None]
    follow(advice)
    until("all brokers have the ranges", lambda: all("/28=a" in
                                                     node.weir("configs --describe --all", "--broker", node.id).stdout for node in zones.cluster.nodes))
    in_metrics = zones.metric(r'weir_zone_bytes_total\{.*peer_zone="other"\}')
    with_zones = zones.load()
    assert_traffic(cost, advice, at_first - with_zones)

    # Now the zone of each byte is known. Only the consumer with the old library still reads from other zones.
    cost = zones.cost()
    assert_traffic(cost, flows(cost, *PLANTED), with_zones)
    assert_near(zones.metric(r'weir_zone_bytes_total\{.*peer_zone="other"\}') - in_metrics, with_zones)
    assert_traffic(cost, flows(cost, "consumers"), zones.bytes_of_old_consumer)
    assert_near(cost["diskBytes"], sum(map(zones.file_bytes, ["clicks", "video", "debug"])))

    advice, uncompressed = advice_of(cost)["compression", "clicks"], zones.file_bytes("clicks")
    assert ("zones", None) not in advice_of(cost)
    follow(advice)
    until("all brokers have the codec", lambda: all("zstd" in node.weir("configs --describe --topic clicks").stdout for node in zones.cluster.nodes))
    with_zstd = zones.load()
    assert_traffic(cost, advice, with_zones - with_zstd)
    assert_near(advice["diskBytes"], uncompressed - 2 * (zones.file_bytes("clicks") - uncompressed))  # the advice has seen two loads

    cost = until("debug is unread", lambda: (cost := zones.cost("--unread-after", "1s")) and ("unread", "debug") in advice_of(cost) and cost)
    advice, debug_bytes = advice_of(cost)["unread", "debug"], zones.file_bytes("debug")
    assert ("compression", "clicks") not in advice_of(cost)
    follow(advice)
    until("the files are gone", lambda: zones.file_bytes("debug") == 0)
    assert_near(advice["diskBytes"], debug_bytes)
    assert_traffic(cost, advice, 2 * (with_zstd - zones.load(with_debug=False)))  # the advice has seen two loads


def test_tiering_frees_what_it_promises_and_spares_a_compacted_topic(zones):
    zones.cluster.weir("features upgrade --feature weir.version=2 --yes")
    for topic, policy in ("archive", "delete"), ("state", "compact"):
        zones.create(topic, {"segment.bytes": 1 << 20, "cleanup.policy": policy})
        zones.write("a", topic, noise, 4800, age_ms=3 * DAY_MS, batch_bytes=16384)  # small batches fill these small segments
        zones.write("a", topic, noise, 1200)
    before = zones.file_bytes("archive")
    found = advice_of(zones.cost())
    assert set(found) == {("tiering", "archive")}
    advice = found["tiering", "archive"]
    follow(advice)
    until("the disks have gained what was promised", lambda: before - zones.file_bytes("archive") >= advice["diskBytes"] / 1.05,
          state=lambda: (before, zones.file_bytes("archive"), advice))
    assert_near(advice["diskBytes"], before - zones.file_bytes("archive"))
    assert advice["diskBytes"] > 0.7 * before  # four fifths are old
    assert advice["addedBucketBytes"] * 3 == advice["diskBytes"]
    assert advice_of(zones.cost()) == {}
