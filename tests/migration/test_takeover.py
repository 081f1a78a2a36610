"""weir's controllers take over the metadata log of Kafka's (quorum/takeover.h). The simulator tries the kills and the diverging logs."""
import re

import pytest

from harness import kafka
from harness.cluster import Cluster
from harness.node import BROKER, COMBINED, CONTROLLER, weir, weir_program
from harness.ports import free_port
from harness.wait import until
from migration.production import SecureCluster
from real.controllers import FREQUENT_SNAPSHOTS, METADATA_LOG, create_topics, snapshots, wait_for_topics, wait_for_voters

pytestmark = [pytest.mark.kafka, pytest.mark.no_sanitizer, pytest.mark.timeout(900)]
SETTINGS = ["log.cleaner.dedupe.buffer.size=2000000", "initial.broker.registration.timeout.ms=600000", "quorum.election.ms=1000",
            "controller.quorum.fetch.timeout.ms=6000"]
HAS_TAKEN_OVER = "has taken over from Kafka"


def permit(node, *flags, **options):
    return weir("migrate", "take-over", "--config", node.config, *flags, **options)


def start_weir(node, *flags):
    permit(node, *flags)
    return node.switch_to(weir_program).start(wait=False)


def assert_weir_refuses(node):
    result = weir("server", "--config", node.config, code=78)
    assert "weir migrate take-over" in result.stdout + result.stderr


def controllers_and_broker(directory, program, voters, observers=0):
    """Three voters and the observers run Kafka. The last node is a weir broker."""
    cluster = Cluster(directory, [CONTROLLER] * (3 + observers) + [BROKER], [*SETTINGS, *FREQUENT_SNAPSHOTS], program)
    cluster.nodes[-1].switch_to(weir_program)
    if voters == "dynamic":
        first = cluster.nodes[:3]
        initial = ",".join(f"{n.id}@{n.controller_address}:{weir('storage', 'random-uuid').stdout.strip()}" for n in first)
        for node in cluster.nodes:
            node.settings += ["controller.quorum.voters",
                              "controller.quorum.bootstrap.servers=" + ",".join(n.controller_address for n in first)]
            node.format_flags = ["--initial-controllers", initial] if node in first else ["--no-initial-controllers"]
    return cluster.start()


@pytest.mark.parametrize("version", [pytest.param("3.9.1", marks=pytest.mark.soak), kafka.VERSION])
def test_a_single_node_moves_twice_and_needs_the_permission_each_time(tmp_path, version):
    program = kafka.KafkaProgram(version)
    node, = Cluster(tmp_path, [COMBINED], SETTINGS, program).nodes
    node.format_flags = ["--add-scram=SCRAM-SHA-256=[name=formatted,password=secret]"]

    def describe():
        levels = re.findall(r"Feature: (\S+).*FinalizedVersionLevel: (\S+)", node.weir("features describe").stdout)
        return [level for level in levels if level[1] != "0"], node.weir("configs --describe --entity-type users").stdout

    node.start().wait_for_output("Kafka Server started")
    node.weir("configs --alter --entity-type users --entity-name later --add-config SCRAM-SHA-256=[password=secret]")
    node.weir("configs --alter --entity-type users --entity-name formatted --delete-config SCRAM-SHA-256")
    create_topics(node, "kafka1")
    wait_for_topics([node], ["kafka1"])
    before = describe()
    assert "stop the node first" in permit(node, code=1).stderr
    node.kill()
    assert_weir_refuses(node)
    start_weir(node).wait_ready()
    assert describe() == before
    create_topics(node, "weir1")
    node.kill()
    assert "nothing to take over" in permit(node).stdout

    node.switch_to(program).start().wait_for_output("Kafka Server started")
    create_topics(node, "kafka2")
    node.stop()
    state = node.data / METADATA_LOG / "quorum-state"
    state.rename(tmp_path / state.name)  # deleting the file is no way around the refusal
    assert_weir_refuses(node)
    (tmp_path / state.name).rename(state)
    permit(node)
    node.start().wait_for_output("Kafka Server started")  # which ends the permission
    node.kill()
    assert_weir_refuses(node)
    start_weir(node).wait_ready()
    wait_for_topics([node], ["kafka1", "weir1", "kafka2"])
    assert describe() == before
    node.stop()


@pytest.mark.soak
@pytest.mark.parametrize("version, voters", [("3.9.1", "fixed"), (kafka.VERSION, "dynamic")])
def test_two_of_three_voters_take_over_once_kafka_has_stopped_and_the_third_joins_later(tmp_path, version, voters):
    program = kafka.KafkaProgram(version)
    cluster = controllers_and_broker(tmp_path, program, voters)
    lagging, newest, late, broker = cluster.nodes
    create_topics(broker, "first")
    lagging.wait_for_output("finished catching up")
    lagging.kill()
    topics = [f"kafka{i}" for i in range(10)]
    create_topics(broker, *topics, partitions=1000)  # the snapshot takes several messages
    newest.wait_until("it has a snapshot", lambda: snapshots(newest))
    newest.kill()
    for node in start_weir(lagging), start_weir(newest):
        node.wait_for_output(f"waits for node {late.id}, where Kafka's controller still runs")
    late.kill()
    lagging.wait_ready()
    create_topics(broker, "weir1")
    assert "leads the takeover" in newest.output()
    assert "fenced" not in lagging.output() + newest.output()

    # The late voter is needed for the majority.
    newest.kill()
    start_weir(late).wait_ready()
    create_topics(broker, "weir2")

    # One voter sleeps through a time under Kafka, and is needed for the next takeover.
    for node in lagging, late:
        node.kill()
    for node in lagging, late:
        node.switch_to(program).start(wait=False)
    late.wait_for_output("Kafka Server started")
    create_topics(broker, "kafka-again")
    lagging.kill()
    late.kill()
    start_weir(late)
    newest.start().wait_for_output(HAS_TAKEN_OVER)
    create_topics(broker, "weir3")
    start_weir(lagging).wait_ready()
    wait_for_voters(cluster, cluster.controllers)

    # Kafka is started on one voter by mistake.
    late.kill()
    late.switch_to(program).start().wait_for_output("Completed transition")
    create_topics(broker, "weir4")
    late.kill()
    start_weir(late).wait_ready()
    cluster.wait_voters_caught_up()
    wait_for_topics([broker], ["first", *topics, "kafka-again", "weir1", "weir2", "weir3", "weir4"])
    cluster.stop()


@pytest.mark.soak
@pytest.mark.parametrize("version", ["4.3.1", kafka.VERSION])
def test_a_silent_voter_holds_up_the_takeover_until_it_is_named_and_an_observer_can_replace_it(tmp_path, version):
    cluster = controllers_and_broker(tmp_path, kafka.KafkaProgram(version), "dynamic", observers=1)
    first, second, silent, observer, broker = cluster.nodes
    for node in cluster.controllers:
        node.wait_for_output("Kafka Server started")
    create_topics(broker, "kafka")
    silent.pause()
    for node in first, second, observer:
        node.kill()
        start_weir(node)
    for node in first, second:
        node.wait_for_output(f"--without {silent.id}")
    for node in first, second:
        node.stop()
        start_weir(node, "--without", silent.id)
    observer.wait_ready()
    # Until the broker knows the new epoch, it may forward add-controller twice. The second request would get DUPLICATE_VOTER.
    broker.wait_for_output("leads the metadata in epoch 100")  # 1002 or a little more: the takeover adds 1000
    silent.kill()
    weir("metadata-quorum", "--bootstrap-server", broker.bootstrap, "--command-config", observer.config, "add-controller")
    create_topics(broker, "weir")  # which needs three of the four voters
    wait_for_topics([broker], ["kafka", "weir"])
    cluster.stop()


@pytest.mark.soak
def test_combined_nodes_take_over_through_the_first_of_two_controller_listeners_with_tls_and_sasl(tmp_path):
    cluster = SecureCluster(tmp_path, [COMBINED] * 3, kafka.VERSION, SETTINGS).configure(dynamic_voters=True)
    for node in cluster.nodes:
        node.settings += [
            f"listeners=CLIENTS://{node.bootstrap},CONTROLLER://{node.controller_address},P://{node.host}:{free_port()}",
            "controller.listener.names=CONTROLLER,P",
            "listener.security.protocol.map=CONTROLLER:SASL_SSL,CLIENTS:SASL_SSL,P:PLAINTEXT", "sasl.mechanism.controller.protocol=PLAIN",
            "listener.name.controller.sasl.enabled.mechanisms=PLAIN", "listener.name.controller.plain.sasl.jaas.config="
            'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret" user_admin="secret";']
    first, second, third = cluster.start().nodes
    for node in cluster.nodes:
        node.wait_for_output("Kafka Server started")
    cluster.weir("topics --create --topic kafka --replication-factor 3")
    until("the voters have recorded both listeners", lambda: cluster.weir("metadata-quorum describe --status").stdout.count("P://") >= 2)
    first.kill()
    second.kill()
    for node in start_weir(first), start_weir(second):
        node.wait_for_output(f"waits for node {third.id}, where Kafka's controller still runs")
    third.kill()
    start_weir(third)
    cluster.start().weir("topics --create --topic weir --replication-factor 3")
    until("both topics are listed", lambda: cluster.weir("topics --list").stdout.split() == ["kafka", "weir"])
    cluster.stop()
