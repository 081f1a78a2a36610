/* The records of _schemas, in Confluent's format. Keys and values are JSON. Compaction compares keys as
 * bytes, so their order is fixed:
 *
 *     {"keytype":"SCHEMA","subject":S,"version":N,"magic":1}   {"subject","version","id","schemaType","references","metadata",
 *                                                               "ruleSet","schema","md5","deleted"}
 *     {"keytype":"DELETE_SUBJECT","subject":S,"magic":0}       {"subject","version"}: the versions up to that one are soft-deleted
 *     {"keytype":"CLEAR_SUBJECT","subject":S,"magic":0}        its soft-deleted versions are removed. weir only reads it
 *     {"keytype":"CONFIG","subject":S,"magic":0}               {"subject","compatibilityLevel","normalize"}, and those of settings.c
 *     {"keytype":"MODE","subject":S,"magic":0}                 {"subject","mode"}
 *     {"keytype":"NOOP","subject":"weir","magic":0}            {"format":1,"lastId","lastDeletedId","lastInheritedId"}
 *
 * A null subject is the whole registry, and a null value deletes the key. The last kind is weir's own, and
 * ends each of its batches. So the topic is weir's exactly if that is its last record, and no compaction
 * makes the registry forget that an id was used. Subjects of other contexts have ids of their own, and are
 * skipped.
 *
 * "md5" is the schema's GUID in base64. It is left out if the GUID follows from the other members, as it does
 * unless an import has named another one. */
#include "base/crypto/crypto.h"
#include "base/text/text.h"
#include "broker/services/registry/state/registry_internal.h"
#include "proto/schema/Registry.h"

#define OWN_SUBJECT "weir"
enum { OWN_FORMAT = 1 };

/* ---- writing ---- */

static struct json begin_object(struct registry_step *s)
{
    struct json j = {.out = &s->fx->scratch};

    j.out->len = 0;
    json_open(&j, NULL, '{');
    return j;
}

static struct slice end_object(struct registry_step *s, struct json *j)
{
    json_close(j, '}');
    return arena_copy(&s->fx->arena, bytes_slice(j->out));
}

struct record_key {
    const char *type;
    struct slice subject;
    int32_t version; /* 0: none */
};

static struct slice key_text(struct record_key key, struct arena *a)
{
    struct bytes text = {.heap = a->heap};
    struct json j = {.out = &text};

    json_open(&j, NULL, '{');
    json_str(&j, "keytype", key.type);
    json_text(&j, "subject", key.subject);
    if (key.version > 0)
        json_int(&j, "version", key.version);
    json_int(&j, "magic", key.version > 0 ? 1 : 0);
    json_close(&j, '}');
    const struct slice copy = arena_copy(a, bytes_slice(&text));
    bytes_drop(&text);
    return copy;
}

static struct record_key version_key(const struct subject_version *v)
{
    return (struct record_key){"SCHEMA", v->subject->name, v->number};
}

/* Adds a record to the step's batch, charged to `owner`. With `value` NULL, the record is a tombstone. */
static void add_record(struct registry_step *s, struct record_key key, struct json *value,
                       const struct account *owner)
{
    *vector_add(s->fx->arena.heap, &s->fx->records) =
        (struct batch_record){.timestamp = s->wall_ms,
                              .key = key_text(key, &s->fx->arena),
                              .value = value ? end_object(s, value) : SLICE_NULL};
    step_name_owner(s->fx, owner_name(owner));
}

void record_tombstone(struct registry_step *s, struct slice key)
{
    *vector_add(s->fx->arena.heap, &s->fx->records) =
        (struct batch_record){.timestamp = s->wall_ms, .key = arena_copy(&s->fx->arena, key)};
}

static void raise_to(int32_t *last, int32_t id)
{
    if (*last < id)
        *last = id;
}

void record_version(struct registry_step *s, const registry_entry *e, const struct account *owner)
{
    struct schema_work w = schema_work_begin(&s->fx->arena, s->reg->seed);
    struct json j = begin_object(s);

    entry_write_place(&j, e);
    entry_write_schema(&j, e);
    if (!uuid_eq(e->guid, entry_compute_guid(&w, e))) {
        bytes_printf(j.out, ",\"md5\":\"");
        base64_add(j.out, slice_of(e->guid.b, sizeof(e->guid.b)));
        bytes_printf(j.out, "\"");
    }
    json_bool(&j, "deleted", e->is_deleted);
    add_record(s, (struct record_key){"SCHEMA", e->subject, e->version}, &j, owner);
    raise_to(&s->last_ids.used, e->id);
}

void record_version_removal(struct registry_step *s, const struct subject_version *v)
{
    add_record(s, version_key(v), NULL, NULL);
    raise_to(&s->last_ids.deleted, v->schema->id);
}

static struct json begin_subject_value(struct registry_step *s)
{
    struct json j = begin_object(s);

    if (s->in->subject.p)
        json_text(&j, "subject", s->in->subject);
    return j;
}

static void add_subject_record(struct registry_step *s, const char *type, struct json *value)
{
    add_record(s, (struct record_key){.type = type, .subject = s->in->subject}, value, s->user);
}

void record_subject_deletion(struct registry_step *s, int32_t last_version)
{
    struct json j = begin_subject_value(s);

    json_int(&j, "version", last_version);
    add_subject_record(s, "DELETE_SUBJECT", last_version > 0 ? &j : NULL);
}

void record_config(struct registry_step *s, struct subject_config config)
{
    const struct further_settings further = settings_parse(&s->fx->arena, config.further);
    struct json j = begin_subject_value(s);

    if (config.level)
        json_str(&j, "compatibilityLevel", compatibility_name(config.level));
    if (config.normalize)
        json_bool(&j, "normalize", config.normalize == NORMALIZE_YES);
    settings_write_members(&j, &further);
    add_subject_record(s, "CONFIG", config.level || config.normalize || config.further.len > 0 ? &j : NULL);
}

void record_mode(struct registry_step *s, enum registry_mode mode)
{
    struct json j = begin_subject_value(s);

    json_str(&j, "mode", registry_mode_name(mode));
    add_subject_record(s, "MODE", mode ? &j : NULL);
}

void record_ownership(struct registry_step *s)
{
    struct json j = begin_object(s);

    json_int(&j, "format", OWN_FORMAT);
    json_int(&j, "lastId", s->last_ids.used);
    json_int(&j, "lastDeletedId", s->last_ids.deleted);
    add_record(s, (struct record_key){.type = "NOOP", .subject = SLICE(OWN_SUBJECT)}, &j, NULL);
}

/* ---- reading. Each function returns false if the record is invalid ---- */

struct replay {
    struct registry *reg;
    struct schema_work work;
    const struct doc *key, *value; /* value NULL: a tombstone */
    struct subject *subject;
    struct slice raw_key, owner;
};

/* Remembers a record that weir's own tombstone for its version wouldn't remove, so that a permanent deletion
 * or a take-over can write a tombstone with the record's exact key. */
static void note_stray(struct registry *reg, struct stray_record from)
{
    struct stray_record *stray = heap_alloc(reg->heap, sizeof(from) + from.key.len + from.subject.len);

    *stray = from;
    stray->key = slice_copy_to(stray + 1, from.key);
    stray->subject = slice_copy_to(stray->key.p + stray->key.len, from.subject);
    heap_free(reg->heap, map_put(&reg->strays, stray->key, stray));
}

static int32_t number_or_zero(const struct doc *object, const char *name)
{
    int64_t n;

    return doc_int(doc_get(object, name), 0, INT32_MAX, &n) ? (int32_t)n : 0;
}

/* Returns the record's metadata and rule set as they are spelled, so that clients also get the members that
 * weir doesn't know. */
static struct slice read_extras(struct replay *r)
{
    static const char *const names[] = {"metadata", "ruleSet"};
    struct bytes text = {.heap = r->reg->heap};
    struct json j = {.out = &text};

    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
        if (doc_is(doc_get(r->value, names[i]), DOC_OBJECT))
            doc_write(&j, names[i], doc_get(r->value, names[i]), DOC_AS_GIVEN);
    const struct slice copy = text.p ? arena_copy(r->work.arena, bytes_slice(&text)) : SLICE("");
    bytes_drop(&text);
    return copy;
}

/* A record without a valid "md5" has the GUID that follows from its other members. */
static struct uuid read_guid(struct replay *r, const registry_entry *e)
{
    const struct slice text = doc_string(doc_get(r->value, "md5"));
    const struct slice given = text.p ? base64_read(r->work.arena, text) : SLICE_NULL;
    struct uuid guid;

    if (given.len != sizeof(guid.b))
        return entry_compute_guid(&r->work, e);
    memcpy(guid.b, given.p, given.len);
    return guid;
}

static bool replay_schema_value(struct replay *r, int32_t number)
{
    const struct slice type_name = doc_string(doc_get(r->value, "schemaType"));
    registry_entry e = {.subject = r->subject->name,
                        .version = number,
                        .id = number_or_zero(r->value, "id"),
                        .is_deleted = doc_is(doc_get(r->value, "deleted"), DOC_TRUE),
                        .text = doc_string(doc_get(r->value, "schema")),
                        .extras = read_extras(r)};
    const struct contract contract =
        contract_read(r->work.arena, doc_get(r->value, "metadata"), doc_get(r->value, "ruleSet"));
    const struct contract_digest digest = contract_digest_of(r->reg, r->work.arena, &contract);
    enum schema_type type = SCHEMA_AVRO;
    struct references references;

    raise_to(&r->reg->last_ids.used, e.id); /* even the id of an invalid record is never given again */
    if (!e.subject.p || !e.version || !e.id || !e.text.p)
        return false;
    if (type_name.p && !schema_type_by_name(type_name, &type))
        return false;
    if (!references_read(&r->work, doc_get(r->value, "references"), &references))
        return false;
    e.type = (int8_t)type;
    e.references = references_text(&references, r->work.arena);
    e.guid = read_guid(r, &e);

    struct subject_version *v = version_put(r->reg, &e, &references, &digest);

    /* The record is a stray if its id means another schema already, or if its key is spelled unlike
     * weir's. */
    if (!v || !slice_eq(r->raw_key, key_text(version_key(v), r->work.arena)))
        note_stray(r->reg, (struct stray_record){r->raw_key, e.subject, number, v ? 0 : e.id});
    if (v)
        charge_set(r->reg, &v->charge, r->owner, entry_bytes(&e));
    return v;
}

static bool replay_schema(struct replay *r)
{
    const int32_t number = number_or_zero(r->key, "version");

    heap_free(r->reg->heap, map_remove(&r->reg->strays, r->raw_key));
    if (r->value)
        return replay_schema_value(r, number);

    struct subject_version *v = version_find(r->subject, number, true);

    if (v) {
        raise_to(&r->reg->last_ids.deleted, v->schema->id);
        version_remove(r->reg, v);
    }
    return true;
}

static bool replay_subject_deletion(struct replay *r)
{
    const int32_t last = number_or_zero(r->value, "version");

    each_value (version, r->subject->versions)
        version->is_deleted |= version->number <= last;
    return true;
}

/* The removed versions have no tombstones of their own, so their records become strays. */
static void remove_deleted_versions(struct registry *reg, struct subject *s)
{
    for (int i = s->versions.n - 1; i >= 0; i--) {
        struct subject_version *v = s->versions.v[i];

        if (!v->is_deleted)
            continue;
        note_stray(reg,
                   (struct stray_record){key_text(version_key(v), &reg->scratch), s->name, v->number, 0});
        raise_to(&reg->last_ids.deleted, v->schema->id);
        version_remove(reg, v);
    }
}

/* CLEAR_SUBJECT removes the soft-deleted versions of its subject, or of all subjects if it names none. */
static bool replay_clearing(struct replay *r)
{
    struct pmap_iter it = pmap_first(&r->reg->subjects);

    for (struct subject *s = r->subject; s && r->value;
         s = r->subject->name.p ? NULL : (struct subject *)pmap_next(&it))
        remove_deleted_versions(r->reg, s);
    return true;
}

static bool replay_config(struct replay *r)
{
    struct subject *s = r->subject;
    struct further_settings all = {0};

    settings_apply(r->work.arena, &all, r->value);

    const struct slice further = settings_text(r->work.arena, &all);

    heap_free(r->reg->heap, s->config.further.p);
    s->config = (struct subject_config){
        .level = compatibility_by_name(doc_string(doc_get(r->value, "compatibilityLevel"))),
        .normalize = normalization_of(doc_get(r->value, "normalize")),
        .further = further.len > 0 ? heap_copy(r->reg->heap, further) : SLICE_NULL};
    charge_set(r->reg, &s->config_charge, r->owner, r->value ? ITEM_BYTES + s->name.len + further.len : 0);
    return true;
}

static bool replay_mode(struct replay *r)
{
    struct subject *s = r->subject;

    s->mode = registry_mode_by_name(doc_string(doc_get(r->value, "mode")));
    charge_set(r->reg, &s->mode_charge, r->owner, r->value ? ITEM_BYTES + s->name.len : 0);
    return true;
}

static bool replay_ownership(struct replay *r)
{
    struct last_ids *last = &r->reg->last_ids;

    raise_to(&last->used, number_or_zero(r->value, "lastId"));
    raise_to(&last->deleted, number_or_zero(r->value, "lastDeletedId"));
    if (number_or_zero(r->value, "format") == OWN_FORMAT)
        r->reg->owner = OWNED_BY_WEIR;
    return true;
}

/* Applies a record of _schemas. Returns false if weir doesn't understand the record: it is malformed, has an
 * unknown type, or belongs to a context. Another registry's NOOP is understood, and changes nothing. */
static bool replay_by_type(struct replay *r)
{
    static const struct {
        const char *name;
        bool (*replay)(struct replay *r);
    } types[] = {{"SCHEMA", replay_schema},
                 {"DELETE_SUBJECT", replay_subject_deletion},
                 {"CLEAR_SUBJECT", replay_clearing},
                 {"CONFIG", replay_config},
                 {"MODE", replay_mode}};
    const struct slice type = doc_string(doc_get(r->key, "keytype"));
    const struct slice subject = doc_string(doc_get(r->key, "subject"));
    bool is_valid = false;

    if (slice_is(type, "NOOP"))
        return !slice_is(subject, OWN_SUBJECT) || replay_ownership(r);
    if (subject_has_context(subject))
        return false;
    r->subject = subject_open(r->reg, subject);
    for (size_t i = 0; i < sizeof(types) / sizeof(*types); i++)
        if (slice_is(type, types[i].name))
            is_valid = types[i].replay(r);
    subject_drop_if_empty(r->reg, r->subject);
    return is_valid;
}

enum err registry_replay(void *core, struct slice key, struct slice value, struct slice owner)
{
    struct registry *reg = core;
    struct replay r = {
        .reg = reg, .work = schema_work_begin(&reg->scratch, reg->seed), .raw_key = key, .owner = owner};

    reg->owner = OWNED_BY_OTHER; /* until weir's own record ends the batch */
    r.key = schema_parse_json(&r.work, key);
    r.value = value.p ? schema_parse_json(&r.work, value) : NULL;

    const bool is_json = r.key && (r.value || !value.p);
    const bool is_valid = is_json && replay_by_type(&r);

    arena_reset(&reg->scratch);
    return is_valid ? E_OK : E_MALFORMED;
}

void registry_appended(void *core, struct step_effects *fx, enum err err, struct step_time now)
{
    for (int i = 0; i < fx->records.n && !err; i++) {
        const struct batch_record *r = &fx->records.v[i];

        if (registry_replay(core, r->key, r->value, owner_of_step_record(r)))
            list_each (it, &fx->responses_committed) /* what can't be read back isn't acknowledged */
                registry_refuse(container_of(it, struct step_request, link), E_CORRUPT_MESSAGE);
    }
    /* Unlike a failing disk, too few replicas in sync leave nothing in the log. */
    if (err == E_COORDINATOR_NOT_AVAILABLE)
        list_each (it, &fx->responses_committed) {
            struct RegistryResponse *out = container_of(it, struct step_request, link)->out;

            out->may_have_written = false;
        }
    if (err)
        step_fail(fx, registry_refuse, err);
}
