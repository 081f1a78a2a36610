"""A node fetches the keys for OAUTHBEARER with libcurl, from web servers that are hostile or demanding."""
import itertools
import socketserver
import ssl
import threading
import time
from contextlib import suppress
from pathlib import Path

import pytest

from harness.certificates import Authority, Issuer
from harness.cleanup import at_end
from harness.node import Node
from harness.ports import free_port
from harness.process import run
from harness.wait import LIMIT
from real.monitored import serve_metrics

pytestmark = [pytest.mark.needs("openssl"), pytest.mark.asan]

OK, RECEIVED = b"HTTP/1.1 200 OK\r\n", "received the keys"


def serve(pieces, tls=None):
    """Responds to each request with the bytes of pieces(). Returns the URL."""
    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with suppress(OSError), tls.wrap_socket(self.request, server_side=True) if tls else self.request as connection:
                connection.recv(4096)
                for piece in pieces():
                    connection.sendall(piece)

    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
    at_end(server.server_close)
    at_end(server.shutdown)
    return f"{'https' if tls else 'http'}://localhost:{server.server_address[1]}/keys"


def node_for(directory, url, options=""):
    node = Node(directory / "node")
    listeners = f"PLAINTEXT://{node.bootstrap},SASL_PLAINTEXT://127.0.0.1:{free_port()}"
    node.settings += [f"listeners={listeners},CONTROLLER://127.0.0.1:{free_port()}", f"advertised.listeners={listeners}",
                      "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
                      "sasl.enabled.mechanisms=OAUTHBEARER", f"sasl.oauthbearer.jwks.endpoint.url={url}",
                      "sasl.oauthbearer.expected.issuer=a", "sasl.oauthbearer.expected.audience=b",
                      f"sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required {options};"]
    return node


def first_result(node):
    node.start()
    lines = node.wait_until("it has tried", lambda: [line for line in node.output().splitlines() if "keys that verify" in line])
    node.stop()
    return lines[0]


def test_other_nodes_do_not_load_libcurl(tmp_path):
    node = serve_metrics(Node(tmp_path / "node")).start()
    assert "libcurl" not in Path(f"/proc/{node.pid}/maps").read_text()


@pytest.mark.parametrize("url", ["http://[::1/", "http://[::1]81/", "http:///keys", "http://a:65536/", "http://a:b/",
                                 "http://user:password@a/", "http://a/b\r\nHost: c", "ftp://a/"])
def test_a_malformed_url_stops_the_start(tmp_path, url):
    said = run(*node_for(tmp_path, url).prepare(), code=None)
    assert said.returncode and "http://HOST/PATH" in said.stderr


@pytest.mark.parametrize("begin, repeated, reason", [
    (OK + b"\r\n", b" ", "too large"),
    (OK, b"A: b\r\n", "too large"),
    (OK + b"Content-Length: 9\r\n\r\n{}", None, "7 bytes"),
    (b"HTTP/1.1 302 Found\r\nLocation: /other\r\n\r\n", None, "status 302"),
], ids=["endless body", "endless head", "cut off", "redirect"])
def test_a_bad_response_is_logged(tmp_path, begin, repeated, reason):
    url = serve(lambda: itertools.chain([begin], itertools.repeat(repeated * 1000) if repeated else []))
    assert reason in first_result(node_for(tmp_path, url))


def test_a_silent_server_does_not_delay_the_stop(tmp_path):
    asked, over = threading.Event(), threading.Event()
    at_end(over.set)

    def stay_silent():
        asked.set()
        over.wait()
        return []

    node = node_for(tmp_path, serve(stay_silent)).start()
    assert asked.wait(LIMIT)
    began = time.monotonic()
    node.stop()
    assert time.monotonic() - began < 8  # the fetch would wait for 10 s


@pytest.mark.parametrize("host, options, works", [
    ("localhost", "{trust} {key}", True),
    ("localhost", "{key}", False),
    ("localhost", "{trust}", False),
    ("other", "{trust} {key}", False),
    ("other", '{trust} {key} ssl.endpoint.identification.algorithm=""', True),
    ("localhost", '{trust} {key} ssl.enabled.protocols="TLSv1.3"', False),
    ("localhost", '{trust} {key} ssl.cipher.suites="TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"', True),
    ("localhost", '{trust} {key} ssl.cipher.suites="TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"', False),
])
def test_the_ssl_options_of_the_login_module_apply(tmp_path, host, options, works):
    """The server has TLS 1.2 and an EC key, and demands a certificate."""
    authority, keys = Authority(tmp_path / "authority"), Issuer(tmp_path / "issuer").keys.read_bytes()
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=authority.file)
    tls.verify_mode, tls.verify_flags, tls.maximum_version = ssl.CERT_REQUIRED, ssl.VERIFY_DEFAULT, ssl.TLSVersion.TLSv1_2
    tls.load_cert_chain(authority.issue("server", hosts=f"DNS:{host}"))
    url = serve(lambda: [OK + b"Content-Length: %d\r\n\r\n" % len(keys), keys], tls)
    options = options.format(trust=f'ssl.truststore.location="{authority.file}"', key=f'ssl.keystore.location="{authority.issue("node")}"')
    assert (RECEIVED in first_result(node_for(tmp_path, url, options))) == works


def test_no_tls_secrets_are_written_to_sslkeylogfile(tmp_path, monkeypatch):
    authority, keys = Authority(tmp_path / "authority"), Issuer(tmp_path / "issuer").keys.read_bytes()
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(authority.issue("server", hosts="DNS:localhost"))
    url = serve(lambda: [OK + b"Content-Length: %d\r\n\r\n" % len(keys), keys], tls)
    monkeypatch.setenv("SSLKEYLOGFILE", str(tmp_path / "secrets"))
    assert RECEIVED in first_result(node_for(tmp_path, url, f'ssl.truststore.location="{authority.file}"'))
    assert not (tmp_path / "secrets").exists()
