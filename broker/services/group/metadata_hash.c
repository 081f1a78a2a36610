/* The hash of a group's topics, which is stored with its epoch. A coordinator that computes another hash
 * begins a rebalance. So it is Kafka's: XXH3 over these bytes, with all numbers in little endian.
 *
 *     group       the hash of each topic (8), sorted by name. Without topics the hash is 0.
 *     topic       0 (1), the two halves of its id (8, 8), its name, the number of partitions (4), each partition
 *     partition   its number (4), then for the rack of each replica, sorted: the rack's length (4), the rack
 *     a string    its UTF-16 code units (2 each), their number (4)
 *
 * That takes time for each partition, and groups compare their hash after each change of the metadata. So a
 * group computes it again only when the topics' fingerprint has changed, which covers all that the assignors
 * use: the ids, and the numbers of partitions. */
#include "base/compression/codec.h"
#include "broker/services/group/membership.h"
#include "broker/services/step/java_hash.h"
#include "proto/bigend.h"
#include "proto/order.h"
#include <stdlib.h>

/* Appends the lowest `size` bytes of the number, in little endian. */
static void add_number(struct bytes *b, uint64_t number, size_t size)
{
    uint8_t *to = bytes_more(b, size);

    for (size_t i = 0; i < size; i++)
        to[i] = (uint8_t)(number >> 8 * i);
}

static void add_string(struct bytes *b, struct slice utf8)
{
    java_add_utf16(b, utf8);
    add_number(b, java_length(utf8), 4);
}

static uint64_t hash_topic(const struct groups *gs, const struct image_topic *t)
{
    struct image_partitions all = image_partitions_from(t, 0);
    VECTOR(struct slice) racks = {0};
    struct bytes b;

    bytes_init(&b, gs->heap);
    add_number(&b, 0, 1);
    add_number(&b, get_be64(t->id.b), 8);
    add_number(&b, get_be64(t->id.b + 8), 8);
    add_string(&b, t->name);
    add_number(&b, t->partitions.count, 4);
    for (const struct image_partition *p; (p = image_partitions_next(&all));) {
        racks.n = 0;
        for (int i = 0; i < p->n_replicas; i++) {
            const struct image_broker *broker = image_broker(gs->image, p->ids[i]);

            if (broker && broker->reg.rack.p)
                *vector_add(gs->heap, &racks) = broker->reg.rack;
        }
        if (racks.n > 1)
            qsort(racks.v, (size_t)racks.n, sizeof(racks.v[0]), compare_slices);
        add_number(&b, (uint64_t)partition_index(p), 4);
        each_value (rack, racks) {
            add_number(&b, java_length(rack), 4);
            add_string(&b, rack);
        }
    }
    const uint64_t hash = xxh3_64(bytes_slice(&b));
    vector_drop(gs->heap, &racks);
    bytes_drop(&b);
    return hash;
}

static int name_order(const void *left, const void *right)
{
    const struct image_topic *const *a = left;
    const struct image_topic *const *b = right;

    return slice_cmp((*a)->name, (*b)->name);
}

static int64_t hash_group(const struct groups *gs, const struct image_topic **topics, int n)
{
    struct bytes b;

    if (n == 0)
        return 0;
    qsort(topics, (size_t)n, sizeof(topics[0]), name_order);
    bytes_init(&b, gs->heap);
    for (int i = 0; i < n; i++)
        add_number(&b, hash_topic(gs, topics[i]), 8);
    const uint64_t hash = xxh3_64(bytes_slice(&b));
    bytes_drop(&b);
    return (int64_t)hash;
}

/* Returns a cheap hash of the topics' ids and numbers of partitions, in any order. The formula must not
 * change: weir 0.1.0 stored it as the group's hash, and a group keeps that hash through all upgrades until
 * its topics change. */
static int64_t fingerprint_topics(const struct image_topic **topics, int n)
{
    uint64_t sum = 0;

    for (int i = 0; i < n; i++) {
        uint8_t bytes[20];

        memcpy(bytes, topics[i]->id.b, sizeof(struct uuid));
        put_be32(bytes + sizeof(struct uuid), topics[i]->partitions.count);
        sum += map_hash(0, slice_of(bytes, sizeof(bytes)));
    }
    return (int64_t)sum;
}

int64_t metadata_hash(const struct groups *gs, struct modern_group *mg, const struct image_topic **topics,
                      int n)
{
    int64_t fingerprint = fingerprint_topics(topics, n);

    if (!mg)
        return hash_group(gs, topics, n);
    if (fingerprint == mg->topics_hash)
        return fingerprint; /* the epoch is from release 0.1.0, and the topics are the same */
    if (fingerprint != mg->last_hashed.fingerprint)
        mg->last_hashed = (struct hashed_topics){fingerprint, hash_group(gs, topics, n)};
    return mg->last_hashed.hash;
}
