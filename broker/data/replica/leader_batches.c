#include "broker/data/replica/leader_batches.h"

bool follower_is_at_tail(const struct follower_position *at)
{
    return at->last_epoch == at->leader_epoch && at->end >= at->leader_hw;
}

/* Returns true if the batch `v` can be the next batch of a follower at the position `at`. */
static bool may_follow(const struct follower_position *at, const struct batch_view *v)
{
    if (follower_is_at_tail(at))
        return v->base_offset == at->end && v->leader_epoch == at->leader_epoch;
    if (v->leader_epoch == -1) /* the batch is older than Kafka 0.11 */
        return true;
    return v->leader_epoch >= at->last_epoch && v->leader_epoch <= at->leader_epoch;
}

struct slice batches_from_leader(struct slice records, const struct follower_position *at)
{
    struct follower_position next = *at;
    struct slice taken = slice_of(records.p, 0);
    struct batch_view v;

    while (!batch_next(&records, &v) && may_follow(&next, &v)) {
        taken.len += v.len;
        next.end = v.last_offset + 1;
        next.last_epoch = v.leader_epoch;
    }
    return taken;
}
