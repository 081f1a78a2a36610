"""Runs the services of a compose file without a container engine. Each gets its own files, address and host name, and runs as the image's
user. It needs root.

The files are those of the image, or those that deploy/image/layout.sh adds to this machine's /usr and to the programs in build/. The
second kind needs no image, so CI uses it."""
import contextlib
import http.client
import json
import re
import shlex
import socket
import tarfile
import threading
from pathlib import Path

from deploy.debian import VERSION
from harness import BIN, BUILD, ROOT, network
from harness.cleanup import at_end
from harness.process import Process, run
from harness.wait import LIMIT, until

IMAGE = BUILD / "weir-image.tar"
TAG = f"weir:{VERSION}"
READY = "Transitioning from RECOVERY to RUNNING"  # Testcontainers waits for this line
PATH = "PATH=/programs:/usr/bin:/bin:/opt/kafka/bin"


def unpack_image(directory):
    """Returns the files of the image, as a container engine would unpack them."""
    root = directory / "root"
    with tarfile.open(IMAGE) as archive:
        archive.extractall(directory / "archive")
    manifest = json.loads((directory / "archive/manifest.json").read_text())[0]
    config = json.loads((directory / "archive" / manifest["Config"]).read_text())["config"]
    assert (config["User"], config["Cmd"]) == ("1000:1000", ["/etc/kafka/docker/run"])
    root.mkdir(0o755)
    for layer in manifest["Layers"]:
        run("tar", "-xpf", directory / "archive" / layer, "-C", root)
    return root


def imitate_image(directory):
    """Returns the files of the image without its programs, which Container mounts."""
    root = directory / "root"
    for name in ("etc", "tmp", "usr", "programs", "proc", "dev"):
        (root / name).mkdir(parents=True)
    for name in ("bin", "lib", "lib64"):
        (root / name).symlink_to(f"usr/{name}")
    (root / "tmp").chmod(0o1777)
    run(ROOT / "deploy/image/layout.sh", root)
    return root


def check_ui(log):
    """The page whose address appears in log() shows the record of the topic t, but only to those who have the secret."""
    server, secret = until("weir ui prints its address", lambda: re.search(r"http://(\S+)/#secret=(\w+)", log()), state=log).groups()

    def query(token):
        with contextlib.closing(http.client.HTTPConnection(server, timeout=LIMIT)) as page:
            page.request("POST", "/api/sql", "SELECT ROWVAL FROM t", {"Authorization": f"Bearer {token}"})
            return page.getresponse().read().decode()
    assert "a record" in query(secret) and "a record" not in query("guess")


class Container(Process):
    """volumes: path in the container -> a file or directory of this machine."""

    def __init__(self, directory, image, name, namespace, hosts, environment, volumes, user, read_only):
        self.root, self.name = directory / "root", name
        directory.mkdir()
        run("cp", "-al", image, self.root)
        (self.root / "etc/hosts").unlink(missing_ok=True)
        (self.root / "etc/hosts").write_text(hosts)
        self._volumes = {"/proc": "/proc", "/dev": "/dev", **volumes}
        if (image / "programs").exists():
            self._volumes |= {"/usr": "/usr", "/programs": BIN}
        for path, source in self._volumes.items():
            target = self.root / path.lstrip("/")
            target.mkdir(parents=True, exist_ok=True) if Path(source).is_dir() else target.touch()
        self._namespace, self._user, self._read_only = namespace, user, read_only
        self._environment = [f"{variable}={value}" for variable, value in environment.items()]
        super().__init__(directory, self.inside("/etc/kafka/docker/run"))

    def inside(self, *command):
        """The mounts exist only for this command, so nothing that deletes the test's files can follow them."""
        mounts = "".join(f"mount --bind {shlex.quote(str(source))} .{path} && " for path, source in self._volumes.items())
        if self._read_only:
            mounts += ('mount -t tmpfs shm dev/shm && mount --bind var/lib/kafka/data var/lib/kafka/data && '
                       'mount --rbind . . && cd "$PWD" && mount -o remount,bind,ro . && ')
        script = f'hostname {self.name} && cd {shlex.quote(str(self.root))} && {mounts} exec "$@"'
        return ["nsenter", f"--net=/run/netns/{self._namespace}", "unshare", "--mount", "--uts", "sh", "-c", script, "sh",
                "chroot", f"--userspec={self._user}", ".", "env", "-i", PATH, *self._environment, *command]

    def settings(self):
        """The lines of the server.properties that the start script has written."""
        return (self.root / "opt/kafka/config/server.properties").read_text().splitlines()


class Engine:
    """The test is on the containers' host."""

    def __init__(self, directory, image):
        network.isolate()
        self._dir, self._image = directory, image

    def create(self, services, volumes=None, user="1000:1000", read_only=False):
        """services: name -> environment. All of them get the same volumes."""
        numbers = {name: number for number, name in enumerate(services, 1)}
        hosts = "127.0.0.1 localhost\n" + "".join(f"{network.address(number)} {name}\n" for name, number in numbers.items())
        containers = [Container(self._dir / name, self._image, name, network.add_host(number), hosts, services[name], volumes or {}, user,
                                read_only) for name, number in numbers.items()]
        self._addresses = {name: network.address(number) for name, number in numbers.items()}
        return containers

    def up(self, services, **options):
        """Starts the services, and waits until all of them are ready."""
        containers = [container.start() for container in self.create(services, **options)]
        return [container.wait_for_output(READY) for container in containers]

    def publish(self, host_port, container, port):
        """Forwards 127.0.0.1:host_port to a port of the container."""
        server = socket.create_server(("127.0.0.1", host_port))
        at_end(server.close)
        at_end(lambda: server.shutdown(socket.SHUT_RDWR))
        threading.Thread(target=forward_connections, args=(server, (self._addresses[container.name], port)), daemon=True).start()


def forward_connections(server, address):
    while True:
        try:
            near, _ = server.accept()
        except OSError:
            return
        try:
            far = socket.create_connection(address)
        except OSError:
            near.close()
            continue
        for ends in ((near, far), (far, near)):
            threading.Thread(target=forward_bytes, args=ends, daemon=True).start()


def forward_bytes(source, destination):
    with source, contextlib.suppress(OSError):
        try:
            while data := source.recv(65536):
                destination.sendall(data)
        finally:
            destination.shutdown(socket.SHUT_RDWR)
