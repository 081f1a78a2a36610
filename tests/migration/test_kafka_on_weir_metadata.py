"""Apache Kafka starts on the metadata log and the snapshots that weir has written. Nothing in the directories is changed for it."""
import json
import re

import pytest

from harness import clients, kafka, wire
from harness.cluster import Cluster
from harness.node import COMBINED, CONTROLLER, weir
from harness.ports import free_port
from harness.wait import until
from interop.command_lines import SLOW_JVMS, KafkaTools, WeirScripts, lines_of, wait_metadata_applied
from migration.production import KAFKA_COMPLAINTS
from real.controllers import current_quorum, first_number, segments, snapshots
from real.messages import frame

SNAPSHOT_BYTES = "metadata.log.max.record.bytes.between.snapshots"
SETTINGS = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
            f"{SNAPSHOT_BYTES}=20000"]
# Triggers a snapshot. Compressed, the whole snapshot would be shorter than this one record, and Kafka refuses such a batch.
LONG_LIST = ",".join(["0:1"] * 6000)
IN_THE_SNAPSHOT = f"""
topics --create --topic orders --partitions 3 --config retention.ms=86400000
topics --create --topic short-lived --partitions 2
configs --alter --entity-type brokers --entity-default --add-config log.cleaner.threads=2
configs --alter --entity-type users --entity-name alice --add-config SCRAM-SHA-256=[password=x]
configs --alter --entity-type users --entity-name alice --add-config producer_byte_rate=1000000
acls --add --allow-principal User:alice --operation Read --operation Write --topic orders
configs --alter --entity-type topics --entity-name orders --add-config leader.replication.throttled.replicas=[{LONG_LIST}]
"""
ONLY_IN_THE_LOG = """
topics --create --topic payments --partitions 2 --config cleanup.policy=compact
topics --delete --topic short-lived
topics --alter --topic orders --partitions 4
configs --alter --entity-type topics --entity-name orders --add-config compression.type=zstd --delete-config retention.ms
configs --alter --entity-type users --entity-name bob --add-config SCRAM-SHA-512=[password=y]
configs --alter --entity-type clients --entity-name app --add-config request_percentage=12.5
acls --add --deny-principal User:bob --operation All --topic pay --resource-pattern-type prefixed
acls --remove --allow-principal User:alice --operation Write --topic orders --force
"""
DESCRIBE = """
topics --describe
configs --describe --entity-type topics
configs --describe --entity-type brokers --entity-default
configs --describe --entity-type users
configs --describe --entity-type clients
acls --list
"""


def start_weir(directory, voters, kraft_version, release="4.4"):
    cluster = Cluster(directory, [COMBINED] * voters, [*SETTINGS, f"default.replication.factor={voters}"])
    for node in cluster.nodes:
        node.format_flags = ["--release-version", release]
    if kraft_version == 1:
        first = ",".join(f"{node.id}@{node.controller_address}:{weir('storage', 'random-uuid').stdout.strip()}" for node in cluster.nodes)
        servers = ",".join(node.controller_address for node in cluster.nodes)
        for node in cluster.nodes:
            node.settings += ["controller.quorum.voters", f"controller.quorum.bootstrap.servers={servers}"]
            node.format_flags += ["--initial-controllers", first]
    return cluster.start()


def start_kafka(nodes, version):
    for node in nodes:
        node.settings += [*SLOW_JVMS, f"{SNAPSHOT_BYTES}=100"]
        node.switch_to(kafka.KafkaProgram(version)).start(wait=False)
    for node in nodes:
        node.wait_for_output("Kafka Server started")


def check_kafka_continues(cluster, nodes):
    """Kafka accepts a change, and can write all that it has read to a snapshot."""
    before = {path for node in nodes for path in snapshots(node)}
    cluster.weir("topics --create --topic from-kafka --partitions 3 --replication-factor 1")
    until("each node of Kafka has written a snapshot", lambda: all(set(snapshots(node)) - before for node in nodes))
    assert not [line for node in nodes for line in node.output().splitlines() if KAFKA_COMPLAINTS.search(line)]


def with_kafka(test):
    return pytest.mark.kafka(pytest.mark.soak(pytest.mark.no_sanitizer(pytest.mark.timeout(900)(test))))


def run_lines(tools, cluster, text):
    for line in lines_of(text):
        tools.output(line, cluster.bootstrap)
        wait_metadata_applied(*cluster.bootstrap.split(","))


def describe(tools, cluster):
    """The words that Kafka's tools print, line by line. Leaders and ISRs are left out, because they change with each restart."""
    text = "".join(tools.output(line, cluster.bootstrap) for line in lines_of(DESCRIBE))
    return sorted(sorted(re.split(r"[\s,]+", line)) for line in re.sub(r"Leader: \S+|Isr: .*", "", text).splitlines())


def write_history(tools, cluster):
    """Each node gets a snapshot, and after it a log with more changes. With several voters, that log has an election."""
    run_lines(tools, cluster, IN_THE_SNAPSHOT)
    until("each node has a snapshot", lambda: all(map(snapshots, cluster.nodes)))
    if len(cluster.nodes) > 1:
        leader = cluster.active_controller()
        leader.kill()
        cluster.active_controller(other_than=leader)
        leader.start()
        clients.wait_in_sync(cluster, "orders")
    end = current_quorum(cluster).high_watermark
    run_lines(tools, cluster, ONLY_IN_THE_LOG)
    cluster.wait_voters_caught_up()
    assert all(first_number(snapshots(node)[-1]) <= end for node in cluster.nodes)


@with_kafka
@pytest.mark.parametrize("version, release, voters, kraft_version", [
    ("4.4.0", "4.4", 1, 0), ("4.4.0", "4.4", 3, 1), ("4.3.1", "4.3", 3, 0), ("3.9.1", "3.9", 3, 1), ("3.9.1", "3.5", 1, 0)])
def test_kafka_shows_the_same_metadata_and_continues_the_log(tmp_path, kafka_tools, version, release, voters, kraft_version):
    """Kafka, started on a metadata log that weir wrote, shows the same topics, settings, ACLs, quotas and SCRAM users. It then accepts a
    change and writes a snapshot of its own."""
    cluster, tools = start_weir(tmp_path, voters, kraft_version, release), KafkaTools(kafka_tools, tmp_path)
    write_history(WeirScripts(tmp_path), cluster)
    before = describe(tools, cluster)
    assert all(word in str(before) for word in ["payments", "zstd", "threads=2", "SHA-256", "SHA-512", "byte_rate", "12.5", "DENY", "READ"])
    cluster.kill()

    for path in snapshots(cluster.nodes[-1]) if voters > 1 else []:  # so that one of Kafka's nodes reads the log from its first batch
        path.unlink()
    newest = first_number(snapshots(cluster.nodes[0])[-1])
    start_kafka(cluster.nodes, version)
    assert re.search(rf"Loading snapshot \(OffsetAndEpoch.offset={newest},", cluster.nodes[0].output())
    assert describe(tools, cluster) == before
    check_kafka_continues(cluster, cluster.nodes)


@with_kafka
@pytest.mark.parametrize("version", [*kafka.OLDER_VERSIONS, kafka.VERSION])
def test_kafka_starts_after_what_only_weir_can_do(tmp_path, version):
    """The log has a setting that Kafka lacks, a raised kraft.version, and a recovery from the loss of two voters."""
    cluster = start_weir(tmp_path, 3, 0, version[:3])
    survivor = cluster.nodes[0]
    cluster.weir("topics --create --topic durable --replica-assignment 1 --config log.durable=true")
    cluster.weir("produce --topic durable", input="kept\n")
    cluster.weir("configs --alter --group g --add-config consumer.session.timeout.ms=50000")
    cluster.weir("features upgrade --feature kraft.version=1")
    wait_endpoints_in_log(cluster)
    cluster.kill()
    weir("quorum", "recover", "--config", survivor.config, "--give-up-the-other-voters")
    start_kafka([survivor], version)
    assert cluster.weir("consume --topic durable --from-beginning --max-messages 1").stdout == "kept\n"
    if version.startswith("3."):  # it changes no other setting of a topic that has an unknown one
        cluster.weir("configs --alter --topic durable --delete-config log.durable")
    cluster.weir("configs --alter --topic durable --add-config retention.ms=86400000")
    check_kafka_continues(cluster, [survivor])


@with_kafka
@pytest.mark.parametrize("version", [*kafka.OLDER_VERSIONS, kafka.VERSION])
def test_kafka_skips_the_epoch_of_a_vote_and_marks_the_directory(tmp_path, version):
    """tests/unit/quorum/test_way_back.c shows that weir writes these bytes. The cluster has the oldest metadata.version."""
    cluster = start_weir(tmp_path, 1, 0, "3.3")
    cluster.weir("topics --create --topic t")
    cluster.stop()
    state = segments(cluster.nodes[0])[0].with_name("quorum-state")
    state.write_text('{"writtenBy":"weir","leaderId":-1,"leaderEpoch":50,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA",'
                     '"data_version":1}')
    start_kafka(cluster.nodes, version)
    assert json.loads(state.read_text())["leaderEpoch"] >= 50 and "weir" not in state.read_text()
    check_kafka_continues(cluster, cluster.nodes)


@with_kafka
def test_kafka_truncates_what_weir_had_not_committed(tmp_path):
    cluster = Cluster(tmp_path, [CONTROLLER] * 3, ["quorum.election.ms=3000"]).start()
    leader = cluster.wait_voters_caught_up()
    followers = [node for node in cluster.nodes if node is not leader]

    def has_tail():
        return b"log.cleaner.threads" in segments(leader)[-1].read_bytes()

    def resource(name, value):
        return dict(Resources=[dict(ResourceType=4, ResourceName="", Configs=[dict(Name=name, Value=value)])])

    for node in followers:
        node.pause()
    with wire.Connection(leader.controller_address) as connection:
        connection.send(frame("IncrementalAlterConfigs", 1, resource("log.cleaner.threads", "2")))
        until("the leader has stored the change", has_tail)
    cluster.kill()
    start_kafka(followers, kafka.VERSION)
    cluster.active_controller()
    start_kafka([leader], kafka.VERSION)
    until("the change is gone", lambda: not has_tail())
    cluster.wait_voters_caught_up()


def endpoints_in_log(node):
    """node id -> address, from the last KRaftVoters record."""
    dump = weir("dump", "--cluster-metadata-decoder", "--files", ",".join(map(str, segments(node))), code=None).stdout
    records = re.findall(r"KRaftVoters (\{.*)", dump)
    voters = json.loads(records[-1])["voters"] if records else []
    return {voter["voterId"]: "{name}://{host}:{port}".format(**endpoint) for voter in voters for endpoint in voter["endpoints"]}


def wait_endpoints_in_log(cluster):
    expected = {node.id: f"CONTROLLER://{node.controller_address}" for node in cluster.nodes}
    first = cluster.nodes[0]
    until(f"the log has {expected}", lambda: endpoints_in_log(first) == expected, state=lambda: endpoints_in_log(first))


def test_log_gets_the_endpoints_when_kraft_version_is_raised(cluster):
    """When kraft.version is raised, the log gets the voters' endpoints, because Kafka then no longer reads controller.quorum.voters for
    them."""
    assert endpoints_in_log(cluster.nodes[0]) == {}
    cluster.weir("features", "upgrade", "--feature", "kraft.version=1")
    wait_endpoints_in_log(cluster)


def test_log_gets_the_new_endpoint_of_a_voter_that_has_moved(tmp_path):
    cluster = start_weir(tmp_path, voters=3, kraft_version=1)
    wait_endpoints_in_log(cluster)
    moved = cluster.nodes[-1]
    moved.stop()
    moved.controller_port = free_port()
    moved.start()
    wait_endpoints_in_log(cluster)
    cluster.stop()
