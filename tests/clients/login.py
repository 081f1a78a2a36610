"""Shared helpers for the login tests.

A login program takes CA HOST:PORT,PROTOCOL,MECHANISM,USER,PASSWORD... It tries each login, and prints `ok`, `refused` or an error."""
from clients import toolchain
from harness import kafka
from harness.cluster import Cluster
from harness.node import COMBINED
from harness.ports import free_port
from harness.process import run

CLIENTS = {
    "java": lambda: kafka.java_program(kafka.SERVER, toolchain.HERE / "java/Login.java"),  # OAUTHBEARER needs more than the client's jar
    "librdkafka": lambda: toolchain.pypi_python("login_confluent.py"),
    "librdkafka-debian": lambda: toolchain.debian_python("login_confluent.py"),
    "kafka-python": lambda: toolchain.pypi_python("login_kafka_python.py"),
    "franz-go": lambda: [*toolchain.go("login"), "franz"],
    "sarama": lambda: [*toolchain.go("login"), "sarama"],
    "kafkajs": lambda: toolchain.node_js("login.js"),
}


class SecureNode:
    """One node with a PLAINTEXT listener and further ones. protocols: name of a listener -> its security protocol."""

    def __init__(self, directory, authority, protocols, settings):
        self.authority, self.protocols, self.ports = authority, protocols, {name: free_port() for name in protocols}
        self.node, = Cluster(directory, [COMBINED], settings).nodes
        listeners = ",".join(f"{name}://{self.address(name)}" for name in protocols)
        protocol_map = ",".join(f"{name}:{protocol}" for name, protocol in protocols.items())
        self.node.settings += [f"listeners=PLAINTEXT://{self.node.bootstrap},{listeners},CONTROLLER://{self.node.controller_address}",
                               f"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,{protocol_map},CONTROLLER:PLAINTEXT",
                               f"ssl.keystore.location={authority.issue('broker')}"]

    def address(self, listener):
        return f"localhost:{self.ports[listener]}"

    def check_logins(self, client, logins, env=None):
        """logins: description -> (listener, mechanism, user, password, expected result)."""
        words = [",".join([self.address(listener), self.protocols[listener], *rest]) for listener, *rest, _ in logins.values()]
        results = run(*CLIENTS[client](), self.authority.file, *words, env=env, timeout=600).stdout.splitlines()
        assert dict(zip(logins, results, strict=True)) == {description: login[-1] for description, login in logins.items()}
