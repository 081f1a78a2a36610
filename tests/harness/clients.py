"""Debian's librdkafka as a client. `brokers` is a node, a cluster, or anything else that has `bootstrap`.
If it also has `client_login`, every client gets these settings."""
import struct

from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from harness import wire
from harness.wait import LIMIT, until

# librdkafka waits up to 10 s before it connects again to a node that was down.
FAST_RECONNECT = {"reconnect.backoff.ms": 20, "reconnect.backoff.max.ms": 200}


def settings_for(brokers, more=None):
    return {"bootstrap.servers": brokers.bootstrap, "log_level": 0, "error_cb": lambda error: None, **FAST_RECONNECT,
            **getattr(brokers, "client_login", {}), **(more or {})}


def admin(brokers, settings=None):
    return AdminClient(settings_for(brokers, settings))


def producer(brokers, settings=None):
    return Producer(settings_for(brokers, {"retry.backoff.ms": 20, **(settings or {})}))


def consumer(brokers, settings=None):
    """A consumer that commits nothing, checks CRCs, and reports the end of a partition."""
    return Consumer(settings_for(brokers, {"group.id": "test", "enable.auto.commit": False, "auto.offset.reset": "error",
                                           "check.crcs": True, "enable.partition.eof": True, "fetch.wait.max.ms": 50, **(settings or {})}))


def topics(brokers):
    """Name -> librdkafka's metadata of the topic, from one of the brokers."""
    return admin(brokers).list_topics(timeout=LIMIT).topics


def broker_ids(brokers):
    """The ids of the brokers that aren't fenced, from one of the brokers. A client that asks for topics would get a few more."""
    with wire.Connection(brokers.bootstrap.split(",")[0]) as connection:
        response = connection.exchange(wire.request(wire.METADATA, 1, struct.pack(">i", 0)))
    ids, at = set(), 8
    for _ in range(struct.unpack_from(">i", response, 4)[0]):
        broker_id, host_length = struct.unpack_from(">ih", response, at)
        ids.add(broker_id)
        at += 10 + host_length
        at += 2 + max(struct.unpack_from(">h", response, at)[0], 0)  # the rack
    return ids


def partitions(brokers, topic):
    """Index -> librdkafka's metadata of the partition: leader, replicas, isrs. Empty if the broker doesn't know the topic."""
    found = admin(brokers, {"allow.auto.create.topics": False}).list_topics(topic, timeout=LIMIT).topics[topic]
    return found.partitions


def knows_topic(address, topic):
    """Asks this very broker. A client would choose one itself."""
    with wire.Connection(address) as connection:
        response = connection.exchange(wire.request(wire.METADATA, 4, struct.pack(">i", 1) + wire.text(topic) + b"\0"))
    return not response.endswith(wire.text(topic) + bytes(5))  # not internal, and no partitions


def create_topic(brokers, topic, partitions=1, replicas=1, config=None, assignment=None):
    """Creates a topic, and waits until all its replicas are in sync, and their brokers know it.
    assignment: the ids of the brokers, for each partition."""
    client = admin(brokers)
    placement = {"replica_assignment": assignment} if assignment else {"replication_factor": replicas}
    new = NewTopic(topic, len(assignment) if assignment else partitions, config=config or {}, **placement)
    client.create_topics([new], operation_timeout=LIMIT, request_timeout=LIMIT)[topic].result()
    wait_in_sync(brokers, topic)
    if not hasattr(brokers, "client_login"):  # knows_topic() can't log in
        wait_known(brokers, topic)


def wait_known(brokers, topic):
    """Each broker learns of a new topic by itself. This waits for those that have a replica of it, and run."""
    def replica_addresses():
        found = admin(brokers, {"allow.auto.create.topics": False}).list_topics(topic, timeout=LIMIT)
        ids = {broker_id for partition in found.topics[topic].partitions.values() for broker_id in partition.replicas}
        return {f"{broker.host}:{broker.port}" for broker in found.brokers.values() if broker.id in ids}

    if len(running := set(brokers.bootstrap.split(","))) > 1:
        for address in running & until(f"{topic} has replicas", replica_addresses, ignore=KafkaException):
            until(f"{address} knows {topic}", lambda: knows_topic(address, topic))


def wait_in_sync(brokers, topic):
    """Waits until each partition of the topic has a leader, and all its replicas in the ISR."""
    def in_sync():
        found = partitions(brokers, topic).values()
        return found and all(p.leader >= 0 and len(p.isrs) == len(p.replicas) for p in found)
    until(f"all replicas of {topic} are in sync", in_sync, ignore=KafkaException,
          state=lambda: [(p.id, p.leader, p.replicas, p.isrs) for p in partitions(brokers, topic).values()])


def leader_of(cluster, topic, partition):
    """The member that leads the partition."""
    def leader():
        leader_id = partitions(cluster, topic)[partition].leader
        return leader_id >= 0 and cluster.node(leader_id)
    return until(f"{topic}-{partition} has a leader", leader, ignore=(KafkaException, KeyError))
