"""Runs the serializers of real clients. Each is a program that answers a line of JSON with a line of JSON. It makes a new client for
each request, so that no cache hides what the registry says.

A request has `urls`, perhaps `user`, `password` and `authority`, and the members of orders.schema(). With `value`, the response has the
serialized `data` in base64, and the reverse. Otherwise it has the client's `error`."""
import base64
import json
import subprocess
from pathlib import Path

from clients import toolchain
from harness.cache import cached
from harness.cleanup import at_end
from schemas import oracles, orders

PROGRAMS = Path(__file__).parent / "clients"


def go(library):
    def build(directory):
        toolchain.run_go("build", "-o", directory / "serializer", ".", cwd=PROGRAMS / "go", cgo=True)
    return [cached("schema-go", toolchain.files(PROGRAMS / "go"), build) / "serializer", library]


COMMANDS = {
    "confluent-python": lambda: toolchain.python(oracles.python(), "serializer_confluent.py"),
    "confluent-javascript": lambda: ["node", toolchain.node_project("schema-node", PROGRAMS / "node") / "serializer.js"],
    "confluent-go": lambda: go("confluent"),
    "franz-go": lambda: go("franz"),
}


class ClientError(Exception):
    pass


class Unavailable(ClientError):
    """The registry has said that it has no leader."""


def id_of(data):
    assert data[0] == 0
    return int.from_bytes(data[1:5], "big")


class Serializer:
    def __init__(self, name, urls, **login):
        self.name, self.urls, self.login = name, urls, login
        self.process = subprocess.Popen(COMMANDS[name](), stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8")
        at_end(self.process.communicate)
        at_end(self.process.kill)

    def ask(self, format, version, **more):
        print(json.dumps({"urls": self.urls, **self.login, **orders.schema(format, version), **more}), file=self.process.stdin, flush=True)
        response = json.loads(self.process.stdout.readline())
        if error := response.get("error"):
            raise (Unavailable if "The registry isn't available" in error else ClientError)(f"{self.name}, {format}: {error}")
        return response

    def write(self, format, version, register=True):
        """Serializes an order whose customer is this client's name. Only the program in Python can be told not to register."""
        return base64.b64decode(self.ask(format, version, value=orders.value(version, self.name), register=register)["data"])

    def read(self, format, version, data):
        """`version` is the reader's."""
        return self.ask(format, version, data=base64.b64encode(data).decode())["value"]
