#include "broker/data/storage/store_internal.h"

struct flusher {
    struct store *store;
    struct loop *loop;
    struct dir_flush *dirs; /* in the order of log.dirs */
    int n_busy;             /* how many of `dirs` are busy */
    struct list timed;      /* the logs that wait for their flush.ms to expire (log_flush.timed) */
    struct timer timer;
    /* When the first flush.ms expires, on the wall clock; INT64_MAX if `timer` isn't set. */
    int64_t timer_due_ms;
    struct msg *stopped;
    bool stopping;
};

/* The group commit of one log directory. */
struct dir_flush {
    struct flusher *flusher;
    struct list due; /* the logs for the next sync (log_flush.due) */
    bool busy;       /* a sync is about to begin, or is running */
    struct write_job sync;
    int n_files;                     /* how many files stay open for the running sync and for the due logs */
    VECTOR(struct msg *) file_waits; /* the calls of store_await_files(); empty unless `busy` is set */
};

/* A call of store_flush() that waits. */
struct flush_wait {
    struct list link;
    int64_t end; /* the log's end offset at the time of the call */
    struct msg *call;
};

static void add_to_next_sync(struct open_log *o);
static void begin_sync(struct msg *msg);
static void on_log_synced(struct open_log *o, enum err err);
static void end_sync(struct write_job *job, enum err err);
static void continue_or_rest(struct dir_flush *d);

/* ---- descriptors ---- */

/* Updates the log's part in its directory's count of files that stay open for a sync. Call it after each
 * change of the log's `due` or `running`. */
static void count_files(struct open_log *o)
{
    struct log_flush *l = &o->flush;

    l->flusher->dirs[l->files_dir].n_files -= l->n_files;
    ASSERT(l->flusher->dirs[l->files_dir].n_files >= 0);
    l->n_files = 0;
    if (!l->running && list_empty(&l->due))
        return;
    l->n_files = log_files_awaiting_sync(o->log);
    l->files_dir = o->stored->dir;
    l->flusher->dirs[l->files_dir].n_files += l->n_files;
}

bool store_is_flushing(const struct store *st)
{
    return st->flusher->n_busy > 0;
}

bool store_lacks_files(const struct store *st, const struct open_log *o, int spare)
{
    const struct dir_flush *d = &st->flusher->dirs[o->stored->dir];

    const bool keeps_files_open = d->busy && log_settings(o->log)->durable;

    return keeps_files_open && d->n_files + spare > store_files_max(st) / st->n_dirs;
}

void store_await_files(struct store *st, const struct open_log *o, struct msg *call)
{
    struct dir_flush *d = &st->flusher->dirs[o->stored->dir];

    ASSERT(d->busy);
    *vector_add(st->heap, &d->file_waits) = call;
}

/* ---- the group commit ---- */

/* Completes the calls that wait for no record at or beyond the offset `end`. */
static void return_waits_up_to(struct open_log *o, int64_t end)
{
    struct flush_wait *w;

    while ((w = list_first(&o->flush.waits, struct flush_wait, link))) {
        if (w->end > end)
            break;
        list_remove(&w->link);
        loop_return(w->call);
        heap_free(o->flush.flusher->store->heap, w);
    }
}

void store_flush(struct store *st, struct open_log *o, struct msg *call)
{
    if (call) {
        struct flush_wait *w = heap_alloc(st->heap, sizeof(*w));

        w->end = log_end(o->log);
        w->call = call;
        list_add(&o->flush.waits, &w->link);
    }
    add_to_next_sync(o);
}

void flush_resume(struct open_log *o)
{
    if (o->flush.postponed)
        add_to_next_sync(o);
    o->flush.postponed = false;
}

/* Makes the log due for its directory's next sync, and begins that sync soon unless one is running. */
static void add_to_next_sync(struct open_log *o)
{
    struct flusher *f = o->flush.flusher;
    struct dir_flush *d = &f->dirs[o->stored->dir];

    list_remove(&o->flush.timed);
    if (f->stopping) { /* closing the log syncs it */
        return_waits_up_to(o, INT64_MAX);
        return;
    }
    if (list_empty(&o->flush.due))
        list_add(&d->due, &o->flush.due);
    count_files(o);
    if (d->busy)
        return;
    d->busy = true;
    f->n_busy++;
    loop_post(f->loop, &d->sync.pool.call, begin_sync); /* after the appends that are queued now */
}

/* Has the pool sync the directory's due logs together, up to SYNC_MAX of them. A log that other work has
 * reserved is postponed until flush_resume(). */
static void begin_sync(struct msg *msg)
{
    struct dir_flush *d = container_of(msg, struct dir_flush, sync.pool.call);
    struct flusher *f = d->flusher;

    ASSERT(d->busy && f->n_busy > 0 && d->sync.to_sync.n == 0);
    for (int i = 0; i < SYNC_MAX && !list_empty(&d->due); i++) {
        struct open_log *o = list_first(&d->due, struct open_log, flush.due);

        list_remove(&o->flush.due);
        if (d != &f->dirs[o->stored->dir]) /* the log has moved to another directory */
            add_to_next_sync(o);
        else if (log_synced(o->log) == log_end(o->log)) /* an earlier sync has covered the log */
            on_log_synced(o, E_OK);
        else if (write_job_add_sync(&d->sync, o, LOG_SYNC_DATA))
            o->flush.running = true;
        else
            o->flush.postponed = true;
        count_files(o);
    }
    if (d->sync.to_sync.n > 0)
        write_job_start(&d->sync, open_log_dir(d->sync.to_sync.v[0]), DIR_SYNC, NULL, end_sync);
    else
        continue_or_rest(d);
}

/* Tells the replica that its log was synced, and completes the calls that waited. A call that came during the
 * sync, and needs more than the sync has covered, has made the log due again, and waits on. If the log isn't
 * due again, all calls end, because no further sync would come. */
static void on_log_synced(struct open_log *o, enum err err)
{
    struct store *st = o->flush.flusher->store;
    const int64_t covered = log_synced(o->log);
    const bool is_all_synced = covered == log_end(o->log);

    o->flush.running = false;
    count_files(o);
    if (o->user)
        st->ops->log_synced(st->owner, o->user);
    const bool is_sync_awaited = !is_all_synced && !list_empty(&o->flush.due);

    return_waits_up_to(o, is_sync_awaited ? covered : INT64_MAX);
    if (!err)
        flush_schedule(o);
}

static void end_sync(struct write_job *job, enum err err)
{
    continue_or_rest(container_of(job, struct dir_flush, sync));
}

/* After a sync, lets the appends continue that waited for file descriptors. Then begins the next sync if logs
 * have become due meanwhile. */
static void continue_or_rest(struct dir_flush *d)
{
    struct flusher *f = d->flusher;

    each_value (file_wait, d->file_waits)
        loop_return(file_wait);
    vector_drop(f->store->heap, &d->file_waits);
    if (!list_empty(&d->due)) {
        loop_post(f->loop, &d->sync.pool.call, begin_sync);
        return;
    }
    d->busy = false;
    if (--f->n_busy == 0 && f->stopping)
        loop_return(f->stopped);
}

/* ---- flush.ms ---- */

void flush_schedule(struct open_log *o)
{
    enum { WAIT_MAX_MS = 3600000 }; /* a longer wait takes several timers, so that no time overflows */
    struct flusher *f = o->flush.flusher;
    const int64_t due_ms = log_sync_due(o->log);
    const bool is_sync_coming = o->flush.running || !list_empty(&o->flush.due);

    if (due_ms == INT64_MAX || f->stopping || is_sync_coming)
        return;
    const int64_t in_ms = due_ms - io_wall_ms(f->store->io);

    if (in_ms <= 0) {
        add_to_next_sync(o);
        return;
    }
    if (list_empty(&o->flush.timed))
        list_add(&f->timed, &o->flush.timed);
    if (due_ms < f->timer_due_ms) {
        f->timer_due_ms = due_ms;
        timer_set(f->loop, &f->timer, loop_now(f->loop) + min(in_ms, WAIT_MAX_MS) * NS_PER_MS);
    }
}

/* Schedules all logs that wait for their flush.ms anew. The expired logs become due, and the others set the
 * timer again. */
static void flush_expired_logs(struct timer *t)
{
    struct flusher *f = container_of(t, struct flusher, timer);
    struct list waiting;

    list_init(&waiting);
    list_take(&waiting, &f->timed);
    f->timer_due_ms = INT64_MAX;
    list_each_safe (it, &waiting) {
        list_remove(it);
        flush_schedule(container_of(it, struct open_log, flush.timed));
    }
}

/* ---- beginning and end ---- */

void flush_init_log(struct flusher *f, struct open_log *o)
{
    o->flush.flusher = f;
    list_init(&o->flush.due);
    list_init(&o->flush.timed);
    list_init(&o->flush.waits);
}

void flush_forget(struct open_log *o)
{
    list_remove(&o->flush.due);
    list_remove(&o->flush.timed);
    count_files(o);
    o->flush.postponed = false;
    return_waits_up_to(o, INT64_MAX);
}

struct flusher *flusher_new(struct store *st)
{
    struct flusher *f = heap_alloc(st->heap, sizeof(*f));

    f->store = st;
    f->loop = st->owner->loop;
    f->dirs = heap_array(st->heap, *f->dirs, st->n_dirs);
    for (int i = 0; i < st->n_dirs; i++) {
        f->dirs[i].flusher = f;
        f->dirs[i].sync.log_synced = on_log_synced;
        list_init(&f->dirs[i].due);
    }
    list_init(&f->timed);
    list_init(&f->timer.link);
    f->timer.fire = flush_expired_logs;
    f->timer_due_ms = INT64_MAX;
    return f;
}

void flusher_stop(struct flusher *f, struct msg *call)
{
    f->stopping = true;
    f->stopped = call;
    timer_stop(&f->timer);
    if (f->n_busy == 0)
        loop_return(call);
}

void flusher_drop(struct flusher *f)
{
    ASSERT(f->n_busy == 0);
    heap_free(f->store->heap, f->dirs);
    heap_free(f->store->heap, f);
}
