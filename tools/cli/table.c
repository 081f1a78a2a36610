#include "tools/cli/table.h"
#include "base/check.h"
#include "base/crypto.h"
#include "base/utf8.h"
#include <stdarg.h>

void table_init(struct table *t, struct heap *h, int columns)
{
    *t = (struct table){.heap = h, .columns = columns};
}

void table_cell(struct table *t, const char *fmt, ...)
{
    va_list args, again;
    struct bytes safe;

    va_start(args, fmt);
    va_copy(again, args);
    int len = vsnprintf(NULL, 0, fmt, args);
    va_end(args);
    ASSERT(len >= 0);
    char *text = heap_alloc(t->heap, (size_t)len + 1);
    vsnprintf(text, (size_t)len + 1, fmt, again);
    va_end(again);
    /* Escape the text before measuring it, so that the widths are right and a newline in a name can't add a row. */
    bytes_init(&safe, t->heap);
    utf8_escape(&safe, slice_of(text, (size_t)len), "");
    *vector_add(t->heap, &t->cells) = heap_str(t->heap, safe.len ? bytes_slice(&safe) : SLICE(""));
    bytes_drop(&safe);
    heap_free(t->heap, text);
}

/* Returns the width in characters, not counting UTF-8 continuation bytes. */
static int cell_width(const char *text)
{
    int width = 0;

    for (; *text; text++)
        width += ((uint8_t)*text & 0xc0) != 0x80;
    return width;
}

static int column_width(const struct table *t, int column)
{
    int width = 0;

    for (int i = column; i < t->cells.n; i += t->columns)
        if (cell_width(t->cells.v[i]) > width)
            width = cell_width(t->cells.v[i]);
    return width;
}

static void cell_print(const char *text, int width, const char *after, struct bytes *out)
{
    int blanks = width - cell_width(text);

    bytes_printf(out, "%s%*s%s", text, blanks > 0 ? blanks : 0, "", after);
}

/* least[column]: the minimum width; 0: the column isn't padded. */
static void columns_print(const struct table *t, const int *least, const char *between, const char *end,
                          struct bytes *out)
{
    int *widths = heap_alloc(t->heap, (size_t)t->columns * sizeof(*widths));

    ASSERT(t->cells.n % t->columns == 0);
    for (int c = 0; c < t->columns; c++) {
        int longest = least[c] ? column_width(t, c) : 0;

        widths[c] = longest > least[c] ? longest : least[c];
    }
    for (int i = 0; i < t->cells.n; i++)
        cell_print(t->cells.v[i], widths[i % t->columns], (i + 1) % t->columns ? between : end, out);
    heap_free(t->heap, widths);
}

/* Pads the first `padded` columns. */
static void print_with_separators(const struct table *t, int padded, const char *between, const char *end,
                                  struct bytes *out)
{
    int *least = heap_alloc(t->heap, (size_t)t->columns * sizeof(*least));

    for (int c = 0; c < t->columns; c++)
        least[c] = c < padded;
    columns_print(t, least, between, end, out);
    heap_free(t->heap, least);
}

void table_print(const struct table *t, struct bytes *out)
{
    print_with_separators(t, t->columns - 1, "  ", "\n", out);
}

void table_print_tabs(const struct table *t, struct bytes *out)
{
    print_with_separators(t, t->columns, "\t", "\t\n", out);
}

void table_print_wide(const struct table *t, const int *widths, struct bytes *out)
{
    columns_print(t, widths, " ", "\n", out);
}

void table_print_even(const struct table *t, int width, struct bytes *out)
{
    for (int i = 0; i < t->cells.n; i++)
        if (cell_width(t->cells.v[i]) > width)
            width = cell_width(t->cells.v[i]);
    for (int i = 0; i < t->cells.n; i++)
        cell_print(t->cells.v[i], width, (i + 1) % t->columns ? " " : i < t->columns ? "\n" : " \n", out);
}

/* ---- tables that are wider than the screen ---- */

enum { LAST_COLUMN_MIN = 24, LIST_INDENT = 6 };

/* The number of bytes of `text` that fit into so many columns. Breaks at the last blank if there is one. A command between backquotes stays
 * on one line even if it doesn't fit, so that it can be copied. */
static size_t line_length(const char *text, int columns)
{
    size_t at = 0, blank = 0;
    int width = 0;
    bool in_command = false;

    for (; text[at]; at++) {
        width += ((uint8_t)text[at] & 0xc0) != 0x80;
        if (width > columns && (blank || !in_command))
            return blank ? blank : at;
        if (text[at] == '`')
            in_command = !in_command && strchr(text + at + 1, '`');
        if (text[at] == ' ' && !in_command)
            blank = at;
    }
    return at;
}

void text_print_wrapped(const char *text, int indent, int columns, struct bytes *out)
{
    int width = columns - indent > 8 ? columns - indent : 8;

    for (;;) {
        size_t len = line_length(text, width);

        bytes_printf(out, "%.*s\n", (int)len, text);
        text += len + (text[len] == ' ');
        if (!*text)
            return;
        bytes_printf(out, "%*s", indent, "");
    }
}

/* Prints one line for each heading and value, and an empty line between the rows. */
static void print_rows_as_blocks(const struct table *t, int columns, struct bytes *out)
{
    int longest = 0;

    for (int c = 0; c < t->columns; c++)
        if (cell_width(t->cells.v[c]) > longest)
            longest = cell_width(t->cells.v[c]);
    for (int i = t->columns; i < t->cells.n; i++) {
        const char *heading = t->cells.v[i % t->columns];

        if (i > t->columns && i % t->columns == 0)
            bytes_printf(out, "\n");
        bytes_printf(out, "%s%*s", heading, longest - cell_width(heading) + 2, "");
        text_print_wrapped(t->cells.v[i], longest + 2, columns, out);
    }
}

static int width_before_last_column(const struct table *t)
{
    int before = 0;

    for (int c = 0; c < t->columns - 1; c++)
        before += column_width(t, c) + 2;
    return before;
}

/* Wraps the last column. */
static void wrapped_column_print(const struct table *t, int columns, struct bytes *out)
{
    int before = width_before_last_column(t);

    for (int i = 0; i < t->cells.n; i++) {
        if ((i + 1) % t->columns == 0)
            text_print_wrapped(t->cells.v[i], before, columns, out);
        else
            cell_print(t->cells.v[i], column_width(t, i % t->columns), "  ", out);
    }
}

void table_print_list(const struct table *t, int columns, struct bytes *out)
{
    if (width_before_last_column(t) + column_width(t, t->columns - 1) <= columns) {
        table_print(t, out);
    } else if (columns - width_before_last_column(t) >= LAST_COLUMN_MIN) {
        wrapped_column_print(t, columns, out);
    } else {
        for (int i = 0; i < t->cells.n; i++) {
            bool last = (i + 1) % t->columns == 0;

            if (last)
                bytes_printf(out, "\n%*s", LIST_INDENT, "");
            if (last)
                text_print_wrapped(t->cells.v[i], LIST_INDENT, columns, out);
            else
                bytes_printf(out, "%s%s", i % t->columns && *t->cells.v[i] ? "  " : "", t->cells.v[i]);
        }
    }
}

void table_print_fitted(const struct table *t, int columns, struct bytes *out)
{
    if (width_before_last_column(t) + column_width(t, t->columns - 1) <= columns)
        table_print(t, out);
    else if (columns - width_before_last_column(t) < LAST_COLUMN_MIN)
        print_rows_as_blocks(t, columns, out);
    else
        wrapped_column_print(t, columns, out);
}

void table_drop(struct table *t)
{
    for (int i = 0; i < t->cells.n; i++)
        heap_free(t->heap, t->cells.v[i]);
    vector_drop(t->heap, &t->cells);
}

void json_bytes(struct json *j, const char *name, struct slice bytes)
{
    struct bytes text;

    if (!bytes.p || utf8_ok(bytes)) {
        json_text(j, name, bytes);
        return;
    }
    bytes_init(&text, j->out->heap);
    utf8_add(&text, bytes);
    json_text(j, name, bytes_slice(&text));
    text.len = 0;
    bytes_printf(&text, "\"%sBase64\":\"", name);
    base64_add(&text, bytes);
    bytes_printf(j->out, ",%.*s\"", (int)text.len, (const char *)text.p);
    bytes_drop(&text);
}
