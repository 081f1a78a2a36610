#include "tools/console/sql_table.h"
#include "base/containers/vector.h"
#include "base/text/utf8.h"
#include "tools/metadata/point.h"
#include <limits.h>
#include <sys/param.h>
#include <wchar.h>

enum {
    BATCH_ROWS = 1000,
    BATCH_BYTES = 1 << 20,
    GAP = 2,
    SHORTENED_MIN = 12, /* text keeps at least this width */
    PADDED_MAX = 100,   /* in a file, a longer value doesn't widen its column */
};
#define DELETED "(deleted)"

struct cell {
    size_t start, len; /* in `text` */
    int width;
    bool may_shorten;
};

struct table_column {
    int least, most; /* the widths that its cells so far need, and could use */
    int width;
    bool has_numbers, has_text;
};

struct sql_table {
    struct bytes *out;
    struct sql_result result;
    int screen_width;
    bool vertical;
    struct table_column *columns;
    VECTOR(struct cell) cells; /* the headings, then the batch, row by row */
    struct bytes text, unescaped;
    bool is_deleted[BATCH_ROWS];
    int rows; /* in the batch */
    bool has_deleted, has_printed, has_shortened;
};

static int take_character_width(struct slice *rest)
{
    int width = wcwidth((wchar_t)utf8_next(rest));

    return width < 0 ? 1 : width;
}

int text_screen_width(struct slice printable)
{
    int width = 0;

    while (printable.len > 0 && width < INT_MAX / 2)
        width += take_character_width(&printable);
    return width;
}

void sql_print_cell(struct bytes *out, const struct sql_value *value, const struct sql_type *type)
{
    if (value->kind >= SQL_ARRAY)
        sql_value_print_json(&(struct json){.out = out}, NULL, value, type);
    else if (value->kind != SQL_NULL)
        sql_value_print(out, value, type);
}

/* ---- collecting a batch ---- */

static struct slice cell_text(const struct sql_table *t, const struct cell *cell)
{
    return cell->len > 0 ? slice_of(t->text.p + cell->start, cell->len) : SLICE("");
}

static void add_cell(struct sql_table *t, struct table_column *column, struct slice text, bool may_shorten)
{
    struct cell *cell = vector_add(t->out->heap, &t->cells);

    cell->start = t->text.len;
    utf8_escape(&t->text, text, "");
    cell->len = t->text.len - cell->start;
    cell->width = text_screen_width(cell_text(t, cell));
    cell->may_shorten = may_shorten && t->screen_width > 0 && !t->vertical;
    column->least = MAX(column->least, may_shorten ? MIN(cell->width, SHORTENED_MIN) : cell->width);
    column->most = MAX(column->most, cell->width);
}

static void add_value(struct sql_table *t, struct table_column *column, const struct sql_value *value,
                      const struct sql_result_column *about)
{
    bool is_number = sql_kind_is_number(value->kind);
    bool is_time = value->kind == SQL_DATE || value->kind == SQL_TIME || value->kind == SQL_TIMESTAMP;
    char date[META_TIME_LEN + 1];

    if (value->kind == SQL_NULL) {
        add_cell(t, column, SLICE("NULL"), false);
    } else if (about->is_time && value->kind == SQL_BIGINT &&
               strlen(meta_format_time(value->integer, date)) == META_TIME_LEN) {
        add_cell(t, column, SLICE(date), false);
    } else {
        t->unescaped.len = 0;
        sql_print_cell(&t->unescaped, value, about->type);
        add_cell(t, column, bytes_slice(&t->unescaped), !is_number && !is_time);
        column->has_numbers |= is_number;
        column->has_text |= !is_number;
    }
}

static void begin_batch(struct sql_table *t)
{
    t->rows = t->cells.n = 0;
    t->text.len = 0;
    for (int i = 0; i < t->result.n_columns; i++)
        add_cell(t, &t->columns[i], SLICE(t->result.columns[i].name), true);
}

struct sql_table *sql_table_new(struct bytes *out, const struct sql_result *result, int screen_width,
                                bool vertical)
{
    struct sql_table *t = heap_alloc(out->heap, sizeof(*t));

    *t =
        (struct sql_table){.out = out, .result = *result, .screen_width = screen_width, .vertical = vertical};
    t->columns = heap_alloc(out->heap, (size_t)result->n_columns * sizeof(*t->columns));
    bytes_init(&t->text, out->heap);
    bytes_init(&t->unescaped, out->heap);
    begin_batch(t);
    return t;
}

void sql_table_add(struct sql_table *t, const struct sql_row *row)
{
    for (int i = 0; i < t->result.n_columns; i++)
        add_value(t, &t->columns[i], &row->values[i], &t->result.columns[i]);
    t->is_deleted[t->rows++] = row->is_deleted;
    t->has_deleted |= row->is_deleted;
    if (t->rows == BATCH_ROWS || t->text.len + (size_t)t->cells.n * sizeof(struct cell) >= BATCH_BYTES)
        sql_table_flush(t);
}

/* ---- widths ---- */

static int limited_width(const struct table_column *column, int limit)
{
    return MAX(column->least, MIN(column->most, limit));
}

static bool fits_screen(const struct sql_table *t, int limit)
{
    int width = t->has_deleted ? (int)strlen(DELETED) : -GAP;

    for (int i = 0; i < t->result.n_columns; i++)
        width += limited_width(&t->columns[i], limit) + GAP;
    return t->screen_width == 0 || width <= t->screen_width;
}

/* Narrows the widest columns until the table fits. Returns true if a width has changed. */
static bool choose_widths(struct sql_table *t)
{
    int limit = t->screen_width > 0 ? t->screen_width : PADDED_MAX;
    bool has_changed = false;

    while (limit > 0 && !fits_screen(t, limit))
        limit--;
    for (int i = 0; i < t->result.n_columns; i++) {
        int width = limited_width(&t->columns[i], limit);

        has_changed |= width != t->columns[i].width;
        t->columns[i].width = width;
    }
    return has_changed;
}

/* ---- printing ---- */

/* Prints the cell after that many blanks, and returns how much of `width` it has left empty. */
static int print_cell(struct sql_table *t, int blanks, const struct cell *cell, int width)
{
    struct slice text = cell_text(t, cell), rest = text;
    bool is_too_long = cell->may_shorten && cell->width > width;

    bytes_printf(t->out, "%*s", blanks, "");
    if (!is_too_long) {
        bytes_add(t->out, text.p, text.len);
        return MAX(width - cell->width, 0);
    }
    text.len = 0;
    for (int next; rest.len > 0 && (next = take_character_width(&rest)) < width; width -= next)
        text.len = (size_t)(rest.p - text.p);
    bytes_add(t->out, text.p, text.len);
    bytes_printf(t->out, "…");
    t->has_shortened = true;
    return MAX(width - 1, 0);
}

static void print_line(struct sql_table *t, const struct cell *cells, bool is_deleted)
{
    int blanks = 0; /* printed only if something follows them */

    for (int i = 0; i < t->result.n_columns; i++) {
        const struct table_column *column = &t->columns[i];
        int indent = column->has_numbers && !column->has_text ? MAX(column->width - cells[i].width, 0) : 0;

        if (cells[i].len == 0)
            blanks += column->width + GAP;
        else
            blanks = print_cell(t, blanks + indent, &cells[i], column->width - indent) + GAP;
    }
    if (is_deleted)
        bytes_printf(t->out, "%*s" DELETED, blanks, "");
    bytes_printf(t->out, "\n");
}

static void print_headings(struct sql_table *t)
{
    if (t->has_printed)
        bytes_printf(t->out, "\n");
    print_line(t, t->cells.v, false);
    for (int i = 0; i < t->result.n_columns; i++) {
        bytes_printf(t->out, "%*s", i > 0 ? GAP : 0, "");
        for (int x = 0; x < t->columns[i].width; x++)
            bytes_printf(t->out, "%s", t->screen_width > 0 ? "─" : "-");
    }
    bytes_printf(t->out, "\n");
}

static void print_vertically(struct sql_table *t, const struct cell *cells, bool is_deleted)
{
    const struct cell *names = t->cells.v;
    int name_width = 0;

    for (int i = 0; i < t->result.n_columns; i++)
        name_width = MAX(name_width, names[i].width);
    name_width = MIN(name_width, t->screen_width > 0 ? t->screen_width / 3 : PADDED_MAX);
    bytes_printf(t->out, "%s%s", t->has_printed ? "\n" : "", is_deleted ? DELETED "\n" : "");
    for (int i = 0; i < t->result.n_columns; i++) {
        int blanks = print_cell(t, 0, &names[i], name_width) + GAP;

        if (cells[i].len > 0)
            print_cell(t, blanks, &cells[i], t->screen_width - name_width - GAP);
        bytes_printf(t->out, "\n");
    }
}

static void print_batch(struct sql_table *t)
{
    bool side_by_side = !t->vertical && fits_screen(t, 0);

    if (side_by_side && choose_widths(t) && (t->screen_width > 0 || !t->has_printed))
        print_headings(t);
    for (int row = 0; row < t->rows; row++) {
        const struct cell *cells = &t->cells.v[(row + 1) * t->result.n_columns];

        if (side_by_side)
            print_line(t, cells, t->is_deleted[row]);
        else
            print_vertically(t, cells, t->is_deleted[row]);
        t->has_printed = true;
    }
    begin_batch(t);
}

void sql_table_flush(struct sql_table *t)
{
    if (t->rows > 0)
        print_batch(t);
}

bool sql_table_end(struct sql_table *t)
{
    struct heap *heap = t->out->heap;

    print_batch(t);
    bool has_shortened = t->has_shortened;
    vector_drop(heap, &t->cells);
    bytes_drop(&t->text);
    bytes_drop(&t->unescaped);
    heap_free(heap, t->columns);
    heap_free(heap, t);
    return has_shortened;
}
