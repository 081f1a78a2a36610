"""What make does on other people's systems. No test here compiles anything: most read the commands that `make -n`
prints."""
import os
import re
import shutil

import pytest

from harness import CLANG, ROOT
from harness.process import run

pytestmark = pytest.mark.no_sanitizer

MODULES = re.findall(r"[a-z][\w-]+", " ".join(re.findall(r"(?m)^\w*MODULES := (.*)", (ROOT / "Makefile").read_text())))


def make(*words, code=0, **env):
    """Runs make without the variables of the make that runs this test."""
    return run("make", *words, cwd=ROOT, code=code, env={"PATH": os.environ["PATH"], **env})


class Plan:
    """The commands by which make would build weir from nothing."""

    def __init__(self, *words, variant="plan", **env):
        target = f"build/{variant}/weir"
        self.lines = make("--dry-run", "--always-make", f"V={variant}", *words, target, **env).stdout.splitlines()
        self.ours, self.raft = self.command(f"build/{variant}/log/append.o"), self.command("libraft/raft.o")
        self.link = self.command(target)

    def command(self, target):
        found = [line.split("; ")[1].split() for line in self.lines if re.search(rf" -o \S*{target}( |$)", line)]
        return found[0] if found else None


def write_module(directory, name, version, text=""):
    (directory / f"{name}.pc").write_text(f"Name: {name}\nDescription: a test\nVersion: {version}\n{text}")


def test_compiler_and_flags_of_the_environment_are_used_and_override_ours():
    plan = Plan("SYSTEM_RAFT=", CC="my-cc", CPPFLAGS="-D_FORTIFY_SOURCE=3", CFLAGS="-O3", LDFLAGS="-Lmine")
    for command in plan.ours, plan.raft:
        assert command[0] == "my-cc"
        assert [word for word in command if word.startswith("-O")][-1] == "-O3"
        assert [word for word in command if "_FORTIFY_SOURCE" in word] == ["-D_FORTIFY_SOURCE=3"]
    assert plan.link[0] == "my-cc" and "-Lmine" in plan.link


def test_clang_takes_the_place_of_a_cc_that_lacks_c23(tmp_path):
    """So `make run` needs only Debian's packages, although the gcc of Debian 12 is too old."""
    (tmp_path / "cc").symlink_to("/bin/false")
    assert Plan().ours[0] == "cc"
    assert Plan(PATH=f"{tmp_path}:{os.environ['PATH']}").ours[0] == CLANG


def test_a_chosen_compiler_that_lacks_c23_is_refused():
    assert "doesn't know C23" in make("requirements", CC="false", code=2).stderr


def test_warnings_are_errors_only_in_ci():
    assert "-Werror" not in Plan().ours
    assert "-Werror" in Plan(WERROR=re.search(r"export .*WERROR=(\S+)", (ROOT / ".ci/run").read_text())[1]).ours


def test_library_is_found_where_pkg_config_says(tmp_path):
    write_module(tmp_path, "libuv", "1.50.0", "Cflags: -I/opt/uv/include\nLibs: -L/opt/uv/lib -luv\n")
    plan = Plan(PKG_CONFIG_PATH=str(tmp_path))
    assert "/opt/uv/include" in plan.ours and "-L/opt/uv/lib" in plan.link


@pytest.mark.parametrize("version, is_used", [("0.22.1", True), ("0.15.0", False), ("0.23.0", False)])
def test_libraft_of_the_system_is_used_only_in_the_right_version(tmp_path, version, is_used):
    write_module(tmp_path, "raft", version, "Cflags: -I/opt/raft/include\nLibs: -lraft\n")
    plan = Plan(PKG_CONFIG_PATH=str(tmp_path))
    assert ("/opt/raft/include" in plan.ours, "-lraft" in plan.link, plan.raft is None) == (is_used,) * 3


def test_libraft_is_compiled_with_the_sanitizers():
    assert "-fsanitize=address,undefined" in Plan("SYSTEM_RAFT=", variant="asan").raft


def test_archive_of_libraft_with_another_checksum_is_not_unpacked(tmp_path):
    run("tar", "-czf", tmp_path / "forged.tar.gz", "deploy/debian", cwd=ROOT)
    raft = tmp_path / "raft"
    done = make(f"RAFT_DIR={raft}", f"RAFT_ARCHIVE={tmp_path}/forged.tar.gz", f"{raft}/include/raft.h", code=2)
    assert "checksum" in done.stderr and os.listdir(tmp_path) == ["forged.tar.gz"]


def test_make_names_all_that_a_system_without_apt_lacks(tmp_path):
    for program in "make cc ar pkg-config python3 sed find nproc expr".split():
        (tmp_path / program).symlink_to(shutil.which(program))
    for module in {*MODULES, "libllhttp"} - {"libisal", "rdkafka"}:
        write_module(tmp_path, module, {"libssl": "1.1.1", "libcurl": "7.77"}.get(module, "3.0"))
    said = make("run", f"B={tmp_path}/build", code=2, PATH=str(tmp_path), PKG_CONFIG_LIBDIR=str(tmp_path)).stderr
    assert "programs: protoc-c lemon\n" in said and "them: libisal, libssl >= 3, rdkafka\n" in said, said
    assert not (tmp_path / "build").exists()


def test_notice_names_every_library():
    portable = re.findall(r"(?m)^\[(.*)\]", (ROOT / "deploy/portable/libraries.ini").read_text())
    assert [module for module in [*MODULES, *portable, "raft"] if module not in (ROOT / "NOTICE").read_text()] == []
