"""Many partitions and large groups. These rows hold weir to its own targets. Each has new nodes, because it leaves much behind."""
import time
import urllib.request
from functools import partial

import members
import probe
import voters
from frame import Figure, Row, Target
from harness import wire
from harness.cluster import describe_quorum
from harness.ports import free_port
from harness.wait import until
from measure import Span
from rows.single import start_seconds
from sites import one_node, three_nodes


def create_at(node, topic, partitions, replicas):
    """Creates a topic without a client library, which would choose the broker itself."""
    with wire.Connection(node.bootstrap) as connection:
        connection.send(voters.creation(topic, partitions, replicas))
        voters.check_created(connection, topic)


def create_thousands(site, count):
    for number in range(count):
        create_at(site.nodes[0], f"many-{number}", 1000, site.replicas)
    site.wait_in_sync(f"many-{count - 1}")


def at_rest(site, seconds):
    time.sleep(seconds)  # for what a start or a creation has left to do
    return {"idle": site.meter.idle_percent(seconds), "mib": site.meter.mib_per_node()}


def partitions(site):
    def scrape():
        with urllib.request.urlopen(f"http://{metrics}/metrics") as response:
            return response.read()

    def turn(seconds):
        node.kill()
        restart_s = start_seconds(node, lambda: probe.produced(node.port, "many-30"))
        return {"restart_s": restart_s, **at_rest(site, seconds), "scrape_s": probe.seconds_until(scrape)}

    (node,), metrics = site.nodes, f"127.0.0.1:{free_port()}"
    node.settings.append(f"metrics.listener={metrics}")
    create_thousands(site, 100)
    yield turn


def replicas(site):
    create_thousands(site, 10)
    yield partial(at_rest, site)


def takeover(site):
    def leads_voters_that_caught_up(node):
        quorum = describe_quorum(node)
        return quorum and len({voter.end_offset for voter in quorum.voters.values()}) == 1

    def turn(_seconds):
        active = until("each voter has caught up", lambda: next(filter(leads_voters_that_caught_up, site.nodes), None))
        began = time.monotonic()
        active.kill()
        create_at(next(node for node in site.nodes if node is not active), f"next-{time.monotonic_ns()}", 1, 1)
        seconds = time.monotonic() - began
        active.start()
        return {"s": seconds}

    create_thousands(site, 100)
    yield turn


def classic_group(site):
    def us_for_each_member(call, rounds):
        with Span(site.meter) as span:
            for _ in range(rounds):
                call(group)
        return span.per(rounds * len(group))["us"]

    def turn(seconds):
        rounds = 1 + int(60 * seconds)
        return {"heartbeat_us": us_for_each_member(members.heartbeats, rounds), "commit_us": us_for_each_member(members.commits, rounds)}

    site.create(members.TOPIC, 1)
    group = members.settled(site.nodes[0].port, 100)
    yield turn


def rebalance(site):
    site.create(members.TOPIC, 1)
    group = members.settled(site.nodes[0].port, 1000)
    yield lambda _seconds: {"s": members.rebalance(group)}


def consumer_group(site):
    def turn(_seconds):
        group = f"settle-{time.monotonic_ns()}"
        until("the coordinator is ready", lambda: members.coordinator_is_ready(port, group))
        return {"s": members.settle(port, group, "settle", 1000)}

    port = site.nodes[0].port
    site.create("settle", 1000)
    yield turn


def row(work, what, site, figures):
    return Row(work.__name__, what, work, figures, site=partial(site), cost=None, systems=("weir",), published=False)


ROWS = [
    row(partitions, "one node, 100,000 partitions", one_node, [
        Figure("restart_s", "s", "from a start after kill -9 to the first acknowledgement", Target(5)),
        Figure("mib", "MiB", "memory", Target(400)),
        Figure("idle", "%", "use of a core when idle"),
        Figure("scrape_s", "s", "reading the metrics", Target(1))]),
    row(replicas, "three idle nodes, 10,000 partitions", three_nodes, [
        Figure("mib", "MiB", "memory of a node", Target(60)),
        Figure("idle", "%", "its use of a core", Target(1))]),
    row(takeover, "three nodes, 100,000 partitions", three_nodes, [
        Figure("s", "s", "from kill -9 of the active controller to the next new topic", Target(1))]),
    row(rebalance, "a classic group of 1,000 members", one_node, [Figure("s", "s", "a rebalance", Target(2))]),
    row(classic_group, "100 members of a classic group at once", one_node, [
        Figure("heartbeat_us", "µs", "processor time for a heartbeat", Target(10)),
        Figure("commit_us", "µs", "processor time for a commit", Target(25))]),
    row(consumer_group, "1,000 members of the new protocol", one_node, [
        Figure("s", "s", "from the last join until each has its partition", Target(12))]),
]
