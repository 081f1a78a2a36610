#include "broker/replica/comparison_rules.h"
#include "base/check.h"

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
