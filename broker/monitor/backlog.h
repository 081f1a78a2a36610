/* Metrics about two things that can pile up in a broker's replicas: logs that wait for compaction, and
 * transactions that stay open. Only replicas whose logs are loaded count. */
#pragma once
#include "broker/data/storage/store.h"

struct backlog_numbers {
    int64_t compaction_bytes;
    int64_t compaction_delay_ms; /* for how long the oldest waiting compaction has been due */
    /* Age of the oldest open transaction in the partitions that this broker leads. */
    int64_t transaction_age_ms;
    int uncleanable_replicas;
};

/* Adds one replica's overdue compaction and its oldest open transaction to the metrics `b`. Call it on the
 * event loop `owner`, which owns the replica. */
void backlog_numbers_add(struct backlog_numbers *b, struct serving_loop *owner,
                         const struct stored_summary *replica);
void backlog_numbers_merge(struct backlog_numbers *to, const struct backlog_numbers *from);
