#include "tools/sql/tables/decoder.h"
#include "base/json.h"
#include "base/text.h"
#include "base/utf8.h"
#include "tools/sql/syntax/functions.h"
#include "tools/sql/tables/json_fields.h"

#define NULL_VALUE ((struct sql_value){.type = SQL_NULL})

struct sql_decoder {
    const struct sql_schema *schema;
    struct sql_bad_values *bad, uncounted;
    int n_fields; /* how many fields a delimited value must have */

    struct sql_record record;
    int64_t loads;
    bool is_split, is_mistyped;
    struct sql_fields fields; /* delimited fields have no names, and their text has no quotes */
    struct arena arena;
    struct bytes headers;

    struct decoded_column {
        struct slice field; /* its name in JSON; a NUL follows it */
        int position;       /* in a delimited value */
        int64_t load;       /* `value` is that of the current record if this equals `loads` */
        struct sql_value value;
    } columns[];
};

struct sql_decoder *sql_decoder_new(struct heap *heap, const struct sql_schema *schema,
                                    struct sql_bad_values *bad)
{
    struct sql_decoder *d = heap_alloc(heap, sizeof(*d) + (size_t)schema->n * sizeof(d->columns[0]));

    d->schema = schema;
    d->bad = bad ? bad : &d->uncounted;
    arena_init(&d->arena, heap, SIZE_MAX);
    bytes_init(&d->headers, heap);
    for (int i = SQL_BUILT_IN_COLUMNS; i < schema->n; i++) {
        d->columns[i].field = sql_column_field(&schema->v[i]);
        d->columns[i].position = d->n_fields;
        d->n_fields += !schema->v[i].is_key;
    }
    return d;
}

void sql_decoder_drop(struct sql_decoder *d)
{
    if (!d)
        return;
    struct heap *heap = d->arena.heap;
    vector_drop(heap, &d->fields);
    bytes_drop(&d->headers);
    arena_drop(&d->arena);
    heap_free(heap, d);
}

void sql_decoder_load(struct sql_decoder *d, const struct sql_record *record)
{
    d->record = *record;
    d->loads++;
    d->is_split = d->is_mistyped = false;
    d->fields.n = 0;
    arena_reset(&d->arena);
}

/* ---- built-in columns ---- */

static struct sql_value integer_value(int64_t n)
{
    return (struct sql_value){SQL_INTEGER, .integer = n};
}

static struct sql_value text_or_blob(struct slice bytes)
{
    return bytes.p ? (struct sql_value){utf8_ok(bytes) ? SQL_TEXT : SQL_BLOB, .bytes = bytes} : NULL_VALUE;
}

static struct sql_value encode_headers(struct sql_decoder *d)
{
    struct json json = {.out = &d->headers};

    d->headers.len = 0;
    json_open(&json, NULL, '{');
    for (int i = 0; i < d->record.n_headers; i++) {
        const char *name = arena_str(&d->arena, d->record.headers[i].name);
        const struct slice value = d->record.headers[i].value;

        if (!value.p || utf8_ok(value)) {
            json_text(&json, name, value);
            continue;
        }
        uint8_t *hex = arena_alloc(&d->arena, 2 * value.len);
        for (size_t at = 0; at < 2 * value.len; at++)
            hex[at] = (uint8_t) "0123456789abcdef"[at % 2 ? value.p[at / 2] & 15 : value.p[at / 2] >> 4];
        json_open(&json, name, '{');
        json_text(&json, "hex", slice_of(hex, 2 * value.len));
        json_close(&json, '}');
    }
    json_close(&json, '}');
    return (struct sql_value){SQL_JSON, .bytes = bytes_slice(&d->headers)};
}

/* ---- delimited values ---- */

/* Removes the quotes of the field at `p` in place, and returns its end. NULL: the closing quote is missing. */
static uint8_t *unquote_field(uint8_t *p, const uint8_t *end, struct slice *out)
{
    *out = slice_of(p, 0);
    for (p++; p < end; p++) {
        if (*p == '"' && (++p == end || *p != '"'))
            return p;
        out->p[out->len++] = *p;
    }
    return NULL;
}

static bool split_delimited(struct sql_decoder *d)
{
    const uint8_t delimiter = (uint8_t)d->schema->delimiter;
    uint8_t *p = (uint8_t *)arena_str(&d->arena, d->record.value), *end = p + d->record.value.len;

    while (end > p && (end[-1] == '\n' || end[-1] == '\r'))
        end--;
    do {
        struct sql_field *field = vector_add(d->arena.heap, &d->fields);
        const uint8_t *start = p;

        if (p < end && *p == '"') {
            p = unquote_field(p, end, &field->text);
        } else {
            while (p < end && *p != delimiter)
                p++;
            field->text = p > start ? slice_of(start, (size_t)(p - start)) : SLICE_NULL;
        }
        if (p == end)
            return d->fields.n == d->n_fields;
    } while (p && *p++ == delimiter && d->fields.n < d->n_fields);
    return false;
}

/* ---- declared types: each to_ function returns NULL for a value that doesn't fit ---- */

static struct sql_value to_number(struct arena *a, struct sql_value v)
{
    if (v.type == SQL_TEXT)
        return sql_number_parse(a, slice_trim(v.bytes));
    return v.type == SQL_INTEGER || v.type == SQL_REAL ? v : NULL_VALUE;
}

static struct sql_value to_integer(struct arena *a, struct sql_value v)
{
    const double exact_max = 0x1p53; /* a larger real may have been rounded */

    v = to_number(a, v);
    if (v.type != SQL_REAL)
        return v;
    const bool is_whole = v.real > -exact_max && v.real < exact_max && v.real == (double)(int64_t)v.real;
    return is_whole ? integer_value((int64_t)v.real) : NULL_VALUE;
}

static struct sql_value to_boolean(struct arena *a, struct sql_value v)
{
    if (v.type == SQL_TEXT && (slice_is_true(v.bytes) || slice_is_caseless(slice_trim(v.bytes), "false")))
        v = integer_value(slice_is_true(v.bytes));
    else if (v.type != SQL_BOOLEAN)
        v = to_integer(a, v);
    v.type = v.type != SQL_NULL && (v.integer == 0 || v.integer == 1) ? SQL_BOOLEAN : SQL_NULL;
    return v;
}

static struct sql_value to_json(struct arena *a, struct sql_value v)
{
    struct sql_fields fields = {0};

    if (v.type == SQL_TEXT && sql_json_split(a, v.bytes, &fields))
        v = sql_json_decode(a, slice_trim(v.bytes));
    vector_drop(a->heap, &fields);
    return v.type == SQL_JSON ? v : NULL_VALUE;
}

/* `text` is the value as it is written. */
static struct sql_value to_type(struct arena *a, struct sql_value v, struct slice text,
                                enum sql_column_type type)
{
    int64_t ms;

    switch (type) {
    case SQL_TYPE_ANY:
        break;
    case SQL_TYPE_INTEGER:
        return to_integer(a, v);
    case SQL_TYPE_REAL:
        v = to_number(a, v);
        return v.type == SQL_INTEGER ? (struct sql_value){SQL_REAL, .real = (double)v.integer} : v;
    case SQL_TYPE_TEXT:
        if (v.type == SQL_BLOB)
            return NULL_VALUE;
        return (struct sql_value){SQL_TEXT,
                                  .bytes = v.type == SQL_TEXT || v.type == SQL_JSON ? v.bytes : text};
    case SQL_TYPE_BOOLEAN:
        return to_boolean(a, v);
    case SQL_TYPE_TIMESTAMP:
        return v.type == SQL_TEXT && sql_date_parse(slice_trim(v.bytes), &ms) ? integer_value(ms)
                                                                              : to_integer(a, v);
    case SQL_TYPE_JSON:
        return to_json(a, v);
    }
    return v;
}

/* ---- fields ---- */

/* Returns the text of a column's field. Null: the value doesn't have it. */
static struct slice find_field(struct sql_decoder *d, int column)
{
    const struct decoded_column *c = &d->columns[column];

    if (!d->is_split && d->record.value.p &&
        !(d->schema->delimiter ? split_delimited(d)
                               : sql_json_split(&d->arena, d->record.value, &d->fields))) {
        d->fields.n = 0;
        d->bad->malformed++;
    }
    d->is_split = true;
    if (d->schema->delimiter)
        return d->fields.n > 0 ? d->fields.v[c->position].text : SLICE_NULL;
    for (int i = 0; i < d->fields.n; i++)
        if (slice_eq(d->fields.v[i].name, c->field))
            return d->fields.v[i].text;
    for (int i = 0; i < d->fields.n && !d->schema->v[column].is_sampled; i++)
        if (slice_is_caseless(d->fields.v[i].name, (const char *)c->field.p))
            return d->fields.v[i].text;
    return SLICE_NULL;
}

static struct sql_value decode_field(struct sql_decoder *d, int column)
{
    const struct sql_column *c = &d->schema->v[column];
    const struct slice text = c->is_key ? d->record.key : find_field(d, column);

    if (!text.p)
        return NULL_VALUE;
    struct sql_value v =
        c->is_key || d->schema->delimiter ? text_or_blob(text) : sql_json_decode(&d->arena, text);
    if (c->is_sampled || v.type == SQL_NULL)
        return v;
    v = to_type(&d->arena, v, text, c->type);
    if (v.type == SQL_NULL && !d->is_mistyped) {
        d->is_mistyped = true;
        d->bad->mistyped++;
    }
    return v;
}

static struct sql_value decode_column(struct sql_decoder *d, int column)
{
    switch (column) {
    case SQL_COLUMN_PARTITION:
        return integer_value(d->record.partition);
    case SQL_COLUMN_OFFSET:
        return integer_value(d->record.offset);
    case SQL_COLUMN_TIMESTAMP:
        return integer_value(d->record.timestamp);
    case SQL_COLUMN_KEY:
        return text_or_blob(d->record.key);
    case SQL_COLUMN_VALUE:
        return text_or_blob(d->record.value);
    case SQL_COLUMN_HEADERS:
        return encode_headers(d);
    default:
        return decode_field(d, column);
    }
}

/* A join may ask for the same column a million times, so the result is kept. */
struct sql_value sql_decoder_column(struct sql_decoder *d, int column)
{
    struct decoded_column *c = &d->columns[column];

    if (c->load != d->loads)
        c->value = decode_column(d, column);
    c->load = d->loads;
    return c->value;
}
