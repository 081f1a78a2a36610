"""`weir topics undelete` gives the groups their offsets back."""
import pytest
from confluent_kafka import TopicPartition

from harness import clients
from harness.cluster import Cluster
from harness.node import Node
from harness.wait import LIMIT, until
from real.sweep_world import CLUSTER_RESOURCE, acl
from tools.queues import QUICK, rewind, take, wait_for_lag, write_jobs
from tools.support import run_printed_command
from tools.test_accounts import ALTER, call, login, start_with_state

pytestmark = pytest.mark.asan


def commit(brokers, group, offset):
    consumer = clients.consumer(brokers, {"group.id": group})
    consumer.commit(offsets=[TopicPartition("jobs", 0, offset)], asynchronous=False)
    consumer.close()


def committed(brokers, group, topic="jobs"):
    consumer = clients.consumer(brokers, {"group.id": group})
    offset = consumer.committed([TopicPartition(topic, 0)], LIMIT)[0].offset
    consumer.close()
    return offset if offset >= 0 else None


@pytest.fixture
def node(tmp_path):
    """One node whose topic `jobs` has four records."""
    node = Node(tmp_path / "node", QUICK).start()
    clients.create_topic(node, "jobs")
    write_jobs(node, "abcd")
    yield node
    node.stop()


def test_offsets_come_back_from_other_coordinators(tmp_path):
    """The groups have committed to a newer topic of the same name, and a broker is down. Both topics get their own offsets."""
    cluster = Cluster(tmp_path, settings=QUICK).start()
    groups = {f"g{i}": i + 2 for i in range(6)}
    clients.create_topic(cluster, "jobs", 1, 3)
    write_jobs(cluster, "abcdefgh")
    for group, offset in groups.items():
        commit(cluster, group, offset)
    cluster.weir("topics delete", "jobs")
    clients.create_topic(cluster, "jobs", 1, 3)
    write_jobs(cluster, "x")
    for group in groups:
        assert committed(cluster, group) is None
        commit(cluster, group, 1)
    cluster.node(3).kill()

    assert "Gave 6 groups their offsets back" in cluster.weir("topics undelete", "jobs", "--replace").stdout
    cluster.weir("topics undelete", "jobs", "--as", "newer")
    assert {group: committed(cluster, group) for group in groups} == groups
    assert {committed(cluster, group, "newer") for group in groups} == {1}
    cluster.stop()


def test_a_group_with_members_is_told_its_offsets(node):
    """The command prints another command that sets the offsets. A shell takes the group's name as one word."""
    group = "Ann's $(busy) group"
    commit(node, group, 3)
    clients.create_topic(node, "other")
    member = clients.consumer(node, {"group.id": group, "auto.offset.reset": "latest"})
    member.subscribe(["other"])
    until("the member has joined", lambda: (member.poll(0.1), member.assignment())[1])
    node.weir("topics delete", "jobs")
    warning = node.weir("topics undelete", "jobs").stderr
    member.close()
    assert f"The group {group} hasn't got its offsets back: it has members." in warning
    assert committed(node, group) is None
    run_printed_command(warning)
    assert committed(node, group) == 3


def test_a_share_group_continues_at_its_start_offset(node):
    """That holds after a restart, too."""
    rewind(node)
    assert take(node, 2) == ["a", "b"]
    wait_for_lag(node, 2)
    node.weir("topics delete", "jobs")
    node.stop()
    node.start()
    assert "Gave 1 group its offsets back" in node.weir("topics undelete", "jobs").stdout
    assert take(node, 2) == ["c", "d"]


def test_alter_on_the_cluster_is_enough(tmp_path):
    """The operator has no right on the topic, the six consumer groups, the share group or `__consumer_offsets`."""
    cluster = start_with_state(tmp_path, 1)
    call(cluster, "admin", "CreateAcls", 1, Creations=[acl(CLUSTER_RESOURCE, "kafka-cluster", "nobody", ALTER)])
    cluster.weir("topics delete", "owner", *login(cluster, "admin"))
    assert "Gave 7 groups" in cluster.weir("topics undelete", "owner", *login(cluster, "nobody")).stdout
    cluster.stop()
