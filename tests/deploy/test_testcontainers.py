"""The Kafka modules of Testcontainers start the image. Each program in testcontainers/ prints the address of its node, and waits."""
import re
import shutil
from pathlib import Path

import pytest

from clients.toolchain import BUILD_S, need, run_go
from deploy.containers import IMAGE, TAG
from deploy.docker import NEEDS, Docker
from harness import kafka
from harness.cache import cached, pypi_environment
from harness.node import weir
from harness.process import Process, run

pytestmark = [pytest.mark.soak, pytest.mark.root, pytest.mark.no_sanitizer, NEEDS]

HERE = Path(__file__).parent / "testcontainers"
PYPI = ["testcontainers==4.16.0", "packaging"]  # the first imports the second without asking for it
NPM = "@testcontainers/kafka@12.2.0"
# Ryuk removes forgotten containers, and would come from a registry. The others say that the engine is here, even if we are in a container.
VARIABLES = {"TESTCONTAINERS_RYUK_DISABLED": "true", "TESTCONTAINERS_HOST_OVERRIDE": "localhost",
             "TESTCONTAINERS_CONNECTION_MODE": "docker_host"}


def java():
    need("java", "javac", "mvn")
    return kafka.java_program("testcontainers", HERE / "StartContainer.java")


def python():
    return [pypi_environment("testcontainers-python", PYPI) / "bin/python", HERE / "start.py"]


def python_with_kraft():
    return [*python(), "--kraft"]


def go():
    sources = [HERE / "start.go", HERE / "go.mod"]
    return [cached("testcontainers-go", sources, lambda directory: run_go("build", "-o", directory / "start", cwd=HERE)) / "start"]


def node_js():
    def install(directory):
        shutil.copy(HERE / "start.mjs", directory)
        run("npm", "install", "--prefix", directory, "--ignore-scripts", "--no-audit", "--no-fund", NPM, timeout=BUILD_S)
    need("node", "npm")
    return ["node", cached("testcontainers-node", [NPM, HERE / "start.mjs"], install) / "start.mjs"]


@pytest.mark.parametrize("library, tag", [(java, TAG), (python, TAG), (go, TAG), (node_js, TAG),
                                          (python_with_kraft, "weir:8.0.0"), (node_js, "weir:8.0.0")])
def test_library_starts_a_node_that_serves_a_group(library, tag, tmp_path):
    """No line of the library's script fails. Python and Node.js take the tag for a version of Confluent's: with ours they start a
    ZooKeeper, and with 8.0.0 they don't."""
    command = library()
    docker = Docker(tmp_path / "engine")
    docker("load", "-i", IMAGE)
    docker("tag", TAG, tag)
    program = Process(tmp_path, [*command, tag], docker.env | VARIABLES).start()
    address = program.wait_until("the node runs", lambda: re.search(r"bootstrap server: (\S+)\n", program.output()))[1]
    if library is node_js:
        # In @testcontainers/kafka 12.2.0, start() skips its wait for the broker's port. The other libraries must wait by themselves.
        program.wait_until("the node listens", lambda: "Kafka Server started" in docker("logs", docker("ps", "--quiet")))
    flags = ["--bootstrap-server", address, "--topic", "t"]
    weir("produce", *flags, input="a record\n")
    assert weir("consume", *flags, "--group", "g", "--from-beginning", "--max-messages", 1).stdout == "a record\n"
    assert not re.search("Permission denied|not found|No such file", docker("logs", docker("ps", "--quiet")))
