"""Kafka's command-line tools print the same output for a weir cluster as for a Kafka cluster."""
import re

import pytest

from harness import clients
from harness.cluster import Cluster, responsive
from harness.node import BROKER, COMBINED, CONTROLLER, weir
from harness.wait import until
from interop.command_lines import (SLOW_JVMS, KafkaTools, WeirScripts, add_case, lines_of, mask_column, normalize, sort_list,
                                   transcript, wait_metadata_applied, write_plan)

pytestmark = pytest.mark.java

# A line goes to the brokers. One that begins with * also goes to the active controller, and then to another controller.
# {first} and {last} are ids of brokers, {all} are the ids of all brokers, and {count} is their number.
ANY_CLUSTER = """
* metadata-quorum describe --status
* metadata-quorum describe --status --human-readable
* metadata-quorum describe --replication
* features describe
* features upgrade --feature metadata.version=33
* features downgrade --feature metadata.version=32 --dry-run
* cluster cluster-id
* cluster list-endpoints
* cluster list-endpoints --include-fenced-brokers
* cluster unregister --id 99
* cluster unregister-controller --id 99
* configs --alter --entity-type brokers --entity-default --add-config log.retention.ms=7000000
* configs --describe --entity-type brokers --entity-default

topics --create --topic c --partitions 6 --replication-factor {count}
topics --create --topic d --partitions 1 --replication-factor {too_many}
topics --describe --topic c
* configs --alter --entity-type topics --entity-name c --add-config retention.ms=8000000
configs --describe --entity-type topics --entity-name c
leader-election --election-type preferred --all-topic-partitions
topics --delete --topic c
topics --list

* features upgrade --release-version 3.9
* features upgrade --feature kraft.version=1 --dry-run
* features upgrade --feature kraft.version=2
* features upgrade --feature kraft.version=1 --feature metadata.version=32
* features upgrade --feature kraft.version=1 --feature metadata.version=33
* features upgrade --feature kraft.version=1
* features downgrade --feature kraft.version=0
* features downgrade --unsafe --feature kraft.version=0
* features describe

# Requests that each broker handles itself, whichever controller is active.
* configs --alter --entity-type brokers --entity-name {first} --add-config log.cleaner.threads=2
* configs --alter --entity-type brokers --entity-name {last} --add-config log.cleaner.threads=2
configs --describe --entity-type brokers --entity-name {last}
configs --alter --entity-type broker-loggers --entity-name {last} --add-config root=WARN
configs --describe --entity-type broker-loggers --entity-name {last}
topics --create --topic e --replica-assignment {all}
log-dirs --describe --topic-list e
reassign-partitions --execute --throttle 1000000 --reassignment-json-file reversed.json
configs --describe --entity-type brokers --entity-name {first}
reassign-partitions --verify --reassignment-json-file reversed.json
configs --describe --entity-type brokers --entity-name {first}
"""
LAST_BROKER_FENCED = """
* cluster list-endpoints
* cluster list-endpoints --include-fenced-brokers
cluster unregister --id {last}
* cluster unregister --id {last}
* cluster list-endpoints --include-fenced-brokers
"""
FROM_RELEASE_3_7 = """
* features describe
* features upgrade --release-version 3.8 --dry-run
* features upgrade --release-version 3.8
* features upgrade --release-version 3.9
* features describe
* features downgrade --release-version 3.8
* features upgrade --release-version 3.9
features upgrade --release-version 4.3
cluster unregister-controller --id 99
features upgrade --release-version 4.4-IV0
features describe
features downgrade --feature metadata.version=30 --feature share.version=1
features downgrade --feature metadata.version=29
features upgrade --release-version 4.4
features downgrade --feature metadata.version=31
features disable --feature share.version --feature streams.version
cluster unregister-controller --id 1
features describe
"""


def without_placement(text):
    """Masks what Kafka chooses at random: the active controller, the brokers of replicas, and the order of observers."""
    text = re.sub(r"(LeaderId: +|Local controller )\d", r"\1N", text)
    text = re.sub(r"(?:Leader|Replicas|Isr): [\d,]+", lambda ids: re.sub(r"\d", "N", ids[0]), text)
    return mask_column(sort_list(text, "CurrentObservers: +", "{.*?}"), "NodeId", "N")


def without_named_loggers(text):
    """Removes the named loggers, because Kafka has one for each class that it has loaded so far."""
    return re.sub(r"(?m)^  (?!root=)\S+=[A-Z]+ sensitive=false synonyms={}\n", "", text)


def wait_applied(cluster):
    wait_metadata_applied(*(node.bootstrap for node in responsive(cluster.brokers)),
                          *(node.controller_address for node in cluster.controllers))


def addresses(cluster):
    """Target of a tool -> its address and the command-line option for it."""
    active = cluster.active_controller()
    found = {"brokers": (cluster.bootstrap, "--bootstrap-server"),
             "active controller": (active.controller_address, "--bootstrap-controller")}
    if others := [node for node in cluster.controllers if node is not active]:
        found["other controller"] = (others[0].controller_address, "--bootstrap-controller")
    return found


def run_lines(text, tools, cluster, cases):
    ids = [node.id for node in cluster.brokers]
    write_plan(tools.dir / "reversed.json", "e", ids[::-1])
    wait_applied(cluster)
    for line in lines_of(text.format(first=ids[0], last=ids[-1], all=":".join(map(str, ids)), count=len(ids), too_many=len(ids) + 1)):
        command = line.removeprefix("* ")
        for name, address in addresses(cluster).items():
            if name == "brokers" or line != command:
                printed = normalize(transcript(tools(command, *address)), cluster.nodes)
                add_case(cases, f"{name}: {command}", without_named_loggers(without_placement(printed)))
                if not re.search("describe|list|cluster-id|dry-run", command):
                    wait_applied(cluster)


def start(cluster, tools):
    """Returns when all nodes have registered and none lags."""
    cluster.start()
    tools.wait_unfenced(cluster.bootstrap, len(cluster.brokers))
    until("all controllers have registered", lambda: tools("cluster list-endpoints", *addresses(cluster)["active controller"])
          .stdout.count("127.0.0.1") == len(cluster.controllers))
    until("the tool shows each node without lag", lambda: ["0"] * len(cluster.nodes) == re.findall(
        r"(?m)^\d\s+\S+\s+\d+\s+(\d+)\s", tools("metadata-quorum describe --replication", cluster.bootstrap).stdout))
    if len(cluster.controllers) > 1:  # Kafka's followers report it only several fetch timeouts after an election
        until("the leader knows which kraft.version the voters support",
              lambda: tools("features upgrade --feature kraft.version=1 --dry-run", cluster.bootstrap).returncode == 0)
    return cluster


def check_metadata_diff(cluster):
    """`weir metadata` reads the same from any controller as from the files of a node: `diff` prints nothing but its two headings."""
    for node in cluster.controllers:
        wait_applied(cluster)
        printed = weir("metadata", "diff", cluster.nodes[0].data, "--bootstrap-controller", node.controller_address)
        assert len((printed.stdout + printed.stderr).splitlines()) == 2, printed


def test_combined_nodes(program, recording, kafka_tools, tmp_path):
    """On three nodes that are both brokers and controllers, Kafka's tools print the same for weir as for Kafka."""
    tools, cases = KafkaTools(kafka_tools, tmp_path), {}
    cluster = start(Cluster(tmp_path, [COMBINED] * 3, SLOW_JVMS, program), tools)
    run_lines(ANY_CLUSTER, tools, cluster, cases)
    recording.check(cases)
    check_metadata_diff(cluster)


def test_separate_controllers(program, recording, kafka_tools, tmp_path):
    """On three controllers and two brokers, Kafka's tools print the same for weir as for Kafka, also when a broker is killed and
    unregistered."""
    tools, cases = KafkaTools(kafka_tools, tmp_path), {}
    cluster = start(Cluster(tmp_path, [CONTROLLER] * 3 + [BROKER] * 2, SLOW_JVMS, program), tools)
    run_lines(ANY_CLUSTER, tools, cluster, cases)
    cluster.brokers[-1].kill()
    tools.wait_unfenced(cluster.bootstrap, 1)
    run_lines(LAST_BROKER_FENCED, tools, cluster, cases)
    recording.check(cases)
    check_metadata_diff(cluster)


def test_release_upgrades(program, recording, kafka_tools, tmp_path):
    """A node that was formatted for release 3.7 is upgraded with --release-version."""
    tools, cases = KafkaTools(kafka_tools, tmp_path), {}
    cluster = Cluster(tmp_path, [COMBINED], SLOW_JVMS, program)
    cluster.nodes[0].format_flags = ["--release-version", "3.7"]
    run_lines(FROM_RELEASE_3_7, tools, start(cluster, tools), cases)
    recording.check(cases)


def test_metadata_diff_ignores_equal_passwords_and_quotas(cluster):
    """`weir metadata diff` reports no difference for passwords and quotas that are equal in two copies of the metadata."""
    for setting in ("SCRAM-SHA-256=[password=x]", "producer_byte_rate=1000"):
        cluster.weir("configs", "--alter", "--entity-type", "users", "--entity-name", "ann", "--add-config", setting)
    check_metadata_diff(cluster)


def test_preferred_leader_is_elected_on_request(kafka_tools, tmp_path):
    """A restarted broker leads again after a preferred leader election by Kafka's tool or by weir's. Both tools print the same."""
    cluster = Cluster(tmp_path, settings=["auto.leader.rebalance.enable=false"]).start()
    tools = KafkaTools(kafka_tools, tmp_path)
    clients.create_topic(cluster, "t", assignment=[[1, 2, 3]] * 2)
    cluster.node(1).kill()
    tools.wait_unfenced(cluster.bootstrap, 2)
    cluster.start()
    wait_applied(cluster)
    clients.wait_in_sync(cluster, "t")
    for partition, elect in enumerate((tools, WeirScripts(tmp_path))):
        printed = elect.output(f"leader-election --election-type preferred --topic t --partition {partition}", cluster.bootstrap)
        assert printed == f"Successfully completed leader election (PREFERRED) for partitions t-{partition}\n"
    wait_applied(cluster)
    assert tools.output("topics --describe --topic t", cluster.bootstrap).count("Leader: 1") == 2
