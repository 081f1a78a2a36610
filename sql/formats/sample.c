/* Finds the formats and columns of a topic without a declaration, from its oldest and newest records and
 * their schemas.
 *
 * A key's format is chosen so that writing the key gives the same bytes again. */
#include "base/text/utf8.h"
#include "sql/formats/format.h"
#include "sql/formats/json.h"
#include <stdlib.h>

enum {
    SAMPLE_VALUES = 1000,   /* the records with a value that a sample aims at */
    SAMPLE_VALUES_MIN = 5,  /* read at each end of the topic, however large they are */
    SAMPLE_BYTES = 4 << 20, /* at each end of the topic */
    SAMPLE_PARTITIONS = 8,
    SAMPLE_TOMBSTONES = 100000, /* The search for values gives up after this many tombstones. */
    SAMPLE_SCHEMAS = SQL_READERS_MAX,
    MANY_RECORDS = 10, /* Among more records than this, a single one of another format adds no columns. */
    ENVELOPE_BYTES_MAX = 16 << 10,
};

struct sampled_record {
    int32_t partition;
    int64_t offset;
    struct sampled_data {
        struct slice bytes;
        struct schema_frame frame;
    } key, value;
};

struct sample {
    struct sql_cluster *cluster;
    struct arena *arena;
    struct sql_source *source;
    VECTOR(struct sampled_record);
    int n_values;
};

struct ranges {
    VECTOR(struct sql_range);
};

/* ---- reading ---- */

static struct sampled_data copy_data(struct sample *s, const struct sql_record *r, enum sql_column_part part)
{
    const struct slice bytes = arena_copy(s->arena, part == SQL_IN_KEY ? r->key : r->value);

    return (struct sampled_data){bytes, sql_frame_read(s->arena, r, part, bytes)};
}

/* Adds records of the ranges to the sample, until it has enough values or bytes. Tombstones are kept for
 * their keys, but only the first SAMPLE_VALUES, so that they leave room for values. */
static bool read_ranges(struct sample *s, const struct ranges *ranges, struct sql_error *e)
{
    const size_t bytes_max = s->arena->used + SAMPLE_BYTES;
    const int values_min = s->n_values + SAMPLE_VALUES_MIN;
    struct sql_reader *reader = sql_reader_open(s->cluster, s->source->topic, ranges->v, ranges->n, e);
    enum sql_read read = reader ? SQL_READ_RECORD : SQL_READ_FAILED;
    struct sql_record r;

    for (int tombstones = 0; read == SQL_READ_RECORD && tombstones < SAMPLE_TOMBSTONES;) {
        const bool is_full = s->arena->used > bytes_max;

        if (s->n_values >= SAMPLE_VALUES || (is_full && s->n_values >= values_min))
            break;
        read = sql_read_record(s->cluster, reader, &r, e);
        if (read != SQL_READ_RECORD || (!r.value.p && (++tombstones > SAMPLE_VALUES || is_full)))
            continue;
        s->n_values += r.value.p != NULL;
        *vector_add(s->arena, s) = (struct sampled_record){
            r.partition, r.offset, copy_data(s, &r, SQL_IN_KEY), copy_data(s, &r, SQL_IN_VALUE)};
    }
    sql_reader_close(reader);
    return read != SQL_READ_FAILED;
}

/* Reads both ends of a few partitions, which are spread evenly. */
static bool read_ends(struct sample *s, const struct ranges *all, struct sql_error *e)
{
    const int step = divide_rounding_up(all->n, SAMPLE_PARTITIONS);
    const int share = SAMPLE_VALUES / 2 / divide_rounding_up(all->n, step); /* of one end of a partition */
    struct ranges oldest = {0}, newest = {0};

    for (int i = 0; i < all->n; i += step) {
        const struct sql_range r = all->v[i];
        const int64_t middle = max(r.start, r.end - share);

        *vector_add(s->arena, &oldest) =
            (struct sql_range){r.partition, r.start, min(r.start + share, middle)};
        *vector_add(s->arena, &newest) = (struct sql_range){r.partition, middle, r.end};
    }
    return read_ranges(s, &oldest, e) && read_ranges(s, &newest, e);
}

static int compare_positions(const void *left, const void *right)
{
    const struct sampled_record *x = left, *y = right;

    return (x->offset > y->offset) - (x->offset < y->offset) ?: x->partition - y->partition;
}

static bool read_sample(struct sample *s, struct sql_error *e)
{
    const char *topic = s->source->topic;
    struct ranges all = {0};
    int64_t size = 0;
    int32_t n;

    if (!sql_cluster_count_needed_partitions(s->cluster, topic, &n, e))
        return false;
    int64_t *starts = arena_array(s->arena, int64_t, 2 * (size_t)n);
    int64_t *ends = starts + n;

    if (n > 0 && !(sql_cluster_find_offsets(s->cluster, topic, n, SQL_LOG_START, starts, e) &&
                   sql_cluster_find_offsets(s->cluster, topic, n, SQL_LAST_STABLE, ends, e)))
        return false;
    for (int32_t i = 0; i < n; i++) {
        if (starts[i] >= ends[i])
            continue;
        *vector_add(s->arena, &all) = (struct sql_range){i, starts[i], ends[i]};
        size += ends[i] - starts[i];
    }
    if (size > SAMPLE_VALUES && !read_ends(s, &all, e))
        return false;
    /* The topic is small, or its ends have only gaps and tombstones. */
    if (size > 0 && s->n_values == 0 && !read_ranges(s, &all, e))
        return false;
    /* The order of the columns must not depend on which partition has arrived first. */
    if (s->n > 0)
        qsort(s->v, (size_t)s->n, sizeof(*s->v), compare_positions);
    return true;
}

/* ---- counting what the keys or the values look like ---- */

struct seen_schema {
    int32_t id;
    struct slice example; /* a record's payload, which tells which protobuf message is used */
    int count;
    int longs; /* how many of `count` have 8 bytes, and may be a long that only looks like a schema's id */
};

/* How many of the sample's keys, or of its values, could have each format. */
struct census {
    enum sql_column_part part;
    int total; /* that aren't null */
    int texts, in_utf8, ints, longs;
    int with_schema; /* that name a schema which the registry has */
    VECTOR(struct seen_schema) schemas;
    struct sql_examples json;     /* all valid JSON */
    struct sql_examples objects;  /* the objects among `json` */
    struct sql_examples payloads; /* those of `json` that came in Kafka Connect's envelope */
    struct slice envelope;        /* the text of the first envelope, up to its payload */
};

bool sql_is_text(struct slice data)
{
    for (size_t i = 0; i < data.len; i++)
        if (data.p[i] < ' ' && !memchr("\t\n\r", data.p[i], 3))
            return false;
    return utf8_ok(data);
}

static void count_schema(struct arena *a, struct census *c, struct schema_frame frame)
{
    const int32_t id = frame.id.number;
    int i = 0;

    while (i < c->schemas.n && c->schemas.v[i].id != id)
        i++;
    if (i == c->schemas.n)
        *vector_add(a, &c->schemas) = (struct seen_schema){id, .example = frame.payload};
    c->schemas.v[i].count++;
    c->schemas.v[i].longs += frame.may_be_long;
}

static void count_data(struct arena *a, struct census *c, struct slice data)
{
    const struct slice payload = sql_json_payload(a, data);
    const struct sql_example json = {json_check(payload), c->total++};

    c->texts += sql_is_text(data);
    c->in_utf8 += utf8_ok(data);
    c->ints += data.len == sizeof(int32_t);
    c->longs += data.len == sizeof(int64_t);
    if (json.text.p)
        *vector_add(a, &c->json) = json;
    if (json.text.p && *json.text.p == '{')
        *vector_add(a, &c->objects) = json;
    if (payload.p == data.p)
        return;
    *vector_add(a, &c->payloads) = json;
    if (!c->envelope.p && payload.p - data.p <= ENVELOPE_BYTES_MAX)
        c->envelope = slice_of(data.p, (size_t)(payload.p - data.p));
}

/* Takes the census. An unavailable registry, or a denial, is an error only if more than half of the records
 * name their schema by a GUID that stays unknown. type_from_schemas() has the same rule for numeric ids. */
static bool count_records(struct sample *s, struct census *c, struct sql_error *e)
{
    struct sql_error failure = {0};
    int n_unknown = 0;

    each (record, *s) {
        struct sampled_data data = c->part == SQL_IN_KEY ? record->key : record->value;

        if (data.bytes.p)
            count_data(s->arena, c, data.bytes);
        if (!sql_frame_find_number(s->cluster, &data.frame, e))
            failure = *e;
        if (data.frame.id.number)
            count_schema(s->arena, c, data.frame);
        else
            n_unknown += !schema_id_is_none(data.frame.id);
    }
    *e = failure;
    return !failure.interrupted && (2 * n_unknown <= c->total || !(failure.retriable || failure.is_denied));
}

/* ---- types from schemas ---- */

/* Returns a type that has the fields of both. Where they disagree, `first` counts. Either may be NULL. */
static const struct sql_type *merge_types(struct arena *a, const struct sql_type *first,
                                          const struct sql_type *other)
{
    struct sql_fields fields = {0};

    if (!first || !other)
        return first ?: other;
    if (sql_kind_is_number(first->kind) && first->kind != SQL_DOUBLE && other->kind == SQL_DOUBLE)
        return first->kind == SQL_INTEGER ? other : first;
    if (sql_kind_is_number(first->kind) && sql_kind_is_number(other->kind) && !first->units_per_ms)
        return sql_type_common(a, first, other) ?: first;
    if (first->kind != other->kind || first->kind < SQL_ARRAY)
        return first;
    if (first->element) {
        const struct sql_type *element = merge_types(a, first->element, other->element);

        return first->key ? sql_type_map(a, first->key, element) : sql_type_array(a, element);
    }
    each_value (field, first->fields)
        *vector_add(a, &fields) = field;
    each_value (field, other->fields) {
        int at = 0;

        while (at < fields.n && strcmp(fields.v[at].name, field.name) != 0)
            at++;
        if (at < fields.n)
            fields.v[at].type = merge_types(a, fields.v[at].type, field.type);
        else if (fields.n < SQL_FIELDS_MAX - 1) /* One column is left for ROWKEY. */
            *vector_add(a, &fields) = field;
    }
    return sql_type_struct(a, fields);
}

static int compare_counts(const void *left, const void *right)
{
    const struct seen_schema *x = left, *y = right;

    return y->count - x->count ?: y->id - x->id;
}

static int compare_ids(const void *left, const void *right)
{
    return *(const int32_t *)right - *(const int32_t *)left;
}

/* If the sample's values have several Avro schemas, lists them in `ids` as the reader's schemas, newest
 * first. The subject's newest schema leads; among the others, a higher id counts as newer.
 *
 * If the reader's schema for the most common schema can really read that schema, it moves to the front of
 * c->schemas, and so decides the types and the order of the columns. */
static bool choose_readers(struct sample *s, struct census *c, int32_t *ids, struct sql_error *e)
{
    struct sql_serde serde = {0};
    struct sql_schema common, reader = {0};
    struct seen_schema *seen = c->schemas.v;
    const int n = min(c->schemas.n, SAMPLE_SCHEMAS);

    if (n < 2 || c->part == SQL_IN_KEY || !sql_registry_by_id(s->cluster, seen[0].id, &common, e) ||
        !common.parsed || common.type != SCHEMA_AVRO)
        return !e->interrupted;
    if (!sql_schema_find(s->cluster, s->arena, s->source, c->part, &reader, e) && !e->is_denied)
        return false;
    /* INT32_MAX stands in for the subject's newest schema, so that it sorts first. */
    for (int i = 0; i < n; i++)
        serde.reader_ids[i] = seen[i].id == reader.id ? INT32_MAX : seen[i].id;
    qsort(serde.reader_ids, (size_t)n, sizeof(*ids), compare_ids);
    if (serde.reader_ids[0] == INT32_MAX && reader.id)
        serde.reader_ids[0] = reader.id;
    memcpy(ids, serde.reader_ids, sizeof(serde.reader_ids));
    if (!sql_schema_find_reader(s->cluster, &serde, seen[0].id, &common, &reader, e))
        return false;
    struct schema_work work = schema_work_begin(s->arena, sql_cluster_random(s->cluster));

    for (int i = 1; i < n; i++)
        if (seen[i].id == reader.id && schema_can_read(&work, reader.parsed, common.parsed)) {
            const struct seen_schema newer = seen[i];

            vector_remove(&c->schemas, i, 1);
            *vector_insert(s->arena, &c->schemas, 0) = newer;
            break;
        }
    return true;
}

/* Sets *type and *serde from the schemas that the records name, or for an empty topic from the subject's
 * schema. A value gets the fields of all its schemas, and a key the type of its most common one. *type stays
 * NULL if there are no schemas. A failing registry is an error only if most records clearly have a schema. */
static bool type_from_schemas(struct sample *s, struct census *c, struct sql_serde *serde,
                              const struct sql_type **type, struct sql_error *e)
{
    struct sql_schema schema = {0};
    int32_t reader_ids[SQL_READERS_MAX] = {0};
    int clear = 0; /* the records that have a schema's id and can't be a long */

    each (seen, c->schemas)
        clear += seen->count - seen->longs;
    if (c->schemas.n > 0)
        qsort(c->schemas.v, (size_t)c->schemas.n, sizeof(*c->schemas.v), compare_counts);
    /* If the records don't tell, the existence of a subject tells whether the topic uses schemas. */
    if ((s->n == 0 || (c->schemas.n > 0 && clear == 0)) &&
        !sql_schema_find(s->cluster, s->arena, s->source, c->part, &schema, e))
        return !e->interrupted;
    const bool may_be_longs = clear == 0 && !schema.parsed;

    if (s->n == 0 && schema.parsed)
        *vector_add(s->arena, &c->schemas) = (struct seen_schema){.id = schema.id};
    if (!may_be_longs && !choose_readers(s, c, reader_ids, e))
        return false;
    for (int i = 0; i < min(c->schemas.n, SAMPLE_SCHEMAS) && !(may_be_longs && c->part == SQL_IN_KEY); i++) {
        if (!sql_registry_by_id(s->cluster, c->schemas.v[i].id, &schema, e)) {
            if (e->is_denied && *type)
                continue;
            return !e->interrupted && (2 * clear <= c->total || !(e->retriable || e->is_denied));
        }
        struct sql_serde own = {sql_serde_for_schema(schema.type), .is_unwrapped = true, .is_sampled = true,
                                .schema_id = c->part == SQL_IN_KEY ? schema.id : 0};
        const struct sql_type *found =
            schema.parsed ? sql_schema_type(s->arena, &schema, &own, c->schemas.v[i].example, e) : NULL;

        if (!found || (may_be_longs && found->kind != SQL_STRUCT))
            continue;
        if (!*type && schema.type == SCHEMA_AVRO) {
            memcpy(own.reader_ids, reader_ids, sizeof(reader_ids));
            own.reader_ids[0] = own.reader_ids[0] ?: schema.id;
        }
        if (!*type)
            *serde = own;
        if (!*type || c->part != SQL_IN_KEY)
            *type = merge_types(s->arena, *type, found);
        c->with_schema += c->schemas.v[i].count;
    }
    return true;
}

/* ---- choosing ---- */

static const struct sql_type *infer_json(struct sample *s, const struct sql_examples *examples)
{
    return examples->n ? sql_json_infer(s->arena, sql_cluster_random(s->cluster), examples) : NULL;
}

/* Chooses the format KAFKA, and returns the type that suits the data: text, an integer key, or bytes. */
static const struct sql_type *choose_plain(const struct census *c, struct sql_serde *serde)
{
    *serde = (struct sql_serde){SQL_SERDE_KAFKA, .is_unwrapped = true, .is_sampled = true};
    if (c->total == 0 || sql_is_great_majority(c->texts, c->total))
        return sql_type_of(SQL_STRING);
    if (c->part == SQL_IN_KEY && sql_is_great_majority(max(c->ints, c->longs), c->total))
        return sql_type_of(c->ints > c->longs ? SQL_INTEGER : SQL_BIGINT);
    const bool is_binary =
        c->in_utf8 < c->total || c->schemas.n > 0 || (c->part == SQL_IN_KEY && 2 * c->texts < c->total);

    return sql_type_of(is_binary ? SQL_BYTES : SQL_STRING);
}

/* Chooses the key's format, and returns its type. `of_schemas` is the type that the schemas give, or NULL.
 * JSON without an envelope stays text, because writing it again could give other bytes. */
static const struct sql_type *choose_key(struct sample *s, const struct census *c,
                                         const struct sql_type *of_schemas)
{
    struct sql_serde *serde = &s->source->key;

    if (of_schemas && (c->total == 0 || sql_is_great_majority(c->with_schema, c->total)))
        return of_schemas;
    if (!sql_is_great_majority(c->payloads.n, c->total) || !c->envelope.p)
        return choose_plain(c, serde);
    *serde = (struct sql_serde){SQL_SERDE_JSON, .is_unwrapped = true, .is_sampled = true,
                                .envelope = arena_str(s->arena, c->envelope)};
    return infer_json(s, &c->payloads);
}

/* Chooses the value's format, and returns its type. `of_schemas` is the type that the schemas give, or NULL.
 * If enough records have schemas or are JSON objects, the more common of the two gives the format, and the
 * other adds its fields. Otherwise the values are other JSON, or plain data. */
static const struct sql_type *choose_value(struct sample *s, const struct census *c,
                                           const struct sql_type *of_schemas)
{
    struct sql_serde *serde = &s->source->value;
    const struct sql_type *type = NULL;
    const int structured = c->with_schema + c->objects.n;
    const bool has_stranger = structured > MANY_RECORDS && min(c->with_schema, c->objects.n) == 1;

    if (of_schemas && c->with_schema >= c->objects.n && 3 * structured >= c->total) {
        type = merge_types(s->arena, of_schemas, has_stranger ? NULL : infer_json(s, &c->objects));
    } else if (2 * structured >= c->total || (structured > 1 && 4 * structured >= c->total)) {
        serde->kind = SQL_SERDE_JSON;
        type = merge_types(s->arena, infer_json(s, &c->objects), has_stranger ? NULL : of_schemas);
    } else if (sql_is_great_majority(c->json.n, c->total)) {
        serde->kind = SQL_SERDE_JSON;
        type = infer_json(s, &c->json);
        if (type->kind == SQL_STRING && 2 * c->payloads.n < c->total)
            type = NULL; /* Such values are shown as the plain text that they are. */
    }
    serde->is_unwrapped = type && type->kind != SQL_STRUCT;
    return type ?: choose_plain(c, serde);
}

static bool infer_part(struct sample *s, enum sql_column_part part, struct sql_error *e)
{
    struct sql_serde *serde = part == SQL_IN_KEY ? &s->source->key : &s->source->value;
    const struct sql_type *type = NULL;
    struct census c = {.part = part};

    *serde = (struct sql_serde){.is_unwrapped = true, .is_sampled = true};
    if (!count_records(s, &c, e))
        return false;
    if (!type_from_schemas(s, &c, serde, &type, e))
        return false;
    if (part == SQL_IN_VALUE)
        s->source->lacks_sample = s->n == 0 && !type;
    if (part == SQL_IN_KEY)
        type = choose_key(s, &c, type);
    else
        type = choose_value(s, &c, type);
    sql_part_add_columns(s->arena, s->source, part, type);
    return true;
}

struct sql_source *sql_source_infer(struct sql_cluster *c, struct arena *a, const char *topic,
                                    struct sql_error *e)
{
    struct sql_source source = {.name = topic, .topic = topic, .is_undeclared = true};
    struct sql_source *result = NULL;
    struct sql_error error = {0}; /* The inference ignores some errors, which must not reach `e`. */
    struct arena scratch;
    struct sample s = {.cluster = c, .arena = &scratch, .source = &source};

    arena_init(&scratch, a->heap, SIZE_MAX);
    if (read_sample(&s, &error) && infer_part(&s, SQL_IN_KEY, &error) &&
        infer_part(&s, SQL_IN_VALUE, &error) && sql_source_check(&scratch, &source, &error))
        result = sql_source_copy(a, &source);
    else
        *e = error;
    arena_drop(&scratch);
    return result;
}
