"""The row for a slow disk (harness/model_disk.py). Its nodes hardly use the processor, so they run side by side, each on its own disk."""
from concurrent.futures import ProcessPoolExecutor

import systems
from frame import Figure, Row, Target
from harness import model_disk
from sites import one_node

SECONDS = 40  # each turn has a checkpoint, and the kernel's own write-back
SETTINGS = ["log.flush.offset.checkpoint.interval.ms=30000"]
CASES = {"ext4": ("ext4", 0.4), "xfs": ("xfs", 0.4), "ext4_over": ("ext4", 2), "xfs_over": ("xfs", 2)}  # file system, load


def slow_disk(site):
    def turn(seconds):
        with ProcessPoolExecutor(len(CASES)) as clients:
            results = {case: clients.submit(model_disk.offer, nodes[case].bootstrap, load, seconds) for case, (_, load) in CASES.items()}
            return {f"{case}_{key}": value for case, figures in results.items() for key, value in figures.result().items()}

    nodes = {case: model_disk.start_node(systems.new_directory(f"slow-disk-{case}"), file_system, SETTINGS, site.program)
             for case, (file_system, _) in CASES.items()}
    yield turn


def own_site(program):
    """No other row shares it, so the disks are gone before the next row begins."""
    return one_node(program)


def figures(key, name):
    return [Figure(f"{key}_slow_p99", "ms", f"{name}, 40 % busy: 99th percentile of a produce", Target(50), latency=True),
            Figure(f"{key}_other_p99", "ms", f"{name}, 40 % busy: that of a produce to another disk", Target(50), latency=True),
            Figure(f"{key}_over_other_p99", "ms", f"{name}, offered twice its speed: that of a produce to another disk", Target(50), latency=True),
            Figure(f"{key}_over_slow_mb_per_s", "MB/s", f"{name}, offered twice its speed: what it accepts", Target(4.5))]


ROWS = [Row("slow_disk", "one node with a disk of 5 MB/s", slow_disk, figures("ext4", "ext4") + figures("xfs", "XFS"), site=own_site,
            seconds=SECONDS, cost=None, systems=("weir",))]
