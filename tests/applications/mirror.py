"""MirrorMaker 2 copies topics, their settings and the offsets of groups from Apache Kafka to weir, while brokers are killed."""
import os
import re
import textwrap

from applications import Application, Failed, attempt, until, weir
from kafka import BUILD, Kafka, class_path, java
from nodes import ROOT, fresh

TOPIC, GROUP, PARTITIONS, RECORDS = "orders", "billing", 4, 1000

# Beside what the README says: look for news every second.
OFTEN = """\
plugin.discovery=service_load
weir.offset.flush.interval.ms=1000
refresh.topics.interval.seconds=1
refresh.groups.interval.seconds=1
sync.topic.configs.interval.seconds=1
emit.checkpoints.interval.seconds=1
sync.group.offsets.interval.seconds=1
"""


def settings(kafka, weir):
    """The mm2.properties of the README, with these addresses."""
    with open(os.path.join(ROOT, "README.md")) as f:
        lines = re.search(r"`mm2.properties`:\n\n((?:    .*\n)+)", f.read())[1]
    return textwrap.dedent(lines).replace("kafka.example:9092", kafka).replace("weir.example:9092", weir) + OFTEN


def read(bootstrap, count, *how):
    """This number of records as PARTITION VALUE, in the order of each partition."""
    lines = weir(bootstrap, "consume", "--topic", TOPIC, "--max-messages", str(count), "--timeout-ms", "20000",
                 "--formatter-property", "print.partition=true", *how).splitlines()
    return sorted(lines, key=lambda line: line.split()[0])


def ends(bootstrap):
    return sorted(weir(bootstrap, "get-offsets", "--topic", TOPIC).split())


def group(bootstrap):
    """The committed offset of the group in each partition."""
    told = weir(bootstrap, "consumer-groups", "--describe", "--group", GROUP)
    return sorted(line.split()[1:4] for line in told.splitlines() if line.startswith(GROUP))


def same(what, ask, *nodes):
    until(f"{what} as at Kafka", lambda: len({str(ask(n)) for n in nodes}) == 1, lambda: [ask(n) for n in nodes])


def move(kafka, cluster):
    written = 0

    def write():
        nonlocal written
        lines = range(written, written + RECORDS)
        weir(kafka, "produce", "--topic", TOPIC, "--reader-property", "parse.key=true", text="".join(f"{i}\t{i}\n" for i in lines))
        written += RECORDS

    weir(kafka, "topics", "--create", "--topic", TOPIC, "--partitions", str(PARTITIONS), "--config", "retention.ms=7000000")
    write()
    read(kafka, RECORDS, "--group", GROUP, "--from-beginning")
    config = os.path.join(BUILD, "mm2.properties")
    with open(config, "w") as f:
        f.write(settings(kafka, cluster.brokers))
    with Application("mirror-maker", *java(class_path("connect-4.3.1"), "org.apache.kafka.connect.mirror.MirrorMaker", config)):
        until("the topic", lambda: TOPIC in weir(cluster.brokers, "topics", "--list").split())
        until("the group", lambda: GROUP in weir(cluster.brokers, "consumer-groups", "--list").split())
        same("the group's offsets", group, kafka, cluster.brokers)
        cluster.die(write, lambda: same("records", ends, kafka, cluster.brokers))
    told = [read(at, written, "--from-beginning") for at in (kafka, cluster.brokers)]
    if told[0] != told[1]:
        raise Failed(f"{len(told[1])} records instead of {len(told[0])}")
    if "retention.ms=7000000" not in weir(cluster.brokers, "topics", "--describe", "--topic", TOPIC):
        raise Failed("the topic's settings weren't copied")
    rest = read(cluster.brokers, written - RECORDS, "--group", GROUP)
    if {int(line.split()[1]) for line in rest} != set(range(RECORDS, written)):
        raise Failed(f"the group read {len(rest)} records on weir, {rest[:3]} among them")


def run(tally, cluster):
    with Kafka(fresh(os.path.join(BUILD, "theirs")), "theirs") as kafka:
        tally.test("applications/MirrorMaker 2", attempt(move, kafka.bootstrap, cluster))
