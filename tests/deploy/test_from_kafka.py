"""Runs the commands of docs/from-kafka.md exactly as they are written, with Apache Kafka as a service of systemd, and with the drop-ins of
the manual."""
import json
import re
import shutil
import textwrap
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from deploy import debian
from deploy.machines import Machines
from deploy.test_manual import WITHOUT_KAFKA, Operator
from harness import ROOT, documents, kafka
from harness.cache import cached
from harness.cleanup import at_end
from harness.node import CLUSTER_ID
from harness.process import run
from harness.wait import until

PAGE = documents.sections((ROOT / "docs/from-kafka.md").read_text())
DROP_INS = re.findall(r"`(/etc/systemd/\S+)`:\n\n((?:    .*\n|\n)+)", (ROOT / "docs/manual.md").read_text())
COMMAND_S = 600

# Heading -> the services that run afterwards, and that would start at boot.
SEPARATE = {"Prepare the machines": "kafka kafka-controller", "Check the cluster": "kafka kafka-controller",
            "Replace the brokers": "weir kafka-controller", "Replace the controllers": "weir weir@controller",
            "Bring Kafka's controllers back": "weir kafka-controller", "Bring Kafka's brokers back": "kafka kafka-controller",
            "Remove the package": "kafka kafka-controller"}
COMBINED = {"Prepare the machines": "kafka", "Check the cluster": "kafka", "Combined nodes": "weir",
            "Bring Kafka's combined nodes back": "kafka"}
SINGLE = {"A single node": "weir", "Bring the single Kafka node back": "kafka"}
LAB = "Rehearse at your desk"

UNIT = """[Service]
User=kafka
ExecStart={java} kafka.Kafka {config}
SuccessExitStatus=143
[Install]
WantedBy=multi-user.target
"""


def with_kafka(test):
    marks = pytest.mark
    for mark in marks.root, marks.kafka, marks.soak, marks.no_sanitizer, marks.needs("mmdebstrap", "systemd-nspawn"):
        test = mark(test)
    return test


def kafka_layer():
    """A layer of a file system with /opt/java, and with the jars and the archive of classes at the paths that they have here."""
    java = Path(shutil.which("java")).resolve().parents[1]
    files = re.findall(r"/[^ :]+\.(?:jar|jsa)\b", " ".join(kafka.program.java()))

    def copy(directory):
        shutil.copytree(java, directory / "opt/java", ignore=lambda at, names: [name for name in names if not Path(at, name).exists()])
        for path in files:
            Path(f"{directory}{path}").parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(path, f"{directory}{path}")
    return cached("kafka-layer", [str(java), files], copy)


def write_file(machine, path, text):
    path = Path(f"{machine.root}{path}")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def install_kafka(machine, machines, separate):
    java, first = "/opt/java/bin/" + " ".join(kafka.program.java()), 10 if separate else 0
    common = ["controller.quorum.voters=" + ",".join(f"{first + m.id}@{m.name}:9093" for m in machines),
              "controller.listener.names=CONTROLLER", f"offsets.topic.replication.factor={len(machines)}",
              "offsets.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0"]
    broker, controller = f"PLAINTEXT://{machine.name}:9092", f"CONTROLLER://{machine.name}:9093"
    nodes = [("kafka", "server", "broker,controller", machine.id, f"{broker},{controller}", "data")]
    if separate:
        nodes = [("kafka", "server", "broker", machine.id, broker, "data"),
                 ("kafka-controller", "controller", "controller", first + machine.id, controller, "metadata")]
    machine.sh("id kafka || useradd --system kafka")
    machine.sh("install -d -m 700 -o kafka -g kafka /var/lib/kafka && install -d -m 750 -g kafka /etc/kafka")
    for service, name, roles, node_id, listeners, directory in nodes:
        config = f"/etc/kafka/{name}.properties"
        write_file(machine, config, "\n".join([*common, f"process.roles={roles}", f"node.id={node_id}", f"listeners={listeners}",
                                               f"log.dirs=/var/lib/kafka/{directory}\n"]))
        write_file(machine, f"/etc/systemd/system/{service}.service", UNIT.format(java=java, config=config))
        machine.sh(f"sudo -u kafka {java} kafka.tools.StorageTool format -t {CLUSTER_ID} -c {config}")
    for path, text in DROP_INS:
        write_file(machine, path, textwrap.dedent(text))
    machine.sh(f"systemctl enable --now {' '.join(node[0] for node in nodes)}")


class KafkaOperator(Operator):
    """Has an application that writes a record after each step, and reads it in a group."""

    orders = 0

    def shell(self, line, **options):
        return super().shell(line, timeout=COMMAND_S, **options)

    def type(self, where, command):
        if command == "weir migrate status":
            self.wait_healthy()
        super().type(where, command)

    def wait_healthy(self):
        def status():
            return self.shell("weir status 2>&1", code=None)
        brokers = len(self.machines) or 3
        until("the cluster is healthy", lambda: status().startswith(f"OK: {brokers} of {brokers} "), state=status, seconds=COMMAND_S / 2,
              longest_pause=1)

    def check_orders(self):
        self.wait_healthy()
        self.orders += 1
        self.shell(f"weir topics --create --if-not-exists --topic orders --replication-factor {len(self.machines) or 3}")
        self.shell(f"echo {self.orders} | weir produce --topic orders")
        read = "weir consume --topic orders --from-beginning --max-messages"
        assert self.shell(f"{read} 1 --group billing").split() == [str(self.orders)]
        assert self.shell(f"{read} {self.orders}").split() == [str(n + 1) for n in range(self.orders)]


def services(machine, question):
    return set(machine.sh(f"for s in kafka kafka-controller weir weir@controller; do ! systemctl -q {question} $s || echo $s; done").split())


def test_each_section_with_commands_is_run():
    assert {heading for heading in PAGE if documents.prompted(PAGE[heading])} == {*SEPARATE, *COMBINED, *SINGLE, LAB, *WITHOUT_KAFKA}
    assert len(DROP_INS) == 2


@with_kafka
@pytest.mark.parametrize("steps", [SEPARATE, COMBINED, SINGLE], ids=["separate", "combined", "single"])
def test_a_reader_moves_to_weir_and_back_and_loses_no_record(steps, package):
    machines = Machines(1 if steps is SINGLE else 3, f"{kafka_layer()}:{debian.system_for(package)}", package)
    operator = KafkaOperator(machines, package)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda machine: install_kafka(machine, machines, steps is SEPARATE), machines))
    if steps is SINGLE:
        machines.install(package)
    operator.type("desk", f"export WEIR_BOOTSTRAP_SERVERS={machines.bootstrap}")
    operator.check_orders()
    for heading, expected in steps.items():
        operator.follow(PAGE[heading])
        operator.check_orders()
        for machine in machines:
            assert services(machine, "is-active") == services(machine, "is-enabled") == set(expected.split())
            assert machine.sh("find /var/lib/kafka -ignore_readdir_race ! -user kafka -o ! -group kafka") == ""


@with_kafka
def test_either_service_stops_the_other_and_kafkas_files_may_be_under_home(package):
    machines = Machines(1, f"{kafka_layer()}:{debian.system_for(package)}", package)
    machine, operator = machines[0], KafkaOperator(machines, package)
    machine.sh("useradd --system --create-home kafka && ln -s ~kafka /var/lib/kafka")
    install_kafka(machine, machines, separate=False)
    machine.sh(f"echo ProtectHome=read-only >>{DROP_INS[0][0]}")
    machine.install(package)
    operator.type("desk", f"export WEIR_BOOTSTRAP_SERVERS={machines.bootstrap}")
    operator.check_orders()
    machine.sh("systemctl start weir", code=1)
    until("weir names the command", lambda: "weir migrate take-over" in machine.sh("journalctl -u weir"))
    machine.sh("weir migrate take-over --config /etc/kafka/server.properties")  # as root
    for service in "weir", "kafka":
        machine.sh(f"systemctl start {service}")
        operator.check_orders()
        assert services(machine, "is-active") == {service}


@with_kafka
def test_a_reader_rehearses_in_the_lab_and_loses_no_record(package, tmp_path):
    (tmp_path / "kafka").symlink_to(kafka.program.release())
    operator = KafkaOperator(Machines(0, None, package), package)
    run("mount", "-t", "overlay", "overlay", "-o", f"lowerdir={tmp_path}:/opt", "/opt")
    at_end(lambda: operator.shell("weir lab stop"))
    programs = []
    for where, command in documents.prompted(PAGE[LAB]):
        operator.type(where, command)
        if re.match("weir migrate (check|run|status|back)", command):
            operator.check_orders()
            programs.append("".join(node["runs"][0] for node in json.loads(operator.shell("weir lab status --json"))))
    assert programs == ["KKKK", "wwwK", "wwww", "KKKK"]
