"""Random Avro schemas, and changes to them."""
import json
import random

PRIMITIVES = {"null": None, "boolean": True, "int": -7, "long": 2**40, "float": 1.5, "double": 1e-5, "bytes": "\xff\0", "string": "é\r"}
LOGICAL = [("int", "date"), ("int", "time-millis"), ("long", "time-micros"), ("long", "date"), ("string", "unknown"), ("bytes", "big-decimal"),
           *(("long", f"{local}timestamp-{unit}") for local in ("", "local-") for unit in ("millis", "micros", "nanos"))]
VALUES = [None, True, 0, -1, 2**40, 1.5, 1e7, 12e-5, 100.0, "", "x", "1x", "a-b", "int", "record", "NaN", "2.50", "IGNORE",
          "\b\f\x1f\x7f/\"", [], ["x", "x"], ["int"], [1], {}, {"b": 1, "a": [2.0]}]
KEYS = ["type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size", "default", "order", "custom"]
NO_DEFAULT = object()


def record(name, **fields):
    return {"type": "record", "name": name, "fields": [{"name": field, "type": t} for field, t in fields.items()]}


def objects(value):
    """All definitions and fields in a schema."""
    if isinstance(value, dict):
        yield value
        value = [value.get(key) for key in ("type", "fields", "items", "values")]
    for inner in value if isinstance(value, list) else []:
        yield from objects(inner)


def default_of(t):
    if isinstance(t, str):
        return PRIMITIVES.get(t, NO_DEFAULT)
    if isinstance(t, list):
        return default_of(t[0])
    if t["type"] == "record":
        values = {field["name"]: default_of(field["type"]) for field in t["fields"] if "default" not in field}
        return NO_DEFAULT if NO_DEFAULT in values.values() else values
    if t["type"] in ("array", "map"):
        items = [item for item in [default_of(t.get("items") or t["values"])] if item is not NO_DEFAULT]
        return items if t["type"] == "array" else dict(zip("k", items))
    if t["type"] == "fixed":
        return "\1".rjust(t["size"], "\0")
    return t["symbols"][0] if t["type"] == "enum" else "\2\1\0" if t["type"] == "bytes" else 7 if t["type"] in ("int", "long") else "x"


class Generator(random.Random):
    def schema(self):
        """A valid record that has finite values."""
        self.names = []
        return self.named("record", "", 0)

    def chance(self, p):
        return self.random() < p

    def decorate(self, d):
        d |= {key: self.choice(VALUES) for key in ("doc", "custom", "a.b") if self.chance(0.08)}
        return dict(self.sample(list(d.items()), len(d)))

    def type(self, space, depth):
        kind = self.choice(["primitive"] * 3 + ["logical", "decimal", "enum", "fixed"] +
                           (["record", "record", "array", "map", "union", "union", "union"] if depth < 4 else []))
        if kind == "primitive":
            return self.choice(list(PRIMITIVES))
        if kind == "logical":
            return self.decorate(dict(zip(("type", "logicalType"), self.choice(LOGICAL))))
        if kind == "decimal":
            return {"type": "bytes", **self.decimal()}
        if kind in ("array", "map"):
            return self.decorate({"type": kind, "items" if kind == "array" else "values": self.type_or_name(space, depth + 1)})
        return self.union(space, depth) if kind == "union" else self.named(kind, space, depth)

    def type_or_name(self, space, depth):
        usable = [name for name in self.names if "." in name or not space]
        if usable and self.chance(0.3):
            name = self.choice(usable)
            return self.choice([name, name.rpartition(".")[2]]) if name.rpartition(".")[0] == space else name
        return self.type(space, depth)

    def union(self, space, depth):
        branches = {}
        for _ in range(self.randint(2, 5)):
            before = list(self.names)
            t = (self.type_or_name if branches else self.type)(space, depth + 1)
            key = None if isinstance(t, list) else (t if isinstance(t, str) else t.get("name", t["type"])).rpartition(".")[2]
            if key and key not in branches:
                branches[key] = t
            else:
                self.names = before
        return list(branches.values()) or ["null"]

    def decimal(self):
        return {"logicalType": "decimal", "precision": self.choice([6, 7, 28, 29, 38, 39]), "scale": self.choice([0, 2, 6, 10])}

    def named(self, kind, outer, depth):
        space, name = self.choice([outer, outer, outer, "", "a", "a.b"]), f"T{len(self.names)}"
        self.names.append(f"{space}.{name}".lstrip("."))
        t = {"type": kind, **self.choice([{"name": name, "namespace": space}, {"name": name if space == outer else f"{space}.{name}"}])}
        if self.chance(0.2):
            t["aliases"] = self.choices(["T0", "T1", "T2", "a.T1", "a.T2", "a.b.T3", "map"], k=2)
        if kind == "record":
            t["fields"] = [self.field(name, space, depth) for name in self.sample("abcde", self.randint(depth == 0, 3))]
        elif kind == "enum":
            t["symbols"] = self.sample("ABCD", self.randint(1, 4))
            t |= self.choice([{}, {"default": t["symbols"][0]}])
        else:
            t |= {"size": self.choice([3, 12, 16]), **self.choice([{}, self.decimal(), {"logicalType": "uuid"}, {"logicalType": "duration"}])}
        return self.decorate(t)

    def field(self, name, space, depth):
        field = {"name": name, "type": self.type(space, depth + 1)}
        if self.chance(0.5) and (default := default_of(field["type"])) is not NO_DEFAULT:
            field["default"] = default
        if self.chance(0.1):
            field["order"] = self.choice(["ascending", "descending", "ignore"])
        return self.decorate(field)

    def evolve(self, schema):
        """A copy of the latest schema with a few plausible changes. It is mostly valid."""
        schema = json.loads(json.dumps(schema))
        for _ in range(self.randint(1, 3)):
            d = self.choice([d for d in objects(schema) if {"name", "items", "values"} & set(d)])
            if "name" in d and self.chance(0.25):
                d["aliases"] = self.choice([[], [d["name"]], [d["name"]], ["a", "b"]])
                d["name"] = self.choice([d["name"] + "x", d["name"] + "x", "c." + d["name"] if "T" in d["name"] else d["name"]])
            elif "fields" in d:
                self.change_list(d["fields"], self.field(self.choice("fghij"), "", 3))
            elif "symbols" in d:
                self.change_list(d["symbols"], self.choice("EFGH"))
            elif "size" in d:
                d["size"] += 1
            else:
                self.change_type(d, next(key for key in ("items", "values", "type") if key in d))
        return schema

    def change_list(self, items, new):
        self.choice([lambda: items.append(new), lambda: items and items.pop(), items.reverse])()

    def change_type(self, owner, key):
        old, new = owner[key], self.choice([*PRIMITIVES, "long", "double", self.choice(self.names)])
        owner.pop("default", None)
        if isinstance(old, list):
            self.change_list(old, new)
        else:
            owner[key] = self.choice([new, [new, old], [old]])

    def damage(self, schema):
        """Removes one key, or gives it any value."""
        d = self.choice(list(objects(schema)))
        if self.chance(0.2):
            del d[self.choice(list(d))]
        else:
            d[self.choice(KEYS + ["default"] * 3)] = self.choice(VALUES)
        return schema
