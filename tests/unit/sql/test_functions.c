/* The functions of functions.def. */
#include "base/text/utf8.h"
#include "sql/expression/expression.h"
#include "sql/functions/time_zone.h"
#include "sql/syntax/parse.h"
#include "tests/check.h"
#include <stdlib.h>

#define LENGTH(array) ((int)(sizeof(array) / sizeof((array)[0])))

static struct arena arena;
static struct sql_context context;
static struct sql_scope scope = {.context = &context};
static struct sql_error error;
static struct bytes text, state, later;

static void set_up(void)
{
    arena_init(&arena, heap_new(true), SIZE_MAX);
    bytes_init(&text, arena.heap);
    state = later = text;
    sql_context_init(&context, &arena, 1709251199123 /* 2024-02-29T23:59:59.123 */, 1);
}

static const struct sql_node *parse(const char *expression)
{
    const char *query = arena_printf(&arena, "SELECT %s", expression);
    const struct sql_statement *statement = sql_parse(&arena, SLICE(query), NULL, &error);

    if (!statement)
        test_fail(__FILE__, __LINE__, "%s: %s", expression, error.message);
    return statement->query->items.v[0].value;
}

static struct sql_argument constant(const char *expression)
{
    const struct sql_expression *x = sql_compile(&scope, parse(expression), &error);

    if (!x || !sql_expression_constant(x))
        test_fail(__FILE__, __LINE__, "%s: %s", expression, error.message);
    return (struct sql_argument){sql_expression_type(x), sql_expression_constant(x), SLICE(expression)};
}

static const char *print(const struct sql_value *value, const struct sql_type *type)
{
    text.len = 0;
    sql_value_print(&text, value, type);
    return arena_str(&arena, bytes_slice(&text));
}

static const struct sql_value *arguments_of(const struct sql_compiled_call *x, const struct sql_value *row)
{
    struct sql_value *values = arena_array(&context.scratch, struct sql_value, x->call.n_arguments);

    for (int i = 0; i < x->call.n_arguments; i++)
        CHECK(sql_evaluate(x->arguments[i], row, &values[i], &error));
    return values;
}

/* ---- scalar and table functions ---- */

struct example {
    const char *call;
    const char *outcome; /* the value, "refused" by binding, or "fails" for the row */
};

static const char *outcome_of(const char *call)
{
    const struct sql_compiled_call *x = sql_compile_call(&scope, parse(call), &error);
    struct sql_value value;

    arena_reset(&context.scratch);
    if (!x)
        return "refused";
    return sql_call_run(&x->call, arguments_of(x, NULL), &value, &error) ? print(&value, x->call.type)
                                                                         : "fails";
}

static void check_examples(const struct example *examples, int n)
{
    int wrong = 0;

    set_up();
    for (int i = 0; i < n; i++) {
        const char *outcome = outcome_of(examples[i].call);

        if (strcmp(outcome, examples[i].outcome) != 0) {
            fprintf(stderr, "%s: %s, not %s\n", examples[i].call, outcome, examples[i].outcome);
            wrong++;
        }
    }
    CHECK_EQ(wrong, 0);
}

/* A call must fit a form of its signature. */
TEST(sql_functions, signatures)
{
    static const struct example examples[] = {
        {"ABS()", "refused"},
        {"ABS('1')", "refused"},
        {"ABS(NULL)", "null"},
        {"COALESCE(NULL, 1, 2.5)", "1.0"},
        {"COALESCE(1, 'a')", "refused"},
        {"CONCAT('a', TO_BYTES('b', 'utf8'))", "refused"},
        {"SUBSTRING('weir', CAST(2 AS BIGINT))", "eir"},
        {"ARRAY_CONTAINS(ARRAY[1], 'a')", "refused"},
        {"UNIX_DATE('1970-01-03')", "2"},
        {"LEAST(FROM_DAYS(9), '1970-01-03')", "1970-01-03"},
        {"TOPK(1, 0)", "refused"},
        {"TOPK(1, SIGN(RANDOM()))", "refused"},
    };

    check_examples(examples, LENGTH(examples));
}

/* Numbers round as in ksqlDB, and never wrap around. */
TEST(sql_functions, numbers)
{
    static const struct example examples[] = {
        {"ABS(-1.50)", "1.50"},
        {"ABS(-2147483647 - 1)", "fails"},
        {"ROUND(2.5)", "3"},
        {"ROUND(-2.5)", "-2"},
        {"ROUND(-25e-1)", "-2"},
        {"ROUND(49999999999999994e-17)", "0"},
        {"ROUND(1005e-3, 2)", "1.01"},
        {"ROUND(1255.55, -1)", "1260.00"},
        {"ROUND(125e100, -101)", "1.3E102"},
        {"ROUND(1e-300, 2)", "0.0"},
        {"ROUND(1e19)", "fails"},
        {"TRUNC(-1.99, 1)", "-1.90"},
        {"TRUNC(-199e-2)", "-1"},
        {"CEIL(1.01)", "2.00"},
        {"FLOOR(-1e-1)", "-1.0"},
        {"CBRT(27)", "3.0"},
        {"LOG(2, 8)", "3.0"},
        {"LOG(1, 8)", "NaN"},
        {"DEGREES(PI())", "180.0"},
        {"SIGN(-0.1)", "-1"},
        {"ROUND(GEO_DISTANCE(0, 0, 0, 90))", "10008"},
        {"ROUND(GEO_DISTANCE(0, 0, 90, 0, 'Miles'))", "6219"},
        {"GEO_DISTANCE(91, 0, 0, 0)", "fails"},
    };

    check_examples(examples, LENGTH(examples));
}

/* Strings are counted, cut and changed by characters. */
TEST(sql_functions, strings)
{
    static const struct example examples[] = {
        {"LEN('a€😀')", "3"},
        {"LEN(TO_BYTES('a€', 'utf8'))", "4"},
        {"SUBSTRING('äöüß', -3, 2)", "öü"},
        {"SUBSTRING('abc', 0, 2147483647)", "abc"},
        {"UCASE('größe')", "GRÖSSE"},
        {"LCASE('ΟΔΟΣ Ä')", "οδος ä"},
        {"INITCAP('éMILE d''OR')", "Émile D'or"},
        {"LPAD('é', 4, 'äb')", "äbäé"},
        {"RPAD('äbc', 2, '.')", "äb"},
        {"RPAD('a', 2, '')", "null"},
        {"CONCAT_WS('-', '', NULL, 'b')", "-b"},
        {"REPLACE('aaa', 'aa', 'b')", "ba"},
        {"REPLACE('äb', '', '.')", ".ä.b."},
        {"SPLIT(',a,,', ',')", "[, a, , ]"},
        {"SPLIT('äb', '')", "[ä, b]"},
        {"SPLIT_TO_MAP('a=1;b;c=2;a=3', ';', '=')", "{a=3, c=2}"},
        {"INSTR('ääää', 'ää', 1, 2)", "2"},
        {"INSTR('äbäbä', 'äb', -3)", "1"},
        {"INSTR(NULL, 'a')", "0"},
        {"CONTAINS_TEXT(TO_BYTES('ff4142', 'hex'), 'aB')", "true"},
        {"MASK('Äb 1')", "Xx-n"},
        {"MASK_KEEP_RIGHT('Ab-12', 1, NULL, '*', '#', NULL)", "A*-#2"},
        {"MASK_LEFT('ab', -1)", "fails"},
        {"CHR(228)", "ä"},
        {"CHR('\\ud83d\\ude00')", "😀"},
        {"CHR(55357)", "null"},
        {"TRIM(' a b ')", "a b"},
    };

    check_examples(examples, LENGTH(examples));
}

/* Regular expressions match as in Java. */
TEST(sql_functions, regular_expressions)
{
    static const struct example examples[] = {
        {"REGEXP_EXTRACT('(\\d+)-(\\d+)', 'a 12-34', 2)", "34"},
        {"REGEXP_EXTRACT_ALL('(a)|b', 'ab', 1)", "[a, null]"},
        {"REGEXP_EXTRACT('(', 'a')", "refused"},
        {"REGEXP_REPLACE('ab', '(a)(b)', '$2\\$$10')", "b$a0"},
        {"REGEXP_REPLACE('äb', 'x*', '-')", "-ä-b-"},
        {"REGEXP_REPLACE('a', 'a', '$1')", "fails"},
        {"REGEXP_SPLIT_TO_ARRAY('1a22b3', '\\d+')", "[, a, b, ]"},
        {"REGEXP_SPLIT_TO_ARRAY('äb', '')", "[ä, b]"},
    };

    check_examples(examples, LENGTH(examples));
}

/* Bytes convert to text and numbers, and back. */
TEST(sql_functions, encodings)
{
    static const struct example examples[] = {
        {"FROM_BYTES(TO_BYTES('é', 'UTF8'), 'hex')", "C3A9"},
        {"ENCODE('é', 'utf8', 'hex')", "c3a9"},
        {"ENCODE('0xA41', 'hex', 'base64')", "CkE="},
        {"TO_BYTES('A41', 'hex')", "fails"},
        {"TO_BYTES('a', 'rot13')", "fails"},
        {"INT_FROM_BYTES(TO_BYTES('feffffff', 'hex'), 'LITTLE_ENDIAN')", "-2"},
        {"DOUBLE_FROM_BYTES(TO_BYTES('3ff8000000000000', 'hex'))", "1.5"},
        {"BIGINT_FROM_BYTES(TO_BYTES('00', 'hex'))", "fails"},
        {"MD5('abc')", "900150983cd24fb0d6963f7d28e17f72"},
        {"UUID(TO_BYTES('0123456789abcdef', 'ascii'))", "30313233-3435-3637-3839-616263646566"},
        {"SUBSTRING(UUID(), 15, 1)", "4"},
    };

    check_examples(examples, LENGTH(examples));
}

/* Collections keep their order, and treat NULL as an element like any other. */
TEST(sql_functions, collections)
{
    static const struct example examples[] = {
        {"ARRAY_UNION(ARRAY[2, NULL, 2], ARRAY[1, NULL])", "[2, null, 1]"},
        {"ARRAY_EXCEPT(ARRAY[3, 1, 3, 2], ARRAY[1])", "[3, 2]"},
        {"ARRAY_INTERSECT(ARRAY[3, 1, 3, 2], ARRAY[2, 3])", "[3, 2]"},
        {"ARRAY_CONCAT(NULL, ARRAY[1])", "[1]"},
        {"ARRAY_SORT(ARRAY[1, NULL, 2], 'desc')", "[2, 1, null]"},
        {"ARRAY_MIN(ARRAY[NULL, 2, 1])", "1"},
        {"ARRAY_REMOVE(ARRAY[1, NULL], NULL)", "[1]"},
        {"ARRAY_JOIN(ARRAY[1, NULL], '+')", "1+null"},
        {"SLICE(ARRAY[1, 2, 3], 2, NULL)", "[2, 3]"},
        {"SLICE(ARRAY[1], 1, 2)", "null"},
        {"GENERATE_SERIES(5, 0, -2)", "[5, 3, 1]"},
        {"GENERATE_SERIES(0, 5, -2)", "fails"},
        {"AS_MAP(ARRAY['a', 'b'], ARRAY[1])", "{a=1, b=null}"},
        {"MAP_VALUES(MAP_UNION(MAP('a' := 1, 'b' := 2), MAP('a' := 3)))", "[3, 2]"},
        {"ENTRIES(MAP('b' := 1, 'a' := 2), true)", "[Struct{K=a,V=2}, Struct{K=b,V=1}]"},
        {"GREATEST(1, NULL, 3)", "3"},
        {"ELT(2, 'a', 'b')", "b"},
        {"FIELD('b', NULL, 'b')", "2"},
        {"NULLIF(1, 1)", "null"},
        {"CUBE_EXPLODE(ARRAY[7, NULL])", "[[null, null], [7, null]]"},
    };

    check_examples(examples, LENGTH(examples));
}

/* JSON is taken apart without a change to its numbers. */
TEST(sql_functions, json)
{
    static const struct example examples[] = {
        {"EXTRACTJSONFIELD('{\"a.b\": [0, {\"c\": 1.10}]}', '$[\"a.b\"][1]')", "{\"c\":1.10}"},
        {"EXTRACTJSONFIELD('{\"a\": \"\\u00e4\"}', '$.a')", "ä"},
        {"EXTRACTJSONFIELD('{\"a\": 1}', '$.b.c')", "null"},
        {"EXTRACTJSONFIELD('[1]', '$[*]')", "fails"},
        {"EXTRACTJSONFIELD('{', '$')", "fails"},
        {"EXTRACTJSONFIELD('[5] and more', '$[0]')", "5"},
        {"IS_JSON_STRING('[1,]')", "false"},
        {"JSON_ARRAY_CONTAINS('[[2], \"2\"]', 2)", "false"},
        {"JSON_ARRAY_CONTAINS('[2.50]', 2.5)", "true"},
        {"JSON_ARRAY_LENGTH('[[], {}]')", "2"},
        {"JSON_CONCAT('{\"x\": 1, \"y\": 2}', '{\"x\": 3}')", "{\"x\":3,\"y\":2}"},
        {"JSON_CONCAT('[7]', '{}', '[]')", "[7,{}]"},
        {"JSON_ITEMS('[\"x\", 5]')", "[\"x\", 5]"},
        {"JSON_KEYS('{\"y\": 1, \"x\": 2, \"y\": 3}')", "[y, x]"},
        {"JSON_RECORDS('{\"y\": \"z\"}')", "{y=z}"},
        {"TO_JSON_STRING(STRUCT(y := ARRAY['\"'], x := MAP('b' := 1, 'a' := 2)))",
         "{\"X\":{\"a\":2,\"b\":1},\"Y\":[\"\\\"\"]}"},
    };

    check_examples(examples, LENGTH(examples));
}

/* URLs are split first, and decoded then. */
TEST(sql_functions, urls)
{
    static const struct example examples[] = {
        {"URL_EXTRACT_HOST('https://ann:x@[::1]:8/p')", "[::1]"},
        {"URL_EXTRACT_PORT('https://ann:x@[::1]:8/p')", "8"},
        {"URL_EXTRACT_PORT('https://h/')", "null"},
        {"URL_EXTRACT_PATH('//h/a%20b+c?q')", "/a b+c"},
        {"URL_EXTRACT_PATH('mailto:ann@h')", "null"},
        {"URL_EXTRACT_PARAMETER('/?x&y=1%262#z', 'y')", "1&2"},
        {"URL_EXTRACT_PROTOCOL('not a url')", "fails"},
        {"URL_ENCODE_PARAM('ä &')", "%C3%A4+%26"},
        {"URL_DECODE_PARAM('%C3%A4+%26')", "ä &"},
        {"URL_DECODE_PARAM('%4')", "fails"},
    };

    check_examples(examples, LENGTH(examples));
}

/* Times are shifted and rounded in UTC, also before 1970. */
TEST(sql_functions, times)
{
    static const struct example examples[] = {
        {"AGO('1 day 2h')", "2024-02-28T21:59:59.123"},
        {"AGO('1 month')", "refused"},
        {"TUMBLE(-1, 'PT1H')", "1969-12-31T23:00:00.000"},
        {"TUMBLE(NOW(), '0 s')", "fails"},
        {"DATE_TRUNC('WEEK', -1)", "1969-12-29T00:00:00.000"},
        {"DATE_TRUNC('quarter', '2024-06-30 23:59')", "2024-04-01T00:00:00.000"},
        {"DATE_TRUNC('day', '2024-03-31T12:00Z', 'Europe/Berlin')", "2024-03-30T23:00:00.000"},
        {"DATE_TRUNC('hour', '2024-10-27T01:30Z', 'Europe/Berlin')", "2024-10-27T01:00:00.000"},
        {"DATE_TRUNC('hour', '2024-01-01T00:10Z', 'Asia/Kolkata')", "2023-12-31T23:30:00.000"},
        {"DATE_TRUNC('year', -9223372036854775807)", "fails"},
        {"DATE_TRUNC('fortnight', 0)", "refused"},
        {"DATEADD(HOURS, 47, '2024-02-28')", "2024-02-29"},
        {"TIMESUB(MINUTES, 2, '00:01')", "23:59"},
        {"TIMESTAMPADD(DAYS, 9223372036854775807, NOW())", "fails"},
        {"CONVERT_TZ(0, '-01:00', 'Asia/Kolkata')", "1970-01-01T06:30:00.000"},
    };

    check_examples(examples, LENGTH(examples));
}

/* Times are printed and parsed as by Java's patterns. */
TEST(sql_functions, time_patterns)
{
    static const struct example examples[] = {
        {"FORMAT_TIMESTAMP(NOW(), 'EEEE, d MMM yy h:mm a ''at'' SS D')",
         "Thursday, 29 Feb 24 11:59 PM at 12 60"},
        {"FORMAT_TIMESTAMP(NOW(), 'MM-dd z X xxx Z O', 'Europe/Berlin')", "03-01 CET +01 +01:00 +0100 GMT+1"},
        {"FORMAT_DATE('2024-12-30', 'YYYY-ww')", "2025-01"},
        {"FORMAT_DATE('2024-12-30', 'HH')", "fails"},
        {"FORMAT_TIMESTAMP(0, 'yyyyT')", "refused"},
        {"FORMAT_TIMESTAMP(0, 'H', 'Europe/../UTC')", "refused"},
        {"FORMAT_TIMESTAMP(0, 'H', '/etc/localtime')", "refused"},
        {"PARSE_TIMESTAMP('20240229010203456', 'yyyyMMddHHmmssSSS')", "2024-02-29T01:02:03.456"},
        {"PARSE_TIMESTAMP('2024 -0130', 'yyyy[-MM] XX', 'Asia/Tokyo')", "2024-01-01T01:30:00.000"},
        {"PARSE_TIMESTAMP('2024-03-31 2:30', 'y-M-d H:m', 'Europe/Berlin')", "2024-03-31T01:30:00.000"},
        {"PARSE_TIMESTAMP('2024-10-27 2:30', 'y-M-d H:m', 'Europe/Berlin')", "2024-10-27T00:30:00.000"},
        {"PARSE_TIMESTAMP('2024-10-27 2:30 CET', 'y-M-d H:m z')", "2024-10-27T01:30:00.000"},
        {"PARSE_TIMESTAMP('2023-02-31', 'yyyy-MM-dd')", "2023-02-28T00:00:00.000"},
        {"PARSE_TIMESTAMP('Mon 2024-02-29', 'E yyyy-MM-dd')", "fails"},
        {"PARSE_TIMESTAMP('2023 366', 'yyyy D')", "fails"},
        {"PARSE_TIME('12:05 am', 'hh:mm a')", "00:05"},
        {"PARSE_DATE('1.2.99 noon', 'dd.MM.yy')", "1999-02-01"},
        {"STRINGTODATE('1969-12-31', 'yyyy-MM-dd')", "-1"},
    };

    check_examples(examples, LENGTH(examples));
}

/* A call that would take too much memory or time fails, and the next one works. */
TEST(sql_functions, limits)
{
    static const struct example examples[] = {
        {"LPAD('', 2147483647, 'x')", "fails"},
        {"REPLACE(LPAD('', 9000, 'x'), 'x', LPAD('', 9000, 'y'))", "fails"},
        {"GENERATE_SERIES(0, 9223372036854775807)", "fails"},
        {"CUBE_EXPLODE(GENERATE_SERIES(1, 99))", "fails"},
        {"REGEXP_EXTRACT('(x+)+\\d', LPAD('', 99, 'x'))", "fails"},
        {"REGEXP_EXTRACT('x', 'x')", "x"},
    };

    check_examples(examples, LENGTH(examples));
}

/* The work inside of calls counts towards the limit of an expression, so a lambda can't repeat it for hours. */
TEST(sql_functions, work_of_calls_is_limited)
{
    const char *slow = "TRANSFORM(GENERATE_SERIES(1, 9999), x => REGEXP_EXTRACT('x[yz]{2}', CONCAT(LPAD('', "
                       "3000, 'x'), CHR(x))))";
    struct sql_value value;

    set_up();
    CHECK(!sql_evaluate(sql_compile(&scope, parse(slow), &error), NULL, &value, &error));
    CHECK(!strstr(error.message, "regular expression"));
}

/* The clock is a constant only in a one-time query, and a random number never is. */
TEST(sql_functions, clock_stands_still_once)
{
    set_up();
    CHECK(!sql_expression_constant(sql_compile(&scope, parse("AGO('1 s')"), &error)));
    context.runs_once = true;
    CHECK_EQ(constant("AGO('1 s')").constant->integer, context.now_ms - 1000);
    CHECK(!sql_expression_constant(sql_compile(&scope, parse("RANDOM()"), &error)));
}

/* Sums and rounded decimals get wider types than their arguments, as far as a topic's consumers allow. */
TEST(sql_functions, results_have_room)
{
    set_up();
    context.writes_topic = true;
    CHECK_EQ(sql_compile_call(&scope, parse("SUM(1.0)"), &error)->call.type->precision, 38);
    context.has_narrow_types = true;
    CHECK_EQ(sql_compile_call(&scope, parse("SUM(1.0)"), &error)->call.type->precision, 2);
    context.has_narrow_types = false;
    CHECK_EQ(sql_compile_call(&scope, parse("SUM(1)"), &error)->call.type->kind, SQL_INTEGER);
    CHECK_STR(outcome_of("CEIL(9.5)"), "fails");
    context.writes_topic = false;
    CHECK_STR(outcome_of("CEIL(9.5)"), "10.0");
    CHECK_EQ(sql_compile_call(&scope, parse("SUM(1)"), &error)->call.type->kind, SQL_BIGINT);
}

static const char *const zone_names[] = {
    "America/New_York",    "America/Nuuk",   "America/Santiago",  "Europe/Dublin",
    "Australia/Lord_Howe", "Asia/Jerusalem", "Africa/Casablanca", "Etc/GMT+5"};

/* From 1875 to 2128, and so also after its file's last change, a zone has the offsets that libc gives. */
TEST_EACH(sql_functions, zones_agree_with_libc, zone_names)
{
    set_up();
    const struct sql_time_zone *zone =
        sql_time_zone_find(&(struct sql_time_zones){.arena = &arena}, SLICE(*row), &error);

    CHECK(zone && setenv("TZ", *row, 1) == 0);
    tzset();
    for (time_t at = -3000000000; at < 5000000000; at += at / 40000000 == 100 ? 1800 : 999983) {
        struct tm local;

        CHECK_EQ(sql_time_zone_offset(zone, at).seconds, localtime_r(&at, &local)->tm_gmtoff);
        CHECK_STR(sql_time_zone_offset(zone, at).abbreviation, local.tm_zone);
    }
}

/* ---- aggregates ---- */

static const struct sql_compiled_call *aggregate;
static const struct sql_value *rows;

/* `values` are those of the column X. Returns their number. */
static int set_up_aggregate(const char *call, const char *values)
{
    set_up();
    const struct sql_argument array = constant(arena_printf(&arena, "ARRAY[%s]", values));

    *vector_add(&arena, &scope.columns) =
        (struct sql_scope_column){.field = {.name = "X", .type = array.type->element}};
    CHECK((aggregate = sql_compile_call(&scope, parse(call), &error)));
    rows = array.constant->items.v;
    return array.constant->items.n;
}

static void add_rows(struct bytes *to, int from, int end)
{
    to->len = 0;
    for (int i = from; i < end; i++)
        CHECK(sql_aggregate_add(&aggregate->call, to, arguments_of(aggregate, &rows[i]), i, &error));
}

static const char *result_of(const struct bytes *of)
{
    struct sql_value value;

    return sql_aggregate_result(&aggregate->call, bytes_slice(of), &value, &error)
               ? print(&value, aggregate->call.type)
               : "fails";
}

static const struct {
    const char *call, *values, *result;
} aggregates[] = {
    {"COUNT(*)", "1, NULL", "2"},
    {"COUNT(x)", "1, NULL", "1"},
    {"SUM(x)", "2147483647, 1", "2147483648"},
    {"SUM(x)", "9223372036854775807, 1", "fails"},
    {"SUM(x)", "9223372036854775807, 9, -10", "9223372036854775806"},
    {"SUM(x)", "1.25, NULL, -3.5", "-2.25"},
    {"SUM(x)", "9.9, 0.1", "10.0"},
    {"SUM_LIST(x)", "ARRAY[5e-1, NULL], ARRAY[1e0]", "1.5"},
    {"AVG(x)", "0.1, 0.2", "0.15"},
    {"MIN(x)", "'b', NULL, 'ab', 'abc'", "ab"},
    {"MAX(x)", "-3, -1, -2", "-1"},
    {"STDDEV_SAMPLE(x)", "1000000001, 1000000003, 1000000005", "2.0"},
    {"CORRELATION(x, 7 - 2 * x)", "1, 3, 5", "-1.0"},
    {"COLLECT_LIST(x)", "2, NULL, 2", "[2, null, 2]"},
    {"COLLECT_SET(x)", "2, NULL, 2, 1, 5, 1", "[2, null, 1, 5]"},
    {"COUNT_DISTINCT(x)", "2, NULL, 2, 1", "2"},
    {"HISTOGRAM(x)", "'a', 'b', 'a'", "{a=2, b=1}"},
    {"ATTR(x)", "1, 1, 2", "null"},
    {"TOPK(x, 3)", "1, 4, 2, 4, 3", "[4, 4, 3]"},
    {"TOPK(LEN(x), x, 2)", "'a', 'cc', 'b'", "[Struct{sort_col=2,col0=cc}, Struct{sort_col=1,col0=a}]"},
    {"TOPKDISTINCT(x, 3)", "1, 4, 2, 4, 3", "[4, 3, 2]"},
    {"EARLIEST_BY_OFFSET(x)", "NULL, 2, 1", "2"},
    {"EARLIEST_BY_OFFSET(x, 2, false)", "NULL, 2, 1", "[null, 2]"},
    {"LATEST_BY_OFFSET(x, false)", "1, NULL", "null"},
    {"LATEST_BY_OFFSET(x, 2)", "3, 2, 1, NULL", "[2, 1]"},
};

/* An aggregate has the same result wherever its rows are divided into two states that merge. */
TEST_EACH(sql_functions, states_merge, aggregates)
{
    const int n = set_up_aggregate(row->call, row->values);

    for (int i = 0; i <= n; i++) {
        add_rows(&state, 0, i);
        add_rows(&later, i, n);
        CHECK(sql_aggregate_merge(&aggregate->call, &state, bytes_slice(&later), &error));
        CHECK_STR(result_of(&state), row->result);
    }
}

/* A retracted row leaves no trace, not even an overflow. */
TEST_EACH(sql_functions, rows_retract, aggregates)
{
    int n = set_up_aggregate(row->call, row->values);

    CHECK_EQ(aggregate->call.can_retract,
             strstr(aggregate->call.function->description, "for tables") != NULL);
    add_rows(&state, 0, n);
    while (aggregate->call.can_retract && n-- > 0) {
        CHECK(sql_aggregate_retract(&aggregate->call, &state, arguments_of(aggregate, &rows[n]), &error));
        add_rows(&later, 0, n);
        CHECK_STR(result_of(&state), result_of(&later));
    }
}

/* No damage to a state crashes, and a call that fails leaves the state as it was. */
TEST_EACH(sql_functions, damaged_states_are_safe, aggregates)
{
    const int n = set_up_aggregate(row->call, row->values);

    add_rows(&state, 0, n);
    for (size_t i = 0, len = state.len; i < 9 * len; i++) {
        add_rows(&state, 0, n);
        if (i < 8 * len)
            state.p[i / 8] ^= 1 << i % 8;
        else
            state.len = i % len;
        const struct slice damaged = arena_copy(&arena, bytes_slice(&state));

        result_of(&state);
        if (!sql_aggregate_merge(&aggregate->call, &state, damaged, &error))
            CHECK(slice_eq(bytes_slice(&state), damaged));
        sql_aggregate_add(&aggregate->call, &state, arguments_of(aggregate, rows), n, &error);
        sql_aggregate_retract(&aggregate->call, &state, arguments_of(aggregate, rows), &error);
    }
}

/* A set grows until its state is full, and then refuses new values. */
TEST(sql_functions, full_state_is_an_error)
{
    struct sql_value x = SQL_INTEGER_VALUE(SQL_BIGINT, 0);

    set_up_aggregate("COLLECT_SET(x)", "5000000000");
    for (; sql_aggregate_add(&aggregate->call, &state, &x, 0, &error); x.integer++)
        CHECK(sql_aggregate_add(&aggregate->call, &state, &SQL_INTEGER_VALUE(SQL_BIGINT, x.integer / 2), 0,
                                &error));
    CHECK(x.integer > 40000 && state.len <= SQL_STATE_BYTES_MAX);
}

/* COUNT_DISTINCT is exact up to 2,000 values, and then close in a small state, also if that is merged from parts. */
TEST(sql_functions, distinct_values_are_estimated)
{
    static const int counts[] = {1000, 2000, 2001, 3000, 10000, 40000, 80000, 300000};

    set_up_aggregate("COUNT_DISTINCT(x)", "5000000000");
    for (size_t i = 0; i < LENGTH(counts); i++) {
        later.len = 0;
        for (int x = i ? counts[i - 1] - 500 : 0; x < counts[i]; x++)
            CHECK(sql_aggregate_add(&aggregate->call, &later, &SQL_INTEGER_VALUE(SQL_BIGINT, x), 0, &error));
        CHECK(sql_aggregate_merge(&aggregate->call, &state, bytes_slice(&later), &error));
        CHECK(abs(atoi(result_of(&state)) - counts[i]) <= (counts[i] > 2000 ? counts[i] / 50 : 0));
        CHECK(state.len < 17000);
    }
}

static const struct {
    const char *call, *base64;
} stored_states[] = {
    {"COUNT(x)", "AQMAAAAAAAAA"},
    {"SUM(x)", "AQMAAAAAAAAA/f///////////////////w=="},
    {"STDDEV_SAMPLE(x)", "AQAAAAAAAAhAAAAAAAAACMAAAAAAAAAIwAAAAAAAADhAAAAAAAAAOEAAAAAAAAA4QA=="},
    {"COLLECT_SET(x)", "AQIAAAAAAAAAFAAAAAMAAAADgQEAAAAAAAAAAAMAAAADfvs="},
    {"COUNT_DISTINCT(x)", "Ao9aKZ/LbhG53NJ3x5b9vKU="},
    {"ATTR(x)", "AQIAAAACAAAAAAAAAAMAAAADgQEBAAAAAAAAAAMAAAADfvs="},
    {"MAX(x)", "AQEAAAADAAAAAAAAAAMAAAADgQE="},
    {"LATEST_BY_OFFSET(x)", "AQEAAAACAAAAAAAAAAMAAAADgQE="},
};

/* The bytes of a state don't change, because later releases read them. */
TEST_EACH(sql_functions, states_keep_their_format, stored_states)
{
    add_rows(&state, 0, set_up_aggregate(row->call, "1, -5, 1"));
    CHECK_STR(print(&SQL_BYTES_VALUE(SQL_BYTES, bytes_slice(&state)), sql_type_of(SQL_BYTES)), row->base64);
}

/* ---- every function ---- */

static const char *const extremes[] = {
    "NULL",
    "true",
    "false",
    "0",
    "1",
    "-1",
    "3",
    "-37",
    "2147483647",
    "-2147483647 - 1",
    "9223372036854775807",
    "-9223372036854775807 - 1",
    "0.5",
    "99999999999999999999999999999999999999.",
    "-.99999999999999999999999999999999999999",
    "17e307",
    "-5e-324",
    "LN(0)",
    "SQRT(-1)",
    "''",
    "'ä'",
    "'😀Σß'",
    "CHR(0)",
    "'\\'",
    "'\\ud83d'",
    "'$1'",
    "'$.a[0]'",
    "'(ä)|'",
    "'%ff'",
    "'hex'",
    "'ascii'",
    "'utf8'",
    "'base64'",
    "'1 week'",
    "'PT9999999999999999999H'",
    "'Australia/Sydney'",
    "'-18'",
    "'u'",
    "'-200000000'",
    "'G y Y MMM D w W E'",
    "'[h a N][z][O]'",
    "'{\"a\": [1e999]}'",
    "'[\"\", null]'",
    "'a://b:1/?ä=%00#'",
    "TO_BYTES('', 'hex')",
    "TO_BYTES('fff0000000000080', 'hex')",
    "FROM_DAYS(2147483647)",
    "FROM_DAYS(-2147483647)",
    "CAST('23:59:59.999' AS TIME)",
    "FROM_UNIXTIME(-9223372036854775807)",
    "SLICE(ARRAY[1], 1, 0)",
    "ARRAY[NULL, 9223372036854775807]",
    "ARRAY['', NULL, '']",
    "MAP('' := ARRAY[1])",
    "MAP(1 := 1.5)",
    "STRUCT(a := 1)",
};

static void check_value(const struct sql_value *value, const struct sql_type *type)
{
    CHECK(value->kind == SQL_NULL || value->kind == type->kind);
    CHECK(value->kind != SQL_STRING || (value->bytes.p && utf8_ok(value->bytes)));
    CHECK(value->kind != SQL_DECIMAL || value->scale == type->scale);
    for (int i = 0; value->kind >= SQL_ARRAY && i < value->items.n; i++)
        check_value(&value->items.v[i], sql_type_of_item(type, i));
}

/* Replaces the argument that binding objects to, until all fit. False: the call wasn't made. */
static bool call_at_random(const struct sql_function *f, int n, const struct sql_argument *pool)
{
    struct sql_argument given[6] = {0}, wanted[6];
    struct sql_call call = {.function = f, .context = &context, .arguments = wanted, .n_arguments = n};
    struct sql_value values[6], result;

    error.place = SLICE_NULL;
    do {
        for (int i = 0; i < n; i++)
            wanted[i] = given[i] =
                given[i].place.p == error.place.p ? pool[random() % LENGTH(extremes)] : given[i];
        error.place = SLICE_NULL;
        if (!sql_call_bind(&call, &error) && !error.place.p)
            return false;
    } while (error.place.p);
    for (int i = 0; i < n; i++)
        if (!sql_value_cast(&arena, given[i].constant, given[i].type, wanted[i].type, &values[i], &error))
            return false;
    state.len = 0;
    for (int i = 0; i < 2 && f->kind == SQL_FUNCTION_AGGREGATE; i++)
        sql_aggregate_add(&call, &state, values, i, &error);
    if (f->kind == SQL_FUNCTION_AGGREGATE ? sql_aggregate_result(&call, bytes_slice(&state), &result, &error)
                                          : sql_call_run(&call, values, &result, &error))
        check_value(&result, call.type);
    return true;
}

/* For NULLs and extreme values, each function gives an error or a value of its type. */
TEST_LONG(sql_functions, extreme_arguments_are_safe)
{
    struct sql_argument pool[LENGTH(extremes)];
    const struct sql_function *f;

    set_up();
    for (int i = 0; i < LENGTH(extremes); i++)
        pool[i] = constant(extremes[i]);
    for (int i = 0; (f = sql_function_at(i)); i++) {
        struct arena own;
        int calls = 0;

        arena_init(&own, arena.heap, SIZE_MAX);
        for (int round = 0; round < 10; round++) { /* one context has too little room for all the patterns */
            sql_context_init(&context, &own, 0, 1);
            for (int k = 0; k < 700; k++)
                calls += call_at_random(f, k % 7, pool);
            sql_context_drop(&context);
        }
        CHECK_EQ(calls > 0, f->kind <= SQL_FUNCTION_TABLE && !f->is_percentile);
        arena_drop(&own);
    }
}
