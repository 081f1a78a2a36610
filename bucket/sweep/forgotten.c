/* Compares the catalogs in the bucket with those of an image. */
#include "bucket/sweep/forgotten.h"
#include "metadata/kinds/tiers.h"
#include "proto/order.h"
#include <stdlib.h>

enum { CATALOGS_MAX = 1 << 23 };

struct listing {
    struct arena *arena;
    struct forgotten_tiers all;
};

static bool add_catalog(void *arg, const char *name, int64_t size)
{
    struct listing *l = arg;
    struct object_id id;

    if (object_name_parse(name, &id))
        vector_add(l->arena, &l->all)->catalog.id = id;
    return l->all.n < CATALOGS_MAX;
}

/* One that is lost stays without offsets. */
static enum err describe(struct bucket_call *c, struct forgotten_tier *f)
{
    struct tier_catalog x;
    struct object_ref ref;
    struct arena a;
    enum err err = object_find_ref(c, &f->catalog.id, &ref);

    arena_init(&a, c->heap, SIZE_MAX);
    if (!err && !(err = tier_catalog_read(c, &ref, &a, &x)))
        *f = (struct forgotten_tier){.topic = x.topic,
                                     .partition = x.partition,
                                     .last_epoch = x.epochs.n ? x.epochs.v[x.epochs.n - 1].epoch : -1,
                                     .start = x.start,
                                     .end = x.end,
                                     .bytes = tier_catalog_bytes(&x),
                                     .catalog = ref};
    arena_drop(&a);
    return object_is_lost(err) ? E_OK : err;
}

static int compare_partitions(const struct forgotten_tier *x, const struct forgotten_tier *y)
{
    const int order = compare_uuids(&x->topic, &y->topic);

    return order ? order : compare_int32s(&x->partition, &y->partition);
}

static int compare_newest_first(const void *a, const void *b)
{
    const struct forgotten_tier *x = a, *y = b;
    const int64_t lead = x->end != y->end ? x->end - y->end : x->start - y->start;
    const int order = compare_partitions(x, y);

    return order ? order : (lead < 0) - (lead > 0);
}

static bool is_named_by(const struct image_tier *tier, const struct forgotten_tier *f)
{
    struct object_ref ref;

    return tier && object_ref_decode(tier->catalog, &ref) && object_id_eq(&ref.id, &f->catalog.id);
}

enum err forgotten_tiers_find(struct bucket_call *c, const struct image *image, struct arena *a,
                              struct forgotten_tiers *out)
{
    struct listing l = {.arena = a};
    enum err err = bucket_list(c, object_folder(OBJECT_CATALOG), add_catalog, &l);

    *out = (struct forgotten_tiers){0};
    if (l.all.n >= CATALOGS_MAX)
        return bucket_fail(c, E_IO, "the bucket has %d catalogs or more", CATALOGS_MAX);
    for (int i = 0; i < l.all.n && !err; i++)
        err = describe(c, &l.all.v[i]);
    if (err || l.all.n == 0)
        return err;
    qsort(l.all.v, (size_t)l.all.n, sizeof(*l.all.v), compare_newest_first);
    for (int i = 0; i < l.all.n;) {
        struct forgotten_tier newest = l.all.v[i];
        const struct image_tier *tier = image_tier(image, newest.topic, newest.partition);
        bool is_lost = tier && tier->catalog.len > 0;

        for (; i < l.all.n && compare_partitions(&newest, &l.all.v[i]) == 0; i++)
            is_lost &= !is_named_by(tier, &l.all.v[i]);
        newest.known_end = tier ? tier->end : 0;
        if (tier && tier->start > newest.start)
            newest.start = tier->start;
        if (newest.start < newest.end &&
            (newest.end > newest.known_end || (is_lost && newest.end == newest.known_end)))
            *vector_add(a, out) = newest;
    }
    return E_OK;
}

struct pack_check {
    struct bucket_call *call;
    struct bytes index;
    enum err err;
};

static bool check_pack(void *arg, const struct run *run)
{
    struct pack_check *check = arg;

    check->err = object_read(check->call, &run->index, &check->index);
    return !check->err;
}

enum err forgotten_tier_check(struct bucket_call *c, const struct forgotten_tier *f)
{
    struct pack_check check = {.call = c, .index.heap = c->heap};
    struct tier_catalog catalog;
    struct arena a;

    arena_init(&a, c->heap, SIZE_MAX);
    enum err err = tier_catalog_read(c, &f->catalog, &a, &catalog);
    if (!err)
        err = tier_catalog_walk(c, &catalog, f->known_end, check_pack, &check);
    arena_drop(&a);
    bytes_drop(&check.index);
    return err ? err : check.err;
}
