"""Loops in Java, Go and C consume numbers, double them and produce them, in transactions. A loop takes BOOTSTRAP FROM TO."""
import pytest

from clients import toolchain
from clients.workload import ROUNDS, Numbers, TopicReader, kill_each_broker, wait_for_first_output
from harness import clients
from harness.process import Process

PARTITIONS = 3


@pytest.mark.java
@pytest.mark.parametrize("rounds", ROUNDS)
def test_each_record_comes_out_once_and_in_order(cluster, tmp_path, rounds):
    """Transactional clients consume numbers and produce them doubled, while each broker and then each client is killed. The committed
    output has each doubled number once, in order."""
    commands = {"java": toolchain.java("Loop"), "franz-go": [*toolchain.go("franz"), "loop"], "librdkafka": toolchain.c("loop")}
    for topic in ("numbers", *commands):
        clients.create_topic(cluster, topic, PARTITIONS, replicas=3)
    numbers = Numbers(cluster, "numbers", batch=2000)
    loops = {name: Process(tmp_path / name, [*command, cluster.bootstrap, "numbers", name]).start() for name, command in commands.items()}
    outputs = [TopicReader(cluster, name, PARTITIONS) for name in loops]

    def wait_processed():
        for output in outputs:
            output.read_until(f"{numbers.count} numbers have come out", lambda: len(output.distinct_values()) >= numbers.count)

    kill_each_broker(cluster, numbers.write, wait_processed, rounds)
    for name, loop in loops.items():
        wait_for_first_output(cluster, name, numbers.write)
        loop.kill()
        loop.start()
    numbers.write()  # a duplicate would come out before these
    wait_processed()
    inputs = TopicReader(cluster, "numbers", PARTITIONS).read_to_end().values()
    for output in outputs:
        assert output.values() == [[str(2 * int(value)) for value in values] for values in inputs], output.topic
    for loop in loops.values():
        loop.kill()
