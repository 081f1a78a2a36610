"""Clients with default settings write and read while three nodes are restarted one after another."""
import json

import pytest

from clients import steady
from clients.program import ClientProgram
from clients.workload import ROUNDS, TopicReader, wait_all_in_sync
from harness import clients
from harness.node import weir
from harness.wait import until

PARTITIONS = 3
CLIENTS = {name: steady.PROGRAMS[name] for name in ("librdkafka", "java", "franz-go", "sarama")}
# The clients whose default settings guarantee idempotence. With librdkafka, a retry may duplicate a record. sarama has acks=1, so a leader
# change may also lose a record.
IDEMPOTENT = {"java", "franz-go"}
ACKS_ALL = {*IDEMPOTENT, "librdkafka"}


class Steady(ClientProgram):
    def numbers(self, kind):
        """For each partition the numbers that the client has `written` or `read`."""
        found = [[] for _ in range(PARTITIONS)]
        for _, partition, number in self.events(kind):
            found[int(partition)].append(int(number))
        return found

    def wait_for_progress(self):
        """Waits until the client has read, from each partition, a record that wasn't acknowledged before this call."""
        newest = [max(numbers, default=-1) for numbers in self.numbers("written")]
        self.wait_until("it reads new records", lambda: all(max(r, default=-1) > n for r, n in zip(self.numbers("read"), newest)))


def leaders(brokers):
    """The ids of the brokers that lead a partition of the clients. -1 stands for a partition without a leader."""
    topics = clients.topics(brokers)
    return {partition.leader for name in CLIENTS for partition in topics[name].partitions.values()}


def controlled_shutdowns(node):
    """The ids of the brokers whose request to hand over their partitions is in this node's metadata log."""
    records = [json.loads(line).get("data", {}) for line in weir("metadata", "dump", "--json", node.data).stdout.splitlines()]
    return [record["brokerId"] for record in records if record.get("inControlledShutdown") == 1]


@pytest.mark.java
@pytest.mark.quiet  # sarama gives a record up if a change of leader takes 300 ms
@pytest.mark.parametrize("rounds", ROUNDS)
def test_clients_continue_without_errors(cluster, tmp_path, rounds):
    """A node hands over its partitions before its process ends. No client gets an error, each consumer reads exactly what is stored, and
    no record is lost or duplicated unless the settings of its producer allow that."""
    commands = {name: build() for name, build in CLIENTS.items()}
    for name in commands:
        clients.create_topic(cluster, name, PARTITIONS, replicas=3)
    programs = {name: Steady(tmp_path / name, [*command, cluster.bootstrap, name, PARTITIONS]).start()
                for name, command in commands.items()}

    def wait_for_progress():
        for program in programs.values():
            program.wait_for_progress()

    def leads_after_election(node):
        cluster.weir("leader-election", "--election-type", "preferred", "--all-topic-partitions", code=None)
        return node.id in leaders(cluster)

    for node in cluster.nodes * rounds:
        until(f"node {node.id} leads partitions", lambda: leads_after_election(node))
        wait_for_progress()
        node.stop()
        for other in set(cluster.nodes) - {node}:
            assert not leaders(other) & {node.id, -1}
        wait_for_progress()
        node.start()
        wait_all_in_sync(cluster)
    wait_for_progress()
    for program in programs.values():
        program.kill()

    for name, program in programs.items():
        assert not program.events("error"), f"{name} got errors: {program.events('error')[:3]}"
        stored = [list(map(int, values)) for values in TopicReader(cluster, name, PARTITIONS).read_to_end().values()]
        for numbers, written, read in zip(stored, program.numbers("written"), program.numbers("read")):
            assert read == numbers[:len(read)], f"{name} has read other records than are stored"
            if name in ACKS_ALL:
                assert set(written) <= set(numbers), name
            if name in IDEMPOTENT:
                assert numbers == list(range(len(numbers))), name

    # The leaders moved because each node requested it, not because the controller noticed that the node was gone.
    last = cluster.nodes[-1]
    last.stop()
    assert controlled_shutdowns(last)[:3 * rounds] == [node.id for node in cluster.nodes * rounds]
