"""The sweep takes a valid request of each API in handlers.def (sweep_world.py) and changes one field at a time, as the schema lists them.
It sends each such case to each listener that serves the API, as a user with all rights and as a user with none."""
import copy
import functools
import itertools
import math
import os
import select
from collections import namedtuple
from pathlib import Path

from harness.cleanup import at_end
from real import messages
from real.messages import NUMBERS, Client, Codec, Encoded, Nested
from real.sweep_world import fill

APIS = messages.served_apis()
HUGE = 10000  # total number of array elements in a huge request
TOO_MANY = 500000  # more elements than the node accepts from any user
LONG_STRING, LONG_BYTES, LONG_ARRAY_BYTES = 32767, 1 << 20, 4 << 20
CLUSTER_AUTHORIZATION_FAILED = 31

Target = namedtuple("Target", "api version listener user")
Place = namedtuple("Place", "path codec field")  # the location of a field in a request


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


@functools.lru_cache(maxsize=16)
def counting_keys(n, kind, width):
    return list(map(NUMBERS[kind].pack, range(n))) if kind in NUMBERS else [b"%0*d" % (width, i) for i in range(n)]


def distinct(place, values, elements, width=8):
    """Copies of the valid element in which the first name, id or index counts up. Partitions exist as far as the topic has them."""
    element, f = first_element(place, values), place.field
    candidates = [k for k in place.codec.fields(f) if not k.array] if f.is_struct() else [f]
    key = next((k for k in candidates if k.kind in ("string", "uuid", "int32", "int64")), None)
    if not key:
        return duplicates(place, values, elements)
    n = elements // (1 + count_elements(element))
    if key.kind in NUMBERS:
        mark = 0x5A5B5C5D
        marked = NUMBERS[key.kind].pack(mark)
    else:
        width = 16 if key.kind == "uuid" else width
        mark = marked = b"\xfe" * width
    before, after = place.codec.element(f, {**element, key.name: mark} if f.is_struct() else mark).split(marked)
    return Encoded(n, before + (after + before).join(counting_keys(n, key.kind, width)) + after)


def extremes(kind):
    if kind == "float64":
        return (0.0, -1.0, 1e308, math.inf, math.nan)
    bits = 8 * NUMBERS[kind].size
    return (0, 2**bits - 1) if kind.startswith("u") else (-2**(bits - 1), -1, 0, 2**(bits - 1) - 1)


def cases(codec, valid, sizes):
    """Yields the name of each case, and a function that turns a valid request into that case."""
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
            # The node may copy a string in the array's struct, or in an enclosing one, once for each element.
            for s in every:
                if s.field.kind == "string" and not s.field.array and s.path[:-1] == p.path[:len(s.path) - 1]:
                    for size in sizes:
                        yield (f"{name(s)} long, {name(p)} {size} distinct",
                               lambda values, s=s, p=p, size=size: filling(p, distinct, size)(setting(s, long_string)(values)))
        if f.kind in NUMBERS and f.kind != "bool":
            new_values = [(str(number), number) for number in extremes(f.kind)]
        elif f.kind == "uuid":
            new_values = [("zero", bytes(16)), ("unknown", b"\xff" * 16)]
        elif f.kind in ("string", "bytes", "records"):
            new_values = [("blank", b""), ("long", long_string if f.kind == "string" else b"x" * LONG_BYTES)]
        else:
            new_values = []
        for label, new in new_values:
            yield f"{name(p)} {label}", setting(p, [new] if f.array else new)


def targets(api, versions=None):
    """The targets to which an API's cases are sent. By default they use the API's first and last version."""
    served, listeners, _ = APIS[api]
    return [Target(api, *rest) for rest in itertools.product(versions or sorted({served[0], served[-1]}), listeners, ("owner", "nobody"))]


class Sweep:
    """Sends cases to the active controller of a World (sweep_world.py)."""

    def __init__(self, world):
        self.world, self.node, self.clients = world, world.node, {}
        self.threads = [path.open("rb", 0) for path in Path(f"/proc/{self.node.pid}/task").glob("*/stat")]
        at_end(self.close)

    def close(self):
        for each in (*self.threads, *self.clients.values()):
            each.close()

    def node_is_idle(self):
        """Checks all threads of the node twice, because work moves from one thread to another."""
        def sleeps(thread):
            try:
                return os.pread(thread.fileno(), 100, 0).rpartition(b") ")[2][:1] in b"SZ"
            except ProcessLookupError:
                return True
        return all(map(sleeps, self.threads * 2))

    def address(self, target):
        return self.node.controller_address if target.listener == "controller" else self.node.bootstrap

    def exchange(self, target, frame, wait=False):
        """Returns the response. Returns None if the node has closed the connection, or (unless `wait`) if it is idle and holds the request,
        which is normal for some APIs."""
        key = self.address(target), target.user
        try:
            client = self.clients[key] = self.clients.get(key) or Client(*key)
            client.send(frame)
            idle, readable = 0, select.poll()  # a long run has more descriptors than select() takes
            readable.register(client.sock, select.POLLIN)
            while idle < 10:
                if wait or readable.poll(5):
                    return client.response()
                idle += self.node_is_idle()
        except ConnectionError:
            pass
        if key in self.clients:
            self.clients.pop(key).close()
        return None

    def valid_request(self, target, scene=None):
        return fill(Codec(target.api + "Request", target.version), {**self.world.values(target.api, target.listener), **(scene or {})})

    def frame(self, target, scene, change):
        return messages.frame(target.api, target.version, change(self.valid_request(target, scene)))

    def errors_of_valid_request(self, target):
        """The error codes in the response. None if the node closes the connection."""
        with self.world.scene(target.api) as scene:
            response = self.exchange(target, self.frame(target, scene, lambda values: values), wait=True)
        return response and messages.errors(messages.response(target.api, target.version, response))

    def with_rights(self, target):
        """The same target for a super user, if the API is only for nodes."""
        if target.user == "owner":
            codes = self.errors_of_valid_request(target)
            if codes is None or CLUSTER_AUTHORIZATION_FAILED in codes:
                return target._replace(user="admin")
        return target

    def cases(self, target, sizes):
        return cases(Codec(target.api + "Request", target.version), self.valid_request(target), sizes)
