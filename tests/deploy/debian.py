"""Builds the root file systems of fresh Debian installations, and the package of the last release."""
import os
import platform
import re
import shutil
from pathlib import Path

from harness import ROOT
from harness.cache import cached
from harness.process import run

SYSTEMD = ["systemd", "systemd-sysv", "dbus"]
BUILD_S = 1800
VERSION = re.search(r'WEIR_VERSION_TEXT "(.*)"', (ROOT / "base/version.h").read_text())[1]


def mount_cgroups():
    """systemd-nspawn fails with some hosts' cgroups of version 1. If the host has version 2 there already, this mount is refused."""
    run("mount", "-t", "cgroup2", "cgroup2", "/sys/fs/cgroup", code=None)


def overlay(system, directory):
    """Mounts a copy of the system that may be changed, and returns its root. Call network.isolate() first."""
    directory.mkdir(parents=True)
    run("mount", "-t", "tmpfs", "tmpfs", directory)
    for name in "root", "changes", "work":
        (directory / name).mkdir()
    layers = f"lowerdir={system},upperdir={directory}/changes,workdir={directory}/work"
    run("mount", "-t", "overlay", "overlay", "-o", layers, directory / "root")
    return directory / "root"


def bootstrap(directory, release, variant, packages, *options):
    """Installs a Debian into the directory, from the mirror that this computer uses."""
    mirror = re.findall(r"'(.*)/pool/", run("apt-get", "download", "--print-uris", "base-files", code=None).stdout)
    run("unshare", "--mount", "mmdebstrap", "--format=directory", f"--variant={variant}", f"--include={','.join(packages)}",
        "--dpkgopt=force-unsafe-io", *options, release, directory, *mirror, timeout=BUILD_S)
    directory.chmod(0o755)


def package_in(sources):
    """The package that `make deb` has built in `sources`."""
    packages = list((sources / "build/package").glob("weir_*.deb"))
    assert len(packages) == 1, "run `make deb` first"
    return packages[0]


def last_release():
    """The release before the present version: the commit that gave the second heading of CHANGELOG.md its date. So a clone needs no
    tags, and a release isn't upgraded to itself."""
    heading = re.findall(r"^## .*", (ROOT / "CHANGELOG.md").read_text(), re.M)[1]
    return run("git", "log", "-1", "--format=%H", f"-S{heading}", "--", "CHANGELOG.md", cwd=ROOT).stdout.strip()


def old_package():
    """The package of the last release, or of the commit OLD. It isn't optimized, which builds much faster."""
    commit = run("git", "rev-parse", os.environ.get("OLD") or last_release(), cwd=ROOT).stdout.strip()

    def build(directory):
        run("bash", "-o", "pipefail", "-c", f"git archive {commit} | tar -x -C '{directory}'", cwd=ROOT)
        # A newer compiler may warn about old sources.
        run("make", "deb", "WERROR=", "DEB_BUILD_OPTIONS=noopt", cwd=directory, timeout=BUILD_S)
    return package_in(cached("old-package", [commit], build))


def check_licences(directory):
    """The directory has NOTICE, and the full texts of weir's licence and of libraft's."""
    assert (directory / "NOTICE").read_text() == (ROOT / "NOTICE").read_text()
    for name in "Apache-2.0", "LGPL-3", "GPL-3":
        assert (directory / "licenses" / name).read_text() == Path("/usr/share/common-licenses", name).read_text()
    assert "As a special exception" in (directory / "licenses/libraft").read_text()


def dependencies(package):
    return [need.split()[0] for need in run("dpkg-deb", "-f", package, "Depends").stdout.split(",")]


def dropped_dependencies(old, new):
    """Downloads the packages on which `old` depends, and `new` doesn't."""
    names = sorted(set(dependencies(old)) - set(dependencies(new)))
    return list(cached("dropped-dependencies", names, lambda directory: names and run("apt-get", "download", *names, cwd=directory)).iterdir())


def system_for(package):
    """A root file system with this computer's Debian release, systemd, and the package's dependencies."""
    release = platform.freedesktop_os_release()["VERSION_CODENAME"]
    needs = dependencies(package)
    return cached("debian-with-systemd", [release, needs], lambda directory: bootstrap(directory, release, "minbase", SYSTEMD + needs))


def source_files():
    listed = run("git", "ls-files", "-coz", "--exclude-standard", cwd=ROOT).stdout.split("\0")
    return [ROOT / name for name in listed if (ROOT / name).is_file()]


def copy_sources(directory):
    for path in source_files():
        (directory / path.relative_to(ROOT)).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, directory / path.relative_to(ROOT))


class Newcomer:
    """A fresh Debian with make and sudo. The account `user` has the sources in /srv/weir."""

    def __init__(self, root):
        self.root, self.sources = Path(root), Path(root) / "srv/weir"

    def install(self, release):
        bootstrap(self.root, release, "apt", ["make", "passwd", "sudo", *SYSTEMD])
        # Add the repository of security updates, as Debian's installer does. On Debian 12, only that repository has clang-22.
        mirror = (sources := self.root / "etc/apt/sources.list").read_text().split()[1]
        sources.write_text(f"deb {mirror} {release} main\ndeb {mirror}-security {release}-security main\n")
        shutil.copy("/etc/hosts", self.root / "etc/hosts")
        (self.root / "etc/sudoers.d/user").write_text("user ALL=(ALL) NOPASSWD: ALL\n")
        copy_sources(self.sources)
        run("chroot", self.root, "sh", "-c", "useradd --create-home --shell=/bin/bash user && chown -R user: /srv/weir")
        return self

    def command(self, account, line):
        """Runs a line of shell in the sources, as a person who has just logged in."""
        enter = 'mount -t proc proc "$0/proc" && mount --rbind /dev "$0/dev" && mount --rbind /sys "$0/sys" && exec chroot "$0" "$@"'
        return ["unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-c", enter, self.root,
                "su", "--login", account, "-c", f"cd /srv/weir && {line}"]

    def run(self, account, line):
        return run(*self.command(account, line), timeout=BUILD_S).stdout


def debian13():
    """A Debian 13 in which the user has built the package."""
    return Newcomer(cached("debian13", source_files(), lambda directory: Newcomer(directory).install("trixie").run("user", "make deb")))


if __name__ == "__main__":  # `make deploy-build`
    system_for(package_in(ROOT))
    dropped_dependencies(old_package(), package_in(ROOT))
