#include "broker/monitor/backlog.h"
#include "broker/data/replica/partitions.h"

void backlog_numbers_add(struct backlog_numbers *b, struct serving_loop *owner,
                         const struct stored_summary *replica)
{
    const struct partition *p = replica->user;

    if (!p) /* the log isn't loaded */
        return;
    const struct compaction_backlog compaction = store_compaction_backlog(owner->store, replica->open);
    struct backlog_numbers own = {.compaction_bytes = compaction.bytes,
                                  .compaction_delay_ms = compaction.delay_ms,
                                  .uncleanable_replicas = compaction.has_failed};

    /* On a follower, a transaction may seem open only because the marker hasn't been copied yet. */
    if (partition_replication(p)->role == ROLE_LEADER)
        own.transaction_age_ms = partition_oldest_transaction_ms(p, io_wall_ms(owner->node->io));
    backlog_numbers_merge(b, &own);
}

void backlog_numbers_merge(struct backlog_numbers *to, const struct backlog_numbers *from)
{
    to->compaction_bytes += from->compaction_bytes;
    to->uncleanable_replicas += from->uncleanable_replicas;
    to->compaction_delay_ms = max(to->compaction_delay_ms, from->compaction_delay_ms);
    to->transaction_age_ms = max(to->transaction_age_ms, from->transaction_age_ms);
}
