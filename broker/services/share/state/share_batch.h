/* The form in which the share coordinator stores the delivery states of a partition's records, for one share
 * group: as batches of consecutive offsets. The numbers of the states are Kafka's. */
#pragma once
#include "base/mem.h"

enum delivery_state {
    DELIVERY_AVAILABLE = 0,
    DELIVERY_ACQUIRED = 1, /* never stored */
    DELIVERY_ACKNOWLEDGED = 2,
    DELIVERY_ARCHIVING = 3, /* the record waits to be written to the dead-letter topic */
    DELIVERY_ARCHIVED = 4,
};

/* Consecutive records with the same delivery state and delivery count. A record that is in no batch has never
 * been delivered. */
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

/* The limit on the batches of one partition in one share group, so that their snapshot record fits into 1
 * MB. */
enum { SHARE_BATCHES_MAX = 32768 };

/* Returns a special batch that asks the share coordinator to forget the delivery state of all offsets from
 * `log_end` on. The batch has that effect if it is the only batch of a write. It is for a partition whose log
 * has lost its newest records. */
struct share_batch share_batch_truncation(int64_t log_end);
bool share_batch_is_truncation(const struct share_batch *b);

bool share_batch_is_valid(const struct share_batch *b);
/* Merges two lists of batches. The resulting batches are sorted, don't overlap, and begin at `start_offset`
 * or later. Neighbours with equal states are joined, and invalid batches are left out. A record that is in
 * several batches gets the most advanced state, so the order of the input doesn't matter. */
struct share_batches share_batches_merge(struct share_batches a, struct share_batches b, int64_t start_offset,
                                         struct arena *arena);
