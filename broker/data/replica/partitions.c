/* The life of a partition on its serving loop: how it is loaded, truncated and unloaded, and how it reacts to
 * the events of its log. */
#include "broker/data/replica/partitions_internal.h"
#include "config/settings.h"
#include "log/damage/gaps.h"
#include "log/manifest.h"
#include "log/past.h"
#include "log/set_aside.h"

/* ---- loading ---- */

static void read_throttle_settings(const struct partitions *ps, struct partition *p, struct slice topic)
{
    const struct settings settings = settings_of(ps->owner->config, ps->owner->image, topic);
    int32_t self = ps->owner->node->id;

    p->throttled_leader =
        setting_names_replica(settings, T_leader_replication_throttled_replicas, p->id.index, self);
    p->throttled_follower =
        setting_names_replica(settings, T_follower_replication_throttled_replicas, p->id.index, self);
}

/* Only the leader of a compacted log needs to know how far its followers have synced (purge_wait.c). */
static void report_sync(struct partition *p)
{
    if (log_settings(p->log)->cleanup_compact)
        fetchers_report_state(p);
}

void partition_configure(struct partitions *ps, struct partition *p, struct slice topic)
{
    read_throttle_settings(ps, p, topic);
    store_configure(ps->store, p->open);
    report_sync(p);
}

/* Returns true if Kafka was the last to write the partition's log. The epoch journal records that for
 * partitions with several replicas. For a single replica, ask whether Kafka has used the log directory. */
static bool is_log_from_kafka(const struct partitions *ps, const struct partition *p,
                              const struct image_topic *topic)
{
    const struct image_partition *ip = image_partition(topic, p->id.index);

    if (ip && ip->n_replicas == 1)
        return store_dir_was_written_by_kafka(ps->store, p->open);
    return partition_is_written_by_kafka(p);
}

/* Tells a log that was just loaded what the broker knows of its history, which decides how far a log without
 * a manifest is in doubt. A gap is harmless only where compaction has run. Kafka notes its compaction only at
 * the end of a pass, and a stop interrupts the pass. So any closed segment from Kafka counts as compacted. */
static void judge_unverified_log(struct partitions *ps, struct partition *p, const struct image_topic *topic)
{
    const bool is_from_kafka = is_log_from_kafka(ps, p, topic);

    if (partition_may_be_compacted(ps, p))
        log_doubt_gaps(p->log, is_from_kafka ? INT64_MAX : store_compacted_below(ps->store, p->open));
    if (is_from_kafka)
        log_note_written_by_kafka(p->log);
}

/* Creates the partition for a log that the store has just opened, and gives the partition its role. */
static void on_loaded(struct serving_loop *owner, struct open_log *o, const struct partition_id *id)
{
    struct partitions *ps = owner->partitions;
    const struct image_topic *topic = image_topic_by_id(owner->image, id->topic_id);
    struct partition *p = heap_alloc(ps->heap, sizeof(*p));

    ASSERT(!partition_find_loaded(ps, id));
    open_log_set_user(o, p);
    p->all = ps;
    p->id = *id;
    p->open = o;
    p->log = open_log_current(p->open);
    p->from_disk = (struct offset_range){log_start(p->log), log_end(p->log)};
    read_throttle_settings(ps, p, topic->name);

    const int64_t end = log_settings(p->log)->durable ? log_synced(p->log) : log_end(p->log);

    replication_init(&p->rep, owner->node->id, end, open_log_checkpointed_hw(p->open),
                     (int32_t)config_int(owner->config, C_replica_lag_time_max_ms));
    p->rep.hw = max(p->rep.hw, log_start(p->log)); /* only committed records were deleted */
    followed_epoch_load(ps, p);
    judge_unverified_log(ps, p, topic);
    move_init_partition(p);
    waits_init_partition(p);
    watchers_init_partition(p);
    transaction_gate_init_partition(p);
    list_init(&p->following.link);
    partition_table_add(ps, p);
    partition_apply_metadata(ps, p);
    hooks_tell(ps, on_health_changed, p, false);
}

void partition_unload(struct partitions *ps, struct partition *p, enum err err)
{
    waits_end(p, err);
    handover_forget(p);
    watchers_wake_all(p); /* the fetches run later, and then find the partition gone */
    partition_table_remove(ps, p);
    fetchers_forget(p);
    hooks_tell(ps, on_unload, p);
    ASSERT(!p->repair && !p->tiering);
    ASSERT(!p->following.stream && !p->following.job);
    partition_reset_inherited_producers(ps, p);
    followed_epoch_drop(p);
    replication_drop(&p->rep, ps->heap);
    heap_free(ps->heap, p);
}

/* ---- truncating ---- */

/* One run of partition_truncate(). The pool has exclusive use of the log meanwhile. */
struct truncation_job {
    struct exclusive_job job;
    struct partitions *ps;
    struct follow_step step;
    int64_t set_aside_room; /* how many bytes of removed records the job may save in a separate file */
    int64_t now_ms;
    enum err *result;
    struct msg *call;
};

static enum err truncate_log(struct exclusive_job *job, struct log *log);
static void on_truncated(struct exclusive_job *job, enum err err);

void partition_truncate(struct partitions *ps, struct partition *p, const struct follow_step *step,
                        enum err *result, struct msg *call)
{
    struct truncation_job *t = heap_alloc(ps->heap, sizeof(*t));

    ASSERT(p->rep.role != ROLE_LEADER);
    *t = (struct truncation_job){.job = {.queue = DIR_OPEN, .work = truncate_log, .done = on_truncated},
                                 .ps = ps,
                                 .step = *step,
                                 .set_aside_room = store_set_aside_room(ps->store, p->open),
                                 .result = result,
                                 .now_ms = io_wall_ms(ps->io),
                                 .call = call};
    t->job.truncates_to = &t->step.offset;
    p->n_truncations++;
    exclusive_job_start(&t->job, p->open);
}

/* Empties the log, and lets it begin at step->offset. If the earlier records are in the bucket, the log takes
 * over their leader epochs and producers, provided that the step has them. */
static enum err restart_log(struct log *log, const struct follow_step *step, int64_t now_ms)
{
    if (!step->offloads)
        return log_restart_at(log, step->offset, now_ms);
    const enum err err = log_restart_offloaded(log, step->offset, now_ms);

    if (err || !step->past)
        return err;
    return log_adopt_past(log, step->past);
}

/* Runs in the pool. Saves the records that the step removes, if the step asks for that, and then removes
 * them. Also prepares the log's files, so that the next append needn't wait for another job. */
static enum err truncate_log(struct exclusive_job *job, struct log *log)
{
    const struct truncation_job *t = container_of(job, struct truncation_job, job);
    const bool restarts = t->step.action == FOLLOW_RESTART;
    /* Retention may have moved the log's start past the step's offset since the step was decided. */
    const int64_t from = restarts ? log_start(log) : max(t->step.offset, log_start(log));
    const struct offset_range unsaved = {max(from, t->step.saved_end), log_end(log)};
    enum err err = E_OK;

    if (t->step.sets_aside)
        err = log_set_aside(log, unsaved, t->step.committed_end, t->set_aside_room);
    if (err)
        return err;
    if (restarts)
        err = restart_log(log, &t->step, t->now_ms);
    else
        err = log_truncate(log, from);
    if (err)
        return err;
    return log_prepare_appends(log);
}

/* Back on the loop. The partition has kept its role during the truncation, so it now catches up with the
 * metadata. */
static void on_truncated(struct exclusive_job *job, enum err err)
{
    struct truncation_job *t = container_of(job, struct truncation_job, job);
    struct partition *p = open_log_user(job->open);

    *t->result = err;
    if (p) {
        ASSERT(p->n_truncations > 0 && p->rep.role != ROLE_LEADER);
        p->n_truncations--;
        p->from_disk.end = min(p->from_disk.end, log_end(p->log));
        p->from_disk.first = min(p->from_disk.first, log_start(p->log));
        store_truncated(t->ps->store, p->open, t->call);
        /* The replica may lead next, and a leader's high watermark is never below its log's start. */
        if (replication_follow_leader_hw(&p->rep, log_start(p->log)))
            partition_hw_rose(t->ps, p);
        partition_apply_metadata(t->ps, p);
    } else {
        loop_return(t->call);
    }
    heap_free(t->ps->heap, t);
}

/* ---- callbacks of the store ---- */

static void on_closing(struct serving_loop *owner, struct partition *p)
{
    partition_unload(owner->partitions, p, E_NOT_LEADER_OR_FOLLOWER);
}

static int64_t retention_end(struct partition *p)
{
    each_value (hooks, p->all->hooks)
        if (hooks->retention_end)
            return hooks->retention_end(p);
    return p->rep.hw;
}

static void on_log_replaced(struct partition *p)
{
    p->log = open_log_current(p->open);
    fetchers_report_state(p); /* the new directory may have room */
}

static void on_log_synced(struct serving_loop *owner, struct partition *p)
{
    partition_advance_hw(owner->partitions, p);
    report_sync(p);
    watchers_wake_all(p);
    hooks_tell(owner->partitions, on_health_changed, p, false);
    hooks_tell(owner->partitions, on_settled, p);
}

static void on_log_damaged(struct serving_loop *owner, struct partition *p)
{
    hooks_tell(owner->partitions, on_health_changed, p, true);
}

/* The partition stays loaded, but serves nothing more. */
static void on_log_failed(struct partition *p)
{
    waits_end(p, E_KAFKA_STORAGE_ERROR);
    fetchers_forget(p);
    watchers_wake_all(p);
}

static void on_dir_failed(struct serving_loop *owner, const struct log_dir *dir)
{
    list_each_safe (it, &owner->partitions->loaded) {
        struct partition *p = container_of(it, struct partition, link);

        if (log_directory(p->log) == dir)
            on_log_failed(p);
    }
}

static const struct store_ops STORE_OPS = {.loaded = on_loaded,
                                           .closing = on_closing,
                                           .high_watermark = partition_hw,
                                           .slowest_copy = partition_slowest_copy,
                                           .retention_end = retention_end,
                                           .log_replaced = on_log_replaced,
                                           .space_changed = fetchers_report_state,
                                           .log_synced = on_log_synced,
                                           .log_damaged = on_log_damaged,
                                           .log_failed = on_log_failed,
                                           .dir_failed = on_dir_failed};

/* ---- start and stop ---- */

struct partitions *partitions_new(struct serving_loop *owner)
{
    struct partitions *ps = heap_alloc(owner->node->heap, sizeof(*ps));
    uint64_t seed; /* for hash tables, so that clients can't cause collisions */

    ps->owner = owner;
    ps->io = owner->node->io;
    ps->heap = owner->node->heap;
    ps->store = owner->store;
    store_set_ops(ps->store, &STORE_OPS);
    io_random(ps->io, &seed, sizeof(seed));
    list_init(&ps->loaded);
    map_init(&ps->topics, ps->heap, seed);
    turns_init(&ps->scatter.steps, ps->heap);
    turns_init(&ps->scatter.held, ps->heap);
    waits_init(ps);
    handovers_init(ps);
    isr_init(ps);
    leaderless_init(ps, seed);
    follower_reads_init(ps, seed);
    transaction_gate_init(ps, seed);
    ps->fetchers = fetchers_new(ps);
    return ps;
}

void partitions_attach(struct partitions *ps, const struct replica_hooks *hooks)
{
    ASSERT(ps->hooks.n < HOOKS_MAX);
    each_value (attached, ps->hooks)
        ASSERT(!attached->retention_end || !hooks->retention_end); /* only the first would be asked */
    ps->hooks.v[ps->hooks.n++] = hooks;
}

static void end_all_waits(struct partitions *ps)
{
    list_each_safe (it, &ps->loaded) {
        struct partition *p = container_of(it, struct partition, link);

        waits_end(p, E_NOT_LEADER_OR_FOLLOWER);
    }
}

void partitions_stop_replication(struct partitions *ps, struct msg *call)
{
    struct call_group *g = call_group_new(ps->heap, ps->owner->loop, call);

    handovers_stop(ps);
    ps->stopping = true;
    leaderless_stop(ps);
    end_all_waits(ps);
    fetchers_stop(ps->fetchers, call_group_add(g, NULL));
    hooks_tell(ps, on_stop, ps, call_group_add(g, NULL)); /* each part gets a call of its own */
    call_group_close(g);
}

void partitions_close(struct partitions *ps, struct msg *call)
{
    ASSERT(ps->stopping);
    end_all_waits(ps);
    waits_stop(ps);
    isr_stop(ps);
    store_close(ps->store, call);
}

void partitions_drop(struct partitions *ps)
{
    ASSERT(ps->n_loaded == 0);
    map_drop(&ps->topics);
    turns_drop(&ps->scatter.steps);
    turns_drop(&ps->scatter.held);
    leaderless_drop(ps);
    follower_reads_drop(ps);
    fetchers_drop(ps->fetchers);
    heap_free(ps->heap, ps);
}
