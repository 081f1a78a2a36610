"""weir built for arm64 by a cross compiler, in build/arm64, and run by qemu."""
import os
import platform
import re

import pytest

from deploy import debian
from harness import BUILD, CLANG, ROOT
from harness.cache import cached
from harness.node import Node
from harness.process import run
from real.monitored import http_get, serve_metrics

BIN = BUILD / "arm64"
TARGET = "aarch64-linux-gnu"
SLICES = 20  # the unit tests take an hour of processor time under qemu, and `make soak` can continue after each slice

pytestmark = [pytest.mark.soak, pytest.mark.root, pytest.mark.timeout(3600),
              pytest.mark.needs("mmdebstrap", CLANG, f"{TARGET}-gcc", "qemu-aarch64")]


@pytest.fixture(scope="module")
def sysroot():
    """A directory with the arm64 packages of the libraries that the Makefile names."""
    release = platform.freedesktop_os_release()["VERSION_CODENAME"]
    packages = re.findall(r"\S+-dev\b", (ROOT / "Makefile").read_text())

    def unpack(directory):
        debian.bootstrap(directory, release, "extract", packages, "--architectures=arm64")
        for link in [path for path in directory.rglob("*") if path.is_symlink()]:
            if (target := os.readlink(link)).startswith("/"):
                link.unlink()
                link.symlink_to(os.path.relpath(f"{directory}{target}", link.parent))
    return cached("arm64", [release, packages], unpack)


@pytest.fixture(scope="module")
def qemu(sysroot):
    """Builds everything without a warning, and returns the command that runs a program for arm64."""
    env = {**os.environ, "PKG_CONFIG_SYSROOT_DIR": str(sysroot),
           "PKG_CONFIG_LIBDIR": f"{sysroot}/usr/lib/{TARGET}/pkgconfig:{sysroot}/usr/share/pkgconfig"}
    # The sysroot has no compiler, so libgcc and the start files come from Debian's cross compiler.
    run("flock", f"{BIN}.lock", "make", "V=arm64", f"CC={CLANG} --target={TARGET} --sysroot={sysroot}", f"AR={TARGET}-ar",
        "LDFLAGS=--gcc-toolchain=/usr", "WERROR=-Werror", "test-build", cwd=ROOT, env=env, timeout=None)
    return ["qemu-aarch64", "-cpu", "cortex-a72", "-L", sysroot]


def list_tests(qemu, program):
    return run(*qemu, BIN / program, "-l").stdout.split()


def test_a_node_serves_the_files_that_are_built_in(qemu, tmp_path):
    node = Node(tmp_path)
    node.prefix, node.binary = qemu, BIN / "weir"
    serve_metrics(node)
    node.start()
    assert http_get(node.metrics_port, "/page.js") == (ROOT / "broker/monitor/page.js").read_text()
    node.stop()


@pytest.mark.parametrize("first", range(SLICES))
def test_unit_tests_pass(qemu, first):
    names = list_tests(qemu, "unit")[first::SLICES]
    assert names
    for name in names:
        run(*qemu, BIN / "unit", name, cwd=ROOT, timeout=None)


def test_unit_tests_of_real_files_and_sockets_pass(qemu):
    """All but those that install a seccomp filter, which qemu doesn't allow."""
    need_seccomp = {"file/warming_reads_what_a_peek_has_missed", "file/peek_never_waits", "file/a_forbidden_write_back_is_no_error",
                    "file/a_resize_to_the_same_size_truncates_nothing", "sync/goes_on_while_a_context_is_destroyed"}
    names = set(list_tests(qemu, "unit_uv"))
    assert names > need_seccomp
    for name in sorted(names - need_seccomp):
        run(*qemu, BIN / "unit_uv", name, cwd=ROOT)
