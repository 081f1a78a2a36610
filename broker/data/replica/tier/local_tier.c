#include "broker/data/replica/tier/local_tier.h"
#include "base/cover.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/tier/copy_check.h"
#include "broker/data/replica/tier/uploader.h"
#include "broker/node/bucket_health.h"
#include "log/damage/gaps.h"
#include "log/retention.h"
#include "net/backoff.h"
#include <stdio.h>

enum {
    RETRY_FIRST_MS = 50,
    PATIENCE_MAX_MS = 5000, /* how long a follower waits for a bucket that doesn't respond (rule 3) */
    RESTARTS_AT_ONCE = 4,
    SEGMENTS_PER_CHECK = 16, /* the most that retention offloads after one check */
    /* How long a check allows retention to offload. Retention follows its check at once, unless the backup
     * holds removals, which takes two minutes at most. */
    CHECK_VALID_MS = 180000,
    /* How often in bucket.grace.ms partition_recheck_tier() takes effect: twice as often as sweeps run. */
    RECHECKS_PER_GRACE = 8
};

/* Why a replica needs the bucket: rules 2, 4 and 3 of local_tier.h. A later need in this list is more urgent.
 * Each need has its own queue in the pool, because a repair may take hours. */
enum need { NEED_NOTHING, NEED_CHECK, NEED_REPAIR, NEED_RESTART, NEEDS };

struct local_tiers {
    struct partitions *ps;
    struct pool_queue queues[NEEDS];
    struct copy_checks checks;
    int n_jobs;
    struct msg *stopped;
};

/* The state of one replica of a tiered partition. */
struct local_tier {
    struct tier_status status; /* what the core reads */
    struct partition *partition;
    struct catalog_job *job; /* or NULL */
    struct backoff backoff;  /* before the next job */
    struct timer patience;   /* runs while a follower waits for the bucket (rule 3) */
    uint32_t answers_seen;   /* the count of the bucket's responses when `patience` was set */

    /* Rule 2. */
    /* Retention wants to offload the records before this offset, and waits for their check; 0 if it
     * doesn't. */
    int64_t due_end;
    /* The bucket had the log's records before `checked_end`, at the time `checked_ns` and in the leader epoch
     * `checked_epoch`. In another epoch, tiering may have been turned off and on. */
    int64_t checked_end;
    int64_t checked_ns;
    int32_t checked_epoch;
    struct offset_range lost; /* the first object that stays lost, which is checked again and again */
    bool wants_full_check;
    int64_t next_recheck_ns;  /* partition_recheck_tier() has no effect before this time */
    int32_t full_check_epoch; /* the partition epoch in which the last full check began; -1: none has ended */
    struct catalog_succession succession;

    int64_t unverified_end; /* no other replica can confirm the log's batches before this offset (rule 4) */
    bool is_held_back;      /* the last result of local_tier_holds_back() */
    bool has_lost_patience;
    /* True if a follower has been empty below the tier's end, or its leader has offloaded its next record. */
    bool skips_to_end;
    bool has_reported; /* true if this replica has reported a problem to bucket_health.h */
};

/* A job first checks the bucket, and reads the past from the catalog. Unless the check was all that the
 * replica needed, the job then restarts or repairs the log. */
struct catalog_job {
    struct copy_check check;
    struct msg call;
    struct exclusive_job repair;
    struct local_tiers *all;
    struct local_tier *owner; /* NULL if the job is canceled */
    enum need need;
    bool is_full_check; /* true if the job checks all tiered records that the log has */
    int64_t due_end;    /* in a check for retention, the end of the records to offload; otherwise 0 */
    bool changes_log;   /* true once the restart or the repair has begun */
    int32_t leader_epoch, partition_epoch;
    struct image_tier tier; /* as it was when the job began, but without its catalog */
    struct log_past past;
    enum err err;
};

static struct local_tier *local_tier_of(const struct partition *p)
{
    return p->tiering ? container_of(p->tiering, struct local_tier, status) : NULL;
}

/* ---- what a replica needs ---- */

/* Returns true if the log has other records than the bucket, as after an unclean election. One leader wrote
 * each epoch, so it suffices to compare the epochs of the tier's last record. But the log may have only
 * guessed the epoch of a batch that it lacks, and a wrong verdict would cost committed records. So a lost
 * batch proves nothing, and a compacted log counts as forked only after an unclean election. */
static bool has_forked(const struct partition *p, const struct image_tier *tier)
{
    const struct log *log = p->log;
    const int64_t last = tier->end - 1;
    const int32_t epoch = epochs_at(log_epochs(log), last);
    const bool are_epochs_known = epoch >= 0 && tier->last_epoch >= 0;

    if (!tier_has_records(tier) || !are_epochs_known || epoch == tier->last_epoch)
        return false;
    if (!log_is_verified(log) && log_lacks_all(log, (struct offset_range){last, tier->end}))
        return false;
    return !log_was_compacted(log) ||
           partition_in_image(p->all, p)->unclean_epoch > epochs_latest(log_epochs(log));
}

/* Returns true if the log must begin anew at the tier's end (rule 3). Only a replica that is about to lead
 * looks for a fork. A follower learns of a fork or a deletion from its leader, which needs no bucket for
 * that. */
static bool must_restart(const struct partition *p, const struct image_tier *tier)
{
    const struct image_partition *ip = partition_in_image(p->all, p);
    const bool leads_already = p->rep.role == ROLE_LEADER && p->rep.leader_epoch == ip->leader_epoch;
    const bool ends_before_tier = log_end(p->log) < tier->end;

    if (ip->leader < 0) /* the log must stay as it is while the controller compares it (leaderless.c) */
        return false;
    if (ip->leader != p->rep.self) {
        const bool is_empty = log_start(p->log) == log_end(p->log);
        const bool skips_to_end = p->tiering && local_tier_of(p)->skips_to_end;

        if (!ends_before_tier || !tier_has_records(tier))
            return false;
        return is_empty || skips_to_end;
    }
    if (ends_before_tier)
        return true;
    return !leads_already && has_forked(p, tier);
}

static bool lacks_past(const struct partition *p, const struct image_tier *tier)
{
    return log_start(p->log) > tier->start && log_past_state(p->log) != PAST_KEPT;
}

/* Returns true if the log has one of the flaws of rule 4. */
static bool is_flawed(const struct partition *p, const struct image_tier *tier)
{
    const bool has_unverified_batches = log_start(p->log) < min(local_tier_of(p)->unverified_end, tier->end);
    const bool has_unrepaired_damage =
        ranges_next(log_damage(p->log), 0).first < tier->end && partition_repair_state(p) != REPAIR_RUNNING;

    return lacks_past(p, tier) || has_unverified_batches || has_unrepaired_damage;
}

/* Returns the offsets of the tiered records that the log has too. */
static struct offset_range local_copy(const struct partition *p, const struct image_tier *tier)
{
    return range_intersection((struct offset_range){log_start(p->log), log_end(p->log)},
                              (struct offset_range){tier->start, tier->end});
}

/* Returns true if the log has records that the bucket has lost. */
static bool keeps_last_copy(const struct partition *p, const struct image_tier *tier)
{
    return !range_is_empty(range_intersection(local_tier_of(p)->lost, local_copy(p, tier)));
}

/* Returns the replica's most urgent need. */
static enum need find_need(const struct partition *p, const struct image_tier *tier)
{
    const struct local_tier *t = local_tier_of(p);

    if (must_restart(p, tier))
        return NEED_RESTART;
    if (!partition_matches_tier(p, tier))
        return NEED_NOTHING;
    if (is_flawed(p, tier))
        return NEED_REPAIR;
    return t->due_end > 0 || t->wants_full_check || keeps_last_copy(p, tier) ? NEED_CHECK : NEED_NOTHING;
}

static void start_job(struct local_tier *t, const struct image_tier *tier, enum need need);
static void skip_check(struct msg *call);
static void on_checked(struct copy_check *check);
static void note_check(struct local_tier *t, const struct catalog_job *job);
static void note_loss(struct local_tier *t, const struct catalog_job *job);
static void report_loss(struct local_tier *t, const struct copy_check *check, struct offset_range kept);
static void report_problem(struct local_tier *t, const char *why);
static void allow_retention(struct local_tier *t, const struct catalog_job *job);
static bool is_still_due(const struct catalog_job *job);
static void restart_log(struct catalog_job *job, struct partition *p);
static void on_restarted(struct msg *call);
static bool begin_repair(struct exclusive_job *repair);
static enum err repair_log(struct exclusive_job *repair, struct log *log);
static void on_repaired(struct exclusive_job *repair, enum err err);
static void end_job(struct catalog_job *job);
static void cancel_job(struct local_tier *t);
static void local_tier_check(struct partition *p);
static bool local_tier_holds_back(struct partition *p);

/* ---- a job, step 1: check the bucket ---- */

/* Starts a job for the replica's need. A more urgent need cancels the running job, unless that job is already
 * changing the log. */
static void start_job_if_needed(struct local_tier *t, const struct image_tier *tier)
{
    const struct partition *p = t->partition;
    const enum need need = find_need(p, tier);

    if (t->job && t->job->need < need && !t->job->changes_log)
        cancel_job(t);
    if (need == NEED_NOTHING) {
        report_problem(t, NULL);
        return;
    }
    if (t->job || backoff_is_waiting(&t->backoff) || log_is_offline(p->log))
        return;
    /* An image from before this process has registered may show a tier that is long gone. */
    if (partitions_is_image_current(p->all))
        start_job(t, tier, need);
}

/* A job normally checks all tiered records of the log. A check for retention covers only the records to
 * offload, and a repeated check only the lost object. */
static struct offset_range offsets_to_check(const struct local_tier *t, const struct image_tier *tier,
                                            enum need need)
{
    const struct offset_range all = local_copy(t->partition, tier);

    if (need != NEED_CHECK || t->wants_full_check)
        return all;
    return range_intersection(all, t->due_end > 0 ? (struct offset_range){0, t->due_end} : t->lost);
}

static void start_job(struct local_tier *t, const struct image_tier *tier, enum need need)
{
    const struct partition *p = t->partition;
    struct partitions *ps = p->all;
    struct catalog_job *job = heap_alloc(ps->heap, sizeof(*job));
    const bool is_full_check = need != NEED_CHECK || t->wants_full_check;

    *job = (struct catalog_job){
        .check = {.all = &ps->owner->local_tiers->checks,
                  .queue = &ps->owner->local_tiers->queues[need],
                  .id = p->id,
                  .offsets = offsets_to_check(t, tier, need),
                  .reads_records = need == NEED_REPAIR,
                  .past = &job->past,
                  .done = on_checked},
        .all = ps->owner->local_tiers,
        .owner = t,
        .need = need,
        .is_full_check = is_full_check,
        .due_end = is_full_check ? 0 : t->due_end,
        .leader_epoch = p->rep.leader_epoch,
        .partition_epoch = p->rep.partition_epoch,
        .tier = {.start = tier->start, .end = tier->end, .last_epoch = tier->last_epoch}};
    t->job = job;
    t->wants_full_check = false;
    if (!object_ref_decode(tier->catalog, &job->check.catalog))
        job->check.catalog.id.kind = 0; /* the check then finds the catalog lost */
    log_past_init(&job->past, ps->heap, tier->end);
    job->all->n_jobs++;
    if (tier_has_records(tier))
        copy_check_start(&job->check);
    else
        loop_post(ps->owner->loop, &job->call, skip_check);
}

/* Takes the place of the check for a tier without records, which has no catalog, and an empty past. */
static void skip_check(struct msg *call)
{
    on_checked(&container_of(call, struct catalog_job, call)->check);
}

/* Ends the job after its check, or goes on to change the log. A lost object fails a repair, but not a
 * restart, which can't wait for the bucket to be healed (rule 3). */
static void on_checked(struct copy_check *check)
{
    struct catalog_job *job = container_of(check, struct catalog_job, check);

    job->err = check->err ? check->err : check->loss;
    if (job->owner)
        note_check(job->owner, job);
    if (!check->err && job->need == NEED_RESTART)
        job->err = is_still_due(job) ? E_OK : E_CANCELED;
    if (!job->owner || job->err || job->need == NEED_CHECK) {
        end_job(job);
    } else if (job->need == NEED_RESTART) {
        restart_log(job, job->owner->partition);
    } else {
        job->changes_log = true;
        job->repair = (struct exclusive_job){
            .queue = DIR_OPEN, .begin = begin_repair, .work = repair_log, .done = on_repaired};
        exclusive_job_start(&job->repair, job->owner->partition->open);
    }
}

static bool is_within(struct offset_range inner, struct offset_range outer)
{
    if (range_is_empty(inner))
        return true;
    return outer.first <= inner.first && inner.end <= outer.end;
}

/* Takes over the result of a check. The objects of an older catalog may have been removed for good reasons,
 * so a failure is reported only if the tier hasn't changed since the job began. */
static void note_check(struct local_tier *t, const struct catalog_job *job)
{
    struct partition *p = t->partition;
    const struct copy_check *check = &job->check;
    const struct image_tier *now = partition_tier(p);
    const bool is_current = now && now->start == job->tier.start && now->end == job->tier.end;

    t->status.lacks_objects = is_current && job->err == E_NOENT;
    if (job->err && t->backoff.failures == 0)
        TRACE(p->all->io, tier_not_read, log_name(p->log), check->why);
    if (job->is_full_check) {
        t->wants_full_check |= check->err && range_is_empty(check->lost);
        t->full_check_epoch = job->partition_epoch;
    }
    /* An earlier loss is over if this check has covered it, and has found nothing wrong. */
    if (!job->err && is_within(range_intersection(t->lost, local_copy(p, &job->tier)), check->offsets))
        t->lost = (struct offset_range){0};
    if (!range_is_empty(check->lost))
        note_loss(t, job);
    else if (job->err && is_current)
        report_problem(t, check->why);
    else if (!job->err && range_is_empty(t->lost))
        report_problem(t, NULL);
    if (!check->err && job->due_end > 0)
        allow_retention(t, job);
}

/* Notes a lost object that the check couldn't put back, and reports it. A leader then uploads the records
 * under new names. If the first loss lies before this log's start, the leader begins with the second loss,
 * which its own log covers. */
static void note_loss(struct local_tier *t, const struct catalog_job *job)
{
    struct partition *p = t->partition;
    const struct copy_check *check = &job->check;
    const struct offset_range kept = range_intersection(check->lost, local_copy(p, &job->tier));
    const int64_t first = max(check->lost.first, job->tier.start);

    t->lost = check->lost;
    t->checked_end = min(t->checked_end, check->lost.first);
    if (range_is_empty(kept))
        report_problem(t, check->why);
    else
        report_loss(t, check, kept);
    tier_suspect_loss(p, first < log_start(p->log) && check->next_lost > 0 ? check->next_lost : first);
}

static void report_loss(struct local_tier *t, const struct copy_check *check, struct offset_range kept)
{
    char text[BUCKET_PROBLEM_MAX];

    (void)snprintf(
        text, sizeof(text),
        "%.130s: %.260s. The broker keeps its copy of offsets %lld to %lld. If the loss doesn't heal, "
        "put the object back, or let that broker lead the partition and delete the records before offset "
        "%lld",
        log_name(t->partition->log), check->why, (long long)kept.first, (long long)kept.end - 1,
        (long long)kept.first);
    report_problem(t, text);
}

/* Tells the operator of a problem with the bucket. If `why` is NULL, withdraws this replica's report. */
static void report_problem(struct local_tier *t, const char *why)
{
    if (why || t->has_reported)
        bucket_problem_set(t->partition->all->owner->node, BUCKET_READS, why);
    t->has_reported = why != NULL;
}

/* Lets retention offload the records that the job has checked, up to the first lost object. */
static void allow_retention(struct local_tier *t, const struct catalog_job *job)
{
    const struct copy_check *check = &job->check;
    struct partition *p = t->partition;
    const int64_t end = range_is_empty(check->lost) ? job->tier.end : check->lost.first;

    t->checked_end = min(job->due_end, end);
    t->due_end = 0;
    t->checked_ns = loop_now(p->all->owner->loop);
    t->checked_epoch = job->leader_epoch;
    store_check_retention(p->open);
}

/* ---- step 2: restart or repair the log ---- */

/* Returns true if the log may still be changed as the job has planned. The tier may have grown since the job
 * began. But the leader and the replica's need must be the same, and the check must have covered all records
 * that the log would give up. */
static bool is_still_due(const struct catalog_job *job)
{
    if (!job->owner)
        return false;
    const struct partition *p = job->owner->partition;
    const struct image_tier *now = partition_tier(p);

    if (!now || now->end < job->tier.end)
        return false;
    if (p->rep.leader_epoch != job->leader_epoch ||
        p->rep.leader_epoch != partition_in_image(p->all, p)->leader_epoch)
        return false;
    if (p->n_truncations > 0 || log_is_lent(p->log))
        return false;
    return find_need(p, &job->tier) == job->need && is_within(local_copy(p, &job->tier), job->check.offsets);
}

/* Empties the log, and lets it begin at the tier's end with the past from the catalog (rule 3). If the bucket
 * has lost records that the log has, these are set aside as committed records. */
static void restart_log(struct catalog_job *job, struct partition *p)
{
    struct partitions *ps = p->all;
    const struct follow_replica replica = follower_describe(ps, p);
    struct follow_step step = follow_decide_for_past(&replica, &job->past);

    COVER(replica_restarts_at_the_tiered_end);
    TRACE(ps->io, tier_restarts_log, log_name(p->log), (long long)step.offset, (long long)log_end(p->log));
    step.offloads = tier_has_records(&job->tier);
    if (keeps_last_copy(p, &job->tier)) {
        step.sets_aside = true;
        step.saved_end = min(step.saved_end, job->check.lost.first);
        step.committed_end = max(step.committed_end, min(job->tier.end, log_end(p->log)));
    }
    job->changes_log = true;
    partition_apply_metadata(ps, p); /* holds back a follower that has lost its patience */
    partition_truncate(ps, p, &step, &job->err, call_begin(ps->owner->loop, &job->call, on_restarted));
}

static void renew_patience(struct local_tier *t)
{
    timer_stop(&t->patience);
    t->has_lost_patience = false;
}

static void on_restarted(struct msg *call)
{
    struct catalog_job *job = container_of(call, struct catalog_job, call);

    if (job->owner && !job->err)
        renew_patience(job->owner);
    end_job(job);
}

/* Decides at the last moment whether the repair runs. The log's start must not pass its high watermark. */
static bool begin_repair(struct exclusive_job *repair)
{
    const struct catalog_job *job = container_of(repair, struct catalog_job, repair);
    const struct partition *p = open_log_user(repair->open);

    return is_still_due(job) && p->rep.hw >= job->tier.end;
}

/* Runs in the pool. Offloads all records below the tier's end, and with them the log's flaws (rule 4). */
static enum err repair_log(struct exclusive_job *repair, struct log *log)
{
    return log_adopt_past(log, &container_of(repair, struct catalog_job, repair)->past);
}

static void on_repaired(struct exclusive_job *repair, enum err err)
{
    struct catalog_job *job = container_of(repair, struct catalog_job, repair);
    struct partition *p = job->owner ? job->owner->partition : NULL;

    if (p && !err) {
        COVER(bucket_repairs_a_log);
        TRACE(p->all->io, tier_repairs_log, log_name(p->log), (long long)job->past.end);
        store_check_retention(p->open);
        hooks_tell(p->all, on_changed, p);
    }
    job->err = err;
    end_job(job);
}

/* ---- the end of a job ---- */

/* Frees the job, and looks for the replica's next need: at once after a success, and otherwise after a
 * back-off. */
static void end_job(struct catalog_job *job)
{
    struct local_tiers *all = job->all;
    struct local_tier *t = job->owner;

    if (t) {
        t->job = NULL;
        if (job->err)
            backoff_wait(&t->backoff, all->ps->owner->loop);
        else
            backoff_reset(&t->backoff);
        local_tier_check(t->partition);
    }
    log_past_drop(&job->past);
    heap_free(all->ps->heap, job);
    if (--all->n_jobs == 0 && all->stopped)
        loop_return(all->stopped);
}

/* Detaches the replica's job, which then ends by itself. A full check is still owed afterwards. */
static void cancel_job(struct local_tier *t)
{
    if (!t->job)
        return;
    copy_check_cancel(&t->job->check);
    t->wants_full_check |= t->job->is_full_check;
    t->job->owner = NULL;
    t->job = NULL;
}

/* ---- replicas ---- */

static void on_backoff_ended(struct timer *timer)
{
    local_tier_check(container_of(timer, struct local_tier, backoff.timer)->partition);
}

static void begin_patience(struct local_tier *t)
{
    const struct partitions *ps = t->partition->all;
    struct loop *loop = ps->owner->loop;

    t->answers_seen = ps->owner->local_tiers->checks.n_answers;
    timer_set(loop, &t->patience, loop_now(loop) + min(t->backoff.max_ms, PATIENCE_MAX_MS) * NS_PER_MS);
}

/* Lets a follower stop waiting for the bucket (rule 3). But a broker that comes back has a long queue of
 * jobs. As long as that queue moves, the bucket isn't down, and the follower keeps waiting. */
static void on_patience_ended(struct timer *timer)
{
    struct local_tier *t = container_of(timer, struct local_tier, patience);

    if (t->job && t->backoff.failures == 0 && t->job->all->checks.n_answers != t->answers_seen) {
        begin_patience(t);
        return;
    }
    t->has_lost_patience = true;
    local_tier_check(t->partition);
}

/* Returns the replica's state, and creates it if needed. Returns NULL if the partition has neither a tier nor
 * a past, or if the node stops. */
static struct local_tier *find_or_add(struct partition *p)
{
    struct local_tier *t = local_tier_of(p);
    const bool is_tiered = partition_tier(p) || log_past_state(p->log) != PAST_NONE;

    if (!is_tiered || p->all->stopping)
        return NULL;
    if (t)
        return t;
    t = heap_alloc(p->all->heap, sizeof(*t));
    p->tiering = &t->status;
    *t = (struct local_tier){.partition = p, .full_check_epoch = -1, .patience.fire = on_patience_ended};
    list_init(&t->patience.link);
    backoff_init(&t->backoff, on_backoff_ended);
    t->backoff.first_ms = RETRY_FIRST_MS;
    t->backoff.max_ms = config_int(p->all->owner->config, C_remote_log_manager_task_interval_ms);
    return t;
}

/* Cancels the replica's checks of tiered storage, and frees their state. */
static void local_tier_forget(struct partition *p)
{
    struct local_tier *t = local_tier_of(p);

    if (!t)
        return;
    cancel_job(t);
    report_problem(t, NULL);
    backoff_reset(&t->backoff);
    timer_stop(&t->patience);
    heap_free(p->all->heap, t);
    p->tiering = NULL;
}

/* Returns true if the log's past describes records before `start`, which are deleted. If the partition has no
 * tier, or the tier begins within the log, all offloaded records are gone. */
static bool has_outdated_past(const struct partition *p, const struct image_tier *tier, int64_t start)
{
    const struct epochs *epochs = log_epochs(p->log);

    if (log_past_state(p->log) == PAST_NONE)
        return false;
    if (!tier || tier->start >= log_start(p->log))
        return true;
    return epochs->n > 0 && epochs->v[0].start < start;
}

/* Deletes the records before the tier's start (rule 1), as far as the high watermark allows. The deletion
 * also shortens the log's past. */
static void follow_start(struct partition *p, const struct image_tier *tier)
{
    const int64_t start = tier ? min(tier->start, p->rep.hw) : log_start(p->log);
    const bool is_due = start > log_start(p->log) || has_outdated_past(p, tier, start);

    if (is_due && partition_agrees_with_leader(p) && partitions_is_image_current(p->all))
        (void)store_delete_records(p->all->store, p->open, start); /* the next check tries again */
}

static bool is_held_back(const struct partition *p)
{
    return p->tiering && local_tier_of(p)->is_held_back;
}

/* Brings the replica's log in step with tiered storage, for example by deleting the records before the start
 * of the tiered records. Call it when the metadata, the log or the log's damage may have changed, or when the
 * leader has confirmed that this log matches the leader's log. */
static void local_tier_check(struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);
    struct local_tier *t = find_or_add(p);

    if (p->all->stopping || log_is_lent(p->log) || p->n_truncations > 0)
        return;
    if (is_held_back(p) && !local_tier_holds_back(p)) {
        partition_apply_metadata(p->all, p); /* gives the replica its role, and calls this function again */
        return;
    }
    follow_start(p, tier);
    if (!t || !tier) {
        if (!is_held_back(p)) /* otherwise the end of the job must first give the replica its role */
            local_tier_forget(p);
        return;
    }
    /* A log that has lost its manifest has also lost the leader epochs of its offloaded records. */
    if (lacks_past(p, tier) && !log_is_verified(p->log))
        log_note_past_missing(p->log);
    if (partition_agrees_with_leader(p) && p->rep.in_isr)
        renew_patience(t);
    t->skips_to_end &= log_end(p->log) < tier->end;
    start_job_if_needed(t, tier);
}

void local_tier_check_soon(struct partition *p)
{
    struct loop *loop = p->all->owner->loop;
    struct local_tier *t = find_or_add(p);

    if (t && !backoff_is_waiting(&t->backoff))
        timer_set(loop, &t->backoff.timer, loop_now(loop));
}

/* Returns the offset below which a check that is still valid has found the records in the bucket, or 0. */
static int64_t checked_end(const struct local_tier *t, const struct image_tier *tier)
{
    const struct partition *p = t->partition;
    const bool is_fresh = loop_now(p->all->owner->loop) - t->checked_ns < CHECK_VALID_MS * NS_PER_MS;
    const bool is_same_tier = t->checked_epoch == p->rep.leader_epoch && t->checked_end <= tier->end;

    return is_fresh && is_same_tier ? t->checked_end : 0;
}

/* Returns the offset up to which retention may remove local segments, because the bucket's copy was just
 * checked (rule 2). If retention would remove more, starts another check of the bucket, after which retention
 * runs again. */
static int64_t local_tier_retention_end(struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);
    struct local_tier *t = find_or_add(p);

    if (!tier && !log_settings(p->log)->tiered && log_past_state(p->log) == PAST_NONE)
        return p->rep.hw; /* the partition has nothing to do with tiered storage */
    if (!tier)
        local_tier_check_soon(p); /* the log may have a past to forget */
    if (!t || !partition_matches_tier(p, tier))
        return log_start(p->log);

    int64_t end = checked_end(t, tier);
    const int64_t due_end =
        log_retention_due_end(p->log, io_wall_ms(p->all->io), tier->end, SEGMENTS_PER_CHECK);

    t->due_end = due_end > max(end, log_start(p->log)) ? due_end : 0;
    start_job_if_needed(t, tier);
    end = min(end, p->rep.hw);
    return max(end, log_start(p->log));
}

static void request_full_check(struct local_tier *t)
{
    t->wants_full_check = true;
    local_tier_check_soon(t->partition);
}

/* Calls that come soon after a recheck are ignored, because they are about a loss that this replica has
 * already looked for. A sweep that finds a new loss comes after that pause. */
void partition_recheck_tier(struct partition *p)
{
    const struct serving_loop *owner = p->all->owner;
    struct local_tier *t = find_or_add(p);

    if (!t || loop_now(owner->loop) < t->next_recheck_ns)
        return;
    t->next_recheck_ns =
        loop_now(owner->loop) +
        min(config_int(owner->config, C_bucket_grace_ms) / RECHECKS_PER_GRACE, INT32_MAX) * NS_PER_MS;
    request_full_check(t);
}

/* Returns true while a reassignment that will delete this leader's replica must not finish: the bucket isn't
 * checked yet, or lacks tiered records that this log still has (rule 2). Starts the check of the bucket if
 * needed. Each partition epoch of the move needs one full check, which may also fail. So a bucket that is
 * down delays no move. The new replica then copies all that this log has. */
static bool local_tier_delays_move(struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);
    struct local_tier *t = find_or_add(p);

    if (!t || !partition_matches_tier(p, tier) || range_is_empty(local_copy(p, tier)))
        return false;
    if (t->full_check_epoch == p->rep.partition_epoch)
        return keeps_last_copy(p, tier);
    if (!t->job || !t->job->is_full_check)
        request_full_check(t);
    return true;
}

struct catalog_succession *local_tier_succession(struct partition *p)
{
    return find_or_add(p) ? &local_tier_of(p)->succession : NULL;
}

/* For a follower whose next record the leader has only in tiered storage, so that the follower's log must
 * begin anew at the end of the tiered records. That needs the leader epochs and the producers' state of the
 * tiered records (their "past"), which this function asks for. Returns true if the follower should keep
 * waiting, because newer metadata or the bucket may still supply that state. */
static bool local_tier_awaits_past(struct partition *p)
{
    struct local_tier *t = find_or_add(p);

    if (!t)
        return true;
    if (!t->skips_to_end)
        local_tier_check_soon(p);
    t->skips_to_end = true;
    if (!t->has_lost_patience && list_empty(&t->patience.link))
        begin_patience(t);
    return !t->has_lost_patience;
}

/* Returns true if the replica must neither lead nor follow yet, because its log doesn't continue the tiered
 * records, and must first be emptied and begin anew at their end (rule 3). When that wait ends,
 * partition_apply_metadata() is called. */
static bool local_tier_holds_back(struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);
    const struct local_tier *t = find_or_add(p);
    const struct catalog_job *job = t ? t->job : NULL;
    bool holds = job && job->need == NEED_RESTART && job->changes_log;

    /* A leader waits for its restart however long that takes. A follower waits only until it loses its
     * patience. */
    if (!holds && tier && must_restart(p, tier))
        holds = partition_in_image(p->all, p)->leader == p->rep.self || local_tier_awaits_past(p);
    if (p->tiering)
        local_tier_of(p)->is_held_back = holds;
    return holds;
}

bool local_tier_awaits_epoch(const struct partition *p, int32_t epoch)
{
    const struct epochs *known = log_epochs(p->log);
    const int32_t first_known = known->n > 0 ? known->v[0].epoch : p->rep.leader_epoch;

    return partition_expects_past(p) && epoch < first_known && epoch < partition_tier(p)->last_epoch;
}

void local_tier_note_unverified(struct partition *p, int64_t end)
{
    if (find_or_add(p) && end > local_tier_of(p)->unverified_end)
        local_tier_of(p)->unverified_end = end;
}

/* ---- start and stop ---- */

static void local_tiers_stop(struct partitions *ps, struct msg *call)
{
    struct local_tiers *all = ps->owner->local_tiers;

    list_each (it, &ps->loaded)
        local_tier_forget(container_of(it, struct partition, link));
    all->stopped = call;
    if (all->n_jobs == 0)
        loop_return(call);
}

static const struct replica_hooks TIER_HOOKS = {.on_settled = local_tier_check,
                                                .on_agreed = local_tier_check_soon,
                                                .on_unload = local_tier_forget,
                                                .on_stop = local_tiers_stop,
                                                .delays_role = local_tier_holds_back,
                                                .delays_restart = local_tier_awaits_past,
                                                .delays_move = local_tier_delays_move,
                                                .retention_end = local_tier_retention_end};

struct local_tiers *local_tiers_new(struct serving_loop *owner)
{
    struct partitions *ps = owner->partitions;
    struct local_tiers *all = heap_alloc(ps->heap, sizeof(*all));

    all->ps = ps;
    copy_checks_init(&all->checks, ps->owner);
    for (int need = 0; need < NEEDS; need++)
        pool_queue_init(&all->queues[need], ps->owner->node->pool,
                        need == NEED_RESTART ? RESTARTS_AT_ONCE : 1);
    partitions_attach(ps, &TIER_HOOKS);
    return all;
}

void local_tiers_drop(struct local_tiers *all)
{
    ASSERT(all->n_jobs == 0);
    heap_free(all->ps->heap, all);
}
