/* Compares two images: calls back for each thing that was added, changed or removed. Parts that both images
 * share cost nothing. Also lists an image as metadata records, and computes its hash from them. */
#include "base/containers/map.h"
#include "metadata/kinds/deleted_topics.h"
#include "metadata/kinds/kinds.h"
#include "metadata/kinds/tiers.h"
#include "proto/order.h"
#include <stdlib.h>

/* ---- what changed ---- */

/* This macro defines report_broker() and so on. Each of these functions hands a difference that pmap_diff()
 * has found to the caller's callback for that kind of metadata. */
#define KIND(name, map)                                                                                      \
    static void report_##name(void *arg, const struct pval *before, const struct pval *after)                \
    {                                                                                                        \
        const struct image_diff *ops = arg;                                                                  \
                                                                                                             \
        ops->name(ops->arg, (const struct image_##name *)before, (const struct image_##name *)after);        \
    }
#define INDEX(name, map)
#include "metadata/kinds/kinds.def"

/* The topic whose partitions are being compared. */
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

/* Reports a topic that is new, changed or removed, and then the differences in its partitions. */
static void report_topic_and_partitions(void *arg, const struct pval *before, const struct pval *after)
{
    static const struct pmap none;
    const struct image_topic *old = (const struct image_topic *)before;
    const struct image_topic *now = (const struct image_topic *)after;
    const struct pmap *old_partitions = old ? &old->partitions : &none;
    const struct pmap *new_partitions = now ? &now->partitions : &none;
    struct topic_diff d = {.ops = arg, .topic = now ? now : old};

    /* If the id was reused for a topic with another name, one topic was removed and another was created. */
    if (old && now && !slice_eq(old->name, now->name)) {
        report_topic_and_partitions(arg, before, NULL);
        report_topic_and_partitions(arg, NULL, after);
        return;
    }
    if (d.ops->topic)
        report_topic(arg, before, after);
    if (d.ops->partition)
        pmap_diff(old_partitions, new_partitions, report_partition, &d);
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

/* Returns the record that restores the next producer id. An image doesn't remember which broker got the last
 * block of ids. */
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

/* Returns the next value that has a record, going on to the next map where one map ends. Returns NULL after
 * the last map. Topics are listed through the map of their names, so that they come in the order of the
 * names. A topic also starts the iterator over its partitions. */
static const struct pval *next_value(struct image_records *w)
{
    const struct pval *v;

    while (!(v = pmap_next(&w->values))) {
        w->map++;
        if (w->map >= IMAGE_MAPS)
            return NULL;
        if (IMAGE_KINDS[w->map]->record) /* a map that is only an index has no records */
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
    if (w->topic) { /* a topic's partitions follow the topic */
        const struct image_partition *p = image_partitions_next(&w->partitions);

        if (p) {
            partition_record(w->topic, p, out);
            return true;
        }
    }
    const struct pval *v = next_value(w);

    if (v) {
        *out = IMAGE_KINDS[w->map]->record(v);
        return true;
    }
    /* The next producer id comes last. It is listed only once, because each further call raises w->map. */
    if (w->map == IMAGE_MAPS && w->image->next_producer_id > 0) {
        *out = producer_ids_record(w->image);
        return true;
    }
    return false;
}

/* ---- comparing ---- */

static_assert(offsetof(struct endpoint, name) == 0 && offsetof(struct feature_range, name) == 0,
              "compare_slices() sorts them by name");

static const void *sorted_copy(struct arena *a, const void *v, int n, size_t size,
                               int (*compare)(const void *, const void *))
{
    if (n < 2)
        return v;
    void *copy = memcpy(arena_alloc(a, (size_t)n * size), v, (size_t)n * size);

    qsort(copy, (size_t)n, size, compare);
    return copy;
}
#define SORT(a, v, n, compare) ((v) = sorted_copy(a, v, n, sizeof(*(v)), compare))

/* Encodes the record so that equal metadata gives equal bytes. Kafka's snapshots have the lists of a
 * registration in another order than Kafka's log, and have no owners. So the lists are sorted, and the owners
 * are left out. */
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

/* Like image_records_next(), but skips the deleted topics, which the snapshots of Kafka and of older releases
 * lack. */
static bool next_compared_record(struct image_records *records, struct meta_record *out)
{
    while (image_records_next(records, out))
        if (out->type != RECORD_NO_OP)
            return true;
    return false;
}

/* Replaces the contents of `out` by the iterator's next record, encoded for a comparison. Returns false at
 * the end. */
static bool encode_next_record(struct image_records *records, struct bytes *out)
{
    struct meta_record r;

    out->len = 0;
    if (!next_compared_record(records, &r))
        return false;
    encode_for_comparison(&r, out);
    return true;
}

bool image_equal(const struct image *a, const struct image *b, struct heap *h)
{
    struct image_records records_a = image_records(a);
    struct image_records records_b = image_records(b);
    struct bytes encoded_a, encoded_b;
    bool equal = true;

    bytes_init(&encoded_a, h);
    bytes_init(&encoded_b, h);
    while (equal && encode_next_record(&records_a, &encoded_a))
        equal = encode_next_record(&records_b, &encoded_b) &&
                slice_eq(bytes_slice(&encoded_a), bytes_slice(&encoded_b));

    struct meta_record surplus;

    if (equal && next_compared_record(&records_b, &surplus))
        equal = false;
    bytes_drop(&encoded_a);
    bytes_drop(&encoded_b);
    return equal;
}

/* ---- hashes ---- */

/* An image's hash is the sum of its records' hashes. So a change subtracts the old record's hash and adds the
 * new one's. */
struct hash_walk {
    struct bytes encoded; /* room for one record */
    uint64_t sum;
};

static uint64_t record_hash(struct hash_walk *w, struct meta_record r)
{
    if (r.type == RECORD_NO_OP) /* a deleted topic, which image_equal() ignores too */
        return 0;
    w->encoded.len = 0;
    record_encode(&r, &w->encoded);
    return map_hash(1, bytes_slice(&w->encoded));
}

/* hash_broker() and so on are the callbacks of image_diff(). */
#define KIND(name, map)                                                                                      \
    static void hash_##name(void *arg, const struct image_##name *before, const struct image_##name *after)  \
    {                                                                                                        \
        struct hash_walk *w = arg;                                                                           \
                                                                                                             \
        if (before)                                                                                          \
            w->sum -= record_hash(w, name##_kind.record(&before->ref));                                      \
        if (after)                                                                                           \
            w->sum += record_hash(w, name##_kind.record(&after->ref));                                       \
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

    bytes_init(&w.encoded, h);
    image_diff(before, after, &ops);
    if (before && before->next_producer_id > 0)
        w.sum -= record_hash(&w, producer_ids_record(before));
    if (after->next_producer_id > 0)
        w.sum += record_hash(&w, producer_ids_record(after));
    bytes_drop(&w.encoded);
    return w.sum;
}

uint64_t image_hash(const struct image *i, struct heap *h)
{
    return image_hash_after(0, NULL, i, h);
}
