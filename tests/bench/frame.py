"""What a row of the benchmark is, and how it is measured: warm up, then take three turns. README.md has an example."""
import contextlib
import os
import sys
import time
from dataclasses import dataclass
from typing import Callable

import warmth
from measure import Machine
from sites import three_nodes

TURNS = 3
WARM_UP_TURN_S = 5
WARM_UP_LIMIT_S = 600
PRIMER_LIMIT_S = 180
COMPILERS_NICE = -10


@dataclass(frozen=True)
class Target:
    """A limit for weir's median: in the figure's unit, or as a multiple of the same figure `of` "floor" or "kafka". For a rate it is the
    least, for all else the most."""
    limit: float
    of: str = None


@dataclass(frozen=True)
class Figure:
    key: str  # in what a turn returns
    unit: str  # a rate's ends in "/s"
    what: str
    target: Target = None
    latency: bool = False  # on a saturated machine it shows the queue for a core, and so gives no gain
    headline: bool = False  # README.md always shows it


@dataclass(frozen=True)
class Row:
    name: str
    what: str
    work: Callable  # a generator work(site): prepares, yields a function turn(seconds) that returns a dict of figures, and cleans up
    figures: list
    site: Callable = three_nodes  # site(program) starts the nodes. Rows with the same function run on the same nodes, one after the other.
    seconds: float = 5  # of a measured turn
    cost: str = "us"  # the key of the figure that must stop falling. None: there is no warm-up, and so no gain, unless `is_start`.
    floor: Callable = None  # floor(seconds) does a turn with bare system calls, and returns figures under the same keys
    primer: Callable = None  # like `work`: the row's kinds of requests, but small and many. Kafka's warm-up begins with it.
    systems: tuple = ("weir", "kafka")
    published: bool = True
    has_java_client: bool = False  # then weir needs a warm-up too
    is_start: bool = False  # it measures the start of a process, which is never warm for its users either

    @property
    def has_headline(self):
        return any(figure.headline for figure in self.figures)


def show(site, row, phase, figures):
    print(time.strftime("%T"), row.name, site.system, f"{phase}:", *(f"{key}={value:.4g}" for key, value in figures.items()),
          file=sys.stderr, flush=True)
    return figures


def observed(site, turn, seconds):
    """Takes a turn, and adds how busy the machine and the compilers were. A turn that also prepares or waits returns its own, from a Span."""
    machine, cpu, compilers = Machine(), site.meter.cpu(), site.meter.compilers()
    figures = turn(seconds)
    cpu, compilers = site.meter.cpu() - cpu, site.meter.compilers() - compilers
    return {"busy": machine.busy(), "compiling": compilers / cpu if cpu > 0 else 0, **figures}


@contextlib.contextmanager
def compilers_first(site):
    """On a saturated machine the compilers compete with a hundred threads that run slow code. As root, we let them go first."""
    def set_nice(value):
        for thread in site.meter.compiler_threads():
            with contextlib.suppress(PermissionError):
                os.setpriority(os.PRIO_PROCESS, int(thread.name), value)

    set_nice(COMPILERS_NICE)
    try:
        yield
    finally:
        set_nice(os.nice(0))


def prime(site, row, scale):
    """A JVM optimizes a method after some ten thousand calls, which a row with few requests would take very long to make."""
    end = time.monotonic() + PRIMER_LIMIT_S * scale ** 2
    with contextlib.contextmanager(row.primer)(site) as turn:
        while True:
            figures = show(site, row, "primer", observed(site, turn, WARM_UP_TURN_S * scale))
            if figures["compiling"] <= warmth.MOST_COMPILING or time.monotonic() > end:
                return


def warm_up(site, row, turn, scale):
    """Returns whether the system became warm. Without a JVM that takes one turn, which creates the files."""
    has_jvm = site.system == "kafka" or row.has_java_client
    turns, end = [], time.monotonic() + WARM_UP_LIMIT_S * scale ** 2  # a short run can't warm Kafka, so it hardly tries
    if row.primer and site.system == "kafka":
        prime(site, row, scale)
    while not turns or time.monotonic() < end:
        figures = show(site, row, "warm-up", observed(site, turn, min(row.seconds, WARM_UP_TURN_S) * scale))
        turns.append(warmth.Turn(figures[row.cost], figures["compiling"]))
        if not has_jvm or warmth.is_warm(turns):
            return True
    return False


def measure(site, row, scale):
    """The result of one row for one system. weir's turns alternate with those of the floor."""
    result = {"turns": [], "floor": []}
    with contextlib.contextmanager(row.work)(site) as turn:
        began = time.monotonic()
        with compilers_first(site):
            result["warm"] = warm_up(site, row, turn, scale) if row.cost else row.is_start
        result["warm_up_s"] = time.monotonic() - began
        for _ in range(TURNS):
            result["turns"].append(show(site, row, "turn", observed(site, turn, row.seconds * scale)))
            if row.floor and site.system == "weir":
                result["floor"].append(show(site, row, "floor", row.floor(row.seconds * scale)))
    return result
