"""Helpers for the tests of the controllers: clients that create topics, and functions that inspect the quorum and the metadata log."""
import base64
import re
import struct
import time
from collections import namedtuple
from pathlib import Path

from harness import clients, wire
from harness.cluster import describe_quorum
from harness.load import Worker
from harness.wait import LIMIT, until

STEADY_LEADER = "quorum.election.ms=3000"  # for tests in which an election is a failure
FREQUENT_SNAPSHOTS = ["metadata.log.max.record.bytes.between.snapshots=5000", "metadata.log.segment.bytes=8388608",
                      "metadata.max.retention.bytes=1000"]
ELECTED = "this node leads the metadata"
METADATA_LOG = "__cluster_metadata-0"


def others(nodes, *excluded):
    return [node for node in nodes if node not in excluded]


def watch(what, seconds, check):
    """Polls check() for `seconds`, and fails if it is ever false. Use it for an event that a timeout would cause and that must not
    happen."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        assert check(), what
        time.sleep(0.1)


# ---- topics ----

def request_topic(connection, topic, partitions=1, replicas=1, timeout=LIMIT):
    """Sends one CreateTopics, and returns its error code."""
    body = struct.pack(">i", 1) + wire.text(topic) + struct.pack(">ihiii?", partitions, replicas, 0, 0, timeout * 1000, False)
    return struct.unpack_from(">h", connection.exchange(wire.request(wire.CREATE_TOPICS, 4, body)), 14 + len(topic))[0]


def create_topics(broker, *topics, **options):
    """Creates the topics one by one through this broker. Unlike a client library, it never retries a request."""
    with wire.Connection(broker.bootstrap) as connection:
        for topic in topics:
            assert request_topic(connection, topic, **options) == 0, topic


def topic_names(broker):
    return set(clients.topics(broker))


def wait_for_topics(brokers, topics):
    for broker in brokers:
        until(f"broker {broker.id} shows all topics", lambda: topic_names(broker) >= set(topics),
              state=lambda: sorted(set(topics) - topic_names(broker))[:10])


Creation = namedtuple("Creation", "topic began ended error")  # error: 0 for success, None if the connection failed


TOPIC_ALREADY_EXISTS = 36


class TopicCreator(Worker):
    """Creates one topic after the other through one listener. pause: between two requests; timeout: of a request; both in seconds."""

    def __init__(self, address, pause=0, timeout=LIMIT):
        super().__init__(f"creator at {address}")
        self.address, self.pause, self.timeout = address, pause, timeout
        self.results, self._connection = [], None

    def create(self, topic):
        try:
            self._connection = self._connection or wire.Connection(self.address)
            return request_topic(self._connection, topic, timeout=self.timeout)
        except OSError:
            self._disconnect()
            return None

    def _disconnect(self):
        if self._connection:
            self._connection.close()
        self._connection = None

    def run(self):
        prefix = f"t{time.monotonic_ns():x}-{self.address.rpartition(':')[2]}"
        while not self.ending.is_set():
            topic, began = f"{prefix}-{len(self.results)}", time.monotonic()
            error = self.create(topic)
            if error == TOPIC_ALREADY_EXISTS:  # the name is new, so the broker has lost the response and repeated the request
                error = 0
            self.results.append(Creation(topic, began, time.monotonic(), error))
            self.ending.wait(self.pause if error == 0 else 0.05)
        self._disconnect()

    def created(self, since=0):
        """The successful requests that began after `since`."""
        return [result for result in self.results if result.error == 0 and result.began > since]

    def errors(self, since=0):
        return {result.error for result in self.results if result.error != 0 and result.began > since}


def wait_created(creators, count=5):
    """Waits until each creator has succeeded with `count` requests that began after this call."""
    now = time.monotonic()
    for creator in creators:
        until(f"the {creator.name} creates more topics", lambda: len(creator.created(now)) >= count, state=lambda: creator.results[-3:])


def end_creators(creators):
    """Returns the topics whose creation was acknowledged."""
    for creator in creators:
        creator.ending.set()
    for creator in creators:
        creator.end()
    return {result.topic for creator in creators for result in creator.created()}


# ---- the quorum ----

def meta_property(node, name):
    """Of the node's metadata directory."""
    settings = dict(setting.partition("=")[::2] for setting in node.settings)
    directory = settings.get("metadata.log.dir") or settings.get("log.dirs", str(node.data)).split(",")[0]
    return re.search(rf"^{name}=(\S+)", Path(directory, "meta.properties").read_text(), re.M)[1]


def directory_id(node):
    return base64.urlsafe_b64decode(meta_property(node, "directory.id") + "==")


def current_quorum(cluster):
    return until("a leader describes the quorum", lambda: describe_quorum(cluster.active_controller()), ignore=OSError)


def wait_for_voters(cluster, voters):
    """Waits until exactly these members are the voters, with their present directories."""
    def directories():
        return {node_id: voter.directory_id for node_id, voter in current_quorum(cluster).voters.items()}
    expected = {voter.id: directory_id(voter) for voter in voters}
    until(f"the voters are {list(expected)}", lambda: directories() == expected, state=directories)


def all_output(nodes):
    return "".join(node.output(ever=True) for node in nodes)


# ---- the files of the metadata log ----

def segments(node):
    return sorted((node.data / METADATA_LOG).glob("*.log"))


def snapshots(node):
    """The snapshots that the node has taken or fetched, the newest last."""
    return sorted(path for path in (node.data / METADATA_LOG).glob("*.checkpoint") if first_number(path) > 0)


def first_number(path):
    """The offset in the name of a segment or a snapshot."""
    return int(path.name[:20])


def wait_for_equal_logs(cluster):
    """Waits until the metadata log has the same bytes on all members."""
    def logs():
        return [b"".join(path.read_bytes() for path in segments(node)) for node in cluster.nodes]
    until("all copies of the metadata log are equal", lambda: len(set(logs())) == 1, state=lambda: [len(log) for log in logs()])
