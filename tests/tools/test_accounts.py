"""`weir accounts`, and what `weir status` and `weir metadata` say about users."""
import json

import pytest

from harness.cluster import Cluster
from harness.node import weir
from harness.wait import until
from real.messages import Client, errors, frame
from real.sweep_world import CLUSTER_RESOURCE, GROUP, TOPIC, TRANSACTIONAL_ID, acl, new_cluster

ALTER, DESCRIBE = 7, 8


def login(cluster, user):
    path = cluster.dir / f"{user}.properties"
    path.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="
                    f'org.apache.kafka.common.security.plain.PlainLoginModule required username="{user}" password="{user}";\n')
    return "--command-config", path


def call(cluster, user, api, version, **values):
    """Sends the request to one broker after the other, until it succeeds."""
    def succeeds(node):
        with Client(node.bootstrap, user) as client:
            return not errors(client.call(api, version, **values))
    until(f"{api} succeeds", lambda: any(succeeds(node) for node in cluster.nodes if node.alive()))


def create_state(cluster, user, n):
    """Creates a topic with a setting, a share group, and n groups and transactional ids."""
    call(cluster, "admin", "CreateAcls", 1, Creations=[acl(kind, "*", user) for kind in (TOPIC, GROUP, TRANSACTIONAL_ID)])
    call(cluster, user, "CreateTopics", 4, timeoutMs=30000,
         Topics=[dict(Name=user, NumPartitions=n, ReplicationFactor=len(cluster.nodes), Configs=[dict(Name="flush.ms", Value="9")])])
    for key_type in 0, 1:
        call(cluster, user, "FindCoordinator", 3, Key=user, KeyType=key_type)
    call(cluster, user, "AlterShareGroupOffsets", 0, GroupId=f"{user}-queue", Topics=[dict(TopicName=user, Partitions=[{}])])
    for i in range(n):
        call(cluster, user, "OffsetCommit", 8, GroupId=f"{user}-{i}", Topics=[dict(Name=user, Partitions=[{}])])
        call(cluster, user, "InitProducerId", 4, TransactionalId=f"{user}-{i}", TransactionTimeoutMs=9000)


def start_with_state(directory, size):
    cluster = new_cluster(directory, size)
    for node in cluster.nodes:
        node.settings += [f"{topic}.num.partitions=3" for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")]
    create_state(cluster.start(), "honest", 1)
    create_state(cluster, "owner", 6)
    return cluster


def kinds_owned_by(cluster, user, asking="admin"):
    lines = cluster.weir("accounts --json", "--user", user, *login(cluster, asking)).stdout.splitlines()
    return [json.loads(line)["kind"] for line in lines]


@pytest.mark.parametrize("size", [pytest.param(1, marks=pytest.mark.asan), 3])
def test_the_largest_user_is_found_and_loses_only_its_idle_groups_and_ids(tmp_path, size):
    """That works across brokers, and after the active controller has restarted."""
    cluster = start_with_state(tmp_path, size)
    admin, removal = login(cluster, "admin"), "accounts --user owner --remove-idle"
    controller = cluster.node(cluster.json("metadata-quorum describe --status", *admin)["leaderId"])
    controller.stop()
    assert "6 partitions  owner owner\n" in weir("metadata", "at", controller.data).stdout
    cluster.start()
    assert kinds_owned_by(cluster, "owner") == ["group"] * 7 + ["transactional-id"] * 6 + ["topic", "setting"]
    assert [row["user"] for row in cluster.json("accounts", *admin) if row["user"]][:2] == ["owner", "honest"]
    assert cluster.json("status", *admin, code=None)["largestUser"]["user"] == "owner"
    assert "0 idle groups and 0 idle transactional ids" in cluster.weir(removal, *admin).stdout
    assert "7 idle groups and 6 idle" in cluster.weir(removal, "--idle-since", "0s", "--dry-run", *admin).stdout
    assert "--yes" in cluster.weir(removal, "--idle-since", "0s", *admin, code=1).stderr
    assert cluster.json(removal, "--idle-since", "0s", "--yes", *admin) == dict(removedGroups=7, removedTransactionalIds=6)
    assert kinds_owned_by(cluster, "owner") == ["topic", "setting"]
    assert kinds_owned_by(cluster, "honest") == ["group", "group", "transactional-id", "topic", "setting"]
    for line in "DELETE GROUP owner-3 (RemoveOwned)", "RemoveOwned kind=1":
        until(f"the audit log has {line}", lambda: any(line in node.output() for node in cluster.nodes))
    cluster.kill()


@pytest.mark.asan
def test_rights_on_the_cluster_neither_show_nor_remove_an_item(tmp_path):
    """Nor does the report for the status page name a user."""
    cluster = start_with_state(tmp_path, 1)
    call(cluster, "admin", "CreateAcls", 1, Creations=[acl(CLUSTER_RESOURCE, "kafka-cluster", "nobody", ALTER)])
    assert kinds_owned_by(cluster, "owner", asking="nobody") == []
    call(cluster, "admin", "CreateAcls", 1, Creations=[acl(kind, "*", "nobody", DESCRIBE) for kind in (GROUP, TRANSACTIONAL_ID)])
    refusal = cluster.weir("accounts --user owner --remove-idle --idle-since 0s --yes", *login(cluster, "nobody"), code=1)
    assert "13 more couldn't be removed" in refusal.stderr
    with Client(cluster.bootstrap, "admin") as client:
        for brief in True, False:
            assert (b"\x06owner" in client.exchange(frame("NodeStatus", 0, dict(NodeId=1, Brief=brief)))) == brief
    cluster.stop()


@pytest.mark.soak
@pytest.mark.root
def test_status_warns_of_the_metadata_limit_of_a_dedicated_controller(tmp_path):
    """The tool reaches only the broker, which has far more memory."""
    cluster = Cluster(tmp_path, roles=("controller", "broker"))
    script = """c=/sys/fs/cgroup; mount -t tmpfs none $c && mkdir $c/memory &&
                echo 32000000 | tee $c/memory.max >$c/memory/memory.limit_in_bytes && exec "$@" """
    cluster.nodes[0].prefix = ["unshare", "--mount", "bash", "-c", script, "bash"]
    cluster.start().weir("topics --create --topic t --partitions 1800 --replication-factor 1")
    assert "memory is running short for metadata" in json.dumps(cluster.json("status", code=None))
    cluster.kill()
