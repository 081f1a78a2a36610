"""Installs the programs of Kubernetes into build/cache, runs kube.sh, and sees that the machine stays as it was."""
import re
from pathlib import Path

from harness.cache import cached, conda_install
from harness.cleanup import at_end
from harness.process import Process, run
from harness.wait import until
from kubernetes.chart import HELM_PACKAGE

SCRIPT = Path(__file__).with_name("kube.sh")
CONDA_PACKAGES = ["kubernetes-server=1.34.3", "kubernetes-node=1.34.3", "kubernetes-client=1.34.3", HELM_PACKAGE, "etcd=3.4", "coredns=1.8"]
# These are only unpacked. To install them would start a service, and could remove Docker.
DEBIAN_PACKAGES = ["containerd", "runc", "containernetworking-plugins", "iptables", "libxtables12", "libip4tc2", "libip6tc2", "libnftnl11",
                   "libmnl0", "libnetfilter-conntrack3", "libnfnetlink0"]
# The kernel counts in these by itself.
COUNTERS = re.compile(r"kernel\.ns_last_pid|kernel\.perf_event_max_sample_rate")


def install(directory):
    conda, debian, links = directory / "conda", directory / "debian", directory / "bin"
    conda_install(conda, CONDA_PACKAGES)
    run("apt-get", "download", *DEBIAN_PACKAGES, cwd=directory, timeout=900)
    for package in directory.glob("*.deb"):
        run("dpkg", "--extract", package, debian)
        package.unlink()
    links.mkdir()
    for program in [*conda.glob("bin/*"), *debian.glob("usr/bin/c*"), debian / "usr/sbin/runc"]:
        (links / program.name).symlink_to(program.resolve())
    extensions = next(debian.glob("usr/lib/*/xtables")).resolve()
    for name in [family + verb for family in ("iptables", "ip6tables") for verb in ("", "-save", "-restore")]:
        (links / name).write_text(f"#!/bin/sh\nexport LD_LIBRARY_PATH={extensions.parent} XTABLES_LIBDIR={extensions}\n"
                                  f'exec {debian.resolve()}/usr/sbin/xtables-nft-multi {name} "$@"\n')
        (links / name).chmod(0o755)


def programs():
    return cached("kubernetes", [CONDA_PACKAGES, DEBIAN_PACKAGES], install)


def has_cgroups_v1():
    return ":memory:" in Path("/proc/self/cgroup").read_text()


def machine_settings():
    """What a Kubernetes changes on a machine that it owns, as a set of lines."""
    def lines(*command):
        return run(*command, code=None).stdout.splitlines()

    def is_setting(name):
        return Path("/proc/sys", name.translate(str.maketrans("./", "/."))).stat().st_mode & 0o200 and not COUNTERS.match(name)

    return {*(line for line in lines("sysctl", "--all") if is_setting(line.split()[0])),
            *lines("grep", "-r", "", "/sys/module/nf_conntrack/parameters", "/etc/resolv.conf"),
            *(line for line in lines(programs() / "bin/iptables-save") if line.startswith("-")),
            *lines("ip", "-brief", "address"), *lines("ip", "route"), *lines("cat", "/proc/self/mounts"),
            *lines("find", "/etc", "/opt", "/run", "/usr/libexec", "/var/lib", "/var/log", "-maxdepth", 1,
                   "-regex", r".*/\(kube.*\|container.*\|cni\|pods\)")}


class Kubernetes(Process):
    """It runs until the test ends. The test fails if a setting of the machine differs then, before or after the stop."""

    def __init__(self, directory):
        super().__init__(directory, ["setpriv", "--pdeathsig", "TERM", SCRIPT, directory, "run", programs()])
        self.inside = [SCRIPT, directory, "in"]  # the prefix of a command
        self._settings = machine_settings()
        self.start()
        at_end(self._stop_and_check)
        until("Kubernetes is ready", lambda: "ready after" in self.output() or not self.alive(), seconds=600)
        assert self.alive(), self.tail()

    def load_image(self, archive):
        run(*self.inside[:-1], "load", archive, timeout=600)

    def _stop_and_check(self):
        cgroup, changed = f"kube-{self.pid}", machine_settings() ^ self._settings
        self.stop()
        changed |= machine_settings() ^ self._settings
        assert not changed, f"the machine has changed: {sorted(changed)}"
        assert not list(Path("/sys/fs/cgroup").rglob(cgroup)), "cgroups are left over"
