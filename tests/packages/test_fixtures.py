"""Each package, installed from its file into an empty project, keeps the promises of docs/testing.md."""
import functools
import sys

import pytest

from harness import ROOT
from harness.process import run
from harness.wait import until
from packages.projects import LANGUAGES, NAMING, SECTIONS, Node, Python, ThisMachine

pytestmark = pytest.mark.no_sanitizer
LOG = "ready for clients"  # a line of each node's log


def of(*languages):
    """The tests of a language run in one process, so that its package is installed once."""
    return pytest.mark.parametrize("language", [pytest.param(language, id=language.__name__.lower(),
                                                             marks=pytest.mark.xdist_group(f"package_{language.__name__}"))
                                                for language in languages])


@pytest.fixture(scope="module")
def install(tmp_path_factory):
    return functools.cache(lambda language: language(tmp_path_factory.mktemp(language.__name__), ThisMachine()))


@pytest.fixture
def project(install, language):
    """After each test, the project's temporary directory must become empty, and no process may have it among its arguments."""
    project = install(language)
    yield project
    until("nothing is left", lambda: not project.leftovers() and str(project.tmp) not in run("ps", "axww").stdout, state=project.leftovers)


def test_each_example_has_a_test():
    """test_frameworks.py runs the one for Spring Boot, and test_embedded_kafka.py the one for @EmbeddedKafka."""
    assert {heading for heading, text in SECTIONS.items() if "\n```" in text} == {
        "pytest", "Three nodes and a kill", "JUnit", "Spring Boot", "Spring's @EmbeddedKafka", "Node.js", "Go"}


def test_the_documents_and_the_go_module_have_the_chosen_names():
    run(sys.executable, "-B", ROOT / "packages/naming.py", "--check")


@of(*LANGUAGES)
def test_the_example_passes_without_noise(project):
    done = project.run(*project.example())
    assert project.success in done.stdout and LOG not in done.stdout and done.stderr == ""


@of(Python)
def test_the_example_with_three_nodes_passes(project):
    assert project.success in project.run(*project.example("test_crash.py")).stdout


@pytest.mark.soak
@of(*LANGUAGES)
def test_a_failure_shows_the_log(project):
    done = project.run(*project.tests("failing"), code=1)
    assert "on purpose" in done.stdout and LOG in done.stdout + done.stderr


@pytest.mark.soak
@of(Python, Node)
def test_the_package_has_the_commands(project):
    """`weir produce` runs in the second program."""
    assert NAMING["NAMES"]["VERSION"] in project.run(project.commands / "weir", "--version").stdout
    assert "--topic" in project.run(project.commands / "weir", "produce", code=2).stderr
    assert project.run(project.commands / "weir-console", "produce", code=2).stderr


@pytest.mark.soak
@of(*LANGUAGES)
def test_settings_registries_and_faults_of_three_nodes(project):
    project.run(*project.tests("passing"))


@pytest.mark.soak
@of(*LANGUAGES)
def test_a_killed_test_leaves_nothing(project):
    done = project.run(*project.tests("killed"), code=-9)
    assert "about to be killed" in done.stdout


@pytest.mark.soak
@of(*LANGUAGES)
def test_the_variable_weir_names_another_program(project):
    other = project.dir / "other"
    other.write_text("#!/bin/sh\necho 'another program was called with' $1 $2 >&2\nexit 1\n")
    other.chmod(0o755)
    assert "another program was called with lab run" in project.run(*project.example(), code=1, WEIR=str(other)).stdout
