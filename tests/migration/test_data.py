"""Kafka and weir take turns on the directories of a broker, and replicate with a Kafka broker."""
import contextlib
import json
import random
import re

import pytest
from confluent_kafka import OFFSET_BEGINNING, KafkaError, TopicPartition

from harness import clients, kafka, wire
from harness.certificates import Authority
from harness.cluster import Cluster
from harness.node import BROKER, COMBINED, CONTROLLER, weir_program
from harness.ports import free_port
from harness.process import run
from harness.replica_files import NotWhole, compare_replicas, flip_bit, read_replica
from harness.wait import LIMIT, until
from migration.production import KAFKA_COMPLAINTS, MECHANISM, jaas, say
from real import messages

pytestmark = [pytest.mark.kafka, pytest.mark.no_sanitizer, pytest.mark.timeout(900)]
SETTINGS = [*kafka.SINGLE_NODE, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "auto.create.topics.enable=false",
            "log.cleaner.dedupe.buffer.size=2000000", "log.cleaner.backoff.ms=200", "broker.heartbeat.interval.ms=500",
            "broker.session.timeout.ms=5000", "replica.fetch.backoff.ms=100"]
COMPACTED = {"cleanup.policy": "compact", "segment.ms": "50", "min.cleanable.dirty.ratio": "0.01"}
PREALLOCATED = {"preallocate": "true", "segment.bytes": "2000000", "segment.ms": "500"}
BOTH = [[1, 2], [2, 1]]
FALSE_ALARMS = re.compile(r"(WARN|ERROR) \[log.*(damage|differs|missing|rebuilt|offset-checkpoint|can't be appended|can't serve the fetch)|corrupted|Duplicate ")


def protect_replication(cluster):
    """The brokers use TLS and SCRAM with each other, and have to log in again every few seconds."""
    authority = Authority(cluster.dir / "certificates")
    authority.openssl("pkcs12", "-export", "-in", authority.issue("node"), "-out", "node.p12", "-passout", "pass:secret")
    run("keytool", "-importcert", "-noprompt", "-file", authority.file, "-storetype", "JKS", "-keystore", authority.dir / "trust.jks",
        "-storepass", "secret")
    cluster.node(1).format_flags = [f"--add-scram={MECHANISM}=[name=admin,password=admin-secret]"]
    for node in cluster.nodes:
        controller = f",CONTROLLER://{node.controller_address}" if node.roles == COMBINED else ""
        node.settings += [
            f"listeners=PLAINTEXT://{node.bootstrap},BROKERS://{node.host}:{free_port()}{controller}", "inter.broker.listener.name=BROKERS",
            "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,BROKERS:SASL_SSL", "connections.max.reauth.ms=4000",
            f"sasl.enabled.mechanisms={MECHANISM}", f"sasl.mechanism.inter.broker.protocol={MECHANISM}",
            f"listener.name.brokers.{MECHANISM.lower()}.{jaas('admin')}", "listener.name.brokers.ssl.client.auth=required",
            f"listener.name.brokers.ssl.keystore.location={authority.dir}/node.p12", "ssl.keystore.type=PKCS12",
            "ssl.keystore.password=secret", f"ssl.truststore.location={authority.dir}/trust.jks", "ssl.truststore.password=secret"]


class Pair:
    """`peer` always runs Kafka, and is the controller and the coordinator. `node` has two directories, and changes its program."""

    def __init__(self, directory, version, first=None, settings=()):
        self.kafka = kafka.KafkaProgram(version)
        self.cluster = Cluster(directory, [COMBINED, BROKER], [*SETTINGS, *settings], self.kafka)
        self.peer, self.node = self.cluster.nodes
        self.node.settings.append(f"log.dirs={self.node.data}/a,{self.node.data}/b")
        protect_replication(self.cluster)
        self.peer.start().wait_for_output("Kafka Server started")
        self.replace_producer()
        self.random, self.compacted = random.Random(1), set()
        self.expected = {}  # (topic, partition) -> key -> value
        self.start(first or self.kafka)

    def replace_producer(self):
        """It also waits until the last transaction has its markers."""
        self.producer = clients.producer(self.peer, {"transactional.id": "writer", "batch.num.messages": 5,
                                                     "topic.metadata.refresh.interval.ms": 1000})
        self.producer.init_transactions(LIMIT)

    def start(self, program):
        say(f"{program.name} starts")
        self.node.switch_to(program).start()
        until("both brokers serve", lambda: clients.broker_ids(self.peer) == {1, 2})
        for topic in {topic for topic, _ in self.expected}:
            clients.wait_in_sync(self.peer, topic)
        for place in self.expected:
            if program is self.kafka and len(self.directories(*place)) > 1:
                until(f"Kafka knows the offsets of {place}", lambda: self.knows_offsets(*place))
        self.peer.weir("leader-election", "--election-type", "preferred", "--all-topic-partitions")

    def knows_offsets(self, topic, partition):
        """Kafka can rejoin the ISR before its first fetch returns. After a kill it would then lead with an old start and high watermark."""
        with contextlib.closing(clients.consumer(self.peer)) as consumer:
            start, end = consumer.get_watermark_offsets(TopicPartition(topic, partition), LIMIT)
        request = dict(ReplicaId=-1, Topics=[dict(Topic=topic, Partitions=[dict(Partition=partition, FetchOffset=end)])])
        with wire.Connection(self.node.bootstrap) as connection:
            response = messages.response("Fetch", 11, connection.exchange(messages.frame("Fetch", 11, request)))
        found = response["Responses"][0]["Partitions"][0]
        return found["LogStartOffset"] >= start and found["HighWatermark"] >= end

    def end(self, how):
        say(f"{self.node.program.name}: {how}")
        getattr(self.node, how)()
        until("the broker is fenced", lambda: clients.broker_ids(self.peer) == {1})

    def create(self, topic, assignment, config=None):
        clients.create_topic(self.cluster, topic, config=config, assignment=assignment)
        self.expected.update({(topic, i): {} for i in range(len(assignment))})
        if config is COMPACTED:
            self.compacted.add(topic)

    def write(self, *topics):
        """Commits and aborts transactions. Compacted topics get few keys, and tombstones."""
        for commits in True, False, True, True, False:
            self.producer.begin_transaction()
            for topic, partition in [place for place in self.expected if place[0] in topics] * 40:
                key = b"%d" % self.random.getrandbits(6 if topic in self.compacted else 60)
                value = None if self.random.random() < 0.1 else self.random.randbytes(300)
                self.producer.produce(topic, value, key, partition)
                if commits:
                    self.expected[topic, partition][key] = value
            assert self.producer.flush(LIMIT) == 0
            (self.producer.commit_transaction if commits else self.producer.abort_transaction)(LIMIT)
        self.replace_producer()

    def delete_records(self, topic, partition=0):
        """Deletes all records."""
        plan = self.cluster.dir / "delete.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": partition, "offset": -1}]}))
        self.peer.weir("delete-records", "--offset-json-file", plan)
        self.expected[topic, partition] = {}

    def reassign(self, topic, replicas, *flags, **more):
        plan = self.cluster.dir / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "replicas": replicas, **more}]}))
        self.peer.weir("reassign-partitions", "--execute", "--additional", "--reassignment-json-file", plan, *flags)

    def directories(self, topic, partition=0):
        return [*self.node.data.glob(f"*/{topic}-{partition}"), *self.peer.data.glob(f"{topic}-{partition}")]

    def check(self):
        """A consumer gets exactly the committed records, and the replicas are equal."""
        consumer, found, ended = clients.consumer(self.peer), {place: {} for place in self.expected}, set()
        consumer.assign([TopicPartition(*place, OFFSET_BEGINNING) for place in found])
        while len(ended) < len(found):
            message = consumer.poll(LIMIT)
            place = message.topic(), message.partition()
            if message.error():
                assert message.error().code() == KafkaError._PARTITION_EOF
                ended.add(place)
            else:
                found[place][message.key()] = message.value()
        for place, expected in self.expected.items():
            assert not {key for key, _ in found[place].items() ^ expected.items()}, place
            if len(self.directories(*place)) == 1:
                continue
            offsets = consumer.get_watermark_offsets(TopicPartition(*place), LIMIT)
            until(f"the replicas of {place} are equal", ignore=NotWhole,
                  check=lambda: compare_replicas(self.directories(*place), *offsets, place[0] in self.compacted) >= 0)
        consumer.close()

    def check_quiet(self):
        for node in self.cluster.nodes:
            lines = [line for line in node.output(ever=True).splitlines() if "record size 0" not in line]  # a preallocated file after a kill
            assert not [line for line in lines if FALSE_ALARMS.search(line) or KAFKA_COMPLAINTS.search(line)]


@pytest.mark.soak
@pytest.mark.parametrize("version", [*kafka.OLDER_VERSIONS, kafka.VERSION])
def test_each_program_starts_on_what_the_other_has_left(tmp_path, version):
    """After a kill or a stop no record is lost, and neither program takes anything for damage. The follower has fallen behind the leader's
    log start offset each time."""
    pair = Pair(tmp_path, version)
    for topic, assignment, config in [("plain", BOTH, None), ("compacted", BOTH, COMPACTED), ("trimmed", [[1, 2]], None),
                                      ("alone", [[2]], PREALLOCATED), ("compacted-alone", [[2]], COMPACTED)]:
        pair.create(topic, assignment, config)
    for how, program in [("kill", weir_program), ("kill", pair.kafka), ("kill", weir_program), ("stop", pair.kafka), ("stop", weir_program)]:
        pair.delete_records("plain", 1)
        pair.write("plain", "compacted", "trimmed", "alone", "compacted-alone")
        pair.end(how)
        pair.write("plain", "compacted", "trimmed")
        pair.delete_records("trimmed")
        pair.start(program)
        if program is weir_program:
            pair.node.weir("scrub", "--broker", 2)
        pair.check()
        if program is not weir_program:
            assert not list(pair.directories("alone")[0].glob("weir-manifest.*.deleted")), "Kafka has kept a manifest"
    pair.check_quiet()


@pytest.mark.soak
@pytest.mark.parametrize("version", ["3.9.1", kafka.VERSION])
def test_kafka_keeps_a_new_topic_that_has_the_name_of_a_deleted_one(tmp_path, version):
    """weir is killed before its first regular checkpoint. Its unsynced indexes and snapshots are as a power cut may leave them."""
    pair = Pair(tmp_path, version, weir_program)
    pair.create("t", [[2]])
    pair.write("t")
    pair.delete_records("t")
    pair.end("stop")
    pair.peer.weir("topics", "--delete", "--topic", "t")
    pair.expected.clear()
    pair.start(weir_program)
    pair.create("t", [[2]], {"segment.ms": "1"})
    pair.replace_producer()
    pair.write("t")
    pair.write("t")
    pair.end("kill")
    for pattern in "*.snapshot", "*.index", "*.timeindex", "*.txnindex":
        paths = sorted(pair.directories("t")[0].glob(pattern))
        assert len(paths) > 1
        for i, path in enumerate(paths):
            path.write_bytes(bytes(path.stat().st_size * (i % 2)))
    pair.start(pair.kafka)
    pair.check()


@pytest.mark.soak
@pytest.mark.parametrize("version", ["3.9.1", kafka.VERSION])
def test_a_damaged_replica_is_repaired_from_kafka(tmp_path, version):
    """Whether Kafka leads or follows, and also in a compacted topic."""
    pair = Pair(tmp_path, version, weir_program)
    pair.create("plain", BOTH)
    pair.create("compacted", BOTH, COMPACTED)
    pair.write("plain", "compacted")
    pair.end("stop")
    for place in pair.expected:
        batch = max(read_replica(pair.directories(*place)[0]), key=lambda batch: len(batch.data))
        with open(batch.path, "r+b") as file:
            flip_bit(file, batch.at + 100)
    pair.start(weir_program)
    pair.node.weir("scrub", "--broker", 2, code=None)
    for topic, partition in pair.expected:
        until(f"{topic}-{partition} is whole", lambda: read_replica(pair.directories(topic, partition)[0]), ignore=NotWhole)
    pair.check()


@pytest.mark.soak
def test_a_partly_deleted_segment_is_copied_from_kafka(tmp_path):
    """No replica has the deleted records of the lost segment, so no copy can match the segment's checksum."""
    pair = Pair(tmp_path, kafka.VERSION, weir_program)
    pair.create("plain", BOTH)
    pair.write("plain")
    for place in pair.expected:
        pair.delete_records(*place)
    pair.write("plain")
    pair.end("stop")
    for place in pair.expected:
        (pair.directories(*place)[0] / f"{0:020}.log").unlink()
    pair.start(weir_program)
    for topic, partition in pair.expected:
        pair.node.wait_for_output(f"{topic}-{partition}: repaired")
    pair.check()


@pytest.mark.soak
@pytest.mark.parametrize("version", ["3.9.1", kafka.VERSION])
def test_replicas_move_between_the_programs(tmp_path, version):
    """Throttled reassignments work in both directions, without fetch sessions too. Each program finishes the other's move between
    directories."""
    pair = Pair(tmp_path, version, weir_program, ["max.incremental.fetch.session.cache.slots=0"])
    topics = {"to-kafka": [2, 1], "to-weir": [1, 2], "compacted-to-kafka": [2, 1], "compacted-to-weir": [1, 2]}
    for topic, replicas in topics.items():
        pair.create(topic, [replicas[:1]], COMPACTED if "compacted" in topic else None)
    pair.write(*topics)
    pair.delete_records("to-kafka")
    pair.delete_records("to-weir")
    pair.write(*topics)
    for topic, replicas in topics.items():
        pair.reassign(topic, replicas, "--throttle", 50000)
    until("each topic has two replicas", lambda: all(len(clients.partitions(pair.peer, topic)[0].isrs) == 2 for topic in topics))
    pair.check()
    pair.node.settings.append("replica.fetch.max.bytes=2000")  # Kafka moves so much at a time
    for how, program in ("kill", pair.kafka), ("stop", weir_program):
        target = pair.node.data / {"a": "b", "b": "a"}[pair.directories("to-weir")[0].parent.name]
        pair.reassign("to-weir", [1, 2], "--replica-alter-log-dirs-throttle", 10, log_dirs=["any", str(target)])
        until("the move has begun", lambda: any(path.stat().st_size for path in target.glob("to-weir-0.*-future/*.log")))
        pair.end(how)
        pair.start(program)
        pair.node.weir("configs", "--alter", "--broker", 2, "--add-config", "replica.alter.log.dirs.io.max.bytes.per.second=100000000")
        until("the move has ended", lambda: pair.directories("to-weir")[:-1] == [target / "to-weir-0"])
        pair.check()
    pair.check_quiet()


def two_brokers(directory, version, *format_flags):
    """Broker 1 runs Kafka and broker 2 weir, under a controller of Kafka."""
    cluster = Cluster(directory, [BROKER, BROKER, CONTROLLER], SETTINGS, kafka.KafkaProgram(version))
    cluster.node(2).switch_to(weir_program)
    cluster.node(3).format_flags = list(format_flags)
    cluster.start()
    until("both brokers serve", lambda: clients.broker_ids(cluster) == {1, 2})
    return cluster


def append_as_leader(node, value):
    with wire.Connection(node.bootstrap) as connection:
        request = wire.produce("t", wire.batch(wire.record(0, value)), acks=1)
        until(f"broker {node.id} leads", lambda: wire.produce_error(connection.exchange(request))[0] == 0)


@pytest.mark.soak
@pytest.mark.parametrize("version, release", [("3.9.1", "3.3"), (kafka.VERSION, "4.4")])
def test_a_follower_truncates_where_it_differs_from_the_other_program(tmp_path, version, release):
    """At the oldest metadata.version too, where Kafka's followers send no broker epoch."""
    cluster = two_brokers(tmp_path, version, "--release-version", release)
    clients.create_topic(cluster, "t", config={"unclean.leader.election.enable": "true"}, assignment=[[1, 2]])
    directories = [node.data / "t-0" for node in cluster.brokers]
    for end, (old, new) in enumerate([cluster.brokers, cluster.brokers[::-1]], 1):
        new.stop()
        append_as_leader(old, b"lost")
        append_as_leader(old, b"lost")
        old.kill()
        append_as_leader(new.start(), b"kept")
        old.start()
        clients.wait_in_sync(new, "t")
        assert compare_replicas(directories) == end
        assert all(b"kept" in batch.data for directory in directories for batch in read_replica(directory))


@pytest.mark.soak
def test_a_clean_stop_counts_for_the_other_program(tmp_path):
    """The broker stays an eligible leader replica, so it is elected while the last leader is down."""
    cluster = two_brokers(tmp_path, kafka.VERSION)
    clients.create_topic(cluster, "t", config={"min.insync.replicas": "2"}, assignment=[[1, 2]])
    node, last_leader = cluster.brokers
    for program in weir_program, node.program:
        node.stop()
        append_as_leader(last_leader, b"x")
        last_leader.stop()
        append_as_leader(node.switch_to(program).start(), b"x")
        last_leader.start()
        clients.wait_in_sync(node, "t")
