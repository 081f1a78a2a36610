"""Clients log in by Kerberos (the SASL mechanism GSSAPI) with tickets of a real KDC."""
import select
import socket

import pytest

from clients.login import SecureNode
from harness.certificates import Authority
from harness.kdc import Realm
from harness.node import WEIR
from harness.process import Process
from harness.wait import LIMIT, until

LISTENERS = {"SASL_PLAINTEXT": "SASL_PLAINTEXT", "SASL_SSL": "SASL_SSL", "OLD": "SASL_PLAINTEXT"}

pytestmark = [pytest.mark.xdist_group("kerberos"), pytest.mark.needs("openssl", "kinit", "/usr/sbin/krb5kdc")]


def jaas_config(keytab):
    return ("sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "
            f'keyTab="{keytab}" principal="kafka/localhost";')


@pytest.fixture(scope="module")
def realm(tmp_path_factory):
    with Realm(tmp_path_factory.mktemp("realm")) as realm:
        yield realm


@pytest.fixture(scope="module")
def keytabs(realm):
    """The KDC has since replaced the keys whose names begin with `old`, and deleted the principal `nobody`."""
    principals = {"old-broker": "kafka/localhost", "broker": "kafka/localhost", "old-alice": "alice", "alice": "alice", "nobody": "nobody",
                  "three-parts": "one/two/three"}
    keytabs = {name: realm.keytab(principal, name) for name, principal in principals.items()}
    realm.run("kadmin.local", "-q", "delprinc -force nobody")
    return keytabs


@pytest.fixture(scope="module")
def expired_tickets(realm, keytabs):
    tickets = realm.tickets("alice", keytabs["alice"], "-l", "1s")
    until("the tickets have expired", lambda: realm.run("kvno", "-q", "-c", tickets, "kafka/localhost", code=None).returncode)
    return tickets


@pytest.fixture(scope="module")
def secure(tmp_path_factory, realm, keytabs):
    directory = tmp_path_factory.mktemp("kerberos")
    secure = SecureNode(directory, Authority(directory / "authority"), LISTENERS, [
        "sasl.enabled.mechanisms=GSSAPI", "sasl.kerberos.service.name=kafka", jaas_config(keytabs["broker"]),
        f"listener.name.old.gssapi.{jaas_config(keytabs['old-broker'])}"])
    secure.node.env = realm.environment
    secure.node.start()
    yield secure
    secure.node.stop()


@pytest.mark.parametrize("client", [pytest.param("java", marks=pytest.mark.java), "librdkafka-debian", "franz-go", "sarama"])
def test_only_valid_tickets_log_in(secure, realm, keytabs, expired_tickets, client):
    """A valid key logs in, with and without TLS. Old keys, expired tickets and unknown principals don't."""
    secure.check_logins(client, env=realm.environment, logins={
        "user": ("SASL_PLAINTEXT", "GSSAPI", "alice", keytabs["alice"], "ok"),
        "user over TLS": ("SASL_SSL", "GSSAPI", "alice", keytabs["alice"], "ok"),
        "service": ("SASL_PLAINTEXT", "GSSAPI", "kafka/localhost", keytabs["broker"], "ok"),
        "old key of the user": ("SASL_PLAINTEXT", "GSSAPI", "alice", keytabs["old-alice"], "refused"),
        "deleted principal": ("SASL_PLAINTEXT", "GSSAPI", "nobody", keytabs["nobody"], "refused"),
        "principal that no rule maps to a name": ("SASL_PLAINTEXT", "GSSAPI", "one/two/three", keytabs["three-parts"], "refused"),
        "old key of the broker": ("OLD", "GSSAPI", "alice", keytabs["alice"], "refused"),
        "expired tickets": ("SASL_PLAINTEXT", "GSSAPI", "alice", expired_tickets, "refused")})


def relay(client, server):
    """Passes bytes both ways until one side closes. Returns what the client has sent."""
    sent = b""
    while True:
        source = select.select([client, server], [], [], LIMIT)[0][0]
        if not (data := source.recv(65536)):
            return sent
        (server if source is client else client).sendall(data)
        sent += data if source is client else b""


def test_replayed_login_is_refused(secure, realm, keytabs, tmp_path):
    """An attacker who has recorded the bytes of a login can't log in by replaying them."""
    address, config = ("127.0.0.1", secure.ports["SASL_PLAINTEXT"]), tmp_path / "client.properties"
    config.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\nsasl.kerberos.service.name=kafka\n"
                      f"{jaas_config(keytabs['broker'])}\n")
    with socket.create_server(("127.0.0.1", 0)) as proxy:
        proxy.settimeout(LIMIT)
        tool = Process(tmp_path, [WEIR, "topics", "--list", "--bootstrap-server", f"localhost:{proxy.getsockname()[1]}",
                                  "--command-config", config], realm.environment).start()
        with proxy.accept()[0] as client, socket.create_connection(address) as server:
            login = relay(client, server)
    assert tool.wait() == 0

    with socket.create_connection(address, timeout=LIMIT) as server, server.makefile("rb") as stream:
        server.sendall(login)
        responses = [stream.read(int.from_bytes(size, "big")) for size in iter(lambda: stream.read(4), b"")]
    assert len(responses) == 2  # to ApiVersions and SaslHandshake. As in Kafka, the token closes the connection.
    secure.node.wait_for_output("Request is a replay")
