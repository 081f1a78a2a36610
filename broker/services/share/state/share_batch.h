/* How the delivery states of a share partition's records are stored. The numbers are Kafka's. */
#pragma once
#include "base/mem.h"

enum delivery_state {
    DELIVERY_AVAILABLE = 0,
    DELIVERY_ACQUIRED = 1, /* never stored */
    DELIVERY_ACKNOWLEDGED = 2,
    DELIVERY_ARCHIVING = 3, /* waits to be written to the dead-letter queue */
    DELIVERY_ARCHIVED = 4,
};

/* Consecutive records with the same state. A record that is in no batch has never been delivered. */
struct share_batch {
    int64_t first_offset;
    int64_t last_offset;
    int8_t delivery_state; /* enum delivery_state */
    int16_t delivery_count;
};

struct share_batches {
    struct share_batch *v;
    int32_t n;
};

enum { SHARE_BATCHES_MAX = 32768 }; /* of a share partition, so that its snapshot fits into 1 MB */

/* As the only batch of a write, it makes the coordinator forget all offsets from `log_end` on, because the log doesn't have them. */
struct share_batch share_batch_truncation(int64_t log_end);
bool share_batch_is_truncation(const struct share_batch *b);

bool share_batch_is_valid(const struct share_batch *b);
/* Returns batches that are sorted, don't overlap, and begin at `start_offset` or later. Equal neighbours are joined, and invalid batches
 * left out. A record that is in several batches gets the most advanced state, so the order of the input doesn't matter. */
struct share_batches share_batches_merge(struct share_batches a, struct share_batches b, int64_t start_offset,
                                         struct arena *arena);
