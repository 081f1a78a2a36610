"""Malicious requests on the controllers' listener are refused with a reason in the log, and don't disturb the cluster."""
import itertools
import re
import struct

import pytest

from harness import wire
from harness.cluster import Cluster, describe_quorum
from real.controllers import STEADY_LEADER, TopicCreator, directory_id, others, wait_created
from real.random_requests import random_requests, seeded_random, send_and_close
from real.voter_requests import (RAFT, RAFT_HELLO, add_voter, compact, flexible_request, hello, listeners, raft_message, remove_voter,
                                 update_voter)

pytestmark = pytest.mark.asan

ENVELOPE, FETCH_SNAPSHOT = 58, 59
APPEND, VOTE, VOTE_RESULT, REMOVED, KINDS = 4, 6, 7, 10, range(4, 15)  # message kinds of proto/quorum.proto, and some unknown ones
UNKNOWN_ID, UNKNOWN_DIRECTORY = 77, b"\7" * 16
INT32_MAX = 2**31 - 1


@pytest.fixture
def cluster(tmp_path):
    """A cluster in which each voter is connected to the two others."""
    cluster = Cluster(tmp_path, settings=[STEADY_LEADER]).start()
    for node, peer in itertools.permutations(cluster.nodes, 2):
        node.wait_for_output(f"connected to controller {peer.id}")
    yield cluster
    cluster.stop()


def server_id(node):
    """The id of a voter in the messages between voters."""
    return node.id + 1


def vote_request(epoch, sender, receiver, disrupt=False):
    """A vote request that claims the longest log. disrupt: it also claims that the leader asked the candidate to stand for election."""
    return raft_message(epoch, sender, receiver, VOTE, {1: 1 << 40, 2: epoch, 4: disrupt})


def disruptive_messages(epoch, sender, receiver):
    """Well-formed messages that would disrupt a node that trusted them: vote requests, a leader's heartbeat, and a removal notice."""
    return [vote_request(epoch, sender, receiver), vote_request(epoch, sender, receiver, disrupt=True),
            raft_message(epoch, sender, receiver, APPEND, {}), raft_message(epoch, sender, receiver, REMOVED, {1: 1 << 40})]


def error_code(response):
    return struct.unpack_from(">h", response, 5)[0]


def is_refused(voter, *frames):
    """True if the last of these frames on one connection gets an error, or closes the connection."""
    with wire.Connection(voter.controller_address) as connection:
        for frame in frames[:-1]:
            connection.exchange(frame)
        try:
            return error_code(connection.exchange(frames[-1])) > 0
        except ConnectionError:
            return True


def wait_for_line(node, pattern):
    node.wait_until(f"it logs {pattern!r}", lambda: re.search(pattern, node.output()))


# ---- attacks on one voter ----

def send_false_identities(voter, cluster):
    """Sends invalid hellos (the voters' handshake). Sends Raft messages without a hello, after an invalid one, and as a non-voter."""
    peer, third = others(cluster.nodes, voter)
    epoch = 1 << 20
    wrong_hellos = {"it belongs to cluster another": hello(peer.id, directory_id(peer), voter.id, "another"),
                    "it expects node 9": hello(peer.id, directory_id(peer), 9),
                    "it has this node's id and another directory": hello(voter.id, directory_id(peer), voter.id),
                    "it has a copy of this node's directory": hello(UNKNOWN_ID, directory_id(voter), voter.id),
                    f"but node {peer.id} is connected from.*turn the old one off": hello(peer.id, directory_id(third), voter.id),
                    "its node id or directory id is missing": hello(peer.id, bytes(16), voter.id)}
    for reason, wrong in wrong_hellos.items():
        with wire.Connection(voter.controller_address) as connection:
            assert error_code(connection.exchange(wrong)) > 0, reason
        wait_for_line(voter, f"refused a connection from controller.*{reason}")
        assert is_refused(voter, wrong, vote_request(epoch, server_id(peer), server_id(voter))), reason
    for sender in (peer, third):
        assert is_refused(voter, vote_request(epoch, server_id(sender), server_id(voter)))
    assert is_refused(voter, raft_message(epoch, server_id(peer), server_id(voter), APPEND, b"\xff" * 60))
    for sender in (UNKNOWN_ID, UNKNOWN_ID + 1, server_id(peer)):  # the hello is accepted, but the voter ignores what follows
        with wire.Connection(voter.controller_address) as connection:
            connection.exchange(hello(UNKNOWN_ID, UNKNOWN_DIRECTORY, voter.id))
            connection.send(b"".join(disruptive_messages(epoch, sender, server_id(voter))))
            connection.drain(0.2)
    assert "dropped a message" not in voter.output(), "the test's messages are malformed, so they prove nothing"


def send_noise(voter, cluster):
    """Frames with wrong lengths, unknown requests, and valid requests with random contents."""
    address, rng = voter.controller_address, seeded_random()
    for length in (-1, -2**31, INT32_MAX, (100 << 20) + 1):
        send_and_close(address, struct.pack(">i", length) + rng.randbytes(40), 1)
    wait_for_line(voter, f"closed a connection: its request has {INT32_MAX} bytes")
    for length in (0, 1, 4, 9, 10, 13, 100 << 20):
        send_and_close(address, struct.pack(">i", length) + rng.randbytes(40), 0.01)
    for _ in range(100):
        send_and_close(address, rng.randbytes(rng.randrange(1, 300)), 0.005)
    for key, version in itertools.product([*range(93), RAFT_HELLO, RAFT, -1, -32768, 32767], [-1, 0, 1, 32767]):
        send_and_close(address, wire.request(key, version, rng.randbytes(rng.randrange(60)), flexible=rng.random() < 0.5), 0.002)
    wait_for_line(voter, r"closed a connection: .* \(api key \S+, version \S+\)")
    for frames in random_requests(rng):
        send_and_close(address, frames, 0.003)


def invalid_voter_changes(voter, epoch, rng):
    all_endpoints = [listeners(), listeners(("OTHER", "h", 1)), listeners(("CONTROLLER", "", 0)),
                     listeners(("CONTROLLER", "x" * 5000, 65535)), listeners(*[("CONTROLLER", "127.0.0.1", 1)] * 100)]
    directories = [bytes(16), b"\xff" * 16, rng.randbytes(16), directory_id(voter)]
    for node_id, directory in itertools.product([-1, -2**31, INT32_MAX, UNKNOWN_ID, voter.id], directories):
        yield remove_voter(node_id, directory)
        for endpoints in all_endpoints:
            for timeout_ms in (-1, 0, 1):
                yield add_voter(node_id, directory, endpoints, timeout_ms, version=1)
            for leader_epoch in (-1, 0, epoch, INT32_MAX):
                yield update_voter(node_id, directory, endpoints, leader_epoch, kraft_versions=(3, -3))


def invalid_reads(epoch):
    """Requests for offsets, snapshots and partitions of the metadata log that don't exist."""
    topic, numbers = b"\2" + compact("__cluster_metadata") + b"\2", [-2**63, -1, 0, 1, 50, 2**63 - 1]
    for offset, position, (leader_epoch, max_bytes) in itertools.product(numbers, numbers, [(epoch, INT32_MAX), (-1, 0), (INT32_MAX, -1)]):
        partition = struct.pack(">iiqixqx", 0, leader_epoch, offset, min(epoch, 9), position)
        yield flexible_request(FETCH_SNAPSHOT, 0, struct.pack(">ii", -1, max_bytes) + topic + partition + b"\0")
        partition = struct.pack(">iiqiqix", 0, leader_epoch, offset, epoch, position, max_bytes)
        for replica in (-1, 2, UNKNOWN_ID, -2**31):
            head = struct.pack(">iiiibii", replica, 0, 0, max_bytes, 0, 0, -1)
            yield flexible_request(wire.FETCH, 12, head + topic + partition + b"\0\1\1")
    for index in (-1, 1, INT32_MAX):
        yield flexible_request(wire.DESCRIBE_QUORUM, 2, topic + struct.pack(">ixx", index))


def invalid_envelopes(rng):
    """Envelope requests that contain nothing, a truncated request, random bytes, another envelope, or a request that no broker forwards."""
    def envelope(contents):
        return flexible_request(ENVELOPE, 0, compact(contents) + compact(b"") + compact(b"\x7f\0\0\1"))
    request = wire.request(wire.CREATE_TOPICS, 4, struct.pack(">i", 1) + wire.text("t") + struct.pack(">i", 1))[4:]
    nested = [envelope(request), hello(2, UNKNOWN_DIRECTORY, 1), raft_message(1, 3, 2, VOTE, {})]
    return map(envelope, [*(request[:n] for n in range(len(request))), *(rng.randbytes(n) for n in (1, 8, 9, 10, 300, 70000)),
                          *(frame[4:] for frame in nested)])


def send_invalid_values(voter, cluster):
    """Well-formed requests with impossible values, on both listeners."""
    epoch, rng = describe_quorum(cluster.active_controller()).epoch, seeded_random()
    frames = [*invalid_voter_changes(voter, epoch, rng), *invalid_reads(epoch), *invalid_envelopes(rng)]
    for address in (voter.controller_address, voter.bootstrap):
        for first in range(0, len(frames), 8):
            send_and_close(address, b"".join(frames[first:first + 8]), 0.004)


@pytest.mark.tsan
@pytest.mark.parametrize("attack", [send_false_identities, send_noise, send_invalid_values])
def test_attack_does_not_disturb_the_quorum(cluster, attack):
    """Malicious requests are sent to the active controller, and then to a follower. The leader and its epoch don't change, and a client
    that keeps creating topics gets no error."""
    leader = cluster.active_controller()
    epoch = describe_quorum(leader).epoch
    follower, third = others(cluster.nodes, leader)
    creator = TopicCreator(third.bootstrap, pause=0.1).start()
    for voter in (leader, follower):
        attack(voter, cluster)
        wait_created([creator], 3)
    creator.end()
    assert not creator.errors()
    assert describe_quorum(leader).epoch == epoch
    cluster.wait_voters_caught_up()


def test_voter_that_sends_an_invalid_message_is_disconnected(cluster):
    """An invalid Raft message gets an error response if the sender hasn't identified itself as a voter. If it has, the node closes the
    connection."""
    receiver = cluster.active_controller()
    sender = others(cluster.nodes, receiver)[0]
    sender.kill()
    junk = flexible_request(RAFT, 0, compact("junk"))
    with wire.Connection(receiver.controller_address) as connection:
        assert error_code(connection.exchange(junk)) > 0
    with wire.Connection(receiver.controller_address) as connection:
        assert error_code(connection.exchange(hello(sender.id, directory_id(sender), receiver.id))) == 0
        connection.send(junk)
        assert connection.sock.recv(1) == b""
    receiver.wait_for_output(f"dropped a message from node {sender.id}")
    sender.start()
    cluster.wait_voters_caught_up()


def test_voter_that_sends_an_unknown_field_or_kind_stays_connected(cluster):
    """A newer version may send unknown fields or message kinds. Each such message gets a response without an error, and the connection
    stays open."""
    receiver = cluster.active_controller()
    sender = others(cluster.nodes, receiver)[0]
    sender.kill()
    with wire.Connection(receiver.controller_address) as connection:
        assert error_code(connection.exchange(hello(sender.id, directory_id(sender), receiver.id))) == 0
        for kind, fields in [(1001, {1: b"a new kind"}), (VOTE_RESULT, {1000: b"a new field"}), (VOTE_RESULT, {})]:
            assert error_code(connection.exchange(raft_message(1, server_id(sender), server_id(receiver), kind, fields))) == 0
    assert "dropped a message" not in receiver.output()


def test_voter_sends_random_messages(cluster):
    """While one voter sends random messages, the two others keep running. When it behaves again, all three agree."""
    rng, leader = seeded_random(), cluster.active_controller()
    sender = others(cluster.nodes, leader)[0]
    sender.kill()

    def send_as_voter(receiver, messages, seconds):
        with wire.Connection(receiver.controller_address) as connection:
            assert error_code(connection.exchange(hello(sender.id, directory_id(sender), receiver.id))) == 0
            connection.send(messages)
            connection.drain(seconds)

    for receiver in others(cluster.nodes, sender):
        for n in range(400):
            epoch, sender_id = rng.choice([-1, 0, 1, 2, 3, 100, INT32_MAX]), rng.choice([server_id(sender), 0, -1, 9])
            fields = rng.randbytes(rng.randrange(200))
            if n % 3 == 0:
                fields = {rng.randrange(1, 7): rng.choice([-1, -2**63, fields]) for _ in range(3)}
            send_as_voter(receiver, raft_message(epoch, sender_id, server_id(receiver), rng.choice(KINDS), fields), 0.005)
        # These are valid, and raise the epoch: a voter may do that.
        send_as_voter(receiver, b"".join(disruptive_messages(100, server_id(sender), server_id(receiver))[:2]), 0.05)
        assert receiver.alive()
    leader.wait_for_output(f"dropped a message from node {sender.id}")
    sender.start()
    cluster.wait_voters_caught_up()
