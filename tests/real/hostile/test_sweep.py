"""No request crashes a node, takes much of its memory, or blocks one of its loops, and each refusal says why. sweep.py makes the requests."""
import base64
import re
from collections import namedtuple

import pytest

from harness import wire
from harness.node import WEIR, Node
from harness.process import run
from harness.wait import until
from real import messages
from real.hostile import refusals
from real.hostile.sweep import APIS, HUGE, Sweep, Target, targets
from real.sweep_world import TOPIC, World, acl, batch, is_refused, new_cluster

CALLBACK_MS = 20  # processor time
# With the largest cases, these APIs exceed CALLBACK_MS or come close. They must stay below SLOW_CALLBACK_MS, which catches work that grows
# faster than the request size. Never add to this list.
SLOW_APIS = {
    # They check rights and write a line of the audit log for each element.
    "Metadata", "DeleteTopics", "DeleteGroups", "AlterConfigs", "IncrementalAlterConfigs",
    # They copy, hash or free many megabytes in one step.
    "OffsetCommit", "TxnOffsetCommit", "OffsetFetch", "DescribeGroups", "ConsumerGroupDescribe", "ConsumerGroupHeartbeat",
    "DescribeProducers"}
SLOW_CALLBACK_MS = 100
REQUEST_BYTES = 140 << 20  # allowed growth of resident memory per request: the 128 MiB limit, plus the step that exceeds it
# The kernel charges a thread for interrupts, and a virtual machine for the first use of a page. That only ever adds time, so the processor
# time of a case is the least of up to this many measurements. Too much memory or a crash fails the first time.
MEASUREMENTS = 5
# The node's own measurement, by CLOCK_THREAD_CPUTIME_ID. The pool exists for long work and serves no connection, so it doesn't count.
SLOW_CALLBACK = re.compile(r"loop (?!pool)(\S+): one callback took \d+ us \((0x[0-9a-f]+)\) and computed for (\d+) us")

Callback = namedtuple("Callback", "ms loop address")


def start_sweep(directory):
    node = new_cluster(directory, 1).nodes[0]
    node.prefix = ["prlimit", f"--data={2 << 30}"]  # a defect ends the node, not the machine
    world = World([node.start()])
    world.log_slow_callbacks()
    yield Sweep(world)
    world.do("Metadata", 1, Topics=[dict(Name="swept")])
    node.stop()


@pytest.fixture(scope="module")
def shared_sweep(tmp_path_factory):
    """One node for all APIs, because it takes longer to fill a node than to sweep most APIs."""
    yield from start_sweep(tmp_path_factory.mktemp("sweep"))


@pytest.fixture
def sweep(tmp_path):
    yield from start_sweep(tmp_path)


def wait_idle(sweep):
    until("the node is idle", sweep.node_is_idle, longest_pause=0.0005)  # there are many thousands of cases


def measure(sweep, target, change):
    """Sends a case. Returns the callback that took the most processor time, and by how much the node's memory rose."""
    node = sweep.node
    with sweep.world.scene(target.api) as scene, node.output_path.open(errors="replace") as output:
        frame = sweep.frame(target, scene, change)
        wait_idle(sweep)
        output.seek(0, 2)
        before = node.reset_peak_memory()
        sweep.exchange(target, frame)
        wait_idle(sweep)
        assert node.alive(), "the node has ended"
        callbacks = [Callback(int(us) / 1000, loop, address) for loop, address, us in SLOW_CALLBACK.findall(output.read())]
        return max(callbacks, default=Callback(0, "", "")), node.memory("VmHWM") - before


def check_api(sweep, api, versions, sizes):
    assert sweep.node.alive(), "an earlier test has ended the node"
    cases, findings, slowest = {}, [], {}
    for target in map(sweep.with_rights, targets(api, versions)):
        if target.user != "nobody" and not is_refused(api, target.version, target.listener):
            assert sweep.errors_of_valid_request(target) == set(), f"{target}: sweep_world.py must make a request that succeeds"
        for name, change in sweep.cases(target, sizes):
            cases[f"version {target.version} of {target.user} at the {target.listener}, {name}"] = target, change

    for _ in range(MEASUREMENTS):
        for name, (target, change) in list(cases.items()):
            try:
                callback, memory = measure(sweep, target, change)
            except (AssertionError, OSError) as e:
                raise AssertionError(f"{name}: {e}") from e
            if memory > REQUEST_BYTES:
                findings.append(f"{name}: took {memory >> 20} MB")
            slowest[name] = min(callback, slowest.get(name, callback))
            if callback.ms <= (SLOW_CALLBACK_MS if api in SLOW_APIS else CALLBACK_MS):
                del cases[name]

    for name in cases:
        function = run("addr2line", "-f", "-e", WEIR, slowest[name].address).stdout.split()[0]
        findings.append(f"{name}: {function} computed for {slowest[name].ms:.0f} ms on the loop {slowest[name].loop}")
    print(f"{len(slowest)} cases, at most {max(slowest.values()).ms:.0f} ms in a callback")
    assert not findings, "\n".join(findings)


@pytest.mark.quiet
@pytest.mark.no_sanitizer
@pytest.mark.xdist_group("sweep")
@pytest.mark.parametrize("api", APIS)
def test_extreme_requests_are_cheap(shared_sweep, api):
    """A request takes bounded time and memory when each of its fields in turn is null, empty, huge, repeated, extreme or long, in the API's
    first and last version."""
    check_api(shared_sweep, api, None, [HUGE])


@pytest.mark.no_sanitizer
@pytest.mark.xdist_group("sweep")
@pytest.mark.parametrize("api", [api for api in APIS if refusals.has_message_field(api)])
def test_each_refusal_gives_its_reason(shared_sweep, api):
    """Whichever field of a request is wrong, and whether or not its user has rights, a vague error has a message if the response has a
    field for one. No message only repeats its code, because applications match the text that their client has for that code."""
    findings = {}
    for target in map(shared_sweep.with_rights, targets(api)):
        for name, change in shared_sweep.cases(target, [3]):
            with shared_sweep.world.scene(api) as scene:
                response = shared_sweep.exchange(target, shared_sweep.frame(target, scene, change))
            for fault in refusals.faults(messages.response(api, target.version, response) if response else {}):
                findings.setdefault(fault, f"{target}, {name}")
    assert not findings, "\n".join(f"{case}: {fault}" for fault, case in findings.items())


@pytest.mark.no_sanitizer
@pytest.mark.xdist_group("sweep")
def test_a_denial_names_the_right_and_nothing_hidden(shared_sweep):
    """A denial names the user, the operation and the resource of its own element. It reads the same whether or not the topic exists, and
    doesn't give the name of a topic that the request names by its id."""
    world = shared_sweep.world
    topic_id = base64.urlsafe_b64encode(world.topic_id).decode().rstrip("=")

    def denials(api, version, **fields):
        return [message.partition(";")[0].partition(" authorization failed. ")[2] for _, message in refusals.errors(client.call(api, version, **fields))]

    def lacks(right, *resources):
        return [f"User:nobody lacks the right {right} on the {resource}" for resource in resources]

    with messages.Client(shared_sweep.node.bootstrap, "nobody") as client:
        partitions = [dict(Records=batch())]
        by_name = [dict(Name=name, PartitionData=partitions) for name in ("swept", "absent")]
        assert denials("Produce", 9, Acks=1, TopicData=by_name) == lacks("WRITE", "topic swept", "topic absent")
        assert denials("Produce", 13, Acks=1, TopicData=[dict(TopicId=world.topic_id, PartitionData=partitions)]) == \
            lacks("WRITE", f"topic {topic_id}")
        assert denials("DeleteTopics", 6, Topics=[dict(Name=None, TopicId=world.topic_id)]) == lacks("DELETE", f"topic {topic_id}")
        assert denials("ConsumerGroupHeartbeat", 0, GroupId="billing") == lacks("READ", "group billing")
        assert denials("FindCoordinator", 4, KeyType=1, CoordinatorKeys=["a", "b"]) == \
            lacks("DESCRIBE", "transactional id a", "transactional id b")
        assert denials("ListPartitionReassignments", 0) == lacks("DESCRIBE", "cluster")


@pytest.mark.no_sanitizer
@pytest.mark.xdist_group("sweep")
def test_messages_do_not_multiply_a_long_name(shared_sweep):
    """A request that is refused for each of 49,000 partitions gets its response. Only the first thousand errors have a message, which
    repeats the topic's name."""
    with messages.Client(shared_sweep.node.bootstrap, "nobody") as client:
        response = client.call("DescribeProducers", 0, Topics=[dict(Name="x" * 249, PartitionIndexes=list(range(49000)))])
    texts = [message for _, message in refusals.errors(response)]
    assert len(texts) == 49000 and all("x" * 249 in text for text in texts[:1000]) and not any(texts[1000:])


def test_messages_leave_room_for_the_response(tmp_path):
    """A response that fits into its request's memory only without all of its messages is sent. Its last errors have only their code."""
    node = Node(tmp_path, [f"queued.max.request.bytes={6 << 20}", f"socket.request.max.bytes={1 << 20}"]).start()
    with wire.Connection(node.bootstrap) as connection:
        data = connection.exchange(messages.frame("FindCoordinator", 4, dict(KeyType=9, CoordinatorKeys=[""] * 49000)))
    texts = [message for _, message in refusals.errors(messages.response("FindCoordinator", 4, data))]
    assert len(texts) == 49000 and all(texts[:2000]) and not texts[-1]
    node.stop()


@pytest.mark.soak
@pytest.mark.quiet
@pytest.mark.no_sanitizer
@pytest.mark.parametrize("api, version", [(api, version) for api, (versions, _, _) in APIS.items() for version in versions])
def test_extreme_requests_of_all_versions_and_sizes_are_cheap(sweep, api, version):
    check_api(sweep, api, [version], [1000, HUGE, 1000000])


@pytest.mark.no_sanitizer
def test_the_sweep_measures_the_cost_of_a_request(sweep):
    """The harness that sends extreme requests really measures what a request costs the node. If it misread the node's log lines or checked
    too early, any node would pass."""
    target = Target("Metadata", 1, "broker", "nobody")
    costs = [measure(sweep, target, change) for _, change in sweep.cases(target, [HUGE])]
    assert max(callback.ms for callback, _ in costs) > 0 and max(memory for _, memory in costs) > 0


@pytest.mark.no_sanitizer
def test_a_long_request_is_not_overtaken(sweep):
    """A long request that a disk thread handles piece by piece finishes before the next request on the same connection."""
    with messages.Client(sweep.node.bootstrap, "owner") as client:
        for count in (HUGE, 1):
            topic = dict(Name="spare", PartitionData=[dict(Records=batch())] * count)
            client.send(messages.frame("Produce", 7, dict(Acks=1, TopicData=[topic])))
        responses = [messages.response("Produce", 7, client.response()) for _ in range(2)]
    offsets = [p["BaseOffset"] for response in responses for p in response["Responses"][0]["PartitionResponses"]]
    assert offsets == list(range(HUGE + 1))


@pytest.mark.no_sanitizer
def test_a_request_in_steps_is_audited_whole_and_not_overtaken(sweep):
    """A long list of ACLs goes into the audit log in steps. All of it arrives there, and the connection's next request waits."""
    creations = [acl(TOPIC, f"stepped-{i}", "stepped") for i in range(3000)]
    last = dict(ResourceTypeFilter=TOPIC, ResourceNameFilter="stepped-2999", PatternTypeFilter=1, PrincipalFilter=None, HostFilter=None,
                Operation=1, PermissionType=1)
    with messages.Client(sweep.node.bootstrap, "owner") as client:
        client.send(messages.frame("CreateAcls", 1, dict(Creations=creations)) + messages.frame("DeleteAcls", 1, dict(Filters=[last])))
        assert messages.errors(messages.response("CreateAcls", 1, client.response())) == set()
        assert len(messages.response("DeleteAcls", 1, client.response())["FilterResults"][0]["MatchingAcls"]) == 1
    until("the audit log has each ACL", lambda: sweep.node.output_path.read_text().count("resourceName=stepped-") == len(creations))
