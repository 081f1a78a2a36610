#include "tools/cli/rows.h"
#include "base/check.h"
#include "tools/cli/message.h"
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>

/* A field of an open row. Text output keeps the field until the row ends, so that templates can print it. */
struct rows_field {
    const char *key;
    size_t at; /* in `values`; the text ends where the next field begins */
    bool null;
};

/* A list or a row that has been begun, but not ended yet. */
struct rows_level {
    bool list;
    int first_field;             /* the index in rows.fields at which this level's fields begin */
    const struct layout *layout; /* NULL except for a list that prints text */
    int n_rows;
    struct table table; /* has no columns if the list isn't printed as a table */
};

void rows_init(struct rows *r, struct bytes *out, enum rows_format format, int width)
{
    *r = (struct rows){.out = out, .format = format, .width = width, .json = {.out = out}};
    bytes_init(&r->values, out->heap);
    bytes_init(&r->scratch, out->heap);
}

void rows_drop(struct rows *r)
{
    each (level, r->levels)
        if (level->table.n_columns)
            table_drop(&level->table);
    vector_drop(r->out->heap, &r->levels);
    vector_drop(r->out->heap, &r->fields);
    bytes_drop(&r->values);
    bytes_drop(&r->scratch);
}

/* ---- Templates ---- */

/* Returns the text of the newest field with this key, or a null slice if that field is null. The field must
 * exist, because templates and keys are both written in our code. */
static struct slice field_find(const struct rows *r, struct slice key)
{
    size_t end = r->values.len;
    int i = r->fields.n - 1;

    while (i >= 0 && !slice_eq(SLICE(r->fields.v[i].key), key))
        end = r->fields.v[i--].at;
    ASSERT(i >= 0);
    const struct rows_field *f = &r->fields.v[i];
    if (f->null)
        return SLICE_NULL;
    return end > f->at ? slice_of(r->values.p + f->at, end - f->at) : SLICE("");
}

/* Prints one placeholder of a template: {key}, {key:width} or {key|text for null}. `p` points after the
 * opening brace. Returns the rest of the template. */
static const char *placeholder_expand(const struct rows *r, const char *p, struct bytes *out)
{
    const char *option = p + strcspn(p, ":|}");
    const char *end = strchr(option, '}');
    struct slice text = field_find(r, slice_of(p, (size_t)(option - p)));

    ASSERT(end);
    if (!text.p && *option == '|')
        text = slice_of(option + 1, (size_t)(end - option - 1));
    if (text.len)
        message_add_name(out, text);
    const long width = *option == ':' ? strtol(option + 1, NULL, 10) : 0;
    for (long filled = (long)text.len; filled < width; filled++)
        bytes_add(out, " ", 1);
    return end + 1;
}

static void template_expand(const struct rows *r, const char *p, struct bytes *out)
{
    while (*p) {
        size_t literal = strcspn(p, "{");

        if (literal) {
            bytes_add(out, p, literal);
            p += literal;
        } else if (p[1] == '{') {
            bytes_add(out, "{", 1);
            p += 2;
        } else {
            p = placeholder_expand(r, p + 1, out);
        }
    }
}

/* ---- Tables ---- */

/* Initialises the table with the layout's visible columns, and adds the row of headings. */
static void table_begin(struct rows *r, const struct layout *layout, struct table *table)
{
    int n = 0;

    for (const struct column *c = layout->columns; c->cell; c++)
        n += !c->hidden;
    table_init(table, r->out->heap, n, layout->padding);
    if (layout->padding == PAD_LIST)
        return;
    for (const struct column *c = layout->columns; c->cell; c++)
        if (!c->hidden) {
            table->columns[table->cells.n].least = c->width;
            table_cell(table, c->heading);
        }
}

static void table_add_row(struct rows *r, const struct layout *layout, struct table *table)
{
    for (const struct column *c = layout->columns; c->cell; c++) {
        if (c->hidden)
            continue;
        r->scratch.len = 0;
        template_expand(r, c->cell, &r->scratch);
        table_add(table, bytes_slice(&r->scratch), CELL_TEXT);
    }
}

static void table_write(struct rows *r, struct table *table)
{
    table_print(table, r->format == ROWS_TERMINAL ? r->width : INT_MAX, r->out);
}

/* ---- Lists and rows ---- */

static struct rows_level *innermost_level(struct rows *r)
{
    return r->levels.n ? &r->levels.v[r->levels.n - 1] : NULL;
}

/* Finishes a value: a row, a list, or a field without a key. In JSON, a value at the top ends its line. In
 * text, the enclosing list prints the value by its layout. Then the value's fields, which begin at
 * `first_field`, are dropped. */
static void value_end(struct rows *r, int first_field)
{
    struct rows_level *list = innermost_level(r);

    if (!list && r->format == ROWS_JSON) {
        bytes_add(r->out, "\n", 1);
        r->json.comma = false;
    }
    if (list && list->layout) {
        list->n_rows++;
        if (list->table.n_columns)
            table_add_row(r, list->layout, &list->table);
        else if (list->layout->line)
            template_expand(r, list->layout->line, r->out);
    }
    if (first_field < r->fields.n) {
        r->values.len = r->fields.v[first_field].at;
        r->fields.n = first_field;
    }
}

static struct rows_level *level_begin(struct rows *r, const char *key, bool list)
{
    struct rows_level *level = vector_add(r->out->heap, &r->levels);

    *level = (struct rows_level){.list = list, .first_field = r->fields.n};
    if (r->format == ROWS_JSON)
        json_open(&r->json, key, list ? '[' : '{');
    return level;
}

static void level_end(struct rows *r, bool list)
{
    ASSERT(r->levels.n > 0 && innermost_level(r)->list == list);
    if (r->format == ROWS_JSON)
        json_close(&r->json, list ? ']' : '}');
    r->levels.n--;
    value_end(r, r->levels.v[r->levels.n].first_field);
}

void rows_begin(struct rows *r, const char *key, const struct layout *layout)
{
    struct rows_level *list = level_begin(r, key, true);

    if (!layout || r->format == ROWS_JSON)
        return;
    list->layout = layout;
    if (layout->columns && (!layout->line || r->format == ROWS_TERMINAL))
        table_begin(r, layout, &list->table);
}

void rows_end(struct rows *r)
{
    struct rows_level *list = innermost_level(r);

    ASSERT(list);
    if (list->layout && list->layout->empty && list->n_rows == 0)
        template_expand(r, list->layout->empty, r->out);
    else if (list->table.n_columns)
        table_write(r, &list->table);
    if (list->table.n_columns)
        table_drop(&list->table);
    level_end(r, true);
}

void row_begin(struct rows *r, const char *key)
{
    level_begin(r, key, false);
}

void row_end(struct rows *r)
{
    level_end(r, false);
}

/* ---- Fields ---- */

/* Returns the buffer to which the caller appends the text of the field. */
static struct bytes *field_begin(struct rows *r, const char *key, bool null)
{
    *vector_add(r->out->heap, &r->fields) = (struct rows_field){key ? key : "", r->values.len, null};
    return &r->values;
}

/* A field without a key stands directly in a list, and counts as a whole row. */
static void field_end(struct rows *r, const char *key)
{
    if (!key)
        value_end(r, r->format == ROWS_JSON ? 0 : r->fields.n - 1);
}

static void field_add(struct rows *r, const char *key, struct slice text)
{
    struct bytes *value = field_begin(r, key, !text.p);

    if (text.len)
        bytes_add(value, text.p, text.len);
}

void row_text(struct rows *r, const char *key, struct slice text)
{
    if (r->format == ROWS_JSON)
        json_text(&r->json, key, text);
    else
        field_add(r, key, text);
    field_end(r, key);
}

void row_str(struct rows *r, const char *key, const char *text)
{
    row_text(r, key, text ? SLICE(text) : SLICE_NULL);
}

void row_binary(struct rows *r, const char *key, struct slice bytes)
{
    ASSERT(key);
    if (r->format == ROWS_JSON)
        json_bytes(&r->json, key, bytes);
    else
        field_add(r, key, bytes);
}

void row_json(struct rows *r, const char *key, struct slice json)
{
    if (r->format == ROWS_JSON)
        json_raw(&r->json, key, json);
    else
        field_add(r, key, json);
    field_end(r, key);
}

void row_int(struct rows *r, const char *key, int64_t number)
{
    char text[24];

    row_json(r, key, slice_of(text, (size_t)snprintf(text, sizeof(text), "%" PRId64, number)));
}

void row_optional(struct rows *r, const char *key, bool present, int64_t number)
{
    if (present)
        row_int(r, key, number);
    else
        row_str(r, key, NULL);
}

void row_number(struct rows *r, const char *key, double number, int digits)
{
    r->scratch.len = 0;
    bytes_printf(&r->scratch, "%.*f", digits, number);
    row_json(r, key, bytes_slice(&r->scratch));
}

void row_bool(struct rows *r, const char *key, bool yes)
{
    row_json(r, key, SLICE(yes ? "true" : "false"));
}

void row_ids(struct rows *r, const char *key, const int32_t *v, int n)
{
    if (n < 0) {
        row_str(r, key, NULL);
        return;
    }
    r->scratch.len = 0;
    bytes_add(&r->scratch, "[", 1);
    for (int i = 0; i < n; i++)
        bytes_printf(&r->scratch, "%s%d", i ? "," : "", v[i]);
    bytes_add(&r->scratch, "]", 1);
    if (r->format == ROWS_JSON)
        row_json(r, key, bytes_slice(&r->scratch));
    else
        row_text(r, key, slice_of(r->scratch.p + 1, r->scratch.len - 2));
}

void row_label(struct rows *r, const char *key, const char *fmt, ...)
{
    va_list args;

    if (r->format == ROWS_JSON)
        return;
    va_start(args, fmt);
    bytes_vprintf(field_begin(r, key, false), fmt, args);
    va_end(args);
}

/* ---- Text ---- */

void row_print(struct rows *r, const char *template)
{
    if (r->format != ROWS_JSON)
        template_expand(r, template, r->out);
}

void row_print_table(struct rows *r, const struct layout *layout)
{
    struct table table;

    if (r->format == ROWS_JSON)
        return;
    table_begin(r, layout, &table);
    table_add_row(r, layout, &table);
    table_write(r, &table);
    table_drop(&table);
}

struct bytes *rows_text_buffer(struct rows *r)
{
    r->scratch.len = 0;
    return r->format == ROWS_JSON ? &r->scratch : r->out;
}

void rows_printf(struct rows *r, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    message_vprintf(rows_text_buffer(r), fmt, args);
    va_end(args);
}
