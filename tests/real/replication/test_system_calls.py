"""How many system calls three brokers make together for one request, with three replicas and the serving loops of a server with 32 cores.

The count depends on the machine in three ways. A slower machine makes more calls for timers, so those have a test of their own. Messages
that arrive together share a wake-up, so the brokers run on one core, where they take turns in the same order on any machine. And
heartbeats, or threads that join because the machine has stalled the first one, add calls at any time. So a test waits for one short round
that keeps the bound. With the calls of release 0.4.0, no round comes near it."""
import collections
import itertools
import os
import struct
import time

import pytest

from harness import BIN, clients, wire
from harness.cluster import Cluster
from harness.wait import until

pytestmark = [pytest.mark.quiet, pytest.mark.no_sanitizer]

TOPIC, LOOPS, REQUESTS_IN_ROUND = "t", 4, 20
TIMER_CALLS = {"timerfd_settime", "clock_gettime"}
ROW = struct.Struct("24sq")  # as in count_calls.c


def share_one_core(node):
    """Under SCHED_BATCH, a thread that wakes up doesn't interrupt the running one."""
    for thread in map(int, os.listdir(f"/proc/{node.pid}/task")):
        os.sched_setaffinity(thread, [min(os.sched_getaffinity(0))])
        os.sched_setscheduler(thread, os.SCHED_BATCH, os.sched_param(0))


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("calls"), settings=[f"num.serving.threads={LOOPS}"])
    for node in cluster.nodes:
        node.dir.mkdir(parents=True, exist_ok=True)
        (node.dir / "calls").write_bytes(bytes(4096))
        node.env.update(LD_PRELOAD=str(BIN / "count_calls.so"), COUNT_CALLS=str(node.dir / "calls"))
    clients.create_topic(cluster.start(), TOPIC, assignment=[[1, 2, 3]] * 2 * LOOPS)
    for node in cluster.nodes:
        share_one_core(node)
    yield cluster
    cluster.stop()


def calls_so_far(cluster):
    calls = collections.Counter()
    for node in cluster.nodes:
        for name, count in ROW.iter_unpack((node.dir / "calls").read_bytes()):
            calls[name.rstrip(b"\0").decode()] += count
    return calls


def check_cheapest_round(cluster, do_round, most, is_counted=lambda name: name not in TIMER_CALLS):
    """Returns the calls for one request in that round."""
    rounds = []

    def is_cheap_enough():
        before = calls_so_far(cluster)
        do_round()
        calls = calls_so_far(cluster) - before
        rounds.append(collections.Counter({name: count for name, count in calls.items() if is_counted(name)}))
        return rounds[-1].total() <= most * REQUESTS_IN_ROUND

    def cheapest():
        return {name: count / REQUESTS_IN_ROUND for name, count in min(rounds, key=collections.Counter.total).items()}

    until(f"a request takes at most {most} calls", is_cheap_enough, state=cheapest)
    print(f"round {len(rounds)}: {sum(cheapest().values()):.1f} calls", cheapest())
    return cheapest()


def acknowledged_offset(response):
    code, offset = wire.produce_error(response)
    assert code == 0
    return offset


def test_a_single_record_takes_at_most_30_calls(cluster):
    """One record at a time, with a consumer that waits for it. The six messages to brokers take a receive each, and the six from brokers a
    send. Three replicas write the record, and the leader reads it for two followers and the consumer. That makes 18 calls. Each message may
    wake a broker, which takes two calls of epoll: 30. The target of 32 leaves two calls for timers."""
    def do_round():
        nonlocal offset
        for _ in range(REQUESTS_IN_ROUND):
            consumer.send(wire.fetch(TOPIC, offset, wait=30000))
            offset = acknowledged_offset(producer.exchange(request)) + 1
            assert consumer.response().endswith(record)

    record = wire.record(0, b"x" * 200)
    request = wire.produce(TOPIC, wire.batch(record))
    with wire.Connection(cluster.node(1).bootstrap) as producer, wire.Connection(cluster.node(1).bootstrap) as consumer:
        offset = acknowledged_offset(producer.exchange(request)) + 1
        assert check_cheapest_round(cluster, do_round, 30)["pwritev"] >= 3, "the calls of all replicas are counted"


def test_a_batch_of_16_kb_takes_at_most_20_calls(cluster):
    """Five requests at a time, as a producer at full speed sends them, for partitions of all loops. A batch that travels alone takes 15 calls
    for its messages and files, and up to 10 of epoll. So the bound holds only if the batches share wake-ups or fetches."""
    def do_round():
        for _ in range(REQUESTS_IN_ROUND // in_flight):
            producer.send(b"".join(itertools.islice(requests, in_flight)))
            for _ in range(in_flight):
                acknowledged_offset(producer.response())

    in_flight = 5
    batch = wire.batch(b"".join(wire.record(i, b"x" * 1024) for i in range(15)), count=15)
    requests = itertools.cycle([wire.produce(TOPIC, batch, partition=i) for i in range(2 * LOOPS)])
    with wire.Connection(cluster.node(1).bootstrap) as producer:
        assert check_cheapest_round(cluster, do_round, 20)["pwritev"] >= 3, "the calls of all replicas are counted"


def test_wake_ups_in_quick_succession_share_the_calls_for_timers(cluster):
    """A broker responds to ApiVersions in microseconds on any machine. Setting and stopping the scheduler's alarm would take two calls for
    each request. An alarm that stays set takes one call in a millisecond. While a second thread is idle, no alarm is needed at all. But then
    each request takes an epoll_ctl, which is counted so that such a round can't pass the test."""
    def do_round():
        for _ in range(REQUESTS_IN_ROUND):
            client.exchange(wire.request(wire.API_VERSIONS, 0, b""))
            time.sleep(0.0002)  # lets the broker become idle

    with wire.Connection(cluster.node(1).bootstrap) as client:
        check_cheapest_round(cluster, do_round, 0.9, lambda name: name in TIMER_CALLS or name == "epoll_ctl")
