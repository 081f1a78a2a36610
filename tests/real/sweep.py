#!/usr/bin/python3
"""No request crashes a node, takes much of its memory, or blocks one of its loops.

    sweep.py [--api PATTERN] [--case PATTERN] [--long] [--verbose]        a part of the sweep by itself, with all its findings

The sweep takes a valid request of each API in handlers.def (sweep_world.py) and changes one field at a time, as the schema lists them. It
sends each such case to each listener that serves the API, as a user with all rights and as a user with none."""
import argparse
import copy
import fnmatch
import glob
import itertools
import math
import os
import re
import select
import subprocess
import tempfile
import time
from collections import namedtuple
from contextlib import contextmanager

import messages
from messages import NUMBERS, Client, Codec, Encoded, Nested
from quorum import Quorum, ready
from sweep_world import REFUSED, World, batch, configure, fill

CALLBACK_MS = 20  # processor time
# These APIs miss CALLBACK_MS with the largest cases, or reach it on a busy machine. They must stay below SLOW_CALLBACK_MS, which work
# that grows faster than the request would not. The list only gets shorter.
SLOW_APIS = {
    # They check rights and write a line of the audit log for each element.
    "Metadata", "DeleteTopics", "DeleteGroups", "AlterConfigs", "IncrementalAlterConfigs",
    # They copy, hash or free many megabytes in one step.
    "OffsetCommit", "TxnOffsetCommit", "OffsetFetch", "DescribeGroups", "ConsumerGroupDescribe", "ConsumerGroupHeartbeat",
    "DescribeProducers"}
SLOW_CALLBACK_MS = 100
REQUEST_BYTES = 140 << 20  # by which a request may raise the node's resident memory: its limit of 128 MiB, and the step that exceeds it
TRIES = 3  # A case fails if it is over a bound each time. The kernel charges a thread for work of others now and then.
HUGE = (10000,)  # elements of a request, in all its arrays
HUGE_LONG = (1000, 10000, 1000000)
TOO_MANY = 500000  # more than anybody may send
LONG_STRING, LONG_BYTES, LONG_ARRAY_BYTES = 32767, 1 << 20, 4 << 20
CLUSTER_AUTHORIZATION_FAILED = 31
# The unpacker exists for long work and serves no connection, so its callbacks do not count.
SLOW = re.compile(r"loop (?!unpacker)(\S+): one callback took \d+ us \((0x[0-9a-f]+)\) and computed for (\d+) us")

Target = namedtuple("Target", "api version listener user")
Place = namedtuple("Place", "path codec field")  # of a field in a request
Cost = namedtuple("Cost", "ms callback memory answer")


def places(codec, values, path=(), of=None):
    """Every field of a request, also in the first element of each array and in messages that are nested in bytes."""
    for f in codec.fields(of):
        value, here = values.get(f.name), (*path, f.name)
        yield Place(here, codec, f)
        if isinstance(value, Nested):
            yield from places(value.codec, value, here)
        elif f.is_struct() and value:
            yield from places(codec, value[0], (*here, 0), f) if f.array else places(codec, value, here, f)


def get(values, path):
    return get(values[path[0]], path[1:]) if len(path) > 1 else values.get(path[0])


def changed(values, path, new):
    values = copy.copy(values)
    values[path[0]] = changed(values[path[0]], path[1:], new) if len(path) > 1 else new
    return values


def count_elements(value):
    if isinstance(value, list):
        return len(value) + sum(map(count_elements, value))
    return sum(map(count_elements, value.values())) if isinstance(value, dict) else 0


def first_element(place, values):
    f = place.field
    return (get(values, place.path) or [{} if f.is_struct() else 0 if f.kind in NUMBERS else b"s" * 16])[0]


def duplicates(place, values, elements):
    element = first_element(place, values)
    n = elements // (1 + count_elements(element))
    return Encoded(n, place.codec.element(place.field, element) * n)


def distinct(place, values, elements, width=8):
    """Copies of the valid element in which the first name, id or index counts up. Partitions exist as far as the topic has them."""
    element, f = first_element(place, values), place.field
    key = f if not f.is_struct() else next((k for k in place.codec.fields(f) if not k.array and k.kind in ("string", "uuid", "int32", "int64")), None)
    if not key or key.kind not in ("string", "uuid", "int32", "int64"):
        return duplicates(place, values, elements)
    n = elements // (1 + count_elements(element))
    if key.kind in NUMBERS:
        mark = 0x5A5B5C5D
        keys, marked = map(NUMBERS[key.kind].pack, range(n)), NUMBERS[key.kind].pack(mark)
    else:
        width = 16 if key.kind == "uuid" else width
        mark = marked = b"\xfe" * width
        keys = (b"%0*d" % (width, i) for i in range(n))
    before, after = place.codec.element(f, {**element, key.name: mark} if f.is_struct() else mark).split(marked)
    return Encoded(n, before + (after + before).join(keys) + after)


def extremes(kind):
    if kind == "float64":
        return (0.0, -1.0, 1e308, math.inf, math.nan)
    bits = 8 * NUMBERS[kind].size
    return (0, 2**bits - 1) if kind.startswith("u") else (-2**(bits - 1), -1, 0, 2**(bits - 1) - 1)


def cases(codec, valid, sizes):
    """Yields the name of each case, and a function that makes its request of a valid one."""
    def setting(place, new):
        return lambda values: changed(values, place.path, new)

    def filling(place, how, *args):
        return lambda values: changed(values, place.path, how(place, values, *args))

    def name(place):
        return ".".join(step for step in place.path if step != 0)

    every = list(places(codec, valid))
    long_string = b"x" * LONG_STRING
    yield "valid", lambda values: values
    for p in every:
        f = p.field
        if f.array or f.kind in ("string", "bytes", "records") or p.codec.has(f.nullable):
            yield f"{name(p)} null", setting(p, None)
        if f.array:
            yield f"{name(p)} empty", setting(p, [])
            for size, how in itertools.product(sizes, (distinct, duplicates)):
                yield f"{name(p)} {size} {how.__name__}", filling(p, how, size)
            if len(p.path) == 1:
                yield f"{name(p)} {TOO_MANY} duplicates", filling(p, duplicates, TOO_MANY)
            if f.kind == "string" or f.is_struct() and p.codec.fields(f)[0].kind == "string":
                yield f"{name(p)} of long names", filling(p, distinct, LONG_ARRAY_BYTES // LONG_STRING, LONG_STRING)
            # A name beside or above an array may be copied for each of its elements.
            for s in every:
                if s.field.kind == "string" and not s.field.array and s.path[:-1] == p.path[:len(s.path) - 1]:
                    for size in sizes:
                        yield (f"{name(s)} long, {name(p)} {size} distinct",
                               lambda values, s=s, p=p, size=size: filling(p, distinct, size)(setting(s, long_string)(values)))
        if f.kind in NUMBERS and f.kind != "bool":
            news = [(str(number), number) for number in extremes(f.kind)]
        elif f.kind == "uuid":
            news = [("zero", bytes(16)), ("unknown", b"\xff" * 16)]
        elif f.kind in ("string", "bytes", "records"):
            news = [("blank", b""), ("long", long_string if f.kind == "string" else b"x" * LONG_BYTES)]
        else:
            news = []
        for label, new in news:
            yield f"{name(p)} {label}", setting(p, [new] if f.array else new)


def targets(all_versions=False, pattern="*"):
    for api, (versions, listeners, _) in messages.served().items():
        if fnmatch.fnmatch(api, pattern):
            versions = versions if all_versions else sorted({versions[0], versions[-1]})
            yield from itertools.starmap(Target, itertools.product([api], versions, listeners, ("owner", "nobody")))


class Sweep:
    """Sends cases to the active controller of a world, and measures what they cost it."""

    def __init__(self, world):
        self.world, self.node = world, world.node
        self.clients = {}
        self.output = open(self.node.output, errors="replace")
        self.proc = f"/proc/{self.node.process.pid}"
        self.threads = [open(path, "rb", 0) for path in glob.glob(f"{self.proc}/task/*/stat")]

    def at_rest(self):
        """Looks at all threads twice, because work goes from one to another."""
        def sleeps(thread):
            try:
                return os.pread(thread.fileno(), 100, 0).rpartition(b") ")[2][:1] in b"SZ"
            except ProcessLookupError:
                return True
        return all(map(sleeps, self.threads * 2))

    def settle(self):
        end = time.monotonic() + 60
        while not self.at_rest():
            assert time.monotonic() < end, "the node is still at work after a minute"
            time.sleep(0.0005)

    def port(self, target):
        return self.node.controller if target.listener == "controller" else self.node.port

    def exchange(self, target, data):
        """Returns the answer. None: the node has closed the connection, or lets the request wait, as some are meant to."""
        key = self.port(target), target.user
        try:
            client = self.clients[key] = self.clients.get(key) or Client(*key)
            client.send(data)
            idle = 0
            while idle < 10:
                if select.select([client.sock], [], [], 0.005)[0]:
                    return client.receive()
                idle += self.at_rest()
        except ConnectionError:
            pass
        if key in self.clients:
            self.clients.pop(key).close()
        return None

    def request(self, target, scene, make):
        valid = fill(Codec(target.api + "Request", target.version), {**self.world.values(target.api, target.listener), **scene})
        return messages.request(target.api, target.version, make(valid))

    def with_rights(self, target):
        """The same target for a super user, if the API is only for nodes."""
        if target.user != "owner":
            return target
        with self.world.scene(target.api) as scene:
            answer = self.exchange(target, self.request(target, scene, lambda values: values))
        if not answer or CLUSTER_AUTHORIZATION_FAILED in messages.errors(messages.response(target.api, target.version, answer)):
            return target._replace(user="admin")
        return target

    def cases(self, target, sizes):
        codec = Codec(target.api + "Request", target.version)
        return cases(codec, fill(codec, self.world.values(target.api, target.listener)), sizes)

    def measure(self, target, make):
        with self.world.scene(target.api) as scene:
            data = self.request(target, scene, make)
            self.settle()
            self.output.seek(0, 2)
            with open(f"{self.proc}/clear_refs", "w") as f:
                f.write("5")  # the peak begins anew
            before = self.node.memory("VmRSS")
            answer = self.exchange(target, data)
            self.settle()
            assert self.node.alive(), f"the node has ended: {self.node.said()[-1000:]}"
            us, *callback = max(((int(us), loop, address) for loop, address, us in SLOW.findall(self.output.read())), default=(0,))
            return Cost(us / 1000, callback, self.node.memory("VmHWM") - before, answer)

    def function(self, address):
        return subprocess.run(["addr2line", "-f", "-e", self.node.binary, address], capture_output=True, text=True).stdout.split("\n")[0]

    def judge(self, target, name, make):
        """Returns the least cost of the case, and what is wrong with it."""
        for _ in range(TRIES):
            cost = self.measure(target, make)
            if cost.memory > REQUEST_BYTES:
                return cost, f"took {cost.memory >> 20} MB"
            if cost.ms <= (SLOW_CALLBACK_MS if target.api in SLOW_APIS else CALLBACK_MS):
                break
        else:
            return cost, f"{self.function(cost.callback[1])} computed for {cost.ms:.0f} ms on the loop {cost.callback[0]}"
        if name == "valid" and target.user != "nobody" and target.api not in REFUSED:
            codes = messages.errors(messages.response(target.api, target.version, cost.answer)) if cost.answer else None
            if codes:
                return cost, f"got the errors {codes}, so the other cases don't get far: see sweep_world.py"
        return cost, None


@contextmanager
def single_node(directory):
    q = Quorum(tempfile.mkdtemp(dir=directory), n=1)
    configure(q)
    node = q.voters[0]
    node.program = lambda: ["prlimit", f"--data={2 << 30}", node.binary]  # a defect ends the node, not the machine
    with q:
        s = Sweep(World([ready(node)]))
        s.world.log_slow_callbacks()
        yield s
        s.world.do("Metadata", 1, Topics=[dict(Name="swept")])
        q.stop()


def sweep(directory, long=False, api="*", case="*", tell=lambda *told: None):
    """If a case crashes the node, the sweep goes on with a new node and the next target."""
    findings, costs = [], []
    left = list(targets(long, api))
    while left:
        what = "the start"
        try:
            with single_node(directory) as s:
                while left:
                    target = s.with_rights(left.pop(0))
                    for name, make in s.cases(target, HUGE_LONG if long else HUGE):
                        if fnmatch.fnmatch(name, case):
                            what = f"{target.api} {target.version} of {target.user} at the {target.listener}, {name}"
                            cost, wrong = s.judge(target, name, make)
                            costs.append(cost._replace(answer=None))
                            findings += [f"{what}: {wrong}"] if wrong else []
                            tell(what, cost, wrong)
        except (AssertionError, OSError) as e:
            if what == "the start":
                raise
            findings.append(f"{what}: {e}")
            tell(what, Cost(0, None, 0, None), e)
    assert not findings, "\n".join(findings)
    return f"{len(costs)} cases, at most {max(c.ms for c in costs):.0f} ms in a callback and {max(c.memory for c in costs) >> 20} MB"


def in_order(directory):
    """A request that a DISK loop handles in steps isn't overtaken by the next one of its connection."""
    with single_node(directory) as s:
        client = Client(s.node.port, "owner")
        for data in [messages.request("Produce", 7, dict(Acks=1, TopicData=[dict(Name="spare", PartitionData=[dict(Records=batch())] * n)]))
                     for n in (HUGE[0], 1)]:
            client.send(data)
        answers = [messages.response("Produce", 7, client.receive()) for _ in range(2)]
        offsets = [p["BaseOffset"] for answer in answers for p in answer["Responses"][0]["PartitionResponses"]]
        assert offsets == list(range(HUGE[0] + 1)), f"the last batch got the offset {offsets[-1]}"


def main():
    a = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    a.add_argument("--api", default="*", help="names of APIs, with * and ?")
    a.add_argument("--case", default="*", help="names of cases, such as '* duplicates'")
    a.add_argument("--long", action="store_true", help="all versions, and more sizes of arrays")
    a.add_argument("--verbose", action="store_true", help="print the cost of every case")
    args = a.parse_args()

    def tell(what, cost, wrong):
        if wrong or args.verbose:
            answer = f"answer of {len(cost.answer)} bytes" if cost.answer else "no answer"
            print(f"{time.monotonic() - began:6.1f} s {cost.ms:6.1f} ms {cost.memory >> 20:4} MB  {what}: {wrong or answer}", flush=True)

    began = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="weir-sweep-") as directory:
        print(sweep(directory, args.long, args.api, args.case, tell))


if __name__ == "__main__":
    main()
