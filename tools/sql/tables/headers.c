#include "tools/sql/tables/headers.h"
#include "base/check.h"
#include "base/text.h"
#include "tools/sql/tables/json_fields.h"
#include <ctype.h>
#include <stdlib.h>

bool sql_header_parse_hex(struct arena *a, struct slice json, struct slice *out)
{
    static const char prefix[] = "{\"hex\":\"";
    const char *text = arena_str(a, json);

    if (strncmp(text, prefix, strlen(prefix)) != 0)
        return false;
    *out = slice_of(arena_alloc(a, json.len), 0);
    for (text += strlen(prefix); isxdigit((uint8_t)text[0]) && isxdigit((uint8_t)text[1]); text += 2)
        out->p[out->len++] = (uint8_t)strtol((char[]){text[0], text[1], 0}, NULL, 16);
    return strcmp(text, "\"}") == 0;
}

static bool contains(struct slice bytes, const char *text)
{
    const size_t len = strlen(text);

    for (size_t at = 0; at + len <= bytes.len; at++)
        if (sqlite3_strnicmp((const char *)bytes.p + at, text, (int)len) == 0)
            return true;
    return false;
}

static bool header_contains(struct arena *a, const struct sql_field *header, const char *text)
{
    struct sql_value value = sql_json_decode(a, header->text);
    const bool has_bytes = value.type == SQL_TEXT ||
                           (value.type == SQL_JSON && sql_header_parse_hex(a, value.bytes, &value.bytes));

    return contains(header->name, text) || (has_bytes && contains(value.bytes, text));
}

static void call_headers_contain(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    const char *json = (const char *)sqlite3_value_text(argv[0]);
    const char *text = (const char *)sqlite3_value_text(argv[1]);
    struct sql_fields headers = {0};
    struct arena a;
    bool found = false;

    arena_init(&a, sqlite3_user_data(context), SIZE_MAX);
    if (json && text && sql_json_split(&a, SLICE(json), &headers))
        for (int i = 0; i < headers.n && !found; i++)
            found = header_contains(&a, &headers.v[i], text);
    vector_drop(a.heap, &headers);
    arena_drop(&a);
    sqlite3_result_int(context, found);
}

void sql_headers_register(sqlite3 *db, struct heap *heap)
{
    const int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS;
    const int rc =
        sqlite3_create_function(db, "headers_contain", 2, flags, heap, call_headers_contain, NULL, NULL);

    ASSERT(rc == SQLITE_OK); /* only a lack of memory can fail it */
}
