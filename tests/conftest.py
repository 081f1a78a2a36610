"""The rules for every test, and the fixtures that all folders use."""
import os
import resource
import shutil

import pytest

pytest.register_assert_rewrite("harness")

from harness import BUILD, VARIANT, cleanup, kafka, process
from harness.cluster import Cluster
from harness.node import Node, weir_program
from harness.recording import Recording

pytest_plugins = ["harness.progress", "harness.verdict"]


def pytest_addoption(parser):
    parser.addoption("--record", action="store_true", help="write what a live Kafka does into the recordings")


def pytest_configure(config):
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))  # some tests open more connections than a shell allows
    BUILD.mkdir(exist_ok=True)
    os.environ.pop("WEIR_PROFILE", None)  # no test may reach the cluster of whoever runs it


def pytest_collection_modifyitems(config, items):
    for item in items:
        assert not (item.get_closest_marker("asan") and item.get_closest_marker("no_sanitizer")), f"no sanitizer would run {item.nodeid}"
    left_out = {item for item in items if not VARIANT.startswith("opt") and item.get_closest_marker("no_sanitizer")}
    config.hook.pytest_deselected(items=list(left_out))
    items[:] = [item for item in items if item not in left_out]


def pytest_runtest_setup(item):
    if item.get_closest_marker("root") and os.geteuid() != 0:
        pytest.skip("needs root")
    programs = [program for marker in item.iter_markers("needs") for program in marker.args]
    if item.get_closest_marker("java") or item.get_closest_marker("kafka"):
        programs += ["java", "javac", "mvn"]
    for program in programs:
        if not shutil.which(program):
            pytest.skip(f"needs {program}")


@pytest.hookimpl(hookwrapper=True)
def pytest_fixture_setup(request):
    with cleanup.owner(request.addfinalizer):
        yield


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_call(item):
    with cleanup.owner(item.addfinalizer):
        yield


@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_runtest_makereport(item):
    """A failure shows what the processes printed last, and their files stay. Those of other tests are removed."""
    report = (yield).get_result()
    if report.failed:
        item.has_failed = True
        report.sections += [(str(p.output_path), p.tail()) for p in process.existing]
    elif report.when == "teardown" and not hasattr(item, "has_failed") and "tmp_path" in (item.funcargs or ()):
        shutil.rmtree(item.funcargs["tmp_path"], ignore_errors=True)


@pytest.fixture
def node(tmp_path):
    """One node with the default settings. It must stop cleanly after the test."""
    node = Node(tmp_path / "node").start()
    yield node
    node.stop()


@pytest.fixture
def cluster(tmp_path):
    """Three nodes that are brokers and controllers. Those that run after the test must stop cleanly."""
    cluster = Cluster(tmp_path).start()
    yield cluster
    cluster.stop()


@pytest.fixture(params=["weir", pytest.param("kafka", marks=[pytest.mark.kafka, pytest.mark.soak, pytest.mark.no_sanitizer])])
def program(request):
    """Makes two tests of one: with weir, and with a live Apache Kafka."""
    return weir_program if request.param == "weir" else kafka.program


@pytest.fixture
def recording(request, program):
    """What Kafka did in this test: recorded/FILE/TEST.txt beside the test's file, both names without `test_`."""
    node = request.node
    parameters = node.name.partition("[")[2].rstrip("]").split("-")
    parameters.remove(program.name)
    name = "-".join([node.originalname.removeprefix("test_"), *parameters])
    path = node.path.parent / "recorded" / node.path.stem.removeprefix("test_") / f"{name}.txt"
    return Recording(path, is_kafka=program is kafka.program, record=request.config.getoption("--record"))


@pytest.fixture(scope="session")
def kafka_tools():
    """Runs Kafka's own command-line tools."""
    return kafka.Tools()
