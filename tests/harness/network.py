"""A private network for one test: namespaces joined by a bridge. It needs root."""
import contextlib
import ctypes
import json
import os
import socket
import subprocess
from pathlib import Path

from harness.cleanup import at_end
from harness.process import run

SUBNET = "10.77.0"
NOBODY = "02:00:00:00:00:ee"  # Ethernet frames to this address are dropped silently
NOWHERE = 250  # the number of a router with that Ethernet address, and of the routing table that leads to it
DETOUR = 251  # the routing table of route_through()
ROUTERS, SINKS = 100, 150  # plus a member's id: the numbers of the hosts that full_link() adds for that member
CLONE_FS = 0x200
NAMESPACES = {"mnt": 0x20000, "uts": 0x4000000, "net": 0x40000000}


def call_libc(function, *arguments):
    if getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments) != 0:
        raise OSError(ctypes.get_errno(), function)


def ip(*commands, namespace=None):
    run("ip", *(["-n", namespace] if namespace else []), "-batch", "-", input="".join(f"{command}\n" for command in commands))


def isolate(own_network=True):
    """Until the test ends, this thread and all that it starts have their own mounts and host name. With their own network, they also have
    an empty /run, and a bridge for add_host()."""
    kinds = [kind for kind in NAMESPACES if own_network or kind != "net"]
    outside, directory = [os.open(f"/proc/thread-self/ns/{kind}", os.O_RDONLY) for kind in kinds], os.getcwd()

    def go_back():
        call_libc("unshare", CLONE_FS)  # setns() refuses while other threads share the working directory
        for namespace in outside:
            call_libc("setns", namespace, 0)
            os.close(namespace)
        os.chdir(directory)

    call_libc("unshare", sum(NAMESPACES[kind] for kind in kinds))
    at_end(go_back)
    run("mount", "--make-rprivate", "/")
    if own_network:
        run("mount", "-t", "tmpfs", "tmpfs", "/run")
        ip("link set lo up", f"link add br0 address {mac(254)} type bridge", f"addr add {address(254)}/24 dev br0", "link set br0 up")


def address(number):
    return f"{SUBNET}.{number}"


def mac(number):
    return f"02:00:00:00:00:{number:02x}"


def add_host(number):
    """Connects a new network namespace with address(number) to the bridge, and returns its name."""
    name = f"host{number}"
    ip(f"netns add {name}", f"link add port{number} type veth peer name eth0 address {mac(number)} netns {name}",
       f"link set port{number} master br0 up")
    ip(f"addr add {address(number)}/24 dev eth0", "link set eth0 up", "link set lo up", namespace=name)
    return name


@contextlib.contextmanager
def on_host(namespace):
    """The sockets and threads that this thread makes meanwhile belong to that host."""
    with open("/proc/thread-self/ns/net") as here, open(f"/run/netns/{namespace}") as there:
        call_libc("setns", there.fileno(), NAMESPACES["net"])
        try:
            yield
        finally:
            call_libc("setns", here.fileno(), NAMESPACES["net"])


def socket_in(namespace):
    """Returns a TCP socket of that host."""
    with on_host(namespace):
        return socket.socket()


def add_zone(name, numbers):
    """Moves these hosts to a bridge of their own, which has one link to the common bridge."""
    ip(f"link add zone-{name} type bridge", f"link add exit-{name} type veth peer name entry-{name}", f"link set zone-{name} up",
       f"link set exit-{name} master zone-{name} up", f"link set entry-{name} master br0 up",
       *(f"link set port{number} master zone-{name}" for number in numbers))


def bytes_between_zones():
    """The kernel's count of the bytes that have left the zones of add_zone(), with the headers of Ethernet, IP and TCP."""
    links = json.loads(run("ip", "-json", "-statistics", "link").stdout)
    return sum(link["stats64"]["tx"]["bytes"] for link in links if link["ifname"].startswith("exit-"))


@contextlib.contextmanager
def bulk_transfer(namespace, to):
    """A TCP connection that sends to the address `to` of that host as fast as it can. CUBIC slows down only when a queue overflows."""
    with socket_in(namespace) as listener, socket.socket() as sender:
        listener.bind((to, 0))
        listener.listen()
        sender.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"cubic")
        sender.connect(listener.getsockname())
        with listener.accept()[0] as receiver, subprocess.Popen(["cat", "/dev/zero"], stdout=sender) as writer, \
                subprocess.Popen(["cat"], stdin=receiver, stdout=subprocess.DEVNULL) as reader:
            try:
                yield
            finally:
                writer.kill()
                reader.kill()


class Network:
    """Moves each member of a cluster that hasn't started yet to a host of its own. Packets between two members can be dropped silently, in
    either direction. The test itself runs on the bridge, and reaches every member that isn't unplugged."""

    def __init__(self, cluster):
        isolate()
        self._namespaces, self._dropped = {member: add_host(member.id) for member in cluster.nodes}, set()
        for member, namespace in self._namespaces.items():
            ip(f"neigh add {address(NOWHERE)} lladdr {NOBODY} dev eth0 nud permanent",
               f"route add default via {address(NOWHERE)} table {NOWHERE}", namespace=namespace)
            member.host, member.prefix = address(member.id), ["ip", "netns", "exec", namespace]
            if member.id in member.voters:
                member.voters[member.id] = member.controller_address  # all members share this dictionary

    def route_through(self, device):
        """Sends the packets between members into a TUN device, whose program writes them back to it. Those of clients stay direct."""
        for name, value in {"ip_forward": "1", "conf/all/rp_filter": "0", f"conf/{device}/rp_filter": "0"}.items():
            Path("/proc/sys/net/ipv4", name).write_text(value)
        ip(f"link set {device} txqueuelen 10000 up", f"route add default dev {device} table {DETOUR}", f"rule add iif br0 table {DETOUR}")
        for member, namespace in self._namespaces.items():
            ip(*(f"route add {other.host} via {address(254)}" for other in self._namespaces if other is not member), namespace=namespace)

    def _route(self, sender, receiver, destination):
        ip(f"neigh replace {receiver.host} lladdr {destination} dev eth0 nud permanent", namespace=self._namespaces[sender])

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
            self._route(sender, receiver, mac(receiver.id))

    def _route_unless_dropped(self, pairs, through=None):
        for sender, receiver in pairs:
            if (sender, receiver) not in self._dropped:
                self._route(sender, receiver, mac(through or receiver.id))

    @contextlib.contextmanager
    def full_link(self, member, is_outgoing, mb_per_s, queue_ms):
        """The member's packets to the other members, or theirs to the member, share a slow link with a bulk transfer. The link's queue drops
        packets when it is full. That queue is on a router, because TCP holds its packets back if they queue on the sender's own machine."""
        router, sink = ROUTERS + member.id, SINKS + member.id
        pairs = [(member, other) if is_outgoing else (other, member) for other in self._namespaces if other is not member]
        if not Path(f"/run/netns/host{router}").exists():
            add_host(sink)
            run("ip", "netns", "exec", add_host(router), "sh", "-ec",
                "cd /proc/sys/net/ipv4; echo 1 > ip_forward; echo 0 | tee conf/*/send_redirects")
            ip(f"neigh add {address(sink)} lladdr {mac(router)} dev br0 nud permanent")
        run("tc", "-n", f"host{router}", *f"qdisc replace dev eth0 root tbf rate {mb_per_s}mbps burst 16k latency {queue_ms}ms".split())
        with bulk_transfer(f"host{sink}", address(sink)):
            self._route_unless_dropped(pairs, through=router)
            yield
            self._route_unless_dropped(pairs)

    @contextlib.contextmanager
    def broker_port_blocked(self, senders, receivers):
        """Drops what the senders send to the receivers' broker listeners. Raft and heartbeats still pass."""
        def change_rules(verb):
            for sender in senders:
                ip(*(f"rule {verb} to {receiver.host} ipproto tcp dport {receiver.port} table {NOWHERE}" for receiver in receivers),
                   namespace=self._namespaces[sender])
        change_rules("add")
        try:
            yield
        finally:
            change_rules("del")

    @contextlib.contextmanager
    def unplugged(self, member):
        """Drops all packets from and to the member, those of clients too."""
        ip(f"link set port{member.id} nomaster")
        try:
            yield
        finally:
            ip(f"link set port{member.id} master br0")
