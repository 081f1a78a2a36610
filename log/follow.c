#include "log/follow.h"
#include "base/check.h"
#include "base/cover.h"
#include "log/past.h"

/* ---- at the source ---- */

struct epoch_end follow_epoch_end(struct log_claim log, int32_t leader_epoch, int32_t epoch)
{
    const int32_t last_written = epochs_latest(log.epochs);

    if (epoch == leader_epoch)
        return (struct epoch_end){.epoch = epoch, .end = log.end};
    if (epoch > last_written && epoch < leader_epoch)
        return (struct epoch_end){.epoch = last_written >= 0 ? last_written : epoch, .end = log.end};
    return epochs_end_of(log.epochs, epoch, log.end);
}

/* Compares the source's log with a replica's log that ends at `offset`, in the epoch `last_epoch`. If the
 * logs diverge, *common is the last epoch that they may share, and its end in the source's log. */
static enum follow_verdict compare_logs(const struct follow_source *s, int64_t offset, int32_t last_epoch,
                                        struct epoch_end *common)
{
    if (last_epoch >= 0) {
        const int32_t source_epoch = offset > s->log.start ? epochs_at(s->log.epochs, offset - 1) : -1;

        *common = follow_epoch_end(s->log, s->leader_epoch, last_epoch);
        if (common->epoch < 0)
            return FOLLOW_OUT_OF_RANGE;
        /* Kafka only asks where the replica's last epoch ends. But no checksum covers that epoch, so weir
         * also demands that the epoch has begun before `offset` in the source's log. */
        if (source_epoch >= 0 && source_epoch < common->epoch)
            *common = follow_epoch_end(s->log, s->leader_epoch, source_epoch);
        if (common->epoch < last_epoch || common->end < offset)
            return FOLLOW_DIVERGES;
    }
    return offset < s->log.start || offset > s->log.end ? FOLLOW_OUT_OF_RANGE : FOLLOW_MATCHES;
}

/* True if the answer `a` would make the replica remove records because of offsets that an unverified source
 * has read from its disk. The source withholds such an answer (follow.h, invariant 5). */
static bool relies_on_unverified_log(const struct follow_source *s, const struct follow_answer *a,
                                     int64_t offset)
{
    if (a->verdict == FOLLOW_DIVERGES)
        return a->diverging.end <= s->unverified_end;
    if (a->verdict != FOLLOW_OUT_OF_RANGE)
        return false;
    if (offset < s->log.start) /* the source may have lost its first files */
        return s->confirmed_start < s->log.start;
    return s->unverified_end >= 0;
}

/* True if the replica, whose log ends at `offset`, can't continue with the local log of a tiered source, and
 * has to start anew after the records that only the bucket has. */
static bool needs_offloaded(const struct follow_source *s, const struct follow_answer *a, int64_t offset,
                            int32_t last_epoch)
{
    if (a->verdict == FOLLOW_OUT_OF_RANGE)
        return s->offloaded.first <= offset && offset < s->log.start;
    if (a->verdict != FOLLOW_MATCHES || offset != s->log.start)
        return false;

    /* A source that doesn't know the epochs before its start would take any log that ends there for a part of
     * its own. So `epoch_at_start` decides instead. */
    const bool lacks_earlier_epochs = epochs_at(s->log.epochs, offset - 1) < 0;
    const bool can_compare = last_epoch >= 0 && s->epoch_at_start >= 0;
    return lacks_earlier_epochs && can_compare && last_epoch != s->epoch_at_start;
}

struct follow_answer follow_answer(const struct follow_source *source, int64_t offset, int32_t last_epoch)
{
    struct follow_answer a = {.leader_epoch = source->leader_epoch, .start = source->confirmed_start};

    ASSERT(source->confirmed_start <= source->log.start && source->log.start <= source->log.end);
    a.verdict = compare_logs(source, offset, last_epoch, &a.diverging);
    if (relies_on_unverified_log(source, &a, offset)) {
        COVER(follower_waits_for_an_unverified_leader);
        a.verdict = FOLLOW_WITHHELD;
    }
    if (range_is_empty(source->offloaded))
        return a;
    if (needs_offloaded(source, &a, offset, last_epoch))
        a.verdict = FOLLOW_OFFLOADED;
    a.start = a.verdict == FOLLOW_OFFLOADED ? source->log.start : source->offloaded.first;
    return a;
}

/* ---- at the replica ---- */

static bool is_empty(const struct follow_replica *r)
{
    return r->log.start == r->log.end;
}

/* For a replica that removes its records from `offset` on: returns the offset before which those records
 * count as committed.
 *
 * Normally that is the high watermark. The replica's high watermark lags, but after a clean election, what
 * the leader lacks wasn't committed. After an unclean election, any record of an earlier epoch may have been
 * committed. */
static int64_t committed_end(const struct follow_replica *r, const struct follow_answer *a, int64_t offset)
{
    if (r->unclean_epoch > 0 && epochs_at(r->log.epochs, max(offset, r->log.start)) < r->unclean_epoch)
        return r->log.end;
    /* A source that was copied from a compacted log lacks the epochs of the removed batches. That is no
     * loss. */
    if (a->verdict == FOLLOW_DIVERGES && r->is_compacted && a->diverging.end >= r->log.end)
        return 0;
    return min(r->hw, r->vouched_end);
}

/* Returns the step that removes the replica's records from `offset` on, because they aren't the source's.
 * That is a truncation, or a restart at the source's start offset. */
static struct follow_step remove_from(const struct follow_replica *r, const struct follow_answer *a,
                                      int64_t offset)
{
    /* If no record stays, nothing shows that the replica's start offset is right, unless the replica is in
     * the ISR, or knows the epochs of earlier records in the bucket. */
    const bool is_start_right = r->in_isr || epochs_at(r->log.epochs, r->log.start - 1) >= 0;
    const bool leaves_doubtful_start = offset == r->log.start && !is_start_right;
    const bool restarts = is_empty(r) || offset < r->log.start || leaves_doubtful_start;
    const bool removes_nothing = !restarts && offset >= r->log.end;
    const bool may_be_missed = !r->in_isr || offset < r->hw; /* follow.h, invariant 3 */

    if (offset < 0 || removes_nothing)
        return (struct follow_step){.action = FOLLOW_WAIT};
    if (restarts && a->start < 0)
        return (struct follow_step){.action = FOLLOW_ASK_START};
    return (struct follow_step){.action = restarts ? FOLLOW_RESTART : FOLLOW_TRUNCATE,
                                .offset = restarts ? a->start : offset,
                                .sets_aside = !is_empty(r) && may_be_missed,
                                .committed_end = committed_end(r, a, offset)};
}

/* The logs are equal up to where their last common epoch ends in either of them (KIP-101). */
static struct follow_step decide_for_divergence(const struct follow_replica *r, const struct follow_answer *a)
{
    const int64_t own_end = epochs_end_of(r->log.epochs, a->diverging.epoch, r->log.end).end;

    return remove_from(r, a, min(own_end, a->diverging.end));
}

/* The source has found the replica's end offset outside its log, or doesn't know the replica's last epoch. */
static struct follow_step decide_out_of_range(const struct follow_replica *r, const struct follow_answer *a)
{
    const int32_t last_epoch = epochs_latest(r->log.epochs);

    if (a->start < 0)
        return (struct follow_step){.action = FOLLOW_ASK_START};
    if (a->start > r->log.end) {
        COVER(replica_ends_before_the_start_of_its_source);
        return (struct follow_step){.action = FOLLOW_RESTART, .offset = a->start};
    }
    /* The source couldn't compare the logs. So keep only records whose epochs the source can look up: those
     * up to its own leader epoch. */
    if (last_epoch < 0)
        return remove_from(r, a, r->log.start);
    return remove_from(r, a, epochs_end_of(r->log.epochs, a->leader_epoch, r->log.end).end);
}

/* The logs match, and the source has sent a batch. The replica appends that batch, unless the batch begins
 * before the replica's end. */
static struct follow_step decide_for_batch(const struct follow_replica *r, const struct follow_answer *a)
{
    if (a->batch.first >= r->log.end)
        return (struct follow_step){.action = FOLLOW_APPEND};
    if (a->batch.first < 0 || a->batch.end <= r->log.end) /* a correct source sends no such batch */
        return (struct follow_step){.action = FOLLOW_WAIT};
    /* The replica's end lies within the batch, but a log can't end there. An empty log seems to do so after
     * DeleteRecords, and begins anew with that batch. */
    if (is_empty(r))
        return (struct follow_step){.action = FOLLOW_RESTART, .offset = a->batch.first};
    /* A member of the ISR has the right end. So the batch's offset is wrong, which no checksum covers. */
    if (r->in_isr)
        return (struct follow_step){.action = FOLLOW_WAIT};
    return remove_from(r, a, a->batch.first);
}

/* The replica needs records that only the bucket has, so it restarts where the source's local log begins. The
 * replica hasn't seen that the bucket has its own records, so it sets them aside. */
static struct follow_step decide_for_offloaded(const struct follow_replica *r, const struct follow_answer *a)
{
    if (a->start < r->log.end)
        return (struct follow_step){.action = FOLLOW_WAIT};
    return (struct follow_step){
        .action = FOLLOW_RESTART, .offset = a->start, .sets_aside = !is_empty(r), .offloads = true};
}

static struct follow_step decide(const struct follow_replica *r, const struct follow_answer *a)
{
    if (a->verdict == FOLLOW_WITHHELD)
        return (struct follow_step){.action = FOLLOW_WAIT};
    if (a->verdict == FOLLOW_OFFLOADED)
        return decide_for_offloaded(r, a);
    if (a->verdict == FOLLOW_DIVERGES)
        return decide_for_divergence(r, a);
    if (a->verdict == FOLLOW_OUT_OF_RANGE)
        return decide_out_of_range(r, a);
    if (a->batch.first < a->batch.end)
        return decide_for_batch(r, a);
    if (a->start > r->log.start && a->start <= r->hw)
        return (struct follow_step){.action = FOLLOW_RAISE_START, .offset = a->start};
    return (struct follow_step){.action = FOLLOW_NOTHING};
}

/* Asserts invariants 1 to 4 of follow.h for the step `s`. */
static void assert_invariants(const struct follow_replica *r, const struct follow_answer *a,
                              const struct follow_step *s)
{
    switch (s->action) {
    case FOLLOW_APPEND:
        ASSERT(a->verdict == FOLLOW_MATCHES && a->batch.first >= r->log.end);
        break;
    case FOLLOW_RAISE_START:
        ASSERT(a->verdict == FOLLOW_MATCHES && s->offset == a->start && s->offset <= r->hw);
        break;
    case FOLLOW_TRUNCATE:
        ASSERT(r->log.start <= s->offset && s->offset < r->log.end);
        ASSERT(s->sets_aside || (r->in_isr && s->offset >= r->hw));
        break;
    case FOLLOW_RESTART: {
        const bool is_before_source = a->start > r->log.end;
        const bool is_uncommitted = r->in_isr && r->log.start >= r->hw;

        ASSERT(s->offset >= 0);
        ASSERT(s->offset == a->start || s->offset < r->log.start);
        ASSERT(s->sets_aside || is_empty(r) || is_before_source || is_uncommitted);
        break;
    }
    default:
        ASSERT(!s->sets_aside);
    }
}

struct follow_step follow_decide(const struct follow_replica *replica, const struct follow_answer *answer)
{
    ASSERT(replica->log.start <= replica->log.end);

    const struct follow_step step = decide(replica, answer);
    assert_invariants(replica, answer, &step);
    return step;
}

/* Returns the offset up to which the replica's records are no loss: the partition has deleted them, or their
 * leader epochs show that the bucket has the same records. */
static int64_t find_end_of_agreement(const struct follow_replica *r, const struct log_past *past)
{
    const int64_t partition_start = past->epochs.n > 0 ? past->epochs.v[0].start : past->end;

    if (r->log.end <= partition_start)
        return r->log.end;
    if (past->epochs.n == 0)
        return r->log.start;
    return follow_confirmed_end(r->log, &past->epochs);
}

struct follow_step follow_decide_for_past(const struct follow_replica *r, const struct log_past *past)
{
    const int64_t saved_end = min(find_end_of_agreement(r, past), past->end);

    return (struct follow_step){.action = FOLLOW_RESTART,
                                .offset = past->end,
                                .sets_aside = saved_end < r->log.end && !is_empty(r),
                                .committed_end = committed_end(r, &(struct follow_answer){0}, saved_end),
                                .saved_end = saved_end,
                                .offloads = true,
                                .past = past};
}

/* ---- the entry ---- */

void follow_make_entry(struct log_claim log, int32_t leader_epoch, int64_t kept_end, struct epochs *out)
{
    const int32_t first_epoch = epochs_at(log.epochs, kept_end - 1);

    each_value (row, *log.epochs)
        if (row.epoch >= first_epoch && row.epoch <= leader_epoch)
            (void)epochs_assign(out, row.epoch, row.start);
    (void)epochs_assign(out, leader_epoch, log.end);
    ASSERT(!follow_entry_is_outdated(log, out));
}

/* Returns the first offset of the log for which the entry has an epoch. The entry must not be empty. */
static int64_t first_described(struct log_claim log, const struct epochs *entry)
{
    return max(entry->v[0].start, log.start);
}

/* Returns the first offset to which the entry gives another epoch than the log, or log.end. */
static int64_t first_difference(struct log_claim log, const struct epochs *entry)
{
    int64_t at = first_described(log, entry);

    while (at < log.end && epochs_at(log.epochs, at) == epochs_at(entry, at)) {
        const int32_t epoch = epochs_at(entry, at);
        const int64_t in_log = epochs_end_of(log.epochs, epoch, log.end).end;
        const int64_t in_entry = epochs_end_of(entry, epoch, log.end).end;

        at = min(in_log, in_entry);
    }
    return min(at, log.end);
}

int64_t follow_confirmed_end(struct log_claim log, const struct epochs *entry)
{
    const int64_t end = first_difference(log, entry);

    return end > first_described(log, entry) ? end : log.start;
}

bool follow_entry_is_outdated(struct log_claim log, const struct epochs *entry)
{
    const int64_t at = first_difference(log, entry);

    /* A new entry confirms only the epochs up to the leader's, which is the entry's latest. */
    return at < log.end && epochs_at(log.epochs, at) <= epochs_latest(entry);
}

int64_t follow_probe_end(struct log_claim log, const struct epochs *entry, struct offset_range tail)
{
    int64_t end = follow_confirmed_end(log, entry);

    /* If the entry doesn't lead from the earlier records into the tail, the manifest still confirms the epoch
     * of the record before the tail. */
    const bool stops_before_tail = end < tail.first;
    if (stops_before_tail || (tail.first > log.start && first_described(log, entry) >= tail.first))
        end = epochs_end_of(log.epochs, epochs_at(log.epochs, tail.first - 1), log.end).end;
    end = max(end, tail.first);
    return end < tail.end ? end : -1;
}

/* True if `v`, a batch that the leader has sent for a probe, shows that the replica has another batch at that
 * offset. */
static bool contradicts_log(struct log_claim log, const struct batch_view *v, uint32_t last_crc)
{
    /* A batch that compaction has rewritten has a new CRC, and is no evidence. */
    const bool is_rewritten = v->count <= v->last_offset_delta || v->attributes & BATCH_DELETE_HORIZON;

    if (v->base_offset < log.start || is_rewritten)
        return false;

    const bool has_other_records = v->last_offset + 1 >= log.end && last_crc && v->crc != last_crc;
    const bool differs = has_other_records || v->leader_epoch != epochs_at(log.epochs, v->base_offset);
    return differs && batch_crc_ok(v);
}

struct follow_step follow_decide_after_probe(const struct follow_replica *replica,
                                             const struct follow_answer *answer, struct slice batches,
                                             uint32_t last_crc)
{
    const struct log_claim log = replica->log;
    struct follow_step step = {.action = FOLLOW_NOTHING};
    struct batch_view v;

    while (step.action == FOLLOW_NOTHING && !batch_next(&batches, &v) && v.base_offset < log.end)
        if (contradicts_log(log, &v, last_crc))
            step = remove_from(replica, answer, v.base_offset);
    assert_invariants(replica, answer, &step);
    return step;
}
