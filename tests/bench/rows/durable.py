"""Records that are on three disks before they are acknowledged."""
import floors
from frame import Figure, Row

SYNC_EACH_APPEND = {"weir": {"log.durable": "true"}, "kafka": {"flush.messages": "1"}}


def durable(site):
    site.create("durable-0", 12, SYNC_EACH_APPEND[site.system])
    yield lambda seconds: site.traffic("durable", seconds, partitions=12, rate=floors.RATE, size=200, linger_ms=0)


ROWS = [
    Row("durable", "500 single records a second, each synced on all replicas", durable, [
        Figure("us", "µs", "processor time for a record"),
        Figure("p50_ms", "ms", "time to the acknowledgement, median", latency=True),
        Figure("p99_ms", "ms", "time to the acknowledgement, 99th percentile", latency=True)],
        floor=floors.syncs),
]
