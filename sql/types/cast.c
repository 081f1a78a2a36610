/* CAST. A number loses its fraction on the way to an integer, and is rounded half up to a DECIMAL. It never
 * wraps around. */
#include "base/crypto/crypto.h"
#include "base/text/text.h"
#include "sql/types/calendar.h"
#include "sql/types/decimal.h"
#include <stdckdint.h>
#include <strings.h>

#define FROM(kind) (1u << SQL_##kind)
#define NUMBERS    (FROM(INTEGER) | FROM(BIGINT) | FROM(DECIMAL) | FROM(DOUBLE))

/* The other kinds that each kind can be made from. */
static const unsigned sources[SQL_KINDS] = {
    [SQL_BOOLEAN] = FROM(STRING),
    [SQL_INTEGER] = FROM(STRING) | NUMBERS,
    [SQL_BIGINT] = FROM(STRING) | NUMBERS | FROM(TIMESTAMP),
    [SQL_DECIMAL] = FROM(STRING) | NUMBERS,
    [SQL_DOUBLE] = FROM(STRING) | NUMBERS,
    [SQL_STRING] = ~FROM(BYTES),
    [SQL_BYTES] = FROM(STRING),
    [SQL_DATE] = FROM(STRING) | FROM(TIMESTAMP),
    [SQL_TIME] = FROM(STRING) | FROM(TIMESTAMP),
    [SQL_TIMESTAMP] = FROM(STRING) | FROM(DATE) | FROM(BIGINT),
};

bool sql_can_cast(const struct sql_type *from, const struct sql_type *to)
{
    if (from->kind != to->kind)
        return from->kind == SQL_NULL || (sources[to->kind] & 1u << from->kind);
    for (int i = 0; i < to->fields.n; i++) {
        const int at = sql_fields_match(&from->fields, &to->fields.v[i], i);

        if (at >= 0 && !sql_can_cast(from->fields.v[at].type, to->fields.v[i].type))
            return false;
    }
    return (!to->key || sql_can_cast(from->key, to->key)) &&
           (!to->element || sql_can_cast(from->element, to->element));
}

static bool abbreviates(struct slice text, const char *word)
{
    return text.len > 0 && text.len <= strlen(word) && strncasecmp((const char *)text.p, word, text.len) == 0;
}

bool sql_boolean_parse(struct slice text, bool *out)
{
    *out = abbreviates(text, "true") || abbreviates(text, "yes");
    return *out || abbreviates(text, "false") || abbreviates(text, "no");
}

/* Parses a string as a `to`; out->kind is set already. As in ksqlDB, any text that isn't true is FALSE. */
static bool cast_string(struct arena *a, struct slice text, const struct sql_type *to, struct sql_value *out)
{
    bool is_true;

    switch (to->kind) {
    case SQL_BOOLEAN:
        out->integer = sql_boolean_parse(text, &is_true) && is_true;
        return true;
    case SQL_INTEGER:
    case SQL_BIGINT:
        return slice_int(text, INT64_MIN, INT64_MAX, &out->integer);
    case SQL_DECIMAL:
        return sql_decimal_parse(text, to->scale, SQL_ROUND_HALF_UP, out) &&
               sql_decimal_fit(out, to, SQL_ROUND_EXACT, out);
    case SQL_DOUBLE:
        return sql_double_parse(text, &out->real);
    case SQL_BYTES:
        out->bytes = text.len ? base64_read(a, text) : SLICE("");
        return out->bytes.p;
    case SQL_DATE:
        if (!sql_timestamp_parse(text, &out->integer))
            return false;
        out->integer = sql_timestamp_days(out->integer);
        return true;
    case SQL_TIME:
        return sql_time_parse(text, &out->integer);
    default:
        return to->kind == SQL_TIMESTAMP && sql_timestamp_parse(text, &out->integer);
    }
}

static bool cast_to_integer(struct sql_value value, int64_t *out)
{
    switch (value.kind) {
    case SQL_DOUBLE:
        if (!(value.real >= -0x1p63 && value.real < 0x1p63)) /* NaN fails this too. */
            return false;
        *out = (int64_t)value.real;
        return true;
    case SQL_DECIMAL:
        return sql_decimal_rescale(&value, 0, SQL_ROUND_DOWN, &value) && !ckd_add(out, value.unscaled, 0);
    default:
        *out = value.integer;
        return true;
    }
}

static bool cast_number_or_time(struct sql_value value, const struct sql_type *to, struct sql_value *out)
{
    switch (to->kind) {
    case SQL_DECIMAL:
        if (value.kind == SQL_DOUBLE &&
            !sql_decimal_from_double(value.real, to->scale, SQL_ROUND_HALF_UP, &value))
            return false;
        return sql_decimal_fit(&value, to, SQL_ROUND_HALF_UP, out);
    case SQL_DOUBLE:
        out->real = value.kind == SQL_DECIMAL ? sql_decimal_to_double(&value) : (double)value.integer;
        return true;
    case SQL_DATE:
        out->integer = sql_timestamp_days(value.integer);
        return true;
    case SQL_TIME:
        out->integer = sql_timestamp_time(value.integer);
        return true;
    case SQL_TIMESTAMP:
        return !ckd_mul(&out->integer, value.integer, value.kind == SQL_DATE ? SQL_DAY_MS : 1);
    default:
        return sql_kind_is_number(to->kind) && cast_to_integer(value, &out->integer);
    }
}

static bool cast_to_string(struct arena *a, const struct sql_value *value, const struct sql_type *from,
                           struct slice *out)
{
    struct bytes text;

    if (sql_value_text_size(value, from) > SQL_VALUE_BYTES_MAX)
        return false;
    bytes_init(&text, a->heap);
    sql_value_print(&text, value, from);
    *out = arena_copy(a, bytes_slice(&text));
    bytes_drop(&text);
    return true;
}

/* Casts an ARRAY, MAP or STRUCT item by item. Fields are matched by name, and a field that `from` lacks is
 * NULL. */
static bool cast_items(struct arena *a, struct sql_value value, const struct sql_type *from,
                       const struct sql_type *to, struct sql_value *out, struct sql_error *e)
{
    const size_t used_before = a->used;
    const int n = to->kind == SQL_STRUCT ? to->fields.n : value.items.n;
    struct sql_value *items = arena_array(a, struct sql_value, n);

    for (int i = 0; i < n; i++) {
        const int at = to->kind == SQL_STRUCT ? sql_fields_match(&from->fields, &to->fields.v[i], i) : i;

        if (at >= 0 && !sql_value_cast(a, &value.items.v[at], sql_type_of_item(from, at),
                                       sql_type_of_item(to, i), &items[i], e))
            return false;
        if (a->used - used_before > SQL_VALUE_BYTES_MAX)
            return sql_fail(e, "the result of a CAST has more than %d MiB", SQL_VALUE_BYTES_MAX >> 20);
    }
    if (to->kind == SQL_MAP) /* The cast may have made two keys equal. */
        *out = sql_value_map(a->heap, items, n);
    else
        *out = SQL_ITEMS_VALUE(to->kind, items, n);
    return true;
}

bool sql_value_cast(struct arena *a, const struct sql_value *value, const struct sql_type *from,
                    const struct sql_type *to, struct sql_value *out, struct sql_error *e)
{
    struct sql_value result = {.kind = to->kind};
    bool fits = true;

    if (value->kind == to->kind && to->kind >= SQL_ARRAY && from != to)
        return cast_items(a, *value, from, to, out, e);
    if (value->kind == SQL_NULL || (value->kind == to->kind && to->kind != SQL_DECIMAL))
        result = *value;
    else if (value->kind == SQL_STRING)
        fits = cast_string(a, slice_trim(value->bytes), to, &result);
    else if (to->kind == SQL_STRING)
        fits = cast_to_string(a, value, from, &result.bytes);
    else if (from->units_per_ms && to->kind == SQL_TIMESTAMP)
        result.integer = sql_time_in_ms(value->integer, from->units_per_ms);
    else
        fits = cast_number_or_time(*value, to, &result);
    if (result.kind == SQL_INTEGER || result.kind == SQL_DATE)
        fits = fits && result.integer == (int32_t)result.integer;
    if (!fits)
        return sql_fail(e, "the %s %s %s", sql_kind_name(value->kind),
                        value->kind == SQL_STRING ? "is no valid" : "doesn't fit into", sql_type_text(a, to));
    *out = result;
    return true;
}
