#include "broker/monitor/backlog.h"
#include "broker/data/replica/partitions.h"

void backlog_numbers_add(struct backlog_numbers *b, struct serving_loop *owner,
                         const struct stored_summary *replica)
{
    const struct partition *p = replica->user;
    struct compaction_backlog compaction;
    struct backlog_numbers own;

    if (!p)
        return;
    compaction = store_compaction_backlog(owner->store, replica->open);
    own = (struct backlog_numbers){.compaction_bytes = compaction.bytes,
                                   .compaction_delay_ms = compaction.delay_ms,
                                   .uncleanable_replicas = compaction.has_failed};
    if (partition_replication(p)->role == ROLE_LEADER) /* a follower may just lack the marker */
        own.transaction_age_ms = partition_oldest_transaction_ms(p, io_wall_ms(owner->node->io));
    backlog_numbers_merge(b, &own);
}

void backlog_numbers_merge(struct backlog_numbers *to, const struct backlog_numbers *from)
{
    to->compaction_bytes += from->compaction_bytes;
    to->uncleanable_replicas += from->uncleanable_replicas;
    if (from->compaction_delay_ms > to->compaction_delay_ms)
        to->compaction_delay_ms = from->compaction_delay_ms;
    if (from->transaction_age_ms > to->transaction_age_ms)
        to->transaction_age_ms = from->transaction_age_ms;
}
