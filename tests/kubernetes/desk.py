"""The desk of someone who follows docs/kubernetes.md, and the producers that write meanwhile. Both work only inside kube.sh."""
import json
import os
import shutil
import time
import types
from pathlib import Path

from harness import BIN, ROOT, clients, documents
from harness.load import Load, read_all
from harness.process import run
from harness.wait import until

MANUAL = (ROOT / "docs/kubernetes.md").read_text()
TOPIC, PARTITIONS = "orders", 12  # as the manual declares it
LIMIT = 900  # seconds for a command or an event
# The harness would retry sooner than librdkafka does.
DEFAULT_TIMES = {"reconnect.backoff.ms": 100, "reconnect.backoff.max.ms": 10000, "retry.backoff.ms": 100, "linger.ms": 5}
# Without this, each request of librdkafka 2.0 over TLS takes 40 ms. With one in flight, records then queue for a second or two.
NO_NAGLE = {"socket.nagle.disable": True}


def as_billing(bootstrap):
    """Brokers for harness.clients, with the login of the manual's user."""
    return types.SimpleNamespace(bootstrap=bootstrap, client_login={
        "security.protocol": "SASL_SSL", "ssl.ca.location": "ca.pem", "ssl.endpoint.identification.algorithm": "https",
        "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "billing", "sasl.password": "SECRET"})


class Orders(Load):
    """Writes to all partitions, and goes on while one of them stalls."""

    def __init__(self, brokers, name, pause=0.01):
        super().__init__(brokers, TOPIC, name, settings={**DEFAULT_TIMES, **NO_NAGLE}, pause=pause, in_flight=50000)
        self._waits, self._judged = {}, 0

    def record(self, number):
        return {**super().record(number), "partition": number % PARTITIONS}

    def _delivered(self, number, error, message):
        super()._delivered(number, error, message)
        self._waits[number] = message.latency()

    def longest_wait(self):
        """In seconds, of the records since the last call and one more for each partition. Fails unless all are acknowledged."""
        numbers = range(self._judged, self.sent + PARTITIONS)
        until(f"{self.name} has its responses", lambda: not self.is_alive() or all(n in self._waits for n in numbers), seconds=LIMIT)
        assert self.is_alive() and not self.failed, f"{self.name}: {len(self.failed)} deliveries have failed: {self.failed[:3]}"
        self._judged = numbers.stop
        return max(self._waits[n] for n in numbers)


class Desk:
    """The working directory gets the chart, the manual's files, and a `transcript`. kubectl and Helm work in a new namespace that
    enforces the restricted profile."""

    def __init__(self, namespace):
        self.namespace, self.brokers, self.producers = namespace, as_billing(f"weir.{namespace}.svc.cluster.local:9092"), []
        self.commands = {heading: [command for _, command in documents.prompted(lines)]
                         for heading, lines in documents.sections(MANUAL).items()}
        self.not_run = {command for commands in self.commands.values() for command in commands}
        self._env = {**os.environ, "KUBECONFIG": shutil.copy(os.environ["KUBECONFIG"], "."), "PATH": f"{BIN}:{os.environ['PATH']}"}
        shutil.copytree(ROOT / "deploy/kubernetes", "deploy/kubernetes")
        for name, content in documents.files(MANUAL).items():
            Path(name).write_text(content)
        self.run(f"kubectl create namespace {namespace}")
        self.run(f"kubectl label namespace {namespace} pod-security.kubernetes.io/enforce=restricted")
        self.run(f"kubectl config set-context --current --namespace {namespace}")

    def _shell(self, command, **options):
        return run("bash", "-o", "pipefail", "-c", command, env=self._env, timeout=LIMIT, **options)

    def run(self, command, **options):
        """Returns all that the command prints."""
        self.not_run.discard(command)
        with open("transcript", "a") as transcript:
            print(time.strftime("%T $"), command, file=transcript, flush=True)
            done = self._shell(command, **options)
            transcript.write(done.stdout + done.stderr)
        return done.stdout + done.stderr

    def follow(self, heading):
        assert self.commands[heading], f"{heading} has no commands"
        return "".join(self.run(command) for command in self.commands[heading])

    def weir(self, arguments):
        return self._shell(f"weir {arguments} --bootstrap-server {self.brokers.bootstrap} --command-config client.properties").stdout

    def get(self, what):
        return json.loads(self._shell(f"kubectl get {what} --output json").stdout)

    def pods(self):
        """Name -> uid, of the brokers. Fails if one has crashed, or a probe has killed it."""
        pods = self.get("pods --selector statefulset.kubernetes.io/pod-name")["items"]
        for pod in pods:
            for container in pod["status"].get("containerStatuses", []):
                assert container["restartCount"] == 0, f"{pod['metadata']['name']} has restarted: {container['lastState']}"
        return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in pods}

    def volume(self, pod):
        return Path(self.get(f"pv {self.get(f'pvc data-{pod}')['spec']['volumeName']}")["spec"]["local"]["path"])

    def partitions(self):
        return list(clients.partitions(self.brokers, TOPIC).values())

    def records(self):
        return read_all(self.brokers, TOPIC, PARTITIONS, {"group.id": "billing"})

    def wait(self, what, check):
        until(what, check, seconds=LIMIT, longest_pause=2, state=lambda: self.run("kubectl exec weir-0 -- weir status", code=None))
