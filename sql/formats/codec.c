/* The part of decoding and encoding that all formats share: the schema's id in front of the data, windows,
 * headers, timestamps and the other pseudo columns.
 *
 * As in Kafka Streams, a key with a window is followed by the window's start in 8 bytes. A session window has
 * its end in 8 more bytes, before the start. */
#include "sql/formats/codec.h"
#include "base/text/utf8.h"
#include "sql/formats/format.h"
#include "sql/formats/json.h"
#include "sql/functions/time_pattern.h"
#include "sql/types/calendar.h"

/* How the key, or the value, of a source's records is decoded or encoded. */
struct side {
    enum sql_column_part which;
    const struct sql_serde *serde;
    const struct sql_format *format;
    struct sql_shape *shape;
    const struct sql_shape *time_shape; /* the part of `shape` that is the TIMESTAMP column, or NULL */
    VECTOR(int) slots;                  /* for each column of `shape`, its index in a row */
    const struct schema *own_schema;    /* for PROTOBUF_NOSR: the schema that is made from the columns */
    int32_t schema_id;                  /* the schema for writing; 0 until it is chosen */
    int32_t last_read_id;               /* see sql_decoder_schema_id() */
    /* The payload is taken out of Kafka Connect's JSON envelope. That is so unless a column is called
     * `schema` or `payload`, because such a column wants the envelope itself. */
    bool opens_envelopes;
    struct bytes bytes; /* the output when encoding; a scratch buffer when decoding */
};

/* What a decoder and an encoder have in common. Both begin with this struct. */
struct codec {
    struct sql_cluster *cluster;
    const struct sql_source *source;
    const struct sql_source *late_sample; /* see sample_late() */
    struct arena arena;
    struct side key, value;
    int time_slot; /* the index of the TIMESTAMP column in a row; -1 if the source has none */
    /* The unit of the TIMESTAMP column, according to the schema of the record that is being decoded. */
    struct sql_time_unit time_unit;
    const struct sql_time_pattern *time_pattern;
    struct sql_time_zones zones;
    struct sql_unknown_field unknown; /* of the last decoded record */
};

struct sql_decoder {
    struct codec codec;
    bool *is_used;
    bool reads_value;
    VECTOR(int) header_slots;
};

struct sql_encoder {
    struct codec codec;
    struct arena scratch;
};

static void codec_init(struct codec *c, struct heap *heap, struct sql_cluster *cluster,
                       const struct sql_source *source)
{
    *c = (struct codec){
        .cluster = cluster, .source = source, .key.which = SQL_IN_KEY, .value.which = SQL_IN_VALUE};
    arena_init(&c->arena, heap, SIZE_MAX);
    c->zones.arena = &c->arena;
    c->time_slot = source->timestamp_column ? sql_source_find(source, source->timestamp_column) : -1;
}

/* Returns the shape of the column p->slots.v[index]. */
static struct sql_shape *shape_of_column(const struct side *p, int index)
{
    return p->serde->is_unwrapped ? p->shape : p->shape->members[index].shape;
}

/* Prepares the key or the value for the columns that `is_used` selects, or for all if it is NULL. */
static void part_init(struct codec *c, struct side *p, const bool *is_used)
{
    struct arena *a = &c->arena;

    p->serde = sql_part_serde(c->source, p->which);
    p->format = sql_format_of(p->serde->kind);
    p->opens_envelopes = p->serde->kind == SQL_SERDE_JSON && !p->serde->is_unwrapped;
    each (column, c->source->columns)
        p->opens_envelopes &=
            strcasecmp(column->field.name, "payload") != 0 && strcasecmp(column->field.name, "schema") != 0;
    if (p->serde->kind == SQL_SERDE_DELIMITED) /* Fields are found by position, so none can be left out. */
        is_used = NULL;
    p->shape = sql_shape_new(a, sql_part_type(a, p->serde, sql_part_fields(a, c->source, p->which, is_used)));
    for (int i = 0; i < c->source->columns.n; i++)
        if (c->source->columns.v[i].part == p->which && (!is_used || is_used[i]))
            *vector_add(a, &p->slots) = i;
    for (int i = 0; i < p->slots.n; i++)
        if (p->slots.v[i] == c->time_slot)
            p->time_shape = shape_of_column(p, i);
    bytes_init(&p->bytes, a->heap);
    (void)bytes_more(&p->bytes, 1); /* With a buffer, an empty output is an empty slice, not a null one. */
}

/* Frees the codec, and with it the decoder or encoder whose first member the codec is. */
static void codec_drop(struct codec *c)
{
    struct heap *heap = c->arena.heap;

    bytes_drop(&c->key.bytes);
    bytes_drop(&c->value.bytes);
    arena_drop(&c->arena);
    heap_free(heap, c);
}

/* Fills `e` for data that doesn't fit. The message names the column if that is known. Returns false. */
static bool fail_part(const struct codec *c, const struct side *p, struct sql_coding *coding,
                      struct sql_error *e)
{
    const int member_index = coding->member ? coding->member->index : -1;
    const int at = p->serde->is_unwrapped ? 0 : member_index;
    struct arena *a = coding->work.arena;

    if (at < 0 || at >= p->slots.n)
        return sql_coding_fail(coding, arena_printf(a, "the %s", sql_part_name(p->which)), e);
    return sql_coding_fail(
        coding, arena_printf(a, "the column %s", c->source->columns.v[p->slots.v[at]].field.name), e);
}

/* Gives `coding` a schema that is made from the columns, at the first use. The schema is built in an arena of
 * its own, so that a failure, which repeats for each record, leaves no memory behind. */
static bool use_own_schema(struct codec *c, struct side *p, struct sql_coding *coding, struct sql_error *e)
{
    if (!p->own_schema) {
        struct arena made;

        arena_init(&made, c->arena.heap, SIZE_MAX);
        p->own_schema = sql_schema_make(&made, c->source, p->which, e);
        if (p->own_schema)
            arena_take(&c->arena, &made);
        arena_drop(&made);
    }
    coding->schema = p->own_schema;
    return coding->schema;
}

/* Gives `coding` the schema that `frame` names, and returns that schema's format, or NULL.
 *
 * If the registry is unavailable or denies access, the error is retriable: an operator can mend both, so no
 * record may be skipped for that. The exception is a denial while the source's own subject can be read. The
 * record's id then belongs to somebody else's subject, and such a record must not stop the query. */
static const struct sql_format *use_schema(struct codec *c, struct side *p, struct schema_frame frame,
                                           struct sql_coding *coding, struct sql_error *e)
{
    struct sql_schema schema = {0}, reader = {0};
    char text[GUID_TEXT_LEN + 1];

    if (!sql_frame_find_number(c->cluster, &frame, e) ||
        (frame.id.number &&
         !sql_schema_find_reader(c->cluster, p->serde, frame.id.number, &schema, &reader, e))) {
        const char *subject = sql_part_subject(coding->work.arena, c->source, p->which);

        if (!p->format->uses_registry)
            return NULL;
        const bool is_foreign_id = e->is_denied && sql_registry_latest(c->cluster, subject, &schema, e) &&
                                   schema.parsed && sql_registry_by_id(c->cluster, schema.id, &schema, e);

        if (!is_foreign_id)
            e->retriable = !e->interrupted;
        return NULL;
    }
    const enum sql_serde_kind kind = sql_serde_for_schema(schema.type);

    p->last_read_id = schema.parsed ? schema.id : 0;
    coding->schema = schema.parsed;
    coding->reader = reader.id == schema.id ? NULL : reader.parsed;
    if (schema_id_is_none(frame.id))
        sql_fail(e, "the %s doesn't begin with the id of a schema, as the format %s does",
                 sql_part_name(p->which), p->format->name);
    else if (!schema.parsed)
        sql_fail(e, "the %s needs the schema with the id %s, which the registry doesn't have",
                 sql_part_name(p->which), schema_id_text(frame.id, text));
    else if (kind != p->serde->kind && !p->serde->is_sampled)
        sql_fail(e, "the %s has the format %s, and not %s", sql_part_name(p->which), sql_serde_name(kind),
                 p->format->name);
    else
        return sql_format_of(kind);
    return NULL;
}

/* Sets *ms to the time in the row's TIMESTAMP column. *ms keeps the record's own timestamp if the source has
 * no such column, or if the row is a tombstone and the column isn't in the key. */
static bool find_time(struct codec *c, const struct sql_value *row, bool is_tombstone, int64_t *ms,
                      struct sql_error *e)
{
    const struct sql_source *s = c->source;

    if (c->time_slot < 0 || (is_tombstone && s->columns.v[c->time_slot].part != SQL_IN_KEY))
        return true;
    const struct sql_value *v = &row[c->time_slot];

    if (v->kind == SQL_NULL)
        return sql_fail(e, "the TIMESTAMP column %s is NULL", s->timestamp_column);
    if (c->time_unit.kind && c->time_unit.kind != SQL_TIMESTAMP)
        return sql_fail(e, "the TIMESTAMP column %s is a %s according to its schema", s->timestamp_column,
                        sql_kind_name(c->time_unit.kind));
    *ms = sql_time_in_ms(v->integer,
                         c->time_unit.units_per_ms ?: s->columns.v[c->time_slot].field.type->units_per_ms);
    if (v->kind == SQL_STRING) {
        if (!c->time_pattern)
            c->time_pattern = sql_time_pattern_compile(&c->arena, SLICE(s->timestamp_format), e);
        if (!c->time_pattern ||
            !sql_time_pattern_parse(c->time_pattern, SQL_TIMESTAMP, v->bytes, &c->zones, NULL, ms, e))
            return sql_fail(e, "the column %s doesn't fit the TIMESTAMP_FORMAT: %s", s->timestamp_column,
                            e->message);
    }
    return *ms >= 0 || sql_fail(e, "the TIMESTAMP column %s is before 1970", s->timestamp_column);
}

/* ---- decoding ---- */

struct sql_decoder *sql_decoder_new(struct heap *heap, struct sql_cluster *cluster,
                                    const struct sql_source *source, const bool *is_used)
{
    struct sql_decoder *d = heap_alloc(heap, sizeof(*d));
    struct codec *c = &d->codec;
    const int n = source->columns.n;

    codec_init(c, heap, cluster, source);
    d->is_used = arena_alloc(&c->arena, (size_t)sql_source_slots(source));
    for (int i = 0; i < sql_source_slots(source); i++) {
        d->is_used[i] = !is_used || is_used[i] || i == c->time_slot;
        if (d->is_used[i] && (i < n ? source->columns.v[i].part == SQL_IN_HEADERS : i == n + SQL_ROWHEADERS))
            *vector_add(&c->arena, &d->header_slots) = i;
        d->reads_value |= d->is_used[i] && i < n && source->columns.v[i].part == SQL_IN_VALUE;
    }
    part_init(c, &c->key, d->is_used);
    part_init(c, &c->value, d->is_used);
    /* A value that isn't in its declared format gives no row, so the value is read even if no column of it is
     * used. That doesn't apply if the query looks at the raw value. */
    if (!source->value.is_sampled && !d->is_used[n + SQL_ROWVALUE_BYTES] &&
        !d->is_used[n + SQL_ROWVALUE_TEXT])
        d->reads_value |=
            !source->value.is_unwrapped && sql_part_fields(&c->arena, source, SQL_IN_VALUE, NULL).n > 0;
    return d;
}

void sql_decoder_drop(struct sql_decoder *d)
{
    if (d)
        codec_drop(&d->codec);
}

/* Makes the decoder note unknown fields in the key or the value: within each column that the query takes
 * whole, and beside the columns if the query has a *. A * counts only if all columns are used, which they
 * aren't in SELECT id FROM (SELECT * …). Returns true if anything is watched. */
static bool watch_side(struct sql_decoder *d, struct side *p, const struct sql_demand *demands)
{
    struct codec *c = &d->codec;
    bool has_star = !demands;
    bool uses_all = true;
    bool watches = false;

    if (!p->serde->is_sampled && !p->serde->is_from_subject)
        return false;
    for (int i = 0; demands && i < c->source->columns.n; i++) {
        has_star |= demands[i].is_in_star;
        uses_all &= d->is_used[i] || c->source->columns.v[i].part != p->which;
    }
    for (int i = 0; i < p->slots.n; i++) {
        const struct sql_field *field = &c->source->columns.v[p->slots.v[i]].field;

        if (field->type->kind < SQL_ARRAY || (demands && !demands[p->slots.v[i]].is_whole))
            continue;
        sql_shape_watch(shape_of_column(p, i), arena_printf(&c->arena, "the column %s", field->name));
        watches = true;
    }
    if (!has_star || !uses_all || p->serde->is_unwrapped)
        return watches;
    p->shape->watched_place = arena_printf(&c->arena, "the %s", sql_part_name(p->which));
    return true;
}

bool sql_decoder_watch(struct sql_decoder *d, const struct sql_demand *demands)
{
    const bool watches_key = watch_side(d, &d->codec.key, demands);

    return watch_side(d, &d->codec.value, demands) || watches_key;
}

struct sql_unknown_field sql_decoder_unknown_field(const struct sql_decoder *d)
{
    return d->codec.unknown;
}

/* Decodes `data`, which is the record's key or value, into one SQL value. With an inferred format, each
 * record shows its own format: data with a schema's id has that schema's format, and other data is JSON. */
static bool read_part(struct codec *c, struct side *p, const struct sql_record *r, struct slice data,
                      struct arena *a, struct sql_value *out, struct sql_error *e)
{
    struct sql_coding coding = sql_coding_begin(a, p->serde, &p->bytes);
    const struct sql_format *format = p->format;
    const bool shows_format = p->serde->is_sampled && p->serde->kind != SQL_SERDE_KAFKA;
    const struct schema_frame frame = shows_format || format->uses_registry
                                          ? sql_frame_read(a, r, p->which, data)
                                          : (struct schema_frame){0};

    p->bytes.len = 0;
    if (shows_format ? schema_id_is_none(frame.id) : p->opens_envelopes) {
        format = &sql_json_format;
        data = sql_json_payload(a, data);
    } else if (shows_format || format->uses_registry) {
        format = use_schema(c, p, frame, &coding, e);
        if (!format)
            return false;
        data = frame.payload;
    } else if (format->print_schema && !use_own_schema(c, p, &coding, e)) {
        return false;
    }
    coding.time_shape = p->time_shape;
    if (!format->read(&coding, data, p->shape, out))
        return fail_part(c, p, &coding, e);
    if (coding.unknown.place)
        c->unknown = coding.unknown;
    if (p->time_shape)
        c->time_unit = coding.time_unit;
    return true;
}

/* Copies the used columns of a decoded key or value into the row. If `whole` is NULL, so are the columns. */
static void fill_slots(const struct sql_decoder *d, const struct side *p, const struct sql_value *whole,
                       struct sql_value *row)
{
    const bool has_fields = !p->serde->is_unwrapped && whole->kind != SQL_NULL;

    for (int i = 0; i < p->slots.n; i++)
        if (d->is_used[p->slots.v[i]])
            row[p->slots.v[i]] = has_fields ? whole->items.v[i] : *whole;
}

/* Removes the window from the end of `key`, and sets `bounds` to the window's start and end. */
static bool take_window(const struct sql_window *window, struct slice *key, struct sql_value bounds[2],
                        struct sql_error *e)
{
    const size_t width = sizeof(int64_t);
    const size_t len = window->kind == SQL_WINDOW_SESSION ? 2 * width : width;

    if (key->len < len)
        return sql_fail(e, "the key is too short to have a window");
    const __int128 start = sql_big_endian(slice_of(key->p + key->len - width, width));

    key->len -= len;
    const __int128 end = window->kind == SQL_WINDOW_SESSION
                             ? sql_big_endian(slice_of(key->p + key->len, width))
                             : start + window->size_ms;

    bounds[0] = SQL_INTEGER_VALUE(SQL_BIGINT, (int64_t)start);
    bounds[1] = SQL_INTEGER_VALUE(SQL_BIGINT, end > INT64_MAX ? INT64_MAX : (int64_t)end);
    return (start >= 0 && start <= end) || sql_fail(e, "the key doesn't end with a valid window");
}

static struct sql_value bytes_or_null(struct slice bytes)
{
    return bytes.p ? SQL_BYTES_VALUE(SQL_BYTES, bytes) : SQL_NULL_VALUE;
}

/* Returns the value of the record's last header with this name. If `name` is NULL, returns all headers, as an
 * ARRAY with a STRUCT of name and value for each. */
static struct sql_value read_headers(struct side *p, const struct sql_record *r, const char *name,
                                     struct arena *a)
{
    for (int i = r->n_headers - 1; name && i >= 0; i--)
        if (slice_eq(r->headers[i].name, SLICE(name)))
            return bytes_or_null(r->headers[i].value);
    if (name)
        return SQL_NULL_VALUE;
    /* One allocation holds the array's elements, and then the two fields of each element. */
    struct sql_value *all = arena_array(a, struct sql_value, 3 * (size_t)r->n_headers);
    struct sql_value *pair = all + r->n_headers;
    struct sql_coding coding = sql_coding_begin(a, p->serde, &p->bytes);

    p->bytes.len = 0;
    for (int i = 0; i < r->n_headers; i++, pair += 2) {
        utf8_add(&p->bytes, r->headers[i].name);
        (void)sql_take_output(&coding, &pair[0]);
        pair[1] = bytes_or_null(r->headers[i].value);
        all[i] = SQL_ITEMS_VALUE(SQL_STRUCT, pair, 2);
    }
    return SQL_ITEMS_VALUE(SQL_ARRAY, all, r->n_headers);
}

/* Infers the topic's formats, if the query reads only pseudo columns and has therefore taken no sample. Such
 * a query needs the formats in two rare cases: for data that may be either a long or a schema's id with a
 * payload, and when the registry fails. */
static bool sample_late(struct codec *c, struct sql_error *e)
{
    if (c->source->columns.n > 0 || c->late_sample)
        return true;
    c->late_sample = sql_source_infer(c->cluster, &c->arena, c->source->topic, e);
    if (!c->late_sample) {
        e->retriable = !e->interrupted;
        return false;
    }
    c->key.format = sql_format_of(c->late_sample->key.kind);
    c->value.format = sql_format_of(c->late_sample->value.kind);
    return true;
}

/* Computes ROWKEY_TEXT or ROWVALUE_TEXT: JSON for data with a schema, digits for a key that looks like a
 * binary integer, the text itself for UTF-8, and otherwise NULL. Fails only if the cluster or the registry
 * does, and the source's format needs the registry. */
static bool read_text(struct codec *c, struct side *p, const struct sql_record *r, struct slice data,
                      struct arena *a, struct sql_value *out, struct sql_error *e)
{
    const struct schema_frame frame = sql_frame_read(a, r, p->which, data);

    if (frame.may_be_long && !sample_late(c, e))
        return false;
    struct sql_coding coding = sql_coding_begin(a, p->serde, &p->bytes);
    const bool may_be_integer =
        p->which == SQL_IN_KEY && (data.len == sizeof(int32_t) || data.len == sizeof(int64_t));
    struct sql_schema schema = {0};

    *out = SQL_NULL_VALUE;
    p->bytes.len = 0;
    if (!schema_id_is_none(frame.id) && (!frame.may_be_long || p->format->uses_registry)) {
        bool has_answer;

        if (frame.id.number)
            has_answer = sql_registry_by_id(c->cluster, frame.id.number, &schema, e);
        else
            has_answer = sql_registry_by_guid(c->cluster, frame.id.guid, &schema, e);
        if (!has_answer)
            return !e->interrupted && (!e->retriable || (sample_late(c, e) && !p->format->uses_registry));
        return !schema.parsed ||
               !schema.parsed->format->decode(&coding.work, schema.parsed, frame.payload, &p->bytes) ||
               sql_take_output(&coding, out);
    }
    if (may_be_integer && !sql_is_text(data)) {
        sql_add_text(&p->bytes, &SQL_INTEGER_VALUE(SQL_BIGINT, (int64_t)sql_big_endian(data)));
        return sql_take_output(&coding, out);
    }
    if (data.p && utf8_ok(data))
        *out = SQL_BYTES_VALUE(SQL_STRING, sql_json_payload(a, data));
    return true;
}

int32_t sql_decoder_schema_id(const struct sql_decoder *d, enum sql_column_part part)
{
    return part == SQL_IN_KEY ? d->codec.key.last_read_id : d->codec.value.last_read_id;
}

bool sql_decode(struct sql_decoder *d, const struct sql_record *record, struct arena *a,
                struct sql_value *row, bool *is_tombstone, struct sql_error *e)
{
    struct codec *c = &d->codec;
    const struct sql_source *s = c->source;
    const bool *is_used = d->is_used + s->columns.n;
    struct sql_value *pseudo = row + s->columns.n;
    struct sql_value key = {0}, value = {0}, bounds[2] = {0};
    struct slice key_data = record->key;
    int64_t time_ms = record->timestamp;

    c->unknown = (struct sql_unknown_field){0};
    if (record->has_unreadable_headers && d->header_slots.n > 0)
        return sql_fail(e, "the record has more headers than can be read");
    if (key_data.p && s->window.kind && !take_window(&s->window, &key_data, bounds, e))
        return false;
    if (key_data.p && c->key.slots.n > 0 && !read_part(c, &c->key, record, key_data, a, &key, e))
        return false;
    if (record->value.p && d->reads_value && !read_part(c, &c->value, record, record->value, a, &value, e))
        return false;
    /* As in ksqlDB, a null in place of the declared fields deletes a row too. */
    *is_tombstone = !record->value.p || (d->reads_value && value.kind == SQL_NULL && !s->value.is_unwrapped &&
                                         !s->value.is_sampled);
    fill_slots(d, &c->key, &key, row);
    fill_slots(d, &c->value, &value, row);
    each_value (slot, d->header_slots) {
        const char *name = slot < s->columns.n ? s->columns.v[slot].header : NULL;

        row[slot] = read_headers(&c->value, record, name, a);
    }
    if (!find_time(c, row, *is_tombstone, &time_ms, e))
        return false;
    if (is_used[SQL_ROWTIME])
        pseudo[SQL_ROWTIME] = SQL_INTEGER_VALUE(SQL_BIGINT, time_ms);
    if (is_used[SQL_ROWPARTITION])
        pseudo[SQL_ROWPARTITION] = SQL_INTEGER_VALUE(SQL_INTEGER, record->partition);
    if (is_used[SQL_ROWOFFSET])
        pseudo[SQL_ROWOFFSET] = SQL_INTEGER_VALUE(SQL_BIGINT, record->offset);
    if (is_used[SQL_WINDOWSTART])
        pseudo[SQL_WINDOWSTART] = bounds[0];
    if (is_used[SQL_WINDOWEND])
        pseudo[SQL_WINDOWEND] = bounds[1];
    if (is_used[SQL_ROWKEY_BYTES])
        pseudo[SQL_ROWKEY_BYTES] = bytes_or_null(record->key);
    if (is_used[SQL_ROWVALUE_BYTES])
        pseudo[SQL_ROWVALUE_BYTES] = bytes_or_null(record->value);
    return (!is_used[SQL_ROWKEY_TEXT] ||
            read_text(c, &c->key, record, key_data, a, &pseudo[SQL_ROWKEY_TEXT], e)) &&
           (!is_used[SQL_ROWVALUE_TEXT] ||
            read_text(c, &c->value, record, record->value, a, &pseudo[SQL_ROWVALUE_TEXT], e));
}

/* ---- encoding ---- */

struct sql_encoder *sql_encoder_new(struct heap *heap, struct sql_cluster *cluster,
                                    const struct sql_source *source)
{
    struct sql_encoder *w = heap_alloc(heap, sizeof(*w));

    codec_init(&w->codec, heap, cluster, source);
    part_init(&w->codec, &w->codec.key, NULL);
    part_init(&w->codec, &w->codec.value, NULL);
    arena_init(&w->scratch, heap, SIZE_MAX);
    return w;
}

void sql_encoder_drop(struct sql_encoder *w)
{
    if (!w)
        return;
    arena_drop(&w->scratch);
    codec_drop(&w->codec);
}

/* Writes the id of the schema for new records, and returns that schema's format, or NULL. No row is to blame
 * if there is no schema to write it with, so such an error is retriable. */
static const struct sql_format *write_frame(struct codec *c, struct side *p, struct sql_coding *coding,
                                            struct sql_error *e)
{
    const struct sql_format *format = NULL;

    if (p->schema_id ||
        sql_schema_for_writing(c->cluster, coding->work.arena, c->source, p->which, &p->schema_id, e))
        format = use_schema(c, p, (struct schema_frame){.id.number = p->schema_id}, coding, e);
    if (!format) {
        p->schema_id = 0;
        e->retriable = !e->interrupted;
    }
    schema_frame_add(&p->bytes, p->schema_id);
    return format;
}

/* Encodes the key or the value of a row. *out stays null if the only column is unwrapped and NULL. It also
 * stays null if there are no columns, except for a wrapped value, which becomes an empty object. */
static bool write_part(struct sql_encoder *w, struct side *p, const struct sql_value *row, struct slice *out,
                       struct sql_error *e)
{
    struct sql_coding coding = sql_coding_begin(&w->scratch, p->serde, &p->bytes);
    struct sql_value *fields = arena_array(&w->scratch, struct sql_value, p->slots.n);
    const struct sql_format *format = p->format;
    const char *envelope = p->serde->envelope;

    for (int i = 0; i < p->slots.n; i++)
        fields[i] = row[p->slots.v[i]];
    if (p->slots.n == 0 && (p->which == SQL_IN_KEY || p->serde->is_unwrapped || !format->can_wrap))
        return true;
    if (p->slots.n > 0 && p->serde->is_unwrapped && fields[0].kind == SQL_NULL)
        return true;
    p->bytes.len = 0;
    if (format->uses_registry) {
        format = write_frame(&w->codec, p, &coding, e);
        if (!format)
            return false;
    } else if (format->print_schema && !use_own_schema(&w->codec, p, &coding, e)) {
        return false;
    }
    if (envelope)
        bytes_add(&p->bytes, envelope, strlen(envelope));
    if (!format->write(&coding,
                       p->serde->is_unwrapped ? fields : &SQL_ITEMS_VALUE(SQL_STRUCT, fields, p->slots.n),
                       p->shape))
        return fail_part(&w->codec, p, &coding, e);
    if (envelope)
        bytes_add(&p->bytes, "}", 1);
    *out = bytes_slice(&p->bytes);
    return true;
}

bool sql_encode(struct sql_encoder *w, const struct sql_change *change, struct sql_record *out,
                struct sql_error *e)
{
    struct codec *c = &w->codec;

    arena_reset(&w->scratch);
    *out = (struct sql_record){.partition = -1, .timestamp = change->timestamp};
    if ((!change->has_no_key && !write_part(w, &c->key, change->values, &out->key, e)) ||
        (!change->is_tombstone && !write_part(w, &c->value, change->values, &out->value, e)))
        return false;
    if (out->key.p && c->source->window.kind) {
        if (c->source->window.kind == SQL_WINDOW_SESSION)
            sql_add_big_endian(&c->key.bytes, change->window_end, sizeof(int64_t));
        sql_add_big_endian(&c->key.bytes, change->window_start, sizeof(int64_t));
        out->key = bytes_slice(&c->key.bytes);
    }
    return find_time(c, change->values, change->is_tombstone, &out->timestamp, e);
}

bool sql_has_schema_header(const struct sql_record *r)
{
    for (int i = 0; i < r->n_headers; i++)
        if (schema_header_is_stale(r->headers[i].name, false, false))
            return true;
    return false;
}

void sql_drop_stale_headers(struct arena *a, struct sql_record *r, bool copies_key, bool copies_value)
{
    VECTOR(struct sql_header) kept = {0};

    if (!sql_has_schema_header(r))
        return;
    for (int i = 0; i < r->n_headers; i++)
        if (!schema_header_is_stale(r->headers[i].name, copies_key, copies_value))
            *vector_add(a, &kept) = r->headers[i];
    r->headers = kept.v;
    r->n_headers = kept.n;
}

static bool is_copy(const struct side *p, struct slice written, struct slice read)
{
    return p->serde->kind == SQL_SERDE_KAFKA && written.p && read.p && slice_eq(written, read);
}

void sql_encoder_pass_headers(struct sql_encoder *w, const struct sql_record *cause, struct sql_record *out)
{
    out->headers = cause->headers;
    out->n_headers = cause->n_headers;
    sql_drop_stale_headers(&w->scratch, out, is_copy(&w->codec.key, out->key, cause->key),
                           is_copy(&w->codec.value, out->value, cause->value));
}
