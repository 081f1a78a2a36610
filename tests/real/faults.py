"""The faults of test_random_faults.py. Each is a context manager that takes the world, a node and random numbers, and yields a description.
Leaving it undoes the fault, except for damage, which the cluster must repair."""
import contextlib
import os
import shutil
import uuid
from collections import namedtuple

from harness.disks import delayed_syncs, frozen, full
from harness.process import run
from harness.replica_files import EPOCHS_FILE, NotWhole, batches_in, flip_bit
from real import outages
from real.controllers import METADATA_LOG, others
from real.workload import COMPACTED

# ends_process: the node whose memory is measured is spared. damages: it needs a whole cluster, so it comes first in its round.
# ends_all: no node is spared, and it is alone in its round. is_slowness: it lasts, and the partitions must take records all the while.
Fault = namedtuple("Fault", "name inject ends_process damages ends_all is_slowness", defaults=[False, False])
FAULTS = {}

Partition = namedtuple("Partition", "topic index")
Disk = namedtuple("Disk", "top below")  # the node's file system, and the one that holds its image


def fault(ends_process=False, damages=False, ends_all=False, is_slowness=False):
    def register(function):
        name = function.__name__
        FAULTS[name] = Fault(name, contextlib.contextmanager(function), ends_process, damages, ends_all, is_slowness)
        return function
    return register


# ---- processes ----

@fault(ends_process=True)
def kill(world, node, rng):
    node.kill()
    yield ""
    node.start(wait=False)


@fault(ends_process=True)
def restart(world, node, rng):
    node.stop()
    yield ""
    node.start(wait=False)


@fault()
def pause(world, node, rng):
    node.pause()
    yield ""
    node.resume()


def draw_boot_id(node):
    """The node sees this file as the kernel's boot id. A new id tells it that the page cache was lost."""
    (node.dir / "boot_id").write_text(f"{uuid.uuid4()}\n")


def use_own_boot_id(node):
    draw_boot_id(node)
    node.prefix += ["sh", "-c", 'mount --bind boot_id /proc/sys/kernel/random/boot_id && exec "$@"', "sh"]


@fault(ends_process=True)
def power_cut(world, node, rng):
    """The disk loses what wasn't synced."""
    with world.network.unplugged(node):
        node.kill()
        world.disks[node].top.die()
        world.disks[node].top.back()
        yield ""
    draw_boot_id(node)
    node.start(wait=False)


# ---- the network ----

@fault(ends_process=True)
def vanish(world, node, rng):
    with world.network.unplugged(node):
        node.kill()
        yield ""
    node.start(wait=False)


@fault()
def unplug(world, node, rng):
    with world.network.unplugged(node):
        yield ""


@fault()
def cut_from_nodes(world, node, rng):
    """Clients still reach the node."""
    rest = others(world.cluster.nodes, node)
    directions = rng.choice([["from"], ["to"], ["from", "to"]])
    for direction in directions:
        world.network.drop(*(([node], rest) if direction == "from" else (rest, [node])))
    yield f"packets {' and '.join(directions)} it"
    world.network.heal()


@fault()
def cut_from_followers(world, node, rng):
    """Clients and controllers still reach the node."""
    with world.network.broker_port_blocked(others(world.cluster.nodes, node), [node]):
        yield ""


@fault()
def cut_from_brokers(world, node, rng):
    """The same, and the node doesn't reach its leaders either."""
    rest = others(world.cluster.nodes, node)
    with world.network.broker_port_blocked(rest, [node]), world.network.broker_port_blocked([node], rest):
        yield ""


# ---- disks ----

@fault()
def full_disk(world, node, rng):
    with full(world.disks[node].top):
        yield ""


@fault()
def hanging_disk(world, node, rng):
    with frozen(world.disks[node].top):
        yield ""


@fault()
def hanging_syncs(world, node, rng):
    """Writes into the page cache mostly go on."""
    with frozen(world.disks[node].below):
        yield ""


# ---- slowness that lasts ----

@contextlib.contextmanager
def slow_disks(nodes, rng):
    ms = rng.choice([100, 200, 500, 500])
    with delayed_syncs(nodes, ms):
        yield f"{ms} ms for each sync"


@fault(is_slowness=True)
def slow_syncs(world, node, rng):
    with slow_disks([node], rng) as description:
        yield description


@fault(is_slowness=True)
def slow_syncs_on_all(world, node, rng):
    with slow_disks(world.cluster.nodes, rng) as description:
        yield description


@fault(ends_process=True, is_slowness=True)
def slow_syncs_and_kill(world, node, rng):
    with slow_disks(world.cluster.nodes, rng) as description, FAULTS["kill"].inject(world, node, rng):
        yield description


@fault(damages=True, is_slowness=True)
def slow_syncs_and_election(world, node, rng):
    """The active controller is unplugged, whichever node that is. One of the two other voters has slow syncs, or both have."""
    active = world.cluster.active_controller()
    slow = rng.sample(others(world.cluster.nodes, active), rng.randint(1, 2))
    with slow_disks(slow, rng) as description, world.network.unplugged(active):
        yield f"{description} of {[each.id for each in slow]}, and node {active.id} is unplugged"


@fault(is_slowness=True)
def full_link(world, node, rng):
    is_outgoing, mb_per_s, queue_ms = rng.choice([True, False]), rng.choice([1, 5]), rng.choice([50, 250])
    with world.network.full_link(node, is_outgoing, mb_per_s, queue_ms):
        yield f"{mb_per_s} MB/s {'from' if is_outgoing else 'to'} it, with a queue of {queue_ms} ms"


@fault(ends_process=True, damages=True, is_slowness=True)
def copy_over_full_link(world, node, rng):
    """The node has lost all its replicas, and copies them anew."""
    node.kill()
    for partition in world.whole:
        shutil.rmtree(world.directory(node, partition))
    with FAULTS["full_link"].inject(world, node, rng) as description:
        node.start(wait=False)
        yield description


# ---- damage ----

SECTOR = 512


class Segment:
    """A segment's open .log file. It stays the same file if the node compacts the log meanwhile."""

    def __init__(self, path, whole):
        self.path, self.file, self.all = path, path.open("r+b"), []
        with contextlib.suppress(NotWhole):  # the node may be appending
            self.all.extend(batches_in(path, self.file.read()))
        self.batches = [batch for batch in self.all if batch.first in whole and batch.end - 1 in whole]

    def __str__(self):
        return f"{self.path.parent.name}/{self.path.name}"


class Replica:
    """The segments of one replica that have batches which may be damaged: all replicas have these, and the consumer group has read them."""

    def __init__(self, world, node, partition):
        self.directory, self.segments = world.directory(node, partition), []
        for path in sorted(self.directory.glob("*.log")):
            with contextlib.suppress(FileNotFoundError):
                self.segments.append(Segment(path, world.whole[partition]))
        self.closed = [s for s in self.segments[:-1] if s.batches and s.batches[-1] == s.all[-1]]
        self.active = [s for s in self.segments[-1:] if s.batches]

    def close(self):
        for segment in self.segments:
            segment.file.close()


def flip_in(segments, rng, spared):
    """Flips a bit of a batch whose offset isn't in `spared`, and adds that. Every second flip hits a header."""
    places = [(segment, batch) for segment in segments for batch in segment.batches if batch.first not in spared]
    if not places:
        return None
    segment, batch = rng.choice(places)
    byte, bit = rng.randrange(rng.choice([61, len(batch.data)])), rng.randrange(8)
    flip_bit(segment.file, batch.at + byte, bit)
    spared.add(batch.first)
    return f"{segment}: bit {bit} of byte {byte} of the batch with offset {batch.first} at position {batch.at}"


def flip_active(replica, rng):
    return flip_in(replica.active, rng, set())


def flip_closed(replica, rng):
    return flip_in(replica.closed, rng, set())


def zero_sectors(replica, rng):
    """Up to eight, as far as they hold batches that may be damaged."""
    if not replica.closed + replica.active:
        return None
    segment = rng.choice(replica.closed + replica.active)
    sector, last = rng.choice(segment.batches).at // SECTOR, segment.batches[-1]
    start, end = max(sector * SECTOR, segment.batches[0].at), min((sector + rng.randint(1, 8)) * SECTOR, last.at + len(last.data))
    os.pwrite(segment.file.fileno(), bytes(end - start), start)
    return f"{segment}: zeros from position {start} to {end - 1}"


def flip_in_file(path, rng):
    with contextlib.suppress(FileNotFoundError), path.open("r+b") as file:
        if size := os.fstat(file.fileno()).st_size:
            byte, bit = rng.randrange(size), rng.randrange(8)
            flip_bit(file, byte, bit)
            return f"{path.parent.name}/{path.name}: bit {bit} of byte {byte}"
    return None


def flip_index(replica, rng):
    paths = [segment.path.with_suffix(suffix) for segment in replica.closed + replica.active for suffix in (".index", ".timeindex")]
    return flip_in_file(rng.choice(paths), rng) if paths else None


def flip_epochs(replica, rng):
    return flip_in_file(replica.directory / EPOCHS_FILE, rng)


def cut_in(segments, rng):
    if not segments:
        return None
    segment = rng.choice(segments)
    batch = rng.choice(segment.batches)
    size = batch.at + (rng.randrange(1, len(batch.data)) if rng.random() < 0.7 else 0)
    os.ftruncate(segment.file.fileno(), size)
    return f"{segment}: cut to {size} bytes, {size - batch.at} into the batch with offset {batch.first}"


def cut_active(replica, rng):
    return cut_in(replica.active, rng)


def cut_closed(replica, rng):
    return cut_in(replica.closed, rng)


def remove_files(segments, suffixes, rng):
    if not segments:
        return None
    segment = rng.choice(segments)
    for suffix in suffixes:
        segment.path.with_suffix(suffix).unlink(missing_ok=True)
    return f"{segment}: removed {' '.join(suffixes)}"


def remove_segment(replica, rng):
    suffixes = rng.choice([[".log"], [".log", ".index", ".timeindex", ".txnindex"]])
    return remove_files(replica.closed + replica.active, suffixes, rng)


def remove_index(replica, rng):
    return remove_files(replica.closed + replica.active, rng.sample([".index", ".timeindex", ".txnindex"], rng.randint(1, 3)), rng)


def remove_epochs(replica, rng):
    with contextlib.suppress(FileNotFoundError):
        (replica.directory / EPOCHS_FILE).unlink()
        return f"{replica.directory.name}/{EPOCHS_FILE}"
    return None


def remove_directory(replica, rng):
    shutil.rmtree(replica.directory)
    return replica.directory.name


def remove_any_files(replica, rng):
    paths = sorted(replica.directory.iterdir())
    removed = rng.sample(paths, rng.randint(0, len(paths)))
    for path in removed:
        path.unlink()
    return removed and f"{replica.directory.name}: removed {' '.join(path.name.lstrip('0') for path in removed)}"


def damage_some_replica(world, node, rng, damage):
    """Tries the partitions in a random order, until one has what damage() needs."""
    for partition in rng.sample(list(world.whole), len(world.whole)):
        with contextlib.closing(Replica(world, node, partition)) as replica:
            if description := damage(replica, rng):
                return description
    return "nothing to damage yet"


def add_damage_fault(damage, running):
    def while_running(world, node, rng):
        yield damage_some_replica(world, node, rng, damage)

    def while_stopped(world, node, rng):
        end = rng.choice([node.kill, node.stop])
        end()
        yield f"after {end.__name__}, {damage_some_replica(world, node, rng, damage)}"
        node.start(wait=False)

    name = f"{damage.__name__}_{'running' if running else 'stopped'}"
    FAULTS[name] = Fault(name, contextlib.contextmanager(while_running if running else while_stopped), not running, True)


# The end of a running node's active segment may have the only copy of a batch.
for each in (flip_active, flip_closed, flip_index, flip_epochs, zero_sectors, cut_closed, remove_epochs):
    add_damage_fault(each, running=True)
DAMAGES = (flip_active, flip_closed, flip_index, flip_epochs, zero_sectors, cut_active, cut_closed,
           remove_segment, remove_index, remove_epochs, remove_directory, remove_any_files)
for each in DAMAGES:
    add_damage_fault(each, running=False)


@fault(damages=True)
def flip_in_several_replicas(world, node, rng):
    """Two or all three replicas of a partition, in different batches. A compacted log is copied whole, so one replica of it is spared."""
    partition, spared, descriptions = rng.choice(list(world.whole)), set(), []
    for victim in [node, *rng.sample(others(world.cluster.nodes, node), 1 if partition.topic in COMPACTED else rng.randint(1, 2))]:
        with contextlib.closing(Replica(world, victim, partition)) as replica:
            descriptions.append(f"node {victim.id}, {flip_in(replica.segments, rng, spared)}")
    yield "; ".join(descriptions)


# ---- outages of all nodes, with one bad disk ----

@contextlib.contextmanager
def all_down(world, rng):
    """The disks keep all that was written, so the two intact ones have each acknowledged record between them."""
    nodes, how = world.cluster.nodes, rng.choice(["stop", "kill", "reboot"])
    world.has_had_outage = True
    (outages.stop if how == "stop" else outages.kill)(*rng.sample(nodes, len(nodes)))
    yield f"after a {how} of all"
    for node in rng.sample(nodes, len(nodes)):
        if how == "reboot":
            draw_boot_id(node)
        node.start(wait=False)


@fault(damages=True, ends_all=True)
def outage_and_damage(world, node, rng):
    """Each replica of the node gets some kind of damage."""
    with all_down(world, rng) as description:
        for partition in world.whole:
            with contextlib.closing(Replica(world, node, partition)) as replica:
                description += f"; {rng.choice(DAMAGES)(replica, rng)}"
        yield description


@fault(damages=True, ends_all=True)
def outage_and_lost_cache(world, node, rng):
    with all_down(world, rng) as description:
        world.disks[node].top.die()
        world.disks[node].top.back()
        yield description


@fault(damages=True, ends_all=True)
def outage_and_new_disk(world, node, rng):
    with all_down(world, rng) as description:
        node.format_flags = ["--ignore-formatted"]  # its metadata may be on another disk
        node.replace_disk()
        yield description


@fault(damages=True, ends_all=True)
def outage_and_earlier_disk(world, node, rng):
    """The metadata stays as it is: a voter must not forget while an election is under way."""
    node.kill()
    earlier = shutil.copytree(node.data, node.dir / "earlier", ignore=shutil.ignore_patterns(METADATA_LOG))
    node.start()
    world.wait_healed()
    with all_down(world, rng) as description:
        if (node.data / METADATA_LOG).exists():
            shutil.move(node.data / METADATA_LOG, earlier)
        outages.put_back(earlier, node.data)
        run("sync", "--file-system", node.data)
        yield description
