"""A grammar of queries over the topics of test_generated.py. It favours what weir sql doesn't leave to SQLite: conditions on partition,
offset and time, ORDER BY, LIMIT, and topics that are scanned more than once.

No result depends on the order in which rows are visited, except that of `Query.limit`. Results pass through quote(), so their types are
compared, too."""
import random
from dataclasses import dataclass

START_MS, SECONDS = 1_700_000_000_000, 300  # the range of the timestamps
STREAMS = ["orders", "orders", "orders", "payments", "declared", '"audit-log.v1"']
TABLES = ["latest('orders')", "latest('payments')"]
POSITION = ["partition", "offset", "timestamp"]
COLUMNS = [*POSITION, "key", "value", "id", "status", "total", "customer", "mixed"]
MIXED_LITERALS = ["1", "7", "'7'", "2.5", "'k3'", "'K3'", "''", "'paid'", "NULL", "x'ff00'"]


@dataclass
class Query:
    text: str
    is_ordered: bool = False
    limit: tuple = None  # (count, offset) of a LIMIT without ORDER BY, which isn't in `text`: any rows are right

    def __str__(self):
        return self.text + (" LIMIT {} OFFSET {}".format(*self.limit) if self.limit else "")


def select(*expressions):
    return "SELECT " + ", ".join(f"quote({expression}) AS c{i}" for i, expression in enumerate(expressions))


class Grammar(random.Random):
    def pick(self, *choices):
        return self.choice(choices)

    def some(self, choices, most=3):
        return self.sample(choices, self.randint(1, most))

    def source(self):
        return self.choice(STREAMS + TABLES)

    def columns(self, table):
        return [f"{table}.{column}" for column in self.some(COLUMNS)]

    def bound(self, column):
        n = {"partition": self.randint(0, 4), "offset": self.randint(0, 70),
             "timestamp": START_MS + 1000 * self.randrange(SECONDS) + self.pick(-1, 0, 0, 1)}[column]
        unusual = [f"{n}.5", f"{n}.0", f"{n + 1} - 1", "NULL", "-1", "-2", "0", "-0.5", "1e300", "-1e300", 2**32 + n, 2**63 - 1, -2**63]
        if column != "timestamp":
            unusual += [f"'{n}'", f"' {n}.5'", "'text'", "x'31'"]
        return self.choice(unusual) if self.random() < 0.25 else n

    def position_condition(self, table):
        column = self.choice(POSITION)
        name, operator = f"{table}.{column}", self.pick("<", "<=", ">", ">=", ">", ">=", "=", "!=", "IS", "IS NOT")
        a, b, c = (self.bound(column) for _ in range(3))
        maybe_not = self.pick("", "", "NOT ")
        return self.pick(f"{name} {operator} {a}", f"{name} {operator} {a}", f"{a} {operator} {name}",
                         f"{name} {maybe_not}BETWEEN {a} AND {b}", f"{name} {maybe_not}IN ({a}, {b}, {c}, {a})")

    def other_condition(self, t):
        return self.pick(f"{t}.status = 'paid'", f"{t}.total > {self.randint(-20, 80)}", f"{t}.value IS NOT NULL", f"{t}.id % 3 = 1",
                         f"{t}.key IS NULL", f"{t}.key IN ('k1', 'k2', 7)", f"{t}.key = 'K3' COLLATE NOCASE", f"{t}.value LIKE '%new%'",
                         f"{t}.{self.pick('key', 'mixed')} {self.pick('=', '<', '>=', 'IS NOT')} {self.choice(MIXED_LITERALS)}",
                         f"{t}.offset > {t}.id", f"{t}.offset > 20 = 0", f"{t}.headers ->> 'source' = 'web'",
                         f"({t}.partition, {t}.offset) {self.pick('<', '>', '>=')} (1, {self.bound('offset')})",
                         f"({t}.partition, {t}.offset) IN (VALUES (0, 12), (1, {self.bound('offset')}), (0, 30))",
                         f"({t}.key, {t}.status) IN (VALUES ('k1', 'new'), ('k2', 'paid'), ('k3', NULL))",
                         f"({t}.offset = 11 OR {t}.offset = '12')", f"({t}.partition = 0 AND {t}.offset < 9 OR {t}.partition = 1)",
                         f"CASE WHEN {t}.id > 3 AND {t}.offset > 30 AND {t}.id < 9 THEN 0 ELSE 1 END")

    def condition(self, t, depth=2):
        if depth == 0 or self.random() < 0.5:
            return self.position_condition(t) if self.random() < 0.7 else self.other_condition(t)
        a, b = self.condition(t, depth - 1), self.condition(t, depth - 1)
        return self.pick(f"{a} AND {b}", f"{a} AND {b}", f"{a} OR {b}", f"({a} OR {b})", f"NOT ({a} AND {b})")

    def where(self, *tables):
        conditions = [self.condition(table) for table in tables if self.random() < 0.8 / len(tables)]
        return " WHERE " + " AND ".join(conditions) if conditions else ""

    def aggregates(self, t):
        return self.some(["count(*)", f"count({t}.mixed)", f"sum({t}.total)", f"sum({t}.id)", f"sum({t}.mixed)", f"avg({t}.total)",
                          f"min({t}.mixed)", f"max({t}.mixed)", f"max({t}.key)", f"min({t}.offset)", f"max({t}.offset)",
                          f"max({t}.timestamp) - min({t}.timestamp)", f"count(*) FILTER (WHERE {t}.offset > 30)",
                          f"sum({t}.total / 2) / count(*)", f"max(sum({t}.id), 50)", f"lower(min({t}.status COLLATE NOCASE))"])

    def join_condition(self, a, b):
        equality = self.pick(f"{b}.key = {a}.customer", f"{b}.key = {a}.key", f"{a}.id = {b}.id", f"{b}.key = {a}.mixed",
                             f"{b}.key = {a}.id", f"{b}.key = {a}.offset", f"{b}.offset = {a}.mixed", f"{b}.timestamp = {a}.timestamp",
                             f"{b}.key = upper({a}.key) COLLATE NOCASE", f"{b}.partition = {a}.partition AND {b}.offset = {a}.offset + 1",
                             f"{b}.timestamp BETWEEN {a}.timestamp AND {a}.timestamp + 2000", f"({b}.offset = {a}.id OR {b}.key = {a}.key)")
        return equality + self.pick("", f" AND ({self.condition(self.pick(a, b), 1)})")

    def grouped(self, sources, *tables):
        """Returns a query with GROUP BY, and the number of its first columns that identify a group."""
        t, size = self.choice(tables), self.pick(7, 60, 100)
        keys = self.sample([f"{t}.status", f"{t}.key", f"{t}.mixed", "a.partition", "a.id % 3"], self.randint(0, 2))
        keys += self.pick([], [], [f"tumble(a.timestamp, '{size} seconds')"], ["w.window_start"])
        if "w.window_start" in keys:
            sources += self.pick(",", " LEFT JOIN") + f" hop(a.timestamp, '{size} seconds', '{size // self.randint(1, 3)} seconds') w"
        text = f"{select(*keys, *self.aggregates(self.choice(tables)))} FROM {sources}{self.where(*tables)}"
        if keys:
            text += " GROUP BY " + ", ".join(self.pick(key, key, f"c{i}", f"{i + 1}") if i else key for i, key in enumerate(keys))
            text += self.pick("", "", " HAVING count(*) % 2 = 1", " HAVING sum(a.total) > 50", f" HAVING ({keys[0]}) > 1 OR count(*) > 9")
        return text, len(keys)

    # One-time queries

    def scan(self):
        limit = self.pick(None, (self.randint(0, 40), self.pick(0, 3, 50)))
        return Query(f"{select(*self.columns('a'))} FROM {self.source()} a{self.where('a')}", limit=limit)

    def sorted_scan(self):
        terms = self.pick(["a.offset"], ["a.offset"], ["a.timestamp"], ["a.partition", "a.offset"], ["a.offset", "a.partition"],
                          ["a.offset", *self.columns("a")], self.columns("a"))
        order = ", ".join(term + self.pick("", " DESC", " DESC", " NULLS LAST") for term in terms)
        where = self.pick(self.where("a"), f" WHERE a.partition {self.pick('= 0', '= 1', 'IN (1, 0)')} AND {self.condition('a', 0)}")
        limit = self.pick("", " LIMIT 1", " LIMIT 10", " LIMIT 7 OFFSET 5", " LIMIT 30, 100", " LIMIT -1 OFFSET 4")
        return Query(f"{select(*terms)} FROM {self.source()} a{where} ORDER BY {order}{limit}", is_ordered=True)

    def aggregation(self):
        column, rows = f"a.{self.choice(POSITION)}", f"FROM {self.source()} a{self.where('a')}"
        if self.random() < 0.6:
            return Query(self.grouped(f"{self.source()} a", "a")[0])
        return Query(self.pick(f"SELECT quote(x) FROM (SELECT DISTINCT {column} AS x {rows})", f"{select(f'max({column})')} {rows} LIMIT 1",
                               f"{select(column, 'count(*)')} {rows} GROUP BY {column} ORDER BY {column} DESC LIMIT 5",
                               f"{select(f'count(DISTINCT {column})')} {rows}"))

    def join(self):
        tables, sources = self.pick("ab", "ab", "ab", "abc"), f"{self.source()} a"
        for left, right in zip(tables, tables[1:]):
            kind = self.pick("JOIN", "JOIN", "CROSS JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
            using = right == "b" and self.random() < 0.15
            sources += f" {kind} {self.source()} {right} " + ("USING (partition, offset)" if using else f"ON {self.join_condition(left, right)}")
        if tables == "ab" and self.random() < 0.3:
            return Query(self.grouped(sources, *tables)[0])
        columns = self.aggregates("a") + self.aggregates("c") if "c" in tables else self.columns("a") + self.columns("b")
        return Query(f"{select(*columns)} FROM {sources}{self.where(*tables)}")

    def subquery(self):
        column, inner = self.choice([*POSITION, "key"]), f"FROM {self.source()} b"
        condition = self.pick(f"a.{column} {self.pick('IN', 'NOT IN')} (SELECT b.{column} {inner}{self.where('b')})",
                              f"a.{column} >= (SELECT max(b.{column}) - 2 {inner}{self.where('b')})",
                              f"{self.pick('', 'NOT ')}EXISTS (SELECT 1 {inner} WHERE {self.join_condition('a', 'b')})",
                              f"a.offset = (SELECT b.offset {inner} WHERE b.partition = a.partition ORDER BY b.offset DESC LIMIT 1 OFFSET 2)")
        return Query(f"{select(*self.columns('a'))} FROM {self.source()} a WHERE {condition}")

    def common_table(self):
        rows = f"SELECT *, value, headers FROM {self.source()} a{self.where('a')}" + self.pick("", " ORDER BY offset DESC, partition LIMIT 40")
        use = self.pick(f"part b{self.where('b')}", f"part a JOIN part b ON {self.join_condition('a', 'b')}{self.where('a', 'b')}",
                        f"steps {self.pick('', 'LEFT', 'CROSS')} JOIN part b ON b.offset {self.pick('=', '>', '<')} n")
        return Query(f"WITH part AS {self.pick('', 'MATERIALIZED', 'NOT MATERIALIZED')} ({rows}), "
                     f"steps(n) AS (VALUES (40) UNION SELECT (n + 20) % 60 FROM steps) {select(*self.columns('b'))} FROM {use}")

    def compound(self):
        column = self.choice(COLUMNS + POSITION)
        a, b = (f"SELECT a.{column} AS x FROM {self.source()} a{self.where('a')}" for _ in range(2))
        order = self.pick("", " ORDER BY 1 DESC LIMIT 20 OFFSET 2")
        return Query(f"SELECT quote(x) FROM ({a} {self.pick('UNION', 'UNION ALL', 'INTERSECT', 'EXCEPT')} {b}{order})",
                     limit=self.pick(None, (30, 100)))

    def window(self):
        function = self.pick("row_number()", "lag(a.mixed)", "sum(a.total)", "first_value(a.key)")
        window = self.pick("PARTITION BY a.partition ORDER BY a.offset", "ORDER BY a.offset DESC, a.partition",
                           "PARTITION BY a.key ORDER BY a.timestamp, a.partition, a.offset ROWS 2 PRECEDING")
        return Query(f"{select('a.offset', f'{function} OVER w')} FROM {self.source()} a{self.where('a')} WINDOW w AS ({window})",
                     limit=self.pick(None, (5, 0)))

    def one_time(self):
        return self.pick(self.scan, self.scan, self.sorted_scan, self.sorted_scan, self.aggregation, self.aggregation, self.join, self.join,
                         self.subquery, self.common_table, self.compound, self.window)()

    def continuous(self):
        """Returns what grouped() does, or a query without groups and None. Only orders may grow while the query runs."""
        tables, sources = self.pick("a", "a", "ab"), "orders a"
        if "b" in tables:
            on = self.pick("b.key = a.customer", "a.key = b.key", "b.key = a.mixed", "b.key = a.id", "b.id = a.id")
            sources += f" {self.pick('JOIN', 'LEFT JOIN')} latest('payments') b ON {on}" + self.pick("", f" AND {self.condition('a', 0)}")
        if self.random() < 0.6:
            return self.grouped(sources, *tables)
        return f"{select(*self.columns('a'), *self.columns(tables[-1]))} FROM {sources}{self.where(*tables)}", None
