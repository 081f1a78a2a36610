"""Three nodes as people run them: TLS on every connection, passwords, compression, and many clients."""
import systems
from frame import Row
from harness.certificates import Authority
from harness.cluster import Cluster
from harness.ports import free_port
from rows.replicated import SIZE, traffic_figures
from sites import SETTINGS, Site

PARTITIONS, USER, PASSWORD = 48, "team", "a password of the benchmark"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"  # Kafka 4 refuses the SCRAM of librdkafka 2.0


def secured_nodes(program):
    """The nodes talk TLS to each other, and the site's `login` has the settings for clients. Only the benchmark's own requests, which create
    topics, come without TLS."""
    cluster = Cluster(systems.new_directory("secured"), settings=SETTINGS, program=program)
    authority = Authority(systems.new_directory("authority"))
    key_store, addresses = authority.issue("broker"), [f"127.0.0.1:{free_port()}" for _ in cluster.nodes]
    for node, address in zip(cluster.nodes, addresses):
        node.settings += [
            f"listeners=PLAINTEXT://{node.bootstrap},SASL_SSL://{address},SSL://127.0.0.1:{free_port()},CONTROLLER://{node.controller_address}",
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,SSL:SSL,CONTROLLER:SSL", "inter.broker.listener.name=SSL",
            "ssl.keystore.type=PEM", f"ssl.keystore.location={key_store}", "ssl.truststore.type=PEM", f"ssl.truststore.location={authority.file}",
            "sasl.enabled.mechanisms=PLAIN", f'listener.name.sasl_ssl.plain.sasl.jaas.config={PLAIN} user_{USER}="{PASSWORD}";']
    site = Site(program, cluster.start().nodes)
    site.login = {"bootstrap_servers": addresses[0], "security_protocol": "sasl_ssl", "ssl_ca_location": authority.file,
                  "sasl_mechanism": "PLAIN", "sasl_username": USER, "sasl_password": PASSWORD}
    return site


def production(site):
    site.create("production-0", PARTITIONS)
    yield lambda seconds: site.traffic("production", seconds, partitions=PARTITIONS, rate=1000, size=SIZE, producers=40, groups=3, linger_ms=5,
                                       compression_codec="lz4", socket_nagle_disable="true", **site.login)  # as Java does


ROWS = [Row("production", "TLS, passwords and lz4: 1,000 records a second from 40 producers to 3 groups", production,
            traffic_figures(headline=True), site=secured_nodes)]
