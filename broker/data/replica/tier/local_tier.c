#include "broker/data/replica/tier/local_tier.h"
#include "base/cover.h"
#include "broker/data/replica/log_mark.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/tier/copy_check.h"
#include "broker/data/replica/tier/tier.h"
#include "broker/node/bucket_health.h"
#include "log/damage/gaps.h"
#include "log/retention.h"
#include "net/backoff.h"
#include <stdio.h>

enum {
    RETRY_FIRST_MS = 50,
    PATIENCE_MAX_MS = 5000,
    RESTARTS_AT_ONCE = 4,
    SEGMENTS_PER_CHECK = 16,
    /* Retention follows its check at once, unless the backup holds removals. That takes two minutes at
     * most. */
    CHECK_VALID_MS = 180000,
    RECHECKS_PER_GRACE = 8 /* twice as many as sweeps */
};

/* Why a replica needs the bucket: rules 2, 4 and 3. A later one goes first. Each has its own queue, because a
 * repair may take hours. */
enum need { NEED_NOTHING, NEED_CHECK, NEED_REPAIR, NEED_RESTART, NEEDS };

struct local_tiers {
    struct partitions *ps;
    struct pool_queue queues[NEEDS];
    struct copy_checks checks;
    int n_jobs;
    struct msg *stopped;
};

struct local_tier {
    struct partition *partition;
    struct catalog_job *job; /* or NULL */
    struct backoff backoff;  /* before the next job */
    struct timer patience;   /* of a follower, by rule 3 */
    uint32_t answers_seen;   /* when `patience` was set */

    /* Rule 2. */
    /* retention wants to offload the records before it, and awaits their check; 0: it doesn't */
    int64_t due_end;
    int64_t checked_end;      /* the bucket had the log's records before it, */
    int64_t checked_ns;       /* at this time */
    int32_t checked_epoch;    /* and in this leader epoch; tiering may have been turned off and on since */
    struct offset_range lost; /* the first object that stays lost. It is checked again and again */
    bool wants_full_check;
    int64_t next_recheck_ns;  /* partition_recheck_tier() has no effect before */
    int32_t full_check_epoch; /* the partition epoch in which the last full check began; -1: none has ended */
    struct catalog_succession succession;

    int64_t unverified_end;
    bool is_held_back, has_lost_patience;
    /* A follower has been empty below the tier's end, or its leader has offloaded its next record. */
    bool skips_to_end;
    bool lacks_objects; /* the bucket does, by the last attempt to repair */
    bool has_reported;  /* to bucket_health.h */
};

/* Checks the bucket, and then changes the log. */
struct catalog_job {
    struct copy_check check;
    struct msg call;
    struct exclusive_job repair;
    struct local_tiers *all;
    struct local_tier *owner; /* NULL: it is canceled */
    enum need need;
    bool is_full_check; /* of all tiered records that the log has */
    int64_t due_end;    /* of a check for retention; 0: it is none */
    bool changes_log;   /* its second half has begun */
    int32_t leader_epoch, partition_epoch;
    struct image_tier tier; /* without its catalog */
    struct log_past past;
    enum err err;
};

/* ---- what a replica needs ---- */

static bool has_records(const struct image_tier *tier)
{
    return tier && tier->start < tier->end;
}

/* One leader wrote each epoch, so the epoch of the tier's last record decides. But a log may have only
 * guessed the epoch of a batch that it lacks, and a wrong verdict would cost committed records. */
static bool has_forked(const struct partition *p, const struct image_tier *tier)
{
    const struct log *log = p->log;
    const int64_t last = tier->end - 1;
    const int32_t epoch = epochs_at(log_epochs(log), last);

    if (!has_records(tier) || epoch < 0 || tier->last_epoch < 0 || epoch == tier->last_epoch)
        return false;
    if (!log_is_verified(log) && log_lacks_all(log, (struct offset_range){last, tier->end}))
        return false;
    return !log_was_compacted(log) ||
           partition_in_image(p->all, p)->unclean_epoch > epochs_latest(log_epochs(log));
}

/* A follower learns of a fork or a deletion from its leader, which needs no bucket for that. */
static bool must_restart(const struct partition *p, const struct image_tier *tier)
{
    const struct image_partition *ip = partition_in_image(p->all, p);
    const bool leads_already = p->rep.role == ROLE_LEADER && p->rep.leader_epoch == ip->leader_epoch;

    if (ip->leader < 0) /* its log is being compared (leaderless.c) */
        return false;
    if (ip->leader != p->rep.self)
        return log_end(p->log) < tier->end && has_records(tier) &&
               (log_start(p->log) == log_end(p->log) || (p->local_tier && p->local_tier->skips_to_end));
    return log_end(p->log) < tier->end || (!leads_already && has_forked(p, tier));
}

/* True if the log's records below the tier's end are known to be those in the bucket. */
static bool may_offload(const struct partition *p, const struct image_tier *tier)
{
    return has_records(tier) && partition_agrees_with_leader(p) && log_start(p->log) <= tier->end &&
           tier->end <= log_end(p->log);
}

static bool lacks_past(const struct partition *p, const struct image_tier *tier)
{
    return log_start(p->log) > tier->start && log_past_state(p->log) != PAST_KEPT;
}

static bool is_flawed(const struct partition *p, const struct image_tier *tier)
{
    return lacks_past(p, tier) ||
           (log_start(p->log) < p->local_tier->unverified_end && log_start(p->log) < tier->end) ||
           (ranges_next(log_damage(p->log), 0).first < tier->end &&
            partition_repair_state(p) != REPAIR_RUNNING);
}

/* The tiered records that the log has. */
static struct offset_range local_copy(const struct partition *p, const struct image_tier *tier)
{
    return range_intersection((struct offset_range){log_start(p->log), log_end(p->log)},
                              (struct offset_range){tier->start, tier->end});
}

static bool keeps_last_copy(const struct partition *p, const struct image_tier *tier)
{
    return !range_is_empty(range_intersection(p->local_tier->lost, local_copy(p, tier)));
}

static enum need find_need(const struct partition *p, const struct image_tier *tier)
{
    const struct local_tier *t = p->local_tier;

    if (must_restart(p, tier))
        return NEED_RESTART;
    if (!may_offload(p, tier))
        return NEED_NOTHING;
    if (is_flawed(p, tier))
        return NEED_REPAIR;
    return t->due_end > 0 || t->wants_full_check || keeps_last_copy(p, tier) ? NEED_CHECK : NEED_NOTHING;
}

/* ---- the end of a job ---- */

static void report_problem(struct local_tier *t, const char *why)
{
    if (why || t->has_reported)
        bucket_problem_set(t->partition->all->owner->node, BUCKET_READS, why);
    t->has_reported = why != NULL;
}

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

static void cancel_job(struct local_tier *t)
{
    if (!t->job)
        return;
    copy_check_cancel(&t->job->check);
    t->wants_full_check |= t->job->is_full_check;
    t->job->owner = NULL;
    t->job = NULL;
}

/* ---- changing the log ---- */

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

static void restart_log(struct catalog_job *job, struct partition *p)
{
    struct partitions *ps = p->all;
    const struct follow_replica replica = follower_describe(ps, p);
    struct follow_step step = follow_decide_for_past(&replica, &job->past);

    COVER(replica_restarts_at_the_tiered_end);
    TRACE(ps->io, tier_restarts_log, log_name(p->log), (long long)step.offset, (long long)log_end(p->log));
    step.offloads = has_records(&job->tier);
    if (keeps_last_copy(p, &job->tier)) {
        step.sets_aside = true;
        step.saved_end = min(step.saved_end, job->check.lost.first);
        step.committed_end = max(step.committed_end, min(job->tier.end, log_end(p->log)));
    }
    job->changes_log = true;
    partition_apply_metadata(ps, p); /* holds back a follower that has lost its patience */
    partition_truncate(ps, p, &step, &job->err, call_begin(ps->owner->loop, &job->call, on_restarted));
}

static bool is_within(struct offset_range inner, struct offset_range outer)
{
    return range_is_empty(inner) || (outer.first <= inner.first && inner.end <= outer.end);
}

/* True if the log may be changed as the job has planned. The tier may have grown meanwhile. */
static bool is_still_due(const struct catalog_job *job)
{
    const struct partition *p = job->owner ? job->owner->partition : NULL;
    const struct image_tier *now = p ? partition_tier(p) : NULL;

    return now && now->end >= job->tier.end && p->rep.leader_epoch == job->leader_epoch &&
           p->rep.leader_epoch == partition_in_image(p->all, p)->leader_epoch && p->n_truncations == 0 &&
           !log_is_lent(p->log) && find_need(p, &job->tier) == job->need &&
           is_within(local_copy(p, &job->tier), job->check.offsets);
}

static bool begin_repair(struct exclusive_job *repair)
{
    const struct catalog_job *job = container_of(repair, struct catalog_job, repair);
    const struct partition *p = open_log_user(repair->open);

    return is_still_due(job) && p->rep.hw >= job->tier.end;
}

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
        repair_retry(p->all, p);
    }
    job->err = err;
    end_job(job);
}

/* ---- checking the bucket ---- */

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

/* What no replica can put back, the leader uploads under new names. It begins with a loss that its own log
 * covers, if there is one. */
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

/* The objects of an older catalog may have been removed for good reasons, so only a failure with the current
 * one is reported. */
static void note_check(struct local_tier *t, const struct catalog_job *job)
{
    struct partition *p = t->partition;
    const struct copy_check *check = &job->check;
    const struct image_tier *now = partition_tier(p);
    const bool is_current = now && now->start == job->tier.start && now->end == job->tier.end;

    t->lacks_objects = is_current && job->err == E_NOENT;
    if (job->err && t->backoff.failures == 0)
        TRACE(p->all->io, tier_not_read, log_name(p->log), check->why);
    if (job->is_full_check) {
        t->wants_full_check |= check->err && range_is_empty(check->lost);
        t->full_check_epoch = job->partition_epoch;
    }
    if (!job->err && is_within(range_intersection(t->lost, local_copy(p, &job->tier)), check->offsets))
        t->lost = (struct offset_range){0};
    if (!range_is_empty(check->lost))
        note_loss(t, job);
    else if (job->err ? is_current : range_is_empty(t->lost))
        report_problem(t, job->err ? check->why : NULL);
    if (!check->err && job->due_end > 0)
        allow_retention(t, job);
}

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

static struct offset_range offsets_to_check(const struct local_tier *t, const struct image_tier *tier,
                                            enum need need)
{
    const struct offset_range all = local_copy(t->partition, tier);

    if (need != NEED_CHECK || t->wants_full_check)
        return all;
    return range_intersection(all, t->due_end > 0 ? (struct offset_range){0, t->due_end} : t->lost);
}

/* A tier without records has no catalog, and an empty past. */
static void skip_check(struct msg *call)
{
    on_checked(&container_of(call, struct catalog_job, call)->check);
}

static void start_job(struct local_tier *t, const struct image_tier *tier, enum need need)
{
    const struct partition *p = t->partition;
    struct partitions *ps = p->all;
    struct catalog_job *job = t->job = heap_alloc(ps->heap, sizeof(*job));

    *job = (struct catalog_job){
        .check = {.all = &ps->local_tiers->checks,
                  .queue = &ps->local_tiers->queues[need],
                  .id = p->id,
                  .offsets = offsets_to_check(t, tier, need),
                  .reads_records = need == NEED_REPAIR,
                  .past = &job->past,
                  .done = on_checked},
        .all = ps->local_tiers,
        .owner = t,
        .need = need,
        .is_full_check = need != NEED_CHECK || t->wants_full_check,
        .due_end = need == NEED_CHECK && !t->wants_full_check ? t->due_end : 0,
        .leader_epoch = p->rep.leader_epoch,
        .partition_epoch = p->rep.partition_epoch,
        .tier = {.start = tier->start, .end = tier->end, .last_epoch = tier->last_epoch}};
    t->wants_full_check = false;
    if (!object_ref_decode(tier->catalog, &job->check.catalog))
        job->check.catalog.id.kind = 0;
    log_past_init(&job->past, ps->heap, tier->end);
    job->all->n_jobs++;
    if (has_records(tier))
        copy_check_start(&job->check);
    else
        loop_post(ps->owner->loop, &job->call, skip_check);
}

/* An image from before this process has registered may show a tier that is long gone. */
static void start_job_if_needed(struct local_tier *t, const struct image_tier *tier)
{
    const struct partition *p = t->partition;
    const enum need need = find_need(p, tier);

    if (t->job && t->job->need < need && !t->job->changes_log)
        cancel_job(t);
    if (need == NEED_NOTHING)
        report_problem(t, NULL);
    else if (!t->job && !backoff_is_waiting(&t->backoff) && partitions_is_image_current(p->all) &&
             !log_is_offline(p->log))
        start_job(t, tier, need);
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

    t->answers_seen = ps->local_tiers->checks.n_answers;
    timer_set(loop, &t->patience, loop_now(loop) + min(t->backoff.max_ms, PATIENCE_MAX_MS) * NS_PER_MS);
}

/* A broker that comes back has a long queue of jobs. While that moves, the bucket isn't down. */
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

/* Returns NULL if the partition has neither a tier nor a past, or the node stops. */
static struct local_tier *find_or_add(struct partition *p)
{
    struct local_tier *t = p->local_tier;

    if ((!partition_tier(p) && log_past_state(p->log) == PAST_NONE) || p->all->stopping)
        return NULL;
    if (t)
        return t;
    t = p->local_tier = heap_alloc(p->all->heap, sizeof(*t));
    *t = (struct local_tier){.partition = p, .full_check_epoch = -1, .patience.fire = on_patience_ended};
    list_init(&t->patience.link);
    backoff_init(&t->backoff, on_backoff_ended);
    t->backoff.first_ms = RETRY_FIRST_MS;
    t->backoff.max_ms = config_int(p->all->owner->config, C_remote_log_manager_task_interval_ms);
    return t;
}

void local_tier_forget(struct partition *p)
{
    struct local_tier *t = p->local_tier;

    if (!t)
        return;
    cancel_job(t);
    report_problem(t, NULL);
    backoff_reset(&t->backoff);
    timer_stop(&t->patience);
    heap_free(p->all->heap, t);
    p->local_tier = NULL;
}

/* Rule 1. Without a tier, the offloaded records are gone. */
static void follow_start(struct partition *p, const struct image_tier *tier)
{
    const struct epochs *epochs = log_epochs(p->log);
    const int64_t own = log_start(p->log);
    const int64_t start = !tier ? own : tier->start < p->rep.hw ? tier->start : p->rep.hw;
    const bool shortens_past =
        log_past_state(p->log) != PAST_NONE &&
        (tier ? tier->start >= own || (epochs->n > 0 && epochs->v[0].start < start) : true);

    if ((start > own || shortens_past) && partition_agrees_with_leader(p) &&
        partitions_is_image_current(p->all))
        (void)!store_delete_records(p->all->store, p->open, start); /* the next check tries again */
}

void local_tier_check(struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);
    struct local_tier *t = find_or_add(p);

    if (p->all->stopping || log_is_lent(p->log) || p->n_truncations > 0)
        return;
    if (p->local_tier && p->local_tier->is_held_back && !local_tier_holds_back(p)) {
        partition_apply_metadata(p->all, p); /* calls this again */
        return;
    }
    follow_start(p, tier);
    if (!t || !tier) {
        if (!p->local_tier || !p->local_tier->is_held_back) /* or else the end of its job releases it first */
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

static int64_t checked_end(const struct local_tier *t, const struct image_tier *tier)
{
    const struct partition *p = t->partition;
    const bool is_fresh = loop_now(p->all->owner->loop) - t->checked_ns < CHECK_VALID_MS * NS_PER_MS;

    return is_fresh && t->checked_epoch == p->rep.leader_epoch && t->checked_end <= tier->end ? t->checked_end
                                                                                              : 0;
}

int64_t local_tier_retention_end(struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);
    struct local_tier *t = find_or_add(p);
    int64_t end, due_end;

    if (!tier && !log_settings(p->log)->tiered && log_past_state(p->log) == PAST_NONE)
        return p->rep.hw;
    if (!tier)
        local_tier_check_soon(p);
    if (!t || !may_offload(p, tier))
        return log_start(p->log);
    end = checked_end(t, tier);
    due_end = log_retention_due_end(p->log, io_wall_ms(p->all->io), tier->end, SEGMENTS_PER_CHECK);
    t->due_end = due_end > max(end, log_start(p->log)) ? due_end : 0;
    start_job_if_needed(t, tier);
    end = min(end, p->rep.hw);
    return end > log_start(p->log) ? end : log_start(p->log);
}

static void request_full_check(struct local_tier *t)
{
    t->wants_full_check = true;
    local_tier_check_soon(t->partition);
}

/* A sweep that finds a new loss comes after the pause. The calls in between are about a loss that this
 * replica has already looked for. */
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

/* A bucket that is down delays no move: the new replica then copies all that this log has. */
bool local_tier_delays_move(struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);
    struct local_tier *t = find_or_add(p);

    if (!t || !may_offload(p, tier) || range_is_empty(local_copy(p, tier)))
        return false;
    if (t->full_check_epoch == p->rep.partition_epoch)
        return keeps_last_copy(p, tier);
    if (!t->job || !t->job->is_full_check)
        request_full_check(t);
    return true;
}

struct catalog_succession *local_tier_succession(struct partition *p)
{
    return find_or_add(p) ? &p->local_tier->succession : NULL;
}

bool local_tier_awaits_past(struct partition *p)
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

bool local_tier_holds_back(struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);
    const struct local_tier *t = find_or_add(p);
    bool holds = t && t->job && t->job->need == NEED_RESTART && t->job->changes_log;

    if (!holds && tier && must_restart(p, tier))
        holds = partition_in_image(p->all, p)->leader == p->rep.self || local_tier_awaits_past(p);
    if (p->local_tier)
        p->local_tier->is_held_back = holds;
    return holds;
}

void local_tier_describe_source(const struct partition *p, struct follow_source *source)
{
    const struct image_tier *tier = partition_tier(p);
    const int64_t start = log_start(p->log);

    if (!tier)
        return;
    source->offloaded = (struct offset_range){tier->start, start};
    source->epoch_at_start = start < tier->end    ? epochs_at(log_epochs(p->log), start)
                             : start == tier->end ? tier->last_epoch
                                                  : -1;
}

bool local_tier_may_repair(const struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);

    return has_records(tier) && ranges_next(log_damage(p->log), 0).first < tier->end && p->local_tier &&
           !p->local_tier->lacks_objects;
}

bool local_tier_expects_past(const struct partition *p)
{
    return log_past_state(p->log) == PAST_MISSING && p->local_tier && !p->local_tier->lacks_objects &&
           may_offload(p, partition_tier(p));
}

/* A batch that is sent again has the same timestamps. */
static bool is_of_new_producer(const struct partition *p, const struct batch_view *v)
{
    const struct image_tier *tier = partition_tier(p);

    return v->base_sequence == 0 && !log_settings(p->log)->append_time && tier->oldest_end > 0 &&
           v->max_timestamp > tier->max_timestamp;
}

bool local_tier_may_hide_duplicate(const struct partition *p, struct slice batch)
{
    struct batch_view v;

    return local_tier_expects_past(p) && !batch_head(batch, &v) && v.producer_id >= 0 &&
           v.base_sequence >= 0 && !producers_get(log_producers(p->log), v.producer_id) &&
           !is_of_new_producer(p, &v);
}

bool local_tier_awaits_epoch(const struct partition *p, int32_t epoch)
{
    const struct epochs *known = log_epochs(p->log);

    return local_tier_expects_past(p) && epoch < (known->n > 0 ? known->v[0].epoch : p->rep.leader_epoch) &&
           epoch < partition_tier(p)->last_epoch;
}

void local_tier_note_unverified(struct partition *p, int64_t end)
{
    if (find_or_add(p) && end > p->local_tier->unverified_end)
        p->local_tier->unverified_end = end;
}

/* ---- start and stop ---- */

struct local_tiers *local_tiers_new(struct partitions *ps)
{
    struct local_tiers *all = heap_alloc(ps->heap, sizeof(*all));

    all->ps = ps;
    copy_checks_init(&all->checks, ps->owner);
    for (int need = 0; need < NEEDS; need++)
        pool_queue_init(&all->queues[need], ps->owner->node->pool,
                        need == NEED_RESTART ? RESTARTS_AT_ONCE : 1);
    return all;
}

void local_tiers_stop(struct local_tiers *all, struct msg *call)
{
    list_each (it, &all->ps->loaded)
        local_tier_forget(container_of(it, struct partition, link));
    all->stopped = call;
    if (all->n_jobs == 0)
        loop_return(call);
}

void local_tiers_drop(struct local_tiers *all)
{
    ASSERT(all->n_jobs == 0);
    heap_free(all->ps->heap, all);
}
