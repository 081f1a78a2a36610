#include "broker/monitor/damage.h"
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/repair/repair.h"

void damage_numbers_add(struct damage_numbers *d, struct slice topic, const struct partition *p)
{
    const struct ranges *damage = partition_damage(p);
    enum repair_state state = partition_repair_state(p);

    d->unverified_replicas += !partition_is_verified(p);
    /* Records are lost only if the leader has found that no replica can repair them. */
    if (state != REPAIR_IMPOSSIBLE || partition_replication(p)->role != ROLE_LEADER) {
        d->replicas_in_repair += state != REPAIR_NONE;
        return;
    }
    d->partitions_with_loss++;
    for (int i = 0; i < damage->n && d->n_lost < LOST_RANGES_MAX; i++)
        d->lost[d->n_lost++] = (struct lost_range){topic, partition_id(p)->index, damage->v[i]};
}

void damage_numbers_merge(struct damage_numbers *to, const struct damage_numbers *from)
{
    to->found += from->found;
    to->replicas_in_repair += from->replicas_in_repair;
    to->unverified_replicas += from->unverified_replicas;
    to->partitions_with_loss += from->partitions_with_loss;
    for (int i = 0; i < from->n_lost && to->n_lost < LOST_RANGES_MAX; i++)
        to->lost[to->n_lost++] = from->lost[i];
}
