"""The status page of a node, as JSON and in a browser, its advice beside that of `weir status`, and readiness."""
import json
import os
import re
import urllib.error

import pytest

from harness import clients
from harness.cluster import Cluster
from harness.node import BROKER, COMBINED, CONTROLLER, WEIR, Node
from harness.ports import free_port
from harness.process import run
from harness.wait import LIMIT, until
from real.controllers import current_quorum, directory_id, others, wait_for_voters
from real.monitored import GROUP, TOPIC, Browser, MonitoredCluster, http_get, serve_metrics


def test_the_page_shows_controllers_that_require_a_login(tmp_path):
    """The pages of a broker and of a controller show both nodes, even if only the controller requires a login."""
    cluster = Cluster(tmp_path, (CONTROLLER, BROKER), [
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
        "sasl.mechanism.controller.protocol=PLAIN", "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
        'username="node" password="between nodes" user_node="between nodes";'])
    for node in cluster.nodes:
        serve_metrics(node)
    for node in cluster.start().nodes:
        def shown():
            return json.loads(http_get(node.metrics_port, "/status.json"))["nodes"]
        until("the page has the status of both nodes", lambda: ["error" in each for each in shown()] == [False, False], state=shown)
    cluster.stop()


def findings(node):
    return json.loads(http_get(node.metrics_port, "/status.json"))["findings"]


def run_advice(finding):
    """Gives the finding's command to a shell as it is printed. --yes stands for the answer that an operator would type."""
    command, = re.findall(r"`(weir .*?)`", finding["next"])
    run("sh", "-c", f"{command} --yes", env={"PATH": f"{os.path.dirname(WEIR)}:{os.environ['PATH']}"})


def test_the_advice_of_the_page_and_of_status_works_as_printed(tmp_path):
    """Both name the broker that a partition waits for. The page's command elects another replica, and the next one, from `weir status`,
    moves the replicas off the dead broker."""
    def status():
        return cluster.json("status", "--command-config", settings, code=None)["findings"]

    def advises(found, command):
        return found[0] if found and command in found[0]["next"] else None

    cluster, settings = MonitoredCluster(tmp_path).start(), tmp_path / "an operator's file"
    first, second, third = cluster.nodes
    settings.write_text("client.id=operator\n")
    clients.create_topic(cluster, "t", assignment=[[3, 2]])
    second.stop()
    until("only broker 3 is in sync", lambda: clients.partitions(first, "t")[0].isrs == [3])
    # Broker 2 must not catch up, so it starts only when broker 3 is gone.
    third.kill()
    second.start()

    on_page = until("the page advises an election", lambda: advises(findings(first), "unclean"), state=lambda: findings(first))
    printed = until("`weir status` does too", lambda: advises(status(), "unclean"), state=status)
    assert printed["what"] == on_page["what"] == f"broker 3 ({third.bootstrap}) is down"
    assert printed["effects"][0] == on_page["effects"][0]["what"]
    assert printed["effects"][0].endswith("(topic t); broker 3 had all its records")
    run_advice(on_page)
    run_advice(until("`weir status` advises a drain", lambda: advises(status(), "drain"), state=status))
    until("the replicas have moved", lambda: sorted(clients.partitions(first, "t")[0].replicas) == [1, 2])


def readiness(node):
    try:
        return http_get(node.metrics_port, "/health/ready")
    except urllib.error.HTTPError as response:
        return f"{response.code} {response.read().decode()}"


def test_a_node_that_waits_for_other_machines_is_live_and_not_ready(tmp_path):
    machines = f"127.0.0.1:{free_port()},127.0.0.1:{free_port()}"
    first, second = (serve_metrics(Node(tmp_path / str(i), flags=["--node-id", i, "--cluster", machines])) for i in (1, 2))
    first.start(wait=False)
    until("it is live", lambda: http_get(first.metrics_port, "/health/live"), ignore=OSError)
    assert readiness(first).startswith("503 This node is starting: it waits for the other machines")
    second.start()
    first.wait_ready()
    until("it is ready", lambda: "is ready" in readiness(first))


def test_a_restarted_broker_is_ready_when_it_has_caught_up(tmp_path):
    """It waits neither for a partition without a leader nor for a move. Throttles keep its replicas behind."""
    cluster, throttled = Cluster(tmp_path, (COMBINED, BROKER, BROKER)), "follower.replication.throttled.replicas"
    first, restarted, gone = cluster.nodes
    serve_metrics(restarted)
    cluster.start()
    first.weir("configs", "--alter", "--broker", 2, "--add-config", "follower.replication.throttled.rate=1")
    for topic, replicas in ("behind", "1:2"), ("moved", "1"), ("leaderless", "3:2"):
        first.weir("topics", "--create", "--topic", topic, "--replica-assignment", replicas, "--config", f"{throttled}=*",
                   "--config", "min.insync.replicas=1")
    restarted.stop()
    gone.stop()
    producer = clients.producer(first)
    for topic in ("behind", "moved") * 30:
        producer.produce(topic, bytes(500_000))
    assert producer.flush(LIMIT) == 0
    plan = tmp_path / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "moved", "partition": 0, "replicas": [1, 2]}]}))
    restarted.start()
    first.weir("reassign-partitions", "--execute", "--reassignment-json-file", plan)
    assert readiness(restarted).startswith("503 This broker is catching up")

    first.weir("configs", "--alter", "--topic", "behind", "--delete-config", throttled)
    until("it is ready", lambda: "is ready" in readiness(restarted), state=lambda: readiness(restarted))
    until("it is in sync", lambda: 2 in clients.partitions(first, "behind")[0].isrs)
    assert clients.partitions(first, "moved")[0].isrs == [1] and clients.partitions(first, "leaderless")[0].leader == -1

    first.weir("configs", "--alter", "--topic", "behind", "--add-config", f"{throttled}=*")
    restarted.pause()
    until("it is fenced", lambda: 2 not in clients.broker_ids(first))
    for _ in range(30):
        producer.produce("behind", bytes(500_000))
    assert producer.flush(LIMIT) == 0
    restarted.resume()
    until("it has to catch up again", lambda: readiness(restarted).startswith("503 This broker is catching up"), state=lambda: readiness(restarted))


@pytest.mark.parametrize("voters", ["fixed", pytest.param("dynamic", marks=pytest.mark.soak)])
def test_a_voter_with_a_new_disk_is_ready_and_healthy_only_when_it_votes(tmp_path, voters):
    def is_back():
        claims = "is ready" in readiness(node), leader.weir("status", code=None).returncode == 0
        voter = current_quorum(cluster).voters.get(node.id)
        assert not any(claims) or voter and voter.directory_id == directory_id(node), claims
        return all(claims)

    cluster = Cluster(tmp_path, settings=["controller.quorum.auto.join.enable=true"])
    leader = cluster.start().wait_voters_caught_up()
    wait_for_voters(cluster, cluster.nodes)
    if voters == "dynamic":
        leader.weir("features", "upgrade", "--feature", "kraft.version=1")
    node = others(cluster.nodes, leader)[0]
    node.stop()
    node.replace_disk()
    serve_metrics(node).start()
    until("it is back", is_back, state=lambda: readiness(node))


def test_a_node_without_a_quorum_is_not_ready(tmp_path):
    """Neither a voter nor another broker is ready once most controllers hang, but both stay alive. An election changes nothing."""
    def all_say(text):
        return all(text in readiness(node) for node in (voter, broker))

    def has_new_controller():
        assert not any("no quorum" in readiness(node) for node in (voter, broker))
        return {json.loads(http_get(voter.metrics_port, "/status.json"))["quorum"]["leader"]} <= {voter.id, other.id}

    cluster = Cluster(tmp_path, (COMBINED, COMBINED, COMBINED, BROKER))
    for node in cluster.nodes:
        serve_metrics(node)
    leader = cluster.start().active_controller()
    voter, other, broker = (node for node in cluster.nodes if node is not leader)
    leader.kill()
    until("another controller is elected", has_new_controller)
    other.pause()
    until("no node is ready", lambda: all_say("503 This node has no quorum"), state=lambda: (readiness(voter), readiness(broker)))
    assert "works" in http_get(voter.metrics_port, "/health/live")
    other.resume()
    until("they are ready again", lambda: all_say("is ready"))


def check_screens(browser, name):
    """The page fits a desktop and a phone, and both show each row's state. The pictures go to build/results."""
    for width in browser.screens(name):
        assert browser.evaluate("document.documentElement.scrollWidth") <= width
        edges = browser.evaluate("[...document.querySelectorAll('.tag')].map(tag => tag.getBoundingClientRect().right)")
        assert edges and all(0 < edge <= width for edge in edges)


@pytest.mark.soak
@pytest.mark.needs("chromium", "chromedriver")
def test_the_page_says_what_is_wrong(tmp_path):
    """The page says when everything works, and links to the pages of topics and groups. When a broker dies, it names the broker and the
    topics that suffer. It shows HTML in names as text."""
    def follow(text):
        browser.evaluate(f"[...document.links].find(link => link.textContent === {json.dumps(text)}).click()")

    hostile = "<img src=x onerror=alert(1)>&topic=#%"
    cluster, browser = MonitoredCluster(tmp_path).start_with_traffic(), Browser(tmp_path / "browser")
    cluster.weir("consume", "--topic", TOPIC, "--group", hostile, "--max-messages", 5, "--from-beginning")
    browser.show_page(cluster.node(1))
    browser.wait_for_texts("Everything works", "Broker 3", GROUP, hostile)
    follow(hostile)
    browser.wait_for_texts("The group has no members", hostile)
    assert browser.evaluate("document.images.length") == 0
    follow(TOPIC)
    browser.wait_for_texts("6 partitions with 3 replicas", "End offset", GROUP)
    check_screens(browser, "topic")
    follow(GROUP)
    browser.wait_for_texts("classic protocol", "rdkafka", "Committed offset")
    check_screens(browser, "group")

    follow("Overview")
    clients.create_topic(cluster, "alone", 6)
    clients.create_topic(cluster, "strict", 3, replicas=3, config={"min.insync.replicas": "3"})
    cluster.node(3).kill()
    browser.wait_for_texts("is down", "nobody can write or read them (topic alone)", "are in sync (topic strict)", "refuses writes")
    check_screens(browser, "page")
    assert [line["message"] for line in browser.call("/se/log", {"type": "browser"})] == []
