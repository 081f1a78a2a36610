"""Helpers for the tests of share groups. The topic is always `jobs`."""
from harness import clients
from harness.wait import LIMIT, until

# A member gets its partitions at once, and the internal topics are small.
QUICK = ["group.share.assignment.interval.ms=0", "group.share.min.heartbeat.interval.ms=100", "group.share.heartbeat.interval.ms=100",
         "offsets.topic.num.partitions=3", "share.coordinator.state.topic.num.partitions=3"]


def write_jobs(brokers, values, partitions=1, codec="none"):
    """Deals the values out to the partitions, as one batch for each."""
    producer = clients.producer(brokers, {"compression.type": codec, "linger.ms": 1000, "enable.idempotence": True})
    producer.list_topics("jobs", timeout=LIMIT)
    for i, value in enumerate(values):
        producer.produce("jobs", value, partition=i % partitions)
    assert producer.flush(LIMIT) == 0


def rewind(brokers, *flags, group="g"):
    """Lets a group start at the first record."""
    brokers.weir("share-groups --reset-offsets --topic jobs --to-earliest --execute", "--group", group, *flags)


def take(brokers, count, *flags, group="g"):
    """The lines that `weir share-consume` prints for so many records."""
    return brokers.weir("share-consume --topic jobs", "--group", group, "--max-messages", count, *flags).stdout.splitlines()


def described(brokers, group="g"):
    return brokers.json("share-groups --describe", "--group", group)[0]


def wait_for_lag(brokers, lag, group="g"):
    def has_lag():
        lags = [partition["lag"] for partition in described(brokers, group)["partitions"]]
        return None not in lags and sum(lags) == lag
    until(f"the lag is {lag}", has_lag, state=lambda: described(brokers, group))
