"""An application's project in each language, into which a package is installed from its file.

This module also runs on a Mac, without the rest of the harness's fixtures: `make packages-test`."""
import json
import os
import re
import runpy
import shutil
import zipfile
from pathlib import Path

from clients import toolchain
from harness import BIN, BUILD, ROOT, documents, kafka
from harness.cache import cached, project_python, pypi_environment
from harness.process import run

PROGRAMS = Path(__file__).with_name("programs")
NAMING = runpy.run_path(str(ROOT / "packages/naming.py"))
PYPI = ["pytest==9.2.0", toolchain.PYPI[0]]
_, *PARTS = re.split(r"(?m)^## (.*)\n", (ROOT / "docs/testing.md").read_text())
SECTIONS = dict(zip(PARTS[::2], PARTS[1::2]))


def example(heading, language):
    """The code block of that language in a section of docs/testing.md."""
    return documents.fenced(SECTIONS[heading], language)


def with_names(source):
    """The text of a test program, with the package's name in place of NPM_NAME or GO_MODULE."""
    return re.sub("NPM_NAME|GO_MODULE", lambda found: NAMING["NAMES"][found[0]], source.read_text())


def wrap(kind, out, *folders):
    env = {**os.environ, "JUNIT_CLASS_PATH": kafka.class_path("junit,test-kit")} if kind == "jar" else None
    run(project_python(), "-B", ROOT / "packages/wrap.py", kind, out, *folders, env=env)


def usual_build(kind):
    """Returns a directory with a package of the usual build."""
    def make(directory):
        (directory / "host/bin").mkdir(parents=True)
        (directory / "host/licenses").mkdir()
        for program in programs:
            (directory / "host/bin" / program.name).symlink_to(program)
        wrap(kind, directory, directory / "host")
    programs = [BIN / "weir", BIN / "weir-console"]
    sources = sorted(path for path in (ROOT / "packages").rglob("*") if path.is_file())
    return cached(f"package-{kind}-{BIN.name}", [*programs, *sources], make)


class ThisMachine:
    """Where a project's tests run. With PACKAGES_PLATFORM, the packages are those in build/packages."""

    prefix = []  # the command that runs a program there
    env = {}
    go_env = {}

    def __init__(self):
        self.platform = os.environ.get("PACKAGES_PLATFORM")

    def packages(self, kind):
        return usual_build(kind) if self.platform is None else BUILD / "packages"

    def wheel(self):
        system, machine = os.uname().sysname, os.uname().machine
        tag = "" if self.platform is None else "macosx" if system == "Darwin" else "linux" if self.platform == "host" else "manylinux"
        [wheel] = self.packages("wheel").glob(f"{NAMING['wheel_stem']()}-py3-none-{tag}*_{machine}.whl")
        return wheel

    def python(self):
        """An interpreter, and a directory with pip, pytest and confluent-kafka for it."""
        [libraries] = pypi_environment("pytest", PYPI).glob("lib/*/site-packages")
        return project_python(), libraries


class Project:
    """A subclass installs its package, and has these two methods, which return a command:

    example(): runs the test of docs/testing.md.
    tests(kind): runs the tests in programs/ that are "passing", "failing" or "killed"."""

    def __init__(self, directory, machine):
        self.dir, self.machine, self.tmp = directory, machine, directory / "tmp"
        self.tmp.mkdir()
        self.env = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST_", "WEIR"))}
        self.env.update(machine.env)
        self.install()
        self.env["TMPDIR"] = str(self.tmp)

    def run(self, *command, code=0, **env):
        return run(*self.machine.prefix, *command, cwd=self.dir, env={**self.env, **env}, code=code, timeout=800)

    def leftovers(self):
        return [path.name for path in self.tmp.iterdir()]


class Python(Project):
    success = "1 passed"

    def install(self):
        python, libraries = self.machine.python()
        self.run(python, "-m", "venv", "--without-pip", "venv")
        [site] = self.dir.glob("venv/lib/*/site-packages")
        (site / "libraries.pth").write_text(str(libraries))
        self.run("venv/bin/python", "-m", "pip", "install", "--no-index", "--disable-pip-version-check", self.machine.wheel())
        self.commands = self.dir / "venv/bin"
        (self.dir / "pytest.ini").touch()
        (self.dir / "test_orders.py").write_text(example("pytest", "python"))
        (self.dir / "test_crash.py").write_text(example("Three nodes and a kill", "python"))
        shutil.copy(PROGRAMS / "promises.py", self.dir)

    def example(self, file="test_orders.py"):
        return ["venv/bin/python", "-m", "pytest", "--capture=no", "--strict-markers", "-W", "error", file]

    def tests(self, kind):
        return [*self.example("promises.py"), "-k", kind]


class Node(Project):
    success = "# pass 1\n"

    def install(self):
        clients = toolchain.node_project()
        (self.dir / "package.json").write_text(json.dumps({"private": True}))
        self.run("npm", "install", "--save-dev", "--offline", "--ignore-scripts", "--no-audit", "--cache", "npm-cache",
                 self.machine.packages("npm") / NAMING["npm_file"]())
        self.commands = self.dir / "node_modules/.bin"
        (self.dir / "node_modules/kafkajs").symlink_to(clients / "node_modules/kafkajs")
        (self.dir / "orders.test.mjs").write_text(example("Node.js", "js"))
        (self.dir / "promises.mjs").write_text(with_names(PROGRAMS / "promises.mjs"))

    def example(self):
        return ["node", "--test", "--test-reporter=tap", "orders.test.mjs"]

    def tests(self, kind):
        return ["node", "--test-reporter=tap", f"--test-name-pattern=^{kind}", "promises.mjs"]


class Java(Project):
    success = " 1 tests successful"

    def install(self):
        toolchain.need("java", "javac", "mvn")
        jar = shutil.copy(self.machine.packages("jar") / f"{NAMING['jar_stem']()}.jar", self.dir)
        self.path = f"classes:{jar}:{kafka.class_path('clients-newest')}:{kafka.class_path('junit')}"
        (self.dir / "OrdersTest.java").write_text(example("JUnit", "java"))
        run("javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-d", "classes", "-cp", self.path, "OrdersTest.java",
            PROGRAMS / "Promises.java", cwd=self.dir)

    def junit(self, *flags):
        return kafka.java(self.path, f"-Djava.io.tmpdir={self.tmp}", "org.junit.platform.console.ConsoleLauncher", "execute",
                          "--fail-if-no-tests", *flags)

    def example(self):
        return self.junit("--select-class", "OrdersTest")

    def tests(self, kind):
        return self.junit("--scan-class-path", "classes", "--include-classname", "Promises.*", "--include-tag", kind)


class Go(Project):
    success = "--- PASS"

    def install(self):
        """The module has no programs, so the PATH gets those of the wheel."""
        toolchain.need("go")
        for name in ("go.mod", "go.sum"):
            shutil.copy(toolchain.HERE / "go" / name, self.dir)
        run("sh", "-c", example("Go", "sh").replace("$HOME/weir", f"'{ROOT}'"), cwd=self.dir)
        (self.dir / "orders_test.go").write_text(example("Go", "go"))
        (self.dir / "promises_test.go").write_text(with_names(PROGRAMS / "promises_test.go"))
        toolchain.run_go("test", "-c", "-vet=off", "-o", "tests", cwd=self.dir, **self.machine.go_env)
        with zipfile.ZipFile(self.machine.wheel()) as wheel:
            program = Path(wheel.extract(f"{NAMING['wheel_stem']()}.data/scripts/weir", self.dir))
        program.chmod(0o755)
        self.env["PATH"] = f"{program.parent}:{self.env['PATH']}"

    def example(self):
        return self.tests("AnOrderIsStored")

    def tests(self, kind):
        return ["./tests", "-test.v", f"-test.run=(?i)^Test{kind}"]


LANGUAGES = [Python, Java, Node, Go]
