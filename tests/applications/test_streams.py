"""Kafka Streams with exactly_once_v2 counts words: WordCount.java."""
from collections import Counter, defaultdict
from pathlib import Path

import pytest

from clients.workload import ROUNDS, TopicReader, kill_each_broker, produce, wait_for_first_output
from harness import clients, kafka
from harness.cluster import Cluster
from harness.process import Process
from harness.wait import until

LINES, WORDS, PARTITIONS = 2000, 7, 3
SESSION_MS = 6000  # until a killed instance is replaced


class WordCount:
    """The application's topics, its input, and the check of its output."""

    def __init__(self, cluster, directory):
        for topic in ("text", "counts"):
            clients.create_topic(cluster, topic, PARTITIONS, replicas=3)
        self.cluster, self.directory = cluster, directory
        self.output, self.written = TopicReader(cluster, "counts", PARTITIONS), Counter()

    def instance(self, number, settings):
        java = kafka.java_program(f"streams-{kafka.VERSION}", Path(__file__).with_name("WordCount.java"))
        words = [str(word) for setting in settings.items() for word in setting]
        return Process(self.directory / f"instance-{number}", [*java, self.cluster.bootstrap, *words], {"LOG4J_LEVEL": "INFO"})

    def write(self):
        start = self.written.total() // 2
        lines = [f"w{i % WORDS} x{i % (WORDS + 1)}" for i in range(start, start + LINES)]
        produce(self.cluster, "text", enumerate(lines))
        self.written.update(" ".join(lines).split())

    def check_counts(self, times=1):
        self.output.read_until("all words are counted", lambda: sum(map(len, self.output.records)) >= times * self.written.total())
        counts = defaultdict(list)
        for records in self.output.records:
            for word, count in records:
                counts[word].append(int(count))
        assert counts == {word: times * list(range(1, total + 1)) for word, total in self.written.items()}


@pytest.mark.java
@pytest.mark.soak
@pytest.mark.parametrize("rounds", ROUNDS)
def test_each_word_is_counted_once(cluster, kafka_tools, tmp_path, rounds):
    """A Kafka Streams word count emits 1, 2, 3, ... for each word, although brokers and Streams instances are killed. After
    kafka-streams-application-reset.sh it emits the same counts again."""
    app = WordCount(cluster, tmp_path)
    first, second, third = (app.instance(i, {"session.timeout.ms": SESSION_MS}) for i in range(3))
    first.start()
    kill_each_broker(cluster, app.write, app.check_counts, rounds)
    # The first successor restores its state from the changelog. The second finds the directory of a killed instance.
    for killed in (first, second):
        wait_for_first_output(cluster, "counts", app.write)
        killed.kill()
        second.start()
        app.write()  # a record that is counted twice would come before these
        app.check_counts()

    second.kill()
    reset = kafka_tools("org.apache.kafka.tools.StreamsResetter", "--bootstrap-server", cluster.bootstrap, "--application-id", "word-count",
                        "--input-topics", "text", "--force")
    assert reset.returncode == 0, reset
    until("the internal topics are deleted", lambda: not any(topic.startswith("word-count") for topic in clients.topics(cluster)))
    third.start()
    app.check_counts(times=2)


@pytest.mark.java
@pytest.mark.parametrize("rounds", ROUNDS)
def test_streams_group_counts_each_word_once(kafka_tools, tmp_path, rounds):
    """With group.protocol=streams, the brokers create the internal topics and assign active and standby tasks. The counts are exact
    although each broker and each instance is killed."""
    timing = {"session.timeout.ms": SESSION_MS, "heartbeat.interval.ms": 500}
    settings = [f"group.streams.{bound}{name}={value}" for name, value in timing.items() for bound in ("", "min.")]
    cluster = Cluster(tmp_path, settings=[*settings, "group.streams.num.standby.replicas=1"]).start()
    app = WordCount(cluster, tmp_path)
    instances = [app.instance(i, {"group.protocol": "streams", "num.stream.threads": i, "application.server": f"host:{i}"}) for i in (1, 2)]

    def members():
        return kafka_tools("org.apache.kafka.tools.streams.StreamsGroupCommand", "--bootstrap-server", cluster.bootstrap, "--describe",
                           "--group", "word-count", "--members").stdout

    def all_threads_work():
        tasks = members()
        return tasks.count("ACTIVE") == 3 and tasks.count("STANDBY") >= 2

    for instance in instances:
        instance.start()
    until("each thread has active tasks, and there are standbys", all_threads_work, state=members)
    for instance in instances:  # each knows where to send interactive queries
        instance.wait_for_output("partitions by port: [1=2, 2=4]")
    kill_each_broker(cluster, app.write, app.check_counts, rounds)
    for killed in instances:
        wait_for_first_output(cluster, "counts", app.write)
        killed.kill()
        app.write()
        app.check_counts()
        if killed is instances[0]:
            killed.start()
            until("the restarted instance has tasks again", all_threads_work, state=members)
    instances[0].kill()
    cluster.stop()
