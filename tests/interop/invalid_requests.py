"""Requests that are wrong in one way each, and a few valid ones beside them. A case is a name and the fields that aren't the defaults,
or a function that returns them for a version (None: the case doesn't apply to it).

The node has these topics: `a` (3 partitions, ten records in the first), `w` (2 partitions, for Produce), `compact` (compacted), `two`
(min.insync.replicas=2), `small` (max.decompressed.message.bytes=50) and `empty`. The group `kept` has committed an offset.
`<new>` is a name that no other request has used."""
from interop.batches import T0, batch, old_message, record
from interop.responses import UNKNOWN_ID, ZERO_ID

LONG_MS = 60000
NAMES = [("empty", ""), ("dot", "."), ("dots", ".."), ("space", "a b"), ("long", "x" * 250), ("unknown", "none")]


def create(**fields):
    return {"topics": [{"name": "<new>", "numPartitions": 1, "replicationFactor": 1, **fields}]}


def assigned(*rows):
    return [{"partitionIndex": p, "brokerIds": brokers} for p, brokers in rows]


def config(**values):
    return [{"name": k.replace("_", "."), "value": v} for k, v in values.items()]


CREATE_TOPICS = [(f"name {n}", {"topics": [{"name": v, "numPartitions": 1, "replicationFactor": 1}]})
          for n, v in NAMES if n != "unknown"] + [
    ("valid", create()),
    ("no topics", {"topics": []}),
    ("exists", create(name="a")),
    ("twice", {"topics": [{"name": "<new>", "numPartitions": 1, "replicationFactor": 1}] * 2}),
    ("twice and another", {"topics": [{"name": n, "numPartitions": 1, "replicationFactor": 1} for n in ("<new>", "<new>b", "<new>")]}),
    ("collides", {"topics": [{"name": n, "numPartitions": 1, "replicationFactor": 1} for n in ("<new>.x", "<new>_x")]}),
    ("metadata log", create(name="__cluster_metadata")),
    *[(f"{n} partitions", create(numPartitions=n)) for n in (0, -1, -2, 10001)],
    *[(f"{n} replicas", create(replicationFactor=n)) for n in (0, -1, -2, 2)],
    ("assigned", create(numPartitions=-1, replicationFactor=-1, assignments=assigned((0, [1]), (1, [1])))),
    ("assigned and counted", create(assignments=assigned((0, [1])))),
    ("assigned and partitions", create(replicationFactor=-1, assignments=assigned((0, [1])))),
    ("assigned and replicas", create(numPartitions=-1, assignments=assigned((0, [1])))),
    *[(f"assigned {n}", create(numPartitions=-1, replicationFactor=-1, assignments=assigned(*rows))) for n, rows in [
        ("a gap", [(1, [1])]), ("twice", [(0, [1]), (0, [1])]), ("one broker twice", [(0, [1, 1])]),
        ("an unknown broker", [(0, [9])]), ("no brokers", [(0, [])]), ("unevenly", [(0, [1]), (1, [1, 9])]), ("-1", [(-1, [1])])]],
    ("null value", create(configs=config(retention_ms=None))),
    ("bad value", create(configs=config(retention_ms="x"))),
    ("low value", create(configs=config(retention_ms="-2"))),
    ("unknown setting", create(configs=config(no_such="x"))),
    ("setting twice", create(configs=config(retention_ms="1") + config(retention_ms="2"))),
    ("min lag above max lag", create(configs=config(min_compaction_lag_ms="9", max_compaction_lag_ms="8"))),
    ("settings", create(configs=config(retention_ms="7", cleanup_policy="compact,delete", segment_bytes="1048576"))),
    ("validate only", {**create(), "validateOnly": True}),
    ("validate only, bad", {**create(replicationFactor=3), "validateOnly": True}),
    ("timeout 0", {**create(), "timeoutMs": 0}),
    ("timeout -1", {**create(), "timeoutMs": -1}),
]


def delete(*names, timeout=LONG_MS):
    return lambda version: {"timeoutMs": timeout, **({"topicNames": names} if version < 6 else {"topics": [{"name": n} for n in names]})}


DELETE_TOPICS = [(f"name {n}", delete(v)) for n, v in NAMES] + [
    ("timeout 0", delete("a", timeout=0)),
    ("twice", delete("none", "none")),
    ("existing twice", delete("a", "a")),
    ("none", delete()),
    ("metadata log", delete("__cluster_metadata")),
    ("unknown id", {"timeoutMs": LONG_MS, "topics": [{"name": None, "topicId": UNKNOWN_ID}]}),
    ("unknown id twice", {"timeoutMs": LONG_MS, "topics": [{"name": None, "topicId": UNKNOWN_ID}] * 2}),
    ("zero id", {"timeoutMs": LONG_MS, "topics": [{"name": None, "topicId": ZERO_ID}]}),
    ("name and id", {"timeoutMs": LONG_MS, "topics": [{"name": "a", "topicId": "$id:a"}]}),
    ("name and its id", {"timeoutMs": LONG_MS, "topics": [{"name": "a"}, {"name": None, "topicId": "$id:a"}]}),
]

CREATE_PARTITIONS = [(f"name {n}", {"timeoutMs": LONG_MS, "topics": [{"name": v, "count": 9}]}) for n, v in NAMES] + [
    *[(f"to {n}", {"timeoutMs": LONG_MS, "topics": [{"name": "a", "count": n}]}) for n in (-1, 0, 2, 3, 10004)],
    ("validate only", {"timeoutMs": LONG_MS, "topics": [{"name": "a", "count": 5}], "validateOnly": True}),
    ("assigned", {"timeoutMs": LONG_MS, "topics": [{"name": "a", "count": 4, "assignments": [{"brokerIds": [1]}]}], "validateOnly": True}),
    *[(f"assigned {n}", {"timeoutMs": LONG_MS, "topics": [{"name": "a", "count": 4, "assignments": [{"brokerIds": b} for b in rows]}]})
      for n, rows in [("too many", [[1], [1]]), ("none", []), ("no brokers", [[]]), ("an unknown broker", [[9]]),
                      ("one broker twice", [[1, 1]]), ("negative", [[-1]])]],
    ("twice", {"timeoutMs": LONG_MS, "topics": [{"name": "a", "count": 5}] * 2}),
    ("none", {"timeoutMs": LONG_MS, "topics": []}),
    ("timeout 0", {"topics": [{"name": "a", "count": 4}]}),
]


def produce(records, partition=0, name="w", **fields):
    return {"acks": -1, "timeoutMs": LONG_MS, "topicData": [{
        "name": name, "topicId": f"$id:{name}", "partitionData": [{"index": partition, "records": records}]}], **fields}


PRODUCE = [
    ("valid", produce(batch())),
    ("acks 1", produce(batch(), acks=1)),
    *[(f"acks {n}", produce(batch(), acks=n)) for n in (2, -2, 32767)],
    *[(f"magic {n}", produce(old_message(n))) for n in (0, 1)],
    ("magic 3", produce(batch(magic=3))),
    ("magic 0, a wrong CRC", produce(old_message(0)[:-2] + b"\0\0")),
    ("magic 2, then 1", produce(batch() + old_message(1))),
    ("no bytes", produce(b"")),
    ("null records", produce(None)),
    ("a torn batch", produce(batch()[:-1])),
    ("a torn header", produce(batch()[:30])),
    ("two batches", produce(batch() + batch())),
    ("two batches, one torn", produce(batch() + batch()[:-1])),
    ("bytes after the batch", produce(batch() + b"\0" * 5)),
    ("bytes in the batch", produce(batch(tail=b"\0"))),
    ("a wrong CRC", produce(batch(crc=1))),
    ("no records", produce(batch(values=(), delta=-1))),
    ("no records, delta 0", produce(batch(values=(), delta=0))),
    ("too many counted", produce(batch(count=2))),
    ("too few counted", produce(batch(values=(b"a", b"b"), count=1, delta=0))),
    ("a negative count", produce(batch(count=-1))),
    ("delta beyond", produce(batch(delta=5))),
    ("a base offset", produce(batch(base=7))),
    ("a negative base offset", produce(batch(base=-7))),
    ("a short record", produce(batch(records=record(0, b"k", b"v")[:-2]))),
    ("a control batch", produce(batch(attributes=0x20))),
    ("a transactional batch", produce(batch(attributes=0x10, producer=1, producer_epoch=0, sequence=0))),
    ("a transactional id", produce(batch(), transactionalId="x")),
    ("from the future", produce(batch(first=T0 * 2, last=T0 * 2))),
    ("a negative time", produce(batch(first=-1, last=-1))),
    ("a more negative time", produce(batch(first=-2, last=-2))),
    ("a wrong last time", produce(batch(last=T0 + 5))),
    ("append time", produce(batch(attributes=8))),
    ("a delete horizon", produce(batch(attributes=0x40))),
    ("unknown attributes", produce(batch(attributes=0x80))),
    *[(f"codec {n}", produce(batch(attributes=n, records=b"garbage"))) for n in (2, 3, 4, 5, 6, 7)],
    ("gzip", produce(batch(attributes=1))),
    ("gzip of garbage", produce(batch(attributes=1, records=b"garbage"))),
    ("a producer without epoch", produce(batch(producer=5))),
    ("a producer without sequence", produce(batch(producer=5, producer_epoch=0))),
    ("a sequence that begins late", produce(batch(producer=77, producer_epoch=0, sequence=9))),
    ("a sequence", produce(batch(producer=78, producer_epoch=0, sequence=0))),
    ("a negative producer", produce(batch(producer=-2, producer_epoch=0, sequence=0))),
    ("a negative epoch", produce(batch(producer=79, producer_epoch=-2, sequence=0))),
    ("a negative sequence", produce(batch(producer=79, producer_epoch=0, sequence=-2))),
    ("two batches of a producer", produce(b"".join(batch(producer=80, producer_epoch=0, sequence=n) for n in (0, 1)))),
    ("a null key", produce(batch(key=None))),
    ("a null key, compacted", produce(batch(key=None), name="compact")),
    ("a key, compacted", produce(batch(), name="compact")),
    ("an old leader epoch", produce(batch(epoch=3))),
    *[(f"partition {n}", produce(batch(), n)) for n in (1, -1, 9)],
    *[(f"name {n}", produce(batch(), name=v)) for n, v in NAMES],
    ("unknown id", {**produce(batch()), "topicData": [{"topicId": UNKNOWN_ID, "partitionData": [{"records": batch()}]}]}),
    ("zero id", {**produce(batch()), "topicData": [{"topicId": ZERO_ID, "partitionData": [{"records": batch()}]}]}),
    ("an internal topic", produce(batch(), name="__consumer_offsets")),
    ("too few replicas", produce(batch(), name="two")),
    ("too few replicas, acks 1", produce(batch(), name="two", acks=1)),
    ("a transaction", produce(batch(attributes=0x10, producer=1, producer_epoch=0, sequence=0), transactionalId="x")),
    *[(f"a record of {n + 7} bytes, codec {codec}", produce(batch(values=(b"v", b"x" * n), attributes=codec), name="small"))
      for n in (43, 44) for codec in (0, 1)],
    ("no topics", {"acks": 1, "topicData": []}),
    ("no partitions", {"acks": 1, "topicData": [{"name": "w", "topicId": "$id:w", "partitionData": []}]}),
    ("acks 0", produce(batch(), acks=0)),
    ("acks 0, unknown partition", produce(batch(), 9, acks=0)),
    ("acks 0, a wrong CRC", produce(batch(crc=1), acks=0)),
    ("the offset after all that", produce(batch())),
    # From here on weir and Kafka store different records.
    ("deltas out of order", produce(batch(values=(b"", b""), records=record(1, b"k", b"") + record(0, b"k", b"")))),
    ("delta twice", produce(batch(values=(b"", b""), records=record(0, b"k", b"") * 2))),
    ("a partition twice", {"acks": 1, "topicData": [{"name": "w", "topicId": "$id:w", "partitionData": [
        {"index": 0, "records": batch()}] * 2}]}),
]


def fetch(topic="a", **partition):
    return {"maxWaitMs": 0, "minBytes": 1, "maxBytes": 1 << 20, "sessionEpoch": -1,
            "topics": [{"topic": topic, "topicId": f"$id:{topic}", "partitions": [{"partitionMaxBytes": 1 << 20, **partition}]}]}


def fetch_as(replica):
    return lambda version: fetch() | ({"replicaId": replica} if version < 15 else {"replicaState": {"replicaId": replica}})


FETCH = [(f"name {n}", fetch(v)) for n, v in NAMES] + [
    ("valid", fetch()),
    *[(f"partition {n}", fetch(partition=n)) for n in (2, 3, -1)],
    *[(f"offset {n}", fetch(fetchOffset=n)) for n in (5, 9, 10, 11, -1, -2, 1 << 62)],
    *[(f"epoch {n}", fetch(currentLeaderEpoch=n)) for n in (-1, 0, 1, 5, -2)],
    *[(f"last epoch {n}", fetch(currentLeaderEpoch=0, lastFetchedEpoch=n)) for n in (0, 5)],
    *[(f"partition bytes {n}", fetch(partitionMaxBytes=n)) for n in (0, 1, -1)],
    *[(f"bytes {n}", {**fetch(), "maxBytes": n}) for n in (0, 1, -1)],
    *[(f"min bytes {n}", {**fetch(), "minBytes": n}) for n in (0, -1)],
    *[(f"isolation {n}", {**fetch(), "isolationLevel": n}) for n in (1, 2)],
    *[(f"session {i}, {e}", {**fetch(), "sessionId": i, "sessionEpoch": e})
      for i, e in [(0, 0), (0, 5), (0, -5), (123, 1), (123, 0), (123, -1)]],
    ("no topics", {**fetch(), "topics": []}),
    ("a session of no topics", {**fetch(), "topics": [], "sessionEpoch": 0}),
    ("forgetting without a session", {**fetch(), "forgottenTopicsData": [{"topic": "a", "topicId": "$id:a", "partitions": [0]}]}),
    *[(f"replica {n}", fetch_as(n)) for n in (1, 2, -2)],
    ("a rack", {**fetch(), "rackId": "somewhere"}),
    ("start offset", fetch(logStartOffset=5)),
    ("unknown id", {**fetch(), "topics": [{"topic": "none", "topicId": UNKNOWN_ID, "partitions": [{}]}]}),
    ("unknown id in a session", {**fetch(), "sessionEpoch": 0, "topics": [{"topic": "none", "topicId": UNKNOWN_ID, "partitions": [{}]}]}),
    ("a partition twice", {**fetch(), "topics": [{"topic": "a", "topicId": "$id:a", "partitions": [
        {"partitionMaxBytes": 1000}] * 2}]}),
]


def offsets(name="a", **partition):
    return {"topics": [{"name": name, "partitions": [{"timestamp": -1, **partition}]}]}


LIST_OFFSETS = [(f"name {n}", offsets(v)) for n, v in NAMES] + [
    *[(f"time {n}", offsets(timestamp=n)) for n in
      (-1, -2, -3, -4, -5, -6, -7, -100, 0, T0 - 1, T0, T0 + 3, T0 + 9, T0 + 10, 1 << 62)],
    *[(f"time {n} of an empty log", offsets("empty", timestamp=n)) for n in (-1, -2, -3, -4, -5, -6, 0)],
    *[(f"partition {n}", offsets(partitionIndex=n)) for n in (2, 3, -1)],
    *[(f"epoch {n}", offsets(currentLeaderEpoch=n)) for n in (-1, 0, 1, -2)],
    *[(f"replica {n}", {**offsets(), "replicaId": n}) for n in (-2, 1, 2)],
    *[(f"isolation {n}", {**offsets(), "isolationLevel": n}) for n in (1, 2)],
    ("a partition twice", {"topics": [{"name": "a", "partitions": [{"timestamp": -1}, {"timestamp": -2}]}]}),
    ("no topics", {"topics": []}),
]


def epochs(topic="a", replica=-1, **partition):
    return {"replicaId": replica, "topics": [{"topic": topic, "partitions": [partition]}]}


OFFSET_FOR_LEADER_EPOCH = [(f"name {n}", epochs(v)) for n, v in NAMES] + [
    *[(f"epoch {n}", epochs(leaderEpoch=n)) for n in (-2, -1, 0, 1, 99)],
    *[(f"an empty log, current epoch {n}", epochs("empty", leaderEpoch=0, currentLeaderEpoch=n)) for n in (-1, 0)],
    *[(f"current epoch {n}", epochs(currentLeaderEpoch=n, leaderEpoch=0)) for n in (-2, -1, 0, 1)],
    *[(f"partition {n}", epochs(partition=n, leaderEpoch=0)) for n in (2, 3, -1)],
    *[(f"replica {n}", epochs(replica=n, leaderEpoch=0)) for n in (-2, 1, 2)],
    ("no topics", {"topics": []}),
]


def truncate(name="empty", partition=0, offset=0):
    return {"timeoutMs": LONG_MS, "topics": [{"name": name, "partitions": [{"partitionIndex": partition, "offset": offset}]}]}


DELETE_RECORDS = [(f"name {n}", truncate(v)) for n, v in NAMES] + [
    *[(f"to {n}", truncate(offset=n)) for n in (-1, 0, 1, -2)],
    *[(f"partition {n}", truncate(partition=n)) for n in (9, -1)],
    ("beyond the end", truncate("a", offset=11)),
    ("of a compacted topic", truncate("compact", offset=0)),
    ("of an internal topic", truncate("__consumer_offsets")),
    ("twice", {"timeoutMs": LONG_MS, "topics": [{"name": "empty", "partitions": [{"offset": 0}] * 2}]}),
    ("no topics", {"timeoutMs": LONG_MS, "topics": []}),
]


def resource(kind, name, keys=None, **fields):
    return {"resources": [{"resourceType": kind, "resourceName": name, "configurationKeys": keys}], **fields}


RESOURCES = [("topic", 2, "a"), ("unknown topic", 2, "none"), ("bad topic", 2, "a b"), ("empty topic", 2, ""),
             ("broker", 4, "1"), ("brokers", 4, ""), ("another broker", 4, "99"), ("broker abc", 4, "abc"), ("broker -1", 4, "-1"),
             ("logger", 8, "1"), ("another broker's logger", 8, "99"), ("no logger", 8, ""), ("metrics", 16, "m"), ("no metrics", 16, ""),
             ("group", 32, "g"), ("no group", 32, ""), ("group type", 3, "g"), ("unknown type", 0, "x"), ("type 7", 7, "x"),
             ("type 99", 99, "x")]
DESCRIBE_CONFIGS = [
    # Each program has its own loggers, so the request names one that neither has.
    *[(n, resource(kind, name, ["no.such"] if n == "logger" else None, includeSynonyms=True)) for n, kind, name in RESOURCES],
    ("topic, a setting", resource(2, "a", ["retention.ms"])),
    ("topic, settings", resource(2, "compact", ["cleanup.policy", "no.such", "retention.ms"], includeSynonyms=True)),
    ("topic, no settings", resource(2, "a", [])),
    ("documented", resource(2, "a", None, includeDocumentation=True)),
    ("broker documented", resource(4, "1", None, includeDocumentation=True)),
    ("broker, a setting", resource(4, "1", ["log.retention.ms", "no.such"], includeSynonyms=True)),
    ("broker, no settings", resource(4, "1", [])),
    ("twice", {"resources": [{"resourceType": 2, "resourceName": "a", "configurationKeys": ["retention.ms"]}] * 2}),
    ("none", {"resources": []}),
]


def alter(kind, name, *rows, **fields):
    return {"resources": [{"resourceType": kind, "resourceName": name, "configs": [
        {"name": k, "value": v} for k, v in rows]}], **fields}


TOPIC_SETTINGS = [
    ("null", [("retention.ms", None)]), ("bad", [("retention.ms", "x")]), ("low", [("retention.ms", "-2")]),
    ("unknown", [("no.such", "1")]), ("empty name", [("", "1")]), ("twice", [("retention.ms", "1"), ("retention.ms", "2")]),
    ("min lag above max lag", [("min.compaction.lag.ms", "9"), ("max.compaction.lag.ms", "8")]), ("spaces", [("retention.ms", " 7 ")]),
    ("empty value", [("retention.ms", "")]), ("empty list", [("cleanup.policy", "")]),
    ("odd list", [("cleanup.policy", "delete,,compact")]),
    ("list twice", [("cleanup.policy", "delete,delete")]), ("bad list", [("cleanup.policy", "x")]),
    ("remote", [("remote.storage.enable", "true")]), ("large", [("segment.bytes", "9999999999")]), ("small", [("segment.bytes", "10")]),
    ("throttled", [("leader.replication.throttled.replicas", "0:1,x")]), ("case", [("compression.type", "LZ4")]),
    ("bool", [("preallocate", "yes")]), ("double", [("min.cleanable.dirty.ratio", "1.5")]),
]
BROKER_SETTINGS = [
    ("read-only", [("num.partitions", "3")]), ("per broker", [("listeners", "PLAINTEXT://:1")]), ("bad", [("log.retention.ms", "x")]),
    ("unknown", [("no.such", "1")]), ("valid", [("log.retention.ms", "1000000")]), ("null", [("log.retention.ms", None)]),
    ("threads", [("num.io.threads", "1000")]), ("no threads", [("num.io.threads", "0")]),
    ("connections", [("listener.name.plaintext.max.connections", "5")]), ("twice", [("log.retention.ms", "1"), ("log.retention.ms", "2")]),
    ("zero", [("log.retention.ms", "0")]), ("empty name", [("", "1")]), ("node.id", [("node.id", "4")]),
    ("rate", [("leader.replication.throttled.rate", "1000")]), ("bad rate", [("leader.replication.throttled.rate", "-1")]),
]
ALTER_CONFIGS = [
    *[(n, alter(kind, name, ("retention.ms", "1000"), validateOnly=True)) for n, kind, name in RESOURCES],
    *[(f"topic {n}", alter(2, "empty", *rows, validateOnly=True)) for n, rows in TOPIC_SETTINGS],
    *[(f"broker {n}", alter(4, "1", *rows, validateOnly=True)) for n, rows in BROKER_SETTINGS],
    *[(f"brokers {n}", alter(4, "", *rows, validateOnly=True)) for n, rows in BROKER_SETTINGS],
    ("twice", {"resources": alter(2, "empty")["resources"] * 2, "validateOnly": True}),
    ("none", {"resources": []}),
    ("of a subscription", alter(16, "m", ("interval.ms", "5"), validateOnly=True)),
    ("of a group", alter(32, "g", ("consumer.session.timeout.ms", "5"), validateOnly=True)),
]


def change(kind, name, *rows, **fields):
    return {"resources": [{"resourceType": kind, "resourceName": name, "configs": [
        {"name": k, "configOperation": op, "value": v} for k, op, v in rows]}], "validateOnly": True, **fields}


INCREMENTAL_ALTER_CONFIGS = [
    *[(n, change(kind, name, ("retention.ms", 0, "1000"))) for n, kind, name in RESOURCES],
    *[(f"{n}, nothing", change(kind, name)) for n, kind, name in RESOURCES],
    *[(f"topic {n}, {op}", change(2, "empty", *[(k, op, v) for k, v in rows])) for n, rows in TOPIC_SETTINGS for op in (0, 1, 2, 3)],
    *[(f"broker {n}, {op}", change(4, "1", *[(k, op, v) for k, v in rows])) for n, rows in BROKER_SETTINGS for op in (0, 1, 2, 3)],
    *[(f"brokers {n}, {op}", change(4, "", *[(k, op, v) for k, v in rows])) for n, rows in BROKER_SETTINGS for op in (0, 1)],
    *[(f"list, {op}", change(2, "empty", ("cleanup.policy", op, "compact"))) for op in (0, 1, 2, 3, 4, -1)],
    *[(f"list of what is there, {op}", change(2, "empty", ("cleanup.policy", op, "delete"))) for op in (2, 3)],
    *[(f"null list, {op}", change(2, "empty", ("cleanup.policy", op, None))) for op in (0, 1, 2, 3)],
    ("set and deleted", change(2, "empty", ("retention.ms", 0, "1"), ("retention.ms", 1, None))),
    ("twice", {"resources": change(2, "empty")["resources"] * 2, "validateOnly": True}),
    ("none", {"resources": [], "validateOnly": True}),
    *[(f"logger {logger} {level}, {op}", change(8, "1", (logger, op, level))) for logger, level, op in
      [("no.such.logger", "INFO", 0), ("no.such.logger", "INFO", 1), ("root", "LOUD", 0), ("root", None, 1), ("root", "INFO", 2)]],
    *[(f"metrics {k} {v}", change(16, "m", (k, 0, v))) for k, v in
      [("interval.ms", "100"), ("interval.ms", "99"), ("interval.ms", "x"), ("match", "client_id=a.*"), ("match", "client_id=["),
       ("match", "x=1"), ("match", "nothing"), ("metrics", "a,b"), ("no.such", "1")]],
    *[(f"group {k} {v}", change(32, "g", (k, 0, v))) for k, v in
      [("consumer.session.timeout.ms", "45000"), ("consumer.session.timeout.ms", "5"), ("consumer.heartbeat.interval.ms", "60000"),
       ("consumer.heartbeat.interval.ms", "5000"), ("share.auto.offset.reset", "earliest"), ("share.auto.offset.reset", "by_duration:x"),
       ("share.auto.offset.reset", "by_duration:PT1H"), ("share.isolation.level", "x"), ("no.such", "1")]],
]


def metadata(*names, **fields):
    return {"topics": [{"name": n} for n in names], "allowAutoTopicCreation": False, **fields}


METADATA = [(f"name {n}", metadata(v)) for n, v in NAMES] + [
    *[(f"auto-created, name {n}", {**metadata(v), "allowAutoTopicCreation": True}) for n, v in NAMES if n != "unknown"],
    ("auto-created, exists", metadata("a", allowAutoTopicCreation=True)),
    ("valid", metadata("a")), ("twice", metadata("a", "a")), ("unknown twice", metadata("none", "none")),
    ("operations", metadata("a", includeTopicAuthorizedOperations=True)),
    ("cluster's operations", metadata("a", includeClusterAuthorizedOperations=True)),
    ("unknown id", {"topics": [{"name": None, "topicId": UNKNOWN_ID}]}),
    ("zero id", {"topics": [{"name": None, "topicId": ZERO_ID}]}),
    ("id", {"topics": [{"name": None, "topicId": "$id:a"}]}),
    ("id twice", {"topics": [{"name": None, "topicId": "$id:a"}] * 2}),
    ("name and id", {"topics": [{"name": "a", "topicId": "$id:a"}]}),
    ("name and another id", {"topics": [{"name": "a", "topicId": UNKNOWN_ID}]}),
    ("names and ids", {"topics": [{"name": "a"}, {"name": None, "topicId": "$id:empty"}]}),
]


def described(*names, **fields):
    return {"topics": [{"name": n} for n in names], **fields}


DESCRIBE_TOPIC_PARTITIONS = [(f"name {n}", described(v)) for n, v in NAMES] + [
    ("valid", described("a")), ("twice", described("a", "a")),
    *[(f"at most {n}", described("a", "empty", responsePartitionLimit=n)) for n in (2, 1, 0, -1, 3, 4)],
    *[(f"from {n}, {p}", described("a", "empty", "compact", cursor={"topicName": n, "partitionIndex": p})) for n, p in
      [("a", 0), ("a", 2), ("a", 3), ("a", -1), ("b", 0), ("empty", 1), ("", 0), ("zzz", 0)]],
]

DESCRIBE_CLUSTER = [(f"type {n}", {"endpointType": n}) for n in (0, 1, 2, 3)] + [
    ("operations", {"includeClusterAuthorizedOperations": True}), ("fenced brokers", {"includeFencedBrokers": True})]
DESCRIBE_PRODUCERS = [(f"name {n}", {"topics": [{"name": v, "partitionIndexes": [0]}]}) for n, v in NAMES] + [
    (f"partition {n}", {"topics": [{"name": "a", "partitionIndexes": [n]}]}) for n in (0, 2, 3, -1)]
LIST_CONFIG_RESOURCES = [(f"types {n}", {"resourceTypes": n}) for n in ([], [2], [4], [8], [16], [32], [99], [0], [2, 4])]
DESCRIBE_LOG_DIRS = [(f"name {n}", {"topics": [{"topic": v, "partitions": [0]}]}) for n, v in NAMES] + [
    ("valid", {"topics": [{"topic": "a", "partitions": [0]}]}), ("none", {"topics": []}),
    ("no partitions", {"topics": [{"topic": "a", "partitions": []}]}),
    ("bad partitions", {"topics": [{"topic": "a", "partitions": [9, -1]}]})]
INIT_PRODUCER_ID = [(f"{i}, {e}", {"transactionalId": None, "transactionTimeoutMs": 5000, "producerId": i, "producerEpoch": e})
                    for i, e in [(-1, -1), (5, -1), (-1, 5), (5, 5), (-2, -2)]] + [
    (f"in {n} ms", {"transactionalId": None, "transactionTimeoutMs": n}) for n in (0, -1, 1 << 30)] + [
    ("an empty id", {"transactionalId": "", "transactionTimeoutMs": 5000})]


def software(name, release):
    return lambda version: {"clientSoftwareName": name, "clientSoftwareVersion": release} if version >= 3 else None


def expecting(cluster, node):
    return lambda version: software("a", "1")(version) | {"clusterId": cluster, "nodeId": node} if version >= 5 else None


API_VERSIONS = [("valid", {"clientSoftwareName": "a", "clientSoftwareVersion": "1"})] + [
    (f"software {n!r}, {v!r}", software(n, v))
    for n, v in [("", "1"), ("a", ""), ("a b", "1"), ("-a", "1"), ("a", "1 2"), ("a.b-c", "1.0")]] + [
    (f"cluster {c!r}, node {n}", expecting(c, n))
    for c, n in [("$cluster", 1), ("$cluster", 2), ("$cluster", -1), ("$cluster", -2), ("other", 1), ("", 1), (None, 1)]]


def join(**fields):
    return {"groupId": "<new>", "sessionTimeoutMs": 10000, "rebalanceTimeoutMs": 10000, "memberId": "", "protocolType": "consumer",
            "protocols": [{"name": "range", "metadata": ""}], **fields}


def commit(topic="a", partition=0, offset=5, metadata="", **fields):
    return {"groupId": "<new>", "generationIdOrMemberEpoch": -1, "memberId": "", "topics": [{
        "name": topic, "topicId": f"$id:{topic}", "partitions": [
            {"partitionIndex": partition, "committedOffset": offset, "committedMetadata": metadata}]}], **fields}


def committed(group, topics, stable=False, **member):
    """Before version 8 a request has one group, and topics have ids since version 10."""
    one = {"groupId": group, "topics": topics}
    several = {"groups": [{"groupId": group, "topics": topics and [{**t, "topicId": f"$id:{t['name']}"} for t in topics], **member}]}
    return lambda version: {"requireStable": stable, **(one if version < 8 else several)}


def find(key_type):
    return lambda version: {"keyType": key_type, **({"key": "g"} if version < 4 else {"coordinatorKeys": ["g", ""]})}


def leave(group, *members):
    """Before version 3 a request has one member."""
    several = {"members": [{"memberId": m} for m in members]}
    return lambda version: {"groupId": group, **({"memberId": members[0]} if version < 3 and len(members) == 1 else several)}


def heartbeat(**fields):
    return {"groupId": "<new>", "memberId": "m", "memberEpoch": 0, "rebalanceTimeoutMs": 10000, "subscribedTopicNames": ["a"],
            "topicPartitions": [], **fields}


GROUPS = {
    "FindCoordinator": (0, 6, [(f"type {t}", find(t)) for t in (0, 3, -1)]),
    "OffsetCommit": (2, 10, [
        ("kept", commit(groupId="kept")), ("no group", commit(groupId="")), ("unknown topic", commit("none")),
        ("unknown partition", commit(partition=99)), ("offset -5", commit(offset=-5)), ("long metadata", commit(metadata="x" * 5000)),
        ("null metadata", commit(metadata=None)), ("no topics", commit(topics=[])),
        ("a member of no group", commit(generationIdOrMemberEpoch=1, memberId="m")),
        ("a member", commit(groupId="kept", generationIdOrMemberEpoch=1, memberId="m")),
        ("twice", commit(groupId="kept", topics=commit()["topics"] * 2)),
        ("a generation alone", commit(generationIdOrMemberEpoch=1)), ("a member alone", commit(memberId="m"))]),
    "OffsetFetch": (1, 10, [
        ("kept", committed("kept", [{"name": "a", "partitionIndexes": [0, 1, 99]}])), ("kept, all", committed("kept", None)),
        ("unknown group", committed("<new>", [{"name": "a", "partitionIndexes": [0]}])), ("unknown group, all", committed("<new>", None)),
        ("unknown topic", committed("kept", [{"name": "none", "partitionIndexes": [0]}])), ("no group", committed("", None)),
        ("no topics", committed("kept", [])), ("stable", committed("kept", None, stable=True)),
        ("a member", committed("kept", None, memberId="m", memberEpoch=5))]),
    "JoinGroup": (0, 9, [
        ("valid", join()), ("no group", join(groupId="")), ("unknown member", join(memberId="m")),
        ("short session", join(sessionTimeoutMs=1)),
        ("long session", join(sessionTimeoutMs=1 << 30)), ("no protocols", join(protocols=[])), ("no type", join(protocolType=""))]),
    "SyncGroup": (0, 5, [
        (n, {"groupId": "<new>", "generationId": 1, "memberId": "m", "protocolType": "consumer", "protocolName": "range", **f})
        for n, f in [("unknown group", {}), ("no group", {"groupId": ""}), ("kept", {"groupId": "kept"}),
                     ("no protocol", {"protocolType": None, "protocolName": None})]]),
    "Heartbeat": (0, 4, [(n, {"groupId": g, "generationId": 1, "memberId": "m"})
                         for n, g in [("unknown group", "<new>"), ("no group", ""), ("kept", "kept")]]),
    "LeaveGroup": (0, 5, [("unknown group", leave("<new>", "m")), ("no group", leave("", "m")), ("kept", leave("kept", "m")),
                          ("two", leave("kept", "m", "n")), ("no members", leave("kept"))]),
    "ConsumerGroupHeartbeat": (0, 1, [
        ("valid", heartbeat()), ("no group", heartbeat(groupId="")), ("no member", heartbeat(memberId="")),
        ("epoch -3", heartbeat(memberEpoch=-3)), ("no rebalance timeout", heartbeat(rebalanceTimeoutMs=-1)),
        ("null partitions", heartbeat(topicPartitions=None)), ("no topics", heartbeat(subscribedTopicNames=None)),
        ("unknown member", heartbeat(memberEpoch=5)), ("leaves", heartbeat(memberEpoch=-1)),
        ("leaves as a static member", heartbeat(memberEpoch=-2)),
        ("unknown assignor", heartbeat(serverAssignor="x")), ("unknown topic", heartbeat(subscribedTopicNames=["none"]))]),
    "DescribeGroups": (0, 6, [(n, {"groups": g}) for n, g in [
        ("unknown", ["<new>"]), ("empty", [""]), ("kept", ["kept"]), ("none", []), ("twice", ["kept"] * 2)]]),
    "ConsumerGroupDescribe": (0, 1, [(n, {"groupIds": g}) for n, g in [("unknown", ["<new>"]), ("empty", [""]), ("kept", ["kept"])]]),
    "OffsetDelete": (0, 0, [(n, {"groupId": g, "topics": [{"name": t, "partitions": [{"partitionIndex": i}]}]}) for n, g, t, i in [
        ("unknown group", "<new>", "a", 0), ("no group", "", "a", 0), ("unknown topic", "kept", "none", 0),
        ("unknown partition", "kept", "a", 99), ("never committed", "kept", "w", 0), ("kept", "kept", "a", 0)]]),
    "DeleteGroups": (0, 3, [(n, {"groupsNames": g}) for n, g in [
        ("unknown", ["<new>"]), ("empty", [""]), ("twice", ["<new>"] * 2), ("kept", ["kept"]), ("none", [])]]),
}

RECORDS = {
    "Fetch": (4, 18, FETCH), "ListOffsets": (1, 11, LIST_OFFSETS), "OffsetForLeaderEpoch": (2, 4, OFFSET_FOR_LEADER_EPOCH),
    "DeleteRecords": (0, 2, DELETE_RECORDS), "DescribeProducers": (0, 0, DESCRIBE_PRODUCERS), "InitProducerId": (0, 5, INIT_PRODUCER_ID),
}
TOPICS = {
    "Metadata": (0, 13, METADATA), "DescribeTopicPartitions": (0, 0, DESCRIBE_TOPIC_PARTITIONS),
    "DescribeLogDirs": (1, 5, DESCRIBE_LOG_DIRS), "DescribeCluster": (0, 2, DESCRIBE_CLUSTER), "ApiVersions": (0, 5, API_VERSIONS),
    "CreateTopics": (2, 7, CREATE_TOPICS), "CreatePartitions": (0, 3, CREATE_PARTITIONS), "DeleteTopics": (1, 6, DELETE_TOPICS),
}
CONFIGS = {
    "DescribeConfigs": (1, 4, DESCRIBE_CONFIGS), "AlterConfigs": (0, 2, ALTER_CONFIGS),
    "IncrementalAlterConfigs": (0, 1, INCREMENTAL_ALTER_CONFIGS), "ListConfigResources": (0, 1, LIST_CONFIG_RESOURCES),
}


def records():
    """The cases for the record APIs. The large batch is built here, because its CRC is too slow to compute at import time."""
    return {"Produce": (3, 13, [("a large batch", produce(batch(values=(b"x" * 1100000,)))), *PRODUCE]), **RECORDS}


# Each area gets a new node. Its function returns: API -> (lowest version, highest version, cases).
AREAS = {"records": records, "groups_and_topics": lambda: GROUPS | TOPICS, "configs": lambda: CONFIGS}
