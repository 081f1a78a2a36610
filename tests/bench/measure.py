"""Measures what brokers cost: their processor time, that of the kernel's threads, and their memory."""
import contextlib
import ctypes
import mmap
import os
import re
import tempfile
import threading
import time
from pathlib import Path

from harness import BUILD

PF_KTHREAD = 0x00200000
TICKS = os.sysconf("SC_CLK_TCK")
MIB = 1 << 20


def process_seconds(pid):
    """The processor time of all threads that a process has had. The clock's id is what clock_getcpuclockid(3) returns."""
    return time.clock_gettime(~pid << 3 | 2)


def thread_seconds(thread):
    return int((thread / "schedstat").read_text().split()[0]) / 1e9


def of_each(threads, read):
    """Maps each thread's directory in /proc to read(directory). Leaves out the threads that end meanwhile."""
    values = {}
    for thread in threads:
        with contextlib.suppress(OSError):
            values[thread] = read(thread)
    return values


def kernel_threads():
    def seconds(thread):
        flags = int((thread / "stat").read_text().rpartition(")")[2].split()[6])
        return thread_seconds(thread) if flags & PF_KTHREAD else 0
    return of_each(Path("/proc").glob("[0-9]*"), seconds)


def seconds_between(before, after):
    return sum(max(seconds - before.get(thread, 0), 0) for thread, seconds in after.items())


def sync_data():
    """Only the file system of the nodes' data, because another one may be slow."""
    directory = os.open(BUILD, os.O_RDONLY)
    try:
        if ctypes.CDLL(None, use_errno=True).syncfs(directory):
            raise OSError(ctypes.get_errno(), "syncfs")
    finally:
        os.close(directory)


class Meter:
    """Sums over those of the nodes that run."""

    def __init__(self, nodes):
        self.nodes = nodes

    def _running(self):
        return [node for node in self.nodes if node.alive()]

    def threads(self):
        return [thread for node in self._running() for thread in Path(f"/proc/{node.pid}/task").iterdir()]

    def compiler_threads(self):
        return [thread for thread, name in of_each(self.threads(), lambda t: (t / "comm").read_text()).items() if "CompilerThre" in name]

    def cpu(self):
        """Seconds of processor time."""
        return sum(process_seconds(node.pid) for node in self._running())

    def compilers(self):
        """The part of cpu() that a JVM's compilers have used."""
        return sum(map(thread_seconds, self.compiler_threads()))

    def switches(self):
        statuses = of_each(self.threads(), lambda thread: (thread / "status").read_text()).values()
        return sum(map(int, re.findall(r"ctxt_switches:\s+(\d+)", "".join(statuses))))

    def mib_per_node(self):
        return sum(node.memory() for node in self.nodes) / MIB / len(self.nodes)

    def idle_percent(self, seconds):
        """The use of one core by the average node, during the next seconds."""
        before, start = self.cpu(), time.monotonic()
        time.sleep(seconds)
        return 100 * (self.cpu() - before) / (time.monotonic() - start) / len(self.nodes)


class Machine:
    """How busy the machine's cores are, from now on. It adds up the clocks of all processes. The times of /proc/stat may be sampled at
    the timer's ticks, and then miss work that comes at a fixed rate."""

    def __init__(self):
        self.before, self.start = self._clocks(), time.monotonic()

    @staticmethod
    def _clocks():
        ours, stolen = os.times(), int(Path("/proc/stat").read_text().split()[8])
        return {"our ended children": ours.children_user + ours.children_system, "the hypervisor": stolen / TICKS,
                **of_each(Path("/proc").glob("[0-9]*"), lambda process: process_seconds(int(process.name)))}

    def busy(self):
        return min(seconds_between(self.before, self._clocks()) / (time.monotonic() - self.start) / os.cpu_count(), 1)


class Span:
    """Measures the body of its `with`: `seconds`, `busy`, and the processor time of the brokers (`cpu`) and of the kernel's threads
    (`kernel`). With `sync`, the last two include writing the data to the disk, whoever does it."""

    def __init__(self, meter, sync=True):
        self.meter, self.sync = meter, sync

    def __enter__(self):
        if self.sync:
            sync_data()
        self._compilers, self._threads, self._cpu, self._machine = self.meter.compilers(), kernel_threads(), self.meter.cpu(), Machine()
        return self

    def __exit__(self, *_):
        self.seconds, self.busy = time.monotonic() - self._machine.start, self._machine.busy()
        if self.sync:
            sync_data()
        self.cpu, self.kernel = self.meter.cpu() - self._cpu, seconds_between(self._threads, kernel_threads())
        self.compilers = self.meter.compilers() - self._compilers

    def per(self, count):
        """The usual figures of a turn that has done `count` units of work."""
        return {"us": self.cpu / count * 1e6, "all_us": (self.cpu + self.kernel) / count * 1e6, "per_s": count / self.seconds,
                "busy": self.busy, "compiling": self.compilers / self.cpu if self.cpu else 0}


def used_memory():
    """Bytes in the page cache and in processes."""
    return 1024 * sum(map(int, re.findall(r"(?m)^(?:Cached|AnonPages): +(\d+)", Path("/proc/meminfo").read_text())))


class Reserve:
    """Pre-touched pages for the bytes that the body of its `with` will write. In a virtual machine, the first use of a page costs several
    times as much as copying into it, and the host reclaims pages that stay free for a second or two. So they are freed only as fast as
    memory is taken, and a slow system gets as many as a fast one.

    They are held as the cache of a sparse file, which has large folios, as logs do. Linux would keep single pages in lists for each core,
    from which it makes no large folios. Some machines drop an idle cache within seconds, so we lock it if we may."""

    MARGIN, AHEAD, STEP_S = 1.1, 32 * MIB, 0.02

    def __init__(self, size):
        self.file, self.size = tempfile.TemporaryFile(dir=BUILD, buffering=0), int(size * self.MARGIN) + self.AHEAD
        self.ended, self.thread = threading.Event(), threading.Thread(target=self._release_as_needed)

    def __enter__(self):
        self.file.truncate(self.size)
        block = bytearray(MIB)
        while self.file.readinto(block):  # page faults would make small folios
            pass
        self.pages = mmap.mmap(self.file.fileno(), self.size)
        ctypes.CDLL(None).mlock(ctypes.byref(ctypes.c_char.from_buffer(self.pages)), ctypes.c_size_t(self.size))
        self._release(self.AHEAD)
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()
        self.pages.close()
        self.file.close()

    def _release(self, size):
        """Cuts the file at a whole MiB, so that no folio is split."""
        self.size = max(self.size - int(size), MIB)
        self.pages.resize(self.size // MIB * MIB)

    def _release_as_needed(self):
        used = used_memory()
        while not self.ended.wait(self.STEP_S):
            self._release(max(used_memory() - used, 0) * self.MARGIN)
            used = used_memory()
