"""Buckets for tests of real processes. Each has `url`, the `settings` of a node, and objects()."""
import os
import shutil
import ssl
import urllib.request
from pathlib import Path

from harness.cache import conda_program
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


def await_point(bucket, cluster):
    """The next point may have been cut before this call, but not the one after it. That has its receipt when a third follows."""
    def count():
        return sum(name.startswith(f"{cluster.id}/points/") for name in bucket.objects())
    before = count()
    until("three more restore points", lambda: count() >= before + 3)
