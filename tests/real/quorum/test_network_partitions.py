"""The network between the nodes drops packets while clients create topics on both sides. The side without a majority has no active
controller, the two sides never acknowledge changes at the same time, and no acknowledged change is lost."""
import re
import struct
import time

import pytest

from harness import wire
from harness.cluster import Cluster, describe_quorum
from harness.network import Network
from harness.node import BROKER, COMBINED, CONTROLLER
from harness.wait import LIMIT, until
from real.controllers import (STEADY_LEADER, TopicCreator, end_creators, others, wait_created, wait_for_equal_logs, wait_for_topics,
                              watch)

pytestmark = [pytest.mark.root, pytest.mark.needs("ip")]

INCREMENTAL_ALTER_CONFIGS, BROKER_LOGGER, NOT_CONTROLLER = 44, 8, 41
SETTINGS = [STEADY_LEADER, "broker.heartbeat.interval.ms=500", "broker.session.timeout.ms=3000"]


def start_cluster(directory, roles=(COMBINED,) * 3):
    """Each node has a machine of its own. The brokers log the hash of each metadata image."""
    cluster = Cluster(directory, roles, SETTINGS)
    network = Network(cluster)
    for broker in cluster.start().brokers:
        body = struct.pack(">ib", 1, BROKER_LOGGER) + wire.text(str(broker.id))
        body += struct.pack(">i", 1) + wire.text("metadata") + b"\0" + wire.text("TRACE") + b"\0"
        with wire.Connection(broker.bootstrap) as connection:
            assert connection.exchange(wire.request(INCREMENTAL_ALTER_CONFIGS, 0, body))[12:14] == b"\0\0"
    return cluster, network


class Creators:
    """A creator of topics for each listener of each node. Requests to the nodes in `cut_off` time out soon."""

    def __init__(self, cluster, cut_off):
        self._creators = {(node, role): TopicCreator(address, pause=0.1, timeout=3 if node in cut_off else LIMIT).start()
                          for node in cluster.nodes for role, address in [(BROKER, node.bootstrap), (CONTROLLER, node.controller_address)]
                          if role in node.roles}
        wait_created(self.at(cluster.nodes, BROKER), 1)

    def at(self, nodes, role=None):
        return [creator for (node, its_role), creator in self._creators.items() if node in nodes and role in (None, its_role)]


def wait_for_new_leader(candidates, old):
    new = until("another controller leads", lambda: next(filter(describe_quorum, candidates), None))
    until("the old leader steps down", lambda: not describe_quorum(old))
    return new


def check_no_split_brain(minority, majority, since):
    """Once the majority has acknowledged a request sent after the network partition, the minority must acknowledge no new request."""
    first = min(result.ended for creator in majority for result in creator.created(since))
    assert not [result for creator in minority for result in creator.created(first)]


def end_and_compare(cluster, creators):
    """Checks that every broker has every acknowledged topic and had the same metadata images, and that every node has the same log."""
    wait_for_topics(cluster.brokers, end_creators(creators.at(cluster.nodes)))
    wait_for_equal_logs(cluster)

    def images(broker):
        return re.findall(r"image of offset (\d+), hash ([0-9a-f]{16})", broker.output())
    until("all brokers log the same newest image", lambda: len({images(broker)[-1] for broker in cluster.brokers}) == 1)
    hashes = {}
    for broker in cluster.brokers:
        for offset, digest in images(broker):
            assert hashes.setdefault(offset, digest) == digest, f"broker {broker.id} has another image at offset {offset}"
    cluster.stop()


@pytest.mark.parametrize("roles", [[COMBINED] * 3, [CONTROLLER] * 3 + [BROKER] * 2], ids=["combined", "separate"])
def test_active_controller_is_cut_off(tmp_path, roles):
    """The active controller and one broker are cut off. Their clients get errors, and those of the majority get none. When the network
    heals, the new leader stays."""
    cluster, network = start_cluster(tmp_path, roles)
    old = cluster.active_controller()
    minority = [old] if old in cluster.brokers else [old, cluster.brokers[0]]
    majority = others(cluster.nodes, *minority)
    creators = Creators(cluster, cut_off=minority)

    network.partition(minority, majority)
    since = time.monotonic()
    new = wait_for_new_leader(others(cluster.controllers, old), old)
    epoch = describe_quorum(new).epoch
    wait_created(creators.at(majority, BROKER) + creators.at([new], CONTROLLER), 1)
    at_controller, = creators.at(minority, CONTROLLER)
    at_broker, = creators.at(minority, BROKER)
    until("the cut-off controller refuses requests", lambda: NOT_CONTROLLER in at_controller.errors(since))
    until("the cut-off broker responds with an error", lambda: any(at_broker.errors(since)))
    check_no_split_brain(creators.at(minority), creators.at(majority), since)

    network.heal()
    wait_created([at_broker], 1)
    assert describe_quorum(new).epoch == epoch
    end_and_compare(cluster, creators)
    assert not any(error for creator in creators.at(majority, BROKER) for error in creator.errors())


@pytest.mark.parametrize("direction", ["from", "to"])
def test_packets_of_the_leader_are_lost_in_one_direction(tmp_path, direction):
    """If the leader's packets are dropped in one direction, another voter takes over, the old leader steps down, and nothing is lost."""
    cluster, network = start_cluster(tmp_path)
    old = cluster.active_controller()
    followers = others(cluster.nodes, old)
    creators = Creators(cluster, cut_off=[old])
    network.drop(*(([old], followers) if direction == "from" else (followers, [old])))
    since = time.monotonic()
    wait_for_new_leader(followers, old)
    wait_created(creators.at(followers, BROKER), 1)
    check_no_split_brain(creators.at([old]), creators.at(followers), since)
    network.heal()
    wait_created(creators.at([old], BROKER), 1)
    end_and_compare(cluster, creators)


@pytest.mark.parametrize("direction", ["from", "to"])
def test_packets_of_a_follower_are_lost_in_one_direction(tmp_path, direction):
    """Packets between a follower and the leader are dropped in one direction for longer than an election timeout. The leader and its epoch
    don't change."""
    cluster, network = start_cluster(tmp_path)
    leader = cluster.active_controller()
    epoch = describe_quorum(leader).epoch
    follower, third = others(cluster.nodes, leader)
    creators = Creators(cluster, cut_off=[follower])
    network.drop(*(([follower], [leader]) if direction == "from" else ([leader], [follower])))
    watch("the leader has stepped down", 7, lambda: describe_quorum(leader))  # a follower's timeout is random, and at most 6 s
    wait_created(creators.at([third], BROKER))
    network.heal()
    wait_created(creators.at([follower], BROKER), 1)
    assert describe_quorum(leader).epoch == epoch
    end_and_compare(cluster, creators)
