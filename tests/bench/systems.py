"""weir and Kafka as the benchmarks run them: with their default settings, and in build/bench. Import it before `harness`.
A benchmark that is interrupted then stops all that it has started."""
import shutil
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness import BUILD, kafka
from harness.node import WEIR, Node, WeirProgram

DATA = BUILD / "bench"
INTERRUPTS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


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


class Weir(WeirProgram):
    settings = []

    def __init__(self, binary=WEIR):
        self.binary = binary

    def node(self, directory, settings=()):
        node = Node(directory, settings)
        node.binary = self.binary
        return node

    def server(self, config):
        return [self.binary, "server", "--config", config]

    def topics_tool(self):
        return [self.binary, "topics"]


class Kafka(kafka.KafkaProgram):
    """With the heap and the collector of Kafka's own start scripts."""

    def server(self, config):
        return ["java", "-Xmx1G", "-Xms1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
                "-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15", "-Djava.awt.headless=true",
                "-cp", kafka.class_path(kafka.SERVER), "kafka.Kafka", config]

    def topics_tool(self):
        return ["java", "-Xmx256M", "-server", "-XX:+UseG1GC", "-cp", kafka.class_path(kafka.SERVER), "org.apache.kafka.tools.TopicCommand"]


SYSTEMS = {"kafka": Kafka(), "weir": Weir()}
