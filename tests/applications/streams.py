"""Kafka Streams with exactly_once_v2: a word count whose instances are killed, as brokers are. Every word is counted once, and
once more after kafka-streams-application-reset."""
from collections import Counter, defaultdict

import toolchain
from applications import Application, Failed, attempt, begin, until, weir

RESETTER = "org.apache.kafka.tools.StreamsResetter"
LINES, WORDS, PARTITIONS = 2000, 7, 3


def counts(brokers):
    """word -> its counts, in the order in which they were written."""
    told = defaultdict(list)
    for line in weir(brokers, "consume", "--topic", "counts", "--from-beginning", "--isolation-level", "read_committed",
                     "--formatter-property", "print.key=true", "--timeout-ms", "1000").splitlines():
        word, count = line.split("\t")
        told[word].append(int(count))
    return told


def reset(cluster):
    """Resets the application with Kafka's own tool."""
    done = cluster.tool(RESETTER, "--bootstrap-server", cluster.brokers, "--application-id", "word-count", "--input-topics", "text",
                        "--force")
    left = [t for t in weir(cluster.brokers, "topics", "--list").split() if t.startswith("word-count")]
    if done.returncode or left:
        raise Failed(f"kafka-streams-application-reset left {left}: {done.stdout}{done.stderr}")


def survive(cluster, instances):
    expected = Counter()

    def write():
        start = sum(expected.values()) // 2
        lines = [f"w{i % WORDS} x{i % (WORDS + 1)}" for i in range(start, start + LINES)]
        weir(cluster.brokers, "produce", "--topic", "text", "--reader-property", "parse.key=true",
             text="".join(f"{i}\t{line}\n" for i, line in enumerate(lines)))
        expected.update(" ".join(lines).split())

    def finish():
        until("all words", lambda: {w: max(c) for w, c in counts(cluster.brokers).items()} == expected,
              lambda: f"{dict(expected)}, {({w: max(c) for w, c in counts(cluster.brokers).items()})}")

    def judge(times):
        wrong = {w: c for w, c in counts(cluster.brokers).items() if c != times * list(range(1, expected[w] + 1))}
        if wrong:
            raise Failed(f"counts that aren't 1, 2, 3... {times} times: {wrong}")

    cluster.create("text", "counts", partitions=PARTITIONS)
    one, two, three = instances
    one.start()
    cluster.die(write, finish)
    for killed, next_one in (one, two), (two, two):
        begin(cluster.brokers, "counts", write)
        killed.kill()
        next_one.start()
        finish()
    judge(1)
    two.kill()
    reset(cluster)
    three.start()
    until("all words counted again", lambda: sum(map(len, counts(cluster.brokers).values())) >= 2 * sum(expected.values()))
    judge(2)


def run(tally, cluster, guarantee="exactly_once_v2"):
    command = toolchain.java_program("streams-4.3.1", "WordCount")
    instances = [Application(f"streams-{n}", *command, cluster.brokers, str(len(cluster.nodes)), guarantee) for n in (1, 2, 3)]
    try:
        tally.test("applications/Kafka Streams", attempt(survive, cluster, instances))
    finally:
        for i in instances:
            if i.process:
                i.kill()
