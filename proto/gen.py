#!/usr/bin/env python3
"""schema -> C: structs, and the tables that the codec interprets.

    gen.py --out DIR FOLDER...

Each .msg file gets a header of its own, so that an edit recompiles only the code that uses the message. It writes these files below DIR:

    proto/schema/Produce.h   the structs of proto/schema/Produce.msg, and so on
    proto/keys.h             API_Produce and the other numbers of APIs and metadata records; each header above includes it
    proto/all_messages.h     all headers, for the few files that have a table of all messages
    proto/tables.c           the tables

A mistake in a schema stops the build with its file and line. A .msg file looks like this:

    api Produce key=0 versions=3-13 flexible=9+ listeners=broker      # stable=N: later versions are unstable
    request
        TransactionalId  string?              3+  default=null        # ?: may be null in all its versions
        TopicData        []TopicProduceData   0+                      # the fields of this struct follow, indented
            Name         string               0-12  key ignorable

A line is: name, type, versions, then any of

    null=10+        versions in which it may be null        tag=0, tag=0@1+   tagged, in these versions; our own fields in
    default=VALUE   else 0, false, "" or empty                                Kafka's messages begin at tag=0x7000
    ignorable       left out where the version lacks it     flexible=none     as in Kafka's schema
    key             documentation only                      entity=topicName  what it names; tests/real/hostile/sweep.py fills it in

The line `retired 7 8` among a struct's fields names the tags of removed fields. They are skipped when read, and no field may reuse them.

Types: bool int8 int16 uint16 int32 uint32 int64 float64 uuid string bytes records, or a struct. A struct that is used twice is declared
once, as `struct Name`, at the end of the file. `data Name versions= flexible=` is a message by itself; with `metadata=KEY` it is a
record of Kafka's metadata log. `record Name type= topic=` has a `key` and a `value`. Indentation is four spaces.
"""
import argparse
import re
import sys
from pathlib import Path

KINDS = {  # schema type -> (C type, constant, fewest bytes on the wire when flexible, and when not)
    'bool': ('bool', 'PROTO_BOOL', 1, 1),
    'int8': ('int8_t', 'PROTO_INT8', 1, 1),
    'int16': ('int16_t', 'PROTO_INT16', 2, 2),
    'uint16': ('uint16_t', 'PROTO_UINT16', 2, 2),
    'int32': ('int32_t', 'PROTO_INT32', 4, 4),
    'uint32': ('uint32_t', 'PROTO_UINT32', 4, 4),
    'int64': ('int64_t', 'PROTO_INT64', 8, 8),
    'float64': ('double', 'PROTO_FLOAT64', 8, 8),
    'uuid': ('struct uuid', 'PROTO_UUID', 16, 16),
    'string': ('struct slice', 'PROTO_STRING', 1, 2),
    'bytes': ('struct slice', 'PROTO_BYTES', 1, 4),
    'records': ('struct slice', 'PROTO_RECORDS', 1, 4),
}
FOREVER = 32767
OWN_TAG_FIRST = 0x7000  # fields of ours in Kafka's messages
NEVER = (1, 0)  # an interval that holds no version
C_WORDS = {'default', 'register', 'long', 'int', 'switch', 'case', 'union', 'enum', 'static', 'struct'}


class SchemaError(Exception):
    pass


def versions(text):
    if text == 'none':
        return NEVER
    m = re.fullmatch(r'(\d+)(?:(\+)|-(\d+))?', text)
    if not m:
        raise SchemaError(f'versions are written 3, 3+ or 3-5, not {text!r}')
    first = int(m[1])
    return (first, FOREVER if m[2] else int(m[3]) if m[3] else first)


def within(inner, outer):
    return inner == NEVER or (outer[0] <= inner[0] and inner[1] <= outer[1])


def snake(name):
    name = name.replace('KRaft', 'Kraft')
    name = re.sub(r'(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])', '_', name).lower()
    return name + '_' if name in C_WORDS else name


def stable_versions(api):
    """The versions that weir serves and sends, for a row of Schema.apis."""
    first, last = versions(api['versions'])
    return range(first, int(api.get('stable', last)) + 1)


class Field:
    def __init__(self, words):
        if len(words) < 3:
            raise SchemaError('a field needs a name, a type and versions')
        self.name, kind, self.versions = words[0], words[1], versions(words[2])
        self.array = kind.startswith('[]')
        self.nullable = self.versions if kind.endswith('?') else NEVER
        self.kind = kind.removeprefix('[]').removesuffix('?')
        self.tag, self.tagged = 0, NEVER
        self.default, self.ignorable, self.never_compact, self.entity = None, False, False, None
        for word in words[3:]:
            self.attribute(*word.partition('=')[::2])
        self.c_name = snake(self.name)
        self.json_name = self.name[0].lower() + self.name[1:]

    def attribute(self, name, value):
        if name == 'null':
            self.nullable = versions(value)
        elif name == 'tag':
            tag, _, tagged = value.partition('@')
            self.tag, self.tagged = int(tag, 0), versions(tagged) if tagged else self.versions
        elif name == 'default':
            self.default = value
        elif name == 'ignorable':
            self.ignorable = True
        elif name == 'flexible' and value == 'none':
            self.never_compact = True
        elif name == 'entity':
            self.entity = value
        elif name != 'key':  # 'key' is documentation only
            raise SchemaError(f'unknown attribute {name!r}')
        if not within(self.tagged, self.versions):
            raise SchemaError('tag must lie within the versions of the field')

    def is_struct(self):
        return self.kind not in KINDS

    def default_number(self):
        text = self.default
        if text is None or text == 'null':
            if text and self.nullable == NEVER:
                raise SchemaError(f'{self.name}: default=null needs a nullable field')
            return 0
        if self.kind == 'bool':
            return int(text == 'true')
        if not self.kind.startswith(('int', 'uint')) or self.array:
            raise SchemaError(f'{self.name}: only numbers and null can be a default')
        return int(text)


class Struct:
    """A message or a struct inside one."""

    def __init__(self, c_name, message):
        self.c_name, self.message = c_name, message
        self.fields = []
        self.retired_tags = []


class Message(Struct):
    def __init__(self, name, head):
        super().__init__(name, self)
        self.versions, self.flexible = versions(head['versions']), versions(head['flexible'])
        self.structs = {}  # name -> Struct, in the order of declaration

    def struct(self, name):
        if name in self.structs:
            raise SchemaError(f'struct {name} is declared twice in {self.c_name}')
        self.structs[name] = Struct(f'{self.c_name}_{name}', self)
        return self.structs[name]

    def check(self):
        for s in [self, *self.structs.values()]:
            for f in s.fields:
                if f.is_struct() and f.kind not in self.structs:
                    raise SchemaError(f'{s.c_name}: no struct {f.kind}')
                if f.is_struct() and not f.array and f.nullable not in (NEVER, f.versions):
                    raise SchemaError(f'{f.name}: a struct may be null in all of its versions or in none')
                if f.tagged != NEVER and f.kind == 'records':
                    raise SchemaError(f'{f.name}: records cannot be tagged')
            tags = sorted([f.tag for f in s.fields if f.tagged != NEVER] + s.retired_tags)
            kafkas = [t for t in tags if t < OWN_TAG_FIRST]
            ours = [t - OWN_TAG_FIRST for t in tags if t >= OWN_TAG_FIRST]
            if kafkas != list(range(len(kafkas))) or ours != list(range(len(ours))):
                raise SchemaError(f'{s.c_name}: tags are numbered without gaps or reuse, Kafka\'s from 0, ours from {OWN_TAG_FIRST:#x}')

    def sorted_structs(self):
        """Returns the structs in dependency order: each after the structs that it contains, and the message last."""
        done = []

        def visit(s, above):
            if s in above:
                raise SchemaError(f'{s.c_name} contains itself')
            if s in done:
                return
            for f in s.fields:
                if f.is_struct():
                    visit(self.structs[f.kind], above + [s])
            done.append(s)

        visit(self, [])
        if len(done) != len(self.structs) + 1:
            raise SchemaError(f'{self.c_name}: a struct is declared but never used')
        return done

    def size_min(self, s):
        """The fewest bytes that an element of type s takes, over all versions in which it occurs."""
        best = None
        for v in range(self.versions[0], self.versions[1] + 1):
            flexible = within((v, v), self.flexible)
            size, empty = int(flexible), True
            for f in s.fields:
                if not within((v, v), f.versions) or within((v, v), f.tagged):
                    continue
                empty = False
                if f.array:
                    size += 1 if flexible else 4
                elif f.is_struct():
                    size += 1 if f.nullable != NEVER else self.size_min(self.structs[f.kind])
                else:
                    size += KINDS[f.kind][2 if flexible and not f.never_compact else 3]
            if not empty:
                best = size if best is None else min(best, size)
        return best or 0


class Schema:
    def __init__(self):
        self.apis, self.records, self.messages = [], [], []
        self.metadata = []  # (key, message) of Kafka's metadata records

    def read(self, path):
        """Returns the messages of this file."""
        with open(path, encoding='utf-8') as file:
            lines = file.read().split('\n')
        row = message = None
        stack = []
        before = len(self.messages)
        for number, line in enumerate(lines, 1):
            text = line.split('#')[0].rstrip()
            try:
                if not text:
                    continue
                if text[0] != ' ':
                    row, message = self.head(text.split(), row)
                    stack = [message]
                elif message is None:
                    raise SchemaError('a field before "request", "response", "key", "value" or "data"')
                else:
                    self.field(text, message, stack)
            except (SchemaError, ValueError, KeyError) as error:
                sys.exit(f'{path}:{number}: {error}')
        try:
            for m in self.messages[before:]:
                m.check()
        except SchemaError as error:
            sys.exit(f'{path}: {error}')
        return self.messages[before:]

    def head(self, words, row):
        what = words[0]
        attributes = dict(w.partition('=')[::2] for w in words[1:])
        if what in ('api', 'record'):
            row = dict(attributes, name=words[1])
            (self.apis if what == 'api' else self.records).append(row)
            return row, None
        if what == 'data':
            name, attributes = words[1], dict(w.split('=') for w in words[2:])
        elif what in ('request', 'response', 'key', 'value'):
            name = row['name'] + what.capitalize()
            attributes = attributes or row
        else:
            raise SchemaError(f'unknown declaration {what!r}')
        self.messages.append(Message(name, attributes))
        if 'metadata' in attributes:
            self.metadata.append((int(attributes['metadata']), self.messages[-1]))
        return row, self.messages[-1]

    def field(self, text, message, stack):
        indent = len(text) - len(text.lstrip())
        depth = indent // 4
        if indent % 4 or depth > len(stack):
            raise SchemaError('indentation is four spaces per level, one level at a time')
        del stack[depth:]
        words = text.split()
        if words[0] == 'struct':
            stack[:] = [message, message.struct(words[1])]
            return
        if stack[-1] is None:
            raise SchemaError('only a struct has fields of its own')
        if words[0] == 'retired':
            stack[-1].retired_tags.extend(int(tag, 0) for tag in words[1:])
            return
        field = Field(words)
        stack[-1].fields.append(field)
        # Lines indented under a field of a struct type declare that struct. Without them, it must be declared separately.
        stack.append(NestedStruct(message, field) if field.is_struct() else None)


class NestedStruct:
    """The struct that the lines indented under a field declare. It is created when the first of them is read."""

    def __init__(self, message, field):
        self.message, self.field, self.struct = message, field, None

    @property
    def fields(self):
        if not self.struct:
            self.struct = self.message.struct(self.field.kind)
        return self.struct.fields

    @property
    def retired_tags(self):
        if not self.struct:
            raise SchemaError('a struct begins with a field')
        return self.struct.retired_tags


def c_member(s, f):
    base = f'struct {s.message.structs[f.kind].c_name}' if f.is_struct() else KINDS[f.kind][0]
    if f.array:
        return f'struct {{ {base} *v; int32_t n; }} {f.c_name};'
    if f.is_struct() and f.nullable != NEVER:
        return f'{base} *{f.c_name};'
    return f'{base} {f.c_name};'


def c_defaults(s):
    """The initializer of a struct whose fields have their defaults."""
    def value(f):
        if f.array:
            return '{NULL, -1}' if f.default == 'null' else None
        if f.is_struct():
            return c_defaults(s.message.structs[f.kind]) if f.nullable == NEVER else None
        if f.kind in ('string', 'bytes', 'records'):
            return None if f.default == 'null' else '{(uint8_t *)empty, 0}'
        return c_number(f.default_number()) if f.default_number() else None

    return '{' + (', '.join(f'.{f.c_name} = {value(f)}' for f in s.fields if value(f)) or '0') + '}'


def c_number(number):
    return 'INT64_MIN' if number == -2**63 else f'INT64_C({number})'


def error_code_of(s, f):
    """The field whose text `f` is: ErrorCode for ErrorMessage, AcknowledgeErrorCode for AcknowledgeErrorMessage. None for other fields."""
    if f.kind != 'string' or not f.name.endswith('ErrorMessage'):
        return None
    return next((code for code in s.fields if code.name == f.name.removesuffix('Message') + 'Code' and code.kind == 'int16'), None)


def c_field(s, f):
    code = error_code_of(s, f)
    code_offset = f'offsetof(struct {s.c_name}, {code.c_name})' if code else 0
    flags = [name for name, on in (
        ('PROTO_ARRAY', f.array),
        ('PROTO_POINTER', f.is_struct() and not f.array and f.nullable != NEVER),
        ('PROTO_IGNORABLE', f.ignorable),
        ('PROTO_NEVER_COMPACT', f.never_compact),
        ('PROTO_NULL_DEFAULT', f.default == 'null'),
        ('PROTO_ERROR_CODE', f.name == 'ErrorCode' and f.kind == 'int16' and not f.array),
        ('PROTO_ERROR_MESSAGE', code),
    ) if on]
    sub = f'&{s.message.structs[f.kind].c_name}_type' if f.is_struct() else 'NULL'
    kind = 'PROTO_STRUCT' if f.is_struct() else KINDS[f.kind][1]
    return (f'    {{"{f.json_name}", {sub}, {c_number(f.default_number())}, offsetof(struct {s.c_name}, {f.c_name}), '
            f'sizeof(((struct {s.c_name} *)0)->{f.c_name}), {kind}, '
            f'{" | ".join(flags) or 0}, {f.tag}, {code_offset}, {{{f.versions[0]}, {f.versions[1]}}}, '
            f'{{{f.nullable[0]}, {f.nullable[1]}}}, {{{f.tagged[0]}, {f.tagged[1]}}}}},')


def structs_header(messages):
    out = ['#pragma once\n#include "proto/keys.h"\n#include "proto/wire.h"\n']
    for m in messages:
        for s in m.sorted_structs():
            out.append(f'struct {s.c_name} {{')
            out += [f'    {c_member(s, f)}' for f in s.fields] or ['    char none; /* no fields */']
            out.append(f'}};\nextern const struct proto_type {s.c_name}_type;\n')
    return out


def keys_header(schema):
    return ['#pragma once\n', 'enum proto_api_key {', *(f'    API_{a["name"]} = {a["key"]},' for a in schema.apis), '};\n',
            "/* Kafka's metadata records */", 'enum proto_metadata_key {',
            *(f'    METADATA_{m.c_name} = {key},' for key, m in schema.metadata), '};']


def c_api(a):
    first, last = versions(a['versions'])
    flexible = versions(a['flexible'])
    listeners = ' | '.join('PROTO_ON_' + x.upper() for x in a['listeners'].split(','))
    return (f'    {{.key = {a["key"]}, .name = "{a["name"]}", .version_min = {first}, .version_max = {last}, '
            f'.stable_max = {a.get("stable", last)}, .flexible_from = {FOREVER if flexible == NEVER else flexible[0]}, '
            f'.listeners = {listeners}, .request = &{a["name"]}Request_type, .response = &{a["name"]}Response_type}},')


def c_record(r):
    return (f'    {{.topic = "{r["topic"]}", .type = {r["type"]}, .name = "{r["name"]}", .key = &{r["name"]}Key_type, '
            f'.value = &{r["name"]}Value_type}},')


def tables(schema):
    out = ['#include "proto/all_messages.h"\n#include <stddef.h>\n',
           'static const uint8_t empty[1]; /* strings that are unset but not null point here */\n']
    for m in schema.messages:
        for s in m.sorted_structs():
            if s.fields:
                out.append(f'static const struct proto_field {s.c_name}_fields[] = {{')
                out += [c_field(s, f) for f in s.fields]
                out.append('};')
            out.append(f'static const struct {s.c_name} {s.c_name}_defaults = {c_defaults(s)};')
            tags = sum(f.tagged != NEVER for f in s.fields)
            fields = f'{s.c_name}_fields' if s.fields else 'NULL'
            out.append(f'const struct proto_type {s.c_name}_type = {{"{s.c_name}", {fields}, &{s.c_name}_defaults, sizeof(struct '
                       f'{s.c_name}), {len(s.fields)}, {m.size_min(s)}, {tags}, {{{m.versions[0]}, {m.versions[1]}}}, '
                       f'{{{m.flexible[0]}, {m.flexible[1]}}}}};\n')
    out.append('const struct proto_type *const proto_types[] = {')
    out += [f'    &{m.c_name}_type,' for m in schema.messages]
    out.append('};\nconst int proto_types_n = sizeof(proto_types) / sizeof(proto_types[0]);\n')
    out += ['const struct proto_api proto_apis[] = {', *map(c_api, schema.apis), '};']
    out.append('const int proto_apis_n = sizeof(proto_apis) / sizeof(proto_apis[0]);\n')
    out += ['const struct proto_record proto_records[] = {', *map(c_record, schema.records), '};']
    out.append('const int proto_records_n = sizeof(proto_records) / sizeof(proto_records[0]);\n')
    out.append('const struct proto_metadata proto_metadata[] = {')
    out += [f'    {{{key}, &{m.c_name}_type}},' for key, m in schema.metadata]
    out.append('};\nconst int proto_metadata_n = sizeof(proto_metadata) / sizeof(proto_metadata[0]);')
    return out


def write_if_changed(path, lines):
    """An unchanged file keeps its time, so make doesn't compile the files that include it again."""
    text = '\n'.join(['/* Generated by proto/gen.py from proto/schema and proto/records: change those. */', *lines, ''])
    if not path.exists() or path.read_text(encoding='utf-8') != text:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding='utf-8')


def main():
    parser = argparse.ArgumentParser(description=__doc__.split('\n')[0])
    parser.add_argument('--out', type=Path, required=True)
    parser.add_argument('folders', type=Path, nargs='+')
    args = parser.parse_args()
    schema = Schema()
    headers = {path.with_suffix('.h'): schema.read(path) for folder in args.folders for path in sorted(folder.glob('*.msg'))}
    schema.metadata.sort(key=lambda row: row[0])
    schema.apis.sort(key=lambda a: int(a['key']))
    schema.records.sort(key=lambda r: (r['topic'], int(r['type'])))
    if len({a['key'] for a in schema.apis}) != len(schema.apis):
        sys.exit('two APIs have the same key')
    try:
        files = {header: structs_header(messages) for header, messages in headers.items()}
        files['proto/tables.c'] = tables(schema)
    except SchemaError as error:
        sys.exit(f'schema: {error}')
    files['proto/keys.h'] = keys_header(schema)
    files['proto/all_messages.h'] = ['#pragma once', *(f'#include "{header}"' for header in headers)]
    for name, lines in files.items():
        write_if_changed(args.out / name, lines)


if __name__ == '__main__':
    main()
