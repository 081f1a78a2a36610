"""`weir server --secure`, and who may use the controller's port."""
import os
import re
import shutil
import signal

import pytest

from harness import clients
from harness.node import Node, weir
from harness.ports import free_port
from harness.process import run
from harness.wait import LIMIT

pytestmark = [pytest.mark.basic, pytest.mark.asan]


def as_admin(node):
    return ["--command-config", node.data / "client.properties"]


def librdkafka_settings(node):
    lines = (node.data / "librdkafka.properties").read_text().splitlines()
    return dict(line.split("=", 1) for line in lines if not line.startswith("#")) | {"ssl.ca.location": str(node.data / "ca.pem")}


def add_controller_listener(node, protocol):
    """Gives the controller a known port. Returns the flags that make a command use it."""
    address = f"127.0.0.1:{free_port()}"
    node.settings.append(f"listeners={protocol}://{node.bootstrap},CONTROLLER://{address}")
    return ["--bootstrap-controller", address]


@pytest.mark.parametrize("ran_before", [False, True], ids=["new", "ran_before"])
def test_secure_lets_in_only_the_user_of_client_properties(tmp_path, ran_before):
    """With --secure, only the user in the generated files can log in: with weir's commands, kcat and librdkafka, at the first start and
    at later ones, even if the node ran without --secure before."""
    node = Node(tmp_path, ["group.initial.rebalance.delay.ms=0"])
    if ran_before:
        node.start().stop()
    node.flags = ["--secure"]
    no_login = tmp_path / "no-login.properties"
    no_login.write_text("default.api.timeout.ms=1000\n")
    for topic in ("first", "second"):
        node.start()
        for name in ("client.properties", "librdkafka.properties", "authority.pem"):
            assert (node.data / name).stat().st_mode & 0o777 == 0o600
        assert (node.data / "ca.pem").stat().st_mode & 0o777 == 0o640, "like any other file"
        node.weir(f"topics --create --topic {topic}", *as_admin(node))
        node.weir(f"produce --topic {topic}", *as_admin(node), input="a record\n")
        assert node.weir(f"consume --topic {topic} --from-beginning --max-messages 1", *as_admin(node)).stdout == "a record\n"
        kcat = ["kcat", "-F", "librdkafka.properties", "-b", node.bootstrap, "-C", "-t", topic, "-c", 1]
        assert run(*kcat, cwd=node.data).stdout == "a record\n"
        assert topic in clients.admin(node, librdkafka_settings(node)).list_topics(timeout=LIMIT).topics
        assert node.weir("topics --list", "--command-config", no_login, code=1).stderr
        assert "librdkafka's format" in node.weir("topics --list", "--command-config", node.data / "librdkafka.properties", code=2).stderr
        node.stop()


def test_console_clients_say_which_acl_is_missing(tmp_path):
    node = Node(tmp_path, flags=["--secure"]).start()
    node.weir("topics --create --topic orders", *as_admin(node))
    node.weir("configs --alter --user billing --add-config SCRAM-SHA-512=[password=SECRET]", *as_admin(node))
    node.weir("acls --add --allow-principal User:billing --consumer --topic orders --group billing", *as_admin(node))
    login = tmp_path / "billing.properties"
    login.write_text(re.sub(r'username="admin" password="[^"]*"', 'username="billing" password="SECRET"',
                            (node.data / "client.properties").read_text()))
    for command, error in (("consume --topic orders --group other", "GROUP"), ("consume --topic other --group billing", "TOPIC"),
                           ("produce --topic orders", "CLUSTER")):
        [line] = node.weir(command, "--command-config", login, input="a record\n", code=1).stderr.splitlines()
        assert f"{error}_AUTHORIZATION_FAILED: no ACL lets this user" in line and "`weir acls --list`" in line
    refused = node.weir("configs --describe --broker-defaults", "--command-config", login, code=1)
    assert refused.stderr.startswith("weir: the default settings can't be read: Cluster authorization failed. User:")
    assert "lacks the right DESCRIBE_CONFIGS on the cluster" in refused.stderr


def test_the_environment_gives_the_default_of_command_config(tmp_path):
    """Commands and console clients read the file that WEIR_COMMAND_CONFIG names, unless a flag names another."""
    node = Node(tmp_path, flags=["--secure"]).start()
    admin, missing = ({**os.environ, "WEIR_COMMAND_CONFIG": str(node.data / name)} for name in ("client.properties", "missing"))
    node.weir("topics --create --topic t", env=admin)
    node.weir("produce --topic t", input="a record\n", env=admin)
    node.weir("topics --list", *as_admin(node), env=missing)
    node.weir("consume --topic t --from-beginning --max-messages 1", "--consumer.config", node.data / "client.properties", env=missing)


def test_only_super_users_log_in_on_the_controller_port(tmp_path):
    """The log line of a failed login names its user and address."""
    node = Node(tmp_path, flags=["--secure"])
    controller = add_controller_listener(node, "SASL_SSL")
    node.start()
    bob = tmp_path / "bob.properties"
    bob.write_text((node.data / "client.properties").read_text() + "sasl.mechanism=SCRAM-SHA-512\n"
                   'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="bob" password="SECRET";\n')
    node.weir("configs --alter --entity-type users --entity-name bob --add-config SCRAM-SHA-512=[password=SECRET]", *as_admin(node))
    node.weir("cluster cluster-id", "--command-config", bob)
    weir("cluster", "cluster-id", *controller, *as_admin(node))
    assert "only nodes and super users" in weir("cluster", "cluster-id", *controller, "--command-config", bob, code=1).stderr
    node.wait_for_output("127.0.0.1: listener CONTROLLER: user bob could not log in")
    node.stop()


def test_a_brokers_client_id_hides_no_abort_from_the_audit_log(tmp_path):
    node = Node(tmp_path, flags=["--secure"]).start()
    disguised = tmp_path / "disguised.properties"
    disguised.write_text((node.data / "client.properties").read_text() + "client.id=broker-1\n")
    node.weir("topics --create --topic t", *as_admin(node))
    node.weir("transactions abort --topic t --partition 0 --producer-id 7 --producer-epoch 0 --coordinator-epoch 0", "-c", disguised)
    node.wait_until("the abort is logged", lambda: re.search(r"\[audit\] request: User:admin from \S+ WriteTxnMarkers", node.output()))
    node.stop()


def test_a_controller_describes_the_cluster_only_to_a_user_who_may_alter_it(tmp_path):
    node = Node(tmp_path, ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                           "allow.everyone.if.no.acl.found=true"])
    controller = add_controller_listener(node, "PLAINTEXT")
    node.start()
    weir("cluster", "cluster-id", *controller)
    node.weir("acls --add --allow-principal User:ANONYMOUS --cluster --operation ClusterAction --operation Describe")
    assert "ALTER" in weir("cluster", "cluster-id", *controller, code=1).stderr
    node.weir("cluster cluster-id")
    node.stop()


def test_the_first_machine_of_a_cluster_creates_the_authority(tmp_path):
    """With --secure, the first machine creates a certificate authority, and the others report that they need a copy of it. Once they have
    it, each node's client.properties works on all nodes."""
    machines = f"127.0.0.1:{free_port()},127.0.0.1:{free_port()}"
    flags = ["--secure", "--cluster", machines, "--ready-line", "READY"]
    first, second = (Node(tmp_path / str(i), flags=[*flags, "--node-id", i]) for i in (1, 2))
    assert second.start(wait=False).wait() == 75
    assert "127.0.0.1 creates the file" in second.output()

    first.start(wait=False).wait_for_output("waits for")
    second.data.mkdir(exist_ok=True)
    shutil.copy(first.data / "authority.pem", second.data)
    second.start(wait=False)
    for node in (first, second):
        node.wait_for_output("\nREADY\n")
    for node, other in ((first, second), (second, first)):
        node.weir(f"topics --create --topic t{node.port} --replication-factor 2", *as_admin(other))
    for node in (first, second):
        node.popen.send_signal(signal.SIGINT)
    assert [first.wait(), second.wait()] == [0, 0]


def test_a_new_authority_locks_out_whoever_has_the_old_one(tmp_path):
    """Follows "If the authority is lost or stolen" in docs/security.md. Records and the users of applications stay."""
    machines = ",".join(f"127.0.0.1:{free_port()}" for _ in range(3))
    nodes = [Node(tmp_path / str(i), flags=["--secure", "--cluster", machines, "--node-id", i]) for i in (1, 2, 3)]
    first, last = nodes[0], nodes[-1]

    def start_with_a_new_authority():
        first.start(wait=False).wait_until("it has an authority", (first.data / "authority.pem").exists)
        for node in nodes[1:]:
            node.data.mkdir(exist_ok=True)
            shutil.copy(first.data / "authority.pem", node.data)
            node.start(wait=False)
        for node in nodes:
            node.wait_ready()

    def login_of(user, password, mechanism="SCRAM-SHA-512"):
        """Flags for a user who trusts the present authority."""
        module = "plain.PlainLoginModule" if mechanism == "PLAIN" else "scram.ScramLoginModule"
        path = tmp_path / "login.properties"
        path.write_text(f"security.protocol=SASL_SSL\nssl.truststore.location={last.data}/ca.pem\nsasl.mechanism={mechanism}\n"
                        f'sasl.jaas.config=org.apache.kafka.common.security.{module} required username="{user}" password="{password}";\n')
        return ["--command-config", path]

    start_with_a_new_authority()
    first.weir("configs --alter --user billing --add-config SCRAM-SHA-512=[password=SECRET]", *as_admin(first))
    first.weir("acls --add --allow-principal User:billing --consumer --topic orders --group billing", *as_admin(first))
    first.weir("produce --topic orders", *as_admin(first), input="a record\n")
    old_file, old_password = shutil.copy(first.data / "client.properties", tmp_path), librdkafka_settings(first)["sasl.password"]

    for node in nodes:
        node.popen.terminate()
    for node in nodes:
        node.wait()
        (node.data / "authority.pem").unlink()
    start_with_a_new_authority()
    last.weir("configs --alter --user admin --delete-config SCRAM-SHA-512", *as_admin(last))

    assert "certificate" in last.weir("topics --list", "--command-config", old_file, code=1).stderr
    for mechanism in ("SCRAM-SHA-512", "PLAIN"):
        assert "Authentication failed" in last.weir("topics --list", *login_of("admin", old_password, mechanism), code=1).stderr
    assert last.weir("consume --topic orders --from-beginning --max-messages 1", *login_of("billing", "SECRET")).stdout == "a record\n"
