#!/usr/bin/python3
"""Runs the commands of deploy/README.md exactly as they are written there, on three machines with systemd and the package from `make deb`.
Needs root.

A line `MACHINE$ COMMAND` runs on that machine, and `desk$ COMMAND` on the operator's computer. Each command must exit with 0. BEFORE has
functions that cause the situation which a section is for. ALONE are the sections about a single node; all others are about a cluster, and
after each of them all records must exist and all replicas must be in sync."""
import json
import os
import re
import subprocess
import sys
from glob import glob

import machines
from machines import ROOT, RUN, sh, until

PAGE = os.path.join(ROOT, "deploy", "README.md")
ALONE = ("The package", "Let in only whom you know")
RECORDS = 100


def sections():
    """Returns [(heading, [(where, command)])] for all sections with commands."""
    found = []
    with open(PAGE, encoding="utf-8") as f:
        for line in f:
            command = re.match(r"    (desk|[abc]\.example)\$ (.+)", line)
            if line.startswith("#"):
                found.append((line.strip("# \n"), []))
            elif command:
                found[-1][1].append(command.groups())
    return [s for s in found if s[1]]


def add_setting(m, line):
    m.do("sh", "-c", f"echo {line} >>/etc/weir/server.properties")


def secured(q):
    add_setting(q.voters[0], "secure=true")


def three_machines(q):
    """Three machines with the package and without data. The single node is gone."""
    q.voters[0].do("dpkg", "-P", "weir")
    q.voters[0].do("sh", "-c", "rm -rf /var/lib/weir/*")
    q.install("weir")
    for m in q.voters:
        add_setting(m, "cluster.nodes=a.example,b.example,c.example")


def write_records(q):
    until("three nodes that serve clients", 60, lambda: all(m.serves() for m in q.voters))
    q.weir("topics", "-b", q.bootstrap, "--create", "--topic", "orders", "--partitions", "6")
    q.desk("sh", "-c", f"seq {RECORDS} | weir produce -b {q.bootstrap} --topic orders")


def one_node(q):
    """a.example is a single node with records in topics that have one replica. The other two machines are new."""
    for m in q.voters:
        m.do("systemctl", "disable", "--now", "weir")
        m.do("sh", "-c", "rm -rf /var/lib/weir/*")
    a, line = q.voters[0], "cluster.nodes=a.example,b.example,c.example"
    a.do("sed", "-i", f"/^{line}/d", "/etc/weir/server.properties")
    a.do("systemctl", "enable", "--now", "weir")
    a.do("weir", "topics", "--create", "--topic", "orders", "--partitions", "6")
    a.do("sh", "-c", f"seq {RECORDS} | weir produce --topic orders")
    a.do("weir", "consume", "--topic", "orders", "--group", "billing", "--from-beginning", "--max-messages", str(RECORDS))
    add_setting(a, line)


def metadata_lost(q):
    for m in q.voters:
        m.do("systemctl", "kill", "--kill-who=main", "--signal=STOP", "weir")
    for m in q.voters:
        m.do("sh", "-c", "rm -rf /var/lib/weir/__cluster_metadata-0; kill -9 $(systemctl show -P MainPID weir)")


def machine_lost(q):
    """c.example is replaced by a new machine, which has the settings of the old one but no package and no data."""
    c = q.voters[2]
    c.do("systemctl", "disable", "--now", "weir")
    c.do("dpkg", "-r", "weir")
    c.do("sh", "-c", "rm -rf /var/lib/weir/*")


def disk_lost(q):
    """The second disk of c.example is replaced by an empty one."""
    c, disk = q.voters[2], "/var/lib/weir/disk2"
    add_setting(c, f"log.dirs=/var/lib/weir,{disk}")
    c.do("install", "-d", "-o", "weir", "-g", "weir", disk)
    c.do("runuser", "-u", "weir", "--", "weir", "format", "--ignore-formatted", "--config", "/etc/weir/server.properties")
    c.do("systemctl", "restart", "weir")
    in_sync(q)
    c.do("systemctl", "stop", "weir")
    c.do("sh", "-c", f"rm -rf {disk} && mkdir {disk}")


BEFORE = {"Let in only whom you know": secured, "A cluster": three_machines, "From one node to three": one_node,
          "Restore the metadata": metadata_lost, "Replace a machine": machine_lost, "Replace one of several disks": disk_lost}


def voters(q):
    quorum = json.loads(q.weir("metadata-quorum", "-b", q.bootstrap, "describe", "--json"))
    return sum(node["role"] != "observer" for node in quorum["nodes"])


def in_sync(q):
    """Waits until all replicas are in sync and all three nodes vote. After the metadata was restored, they join the voters one by one."""
    until("all replicas in sync", 60, lambda: all(m.serves() for m in q.voters) and not q.weir(
        "topics", "-b", q.bootstrap, "--describe", "--under-replicated-partitions"))
    until("three voters", 60, lambda: voters(q) == 3)


def section(q, heading, commands):
    BEFORE.get(heading, lambda q: None)(q)
    for where, command in commands:
        words = ["bash", "-o", "pipefail", "-c", command] if where == "desk" else ["ssh", where, command]
        if where == "desk" and command.startswith("weir "):
            until("all nodes serving clients", 60, lambda: all(m.serves() for m in q.voters))
        p = subprocess.run(["timeout", "60", *words], capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL)
        assert p.returncode == 0, f"{where}$ {command}\nends with {p.returncode}: {p.stdout[-2000:]}{p.stderr[-2000:]}"
    if heading in ALONE:
        return f"{len(commands)} commands"
    if heading == "A cluster":
        write_records(q)
    if heading == "From one node to three":
        until("three replicas of every topic", 60, lambda: all(
            len(p["replicas"]) == 3 for t in json.loads(q.weir("topics", "-b", q.bootstrap, "--describe", "--json")) for p in t["partitions"]))
    in_sync(q)
    stored = q.weir("consume", "-b", q.bootstrap, "--topic", "orders", "--from-beginning", "--max-messages", str(RECORDS))
    assert sorted(map(int, stored.split())) == list(range(1, RECORDS + 1))
    return f"{len(commands)} commands"


def inside(q):
    def boot():
        q.boot({"weir": glob(f"{ROOT}/build/package/weir_*.deb")[0]}, "weir")
        os.mkdir(f"{RUN}/work")
        os.chdir(f"{RUN}/work")
        sh("dpkg-deb", "-x", f"{RUN}/base/root/weir.deb", "new")

    return machines.run(q, boot, [(heading, lambda h=heading, c=commands: section(q, h, c)) for heading, commands in sections()])


if "--inside" in sys.argv:
    machines.enter(inside)
machines.begin(glob(f"{ROOT}/build/package/weir_*.deb")[0])
