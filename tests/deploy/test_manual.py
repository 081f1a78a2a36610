"""Runs the commands of the pages in docs/ exactly as they are written there, on three machines with systemd.

A line `MACHINE$ COMMAND` runs on that machine, and `desk$ COMMAND` on the operator's computer. The sections of a page build on each other,
and the other pages use the manual's cluster. BEFORE has the functions that cause the situation which a section is about."""
import json
import re
import shlex
import shutil

import pytest

from deploy.machines import RUN, SETTINGS, Machines
from harness import ROOT, documents
from harness.cleanup import at_end
from harness.wait import until
from real.recipes import AFTER_A_FAULT

pytestmark = [pytest.mark.root, pytest.mark.no_sanitizer, pytest.mark.needs("mmdebstrap", "systemd-nspawn", "kcat")]

MANUAL = documents.sections((ROOT / "docs/manual.md").read_text())
# The sections of the manual that a reader with one machine follows, and those that need no cluster of three to begin with.
ONE_MACHINE = ("On one machine", "Connect an application", "Kill a node of the lab", "Upgrade the lab")
SINGLE_NODE = ("Run a single node", "Grow from one node to three")
THREE_MACHINES = [heading for heading in MANUAL if heading == "Connect an application"
                  or heading not in ONE_MACHINE + SINGLE_NODE + AFTER_A_FAULT]
# The files test_guide.py in sql/, schemas/ and bucket/ run their own pages, and so do real/replication/test_resize.py, kubernetes/,
# tools/test_tour.py and applications/.
OTHER_PAGES = sorted(page for page in (ROOT / "docs").glob("*.md") if page.stem not in (
    "manual", "sql", "schemas", "bucket", "balancing", "kubernetes", "tour", "connect", "streams", "from-hosted-kafka"))
# test_from_kafka.py runs the other sections of from-kafka.md.
WITHOUT_KAFKA = ("Use weir's tools with Kafka",)
# This section deletes the first password of admin, which the steps after a theft are to find too.
LAST_OF_THEIR_PAGE = ("Replace the authority without an outage",)
ORDERS = ["first order", "second order"]


class Operator:
    """Types commands into a shell at the desk, which remembers its variables, and waits where a person would."""

    def __init__(self, machines, package):
        self.machines, self.package, self.exports = machines, package, []
        machines.desk("dpkg-deb", "-x", package, RUN / "new")
        for machine in machines:
            shutil.copy(package, machine.root / "root/weir.deb")

    def shell(self, line, **options):
        return self.machines.desk("bash", "-o", "pipefail", "-ec", "\n".join([*self.exports, line]), **options)

    def type(self, where, command):
        print(f"{where}$ {command}")
        if "-c authority.pem" in command:
            until("the first node has created the authority", (self.machines[0].root / "var/lib/weir/authority.pem").exists)
        elif re.search(r"(^|\| )weir |systemctl status|client\.properties", command):
            until("no node is starting", lambda: all(machine.service("ActiveState") != "activating" for machine in self.machines))
        if where != "desk":
            self.machines.desk("ssh", where, command)
        elif command.startswith("export "):
            self.exports.append(command)
        elif command == "weir status":
            self.shell("weir status || [ $? = 1 ]")  # a warning, as after a kill
        else:
            self.shell(command)

    def follow(self, lines):
        for where, command in documents.prompted(lines):
            self.type(where, command)

    def wait_healthy(self):
        """Waits until every partition has three replicas in sync, and all three nodes vote."""
        def replicas_in_sync():
            topics = json.loads(self.shell("weir topics --describe --json"))
            return all(len(partition["isr"]) == 3 for topic in topics for partition in topic["partitions"])

        def voters():
            return sum(node["role"] != "observer" for node in json.loads(self.shell("weir metadata-quorum describe --json"))["nodes"])

        self.machines.wait_serving()
        until("three replicas are in sync", replicas_in_sync)
        until("three nodes vote", lambda: voters() == 3)

    def check_orders(self):
        self.wait_healthy()
        assert sorted(self.shell(f"weir consume --topic orders --from-beginning --max-messages {len(ORDERS)}").splitlines()) == ORDERS


def add_settings(machines, heading):
    """Adds the lines NAME=VALUE of a section to the settings of each machine."""
    for machine in machines:
        machine.add_settings(*(line for line in MANUAL[heading] if re.match(r"[a-z.]+=", line)))


def prepare_three_machines(operator):
    for machine in operator.machines[1:]:
        machine.install(operator.package)
    add_settings(operator.machines, "On three machines")


def lose_all_metadata(operator):
    for machine in operator.machines:
        machine.sh("systemctl kill --kill-who=main --signal=STOP weir")
    for machine in operator.machines:
        machine.sh(f"rm -rf /var/lib/weir/__cluster_metadata-0; kill -9 {machine.service('MainPID')}")


def lose_a_machine(operator):
    """The new c.example has the settings of the old one, but no package and no data."""
    operator.machines[2].sh("systemctl disable --now weir && dpkg -r weir && rm -rf /var/lib/weir/*")


def lose_a_disk(operator):
    """c.example gets a second disk, which is then replaced by an empty one."""
    machine, disk = operator.machines[2], "/var/lib/weir/disk2"
    machine.add_settings(f"log.dirs=/var/lib/weir,{disk}")
    machine.sh(f"""install -d -o weir -g weir {disk} && runuser -u weir -- weir format --ignore-formatted --config {SETTINGS} &&
        systemctl restart weir""")
    operator.wait_healthy()
    machine.sh(f"systemctl stop weir && rm -rf {disk} && mkdir {disk}")


BEFORE = {"On three machines": prepare_three_machines, "Restore the metadata": lose_all_metadata, "Replace a machine": lose_a_machine,
          "Replace one of several disks": lose_a_disk}


def test_a_reader_with_three_machines_is_stuck_nowhere_and_loses_no_record(machines, package):
    operator = Operator(machines, package)
    has_orders = False
    assert set(BEFORE) <= set(THREE_MACHINES)
    for heading in filter(lambda heading: documents.prompted(MANUAL[heading]), THREE_MACHINES):
        if heading in BEFORE:
            BEFORE[heading](operator)
        operator.follow(MANUAL[heading])
        has_orders |= any(ORDERS[-1] in line for line in MANUAL[heading])
        if has_orders:
            operator.check_orders()
    for page in OTHER_PAGES:
        for heading, lines in sorted(documents.sections(page.read_text()).items(), key=lambda section: section[0] in LAST_OF_THEIR_PAGE):
            if heading in AFTER_A_FAULT or page.name == "from-kafka.md" and heading not in WITHOUT_KAFKA:
                continue
            operator.follow(lines)
            if documents.prompted(lines):
                operator.wait_healthy()
    # The login files are now those of a new authority. A further record would disturb check_orders().
    operator.follow(line for line in MANUAL["Connect an application"] if " sed " in line or " kcat " in line)
    assert "orders" in operator.shell("weir topics --list --command-config billing.properties")
    operator.check_orders()


def test_a_reader_with_one_machine_is_stuck_nowhere_and_loses_no_record(package):
    operator = Operator(Machines(0, None, package), package)
    at_end(lambda: operator.shell("weir lab stop"))
    for heading in ONE_MACHINE:
        operator.follow(MANUAL[heading])
    operator.shell("weir lab start")
    operator.check_orders()


def test_a_single_node_keeps_its_records_when_it_grows_into_a_cluster(machines, package):
    operator = Operator(machines, package)
    single, grow = SINGLE_NODE
    machines.install(package)
    operator.follow(MANUAL[single])
    machines[0].sh(f"""printf '%s\\n' {shlex.join(ORDERS)} | weir produce --topic orders &&
        weir consume --topic orders --group billing --from-beginning --max-messages {len(ORDERS)}""")
    add_settings(machines, grow)
    operator.follow(MANUAL[grow])
    operator.type("desk", f"export WEIR_BOOTSTRAP_SERVERS={machines.bootstrap}")
    operator.check_orders()
