"""Members of consumer groups share a topic, leave, return, and survive broker failures.

A member takes BOOTSTRAP GROUP TOPIC [NAME=VALUE...]. A topic that begins with ^ is a pattern. The member prints `assigned PARTITION...`,
`revoked PARTITION...`, `lost PARTITION...` and `read VALUE`. On SIGTERM it leaves its group."""
import pytest

from clients import toolchain
from clients.program import ClientProgram
from clients.workload import Numbers, kill_each_broker
from harness import clients
from harness.node import Node
from harness.wait import until

PARTITIONS = 4


def java():
    return toolchain.java("Member")


def librdkafka():
    return toolchain.pypi_python("member_confluent.py")


NEW_PROTOCOL = "group.protocol=consumer"  # KIP-848
KEEP_METADATA = "metadata.recovery.strategy=none"  # otherwise a Java client whose only broker is down forgets its topics and rejoins
CLIENTS = {
    "java": (java, [KEEP_METADATA]),
    "java-cooperative": (java, [KEEP_METADATA,
                                "partition.assignment.strategy=org.apache.kafka.clients.consumer.CooperativeStickyAssignor"]),
    "java-consumer": (java, [NEW_PROTOCOL]),
    "librdkafka": (librdkafka, []),
    "librdkafka-cooperative": (librdkafka, ["partition.assignment.strategy=cooperative-sticky"]),
    "librdkafka-consumer": (librdkafka, [NEW_PROTOCOL]),
    "franz-go": (lambda: [*toolchain.go("franz"), "member"], []),
    "sarama": (lambda: [*toolchain.go("sarama"), "member"], []),
    "kafkajs": (lambda: toolchain.node_js("member.js"), []),
    "kafka-python": (lambda: toolchain.pypi_python("member_kafka_python.py"), []),
}
IN_SOAK = ["java", "java-cooperative", "librdkafka", "librdkafka-consumer"]  # CI has each library once
TAKE_SETTINGS = [name for name, (build, _) in CLIENTS.items() if build in (java, librdkafka)]
# Members of the new protocol learn of a rebalance by their next heartbeat.
SETTINGS = ["group.consumer.min.heartbeat.interval.ms=500", "group.consumer.heartbeat.interval.ms=500",
            "group.consumer.min.session.timeout.ms=10000", "group.consumer.max.session.timeout.ms=300000"]


def each(names):
    return pytest.mark.parametrize("client", [
        pytest.param(name, marks=[pytest.mark.soak] * (name in IN_SOAK) + [pytest.mark.java] * name.startswith("java")) for name in names])


class Member(ClientProgram):
    def partitions(self):
        owned = set()
        for kind, *partitions in self.events("assigned", "revoked", "lost"):
            owned = owned.union(partitions) if kind == "assigned" else owned.difference(partitions)
        return owned

    def assignments(self):
        return len(self.events("assigned"))


class Group:
    """A group of one kind of client. The group and its topic have the client's name."""

    def __init__(self, brokers, client, replicas=1):
        build, self.settings = CLIENTS[client]
        self.brokers, self.name, self.command, self.members = brokers, client, build(), []
        self.numbers = Numbers(brokers, client, batch=400)
        clients.create_topic(brokers, client, PARTITIONS, replicas)

    def join(self, *settings, topic=None):
        command = [*self.command, self.brokers.bootstrap, self.name, topic or self.name, *self.settings, *settings]
        self.members.append(Member(self.brokers.dir / f"{self.name}-{len(self.members)}", command).start())
        return self.members[-1]

    def set_session_timeout(self, ms):
        """Sets the session timeout of members that join later. In the new protocol it is a group setting."""
        if NEW_PROTOCOL in self.settings:
            self.brokers.weir("configs", "--alter", "--entity-type", "groups", "--entity-name", self.name, "--add-config",
                              f"consumer.session.timeout.ms={ms}")
        else:
            self.settings = [*self.settings, f"session.timeout.ms={ms}"]

    def describe(self, *flags):
        return self.brokers.weir("consumer-groups", "--describe", "--group", self.name, *flags).stdout

    def committed(self):
        """The sum of the committed offsets."""
        offsets = [line.split()[3] for line in self.describe().splitlines() if line.startswith(self.name)]
        return sum(int(offset) for offset in offsets if offset != "-")

    def wait_shared_by(self, *members):
        """Waits until each partition belongs to one of these members, and each has as many as the others."""
        def shared():
            shares = [member.partitions() for member in members]
            return len(set().union(*shares)) == PARTITIONS and all(len(share) == PARTITIONS // len(members) for share in shares)
        until(f"{self.name}: {len(members)} members share the partitions", shared, state=lambda: [m.partitions() for m in members])

    def values_read(self):
        return sorted(int(value) for member in self.members for _, value in member.events("read"))

    def wait_all_read(self):
        until(f"{self.name}: {self.numbers.count} records are read", lambda: len(set(self.values_read())) == self.numbers.count,
              state=lambda: len(set(self.values_read())))

    def check_new_records_are_read_once(self):
        self.numbers.write()
        self.wait_all_read()
        assert self.values_read() == list(range(self.numbers.count))


@pytest.fixture
def node(tmp_path):
    node = Node(tmp_path, SETTINGS).start()
    yield node
    node.stop()


@each(CLIENTS)
def test_members_continue_where_the_group_was(node, client):
    """Two consumers share a topic, one leaves, the broker restarts, and a third consumer replaces the second. Each record is read once, and
    the restart causes no rebalance."""
    group = Group(node, client)
    first, second = group.join(), group.join()
    group.wait_shared_by(first, second)
    group.check_new_records_are_read_once()
    first.stop()
    group.wait_shared_by(second)
    group.check_new_records_are_read_once()

    rejoins = client == "franz-go"  # it leaves its group while it reaches no broker, and then begins at the committed offsets
    if rejoins:
        until("all offsets are committed", lambda: group.committed() == group.numbers.count, state=group.describe)
    assignments = second.assignments()
    node.stop()
    node.start()
    group.check_new_records_are_read_once()
    assert rejoins or second.assignments() == assignments

    second.stop()
    group.wait_shared_by(group.join())
    group.check_new_records_are_read_once()


@each(TAKE_SETTINGS)
def test_removed_member_joins_again(node, client):
    """A member that sends no heartbeat within its session timeout is removed. When it resumes, it rejoins and gets its partitions again."""
    group = Group(node, client)
    group.set_session_timeout(10000)
    member = group.join()
    group.wait_shared_by(member)
    group.check_new_records_are_read_once()  # the Java client throws an exception if it is removed before it has fetched its offsets
    assignments = member.assignments()
    member.pause()
    until("the group is empty", lambda: "Empty" in group.describe("--state"))
    member.resume()
    member.wait_until("it gets a new assignment", lambda: member.assignments() > assignments)
    group.wait_shared_by(member)


@each(TAKE_SETTINGS)
def test_static_member_restarts_without_a_rebalance(node, client):
    """Two static members subscribe by a pattern. One restarts and gets its partitions back, and the other notices nothing."""
    def join(instance):
        return group.join(f"group.instance.id={instance}", topic=f"^{client}$")

    group = Group(node, client)
    group.set_session_timeout(300000)
    first, second = join("first"), join("second")
    group.wait_shared_by(first, second)
    group.check_new_records_are_read_once()
    assignments = second.assignments()
    first.stop()
    group.wait_shared_by(join("first"), second)
    group.check_new_records_are_read_once()
    assert second.assignments() == assignments


@pytest.mark.java
@pytest.mark.parametrize("names", [pytest.param([name for name in CLIENTS if name not in IN_SOAK], id="each-library"),
                                   pytest.param(IN_SOAK, id="other-protocols", marks=pytest.mark.soak)])
def test_groups_read_everything_while_brokers_die(cluster, names):
    """Each broker is killed in turn, so each group loses its coordinator. Each group reads every record at least once."""
    groups = [Group(cluster, name, replicas=3) for name in names]
    for group in groups:
        group.join()
        group.join()
    for group in groups:
        group.wait_shared_by(*group.members)

    def write():
        for group in groups:
            group.numbers.write()

    def wait_all_read():
        for group in groups:
            group.wait_all_read()

    kill_each_broker(cluster, write, wait_all_read)
    for group in groups:
        for member in group.members:
            member.kill()


def test_a_kafka_go_group_that_starts_before_its_topic_exists_gets_records(tmp_path):
    """kafka-go assigns partitions once. So the Metadata request that creates the topic must list them already."""
    node = Node(tmp_path / "node", ["group.initial.rebalance.delay.ms=0"]).start()
    member = Member(tmp_path / "member", [*toolchain.go("kafkago"), node.bootstrap, "early", "later"]).start()
    until("the member has created the topic", lambda: "later" in clients.topics(node))
    node.weir("produce --topic later", input="first\n")
    member.wait_for_output("read first")
