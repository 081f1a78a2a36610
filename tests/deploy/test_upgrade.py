"""Three machines with systemd get another package and are restarted one by one, while producers, transactions and a consumer group go on.
No client may see an error, and no record may be lost."""
import json
import re

import pytest

from deploy import debian
from deploy.machines import NAMES, SETTINGS
from harness import clients, load
from harness.cache import cached
from harness.node import CLUSTER_ID
from harness.process import run
from harness.wait import until
from releases import new_features

pytestmark = [pytest.mark.root, pytest.mark.no_sanitizer, pytest.mark.needs("mmdebstrap", "systemd-nspawn")]


@pytest.fixture
def old_package():
    return debian.old_package()


@pytest.fixture
def old_libraries(old_package, package):
    """The packages that only the last release needs. The machines can't download them."""
    return debian.dropped_dependencies(old_package, package)


@pytest.fixture
def next_package():
    """The present sources with a higher level of the feature weir.version."""
    def build(directory):
        debian.copy_sources(directory)
        header = directory / "metadata/features.h"
        header.write_text(re.sub(r"(?<=\bWEIR_VERSION = )\d+", lambda level: str(int(level[0]) + 1), header.read_text()))
        run("make", "deb", cwd=directory, timeout=debian.BUILD_S)
    return debian.package_in(cached("next-package", debian.source_files(), build))


class GroupMember(load.Worker):
    """Adds the positions of the records that it reads to `seen`, and commits them. It polls for one record at a time: in librdkafka 2.0,
    consume() may lose records when the group rebalances."""

    def __init__(self, brokers, topic, seen):
        super().__init__("member of the group")
        self.seen, self.consumer = seen, clients.consumer(brokers, {"enable.auto.commit": True, "auto.offset.reset": "earliest",
                                                                    "enable.partition.eof": False})
        self.consumer.subscribe([topic])

    def run(self):
        while not self.ending.is_set():
            if (message := self.consumer.poll(0.1)) is not None:
                assert not message.error()
                self.seen.add((message.partition(), message.offset()))
        self.consumer.close()


class BusyCluster:
    def __init__(self, machines, package):
        self.machines, self.seen = machines, set()
        machines.install(package)
        voters = ",".join(f"{i}@{name}:9093" for i, name in enumerate(NAMES, 1))
        for machine in machines:
            machine.sh(f": >{SETTINGS}")
            machine.add_settings("process.roles=broker,controller", f"node.id={machine.id}", "controller.listener.names=CONTROLLER",
                                 f"listeners=PLAINTEXT://{machine.name}:9092,CONTROLLER://{machine.name}:9093",
                                 f"controller.quorum.voters={voters}", "log.dirs=/var/lib/weir", "default.replication.factor=3",
                                 "min.insync.replicas=2", "transaction.state.log.min.isr=2", "group.initial.rebalance.delay.ms=0",
                                 "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                                 "super.users=User:ANONYMOUS")
            machine.sh(f"""install -d -o weir -g weir -m 750 /var/lib/weir &&
                runuser -u weir -- weir format -t {CLUSTER_ID} -c {SETTINGS} &&
                systemctl enable --now --no-block weir""")
        machines.wait_serving()
        for topic in "plain", "transactional":
            clients.create_topic(machines, topic, load.PARTITIONS, replicas=3)
        self.load = load.Load(machines, "plain").start()
        self.writers = [load.Transactions(machines, "transactional", f"writer-{i}").start() for i in range(2)]
        self.members = [GroupMember(machines, "plain", self.seen).start() for _ in range(2)]
        self.wait_progress()

    def wait_progress(self):
        read = len(self.seen)
        self.load.wait_acked()
        for writer in self.writers:
            writer.wait_committed()
        until("the group reads more", lambda: len(self.seen) > read)

    def roll(self, *words):
        return self.machines.weir("roll", "--timeout", "100", "--exec", "ssh {host} sudo systemctl restart weir", *words)

    def change_to(self, package):
        """Installs the package and restarts the nodes one by one. After the first restart, another node is killed."""
        until("each node knows of the others", lambda: all("in a cluster" in m.service("StatusText") for m in self.machines))
        for output in self.machines.install(package):
            assert "systemctl restart weir" in output
        first, second, third = json.loads(self.roll("--dry-run", "--json"))["order"]
        self.roll("--nodes", first)
        self.wait_progress()
        self.check_status()
        victim = self.machines[second - 1]
        killed = victim.service("MainPID")
        victim.sh(f"kill -9 {killed}")
        until("systemd has restarted the killed node", lambda: victim.service("MainPID") not in ("0", killed) and victim.serves())
        self.roll("--nodes", f"{second},{third}")
        for machine in self.machines:
            assert machine.sh(f"readlink /proc/{machine.service('MainPID')}/exe") == "/usr/bin/weir", "it still runs the replaced program"
        self.wait_progress()

    def check_status(self):
        """`weir status` of the present version, and of the installed one, get the status of each node, whichever version it runs."""
        for printed in (self.machines.weir("status", "--json", code=None),
                        self.machines[0].sh(f"weir status -b {self.machines.bootstrap} --json", code=None)):
            assert json.loads(printed)["status"] in ("OK", "WARNING") and "report its status" not in printed, printed

    def level(self):
        """The level of the feature weir.version."""
        return int(re.search(r"Feature: weir.version.*FinalizedVersionLevel: (\d+)", self.machines.weir("features", "describe"))[1])

    def end_and_check(self):
        load.end_and_check_transactions(self.machines, *self.writers)
        assert not any(writer.failed for writer in self.writers)
        load.end_and_check(self.machines, self.load)
        until("the group has read everything", lambda: self.seen >= {place for place in self.load.acked.values() if place[1] is not None})
        for member in self.members:
            member.end()


def test_last_release_is_upgraded_and_can_be_brought_back(old_package, old_libraries, machines, package):
    """The cluster uses the new features before it goes back. After a second upgrade it still has their data, and raises the new levels."""
    for library in old_libraries:
        machines.install(library)
    cluster = BusyCluster(machines, old_package)
    new_features.configure(machines)
    cluster.change_to(package)
    new_features.use(machines)
    cluster.change_to(old_package)
    new_features.check_kept(machines)
    cluster.change_to(package)
    new_features.check_kept(machines)
    new_features.check_after_the_second_upgrade(machines)
    assert cluster.level() == 0
    new_features.raise_levels_and_use(machines)
    cluster.wait_progress()
    cluster.end_and_check()


@pytest.mark.soak
@pytest.mark.timeout(2400)
def test_only_the_operator_raises_the_feature_level_and_nobody_lowers_it(next_package, machines, package):
    """Until it is raised, the cluster can go back."""
    cluster = BusyCluster(machines, package)
    before = new_features.WEIR_VERSION
    machines.weir("features", "upgrade", "--feature", f"weir.version={before}", "--yes")
    for version in next_package, package, next_package:
        cluster.change_to(version)
        assert cluster.level() == before
    machines.weir("features", "upgrade", "--feature", f"weir.version={before + 1}", "--yes")
    until("the level has risen", lambda: cluster.level() == before + 1)
    refusal = machines[0].sh(f"weir features -b {machines.bootstrap} downgrade --feature weir.version={before} --unsafe --yes 2>&1", code=1)
    assert "records that an older weir can't read" in refusal
    cluster.wait_progress()
    cluster.end_and_check()
