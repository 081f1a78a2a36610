"""A node of weir, and weir's commands."""
import json
import shutil

from harness import BIN, VARIANT
from harness.ports import free_port
from harness.process import Process, run

WEIR = BIN / "weir"
CLUSTER_ID = "Pw4XbJ8wTcy4kGmlQq1E1w"
BROKER, CONTROLLER, COMBINED = "broker", "controller", "broker,controller"
SEVERAL_LOOPS = "num.serving.threads=2"  # a machine with two cores would have one, and no request would cross threads


def weir(*words, **options):
    """Runs a command of weir. The options and the result are those of process.run()."""
    return run(WEIR, *words, **options)


def machine_name():
    """What a node advertises for a listener without a host."""
    return run("hostname", "--fqdn", code=None).stdout.strip() or "localhost"


class Brokers:
    """Base class for anything that has `bootstrap`: a node or a cluster, of weir or of Kafka."""

    def weir(self, command, *words, **options):
        """Runs a command of weir against these brokers. `command` may have several words."""
        return weir(*command.split(), "--bootstrap-server", self.bootstrap, *words, **options)

    def json(self, command, *words, **options):
        return json.loads(self.weir(command, *words, "--json", **options).stdout)


class Node(Process, Brokers):
    """A node run as `weir server --data`, which needs no configuration file. settings: strings NAME=VALUE."""

    binary = WEIR

    def __init__(self, directory, settings=(), flags=()):
        super().__init__(directory, [])
        self.data, self.host, self.port = self.dir / "data", "127.0.0.1", free_port()
        self.settings, self.flags = list(settings), list(flags)  # may be changed before each start

    @property
    def bootstrap(self):
        return f"{self.host}:{self.port}"

    def with_registry(self, scheme="http"):
        """From its next start on, the node serves a schema registry at the URL `registry`. scheme: "https" if the settings give it TLS."""
        self.registry_port = free_port()
        self.registry = f"{scheme}://{self.host}:{self.registry_port}"
        self.settings.append(f"schema.registry.listener={self.host}:{self.registry_port}")
        return self

    def prepare(self):
        """Returns the command for the next start."""
        settings = self.settings if VARIANT == "opt" else [SEVERAL_LOOPS, *self.settings]
        return [self.binary, "server", "--data", self.data, "--port", self.port, *self.flags,
                *(w for s in settings for w in ("--set", s))]

    def start(self, wait=True):
        self.command = self.prepare()
        super().start()
        return self.wait_ready() if wait else self

    def is_ready(self):
        return "ready for clients" in self.output()

    def wait_ready(self):
        self.wait_until("it is ready", self.is_ready)
        return self


class Member(Node):
    """A node of weir or Kafka that starts from a server.properties. Its directories are formatted before its first start.
    voters: node id -> "host:port"; the member's own entry says where it listens as a controller."""

    cluster_id = CLUSTER_ID

    def __init__(self, directory, node_id, roles, voters, settings=(), program=None):
        super().__init__(directory, settings)
        self.id, self.roles, self.voters, self.program = node_id, roles, voters, program or weir_program
        self.stop_code, self.program_settings = self.program.stop_code, self.program.settings
        self.config, self.format_flags, self.formatted = self.dir / "server.properties", [], False
        self.controller_port = int(voters[node_id].split(":")[1]) if node_id in voters else free_port()

    @property
    def controller_address(self):
        return f"{self.host}:{self.controller_port}"

    def write_config(self):
        """Writes server.properties. If a setting occurs twice, the later line wins. A line `NAME` without a value removes the setting."""
        listeners = {BROKER: f"PLAINTEXT://{self.bootstrap}", CONTROLLER: f"CONTROLLER://{self.controller_address}"}
        lines = [f"process.roles={self.roles}", f"node.id={self.id}", f"log.dirs={self.data}",
                 "listeners=" + ",".join(listeners[role] for role in self.roles.split(",")), "controller.listener.names=CONTROLLER",
                 "controller.quorum.voters=" + ",".join(f"{i}@{address}" for i, address in self.voters.items()),
                 *self.program_settings, *self.settings]
        by_name = {line.partition("=")[0]: line for line in lines}
        self.config.write_text("".join(f"{line}\n" for line in by_name.values() if "=" in line))

    def format(self):
        self.write_config()
        self.program.format("-t", self.cluster_id, "-c", self.config, *self.format_flags)
        self.formatted = True

    def switch_to(self, program):
        """The next start of the stopped member runs this program, on the same directories and with the same server.properties."""
        self.program, self.stop_code = program, program.stop_code
        return self

    def replace_disk(self):
        """Gives the stopped member an empty directory."""
        shutil.rmtree(self.data)
        self.data.mkdir()
        self.format()

    def prepare(self):
        if not self.formatted:
            self.format()
        self.write_config()
        return [*self.program.server(self.config), *self.flags]

    def is_ready(self):
        return self.program.is_ready(self)


class WeirProgram:
    """What differs between running weir and running Kafka. kafka.py has the counterpart."""

    name = "weir"
    stop_code = 0
    settings = ["quorum.election.ms=1000", SEVERAL_LOOPS]  # the time is longer than a busy machine stalls a process

    def node(self, directory, settings=()):
        return Node(directory, settings)

    def format(self, *flags):
        weir("storage", "format", *flags)

    def server(self, config):
        return [WEIR, "server", "--config", config]

    def is_ready(self, member):
        return ("ready for clients" if BROKER in member.roles else "ready as a controller") in member.output()


weir_program = WeirProgram()
