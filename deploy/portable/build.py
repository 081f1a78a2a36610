#!/usr/bin/env python3
"""build.py PLATFORM PREFIX: builds what the Makefile needs to compile weir for that platform, into the directory PREFIX.

    bin/            cc, c++, ar and ranlib, which call zig
    include/, lib/  the libraries of libraries.ini, their files for pkg-config, and a part of zig's runtime
    work/           the output of each library's build, and the source of a library whose build has failed
    licenses/       the text of each library's licence
    stamps/         what each library was built from; a library is built again only if that changes"""
import concurrent.futures
import dataclasses
import inspect
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import recipes
from libraries import LIBRARIES, ROOT

ZIG_VERSION = "0.17.1"
JOBS = os.cpu_count()
HARDEN = "-fstack-protector-strong -D_FORTIFY_SOURCE=2"


@dataclasses.dataclass(frozen=True)
class Platform:
    name: str
    cpu: str
    system: str  # as zig names it, with the oldest version on which the programs run

    @property
    def is_macos(self):
        return self.system.startswith("macos")


PLATFORMS = {platform.name: platform for platform in [
    Platform("linux-amd64", "x86_64", "linux-gnu.2.28"), Platform("linux-arm64", "aarch64", "linux-gnu.2.28"),
    Platform("macos-amd64", "x86_64", "macos.11.0"), Platform("macos-arm64", "aarch64", "macos.11.0")]}


def output_of(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def find_zig():
    """zig is a compiler of C that has the headers of every platform. Its authors publish it for pip."""
    directory = ROOT / f"build/portable/zig-{ZIG_VERSION}"
    if not (directory / "ziglang/zig").exists():
        subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-compile", "--only-binary=:all:", "--target", directory,
                        f"ziglang=={ZIG_VERSION}"], check=True)
    return directory / "ziglang/zig"


def write_tools(platform, prefix):
    zig = find_zig()
    # Unless it is told otherwise, zig checks for undefined behaviour in code that isn't optimized.
    flags = shlex.join(["-target", f"{platform.cpu}-{platform.system}", "-fPIC", "-fno-sanitize=undefined",
                        f"-ffile-prefix-map={ROOT}=.", "-isystem", f"{prefix}/include", f"-L{prefix}/lib"])
    (prefix / "bin").mkdir(parents=True, exist_ok=True)
    # To link C++, zig would first compile its runtime of C++, for two minutes. Only CMake's trial of the compiler links C++.
    cxx = '"$(case " $* " in (*" -c "*) echo c++ ;; (*) echo cc ;; esac)" '
    for name, words in {"cc": f"cc {flags}", "c++": cxx + flags, "ar": "ar", "ranlib": "ranlib"}.items():
        (prefix / "bin" / name).write_text(f'#!/bin/sh\nexec {shlex.quote(str(zig))} {words} "$@"\n')
        (prefix / "bin" / name).chmod(0o755)
    (prefix / "licenses").mkdir(exist_ok=True)
    shutil.copyfile(zig.parent / "LICENSE", prefix / "licenses/zig")


def build_arithmetic(platform, prefix):
    """The compiler calls functions to compute with numbers of 128 bits, whose names have "ti" or "tf". zig's runtime has those, but also a
    memcpy(), a memcmp() and others that are slower than glibc's and would replace them. So this is the runtime without the others."""
    archive, work, zig = prefix / "lib/libarithmetic.a", prefix / f"work/zig-{ZIG_VERSION}", find_zig()
    if archive.exists() and work.exists():
        return
    shutil.copytree(zig.parent / "lib/compiler_rt", work / "compiler_rt", dirs_exist_ok=True)
    # The runtime exports each function through its symbol(), which gets one more condition.
    is_arithmetic = 'std.mem.startsWith(u8, name, "__") and (std.mem.find(u8, name, "ti") != null or std.mem.find(u8, name, "tf") != null)'
    runtime, changes = re.subn(r"if \(!builtin\.is_test\) @export", f"@setEvalBranchQuota(1_000_000); if (comptime {is_arithmetic}) @export",
                               (zig.parent / "lib/compiler_rt.zig").read_text())
    assert changes == 1, "this version of zig exports the functions of its runtime in another way"
    (work / "compiler_rt.zig").write_text(runtime)
    archive.parent.mkdir(exist_ok=True)
    subprocess.run([zig, "build-lib", "-target", f"{platform.cpu}-{platform.system}", "-OReleaseFast", "-fPIC", "-fstrip", "-fno-builtin",
                    "-ffunction-sections", "-fno-compiler-rt", f"-femit-bin={archive}", "compiler_rt.zig"], cwd=work, check=True)


def write_module(prefix, name, version, *fields):
    (prefix / "lib/pkgconfig").mkdir(parents=True, exist_ok=True)
    lines = [f"Name: {name}", f"Description: {name}", f"Version: {version}", *fields, ""]
    (prefix / f"lib/pkgconfig/{name}.pc").write_text("\n".join(lines))


def borrow_headers(prefix):
    """weir loads libcurl and Kerberos while it runs, and builds in protobuf's .proto files. This computer's headers of these three
    serve every platform. The compiler gets links to them, because it must not see the other headers of this computer."""
    def ask(module, option):
        return output_of("pkg-config", option, module)

    (prefix / "include").mkdir(exist_ok=True)
    for module, names in {"libcurl": ["curl"], "krb5-gssapi": ["gssapi", "krb5", "krb5.h", "et", "com_err.h"]}.items():
        folders = [word.removeprefix("-I") for word in ask(module, "--cflags").split()] + [ask(module, "--variable=includedir")]
        for name in names:
            (prefix / "include" / name).unlink(missing_ok=True)
            if found := [Path(folder, name) for folder in folders if Path(folder, name).exists()]:
                (prefix / "include" / name).symlink_to(found[0])
        write_module(prefix, module, ask(module, "--modversion"))
    write_module(prefix, "protobuf", ask("protobuf", "--modversion"), f"includedir={ask('protobuf', '--variable=includedir')}")


class Build:
    """The steps of a recipe. Paths are relative to the library's source, and may have wildcards."""

    def __init__(self, library, platform, prefix):
        self.library, self.platform, self.prefix = library, platform, prefix
        self.source, self.log = prefix / "work" / library.name, prefix / "work" / f"{library.name}.log"
        flags = f"-g0 -ffunction-sections -fdata-sections {HARDEN}"
        self.cc = f"{prefix}/bin/cc {flags}"
        # Nothing else of the caller's environment may change what is built.
        self.environment = {name: value for name, value in os.environ.items() if name in ("PATH", "HOME", "TMPDIR") or name.startswith("ZIG_")}
        self.environment |= {"CC": self.cc, "CXX": f"{prefix}/bin/c++ {flags}", "AR": f"{prefix}/bin/ar", "RANLIB": f"{prefix}/bin/ranlib",
                             "PKG_CONFIG_LIBDIR": f"{prefix}/lib/pkgconfig", "SOURCE_DATE_EPOCH": "1"}

    def files(self, *patterns):
        found = [sorted(self.source.glob(pattern)) or sys.exit(f"{self.library.name} has no {pattern}") for pattern in patterns]
        return [path.relative_to(self.source) for paths in found for path in paths]

    def run(self, *command):
        with self.log.open("a") as log:
            done = subprocess.run(command, cwd=self.source, env=self.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        if done.returncode != 0:
            last_lines = "\n".join(self.log.read_text(errors="replace").splitlines()[-20:])
            sys.exit(f"{last_lines}\n{self.library.name} can't be built for {self.platform.name}. The whole output is in {self.log}.")

    def make(self, *words):
        self.run("make", f"-j{JOBS}", *words)

    def configure(self, *options):
        system = "apple-darwin" if self.platform.is_macos else "linux-gnu"
        self.run("./configure", f"--host={self.platform.cpu}-{system}", "cross_compiling=yes", "CFLAGS=-O2", *options)

    def cmake(self, target, **options):
        """Builds the target in the directory out. CMake finds only the libraries that were built before this one."""
        options |= {"CMAKE_SYSTEM_NAME": "Darwin" if self.platform.is_macos else "Linux", "CMAKE_SYSTEM_PROCESSOR": self.platform.cpu,
                    "CMAKE_AR": self.environment["AR"], "CMAKE_RANLIB": self.environment["RANLIB"], "CMAKE_OSX_SYSROOT": "",
                    "CMAKE_BUILD_TYPE": "RelWithDebInfo", "CMAKE_FIND_ROOT_PATH": self.prefix, "CMAKE_PREFIX_PATH": "/"}
        options |= {f"CMAKE_{language}_FLAGS_RELWITHDEBINFO": "-O2 -DNDEBUG" for language in ("C", "CXX")}
        options |= {f"CMAKE_FIND_ROOT_PATH_MODE_{kind}": "ONLY" for kind in ("INCLUDE", "LIBRARY", "PACKAGE")}
        options |= {"CMAKE_TRY_COMPILE_TARGET_TYPE": "STATIC_LIBRARY"}  # CMake's checks then link nothing
        self.run("cmake", "-S", ".", "-B", "out", *[f"-D{name}={value}" for name, value in options.items()])
        self.make("-C", "out", target)

    def compile(self, name, patterns, *flags):
        """Installs libNAME.a with these sources."""
        sources = self.files(*patterns.split())
        with concurrent.futures.ThreadPoolExecutor(JOBS) as pool:
            list(pool.map(lambda source: self.run(*self.cc.split(), "-O2", *flags, "-c", source, "-o", f"{source}.o"), sources))
        self.run(self.environment["AR"], "rcs", f"lib{name}.a", *[f"{source}.o" for source in sources])
        self.install("lib", f"lib{name}.a")

    def install(self, folder, *patterns):
        (self.prefix / folder).mkdir(parents=True, exist_ok=True)
        for path in self.files(*patterns):
            shutil.copyfile(self.source / path, self.prefix / folder / path.name)

    def describe(self, module, libs, cflags=""):
        write_module(self.prefix, module, self.library.version, f"Libs: {libs}", f"Cflags: {cflags}")


def build_library(library, platform, prefix):
    recipe = getattr(recipes, library.name.replace("-", "_"))
    inputs = f"{library.source}\n{library.patches}\n{platform}\nzig {ZIG_VERSION} {HARDEN}\n{inspect.getsource(recipe)}"
    stamp = prefix / "stamps" / library.name
    if stamp.exists() and stamp.read_text() == inputs:
        return
    print(f"  building {library.name} {library.version} for {platform.name}", flush=True)
    build = Build(library, platform, prefix)
    build.log.unlink(missing_ok=True)
    library.unpack(build.source)
    recipe(build)
    (prefix / "licenses" / library.name).write_bytes(b"\n".join((build.source / text).read_bytes() for text in library.texts))
    shutil.rmtree(build.source)
    stamp.parent.mkdir(exist_ok=True)
    stamp.write_text(inputs)


def main(name, directory):
    if name not in PLATFORMS:
        return f"PLATFORM must be one of {', '.join(PLATFORMS)}"
    prefix = Path(directory).resolve()
    write_tools(PLATFORMS[name], prefix)
    build_arithmetic(PLATFORMS[name], prefix)
    borrow_headers(prefix)
    for library in LIBRARIES:
        build_library(library, PLATFORMS[name], prefix)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) == 3 else __doc__)
