#!/usr/bin/env python3
"""Wraps finished programs into a wheel, an npm package or a jar. README.md says what each file has.

    wrap.py wheel|npm|jar OUT FOLDER...

Each FOLDER is named after its platform, and has bin/weir, bin/weir-console, licenses/ and sbom.spdx.json. The folder `host` has the
usual build of this machine, which contains no libraries but raft, and so has no SBOM."""
import base64
import gzip
import hashlib
import io
import os
import platform
import re
import shutil
import struct
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
import zipfile
from pathlib import Path

from naming import ROOT, fill_in, jar_stem, npm_file, wheel_stem

HERE = ROOT / "packages"
SBOM = "sbom.spdx.json"
# All files of an archive have this time, so that the same programs give the same package.
TIME, SECONDS = (2000, 1, 1, 0, 0, 0), 946684800


# ---- contents: a path in the archive -> its bytes ----

def read_tree(folder, prefix=""):
    return {f"{prefix}{path.relative_to(folder)}": path.read_bytes() for path in sorted(folder.rglob("*"))
            if path.is_file() and "__pycache__" not in path.parts}


def read_sources(language, prefix=""):
    """The files of one of this folder's folders, in which @PYPI_NAME@ and its like are replaced."""
    return {path: fill_in(data) for path, data in read_tree(HERE / language, prefix).items()}


def read_notices(prefix):
    return {f"{prefix}{name}": (ROOT / name).read_bytes() for name in ("LICENSE", "NOTICE")}


def is_program(path):
    return re.search(r"(^|/)(bin|scripts)/[^/]+$", path) is not None


def platform_of(folder):
    if folder.name != "host":
        return folder.name
    return {"Linux": "linux", "Darwin": "macos"}[platform.system()] + ("-amd64" if platform.machine() == "x86_64" else "-arm64")


def read_platforms(folders, prefix):
    return {path: data for folder in folders for path, data in read_tree(folder, f"{prefix}{platform_of(folder)}/").items()}


# ---- archives ----

def write_zip(path, contents):
    with zipfile.ZipFile(path, "w") as archive:
        for name, data in contents.items():
            entry = zipfile.ZipInfo(name, TIME)
            entry.external_attr = (0o100755 if is_program(name) else 0o100644) << 16
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED)
    print(path)


def write_tar(path, contents):
    with gzip.GzipFile(path, "wb", compresslevel=6, mtime=SECONDS) as packed, tarfile.open(fileobj=packed, mode="w") as archive:
        for name, data in contents.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mtime, entry.mode = len(data), SECONDS, 0o755 if is_program(name) else 0o644
            archive.addfile(entry, io.BytesIO(data))
    print(path)


# ---- the wheel ----

def oldest_macos(program):
    """The major version of the oldest macOS that runs the program, from the load command LC_BUILD_VERSION of its Mach-O header."""
    data, at = program.read_bytes(), 32
    for _ in range(struct.unpack_from("<I", data, 16)[0]):
        command, size, _, version = struct.unpack_from("<4I", data, at)
        if command == 0x32:
            return version >> 16
        at += size
    sys.exit(f"{program} doesn't say which macOS it needs")


def wheel_tag(folder):
    if folder.name == "host":
        return re.sub(r"[-.]", "_", sysconfig.get_platform())
    system, machine = folder.name.split("-")
    if system == "linux":
        return "manylinux_2_28_" + {"amd64": "x86_64", "arm64": "aarch64"}[machine]
    return f"macosx_{oldest_macos(folder / 'bin/weir')}_0_" + {"amd64": "x86_64", "arm64": "arm64"}[machine]


def make_wheel(out, folder):
    tag, info = f"py3-none-{wheel_tag(folder)}", f"{wheel_stem()}.dist-info"
    sources = read_sources("python")
    metadata = sources.pop("METADATA")
    contents = {**sources, **read_tree(folder / "bin", f"{wheel_stem()}.data/scripts/"),
                **read_notices(f"{info}/licenses/"), **read_tree(folder / "licenses", f"{info}/licenses/"),
                **({} if folder.name == "host" else {f"{info}/sboms/{SBOM}": (folder / SBOM).read_bytes()}),
                f"{info}/METADATA": metadata,
                f"{info}/WHEEL": f"Wheel-Version: 1.0\nGenerator: weir\nRoot-Is-Purelib: false\nTag: {tag}\n".encode(),
                f"{info}/entry_points.txt": b"[pytest11]\nweir = pytest_weir\n"}
    record = [f"{path},sha256={base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b'=').decode()},{len(data)}\n"
              for path, data in contents.items()]
    write_zip(out / f"{wheel_stem()}-{tag}.whl", {**contents, f"{info}/RECORD": f"{''.join(record)}{info}/RECORD,,\n".encode()})


def make_wheels(out, folders):
    for folder in folders:
        make_wheel(out, folder)


# ---- npm ----

def make_npm(out, folders):
    write_tar(out / npm_file(), {**read_sources("npm", "package/"), **read_notices("package/"), **read_platforms(folders, "package/")})


# ---- the jar ----

def junit_class_path(pom):
    """Maven downloads the dependencies of the pom. JUNIT_CLASS_PATH spares that."""
    if given := os.environ.get("JUNIT_CLASS_PATH"):
        return given
    subprocess.run(["mvn", "-B", "-q", "-f", pom, "dependency:build-classpath", f"-Dmdep.outputFile={pom}.path"], check=True)
    return Path(f"{pom}.path").read_text().strip()


def read_classes(folder):
    """The stand-ins for Kafka's classes get names that no class loader finds. EmbeddedKafkaSwitch.java says why."""
    return {re.sub(r"^org/apache/.*/(.*)\.class$", r"weir/junit/\1.stand-in", path): data for path, data in read_tree(folder).items()}


def make_jar(out, folders):
    """Maven Central also wants the sources and the Javadoc. A jar with the programs of `host` is never published."""
    sources = read_sources("java")
    pom = out / f"{jar_stem()}.pom"
    pom.write_bytes(sources.pop("pom.xml"))
    programs = {path: data for path, data in read_platforms(folders, "weir/junit/").items() if not path.endswith("/weir-console")}
    services = {path: data for path, data in sources.items() if path.startswith("META-INF/")}
    common = {"META-INF/MANIFEST.MF": b"Manifest-Version: 1.0\nAutomatic-Module-Name: weir.junit\n", **read_notices("META-INF/")}
    with tempfile.TemporaryDirectory() as name:
        work = Path(name)
        arguments = ["--release", "25", "-Xdoclint:all,-missing", "-cp", junit_class_path(shutil.copy(pom, work)),
                     *sorted(HERE.glob("java/weir/**/*.java"))]
        subprocess.run(["javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-d", work / "classes", *arguments,
                        *HERE.glob("java/org/**/*.java")], check=True)
        write_zip(out / f"{jar_stem()}.jar", {**common, **services, **read_classes(work / "classes"), **programs})
        if folders[0].name != "host":
            subprocess.run(["javadoc", "-quiet", "-notimestamp", "-d", work / "javadoc", *arguments], check=True)
            write_zip(out / f"{jar_stem()}-sources.jar", {**common, **sources})
            write_zip(out / f"{jar_stem()}-javadoc.jar", {**common, **read_tree(work / "javadoc")})
    print(pom)


def main(kind, out, *names):
    folders = [Path(name) for name in names]
    if not folders:
        return "There are no programs to wrap. Run `make portable` first, or pass PLATFORM=host for the usual build."
    for folder in folders:
        for part in ["bin/weir", "bin/weir-console", "licenses", *([] if folder.name == "host" else [SBOM])]:
            if not (folder / part).exists():
                return f"{folder / part} is missing. Run `make portable PLATFORM={folder.name}` first."
    Path(out).mkdir(parents=True, exist_ok=True)
    {"wheel": make_wheels, "npm": make_npm, "jar": make_jar}[kind](Path(out), folders)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) >= 3 else __doc__)
