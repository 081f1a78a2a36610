"""What all commands have in common, and the help texts."""
import json
import os
import signal
import subprocess
import sys

import pytest

from harness import ROOT
from harness.node import WEIR, weir
from harness.process import Process, run
from harness.wait import LIMIT
from tools.hostile_broker import HostileBroker
from tools.support import on_terminal

pytestmark = [pytest.mark.basic, pytest.mark.asan]


def test_the_server_prints_its_ports_as_json_and_stops_at_ctrl_c(tmp_path):
    server = Process(tmp_path, [WEIR, "server", "--data", "data", "--port", 0, "--json"], only_stdout=True).start()
    [line] = server.wait_until("it is ready", lambda: [line for line in server.output().split("\n")[:-1] if line.startswith("{")])
    broker, controller = json.loads(line)["ports"]
    weir("cluster", "cluster-id", "--bootstrap-server", f"127.0.0.1:{broker}")
    weir("cluster", "cluster-id", "--bootstrap-controller", f"127.0.0.1:{controller}")
    server.stop(signal.SIGINT)


def test_the_server_prints_its_ready_line_to_stdout(tmp_path):
    server = Process(tmp_path, [WEIR, "server", "--data", "data", "--port", 0, "--ready-line", "READY"], only_stdout=True)
    server.start().wait_for_output("READY\n").stop()


def test_the_name_of_kafkas_script_chooses_the_command(node, tmp_path):
    script = tmp_path / "kafka-topics.sh"
    script.symlink_to(WEIR)
    assert run(script, "--bootstrap-server", node.bootstrap, "--create", "--topic", "s").stdout == "Created topic s.\n"


def test_the_environment_gives_the_default_of_bootstrap_server(node):
    node.weir("topics --create --topic t")
    for command in ("cluster cluster-id", "topics --list", "get-offsets"):
        weir(*command.split(), env={**os.environ, "WEIR_BOOTSTRAP_SERVERS": node.bootstrap})


def test_a_terminal_that_does_not_know_its_size_is_asked_for_confirmation(node):
    node.weir("topics --create --topic t")
    assert "Go on? [y/N]" in on_terminal(node, "topics --delete --topic t", columns=0, typed="n\n", code=1)


def test_a_closed_pipe_ends_a_command_silently(node):
    """A consumer ends even if no record arrives."""
    node.weir("topics --create --topic t")
    node.weir("produce --topic t", input="a record\n")
    read, write = os.pipe()
    os.close(read)
    with open(write) as pipe:
        for command in ("api-versions", "consume --topic t", "consume --topic t --from-beginning --json",
                        "perf produce --topic t --num-records 1 --record-size 1"):
            done = subprocess.run([WEIR, *command.split(), "-b", node.bootstrap], stdout=pipe, stderr=subprocess.PIPE, timeout=LIMIT)
            assert (done.returncode, done.stderr) == (128 + signal.SIGPIPE, b""), command


def test_a_consumer_whose_pipe_is_closed_leaves_its_group(node):
    node.weir("topics --create --topic t")
    node.weir("produce --topic t", input="first\nsecond\n")
    done = run("sh", "-c", f"{WEIR} consume -b {node.bootstrap} --topic t --group g --from-beginning | head -1")
    assert (done.stdout, done.stderr) == ("first\n", "")
    assert "Empty" in node.weir("consumer-groups --describe --group g --state").stdout


@pytest.mark.parametrize("command", ["topics --list", "consume --topic x"])
def test_a_refused_connection_is_reported(command):
    assert weir(*command.split(), "--bootstrap-server", "127.0.0.1:1", code=1).stderr.startswith("weir: no broker listens at 127.0.0.1:1;")


def test_escape_sequences_are_printed_from_records_but_not_from_names(node):
    group = "g\x1b]0;title\x07\r\x9b"
    node.weir("topics --create --topic escapes")
    node.weir("produce --topic escapes", input="\x1b[1m\n")
    assert node.weir("consume --topic escapes --from-beginning --max-messages 1", "--group", group).stdout == "\x1b[1m\n"
    for command in ("consumer-groups --list", "consumer-groups --describe --all-groups", "groups --list"):
        assert r"\u001b]0;title\u0007\u000d\u009b" in node.weir(command).stdout, command
    assert json.dumps(group) in json.dumps(node.json("consumer-groups --list"))
    node.weir("consumer-groups --delete", "--group", group)


def test_consume_and_produce_distrust_the_broker():
    """`consume` and `produce` reject invalid topic names from a broker, and print its error message without escape sequences."""
    broker = HostileBroker([b"x" * 600, b"^(", b"t"])
    assert broker.weir("consume --include .* --timeout-ms 1").stdout == ""
    error = broker.weir("consume --include .* --group g", code=1).stderr
    assert r"no \u001b[2J" in error and "\x1b" not in error
    assert "isn't a valid topic name" in broker.weir("produce", "--topic", "x" * 600, input="a\n", code=1).stderr


def test_settings_explains_the_settings_that_match_a_word():
    assert "retention.ms" in weir("settings", "retention.ms").stdout
    assert "  retention.ms" not in weir("settings", "segment.ms").stdout
    assert "no setting has" in weir("settings", "nobody", code=1).stderr


def test_settings_explains_internal_state_only_for_its_whole_name():
    assert "balancer.moves" not in weir("settings").stdout + weir("settings", "balancer").stdout
    assert "balancer.moves" in weir("settings", "balancer.moves").stdout


@pytest.mark.parametrize("line, same, text", [
    ("help topics", "topics --help", "--create"),
    ("help kafka-topics.sh", "topics -h", "--create"),
    ("help lab start", "lab start --help", "--nodes"),
    ("help lab", "lab --help", "  lab kill  "),
    ("help metadata", "metadata -h", "  metadata blame  "),
    ("perf help", "perf --help", "  perf consume  "),
    ("help cluster unregister", "cluster unregister --help", "\n  unregister  "),
])
def test_help_comes_before_or_after_a_command(line, same, text):
    shown = weir(*line.split()).stdout
    assert text in shown and "Everyday commands" not in shown and shown == weir(*same.split()).stdout


def test_help_for_an_unknown_command_is_an_error():
    assert 'did you mean "topics"' in weir("help", "topcs", code=2).stderr
    assert "lab needs one of start" in weir("help", "lab", "begin", code=2).stderr


def test_help_groups_the_commands_under_headings_within_100_columns():
    lines = weir("--help").stdout.splitlines()
    assert max(map(len, lines)) <= 100
    assert lines[2] == "Everyday commands" and lines[3].split()[0] == "server"
    assert sum(line.startswith("  ") for line in lines) == (ROOT / "tools/cli/commands.def").read_text().count("\nCOMMAND(")


def test_manual_pages_are_made_from_the_help_texts(tmp_path):
    run(sys.executable, ROOT / "deploy/generate.py", WEIR, "--man", tmp_path)
    assert ".SS weir \\&status\n" in (tmp_path / "weir.1").read_text()
    assert "min.insync.replicas" in (tmp_path / "weir.properties.5").read_text()


def test_the_shell_completes_commands_actions_flags_and_profiles(tmp_path):
    run(sys.executable, ROOT / "deploy/generate.py", WEIR, "--man", tmp_path)
    env = {**os.environ, "XDG_CONFIG_HOME": str(tmp_path)}
    weir("profiles", "add", "prod", "-b", "a:1", env=env)
    script = 'source "$0"; COMP_WORDS=(weir "$@"); COMP_CWORD=$#; _weir; echo "${COMPREPLY[@]}"'
    for line, offered in (("us", "users"), ("users se", "set-password"), ("topics list", "list list-deleted"), ("topics list --si", "--sizes"),
                          ("users create ", ""), ("topics --profile p", "prod"), ("profiles remove ", "prod")):
        assert sorted(run("bash", "-c", script, tmp_path / "weir.bash-completion", *line.split(" "), env=env).stdout.split()) == offered.split()
