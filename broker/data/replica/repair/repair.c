#include "broker/data/replica/repair/repair.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/repair/repair_attempt.h"
#include "broker/data/replica/tier/local_tier.h"
#include "broker/node/reports.h"
#include "log/clean/clean.h"
#include "log/clean/purges.h"
#include "log/damage/scrub.h"
#include "log/manifest.h"
#include "net/backoff.h"

enum {
    RETRY_FIRST_MS = 50,
    RETRY_MAX_MS = 30000,
    /* A leader whose damage blocks a follower gives up its leadership. But it is elected again if it may have
     * the last copy of later records, and then stays for this long. */
    REELECTED_MS = 30000,
    /* For this many failed attempts, about 25 s, a damaged leader waits for the intact replica with the longest
     * log to catch up. That replica may be unable to, and the leader then needs its other followers. */
    LONGEST_SOURCE_ATTEMPTS = 9,
    /* After a costly attempt, the back-off may grow to this multiple of the attempt's duration. */
    COSTLY_ATTEMPT_FACTOR = 10
};

/* A replica that is damaged or unverified, or that has to tell its leader of a bad batch. */
struct damaged_replica {
    struct repair_status status; /* what the core reads */
    struct repairer *repairer;
    struct partition *partition;
    struct list due;               /* in a queue, unless the replica waits for `backoff` or for its scan */
    struct attempt_queue *running; /* the queue that runs the replica's attempt now, or NULL */
    bool is_due_again;             /* true if another attempt must follow the running attempt at once */
    struct backoff backoff;
    struct attempt_options next; /* for the next attempt */
    int64_t deposed_ms;          /* when this damage has last cost the replica its leadership; 0 if never */
    bool has_stalled;   /* a whole attempt has brought no progress, and nothing has changed since it began */
    int64_t intact_end; /* from the last attempt that has found one (struct attempt_result) */
    enum repair_obstacle logged; /* the obstacle that the operator was last told of */

    /* For an unverified log. */
    int64_t waiting_since_ms; /* for log.verification.timeout.ms */
    bool is_waiting;
    bool wants_copy;
    int32_t leader_epoch;
    /* True if this replica has handed its leadership to a better log. It does so only once: if it leads
     * again, the controller knows no better leader. */
    bool has_given_way;
};

/* Each queue runs one attempt at a time. A repair or a copy may take hours, and must not delay the decisions
 * about unverified logs, for which readers wait. */
enum queue_kind { QUEUE_REPAIRS, QUEUE_DECISIONS, QUEUE_COPIES, QUEUES };

struct attempt_queue {
    struct repairer *repairer;
    struct list due; /* the replicas that wait for their attempt */
    struct msg step;
    struct msg *stopped;
    bool is_busy;                    /* true while `step` is posted, or an attempt runs */
    struct damaged_replica *replica; /* of the running attempt; NULL if its partition is gone */
    int64_t began;                   /* when that attempt began, by the loop's clock */
    struct repair_attempt attempt;
};

struct repairer {
    struct partitions *ps;
    struct attempt_queue queues[QUEUES];
    bool is_stopping;
    uint64_t n_found; /* partitions_damage_found() */
};

static struct damaged_replica *damaged_of(const struct partition *p)
{
    return p->repair ? container_of(p->repair, struct damaged_replica, status) : NULL;
}

static bool is_damaged(const struct partition *p)
{
    return log_damage(p->log)->n > 0;
}

static bool is_reelected(const struct damaged_replica *d)
{
    return d->deposed_ms > 0 && d->partition->rep.role == ROLE_LEADER;
}

static bool needs_attempt(const struct damaged_replica *d)
{
    return is_damaged(d->partition) || d->next.alerts_leader || !log_is_verified(d->partition->log);
}

static enum queue_kind choose_queue(const struct damaged_replica *d)
{
    if (is_damaged(d->partition) || d->next.alerts_leader)
        return QUEUE_REPAIRS;
    return d->wants_copy ? QUEUE_COPIES : QUEUE_DECISIONS;
}

static bool has_elapsed(const struct damaged_replica *d, int64_t since_ms, enum config_id setting)
{
    const struct partitions *ps = d->repairer->ps;

    return partitions_now_ms(ps) - since_ms >= config_int(ps->owner->config, setting);
}

/* Remembers where an unverified log ended when its scan ended. The batches before that offset are in doubt,
 * even those appended since the load, because the scan has taken their checksums from the disk. The end of
 * the scan also ends the back-off, because the log can be judged now. */
static void note_scanned_end(struct damaged_replica *d)
{
    const struct log *log = d->partition->log;

    if (log_is_lent(log))
        return;
    if (log_is_verified(log) || !log_is_scanned(log)) {
        d->next.scanned_end = -1;
        d->next.checked_below = 0;
    } else if (d->next.scanned_end < 0) {
        d->next.scanned_end = log_end(log);
        backoff_reset(&d->backoff);
    }
}

static void begin_attempt(struct msg *step);
static void note_result(struct repairer *rr, struct damaged_replica *d, const struct attempt_result *result);
static void log_failure(struct damaged_replica *d, enum repair_state state, enum repair_obstacle obstacle);
static void note_unverified_result(struct damaged_replica *d, const struct attempt_result *result);
static void note_waiting(struct damaged_replica *d, const struct attempt_result *result);
static void update_replica(struct damaged_replica *d);

/* ---- attempts ---- */

/* Queues the replica for an attempt, without a back-off. If an attempt is running, the next follows when it
 * has ended. */
static void schedule_attempt(struct damaged_replica *d)
{
    struct repairer *rr = d->repairer;
    struct attempt_queue *q = &rr->queues[choose_queue(d)];

    timer_stop(&d->backoff.timer);
    d->is_due_again = true;
    if (rr->is_stopping || d->running || !needs_attempt(d))
        return;
    list_remove(&d->due);
    list_add(&q->due, &d->due);
    if (!q->is_busy)
        loop_post(rr->ps->owner->loop, &q->step, begin_attempt);
    q->is_busy = true;
}

static void on_backoff_ended(struct timer *t)
{
    schedule_attempt(container_of(t, struct damaged_replica, backoff.timer));
}

/* Returns true if the replica has waited long enough for a better log. A short timeout still leaves the other
 * replicas time to agree with the leader. */
static bool has_timed_out(const struct damaged_replica *d)
{
    return d->is_waiting && d->backoff.failures >= AGREEMENT_ATTEMPTS &&
           has_elapsed(d, d->waiting_since_ms, C_log_verification_timeout_ms);
}

/* Begins an attempt for the queue's first replica, or lets the queue fall idle. */
static void begin_attempt(struct msg *step)
{
    struct attempt_queue *q = container_of(step, struct attempt_queue, step);
    struct damaged_replica *d = list_first(&q->due, struct damaged_replica, due);

    q->is_busy = d && !q->stopped;
    if (q->stopped)
        loop_return(q->stopped);
    if (!q->is_busy)
        return;
    ASSERT(!q->replica && !d->running); /* a queue and a replica each have one attempt at a time */
    list_remove(&d->due);
    d->running = q;
    d->is_due_again = false;
    q->replica = d;
    q->began = loop_now(q->repairer->ps->owner->loop);
    note_scanned_end(d);

    struct attempt_options options = d->next;

    options.n_failed = d->backoff.failures;
    options.is_reelected = is_reelected(d);
    options.has_timed_out = has_timed_out(d);
    options.may_copy = q == &q->repairer->queues[QUEUE_COPIES];
    d->next.alerts_leader = false;
    d->next.is_retry = true;
    repair_attempt_begin(&q->attempt, d->partition, &options);
}

static void on_attempt_ended(struct repair_attempt *attempt)
{
    struct attempt_queue *q = container_of(attempt, struct attempt_queue, attempt);
    struct damaged_replica *d = q->replica;

    ASSERT(q->is_busy);
    ASSERT(!d || d->running == q);
    q->replica = NULL;
    if (d) {
        note_result(q->repairer, d, &attempt->result);
        d->running = NULL;
        local_tier_check_soon(d->partition); /* the bucket may repair what the other replicas couldn't */
        update_replica(d);
    }
    loop_post(q->repairer->ps->owner->loop, &q->step, begin_attempt);
}

/* Returns the state of the repair after an attempt with this result. */
static enum repair_state state_after(const struct damaged_replica *d, const struct attempt_result *result)
{
    if (!is_damaged(d->partition))
        return REPAIR_NONE;
    if (d->is_due_again && d->status.state == REPAIR_RUNNING) /* more damage was found meanwhile */
        return REPAIR_RUNNING;
    /* Another replica's repair may still uncover the records. But records that were reported as lost stay so
     * until they are repaired. */
    if (result->has_repairing_source && d->status.state != REPAIR_IMPOSSIBLE)
        return REPAIR_WAITING;
    return result->may_succeed_later || partition_bucket_may_repair(d->partition) ? REPAIR_WAITING
                                                                                  : REPAIR_IMPOSSIBLE;
}

/* Updates the replica's state from the attempt that has just ended, and begins the back-off before the next
 * attempt. */
static void note_result(struct repairer *rr, struct damaged_replica *d, const struct attempt_result *result)
{
    struct loop *loop = rr->ps->owner->loop;
    const int64_t pause_ms =
        result->was_costly ? (loop_now(loop) - d->running->began) / NS_PER_MS * COSTLY_ATTEMPT_FACTOR : 0;
    const enum repair_state state = state_after(d, result);

    log_failure(d, state, result->obstacle);
    d->status.state = state;
    d->next.is_retry &= !result->was_interrupted;
    d->has_stalled = d->next.is_retry && !result->has_progressed;
    if (result->intact_end > 0)
        d->intact_end = result->intact_end;
    note_unverified_result(d, result);
    note_waiting(d, result);
    if (result->has_progressed)
        backoff_reset(&d->backoff);
    d->backoff.max_ms = max(pause_ms, RETRY_MAX_MS);
    if (!d->is_due_again && needs_attempt(d))
        backoff_wait(&d->backoff, loop);
}

/* Tells the operator why an attempt has failed, but doesn't repeat the same reason. */
static void log_failure(struct damaged_replica *d, enum repair_state state, enum repair_obstacle obstacle)
{
    const struct log *log = d->partition->log;
    const struct offset_range first = ranges_next(log_damage(log), 0);
    struct io *io = d->repairer->ps->io;

    if (state == REPAIR_IMPOSSIBLE && d->status.state != state)
        TRACE(io, damage_unrepairable, log_name(log), (long long)first.first, (long long)first.end - 1);
    if (state == REPAIR_IMPOSSIBLE || !obstacle || obstacle == d->logged)
        return;
    d->logged = obstacle;
    TRACE(io, damage_not_repaired, log_name(log),
          obstacle == OBSTACLE_NO_SPACE ? "the disk has no room for the new segments"
                                        : "it needs a replica that runs, is verified and has no damage");
}

/* Keeps what an attempt has learned about an unverified log, for the next attempt and for the log's
 * readers. */
static void note_unverified_result(struct damaged_replica *d, const struct attempt_result *result)
{
    if (result->checked_below > 0 && !is_damaged(d->partition))
        d->next.checked_below = result->checked_below;
    if (result->set_aside_below > 0)
        d->next.set_aside_below = result->set_aside_below;
    if (result->has_asked)
        d->status.better = result->better;
    d->status.may_be_followed |= result->may_be_followed;
    d->wants_copy = result->wants_copy && !d->is_due_again;
}

/* Keeps the clock for log.verification.timeout.ms. That clock runs only while attempts could succeed, but
 * change nothing. It begins again when one more replica stops answering. */
static void note_waiting(struct damaged_replica *d, const struct attempt_result *result)
{
    if (!d->is_waiting || result->n_silent > d->next.n_silent)
        d->waiting_since_ms = partitions_now_ms(d->repairer->ps);
    if (result->has_asked)
        d->next.n_silent = result->n_silent;
    d->is_waiting =
        d->partition->rep.role != ROLE_NONE && log_is_scanned(d->partition->log) && !result->has_progressed;
}

/* ---- replicas ---- */

static struct damaged_replica *find_or_add_replica(struct partition *p)
{
    struct partitions *ps = p->all;
    struct damaged_replica *d = damaged_of(p);

    if (d)
        return d;
    d = heap_alloc(ps->heap, sizeof(*d));
    p->repair = &d->status;
    *d = (struct damaged_replica){
        .repairer = ps->owner->repairer, .partition = p, .next.scanned_end = -1, .leader_epoch = -1};
    list_init(&d->due);
    backoff_init(&d->backoff, on_backoff_ended);
    d->backoff.first_ms = RETRY_FIRST_MS;
    return d;
}

/* Tells the controller of the replica's state, if that has changed. */
static void report(struct damaged_replica *d, enum replica_damage damage)
{
    if (d->status.reported == damage)
        return;
    if (!d->repairer->is_stopping)
        report_replica_damage(d->repairer->ps->owner->node, d->partition->id, damage);
    d->status.delivery = REPORT_NEW;
    d->status.reported = damage;
}

/* Ends any repair of the replica, and withdraws its report of damage from the controller. */
static void repair_forget(struct partition *p)
{
    struct damaged_replica *d = damaged_of(p);

    if (!d)
        return;
    if (d->running) {
        repair_attempt_forget_partition(&d->running->attempt);
        d->running->replica = NULL;
    }
    report(d, REPLICA_WHOLE);
    list_remove(&d->due);
    backoff_reset(&d->backoff);
    heap_free(p->all->heap, d);
    p->repair = NULL;
}

/* Returns true if the leader of an unverified log should hand over to a replica with a better log. The copy
 * of a compacted log may take hours, and the log's readers would wait for that copy. */
static bool gives_way(const struct damaged_replica *d)
{
    const struct partition *p = d->partition;

    const bool readers_would_wait =
        log_doubt(p->log) > DOUBT_FROM_KAFKA && log_settings(p->log)->cleanup_compact;
    const bool has_successor = p->rep.role == ROLE_LEADER && d->status.better.may_take_over;

    return readers_would_wait && has_successor && !d->has_given_way;
}

/* In a new leader epoch, forgets what the other replicas have said about their logs. Also notes if the epoch
 * has come because this replica has given way. */
static void note_leader_epoch(struct damaged_replica *d)
{
    if (d->leader_epoch == d->partition->rep.leader_epoch)
        return;
    d->has_given_way |= d->status.reported == REPLICA_DAMAGED && d->status.state == REPAIR_NONE &&
                        d->partition->rep.role == ROLE_FOLLOWER;
    d->leader_epoch = d->partition->rep.leader_epoch;
    d->status.epoch_began_ms = partitions_now_ms(d->repairer->ps);
    d->status.better = (struct better_logs){.end = INT64_MAX};
}

/* Reports a log without damage. A leader that gives way reports damage all the same, so that the controller
 * elects another replica. */
static void report_undamaged(struct damaged_replica *d)
{
    if (log_is_verified(d->partition->log))
        report(d, REPLICA_WHOLE);
    else
        report(d, gives_way(d) ? REPLICA_DAMAGED : REPLICA_UNVERIFIED);
}

/* Reports a damaged log. The stronger report that the damage blocks a follower stands until this replica no
 * longer leads. */
static void report_damaged(struct damaged_replica *d)
{
    if (d->status.reported == REPLICA_BLOCKS_FOLLOWER) {
        if (d->partition->rep.role == ROLE_LEADER)
            return;
        d->deposed_ms = partitions_now_ms(d->repairer->ps);
    }
    report(d, REPLICA_DAMAGED);
}

/* Reports the replica's state to the controller. Then schedules an attempt if one is needed, or frees `d` if
 * there is nothing left to do. */
static void update_replica(struct damaged_replica *d)
{
    struct partition *p = d->partition;

    ASSERT(damaged_of(p) == d);
    ASSERT(!d->running || list_empty(&d->due));
    note_scanned_end(d);
    note_leader_epoch(d);
    /* The operator's permission to skip offsets doesn't hold for later damage there. */
    if (!ranges_overlap(log_damage(p->log), d->next.skip))
        d->next.skip = (struct offset_range){0};
    if (is_damaged(p)) {
        report_damaged(d);
    } else {
        d->status.state = REPAIR_NONE;
        d->deposed_ms = 0;
        report_undamaged(d);
    }
    if (d->running)
        return;
    if (d->status.reported == REPLICA_WHOLE && !needs_attempt(d))
        repair_forget(p);
    else if (list_empty(&d->due) && !backoff_is_waiting(&d->backoff)) /* the log's scan may have ended */
        schedule_attempt(d);
}

/* Has the repair try again at once. */
static void repair_retry(struct partition *p)
{
    struct damaged_replica *d = damaged_of(p);

    if (!d)
        return;
    d->has_stalled = d->next.is_retry = d->wants_copy = false;
    backoff_reset(&d->backoff);
    schedule_attempt(d);
    update_replica(d);
}

void repair_check(struct partition *p, bool has_grown)
{
    struct partitions *ps = p->all;
    struct damaged_replica *d = damaged_of(p);

    if (is_damaged(p) || !log_is_verified(p->log))
        d = find_or_add_replica(p);
    if (!d)
        return;
    const bool is_damage_new = has_grown || d->status.state == REPAIR_NONE;

    if (!is_damaged(p) || !is_damage_new) {
        update_replica(d);
        return;
    }
    if (d->status.state == REPAIR_NONE)
        d->status.found_ms = partitions_now_ms(ps);
    d->status.state = REPAIR_RUNNING;
    d->status.may_be_followed = d->is_waiting = false;
    d->next.checked_below = 0;
    ps->owner->repairer->n_found++;
    repair_retry(p);
}

/* Has this follower ask the leader to check a batch, so that the leader finds the damage on its own disk. */
static void repair_alert_leader(struct partition *p)
{
    find_or_add_replica(p)->next.alerts_leader = true;
    schedule_attempt(damaged_of(p));
}

/* Remembers the highest offset at which damage has blocked a follower, so that summarize_damage() in leaderless.c
 * reports that damage to the next election. An offset from an earlier leader epoch is replaced, because the
 * follower may have truncated its log since. */
static void note_blocked_offset(struct damaged_replica *d, int64_t offset)
{
    const int32_t epoch = d->partition->rep.leader_epoch;

    if (d->status.blocked.leader_epoch != epoch || offset > d->status.blocked.offset)
        d->status.blocked.offset = offset;
    d->status.blocked.leader_epoch = epoch;
}

void partition_blocks_follower(struct partitions *ps, struct partition *p, int32_t follower, int64_t offset)
{
    struct damaged_replica *d = damaged_of(p);

    if (!d)
        return;
    note_blocked_offset(d, offset);
    /* Giving way could lose committed records. Once no repair is possible, only records that are proven to be
     * committed count. */
    const int64_t committed_end = d->status.state == REPAIR_IMPOSSIBLE ? partition_proven_hw(p) : p->rep.hw;
    const bool was_just_reelected = is_reelected(d) && partitions_now_ms(ps) - d->deposed_ms < REELECTED_MS;

    if (offset < committed_end)
        return;
    if (was_just_reelected && !partition_may_hand_over_to(ps, p, follower))
        return;
    if (d->status.reported == REPLICA_DAMAGED)
        report(d, REPLICA_BLOCKS_FOLLOWER);
    if (d->status.reported == REPLICA_BLOCKS_FOLLOWER)
        isr_resign(ps, p);
}

bool partition_is_repairing(const struct partition *p)
{
    const struct damaged_replica *d = damaged_of(p);
    const bool has_stalled = d && d->has_stalled;

    return is_damaged(p) && !has_stalled;
}

bool partition_may_repair_offset(const struct partition *p, int64_t offset)
{
    const struct damaged_replica *d = damaged_of(p);
    const bool awaits_longest_source = d && d->backoff.failures <= LONGEST_SOURCE_ATTEMPTS;

    if (partition_is_repairing(p))
        return true;
    return is_damaged(p) && awaits_longest_source && offset < d->intact_end;
}

/* Damage among uncommitted records stops read_committed consumers too. But the next leader may truncate those
 * records, so the consumers keep retrying. */
enum err partition_error_for_consumer(const struct partition *p, enum err err)
{
    if (err != E_CORRUPT_MESSAGE)
        return err;
    if (partition_repair_state(p) == REPAIR_IMPOSSIBLE && log_damage(p->log)->v[0].first < p->rep.hw)
        return err;
    return E_KAFKA_STORAGE_ERROR;
}

uint64_t partitions_damage_found(const struct partitions *ps)
{
    return ps->owner->repairer->n_found;
}

enum err partition_skip_damage(struct partitions *ps, struct partition *p, struct offset_range range)
{
    if (!ranges_overlap(log_damage(p->log), range))
        return E_INVALID_REQUEST;
    if (partition_repair_state(p) == REPAIR_RUNNING)
        return E_BUSY;
    find_or_add_replica(p)->next.skip = range;
    repair_retry(p);
    return E_OK;
}

/* ---- readers ---- */

bool partition_may_be_corrected(const struct partition *p)
{
    return p->repair != NULL;
}

/* ---- a replica as the source ---- */

bool partition_withholds_offset(const struct partition *p, int64_t offset)
{
    const struct log *log = p->log;

    const bool may_better_log_reach = !p->repair || offset < p->repair->better.end;

    if (log_doubt(log) <= DOUBT_FROM_KAFKA || !may_better_log_reach)
        return false;
    if (offset < log_missed_purges_below(log))
        return true;
    return log_doubt(log) >= DOUBT_NO_MANIFEST && offset < p->from_disk.end &&
           log_may_have_gap_near(log, offset);
}

int64_t partition_purged_below_for_followers(const struct partition *p)
{
    return log_doubt(p->log) >= DOUBT_NO_MANIFEST ? 0 : partition_purged_below(p);
}

struct replica_facts partition_facts(const struct partitions *ps, const struct partition *p)
{
    const struct log *log = p->log;

    return (struct replica_facts){.id = p->rep.self,
                                  .has_answered = true,
                                  .agrees = partition_agrees_with_leader(p),
                                  .doubt = log_doubt(log),
                                  .is_damaged = is_damaged(p),
                                  .may_be_compacted = partition_may_be_compacted(ps, p),
                                  .start = log_start(log),
                                  .end = log_end(log)};
}

void partition_hold_compaction(struct partitions *ps, struct partition *p)
{
    store_hold_compaction(ps->store, p->open, RETRY_MAX_MS + REPLICA_READ_TIMEOUT_MS);
}

/* ---- start and stop ---- */

static void repairer_stop(struct partitions *ps, struct msg *call)
{
    struct repairer *rr = ps->owner->repairer;
    struct call_group *g = call_group_new(ps->heap, ps->owner->loop, call);

    rr->is_stopping = true;
    list_each (it, &ps->loaded)
        repair_forget(container_of(it, struct partition, link));
    for (struct attempt_queue *q = rr->queues; q < rr->queues + QUEUES; q++) {
        q->stopped = call_group_add(g, NULL);
        if (!q->is_busy)
            loop_return(q->stopped);
        repair_attempt_stop(&q->attempt, call_group_add(g, NULL));
    }
    call_group_close(g);
}

static const struct replica_hooks REPAIR_HOOKS = {.on_health_changed = repair_check,
                                                  .on_changed = repair_retry,
                                                  .on_agreed = repair_retry,
                                                  .on_bad_batch = repair_alert_leader,
                                                  .on_unload = repair_forget,
                                                  .on_stop = repairer_stop};

struct repairer *repairer_new(struct serving_loop *owner)
{
    struct partitions *ps = owner->partitions;
    struct repairer *rr = heap_alloc(ps->heap, sizeof(*rr));

    rr->ps = ps;
    for (struct attempt_queue *q = rr->queues; q < rr->queues + QUEUES; q++) {
        q->repairer = rr;
        list_init(&q->due);
        repair_attempt_init(&q->attempt, ps, on_attempt_ended);
    }
    partitions_attach(ps, &REPAIR_HOOKS);
    return rr;
}

void repairer_drop(struct repairer *rr)
{
    heap_free(rr->ps->heap, rr);
}
