"""A Docker engine of the test's own, in the test's own network. It needs root, and asks no registry for an image."""
import json
import os
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from deploy import debian
from harness import network
from harness.cache import cached
from harness.cleanup import at_end
from harness.process import Process, run

NEEDS = pytest.mark.needs("mmdebstrap", "runc", "iptables", "slirp4netns")
PACKAGES = ["docker.io", "docker-cli", "docker-compose", "docker-buildx"]
PROGRAMS = ["bin/docker", "bin/containerd", "bin/containerd-shim-runc-v2", "sbin/dockerd", "sbin/docker-proxy"]
SLIRP_DNS = "10.0.2.3"


def install(directory):
    """Debian 12 has no `docker compose`, but these programs of Debian 13 run there, too."""
    debian.bootstrap(directory / "debian", "trixie", "extract", PACKAGES)
    for path in PROGRAMS:
        (directory / os.path.basename(path)).symlink_to(f"debian/usr/{path}")


def isolate_with_way_out(directory):
    """Like network.isolate(), but a build can still download."""
    namespace = f"/proc/{os.getpid()}/task/{threading.get_native_id()}/ns/net"
    router = Process(directory, ["slirp4netns", "--configure", "--mtu=65520", "--netns-type=path", namespace, "tap0"])
    with ThreadPoolExecutor(1) as outside:
        outside.submit(lambda: None).result()  # its thread begins now, and so stays in the machine's network
        network.isolate()
        outside.submit(router.start).result()
    router.wait_until("there is a route", lambda: "default" in run("ip", "route").stdout)


class Docker:
    """docker(words…) runs the command `docker`, and returns all that it printed."""

    def __init__(self, directory):
        programs = cached("docker", PACKAGES + PROGRAMS, install)
        isolate_with_way_out(directory / "router")
        debian.mount_cgroups()
        (directory / "config.json").write_text(json.dumps({"cliPluginsExtraDirs": [f"{programs}/debian/usr/libexec/docker/cli-plugins"]}))
        (directory / "daemon.json").write_text(json.dumps({"data-root": f"{directory}/data", "dns": [SLIRP_DNS]}))
        self.env = {**os.environ, "PATH": f"{programs}:{os.environ['PATH']}", "DOCKER_CONFIG": str(directory),
                    "DOCKER_HOST": "unix:///run/docker.sock"}
        engine = Process(directory, ["dockerd", "--config-file", directory / "daemon.json"], self.env).start()
        at_end(engine.stop)
        engine.wait_for_output("API listen on")

    def __call__(self, *words, **options):
        done = run("docker", *words, env=self.env, **options)
        return (done.stdout + done.stderr).strip()
