"""On one node of weir, `weir streams-groups` prints and does what kafka-streams-groups.sh does."""
import pytest

from harness import clients
from harness.node import Node
from interop.command_lines import lines_of
from interop.protocol import GROUP, Client
from interop.test_group_apis import NEVER_MS

pytestmark = pytest.mark.java

SETTINGS = ["group.streams.initial.rebalance.delay.ms=0", f"group.streams.max.session.timeout.ms={NEVER_MS}",
            f"group.streams.session.timeout.ms={NEVER_MS}"]
INTERNAL = ("a-repartition", "b-changelog", "c-changelog")
# Each tool has a group of its own.
WITH_MEMBER = """
--list
--list --state
--list --state stable
--list --state NotReady,Empty
--describe --group {own}
--describe --all-groups --offsets --verbose
--describe --group {own} --members
--describe --group {own} --members --verbose
--describe --group {own} --state
--describe --group {own} --state --verbose
"""
WITHOUT_MEMBER = """
--describe --group {own}
--describe --group {own} --members
--reset-offsets --group {own} --all-input-topics --to-latest --dry-run
--reset-offsets --group {own} --input-topic in:0 --shift-by 1 --execute
--reset-offsets --group {own} --all-input-topics --to-current --dry-run --export
--reset-offsets --group {own} --all-input-topics --to-earliest --execute --delete-internal-topic {own}-b-changelog
--delete-offsets --group {own} --all-input-topics
--delete-offsets --group {own} --input-topic in
--delete --group {own} --delete-all-internal-topics
"""


@pytest.fixture
def client(tmp_path):
    node = Node(tmp_path, SETTINGS).start()
    client = Client(node)
    client.wait_for_coordinator(GROUP)
    clients.create_topic(node, "in", 2)
    producer = clients.producer(node)
    for n in range(5):
        producer.produce("in", "a record", partition=n % 2)
    producer.flush()
    yield client
    node.stop()


def join(client, group, *other_changelogs):
    """Gives the group a member with all tasks, and offsets in the first partitions of the topics that it reads."""
    repartition, *changelogs = [*(f"{group}-{name}" for name in INTERNAL), *other_changelogs]
    for topic in (repartition, *changelogs):
        client.create_topic(topic, 2)
    parts = [{"subtopologyId": "0", "sourceTopics": ["in"], "repartitionSinkTopics": [repartition]},
             {"subtopologyId": "1", "repartitionSourceTopics": [{"name": repartition}],
              "stateChangelogTopics": [{"name": name} for name in changelogs]}]
    member = {"groupId": group, "memberId": "m"}
    joined = client.require("StreamsGroupHeartbeat", 0, {**member, "rebalanceTimeoutMs": NEVER_MS, "processId": "p", "activeTasks": [],
                                                         "standbyTasks": [], "warmupTasks": [], "topology": {"subtopologies": parts}})
    assert joined["activeTasks"]
    offsets = [{"name": "in", "partitions": [{"committedOffset": 1}]}, {"name": repartition, "partitions": [{}]}]
    client.require("OffsetCommit", 9, {**member, "generationIdOrMemberEpoch": joined["memberEpoch"], "topics": offsets})


def leave(client, group):
    client.require("StreamsGroupHeartbeat", 0, {"groupId": group, "memberId": "m", "memberEpoch": -1})


def topics(node):
    return node.weir("topics", "--list", "--exclude-internal").stdout.split()


def test_both_tools_print_the_same(client, kafka_tools):
    """Both print the same lines, apart from their order, and delete the same topics."""
    def printed(done):
        return sorted(done.stdout.replace("own-2", "own-1").splitlines())

    node = client.node
    for prepare, lines in ((join, WITH_MEMBER), (leave, WITHOUT_MEMBER)):
        prepare(client, "own-1")
        prepare(client, "own-2")
        for line in lines_of(lines):
            expected = kafka_tools("org.apache.kafka.tools.streams.StreamsGroupCommand", "--bootstrap-server", node.bootstrap,
                                   *line.format(own="own-1").split())
            found = node.weir("streams-groups", *line.format(own="own-2").split())
            assert printed(found) == printed(expected), line
            if "--delete-internal-topic" in line:
                assert not {"own-1-b-changelog", "own-2-b-changelog"} & set(topics(node))
                client.create_topic("own-1-b-changelog", 2)  # Kafka's tool reports an error if a topic is gone already
    assert topics(node) == ["in"]


def test_only_internal_topics_of_a_stopped_application_are_deleted(client):
    """No topic is deleted while the group has members, and never one that a member merely calls its changelog."""
    node, reset = client.node, "streams-groups --group app --reset-offsets --all-input-topics --to-earliest --execute"
    join(client, "app", "payments", "app2-a-changelog")
    before = topics(node)
    node.weir("streams-groups --group app --delete --delete-all-internal-topics", code=1)
    node.weir(f"{reset} --delete-all-internal-topics", code=1)
    leave(client, "app")
    node.weir(f"{reset} --delete-internal-topic payments", code=1)
    assert topics(node) == before
    node.weir("streams-groups --group app --group unknown --delete --delete-all-internal-topics", code=1)
    assert topics(node) == ["app2-a-changelog", "in", "payments"]
