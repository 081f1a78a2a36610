"""Everyday work on three nodes: topics with three replicas, acks=all and min.insync.replicas=2."""
from frame import Figure, Row, Target


def trickle(site):
    site.create("trickle-0", 12)
    yield lambda seconds: site.traffic("trickle", seconds, partitions=12, rate=500, size=200, linger_ms=0)


ROWS = [
    Row("trickle", "500 single records a second", trickle, [
        Figure("us", "µs", "processor time for a record", Target(1.3, "floor"), headline=True),
        Figure("p99_ms", "ms", "time to the acknowledgement, 99th percentile", latency=True)]),
]
