"""Three nodes with the default timeouts get one round of faults after the other (faults.py), while clients work (workload.py).

 1. During a single fault, all partitions take records again soon. While syncs are slow or a link is full, they do so again and again.
 2. After each round the cluster heals by itself: `weir status` is content, and the files of all replicas are whole and equal.
 3. No acknowledged record is lost, duplicated or reordered, and no deleted key comes back. One producer is Java's, with its defaults.
 4. Memory is flat after the first five minutes. A restart would hide a leak, so one node gets only the faults that its process survives.
    Outages of all nodes come in the last quarter of the time, when memory is no longer measured. Slow syncs and full links
    come again between those outages, and then all three nodes have 16 serving loops.

SEED=n repeats the order of the faults, and FAULTS=name,... allows only these."""
import collections
import contextlib
import http.client
import itertools
import os
import random
import re
import shutil
import statistics
import time
from pathlib import Path

import pytest

from harness import process
from harness.cluster import Cluster
from harness.disks import Image, allow_delayed_syncs
from harness.kafka import JavaProducer
from harness.load import PARTITIONS
from harness.network import Network
from harness.node import weir_program
from harness.replica_files import NotWhole, check_indexes_and_epochs, compare_replicas
from harness.wait import until
from real.controllers import FREQUENT_SNAPSHOTS, others, wait_for_voters
from real.faults import FAULTS, Disk, Partition, use_own_boot_id
from real.outages import is_content
from real.random_requests import seeded_random
from real.workload import COMPACTED, KEYED, OFFSETS, PLAIN, TRANSACTION_STATE, TRANSACTIONAL, Workload

pytestmark = [pytest.mark.root, pytest.mark.java, pytest.mark.needs("ip", "tc", "fsfreeze"), pytest.mark.no_sanitizer]

GIVE_WAY_SECONDS = 25  # less than replica.lag.time.max.ms, after which even a leader that is told nothing drops a follower
AUDIT_SECONDS, FINAL_CHECK_SECONDS = 60, 45
SLOWNESS_SECONDS = [5, 10, 20]
WARM_UP_MINUTES, MEASURED_MINUTES_MIN = 5, 6
MANY_LOOPS = "num.serving.threads=16"  # those of a machine with 128 cores
# In a run of 30 minutes, some 100 faults lie between the figures that are compared. So a leak of 2 KiB for each fault fails the test.
GROWTH_MAX = {"heap": 128 << 10, "resident": 512 << 10, "files": 10}
METRICS_PORT = 9404

SETTINGS = [
    *(setting.partition("=")[0] for setting in weir_program.settings),  # without the other tests' longer timeouts
    "min.insync.replicas=2", "group.initial.rebalance.delay.ms=0",
    f"offsets.topic.num.partitions={PARTITIONS}", "transaction.state.log.num.partitions=1",
    # What takes minutes or days by default happens within seconds.
    "log.scrub.interval.ms=3000", "log.flush.offset.checkpoint.interval.ms=2000", "log.cleaner.backoff.ms=2000",
    "log.retention.check.interval.ms=5000", "log.segment.delete.delay.ms=1000", "leader.imbalance.check.interval.seconds=3",
    *FREQUENT_SNAPSHOTS, "metadata.log.segment.ms=30000",  # each batch of the metadata log takes memory until its segment is deleted
    "events.max.bytes=65536",  # the history of events is full before the memory is measured
    # Longer than any round. A replica that is away for longer misses tombstones, as in Kafka.
    "log.cleaner.delete.retention.ms=90000"]

WATCHED = [*(Partition(topic, p) for topic in (PLAIN, TRANSACTIONAL, KEYED, OFFSETS) for p in range(PARTITIONS)),
           Partition(TRANSACTION_STATE, 0)]


class World:
    """The cluster, its machines and its clients. whole: partition -> the offsets that all replicas had when the cluster last healed."""

    def __init__(self, directory, stack, measures_memory=True):
        JavaProducer.build()  # before the test gets its private network
        self.cluster = Cluster(directory, settings=SETTINGS)
        self.has_had_outage = False  # after an outage of all nodes, weir can't always prove that nothing is lost, and warns
        self.network, self.disks, self.survivor = Network(self.cluster), {}, self.cluster.node(1)
        for node in self.cluster.nodes:
            below = stack.enter_context(Image(node.dir / "below", 160))
            # Otherwise the other nodes' namespaces keep a dead disk mounted, and their processes can't end while `below` is frozen.
            process.run("mount", "--make-shared", below.path)
            self.disks[node] = Disk(stack.enter_context(Image(below.path / "disk", 96)), below)
            node.data = self.disks[node].top.path / "data"
            use_own_boot_id(node)
            allow_delayed_syncs(node)
        self.cluster.node(2).settings.append(f"metadata.log.dir={self.cluster.node(2).dir}/metadata")  # the others have a single disk
        # The memory of 16 loops takes ten minutes to level off, so the node that is measured has two.
        for node in self.cluster.nodes:
            node.settings.append("num.serving.threads=2" if measures_memory and node is self.survivor else MANY_LOOPS)
        self.survivor.settings.append(f"metrics.listener={self.survivor.host}:{METRICS_PORT}")
        stack.push(self._keep_files_after_a_failure)
        self.workload = Workload(self.cluster.start())
        self.workload.add_java_producer()
        self.whole = dict.fromkeys(WATCHED, range(0))

    def _keep_files_after_a_failure(self, failure, *details):
        if failure:
            self.cluster.kill()
            for node in self.cluster.nodes:
                shutil.copytree(node.data, node.dir / "data")

    def directory(self, node, partition):
        return node.data / f"{partition.topic}-{partition.index}"

    def _compare_replicas(self, partition):
        start, directories = self.workload.start_of(*partition), [self.directory(node, partition) for node in self.cluster.nodes]
        for directory in directories:
            check_indexes_and_epochs(directory, range(start, self.whole[partition].stop))
        return range(start, compare_replicas(directories, start, self.whole[partition].stop, partition.topic in COMPACTED))

    def wait_healed(self):
        """Returns the seconds that the cluster has needed. It also waits for the clients, which have timers of their own."""
        began, found = time.monotonic(), {}

        def has_healed():
            for node in self.cluster.nodes:
                assert node.alive(), f"node {node.id} has exited"
            for partition in WATCHED:
                if partition not in found:
                    found[partition] = self._compare_replicas(partition)
            for node in self.cluster.nodes:
                if not is_content(node, may_warn_of_loss=self.has_had_outage, has_tiny_disks=True):
                    status = node.weir("status", code=None)
                    raise NotWhole(f"`weir status` at node {node.id}: {status.stdout}{status.stderr}")
            return True

        until("the cluster heals", has_healed, ignore=NotWhole, longest_pause=0.5)
        wait_for_voters(self.cluster, self.cluster.nodes)
        seconds, self.whole = time.monotonic() - began, found
        self.workload.wait_progress([found[Partition(PLAIN, p)].stop for p in range(PARTITIONS)])
        return seconds

    def measure_survivor(self):
        with contextlib.closing(http.client.HTTPConnection(self.survivor.host, METRICS_PORT)) as connection:
            connection.request("GET", "/metrics")
            heap = re.search(r"^weir_heap_bytes (\S+)", connection.getresponse().read().decode(), re.M)[1]
        return {"heap": float(heap), "resident": self.survivor.memory(), "files": self._count_other_files()}

    def _count_other_files(self):
        """The survivor's descriptors, without the first for each file of a segment that still exists: it keeps those open for a while."""
        targets = []
        for link in Path(f"/proc/{self.survivor.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                targets.append(os.readlink(link))
        return len(targets) - len({target for target in targets if target.endswith((".log", "index"))})

    def end_and_check(self):
        """Returns the number of acknowledged records."""
        acknowledged = self.workload.end_and_check()
        self.cluster.stop()
        for partition in WATCHED:
            self._compare_replicas(partition)
        return acknowledged


class Run:
    """Runs rounds of faults, prints each, and keeps the figures for the summary."""

    def __init__(self, world):
        self.world, self.began, self.acknowledged = world, time.monotonic(), None
        self.faults, self.outages, self.healings = collections.Counter(), collections.Counter(), collections.Counter()
        self.memory = collections.defaultdict(list)  # minute -> the survivor's figures after each round
        self._audited = self.began
        world.workload.wait_progress([1] * PARTITIONS)
        world.wait_healed()

    def _say(self, text):
        print(time.strftime("%H:%M:%S", time.gmtime()), text, flush=True)

    def _check_writable(self, fault, nodes, since, seconds):
        """Waits until all partitions have taken a record, and repeats that for `seconds`."""
        end = time.monotonic() + seconds
        while True:
            self.world.workload.wait_writable(nodes, GIVE_WAY_SECONDS)
            self.outages[fault.name] = max(self.outages[fault.name], time.monotonic() - since)
            if time.monotonic() >= end:
                return
            time.sleep(0.2)
            since = time.monotonic()

    def round(self, faults, rng):
        """Injects the faults, each into another node, and undoes them."""
        world, victims = self.world, []
        with contextlib.ExitStack() as stack:
            for fault in faults:
                spared = [world.survivor] if fault.ends_process else []
                victims.append(rng.choice(others(world.cluster.nodes, *victims, *spared)))
                began = time.monotonic()
                details = stack.enter_context(fault.inject(world, victims[-1], random.Random(rng.random())))
                self._say(f"{fault.name}, node {victims[-1].id} {details}")
                self.faults[fault.name] += 1
            lasts = rng.choice(SLOWNESS_SECONDS) if any(f.is_slowness for f in faults) else 0
            if len(faults) == 1 and not faults[0].ends_all:
                self._check_writable(fault, others(world.cluster.nodes, *victims) + victims, began, lasts)
            else:
                time.sleep(lasts)
            time.sleep(rng.choice([0, 0.5, 2, 6]))
        seconds = world.wait_healed()
        self._say(f"    healed in {seconds:.1f} s")
        duplicates = world.workload.count_duplicates()
        assert not any(duplicates.values()), f"records are stored twice: {duplicates}"
        for fault in faults:
            self.healings[fault.name] = max(self.healings[fault.name], seconds)
        if not any(FAULTS[name].ends_all for name in self.faults):
            self.memory[int(time.monotonic() - self.began) // 60].append(world.measure_survivor())
        if time.monotonic() - self._audited > AUDIT_SECONDS:
            world.workload.audit()
            world.wait_healed()
            self._audited = time.monotonic()

    def rounds_until(self, deadline, rounds, rng):
        for faults in rounds:
            self.round(faults, rng)
            if time.time() > deadline:
                return

    def _median(self, figure, minutes):
        return statistics.median(sample[figure] for minute in minutes for sample in self.memory[minute])

    def growth(self):
        """Figure -> its rise from the first third of the minutes after the warm-up to the last third. Empty if the run was too short."""
        minutes = [minute for minute in self.memory if minute >= WARM_UP_MINUTES]
        third = len(minutes) // 3
        return {f: self._median(f, minutes[-third:]) - self._median(f, minutes[:third]) for f in GROWTH_MAX} if third >= 2 else {}

    def summary(self):
        yield f"{'fault':28}{'times':>6}{'longest outage':>16}{'longest healing':>17}"
        for name, count in sorted(self.faults.items()):
            outage = f"{self.outages[name]:.1f} s" if name in self.outages else "-"
            yield f"{name:28}{count:6}{outage:>16}{self.healings[name]:15.1f} s"
        yield f"{'minute':>6}{'heap':>12}{'resident':>13}{'files':>7}   of node {self.world.survivor.id}, before its first restart"
        for minute in self.memory:
            heap, resident, files = (self._median(figure, [minute]) for figure in GROWTH_MAX)
            yield f"{minute + 1:6}{heap / 1024:8.0f} KiB{resident / 1024:9.0f} KiB{files:7.0f}"
        yield f"growth after minute {WARM_UP_MINUTES}: {self.growth() or 'the run was too short to tell'}"
        yield (f"{sum(self.faults.values())} faults in {(time.monotonic() - self.began) / 60:.1f} minutes; the longest healing took "
               f"{max(self.healings.values(), default=0):.1f} s")
        yield f"duplicates of each producer: {self.world.workload.count_duplicates()}"
        if self.acknowledged:
            yield f"{self.acknowledged} records were acknowledged, and all of them were read"


def random_rounds(rng, faults):
    """Each fault comes once before any comes again. Every fourth has a second one beside it."""
    while faults:
        for fault in rng.sample(faults, len(faults)):
            second = [f for f in faults if not f.damages and f is not fault and not fault.ends_all]
            yield [fault, rng.choice(second)] if second and rng.random() < 0.25 else [fault]


def interleave(outages, slowness):
    """A round of slowness takes as long as several outages, so it follows only every fourth outage."""
    for n, outage in enumerate(outages):
        yield outage
        if n % 4 == 0:
            yield from itertools.islice(slowness, 1)


def test_the_cluster_heals_after_three_fixed_faults(tmp_path):
    """It keeps the long test working."""
    rng = random.Random(1)
    with contextlib.ExitStack() as stack:
        run = Run(World(tmp_path, stack))
        for name in ("vanish", "flip_in_several_replicas", "outage_and_damage"):
            run.round([FAULTS[name]], rng)
        run.world.workload.audit()
        run.world.end_and_check()


@pytest.mark.soak
@pytest.mark.timeout(0)
def test_the_cluster_heals_after_random_faults(tmp_path, capsys):
    """It runs for MINUTES."""
    minutes = float(os.environ.get("MINUTES", 3))
    end = time.time() + 60 * minutes - FINAL_CHECK_SECONDS
    faults = [FAULTS[name] for name in os.environ.get("FAULTS", ",".join(FAULTS)).split(",")]
    with capsys.disabled(), contextlib.ExitStack() as stack:
        rng, run = seeded_random(), Run(World(tmp_path, stack, measures_memory=minutes >= WARM_UP_MINUTES + MEASURED_MINUTES_MIN))
        stack.callback(lambda: print("", *run.summary(), sep="\n"))
        of_one, of_all = [f for f in faults if not f.ends_all], [f for f in faults if f.ends_all]
        run.rounds_until(end - (end - time.time()) / 4, random_rounds(rng, of_one), rng)
        if of_all:
            run.world.survivor.settings.append(MANY_LOOPS)  # from the first outage on
            slow = random_rounds(rng, [f for f in faults if f.is_slowness])
            run.rounds_until(end, interleave(random_rounds(rng, of_all), slow), rng)
        else:
            run.rounds_until(end, random_rounds(rng, of_one), rng)
        run.acknowledged = run.world.end_and_check()
    if not run.growth():
        pytest.skip("not reached: the run was too short for the check of memory")
    assert not {figure: rise for figure, rise in run.growth().items() if rise > GROWTH_MAX[figure]}, "memory or open files grow"
