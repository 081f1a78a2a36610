"""Profiles: which cluster and which login a command gets, and the cluster's name in a question."""
import json
import os
import shlex

import pytest

from harness import ROOT, documents
from harness.node import WEIR, Node, weir
from harness.process import run
from tools.support import on_terminal

pytestmark = [pytest.mark.basic, pytest.mark.asan]


@pytest.fixture(autouse=True)
def profiles(tmp_path, monkeypatch):
    """The directory of the profiles."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("XDG_CONFIG_HOME", raising=False)
    return tmp_path / ".config/weir/profiles"


@pytest.fixture
def prod(tmp_path):
    """A secure node with the topic `orders`, and its profile."""
    node = Node(tmp_path / "prod", flags=["--secure"]).start()
    weir("profiles", "add", "prod", "-b", node.bootstrap, "-c", "/dev/stdin", input=(node.data / "client.properties").read_text())
    weir("topics", "create", "orders", "--profile", "prod")
    yield node
    node.stop()


def check_commands_reach_orders(*flags):
    """Runs a command of each kind that reads the address by itself."""
    weir("produce", "orders", *flags, input='{"a": "one"}\n')
    for line, printed in (("topics", "orders"), ("consume orders --from-beginning --max-messages 1", "one"), ("sql 'SHOW TOPICS'", "orders"),
                          ("metadata dump", "orders")):
        assert printed in weir(*shlex.split(line), *flags).stdout, line
    assert "orders" in weir("metadata", "shell", *flags, input="ls /image/topics/byName\n").stdout


def test_a_profile_gives_every_kind_of_command_its_address_and_login(prod, monkeypatch):
    def run_all(*flags):
        check_commands_reach_orders(*flags)
        assert "admin" in weir("users", *flags).stdout

    monkeypatch.setenv("WEIR_PROFILE", "prod")
    run_all()
    for name in ("WEIR_PROFILE", "WEIR_BOOTSTRAP_SERVERS", "WEIR_COMMAND_CONFIG"):
        monkeypatch.setenv(name, "other")
    run_all("--profile", "prod")


def test_every_command_that_takes_an_address_takes_a_profile():
    _, *parts = (ROOT / "docs/commands.md").read_text().split("\n## weir ")
    assert [part.split("\n")[0] for part in parts if "--bootstrap-server HOST" in part and "`--profile NAME`" not in part] == ["profiles"]


def test_a_path_comes_before_the_profile_of_the_environment(prod, monkeypatch):
    weir("profiles", "add", "down", "-b", "127.0.0.1:1")
    monkeypatch.setenv("WEIR_PROFILE", "down")
    assert "orders" in weir("metadata", "shell", prod.data, input="ls /image/topics/byName\n").stdout


def test_the_login_of_a_profile_goes_to_no_other_cluster(prod, node, monkeypatch):
    """The other node has no TLS, so a command fails there if it uses the profile's settings."""
    assert "not both" in node.weir("topics --profile prod", code=2).stderr
    monkeypatch.setenv("WEIR_PROFILE", "prod")
    node.weir("topics create t")
    node.weir("produce t", input="one\n")
    weir("e2e-latency", node.bootstrap, "t", 1, "all", 1)
    assert node.weir("topics").stdout == "t\n"


def test_an_address_among_the_settings_of_a_command_line_gets_no_login_of_a_profile(prod, node, monkeypatch):
    """Kafka's producer benchmark is usually called in this way. The other node has no TLS."""
    line = f"perf produce --topic t --num-records 1 --record-size 1 --throughput -1 --producer-props bootstrap.servers={node.bootstrap}".split()
    node.weir("topics create t")
    assert "not both" in weir(*line, "--profile", "prod", code=2).stderr
    monkeypatch.setenv("WEIR_PROFILE", "prod")
    weir(*line)


@pytest.mark.parametrize("setting", ["bootstrap.servers", "metadata.broker.list"])
def test_a_flag_wins_over_the_address_in_a_file(node, tmp_path, setting):
    """Nothing listens at the file's address."""
    (tmp_path / "file").write_text(f"{setting}=127.0.0.1:1\n")
    weir("profiles", "add", "dev", "-b", node.bootstrap)
    node.weir("topics create orders")
    for flags in (["-b", node.bootstrap], ["--profile", "dev"]):
        check_commands_reach_orders(*flags, "--command-config", tmp_path / "file")


@pytest.mark.parametrize("variable, value", [("WEIR_BOOTSTRAP_SERVERS", "127.0.0.1:1"), ("WEIR_PROFILE", "down")])
def test_the_address_in_a_file_wins_over_the_environment(node, tmp_path, monkeypatch, variable, value):
    """Otherwise the file's login would go to a cluster that the command line doesn't name."""
    (tmp_path / "file").write_text(f"bootstrap.servers={node.bootstrap}\n")
    weir("profiles", "add", "down", "-b", "127.0.0.1:1")
    node.weir("topics create orders")
    monkeypatch.setenv(variable, value)
    check_commands_reach_orders("--command-config", tmp_path / "file")
    weir("sql", "-b", node.bootstrap, "CREATE STREAM s (a STRING) WITH (kafka_topic='orders', value_format='JSON')")
    assert node.bootstrap in weir("sql", "--flink", "-c", tmp_path / "file", "SELECT a FROM s EMIT CHANGES").stdout


def test_the_registrys_login_goes_to_another_registry_only_on_request(monkeypatch):
    """No registry listens, so a command that tries to send the login fails with the code 1."""
    weir("profiles", "add", "prod", "-b", "a:1", "-c", "/dev/stdin", input="schema.registry.url=http://127.0.0.1:1\nbasic.auth.user.info=me:SECRET")
    monkeypatch.setenv("WEIR_PROFILE", "prod")
    assert "another registry" in weir("schemas", "list", "--schema-registry", "http://127.0.0.1:2", code=2).stderr
    weir("schemas", "list", "--schema-registry", "http://127.0.0.1:2", "--profile", "prod", code=1)
    weir("schemas", "list", "--schema-registry", "http://127.0.0.1:1", code=1)


def test_an_error_shows_no_value_of_a_misspelt_setting():
    error = weir("consume", "t", "-c", "/dev/stdin", input="sasl.pasword=SECRET", code=2).stderr
    assert "sasl.pasword" in error and "SECRET" not in error


def test_command_config_replaces_the_login_of_a_profile(prod):
    weir("users", "create", "alice", "--password", "secret", "--profile", "prod")
    login = 'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="secret";'
    settings = f"{(prod.data / 'client.properties').read_text()}\n{login}\n"
    assert "User:alice" in weir("topics", "create", "t", "--profile", "prod", "-c", "/dev/stdin", input=settings, code=1).stderr


@pytest.mark.parametrize("other", ["WEIR_BOOTSTRAP_SERVERS", "WEIR_COMMAND_CONFIG"])
def test_variables_that_may_mean_two_clusters_are_refused(other, monkeypatch, tmp_path):
    weir("profiles", "add", "dev", "-b", "127.0.0.1:1")
    monkeypatch.setenv("WEIR_PROFILE", "dev")
    monkeypatch.setenv(other, "127.0.0.1:2")
    assert f"both WEIR_PROFILE and {other} are set" in weir("topics", code=2).stderr
    (tmp_path / "kafka-topics.sh").symlink_to(WEIR)
    assert f"both WEIR_PROFILE and {other} are set" in run(tmp_path / "kafka-topics.sh", "--delete", "--topic", "x", code=1).stderr


def test_kafkas_scripts_use_a_profile_only_if_a_flag_asks(prod, node, tmp_path):
    script = tmp_path / "kafka-topics.sh"
    script.symlink_to(WEIR)
    node.weir("topics create t")
    (tmp_path / "file").write_text(f"bootstrap.servers={node.bootstrap}\n")
    env = {**os.environ, "WEIR_PROFILE": "unknown"}
    assert run(script, "--list", "--command-config", tmp_path / "file", env=env).stdout == "t\n"
    assert run(script, "--list", "--profile", "prod", env=env).stdout == "orders\n"


def test_the_question_before_a_deletion_names_the_cluster(prod, node):
    def cluster_line(brokers, command):
        return next(line for line in on_terminal(brokers, command, typed="n\n", code=1).splitlines() if line.startswith("Cluster:"))

    prod_id = weir("cluster", "cluster-id", "--profile", "prod").stdout.split()[-1]
    assert cluster_line(None, "topics delete orders --profile prod") == f"Cluster: profile prod, {prod.bootstrap}, id {prod_id}"
    node.weir("topics create t")
    expected = f"Cluster: {node.bootstrap}, id {node.weir('cluster cluster-id').stdout.split()[-1]}"
    assert cluster_line(node, "topics delete t") == expected


def test_the_question_names_no_profile_if_a_file_has_led_elsewhere(node, tmp_path, monkeypatch):
    weir("profiles", "add", "dev", "-b", "127.0.0.1:1")
    monkeypatch.setenv("WEIR_PROFILE", "dev")
    node.weir("topics create t")
    (tmp_path / "other").write_text(f"bootstrap.servers={node.bootstrap}\n")
    assert f"Cluster: {node.bootstrap}, id" in on_terminal(None, f"topics delete t -c {tmp_path}/other", typed="n\n", code=1)


def test_a_profile_is_private_and_its_list_shows_no_secret(profiles, monkeypatch):
    weir("profiles", "add", "prod", "-c", "/dev/stdin", input="bootstrap.servers=a:1\nsecurity.protocol=SSL\nssl.key.password=SECRET")
    weir("profiles", "add", "dev", "-b", "b:2")
    assert [path.stat().st_mode & 0o777 for path in (profiles, profiles / "prod.properties")] == [0o700, 0o600]
    monkeypatch.setenv("WEIR_PROFILE", "dev")
    listed = weir("profiles", "--json")
    assert [(p["name"], p["bootstrapServers"], p["chosen"]) for p in json.loads(listed.stdout)] == [("dev", "b:2", True), ("prod", "a:1", False)]
    assert "SECRET" not in listed.stdout + weir("profiles").stdout and not listed.stderr
    (profiles / "prod.properties").chmod(0o644)
    assert f"chmod 600 {profiles}/prod.properties" in weir("profiles").stderr


def test_a_profile_is_neither_replaced_nor_removed_by_accident(profiles):
    weir("profiles", "add", "dev", "-b", "a:1")
    assert "exists already" in weir("profiles", "add", "dev", "-b", "b:2", code=1).stderr
    assert "--yes" in weir("profiles", "remove", "dev", code=1).stderr
    assert (profiles / "dev.properties").read_text() == "bootstrap.servers=a:1\n"
    weir("profiles", "remove", "dev", "--yes")
    assert not list(profiles.iterdir())


@pytest.mark.parametrize("line, advice", [
    ("topics --profile dew", "did you mean dev?"),
    ("topics --profile ../profiles/dev", "there is no profile"),
    ("topics --profile other --profile dev", "only once"),
    ("--profile dev topics list", "flags come after the command: weir COMMAND --profile"),
    ("topics --profile empty", "add bootstrap.servers=HOST:PORT"),
    ("profiles add ../x -b a:1", "only letters"),
    ("profiles add x", "needs the cluster's address"),
    ("profiles add x -b host", "takes host:port"),
])
def test_a_mistake_gets_advice(profiles, line, advice):
    weir("profiles", "add", "dev", "-b", "a:1")
    (profiles / "empty.properties").touch()
    assert advice in weir(*line.split(), code=2).stderr


def test_the_manuals_commands_for_profiles_users_and_quotas_work(prod, tmp_path):
    env = {**os.environ, "PATH": f"{WEIR.parent}:{os.environ['PATH']}", "XDG_CONFIG_HOME": str(tmp_path / "other"),
           "WEIR_BOOTSTRAP_SERVERS": prod.bootstrap, "WEIR_COMMAND_CONFIG": str(prod.data / "client.properties")}
    for page, heading in (("manual", "Work with several clusters"), ("security", "Users and ACLs")):
        for _, command in documents.prompted(documents.sections((ROOT / f"docs/{page}.md").read_text())[heading]):
            run("bash", "-ec", command, env=env)
    assert (tmp_path / "other/weir/profiles").is_dir()
