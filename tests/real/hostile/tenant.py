"""A hostile user who has rights only on its own names, for test_neighbour.py. tenant_attacks.py has what it does."""
import functools
import itertools
import select
import uuid
from contextlib import ExitStack, contextmanager, suppress

from harness.wait import until
from real import messages
from real.messages import Client, errors
from real.sweep_world import HOUR_MS, TOPIC, World, batch

USER, PREFIX = "owner", "s"  # the sweep's user, and what the names of the sweep's topics begin with
WIDE, WIDE_PARTITIONS = "s.wide", 300
GROUP_SETTINGS = 32  # a type of resource
COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR, POLICY_VIOLATION = 15, 16, 44
NOT_YET = {3, 5, 6, 14, 51, 100}  # a topic is still unknown, a leader or coordinator isn't ready, or a transaction is still ending


class Refused(Exception):
    pass


def call_all(client, api, version, requests):
    """Sends several requests at a time. Returns their responses."""
    requests, responses = iter(requests), []
    while frames := [messages.frame(api, version, values) for values in itertools.islice(requests, 20)]:
        client.send(b"".join(frames))
        responses += [messages.response(api, version, client.response()) for _ in frames]
    return responses


def responds(client, seconds):
    poll = select.poll()
    poll.register(client.sock, select.POLLIN)
    return bool(poll.poll(seconds * 1000))


def ask(clients, api, version, **values):
    """The response of the broker that leads or coordinates what the request names."""
    def attempt():
        return next((r for client in clients if not errors(r := client.call(api, version, **values))), None)
    return until(f"{api} succeeds", attempt, state=lambda: [errors(client.call(api, version, **values)) for client in clients])


def setting(kind, name, key, value):
    return dict(Resources=[dict(ResourceType=kind, ResourceName=name, Configs=[dict(Name=key, Value=value)])])


def offsets_partition(group, partitions):
    code = functools.reduce(lambda code, letter: (31 * code + ord(letter)) % 2**32, group, 0)
    return min(code, 2**32 - code) % partitions


class Tenant(World):
    """The sweep's world, made by the tenant itself, on the node that coordinates the neighbour's classic group. `admin` is the tenant's
    connection to that node. `observers` are a super user's to all nodes, and change nothing."""

    def __init__(self, nodes, coordinator_partitions, rng, thorough):
        self.nodes, self.coordinator_partitions, self.rng, self.thorough = nodes, coordinator_partitions, rng, thorough
        self.new_groups, self.new_transactions, self.numbers = [], [], itertools.count()
        self.connect()
        self.topic_id, self.spare_id = self.create_topic("swept", 2), self.create_topic("spare", 2)
        self.wide_id = self.create_topic(WIDE, WIDE_PARTITIONS)
        self.wait_for_topic(WIDE, USER)
        self.produce("swept", [0, 1], batch())
        self.classic, self.consumer, self.share, self.idle_share, self.streams = self.coordinated("group", 0, 5)
        self.own_group = next(name for name in self.names() if offsets_partition(name, coordinator_partitions) ==
                              offsets_partition("honest.classic", coordinator_partitions))
        self.commit(self.classic, 2)
        self.transaction = self.coordinated("transaction", 1)[0]
        self.ghost, self.epoch = dict(LogDirs=[uuid.uuid4().bytes]), 1

    def connect(self):
        self.observers = [Client(node.bootstrap, "admin") for node in self.nodes]
        self.clients = [Client(node.bootstrap, USER) for node in self.nodes]
        coordinator = self.observe("FindCoordinator", 3, Key="honest.classic")["NodeId"]
        self.node, self.admin = next(pair for pair in zip(self.nodes, self.clients) if pair[0].id == coordinator)

    def observe(self, api, version, **values):
        return ask(self.observers, api, version, **values)

    def do(self, api, version, client=None, **values):
        def attempt():
            response = (client or self.admin).call(api, version, **values)
            if errors(response) - NOT_YET:
                raise Refused(f"{api}: errors {errors(response)}")
            return not errors(response) and response
        return until(f"{api} succeeds", attempt)

    def names(self, length=0):
        return (f"{PREFIX}.{n}".ljust(length, "x") for n in self.numbers)

    def coordinated(self, prefix, *rest):
        return super().coordinated(f"{PREFIX}.{prefix}", *rest)

    def new_producers(self, n):
        """Returns the fields that name a producer, for n new transactional ids on this node."""
        names = self.coordinated(next(self.numbers), 1, n)
        found = (self.do("InitProducerId", 4, TransactionalId=name, TransactionTimeoutMs=HOUR_MS) for name in names)
        return [dict(TransactionalId=name, ProducerId=r["ProducerId"], ProducerEpoch=r["ProducerEpoch"]) for name, r in zip(names, found)]

    def neighbours_ids(self, kind):
        """The current ids and epochs of the neighbour's application with this kind of group."""
        name, transaction = f"honest.{kind}", "honest.consumer" if kind == "consumer" else "honest.classic"
        producer = self.observe("DescribeTransactions", 0, TransactionalIds=[transaction])["TransactionStates"][0]
        api = dict(classic="DescribeGroups", consumer="ConsumerGroupDescribe", share="ShareGroupDescribe")[kind]
        [member] = self.observe(api, 1, Groups=[name], GroupIds=[name])["Groups"][0]["Members"]
        topic = self.observe("Metadata", 12, Topics=[dict(Name=name)])["Topics"][0]
        return dict(topicName=name, ResourceName=name, TopicId=topic["TopicId"], groupId=name, GroupId=name, transactionalId=transaction,
                    producerId=producer["ProducerId"], ProducerEpoch=producer["ProducerEpoch"], MemberId=member["MemberId"],
                    MemberEpoch=member.get("MemberEpoch", 1))  # the classic group stays in its first generation

    def values(self, api, listener):
        return {**super().values(api, listener), **({"Topics.Name": "s.created"} if api == "CreateTopics" else {})}

    def list_topics(self):
        return {r["ResourceName"] for r in self.observe("ListConfigResources", 1, ResourceTypes=[TOPIC])["ConfigResources"]}

    @contextmanager
    def topics_scene(self):
        if "spare" not in self.list_topics():
            self.spare_id = self.create_topic("spare", 2)
        yield dict(topicName="spare", TopicId=self.spare_id)
        if "s.created" in self.list_topics():
            self.admin.call("DeleteTopics", 3, TopicNames=["s.created"], TimeoutMs=HOUR_MS)

    @contextmanager
    def share_session_scene(self):
        self.set_share_offsets(self.idle_share, "swept", 1)
        member = dict(GroupId=self.idle_share, MemberId="own", MaxRecords=500, BatchSize=500)
        self.admin.call("ShareFetch", 1, **member, MaxWaitMs=20, Topics=[dict(TopicId=self.topic_id, Partitions=[{}])])
        yield dict(member, ShareSessionEpoch=1, AcknowledgeTypes=1, **{"ForgottenTopicsData.Partitions": 1})
        self.admin.call("ShareFetch", 1, **member, ShareSessionEpoch=-1)

    ghost_scene = controller_scene = acls_scene = share_state_scene = World.plain_scene

    @contextmanager
    def scene(self, api):
        """If the tenant lacks the rights or the room for a scene, the request is sent without it."""
        with ExitStack() as stack:
            values = {}
            with suppress(Refused):
                values = stack.enter_context(super().scene(api))
            yield values
