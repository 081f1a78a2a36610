#include "tools/console/sql_format.h"
#include "base/text/utf8.h"
#include "tools/cli/moment.h"
#include "tools/cli/table.h"
#include <limits.h>

#define DELETED_COLUMN "_deleted"

/* A table collects this many rows or bytes, and then chooses the widths of its columns and prints the
 * rows. */
enum { BATCH_ROWS = 1000, BATCH_BYTES = 1 << 20 };
/* How many bytes of a long line an error shows, and how many of them may come before its place. */
enum { EXCERPT_MAX = 74, EXCERPT_BEFORE = 54 };

const char *const sql_format_names[] = {"table", "vertical", "json", "csv"};

struct sql_formatter {
    struct bytes *out;
    struct sql_result result;
    enum sql_format format;
    int screen_width;
    bool has_headings;
    struct table table; /* it has no columns for JSON and CSV */
    struct arena arena;
    const char **json_names;
    struct bytes line, field;
};

void sql_print_cell(struct bytes *out, const struct sql_value *value, const struct sql_type *type)
{
    if (value->kind >= SQL_ARRAY)
        sql_value_print_json(&(struct json){.out = out}, NULL, value, type);
    else if (value->kind != SQL_NULL)
        sql_value_print(out, value, type);
}

/* ---- tables ---- */

static void begin_table(struct sql_formatter *f)
{
    table_init(&f->table, f->out->heap, f->result.n_columns,
               f->format == SQL_FORMAT_VERTICAL ? PAD_VERTICAL : PAD_RULED);
    for (int i = 0; i < f->result.n_columns; i++)
        table_cell(&f->table, f->result.columns[i].name);
}

static void print_table(struct sql_formatter *f)
{
    table_print(&f->table, f->screen_width > 0 ? f->screen_width : INT_MAX, f->out);
}

/* Adds a value to the table. Numbers and times are marked as such, so that the table doesn't shorten them. */
static void add_table_cell(struct sql_formatter *f, const struct sql_value *value,
                           const struct sql_result_column *column)
{
    const bool is_time = value->kind == SQL_DATE || value->kind == SQL_TIME || value->kind == SQL_TIMESTAMP;
    char date[MOMENT_TEXT_LEN + 1];

    if (value->kind == SQL_NULL) {
        table_add(&f->table, SLICE("NULL"), CELL_WHOLE);
    } else if (column->is_time && value->kind == SQL_BIGINT &&
               strlen(moment_format(value->integer, date)) == MOMENT_TEXT_LEN) {
        table_add(&f->table, SLICE(date), CELL_WHOLE);
    } else {
        f->field.len = 0;
        sql_print_cell(&f->field, value, column->type);
        if (sql_kind_is_number(value->kind))
            table_add(&f->table, bytes_slice(&f->field), CELL_NUMBER);
        else
            table_add(&f->table, bytes_slice(&f->field), is_time ? CELL_WHOLE : CELL_TEXT);
    }
}

static void add_table_row(struct sql_formatter *f, const struct sql_row *row)
{
    for (int i = 0; i < f->result.n_columns; i++)
        add_table_cell(f, &row->values[i], &f->result.columns[i]);
    if (row->is_deleted)
        table_mark_row(&f->table, "(deleted)");
    if (table_rows(&f->table) == BATCH_ROWS || table_memory(&f->table) >= BATCH_BYTES)
        print_table(f);
}

/* ---- results ---- */

static bool is_name_taken(const struct sql_formatter *f, int column)
{
    for (int i = 0; i < column; i++)
        if (strcmp(f->json_names[i], f->json_names[column]) == 0)
            return true;
    return f->result.is_continuous && strcmp(f->json_names[column], DELETED_COLUMN) == 0;
}

/* Gives each column a unique name, because most readers of JSON would silently drop one of two fields with
 * the same name. */
static void choose_json_names(struct sql_formatter *f)
{
    f->json_names = arena_array(&f->arena, *f->json_names, f->result.n_columns);
    for (int i = 0; i < f->result.n_columns; i++) {
        f->json_names[i] = f->result.columns[i].name;
        while (is_name_taken(f, i))
            f->json_names[i] = arena_printf(&f->arena, "%s:%d", f->json_names[i], i + 1);
    }
}

struct sql_formatter *sql_formatter_new(struct bytes *out, const struct sql_result *result,
                                        enum sql_format format, int screen_width)
{
    struct sql_formatter *f = heap_alloc(out->heap, sizeof(*f));

    *f =
        (struct sql_formatter){.out = out, .result = *result, .format = format, .screen_width = screen_width};
    arena_init(&f->arena, out->heap, SIZE_MAX);
    bytes_init(&f->line, out->heap);
    bytes_init(&f->field, out->heap);
    if (format == SQL_FORMAT_JSON)
        choose_json_names(f);
    else if (format != SQL_FORMAT_CSV)
        begin_table(f);
    return f;
}

static void end_line(struct sql_formatter *f)
{
    if (f->format == SQL_FORMAT_CSV && f->screen_width == 0)
        bytes_add(f->out, f->line.p, f->line.len);
    else
        utf8_escape(f->out, bytes_slice(&f->line), "");
    bytes_add(f->out, "\n", 1);
    f->line.len = 0;
}

static void print_json_row(struct sql_formatter *f, const struct sql_row *row)
{
    struct json j = {.out = &f->line};

    json_open(&j, NULL, '{');
    for (int i = 0; i < f->result.n_columns; i++)
        sql_value_print_json(&j, f->json_names[i], &row->values[i], f->result.columns[i].type);
    if (row->is_deleted)
        json_bool(&j, DELETED_COLUMN, true);
    json_close(&j, '}');
    end_line(f);
}

/* Appends a field to the line, with quotes if it needs them. An empty string has quotes, so that it differs
 * from NULL, which has none. */
static void add_csv_field(struct sql_formatter *f, int column, struct sql_value value,
                          const struct sql_type *type)
{
    f->field.len = 0;
    sql_print_cell(&f->field, &value, type);
    bool has_quotes = f->field.len == 0 && value.kind != SQL_NULL;
    for (size_t i = 0; i < f->field.len && !has_quotes; i++)
        has_quotes = memchr(",\"\r\n", f->field.p[i], 4);
    if (column > 0)
        bytes_add(&f->line, ",", 1);
    if (!has_quotes) {
        bytes_add(&f->line, f->field.p, f->field.len);
        return;
    }
    bytes_add(&f->line, "\"", 1);
    for (size_t i = 0; i < f->field.len; i++) {
        bytes_add(&f->line, f->field.p + i, 1);
        if (f->field.p[i] == '"')
            bytes_add(&f->line, "\"", 1);
    }
    bytes_add(&f->line, "\"", 1);
}

static void print_csv_headings(struct sql_formatter *f)
{
    for (int i = 0; i < f->result.n_columns; i++)
        add_csv_field(f, i, SQL_BYTES_VALUE(SQL_STRING, SLICE(f->result.columns[i].name)),
                      sql_type_of(SQL_STRING));
    if (f->result.is_table)
        bytes_printf(&f->line, "," DELETED_COLUMN);
    end_line(f);
    f->has_headings = true;
}

static void print_csv_row(struct sql_formatter *f, const struct sql_row *row)
{
    if (!f->has_headings)
        print_csv_headings(f);
    for (int i = 0; i < f->result.n_columns; i++)
        add_csv_field(f, i, row->values[i], f->result.columns[i].type);
    if (f->result.is_table)
        bytes_printf(&f->line, ",%s", row->is_deleted ? "true" : "false");
    end_line(f);
}

void sql_formatter_add(struct sql_formatter *f, const struct sql_row *row)
{
    if (f->table.columns)
        add_table_row(f, row);
    else if (f->format == SQL_FORMAT_JSON)
        print_json_row(f, row);
    else
        print_csv_row(f, row);
}

void sql_formatter_flush(struct sql_formatter *f)
{
    if (f->table.columns && table_rows(&f->table) > 0)
        print_table(f);
}

bool sql_formatter_end(struct sql_formatter *f)
{
    if (f->table.columns) {
        print_table(f);
        table_drop(&f->table);
    }

    const bool has_shortened = f->table.has_shortened;

    if (f->format == SQL_FORMAT_CSV && !f->has_headings)
        print_csv_headings(f);
    arena_drop(&f->arena);
    bytes_drop(&f->line);
    bytes_drop(&f->field);
    heap_free(f->out->heap, f);
    return has_shortened;
}

/* ---- errors ---- */

/* Returns the first position from `at` on that isn't in the middle of a UTF-8 character. */
static size_t character_start(struct slice text, size_t at)
{
    while (at < text.len && (text.p[at] & 0xc0) == 0x80)
        at++;
    return min(at, text.len);
}

/* Prints the bytes of `line` from `from` to before `to`, with a blank for each tab. Returns their width on
 * the screen. */
static int print_part(struct bytes *out, struct slice line, size_t from, size_t to)
{
    size_t start = out->len;

    if (from < to)
        utf8_escape(out, slice_of(line.p + from, to - from), "\t\r");
    for (size_t i = start; i < out->len; i++)
        if (out->p[i] < ' ')
            out->p[i] = ' ';
    return text_screen_width(slice_of(out->p + start, out->len - start));
}

/* Prints the line, and below it carets under the `len` bytes from `at` on. Of a long line, only the part
 * around that place is printed. */
static void print_excerpt(struct bytes *out, struct slice line, size_t at, size_t len)
{
    size_t first =
        line.len > EXCERPT_MAX && at > EXCERPT_BEFORE ? character_start(line, at - EXCERPT_BEFORE) : 0;
    const size_t last = character_start(line, first + EXCERPT_MAX);
    const size_t end = min(at + len, last);

    bytes_printf(out, " %s", first > 0 ? "…" : " ");
    int indent = print_part(out, line, first, at);
    int carets = print_part(out, line, at, end);
    print_part(out, line, end, last);
    bytes_printf(out, "%s\n  %*s^", last < line.len ? "…" : "", indent, "");
    for (int i = 1; i < carets; i++)
        bytes_add(out, "^", 1);
    bytes_add(out, "\n", 1);
}

void sql_format_error(struct bytes *out, const struct sql_error *e, struct slice text, const char *path)
{
    /* `at` is beyond text.len if the error's place is in another text. */
    size_t at = (uintptr_t)e->place.p - (uintptr_t)text.p;
    size_t start = 0; /* of the line with the error */
    bool has_place = e->place.p && at <= text.len;
    int line = 1;

    /* If something is missing at the end, the last line of text says more than an empty one. */
    while (has_place && e->place.len == 0 && at > 0 && text.p[at - 1] == '\n')
        at--;
    for (size_t i = 0; has_place && i < at; i++)
        if (text.p[i] == '\n') {
            line++;
            start = i + 1;
        }
    if (has_place && path) {
        utf8_escape(out, SLICE(path), "");
        bytes_printf(out, ":%d: ", line);
    } else if (line > 1) {
        bytes_printf(out, "line %d: ", line);
    }
    utf8_escape(out, SLICE(e->message), "");
    bytes_add(out, "\n", 1);
    if (!has_place)
        return;
    const uint8_t *newline = memchr(text.p + at, '\n', text.len - at);
    size_t end = newline ? (size_t)(newline - text.p) : text.len;
    print_excerpt(out, slice_of(text.p + start, end - start), at - start, e->place.len);
}
