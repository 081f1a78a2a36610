"""A secured cluster with all features on, in which one tenant after the other comes, works and leaves."""
import json
import shutil

from confluent_kafka import TopicPartition
from confluent_kafka.admin import NewTopic

from bucket.buckets import MinioBucket
from harness import clients
from harness.node import Brokers, Node
from harness.ports import free_port
from harness.wait import LIMIT, until
from real.monitored import http_get, serve_metrics
from schemas.rest import Rest
from sql.rest import Caller, Server

SHARED, PARTITIONS, RECORDS = "shared", 3, 60
SEGMENT_BYTES = 1 << 20
MINUTE = 60_000

# What takes hours or days by default happens within a minute or two, and what has a limit reaches that limit as soon.
SHORT_EXPIRIES = [
    "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=5000", f"transactional.id.expiration.ms={MINUTE}",
    f"producer.id.expiration.ms={MINUTE}", f"log.retention.ms={MINUTE}", f"log.roll.ms={MINUTE}", "log.retention.check.interval.ms=5000",
    "log.segment.delete.delay.ms=1000", "log.cleaner.backoff.ms=5000", f"log.cleaner.delete.retention.ms={MINUTE}",
    "log.cleaner.min.cleanable.ratio=0.1", f"log.scrub.interval.ms={MINUTE}", f"metadata.log.max.snapshot.interval.ms={MINUTE}",
    f"metadata.log.segment.ms={MINUTE}", f"metadata.max.retention.ms={MINUTE}", "backup.interval.ms=10000",
    f"backup.retention.ms={MINUTE}", f"bucket.grace.ms={MINUTE}", "remote.log.manager.task.interval.ms=2000",
    f"bucket.cache.bytes={8 << 20}", "events.max.bytes=65536", "balancer.interval.ms=5000", f"balancer.window.ms={MINUTE}",
    f"deleted.topic.retention.ms={MINUTE}"]
# `weir cost` counts each user's bytes for up to two days, or until client.rack.ranges changes. So every so many tenants change that setting.
TENANTS_IN_A_DAY = 15
SETTINGS = [*SHORT_EXPIRIES, "quorum.election.ms=1000", "group.initial.rebalance.delay.ms=0", "metrics.partitions=true",
            *(f"{topic}.num.partitions={PARTITIONS}" for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic"))]
KINDS_OF_TOPIC = [{}, {"cleanup.policy": "compact"}, {"remote.storage.enable": "true"}]


class SecuredCluster(Brokers):
    """Three nodes with TLS, logins, ACLs, the registry, the backup, tiered storage and the balancer, and one SQL server."""

    def __init__(self, directory):
        self.bucket = MinioBucket(directory / "bucket")
        machines = ",".join(f"127.0.0.1:{free_port()}" for _ in range(3))
        self.nodes = [Node(directory / str(i), [*SETTINGS, *self.bucket.settings, f"num.serving.threads={loops}"],
                           ["--secure", "--cluster", machines, "--node-id", i]) for i, loops in ((1, 2), (2, 16), (3, 16))]
        first = self.nodes[0]
        for node in self.nodes:
            serve_metrics(node.with_registry("https"))
            if node is not first:
                node.data.mkdir(parents=True)
                shutil.copy(first.data / "authority.pem", node.data)
            node.start(wait=False)
            first.wait_for_output("waits for")
        for node in self.nodes:
            node.wait_ready()
        self.bootstrap, self.authority = ",".join(node.bootstrap for node in self.nodes), str(first.data / "ca.pem")
        self.admin_file = first.data / "client.properties"
        lines = (first.data / "librdkafka.properties").read_text().splitlines()
        self.client_login = dict(line.split("=", 1) for line in lines if not line.startswith("#")) | {"ssl.ca.location": self.authority}
        self.command("features upgrade --feature weir.version=2 --yes")
        clients.create_topic(self, SHARED, PARTITIONS, 3, {"remote.storage.enable": "true", "segment.bytes": str(SEGMENT_BYTES),
                                                           "local.retention.ms": "10000"})
        self.sql_server = Server(directory / "sql", self, "-c", self.admin_file)
        # The SQL catalog keeps all statements (docs/limitations.md). With the default segment.ms they lie in one segment.
        self.command("sql", "CREATE TYPE first_entry AS INT")
        self.command(f"configs --alter --topic _weir-sql-default_-catalog --add-config segment.ms={7 * 24 * 60 * MINUTE}")

    def command(self, line, *words, **options):
        return self.weir(line, *words, "-c", self.admin_file, **options)

    def stop(self):
        for process in self.sql_server, *self.nodes:
            process.stop()


class Tenant:
    """A user with a name that is never used again, as are the names of its topics, groups, transactional ids, schemas and queries."""

    def __init__(self, cluster, number):
        self.cluster, self.number, self.name = cluster, number, f"tenant{number:06}"
        self.node = cluster.nodes[number % len(cluster.nodes)]
        self.client_login = cluster.client_login | {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": self.name, "sasl.password": self.name,
                                                    "client.id": self.name}
        self.bootstrap = cluster.bootstrap
        self.rights = ["--allow-principal", f"User:{self.name}", "--resource-pattern-type", "prefixed", "--topic", self.name,
                       "--topic", SHARED, "--group", self.name, "--transactional-id", self.name]

    def live(self):
        self._arrive()
        self._write()
        self._read()
        self._work_through_a_queue()
        if self.number % 4 == 0:  # a query costs more CPU time than all other steps together
            self._query()
        self._look_at_the_cluster()
        self._leave()
        if self.number % TENANTS_IN_A_DAY == 0:
            self.cluster.command(f"configs --alter --broker-defaults --add-config client.rack.ranges=192.0.2.1=zone-{self.number}")

    def _arrive(self):
        self.cluster.command(f"configs --alter --user {self.name} --add-config producer_byte_rate=100000000")
        self.cluster.command("acls --add", *self.rights)
        self.cluster.command(f"configs --alter --user {self.name} --add-config SCRAM-SHA-512=[password={self.name}]")
        for node in self.cluster.nodes:  # a broker that knows the password also knows the earlier changes
            registry = Rest(node, self.name, self.name, self.cluster.authority)
            until(f"{node.bootstrap} accepts the password", lambda: registry.get("/subjects") == [])
        self.registry = Rest(self.node, self.name, self.name, self.cluster.authority)
        schema = {"type": "record", "name": self.name, "fields": [{"name": "n", "type": "int"}]}
        assert self.registry.register(f"{self.name}-schema", json.dumps(schema)) > 0

    def _write(self):
        """The transaction begins right after its topic was created, as in the tests of applications."""
        admin, producer = clients.admin(self), clients.producer(self, {"transactional.id": self.name})
        producer.init_transactions(LIMIT)
        config = {"retention.ms": "-1", **KINDS_OF_TOPIC[self.number // len(self.cluster.nodes) % len(KINDS_OF_TOPIC)]}
        admin.create_topics([NewTopic(self.name, PARTITIONS, 3, config=config)])[self.name].result()
        for end in producer.abort_transaction, producer.commit_transaction:
            producer.begin_transaction()
            for n in range(RECORDS):
                producer.produce(SHARED, bytes(500), partition=n % PARTITIONS)
                producer.produce(self.name, json.dumps({"n": n}), str(n), n % PARTITIONS)
            assert producer.flush(LIMIT) == 0
            end(LIMIT)

    def _read(self):
        """The group commits offsets in the shared topic too, so the group outlives the tenant's topic, and has to expire."""
        consumer, values = clients.consumer(self, {"group.id": self.name, "auto.offset.reset": "earliest"}), []
        consumer.subscribe([self.name])

        def has_all_records():
            values.extend(json.loads(record.value())["n"] for record in consumer.consume(RECORDS, 0.1) if not record.error())
            return len(values) >= RECORDS
        until("the consumer has all records", has_all_records, state=lambda: values)
        assert sorted(values) == list(range(RECORDS))
        consumer.commit(offsets=[TopicPartition(topic, 0, 1) for topic in (self.name, SHARED)], asynchronous=False)
        consumer.close()

    def _work_through_a_queue(self):
        """Share groups and their settings don't expire, so the tenant deletes them."""
        group = f"{self.name}-queue"
        self.cluster.command(f"configs --alter --group {group} --add-config share.auto.offset.reset=earliest")
        self.cluster.command(f"share-consume --topic {self.name} --group {group} --max-messages 5")
        self.cluster.command(f"share-groups --delete --group {group}")
        self.cluster.command(f"configs --alter --group {group} --delete-config share.auto.offset.reset")

    def _query(self):
        caller, name = Caller(self.cluster.sql_server, "--basic", "--user", f"{self.name}:{self.name}"), self.name
        caller.ksql(f"CREATE STREAM {name} (n INT) WITH (kafka_topic='{name}', value_format='JSON');"
                    f"CREATE TABLE {name}_count WITH (kafka_topic='{name}-count') AS SELECT n % 2 AS odd, COUNT(*) AS n FROM {name} GROUP BY n % 2;")
        until("the query has counted all records", lambda: caller.rows(f"SELECT n FROM {name}_count;") == [[RECORDS // 2]] * 2, longest_pause=0.5)
        caller.ksql(f"DROP TABLE {name}_count DELETE TOPIC; DROP STREAM {name};")

    def _look_at_the_cluster(self):
        http_get(self.node.metrics_port, "/metrics")
        self.cluster.command(("status", "events", "topics --describe")[self.number // 3 % 3], code=None)

    def _leave(self):
        assert self.registry.delete(f"/subjects/{self.name}-schema") == [1]
        assert self.registry.delete(f"/subjects/{self.name}-schema?permanent=true") == [1]
        self.cluster.command(f"topics --delete --topic {self.name}")
        self.cluster.command("acls --remove --force", *self.rights)
        for setting in "producer_byte_rate", "SCRAM-SHA-512":
            self.cluster.command(f"configs --alter --user {self.name} --delete-config {setting}")
