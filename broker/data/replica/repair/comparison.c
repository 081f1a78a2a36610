#include "base/cover.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/repair/repair_round.h"
#include "broker/data/replica/tier/tier.h"
#include "broker/data/storage/throttle.h"
#include "log/clean/purges.h"
#include "log/damage/scrub.h"
#include "log/manifest.h"
#include "log/set_aside.h"

enum {
    PIECE_BYTES = 1 << 20,
    KEY_BYTES_MAX = 128 << 20,
    KEY_MEMORY_SHARE = 32, /* of a loop's part of the node's memory, for each comparison */
    PAUSE_MAX_NS = 100 * NS_PER_MS,
    BUSY_PAUSES_MAX = 20 /* in a row, for another task of the log */
};

static void compare_with_next_replica(struct repair_round *r);
static void advance_comparison(struct repair_round *r);
static void search_unshared_gap(struct repair_round *r, int64_t from);

/* Ends the round if it returns NULL. */
static struct partition *partition_or_end(struct repair_round *r)
{
    struct partition *p = round_partition(r);

    if (p && log_damage(p->log)->n == 0 &&
        log_missed_purges_below(p->log) == r->comparison.known.own.missed_purges_below &&
        (!r->options.is_hurried || partition_is_hurried(p)))
        return p;
    round_postpone(r);
    return NULL;
}

/* ---- the other replicas ---- */

static struct opinion *last_opinion(struct repair_round *r)
{
    return &r->comparison.opinions[r->comparison.known.n_others - 1];
}

static int64_t committed_end(const struct partition *p)
{
    return p->rep.hw < log_end(p->log) ? p->rep.hw : log_end(p->log);
}

/* After a crash, the high watermark and the cleaner's checkpoint may lie before what was compacted in an earlier leader epoch. */
static int64_t find_compaction_bound(const struct partition *p)
{
    const bool is_known = epochs_at(log_epochs(p->log), p->rep.hw) == p->rep.leader_epoch;

    if (!p->rep.in_isr)
        return INT64_MAX;
    return is_known ? committed_end(p) : log_end(p->log);
}

static void describe_own_log(struct repair_round *r, const struct partition *p)
{
    struct comparison_case *known = &r->comparison.known;

    known->own = partition_facts(r->ps, p);
    known->own.compacted_below = store_compacted_below(r->ps->store, p->open);
    known->hw = committed_end(p);
    known->compaction_bound = find_compaction_bound(p);
    known->leader = p->rep.leader;
    known->lags = p->rep.role != ROLE_LEADER && follower_lags(p);
    if (known->offsets.first < known->own.start)
        known->offsets.first = known->own.start;
}

/* Returns false if the vote is over. */
static bool turn_to_next_replica(struct repair_round *r, const struct partition *p)
{
    struct comparison_case *known = &r->comparison.known;

    if (known->n_others > 0 && comparison_is_confirmed_by(known, last_opinion(r)))
        return false;
    while (known->n_others < p->rep.n) {
        const struct replica *other = &p->rep.followers[known->n_others++];

        *last_opinion(r) = (struct opinion){.facts = {.id = other->id, .start = -1},
                                            .is_running = other->active,
                                            .fetched_end = p->rep.role == ROLE_LEADER ? other->end : -1};
        if (other->active)
            return true;
    }
    return false;
}

static void ask_replica(struct repair_round *r, struct replica_query query,
                        void (*done)(struct replica_reader *reader))
{
    query.broker = last_opinion(r)->facts.id;
    replica_reader_send(&r->reader, r->partition, query, done);
}

/* Returns false if the replica hasn't answered. Kafka doesn't tell its start each time. */
static bool take_facts(struct repair_round *r)
{
    struct replica_facts *facts = &last_opinion(r)->facts;
    const int64_t start = facts->start;

    *facts = r->reader.facts;
    facts->start = facts->start < 0 ? start : facts->start;
    return facts->has_answered;
}

/* ---- the verdict ---- */

static enum err note_difference(struct exclusive_job *job, struct log *log)
{
    const struct repair_round *r = container_of(job, struct repair_round, job);
    struct refutation refutation = r->comparison.refutation;
    enum err err;

    if (log_start(log) != r->comparison.known.own.start || log_truncations(log) != r->truncations)
        return E_OK;
    if (refutation.exceeds_other_log)
        err = log_set_aside(log, refutation.offsets, refutation.is_outdated ? 0 : refutation.offsets.end,
                            r->set_aside_room);
    else
        err = refutation.has_other_batches ? log_set_aside_if_room(log, refutation.offsets, r->set_aside_room)
                                           : E_OK;
    if (!err)
        log_note_difference(log, refutation.offsets);
    return err;
}

static void on_difference_noted(struct exclusive_job *job, enum err err)
{
    struct repair_round *r = container_of(job, struct repair_round, job);

    if (r->partition)
        r->partition->n_refutations++;
    store_offsets_changed(r->ps->store);
    round_postpone(r);
}

static void refute_log(struct repair_round *r, struct offset_range wrong)
{
    COVER(verification_finds_a_difference);
    r->comparison.refutation = comparison_explain(&r->comparison.known, wrong);
    r->set_aside_room = store_set_aside_room(r->ps->store, r->partition->open);
    r->job = (struct exclusive_job){.queue = DIR_OPEN, .work = note_difference, .done = on_difference_noted};
    exclusive_job_start(&r->job, r->partition->open);
}

static void report_verdict(struct repair_round *r, const struct verdict *v, bool is_scanned)
{
    const struct comparison_case *known = &r->comparison.known;
    struct round_result *result = &r->result;

    result->is_confirmed = v->kind == VERDICT_RIGHT && r->comparison.is_start_right && is_scanned;
    if (!known->own.is_verified)
        result->standing = v->kind == VERDICT_RIGHT     ? STANDING_RIGHT
                           : comparison_is_stuck(known) ? STANDING_STUCK
                                                        : STANDING_OPEN;
    /* Only a replica that has caught up can decide between two compacted logs. */
    result->was_compared =
        is_scanned && !known->awaits_agreement && (!v->has_objection || known->own.may_be_compacted);
    result->contested_end =
        v->has_silent && !known->has_timed_out && v->contested_end == 0 ? INT64_MAX : v->contested_end;
    result->has_progressed |= result->is_confirmed;
    result->needs_all_replicas = v->needs_all_replicas;
    result->was_judged = true;
    result->is_contradicted = v->has_objection && v->kind != VERDICT_RIGHT;
    result->was_costly = v->kind != VERDICT_RIGHT;
    if (v->kind == VERDICT_DISPUTED && !known->own.is_verified)
        result->obstacle = OBSTACLE_DISPUTED;
    else if (result->is_contradicted && !known->awaits_agreement)
        result->obstacle = OBSTACLE_UNDECIDED;
}

/* Records that all other replicas have offloaded would pass unseen, and consumers still read them. */
static void note_uncompared(const struct comparison_case *known, struct partition *p)
{
    int64_t end = known->offsets.end;

    for (const struct opinion *o = known->others; o < known->others + known->n_others; o++)
        if (o->vote == VOTE_FOR && o->facts.start < end)
            end = o->facts.start;
    if (partition_tier(p) && end > partition_tier(p)->end)
        end = partition_tier(p)->end;
    if (end > known->offsets.first && (p->rep.n > 0 || !known->own.is_verified))
        local_tier_note_uncompared(p, end);
}

static void judge_records(struct repair_round *r, struct partition *p)
{
    const struct verdict v = comparison_judge_records(&r->comparison.known);

    if (v.kind == VERDICT_WRONG && v.wrong.first >= log_start(p->log)) {
        refute_log(r, v.wrong);
        return;
    }
    report_verdict(r, &v, log_is_scanned(p->log) && (log_is_verified(p->log) || r->options.scanned_end >= 0));
    if (r->result.is_confirmed) {
        note_uncompared(&r->comparison.known, p);
        if (!log_is_verified(p->log))
            log_set_verified(p->log);
        store_offsets_changed(r->ps->store); /* the next checkpoint saves it */
        watchers_wake_followers(p);
    }
    round_postpone(r);
}

static void on_gap_searched(struct store_task *t, enum err err)
{
    struct repair_round *r = container_of(t, struct repair_round, task);
    const struct offset_range gap = r->comparison.search.gap;

    r->is_task_running = false;
    r->comparison.known.gap = gap;
    if (err)
        round_postpone(r);
    if (err || !partition_or_end(r))
        return;
    if (!range_is_empty(gap) && comparison_skip_equal(&r->comparison.known, gap.first) > gap.first)
        search_unshared_gap(r, gap.first);
    else
        judge_records(r, r->partition);
}

static void search_unshared_gap(struct repair_round *r, int64_t from)
{
    struct comparison *c = &r->comparison;

    if (store_task_may_start(r->partition->open)) {
        gap_search_init(&c->search, r->partition->log, comparison_skip_equal(&c->known, from));
        round_start_task(r, (struct store_task){.task = &c->search.task, .done = on_gap_searched});
    } else {
        round_postpone(r);
    }
}

static void end_vote_on_records(struct repair_round *r, struct partition *p)
{
    struct comparison_case *known = &r->comparison.known;

    if (known->own.is_verified || known->own.may_be_compacted) {
        known->final_gap = log_final_gap(p->log);
        judge_records(r, p);
    } else {
        search_unshared_gap(r, known->offsets.first);
    }
}

/* ---- the records ---- */

static void begin_compare(struct repair_round *r, struct compare_order order)
{
    struct comparison *c = &r->comparison;
    const int64_t key_bytes = io_memory_max(r->ps->io) / r->ps->owner->node->serving->n / KEY_MEMORY_SHARE;

    order.key_bytes = key_bytes < KEY_BYTES_MAX ? key_bytes : KEY_BYTES_MAX;
    c->generation = r->reader.generation;
    c->rewrites = log_rewrites(r->partition->log);
    log_compare_drop(&c->compare);
    log_compare_init(&c->compare, r->partition->log, &order);
    advance_comparison(r);
}

static void on_piece(struct replica_reader *reader)
{
    struct repair_round *r = container_of(reader, struct repair_round, reader);
    struct opinion *o = last_opinion(r);

    if (!partition_or_end(r))
        return;
    if (!take_facts(r)) {
        compare_with_next_replica(r);
    } else if (!reader->piece.is_lacking) {
        if (replica_runs_kafka(&o->facts))
            r->comparison.compare.outdated_by_end = committed_end(r->partition);
        log_compare_supply(&r->comparison.compare, r->partition->log, &reader->piece);
        advance_comparison(r);
    } else if (!o->facts.is_damaged && reader->piece.end < INT64_MAX) { /* it has deleted these offsets */
        o->facts.start = reader->piece.end;
        begin_compare(r, comparison_first_order(&r->comparison.known, &o->facts));
    } else {
        o->vote = VOTE_ABSTAIN;
        compare_with_next_replica(r);
    }
}

static void ask_for_piece(struct repair_round *r, struct partition *p)
{
    const struct log_compare *compare = &r->comparison.compare;
    const bool holds_compaction =
        r->options.holds_compaction && !repair_has_timed_out(r->ps, r->comparison.began_ms);

    if (holds_compaction)
        partition_hold_compaction(r->ps, p);
    ask_replica(r,
                (struct replica_query){.offset = compare->offset,
                                       .max_bytes = PIECE_BYTES,
                                       .holds_compaction = holds_compaction,
                                       .headers_end = log_compare_headers_end(compare, p->log)},
                on_piece);
}

static void on_step_done(struct store_task *t, enum err err)
{
    struct repair_round *r = container_of(t, struct repair_round, task);

    r->is_task_running = false;
    if (err)
        round_postpone(r);
    else
        advance_comparison(r);
}

static void on_pause_ended(struct timer *pause)
{
    advance_comparison(container_of(pause, struct repair_round, comparison.pause));
}

/* Pays for what was read, and returns how long the next read has to wait. */
static int64_t charge_throttle(struct repair_round *r, const struct partition *p)
{
    const struct serving_loop *owner = r->ps->owner;
    const struct throttle_rate rate = throttle_rate(owner->config, C_log_repair_io_max_bytes_per_second);
    struct throttle *throttle = &owner->node->throttles->repairs;
    const int64_t bytes = r->comparison.compare.bytes_read;

    r->comparison.compare.bytes_read = 0;
    if (partition_is_hurried(p) && partition_holds_back_readers(p))
        return 0;
    throttle_add(throttle, &rate, bytes, loop_now(owner->loop));
    return throttle_wait(throttle, &rate, loop_now(owner->loop));
}

static void pause_comparison(struct repair_round *r, int64_t ns, void (*resume)(struct timer *pause))
{
    struct loop *loop = r->ps->owner->loop;

    r->comparison.pause.fire = resume;
    timer_set(loop, &r->comparison.pause, loop_now(loop) + (ns < PAUSE_MAX_NS ? ns : PAUSE_MAX_NS));
}

static void advance_comparison(struct repair_round *r)
{
    struct partition *p = partition_or_end(r);
    struct comparison *c = &r->comparison;
    struct compare_order next;
    int64_t wait_ns;

    if (!p)
        return;
    if (r->reader.generation != c->generation || log_rewrites(p->log) != c->rewrites) {
        r->result.was_rewritten = true;
        compare_with_next_replica(r);
        return;
    }
    if (!c->known.own.is_verified && !c->known.own.may_be_compacted &&
        c->compare.order.depth != COMPARE_KEYS) {
        last_opinion(r)->equal = (struct offset_range){last_opinion(r)->facts.start, c->compare.offset};
        r->result.equal_below = comparison_skip_equal(&c->known, c->known.offsets.first);
    }
    wait_ns = charge_throttle(r, p);
    if (c->compare.result != COMPARE_RUNNING) {
        if (comparison_vote_on_records(&c->known, last_opinion(r), &c->compare, &next))
            compare_with_next_replica(r);
        else
            begin_compare(r, next);
    } else if (wait_ns >= NS_PER_MS) {
        pause_comparison(r, wait_ns, on_pause_ended);
    } else if (log_compare_needs_piece(&c->compare)) {
        ask_for_piece(r, p);
    } else if (store_task_may_start(p->open)) {
        c->n_busy_pauses = 0;
        round_start_task(
            r, (struct store_task){.task = log_compare_step(&c->compare, p->log), .done = on_step_done});
    } else if (c->n_busy_pauses++ < BUSY_PAUSES_MAX) {
        pause_comparison(r, PAUSE_MAX_NS, on_pause_ended);
    } else {
        r->result.was_rewritten = true; /* only a compaction takes that long */
        round_postpone(r);
    }
}

static void on_replica_described(struct replica_reader *reader)
{
    struct repair_round *r = container_of(reader, struct repair_round, reader);

    if (!partition_or_end(r))
        return;
    if (take_facts(r))
        begin_compare(r, comparison_first_order(&r->comparison.known, &last_opinion(r)->facts));
    else
        compare_with_next_replica(r);
}

/* Our high watermark is taken first, so that a replica that is in sync has reached it. */
static void compare_with_next_replica(struct repair_round *r)
{
    const struct offset_range offsets = r->comparison.known.offsets;
    struct partition *p = r->partition;

    describe_own_log(r, p);
    if (offsets.first < offsets.end && turn_to_next_replica(r, p))
        ask_replica(r, (struct replica_query){.offset = offsets.end - 1}, on_replica_described);
    else
        end_vote_on_records(r, p);
}

/* What was appended since the scan has come from memory, and needs no comparison. */
static void begin_vote_on_records(struct repair_round *r, const struct partition *p)
{
    struct comparison_case *known = &r->comparison.known;

    known->n_others = 0;
    if (log_is_verified(p->log)) {
        known->offsets = (struct offset_range){0};
    } else {
        known->offsets.first = known->own.may_be_compacted ? 0 : r->options.equal_below;
        known->offsets.end = partition_unverified_end(p);
    }
    describe_own_log(r, p);
    compare_with_next_replica(r);
}

/* ---- the start ---- */

static void on_start_piece(struct replica_reader *reader);

/* A start that stays open needn't end the round, because the records may show damage. */
static void ask_next_replica_for_start(struct repair_round *r, struct partition *p)
{
    struct comparison *c = &r->comparison;
    struct verdict v;

    if (turn_to_next_replica(r, p)) {
        c->asked_offset = 0;
        ask_replica(r, (struct replica_query){.offset = 0}, on_start_piece);
        return;
    }
    v = comparison_judge_start(&c->known);
    r->result.has_progressed = c->is_start_right = v.kind == VERDICT_RIGHT;
    if (c->is_start_right)
        partition_note_deleted(p, c->known.own.start);
    if (v.kind == VERDICT_WRONG)
        refute_log(r, v.wrong);
    else if (r->options.compares_records)
        begin_vote_on_records(r, p);
    else
        round_postpone(r);
}

/* The first batches don't wait for the throttle. As a rule, they already show a loss. */
static void ask_for_start_piece(struct timer *pause)
{
    struct repair_round *r = container_of(pause, struct repair_round, comparison.pause);
    int64_t wait_ns;

    if (!partition_or_end(r))
        return;
    wait_ns = charge_throttle(r, r->partition);
    if (wait_ns >= NS_PER_MS && last_opinion(r)->expired_below > last_opinion(r)->facts.start)
        pause_comparison(r, wait_ns, ask_for_start_piece);
    else
        ask_replica(r, (struct replica_query){.offset = r->comparison.asked_offset, .max_bytes = PIECE_BYTES},
                    on_start_piece);
}

static void on_start_piece(struct replica_reader *reader)
{
    struct repair_round *r = container_of(reader, struct repair_round, reader);
    struct comparison *c = &r->comparison;

    if (!partition_or_end(r))
        return;
    c->compare.bytes_read += (int64_t)reader->piece.batches.len;
    if (take_facts(r) &&
        !comparison_vote_on_start(&c->known, last_opinion(r), &reader->piece, &c->asked_offset))
        ask_for_start_piece(&c->pause);
    else
        ask_next_replica_for_start(r, r->partition);
}

/* Returns the timestamp below which this log's own retention may have deleted batches. */
static int64_t find_expired_ms(const struct repair_round *r, const struct log *log)
{
    const struct log_config *config = log_settings(log);

    if (partition_tier(r->partition))
        return -1;
    if (config->cleanup_delete && config->retention_bytes >= 0 && log_size(log) >= config->retention_bytes)
        return INT64_MAX;
    return config->cleanup_delete && config->retention_ms >= 0 ? io_wall_ms(r->ps->io) - config->retention_ms
                                                               : -1;
}

/* A broker may be down for days, and thousands of logs would be read again and again. */
static bool would_be_in_vain(const struct repair_round *r, const struct partition *p)
{
    for (int i = 0; i < p->rep.n; i++)
        if (!p->rep.followers[i].active)
            return r->options.needs_all_replicas;
    return false;
}

void comparison_begin(struct repair_round *r)
{
    struct comparison *c = &r->comparison;
    struct partition *p = r->partition;

    *c = (struct comparison){.known = {.others = c->opinions,
                                       .awaits_agreement = r->options.n_failed < AGREEMENT_ROUNDS,
                                       .has_timed_out = r->options.has_timed_out,
                                       .copied_below = r->options.copied_below,
                                       .expired_ms = find_expired_ms(r, p->log),
                                       .starts_within_segment = log_starts_within_segment(p->log)},
                             .is_start_right = !partition_start_is_unconfirmed(p),
                             .began_ms = partitions_now_ms(r->ps)};
    list_init(&c->pause.link);
    describe_own_log(r, p);
    if (c->known.own.agrees && !c->is_start_right)
        ask_next_replica_for_start(r, p);
    else if (c->known.own.agrees && r->options.compares_records && !would_be_in_vain(r, p))
        begin_vote_on_records(r, p);
    else
        round_postpone(r);
}
