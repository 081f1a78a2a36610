"""One-time queries with nested joins, subqueries, groups and window functions give DuckDB's rows.

The generator avoids what ksqlDB means differently: NOT around a comparison with NULL, and the SUM of no values."""
import json
import random
from collections import Counter

import pytest

from sql import duck
from sql.probe import Probe

SOURCES = {"r": "STREAM", "s": "STREAM", "t": "TABLE"}


class Generator(random.Random):
    """Each relation has the integer columns a, b and c. `own` and `outer` are lists of aliases."""
    aliases = 0

    def pick(self, *makers):
        return self.choice(makers)()

    def column(self, aliases):
        return f"{self.choice(aliases)}.{self.choice('abc')}"

    def value(self, aliases):
        x = self.column(aliases)
        return self.choice([x, x, x, f"{x} + 1", f"COALESCE({x}, 2)", f"{x} - {self.column(aliases)}"])

    def scalar(self, aliases, depth):
        return f"(SELECT {self.choice(['COUNT(*)', 'MAX(a)', 'MIN(b)'])} FROM ({self.select(depth - 1, aliases)}) q)"

    def condition(self, own, outer, depth):
        x, every = self.value(own), own + outer
        if depth > 0 and self.random() < 0.4:
            return self.pick(lambda: f"{self.choice(['', 'NOT'])} EXISTS ({self.select(depth - 1, every)})",
                             lambda: f"{x} IN (SELECT a FROM ({self.select(depth - 1, every)}) q)",
                             lambda: f"{x} {self.choice('=<')} {self.scalar(every, depth)}")
        return self.pick(lambda: f"{x} = {self.value(outer or own)}",
                         lambda: f"{x} {self.choice(['=', '<=', '<>', 'IS NOT DISTINCT FROM'])} {self.value(every)}",
                         lambda: f"{x} {self.choice(['IS NULL', 'IS NOT NULL', '> 0', 'IN (1, 2)'])}",
                         lambda: f"({self.condition(own, outer, depth)} {self.choice(['AND', 'OR'])} {self.condition(every, [], 0)})")

    def sources(self, depth, outer):
        """DuckDB has no correlated outer joins."""
        text, own = "", []
        count = self.choice([1, 1, 2, 2, 3])
        for _ in range(count):
            source = f"({self.select(depth - 1, outer * (count == 1))})" if depth > 0 and self.random() < 0.3 else self.choice("rstw")
            self.aliases += 1
            alias, kind = f"x{self.aliases}", self.choice(["INNER", "INNER", "LEFT", "RIGHT", "FULL", "CROSS"])
            text += f" {kind} JOIN " * bool(own) + f"{source} {alias}"
            if own and kind != "CROSS":
                text += f" ON {self.condition([alias], own, 0)}"
            own.append(alias)
        return text, own

    def over(self, own):
        x, partition = self.column(own), self.choice(["", f"PARTITION BY {self.value(own)}"])
        order = f"{partition} ORDER BY {self.column(own)} {self.direction()}"
        total = order + "".join(f", {alias}.{name} NULLS FIRST" for alias in own for name in "abc")
        bounds = ["UNBOUNDED PRECEDING", "2 PRECEDING", "1 PRECEDING", "CURRENT ROW", "1 FOLLOWING", "2 FOLLOWING", "UNBOUNDED FOLLOWING"]
        frame = "BETWEEN {} AND {}".format(*(bounds[i] for i in sorted(self.sample(range(7), 2))))
        aggregate = self.choice([f"SUM({x})", f"MAX({x})", f"COUNT({x})", "COUNT(*)"])
        return self.choice([f"{self.choice(['RANK', 'DENSE_RANK'])}() OVER ({order})",
                            f"{self.choice(['ROW_NUMBER()', 'NTILE(3)', f'LAG({x})', f'LEAD({x}, 2, 9)'])} OVER ({total})",
                            f"{self.choice([f'FIRST_VALUE({x})', f'LAST_VALUE({x})', f'NTH_VALUE({x}, 2)'])} OVER ({total} ROWS {frame})",
                            *(f"COALESCE({aggregate} OVER ({w}), 0)" for w in [partition, order, f"{order} RANGE {frame}", f"{total} ROWS {frame}"])])

    def direction(self):
        return f"{self.choice(['ASC', 'DESC'])} NULLS {self.choice(['FIRST', 'LAST'])}"

    def single(self, depth, outer):
        rest, own = self.sources(depth, outer)
        if outer or self.random() < 0.6:
            rest += f" WHERE {self.condition(own, outer, depth)}"
        a, b, c, shape = self.value(own), self.value(own + outer), self.value(own), self.random()
        if shape < 0.25:
            b, c = f"COUNT({self.choice(['', 'DISTINCT'])} {self.value(own)})", f"MAX({c})"
            rest += f" GROUP BY {self.choice([a, '1'])}" + self.choice(["", " HAVING COUNT(*) > 1"])
        elif shape < 0.5:
            c = self.over(own)
        elif shape < 0.7 and depth > 0:
            c = self.scalar(own + outer, depth)
        return f"SELECT {self.choice(['', '', 'DISTINCT'])} {a} AS a, {b} AS b, {c} AS c FROM {rest}"

    def select(self, depth, outer):
        text = self.single(depth, outer)
        if self.random() < 0.15:
            text += f" {self.choice(['UNION', 'UNION ALL', 'INTERSECT', 'EXCEPT'])} {self.single(0, self.choice([[], outer]))}"
        if self.random() < 0.2:
            text += f" ORDER BY 2 {self.direction()}, 1 {self.direction()}, 3 {self.direction()} LIMIT 4 OFFSET {self.randrange(2)}"
        return text


def compare(seed, judge, queries):
    generator = Generator(seed)
    with Probe(seed) as probe:
        for name, kind in SOURCES.items():
            probe.sql(f"CREATE {kind} {name} (k STRING {'PRIMARY' * (kind == 'TABLE')} KEY, a INT, b BIGINT, c INT) "
                      f"WITH (kafka_topic = '{name}', value_format = 'JSON', partitions = 2)")
            judge.execute(f"CREATE TABLE {name} (a INT, b BIGINT, c INT)")
            for key in range(generator.randrange(3, 8)):
                row = generator.choices([None, 0, 1, 2, 3], k=3)
                probe.append(name, str(key), json.dumps(dict(zip("abc", row))))
                judge.execute(f"INSERT INTO {name} VALUES (?, ?, ?)", row)
        for _ in range(queries):
            sql = f"WITH w AS (SELECT b AS a, 1 AS b, c FROM r WHERE a > 0) {generator.select(generator.randrange(3), [])}"
            assert Counter(map(tuple, probe.sql(sql).rows)) == Counter(judge.execute(sql)), sql


@pytest.mark.asan
@pytest.mark.parametrize("seed", range(3))
def test_generated_queries_give_the_same_rows(seed):
    compare(seed, duck.Database(), queries=100)
