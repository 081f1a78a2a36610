"""Kafka's Admin client keeps creating topics when the active controller crashes."""
import pytest

from clients import toolchain
from harness.cluster import Cluster
from harness.node import BROKER, CONTROLLER
from harness.process import Process

pytestmark = pytest.mark.java


def test_no_creation_of_a_topic_fails(tmp_path):
    """An admin client that knows only brokers creates one topic after another while the active controller is killed and restarted six
    times. No creation fails."""
    cluster = Cluster(tmp_path, [CONTROLLER] * 3 + [BROKER] * 2).start()
    client = Process(tmp_path / "client", [*toolchain.java("Client"), "steadily", cluster.bootstrap, "topic"]).start()

    def results():
        return client.output().split("\n")[:-1]

    def wait_for_ten_more():
        count = len(results()) + 10
        client.wait_until(f"it has asked for {count} topics", lambda: len(results()) >= count)

    for _ in range(6):
        wait_for_ten_more()
        active = cluster.active_controller()
        active.kill()
        cluster.active_controller(other_than=active)
        active.start()
    wait_for_ten_more()
    # If the broker has retried a request, the retry may get TopicExistsException, as in Kafka.
    assert [line for line in results() if not line.startswith("created ") and "TopicExistsException" not in line] == []
