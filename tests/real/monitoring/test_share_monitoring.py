"""Share groups and streams groups in the metrics, in `weir status` and on the status page."""
import json
import re
import struct

import pytest

from harness import clients, wire
from harness.cluster import Cluster
from harness.node import Node
from harness.wait import LIMIT, until
from real.monitored import Browser, http_get, serve_metrics
from real.monitoring.test_monitoring import Prometheus
from real.monitoring.test_status_page import check_screens, findings
from tools.queues import QUICK, described, rewind, take, wait_for_lag, write_jobs
from tools.support import in_background

STREAMS_GROUP_HEARTBEAT = 88
STUCK = "can't write its dead letters"


@pytest.fixture
def cluster(tmp_path):
    """Each of three nodes leads a partition of `jobs`. Of 9 records, the group `g` has accepted 3, and has rejected 3 at their second
    delivery. Their dead-letter topic doesn't exist. The other 3 are new."""
    cluster = Cluster(tmp_path, settings=QUICK)
    for node in cluster.nodes:
        serve_metrics(node)
    cluster.start().weir("configs --alter --group g --add-config errors.deadletterqueue.topic.name=dlq.jobs")
    clients.create_topic(cluster, "jobs", assignment=[[1], [2], [3]])
    rewind(cluster)
    write_jobs(cluster, "abc", partitions=3)
    take(cluster, 3)
    for partition in range(3):  # one at a time, so that no record is released twice
        producer = clients.producer(cluster)
        producer.produce("jobs", "bad", partition=partition)
        assert producer.flush(LIMIT) == 0
        assert take(cluster, 1, "--release") == take(cluster, 1, "--reject") == ["bad"]
    write_jobs(cluster, "ghi", partitions=3)
    yield cluster
    cluster.stop()


def create_dead_letter_topic(cluster):
    clients.create_topic(cluster, "dlq.jobs", config={"errors.deadletterqueue.group.enable": "true"})


def wait_for_metrics(cluster, **expected):
    def sums():
        text = "".join(http_get(node.metrics_port, "/metrics") for node in cluster.nodes)
        return {name: sum(map(int, re.findall(rf'weir_share_group_{name}{{group="g",topic="jobs"}} (\d+)', text))) for name in expected}
    until(f"the metrics add up to {expected}", lambda: sums() == expected, state=sums)


def group_page(node, group):
    nodes = json.loads(http_get(node.metrics_port, f"/status.json?group={group}"))["nodes"]
    return next((each["group"] for each in nodes if "state" in each.get("group", ())), None)


@pytest.mark.asan
def test_the_numbers_of_a_share_group_add_up_over_its_brokers(cluster):
    """Dead letters that can't be written are a finding until their topic exists."""
    def status():
        return cluster.weir("status", code=None).stdout

    def wait_for_status(*parts):
        until(f"`weir status` says {parts}", lambda: all(map(status().__contains__, parts)), state=status, longest_pause=1)

    wait_for_metrics(cluster, delivered_records_total=9, redelivered_records_total=3, accepted_records_total=3, rejected_records_total=3,
                     released_records_total=3, dead_letters_stuck=3, dead_letters_total=0)
    wait_for_status(f"share group g {STUCK}", "the dead-letter topic doesn't exist (3 waiting)")
    until("the page has the finding", lambda: ("DEAD_LETTERS_STUCK", ["g"]) in [(f["id"], f["groups"]) for f in findings(cluster.node(1))])

    create_dead_letter_topic(cluster)
    wait_for_metrics(cluster, lag_records=3, dead_letters_stuck=0, dead_letters_total=3)
    page = until("the group has a page", lambda: group_page(cluster.node(1), "g"))
    assert (page["protocol"], page["lag"], [p["committed"] for p in page["partitions"]]) == ("share", 3, [2, 2, 2])
    wait_for_status("share group g: lag 3; 3 redelivered, 3 rejected, 0 at the delivery limit")
    until("the finding has ended", lambda: STUCK not in status(), longest_pause=1)


@pytest.mark.soak
@pytest.mark.needs("prometheus", "chromium", "chromedriver")
def test_the_page_and_the_alerts_show_a_share_group(cluster, tmp_path):
    """First its dead letters are stuck, then it falls behind, and then a member works off its lag."""
    prometheus, browser = Prometheus(cluster, minute=1), Browser(tmp_path / "browser").show_page(cluster.node(1))
    prometheus.wait_for_alerts("WeirDeadLettersStuck")
    browser.wait_for_texts(f"Share group g {STUCK}", "Redelivered", "dead letters wait")
    check_screens(browser, "share-groups")
    browser.evaluate("document.querySelector('.problem a').click()")
    browser.wait_for_texts("share protocol", "Start offset", "At the delivery limit")

    def falls_behind():
        write_jobs(cluster, "x" * 1000)
        return "share group g falls further behind" in cluster.weir("status", code=None).stdout
    create_dead_letter_topic(cluster)
    until("`weir status` says that it falls behind", falls_behind, 2 * LIMIT, longest_pause=3)
    prometheus.wait_for_alerts("WeirShareGroupFallsBehind")

    consumer = in_background(cluster.node(1), "share-consume --topic jobs --group g")
    wait_for_lag(cluster, 0)
    browser.wait_for_texts(described(cluster)["members"][0]["consumerId"])
    check_screens(browser, "share-group")
    assert browser.call("/se/log", {"type": "browser"}) == []
    consumer.stop()


def test_status_shows_a_user_only_the_share_groups_that_it_may_describe(tmp_path):
    def shown():
        return [group["group"] for group in node.json("status", code=None).get("shareGroups", ())]

    node = serve_metrics(Node(tmp_path, [*QUICK, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                                         "allow.everyone.if.no.acl.found=true"])).start()
    clients.create_topic(node, "jobs")
    for group in ("open", "secret"):
        rewind(node, group=group)
    until("both are shown", lambda: shown() == ["open", "secret"], longest_pause=1)
    node.weir("acls --add --allow-principal User:owner --group secret")
    assert shown() == ["open"]
    node.stop()


def join_streams_group(node, group):
    """Joins as the member `m`, with one subtopology that reads `jobs`."""
    def text(s):
        return bytes([len(s) + 1]) + s.encode()

    null, empty, one, no_tags = b"\0", b"\1", b"\2", b"\0"
    topology = b"\1" + struct.pack(">i", 0) + one + text("0") + one + text("jobs") + empty * 5 + no_tags * 2
    body = (text(group) + text("m") + struct.pack(">ii", 0, 0) + null * 2 + struct.pack(">i", 60000) + topology + empty * 3
            + text("process") + b"\xff" + null * 3 + b"\0" + no_tags)
    with wire.Connection(node.bootstrap) as connection:
        response = connection.exchange(wire.request(STREAMS_GROUP_HEARTBEAT, 0, body, flexible=True))
    assert response[9:11] == b"\0\0", response


@pytest.mark.asan
def test_a_streams_group_is_shown_with_its_members_and_lag(tmp_path):
    node = serve_metrics(Node(tmp_path, [*QUICK, "group.streams.initial.rebalance.delay.ms=0"])).start()
    clients.create_topic(node, "jobs", 2)
    write_jobs(node, "abcde", partitions=2)
    node.weir("consumer-groups --reset-offsets --group app --topic jobs --to-offset 1 --execute")
    join_streams_group(node, "app")
    assert node.json("groups --list --streams") == [{"group": "app", "type": "Streams", "protocol": "streams", "state": "Stable"}]
    until("its lag is a metric", lambda: 'weir_group_lag_records{group="app",topic="jobs"} 3\n' in http_get(node.metrics_port, "/metrics"))
    page = until("its page has the lag", lambda: (page := group_page(node, "app")) and page["lag"] and page)
    assert page["protocol"] == "streams" and [(m["id"], m["partitions"], m["lag"]) for m in page["members"]] == [("m", 2, 3)]
    node.stop()
