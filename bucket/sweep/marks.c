/* Follows the arrows of format/object.h. It reads no pack and no snapshot. */
#include "bucket/sweep/marks.h"
#include "base/containers/map.h"
#include "metadata/kinds/tiers.h"
#include <sys/param.h>

enum {
    FILTER_BYTES_PER_OBJECT = 32,
    FILTER_OBJECTS_MIN = 2048,
    FILTER_OBJECTS_MAX = 512 << 10,
    SLOTS_MIN = 256,
    SLOTS_MAX = 2 << 20
};

void marks_init(struct marks *m, struct bucket_call *c, struct candidates *candidates,
                int64_t expected_objects)
{
    const size_t bytes =
        (size_t)MIN(MAX(expected_objects, FILTER_OBJECTS_MIN), FILTER_OBJECTS_MAX) * FILTER_BYTES_PER_OBJECT;

    *m = (struct marks){.call = c,
                        .candidates = candidates,
                        .filter = heap_alloc(c->heap, bytes),
                        .listed = heap_alloc(c->heap, bytes),
                        .filter_bits = 8 * bytes};
    io_random(bucket_io(c->bucket), &m->seed, sizeof(m->seed));
}

void marks_drop(struct marks *m)
{
    heap_free(m->call->heap, m->filter);
    heap_free(m->call->heap, m->listed);
    heap_free(m->call->heap, m->visited.slots);
}

static void find_bits(const struct marks *m, uint64_t key, uint64_t bits[2])
{
    const uint64_t hash = map_hash(m->seed, slice_of(&key, sizeof(key)));

    bits[0] = (hash >> 32) % m->filter_bits;
    bits[1] = (uint32_t)hash % m->filter_bits;
}

static bool filter_may_have(const struct marks *m, const uint8_t *filter, uint64_t key)
{
    uint64_t bits[2];

    find_bits(m, key, bits);
    return (filter[bits[0] / 8] >> bits[0] % 8) & (filter[bits[1] / 8] >> bits[1] % 8) & 1;
}

static void filter_add(const struct marks *m, uint8_t *filter, uint64_t key)
{
    uint64_t bits[2];

    find_bits(m, key, bits);
    for (int i = 0; i < 2; i++)
        filter[bits[i] / 8] |= (uint8_t)(1 << bits[i] % 8);
}

bool marks_may_have(const struct marks *m, uint64_t key)
{
    return filter_may_have(m, m->filter, key);
}

void marks_note_listed(struct marks *m, uint64_t key)
{
    filter_add(m, m->listed, key);
}

static void mark_object(struct marks *m, const struct object_id *id)
{
    const uint64_t key = object_key(id);

    if (!m->seeks_missing) {
        filter_add(m, m->filter, key);
        candidates_spare(m->candidates, key);
    } else if (!filter_may_have(m, m->listed, key)) {
        m->unlisted = *id;
    }
}

/* Returns false if it was there. */
static bool key_set_add(struct key_set *s, uint64_t key)
{
    size_t at = key % s->capacity;

    for (; s->slots[at]; at = (at + 1) % s->capacity)
        if (s->slots[at] == key)
            return false;
    s->slots[at] = key;
    s->n++;
    return true;
}

/* At its limit the set begins anew, which only costs reads. */
static void key_set_make_room(struct key_set *s, struct heap *heap)
{
    const struct key_set old = *s;

    s->n = 0;
    if (old.capacity == SLOTS_MAX) {
        memset(s->slots, 0, SLOTS_MAX * sizeof(*s->slots));
        return;
    }
    s->capacity = MAX(2 * old.capacity, SLOTS_MIN);
    s->slots = heap_alloc(heap, s->capacity * sizeof(*s->slots));
    for (size_t i = 0; i < old.capacity; i++)
        if (old.slots[i])
            key_set_add(s, old.slots[i]);
    heap_free(heap, old.slots);
}

/* Returns false if it was visited before. Each sweep has another seed, so two references never collide in seven sweeps. */
static bool visit(struct marks *m, const struct object_ref *ref)
{
    uint8_t bytes[OBJECT_REF_BYTES];

    if (m->visited.n >= m->visited.capacity / 4 * 3)
        key_set_make_room(&m->visited, m->call->heap);
    object_ref_encode(ref, bytes);
    if (!key_set_add(&m->visited, map_hash(m->seed, slice_of(bytes, sizeof(bytes)))))
        return false;
    mark_object(m, &ref->id);
    return true;
}

static void mark_runs(struct marks *m, const struct runs *runs)
{
    for (int i = 0; i < runs->n; i++)
        mark_object(m, &runs->v[i].index.id);
}

static enum err mark_pages(struct marks *m, const struct run_page *v, int n)
{
    struct runs runs = {0};
    enum err err = E_OK;
    struct arena a;

    arena_init(&a, m->call->heap, SIZE_MAX);
    for (int i = 0; i < n && !err; i++, runs.n = 0)
        if (visit(m, &v[i].ref) && !(err = page_read(m->call, &v[i], &a, &runs)))
            mark_runs(m, &runs);
    arena_drop(&a);
    return err;
}

static enum err mark_catalog(struct marks *m, const struct object_ref *ref)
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

enum err mark_tiers(struct marks *m, const struct image *image)
{
    struct image_tiers all = image_tiers_all(image);
    char cause[BUCKET_WHY_MAX];
    struct object_ref ref;

    for (const struct image_tier *t; (t = image_tiers_next(&all));) {
        if (t->catalog.len == 0)
            continue;
        const enum err err =
            object_ref_decode(t->catalog, &ref) && ref.id.kind
                ? mark_catalog(m, &ref)
                : bucket_fail(m->call, E_CORRUPT_MESSAGE, "the metadata names no valid object");
        if (err) {
            const struct slice name = image_topic_by_id(image, t->topic)->name;

            memcpy(cause, m->call->why, sizeof(cause));
            return bucket_fail(m->call, err, "the catalog of %.*s-%d can't be read: %s", (int)name.len,
                               (const char *)name.p, t->index, cause);
        }
    }
    return E_OK;
}

enum err mark_point(struct marks *m, const struct object_id *id, struct object_id *previous)
{
    const struct object_id receipt = point_receipt(id);
    struct restore_point point;
    char cause[BUCKET_WHY_MAX];
    struct arena a;

    arena_init(&a, m->call->heap, SIZE_MAX);
    enum err err = point_read(m->call, id, &a, &point);
    if (!err) {
        *previous = point.previous;
        mark_object(m, &receipt);
        for (int i = 0; i < point.snapshot.n; i++)
            mark_object(m, &point.snapshot.v[i].id);
        err = mark_pages(m, point.pages.v, point.pages.n);
    }
    for (int i = 0; !err && i < point.partitions.n; i++)
        err = mark_catalog(m, &point.partitions.v[i].catalog);
    arena_drop(&a);
    if (id->kind != OBJECT_POINT || !object_is_lost(err))
        return err;
    memcpy(cause, m->call->why, sizeof(cause));
    return bucket_fail(
        m->call, err,
        "restore point %u can't be read (if that lasts, `weir backup delete --point %u` gives it up): %s",
        point_number(id), point_number(id), cause);
}

/* ---- missing objects ---- */

/* A list may leave out an object that exists. */
static enum err check_unlisted(struct marks *m, const char *loss)
{
    const enum err err = m->unlisted.kind ? object_check_exists(m->call, &m->unlisted) : E_OK;
    char name[BUCKET_NAME_MAX];

    return err == E_NOENT ? bucket_fail(m->call, err, "%s; one is %s", loss, object_name(&m->unlisted, name))
                          : err;
}

enum err marks_find_missing(struct marks *m, const struct image *image, const struct object_id *point)
{
    struct object_id previous;
    enum err err;

    for (size_t i = 0; i < m->filter_bits / 8; i++)
        m->seeks_missing |= (m->filter[i] & ~m->listed[i]) != 0;
    if (!m->seeks_missing)
        return E_OK;
    heap_free(m->call->heap, m->visited.slots);
    m->visited = (struct key_set){0};
    if ((err = mark_tiers(m, image)) ||
        (err = check_unlisted(m, "objects with tiered records are missing (`weir backup verify` names the "
                                 "offsets; put them back, or delete those records)")) ||
        (point->kind && (err = mark_point(m, point, &previous))))
        return err;
    return check_unlisted(m, "objects of the newest restore point are missing (raise backup.generation, or "
                             "later points lack them too)");
}
