"""Generates JSON schemas, changes of them, and documents, and lets Python's jsonschema judge them. It runs through oracles.ask().

Names, numbers and texts come from small sets, so that keywords meet each other and documents hit the limits."""
import copy
import json
import random
import sys

import jsonschema

DRAFTS = {4: jsonschema.Draft4Validator, 6: jsonschema.Draft6Validator, 7: jsonschema.Draft7Validator,
          2019: jsonschema.Draft201909Validator, 2020: jsonschema.Draft202012Validator}
NAMES = ["a", "b", "ab", "c"]
PATTERNS = ["^a", "^b", "b$", "^a?b", "^.$", "\\u00e9"]
NUMBERS = [-1, 0, 0.5, 1, 1.5, 2, 2.0, 3, 4, 10]  # exact in binary, because jsonschema divides floats
SCALARS = {"null": [None], "boolean": [False, True], "integer": [-1, 0, 1, 1.0, 2, 3, 4, 10], "number": NUMBERS,
           "string": ["", "é😀", "abcd", "bab", *NAMES]}
TYPES = [*SCALARS, "array", "array", "object", "object", "object"]
LIMITS = "minimum maximum exclusiveMinimum exclusiveMaximum multipleOf"
KEYWORDS = {"integer": LIMITS, "number": LIMITS, "string": "minLength maxLength pattern", "null": "title", "boolean": "title",
            "array": "items items prefixItems additionalItems minItems maxItems uniqueItems contains minContains maxContains unevaluatedItems",
            "object": "properties properties properties required required additionalProperties additionalProperties patternProperties "
                      "propertyNames minProperties maxProperties dependencies dependentRequired dependentSchemas unevaluatedProperties"}
GENERAL = "type enum const $ref $ref allOf anyOf anyOf oneOf oneOf oneOf not if".split()
IN_PLACE = "allOf anyOf oneOf not if then else dependencies dependentSchemas".split()


class Schema(dict):
    """A subschema, with the type that its keywords are about, and the references that it may have without making a loop."""


class Generator(random.Random):
    def some(self, things):
        return self.sample(things, self.randint(1, 3))

    def schema(self, depth, references, kind=None):
        if self.draft > 4 and depth < 2 and self.random() < 0.06:
            return self.random() < 0.5
        schema = Schema()
        schema.kind, schema.references = kind or self.choice(TYPES), references
        if self.random() < 0.7:
            schema["type"] = schema.kind
        for _ in range(self.randint(depth, depth + 2) if depth >= 0 else 0):
            self.add_keyword(schema, depth)
        return schema

    def add_keyword(self, schema, depth, keyword=None):
        keyword = keyword or self.choice(GENERAL if self.random() < 0.3 else KEYWORDS[schema.kind].split())
        if keyword.startswith("unevaluated") and self.draft == 2019:
            return  # jsonschema's code for this draft departs from the specification; test_json.py has examples instead
        if keyword != "$ref" or schema.references:
            for name in ["if", "then", "else"][:self.randint(2, 3)] if keyword == "if" else [keyword]:
                schema[name] = self.operand(schema, depth, name)

    def operand(self, schema, depth, keyword):
        def child():
            if keyword in IN_PLACE:
                return self.schema(depth - 1, schema.references, self.choice([schema.kind, schema.kind, None]))
            return self.schema(depth - 1, ["#", "#/definitions/d"], "string" if keyword == "propertyNames" else None)

        if keyword == "uniqueItems" or keyword.startswith("exclusive") and self.draft == 4:
            return self.random() < 0.7
        if keyword.startswith(("additional", "unevaluated")) and self.random() < 0.6:
            return False
        match keyword:
            case "type": return self.some(sorted(set(TYPES)))
            case "title" | "pattern": return self.choice(PATTERNS)
            case "$ref": return self.choice(schema.references)
            case "const": return self.document({"type": schema.kind}, 1)
            case "enum": return [self.document({"type": schema.kind}, 1) for _ in range(3)]
            case "multipleOf": return self.choice([0.5, 1, 1.5, 2, 4])
            case "minimum" | "maximum" | "exclusiveMinimum" | "exclusiveMaximum": return self.choice(NUMBERS)
            case "required": return self.some(NAMES)[:2]
            case "properties" | "dependentSchemas": return {name: child() for name in self.some(NAMES)}
            case "patternProperties": return {pattern: child() for pattern in self.some(PATTERNS)}
            case "dependentRequired": return {self.choice(NAMES): self.some(NAMES)}
            case "dependencies": return {self.choice(NAMES): self.choice([self.some(NAMES), child()])}
            case "allOf" | "anyOf" | "oneOf" | "prefixItems": return [child() for _ in range(self.randint(1, 3))]
            case "items" if self.draft < 2020:  # jsonschema raises an exception for a boolean here beside additionalItems
                return [item, child()] if isinstance(item := child(), bool) or self.random() < 0.4 else item
        return self.randint(0, 3) if keyword.startswith(("min", "max")) else child()

    def root(self):
        self.draft = self.choice([*DRAFTS, 7, 2020, 2020])
        root = self.schema(2, ["#/definitions/d"])
        root["definitions"] = {"d": self.schema(1, [])}
        if self.draft != 7:
            root["$schema"] = DRAFTS[self.draft].META_SCHEMA["$schema"]
        return root

    def change(self, root):
        root = copy.deepcopy(root)
        for _ in range(self.randint(1, 3)):
            schema = root if self.random() < 0.4 else self.choice(list(subschemas(root)))
            keyword = self.choice([name for name in schema if name not in ("definitions", "$schema")] + [None])
            old = schema.pop(keyword, None)
            if keyword is None or self.random() < 0.8:
                self.add_keyword(schema, 1, keyword)
            new = schema.get(keyword)
            if type(old) is type(new) is list:
                schema[keyword] = old + [item for item in new if item not in old][:1]
            elif type(old) is type(new) is dict:
                schema[keyword] = new | old
        return root

    def document(self, schema, depth, root=None):
        """A value that is often valid for the schema."""
        schema = dict(schema) if isinstance(schema, dict) and self.random() < 0.93 else {}
        hints = [self.choice(schema[name]) for name in ("allOf", "anyOf", "oneOf") if name in schema]
        if "$ref" in schema:
            hints.append(root if schema["$ref"] == "#" else root["definitions"]["d"])
        for hint in hints:
            schema = hint | schema if isinstance(hint, dict) else schema
        if ("enum" in schema or "const" in schema) and self.random() < 0.8:
            return self.choice(schema.get("enum") or [schema["const"]])
        kind = schema.get("type", TYPES)
        kind = self.choice(kind) if isinstance(kind, list) else kind
        if kind == "array":
            prefix = schema["items"] if isinstance(schema.get("items"), list) else schema.get("prefixItems", [])
            items = (prefix + [schema.get("items")] * 4)[:self.randint(0, 4) if depth else 0]
            return [self.document(item, depth - 1, root) for item in items]
        if kind == "object":
            names = schema.get("required", []) + self.sample([*NAMES, "zé"], self.choice([0, 1, 1, 2, 3])) if depth else []
            return {name: self.document(schema.get("properties", {}).get(name), depth - 1, root) for name in names}
        return self.choice(SCALARS[kind])


def subschemas(value):
    if isinstance(value, Schema):
        yield value
    for part in value.values() if isinstance(value, dict) else value if isinstance(value, list) else []:
        yield from subschemas(part)


def case(seed, n_documents):
    """Two related schemas, some documents, and for each schema which of them are valid."""
    generator = Generator(seed)
    schemas = [first := generator.root(), generator.change(first)]
    documents = {json.dumps(d := generator.document(schema, 3, schema)): d for schema in schemas * (n_documents // 2)}
    return {"schemas": schemas, "documents": list(documents.values()),
            "valid": [list(map(DRAFTS[generator.draft](schema).is_valid, documents.values())) for schema in schemas]}


if __name__ == "__main__":
    question = json.load(sys.stdin)
    print(json.dumps([case(seed, question["documents"]) for seed in range(question["cases"])]))
