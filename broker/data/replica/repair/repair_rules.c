#include "broker/data/replica/repair/repair_rules.h"
#include "base/check.h"
#include "base/cover.h"

bool replica_runs_kafka(const struct replica_facts *replica)
{
    return replica->end == INT64_MAX;
}

bool replica_is_verified(const struct replica_facts *replica)
{
    return replica->has_answered && replica->doubt == DOUBT_NONE;
}

void repair_rank_sources(struct replica_facts *others, int n)
{
    for (int i = 0, n_front = 0; i < n; i++) {
        const struct replica_facts other = others[i];

        if (replica_is_verified(&other) && !other.is_damaged) {
            others[i] = others[n_front];
            others[n_front++] = other;
        }
    }
}

int64_t repair_find_deleted_end(const struct repair_case *c)
{
    int64_t end = c->n_others > 0 ? c->hw : 0;

    for (const struct replica_facts *other = c->others; other < c->others + c->n_others; other++) {
        /* It may have another history. But no follower truncates for an unverified leader, so that one can't
         * wait. */
        if (!replica_is_verified(other) || (!other->agrees && replica_is_verified(&c->own)))
            return 0;
        end = min(other->start, end);
    }
    return end;
}

bool repair_may_use_source(const struct repair_order *order, const struct replica_facts *source)
{
    if (order->method == REPAIR_MATCH)
        return source->has_answered;
    if (order->method == REPAIR_FILL)
        return (order->accepts_diverged ? source->has_answered : source->agrees) &&
               (order->accepts_gaps || !source->may_be_compacted);
    return source->agrees &&
           (replica_is_verified(source) || (order->accepts_kafka && replica_runs_kafka(source))) &&
           (order->accepts_gaps ? !source->is_damaged : !source->may_be_compacted);
}

/* Lists the replicas that qualify, from number `first` on. Returns true if one of them has the first offset
 * that is wanted. */
static bool list_sources(const struct repair_case *c, int first, struct repair_order *order, int32_t *sources)
{
    bool has_offset = false;

    for (int i = 0; i < c->n_others; i++) {
        const struct replica_facts *other = &c->others[(first + i) % c->n_others];

        if (repair_may_use_source(order, other)) {
            sources[order->n_sources++] = other->id;
            has_offset |= other->has_offset;
        }
    }
    return has_offset;
}

/* The segment's own bytes may be enough, for example after a crash during its repair. That is tried once. */
static bool choose_match(const struct repair_case *c, struct repair_attempts *a, struct repair_order *order,
                         int32_t *sources)
{
    const int n = a->n_matches;

    if (!replica_is_verified(&c->own) || n > (a->has_mismatched ? c->n_others : 0))
        return false;
    a->n_matches++;
    *order = (struct repair_order){.method = REPAIR_MATCH,
                                   .offsets = c->offsets,
                                   .prefers_sources = n > 0,
                                   .accepts_gaps = c->own.may_be_compacted};
    return list_sources(c, n > 0 ? n - 1 : 0, order, sources) || (n == 0 && !c->is_retry);
}

/* Returns the highest end offset among the replicas that have the first damaged offset, or -1.
 * `agrees` selects those whose logs are a part of the leader's, or the others. */
static int64_t find_furthest_source(const struct repair_case *c, bool agrees)
{
    int64_t end = -1;

    for (const struct replica_facts *other = c->others; other < c->others + c->n_others; other++)
        if (other->agrees == agrees && other->has_offset && other->end > end)
            end = other->end;
    return end;
}

/* A follower that has to truncate can't agree with an unverified leader (log/follow.h), but may have the only
 * copy of its damaged offsets. */
static bool needs_diverged_sources(const struct repair_case *c)
{
    const int64_t agreed_end = find_furthest_source(c, true), diverged_end = find_furthest_source(c, false);

    for (int i = 0; i < c->n_others; i++)
        if (!c->others[i].has_answered)
            return false;
    if (agreed_end >= 0 &&
        (agreed_end >= diverged_end || agreed_end >= c->damage_end || agreed_end >= c->offsets.end))
        return false;
    return c->own.id == c->leader && !replica_is_verified(&c->own) && !c->awaits_agreement;
}

static bool choose_fill(const struct repair_case *c, struct repair_attempts *a, struct repair_order *order,
                        int32_t *sources)
{
    if (replica_is_verified(&c->own) || c->own.may_be_compacted || a->n_fills++ > 0)
        return false;
    *order = (struct repair_order){.method = REPAIR_FILL,
                                   .offsets = c->offsets,
                                   .accepts_diverged = needs_diverged_sources(c),
                                   .needs_known_epoch = find_furthest_source(c, true) >= 0};
    return list_sources(c, 0, order, sources);
}

/* Rule 3 of the header. Kafka compacts differently, so in a compacted log a mismatch proves nothing. */
static bool may_copy_kafka(const struct repair_case *c, const struct repair_attempts *a, bool is_compacted)
{
    for (int i = 0; i < c->n_others; i++)
        if (!replica_runs_kafka(&c->others[i]))
            return false;
    return !c->awaits_agreement && (is_compacted || !a->has_mismatched);
}

/* A follower that lags gets the rest of its log from the leader, whose compaction must fit the copy too. */
static bool may_copy(const struct repair_case *c, const struct repair_attempts *a,
                     const struct replica_facts *source, struct repair_order *order)
{
    const bool is_whole = c->own.may_be_compacted || source->may_be_compacted;

    *order = (struct repair_order){.method = REPAIR_COPY,
                                   .offsets = c->offsets,
                                   .n_sources = 1,
                                   .accepts_gaps = is_whole,
                                   .accepts_kafka = may_copy_kafka(c, a, is_whole)};
    if (is_whole)
        order->offsets = (struct offset_range){c->own.start, c->own.end};
    else if (!replica_is_verified(&c->own) && !source->is_damaged && source->end >= c->own.end)
        order->offsets.end = c->own.end; /* its next segment may begin within one of the right batches */
    if (!repair_may_use_source(order, source) || !source->has_offset || source->start > order->offsets.first)
        return false;
    return !is_whole ||
           (source->end >= c->damage_end && source->end >= c->hw && (!c->lags || source->id == c->leader));
}

static bool choose_copy(const struct repair_case *c, struct repair_attempts *a, struct repair_order *order,
                        int32_t *sources)
{
    while (a->n_copies < c->n_others) {
        const struct replica_facts *source = &c->others[a->n_copies++];

        if (may_copy(c, a, source, order)) {
            COVER(repair_copies_a_replica);
            sources[0] = source->id;
            return true;
        }
    }
    return false;
}

/* Returns the recovered offsets that no other replica has reached. Had recovery seen their damage, the log
 * would have ended before it. A hole could break a producer's sequence. So if batches follow, the leader
 * rather gives way, and truncates. */
static struct offset_range find_unreplicated(const struct repair_case *c)
{
    struct offset_range rest = {c->hw, c->damage_end};

    for (const struct replica_facts *other = c->others; other < c->others + c->n_others; other++) {
        if (!other->agrees || (other->may_take_over && !other->is_damaged && c->damage_end < c->own.end))
            return (struct offset_range){0};
        rest.first = max(other->end, rest.first);
    }
    return range_intersection(rest, range_intersection(c->recovered_tail, c->offsets));
}

static bool choose_skip(const struct repair_case *c, struct repair_attempts *a, struct repair_order *order,
                        int32_t *sources)
{
    const struct offset_range skip = range_is_empty(c->skip) ? find_unreplicated(c) : c->skip;

    if (range_is_empty(skip) || c->own.id != c->leader || a->n_skips++ > 0)
        return false;
    for (int i = 0; i < c->n_others; i++)
        if (c->others[i].is_repairing && !range_is_empty(c->skip)) /* it may yet show these records */
            return false;
    *order = (struct repair_order){.method = REPAIR_FILL,
                                   .offsets = c->offsets,
                                   .accepts_gaps = c->own.may_be_compacted,
                                   .accepts_diverged = needs_diverged_sources(c),
                                   .needs_known_epoch = find_furthest_source(c, true) >= 0,
                                   .skip = skip};
    for (int i = 0; i < c->n_others; i++)
        order->accepts_gaps |= c->others[i].may_be_compacted;
    (void)list_sources(c, 0, order, sources);
    return true;
}

static void assert_order_valid(const struct repair_case *c, const struct repair_order *o)
{
    const bool is_whole = o->offsets.first <= c->own.start && o->offsets.end == c->own.end;

    ASSERT(o->offsets.first <= c->offsets.first && o->offsets.end >= c->offsets.end);
    ASSERT(o->n_sources <= c->n_others);
    ASSERT(o->method == REPAIR_MATCH ? replica_is_verified(&c->own) : c->own.agrees);
    if (c->own.may_be_compacted || o->accepts_gaps)
        ASSERT(o->method == REPAIR_MATCH || (o->method == REPAIR_COPY ? is_whole : o->skip.end > 0));
}

bool repair_choose(const struct repair_case *c, struct repair_attempts *a, struct repair_order *order,
                   int32_t *sources)
{
    bool has_chosen;

    ASSERT(c->offsets.first < c->offsets.end && c->offsets.end <= c->own.end);
    if (a->was_interrupted)
        return false;
    has_chosen = choose_match(c, a, order, sources) ||
                 (c->own.agrees && (choose_fill(c, a, order, sources) || choose_copy(c, a, order, sources) ||
                                    choose_skip(c, a, order, sources)));
    if (has_chosen)
        assert_order_valid(c, order);
    return has_chosen;
}

void repair_note_failure(struct repair_attempts *a, enum repair_outcome outcome)
{
    ASSERT(outcome != OUTCOME_INSTALLED);
    a->has_mismatched |= outcome == OUTCOME_MISMATCH;
    a->was_interrupted |= outcome == OUTCOME_INTERRUPTED || outcome == OUTCOME_NO_SPACE;
}

/* A replica that has all our committed damage may yet be verified, catch up, or become the leader. The rest
 * may be truncated then, unless an election has just refused that. */
bool repair_may_succeed_later(const struct repair_case *c, const struct repair_attempts *a)
{
    const int64_t needed_end = c->damage_end < c->hw || c->is_reelected ? c->damage_end : c->hw;

    if (needs_diverged_sources(c) && c->own.agrees) /* they wait for this repair */
        return a->was_interrupted;
    for (const struct replica_facts *other = c->others; other < c->others + c->n_others; other++)
        if (!other->has_answered || (other->has_offset && !other->is_damaged && other->end >= needed_end))
            return true;
    return a->was_interrupted || !c->own.agrees;
}
