"""Nodes with cluster.pods and mounted Secrets, without a Kubernetes. In place of a host name, each has node.id."""
import os
import shutil
import socket
import ssl
import urllib.error
import urllib.request

import pytest

from harness import clients
from harness.node import Node, weir
from harness.ports import free_port, free_port_range
from harness.process import run
from harness.wait import LIMIT, until

pytestmark = [pytest.mark.asan]

LOGIN = """security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location={directory}/root.crt
config.providers=dir
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
sasl.mechanism={mechanism}
sasl.jaas.config=org.apache.kafka.common.security.{module}LoginModule required username="{user}" password="{password}";
"""


def make_pods(directory, count, *settings):
    first = free_port_range(count)
    pods = [Node(directory / f"weir-{i}", [f"cluster.pods=127.0.0.1:{{{first}+ordinal}}", f"node.id={i + 1}", "broker.rack=",
                                           "quorum.election.ms=1000", *settings]) for i in range(count)]
    for pod in pods:
        give_new_volume(pod)
    return pods


def give_new_volume(pod):
    shutil.rmtree(pod.data, ignore_errors=True)
    (pod.data / "lost+found").mkdir(mode=0, parents=True)


def start(pods):
    for pod in pods:
        pod.start(wait=False)
    for pod in pods:
        pod.wait_ready()


def stored(pod, name):
    return weir("settings", name, "--value-in", pod.data / "meta.properties").stdout.strip()


def wait_for_votes(pods):
    def voters():
        return pods[0].weir("metadata-quorum", "describe", "--status", code=None).stdout.partition("CurrentObservers")[0]
    until("the pods vote", lambda: all(stored(pod, "directory.id") in voters() for pod in pods), state=voters)


def certify(directory, name, key, *flags):
    run("openssl", "req", "-x509", "-nodes", "-subj", f"/CN={name}", "-newkey", key, "-keyout", f"{name}.key", "-out", f"{name}.crt",
        *flags, cwd=directory)


def mount_secrets(directory, key="ed25519", is_authority="TRUE"):
    """An intermediate authority and a password, behind read-only links. Returns the settings that name them."""
    files = directory / "..data"
    files.mkdir()
    certify(files, "root", "ed25519")
    certify(files, "tls", key, "-CA", "root.crt", "-CAkey", "root.key", "-addext", f"basicConstraints=critical,CA:{is_authority}")
    for name in ("root.crt", "tls.crt", "tls.key"):
        (files / name).write_text((files / name).read_text().strip())
        (files / name).chmod(0o440)
        (directory / name).symlink_to(f"..data/{name}")
    (directory / "password").write_text("first, [$ecret];\n")
    return ["secure=true", f"secure.authority.files={directory}/root.crt,{directory}/tls.key,{directory}/tls.crt",
            f"secure.admin.password.file={directory}/password"]


def login(directory, password, user="admin", scram=False):
    path = directory / "tool.properties"
    path.write_text(LOGIN.format(directory=directory, user=user, password=password, mechanism="SCRAM-SHA-512" if scram else "PLAIN",
                                 module="scram.Scram" if scram else "plain.Plain"))
    return ["--command-config", path]


def test_pods_stay_one_cluster_as_they_come_and_go(tmp_path):
    """One pod grows to four, in the order of a StatefulSet. The first loses its volume, and the last returns with its old one."""
    first, *others = pods = make_pods(tmp_path, 4, "broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500")
    first.settings.append("cluster.voters=1")
    cluster = stored(first.start(), "cluster.id")
    start(others)
    wait_for_votes(pods[:3])
    clients.create_topic(first, "kept", assignment=[[1, 2, 3]])
    clients.create_topic(first, "deleted", assignment=[[4]])
    first.weir("produce --topic kept", input="a record\n")
    pods[3].weir("produce --topic deleted", input="a record\n")

    pods[3].stop()
    first.weir("topics --delete --topic deleted")
    first.weir("cluster unregister --id 4")
    for pod in pods[:3]:
        pod.kill()
    give_new_volume(first)
    first.settings.remove("cluster.voters=1")
    first.start(wait=False).wait_until("it waits for the others", lambda: "waits for 127.0.0.1" in first.output())
    start(others)
    first.wait_ready()

    wait_for_votes(pods[:3])
    clients.wait_in_sync(first, "kept")
    assert {stored(pod, "cluster.id") for pod in pods} == {cluster}
    assert first.weir("consume --topic kept --from-beginning --max-messages 1").stdout == "a record\n"
    until("the old replica is gone", lambda: not (pods[3].data / "deleted-0").exists())
    assert first.weir("api-versions").stdout.count("rack: null") == 4


def test_two_empty_volumes_do_not_outvote_the_third(tmp_path):
    """They begin no cluster, and get their votes after a recovery."""
    *emptied, survivor = pods = make_pods(tmp_path, 3)
    start(pods)
    clients.create_topic(survivor, "kept", assignment=[[1, 2, 3]])
    survivor.weir("produce --topic kept", input="a record\n")
    for pod in pods:
        pod.kill()
    for pod in emptied:
        give_new_volume(pod)
        pod.start(wait=False)
    for pod in emptied:
        pod.wait_for_output("waits for 127.0.0.1")
    (tmp_path / "server.properties").write_text("\n".join([*survivor.settings, f"log.dirs={survivor.data}"]))
    steps = weir("quorum", "recover", "--config", tmp_path / "server.properties", "--give-up-the-other-voters").stdout
    assert "become voters again by themselves" in steps and "add-controller" not in steps
    survivor.start()
    wait_for_votes([pod.wait_ready() for pod in pods])
    clients.wait_in_sync(survivor, "kept")
    assert survivor.weir("consume --topic kept --from-beginning --max-messages 1").stdout == "a record\n"


def test_clients_reach_a_pod_by_each_name_with_mounted_secrets(tmp_path):
    outside, page = free_port(), free_port()
    [pod] = make_pods(tmp_path, 1, *mount_secrets(tmp_path, "rsa:2048"), "cluster.voters=1", "secure.host.names=weir.default.svc",
                      f"listeners=OUTSIDE://:{outside}", "advertised.listeners=OUTSIDE://weir-{ordinal}.example:{30000+ordinal}",
                      f"metrics.listener=127.0.0.1:{page}")
    pod.with_registry("https").start()
    assert not (pod.data / "authority.pem").exists()
    tls = ssl.create_default_context(cafile=tmp_path / "root.crt")
    for name in ("weir.default.svc", "weir-0.example"):
        tls.wrap_socket(socket.create_connection((pod.host, outside), LIMIT), server_hostname=name).close()

    def get_page(host):
        return urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{page}/", headers={"Host": host}), timeout=LIMIT).close()
    get_page("weir.default.svc")
    with pytest.raises(urllib.error.HTTPError, match="403"):
        get_page("other.default.svc")

    admin, env = login(tmp_path, f"${{dir:{tmp_path}:password}}"), {**os.environ, "PASSWORD": "a,b]=c"}
    pod.weir("topics --create --topic t", *admin)
    pod.weir("produce --topic t", *admin, input="a record\n")
    pod.weir("schemas list", *admin)
    pod.weir("consume --topic t --from-beginning --max-messages 1", "--command-config", pod.data / "client.properties")
    pod.weir("configs --alter --user app --add-config SCRAM-SHA-512=[password=${env:PASSWORD}]", *admin, env=env)
    pod.weir("topics --list", *login(tmp_path, env["PASSWORD"], "app", scram=True))
    for command in ("topics --list", "produce --topic t"):
        assert "the environment has no NO_SUCH" in pod.weir(command, *login(tmp_path, "${env:NO_SUCH}"), code=2).stderr


def test_a_roll_replaces_the_password_of_admin(tmp_path):
    """A pod gets ready only if it can log in to the others, which still have the old password."""
    pods = make_pods(tmp_path, 3, *mount_secrets(tmp_path))
    start(pods)
    old = (tmp_path / "password").read_text().strip()
    pods[0].weir("topics --list", *login(tmp_path, old))
    (tmp_path / "password").write_text("second")
    for pod in reversed(pods):
        pod.stop()
        pod.start()
    pods[0].weir("topics --list", *login(tmp_path, "second"))
    pods[0].weir("topics --list", "--command-config", pods[0].data / "client.properties")
    for scram in (False, True):
        assert "password" in pods[0].weir("topics --list", *login(tmp_path, old, scram=scram), code=1).stderr


def test_pods_with_issued_credentials_need_no_authority(tmp_path):
    """The first pod has issued its credentials itself, as in an upgrade from 0.3.0. The others start after the key is gone."""
    first, *others = pods = make_pods(tmp_path, 3, *mount_secrets(tmp_path))
    first.start(wait=False).wait_for_output("waits for 127.0.0.1")
    assert "needs secure=true and secure.credentials.dir" in run(*others[0].prepare(), "--issue-credentials", code=78).stderr
    key = (tmp_path / "tls.key").read_text()
    for pod in others:
        credentials = pod.data.with_name("credentials")
        credentials.mkdir()
        pod.settings.append(f"secure.credentials.dir={credentials}")
        assert "Run `weir server --issue-credentials`" in run(*pod.prepare(), code=78).stderr
        run(*pod.prepare(), "--issue-credentials")
        assert all(path.stat().st_mode & 0o077 == 0 and key not in path.read_text() for path in credentials.iterdir())
        assert [path.name for path in pod.data.iterdir()] == ["lost+found"]
    (tmp_path / "tls.key").unlink()
    start(others)
    first.wait_ready()
    for pod in pods:
        pod.weir("topics --list", *login(tmp_path, (tmp_path / "password").read_text().strip()))
        assert (pod.data / "client.properties").read_text() == (first.data / "client.properties").read_text()


@pytest.mark.parametrize("is_authority, password, message", [("FALSE", "good", "CA:TRUE"), ("TRUE", "\n", "one line"),
                                                             ("TRUE", 'x" user_thief="y', "one line")])
def test_an_unusable_secret_stops_the_start(tmp_path, is_authority, password, message):
    [pod] = make_pods(tmp_path, 1, *mount_secrets(tmp_path, is_authority=is_authority))
    (tmp_path / "password").write_text(password)
    error = run(*pod.prepare(), code=78).stderr
    assert message in error and "thief" not in error
