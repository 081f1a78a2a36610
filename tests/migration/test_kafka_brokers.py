"""Kafka's brokers under weir's controllers."""
import struct

import pytest

from harness import clients, kafka, wire
from harness.cluster import Cluster
from harness.node import BROKER, CONTROLLER, weir, weir_program
from harness.replica_files import read_replica
from harness.wait import until
from interop import test_tokens as tokens
from migration.production import KAFKA_COMPLAINTS
from real.controllers import all_output, segments, snapshots
from real.messages import errors, frame, response

pytestmark = [pytest.mark.kafka, pytest.mark.soak, pytest.mark.no_sanitizer, pytest.mark.timeout(900)]
SETTINGS = ["metadata.log.max.record.bytes.between.snapshots=2000", "log.cleaner.dedupe.buffer.size=2000000"]


def start_kafka(node):
    node.start().wait_for_output("Kafka Server started")


def append_uncommitted_tail(node):
    """Repeats the last batch of a stopped node's metadata log, as if a leader had sent batches that it then lost."""
    last = read_replica(segments(node)[0].parent)[-1]
    with open(segments(node)[-1], "ab") as segment:
        for i in range(500):
            segment.write(struct.pack(">q", last.end + i * (last.end - last.first)) + last.data[8:])


def succeeds(node, api, version, request):
    with wire.Connection(node.bootstrap) as connection:
        return errors(response(api, version, connection.exchange(frame(api, version, request)))) <= {0}


def fail_over(cluster):
    leader = cluster.wait_voters_caught_up()
    leader.kill()
    cluster.active_controller(other_than=leader)
    return leader


@pytest.mark.parametrize("version", [*kafka.OLDER_VERSIONS, kafka.VERSION])
def test_a_kafka_broker_lives_under_weirs_controllers(tmp_path, version):
    """It finds the leader, loads a snapshot, forwards requests, outlasts failovers, shuts down in order, and truncates a diverging log."""
    cluster = Cluster(tmp_path, [CONTROLLER] * 3 + [BROKER] * 2, SETTINGS)
    ours, theirs = cluster.brokers
    voters = ",".join(f"{n.id}@{n.controller_address}:{weir('storage', 'random-uuid').stdout.strip()}" for n in cluster.controllers)
    for node in cluster.nodes:
        node.settings += ["controller.quorum.voters", "controller.quorum.bootstrap.servers=" + ",".join(node.voters.values())]
        node.format_flags = ["--release-version", version[:3], *["--initial-controllers", voters] * (node.roles == CONTROLLER)]
    theirs.settings += [f"log.dirs={theirs.data},{theirs.dir}/second"]
    for node in *cluster.controllers, ours:
        node.start(wait=False)
    ours.wait_ready()
    ours.weir("topics --create --topic early --partitions 40")
    until("each controller has a snapshot", lambda: all(map(snapshots, cluster.controllers)))
    start_kafka(theirs.switch_to(kafka.KafkaProgram(version)))
    assert "Fetching snapshot" in theirs.output()

    for topic in "a", "b", "c":
        old = fail_over(cluster)
        request = dict(Topics=[dict(Name=topic, NumPartitions=2, ReplicationFactor=2)], timeoutMs=60000)
        assert succeeds(theirs, "CreateTopics", 7, request)
        clients.wait_known(cluster, topic)
        old.start()
    cluster.weir("produce --topic a", input="kept\n")
    assert succeeds(theirs, "DescribeQuorum", 2, dict(Topics=[dict(TopicName="__cluster_metadata", Partitions=[dict(PartitionIndex=0)])]))
    until("the broker has producer ids", lambda: succeeds(theirs, "InitProducerId", 2, dict(TransactionalId=None)))

    ours.stop()  # its controlled shutdown waits for the offset that Kafka's broker reports
    ours.start()
    clients.wait_in_sync(cluster, "a")
    theirs.stop()
    until("the broker has left", lambda: theirs.id not in clients.broker_ids(cluster))
    assert not any(f"broker {theirs.id} of epoch" in node.output(ever=True) for node in cluster.controllers), "it was found dead"

    append_uncommitted_tail(theirs)
    theirs.data.joinpath(".kafka_cleanshutdown").unlink()
    fail_over(cluster).start()
    start_kafka(theirs)
    assert "Truncated to offset" in theirs.output()
    clients.wait_in_sync(cluster, "a")
    assert cluster.weir("consume --topic a --from-beginning --max-messages 1").stdout == "kept\n"
    assert not [line for line in theirs.output(ever=True).splitlines() if KAFKA_COMPLAINTS.search(line)]

    theirs.kill()
    until("the broker is fenced without waiting for its session", lambda: "its listener refuses" in all_output(cluster.controllers))


def test_delegation_tokens_work_at_each_step_there_and_back(tmp_path):
    """After each step, the token of the step before logs in, is renewed and expired, and a new one is created. No level changes."""
    old_kafka = kafka.KafkaProgram(kafka.OLDER_VERSIONS[0])
    cluster = Cluster(tmp_path, [CONTROLLER, BROKER], [*SETTINGS, *tokens.WITH_KEY], old_kafka).start()
    controller, broker = cluster.nodes
    token = tokens.Tokens(broker).create("ann")
    for node, program in (broker, weir_program), (controller, weir_program), (broker, old_kafka), (controller, old_kafka):
        node.stop()
        if (node, program) == (controller, weir_program):
            weir("migrate", "take-over", "--config", node.config)
        node.switch_to(program).start()
        client = tokens.Tokens(broker)
        client.wait_until_known(token)
        assert client.exchange("Metadata", 12, {"topics": []}, connection=client.log_in(token))["brokers"]
        assert client.ask("ann", tokens.RENEW, hmac=token["hmac"], renewPeriodMs=tokens.HOUR)["errorCode"] == "NONE"
        client.remove("ann", token)
        token = client.create("ann")
