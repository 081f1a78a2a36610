/* Answers the plain questions about a partition, from its log, its replication state and the metadata. */
#include "broker/data/replica/partitions_internal.h"
#include "log/clean/purges.h"
#include "log/manifest.h"

/* ---- the log and the replica ---- */

const struct partition_id *partition_id(const struct partition *p)
{
    return &p->id;
}

int64_t partition_start(const struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);

    return tier ? tier->start : log_start(p->log);
}

int64_t partition_local_start(const struct partition *p)
{
    return log_start(p->log);
}

int64_t partition_end(const struct partition *p)
{
    return log_end(p->log);
}

int64_t partition_synced(const struct partition *p)
{
    return log_synced(p->log);
}

int64_t partition_size(const struct partition *p)
{
    return log_size(p->log);
}

int64_t partition_purged_below(const struct partition *p)
{
    return log_purged_below(p->log);
}

const struct log_config *partition_settings(const struct partition *p)
{
    return log_settings(p->log);
}

const struct epochs *partition_leader_epochs(const struct partition *p)
{
    return log_epochs(p->log);
}

const struct producers *partition_producers(const struct partition *p)
{
    return log_producers(p->log);
}

const struct ranges *partition_damage(const struct partition *p)
{
    return log_damage(p->log);
}

bool partition_is_verified(const struct partition *p)
{
    return log_is_verified(p->log);
}

int64_t partition_oldest_transaction_ms(const struct partition *p, int64_t now_ms)
{
    return log_oldest_transaction_ms(p->log, now_ms);
}

struct log *partition_log(const struct partition *p)
{
    return p->log;
}

const struct replication *partition_replication(const struct partition *p)
{
    return &p->rep;
}

int64_t partition_hw(const struct partition *p)
{
    return p->rep.hw;
}

int64_t partition_last_stable(const struct partition *p)
{
    return log_last_stable(p->log, p->rep.hw);
}

bool partition_leader_throttled(const struct partition *p)
{
    return p->throttled_leader;
}

enum err partition_epoch_check(const struct partition *p, int32_t current_leader_epoch)
{
    if (current_leader_epoch == -1 || current_leader_epoch == p->rep.leader_epoch)
        return E_OK;
    return current_leader_epoch < p->rep.leader_epoch ? E_FENCED_LEADER_EPOCH : E_UNKNOWN_LEADER_EPOCH;
}

struct epoch_end partition_epoch_end(const struct partition *p, int32_t epoch)
{
    if (epoch < -1) /* Kafka returns such an epoch unchanged */
        return (struct epoch_end){.epoch = epoch, .end = partition_start(p)};
    return follow_epoch_end(log_claim(p->log), p->rep.leader_epoch, epoch);
}

uint32_t partition_corrections(const struct partition *p)
{
    return p->n_corrections;
}

/* A leader outside the ISR doesn't count. It is a new process, whose metadata still shows what the broker led
 * before its restart. */
bool partition_agrees_with_leader(const struct partition *p)
{
    if (p->rep.role == ROLE_LEADER)
        return p->rep.in_isr;
    return p->rep.role == ROLE_FOLLOWER && p->agrees;
}

/* ---- the metadata ---- */

const struct image_partition *partition_in_image(const struct partitions *ps, const struct partition *p)
{
    const struct image_topic *t = image_topic_by_id(ps->owner->image, p->id.topic_id);

    return t ? image_partition(t, p->id.index) : NULL;
}

bool partitions_is_image_current(const struct partitions *ps)
{
    const struct node *n = ps->owner->node;
    const struct image_broker *self = image_broker(ps->owner->image, n->id);

    return self && uuid_eq(self->reg.incarnation, n->incarnation);
}

const struct image_tier *partition_tier(const struct partition *p)
{
    const struct image *image = p->all->owner->image;

    return image->tiers.count > 0 ? image_tier(image, p->id.topic_id, p->id.index) : NULL;
}

bool partition_may_hand_over_to(const struct partitions *ps, const struct partition *p, int32_t replica)
{
    const struct image_partition *ip = partition_in_image(ps, p);

    if (!ip)
        return false;
    return ids_has(partition_isr(ip), replica) || ids_has(partition_elr(ip), replica);
}
