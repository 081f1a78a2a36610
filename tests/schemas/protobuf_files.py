"""Generates valid .proto files that use the whole language."""
import itertools
import random

INTEGERS = "int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64".split()
SCALARS = [*INTEGERS, "bool", "string", "bytes", "float", "double"]
WELL_KNOWN = {"timestamp": "Timestamp", "duration": "Duration", "any": "Any", "struct": "Struct Value ListValue NullValue", "empty": "Empty",
              "field_mask": "FieldMask", "wrappers": "DoubleValue FloatValue Int64Value UInt32Value BoolValue StringValue BytesValue"}
STANDARD = {"File": ['java_package = "a.b"', "optimize_for = CODE_SIZE", "java_multiple_files = true", "go_package = './x'"],
            "Field": ["deprecated = true", "debug_redact = true"], "Method": ["idempotency_level = IDEMPOTENT"],
            "Oneof": [], "ExtensionRange": [], **dict.fromkeys(["Message", "Enum", "EnumValue", "Service"], ["deprecated = false"])}
SHARED = {
    "lib/base.proto": 'syntax = "proto3"; package lib; message Price { sint64 cents = 1; } enum Unit { PIECE = 0; GRAM = 1; }',
    "lib/all.proto": """
        syntax = "proto2"; package lib;
        import public "lib/base.proto"; import "google/protobuf/descriptor.proto"; import "google/protobuf/any.proto";
        message Note {
          optional string text = 1; repeated sint32 marks = 2 [packed = true]; optional Note next = 3; map<string, int32> counts = 4;
          optional Unit unit = 5; optional double weight = 6; optional group Part = 7 { optional bool on = 1; }
          optional google.protobuf.Any any = 8; extensions 100 to max;
        }
        extend Note { optional bytes extra = 100; }
        """ + "".join(f"extend google.protobuf.{kind}Options {{ optional Note {kind.lower()}_note = 5000; "
                      f"repeated sfixed64 {kind.lower()}_ids = 5001; }}\n" for kind in STANDARD)}
STRINGS = ['""', "'it\\'s'", r'"a\n\t\\\"\0z"', '"é" "\\u20ac\\U0001F600\\ud83d\\ude00"', r'"\x41\101\a\?"', '"// no /* comment"']
REALS = ["0", "-0.0", "1.5", "-.25", "1e10", "3.1415926535897931", "0.1", "inf", "-inf", "nan", "16777217", "1E-7", "5."]


class Generator(random.Random):
    def some(self, items):
        return [] if self.is_plain else self.sample(items, self.randint(0, len(items)))

    def name(self, *stems):
        return f"{self.choice(stems)}{next(self.counter)}"

    def note(self, depth=0):
        members = [f"text: {self.choice(STRINGS)}", "marks: [1, -2]", "marks: 0x7", "unit: GRAM", f"weight: {self.choice(REALS)}",
                   "Part { on: True }", r'[lib.extra]: "\xff"', 'counts: [{key: "b" value: 2}, {key: "a"}]',
                   "any { [type.googleapis.com/lib.Price] { cents: 3 } }", *([f"next <{self.note(1)}>"] if depth == 0 else [])]
        return self.choice([" ", ", ", "; "]).join(self.some(members))

    def options(self, kind):
        if self.is_plain or self.random() < 0.75:
            return []
        stem = f"({self.choice(['lib', '.lib'])}.{kind.lower()}"
        note = self.choice([[f"{stem}_note) = {{{self.note()}}}"],
                            [f"{stem}_note).next.unit = GRAM", f"{stem}_note).(lib.extra) = 'x'", f"{stem}_note).next.weight = -2"]])
        return self.some([*STANDARD[kind], *note, f"{stem}_ids) = -9223372036854775808", f"{stem}_ids) = 010"])

    def statements(self, kind):
        return [f"option {option};" for option in self.options(kind)]

    def brackets(self, kind, *more):
        options = [*self.options(kind), *more]
        return f" [{', '.join(options)}]" if options else ""

    def join(self, parts):
        return "".join(part + self.choice(["\n", " ", " // one\n", " /* two\n*/ "]) for part in parts)

    def type(self, scope):
        """Returns a type's name, relative if possible, and some defaults for it."""
        if self.random() < 0.55:
            name = self.choice(SCALARS)
            integers = ["0", "0x7fffffff", "017", "4294967295" if name[0] in "uf" else "-2147483648"]
            return name, {"bool": ["true", "false"], "string": STRINGS, "bytes": [*STRINGS, r'"\377"'], "float": REALS,
                          "double": REALS}.get(name, integers)
        full, defaults = self.choice(self.types)
        parts = full.split(".")
        return self.choice([full, *(".".join(parts[n:]) for n in range(1, len(parts)) if scope.split(".")[:n] == parts[:n])]), defaults

    def field(self, scope, number, depth, place="message"):
        labels = ["", "optional", "repeated"] if self.proto3 else ["optional", "repeated"]
        label = "" if place == "oneof" else self.choice(labels)
        name, (kind, defaults), more = self.name("f", "first_name", "_x", "camelCase", "a__b_", "message"), self.type(scope), []
        if place == "message" and self.random() < 0.15:
            return f"map<{self.choice([*INTEGERS, 'bool', 'string'])}, {kind}> {name} = {number}{self.brackets('Field')};"
        if not self.proto3 and depth < 3 and self.random() < 0.1:
            name = self.name("Group")
            return f"{label} group {name} = {number}{self.brackets('Field')} {self.body(f'{scope}.{name}', depth + 1)}"
        if not self.proto3 and place == "message" and defaults and self.random() < 0.1:
            label = "required"
        if not self.proto3 and label != "repeated" and defaults:
            more.append(f"default = {self.choice(defaults)}")
        if label == "repeated" and defaults and kind not in ("string", "bytes"):
            more.append(f"packed = {self.choice(['true', 'false'])}")
        if place != "extend" and self.random() < 0.2:
            more.append(f'json_name = "{self.name("other name")}"')
        return f"{label} {kind} {name} = {number}{self.brackets('Field', *self.some(more))};"

    def enum(self, scope):
        name, numbers = self.name("E"), [0, *self.some([1, 5, 5, -3, -2147483648])]
        values = [self.name("V") for _ in numbers]
        self.types.append((f"{scope}.{name}", values))
        parts = [f"{value} = {number}{self.brackets('EnumValue')};" for value, number in zip(values, numbers)]
        parts += ["option allow_alias = true;"] * (numbers.count(5) > 1) + self.some(["reserved 9 to max, -9 to -7;", "reserved 'Z', 'Y';"])
        return f"enum {name} {{ {self.join(parts + self.statements('Enum'))}}}"

    def declarations(self, scope, depth):
        parts = [self.enum(scope) for _ in range(self.randint(0, 1))]
        for _ in range(self.randint(1, 3) if depth == 0 else self.choice([0, 0, 1, 2]) * (depth < 5)):
            name = self.name("M")
            self.types.append((f"{scope}.{name}", []))
            parts.append(f"message {name} {self.body(f'{scope}.{name}', depth + 1)}")
        if self.extendable and self.random() < 0.3:
            fields = [self.field(scope, 30000 + next(self.counter), depth, "extend") for _ in range(2)]
            parts.append(f"extend {self.choice(self.extendable)} {{ {self.join(self.sample(fields, 2))}}}")
        return parts

    def body(self, scope, depth):
        numbers = self.sample([*range(1, 20), 2048, 20000], 12)
        parts = self.declarations(scope, depth) + self.statements("Message") + self.some(["reserved 60 to 70, 50;", 'reserved "z", "y";', ";"])
        parts += [self.field(scope, numbers.pop(), depth) for _ in range(self.randint(0, 6))]
        for _ in range(self.choice([0, 0, 1, 2])):
            fields = [self.field(scope, numbers.pop(), depth, "oneof") for _ in range(self.randint(1, 3))]
            parts.append(f"oneof {self.name('choice')} {{ {self.join(fields + self.statements('Oneof'))}}}")
        if not self.proto3 and self.random() < 0.3:
            parts.append(f"extensions 30000 to max, 100{self.brackets('ExtensionRange')};")
            self.extendable.append(scope)
        return f"{{ {self.join(self.sample(parts, len(parts)))}}}"

    def service(self):
        def argument():
            return self.choice(["", "stream "]) + self.choice([name for name, _ in self.types if ".M" in name and ".E" not in name])
        methods = [f"rpc {self.name('Call')}({argument()}) returns ({argument()})" + self.choice([";", f"{{{self.join(self.statements('Method'))}}}"])
                   for _ in range(self.randint(0, 2))]
        return f"service {self.name('S')} {{ {self.join(methods + self.statements('Service'))}}}"

    def file(self, number, is_plain):
        """No name is in two files, so protoc can compile all together."""
        self.is_plain = is_plain
        self.proto3, self.counter, self.extendable = self.random() < 0.5, itertools.count(number * 10000), []
        package, known = self.choice(["", ".shop", ".com.shop.v1"]), self.sample(sorted(WELL_KNOWN), 2)
        self.types = [(".lib.Price", []), (".lib.Unit", ["GRAM"]), *((f".google.protobuf.{t}", []) for f in known for t in WELL_KNOWN[f].split())]
        head = [f'syntax = "proto{2 + self.proto3}";', f"package {package[1:]};" if package else "", 'import "lib/all.proto";',
                *(f'import {self.choice(["", "public"])} "google/protobuf/{name}.proto";' for name in known)]
        return self.join(head + self.declarations(package, 0) + self.some([self.service()]) + self.statements("File"))


def generate(numbers, is_plain=False):
    """Plain files lack options, defaults and reserved numbers, of which some parsers know only a part."""
    return {f"file{number}.proto": Generator(number).file(number, is_plain) for number in numbers}
