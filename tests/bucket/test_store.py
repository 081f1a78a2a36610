"""Reaching a bucket through libcurl: MinIO, servers that behave oddly, and each source of credentials."""
import json
import os
import re
import socket
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import pytest

from bucket.buckets import MinioBucket
from harness import clients
from harness.certificates import Authority
from harness.cleanup import at_end
from harness.node import Node, weir
from harness.process import run
from harness.wait import LIMIT, until

pytestmark = pytest.mark.asan

KEY = ["bucket.access.key=id", "bucket.secret.key=TOP-SECRET"]


@pytest.fixture
def check(tmp_path):
    """Runs `weir server --check`, and returns what it prints."""
    def check(*settings, code=0, **variables):
        env = {name: value for name, value in os.environ.items() if not name.startswith("AWS_") and not name.lower().endswith("_proxy")}
        done = weir("server", "--check", "--data", tmp_path / "data", *(f"--set={s}" for s in settings), code=code, env=env | variables)
        assert "TOP-SECRET" not in done.stdout + done.stderr
        return done.stdout + done.stderr
    return check


def serve(respond):
    """Starts a web server, and returns its URL. respond(request, body) returns the text of a response; None is the status 403."""
    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            text = respond(self, self.rfile.read(int(self.headers.get("Content-Length", 0))).decode(errors="replace"))
            self.send_response(403 if text is None else 200)
            self.send_header("Content-Length", len(text or ""))
            self.end_headers()
            self.wfile.write((text or "").encode())

        do_PUT = do_POST = do_DELETE = do_GET

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, args=(0.01,)).start()
    at_end(server.server_close)
    at_end(server.shutdown)
    return f"http://127.0.0.1:{server.server_port}"


class PlainS3:
    """Enough for --check. It ignores Range, and can be its own proxy."""

    def __init__(self):
        self.headers, self.connections, self.url = [], set(), serve(self.respond)
        self.settings = ["bucket.url=s3://weir", f"bucket.endpoint={self.url}"]

    def respond(self, request, body):
        self.headers.append(request.headers)
        self.connections.add(request.client_address)
        if request.command == "PUT":
            self.key, self.content = urlsplit(request.path).path.removeprefix("/weir/"), body
        if "list-type=2" in request.path:
            return f"<ListBucketResult><Contents><Key>{self.key}</Key><Size>1</Size></Contents></ListBucketResult>"
        return self.content if request.command == "GET" else ""


@pytest.mark.basic
def test_check_tries_a_directory(check, bucket):
    assert f"remove objects in {bucket.url}" in check(*bucket.settings)
    bucket.path.rmdir()
    assert "mount its file system" in check(*bucket.settings, code=78)


def test_check_says_what_minio_refuses(check, tmp_path):
    authority = Authority(tmp_path / "authority")
    minio = MinioBucket(tmp_path / "minio", authority=authority, region="north")
    assert f"remove objects in {minio.url}" in check(*minio.settings)
    assert not minio.objects()
    check(*minio.settings, "bucket.ca.location=", SSL_CERT_FILE=authority.file)
    for mistake, advice in {"bucket.secret.key=TOP-SECRET": "check bucket.secret.key",
                            "bucket.access.key=nobody": "check bucket.access.key",
                            "bucket.url=s3://other": "create the bucket",
                            "bucket.region=south": "set bucket.region",
                            "bucket.ca.location=": "bucket.ca.location"}.items():
        assert advice in check(*minio.settings, mistake, code=78)


@pytest.mark.soak
@pytest.mark.needs("curl")
def test_minio_lists_beyond_the_first_page(start_cluster, minio_bucket):
    """A thousand foreign objects that sort first hide no restore point."""
    def points():
        return weir("backup", "list", "--json", *(f"--set={s}" for s in minio_bucket.settings)).stdout

    cluster = start_cluster("backup.interval.ms=500", nodes=1, bucket=minio_bucket)
    until("there is a point", lambda: any("/receipts/" in name for name in minio_bucket.objects()))
    cluster.stop()
    before = points()
    run("curl", "--fail", "--parallel", *minio_bucket.curl_login, "-X", "PUT", "-d", "", minio_bucket.http_url(f"{cluster.id}/points/-[1-1000]"))
    assert points() == before


def test_minio_copies_the_objects_of_a_restored_topic(start_cluster, minio_bucket):
    def names(cluster, kind):
        return {Path(name).name for name in minio_bucket.objects() if name.startswith(f"{cluster.id}/{kind}/")}

    def write_and_see_tiered():
        run("kcat", "-P", "-b", old.bootstrap, "-t", "t", input="".join(f"{n:010000}\n" for n in range(40)))
        return re.search(r"t:0:\d", old.weir("get-offsets --topic t --time latest-tiered").stdout)

    def records(cluster):
        return run("kcat", "-C", "-e", "-b", cluster.bootstrap, "-t", "t").stdout

    old, new = (start_cluster("backup.interval.ms=200", "remote.log.manager.task.interval.ms=100", nodes=1, bucket=minio_bucket) for _ in range(2))
    for cluster in (old, new):
        cluster.weir("features upgrade --feature weir.version=2 --yes")
    clients.create_topic(old, "t", 1, 1, {"remote.storage.enable": "true", "segment.bytes": str(1 << 20)})
    until("a segment is tiered", write_and_see_tiered)
    points = len(names(old, "points"))
    until("a point has it", lambda: len(names(old, "points")) > points + 2)
    new.weir("restore --yes --topic t", f"--cluster-id={old.id}", *(f"--set={s}" for s in minio_bucket.settings))
    assert names(old, "packs") & names(new, "packs")
    assert records(new) == records(old)


def test_check_names_the_package_of_libcurl(check, tmp_path):
    (tmp_path / "libcurl.so.4").touch()
    assert "install the package libcurl4" in check("bucket.url=s3://weir", code=78, LD_LIBRARY_PATH=str(tmp_path))


def test_connections_are_kept_by_a_server_that_ignores_ranges(check):
    """Only the response that is too long ends one."""
    s3 = PlainS3()
    check(*s3.settings, *KEY)
    assert (len(s3.headers), len(s3.connections)) == (4, 2)


def test_no_point_is_sent_twice(tmp_path):
    """By itself, libcurl repeats a request if a connection that it has kept closes without a response."""
    points = []

    def respond(request, body):
        if request.command == "PUT" and "/points/" in request.path:
            points.append(request.path)
            raise ConnectionAbortedError
        return "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>" if "list-type=2" in request.path else ""

    node = Node(tmp_path, ["bucket.url=s3://weir", f"bucket.endpoint={serve(respond)}", *KEY, "backup.interval.ms=200"]).start()
    node.wait_until("it has tried two points", lambda: len(set(points)) > 1)
    node.stop()
    assert len(points) == len(set(points))


ISSUED = {"AccessKeyId": "issued", "SecretAccessKey": "TOP-SECRET", "Token": "a/token+="}


def environment(token_file):
    return dict(zip(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"), ISSUED.values()))


def web_identity(token_file):
    def respond(request, body):
        form = parse_qs(body)
        if form["Action"] + form["RoleArn"] + form["WebIdentityToken"] == ["AssumeRoleWithWebIdentity", "arn:role/a", "proof+"]:
            return """<AssumeRoleWithWebIdentityResponse xmlns="https://sts.example/"> <AssumeRoleWithWebIdentityResult> <Credentials>
                <SessionToken>{Token}</SessionToken> <SecretAccessKey>{SecretAccessKey}</SecretAccessKey> <AccessKeyId>{AccessKeyId}</AccessKeyId>
                </Credentials> </AssumeRoleWithWebIdentityResult> </AssumeRoleWithWebIdentityResponse>""".format(**ISSUED)
    return {"AWS_WEB_IDENTITY_TOKEN_FILE": token_file, "AWS_ROLE_ARN": "arn:role/a", "AWS_ENDPOINT_URL_STS": serve(respond), "no_proxy": "127.0.0.1"}


def container(token_file):
    url = serve(lambda request, _: json.dumps(ISSUED) if request.headers["Authorization"] == "proof+" else None)
    return {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{url}/v1/credentials", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": token_file}


def instance(token_file):
    roles = "/latest/meta-data/iam/security-credentials/"

    def respond(request, _):
        if (request.command, request.path) == ("PUT", "/latest/api/token") and request.headers["X-aws-ec2-metadata-token-ttl-seconds"]:
            return "session"
        if request.headers["X-aws-ec2-metadata-token"] == "session":
            return {roles: "role\n", f"{roles}role": json.dumps(ISSUED)}[request.path]
    return {"AWS_EC2_METADATA_SERVICE_ENDPOINT": serve(respond)}


@pytest.mark.parametrize("source", [environment, web_identity, container, instance])
def test_credentials_come_from(source, check, tmp_path):
    """The proxy gets the requests for the bucket, and no others."""
    proxy, token_file = PlainS3(), tmp_path / "token"
    token_file.write_text("proof+\n")
    check("bucket.url=s3://weir", AWS_ENDPOINT_URL="http://s3.invalid", http_proxy=proxy.url, **source(str(token_file)))
    assert len(proxy.headers) == 4
    for headers in proxy.headers:
        assert "Credential=issued/" in headers["Authorization"] and headers["X-Amz-Security-Token"] == ISSUED["Token"]


def test_check_says_that_there_are_no_credentials(check):
    assert "no credentials come from bucket.access.key" in check(*PlainS3().settings, code=78, AWS_EC2_METADATA_DISABLED="true")


def test_a_silent_bucket_holds_up_neither_start_nor_stop(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(LIMIT)
        node = Node(tmp_path, ["bucket.url=s3://weir", f"bucket.endpoint=http://127.0.0.1:{silent.getsockname()[1]}", *KEY,
                               "bucket.timeout.ms=3600000", "backup.interval.ms=100", "bucket.grace.ms=1000"]).start()
        with silent.accept()[0]:
            node.stop()


def test_a_directory_needs_no_libcurl(start_cluster):
    assert "libcurl" not in Path(f"/proc/{start_cluster(nodes=1).nodes[0].pid}/maps").read_text()
