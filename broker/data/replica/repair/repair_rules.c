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
        /* A replica that doesn't agree with the leader may have another history, so a verified log waits for
         * it. An unverified leader can't wait, because no follower truncates for such a leader. */
        const bool is_awaited = !other->agrees && replica_is_verified(&c->own);

        if (!replica_is_verified(other) || is_awaited)
            return 0;
        end = min(other->start, end);
    }
    return end;
}

bool repair_may_use_source(const struct repair_order *order, const struct replica_facts *source)
{
    if (order->method == REPAIR_MATCH)
        return source->has_answered;
    if (source->may_be_compacted && !order->accepts_gaps) /* rule 4 */
        return false;
    if (order->method == REPAIR_FILL) /* rule 2 */
        return order->accepts_diverged ? source->has_answered : source->agrees;

    const bool is_accepted_kafka = order->accepts_kafka && replica_runs_kafka(source);
    const bool is_trusted = replica_is_verified(source) || is_accepted_kafka;   /* rule 3 */
    const bool would_leave_mixture = order->accepts_gaps && source->is_damaged; /* rule 4 */

    return source->agrees && is_trusted && !would_leave_mixture;
}

/* Writes the ids of the replicas that qualify for `order` to `sources`, beginning with c->others[first].
 * Returns true if one of them has the first wanted offset. */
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

/* Chooses REPAIR_MATCH. The first rewrite prefers the log's own batches. If its result doesn't match the
 * manifest, each further rewrite prefers another replica. */
static bool choose_match(const struct repair_case *c, struct repair_tries *tries, struct repair_order *order,
                         int32_t *sources)
{
    const int n = tries->n_matches;
    const int n_repeats_max = tries->has_mismatched ? c->n_others : 0;
    /* Even without a source, the segment's own bytes may be enough, for example after a crash during its
     * repair. That is worth one try. */
    const bool is_first_try = n == 0 && !c->is_retry;

    if (!replica_is_verified(&c->own) || n > n_repeats_max)
        return false;
    tries->n_matches++;
    *order = (struct repair_order){.method = REPAIR_MATCH,
                                   .offsets = c->offsets,
                                   .prefers_sources = n > 0,
                                   .accepts_gaps = c->own.may_be_compacted};
    return list_sources(c, max(n - 1, 0), order, sources) || is_first_try;
}

/* Returns the highest end offset among the replicas that have the first damaged offset, or -1 if there is
 * none. `agrees` says whether to look at the replicas whose logs are a part of the leader's, or at the
 * others. */
static int64_t find_furthest_source(const struct repair_case *c, bool agrees)
{
    int64_t end = -1;

    for (const struct replica_facts *other = c->others; other < c->others + c->n_others; other++)
        if (other->agrees == agrees && other->has_offset && other->end > end)
            end = other->end;
    return end;
}

/* Returns true if an unverified leader must take batches from followers whose logs may have diverged (rule
 * 2). A follower that has to truncate can't agree with an unverified leader (log/follow.h), but may have the
 * only copy of the leader's damaged offsets. */
static bool needs_diverged_sources(const struct repair_case *c)
{
    const int64_t agreed_end = find_furthest_source(c, true);
    const int64_t diverged_end = find_furthest_source(c, false);
    /* The agreeing replicas suffice if they cover the damage or the segment, or if no other reaches
     * further. */
    const int64_t useful_end = min(diverged_end, min(c->damage_end, c->offsets.end));

    for (int i = 0; i < c->n_others; i++)
        if (!c->others[i].has_answered)
            return false;
    if (agreed_end >= 0 && agreed_end >= useful_end)
        return false;
    return c->own.id == c->leader && !replica_is_verified(&c->own) && !c->awaits_agreement;
}

/* Chooses REPAIR_FILL, once, for an unverified log that was never compacted. */
static bool choose_fill(const struct repair_case *c, struct repair_tries *tries, struct repair_order *order,
                        int32_t *sources)
{
    if (replica_is_verified(&c->own) || c->own.may_be_compacted || tries->n_fills++ > 0)
        return false;
    *order = (struct repair_order){.method = REPAIR_FILL,
                                   .offsets = c->offsets,
                                   .accepts_diverged = needs_diverged_sources(c),
                                   .needs_known_epoch = find_furthest_source(c, true) >= 0};
    return list_sources(c, 0, order, sources);
}

/* Returns true if a replica that runs Kafka may be copied (rule 3). Kafka compacts differently, so in a
 * compacted log a mismatch with the manifest proves nothing against Kafka's batches. */
static bool may_copy_kafka(const struct repair_case *c, const struct repair_tries *tries, bool is_compacted)
{
    for (int i = 0; i < c->n_others; i++)
        if (!replica_runs_kafka(&c->others[i]))
            return false;
    const bool is_proven_wrong = tries->has_mismatched && !is_compacted;

    return !c->awaits_agreement && !is_proven_wrong;
}

/* Describes in `order` a REPAIR_COPY from `source`, and returns true if that source qualifies. */
static bool may_copy(const struct repair_case *c, const struct repair_tries *tries,
                     const struct replica_facts *source, struct repair_order *order)
{
    const bool is_whole = c->own.may_be_compacted || source->may_be_compacted;

    *order = (struct repair_order){.method = REPAIR_COPY,
                                   .offsets = c->offsets,
                                   .n_sources = 1,
                                   .accepts_gaps = is_whole,
                                   .accepts_kafka = may_copy_kafka(c, tries, is_whole)};
    if (is_whole)
        order->offsets = (struct offset_range){c->own.start, c->own.end};
    else if (!replica_is_verified(&c->own) && !source->is_damaged && source->end >= c->own.end)
        /* The later segments are copied too, because the next may begin within one of the source's
         * batches. */
        order->offsets.end = c->own.end;
    if (!repair_may_use_source(order, source) || !source->has_offset || source->start > order->offsets.first)
        return false;
    if (!is_whole)
        return true;
    /* A follower that lags gets the rest of its log from the leader, so its copy must come from the leader
     * too. Otherwise the log would be a mixture (rule 4). */
    if (c->lags && source->id != c->leader)
        return false;
    return source->end >= c->damage_end && source->end >= c->hw;
}

/* Chooses REPAIR_COPY from the next replica that qualifies. */
static bool choose_copy(const struct repair_case *c, struct repair_tries *tries, struct repair_order *order,
                        int32_t *sources)
{
    while (tries->n_copies < c->n_others) {
        const struct replica_facts *source = &c->others[tries->n_copies++];

        if (may_copy(c, tries, source, order)) {
            COVER(repair_copies_a_replica);
            sources[0] = source->id;
            return true;
        }
    }
    return false;
}

/* Returns the damaged offsets that the leader may skip on its own: recovery has found them after a crash, and
 * no other replica has reached them. Had recovery seen their damage, the log would have ended before them.
 * But if good batches follow, a hole could break a producer's sequence. So the leader then skips nothing if
 * another replica can take over. It rather gives way, and truncates. */
static struct offset_range find_unreplicated(const struct repair_case *c)
{
    struct offset_range rest = {c->hw, c->damage_end};

    for (const struct replica_facts *other = c->others; other < c->others + c->n_others; other++) {
        const bool should_take_over =
            other->may_take_over && !other->is_damaged && c->damage_end < c->own.end;

        if (!other->agrees || should_take_over)
            return (struct offset_range){0};
        rest.first = max(other->end, rest.first);
    }
    return range_intersection(rest, range_intersection(c->recovered_tail, c->offsets));
}

/* Chooses the last resort, once, and only on the leader: a REPAIR_FILL that puts empty batches in place of
 * lost offsets. The operator's skip waits while another replica's repair may still uncover the records. */
static bool choose_skip(const struct repair_case *c, struct repair_tries *tries, struct repair_order *order,
                        int32_t *sources)
{
    const struct offset_range skip = range_is_empty(c->skip) ? find_unreplicated(c) : c->skip;

    if (range_is_empty(skip) || c->own.id != c->leader || tries->n_skips++ > 0)
        return false;
    for (int i = 0; i < c->n_others; i++)
        if (c->others[i].is_repairing && !range_is_empty(c->skip))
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

/* Asserts rules 2 and 4 of the header, and that the order covers the damaged segment. */
static void assert_order_valid(const struct repair_case *c, const struct repair_order *o)
{
    const bool is_whole = o->offsets.first <= c->own.start && o->offsets.end == c->own.end;
    const bool is_compacted = c->own.may_be_compacted || o->accepts_gaps;

    ASSERT(o->offsets.first <= c->offsets.first && o->offsets.end >= c->offsets.end);
    ASSERT(o->n_sources <= c->n_others);
    if (o->method == REPAIR_MATCH) {
        ASSERT(replica_is_verified(&c->own));
        return;
    }
    ASSERT(c->own.agrees);
    if (is_compacted && o->method == REPAIR_COPY)
        ASSERT(is_whole);
    if (is_compacted && o->method == REPAIR_FILL)
        ASSERT(o->skip.end > 0);
}

bool repair_choose(const struct repair_case *c, struct repair_tries *tries, struct repair_order *order,
                   int32_t *sources)
{
    ASSERT(c->offsets.first < c->offsets.end && c->offsets.end <= c->own.end);
    if (tries->was_interrupted) /* rule 5 */
        return false;
    bool has_chosen = choose_match(c, tries, order, sources);

    if (!has_chosen && c->own.agrees) /* rule 2 */
        has_chosen = choose_fill(c, tries, order, sources) || choose_copy(c, tries, order, sources) ||
                     choose_skip(c, tries, order, sources);
    if (has_chosen)
        assert_order_valid(c, order);
    return has_chosen;
}

void repair_note_failure(struct repair_tries *tries, enum repair_outcome outcome)
{
    ASSERT(outcome != OUTCOME_INSTALLED);
    tries->has_mismatched |= outcome == OUTCOME_MISMATCH;
    tries->was_interrupted |= outcome == OUTCOME_INTERRUPTED || outcome == OUTCOME_NO_SPACE;
}

/* There is hope if a replica is silent, or has all committed records among the damaged ones. That replica may
 * yet be verified, catch up, or become the leader. The uncommitted rest may be truncated then, unless the
 * controller has just elected this replica again because of those records. */
bool repair_may_succeed_later(const struct repair_case *c, const struct repair_tries *tries)
{
    const int64_t needed_end = c->is_reelected ? c->damage_end : min(c->damage_end, c->hw);

    if (needs_diverged_sources(c) && c->own.agrees) /* the other replicas wait for this repair */
        return tries->was_interrupted;
    for (const struct replica_facts *other = c->others; other < c->others + c->n_others; other++) {
        const bool has_needed_records = other->has_offset && !other->is_damaged && other->end >= needed_end;

        if (!other->has_answered || has_needed_records)
            return true;
    }
    return tries->was_interrupted || !c->own.agrees;
}
