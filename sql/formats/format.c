/* The table of formats, and the rules that they share: how names match, and what fits a type. */
#include "sql/formats/format.h"
#include "base/crypto/crypto.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "sql/types/calendar.h"
#include "sql/types/decimal.h"
#include <ctype.h>
#include <math.h>

enum {
    CODING_BYTES_MAX = 128 << 20, /* the memory for one key or value, or for converting one schema */
    NESTING_MAX = 32,             /* a schema's types below this depth become STRINGs */
    TYPE_STEPS = 200,             /* what one type or field of a schema costs, in steps of schema/work.h */
    CONNECT_PRECISION = 64,       /* Kafka Connect's precision for a decimal whose schema gives none */
    SHOWN_NAME_BYTES_MAX = 100,   /* of an unknown field's name */
};

static const struct sql_format *const formats[] = {
    [SQL_SERDE_NONE] = &sql_none_format,
    [SQL_SERDE_KAFKA] = &sql_kafka_format,
    [SQL_SERDE_DELIMITED] = &sql_delimited_format,
    [SQL_SERDE_JSON] = &sql_json_format,
    [SQL_SERDE_JSON_SR] = &sql_json_sr_format,
    [SQL_SERDE_AVRO] = &sql_avro_format,
    [SQL_SERDE_PROTOBUF] = &sql_protobuf_format,
    [SQL_SERDE_PROTOBUF_NOSR] = &sql_protobuf_nosr_format,
    NULL,
};

const struct sql_format *sql_format_of(enum sql_serde_kind kind)
{
    return formats[kind];
}

const char *sql_serde_name(enum sql_serde_kind kind)
{
    return formats[kind]->name;
}

bool sql_serde_by_name(const char *name, enum sql_serde_kind *out)
{
    for (*out = 0; formats[*out]; ++*out)
        if (strcasecmp(name, formats[*out]->name) == 0)
            return true;
    return false;
}

enum sql_serde_kind sql_serde_for_schema(enum schema_type type)
{
    if (type == SCHEMA_AVRO)
        return SQL_SERDE_AVRO;
    return type == SCHEMA_JSON ? SQL_SERDE_JSON_SR : SQL_SERDE_PROTOBUF;
}

/* ---- shapes ---- */

/* Hashes a field's name. This runs for each field of each record, so it looks only at the length and four
 * letters. Setting the bit 0x20 makes the hash ignore their case. */
static uint32_t hash_name(struct slice name)
{
    const size_t n = name.len;

    if (n < 2)
        return n ? name.p[0] | 0x20u : 0;
    const uint32_t letters =
        (uint32_t)name.p[0] << 24 | (uint32_t)(name.p[n / 2] << 16 | name.p[n - 2] << 8 | name.p[n - 1]);
    return (uint32_t)(((letters | 0x20202020) + n) * 0x9e3779b97f4a7c15 >> 40);
}

struct sql_shape *sql_shape_new(struct arena *a, const struct sql_type *type)
{
    struct sql_shape *s = arena_alloc(a, sizeof(*s));

    *s = (struct sql_shape){.kind = type->kind, .type = type, .n_members = type->fields.n};
    s->key = type->key ? sql_shape_new(a, type->key) : NULL;
    s->element = type->element ? sql_shape_new(a, type->element) : NULL;
    while (s->mask < 4 * (uint32_t)s->n_members)
        s->mask = 2 * s->mask + 1;
    s->buckets = arena_array(a, *s->buckets, s->mask + 1);
    s->members = arena_array(a, *s->members, s->n_members);
    for (int i = 0; i < s->n_members; i++) {
        const struct sql_field *f = &type->fields.v[i];
        const struct sql_member **bucket = &s->buckets[hash_name(SLICE(f->name)) & s->mask];

        s->members[i] =
            (struct sql_member){SLICE(f->name), f->keeps_case, i, sql_shape_new(a, f->type), *bucket};
        *bucket = &s->members[i];
    }
    return s;
}

void sql_shape_watch(struct sql_shape *shape, const char *place)
{
    if (!shape)
        return;
    shape->watched_place = place;
    sql_shape_watch(shape->element, place);
    for (int i = 0; i < shape->n_members; i++)
        sql_shape_watch(shape->members[i].shape, place);
}

const struct sql_member *sql_shape_find(const struct sql_shape *shape, struct slice name)
{
    const struct sql_member *in_upper_case = NULL;

    for (const struct sql_member *m = shape->buckets[hash_name(name) & shape->mask]; m; m = m->next) {
        size_t same = 0;

        if (slice_eq(m->name, name))
            return m;
        if (m->keeps_case || m->name.len != name.len)
            continue;
        while (same < name.len && toupper(name.p[same]) == m->name.p[same])
            same++;
        if (same == name.len)
            in_upper_case = m;
    }
    return in_upper_case;
}

/* ---- errors ---- */

struct sql_coding sql_coding_begin(struct arena *a, const struct sql_serde *serde, struct bytes *out)
{
    return (struct sql_coding){
        .work = {.arena = a, .steps_left = SCHEMA_STEPS_MAX, .bytes_max = a->used + CODING_BYTES_MAX},
        .serde = serde,
        .out = out};
}

/* The schema library's own messages may quote a record's data, so they aren't shown. */
bool sql_coding_fail(struct sql_coding *c, const char *subject, struct sql_error *e)
{
    const char *why = c->work.exceeded ?: c->why;

    return sql_fail(e, "%s doesn't fit: %s", subject, why ?: "it doesn't follow its schema");
}

bool sql_misfit(struct sql_coding *c, const char *why)
{
    c->why = why;
    return false;
}

bool sql_misfit_type(struct sql_coding *c, const struct sql_shape *shape)
{
    struct arena *a = c->work.arena;

    return sql_misfit(c, arena_printf(a, "it has a value that is no %s",
                                      shape->kind == SQL_DECIMAL ? sql_type_text(a, shape->type)
                                                                 : sql_kind_name(shape->kind)));
}

bool sql_misfit_in(struct sql_coding *c, const struct sql_member *member)
{
    c->member = member;
    return false;
}

void sql_note_unknown(struct sql_coding *c, const struct sql_shape *shape, struct slice name)
{
    if (!shape->watched_place || c->unknown.place)
        return;
    name = slice_head(name, SHOWN_NAME_BYTES_MAX);
    c->unknown = (struct sql_unknown_field){
        shape->watched_place, arena_str(c->work.arena, slice_head(name, utf8_printable_len(name)))};
}

/* ---- from records to values ---- */

bool sql_kind_is_counted(enum sql_kind kind)
{
    return kind == SQL_INTEGER || kind == SQL_BIGINT || kind == SQL_DATE || kind == SQL_TIME ||
           kind == SQL_TIMESTAMP;
}

bool sql_take_output(struct sql_coding *c, struct sql_value *out)
{
    *out =
        SQL_BYTES_VALUE(SQL_STRING, c->out->len ? arena_copy(c->work.arena, bytes_slice(c->out)) : SLICE(""));
    c->out->len = 0;
    return true;
}

bool sql_take_integer(struct sql_coding *c, int64_t number, const struct sql_shape *shape,
                      struct sql_value *out)
{
    *out = SQL_INTEGER_VALUE(shape->kind, number);
    switch (shape->kind) {
    case SQL_BIGINT:
    case SQL_TIMESTAMP:
        return true;
    case SQL_INTEGER:
    case SQL_DATE:
        return number == (int32_t)number || sql_misfit_type(c, shape);
    case SQL_TIME:
        return (number >= 0 && number < SQL_DAY_MS) || sql_misfit_type(c, shape);
    case SQL_DOUBLE:
        *out = SQL_DOUBLE_VALUE((double)number);
        return (__int128)out->real == number || sql_misfit_type(c, shape);
    default:
        return sql_take_scalar(c, SQL_DECIMAL_VALUE(number, 0), shape, out);
    }
}

bool sql_take_time(struct sql_coding *c, int64_t time, struct sql_time_unit unit,
                   const struct sql_shape *shape, struct sql_value *out)
{
    const int32_t own_units = shape->type->units_per_ms;
    const int32_t units = unit.units_per_ms ?: 1;
    const enum sql_kind kind = own_units ? SQL_TIMESTAMP : shape->kind;

    if (!unit.kind || kind < SQL_DATE || kind > SQL_TIMESTAMP) {
        if (shape == c->time_shape)
            c->time_unit = unit;
        return sql_take_integer(c, time, shape, out);
    }
    const bool widens = unit.kind == SQL_DATE && kind == SQL_TIMESTAMP;
    const __int128 scaled = (__int128)time * (widens ? SQL_DAY_MS : 1) * (own_units ?: 1);
    const __int128 converted = scaled / units - (scaled % units < 0); /* rounds down, also before 1970 */

    if (unit.kind != kind && !widens)
        return sql_misfit(c, arena_printf(c->work.arena, "its schema has a %s there, and no %s",
                                          sql_kind_name(unit.kind), sql_kind_name(kind)));
    if (converted != (int64_t)converted)
        return sql_misfit_type(c, shape);
    return sql_take_integer(c, (int64_t)converted, shape, out);
}

bool sql_take_scalar(struct sql_coding *c, struct sql_value found, const struct sql_shape *shape,
                     struct sql_value *out)
{
    *out = found;
    if (found.kind == SQL_STRING && shape->kind == SQL_STRING && !utf8_ok(found.bytes)) {
        /* A declared STRING gets replacement characters. An inferred column must not lose data. */
        utf8_add(c->out, found.bytes);
        if (c->serde->is_sampled)
            return sql_misfit(c, "it isn't valid UTF-8");
        return sql_take_output(c, out);
    }
    if (found.kind == SQL_DECIMAL && shape->kind == SQL_DECIMAL)
        return sql_decimal_fit(&found, shape->type, SQL_ROUND_EXACT, out) || sql_misfit_type(c, shape);
    if (found.kind == shape->kind)
        return true;
    if (shape->kind != SQL_STRING || found.kind == SQL_BYTES)
        return sql_misfit_type(c, shape);
    sql_add_text(c->out, &found);
    return sql_take_output(c, out);
}

bool sql_take_name(struct sql_coding *c, struct slice name, const struct sql_shape *shape,
                   struct sql_value *out)
{
    return sql_take_scalar(c, SQL_BYTES_VALUE(SQL_STRING, arena_copy(c->work.arena, name)), shape, out);
}

static bool parse_double(struct slice text, double *out)
{
    if (slice_is(text, "NaN"))
        *out = NAN;
    else if (slice_is(text, "Infinity"))
        *out = INFINITY;
    else if (slice_is(text, "-Infinity"))
        *out = -INFINITY;
    else
        *out = 0;
    return !isfinite(*out) || sql_double_parse(text, out);
}

bool sql_take_text(struct sql_coding *c, struct slice text, const struct sql_shape *shape,
                   struct sql_value *out)
{
    int64_t number;

    *out = (struct sql_value){.kind = shape->kind};
    switch (shape->kind) {
    case SQL_BOOLEAN:
        out->integer = slice_is_caseless(text, "true");
        return true;
    case SQL_DOUBLE:
        return parse_double(slice_trim(text), &out->real) || sql_misfit_type(c, shape);
    case SQL_DECIMAL:
        return (sql_decimal_parse(text, shape->type->scale, SQL_ROUND_EXACT, out) &&
                sql_decimal_fit(out, shape->type, SQL_ROUND_EXACT, out)) ||
               sql_misfit_type(c, shape);
    case SQL_STRING:
        return sql_take_scalar(c, SQL_BYTES_VALUE(SQL_STRING, text), shape, out);
    case SQL_BYTES:
        out->bytes = text.len ? base64_read(c->work.arena, text) : text;
        return out->bytes.p || sql_misfit(c, "it isn't valid base64");
    default:
        if (slice_int(text, INT64_MIN, INT64_MAX, &number) ||
            (shape->kind == SQL_TIMESTAMP && sql_timestamp_parse(text, &number)) ||
            (shape->kind == SQL_DATE && sql_date_parse(text, &number)) ||
            (shape->kind == SQL_TIME && sql_time_parse(text, &number)))
            return sql_take_integer(c, number, shape, out);
        return sql_misfit_type(c, shape);
    }
}

bool sql_take_unscaled(struct sql_coding *c, struct slice big_endian, int64_t scale,
                       const struct sql_shape *shape, struct sql_value *out)
{
    const __int128 ten_to_19 = UINT64_C(10000000000000000000);
    const __int128 limit = ten_to_19 * ten_to_19; /* the first number with more than SQL_DECIMAL_DIGITS */
    struct slice b = big_endian;
    __int128 unscaled = 0;

    /* Leading bytes that only repeat the sign don't make a number too long. */
    while (b.len > sizeof(__int128) && b.p[0] == (b.p[1] & 0x80 ? 0xff : 0))
        b = slice_of(b.p + 1, b.len - 1);
    if (b.len > sizeof(__int128))
        unscaled = limit;
    else if (b.len > 0)
        unscaled = sql_big_endian(b);
    if (unscaled >= limit || unscaled <= -limit || scale < 0 || scale > SQL_PRECISION_MAX)
        return sql_misfit(c, "it has a decimal with too many digits, or with a negative scale");
    return sql_take_scalar(c, SQL_DECIMAL_VALUE(unscaled, (int32_t)scale), shape, out);
}

bool sql_take_items(struct sql_coding *c, struct sql_item_list *items, const struct sql_shape *shape,
                    struct sql_value *out)
{
    *out = shape->key ? sql_value_map(c->work.arena->heap, items->v, items->n)
                      : SQL_ITEMS_VALUE(SQL_ARRAY, items->v, items->n);
    return true;
}

struct sql_value *sql_take_struct(struct sql_coding *c, const struct sql_shape *shape, struct sql_value *out)
{
    struct sql_value *fields = arena_array(c->work.arena, struct sql_value, shape->n_members);

    *out = SQL_ITEMS_VALUE(SQL_STRUCT, fields, shape->n_members);
    return fields;
}

/* ---- numbers and texts ---- */

void sql_add_text(struct bytes *out, const struct sql_value *scalar)
{
    if (sql_kind_is_counted(scalar->kind))
        sql_decimal_print(out, &SQL_INTEGER_VALUE(SQL_BIGINT, scalar->integer));
    else if (scalar->kind == SQL_DECIMAL)
        sql_decimal_print(out, scalar);
    else
        sql_value_print(out, scalar, sql_type_of(scalar->kind));
}

void sql_add_big_endian(struct bytes *out, __int128 number, size_t len)
{
    for (uint8_t *to = bytes_more(out, len); len > 0; number >>= 8)
        to[--len] = (uint8_t)number;
}

__int128 sql_big_endian(struct slice bytes)
{
    __int128 number = bytes.p[0] & 0x80 ? -1 : 0;

    for (size_t i = 0; i < bytes.len; i++)
        number = number * 256 + bytes.p[i];
    return number;
}

size_t sql_big_endian_len(__int128 number)
{
    size_t len = 1;

    for (; number < INT8_MIN || number > INT8_MAX; number >>= 8)
        len++;
    return len;
}

/* ---- from schemas to types ---- */

bool sql_nesting_ends(struct sql_coding *c, const struct sql_nesting *at)
{
    int depth = 0;

    for (const struct sql_nesting *n = at->outer; n; n = n->outer)
        if (n->type == at->type || ++depth == NESTING_MAX)
            return true;
    return !schema_step(&c->work, TYPE_STEPS);
}

/* The field gets its name in upper case, as in ksqlDB, unless another field already has that name. */
void sql_add_field(struct sql_coding *c, struct sql_fields *fields, const char *name,
                   const struct sql_type *type)
{
    if (!*name || !schema_step(&c->work, TYPE_STEPS + fields->n))
        return;
    char *copy = arena_str(c->work.arena, SLICE(name));

    for (char *p = copy; *p && !c->keeps_case; p++)
        *p = (char)toupper((uint8_t)*p);
    each (field, *fields)
        if (strcmp(field->name, copy) == 0)
            strcpy(copy, name);
    *vector_add(c->work.arena, fields) = (struct sql_field){copy, type, c->serde->is_sampled};
}

enum sql_kind sql_connect_kind(struct slice name, enum sql_kind plain)
{
    if (plain == SQL_INTEGER && slice_is(name, "org.apache.kafka.connect.data.Date"))
        return SQL_DATE;
    if (plain == SQL_INTEGER && slice_is(name, "org.apache.kafka.connect.data.Time"))
        return SQL_TIME;
    return plain == SQL_BIGINT && slice_is(name, "org.apache.kafka.connect.data.Timestamp") ? SQL_TIMESTAMP
                                                                                            : plain;
}

const struct sql_type *sql_connect_decimal(struct sql_coding *c, int64_t precision, int64_t scale)
{
    precision = precision > 0 ? precision : CONNECT_PRECISION;
    if (precision > SQL_PRECISION_MAX || scale > precision || (scale < 0 && c->serde->is_sampled))
        return sql_type_of(SQL_STRING);
    return sql_type_decimal(c->work.arena, (int)precision, scale < 0 ? 0 : (int)scale);
}
