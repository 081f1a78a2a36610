#include "tools/cli/table.h"
#include "base/check.h"
#include "base/crypto/crypto.h"
#include "base/text/utf8.h"
#include <limits.h>
#include <wchar.h>

enum {
    GAP = 2,            /* the blanks between two columns */
    WRAPPED_MIN = 24,   /* a last column that is wrapped keeps at least this width */
    SHORTENED_MIN = 12, /* text that is shortened keeps at least this width */
    PADDED_MAX = 100,   /* in plain output of PAD_RULED, longer text doesn't widen its column */
    LIST_INDENT = 6,    /* of a last column that is printed on a line of its own */
};

/* ---- text ---- */

/* Removes the first character from `rest`, and returns how many columns of a terminal that character
 * takes. */
static int take_character_width(struct slice *rest)
{
    const int width = wcwidth((wchar_t)utf8_next(rest));

    return width < 0 ? 1 : width;
}

int text_screen_width(struct slice printable)
{
    int width = 0;

    while (printable.len > 0 && width < INT_MAX / 2)
        width += take_character_width(&printable);
    return width;
}

/* Returns how many bytes of `text` go on a line that is `columns` wide. The line breaks at the last blank if
 * there is one. A command between backquotes stays on one line even if it doesn't fit, so that the user can
 * copy it. */
static size_t line_length(struct slice text, int columns)
{
    size_t blank = 0;
    int width = 0;
    bool in_command = false;

    for (struct slice rest = text; rest.len > 0;) {
        const size_t at = text.len - rest.len;

        width += take_character_width(&rest);
        if (width > columns && (blank || !in_command))
            return blank ? blank : at;
        if (text.p[at] == '`')
            in_command = !in_command && memchr(rest.p, '`', rest.len);
        if (text.p[at] == ' ' && !in_command)
            blank = at;
    }
    return text.len;
}

static void print_wrapped(struct slice text, int indent, int columns, struct bytes *out)
{
    for (;;) {
        size_t len = line_length(text, max(columns - indent, 8));

        bytes_add(out, text.p, len);
        len += len < text.len && text.p[len] == ' ';
        text = slice_of(text.p + len, text.len - len);
        if (text.len == 0)
            return;
        bytes_printf(out, "\n%*s", indent, "");
    }
}

void text_print_wrapped(const char *text, int indent, int columns, struct bytes *out)
{
    print_wrapped(SLICE(text), indent, columns, out);
    bytes_printf(out, "\n");
}

/* ---- collecting rows ---- */

struct table_cell {
    size_t start, len; /* in the table's text */
    int width;
    bool is_text;
    bool ends_marked_row;
};

void table_init(struct table *t, struct heap *h, int n_columns, enum padding padding)
{
    ASSERT(n_columns > 0);
    *t = (struct table){.heap = h, .n_columns = n_columns, .padding = padding};
    t->columns = heap_array(h, *t->columns, n_columns);
    bytes_init(&t->text, h);
}

void table_drop(struct table *t)
{
    heap_free(t->heap, t->columns);
    vector_drop(t->heap, &t->cells);
    bytes_drop(&t->text);
}

static struct slice cell_text(const struct table *t, const struct table_cell *cell)
{
    return cell->len > 0 ? slice_of(t->text.p + cell->start, cell->len) : SLICE("");
}

/* Escapes the text before measuring it, so that the widths are right and a newline in a name can't add a
 * row. */
void table_add(struct table *t, struct slice text, enum cell_kind kind)
{
    struct table_column *column = &t->columns[t->cells.n % t->n_columns];
    struct table_cell cell = {.start = t->text.len, .is_text = kind == CELL_TEXT};

    utf8_escape(&t->text, text, "");
    cell.len = t->text.len - cell.start;
    cell.width = text_screen_width(cell_text(t, &cell));
    *vector_add(t->heap, &t->cells) = cell;
    column->narrowest = max(column->narrowest, cell.is_text ? min(cell.width, SHORTENED_MIN) : cell.width);
    column->widest = max(column->widest, cell.width);
    column->has_numbers |= kind == CELL_NUMBER;
}

void table_mark_row(struct table *t, const char *remark)
{
    t->remark = remark;
    t->cells.v[t->cells.n - 1].ends_marked_row = true;
}

/* Returns the index of the first row that isn't the row of headings. */
static int first_row(const struct table *t)
{
    return t->padding == PAD_LIST ? 0 : 1;
}

static const struct table_cell *row_cells(const struct table *t, int row)
{
    return &t->cells.v[row * t->n_columns];
}

int table_rows(const struct table *t)
{
    return t->cells.n / t->n_columns - first_row(t);
}

size_t table_memory(const struct table *t)
{
    return t->text.len + (size_t)t->cells.n * sizeof(*t->cells.v);
}

static void forget_rows(struct table *t)
{
    if (table_rows(t) <= 0)
        return;
    t->text.len = row_cells(t, first_row(t))->start;
    t->cells.n = first_row(t) * t->n_columns;
    t->has_printed = true;
}

/* ---- printing a row ---- */

/* The state of one call of table_print(). */
struct printer {
    struct table *table;
    struct bytes *out;
    int screen_width;
    enum {
        OVERFLOW_STAYS,
        OVERFLOW_WRAPS,
        OVERFLOW_SHORTENS
    } overflow; /* what happens to text that is too wide for its place */
};

/* Prints as much of the text as fits into `width` together with a closing "…". Returns how much of `width` is
 * left empty. */
static int print_shortened(struct printer *p, struct slice text, int width)
{
    size_t len = 0;

    for (struct slice rest = text; rest.len > 0;) {
        const int character_width = take_character_width(&rest);

        if (character_width >= width)
            break;
        len = text.len - rest.len;
        width -= character_width;
    }
    bytes_add(p->out, text.p, len);
    bytes_printf(p->out, "…");
    p->table->has_shortened = true;
    return max(width - 1, 0);
}

/* Prints `blanks` blanks and then the cell. Returns how many blanks are still needed to fill `width`. The
 * caller passes those on to the next cell, so that no line ends with blanks. A cell that is wrapped must
 * reach to the screen's right edge. */
static int print_cell(struct printer *p, int blanks, const struct table_cell *cell, int width)
{
    const struct slice text = cell_text(p->table, cell);
    const bool overflows = cell->is_text && cell->width > width;

    if (text.len == 0)
        return blanks + width;
    bytes_printf(p->out, "%*s", blanks, "");
    if (overflows && p->overflow == OVERFLOW_SHORTENS)
        return print_shortened(p, text, width);
    if (overflows && p->overflow == OVERFLOW_WRAPS)
        print_wrapped(text, p->screen_width - width, p->screen_width, p->out);
    else
        bytes_add(p->out, text.p, text.len);
    return max(width - cell->width, 0);
}

static void print_side_by_side(struct printer *p, const struct table_cell *cells)
{
    const struct table *t = p->table;
    int blanks = 0;

    for (int c = 0; c < t->n_columns; c++) {
        const struct table_column *column = &t->columns[c];
        const int indent = column->has_numbers ? max(column->width - cells[c].width, 0) : 0;

        blanks = print_cell(p, blanks + indent, &cells[c], column->width - indent) + GAP;
    }
    if (cells[t->n_columns - 1].ends_marked_row)
        bytes_printf(p->out, "%*s%s", blanks, "", t->remark);
    bytes_printf(p->out, "\n");
}

/* Prints one row of the table as a block, with a line for each heading and its value. */
static void print_as_block(struct printer *p, const struct table_cell *cells, int heading_width)
{
    const struct table *t = p->table;

    if (cells[t->n_columns - 1].ends_marked_row)
        bytes_printf(p->out, "%s\n", t->remark);
    for (int c = 0; c < t->n_columns; c++) {
        const int blanks = print_cell(p, 0, &t->cells.v[c], heading_width) + GAP;

        print_cell(p, blanks, &cells[c], p->screen_width - heading_width - GAP);
        bytes_printf(p->out, "\n");
    }
}

/* ---- printing all rows ---- */

static void print_lines(struct printer *p, int from_row)
{
    for (int row = from_row; row * p->table->n_columns < p->table->cells.n; row++)
        print_side_by_side(p, row_cells(p->table, row));
}

/* Prints one line for each heading and value, and an empty line between the rows. */
static void print_blocks(struct printer *p, int heading_width_max)
{
    const struct table *t = p->table;
    int heading_width = 0;

    for (int c = 0; c < t->n_columns; c++)
        heading_width = max(heading_width, min(t->cells.v[c].width, heading_width_max));
    for (int row = 1; row <= table_rows(t); row++) {
        bytes_printf(p->out, "%s", row > 1 || t->has_printed ? "\n" : "");
        print_as_block(p, row_cells(t, row), heading_width);
    }
}

/* Prints each row on two lines, with the last column indented on the second line. */
static void print_last_column_below(struct printer *p)
{
    const struct table *t = p->table;

    for (int i = 0; i < t->cells.n; i++) {
        const int c = i % t->n_columns;

        if (c < t->n_columns - 1) {
            print_cell(p, c > 0 ? GAP : 0, &t->cells.v[i], t->cells.v[i].width);
        } else {
            bytes_printf(p->out, "\n");
            print_cell(p, LIST_INDENT, &t->cells.v[i], p->screen_width - LIST_INDENT);
            bytes_printf(p->out, "\n");
        }
    }
}

/* Prints the table in PAD_WIDTHS, PAD_TABS or PAD_EVEN. Like Kafka's tools, these formats pad the last column
 * too, so their lines may end with blanks. */
static void print_as_kafka(const struct table *t, struct bytes *out)
{
    int even = t->columns[0].least;

    for (int c = 0; c < t->n_columns; c++)
        even = max(even, t->columns[c].widest);
    for (int i = 0; i < t->cells.n; i++) {
        const struct table_column *column = &t->columns[i % t->n_columns];
        const struct slice text = cell_text(t, &t->cells.v[i]);
        const bool is_last = (i + 1) % t->n_columns == 0;
        const bool is_heading = i < t->n_columns;
        int width = max(column->widest, 1);
        const char *after = "\t";

        if (t->padding == PAD_WIDTHS) {
            width = column->least ? max(width, column->least) : 0;
            after = is_last ? "" : " ";
        } else if (t->padding == PAD_EVEN) {
            width = even;
            after = is_last && is_heading ? "" : " ";
        }
        bytes_add(out, text.p, text.len);
        bytes_printf(out, "%*s%s%s", max(width - t->cells.v[i].width, 0), "", after, is_last ? "\n" : "");
    }
}

/* Gives each column its full width, and wraps the last column in the space that is left. If too little is
 * left, the table falls back to a layout with several lines for each row. */
static void print_wrapping(struct printer *p)
{
    struct table *t = p->table;
    struct table_column *last = &t->columns[t->n_columns - 1];

    last->width = p->screen_width;
    for (struct table_column *column = t->columns; column < last; column++) {
        column->width = column->widest;
        last->width -= column->width + GAP;
    }
    p->overflow = OVERFLOW_WRAPS;
    if (last->width >= min(last->widest, WRAPPED_MIN))
        print_lines(p, 0);
    else if (t->padding == PAD_LIST)
        print_last_column_below(p);
    else
        print_blocks(p, INT_MAX);
}

static int limited_width(const struct table_column *column, int limit)
{
    return max(column->narrowest, min(column->widest, limit));
}

/* Returns true if the table fits the screen when its columns are shortened to `limit`, as far as they can
 * be. */
static bool fits_screen(const struct printer *p, int limit)
{
    int64_t width = p->table->remark ? (int)strlen(p->table->remark) : -GAP;

    for (int c = 0; c < p->table->n_columns; c++)
        width += limited_width(&p->table->columns[c], limit) + GAP;
    return width <= p->screen_width;
}

/* Narrows the widest columns until the table fits. Returns true if a width has changed. */
static bool narrow_columns(struct printer *p, int limit)
{
    bool has_changed = false;

    while (limit > 0 && !fits_screen(p, limit))
        limit--;
    for (int c = 0; c < p->table->n_columns; c++) {
        struct table_column *column = &p->table->columns[c];

        has_changed |= column->width != limited_width(column, limit);
        column->width = limited_width(column, limit);
    }
    return has_changed;
}

static void print_ruled_headings(struct printer *p, const char *rule)
{
    const struct table *t = p->table;

    bytes_printf(p->out, "%s", t->has_printed ? "\n" : "");
    print_side_by_side(p, t->cells.v);
    for (int c = 0; c < t->n_columns; c++) {
        bytes_printf(p->out, "%*s", c > 0 ? GAP : 0, "");
        for (int x = 0; x < t->columns[c].width; x++)
            bytes_printf(p->out, "%s", rule);
    }
    bytes_printf(p->out, "\n");
}

/* Prints the waiting rows of an SQL result, in PAD_RULED or PAD_VERTICAL. A table that doesn't fit even with
 * its narrowest columns is printed as blocks. On a terminal, the headings are repeated whenever the widths
 * change; plain output has them only once. */
static void print_batch(struct printer *p)
{
    const bool is_screen = p->screen_width != INT_MAX;
    const bool is_ruled = p->table->padding == PAD_RULED;

    p->overflow = is_screen && is_ruled ? OVERFLOW_SHORTENS : OVERFLOW_STAYS;
    if (!is_ruled || !fits_screen(p, 0)) {
        print_blocks(p, is_screen ? p->screen_width / 3 : PADDED_MAX);
        return;
    }
    const bool have_widths_changed = narrow_columns(p, is_screen ? p->screen_width : PADDED_MAX);
    if (have_widths_changed && (is_screen || !p->table->has_printed))
        print_ruled_headings(p, is_screen ? "─" : "-");
    print_lines(p, 1);
}

void table_print(struct table *t, int screen_width, struct bytes *out)
{
    struct printer p = {.table = t, .out = out, .screen_width = screen_width};

    ASSERT(t->cells.n % t->n_columns == 0);
    if (t->padding == PAD_RULED || t->padding == PAD_VERTICAL)
        print_batch(&p);
    else if (t->padding == PAD_BLANKS || t->padding == PAD_LIST || screen_width != INT_MAX)
        print_wrapping(&p);
    else
        print_as_kafka(t, out);
    forget_rows(t);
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
    bytes_printf(j->out, ",%.*s\"", STR(text));
    bytes_drop(&text);
}
