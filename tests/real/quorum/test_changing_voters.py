"""Voters are added and removed while clients create topics. The requests go to the controllers' listener, as Kafka's tool sends them."""
import struct

import pytest

from harness.cluster import Cluster, call_controller
from harness.node import COMBINED
from harness.wait import until
from real.controllers import TopicCreator, directory_id, end_creators, others, wait_created, wait_for_topics, wait_for_voters
from real.voter_requests import add_voter, listeners, remove_voter


def change_voters(cluster, request):
    """Retries the request: a leader refuses it while newly elected, while the previous change is pending, or until the new voter has
    contacted it."""
    def error_code():
        return struct.unpack_from(">h", call_controller(cluster.active_controller(), request), 5)[0]
    until("the active controller changes the voters", lambda: error_code() == 0, ignore=OSError, state=error_code)


def add(cluster, node):
    change_voters(cluster, add_voter(node.id, directory_id(node), listeners(("CONTROLLER", node.host, node.controller_port))))


@pytest.mark.tsan
def test_voters_change_while_topics_are_created(tmp_path):
    """The quorum grows from one voter to three. The leader is removed and added again without a restart, and the quorum survives a kill.
    Clients see no errors except closed connections, and every topic exists."""
    cluster = Cluster(tmp_path)
    first, *observers = cluster.nodes
    for node in cluster.nodes:
        node.settings += ["controller.quorum.voters", f"controller.quorum.bootstrap.servers={','.join(node.voters.values())}"]
        node.format_flags = ["--standalone" if node is first else "--no-initial-controllers"]
    cluster.start()
    creators = {node: TopicCreator(node.bootstrap, pause=0.02).start() for node in observers}
    for node in observers:
        add(cluster, node)
    wait_for_voters(cluster, cluster.nodes)

    removed = cluster.active_controller()
    change_voters(cluster, remove_voter(removed.id, directory_id(removed)))
    wait_for_voters(cluster, others(cluster.nodes, removed))
    assert cluster.active_controller() is not removed
    wait_created(creators.values())
    add(cluster, removed)
    wait_for_voters(cluster, cluster.nodes)
    assert all(node.alive() for node in cluster.nodes)

    killed = cluster.active_controller()
    killed.kill()
    served = [creator for node, creator in creators.items() if node is not killed]
    wait_created(served)
    topics = end_creators(creators.values())
    for creator in served:
        assert creator.errors() <= {None}
    wait_for_topics([cluster.active_controller()], topics)
    killed.start()
    wait_for_voters(cluster, cluster.nodes)
    cluster.stop()


def test_a_voter_that_the_leaders_settings_lack_is_described_with_its_endpoint(tmp_path):
    def described():
        return first.weir("metadata-quorum", "describe", "--status").stdout

    cluster = Cluster(tmp_path, (COMBINED, COMBINED))
    first, added = cluster.nodes
    first.settings.append(f"controller.quorum.voters=1@{first.voters[1]}")
    added.settings += ["controller.quorum.voters", f"controller.quorum.bootstrap.servers={first.voters[1]}"]
    added.format_flags = ["--no-initial-controllers"]
    first.start().weir("features", "upgrade", "--feature", "kraft.version=1")
    add(cluster.start(), added)
    until("it has an endpoint", lambda: f":{added.controller_port}\"" in described(), state=described)
