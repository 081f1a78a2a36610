"""Machines in one network: a.example, b.example and c.example. Each is a container with Debian and systemd. The test itself runs on a
further computer in this network, the operator's desk, which has `weir` and ssh."""
import os
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from deploy import debian
from harness import network
from harness.cleanup import at_end
from harness.process import Process, run
from harness.wait import until

RUN = Path("/run/machines")
NAMES = ("a.example", "b.example", "c.example")
SETTINGS = "/etc/weir/server.properties"
SHARED = "/mnt/nfs"  # the same directory on all machines

# Replaces ssh: runs the command in the namespaces of the machine's first process.
SSH = f"""#!/bin/bash
host=$1
shift
exec nsenter -t "$(cat {RUN}/$host/pid)" -a -- sh -c "cd /root && $*"
"""
SUDO = """#!/bin/sh
[ "$1" != -u ] || { user=$2; shift 2; exec runuser -u "$user" -- "$@"; }
exec "$@"
"""


def write_script(path, text):
    path.write_text(text)
    path.chmod(0o755)


class Machine:
    def __init__(self, number, system):
        self.id, self.name = number, NAMES[number - 1]
        self.root = debian.overlay(system, RUN / self.name)
        self.init = None  # the pid of its first process
        host = network.add_host(number)
        shutil.copy("/etc/hosts", self.root / "etc/hosts")
        (self.root / "etc/hostname").write_text(f"{self.name}\n")
        write_script(self.root / "usr/local/bin/sudo", SUDO)

        # Without a cgroup for each machine, the services of all machines would share one.
        parent = Path("/proc/self/cgroup").read_text().partition("0::")[2].strip()
        self.cgroup = Path(f"/sys/fs/cgroup{parent}/weir-test-{os.getpid()}-{number}")
        self.cgroup.mkdir(exist_ok=True)
        self.nspawn = Process(RUN / self.name, ["systemd-nspawn", "-q", "-D", self.root, "--boot", f"--machine={host}", "--register=no",
                                                f"--hostname={self.name}", "--keep-unit", f"--network-namespace-path=/run/netns/{host}",
                                                f"--bind={RUN}/shared:{SHARED}"])
        self.nspawn.prefix = ["sh", "-c", f'echo $$ >{self.cgroup}/cgroup.procs && exec setsid setpriv --pdeathsig KILL "$@"', "sh"]
        at_end(self._power_off)
        self.nspawn.start()

    def has_booted(self):
        """True once the container's init process, a child of nspawn, runs. Before that, nspawn has another child that prepares the
        container."""
        self.init = Path(f"/proc/{self.nspawn.pid}/task/{self.nspawn.pid}/children").read_text().strip()
        (RUN / self.name / "pid").write_text(self.init)
        return self.init.isdigit() and self.sh("systemctl is-system-running", code=None) in ("running", "degraded")

    def _power_off(self):
        if self.init and self.nspawn.alive():
            print(self.sh("journalctl --no-pager -n 60 -u 'weir*' -u 'kafka*'", code=None))  # shown if the test has failed
            os.kill(int(self.init), signal.SIGKILL)
            self.nspawn.wait()
        self.nspawn.kill()
        until("its processes have ended", lambda: run("find", self.cgroup, "-type", "d", "-delete", code=None).returncode == 0)

    def sh(self, line, code=0):
        """Runs a line of shell as root, and returns its output."""
        return run("nsenter", "-t", self.init, "-a", "sh", "-c", line, code=code).stdout.strip()

    def install(self, package):
        shutil.copy(package, self.root / "root/weir.deb")
        return self.sh("dpkg -i --force-confold ~root/weir.deb")

    def add_settings(self, *lines):
        with open(f"{self.root}{SETTINGS}", "a") as f:
            f.writelines(f"{line}\n" for line in lines)

    def service(self, property_name):
        return self.sh(f"systemctl show -P {property_name} weir")

    def serves(self):
        return self.service("ActiveState") == "active"


class Machines(list):
    """Boots machines with copies of the system. The operator's computer (`desk`) has the package's programs; the machines don't yet."""

    def __init__(self, count, system, package):
        network.isolate()
        debian.mount_cgroups()
        (RUN / "shared").mkdir(parents=True)
        (RUN / "hosts").write_text("127.0.0.1 localhost\n" + "".join(f"{network.address(i)} {name}\n" for i, name in enumerate(NAMES, 1)))
        run("mount", "--bind", RUN / "hosts", "/etc/hosts")
        run("dpkg-deb", "-x", package, RUN / "desk")
        write_script(RUN / "desk/usr/bin/ssh", SSH)
        super().__init__(Machine(number, system) for number in range(1, count + 1))
        self.bootstrap = ",".join(f"{machine.name}:9092" for machine in self)
        for machine in self:
            machine.nspawn.wait_until("systemd has booted", machine.has_booted)

    def desk(self, *words, **options):
        env = {**os.environ, "PATH": f"{RUN}/desk/usr/bin:{os.environ['PATH']}", "XDG_CONFIG_HOME": f"{RUN}/desk/config"}
        return run(*words, env=env, cwd=RUN, **options).stdout

    def weir(self, command, *words, **options):
        return self.desk("weir", command, "-b", self.bootstrap, *words, **options)

    def install(self, package):
        """Installs the package on all machines at the same time, and returns the output of each."""
        with ThreadPoolExecutor() as pool:
            return list(pool.map(lambda machine: machine.install(package), self))

    def wait_serving(self):
        until("all nodes serve clients", lambda: all(machine.serves() for machine in self))
