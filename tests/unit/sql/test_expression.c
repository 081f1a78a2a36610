/* Expressions, from their text to their type and value, over one row. */
#include "sql/expression/expression.h"
#include "sql/syntax/parse.h"
#include "tests/check.h"

/* Names in lower case stand for sampled fields. */
static const struct {
    const char *source, *name, *value;
} columns[] = {
    {"T", "I", "7"},
    {"T", "BIG", "9223372036854775807"},
    {"T", "PRICE", "12.50"},
    {"T", "D", "25e-1"},
    {"T", "S", "'héllo'"},
    {"T", "N", "CAST(NULL AS INT)"},
    {"T", "MAYBE", "CAST(NULL AS BOOLEAN)"},
    {"T", "TS", "CAST('2020-05-26T10:00' AS TIMESTAMP)"},
    {"T", "A", "ARRAY[1, 2, 3]"},
    {"T", "M", "MAP('a' := 1, 'b' := 2)"},
    {"T", "R", "STRUCT(i := 1, city := 'Oslo', line_2 := 'x')"},
    {"T", "KSQL_COL_1", "0"},
    {"T", "rowtime", "'field'"},
    {"T", "true", "0"},
    {"T", "userId", "1"},
    {"T", "userid", "2"},
    {"T", "ID", "1"},
    {"T", "ROWTIME", "1590487200000"},
    {"U", "ID", "2"},
    {"U", "name", "'Ann'"},
};
enum { N_COLUMNS = sizeof(columns) / sizeof(columns[0]) };

static struct arena arena;
static struct sql_context context;
static struct sql_scope scope;
static struct sql_value values[N_COLUMNS];
static struct sql_error error;
static struct bytes text;

static const struct sql_items *parse_items(const char *items)
{
    const char *query = arena_printf(&arena, "SELECT %s", items);
    const struct sql_statement *statement = sql_parse(&arena, SLICE(query), NULL, &error);

    if (!statement)
        test_fail(__FILE__, __LINE__, "%s: %s", items, error.message);
    return &statement->query->items;
}

static const struct sql_node *parse(const char *expression)
{
    return parse_items(expression)->v[0].value;
}

static const struct sql_expression *compile(const char *expression)
{
    return sql_compile(&scope, parse(expression), &error);
}

/* The CAST only names the type for sql_compile_as(). */
static const struct sql_expression *compile_as(const char *cast)
{
    const struct sql_node *node = parse(cast);

    return sql_compile_as(&scope, node->operands.v[0], node->type, &error);
}

static void set_up(void)
{
    arena_init(&arena, heap_new(true), SIZE_MAX);
    bytes_init(&text, arena.heap);
    sql_context_init(&context, &arena, 0, 1);
    scope.context = &context;
    for (int i = 0; i < N_COLUMNS; i++) {
        const struct sql_expression *x = compile(columns[i].value);
        const bool is_time = strcmp(columns[i].name, "ROWTIME") == 0;

        values[i] = *sql_expression_constant(x);
        *vector_add(&arena, &scope.columns) = (struct sql_scope_column){
            .qualifier = columns[i].source,
            .field = {columns[i].name, sql_expression_type(x), columns[i].name[0] >= 'a'},
            .slot = i,
            .is_hidden = is_time,
            .is_time = is_time};
    }
}

/* "TYPE value", "refused at PLACE: why" or "fails at PLACE: why". */
static const char *outcome(const struct sql_expression *x)
{
    struct sql_value value;

    arena_reset(&context.scratch);
    if (!x || !sql_evaluate(x, values, &value, &error))
        return arena_printf(&arena, "%s at %s: %s", x ? "fails" : "refused", arena_str(&arena, error.place),
                            error.message);
    text.len = 0;
    bytes_printf(&text, "%s ", sql_type_text(&arena, sql_expression_type(x)));
    sql_value_print(&text, &value, sql_expression_type(x));
    return arena_str(&arena, bytes_slice(&text));
}

struct example {
    const char *sql;
    const char *outcome; /* of an error, just the beginning */
};

static void check_examples(const struct sql_expression *(*make)(const char *), const struct example *examples,
                           size_t n)
{
    int n_wrong = 0;

    set_up();
    for (const struct example *x = examples; x < examples + n; x++) {
        const char *got = outcome(make(x->sql));

        if (strncmp(got, x->outcome, strlen(x->outcome) + (x->outcome[0] < 'a')) != 0) {
            fprintf(stderr, "%s gives \"%s\", not \"%s\"\n", x->sql, got, x->outcome);
            n_wrong++;
        }
    }
    CHECK_EQ(n_wrong, 0);
}

#define CHECK_EXAMPLES(make, examples)                                                                       \
    check_examples(make, examples, sizeof(examples) / sizeof((examples)[0]))

/* A number is an INTEGER, a BIGINT or a DECIMAL by its digits, and a DOUBLE by an exponent. */
TEST(sql_expression, literals_have_the_narrowest_type)
{
    static const struct example examples[] = {
        {"-2147483648", "INTEGER -2147483648"},
        {"2147483648", "BIGINT 2147483648"},
        {"9223372036854775808", "DECIMAL(19, 0) 9223372036854775808"},
        {"1.50", "DECIMAL(3, 2) 1.50"},
        {"-.005", "DECIMAL(4, 3) -0.005"},
        {"1e7", "DOUBLE 1.0E7"},
        {"1e999", "refused at 1e999: the number is too large"},
        {"NULL", "NULL null"},
    };

    CHECK_EXAMPLES(compile, examples);
}

/* Arithmetic has ksqlDB's types, and never wraps around. */
TEST(sql_expression, arithmetic_is_exact_or_fails)
{
    static const struct example examples[] = {
        {"-i / 2", "INTEGER -3"},
        {"-i % 4", "INTEGER -3"},
        {"i + n", "INTEGER null"},
        {"i + NULL", "INTEGER null"},
        {"price + i", "DECIMAL(13, 2) 19.50"},
        {"price * 0.1", "DECIMAL(7, 3) 1.250"},
        {"price / 3.0", "DECIMAL(9, 6) 4.166667"},
        {"-price % 5", "DECIMAL(4, 2) -2.50"},
        {"price * d", "DOUBLE 31.25"},
        {"s + '!'", "STRING héllo!"},
        {"s || NULL", "STRING héllo"},
        {"(-big - 1) % -1", "BIGINT 0"},
        {"(-big - 1) / -1", "fails"},
        {"-(-big - 1)", "fails"},
        {"1 + i * 2147483647", "fails at i * 2147483647: overflow"},
        {"big + 1", "fails at big + 1: overflow"},
        {"price * big * big", "fails at price * big * big: overflow"},
        {"d * 1e308", "fails at d * 1e308: overflow"},
        {"1 / 0", "fails at 1 / 0: division by zero"},
        {"d / 0", "fails at d / 0: division by zero"},
        {"price % 0.0", "fails at price % 0.0: division by zero"},
    };

    CHECK_EXAMPLES(compile, examples);
}

/* CAST follows ksqlDB, but a value that doesn't fit is an error. */
TEST(sql_expression, casts_convert_or_fail)
{
    static const struct example examples[] = {
        {"CAST(-price AS INT)", "INTEGER -12"},
        {"CAST(-d AS DECIMAL(1, 0))", "DECIMAL(1, 0) -3"},
        {"CAST(' 12 ' AS BIGINT)", "BIGINT 12"},
        {"CAST('Y' AS BOOLEAN)", "BOOLEAN true"},
        {"CAST('1' AS BOOLEAN)", "BOOLEAN false"},
        {"CAST('aGk=' AS BYTES)", "BYTES aGk="},
        {"CAST(ts AS TIME)", "TIME 10:00"},
        {"CAST(CAST('1969-12-31 23:59' AS TIMESTAMP) AS DATE)", "DATE 1969-12-31"},
        {"CAST(rowtime AS TIMESTAMP)", "TIMESTAMP 2020-05-26T10:00:00.000"},
        {"CAST(STRUCT(x := n, y := a, z := m) AS STRING)", "STRING Struct{Y=[1, 2, 3],Z={a=1, b=2}}"},
        {"CAST(r AS STRUCT<z INT, i DOUBLE>)", "STRUCT<`Z` INTEGER, `I` DOUBLE> Struct{I=1.0}"},
        {"CAST(MAP(1.1 := 1, 1.2 := 2) AS MAP<INT, INT>)", "MAP<INTEGER, INTEGER> {1=2}"},
        {"CAST(big AS INT)", "fails at CAST(big AS INT): the BIGINT doesn't fit into INTEGER"},
        {"CAST(s AS DOUBLE)", "fails at CAST(s AS DOUBLE): the STRING is no valid DOUBLE"},
        {"CAST(9.99 AS DECIMAL(2, 1))", "fails"},
        {"CAST(1e19 AS BIGINT)", "fails"},
        {"CAST(a AS INT)", "refused at CAST(a AS INT): can't cast ARRAY<INTEGER> to INTEGER"},
    };

    CHECK_EXAMPLES(compile, examples);
}

/* A comparison with NULL is false, and logic takes NULL as unknown. */
TEST(sql_expression, null_compares_as_false)
{
    static const struct example examples[] = {
        {"n <> 1", "BOOLEAN false"},
        {"NOT n = 1", "BOOLEAN true"},
        {"n NOT BETWEEN 1 AND 2", "BOOLEAN true"},
        {"n IN (1, NULL)", "BOOLEAN false"},
        {"i NOT IN (1, n)", "BOOLEAN true"},
        {"n IS DISTINCT FROM NULL", "BOOLEAN false"},
        {"NOT maybe", "BOOLEAN null"},
        {"maybe AND TRUE", "BOOLEAN null"},
        {"maybe AND FALSE", "BOOLEAN false"},
        {"maybe OR TRUE", "BOOLEAN true"},
        {"CASE WHEN maybe THEN 1 END", "INTEGER null"},
        {"CASE n WHEN n THEN 1 ELSE 2 END", "INTEGER 2"},
        {"n = NULL", "refused at n = NULL: a comparison with NULL is never true"},
    };

    CHECK_EXAMPLES(compile, examples);
}

/* CASE, AND and OR protect what they skip from errors. */
TEST(sql_expression, only_needed_operands_count)
{
    static const struct example examples[] = {
        {"CASE WHEN i = 0 THEN 1 / 0 ELSE 0.5 END", "DECIMAL(11, 1) 0.5"},
        {"i = 7 OR 1 / 0 = 1", "BOOLEAN true"},
        {"i = 0 AND 1 / 0 = 1", "BOOLEAN false"},
    };

    CHECK_EXAMPLES(compile, examples);
}

/* Numbers compare by value, and times compare with dates, texts and ROWTIME. */
TEST(sql_expression, related_types_compare)
{
    static const struct example examples[] = {
        {"price = 12.5", "BOOLEAN true"},
        {"big > 0.00000000000000000000000000000000000001", "BOOLEAN true"},
        {"d BETWEEN 2 AND price", "BOOLEAN true"},
        {"m = MAP('b' := 2.0, 'a' := 1)", "BOOLEAN true"},
        {"'2020-05' < ts", "BOOLEAN true"},
        {"ts > CAST(ts AS DATE)", "BOOLEAN true"},
        {"rowtime = '2020-05-26T12+0200'", "BOOLEAN true"},
        {"rowtime + 1 BETWEEN ts AND '2021'", "BOOLEAN true"},
        {"rowtime IN (1, '2020-05-26 10:00')", "BOOLEAN true"},
        {"ts > 'today'", "refused at 'today': the STRING is no valid TIMESTAMP"},
    };

    CHECK_EXAMPLES(compile, examples);
}

/* Types that don't go together are an error at their place, with advice. */
TEST(sql_expression, mixed_types_are_refused)
{
    static const struct example examples[] = {
        {"i = '7'", "refused at '7': expected INTEGER, but this is STRING; write a number"},
        {"s > 1", "refused at 1: expected STRING, but this is INTEGER; use CAST"},
        {"big > ts", "refused at ts: expected BIGINT, but this is TIMESTAMP; FROM_UNIXTIME"},
        {"ts - 1", "refused at ts: expected a number, but this is TIMESTAMP; use TIMESTAMPADD"},
        {"1 + s", "refused at s: expected a number"},
        {"maybe OR i", "refused at i: expected BOOLEAN"},
        {"CASE WHEN maybe THEN 1 ELSE s END", "refused at s: expected INTEGER"},
        {"i LIKE '7'", "refused at i: expected STRING"},
        {"a < a", "refused at a: ARRAY can only be compared"},
        {"m->a", "refused at m: -> needs a STRUCT, but this is MAP; write x['key']"},
        {"r[1]", "refused at r: [] needs an ARRAY or a MAP"},
        {"a[d]", "refused at d: expected BIGINT"},
    };

    CHECK_EXAMPLES(compile, examples);
}

/* In IN, ARRAY and MAP, literals take the type of what comes before them. */
TEST(sql_expression, literals_adapt_to_lists)
{
    static const struct example examples[] = {
        {"i IN (9, '7', '3e2', 1)", "BOOLEAN true"},
        {"a IN (ARRAY['1', '2', '3'])", "BOOLEAN true"},
        {"ARRAY[NULL, 1, '2.5']", "ARRAY<DECIMAL(11, 1)> [null, 1.0, 2.5]"},
        {"ARRAY[s, 1.50, TRUE]", "ARRAY<STRING> [héllo, 1.50, true]"},
        {"ARRAY[TRUE, 'no']", "ARRAY<BOOLEAN> [true, false]"},
        {"ARRAY[STRUCT(x := 1), STRUCT(x := '2', y := s)][2]->x", "INTEGER 2"},
        {"MAP('a' := 1, 2 := d, 'a' := 3)", "MAP<STRING, DOUBLE> {a=3.0, 2=2.5}"},
        {"ARRAY[s, i]", "refused at i"},
        {"ARRAY[TRUE, 'perhaps']", "refused at 'perhaps'"},
    };

    CHECK_EXAMPLES(compile, examples);
}

/* A value for a column must widen to its type, or be a constant that loses nothing. */
TEST(sql_expression, constants_convert_without_loss)
{
    static const struct example examples[] = {
        {"CAST(i AS DOUBLE)", "DOUBLE 7.0"},
        {"CAST(1 AS DECIMAL(2, 1))", "DECIMAL(2, 1) 1.0"},
        {"CAST('2020-02' AS DATE)", "DATE 2020-02-01"},
        {"CAST(ARRAY[] AS ARRAY<INT>)", "ARRAY<INTEGER> []"},
        {"CAST(STRUCT(y := '1') AS STRUCT<x INT, y DOUBLE>)",
         "STRUCT<`X` INTEGER, `Y` DOUBLE> Struct{Y=1.0}"},
        {"CAST(STRUCT(z := 1) AS STRUCT<x INT>)", "refused"},
        {"CAST(1.25 AS DECIMAL(2, 1))", "refused"},
        {"CAST(10 AS DECIMAL(2, 1))", "refused"},
        {"CAST(big AS INT)", "refused at big"},
    };

    CHECK_EXAMPLES(compile_as, examples);
}

/* Indexes count from 1, or from the end, and what isn't there is NULL. */
TEST(sql_expression, missing_items_are_null)
{
    static const struct example examples[] = {
        {"ARRAY[a[1], a[-1], a[-3], m['b']]", "ARRAY<INTEGER> [1, 3, 1, 2]"},
        {"ARRAY[a[0], a[4], a[-4], a[n], a[-big - 1]]", "ARRAY<INTEGER> [null, null, null, null, null]"},
        {"m['c']", "INTEGER null"},
        {"ARRAY[r][2]->city", "STRING null"},
    };

    CHECK_EXAMPLES(compile, examples);
}

/* LIKE matches the whole text by characters, and no pattern takes exponential time. */
TEST(sql_expression, like_matches_characters)
{
    static const struct example examples[] = {
        {"s LIKE 'h_l%o'", "BOOLEAN true"},
        {"s LIKE '%l_'", "BOOLEAN true"},
        {"s LIKE 'H%'", "BOOLEAN false"},
        {"s LIKE '%l'", "BOOLEAN false"},
        {"'' LIKE '%%'", "BOOLEAN true"},
        {"NULL NOT LIKE ''", "BOOLEAN null"},
        {"'5%é' LIKE '5é%éé' ESCAPE 'é'", "BOOLEAN true"},
        {"LPAD('', 9999, 'a') LIKE LPAD('b', 99, '%a')", "BOOLEAN false"},
        {"s LIKE 'a!' ESCAPE '!'", "refused at 'a!': the pattern ends"},
    };

    CHECK_EXAMPLES(compile, examples);
}

/* TRANSFORM, FILTER and REDUCE work on arrays and maps, also inside each other. */
TEST(sql_expression, lambdas_see_parameters_and_columns)
{
    static const struct example examples[] = {
        {"TRANSFORM(a, x => x * d)", "ARRAY<DOUBLE> [2.5, 5.0, 7.5]"},
        {"TRANSFORM(m, (k, v) => v, (k, v) => k)", "MAP<INTEGER, STRING> {1=a, 2=b}"},
        {"TRANSFORM(a, x => REDUCE(a, 0, (s, y) => s + x * y))", "ARRAY<INTEGER> [6, 12, 18]"},
        {"FILTER(a, x => x > 2 OR maybe)", "ARRAY<INTEGER> [3]"},
        {"FILTER(m, (k, v) => v > 1)", "MAP<STRING, INTEGER> {b=2}"},
        {"REDUCE(m, '', (s, k, v) => k + s)", "STRING ba"},
        {"REDUCE(a, price, (s, x) => s + x)", "DECIMAL(4, 2) 18.50"},
        {"REDUCE(ARRAY[a][2], 5, (s, x) => x)", "INTEGER 5"},
        {"REDUCE(a, 0, (s, x) => s + d)", "refused at 0: expected DOUBLE"},
        {"TRANSFORM(m, (k, v) => 1, (k, v) => v)", "fails"},
        {"FILTER(m, x => TRUE)", "refused at x => TRUE: expected a lambda such as (k, v)"},
        {"FILTER()", "refused"},
    };

    CHECK_EXAMPLES(compile, examples);
}

/* No field hides a literal or a pseudo column, and an unknown name gets a suggestion. */
TEST(sql_expression, names_are_found_or_explained)
{
    static const struct example examples[] = {
        {"true", "BOOLEAN true"},
        {"rowtime", "BIGINT 1590487200000"},
        {"`rowtime`", "STRING field"},
        {"ARRAY[userId, userid, t.id, u.id]", "ARRAY<INTEGER> [1, 2, 1, 2]"},
        {"NAME", "STRING Ann"},
        {"USERID", "refused at USERID: USERID is ambiguous"},
        {"id", "refused at id: id is ambiguous: it may be T.ID or U.ID"},
        {"prize", "refused at prize: there is no column prize; did you mean PRICE?"},
        {"r->zip", "refused at zip: there is no field zip; there are I, CITY, LINE_2"},
        {"r.city", "refused at r.city: r is a column; for a field in it, write r->city"},
        {"substrng(s)", "refused at substrng: there is no function SUBSTRNG; did you mean SUBSTRING?"},
        {"1 + SUM(i)", "refused at SUM(i): SUM is an aggregate"},
    };

    CHECK_EXAMPLES(compile, examples);
}

/* Doubling a value or a type, or nesting loops, ends in an error. */
TEST(sql_expression, time_and_memory_are_limited)
{
    const char *type = "a", *loops = "i = 7";

    set_up();
    for (int i = 0; i < 100; i++)
        loops = arena_printf(&arena, "%s OR i = 7", loops);
    for (int i = 0; i < 30; i++) {
        type = arena_printf(&arena, "TRANSFORM(%s, x => STRUCT(p := x, q := x))", type);
        loops = arena_printf(&arena, "REDUCE(a, TRUE, (s, x) => %s)", loops);
    }
    CHECK(strstr(outcome(compile(type)), "too many levels, fields or digits"));
    CHECK(strstr(outcome(compile(loops)), "too many steps"));
    CHECK(strstr(outcome(compile("REDUCE(GENERATE_SERIES(1, 99), s, (s, x) => s + s)")), "more than 32 MiB"));
    CHECK(strstr(outcome(compile("TRANSFORM(GENERATE_SERIES(1, 9999), x => GENERATE_SERIES(1, 9999))")),
                 "more than 32 MiB"));
}

/* A list whose common type grows with each element is refused before it takes quadratic memory. */
TEST(sql_expression, common_types_are_limited)
{
    set_up();
    for (int i = 0; i < 5000; i++)
        bytes_printf(&text, "%sSTRUCT(f%d := 1)", i ? ", " : "ARRAY[", i);
    bytes_printf(&text, "]");
    CHECK(strstr(outcome(compile(arena_str(&arena, bytes_slice(&text)))), "too many different STRUCTs"));
}

static int n_reports;

static void count_report(struct sql_context *c, const struct sql_error *e)
{
    n_reports++;
}

/* A CAST or an item that fails gives NULL inside its expression, with one report for each evaluation. */
TEST(sql_expression, inner_failures_are_reported)
{
    set_up();
    context.report = count_report;

    const struct sql_expression *x = compile("ARRAY[1 / 0, COALESCE(CAST('x' AS INT), 5)]");

    CHECK_EQ(n_reports, 0);
    CHECK_STR(outcome(x), "ARRAY<INTEGER> [null, 5]");
    CHECK_EQ(n_reports, 1);
}

/* What needs no row is computed once, unless it is random. */
TEST(sql_expression, constants_are_folded)
{
    set_up();
    CHECK_EQ(sql_expression_constant(compile("LEN('a' + 'b') * 3"))->integer, 6);
    CHECK(!sql_expression_constant(compile("RANDOM() + 1")));
    CHECK(!sql_expression_constant(compile("i + 1")));
}

/* Expressions are equal by what their names mean. */
TEST(sql_expression, equality_ignores_spelling)
{
    set_up();
    CHECK(sql_nodes_equal(&scope, parse("len(t.r->City+name)"), parse("LEN((r->`CITY`) + `name`)")));
    CHECK(!sql_nodes_equal(&scope, parse("t.id"), parse("u.id")));
    CHECK(!sql_nodes_equal(&scope, parse("userId"), parse("userid")));
    CHECK(!sql_nodes_equal(&scope, parse("CAST(i AS DOUBLE)"), parse("CAST(i AS STRING)")));
}

static const struct example aliases[] = {
    {"i, NAME, t.id, s AS x", "I name T_ID X "},
    {"u.*", "U_ID U_name "},
    {"r->*", "I CITY LINE_2 "},
    {"r->i, r->city, r->city, r->line_2", "I_1 CITY CITY_1 LINE "},
    {"1, a[1], -i", "KSQL_COL_0 KSQL_COL_2 KSQL_COL_3 "},
};

/* The columns of a result have the names that ksqlDB gives them. */
TEST_EACH(sql_expression, items_get_names, aliases)
{
    struct sql_items items;

    set_up();
    CHECK(sql_expand_items(&scope, parse_items(row->sql), &items, &error));
    for (int i = 0; i < items.n; i++) {
        CHECK(sql_compile(&scope, items.v[i].value, &error));
        bytes_printf(&text, "%s ", items.v[i].alias.text);
    }
    CHECK_STR(arena_str(&arena, bytes_slice(&text)), row->outcome);
}
