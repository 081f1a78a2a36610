"""The packages work with the frameworks and the type checkers that docs/testing.md names."""
import os
from pathlib import Path

import pytest

from clients import toolchain
from harness import BUILD, ROOT
from harness.cache import pypi_environment
from harness.process import run
from harness.wait import until
from packages.projects import PROGRAMS, Node, ThisMachine, example, usual_build, with_names
from packages.test_fixtures import LOG

pytestmark = [pytest.mark.soak, pytest.mark.no_sanitizer]

HERE = Path(__file__).parent
SUBCLASS = "class LaterShopTest extends ShopTest {}"


def maven_test(project, sources, *flags):
    """Runs an application's tests, and returns their output. Maven installs the jar by the document's command, into a repository of these
    tests' own."""
    options = f"-XX:TieredStopAtLevel=1 -Dmaven.repo.local={BUILD}/cache/spring-repository"
    env = {**os.environ, "MAVEN_OPTS": options, "WEIR": ""}
    run("sh", "-c", example("JUnit", "sh").replace("$HOME/weir/build/packages", str(usual_build("jar"))), cwd=project, env=env, timeout=800)
    (project / "pom.xml").write_text((HERE / "spring/pom.xml").read_text().replace("WEIR_DEPENDENCY", example("JUnit", "xml")))
    for folder in "src/test/java", "tmp":
        (project / folder).mkdir(parents=True)
    for name, text in sources.items():
        (project / "src/test/java" / name).write_text(text)
    done = run("mvn", "-B", "test", f"-DargLine=-XX:TieredStopAtLevel=1 -Djava.io.tmpdir={project}/tmp", *flags, cwd=project, env=env,
               timeout=800)
    until("nothing is left", lambda: not list(project.glob("tmp/weir*")))
    return done.stdout + done.stderr


@pytest.mark.java
def test_the_example_for_spring_boot_passes_also_in_a_second_class_that_gets_the_same_context(tmp_path):
    output = maven_test(tmp_path, {"ShopTest.java": example("Spring Boot", "java"), "LaterShopTest.java": SUBCLASS})
    assert "Tests run: 2, Failures: 0, Errors: 0" in output and output.count(":: Spring Boot ::") == 1
    assert "could not be established" not in output  # the cluster outlives Spring's clients


@pytest.mark.java
def test_a_property_on_mavens_command_line_runs_embedded_kafka_on_weir(tmp_path):
    output = maven_test(tmp_path, {"Embedded.java": (PROGRAMS / "Embedded.java").read_text()}, "-Dweir.embedded.kafka=true",
                        "-Dprogram=weir", "-Dtest=Embedded$WithSpringBoot,Embedded$WithoutAContext")
    assert "Tests run: 2, Failures: 0, Errors: 0" in output and output.count("@EmbeddedKafka runs on weir") == 2


@pytest.fixture
def runners(tmp_path):
    """A project with the npm package, and with the tools and the programs of runners/."""
    project, tools = Node(tmp_path, ThisMachine()), toolchain.node_project("package-runners", HERE / "runners")
    for name in "jest", "vitest", "typescript", "@types":
        (tmp_path / "node_modules" / name).symlink_to(tools / "node_modules" / name)
    (tmp_path / "runners.test.js").write_text(with_names(HERE / "runners/runners.js"))
    (tmp_path / "types.mts").write_text(with_names(HERE / "runners/types.mts"))
    return project


@pytest.mark.parametrize("name, command", [("jest", ["node_modules/jest/bin/jest.js"]),
                                           ("vitest", ["node_modules/vitest/vitest.mjs", "run", "--globals"])], ids=["jest", "vitest"])
def test_another_runner_shows_the_log_only_after_a_failure(runners, name, command):
    passed = runners.run("node", *command, "runners.test.js", "-t", f"{name} passing", NO_COLOR="1")
    assert "1 passed" in passed.stdout + passed.stderr and LOG not in passed.stdout + passed.stderr
    failed = runners.run("node", *command, "runners.test.js", "-t", f"{name} failing", code=1)
    assert "on purpose" in failed.stderr and LOG in failed.stdout + failed.stderr
    assert not list(runners.tmp.glob("weir*"))


def test_typescript_accepts_the_declarations(runners):
    runners.run("node", "node_modules/typescript/bin/tsc", "--strict", "--noEmit", "--skipLibCheck", "--module", "nodenext",
                "--types", "node", "types.mts")


def test_mypy_accepts_the_type_hints(tmp_path):
    mypy = pypi_environment("mypy", ["mypy==2.5.0", "pytest==9.2.0"]) / "bin/mypy"
    run(mypy, "--strict", "--cache-dir", tmp_path, ROOT / "packages/python/pytest_weir", timeout=800)


@pytest.mark.needs("go")
def test_go_vet_accepts_the_module():
    run("go", "vet", "./...", cwd=ROOT / "packages/go", timeout=800)
