"""Apache Kafka itself: its broker, its tools, and programs in Java that use its jars. pom.xml has the versions."""
import contextlib
import fcntl
import itertools
import os
import queue
import shlex
import shutil
import socket
import subprocess
import threading
import time
from pathlib import Path
from types import SimpleNamespace

from harness.cache import cached
from harness.cleanup import at_end
from harness.node import BROKER, CLUSTER_ID, COMBINED, Member
from harness.ports import free_port
from harness.process import Process, run

VERSION = "4.4.0"
SERVER = f"server-{VERSION}"
OLDER_VERSIONS = ["3.9.1", "4.3.1"]
POM = Path(__file__).with_name("pom.xml")
SHORT_LIVED = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]  # such a JVM takes half the processor time to start

# The settings that Kafka needs as a single node. weir chooses them automatically.
SINGLE_NODE = ["offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
               "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
               "group.initial.rebalance.delay.ms=0"]


def class_path(profile):
    """The jars of a profile of pom.xml. Maven downloads those that it doesn't have."""
    def resolve(directory):
        command = ["-B", "-q", "-f", POM, "-P", profile, "dependency:build-classpath", f"-Dmdep.outputFile={directory}/path"]
        env = {"MAVEN_OPTS": " ".join(SHORT_LIVED), **os.environ}
        with open(POM) as pom:
            fcntl.flock(pom, fcntl.LOCK_EX)  # two Mavens must not download into one repository
            if run("mvn", "-o", *command, env=env, code=None).returncode:
                run("mvn", *command, env=env, timeout=800)
    return (cached(f"jars-{profile}", [POM], resolve) / "path").read_text().strip()


def java(path, *words, heap="256m"):
    """The command for a JVM that starts fast and stays small."""
    return ["java", f"-Xmx{heap}", *SHORT_LIVED, "-cp", path, *words]


def java_program(profile, source, jvm=java):
    """Compiles a source file, and returns the command that runs it with the jars of the profile."""
    path = class_path(profile)
    classes = cached(f"java-{profile}-{source.stem}", [source, path], lambda directory: run(
        "javac", "-J-XX:TieredStopAtLevel=1", "-nowarn", "-proc:none", "-Xlint:-options", "-d", directory, "-cp", path, source))
    return jvm(f"{classes}:{path}", source.stem)


def stand_in_release(directory, profile):
    """Makes a directory look like an unpacked release, for the commands of a page: libs/ has the jars of the profile, and bin/ has
    stand-ins for two scripts, which Maven doesn't have. Like the real scripts, they leave the file connectors to plugin.path."""
    jars = [Path(jar) for jar in class_path(profile).split(":")]
    for folder in "libs", "bin":
        (directory / folder).mkdir(parents=True)
    for jar in jars:
        (directory / "libs" / jar.name).symlink_to(jar)
    path = ":".join(str(jar) for jar in jars if not jar.name.startswith("connect-file"))
    for name, main in ("connect-distributed.sh", "cli.ConnectDistributed"), ("connect-mirror-maker.sh", "mirror.MirrorMaker"):
        script = directory / "bin" / name
        script.write_text(f'#!/bin/sh\nexec {shlex.join(java(path, f"org.apache.kafka.connect.{main}"))} "$@"\n')
        script.chmod(0o755)
    return directory


class Tools:
    """Runs Kafka's command-line tools in one Java process, because starting Java takes as long as twenty commands."""

    def __init__(self, jvm=java):
        self._java = subprocess.Popen(java_program(SERVER, Path(__file__).with_name("Tools.java"), jvm), stdin=subprocess.PIPE,
                                      stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                                      env={**os.environ, "LOG4J_LEVEL": "OFF"})  # or else the log would be mixed into standard output
        at_end(self._java.wait)
        at_end(self._java.kill)
        self("kafka.tools.StorageTool", "random-uuid")  # a dummy run that absorbs the libraries' startup messages

    def __call__(self, tool, *words):
        """Runs the tool whose Java class is `tool`. The result is like that of subprocess.run()."""
        command = [tool, *map(str, words)]
        self._java.stdin.write("\t".join(command).encode() + b"\n")
        self._java.stdin.flush()
        code, out, err = map(int, self._java.stdout.readline().split())
        return subprocess.CompletedProcess(command, code, self._java.stdout.read(out).decode(), self._java.stdout.read(err).decode())


class JavaProducer:
    """Java's producer with its default settings, behind those methods of confluent_kafka.Producer that a Load calls."""

    @staticmethod
    def build():
        """Returns its command. The first call needs the network."""
        return java_program("clients-newest", Path(__file__).with_name("Writer.java"))

    def __init__(self, brokers):
        self._java = subprocess.Popen([*self.build(), brokers.bootstrap], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        at_end(self._java.wait)
        at_end(self._java.kill)
        assert self._java.stdout.readline() == "ready\n"
        self._ids, self._waiting, self._results = itertools.count(), {}, queue.SimpleQueue()
        threading.Thread(target=self._read_results, daemon=True).start()

    def _read_results(self):
        for line in self._java.stdout:
            self._results.put(line.split(maxsplit=2))

    def _deliver(self, record_id, offset, error=None):
        partition, on_delivery = self._waiting.pop(int(record_id))
        on_delivery(error and SimpleNamespace(str=lambda: error), SimpleNamespace(partition=lambda: partition, offset=lambda: int(offset)))

    def produce(self, topic, value, partition, on_delivery):
        record_id = next(self._ids)
        self._waiting[record_id] = partition, on_delivery
        print(record_id, topic, partition, value.hex(), file=self._java.stdin, flush=True)

    def poll(self, seconds):
        with contextlib.suppress(queue.Empty):
            self._deliver(*self._results.get(timeout=seconds))
            while True:
                self._deliver(*self._results.get_nowait())

    def flush(self, seconds):
        end = time.monotonic() + seconds
        while self._waiting and time.monotonic() < end:
            self.poll(0.1)
        return len(self._waiting)


class KafkaProgram:
    """The counterpart of node.WeirProgram."""

    name = "kafka"
    stop_code = 143  # the JVM's exit code after SIGTERM
    settings = ["listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT"]

    def __init__(self, version=VERSION):
        self.version = version
        log4j_1 = f"-Dlog4j.configuration=file:{POM.with_name('log4j.properties')}"
        self.logging = log4j_1 if version.startswith("3.") else "-Dlog4j2.level=INFO"

    @property
    def class_path(self):
        return class_path(f"server-{self.version}")

    def java(self, *words):
        """The JVM maps Kafka's classes from an archive, which halves the processor time of a start."""
        archive = cached(f"classes-{self.version}", [self.class_path], self._archive_classes) / "classes.jsa"
        return java(self.class_path, f"-XX:SharedArchiveFile={archive}", self.logging, *words, heap="512m")

    def release(self):
        """A directory that has the jars in libs/, like an unpacked release."""
        def copy_jars(directory):
            (directory / "libs").mkdir()
            for jar in self.class_path.split(":"):
                shutil.copy(jar, directory / "libs")
        return cached(f"release-{self.version}", [self.class_path], copy_jars)

    def _archive_classes(self, directory):
        """Runs a node once to learn which classes it loads."""
        member = self.node(directory / "node")
        member.write_config()
        run(*java(self.class_path, "kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", member.config))
        node = Process(member.dir, java(self.class_path, f"-XX:DumpLoadedClassList={directory}/list", self.logging, "kafka.Kafka",
                                        member.config, heap="512m"))
        node.stop_code = self.stop_code
        node.start()
        node.wait_for_output("Kafka Server started")
        node.stop()
        run(*java(self.class_path, "-Xshare:dump", f"-XX:SharedClassListFile={directory}/list",
                  f"-XX:SharedArchiveFile={directory}/classes.jsa", heap="512m"), timeout=800)

    def node(self, directory, settings=()):
        return Member(directory, 1, COMBINED, {1: f"127.0.0.1:{free_port()}"}, [*SINGLE_NODE, *settings], self)

    def format(self, *flags):
        run(*self.java("kafka.tools.StorageTool", "format", *flags))

    def server(self, config):
        return self.java("kafka.Kafka", config)

    def is_ready(self, member):
        with socket.socket() as probe:
            return probe.connect_ex((member.host, member.port if BROKER in member.roles else member.controller_port)) == 0


program = KafkaProgram()
