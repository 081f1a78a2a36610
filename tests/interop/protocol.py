"""A client that sends any request, in any version, to one node of weir or Kafka. It never repeats a request by itself."""
import base64
import json
import subprocess
import time
from pathlib import Path

from harness import kafka
from harness.cleanup import at_end
from harness.wait import LIMIT, until
from interop.responses import ZERO_ID, Normalizer, error_codes, render

IMPOSSIBLE = {"outcome": "can't be written in this version"}
NOT_LOADED = {"COORDINATOR_LOAD_IN_PROGRESS", "COORDINATOR_NOT_AVAILABLE", "NOT_COORDINATOR"}
GROUP, TRANSACTION = 0, 1  # FindCoordinator's types of keys
KEYS = [chr(65 + i) for i in range(50)]  # one for each partition of a coordinator's topic: the hash of one character is its code


def now():
    return int(time.time() * 1000)


class Client:
    """Bodies are dicts with the fields that differ from their defaults. The text `$id:NAME` stands for the id of a topic, and `$cluster`
    for that of the cluster."""

    def __init__(self, node):
        self.node, self.normalizer, self.topic_ids, self.timeout = node, Normalizer(node), {}, LIMIT
        self._java = subprocess.Popen(kafka.java_program(kafka.SERVER, Path(__file__).with_name("Requests.java")), stdin=subprocess.PIPE,
                                      stdout=subprocess.PIPE, text=True)
        at_end(self._java.wait)
        at_end(self._java.kill)

    def exchange(self, api, version, body, mode="ask", connection="", source="127.0.0.1", client_id="test", port=None):
        """Returns the response. Requests.java explains the modes. port: of another listener or node."""
        port = port or self.node.port
        request = {"api": api, "version": version, "body": self._encode(body), "mode": mode, "port": port, "from": source,
                   "connection": f"{self.node.pid} {port} {source} {connection}", "clientId": client_id, "timeoutMs": self.timeout * 1000}
        return json.loads(self._exchange(json.dumps(request)))

    def _exchange(self, line):
        print(line, file=self._java.stdin, flush=True)
        response = self._java.stdout.readline()
        assert response, f"Requests.java has ended at {line[:300]}"
        return response

    def _encode(self, value):
        if isinstance(value, dict):
            return {key: self._encode(v) for key, v in value.items()}
        if isinstance(value, (list, tuple)):
            return [self._encode(v) for v in value]
        if isinstance(value, str) and value.startswith("$id:"):
            return self.topic_ids.get(value[4:], ZERO_ID)
        if value == "$cluster":
            return self.require("DescribeCluster", 0, {})["clusterId"]
        return base64.b64encode(value).decode() if isinstance(value, bytes) else value

    def require(self, api, version, body, **options):
        """Sends a request that prepares a test, and fails on an error."""
        response = self.exchange(api, version, body, **options)
        assert error_codes(response) == {"NONE"}, f"{api}: {response}"
        return response

    def wait_for(self, what, condition, api, version, body, **options):
        """Polls until condition(response) is true, and returns that response."""
        def check():
            last[:] = [self.exchange(api, version, body, **options)]
            assert "outcome" not in last[0], f"{api}: {last[0]}"
            return condition(last[0])
        last = []
        until(what, check, state=lambda: last[0])
        return last[0]

    def create_topic(self, topic, partitions, config=None):
        configs = [{"name": name, "value": value} for name, value in (config or {}).items()]
        new = {"name": topic, "numPartitions": partitions, "replicationFactor": 1, "configs": configs}
        self.require("CreateTopics", 7, {"topics": [new]})
        self.wait_for_leader(topic, partitions)

    def wait_for_leader(self, topic, partitions):
        """Waits until the broker leads the partitions, which in Kafka is after the CreateTopics response. Stores the topic's id, and
        returns its metadata."""
        ends = [{"partitionIndex": i, "timestamp": -1} for i in range(partitions)]
        self.wait_for(f"the node leads {topic}", lambda response: error_codes(response) == {"NONE"},
                      "ListOffsets", 5, {"replicaId": -1, "topics": [{"name": topic, "partitions": ends}]})
        metadata = self.require("Metadata", 12, {"topics": [{"name": topic}], "allowAutoTopicCreation": False})
        self.topic_ids[topic] = metadata["topics"][0]["topicId"]
        self.normalizer.names[self.topic_ids[topic]] = f"<id of {topic}>"
        return metadata["topics"][0]

    def wait_for_coordinator(self, kind):
        """Triggers the creation of the coordinator's topic, and waits until all its partitions are loaded."""
        def loaded(response):
            return not error_codes(response) & NOT_LOADED
        self.wait_for("the coordinator's topic exists", loaded, "FindCoordinator", 6, {"keyType": kind, "coordinatorKeys": KEYS[:1]})
        if kind == GROUP:
            self.wait_for("the group coordinator has loaded", loaded, "DescribeGroups", 5, {"groups": KEYS})
        else:
            self.wait_for("the transaction coordinator has loaded", loaded, "DescribeTransactions", 0, {"transactionalIds": KEYS})

    def wait_for_producer_ids(self):
        """Waits until the broker has a block of producer ids from the controller. This uses up one id."""
        self.wait_for("the broker has producer ids", lambda response: response["errorCode"] == "NONE",
                      "InitProducerId", 4, {"transactionalId": None})


class Script(Client):
    """Keeps the responses of a script. Each part of the script is a case of the recording, with a numbered entry for each call.
    versions: API -> (lowest, highest). A part uses either all the lowest or all the highest versions."""

    def __init__(self, node, versions):
        super().__init__(node)
        self.versions, self.part, self.highest, self._calls = versions, None, True, {}

    def begin(self, part, highest=True):
        self.part, self.highest = part, highest

    def version(self, api):
        return self.versions[api][self.highest]

    def call(self, api, body, **options):
        return self.keep(api, self.exchange(api, self.version(api), body, **options))

    def call_until(self, what, condition, api, body, **options):
        """Repeats the call until the condition holds, and records only that last response."""
        return self.keep(api, self.wait_for(what, condition, api, self.version(api), body, **options))

    def keep(self, api, response):
        assert response != IMPOSSIBLE, f"{self.part}: this {api} can't be written in version {self.version(api)}"
        self._calls.setdefault(self.part, []).append((api, response))
        return response

    def cases(self):
        def text(calls):
            self.normalizer.producers.clear()
            return "\n".join(f"{n} {api} {render(self.normalizer(api, response))}" for n, (api, response) in enumerate(calls, 1))
        return {part: text(calls) for part, calls in self._calls.items()}
