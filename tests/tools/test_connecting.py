"""What commands do when a bootstrap server hangs, and what they say when they can't connect."""
import os
import ctypes
import re
import socket
import time

import pytest

from harness.certificates import Authority
from harness.cleanup import at_end
from harness.node import WEIR, Node, weir
from harness.ports import free_port
from harness.process import Process

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
# weir's own client, and librdkafka.
CLIENTS = {"topics": ["topics", "--list"], "consume": ["consume", "--topic", "t", "--from-beginning", "--max-messages", 1]}


class Ports(Node):
    """A node with a listener for each security protocol. Its certificate is for 127.0.0.1 alone. The listener LOST advertises a name that
    doesn't exist."""

    def __init__(self, directory):
        super().__init__(directory)
        self.trusted, self.foreign = Authority(directory / "trusted"), Authority(directory / "foreign", "Another authority")
        self.ports = {"PLAINTEXT": self.port, **{name: free_port() for name in ("SSL", "SASL_PLAINTEXT", "SASL_SSL", "LOST")}}
        listeners = ",".join(f"{name}://127.0.0.1:{port}" for name, port in self.ports.items())
        self.settings = [f"listeners={listeners},CONTROLLER://127.0.0.1:0",
                         "advertised.listeners=" + listeners.replace("LOST://127.0.0.1", "LOST://lost..invalid"),
                         "listener.security.protocol.map=CONTROLLER:PLAINTEXT,LOST:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,"
                         "SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
                         f"ssl.keystore.location={self.trusted.issue('node', hosts='IP:127.0.0.1')}",
                         "sasl.enabled.mechanisms=PLAIN", f'sasl.jaas.config={PLAIN} user_alice="SECRET";']

    def address(self, listener, host="127.0.0.1"):
        return f"{host}:{self.ports[listener]}"

    def client(self, protocol, password="SECRET", mechanism="PLAIN", authority="trusted"):
        """Returns the flags of a client with these settings."""
        module = PLAIN if mechanism == "PLAIN" else "org.apache.kafka.common.security.scram.ScramLoginModule required"
        path = self.dir / "client.properties"
        path.write_text(f"security.protocol={protocol}\nssl.truststore.location={getattr(self, authority).file}\n"
                        f'sasl.mechanism={mechanism}\nsasl.jaas.config={module} username="alice" password="{password}";\n')
        return ["--command-config", path]


@pytest.fixture(scope="module")
def ports(tmp_path_factory):
    node = Ports(tmp_path_factory.mktemp("ports")).start()
    node.weir("produce --topic t", input="t\n")
    return node


@pytest.fixture
def silent():
    """The address of a server that accepts connections and never responds."""
    server = socket.create_server(("127.0.0.1", 0))
    at_end(server.close)
    return f"127.0.0.1:{server.getsockname()[1]}"


@pytest.mark.asan
@pytest.mark.parametrize("protocol", ["PLAINTEXT", "SASL_SSL"])
@pytest.mark.parametrize("command", CLIENTS.values(), ids=CLIENTS)
def test_servers_that_hang_dont_hold_up_a_command(ports, silent, tmp_path, command, protocol):
    """The lookup of a name without dots hangs for ever, because the resolver first reads HOSTALIASES, which is a pipe."""
    os.mkfifo(tmp_path / "aliases")
    servers = f"hanging:9092,{silent},{ports.address(protocol)}"
    done = weir(*command, "-b", servers, *ports.client(protocol), env={**os.environ, "HOSTALIASES": str(tmp_path / "aliases")})
    assert done.stdout == "t\n"


@pytest.mark.quiet
@pytest.mark.no_sanitizer
@pytest.mark.parametrize("command", CLIENTS.values(), ids=CLIENTS)
def test_a_command_ends_within_two_seconds_although_the_first_server_hangs(ports, silent, command):
    """librdkafka begins with any of the servers, so there are several turns."""
    for _ in range(4):
        began = time.monotonic()
        weir(*command, "-b", f"{silent},{ports.address('PLAINTEXT')}")
        assert time.monotonic() - began < 2


MISTAKES = {
    "wrong password": ("SASL_SSL", "127.0.0.1", ["SASL_SSL", "WRONG"], "the login at {} failed: Authentication failed"),
    "wrong mechanism": ("SASL_SSL", "127.0.0.1", ["SASL_SSL", "SECRET", "SCRAM-SHA-256"], "{} refused the SASL mechanism"),
    "no login": ("SASL_SSL", "127.0.0.1", ["SSL"], "{} closed the connection at the first request, so it probably expects a login"),
    "needless login": ("PLAINTEXT", "127.0.0.1", ["SASL_PLAINTEXT"], "{} doesn't take a login"),
    "no TLS": ("SASL_SSL", "127.0.0.1", ["PLAINTEXT"], "{} closed the connection without a response, so it probably expects TLS"),
    "needless TLS": ("PLAINTEXT", "127.0.0.1", ["SSL"], "{} didn't answer the TLS handshake"),
    "foreign authority": ("SSL", "127.0.0.1", ["SSL", "", "PLAIN", "foreign"], "the certificate of {} isn't from an authority"),
    "name not in the certificate": ("SSL", "localhost", ["SSL"], "the certificate of {} is for another host name"),
    "unknown name": ("PLAINTEXT", "no..such.invalid", ["PLAINTEXT"], "the host name in {} can't be resolved"),
}


@pytest.mark.asan
@pytest.mark.parametrize(("listener", "host", "client", "sentence"), MISTAKES.values(), ids=MISTAKES)
@pytest.mark.parametrize("command", CLIENTS.values(), ids=CLIENTS)
def test_each_mistake_has_its_own_sentence(ports, command, listener, host, client, sentence):
    address = ports.address(listener, host)
    error = weir(*command, "-b", address, *ports.client(*client), code=1).stderr
    assert error.startswith("weir: " + sentence.format(address)) and error.count("\n") == 1
    assert "WRONG" not in error
    assert re.search(r"[.;] (Check|check|Choose|Connect|Give|Name|Set) ", error), "it names the next step"


def test_a_failed_scram_login_of_an_old_librdkafka_says_that_kafka_4_refuses_it(tmp_path):
    node = Ports(tmp_path)
    node.settings.append("sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256")
    flags = node.start().client("SASL_SSL", mechanism="SCRAM-SHA-256")
    error = weir(*CLIENTS["consume"], "-b", node.address("SASL_SSL"), *flags, code=1).stderr
    assert ("Kafka 4" in error) == (ctypes.CDLL("librdkafka.so.1").rd_kafka_version() < 0x02060100)


@pytest.mark.asan
@pytest.mark.parametrize("command", ["produce --topic t", "perf produce --topic t --num-records 1 --record-size 1",
                                     "perf consume --topic t --num-records 1", "roll --dry-run", "status", "check", "report"])
def test_other_commands_report_a_wrong_password_too(ports, tmp_path, command):
    done = weir(*command.split(), "-b", ports.address("SASL_SSL"), *ports.client("SASL_SSL", "WRONG"), code=None, cwd=tmp_path)
    assert "the login at" in done.stderr


@pytest.mark.soak
@pytest.mark.parametrize("command", CLIENTS.values(), ids=CLIENTS)
def test_a_wrong_password_is_reported_although_another_server_hangs(ports, silent, command):
    servers = f"{silent},{ports.address('SASL_PLAINTEXT')}"
    assert "the login at" in weir(*command, "-b", servers, *ports.client("SASL_PLAINTEXT", "WRONG"), code=1, timeout=20).stderr


@pytest.mark.asan
def test_a_wrong_advertised_name_is_blamed_on_its_node(ports):
    sentence = f"the host name in {ports.address('LOST', 'lost..invalid')} (node 1) can't be resolved; check advertised.listeners"
    assert sentence in weir("get-offsets", "--topic", "t", "-b", ports.address("LOST"), code=1).stderr
    consumer = Process(ports.dir / "consumer", [WEIR, *CLIENTS["consume"], "-b", ports.address("LOST")])
    consumer.start().wait_for_output(sentence)
