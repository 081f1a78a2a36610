/* The catalog is a log of changes in the one partition of _weir-sql-<service id>-catalog, which has no
 * retention. A record's value is
 *
 *     {"version":3,"id":8127,"format":1,"edits":[EDIT…]}
 *
 *     EDIT: {"kind":"source","name":"ORDERS","text":"CREATE …","creator":"User:a","value":{see formats/source.h}}
 *           {"kind":"type","name":"MONEY","creator":"User:a","value":"DECIMAL(9, 2)"}
 *           {"kind":"query","name":"CSAS_BIG_2","value":{see running/definition.h}}
 *           {"kind":"pause","name":"CSAS_BIG_2"}, or "resume"
 *
 * 1. An edit of the first three kinds without a value removes the name.
 * 2. Only the first record with the next version counts. A writer reads its own record back, and sees by the
 *    random id whether it has won.
 * 3. A record that counts but can't be loaded changes only the version. So all releases agree on which
 *    records count.
 * 4. A reader begins with the last record that has counted. If that has another id now, the topic is a new
 *    one.
 * 5. A query is loaded only if its state's topic is _weir-sql-<service id>-<query id>-<8 hex digits>. Servers
 *    write to that topic, and TERMINATE deletes it, so a copied or forged record must not name one of another
 *    service id.
 *
 * A *snapshot* repeats all entries, so that a new reader needn't read the history before it. Its records are
 *
 *     {"snapshot":5519,"part":0,"last":true,"after":{"version":3,"id":8127,"offset":2},"format":1,"edits":[EDIT…]}
 *
 * where each EDIT also has "since", the version that has defined the entry.
 *
 * 6. A snapshot only saves time. Its records have no version, so they never count, and 0.4.0 skips them. A
 *    reader uses a snapshot only if it can load all parts, and finds the change of "after" at that offset.
 * 7. The history stays in the topic, because 0.4.0 reads it from offset 0. */
#include "sql/catalog/catalog.h"
#include "base/containers/map.h"
#include "base/text/text.h"
#include "metadata/topic_name.h"
#include "sql/common/report.h"
#include "sql/syntax/parse.h"
#include <inttypes.h>

enum {
    FORMAT = 1,
    NAMESPACES = SQL_EDIT_QUERY + 1,
    SERVICE_ID_MAX = 100,
    RECORD_BYTES_MAX = 1000 * 1000,
    MEMORY_MAX = 64 << 20,
    WAIT_MS = 20,
    READ_BACK_MS = 30000,
    HISTORY_BYTES_MIN = 256 << 10, /* A shorter history is read too quickly to need a snapshot. */
    PART_BYTES = 256 << 10,        /* of a snapshot's record, unless one entry is larger */
    SEARCH_RECORDS = 256,          /* how far from the topic's end the search for a snapshot begins */
};

#define SNAPSHOT_PREFIX "{\"snapshot\":"

static const char *const kind_names[SQL_EDIT_KINDS] = {"source", "type", "query", "pause", "resume"};

/* One source, type or query, with the edit that has defined it. */
struct entry {
    struct arena arena;
    struct sql_edit edit;
    int64_t version;
    bool is_paused;
    int index; /* in the image's list for this kind */
};

/* A set of entries, with a map by name for each of sources, types and queries. */
struct layer {
    struct map names[NAMESPACES];
    size_t memory;
};

struct sql_catalog {
    struct heap *heap;
    struct sql_cluster *cluster;
    struct arena arena;
    const char *service_id, *topic;
    struct layer shared; /* the entries of the topic */
    struct layer own;    /* the private entries */
    struct sql_catalog_image image;
    int64_t next_offset;
    int64_t last_offset, last_id; /* of the last record that has counted */
    size_t history_bytes;         /* of the records that have counted since the last record of a snapshot */
    /* The id of the record that this process has written; 0 once that record has counted. */
    int64_t pending_id;
};

bool sql_check_service_id(const char *service_id, struct sql_error *e)
{
    return (topic_name_ok(SLICE(service_id)) && strlen(service_id) <= SERVICE_ID_MAX) ||
           sql_fail(e, "a service id has 1 to %d letters, digits, '.', '_' and '-'", SERVICE_ID_MAX);
}

/* ---- the stored form ---- */

static void save_edit(struct json *j, struct arena *a, const struct sql_edit *edit, int64_t since)
{
    json_open(j, NULL, '{');
    if (since > 0)
        json_int(j, "since", since);
    json_str(j, "kind", kind_names[edit->kind]);
    json_str(j, "name", edit->name);
    if (edit->text)
        json_str(j, "text", edit->text);
    if (edit->creator)
        json_str(j, "creator", edit->creator);
    if (edit->source)
        sql_source_save(j, "value", edit->source);
    if (edit->type)
        json_str(j, "value", sql_type_text(a, edit->type));
    if (edit->definition)
        sql_definition_save(j, "value", edit->definition);
    json_close(j, '}');
}

static struct bytes save_change(const struct sql_catalog *c, const struct sql_edits *edits)
{
    struct bytes out = {.heap = c->heap};
    struct json j = {.out = &out};
    struct arena arena;

    arena_init(&arena, c->heap, SIZE_MAX);
    json_open(&j, NULL, '{');
    json_int(&j, "version", c->image.version + 1);
    json_int(&j, "id", c->pending_id);
    json_int(&j, "format", FORMAT);
    json_open(&j, "edits", '[');
    each (edit, *edits)
        save_edit(&j, &arena, edit, 0);
    json_close(&j, ']');
    json_close(&j, '}');
    arena_drop(&arena);
    return out;
}

static const struct doc *parse_change(struct arena *a, struct slice bytes)
{
    return bytes.len <= RECORD_BYTES_MAX ? doc_parse(a, bytes, NULL, NULL) : NULL;
}

static int64_t get_number(const struct doc *object, const char *name)
{
    return doc_int_or_zero(doc_get(object, name));
}

static const char *copy_text(struct arena *a, const struct doc *object, const char *name)
{
    const char *text = doc_str(doc_get(object, name));

    return text ? arena_str(a, SLICE(text)) : NULL;
}

/* Parses one stored edit. Returns false if it is invalid; `e` is then set only if the edit's value has failed
 * to load. */
static bool load_edit(struct arena *a, const struct doc *saved, struct sql_edit *edit, struct sql_error *e)
{
    const struct doc *value = doc_get(saved, "value");
    const char *kind = copy_text(a, saved, "kind");
    const char *type = copy_text(a, saved, "value");

    *edit = (struct sql_edit){.name = copy_text(a, saved, "name"),
                              .text = copy_text(a, saved, "text"),
                              .creator = copy_text(a, saved, "creator")};
    while (kind && edit->kind < SQL_EDIT_KINDS && strcmp(kind, kind_names[edit->kind]) != 0)
        edit->kind++;
    if (!kind || edit->kind == SQL_EDIT_KINDS || !edit->name)
        return false;
    if (!value)
        return true;

    switch (edit->kind) {
    case SQL_EDIT_SOURCE:
        if (!edit->text)
            return false;
        edit->source = sql_source_load(a, value, e);
        return edit->source && strcmp(edit->source->name, edit->name) == 0;
    case SQL_EDIT_TYPE:
        if (!type)
            return false;
        edit->type = sql_parse_type(a, SLICE(type), e);
        return edit->type != NULL;
    case SQL_EDIT_QUERY:
        edit->definition = sql_definition_load(a, value, e);
        return edit->definition && strcmp(edit->definition->id, edit->name) == 0;
    default: /* Pausing and resuming have no value. */
        return false;
    }
}

/* ---- entries ---- */

static bool has_value(const struct entry *entry)
{
    return entry->edit.source || entry->edit.type || entry->edit.definition;
}

static void drop_entry(struct sql_catalog *c, struct entry *entry)
{
    arena_drop(&entry->arena);
    heap_free(c->heap, entry);
}

/* Applies the entry's edit to the layer: defines or removes a name, or pauses or resumes a query. The layer
 * keeps the entry, or frees it. A paused query that is replaced stays paused. */
static void apply_entry(struct sql_catalog *c, struct layer *layer, struct entry *entry)
{
    const bool is_pausing = entry->edit.kind > SQL_EDIT_QUERY;
    struct map *names = &layer->names[is_pausing ? SQL_EDIT_QUERY : entry->edit.kind];
    struct entry *old = map_get(names, SLICE(entry->edit.name));

    if (has_value(entry)) {
        entry->is_paused = old && old->is_paused;
        layer->memory += arena_size(&entry->arena);
        map_put(names, SLICE(entry->edit.name), entry);
    } else {
        if (!is_pausing)
            map_remove(names, SLICE(entry->edit.name));
        else if (old)
            old->is_paused = entry->edit.kind == SQL_EDIT_PAUSE;
        drop_entry(c, entry);
    }
    if (old && !is_pausing) {
        layer->memory -= arena_size(&old->arena);
        drop_entry(c, old);
    }
}

/* Returns true if the query's state topic has the name that invariant 5 demands. A service id may contain a
 * '-', so a query's id may not, or the name could also belong to another service id. */
static bool has_own_state(const struct sql_catalog *c, struct arena *a, const struct sql_definition *d)
{
    const char *prefix = arena_printf(a, SQL_INTERNAL_PREFIX "%s-%s-", c->service_id, d->id);

    if (strchr(d->id, '-') || !slice_starts_with(SLICE(d->state_topic), prefix))
        return false;

    const char *digits = d->state_topic + strlen(prefix);

    return strlen(digits) == 8 && strspn(digits, "0123456789abcdef") == 8;
}

enum mode { CHECK_ONLY, APPLY, APPLY_SNAPSHOT };

/* Loads all edits of a change, and unless `mode` is CHECK_ONLY applies them to the layer. If any edit is invalid, or the
 * catalog would grow too large, none is applied. */
static bool load_change(struct sql_catalog *c, struct layer *layer, const struct doc *change, enum mode mode,
                        struct sql_error *e)
{
    const struct doc *edits = doc_get(change, "edits");
    struct sql_error why = {.message = "it is too large, or its text isn't valid"};
    VECTOR(struct entry *) entries = {0};
    size_t memory = layer->memory;
    bool ok = get_number(change, "format") == FORMAT && doc_is(edits, DOC_ARRAY);

    for (int i = 0; ok && i < doc_length(edits); i++) {
        struct entry *entry = *vector_add(c->heap, &entries) = heap_alloc(c->heap, sizeof(*entry));

        arena_init(&entry->arena, c->heap, SIZE_MAX);
        entry->version = mode == APPLY_SNAPSHOT ? get_number(doc_at(edits, i), "since") : c->image.version;
        ok = load_edit(&entry->arena, doc_at(edits, i), &entry->edit, &why);
        if (ok && entry->edit.definition && layer == &c->shared)
            ok = has_own_state(c, &entry->arena, entry->edit.definition);
        if (ok && has_value(entry)) {
            memory += arena_size(&entry->arena);
            if (memory > MEMORY_MAX)
                ok = sql_fail(&why, "it is full; drop what is no longer needed");
        }
    }
    each_value (entry, entries)
        if (ok && mode != CHECK_ONLY)
            apply_entry(c, layer, entry);
        else
            drop_entry(c, entry);
    vector_drop(c->heap, &entries);
    return ok || sql_fail(e, "the catalog can't take this statement: %s", why.message);
}

static void clear_layer(struct sql_catalog *c, struct layer *layer)
{
    for (int kind = 0; kind < NAMESPACES; kind++)
        map_each (struct entry, entry, &layer->names[kind])
            drop_entry(c, map_remove(&layer->names[kind], SLICE(entry->edit.name)));
    layer->memory = 0;
}

/* ---- the image ---- */

static const struct entry *find_entry(const struct sql_catalog *c, enum sql_edit_kind kind, const char *name)
{
    const struct entry *own = map_get(&c->own.names[kind], SLICE(name));

    return own ? own : map_get(&c->shared.names[kind], SLICE(name));
}

static void add_to_image(struct sql_catalog *c, struct entry *entry, bool is_private)
{
    struct sql_catalog_image *image = &c->image;
    const struct sql_edit *edit = &entry->edit;

    if (edit->source) {
        entry->index = image->sources.n;
        *vector_add(c->heap, &image->sources) =
            (struct sql_stored_source){edit->source, edit->text, edit->creator, is_private};
    } else if (edit->type) {
        entry->index = image->types.n;
        *vector_add(c->heap, &image->types) =
            (struct sql_stored_type){{.name = edit->name, .type = edit->type}, edit->creator, is_private};
    } else {
        entry->index = image->queries.n;
        *vector_add(c->heap, &image->queries) =
            (struct sql_stored_query){edit->definition, entry->version, entry->is_paused, is_private};
    }
}

/* Lists the entries of both layers in the image, except for shared entries that a private one hides. */
static void build_image(struct sql_catalog *c)
{
    c->image.sources.n = c->image.types.n = c->image.queries.n = 0;
    for (int kind = 0; kind < NAMESPACES; kind++) {
        map_each (struct entry, entry, &c->shared.names[kind])
            if (find_entry(c, kind, entry->edit.name) == entry)
                add_to_image(c, entry, false);
        map_each (struct entry, entry, &c->own.names[kind])
            add_to_image(c, entry, true);
    }
}

const struct sql_catalog_image *sql_catalog_image(const struct sql_catalog *c)
{
    return &c->image;
}

const struct sql_stored_source *sql_catalog_find_source(const struct sql_catalog *c, const char *name)
{
    const struct entry *entry = find_entry(c, SQL_EDIT_SOURCE, name);

    return entry ? &c->image.sources.v[entry->index] : NULL;
}

const struct sql_stored_type *sql_catalog_find_type(const struct sql_catalog *c, const char *name)
{
    const struct entry *entry = find_entry(c, SQL_EDIT_TYPE, name);

    return entry ? &c->image.types.v[entry->index] : NULL;
}

const struct sql_stored_query *sql_catalog_find_query(const struct sql_catalog *c, const char *id)
{
    const struct entry *entry = find_entry(c, SQL_EDIT_QUERY, id);

    return entry ? &c->image.queries.v[entry->index] : NULL;
}

struct sql_catalog_share sql_catalog_share_of(const struct sql_catalog *c, const char *creator)
{
    struct sql_catalog_share share = {0};

    for (int kind = 0; kind < NAMESPACES; kind++)
        map_each (struct entry, entry, &c->shared.names[kind]) {
            const struct sql_definition *d = entry->edit.definition;
            const char *owner = d ? d->creator : entry->edit.creator;

            if (strcmp(owner ?: "", creator) == 0) {
                share.memory += arena_size(&entry->arena);
                share.inputs += d ? d->inputs.n : 0;
            }
        }
    return share;
}

struct sql_catalog *sql_catalog_new(struct heap *heap, struct sql_cluster *cluster, const char *service_id)
{
    struct sql_catalog *c = heap_alloc(heap, sizeof(*c));
    const uint64_t seed = sql_cluster_random(cluster);

    *c = (struct sql_catalog){.heap = heap, .cluster = cluster};
    arena_init(&c->arena, heap, SIZE_MAX);
    c->service_id = arena_str(&c->arena, SLICE(service_id));
    c->topic = arena_printf(&c->arena, SQL_INTERNAL_PREFIX "%s-catalog", service_id);
    for (int kind = 0; kind < NAMESPACES; kind++) {
        map_init(&c->shared.names[kind], heap, seed);
        map_init(&c->own.names[kind], heap, seed);
    }
    return c;
}

void sql_catalog_drop(struct sql_catalog *c)
{
    if (!c)
        return;
    clear_layer(c, &c->shared);
    clear_layer(c, &c->own);
    for (int kind = 0; kind < NAMESPACES; kind++) {
        map_drop(&c->shared.names[kind]);
        map_drop(&c->own.names[kind]);
    }
    vector_drop(c->heap, &c->image.sources);
    vector_drop(c->heap, &c->image.types);
    vector_drop(c->heap, &c->image.queries);
    arena_drop(&c->arena);
    heap_free(c->heap, c);
}

const char *sql_catalog_topic(const struct sql_catalog *c)
{
    return c->topic;
}

/* ---- reading ---- */

static void forget_topic(struct sql_catalog *c)
{
    clear_layer(c, &c->shared);
    c->image.version = c->image.unreadable = c->next_offset = c->last_offset = 0;
    c->history_bytes = 0;
}

/* Applies a record if it is the first with the next version (invariant 2). Returns false if the record shows
 * that the topic was created again (invariant 4), or that a snapshot doesn't belong to it (invariant 6). */
static bool replay(struct sql_catalog *c, const struct sql_record *record, bool is_first)
{
    const bool must_be_known = is_first && c->image.version > 0;
    struct arena scratch;

    if (slice_starts_with(record->value, SNAPSHOT_PREFIX))
        c->history_bytes = 0;
    arena_init(&scratch, c->heap, SIZE_MAX);

    const struct doc *change = parse_change(&scratch, record->value);
    const int64_t id = get_number(change, "id");
    const bool is_same_topic = !must_be_known || id == c->last_id;
    struct sql_error ignored;

    if (is_same_topic && get_number(change, "version") == c->image.version + 1) {
        c->image.version++;
        c->last_offset = record->offset;
        c->last_id = id;
        c->history_bytes += record->value.len;
        if (id == c->pending_id)
            c->pending_id = 0;
        if (!load_change(c, &c->shared, change, APPLY, &ignored))
            c->image.unreadable++;
    }
    arena_drop(&scratch);
    return is_same_topic;
}

/* Fails if the topic has lost its first records, without which the later changes can't be applied. */
static bool check_start(struct sql_catalog *c, struct sql_error *e)
{
    int64_t start;

    return sql_cluster_find_offsets(c->cluster, c->topic, 1, SQL_LOG_START, &start, e) &&
           (start == 0 || sql_fail(e,
                                   "records of the catalog were deleted; delete its topic %s and declare "
                                   "everything again, or use another --service-id",
                                   c->topic));
}

/* Replays the topic up to `end`. If the topic turns out to be a new one, forgets all its entries instead, and
 * the caller reads again. */
static bool read_changes(struct sql_catalog *c, int64_t end, struct sql_error *e)
{
    if (!check_start(c, e))
        return false;

    const struct sql_range range = {.start = c->last_offset, .end = end};
    struct sql_reader *reader = sql_reader_open(c->cluster, c->topic, &range, 1, e);
    enum sql_read read;
    struct sql_record record;

    if (!reader)
        return false;
    for (bool is_first = true;; is_first = false) {
        read = sql_read_record(c->cluster, reader, &record, e);
        if (read != SQL_READ_RECORD || !replay(c, &record, is_first))
            break;
    }
    if (read == SQL_READ_RECORD)
        forget_topic(c);
    else if (read == SQL_READ_END)
        c->next_offset = end;
    sql_reader_close(reader);
    return read != SQL_READ_FAILED;
}

/* How far a reader has got with loading a snapshot. */
struct snapshot_progress {
    int64_t id, next_part;
};

/* Loads one record of a snapshot. After the last part, the catalog has the snapshot's version. */
static void load_part(struct sql_catalog *c, const struct sql_record *record, struct snapshot_progress *p)
{
    struct arena scratch;
    struct sql_error ignored;

    arena_init(&scratch, c->heap, SIZE_MAX);

    const struct doc *part = doc_parse(&scratch, record->value, NULL, NULL);
    const struct doc *after = doc_get(part, "after");
    const int64_t id = get_number(part, "snapshot"), number = get_number(part, "part");
    const int64_t offset = get_number(after, "offset"), version = get_number(after, "version");
    /* Each version takes a record, so these bounds also keep the next version from overflowing. */
    const bool is_plausible = offset < record->offset && version > 0 && version - 1 <= offset;

    if (number == 0) {
        forget_topic(c);
        *p = (struct snapshot_progress){.id = id};
    }

    const bool is_next = is_plausible && id == p->id && number == p->next_part;

    if (is_next && load_change(c, &c->shared, part, APPLY_SNAPSHOT, &ignored)) {
        p->next_part++;
        if (doc_is(doc_get(part, "last"), DOC_TRUE)) {
            c->image.version = version;
            c->last_offset = offset;
            c->last_id = get_number(after, "id");
        }
    }
    arena_drop(&scratch);
}

/* Fills an empty catalog from a recent snapshot, if there is one. The search goes back four times as far each
 * time. It ends at the topic's middle, because replaying all changes is then about as quick. */
static bool load_snapshot(struct sql_catalog *c, int64_t end, struct sql_error *e)
{
    if (end / 2 > SEARCH_RECORDS && !check_start(c, e))
        return false;
    for (int64_t back = SEARCH_RECORDS; back < end / 2 && c->image.version == 0; back *= 4) {
        const struct sql_range range = {.start = end - back, .end = end};
        struct sql_reader *reader = sql_reader_open(c->cluster, c->topic, &range, 1, e);
        enum sql_read read = reader ? SQL_READ_RECORD : SQL_READ_FAILED;
        struct snapshot_progress progress = {0};
        struct sql_record record;

        while (read == SQL_READ_RECORD && c->image.version == 0) {
            read = sql_read_record(c->cluster, reader, &record, e);
            if (read == SQL_READ_RECORD && slice_starts_with(record.value, SNAPSHOT_PREFIX))
                load_part(c, &record, &progress);
        }
        sql_reader_close(reader);
        if (c->image.version == 0)
            forget_topic(c); /* drops the parts of an incomplete snapshot */
        if (read == SQL_READ_FAILED)
            return false;
    }
    return true;
}

bool sql_catalog_refresh(struct sql_catalog *c, struct sql_error *e)
{
    int32_t partitions;
    int64_t end = 0;
    bool ok =
        sql_cluster_count_partitions(c->cluster, c->topic, &partitions, e) &&
        (partitions == 0 || sql_cluster_find_offsets(c->cluster, c->topic, 1, SQL_LAST_STABLE, &end, e));

    if (!ok || end == c->next_offset)
        return ok;
    if (end < c->next_offset ||
        end <= c->last_offset) /* The topic is shorter than it was, so it is a new one. */
        forget_topic(c);
    if (c->image.version == 0)
        ok = load_snapshot(c, end, e);
    while (ok && c->next_offset < end)
        ok = read_changes(c, end, e);
    build_image(c);
    return ok;
}

/* ---- writing ---- */

/* An id has 52 bits, so that it stays exact in a reader of JSON that uses doubles. */
static int64_t draw_id(struct sql_catalog *c)
{
    return (int64_t)(sql_cluster_random(c->cluster) >> 12) + 1;
}

/* Creates the catalog's topic if it is missing, and fails if its settings would delete records. An existing
 * topic may have other settings, because an administrator has created it, or a broker did so for some
 * client. */
static bool ensure_topic(struct sql_catalog *c, struct sql_error *e)
{
    struct property wanted[] = {{.name = "cleanup.policy", .value = "delete"},
                                {.name = "retention.ms", .value = "-1"},
                                {.name = "retention.bytes", .value = "-1"}};
    const struct properties settings = {.v = wanted, .n = sizeof(wanted) / sizeof(*wanted)};
    struct properties actual = {0};
    struct arena arena;

    arena_init(&arena, c->heap, SIZE_MAX);
    bool ok = sql_cluster_create_own_topic(c->cluster, &arena, c->topic, NULL, &settings, e) &&
              (sql_cluster_topic_settings(c->cluster, c->topic, &arena, &actual, e) || e->is_denied);
    for (int i = 0; ok && i < settings.n; i++) {
        const char *value = properties_get(&actual, wanted[i].name);

        if (value && strcmp(value, wanted[i].value) != 0)
            ok = sql_fail(e, "the catalog would lose records; set %s=%s for its topic %s with `weir configs`",
                          wanted[i].name, wanted[i].value, c->topic);
    }
    arena_drop(&arena);
    return ok;
}

/* Refreshes the catalog until it has read the record at `offset`. */
static bool read_back(struct sql_catalog *c, int64_t offset, struct sql_error *e)
{
    const int64_t deadline_ms = sql_cluster_monotonic_ms(c->cluster) + READ_BACK_MS;

    while (sql_catalog_refresh(c, e)) {
        if (c->next_offset > offset)
            return true;
        if (sql_cluster_monotonic_ms(c->cluster) > deadline_ms) {
            sql_fail(e, "the newest records of %s can't be read", c->topic);
            e->retriable = true;
            break;
        }
        sql_cluster_wait(c->cluster, WAIT_MS);
    }
    return false;
}

/* Writes a change to the topic and reads it back, after which c->pending_id says whether it has counted. */
static bool append(struct sql_catalog *c, struct slice value, struct sql_error *e)
{
    const struct sql_record record = {.timestamp = -1, .value = value};
    struct sql_writer *writer = sql_writer_open(c->cluster, NULL, e);
    const bool ok = writer && sql_writer_send(writer, c->topic, &record, e) && sql_writer_commit(writer, e) &&
                    read_back(c, sql_writer_last_written(writer).offset, e);

    if (!ok && writer && e->retriable) {
        sql_fail(e, "%s. The statement may take effect nevertheless", e->message);
        e->retriable = true;
    }
    sql_writer_close(writer);
    return ok;
}

/* A snapshot while it is written. */
struct snapshot {
    struct sql_writer *writer;
    int64_t id, part;
    struct bytes edits; /* of the next part, separated by commas */
};

static bool send_part(struct sql_catalog *c, struct snapshot *s, bool is_last, struct sql_error *e)
{
    struct bytes value = {.heap = c->heap};

    bytes_printf(&value,
                 SNAPSHOT_PREFIX "%" PRId64 ",\"part\":%" PRId64
                                 ",\"last\":%s,\"after\":{\"version\":%" PRId64 ",\"id\":%" PRId64
                                 ",\"offset\":%" PRId64 "},\"format\":%d,\"edits\":[%.*s]}",
                 s->id, s->part++, is_last ? "true" : "false", c->image.version, c->last_id, c->last_offset,
                 FORMAT, STR(bytes_slice(&s->edits)));

    const struct sql_record record = {.timestamp = -1, .value = bytes_slice(&value)};
    const bool ok = sql_writer_send(s->writer, c->topic, &record, e);

    bytes_drop(&value);
    s->edits.len = 0;
    return ok;
}

static bool add_to_snapshot(struct sql_catalog *c, struct snapshot *s, const struct entry *entry,
                            struct sql_error *e)
{
    struct bytes saved = {.heap = c->heap};
    struct arena scratch;

    arena_init(&scratch, c->heap, SIZE_MAX);
    save_edit(&(struct json){.out = &saved}, &scratch, &entry->edit, entry->version);
    if (entry->is_paused) {
        bytes_add(&saved, ",", 1);
        save_edit(&(struct json){.out = &saved}, &scratch,
                  &(struct sql_edit){.kind = SQL_EDIT_PAUSE, .name = entry->edit.name}, 0);
    }

    const bool is_part_full = s->edits.len > 0 && s->edits.len + saved.len > PART_BYTES;
    const bool ok = !is_part_full || send_part(c, s, false, e);

    if (s->edits.len > 0)
        bytes_add(&s->edits, ",", 1);
    bytes_add(&s->edits, saved.p, saved.len);
    bytes_drop(&saved);
    arena_drop(&scratch);
    return ok;
}

/* Writes a snapshot once the history since the last one outweighs the entries. So snapshots about double the
 * topic at most. A process that has skipped a change writes none, because a newer release would then miss that
 * change. After a failure, a later change tries again. */
static void write_snapshot_if_due(struct sql_catalog *c)
{
    if (c->image.unreadable > 0 || c->history_bytes < max(c->shared.memory, (size_t)HISTORY_BYTES_MIN))
        return;

    struct sql_error ignored;
    struct snapshot s = {
        .writer = sql_writer_open(c->cluster, NULL, &ignored), .id = draw_id(c), .edits.heap = c->heap};
    bool ok = s.writer != NULL;

    for (int kind = 0; kind < NAMESPACES; kind++)
        map_each (struct entry, entry, &c->shared.names[kind])
            ok = ok && add_to_snapshot(c, &s, entry, &ignored);
    if (ok && send_part(c, &s, true, &ignored))
        (void)sql_writer_commit(s.writer, &ignored);
    sql_writer_close(s.writer);
    bytes_drop(&s.edits);
}

enum sql_commit sql_catalog_commit(struct sql_catalog *c, const struct sql_edits *edits, struct sql_error *e)
{
    struct arena scratch;

    arena_init(&scratch, c->heap, SIZE_MAX);
    c->pending_id = draw_id(c);

    struct bytes saved = save_change(c, edits);
    const struct doc *change = parse_change(&scratch, bytes_slice(&saved));
    const bool ok = load_change(c, &c->shared, change, CHECK_ONLY, e) && ensure_topic(c, e) &&
                    append(c, bytes_slice(&saved), e);

    arena_drop(&scratch);
    bytes_drop(&saved);
    if (!ok)
        return SQL_COMMIT_FAILED;
    if (c->pending_id)
        return SQL_COMMIT_CONFLICT;
    write_snapshot_if_due(c);
    return SQL_COMMIT_DONE;
}

bool sql_catalog_commit_privately(struct sql_catalog *c, const struct sql_edits *edits, struct sql_error *e)
{
    struct arena scratch;

    arena_init(&scratch, c->heap, SIZE_MAX);

    struct bytes saved = save_change(c, edits);
    const struct doc *change = parse_change(&scratch, bytes_slice(&saved));
    const bool ok = load_change(c, &c->own, change, APPLY, e);

    arena_drop(&scratch);
    bytes_drop(&saved);
    build_image(c);
    return ok;
}
