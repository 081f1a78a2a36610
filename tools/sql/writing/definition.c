/* Version 1:
 *
 *   {"version":1, "query":TEXT, "grace":MS, "delimiter":BYTE, "now":MS, "sources":[SOURCE, …]}
 *   SOURCE: {"name":TEXT, "topic":TEXT, "table":BOOLEAN, "delimiter":BYTE, "fields":[[name, type, is_sampled, is_key], …]}
 *
 * Version 2 has the same members, but its query decodes records. A weir that can't do that refuses it. */
#include "tools/sql/writing/definition.h"
#include "base/json.h"
#include <jansson.h>

enum { VERSION_RAW = 1, VERSION_DECODING = 2 };

struct definition {
    const char *query;
    json_int_t grace_ms, now_ms;
    int delimiter;
    bool is_raw;
    VECTOR(struct sql_source) sources;
};

static char get_delimiter(const struct sql_statement *statement)
{
    return statement->properties.is_delimited ? statement->properties.value_delimiter : 0;
}

static void format_source(struct json *j, const struct sql_source *source, bool with_sample)
{
    json_open(j, NULL, '{');
    json_str(j, "name", source->name);
    json_str(j, "topic", source->topic);
    json_bool(j, "table", source->is_table);
    json_int(j, "delimiter", source->schema.delimiter);
    json_open(j, "fields", '[');
    for (int i = SQL_BUILT_IN_COLUMNS; i < source->schema.n; i++) {
        const struct sql_column *column = &source->schema.v[i];

        if (column->is_sampled && !with_sample)
            continue;
        json_open(j, NULL, '[');
        json_str(j, NULL, column->name);
        json_str(j, NULL, sql_type_name(column->type));
        json_bool(j, NULL, column->is_sampled);
        json_bool(j, NULL, column->is_key);
        json_close(j, ']');
    }
    json_close(j, ']');
    json_close(j, '}');
}

const char *sql_definition_format(struct sql_database *d, const struct sql_statement *statement)
{
    struct bytes out = {.heap = d->heap};
    struct json j = {.out = &out};

    json_open(&j, NULL, '{');
    json_int(&j, "version", d->is_raw ? VERSION_RAW : VERSION_DECODING);
    json_text(&j, "query", statement->query);
    json_int(&j, "grace", statement->grace_ms);
    json_int(&j, "delimiter", get_delimiter(statement));
    json_int(&j, "now", d->now_ms);
    json_open(&j, "sources", '[');
    for (int i = 0; i < d->sources.n; i++)
        format_source(&j, d->sources.v[i], true);
    json_close(&j, ']');
    json_close(&j, '}');

    const char *text = arena_str(&d->arena, bytes_slice(&out));

    bytes_drop(&out);
    return text;
}

static bool parse_column(struct arena *a, json_t *json, struct sql_column *column)
{
    const char *name, *type;
    int is_sampled, is_key;

    if (json_unpack(json, "[ssbb]", &name, &type, &is_sampled, &is_key) != 0)
        return false;
    *column =
        (struct sql_column){.name = arena_str(a, SLICE(name)), .is_sampled = is_sampled, .is_key = is_key};
    for (column->type = 0; column->type <= SQL_TYPE_JSON; column->type++)
        if (strcmp(sql_type_name(column->type), type) == 0)
            return true;
    return false;
}

static bool parse_source(struct arena *a, json_t *json, struct sql_source *source)
{
    const char *name, *topic;
    int is_table, delimiter;
    json_t *fields;

    if (json_unpack(json, "{ss ss sb si so}", "name", &name, "topic", &topic, "table", &is_table, "delimiter",
                    &delimiter, "fields", &fields) != 0 ||
        json_array_size(fields) > SQL_FIELDS_MAX)
        return false;
    *source = (struct sql_source){
        .name = arena_str(a, SLICE(name)), .topic = arena_str(a, SLICE(topic)), .is_table = is_table};
    sql_schema_init(a, &source->schema);
    source->schema.delimiter = (char)delimiter;
    for (size_t i = 0; i < json_array_size(fields); i++)
        if (!parse_column(a, json_array_get(fields, i), vector_add(a, &source->schema)))
            return false;
    return true;
}

static bool parse_definition(struct arena *a, const char *text, struct definition *out, struct sql_error *e)
{
    json_t *json = json_loads(text, 0, NULL), *sources;
    int version;
    bool ok = json_unpack(json, "{si ss sI si sI so}", "version", &version, "query", &out->query, "grace",
                          &out->grace_ms, "delimiter", &out->delimiter, "now", &out->now_ms, "sources",
                          &sources) == 0 &&
              (version == VERSION_RAW || version == VERSION_DECODING);

    out->is_raw = ok && version == VERSION_RAW;
    if (ok)
        out->query = arena_str(a, SLICE(out->query));
    for (size_t i = 0; ok && i < json_array_size(sources); i++)
        ok = parse_source(a, json_array_get(sources, i), vector_add(a, &out->sources));
    json_decref(json);
    return ok ||
           sql_fail(e,
                    "the query's state has an unknown format; a newer version of weir may have written it");
}

bool sql_definition_apply(struct sql_database *d, const char *text, struct sql_error *e)
{
    struct definition definition = {0};

    if (!parse_definition(&d->arena, text, &definition, e))
        return false;
    d->now_ms = definition.now_ms;
    d->is_raw = definition.is_raw;
    d->sources.n = 0;
    for (int i = 0; i < definition.sources.n; i++)
        *vector_add(&d->arena, &d->sources) = &definition.sources.v[i];
    return true;
}

/* Unlike sql_same_tokens(), this compares the case, too: it matters in the names of topics and of fields. */
static bool is_same_text(struct slice a, struct slice b)
{
    struct sql_token token;

    do {
        token = sql_token_next(&a);
        if (!slice_eq(token.text, sql_token_next(&b).text))
            return false;
    } while (token.kind != SQL_TOKEN_END);
    return true;
}

static bool is_same_declaration(struct heap *heap, const struct sql_source *a, const struct sql_source *b)
{
    struct bytes text_a = {.heap = heap}, text_b = {.heap = heap};

    format_source(&(struct json){.out = &text_a}, a, false);
    format_source(&(struct json){.out = &text_b}, b, false);

    const bool is_same = slice_eq(bytes_slice(&text_a), bytes_slice(&text_b));

    bytes_drop(&text_a);
    bytes_drop(&text_b);
    return is_same;
}

bool sql_definition_compare(struct sql_database *d, const struct sql_statement *statement, const char *text,
                            bool *matches, struct sql_error *e)
{
    struct definition old = {0};

    if (!parse_definition(&d->arena, text, &old, e))
        return false;
    *matches = is_same_text(SLICE(old.query), statement->query) && old.grace_ms == statement->grace_ms &&
               old.delimiter == get_delimiter(statement);
    for (int i = 0; *matches && i < old.sources.n; i++) {
        const struct sql_source *source = sql_source_find(d, old.sources.v[i].name, SLICE_NULL, e);

        if (!source)
            return false;
        *matches = is_same_declaration(d->heap, source, &old.sources.v[i]);
    }
    return true;
}
