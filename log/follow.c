#include "log/follow.h"
#include "base/check.h"
#include "base/cover.h"
#include "log/past.h"

/* ---- at the source ---- */

struct epoch_end follow_epoch_end(struct log_claim log, int32_t leader_epoch, int32_t epoch)
{
    const int32_t written = epochs_latest(log.epochs);

    if (epoch == leader_epoch)
        return (struct epoch_end){.epoch = epoch, .end = log.end};
    if (epoch > written && epoch < leader_epoch)
        return (struct epoch_end){.epoch = written >= 0 ? written : epoch, .end = log.end};
    return epochs_end_of(log.epochs, epoch, log.end);
}

/* Kafka only asks where the replica's last epoch ends. But no checksum covers that epoch, so it must also
 * have begun before `offset`. */
static enum follow_verdict compare(const struct follow_source *s, int64_t offset, int32_t last_epoch,
                                   struct epoch_end *common)
{
    if (last_epoch >= 0) {
        const int32_t own = offset > s->log.start ? epochs_at(s->log.epochs, offset - 1) : -1;

        *common = follow_epoch_end(s->log, s->leader_epoch, last_epoch);
        if (common->epoch < 0)
            return FOLLOW_OUT_OF_RANGE;
        if (own >= 0 && own < common->epoch)
            *common = follow_epoch_end(s->log, s->leader_epoch, own);
        if (common->epoch < last_epoch || common->end < offset)
            return FOLLOW_DIVERGES;
    }
    return offset < s->log.start || offset > s->log.end ? FOLLOW_OUT_OF_RANGE : FOLLOW_MATCHES;
}

/* Invariant 5. */
static bool rests_on_the_disk(const struct follow_source *s, const struct follow_answer *a, int64_t offset)
{
    if (a->verdict == FOLLOW_OUT_OF_RANGE)
        return offset < s->log.start ? s->confirmed_start < s->log.start : s->unverified_end >= 0;
    return a->verdict == FOLLOW_DIVERGES && a->diverging.end <= s->unverified_end;
}

/* Without the earlier epochs, the source would take any log that ends at its start for a part of its own. */
static bool needs_offloaded(const struct follow_source *s, const struct follow_answer *a, int64_t offset,
                            int32_t last_epoch)
{
    if (a->verdict == FOLLOW_OUT_OF_RANGE)
        return s->offloaded.first <= offset && offset < s->log.start;
    return a->verdict == FOLLOW_MATCHES && offset == s->log.start &&
           epochs_at(s->log.epochs, offset - 1) < 0 && last_epoch >= 0 && s->epoch_at_start >= 0 &&
           last_epoch != s->epoch_at_start;
}

struct follow_answer follow_answer(const struct follow_source *source, int64_t offset, int32_t last_epoch)
{
    struct follow_answer a = {.leader_epoch = source->leader_epoch, .start = source->confirmed_start};

    ASSERT(source->confirmed_start <= source->log.start && source->log.start <= source->log.end);
    a.verdict = compare(source, offset, last_epoch, &a.diverging);
    if (rests_on_the_disk(source, &a, offset)) {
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

/* A replica's high watermark lags. After a clean election, what the leader lacks wasn't committed. After an
 * unclean one it may have been. */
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

/* The replica's records from `offset` on aren't the source's. If none stays, nothing shows that its start is
 * right, unless it is in the ISR, or has a past. */
static struct follow_step remove_from(const struct follow_replica *r, const struct follow_answer *a,
                                      int64_t offset)
{
    const bool is_start_right = r->in_isr || epochs_at(r->log.epochs, r->log.start - 1) >= 0;
    const bool restarts = is_empty(r) || offset < r->log.start || (offset == r->log.start && !is_start_right);

    if (offset < 0 || (!restarts && offset >= r->log.end))
        return (struct follow_step){.action = FOLLOW_WAIT};
    if (restarts && a->start < 0)
        return (struct follow_step){.action = FOLLOW_ASK_START};
    return (struct follow_step){.action = restarts ? FOLLOW_RESTART : FOLLOW_TRUNCATE,
                                .offset = restarts ? a->start : offset,
                                .sets_aside = !is_empty(r) && (!r->in_isr || offset < r->hw),
                                .committed_end = committed_end(r, a, offset)};
}

static struct follow_step decide_for_divergence(const struct follow_replica *r, const struct follow_answer *a)
{
    const int64_t own_end = epochs_end_of(r->log.epochs, a->diverging.epoch, r->log.end).end;

    return remove_from(r, a, min(own_end, a->diverging.end));
}

static struct follow_step decide_out_of_range(const struct follow_replica *r, const struct follow_answer *a)
{
    const int32_t last_epoch = epochs_latest(r->log.epochs);

    if (a->start < 0)
        return (struct follow_step){.action = FOLLOW_ASK_START};
    if (a->start > r->log.end) {
        COVER(replica_ends_before_the_start_of_its_source);
        return (struct follow_step){.action = FOLLOW_RESTART, .offset = a->start};
    }
    /* The source couldn't compare the logs. What stays has an epoch that the source can look up. */
    return remove_from(
        r, a, last_epoch < 0 ? r->log.start : epochs_end_of(r->log.epochs, a->leader_epoch, r->log.end).end);
}

/* A log can't end within a batch. An empty one seems to after DeleteRecords, and begins anew with that batch.
 * A member of the ISR has the right end, so the batch's offset is wrong: no checksum covers it. */
static struct follow_step decide_for_batch(const struct follow_replica *r, const struct follow_answer *a)
{
    if (a->batch.first >= r->log.end)
        return (struct follow_step){.action = FOLLOW_APPEND};
    if (a->batch.first < 0 || a->batch.end <= r->log.end)
        return (struct follow_step){.action = FOLLOW_WAIT};
    if (is_empty(r))
        return (struct follow_step){.action = FOLLOW_RESTART, .offset = a->batch.first};
    return r->in_isr ? (struct follow_step){.action = FOLLOW_WAIT} : remove_from(r, a, a->batch.first);
}

/* The replica hasn't seen that the bucket has its records. */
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
    case FOLLOW_RESTART:
        ASSERT(s->offset >= 0 && (s->offset == a->start || s->offset < r->log.start));
        ASSERT(s->sets_aside || is_empty(r) || a->start > r->log.end || (r->in_isr && r->log.start >= r->hw));
        break;
    default:
        ASSERT(!s->sets_aside);
    }
}

struct follow_step follow_decide(const struct follow_replica *replica, const struct follow_answer *answer)
{
    struct follow_step step;

    ASSERT(replica->log.start <= replica->log.end);
    step = decide(replica, answer);
    assert_invariants(replica, answer, &step);
    return step;
}

struct follow_step follow_decide_for_past(const struct follow_replica *r, const struct log_past *past)
{
    const bool was_deleted = r->log.end <= (past->epochs.n > 0 ? past->epochs.v[0].start : past->end);
    const int64_t fork = was_deleted          ? r->log.end
                         : past->epochs.n > 0 ? follow_confirmed_end(r->log, &past->epochs)
                                              : r->log.start;
    const int64_t saved_end = min(fork, past->end);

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
    const int32_t first = epochs_at(log.epochs, kept_end - 1);

    each_value (row, *log.epochs)
        if (row.epoch >= first && row.epoch <= leader_epoch)
            (void)epochs_assign(out, row.epoch, row.start);
    (void)epochs_assign(out, leader_epoch, log.end);
    ASSERT(!follow_entry_is_outdated(log, out));
}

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

    return at < log.end && epochs_at(log.epochs, at) <= epochs_latest(entry);
}

int64_t follow_probe_end(struct log_claim log, const struct epochs *entry, struct offset_range tail)
{
    int64_t end = follow_confirmed_end(log, entry);

    /* The entry doesn't lead into the tail. The manifest still confirms the epoch before the tail. */
    if (end < tail.first || (tail.first > log.start && first_described(log, entry) >= tail.first))
        end = epochs_end_of(log.epochs, epochs_at(log.epochs, tail.first - 1), log.end).end;
    end = max(end, tail.first);
    return end < tail.end ? end : -1;
}

struct follow_step follow_decide_after_probe(const struct follow_replica *replica,
                                             const struct follow_answer *answer, struct slice batches,
                                             uint32_t last_crc)
{
    const struct log_claim log = replica->log;
    struct follow_step step = {.action = FOLLOW_NOTHING};
    struct batch_view v;

    while (step.action == FOLLOW_NOTHING && !batch_next(&batches, &v) && v.base_offset < log.end) {
        const bool is_rewritten = v.count <= v.last_offset_delta || v.attributes & BATCH_DELETE_HORIZON;
        const bool has_other_records = v.last_offset + 1 >= log.end && last_crc && v.crc != last_crc;

        if (v.base_offset >= log.start && !is_rewritten &&
            (has_other_records || v.leader_epoch != epochs_at(log.epochs, v.base_offset)) && batch_crc_ok(&v))
            step = remove_from(replica, answer, v.base_offset);
    }
    assert_invariants(replica, answer, &step);
    return step;
}
