"""TLS, logins and host names on metrics.listener. The client is curl."""
import contextlib
import re
import socket
import tarfile
import time

import pytest

from harness.certificates import Authority
from harness.node import Node
from harness.ports import free_port
from harness.process import run
from harness.wait import LIMIT, until
from real.monitored import serve_metrics

pytestmark = [pytest.mark.needs("curl", "openssl"), pytest.mark.asan]

PROTECTED = ("/", "/page.js", "/shared/dom.js", "/status.json", "/metrics", "/metrics/clients")
NO_RESPONSE = 0


def status(node, path, *flags, ca=None):
    url = f"{'https' if ca else 'http'}://localhost:{node.metrics_port}{path}"
    trust = ["--cacert", ca] if ca else []
    return int(run("curl", "-s", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", *trust, *flags, url, code=None).stdout)


class SecuredNode(Node):
    """Has secure=true, and TLS and a login on its metrics.listener."""

    def __init__(self, directory, *settings):
        super().__init__(directory, ["metrics.security.protocol=SASL_SSL", *settings], ["--secure"])
        serve_metrics(self).start()

    def as_admin(self, *words):
        return self.weir(*words, "--command-config", self.data / "client.properties")

    def set_password(self, user, password, mechanism="SCRAM-SHA-512"):
        self.as_admin("configs --alter", "--user", user, "--add-config", f"{mechanism}=[password={password}]")

    def status(self, path, *flags):
        return status(self, path, *flags, ca=self.data / "ca.pem")

    def await_status(self, wanted, path, login):
        until(f"{path} responds with {wanted}", lambda: self.status(path, "--anyauth", "-u", login) == wanted)


@pytest.fixture
def secured(tmp_path):
    node = SecuredNode(tmp_path / "node")
    yield node
    node.stop()


def test_only_health_checks_need_no_login(secured):
    assert [secured.status(path) for path in PROTECTED] == [401] * len(PROTECTED)
    until("it is ready", lambda: secured.status("/health/ready") == 200)
    assert secured.status("/health/live") == 200
    assert status(secured, "/health/live") == NO_RESPONSE
    for login in ("admin:not-this-one", "nobody:not-this-one", "admin:", ":a", "weir-node:a"):
        assert secured.status("/metrics", "-u", login) == 401
    for header in ("Basic", "Basic !", "Basic YWRtaW4=", "Bearer a"):
        assert secured.status("/metrics", "-H", f"Authorization: {header}") == 401
    until("the failure is logged", lambda: "user (unknown) could not log in with HTTP" in secured.output())
    assert "not-this-one" not in secured.output()


@pytest.mark.parametrize("mechanism", ["SCRAM-SHA-256", "SCRAM-SHA-512"])
def test_a_user_needs_its_current_password_and_the_rights_to_all_that_is_shown(secured, mechanism):
    allow = ["acls --add --allow-principal User:ann", "--operation"]
    secured.set_password("ann", "a:b", mechanism)
    secured.as_admin(*allow, "Describe", "--cluster", "--topic", "*", "--group", "one")
    until("the refusal is logged", lambda: secured.status("/metrics", "-u", "ann:a:b") == 403
          and "denied: User:ann from 127.0.0.1: DESCRIBE GROUP * (/metrics)" in secured.output())
    secured.as_admin(*allow, "Describe", "--group", "*")
    secured.await_status(200, "/metrics", "ann:a:b")
    assert secured.status("/status.json", "-u", "ann:a:b") == 403
    secured.as_admin(*allow, "DescribeConfigs", "--topic", "*")
    secured.await_status(200, "/status.json", "ann:a:b")
    secured.set_password("ann", "new", mechanism)
    secured.await_status(401, "/metrics", "ann:a:b")


@pytest.mark.parametrize("flags, text", [([], b"Log in"), (["--metrics-login"], b"\nweir_controller_active 1\n")], ids=["default", "flag"])
def test_a_report_sends_its_password_only_on_request(secured, tmp_path, flags, text):
    secured.as_admin("report", *flags, "--output", tmp_path / "report.tar.gz")
    with tarfile.open(tmp_path / "report.tar.gz") as archive:
        assert text in archive.extractfile("report/broker-1/metrics.txt").read()


def test_a_login_counts_for_one_request_of_a_connection(tmp_path):
    users = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="secret";'
    node = serve_metrics(Node(tmp_path / "node", [
        "metrics.security.protocol=SASL_PLAINTEXT", "listener.name.metrics.sasl.enabled.mechanisms=PLAIN",
        f"listener.name.metrics.plain.sasl.jaas.config={users}"])).start()
    get = ["-s", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code} %{num_connects},", f"http://127.0.0.1:{node.metrics_port}/metrics"]
    assert run("curl", *get, "-u", "ann:secret", "--next", *get).stdout == "200 1,401 0,"


def node_with_tls(directory, authority, *settings):
    return serve_metrics(Node(directory / "node", [
        "metrics.security.protocol=SSL", f"listener.name.metrics.ssl.keystore.location={authority.issue('node')}", *settings]))


def test_the_certificate_changes_without_a_restart(tmp_path):
    old, new = Authority(tmp_path / "old"), Authority(tmp_path / "new", "Another authority")
    node = node_with_tls(tmp_path, old).start()
    assert [status(node, "/metrics", ca=ca.file) for ca in (old, new)] == [200, NO_RESPONSE]
    change = ["configs --alter --broker 1", "--add-config"]
    node.weir(*change, f"listener.name.metrics.ssl.keystore.location={tmp_path}/missing", code=1)
    node.weir(*change, f"listener.name.metrics.ssl.keystore.location={new.issue('node')}")
    until("it has the new certificate", lambda: status(node, "/metrics", ca=new.file) == 200)
    node.stop()


def test_the_expiry_of_the_http_ports_certificates_is_a_metric(tmp_path):
    def days_left():
        metrics = run("curl", "-s", "--noproxy", "*", "--cacert", authority.file, f"https://localhost:{node.metrics_port}/metrics").stdout
        return {listener: round((float(seconds) - time.time()) / 86400)
                for listener, seconds in re.findall(r'^weir_certificate_expiry_time_seconds{listener="(.*)"} (.*)$', metrics, re.M)}

    authority = Authority(tmp_path / "authority")
    node = serve_metrics(Node(tmp_path / "node", [
        "metrics.security.protocol=SSL", f"listener.name.metrics.ssl.keystore.location={authority.issue('metrics', days=3)}",
        "schema.registry.security.protocol=SSL", f"listener.name.schema_registry.ssl.keystore.location={authority.issue('registry', days=5)}"]))
    node.with_registry("https").start()
    assert days_left() == {"METRICS": 3, "SCHEMA_REGISTRY": 5}
    node.weir("configs --alter --broker 1", "--add-config", f"listener.name.metrics.ssl.keystore.location={authority.issue('renewed', days=7)}")
    until("the renewed certificate is shown", lambda: days_left()["METRICS"] == 7, state=days_left)
    node.stop()


def test_health_checks_have_tls_while_the_cluster_forms(tmp_path):
    authority = Authority(tmp_path / "authority")
    machines = ",".join(f"127.0.0.1:{free_port()}" for _ in range(3))
    node = node_with_tls(tmp_path, authority, f"cluster.nodes={machines}", "node.id=1", "secure=false").start(wait=False)
    node.wait_until("it is live", lambda: status(node, "/health/live", ca=authority.file) == 200)
    assert status(node, "/health/ready", ca=authority.file) == 503


@pytest.mark.parametrize("protocol, missing", [("SSL", "ssl.keystore.location"), ("SASL_PLAINTEXT", "sasl.enabled.mechanisms")])
def test_a_node_does_not_start_without_the_protection_that_was_asked_for(tmp_path, protocol, missing):
    node = serve_metrics(Node(tmp_path / "node", [f"metrics.security.protocol={protocol}"]))
    said = run(*node.prepare(), code=None)
    assert said.returncode and "metrics.security.protocol" in said.stderr and missing in said.stderr


def test_the_page_is_served_under_further_host_names(tmp_path):
    node = serve_metrics(Node(tmp_path / "node", ["metrics.host.names=a.example,b.example"])).start()
    assert [status(node, "/", "-H", f"Host: {host}") for host in ("B.example:443", "c.example", "a.example.evil")] == [200, 403, 403]


def test_only_an_acl_for_all_topics_shows_all_topics(tmp_path):
    """Neither the absence of ACLs does, nor one for the prefix *."""
    node = SecuredNode(tmp_path / "node", "allow.everyone.if.no.acl.found=true")
    allow = "acls --add --allow-principal User:ann --operation Describe"
    node.as_admin(allow, "--cluster", "--group", "*")
    node.set_password("ann", "a")
    node.await_status(403, "/metrics", "ann:a")
    node.as_admin(allow, "--topic", "*", "--resource-pattern-type", "prefixed")
    node.set_password("ann", "b")
    node.await_status(403, "/metrics", "ann:b")
    node.as_admin(allow, "--topic", "*")
    node.await_status(200, "/metrics", "ann:b")


def test_a_flood_displaces_no_connection_from_another_address(tmp_path):
    node = serve_metrics(Node(tmp_path / "node")).start()
    with contextlib.ExitStack() as stack:
        probe, *flood = [stack.enter_context(socket.create_connection(("127.0.0.1", node.metrics_port), LIMIT, (source, 0)))
                         for source in ["127.0.0.2"] + ["127.0.0.1"] * 64]
        assert flood[0].recv(1) == b""
        probe.sendall(b"GET /health/live HTTP/1.0\r\n\r\n")
        assert probe.recv(12) == b"HTTP/1.1 200"
