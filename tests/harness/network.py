"""A machine for each node: network namespaces that are joined by a bridge. Packets between two nodes can be dropped silently, in either
direction. It needs root."""
import ctypes
import os
import uuid

from harness.cleanup import at_end
from harness.process import run

NOBODY = "02:00:00:00:00:ee"  # a frame to this address reaches nobody, and causes no error
CLONE_NEWNET = 0x40000000


def new_namespace():
    name = f"weir-test-{uuid.uuid4().hex}"
    run("ip", "netns", "add", name)
    at_end(lambda: run("ip", "netns", "del", name))
    ip(name, "link set lo up")
    return name


def ip(namespace, *commands):
    run("ip", "-n", namespace, "-batch", "-", input="".join(f"{command}\n" for command in commands))


def enter(namespace_file):
    """Moves the calling thread into the namespace. The threads and processes that it starts then are there, too."""
    libc = ctypes.CDLL(None, use_errno=True)
    with namespace_file:
        assert libc.setns(namespace_file.fileno(), CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())


def mac(member):
    return f"02:00:00:00:00:{member.id:02x}"


class Network:
    """Moves each member of a cluster that hasn't started yet to a machine of its own. The test itself runs on the bridge until it ends,
    and reaches every member at all times."""

    def __init__(self, cluster):
        self._namespaces, self._dropped = {}, set()
        bridge = new_namespace()
        ip(bridge, "link add br0 address 02:00:00:00:00:fe type bridge", "addr add 10.213.78.254/24 dev br0", "link set br0 up")
        for member in cluster.nodes:
            namespace = self._namespaces[member] = new_namespace()
            member.host, member.prefix = f"10.213.78.{member.id}", ["ip", "netns", "exec", namespace]
            if member.id in member.voters:
                member.voters[member.id] = member.controller_address  # all members share this dictionary
            ip(namespace, f"link add eth0 address {mac(member)} type veth peer name port{member.id} netns {bridge}",
               f"addr add {member.host}/24 dev eth0", "link set eth0 up")
            ip(bridge, f"link set port{member.id} master br0 up")
        home = open("/proc/thread-self/ns/net")
        at_end(lambda: enter(home))
        enter(open(f"/var/run/netns/{bridge}"))

    def _route(self, sender, receiver, address):
        ip(self._namespaces[sender], f"neigh replace {receiver.host} lladdr {address} dev eth0 nud permanent")

    def drop(self, senders, receivers):
        """Drops the packets in this one direction."""
        for sender in senders:
            for receiver in receivers:
                self._route(sender, receiver, NOBODY)
                self._dropped.add((sender, receiver))

    def partition(self, some, others):
        """Drops the packets between the two groups in both directions."""
        self.drop(some, others)
        self.drop(others, some)

    def heal(self):
        while self._dropped:
            sender, receiver = self._dropped.pop()
            self._route(sender, receiver, mac(receiver))
