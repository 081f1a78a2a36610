#include "broker/replica/comparison_rules.h"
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
 * expired. weir 0.1.0 shows its start only at offset 0, and Kafka only at an offset that it has. */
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

/* What the other replica has deleted needs no confirmation. If it has lost it instead, then this disk is a good one. */
struct compare_order comparison_first_order(const struct comparison_case *c,
                                            const struct replica_facts *other)
{
    return (struct compare_order){
        .depth = COMPARE_HEADERS,
        .offsets = {higher(c->offsets.first, other->start), lower(needed_end(c), other->end)},
        .compacted_below = c->own.is_verified ? INT64_MAX : c->own.compacted_below};
}

/* Keys are compared up to an offset that no compaction has passed. Otherwise a later record may be why one of them lacks an earlier one. */
static bool choose_keys(const struct comparison_case *c, const struct replica_facts *other,
                        struct compare_order *order)
{
    const int64_t end = higher(higher(c->offsets.end, c->hw), other->compacted_below);

    *order = comparison_first_order(c, other);
    order->depth = COMPARE_KEYS;
    order->offsets.end = other->end == INT64_MAX ? end : lower(c->own.end, other->end);
    return !c->lags && order->offsets.end >= end && order->offsets.end <= c->own.end;
}

bool comparison_vote_on_records(const struct comparison_case *c, struct opinion *o,
                                const struct log_compare *done, struct compare_order *next)
{
    const struct replica_facts *other = &o->facts;

    ASSERT(done->result != COMPARE_RUNNING);
    if (done->result == COMPARE_EQUAL)
        return cast_vote(o, done->order.offsets.end < needed_end(c) || (c->lags && may_lack_tombstones(c))
                                ? VOTE_ABSTAIN
                                : VOTE_FOR);
    if (!other->agrees || other->is_damaged)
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
    return cast_vote(o, VOTE_AGAINST);
}

struct verdict comparison_judge_records(const struct comparison_case *c)
{
    struct verdict v = {.kind = VERDICT_OPEN};
    bool awaits_replica = false, has_damaged = false, can_fill_gap = false;
    int weight = 0;

    if (c->n_others == 0)
        return (struct verdict){.kind = VERDICT_RIGHT};
    for (const struct opinion *o = c->others; o < c->others + c->n_others; o++) {
        if (o->vote == VOTE_FOR)
            return (struct verdict){.kind = VERDICT_RIGHT};
        awaits_replica |= is_awaited(c, o);
        v.has_silent |= o->vote == VOTE_SILENT;
        has_damaged |= o->facts.is_damaged;
        if (o->vote == VOTE_AGAINST || o->vote == VOTE_UNSURE)
            v.contested_end = higher(v.contested_end, o->facts.end);
        if (o->vote != VOTE_AGAINST || o->difference.first < c->equal_below)
            continue;
        can_fill_gap |= o->difference.first >= c->gap.first && o->difference.first < c->gap.end;
        if (o->facts.is_verified || weight == 0)
            v.wrong = o->difference;
        weight += c->own.is_verified ? 1 : 2 * o->facts.is_verified;
        v.has_objection = true;
    }
    if (c->gap.first < c->gap.end && (can_fill_gap || (!awaits_replica && !v.has_objection)))
        return (struct verdict){.kind = VERDICT_WRONG, .wrong = c->gap};
    if (weight >= 2)
        v.kind = VERDICT_WRONG;
    else if (v.has_objection && !v.has_silent && !c->awaits_agreement)
        v.kind = VERDICT_DISPUTED;
    else if (!v.has_objection && has_damaged && (!awaits_replica || c->has_timed_out))
        v.kind = VERDICT_RIGHT;
    return v;
}
