/* Sends the new start offsets of tiered partitions, which come from DeleteRecords or retention, to the
 * controller. Many partitions share one request, which waits neither for the bucket nor for uploads. A start
 * offset is sent again and again until the controller has committed it, or until this broker no longer leads
 * the tiered partition. A pause follows each request, so that no client can flood the metadata log with
 * DeleteRecords.
 *
 * Loop:   the partitions' serving loop.
 * Memory: at most one small entry for each partition. */
#pragma once
#include "broker/node/reports.h"

struct tier_starts {
    /* ---- starts.c's own ---- */
    struct serving_loop *owner;
    struct map by_id;
    struct list entries; /* the start offsets to send; those in the current request come first */
    bool is_busy;        /* true while the timer is set, or a request is under way */
    bool is_sending;
    struct timer timer;
    struct arena arena;
    struct tier_changes call;
    struct msg *stopped;
};

void tier_starts_init(struct tier_starts *s, struct serving_loop *owner, uint64_t seed);
/* Has the controller raise the start offset of a tiered partition to `start`. If `is_first` is set, the
 * change deletes no records, and only tells the controller where the partition's tiered records will
 * begin. */
void tier_starts_raise(struct tier_starts *s, const struct partition_id *id, int64_t start, bool is_first);
void tier_starts_stop(struct tier_starts *s, struct msg *call);
void tier_starts_drop(struct tier_starts *s);
