"""One node: its start, and the work in which the kernel and libraries do most."""
import itertools
import time

import floors
import probe
from frame import Figure, Row, Target
from measure import Meter, Reserve, Span
from rows.replicated import SIZE, full_speed, traffic, traffic_figures
from sites import one_node

GB_PER_S = 0.1  # gives a turn its size


def start_seconds(node, is_ready):
    began = time.monotonic()
    node.start(wait=False)
    probe.seconds_until(is_ready)
    return time.monotonic() - began


def restart(site):
    def turn(_seconds):
        node.stop()
        return {"s": start_seconds(node, lambda: probe.serves_metadata(node.port))}

    node, = site.nodes
    yield turn


def bulk_row(name, what, size=SIZE, tls=False, published=True, **producer):
    """librdkafka writes batches of up to 1 MB, and reads as many. Requests are so few that a new Kafka would take very long to become
    warm, so this uses and measures one of the three nodes that have served the other rows."""
    def turn(site, topic, gb):
        both = {"partitions": 6, "records": int(gb * 1e9 / size), **(site.tls if tls else {})}
        meter = Meter(site.nodes[:1])
        site.create(topic, 6, only_on=site.nodes[0])
        with Reserve(gb * 1e9), Span(meter) as stored:
            site.load("produce", topic, size=size, **both, **producer)
        with Span(meter) as sent:
            site.load("consume", topic, **both)
        site.delete_topics()  # a long warm-up would fill the disk
        store_s, send_s = ((span.cpu + span.kernel) / gb for span in (stored, sent))
        return {"store_s": store_s, "send_s": send_s, "both_s": store_s + send_s,
                "compiling": (stored.compilers + sent.compilers) / (stored.cpu + sent.cpu)}

    def work(site):
        topics = (f"{name}-{number}" for number in itertools.count())
        yield lambda seconds: turn(site, next(topics), GB_PER_S * seconds)

    figures = [Figure("store_s", "s", "processor time to store 1 GB"),
               Figure("send_s", "s", "processor time to send 1 GB", Target(1.3, "floor") if tls else None)]
    return Row(name, f"one replica, {what}", work, figures, cost="both_s", floor=floors.tls if tls else None, published=published)


def requests(site):
    def turn(seconds):
        records = int(5000 * seconds)
        with Span(site.meter) as span:
            site.load("produce", "requests", records=records, linger_ms=0, enable_idempotence="true", batch_num_messages=1)
        return span.per(records)

    site.create("requests", 1)
    yield turn


ROWS = [
    Row("restart", "restart of an empty node", restart, [Figure("s", "s", "time to its first response", headline=True)],
        site=one_node, cost=None, is_start=True),
    Row("requests", "one node, a request for each record", requests, [Figure("us", "µs", "processor time", Target(20))],
        site=one_node, published=False),
    Row("full_speed_1", "one node, Java producer at full speed", full_speed,
        [Figure("all_us", "µs", "processor time for a record of 1 KB"), Figure("per_s", "/s", "records a second")],
        site=one_node, has_java_client=True, published=False),
    bulk_row("bulk", "large batches"),
    bulk_row("small_records", "records of 100 bytes", size=100, published=False),
    bulk_row("lz4", "lz4", compression_codec="lz4", published=False),
    bulk_row("zstd", "zstd", compression_codec="zstd"),
    bulk_row("tls", "TLS", tls=True),
    # One producer of librdkafka can't keep this rate with 6,000 partitions: it looks at all of them for each request.
    Row("wider", "one node, 2,000 records a second to 6,000 partitions",
        traffic("wider", topics=12, producers=12, partitions=500, rate=2000, size=SIZE, linger_ms=5), traffic_figures(),
        site=one_node, published=False),
]
