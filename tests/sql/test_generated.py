"""Generated queries over random records give the same rows in `weir sql` as in plain SQLite tables with the same records."""
import json
import random
import re
import sqlite3
from collections import Counter

import pytest

from harness import clients
from harness.wait import LIMIT, until
from sql.random_queries import SECONDS, START_MS, Grammar
from sql.support import RunningQuery, parse_rows

PARTITIONS = {"orders": 5, "payments": 3, "audit-log.v1": 1}
FIELDS = {"id": "INTEGER", "status": "TEXT", "total": "BLOB", "customer": "TEXT", "mixed": "BLOB"}
KEYS = [b"", b"7", b"07", b"12", b"K3", b"\xff\x00", "größe".encode(), *(b"k%d" % i for i in range(25))]
NO_OBJECTS = [None, None, None, b"", b"plain text", b"\xfe\xff", b"[1]", b"7", b'{"id":1,"status":', b'{"id":1} and more']
# No real number equals an integer, and their sums are exact. Otherwise results would depend on the order of the rows.
MIXED_VALUES = [None, True, False, 7, -3, 2**40, 2.5, "7 kg", "07", "", "k3", 'a "b"\n\\ é😀', [1, "a"], {"id": 99}]
DECLARATION = "CREATE STREAM declared (id BIGINT, status TEXT, total DOUBLE, customer TEXT, mixed ANY) WITH (kafka_topic = 'payments');\n"
SOAK_SEEDS =  [pytest.param(seed, marks=pytest.mark.soak) for seed in range(2, 30)]


def compact_json(value, **options):
    return json.dumps(value, separators=(",", ":"), **options)


def text_or_blob(data):
    try:
        return None if data is None else data.decode()
    except UnicodeDecodeError:
        return data


def window_starts(time, size, advance):
    size, advance = (1000 * int(interval.removesuffix(" seconds")) for interval in (size, advance))
    return [] if time is None else list(range(time // advance * advance, time - size, -advance))


class Topics:
    """Topics with random records, and SQLite tables with those of the records that a query must see."""

    def __init__(self, node, seed):
        self.node, self.random = node, random.Random(seed)
        self.db = sqlite3.connect(":memory:")
        self.db.create_function("tumble", 2, lambda time, size: min(window_starts(time, size, size), default=None))
        self.db.create_function("hop", 3, lambda *arguments: json.dumps(window_starts(*arguments)))
        for topic, partitions in PARTITIONS.items():
            clients.create_topic(node, topic, partitions, config={"retention.ms": "-1"})
            self.create_table(topic, FIELDS)
        self.plain = clients.producer(node, {"enable.idempotence": True})
        self.transactional = clients.producer(node, {"transactional.id": "generated", "transaction.timeout.ms": 900_000})
        self.transactional.init_transactions(LIMIT)
        for topic in PARTITIONS:
            self.grow(topic)
        self.delete_records("orders", partition=1, before=self.random.randint(1, 9))
        self.open_transaction()
        self.create_table("declared", {**FIELDS, "total": "REAL", "mixed": "BLOB"})
        self.db.execute("INSERT INTO declared SELECT * FROM payments")

    def create_table(self, name, fields):
        self.db.execute(f'CREATE TABLE "{name}" (partition INTEGER, offset INTEGER, timestamp INTEGER, key TEXT, value TEXT, '
                        f'headers TEXT, {", ".join(map(" ".join, fields.items()))})')

    def random_value(self):
        """Returns a value, and what the columns of its fields must contain."""
        r = self.random
        if r.random() < 0.2:
            return r.choice(NO_OBJECTS), [None] * len(FIELDS)
        fields = {"id": r.randrange(40), "status": r.choice(["new", "paid", "PAID", "failed"]), "customer": f"k{r.randrange(30)}",
                  "total": 3 * r.randint(-7, 33) + r.choice([0, 0.25, 1.0]), "mixed": r.choice(MIXED_VALUES)}
        fields = dict(r.sample(list(fields.items()), r.choice([3, 5, 5, 5])))
        columns = [compact_json(value) if isinstance(value, (list, dict)) else value for value in map(fields.get, FIELDS)]
        return compact_json(fields, ensure_ascii=r.random() < 0.5).encode(), columns

    def produce(self, producer, topic, count):
        """Returns the rows of the new records. A key stays in one partition, and partition 4 stays empty."""
        r, sent, offsets = self.random, [], {}
        for i in range(count):
            key = None if r.random() < 0.1 else r.choice(KEYS)
            partition = (i if key is None else KEYS.index(key)) % min(PARTITIONS[topic], 4)
            timestamp, headers = START_MS + 1000 * r.randrange(SECONDS), r.choice([{}, {"source": "web"}, {"source": "till"}])
            value, fields = self.random_value()
            producer.produce(topic, value, key, partition, timestamp=timestamp, headers=headers,
                             on_delivery=lambda error, message, i=i: error or offsets.update({i: message.offset()}))
            sent.append((partition, timestamp, text_or_blob(key), text_or_blob(value), compact_json(headers), *fields))
        assert producer.flush(LIMIT) == 0 and len(offsets) == count
        return [(partition, offsets[i], *rest) for i, (partition, *rest) in enumerate(sent)]

    def insert(self, topic, rows):
        self.db.executemany(f'INSERT INTO "{topic}" VALUES (?, ?, ?, ?, ?, ?{", ?" * len(FIELDS)})', rows)

    def grow(self, topic):
        """Adds plain records, a committed transaction, and an aborted one at the end of the log."""
        count = 20 * PARTITIONS[topic]
        self.transactional.list_topics(topic, timeout=LIMIT)  # librdkafka would look for a new topic only once a second
        self.plain.list_topics(topic, timeout=LIMIT)
        self.insert(topic, self.produce(self.plain, topic, count))
        self.transactional.begin_transaction()
        self.insert(topic, self.produce(self.transactional, topic, count))
        self.transactional.commit_transaction(LIMIT)
        self.transactional.begin_transaction()
        self.produce(self.transactional, topic, count // 2)
        self.transactional.abort_transaction(LIMIT)

    def delete_records(self, topic, partition, before):
        file = self.node.dir / "offsets.json"
        file.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": partition, "offset": before}]}))
        self.node.weir("delete-records", "--offset-json-file", file)
        self.db.execute(f'DELETE FROM "{topic}" WHERE partition = ? AND offset < ?', (partition, before))

    def open_transaction(self):
        """The transaction hides the later records of its partitions. It can't begin before all earlier ones have their markers."""
        self.transactional.begin_transaction()
        self.hidden = self.produce(self.transactional, "orders", 2)
        blocked = {partition for partition, *_ in self.hidden}
        later = self.produce(self.plain, "orders", 40)
        self.hidden += [row for row in later if row[0] in blocked]
        self.insert("orders", [row for row in later if row[0] not in blocked])

    def commit_transaction(self):
        self.transactional.commit_transaction(LIMIT)
        self.insert("orders", self.hidden)

    def expected(self, query):
        for topic in set(re.findall(r"latest\('(\w+)'\)", query)):
            self.db.executescript(f"DROP TABLE IF EXISTS latest_{topic}; CREATE TABLE latest_{topic} AS SELECT * FROM {topic} WHERE "
                                  f"value IS NOT NULL AND (key, offset) IN (SELECT key, max(offset) FROM {topic} GROUP BY key)")
            query = query.replace(f"latest('{topic}')", f"latest_{topic}")
        query = re.sub(r"hop\(.*?\)", r"json_each(\g<0>)", query).replace("w.window_start", "w.value")
        return self.db.execute(query).fetchall()


def run_queries(node, queries):
    """Runs all queries in one process, and returns the rows of each."""
    file = node.dir / "queries.sql"
    file.write_text(DECLARATION + "".join(f"SELECT 1 AS next_query;\n{query};\n" for query in queries))
    results = []
    for row in parse_rows(node.weir("sql --json", "--file", file, timeout=10 * LIMIT).stdout):
        if "next_query" in row:
            results.append([])
        else:
            results[-1].append(tuple(row.values()))
    assert len(results) == len(queries)
    return results


def describe_difference(query, rows, expected):
    extra, missing = Counter(rows) - Counter(expected), Counter(expected) - Counter(rows)
    return f"{query}\n  {len(rows)} rows, SQLite has {len(expected)}; extra: {list(extra)[:3]}; missing: {list(missing)[:3]}"


def is_right(query, rows, expected):
    if query.limit:
        count, offset = query.limit
        return len(rows) == len(expected[offset:offset + count]) and not Counter(rows) - Counter(expected)
    return rows == expected if query.is_ordered else Counter(rows) == Counter(expected)


@pytest.mark.parametrize("seed", [0, pytest.param(1, marks=pytest.mark.asan), *SOAK_SEEDS])
def test_one_time_queries_agree_with_sqlite(node, seed):
    """Each of 250 queries gives the rows that SQLite finds in tables with the committed records."""
    topics, grammar = Topics(node, seed), Grammar(seed)
    queries = [grammar.one_time() for _ in range(250)]
    results = run_queries(node, queries)
    cases = zip(queries, results, (topics.expected(query.text) for query in queries))
    wrong = [describe_difference(*case) for case in cases if not is_right(*case)]
    assert not wrong, "\n".join(wrong)
    assert sum(map(bool, results)) > len(queries) / 2, "the grammar makes too many queries without rows"


class ContinuousQuery(RunningQuery):
    def __init__(self, directory, node, text, key_columns):
        super().__init__(directory, node, f"{text} EMIT CHANGES")
        self.text, self.key_columns = text, key_columns

    def rows(self):
        """All rows so far, or the last row of each group."""
        rows = {}
        for i, change in enumerate(super().rows()):
            is_deleted = change.pop("_deleted", False)
            row = tuple(change.values())
            rows[i if self.key_columns is None else row[:self.key_columns]] = None if is_deleted else row
        return [row for row in rows.values() if row]

    def wait_for_result(self, expected):
        until("the query has SQLite's result", lambda: Counter(self.rows()) == Counter(expected) or not self.alive(),
              state=lambda: describe_difference(self.text, self.rows(), expected))
        assert self.alive(), self.text


@pytest.mark.parametrize("seed", [0, *SOAK_SEEDS])
def test_continuous_queries_end_with_the_one_time_result(node, tmp_path, seed):
    """Each of 24 continuous queries reaches SQLite's result, and again after more records. The one-time query has the same rows."""
    topics, grammar = Topics(node, seed), Grammar(seed)
    with_rows = (query for query in iter(grammar.continuous, None) if topics.expected(query[0]))  # a row shows that the query has begun
    queries = [ContinuousQuery(tmp_path / f"query-{i}", node, *next(with_rows)).start() for i in range(24)]
    for query in queries:
        query.wait_for_result(topics.expected(query.text))
    topics.commit_transaction()
    topics.grow("orders")
    for query, one_time_rows in zip(queries, run_queries(node, [query.text for query in queries])):
        assert Counter(one_time_rows) == Counter(topics.expected(query.text)), query.text
        query.wait_for_result(one_time_rows)
        query.stop()
