/* Builds a batch of dead letters in Kafka's format. A dead letter's headers say which record a share group has given up, and why. It may
 * also have that record's key and value.
 *
 * Loop: any. With `originals` it decompresses, so it belongs in the pool. */
#pragma once
#include "proto/batch.h"

/* Consecutive records that were given up in the same way. */
struct dead_range {
    int64_t first_offset, last_offset;
    int16_t delivery_count;
    bool rejected; /* by a consumer; false: they have reached the delivery limit */
};

enum { DEAD_RANGES_MAX = 128 };

struct dead_letter_batch {
    struct slice group_id, topic;
    int32_t partition;
    int64_t timestamp;
    size_t bytes_max;                          /* of the batch */
    struct dead_range ranges[DEAD_RANGES_MAX]; /* in order */
    int ranges_n;
    /* the result */
    struct bytes bytes;
    const char *why_not_copied; /* NULL, or why the letter for that offset lacks its key and value */
    int64_t not_copied_offset;
};

/* Builds the first letter and as many more as fit, and cuts `ranges` down to those. `originals` are intact batches of the partition, from
 * the first range on; null: nothing is copied. A record that is gone or too large gets a letter with only the headers. */
void dead_letter_batch_build(struct dead_letter_batch *b, struct slice originals, struct codec_cache *codecs);
