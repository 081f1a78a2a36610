/* Prints values as text and as JSON. */
#include "base/crypto/crypto.h"
#include "sql/types/calendar.h"
#include "sql/types/decimal.h"
#include <math.h>

static void print_text(struct bytes *out, const char *text)
{
    bytes_add(out, text, strlen(text));
}

/* Prints an ARRAY as [1, 2], and a MAP as {a=1, b=2}. */
static void print_collection(struct bytes *out, const struct sql_value *value, const struct sql_type *type)
{
    const bool is_map = value->kind == SQL_MAP;

    print_text(out, is_map ? "{" : "[");
    for (int i = 0; i < value->items.n; i++) {
        if (i)
            print_text(out, is_map && i % 2 ? "=" : ", ");
        sql_value_print(out, &value->items.v[i], sql_type_of_item(type, i));
    }
    print_text(out, is_map ? "}" : "]");
}

/* Prints a STRUCT as Kafka Connect does: Struct{A=1,B=2}, without the fields that are NULL. */
static void print_struct(struct bytes *out, const struct sql_value *value, const struct sql_type *type)
{
    print_text(out, "Struct{");
    for (int i = 0, n_printed = 0; i < value->items.n; i++) {
        if (value->items.v[i].kind == SQL_NULL)
            continue;
        bytes_printf(out, "%s%s=", n_printed++ ? "," : "", type->fields.v[i].name);
        sql_value_print(out, &value->items.v[i], type->fields.v[i].type);
    }
    print_text(out, "}");
}

void sql_value_print(struct bytes *out, const struct sql_value *value, const struct sql_type *type)
{
    switch (value->kind) {
    case SQL_BOOLEAN:
        print_text(out, value->integer ? "true" : "false");
        break;
    case SQL_INTEGER:
    case SQL_BIGINT:
    case SQL_DECIMAL:
        sql_decimal_print(out, value);
        break;
    case SQL_DOUBLE:
        sql_double_print(out, value->real);
        break;
    case SQL_STRING:
        bytes_add(out, value->bytes.p, value->bytes.len);
        break;
    case SQL_BYTES:
        base64_add(out, value->bytes);
        break;
    case SQL_DATE:
        sql_date_print(out, value->integer);
        break;
    case SQL_TIME:
        sql_time_print(out, value->integer);
        break;
    case SQL_TIMESTAMP:
        sql_timestamp_print(out, value->integer);
        break;
    case SQL_ARRAY:
    case SQL_MAP:
        print_collection(out, value, type);
        break;
    case SQL_STRUCT:
        print_struct(out, value, type);
        break;
    default:
        print_text(out, "null");
    }
}

static void print_json_string(struct bytes *out, const struct sql_value *value, const struct sql_type *type)
{
    struct bytes text;

    if (value->kind == SQL_STRING) {
        json_quote(out, value->bytes);
        return;
    }
    bytes_init(&text, out->heap);
    sql_value_print(&text, value, type);
    json_quote(out, bytes_slice(&text));
    bytes_drop(&text);
}

/* NULL, booleans and finite numbers are the same in JSON as in text. Other scalars become strings, as do a
 * MAP's keys. */
static void print_json(struct bytes *out, const struct sql_value *value, const struct sql_type *type)
{
    if (value->kind < SQL_DOUBLE || (value->kind == SQL_DOUBLE && isfinite(value->real))) {
        sql_value_print(out, value, type);
        return;
    }
    if (value->kind < SQL_ARRAY) {
        print_json_string(out, value, type);
        return;
    }
    print_text(out, value->kind == SQL_ARRAY ? "[" : "{");
    for (int i = 0; i < value->items.n; i++) {
        if (i)
            print_text(out, ",");
        if (value->kind == SQL_MAP)
            print_json_string(out, &value->items.v[i++], type->key);
        if (value->kind == SQL_STRUCT)
            json_quote(out, SLICE(type->fields.v[i].name));
        if (value->kind != SQL_ARRAY)
            print_text(out, ":");
        print_json(out, &value->items.v[i], sql_type_of_item(type, i));
    }
    print_text(out, value->kind == SQL_ARRAY ? "]" : "}");
}

void sql_value_print_json(struct json *j, const char *name, const struct sql_value *value,
                          const struct sql_type *type)
{
    json_raw(j, name, SLICE("")); /* writes only the comma and the name */
    print_json(j->out, value, type);
}
