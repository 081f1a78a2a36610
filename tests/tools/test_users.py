"""`weir users`, `weir quotas` and the short forms of `weir acls`, on a secure node."""
import os
import pty
import subprocess

import pytest

from harness.cleanup import at_end
from harness.node import WEIR, Node, weir
from harness.process import run
from harness.wait import LIMIT
from tools.support import on_terminal

pytestmark = [pytest.mark.basic, pytest.mark.asan]


@pytest.fixture
def secure(tmp_path, monkeypatch):
    """A node on which commands log in as admin."""
    node = Node(tmp_path / "node", flags=["--secure"]).start()
    monkeypatch.setenv("WEIR_COMMAND_CONFIG", str(node.data / "client.properties"))
    yield node
    node.stop()


def as_user(node, command, user, password, mechanism="SCRAM-SHA-512"):
    module = f'org.apache.kafka.common.security.scram.ScramLoginModule required username="{user}" password="{password}";'
    settings = f"{(node.data / 'client.properties').read_text()}\nsasl.mechanism={mechanism}\nsasl.jaas.config={module}\n"
    return node.weir(command, "-c", "/dev/stdin", input=settings, code=None)


def logs_in(node, *login):
    return as_user(node, "cluster cluster-id", *login).returncode == 0


def type_passwords(node, command, *passwords):
    """Types each password after its prompt. Returns the exit code, and what the terminal has shown."""
    ours, theirs = pty.openpty()
    process = subprocess.Popen([WEIR, *command.split(), "-b", node.bootstrap], stdin=theirs, stdout=theirs, stderr=theirs)
    at_end(process.kill)
    os.close(theirs)
    shown = b""
    with open(ours, "rb", 0) as terminal:
        for n, password in enumerate(passwords):
            while shown.count(b": ") <= n:
                shown += terminal.read(4096)
            os.write(ours, f"{password}\n".encode())
        code = process.wait(LIMIT)
        return code, (shown + terminal.read(4096)).decode()


def acls(node):
    return sorted((a["principal"], a["operation"], a["resourceName"]) for a in node.json("acls"))


def quotas(node, *words):
    return [(q["entity"], q["name"], q["value"]) for q in node.json("quotas list", *words)]


# ---- users ----

def test_a_user_logs_in_from_its_creation_until_its_deletion(secure):
    """The password has characters that Kafka's syntax can't express."""
    secure.weir("users create alice --password-file /dev/stdin", input="a,b]=c d\n")
    assert logs_in(secure, "alice", "a,b]=c d") and secure.weir("users").stdout == "admin\nalice\n"
    assert "--yes" in secure.weir("users delete alice", code=1).stderr and logs_in(secure, "alice", "a,b]=c d")
    assert "`weir acls remove alice`" in secure.weir("users delete alice --yes").stdout
    assert not logs_in(secure, "alice", "a,b]=c d") and secure.weir("users").stdout == "admin\n"


def test_a_terminal_asks_for_the_password_twice_and_doesnt_show_it(secure):
    code, shown = type_passwords(secure, "users create alice", "first", "typo")
    assert code == 1 and "differ" in shown and secure.weir("users").stdout == "admin\n"
    code, shown = type_passwords(secure, "users create alice", "first", "first")
    assert code == 0 and "first" not in shown and logs_in(secure, "alice", "first")


def test_a_new_password_replaces_the_old_one_for_every_mechanism(secure):
    secure.weir("users create alice --password old --iterations 8192")
    assert "SCRAM-SHA-512 stays" in secure.weir("users set-password alice --password old --mechanism SCRAM-SHA-256").stderr
    secure.weir("users set-password alice --password new")
    for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
        assert logs_in(secure, "alice", "new", mechanism) and not logs_in(secure, "alice", "old", mechanism)
    assert [c["iterations"] for c in secure.json("users describe alice")["credentials"]] == [4096, 8192]
    secure.weir("users delete alice --yes")
    assert secure.weir("users").stdout == "admin\n"


def test_a_mistake_changes_no_password(secure):
    secure.weir("users create alice --password old")
    for line, code, advice in (("create alice --password new", 1, "exists already"), ("set-password alcie --password new", 1, "no user"),
                               ("set-password alice", 2, "--password-file"), ("set-password alice --password-file /dev/null", 2, "empty"),
                               ("create bob --password new --iterations 2000000000", 2, "from 4096 to 16384"),
                               ("create User:bob --password new", 2, "did you mean bob?"), ("describe bob", 1, "there is no user bob")):
        assert advice in secure.weir(f"users {line}", code=code).stderr, line
    assert logs_in(secure, "alice", "old") and secure.weir("users").stdout == "admin\nalice\n"
    assert "You are logged in as that user" in on_terminal(secure, "users delete admin", typed="n\n", code=1)


def test_describe_shows_only_that_users_acls_and_quotas(secure):
    for n, user in enumerate(("alice", "bob")):
        secure.weir(f"acls add {user} --operation Read --topic of-{user}")
        secure.weir(f"quotas set {user} request_percentage={n + 1}")
    bob = secure.json("users describe bob")
    assert ([a["resourceName"] for a in bob["acls"]], [q["value"] for q in bob["quotas"]]) == (["of-bob"], [2])


def test_describe_doesnt_let_a_super_user_pass_for_one_without_rights(secure):
    assert "super.users" in secure.weir("users describe admin").stdout


def test_a_user_without_rights_is_told_which_right_is_missing(secure):
    secure.weir("users create alice --password secret")
    for command in ("users", "users create bob --password x", "acls", "quotas", "topics list --sizes"):
        refused = as_user(secure, command, "alice", "secret")
        assert refused.returncode == 1 and "lacks the right" in refused.stderr, command


# ---- acls ----

def test_the_short_forms_of_acls_do_what_kafkas_flags_do(secure):
    secure.weir("acls add alice --consumer --topic t --group g")
    short = secure.weir("acls list alice").stdout
    secure.weir("acls remove alice --consumer --topic t --group g")
    assert acls(secure) == []
    secure.weir("acls --add --allow-principal User:alice --consumer --topic t --group g")
    assert sorted(short.splitlines()) == sorted(secure.weir("acls --list --principal User:alice").stdout.splitlines())
    assert "No ACL was removed" in secure.weir("acls remove alice --topic t").stderr


def test_only_kafkas_flags_grant_all_operations_unasked(secure):
    assert "needs --producer, --consumer or --operation" in secure.weir("acls add ann --topic orders", code=2).stderr
    secure.weir("acls --add --allow-principal User:bob --topic orders")
    assert acls(secure) == [("User:bob", "ALL", "orders")]


def test_the_short_form_warns_of_an_acl_that_cant_match(secure):
    def warning(*words):
        return secure.weir("acls", *words, "--operation", "Read").stderr

    assert "--resource-pattern-type prefixed" in warning("add", "ann", "--topic", "team-*")
    assert "no wildcard" in warning("add", "ann", "--group", "*", "--resource-pattern-type", "prefixed")
    assert "repeat --topic" in warning("add", "ann", "--topic", "a,b")
    assert "did you mean User:ann?" in warning("add", "user:ann", "--topic", "t")
    assert "did you mean User:eve?" in warning("add", "--deny-principal", "user:eve", "--topic", "t")
    assert warning("add", "User:*", "--topic", "*", "--group", "a,b") == ""
    assert warning("--add", "--allow-principal", "user:ann", "--topic", "team-*") == ""


def test_only_the_short_form_prints_the_acls_that_it_has_removed(secure):
    secure.weir("acls add alice bob --operation Read --topic t")
    assert "User:alice" in secure.weir("acls remove alice --yes").stdout
    assert secure.weir("acls --remove --topic t").stdout == "" and acls(secure) == []


def test_only_the_short_form_lists_acls_as_a_table(secure):
    secure.weir("acls add alice --operation Read --topic t")
    assert on_terminal(secure, "acls list").splitlines()[1].split() == ["User:alice", "ALLOW", "READ", "TOPIC", "t", "LITERAL", "*"]
    assert on_terminal(secure, "acls --list") == secure.weir("acls --list").stdout


def test_the_short_form_asks_before_it_removes_acls_that_it_doesnt_name(secure):
    secure.weir("acls add alice bob --operation Read --topic t --group g")
    before = acls(secure)
    assert "All ACLs of User:alice" in secure.weir("acls remove alice", code=1).stderr
    assert "all users" in secure.weir("acls remove --topic t alice", code=1).stderr
    for line in ("--remove --allow-principal User:alice", "remove alice --operation Write --yes", "remove --yes"):
        assert "needs a resource" in secure.weir(f"acls {line}", code=2).stderr
    assert acls(secure) == before
    secure.weir("acls remove alice --yes")
    assert acls(secure) == [("User:bob", "READ", "g"), ("User:bob", "READ", "t")]
    secure.weir("acls --remove --topic t")
    assert acls(secure) == [("User:bob", "READ", "g")]


def test_the_short_form_refuses_a_flag_that_would_be_ignored(secure):
    """Without the flag, each command would grant or remove more than it says."""
    secure.weir("acls add alice --operation Write --topic t")
    for line in ("add bob --topic t --deny-host 10.0.0.1", "remove --topic t --operation Read --yes", "remove --topic t --allow-host 10.0.0.1 --yes",
                 "remove --topic t --consumer --group g --yes"):
        assert "need" in secure.weir(f"acls {line}", code=2).stderr
    assert acls(secure) == [("User:alice", "WRITE", "t")]


def test_kafkas_script_has_no_short_forms_of_acls(tmp_path):
    (tmp_path / "kafka-acls.sh").symlink_to(WEIR)
    assert "unexpected argument" in run(tmp_path / "kafka-acls.sh", "list", code=1).stderr


# ---- quotas ----

def test_quotas_are_those_of_kafkas_flags(node):
    node.weir("quotas set alice producer_byte_rate=10MB consumer_byte_rate=1.5KiB/s")
    assert "consumer_byte_rate=1536.0" in node.weir("configs --describe --user alice").stdout
    node.weir("quotas set CN=app --client c request_percentage=50")
    node.weir("quotas set --client-defaults producer_byte_rate=7")
    node.weir("configs --alter --ip 10.0.0.1 --add-config connection_creation_rate=5")
    assert quotas(node) == [({"ip": "10.0.0.1"}, "connection_creation_rate", 5), ({"client-id": None}, "producer_byte_rate", 7),
                            ({"user": "CN=app", "client-id": "c"}, "request_percentage", 50),
                            ({"user": "alice"}, "consumer_byte_rate", 1536), ({"user": "alice"}, "producer_byte_rate", 10_000_000)]
    assert "10 MB/s" in on_terminal(node, "quotas") and len(quotas(node, "CN=app")) == 1


def test_delete_takes_the_named_quotas_or_all_of_exactly_that_entity(node):
    node.weir("quotas set alice producer_byte_rate=1 consumer_byte_rate=2 request_percentage=3")
    node.weir("quotas set alice --client c producer_byte_rate=4")
    node.weir("quotas delete alice producer_byte_rate")
    node.weir("quotas delete alice --dry-run")
    assert [value for *_, value in quotas(node)] == [2, 3, 4]
    node.weir("quotas delete alice")
    assert [value for *_, value in quotas(node)] == [4]
    assert "no quota is set" in node.weir("quotas delete alice", code=1).stderr


def test_a_quota_of_a_user_named_default_can_be_deleted(node):
    node.weir("configs --alter --user default --add-config producer_byte_rate=1")
    node.weir("quotas delete default")
    assert quotas(node) == []


@pytest.mark.parametrize("words, advice", [
    (["set", "alice", "producer_rate=1"], "did you mean producer_byte_rate?"),
    (["set", "--client", "c", "speed=1", "producer_byte_rate=1"], "the quotas are"),
    (["set", "producer_byte_rate=1"], "name a user"),
    (["set", "alice"], "set needs a quota"),
    (["set", "", "producer_byte_rate=1"], "is empty"),
    (["set", "*", "producer_byte_rate=1"], "--user-defaults"),
    (["set", "default", "producer_byte_rate=1"], "--user-defaults"),
    (["set", "--client", "*", "producer_byte_rate=1"], "--client-defaults"),
    (["set", "alice", "producer_byte_rate=10M"], "KB, MB, GB"),
    (["delete", "alice", "producer_byte_rate=1"], "only the name"),
    (["delete", "alice", "bob"], "there is no quota"),
])
def test_a_mistake_in_a_quota_gets_advice(words, advice):
    assert advice in weir("quotas", *words, "-b", "127.0.0.1:1", code=2).stderr


def test_an_action_may_have_a_name_that_people_guess(secure):
    for line in ("users add alice --password a", "users passwd alice --password b", "users set alice --password c", "users show alice",
                 "quotas add alice producer_byte_rate=1", "quotas describe alice", "quotas get alice", "quotas remove alice",
                 "acls create alice --topic t --operation All", "acls ls",
                 "acls delete alice --topic t", "users remove alice --yes", "topics add t", "topics remove t"):
        secure.weir(line)
    assert (secure.weir("users").stdout, acls(secure), quotas(secure), secure.weir("topics").stdout) == ("admin\n", [], [], "")


def track(node, text, *flags, **options):
    return node.weir("users track /dev/stdin", *flags, input=text, **options)


def test_track_removes_only_what_a_file_has_declared_and_never_a_deny(secure):
    def acls():
        return {(a["principal"], a["permissionType"], a["resourceName"]) for a in secure.json("acls list")}

    ann = "ann\n  --topic kept --operation Read\n"
    track(secure, ann + "  --topic dropped --operation Read\nbob\n  --topic bobs --deny-principal User:eve\n")
    for user in "ann", "bob", "by-hand":
        secure.weir(f"users create {user} --password secret")
    secure.weir("users set-password bob --password secret --mechanism SCRAM-SHA-256")
    secure.weir("acls add ann --topic kept --topic dropped --topic by-hand --operation Read")
    secure.weir("acls add bob --topic bobs --operation All --deny-principal User:eve --deny-principal User:bob")
    before = acls()
    for flags in [], ["--prune", "--dry-run"]:
        assert "No longer declared: the user bob." in track(secure, ann, *flags).stdout
        assert acls() == before and logs_in(secure, "bob", "secret")

    assert "Removing the user bob." in track(secure, ann, "--prune").stdout
    assert before - acls() == {("User:ann", "ALLOW", "dropped"), ("User:bob", "ALLOW", "bobs")}
    assert secure.weir("users").stdout.split() == ["admin", "ann", "by-hand"]
    secure.weir("users create bob --password secret")
    assert track(secure, ann, "--prune").stdout == "" and logs_in(secure, "bob", "secret")


def test_track_removes_nothing_if_the_file_has_a_mistake(secure):
    track(secure, "ann\n")
    secure.weir("users create ann --password secret")
    for text in "bob\n  --no-such-flag\n", "\n  --topic t\n", "bob\n--topic t\n":
        assert "line 2 of" in track(secure, text, "--prune", code=2).stderr
    assert logs_in(secure, "ann", "secret")


def test_track_prunes_with_an_empty_file_only_on_request(secure):
    track(secure, "ann\n")
    secure.weir("users create ann --password secret")
    for text in "", " \n":
        assert "add --allow-empty" in track(secure, text, "--prune", code=2).stderr
    assert "No longer declared: the user ann." in track(secure, "").stdout
    assert "Removing the user ann." in track(secure, "", "--prune", "--allow-empty").stdout


def test_track_only_warns_of_too_many_users_unless_it_is_to_prune(secure):
    users = "".join(f"user{n}\n" for n in range(4095))
    assert track(secure, users).stderr == ""
    assert "room for only 4095" in track(secure, users + "last\n").stderr
    assert "room for only 4095" in track(secure, users + "last\n", "--prune", code=1).stderr
