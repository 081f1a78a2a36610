"""The packages of the portable programs, on systems that have a language's runtime, but neither a C compiler nor a network."""
import os
import shlex
import shutil
import tarfile
import zipfile
from pathlib import Path

import pytest

from clients import toolchain
from deploy import debian
from deploy.test_portable import OldLinux
from harness import BUILD, ROOT, kafka, network
from harness.cache import cached, conda_install, pypi_environment
from harness.process import run
from harness.wait import until
from packages.projects import LANGUAGES, NAMING, PYPI, wrap

pytestmark = [pytest.mark.soak, pytest.mark.root, pytest.mark.no_sanitizer, pytest.mark.java]

FOLDERS = [BUILD / "portable/linux-amd64", BUILD / "portable/linux-arm64"]
PYTHON_VERSION = (ROOT / ".python-version").read_text().strip()
WHEEL_BYTES_MAX = 15_000_000


def packages(kind):
    files = sorted(path for folder in [*FOLDERS, ROOT / "packages"] for path in folder.rglob("*") if path.is_file())
    return cached(f"package-{kind}-portable", files, lambda directory: wrap(kind, directory, *FOLDERS))


def wheel(cpu):
    return packages("wheel") / f"{NAMING['wheel_stem']()}-py3-none-manylinux_2_28_{cpu}.whl"


class Root:
    """Stands in for projects.ThisMachine. It sees the packages, the clients' libraries and the test's directory under their usual paths."""

    packages = staticmethod(packages)

    def enter(self, root, directory, path, preparation="true"):
        jars = f"{kafka.class_path('clients-newest')}:{kafka.class_path('junit')}".split(":")
        self.libraries = cached(f"pytest-{self.cpu}", [PYPI, PYTHON_VERSION], self.download_libraries)
        for shared in {directory, self.libraries, toolchain.node_project(), *map(packages, ["wheel", "npm", "jar"]),
                       *(Path(jar).parent for jar in jars)}:
            run("mount", "--bind", "--mkdir", shared, f"{root}{shared}")
        script = f'ip link set lo up && {preparation} && exec unshare --root="$0" --wd="$PWD" "$@"'
        self.prefix = [shutil.which("unshare"), "--map-root-user", "--mount", "--net", "/bin/sh", "-c", script, root]
        self.env = {"PATH": f"{path}:/usr/bin:/usr/sbin", "HOME": str(directory)}

    def download_libraries(self, directory):
        run(pypi_environment("pytest", PYPI) / "bin/pip", "install", "--target", directory, "--no-compile", "--only-binary=:all:",
            f"--platform=manylinux_2_28_{self.cpu}", f"--python-version={PYTHON_VERSION}", "pip", *PYPI, timeout=800)

    def wheel(self):
        return wheel(self.cpu)

    def python(self):
        return "python3", self.libraries


class OldGlibc(Root):
    """glibc 2.28, with the runtimes of conda-forge."""

    cpu, go_env = "x86_64", {}

    def __init__(self, tmp_path):
        names = [f"python={PYTHON_VERSION}", "nodejs=26", "openjdk=25", "coreutils"]
        runtimes = cached("old-runtimes", names, lambda directory: conda_install(directory / "env", names)) / "env"
        linux = OldLinux(tmp_path, "amd64")
        linux.share(runtimes)
        (linux.root / "usr/bin").mkdir(parents=True)
        (linux.root / "usr/bin/env").symlink_to(runtimes / "bin/env")
        self.dir = linux.dir
        self.enter(linux.root, self.dir, runtimes / "bin")


class Arm64(Root):
    """Debian 13 with conda-forge's Python. Neither has a Node.js 26 for arm64 that we can get, so Debian's older one starts the program.
    The kernel passes each program to qemu. That registration belongs to the command's own user namespace, which needs Linux 6.7.
    npm is this machine's, because it is only JavaScript."""

    cpu, go_env = "aarch64", {"GOARCH": "arm64"}

    def __init__(self, tmp_path):
        assert tuple(map(int, os.uname().release.split(".")[:2])) >= (6, 7)
        names = ["base-files", "dash", "coreutils", "nodejs", "openjdk-25-jre-headless"]
        system = cached("arm64-runtimes", names, lambda root: debian.bootstrap(root, "trixie", "extract", names, "--architectures=arm64"))
        conda_names = ["--platform=linux-aarch64", f"python={PYTHON_VERSION}"]
        python = cached("arm64-python", conda_names, lambda directory: conda_install(directory / "env", conda_names)) / "env"
        network.isolate(own_network=False)
        root, npm = debian.overlay(system, tmp_path / "system"), Path(shutil.which("npm")).resolve()
        for shared in "/proc", "/dev", npm.parents[1], python:
            run("mount", "--bind", "--mkdir", shared, f"{root}{shared}")
        (root / "usr/bin/npm").symlink_to(npm)
        rule = Path("/usr/lib/binfmt.d/qemu-aarch64.conf").read_text().strip()
        self.dir = tmp_path / "shared"
        self.dir.mkdir()
        self.enter(root, self.dir, f"{python}/bin:/usr/lib/jvm/java-25-openjdk-arm64/bin",
                   f"mount -t binfmt_misc none /proc/sys/fs/binfmt_misc && printf %s {shlex.quote(rule)} >/proc/sys/fs/binfmt_misc/register")


@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("system", [OldGlibc, pytest.param(Arm64, marks=pytest.mark.needs("mmdebstrap", "qemu-aarch64-static"))])
def test_the_package_installs_and_its_example_passes(system, language, tmp_path):
    machine = system(tmp_path)
    project = language(machine.dir, machine)
    assert project.success in project.run(*project.example()).stdout
    until("nothing is left", lambda: not project.leftovers(), state=project.leftovers)


@pytest.mark.parametrize("cpu", ["x86_64", "aarch64"])
def test_the_wheel_is_small(cpu):
    assert wheel(cpu).stat().st_size <= WHEEL_BYTES_MAX


def test_each_package_has_the_licences_and_the_sbom():
    with zipfile.ZipFile(wheel("x86_64")) as python, tarfile.open(packages("npm") / NAMING["npm_file"]()) as npm, \
            zipfile.ZipFile(packages("jar") / f"{NAMING['jar_stem']()}.jar") as java:
        wanted = {path.name for path in FOLDERS[0].glob("licenses/**/*") if path.is_file()} | {"LICENSE", "NOTICE", "sbom.spdx.json"}
        for paths in python.namelist(), npm.getnames(), java.namelist():
            assert wanted - {Path(path).name for path in paths} == set()
