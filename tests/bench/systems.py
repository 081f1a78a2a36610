"""weir and Kafka as the benchmarks run them: with nearly their default settings, and in build/bench. Import it before `harness`.
A benchmark that is interrupted then stops all that it has started."""
import re
import shutil
import signal
import sys
from collections import namedtuple
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness import BUILD, kafka
from harness.node import WEIR, Node, WeirProgram

DATA = BUILD / "bench"
LOOPS = 4  # as on a server with 32 cores
LONGER_THAN_A_PAUSE_MS = 3_600_000
INTERRUPTS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)

Java = namedtuple("Java", "version program")


def exit_orderly(number, _frame):
    """Python runs no cleanup if a signal ends it, and a second signal would interrupt the cleanup."""
    for interrupt in INTERRUPTS:
        signal.signal(interrupt, lambda *_: None)
    sys.exit(128 + number)


for interrupt in INTERRUPTS:
    if signal.getsignal(interrupt) != signal.SIG_IGN:  # as under nohup
        signal.signal(interrupt, exit_orderly)


def new_directory(name):
    shutil.rmtree(DATA / name, ignore_errors=True)
    (DATA / name).mkdir(parents=True)
    return DATA / name


def newest_java():
    """Of the Java on the PATH and those installed beside it."""
    homes = Path(shutil.which("java")).resolve().parents[2]
    return max(Java(int(version[1]), release.parent / "bin/java") for release in homes.glob("*/release")
               if (version := re.search(r'JAVA_VERSION="(\d+)', release.read_text())))


def client_java(class_path, *words):
    """The command for a JVM like that of Kafka's tools for performance tests."""
    return [newest_java().program, "-Xms512M", "-Xmx512M", "-XX:+UseG1GC", "-cp", class_path, *words]


class Weir(WeirProgram):
    def __init__(self, binary=WEIR, loops=LOOPS):
        self.binary, self.settings = binary, [f"num.serving.threads={loops}"]

    def node(self, directory, settings=()):
        node = Node(directory, [*self.settings, *settings])
        node.binary = self.binary
        return node

    def server(self, config):
        return [self.binary, "server", "--config", config]


class Kafka(kafka.KafkaProgram):
    """With the heap and the collector of Kafka's own start scripts. It logs only errors. Its compilers' threads never end, so
    that their processor time can be read. A pause of all nodes causes no election, and no follower leaves an ISR."""

    settings = [*kafka.KafkaProgram.settings, *(f"{name}={LONGER_THAN_A_PAUSE_MS}" for name in (
        "controller.quorum.fetch.timeout.ms", "broker.session.timeout.ms", "replica.lag.time.max.ms"))]

    def java(self, *words):
        """Only formats directories, which isn't worth an archive of classes."""
        return kafka.java(self.class_path, *words)

    def server(self, config):
        return [newest_java().program, "-Xmx1G", "-Xms1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
                "-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15", "-Djava.awt.headless=true",
                "-XX:-UseDynamicNumberOfCompilerThreads", "-cp", self.class_path, "kafka.Kafka", config]


SYSTEMS = {"kafka": Kafka(), "weir": Weir()}
