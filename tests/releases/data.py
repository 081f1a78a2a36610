#!/usr/bin/python3
"""Writes VERSION.tar.xz: small data directories of the present version, and what clients see in them. Run it once for each release.

The node of the directory `stopped` was shut down, and that of `killed` was killed. That of `secured` got --secure when it had data.
services.py writes the directory `services`."""
import json
import shutil
import sys
import tarfile
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from confluent_kafka import TopicPartition

from clients import toolchain
from clients.program import ClientProgram
from harness import clients
from harness.node import Node, weir
from harness.ports import free_port
from harness.wait import LIMIT, until
from real import messages
from releases import services

HERE = Path(__file__).parent
ENDINGS = ["stopped", "killed"]
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
SESSION_MS = 300_000
CENTURY_MS = 100 * 365 * 86_400_000
CONFIGS = ["--user billing --add-config SCRAM-SHA-512=[password=secret]", "--user billing --add-config producer_byte_rate=1000000",
           "--user audit --add-config SCRAM-SHA-256=[password=secret]", "--user former --add-config SCRAM-SHA-256=[password=secret]",
           "--user former --delete-config SCRAM-SHA-256", "--client-defaults --add-config request_percentage=10000",
           "--ip 192.0.2.1 --add-config connection_creation_rate=10", "--broker-defaults --add-config max.connections.per.ip=1000",
           "--broker 1 --add-config log.cleaner.threads=2", "--group billing --add-config consumer.heartbeat.interval.ms=6000",
           "--broker-defaults --add-config client.rack.ranges=192.0.2.0/24=zone-a", "--topic payments --add-config deletion.protection.enable=true",
           "--group workers --add-config share.auto.offset.reset=earliest", "--client-metrics producers --add-config interval.ms=60000"]
ACLS = ["--add --allow-principal User:billing --consumer --topic orders --group billing",
        "--add --deny-principal User:audit --deny-host 192.0.2.1 --operation Read --topic pay --resource-pattern-type prefixed",
        "--add --allow-principal User:former --operation Read --topic former", "--remove --force --topic former",
        "--add --allow-principal User:audit --allow-host 192.0.2.0/24 --operation Describe --topic orders",
        "--add --allow-principal User:alice --operation All --topic owned --group counter"]
# Groups that have a member, which was killed: name -> its topic and settings.
MEMBERS = {"classic": ["prices", "group.instance.id=one", f"session.timeout.ms={SESSION_MS}"],
           "modern": ["^pri.*", "group.protocol=consumer"]}
# Nothing expires, however old the archive is.
SETTINGS = ["log.retention.ms=-1", "offsets.retention.minutes=100000000", "offsets.topic.num.partitions=2",
            "transaction.state.log.num.partitions=2", "group.initial.rebalance.delay.ms=0", "super.users=User:ANONYMOUS",
            f"group.consumer.session.timeout.ms={SESSION_MS}", f"group.consumer.max.session.timeout.ms={SESSION_MS}",
            f"group.streams.session.timeout.ms={SESSION_MS}", f"group.streams.max.session.timeout.ms={SESSION_MS}",
            "group.streams.initial.rebalance.delay.ms=0", "share.coordinator.state.topic.num.partitions=2",
            "delegation.token.secret.key=secret", f"delegation.token.expiry.time.ms={CENTURY_MS}",
            f"delegation.token.max.lifetime.ms={CENTURY_MS}", f"deleted.topic.retention.ms={CENTURY_MS}", "sasl.enabled.mechanisms=PLAIN",
            "listener.name.sasl_plaintext.plain.sasl.jaas.config="
            'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="alice";',
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"]
# These give a small directory snapshots, several segments and compacted ones.
WHILE_WRITING = ["metadata.log.max.record.bytes.between.snapshots=1024", "log.cleaner.backoff.ms=100", "log.segment.delete.delay.ms=0"]


class NodeWithLogin(Node):
    """Also has a listener at which the user alice logs in, because tokens and owners need a login."""

    def __init__(self, directory, settings):
        super().__init__(directory, settings)
        self.login_address = f"{self.host}:{free_port()}"
        self.flags = ["--set", f"listeners=PLAINTEXT://{self.bootstrap},SASL_PLAINTEXT://{self.login_address},CONTROLLER://{self.host}:0",
                      "--set", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"]

    def call_as_alice(self, api, version, **values):
        with messages.Client(self.login_address, "alice") as client:
            response = client.call(api, version, **values)
        assert not messages.errors(response), response
        return response


def records_of(node, topic, partition):
    """The committed records, each as [offset, timestamp, key, value, headers]."""
    consumer, found = clients.consumer(node, {"isolation.level": "read_committed"}), []
    consumer.assign([TopicPartition(topic, partition, -2)])
    while not (message := consumer.poll(LIMIT)).error():
        texts = [part and part.decode() for part in (message.key(), message.value())]
        found.append([message.offset(), message.timestamp()[1], *texts, [[k, v.decode()] for k, v in message.headers() or []]])
    consumer.close()
    return found


def observe(node):
    """What clients see of a node. The outputs of the commands have Kafka's format, so they stay the same from version to version.
    An older release's archive lacks what that release didn't have."""
    topics = {name: topic for name, topic in clients.topics(node).items() if not name.startswith("__")}
    seen = {f"{name}-{index}": records_of(node, name, index) for name, topic in topics.items() for index in topic.partitions}
    for command in ("topics --describe --exclude-internal", "acls --list", "cluster cluster-id", "consumer-groups --list",
                    "configs --describe --broker-defaults", "configs --describe --group billing",
                    *(f"configs --describe --entity-type {kind}" for kind in ("users", "clients", "ips", "brokers", "client-metrics")),
                    "share-groups --describe --all-groups", "streams-groups --describe --members --all-groups",
                    *(f"consumer-groups --describe --members --group {name}" for name in MEMBERS)):
        seen[command] = sorted(node.weir(command).stdout.splitlines())
    group = clients.consumer(node, {"group.id": "billing"})
    seen["offsets"] = [place.offset for place in group.committed([TopicPartition("orders", i) for i in range(2)], LIMIT)]
    group.close()
    seen["deleted topics"] = [topic["topic"] for topic in node.json("topics list-deleted")]
    tokens = node.call_as_alice("DescribeDelegationToken", 3, Owners=None)["Tokens"]
    seen["tokens"] = [[token["TokenId"], token["Hmac"].hex(), token["ExpiryTimestamp"]] for token in tokens]
    seen["owned by alice"] = sorted(json.loads(line)["name"] for line in node.weir("accounts --user alice --json").stdout.splitlines())
    return seen


def write_in_transactions(node, outcomes):
    """Each transaction has its outcome as a record, and an offset. An outcome other than `aborted` or `open` is committed."""
    group = clients.consumer(node, {"group.id": "payer"})
    producer = clients.producer(node, {"transactional.id": "payer"})
    producer.init_transactions(LIMIT)
    for outcome in outcomes:
        producer.begin_transaction()
        producer.produce("payments", outcome, partition=0)
        producer.send_offsets_to_transaction([TopicPartition("orders", 0, len(outcome))], group.consumer_group_metadata(), LIMIT)
        producer.flush(LIMIT)
        if outcome != "open":
            (producer.abort_transaction if outcome == "aborted" else producer.commit_transaction)(LIMIT)
    group.close()


def fill_groups(node):
    for name in "billing", "deleted":
        node.weir("consume", "--topic", "orders", "--group", name, "--from-beginning", "--max-messages", 35)
    node.weir("consumer-groups --delete --group deleted")
    for name, words in MEMBERS.items():
        member = ClientProgram(node.dir / name, [*toolchain.pypi_python("member_confluent.py"), node.bootstrap, name, *words]).start()
        member.wait_for_output("assigned 0")
        member.kill()


def fill_as_alice(node):
    node.call_as_alice("CreateDelegationToken", 3, OwnerPrincipalType=None, OwnerPrincipalName=None, MaxLifetimeMs=-1)
    node.call_as_alice("CreateTopics", 7, Topics=[dict(Name="owned", NumPartitions=1, ReplicationFactor=1)])
    node.call_as_alice("StreamsGroupHeartbeat", 0, GroupId="counter", MemberId="m", ProcessId="p", RebalanceTimeoutMs=SESSION_MS,
                       Topology=dict(Subtopologies=[dict(SubtopologyId="0", SourceTopics=["owned"])]),
                       ActiveTasks=[], StandbyTasks=[], WarmupTasks=[])


def delete_topics(node):
    """Each topic has its name as a record, and a group of that name has read the record."""
    for topic in "purged", "undeleted", "regretted":
        clients.create_topic(node, topic)
        node.weir(f"produce --topic {topic}", input=f"{topic}\n")
        node.weir(f"consume --topic {topic} --group {topic} --from-beginning --max-messages 1")
        node.weir("topics delete", topic)
    node.weir("topics purge purged --yes")
    node.weir("topics undelete undeleted")


def fill(node):
    delete_topics(node)
    clients.create_topic(node, "orders", 2, config={"index.interval.bytes": "64", "segment.ms": "1"})
    clients.create_topic(node, "prices", config={"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
    clients.create_topic(node, "payments")
    for codec in CODECS:
        producer = clients.producer(node, {"compression.type": codec, "enable.idempotence": True})
        for number in range(8):
            producer.produce("orders", f"{codec} " * 20, f"order {number}", number % 2, headers={"codec": codec})
        producer.produce("prices", codec, "tea")
        producer.flush(LIMIT)
    until("prices is compacted", lambda: len(records_of(node, "prices", 0)) == 2, state=lambda: (records_of(node, "prices", 0), node.tail()))
    deletion = node.dir / "deletion.json"
    deletion.write_text(json.dumps({"version": 1, "partitions": [{"topic": "orders", "partition": 1, "offset": 5}]}))
    node.weir("delete-records", "--offset-json-file", deletion)
    write_in_transactions(node, ["committed", "aborted", "committed"])
    fill_groups(node)
    for words in ACLS:
        node.weir(f"acls {words}")
    for words in CONFIGS:
        node.weir(f"configs --alter {words}")
    for outcome in "", "--reject", "--release":
        node.weir(f"share-consume --topic orders --group workers --max-messages 3 {outcome}")
    fill_as_alice(node)


def main(directory):
    node = NodeWithLogin(directory / "node", SETTINGS + WHILE_WRITING).start()
    fill(node)
    node.stop()
    node.settings = SETTINGS
    content = directory / "content"
    content.mkdir()
    for ending in ENDINGS:
        write_in_transactions(node.start(), [f"before the node was {ending}", "open"])
        (content / f"{ending}.json").write_text(json.dumps(observe(node)))
        node.kill() if ending == "killed" else node.stop()
        shutil.copytree(node.data, content / ending)
    secured = Node(directory / "secured").start()
    secured.stop()
    secured.flags = ["--secure"]
    secured.start().stop()
    shutil.copytree(secured.data, content / "secured")
    services.write(directory / "services", content / "services")
    with tarfile.open(HERE / f"{weir('--version').stdout.split()[1]}.tar.xz", "w:xz") as archive:
        archive.add(content, ".")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        main(Path(scratch))
