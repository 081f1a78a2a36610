/* Tests the text of results and errors (tools/console/sql_format.h, on tools/cli/table.h). */
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "tests/check.h"
#include "tools/cli/table.h"
#include "tools/console/sql_format.h"
#include <locale.h>
#include <math.h>
#include <stdio.h>

/* clang-format off */
#define BYTES(kind, text) {kind, .bytes = {(uint8_t *)text, sizeof(text) - 1}}
#define TEXT(text) BYTES(SQL_STRING, text)
#define INTEGER(n) {SQL_BIGINT, .integer = n}
#define REAL(n) {SQL_DOUBLE, .real = n}
#define LIST(strings) {SQL_ARRAY, .items = {strings, sizeof(strings) / sizeof(*strings)}}
#define ADD(p, ...) add(p, &(struct sql_row){.values = (struct sql_value[4]){__VA_ARGS__}})
/* clang-format on */

struct page {
    struct bytes out;
    struct sql_result_column columns[4];
    struct sql_type types[4];
    struct sql_formatter *formatter;
    char text[1024];
};

/* `names` has blanks between the columns. The column "time" is a time, and a lone column "group" is that of a table. */
static void begin(struct page *p, enum sql_format format, int screen_width, const char *names)
{
    struct sql_result result = {.columns = p->columns, .is_table = strcmp(names, "group") == 0};

    CHECK(setlocale(LC_CTYPE, "C.UTF-8"));
    bytes_init(&p->out, heap_new(false));
    for (char *rest = strcpy(p->text, names), *name; (name = strsep(&rest, " "));)
        p->columns[result.n_columns++] =
            (struct sql_result_column){name, .is_time = strcmp(name, "time") == 0};
    p->formatter = sql_formatter_new(&p->out, &result, format, screen_width);
}

/* Gives each column the type of its value. */
static void add(struct page *p, const struct sql_row *row)
{
    for (int i = 0; i < 4; i++) {
        p->types[i] = (struct sql_type){row->values[i].kind, .element = sql_type_of(SQL_STRING)};
        p->columns[i].type = &p->types[i];
    }
    sql_formatter_add(p->formatter, row);
}

static const char *end(struct page *p)
{
    struct heap *heap = p->out.heap;

    sql_formatter_end(p->formatter);
    snprintf(p->text, sizeof(p->text), "%.*s", STR(p->out));
    bytes_drop(&p->out);
    heap_drop(heap);
    setlocale(LC_CTYPE, "C");
    return p->text;
}

static const struct sql_value strings[] = {TEXT("a, b"), {0}}, controls[] = {TEXT("\xc2\x9b")};
static const struct {
    struct sql_value value;
    const char *json, *csv;
} values[] = {
    {{.kind = SQL_NULL}, "null", ""},
    {TEXT(""), "\"\"", "\"\""},
    {TEXT("a,b"), "\"a,b\"", "\"a,b\""},
    {TEXT("\"\n"), "\"\\\"\\n\"", "\"\"\"\n\""},
    {{SQL_DECIMAL, .scale = 2, .unscaled = 150}, "1.50", "1.50"},
    {INTEGER(INT64_MIN), "-9223372036854775808", "-9223372036854775808"},
    {REAL(100), "100.0", "100.0"},
    {REAL(0.1), "0.1", "0.1"},
    {REAL(0.1 + 0.2), "0.30000000000000004", "0.30000000000000004"},
    {{SQL_DATE, .integer = 1}, "\"1970-01-02\"", "1970-01-02"},
    {REAL(-INFINITY), "\"-Infinity\"", "-Infinity"},
    {{SQL_BOOLEAN, .integer = 1}, "true", "true"},
    {BYTES(SQL_BYTES, "\0\xfe"), "\"AP4=\"", "AP4="},
    {LIST(strings), "[\"a, b\",null]", "\"[\"\"a, b\"\",null]\""},
};

TEST_EACH(sql_format, json_and_csv_lose_nothing_of_a_value, values)
{
    struct page p;
    char expected[100];

    begin(&p, SQL_FORMAT_JSON, 0, "v");
    ADD(&p, row->value);
    snprintf(expected, sizeof(expected), "{\"v\":%s}\n", row->json);
    CHECK_STR(end(&p), expected);
    begin(&p, SQL_FORMAT_CSV, 0, "v");
    ADD(&p, row->value);
    snprintf(expected, sizeof(expected), "v\n%s\n", row->csv);
    CHECK_STR(end(&p), expected);
}

TEST(sql_format, json_has_no_name_twice)
{
    struct page p;

    begin(&p, SQL_FORMAT_JSON, 0, "key key:3 key");
    ADD(&p, INTEGER(1), INTEGER(2), INTEGER(3));
    CHECK_STR(end(&p), "{\"key\":1,\"key:3\":2,\"key:3:3\":3}\n");
}

static const struct {
    enum sql_format format;
    int screen_width;
    const char *text;
} layouts[] = {
    {SQL_FORMAT_TABLE, 0,
     "name                     n  time\n"
     "--------------------  ----  ------------------------\n"
     "東京東京東京東京東京     7  1970-01-01T00:00:01.500Z\n"
     "NULL                  12.5  NULL\n"},
    {SQL_FORMAT_TABLE, 46,
     "name               n  time\n"
     "──────────────  ────  ────────────────────────\n"
     "東京東京東京…      7  1970-01-01T00:00:01.500Z\n"
     "NULL            12.5  NULL\n"},
    {SQL_FORMAT_TABLE, 15,
     "name  東京東京…\nn     7\ntime  1970-01-01T00:00:01.500Z\n\nname  NULL\nn     12.5\ntime  NULL\n"},
    {SQL_FORMAT_VERTICAL, 15,
     "name  東京東京東京東京東京\nn     7\ntime  1970-01-01T00:00:01.500Z\n\nname  NULL\nn     12.5\ntime  "
     "NULL\n"},
};

TEST_EACH(sql_format, only_text_is_shortened_and_only_for_a_screen, layouts)
{
    struct page p;

    begin(&p, row->format, row->screen_width, "name n time");
    ADD(&p, TEXT("東京東京東京東京東京"), INTEGER(7), INTEGER(1500));
    ADD(&p, {0}, REAL(12.5), {0});
    CHECK_STR(end(&p), row->text);
}

TEST(sql_format, no_line_is_wider_than_the_screen)
{
    for (int width = 30; width < 100; width++) {
        struct page p;
        struct slice line;

        begin(&p, SQL_FORMAT_TABLE, width, "a_rather_long_heading b c");
        ADD(&p, INTEGER(123456789012345), TEXT("x東京東京東京東京東京東京東京"), TEXT("\1\2\3\4\5\6"));
        sql_formatter_flush(p.formatter);
        for (struct slice rest = bytes_slice(&p.out); slice_cut(&rest, '\n', &line);)
            CHECK(text_screen_width(line) <= width);
        CHECK(strstr(end(&p), "123456789012345"));
    }
}

TEST(sql_format, a_later_number_widens_its_column)
{
    struct page p;

    begin(&p, SQL_FORMAT_TABLE, 80, "n");
    for (int n = 8; n <= 10; n++) {
        ADD(&p, INTEGER(n));
        sql_formatter_flush(p.formatter);
    }
    CHECK_STR(end(&p), "n\n─\n8\n9\n\n n\n──\n10\n");
}

static const struct {
    enum sql_format format;
    const char *deleted_row;
} formats[] = {
    {SQL_FORMAT_TABLE, "group\n-----\n    1  (deleted)\n"},
    {SQL_FORMAT_VERTICAL, "(deleted)\ngroup  1\n"},
    {SQL_FORMAT_JSON, "{\"group\":1,\"_deleted\":true}\n"},
    {SQL_FORMAT_CSV, "group,_deleted\n1,true\n"},
};

TEST_EACH(sql_format, a_deleted_row_is_marked, formats)
{
    struct sql_value one[4] = {INTEGER(1)};
    struct page p;

    begin(&p, row->format, 0, "group");
    add(&p, &(struct sql_row){one, .group = SLICE("g"), .is_deleted = true});
    CHECK_STR(end(&p), row->deleted_row);
}

TEST_EACH(sql_format, no_control_character_reaches_a_screen, formats)
{
    struct page p;
    struct slice line;

    begin(&p, row->format, 200, "\033[2J b c");
    ADD(&p, TEXT("\033]0;x\a\r\x7f\xc2\x9b"), TEXT("\x9b"), LIST(controls));
    const char *text = end(&p);
    for (struct slice rest = SLICE(text); slice_cut(&rest, '\n', &line);)
        CHECK_EQ(utf8_printable_len(line), line.len);
}

TEST_EACH(sql_format, memory_does_not_grow_with_the_rows, formats)
{
    struct page p;

    begin(&p, row->format, 80, "n");
    for (int n = 0; n < 20000; n++) {
        p.out.len = 0;
        ADD(&p, INTEGER(n));
        CHECK(heap_used(p.out.heap) < 100000);
    }
    end(&p);
}

#define FORTY "1 + 2 + 3 + 4 + 5 + 6 + 7 + 8 + 9 + 0 + "
static const struct {
    const char *text, *path;
    size_t at, len;
    const char *message;
} errors[] = {
    {"SELECT oops", NULL, 7, 4, "wrong\n  SELECT oops\n         ^^^^\n"},
    {"SELECT\n\t'東\033', (a\nb)", "q.sql", 16, 5, "q.sql:2: wrong\n   '東\\u001b', (a\n               ^^\n"},
    {"SELECT\nFROM\n", NULL, 12, 0, "line 2: wrong\n  FROM\n      ^\n"},
    {FORTY FORTY "x + " FORTY, NULL, 80, 1,
     "wrong\n …+ 8 + 9 + 0 + " FORTY
     "x + 1 + 2 + 3 + 4 + …\n                                                        ^\n"},
};

TEST_EACH(sql_format, an_error_points_at_its_place, errors)
{
    struct sql_error e = {"wrong", .place = slice_of(row->text + row->at, row->len)};
    struct page p;

    begin(&p, SQL_FORMAT_JSON, 0, "n");
    sql_format_error(&p.out, &e, SLICE(row->text), row->path);
    CHECK_STR(end(&p), row->message);
}
