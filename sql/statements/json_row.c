#include "sql/statements/json_row.h"
#include "base/crypto/crypto.h"
#include "base/text/text.h"
#include "sql/types/calendar.h"
#include "sql/types/decimal.h"
#include <ctype.h>

struct sql_name sql_json_name(struct arena *a, struct slice text)
{
    const bool has_quotes =
        text.len >= 2 && (text.p[0] == '`' || text.p[0] == '"') && text.p[text.len - 1] == text.p[0];

    if (has_quotes)
        return (struct sql_name){.text = arena_str(a, slice_of(text.p + 1, text.len - 2))};
    char *upper = arena_str(a, text);

    for (char *c = upper; *c; c++)
        *c = (char)toupper((unsigned char)*c);
    return (struct sql_name){.text = upper, .written = arena_str(a, text)};
}

static bool read_decimal(struct slice text, const struct sql_type *type, struct sql_value *out)
{
    return sql_decimal_parse(text, type->scale, SQL_ROUND_EXACT, out) &&
           sql_decimal_fit(out, type, SQL_ROUND_EXACT, out);
}

static bool cast_text(struct arena *a, struct slice text, const struct sql_type *type, struct sql_value *out)
{
    return sql_value_cast(a, &SQL_BYTES_VALUE(SQL_STRING, text), sql_type_of(SQL_STRING), type, out,
                          &(struct sql_error){0});
}

/* Returns false if a CAST of the text would lose something: parts of a millisecond, or a DATE's time of
 * day. */
static bool is_exact_time(struct slice text, enum sql_kind kind)
{
    struct slice fraction = text, seconds;
    int64_t ms;

    (void)slice_cut(&fraction, '.', &seconds);
    for (size_t i = 0; i < fraction.len && isdigit(fraction.p[i]); i++)
        if (i >= strlen("999") && fraction.p[i] != '0')
            return false;
    return kind != SQL_DATE || (sql_timestamp_parse(slice_trim(text), &ms) && sql_timestamp_time(ms) == 0);
}

/* Returns false if the text is an integer that the double `real` has rounded. The digits with which that
 * double prints count as exact, because JavaScript sends large doubles so. A fraction such as 0.1 has no
 * exact DOUBLE, and is always accepted. */
static bool is_exact_double(struct slice text, double real)
{
    struct sql_value given, printed;

    if (memchr(text.p, '.', text.len) || memchr(text.p, 'e', text.len) || memchr(text.p, 'E', text.len) ||
        !sql_decimal_parse(slice_trim(text), 0, SQL_ROUND_EXACT, &given))
        return true;
    return (__int128)real == given.unscaled || (sql_decimal_from_double(real, 0, SQL_ROUND_EXACT, &printed) &&
                                                printed.unscaled == given.unscaled);
}

/* Converts a JSON string. A DECIMAL may be a string too, because ksqlDB's Java client sends it so. */
static bool read_string(struct arena *a, struct slice text, const struct sql_type *type,
                        struct sql_value *out)
{
    switch (type->kind) {
    case SQL_STRING:
        *out = SQL_BYTES_VALUE(SQL_STRING, text);
        return true;
    case SQL_BYTES:
        *out = SQL_BYTES_VALUE(SQL_BYTES, base64_read(a, text));
        return out->bytes.p != NULL;
    case SQL_DECIMAL:
        return read_decimal(text, type, out);
    case SQL_DOUBLE: /* NaN and Infinity have no other form */
        return cast_text(a, text, type, out) && is_exact_double(text, out->real);
    case SQL_DATE:
    case SQL_TIME:
    case SQL_TIMESTAMP:
        return cast_text(a, text, type, out) && is_exact_time(text, type->kind);
    default:
        return false;
    }
}

static bool read_number(const struct doc *given, const struct sql_type *type, struct sql_value *out)
{
    *out = (struct sql_value){.kind = type->kind};
    switch (type->kind) {
    case SQL_INTEGER:
        return doc_int(given, INT32_MIN, INT32_MAX, &out->integer);
    case SQL_BIGINT:
    case SQL_TIMESTAMP:
        return doc_int(given, INT64_MIN, INT64_MAX, &out->integer);
    case SQL_DOUBLE:
        return sql_double_parse(given->text, &out->real) && is_exact_double(given->text, out->real);
    case SQL_DECIMAL:
        return read_decimal(given->text, type, out);
    default:
        return false;
    }
}

static bool read_array(struct arena *a, const struct doc *given, const struct sql_type *type,
                       struct sql_value *out)
{
    struct sql_value *elements = arena_array(a, struct sql_value, given->n);

    for (int i = 0; i < given->n; i++)
        if (!sql_json_value(a, &given->v[i], type->element, &elements[i]))
            return false;
    *out = SQL_ITEMS_VALUE(SQL_ARRAY, elements, given->n);
    return true;
}

static bool read_map(struct arena *a, const struct doc *given, const struct sql_type *type,
                     struct sql_value *out)
{
    struct sql_value *items = arena_array(a, struct sql_value, 2 * (size_t)given->n);

    for (int i = 0; i < given->n; i++)
        if (!sql_can_cast(sql_type_of(SQL_STRING), type->key) ||
            !cast_text(a, given->v[i].name, type->key, &items[2 * i]) ||
            !sql_json_value(a, &given->v[i], type->element, &items[2 * i + 1]))
            return false;
    *out = sql_value_map(a->heap, items, 2 * given->n);
    return true;
}

/* Converts an object, each of whose members must name a field. The other fields are NULL. */
static bool read_struct(struct arena *a, const struct doc *given, const struct sql_type *type,
                        struct sql_value *out)
{
    struct sql_value *fields = arena_array(a, struct sql_value, type->fields.n);

    for (int i = 0; i < given->n; i++) {
        const struct sql_name name = sql_json_name(a, given->v[i].name);
        enum sql_fit best = SQL_FIT_NONE;
        int at = -1;

        for (int k = 0; k < type->fields.n; k++) {
            const enum sql_fit fit = sql_name_fit(name, &type->fields.v[k]);

            if (fit > best) {
                best = fit;
                at = k;
            }
        }
        if (at < 0 || !sql_json_value(a, &given->v[i], type->fields.v[at].type, &fields[at]))
            return false;
    }
    *out = SQL_ITEMS_VALUE(SQL_STRUCT, fields, type->fields.n);
    return true;
}

bool sql_json_value(struct arena *a, const struct doc *given, const struct sql_type *type,
                    struct sql_value *out)
{
    *out = SQL_NULL_VALUE;
    /* Short JSON can take much memory: each {} in an array of a wide STRUCT gets all of its fields. */
    if (a->used > 4 * SQL_VALUE_BYTES_MAX)
        return false;
    switch (given->kind) {
    case DOC_NULL:
        return true;
    case DOC_FALSE:
    case DOC_TRUE:
        *out = SQL_INTEGER_VALUE(SQL_BOOLEAN, given->kind == DOC_TRUE);
        return type->kind == SQL_BOOLEAN;
    case DOC_NUMBER:
        return read_number(given, type, out);
    case DOC_STRING:
        return read_string(a, given->text, type, out);
    case DOC_ARRAY:
        return type->kind == SQL_ARRAY && read_array(a, given, type, out);
    case DOC_OBJECT:
        if (type->kind == SQL_MAP)
            return read_map(a, given, type, out);
        return type->kind == SQL_STRUCT && read_struct(a, given, type, out);
    }
    return false;
}
