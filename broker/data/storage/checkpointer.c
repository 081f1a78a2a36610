/* The numbered sections of this file are the four steps of a checkpoint that checkpointer.h describes. */
#include "broker/data/storage/store_internal.h"

enum {
    SEARCH_STEP = 1024, /* open logs that one step looks at */
    SYNC_STEP = 64,     /* logs that share a sync */
    ROWS_STEP = 256,    /* partitions whose rows one step adds */
    METADATA_DIR = -1   /* a directory that has only the metadata log: just its reserve is updated */
};

struct checkpointer {
    struct node *node;
    struct serving_loop *first; /* the first serving loop, which begins and ends each checkpoint */
    struct log_dirs *dirs;
    struct pool_queue metadata_queue; /* for METADATA_DIR, which has no job queues of its own */
    atomic_bool stopping;
    int n;
    struct dir_checkpoint *v; /* in the order of log.dirs, and then METADATA_DIR if there is one */
};

/* The checkpoints of one directory. The fields
 * from `sync` on belong to the loop or the thread that the checkpoint is visiting. */
struct dir_checkpoint {
    struct checkpointer *all;
    int dir; /* index in log.dirs, or METADATA_DIR */
    const char *path;
    struct pool_queue *queue;
    struct timer timer;
    bool running;
    int64_t due;       /* when the next regular checkpoint begins; 0 if none is scheduled */
    bool is_started;   /* checkpointer_start() was called */
    bool is_requested; /* checkpointer_request() was called since the last checkpoint began */
    atomic_bool is_request_posted;
    struct msg request;
    bool written_by_kafka;  /* the files are still Kafka's, so log_dir_take_from_kafka() is due */
    struct msg *start_call; /* the call of checkpointer_start(), while it waits for mark_recovered() */
    struct msg *stopped;    /* the call of checkpointer_stop(), while it waits for the running checkpoint */

    struct write_job sync;      /* sync.pool.call is the message that travels between the loops */
    struct serving_loop *owner; /* the loop that is visited */
    uint32_t at;                /* the position in that loop's partitions */
    bool changed;               /* the files have to be written */
    bool saved;                 /* the files have the rows that were last added */
    struct dir_rows rows;
    enum err err;
};

static void on_request(struct msg *msg);
static void schedule_next(struct dir_checkpoint *d);
static void mark_recovered(struct pool_job *job);
static void on_marked_recovered(struct msg *call);
static void sync_if_changed(struct msg *call);
static void sync_next_logs(struct msg *call);
static void on_log_synced(struct open_log *o, enum err err);
static void on_logs_synced(struct write_job *job, enum err err);
static void on_all_synced(struct msg *call);
static void add_rows(struct msg *call);
static void begin_writing(struct msg *call);
static void write_files(struct pool_job *job);
static void on_files_written(struct msg *call);
static void tell_loops(struct msg *call);
static void on_loops_told(struct msg *call);

static struct dir_checkpoint *checkpoint_of(struct msg *call)
{
    return container_of(call, struct dir_checkpoint, sync.pool.call);
}

static void rows_init(struct dir_rows *rows, struct heap *heap)
{
    for (int i = 0; i < ROWS_KINDS; i++)
        checkpoint_init(&rows->files[i], heap, 0);
    bytes_init(&rows->tips, heap);
}

static void rows_drop(struct dir_rows *rows)
{
    for (int i = 0; i < ROWS_KINDS; i++)
        checkpoint_drop(&rows->files[i]);
    bytes_drop(&rows->tips);
}

/* Sends the checkpoint on to the next serving loop, which runs `visit`. After the last loop, the checkpoint
 * returns to the first loop, which runs `then`. */
static void visit_next_loop(struct dir_checkpoint *d, msg_fn visit, msg_fn then)
{
    const struct serving_loops *serving = d->all->node->serving;
    int next = d->owner->index + 1;

    d->at = 0;
    d->owner = serving->v[next % serving->n];
    loop_post(d->owner->loop, &d->sync.pool.call, next < serving->n ? visit : then);
}

/* ---- on the first serving loop: when a checkpoint begins ---- */

/* Where a directory must first be marked as recovered, `call` waits for that. schedule_next() then begins with
 * mark_recovered(). */
void checkpointer_start(struct checkpointer *c, struct msg *call)
{
    struct call_group *g = call_group_new(c->node->heap, c->first->loop, call);

    for (int i = 0; i < c->n && !atomic_load(&c->stopping); i++) {
        struct dir_checkpoint *d = &c->v[i];

        d->is_started = true;
        if (d->dir != METADATA_DIR && log_dirs_must_recover(c->dirs))
            d->start_call = call_group_add(g, NULL);
        if (!d->running)
            schedule_next(d);
    }
    call_group_close(g);
}

void checkpointer_request(struct checkpointer *c, int dir)
{
    ASSERT(dir >= 0 && dir < c->dirs->n);
    if (!atomic_exchange(&c->v[dir].is_request_posted, true))
        loop_post(c->first->loop, &c->v[dir].request, on_request);
}

static void on_request(struct msg *msg)
{
    struct dir_checkpoint *d = container_of(msg, struct dir_checkpoint, request);

    atomic_store(&d->is_request_posted, false);
    d->is_requested = true;
    if (!d->running && !atomic_load(&d->all->stopping))
        schedule_next(d);
}

/* Decides what the directory does next, while no checkpoint runs: it is marked as recovered, or completes a
 * stop, or waits for its next checkpoint. A requested checkpoint begins at once, and doesn't put off the
 * regular one. */
static void schedule_next(struct dir_checkpoint *d)
{
    const struct serving_loop *first = d->all->first;
    const int64_t interval_ms =
        min(config_int(first->config, C_log_flush_offset_checkpoint_interval_ms),
            config_int(first->config, C_log_flush_start_offset_checkpoint_interval_ms));

    timer_stop(&d->timer);
    d->running = d->start_call != NULL; /* mark_recovered() uses the checkpoint's job */
    if (d->is_started && !d->due)
        d->due = loop_now(first->loop) + interval_ms * NS_PER_MS;
    if (d->start_call)
        pool_call(first->loop, d->queue, &d->sync.pool, mark_recovered, on_marked_recovered);
    else if (d->stopped)
        loop_return(d->stopped);
    else if (d->is_requested)
        timer_set(first->loop, &d->timer, loop_now(first->loop));
    else if (d->due)
        timer_set(first->loop, &d->timer, d->due);
}

/* Marks the directory as in use again, after the scan that follows a power cut. Runs in the pool. */
static void mark_recovered(struct pool_job *job)
{
    struct dir_checkpoint *d = checkpoint_of(&job->call);
    enum err err = log_dirs_mark_recovered(d->all->dirs, d->dir);

    if (err)
        TRACE(d->all->node->io, checkpoint_failed, d->path, err_text(err));
}

static void on_marked_recovered(struct msg *call)
{
    struct dir_checkpoint *d = checkpoint_of(call);

    loop_return(d->start_call);
    d->start_call = NULL;
    schedule_next(d);
}

/* Begins a regular or a requested checkpoint. A requested checkpoint skips the syncs, because a log waits for
 * it. */
static void begin_checkpoint(struct timer *t)
{
    struct dir_checkpoint *d = container_of(t, struct dir_checkpoint, timer);
    const bool is_regular = d->due && d->due <= loop_now(d->all->first->loop);

    ASSERT(!d->running && !d->stopped);
    ASSERT(!is_regular || (d->is_started && !d->start_call)); /* rule 2 of log_storage.h */
    if (is_regular)
        d->due = 0;
    d->running = true;
    d->owner = d->all->first;
    d->changed = !d->saved || d->is_requested; /* a failed checkpoint is repeated */
    d->is_requested = false;
    rows_init(&d->rows, d->all->node->heap);
    if (d->dir == METADATA_DIR)
        begin_writing(&d->sync.pool.call);
    else if (is_regular)
        sync_if_changed(&d->sync.pool.call);
    else
        add_rows(&d->sync.pool.call);
}

/* ---- 1. sync the logs ---- */

/* Begins the visit of one loop. A loop on which nothing has changed is skipped, so idle logs cost nothing. */
static void sync_if_changed(struct msg *call)
{
    struct dir_checkpoint *d = checkpoint_of(call);

    if (store_begin_checkpoint(d->owner->store, d->dir)) {
        d->changed = true;
        sync_next_logs(call);
    } else {
        visit_next_loop(d, sync_if_changed, on_all_synced);
    }
}

/* Finds the visited loop's next logs that need a sync, and has the pool sync them together. A log can't be
 * truncated or deleted during its sync, so a log whose sync takes long is the last one of its job. */
static void sync_next_logs(struct msg *call)
{
    struct dir_checkpoint *d = checkpoint_of(call);
    struct store *st = d->owner->store;
    const bool should_sync = !atomic_load(&d->all->stopping) && !store_dir_is_offline(st, d->dir);
    struct open_log *o = NULL;

    for (int i = 0; should_sync && i < SEARCH_STEP && d->sync.to_sync.n < SYNC_STEP; i++) {
        o = store_next_open(st, &d->at);
        if (!o)
            break;
        if (o->stored->dir != d->dir || !log_needs_sync(o->log, LOG_SYNC_ALL))
            continue;
        if (write_job_add_sync(&d->sync, o, LOG_SYNC_ALL) && log_has_much_to_sync(o->log))
            break;
    }
    d->sync.log_synced = on_log_synced;
    if (d->sync.to_sync.n > 0)
        write_job_start(&d->sync, &st->dirs[d->dir], DIR_BACKGROUND, NULL, on_logs_synced);
    else if (o) /* the search hasn't reached the last log yet */
        loop_post(d->owner->loop, call, sync_next_logs);
    else
        visit_next_loop(d, sync_if_changed, on_all_synced);
}

/* Tells the replica of a compacted log about the sync, because the other replicas remove a tombstone only
 * when this replica has synced it (log/clean/purges.h). */
static void on_log_synced(struct open_log *o, enum err err)
{
    if (!err && o->user && log_settings(o->log)->cleanup_compact)
        o->store->ops->log_synced(o->store->owner, o->user);
}

static void on_logs_synced(struct write_job *job, enum err err)
{
    sync_next_logs(&job->pool.call);
}

static void on_all_synced(struct msg *call)
{
    if (checkpoint_of(call)->changed)
        add_rows(call);
    else
        begin_writing(call);
}

/* ---- 2. add the rows ---- */

/* Adds the rows of ROWS_STEP partitions, and posts itself again, so that the loop's requests run in
 * between. */
static void add_rows(struct msg *call)
{
    struct dir_checkpoint *d = checkpoint_of(call);

    if (!atomic_load(&d->all->stopping) &&
        store_add_rows(d->owner->store, d->dir, d->saved, &d->rows, &d->at, ROWS_STEP))
        loop_post(d->owner->loop, call, add_rows);
    else
        visit_next_loop(d, add_rows, begin_writing);
}

/* ---- 3. write the files ---- */

/* Hands the rows to the pool, unless the directory has failed or the broker stops. The rows may then be
 * incomplete. */
static void begin_writing(struct msg *call)
{
    struct dir_checkpoint *d = checkpoint_of(call);
    struct checkpointer *c = d->all;

    /* All loops have synced their logs before the files say so. */
    ASSERT(d->running && d->owner == c->first && d->sync.to_sync.n == 0);
    const bool is_offline = d->dir != METADATA_DIR && store_dir_is_offline(c->first->store, d->dir);

    if (d->stopped || is_offline) {
        rows_drop(&d->rows);
        d->err = E_CANCELED;
        tell_loops(call);
    } else {
        pool_call(c->first->loop, d->queue, &d->sync.pool, write_files, on_files_written);
    }
}

/* Writes d->rows to the directory's checkpoint files. Waits for the disk. */
static enum err rows_save(struct dir_checkpoint *d)
{
    enum err err = E_OK;

    if (d->written_by_kafka)
        err = log_dir_take_from_kafka(d->all->node->io, d->path);
    d->written_by_kafka = err != E_OK;
    if (!err)
        err = manifest_checkpoint_save(d->all->node->io, d->path, bytes_slice(&d->rows.tips));
    for (int i = 0; i < ROWS_KINDS && !err; i++)
        err = checkpoint_save(&d->rows.files[i], d->all->node->io, d->path, checkpoint_names[i]);
    return err;
}

/* Writes the checkpoint files in the pool. The reserve is updated even if no row has changed. */
static void write_files(struct pool_job *job)
{
    struct dir_checkpoint *d = checkpoint_of(&job->call);

    /* Open files go on working in a directory that was emptied or unmounted, so nothing else would notice
     * that. */
    if (d->dir != METADATA_DIR && log_meta_is_missing(d->all->node->io, d->path)) {
        d->err = E_NOENT;
    } else {
        log_dirs_update_reserve(d->all->node, d->path);
        d->err = E_OK;
        if (d->changed)
            d->err = rows_save(d);
    }
    rows_drop(&d->rows);
}

/* If a checkpoint can't be written, the directory has failed. If the disk is only full, the next checkpoint
 * tries again. */
static void on_files_written(struct msg *call)
{
    struct dir_checkpoint *d = checkpoint_of(call);
    struct store *st = d->all->first->store;

    d->saved = !d->err;
    if (d->err == E_FULL || d->err == E_FILES)
        TRACE(st->io, checkpoint_failed, d->path, err_text(d->err));
    else if (d->err)
        log_dir_fail(st->env, st->dirs[d->dir].log_dir, d->err, "saving checkpoints");
    tell_loops(call);
}

/* ---- 4. tell the loops ---- */

/* Lets the logs of one loop continue that wait for their stale rows to be replaced (stale_rows.h), and goes
 * on to the next loop. */
static void tell_loops(struct msg *call)
{
    struct dir_checkpoint *d = checkpoint_of(call);

    if (!d->changed) {
        schedule_next(d);
        return;
    }
    stale_rows_end_checkpoint(&d->owner->store->dirs[d->dir].stale_rows, !d->err);
    visit_next_loop(d, tell_loops, on_loops_told);
}

static void on_loops_told(struct msg *call)
{
    schedule_next(checkpoint_of(call));
}

/* ---- on the first serving loop: the stop ---- */

void checkpointer_stop(struct checkpointer *c, struct msg *call)
{
    struct call_group *g = call_group_new(c->node->heap, c->first->loop, call);

    atomic_store(&c->stopping, true);
    for (int i = 0; i < c->n; i++) {
        timer_stop(&c->v[i].timer);
        if (c->v[i].running)
            c->v[i].stopped = call_group_add(g, NULL);
    }
    call_group_close(g);
}

/* ---- on the control loop ---- */

static void add_directory(struct checkpointer *c, int dir, const char *path, struct pool_queue *queue)
{
    struct dir_checkpoint *d = &c->v[c->n++];

    *d = (struct dir_checkpoint){
        .all = c, .dir = dir, .path = path, .queue = queue, .timer.fire = begin_checkpoint, .saved = true};
    d->written_by_kafka = dir != METADATA_DIR && c->dirs->dirs[dir].past.written_by_kafka;
    list_init(&d->timer.link);
}

struct checkpointer *checkpointer_new(struct node *node, struct log_dirs *dirs)
{
    struct checkpointer *c = heap_alloc(node->heap, sizeof(*c));

    c->node = node;
    c->first = node->serving->v[0];
    c->dirs = dirs;
    c->v = heap_array(node->heap, *c->v, dirs->n + 1);
    for (int i = 0; i < dirs->n; i++)
        add_directory(c, i, dirs->dirs[i].path, &c->first->store->dirs[i].queues[DIR_BACKGROUND]);
    pool_queue_init(&c->metadata_queue, node->pool, 1);
    if (dirs->metadata.lock) /* the metadata log has a directory of its own */
        add_directory(c, METADATA_DIR, dirs->metadata.path, &c->metadata_queue);
    return c;
}

enum err checkpointer_write_last(struct checkpointer *c, int dir)
{
    struct dir_checkpoint *d = &c->v[dir];

    ASSERT(!d->running);
    rows_init(&d->rows, c->node->heap);
    for (int i = 0; i < c->node->serving->n; i++) {
        uint32_t at = 0;

        (void)store_add_rows(c->node->serving->v[i]->store, dir, false, &d->rows, &at, INT32_MAX);
    }
    const enum err err = rows_save(d);

    rows_drop(&d->rows);
    return err;
}

void checkpointer_drop(struct checkpointer *c)
{
    heap_free(c->node->heap, c->v);
    heap_free(c->node->heap, c);
}
