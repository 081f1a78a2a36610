/* Chooses the schemas of the registry from which a source takes its columns, and with which it reads and
 * writes its records. */
#include "sql/formats/format.h"

struct schema_frame sql_frame_read(struct arena *a, const struct sql_record *r, enum sql_column_part part,
                                   struct slice data)
{
    const struct slice name = part == SQL_IN_KEY ? SLICE(KEY_SCHEMA_HEADER) : SLICE(VALUE_SCHEMA_HEADER);
    int i = r->n_headers - 1;

    while (i >= 0 && !slice_eq(r->headers[i].name, name))
        i--;
    return schema_frame_read(data, i >= 0 ? r->headers[i].value : SLICE_NULL, a);
}

bool sql_frame_find_number(struct sql_cluster *c, struct schema_frame *frame, struct sql_error *e)
{
    struct sql_schema schema;

    if (uuid_is_zero(frame->id.guid))
        return true;
    if (!sql_registry_by_guid(c, frame->id.guid, &schema, e))
        return false;
    if (schema.parsed)
        frame->id = (struct schema_id){.number = schema.id};
    return true;
}

bool sql_key_with_id(struct sql_cluster *c, struct arena *a, const struct sql_record *r, struct slice *out,
                     struct sql_error *e)
{
    struct schema_frame frame = sql_frame_read(a, r, SQL_IN_KEY, r->key);
    struct bytes key = {.heap = a->heap};

    *out = r->key;
    if (!sql_frame_find_number(c, &frame, e))
        return !e->retriable && !e->interrupted;
    if (!frame.id.number)
        return true;
    schema_frame_add(&key, frame.id.number);
    bytes_add(&key, frame.payload.p, frame.payload.len);
    *out = arena_copy(a, bytes_slice(&key));
    bytes_drop(&key);
    return true;
}

bool sql_schema_find(struct sql_cluster *c, struct arena *a, const struct sql_source *source,
                     enum sql_column_part part, struct sql_schema *out, struct sql_error *e)
{
    const int32_t id = sql_part_serde(source, part)->schema_id;

    if (id)
        return sql_registry_by_id(c, id, out, e);
    return sql_registry_latest(c, sql_part_subject(a, source, part), out, e);
}

const struct sql_type *sql_schema_type(struct arena *a, const struct sql_schema *schema,
                                       struct sql_serde *serde, struct slice data, struct sql_error *e)
{
    struct sql_coding c = sql_coding_begin(a, serde, NULL);

    c.schema = schema->parsed;
    c.keeps_case = serde->is_sampled || serde->schema_id;
    const struct sql_type *type = sql_format_of(sql_serde_for_schema(schema->type))->type_of(&c, data);

    if (data.p && c.message_name)
        serde->schema_name = arena_str(a, SLICE(c.message_name));
    if (type && !c.work.exceeded)
        return type;
    sql_coding_fail(&c, arena_printf(a, "the schema with the id %d", schema->id), e);
    return NULL;
}

/* ---- Avro's reader's schemas ---- */

static bool is_avro(const struct sql_schema *schema)
{
    return schema->parsed && schema->type == SCHEMA_AVRO;
}

/* A reader's schema that was deleted, or that the user may not read, is skipped. */
bool sql_schema_find_reader(struct sql_cluster *c, const struct sql_serde *serde, int32_t id,
                            struct sql_schema *writer, struct sql_schema *reader, struct sql_error *e)
{
    for (int i = 0; sql_registry_by_id(c, id, writer, e); i++) {
        *reader = *writer;
        if (i == SQL_READERS_MAX || !serde->reader_ids[i] || serde->reader_ids[i] == id || !is_avro(writer))
            return true;
        const bool is_found = sql_registry_by_id(c, serde->reader_ids[i], reader, e);

        if (!is_found && !e->is_denied)
            return false;
        if (is_found && is_avro(reader) && sql_avro_is_reader_for(reader->parsed, writer->parsed))
            return true;
    }
    return false;
}

bool sql_source_choose_readers(struct sql_cluster *c, struct arena *a, struct sql_source *source,
                               struct sql_error *e)
{
    for (enum sql_column_part part = SQL_IN_VALUE; part <= SQL_IN_KEY; part++) {
        struct sql_serde *serde = part == SQL_IN_KEY ? &source->key : &source->value;
        struct sql_schema newest;

        if (serde->kind != SQL_SERDE_AVRO || serde->is_sampled)
            continue;
        if (!sql_schema_find(c, a, source, part, &newest, e))
            return false;
        serde->reader_ids[0] = is_avro(&newest) ? newest.id : 0;
    }
    return true;
}

/* ---- schemas for writing ---- */

static const struct sql_type *type_of_part(struct arena *a, const struct sql_source *source,
                                           enum sql_column_part part)
{
    return sql_part_type(a, sql_part_serde(source, part), sql_part_fields(a, source, part, NULL));
}

const struct schema *sql_schema_make(struct arena *a, const struct sql_source *source,
                                     enum sql_column_part part, struct sql_error *e)
{
    struct bytes text = {.heap = a->heap};
    struct sql_coding c = sql_coding_begin(a, sql_part_serde(source, part), &text);
    const struct sql_format *format = sql_format_of(c.serde->kind);

    format->print_schema(&c, type_of_part(a, source, part));
    const struct schema *schema = NULL;

    if (!c.why)
        schema =
            schema_parse(&c.work, format->schema_type, &(struct schema_source){.text = bytes_slice(&text)});
    if (!schema)
        sql_fail(e, "the %s of %s can't have the format %s: %s", sql_part_name(part), source->name,
                 format->name, c.why ?: schema_why(&c.work));
    bytes_drop(&text);
    return schema;
}

/* Returns true if `whole` has every field of `shape`, at any depth, with the same kind. An INTEGER also fits
 * a BIGINT. */
static bool covers(const struct sql_type *whole, const struct sql_shape *shape)
{
    int n_found = 0;

    if (whole->kind != shape->kind)
        return whole->kind == SQL_BIGINT && shape->kind == SQL_INTEGER;
    each (field, whole->fields) {
        const struct sql_member *m = sql_shape_find(shape, SLICE(field->name));

        n_found += m && covers(field->type, m->shape);
    }
    return n_found == shape->n_members && (!whole->element || covers(whole->element, shape->element));
}

bool sql_type_covers(struct arena *a, const struct sql_type *whole, const struct sql_type *type)
{
    return covers(whole, sql_shape_new(a, type));
}

/* Refuses to write with a schema that has rules, because only Confluent's serializers run rules. A record
 * that has skipped them may be invalid, or have a secret in the clear. */
static bool has_no_rules(struct arena *a, const struct sql_source *source, enum sql_column_part part,
                         const struct sql_schema *schema, struct sql_error *e)
{
    return !schema->has_rules ||
           sql_fail(e,
                    "the schema with the id %d of %s has rules, which weir doesn't "
                    "run. Write with one of Confluent's serializers, or register a version with \"ruleSet\": "
                    "{}; a persistent query waits for that, and then goes on",
                    schema->id, sql_part_subject(a, source, part));
}

/* Makes a schema from the columns, registers it in the subject, and sets *id to its id. */
static bool add_schema(struct sql_cluster *c, struct arena *a, const struct sql_source *source,
                       enum sql_column_part part, int32_t *id, struct sql_error *e)
{
    const enum schema_type type = sql_format_of(sql_part_serde(source, part)->kind)->schema_type;
    const struct schema *schema = sql_schema_make(a, source, part, e);
    struct schema_work work = schema_work_begin(a, 0);
    struct bytes text = {.heap = a->heap};
    struct sql_schema added = {0};
    const bool ok =
        schema &&
        (schema->format->print(&work, schema, SCHEMA_CANONICAL, &text) ||
         sql_fail(e, "the schema is too large")) &&
        sql_registry_add(c, sql_part_subject(a, source, part), type, bytes_slice(&text), &added, e) &&
        has_no_rules(a, source, part, &added, e);

    bytes_drop(&text);
    *id = added.id;
    return ok;
}

/* A query's result gets a schema that is made from its columns. Any other topic keeps its newest schema, if
 * that schema has room for the columns. */
bool sql_schema_for_writing(struct sql_cluster *c, struct arena *a, const struct sql_source *source,
                            enum sql_column_part part, int32_t *id, struct sql_error *e)
{
    struct sql_serde serde = *sql_part_serde(source, part);
    struct sql_schema newest = {0};

    if (!sql_schema_find(c, a, source, part, &newest, e) || !has_no_rules(a, source, part, &newest, e))
        return false;
    *id = serde.schema_id;
    if (*id)
        return true;
    if (!source->is_derived && newest.parsed && sql_serde_for_schema(newest.type) == serde.kind) {
        *id = serde.schema_id = newest.id;
        const struct sql_type *whole = sql_schema_type(a, &newest, &serde, SLICE_NULL, e);

        if (whole && sql_type_covers(a, whole, type_of_part(a, source, part)))
            return true;
    }
    return add_schema(c, a, source, part, id, e);
}

/* Registers the schema of the key or the value. A subject that already has a schema is changed only for a
 * query's result. */
static bool register_part(struct sql_cluster *c, struct arena *a, const struct sql_source *source,
                          enum sql_column_part part, struct sql_error *e)
{
    const struct sql_serde *serde = sql_part_serde(source, part);
    struct sql_schema newest = {0};
    int32_t id;

    if (!sql_format_of(serde->kind)->uses_registry || sql_part_fields(a, source, part, NULL).n == 0 ||
        (serde->is_sampled && !source->is_derived))
        return true;
    if (!sql_registry_latest(c, sql_part_subject(a, source, part), &newest, e))
        return false;
    if (newest.parsed && !source->is_derived)
        return true;
    if (!has_no_rules(a, source, part, &newest, e))
        return false;
    if (serde->schema_id)
        return sql_registry_add_id(c, sql_part_subject(a, source, part), serde->schema_id, e);
    return add_schema(c, a, source, part, &id, e);
}

bool sql_source_register(struct sql_cluster *c, struct arena *a, const struct sql_source *source,
                         struct sql_error *e)
{
    return register_part(c, a, source, SQL_IN_KEY, e) && register_part(c, a, source, SQL_IN_VALUE, e);
}
