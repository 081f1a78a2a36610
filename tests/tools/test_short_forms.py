"""Words in the place of Kafka's flags, as in `weir topics create orders`."""
import os
import re
import shutil

import pytest

from harness import ROOT
from harness.node import WEIR, weir
from harness.process import run

pytestmark = [pytest.mark.basic, pytest.mark.asan]

NO_BROKER = ["--bootstrap-server", "127.0.0.1:1"]


def test_a_topic_is_created_written_read_and_deleted_by_words(node):
    assert node.weir("topics create orders").stdout == "Created topic orders.\n"
    assert node.weir("topics").stdout == node.weir("topics list").stdout == "orders\n"
    node.weir("topics alter orders --partitions 2")
    assert "PartitionCount: 2" in node.weir("topics describe orders").stdout
    node.weir("produce orders --sync", input="first\n")
    assert node.weir("consume --from-beginning orders --max-messages 1").stdout == "first\n"
    node.weir("topics delete orders")
    node.weir("topics delete orders --if-exists")
    assert node.weir("topics").stdout == ""


def test_the_address_may_stand_between_the_two_words_of_a_command(node):
    node.weir("topics create orders")
    node.weir("topics delete orders")
    weir("topics", "-b", node.bootstrap, "undelete", "orders")
    weir("topics", "-b", node.bootstrap, "create", "undelete")
    assert node.weir("topics --exclude-internal").stdout == "orders\nundelete\n"


def test_the_commands_that_a_new_node_suggests_work(node):
    node.wait_for_output("Ctrl-C here")
    create, produce, consume = re.findall(r"(?m)^  (.* hello .*)", node.output())
    assert run("sh", "-c", f"{create} && {produce} && {consume} --max-messages 1", cwd=node.dir).stdout.endswith("\na first record\n")


def test_groups_are_listed_described_and_deleted_by_words(node):
    node.weir("topics create orders")
    for group in ("billing", "list"):
        node.weir(f"groups reset-offsets {group} --topic orders --to-earliest --execute")
    assert node.weir("consumer-groups").stdout == "billing\nlist\n"
    assert node.weir("groups").stdout == node.weir("groups list").stdout == node.weir("groups --list").stdout
    assert node.json("groups", "describe", "billing") == node.json("consumer-groups --describe --group billing")
    node.weir("groups delete list billing")
    assert node.json("groups") == []


def test_a_misspelt_topic_gets_a_suggestion_and_only_kafkas_flag_creates_it(node):
    node.weir("topics create orders")
    for command in ("produce", "consume", "consume --group g", "share-consume", "topics describe", "topics --describe", "topics delete"):
        assert node.weir(command, "ordres", input="a\n", code=1).stderr == "weir: there is no topic ordres; did you mean orders?\n", command
    assert "did you mean orders?" in node.weir("consume ORDERS", code=1).stderr
    assert "`weir topics create payments`" in node.weir("produce payments", input="a\n", code=1).stderr
    node.weir("produce --topic other --sync", input="a\n")
    assert node.weir("topics --exclude-internal").stdout == "orders\nother\n"


def test_a_word_is_no_regular_expression(node):
    for topic in ("a.b", "a-b"):
        node.weir("topics create", topic)
    assert "for a regular expression, write --topic '.*'" in node.weir("topics delete .*", code=1).stderr
    node.weir("topics create a.c")
    node.weir("topics delete --topic .*c")
    node.weir("topics delete a.b")
    assert node.weir("topics").stdout == "a-b\n"


@pytest.mark.parametrize("line, error", [
    ("topics craete orders", 'did you mean "create"? `weir topics --help`'),
    ("groups descibe billing", 'did you mean "describe"?'),
    ("groups delete offsets billing", 'did you mean "delete-offsets"'),
    ("topics orders", "the actions are list, create, describe, alter, delete"),
    ("topics delete", "NAME is missing"),
    ("topics delete a b", '"b" is an unexpected argument'),
    ("topics delete a --topic b", '"a" is an unexpected argument'),
    ("topics list a", '"a" is an unexpected argument'),
    ("topics describe a --delete", "takes one of"),
    ("topics --topic a", "takes one of"),
    ("consumer-groups validate-regex", "needs one of"),
])
def test_unclear_words_are_refused(line, error):
    assert error in weir(*line.split(), *NO_BROKER, code=2).stderr


@pytest.mark.parametrize("line, error", [
    ("kafka-topics.sh", "takes one of"),
    ("kafka-topics.sh create orders", "unexpected argument"),
    ("kafka-groups.sh describe billing", "unexpected argument"),
    ("kafka-console-producer.sh orders", "unexpected argument"),
])
def test_kafkas_scripts_have_no_short_forms(tmp_path, line, error):
    name, *words = line.split()
    (tmp_path / name).symlink_to(WEIR)
    assert error in run(tmp_path / name, *words, *NO_BROKER, code=1).stderr
    assert "Short forms" not in run(tmp_path / name, "--help").stdout


def test_each_documented_form_is_accepted_as_its_flags_are(tmp_path):
    def run_form(line):
        line = re.sub(r"\[?USER\.\.\.\]?$", "User:a --topic t", line.replace("[list]", ""))  # ACLs need a principal and a resource
        line += " --operation Read" if re.match(r"acls (--)?add", line) else ""
        shutil.rmtree(tmp_path / "weir", ignore_errors=True)  # the profile of the line before
        return weir(*line.split(), *NO_BROKER, input="", code=None, env={**os.environ, "XDG_CONFIG_HOME": str(tmp_path)})

    forms = re.findall(r"(?m)^\| `weir (.*)` \| `weir (.*)` \|$", (ROOT / "docs/commands.md").read_text())
    assert ("topics create TOPIC", "topics --create --topic TOPIC") in forms
    for form in (form for form in forms if "watch" not in form[0]):  # it waits for a broker until Ctrl-C
        short, long = map(run_form, form)
        assert (short.returncode, short.stdout, short.stderr) == (long.returncode, long.stdout, long.stderr), form
