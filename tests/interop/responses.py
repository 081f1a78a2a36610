"""Turns responses into the text of a recording. Every rule that hides something is in this file."""
import json
import re
import time

ZERO_ID, UNKNOWN_ID = "AAAAAAAAAAAAAAAAAAAAAA", "AAAAAAAAAAAAAAAAAAB7Qg"

# weir has its own wording, so these fields are compared only for whether they have a text. The message beside an error code isn't compared
# at all: both programs sometimes omit it, and clients then show the code's default text.
WORDING = {"errorMessage", "batchIndexErrorMessage", "documentation", "statusDetail"}

# The only lists that are sorted: API -> fields. Each of their entries has a key, by which clients find it. Kafka fills them from hash
# tables, shuffles them, or moves the entries that it refuses to one end.
UNORDERED = {
    "Produce": "responses", "ListOffsets": "topics", "OffsetForLeaderEpoch": "topics", "DescribeProducers": "activeProducers",
    "Metadata": "topics partitions", "DescribeTopicPartitions": "topics", "CreateTopics": "topics configs", "CreatePartitions": "results",
    "DeleteTopics": "responses", "DescribeConfigs": "results configs", "ListConfigResources": "configResources",
    "ApiVersions": "apiKeys supportedFeatures finalizedFeatures", "AlterReplicaLogDirs": "results partitions",
    "StreamsGroupHeartbeat": "activeTasks standbyTasks partitionsByUserEndpoint activePartitions standbyPartitions",
    "StreamsGroupDescribe": "groups members subtopologies sourceTopics repartitionSinkTopics repartitionSourceTopics",
    "OffsetCommit": "topics", "OffsetFetch": "topics", "JoinGroup": "members", "DescribeGroups": "groups members",
    "ConsumerGroupHeartbeat": "topicPartitions", "ConsumerGroupDescribe": "members topicPartitions",
    "ShareGroupHeartbeat": "topicPartitions partitions", "ShareGroupDescribe": "members topicPartitions partitions subscribedTopicNames",
    "DescribeShareGroupOffsets": "topics partitions", "AlterShareGroupOffsets": "responses partitions",
    "DeleteShareGroupOffsets": "responses",
    "AddPartitionsToTxn": "resultsByTopicV3AndBelow resultsByPartition", "TxnOffsetCommit": "topics", "DescribeTransactions": "topics",
}

# A field with this value isn't written, to keep the recordings short. That hides nothing: any other value is written.
USUAL = {"throttleTimeMs": 0, "errorCode": "NONE", "partitionErrorCode": "NONE", "errorMessage": None, "logAppendTimeMs": -1,
         "recordErrors": [], "rack": None, "preferredReadReplica": -1, "sessionId": 0, "isSensitive": False, "isInternal": False,
         "transactional": False, "synonyms": [], "documentation": None, "offlineReplicas": [],
         "committedLeaderEpoch": -1, "groupInstanceId": None, "acknowledgeErrorCode": "NONE", "acknowledgeErrorMessage": None,
         "authorizedOperations": -1 << 31, "topicAuthorizedOperations": -1 << 31, "clusterAuthorizedOperations": -1 << 31}

# A response may or may not have these fields. Which other fields it has follows from its version.
OPTIONAL = {"outcome", "bytesLeftOver", "batches", "currentLeader", "divergingEpoch", "snapshotId", "nodeEndpoints",
            "topicConfigErrorCode", "records", "recordsSizeInBytes", "supportedFeatures", "finalizedFeatures", "finalizedFeaturesEpoch"}


def error_codes(value):
    """The names of all error codes in a response."""
    if isinstance(value, dict):
        return {v for key, v in value.items() if key.lower().endswith("errorcode")}.union(*map(error_codes, value.values()))
    return set().union(*map(error_codes, value)) if isinstance(value, list) else set()


def sort_key(entry):
    return json.dumps({k: v for k, v in entry.items() if k != "errorCode"} if isinstance(entry, dict) else entry)


class Normalizer:
    """Applies the rules above, and replaces what differs between two runs of Kafka: random ids, ports, paths, times, and the size of the
    disk. Producer ids are numbered as they appear, because each program hands them out in blocks of its own."""

    def __init__(self, node):
        self.node, self.began = node, time.time() * 1000
        self.names = {}  # random text -> its name; tests add the ids of members
        self.producers = {}  # producer id -> its number; tests clear it for each case
        self.epoch = None  # the partitions' leader epoch after a restart, which raises it in Kafka but not in a single node of weir

    def __call__(self, api, value, key=None):
        if isinstance(value, dict):
            hidden = {f"{kind}Message" for kind in ("error", "acknowledgeError") if value.get(f"{kind}Code", "NONE") != "NONE"}
            return {k: self(api, v, k) for k, v in value.items() if k not in hidden}
        if isinstance(value, list):
            items = [self(api, v, key) for v in value]
            return sorted(items, key=sort_key) if key in UNORDERED.get(api, "").split() else items
        if value in self.names:
            return self.names[value]
        if key in WORDING and value:
            return "<text>"
        if key == "topicId" and value not in (ZERO_ID, UNKNOWN_ID) or key == "clusterId" and value or key == "sessionId" and value:
            return "<id>"
        if key == "producerId" and value >= 0:
            return self.producers.setdefault(value, f"<producer {len(self.producers) + 1}>")
        if key in ("leaderEpoch", "coordinatorEpoch") and value == self.epoch:
            return "<current>"
        if key == "port" and value == self.node.port:
            return "<port>"
        if key in ("totalBytes", "usableBytes", "finalizedFeaturesEpoch") and value > 0:
            return "<positive>"
        if key in ("memberId", "leader") and value:
            return re.sub(r"(?<=^test-)[0-9a-f-]{36}$|^[\w-]{22}$", "<uuid>", value)
        if key in ("lastTimestamp", "transactionStartTimeMs", "logAppendTimeMs") and self.began - 1 <= value <= time.time() * 1000:
            return "<now>"
        if isinstance(value, str):
            return re.sub(r"(?<=127\.0\.0\.1:)\d+", "<port>", value.replace(str(self.node.data), "<data>"))
        return value


def render(value, indent=""):
    """Like JSON, but shorter. In a list of several structures, each has a line."""
    if isinstance(value, dict):
        if "outcome" in value:
            return f"({value['outcome']})"
        return "{" + ", ".join(f"{k}: {render(v, indent)}" for k, v in value.items() if (k, v) not in USUAL.items()) + "}"
    if isinstance(value, list):
        if len(value) > 1 and isinstance(value[0], dict):
            return "[" + "".join(f"\n{indent}  {render(v, indent + '  ')}" for v in value) + f"\n{indent}]"
        return "[" + ", ".join(render(v, indent) for v in value) + "]"
    is_name = isinstance(value, str) and re.fullmatch(r"<[^<>]*>|[A-Z]+(_[A-Z]+)+", value)
    return value if is_name else json.dumps(value)


def merge(a, b):
    """One response with the fields of two versions. Raises ValueError if they differ in a field that both versions have."""
    if isinstance(a, dict) and isinstance(b, dict) and not (a.keys() ^ b.keys()) & OPTIONAL:
        return {key: merge(a[key], b[key]) if key in a and key in b else value for key, value in {**a, **b}.items()}
    if isinstance(a, list) and isinstance(b, list):
        return [merge(x, y) for x, y in zip(a, b, strict=True)]
    if a != b:
        raise ValueError
    return a


def render_versions(responses):
    """responses: version -> response. Consecutive versions with the same response share an entry."""
    entries = []
    for version, response in responses.items():
        try:
            first, _, merged = entries[-1]
            entries[-1] = first, version, merge(merged, response)
        except (IndexError, ValueError):
            entries.append((version, version, response))
    return "\n".join(f"v{first}{f'-{last}' if last > first else ''} {render(response)}" for first, last, response in entries)
