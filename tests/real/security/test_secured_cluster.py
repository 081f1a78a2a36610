"""Three nodes that authenticate each other and their clients: by certificates and passwords, or by Kerberos."""
import re

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import NewTopic

from harness import clients, wire
from harness.certificates import Authority
from harness.cleanup import at_end
from harness.cluster import Cluster
from harness.kdc import REALM, Realm
from harness.node import BROKER, COMBINED, CONTROLLER
from harness.replica_files import NotWhole, compare_replicas, read_replica
from harness.wait import LIMIT, until

TOPIC = "secured"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
KERBEROS = "com.sun.security.auth.module.Krb5LoginModule required"


def secured_cluster(directory, protocol, settings):
    """Clients, brokers and controllers all use that protocol. The nodes aren't started yet."""
    cluster = Cluster(directory, settings=[
        f"listener.security.protocol.map={protocol}:{protocol},CONTROLLER:{protocol}", f"security.inter.broker.protocol={protocol}",
        "min.insync.replicas=2", "group.initial.rebalance.delay.ms=0", *settings])
    for node in cluster.nodes:
        node.settings.append(f"listeners={protocol}://{node.bootstrap},CONTROLLER://{node.controller_address}")
    return cluster


@pytest.fixture
def authority(tmp_path):
    return Authority(tmp_path / "authority")


@pytest.fixture
def cluster(tmp_path, authority):
    """Three nodes that require a certificate and a password. They have several loops, so followers' connections move after their login."""
    cluster = secured_cluster(tmp_path, "SASL_SSL", [
        "num.serving.threads=3",
        "sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
        f'sasl.jaas.config={PLAIN} username="node" password="between nodes" user_node="between nodes" user_alice="secret";',
        f"ssl.truststore.location={authority.file}", "ssl.client.auth=required"])
    for node in cluster.nodes:
        node.settings.append(f"ssl.keystore.location={authority.issue(f'node{node.id}')}")
    yield cluster.start()
    cluster.stop()


@pytest.fixture
def alice(authority):
    """The settings of a client that has both a certificate and a password."""
    keys = str(authority.issue("alice"))
    return {"security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", "sasl.username": "alice", "sasl.password": "secret",
            "ssl.ca.location": str(authority.file), "ssl.certificate.location": keys, "ssl.key.location": keys}


def newest_epoch_led(node):
    return max(map(int, re.findall(r"this node leads the metadata in epoch (\d+)", node.output())), default=0)


@pytest.mark.needs("openssl")
@pytest.mark.tsan
def test_a_cluster_with_tls_and_passwords_survives_its_active_controller(cluster, alice):
    """A client writes and reads a topic with three replicas while the active controller is killed. The killed node joins again."""
    admin = clients.admin(cluster, alice)
    admin.create_topics([NewTopic(TOPIC, 3, 3)], operation_timeout=LIMIT, request_timeout=LIMIT)[TOPIC].result()

    def produce(numbers):
        producer, errors = clients.producer(cluster, {**alice, "enable.idempotence": True}), []
        for number in numbers:
            producer.produce(TOPIC, str(number), on_delivery=lambda error, _: errors.append(error))
        producer.flush(LIMIT)
        assert errors == [None] * len(numbers)

    produce(range(200))
    controller = max(cluster.nodes, key=newest_epoch_led)
    controller.kill()
    produce(range(200, 400))
    consumer = clients.consumer(cluster, {**alice, "auto.offset.reset": "earliest", "enable.partition.eof": False})
    at_end(consumer.close)
    consumer.subscribe([TOPIC])
    assert sorted(int(message.value()) for message in consumer.consume(400, LIMIT)) == list(range(400))
    controller.start()


@pytest.mark.needs("openssl")
def test_a_damaged_replica_is_repaired_over_tls(cluster, alice):
    admin, victim = clients.admin(cluster, alice), cluster.node(1)
    admin.create_topics([NewTopic(TOPIC, 1, 3)], operation_timeout=LIMIT, request_timeout=LIMIT)[TOPIC].result()
    directories, producer = [node.data / f"{TOPIC}-0" for node in cluster.nodes], clients.producer(cluster, alice)
    for _ in range(30):
        producer.produce(TOPIC, bytes(100_000))
    assert producer.flush(LIMIT) == 0

    victim.stop()
    next(iter(read_replica(directories[0]))).path.unlink()
    victim.start()
    victim.wait_for_output("repaired the damage")
    until("all replicas are whole", lambda: compare_replicas(directories, reached=30), ignore=NotWhole)


@pytest.mark.needs("openssl")
def test_a_client_needs_tls_and_a_certificate_and_the_password(cluster, alice):
    """A client without TLS, a certificate or the password gets no response from a broker or a controller."""
    for wrong, reason in (({"sasl.password": "guess"}, "Authentication failed"),
                          ({"ssl.certificate.location": "", "ssl.key.location": ""}, "certificate required")):
        errors = []
        admin = clients.admin(cluster, {**alice, **wrong, "error_cb": errors.append})

        def is_refused():
            with pytest.raises(KafkaException):
                admin.list_topics(timeout=0.2)
            admin.poll(0)
            return reason in str(errors)
        until(f"the client gets the error: {reason}", is_refused, state=lambda: errors[-3:])

    for address in (cluster.node(1).bootstrap, cluster.node(1).controller_address):
        with wire.Connection(address) as connection, pytest.raises(ConnectionError):
            connection.exchange(wire.request(wire.API_VERSIONS, 0, b""))


def controller_and_broker(directory, protocol, settings):
    """A controller and a broker that speak that protocol. Neither is started yet."""
    cluster = Cluster(directory, (CONTROLLER, BROKER), [
        f"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:{protocol}", *settings])
    return cluster.nodes


@pytest.mark.needs("openssl")
@pytest.mark.parametrize("mistake, reason", [
    ("the broker trusts another authority", "This node's ssl.truststore.location must have the authority"),
    ("the broker's certificate is from another authority", "Check this node's certificate"),
    ("the controller's certificate is for another host", "must have the host name"),
])
def test_a_broker_says_why_it_has_no_secure_connection(tmp_path, authority, mistake, reason):
    """The broker's log has the reason, and doesn't advise to look for controllers that are down."""
    other = Authority(tmp_path / "other", "Other authority")
    controller, broker = controller_and_broker(tmp_path, "SSL", ["ssl.client.auth=required", f"ssl.truststore.location={authority.file}"])
    hosts = "DNS:elsewhere.example" if "another host" in mistake else "IP:127.0.0.1"
    controller.settings.append(f"ssl.keystore.location={authority.issue('controller', hosts=hosts)}")
    broker.settings += [f"ssl.keystore.location={(other if 'is from another' in mistake else authority).issue('broker')}",
                        f"ssl.truststore.location={(other if 'trusts another' in mistake else authority).file}"]
    controller.start()
    broker.start(wait=False)
    broker.wait_for_output("this node doesn't serve yet")
    assert f"could not make a secure connection to the controller at {controller.controller_address}" in broker.output()
    assert reason in broker.output()
    assert "More than half" not in broker.output()


@pytest.mark.needs("openssl")
def test_status_names_a_broker_with_a_wrong_certificate(tmp_path, authority):
    """Status doesn't blame the network if the broker is reached, and TLS fails."""
    cluster = Cluster(tmp_path, (COMBINED, BROKER), [f"ssl.truststore.location={authority.file}", "security.inter.broker.protocol=SSL"])
    for node, hosts in zip(cluster.nodes, ("IP:127.0.0.1", "DNS:elsewhere.example")):
        controller = f",CONTROLLER://{node.controller_address}" if node.roles == COMBINED else ""
        node.settings += [f"listeners=SSL://{node.bootstrap}{controller}", "listener.security.protocol.map=SSL:SSL,CONTROLLER:PLAINTEXT",
                          f"ssl.keystore.location={authority.issue(f'node{node.id}', hosts=hosts)}"]
    cluster.start()
    config = tmp_path / "client.properties"
    config.write_text(f"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={authority.file}\n")
    said = until("status has the reason", lambda: re.search(
        "(?s).*is for another host name.*", cluster.node(1).weir("status", "--command-config", config, code=None).stdout))
    assert "check advertised.listeners and the network" not in said[0]


@pytest.mark.needs("krb5kdc", "kinit")
def test_a_broker_finds_krb5_conf_by_kafka_opts(tmp_path):
    """Without the file, the broker's log names the path that it has tried."""
    with Realm(tmp_path / "realm") as realm:
        controller, broker = controller_and_broker(tmp_path, "SASL_PLAINTEXT", [
            "sasl.kerberos.service.name=kafka",
            f'sasl.jaas.config={KERBEROS} useKeyTab=true storeKey=true keyTab="{realm.keytab("kafka/127.0.0.1")}" '
            f'principal="kafka/127.0.0.1@{REALM}";'])
        controller.env = realm.environment
        controller.start()
        environment = {name: value for name, value in realm.environment.items() if name != "KRB5_CONFIG"}

        broker.env = {**environment, "KAFKA_OPTS": f"-Djava.security.krb5.conf={tmp_path}/missing.conf"}
        broker.start(wait=False)
        broker.wait_for_output(f"check {tmp_path}/missing.conf")
        broker.kill()
        broker.env = {**environment, "KAFKA_OPTS": f"-Xmx1g -Djava.security.krb5.conf={realm.environment['KRB5_CONFIG']}"}
        broker.start()


@pytest.mark.needs("krb5kdc", "kinit")
def test_nodes_and_commands_log_in_by_kerberos(tmp_path):
    """GSSAPI is the default mechanism between nodes. Commands use a keytab or the tickets of kinit, and their rights depend on the name
    that Kerberos gives them."""
    with Realm(tmp_path / "realm") as realm:
        cluster = secured_cluster(tmp_path, "SASL_PLAINTEXT", [
            "sasl.kerberos.service.name=kafka", "super.users=User:kafka;User:alice",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            f'sasl.jaas.config={KERBEROS} useKeyTab=true storeKey=true keyTab="{realm.keytab("kafka/127.0.0.1")}" '
            'principal="kafka/127.0.0.1";'])
        for node in cluster.nodes:
            node.env = realm.environment
        cluster.start()

        def weir_as(login, command, **options):
            config = tmp_path / "client.properties"
            config.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\nsasl.kerberos.service.name=kafka\n"
                              f"sasl.jaas.config={KERBEROS} {login};\n")
            done = cluster.weir(command, "--command-config", config, env=realm.environment, **options)
            return done.stdout + done.stderr

        alice, bob = (f'useKeyTab=true keyTab="{realm.keytab(name)}" principal="{name}"' for name in ("alice", "bob"))
        create = f"topics --create --partitions 3 --replication-factor 3 --topic {TOPIC}"
        assert "AUTHORIZATION_FAILED" in weir_as(bob, create, code=1)
        assert "Created" in weir_as(alice, create)
        weir_as(alice, f"produce --topic {TOPIC}", input="hello\n")
        tickets = f'useTicketCache=true ticketCache="{realm.tickets("alice", realm.keytab("alice", "newer"))}"'
        assert weir_as(tickets, f"consume --topic {TOPIC} --from-beginning --max-messages 1").startswith("hello\n")
        cluster.stop()
