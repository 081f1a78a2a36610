"""Consumer groups: members of each client share a topic, leave, and go on where the group was, through a restart of the broker.
Every record is processed once, since nobody dies. A member that was silent for too long is soon back. A static member starts again, and
the others notice nothing. Meanwhile the brokers of a
cluster are killed, one after the other: every record is processed.

A member is a program: BOOTSTRAP GROUP TOPIC [NAME=VALUE...]. A topic that begins with ^ is a pattern. The program prints `assigned PARTITION...`, `revoked PARTITION...` and `read
VALUE`; a line on its standard input has it leave the group and print `left`."""
import os
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "clients"))
import toolchain  # noqa: E402
from cluster import Cluster  # noqa: E402
from kafka import BUILD, HERE  # noqa: E402
from nodes import ROOT, Weir, fresh  # noqa: E402

PARTITIONS, RECORDS, WAIT_S = 4, 400, 60
BACK_S = 15  # for a member to get partitions again after it was removed
WEIR = os.path.join(ROOT, "build", "opt", "weir")


def java():
    return toolchain.java_client("newest", "Member")


def confluent():
    return [toolchain.venv(), os.path.join(HERE, "python", "member_confluent.py")]


# name, command, settings. `consumer` is the new protocol (KIP-848). A Java client whose only broker is away forgets its topics and rejoins for that, unless told not to.
MEMBERS = [
    ("java", java, ["metadata.recovery.strategy=none"]),
    ("java-cooperative", java, ["metadata.recovery.strategy=none", "partition.assignment.strategy="
                                "org.apache.kafka.clients.consumer.CooperativeStickyAssignor"]),
    ("java-consumer", java, ["group.protocol=consumer"]),
    ("confluent", confluent, []),
    ("confluent-cooperative", confluent, ["partition.assignment.strategy=cooperative-sticky"]),
    ("confluent-consumer", confluent, ["group.protocol=consumer"]),
    ("franz-go", lambda: [*toolchain.go("franz"), "member"], []),
    ("sarama", lambda: [*toolchain.go("sarama"), "member"], []),
    ("kafkajs", lambda: toolchain.node("member.js"), []),
    ("kafka-python", lambda: [toolchain.venv(), os.path.join(HERE, "python", "member_kafka_python.py")], []),
]

# CI has each library once; the rest takes long.
SHORT = {"java-consumer", "confluent-cooperative", "franz-go", "sarama", "kafkajs", "kafka-python"}
# These leave their group while no broker can be reached, and join again.
LEAVE_WITHOUT_BROKER = {"franz-go"}
# Members of the new protocol learn of a rebalance by their next heartbeat.
SETTINGS = ["group.consumer.min.heartbeat.interval.ms=500", "group.consumer.heartbeat.interval.ms=500",
            "group.consumer.min.session.timeout.ms=10000"]
SESSION = "session.timeout.ms=10000"


def has_settings(name):
    return name.startswith(("java", "confluent"))


class Failed(Exception):
    pass


class Member:
    def __init__(self, command, node, group, topic, name, *settings):
        self.name, self.owns, self.rebalances, self.read, self.told = name, set(), 0, [], []
        with open(os.path.join(node.dir, f"{group}-{name}.err"), "w") as err:
            self.process = subprocess.Popen([*command, node.bootstrap, group, topic, *settings], stdin=subprocess.PIPE,
                                            stdout=subprocess.PIPE, stderr=err, text=True)
        self.thread = threading.Thread(target=self.listen)
        self.thread.start()

    def listen(self):
        for line in self.process.stdout:
            what, *rest = line.split() or [""]
            if what == "read":
                self.read += rest
                continue
            self.told.append(line.strip())
            if what == "assigned":
                self.owns |= set(rest)
                self.rebalances += 1
            elif what in ("revoked", "lost"):
                self.owns -= set(rest)

    def leave(self):
        if self.process.poll() is None:
            self.process.stdin.write("\n")
            self.process.stdin.flush()
        try:
            self.process.wait(WAIT_S)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        self.thread.join()


def at_once(do, each):
    with ThreadPoolExecutor(len(each) or 1) as pool:
        return list(pool.map(do, each))


def until(what, holds, members):
    end = time.monotonic() + WAIT_S
    while not holds():
        if time.monotonic() > end:
            raise Failed(f"{what} didn't come about: {[(m.name, sorted(m.owns), len(m.read), m.told[-5:]) for m in members]}")
        time.sleep(0.02)


class Group:
    """A topic of its own, records written to it, and who has read them."""

    def __init__(self, node, name, command, settings, replicas=1):
        self.node, self.name, self.command, self.settings = node, name, command, settings
        self.members, self.written = [], 0
        self.weir("topics", "--create", "--topic", name, "--partitions", str(PARTITIONS), "--replication-factor", str(replicas))

    def weir(self, *args, text=""):
        done = subprocess.run([WEIR, args[0], "--bootstrap-server", self.node.bootstrap, *args[1:]], input=text, text=True,
                              capture_output=True, timeout=WAIT_S)
        if done.returncode:
            raise Failed(f"weir {args[0]}: {done.stderr}")
        return done.stdout

    def join(self, name, *settings, topic=None):
        self.members.append(Member(self.command, self.node, self.name, topic or self.name, name, *self.settings, *settings))
        return self.members[-1]

    def short_session(self):
        """Settings for a member that is removed soon when it falls silent. In the new protocol this is a setting of the group."""
        if "group.protocol=consumer" not in self.settings:
            return [SESSION]
        self.weir("configs", "--alter", "--entity-type", "groups", "--entity-name", self.name, "--add-config", f"consumer.{SESSION}")
        return []

    def write(self):
        lines = range(self.written, self.written + RECORDS)
        self.weir("produce", "--topic", self.name, "--reader-property", "parse.key=true",
                  text="".join(f"{i}\t{i}\n" for i in lines))
        self.written += RECORDS

    def settled(self, *members):
        """These members, and nobody else, own the partitions, each as many as the others."""
        share = PARTITIONS // len(members)
        until(f"a share of {share} partitions", lambda: all(len(m.owns) == share for m in members), self.members)

    def all_read(self, once=True):
        read = lambda: [v for m in self.members for v in m.read]  # noqa: E731
        until(f"{self.written} records read", lambda: len(set(read())) == self.written, self.members)
        if once and len(read()) != self.written:
            raise Failed(f"{len(read()) - self.written} records were read twice: {[m.told for m in self.members]}")


def fall_silent(group, member):
    """The member is removed from the group. It has to notice that, and to join again at once. It has read records before, because the
    Java client throws an exception if it asks for committed offsets when it has been removed."""
    seen = member.rebalances
    member.process.send_signal(signal.SIGSTOP)
    try:
        until("an empty group", lambda: "Empty" in group.weir("consumer-groups", "--describe", "--state", "--group", group.name), [member])
    finally:
        member.process.send_signal(signal.SIGCONT)
    at = time.monotonic()
    until("an assignment after silence", lambda: member.rebalances > seen, [member])
    if time.monotonic() - at > BACK_S:
        raise Failed(f"a member that was removed was back after {time.monotonic() - at:.1f} s: {member.told}")


def life_of(group):
    a, b = group.join("a"), group.join("b")
    group.settled(a, b)
    group.write()
    group.all_read()
    a.leave()
    group.settled(b)
    group.write()
    group.all_read()
    seen = b.rebalances
    group.node.stop()
    group.node.start()
    group.write()
    group.all_read()
    if b.rebalances != seen and group.name not in LEAVE_WITHOUT_BROKER:
        raise Failed(f"the restart of the broker made the group rebalance: {b.told}")
    b.leave()
    c = group.join("c", *(group.short_session() if has_settings(group.name) else []))
    group.settled(c)
    group.write()
    group.all_read()
    if has_settings(group.name):
        fall_silent(group, c)


def start_again(group):
    """Static members, which subscribe by a pattern. The one that has started again gets its partitions back."""
    join = lambda name: group.join(name, f"group.instance.id={name}", topic=f"^{group.name}$")  # noqa: E731
    a, b = join("a"), join("b")
    group.settled(a, b)
    group.write()
    group.all_read()
    seen = b.rebalances
    a.leave()
    a = join("a")
    group.settled(a, b)
    group.write()
    group.all_read()
    if b.rebalances != seen:
        raise Failed(f"a static member started again, and the group rebalanced: {b.told}")


def alone(life, name, command, settings):
    """What went wrong in the life of a group on a node of its own."""
    directory = f"groups-{name}-{life.__name__}"
    with Weir(fresh(os.path.join(BUILD, directory)), name=directory, settings=SETTINGS) as node:
        group = Group(node, name, command, settings)
        return attempt([group], life, group)[0]


def attempt(groups, step, *args):
    """For each group what went wrong, if anything; all members leave."""
    try:
        step(*args)
        bad = None
    except Failed as e:
        bad = str(e)
    at_once(Member.leave, [m for g in groups for m in g.members])
    return [bad] * len(groups)


def brokers_die(cluster, groups):
    """Each broker in turn, so every group's coordinator is among them."""
    for g in groups:
        g.join("a"), g.join("b")
    for g in groups:
        g.settled(*g.members)
    for node in cluster.nodes:
        at_once(Group.write, groups)
        node.kill()
        at_once(Group.write, groups)
        for g in groups:
            g.all_read(once=False)
        node.start()
        cluster.wait_unfenced(len(cluster.nodes))


def ask_cluster(_, *args):
    """For Cluster, instead of Kafka's tool, which takes long to start."""
    return subprocess.run([WEIR, "cluster", *args], text=True, capture_output=True)


def run(tally, part):
    """part: "groups", or "groups-long" for the members that aren't in SHORT."""
    commands = {}
    for name, make, settings in MEMBERS:
        if (name in SHORT) != (part == "groups"):
            continue
        try:
            commands[name] = make(), settings
        except (toolchain.Missing, subprocess.CalledProcessError, OSError) as e:
            tally.skip(f"{part}/{name}", str(e))
    with ThreadPoolExecutor(3) as pool, Cluster("ours", "combined", ask_cluster) as cluster:
        lives = [(name, life) for name in commands for life in (life_of, start_again) if life == life_of or has_settings(name)]
        ended = pool.map(lambda it: alone(it[1], it[0], *commands[it[0]]), lives)
        brokers = SimpleNamespace(bootstrap=cluster.brokers, dir=cluster.nodes[0].dir)
        groups = [Group(brokers, name, *how, len(cluster.nodes)) for name, how in commands.items()]
        tally.test(f"{part}/brokers die", attempt(groups, brokers_die, cluster, groups)[0] if groups else None)
        for (name, life), bad in zip(lives, ended):
            tally.test(f"{part}/{name}{'' if life == life_of else ', static'}", bad)
