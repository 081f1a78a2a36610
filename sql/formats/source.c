/* The columns of a source, and what holds for every source, wherever it comes from. */
#include "metadata/topic_name.h"
#include "sql/formats/format.h"
#include "sql/functions/time_pattern.h"

enum { TYPES_MAX = 100000 }; /* the most types in all columns of a source, counting the nested ones */

/* ---- pseudo columns ---- */

static const struct sql_type integer_type = {.kind = SQL_INTEGER}, bigint_type = {.kind = SQL_BIGINT},
                             string_type = {.kind = SQL_STRING}, bytes_type = {.kind = SQL_BYTES};
static const struct sql_field header_fields[] = {{"KEY", &string_type, false}, {"VALUE", &bytes_type, false}};
static const struct sql_type header_type = {
    SQL_STRUCT, .fields = {.v = (struct sql_field *)header_fields, .n = 2, .capacity = 2}};
static const struct sql_type headers_type = {SQL_ARRAY, .element = &header_type};

static const struct sql_field pseudo_fields[SQL_PSEUDO_COLUMNS] = {
    [SQL_ROWTIME] = {.name = "ROWTIME", .type = &bigint_type},
    [SQL_ROWPARTITION] = {.name = "ROWPARTITION", .type = &integer_type},
    [SQL_ROWOFFSET] = {.name = "ROWOFFSET", .type = &bigint_type},
    [SQL_WINDOWSTART] = {.name = "WINDOWSTART", .type = &bigint_type},
    [SQL_WINDOWEND] = {.name = "WINDOWEND", .type = &bigint_type},
    [SQL_ROWKEY_BYTES] = {.name = "ROWKEY_BYTES", .type = &bytes_type},
    [SQL_ROWVALUE_BYTES] = {.name = "ROWVALUE_BYTES", .type = &bytes_type},
    [SQL_ROWKEY_TEXT] = {.name = "ROWKEY_TEXT", .type = &string_type},
    [SQL_ROWVALUE_TEXT] = {.name = "ROWVALUE_TEXT", .type = &string_type},
    [SQL_ROWHEADERS] = {.name = "ROWHEADERS", .type = &headers_type},
};

const struct sql_field *sql_pseudo_field(enum sql_pseudo_column column)
{
    return &pseudo_fields[column];
}

/* Returns true if a query couldn't tell the field from a pseudo column. A name from records matches in any
 * case. */
static bool hides_pseudo_column(const struct sql_field *f)
{
    for (int i = 0; i < SQL_PSEUDO_COLUMNS; i++) {
        const char *pseudo = pseudo_fields[i].name;

        if ((f->keeps_case ? strcasecmp(f->name, pseudo) : strcmp(f->name, pseudo)) == 0)
            return true;
    }
    return false;
}

static void add_to_scope(struct sql_scope *scope, struct sql_scope_column column)
{
    *vector_add(scope->context->arena, &scope->columns) = column;
}

const struct sql_demand *sql_source_add_to_scope(const struct sql_source *source, const char *qualifier,
                                                 int first_slot, struct sql_scope *scope)
{
    const struct sql_column *columns = source->columns.v;
    const int n = source->columns.n;
    const char *empty_topic = source->lacks_sample ? source->topic : NULL;
    struct sql_demand *demands = arena_array(scope->context->arena, struct sql_demand, n);

    for (int i = 0; i < n; i++)
        if (columns[i].part == SQL_IN_KEY)
            add_to_scope(scope, (struct sql_scope_column){qualifier, columns[i].field, first_slot + i,
                                                          .demand = &demands[i]});
    for (int i = SQL_WINDOWSTART; i <= SQL_WINDOWEND && source->window.kind; i++)
        add_to_scope(scope, (struct sql_scope_column){qualifier, pseudo_fields[i], first_slot + n + i,
                                                      .is_time = true});
    for (int i = 0; i < n; i++)
        if (columns[i].part != SQL_IN_KEY)
            add_to_scope(scope, (struct sql_scope_column){qualifier, columns[i].field, first_slot + i,
                                                          .demand = &demands[i], .empty_topic = empty_topic});
    for (int i = 0; i < SQL_PSEUDO_COLUMNS; i++)
        if (i != SQL_WINDOWSTART && i != SQL_WINDOWEND)
            add_to_scope(scope, (struct sql_scope_column){qualifier, pseudo_fields[i], first_slot + n + i,
                                                          .is_hidden = true, .is_time = i == SQL_ROWTIME});
    return demands;
}

/* ---- the key and the value ---- */

const struct sql_serde *sql_part_serde(const struct sql_source *source, enum sql_column_part part)
{
    return part == SQL_IN_KEY ? &source->key : &source->value;
}

const char *sql_part_name(enum sql_column_part part)
{
    if (part == SQL_IN_KEY)
        return "key";
    return part == SQL_IN_VALUE ? "value" : "headers";
}

const char *sql_part_subject(struct arena *a, const struct sql_source *source, enum sql_column_part part)
{
    return arena_printf(a, "%s-%s", source->topic, sql_part_name(part));
}

struct sql_fields sql_part_fields(struct arena *a, const struct sql_source *source, enum sql_column_part part,
                                  const bool *is_used)
{
    struct sql_fields fields = {0};

    for (int i = 0; i < source->columns.n; i++) {
        const struct sql_column *c = &source->columns.v[i];

        if (c->part == part && (!is_used || is_used[i]))
            *vector_add(a, &fields) =
                (struct sql_field){c->member ?: c->field.name, c->field.type, c->field.keeps_case};
    }
    return fields;
}

const struct sql_type *sql_part_type(struct arena *a, const struct sql_serde *serde, struct sql_fields fields)
{
    return serde->is_unwrapped && fields.n == 1 ? fields.v[0].type : sql_type_struct(a, fields);
}

/* Returns the first of name_1, name_2 and so on that no field has. */
static const char *find_free_name(struct arena *a, const struct sql_fields *fields, const char *name)
{
    for (int number = 1;; number++) {
        const char *other = arena_printf(a, "%s_%d", name, number);
        int i = 0;

        while (i < fields->n && strcmp(fields->v[i].name, other) != 0)
            i++;
        if (i == fields->n)
            return other;
    }
}

void sql_part_add_columns(struct arena *a, struct sql_source *source, enum sql_column_part part,
                          const struct sql_type *type)
{
    const bool is_unwrapped = sql_part_serde(source, part)->is_unwrapped;
    const struct sql_field whole = {part == SQL_IN_KEY ? "ROWKEY" : "ROWVAL", type, false};

    for (int i = 0; i < (is_unwrapped ? 1 : type->fields.n); i++) {
        struct sql_column c = {.field = is_unwrapped ? whole : type->fields.v[i], .part = part};

        if (hides_pseudo_column(&c.field) ||
            (c.field.keeps_case && strcasecmp(c.field.name, "ROWKEY") == 0)) {
            c.member = c.field.name;
            c.field.name = find_free_name(a, &type->fields, c.member);
        }
        *vector_insert(a, &source->columns, part == SQL_IN_KEY ? i : source->columns.n) = c;
    }
}

int sql_source_find(const struct sql_source *source, const char *name)
{
    for (int i = 0; i < source->columns.n; i++)
        if (strcmp(source->columns.v[i].field.name, name) == 0)
            return i;
    return -1;
}

const char *sql_source_cleanup_policy(const struct sql_source *source)
{
    if (!source->is_table)
        return "delete";
    return source->window.kind ? "compact,delete" : "compact"; /* Old windows must expire. */
}

/* ---- checks ---- */

struct type_check {
    const struct sql_column *column;
    const struct sql_serde *serde;
    int n_types;
};

/* Checks that the column's format can store the type `t`, which lies `depth` levels deep in the column. */
static bool check_type(struct type_check *c, const struct sql_type *t, int depth, struct sql_error *e)
{
    const struct sql_format *format = sql_format_of(c->serde->kind);
    const char *name = c->column->field.name;
    const bool is_key = c->column->part == SQL_IN_KEY;

    if (++c->n_types > TYPES_MAX || t->fields.n > SQL_FIELDS_MAX || depth >= SQL_DEPTH_MAX / 2)
        return sql_fail(e, "the type of the column %s is too large", name);
    if (t->kind == SQL_NULL)
        return sql_fail(e, "a NULL in the column %s has no type; give it one with CAST", name);
    if (format->refused_kinds >> t->kind & 1)
        return sql_fail(
            e, "the format %s has no %s, which the column %s needs; choose another %s_FORMAT, such as 'JSON'",
            format->name, sql_kind_name(t->kind), name, is_key ? "KEY" : "VALUE");
    if (t->key && is_key && !c->serde->is_sampled)
        return sql_fail(e, "the key column %s can't have a MAP, because equal maps may have different bytes",
                        name);
    if (t->key && t->key->kind != SQL_STRING)
        return sql_fail(e, "in a topic, the keys of the MAP in the column %s must be of the type STRING",
                        name);
    each (field, t->fields)
        if (!check_type(c, field->type, depth + 1, e))
            return false;
    return (!t->key || check_type(c, t->key, depth + 1, e)) &&
           (!t->element || check_type(c, t->element, depth + 1, e));
}

/* Checks the type of a HEADER or HEADERS column, and that no earlier column has one of the same headers. */
static bool check_header_column(const struct sql_source *s, const struct sql_column *c, struct sql_error *e)
{
    if (!sql_type_equal(c->field.type, c->header ? &bytes_type : &headers_type))
        return sql_fail(e, "the header column %s must be of the type %s", c->field.name,
                        c->header ? "BYTES" : "ARRAY<STRUCT<key STRING, value BYTES>>");
    for (const struct sql_column *other = s->columns.v; other < c; other++)
        if (other->part == SQL_IN_HEADERS &&
            (!other->header || !c->header || strcmp(other->header, c->header) == 0))
            return sql_fail(e, "the columns %s and %s have the same header", other->field.name,
                            c->field.name);
    return true;
}

static bool check_columns(const struct sql_source *s, struct sql_error *e)
{
    struct type_check check = {0};

    if (s->columns.n > SQL_FIELDS_MAX)
        return sql_fail(e, "%s has more than %d columns", s->name, SQL_FIELDS_MAX);
    for (int i = 0; i < s->columns.n; i++) {
        const struct sql_column *c = &s->columns.v[i];

        check.column = c;
        check.serde = sql_part_serde(s, c->part);
        if (hides_pseudo_column(&c->field))
            return sql_fail(e, "%s is the name of a pseudo column; give the column another name",
                            c->field.name);
        if (sql_source_find(s, c->field.name) < i)
            return sql_fail(e, "%s has two columns with the name %s", s->name, c->field.name);
        if (c->part == SQL_IN_HEADERS && !check_header_column(s, c, e))
            return false;
        if (c->part != SQL_IN_HEADERS && !check_type(&check, c->field.type, 0, e))
            return false;
    }
    return true;
}

/* Checks that the key or the value has a number of columns that its format and the source allow. */
static bool check_part(struct arena *a, const struct sql_source *s, enum sql_column_part part,
                       struct sql_error *e)
{
    const struct sql_serde *serde = sql_part_serde(s, part);
    const int n = sql_part_fields(a, s, part, NULL).n;

    if (serde->kind == SQL_SERDE_KAFKA && (n > 1 || (n == 1 && !serde->is_unwrapped)))
        return sql_fail(e,
                        "the format KAFKA has room for one column, but the %s has %d; choose another format, "
                        "such as 'JSON'",
                        sql_part_name(part), n);
    if (serde->is_unwrapped && (n > 1 || serde->kind == SQL_SERDE_DELIMITED))
        return sql_fail(e, "the %s of %s can't be unwrapped", sql_part_name(part), s->name);
    if (part == SQL_IN_KEY && n == 0 && (s->is_table || s->window.kind))
        return sql_fail(e,
                        s->is_table ? "the table %s needs a PRIMARY KEY column"
                                    : "%s has windows, so it needs a KEY column",
                        s->name);
    return true;
}

static bool check_timestamp(struct arena *a, const struct sql_source *s, struct sql_error *e)
{
    if (!s->timestamp_column)
        return !s->timestamp_format ||
               sql_fail(e, "TIMESTAMP_FORMAT needs the property TIMESTAMP, which names the column");
    const int at = sql_source_find(s, s->timestamp_column);

    if (at < 0)
        return sql_fail(e, "TIMESTAMP names the column %s, which %s doesn't have", s->timestamp_column,
                        s->name);
    const enum sql_kind kind = s->columns.v[at].field.type->kind;

    if (s->timestamp_format ? kind != SQL_STRING : kind != SQL_BIGINT && kind != SQL_TIMESTAMP)
        return sql_fail(e,
                        "the TIMESTAMP column %s must be a BIGINT or a TIMESTAMP without a TIMESTAMP_FORMAT, "
                        "or a STRING with one",
                        s->timestamp_column);
    return !s->timestamp_format || sql_time_pattern_compile(a, SLICE(s->timestamp_format), e);
}

bool sql_source_check(struct arena *a, const struct sql_source *source, struct sql_error *e)
{
    if (!topic_name_ok(SLICE(source->topic)))
        return sql_fail(
            e, "'%s' can't be the name of a topic, which has up to 249 letters, digits, '.', '_' and '-'",
            source->topic);
    return check_part(a, source, SQL_IN_KEY, e) && check_part(a, source, SQL_IN_VALUE, e) &&
           check_columns(source, e) && check_timestamp(a, source, e);
}

/* ---- copies ---- */

static const char *copy_text(struct arena *a, const char *text)
{
    return text ? arena_str(a, SLICE(text)) : NULL;
}

struct sql_source *sql_source_copy(struct arena *a, const struct sql_source *source)
{
    struct sql_source *s = arena_alloc(a, sizeof(*s));
    const char **texts[] = {&s->name,
                            &s->topic,
                            &s->timestamp_column,
                            &s->timestamp_format,
                            &s->key.schema_name,
                            &s->key.envelope,
                            &s->value.schema_name,
                            &s->value.envelope,
                            NULL};

    *s = *source;
    for (int i = 0; texts[i]; i++)
        *texts[i] = copy_text(a, *texts[i]);
    s->window.place = SLICE_NULL;
    s->columns = (struct sql_columns){0};
    each_value (c, source->columns) {
        c.field.name = copy_text(a, c.field.name);
        c.field.type = sql_type_copy(a, c.field.type);
        c.header = copy_text(a, c.header);
        c.member = copy_text(a, c.member);
        *vector_add(a, &s->columns) = c;
    }
    return s;
}
