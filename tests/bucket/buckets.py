"""Buckets for tests of real processes. Each has `url`, the `settings` of a node, and objects()."""
import os
import shutil
import ssl
import threading
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import parse_qsl, urlsplit

from harness.cache import conda_program
from harness.cleanup import at_end
from harness.ports import free_port
from harness.process import Process
from harness.wait import until

MINIO_PACKAGE = "minio-server=2025.01.20.14.49.07"


class FileBucket:
    """A directory."""

    def __init__(self, path):
        self.path = Path(path)
        self.path.mkdir()
        self.url = f"file://{self.path}"
        self.settings = [f"bucket.url={self.url}"]

    def objects(self):
        """The set of all names, as CLUSTER_ID/NAME."""
        return {str(file.relative_to(self.path)) for file in self.path.rglob("[!.]*") if file.is_file()}


class MinioBucket(Process):
    """A bucket on a MinIO of its own, which can be paused, killed and started again. With an `authority` it speaks TLS."""

    KEY, SECRET, LOCATION = "tester", "minio-secret", "weir/prefix"

    @staticmethod
    def program():
        return shutil.which("minio") or conda_program("minio", MINIO_PACKAGE)

    def __init__(self, directory, authority=None, region="us-east-1", host="127.0.0.1", prefix=()):
        address = f"{host}:{free_port()}"
        super().__init__(directory, [*prefix, self.program(), "server", "--address", address, "--certs-dir", "certs", "data"],
                         {"MINIO_ROOT_USER": self.KEY, "MINIO_ROOT_PASSWORD": self.SECRET, "MINIO_SITE_REGION": region,
                          "MINIO_BROWSER": "off", "MINIO_UPDATE": "off", "HOME": str(directory)})
        self.url, self.endpoint = f"s3://{self.LOCATION}", f"{'https' if authority else 'http'}://{address}"
        self.settings = [f"bucket.url={self.url}", f"bucket.endpoint={self.endpoint}", f"bucket.region={region}",
                         f"bucket.access.key={self.KEY}", f"bucket.secret.key={self.SECRET}"]
        self.curl_login = ["--aws-sigv4", f"aws:amz:{region}:s3", "--user", f"{self.KEY}:{self.SECRET}"]
        self._files, self._tls = self.dir / "data" / self.LOCATION, authority and ssl.create_default_context(cafile=authority.file)
        self._files.parent.mkdir(parents=True)  # that creates the bucket
        if authority:
            authority.issue("minio")
            (self.dir / "certs").mkdir()
            shutil.copy(authority.dir / "minio.crt", self.dir / "certs/public.crt")
            shutil.copy(authority.dir / "minio.key", self.dir / "certs/private.key")
            self.settings.append(f"bucket.ca.location={authority.file}")
        self.start()

    def _is_ready(self):
        try:
            with urllib.request.urlopen(f"{self.endpoint}/minio/health/cluster", timeout=10, context=self._tls):
                return True
        except OSError:
            return False

    def start(self):
        super().start().wait_until("it is ready", self._is_ready)
        return self

    def http_url(self, name):
        return f"{self.endpoint}/{self.LOCATION}/{name}"

    def objects(self):
        """MinIO has a directory for each."""
        return {os.path.relpath(directory, self._files) for directory, _, files in os.walk(self._files) if "xl.meta" in files}


class WatchedBucket(ThreadingHTTPServer):
    """As much of S3 as weir needs, in this process. It checks no signature. It notes all `requests`, and calls before(request) for each,
    which may wait, or return the status and the code of a refusal."""

    request_queue_size = 128

    class Request(BaseHTTPRequestHandler):
        protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

        def do_GET(self):
            content = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.server.requests.append(request := SimpleNamespace(method=self.command, path=self.path, headers=self.headers, client=self.client_address))
            refusal = self.server.before(request)
            status, body = self.server.refuse(*refusal) if refusal else self.server.serve(request, content)
            self.send_response(status)
            self.send_header("Content-Length", len(body))
            self.end_headers()
            self.wfile.write(body)

        do_PUT = do_DELETE = do_GET

        def log_message(self, *_):
            pass

    def __init__(self, key="tester"):
        super().__init__(("127.0.0.1", 0), self.Request)
        self.contents, self.requests, self.before = {}, [], lambda request: None
        self.url, self.endpoint = "s3://weir", f"http://127.0.0.1:{self.server_port}"
        self.settings = [f"bucket.url={self.url}", f"bucket.endpoint={self.endpoint}", f"bucket.access.key={key}", "bucket.secret.key=secret"]
        self.flags = [f"--set={setting}" for setting in self.settings]
        threading.Thread(target=self.serve_forever, args=(0.01,)).start()
        at_end(self.server_close)
        at_end(self.shutdown)

    def handle_error(self, *_):
        """A node that is killed breaks its connections."""

    def objects(self):
        return set(self.contents)

    @staticmethod
    def refuse(status, code):
        return status, f"<Error><Code>{code}</Code></Error>".encode()

    def _list(self, query):
        sizes = {name: len(content) for name, content in self.contents.copy().items() if name.startswith(query.get("prefix", ""))}
        rows = ({f"<CommonPrefixes><Prefix>{name.split('/')[0]}/</Prefix></CommonPrefixes>" for name in sizes} if "delimiter" in query
                else [f"<Contents><Key>{name}</Key><Size>{size}</Size></Contents>" for name, size in sizes.items()])
        return 200, f"<ListBucketResult><IsTruncated>false</IsTruncated>{''.join(rows)}</ListBucketResult>".encode()

    def serve(self, request, content):
        name, query = urlsplit(request.path).path.removeprefix("/weir/"), urlsplit(request.path).query
        if query:
            return self._list(dict(parse_qsl(query)))
        if "x-amz-copy-source" in request.headers:
            return self.refuse(501, "NotImplemented")
        if request.method == "PUT":
            self.contents[name] = content
            return 200, b""
        if request.method == "DELETE":
            self.contents.pop(name, None)
            return 204, b""
        if (content := self.contents.get(name)) is None:
            return self.refuse(404, "NoSuchKey")
        first, last = map(int, request.headers["Range"].removeprefix("bytes=").split("-"))
        return 206 if first < len(content) else 416, content[first:last + 1]


def await_point(bucket, cluster):
    """The next point may have been cut before this call, but not the one after it. That has its receipt when a third follows."""
    def count():
        return sum(name.startswith(f"{cluster.id}/points/") for name in bucket.objects())
    before = count()
    until("three more restore points", lambda: count() >= before + 3)
