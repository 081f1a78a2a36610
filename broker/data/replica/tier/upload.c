#include "broker/data/replica/tier/upload.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/tier/local_tier.h"
#include "broker/data/storage/throttle.h"
#include "bucket/sweep/hold.h"
#include <stdio.h>

enum {
    TURN_BYTES = 256 << 20, /* after this many bytes, a turn begins no further run */
    /* How often and how long a turn looks whether its log and the metadata are ready. */
    READY_POLL_MS = 5,
    READY_WAIT_MS = 5000
};

/* ---- what is due ---- */

bool partition_leads_tier(const struct partition *p)
{
    const struct log_config *settings = log_settings(p->log);

    if (p->rep.role != ROLE_LEADER || !settings->tiered || settings->restoring)
        return false;
    return !log_is_offline(p->log) && partitions_registered(p->all);
}

struct tier_plan partition_plan_tier(const struct partition *p)
{
    const bool is_verified = log_is_verified(p->log);
    struct extents segments = {0};
    const struct tier_facts facts = {.settings = log_settings(p->log),
                                     .tier = partition_tier(p),
                                     .segments = &segments,
                                     .local_start = log_start(p->log),
                                     .is_start_confirmed =
                                         is_verified && partition_confirmed_start(p) >= log_start(p->log),
                                     .trusted_end = is_verified ? INT64_MAX : 0,
                                     .hw = p->rep.hw,
                                     .last_stable = partition_last_stable(p),
                                     .now_ms = io_wall_ms(p->all->io)};

    ASSERT(!log_is_lent(p->log)); /* a lent log shows no segments */
    if (facts.tier)
        log_list_extents(p->log, facts.tier->end, p->all->heap, &segments);

    const struct tier_plan plan = tier_plan(&facts);

    vector_drop(p->all->heap, &segments);
    return plan;
}

/* Returns where the run that begins at `from` ends, or 0 if there is no such run now
 * (tier_next_run_end()). */
static int64_t next_run_end(const struct partition *p, int64_t from, int64_t upload_end, int *budget)
{
    struct extents segments = {0};

    if (from >= upload_end)
        return 0;
    log_list_extents(p->log, from, p->all->heap, &segments);

    const int64_t end = tier_next_run_end(log_settings(p->log), &segments, upload_end, budget);

    vector_drop(p->all->heap, &segments);
    return end;
}

bool upload_must_wait(const struct upload_task *task, const struct partition *p)
{
    if (*task->small_packs > 0 || task->suspect >= 0)
        return false;
    if (!partition_leads_tier(p) || log_is_lent(p->log))
        return false;

    const struct tier_plan plan = partition_plan_tier(p);
    int empty_budget = 0;

    return plan.upload_end > 0 && !plan.trims &&
           next_run_end(p, partition_tier(p)->end, plan.upload_end, &empty_budget) == 0;
}

/* ---- helpers of a turn ---- */

/* Returns the turn's partition, or NULL if the turn has to end because this broker stops or no longer leads
 * in the same epoch. Each step calls this anew. */
static struct partition *find_led_partition(const struct upload *u)
{
    struct partition *p = partition_find_loaded(u->owner->partitions, &u->task->id);

    if (!p || u->is_stopped)
        return NULL;
    return partition_leads_tier(p) && p->rep.leader_epoch == u->task->leader_epoch ? p : NULL;
}

/* Returns a number that rises whenever batches that the turn has read may have been replaced. */
static uint32_t count_log_changes(const struct partition *p)
{
    return log_rewrites(p->log) + partition_corrections(p);
}

static int64_t elapsed_ms(const struct upload *u)
{
    return (loop_now(u->owner->loop) - u->began_ns) / NS_PER_MS;
}

static int64_t grace_ms(const struct upload *u)
{
    return config_int(u->owner->config, C_bucket_grace_ms);
}

static struct throttle_rate quota(const struct upload *u)
{
    const struct config *c = u->owner->config;

    return (struct throttle_rate){
        .bytes = config_int(c, C_remote_log_manager_copy_max_bytes_per_second),
        .window_ns = config_int(c, C_remote_log_manager_copy_quota_window_size_seconds) * NS_PER_S,
        .windows = (int)config_int(c, C_remote_log_manager_copy_quota_window_num)};
}

static int64_t quota_wait_ns(const struct upload *u)
{
    const struct throttle_rate rate = quota(u);

    return throttle_wait(&u->owner->node->throttles->uploads, &rate, loop_now(u->owner->loop));
}

static void on_timer(struct timer *t)
{
    struct upload *u = container_of(t, struct upload, timer);
    void (*next)(struct upload * u) = u->after_timer;

    u->after_timer = NULL;
    next(u);
}

static void continue_after(struct upload *u, int64_t ns, void (*next)(struct upload *u))
{
    u->after_timer = next;
    timer_set(u->owner->loop, &u->timer, loop_now(u->owner->loop) + ns);
}

static struct upload *upload_of_job(struct pool_job *job)
{
    return container_of(job, struct upload, job);
}

/* Runs `work`, which may block on the bucket, in the pool, and then `done` on this loop. */
static void call_bucket(struct upload *u, pool_fn work, msg_fn done)
{
    pool_call(u->owner->loop, u->queue, &u->job, work, done);
}

static void ask_for_time(struct upload *u);
static void on_time_told(struct msg *m);
static void plan_when_ready(struct upload *u);
static void on_hole_probed(struct hole_reader *reader, bool has_fetched);
static void report_hole(struct upload *u, const struct partition *p);
static void hold_sweep(struct pool_job *job);
static void on_sweep_held(struct msg *m);
static void begin_draft(struct upload *u, const struct partition *p);
static void trim_catalog(struct pool_job *job);
static void read_catalog(struct pool_job *job);
static void on_catalog_read(struct msg *m);
static void begin_healing(struct upload *u, struct partition *p);
static void rewind_catalog(struct pool_job *job);
static void on_catalog_rewound(struct msg *m);
static void begin_run(struct upload *u);
static void read_step(struct upload *u);
static void on_step_fetched(struct hole_reader *reader, bool has_fetched);
static void end_step(struct upload *u, const char *failure);
static void upload_run(struct pool_job *job);
static void on_run_uploaded(struct msg *m);
static void commit_runs(struct upload *u, const char *failure);
static void write_catalog(struct pool_job *job);
static void on_catalog_written(struct msg *m);
static void on_committed(struct msg *m);
static const char *controller_failure(struct upload *u, enum err err);
static void note_failure(struct upload *u, const char *why);
static void end_turn_after_job(struct upload *u);
static void end_turn(struct upload *u, const char *failure);

/* ---- step 1: wait for the quota, get the controller's time, and plan ---- */

void upload_start(struct upload *u, struct upload_task *task)
{
    u->task = task;
    u->suspect = task->suspect;
    u->heals = task->suspect >= 0;
    task->suspect = -1;
    u->has_committed = u->has_draft = u->has_runs = false;
    u->why[0] = 0;
    u->turn_bytes = 0;
    u->export.id = task->id;
    u->export.leader_epoch = task->leader_epoch;
    arena_init(&u->arena, u->owner->node->heap, SIZE_MAX);
    bytes_init(&u->step, u->owner->node->heap);
    continue_after(u, 0, ask_for_time);
}

/* Waits for the upload quota, and then sends an AlterTier without changes. Its response has the controller's
 * time (invariant 2). */
static void ask_for_time(struct upload *u)
{
    u->call = (struct tier_changes){.arena = &u->arena, .in.broker_id = u->owner->node->id};
    if (!find_led_partition(u))
        end_turn(u, NULL);
    else if (quota_wait_ns(u) > 0)
        continue_after(u, quota_wait_ns(u), ask_for_time);
    else
        report_tier_changes(u->owner->node, u->owner->loop, &u->call, on_time_told);
}

static void on_time_told(struct msg *m)
{
    struct upload *u = container_of(m, struct upload, call.report.call);

    u->began_ns = loop_now(u->owner->loop);
    if (u->call.err)
        end_turn(u, controller_failure(u, u->call.err));
    else
        plan_when_ready(u);
}

/* Decides what the turn does. First waits until the log is available, and until this broker's metadata is as
 * new as the controller's. The metadata must show what became of the last turn, whose response may have been
 * lost. */
static void plan_when_ready(struct upload *u)
{
    struct partition *p = find_led_partition(u);

    if (!p || log_is_lent(p->log) || u->owner->image->offset < u->call.out.metadata_offset) {
        if (p && elapsed_ms(u) < min(READY_WAIT_MS, grace_ms(u) / 4))
            continue_after(u, READY_POLL_MS * NS_PER_MS, plan_when_ready);
        else
            end_turn(u, "its disk is busy, or this broker's metadata lags");
        return;
    }
    u->plan = partition_plan_tier(p);
    u->hole = u->plan.has_hole ? (struct offset_range){partition_tier(p)->end, log_start(p->log)}
                               : (struct offset_range){0};
    hole_reader_reset(&u->reader, p);
    if (u->heals)
        begin_healing(u, p);
    else if (u->plan.has_hole && !log_is_verified(p->log)) /* the log's start may be wrong */
        end_turn(u, "its log isn't verified yet");
    else if (u->plan.has_hole)
        hole_reader_fetch(&u->reader, u->hole, &u->step, on_hole_probed);
    else if (u->plan.trims || u->plan.upload_end)
        begin_draft(u, p);
    else
        end_turn(u, NULL);
}

/* ---- step 2, with a hole: see whether another replica has the records ---- */

/* The first batches of a hole were fetched only to see whether any replica has them, before the bucket is
 * asked for anything. */
static void on_hole_probed(struct hole_reader *reader, bool has_fetched)
{
    struct upload *u = container_of(reader, struct upload, reader);
    const struct partition *p = find_led_partition(u);

    if (!p || !partition_tier(p) || partition_tier(p)->end != u->hole.first)
        end_turn(u, NULL);
    else if (has_fetched)
        begin_draft(u, p);
    else
        report_hole(u, p);
}

/* Ends a turn whose hole no replica can fill. If all replicas have offloaded the hole's records, the metadata
 * has lost a newer catalog. The sweep is then stopped, because it would remove that catalog's objects. */
static void report_hole(struct upload *u, const struct partition *p)
{
    note_failure(u,
                 arena_printf(&u->arena,
                              "neither a running replica nor its catalog has the offsets %lld to %lld. Start "
                              "all replicas, or run `weir bucket reattach` if the metadata was restored. "
                              "Deleting the records before %lld gives them up, with all older ones",
                              (long long)u->hole.first, (long long)u->hole.end - 1, (long long)u->hole.end));
    if (!u->task->has_held_sweep && u->reader.is_deleted_everywhere &&
        partition_confirmed_start(p) < log_start(p->log))
        call_bucket(u, hold_sweep, on_sweep_held);
    else
        end_turn(u, NULL);
}

static void hold_sweep(struct pool_job *job)
{
    struct upload *u = upload_of_job(job);

    u->err =
        sweep_hold(&u->bucket, "a broker has offloaded records that the metadata doesn't show in the bucket");
}

static void on_sweep_held(struct msg *m)
{
    struct upload *u = container_of(m, struct upload, job.call);

    u->task->has_held_sweep = !u->err;
    end_turn(u, NULL);
}

/* ---- step 3: read the catalog, or trim it ---- */

/* Creates the draft, and copies what the jobs in the pool need to know of the partition. */
static void init_draft(struct upload *u, const struct partition *p)
{
    const struct node *node = u->owner->node;
    uint64_t seed;

    io_random(node->io, &seed, sizeof(seed));
    tier_draft_init(&u->draft, node->heap, seed, partition_tier(p), &u->task->outcomes);
    u->has_draft = true;
    u->draft.stamp = object_stamp_now(node->io, node->cluster_id, u->owner->image);
    u->draft.producer_expiration_ms = config_int(u->owner->config, C_producer_id_expiration_ms);
    u->settings = *log_settings(p->log);
    u->log_changes = count_log_changes(p);
}

/* Begins either to trim the catalog, or to upload runs. */
static void begin_draft(struct upload *u, const struct partition *p)
{
    /* Trims and uploads alternate, so that a trim that keeps failing can't block the uploads. */
    const bool is_upload_due = u->plan.upload_end != 0 || u->plan.has_hole;
    const bool yields_to_upload = is_upload_due && u->task->has_trimmed;

    init_draft(u, p);
    u->task->has_trimmed = u->plan.trims && !yields_to_upload;
    if (u->task->has_trimmed)
        call_bucket(u, trim_catalog, on_catalog_written);
    else
        call_bucket(u, read_catalog, on_catalog_read);
}

static void trim_catalog(struct pool_job *job)
{
    struct upload *u = upload_of_job(job);

    u->err = tier_draft_open(&u->draft, &u->bucket);
    if (!u->err)
        u->err = tier_draft_trim(&u->draft, &u->bucket, &u->settings, u->plan.local_bytes);
    if (!u->err)
        write_catalog(job);
}

static void read_catalog(struct pool_job *job)
{
    struct upload *u = upload_of_job(job);

    u->err = tier_draft_open(&u->draft, &u->bucket);
}

static void on_catalog_read(struct msg *m)
{
    struct upload *u = container_of(m, struct upload, job.call);

    if (u->err)
        end_turn_after_job(u);
    else
        begin_run(u);
}

/* ---- step 3, when healing: rewind the catalog to the lost object ---- */

/* Checks whether the suspected object is lost. If the catalog itself is lost, healing can begin from the
 * catalog before it, provided that this leader has committed the current catalog. */
static void begin_healing(struct upload *u, struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);
    const struct catalog_succession *s = local_tier_succession(p);
    const bool may_be_tiered = tier && tier->start != tier->end && u->suspect < tier->end;
    struct object_ref current;

    if (!may_be_tiered || !s) {
        end_turn(u, NULL);
        return;
    }
    const bool knows_previous =
        object_ref_decode(tier->catalog, &current) && object_id_eq(&current.id, &s->current.id);

    u->previous_catalog = knows_previous ? s->previous : (struct object_ref){0};
    init_draft(u, p);
    call_bucket(u, rewind_catalog, on_catalog_rewound);
}

static void rewind_catalog(struct pool_job *job)
{
    struct upload *u = upload_of_job(job);

    u->err = tier_draft_rewind(&u->draft, &u->bucket, u->suspect,
                               u->previous_catalog.id.kind ? &u->previous_catalog : NULL);
}

/* If an object was really lost, uploads all records from there to the tier's end again. Those that the leader
 * has offloaded count as a hole, because other replicas may still have them. */
static void on_catalog_rewound(struct msg *m)
{
    struct upload *u = container_of(m, struct upload, job.call);
    const struct partition *p = find_led_partition(u);

    if (!p || u->err || !u->draft.is_rewound) {
        end_turn(u, NULL);
        return;
    }
    u->healed_from = u->draft.catalog.end;
    u->plan = (struct tier_plan){.upload_end = u->draft.change.end};
    u->hole = (struct offset_range){u->healed_from, min(log_start(p->log), u->plan.upload_end)};
    begin_run(u);
}

/* ---- step 4: read and upload one run after the other ---- */

/* Returns true if the turn should end, so that other partitions get their turns, and the commit comes in
 * time. */
static bool has_done_its_share(const struct upload *u)
{
    if (u->heals || !u->has_runs)
        return false;
    return u->turn_bytes >= TURN_BYTES || elapsed_ms(u) > grace_ms(u) / 8 || quota_wait_ns(u) > 0;
}

/* Returns where the turn's next run ends, or 0 if the turn has no further run. */
static int64_t choose_run_end(struct upload *u, const struct partition *p)
{
    const int64_t from = u->draft.catalog.end;
    /* Healing never waits for the user's budget. A budget of one lets small segments share their runs. */
    int healing_budget = 1;

    if (has_done_its_share(u))
        return 0;
    if (from < u->hole.end)
        return u->hole.end;
    if (u->heals)
        return next_run_end(p, from, u->plan.upload_end, &healing_budget);
    if (log_is_lent(p->log) || log_settings(p->log)->copy_disabled)
        return 0;
    return next_run_end(p, from, u->plan.upload_end, u->task->small_packs);
}

/* Begins the next run, or goes on to the commit if there is none. A run takes at most a second of the
 * quota. */
static void begin_run(struct upload *u)
{
    const struct partition *p = find_led_partition(u);
    const int64_t from = u->draft.catalog.end;

    if (!p) {
        commit_runs(u, NULL);
        return;
    }
    /* A turn that heals can't end early, so it waits where another turn would end. */
    if (u->heals) {
        if (log_is_lent(p->log) || quota_wait_ns(u) > 0) {
            continue_after(u, max(quota_wait_ns(u), READY_POLL_MS * NS_PER_MS), begin_run);
            return;
        }
    }
    const int64_t end = choose_run_end(u, p);

    if (end <= from) {
        commit_runs(u, NULL);
        return;
    }
    u->run_bytes = 0;
    u->run_bytes_max = (size_t)min(quota(u).bytes, PACK_BYTES - BLOCK_BYTES);
    u->seeks_markers = false;
    u->export.offset = from;
    u->export.end = end;
    tier_draft_begin_run(&u->draft);
    read_step(u);
}

/* Reads the next batches: from a follower while the offsets lie in a hole, and otherwise from the log. */
static void read_step(struct upload *u)
{
    u->export.max_bytes = u->seeks_markers ? SIZE_MAX : u->run_bytes_max - u->run_bytes;
    if (u->export.offset < u->hole.end)
        hole_reader_fetch(&u->reader, (struct offset_range){u->export.offset, u->hole.end}, &u->step,
                          on_step_fetched);
    else
        export_start(&u->export);
}

/* Adds the batches of one read to the run, or searches them for markers if the run is complete. */
static void add_step(struct upload *u, struct slice batches)
{
    if (u->seeks_markers) {
        tier_draft_find_markers(&u->draft, batches);
        u->turn_bytes += batches.len;
    } else {
        tier_draft_add(&u->draft, batches);
        u->run_bytes += batches.len;
    }
}

/* Runs in the pool. */
static void take_step(struct batch_export *e, struct slice batches)
{
    add_step(container_of(e, struct upload, export), batches);
}

static void on_step_read(struct batch_export *e)
{
    end_step(container_of(e, struct upload, export), e->why);
}

static void on_step_fetched(struct hole_reader *reader, bool has_fetched)
{
    struct upload *u = container_of(reader, struct upload, reader);

    add_step(u, bytes_slice(&u->step));
    u->export.offset = reader->fetched_end;
    end_step(u, has_fetched ? NULL : "no other replica sends the records that its leader lacks");
}

/* Goes on after a read. When the run is complete, the reads continue beyond it until the markers of its open
 * transactions are found. These markers are committed, because the run is below the last stable offset. Then
 * the run is uploaded. */
static void end_step(struct upload *u, const char *failure)
{
    const bool is_run_complete = u->export.offset >= u->export.end || u->run_bytes >= u->run_bytes_max;

    if (failure) {
        commit_runs(u, failure);
        return;
    }
    if (!u->seeks_markers && is_run_complete) {
        tier_draft_end_run(&u->draft, u->export.offset);
        u->seeks_markers = true;
        u->export.end = INT64_MAX;
    }
    if (u->seeks_markers && u->draft.n_undecided == 0)
        call_bucket(u, upload_run, on_run_uploaded);
    else
        read_step(u);
}

static void upload_run(struct pool_job *job)
{
    struct upload *u = upload_of_job(job);

    u->err = tier_draft_upload_run(&u->draft, &u->bucket);
}

static void on_run_uploaded(struct msg *m)
{
    struct upload *u = container_of(m, struct upload, job.call);
    const struct throttle_rate rate = quota(u);

    throttle_add(&u->owner->node->throttles->uploads, &rate, (int64_t)u->run_bytes, loop_now(u->owner->loop));
    u->has_runs |= !u->err;
    u->turn_bytes += max(u->run_bytes, BLOCK_BYTES); /* so that a turn of tiny runs ends too */
    if (u->err)
        commit_runs(u, u->bucket.why);
    else
        begin_run(u);
}

/* ---- step 5: write the catalog, and have the controller commit it ---- */

/* Ends the turn's runs, and writes a catalog with those that were uploaded, even after a failure. A turn that
 * heals needs all its runs for that (invariant 3). */
static void commit_runs(struct upload *u, const char *failure)
{
    const bool has_enough = u->heals ? u->draft.catalog.end == u->plan.upload_end : u->has_runs;

    if (failure)
        note_failure(u, failure);
    if (has_enough && find_led_partition(u))
        call_bucket(u, write_catalog, on_catalog_written);
    else
        end_turn(u, NULL);
}

static void write_catalog(struct pool_job *job)
{
    struct upload *u = upload_of_job(job);

    u->err = tier_draft_write(&u->draft, &u->bucket);
}

/* Asks the controller to commit the new catalog, unless the uploaded batches may be outdated, or the sweep
 * may soon remove the turn's objects (invariant 2). */
static void on_catalog_written(struct msg *m)
{
    struct upload *u = container_of(m, struct upload, job.call);
    const struct partition *p = find_led_partition(u);

    if (!p || u->err) {
        end_turn_after_job(u);
    } else if (count_log_changes(p) != u->log_changes) {
        end_turn(u, "its log is being repaired");
    } else if (elapsed_ms(u) > grace_ms(u) / 2) {
        end_turn(u, "an upload takes longer than half of bucket.grace.ms");
    } else {
        u->draft.change.leader_epoch = u->task->leader_epoch;
        u->call.in.deadline_ms = u->call.out.now_ms + grace_ms(u) / 2;
        u->call.in.controller_epoch = u->call.out.controller_epoch;
        u->call.in.changes.v = &u->draft.change;
        u->call.in.changes.n = 1;
        report_tier_changes(u->owner->node, u->owner->loop, &u->call, on_committed);
    }
}

/* Remembers the committed catalog and its predecessor, which can stand in if the new catalog gets lost. The
 * predecessor of a healed catalog can't, because it names lost objects. */
static void note_commit(struct upload *u, struct partition *p)
{
    const struct AlterTierRequest_Change *change = &u->draft.change;
    struct catalog_succession *s = local_tier_succession(p);

    if (s) {
        const bool has_predecessor = !u->heals && object_ref_decode(change->old_catalog, &s->previous) &&
                                     object_ref_decode(change->catalog, &s->current);

        if (!has_predecessor)
            *s = (struct catalog_succession){0};
    }
    if (u->heals)
        TRACE(p->all->io, tier_heals_bucket, log_name(p->log),
              (long long)min(u->healed_from, change->end - 1), (long long)change->end - 1);
}

static void on_committed(struct msg *m)
{
    struct upload *u = container_of(m, struct upload, call.report.call);
    const enum err err = u->call.err ? u->call.err : err_of_wire(u->call.out.results.v[0]);
    struct partition *p = find_led_partition(u);

    u->has_committed = !err;
    if (p && !err)
        note_commit(u, p);
    end_turn(u, controller_failure(u, err));
}

/* ---- the end of a turn ---- */

static const char *controller_failure(struct upload *u, enum err err)
{
    if (!err)
        return NULL;
    return arena_printf(&u->arena, "the controller hasn't recorded the upload (%s)", err_text(err));
}

/* Keeps the turn's first failure for the operator. Also forgets the transactions' outcomes, because their
 * markers may have been found in batches that a repair replaces. */
static void note_failure(struct upload *u, const char *why)
{
    vector_drop(u->owner->node->heap, &u->task->outcomes);
    if (!u->why[0] && find_led_partition(u))
        (void)snprintf(u->why, sizeof(u->why), "%s", why);
}

/* Ends the turn after a job in the pool has failed. If the catalog or its first page is lost, the next turn
 * heals. */
static void end_turn_after_job(struct upload *u)
{
    if (object_is_lost(u->err) && !u->heals)
        u->task->suspect = u->draft.change.start;
    end_turn(u, u->bucket.why);
}

/* Ends the turn. `failure` is NULL unless the turn ends because of a new failure. */
static void end_turn(struct upload *u, const char *failure)
{
    if (failure)
        note_failure(u, failure);
    if (u->has_draft)
        tier_draft_drop(&u->draft);
    bytes_drop(&u->step);
    arena_drop(&u->arena);
    u->done(u);
}

/* ---- start and stop ---- */

void upload_init(struct upload *u, struct serving_loop *owner, struct pool_queue *queue,
                 void (*done)(struct upload *u))
{
    *u = (struct upload){
        .owner = owner,
        .queue = queue,
        .done = done,
        .timer.fire = on_timer,
        .export = {.owner = owner, .takes_one_step = true, .visit = take_step, .done = on_step_read},
        .bucket = {.bucket = owner->node->bucket, .heap = owner->node->heap, .canceled = &u->is_stopped}};
    list_init(&u->timer.link);
    hole_reader_init(&u->reader, owner->partitions);
}

void upload_stop(struct upload *u, struct msg *call)
{
    u->is_stopped = true;
    export_cancel(&u->export);
    if (u->after_timer)
        continue_after(u, 0, u->after_timer);
    hole_reader_stop(&u->reader, call);
}
