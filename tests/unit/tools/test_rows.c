/* Tests how rows are printed as plain text, at a terminal and as JSON (tools/cli/rows.h). */
#include "tests/check.h"
#include "tools/cli/rows.h"

static const struct column columns[] = {COLUMN("PARTITION", "{topic}-{partition}", 12),
                                        COLUMN("EPOCH", "{missing}", 5, .hidden = true),
                                        COLUMN("LEADER", "{leader|none}", 7),
                                        COLUMN("ISR", "{isr}"),
                                        {0}};

static void topic_rows(struct rows *r, const struct layout *layout, int partitions)
{
    static const int32_t isr[] = {1, 2};

    row_begin(r, NULL);
    row_str(r, "topic", "t");
    row_print(r, "{{{topic:3}}\n");
    rows_begin(r, "partitions", layout);
    for (int i = 0; i < partitions; i++) {
        row_begin(r, NULL);
        row_int(r, "partition", i);
        row_optional(r, "leader", i == 0, 1);
        row_ids(r, "isr", isr, 2 - 2 * i);
        row_end(r);
    }
    rows_end(r);
    row_end(r);
}

static void stream_rows(struct rows *r, const struct layout *layout, int n)
{
    for (int i = 0; i < n; i++) {
        row_begin(r, NULL);
        row_int(r, "size", i);
        row_label(r, "size", "%d B", i);
        row_print(r, "{size}:");
        rows_begin(r, "names", layout);
        row_str(r, NULL, "a");
        row_str(r, NULL, "b");
        rows_end(r);
        row_end(r);
        rows_printf(r, "\n");
    }
}

static void check_output(void (*build)(struct rows *, const struct layout *, int), enum rows_format format,
                         struct layout layout, int n, const char *expected)
{
    struct heap *h = heap_new(true);
    struct bytes out;
    struct rows r;

    bytes_init(&out, h);
    rows_init(&r, &out, format, 80);
    build(&r, &layout, n);
    rows_drop(&r);
    bytes_add(&out, "", 1);
    CHECK_STR((char *)out.p, expected);
    heap_drop(h);
}

/* A command's JSON output has all data fields with their nesting, and none of the headings or other text meant for human readers. */
TEST(rows, json_output_has_all_fields_and_no_decoration)
{
    check_output(topic_rows, ROWS_JSON, (struct layout){.columns = columns}, 2,
                 "{\"topic\":\"t\",\"partitions\":[{\"partition\":0,\"leader\":1,\"isr\":[1,2]},"
                 "{\"partition\":1,\"leader\":null,\"isr\":[]}]}\n");
}

/* In a command's plain-text output, table columns are padded to their declared widths. A cell of a nested table can show a field of its
 * parent, such as the topic name. */
TEST(rows, plain_table_uses_the_declared_column_widths)
{
    check_output(topic_rows, ROWS_PLAIN, (struct layout){.columns = columns, .padding = PAD_WIDTHS}, 2,
                 "{t  }\nPARTITION    LEADER  ISR\nt-0          1       1,2\nt-1          none    \n");
}

/* If a command defines both a table format and a line-per-item format, it prints the table to a terminal and the lines to a pipe. */
TEST(rows, terminal_gets_the_table_and_a_pipe_the_lines)
{
    const struct layout both = {.line = "{topic}:{partition}\n", .columns = columns};

    check_output(topic_rows, ROWS_PLAIN, both, 1, "{t  }\nt:0\n");
    check_output(topic_rows, ROWS_TERMINAL, both, 1,
                 "{t  }\nPARTITION  LEADER  ISR\nt-0        1       1,2\n");
}

/* If a command has no items to list, it prints its placeholder text, such as "none", instead of a table with only headings. */
TEST(rows, empty_list_prints_a_placeholder)
{
    check_output(topic_rows, ROWS_PLAIN, (struct layout){.columns = columns, .empty = "none\n"}, 0,
                 "{t  }\nnone\n");
}

/* A command that streams its results prints one line for each item, in both JSON and text. Labels for human readers appear only in the
 * text. */
TEST(rows, streamed_output_has_one_line_per_item)
{
    const struct layout names = {.line = " {}"};

    check_output(stream_rows, ROWS_JSON, names, 2,
                 "{\"size\":0,\"names\":[\"a\",\"b\"]}\n{\"size\":1,\"names\":[\"a\",\"b\"]}\n");
    check_output(stream_rows, ROWS_PLAIN, names, 2, "0 B: a b\n1 B: a b\n");
}

static void odd_name_rows(struct rows *r, const struct layout *layout, int n)
{
    row_begin(r, NULL);
    row_str(r, "group", "a\nb");
    row_print(r, "{group}\n");
    row_end(r);
    rows_printf(r, "\n%s has %d\n%s\n", "c\n", n, "\nd");
}

/* Only a template or a format ends a line, so a name can't forge one. */
TEST(rows, a_line_feed_in_a_name_is_escaped)
{
    check_output(odd_name_rows, ROWS_PLAIN, (struct layout){0}, 2, "a\\u000ab\n\nc\\u000a has 2\n\\u000ad\n");
}
