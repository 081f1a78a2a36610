#include "broker/data/replica/strays/stray_rules.h"
#include "log/manifest.h"

static struct stray_step wait_because(const char *why)
{
    return (struct stray_step){.action = STRAY_WAIT, .why = why};
}

static struct stray_step keep_as(enum stray_cause cause)
{
    static const char *const reasons[STRAY_CAUSES] = {
        [STRAY_UNEXPLAINED] = "it isn't known to be a replica that has moved away",
        [STRAY_BEFORE_UNCLEAN_EPOCH] =
            "a restore of the metadata or an unclean election has followed its records",
        [STRAY_DIFFERS] = "it has records that the leader lacks",
        [STRAY_DAMAGED] = "it is damaged, and can't be compared with the leader's log"};

    return (struct stray_step){.action = STRAY_KEEP, .cause = cause, .why = reasons[cause]};
}

static struct stray_step take(enum stray_action action)
{
    return (struct stray_step){.action = action};
}

/* Returns true if the cluster may have lost the batch (rule 3): an unclean election has followed it, or its
 * epoch is one that the metadata hasn't reached, which shows that the metadata has gone back. */
static bool may_have_lost(const struct stray_partition *p, const struct batch_view *batch)
{
    return batch->leader_epoch < p->unclean_epoch || batch->leader_epoch > p->leader_epoch;
}

/* Returns true if compaction may explain why two batches differ. Compaction keeps a batch's offsets, leader
 * epoch and producer, but removes records or sets a delete horizon. */
static bool may_be_compacted_copies(const struct batch_view *a, const struct batch_view *b)
{
    const bool have_same_offsets = a->base_offset == b->base_offset && a->last_offset == b->last_offset;
    const bool have_same_origin = a->leader_epoch == b->leader_epoch && a->producer_id == b->producer_id;
    const bool has_delete_horizon = (a->attributes | b->attributes) & BATCH_DELETE_HORIZON;

    if (!have_same_offsets || !have_same_origin)
        return false;
    return a->count != b->count || has_delete_horizon || batch_shows_gap(a, a->base_offset);
}

/* Returns true if the leader has the shared batch, or has removed it by retention or compaction (rule 5). */
static bool leader_covers(const struct replica_answer *leader, const struct batch_view *shared)
{
    const struct batch_view *theirs = &leader->batch;

    if (shared->last_offset < leader->start)
        return true;
    if (leader->has_batch && batch_digest(theirs) == batch_digest(shared))
        return true;
    if (!leader->may_be_compacted)
        return false;
    if (!leader->has_batch || theirs->base_offset > shared->last_offset)
        return true;
    /* A batch without records and without a timestamp stands for offsets that compaction has removed. */
    const bool is_placeholder = theirs->count == 0 && theirs->max_timestamp < 0;

    return is_placeholder || may_be_compacted_copies(theirs, shared);
}

/* Returns true if the stray's tail is no reason to keep the stray (rule 6). */
static bool may_set_tail_aside(const struct stray_case *c)
{
    const bool has_batches = c->shared.batch.last_offset < c->end.batch.last_offset;

    /* A leader that is still in the stray's last epoch has truncated nothing, so it should have all of the
     * stray's batches. */
    if (has_batches && c->end.batch.leader_epoch >= c->partition.leader_epoch)
        return false;
    return c->shared.bytes_after <= STRAY_TAIL_MAX && c->note.hw <= c->leader_end.end;
}

/* Returns the next step for a stray with records: the next question to the replicas, or the decision by rules
 * 3 to 6 once all have answered. */
static struct stray_step compare_with_replicas(const struct stray_case *c)
{
    const struct batch_view *shared = &c->shared.batch;

    if (!c->has_leader_end)
        return take(STRAY_ASK_EPOCH_END);
    if (!c->has_shared)
        return take(STRAY_FIND_SHARED);
    if (c->n_answers > 0 && !c->answer.is_whole)
        return wait_because("a replica is damaged or not verified yet");
    if (c->n_answers > 0 && c->shared.has_batch && c->answer.end <= shared->last_offset)
        return wait_because("a replica hasn't caught up");
    if (c->n_answers < c->partition.n_replicas)
        return take(STRAY_ASK_REPLICA);
    /* Only now is the leader known to be whole, so that a difference counts. */
    if (!c->shared.has_batch || !leader_covers(&c->answer, shared))
        return keep_as(STRAY_DIFFERS);
    if (may_have_lost(&c->partition, shared))
        return keep_as(STRAY_BEFORE_UNCLEAN_EPOCH);
    if (c->shared.bytes_after > 0 && !may_set_tail_aside(c))
        return keep_as(shared->last_offset < c->end.batch.last_offset ? STRAY_DIFFERS : STRAY_DAMAGED);
    return take(STRAY_REMOVE);
}

struct stray_step stray_decide(const struct stray_case *c)
{
    const struct stray_partition *p = &c->partition;

    const bool has_only_garbage = !c->end.has_batch && c->end.bytes_after > 0;

    if (!c->is_read)
        return take(STRAY_READ);
    if (!p->is_current)
        return wait_because("the broker is still starting");
    if (c->has_topic_id && !p->exists)
        return (struct stray_step){STRAY_KEEP, c->note.cause,
                                   "the metadata doesn't know its topic id or its partition"};
    if (c->note.cause != STRAY_MOVED)
        return keep_as(c->note.cause);
    if (!c->has_topic_id || has_only_garbage)
        return keep_as(STRAY_DAMAGED);
    if (c->end.has_batch && may_have_lost(p, &c->end.batch))
        return keep_as(STRAY_BEFORE_UNCLEAN_EPOCH);
    if (!p->is_isr_full)
        return wait_because("not all replicas of its partition are in sync");
    if (!c->end.has_batch)
        return take(STRAY_REMOVE);
    if (p->has_kafka)
        return wait_because("a replica runs Apache Kafka, which can't confirm that its log is whole");
    if (p->is_only_here)
        return wait_because("no other broker has a replica to compare it with");
    return compare_with_replicas(c);
}
