/* An index of an image's partitions, so that work for one broker needn't visit the partitions of the whole
 * cluster. The index has these *sets* of partitions:
 *
 * - One set for each broker, which has the broker's id as its number. The set has the partitions that name the
 *   broker in any list. Those are the broker's replicas. But Kafka's controllers can also leave a broker that
 *   has no replica in an ISR or ELR (image.h), so a caller that wants only replicas must check.
 * - SET_LEADERLESS and SET_MOVING.
 *
 * Loop:   any, like the image.
 * Memory: a set has one entry of about 40 bytes for each of its topics, with a bit for each partition.
 * Order:  topics by name, and partitions by number, as in the image's other iterators.
 * Always: the sets and image.counts are what a walk over all partitions would find. */
#pragma once
#include "metadata/image.h"

enum {
    SET_LEADERLESS = -1, /* the partitions without a leader */
    SET_MOVING = -2      /* the partitions that are being reassigned */
};

bool partition_is_moving(const struct image_partition *p);
uint32_t partition_set_size(const struct image *i, int32_t set);

/* An iterator over one set. */
struct set_partitions {
    const struct image_topic *topic; /* the topic of the partition that set_partitions_next() has returned */
    /* private */
    const struct image *image;
    struct pmap_iter entries;
    const struct set_entry *entry; /* NULL at the end */
    uint32_t index;                /* the number of the next partition to look for in `entry` */
};
struct set_partitions set_partitions_all(const struct image *i, int32_t set);
/* Returns an iterator that begins at partition `index` of the topic `name`, or at the set's next partition after
 * that. */
struct set_partitions set_partitions_from(const struct image *i, int32_t set, struct slice name,
                                          int32_t index);
/* Returns the set's next partition, or NULL at the end. */
const struct image_partition *set_partitions_next(struct set_partitions *it);

/* Updates the sets and the counts of the draft, after a partition of the topic has changed from `before` to
 * `after`. `before` is NULL for a new partition, and `after` is NULL for a removed one. Only replay calls this
 * function. */
void partition_sets_update(struct image *draft, struct free_list *fl, struct slice topic,
                           const struct image_partition *before, const struct image_partition *after);
