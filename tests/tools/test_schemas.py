"""`weir schemas`, and how the tools find a registry and log in to it."""
import base64
import json
import re
import signal

import pytest

from harness.node import Node, weir
from harness.ports import free_port
from schemas.rest import Rest
from tools.registries import AGE, NAME, FakeRegistry, register, rest, user
from tools.support import in_background, on_terminal, write_json

pytestmark = pytest.mark.asan

TEAM = user({"name": "lead", "type": "User"}, name="Team")


@pytest.fixture
def node(tmp_path):
    node = Node(tmp_path / "node").with_registry().start()
    yield node
    node.stop()


@pytest.fixture
def source(tmp_path):
    node = Node(tmp_path / "source").with_registry().start()
    yield node
    node.stop()


def settings_file(tmp_path, *lines):
    (tmp_path / "client.properties").write_text("\n".join(lines))
    return f"--command-config={tmp_path / 'client.properties'}"


def basic(login):
    return "Basic " + base64.b64encode(login.encode()).decode()


# ---- subjects ----

@pytest.mark.parametrize("subject", ["users-value", "shop/é ?%2F#.proto", ".."])
def test_registered_versions_are_listed_shown_and_compared(node, tmp_path, subject):
    """Whatever a subject is called, the commands find the versions that were registered for it."""
    for n, schema in enumerate([user(NAME), user(NAME, AGE)], 1):
        printed = node.weir("schemas register", subject, write_json(tmp_path / "user.avsc", schema)).stdout
        assert printed == f"The schema is version {n} of {subject}, with the id {n}.\n"
    assert node.weir("schemas list").stdout == subject + "\n"
    assert node.weir("schemas list", subject).stdout.split() == "VERSION ID TYPE 1 1 AVRO 2 2 AVRO".split()
    assert json.loads(node.weir("schemas show", subject).stdout) == user(NAME, AGE)
    assert json.loads(node.weir("schemas show", subject, "--version", 1).stdout) == user(NAME)
    assert json.loads(node.weir("schemas show --id 1").stdout) == user(NAME)
    assert re.findall(r"^[-+] .*", node.weir("schemas diff", subject).stdout, re.M) == ["+    " + json.dumps(AGE)]
    assert re.findall(r"^[-+] .*", node.weir("schemas diff --from 2 --to 1", subject).stdout, re.M) == ["-    " + json.dumps(AGE)]


def test_a_reference_without_a_version_means_the_latest(node, tmp_path):
    """It is stored with that version's number, which `show` and `diff` print."""
    register(node, "user", user(NAME))
    register(node, "user", user(NAME, AGE))
    for target in ("user:1", "user"):
        node.weir("schemas register team", write_json(tmp_path / "team", TEAM), "--type=avro", f"--reference=User={target}")
    assert "-reference User=user:1\n+reference User=user:2\n" in node.weir("schemas diff team").stdout
    assert on_terminal(node, "schemas show team").startswith("team, version 2: id 4, AVRO\nreference User=user:2\n{")


@pytest.mark.parametrize("ending, valid, invalid", [("avsc", '"int"', '"Int"'), ("json", '{"type": "string"}', '{"type": '),
                                                    ("proto", 'syntax = "proto3"; message A {}', "message A { B b = 1; }")])
def test_check_judges_validity_without_a_cluster(tmp_path, ending, valid, invalid):
    """The file's ending chooses the format."""
    for text, code in ((valid, 0), (invalid, 1)):
        (tmp_path / f"a.{ending}").write_text(text)
        assert ["is valid", "is invalid: "][code] in weir("schemas", "check", tmp_path / f"a.{ending}", "-b", "127.0.0.1:1", code=code).stdout


def test_check_tells_incompatible_from_unchecked(node, tmp_path):
    """The exit code is 0 or 1 as the subject's level says, and 3 without a verdict. Nothing is registered."""
    check = ["schemas check --subject users", write_json(tmp_path / "a.avsc", user(NAME, {"name": "email", "type": "string"}))]
    assert "has no versions yet" in node.weir(*check).stdout
    register(node, "users", user(NAME))
    assert "email" in node.weir(*check, code=1).stdout
    assert node.weir("schemas compatibility users").stdout == "BACKWARD\n"
    assert node.weir("schemas compatibility users --set forward").stdout == "FORWARD\n"
    assert node.weir("schemas compatibility").stdout == "BACKWARD\n"
    assert node.json(*check)["passes"]
    assert "can't be reached" in node.weir(*check, f"--schema-registry=http://127.0.0.1:{free_port()}", code=3).stderr
    assert rest(node, "/subjects/users/versions") == [1]


def test_only_a_confirmed_permanent_deletion_removes_a_schema(node):
    """After a soft deletion, the id can still be read."""
    register(node, "users", user(NAME))
    register(node, "users", user(NAME, AGE))
    node.weir("schemas delete users --version 1")
    assert "--yes" in node.weir("schemas delete users --permanent", code=1).stderr
    assert [v["deleted"] for v in node.json("schemas list users --deleted")] == [True, False]
    node.weir("schemas show --id 1")
    node.weir("schemas delete users --version 1 --permanent --yes")
    node.weir("schemas show --id 1", code=1)
    node.weir("schemas delete users --permanent --yes")
    assert node.json("schemas list --deleted") == []
    assert "not found" in node.weir("schemas delete users --permanent --yes", code=1).stderr


@pytest.mark.parametrize("words", ["show", "show a --id 1", "delete a --version 0", "delete a --subject b", "register a", "register a b.txt",
                                   "compatibility --subject= --set NONE", "check --subject a", "check a.avsc --reference b", "import"])
def test_wrong_arguments_send_no_request(words):
    """In particular, an empty subject or the version 0 doesn't stand for all."""
    registry = FakeRegistry(lambda path: (200, {}))
    weir("schemas", *words.split(), registry.flag, code=2)
    assert registry.paths == []


# ---- moving from another registry ----

def test_import_copies_everything_and_can_be_repeated(node, source):
    """Ids, gaps between versions, references, soft deletions and levels arrive, and the mode is as before."""
    for fields in ([NAME, AGE], [NAME], [AGE]):
        register(source, "user", user(*fields))
    for subject, version in (("a-gone", 2), ("a-team", 3)):
        register(source, subject, TEAM, references=[{"name": "User", "subject": "user", "version": version}])
    for path in ("user/versions/1", "user/versions/1?permanent=true", "a-gone", "user/versions/2"):
        rest(source, "/subjects/" + path, method="DELETE")
    rest(source, "/config", {"compatibility": "FULL"}, "PUT")
    rest(source, "/config/user", {"compatibility": "NONE"}, "PUT")
    for copied, present in ((4, 0), (1, 4)):
        assert node.json("schemas import", "--from", source.registry) == {"copied": copied, "present": present, "refused": 0, "mode": "READWRITE"}
        for path in ("/schemas?deleted=true", "/schemas", "/config", "/config/user", "/mode"):
            assert rest(node, path) == rest(source, path)
        last_id = register(source, "later", "int")
    assert register(node, "own", "long") == last_id + 1


def test_import_reports_an_id_that_means_another_schema(node, source):
    """That version, and what refers to it, is left out. The rest is copied."""
    register(node, "user", user(AGE))
    register(source, "user", user(NAME))
    register(source, "team", TEAM, references=[{"name": "User", "subject": "user", "version": 1}])
    register(source, "word", "string")
    assert "already means another schema" in node.weir("schemas import", "--from", source.registry, code=1).stderr
    assert rest(node, "/subjects") == ["user", "word"] and rest(node, "/mode") == {"mode": "READWRITE"}


def test_a_repeated_import_reports_what_differs_and_deletes_nothing(node, source):
    """A read-only subject arrives as such, and is no obstacle."""
    for subject, schema in (("fixed", "int"), ("fixed", "long"), ("gone", "int"), ("hidden", "int")):
        register(source, subject, schema)
    rest(source, "/subjects/fixed/versions/1", method="DELETE")
    rest(source, "/config/fixed", {"compatibility": "NONE"}, "PUT")
    rest(source, "/mode/fixed", {"mode": "READONLY"}, "PUT")
    for _ in range(2):
        node.weir("schemas import", "--from", source.registry)
    for path in ("/mode/fixed", "/config/fixed", "/subjects/gone", "/subjects/gone?permanent=true"):
        rest(source, path, method="DELETE")
    rest(node, "/subjects/hidden", method="DELETE")
    for _ in range(2):
        message = node.weir("schemas import", "--from", source.registry, code=1).stderr
        assert dict(re.findall(r"(\S+) is (\S+) here", message)) == {
            "/config/fixed": "NONE", "/mode/fixed": "READONLY", "/subjects/gone/versions/1": "present", "/subjects/hidden/versions/1": "soft-deleted"}


def test_an_import_reports_a_setting_that_weir_ignores(node):
    """The source may be newer than weir. Its other settings arrive."""
    config = {"compatibilityLevel": "FULL", "unheardOf": True}
    newer = FakeRegistry(lambda path: (200, config if path == "/config" else {"mode": "READWRITE"} if "/mode" in path else []))
    assert "the setting unheardOf of /config is unknown here" in node.weir("schemas import", "--from", newer.url, code=1).stderr
    assert rest(node, "/config") == {"compatibilityLevel": "FULL"}


def test_an_interrupted_import_restores_the_mode(source):
    """Otherwise no producer could register a schema afterwards."""
    def respond(path):
        if "force" in path:
            command.popen.send_signal(signal.SIGINT)
        return 200, {"mode": "READONLY"}
    target = FakeRegistry(respond)
    source.pause()
    command = in_background(source, "schemas import", "--from", source.registry, target.flag)
    source.resume()
    assert command.wait() == 1
    assert target.bodies == [b"", b'{"mode":"IMPORT"}', b'{"mode":"READONLY"}']


def test_take_over_lets_weir_write_the_topic_of_another_registry(tmp_path):
    """Before it, a registration is refused with that advice."""
    node = Node(tmp_path / "node").start()
    assert "has no schema registry" in node.weir("schemas list", code=1).stderr
    key = {"keytype": "SCHEMA", "subject": "a", "version": 1, "magic": 1}
    value = {"subject": "a", "version": 1, "id": 7, "schema": '"int"', "deleted": False}
    node.weir("topics create _schemas --config cleanup.policy=compact")
    node.weir("produce --topic _schemas --property parse.key=true", input=f"{json.dumps(key)}\t{json.dumps(value)}\n")
    node.stop()
    node.with_registry().start()
    path = write_json(tmp_path / "b.avsc", "long")
    assert "weir schemas take-over" in node.weir("schemas register b", path, code=1).stderr
    node.weir("schemas take-over")
    assert node.json("schemas register b", path)["id"] == 8
    node.stop()


# ---- addresses and logins ----

@pytest.mark.parametrize("setting, login", [("basic.auth.user.info=ann:p:w", basic("ann:p:w")), ("bearer.auth.token=t0k", "Bearer t0k")])
def test_confluents_settings_name_the_registry_and_its_login(tmp_path, setting, login):
    """The first of the URLs that responds is used."""
    registry = FakeRegistry(lambda path: (200, ["a\x1b"]))
    config = settings_file(tmp_path, f"schema.registry.url=http://127.0.0.1:{free_port()}, {registry.url}/api/", setting)
    assert weir("schemas", "list", config).stdout == "a\\u001b\n"
    assert (registry.paths, registry.logins) == (["/api/subjects"], [login])


def test_a_password_in_a_url_is_not_printed():
    """The message says where it belongs."""
    message = weir("schemas", "list", "--schema-registry=http://ann:s3cret@localhost", code=1).stderr
    assert "basic.auth.user.info" in message and "s3cret" not in message


def test_the_kafka_login_serves_only_the_clusters_own_registry(tmp_path):
    """The files of --secure are enough, in both formats. A registry that is named needs settings of its own."""
    node = Node(tmp_path / "node", ["schema.registry.security.protocol=SASL_SSL"], ["--secure"]).with_registry("https").start()
    java, librdkafka = (f"--command-config={node.data / name}.properties" for name in ("client", "librdkafka"))
    node.weir("schemas register t-value", write_json(tmp_path / "a.avsc", user(NAME, AGE)), java)
    node.weir("produce --topic t", java, input='{"name": "Ann"}\n')
    assert node.weir("consume t --last 1 --decode", librdkafka, cwd=node.data).stdout == '{"name":"Ann","age":0}\n'
    text = (node.data / "client.properties").read_text()
    named = [text, f"schema.registry.url={node.registry}", f"schema.registry.ssl.truststore.location={node.data / 'ca.pem'}"]
    assert "certificate" in node.weir("schemas list", settings_file(tmp_path, *named[:2]), code=1).stderr
    assert "needs a login" in node.weir("schemas list", settings_file(tmp_path, *named), code=1).stderr
    login = "basic.auth.user.info=admin:" + re.search('password="(.*?)"', text)[1]
    assert node.json("schemas list", settings_file(tmp_path, *named, login)) == ["t-value"]
    node.stop()


def test_a_password_that_kafka_encrypts_is_not_sent_in_plain_text(tmp_path):
    """Not even to the cluster's own registry."""
    spy = FakeRegistry(lambda path: (401, {}))
    settings = ["schema.registry.security.protocol=SASL_PLAINTEXT", f"schema.registry.advertised.listener={spy.address}"]
    node = Node(tmp_path, settings, ["--secure"]).with_registry().start()
    assert "needs a login" in node.weir("schemas list", "-c", node.data / "client.properties", code=1).stderr
    assert spy.logins == [None]
    node.stop()


def test_without_tls_only_a_password_of_plain_is_reused(tmp_path):
    """SCRAM keeps a password from those who watch the network, and HTTP wouldn't."""
    def login(mechanism, module):
        return settings_file(tmp_path, "security.protocol=SASL_PLAINTEXT", f"sasl.mechanism={mechanism}",
                             f'sasl.jaas.config={module} required username="ann" password="pw";')
    plain, scram = (f"org.apache.kafka.common.security.{name}LoginModule" for name in ("plain.Plain", "scram.Scram"))
    node = Node(tmp_path / "node").with_registry().start()
    identity = Rest(node).get("/v1/metadata/id")
    spy = FakeRegistry(lambda path: (200, identity if path == "/v1/metadata/id" else []))
    node.weir("configs --alter --user ann --add-config SCRAM-SHA-256=[password=pw]")
    node.stop()
    node.settings += [f"listeners=SASL_PLAINTEXT://{node.bootstrap},PLAINTEXT://127.0.0.1:{free_port()},CONTROLLER://127.0.0.1:{free_port()}",
                      "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256", f"schema.registry.advertised.listener={spy.address}",
                      f'listener.name.sasl_plaintext.plain.sasl.jaas.config={plain} required user_ann="pw";',
                      "schema.registry.security.protocol=PLAINTEXT"]
    node.start()
    node.weir("schemas list", login("SCRAM-SHA-256", scram))
    node.weir("schemas list", login("PLAIN", plain))
    node.weir("schemas list", login("PLAIN", plain), spy.flag)
    assert spy.logins == [None, None, basic("ann:pw"), basic("ann:pw"), None]  # a discovered registry is first asked for its cluster
    node.stop()


@pytest.mark.parametrize("body", [None, [], [1, 2], ["a"], [{}], {}, {"schema": "", "id": 1, "version": 2},
                                  {"schema": "{", "id": 1, "version": 1, "references": [1], "messages": [{}], "mode": 1}])
def test_no_response_crashes_a_command(tmp_path, body):
    """Each request gets the same JSON, whatever it expects."""
    registry, path = FakeRegistry(lambda path: (200, body)), write_json(tmp_path / "a.avsc", "int")
    for words in ("list", "list a --deleted", "show a", "show --id 1", "diff a", "diff a --from 1", f"register a {path}", "compatibility",
                  f"check {path} --subject a", "delete a", f"import --from {registry.url}"):
        weir("schemas", *words.split(), registry.flag, code=None)
