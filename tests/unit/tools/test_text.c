/* Tests of text handling in the tools: tables, JSON, properties, input lines of `weir produce`, feature levels and latencies. */
#include "base/text/text.h"
#include "tests/check.h"
#include "tools/cli/lists.h"
#include "tools/cli/moment.h"
#include "tools/cli/table.h"
#include "tools/console/latency.h"
#include "tools/console/lines.h"
#include <limits.h>

/* A table's columns are aligned, and no line has trailing spaces. */
TEST(table, columns_line_up)
{
    struct heap *h = heap_new(true);
    struct table t;
    struct bytes out;

    bytes_init(&out, h);
    table_init(&t, h, 2, PAD_BLANKS);
    table_cell(&t, "a");
    table_cell(&t, "1");
    table_cell(&t, "longer");
    table_cell(&t, "x");
    table_print(&t, INT_MAX, &out);
    bytes_add(&out, "", 1);
    CHECK_STR((char *)out.p, "a       1\nlonger  x\n");
    table_drop(&t);
    heap_drop(h);
}

/* As in Kafka's newer tools, a column has a minimum width and grows to fit its cells. Widths count characters, not bytes, and
 * width 0 turns padding off. */
TEST(table, columns_have_a_minimum_width)
{
    struct heap *h = heap_new(true);
    struct table t;
    struct bytes out;

    bytes_init(&out, h);
    table_init(&t, h, 3, PAD_WIDTHS);
    t.columns[0].least = 3;
    t.columns[1].least = 2;
    for (const char *const *cell = (const char *const[]){"é", "long", "x", "a", "b", "y", NULL}; *cell;
         cell++)
        table_cell(&t, *cell);
    table_print(&t, INT_MAX, &out);
    bytes_add(&out, "", 1);
    CHECK_STR((char *)out.p, "é   long x\na   b    y\n");
    table_drop(&t);
    heap_drop(h);
}

static const struct {
    const char *text;
    int64_t ms; /* -1: the text is invalid */
} DURATIONS[] = {{"P2D", 172800000}, {"PT1H30M", 5400000}, {"P1DT0.5S", 86400500},
                 {"pt-5m", -300000}, {"-PT5M", -300000},   {"PT0S", 0},
                 {"P", -1},          {"PT", -1},           {"1H", -1},
                 {"P1H", -1},        {"PT1M1H", -1},       {"PT5", -1},
                 {"PT1H ", -1},      {"PTinfS", -1},       {"", -1}};

/* ISO 8601 durations such as PT1H30M are parsed as in Java, and malformed ones are rejected. */
TEST_EACH(moment, durations_are_iso_8601, DURATIONS)
{
    int64_t ms = 0;

    CHECK_EQ(duration_parse(row->text, &ms), row->ms != -1);
    if (row->ms != -1)
        CHECK_EQ(ms, row->ms);
}

/* The JSON writer puts commas between values, escapes special characters, and replaces invalid UTF-8. */
TEST(table, json_is_well_formed)
{
    struct heap *h = heap_new(true);
    struct bytes out;
    struct json j = {.out = &out};

    bytes_init(&out, h);
    json_open(&j, NULL, '{');
    json_str(&j, "a\"b", "x\ny\\\x01");
    json_open(&j, "list", '[');
    json_int(&j, NULL, -1);
    json_bool(&j, NULL, true);
    json_open(&j, NULL, '{');
    json_close(&j, '}');
    json_close(&j, ']');
    json_text(&j, "none", SLICE_NULL);
    json_number(&j, "n", 1.25, 1);
    json_text(&j, "bad", slice_of("a\xff", 2));
    json_close(&j, '}');
    bytes_add(&out, "", 1);
    CHECK_STR((char *)out.p, "{\"a\\\"b\":\"x\\ny\\\\\\u0001\",\"list\":[-1,true,{}],\"none\":null,\"n\":1.2,"
                             "\"bad\":\"a\xef\xbf\xbd\"}");
    heap_drop(h);
}

struct props {
    struct heap *heap;
    struct arena arena;
    struct properties p;
    struct bytes why;
};

static struct props props_new(void)
{
    struct props w = {.heap = heap_new(true)};

    arena_init(&w.arena, w.heap, SIZE_MAX);
    bytes_init(&w.why, w.heap);
    return w;
}

/* A client chooses its group's name, which may have 32,767 quotes. Quoting that name for a shell needs less than 1 MiB. */
TEST(shell_quote, many_quotes_take_little_memory)
{
    struct props w = props_new();
    char *name = memset(arena_array(&w.arena, char, INT16_MAX + 1), '\'', INT16_MAX);

    CHECK_STR(shell_quote(&w.arena, "Ann's"), "'Ann'\\''s'");
    CHECK_EQ(strlen(shell_quote(&w.arena, name)), 4 * INT16_MAX + 2);
    CHECK(heap_used(w.heap) < 1 << 20);
    heap_drop(w.heap);
}

/* A list of address ranges without brackets is refused. Its second range would otherwise become a setting of its own. */
TEST(properties, an_address_range_is_no_name)
{
    struct props w = props_new();

    CHECK(
        !properties_parse_inline(&w.arena, "client.rack.ranges=10.0.0.0/20=a,10.0.16.0/20=b", &w.p, &w.why));
    CHECK(memmem(w.why.p, w.why.len, "brackets", strlen("brackets")));
    CHECK(properties_parse_inline(
        &w.arena, "org.apache.Outer$Inner=INFO,SCRAM-SHA-256=[password=a/b],producer_byte_rate=1", &w.p,
        &w.why));
    heap_drop(w.heap);
}

/* In --add-config, commas separate settings, except inside square brackets. The brackets are removed from the value. */
TEST(properties, brackets_protect_commas)
{
    struct props w = props_new();

    CHECK(properties_parse_inline(&w.arena, "a=1, cleanup.policy=[compact,delete],c=x=y,d=", &w.p, &w.why));
    CHECK_EQ(w.p.n, 4);
    CHECK_STR(w.p.v[1].name, "cleanup.policy");
    CHECK_STR(w.p.v[1].value, "compact,delete");
    CHECK_STR(w.p.v[2].value, "x=y");
    CHECK_STR(w.p.v[3].value, "");
    CHECK(!properties_parse_inline(&w.arena, "a=1,b", &w.p, &w.why));
    CHECK(memmem(w.why.p, w.why.len, "\"b\"", 3));
    properties_parse_names(&w.arena, " a, b ,,c", &w.p);
    CHECK_EQ(w.p.n, 3);
    CHECK_STR(w.p.v[1].name, "b");
    heap_drop(w.heap);
}

/* Properties files are parsed as in Java, including comments, spaces around names, continuation lines, escapes and CRLF. */
TEST(properties, files_are_parsed_as_in_java)
{
    static const char text[] = "# no\n! no\n\n  a = 1 \r\nb:two\nc three\nd=x\\\n   y\ne=t\\tt\\\\\nf";
    struct props w = props_new();

    properties_parse(&w.arena, SLICE(text), &w.p);
    CHECK_EQ(w.p.n, 6);
    CHECK_STR(w.p.v[0].name, "a");
    CHECK_STR(w.p.v[0].value, "1 "); /* as in Java, trailing spaces are part of the value */
    CHECK_STR(w.p.v[1].value, "two");
    CHECK_STR(w.p.v[2].value, "three");
    CHECK_STR(w.p.v[3].value, "xy");
    CHECK_STR(w.p.v[4].value, "t\tt\\");
    CHECK_STR(w.p.v[5].name, "f");
    CHECK_STR(w.p.v[5].value, "");
    heap_drop(w.heap);
}

static const struct line_row {
    const char *set[4]; /* name, value, … */
    const char *line;
    const char *key, *value, *header; /* NULL: null, or no header */
    bool fails;
} line_rows[] = {
    {{0}, "a\tb", NULL, "a\tb", NULL, false},
    {{"parse.key", "true"}, "k\tv\tw", "k", "v\tw", NULL, false},
    {{"parse.key", "true", "key.separator", "::"}, "k::v", "k", "v", NULL, false},
    {{"parse.key", "true"}, "kv", NULL, NULL, NULL, true},
    {{"parse.key", "true", "ignore.error", "true"}, "kv", NULL, "kv", NULL, false},
    {{"parse.headers", "true"}, "h:x,i:y\tv", NULL, "v", "h=x", false},
    {{"parse.headers", "true"}, "h\tv", NULL, NULL, NULL, true},
    {{"parse.key", "true", "null.marker", "NIL"}, "k\tNIL", "k", NULL, NULL, false},
    {{"parse.key", "true", "null.marker", "NIL"}, "NIL\tv", NULL, "v", NULL, false},
    {{"parse.key", "true"}, "\tv", "", "v", NULL, false},
};

static void check_slice(struct slice got, const char *want)
{
    CHECK((got.p == NULL) == (want == NULL));
    CHECK(!want || slice_eq(got, SLICE(want)));
}

/* `weir produce` splits an input line into headers, key and value as Kafka's console producer does. */
TEST_EACH(lines, split_as_kafka_does, line_rows)
{
    struct heap *h = heap_new(true);
    struct arena a;
    struct line_rules rules;
    struct line_parts parts;

    arena_init(&a, h, SIZE_MAX);
    line_rules_init(&rules);
    for (int i = 0; i < 4 && row->set[i]; i += 2)
        CHECK(!line_rules_set(&rules, row->set[i], row->set[i + 1]));
    CHECK(!line_rules_check(&rules));
    const char *why = line_split(&rules, SLICE(row->line), &a, &parts);
    CHECK((why != NULL) == row->fails);
    if (!why) {
        check_slice(parts.key, row->key);
        check_slice(parts.value, row->value);
        CHECK(!row->header || (parts.n_headers && parts.headers[0].key.p[0] == row->header[0] &&
                               parts.headers[0].value.p[0] == row->header[2]));
    }
    heap_drop(h);
}

/* `weir produce` rejects unknown reader properties, and separators that are empty or equal to each other. */
TEST(lines, invalid_properties_are_rejected)
{
    struct line_rules rules;

    line_rules_init(&rules);
    CHECK(line_rules_set(&rules, "parse.kye", "true"));
    CHECK(line_rules_set(&rules, "key.separator", ""));
    CHECK(!line_rules_set(&rules, "headers.separator", ":"));
    CHECK(line_rules_check(&rules));
}

/* The latency percentiles that the performance tools report don't depend on the order of the samples. Printing an interval's report resets
 * that interval's statistics but keeps the totals. */
TEST(latency, percentiles_and_windows)
{
    struct heap *h = heap_new(true);
    struct latency l;
    struct bytes out;

    bytes_init(&out, h);
    latency_init(&l, h, 1000, 0);
    for (int i = 999; i >= 0; i--)
        latency_add(&l, i * 1000, 1 << 20);
    CHECK_EQ(latency_percentile_us(&l, 0.5), 500000);
    CHECK_EQ(latency_percentile_us(&l, 0.999), 999000);
    latency_window_print(&l, 2000000, &out);
    bytes_add(&out, "", 1);
    CHECK_STR((char *)out.p, "1000 records sent, 500.0 records/sec (500.00 MB/sec), 499.5 ms avg latency, "
                             "999.0 ms max latency.\n");
    CHECK_EQ(l.window.n, 0);
    CHECK_EQ(l.all.n, 1000);
    heap_drop(h);
}

static const struct {
    int columns;
    const char *text;
} FITTED[] = {
    {80, "NAME  WHAT\na     one two three four five six seven\n"},
    {31, "NAME  WHAT\na     one two three four five\n      six seven\n"},
    {20, "NAME  a\nWHAT  one two three\n      four five six\n      seven\n"},
};

/* If a table is wider than the terminal, its last column is wrapped. If even that doesn't fit, each row is printed as a block of lines
 * instead. */
TEST_EACH(table, fits_the_screen, FITTED)
{
    struct heap *h = heap_new(true);
    struct table t;
    struct bytes out;

    bytes_init(&out, h);
    table_init(&t, h, 2, PAD_BLANKS);
    table_cell(&t, "NAME");
    table_cell(&t, "WHAT");
    table_cell(&t, "a");
    table_cell(&t, "one two three four five six seven");
    table_print(&t, row->columns, &out);
    bytes_add(&out, "", 1);
    CHECK_STR((char *)out.p, row->text);
    heap_drop(h);
}
