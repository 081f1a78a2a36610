/* Reads a response of /query. For SELECT it is a JSON array with one item in each line, so that it can be
 * read while it grows:
 *
 *     [{"header":{"queryId":"…","schema":"`ID` STRING KEY, `TOTAL` INTEGER"}},
 *     {"row":{"columns":["a",1]}},
 *     {"finalMessage":"Limit Reached"}]                  or {"errorMessage":{…}}]
 *
 * For PRINT it is lines of text. */
#include "base/text/json_scan.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "sql/client/response.h"
#include "sql/syntax/parse.h"
#include "sql/syntax/token.h"
#include "sql/types/calendar.h"
#include <math.h>

/* ---- the header ---- */

/* Returns the type as which the client can read the values of `type`. JSON has a map's keys as text, from
 * which an ARRAY, a MAP or a STRUCT can't be read again, so such keys stay strings. */
static const struct sql_type *readable_type(struct arena *a, const struct sql_type *type)
{
    struct sql_fields fields = {0};

    switch (type->kind) {
    case SQL_ARRAY:
        return sql_type_array(a, readable_type(a, type->element));
    case SQL_MAP:
        return sql_type_map(a, type->key->kind < SQL_ARRAY ? type->key : sql_type_of(SQL_STRING),
                            readable_type(a, type->element));
    case SQL_STRUCT:
        each (field, type->fields)
            *vector_add(a, &fields) = (struct sql_field){field->name, .type = readable_type(a, field->type)};
        return sql_type_struct(a, fields);
    default:
        return type;
    }
}

/* Removes a column's type, and the comma after it, from the front of a header's schema. Sets *is_key if the
 * type is followed by KEY or PRIMARY KEY. Returns NULL if there is no valid type. */
static const struct sql_type *take_type(struct arena *a, struct slice *rest, bool *is_key)
{
    struct bytes text = {.heap = a->heap};
    int depth = 0;

    for (struct sql_token t;
         (t = sql_token_next(rest)).kind != SQL_TOKEN_END && (depth > 0 || !sql_token_is(t, ","));) {
        /* A column of the literal NULL has a type that the parser doesn't know. STRING can hold its only
         * value too. */
        const struct slice word = sql_token_is(t, "NULL") ? SLICE("STRING") : t.text;

        depth += sql_token_is(t, "< (") - sql_token_is(t, "> )");
        if (sql_token_is(t, "PRIMARY KEY"))
            *is_key = true;
        else
            bytes_printf(&text, "%.*s ", STR(word));
    }

    const struct sql_type *type =
        text.len > 0 ? sql_parse_type(a, arena_copy(a, bytes_slice(&text)), &(struct sql_error){0}) : NULL;

    bytes_drop(&text);
    return type ? readable_type(a, type) : NULL;
}

/* The API doesn't say which numbers are times, so their names decide. */
static bool is_name_of_time(const char *name)
{
    return sql_token_is((struct sql_token){.text = SLICE(name)}, "ROWTIME WINDOWSTART WINDOWEND");
}

/* Parses the columns in the header's schema, and begins the result. Returns false if the header is invalid,
 * or isn't the first. */
static bool read_header(struct sql_response *r, const struct doc *header)
{
    VECTOR(struct sql_result_column) columns = {0};

    for (struct slice rest = doc_string(doc_get(header, "schema")); rest.len > 0;) {
        const struct sql_token name = sql_token_next(&rest);
        struct sql_result_column *column = vector_add(r->arena, &columns);

        *column = (struct sql_result_column){0};
        if (!sql_token_is_name(name))
            return false;
        column->type = take_type(r->arena, &rest, &column->is_key);
        if (!column->type)
            return false;
        column->name = sql_token_value(r->arena, name);
        column->is_time = column->type->kind == SQL_BIGINT && is_name_of_time(column->name);
    }
    if (columns.n == 0 || r->has_begun)
        return false;
    sql_response_begin(r, (struct sql_result){.columns = columns.v,
                                              .n_columns = columns.n,
                                              .is_continuous = r->is_continuous,
                                              .is_table = doc_is(doc_get(header, "isTable"), DOC_TRUE)});
    return true;
}

/* ---- values: the reverse of sql_value_print_json() ---- */

/* Reads a DATE or a TIMESTAMP such as +10000-01-01, which CAST refuses. The calendar repeats every 400 years,
 * so the same day of a year near 2000 is parsed, and then moved by the days between the two years. Returns
 * false if the result doesn't fit the type. */
static bool read_distant_time(struct arena *a, struct slice text, const struct sql_type *type,
                              struct sql_value *out)
{
    const uint8_t *dash = memchr(text.p + 1, '-', text.len - 1);
    int64_t year, near_days, far_days, ms;

    if (!dash || !slice_int(slice_of(text.p, (size_t)(dash - text.p)), -999999999, 999999999, &year))
        return false;

    const int near_year = 2000 + (int)(year % 400);

    if (!sql_timestamp_parse(
            SLICE(arena_printf(a, "%d%.*s", near_year, (int)(text.p + text.len - dash), dash)), &ms) ||
        !date_to_days((struct date){near_year, 1, 1}, &near_days) ||
        !date_to_days((struct date){(int)year, 1, 1}, &far_days))
        return false;

    const __int128 moved = ms + (__int128)(far_days - near_days) * SQL_DAY_MS;

    *out = SQL_INTEGER_VALUE(type->kind, (int64_t)(type->kind == SQL_DATE ? moved / SQL_DAY_MS : moved));
    return type->kind == SQL_DATE ? out->integer == (int32_t)out->integer : out->integer == moved;
}

/* Reads a value that is no ARRAY, MAP or STRUCT from its text, which has no quotes. */
static bool read_scalar(struct arena *a, struct slice text, const struct sql_type *type,
                        struct sql_value *out)
{
    const struct sql_type *string = sql_type_of(SQL_STRING);
    const bool has_sign = slice_starts_with(text, "+") || slice_starts_with(text, "-");

    if (type->kind == SQL_DOUBLE && slice_is(text, "NaN"))
        *out = SQL_DOUBLE_VALUE(NAN);
    else if (type->kind == SQL_DOUBLE && (slice_is(text, "Infinity") || slice_is(text, "-Infinity")))
        *out = SQL_DOUBLE_VALUE(has_sign ? -INFINITY : INFINITY);
    else if ((type->kind == SQL_DATE || type->kind == SQL_TIMESTAMP) && has_sign)
        return read_distant_time(a, text, type, out);
    else
        return sql_can_cast(string, type) && sql_value_cast(a, &SQL_BYTES_VALUE(SQL_STRING, text), string,
                                                            type, out, &(struct sql_error){0});
    return true;
}

static bool read_value(struct arena *a, struct slice json, const struct sql_type *type,
                       struct sql_value *out);

/* Reads a STRUCT from a JSON object. A missing field is NULL, and an unknown field is an error. */
static bool read_struct(struct arena *a, struct slice json, const struct sql_type *type,
                        struct sql_value *out)
{
    const int n = type->fields.n;
    struct sql_value *values = arena_array(a, struct sql_value, n);
    int at = 0; /* fields usually come in their order */

    for (struct slice name, item; json_next(a, &json, &name, &item); at = (at + 1) % n) {
        int tries = 0;

        for (; tries < n && !slice_is(name, type->fields.v[at].name); tries++)
            at = (at + 1) % n;
        if (tries == n || !read_value(a, item, type->fields.v[at].type, &values[at]))
            return false;
    }
    *out = SQL_ITEMS_VALUE(SQL_STRUCT, values, n);
    return true;
}

static bool read_array_or_map(struct arena *a, struct slice json, const struct sql_type *type,
                              struct sql_value *out)
{
    const bool is_map = type->kind == SQL_MAP;
    VECTOR(struct sql_value) items = {0};

    for (struct slice key, item; json_next(a, &json, is_map ? &key : NULL, &item);) {
        if (is_map && !read_scalar(a, key, type->key, vector_add(a, &items)))
            return false;
        if (!read_value(a, item, type->element, vector_add(a, &items)))
            return false;
    }
    *out = is_map ? sql_value_map(a->heap, items.v, items.n) : SQL_ITEMS_VALUE(SQL_ARRAY, items.v, items.n);
    return true;
}

/* Reads a value of this type. `json` is known to be valid, and the type limits the depth of the recursion. */
static bool read_value(struct arena *a, struct slice json, const struct sql_type *type, struct sql_value *out)
{
    switch (json.p[0]) {
    case 'n':
        *out = SQL_NULL_VALUE;
        return true;
    case '[':
        return type->kind == SQL_ARRAY && read_array_or_map(a, json, type, out);
    case '{':
        if (type->kind == SQL_STRUCT)
            return read_struct(a, json, type, out);
        return type->kind == SQL_MAP && read_array_or_map(a, json, type, out);
    default:
        return read_scalar(a, json.p[0] == '"' ? json_unquote(a, json) : json, type, out);
    }
}

/* ---- lines ---- */

/* Passes the object of a "row" to the output. Returns false unless it has exactly the header's columns. */
static bool read_row(struct sql_response *r, struct arena *a, struct slice json)
{
    struct sql_value *values = arena_array(a, struct sql_value, r->result.n_columns);
    bool is_deleted = false;
    int n = 0;

    if (!r->has_begun || json.p[0] != '{')
        return false;
    for (struct slice name, member, item; json_next(a, &json, &name, &member);) {
        is_deleted |= slice_is(name, "tombstone") && slice_is(member, "true");
        if (!slice_is(name, "columns") || member.p[0] != '[')
            continue;
        for (; json_next(a, &member, NULL, &item); n++)
            if (n == r->result.n_columns || !read_value(a, item, r->result.columns[n].type, &values[n]))
                return false;
    }
    if (n == r->result.n_columns)
        r->output->row(r->output, &(struct sql_row){.values = values, .is_deleted = is_deleted});
    return n == r->result.n_columns;
}

/* weir's server adds the member "warning", with one notice in each line. */
static void give_notices(struct sql_response *r, const struct doc *object)
{
    for (struct slice rest = doc_string(doc_get(object, "warning")), line; slice_cut(&rest, '\n', &line);)
        r->output->notice(r->output, arena_str(r->arena, line));
}

/* Returns the line without the bracket or the comma that make it part of an array. */
static struct slice item_of(struct sql_response *r, struct slice line)
{
    line = slice_trim(line);
    if (slice_starts_with(line, "[") || slice_starts_with(line, ","))
        line = slice_of(line.p + 1, line.len - 1);
    if (line.len > 0)
        r->has_last_line = line.p[line.len - 1] == ']';
    if (line.len > 0 && (r->has_last_line || line.p[line.len - 1] == ','))
        line.len--;
    return line;
}

/* Reads one item of the response: a row, the header, an error or the final message. Returns false if the item
 * is invalid. Rows are many, so they are read without building a tree of their JSON. */
static bool read_item(struct sql_response *r, struct arena *scratch, struct slice text)
{
    struct slice rest = json_check(text);
    struct slice name, first;

    if (!rest.p || rest.p[0] != '{')
        return false;
    if (json_next(scratch, &rest, &name, &first) && slice_is(name, "row") && !slice_is(first, "null"))
        return read_row(r, scratch, first);

    const struct doc *item = sql_response_parse(scratch, text);
    const struct doc *header = doc_get(item, "header");
    const struct doc *error = doc_get(item, "errorMessage");

    if (doc_is(header, DOC_OBJECT) && !read_header(r, header))
        return false;
    give_notices(r, header);
    give_notices(r, item);
    if (doc_is(error, DOC_OBJECT) || doc_get(item, "error_code"))
        sql_response_read_error(r, error ?: item);
    return item != NULL;
}

/* Passes a line of PRINT to the output. A record's value may have line breaks, so a line that looks like an
 * error counts as one only if the response ends with it. */
static void read_printed_line(struct sql_response *r, struct arena *scratch, struct slice line, bool is_last)
{
    const struct doc *error = is_last ? sql_response_parse(scratch, line) : NULL;
    struct bytes text = {.heap = scratch->heap};

    if (doc_get(error, "error_code")) {
        sql_response_read_error(r, error);
        return;
    }
    if (!r->has_begun) {
        struct sql_result_column *column = arena_alloc(r->arena, sizeof(*column));

        *column = (struct sql_result_column){.name = "record", .type = sql_type_of(SQL_STRING)};
        sql_response_begin(r, (struct sql_result){.columns = column, .n_columns = 1, .is_continuous = true});
    }
    utf8_add(&text, line);
    if (text.len > 0)
        r->output->row(r->output,
                       &(struct sql_row){.values = &SQL_BYTES_VALUE(SQL_STRING, bytes_slice(&text))});
    bytes_drop(&text);
}

void sql_response_read_rows(struct sql_response *r, struct bytes *body, bool is_complete)
{
    const bool is_print = r->statement && r->statement->kind == SQL_STATEMENT_PRINT;
    struct arena scratch;
    size_t start = 0;

    if (is_complete && body->len > 0 && body->p[body->len - 1] != '\n')
        bytes_add(body, "\n", 1);
    arena_init(&scratch, body->heap, SIZE_MAX);
    for (; r->searched < body->len && !r->has_failed; r->searched++) {
        if (body->p[r->searched] != '\n')
            continue;

        const struct slice line = slice_of(body->p + start, r->searched - start);
        const struct slice item = item_of(r, line);
        const bool may_be_error = r->searched + 1 == body->len && slice_starts_with(line, "{");

        if (is_print && may_be_error &&
            !is_complete) /* Only the next bytes tell whether this is the last line. */
            break;
        if (is_print)
            read_printed_line(r, &scratch, line, may_be_error);
        else if (item.len > 0 && !read_item(r, &scratch, item))
            sql_response_refuse(r);
        arena_reset(&scratch);
        start = r->searched + 1;
    }
    arena_drop(&scratch);
    if (start > 0)
        memmove(body->p, body->p + start, body->len - start);
    body->len -= start;
    r->searched -= start;
    if (is_complete && !r->has_failed && !(r->has_begun && (is_print || r->has_last_line)))
        sql_response_refuse(r);
}
