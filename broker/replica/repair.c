#include "broker/replica/repair.h"
#include "broker/node/reports.h"
#include "broker/peer/backoff.h"
#include "broker/peer/channel.h"
#include "broker/replica/kafka_source.h"
#include "broker/replica/partitions_internal.h"
#include "broker/storage/tasks.h"
#include "log/clean/clean.h"
#include "log/damage/repair.h"
#include "proto_gen.h"

enum {
    RETRY_FIRST_MS = 50,
    RETRY_MAX_MS = 30000,
    STUCK_PAUSE_FACTOR = 10, /* after a stuck round, the back-off may grow to this multiple of its duration */
    TIMEOUT_MS = 10000,
    PIECE_BYTES = 1 << 20,
    LARGE_BATCH_SHARE = 4, /* a response may take 1/4 of the memory, because its first batch comes whole */
    OPERATOR = -1          /* as a source */
};

/* A replica that is damaged, or whose leader is. */
struct damaged_replica {
    struct repairer *repairer;
    struct partition *partition;
    struct list due; /* in repairer.due, unless it waits for `backoff` */
    struct backoff backoff;
    int64_t found_ms;
    enum repair_state state;
    enum replica_damage reported;
    enum repair_obstacle logged;
    struct offset_range skip; /* the operator's; empty: none */
    bool alerts_leader;
    bool is_stuck; /* repairer.is_stuck of its last round */
};

struct repairer {
    struct partitions *ps;
    struct channel *channel; /* NULL: nothing was sent yet */
    struct list due;
    struct msg step;
    struct msg *stopped; /* NULL: it isn't stopping */
    uint64_t n_found;    /* partitions_damage_found() */

    /* The round. Exactly one call, job or task is under way, but a task may wait for a call. */
    bool is_busy;
    struct damaged_replica *replica; /* NULL: its partition is gone */
    int32_t leader_epoch;
    int n_asked;          /* replicas */
    int32_t source;       /* a broker, or OPERATOR */
    int64_t began;        /* loop time */
    bool has_failed;      /* a replica wasn't asked, or couldn't supply what it may have */
    bool was_interrupted; /* a replica has some of the offsets, but its pass didn't get to the end */
    bool is_stuck;        /* a pass has restored nothing, and would do the same again */
    struct node_call call;
    struct arena arena;
    bool is_calling;
    void (*on_read)(struct node_call *call);
    const struct ReadReplicaRequest *read;
    struct log_job job;

    /* The pass. */
    struct repair *pass;
    struct store_task task;
    bool is_task_running;
    int64_t generation; /* of the source's log; -1: not known yet */
};

static void ask_next_source(struct repairer *rr);

/* Returns NULL if the round has to end. */
static struct partition *round_partition(const struct repairer *rr)
{
    struct partition *p = rr->replica && !rr->stopped ? rr->replica->partition : NULL;

    return p && p->rep.leader_epoch == rr->leader_epoch && !log_directory(p->log)->offline ? p : NULL;
}

static bool is_damaged(const struct partition *p)
{
    return log_damage(p->log)->n > 0;
}

int64_t partition_damaged_from(const struct partition *p, int64_t end)
{
    int64_t first = ranges_next(log_damage(p->log), end - 1).first;

    return first < end ? first : -1;
}

bool partition_has_damaged_end(const struct partition *p)
{
    return partition_damaged_from(p, log_end(p->log)) >= 0;
}

static bool has_damage_in(const struct partition *p, struct offset_range range)
{
    return range.first < range.end && ranges_next(log_damage(p->log), range.first).first < range.end;
}

static bool is_skipping(const struct repairer *rr, const struct partition *p)
{
    return p->rep.role == ROLE_LEADER && has_damage_in(p, rr->replica->skip);
}

static void note_interruption(struct repairer *rr)
{
    rr->has_failed = rr->was_interrupted = true;
}

bool replica_has_all_committed(const struct partitions *ps, const struct partition *p, int32_t broker)
{
    const struct image_partition *ip = partition_in_image(ps, p);

    return ip && (ids_has(partition_isr(ip), broker) || ids_has(partition_elr(ip), broker));
}

/* A member of the ELR can't compare its log with a leader that yields to it. But it should be whole before it is elected. */
static bool may_copy_committed(const struct partitions *ps, const struct partition *p)
{
    return partition_agrees_with_leader(p) ||
           (p->rep.role == ROLE_FOLLOWER && replica_has_all_committed(ps, p, p->rep.self));
}

bool partition_may_have_lost_epoch(const struct partitions *ps, const struct partition *p, int32_t follower,
                                   int32_t last_epoch, int64_t end)
{
    int64_t damaged = partition_damaged_from(p, end);
    /* The previous leader had everything that was committed before this epoch. A log that ends in its epoch is a part of its log. */
    bool has_previous_log =
        last_epoch == p->rep.leader_epoch - 1 && p->rep.role == ROLE_LEADER && end <= p->rep.epoch_start_hw;

    return damaged >= 0 && damaged <= p->rep.hw &&
           (has_previous_log || replica_has_all_committed(ps, p, follower));
}

/* ---- calls to a source ---- */

/* A leader that has lost epochs can't see where a follower has diverged. So only a source in the ISR or the ELR is sure to have our
 * records below the high watermark. Other sources get -1. */
static int64_t high_watermark_for_source(const struct repairer *rr, const struct partition *p)
{
    return partition_agrees_with_leader(p) && replica_has_all_committed(rr->ps, p, rr->source) ? p->rep.hw
                                                                                               : -1;
}

/* Kafka can't be asked to hold its compaction. But it keeps a tombstone for delete.retention.ms after it has removed the values, so pieces
 * that are read within half that time belong to one generation. */
static void on_fetched_from_kafka(struct node_call *call)
{
    struct repairer *rr = container_of(call, struct repairer, call);
    const struct partition *p = round_partition(rr);
    struct ReadReplicaResponse *out = p && !call->err ? kafka_source_response(&rr->arena, call->out) : NULL;

    if (out)
        out->generation = (loop_now(rr->ps->owner->loop) - rr->began) / NS_PER_MS /
                          (log_settings(p->log)->delete_retention_ms / 2 + 1);
    call->out = out;
    rr->on_read(call);
}

/* Kafka doesn't tell whether its log agrees with the leader's, so only a member of the ISR or the ELR will do. */
static void fetch_if_source_is_kafka(struct node_call *call)
{
    struct repairer *rr = container_of(call, struct repairer, call);
    const struct partition *p = round_partition(rr);

    if (call->err != E_UNSUPPORTED_VERSION || !p || !is_damaged(p) ||
        !replica_has_all_committed(rr->ps, p, rr->source)) {
        rr->on_read(call);
        return;
    }
    *call = (struct node_call){.to = call->to,
                               .api_key = API_Fetch,
                               .version_min = KAFKA_SOURCE_VERSION_MIN,
                               .in = kafka_source_request(&rr->arena, rr->read),
                               .arena = &rr->arena,
                               .records_max = call->records_max,
                               .done = on_fetched_from_kafka};
    channel_send(rr->channel, call);
}

static void read_from_source(struct repairer *rr, struct partition *p, int64_t offset,
                             void (*done)(struct node_call *))
{
    const struct serving_loop *owner = rr->ps->owner;
    struct ReadReplicaRequest *in;

    if (!rr->channel) {
        const struct channel_options o = {
            .home = owner->loop, .net = owner->net, .to = DIAL_BROKERS, .timeout_ms = TIMEOUT_MS};

        rr->channel = channel_new(&o, "broker-%d-repair-%d", owner->node->id, owner->index);
    }
    arena_reset(&rr->arena);
    in = proto_new(&ReadReplicaRequest_type, &rr->arena, 1);
    in->topic_id = p->id.topic_id;
    in->partition = p->id.index;
    in->leader_epoch = rr->leader_epoch;
    in->high_watermark = high_watermark_for_source(rr, p);
    in->offset = offset;
    in->max_bytes = rr->pass ? PIECE_BYTES : 0;
    in->hold_compaction =
        rr->pass && !rr->replica->is_stuck; /* or the source would never be compacted again */
    rr->call = (struct node_call){.to = to_node(rr->source),
                                  .api_key = API_ReadReplica,
                                  .in = in,
                                  .arena = &rr->arena,
                                  .records_max = (size_t)io_memory_max(rr->ps->io) / LARGE_BATCH_SHARE,
                                  .only_to_weir = true,
                                  .done = fetch_if_source_is_kafka};
    rr->read = in;
    rr->on_read = done;
    rr->is_calling = true;
    channel_send(rr->channel, &rr->call);
}

/* Returns NULL if the call has failed. */
static const struct ReadReplicaResponse *take_response(struct repairer *rr)
{
    const struct ReadReplicaResponse *out = rr->call.err ? NULL : rr->call.out;

    rr->is_calling = false;
    if (out && !out->error_code && out->end_offset > rr->read->offset)
        return out;
    rr->has_failed = true;
    return NULL;
}

/* ---- a pass ---- */

static enum err finish_log(struct log_job *job, struct log *log)
{
    return repair_finish(container_of(job, struct repairer, job)->pass, log);
}

static void end_pass(struct repairer *rr)
{
    repair_drop(rr->pass);
    rr->pass = NULL;
    ask_next_source(rr);
}

static void on_log_finished(struct log_job *job, enum err err)
{
    struct repairer *rr = container_of(job, struct repairer, job);
    const struct ranges *result = repair_result(rr->pass);
    long long first = result->v[0].first, last = result->v[result->n - 1].end - 1;

    if (err)
        note_interruption(rr);
    else if (rr->replica && rr->source == OPERATOR)
        TRACE(rr->ps->io, damage_skipped, log_name(rr->replica->partition->log), first, last);
    else if (rr->replica)
        TRACE(rr->ps->io, damage_repaired, log_name(rr->replica->partition->log), first, last, rr->source);
    if (!err &&
        rr->replica) { /* finishing reads the log, and may have found damage that nobody was asked for */
        rr->has_failed = true;
        backoff_reset(&rr->replica->backoff);
    }
    end_pass(rr);
}

static void log_obstacle(struct repairer *rr, enum repair_obstacle obstacle)
{
    static const char *const why[] = {
        [OBSTACLE_NO_SPACE] = "the disk has no room for a copy of the segment",
        [OBSTACLE_TOO_LARGE] = "that replica has to be compacted first",
        [OBSTACLE_SOURCE_BEHIND] = "that replica has to catch up first",
        [OBSTACLE_DELETED_KEY] = "that replica lacks records too, and a deleted key could come back"};

    if (obstacle && rr->replica && obstacle != rr->replica->logged) {
        rr->replica->logged = obstacle;
        TRACE(rr->ps->io, damage_not_repaired, log_name(rr->replica->partition->log), rr->source,
              why[obstacle]);
    }
}

/* What the pass has swapped in counts even if the leader has changed since. */
static void finish_pass(struct repairer *rr)
{
    if (rr->is_task_running || rr->is_calling)
        return;
    if (!rr->replica || rr->stopped || repair_result(rr->pass)->n == 0) {
        end_pass(rr);
        return;
    }
    rr->job = (struct log_job){.queue = DIR_BACKGROUND, .work = finish_log, .done = on_log_finished};
    store_run(rr->ps->store, rr->replica->partition->open, &rr->job);
}

static void on_task_done(struct store_task *t, enum err err)
{
    struct repairer *rr = container_of(t, struct repairer, task);
    enum repair_obstacle obstacle = repair_obstacle(rr->pass);

    rr->is_task_running = false;
    if (err && obstacle != OBSTACLE_DELETED_KEY)
        note_interruption(rr);
    rr->is_stuck |= (obstacle || !err) && repair_result(rr->pass)->n == 0;
    log_obstacle(rr, obstacle);
    finish_pass(rr);
}

/* If the source was compacted between two pieces, the first may have had a value, and the second no longer its tombstone. */
static void on_piece(struct node_call *call)
{
    struct repairer *rr = container_of(call, struct repairer, call);
    const struct ReadReplicaResponse *out = take_response(rr);
    const struct partition *p = round_partition(rr);

    if (!rr->is_task_running) {
        finish_pass(rr);
    } else if (!out || !p || store_task_is_canceled(&rr->task) ||
               (log_settings(p->log)->cleanup_compact && rr->generation >= 0 &&
                out->generation != rr->generation)) {
        store_task_cancel(rr->job.open);
    } else {
        rr->generation = out->generation;
        repair_supply(rr->pass,
                      &(struct repair_piece){.kind = out->is_lacking ? PIECE_LACKING : PIECE_BATCHES,
                                             .end = out->end_offset,
                                             .batches = out->records,
                                             .compacted_below = out->compacted_below});
        store_task_resume(&rr->task);
    }
}

static struct repair_piece operator_piece(struct offset_range skip, int64_t offset)
{
    bool is_inside = offset >= skip.first && offset < skip.end;

    return (struct repair_piece){.kind = is_inside ? PIECE_GIVEN_UP : PIECE_LACKING,
                                 .end = is_inside             ? skip.end
                                        : offset < skip.first ? skip.first
                                                              : INT64_MAX,
                                 .compacted_below = INT64_MAX};
}

/* The task pauses until its piece has arrived. */
static int64_t fetch_needed_piece(struct store_task *t)
{
    struct repairer *rr = container_of(t, struct repairer, task);
    struct repair_piece piece;
    int64_t offset;

    if (!repair_needs(rr->pass, &offset))
        return 0;
    if (rr->source != OPERATOR) {
        if (!rr->is_calling)
            read_from_source(rr, rr->replica->partition, offset, on_piece);
        return INT64_MAX;
    }
    piece = operator_piece(rr->replica->skip, offset);
    repair_supply(rr->pass, &piece);
    return 0;
}

static enum err prepare_log(struct log_job *job, struct log *log)
{
    return repair_prepare(log);
}

/* The job's reservation has ended any other task. If another has begun already, the next round tries again. */
static void on_log_prepared(struct log_job *job, enum err err)
{
    struct repairer *rr = container_of(job, struct repairer, job);
    struct partition *p = round_partition(rr);

    if (err || !p || !store_task_may_start(p->open)) {
        note_interruption(rr);
        ask_next_source(rr);
        return;
    }
    rr->pass = repair_new(
        p->log, &(struct repair_options){.leader_epoch = rr->leader_epoch,
                                         .compacted_below = store_compacted_below(rr->ps->store, p->open),
                                         .may_revive_keys = is_skipping(rr, p)});
    rr->generation = -1;
    rr->task = (struct store_task){
        .task = repair_task(rr->pass), .pause_ns = fetch_needed_piece, .done = on_task_done};
    rr->is_task_running = true;
    store_task_start(rr->ps->store, p->open, &rr->task);
}

static void begin_pass(struct repairer *rr, struct partition *p)
{
    rr->job = (struct log_job){.queue = DIR_OPEN, .work = prepare_log, .done = on_log_prepared};
    store_run(rr->ps->store, p->open, &rr->job);
}

/* ---- a round ---- */

static void on_probed(struct node_call *call);

/* A pass copies whole segments. So it begins only when the source has shown that it has one of the offsets. */
static void probe_source(struct repairer *rr, struct partition *p, int64_t from)
{
    int64_t first = ranges_next(log_damage(p->log), from).first;

    if (first < INT64_MAX)
        read_from_source(rr, p, first > from ? first : from, on_probed);
    else
        ask_next_source(rr);
}

static void on_probed(struct node_call *call)
{
    struct repairer *rr = container_of(call, struct repairer, call);
    const struct ReadReplicaResponse *out = take_response(rr);
    struct partition *p = round_partition(rr);

    if (!out || !p)
        ask_next_source(rr);
    else if (out->is_lacking)
        probe_source(rr, p, out->end_offset);
    else
        begin_pass(rr, p);
}

static void update_replica(struct damaged_replica *d);
static void begin_round(struct msg *step);

/* A pass may copy gigabytes before it gets stuck. */
static void wait_for_next_round(const struct repairer *rr, struct damaged_replica *d)
{
    struct loop *loop = rr->ps->owner->loop;
    int64_t pause_ms = rr->is_stuck ? (loop_now(loop) - rr->began) / NS_PER_MS * STUCK_PAUSE_FACTOR : 0;

    d->backoff.max_ms = pause_ms > RETRY_MAX_MS ? pause_ms : RETRY_MAX_MS;
    backoff_wait(&d->backoff, loop);
}

static void end_round(struct repairer *rr)
{
    struct damaged_replica *d = rr->replica;
    enum repair_state state = rr->has_failed || !round_partition(rr) ? REPAIR_WAITING : REPAIR_IMPOSSIBLE;

    rr->replica = NULL;
    arena_drop(&rr->arena);
    if (d && is_damaged(d->partition) && !rr->stopped) {
        struct offset_range first = log_damage(d->partition->log)->v[0];

        if (!list_empty(&d->due) && d->state == REPAIR_RUNNING) /* more was found meanwhile */
            state = REPAIR_RUNNING;
        if (state == REPAIR_IMPOSSIBLE && d->state != state)
            TRACE(rr->ps->io, damage_unrepairable, log_name(d->partition->log), (long long)first.first,
                  (long long)first.end - 1);
        d->is_stuck = rr->is_stuck;
        d->state = state;
        if (list_empty(&d->due))
            wait_for_next_round(rr, d);
    }
    if (d)
        update_replica(d);
    loop_post(rr->ps->owner->loop, &rr->step, begin_round);
}

static void ask_next_source(struct repairer *rr)
{
    struct partition *p = round_partition(rr);

    rr->has_failed |= p && !partition_agrees_with_leader(p);
    if (!p || !is_damaged(p) || !may_copy_committed(rr->ps, p)) {
        end_round(rr);
        return;
    }
    while (rr->n_asked < p->rep.n) {
        const struct replica *other = &p->rep.followers[rr->n_asked++];

        rr->has_failed |= !other->active;
        rr->source = other->id;
        if (other->active) {
            probe_source(rr, p, 0);
            return;
        }
    }
    if (rr->source != OPERATOR && !rr->was_interrupted && is_skipping(rr, p)) {
        rr->source = OPERATOR;
        begin_pass(rr, p);
    } else {
        end_round(rr);
    }
}

static void on_leader_alerted(struct node_call *call)
{
    struct repairer *rr = container_of(call, struct repairer, call);

    rr->is_calling = false;
    ask_next_source(rr);
}

/* Even if nothing can be repaired, a restart must not forget the damage. */
static void on_damage_saved(struct log_job *job, enum err err)
{
    ask_next_source(container_of(job, struct repairer, job));
}

static void begin_round(struct msg *step)
{
    struct repairer *rr = container_of(step, struct repairer, step);
    struct damaged_replica *d = list_first(&rr->due, struct damaged_replica, due);
    struct partition *p = d ? d->partition : NULL;
    bool alerts_leader = d && d->alerts_leader && p->rep.role == ROLE_FOLLOWER;

    rr->is_busy = d && !rr->stopped;
    if (rr->stopped)
        loop_return(rr->stopped);
    if (!rr->is_busy)
        return;
    list_remove(&d->due);
    rr->replica = d;
    rr->leader_epoch = p->rep.leader_epoch;
    rr->n_asked = 0;
    rr->source = alerts_leader ? p->rep.leader : p->rep.self;
    rr->began = loop_now(rr->ps->owner->loop);
    rr->has_failed = rr->was_interrupted = rr->is_stuck = false;
    d->alerts_leader = false;
    if (alerts_leader) {
        read_from_source(rr, p, log_end(p->log), on_leader_alerted);
    } else if (is_damaged(p) && !repair_is_prepared(p->log) && !log_directory(p->log)->full) {
        rr->job = (struct log_job){.queue = DIR_OPEN, .work = prepare_log, .done = on_damage_saved};
        store_run(rr->ps->store, p->open, &rr->job);
    } else {
        ask_next_source(rr);
    }
}

/* ---- damaged replicas ---- */

static void schedule_round(struct damaged_replica *d)
{
    struct repairer *rr = d->repairer;

    timer_stop(&d->backoff.timer);
    if (rr->stopped || !list_empty(&d->due))
        return;
    list_add(&rr->due, &d->due);
    if (!rr->is_busy)
        loop_post(rr->ps->owner->loop, &rr->step, begin_round);
    rr->is_busy = true;
}

static void on_backoff_ended(struct timer *t)
{
    schedule_round(container_of(t, struct damaged_replica, backoff.timer));
}

static struct damaged_replica *find_or_add_replica(struct partitions *ps, struct partition *p)
{
    struct damaged_replica *d = p->damaged;

    if (d)
        return d;
    d = p->damaged = heap_alloc(ps->heap, sizeof(*d));
    *d =
        (struct damaged_replica){.repairer = ps->repairer, .partition = p, .found_ms = partitions_now_ms(ps)};
    list_init(&d->due);
    backoff_init(&d->backoff, on_backoff_ended);
    d->backoff.first_ms = RETRY_FIRST_MS;
    return d;
}

/* True if this member of the ELR has to withdraw its report of damage, to end a deadlock:
 *
 *     the leader has lost its end, and refuses all fetches until a member of the ELR is elected (partition_yields_to_follower())
 *     so no follower has compared its log with the leader's, and none may be the source of our repair
 *     and the controller doesn't elect us while we report damage
 *
 * Electing us loses nothing if our end is intact. We report the damage again as soon as we lead, or agree with a leader. */
static bool must_lead_before_repair(const struct damaged_replica *d)
{
    const struct partition *p = d->partition;
    const struct image_partition *ip = partition_in_image(d->repairer->ps, p);

    return d->state == REPAIR_WAITING && p->rep.role == ROLE_FOLLOWER && !follower_agrees_with_leader(p) &&
           ip && ids_has(partition_elr(ip), p->rep.self) && !partition_has_damaged_end(p);
}

static void report(struct damaged_replica *d, enum replica_damage damage)
{
    if (d->reported != damage && !d->repairer->stopped)
        report_replica_damage(d->repairer->ps->owner->node, d->partition->id, damage);
    d->reported = damage;
}

void repair_forget(struct partitions *ps, struct partition *p)
{
    struct damaged_replica *d = p->damaged;
    struct repairer *rr = ps->repairer;

    if (!d)
        return;
    if (rr->replica == d && rr->is_task_running)
        store_task_cancel(p->open);
    if (rr->replica == d)
        rr->replica = NULL;
    report(d, REPLICA_WHOLE);
    list_remove(&d->due);
    backoff_reset(&d->backoff);
    heap_free(ps->heap, d);
    p->damaged = NULL;
}

/* Frees the struct if there is nothing left to do. */
static void update_replica(struct damaged_replica *d)
{
    if (!has_damage_in(d->partition, d->skip)) /* the permission doesn't hold for later damage */
        d->skip = (struct offset_range){0};
    if (is_damaged(d->partition)) {
        if (must_lead_before_repair(d))
            report(d, REPLICA_WHOLE);
        return;
    }
    report(d, REPLICA_WHOLE);
    d->state = REPAIR_NONE;
    if (d->repairer->replica != d && !d->alerts_leader)
        repair_forget(d->repairer->ps, d->partition);
}

void repair_retry(struct partitions *ps, struct partition *p)
{
    struct damaged_replica *d = p->damaged;

    if (!d)
        return;
    if (d->reported == REPLICA_BLOCKS_FOLLOWER && p->rep.role != ROLE_LEADER)
        report(d, REPLICA_DAMAGED);
    if (d->reported == REPLICA_WHOLE && is_damaged(p) && !must_lead_before_repair(d))
        report(d, REPLICA_DAMAGED);
    backoff_reset(&d->backoff);
    schedule_round(d);
}

void repair_check(struct partitions *ps, struct partition *p, bool has_grown)
{
    if (is_damaged(p) && (has_grown || !p->damaged || p->damaged->state == REPAIR_NONE)) {
        struct damaged_replica *d = find_or_add_replica(ps, p);

        d->state = REPAIR_RUNNING;
        ps->repairer->n_found++;
        if (d->reported == REPLICA_WHOLE)
            report(d, REPLICA_DAMAGED);
        repair_retry(ps, p);
    } else if (p->damaged) {
        update_replica(p->damaged);
    }
}

void repair_alert_leader(struct partitions *ps, struct partition *p)
{
    find_or_add_replica(ps, p)->alerts_leader = true;
    schedule_round(p->damaged);
}

void partition_blocks_follower(struct partitions *ps, struct partition *p, int64_t offset)
{
    if (!p->damaged || offset < p->rep.hw)
        return;
    if (p->damaged->reported == REPLICA_DAMAGED)
        report(p->damaged, REPLICA_BLOCKS_FOLLOWER);
    if (p->damaged->reported == REPLICA_BLOCKS_FOLLOWER)
        isr_resign(ps, p);
}

/* A log that has lost its end in a crash doesn't know how many records it had there, nor which leader epochs began there. A restarted
 * broker is in no ISR, so such a log leads only if it was elected from the ELR. Followers outside the ELR wait even if they agree
 * with it: they would repair it and join the ISR, which empties the ELR. */
bool partition_yields_to_follower(struct partitions *ps, struct partition *p, int32_t follower, int64_t end,
                                  bool diverges)
{
    const struct replica *f;
    const struct image_partition *ip;

    if (partition_damaged_from(p, end) < 0 || (!diverges && end != p->rep.epoch_start))
        return false;
    f = replication_follower(&p->rep, follower);
    ip = partition_in_image(ps, p);
    if (!f || f->in_isr || !ip || partition_elr(ip).n == 0 ||
        (!diverges && ids_has(partition_elr(ip), follower)))
        return false;
    partition_blocks_follower(ps, p, log_end(p->log));
    return true;
}

enum repair_state partition_repair_state(const struct partition *p)
{
    if (!is_damaged(p))
        return REPAIR_NONE;
    if (p->rep.n == 0 && p->rep.role == ROLE_LEADER)
        return REPAIR_IMPOSSIBLE;
    return p->damaged && p->damaged->state != REPAIR_NONE ? p->damaged->state : REPAIR_RUNNING;
}

int64_t partition_damage_age_ms(const struct partitions *ps, const struct partition *p)
{
    return p->damaged ? partitions_now_ms(ps) - p->damaged->found_ms : 0;
}

uint64_t partitions_damage_found(const struct partitions *ps)
{
    return ps->repairer->n_found;
}

enum err partition_skip_damage(struct partitions *ps, struct partition *p, struct offset_range range)
{
    if (!has_damage_in(p, range))
        return E_INVALID_REQUEST;
    if (partition_repair_state(p) == REPAIR_RUNNING)
        return E_BUSY;
    find_or_add_replica(ps, p)->skip = range;
    repair_retry(ps, p);
    return E_OK;
}

/* ---- a replica as the source ---- */

bool partition_agrees_with_leader(const struct partition *p)
{
    return p->rep.role == ROLE_LEADER || (p->rep.role == ROLE_FOLLOWER && follower_agrees_with_leader(p));
}

int64_t partition_compacted_below(const struct partitions *ps, const struct partition *p)
{
    return clean_known_offset(p->log, store_compacted_below(ps->store, p->open));
}

void partition_hold_compaction(struct partitions *ps, struct partition *p)
{
    store_hold_compaction(ps->store, p->open, RETRY_MAX_MS + TIMEOUT_MS);
}

/* ---- start and stop ---- */

struct repairer *repairer_new(struct partitions *ps)
{
    struct repairer *rr = heap_alloc(ps->heap, sizeof(*rr));

    rr->ps = ps;
    list_init(&rr->due);
    arena_init(&rr->arena, ps->heap, SIZE_MAX);
    return rr;
}

void repairer_stop(struct repairer *rr, struct msg *call)
{
    struct call_group *g = call_group_new(rr->ps->heap, rr->ps->owner->loop, call);

    rr->stopped = call_group_add(g, NULL);
    list_each (it, &rr->ps->loaded)
        repair_forget(rr->ps, container_of(it, struct partition, link));
    if (!rr->is_busy)
        loop_return(rr->stopped);
    channel_stop(rr->channel, call_group_add(g, NULL));
    call_group_close(g);
}

void repairer_drop(struct repairer *rr)
{
    heap_free(rr->ps->heap, rr);
}
