"""Share consumers in Java, Go and Python (librdkafka). A consumer takes BOOTSTRAP GROUP TOPIC, accepts every record, and prints:

    read PARTITION OFFSET VALUE
    accepted PARTITION OFFSET     when the broker has confirmed it
"""
from collections import Counter

import pytest

from clients import toolchain
from clients.program import ClientProgram
from clients.workload import ROUNDS, Numbers, kill_each_broker
from harness import clients
from harness.cluster import Cluster
from harness.wait import until

TOPIC, PARTITIONS = "numbers", 3
SETTINGS = ["group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500", "group.share.min.session.timeout.ms=6000",
            "group.share.session.timeout.ms=6000", "group.share.delivery.count.limit=10", "offsets.topic.num.partitions=3",
            "share.coordinator.state.topic.num.partitions=3"]


class Group:
    """Two consumers of one library. It remembers what the killed ones have printed."""

    def __init__(self, cluster, name, command):
        cluster.weir("configs", "--alter", "--entity-type", "groups", "--entity-name", name, "--add-config",
                     "share.auto.offset.reset=earliest,share.isolation.level=read_committed")
        self.name, self.dir, self.command = name, cluster.dir / name, [*command, cluster.bootstrap, name, TOPIC]
        self.consumers = []
        self.add_consumer()
        self.add_consumer()

    def add_consumer(self):
        self.consumers.append(ClientProgram(self.dir / str(len(self.consumers)), self.command).start())

    def kill_oldest(self):
        next(consumer for consumer in self.consumers if consumer.alive()).kill()

    def read(self):
        return {int(value) for consumer in self.consumers for *_, value in consumer.events("read")}

    def accepted(self):
        return Counter((partition, offset) for consumer in self.consumers for _, partition, offset in consumer.events("accepted"))


def write_transactions(cluster, numbers):
    """Gives the logs markers and aborted records between their first numbers."""
    producer = clients.producer(cluster, {"transactional.id": "numbers"})
    producer.init_transactions()
    for commits in (True, True, False, True):
        producer.begin_transaction()
        for partition in range(PARTITIONS):
            producer.produce(TOPIC, str(numbers.count if commits else -1), partition=partition)
            numbers.count += commits
        producer.flush()
        (producer.commit_transaction if commits else producer.abort_transaction)()


@pytest.mark.java
@pytest.mark.parametrize("rounds", ROUNDS)
def test_each_record_is_delivered_until_it_is_accepted(tmp_path, rounds):
    """Each broker is killed, and with it leaders, group coordinators and share coordinators; then the consumers, and then all brokers at
    once. Each group gets every committed record. No record is accepted twice, and a new consumer gets none that was accepted
    before it started."""
    commands = {"java": toolchain.java("Share"), "franz-go": [*toolchain.go("franz"), "share"],
                "librdkafka": toolchain.pypi_python("share_confluent.py")}
    cluster = Cluster(tmp_path, settings=SETTINGS).start()
    clients.create_topic(cluster, TOPIC, PARTITIONS, replicas=3)
    numbers = Numbers(cluster, TOPIC, batch=1000)
    write_transactions(cluster, numbers)
    groups = [Group(cluster, name, command) for name, command in commands.items()]

    def wait_delivered():
        for group in groups:
            until(f"{group.name} has read {numbers.count} numbers", lambda: group.read() == set(range(numbers.count)),
                  state=lambda: f"it has read {len(group.read())}")

    numbers.write()
    wait_delivered()
    kill_each_broker(cluster, numbers.write, wait_delivered, rounds)
    for group in groups:
        numbers.write()
        group.kill_oldest()
    wait_delivered()

    for group in groups:
        numbers.write()
        group.kill_oldest()
    cluster.kill()
    cluster.start()
    accepted_before = [group.accepted() for group in groups]
    for group in groups:
        group.add_consumer()
    numbers.write()  # an old record would be delivered before these
    wait_delivered()

    for group, accepted in zip(groups, accepted_before):
        group.kill_oldest()
        assert accepted, group.name
        assert not accepted.keys() & {(partition, offset) for _, partition, offset, _ in group.consumers[-1].events("read")}, group.name
        assert set(group.accepted().values()) == {1}, group.name
    cluster.stop()
