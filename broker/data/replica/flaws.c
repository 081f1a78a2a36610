#include "broker/data/replica/flaws.h"
#include "broker/data/replica/partitions_internal.h"
#include "log/manifest.h"
#include "log/past.h"

/* ---- what may still be mended ---- */

bool partition_matches_tier(const struct partition *p, const struct image_tier *tier)
{
    if (!tier_has_records(tier) || !partition_agrees_with_leader(p))
        return false;
    return log_start(p->log) <= tier->end && tier->end <= log_end(p->log);
}

/* Returns false if the bucket has been found to lack objects of the partition. */
static bool may_bucket_help(const struct partition *p)
{
    return p->tiering && !p->tiering->lacks_objects;
}

bool partition_bucket_may_repair(const struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);

    return tier_has_records(tier) && ranges_next(log_damage(p->log), 0).first < tier->end &&
           may_bucket_help(p);
}

bool partition_expects_past(const struct partition *p)
{
    return log_past_state(p->log) == PAST_MISSING && may_bucket_help(p) &&
           partition_matches_tier(p, partition_tier(p));
}

enum repair_state partition_repair_state(const struct partition *p)
{
    if (log_damage(p->log)->n == 0)
        return REPAIR_NONE;
    if (p->rep.n == 0 && p->rep.role == ROLE_LEADER) /* no other replica can help */
        return partition_bucket_may_repair(p) ? REPAIR_WAITING : REPAIR_IMPOSSIBLE;
    return p->repair && p->repair->state != REPAIR_NONE ? p->repair->state : REPAIR_RUNNING;
}

/* ---- a leader's producers ---- */

/* Returns true if damage hides some of the producers' batches, and a repair may still bring them back. */
static bool may_repair_bring_batches(const struct partition *p)
{
    return log_damage(p->log)->n > 0 && log_producers_incomplete(p->log) &&
           partition_repair_state(p) != REPAIR_IMPOSSIBLE;
}

/* Returns true if the batch's sequence can't be checked yet. A log that was loaded with damage doesn't know
 * which batches the damage hides, and would miss a duplicate or a gap. So a producer waits for the repair, or
 * for a better leader, unless the log has a batch of that producer after the damage. A repair may take days
 * if a broker is down. So a producer's first batch waits only as long as it may be a retry. */
static bool may_lack_sequence(const struct partition *p, struct slice batch)
{
    struct batch_view v;

    if (!may_repair_bring_batches(p) || batch_head(batch, &v) != E_OK)
        return false;
    if (v.producer_id < 0 || v.base_sequence < 0)
        return false;
    const int64_t damage_age_ms = p->repair ? partitions_now_ms(p->all) - p->repair->found_ms : 0;

    if (v.base_sequence == 0 && damage_age_ms >= PRODUCER_RETRY_MS)
        return false;

    const struct ranges *damage = log_damage(p->log);
    const struct producer *known = producers_get(log_producers(p->log), v.producer_id);

    return !known || producer_last_offset(known) < damage->v[damage->n - 1].first;
}

/* Returns true if the batch is a producer's first, and is newer than all tiered records. It can't be the
 * retry of a tiered batch then, because a retry has the same timestamps. */
static bool is_of_new_producer(const struct partition *p, const struct batch_view *v)
{
    const struct image_tier *tier = partition_tier(p);
    const bool can_compare_timestamps = !log_settings(p->log)->append_time && tier->oldest_end > 0;

    return v->base_sequence == 0 && can_compare_timestamps && v->max_timestamp > tier->max_timestamp;
}

/* Returns true if the log doesn't know the batch's producer, but may learn of it from the missing past. */
static bool may_past_have_producer(const struct partition *p, struct slice batch)
{
    struct batch_view v;

    if (!partition_expects_past(p) || batch_head(batch, &v) != E_OK)
        return false;
    if (v.producer_id < 0 || v.base_sequence < 0)
        return false;
    return !producers_get(log_producers(p->log), v.producer_id) && !is_of_new_producer(p, &v);
}

bool partition_may_hide_duplicate(const struct partition *p, struct slice batch)
{
    return may_lack_sequence(p, batch) || may_past_have_producer(p, batch);
}

bool partition_may_hide_original(const struct partition *p, struct slice batch)
{
    const bool may_learn_of_batches = may_repair_bring_batches(p) || partition_expects_past(p);
    struct batch_view v;

    if (!may_learn_of_batches || batch_head(batch, &v) != E_OK)
        return false;
    const struct producer *known = producers_get(log_producers(p->log), v.producer_id);

    if (!known || known->epoch != v.producer_epoch)
        return false;
    /* Sequences wrap around, so a batch is older if it lies less than half the range behind. */
    return producer_sequence_sub(producer_last_sequence(known), v.base_sequence) < INT32_MAX / 2;
}

/* ---- the readers and followers of an unverified log ---- */

/* An unverified log doesn't know whether it was compacted, so the topic's setting and the cleaner's
 * checkpoint must tell. */
bool partition_may_be_compacted(const struct partitions *ps, const struct partition *p)
{
    const bool has_compaction =
        log_settings(p->log)->cleanup_compact || store_compacted_below(ps->store, p->open) > 0;

    if (log_was_compacted(p->log))
        return true;
    return !log_is_verified(p->log) && has_compaction;
}

/* A log with DOUBT_WRONG_RECORDS holds nobody back, because its offsets and leader epochs are right. */
bool partition_holds_back_followers(const struct partition *p)
{
    return !log_is_verified(p->log) && log_doubt(p->log) != DOUBT_WRONG_RECORDS &&
           !(p->repair && p->repair->may_be_followed);
}

bool partition_holds_back_readers(const struct partition *p)
{
    const struct repair_status *repair = p->repair;

    if (!repair || log_doubt(p->log) <= DOUBT_FROM_KAFKA || p->rep.n == 0)
        return false;
    const int64_t waited_ms = partitions_now_ms(p->all) - repair->epoch_began_ms;
    const struct config *config = p->all->owner->config;

    if (repair->better.is_at_hand)
        return waited_ms < config_int(config, C_log_verification_timeout_ms);
    return !repair->better.is_known && waited_ms < config_int(config, C_log_verification_max_wait_ms);
}

/* ---- the offsets of a log that may have lost its first files ---- */

void partition_note_deleted(struct partition *p, int64_t offset)
{
    p->deleted_below = max(p->deleted_below, offset);
}

int64_t partition_proven_hw(const struct partition *p)
{
    const bool is_from_start = log_doubt(p->log) >= DOUBT_NO_MANIFEST && p->rep.hw == p->from_disk.first;

    return is_from_start ? log_start(p->log) : p->rep.hw;
}

/* Returns the offset before which all records have left this log on purpose. That is the log's start, unless
 * the log has no manifest and may have lost its first files. Even then the start is explained if it has
 * changed since the log was loaded, or if the bucket has all earlier records. */
static int64_t explained_start(const struct partition *p)
{
    const int64_t start = log_start(p->log);

    if (log_doubt(p->log) < DOUBT_NO_MANIFEST || start != p->from_disk.first)
        return start;
    if (partition_tier(p) && start <= partition_tier(p)->end)
        return start;
    return min(p->deleted_below, start);
}

int64_t partition_confirmed_start(const struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);
    const int64_t start = explained_start(p);
    const bool may_be_offloaded = log_past_state(p->log) != PAST_NONE || !log_is_verified(p->log);

    return tier && may_be_offloaded ? min(tier->start, start) : start;
}

bool partition_start_is_unconfirmed(const struct partition *p)
{
    return p->rep.n > 0 && explained_start(p) < log_start(p->log);
}

/* Tells log/follow.h which offsets only the bucket has, and the leader epoch at which the local log
 * begins. */
static void describe_offloaded(const struct partition *p, struct follow_source *source)
{
    const struct image_tier *tier = partition_tier(p);
    const int64_t start = log_start(p->log);

    if (!tier)
        return;
    source->offloaded = (struct offset_range){tier->start, start};
    if (start < tier->end)
        source->epoch_at_start = epochs_at(log_epochs(p->log), start);
    else
        source->epoch_at_start = start == tier->end ? tier->last_epoch : -1;
}

struct follow_answer partition_answer_follower(const struct partition *p, int32_t replica, int64_t offset,
                                               int32_t last_epoch)
{
    struct follow_source source = {.log = log_claim(p->log),
                                   .leader_epoch = p->rep.leader_epoch,
                                   .confirmed_start = explained_start(p),
                                   .unverified_end = -1};

    /* No follower may truncate because of a log that is still in doubt. But a member of the ISR is never kept
     * waiting, because its log differs from the leader's only in records that weren't committed. */
    if (partition_holds_back_followers(p)) {
        const struct replica *f = replication_follower(&p->rep, replica);

        if (!f || !f->in_isr)
            source.unverified_end = p->from_disk.end;
    }
    describe_offloaded(p, &source);
    return follow_answer(&source, offset, last_epoch);
}

/* ---- the report to the controller ---- */

bool partition_has_pending_report(const struct partition *p)
{
    return p->repair && p->repair->reported != REPLICA_WHOLE && p->repair->delivery != REPORT_DELIVERED;
}

void partition_await_report(struct partitions *ps, struct partition *p, enum err *result, struct msg *call)
{
    if (p->repair)
        p->repair->delivery = REPORT_AWAITED;
    report_await_health(ps->owner->node, result, call);
}

void partition_on_report_delivered(struct partition *p)
{
    if (p->repair && p->repair->delivery == REPORT_AWAITED)
        p->repair->delivery = REPORT_DELIVERED;
}
