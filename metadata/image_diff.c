/* Compares two images: calls back for each thing that was added, changed or removed. Parts that both images
 * share cost nothing. Also lists an image as metadata records, and computes its hash from them. */
#include "base/containers/map.h"
#include "metadata/kinds/kinds.h"
#include "metadata/kinds/tiers.h"
#include "proto/order.h"
#include <stdlib.h>

/* ---- what changed ---- */

/* report_broker() and so on pass a difference to the callback of its kind. */
#define KIND(name, map)                                                                                      \
    static void report_##name(void *arg, const struct pval *before, const struct pval *after)                \
    {                                                                                                        \
        const struct image_diff *ops = arg;                                                                  \
                                                                                                             \
        ops->name(ops->arg, (const struct image_##name *)before, (const struct image_##name *)after);        \
    }
#define INDEX(name, map)
#include "metadata/kinds/kinds.def"

struct topic_diff {
    const struct image_diff *ops;
    const struct image_topic *topic;
};

static void report_partition(void *arg, const struct pval *before, const struct pval *after)
{
    const struct topic_diff *d = arg;

    d->ops->partition(d->ops->arg, d->topic, (const struct image_partition *)before,
                      (const struct image_partition *)after);
}

static void report_topic_and_partitions(void *arg, const struct pval *before, const struct pval *after)
{
    static const struct pmap none;
    const struct image_topic *old = (const struct image_topic *)before,
                             *now = (const struct image_topic *)after;
    struct topic_diff d = {.ops = arg, .topic = now ? now : old};

    if (old && now && !slice_eq(old->name, now->name)) { /* the id was reused for another topic */
        report_topic_and_partitions(arg, before, NULL);
        report_topic_and_partitions(arg, NULL, after);
        return;
    }
    if (d.ops->topic)
        report_topic(arg, before, after);
    if (d.ops->partition)
        pmap_diff(old ? &old->partitions : &none, now ? &now->partitions : &none, report_partition, &d);
}

void image_diff(const struct image *before, const struct image *after, const struct image_diff *ops)
{
    static const struct image empty;
    pmap_diff_fn reports[IMAGE_MAPS] = {
#define KIND(name, map) [IMAGE_MAP_##map] = ops->name ? report_##name : NULL,
#define INDEX(name, map)
#include "metadata/kinds/kinds.def"
    };

    if (ops->topic || ops->partition)
        reports[IMAGE_MAP_topics] = report_topic_and_partitions;
    if (!before)
        before = &empty;
    for (int m = 0; m < IMAGE_MAPS; m++)
        if (reports[m])
            pmap_diff(&before->maps[m], &after->maps[m], reports[m], (void *)ops);
}

/* ---- as records ---- */

static struct meta_record producer_ids_record(const struct image *i)
{
    return (struct meta_record){
        .type = RECORD_PRODUCER_IDS,
        .producer_ids = {.broker_id = -1, .broker_epoch = -1, .next_producer_id = i->next_producer_id}};
}

struct image_records image_records(const struct image *i)
{
    return (struct image_records){.image = i, .values = pmap_first(&i->maps[0])};
}

/* The next value of any kind; NULL: there is none. Topics come in the order of their names. */
static const struct pval *next_value(struct image_records *w)
{
    const struct pval *v;

    while (!(v = pmap_next(&w->values))) {
        if (++w->map >= IMAGE_MAPS)
            return NULL;
        if (IMAGE_KINDS[w->map]->record)
            w->values = pmap_first(w->map == IMAGE_MAP_topics ? &w->image->names : &w->image->maps[w->map]);
    }
    if (w->map != IMAGE_MAP_topics)
        return v;
    w->topic = image_topic_by_id(w->image, ((const struct image_name *)v)->id);
    w->partitions = image_partitions_from(w->topic, 0);
    return &w->topic->ref;
}

bool image_records_next(struct image_records *w, struct meta_record *out)
{
    const struct image_partition *p = w->topic ? image_partitions_next(&w->partitions) : NULL;
    const struct pval *v;

    if (p)
        partition_record(w->topic, p, out);
    else if ((v = next_value(w)))
        *out = IMAGE_KINDS[w->map]->record(v);
    else if (w->map == IMAGE_MAPS && w->image->next_producer_id > 0)
        *out = producer_ids_record(w->image);
    else
        return false;
    return true;
}

/* ---- comparing ---- */

_Static_assert(offsetof(struct endpoint, name) == 0 && offsetof(struct feature_range, name) == 0,
               "compare_slices() sorts them by name");

static const void *sorted_copy(struct arena *a, const void *v, int n, size_t size,
                               int (*compare)(const void *, const void *))
{
    void *copy;

    if (n < 2)
        return v;
    copy = memcpy(arena_alloc(a, (size_t)n * size), v, (size_t)n * size);
    qsort(copy, (size_t)n, size, compare);
    return copy;
}
#define SORT(a, v, n, compare) ((v) = sorted_copy(a, v, n, sizeof(*(v)), compare))

/* Kafka's snapshots have the lists of a registration in another order than its log, and no owners. */
static void encode_for_comparison(struct meta_record *r, struct bytes *out)
{
    struct record_register_broker *b = &r->register_broker;
    struct record_register_controller *c = &r->register_controller;
    struct arena a;

    arena_init(&a, out->heap, SIZE_MAX);
    if (r->type == RECORD_REGISTER_BROKER) {
        SORT(&a, b->endpoints, b->n_endpoints, compare_slices);
        SORT(&a, b->features, b->n_features, compare_slices);
        SORT(&a, b->dirs.v, b->dirs.n, compare_uuids);
        SORT(&a, b->cordoned.v, b->cordoned.n, compare_uuids);
    } else if (r->type == RECORD_REGISTER_CONTROLLER) {
        SORT(&a, c->endpoints, c->n_endpoints, compare_slices);
        SORT(&a, c->features, c->n_features, compare_slices);
    } else if (r->type == RECORD_TOPIC) {
        r->topic.owner = SLICE_NULL;
    } else if (r->type == RECORD_PARTITION) {
        r->partition.owner = SLICE_NULL;
    } else if (r->type == RECORD_CONFIG) {
        r->config.owner = SLICE_NULL;
    }
    record_encode(r, out);
    arena_drop(&a);
}

bool image_equal(const struct image *x, const struct image *y, struct heap *h)
{
    struct image_records wx = image_records(x), wy = image_records(y);
    struct meta_record r;
    struct bytes bx, by;
    bool equal = true;

    bytes_init(&bx, h);
    bytes_init(&by, h);
    for (bool more = true; more && equal; bx.len = by.len = 0) {
        more = image_records_next(&wx, &r);
        if (more)
            encode_for_comparison(&r, &bx);
        equal = image_records_next(&wy, &r) == more;
        if (equal && more)
            encode_for_comparison(&r, &by);
        equal = equal && slice_eq(bytes_slice(&bx), bytes_slice(&by));
    }
    bytes_drop(&bx);
    bytes_drop(&by);
    return equal;
}

/* ---- hashes ---- */

/* An image's hash is the sum of its records' hashes. So a change subtracts the old record's hash and adds the
 * new one's. */
struct hash_walk {
    struct bytes b;
    uint64_t sum;
};

static uint64_t record_hash(struct hash_walk *w, struct meta_record r)
{
    w->b.len = 0;
    record_encode(&r, &w->b);
    return map_hash(1, bytes_slice(&w->b));
}

/* hash_broker() and so on are the callbacks of image_diff(). */
#define KIND(name, map)                                                                                      \
    static void hash_##name(void *arg, const struct image_##name *before, const struct image_##name *after)  \
    {                                                                                                        \
        struct hash_walk *w = arg;                                                                           \
                                                                                                             \
        w->sum -= before ? record_hash(w, name##_kind.record(&before->ref)) : 0;                             \
        w->sum += after ? record_hash(w, name##_kind.record(&after->ref)) : 0;                               \
    }
#define INDEX(name, map)
#include "metadata/kinds/kinds.def"

static void hash_partition(void *arg, const struct image_topic *topic, const struct image_partition *before,
                           const struct image_partition *after)
{
    struct hash_walk *w = arg;
    struct meta_record r;

    if (before) {
        partition_record(topic, before, &r);
        w->sum -= record_hash(w, r);
    }
    if (after) {
        partition_record(topic, after, &r);
        w->sum += record_hash(w, r);
    }
}

uint64_t image_hash_after(uint64_t hash, const struct image *before, const struct image *after,
                          struct heap *h)
{
    struct hash_walk w = {.sum = hash};
    const struct image_diff ops = {
        .arg = &w,
        .partition = hash_partition,
#define KIND(name, map) .name = hash_##name,
#define INDEX(name, map)
#include "metadata/kinds/kinds.def"
    };

    bytes_init(&w.b, h);
    image_diff(before, after, &ops);
    if (before && before->next_producer_id > 0)
        w.sum -= record_hash(&w, producer_ids_record(before));
    if (after->next_producer_id > 0)
        w.sum += record_hash(&w, producer_ids_record(after));
    bytes_drop(&w.b);
    return w.sum;
}

uint64_t image_hash(const struct image *i, struct heap *h)
{
    return image_hash_after(0, NULL, i, h);
}
