/* Keeps the registry's subjects, versions and schemas in memory. */
#include "base/crypto/siphash.h"
#include "broker/services/registry/state/registry_internal.h"

void charge_set(struct registry *reg, struct charge *c, struct slice owner, size_t bytes)
{
    const struct charge old = *c;

    *c = (struct charge){bytes > 0 ? account_open(reg->accounts, owner) : NULL, bytes};
    if (c->owner)
        account_charge(c->owner, ACCOUNT_SCHEMAS, (int64_t)bytes);
    if (old.owner)
        account_charge(old.owner, ACCOUNT_SCHEMAS, -(int64_t)old.bytes);
    account_unref(old.owner);
}

/* ---- subjects ---- */

static struct slice subject_key(const struct pval *v)
{
    return ((const struct subject *)v)->name;
}

/* The map is never copied, so its values may change in place. */
struct subject *subject_find(struct registry *reg, struct slice name)
{
    return name.p ? (struct subject *)pmap_get(&reg->subjects, name) : &reg->global;
}

struct subject *subject_open(struct registry *reg, struct slice name)
{
    struct subject *s = subject_find(reg, name);

    if (s)
        return s;
    s = heap_alloc(reg->heap, sizeof(*s) + name.len);
    *s = (struct subject){.pval.refs = 1, .name = slice_copy_to(s + 1, name)};
    pmap_put(&reg->subjects, &reg->free_list, &s->pval);
    return s;
}

void subject_drop_if_empty(struct registry *reg, struct subject *s)
{
    if (s == &reg->global || s->versions.n > 0 || s->config_charge.owner || s->mode_charge.owner)
        return;
    vector_drop(reg->heap, &s->versions);
    pmap_remove(&reg->subjects, &reg->free_list, arena_copy(&reg->scratch, s->name));
    free_list_drain(&reg->free_list);
}

/* ---- schemas ---- */

struct stored_schema *stored_schema_find(const struct registry *reg, int32_t id)
{
    return map_get(&reg->by_id, slice_of(&id, sizeof(id)));
}

struct stored_schema *stored_schema_of_guid(const struct registry *reg, struct uuid guid)
{
    return map_get(&reg->by_guid, slice_of(&guid, sizeof(guid)));
}

/* The text's hash is the key for hashing the references, so the result depends on both. */
struct content_hash entry_hash(const struct registry *reg, const registry_entry *e,
                               const struct contract_digest *contract)
{
    struct content_hash hash = {.contract = contract->whole};
    uint64_t key[2];

    siphash_128((uint64_t[]){reg->seed, (uint64_t)e->type}, e->text, key);
    siphash_128(key, e->references, hash.text);
    return hash;
}

bool stored_schema_is(const struct stored_schema *schema, struct content_hash hash)
{
    return memcmp(&schema->hash, &hash, sizeof(hash)) == 0;
}

size_t entry_bytes(const registry_entry *e)
{
    return ITEM_BYTES + e->subject.len + e->text.len + 3 * (e->references.len + e->extras.len);
}

static struct slice append_copy(uint8_t **at, struct slice text)
{
    *at += text.len;
    return slice_copy_to(*at - text.len, text);
}

/* Adds the schema to the list of its GUID, or removes it. The map's key lies in the list's first schema. */
static void toggle_in_guids(struct registry *reg, struct stored_schema *schema)
{
    if (uuid_is_zero(schema->guid))
        return;

    struct stored_schema *first = map_remove(&reg->by_guid, slice_of(&schema->guid, sizeof(schema->guid))),
                         **at = &first;

    while (*at && (*at)->id < schema->id)
        at = &(*at)->next_of_guid;
    if (*at == schema) {
        *at = schema->next_of_guid;
    } else {
        schema->next_of_guid = *at;
        *at = schema;
    }
    if (first)
        map_put(&reg->by_guid, slice_of(&first->guid, sizeof(first->guid)), first);
}

/* Stores a new schema in one allocation, with its references, properties and texts, and enters the schema in
 * the maps by id, by hash and by GUID. */
static struct stored_schema *add_schema(struct registry *reg, const registry_entry *e,
                                        struct content_hash hash, const struct references *references,
                                        const struct contract_digest *contract)
{
    const struct slice properties =
        slice_of(contract->properties, (size_t)contract->n_properties * sizeof(*contract->properties));
    size_t size =
        sizeof(struct stored_schema) + properties.len + e->text.len + e->references.len + e->extras.len;

    each (reference, *references)
        size += sizeof(struct reference) + reference->subject.len;

    struct stored_schema *schema = heap_alloc(reg->heap, size);
    uint8_t *at = (uint8_t *)&schema->references[references->n];

    *schema = (struct stored_schema){.id = e->id,
                                     .type = e->type,
                                     .contract = *contract,
                                     .guid = e->guid,
                                     .hash = hash,
                                     .n_references = references->n};
    schema->contract.properties = (struct property_digest *)append_copy(&at, properties).p;
    schema->summary = schema_summarize(e->type, references, reg->seed);
    schema->text = append_copy(&at, e->text);
    schema->references_text = append_copy(&at, e->references);
    schema->extras = append_copy(&at, e->extras);
    for (int i = 0; i < references->n; i++)
        schema->references[i] = (struct reference){.subject = append_copy(&at, references->v[i].subject),
                                                   .version = references->v[i].version};
    list_init(&schema->versions);
    list_init(&schema->referring);
    if (references->n > 0)
        list_add(&reg->referring, &schema->referring);
    map_put(&reg->by_id, slice_of(&schema->id, sizeof(schema->id)), schema);
    map_put(&reg->by_hash, slice_of(&schema->hash, sizeof(hash)), schema);
    toggle_in_guids(reg, schema);
    return schema;
}

static void drop_schema_if_unused(struct registry *reg, struct stored_schema *schema)
{
    const struct slice hash = slice_of(&schema->hash, sizeof(schema->hash));

    if (!list_empty(&schema->versions))
        return;
    if (map_get(&reg->by_hash, hash) == schema) /* an import may give one schema several ids */
        map_remove(&reg->by_hash, hash);
    map_remove(&reg->by_id, slice_of(&schema->id, sizeof(schema->id)));
    toggle_in_guids(reg, schema);
    list_remove(&schema->referring);
    heap_free(reg->heap, schema);
}

/* ---- versions ---- */

static int count_versions_below(const struct subject *s, int32_t number)
{
    int low = 0, high = s->versions.n;

    while (low < high) {
        const int middle = low + (high - low) / 2;

        if (s->versions.v[middle]->number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct subject_version *version_find(const struct subject *s, int32_t number, bool with_deleted)
{
    if (!s)
        return NULL;
    for (int i = number == VERSION_LATEST ? s->versions.n - 1 : count_versions_below(s, number);
         i >= 0 && i < s->versions.n; i--) {
        struct subject_version *v = s->versions.v[i];

        if (number != VERSION_LATEST && v->number != number)
            break;
        if (with_deleted || !v->is_deleted)
            return v;
    }
    return NULL;
}

registry_entry entry_of_version(const struct subject_version *v)
{
    return (registry_entry){.subject = v->subject->name,
                            .version = v->number,
                            .id = v->schema->id,
                            .is_deleted = v->is_deleted,
                            .type = (int8_t)v->schema->type,
                            .text = v->schema->text,
                            .references = v->schema->references_text,
                            .extras = v->schema->extras,
                            .guid = v->schema->guid};
}

struct subject_version *version_put(struct registry *reg, const registry_entry *e,
                                    const struct references *references,
                                    const struct contract_digest *contract)
{
    const struct content_hash hash = entry_hash(reg, e, contract);
    struct subject *s = subject_open(reg, e->subject);
    struct subject_version *v = version_find(s, e->version, true);

    if (v && (v->schema->id != e->id || !stored_schema_is(v->schema, hash))) {
        version_remove(reg, v); /* compaction will remove the older record too */
        v = NULL;
    }

    struct stored_schema *schema = stored_schema_find(reg, e->id);

    if (schema && !stored_schema_is(schema, hash))
        return NULL;
    if (!v) {
        v = heap_alloc(reg->heap, sizeof(*v));
        *v = (struct subject_version){.subject = s,
                                      .number = e->version,
                                      .schema =
                                          schema ? schema : add_schema(reg, e, hash, references, contract)};
        list_add(&v->schema->versions, &v->of_schema);
        *vector_insert(reg->heap, &s->versions, count_versions_below(s, v->number)) = v;
    }
    v->is_deleted = e->is_deleted;
    return v;
}

void version_remove(struct registry *reg, struct subject_version *v)
{
    const int i = count_versions_below(v->subject, v->number);

    ASSERT(v->subject->versions.v[i] == v);
    vector_remove(&v->subject->versions, i, 1);
    list_remove(&v->of_schema);
    drop_schema_if_unused(reg, v->schema);
    charge_set(reg, &v->charge, SLICE_NULL, 0);
    heap_free(reg->heap, v);
}

/* ---- the whole registry ---- */

struct registry *registry_new(struct heap *heap, uint64_t seed, struct accounts *accounts, size_t memory_max)
{
    static const struct pmap_kind kind = {.key = subject_key};
    struct registry *reg = heap_alloc(heap, sizeof(*reg));

    *reg = (struct registry){
        .heap = heap, .seed = seed, .accounts = accounts, .memory_max = memory_max, .subjects.kind = &kind};
    free_list_init(&reg->free_list, heap);
    map_init(&reg->by_id, heap, seed);
    map_init(&reg->by_hash, heap, seed);
    map_init(&reg->by_guid, heap, seed);
    map_init(&reg->strays, heap, seed);
    list_init(&reg->referring);
    arena_init(&reg->scratch, heap, SIZE_MAX);
    return reg;
}

int32_t registry_last_id(const struct registry *reg)
{
    return reg->last_ids.used;
}

bool registry_has_guid(const struct registry *reg, struct uuid guid)
{
    return stored_schema_of_guid(reg, guid);
}

bool registry_owns_topic(const struct registry *reg)
{
    return reg->owner == OWNED_BY_WEIR;
}

void registry_set_records_expire(struct registry *reg, bool expire)
{
    reg->records_expire = expire;
}

void registry_set_over_quota(struct registry *reg, bool is_over_quota)
{
    reg->is_over_quota = is_over_quota;
}

static void empty_subject(struct registry *reg, struct subject *s)
{
    while (s->versions.n > 0)
        version_remove(reg, s->versions.v[s->versions.n - 1]);
    vector_drop(reg->heap, &s->versions);
    heap_free(reg->heap, s->config.further.p);
    charge_set(reg, &s->config_charge, SLICE_NULL, 0);
    charge_set(reg, &s->mode_charge, SLICE_NULL, 0);
}

void registry_close(void *core, enum err err, struct step_effects *fx)
{
    struct registry *reg = core;
    struct pmap_iter it = pmap_first(&reg->subjects);

    empty_subject(reg, &reg->global);
    for (struct subject *s; (s = (struct subject *)pmap_next(&it));)
        empty_subject(reg, s);
    ASSERT(reg->by_id.count == 0 && reg->by_hash.count == 0 && reg->by_guid.count == 0 &&
           list_empty(&reg->referring));
    pmap_drop(&reg->subjects, &reg->free_list);
    free_list_drain(&reg->free_list);
    map_each (struct stray_record, stray, &reg->strays)
        heap_free(reg->heap, stray);
    map_drop(&reg->strays);
    map_drop(&reg->by_id);
    map_drop(&reg->by_hash);
    map_drop(&reg->by_guid);
    arena_drop(&reg->scratch);
    heap_free(reg->heap, reg);
}
