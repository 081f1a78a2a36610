#include "tools/sql/tables/schema.h"
#include "base/text.h"
#include "base/utf8.h"
#include "tools/sql/tables/json_fields.h"
#include <ctype.h>

#define FIELD_PREFIX "value."
enum { SAMPLED_NAME_MAX = 255 };

/* Our name of each type, and then those of KSQL and other databases. */
static const char *const type_names[][6] = {
    [SQL_TYPE_ANY] = {"ANY"},
    [SQL_TYPE_INTEGER] = {"INTEGER", "INT", "BIGINT", "SMALLINT", "TINYINT"},
    [SQL_TYPE_REAL] = {"REAL", "DOUBLE", "FLOAT", "DECIMAL", "NUMERIC"},
    [SQL_TYPE_TEXT] = {"TEXT", "STRING", "VARCHAR", "CHAR"},
    [SQL_TYPE_BOOLEAN] = {"BOOLEAN", "BOOL"},
    [SQL_TYPE_TIMESTAMP] = {"TIMESTAMP"},
    [SQL_TYPE_JSON] = {"JSON", "ARRAY", "MAP", "STRUCT"},
};

const char *sql_type_name(enum sql_column_type type)
{
    return type_names[type][0];
}

void sql_schema_init(struct arena *a, struct sql_schema *out)
{
    static const struct sql_column built_in[SQL_BUILT_IN_COLUMNS] = {
        {.name = "partition", .type = SQL_TYPE_INTEGER},   {.name = "offset", .type = SQL_TYPE_INTEGER},
        {.name = "timestamp", .type = SQL_TYPE_TIMESTAMP}, {.name = "key", .type = SQL_TYPE_TEXT},
        {.name = "value", .type = SQL_TYPE_TEXT},          {.name = "headers", .type = SQL_TYPE_JSON},
    };

    *out = (struct sql_schema){0};
    for (int i = 0; i < SQL_BUILT_IN_COLUMNS; i++)
        *vector_add(a, out) = built_in[i];
}

int sql_schema_find(const struct sql_schema *schema, struct slice name)
{
    for (int i = 0; i < schema->n; i++)
        if (slice_is_caseless(name, schema->v[i].name))
            return i;
    return -1;
}

static bool has_prefix(struct slice name)
{
    return slice_is(slice_head(name, strlen(FIELD_PREFIX)), FIELD_PREFIX);
}

struct slice sql_column_field(const struct sql_column *column)
{
    return SLICE(column->name + (has_prefix(SLICE(column->name)) ? strlen(FIELD_PREFIX) : 0));
}

/* ---- declared columns ---- */

/* Only the first word counts, as in DECIMAL(9, 2) and ARRAY<INT>. */
static bool parse_type(struct slice text, enum sql_column_type *out, struct sql_error *e)
{
    struct slice word = {.p = text.p};

    while (word.len < text.len && isalnum(text.p[word.len]))
        word.len++;
    for (*out = SQL_TYPE_ANY; *out <= SQL_TYPE_JSON; ++*out)
        for (const char *const *name = type_names[*out]; *name; name++)
            if (slice_is_caseless(word, *name))
                return true;
    return sql_fail_at(e, text,
                       "there is no type %.*s; use INTEGER, REAL, TEXT, BOOLEAN, TIMESTAMP, JSON or ANY",
                       (int)text.len, text.p);
}

bool sql_schema_declare(struct arena *a, const struct sql_statement *create, struct sql_schema *out,
                        struct sql_error *e)
{
    int n_keys = 0;

    sql_schema_init(a, out);
    out->delimiter = create->properties.is_delimited ? create->properties.value_delimiter : 0;
    if (create->columns.n > SQL_FIELDS_MAX)
        return sql_fail_at(e, create->name_text, "at most %d columns can be declared", SQL_FIELDS_MAX);
    for (int i = 0; i < create->columns.n; i++) {
        const struct sql_column_definition *d = &create->columns.v[i];
        struct sql_column column = {.name = arena_str(a, SLICE(d->name)), .is_key = d->is_key};
        const int taken = sql_schema_find(out, SLICE(d->name));

        if (!parse_type(d->type, &column.type, e))
            return false;
        if (d->is_key && ++n_keys > 1)
            return sql_fail_at(e, d->text,
                               "only one column can be the key; key ->> 'name' reads a field of a JSON key");
        if (taken == SQL_COLUMN_KEY && d->is_key && column.type == SQL_TYPE_TEXT)
            continue;
        if (taken >= SQL_BUILT_IN_COLUMNS)
            return sql_fail_at(e, d->text, "the column %s is declared twice", d->name);
        if (taken >= 0)
            return sql_fail_at(
                e, d->text,
                "every topic has a column %s already; declare a field of that name as \"" FIELD_PREFIX "%s\"",
                d->name, d->name);
        *vector_add(a, out) = column;
    }
    return true;
}

/* ---- sampled columns ---- */

/* Returns the column of a field, which it adds if necessary. NULL: the field gets none. */
static struct sql_column *column_for_field(struct arena *a, struct arena *scratch, struct sql_schema *schema,
                                           struct slice field)
{
    if (field.len == 0 || field.len > SAMPLED_NAME_MAX || utf8_printable_len(field) < field.len)
        return NULL;
    const char *names[] = {arena_str(scratch, field),
                           arena_printf(scratch, FIELD_PREFIX "%.*s", (int)field.len, field.p)};
    for (int i = has_prefix(field) ? 1 : 0; i < 2; i++) {
        const int at = sql_schema_find(schema, SLICE(names[i]));

        if (at >= 0 && schema->v[at].is_sampled && strcmp(schema->v[at].name, names[i]) == 0)
            return &schema->v[at];
        if (at < 0 && schema->n < SQL_BUILT_IN_COLUMNS + SQL_FIELDS_MAX) {
            *vector_add(a, schema) =
                (struct sql_column){.name = arena_str(a, SLICE(names[i])), .is_sampled = true};
            return &schema->v[schema->n - 1];
        }
    }
    return NULL;
}

static enum sql_column_type common_type(unsigned seen)
{
    switch (seen & ~(1u << SQL_NULL)) {
    case 1 << SQL_INTEGER:
        return SQL_TYPE_INTEGER;
    case 1 << SQL_REAL:
    case 1 << SQL_REAL | 1 << SQL_INTEGER:
        return SQL_TYPE_REAL;
    case 1 << SQL_TEXT:
        return SQL_TYPE_TEXT;
    case 1 << SQL_BOOLEAN:
        return SQL_TYPE_BOOLEAN;
    case 1 << SQL_JSON:
        return SQL_TYPE_JSON;
    default:
        return SQL_TYPE_ANY;
    }
}

void sql_schema_sample(struct arena *a, struct sql_schema *schema, struct slice value)
{
    struct sql_fields fields = {0};
    struct arena scratch;

    arena_init(&scratch, a->heap, SIZE_MAX);
    (void)sql_json_split(&scratch, value, &fields);
    for (int i = 0; i < fields.n && i < SQL_FIELDS_MAX; i++) {
        struct sql_column *column = column_for_field(a, &scratch, schema, fields.v[i].name);

        if (!column)
            continue;
        column->types_seen |= 1u << sql_json_decode(&scratch, fields.v[i].text).type;
        column->type = common_type(column->types_seen);
    }
    vector_drop(a->heap, &fields);
    arena_drop(&scratch);
}
