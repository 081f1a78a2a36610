"""Kafka Streams with exactly_once_v2 counts words: WordCount.java."""
from collections import Counter, defaultdict
from pathlib import Path

import pytest

from clients.workload import ROUNDS, TopicReader, kill_each_broker, produce, wait_for_first_output
from harness import clients, kafka
from harness.process import Process
from harness.wait import until

LINES, WORDS, PARTITIONS = 2000, 7, 3


@pytest.mark.java
@pytest.mark.parametrize("rounds", ROUNDS)
def test_each_word_is_counted_once(cluster, kafka_tools, tmp_path, rounds):
    """A Kafka Streams word count emits 1, 2, 3, ... for each word, although brokers and Streams instances are killed. After
    kafka-streams-application-reset.sh it emits the same counts again."""
    command = [*kafka.java_program(f"streams-{kafka.VERSION}", Path(__file__).with_name("WordCount.java")), cluster.bootstrap]
    first, second, third = (Process(tmp_path / f"instance-{i}", command, {"LOG4J_LEVEL": "INFO"}) for i in range(3))
    for topic in ("text", "counts"):
        clients.create_topic(cluster, topic, PARTITIONS, replicas=3)
    output, written = TopicReader(cluster, "counts", PARTITIONS), Counter()

    def write():
        start = written.total() // 2
        lines = [f"w{i % WORDS} x{i % (WORDS + 1)}" for i in range(start, start + LINES)]
        produce(cluster, "text", enumerate(lines))
        written.update(" ".join(lines).split())

    def check_counts(times=1):
        output.read_until("all words are counted", lambda: sum(map(len, output.records)) >= times * written.total())
        counts = defaultdict(list)
        for records in output.records:
            for word, count in records:
                counts[word].append(int(count))
        assert counts == {word: times * list(range(1, total + 1)) for word, total in written.items()}

    first.start()
    kill_each_broker(cluster, write, check_counts, rounds)
    # The first successor restores its state from the changelog. The second finds the directory of a killed instance.
    for killed in (first, second):
        wait_for_first_output(cluster, "counts", write)
        killed.kill()
        second.start()
        write()  # a record that is counted twice would come before these
        check_counts()

    second.kill()
    reset = kafka_tools("org.apache.kafka.tools.StreamsResetter", "--bootstrap-server", cluster.bootstrap, "--application-id", "word-count",
                        "--input-topics", "text", "--force")
    assert reset.returncode == 0, reset
    until("the internal topics are deleted", lambda: not any(topic.startswith("word-count") for topic in clients.topics(cluster)))
    third.start()
    check_counts(times=2)
