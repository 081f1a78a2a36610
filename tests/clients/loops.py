"""Loops that consume, transform and produce in transactions, in Java, Go and C: each record comes out once and in order, while
brokers and the loops themselves are killed."""
import subprocess

import toolchain
from applications import Application, Failed, attempt, begin, by_partition, until, weir

FROM, RECORDS, PARTITIONS = "numbers", 2000, 3

LOOPS = [
    ("java", lambda: toolchain.java_client("newest", "Loop")),
    ("franz-go", lambda: [*toolchain.go("franz"), "loop"]),
    ("librdkafka", lambda: toolchain.librdkafka("loop.c")),
]


def survive(cluster, loops):
    written = 0

    def write():
        nonlocal written
        weir(cluster.brokers, "produce", "--topic", FROM, "--reader-property", "parse.key=true",
             text="".join(f"{i}\t{i}\n" for i in range(written, written + RECORDS)))
        written += RECORDS

    def missing():
        """topic -> how many numbers haven't come out yet."""
        return {to: n for to in loops if (n := written - len(set(by_partition(cluster.brokers, to))))}

    def finish():
        until("all numbers", lambda: not missing(), missing)

    cluster.create(FROM, *loops, partitions=PARTITIONS)
    for loop in loops.values():
        loop.start()
    cluster.die(write, finish)
    for to, loop in loops.items():
        begin(cluster.brokers, to, write)
        loop.kill()
        loop.start()
    finish()
    expected = [f"{p}\t{2 * int(n)}" for p, n in (line.split("\t") for line in by_partition(cluster.brokers, FROM))]
    wrong = {to: len(got) for to in loops if (got := by_partition(cluster.brokers, to)) != expected}
    if wrong:
        raise Failed(f"instead of {written} numbers in order: {wrong}")


def run(tally, cluster):
    loops = {}
    for name, make in LOOPS:
        try:
            loops[f"doubled-{name}"] = Application(f"loop-{name}", *make(), cluster.brokers, FROM, f"doubled-{name}")
        except (toolchain.Missing, subprocess.CalledProcessError, OSError) as e:
            tally.skip(f"applications/loop in {name}", str(e))
    try:
        tally.test(f"applications/loops in {', '.join(name for name, _ in LOOPS)}", attempt(survive, cluster, loops))
    finally:
        for loop in loops.values():
            if loop.process:
                loop.kill()
