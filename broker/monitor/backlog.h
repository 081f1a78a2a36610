/* Metrics about unfinished work in a broker's replicas: compactions that are due, and open transactions. Only
 * replicas whose logs are loaded count. */
#pragma once
#include "broker/data/storage/store.h"

struct backlog_numbers {
    int64_t compaction_bytes;
    int64_t compaction_delay_ms; /* for how long the oldest waiting compaction has been due */
    /* Age of the oldest open transaction in the partitions that this broker leads. */
    int64_t transaction_age_ms;
    int uncleanable_replicas;
};

/* Adds the numbers of one replica to `b`. Call it on the loop `owner`. */
void backlog_numbers_add(struct backlog_numbers *b, struct serving_loop *owner,
                         const struct stored_summary *replica);
void backlog_numbers_merge(struct backlog_numbers *to, const struct backlog_numbers *from);
