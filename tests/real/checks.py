"""The checks, in the order in which they run: name -> function that gets a new directory."""
import os
import subprocess

import apart
import brokers
import copies
import disk
import emptied
import forming
import door
import hostile
import kill
import limits
import lost
import monitoring
import moves
import quorum
import replicas
import secured
import split
import sweep
import sweep_load
import takeover
import transactions
import vanish
import voters
from node import Node


def kill9(directory):
    with Node(directory) as node:
        return kill.kill_rounds(node, int(os.environ.get("ROUNDS", "10")))


def demo_runs(directory):
    """`make demo` loses no record, and leaves no process and no directory."""
    demo = subprocess.run([os.path.join(os.path.dirname(__file__), "demo.py"), "10"], text=True, capture_output=True, timeout=120,
                          env={**os.environ, "TMPDIR": directory})
    line = demo.stdout.splitlines()[-1]
    assert demo.returncode == 0 and " lost 0 " in line, demo.stdout + demo.stderr
    left = subprocess.run(["pgrep", "-f", directory], text=True, capture_output=True).stdout.split()
    assert not os.listdir(directory) and not left, f"left behind: {os.listdir(directory)}, processes {left}"
    return " ".join(line.split())


def against(check, build):
    """A check with one node, which must stop cleanly afterwards, because its sanitizers report at the end, too."""
    def run(directory):
        with Node(directory, build) as node:
            said = check(node)
            node.stop()
            return said
    return run


ALL = {
    "kill9": kill9,
    "signals": disk.signals,
    "other-boot": disk.other_boot,
    "disk-full": disk.full,
    "disk-full-all": disk.full_all,
    "disk-full-start": disk.full_start,
    "disk-unsynced": disk.unsynced,
    "disk-dying": disk.dying,
    "disk-moved": disk.swapped,
    **{c.__name__.replace("_", "-"): c for c in (lost.metadata_cut, lost.metadata_gone, lost.metadata_cut_voter, lost.directory_gone)},
    "disk-damaged": disk.damaged,
    **{f"limits-{c.__name__.replace('_', '-')}": c for c in (limits.files, limits.starts)},
    "half-open": vanish.half_open,
    **{f"apart-{c.__name__}": c for c in (apart.one_and_two, apart.three_and_two, apart.broker_killed,
                                          apart.controller_killed, apart.away, apart.rotten, apart.waits)},
    **{f"quorum-{c.__name__.replace('_', '-')}": c for c in (
        quorum.form, quorum.kill_leader, quorum.kill_majority, quorum.pause_leader, quorum.pause_follower,
        quorum.restart_all, quorum.recover_one, quorum.strangers, quorum.disk_breaks,
        quorum.disk_full_at_start)},
    **{c.__name__.replace('_', '-'): c for c in (emptied.emptied, emptied.emptied_both)},
    **{f"forming-{c.__name__}": c for c in (forming.form, forming.grow, forming.killed, forming.replaced)},
    "voters-come-and-go": voters.come_and_go,
    **{f"brokers-{c.__name__}": c for c in (brokers.forward, brokers.fences)},
    **{f"takeover-{c.__name__}": c for c in (takeover.large, takeover.killed, takeover.paused)},
    **{f"replicas-{c.__name__.replace('_', '-')}": c for c in (replicas.killed_leader, replicas.orders, replicas.paused, replicas.rolling)},
    **{f"moves-{c.__name__.replace('_', '-')}": c for c in (moves.between_brokers, moves.drained, moves.between_directories)},
    "secured-cluster": secured.cluster,
    "kerberos-cluster": secured.kerberos_cluster,
    "transactions-killed": transactions.killed_coordinator,
    "transactions-all-killed": transactions.all_killed,
    "transactions-from-follower": transactions.from_follower,
    "demo": demo_runs,
    "monitoring": monitoring.alerts,
    "monitoring-roles": monitoring.roles,
    **{f"copies-{c.__name__}": c for c in (copies.week, copies.damaged, copies.rotten, copies.textbook)},
    **{f"split-{c.__name__.replace('_', '-')}": c for c in (split.combined, split.apart, split.one_way)},
    **{f"door-{c.__name__}": c for c in (door.hostile, door.traitor)},
    **{f"hostile-{c.__name__}": against(c, "asan") for c in (hostile.frames, hostile.bodies, hostile.batches)},
    **{f"hostile-{c.__name__}": against(c, "opt") for c in (hostile.bombs, hostile.slow, hostile.deaf, hostile.idle,
                                                            hostile.huge, hostile.many)},
    "sweep": sweep.sweep,
    "sweep-in-order": sweep.in_order,
}

# Tests that take long or need a browser. `run.py --long` and `make interop-full` run them.
LONG = {
    **{f"moves-{c.__name__.replace('_', '-')}-long": moves.large(c) for c in (
        moves.between_brokers, moves.drained, moves.between_directories)},
    "sweep-long": lambda directory: sweep.sweep(directory, long=True),
    "sweep-under-load": sweep_load.under_load,
    "monitoring-faults": monitoring.faults,
    "monitoring-many": monitoring.many,
    "monitoring-page": monitoring.page,
}

# With ThreadSanitizer a node is some ten times slower.
TSAN = {
    "tsan-restarts": lambda directory: disk.signals(directory, "tsan", 20),
    **{f"tsan-{name}": lambda directory, c=c: c(directory, "tsan") for name, c in (
        ("quorum", quorum.kill_leader), ("voters", voters.come_and_go), ("emptied", emptied.emptied),
        ("disk-breaks", quorum.disk_breaks), ("forward", brokers.forward), ("presence", brokers.fences),
        ("restart-all", quorum.restart_all), ("apart", apart.three_and_two), ("door", door.hostile),
        ("snapshots", apart.away))},
    **{f"tsan-{c.__name__}": against(c, "tsan") for c in (hostile.batches, hostile.deaf)},
}
