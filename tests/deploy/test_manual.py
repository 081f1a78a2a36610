"""Runs the commands of deploy/README.md exactly as they are written there, on three machines with systemd.

A line `MACHINE$ COMMAND` runs on that machine, and `desk$ COMMAND` on the operator's computer. BEFORE has the functions that cause the
situation which a section is about. The sections build on each other."""
import json
import re
import shutil

import pytest

from deploy.machines import RUN, SETTINGS
from harness import ROOT
from harness.wait import until

pytestmark = [pytest.mark.root, pytest.mark.no_sanitizer, pytest.mark.needs("mmdebstrap", "systemd-nspawn")]

SINGLE_NODE = ("The package", "Let in only whom you know")
CLUSTER_NODES = "cluster.nodes=a.example,b.example,c.example"
RECORDS = 100


def sections():
    """Heading -> [(where, command)], for the sections that have commands."""
    _, *parts = re.split(r"(?m)^#+ (.*)\n", (ROOT / "deploy/README.md").read_text())
    commands = [re.findall(r"(?m)^    (desk|[abc]\.example)\$ (.+)", text) for text in parts[1::2]]
    return {heading: found for heading, found in zip(parts[::2], commands) if found}


def three_new_machines(machines, package):
    machines[0].sh("dpkg -P weir && rm -rf /var/lib/weir/*")
    machines.install(package)
    for machine in machines:
        machine.add_settings(CLUSTER_NODES)


def one_node_and_two_new_machines(machines, package):
    """a.example is a single node whose topics have one replica."""
    for machine in machines:
        machine.sh("systemctl disable --now weir && rm -rf /var/lib/weir/*")
    machines[0].sh(f"""sed -i '/^{CLUSTER_NODES}/d' {SETTINGS} && systemctl enable --now weir &&
        weir topics --create --topic orders --partitions 6 && seq {RECORDS} | weir produce --topic orders &&
        weir consume --topic orders --group billing --from-beginning --max-messages {RECORDS}""")
    machines[0].add_settings(CLUSTER_NODES)


def lose_all_metadata(machines, package):
    for machine in machines:
        machine.sh("systemctl kill --kill-who=main --signal=STOP weir")
    for machine in machines:
        machine.sh(f"rm -rf /var/lib/weir/__cluster_metadata-0; kill -9 {machine.service('MainPID')}")


def lose_a_machine(machines, package):
    """The new c.example has the settings of the old one, but no package and no data."""
    machines[2].sh("systemctl disable --now weir && dpkg -r weir && rm -rf /var/lib/weir/*")


def lose_a_disk(machines, package):
    """c.example gets a second disk, which is then replaced by an empty one."""
    disk = "/var/lib/weir/disk2"
    machines[2].add_settings(f"log.dirs=/var/lib/weir,{disk}")
    machines[2].sh(f"""install -d -o weir -g weir {disk} && runuser -u weir -- weir format --ignore-formatted --config {SETTINGS} &&
        systemctl restart weir""")
    wait_healthy(machines)
    machines[2].sh(f"systemctl stop weir && rm -rf {disk} && mkdir {disk}")


BEFORE = {"Let in only whom you know": lambda machines, package: machines[0].add_settings("secure=true"),
          "A cluster": three_new_machines, "From one node to three": one_node_and_two_new_machines,
          "Restore the metadata": lose_all_metadata, "Replace a machine": lose_a_machine, "Replace one of several disks": lose_a_disk}


def wait_healthy(machines):
    """Waits until every partition has three replicas in sync, and all three nodes vote."""
    def replicas_in_sync():
        topics = json.loads(machines.weir("topics", "--describe", "--json"))
        return all(len(partition["isr"]) == 3 for topic in topics for partition in topic["partitions"])

    def voters():
        return sum(node["role"] != "observer" for node in json.loads(machines.weir("metadata-quorum", "describe", "--json"))["nodes"])

    machines.wait_serving()
    until("three replicas are in sync", replicas_in_sync)
    until("three nodes vote", lambda: voters() == 3)


def test_commands_of_the_manual_succeed_and_lose_no_record(machines, package):
    assert set(BEFORE) | set(SINGLE_NODE) <= set(sections())
    machines.desk("dpkg-deb", "-x", package, RUN / "new")
    for machine in machines:
        shutil.copy(package, machine.root / "root/weir.deb")
    for heading, commands in sections().items():
        print(f"section: {heading}")
        if heading in BEFORE:
            BEFORE[heading](machines, package)
        for where, command in commands:
            if where == "desk" and command.startswith("weir "):
                machines.wait_serving()
            machines.desk(*(["bash", "-o", "pipefail", "-c"] if where == "desk" else ["ssh", where]), command)
        if heading == "A cluster":
            machines.wait_serving()
            machines.weir("topics", "--create", "--topic", "orders", "--partitions", "6")
            machines.weir("produce", "--topic", "orders", input="".join(f"{n}\n" for n in range(1, RECORDS + 1)))
        if heading not in SINGLE_NODE:
            wait_healthy(machines)
            stored = machines.weir("consume", "--topic", "orders", "--from-beginning", "--max-messages", RECORDS)
            assert sorted(map(int, stored.split())) == list(range(1, RECORDS + 1))
