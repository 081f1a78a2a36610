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

/* Returns the other replica's log end. Kafka doesn't tell that, so its last fetch offset stands in. */
static int64_t known_end(const struct replica_facts *other)
{
    return replica_runs_kafka(other) ? other->fetched_end : other->end;
}

/* ---- rule 1 ---- */

/* Returns true if some replica hasn't answered, or may still be found to agree with the leader. */
static bool is_any_replica_awaited(const struct unverified_case *c)
{
    each_other (other, c) {
        const bool may_agree_soon = !other->agrees && c->replicas->awaits_agreement;

        if (!other->has_answered || may_agree_soon)
            return true;
    }
    return false;
}

/* Returns true if the other replica shows that the records before this log's start were deleted on purpose.
 * Either it starts no earlier, or its earlier records have expired: each replica applies retention by itself,
 * so their starts differ. Kafka tells its start only with an offset that it has. So if Kafka was asked for
 * the offset before this log's start, an unknown start means that Kafka has deleted that offset too. */
static bool explains_start(const struct unverified_case *c, const struct replica_facts *other)
{
    const int64_t start = c->replicas->own.start;

    if (other->start < 0)
        return other->agrees && range_is_empty(c->gap);
    const bool has_only_expired_records = other->end >= start && other->newest_ms < c->expired_ms;

    return other->start >= start || has_only_expired_records;
}

/* Returns true if the other replica has unexpired records, which this log may have lost with its first files.
 * Lost files can't leave a start within a segment. So if this log has such a start, a replica that ends
 * before it only lags. */
static bool has_records_before_start(const struct unverified_case *c, const struct replica_facts *other)
{
    const bool has_records = 0 <= other->start && other->start < other->end;
    const bool only_lags = other->end < c->replicas->own.start && c->starts_within_segment;

    return has_records && other->newest_ms >= c->expired_ms && !only_lags;
}

/* Decides whether the offsets before the log's start are missing. The start falls only to the highest start
 * of the other replicas, so that it undoes no DeleteRecords that one of them knows of. */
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
    const bool may_skip_awaited = has_source && !c->replicas->awaits_agreement;

    if (is_any_replica_awaited(c) && !may_skip_awaited)
        return WAIT;
    if (missing.first < 0)
        return (struct unverified_step){.action = UNVERIFIED_ACCEPT_START};
    return mark_missing(missing);
}

/* Decides whether the log's first gap is a hole. It is none if another replica has the same gap. It is one if
 * another replica has the records, or if all have answered. */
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

/* Returns true if this leader's log ends with a gap that no other replica has passed. Followers advance only
 * by batches, so none could ever reach the leader's end, even if compaction has left that gap. */
static bool is_end_out_of_reach(const struct unverified_case *c)
{
    const struct repair_case *r = c->replicas;

    each_other (other, c)
        if (known_end(other) >= c->final_gap.end)
            return false;
    return r->own.id == r->leader && r->n_others > 0 && !range_is_empty(c->final_gap);
}

/* ---- rules 3 to 5 ---- */

/* Returns true if the other replica has no lasting damage. A replica whose repair is stuck isn't awaited:
 * that repair may need this log as its source, so both would wait for ever. */
static bool is_usable(const struct replica_facts *other)
{
    const bool has_lasting_damage = other->is_damaged && !other->is_repairing;

    return other->has_answered && !has_lasting_damage;
}

/* Returns true if this replica and another have both lost only their manifests, which no single bad disk
 * explains (rule 5). Damage or an unexplained gap in one of the two logs does point to a bad disk. */
static bool is_loss_shared(const struct unverified_case *c)
{
    each_other (other, c)
        if (other->doubt == DOUBT_NO_MANIFEST && !other->is_damaged)
            return c->replicas->own.doubt == DOUBT_NO_MANIFEST && !c->replicas->own.is_damaged;
    return false;
}

/* Returns true if the other replica may have keys whose tombstones this log has already purged (rule 5). */
static bool is_outdated(const struct unverified_case *c, const struct replica_facts *other)
{
    return is_loss_shared(c) && other->end < c->gaps_end;
}

static bool is_better(const struct unverified_case *c, const struct replica_facts *other)
{
    return is_usable(other) && other->doubt < c->replicas->own.doubt && !is_outdated(c, other);
}

/* Returns true if the other replica is silent, and may have a better log that is worth waiting for (rules 4
 * and 5). */
static bool is_answer_awaited(const struct unverified_case *c, const struct replica_facts *other)
{
    if (other->has_answered || c->has_timed_out)
        return false;
    return other->is_running || !is_loss_shared(c);
}

/* Returns true if the log may be copied from `source` now (rule 3). A compacted follower catches up first,
 * because it could miss another purge on its way. */
static bool may_copy(const struct unverified_case *c, const struct replica_facts *source)
{
    const struct repair_case *r = c->replicas;
    const bool is_trusted = replica_is_verified(source) || replica_runs_kafka(source);
    const bool is_sound = is_trusted && source->agrees && !source->is_damaged;
    const bool is_long_enough = source->end >= c->doubted_end && source->end >= r->hw;
    const bool is_compacted = r->own.may_be_compacted || source->may_be_compacted;
    const bool must_catch_up = r->lags && is_compacted;

    return is_sound && is_long_enough && !must_catch_up;
}

/* Applies rules 3 and 4: copies the log if a source qualifies, waits if a better log may still turn up, and
 * otherwise believes the log. A follower also waits for a leader whose log is no worse, because that log will
 * be believed. */
static struct unverified_step believe_or_copy(const struct unverified_case *c)
{
    const struct repair_case *r = c->replicas;
    const struct replica_facts *source = NULL;
    bool awaits_better_log = false;

    each_other (other, c) {
        const bool is_preferred = !source || other->id == r->leader;

        if (is_preferred && may_copy(c, other))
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
    return (struct unverified_step){.action = UNVERIFIED_BELIEVE, .is_unconfirmed = true};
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

/* Returns true if the replica `better`, which has a better log, should take over as the leader. Normally its
 * log must be verified. But a log with an unexplained gap doesn't wait for that, because a follower that runs
 * weir 0.4.0 would in turn wait for its leader. */
static bool should_lead_instead(const struct unverified_case *c, const struct replica_facts *better)
{
    const bool has_unexplained_gap = c->replicas->own.doubt == DOUBT_UNEXPLAINED_GAP;

    if (better->is_damaged)
        return false;
    return replica_is_verified(better) || has_unexplained_gap;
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
        better.end = max(better.end, known_end(other));
        better.is_at_hand |= other->end >= c->replicas->hw;
        better.may_take_over |= other->may_take_over && should_lead_instead(c, other);
    }
    return better;
}
