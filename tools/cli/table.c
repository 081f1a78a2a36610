#include "tools/cli/table.h"
#include "base/check.h"
#include "base/crypto/crypto.h"
#include "base/text/utf8.h"
#include <limits.h>
#include <sys/param.h>

void table_init(struct table *t, struct heap *h, int columns, enum padding padding)
{
    ASSERT(columns > 0 && columns <= TABLE_COLUMNS_MAX);
    *t = (struct table){.heap = h, .columns = columns, .padding = padding};
}

/* Returns the width in characters, not counting UTF-8 continuation bytes. */
static int cell_width(const char *text)
{
    int width = 0;

    for (; *text; text++)
        width += ((uint8_t)*text & 0xc0) != 0x80;
    return width;
}

void table_cell(struct table *t, const char *text)
{
    const int column = t->cells.n % t->columns;
    struct bytes safe;

    /* Escape the text before measuring it, so that the widths are right and a newline in a name can't add a row. */
    bytes_init(&safe, t->heap);
    utf8_escape(&safe, SLICE(text), "");
    char *cell = heap_str(t->heap, safe.len ? bytes_slice(&safe) : SLICE(""));
    bytes_drop(&safe);
    *vector_add(t->heap, &t->cells) = cell;
    t->widest[column] = MAX(t->widest[column], cell_width(cell));
}

static void cell_print(const char *text, int width, const char *after, struct bytes *out)
{
    int blanks = width - cell_width(text);

    bytes_printf(out, "%s%*s%s", text, blanks > 0 ? blanks : 0, "", after);
}

static void print_padded(const struct table *t, enum padding padding, struct bytes *out)
{
    int even = t->least[0];

    for (int c = 0; c < t->columns; c++)
        even = MAX(even, t->widest[c]);
    for (int i = 0; i < t->cells.n; i++) {
        const char *cell = t->cells.v[i];
        const int c = i % t->columns, width = MAX(t->widest[c], 1);
        const bool last = c == t->columns - 1, is_heading = i < t->columns;

        if (padding == PAD_WIDTHS)
            cell_print(cell, t->least[c] ? MAX(width, t->least[c]) : 0, last ? "" : " ", out);
        else if (padding == PAD_TABS)
            cell_print(cell, width, "\t", out);
        else if (padding == PAD_EVEN)
            cell_print(cell, even, last && is_heading ? "" : " ", out);
        else
            cell_print(cell, last ? 0 : width, last ? "" : "  ", out);
        if (last)
            bytes_printf(out, "\n");
    }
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

static void print_last_column_wrapped(const struct table *t, int indent, int columns, struct bytes *out)
{
    for (int i = 0; i < t->cells.n; i++) {
        if ((i + 1) % t->columns == 0)
            text_print_wrapped(t->cells.v[i], indent, columns, out);
        else
            cell_print(t->cells.v[i], t->widest[i % t->columns], "  ", out);
    }
}

static void print_last_column_below(const struct table *t, int columns, struct bytes *out)
{
    for (int i = 0; i < t->cells.n; i++) {
        if ((i + 1) % t->columns == 0) {
            bytes_printf(out, "\n%*s", LIST_INDENT, "");
            text_print_wrapped(t->cells.v[i], LIST_INDENT, columns, out);
        } else {
            bytes_printf(out, "%s%s", i % t->columns && *t->cells.v[i] ? "  " : "", t->cells.v[i]);
        }
    }
}

void table_print(const struct table *t, int screen_width, struct bytes *out)
{
    int indent = 0; /* of the last column */

    ASSERT(t->cells.n % t->columns == 0);
    for (int c = 0; c < t->columns - 1; c++)
        indent += t->widest[c] + 2;
    if (screen_width == INT_MAX)
        print_padded(t, t->padding, out);
    else if (indent + t->widest[t->columns - 1] <= screen_width)
        print_padded(t, PAD_BLANKS, out);
    else if (indent + LAST_COLUMN_MIN <= screen_width)
        print_last_column_wrapped(t, indent, screen_width, out);
    else if (t->padding == PAD_LIST)
        print_last_column_below(t, screen_width, out);
    else
        print_rows_as_blocks(t, screen_width, out);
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
