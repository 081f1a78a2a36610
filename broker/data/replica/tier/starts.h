/* Takes the new starts of tiered partitions to the controller, many in one request. It waits neither for the bucket nor for uploads.
 * A start is sent until the controller has committed it, or this broker no longer leads the tiered partition.
 * A pause follows each request, so no client can flood the metadata log with DeleteRecords.
 *
 * Loop:   the partitions'.
 * Memory: at most one small entry for each partition. */
#pragma once
#include "broker/node/reports.h"

struct tier_starts {
    /* ---- starts.c's own ---- */
    struct serving_loop *owner;
    struct map by_id;
    struct list entries; /* those in the request come first */
    bool is_busy;        /* the timer is set, or a request is under way */
    bool is_sending;
    struct timer timer;
    struct arena arena;
    struct tier_changes call;
    struct msg *stopped;
};

void tier_starts_init(struct tier_starts *s, struct serving_loop *owner, uint64_t seed);
/* `is_first`: it deletes nothing, and only begins the partition's tier. */
void tier_starts_raise(struct tier_starts *s, const struct partition_id *id, int64_t start, bool is_first);
void tier_starts_stop(struct tier_starts *s, struct msg *call);
void tier_starts_drop(struct tier_starts *s);
