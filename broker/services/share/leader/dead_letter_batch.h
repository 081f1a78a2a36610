/* Builds a record batch of "dead letters", in Kafka's format. A dead letter is written to a dead-letter topic
 * when a share group gives up on a record. The letter's headers say which record that was, and why it was
 * given up. The letter may also have the record's key and value.
 *
 * Loop: any. To copy keys and values the code decompresses the original batches, so it must then run in the
 *       thread pool. */
#pragma once
#include "proto/batch.h"

/* Consecutive records that a share group has given up for the same reason, and after the same number of
 * deliveries. */
struct dead_range {
    int64_t first_offset, last_offset;
    int16_t delivery_count;
    bool rejected; /* true if a consumer rejected the records, false if they reached the delivery limit */
};

enum { DEAD_RANGES_MAX = 128 };

struct dead_letter_batch {
    struct slice group_id, topic;
    int32_t partition;
    int64_t timestamp;
    size_t bytes_max; /* the size limit of the batch */
    /* The records that need dead letters, in the order of their offsets. */
    struct dead_range ranges[DEAD_RANGES_MAX];
    int ranges_n;
    /* the result */
    struct bytes bytes;
    /* Why the dead letter for not_copied_offset lacks its key and value; NULL if no letter does. */
    const char *why_not_copied;
    int64_t not_copied_offset;
};

/* Builds a record batch for the dead-letter topic in b->bytes, with one record (a "letter") for each failed
 * record in b->ranges. The batch gets the first letter, and as many more as fit. b->ranges is cut down to the
 * records that got a letter. `originals` are the partition's intact batches from the first range on, from
 * which keys and values are copied. If `originals` is null, nothing is copied. A record that is gone or too
 * large gets a letter with only the headers. */
void dead_letter_batch_build(struct dead_letter_batch *b, struct slice originals, struct codec_cache *codecs);
