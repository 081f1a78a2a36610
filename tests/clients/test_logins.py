"""Clients log in by each SASL mechanism but Kerberos, with and without TLS."""
import http.server
import os
import ssl
import threading

import pytest

from clients.login import SecureNode
from harness.certificates import Authority, Issuer
from harness.cleanup import at_end
from harness.node import weir
from harness.wait import until

SCRAM = ["SCRAM-SHA-256", "SCRAM-SHA-512"]
# The certificate of FOREIGN is from an authority that clients don't trust. HTTP and HTTPS fetch the keys for tokens from web servers.
LISTENERS = {"SSL": "SSL", "SASL_PLAINTEXT": "SASL_PLAINTEXT", "SASL_SSL": "SASL_SSL", "FOREIGN": "SSL", "HTTP": "SASL_PLAINTEXT",
             "HTTPS": "SASL_PLAINTEXT"}

pytestmark = [pytest.mark.xdist_group("logins"), pytest.mark.needs("openssl")]


def serve_keys(issuer, authority=None):
    """Serves the issuer's keys in chunks, over HTTPS if there is an authority. Returns the URL."""
    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            keys = issuer.keys.read_bytes()
            self.send_response(200 if (self.headers["Host"], self.path) == (host, "/keys?version=1") else 404)
            self.send_header("Transfer-Encoding", "chunked")
            self.end_headers()
            for part in (keys[:100], keys[100:], b""):
                self.wfile.write(b"%x\r\n%s\r\n" % (len(part), part))

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    host = f"localhost:{server.server_port}"
    if authority:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(authority.issue("keys"))
        server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    at_end(server.server_close)
    at_end(server.shutdown)
    return f"{'https' if authority else 'http'}://{host}/keys?version=1"


@pytest.fixture(scope="module")
def file_issuer(tmp_path_factory):
    """The node reads this issuer's keys from a file."""
    return Issuer(tmp_path_factory.mktemp("issuer"))


@pytest.fixture(scope="module")
def web_issuer(tmp_path_factory):
    """The listeners HTTP and HTTPS trust only this issuer."""
    return Issuer(tmp_path_factory.mktemp("issuer"))


@pytest.fixture(scope="module")
def secure(tmp_path_factory, file_issuer, web_issuer):
    """A node at which alice has the password `secret` for each mechanism."""
    directory = tmp_path_factory.mktemp("logins")
    authority = Authority(directory / "authority")
    secure = SecureNode(directory, authority, LISTENERS, [
        f"listener.name.foreign.ssl.keystore.location={Authority(directory / 'foreign', 'Another authority').issue('broker')}",
        "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
        'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";',
        "sasl.oauthbearer.expected.issuer=weir-tests",
        "sasl.oauthbearer.expected.audience=kafka",
        f"sasl.oauthbearer.jwks.endpoint.url=file:{file_issuer.keys}",
        f"listener.name.http.sasl.oauthbearer.jwks.endpoint.url={serve_keys(web_issuer)}",
        f"listener.name.https.sasl.oauthbearer.jwks.endpoint.url={serve_keys(web_issuer, authority)}",
        "listener.name.https.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
        f'ssl.truststore.location="{authority.file}";'])
    secure.node.start()
    for mechanism in SCRAM:
        secure.node.weir("configs", *set_password("alice", mechanism))
    yield secure
    secure.node.stop()


def set_password(user, mechanism):
    return ["--alter", "--entity-type", "users", "--entity-name", user, "--add-config", f"{mechanism}=[password=secret]"]


def password_logins(user, mechanisms):
    logins = {}
    for mechanism in mechanisms:
        logins[mechanism] = ("SASL_PLAINTEXT", mechanism, user, "secret", "ok")
        logins[f"{mechanism} over TLS"] = ("SASL_SSL", mechanism, user, "secret", "ok")
        logins[f"{mechanism} with a wrong password"] = ("SASL_SSL", mechanism, user, "wrong", "refused")
    return logins


@pytest.mark.parametrize("client", [pytest.param("java", marks=pytest.mark.java), "librdkafka", "kafka-python", "franz-go", "sarama",
                                    "kafkajs"])
def test_only_right_credentials_log_in(secure, file_issuer, web_issuer, client):
    """The node accepts right passwords and tokens, and refuses others. The client refuses a certificate that it can't trust."""
    token, web_token = file_issuer.token("alice"), web_issuer.token("alice")
    secure.check_logins(client, {
        "TLS": ("SSL", "", "", "", "ok"),
        "TLS with a foreign certificate": ("FOREIGN", "", "", "", "refused"),
        **password_logins("alice", ["PLAIN", *SCRAM]),
        "token": ("SASL_PLAINTEXT", "OAUTHBEARER", "alice", token, "ok"),
        "token over TLS": ("SASL_SSL", "OAUTHBEARER", "alice", token, "ok"),
        "token with keys from HTTP": ("HTTP", "OAUTHBEARER", "alice", web_token, "ok"),
        "token with keys from HTTPS": ("HTTPS", "OAUTHBEARER", "alice", web_token, "ok"),
        "token of another issuer": ("HTTP", "OAUTHBEARER", "alice", token, "refused"),
        "expired token": ("SASL_SSL", "OAUTHBEARER", "alice", file_issuer.token("alice", -600), "refused")})


@pytest.mark.java
def test_user_of_kafka_configs_logs_in(secure, kafka_tools):
    """The SCRAM passwords that kafka-configs.sh sets are valid."""
    for mechanism in SCRAM:
        done = kafka_tools("org.apache.kafka.tools.ConfigCommand", "--bootstrap-server", secure.node.bootstrap, *set_password("bob", mechanism))
        assert done.returncode == 0, done
    secure.check_logins("librdkafka", password_logins("bob", SCRAM))


def test_weir_commands_log_in(secure, tmp_path):
    """`weir topics`, `weir produce` and `weir consume` log in over TLS with Kafka's settings."""
    config = tmp_path / "client.properties"
    config.write_text(f"security.protocol=SASL_SSL\nssl.truststore.location={secure.authority.file}\nsasl.mechanism=SCRAM-SHA-256\n"
                      'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" '
                      'password="secret";\n')
    topic = ["--bootstrap-server", secure.address("SASL_SSL"), "--topic", "secure"]
    weir("topics", "--create", *topic, "--command-config", config)
    weir("produce", *topic, "--producer.config", config, input="hello\n")
    assert weir("consume", *topic, "--from-beginning", "--max-messages", 1, "--command-config", config).stdout == "hello\n"


def test_renewed_certificate_needs_no_restart(secure):
    """After the key store has changed, new connections get the new certificate."""
    files = secure.authority.dir
    os.replace(secure.authority.issue("renewed"), files / "broker.pem")
    # The node looks at its files every 30 seconds, and at once when a setting changes.
    secure.node.weir("configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "log.retention.ms=1000000")
    until("new connections get the new certificate",
          lambda: ssl.get_server_certificate(("localhost", secure.ports["SSL"])) == (files / "renewed.crt").read_text())
