"""Real clients read each other's records, while the schemas evolve and nodes are killed."""
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait

import pytest

from harness import clients
from harness.certificates import Authority
from harness.wait import LIMIT, until
from real.single_records import read_values
from real.security.test_secured_cluster import PLAIN, secured_cluster
from schemas import orders
from schemas.rest import Rest
from schemas.serializers import COMMANDS, Serializer, Unavailable, id_of


@pytest.fixture
def cluster(tmp_path):
    """Every port has TLS and a login. The user `shop` has a SCRAM password, and may write only its own subjects."""
    authority = Authority(tmp_path / "authority")
    cluster = secured_cluster(tmp_path, "SASL_SSL", [
        "schema.registry.security.protocol=SASL_SSL", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
        "sasl.mechanism.inter.broker.protocol=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
        f'sasl.jaas.config={PLAIN} username="node" password="between nodes" user_node="between nodes";',
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:node",
        f"ssl.truststore.location={authority.file}", f"ssl.keystore.location={authority.issue('node')}"])
    cluster.client_login = {"security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", "sasl.username": "node",
                            "sasl.password": "between nodes", "ssl.ca.location": authority.file}
    cluster.registry_login = {"user": "shop", "password": "secret", "authority": authority.file}
    for node in cluster.nodes:
        node.api = Rest(node.with_registry("https"), **cluster.registry_login)
        node.format_flags = ["--add-scram=SCRAM-SHA-256=[name=shop,password=secret]"]
    (config := tmp_path / "admin.properties").write_text(
        f"security.protocol=SASL_SSL\nssl.truststore.location={authority.file}\nsasl.mechanism=PLAIN\n"
        f'sasl.jaas.config={PLAIN} username="node" password="between nodes";\n')
    cluster.start().weir("acls", "--command-config", config, "--add", "--allow-principal", "User:shop", "--operation", "Write",
                         "--resource-pattern-type", "prefixed", *(f"--topic={name}" for name in ("orders.", "shop.", "shop/", "money.")))
    for node in cluster.nodes:
        until("the node knows the ACLs", lambda: node.api.get("/subjects/money.json/versions").code == 40401)
    for format in orders.FORMATS:
        clients.create_topic(cluster, orders.topic(format), replicas=3)
    yield cluster
    cluster.stop()


def patiently(call, *arguments):
    """Only a missing leader is a reason to try again. The client itself must turn from a dead node to another."""
    return until("the registry has a leader", lambda: call(*arguments), ignore=Unavailable)


def serialize(serializers, version, victim):
    """All clients register the version at once. The victim dies when the first has an id. Returns format -> each client's record."""
    calls = {format: [] for format in orders.FORMATS}
    for format in orders.FORMATS:
        orders.schema(format, version)  # protoc would give the cluster time to recover
    for serializer in serializers:
        thread = ThreadPoolExecutor(1)
        for format in orders.FORMATS:
            calls[format].append(thread.submit(patiently, serializer.write, format, version))
        thread.shutdown(wait=False)
    wait(calls[orders.FORMATS[0]], return_when=FIRST_COMPLETED)
    if victim:
        victim.kill()
    return {format: [call.result() for call in calls[format]] for format in calls}


def write_version(cluster, serializers, version, victim=None):
    """Each client asks another node first. All must get the same id."""
    urls = [node.registry for node in cluster.nodes]
    for i, serializer in enumerate(serializers, version):
        serializer.urls = urls[i % 3:] + urls[:i % 3]
    serialized = serialize(serializers, version, victim)
    producer = clients.producer(cluster, {"enable.idempotence": True})
    for format, records in serialized.items():
        assert len(set(map(id_of, records))) == 1, (format, list(map(id_of, records)))
        for data in records:
            producer.produce(orders.topic(format), data)
    assert producer.flush(LIMIT) == 0


def check_records(cluster, serializers, versions):
    """Each client reads what each has written with those versions, which are the newest."""
    expected = [orders.value(version, writer.name) for version in versions for writer in serializers]
    for format in orders.FORMATS:
        records = read_values(cluster, orders.topic(format))[(versions[0] - 1) * len(serializers):]
        for reader in serializers:
            assert [patiently(reader.read, format, versions[-1], data) for data in records] == expected, (reader.name, format)


@pytest.mark.needs("openssl")
@pytest.mark.parametrize("names", [pytest.param(["confluent-python"] * 2, id="python", marks=pytest.mark.tsan),
                                   pytest.param(list(COMMANDS), id="all", marks=pytest.mark.soak)])
def test_clients_read_each_others_records_through_kills(cluster, names):
    """No id is lost or changes its meaning when the leader of _schemas dies, or a follower, or all nodes at once."""
    serializers = [Serializer(name, [], **cluster.registry_login) for name in names]
    write_version(cluster, serializers, 1)
    for version, kills_leader in enumerate([True, False, True], 2):
        for topic in ("_schemas", *map(orders.topic, orders.FORMATS)):
            clients.wait_in_sync(cluster, topic)
        leader = clients.leader_of(cluster, "_schemas", 0)
        write_version(cluster, serializers, version, leader if kills_leader else cluster.node(leader.id % 3 + 1))
        check_records(cluster, serializers, [version])
        for serializer in serializers:  # some clients report the error of their last address
            serializer.urls = [node.registry for node in sorted(cluster.nodes, key=lambda node: not node.alive())]
            patiently(serializer.write, "AVRO", version)
        cluster.start()
    cluster.kill()
    cluster.start()
    write_version(cluster, serializers, 5)
    check_records(cluster, serializers, range(1, 6))
    for node in cluster.nodes:
        for format in orders.FORMATS:
            assert node.api.get(f"/subjects/{orders.topic(format)}-value/versions") == [1, 2, 3, 4, 5]
