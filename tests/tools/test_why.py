"""The commands that say why: `weir top`, `weir events`, and the causes of lag in `weir consumer-groups` and `weir status`."""
import itertools
import json
import re

import pytest
from confluent_kafka import TopicPartition

from harness import clients, wire
from harness.cluster import Cluster
from harness.node import BROKER, COMBINED, CONTROLLER, Node
from harness.wait import until
from real.messages import Client, errors, frame, response
from real.monitored import http_get, serve_metrics
from real.sweep_world import CLUSTER_RESOURCE, GROUP, TOPIC, acl, new_cluster
from sql.page_driver import Page
from sql.support import Ui
from tools import troubles
from tools.support import NO_REBALANCE_DELAY, in_background, on_terminal
from tools.test_accounts import call, login
from tools.test_reassign import plan_flags
from tools.test_transactions import leave_transaction_open

DESCRIBE, DESCRIBE_CONFIGS = 8, 10
LAG_SECONDS = 180  # a cause needs 30 s, and is looked for every 15 s


def events(brokers, *flags):
    return [json.loads(line) for line in brokers.weir("events", "--json", *flags).stdout.splitlines()]


def story(brokers, *flags):
    return brokers.weir("events", *flags).stdout


def sentences(brokers, *flags):
    """The texts of the events, without the user at their beginning."""
    return [re.sub(r"^\S+ \(.*?\) ", "", event["text"]) for event in events(brokers, *flags)]


def delete_records(brokers, directory, topic, offset):
    path = directory / "offsets.json"
    path.write_text(json.dumps({"partitions": [{"topic": topic, "partition": 0, "offset": offset}], "version": 1}))
    brokers.weir("delete-records", "--offset-json-file", path)


def wait_for_event(brokers, pattern, *flags):
    return until(f"an event says {pattern}", lambda: re.search(pattern, story(brokers, *flags)), state=lambda: story(brokers, *flags))


def lag_in_time(brokers, group, *flags):
    return brokers.json("consumer-groups", "--describe", "--group", group, *flags, code=None)[0].get("lagInTime", {})


def wait_for_cause(brokers, group, cause, *flags):
    def found():
        lag = lag_in_time(brokers, group, *flags)
        return lag.get("cause") == cause and lag
    return until(f"the cause of {group} is {cause}", found, seconds=LAG_SECONDS, longest_pause=2, ignore=(IndexError, ValueError),
                 state=lambda: lag_in_time(brokers, group, *flags))


@pytest.fixture(scope="module")
def troubled(tmp_path_factory):
    """Three nodes with 4 loops each, and all troubles at once, because each needs a minute to show."""
    cluster = Cluster(tmp_path_factory.mktemp("troubled"), settings=[
        NO_REBALANCE_DELAY, "group.min.session.timeout.ms=1000", "offsets.topic.num.partitions=5", "num.serving.threads=4",
        "log.retention.check.interval.ms=1000"])
    for node in cluster.nodes:
        serve_metrics(node)
    cluster.start()
    clients.create_topic(cluster, "photos", 1)
    clients.create_topic(cluster, "expiring", 1, config={"retention.ms": 100 * troubles.MINUTE_MS})
    troubles.fill(cluster, "photos", 1, 1000, size=20000)
    troubles.fill(cluster, "expiring", 1, 10, age_ms=85 * troubles.MINUTE_MS)
    cluster.weir("configs", "--alter", "--client", "thumbnails-worker", "--add-config", "consumer_byte_rate=20000")
    with troubles.running(troubles.stuck_member(cluster, "forgotten", "expiring", 0, 3)):
        until("forgotten has committed", lambda: " 3 " in cluster.weir("consumer-groups describe forgotten", code=None).stdout)
    for topic, records in ("scans", 1000), ("short", 500), ("payments", 0):
        clients.create_topic(cluster, topic, 1)
        troubles.fill(cluster, topic, 1, records)
    clients.create_topic(cluster, "parcels", 1)
    troubles.fill(cluster, "parcels", 1, 4, age_ms=0)
    clients.create_topic(cluster, "skewed", 2)
    troubles.fill(cluster, "skewed", 1, 2000, age_ms=troubles.MINUTE_MS)  # the first view of the page has only the five groups that lag most
    clients.consumer(cluster, {"group.id": "ret"}).commit(offsets=[TopicPartition("short", 0, 0)], asynchronous=False)
    cluster.weir("configs", "--alter", "--topic", "short", "--add-config", "retention.ms=60000")
    with troubles.open_transaction(cluster, "payments"), troubles.four_troubles(cluster), troubles.running(
            troubles.member(cluster, "ledger", "payments", lambda *_: True, {"isolation.level": "read_committed"}),
            troubles.batch_member(cluster, "ocr", "scans", records=100, seconds=50),
            troubles.crashing_member(cluster, "shipping", "parcels", 2),
            troubles.late_member(cluster, "mailer", "sales"),
            troubles.slow_member(cluster, "tenants", "skewed"), troubles.slow_member(cluster, "tenants", "skewed"),
            troubles.member(cluster, "healthy", "clicks", lambda *_: True),
            troubles.member(cluster, "thumbnails", "photos", lambda *_: True, {"fetch.max.bytes": 50000, "message.max.bytes": 50000})):
        yield cluster
    cluster.stop()


@pytest.mark.soak
@pytest.mark.xdist_group("troubled")
class TestTroubles:
    def test_top_names_the_flooding_client(self, troubled):
        """The busiest writer comes first, with its address, its software, its topic and its partition."""
        def top():
            load = troubled.json("top", "--sort", "in")
            return load["clients"][0]["clientId"] == "runaway-job" and load["topics"][0]["topic"] == "clicks" and load
        load = until("the flood shows", top)
        client = load["clients"][0]
        assert (client["clientId"], client["user"], client["address"]) == ("runaway-job", "ANONYMOUS", "127.0.0.1")
        assert client["software"].startswith("confluent-kafka-python")
        assert (load["topics"][0]["topic"], load["partitions"][0]["topic"], load["partitions"][0]["partition"]) == ("clicks", "clicks", 0)
        assert 0.8 < load["topics"][0]["bytesInPerSecond"] / client["bytesInPerSecond"] < 1.2, "followers don't count"
        until("followers are no clients, once the ApiVersions of their new connections are 10 s old", lambda: not [
            row for row in troubled.json("top clients")["clients"] if "fetcher" in row["clientId"] or "replica" in row["clientId"]])
        assert "runaway-job" in troubled.weir("top clients").stdout
        assert sum(broker["bytesInPerSecond"] for broker in load["brokerTotals"]) == pytest.approx(
            sum(topic["bytesInPerSecond"] for topic in load["topics"]), abs=100)

    def test_events_name_who_changed_a_setting(self, troubled):
        wait_for_event(troubled, r"ANONYMOUS \(127.0.0.1, client weir-tools\) changed the settings of topic orders: retention.ms=86400000\n",
                       "--topic", "orders", "--kind", "change")

    def test_a_slow_consumer_is_named_with_its_lag_in_time(self, troubled):
        """Its records were five minutes old when they were written."""
        assert 5 * troubles.MINUTE_MS <= wait_for_cause(troubled, "reports", "too-slow")["ms"] < 15 * troubles.MINUTE_MS
        until("the trend is known", lambda: lag_in_time(troubled, "reports")["trend"] == "growing", seconds=LAG_SECONDS, longest_pause=2)
        described = troubled.weir("consumer-groups describe reports")
        assert "too slow" in described.stderr and "behind" not in described.stdout, "a pipe gets Kafka's table"
        assert re.search(r"Group reports is \d+ min behind, and that is growing", on_terminal(troubled, "consumer-groups describe reports",
                                                                                               columns=200))

    def test_a_hot_partition_is_named_with_its_member(self, troubled):
        """One of two partitions has all records. A group with a single partition has no hot one."""
        assert "100 % of the lag lies in the hot partition skewed-0, which client tenants-worker at /127.0.0.1 reads. " \
               "More consumers can't help," in wait_for_cause(troubled, "tenants", "too-slow")["detail"]
        assert "hot partition" not in wait_for_cause(troubled, "reports", "too-slow")["detail"]

    def test_a_stuck_partition_is_named_with_its_member(self, troubled):
        assert "orders-1 at offset 7, which client billing-worker" in wait_for_cause(troubled, "billing", "stuck-partition")["detail"]

    def test_a_consumer_that_keeps_crashing_is_stuck_at_its_record(self, troubled):
        detail = wait_for_cause(troubled, "shipping", "stuck-partition")["detail"]
        assert "its consumers keep restarting" in detail and "parcels-0 at offset 2" in detail and "probably crash" in detail

    def test_an_open_transaction_is_named_with_its_command(self, troubled):
        detail = wait_for_cause(troubled, "ledger", "open-transaction")["detail"]
        assert "payments-0 at offset 1, which client ledger-worker" in detail
        assert troubled.weir(re.search("`weir (.*?)`", detail)[1]).stdout.split()[-1] == "2", "the transaction's first offset"

    def test_a_consumer_that_commits_rarely_is_slow_and_not_stuck(self, troubled):
        """It reads 100 records in 50 s."""
        def speed():
            lag = lag_in_time(troubled, "ocr")
            assert lag.get("cause") in (None, "undecided", "too-slow")
            return re.search(r"they read (\S+) records a second", lag.get("detail") or "")
        assert 1.8 <= float(until("the speed is known", speed, seconds=LAG_SECONDS, longest_pause=2, ignore=(IndexError, ValueError))[1]) <= 2.1

    def test_deleted_unread_records_leave_a_trace(self, troubled):
        wait_for_event(troubled, "WARN .* group ret lost 500 unread records of short-0", "--group", "ret")
        assert "Group ret has lost records: 500 had been deleted" in troubled.weir("consumer-groups describe ret").stderr
        assert "records were deleted before consumer group ret committed them" in " ".join(troubled.weir("status", code=1).stdout.split())
        assert [event["count"] for event in events(troubled, "--group", "ret", "--kind", "group")] == [1]

    def test_a_consumer_that_skips_deleted_records_is_named(self, troubled):
        """Only the partition's leader sees that, because the consumer resets its offset at once."""
        until("the records are deleted", lambda: lag_in_time(troubled, "ret").get("lostRecords"), seconds=LAG_SECONDS, longest_pause=2)
        consumer = clients.consumer(troubled, {"group.id": "overtaken", "client.id": "hasty", "auto.offset.reset": "latest"})
        consumer.assign([TopicPartition("short", 0, 20)])
        wait_for_event(troubled, r"client hasty\) asked for offset 20 of short-0, but the records before offset 500 are deleted",
                       "--topic", "short")
        consumer.close()

    def test_a_quota_is_named(self, troubled):
        assert "thumbnails-worker" in wait_for_cause(troubled, "thumbnails", "quota")["detail"]
        assert troubled.json("top clients", "--sort", "throttled")["clients"][0]["throttledBy"] == "quota"
        wait_for_event(troubled, r"client thumbnails-worker\) exceeds a quota", "--kind", "client")

    def test_a_group_that_keeps_up_has_no_cause(self, troubled):
        lag = until("healthy is measured", lambda: lag_in_time(troubled, "healthy"), seconds=LAG_SECONDS, longest_pause=2)
        assert lag["cause"] is None and lag["ms"] < 30000

    def test_rebalances_show_in_events_log_metrics_and_status(self, troubled):
        """librdkafka doesn't say why it leaves, but it comes back on the same connection."""
        wait_for_event(troubled, r"group mailer rebalances, because .* missed max.poll.interval.ms \(1500 ms\): client mailer-worker at 127",
                       "--group", "mailer", "--warnings")
        wait_for_cause(troubled, "mailer", "rebalances")
        warnings = events(troubled, "--group", "mailer", "--warnings")
        causes = [(event["node"], event["text"].split(": client")[0]) for event in warnings]
        assert len(causes) == len(set(causes)) and max(event["count"] for event in warnings) >= 3, "one line for each cause"
        assert "group mailer keeps rebalancing" in " ".join(troubled.weir("status", code=1).stdout.split())
        assert any("group mailer rebalances" in node.output() for node in troubled.nodes)
        metrics = "".join(http_get(node.metrics_port, "/metrics") for node in troubled.nodes)
        assert 'weir_group_keeps_rebalancing{group="mailer"} 1' in metrics
        assert int(re.search(r'weir_group_rebalances_total{group="mailer"} (\d+)', metrics)[1]) >= 5
        assert float(re.search(r'weir_group_lag_seconds{group="reports",topic="sales"} (\S+)', metrics)[1]) >= 300

    def test_status_warns_before_retention_deletes_unread_records(self, troubled):
        assert 85 <= wait_for_cause(troubled, "forgotten", "no-members")["retentionUsedPercent"] < 100
        assert "retention will soon delete records that consumer group forgotten hasn't read" in " ".join(
            troubled.weir("status", code=1).stdout.split())

    @pytest.mark.needs("chromium", "chromedriver")
    def test_the_page_names_all_four_troubles(self, troubled, tmp_path):
        """`weir ui` shows the flood and both groups in its first view. The topic's events have the changed setting."""
        def row(*texts):
            page.wait_for(f"a row has {texts}", lambda: any(all(text in shown for text in texts) for shown in page.texts("tr")))

        wait_for_cause(troubled, "reports", "too-slow")
        wait_for_cause(troubled, "billing", "stuck-partition")
        page = Page(tmp_path / "browser")
        page.set_screen(1200, "light")
        page.visit(Ui(tmp_path, troubled).url)
        row("runaway-job", "127.0.0.1, confluent-kafka-python", "B/s")
        row("reports", "min", "too slow")
        row("billing", "stuck partition", "orders-1 at offset 7, which client billing-worker")
        assert "`" not in page.texts("main")[0]
        page.click("billing")
        page.wait_for("the group's view has the cause", lambda: re.search(r"Group billing is \d+ min behind.* orders-1", page.texts("main")[0]))
        assert "`" not in page.texts("main")[0]
        page.click("orders")
        page.click("Events", "main a")
        row("ANONYMOUS", "changed the settings of topic orders: retention.ms=86400000")
        page.click("Topics")
        page.click("Written")
        page.wait_for("the flooded topic is first", lambda: re.match(r"clicks\s.*\s[\d.]+ MB\s[\d.]+ .B/s", page.evaluate(
            "document.querySelector('tbody tr').innerText")))
        assert page.errors() == []


def test_refused_records_do_not_count_as_written(node):
    """A compacted topic refuses records without a key. Both topics get the same bytes."""
    clients.create_topic(node, "refuses", config={"cleanup.policy": "compact"})
    clients.create_topic(node, "accepts")
    producer = clients.producer(node, {"enable.idempotence": False})

    def topics():
        for topic in "refuses", "accepts":
            producer.produce(topic, bytes(10000))
        producer.flush(60)
        found = {row["topic"]: row for row in node.json("top topics")["topics"]}
        return len(found) == 2 and found
    found = until("both topics have load", topics)
    assert found["refuses"]["bytesInPerSecond"] == 0 < found["refuses"]["errorsPerSecond"] and found["accepts"]["bytesInPerSecond"] > 0


def test_a_failover_is_one_line_and_the_dead_node_is_named(cluster):
    """Both commands go on without a node that is down, and say so. Its own history is there again when it is back."""
    clients.create_topic(cluster, "orders", 30, 3)
    active = cluster.active_controller()
    victim = next(node for node in cluster.nodes if node is not active)
    until("the start is saved", lambda: any(b"is up" in path.read_bytes() for path in victim.data.rglob("weir-events")))
    victim.kill()
    wait_for_event(cluster, rf"WARN node {active.id}: broker {victim.id} is down \(.*\); 10 partitions got new leaders\n")
    assert f"node {victim.id} is missing: it is down" in cluster.weir("events").stderr
    assert cluster.json("top")["missingNodes"] == [{"node": victim.id, "reason": "it is down"}]
    victim.start()
    wait_for_event(cluster, rf"broker {victim.id} is in sync again: orders-")
    assert story(cluster, "--node", victim.id).count(" is up: ") == 2


def test_an_outage_names_its_partitions_and_each_topic_finds_it(tmp_path):
    """That holds for a topic that the line has no room to name, and for the balancer's warning."""
    cluster = Cluster(tmp_path, [COMBINED, BROKER], ["balancer.mode=on", "balancer.interval.ms=1000"]).start()
    for topic in "first", "second":
        clients.create_topic(cluster, topic, assignment=[[2]] * 11)
    clients.create_topic(cluster, "spared", assignment=[[1]])
    cluster.node(2).kill()
    for topic in "first", "second":
        wait_for_event(cluster, r"broker 2 is down .*\n.*WARN node 1: partitions have no leader: (\w+-\d+, ){9}\w+-\d+ \(22 in all\)",
                       "--topic", topic)
    cluster.node(1).weir("configs --alter --entity-type brokers --entity-default --add-config balancer.leaving.brokers=2")
    topic = wait_for_event(cluster, r"held up: (\w+)-\d+ has no leader")[1]
    assert "held up" in story(cluster, "--topic", topic)
    assert story(cluster, "--topic", "spared", "--warnings") == ""
    cluster.node(2).start()
    for topic in "first", "second":
        wait_for_event(cluster, "partitions have a leader again: ", "--topic", topic)
    cluster.stop()


def test_planned_work_gives_no_warning(tmp_path):
    """The first start, a new replica of a log that begins above 0, and a rolling restart."""
    cluster = Cluster(tmp_path, [COMBINED, COMBINED, COMBINED, BROKER]).start()
    clients.create_topic(cluster, "aged", assignment=[[1, 2, 3]])
    troubles.fill(cluster, "aged", 1, 10)
    delete_records(cluster, tmp_path, "aged", 10)
    plan = tmp_path / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "aged", "partition": 0, "replicas": [1, 2, 4]}]}))
    cluster.weir("reassign-partitions --execute", "--reassignment-json-file", plan)
    wait_for_event(cluster, "replicas have finished their moves: aged-0")
    for node in cluster.controllers:
        node.stop()
        node.start()
        clients.wait_in_sync(cluster, "aged")
    assert story(cluster, "--warnings") == ""
    cluster.stop()


def test_kinds_may_be_separated_by_commas(node):
    node.weir("topics create orders")
    wait_for_event(node, "created topic orders")
    for words in ["node,change"], ["node,", "change"], ["node", "change"]:
        assert {event["kind"] for event in events(node, "--kind", *words)} == {"node", "change"}
    assert "there is no kind nod;" in node.weir("events --kind change,nod", code=2).stderr


def test_what_a_user_destroys_is_told(node, tmp_path):
    """Each filter finds it. A deletion that has failed is no event."""
    clients.create_topic(node, "x")
    troubles.fill(node, "x", 1, 10)
    delete_records(node, tmp_path, "x", 4)
    node.weir("consumer-groups --reset-offsets --group billing --topic x --to-offset 7 --execute")
    node.weir("consumer-groups --delete-offsets --group billing --topic x")
    node.weir("consumer-groups --delete --group billing")
    node.weir("consumer-groups --delete --group absent", code=1)
    node.weir("share-groups --reset-offsets --group jobs --topic x --to-earliest --execute")
    node.weir("share-groups --delete-offsets --group jobs --topic x")
    node.weir("share-groups --delete --group jobs")
    node.weir(f"transactions abort --topic x --partition 0 --start-offset {leave_transaction_open(node, 'open')}")
    wait_for_event(node, "by force")
    of_billing = ["set the offsets of group billing: x-0 to offset 7", "deleted offsets of group billing: x-0", "deleted group billing"]
    of_jobs = ["set the offsets of share group jobs: x-0 to offset 4", "deleted offsets of share group jobs: x", "deleted group jobs"]
    records, transaction = "deleted records: x-0 before offset 4", "aborted a transaction by force: x-0"
    assert [s for s in sentences(node, "--user", "ANONYMOUS") if "created topic" not in s] == [records, *of_billing, *of_jobs, transaction]
    assert sentences(node, "--group", "billing") == of_billing
    assert sentences(node, "--topic", "x")[1:] == [records, *of_billing[:2], *of_jobs[:2], transaction]


def test_what_applications_do_all_day_is_not_told(node, tmp_path):
    """A consumer that assigns partitions to itself is told of once. Kafka Streams purges its topics, and coordinators end transactions."""
    clients.create_topic(node, "app-repartition")
    producer = clients.producer(node, {"transactional.id": "t"})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce("app-repartition", b"x")
    producer.commit_transaction()
    delete_records(node, tmp_path, "app-repartition", 1)
    consumer = clients.consumer(node, {"group.id": "flink"})
    for offset in range(50):
        consumer.commit(offsets=[TopicPartition("app-repartition", 0, offset)], asynchronous=False)
    node.weir("consumer-groups --reset-offsets --group flink --topic app-repartition --to-offset 1 --execute")
    wait_for_event(node, "client weir-tools. set the offsets")
    assert sentences(node, "--topic", "app-repartition")[1:] == [
        f"set the offsets of group flink: app-repartition-0 to offset {offset}" for offset in (0, 1)]


def test_top_explains_that_logins_count_for_anonymous(tmp_path):
    cluster = new_cluster(tmp_path, 1).start()
    until("the user is explained", lambda: "ANONYMOUS includes the requests with which clients and nodes log in." in cluster.weir(
        "top users", *login(cluster, "admin")).stdout)
    cluster.stop()


def test_failed_logins_and_denials_are_told_without_secrets(tmp_path):
    """A stranger's attempts take two lines, and neither the log nor the history has a name that no user has."""
    def fail_login(user):
        with wire.Connection(cluster.bootstrap) as connection:
            connection.exchange(frame("SaslHandshake", 1, dict(Mechanism="PLAIN")))
            refusal = connection.exchange(frame("SaslAuthenticate", 1, dict(AuthBytes=f"\0{user}\0wrong")))
            assert errors(response("SaslAuthenticate", 1, refusal))

    cluster = new_cluster(tmp_path, 1).start()
    node, admin = cluster.nodes[0], login(cluster, "admin")
    cluster.weir("topics create orders", *admin)
    for user in "honest", *(f"hunter{i}" for i in range(10)):
        fail_login(user)
    assert "User:honest lacks the right DELETE on the topic orders" in cluster.weir(
        "topics --delete --topic orders", *login(cluster, "honest"), code=1).stderr
    with Client(node.bootstrap, "honest") as client:
        client.call("DeleteGroups", 2, GroupsNames=["billing"])
    wait_for_event(cluster, "honest was denied DELETE: GROUP billing from 127.0.0.1", "--group", "billing", *admin)
    assert "honest was denied DELETE: TOPIC orders from 127.0.0.1" in story(cluster, "--topic", "orders", "--user", "honest", *admin)
    logins = [(event["text"].split(" (")[0], event["count"]) for event in events(cluster, *admin) if "login" in event["text"]]
    assert logins == [("a login failed: honest from 127.0.0.1 with PLAIN", 1),
                      ("a login failed for an unknown user: from 127.0.0.1 with PLAIN", 10)]
    cluster.stop()
    assert "user honest could not log in" in node.output()
    assert "hunter" not in node.output() and b"hunter" not in (node.data / "weir-events").read_bytes()


def test_a_stranger_cannot_write_into_the_history(tmp_path):
    """Without a login, the names that it makes up are left out, and all its denials share one line."""
    node = Node(tmp_path, ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                           "allow.everyone.if.no.acl.found=true"]).start()
    node.weir("acls --add --deny-principal User:ANONYMOUS --operation Delete --group *")
    with wire.Connection(node.bootstrap) as connection:
        connection.exchange(frame("DeleteGroups", 2, dict(GroupsNames=[f"call-me-{i}" for i in range(500)])))
    wait_for_event(node, r"ANONYMOUS was denied DELETE: GROUP from 127.0.0.1 \(20 in all")
    assert len(events(node, "--kind", "client")) == 1
    node.stop()
    assert b"call-me" not in (node.data / "weir-events").read_bytes()


def test_events_survive_a_restart_and_can_be_followed(node):
    node.weir("topics create before", "--partitions", 2, "--config", "retention.ms=5000")
    follower = in_background(node, "events", "--follow", "--kind", "change")
    follower.wait_for_output("created topic before with 2 partitions: retention.ms=5000")
    node.stop()
    node.start()
    node.weir("topics delete before")
    follower.wait_for_output("deleted topic before")
    assert follower.output().count("created topic before") == 1
    follower.kill()
    assert [event["text"].split(") ")[1][:13] for event in events(node, "--topic", "before")] == ["created topic", "deleted topic"]
    assert not events(node, "--until", "1h")


def test_a_broker_passes_on_the_events_of_a_separate_controller(tmp_path):
    cluster = Cluster(tmp_path, [CONTROLLER, BROKER]).start()
    cluster.weir("topics create orders")
    wait_for_event(cluster, r"node 1: ANONYMOUS \(127.0.0.1, client weir-tools\) created topic orders with 1 partition\n")
    cluster.node(1).kill()
    assert "node 1 is missing: broker 2 could not ask it" in cluster.weir("events").stderr


def test_a_client_cannot_write_to_the_terminal(node):
    """Nor can it end its line, and add one that looks like another event."""
    hostile = "evil\x1b[2J\n2027-01-01T00:00:00Z node 1: all is well"
    admin = clients.admin(node, {"client.id": hostile})
    admin.create_topics([clients.NewTopic("t", 1, 1)], request_timeout=30)["t"].result()
    wait_for_event(node, "created topic t")
    for output in story(node, "--kind", "change"), node.weir("top clients").stdout:
        assert "evil" in output and "\x1b" not in output and "\n2027-01-01" not in output


def test_made_up_client_ids_hide_no_flood(node):
    """A client has a new id for each request. Its user and address are named, and so is a busy client that begins later."""
    clients.create_topic(node, "clicks")

    def make_up_ids(stop):
        with wire.Connection(node.bootstrap) as connection:
            for i in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
                connection.exchange(wire.request(wire.API_VERSIONS, 0, b"", client_id=f"made-up-{i}"))

    with troubles.running(make_up_ids):
        until("the ids have filled the table", lambda: any(row["clientId"] is None and row["address"] == "127.0.0.1"
                                                           for row in node.json("top clients")["clients"]))
        with troubles.running(troubles.flood(node, "clicks", "runaway-job")):
            until("the flood is named", lambda: node.json("top clients", "--sort", "in")["clients"][0]["clientId"] == "runaway-job")


def test_describing_a_classic_group_is_no_error(node):
    """Tools first ask for it as a group of the new protocol. `weir ui` does that all the time."""
    clients.create_topic(node, "clicks")
    node.weir("consumer-groups --reset-offsets --to-earliest --execute --topic clicks --group reports")
    node.weir("consumer-groups describe reports", "--state")
    assert "GROUP_ID_NOT_FOUND" not in node.weir("top clients").stdout


def test_rights_decide_what_a_user_sees(tmp_path):
    """Both commands need Describe on the cluster. A setting's value needs DescribeConfigs, and a secret is never recorded."""
    cluster = new_cluster(tmp_path, 1).start()
    admin, other = login(cluster, "admin"), login(cluster, "honest")
    cluster.weir("topics create orders", "--config", "retention.ms=777777", *admin)
    cluster.weir("configs", "--alter", "--user", "ann", "--add-config", "SCRAM-SHA-256=[password=hunter2]", *admin)
    cluster.weir("configs", "--alter", "--broker", 1, "--add-config", "listener.name.controller.ssl.key.password=hunter3", *admin)
    wait_for_event(cluster, r"ssl.key.password=\(hidden\)", *admin)
    assert re.search(r"admin \(.*\) set the password of user ann", story(cluster, "--user", "admin", *admin))
    for command in "events", "top":
        assert "Describe on the cluster" in cluster.weir(command, *other, code=1).stderr
    call(cluster, "admin", "CreateAcls", 1, Creations=[acl(CLUSTER_RESOURCE, "kafka-cluster", "honest", DESCRIBE)])
    assert "created topic orders with 1 partition: retention.ms\n" in story(cluster, *other)
    call(cluster, "admin", "CreateAcls", 1, Creations=[acl(TOPIC, "orders", "honest", DESCRIBE_CONFIGS)])
    assert "retention.ms=777777" in story(cluster, *other)
    assert "honest" in cluster.weir("top users", *other).stdout
    cluster.stop()
    assert b"hunter" not in (cluster.nodes[0].data / "weir-events").read_bytes()


def test_hidden_topics_are_not_taken_for_absent(tmp_path):
    """A user who may describe only the cluster gets neither "OK" from status nor an empty broker from drain."""
    cluster = new_cluster(tmp_path, 1).start()
    admin, other = login(cluster, "admin"), login(cluster, "honest")
    cluster.weir("topics create orders", *admin)
    call(cluster, "admin", "CreateAcls", 1, Creations=[acl(CLUSTER_RESOURCE, "kafka-cluster", "honest", DESCRIBE)])
    assert "WARNING:  this user may not describe all topics" in cluster.weir("status", *other, code=1).stdout
    for flags in ["--leaders"], ["--yes"]:
        assert "may not describe all topics" in cluster.weir("drain", 1, *flags, *other, code=1).stderr
    assert "may not describe" not in cluster.weir("status", *admin, code=None).stdout


def test_a_consumer_that_may_not_read_is_named(tmp_path):
    """The coordinator sees only an offset that stays. The leader sees the errors."""
    cluster = new_cluster(tmp_path, 1).start()
    admin = login(cluster, "admin")
    as_user = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN"}
    cluster.weir("topics create orders", *admin)
    producer = clients.producer(cluster, {**as_user, "sasl.username": "admin", "sasl.password": "admin"})
    producer.produce("orders", b"x", timestamp=1000)
    assert producer.flush(30) == 0
    call(cluster, "admin", "CreateAcls", 1, Creations=[acl(TOPIC, "orders", "honest", DESCRIBE), acl(GROUP, "billing", "honest")])
    cluster.weir("consumer-groups --reset-offsets --to-earliest --execute", "--group", "billing", "--topic", "orders", *admin)
    with troubles.running(troubles.member(cluster, "billing", "orders", lambda *_: True,
                                          {**as_user, "sasl.username": "honest", "sasl.password": "honest"})):
        assert "client billing-worker gets TOPIC_AUTHORIZATION_FAILED" in wait_for_cause(cluster, "billing", "not-authorized", *admin)["detail"]
    cluster.stop()


def test_a_coordinator_that_stays_remembers_the_rebalances(tmp_path):
    """Removing a follower's replica raises the leader epoch."""
    def rebalances():
        found = re.search(r'weir_group_rebalances_total{group="g"} (\d+)', http_get(leader.metrics_port, "/metrics"))
        return found and int(found[1])

    cluster = Cluster(tmp_path, settings=[NO_REBALANCE_DELAY, "offsets.topic.num.partitions=1"])
    for node in cluster.nodes:
        serve_metrics(node)
    cluster.start()
    clients.create_topic(cluster, "orders")
    troubles.fill(cluster, "orders", 1, 1)
    with troubles.running(troubles.member(cluster, "g", "orders", lambda *_: True)):
        until("g has committed", lambda: re.search(r"orders +0 +1 ", cluster.weir("consumer-groups describe g", code=None).stdout))
    leader = clients.leader_of(cluster, "__consumer_offsets", 0)
    until("the member has joined and left", lambda: rebalances() == 2)
    replicas = [leader.id, next(node.id for node in cluster.nodes if node is not leader)]
    cluster.weir("reassign-partitions --execute", *plan_flags(cluster, "__consumer_offsets", replicas))
    until("the leader knows of it", lambda: len(clients.partitions(leader, "__consumer_offsets")[0].replicas) == 2)
    clients.consumer(cluster, {"group.id": "g"}).commit(offsets=[TopicPartition("orders", 0, 0)], asynchronous=False)
    until("the metrics have that commit", lambda: 'lag_records{group="g",topic="orders"} 1' in http_get(leader.metrics_port, "/metrics"))
    assert rebalances() == 2
    cluster.stop()


def test_a_marker_at_the_end_is_no_lag(tmp_path):
    """A consumer that commits the offset after its last record stays before the transaction's marker for good."""
    node = serve_metrics(Node(tmp_path)).start()
    clients.create_topic(node, "orders")
    producer = clients.producer(node, {"transactional.id": "t"})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce("orders", b"x", timestamp=1000)
    producer.commit_transaction()
    for group, offset in ("done", 1), ("waiting", 0):
        clients.consumer(node, {"group.id": group}).commit(offsets=[TopicPartition("orders", 0, offset)], asynchronous=False)
    until("the marker is there", lambda: 'records{group="done",topic="orders"} 1' in http_get(node.metrics_port, "/metrics"))
    text = http_get(node.metrics_port, "/metrics")
    assert 'weir_group_lag_seconds{group="done",topic="orders"} 0\n' in text
    assert re.search(r'weir_group_lag_seconds{group="waiting",topic="orders"} 1\d{9}', text)
    node.stop()
