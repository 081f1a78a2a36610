"""The settings files that people bring, and `weir server --check`."""
import os

import pytest

from harness.certificates import Authority
from harness.node import WEIR, Node, machine_name, weir
from harness.ports import free_port
from harness.process import run

pytestmark = [pytest.mark.basic, pytest.mark.asan]

EXIT_CONFIG = 78


class FileNode(Node):
    """A node run as `weir server --config FILE --format`. In the text, DIR is the node's directory and 9092 its port for clients.
    ports: replacements for other ports."""

    def __init__(self, directory, text, ports=None):
        super().__init__(directory)
        for old, new in {9092: self.port, **(ports or {})}.items():
            text = text.replace(f":{old}", f":{new}")
        self.config = self.dir / "server.properties"
        self.config.write_text(text.replace("DIR", str(self.dir)))

    def prepare(self):
        return [self.binary, "server", "--config", self.config, "--format"]

    def is_ready(self):
        return " is up: " in self.output()


# ---- the files that come with Kafka 4, without their comments ----

STOCK = """controller.quorum.bootstrap.servers=localhost:9093
controller.listener.names=CONTROLLER
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=DIR/logs
num.partitions=1
num.recovery.threads.per.data.dir=2
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
"""
STOCK_FOR_CLIENTS = STOCK + """inter.broker.listener.name=PLAINTEXT
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
"""
STOCK_SERVER = STOCK_FOR_CLIENTS + """process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
"""
STOCK_BROKER = STOCK_FOR_CLIENTS + """process.roles=broker
node.id=2
listeners=PLAINTEXT://localhost:9092
advertised.listeners=PLAINTEXT://localhost:9092
"""
STOCK_CONTROLLER = STOCK + """process.roles=controller
node.id=1
listeners=CONTROLLER://:9093
advertised.listeners=CONTROLLER://localhost:9093
"""


@pytest.mark.parametrize("files", [[STOCK_SERVER], [STOCK_BROKER, STOCK_CONTROLLER]], ids=["server", "broker_and_controller"])
def test_kafkas_stock_files_start_with_format(tmp_path, files):
    ports = {9093: free_port()}
    nodes = [FileNode(tmp_path / str(i), text, ports).start(wait=False) for i, text in enumerate(files)]
    for node in nodes:
        assert "server.properties:" not in node.wait_ready().output()
    weir("topics", "--create", "--topic", "t", "--bootstrap-server", f"localhost:{nodes[0].port}")


def test_a_listener_without_a_host_is_advertised_with_the_name_of_the_machine(tmp_path):
    node = FileNode(tmp_path, STOCK_SERVER + "advertised.listeners=PLAINTEXT://:9092\n", {9093: free_port()}).start()
    assert f"{machine_name()}:{node.port} (id: 1" in node.weir("api-versions").stdout


def test_a_node_whose_only_bootstrap_server_is_its_public_name_asks_for_weir_format(tmp_path):
    """It may have lost its disk, and other machines may still have the cluster."""
    node = FileNode(tmp_path, STOCK_SERVER.replace("localhost", "a.example"))
    for flags in [[], ["--check"]]:
        assert "weir format --standalone" in run(*node.prepare(), *flags, code=EXIT_CONFIG).stderr
    assert not (tmp_path / "logs").exists()


# ---- Strimzi ----

def strimzi_tls(listener):
    return "".join(f"listener.name.{listener}.ssl.{line}\n" for line in [
        "keystore.location=DIR/cluster.keystore.p12", "keystore.password=${strimzienv:CERTS_STORE_PASSWORD}", "keystore.type=PKCS12",
        "truststore.certificates=${strimzidir:DIR/ca:ca.pem}", "truststore.type=PEM", "client.auth=required"])


STRIMZI = strimzi_tls("controlplane-9090") + strimzi_tls("replication-9091") + """node.id=0
broker.rack=${strimzidir:DIR/init:rack.id}
process.roles=broker,controller
controller.listener.names=CONTROLPLANE-9090
controller.quorum.voters=0@localhost:9090
metadata.log.dir=DIR/data-0/kafka-log0
log.dirs=DIR/data-0/kafka-log0
listener.security.protocol.map=CONTROLPLANE-9090:SSL,REPLICATION-9091:SSL,PLAIN-9092:PLAINTEXT
listeners=CONTROLPLANE-9090://127.0.0.1:9090,REPLICATION-9091://127.0.0.1:9091,PLAIN-9092://127.0.0.1:9092
inter.broker.listener.name=REPLICATION-9091
advertised.listeners=CONTROLPLANE-9090://localhost:9090,REPLICATION-9091://localhost:9091,PLAIN-9092://127.0.0.1:9092
sasl.enabled.mechanisms=
ssl.endpoint.identification.algorithm=HTTPS
config.providers=strimzienv,strimzisecrets,strimzifile,strimzidir
config.providers.strimzienv.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.strimzienv.param.allowlist.pattern=.*
config.providers.strimzisecrets.class=io.strimzi.kafka.KubernetesSecretConfigProvider
config.providers.strimzifile.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.strimzifile.param.allowed.paths=DIR
config.providers.strimzidir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.strimzidir.param.allowed.paths=DIR
metric.reporters=com.linkedin.kafka.cruisecontrol.metricsreporter.CruiseControlMetricsReporter
cruise.control.metrics.reporter.ssl.keystore.password=${strimzienv:CERTS_STORE_PASSWORD}
num.partitions=${strimzifile:DIR/custom.properties:partitions}
"""
PASSWORD = "Geheim-4711"


def make_key_store(directory):
    """Writes ca/ca.pem and cluster.keystore.p12."""
    authority = Authority(directory / "ca")
    authority.openssl("pkcs12", "-export", "-in", authority.issue("node"), "-out", directory / "cluster.keystore.p12",
                      "-passout", f"pass:{PASSWORD}")
    return directory / "cluster.keystore.p12"


def test_a_file_as_strimzi_writes_it_starts_and_its_secrets_stay_hidden(tmp_path):
    make_key_store(tmp_path)
    (tmp_path / "init").mkdir()
    (tmp_path / "init/rack.id").write_text("zone-a")
    (tmp_path / "custom.properties").write_text("partitions=7\n")
    node = FileNode(tmp_path, STRIMZI, {9090: free_port(), 9091: free_port()})
    node.env["CERTS_STORE_PASSWORD"] = PASSWORD
    node.start()
    assert node.output().count("metric.reporters has no effect") == 1
    refusal = node.weir("configs --alter --broker 0 --add-config ssl.keystore.location=${strimzienv:CERTS_STORE_PASSWORD}", code=1)
    assert "work only in the settings file" in refusal.stderr
    described = node.weir("configs --describe --all --broker 0").stdout
    assert "broker.rack=zone-a" in described and "num.partitions=7" in described
    assert PASSWORD not in described + refusal.stderr + node.output()


def test_a_change_without_effect_is_made_and_logs_why(node):
    node.weir("configs --alter --group g --add-config streams.assignor.name=sticky")
    node.wait_until("it warns", lambda: "streams.assignor.name to a value that has no effect: sticky is the only" in node.output())


# ---- --check ----

# Without its capabilities, root is bound by the modes of its files like any other owner.
UNPRIVILEGED = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []


def check(data, *settings, flags=(), code=EXIT_CONFIG):
    done = run(*UNPRIVILEGED, WEIR, "server", "--check", "--data", data, *flags, *(w for s in settings for w in ("--set", s)), code=code)
    return done.stdout + done.stderr


def test_check_fails_on_an_unknown_name(tmp_path):
    assert "there is no setting secur; did you mean secure?" in check(tmp_path, "secur=true")
    assert "has no effect" in check(tmp_path, "metric.reporters=com.example.Reporter", code=0)


def test_check_reads_the_keys(tmp_path):
    store = make_key_store(tmp_path)
    tls = ["listeners=SSL://127.0.0.1:0,CONTROLLER://127.0.0.1:0", f"ssl.keystore.location={store}", f"ssl.keystore.password={PASSWORD}"]
    kerberos = ["listeners=SASL_PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0", "sasl.kerberos.service.name=kafka"]
    login = 'com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab="/no/keytab" principal="kafka/a@B";'
    check(tmp_path / "data", *tls, code=0)
    assert "ssl.keystore.location" in check(tmp_path / "data", *tls, "ssl.keystore.location=/no/store")
    assert "ssl.truststore.location" in check(tmp_path / "data", *tls, "ssl.truststore.location=/no/store")
    assert "password" in check(tmp_path / "data", *tls, "ssl.keystore.password=wrong")
    assert "/no/keytab" in check(tmp_path / "data", *kerberos, f"sasl.jaas.config={login}")
    assert "sasl.jaas.config" in check(tmp_path / "data", *kerberos, "sasl.jaas.config=nonsense")


def test_a_cipher_suite_that_cannot_be_used_is_left_out(tmp_path):
    tls = ["listeners=SSL://127.0.0.1:0,CONTROLLER://127.0.0.1:0", f"ssl.keystore.location={Authority(tmp_path).issue('node')}"]
    old = "ssl.cipher.suites=SSL_RSA_WITH_RC4_128_MD5"
    assert check(tmp_path / "data", *tls, old + ",TLS_AES_128_GCM_SHA256", code=0).count("RC4_128_MD5 is left out") == 1
    assert "names no cipher suite" in check(tmp_path / "data", *tls, old)


def test_check_fails_on_a_directory_that_cannot_be_created(tmp_path):
    (tmp_path / "closed").mkdir(mode=0o555)
    (tmp_path / "file").touch()
    assert f"can't write to {tmp_path}/closed:" in check(tmp_path / "closed/a/b")
    assert f"can't write to {tmp_path}/closed:" in check(tmp_path / "unused", f"log.dirs={tmp_path}/a,{tmp_path}/closed/b")
    assert "isn't a directory" in check(tmp_path / "file/a")


def test_check_beside_a_running_node_finds_what_would_stop_its_next_start(node):
    check(node.data, code=0)
    assert "meta.properties says node.id=1" in check(node.data, "node.id=2")
    metadata = node.data / "__cluster_metadata-0"
    for path in [node.data / ".lock", next(metadata.glob("*.log"))]:
        path.chmod(0o444)
        assert f"can't write to {path}:" in check(node.data)
        path.chmod(0o640)


def test_check_writes_nothing(tmp_path):
    def files():
        return {path: path.stat().st_ctime_ns for path in tmp_path.rglob("*")}

    node = Node(tmp_path).start()
    node.stop()
    (node.data / ".lock").unlink()
    before = files()
    for data in [node.data, tmp_path / "new"]:
        check(data, flags=["--secure", "--format"], code=0)
    assert files() == before
