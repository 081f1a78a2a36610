/* The stored form of a source, version 1. It is a JSON object, which leaves out what is false, 0 or NULL:
 *
 *   source  {"version":1, the attributes below, "key":serde, "value":serde, "columns":[column…]}
 *   serde   {"format":"JSON", the attributes below, "reader_ids":[id…]}
 *   column  a field, with the attributes below
 *   field   a type, with "name" and "keeps_case"
 *   type    {"type":"DECIMAL", "precision", "scale", "holds_times", "units_per_ms", "key":type, "element":type, "fields":[field…]}
 *
 * The enums among the attributes are stored as their numbers. Unknown members are ignored. */
#include "sql/formats/format.h"

enum { VERSION = 1 };
#define DURATION_MAX (INT64_C(1) << 53)

/* A member of a struct that is saved as a JSON member. A NUMBER whose `min` is above 0 is required. */
struct attribute {
    const char *name;
    size_t offset, size;
    enum { TEXT, FLAG, NUMBER } kind;
    int64_t min, max;
};
#define AT(type, member) .offset = offsetof(struct type, member), sizeof(((struct type *)0)->member)

static const struct attribute source_attributes[] = {
    {"name", AT(sql_source, name), TEXT},
    {"topic", AT(sql_source, topic), TEXT},
    {"table", AT(sql_source, is_table), FLAG},
    {"read_only", AT(sql_source, is_read_only), FLAG},
    {"derived", AT(sql_source, is_derived), FLAG},
    {"undeclared", AT(sql_source, is_undeclared), FLAG},
    {"shows_tombstones", AT(sql_source, shows_tombstones), FLAG},
    {"window", AT(sql_source, window.kind), NUMBER, 0, SQL_WINDOW_SESSION},
    {"window_size_ms", AT(sql_source, window.size_ms), NUMBER, 0, DURATION_MAX},
    {"window_advance_ms", AT(sql_source, window.advance_ms), NUMBER, 0, DURATION_MAX},
    {"window_retention_ms", AT(sql_source, window.retention_ms), NUMBER, SQL_UNSET, DURATION_MAX},
    {"window_grace_ms", AT(sql_source, window.grace_ms), NUMBER, SQL_UNSET, DURATION_MAX},
    {"timestamp", AT(sql_source, timestamp_column), TEXT},
    {"timestamp_format", AT(sql_source, timestamp_format), TEXT},
    {"partitions", AT(sql_source, partitions), NUMBER, 0, INT32_MAX},
    {"replicas", AT(sql_source, replicas), NUMBER, -1, INT16_MAX},
    {"retention_ms", AT(sql_source, retention_ms), NUMBER, -1, INT64_MAX},
    {0},
};
static const struct attribute serde_attributes[] = {
    {"unwrapped", AT(sql_serde, is_unwrapped), FLAG},
    {"delimiter", AT(sql_serde, delimiter), NUMBER, 0, INT8_MAX},
    {"schema_name", AT(sql_serde, schema_name), TEXT},
    {"schema_id", AT(sql_serde, schema_id), NUMBER, 0, INT32_MAX},
    {"nullables", AT(sql_serde, nullables), NUMBER, 0, SQL_NULL_AS_WRAPPER},
    {"sampled", AT(sql_serde, is_sampled), FLAG},
    {"from_subject", AT(sql_serde, is_from_subject), FLAG},
    {"envelope", AT(sql_serde, envelope), TEXT},
    {0},
};
static const struct attribute column_attributes[] = {
    {"part", AT(sql_column, part), NUMBER, 0, SQL_IN_HEADERS},
    {"header", AT(sql_column, header), TEXT},
    {"member", AT(sql_column, member), TEXT},
    {0},
};
static const struct attribute field_attributes[] = {
    {"name", AT(sql_field, name), TEXT},
    {"keeps_case", AT(sql_field, keeps_case), FLAG},
    {0},
};
static const struct attribute decimal_attributes[] = {
    {"precision", AT(sql_type, precision), NUMBER, 1, SQL_PRECISION_MAX},
    {"scale", AT(sql_type, scale), NUMBER, 0, SQL_PRECISION_MAX},
    {0},
};

static const struct attribute bigint_attributes[] = {
    {"units_per_ms", AT(sql_type, units_per_ms), NUMBER, 0, 1000000},
    {0},
};

/* An attribute's bytes, in each size that a struct's member can have. */
union attribute_value {
    const char *text;
    bool flag;
    uint8_t small;
    int32_t medium;
    int64_t large;
};

/* ---- saving ---- */

static void save_attributes(struct json *j, const struct attribute *table, const void *from)
{
    for (const struct attribute *t = table; t->name; t++) {
        union attribute_value v = {.large = 0};

        memcpy(&v, (const char *)from + t->offset, t->size);
        if (v.large == 0)
            continue;
        if (t->kind == TEXT)
            json_str(j, t->name, v.text);
        else if (t->kind == FLAG)
            json_bool(j, t->name, v.flag);
        else if (t->size == sizeof(v.small))
            json_int(j, t->name, v.small);
        else if (t->size == sizeof(v.medium))
            json_int(j, t->name, v.medium);
        else
            json_int(j, t->name, v.large);
    }
}

/* Saves a type, with the field's name if it has one. `column` is NULL unless the field is a column. */
static void save_field(struct json *j, const char *name, struct sql_field field,
                       const struct sql_column *column)
{
    const struct sql_type *t = field.type;

    json_open(j, name, '{');
    save_attributes(j, field_attributes, &field);
    if (column)
        save_attributes(j, column_attributes, column);
    json_str(j, "type", sql_kind_name(t->kind));
    save_attributes(j, decimal_attributes, t);
    save_attributes(j, bigint_attributes, t);
    if (t->holds_times)
        json_bool(j, "holds_times", true);
    if (t->key)
        save_field(j, "key", (struct sql_field){.type = t->key}, NULL);
    if (t->element)
        save_field(j, "element", (struct sql_field){.type = t->element}, NULL);
    if (t->kind == SQL_STRUCT) {
        json_open(j, "fields", '[');
        each_value (member, t->fields)
            save_field(j, NULL, member, NULL);
        json_close(j, ']');
    }
    json_close(j, '}');
}

static void save_serde(struct json *j, const char *name, const struct sql_serde *serde)
{
    json_open(j, name, '{');
    json_str(j, "format", sql_serde_name(serde->kind));
    save_attributes(j, serde_attributes, serde);
    if (serde->reader_ids[0]) {
        json_open(j, "reader_ids", '[');
        for (int i = 0; i < SQL_READERS_MAX && serde->reader_ids[i]; i++)
            json_int(j, NULL, serde->reader_ids[i]);
        json_close(j, ']');
    }
    json_close(j, '}');
}

void sql_source_save(struct json *j, const char *name, const struct sql_source *source)
{
    json_open(j, name, '{');
    json_int(j, "version", VERSION);
    save_attributes(j, source_attributes, source);
    save_serde(j, "key", &source->key);
    save_serde(j, "value", &source->value);
    json_open(j, "columns", '[');
    each (column, source->columns)
        save_field(j, NULL, column->field, column);
    json_close(j, ']');
    json_close(j, '}');
}

/* ---- loading ---- */

/* Sets the members of the struct `to` that `table` lists. Returns false if one is invalid, or required and
 * missing. */
static bool load_attributes(struct arena *a, const struct doc *saved, const struct attribute *table, void *to)
{
    for (const struct attribute *t = table; t->name; t++) {
        const struct doc *given = doc_get(saved, t->name);
        int64_t number = 0;

        if (!given && t->min > 0)
            return false;
        if (!given)
            continue;
        if (t->kind == NUMBER && !doc_int(given, t->min, t->max, &number))
            return false;
        if (t->kind != NUMBER && given->kind != (t->kind == TEXT ? DOC_STRING : DOC_TRUE))
            return false;

        union attribute_value v = {.large = number};

        if (t->kind == TEXT)
            v.text = arena_str(a, given->text);
        else if (t->kind == FLAG)
            v.flag = true;
        else if (t->size == sizeof(v.small))
            v.small = (uint8_t)number;
        else if (t->size == sizeof(v.medium))
            v.medium = (int32_t)number;
        memcpy((char *)to + t->offset, &v, t->size);
    }
    return true;
}

static bool load_field(struct arena *a, const struct doc *saved, int depth, struct sql_field *out);

static const struct sql_type *load_type(struct arena *a, const struct doc *saved, int depth)
{
    const char *name = doc_str(doc_get(saved, "type")) ?: "";
    const struct doc *fields = doc_get(saved, "fields");
    struct sql_type t = {0};

    while (t.kind < SQL_KINDS && strcmp(name, sql_kind_name(t.kind)) != 0)
        t.kind++;
    if (t.kind == SQL_KINDS || depth == SQL_DEPTH_MAX)
        return NULL;
    switch (t.kind) {
    case SQL_BIGINT:
        if (!load_attributes(a, saved, bigint_attributes, &t))
            return NULL;
        return t.units_per_ms ? sql_type_bigint_of_times(a, t.units_per_ms) : sql_type_of(SQL_BIGINT);
    case SQL_DECIMAL:
        if (!load_attributes(a, saved, decimal_attributes, &t) || t.scale > t.precision)
            return NULL;
        return sql_type_decimal(a, t.precision, t.scale);
    case SQL_STRING:
        return doc_is(doc_get(saved, "holds_times"), DOC_TRUE) ? sql_type_string_of_times()
                                                               : sql_type_of(SQL_STRING);
    case SQL_ARRAY:
        t.element = load_type(a, doc_get(saved, "element"), depth + 1);
        return t.element ? sql_type_array(a, t.element) : NULL;
    case SQL_MAP:
        t.key = load_type(a, doc_get(saved, "key"), depth + 1);
        t.element = load_type(a, doc_get(saved, "element"), depth + 1);
        return t.key && t.element ? sql_type_map(a, t.key, t.element) : NULL;
    case SQL_STRUCT:
        for (int i = 0; i < doc_length(fields); i++)
            if (!load_field(a, doc_at(fields, i), depth + 1, vector_add(a, &t.fields)))
                return NULL;
        return sql_type_struct(a, t.fields);
    default:
        return sql_type_of(t.kind);
    }
}

static bool load_field(struct arena *a, const struct doc *saved, int depth, struct sql_field *out)
{
    out->type = load_type(a, saved, depth);
    return out->type && load_attributes(a, saved, field_attributes, out) && out->name;
}

static bool load_serde(struct arena *a, const struct doc *saved, struct sql_serde *out)
{
    const struct doc *readers = doc_get(saved, "reader_ids");
    int64_t id;

    for (int i = 0; i < doc_length(readers); i++) {
        if (i == SQL_READERS_MAX || !doc_int(doc_at(readers, i), 1, INT32_MAX, &id))
            return false;
        out->reader_ids[i] = (int32_t)id;
    }
    return sql_serde_by_name(doc_str(doc_get(saved, "format")) ?: "", &out->kind) &&
           load_attributes(a, saved, serde_attributes, out);
}

static bool load_source(struct arena *a, const struct doc *saved, struct sql_source *s)
{
    const struct doc *columns = doc_get(saved, "columns");

    for (int i = 0; i < doc_length(columns); i++) {
        struct sql_column *c = vector_add(a, &s->columns);

        if (!load_field(a, doc_at(columns, i), 0, &c->field) ||
            !load_attributes(a, doc_at(columns, i), column_attributes, c))
            return false;
    }
    return load_attributes(a, saved, source_attributes, s) && s->name && s->topic &&
           (!s->window.kind || s->window.size_ms > 0) && load_serde(a, doc_get(saved, "key"), &s->key) &&
           load_serde(a, doc_get(saved, "value"), &s->value);
}

struct sql_source *sql_source_load(struct arena *a, const struct doc *saved, struct sql_error *e)
{
    struct sql_source *s = arena_alloc(a, sizeof(*s));

    if (doc_int_or_zero(doc_get(saved, "version")) == VERSION && load_source(a, saved, s))
        return sql_source_check(a, s, e) ? s : NULL;
    sql_fail(e, "a stored stream or table is damaged, or a newer release of weir has written it");
    return NULL;
}
