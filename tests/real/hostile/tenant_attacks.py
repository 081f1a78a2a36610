"""What the hostile tenant of test_neighbour.py does. Each attack yields when it is at its height; the neighbour must work then.
An attack that fills something fails unless the tenant was refused in the end."""
import itertools
import json
import socket
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress

from harness import wire
from harness.wait import until
from real import messages
from real.messages import Client, Codec, errors
from real.hostile.sweep import APIS, HUGE, Sweep, changed, extremes, places, targets
from real.hostile.web import avro
from real.sweep_world import HOUR_MS, TOPIC, batch
from real.hostile.tenant import (COORDINATOR_NOT_AVAILABLE, GROUP_SETTINGS, NOT_COORDINATOR, NOT_YET, POLICY_VIOLATION, USER, WIDE, WIDE_PARTITIONS,
                         Refused, call_all, responds, setting)

DESCRIPTORS = 1024  # of a node
DEAD_LETTERS = "dlq.honest"
ID_LENGTHS = (32000, 1000)  # about the longest that Kafka allows, and that weir allows
HELD_S = 2  # a node may refuse by not responding. If it was only slow, the attack is weaker, but the test doesn't fail.
SAMPLE = 1500  # of the sweep's cases, unless the test is thorough
SHARE_SESSION_LIMIT_REACHED = 133
REJECT = 3
# The neighbour's values that a request takes together, by the name or the entity of their fields.
BORROWED = (("topicName", "ResourceName", "TopicId"), ("groupId", "GroupId"), ("transactionalId",),
            ("producerId", "Records", "MemberId", "SessionId"))


def transactional_batch(producer, epoch, sequence=0):
    data = bytearray(batch(producer, epoch, sequence))
    data[22] |= 0x10
    struct.pack_into(">I", data, 17, wire.crc32c(data[21:]))
    return bytes(data)


def offsets(partitions, metadata):
    return [dict(Name=WIDE, Partitions=[dict(PartitionIndex=i, CommittedMetadata="m" * metadata) for i in range(partitions)])]


def add_partitions(producer, n):
    return {"V3AndBelow" + name: value for name, value in dict(producer, Topics=[dict(Name=WIDE, Partitions=list(range(n)))]).items()}


def share_fetch(tenant, group, member, partitions):
    return dict(GroupId=group, MemberId=member, MaxRecords=1, BatchSize=1, MaxBytes=1,
                Topics=[dict(TopicId=tenant.wide_id, Partitions=[dict(PartitionIndex=i) for i in range(partitions)])])


def until_refused(client, api, version, requests, code=None, at_once=10):
    """Sends requests until one gets an error. That must be `code`, if it is given."""
    for _ in range(5000):
        if codes := errors(call_all(client, api, version, itertools.islice(requests, at_once))) - NOT_YET - {NOT_COORDINATOR}:
            assert code is None or code in codes, f"{api} is refused for another reason: {codes}"
            return
    raise AssertionError(f"{api} is never refused")


def borrow(codec, request, ids, keys, epoch):
    """The request with those of the neighbour's `ids` that `keys` names. epoch(current, highest) chooses its epochs."""
    ids = dict(ids, Records=transactional_batch(ids["producerId"], epoch(ids["ProducerEpoch"], 32767)))
    for place in places(codec, request):
        f = place.field
        if f.is_struct():  # the Records of RestoreMetadata are no batches
            continue
        if key := next((key for key in keys if key in (f.name, f.entity)), None):
            request = changed(request, place.path, [ids[key]] if f.array else ids[key])
        elif "producerId" in keys and f.name.endswith(("ProducerEpoch", "MemberEpoch", "GenerationId", "SessionEpoch")):
            current = ids["ProducerEpoch"] if "Producer" in f.name else 1 if "Session" in f.name else ids["MemberEpoch"]
            request = changed(request, place.path, epoch(current, extremes(f.kind)[-1]))
        elif "producerId" in keys and f.name == "TransactionalId" and "Acks" in request:
            request = changed(request, place.path, "s.any")  # a transactional batch needs one
    return request


def borrowed_cases(sweep, target):
    """Yields the kind of the neighbour's group, and the arguments of borrow(), for each mixture of own and borrowed values."""
    fields = [p.field for p in places(Codec(target.api + "Request", target.version), sweep.valid_request(target))]
    usable = [keys for keys in BORROWED if any(f.name in keys or f.entity in keys for f in fields)]
    epochs = (lambda now, top: now, lambda now, top: now + 1, lambda now, top: top, lambda now, top: 0, lambda now, top: -1)
    fitting = "share" if "Share" in target.api else "consumer" if "Consumer" in target.api else "classic"
    for kind in ("classic", "consumer", "share") if sweep.world.thorough else [fitting]:
        for n in range(1, len(usable) + 1):
            for keys in (sum(chosen, ()) for chosen in itertools.combinations(usable, n)):
                yield from ((kind, keys, epoch) for epoch in (epochs if "producerId" in keys else epochs[:1]))


def borrowed_ids(tenant):
    """Each API gets the neighbour's names, ids and epochs. Java's client hides its fetch session, so this opens one in its name."""
    sweep = Sweep(tenant)
    with Client(tenant.node.bootstrap, "honest") as honest:
        session = honest.call("Fetch", 11, SessionEpoch=0, Topics=[dict(Topic="honest.classic", Partitions=[{}])])["SessionId"]
        assert session
        for target in (t for api in APIS for t in targets(api, tenant.thorough and APIS[api][0]) if t.user == USER):
            codec = Codec(target.api + "Request", target.version)
            for kind, keys, epoch in borrowed_cases(sweep, target):
                with tenant.scene(target.api) as scene:
                    ids = dict(tenant.neighbours_ids(kind), SessionId=session)
                    sweep.exchange(target, sweep.frame(target, scene, lambda request: borrow(codec, request, ids, keys, epoch)))
        assert not honest.call("Fetch", 11, SessionId=session, SessionEpoch=1)["ErrorCode"], "the neighbour has lost its fetch session"
    yield
    sweep.close()


def extreme_values(tenant):
    sweep = Sweep(tenant)
    cases = [(target, change) for api in APIS for target in targets(api) if target.user == USER
             for _, change in sweep.cases(target, [HUGE])]
    for target, change in tenant.rng.sample(cases, len(cases) if tenant.thorough else SAMPLE):
        with tenant.scene(target.api) as scene:
            sweep.exchange(target, sweep.frame(target, scene, change))
    yield
    sweep.close()


def wait_transactions_ended(tenant):
    until("the markers of the tenant's transactions are written", lambda: not any(
        tenant.do("ListTransactions", 0, client, StateFilters=["PrepareCommit", "PrepareAbort"])["TransactionStates"]
        for client in tenant.clients), seconds=60)


def end_transactions(tenant):
    """Aborts the tenant's transactions. None may remain open in the partitions that it shares with the neighbour."""
    def offset(partition, isolation):
        topics = [dict(Name="__consumer_offsets", Partitions=[dict(PartitionIndex=partition, Timestamp=-1)])]
        found = tenant.observe("ListOffsets", 2, ReplicaId=-1, IsolationLevel=isolation, Topics=topics)
        return found["Topics"][0]["Partitions"][0]["Offset"]

    for client in tenant.clients:
        for each in tenant.do("ListTransactions", 0, client, StateFilters=["Ongoing"])["TransactionStates"]:
            found = tenant.do("DescribeTransactions", 0, client, TransactionalIds=[each["TransactionalId"]])
            tenant.do("EndTxn", 3, client, **found["TransactionStates"][0])
    wait_transactions_ended(tenant)
    for partition in range(tenant.coordinator_partitions):
        end = offset(partition, 0)
        until(f"no transaction hangs in __consumer_offsets-{partition}", lambda: offset(partition, 1) >= end, seconds=30)


def late_commits(tenant):
    """Commits offsets after their transaction has ended, in each mixture of the old and the new protocol. A first commit in the
    transaction has succeeded, or was too large."""
    ends = (("EndTxn", 3), ("EndTxn", 5), ("InitProducerId", 4))
    mixtures = list(itertools.product((3, 5), (0, 5000), ends, (3, 5)))
    for producer, (first, metadata, end, second) in zip(tenant.new_producers(len(mixtures)), mixtures):
        values = dict(producer, GroupId=tenant.own_group, TransactionTimeoutMs=HOUR_MS)
        if first < 5:
            tenant.do("AddOffsetsToTxn", 3, **values)
        tenant.admin.call("TxnOffsetCommit", first, **values, Topics=offsets(1, metadata))
        tenant.admin.call(*end, **values)
        wait_transactions_ended(tenant)
        tenant.admin.call("TxnOffsetCommit", second, **values, Topics=offsets(1, 0))
    end_transactions(tenant)
    yield


def markers(tenant):
    """Ends many wide transactions on a topic whose settings allow no batch."""
    producers = tenant.new_producers(100 if tenant.thorough else 20)
    assert not errors(call_all(tenant.admin, "AddPartitionsToTxn", 3, (add_partitions(p, WIDE_PARTITIONS) for p in producers)))
    for key, value in (("max.message.bytes", "0"), ("internal.segment.bytes", "1"), ("min.insync.replicas", "99")):
        tenant.admin.call("IncrementalAlterConfigs", 1, **setting(TOPIC, WIDE, key, value))
    assert not errors(call_all(tenant.admin, "EndTxn", 3, producers))
    yield
    wait_transactions_ended(tenant)
    tenant.do("AlterConfigs", 1, Resources=[dict(ResourceType=TOPIC, ResourceName=WIDE)])


def dead_letters(tenant):
    """Names the neighbour's topic for dead letters, and rejects a record."""
    def fetch(epoch, *acknowledgements):
        topics = [dict(TopicId=tenant.topic_id, Partitions=[dict(AcknowledgementBatches=list(acknowledgements))])]
        found = tenant.admin.call("ShareFetch", 1, GroupId=group, MemberId="own", ShareSessionEpoch=epoch, MaxWaitMs=100, MaxRecords=1,
                                  BatchSize=1, Topics=topics)
        return [records for topic in found["Responses"] for records in topic["Partitions"][0]["AcquiredRecords"]]

    [group] = tenant.coordinated("rejecting", 0)
    for api in ("AlterConfigs", "IncrementalAlterConfigs"):
        tenant.admin.call(api, 1, **setting(GROUP_SETTINGS, group, "errors.deadletterqueue.topic.name", DEAD_LETTERS))
    tenant.set_share_offsets(group, "swept", 1)
    fetch(1, dict(until("the tenant holds a record", lambda: fetch(0))[0], AcknowledgeTypes=[REJECT]))
    yield
    found = tenant.observe("ListOffsets", 2, ReplicaId=-1, Topics=[dict(Name=DEAD_LETTERS, Partitions=[dict(Timestamp=-1)])])
    assert found["Topics"][0]["Partitions"][0]["Offset"] == 0, "the tenant has written to the neighbour's topic"


def unread_responses(tenant):
    """Fetches from many times as many files as the node may open, and reads no response."""
    for first in range(0, WIDE_PARTITIONS, 50):
        tenant.produce(WIDE, range(first, first + 50), wire.batch(wire.record(0, bytes(40000))))
    partitions = [dict(Partition=i, PartitionMaxBytes=1 << 20) for i in range(WIDE_PARTITIONS)]
    with ExitStack() as stack:
        for client in [stack.enter_context(Client(tenant.node.bootstrap, USER)) for _ in range(8 * DESCRIPTORS // WIDE_PARTITIONS)]:
            client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            client.send(messages.frame("Fetch", 11, dict(Topics=[dict(Topic=WIDE, Partitions=partitions)])))
            if not responds(client, HELD_S):
                break
        yield


def connections(tenant):
    def is_served(stack):
        connection = stack.enter_context(wire.Connection(tenant.node.bootstrap, HELD_S))
        values = dict(Mechanism="PLAIN", AuthBytes=f"\0{USER}\0{USER}")
        return not any(errors(call_all(connection, api, 1, [values])) for api in ("SaslHandshake", "SaslAuthenticate", "Metadata"))

    with ExitStack() as stack:
        with suppress(ConnectionError, TimeoutError):
            assert not all(is_served(stack) for _ in range(DESCRIPTORS)), "connections are never refused"
        yield
    until("the tenant can connect again", lambda: tenant.connect() or True, ignore=ConnectionError)


def share_lookups(tenant):
    """Many connections fetch for share groups that don't exist. For each partition, the leader must ask the share coordinator."""
    with ExitStack() as stack:
        clients = [stack.enter_context(Client(tenant.node.bootstrap, USER)) for _ in range(DESCRIPTORS // 5)]
        for length in ID_LENGTHS:
            for client, group in zip(clients, tenant.names(length)):
                with suppress(ConnectionError):
                    client.send(messages.frame("ShareFetch", 1, share_fetch(tenant, group, "own", WIDE_PARTITIONS)))
        yield


def share_sessions(tenant):
    with Client(tenant.node.bootstrap, USER) as client:
        until_refused(client, "ShareFetch", 1, (share_fetch(tenant, tenant.share, member, 0) for member in tenant.names()),
                      SHARE_SESSION_LIMIT_REACHED)
        yield


def share_state(tenant):
    """Fills the memory for share groups at their coordinator and at the leader. Then deletes them, to make room for other groups."""
    topics = [dict(TopicName=WIDE, Partitions=[dict(PartitionIndex=i) for i in range(WIDE_PARTITIONS)])]
    names, used = itertools.tee(tenant.names(ID_LENGTHS[-1]))
    until_refused(tenant.admin, "AlterShareGroupOffsets", 0, (dict(GroupId=name, Topics=topics) for name in names),
                  COORDINATOR_NOT_AVAILABLE, at_once=1)  # a refusal may take seconds
    used = list(itertools.takewhile(next(names).__ne__, used))
    with Client(tenant.node.bootstrap, USER) as client:
        fetches = (share_fetch(tenant, group, member, WIDE_PARTITIONS) for member in tenant.names() for group in used)
        until("share sessions are refused", lambda: SHARE_SESSION_LIMIT_REACHED in errors(client.call("ShareFetch", 1, **next(fetches))),
              longest_pause=0)
        yield
    responses = [tenant.admin.call("DeleteGroups", 1, GroupsNames=[group]) for group in used]
    assert COORDINATOR_NOT_AVAILABLE not in errors(responses), "a deletion is refused"


# The next three attacks make small things, fill the memory with large ones, and then let the small ones grow in ever smaller steps.

def groups(tenant):
    def commits(names, *size):
        return (dict(GroupId=name, Topics=offsets(*size)) for name in names)

    for client in tenant.clients:
        small = list(itertools.islice(tenant.names(), 300 * len(tenant.nodes)))
        call_all(client, "OffsetCommit", 8, commits(small, 1, 0))
        for length in ID_LENGTHS:
            until_refused(client, "OffsetCommit", 8, commits(tenant.names(length), 1, 0))
        names = itertools.chain(small, tenant.names())
        for size in ((50, 4000), (5, 4000), (1, 2000), (1, 200)):
            until_refused(client, "OffsetCommit", 8, commits(names, *size), COORDINATOR_NOT_AVAILABLE)
    yield


def transactional_ids(tenant):
    small = iter(())
    with suppress(Refused):
        small = iter(tenant.new_producers(500))
    for client, length in itertools.product(tenant.clients, (*ID_LENGTHS, 0)):
        requests = (dict(TransactionalId=name, TransactionTimeoutMs=HOUR_MS) for name in tenant.names(length))
        until_refused(client, "InitProducerId", 4, requests, None if length else COORDINATOR_NOT_AVAILABLE)
    for partitions in (WIDE_PARTITIONS, 30, 3, 1):
        any(errors(tenant.admin.call("AddPartitionsToTxn", 3, **add_partitions(producer, partitions))) for producer in small)
    yield


def metadata(tenant):
    """A topic with the longest name grows as far as it may, and the tenant writes to its last partition."""
    def topics(names, partitions=1):
        return dict(Topics=[dict(Name=name, NumPartitions=partitions, ReplicationFactor=1) for name in names], timeoutMs=HOUR_MS)

    small, large, count = list(itertools.islice(tenant.names(), 1000)), next(tenant.names(249)), 1
    tenant.admin.call("CreateTopics", 4, **topics([large, *small]))
    for step in (10000, 1000, 100, 10):
        while not errors(tenant.admin.call("CreatePartitions", 1, TimeoutMs=HOUR_MS,
                                           Topics=[dict(Name=large, Count=count + step, Assignments=None)])):
            count += step
    for partitions in (5000, 100, 1):
        until_refused(tenant.admin, "CreateTopics", 4, (topics([name], partitions) for name in tenant.names()), POLICY_VIOLATION)
    for client in tenant.clients:
        client.call("Produce", 7, Acks=1, TopicData=[dict(Name=large, PartitionData=[dict(Index=count - 1, Records=batch())])])
    small = iter(small)
    for replicas in (8000, 800, 80, 1):
        requests = (setting(TOPIC, name, "leader.replication.throttled.replicas", ",".join(["0:1"] * replicas)) for name in small)
        any(errors(tenant.admin.call("IncrementalAlterConfigs", 1, **request)) for request in requests)
    requests = (setting(GROUP_SETTINGS, name, "share.auto.offset.reset", "latest") for name in tenant.names(ID_LENGTHS[-1]))
    until_refused(tenant.admin, "IncrementalAlterConfigs", 1, requests, POLICY_VIOLATION)
    yield


def log_lines(tenant):
    """Asks for changes faster than the log's reader takes their lines, until the tenant is refused or slowed, and goes on."""
    def flood(client):
        with suppress(OSError):
            while not stop.is_set():
                client.send(request)
                if not responds(client, HELD_S):
                    hindered.set()
                response = messages.response("DeleteGroups", 1, client.response())
                if response["ThrottleTimeMs"] or errors(response) - usual:
                    hindered.set()

    names = list(itertools.islice(tenant.names(200), 2000))
    request, stop, hindered = messages.frame("DeleteGroups", 1, dict(GroupsNames=names)), threading.Event(), threading.Event()
    usual = errors(tenant.admin.call("DeleteGroups", 1, GroupsNames=names[:50]))
    with ThreadPoolExecutor(4) as threads, ExitStack() as stack:
        (slow := tenant.node.dir / "slow").touch()
        stack.callback(slow.unlink)
        floods = [threads.submit(flood, client) for client in [Client(tenant.node.bootstrap, USER) for _ in range(4)]]
        stack.callback(stop.set)
        until("the tenant is refused or slowed", hindered.is_set)
        yield
    for each in floods:
        each.result()


# The next attacks use the schema registry's port and the SQL server, as `tenant.web`.

def sql_statements_until_refused(tenant, statements, reason):
    refusal = next(filter(None, map(tenant.web.refusal, itertools.islice(statements, 500))), "never refused")
    assert reason in refusal, refusal


def new_streams(tenant, properties):
    for name in tenant.names():
        yield f"CREATE STREAM `{name}` {properties.replace('WITH (', f'WITH (KAFKA_TOPIC={name!r}, ')};"


def schemas(tenant):
    """Fills the memory for schemas in ever smaller steps: first through the SQL server, and then directly."""
    web, sizes = tenant.web, (900_000, 200_000, 40_000, 8000, 1000)
    ids = [json.loads(web.get(web.registry, f"/subjects/{name}/versions", avro("x" * size)))["id"] for size, name in zip(sizes, tenant.names())]
    for number in ids if tenant.thorough else ids[:2]:
        sql_statements_until_refused(tenant, new_streams(tenant, f"WITH (VALUE_FORMAT='AVRO', VALUE_SCHEMA_ID={number}, PARTITIONS=1)"), "memory")
    for size in (*sizes, 0):
        responses = (web.call(web.registry, f"/subjects/{name}/versions", avro(name.ljust(size))) for name in tenant.names())
        assert "42205" in next(text for status, text in responses if status != 200)
    yield


def sql_topics(tenant):
    """Has the SQL server create partitions until the metadata is full."""
    for partitions in (10000, 1000, 100, 10):
        sql_statements_until_refused(tenant, new_streams(tenant, f"(n INT) WITH (VALUE_FORMAT='JSON', PARTITIONS={partitions})"), "memory")
    yield


def sql_queries(tenant):
    """Stores as many persistent queries as it may. They are paused, because 100 running ones are too much for a small machine."""
    [source] = itertools.islice(tenant.names(), 1)
    assert not tenant.web.refusal(f"CREATE STREAM `{source}` (n INT) WITH (KAFKA_TOPIC='{source}', VALUE_FORMAT='JSON', PARTITIONS=1);")
    copies = new_streams(tenant, f"WITH (VALUE_FORMAT='JSON') AS SELECT * FROM `{source}`")
    sql_statements_until_refused(tenant, (f"{copy} PAUSE ALL;" for copy in copies), "inputs in all")
    yield
    assert not tenant.web.refusal("TERMINATE ALL;")


def slow_requests(tenant):
    """Takes more turns than it gets on both ports, with bodies that it never sends and results that it never reads."""
    web, rows = tenant.web, "SELECT EXPLODE(GENERATE_SERIES(1, 10000)), LPAD('x', 10000, 'x')"
    queries = [rows, f"{rows} FROM RECORDS('swept')", *["SELECT ROWTIME FROM RECORDS('swept') EMIT CHANGES"] * tenant.thorough]
    with ExitStack() as stack:
        connections = [stack.enter_context(closing(web.send_query(sql))) for _ in range(40 if tenant.thorough else 10) for sql in queries]
        until("16 responses have begun", lambda: sum(responds(connection, 0) for connection in connections) >= 16)
        for port, path in [(web.registry, "/subjects/s.slow/versions"), (web.sql, "/ksql"), (web.sql, "/inserts-stream")] * 20:
            stack.enter_context(closing(web.send(port, path, **{"Content-Length": "1000"})))
        yield


WEB_ATTACKS = (slow_requests, schemas)
LONG_WEB_ATTACKS = (slow_requests, sql_queries, schemas, sql_topics)
STORED = (groups, transactional_ids, metadata)  # what they have filled stays full
ATTACKS = (borrowed_ids, late_commits, dead_letters, unread_responses, connections, markers, share_lookups, share_sessions, share_state,
           extreme_values, *STORED, log_lines)
