#include "broker/data/replica/repair/unverified_rules.h"
#include "base/check.h"
#include "base/cover.h"

#define each_other(other, c)                                                                                 \
    for (const struct replica_facts *other = (c)->replicas->others;                                          \
         other < (c)->replicas->others + (c)->replicas->n_others; other++)

static const struct unverified_step WAIT = {.action = UNVERIFIED_WAIT};

static struct unverified_step mark_missing(struct offset_range offsets)
{
    ASSERT(0 <= offsets.first && offsets.first < offsets.end);
    return (struct unverified_step){.action = UNVERIFIED_MARK_MISSING, .missing = offsets};
}

static int64_t known_end(const struct replica_facts *other)
{
    return replica_runs_kafka(other) ? other->fetched_end : other->end;
}

/* ---- rule 1 ---- */

static bool is_any_replica_awaited(const struct unverified_case *c)
{
    each_other (other, c)
        if (!other->has_answered || (!other->agrees && c->replicas->awaits_agreement))
            return true;
    return false;
}

/* Each replica applies retention by itself, so their starts differ. Kafka tells its start only with an offset
 * that it has. */
static bool explains_start(const struct unverified_case *c, const struct replica_facts *other)
{
    const int64_t start = c->replicas->own.start;

    if (other->start < 0)
        return other->agrees && range_is_empty(c->gap);
    return other->start >= start || (other->end >= start && other->newest_ms < c->expired_ms);
}

static bool has_records_before_start(const struct unverified_case *c, const struct replica_facts *other)
{
    return 0 <= other->start && other->start < other->end && other->newest_ms >= c->expired_ms &&
           (other->end >= c->replicas->own.start || !c->starts_within_segment);
}

/* The start falls only to the highest start of the others, so that it undoes no DeleteRecords which one of
 * them knows of. */
static struct unverified_step decide_start(const struct unverified_case *c)
{
    struct offset_range missing = {-1, c->replicas->own.start};
    bool has_source = false;

    each_other (other, c) {
        if (other->has_answered && explains_start(c, other))
            return (struct unverified_step){.action = UNVERIFIED_ACCEPT_START};
        if (has_records_before_start(c, other)) {
            missing.first = max(other->start, missing.first);
            has_source |= other->agrees && other->end >= missing.end;
        }
    }
    if (is_any_replica_awaited(c) && (!has_source || c->replicas->awaits_agreement))
        return WAIT;
    return missing.first < 0 ? (struct unverified_step){.action = UNVERIFIED_ACCEPT_START}
                             : mark_missing(missing);
}

static struct unverified_step decide_gap(const struct unverified_case *c)
{
    bool has_source = false;

    each_other (other, c) {
        if (other->has_gap)
            return (struct unverified_step){.action = UNVERIFIED_ACCEPT_GAPS};
        has_source |= other->has_offset;
    }
    return has_source || !is_any_replica_awaited(c) ? mark_missing(c->gap) : WAIT;
}

/* Followers advance only by batches. So none can get past a gap at the end of its leader's log, even if
 * compaction has left that gap. */
static bool is_end_out_of_reach(const struct unverified_case *c)
{
    const struct repair_case *r = c->replicas;

    each_other (other, c)
        if (known_end(other) >= c->final_gap.end)
            return false;
    return r->own.id == r->leader && r->n_others > 0 && !range_is_empty(c->final_gap);
}

/* ---- rules 3 to 5 ---- */

/* A replica whose repair is stuck isn't awaited: that repair may need our log as its source, so both would
 * wait for ever. */
static bool is_usable(const struct replica_facts *other)
{
    return other->has_answered && (!other->is_damaged || other->is_repairing);
}

/* Rule 5. Damage or an unexplained gap in one of the two logs does point to a bad disk. */
static bool is_loss_shared(const struct unverified_case *c)
{
    each_other (other, c)
        if (other->doubt == DOUBT_NO_MANIFEST && !other->is_damaged)
            return c->replicas->own.doubt == DOUBT_NO_MANIFEST && !c->replicas->own.is_damaged;
    return false;
}

static bool is_outdated(const struct unverified_case *c, const struct replica_facts *other)
{
    return is_loss_shared(c) && other->end < c->gaps_end;
}

static bool is_better(const struct unverified_case *c, const struct replica_facts *other)
{
    return is_usable(other) && other->doubt < c->replicas->own.doubt && !is_outdated(c, other);
}

static bool is_answer_awaited(const struct unverified_case *c, const struct replica_facts *other)
{
    return !other->has_answered && !c->has_timed_out && (other->is_running || !is_loss_shared(c));
}

/* A compacted follower catches up first, because it could miss another purge on its way. */
static bool may_copy(const struct unverified_case *c, const struct replica_facts *source)
{
    const struct repair_case *r = c->replicas;

    return (replica_is_verified(source) || replica_runs_kafka(source)) && source->agrees &&
           !source->is_damaged && source->end >= c->doubted_end && source->end >= r->hw &&
           !(r->lags && (r->own.may_be_compacted || source->may_be_compacted));
}

static struct unverified_step believe_or_copy(const struct unverified_case *c)
{
    const struct repair_case *r = c->replicas;
    const struct replica_facts *source = NULL;
    bool awaits_better_log = false;

    each_other (other, c) {
        if (may_copy(c, other) && (!source || other->id == r->leader))
            source = other;
        if (!other->has_answered)
            awaits_better_log |= is_answer_awaited(c, other);
        else if (other->id == r->leader)
            awaits_better_log |= is_usable(other) && other->doubt <= r->own.doubt;
        else
            awaits_better_log |= is_better(c, other);
    }
    if (source)
        return (struct unverified_step){.action = source->start > r->own.start ? UNVERIFIED_RAISE_START
                                                                               : UNVERIFIED_COPY,
                                        .source = source};
    if (awaits_better_log)
        return WAIT;
    COVER(log_is_believed_for_lack_of_a_better_one);
    return (struct unverified_step){.action = UNVERIFIED_BELIEVE};
}

struct unverified_step unverified_decide(const struct unverified_case *c)
{
    const struct replica_facts *own = &c->replicas->own;
    const struct unverified_step for_start = c->is_start_unconfirmed ? decide_start(c) : WAIT;

    ASSERT(own->doubt != DOUBT_NONE && !own->is_damaged && own->agrees);
    if (for_start.action != UNVERIFIED_WAIT)
        return for_start;
    if (!range_is_empty(c->gap) && c->replicas->n_others > 0)
        return decide_gap(c);
    if (is_end_out_of_reach(c))
        return c->replicas->awaits_agreement || is_any_replica_awaited(c) ? WAIT : mark_missing(c->final_gap);
    if (c->is_start_unconfirmed || c->doubted_end < 0)
        return WAIT;
    if (own->doubt == DOUBT_FROM_KAFKA || c->checked_below >= c->doubted_end)
        return (struct unverified_step){.action = UNVERIFIED_BELIEVE};
    return believe_or_copy(c);
}

/* `better` has a better log. A log with an unexplained gap doesn't wait until that log is verified: a
 * follower that runs weir 0.4.0 would in turn wait for its leader. */
static bool should_lead_instead(const struct unverified_case *c, const struct replica_facts *better)
{
    const bool has_unexplained_gap = c->replicas->own.doubt == DOUBT_UNEXPLAINED_GAP;

    return !better->is_damaged && (replica_is_verified(better) || has_unexplained_gap);
}

struct better_logs unverified_find_better_logs(const struct unverified_case *c)
{
    struct better_logs better = {.is_known = true, .end = is_loss_shared(c) ? c->gaps_end : 0};

    each_other (other, c) {
        better.is_known &= other->has_answered || !other->is_running;
        if (is_answer_awaited(c, other))
            better.end = INT64_MAX;
        if (!is_better(c, other))
            continue;
        better.end = known_end(other) > better.end ? known_end(other) : better.end;
        better.is_at_hand |= other->end >= c->replicas->hw;
        better.may_take_over |= other->may_take_over && should_lead_instead(c, other);
    }
    return better;
}
