"""Several nodes that form a cluster."""
import signal
import struct
from collections import namedtuple
from pathlib import Path

from harness import wire
from harness.node import BROKER, COMBINED, CONTROLLER, Brokers, Member
from harness.ports import free_port
from harness.wait import until

Quorum = namedtuple("Quorum", "leader epoch high_watermark voters")
Voter = namedtuple("Voter", "directory_id end_offset last_fetch last_caught_up")


def call_controller(member, request):
    """Sends a request to the member's controller listener, and returns the response without its correlation id."""
    with wire.Connection(member.controller_address) as connection:
        return connection.exchange(request)[4:]


def describe_quorum(member):
    """The quorum as its leader sees it, from DescribeQuorum 2. None if the member doesn't lead."""
    body = b"\2" + b"\x13__cluster_metadata" + b"\2" + struct.pack(">i", 0) + b"\0\0\0"
    response = call_controller(member, wire.request(wire.DESCRIBE_QUORUM, 2, body, flexible=True))
    at = 28 + max(response[3], 1)  # the partition's error code. Each error code is followed by a message.
    if response[1:3] != b"\0\0" or response[at:at + 2] != b"\0\0":
        return None
    at += 2 + max(response[at + 2], 1)
    leader, epoch, high_watermark, count = struct.unpack_from(">iiqB", response, at)
    rows = [struct.unpack_from(">i16sqqq", response, at + 17 + 45 * i) for i in range(count - 1)]
    return Quorum(leader, epoch, high_watermark, {row[0]: Voter(*row[1:]) for row in rows})


class Cluster(Brokers):
    """A member for each entry of `roles`, with the ids 1, 2, ... Before start(), each member's settings can be changed."""

    def __init__(self, directory, roles=(COMBINED,) * 3, settings=(), program=None):
        voters = {i: f"127.0.0.1:{free_port()}" for i, role in enumerate(roles, 1) if CONTROLLER in role}
        self.dir = Path(directory)
        self.nodes = [Member(self.dir / str(i), i, role, voters, settings, program) for i, role in enumerate(roles, 1)]

    @property
    def brokers(self):
        return [node for node in self.nodes if BROKER in node.roles]

    @property
    def controllers(self):
        return [node for node in self.nodes if CONTROLLER in node.roles]

    @property
    def bootstrap(self):
        """The addresses of the brokers that run and aren't paused, or of all brokers if there are none."""
        return ",".join(node.bootstrap for node in responsive(self.brokers) or self.brokers)

    def node(self, node_id):
        return next(node for node in self.nodes if node.id == node_id)

    def with_registry(self, scheme="http"):
        """Node.with_registry() for each broker."""
        for node in self.brokers:
            node.with_registry(scheme)
        return self

    def start(self):
        """Starts the members that don't run, and waits until all are ready."""
        for node in self.nodes:
            if not node.alive():
                node.start(wait=False)
        for node in self.nodes:
            node.wait_ready()
        return self

    def kill(self):
        """Kills all nodes at the same moment. Otherwise the last two might take the first out of the ISRs."""
        for node in self.nodes:
            if node.popen:
                node.popen.send_signal(signal.SIGSTOP)
        for node in self.nodes:
            node.kill()

    def stop(self):
        """Stops the members that the test hasn't stopped, brokers first. Fails if one has exited by itself, or doesn't stop cleanly."""
        for node in sorted(self.nodes, key=lambda node: CONTROLLER in node.roles):
            if node.popen:
                node.stop()

    def active_controller(self, other_than=None):
        def leads(node):
            try:
                return node is not other_than and describe_quorum(node)
            except OSError:
                return False
        return until("an active controller", lambda: next(filter(leads, responsive(self.controllers)), None))

    def wait_voters_caught_up(self):
        """Waits until each controller that runs is a voter and has the whole metadata log. Returns the active controller."""
        def leader_if_caught_up():
            leader = self.active_controller()
            quorum = describe_quorum(leader)
            ends = quorum and {quorum.voters[node.id].end_offset for node in responsive(self.controllers)}
            return ends and len(ends) == 1 and leader
        return until("each voter has caught up", leader_if_caught_up, ignore=(OSError, KeyError))


def responsive(nodes):
    return [node for node in nodes if node.alive() and not node.paused]
