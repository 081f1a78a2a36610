/* Loads the partitions of one serving loop, and prepares them for appends.
 *
 *     stored ── open_log_new() ─► opening ── its job has read the files ─► open ── store_prepare(FOR_APPENDING) ─► has a segment
 *                                    └────── it can't have files ─────────┘
 *
 * 1. Each store_prepare() is a job on the log. Jobs take turns, so all but the first find nothing to do, or
 *    retry what has failed.
 * 2. An opening log stays until its partition is deleted or the broker stops. Only this file and unloading.c
 *    see it.
 * 3. Loads that no request waits for stay in their directory's backlog, and only a few of them are in the
 *    pool at a time. A request takes its partition out of the backlog.
 * 4. After a kill, each log with log.durable needs a sync before it is served. Such a load joins its
 *    directory's group commit (flush.c), and then runs again. So many logs share their waits for the disk. */
#include "broker/data/storage/store_internal.h"
#include "config/topic_config.h"
#include "metadata/election/witnesses.h"
#include "metadata/kinds/deleted_topics.h"

/* A job that loads a log, or prepares it for appends, or both. */
struct load {
    struct exclusive_job job;
    struct store *store;
    enum partition_use use;
    bool counted;              /* this load counts in store.n_loading */
    struct store_dir *backlog; /* the directory from whose backlog this load came, or NULL */
    struct msg *call;          /* the call of store_prepare(); may be NULL */
    bool syncs_alone;          /* the job syncs the log itself, instead of leaving that to a group commit */
    bool has_given_up_turn;    /* the load no longer counts in backlog->n_from_backlog */
    struct msg flushed;
};

static struct load *start_load(struct store *st, struct open_log *o, enum dir_work queue);
static bool begin_load(struct exclusive_job *job);
static enum err run_load(struct exclusive_job *job, struct log *log);
static void on_load_done(struct exclusive_job *job, enum err err);
static void start_backlog(struct store_dir *dir);

/* ---- settings ---- */

/* Returns the settings for the log, from the current image. A topic without settings of its own costs no
 * memory, because its log borrows the loop's defaults. */
static const struct log_config *settings_read(struct store *st, struct open_log *o)
{
    if (!topic_has_settings(st->owner->image, o->stored->topic))
        return &st->defaults;
    if (!o->own_config)
        o->own_config = heap_alloc(st->heap, sizeof(*o->own_config));
    topic_log_config(st->owner->config, st->owner->image, o->stored->topic, o->own_config);
    return o->own_config;
}

/* Returns how many logs of the directory's backlog are loaded at a time. After a crash, a load waits for about
 * ten reads and syncs in a row, and hardly computes. On a slow disk, two loads at a time would keep thousands
 * of replicas out of their ISRs for half an hour. */
static int backlog_loads_max(const struct store_dir *dir)
{
    enum { RECOVERIES_PER_THREAD = 4 };
    const int64_t threads = config_int(dir->store->owner->config, C_num_recovery_threads_per_data_dir);

    return (int)min(dir->past.clean ? threads : threads * RECOVERIES_PER_THREAD, INT32_MAX);
}

void store_configure_defaults(struct store *st)
{
    const struct config *c = st->owner->config;

    topic_log_config(c, st->owner->image, SLICE(""), &st->defaults);
    log_env_set_producer_expiration(st->env, config_int(c, C_producer_id_expiration_ms));
    for (int i = 0; i < st->n_dirs; i++)
        pool_queue_resize(&st->dirs[i].queues[DIR_BACKLOG], backlog_loads_max(&st->dirs[i]));
    cleaner_configure(st->cleaner);
    scrubber_configure(st->scrubber);
}

void store_configure(struct store *st, struct open_log *o)
{
    log_configure(o->log, settings_read(st, o));
    flush_schedule(o);
    cleaner_track_log(st->cleaner, o);
}

/* ---- opening ---- */

struct open_log *open_log_new(struct store *st, struct stored_partition *s, const struct image_topic *topic)
{
    struct open_log *o = heap_alloc(st->heap, sizeof(*o));

    /* Two logs never use one directory. */
    ASSERT(!s->open && !s->opening);
    *o = (struct open_log){.store = st, .stored = s, .topic_id = topic->id};
    o->log = log_new(st->env, st->dirs[s->dir].log_dir, stored_name(s), &topic->id, settings_read(st, o));
    log_set_owner(o->log, topic->owner);
    list_init(&o->reservations);
    list_init(&o->to_retain);
    flush_init_log(st->flusher, o);
    store_follow_removal(st, o);
    s->opening = o;
    return o;
}

/* Returns the partition's log, which is created if the partition has none yet. A new log isn't loaded. */
static struct open_log *find_or_add_log(struct store *st, struct stored_partition *s,
                                        const struct image_topic *topic)
{
    struct open_log *o = stored_log(s);

    if (o)
        return o;
    return open_log_new(st, s, topic);
}

/* Makes an opening log an open one, and gives it to the cleaner, the scrubber and its replica. */
static void hand_to_replica(struct store *st, struct open_log *o)
{
    struct stored_partition *s = o->stored;

    ASSERT(s->opening == o && !s->open && !o->user && !log_is_lent(o->log));
    s->open = o;
    s->opening = NULL;
    s->fresh = false;
    st->dirty = true;
    cleaner_track_log(st->cleaner, o);
    scrubber_check_log(st->scrubber, s, !st->dirs[s->dir].past.clean);
    st->ops->loaded(st->owner, o, &(struct partition_id){o->topic_id, s->index});
    if (s->retention_due)
        retention_check(st->retention, o);
}

/* Returns the id under which this broker has kept the partition's log, if the topic is being undeleted and the
 * controller has chosen that log (metadata/decide/undelete.c). Otherwise returns zero. */
static struct uuid id_of_kept_log(const struct store *st, const struct image_topic *topic, int32_t index)
{
    const struct image_partition *ip = topic ? image_partition(topic, index) : NULL;
    struct meta_record partition;
    struct uuid deleted_id;

    if (!ip || !topic_is_being_undeleted(st->owner->image, topic, &deleted_id))
        return (struct uuid){0};
    partition_record(topic, ip, &partition);
    return is_witness_of(&partition.partition, st->owner->node->id) ? deleted_id : (struct uuid){0};
}

/* Opens the log at once if the partition can have no files yet. Returns false if the pool has to load the
 * partition. Returns true if nothing is left to do: the log is open or offline, or the broker stops. */
static bool load_at_once(struct store *st, struct stored_partition *s, const struct image_topic *topic)
{
    if (s->open || st->stopping || store_is_offline(st, s))
        return true;
    if (!s->fresh || s->opening || store_may_have_directory(st, s->name))
        return false;
    if (!uuid_is_zero(id_of_kept_log(st, topic, s->index)))
        return false;
    hand_to_replica(st, open_log_new(st, s, topic));
    return true;
}

bool store_try_load(struct store *st, const struct image_topic *topic, int32_t index)
{
    struct stored_partition *s = store_place(st, topic, index);

    return !s || load_at_once(st, s, topic);
}

bool store_has_failed(struct store *st, const struct image_topic *topic, int32_t index)
{
    const struct stored_partition *s = store_place(st, topic, index);

    if (!s || store_is_offline(st, s))
        return true;
    return s->opening && s->opening->load_failed;
}

/* ---- reading a log's files, before the first job's own work ---- */

/* Returns what the last process has left about the log, for log_load(). A log that is new since this start
 * has no such past. */
struct log_start store_log_start(const struct store *st, const struct open_log *o)
{
    const struct stored_partition *s = o->stored;
    const struct image_topic *topic = image_topic_by_id(st->owner->image, o->topic_id);
    const struct image_partition *ip = topic ? image_partition(topic, s->index) : NULL;
    struct log_start from = {.start = -1, .needs_id = true, .past = st->dirs[s->dir].past};

    from.is_replicated = ip && ip->n_replicas > 1;
    if (s->fresh && !s->open)
        from.deleted_id = id_of_kept_log(st, topic, s->index);
    if (s->fresh || s->open) {
        from.past.clean = false; /* a removal that failed may have left a directory, which wasn't closed */
        return from;
    }
    from.recovery_point = s->recovery_point;
    from.start = s->start;
    from.hw = s->hw;
    from.tip = s->tip;
    /* The directory must prove its topic id only in one case. A power cut may undo the rename that has
     * deleted a topic of this name, and lose a partition.metadata that was never synced. A log's first sync
     * includes that file, so the check sets no synced records aside. */
    const bool had_power_cut = !from.past.clean && !from.past.same_boot;
    const bool was_never_synced = s->recovery_point == 0 && s->tip.generation == 0;

    from.needs_id = had_power_cut && was_never_synced;
    return from;
}

/* A directory that is, or may be, that of another topic with the same name is renamed and left to the
 * operator. This partition begins empty. */
enum err store_read_files(struct io *io, struct log *log, struct log_start *from, bool *is_stray)
{
    const char *dir = log_directory(log)->path;
    enum err err = log_load(log, from);

    if (err != E_MALFORMED)
        return err;
    err = log_dir_mark_stray(io, dir, log_name(log));
    TRACE(io, partition_stray, dir, log_name(log), err_text(err));
    *is_stray = true;
    *from = (struct log_start){.tip = from->tip, .start = -1, .past = from->past};
    if (err)
        return err;
    return log_load(log, from);
}

/* ---- the job ---- */

/* Adds `more` to the number of loads. If none is left then, completes the calls of store_await_loads(). */
static void count_loads(struct store *st, int more)
{
    ASSERT(st->n_loading + more >= 0);
    if (atomic_fetch_add(&st->n_loading, more) + more > 0)
        return;
    each_value (call, st->await_loads)
        loop_return(call);
    vector_drop(st->heap, &st->await_loads);
}

/* Returns true if the log must be synced before it is served. A scan may find acknowledged records that are
 * only in the page cache. With log.durable, the high watermark can't pass those records before they are on
 * disk. If they can't be synced, the partition isn't served, because consumers would miss them. */
static bool must_sync(const struct log *log)
{
    return log_settings(log)->durable && log_synced(log) < log_end(log);
}

void store_prepare(struct store *st, const struct image_topic *topic, int32_t index, enum partition_use use,
                   struct msg *call)
{
    struct stored_partition *s = store_place(st, topic, index);
    bool needs_job = s && !st->stopping;

    if (needs_job && load_at_once(st, s, topic))
        needs_job = s->open != NULL; /* otherwise the partition is offline */
    if (!needs_job) {
        if (call)
            loop_return(call);
        return;
    }
    struct load *l = start_load(st, find_or_add_log(st, s, topic), DIR_OPEN);

    l->use = use;
    l->call = call;
    store_leave_backlog(st, s);
}

/* Starts a job on the log. The job begins in a later turn of the loop, so the caller may still set the load's
 * other fields. */
static struct load *start_load(struct store *st, struct open_log *o, enum dir_work queue)
{
    struct load *l = heap_alloc(st->heap, sizeof(*l));

    l->job =
        (struct exclusive_job){.queue = queue, .begin = begin_load, .work = run_load, .done = on_load_done};
    l->store = st;
    l->counted = !o->user;
    l->syncs_alone = o->user != NULL;
    if (l->counted)
        count_loads(st, 1);
    exclusive_job_start(&l->job, o);
    return l;
}

/* Returns false if the job has nothing to do, because an earlier job has done it, or the broker stops. */
static bool begin_load(struct exclusive_job *job)
{
    struct load *l = container_of(job, struct load, job);
    const struct open_log *o = job->open;

    if (!o->user) /* the log is still opening */
        return !l->store->stopping;
    if (!log_is_loaded(o->log)) /* load_at_once() has opened the log, which has no files yet */
        job->queue = DIR_CREATE;
    return l->use == FOR_APPENDING && !log_is_prepared(o->log);
}

/* Does the rest of a load in the pool, after jobs.c has read the log's files. A failed preparation for
 * appends doesn't fail the load: the partition can be read, and its next append tries again. */
static enum err run_load(struct exclusive_job *job, struct log *log)
{
    const struct load *l = container_of(job, struct load, job);
    enum err err = E_OK;

    if (l->syncs_alone && must_sync(log))
        err = log_sync(&log, 1, LOG_SYNC_DATA);
    if (!err && l->use == FOR_APPENDING)
        (void)log_prepare_appends(log);
    if (!err && l->backlog) /* no request waits for this log, so it needs no open files */
        err = log_release_files(log);
    return err;
}

/* Lowers the saved recovery point if it lies beyond the log's end, and returns true if it has done so. That
 * can happen after a crash, and new records below that point would count as synced. A directory that Kafka
 * used last is left alone, because the recovery of its other logs still needs Kafka's checkpoint files. */
static bool lower_recovery_point(struct store *st, const struct open_log *o)
{
    struct stored_partition *s = o->stored;

    if (s->recovery_point <= log_end(o->log) || st->dirs[s->dir].past.written_by_kafka)
        return false;
    s->recovery_point = log_recovery_point(o->log);
    stale_rows_add(st, s->topic, s->index);
    return true;
}

/* Gives a loaded log to its replica, or notes that the load has failed. Returns false if the job has to run
 * again first: to wait for a checkpoint with the lowered recovery point, or because the log needs a
 * sync. */
static bool end_opening(struct store *st, struct open_log *o, enum err err)
{
    const struct stored_partition *s = o->stored;

    if (!err && store_is_offline(st, s))
        err = E_KAFKA_STORAGE_ERROR;
    o->load_failed = err != E_OK;
    if (err) {
        TRACE(st->io, partition_not_loaded, STR(s->topic), s->index, err_text(err));
        return true;
    }
    log_configure(o->log, settings_read(st, o)); /* the settings may have changed during the load */
    if (lower_recovery_point(st, o) || must_sync(o->log))
        return st->stopping;
    hand_to_replica(st, o);
    return true;
}

/* Only a few loads from a directory's backlog run at a time (rule 3). If `l` is one of them, it stops
 * counting, and the backlog's next load begins. */
static void give_up_backlog_turn(struct load *l)
{
    struct store_dir *dir = l->backlog;

    if (!dir || l->has_given_up_turn)
        return;
    l->has_given_up_turn = true;
    dir->n_from_backlog--;
    start_backlog(dir);
}

static void on_log_flushed(struct msg *call)
{
    struct load *l = container_of(call, struct load, flushed);

    exclusive_job_start(&l->job, l->job.open);
}

/* Runs the load's job again, after a group commit if the log needs a sync (rule 4). If that commit fails, the
 * job's own sync reports the error. A log keeps files open until its sync, so the job also syncs the log itself
 * if descriptors are short. */
static void repeat_load(struct load *l, struct open_log *o)
{
    struct store *st = l->store;
    const bool may_share_sync = !l->syncs_alone && !store_lacks_files(st, o, log_files_awaiting_sync(o->log));

    l->syncs_alone = true;
    if (!may_share_sync || !must_sync(o->log)) {
        exclusive_job_start(&l->job, o);
        return;
    }
    store_flush(st, o, call_begin(st->owner->loop, &l->flushed, on_log_flushed));
    give_up_backlog_turn(l);
}

static void on_load_done(struct exclusive_job *job, enum err err)
{
    struct load *l = container_of(job, struct load, job);
    struct store *st = l->store;
    struct open_log *o = job->open;

    const bool was_opening = err != E_CANCELED && o->stored->opening == o;

    if (was_opening && !end_opening(st, o, err)) {
        repeat_load(l, o);
        return;
    }
    if (l->call)
        loop_return(l->call);
    give_up_backlog_turn(l);
    if (l->counted)
        count_loads(st, -1);
    heap_free(st->heap, l);
}

/* ---- the backlog ---- */

bool store_load_later(struct store *st, const struct image_topic *topic, int32_t index)
{
    struct stored_partition *s = store_place(st, topic, index);

    if (!s || load_at_once(st, s, topic))
        return false;
    if (list_empty(&s->backlog)) {
        list_add(&st->dirs[s->dir].backlog, &s->backlog);
        count_loads(st, 1);
        start_backlog(&st->dirs[s->dir]);
    }
    return true;
}

bool store_load_files_later(struct store *st, const struct stored_partition *s)
{
    if (!s || s->fresh || s->open)
        return false;
    const struct image_topic *topic = image_topic_by_name(st->owner->image, s->topic);

    return topic && image_partition(topic, s->index) && store_load_later(st, topic, s->index);
}

/* Starts the next loads from the directory's backlog, until backlog_loads_max() of them run. A
 * partition that the metadata no longer has is skipped. */
static void start_backlog(struct store_dir *dir)
{
    struct store *st = dir->store;

    while (dir->n_from_backlog < backlog_loads_max(dir) && !list_empty(&dir->backlog)) {
        struct stored_partition *s = list_first(&dir->backlog, struct stored_partition, backlog);
        const struct image_topic *topic = image_topic_by_name(st->owner->image, s->topic);

        if (topic && image_partition(topic, s->index) && !load_at_once(st, s, topic)) {
            struct load *l = start_load(st, find_or_add_log(st, s, topic), DIR_BACKLOG);

            l->backlog = dir;
            dir->n_from_backlog++;
        }
        store_leave_backlog(st, s);
    }
}

void store_leave_backlog(struct store *st, struct stored_partition *s)
{
    if (list_empty(&s->backlog))
        return;
    list_remove(&s->backlog);
    count_loads(st, -1);
}

void store_await_loads(struct store *st, struct msg *call)
{
    *vector_add(st->heap, &st->await_loads) = call;
    count_loads(st, 0); /* completes the call at once if nothing is being loaded */
}

void store_stop_loading(struct store *st)
{
    st->stopping = true;
    for (int i = 0; i < st->n_dirs; i++)
        list_each_safe (it, &st->dirs[i].backlog)
            store_leave_backlog(st, container_of(it, struct stored_partition, backlog));
}
