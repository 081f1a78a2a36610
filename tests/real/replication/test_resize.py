"""What an operator sees of the balancer, and the commands that change the number of brokers."""
import json

import pytest

from harness import ROOT, clients, documents
from harness.cluster import Cluster
from harness.node import BROKER, COMBINED, CONTROLLER
from harness.wait import LIMIT, until
from real.monitored import Browser, http_get, serve_metrics

pytestmark = [pytest.mark.asan]

GUIDE = documents.sections((ROOT / "docs/balancing.md").read_text())
PARTITIONS, RECORDS = 8, 800


def make_cluster(directory, *roles):
    return Cluster(directory, roles, ["balancer.interval.ms=200", "replica.fetch.max.bytes=20000"])


def fill(cluster, *replicas):
    clients.create_topic(cluster, "orders", assignment=[list(replicas)] * PARTITIONS)
    producer = clients.producer(cluster, {"batch.size": 10000})
    for n in range(RECORDS):
        producer.produce("orders", "x" * 5000, partition=n % PARTITIONS)
    assert producer.flush(LIMIT) == 0


def configure(cluster, settings):
    cluster.weir("configs --alter --broker-defaults", "--add-config", settings)


def follow(cluster, heading):
    for _, command in documents.prompted(GUIDE[heading]):
        cluster.weir(command.removeprefix("weir "))


def holders(node):
    return {broker for partition in clients.partitions(node, "orders").values() for broker in partition.replicas}


def registered(node):
    return sorted(row["id"] for row in node.json("cluster list-endpoints --include-fenced-brokers"))


def balancer(cluster):
    """Fails if `weir status` warns."""
    return cluster.json("status")["balancer"]


def wait_for_balancer(cluster, what, condition):
    return until(what, lambda: condition(state := balancer(cluster)) and state, state=lambda: balancer(cluster))


def check_records(node):
    assert len(node.weir("consume --topic orders --from-beginning", "--max-messages", RECORDS).stdout.splitlines()) == RECORDS


def test_the_guide_works_and_the_status_shows_the_moves_without_a_warning(tmp_path):
    """The active controller is no broker, so tools can't reach it."""
    cluster = make_cluster(tmp_path, BROKER, BROKER, BROKER, BROKER, CONTROLLER)
    first, controller = [serve_metrics(node) for node in cluster.nodes][::4]
    fill(cluster.start(), 1, 2, 3)
    assert balancer(cluster)["mode"] == "off"

    follow(cluster, "See what it would do")
    state = wait_for_balancer(cluster, "it proposes", lambda state: any(move["to"] == 4 for move in state["proposals"]))
    assert not state["moves"] and holders(first) == {1, 2, 3} and "would move from broker" in cluster.weir("status").stdout

    configure(cluster, "balancer.bytes.per.second=1000")
    follow(cluster, "Turn it on")
    state = wait_for_balancer(cluster, "it moves", lambda state: state["secondsLeft"] and state["moves"][0]["ageMs"] > 0)
    assert state["secondsLeft"] > 100 and state["moves"][0]["to"] == 4 and "share" in state["moves"][0]["reason"]
    page = json.loads(http_get(first.metrics_port, "/status.json"))
    assert "left, about" in page["balancer"]["summary"] and {finding["level"] for finding in page["findings"]} <= {"OK"}
    assert "\nweir_partitions_under_replicated 0\n" in http_get(first.metrics_port, "/metrics")
    assert "\nweir_balancer_blocked 0\n" in http_get(controller.metrics_port, "/metrics")
    assert "balances itself" in cluster.weir("reassign-partitions --balance").stdout
    cluster.weir("check --num-records 100")

    follow(cluster, "Change its speed")
    wait_for_balancer(cluster, "it rests", lambda state: state["stepsLeft"] == 0 and not state["moves"])
    assert holders(first) == {1, 2, 3, 4}
    follow(cluster, "Place a topic yourself")
    follow(first, "Remove brokers")
    assert holders(first) == {1, 2, 3}
    assert "broker 4 has yet to stop" in first.weir("cluster resize 3 --finish --yes --timeout 0", code=1).stderr
    cluster.node(4).stop()
    follow(first, "When they have stopped")
    assert registered(first) == [1, 2, 3] and balancer(first)["leavingBrokers"] == []
    check_records(first)
    cluster.stop()


def test_moves_that_begin_and_end_while_the_status_is_read_are_no_findings(tmp_path):
    def is_at_rest():
        status = cluster.json("status")
        assert not [finding for finding in status["findings"] if "being moved" in finding["what"]]
        return status["balancer"]["stepsLeft"] == 0 and len(holders(cluster)) == 5

    cluster = make_cluster(tmp_path, COMBINED, BROKER, BROKER, BROKER, BROKER).start()
    clients.create_topic(cluster, "orders", assignment=[[1, 2]] * 60)
    configure(cluster, "balancer.mode=on")
    until("it rests", is_at_rest)
    cluster.stop()


def test_a_shrink_is_refused_or_taken_back_without_harm(tmp_path):
    cluster = make_cluster(tmp_path, BROKER, COMBINED, BROKER).start()
    first = cluster.node(1)
    fill(cluster, 3, 1)
    clients.create_topic(cluster, "wide", replicas=3)
    assert "node 2 is a controller that votes" in first.weir("cluster resize 1 --yes", code=1).stderr
    assert "wide-0" in first.weir("cluster resize 2 --yes", code=1).stderr
    first.weir("topics --delete --topic wide")
    assert "add --yes" in first.weir("cluster resize 2", code=1).stderr
    first.weir("cluster resize 2 --yes --dry-run")
    assert balancer(first)["leavingBrokers"] == [] and holders(first) == {1, 3}

    configure(first, "balancer.mode=on,balancer.bytes.per.second=1000")
    assert "may still be on broker 3" in first.weir("cluster resize 2 --yes --timeout 1", code=1).stderr
    assert "broker 3 is to leave" in first.weir("status").stdout
    wait_for_balancer(first, "it empties the broker", lambda state: "is to leave" in str(state["moves"]))
    assert first.json("cluster resize 3 --yes")["kept"] == [3] and balancer(first)["leavingBrokers"] == []
    assert "is to leave" not in str(balancer(first)["moves"])

    configure(first, "balancer.mode=off,balancer.bytes.per.second=100000000")
    assert first.json("cluster resize 2 --yes")["emptied"] == [3] and holders(first) == {1, 2}
    check_records(first)
    first.weir("cluster resize 3 --yes")
    cluster.node(2).kill()
    cluster.node(3).kill()
    assert "No broker has to leave" in first.weir("cluster resize 3 --yes").stdout, "that needs no controller"


def test_a_shrink_keeps_the_throttle_of_another_move(tmp_path):
    cluster = make_cluster(tmp_path, COMBINED, BROKER, BROKER).start()
    fill(cluster, 1)
    clients.create_topic(cluster, "empty", assignment=[[3]])
    plan = tmp_path / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [2]}]}))
    cluster.weir("reassign-partitions --execute --throttle 1000", "--reassignment-json-file", plan)
    cluster.weir("cluster resize 2 --yes")
    assert "throttled.rate=1000" in cluster.weir("configs --describe --broker 2").stdout
    cluster.stop()


def test_a_shrink_says_that_it_waits_for_the_operators_move(tmp_path):
    cluster = make_cluster(tmp_path, COMBINED, BROKER).start()
    fill(cluster, 1)
    plan = tmp_path / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [2]}]}))
    cluster.weir("reassign-partitions --execute --throttle 1000", "--reassignment-json-file", plan)
    follow(cluster, "Place a topic yourself")
    configure(cluster, "balancer.mode=on")
    assert "your own reassignments" in cluster.weir("cluster resize 1 --yes --timeout 0", code=1).stderr
    cluster.stop()


def test_a_drain_that_costs_a_rack_says_that_it_is_not_throttled(tmp_path):
    cluster = make_cluster(tmp_path, COMBINED, BROKER, BROKER)
    for node, rack in zip(cluster.nodes, "aab"):
        node.settings.append(f"broker.rack={rack}")
    clients.create_topic(cluster.start(), "orders", assignment=[[1, 3]])
    configure(cluster, "balancer.mode=on")
    assert "not throttled" in cluster.weir("drain 3 --dry-run").stderr
    for arguments in ("3 --throttle 1000", "1"):
        assert "not throttled" not in cluster.weir(f"drain {arguments} --dry-run").stderr
    cluster.stop()


def test_a_drained_broker_stays_empty_until_it_is_unregistered(tmp_path):
    cluster = make_cluster(tmp_path, COMBINED, BROKER, BROKER).start()
    first, second, _ = cluster.nodes
    fill(cluster, 2, 1)
    configure(first, "balancer.mode=on")
    first.weir("drain 2 --yes")
    wait_for_balancer(first, "it rests", lambda state: state["stepsLeft"] == 0 and not state["pause"])
    assert holders(first) == {1, 3}
    second.stop()
    until("the balancer unregisters it", lambda: registered(first) == [1, 3])
    first.weir("cluster unregister --id 2")
    second.start()
    until("a broker with that id gets its share", lambda: 2 in holders(first))
    cluster.stop()


def test_topics_get_three_replicas_only_when_a_single_node_has_grown(tmp_path):
    def factors(topic):
        return {len(partition.isrs) for partition in clients.partitions(first, topic).values()}

    cluster = make_cluster(tmp_path, COMBINED, BROKER, BROKER)
    first = cluster.node(1).start()
    fill(first, 1)
    configure(first, "balancer.mode=on,balancer.bytes.per.second=1000")
    first.weir("cluster resize 3 --yes")
    assert "broker 2 has yet to start" in first.weir("cluster resize 3 --finish --yes --timeout 0", code=1).stderr
    cluster.start()
    wait_for_balancer(first, "the balancer moves single replicas", lambda state: state["moves"])
    first.weir("cluster resize 3 --finish --yes")
    assert factors("orders") == {3} and "min.insync.replicas=2" in first.weir("configs --describe --broker-defaults").stdout
    check_records(first)

    clients.create_topic(cluster, "single")
    for flags in ("", "--finish"):
        assert not first.json(f"cluster resize 3 --yes {flags}")["replicated"]
    cluster.stop()


@pytest.mark.soak
@pytest.mark.needs("chromium", "chromedriver")
def test_a_browser_shows_the_moves(tmp_path):
    cluster = make_cluster(tmp_path, COMBINED, BROKER, BROKER)
    for node in cluster.nodes:
        serve_metrics(node)
    fill(cluster.start(), 1, 2)
    configure(cluster, "balancer.mode=on,balancer.bytes.per.second=1000")
    browser = Browser(tmp_path / "browser").show_page(cluster.node(2))
    browser.wait_for_texts("Everything works", "left, about", "less than its share", "→ 3")
    for width in browser.screens("balancer"):
        assert browser.evaluate("document.documentElement.scrollWidth") <= width
