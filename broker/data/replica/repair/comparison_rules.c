#include "broker/data/replica/repair/comparison_rules.h"
#include "base/check.h"
#include "base/cover.h"

static int64_t lower(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t higher(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static bool cast_vote(struct opinion *o, enum vote vote)
{
    o->vote = vote;
    return true;
}

static bool is_awaited(const struct comparison_case *c, const struct opinion *o)
{
    return o->vote == VOTE_SILENT || (o->vote != VOTE_AGAINST && !o->facts.agrees && c->awaits_agreement);
}

/* ---- the start ---- */

static bool have_all_expired(const struct comparison_case *c, struct slice batches)
{
    struct batch_view b;

    while (!batch_next(&batches, &b) && b.base_offset < c->own.start)
        if (b.count > 0 && (b.max_timestamp < 0 || b.max_timestamp >= c->expired_ms))
            return false;
    return c->expired_ms >= 0;
}

/* Each replica applies retention by itself, so their starts differ. That is the reason only if all that the other has before our start has
 * expired. Kafka shows its start only at an offset that it has. */
bool comparison_vote_on_start(const struct comparison_case *c, struct opinion *o,
                              const struct repair_piece *piece, int64_t *offset)
{
    const struct replica_facts *other = &o->facts;
    const int64_t start = c->own.start;

    if (other->start < 0 && *offset < start - 1) {
        *offset = start - 1;
        return false;
    }
    if (other->start < 0) /* it has deleted the offset, or it is far behind */
        return cast_vote(o, other->agrees && piece->is_lacking ? VOTE_FOR : VOTE_ABSTAIN);
    if (other->start >= start || c->expired_ms == INT64_MAX)
        return cast_vote(o, VOTE_FOR);
    if (other->end <= other->start || (other->end < start && c->starts_within_segment))
        return cast_vote(o, VOTE_ABSTAIN);
    if (!have_all_expired(c, piece->batches))
        return cast_vote(o, VOTE_AGAINST);
    o->expired_below =
        higher(other->start, *offset <= higher(other->start, o->expired_below) ? piece->end : 0);
    *offset = o->expired_below;
    if (*offset < lower(start, other->end))
        return false;
    return cast_vote(o, other->end < start || piece->is_lacking ? VOTE_ABSTAIN : VOTE_FOR);
}

struct verdict comparison_judge_start(const struct comparison_case *c)
{
    struct offset_range missing = {-1, c->own.start};
    bool awaits_replica = false, has_source = false;

    for (const struct opinion *o = c->others; o < c->others + c->n_others; o++) {
        if (o->vote == VOTE_FOR)
            return (struct verdict){.kind = VERDICT_RIGHT};
        awaits_replica |= is_awaited(c, o);
        if (o->vote == VOTE_AGAINST) {
            missing.first = higher(missing.first, o->facts.start);
            has_source |= o->facts.agrees && o->facts.end >= missing.end;
        }
    }
    ASSERT(missing.first < missing.end);
    if (awaits_replica && (!has_source || c->awaits_agreement))
        return (struct verdict){.kind = VERDICT_OPEN};
    return (struct verdict){.kind = missing.first < 0 ? VERDICT_RIGHT : VERDICT_WRONG, .wrong = missing};
}

/* ---- the records ---- */

/* If such a log has lost its end, the leader may no longer have the tombstones that were there. So it is compared when it has caught up. */
static bool may_lack_tombstones(const struct comparison_case *c)
{
    return c->own.may_be_compacted && !c->own.is_verified;
}

static int64_t needed_end(const struct comparison_case *c)
{
    return may_lack_tombstones(c) ? higher(c->offsets.end, c->hw) : c->offsets.end;
}

struct compare_order comparison_first_order(const struct comparison_case *c,
                                            const struct replica_facts *other)
{
    return (struct compare_order){
        .depth = COMPARE_HEADERS,
        .offsets = {higher(c->offsets.first, other->start), lower(needed_end(c), other->end)},
        .compacted_below = c->own.is_verified ? INT64_MAX : c->own.compacted_below};
}

/* A log that waits for its comparison compacts in the end, also where it has missed a marker. */
static struct offset_range find_unexplained(const struct comparison_case *c)
{
    const int64_t first =
        higher(c->copied_below, c->own.missed_purges_below > 0 ? 0 : c->own.compacted_below);

    return (struct offset_range){first, c->own.is_verified ? first : c->own.end};
}

/* Keys are compared up to an offset that no compaction has passed. Otherwise a later record may be why one of them lacks an earlier one.
 * But a replica that ends within a suspect batch never gets that far. So a verified log and a leader's log finally accept a
 * comparison that ends early. */
static bool choose_keys(const struct comparison_case *c, const struct replica_facts *other,
                        struct compare_order *order)
{
    const int64_t end =
        higher(c->own.is_verified && !replica_runs_kafka(other) ? c->hw : higher(c->offsets.end, c->hw),
               other->compacted_below);

    *order = comparison_first_order(c, other);
    order->depth = COMPARE_KEYS;
    order->unexplained = find_unexplained(c);
    order->offsets.end = replica_runs_kafka(other) ? end : lower(c->own.end, other->end);
    order->ends_early = c->lags || order->offsets.end < end;
    return order->offsets.end <= c->own.end &&
           (!order->ends_early ||
            ((c->own.is_verified || (c->own.id == c->leader && !c->lags)) && !c->awaits_agreement));
}

bool comparison_vote_on_records(const struct comparison_case *c, struct opinion *o,
                                const struct log_compare *done, struct compare_order *next)
{
    const struct replica_facts *other = &o->facts;

    ASSERT(done->result != COMPARE_RUNNING);
    if (done->order.ends_early && (done->result == COMPARE_EQUAL || done->differs_in_keys))
        return cast_vote(o, VOTE_UNSURE);
    o->suspects = done->is_only_suspected && !other->is_damaged; /* its repair may need this log */
    if (done->result == COMPARE_EQUAL || (done->is_only_suspected && !other->is_verified)) {
        if (done->order.offsets.end >= needed_end(c))
            return cast_vote(o, c->lags && may_lack_tombstones(c) ? VOTE_ABSTAIN : VOTE_FOR);
        if (!replica_runs_kafka(other)) /* what it has appended meanwhile wasn't compared */
            o->facts.end = lower(other->end, done->order.offsets.end);
        return cast_vote(o, VOTE_ABSTAIN);
    }
    if (!other->agrees || other->is_damaged ||
        (done->differs_in_keys && done->order.offsets.end < c->compaction_bound))
        return cast_vote(o, VOTE_UNSURE);
    if (done->order.depth < COMPARE_KEYS && (c->own.may_be_compacted || other->may_be_compacted)) {
        COVER(verification_compares_keys);
        return !choose_keys(c, other, next) && cast_vote(o, VOTE_UNSURE);
    }
    if (done->order.depth == COMPARE_HEADERS) {
        *next = (struct compare_order){.depth = COMPARE_BATCHES,
                                       .offsets = {done->offset, done->order.offsets.end}};
        return false;
    }
    o->difference = done->difference;
    if (done->order.ends_early && !c->own.is_verified && c->offsets.end > o->difference.end)
        o->difference.end = c->offsets.end; /* no copy of that replica could replace the rest */
    o->cause = done->cause;
    o->differs_by_gap = done->lacks_batch || done->differs_in_keys;
    o->has_recent_batch = done->lacks_recent_batch;
    return cast_vote(o, VOTE_AGAINST);
}

int64_t comparison_skip_equal(const struct comparison_case *c, int64_t offset)
{
    for (const struct opinion *o = c->others; o < c->others + c->n_others; o++)
        if (o->equal.first <= offset && offset < o->equal.end)
            return comparison_skip_equal(c, o->equal.end);
    return offset;
}

static bool starts_later(const struct comparison_case *c, const struct opinion *o)
{
    return c->offsets.first < lower(o->facts.start, c->offsets.end);
}

static bool is_questioned_before(const struct comparison_case *c, int64_t offset)
{
    for (const struct opinion *o = c->others; o < c->others + c->n_others; o++)
        if ((o->vote == VOTE_AGAINST && o->cause.first < offset) ||
            (o->vote == VOTE_UNSURE && o->facts.start < offset && c->awaits_agreement))
            return true;
    return !range_is_empty(c->gap) && c->gap.first < offset;
}

/* Rule 1. */
static bool is_equal(const struct comparison_case *c, const struct opinion *o)
{
    return o->vote == VOTE_FOR && !(starts_later(c, o) && is_questioned_before(c, o->facts.start));
}

/* Rules 7 and 8. */
static bool may_hide_purge(const struct comparison_case *c, const struct opinion *o)
{
    return !c->own.is_verified && !o->facts.is_verified &&
           (c->own.missed_purges_below > 0 || o->facts.missed_purges_below > 0 || o->suspects);
}

bool comparison_is_confirmed_by(const struct comparison_case *c, const struct opinion *o)
{
    return is_equal(c, o) && !starts_later(c, o) && !may_hide_purge(c, o);
}

static bool awaits_verified_replica(const struct comparison_case *c)
{
    int64_t missed_below = c->own.missed_purges_below;
    bool may_come = false, is_suspected = false;

    for (const struct opinion *o = c->others; o < c->others + c->n_others; o++) {
        if (o->vote != VOTE_FOR)
            continue;
        if (!may_hide_purge(c, o))
            return false;
        missed_below = higher(missed_below, o->facts.missed_purges_below);
        is_suspected |= o->suspects;
    }
    for (const struct opinion *o = c->others; o < c->others + c->n_others; o++)
        may_come |= o->facts.has_answered
                        ? o->facts.is_verified && !o->facts.is_damaged && o->facts.end >= missed_below
                        : !c->has_timed_out;
    return is_suspected || (may_come && missed_below > 0);
}

/* Rule 2. */
static bool is_refuted_by(const struct opinion *o)
{
    return o->vote == VOTE_AGAINST && replica_vouches_for(&o->facts, o->cause);
}

/* Compacted replicas that have missed tombstones can all differ, and must not all become damaged. A follower can wait until the other two
 * have confirmed each other. The leader's clients can't. */
static bool may_be_outvoted(const struct comparison_case *c)
{
    return !c->own.may_be_compacted || c->own.id == c->leader;
}

static int64_t known_end(const struct opinion *o)
{
    return replica_runs_kafka(&o->facts) && o->fetched_end >= 0 ? o->fetched_end : o->facts.end;
}

/* Rule 3. Followers advance only by batches, and nothing may be appended until one has caught up. */
static bool is_end_out_of_reach(const struct comparison_case *c)
{
    for (const struct opinion *o = c->others; o < c->others + c->n_others; o++)
        if (o->vote == VOTE_SILENT || known_end(o) >= c->final_gap.end)
            return false;
    return c->own.id == c->leader && !range_is_empty(c->final_gap) && !c->awaits_agreement;
}

static struct verdict judge_unverified(const struct comparison_case *c)
{
    struct verdict v = {.kind = VERDICT_OPEN};
    bool awaits_replica = false, has_damaged = false, can_fill_gap = false;
    bool is_refuted = false;
    int n_firm_objections = 0;

    for (const struct opinion *o = c->others; o < c->others + c->n_others; o++) {
        awaits_replica |= is_awaited(c, o);
        v.has_silent |= o->vote == VOTE_SILENT;
        has_damaged |= o->facts.is_damaged;
        if (o->vote == VOTE_AGAINST || o->vote == VOTE_UNSURE)
            v.contested_end = higher(v.contested_end, known_end(o));
        if (o->vote != VOTE_AGAINST || comparison_skip_equal(c, o->difference.first) > o->difference.first)
            continue;
        can_fill_gap |= o->difference.first >= c->gap.first && o->difference.first < c->gap.end;
        if (!is_refuted)
            v.wrong = o->difference;
        is_refuted |= is_refuted_by(o);
        n_firm_objections++;
        v.has_objection = true;
    }
    if (c->gap.first < c->gap.end && (can_fill_gap || (!awaits_replica && !v.has_objection)))
        return (struct verdict){.kind = VERDICT_WRONG, .wrong = c->gap};
    if (is_end_out_of_reach(c))
        return (struct verdict){.kind = VERDICT_WRONG, .wrong = c->final_gap};
    if (is_refuted || (n_firm_objections >= 2 && may_be_outvoted(c)))
        v.kind = VERDICT_WRONG;
    else if (!v.has_objection && has_damaged && !c->awaits_agreement && (!awaits_replica || c->has_timed_out))
        v.kind = VERDICT_RIGHT;
    else if (v.has_objection && !v.has_silent && !c->awaits_agreement)
        v.kind = VERDICT_DISPUTED;
    return v;
}

struct verdict comparison_judge_records(const struct comparison_case *c)
{
    const bool waits = awaits_verified_replica(c);
    bool is_right = c->n_others == 0;
    struct verdict v;

    for (int i = 0; i < c->n_others; i++)
        is_right |= is_equal(c, &c->others[i]);
    if (is_right && !waits)
        return (struct verdict){.kind = VERDICT_RIGHT};
    v = judge_unverified(c);
    if (v.kind == VERDICT_RIGHT && waits)
        v.kind = VERDICT_OPEN;
    return v;
}

struct refutation comparison_explain(const struct comparison_case *c, struct offset_range wrong)
{
    struct refutation r = {.offsets = wrong, .is_outdated = c->own.missed_purges_below > 0};

    for (const struct opinion *o = c->others; o < c->others + c->n_others; o++) {
        r.exceeds_other_log |= o->vote == VOTE_AGAINST && o->difference.end > o->facts.end;
        r.has_other_batches |= o->vote == VOTE_AGAINST && !range_is_empty(o->cause) && !o->differs_by_gap;
        r.is_outdated &= o->vote != VOTE_AGAINST || o->differs_by_gap;
    }
    return r;
}

/* A replica that never answers counts as down, unless another one objects: Kafka's ACLs may deny our reads for good. */
bool comparison_is_stuck(const struct comparison_case *c)
{
    bool has_objection = false;
    int n_running = 0;

    for (const struct opinion *o = c->others; o < c->others + c->n_others; o++) {
        const bool may_still_vote = o->vote == VOTE_SILENT || o->vote == VOTE_UNSURE;

        if (is_refuted_by(o) || (may_still_vote && o->facts.has_answered && !o->facts.is_damaged))
            return false;
        has_objection |= o->vote == VOTE_AGAINST;
        n_running += o->is_running;
    }
    return !has_objection || n_running == 1;
}
