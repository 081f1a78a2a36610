"""Writes records, and runs `weir sql` and `weir ui`."""
import json
import re
from typing import NamedTuple

from harness import clients
from harness.node import WEIR
from harness.process import Process
from harness.wait import LIMIT

# For FROM: 10^12 rows without a topic, whose column a.i begins at 1.
NUMBERS = "(SELECT EXPLODE(GENERATE_SERIES(1, 10000)) AS i)"
ENDLESS = f"{NUMBERS} a CROSS JOIN {NUMBERS} b CROSS JOIN {NUMBERS} c"


class Record(NamedTuple):
    value: object  # bytes, text and None are written as they are; all else as JSON
    key: object = None
    partition: int = -1
    timestamp: int = 0  # 0: now
    headers: object = None


def produce(brokers, topic, records):
    """Writes Records or plain values, and waits until they are acknowledged."""
    producer, errors = clients.producer(brokers), []
    for record in records:
        value, key, partition, timestamp, headers = record if isinstance(record, Record) else Record(record)
        if not isinstance(value, (bytes, str, type(None))):
            value = json.dumps(value)
        producer.produce(topic, value, key, partition, lambda error, _: errors.append(error), timestamp=timestamp, headers=headers or [])
        if len(producer) > 50_000:
            producer.flush(LIMIT)
    assert producer.flush(LIMIT) == 0 and not any(errors), set(errors)


def create_topic(brokers, topic, records=(), **options):
    """Creates a topic that has these records. The options are those of clients.create_topic()."""
    clients.create_topic(brokers, topic, **options)
    produce(brokers, topic, records)


def parse_rows(text):
    """The objects of the complete lines that `weir sql --json` has printed."""
    return [json.loads(line) for line in text.split("\n")[:-1]]


def query(brokers, sql, *flags):
    """Returns the rows of the statements, each as a dict."""
    return parse_rows(brokers.weir("sql", "--json", *flags, input=sql).stdout)


def error_of(brokers, sql, *flags):
    """Returns the message of a statement that must fail."""
    return brokers.weir("sql", *flags, input=sql, code=1).stderr


def sql_status(brokers):
    """What `weir status` says about each persistent query."""
    return json.loads(brokers.weir("status", "--json", code=None).stdout).get("sqlQueries", [])


class RunningQuery(Process):
    """`weir sql --json WORDS` in the background. Call start()."""

    def __init__(self, directory, brokers, *words):
        super().__init__(directory, [WEIR, "sql", "--bootstrap-server", brokers.bootstrap, "--json", *words], only_stdout=True)

    def rows(self):
        return parse_rows(self.output())

    def wait_for_rows(self, count):
        self.wait_until(f"it prints {count} rows", lambda: len(self.rows()) >= count)
        return self.rows()


class Ui(Process):
    """Starts `weir ui`, and waits for its address."""

    def __init__(self, directory, brokers, *flags):
        super().__init__(directory / "ui", [WEIR, "ui", "--bootstrap-server", brokers.bootstrap, *flags])
        self.start()
        found = self.wait_until("it prints its address", lambda: re.match(r"http://127.0.0.1:(\d+)/#secret=(\w{32})", self.output()))
        self.url, self.address, self.secret = found[0], ("127.0.0.1", int(found[1])), found[2]
