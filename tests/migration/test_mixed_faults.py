"""A cluster with brokers of both kinds gets one random fault after the other. Its brokers and its controllers keep changing their kind.
After each fault all replicas have the same batches, and the cluster answers as it did when it was all Kafka.

SEED=n repeats the order of the faults, and KAFKA=version chooses Kafka's version."""
import contextlib
import json
import os
import time

import pytest

from harness import clients, kafka
from harness.disks import Image
from harness.load import PARTITIONS, Load, end_and_check
from harness.network import Network
from harness.node import weir_program
from harness.process import run
from harness.wait import until
from migration.production import SEPARATE, Production, SecureCluster, say
from real import faults
from real.controllers import others
from real.faults import Disk, Partition
from real.random_requests import seeded_random
from real.workload import KEYED, LOAD, OFFSETS, PLAIN, TRANSACTIONAL

pytestmark = [pytest.mark.kafka, pytest.mark.soak, pytest.mark.root, pytest.mark.needs("ip"), pytest.mark.no_sanitizer]

FOR_ANY_NODE = ["kill", "restart", "pause", "power_cut", "vanish", "unplug", "cut_from_nodes", "hanging_disk"]
# Kafka doesn't recover from these by itself.
FOR_WEIR = ["flip_closed_running", "flip_active_stopped", "remove_segment_stopped", "remove_directory_stopped", "full_disk"]
FINAL_CHECK_SECONDS = 120


class World:
    """What the faults of real/faults.py work on, and the faults that only this test has."""

    def __init__(self, directory, stack, rng):
        version = os.environ.get("KAFKA") or rng.choice([kafka.VERSION, *kafka.OLDER_VERSIONS])
        say(f"KAFKA={version}")
        self.cluster, self.rng = SecureCluster(directory, SEPARATE, version, ["log.scrub.interval.ms=3000"]), rng
        self.cluster.kafka.java()  # downloads need the machine's network
        kafka.class_path(f"streams-{kafka.VERSION}")
        self.network, self.disks = Network(self.cluster), {}
        for node in self.cluster.nodes:
            self.disks[node] = Disk(stack.enter_context(Image(node.dir / "disk", 512)), None)
            node.data = self.disks[node].top.path / "data"
            faults.use_own_boot_id(node)
        stack.callback(self.cluster.kill)
        self.production = Production(self.cluster.configure(dynamic_voters=rng.random() < 0.5))
        for disk in self.disks.values():  # Kafka doesn't sync bootstrap.checkpoint when it formats a directory
            run("sync", "--file-system", disk.top.path)
        self.whole = {}

    def directory(self, node, partition):
        return next(node.data.glob(f"[ab]/{partition.topic}-{partition.index}"))

    def _cut_power(self, node):
        node.kill()
        self.disks[node].top.die()
        self.disks[node].top.back()
        faults.draw_boot_id(node)

    def _replace(self, nodes, meanwhile=lambda: None):
        for node in nodes:
            name, end = self.rng.choice([("kill", node.kill), ("stop", node.stop), ("power cut", lambda: self._cut_power(node))])
            say(f"{name}, {node.program.name} on {node.id}")
            end()
        meanwhile()
        self.production.replace(nodes, self.cluster.kafka if nodes[0].program is weir_program else weir_program)

    def replace_broker(self, meanwhile=lambda: None):
        """Both kinds remain."""
        brokers = self.cluster.brokers
        self._replace([self.rng.choice([a for a in brokers if any(a.program is b.program for b in others(brokers, a))])], meanwhile)

    def recreate_topic_while_broker_is_replaced(self):
        """The broker's old replicas have the names of the new ones."""
        def create_and_fill():
            self.cluster.weir("topics", "--create", "--topic", "again", "--replica-assignment", ",".join(["1:2:3"] * PARTITIONS))
            loads.append(Load(self.cluster, "again", f"load{len(loads)}", **LOAD).start())
            loads[-1].wait_acked()

        def delete():
            self.cluster.weir("topics", "--delete", "--topic", "again")
            until("the topic is gone", lambda: not any(path for node in self.cluster.brokers if node.alive()
                                                       for path in node.data.glob("[ab]/again-?")))

        loads = []
        create_and_fill()
        loads[0].end()
        self.replace_broker(meanwhile=lambda: (self.production.wait_progress(), delete(), create_and_fill()))
        self.production.wait_in_sync()
        loads[1].wait_acked()  # a new leader's high watermark lags until its followers fetch, and a consumer would stop there
        end_and_check(self.cluster, loads[1])
        self.production.wait_replicas_equal()
        delete()

    def replace_controllers(self):
        self._replace(self.cluster.controllers)

    def move_to_other_directories(self):
        topic, index = self.rng.choice([TRANSACTIONAL, KEYED, OFFSETS]), self.rng.randrange(PARTITIONS)
        ids = clients.partitions(self.cluster, topic)[index].replicas
        directories = [str(self.cluster.node(i).data / self.rng.choice("ab")) for i in ids]
        file = self.cluster.dir / "move.json"
        file.write_text(json.dumps({"partitions": [{"topic": topic, "partition": index, "replicas": ids, "log_dirs": directories}]}))
        say(f"{topic}-{index} moves to the directories {[directory[-1] for directory in directories]}")
        self.cluster.weir("reassign-partitions", "--execute", "--reassignment-json-file", file)

    def inject(self, name):
        brokers = self.cluster.brokers
        node = self.rng.choice([b for b in brokers if b.program is weir_program] if name in FOR_WEIR else self.cluster.nodes + brokers)
        with faults.FAULTS[name].inject(self, node, self.rng) as details:
            say(f"{name}, {node.program.name} on {node.id} {details}")
            time.sleep(self.rng.choice([0, 2, 12]))  # the longest outlasts a broker's session

    def wait_healed(self):
        workload = self.production.librdkafka
        self.production.wait_healed()
        self.production.wait_replicas_equal()
        self.production.audit()
        self.whole = {Partition(PLAIN, p): range(workload.start_of(PLAIN, p), workload.group.committed[p]) for p in range(PARTITIONS)}


@pytest.mark.timeout(0)
def test_a_mixed_cluster_heals_after_random_faults(tmp_path, capsys):
    """It runs for MINUTES."""
    end = time.time() + 60 * float(os.environ.get("MINUTES", 10)) - FINAL_CHECK_SECONDS
    with capsys.disabled(), contextlib.ExitStack() as stack:
        world = World(tmp_path, stack, seeded_random())
        # The controllers change twice in a round, so Kafka's lead most of the time, as in a real move.
        steps = [*[world.replace_broker, world.replace_controllers] * 2, world.recreate_topic_while_broker_is_replaced,
                 world.move_to_other_directories, *(lambda name=name: world.inject(name) for name in FOR_ANY_NODE + FOR_WEIR)]
        due = [world.replace_broker]
        while due:
            due.pop()()
            world.wait_healed()
            due = time.time() < end and (due or world.rng.sample(steps, len(steps)))
        world.production.end_and_check(had_power_cuts=True)
