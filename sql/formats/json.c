/* The format JSON. Reading is the inner loop of most queries, so it scans the text once, builds no tree, and
 * only checks the syntax of what no column needs. */
#include "sql/formats/json.h"
#include "base/libc.h"
#include "base/text/json_tokens.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "sql/formats/format.h"
#include "sql/types/decimal.h"
#include <ctype.h>
#include <math.h>
#include <stdlib.h>

enum { SAFE_DIGITS = 15 }; /* An integer with this many digits fits a BIGINT and a DOUBLE exactly. */

/* Returns true if this JSON can be the "schema" of Kafka Connect's envelope: an object with a "type", or
 * null. */
static bool is_connect_schema(struct arena *a, struct slice schema)
{
    for (struct slice rest = schema, name, value; *schema.p == '{' && json_next(a, &rest, &name, &value);)
        if (slice_is(name, "type"))
            return true;
    return *schema.p == 'n';
}

/* Kafka Connect writes the member "schema" first, so other JSON is recognized by its first bytes. */
struct slice sql_json_payload(struct arena *a, struct slice text)
{
    const uint8_t *end = text.p + text.len;
    struct slice name, schema, payload;

    if (text.len == 0 || *text.p != '{' ||
        !json_skip_word(json_skip_space(text.p + 1, end), end, SLICE("\"schema\"")))
        return text;
    struct slice rest = json_check(text);
    const bool is_envelope = rest.p && json_next(a, &rest, &name, &schema) && is_connect_schema(a, schema) &&
                             json_next(a, &rest, &name, &payload) && slice_is(name, "payload") &&
                             !json_next(a, &rest, &name, &schema);
    return is_envelope ? payload : text;
}

/* ---- reading ---- */

/* Each read_ function returns the end of its value, or NULL. NULL without a reason in c->why means that the
 * syntax is wrong. The functions of json_tokens.h pass a NULL position on, which ends the loops here. */

static const uint8_t *read_value(struct sql_coding *c, const uint8_t *p, const uint8_t *end,
                                 const struct sql_shape *shape, struct sql_value *out);

/* Converts a JSON number. Short integers, the common case, need no decimal arithmetic. A declared integer
 * column drops a fraction, but an inferred column must hold the number exactly. */
static bool convert_number(struct sql_coding *c, struct slice text, const struct sql_shape *shape,
                           struct sql_value *out)
{
    const bool is_exact = c->serde->is_sampled;
    size_t at = *text.p == '-';
    int64_t small = 0;

    for (; at < text.len && isdigit(text.p[at]); at++)
        small = at < SAFE_DIGITS ? small * 10 + (text.p[at] - '0') : 0;
    if (at == text.len && at <= SAFE_DIGITS)
        return sql_take_integer(c, *text.p == '-' ? -small : small, shape, out);
    if (shape->kind == SQL_DECIMAL)
        return sql_take_text(c, text, shape, out);
    if (shape->kind == SQL_DOUBLE && !(is_exact && at == text.len)) {
        *out = SQL_DOUBLE_VALUE(0);
        return sql_double_parse(text, &out->real) || sql_misfit_type(c, shape);
    }
    if (!sql_decimal_parse(text, 0, is_exact ? SQL_ROUND_EXACT : SQL_ROUND_DOWN, out) ||
        out->unscaled != (int64_t)out->unscaled)
        return sql_misfit_type(c, shape);
    return sql_take_integer(c, (int64_t)out->unscaled, shape, out);
}

/* Converts a JSON string for a column that is no STRING. BYTES, NaN and the infinities can only be written as
 * strings, so those always fit. Other types are parsed from a string only in a declared column, and a BOOLEAN
 * never. */
static bool convert_string(struct sql_coding *c, struct slice text, const struct sql_shape *shape,
                           struct sql_value *out)
{
    if (!sql_take_text(c, text, shape, out))
        return false;
    const bool needs_quotes = out->kind == SQL_BYTES || (out->kind == SQL_DOUBLE && !isfinite(out->real));

    return needs_quotes || (!c->serde->is_sampled && out->kind != SQL_BOOLEAN) || sql_misfit_type(c, shape);
}

/* Appends JSON as ksqlDB shows it in a STRING column: the array ["a","b"] becomes [a, b]. */
static void add_as_list(struct sql_coding *c, struct slice text)
{
    const char *comma = "";

    if (*text.p != '[') {
        if (*text.p == '"')
            text = json_unquote(c->work.arena, text);
        else
            text = json_compact(c->work.arena, text);
        bytes_add(c->out, text.p, text.len);
    } else if (schema_step(&c->work, (int64_t)text.len / 16) && schema_enter(&c->work)) {
        bytes_add(c->out, "[", 1);
        for (struct slice element; json_next(c->work.arena, &text, NULL, &element); comma = ", ") {
            bytes_add(c->out, comma, strlen(comma));
            add_as_list(c, element);
        }
        bytes_add(c->out, "]", 1);
        schema_leave(&c->work);
    }
}

/* Converts null, a boolean or a number, or an object or array for which the column has no matching type. */
static bool convert_other(struct sql_coding *c, struct slice text, const struct sql_shape *shape,
                          struct sql_value *out)
{
    const uint8_t first = *text.p;

    *out = SQL_NULL_VALUE;
    if (first == 'n')
        return true;
    if (first == 't' || first == 'f')
        return sql_take_scalar(c, SQL_INTEGER_VALUE(SQL_BOOLEAN, first == 't'), shape, out);
    if (shape->kind != SQL_STRING) {
        if (first == '{' || first == '[')
            return sql_misfit_type(c, shape);
        return convert_number(c, text, shape, out);
    }
    if (first == '[' && !c->serde->is_sampled) {
        add_as_list(c, text);
        return !c->work.exceeded && sql_take_output(c, out);
    }
    *out = SQL_BYTES_VALUE(SQL_STRING, json_compact(c->work.arena, text));
    return true;
}

/* Reads a JSON object as a STRUCT. If several members match one field, the last one counts. But a member that
 * matches only in upper case doesn't replace a member with the field's exact spelling. */
static const uint8_t *read_struct(struct sql_coding *c, const uint8_t *p, const uint8_t *end,
                                  const struct sql_shape *shape, struct sql_value *out)
{
    const size_t n = (size_t)shape->n_members;
    struct sql_value *fields = arena_alloc(c->work.arena, n * (sizeof(*fields) + sizeof(bool)));
    bool *has_own_spelling = (bool *)(fields + n);
    struct slice name;

    *out = SQL_ITEMS_VALUE(SQL_STRUCT, fields, shape->n_members);
    if (!schema_step(&c->work, 1))
        return NULL;
    for (bool more = json_find_first(&p, end, '}'); more; more = json_find_next(&p, end, '}')) {
        p = json_take_name(c->work.arena, p, end, &name);
        if (!p)
            return NULL;
        const struct sql_member *m = sql_shape_find(shape, name);
        const bool is_own = m && (m->keeps_case || slice_eq(m->name, name));

        if (!m && shape->watched_place && *p != 'n')
            sql_note_unknown(c, shape, name);
        if (!m || (!is_own && has_own_spelling[m->index])) {
            p = json_skip_value(p, end);
            continue;
        }
        has_own_spelling[m->index] = is_own;
        p = read_value(c, p, end, m->shape, &fields[m->index]);
        if (!p)
            c->member = c->why ? m : NULL;
    }
    return p;
}

/* Reads one {"key":…,"value":…}. With a JSON Schema, Kafka Connect writes a map as an array of these. */
static const uint8_t *read_entry(struct sql_coding *c, const uint8_t *p, const uint8_t *end,
                                 const struct sql_shape *map, struct sql_value entry[2])
{
    struct slice name;

    if (*p != '{') {
        sql_misfit_type(c, map);
        return NULL;
    }
    for (bool more = json_find_first(&p, end, '}'); more; more = json_find_next(&p, end, '}')) {
        p = json_take_name(c->work.arena, p, end, &name);
        if (!p)
            return NULL;
        const bool is_value = slice_is(name, "value");

        if (!is_value && !slice_is(name, "key")) {
            sql_misfit_type(c, map);
            return NULL;
        }
        p = read_value(c, p, end, is_value ? map->element : map->key, &entry[is_value]);
    }
    return p;
}

/* Reads an ARRAY from a JSON array, or a MAP from an object or from an array of entries. */
static const uint8_t *read_items(struct sql_coding *c, const uint8_t *p, const uint8_t *end,
                                 const struct sql_shape *shape, struct sql_value *out)
{
    const uint8_t closer = *p == '{' ? '}' : ']';
    struct sql_item_list items = {0};
    struct slice name;

    for (bool more = json_find_first(&p, end, closer); more; more = json_find_next(&p, end, closer)) {
        struct sql_value entry[2] = {0};

        if (!schema_step(&c->work, 1))
            return NULL;
        if (closer == '}') {
            p = json_take_name(c->work.arena, p, end, &name);
            if (!p || !sql_take_text(c, name, shape->key, &entry[0]))
                return NULL;
        }
        if (shape->key && closer == ']')
            p = read_entry(c, p, end, shape, entry);
        else
            p = read_value(c, p, end, shape->element, &entry[1]);
        for (int i = shape->key ? 0 : 1; i < 2; i++)
            *vector_add(c->work.arena, &items) = entry[i];
    }
    return p && sql_take_items(c, &items, shape, out) ? p : NULL;
}

static const uint8_t *read_value(struct sql_coding *c, const uint8_t *p, const uint8_t *end,
                                 const struct sql_shape *shape, struct sql_value *out)
{
    if (*p == '"') {
        out->kind = SQL_STRING;
        const uint8_t *after = json_take_string(c->work.arena, p, end, &out->bytes);

        if (!after || shape->kind == SQL_STRING)
            return after;
        return convert_string(c, out->bytes, shape, out) ? after : NULL;
    }
    if (*p == '{' && shape->kind == SQL_STRUCT)
        return read_struct(c, p, end, shape, out);
    if ((*p == '[' && shape->kind == SQL_ARRAY) ||
        (shape->kind == SQL_MAP && (*p == '{' || (*p == '[' && c->schema))))
        return read_items(c, p, end, shape, out);
    const uint8_t *after = json_skip_value(p, end);

    return after && convert_other(c, slice_of(p, (size_t)(after - p)), shape, out) ? after : NULL;
}

static bool read_json(struct sql_coding *c, struct slice data, const struct sql_shape *shape,
                      struct sql_value *out)
{
    const uint8_t *end = data.p + data.len;
    const uint8_t *start = json_skip_space(data.p, end);
    const uint8_t *after = start < end ? read_value(c, start, end, shape, out) : NULL;

    if (after && json_skip_space(after, end) == end)
        return true;
    return sql_misfit(c, c->why ?: "it isn't valid JSON");
}

/* ---- writing ---- */

static bool write_json(struct sql_coding *c, const struct sql_value *value, const struct sql_shape *shape);

/* Writes an ARRAY as a JSON array, and a STRUCT or a MAP as an object. A MAP's entry is two items. */
static bool write_container(struct sql_coding *c, const struct sql_value *value,
                            const struct sql_shape *shape)
{
    const char *brackets = shape->kind == SQL_ARRAY ? "[]" : "{}";

    bytes_add(c->out, &brackets[0], 1);
    for (int i = 0; i < value->items.n; i++) {
        const struct sql_member *m = shape->kind == SQL_STRUCT ? &shape->members[i] : NULL;

        bytes_add(c->out, ",", i > 0);
        if (shape->key && value->items.v[i].kind != SQL_STRING)
            return sql_misfit(c, "the key of a MAP can't be NULL");
        if (m || shape->key) {
            json_quote(c->out, m ? m->name : value->items.v[i++].bytes);
            bytes_add(c->out, ":", 1);
        }
        if (!write_json(c, &value->items.v[i], m ? m->shape : shape->element))
            return sql_misfit_in(c, m);
    }
    bytes_add(c->out, &brackets[1], 1);
    return true;
}

static bool write_json(struct sql_coding *c, const struct sql_value *value, const struct sql_shape *shape)
{
    const bool needs_quotes =
        value->kind == SQL_BYTES || (value->kind == SQL_DOUBLE && !isfinite(value->real));

    if (value->kind >= SQL_ARRAY)
        return write_container(c, value, shape);
    bytes_add(c->out, "\"", needs_quotes);
    if (value->kind == SQL_STRING)
        json_quote(c->out, value->bytes);
    else
        sql_add_text(c->out, value);
    bytes_add(c->out, "\"", needs_quotes);
    return true;
}

const struct sql_format sql_json_format = {
    .name = "JSON", .can_wrap = true, .can_unwrap = true, .read = read_json, .write = write_json};
