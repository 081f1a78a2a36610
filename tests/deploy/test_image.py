"""The container image that `make image` builds, and the one that `docker compose up` builds."""
import pytest

from deploy import debian
from deploy.containers import IMAGE, READY, TAG, check_ui, unpack_image
from deploy.docker import NEEDS, Docker
from harness import BUILD
from harness.node import weir
from harness.process import run
from harness.wait import until

pytestmark = [pytest.mark.soak, pytest.mark.root, pytest.mark.no_sanitizer, NEEDS]

TALK = """/opt/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9092 --create --topic t &&
echo 'a record' | kafka-console-producer.sh --bootstrap-server localhost:9092 --topic t"""


@pytest.fixture
def docker(tmp_path):
    return Docker(tmp_path / "engine")


def read_topic(servers, count):
    return weir("consume", "--bootstrap-server", servers, "--topic", "t", "--from-beginning", "--max-messages", count).stdout


def check_out_as_on_windows(directory):
    """Returns the sources as git writes them with the default of Windows, and without their history."""
    debian.copy_sources(directory / "origin")
    run("git", "init", cwd=directory / "origin")
    run("git", "add", ".", cwd=directory / "origin")
    run("git", "-c", "core.autocrlf=true", "checkout-index", "--all", f"--prefix={directory}/clone/", cwd=directory / "origin")
    return directory / "clone"


def test_image_is_smaller_than_60_mb():
    assert IMAGE.stat().st_size < 60_000_000


def test_image_has_the_licences_of_weir_and_of_every_package(tmp_path):
    root = unpack_image(tmp_path)
    debian.check_licences(root / "usr/share/doc/weir")
    packages = run("chroot", root, "dpkg-query", "--show", "--showformat=${Package} ").stdout.split()
    assert packages and [name for name in packages if not (root / "usr/share/doc" / name / "copyright").exists()] == []


@pytest.mark.parametrize("flags, user", [([], "1000"), (["--read-only", "--cap-drop=ALL", "--user=12345"], "12345")],
                         ids=["plain", "read_only"])
def test_docker_runs_the_image_without_any_setting_and_stops_it_cleanly(docker, flags, user):
    docker("load", "-i", IMAGE)
    docker("run", "--detach", "--name", "weir", "-p", "127.0.0.1:9092:9092", "-v", "weir:/var/lib/kafka/data", *flags, TAG)
    until("the node is ready", lambda: READY in docker("logs", "weir"), state=lambda: docker("logs", "weir"))
    assert run("ps", "-o", "uid=,comm=", docker("inspect", "-f", "{{.State.Pid}}", "weir")).stdout.split() == [user, "weir"]
    docker("exec", "weir", "sh", "-c", TALK)
    assert read_topic("localhost:9092", 1) == "a record\n"
    docker("stop", "weir")
    assert docker("inspect", "-f", "{{.State.ExitCode}}", "weir") == "0"
    assert any("INFO" in line and "stopped" in line for line in docker("logs", "weir").splitlines())


@pytest.mark.timeout(2400)
def test_compose_up_in_a_clone_builds_the_image_and_starts_the_cluster(docker, tmp_path):
    """The cluster survives the loss of a node, and keeps its records through `down`."""
    clone, servers = check_out_as_on_windows(tmp_path), "127.0.0.1:9092,127.0.0.1:9192,127.0.0.1:9292"

    def compose(*words):
        return docker("compose", *words, cwd=clone, timeout=debian.BUILD_S)

    docker("import", BUILD / "base-image.tar", "debian:13-slim")
    compose("up", "--detach", "--wait")
    weir("produce", "--bootstrap-server", servers, "--topic", "t", input="a record\n")
    check_ui(lambda: compose("logs", "ui"))
    compose("kill", "weir1")
    weir("produce", "--bootstrap-server", servers, "--topic", "t", input="another\n")
    compose("down")
    compose("up", "--detach", "--wait")
    assert read_topic(servers, 2) == "a record\nanother\n"


def test_the_image_is_built_with_debians_security_fixes():
    assert "trixie-security" in run("tar", "-xOf", BUILD / "base-image.tar", "./etc/apt/sources.list").stdout
