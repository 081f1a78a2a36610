"""The active controller fences a dead broker at once, and a silent one when its session times out."""
import re
import time

import pytest

from harness.cluster import Cluster
from harness.wait import until
from real.controllers import STEADY_LEADER, others

pytestmark = pytest.mark.tsan
HOUR_MS = 3600_000


def reason_for_fencing(cluster, broker, fault):
    """Causes the fault, waits until a controller fences the broker, and returns the reason in its log."""
    starts = {node: len(node.output(ever=True)) for node in cluster.nodes}
    fault()
    return until(f"broker {broker.id} is fenced", lambda: re.search(
        rf"broker {broker.id} of epoch \d+ is fenced: (.*)\n", "".join(node.output(ever=True)[at:] for node, at in starts.items())))[1]


def test_killed_broker_is_fenced_without_a_timeout(tmp_path):
    """A killed broker is fenced as soon as its port refuses connections. It rejoins as soon as it restarts, even if it is then killed again
    at once."""
    cluster = Cluster(tmp_path, settings=[f"broker.session.timeout.ms={HOUR_MS}", f"broker.fence.grace.ms={HOUR_MS}"]).start()
    for _ in range(3):
        victim = others(cluster.nodes, cluster.active_controller())[0]
        assert reason_for_fencing(cluster, victim, victim.kill) == "its connections closed and its listener refuses"
        victim.start().kill()
        victim.start()
    cluster.wait_voters_caught_up()
    cluster.stop()


def test_paused_broker_is_fenced_when_its_session_times_out(tmp_path):
    """A paused broker's port still accepts connections, so the broker is fenced only after the full session timeout."""
    cluster = Cluster(tmp_path, settings=[STEADY_LEADER, "broker.heartbeat.interval.ms=1000", "broker.session.timeout.ms=4000"]).start()
    victim = others(cluster.nodes, cluster.active_controller())[0]
    victim.stop()
    before_its_session = time.monotonic()
    victim.start()
    assert reason_for_fencing(cluster, victim, victim.pause) == "its session has timed out"
    assert time.monotonic() - before_its_session > 3.99
    victim.resume()
    cluster.wait_voters_caught_up()
    cluster.stop()
