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
 *    pool at a time. A request takes its partition out of the backlog. */
#include "broker/data/storage/store_internal.h"
#include "config/topic_config.h"

struct load {
    struct exclusive_job job;
    struct store *store;
    enum partition_use use;
    bool counted;              /* in store.n_loading */
    struct store_dir *backlog; /* the one that it came from; NULL: none */
    struct msg *call;          /* may be NULL */
};

/* ---- settings ---- */

/* A topic without settings of its own costs nothing: its log borrows the loop's defaults. */
static const struct log_config *settings_read(struct store *st, struct open_log *o)
{
    if (!topic_has_settings(st->owner->image, o->stored->topic))
        return &st->defaults;
    if (!o->own_config)
        o->own_config = heap_alloc(st->heap, sizeof(*o->own_config));
    topic_log_config(st->owner->config, st->owner->image, o->stored->topic, o->own_config);
    return o->own_config;
}

void store_configure_defaults(struct store *st)
{
    const struct config *c = st->owner->config;

    topic_log_config(c, st->owner->image, SLICE(""), &st->defaults);
    log_env_set_producer_expiration(st->env, config_int(c, C_producer_id_expiration_ms));
    for (int i = 0; i < st->n_dirs; i++)
        pool_queue_resize(&st->dirs[i].queues[DIR_BACKLOG],
                          (int)config_int(c, C_num_recovery_threads_per_data_dir));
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

/* Returns false if the pool has to load the partition. */
static bool load_at_once(struct store *st, struct stored_partition *s, const struct image_topic *topic)
{
    if (s->open || st->stopping || store_is_offline(st, s))
        return true;
    if (!s->fresh || s->opening || store_may_have_directory(st, s->name))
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

    return !s || store_is_offline(st, s) || (s->opening && s->opening->load_failed);
}

/* ---- reading a log's files, before the first job's own work ---- */

struct log_start store_log_start(const struct store *st, const struct open_log *o)
{
    const struct stored_partition *s = o->stored;
    const struct image_topic *topic = image_topic_by_id(st->owner->image, o->topic_id);
    const struct image_partition *ip = topic ? image_partition(topic, s->index) : NULL;
    struct log_start from = {.start = -1, .needs_id = true, .past = st->dirs[s->dir].past};

    if (s->fresh || s->open) {
        from.past.clean = false; /* a removal that failed may have left a directory, which wasn't closed */
        return from;
    }
    from.recovery_point = s->recovery_point;
    from.start = s->start;
    from.hw = s->hw;
    from.is_replicated = ip && ip->n_replicas > 1;
    from.tip = s->tip;
    /* A power cut may undo the rename that has deleted a topic of this name, and lose a partition.metadata
     * that was never synced. A log's first sync includes that file, so this sets no synced records aside. */
    from.needs_id =
        !from.past.clean && !from.past.same_boot && s->recovery_point == 0 && s->tip.generation == 0;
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
    return err ? err : log_load(log, from);
}

/* ---- the job ---- */

static void start_backlog(struct store_dir *dir);

/* A scan may find acknowledged records that are only in the page cache. With log.durable the high watermark
 * can't pass them before they are on disk. If they can't be synced, the partition isn't served, because
 * consumers would miss these records. */
static bool must_sync(const struct log *log)
{
    return log_settings(log)->durable && log_synced(log) < log_end(log);
}

static bool begin_load(struct exclusive_job *job)
{
    struct load *l = container_of(job, struct load, job);
    const struct open_log *o = job->open;

    if (!o->user)
        return !l->store->stopping;
    if (!log_is_loaded(o->log))
        job->queue = DIR_CREATE;
    return l->use == FOR_APPENDING && !log_is_prepared(o->log);
}

/* A failed preparation doesn't fail the load: the partition can be read, and its next append tries again. */
static enum err run_load(struct exclusive_job *job, struct log *log)
{
    const struct load *l = container_of(job, struct load, job);
    enum err err = must_sync(log) ? log_sync(&log, 1, LOG_SYNC_DATA) : E_OK;

    if (!err && l->use == FOR_APPENDING)
        (void)!log_prepare_appends(log);
    if (!err && l->backlog)
        err = log_release_files(log);
    return err;
}

static void count_loads(struct store *st, int more)
{
    ASSERT(st->n_loading + more >= 0);
    if (atomic_fetch_add(&st->n_loading, more) + more > 0)
        return;
    each_value (await_load, st->await_loads)
        loop_return(await_load);
    vector_drop(st->heap, &st->await_loads);
}

/* After a crash the saved recovery point may lie beyond the log's end, and new records below it would count
 * as synced. Returns true if it was lowered. A directory that Kafka used last is left alone, because recovery
 * of its other logs still needs Kafka's checkpoint files. */
static bool lower_recovery_point(struct store *st, const struct open_log *o)
{
    struct stored_partition *s = o->stored;

    if (s->recovery_point <= log_end(o->log) || st->dirs[s->dir].past.written_by_kafka)
        return false;
    s->recovery_point = log_recovery_point(o->log);
    stale_rows_add(st, s->topic, s->index);
    return true;
}

/* Returns false if the job has to run again: to wait for a checkpoint, or because log.durable was set
 * meanwhile. */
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
    log_configure(o->log, settings_read(st, o));
    if (lower_recovery_point(st, o) || must_sync(o->log))
        return st->stopping;
    hand_to_replica(st, o);
    return true;
}

static void on_load_done(struct exclusive_job *job, enum err err)
{
    struct load *l = container_of(job, struct load, job);
    struct store *st = l->store;
    struct open_log *o = job->open;

    if (err != E_CANCELED && o->stored->opening == o && !end_opening(st, o, err)) {
        exclusive_job_start(job, o);
        return;
    }
    if (l->call)
        loop_return(l->call);
    if (l->backlog) {
        l->backlog->n_from_backlog--;
        start_backlog(l->backlog);
    }
    if (l->counted)
        count_loads(st, -1);
    heap_free(st->heap, l);
}

static struct load *start_load(struct store *st, struct open_log *o, enum dir_work queue)
{
    struct load *l = heap_alloc(st->heap, sizeof(*l));

    l->job =
        (struct exclusive_job){.queue = queue, .begin = begin_load, .work = run_load, .done = on_load_done};
    l->store = st;
    l->counted = !o->user;
    if (l->counted)
        count_loads(st, 1);
    exclusive_job_start(&l->job, o);
    return l;
}

void store_prepare(struct store *st, const struct image_topic *topic, int32_t index, enum partition_use use,
                   struct msg *call)
{
    struct stored_partition *s = store_place(st, topic, index);
    struct load *l;

    if (!s || st->stopping || (load_at_once(st, s, topic) && !s->open)) {
        if (call)
            loop_return(call);
        return;
    }
    l = start_load(st, s->open ? s->open : s->opening ? s->opening : open_log_new(st, s, topic), DIR_OPEN);
    l->use = use;
    l->call = call;
    store_leave_backlog(st, s);
}

/* ---- the backlog ---- */

void store_leave_backlog(struct store *st, struct stored_partition *s)
{
    if (list_empty(&s->backlog))
        return;
    list_remove(&s->backlog);
    count_loads(st, -1);
}

static void start_backlog(struct store_dir *dir)
{
    struct store *st = dir->store;
    struct stored_partition *s;

    while (dir->n_from_backlog < config_int(st->owner->config, C_num_recovery_threads_per_data_dir) &&
           (s = list_first(&dir->backlog, struct stored_partition, backlog))) {
        const struct image_topic *topic = image_topic_by_name(st->owner->image, s->topic);

        if (topic && image_partition(topic, s->index) && !load_at_once(st, s, topic)) {
            start_load(st, s->opening ? s->opening : open_log_new(st, s, topic), DIR_BACKLOG)->backlog = dir;
            dir->n_from_backlog++;
        }
        store_leave_backlog(st, s);
    }
}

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
    const struct image_topic *topic =
        s && !s->fresh && !s->open ? image_topic_by_name(st->owner->image, s->topic) : NULL;

    return topic && image_partition(topic, s->index) && store_load_later(st, topic, s->index);
}

void store_await_loads(struct store *st, struct msg *call)
{
    *vector_add(st->heap, &st->await_loads) = call;
    count_loads(st, 0);
}

void store_stop_loading(struct store *st)
{
    st->stopping = true;
    for (int i = 0; i < st->n_dirs; i++)
        list_each_safe (it, &st->dirs[i].backlog)
            store_leave_backlog(st, container_of(it, struct stored_partition, backlog));
}
