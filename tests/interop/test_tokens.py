"""Delegation tokens, compared with Kafka's. The controller is a node of its own, so each change is forwarded."""
import base64
import hashlib
import hmac
import re

import pytest

from harness.cluster import Cluster
from harness.node import BROKER, COMBINED, CONTROLLER
from harness.wait import until
from interop.protocol import Script, now

pytestmark = pytest.mark.java

KEY = "the key of all tokens"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
USERS = ["admin", "ann", "bob", "eve"]
SETTINGS = ["listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT", "inter.broker.listener.name=PLAINTEXT",
            "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol=PLAIN",
            f'listener.name.plaintext.plain.sasl.jaas.config={PLAIN} username="admin" password="admin" '
            + " ".join(f'user_{user}="{user}"' for user in USERS) + ";",
            *(f"listener.name.plaintext.scram-sha-{bits}.sasl.jaas.config={SCRAM};" for bits in (256, 512)),
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin;User:ANONYMOUS",
            "initial.broker.registration.timeout.ms=600000"]
WITH_KEY = [*SETTINGS, f"delegation.token.secret.key={KEY}"]
CREATE, RENEW, EXPIRE, DESCRIBE = (f"{verb}DelegationToken" for verb in ("Create", "Renew", "Expire", "Describe"))
VERSIONS = {CREATE: (1, 3), RENEW: (1, 2), EXPIRE: (1, 2), DESCRIBE: (1, 3)}
ON_TOKEN, ON_USER = 6, 7  # resource types
MAY_DESCRIBE, MAY_CREATE_TOKENS, MAY_DESCRIBE_TOKENS = 8, 13, 14
HOUR = 3600000


def principal(name, kind="User"):
    return {"principalType": kind, "principalName": name}


class Tokens(Script):
    """Has a connection for each user. Tokens are recorded by number, and times in hours from now."""

    def __init__(self, node):
        super().__init__(node, VERSIONS)
        self.numbers, self.logins = {}, 0
        for user in USERS:
            self.require("SaslHandshake", 1, {"mechanism": "PLAIN"}, connection=user)
            self.require("SaslAuthenticate", 2, {"authBytes": f"\0{user}\0{user}".encode()}, connection=user)

    def readable(self, fields):
        fields = {key: f"<in {round((value - now()) / HOUR)} h>" if "Timestamp" in key and value > 0 else value for key, value in fields.items()}
        if fields.get("tokenId"):
            assert base64.b64decode(fields.pop("hmac")) == hmac.digest(KEY.encode(), fields["tokenId"].encode(), "sha512")
            fields["tokenId"] = self.numbers.setdefault(fields["tokenId"], len(self.numbers) + 1)
        if "tokens" in fields:
            fields["tokens"] = sorted(map(self.readable, fields["tokens"]), key=lambda token: token["tokenId"])
        return fields

    def ask(self, user, api, **body):
        response = self.exchange(api, self.version(api), body, connection=user)
        self.keep(f"{user}: {api}", self.readable(response))
        return response

    def wait_until_known(self, token, known=True):
        """Kafka's controller, too, finds a token only some time after it has responded."""
        self.wait_for("the controller has the change", lambda response: known == (response["errorCode"] != "DELEGATION_TOKEN_NOT_FOUND"),
                      RENEW, 2, {"hmac": token["hmac"]}, connection="eve")
        self.wait_for("the broker has the change", lambda response: known == (token["tokenId"] in str(response)),
                      DESCRIBE, 3, {"owners": None}, connection="admin")

    def create(self, user, **body):
        token = self.ask(user, CREATE, **body)
        assert token["errorCode"] == "NONE"
        self.wait_until_known(token)
        return token

    def remove(self, user, token):
        self.ask(user, EXPIRE, hmac=token["hmac"], expiryTimePeriodMs=-1)
        self.wait_until_known(token, False)

    def allow(self, user, operation, kind, name):
        acl = {"resourceType": kind, "resourceName": name, "resourcePatternType": 3, "principal": f"User:{user}", "host": "*",
               "operation": operation, "permissionType": 3}
        self.require("CreateAcls", 3, {"creations": [acl]}, connection="admin")
        same = {"resourceTypeFilter": kind, "resourceNameFilter": name, "patternTypeFilter": 3, "principalFilter": f"User:{user}",
                "hostFilter": None, "operation": operation, "permissionType": 3}
        self.wait_for("the broker has the ACL", lambda response: response["resources"], "DescribeAcls", 3, same, connection="admin")

    def log_in(self, token, bits=256, extension=",tokenauth=true"):
        """Logs in by SCRAM on a new connection, records the result, and returns the connection's name."""
        def send(text):
            return self.exchange("SaslAuthenticate", 2, {"authBytes": text.encode()}, connection=connection)
        self.logins += 1
        connection, digest, first = f"login {self.logins}", f"sha{bits}", f"n={token['tokenId']},r=nonce{extension}"
        self.require("SaslHandshake", 1, {"mechanism": f"SCRAM-SHA-{bits}"}, connection=connection)
        response = send(f"n,,{first}")
        if response["errorCode"] == "NONE":
            challenge = base64.b64decode(response["authBytes"]).decode()
            nonce, salt, iterations = (attribute[2:] for attribute in challenge.split(","))
            key = hmac.digest(hashlib.pbkdf2_hmac(digest, token["hmac"].encode(), base64.b64decode(salt), int(iterations)), b"Client Key", digest)
            signature = hmac.digest(hashlib.new(digest, key).digest(), f"{first},{challenge},c=biws,r={nonce}".encode(), digest)
            response = send(f"c=biws,r={nonce},p={base64.b64encode(bytes(a ^ b for a, b in zip(key, signature))).decode()}")
        self.keep(connection, {"errorCode": response["errorCode"], "sessionHours": round(response["sessionLifetimeMs"] / HOUR)})
        return connection


def lifetime(s):
    token = s.create("ann", renewers=[principal("bob")], maxLifetimeMs=48 * HOUR)
    for user in USERS:
        s.ask(user, DESCRIBE, owners=None)
    for owners in ([], [principal("ann")], [principal("bob")] * 2, [principal("eve")]):
        s.ask("admin", DESCRIBE, owners=owners)
    for user, period in [("ann", 2 * HOUR), ("bob", -1), ("bob", 0), ("bob", 30 * HOUR), ("bob", (1 << 63) - 1), ("eve", HOUR), ("admin", HOUR)]:
        s.ask(user, RENEW, hmac=token["hmac"], renewPeriodMs=period)
    for user, period in [("ann", 3 * HOUR), ("bob", 30 * HOUR), ("bob", (1 << 63) - 1), ("eve", -1), ("admin", -1)]:
        s.ask(user, EXPIRE, hmac=token["hmac"], expiryTimePeriodMs=period)
    s.remove("bob", token)
    for api in (RENEW, EXPIRE):
        s.ask("ann", api, hmac=token["hmac"])
        s.ask("ann", api, hmac=b"")
    for requested in (-1, 0, 2 * HOUR, (1 << 63) - 1):
        s.remove("ann", s.create("ann", maxLifetimeMs=requested))
    s.ask("ann", CREATE, renewers=[principal("bob", "Group")])


def expired(s):
    token = s.create("ann", maxLifetimeMs=1)
    until("the token has expired", lambda: now() > token["maxTimestampMs"])
    s.ask("ann", RENEW, hmac=token["hmac"])
    s.ask("eve", RENEW, hmac=token["hmac"])
    s.ask("ann", EXPIRE, hmac=token["hmac"], expiryTimePeriodMs=HOUR)
    s.log_in(token)
    s.remove("ann", token)


def logins(s):
    token = s.create("ann")
    s.log_in({**token, "hmac": "wrong"})
    s.log_in(token, extension="")
    s.log_in(token, extension=",tokenauth=false")
    s.log_in(token, 512)
    holder = s.log_in(token)
    s.ask(holder, CREATE)
    s.ask(holder, RENEW, hmac=token["hmac"])
    s.ask(holder, EXPIRE, hmac=token["hmac"])
    s.ask(holder, DESCRIBE, owners=None)
    s.remove("ann", token)
    s.log_in(token)
    s.log_in({**token, "hmac": base64.b64encode(bytes(64)).decode()})


def rights(s):
    for_ann = {"ownerPrincipalType": "User", "ownerPrincipalName": "ann"}
    s.ask("bob", CREATE, **for_ann)
    s.allow("bob", MAY_CREATE_TOKENS, ON_USER, "User:ann")
    token, own = s.create("bob", **for_ann), s.create("ann", **for_ann)
    s.ask("bob", DESCRIBE, owners=None)
    s.ask("bob", RENEW, hmac=token["hmac"])
    s.allow("eve", MAY_DESCRIBE, ON_TOKEN, own["tokenId"])
    s.ask("eve", DESCRIBE, owners=None)
    s.allow("eve", MAY_DESCRIBE_TOKENS, ON_USER, "User:ann")
    s.ask("eve", DESCRIBE, owners=None)
    s.ask("admin", CREATE, ownerPrincipalType="Group", ownerPrincipalName="ann")


def test_script(program, recording, tmp_path):
    """Owners, renewers, holders and strangers get the same responses as from Kafka."""
    cluster = Cluster(tmp_path, [CONTROLLER, BROKER], WITH_KEY, program).start()
    s = Tokens(cluster.node(2))
    s.begin("lifetime, oldest versions", highest=False)
    lifetime(s)
    for part in (lifetime, expired, logins, rights):
        s.begin(part.__name__)
        part(s)
    cluster.stop()
    recording.check(s.cases())


def test_without_a_key(program, recording, tmp_path):
    """A cluster without delegation.token.secret.key refuses all requests for tokens."""
    cluster = Cluster(tmp_path, [COMBINED], SETTINGS, program).start()
    s = Tokens(cluster.node(1))
    s.begin("refused")
    for api in VERSIONS:
        s.ask("ann", api)
    cluster.stop()
    recording.check(s.cases())


def test_login_may_have_other_extensions_in_any_order(tmp_path):
    """Only a client that has logged in with a token gets this error. The test doesn't run on Kafka, which accepts only one of the orders."""
    cluster = Cluster(tmp_path, [COMBINED], WITH_KEY).start()
    s = Tokens(cluster.node(1))
    token = s.create("ann")
    for extensions in ",other=1,tokenauth=true", ",tokenauth=true,other=1":
        assert s.ask(s.log_in(token, 512, extensions), CREATE)["errorCode"] == "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED"
    cluster.stop()


def test_large_requests_are_refused_early(tmp_path):
    """A user without any permission can't store large tokens, or ask for any number of them."""
    cluster = Cluster(tmp_path, [COMBINED], WITH_KEY).start()
    s = Tokens(cluster.node(1))
    many = [principal("filler")] * 20001
    for api, body in [(CREATE, {"renewers": many}), (CREATE, {"renewers": [principal("filler" * 1000)]}), (DESCRIBE, {"owners": many})]:
        assert s.exchange(api, 3, body, connection="eve")["errorCode"] == "INVALID_REQUEST"
    cluster.stop()


def test_audit_log_has_only_tokens_for_other_users(tmp_path):
    """A user's own tokens need no permission, so they must not fill the audit log, which would then refuse all changes."""
    cluster = Cluster(tmp_path, [COMBINED], WITH_KEY).start()
    s = Tokens(cluster.node(1))
    s.create("bob")
    s.create("admin", ownerPrincipalType="User", ownerPrincipalName="ann")
    cluster.stop()
    assert re.findall(r"CREATE_TOKENS USER (\S+)", cluster.node(1).output()) == ["User:ann"]


def login_file(path, mechanism, module):
    path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\nsasl.jaas.config={module};\n")
    return ["--command-config", path]


@pytest.mark.asan
def test_kafkas_tool_manages_a_token_that_survives_a_kill(kafka_tools, tmp_path):
    """A token has its owner's rights on every node, also after all were killed. When it has expired, the controller removes it."""
    def tool(name, *words):
        result = kafka_tools(f"org.apache.kafka.tools.{name}", "--bootstrap-server", cluster.bootstrap, *words)
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout

    def manage(*words):
        return tool("DelegationTokenCommand", *ann, *words)
    cluster = Cluster(tmp_path, settings=[*WITH_KEY, "delegation.token.expiry.check.interval.ms=100"]).start()
    admin, ann = (login_file(tmp_path / user, "PLAIN", f'{PLAIN} username="{user}" password="{user}"') for user in ("admin", "ann"))
    for topic in ("hers", "hidden"):
        cluster.weir("topics", "--create", "--topic", topic, *admin)
    cluster.weir("acls", "--add", "--allow-principal", "User:ann", "--operation", "Describe", "--topic", "hers", *admin)
    token_id, secret = re.search(r"(\S+) +(\S+) +User:ann", manage("--create", "--max-life-time-period", -1)).groups()
    holder = login_file(tmp_path / "holder", "SCRAM-SHA-512", f'{SCRAM} username="{token_id}" password="{secret}" tokenauth="true"')
    cluster.kill()
    cluster.start()
    assert tool("TopicCommand", "--list", *holder).split() == ["hers"]
    for node in cluster.nodes:
        assert node.weir("topics", "--list", *holder).stdout.split() == ["hers"]
    manage("--renew", "--renew-time-period", HOUR, "--hmac", secret)
    assert token_id in manage("--describe", "--owner-principal", "User:ann")
    manage("--expire", "--expiry-time-period", 1, "--hmac", secret)
    until("the token is removed", lambda: token_id not in manage("--describe", "--owner-principal", "User:ann"))
    assert not any(secret in node.output() or KEY in node.output() for node in cluster.nodes)
    cluster.stop()
