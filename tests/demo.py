#!/usr/bin/python3
"""Three brokers with three copies of every record, whose leader is killed with kill -9 again and again under load.

    demo.py [SECONDS]        without a number it runs until Ctrl-C

Exits with 1 if an acknowledged record can't be read, or is there twice."""
import contextlib
import shutil
import signal
import sys
import tempfile
import time

from confluent_kafka import TopicPartition

from harness import clients
from harness.cleanup import at_end
from harness.cluster import Cluster
from harness.load import Worker
from harness.wait import LIMIT, until

TOPIC = "numbers"
KILL_EVERY, DEAD_FOR = 4, 1  # seconds
IN_FLIGHT = 500
CLIENT = {"reconnect.backoff.max.ms": 100}  # or the gap would show the client's back-off, not how long the brokers take
END_SIGNALS = {signal.SIGINT, signal.SIGTERM, signal.SIGHUP}

INTRODUCTION = f"""\
Three brokers keep a copy of every record each. A producer writes numbers, a consumer reads them. Every {KILL_EVERY} seconds the
broker that leads is killed with kill -9, another one takes over, and the killed one is started again.

  acknowledged   records that the cluster has promised to keep      lost, doubled   of those; both stay 0
  last gap       how long the producer had to wait when a leader died
"""


class Writer(Worker):
    """Writes 0, 1, 2 ... as fast as the brokers acknowledge them."""

    def __init__(self, cluster):
        super().__init__("writer")
        self.producer = clients.producer(cluster, {"enable.idempotence": True, "linger.ms": 1, **CLIENT})
        self.sent = self.acknowledged = 0
        self.error = None
        self.last = self.gap = 0.0  # seconds

    def delivered(self, error, _):
        now = time.monotonic()
        if error:
            self.error = error.str()
            return
        if self.acknowledged:  # the first record also waits for the connection
            self.gap = max(self.gap, now - self.last)
        self.acknowledged, self.last = self.acknowledged + 1, now

    def run(self):
        while not self.ending.is_set() and not self.error:
            if self.sent - self.acknowledged < IN_FLIGHT:
                self.producer.produce(TOPIC, str(self.sent), partition=0, on_delivery=self.delivered)
                self.sent += 1
            self.producer.poll(0.001)
        self.producer.flush(LIMIT)


class Reader(Worker):
    """Reads what the writer writes. There is one partition, so each number must follow the one before."""

    def __init__(self, cluster):
        super().__init__("reader")
        self.consumer = clients.consumer(cluster, CLIENT)
        self.consumer.assign([TopicPartition(TOPIC, 0, 0)])
        self.next = self.read = self.lost = self.doubled = 0

    def run(self):
        while not self.ending.is_set():
            for message in self.consumer.consume(1000, 0.05):
                if message.error():
                    continue  # the end of the partition, or a broker is away
                number = int(message.value())
                self.read += 1
                self.doubled += number < self.next
                self.lost += max(0, number - self.next)
                self.next = max(self.next, number + 1)
        self.consumer.close()


class Demo:
    def __init__(self, directory, seconds):
        self.cluster = Cluster(directory, settings=["min.insync.replicas=2"])
        for node in self.cluster.nodes:
            # A node gets no Ctrl-C, and never outlives this script. `env` discards a Ctrl-C that came before `setsid` had run.
            node.prefix = ["setsid", "env", "--ignore-signal=INT", "setpriv", "--pdeathsig", "KILL"]
        clients.create_topic(self.cluster.start(), TOPIC, replicas=3)
        self.writer, self.reader = Writer(self.cluster).start(), Reader(self.cluster).start()
        self.began, self.seconds = time.monotonic(), seconds

    def show(self, end):
        seconds = int(time.monotonic() - self.began)
        print(f"{seconds // 60:3}:{seconds % 60:02}   acknowledged {self.writer.acknowledged:,}   read {self.reader.read:,}   "
              f"lost {self.reader.lost}   doubled {self.reader.doubled}   last gap {self.writer.gap * 1000:.0f} ms  ", end=end, flush=True)

    def watch(self, seconds):
        """Shows the figures for that long. Returns False as soon as the demo is over."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if signal.sigtimedwait(END_SIGNALS, 0.1) or self.writer.error or time.monotonic() - self.began > self.seconds:
                return False
            if sys.stdout.isatty():
                self.show("\r")
        return True

    def kill_leaders(self):
        while self.watch(KILL_EVERY - DEAD_FOR):
            clients.wait_in_sync(self.cluster, TOPIC)
            leader = clients.leader_of(self.cluster, TOPIC, 0)
            self.writer.gap = 0.0
            leader.kill()
            if not self.watch(DEAD_FOR):
                return
            leader.start(wait=False)

    def finish(self):
        """Prints the last figures, and returns the exit code."""
        self.writer.end()
        with contextlib.suppress(AssertionError):  # what the consumer doesn't get counts as lost
            until("the consumer has read everything", lambda: self.reader.next >= self.writer.acknowledged)
        self.reader.end()
        self.reader.lost += max(0, self.writer.acknowledged - self.reader.next)
        self.show("\n")
        if self.writer.error:
            print(f"The producer gave up: {self.writer.error}")
        return 1 if self.reader.lost or self.reader.doubled or self.writer.error else 0


def main():
    seconds = float(sys.argv[1]) if len(sys.argv) > 1 else float("inf")
    signal.pthread_sigmask(signal.SIG_BLOCK, END_SIGNALS)  # only Demo.watch() takes them, so they interrupt no start and no clean-up
    print(INTRODUCTION, flush=True)
    directory = tempfile.mkdtemp(prefix="weir-demo-")
    at_end(lambda: shutil.rmtree(directory))
    demo = Demo(directory, seconds)
    demo.kill_leaders()
    return demo.finish()


if __name__ == "__main__":
    sys.exit(main())
