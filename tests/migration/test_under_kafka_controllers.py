"""Brokers of weir whose controllers run Apache Kafka."""
import itertools
import re

import pytest
from confluent_kafka.admin import ConfigResource

from harness import clients, kafka, wire
from harness.certificates import Authority
from harness.cluster import Cluster
from harness.disks import Tmpfs, full
from harness.load import PARTITIONS, Load, end_and_check
from harness.node import BROKER, CONTROLLER, weir, weir_program
from harness.wait import LIMIT, until
from migration.production import KAFKA_COMPLAINTS
from real.controllers import FREQUENT_SNAPSHOTS, METADATA_LOG
from real.monitored import http_get, serve_metrics

pytestmark = [pytest.mark.kafka, pytest.mark.soak]
old_and_new = pytest.mark.parametrize("version", [kafka.OLDER_VERSIONS[0], kafka.VERSION])
static_and_dynamic = pytest.mark.parametrize("dynamic", [False, True], ids=["static", "dynamic"])
SMALL = ["log.cleaner.dedupe.buffer.size=2000000", "log.index.size.max.bytes=65536", "offsets.topic.num.partitions=1",
         "offsets.topic.replication.factor=1", "broker.heartbeat.interval.ms=300", "broker.session.timeout.ms=4000"]


def mixed_cluster(directory, version=kafka.VERSION, brokers=2, controllers=1, dynamic=False, settings=()):
    """The brokers have the ids 1, 2, ... and two directories each."""
    cluster = Cluster(directory, [BROKER] * brokers + [CONTROLLER] * controllers, [*SMALL, *settings], kafka.KafkaProgram(version))
    voters = ",".join(f"{n.id}@{n.controller_address}:{weir('storage', 'random-uuid').stdout.strip()}" for n in cluster.controllers)
    for node in cluster.brokers:
        node.switch_to(weir_program).settings.append(f"log.dirs={node.data}/a,{node.data}/b")
    for node in cluster.controllers:  # a controller must handle each heartbeat within half of this, and a cold JVM is slow
        node.settings.append("broker.heartbeat.interval.ms=2000")
    for node in cluster.nodes if dynamic else []:
        node.settings += ["controller.quorum.voters", "controller.quorum.bootstrap.servers=" + ",".join(node.voters.values())]
        node.format_flags = ["--initial-controllers", voters] if node.roles == CONTROLLER else []
    return cluster


def start_as_kafka(node, version):
    node.switch_to(kafka.KafkaProgram(version)).start().wait_for_output("Kafka Server started")
    assert not KAFKA_COMPLAINTS.search(node.output())


def wait_shows(node, command, text):
    until(f"{command} shows {text}", lambda: text in node.weir(command, code=None).stdout)


@old_and_new
@static_and_dynamic
def test_the_copy_of_the_metadata_stays_right_while_a_broker_changes_its_program(tmp_path, version, dynamic):
    """The broker begins from Kafka's snapshot and writes its own. Kafka starts on them, and each program learns what it has missed."""
    cluster = mixed_cluster(tmp_path, version, dynamic=dynamic, settings=FREQUENT_SNAPSHOTS)
    first, late, controller = cluster.nodes
    controller.start()
    first.start()
    names = []

    def create_topic():
        names.append(f"t{len(names)}")
        clients.create_topic(first, names[-1], 100, assignment=[[first.id]] * 100)

    def snapshots(node):
        return {path for path in node.data.glob(f"**/{METADATA_LOG}/**/*.checkpoint") if int(path.name[:20]) > 0}

    create_topic()
    until("Kafka has a snapshot", lambda: snapshots(controller))
    late.start()
    for program in ("weir", "kafka", "weir", "kafka", "weir"):
        before = snapshots(late)
        create_topic()
        until("the broker writes a snapshot", lambda: snapshots(late) - before)
        late.stop()
        create_topic()
        start_as_kafka(late, version) if program == "kafka" else late.switch_to(weir_program).start()
        assert all(clients.knows_topic(late.bootstrap, name) for name in names)
        assert bool(re.search(r"kraft.version.*FinalizedVersionLevel: 1", late.weir("features describe").stdout)) == dynamic
    assert "damaged" not in late.output(ever=True) and " ERROR " not in controller.output()


@old_and_new
@static_and_dynamic
def test_brokers_serve_through_elections_and_without_any_controller(tmp_path, version, dynamic):
    cluster = mixed_cluster(tmp_path, version, controllers=3, dynamic=dynamic).start()
    clients.create_topic(cluster, "t", PARTITIONS, replicas=2)
    load = Load(cluster, "t").start()
    cluster.active_controller().kill()
    clients.create_topic(cluster, "after-election", replicas=2)
    for node in cluster.controllers:
        node.kill()
    load.wait_acked()
    late = Load(cluster, "t", name="late").start()  # a new producer gets its id without a controller
    late.wait_acked()
    cluster.start()
    cluster.node(1).kill()
    cluster.node(1).start()
    assert cluster.node(1).output().count("still has a session of broker 1") <= 1
    clients.wait_in_sync(cluster, "t")
    end_and_check(cluster, load, late)
    assert cluster.node(2).output().count("can't fetch the metadata log") < 20


@old_and_new
def test_a_broker_never_applies_what_kafka_has_not_committed(tmp_path, version):
    cluster = mixed_cluster(tmp_path, version, brokers=1, controllers=3, settings=["controller.quorum.fetch.timeout.ms=4000"]).start()
    broker, leader = cluster.node(1), cluster.active_controller()
    followers = [node for node in cluster.controllers if node is not leader]
    for node in followers:
        node.kill()
    with wire.Connection(broker.bootstrap) as connection:  # Metadata 1 creates the topic, and waits a second for it
        connection.exchange(wire.request(wire.METADATA, 1, b"\0\0\0\1\0\x0buncommitted"))
    assert b"uncommitted" in next((leader.data / METADATA_LOG).glob("*.log")).read_bytes()
    leader.kill()
    for node in followers:
        node.start(wait=False)
    clients.create_topic(broker, "committed")
    assert set(clients.topics(broker)) == {"committed"}


@pytest.mark.parametrize("version, release", [("3.9.1", "3.3"), ("3.9.1", "3.9"), ("4.3.1", "4.3"), (kafka.VERSION, "4.4")])
def test_a_broker_forwards_requests_and_reports_its_state(tmp_path, version, release):
    cluster = mixed_cluster(tmp_path, version, settings=["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                                                         "super.users=User:ANONYMOUS", "metadata.log.max.record.bytes.between.snapshots=500"])
    one, two, controller = cluster.nodes
    controller.format_flags = ["--release-version", release]
    cluster.start()
    clients.create_topic(cluster, "t", PARTITIONS, replicas=2)
    load = Load(cluster, "t").start()
    one.weir("configs --alter --user app --add-config producer_byte_rate=1000")
    wait_shows(one, "configs --describe --user app", "producer_byte_rate")
    one.weir("acls --add --allow-principal User:app --operation Read --topic t")
    wait_shows(one, "acls --list", "User:app")
    assert re.search(r"LeaderId:\s+3", one.weir("metadata-quorum describe --status").stdout)
    names = [f"c{i}" for i in range(8)]
    for name in names[:4]:
        clients.create_topic(cluster, name, replicas=2)
    admin = clients.admin(one)
    results = admin.alter_configs([ConfigResource("topic", name, {"retention.ms": "7"}) for name in names])
    assert sorted(resource.name for resource, result in results.items() if not result.exception(LIMIT)) == names[:4]
    one.weir("topics --alter --topic c0 --partitions 5")
    one.weir("topics --delete --topic c1")
    two.stop()
    load.wait_acked()
    two.start()
    clients.wait_in_sync(cluster, "t")
    one.weir("leader-election --election-type preferred --topic t --partition 0")
    end_and_check(cluster, load)
    if release >= "4.3":
        two.weir("configs --alter --broker 2 --add-config cordoned.log.dirs=*")
        fresh = (f"f{i}" for i in itertools.count())
        until("the cordoned broker gets no replica", lambda: one.weir(
            f"topics --create --replication-factor 2 --topic {next(fresh)}", code=None).returncode == 1)
        one.weir(f"topics --create --replication-factor 1 --topic {next(fresh)}")
    two.stop()
    one.stop()
    assert re.search(r"broker 1 (to shut down has been granted|has requested and been granted an immediate)", controller.output())
    assert " ERROR " not in controller.output()
    controller.kill()
    weir("metadata", "verify", controller.data / METADATA_LOG)  # weir's replay of the log gives each of Kafka's snapshots


@pytest.mark.root
@old_and_new
def test_replicas_on_a_full_disk_give_way_and_return(tmp_path, version):
    """Leaders and followers leave the ISR without waiting for a timeout. The only replica of a partition keeps leading."""
    cluster = mixed_cluster(tmp_path, version, settings=["replica.lag.time.max.ms=600000"])
    sick, healthy, controller = cluster.nodes
    with Tmpfs(sick.data, 32) as disk:
        clients.create_topic(cluster.start(), "t", PARTITIONS, replicas=2)
        clients.create_topic(cluster, "single", assignment=[[sick.id]] * PARTITIONS)
        load, single = Load(healthy, "t").start(), Load(healthy, "single").start()
        load.wait_acked()
        with full(disk):
            until("the replicas have left", lambda: all(p.isrs == [healthy.id] for p in clients.partitions(healthy, "t").values()))
            load.wait_acked()
            assert all(p.leader == sick.id for p in clients.partitions(healthy, "single").values())
        clients.wait_in_sync(cluster, "t")
        healthy.stop()
        for writer in (load, single):
            writer.wait_acked()
            end_and_check(sick, writer)
        sick.stop()
    assert " ERROR " not in controller.output()


def test_the_controller_sees_the_clients_principal_through_tls_and_sasl(tmp_path):
    authority = Authority(tmp_path / "certificates")
    cluster = mixed_cluster(tmp_path, brokers=1, settings=[
        "listener.security.protocol.map=CONTROLLER:SASL_SSL,PLAINTEXT:PLAINTEXT", "ssl.keystore.type=PEM", "ssl.truststore.type=PEM",
        f"ssl.keystore.location={authority.issue('node')}", f"ssl.truststore.location={authority.file}", "sasl.enabled.mechanisms=PLAIN",
        "sasl.mechanism.controller.protocol=PLAIN", "listener.name.controller.plain.sasl.jaas.config="
        'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="secret" user_node="secret";'])
    broker, controller = cluster.nodes
    controller.settings += ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:node"]
    cluster.start()
    assert "uthoriz" in str(broker.weir("topics --create --topic t", code=1))
    controller.wait_for_output("User:ANONYMOUS is Denied")


@static_and_dynamic
def test_a_running_broker_of_a_weir_cluster_follows_kafkas_controller(tmp_path, dynamic):
    """Kafka then starts on the directories of another broker. After a takeover, fast fencing works again."""
    cluster = mixed_cluster(tmp_path, dynamic=dynamic, settings=FREQUENT_SNAPSHOTS)
    one, two, controller = cluster.nodes
    controller.switch_to(weir_program)
    serve_metrics(two)
    clients.create_topic(cluster.start(), "before", 100, replicas=2)
    controller.kill()
    start_as_kafka(controller, kafka.VERSION)
    clients.create_topic(cluster, "after", replicas=2)
    until("broker 2 no longer takes the controller for dead", lambda: "\nweir_quorum_leader_known 1\n" in http_get(two.metrics_port, "/metrics"))
    two.stop()  # Kafka allows that only when the heartbeats of the other broker have a recent offset
    assert "broker 2 to shut down has been granted" in controller.output()
    start_as_kafka(two, kafka.VERSION)
    clients.wait_in_sync(cluster, "before")
    two.stop()
    two.switch_to(weir_program).start()
    controller.kill()
    weir("migrate", "take-over", "--config", controller.config)
    controller.settings.append("broker.session.timeout.ms=600000")
    controller.switch_to(weir_program).start()
    clients.create_topic(cluster, "again", replicas=2)
    two.kill()
    until("the dead broker is fenced", lambda: list(clients.broker_ids(one)) == [one.id])
