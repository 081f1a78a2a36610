#include "broker/data/replica/repair/repair_attempt.h"
#include "base/cover.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/repair/repair.h"
#include "broker/data/storage/throttle.h"
#include "log/damage/scrub.h"
#include "log/manifest.h"
#include "log/set_aside.h"

static void end_attempt(struct repair_attempt *r)
{
    r->partition = NULL;
    replica_reader_release(&r->reader);
    r->done(r);
}

void attempt_postpone(struct repair_attempt *r)
{
    r->result.may_succeed_later = r->result.was_interrupted = true;
    end_attempt(r);
}

struct partition *attempt_partition(const struct repair_attempt *r)
{
    struct partition *p = r->partition;

    if (!p || log_is_lent(p->log) || log_is_offline(p->log))
        return NULL;
    return p->rep.leader_epoch == r->leader_epoch && log_truncations(p->log) == r->truncations ? p : NULL;
}

void attempt_start_task(struct repair_attempt *r, struct store_task task)
{
    r->task = task;
    r->is_task_running = true;
    store_task_start(r->ps->store, r->partition->open, &r->task);
}

int64_t attempt_charge_throttle(struct repair_attempt *r, int64_t bytes)
{
    const struct serving_loop *owner = r->ps->owner;
    const struct throttle_rate rate = throttle_rate(owner->config, C_log_repair_io_max_bytes_per_second);
    struct throttle *throttle = &owner->node->throttles->repairs;

    throttle_add(throttle, &rate, bytes, loop_now(owner->loop));
    return throttle_wait(throttle, &rate, loop_now(owner->loop));
}

static void examine_log(struct replica_reader *reader);
static void repair_next_segment(struct repair_attempt *r, int64_t from);
static void find_damaged_segment(struct msg *step);
static void ask_next_replica(struct repair_attempt *r);
static void on_replica_described(struct replica_reader *reader);
static void on_epoch_probed(struct replica_reader *reader);
static void on_replicas_asked(struct repair_attempt *r, struct partition *p);
static void try_next_rewrite(struct repair_attempt *r);
static enum err prepare_log(struct exclusive_job *job, struct log *log);
static void on_log_prepared(struct exclusive_job *job, enum err err);
static int64_t pause_rewrite(struct store_task *t);
static void on_piece(struct replica_reader *reader);
static void on_rewrite_done(struct store_task *t, enum err err);
static void end_rewrite(struct repair_attempt *r);
static void fail_rewrite(struct repair_attempt *r, enum repair_outcome outcome);
static enum err finish_log(struct exclusive_job *job, struct log *log);
static void on_log_finished(struct exclusive_job *job, enum err err);

/* ---- step 1: find the next damaged segment ---- */

void repair_attempt_begin(struct repair_attempt *r, struct partition *p,
                          const struct attempt_options *options)
{
    ASSERT(!r->partition && !r->is_task_running);
    r->result = (struct attempt_result){0};
    r->partition = p;
    r->options = *options;
    r->leader_epoch = p->rep.leader_epoch;
    r->truncations = log_truncations(p->log);
    /* A read at this log's end makes the leader check the batch that it has sent with a wrong CRC. */
    if (options->alerts_leader && p->rep.role == ROLE_FOLLOWER)
        replica_reader_send(&r->reader, p,
                            (struct replica_query){.broker = p->rep.leader, .offset = log_end(p->log)},
                            examine_log);
    else
        examine_log(&r->reader);
}

/* Damage is repaired first. Only a log without damage can be verified. */
static void examine_log(struct replica_reader *reader)
{
    struct repair_attempt *r = container_of(reader, struct repair_attempt, reader);
    struct partition *p = attempt_partition(r);

    if (p && log_damage(p->log)->n == 0 && !log_is_verified(p->log))
        unverified_begin_attempt(r);
    else
        repair_next_segment(r, 0);
}

/* Goes on in a later callback, so that many segments that can't be repaired don't block the loop. */
static void repair_next_segment(struct repair_attempt *r, int64_t from)
{
    r->wanted = from;
    loop_post(r->ps->owner->loop, &r->step, find_damaged_segment);
}

/* Begins to repair the first damage from r->wanted on, or ends the attempt if there is none. */
static void find_damaged_segment(struct msg *step)
{
    struct repair_attempt *r = container_of(step, struct repair_attempt, step);
    const struct partition *p = attempt_partition(r);

    if (!p) {
        attempt_postpone(r);
        return;
    }
    const int64_t first = max(ranges_next(log_damage(p->log), r->wanted).first, r->wanted);

    if (first < log_end(p->log))
        attempt_ask_replicas(r, repair_offsets_to_replace(p->log, first), first);
    else
        end_attempt(r);
}

/* ---- step 2: ask the other replicas what they have ---- */

void attempt_ask_replicas(struct repair_attempt *r, struct offset_range offsets, int64_t wanted)
{
    const struct partition *p = r->partition;
    const struct ranges *damage = log_damage(p->log);
    const struct offset_range skip = {max(r->options.skip.first, wanted),
                                      min(r->options.skip.end, offsets.end)};

    r->repair = (struct repair_case){.own = partition_facts(r->ps, p),
                                     .others = r->others,
                                     .leader = p->rep.leader,
                                     .lags = p->rep.role != ROLE_LEADER && follower_lags(p),
                                     .hw = p->rep.hw,
                                     .offsets = offsets,
                                     .recovered_tail = log_recovered_tail(p->log),
                                     .damage_end = damage->n > 0 ? damage->v[damage->n - 1].end : offsets.end,
                                     .skip = ranges_overlap(damage, skip) ? skip : (struct offset_range){0},
                                     .awaits_agreement = r->options.n_failed < AGREEMENT_ATTEMPTS,
                                     .is_reelected = r->options.is_reelected,
                                     .is_retry = r->options.is_retry};
    r->wanted = wanted;
    r->sets_aside = false;
    r->tries = (struct repair_tries){0};
    ask_next_replica(r);
}

/* Asks the next running replica about its log. The answer leads back here, until all replicas are asked. */
static void ask_next_replica(struct repair_attempt *r)
{
    struct partition *p = attempt_partition(r);

    while (p && r->repair.n_others < p->rep.n) {
        const struct replica *other = &p->rep.followers[r->repair.n_others];

        if (other->active) {
            replica_reader_send(&r->reader, p,
                                (struct replica_query){.broker = other->id, .offset = r->wanted},
                                on_replica_described);
            return;
        }
        r->others[r->repair.n_others++] = (struct replica_facts){.id = other->id};
    }
    on_replicas_asked(r, p);
}

/* Returns the offset at which the leader compares its leader epoch with that of a follower whose log may have
 * diverged, or -1 if it needn't. That is the first offset whose epoch the leader knows. If both have the same
 * epoch there, the follower can supply the earlier offsets. */
static int64_t find_probe_offset(const struct repair_attempt *r, const struct partition *p,
                                 const struct replica_facts *other)
{
    const struct epochs *known = log_epochs(p->log);

    const bool is_doubtful_source = other->has_offset && !other->agrees;

    if (p->rep.role != ROLE_LEADER || !is_doubtful_source || known->n == 0)
        return -1;
    return known->v[0].start > r->wanted ? known->v[0].start : -1;
}

/* Keeps one replica's answer, together with what this broker knows of that replica. */
static void on_replica_described(struct replica_reader *reader)
{
    struct repair_attempt *r = container_of(reader, struct repair_attempt, reader);
    const struct partition *p = attempt_partition(r);
    const struct replica *other = p ? replication_follower(&p->rep, reader->facts.id) : NULL;
    const struct replica_query probe = {.broker = reader->facts.id,
                                        .offset = p ? find_probe_offset(r, p, &reader->facts) : -1};

    reader->facts.is_running = true;
    reader->facts.fetched_end = other && p->rep.role == ROLE_LEADER ? other->end : -1;
    reader->facts.may_take_over = p && partition_may_hand_over_to(r->ps, p, reader->facts.id);
    r->others[r->repair.n_others++] = reader->facts;
    if (probe.offset >= 0)
        replica_reader_send(reader, p, probe, on_epoch_probed);
    else
        ask_next_replica(r);
}

/* If the other replica's batch has the leader epoch that this log has at the same offset, the two logs are
 * equal up to there. */
static void on_epoch_probed(struct replica_reader *reader)
{
    struct repair_attempt *r = container_of(reader, struct repair_attempt, reader);
    const struct partition *p = attempt_partition(r);
    struct batch_view v;

    const bool has_batch = p && batch_view(reader->piece.batches, &v) == E_OK;

    if (has_batch && v.leader_epoch >= 0 && v.leader_epoch == epochs_at(log_epochs(p->log), v.last_offset))
        r->others[r->repair.n_others - 1].shared_below = v.last_offset + 1;
    ask_next_replica(r);
}

/* Deletes the records that all other replicas have deleted. Returns true if these include the wanted offset,
 * which then needs no repair. A tiered partition deletes nothing, because its replicas may only have
 * offloaded the records. */
static bool delete_as_others_have(struct repair_attempt *r, struct partition *p)
{
    const int64_t end = repair_find_deleted_end(&r->repair);

    if (end <= r->wanted || partition_tier(p) || partition_delete_local_records(p, end))
        return false;
    TRACE(r->ps->io, damage_deleted, log_name(p->log), (long long)end);
    r->result.has_progressed = true;
    return true;
}

/* Acts on the answers: unverified.c goes on with a log without damage, and a damaged segment gets its first
 * rewrite. `p` is NULL if the attempt has to end. */
static void on_replicas_asked(struct repair_attempt *r, struct partition *p)
{
    repair_rank_sources(r->others, r->repair.n_others);
    if (p && r->repair.own.is_damaged && !log_is_verified(p->log))
        unverified_note_better_logs(r, p);
    if (!r->repair.own.is_damaged)
        unverified_on_replicas_asked(r);
    else if (p && p->rep.role == ROLE_LEADER && delete_as_others_have(r, p))
        attempt_postpone(r);
    else
        try_next_rewrite(r);
}

/* ---- step 3: choose a method, and prepare the log ---- */

/* Tries the next method for the damaged segment. If none is left, notes what a later attempt can hope for,
 * and goes on to the next segment. */
static void try_next_rewrite(struct repair_attempt *r)
{
    struct partition *p = attempt_partition(r);

    if (p && repair_choose(&r->repair, &r->tries, &r->order, r->sources)) {
        attempt_start_rewrite(r);
        return;
    }
    r->result.may_succeed_later |= repair_may_succeed_later(&r->repair, &r->tries);
    for (const struct replica_facts *other = r->others; other < r->others + r->repair.n_others; other++) {
        r->result.has_repairing_source |= other->is_repairing;
        if (other->has_answered && !other->is_damaged && !replica_runs_kafka(other))
            r->result.intact_end = max(r->result.intact_end, other->end);
    }
    if (p && r->options.n_failed >= AGREEMENT_ATTEMPTS && !r->result.obstacle)
        r->result.obstacle = OBSTACLE_NO_SOURCE;
    repair_next_segment(r, r->repair.offsets.end);
}

void attempt_start_rewrite(struct repair_attempt *r)
{
    struct partition *p = r->partition;

    r->order.loaded_end = p->from_disk.end;
    r->set_aside_room = store_set_aside_room(r->ps->store, p->open);
    r->job = (struct exclusive_job){.queue = DIR_OPEN, .work = prepare_log, .done = on_log_prepared};
    exclusive_job_start(&r->job, p->open);
}

/* Runs in the pool. Prepares the log for the rewrite, and saves the records that could otherwise be lost:
 * segments that a copy replaces, and offsets that are skipped without the operator's word. After a power cut,
 * the skipped bytes may be the last copy of a record. */
static enum err prepare_log(struct exclusive_job *job, struct log *log)
{
    const struct repair_attempt *r = container_of(job, struct repair_attempt, job);
    const enum err err = repair_prepare(log, &r->order);
    const bool skips_unasked = !range_is_empty(r->order.skip) && range_is_empty(r->repair.skip);

    if (err)
        return err;
    if (r->sets_aside)
        return log_set_aside_if_room(log, r->order.offsets, r->set_aside_room);
    if (skips_unasked)
        return log_set_aside(log, r->order.skip, 0, r->set_aside_room);
    return E_OK;
}

/* Starts the task that writes the new segments. The preparing job has canceled the log's other tasks. If
 * another task has begun since, the next attempt tries again. */
static void on_log_prepared(struct exclusive_job *job, enum err err)
{
    struct repair_attempt *r = container_of(job, struct repair_attempt, job);
    struct partition *p = attempt_partition(r);

    if (!err && r->sets_aside)
        r->result.set_aside_below = r->order.offsets.end;
    if (err || !p || !store_task_may_start(p->open)) {
        fail_rewrite(r, err == E_FULL ? OUTCOME_NO_SPACE : OUTCOME_INTERRUPTED);
        return;
    }
    r->rewrite = repair_new(p->log, &r->order);
    r->supplier = p->rep.self; /* until another replica sends batches */
    r->generation = -1;
    r->throttled_bytes = 0;
    /* A compacted log is copied in one rewrite, which may take longer than the time between two expired
     * segments. So retention must wait, or it would interrupt the copy each time. */
    const bool copies_compacted_log = r->order.method == REPAIR_COPY && r->order.accepts_gaps;

    attempt_start_task(r, (struct store_task){.task = repair_task(r->rewrite),
                                              .pause_ns = pause_rewrite,
                                              .done = on_rewrite_done,
                                              .delays_retention = copies_compacted_log});
}

/* ---- step 4: write the new segments ---- */

/* Called between the steps of the rewrite's task. Returns how long the task pauses: for the throttle, or
 * until on_piece() has brought the batches that the task needs next. */
static int64_t pause_rewrite(struct store_task *t)
{
    struct repair_attempt *r = container_of(t, struct repair_attempt, task);
    struct replica_query query = {.max_bytes = PIECE_BYTES,
                                  .holds_compaction = r->order.method == REPAIR_COPY};
    const int64_t wait_ns = attempt_charge_throttle(r, repair_bytes_written(r->rewrite) - r->throttled_bytes);
    int source;

    r->throttled_bytes = repair_bytes_written(r->rewrite);
    if (!repair_needs(r->rewrite, &source, &query.offset))
        return repair_outcome(r->rewrite) == OUTCOME_INSTALLED ? 0 : wait_ns;
    query.broker = r->sources[source];
    if (!r->reader.is_reading)
        replica_reader_send(&r->reader, r->partition, query, on_piece);
    return INT64_MAX;
}

/* If the source was compacted between two pieces of a copy, the first piece may have had a key's value, and
 * the second piece no longer that key's tombstone. */
bool attempt_accept_source(struct repair_attempt *r)
{
    const bool was_rewritten = r->generation >= 0 && r->reader.generation != r->generation;
    const bool may_mix_versions = r->order.method == REPAIR_COPY && was_rewritten;

    r->generation = r->reader.generation;
    return repair_may_use_source(&r->order, &r->reader.facts) && !may_mix_versions;
}

/* Gives a source's response to the rewrite's task, and resumes that task. Cancels the task if the attempt has
 * to end, or if the source no longer qualifies. */
static void on_piece(struct replica_reader *reader)
{
    struct repair_attempt *r = container_of(reader, struct repair_attempt, reader);

    if (!r->is_task_running) {
        end_rewrite(r);
    } else if (!attempt_partition(r) || store_task_is_canceled(&r->task) || !attempt_accept_source(r)) {
        store_task_cancel(r->job.open);
    } else {
        if (!reader->piece.is_lacking)
            r->supplier = reader->facts.id;
        for (struct replica_facts *other = r->others; other < r->others + r->repair.n_others; other++)
            if (other->id == reader->facts.id) {
                other->is_repairing |= reader->facts.is_repairing; /* this read may have found damage */
                reader->piece.shared_below = other->shared_below;
            }
        repair_supply(r->rewrite, &reader->piece);
        store_task_resume(&r->task);
    }
}

static void on_rewrite_done(struct store_task *t, enum err err)
{
    struct repair_attempt *r = container_of(t, struct repair_attempt, task);

    r->is_task_running = false;
    end_rewrite(r);
}

/* ---- step 5: finish the rewrite ---- */

/* Continues when both the rewrite's task and its last read have ended. The log must take over the segments
 * that the task has swapped in, even if the leader has changed since. */
static void end_rewrite(struct repair_attempt *r)
{
    const enum repair_outcome outcome = repair_outcome(r->rewrite);

    if (r->is_task_running || r->reader.is_reading)
        return;
    if (outcome == OUTCOME_INSTALLED && r->partition) {
        r->job = (struct exclusive_job){.queue = DIR_OPEN, .work = finish_log, .done = on_log_finished};
        exclusive_job_start(&r->job, r->partition->open);
        return;
    }
    repair_drop(r->rewrite);
    fail_rewrite(r, r->partition ? outcome : OUTCOME_INTERRUPTED);
}

/* Goes on after a rewrite that has changed nothing. Damage may yield to another method, but the copy of an
 * unverified log has to wait for the next attempt. */
static void fail_rewrite(struct repair_attempt *r, enum repair_outcome outcome)
{
    if (outcome == OUTCOME_NO_SPACE)
        r->result.obstacle = OBSTACLE_NO_SPACE;
    r->result.was_costly |= outcome != OUTCOME_INTERRUPTED;
    repair_note_failure(&r->tries, outcome);
    r->result.was_interrupted |= r->tries.was_interrupted;
    if (r->repair.own.is_damaged)
        try_next_rewrite(r);
    else
        attempt_postpone(r);
}

/* Runs in the pool. Brings the log's producers and indexes in line with the new segments. */
static enum err finish_log(struct exclusive_job *job, struct log *log)
{
    return repair_finish(container_of(job, struct repair_attempt, job)->rewrite, log);
}

/* Tells the operator what a rewrite has achieved. */
static void log_success(const struct repair_attempt *r, const struct log *log)
{
    const struct offset_range skip = r->order.skip;
    const struct offset_range offsets = r->order.offsets;
    const int64_t damage_end = min(r->repair.damage_end, offsets.end);

    if (!r->repair.own.is_damaged)
        TRACE(r->ps->io, log_copied, log_name(log), (long long)offsets.first, (long long)offsets.end - 1,
              r->supplier);
    else if (repair_has_skipped(r->rewrite) && range_is_empty(r->repair.skip))
        TRACE(r->ps->io, unreplicated_offsets_skipped, log_name(log), (long long)skip.first,
              (long long)skip.end - 1);
    else if (repair_has_skipped(r->rewrite))
        TRACE(r->ps->io, damage_skipped, log_name(log), (long long)skip.first, (long long)skip.end - 1);
    else
        TRACE(r->ps->io, damage_repaired, log_name(log), (long long)r->wanted, (long long)damage_end - 1,
              r->supplier);
}

/* Ends a rewrite that has replaced segments, and goes on with the damage after them. */
static void on_log_finished(struct exclusive_job *job, enum err err)
{
    struct repair_attempt *r = container_of(job, struct repair_attempt, job);
    const bool was_only_unverified = !r->repair.own.is_damaged;
    /* After a copy of an unverified log, or of a whole compacted log, the earlier batches all equal the
     * source's. */
    const bool is_checked_from_start = r->order.accepts_gaps || was_only_unverified;

    if (!err && r->partition)
        log_success(r, r->partition->log);
    if (r->partition && was_only_unverified)
        r->partition->n_corrections++;
    if (!err && r->order.method == REPAIR_COPY && is_checked_from_start)
        r->result.checked_below = r->order.offsets.end;
    r->result.has_progressed |= !err;
    r->result.may_succeed_later = true; /* finishing reads the log, and may have found more damage */
    repair_drop(r->rewrite);
    repair_next_segment(r, r->order.offsets.end);
}

/* ---- start and stop ---- */

void repair_attempt_init(struct repair_attempt *r, struct partitions *ps,
                         void (*done)(struct repair_attempt *r))
{
    *r = (struct repair_attempt){.ps = ps, .done = done};
    replica_reader_init(&r->reader, ps);
}

void repair_attempt_forget_partition(struct repair_attempt *r)
{
    if (r->is_task_running)
        store_task_cancel(r->partition->open);
    r->partition = NULL;
}

void repair_attempt_stop(struct repair_attempt *r, struct msg *call)
{
    ASSERT(!r->partition);
    replica_reader_stop(&r->reader, call);
}
