"""The rows for share groups. A producer writes a backlog of 1 KB records in batches of 64 KiB to six partitions. Then ten of Kafka's share
consumers, with their default settings, fetch and accept it."""
import subprocess
from pathlib import Path

from harness import kafka
from measure import Reserve, Span
from three import NODES, Three

TOPIC, PARTITIONS, MEMBERS, SIZE = "queue", 6, 10, 1024


class Shares:
    """The groups of these rows. Bench inherits from it."""

    def share_rows(self, row, brokers, meter, replicas):
        records, reserve = int(self.scale * 1e9 / SIZE), Reserve()
        command = ["java", "-Xmx512M", "-cp", kafka.class_path("clients-newest"), Path(__file__).with_name("ShareMembers.java"),
                   brokers.bootstrap, TOPIC, str(MEMBERS)]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as members:
            def consume(count):
                print(count, file=members.stdin, flush=True)
                if members.stdout.readline() != "done\n":
                    raise RuntimeError("the share consumers have failed")

            consume(0)
            for _ in range(2):  # the first run warms up the JVMs
                reserve.fill(replicas * records * SIZE * 1.2)
                with Span(meter) as produced:
                    reserve.release()
                    self.load_three(brokers, "produce", TOPIC, partitions=PARTITIONS, records=records, size=SIZE, acks="all", linger_ms=5,
                                    batch_size=65536)
                with Span(meter) as consumed:
                    consume(records)
        self.report(f"{row}_us", (consumed.cpu + consumed.kernel) / records * 1e6)
        self.report(f"{row}_with_produce_us", sum(span.cpu + span.kernel for span in (produced, consumed)) / records * 1e6)
        self.report(f"{row}_per_s", records / consumed.seconds)

    def group_shares(self):
        self.start("shares")
        self.create([TOPIC], PARTITIONS)
        self.share_rows("shares", self.node, self.meter, 1)

    def group_three_shares(self):
        three = Three(self.system)
        try:
            three.create(TOPIC, PARTITIONS)
            self.share_rows("three_shares", three, three.meter, NODES)
        finally:
            three.stop()
