#include "broker/data/replica/log_status.h"
#include "broker/data/replica/partitions_internal.h"
#include "log/damage/gaps.h"
#include "metadata/kinds/tiers.h"

struct log_status partition_log_status(const struct partition *p)
{
    const struct log_changes changes = open_log_changes(p->open);

    return (struct log_status){.start = log_start(p->log),
                               .end = p->rep.hw,
                               .bytes = log_size(p->log),
                               .leader_epoch = p->rep.leader_epoch,
                               .compactions = (int32_t)(changes.compactions & INT32_MAX),
                               .rewrites = (int32_t)(changes.rewrites & INT32_MAX),
                               .amendments = (int32_t)(changes.amendments & INT32_MAX),
                               .is_trusted = log_is_verified(p->log)};
}

/* Returns true if a partition that isn't loaded has never had a record: no other replica has led it, nothing
 * is tiered, and this broker has no files of it. */
static bool has_always_been_empty(struct partitions *ps, const struct image_topic *topic,
                                  const struct image_partition *ip)
{
    const struct partition_id id = partition_id_of(topic, partition_index(ip));
    const bool has_had_no_other_leader = ip->n_replicas == 1 || ip->leader_epoch == 0;
    struct replica_location location;

    if (!has_had_no_other_leader || partition_find_loaded(ps, &id))
        return false;
    return !image_tier(ps->owner->image, id.topic_id, id.index) &&
           store_locate(ps->store, topic, id.index, &location);
}

enum err partitions_log_status(struct partitions *ps, const struct image_topic *topic,
                               const struct image_partition *ip, struct log_status *out)
{
    const struct partition_id id = partition_id_of(topic, partition_index(ip));
    const struct image_topic *current = image_topic_by_id(ps->owner->image, topic->id);

    *out = (struct log_status){.leader_epoch = ip->leader_epoch, .is_trusted = true};
    if (!partitions_registered(ps))
        return E_NOT_LEADER_OR_FOLLOWER;
    if (!partition_find_loaded(ps, &id) && current && image_partition(current, id.index) == ip) {
        if (store_load_for_locate(ps->store, current, id.index))
            return E_LEADER_NOT_AVAILABLE;
        if (has_always_been_empty(ps, current, ip))
            return E_OK;
    }

    struct partition *p;
    const enum err err = partition_find(ps, &id, &p);

    if (err)
        return err;
    *out = partition_log_status(p);
    if (!replication_hw_known(&p->rep))
        return E_OFFSET_NOT_AVAILABLE;
    return partition_start_is_unconfirmed(p) ? E_REPLICA_NOT_AVAILABLE : E_OK;
}

bool partition_can_commit(const struct image_topic *topic, const struct image_partition *ip, int32_t min_isr)
{
    if (ip->leader < 0)
        return false;
    return ip->n_isr >= min_isr || ip->n_isr >= move_limit_min_isr(topic, ip, min_isr);
}

void partitions_hold_removals(struct serving_loop *owner, bool is_on)
{
    store_hold_removals(owner->store, is_on);
}

void partition_delay_compaction(struct partition *p, int64_t ms)
{
    store_hold_compaction(p->all->store, p->open, ms);
}

/* Each purge leaves a gap, so this function looks for one in each segment below the purge offset. The purge
 * offset alone says too little: a log that has lost its manifest takes its end for that offset. */
bool partition_may_have_purged_from(const struct partition *p, int64_t offset)
{
    const struct log *log = p->log;

    for (; offset < partition_purged_below(p); offset = log_segment_row(log, offset)->end) {
        if (log_is_lent(log) || !log_is_verified(log))
            return true;
        if (offset < log_start(log) || offset >= log_end(log))
            return true;
        if (log_may_have_gap_near(log, offset))
            return true;
    }
    return false;
}
