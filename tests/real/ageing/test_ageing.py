"""A cluster that runs for a year must not grow with what has come and gone.

Tenants come at a steady rate, use each feature, and leave (tenants.py). Expiries are short, so after some minutes the cluster should hold as
much as it ever will. The test takes each figure every few seconds, and compares the medians of the last two quarters of the run."""
import collections
import os
import re
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from real.ageing.tenants import SecuredCluster, Tenant
from real.monitored import http_get

pytestmark = [pytest.mark.no_sanitizer]

SECONDS_BETWEEN_TENANTS, TENANTS_AT_ONCE = 4, 8
TENANTS_IN_COLUMN = 5 * 60 // SECONDS_BETWEEN_TENANTS
KIB = 1024
# By how much a figure may rise from the third quarter to the fourth. In an hour's run 225 tenants lie between the two medians, so a leak of
# 600 bytes for each tenant fails the test, and so does a file or an object that is left behind by every fifth tenant.
GROWTH_MAX = {"heap KiB": 128, "resident KiB": 1024, "descriptors": 20, "files": 40, "disk KiB": 2048, "objects": 40}
CPU_GROWTH_MAX = 1.25  # a factor, because other work on the machine changes the CPU time


def cpu_ms(process):
    fields = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) * 1000 / os.sysconf("SC_CLK_TCK")


def file_sizes(directory):
    for parent, _, names in os.walk(directory):
        for name in names:
            try:
                yield os.stat(f"{parent}/{name}").st_size
            except FileNotFoundError:
                pass


class Figures:
    """samples: (owner, figure) -> the values, one for each tenant that has arrived."""

    def __init__(self, cluster):
        self.cluster, self.samples = cluster, collections.defaultdict(list)
        self.processes = {f"node {i}": (node, node.data) for i, node in enumerate(cluster.nodes, 1)}
        self.processes["SQL server"] = cluster.sql_server, cluster.sql_server.home / "state"

    def take(self):
        for owner, (process, directory) in self.processes.items():
            sizes = list(file_sizes(directory))
            found = {"resident KiB": process.memory() / KIB, "descriptors": process.open_files(), "files": len(sizes),
                     "disk KiB": sum(sizes) / KIB, "CPU ms": cpu_ms(process)}
            if process in self.cluster.nodes:
                found["heap KiB"] = float(re.search(r"(?m)^weir_heap_bytes (\S+)", http_get(process.metrics_port, "/metrics"))[1]) / KIB
            for figure, value in found.items():
                self.samples[owner, figure].append(value)
        self.samples["bucket", "objects"].append(len(self.cluster.bucket.objects()))

    def levels(self, parts):
        """(owner, figure) -> its median in each of that many parts of the run. For the CPU time it is the mean for one tenant."""
        def level(figure, values):
            return (values[-1] - values[0]) / (len(values) - 1) if figure == "CPU ms" else statistics.median(values)
        return {(owner, figure): [level(figure, values[len(values) * i // parts:len(values) * (i + 1) // parts]) for i in range(parts)]
                for (owner, figure), values in self.samples.items()}

    def table(self, parts):
        return "\n".join(f"{owner:11}{figure:13}" + "".join(f"{value:8.0f}" for value in values)
                         for (owner, figure), values in self.levels(parts).items())

    def growing(self):
        return {(owner, figure): (before, after) for (owner, figure), (_, _, before, after) in self.levels(4).items()
                if after > (before * CPU_GROWTH_MAX if figure == "CPU ms" else before + GROWTH_MAX[figure])}


def failures(lives):
    return {number: life.exception() for number, life in enumerate(lives) if life.done() and life.exception()}


def test_one_tenant_comes_and_goes(tmp_path):
    """It keeps the long test working."""
    cluster = SecuredCluster(tmp_path)
    Tenant(cluster, 0).live()
    Figures(cluster).take()
    cluster.stop()


@pytest.mark.soak
@pytest.mark.timeout(0)
def test_a_cluster_levels_off_while_tenants_come_and_go(tmp_path, capsys):
    """No tenant meets an error, and memory, descriptors, files, objects and the CPU time for a tenant stop rising. It runs for
    AGEING_MINUTES."""
    cluster, began = SecuredCluster(tmp_path), time.monotonic()
    figures, lives = Figures(cluster), []
    with ThreadPoolExecutor(TENANTS_AT_ONCE) as pool:
        for number in range(int(float(os.environ.get("AGEING_MINUTES", 60)) * 60 / SECONDS_BETWEEN_TENANTS)):
            time.sleep(max(0, began + number * SECONDS_BETWEEN_TENANTS - time.monotonic()))  # the rate of the load, and no wait for an event
            lives.append(pool.submit(Tenant(cluster, number).live))
            figures.take()
            if (number + 1) % TENANTS_IN_COLUMN == 0:
                with capsys.disabled():
                    print(f"\n{number + 1} tenants have come. Each column is 5 minutes.", figures.table((number + 1) // TENANTS_IN_COLUMN),
                          f"Failures: {failures(lives)}", sep="\n", flush=True)
    assert not failures(lives)
    cluster.stop()
    assert not figures.growing()
