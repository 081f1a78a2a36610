"""A grammar of typed queries over the sources of test_generated.py. One text stands for weir's query and for DuckDB's:

    «a¦b»      a in weir, and b in DuckDB
    ~NAME(…)   NAME in weir, and a macro from MACROS in DuckDB
    {int}      an expression of that type, or one of WORDS

Each of these marks is a difference of spelling or of meaning. The following ones can't be bridged, so they aren't generated:
- Overflow is NULL and a notice in weir, and fails the query in DuckDB. The numbers are small, and such a query isn't compared.
- The text of a DOUBLE, a TIMESTAMP or a collection is Java's in weir, and the scale of a DECIMAL follows ksqlDB's rules.
- DuckDB rounds the default of LEAD to the type of its first argument, where weir widens both.
- The order of additions is open. So the type `real` has only fractions that a DOUBLE holds exactly, and nothing is computed from `inexact`.
"""
import random
import re

MACROS = {
    # In ksqlDB a comparison with NULL is false, and so are IN, BETWEEN and searches.
    "(x)": "coalesce(x, false)",
    "INSTR(s, part)": "coalesce(instr(s, part), 0)",
    # ksqlDB's aggregates begin at 0.
    "ZERO(x)": "coalesce(x, 0)",
    # Java rounds a half upwards, and drops the fraction in a cast.
    "ROUND(x)": "floor(x + 0.5)::BIGINT",
    # DuckDB would also read '1.5' as an integer.
    "DIGITS(s)": "CASE WHEN regexp_full_match(trim(s), '[-+]?[0-9]+') THEN s END",
    # These differ only in spelling.
    "REGEXP_REPLACE(s, regex, new)": "regexp_replace(s, regex, new, 'g')",
    "FROM_UNIXTIME(ms)": "epoch_ms(ms::BIGINT)",
    "TIMESTAMPADD(unit, n, t)": "t + unit * n::INTEGER",
    "DATEADD(unit, n, d)": "(d + unit * n::INTEGER)::DATE",
}
START_MS = 1_709_164_800_000  # 2024-02-29
TEXTS = ["", "a", "ab", "Ab", " a ", "b,a", "12", "-3", "1.5", "é", "aéb", "a%", "日本", "null"]
WORDS = {
    "n": ["1", "2", "3"],
    "index": ["1", "2", "-1", "-2", "0", "5"],
    "is": ["=", "<>", "<", "<=", ">", ">="],
    "sign": ["+", "-", "*"],
    "not": ["", "NOT"],
    "pattern": ["'a%'", "'%b'", "'_'", "'%a%b%'", "'_é_'", "'%!%' ESCAPE '!'", "'%__'"],
    "direction": [f"{way} NULLS {end}" for way in ("ASC", "DESC") for end in ("FIRST", "LAST")],
    "frame": ["", "ROWS BETWEEN 2 PRECEDING AND CURRENT ROW", "ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING", "ROWS BETWEEN 1 FOLLOWING AND 3 FOLLOWING",
              "ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING", "ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING"],
    "peers": ["", "RANGE BETWEEN 2 PRECEDING AND 1 FOLLOWING", "RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING"],
    "source": ["a", "b", "«LATEST('b')¦latest_b»"],
    "join": ["JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"],
    "combine": ["UNION", "UNION ALL", "INTERSECT", "EXCEPT"],
    "period": [f"'{name}'" for name in ("year", "quarter", "month", "week", "day", "hour", "minute", "second", "millisecond")],
    "fraction": ["0.0", "0.1", "0.25", "0.5", "0.9", "1.0"],
    "offset": ["-1", "0", "3", "7", "4.5", "100"],
    "moment": [*(str(START_MS + 1000 * s) for s in (0, 7, 20, 99)), f"«'2024-02-29T00:00:15'¦{START_MS + 15000}»"],
}
# @ is the alias of a source. The casts give a sampled field the type of the declared one.
COLUMNS = {
    "int": ["@.i", "@.g", "@.id", "@.r«->¦.»x", "@.r«->¦.»sub«->¦.»y", "@.ROWPARTITION", "@.ROWOFFSET"],
    "real": ["@.d"],
    "decimal": ["CAST(@.price AS DECIMAL(6, 2))"],
    "text": ["@.s", "@.mixed", "@.r«->¦.»name", "@.ROWKEY"],
    "bool": ["@.ok"],
    "time": ["~FROM_UNIXTIME(@.ms)", "~FROM_UNIXTIME(@.ROWTIME)"],
    "date": ["CAST(@.born AS DATE)"],
    "ints": ["@.numbers"],
}
LITERALS = {
    "int": ["(0 + 0)", "(0 + 1)", "(1 + 1)", "(0 - 3)", "CAST(NULL AS INTEGER)"],  # a bare number in ORDER BY would be a position
    "real": ["5e-1", "(-225e-2)", "2e0"],
    "decimal": ["1.5", "(-0.25)", "2.00"],
    "text": [f"'{text}'" for text in TEXTS],
    "bool": ["TRUE", "FALSE"],
    "time": ["CAST('2024-02-29T00:00:10.500' AS TIMESTAMP)"],
    "date": ["CAST('1969-12-31' AS DATE)"],
    "ints": ["ARRAY[1, 2]"],
}
SCALARS = [name for name in COLUMNS if name != "ints"]
# In one rule, each {same} has the rule's type, and all {any} have one scalar type.
CHOICES = ["CASE WHEN {bool} THEN {same} ELSE {same} END", "CASE {any} WHEN {any} THEN {same} END", "COALESCE({same}, {same})"]
SCALAR_CHOICES = ["NULLIF({same}, {same})", "GREATEST({same}, {same})", "LEAST({same}, {same})", "(ARRAY[{same}, {same}])[{index}]",
                  "(«STRUCT¦struct_pack»(p := {any}, q := {same}))«->¦.»q", "«MAP('a' := ¦MAP(['a'], [»{same}«¦]»)[{text}]"]
NUMBERS = ["({same} {sign} {same})", "({same} {sign} {int})", "(- {same})", "ABS({same})", "({same} % NULLIF({int}, 0))"]
RULES = {
    "int": [*NUMBERS, "({int} «/¦//» NULLIF({int}, 0))", "LEN({text})", "~INSTR({text}, 'a')", "({ints})[{int}]", "ARRAY_LENGTH({ints})",
            "«ARRAY_MAX¦list_max»({ints})", "CAST(«¦trunc»({real}) AS INTEGER)", "CAST(«¦trunc»({decimal}) AS BIGINT)", "~ROUND({real})",
            "CAST(«¦ksql_DIGITS»({text}) AS BIGINT)", "(«UNIX_TIMESTAMP¦epoch_ms»({time}) % 1000)"],
    "real": [*NUMBERS, "({real} / 4)", "CAST({int} AS DOUBLE)", "FLOOR({real})", "CEIL({real})", "COALESCE({int}, {real})"],
    "decimal": [*NUMBERS[:4], "(CAST({decimal} AS DECIMAL(12, 3)) % 0.7)", "CAST({decimal} AS DECIMAL(12, 1))", "CAST({int} AS DECIMAL(12, 2))",
                "FLOOR({decimal})", "CEIL({decimal})", "COALESCE({int}, {decimal})"],
    "inexact": ["({real} / NULLIF({real}, 0))", "SQRT(ABS({real}))", "LN(1 + ABS({int}))", "({decimal} * {real})", "CAST({decimal} AS DOUBLE)",
                "(CAST({decimal} AS DECIMAL(12, 2)) / NULLIF(CAST({int} AS BIGINT), 0))"],
    "text": ["({text} «+¦||» {text})", "«¦concat»({text} «||¦,» {text})", "CONCAT_WS('-', {text}, {text})", "UCASE({text})", "LCASE({text})",
             "TRIM({text})", "SUBSTRING({text}, {n}, {n})", "REPLACE({text}, 'a', {text})", "LPAD({text}, {n}, 'xy')", "RPAD({text}, 5, 'é')",
             "SPLIT({text}, 'a')[{index}]", "~REGEXP_REPLACE({text}, '[ab]+', '#')", "CAST({int} AS VARCHAR)", "CAST({bool} AS VARCHAR)",
             "CAST({date} AS VARCHAR)", "CAST(CAST({decimal} AS DECIMAL(14, 3)) AS VARCHAR)",
             "«FORMAT_TIMESTAMP¦strftime»({time}, «'EEE MMM dd yyyy HH:mm'¦'%a %b %d %Y %H:%M'»)"],
    "bool": [*["~({any} {is} {any})", "({bool} AND {bool})", "({bool} OR {bool})"] * 3, "(NOT {bool})", "~({int} {is} {real})", "~({decimal} {is} {int})",
             "~({date} {is} {time})", "~({time} {is} '2024-02-29')", "~({any} BETWEEN {any} AND {any})", "({not} ~({any} IN ({any}, {any})))",
             "~({int} IN (3, NULL, 1, 2.0))", "({any} IS {not} NULL)", "({any} IS {not} DISTINCT FROM {any})", "({ints} IS DISTINCT FROM {ints})",
             "({text} {not} LIKE {pattern})", "({text} LIKE {text})", "~(ARRAY_CONTAINS({ints}, {n}))"],
    "time": ["~TIMESTAMPADD(«¦INTERVAL 1 »HOURS, {int}, {time})", "CAST({date} AS TIMESTAMP)",
             "DATE_TRUNC({period}, {time})«¦::TIMESTAMP»", "DATE_TRUNC({period}, {date})«¦::TIMESTAMP»"],
    "date": ["~DATEADD(«¦INTERVAL 1 »DAYS, {int}, {date})", "CAST({time} AS DATE)"],
    "ints": ["ARRAY[{int}, {int}]", "ARRAY_SORT({ints})", "«¦list_»TRANSFORM({ints}, «e =>¦lambda e:» e {sign} {int})",
             "«¦list_»FILTER({ints}, «e =>¦lambda e:» e {is} {int})"],
}
# $ is the place of OVER.
AGGREGATES = {
    "int": ["COUNT(*)$", "COUNT({any})$", "«¦ksql_ZERO»(SUM({int})$)«¦::BIGINT»"],
    "real": ["«¦ksql_ZERO»(SUM({real})$)"],
    "decimal": ["«¦ksql_ZERO»(SUM(CAST({decimal} AS DECIMAL(18, 4)))$)"],
    "inexact": ["«¦ksql_ZERO»(AVG({int})$)", "«¦ksql_ZERO»(AVG({decimal})$)", "«¦ksql_ZERO»(STDDEV_SAMP«LE¦»({real})$)"],
}
# Only for one-time queries.
PERCENTILES = {
    "inexact": ["MEDIAN({int})$", "MEDIAN({real})$", "«PERCENTILE¦quantile»_CONT({real}, {fraction})$",
                "«PERCENTILE¦quantile»_CONT({decimal}«¦::DOUBLE», {fraction})$"],
    **dict.fromkeys(SCALARS, ["«PERCENTILE¦quantile»_DISC({same}, {fraction})$"]),
}
# The conditions that let weir skip records.
BOUNDS = ["@.ROWOFFSET {is} {offset}", "{offset} {is} @.ROWOFFSET", "@.ROWOFFSET BETWEEN {offset} AND {offset}", "@.ROWPARTITION {is} {n}",
          "@.ROWPARTITION IN (0, {n})", "@.ROWTIME {is} {moment}", "{moment} {is} @.ROWTIME", "@.ROWTIME BETWEEN {moment} AND {moment}",
          "@.ROWKEY {is} 'k{n}'", "@.ROWKEY IN ('k{n}', 'k{n}')"]


def for_weir(text):
    return re.sub("«(.*?)¦.*?»", r"\1", text).replace("~", "")


def for_duckdb(text):
    return re.sub("«.*?¦(.*?)»", r"\1", text).replace("~", "ksql_")


def columns_of(*aliases):
    """A scope: for each type, what expressions are built from."""
    return {kind: [column.replace("@", alias) for column in columns for alias in aliases] for kind, columns in COLUMNS.items()}


class Grammar:
    def __init__(self, seed):
        self.rng = random.Random(seed)
        self.pick = self.rng.choice

    def fill(self, rule, scope, depth=1, same=None):
        kinds = {"same": same, "any": self.pick(SCALARS)}
        return re.sub(r"\{(\w+)\}", lambda m: self.pick(WORDS[m[1]]) if m[1] in WORDS else self.value(kinds.get(m[1], m[1]), scope, depth), rule)

    def value(self, kind, scope, depth=1):
        if kind in COLUMNS and (depth <= 0 or self.rng.random() < 0.25):
            return self.pick(scope[kind] if scope.get(kind) and self.rng.random() < 0.85 else LITERALS[kind])
        rules = RULES[kind] * 2 + CHOICES * (kind in COLUMNS) + SCALAR_CHOICES * (kind in SCALARS)
        return self.fill(self.pick(rules), scope, depth - 1, kind)

    def items(self, scope, depth=1):
        return ", ".join(f"{self.value(self.pick(list(RULES if scope.keys() == COLUMNS.keys() else scope)), scope, depth)} AS c{i}" for i in range(3))

    def condition(self, *aliases):
        parts = [self.pick(["TRUE", "{bool}", f"~({self.pick(BOUNDS)})".replace("@", self.pick(aliases))]) for _ in range(2)]
        return self.fill(self.pick([" AND ", " AND ", " OR ", " AND NOT "]).join(parts), columns_of(*aliases), 2)

    def rows(self, alias="t"):
        return f"FROM {self.pick(WORDS['source'])} {alias} WHERE ({self.condition(alias)})"

    def term(self, kind, alias="t"):
        """An expression that isn't constant."""
        return next(text for text in iter(lambda: self.value(kind, columns_of(alias)), None) if f"{alias}." in text)

    def aggregate(self, kind=None, alias="t", over="", runs_once=True):
        kind = kind or self.pick([*SCALARS, *AGGREGATES])
        rules = AGGREGATES.get(kind, []) + ["MIN({same})$", "MAX({same})$"] + PERCENTILES[kind] * runs_once
        return self.fill(self.pick(rules), columns_of(alias), same=kind).replace("$", over)

    # ---- Each of these returns a query. ----

    def expressions(self):
        return f"SELECT t.id, {self.items(columns_of('t'), 3)} {self.rows()}"

    def groups(self):
        kinds = self.rng.sample(list(COLUMNS), self.pick([0, 1, 1, 2]))
        terms = [self.term(kind) for kind in kinds]
        scope = {kind: [self.aggregate(kind)] for kind in SCALARS}
        for kind, term in zip(kinds, terms):
            scope.setdefault(kind, []).append(term)
        distinct = self.pick(["COUNT(DISTINCT {any})", "COUNT«_DISTINCT(¦(DISTINCT »{any})", "«¦ksql_ZERO»(SUM(DISTINCT {int}))",
                              "MEDIAN(DISTINCT {int})", "PERCENTILE_CONT({fraction}) WITHIN GROUP (ORDER BY {real})"])
        items = ", ".join([*terms, self.aggregate(), self.fill(distinct, columns_of("t")), self.items(scope)])
        return f"SELECT {items} {self.rows()}" + f" GROUP BY {', '.join(terms)}" * bool(terms) + self.fill(self.pick(["", " HAVING {bool}"]), scope)

    def joins(self):
        aliases, text = "tuv"[:self.pick([2, 2, 3])], "{source} t"
        for i, alias in list(enumerate(aliases))[1:]:
            left, right = self.pick([("int", "int"), ("int", "decimal"), ("real", "int"), ("date", "time"), ("text", "text")])
            relation = self.pick("===<" if len(aliases) == 2 else "=")
            text += f" {{join}} {{source}} {alias} ON {self.term(left, self.pick(aliases[:i]))} {relation} {self.term(right, alias)}"
            text += self.pick(["", f" AND ({self.condition(*aliases[:i + 1])})"])
        return f"SELECT t.id, u.id, {self.items(columns_of(*aliases))} FROM {self.fill(text, {})} WHERE {self.condition(*aliases)}"

    def subqueries(self):
        kind = self.pick(SCALARS)
        inner = self.rows("u") + self.pick(["", " AND u.g = t.g", f" AND {self.term(kind, 'u')} {{is}} {self.term(kind)}"])
        test = self.pick([f"{{not}} EXISTS (SELECT 1 {inner})", f"{{not}} ~({self.term(kind)} IN (SELECT {self.term(kind, 'u')} {inner}))",
                          f"~({self.term(kind)} {{is}} (SELECT {self.aggregate(kind, 'u')} {inner}))"])
        return self.fill(self.pick([f"SELECT t.id {self.rows()} AND {test}", f"SELECT t.id, {test}, (SELECT COUNT(*) {inner}) {self.rows()}"]), {})

    def combinations(self):
        kinds = self.rng.sample(list(COLUMNS), 2)
        first, second = (f"SELECT {self.pick(['', 'DISTINCT'])} {self.term(kinds[0])} AS p, {self.term(kinds[1])} AS q {self.rows()}" for _ in range(2))
        inner, scope = self.pick([first, f"{first} {{combine}} {second}"]), {kinds[0]: ["w.p"], kinds[1]: ["w.q"]}
        return self.fill(self.pick([inner, f"SELECT {self.items(scope)} FROM ({inner}) w",
                                    f"WITH w AS ({inner}) SELECT w.q, COUNT(*) FROM w JOIN w z ON w.q IS NOT DISTINCT FROM z.q GROUP BY w.q"]), scope)

    def orders(self):
        first, second = (self.term(self.pick(SCALARS)) for _ in range(2))
        order = self.pick(["c {direction}", "2 {direction}", f"{second} {{direction}}, c {{direction}}", "t.ROWTIME DESC", "t.ROWOFFSET DESC"])
        limit = self.pick(["", "LIMIT {n}", "LIMIT 10 OFFSET {n}"])
        return self.fill(f"SELECT t.id, {first} AS c {self.rows()} ORDER BY {order}, t.id {limit}", {})

    def windows(self):
        partition = self.pick(["", "PARTITION BY t.g", f"PARTITION BY {self.term(self.pick(SCALARS))}"])
        ties = f"{partition} ORDER BY {self.term(self.pick(SCALARS))} {{direction}}"
        calls = [f"{name}() OVER ({ties})" for name in ("RANK", "DENSE_RANK")]
        calls += [f"{call} OVER ({ties}, t.id)" for call in ("ROW_NUMBER()", "NTILE({n})", "LAG({any})", "LEAD({text}, {n}, {text})")]
        calls += [f"{end}_VALUE({{any}}) OVER ({ties}, t.id {{frame}})" for end in ("FIRST", "LAST")]
        calls += [self.aggregate(over=f" OVER ({over})") for over in (partition, ties, f"{ties}, t.id {{frame}}", f"{partition} ORDER BY t.i {{direction}} {{peers}}")]
        return self.fill(f"SELECT t.id, {', '.join(self.rng.sample(calls, 3))} {self.rows()}", columns_of("t"))

    def pushed_rows(self):
        exploded = self.pick(["", f", «EXPLODE¦unnest»({self.term('ints')})"])
        return f"SELECT t.id, {self.items(columns_of('t'), 2)}{exploded} FROM a t WHERE {self.condition('t')} «EMIT CHANGES¦»"

    def pushed_groups(self):
        """ksqlDB has no group for NULL."""
        term = self.term(self.pick(SCALARS))
        first, second = (self.aggregate(runs_once=False) for _ in range(2))
        return (f"SELECT {term}, {first}, {second} FROM a t WHERE ({self.condition('t')}) AND {term} IS NOT NULL "
                f"GROUP BY {term} «EMIT CHANGES¦»")
