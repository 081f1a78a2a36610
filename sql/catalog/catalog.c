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
 *    service id. */
#include "sql/catalog/catalog.h"
#include "base/containers/map.h"
#include "base/text/text.h"
#include "metadata/topic_name.h"
#include "sql/common/report.h"
#include "sql/syntax/parse.h"

enum {
    FORMAT = 1,
    NAMESPACES = SQL_EDIT_QUERY + 1,
    SERVICE_ID_MAX = 100,
    RECORD_BYTES_MAX = 1000 * 1000,
    MEMORY_MAX = 64 << 20,
    WAIT_MS = 20,
    READ_BACK_MS = 30000,
};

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
    /* The id of the record that this process has written; 0 once that record has counted. */
    int64_t pending_id;
};

bool sql_check_service_id(const char *service_id, struct sql_error *e)
{
    return (topic_name_ok(SLICE(service_id)) && strlen(service_id) <= SERVICE_ID_MAX) ||
           sql_fail(e, "a service id has 1 to %d letters, digits, '.', '_' and '-'", SERVICE_ID_MAX);
}

/* ---- the stored form ---- */

static void save_edit(struct json *j, struct arena *a, const struct sql_edit *edit)
{
    json_open(j, NULL, '{');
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
        save_edit(&j, &arena, edit);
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
        entry->version = c->image.version;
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

enum mode { CHECK_ONLY, APPLY };

/* Loads all edits of a change, and with APPLY applies them to the layer. If any edit is invalid, or the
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
        if (ok && mode == APPLY)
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
}

/* Applies a record if it is the first with the next version (invariant 2). Returns false if the record shows
 * that the topic was created again (invariant 4). */
static bool replay(struct sql_catalog *c, const struct sql_record *record)
{
    struct arena scratch;

    arena_init(&scratch, c->heap, SIZE_MAX);

    const struct doc *change = parse_change(&scratch, record->value);
    const int64_t id = get_number(change, "id");
    const bool is_same_topic = c->image.version == 0 || record->offset != c->last_offset || id == c->last_id;
    struct sql_error ignored;

    if (is_same_topic && get_number(change, "version") == c->image.version + 1) {
        c->image.version++;
        c->last_offset = record->offset;
        c->last_id = id;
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
    do
        read = sql_read_record(c->cluster, reader, &record, e);
    while (read == SQL_READ_RECORD && replay(c, &record));
    if (read == SQL_READ_RECORD)
        forget_topic(c);
    else if (read == SQL_READ_END)
        c->next_offset = end;
    sql_reader_close(reader);
    return read != SQL_READ_FAILED;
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
    while (ok && c->next_offset < end)
        ok = read_changes(c, end, e);
    build_image(c);
    return ok;
}

/* ---- writing ---- */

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

enum sql_commit sql_catalog_commit(struct sql_catalog *c, const struct sql_edits *edits, struct sql_error *e)
{
    struct arena scratch;

    arena_init(&scratch, c->heap, SIZE_MAX);
    /* The id has 52 bits, so that it stays exact in a reader of JSON that uses doubles. */
    c->pending_id = (int64_t)(sql_cluster_random(c->cluster) >> 12) + 1;

    struct bytes saved = save_change(c, edits);
    const struct doc *change = parse_change(&scratch, bytes_slice(&saved));
    const bool ok = load_change(c, &c->shared, change, CHECK_ONLY, e) && ensure_topic(c, e) &&
                    append(c, bytes_slice(&saved), e);

    arena_drop(&scratch);
    bytes_drop(&saved);
    if (!ok)
        return SQL_COMMIT_FAILED;
    return c->pending_id ? SQL_COMMIT_CONFLICT : SQL_COMMIT_DONE;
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
