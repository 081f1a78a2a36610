"""The container image that `make image` builds."""
import pytest

from deploy import debian
from deploy.containers import IMAGE, READY, unpack_image
from harness import network
from harness.cleanup import at_end
from harness.process import Process, run
from harness.wait import until

pytestmark = [pytest.mark.soak, pytest.mark.root, pytest.mark.no_sanitizer]

TALK = """/opt/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9092 --create --topic t &&
echo 'a record' | kafka-console-producer.sh --bootstrap-server localhost:9092 --topic t &&
kafka-console-consumer.sh --bootstrap-server localhost:9092 --topic t --group g --from-beginning --max-messages 1"""
TESTCONTAINERS = """CLUSTER_ID=4L6g3nShT-eMCtK--X86sw KAFKA_LISTENERS=CONTROLLER://:9094,PLAINTEXT://:9092,BROKER://:9093
KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT KAFKA_INTER_BROKER_LISTENER_NAME=BROKER
KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER KAFKA_NODE_ID=1 KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1
KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1 KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=1 KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1
KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807 KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0
KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094 KAFKA_HEAP_OPTS=-Xmx1g""".split()


@pytest.fixture
def root(tmp_path):
    """The files of the image, unpacked as a container engine would do it."""
    network.isolate()
    debian.mount_cgroups()
    root = unpack_image(tmp_path)
    run("hostname", "testbox")
    (root / "etc/hosts").write_text("127.0.0.1 localhost testbox\n")
    run("mount", "-t", "proc", "proc", root / "proc")
    run("mount", "--bind", "/dev", root / "dev")
    return root


def inside(root, *words):
    return ["chroot", "--userspec=1000:1000", root, "env", "-i", "PATH=/usr/bin:/bin:/opt/kafka/bin", *words]


def check_serves(root):
    assert run(*inside(root, "sh", "-c", TALK)).stdout.endswith("\na record\n")


def test_image_is_smaller_than_60_mb():
    assert IMAGE.stat().st_size < 60_000_000


def test_image_has_the_licences_of_weir_and_of_every_package(root):
    debian.check_licences(root / "usr/share/doc/weir")
    packages = run("chroot", root, "dpkg-query", "--show", "--showformat=${Package} ").stdout.split()
    assert packages and [name for name in packages if not (root / "usr/share/doc" / name / "copyright").exists()] == []


def test_image_starts_as_testcontainers_starts_it(root, tmp_path):
    """Testcontainers sets Kafka's environment variables and starts its own script. The node doesn't run as root, and logs once that Java's
    variables have no effect."""
    script = "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092,BROKER://testbox:9093; exec /etc/kafka/docker/run"
    container = Process(tmp_path, inside(root, *TESTCONTAINERS, "bash", "-c", script)).start().wait_for_output(READY)
    check_serves(root)
    assert run("ps", "-o", "uid=,comm=", container.pid).stdout.split() == ["1000", "weir"]
    assert container.output().count("KAFKA_HEAP_OPTS") == 1


@pytest.mark.needs("dockerd")
def test_docker_runs_the_image_without_any_setting_and_stops_it_cleanly(root, tmp_path):
    def docker(*words, **options):
        done = run("docker", *words, **options)
        return (done.stdout + done.stderr).strip()

    engine = Process(tmp_path, ["dockerd", "--storage-driver=vfs", "--bridge=none", "--iptables=false", f"--data-root={tmp_path}/docker"])
    engine.start().wait_until("the engine responds", lambda: run("docker", "version", code=None).returncode == 0)
    at_end(engine.stop)
    docker("load", "-i", IMAGE)
    docker("run", "-d", "--name", "kafka", "--network=host", docker("images", "--format", "{{.Repository}}:{{.Tag}}"))
    until("the node is ready", lambda: READY in docker("logs", "kafka"), state=lambda: docker("logs", "kafka"))
    check_serves(root)
    docker("stop", "kafka")
    assert docker("inspect", "-f", "{{.State.ExitCode}}", "kafka") == "0"
    assert any("INFO" in line and "stopped" in line for line in docker("logs", "kafka").splitlines())
