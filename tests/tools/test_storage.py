"""`weir storage` and `weir format`."""
import re

import pytest

from harness.node import CLUSTER_ID, WEIR, weir
from harness.process import Process

pytestmark = [pytest.mark.basic, pytest.mark.asan]


@pytest.fixture
def config(tmp_path):
    """The settings of a node with two log directories, whose voters aren't fixed by a setting."""
    path = tmp_path / "server.properties"
    path.write_text("process.roles=broker,controller\nnode.id=4\ncontroller.listener.names=CONTROLLER\n"
                    "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0\n"
                    f"controller.quorum.bootstrap.servers=127.0.0.1:1\nlog.dirs={tmp_path}/a/b,{tmp_path}/c\n")
    return path


def test_directories_are_formatted_once_and_info_describes_them(config, tmp_path):
    cluster_id = weir("random-uuid").stdout.strip()
    flags = ["-t", cluster_id, "-c", config]
    assert "you must specify one of the following: --standalone, " in weir("format", *flags, code=1).stderr
    assert weir("storage", "format", *flags, "--standalone").stdout == (
        f"Formatting dynamic metadata voter directory {tmp_path}/a/b with metadata.version 4.4-IV2.\n"
        f"Formatting data directory {tmp_path}/c with metadata.version 4.4-IV2.\n")
    assert "is already formatted" in weir("format", "-s", *flags, code=1).stderr
    assert weir("format", "-g", "-s", *flags).stdout == "All of the log directories are already formatted.\n"
    assert weir("storage", "info", "-c", config).stdout.startswith(
        f"Found log directories:\n  {tmp_path}/a/b\n  {tmp_path}/c\n\nFound metadata: {{cluster.id={cluster_id}, directory.id=")


@pytest.mark.parametrize("flags, message", [("-s -N", "-N: not allowed with argument --standalone/-s"),
                                            ("-r 3.2", "there is no release version"),
                                            ("-s -f metadata.version=34", "metadata.version must be from 7 to 33")])
def test_wrong_flags_are_refused(config, flags, message):
    assert message in weir("format", *flags.split(), "-c", config, code=2).stderr


def test_a_node_starts_with_an_older_release_version(config, tmp_path):
    assert weir("format", "-s", "-r", "3.9-IV0", "-t", CLUSTER_ID, "-c", config).stdout.startswith(
        f"Formatting dynamic metadata voter directory {tmp_path}/a/b with metadata.version 3.9-IV0.\n")
    Process(tmp_path, [WEIR, "server", "--config", config]).start().wait_for_output("ready for clients").stop()
    assert '{"name":"metadata.version","featureLevel":21}' in weir("metadata", "dump", tmp_path / "a/b").stdout


@pytest.mark.parametrize("flags, secret, levels", [
    ("", "", {"share": 2, "streams": 1}),
    ("-f share.version=1 -f streams.version=0 -f weir.version=1", "", {"share": 1, "weir": 1}),
    ("", "s", {"share": 2, "streams": 1}),
    ("-r 4.3", "s", {"share": 1, "streams": 1})])
def test_a_new_cluster_has_a_weir_version_only_if_the_operator_asks(config, tmp_path, flags, secret, levels):
    config.write_text(config.read_text() + f"delegation.token.secret.key={secret}\n")
    weir("format", "-s", *flags.split(), "-t", CLUSTER_ID, "-c", config)
    Process(tmp_path, [WEIR, "server", "--config", config]).start().wait_for_output("ready for clients").stop()
    found = re.findall(r'"(share|streams|weir).version","featureLevel":(\d)', weir("metadata", "dump", tmp_path / "a/b").stdout)
    assert {name: int(level) for name, level in found} == levels


def test_version_mapping_lists_the_features_of_a_release():
    assert weir("storage", "version-mapping", "-r", "3.7").stdout.startswith("metadata.version=19 (3.7)\nkraft.version=0\n")
