"""The SQL engine on a cluster in memory, through probe.c. It is quick enough for thousands of queries."""
import json
import subprocess
from collections import defaultdict, namedtuple
from decimal import Decimal

from harness import ROOT, VARIANT

Record = namedtuple("Record", "partition offset timestamp key value headers")
# `table` has the rows that are left at the end of a push query on a table.
Result = namedtuple("Result", "columns types rows table notices")


class Refused(Exception):
    pass


def to_hex(data):
    return None if data is None else (data.encode() if isinstance(data, str) else data).hex()


class Probe:
    def __init__(self, seed=1):
        self.process = subprocess.Popen([ROOT / "build" / VARIANT / "sql_probe", str(seed)], stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        self.process.kill()
        self.process.communicate()

    def ask(self, do, **request):
        """Returns the events of each name. Numbers with a fraction are Decimals."""
        self.process.stdin.write(json.dumps({"do": do, **request}).encode() + b"\n")
        self.process.stdin.flush()
        line, events = self.process.stdout.readline(), defaultdict(list)
        assert line, f"the probe has crashed in {do} {request}"
        for name, *values in json.loads(line, parse_float=Decimal):
            events[name].append(values if len(values) > 1 else values[0])
        if events["error"]:
            raise Refused(events["error"][0])
        return events

    def create_topic(self, topic, partitions=1):
        self.ask("topic", topic=topic, partitions=partitions)

    def append(self, topic, key, value, timestamp=0, partition=-1, headers=()):
        """Keys and values are text, bytes or None. Partition -1 is that of the key."""
        self.ask("append", topic=topic, key=to_hex(key), value=to_hex(value), timestamp=timestamp, partition=partition,
                 headers=[to_hex(part) for header in headers for part in header])

    def read(self, topic):
        records = []
        for event in self.ask("read", topic=topic)["record"]:
            key, value, *headers = [None if part is None else bytes.fromhex(part) for part in event[3:]]
            records.append(Record(*event[:3], key, value, list(zip(headers[::2], headers[1::2]))))
        return records

    def sql(self, text):
        """A push query ends when it has read everything."""
        events = self.ask("sql", sql=text)
        last = {group: None if is_deleted else row for row, group, is_deleted in events["row"]}
        return Result(events["column"], events["type"], [row for row, _, _ in events["row"]], list(filter(None, last.values())), events["notice"])

    def run_queries(self, every_change=False):
        """Lets the persistent queries read all that there is."""
        self.ask("run", every_change=int(every_change))

    def stop_queries(self):
        """At their next run, the queries restore their state from its topic."""
        self.ask("stop")
