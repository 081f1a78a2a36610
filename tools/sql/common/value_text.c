#include "tools/sql/common/value_text.h"
#include "base/utf8.h"
#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* SQLite has no NaN: it gives NULL instead. */
static void print_real(struct bytes *out, double real)
{
    char text[64];

    if (isinf(real)) {
        bytes_printf(out, "%s9e999", real < 0 ? "-" : "");
        return;
    }
    for (int digits = isnormal(real) ? DBL_DIG : 1; digits <= DBL_DECIMAL_DIG; digits++) {
        snprintf(text, sizeof(text), "%.*g", digits, real);
        if (strtod(text, NULL) == real)
            break;
    }
    bytes_printf(out, "%s%s", text, strpbrk(text, ".e") ? "" : ".0");
}

static void print_hex(struct bytes *out, const char *before, struct slice bytes, const char *after)
{
    static const char digits[] = "0123456789abcdef";

    bytes_add(out, before, strlen(before));
    for (size_t i = 0; i < bytes.len; i++)
        bytes_add(out, (char[]){digits[bytes.p[i] >> 4], digits[bytes.p[i] & 15]}, 2);
    bytes_add(out, after, strlen(after));
}

static void print_without_blanks(struct bytes *out, struct slice json)
{
    uint8_t *to = bytes_more(out, json.len);
    bool in_string = false, is_escaped = false;

    for (size_t i = 0; i < json.len; i++) {
        uint8_t c = json.p[i];

        if (in_string || c > ' ')
            *to++ = c;
        else
            out->len--;
        in_string ^= c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
    }
}

void sql_value_print(struct bytes *out, const struct sql_value *value)
{
    switch (value->type) {
    case SQL_NULL:
        break;
    case SQL_INTEGER:
        bytes_printf(out, "%" PRId64, value->integer);
        break;
    case SQL_REAL:
        print_real(out, value->real);
        break;
    case SQL_TEXT:
        bytes_add(out, value->bytes.p, value->bytes.len);
        break;
    case SQL_BLOB:
        print_hex(out, "x'", value->bytes, "'");
        break;
    case SQL_BOOLEAN:
        bytes_printf(out, "%s", value->integer ? "true" : "false");
        break;
    case SQL_JSON:
        print_without_blanks(out, value->bytes);
        break;
    }
}

void sql_value_print_json(struct json *j, const char *name, const struct sql_value *value)
{
    bool is_text = value->type == SQL_TEXT || value->type == SQL_JSON;

    json_raw(j, name, SLICE("")); /* only the comma and the name */
    if (value->type == SQL_NULL)
        bytes_printf(j->out, "null");
    else if (value->type == SQL_BLOB || (is_text && value->bytes.len > 0 && !utf8_ok(value->bytes)))
        print_hex(j->out, "{\"hex\":\"", value->bytes, "\"}");
    else if (value->type == SQL_TEXT)
        json_quote(j->out, value->bytes);
    else
        sql_value_print(j->out, value);
}

void sql_value_print_field(struct bytes *out, const struct sql_value *value, char delimiter)
{
    size_t start = out->len;

    sql_value_print(out, value);
    bool needs_quotes = false;
    for (size_t i = start; i < out->len && !needs_quotes; i++)
        needs_quotes = out->p[i] == (uint8_t)delimiter || memchr("\"\r\n", out->p[i], 3);
    if (out->len == start && value->type != SQL_NULL)
        bytes_add(out, "\"\"", 2);
    if (!needs_quotes)
        return;

    struct slice text = heap_copy(out->heap, slice_of(out->p + start, out->len - start));
    out->len = start;
    bytes_add(out, "\"", 1);
    for (size_t i = 0; i < text.len; i++) {
        bytes_add(out, text.p + i, 1);
        if (text.p[i] == '"')
            bytes_add(out, "\"", 1);
    }
    bytes_add(out, "\"", 1);
    heap_free(out->heap, text.p);
}
