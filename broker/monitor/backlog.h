/* What is unfinished in a broker's replicas: compactions and transactions. Only loaded replicas count. */
#pragma once
#include "broker/data/storage/store.h"

struct backlog_numbers {
    int64_t compaction_bytes;
    int64_t compaction_delay_ms; /* the longest */
    int64_t transaction_age_ms;  /* of the oldest in the partitions that the broker leads */
    int uncleanable_replicas;
};

void backlog_numbers_add(struct backlog_numbers *b, struct serving_loop *owner,
                         const struct stored_summary *replica); /* on that loop */
void backlog_numbers_merge(struct backlog_numbers *to, const struct backlog_numbers *from);
