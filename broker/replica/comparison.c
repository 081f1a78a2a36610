#include "base/cover.h"
#include "broker/replica/partitions_internal.h"
#include "broker/replica/repair_round.h"
#include "broker/storage/throttle.h"
#include "log/damage/scrub.h"
#include "log/manifest.h"

enum {
    PIECE_BYTES = 1 << 20,
    QUIET_ROUNDS = 30 /* about 10 minutes, in which a difference usually ends by itself */
};

static void ask_for_next_vote(struct repair_round *r);
static void on_vote(struct replica_reader *reader);
static void compare_headers(struct repair_round *r, struct partition *p);

static void ask_for_vote(struct repair_round *r, int32_t broker)
{
    const struct sample_votes *v = &r->votes;
    const struct replica_query query = {.broker = broker,
                                        .offset = r->asked_offset,
                                        .max_bytes = v->reads_records || v->checks_expiry ? PIECE_BYTES : 0,
                                        .headers_end =
                                            v->sample->kind == SAMPLE_HEADERS ? v->sample->offsets.end : 0,
                                        .headers_crc = v->headers_crc};

    replica_reader_send(&r->reader, r->partition, query, on_vote);
}

static void on_vote(struct replica_reader *reader)
{
    struct repair_round *r = container_of(reader, struct repair_round, reader);
    const struct partition *p = round_partition(r);

    r->silent |= (uint64_t)!reader->facts.has_answered << (r->n_voted - 1);
    if (p && !sample_count_vote(&r->votes, &reader->facts, &reader->piece, &r->asked_offset)) {
        ask_for_vote(r, reader->facts.id);
        return;
    }
    ask_for_next_vote(r);
}

/* Returns the timestamp below which this log's own retention may have deleted batches. */
static int64_t find_expired_ms(const struct repair_round *r, const struct log *log)
{
    const struct log_config *config = log_settings(log);

    if (config->cleanup_delete && config->retention_bytes >= 0 && log_size(log) >= config->retention_bytes)
        return INT64_MAX;
    return config->cleanup_delete && config->retention_ms >= 0 ? io_wall_ms(r->ps->io) - config->retention_ms
                                                               : -1;
}

static void begin_vote(struct repair_round *r, const struct partition *p)
{
    const struct log_sample *s = &r->samples.v[r->n_judged];

    r->n_voted = 0;
    r->votes = (struct sample_votes){.sample = s,
                                     .is_verified = log_is_verified(p->log),
                                     .has_timed_out = r->options.has_timed_out,
                                     .may_be_compacted = partition_facts(r->ps, p).may_be_compacted,
                                     .awaits_agreement = r->options.n_failed < AGREEMENT_ROUNDS};
    if (s->kind == SAMPLE_START) {
        r->votes.expired_ms = find_expired_ms(r, p->log);
        r->votes.is_confirmed = partition_confirmed_start(p) >= s->offsets.end;
    }
}

static enum err note_difference(struct log_job *job, struct log *log)
{
    const struct repair_round *r = container_of(job, struct repair_round, job);
    struct offset_range offsets = r->votes.sample->offsets;

    if (r->votes.sample->kind == SAMPLE_START)
        offsets.first = r->votes.start;
    if (log_start(log) == r->sampled_start && log_truncations(log) == r->truncations)
        log_note_difference(log, offsets);
    return E_OK;
}

static void on_difference_noted(struct log_job *job, enum err err)
{
    struct repair_round *r = container_of(job, struct repair_round, job);

    store_offsets_changed(r->ps->store);
    round_postpone(r);
}

/* Returns false if the vote on the sample is over. */
static bool ask_next_voter(struct repair_round *r, const struct partition *p)
{
    while (!r->votes.is_confirmed && r->n_voted < p->rep.n) {
        const bool is_silent = r->silent >> r->n_voted & 1;
        const struct replica *other = &p->rep.followers[r->n_voted++];

        r->asked_offset = sample_offset(r->votes.sample);
        if (other->active && !is_silent) {
            ask_for_vote(r, other->id);
            return true;
        }
        r->votes.n_silent++;
    }
    return false;
}

/* Returns false if the sample shows damage. Wrong gaps or headers of a compacted log don't: the others may only be less compacted. */
static bool judge_sample(struct repair_round *r)
{
    const struct sample_votes *v = &r->votes;
    const enum sample_verdict verdict = sample_verdict(v);
    const bool may_be_compaction = !v->is_verified && v->may_be_compacted &&
                                   (v->sample->kind == SAMPLE_GAP || v->sample->kind == SAMPLE_HEADERS);

    if (verdict == VERDICT_RIGHT && v->sample->kind == SAMPLE_START)
        partition_note_deleted(r->partition, v->sample->offsets.end);
    r->n_right += verdict == VERDICT_RIGHT;
    if (verdict != VERDICT_RIGHT && v->weight_against > 0) {
        r->result.has_objection = true;
        if (v->sample->kind == SAMPLE_GAP)
            r->result.contested_end = v->contested_end;
        r->has_contested_batch |=
            v->sample->kind == SAMPLE_BATCH || (v->sample->kind == SAMPLE_HEADERS && !may_be_compaction);
    }
    if (verdict == VERDICT_DISPUTED && !v->is_verified)
        r->result.obstacle = OBSTACLE_DISPUTED;
    if (verdict != VERDICT_WRONG)
        return true;
    COVER(verification_finds_a_difference);
    if (!may_be_compaction)
        return false;
    r->difference = v->sample->offsets;
    return true;
}

static void end_verification(struct repair_round *r, struct partition *p)
{
    const bool are_all_right = r->n_right == r->samples.n;

    if (r->stage == STAGE_START) {
        r->result.has_progressed = are_all_right;
        round_postpone(r);
        return;
    }
    if (are_all_right && r->stage == STAGE_SAMPLES && p->rep.n > 0 && !r->options.is_copy) {
        compare_headers(r, p);
        return;
    }
    if (r->options.has_timed_out && !r->result.has_objection)
        log_permit_compaction(p->log);
    r->result.is_confirmed = are_all_right;
    r->result.was_costly = r->stage == STAGE_HEADERS && !are_all_right;
    r->result.was_compared = !r->has_contested_batch && r->options.n_failed >= AGREEMENT_ROUNDS;
    if (r->result.is_confirmed && !log_is_verified(p->log)) {
        log_set_verified(p->log);
        store_offsets_changed(r->ps->store); /* the next checkpoint saves it */
        watchers_wake_followers(p);
    }
    if (r->result.has_objection && !r->result.obstacle && r->options.n_failed >= QUIET_ROUNDS)
        r->result.obstacle = OBSTACLE_UNDECIDED;
    if (r->difference.first < r->difference.end && r->difference.first >= log_start(p->log))
        round_begin_repair(r, r->difference, r->difference.first);
    else
        round_postpone(r);
}

/* A sample that stays open doesn't end the round, because a later one may show damage. */
static void ask_for_next_vote(struct repair_round *r)
{
    struct partition *p = round_partition(r);

    if (!p || log_damage(p->log)->n > 0) {
        round_postpone(r);
        return;
    }
    while (r->n_judged < r->samples.n) {
        if (r->votes.sample != &r->samples.v[r->n_judged])
            begin_vote(r, p);
        if (ask_next_voter(r, p))
            return;
        if (sample_needs_records(&r->votes)) {
            begin_vote(r, p);
            r->votes.reads_records = true;
        } else if (judge_sample(r)) {
            r->n_judged++;
        } else {
            r->job =
                (struct log_job){.queue = DIR_OPEN, .work = note_difference, .done = on_difference_noted};
            store_run(r->ps->store, p->open, &r->job);
            return;
        }
    }
    end_verification(r, p);
}

static void on_samples_taken(struct store_task *t, enum err err)
{
    struct repair_round *r = container_of(t, struct repair_round, task);

    r->is_task_running = false;
    if (err)
        round_postpone(r);
    else
        ask_for_next_vote(r);
}

static void take_samples(struct repair_round *r)
{
    if (store_task_may_start(r->partition->open))
        round_start_task(r, (struct store_task){.task = &r->samples.task, .done = on_samples_taken});
    else
        round_postpone(r);
}

/* What was appended since the load has come from memory, and needs no comparison. */
static void compare_headers(struct repair_round *r, struct partition *p)
{
    const bool is_tail = log_is_verified(p->log);

    r->stage = STAGE_HEADERS;
    r->n_judged = r->n_right = 0;
    r->votes.sample = NULL;
    vector_drop(r->ps->heap, &r->samples);
    log_samples_init_headers(&r->samples, p->log,
                             (struct offset_range){is_tail ? r->options.tail : 0, p->from_disk.end},
                             !is_tail && partition_facts(r->ps, p).may_be_compacted);
    take_samples(r);
}

void comparison_begin(struct repair_round *r, struct partition *p)
{
    r->stage = log_is_scanned(p->log) ? STAGE_SAMPLES : STAGE_START;
    r->n_judged = r->n_right = 0;
    r->has_contested_batch = false;
    r->difference = (struct offset_range){0};
    r->silent = 0;
    r->votes.sample = NULL;
    r->sampled_start = log_start(p->log);
    if (log_is_verified(p->log))
        log_samples_init_at(&r->samples, p->log, p->from_disk.end > 0 ? p->from_disk.end - 1 : 0);
    else
        log_samples_init(&r->samples, p->log);
    if (!partition_agrees_with_leader(p))
        round_postpone(r);
    else if (p->rep.n == 0 || r->stage == STAGE_START)
        ask_for_next_vote(r);
    else
        take_samples(r);
}
