"""Measures rows for several systems side by side. All have their nodes running and warm, and they take their turns alternately, so that a
change in the machine's speed meets each of them.

While a system waits, its JVMs are paused: Kafka's nodes, whose timeouts are long enough for that (systems.py), and Java clients. weir's
nodes go on, at about a hundredth of a core. Their heartbeats follow their timeouts, so longer timeouts would flatter weir."""
import contextlib
import multiprocessing
import os
import shutil
import signal
import sys
import traceback
from pathlib import Path

import systems
import frame
from harness import cleanup

HANGS_AFTER_S = 900  # beyond the time that a step should take. Kafka Streams needs ten minutes to learn 10 million keys


class RowFailed(Exception):
    pass


def jvms_below(pid):
    with contextlib.suppress(OSError):  # it has just ended
        for children in Path(f"/proc/{pid}/task").glob("*/children"):
            for child in map(int, children.read_text().split()):
                yield from [child] if Path(f"/proc/{child}/comm").read_text() == "java\n" else jvms_below(child)


@contextlib.contextmanager
def own_cleanup():
    """What the body gives to the harness's at_end() happens at the body's end."""
    with contextlib.ExitStack() as stack, cleanup.owner(stack.callback):
        yield


def serve(pipe, name, program, rows, scale):
    """A contender's process. It gets the index of a row, then steps of frame.Measurement, and then None. It answers each with a result,
    or with RowFailed."""
    systems.DATA, site = systems.DATA / name, None
    with own_cleanup():
        while True:
            row = rows[pipe.recv()]
            try:
                site = site or row.site(program)
                site.delete_topics()
                with own_cleanup(), contextlib.contextmanager(row.work)(site) as turn:
                    measurement = frame.Measurement(name, site, row, turn, scale)
                    pipe.send(None)
                    while step := pipe.recv():
                        pipe.send(getattr(measurement, step)())
                pipe.send(measurement.result)
            except Exception:
                tails = [node.tail() for node in site.nodes] if site else []
                pipe.send(RowFailed("\n".join([f"FAILED: {row.name} of {name}", traceback.format_exc(), *tails])))


class Contender:
    """One system with one site. It has a process of its own, so that the site may move into a private network."""

    def __init__(self, name, program, rows, scale):
        self.name, self.rows, self.scale, self.paused = name, rows, scale, []
        self.pipe, theirs = multiprocessing.Pipe()
        self.process = multiprocessing.get_context("fork").Process(target=serve, args=(theirs, name, program, rows, scale))
        self.process.start()
        theirs.close()

    def _pause_jvms(self):
        """A JVM that the row has paused itself must stay so, or it would work while it isn't measured."""
        self.paused = [pid for pid in jvms_below(self.process.pid) if "\nState:\tT" not in Path(f"/proc/{pid}/status").read_text()]
        for pid in self.paused:
            os.kill(pid, signal.SIGSTOP)

    def _resume_jvms(self):
        while self.paused:
            os.kill(self.paused.pop(), signal.SIGCONT)

    def ask(self, row, message):
        seconds = (frame.WARM_UP_LIMIT_S + frame.PRIMER_LIMIT_S) * self.scale ** 2 + 2 * row.seconds * self.scale + HANGS_AFTER_S
        self._resume_jvms()
        self.pipe.send(message)
        if not self.pipe.poll(seconds):
            raise RowFailed(f"FAILED: {row.name} of {self.name} hasn't ended after {seconds:.0f} s")
        if isinstance(answer := self.pipe.recv(), RowFailed):
            raise answer
        self._pause_jvms()
        return answer

    def close(self):
        self._resume_jvms()
        self.process.terminate()  # not kill(): it has to stop its nodes
        self.process.join()
        shutil.rmtree(systems.DATA / self.name, ignore_errors=True)


def measure_row(row, contenders, turns):
    """Maps each contender's name to its result. Kafka begins, because no other's clients should wait through its long warm-up."""
    for contender in sorted(contenders, key=lambda contender: contender.name != "kafka"):
        contender.ask(row, contender.rows.index(row))
        contender.ask(row, "warm_up")
    for number in range(turns):
        for contender in contenders[::1 if number % 2 else -1]:
            contender.ask(row, "take_turn")
    return {contender.name: contender.ask(row, None) for contender in contenders}


def measure_site(rows, programs, scale=1, turns=None):
    """Yields (row, results) for rows that have the same site. programs: name -> program. After a row that has failed, whose results are
    None, the other rows get new nodes."""
    running = {}

    def close_all():
        while running:
            running.popitem()[1].close()

    try:
        for row in rows:
            names = [name for name, program in programs.items() if program.name in row.systems]
            running.update({name: Contender(name, programs[name], rows, scale) for name in names if name not in running})
            try:
                yield row, measure_row(row, [running[name] for name in names], turns or row.turns)
            except RowFailed as error:
                print(error, file=sys.stderr)
                close_all()
                yield row, None
    finally:
        close_all()
