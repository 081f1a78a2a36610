"""`weir migrate check` with Kafka clusters that can't move to weir as they are."""
import os
from pathlib import Path

import pytest

from harness import clients, kafka
from harness.cluster import Cluster
from harness.node import COMBINED
from harness.ports import free_port
from harness.process import Process, run
from migration.test_migrate import SMALL
from tools.test_migrate import check_cluster, check_machine

pytestmark = [pytest.mark.kafka, pytest.mark.soak, pytest.mark.no_sanitizer]


def start(node):
    node.start().wait_for_output("Enabling request processing")
    return node


def kafka_node(directory, version, *settings):
    return Cluster(directory, [COMBINED], [*SMALL, *settings], kafka.KafkaProgram(version)).node(1)


def test_zookeeper_and_the_old_message_formats_that_it_allows(tmp_path):
    port = free_port()
    node = kafka_node(tmp_path, "3.9.1")
    Process(tmp_path / "zookeeper", node.program.java("-Dzookeeper.admin.enableServer=false",
                                                      "org.apache.zookeeper.server.ZooKeeperServerMain", port, tmp_path / "zookeeper")).start()
    node.settings += ["process.roles", "controller.listener.names", "controller.quorum.voters", f"listeners=PLAINTEXT://{node.bootstrap}",
                      f"zookeeper.connect=127.0.0.1:{port}", "inter.broker.protocol.version=2.8"]
    node.formatted = True
    start(node)
    for topic, version in ("zero", "0.9.0"), ("one", "0.10.2"):
        clients.create_topic(node, topic, config={"message.format.version": version})
        node.weir(f"produce --topic {topic} --producer-property enable.idempotence=false", input="old\n")
    check_cluster(node, BLOCKER=["runs with ZooKeeper"])
    check_machine(node, BLOCKER=["uses ZooKeeper"])
    for command in "migrate status", "migrate run --exec false":
        assert "ZooKeeper" in node.weir(command, code=1).stderr

    node.settings = []  # as after the move to KRaft
    check_machine(node, BLOCKER=["old format 0: zero-0", "old format 1: one-0"])


def test_an_old_metadata_version_and_the_early_groups_of_kafka_3(tmp_path):
    node = kafka_node(tmp_path, "3.9.1", "group.coordinator.rebalance.protocols=classic,consumer")
    node.format_flags = ["--release-version", "3.3-IV0"]
    check_cluster(start(node), BLOCKER=["metadata.version 4, and weir needs at least 7", "early form of groups"],
                  WARNING=["clients older than 2.1"])


def test_the_metadata_version_of_the_next_kafka(tmp_path):
    node = kafka_node(tmp_path, kafka.VERSION, "unstable.feature.versions.enable=true")
    check_cluster(start(node), BLOCKER=["this weir supports at most"], WARNING=["Kafka is newer than"])


def test_plugins_and_tiered_storage(tmp_path):
    node = kafka_node(tmp_path, kafka.VERSION, "create.topic.policy.class.name=Plugin", "remote.log.storage.system.enable=true",
                      "remote.log.storage.manager.class.name=Plugin", "remote.log.metadata.manager.listener.name=PLAINTEXT",
                      "kafka.metrics.reporters=kafka.metrics.KafkaCSVMetricsReporter", f"kafka.csv.metrics.dir={tmp_path}/csv")
    *java, _ = kafka.java_program(kafka.SERVER, Path(__file__).with_name("Plugin.java"))
    node.program.format = lambda *flags: run(*java, "kafka.tools.StorageTool", "format", *flags)
    node.program.server = lambda config: [*java, node.program.logging, "kafka.Kafka", config]
    clients.create_topic(start(node), "archive", config={"remote.storage.enable": "true"})
    blockers, warnings = ["create.topic.policy.class.name", "remote.log.storage.system.enable"], ["kafka.metrics.reporters has no effect"]
    check_cluster(node, BLOCKER=[*blockers, "would be lost: archive"], WARNING=warnings)
    check_machine(node, BLOCKER=blockers, WARNING=warnings)


@pytest.mark.parametrize("version", ["3.9.1", kafka.VERSION])
def test_flags_of_the_jvm_and_dynamic_settings(tmp_path, version):
    jaas = tmp_path / "jaas.conf"
    jaas.write_text('KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b"; };\n')
    flag = f"-Djava.security.auth.login.config={jaas}"
    node = kafka_node(tmp_path, version, "num.io.threads=3", "plugin.secret=hush", "config.providers=env",
                      "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider")
    jmx = [f"-Dcom.sun.management.jmxremote.{option}" for option in ("port=0", "host=127.0.0.1", "authenticate=false", "ssl=false")]
    node.program.server = lambda config: node.program.java(flag, *jmx, "kafka.Kafka", config, "--override", "num.partitions=2")
    clients.create_topic(start(node), "lonely")
    check_cluster(node, WARNING=["lonely", "plugin.secret", "broker.heartbeat.interval.ms is 200"], NOTE=["num.io.threads"])
    check_machine(node, BLOCKER=["JAAS file"])
    assert "hush" not in check_machine(node, env={**os.environ, "KAFKA_OPTS": flag},
                                       WARNING=["JAAS file", "--override", "jmxremote.port"])

    node.weir("configs --alter --entity-type brokers --entity-name 1", "--add-config",
              "listener.name.plaintext.ssl.keystore.type=BCFKS,listener.name.plaintext.ssl.key.password=${env:HOME},"
              "listener.name.plaintext.ssl.keystore.location=${env:HOME},"
              "listener.security.protocol.map=[CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT]")
    check_cluster(node, BLOCKER=["ssl.keystore.type", "refers to a config provider", "only from server.properties"],
                  UNCHECKED=["dynamic passwords"])
