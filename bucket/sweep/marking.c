/* Marks the needed objects, by following the references that format/object.h shows. Packs and snapshots are
 * marked without being read. */
#include "bucket/sweep/marking.h"
#include "base/check.h"
#include "base/containers/map.h"
#include "metadata/kinds/deleted_topics.h"
#include "metadata/kinds/tiers.h"

/* A sweep marks each run of each point, so the filter must be fast rather than exact. */
enum { FILTER_PROBES = 2, SLOTS_MIN = 256, SLOTS_MAX = 2 << 20 };

void marking_init(struct marking *m, struct bucket_call *c, struct candidates *candidates,
                  int64_t expected_objects)
{
    *m = (struct marking){.call = c, .candidates = candidates};
    object_filter_init(&m->needed, c, expected_objects, SWEEP_FILTER_BYTES_MAX, FILTER_PROBES);
}

void marking_drop(struct marking *m)
{
    object_filter_drop(&m->needed);
    heap_free(m->call->heap, m->visited.slots);
}

static void mark_object(struct marking *m, const struct object_id *id)
{
    const uint64_t key = object_key(id);

    object_filter_add(&m->needed, key);
    candidates_spare(m->candidates, key);
}

/* Returns false if the set already had the key. The set must have a free slot. */
static bool key_set_add(struct key_set *s, uint64_t key)
{
    ASSERT(s->n < s->capacity);
    size_t at = key % s->capacity;

    for (; s->slots[at]; at = (at + 1) % s->capacity)
        if (s->slots[at] == key)
            return false;
    s->slots[at] = key;
    s->n++;
    return true;
}

/* Doubles the set's capacity. At SLOTS_MAX, the set is emptied instead. That does no harm, except that some
 * pages and catalogs are read again. */
static void key_set_make_room(struct key_set *s, struct heap *heap)
{
    const struct key_set old = *s;

    s->n = 0;
    if (old.capacity == SLOTS_MAX) {
        memset(s->slots, 0, SLOTS_MAX * sizeof(*s->slots));
        return;
    }
    s->capacity = max(2 * old.capacity, SLOTS_MIN);
    s->slots = heap_array(heap, *s->slots, s->capacity);
    for (size_t i = 0; i < old.capacity; i++)
        if (old.slots[i])
            key_set_add(s, old.slots[i]);
    heap_free(heap, old.slots);
}

/* Marks a page or a catalog as needed. Returns true if the caller must read that object, and false if this
 * sweep has visited it before. If two references have the same hash, the second one's objects look unneeded
 * in this sweep. But each sweep has another seed, so that doesn't happen in seven sweeps in a row. */
static bool visit(struct marking *m, const struct object_ref *ref)
{
    uint8_t bytes[OBJECT_REF_BYTES];

    if (m->visited.n >= m->visited.capacity / 4 * 3)
        key_set_make_room(&m->visited, m->call->heap);
    object_ref_encode(ref, bytes);
    if (!key_set_add(&m->visited, map_hash(m->needed.seed, slice_of(bytes, sizeof(bytes)))))
        return false;
    mark_object(m, &ref->id);
    return true;
}

static void mark_runs(struct marking *m, const struct runs *runs)
{
    each (run, *runs)
        mark_object(m, &run->index.id);
}

static enum err mark_pages(struct marking *m, const struct run_page *v, int n)
{
    struct runs runs = {0};
    enum err err = E_OK;
    struct arena a;

    arena_init(&a, m->call->heap, SIZE_MAX);
    for (int i = 0; i < n && !err; i++) {
        if (!visit(m, &v[i].ref))
            continue;
        runs.n = 0;
        err = page_read(m->call, &v[i], &a, &runs);
        if (!err)
            mark_runs(m, &runs);
    }
    arena_drop(&a);
    return err;
}

static enum err mark_catalog(struct marking *m, const struct object_ref *ref)
{
    struct tier_catalog catalog;
    struct arena a;

    if (!ref->id.kind || !visit(m, ref))
        return E_OK;
    arena_init(&a, m->call->heap, SIZE_MAX);
    enum err err = tier_catalog_read(m->call, ref, &a, &catalog);
    if (!err) {
        mark_runs(m, &catalog.tail);
        err = mark_pages(m, catalog.pages.v, catalog.pages.n);
    }
    arena_drop(&a);
    return err;
}

static enum err mark_tier(struct marking *m, struct slice catalog)
{
    struct object_ref ref;

    if (!object_ref_decode(catalog, &ref) || !ref.id.kind)
        return bucket_fail(m->call, E_CORRUPT_MESSAGE, "the metadata names no valid object");
    return mark_catalog(m, &ref);
}

/* Marks the tiered records of a topic that can still be undeleted. Nobody serves that topic, so a lost catalog
 * doesn't stop the sweep. */
static enum err mark_deleted_tier(void *marking, const struct image_deleted_topic *topic,
                                  struct slice catalog)
{
    const enum err err = mark_tier(marking, catalog);

    return object_is_lost(err) ? E_OK : err;
}

enum err mark_tiers(struct marking *m, const struct image *image)
{
    struct image_tiers all = image_tiers_all(image);

    for (const struct image_tier *t; (t = image_tiers_next(&all));) {
        if (t->catalog.len == 0)
            continue;
        const enum err err = mark_tier(m, t->catalog);
        if (err) {
            const struct slice name = image_topic_by_id(image, t->topic)->name;
            char cause[BUCKET_WHY_MAX];

            memcpy(cause, m->call->why, sizeof(cause));
            return bucket_fail(m->call, err, "the catalog of %.*s-%d can't be read: %s", STR(name), t->index,
                               cause);
        }
    }
    return deleted_topics_visit_catalogs(image, m->call->heap, mark_deleted_tier, m);
}

enum err mark_point(struct marking *m, const struct object_id *id, struct object_id *previous)
{
    const struct object_id receipt = point_receipt(id);
    struct restore_point point;
    struct arena a;

    arena_init(&a, m->call->heap, SIZE_MAX);
    enum err err = point_read(m->call, id, &a, &point);
    if (!err) {
        *previous = point.previous;
        mark_object(m, &receipt);
        each (part, point.snapshot)
            mark_object(m, &part->id);
        err = mark_pages(m, point.pages.v, point.pages.n);
    }
    for (int i = 0; !err && i < point.partitions.n; i++)
        err = mark_catalog(m, &point.partitions.v[i].catalog);
    arena_drop(&a);
    return err;
}
