#include "tools/sql/writing/encoder.h"
#include "base/text.h"
#include "tools/sql/common/value_text.h"
#include "tools/sql/syntax/functions.h"
#include "tools/sql/tables/headers.h"
#include "tools/sql/tables/json_fields.h"
#include "tools/sql/tables/result.h"
#include <stdlib.h>
#include <strings.h>

enum sql_role sql_role_of(const char *column)
{
    static const char *const names[] = {"partition", "offset", "timestamp", "key", "value", "headers"};
    enum sql_role role = 0;

    while (role < SQL_ROLE_FIELD && strcasecmp(column, names[role]) != 0)
        role++;
    return role;
}

bool sql_encoder_has_role(const struct sql_encoder *encoder, enum sql_role role)
{
    for (int i = 0; i < encoder->columns.n; i++)
        if (encoder->columns.v[i].role == role)
            return true;
    return false;
}

bool sql_encoder_check(const struct sql_encoder *encoder, struct slice place, struct sql_error *e)
{
    const struct sql_encoder_column *c = encoder->columns.v;

    for (int i = 0; i < encoder->columns.n; i++)
        for (int k = 0; k < i; k++)
            if (c[i].role == c[k].role &&
                (c[i].role != SQL_ROLE_FIELD || strcasecmp(c[i].name, c[k].name) == 0))
                return sql_fail_at(
                    e, place, "two columns would be written as %s; give one of them another name", c[i].name);
    if (sql_encoder_has_role(encoder, SQL_ROLE_OFFSET))
        return sql_fail_at(e, place,
                           "the broker chooses the offset of a record; give that column another name");
    if (sql_encoder_has_role(encoder, SQL_ROLE_VALUE) && sql_encoder_has_role(encoder, SQL_ROLE_FIELD))
        return sql_fail_at(e, place,
                           "the column `value` is the whole value of a record, which leaves no room for "
                           "other fields; give that column another name");
    return true;
}

static struct slice move_to_arena(struct arena *a, struct bytes *b)
{
    const struct slice copy = b->len > 0 ? arena_copy(a, bytes_slice(b)) : SLICE("");

    bytes_drop(b);
    return copy;
}

struct slice sql_encode_bytes(struct arena *a, const struct sql_value *value)
{
    struct bytes out = {.heap = a->heap};

    if (value->type == SQL_NULL)
        return SLICE_NULL;
    if (value->type == SQL_TEXT || value->type == SQL_BLOB || value->type == SQL_JSON)
        return value->bytes.len > 0 ? arena_copy(a, value->bytes) : SLICE("");
    sql_value_print(&out, value);
    return move_to_arena(a, &out);
}

static struct sql_value get_value(struct heap *heap, const struct sql_encoder_column *column,
                                  const struct sql_value *row)
{
    if (column->index < 0)
        return (struct sql_value){.type = SQL_NULL};
    return sql_result_value(heap, row[column->index], column->type);
}

static struct slice encode_fields(const struct sql_encoder *encoder, struct arena *a,
                                  const struct sql_value *row)
{
    struct bytes out = {.heap = a->heap};
    bool is_first = true;

    for (int i = 0; i < encoder->columns.n; i++) {
        const struct sql_encoder_column *column = &encoder->columns.v[i];
        const struct sql_value value = get_value(a->heap, column, row);

        if (column->role != SQL_ROLE_FIELD)
            continue;
        if (encoder->delimiter) {
            if (!is_first)
                bytes_add(&out, &encoder->delimiter, 1);
            sql_value_print_field(&out, &value, encoder->delimiter);
        } else {
            bytes_add(&out, is_first ? "{" : ",", 1);
            json_quote(&out, sql_column_field(&(struct sql_column){.name = column->name}));
            bytes_add(&out, ":", 1);
            sql_value_print_json(&(struct json){.out = &out}, NULL, &value);
        }
        is_first = false;
    }
    if (!encoder->delimiter)
        bytes_add(&out, "}", 1);
    return move_to_arena(a, &out);
}

/* Takes the JSON object that the column `headers` shows (decoder.h). */
static bool encode_headers(struct arena *a, struct slice text, struct sql_record *record, struct sql_error *e)
{
    struct sql_fields fields = {0};
    bool ok = !text.p || (sql_json_split(a, text, &fields) && slice_trim(text).p[0] == '{');
    struct sql_header *headers = arena_alloc(a, fields.n * sizeof(*headers));

    for (int i = 0; ok && i < fields.n; i++) {
        const struct sql_value value = sql_json_decode(a, fields.v[i].text);

        headers[i] = (struct sql_header){fields.v[i].name, sql_encode_bytes(a, &value)};
        ok = value.type != SQL_JSON || sql_header_parse_hex(a, value.bytes, &headers[i].value);
    }
    record->headers = headers;
    record->n_headers = fields.n;
    vector_drop(a->heap, &fields);
    return ok || sql_fail(e, "headers must be a JSON object of strings, such as '{\"source\": \"web\"}'");
}

/* librdkafka would replace the timestamp 0 with the current time. */
static bool encode_timestamp(const struct sql_value *value, int64_t *ms, struct sql_error *e)
{
    if (value->type == SQL_INTEGER)
        *ms = value->integer;
    else if (value->type != SQL_TEXT || !sql_date_parse(value->bytes, ms))
        *ms = 0;
    return *ms > 0 ||
           sql_fail(
               e,
               "a timestamp must be a positive number of milliseconds, or a date such as '2026-12-28T10:00'");
}

static bool encode_part(struct arena *a, enum sql_role role, const struct sql_value *value,
                        struct sql_record *record, struct sql_error *e)
{
    switch (role) {
    case SQL_ROLE_KEY:
        record->key = sql_encode_bytes(a, value);
        return true;
    case SQL_ROLE_VALUE:
        record->value = sql_encode_bytes(a, value);
        return true;
    case SQL_ROLE_HEADERS:
        return encode_headers(a, sql_encode_bytes(a, value), record, e);
    case SQL_ROLE_TIMESTAMP:
        return value->type == SQL_NULL ||
               (value->type == SQL_INTEGER && value->integer == record->timestamp) ||
               encode_timestamp(value, &record->timestamp, e);
    case SQL_ROLE_PARTITION:
        if (value->type != SQL_INTEGER || value->integer < 0 || value->integer > INT32_MAX)
            return value->type == SQL_NULL || sql_fail(e, "a partition must be an integer, 0 or higher");
        record->partition = (int32_t)value->integer;
        return true;
    default:
        return true;
    }
}

bool sql_encode(const struct sql_encoder *encoder, struct arena *a, const struct sql_value *row,
                struct sql_record *record, struct sql_error *e)
{
    for (int i = 0; i < encoder->columns.n; i++) {
        const struct sql_value value = get_value(a->heap, &encoder->columns.v[i], row);

        if (!encode_part(a, encoder->columns.v[i].role, &value, record, e))
            return false;
    }
    if (sql_encoder_has_role(encoder, SQL_ROLE_FIELD))
        record->value = encode_fields(encoder, a, row);
    return true;
}
