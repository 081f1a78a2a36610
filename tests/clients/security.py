"""Clients in five languages log in. Each uses every mechanism that it supports, with and without TLS, with the right password and a wrong
one. Each also connects to a node whose certificate it can't trust, and must refuse it. Kafka's kafka-configs.sh creates the SCRAM users. The
keys that check tokens come from a file, and for two listeners from web servers.

    security.py [CLIENT...]        with V=asan against that build"""
import http.server
import os
import ssl
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import toolchain
from certificates import Authority, Issuer
from kafka import BUILD, CLUSTER, tool
from nodes import ROOT, Node, free_ports, fresh

MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")
HERE = os.path.dirname(os.path.abspath(__file__))
CLIENTS = {
    "java": lambda: toolchain.java_program("server-4.3.1", "Login"),
    "librdkafka": lambda: [toolchain.venv(), os.path.join(HERE, "python", "login_confluent.py")],
    "kafka-python": lambda: [toolchain.venv(), os.path.join(HERE, "python", "login_kafka_python.py")],
    "franz-go": lambda: [*toolchain.go("login"), "franz"],
    "sarama": lambda: [*toolchain.go("login"), "sarama"],
    "kafkajs": lambda: toolchain.node("login.js"),
}
SETTINGS = """\
process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://127.0.0.1:{port},SSL://localhost:{ssl},SASL_PLAINTEXT://localhost:{sasl},SASL_SSL://localhost:{both},\
FOREIGN://localhost:{foreign},HTTP://localhost:{http},HTTPS://localhost:{https},CONTROLLER://127.0.0.1:{controller}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,FOREIGN:SSL,\
HTTP:SASL_PLAINTEXT,HTTPS:SASL_PLAINTEXT,\
CONTROLLER:PLAINTEXT
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:{controller}
log.dirs={data}
ssl.keystore.location={keys}
listener.name.foreign.ssl.keystore.location={foreign_keys}
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER
sasl.oauthbearer.jwks.endpoint.url=file:{key_set}
sasl.oauthbearer.expected.issuer=weir-tests
sasl.oauthbearer.expected.audience=kafka
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";
listener.name.http.sasl.oauthbearer.jwks.endpoint.url={http_url}
listener.name.https.sasl.oauthbearer.jwks.endpoint.url={https_url}
listener.name.https.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required \
ssl.truststore.location="{authority}";
"""


class KeyServer:
    """Serves an issuer's key set over HTTP, or HTTPS with a certificate of the authority."""

    def __init__(self, issuer, authority=None):
        server = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_GET(self):
                found = self.headers["Host"] == server.host and self.path == "/keys?version=1"
                with open(issuer.keys, "rb") as f:
                    keys = f.read()
                self.send_response(200 if found else 404)
                self.send_header("Transfer-Encoding", "chunked")
                self.end_headers()
                for part in (keys[:100], keys[100:], b""):
                    self.wfile.write(b"%x\r\n%s\r\n" % (len(part), part))

            def log_message(self, *_):
                pass

        self.http = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.host = f"localhost:{self.http.server_port}"
        self.url = f"{'https' if authority else 'http'}://{self.host}/keys?version=1"
        if authority:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(authority.issue("keys"))
            self.http.socket = context.wrap_socket(self.http.socket, server_side=True)

    def __enter__(self):
        threading.Thread(target=self.http.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.http.shutdown()
        self.http.server_close()


class Secure(Node):
    """A weir node with a listener for each security protocol, and one listener whose certificate is from another authority."""

    def __init__(self, directory, authority, stranger, issuer, http_url, https_url):
        super().__init__("weir", directory)
        names = ("ssl", "sasl", "both", "foreign", "http", "https", "controller")
        self.ports = dict(zip(names, free_ports(len(names))))
        self.config = os.path.join(directory, "server.properties")
        with open(self.config, "w") as f:
            f.write(SETTINGS.format(port=self.port, data=self.data, keys=authority.issue("broker"),
                                    foreign_keys=stranger.issue("broker"), key_set=issuer.keys, authority=authority.file,
                                    http_url=http_url, https_url=https_url, **self.ports))
        self.binary = os.path.join(ROOT, "build", os.environ.get("V", "opt"), "weir")
        subprocess.run([self.binary, "storage", "format", "-t", CLUSTER, "-c", self.config], check=True, capture_output=True)

    def command(self):
        return [self.binary, "server", "--config", self.config]


def cases(node, issuer, other):
    """The logins that a client tries, and the expected result of each. The listeners HTTP and HTTPS trust only the tokens of `other`."""
    out = [((node.ports["ssl"], "SSL", "", "", ""), "ok"), ((node.ports["foreign"], "SSL", "", "", ""), "refused")]
    for m in MECHANISMS:
        out += [((node.ports["sasl"], "SASL_PLAINTEXT", m, "alice", "secret"), "ok"),
                ((node.ports["both"], "SASL_SSL", m, "alice", "secret"), "ok"),
                ((node.ports["both"], "SASL_SSL", m, "alice", "wrong"), "refused")]
    for port, protocol in ((node.ports["sasl"], "SASL_PLAINTEXT"), (node.ports["both"], "SASL_SSL")):
        out.append(((port, protocol, "OAUTHBEARER", "alice", issuer.token("alice")), "ok"))
    out += [((node.ports["http"], "SASL_PLAINTEXT", "OAUTHBEARER", "alice", other.token("alice")), "ok"),
            ((node.ports["https"], "SASL_PLAINTEXT", "OAUTHBEARER", "alice", other.token("alice")), "ok"),
            ((node.ports["http"], "SASL_PLAINTEXT", "OAUTHBEARER", "alice", issuer.token("alice")), "refused")]
    return [*out, ((node.ports["both"], "SASL_SSL", "OAUTHBEARER", "alice", issuer.token("alice", -600)), "refused")]


def login(command, authority, asked, environment=None):
    """Returns (name, error or None) for each case."""
    args = [f"localhost:{port},{','.join(rest)}" for (port, *rest), _ in asked]
    done = subprocess.run([*command, authority.file, *args], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120,
                          env=environment)
    said = done.stdout.splitlines() + [done.stderr[-500:] or "nothing"] * len(asked)
    return [(f"{protocol}-{mechanism}-{os.path.basename(password)[-12:]}", None if got == want else f"expected {want}, got {got}")
            for ((_, protocol, mechanism, _, password), want), got in zip(asked, said)]


def produce_and_consume(node, authority):
    """`weir produce` and `weir consume` log in over TLS with Kafka's settings. Returns what was wrong, or None."""
    config = os.path.join(os.path.dirname(node.config), "client.properties")
    with open(config, "w") as f:
        f.write(f"security.protocol=SASL_SSL\nssl.truststore.location={authority.file}\nsasl.mechanism=SCRAM-SHA-256\n"
                "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=\"alice\" "
                "password=\"secret\";\n")
    to = ("--bootstrap-server", f"localhost:{node.ports['both']}", "--topic", "secure")
    said = ""
    for args in (("topics", "--create", *to, "--command-config", config), ("produce", *to, "--producer.config", config),
                 ("consume", *to, "--from-beginning", "--max-messages", "1", "--command-config", config)):
        done = subprocess.run([node.binary, *args], input="hello\n", capture_output=True, text=True, timeout=30)
        said = done.stdout
        if done.returncode:
            return f"{args[0]}: {done.stdout}{done.stderr}"
    return None if said == "hello\n" else f"consumed {said!r}"


def renewal(node, authority):
    """A changed key store is used without a restart. Returns what was wrong, or None."""
    def served():
        return ssl.get_server_certificate(("localhost", node.ports["ssl"])).strip()

    keys, newer = os.path.join(authority.dir, "broker.pem"), authority.issue("renewed")
    with open(os.path.join(authority.dir, "renewed.crt")) as f:
        expected = f.read().strip()
    os.replace(newer, keys)
    # The node looks at its files every 30 seconds, and at once when a setting changes.
    subprocess.run([node.binary, "configs", "-b", node.bootstrap, "--alter", "--entity-type", "brokers", "--entity-default",
                    "--add-config", "log.retention.ms=1000000"], check=True, capture_output=True)
    end = time.time() + 40
    while served() != expected:
        if time.time() > end:
            return "new connections still get the old certificate"
        time.sleep(0.05)
    return None


def run(tally, names=tuple(CLIENTS)):
    directory = fresh(os.path.join(BUILD, "security"))
    authority = Authority(os.path.join(directory, "authority"))
    stranger = Authority(os.path.join(directory, "stranger"), "Another authority")
    issuer = Issuer(os.path.join(directory, "issuer"))
    other = Issuer(os.path.join(directory, "other"))
    with KeyServer(other) as plain, KeyServer(other, authority) as secure, \
            Secure(os.path.join(directory, "node"), authority, stranger, issuer, plain.url, secure.url) as node:
        for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
            made = tool("kafka.admin.ConfigCommand", "--bootstrap-server", node.bootstrap, "--alter", "--entity-type", "users",
                        "--entity-name", "alice", "--add-config", f"{mechanism}=[password=secret]")
            tally.test(f"security/kafka-configs.sh {mechanism}", None if made.returncode == 0 else made.stdout + made.stderr)
        commands = [prepare(name) for name in names]  # not at the same time: some share a directory
        asked = cases(node, issuer, other)
        with ThreadPoolExecutor(2) as pool:
            for name, found in zip(names, pool.map(lambda c: attempt(c, authority, asked), commands)):
                if isinstance(found, str):
                    tally.skip(f"security/{name}", found)
                    continue
                for case, problem in found:
                    tally.test(f"security/{name}/{case}", problem)
        tally.test("security/weir-produce-consume", produce_and_consume(node, authority))
        tally.test("security/renewed-certificate", renewal(node, authority))


def prepare(name, clients=CLIENTS):
    """A client's command, or why it can't run here."""
    try:
        return clients[name]()
    except (toolchain.Missing, OSError) as e:
        return str(e)


def attempt(command, authority, asked, environment=None):
    if isinstance(command, str):
        return command
    try:
        return login(command, authority, asked, environment)
    except (subprocess.SubprocessError, OSError) as e:
        return [("all", str(e))]


if __name__ == "__main__":
    from tally import Tally
    t = Tally()
    run(t, sys.argv[1:] or tuple(CLIENTS))
    sys.exit(t.end())
