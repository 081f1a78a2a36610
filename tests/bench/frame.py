"""What a row of the benchmark is, and how it is measured: warm up, then take turns. README.md has an example."""
import contextlib
import os
import sys
import time
from dataclasses import dataclass
from typing import Callable

import warmth
from measure import Machine
from sites import three_nodes

WARM_UP_TURN_S = 5
WARM_UP_LIMIT_S = 240
PRIMER_LIMIT_S = 90
AFTER_PAUSE_S = 0.5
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
    turns: int = 5
    cost: str = "us"  # the key of the figure that must stop falling. None: there is no warm-up, and so no gain, unless `is_start`.
    floor: Callable = None  # floor(seconds) does a turn with bare system calls, and returns figures under the same keys
    primer: Callable = None  # like `work`: the row's kinds of requests, but small and many. Kafka's warm-up begins with it.
    systems: tuple = ("weir", "kafka")
    published: bool = True
    has_java_client: bool = False  # then weir needs a warm-up too
    is_start: bool = False  # it measures the start of a process, which is never warm for its users either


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


class Measurement:
    """One row for one system. contenders.py calls the steps warm_up() and take_turn()."""

    def __init__(self, name, site, row, turn, scale):
        self.name, self.site, self.row, self.turn, self.scale = name, site, row, turn, scale
        self.result = {"turns": [], "floor": []}

    def _show(self, phase, figures):
        print(time.strftime("%T"), self.row.name, self.name, f"{phase}:", *(f"{key}={value:.4g}" for key, value in figures.items()),
              file=sys.stderr, flush=True)
        return figures

    def _observe(self, phase, turn, seconds):
        return self._show(phase, observed(self.site, turn, seconds * self.scale))

    def _prime(self):
        """A JVM optimizes a method after some ten thousand calls, which a row with few requests would take very long to make."""
        end = time.monotonic() + PRIMER_LIMIT_S * self.scale ** 2
        with contextlib.contextmanager(self.row.primer)(self.site) as turn:
            while self._observe("primer", turn, WARM_UP_TURN_S)["compiling"] > warmth.MOST_COMPILING and time.monotonic() < end:
                pass

    def _becomes_warm(self):
        """Without a JVM that takes one turn, which creates the files."""
        is_kafka = self.site.system == "kafka"
        turns, end = [], time.monotonic() + WARM_UP_LIMIT_S * self.scale ** 2  # a short run can't warm Kafka, so it hardly tries
        if self.row.primer and is_kafka:
            self._prime()
        while not turns or time.monotonic() < end:
            figures = self._observe("warm-up", self.turn, min(self.row.seconds, WARM_UP_TURN_S))
            turns.append(warmth.Turn(figures[self.row.cost], figures["compiling"]))
            if not (is_kafka or self.row.has_java_client) or warmth.is_warm(turns):
                return True
        return False

    def warm_up(self):
        began = time.monotonic()
        with compilers_first(self.site):
            self.result["warm"] = self._becomes_warm() if self.row.cost else self.row.is_start
        self.result["warm_up_s"] = time.monotonic() - began

    def take_turn(self):
        """The timers of a JVM that was paused are all due at once, and that isn't counted. The floor's turn follows weir's."""
        time.sleep(AFTER_PAUSE_S)
        self.result["turns"].append(self._observe("turn", self.turn, self.row.seconds))
        if self.row.floor and self.name == "weir":
            self.result["floor"].append(self._show("floor", self.row.floor(self.row.seconds * self.scale)))
