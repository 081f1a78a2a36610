"""The files that users of Kafka already have: stores that keytool made, and JAAS files."""
import os

import pytest

from harness import ROOT
from harness.node import Node, weir

pytestmark = [pytest.mark.basic, pytest.mark.asan]

STORES = ROOT / "tests/harness/stores"
JAAS = """// Who may log in
KafkaServer {
    org.apache.kafka.common.security.plain.PlainLoginModule required
    username="node" password="node-secret"
    user_node="node-secret"
    /* user_bob="bob-secret" */
    user_alice="alice-secret";
};
KafkaClient { org.apache.kafka.common.security.plain.PlainLoginModule required username="${user}" password="${user}-secret"; };
"""


def node_with(tmp_path, protocol, *settings):
    node = Node(tmp_path / "node", settings)
    node.settings += [f"listeners={protocol}://{node.bootstrap},CONTROLLER://127.0.0.1:0", f"inter.broker.listener.name={protocol}",
                      f"listener.security.protocol.map={protocol}:{protocol},CONTROLLER:PLAINTEXT"]
    return node


def client_file(tmp_path, *lines):
    (tmp_path / "client.properties").write_text("\n".join(lines))
    return ["--command-config", tmp_path / "client.properties"]


def check_serves(node, client, **options):
    node.weir("topics --create --topic t", *client, **options)
    node.weir("produce --topic t", *client, input="a record\n", **options)
    assert node.weir("consume --topic t --partition 0 --offset 0 --max-messages 1", *client, **options).stdout == "a record\n"


def test_the_node_and_its_tools_read_the_stores_of_keytool(tmp_path):
    """Both sides prove who they are with JKS and PKCS#12 files. Neither the case of a store's type matters, nor which of the two it names."""
    keys = [f"ssl.keystore.location={STORES}/server.jks", "ssl.keystore.password=store-secret", "ssl.key.password=key-secret",
            "ssl.keystore.type=jks", "ssl.client.auth=required"]
    node = node_with(tmp_path, "SSL", *keys, f"ssl.truststore.location={STORES}/trust.p12", "ssl.truststore.password=store-secret",
                     "listener.name.ssl.ssl.truststore.type=pkcs12").start()
    check_serves(node, client_file(tmp_path, "security.protocol=SSL", *keys, f"ssl.truststore.location={STORES}/trust.jks"))


@pytest.fixture
def jaas_node(tmp_path):
    (tmp_path / "jaas.conf").write_text(JAAS)
    node = node_with(tmp_path, "SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN")
    node.env = {"KAFKA_OPTS": f"-Xmx1g -Djava.security.auth.login.config={tmp_path}/jaas.conf"}
    return node


def test_the_node_and_its_tools_read_the_jaas_file_of_kafka_opts(tmp_path, jaas_node):
    """The node lets in the users of KafkaServer and no others. Commands and console clients log in as KafkaClient says."""
    def as_user(name):
        return {**os.environ, "KAFKA_OPTS": f"{jaas_node.env['KAFKA_OPTS']} -Duser={name}"}

    client = client_file(tmp_path, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN")
    check_serves(jaas_node.start(), client, env=as_user("alice"))
    assert "password" in jaas_node.weir("topics --list", *client, env=as_user("bob"), code=1).stderr


def test_check_reads_the_jaas_file_as_the_start_does(tmp_path, jaas_node):
    """--check passes with the file, and fails with the line of a mistake or with the name of a missing file."""
    def check(code):
        return weir(*jaas_node.prepare()[1:], "--check", env={**os.environ, **jaas_node.env}, code=code).stderr

    check(0)
    (tmp_path / "jaas.conf").write_text(JAAS.replace('"alice-secret";', '"alice-secret"'))
    assert "jaas.conf:8: the semicolon at the end of a login module is missing" in check(78)
    (tmp_path / "jaas.conf").unlink()
    assert "jaas.conf, which KAFKA_OPTS names, can't be read" in check(78)
