#!/usr/bin/python3
"""Runs ksqlDB's query-validation-tests on weir's engine. They aren't ours, so CI doesn't have them.

    make build/opt/sql_probe
    tests/sql/ksql_cases.py FOLDER [-v] [FILE[:POSITION]...]

FOLDER is query-validation-tests in a checkout of confluentinc/ksql. Only the cases at the positions 0, 2, 4… of each file are used; the
others are kept for an independent check. A case passes if it does so in each of its formats: its records with their keys, windows,
timestamps and headers, and its sources with their columns and types. It fails if a case differs that ksql_differences.txt doesn't list.
"""
import base64
import itertools
import json
import os
import re
import signal
import struct
import sys
from collections import Counter
from decimal import Decimal
from pathlib import Path

sys.path[0] = str(Path(__file__).resolve().parents[1])
if sys.prefix == sys.base_prefix:
    from schemas.oracles import python
    os.execv(python(), [python(), *sys.argv])

from sql.ksql_oracle import Serde, matches, parse_columns, to_json, to_text
from sql.probe import Probe, Refused

JAVA_UDFS = re.compile(r"\b(\w+_UDF|\w+_UD[AT]F|\w+_ARG|TOSTRUCT|WHENCONDITION|WHENRESULT)\s*\(", re.I)
WINDOWS = [None, "TUMBLING", "HOPPING", "SESSION"]
SCHEMA_TYPES = {"AVRO": 0, "PROTOBUF": 1, "JSON_SR": 2}


class Differs(Exception):
    pass


def expect(what, got, expected):
    if got != expected:
        raise Differs(f"{what}: {got}, not {expected}")


def variants(case):
    for format, config in itertools.product(case.get("format", [""]), case.get("config", [""])):
        yield format, json.loads(to_json(case).replace("{FORMAT}", format).replace("{CONFIG}", config), parse_float=Decimal)


def create(probe, case):
    """Creates the topics and schemas that the case assumes, and runs its statements."""
    ids = {}
    for topic in case.get("topics", []):
        probe.create_topic(topic["name"], topic.get("partitions", 1))
        for part in "key", "value":
            kind = (SCHEMA_TYPES | {"JSON": SCHEMA_TYPES["JSON_SR"]}).get(topic.get(part + "Format", "").upper())
            if topic.get(part + "Schema") and kind is not None:
                ids[topic.get(part + "SchemaId")] = probe.ask("schema", subject=f"{topic['name']}-{part}", schema=to_text(topic[part + "Schema"]),
                                                              type=kind)["schema"][0][0]
    for name, value in case.get("properties", {}).items():
        if name.startswith("ksql.") and "__" not in name:  # the others are for ksqlDB's runner
            probe.sql(f"SET '{name}' = '{to_text(value)}'")
    for statement in case["statements"]:
        if not re.search(r"\sSELECT\s|\bPARTITIONS\s*=", statement, re.I):
            for topic in re.findall(r"kafka_topic\s*=\s*'([^']*)'", statement, re.I):
                probe.create_topic(topic)
        probe.sql(re.sub(r"(_SCHEMA_ID\s*=\s*'?)(\d+)", lambda m: m[1] + str(ids.get(int(m[2]), m[2])), statement, flags=re.I))
    return probe.ask("sources")["source"]


def check_source(probe, source, expected):
    expect("is a table", source["is_table"], expected["type"].upper() == "TABLE")
    if "schema" in expected:
        columns = parse_columns(expected["schema"])
        expect("key", Serde(probe, source, "key").columns, [column[:2] for column in columns if "KEY" in column[2]])
        expect("value", Serde(probe, source, "value").columns, [column[:2] for column in columns if not column[2]])
    if key := expected.get("keyFormat"):
        expect("key format", (source["key"]["format"], WINDOWS[source["window"]]), (key.get("format", source["key"]["format"]), key.get("windowType")))
        expect("window's size", source["window_ms"], key.get("windowSize") or source["window_ms"])
    expect("value format", source["value"]["format"], expected.get("valueFormat", source["value"]["format"]))


def window_suffix(record):
    window = record.get("window")
    return b"".join(struct.pack(">q", window[bound]) for bound in ["end"] * (window["type"].lower() == "session") + ["start"]) if window else b""


def headers_of(record):
    return [(header["KEY"].encode(), header["VALUE"] and base64.b64decode(header["VALUE"])) for header in record.get("headers", [])]


def check_records(probe, source, records, expected):
    keys, values = Serde(probe, source, "key"), Serde(probe, source, "value")
    suffix = [0, 8, 8, 16][source["window"]]
    got = [(keys.read(r.key and r.key[:len(r.key) - suffix]), values.read(r.value), r.timestamp) for r in records]
    for i, (record, (key, value, timestamp), wanted) in enumerate(zip(records, got, expected)):
        if not (matches(key, wanted.get("key"), keys.type) and matches(value, wanted["value"], values.type)
                and timestamp == wanted.get("timestamp", timestamp)):
            raise Differs(f"record {i}: {got[i]}, not {to_json(wanted)}")
        expect(f"window of record {i}", record.key[-suffix:] if suffix and record.key else b"", window_suffix(wanted))
        if "headers" in wanted:
            expect(f"headers of record {i}", record.headers, headers_of(wanted))
    if len(got) != len(expected):
        raise Differs(f"{len(got)} records, not {len(expected)}: {got[len(expected):] or expected[len(got):]}")


def run(probe, case):
    sources = create(probe, case)
    by_topic, by_name = ({source[field]: source for source in sources} for field in ("topic", "name"))
    results = {record["topic"]: [] for record in case.get("outputs", [])}
    for record in [None, *case.get("inputs", [])]:
        if record:
            key, value = (Serde(probe, by_topic[record["topic"]], part).write(record.get(part)) for part in ("key", "value"))
            probe.append(record["topic"], None if key is None else key + window_suffix(record), value, record.get("timestamp", 0), 0, headers_of(record))
        probe.run_queries(every_change=True)
        for topic, seen in results.items():
            seen += [result for result in probe.read(topic) if result not in seen]
    for expected in case.get("post", {}).get("sources", []):
        check_source(probe, by_name[expected["name"]], expected)
    for topic, records in results.items():
        check_records(probe, by_topic[topic], records, [record for record in case["outputs"] if record["topic"] == topic])


def judge(case):
    """Returns the verdict of the case's worst variant, and why."""
    verdict = "passed", ""
    for format, variant in variants(case):
        with Probe() as probe:
            signal.signal(signal.SIGALRM, lambda *_: probe.process.kill())
            signal.alarm(20)
            try:
                run(probe, {**variant, "outputs": [], "inputs": []} if "expectedException" in case else variant)
            except Refused as why:
                verdict = "refused", f"{format} {why}"
            except Differs as why:
                return "differs", f"{format} {why}"
            except Exception as why:
                return "broken", f"{format} {why!r}"
    if "expectedException" in case and verdict[0] in ("passed", "refused"):
        return ("refused by both", "") if verdict[0] == "refused" else ("refused only by ksqlDB", str(case["expectedException"].get("message")))
    return verdict


def main(folder, *arguments):
    chosen, counts = set(arguments) - {"-v"}, Counter()
    listed = re.findall(r"[\w-]+:\d+", Path(__file__).with_name("ksql_differences.txt").read_text())
    for file in sorted(Path(folder).glob("*.json")):
        cases = json.loads(re.sub(r"(?m)^\s*//.*", "", file.read_text()), strict=False, parse_float=Decimal)["tests"]
        for position, case in list(enumerate(cases))[::2]:
            name = f"{file.stem}:{position}"
            if (chosen and not chosen & {name, file.stem}) or not case.get("enabled", True):
                continue
            verdict, why = judge(case)
            if verdict == "refused" and JAVA_UDFS.search(" ".join(case["statements"])):
                verdict, why = "needs a Java UDF", ""
            if verdict == "differs" and name in listed:
                verdict = "listed difference"
            counts[verdict] += 1
            if why:
                print(f"{name} {verdict}: {why[:2000 if '-v' in arguments else 220]}".replace("\n", " "), flush=True)
            if why and "-v" in arguments:
                print(to_json(case))
    expecting = sum(counts[verdict] for verdict in ("passed", "refused", "differs", "listed difference", "broken"))
    print(dict(counts), f"\n{counts['passed']} of {expecting} cases that expect results pass: {counts['passed'] / max(expecting, 1):.1%}")
    return counts["differs"] + counts["broken"] > 0


sys.exit(main(*sys.argv[1:]) if sys.argv[1:] else __doc__)
