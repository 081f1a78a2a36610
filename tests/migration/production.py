"""A Kafka cluster as people run it, its clients, and the checks that hold whichever program each node runs."""
import collections
import contextlib
import itertools
import re
import time

from harness import clients, kafka
from harness.certificates import Authority
from harness.cluster import Cluster
from harness.load import PARTITIONS, Load
from harness.node import BROKER, CONTROLLER, weir, weir_program
from harness.replica_files import HEADER_BYTES, NotWhole, compare_replicas, read_replica
from harness.wait import until
from migration.java_clients import JavaClients
from real.controllers import FREQUENT_SNAPSHOTS, METADATA_LOG
from real.workload import COMPACTED, TRANSACTION_STATE, Workload

SEPARATE = [BROKER] * 3 + [CONTROLLER] * 3
MECHANISM, USERS = "SCRAM-SHA-256", ("admin", "app", "stranger")
PLAIN_USERS = ("listener.name.clients.plain.sasl.jaas.config="
               'org.apache.kafka.common.security.plain.PlainLoginModule required user_app="app-secret";')
SETTINGS = [
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin;User:CN=node,O=Example",
    "listener.security.protocol.map=CONTROLLER:SSL,CLIENTS:SASL_SSL", "listener.name.controller.ssl.client.auth=required",
    "ssl.keystore.type=PEM", "ssl.truststore.type=PEM", "min.insync.replicas=2", "auto.create.topics.enable=false",
    # Small and fast enough for one machine.
    *(f"{topic}.num.partitions={PARTITIONS}" for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")),
    "log.cleaner.dedupe.buffer.size=2000000", "log.index.size.max.bytes=65536", "log.cleaner.backoff.ms=2000",
    "log.flush.offset.checkpoint.interval.ms=2000", "log.segment.delete.delay.ms=1000", "group.initial.rebalance.delay.ms=0",
    "broker.heartbeat.interval.ms=500", "initial.broker.registration.timeout.ms=600000", "replica.lag.time.max.ms=10000",
    "group.share.delivery.count.limit=10", "group.share.record.lock.duration.ms=15000", *FREQUENT_SNAPSHOTS]
# Their output must never change. Nobody writes to the topic `still` after the beginning.
DESCRIPTIONS = ["topics --describe", "configs --describe --entity-type topics", "configs --describe --entity-type users", "acls --list",
                "features describe", "groups --list", "consumer-groups --describe --group idle0",
                *(f"get-offsets --topic still --time {moment}" for moment in ("earliest", "latest", "max-timestamp", "1"))]
# What Kafka logs when it can't use something that another node has written or sent.
KAFKA_COMPLAINTS = re.compile(r"Encountered .*fault|Failed to load metadata from(?!.*no longer the leader)"
                              r"|Error loading (offsets|transactions)|Replaying record .* failed"
                              r"|CorruptRecordException|InvalidRequestException|as uncleanable|Stopping serving (logs|replicas)"
                              r"|likely deleted already and hence can be skipped")
# Kafka logs this when it truncates the zeros with which a power cut has ended a segment.
ZEROS_AT_END = re.compile(r"Found invalid messages in log segment .*\n?.*Found record size 0 .*")


def jaas(user):
    return f'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="{user}" password="{user}-secret";'


def say(text):
    print(time.strftime("%H:%M:%S"), text, flush=True)


class SecureCluster(Cluster):
    """It has TLS, SCRAM, ACLs and two directories for each broker. No node's server.properties changes after configure()."""

    def __init__(self, directory, roles, version, settings=()):
        self.kafka, self.is_kafka_3 = kafka.KafkaProgram(version), version.startswith("3.")
        super().__init__(directory, roles, [*SETTINGS, *settings], self.kafka)
        self.authority = Authority(self.dir / "certificates")
        self.properties = {user: self.dir / f"{user}.properties" for user in USERS}
        # Kafka refuses the SCRAM messages of librdkafka before 2.6.1. Brokers, Java clients and tools use SCRAM.
        self.client_login = {"security.protocol": "SASL_SSL", "ssl.ca.location": self.authority.file, "sasl.mechanism": "PLAIN",
                             "sasl.username": "app", "sasl.password": "app-secret"}

    def configure(self, dynamic_voters=False):
        """Call it when the nodes have their addresses."""
        key = self.authority.issue("node", hosts=",".join({f"IP:{node.host}" for node in self.nodes}))
        trust = f"ssl.truststore.location={self.authority.file}"
        voters = ",".join(f"{n.id}@{n.controller_address}:{weir('storage', 'random-uuid').stdout.strip()}" for n in self.controllers)
        for node in self.nodes:
            listeners = {BROKER: f"CLIENTS://{node.bootstrap}", CONTROLLER: f"CONTROLLER://{node.controller_address}"}
            node.settings += ["listeners=" + ",".join(map(listeners.get, node.roles.split(","))), f"ssl.keystore.location={key}", trust]
            if BROKER in node.roles:
                node.settings += [f"log.dirs={node.data}/a,{node.data}/b", "inter.broker.listener.name=CLIENTS",
                                  f"sasl.enabled.mechanisms={MECHANISM},PLAIN", f"sasl.mechanism.inter.broker.protocol={MECHANISM}",
                                  f"listener.name.clients.{MECHANISM.lower()}.{jaas('admin')}", PLAIN_USERS]
            if CONTROLLER in node.roles:
                node.format_flags = [f"--add-scram={MECHANISM}=[name={user},password={user}-secret]" for user in USERS]
                node.format_flags += ["--initial-controllers", voters] if dynamic_voters else []
            if dynamic_voters:
                node.settings += ["controller.quorum.voters", "controller.quorum.bootstrap.servers=" + ",".join(node.voters.values())]
        for user, path in self.properties.items():
            path.write_text("\n".join([f"bootstrap.servers={self.bootstrap}", "security.protocol=SASL_SSL", "ssl.truststore.type=PEM", trust,
                                       f"sasl.mechanism={MECHANISM}", jaas(user)]))
        return self

    def weir(self, command, *words, user="admin", **options):
        return super().weir(command, "--command-config", self.properties[user], *words, **options)

    def replicas(self):
        """Name of a partition -> its directories on all brokers."""
        found = collections.defaultdict(list)
        for path in (path for node in self.brokers for path in node.data.glob("[ab]/*")):
            if re.fullmatch(r"[\w-]+-\d+", path.name) and path.is_dir() and path.name != METADATA_LOG:
                found[path.name].append(path)
        return found


class Production:
    """Starts the cluster with Kafka, and then its clients."""

    def __init__(self, cluster):
        self.cluster = cluster.start()
        for node in cluster.nodes:
            node.wait_for_output("Kafka Server started")
        cluster.weir("acls", "--add", "--allow-principal", "User:app", "--operation", "All", "--topic", "*", "--group", "*",
                     "--transactional-id", "*")
        cluster.weir("configs", "--alter", "--user", "app", "--add-config", "producer_byte_rate=5000000,consumer_byte_rate=9000000")
        clients.create_topic(cluster, "still", PARTITIONS, replicas=3)
        still = Load(cluster, "still").start()
        still.wait_acked()
        still.end()
        self.java = JavaClients(cluster).start()
        self.librdkafka = Workload(cluster, "segment.bytes" if cluster.is_kafka_3 else "internal.segment.bytes")
        self.wait_healed()
        self.description = self.describe()

    def _troubles(self):
        for node in self.cluster.nodes:
            assert node.alive() or not node.popen, f"node {node.id} has exited"
        done = self.cluster.weir("topics", "--describe", "--under-replicated-partitions", code=None)
        if not done.returncode and not done.stdout:
            done = self.cluster.weir("leader-election", "--election-type", "preferred", "--all-topic-partitions", code=None)
            return done.returncode and done.stdout + done.stderr
        return done.stdout + done.stderr

    def wait_in_sync(self):
        """Waits until all replicas are in sync, and each broker leads and coordinates its share."""
        for node in (node for node in self.cluster.nodes if node.popen):
            node.wait_ready() if node.program is weir_program else node.wait_for_output("Kafka Server started")
        until("all replicas are in sync and the preferred ones lead", lambda: not self._troubles(), state=self._troubles, longest_pause=0.5)

    def wait_healed(self):
        self.wait_in_sync()
        self.wait_progress()
        say("    all is well: " + " ".join(node.program.name for node in self.cluster.nodes))

    def wait_progress(self):
        self.librdkafka.wait_progress([offset + 1 for offset in self.librdkafka.group.committed])
        self.java.wait_progress()

    @contextlib.contextmanager
    def no_transaction_ends(self):
        """Kafka 4.3 and 4.4 skip the marker of a partition that has no leader, as when a whole cluster starts. So the guide says to stop
        the applications with transactions then. The two transactions that are held open stay open."""
        def unfinished():
            self.java.pause()
            return re.findall(r"(?m)^(?!held-).*(?:Ongoing|Prepare).*", self.cluster.weir("transactions", "list").stdout)

        self.librdkafka.writer.on_hold = True
        until("the transactions have ended", lambda: not unfinished(), state=unfinished)
        yield
        self.librdkafka.writer.on_hold = False
        self.java.resume()

    def describe(self):
        """The words of each line, without leaders, ISRs, lags, and what a node could support."""
        text = "".join(self.cluster.weir(line).stdout for line in DESCRIPTIONS)
        text = re.sub(r"Leader: \S+|Isr: .*|Supported.*(?=Finalized)|Epoch: \d+|Feature: .*Level: 0\b.*|synonyms=.*", "", text)
        text = re.sub(r"(?m)^(idle0 +\S+ +\d+ +\d+).*", r"\1", text)
        return {" ".join(sorted(re.findall(r"[^\s,]+", line))) for line in text.splitlines()}

    def audit(self):
        """No record, offset, setting or right has changed. The transactions that were open can still end."""
        now = self.describe()
        assert now == self.description, f"gone: {sorted(self.description - now)}\nnew: {sorted(now - self.description)}"
        assert self.cluster.weir("topics", "--list", user="stranger").stdout.split() == []
        refused = self.cluster.weir("topics", "--create", "--topic", "forbidden", user="stranger", code=1)
        assert "TOPIC_AUTHORIZATION_FAILED" in refused.stdout + refused.stderr, refused.stdout + refused.stderr
        self.librdkafka.audit()
        self.java.end_open_transactions()
        self.java.wait_progress()

    def replace(self, nodes, program):
        """Starts the program in place of these nodes, which have ended."""
        say(f"{program.name} starts on {[node.id for node in nodes]}")
        for node in nodes:
            if program is weir_program and CONTROLLER in node.roles:
                weir("migrate", "take-over", "--config", node.config)
            node.switch_to(program).start(wait=False)

    def wait_replicas_equal(self):
        """All replicas of every partition have the same batches, up to the end of the longest one at the time of the call."""
        def compare(name, reached):
            directories = self.cluster.replicas()[name]
            if len(directories) != 3:
                raise NotWhole(f"{name} has the directories {directories}")
            replicas = [batches for batches in map(read_replica, directories) if batches]
            compacted = name.startswith(COMPACTED) or "-changelog-" in name
            if self.cluster.is_kafka_3 and name.startswith(TRANSACTION_STATE):
                assert all(len(batch.data) > HEADER_BYTES for batch in sum(replicas, [])), f"Kafka 3 may hang at an empty batch of {name}"
            start = 0 if compacted else max(int(min(directory.glob("*.log")).stem) for directory in directories)
            reached.append(max((batches[-1].end for batches in replicas), default=0))
            compare_replicas(directories, start, reached[0], compacted)
            return True

        for name in self.cluster.replicas():
            until(f"the replicas of {name} are equal", lambda reached=[]: compare(name, reached), ignore=(NotWhole, ValueError))

    def _check_metadata_logs_agree(self):
        logs = [{batch.first: batch.data for batch in read_replica(next(node.data.glob(f"**/{METADATA_LOG}")))}
                for node in self.cluster.controllers]
        return all(a[offset] == b[offset] for a, b in itertools.combinations(logs, 2) for offset in a.keys() & b.keys())

    def end_and_check(self, had_power_cuts=False):
        acknowledged = self.java.end_and_check() + self.librdkafka.end_and_check()
        self.wait_replicas_equal()
        until("the controllers have the same batches", self._check_metadata_logs_agree, ignore=NotWhole)
        self.cluster.kill()
        for node in self.cluster.nodes:
            log = ZEROS_AT_END.sub("", node.output(ever=True)) if had_power_cuts else node.output(ever=True)
            complaints = list(filter(KAFKA_COMPLAINTS.search, log.splitlines()))
            assert not complaints, f"node {node.id}: {complaints[:3]}"
        say(f"{acknowledged} records were acknowledged, and each was read once")
