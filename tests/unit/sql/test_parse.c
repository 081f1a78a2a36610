/* Tests the parser (sql/syntax/parse.h). */
#include "sql/syntax/parse.h"
#include "tests/check.h"

static struct arena arena;
static struct sql_error error;

static struct arena *memory(void)
{
    if (!arena.heap)
        arena_init(&arena, heap_new(true), SIZE_MAX);
    return &arena;
}

static const struct sql_statement *parse(const char *text)
{
    return sql_parse(memory(), SLICE(text), NULL, &error);
}

/* The node's text, with braces around each operand that has operands itself. */
static const char *bracket(const struct sql_node *node)
{
    const uint8_t *at = node->place.p;
    const char *text = "";

    for (int i = 0; i < node->operands.n; i++) {
        const struct sql_node *operand = node->operands.v[i];

        text = arena_printf(&arena, operand->operands.n ? "%s%.*s{%s}" : "%s%.*s%s", text,
                            (int)(operand->place.p - at), at, bracket(operand));
        at = operand->place.p + operand->place.len;
    }
    return arena_printf(&arena, "%s%.*s", text, (int)(node->place.p + node->place.len - at), at);
}

static const char *const expressions[] = {
    "{a - b} - {c * {-{d[1]}}}",
    "a OR {b AND {NOT {c = -1}} AND d} OR e",
    "{a BETWEEN 1 AND {2 + 3}} AND b",
    "a || {b + c}",
    "{{t.a->from}[0]}->b",
    "a IS DISTINCT FROM {t.b-1}",
    "CASE WHEN {size > 1} THEN end ELSE {(key + 1)} END",
    "REDUCE({ARRAY[map, 2]}, 0, {(s, x) => {s + x}})",
    "STRUCT(type := {MAP('a' := 1, 'b' := 2)}, b := {CAST(x AS ARRAY<ARRAY<INT>>)})",
    "SUM(x) OVER (PARTITION BY a ORDER BY b DESC ROWS 2 PRECEDING)",
};

TEST_EACH(sql_parse, operators_bind_as_in_ksql_and_each_node_knows_its_place, expressions)
{
    const char *text = "SELECT ";

    for (const char *c = *row; *c; c++)
        if (!strchr("{}", *c))
            text = arena_printf(memory(), "%s%c", text, *c);
    const struct sql_statement *statement = parse(text);
    CHECK_STR(statement ? bracket(statement->query->items.v[0].value) : error.message, *row);
}

static const struct {
    const char *text;
    enum sql_statement_kind kind;
} statements[] = {
    {" ; -- nothing", SQL_STATEMENT_NONE},
    {"WITH a AS (SELECT 1) SELECT * FROM a, latest('b') UNION ALL SELECT s->* FROM shop.new-orders o LIMIT "
     "1;",
     SQL_STATEMENT_QUERY},
    {"SELECT a.* FROM a LEFT JOIN b WITHIN (1 HOUR, 2 DAYS) GRACE PERIOD 1 SECOND ON x = y EMIT CHANGES",
     SQL_STATEMENT_QUERY},
    {"CREATE OR REPLACE SOURCE TABLE t (key INT PRIMARY KEY, h BYTES HEADER('h'), s STRUCT<>) WITH (a=-1, "
     "'b'=true)",
     SQL_STATEMENT_CREATE},
    {"CREATE TABLE t AS SELECT a, count(*) n FROM s WINDOW SESSION (1 MINUTE, RETENTION 1 DAY) GROUP BY (a, "
     "b) EMIT FINAL",
     SQL_STATEMENT_CREATE_AS},
    {"INSERT INTO s WITH (query_id='q') SELECT * FROM source PARTITION BY NULL", SQL_STATEMENT_INSERT_QUERY},
    {"INSERT INTO s (a) VALUES (1), (2)", SQL_STATEMENT_INSERT_VALUES},
    {"ALTER STREAM s ADD COLUMN a INT, ADD b DECIMAL(4, 2)", SQL_STATEMENT_ALTER},
    {"DROP TABLE IF EXISTS t DELETE TOPIC", SQL_STATEMENT_DROP},
    {"EXPLAIN SELECT 1", SQL_STATEMENT_EXPLAIN},
    {"PRINT 'a' FROM BEGINNING INTERVAL 2 LIMIT 3", SQL_STATEMENT_PRINT},
    {"TERMINATE ALL", SQL_STATEMENT_TERMINATE},
};

TEST_EACH(sql_parse, knows_each_statement, statements)
{
    const struct sql_statement *statement = parse(row->text);

    CHECK_STR(error.message, "");
    CHECK_EQ(statement->kind, row->kind);
}

static const struct {
    const char *text, *place, *message;
} mistakes[] = {
    {"VACUUM", "VACUUM", "expected a statement"},
    {"SELECT a, FROM t", "FROM", "expected an expression"},
    {"SELECT order FROM t", "order", "backticks"},
    {"SELECT f(a FROM t", "FROM", "expected ')' or ','"},
    {"SELECT 1 FROM t EMIT", "", "expected CHANGES or FINAL"},
    {"SELECT 1 FROM t LIMIT 1 WHERE a", "WHERE", "the end of the statement"},
    {"SELECT 'a", "'", "never closed"},
    {"SELECT '\xff'", "'\xff'", "UTF-8"},
    {"SELECT a ->> 'b'", "->>", "struct->field"},
    {"SELECT CAST(a AS TEXT)", "TEXT", "expected a type"},
    {"SELECT 1 FROM t WINDOW TUMBLING (SIZE 0 DAYS)", "WINDOW TUMBLING (SIZE 0 DAYS)", "above zero"},
    {"CREATE SOURCE CONNECTOR c", "CONNECTOR", "Kafka Connect"},
    {"CREATE STREAM s WITH (a=1, A=2)", "A", "twice"},
    {"SELECT 1; SELECT 2", "SELECT 2", "only one"},
};

TEST_EACH(sql_parse, an_error_has_its_place_and_says_what_to_write, mistakes)
{
    CHECK(!parse(row->text));
    CHECK_STR(strstr(error.message, row->message) ? row->message : error.message, row->message);
    CHECK_STR(arena_str(&arena, error.place), row->place);
}

static const char *const nestings[] = {"1 + ", "(", "NOT ", "1 UNION SELECT ", "(SELECT "};

TEST_EACH(sql_parse, no_tree_is_deep_enough_to_overflow_a_stack, nestings)
{
    const char *text = "SELECT ";

    for (int i = 0; i < 1000; i++)
        text = arena_printf(memory(), "%s%s", text, *row);
    CHECK(!parse(arena_printf(&arena, "%s1", text)));
    CHECK_STR(error.message, "the statement is nested too deeply");
}

TEST(sql_parse, a_variable_is_replaced_once_and_in_any_case)
{
    struct properties variables = {
        .v = (struct property[]){{.name = "A", .value = "${b}"}, {.name = "B", .value = "2"}}, .n = 2};

    CHECK_STR(arena_str(memory(), sql_substitute(memory(), SLICE("${a} '${B}' ${c} ${"), &variables)),
              "${b} '2' ${c} ${");
    CHECK_STR(arena_str(memory(), sql_substitute(memory(), SLICE("$${b}${b} $${c} $$ $$${b}"), &variables)),
              "${b}2 ${c} $$ $${b}");
}
