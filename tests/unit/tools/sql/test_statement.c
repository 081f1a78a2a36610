#include "base/text.h"
#include "tests/check.h"
#include "tools/sql/syntax/rewrite.h"
#include "tools/sql/syntax/statement.h"

static struct arena arena; /* each test runs in a process of its own */

static struct arena *memory(void)
{
    if (!arena.heap)
        arena_init(&arena, heap_new(true), SIZE_MAX);
    return &arena;
}

static const char *text_of(struct slice s)
{
    return s.p ? arena_str(memory(), s) : "-";
}

static const char *append(const char *list, const char *element)
{
    return arena_printf(memory(), "%s%s%s", list, *list ? "|" : "", element);
}

static const char *join(struct sql_parts parts)
{
    const char *list = "";

    for (int i = 0; i < parts.n; i++)
        list = append(list, text_of(parts.v[i]));
    return list;
}

static struct sql_statement parse(const char *text)
{
    struct sql_statement s;
    struct sql_error e;

    if (!sql_statement_parse(memory(), SLICE(text), &s, &e))
        test_fail(__FILE__, __LINE__, "%s: %s", text, e.message);
    return s;
}

struct example {
    const char *text, *expected;
};

static const struct example tokens[] = {
    {"a->>'it''s'||\"b\"\"\"<>[c\"]`d`", "a|->>|'it''s'||||\"b\"\"\"|<>|[c\"]|`d`"},
    {"1.e+5-.5 0x1E+2 1e+ t.c", "1.e+5|-|.5|0x1E|+|2|1e|+|t|.|c"},
    {"\xef\xbb\xbfx'0a'--'\n/*/'*/größe$1", "x'0a'|größe$1"},
};

/* Tokens end where SQLite ends them. */
TEST_EACH(sql_statement, tokens, tokens)
{
    struct slice rest = SLICE(row->text);
    const char *list = "";

    for (struct sql_token t; (t = sql_token_next(&rest)).kind != SQL_TOKEN_END;)
        list = append(list, text_of(t.text));
    CHECK_STR(list, row->expected);
}

/* Only a semicolon outside quotes and comments ends a statement. */
TEST(sql_statement, semicolons)
{
    struct slice rest = SLICE("; a ';' -- ;\n;; b /* ; */ [;] -- end"), statement;

    CHECK(sql_statement_next(&rest, &statement) && slice_is(statement, "a ';'"));
    CHECK(sql_statement_next(&rest, &statement) && slice_is(statement, "b /* ; */ [;]"));
    CHECK(!sql_statement_next(&rest, &statement));
}

/* SQLite agrees on whether a random text is complete. */
TEST(sql_statement, completeness_is_sqlites)
{
    static const char alphabet[] = "'\"`[];;;--/**\n x1";
    struct test_random random = {1};

    for (int round = 0; round < 20000; round++) {
        char text[10] = "a";

        for (size_t i = 1; i < sizeof(text) - 1; i++)
            text[i] = alphabet[test_random_below(&random, sizeof(alphabet) - 1)];
        CHECK_EQ(sql_text_is_complete(SLICE(text)), sqlite3_complete(text));
    }
}

static const struct example conjuncts[] = {
    {"a AND NOT b AND (c OR d AND e)", "a|NOT b|(c OR d AND e)"},
    {"a AND b OR c AND d", "a AND b OR c AND d"},
    {"a NOT BETWEEN 1 AND offset > 2 AND b", "a NOT BETWEEN 1 AND offset > 2|b"},
    {"CASE WHEN end AND a OR b THEN t.end END AND c", "CASE WHEN end AND a OR b THEN t.end END|c"},
    {"", ""},
};

/* A condition is split only into parts that each must be true. */
TEST_EACH(sql_statement, conjuncts, conjuncts)
{
    CHECK_STR(join(sql_split_conjuncts(memory(), SLICE(row->text))), row->expected);
}

static const struct example aliases[] = {
    {"SELECT a, a b, a AS \"c\"\"\", a 'd', t.a, a * b, *, t.*", "-|b|c\"|d|-|-|*|*"},
    {"SELECT a ISNULL, a NOT NULL n, a IS NOT b, a IS NOT DISTINCT FROM b, NOT a", "-|n|-|-|-"},
    {"SELECT CASE a WHEN 1 THEN end END, CASE WHEN a THEN 1 END end, like l, a NOT LIKE b ESCAPE c",
     "-|end|l|-"},
    {"SELECT a COLLATE nocase, sum(a) OVER w, count(*) FILTER (WHERE a) OVER () n, f() over, 1 window",
     "-|-|n|over|window"},
};

/* The last word of a column is its alias only if it isn't part of the expression. */
TEST_EACH(sql_statement, aliases, aliases)
{
    struct sql_select s = parse(row->text).select;
    const char *list = "";

    for (int i = 0; i < s.columns.n; i++)
        list = append(list, s.columns.v[i].is_star ? "*" : s.columns.v[i].alias ?: "-");
    CHECK_STR(list, row->expected);
}

static const struct example tables[] = {
    {"SELECT (SELECT 1 FROM a) FROM b, (c JOIN (SELECT 1 FROM d)) ON x IN e UNION SELECT 1 FROM f",
     "a|b|c|d|e|f"},
    {"SELECT 1 FROM shop.logs-30d--comment\n, \"a-b\" x, 2026.v1, order-events",
     "shop.logs-30d|a-b|2026.v1|order-events"},
    {"WITH RECURSIVE a(n) AS (SELECT 1 FROM B), b AS (SELECT 1 FROM c) SELECT 1 FROM a, LATEST('b')", "c|b"},
    {"SELECT 1 FROM (WITH a AS (SELECT 1) SELECT 1 FROM a), a", "a"},
    {"SELECT x IS DISTINCT FROM y, 'FROM z' FROM json_each((SELECT 1 FROM a))", "a"},
};

/* Topics are found at any depth. Common table expressions hide them only within their own query. */
TEST_EACH(sql_statement, tables, tables)
{
    struct sql_from_items found = parse(row->text).tables;
    const char *list = "";

    for (int i = 0; i < found.n; i++)
        list = append(list, found.v[i].name);
    CHECK_STR(list, row->expected);
}

/* Each clause of a SELECT is found. */
TEST(sql_statement, clauses)
{
    struct sql_select s =
        parse(
            "SELECT 1 FROM a LEFT OUTER JOIN latest('b') c ON left = 1 FULL JOIN d USING (key) WHERE offset "
            "GROUP BY f(1, 2), window HAVING h WINDOW w AS (ORDER BY 1) ORDER BY 2 DESC LIMIT 3 OFFSET 4")
            .select;
    const struct sql_from_item *items = s.from_items.v;

    CHECK(s.from_items.n == 3 && !items[0].alias && items[1].join == SQL_JOIN_LEFT &&
          items[2].join == SQL_JOIN_FULL);
    CHECK(slice_is(items[1].text, "latest('b')") && slice_is(items[1].on, "left = 1") &&
          slice_is(items[2].using, "key"));
    CHECK_STR(join(s.group_by), "f(1, 2)|window");
    CHECK(slice_is(s.where, "offset") && slice_is(s.having, "h") && slice_is(s.window, "w AS (ORDER BY 1)"));
    CHECK(slice_is(s.order_by, "2 DESC") && slice_is(s.limit, "3 OFFSET 4"));
}

/* CREATE has KSQL's columns and properties, and the clauses that SQLite doesn't know aren't in its query. */
TEST(sql_statement, create)
{
    struct sql_statement s =
        parse("create table t-1 (key TEXT PRIMARY KEY, m MAP<TEXT, ARRAY<INT>>, d DECIMAL(9, 2)) WITH "
              "(KAFKA_TOPIC='x', value_format='delimited', value_delimiter='TAB', partitions=3) "
              "AS SELECT 1 FROM a LIMIT 7 EMIT CHANGES GRACE PERIOD 2 SECONDS");

    CHECK(s.kind == SQL_CREATE && s.is_table && s.columns.n == 3 && s.columns.v[0].is_key);
    CHECK_STR(s.name, "t-1");
    CHECK_STR(text_of(s.columns.v[1].type), "MAP<TEXT, ARRAY<INT>>");
    CHECK_STR(s.properties.kafka_topic, "x");
    CHECK(s.properties.is_delimited && s.properties.value_delimiter == '\t' && s.properties.partitions == 3);
    CHECK(slice_is(s.query, "SELECT 1 FROM a") && s.limit == 7 && s.grace_ms == 2000);
}

static const struct {
    const char *text, *place, *message;
} refusals[] = {
    {"ATTACH 'x' AS y", "ATTACH", "must begin with"},
    {"WITH a AS (SELECT 1) DELETE FROM b", "DELETE", "expected SELECT"},
    {"WITH a AS (SELECT 1) REPLACE INTO b SELECT 1", "INTO", "expected SELECT"},
    {"SELECT 1; VACUUM", ";", "only one"},
    {"SELECT 'a", "'", "never closed"},
    {"SELECT f((1)", "(", "never closed"},
    {"SELECT :a", ":a", "parameters"},
    {"SELECT a, FROM b", "FROM", "an expression"},
    {"SELECT * FORM b", "FORM", "syntax error"},
    {"SELECT * FROM WHERE a", "WHERE", "name of a topic"},
    {"SELECT * FROM latest('a' || b)", "latest('a' || b)", "one topic"},
    {"SELECT millis('2026-02-30')", "'2026-02-30'", "a date"},
    {"SELECT tumble(timestamp, '1 month')", "'1 month'", "an interval"},
    {"SELECT 1 FROM a WHERE b OR NOT (a.\"timestamp\" > '2026-12-28')", "'2026-12-28'", "with text"},
    {"SELECT 1 FROM a WHERE (timestamp) NOT BETWEEN 0 AND date('now')", "date('now')", "with text"},
    {"SELECT CURRENT_DATE < max(timestamp) + 1 FROM a", "CURRENT_DATE", "with text"},
    {"SELECT tumble(b, '1d') AS day FROM a WHERE day IN ('2026-12-28')", "('2026-12-28')", "with text"},
    {"SELECT 1 FROM a, hop(b, '2d', '1d') WHERE window_end LIKE '2026%'", "'2026%'", "with text"},
    {"SELECT strftime('%H', a.timestamp) FROM a", "a.timestamp", "iso()"},
    {"SELECT now() - '1 hour'", "now() - '1 hour'", "ago("},
    {"SELECT 1 FROM a WHERE timestamp > 2026-12-28", "2026-12-28", "millis("},
    {"SELECT ago(60)", "60", "an interval"},
    {"SELECT * FROM a JOIN b WITHIN 1 HOUR ON x", "WITHIN", "Flink"},
    {"SELECT 1 FROM a WINDOW SESSION (1 HOUR)", "WINDOW SESSION (", "session windows"},
    {"SELECT 1 FROM a GROUP BY session(timestamp, '1h')", "session", "session windows"},
    {"SELECT 1 FROM TABLE(TUMBLE(TABLE a))", "TABLE(TUMBLE", "GROUP BY tumble("},
    {"SELECT 1 FROM a PARTITION BY b", "PARTITION BY", "Flink"},
    {"SELECT 1 FROM a EMIT FINAL", "EMIT FINAL", "Flink"},
    {"SELECT 1 FROM (SELECT 1 FROM a EMIT CHANGES)", "EMIT CHANGES", "at the end"},
    {"SELECT 1 FROM a EMIT CHANGES WHERE b", "EMIT CHANGES", "at the end"},
    {"SELECT 1 FROM a EMIT CHANGES LIMIT 1 OFFSET 2", "LIMIT 1", "without OFFSET"},
    {"SELECT 1 FROM a GRACE PERIOD '1s'", "GRACE PERIOD '1s'", "add EMIT CHANGES"},
    {"CREATE STREAM a WITH (value_format='AVRO')", "'AVRO'", "Flink"},
    {"CREATE STREAM a WITH (timestamp='t')", "timestamp", "properties other than"},
    {"CREATE STREAM a (b INT, B INT)", "B", "twice"},
};

/* A refusal says what is wrong, and where. */
TEST_EACH(sql_statement, refusals, refusals)
{
    struct sql_statement s;
    struct sql_error e;

    CHECK(!sql_statement_parse(memory(), SLICE(row->text), &s, &e));
    CHECK_STR(text_of(e.place), row->place);
    CHECK(strstr(e.message, row->message));
}

/* Times and texts that aren't compared with each other are accepted. */
TEST(sql_statement, valid_uses_of_times)
{
    parse("SELECT date(timestamp / 1000, 'unixepoch'), date(iso(timestamp)) = '2026-12-28' FROM a");
    parse("SELECT 1 FROM a WHERE timestamp > value ->> 'due' AND 'x' = b AND now() > strftime('%s') * 1000");
    parse("SELECT millis(paid) AS paid, CAST(timestamp AS text) FROM a WHERE paid > '2026' AND text = 'x'");
    parse("SELECT 1 FROM a WHERE window_start = '2026-12-28' OR key = 'at ' || timestamp");
}

/* Deep nesting is refused before anything recurses. */
TEST(sql_statement, deep_nesting)
{
    enum { DEPTH = 100000 };
    static char text[2 * DEPTH + 7] = "SELECT";
    struct sql_statement s;
    struct sql_error e;

    memset(text + 6, '(', DEPTH);
    memset(text + 6 + DEPTH, ')', DEPTH);
    CHECK(!sql_statement_parse(memory(), SLICE(text), &s, &e) && strstr(e.message, "parentheses"));
}

/* Of nested replacements the outer one counts, and a replacement never merges with a token beside it. */
TEST(sql_rewrite, replacements)
{
    struct slice text = SLICE("f(x)\"y\"z");
    struct sql_rewrite r = {.arena = memory()};

    sql_rewrite_replace(&r, sql_find(text, "z"), "old");
    sql_rewrite_replace(&r, sql_find(text, "z"), "new");
    sql_rewrite_replace(&r, sql_find(text, "f ( x )"), sql_quote_name(memory(), "\"\""));
    sql_rewrite_replace(&r, sql_find(text, "f"), "g");
    sql_rewrite_copy(&r, text);
    CHECK_STR(sql_rewrite_finish(&r), "\"\"\"\"\"\" \"y\" new");
    sql_rewrite_copy(&r, sql_find(text, "f ( x"));
    CHECK_STR(sql_rewrite_finish(&r), "g(x");
}

/* An error of SQLite points into the user's text, although SQLite saw another text. */
TEST(sql_rewrite, error_place)
{
    struct slice text = SLICE("x + t.missing + 1");
    struct sql_rewrite r = {.arena = memory()};
    struct sql_error e;
    sqlite3 *db;

    CHECK_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
    sql_rewrite_replace(&r, sql_find(text, "x"), "1234567");
    sql_rewrite_add(&r, "SELECT %d, ", 1);
    sql_rewrite_copy(&r, text);
    CHECK(!sql_rewrite_prepare(&r, db, &e));
    CHECK(e.place.p == text.p + 4 && slice_is(e.place, "t.missing"));
    sqlite3_close(db);
}
