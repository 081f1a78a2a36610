#include "broker/replica/repair_rules.h"
#include "base/check.h"
#include "base/cover.h"

/* ---- repairing ---- */

bool repair_may_use_source(const struct repair_order *order, const struct replica_facts *source)
{
    if (order->method == REPAIR_MATCH)
        return source->has_answered;
    if (order->method == REPAIR_FILL)
        return (order->accepts_diverged ? source->has_answered : source->agrees) &&
               (order->accepts_gaps || !source->may_be_compacted);
    return source->agrees && source->is_verified &&
           (order->accepts_gaps ? !source->is_damaged : !source->may_be_compacted);
}

/* Lists the replicas that qualify, from number `first` on. Returns true if one of them has the first offset that is wanted. */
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

    if (!c->own.is_verified || n > (a->has_mismatched ? c->n_others : 0))
        return false;
    a->n_matches++;
    *order = (struct repair_order){.method = REPAIR_MATCH,
                                   .offsets = c->offsets,
                                   .prefers_sources = n > 0,
                                   .accepts_gaps = c->own.may_be_compacted};
    return list_sources(c, n > 0 ? n - 1 : 0, order, sources) || (n == 0 && !c->is_retry);
}

/* A follower that has to truncate can't agree with an unverified leader (log/follow.h), but may have the only copy of its damaged offsets. */
static bool needs_diverged_sources(const struct repair_case *c)
{
    for (const struct replica_facts *other = c->others; other < c->others + c->n_others; other++)
        if (!other->has_answered || (other->agrees && other->has_offset))
            return false;
    return c->own.id == c->leader && !c->own.is_verified && !c->awaits_agreement;
}

static bool choose_fill(const struct repair_case *c, struct repair_attempts *a, struct repair_order *order,
                        int32_t *sources)
{
    if (c->own.is_verified || c->own.may_be_compacted || a->n_fills++ > 0)
        return false;
    *order = (struct repair_order){
        .method = REPAIR_FILL, .offsets = c->offsets, .accepts_diverged = needs_diverged_sources(c)};
    return list_sources(c, 0, order, sources);
}

/* A follower that lags gets the rest of its log from the leader, whose compaction must fit the copy too. */
static bool may_copy(const struct repair_case *c, const struct replica_facts *source,
                     struct repair_order *order)
{
    const bool is_whole = c->own.may_be_compacted || source->may_be_compacted;

    *order = (struct repair_order){
        .method = REPAIR_COPY, .offsets = c->offsets, .n_sources = 1, .accepts_gaps = is_whole};
    if (is_whole)
        order->offsets = (struct offset_range){c->own.start, c->own.end};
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

        if (may_copy(c, source, order)) {
            COVER(repair_copies_a_replica);
            sources[0] = source->id;
            return true;
        }
    }
    return false;
}

static bool choose_skip(const struct repair_case *c, struct repair_attempts *a, struct repair_order *order,
                        int32_t *sources)
{
    if (c->skip.first >= c->skip.end || c->own.id != c->leader || a->n_skips++ > 0)
        return false;
    *order = (struct repair_order){.method = REPAIR_FILL,
                                   .offsets = c->offsets,
                                   .accepts_gaps = c->own.may_be_compacted,
                                   .accepts_diverged = needs_diverged_sources(c),
                                   .skip = c->skip};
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
    ASSERT(o->method == REPAIR_MATCH ? c->own.is_verified : c->own.agrees);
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

/* A replica that has all our damaged offsets may yet be verified, catch up, or become the leader. */
bool repair_may_succeed_later(const struct repair_case *c, const struct repair_attempts *a)
{
    for (const struct replica_facts *other = c->others; other < c->others + c->n_others; other++)
        if (!other->has_answered || (other->has_offset && !other->is_damaged && other->end >= c->damage_end))
            return true;
    return a->was_interrupted || !c->own.agrees;
}

/* ---- verifying ---- */

enum vote { VOTE_FOR, VOTE_AGAINST, VOTE_ABSTAIN, VOTE_SILENT, VOTE_ASK_AGAIN };

int64_t sample_offset(const struct log_sample *s)
{
    if (s->kind == SAMPLE_BATCH)
        return s->batch.last_offset;
    return s->kind == SAMPLE_START ? s->offsets.end - 1 : s->offsets.first;
}

static bool have_all_expired(const struct sample_votes *v, struct slice batches)
{
    struct batch_view b;

    while (!batch_next(&batches, &b) && b.base_offset < v->sample->offsets.end)
        if (b.max_timestamp >= v->expired_ms)
            return false;
    return true;
}

/* Each replica applies retention by itself, so their starts differ. That is the reason only if all that the other has before our start has
 * expired. Its last batch there is asked for first, but timestamps needn't rise. */
static enum vote vote_on_start(struct sample_votes *v, const struct replica_facts *other,
                               const struct repair_piece *piece, int64_t *offset)
{
    const int64_t start = v->sample->offsets.end, last = (other->end < start ? other->end : start) - 1;
    struct batch_view before;

    if (other->start >= start)
        return VOTE_FOR;
    if (v->checks_expiry && have_all_expired(v, piece->batches)) {
        *offset = piece->end;
        return *offset > last ? VOTE_FOR : VOTE_ASK_AGAIN;
    }
    if (v->checks_expiry)
        return VOTE_AGAINST;
    if (other->start < 0 && piece->is_lacking) /* it has deleted the offset, or it is far behind */
        return other->agrees ? VOTE_FOR : VOTE_ABSTAIN;
    if (other->end <= other->start || (other->end < start && v->sample->is_within_segment))
        return VOTE_ABSTAIN;
    if (*offset > last) {
        *offset = last;
        return VOTE_ASK_AGAIN;
    }
    if (*offset == last && !batch_head(piece->batches, &before) && before.max_timestamp >= 0 &&
        before.max_timestamp < v->expired_ms) {
        /* weir 0.1.0 doesn't say where to begin. */
        v->checks_expiry = other->start >= 0 && v->expired_ms < INT64_MAX;
        *offset = other->start;
        return v->checks_expiry ? VOTE_ASK_AGAIN : VOTE_FOR;
    }
    if (other->start < 0 && *offset > 0) { /* only then does weir 0.1.0 show its start */
        *offset = 0;
        return VOTE_ASK_AGAIN;
    }
    return VOTE_AGAINST;
}

/* Compaction never removes a record that is still needed, so every intact replica has it. */
static enum vote vote_on_gap(const struct sample_votes *v, const struct replica_facts *other,
                             const struct repair_piece *piece, int64_t *offset)
{
    const struct offset_range gap = v->sample->offsets;
    struct slice rest = piece->batches;
    struct batch_view b;

    while (!batch_next(&rest, &b) && b.base_offset < gap.end)
        if (b.count > 0)
            return VOTE_AGAINST;
    if (piece->is_lacking && other->is_damaged)
        return VOTE_SILENT;
    *offset = piece->end;
    if (piece->end < gap.end)
        return VOTE_ASK_AGAIN;
    return piece->is_lacking || !other->agrees ? VOTE_ABSTAIN : VOTE_FOR;
}

static bool is_as_produced(const struct batch_view *b)
{
    return b->count > b->last_offset_delta && !(b->attributes & BATCH_DELETE_HORIZON);
}

/* A replica that doesn't agree with the leader may rightly have another batch. */
static enum vote vote_on_batch(const struct sample_votes *v, const struct replica_facts *other,
                               const struct repair_piece *piece)
{
    const struct batch_view *own = &v->sample->batch;
    struct batch_view b;

    if (piece->is_lacking)
        return VOTE_ABSTAIN;
    if (batch_head(piece->batches, &b) || b.base_offset > own->last_offset || b.count == 0 || own->count == 0)
        return v->may_be_compacted ? VOTE_FOR : VOTE_ABSTAIN;
    if (b.base_offset == own->base_offset && b.last_offset == own->last_offset &&
        b.leader_epoch == own->leader_epoch &&
        (b.crc == own->crc || !is_as_produced(own) || !is_as_produced(&b)))
        return VOTE_FOR;
    return other->agrees ? VOTE_AGAINST : VOTE_ABSTAIN;
}

static enum vote vote_on_headers(struct sample_votes *v, const struct replica_facts *other,
                                 const struct repair_piece *piece, int64_t *offset)
{
    const int64_t end = v->sample->offsets.end;
    const bool can_object = other->agrees && !other->is_damaged;

    if (v->is_verified && other->may_be_compacted && other->compacted_below > v->sample->offsets.first)
        return VOTE_FOR;
    if ((v->may_be_compacted || other->may_be_compacted) && !other->is_verified) /* rule 12 */
        return v->may_be_compacted && other->agrees ? VOTE_FOR : VOTE_ABSTAIN;
    if (other->end < end)
        return can_object ? VOTE_SILENT : VOTE_ABSTAIN;
    if (piece->is_lacking)
        return VOTE_ABSTAIN;
    if (!piece->has_headers_crc && !v->reads_records) {
        v->has_unread_replica = true;
        return VOTE_ABSTAIN;
    }
    v->headers_crc =
        piece->has_headers_crc ? piece->headers_crc : sample_add_batches(v->headers_crc, piece->batches, end);
    *offset = piece->end;
    if (piece->end < end)
        return VOTE_ASK_AGAIN;
    if (v->headers_crc == v->sample->headers_crc)
        return VOTE_FOR;
    return can_object ? VOTE_AGAINST : VOTE_ABSTAIN;
}

bool sample_count_vote(struct sample_votes *v, const struct replica_facts *other,
                       const struct repair_piece *piece, int64_t *offset)
{
    enum vote vote;

    if (!other->has_answered)
        vote = VOTE_SILENT;
    else if (v->sample->kind == SAMPLE_START)
        vote = vote_on_start(v, other, piece, offset);
    else if (v->sample->kind == SAMPLE_GAP)
        vote = vote_on_gap(v, other, piece, offset);
    else if (v->sample->kind == SAMPLE_BATCH)
        vote = vote_on_batch(v, other, piece);
    else
        vote = vote_on_headers(v, other, piece, offset);
    if (vote != VOTE_ASK_AGAIN)
        v->headers_crc = 0;
    v->checks_expiry &= vote == VOTE_ASK_AGAIN;
    v->has_damaged_replica |= other->is_damaged && piece->is_lacking && v->sample->kind != SAMPLE_START;
    v->is_confirmed |= vote == VOTE_FOR;
    v->n_silent += vote == VOTE_SILENT || (vote == VOTE_ABSTAIN && !other->agrees && v->awaits_agreement);
    if (vote == VOTE_AGAINST) {
        const int64_t reach = other->end < v->sample->offsets.end ? other->end : v->sample->offsets.end;

        v->contested_end = reach > v->contested_end ? reach : v->contested_end;
        v->weight_against += other->is_verified && !v->is_verified ? 2 : 1;
        v->has_source |= other->agrees && other->end >= v->sample->offsets.end;
        v->start = other->start > v->start ? other->start : v->start;
    }
    ASSERT(v->sample->kind != SAMPLE_START || v->start < v->sample->offsets.end);
    return vote != VOTE_ASK_AGAIN;
}

bool sample_needs_records(const struct sample_votes *v)
{
    return !v->is_confirmed && v->weight_against > 0 && v->has_unread_replica;
}

static bool is_refuted(const struct sample_votes *v)
{
    if (v->sample->kind == SAMPLE_BATCH || v->sample->kind == SAMPLE_HEADERS)
        return v->weight_against >= 2;
    return v->weight_against > 0 && (v->n_silent == 0 || (v->has_source && !v->awaits_agreement));
}

enum sample_verdict sample_verdict(const struct sample_votes *v)
{
    if (v->is_confirmed)
        return VERDICT_RIGHT;
    if (is_refuted(v))
        return VERDICT_WRONG;
    if (v->weight_against > 0)
        return v->n_silent > 0 ? VERDICT_OPEN : VERDICT_DISPUTED;
    if (v->n_silent > 0 && !v->has_unread_replica && !(v->has_timed_out && v->has_damaged_replica))
        return VERDICT_OPEN;
    return v->sample->kind == SAMPLE_GAP && !v->may_be_compacted ? VERDICT_WRONG : VERDICT_RIGHT;
}
