"""Compose files that were written for the images of Apache Kafka and Bitnami, and our own. The variables are those of their examples."""
import re
import shutil

import pytest
import yaml

from deploy import containers
from harness import ROOT
from harness.certificates import Authority
from harness.node import weir
from harness.process import run
from schemas.connections import Client

pytestmark = [pytest.mark.root, pytest.mark.no_sanitizer]

STORES = ROOT / "tests/harness/stores"
COMPOSE = ROOT / "compose.yaml"
TRUST = [f"ssl.truststore.location={STORES}/trust.jks"]
KEY = [f"ssl.keystore.location={STORES}/server.p12", "ssl.keystore.password=store-secret"]


def variables(text, **more):
    return dict(word.split("=", 1) for word in text.split()) | more


APACHE = variables("""CLUSTER_ID=4L6g3nShT-eMCtK--X86sw KAFKA_NODE_ID=1 KAFKA_PROCESS_ROLES=broker,controller
    KAFKA_CONTROLLER_QUORUM_VOTERS=1@broker:29093 KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER KAFKA_LOG_DIRS=/tmp/kraft-combined-logs
    KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1 KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0 KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1
    KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=1 KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR=1
    KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR=1""")
APACHE_SSL = APACHE | variables("""KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SSL:SSL,CONTROLLER:PLAINTEXT,SSL-INTERNAL:SSL
    KAFKA_INTER_BROKER_LISTENER_NAME=SSL-INTERNAL KAFKA_SECURITY_PROTOCOL=SSL KAFKA_SSL_CLIENT_AUTH=required
    KAFKA_SSL_KEYSTORE_FILENAME=server.jks KAFKA_SSL_KEYSTORE_CREDENTIALS=store_creds KAFKA_SSL_KEY_CREDENTIALS=key_creds
    KAFKA_SSL_TRUSTSTORE_FILENAME=trust.jks KAFKA_SSL_TRUSTSTORE_CREDENTIALS=store_creds KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=""")
APACHE_SASL = APACHE | variables("""
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_PLAINTEXT_HOST:SASL_PLAINTEXT
    KAFKA_LISTENERS=CONTROLLER://:29093,SASL_PLAINTEXT_HOST://:9094,SASL_PLAINTEXT://:19094
    KAFKA_ADVERTISED_LISTENERS=SASL_PLAINTEXT_HOST://localhost:9094,SASL_PLAINTEXT://broker:19094
    KAFKA_INTER_BROKER_LISTENER_NAME=SASL_PLAINTEXT KAFKA_SASL_ENABLED_MECHANISMS=PLAIN KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
    KAFKA_OPTS=-Djava.security.auth.login.config=/etc/kafka/secrets/broker_jaas.conf""")

BITNAMI = variables("""KAFKA_CFG_NODE_ID=0 KAFKA_CFG_PROCESS_ROLES=controller,broker KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9093
    KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:9092
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
    KAFKA_CFG_INTER_BROKER_LISTENER_NAME=PLAINTEXT""")
BITNAMI_SASL_SSL = BITNAMI | variables("""KAFKA_CFG_LISTENERS=SASL_SSL://:9092,CONTROLLER://:9093
    KAFKA_CFG_ADVERTISED_LISTENERS=SASL_SSL://localhost:9092 KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_SSL
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
    KAFKA_CLIENT_USERS=alice,bob KAFKA_CLIENT_PASSWORDS=alice-secret,b"o\\b]
    KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN KAFKA_CONTROLLER_USER=controller KAFKA_CONTROLLER_PASSWORD=controller-secret
    KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN KAFKA_INTER_BROKER_USER=broker KAFKA_INTER_BROKER_PASSWORD=broker-secret
    KAFKA_TLS_TYPE=JKS KAFKA_CERTIFICATE_PASSWORD_FILE=/etc/kafka/secrets/store_creds""")


@pytest.fixture(scope="module", params=["imitated", pytest.param("image", marks=pytest.mark.soak)])
def image(request, tmp_path_factory):
    return (containers.unpack_image if request.param == "image" else containers.imitate_image)(tmp_path_factory.mktemp("image"))


@pytest.fixture
def engine(image, tmp_path):
    return containers.Engine(tmp_path, image)


@pytest.fixture
def secrets(tmp_path):
    """The volume /etc/kafka/secrets."""
    directory = shutil.copytree(STORES, tmp_path / "secrets")
    (directory / "store_creds").write_text("store-secret\n")
    (directory / "key_creds").write_text("key-secret\n")
    (directory / "broker_jaas.conf").write_text("""// The users
        KafkaServer {
            org.apache.kafka.common.security.plain.PlainLoginModule required
            username="admin" password="admin-secret" user_admin="admin-secret" user_alice="alice-secret";
        };""")
    return {"/etc/kafka/secrets": directory}


@pytest.fixture
def client(tmp_path):
    """client(port, settings…) returns the flags of a client on the host."""
    def flags(port, *settings):
        (tmp_path / "client.properties").write_text("\n".join(settings))
        return ["--bootstrap-server", f"localhost:{port}", "--command-config", tmp_path / "client.properties"]
    return flags


def login(protocol, mechanism, user, password):
    quoted = password.replace("\\", "\\\\\\\\")  # once for JAAS and once for the properties
    return [f"security.protocol={protocol}", f"sasl.mechanism={mechanism}",
            f"sasl.jaas.config={mechanism[:5].title()}LoginModule required username='{user}' password='{quoted}';"]


def check_serves(flags, replicas=1):
    """The record has to reach every replica."""
    weir("topics", *flags, "--create", "--topic", "t", "--replication-factor", replicas, "--config", f"min.insync.replicas={replicas}")
    weir("produce", *flags, "--topic", "t", input="a record\n")
    assert weir("consume", *flags, "--topic", "t", "--partition", 0, "--offset", 0, "--max-messages", 1).stdout == "a record\n"


def is_let_in(flags):
    return weir("topics", *flags, "--list", code=None).returncode == 0


def test_apaches_cluster_with_ssl_starts(engine, secrets, client):
    """The stores and their passwords come from *_FILENAME and *_CREDENTIALS. Brokers replicate although their certificates don't have
    their names, because an empty variable turns that check off. A client without a certificate stays outside."""
    nodes = engine.up({f"kafka-{i}": APACHE_SSL | variables(f"""KAFKA_NODE_ID={i}
        KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka-1:29092,2@kafka-2:29092,3@kafka-3:29092
        KAFKA_LISTENERS=SSL-INTERNAL://:19093,CONTROLLER://kafka-{i}:29092,SSL://:9093
        KAFKA_ADVERTISED_LISTENERS=SSL-INTERNAL://kafka-{i}:19093,SSL://localhost:{i + 1}9093""") for i in (1, 2, 3)}, volumes=secrets)
    for i, node in enumerate(nodes, 2):
        engine.publish(i * 10000 + 9093, node, 9093)
    check_serves(client(29093, "security.protocol=SSL", *TRUST, *KEY), replicas=3)
    assert not is_let_in(client(29093, "security.protocol=SSL", *TRUST))
    assert not re.search("store-secret|key-secret", nodes[0].output())


def test_apaches_node_with_sasl_starts(engine, secrets, client):
    """The users come from the JAAS file that KAFKA_OPTS names."""
    [node] = engine.up({"broker": APACHE_SASL}, volumes=secrets)
    engine.publish(9094, node, 9094)
    check_serves(client(9094, *login("SASL_PLAINTEXT", "PLAIN", "alice", "alice-secret")))
    assert not is_let_in(client(9094, *login("SASL_PLAINTEXT", "PLAIN", "alice", "admin-secret")))
    assert "KAFKA_OPTS" not in node.output()


def test_bitnamis_node_keeps_its_records_in_bitnamis_volume(engine, tmp_path):
    """It runs as Bitnami's user, and one replica is enough for the offsets of groups, as in Bitnami's image. A listener without a host is
    advertised with the container's name."""
    volume = tmp_path / "volume"
    volume.mkdir()
    shutil.chown(volume, 1001)
    [node] = engine.up({"kafka": BITNAMI}, volumes={"/bitnami": volume}, user="1001:0")
    run(*node.inside("weir", "produce", "--topic", "t"), input="a record\n")
    assert "offsets.topic.replication.factor=1" in node.settings()
    assert "kafka:9092" in run(*node.inside("weir", "api-versions")).stdout
    assert (volume / "kafka/data/t-0").is_dir()


@pytest.mark.soak
def test_bitnamis_node_whose_bootstrap_server_is_on_loopback_starts(engine):
    engine.up({"kafka": BITNAMI | variables("KAFKA_CFG_CONTROLLER_QUORUM_VOTERS= KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=localhost:9093")})


def test_bitnamis_node_with_sasl_ssl_starts(engine, secrets, client):
    """The users of the variables can log in with PLAIN and SCRAM, also after a restart. Bitnami's default user doesn't exist."""
    certificates = "/opt/bitnami/kafka/config/certs"
    [node] = engine.up({"kafka": BITNAMI_SASL_SSL}, volumes=secrets | {f"{certificates}/kafka.keystore.jks": STORES / "several.jks",
                                                                       f"{certificates}/kafka.truststore.jks": STORES / "trust.jks"})
    engine.publish(9092, node, 9092)
    node.stop()
    node.start().wait_for_output(containers.READY)
    check_serves(client(9092, *TRUST, *login("SASL_SSL", "SCRAM-SHA-512", "alice", "alice-secret")))
    for mechanism in ("PLAIN", "SCRAM-SHA-256"):
        assert is_let_in(client(9092, *TRUST, *login("SASL_SSL", mechanism, "bob", 'b"o\\b]')))
    assert not is_let_in(client(9092, *TRUST, *login("SASL_SSL", "PLAIN", "user", "bitnami")))
    assert "-secret" not in node.output(ever=True)


def test_bitnamis_ssl_listener_asks_for_a_certificate_by_default(engine, client, tmp_path):
    """The files are in PEM here."""
    authority, certificates = Authority(tmp_path / "authority"), tmp_path / "certs"
    own = authority.issue("kafka")
    certificates.mkdir()
    for source, name in (("kafka.crt", "keystore.pem"), ("kafka.key", "keystore.key"), ("ca.pem", "truststore.pem")):
        shutil.copyfile(authority.dir / source, certificates / f"kafka.{name}")
    [node] = engine.up({"kafka": BITNAMI | variables("""KAFKA_TLS_TYPE=PEM KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092
        KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:SSL""")}, volumes={"/bitnami/kafka/config/certs": certificates})
    engine.publish(9092, node, 9092)
    tls = ["security.protocol=SSL", f"ssl.truststore.location={authority.file}"]
    assert is_let_in(client(9092, *tls, f"ssl.keystore.location={own}"))
    assert not is_let_in(client(9092, *tls))


@pytest.mark.soak
def test_bitnamis_cluster_with_separate_controllers_starts(engine, client):
    """The controllers form a quorum from KAFKA_INITIAL_CONTROLLERS, and create the users with which the brokers log in to each other."""
    common = variables("""KAFKA_KRAFT_CLUSTER_ID=abcdefghijklmnopqrstug KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
        KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=kafka-1:9093,kafka-2:9093 KAFKA_CFG_INTER_BROKER_LISTENER_NAME=INTERNAL
        KAFKA_INITIAL_CONTROLLERS=1@kafka-1:9093:AAAAAAAAAAAAAAAAAAAQAQ,2@kafka-2:9093:AAAAAAAAAAAAAAAAAAAQAg
        KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
        KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN KAFKA_CONTROLLER_PASSWORD=controller-secret
        KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512 KAFKA_INTER_BROKER_PASSWORD=broker-secret
        KAFKA_CLIENT_USERS=alice KAFKA_CLIENT_PASSWORDS=alice-secret""")
    controller = "KAFKA_CFG_PROCESS_ROLES=controller KAFKA_CFG_LISTENERS=CONTROLLER://:9093"
    broker = """KAFKA_CFG_PROCESS_ROLES=broker KAFKA_CFG_LISTENERS=INTERNAL://:9094,CLIENT://:9092
        KAFKA_CFG_ADVERTISED_LISTENERS=INTERNAL://kafka-{i}:9094,CLIENT://localhost:{i}9092"""
    nodes = engine.up({f"kafka-{i}": common | variables(role.format(i=i), KAFKA_CFG_NODE_ID=i)
                       for i, role in enumerate([controller, controller, broker, broker], 1)})
    for i in (3, 4):
        engine.publish(i * 10000 + 9092, nodes[i - 1], 9092)
    check_serves(client(39092, *login("SASL_PLAINTEXT", "SCRAM-SHA-256", "alice", "alice-secret")), replicas=2)


@pytest.mark.soak
def test_apaches_broker_with_sasl_joins_a_separate_controller(engine, secrets, client):
    voters = {"KAFKA_CONTROLLER_QUORUM_VOTERS": "1@controller-1:9093"}
    _, broker = engine.up({
        "controller-1": APACHE | voters | variables("KAFKA_PROCESS_ROLES=controller KAFKA_LISTENERS=CONTROLLER://:9093"),
        "broker": APACHE_SASL | voters | variables("""KAFKA_NODE_ID=4 KAFKA_PROCESS_ROLES=broker
            KAFKA_LISTENERS=SASL_PLAINTEXT://:19094,SASL_PLAINTEXT_HOST://:9094""")}, volumes=secrets)
    engine.publish(9094, broker, 9094)
    check_serves(client(9094, *login("SASL_PLAINTEXT", "PLAIN", "alice", "alice-secret")))


@pytest.mark.soak
def test_one_variable_makes_a_single_node_secure(engine):
    [node] = engine.up({"kafka": {"KAFKA_SECURE": "true"}})
    engine.publish(9092, node, 9092)
    check_serves(["--bootstrap-server", "localhost:9092", "--command-config", node.root / "var/lib/kafka/data/client.properties"])


@pytest.mark.soak
def test_only_the_bootstrap_server_begins_a_quorum(engine):
    """With a cluster id, a controller whose bootstrap server is another container joins that one instead of beginning a second cluster."""
    common = APACHE | variables("""KAFKA_CONTROLLER_QUORUM_VOTERS= KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=kafka-1:9093
        KAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093""")
    _, second = engine.up({f"kafka-{i}": common | variables(f"""KAFKA_NODE_ID={i}
        KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka-{i}:9092,CONTROLLER://kafka-{i}:9093""",
        STORAGE_FORMAT_ARGS="--standalone" if i == 1 else "") for i in (1, 2)})
    run(*second.inside("weir", "topics", "--create", "--topic", "t", "--replication-factor", "2"))


def test_variables_become_settings(engine):
    """Names with a hyphen count, too. An empty variable or a stray one of Bitnami's doesn't move the records out of their volume.
    Passwords that no listener asks for get a warning. A ZooKeeper in the container is ignored, and the controller finds a free port."""
    [node] = engine.up({"kafka": variables("""KAFKA_CFG_NUM_PARTITIONS=3 KAFKA_LISTENER_NAME_A-B_SSL_CLIENT_AUTH=required
        KAFKA_LISTENER_NAME_A___B__C_SSL_CLIENT_AUTH=required KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH=required
        KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092,A-B://kafka:9093,A-B_C://kafka:9094,SASL_SSL://kafka:9096
        KAFKA_ZOOKEEPER_CONNECT=localhost:2181
        KAFKA_PORT=tcp://10.96.0.7:9092 KAFKA_PORT_9092_TCP_ADDR=10.96.0.7 KAFKA_TLS_SERVICE_HOST=10.96.0.7 KAFKA_SERVICE_PORT_A=9092
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,A-B:PLAINTEXT,A-B_C:PLAINTEXT,SASL_SSL:PLAINTEXT,CONTROLLER:PLAINTEXT
        KAFKA_LOG_DIRS= KAFKA_AUTHORIZER_CLASS_NAME= KAFKA_CLIENT_PASSWORDS=a KAFKA_HEAP_OPTS=-Xmx1g KAFKA_OPTS=-Dtoken=secret""")})
    assert {"num.partitions=3", "log.dirs=/var/lib/kafka/data", "listener.name.a-b.ssl.client.auth=required",
            "listener.name.a-b_c.ssl.client.auth=required", "listener.name.sasl_ssl.ssl.client.auth=required"} <= set(node.settings())
    assert "authorizer.class.name=" not in node.settings()
    assert not [line for line in node.settings() if line.startswith(("port", "service"))], "Kubernetes' variables for a service"
    assert "These have no effect in weir: -Dtoken in KAFKA_OPTS, KAFKA_HEAP_OPTS, zookeeper.connect (" in node.output()
    assert "Nobody is asked for a password" in node.output()


def test_a_mounted_file_is_read_as_the_node_reads_it(engine, tmp_path):
    """What the file sets gets no default, in each of Java's notations."""
    (tmp_path / "config").mkdir()
    (tmp_path / "config/server.properties").write_text(
        "node.id=1\n  node.id : 7 \r\n! a comment \\\nlog.dirs /tmp/records\nlisteners=PLAINTEXT\\://\\\n    :9093\n")
    [node] = engine.up({"kafka": {}}, volumes={"/mnt/shared/config": tmp_path / "config"})
    assert "[KafkaServer id=7]" in node.output()
    assert "listeners=PLAINTEXT://:9093,CONTROLLER://127.0.0.1:9094" in node.settings()
    assert (node.root / "tmp/records/meta.properties").exists()


def test_an_invalid_mounted_file_stops_the_start(engine, tmp_path):
    """The error is reported once."""
    (tmp_path / "config").mkdir()
    (tmp_path / "config/server.properties").write_text("node.id=\\u12\n")
    [node] = engine.create({"kafka": {}}, volumes={"/mnt/shared/config": tmp_path / "config"})
    assert node.start().wait() == 78 and node.output().count("four hexadecimal digits") == 1


def test_what_cannot_be_applied_stops_the_start(engine):
    """Ignoring any of these variables would give less security than it asks for, or three clusters instead of one."""
    refused = {
        "KAFKA_SSL_KEY_CREDENTIALS names is missing": variables("KAFKA_SSL_KEY_CREDENTIALS=missing"),
        "KAFKA_TLS_CIPHERS is unknown": variables("KAFKA_TLS_CIPHERS=a"),
        "ALLOW_PLAINTEXT_LISTENER forbids": BITNAMI | variables("ALLOW_PLAINTEXT_LISTENER=no"),
        "There is no default password": BITNAMI_SASL_SSL | variables("KAFKA_CONTROLLER_PASSWORD= KAFKA_CERTIFICATE_PASSWORD_FILE="),
        "give ssl.client.auth different values": variables("KAFKA_SSL_CLIENT_AUTH=none KAFKA_CFG_SSL_CLIENT_AUTH=required"),
        "would be a second one": BITNAMI | variables("""KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=
            KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=kafka5:9093"""),
        "weir doesn't use ZooKeeper": variables("KAFKA_CFG_ZOOKEEPER_CONNECT=zookeeper:2181"),
    }
    nodes = engine.create({f"kafka{i}": environment for i, environment in enumerate(refused.values())})
    for node, message in zip([node.start() for node in nodes], refused):
        assert node.wait() == 78 and message in node.output()


def test_our_compose_file_forms_a_cluster_for_clients_on_the_host(engine):
    """Its health checks pass, it names the image of this version, and its page asks for the secret. All roots are read-only."""
    services = yaml.safe_load(re.sub(r"\$\{\w+:-(\w+)}", r"\1", COMPOSE.read_text()))["services"]  # variables have their defaults
    *nodes, ui = engine.create({name: service["environment"] for name, service in services.items()}, read_only=True)
    ui.command = ui.inside(*services["ui"]["command"])
    for container, service in zip([*nodes, ui], services.values()):
        assert service["image"] == containers.TAG
        for ports in service["ports"]:
            host, host_port, port = ports.split(":")
            assert host == "127.0.0.1"
            engine.publish(int(host_port), container, int(port))
    for node in [node.start() for node in nodes]:
        node.wait_for_output(containers.READY)
        run(*node.inside(*services[node.name]["healthcheck"]["test"][1:]))
    check_serves(["--bootstrap-server", "127.0.0.1:9092"], replicas=3)
    assert [Client(f"http://127.0.0.1:{port}").get("/subjects") for port in (8081, 8181, 8281)] == [(200, [])] * 3
    containers.check_ui(ui.start().output)
