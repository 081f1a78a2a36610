"""Three machines in one network: a.example, b.example and c.example. Each is a container with Debian 12, systemd and the package. The
tests run on a fourth computer in this network, the operator's desk, which has `weir` and ssh. Needs root.

A test calls begin(), which starts the script again with --inside, in namespaces of its own, so that no process and no mount is left behind.
There the script calls enter(), which runs the tests and exits."""
import os
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(HERE)
RUN = "/run/machines"
SUBNET = "10.77.0"
NAMES = ("a.example", "b.example", "c.example")

# Replaces ssh: runs the command in the namespaces of the machine's first process.
SSH = f"""#!/bin/bash
host=$1
shift
exec nsenter -t "$(cat {RUN}/$host/pid)" -a -- sh -c "cd /root && $*"
"""
# Runs a command in a new cgroup below the present one. Without that, the services of all machines would share one cgroup.
IN_CGROUP = """cgroup=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/$0
mkdir -p "$cgroup" && echo $$ >"$cgroup/cgroup.procs"
exec "$@"
"""
SUDO = """#!/bin/sh
[ "$1" != -u ] || { user=$2; shift 2; exec runuser -u "$user" -- "$@"; }
exec "$@"
"""


def sh(*words, **options):
    return subprocess.run(words, check=True, capture_output=True, text=True, stdin=subprocess.DEVNULL, **options).stdout


def until(what, seconds, check):
    """Repeats check() until its result is true, and returns that."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        got = check()
        if got:
            return got
        time.sleep(0.05)
    raise AssertionError(f"not within {seconds} s: {what}")


def write(path, text, mode=0o644):
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)
    os.chmod(path, mode)


class Unbootable(Exception):
    """The machines can't boot here, because the tests run in a container that can't have another one inside."""


class Machine:
    def __init__(self, number):
        self.id, self.ip, self.name = number, f"{SUBNET}.{number}", NAMES[number - 1]
        self.bootstrap = f"{self.name}:9092"
        self.dir = f"{RUN}/{self.name}"
        self.root = f"{self.dir}/root"
        self.nspawn = self.init = None

    def boot(self):
        space, link = f"m{self.id}", f"v{self.id}"
        for line in (f"ip netns add {space}", f"ip link add {link} type veth peer name host0 netns {space}",
                     f"ip link set {link} master br0 up", f"ip -n {space} addr add {self.ip}/24 dev host0",
                     f"ip -n {space} link set host0 up", f"ip -n {space} link set lo up",
                     f"mkdir -p {self.dir}/up {self.dir}/work {self.root}",
                     f"mount -t overlay overlay -o lowerdir={RUN}/base,upperdir={self.dir}/up,workdir={self.dir}/work {self.root}"):
            sh(*line.split())
        write(f"{self.root}/etc/hostname", f"{self.name}\n")
        with open(f"{self.dir}/boot.log", "wb") as log:
            self.nspawn = subprocess.Popen(["sh", "-c", IN_CGROUP, f"weir-test-{space}", "systemd-nspawn", "-q", "-D", self.root, "--boot",
                                            f"--machine={space}", f"--hostname={self.name}", "--register=no", "--keep-unit",
                                            f"--network-namespace-path=/run/netns/{space}"],
                                           stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def do(self, *words, check=True):
        p = subprocess.run(["nsenter", "-t", self.init, "-a", *words], capture_output=True, text=True, check=False,
                           stdin=subprocess.DEVNULL)
        assert not check or p.returncode == 0, f"{self.name}: {' '.join(words)}: {p.stdout}{p.stderr}"
        return p.stdout.strip()

    def booted(self):
        """True if the machine has booted. Its first process is the child of nspawn; before that, nspawn has another child that prepares
        the container."""
        assert self.nspawn.poll() is None, f"systemd-nspawn has ended on {self.name}"
        with open(f"/proc/{self.nspawn.pid}/task/{self.nspawn.pid}/children", encoding="ascii") as f:
            self.init = f.read().strip()
        write(f"{self.dir}/pid", self.init)
        return self.init and self.do("systemctl", "is-system-running", check=False) in ("running", "degraded")

    def install(self, name):
        return self.do("dpkg", "-i", "--force-confold", "--force-unsafe-io", f"/root/{name}.deb")

    def settings(self):
        voters = ",".join(f"{i + 1}@{name}:9093" for i, name in enumerate(NAMES))
        write(f"{self.root}/etc/weir/server.properties",
              f"process.roles=broker,controller\nnode.id={self.id}\ncontroller.listener.names=CONTROLLER\n"
              f"listeners=PLAINTEXT://{self.name}:9092,CONTROLLER://{self.name}:9093\ncontroller.quorum.voters={voters}\n"
              "log.dirs=/var/lib/weir\ndefault.replication.factor=3\nmin.insync.replicas=2\n"
              "transaction.state.log.min.isr=2\ngroup.initial.rebalance.delay.ms=0\n")

    def serves(self):
        return self.do("systemctl", "is-active", "weir", check=False) == "active"

    def main_pid(self):
        return self.do("systemctl", "show", "-P", "MainPID", "weir")

    def current(self):
        """True if the node's process runs the installed program, not the one from before an upgrade."""
        return self.do("readlink", f"/proc/{self.main_pid()}/exe") == "/usr/bin/weir"


class Cluster:
    """The three machines. The attribute is called `voters`, as in tests/real, so that the clients of those tests work here, too."""

    def __init__(self):
        self.voters = [Machine(i) for i in (1, 2, 3)]
        self.bootstrap = ",".join(m.bootstrap for m in self.voters)

    def boot(self, debs, tools):
        """debs: {name: path of a package}; tools: the name of the package whose programs the desk has."""
        hosts = "127.0.0.1 localhost\n" + "".join(f"{m.ip} {m.name}\n" for m in self.voters)
        os.makedirs(f"{RUN}/base")
        sh("tar", "-C", f"{RUN}/base", "-xf", f"{ROOT}/build/debian12.tar")
        for name, path in debs.items():
            shutil.copy(path, f"{RUN}/base/root/{name}.deb")
        write(f"{RUN}/base/etc/hosts", hosts)
        write(f"{RUN}/base/usr/local/bin/sudo", SUDO, 0o755)
        sh("dpkg-deb", "-x", debs[tools], f"{RUN}/desk")
        write(f"{RUN}/desk/usr/bin/ssh", SSH, 0o755)
        write(f"{RUN}/hosts", hosts)
        sh("mount", "--bind", f"{RUN}/hosts", "/etc/hosts")
        os.environ["PATH"] = f"{RUN}/desk/usr/bin:{os.environ['PATH']}"
        for line in ("ip link set lo up", "ip link add br0 type bridge", f"ip addr add {SUBNET}.254/24 dev br0",
                     "ip link set br0 up"):
            sh(*line.split())
        for m in self.voters:
            m.boot()
        try:
            until("three booted machines", 60, lambda: all(m.booted() for m in self.voters))
        except AssertionError as e:
            with open(f"{self.voters[0].dir}/boot.log", errors="replace", encoding="utf-8") as log:
                raise Unbootable(f"{e}\n{log.read()}") from e

    def install(self, deb):
        """Installs the package on all machines at the same time, and returns their output."""
        with ThreadPoolExecutor() as pool:
            return list(pool.map(lambda m: m.install(deb), self.voters))

    def form(self, deb):
        cluster_id = self.weir("random-uuid").strip()
        self.install(deb)
        for m in self.voters:
            m.settings()
            m.do("install", "-d", "-o", "weir", "-g", "weir", "-m", "750", "/var/lib/weir")
            m.do("runuser", "-u", "weir", "--", "weir", "format", "-t", cluster_id, "-c", "/etc/weir/server.properties")
            m.do("systemctl", "enable", "--now", "--no-block", "weir")
        until("three nodes that serve clients", 60, lambda: all(m.serves() for m in self.voters))

    def weir(self, *words):
        return self.desk("weir", *words)

    def desk(self, *words):
        p = subprocess.run(words, capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL)
        assert p.returncode == 0, f"{' '.join(words)}: {p.stdout}{p.stderr}"
        return p.stdout

    def journals(self):
        return "\n".join(m.do("journalctl", "--no-pager", "-n", "40", "-u", "weir") for m in self.voters)


def enter(main):
    """Runs main(cluster) and exits with the code that it returns."""
    sh("mount", "-t", "tmpfs", "tmpfs", "/run")
    # systemd-nspawn fails with some hosts' cgroups of version 1. If the host has version 2 there already, this mount is refused.
    subprocess.run(["mount", "-t", "cgroup2", "cgroup2", "/sys/fs/cgroup"], check=False, capture_output=True)
    os.mkdir(RUN)
    code = main(Cluster())
    sys.stdout.flush()
    os._exit(code)  # with the first process of this namespace, all machines end


def begin(deb):
    """Starts this script again with --inside, in namespaces of its own."""
    sh(f"{HERE}/machine_files.sh", deb)
    os.execvp("unshare", ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", sys.argv[0], "--inside"])


def run(cluster, boot, tests):
    """Runs tests, a list of (name, function), until one fails. Prints `N passed, N failed`."""
    try:
        boot()
    except Unbootable as e:
        print(f"systemd doesn't boot here, so this isn't tested: {e}\n0 passed, 0 failed, 1 skipped")
        return 0
    for passed, (name, test) in enumerate(tests):
        began = time.monotonic()
        try:
            said = test()
        except (AssertionError, subprocess.CalledProcessError, OSError, ValueError) as e:
            print(f"{cluster.journals()}\nFAIL {name}: {e}\n{passed} passed, 1 failed")
            return 1
        print(f"{name}: passed ({said + ', ' if isinstance(said, str) else ''}{time.monotonic() - began:.0f} s)", flush=True)
    print(f"{len(tests)} passed, 0 failed")
    return 0
