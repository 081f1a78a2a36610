"""weir responds to the requests of invalid_requests.py as Kafka does, in every version of each API."""
import itertools

import pytest

from harness import kafka
from harness.cluster import Cluster
from harness.node import COMBINED
from interop import invalid_requests
from interop.batches import T0, batch
from interop.protocol import GROUP, IMPOSSIBLE, Client
from interop.responses import render_versions

pytestmark = pytest.mark.java
KAFKA_HANGS_S = 10  # Kafka never responds to a few requests. Only a test with Kafka waits for that.


def prepare(client):
    """Creates the topics and the group that the docstring of invalid_requests.py lists."""
    client.create_topic("a", 3, {"retention.ms": "-1"})
    client.create_topic("w", 2, {"retention.ms": "-1"})
    client.create_topic("compact", 1, {"cleanup.policy": "compact"})
    client.create_topic("two", 1, {"min.insync.replicas": "2", "retention.ms": "-1"})
    client.create_topic("small", 1, {"max.decompressed.message.bytes": "50", "retention.ms": "-1"})
    client.create_topic("empty", 1)
    client.wait_for_coordinator(GROUP)
    client.wait_for_leader("__consumer_offsets", 50)
    client.wait_for_producer_ids()
    client.require("OffsetCommit", 9, invalid_requests.commit(groupId="kept"))
    for i in range(10):
        client.require("Produce", 9, invalid_requests.produce(batch(first=T0 + i, last=T0 + i), name="a"))


def replace_new(value, name):
    if isinstance(value, dict):
        return {key: replace_new(v, name) for key, v in value.items()}
    if isinstance(value, list):
        return [replace_new(v, name) for v in value]
    return value.replace("<new>", name) if isinstance(value, str) else value


def send(client, api, version, fields, new):
    """Returns the normalized response. new: the name for which `<new>` stands."""
    client.normalizer.names.update({new + suffix: f"<new>{suffix}" for suffix in ("", "b", ".x", "_x")})
    client.normalizer.producers.clear()
    response = client.exchange(api, version, replace_new(fields, new), mode="probe" if fields.get("acks") == 0 else "ask")
    return client.normalizer(api, response)


@pytest.mark.parametrize("area", invalid_requests.AREAS)
def test_responses(program, recording, tmp_path, area):
    """Each invalid request gets the same response as from Kafka, field by field, in each API version that can express it."""
    [node] = Cluster(tmp_path, [COMBINED], kafka.SINGLE_NODE + kafka.program.settings, program).nodes  # both describe the same settings
    client = Client(node)
    node.start()
    prepare(client)
    if recording.is_kafka:
        client.timeout = KAFKA_HANGS_S
    cases, new_names = {}, (f"new-{n}" for n in itertools.count())
    for api, (lowest, highest, requests) in invalid_requests.AREAS[area]().items():
        for name, body in requests:
            bodies = {version: body(version) if callable(body) else body for version in range(lowest, highest + 1)}
            responses = {version: send(client, api, version, fields, next(new_names)) for version, fields in bodies.items() if fields}
            assert any(response != IMPOSSIBLE for response in responses.values()), f"{api}: {name} is never sent"
            assert f"{api}: {name}" not in cases
            cases[f"{api}: {name}"] = render_versions(responses)
    node.stop()
    recording.check(cases)
