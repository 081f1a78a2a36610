#include "log/retention.h"
#include "broker/data/storage/store_internal.h"
#include "log/dir/removals.h"

/* The longest wait for the next removal. Removals are due by the wall clock, which may jump. */
enum { WAIT_MAX_MS = 60000 };

/* The retention of one log directory. */
struct dir_retention {
    struct retention *all;
    int dir;
    struct list waiting;        /* the logs whose segments are due for deletion (open_log.to_retain) */
    struct open_log *retaining; /* the log that `task` works on; NULL if `task` isn't running */
    struct store_task task;
    struct log_retention segments;
    bool removing; /* the pool has `removal` and `due` */
    struct pool_job removal;
    struct list due;    /* the renamed files that `removal` removes */
    struct timer timer; /* fires when the next removal is due */
};

struct retention {
    struct store *store;
    struct msg *stopped;
    atomic_bool stopping; /* the same as stopped != NULL, for the pool */
    int n_jobs;           /* the running tasks and removals of all directories */
    struct dir_retention dirs[];
};

static void on_segments_deleted(struct store_task *t, enum err err);
static void remove_files(struct pool_job *job);
static void on_files_removed(struct msg *call);

static void end_job(struct retention *r)
{
    ASSERT(r->n_jobs > 0);
    if (--r->n_jobs == 0 && r->stopped)
        loop_return(r->stopped);
}

/* ---- deleting segments ---- */

static bool is_due(const struct store *st, const struct open_log *o)
{
    /* Only the log's replica knows what may be deleted. */
    ASSERT(o->user);
    return log_retention_is_due(o->log, io_wall_ms(st->io), st->ops->retention_end(o->user));
}

void retention_check(struct retention *r, struct open_log *o)
{
    o->retention_postponed = false;
    if (!list_empty(&o->to_retain) || !is_due(r->store, o))
        return;
    list_add(&r->dirs[o->stored->dir].waiting, &o->to_retain);
    retention_continue(r, o->stored->dir);
}

void retention_resume(struct open_log *o)
{
    if (o->retention_postponed && o->user)
        retention_check(o->store->retention, o);
}

void retention_forget(struct open_log *o)
{
    list_remove(&o->to_retain);
}

/* Returns true if retention must let the log's running task finish. On a full disk, freeing space comes
 * first. */
static bool is_delayed_by_task(const struct open_log *o)
{
    return o->task->delays_retention && !log_directory(o->log)->full;
}

/* Starts to delete the expired segments of the next waiting log, unless the directory is already busy with a
 * log. */
static void retain_next_log(struct dir_retention *d)
{
    struct store *st = d->all->store;

    while (!d->retaining && !st->holds_removals && !list_empty(&d->waiting)) {
        struct open_log *o = list_first(&d->waiting, struct open_log, to_retain);
        const bool due = is_due(st, o);

        /* The log keeps its place in the queue. When the canceled task has ended, tasks.c continues the
         * retention. */
        if (due && o->task && !is_delayed_by_task(o)) {
            store_task_cancel(o);
            return;
        }
        list_remove(&o->to_retain);
        o->retention_postponed = due && !store_task_may_start(o);
        if (!due || o->retention_postponed)
            continue;
        d->retaining = o;
        d->all->n_jobs++;
        log_retention_init(&d->segments, o->log, io_wall_ms(st->io), st->ops->retention_end(o->user));
        d->task = (struct store_task){.task = &d->segments.task, .done = on_segments_deleted};
        store_task_start(st, o, &d->task);
    }
}

static void on_segments_deleted(struct store_task *t, enum err err)
{
    struct dir_retention *d = container_of(t, struct dir_retention, task);
    struct slice name = d->retaining->stored->name;

    /* retention_resume() checks the log again if the task was canceled, or has deleted something:
     * ops.retention_end may allow only some segments at a time. */
    const bool has_deleted_some = !err && d->segments.removed > 0;

    d->retaining->retention_postponed = err == E_CANCELED || has_deleted_some;
    if (err && err != E_CANCELED)
        TRACE(d->all->store->io, retention_failed, STR(name), err_text(err));
    d->retaining = NULL;
    end_job(d->all);
}

/* ---- removing files ---- */

/* Has the pool remove the renamed files whose file.delete.delay.ms has passed, or sets the timer for the next
 * such files. */
static void remove_due_files(struct dir_retention *d)
{
    struct store *st = d->all->store;
    struct store_dir *dir = &st->dirs[d->dir];
    struct loop *loop = st->owner->loop;
    const int64_t now_ms = io_wall_ms(st->io);

    if (d->removing)
        return;
    const int64_t next_ms = log_removals_take_due(st->env, dir->log_dir, now_ms, &d->due);

    d->removing = !list_empty(&d->due);
    if (d->removing) {
        d->all->n_jobs++;
        pool_call(loop, &dir->queues[DIR_BACKGROUND], &d->removal, remove_files, on_files_removed);
    } else if (next_ms != INT64_MAX) {
        int64_t wait_ms = min(next_ms - now_ms, WAIT_MAX_MS);

        timer_set(loop, &d->timer, loop_now(loop) + wait_ms * NS_PER_MS);
    }
}

static void on_removal_due(struct timer *t)
{
    remove_due_files(container_of(t, struct dir_retention, timer));
}

/* Removes the due files in the pool, one step at a time, so that a stop needn't wait for all of them. */
static void remove_files(struct pool_job *job)
{
    struct dir_retention *d = container_of(job, struct dir_retention, removal);

    while (!list_empty(&d->due) && !atomic_load(&d->all->stopping))
        log_removals_step(d->all->store->io, &d->due);
}

static void on_files_removed(struct msg *call)
{
    struct dir_retention *d = container_of(call, struct dir_retention, removal.call);

    log_removals_drop(d->all->store->heap, &d->due);
    d->removing = false;
    retention_continue(d->all, d->dir);
    end_job(d->all);
}

/* ---- both ---- */

void retention_continue(struct retention *r, int dir)
{
    if (r->stopped)
        return;
    retain_next_log(&r->dirs[dir]);
    remove_due_files(&r->dirs[dir]);
}

void retention_files_renamed(struct retention *r)
{
    for (int i = 0; i < r->store->n_dirs; i++)
        retention_continue(r, i);
}

struct retention *retention_new(struct store *st)
{
    struct retention *r = heap_alloc(st->heap, sizeof(*r) + (size_t)st->n_dirs * sizeof(*r->dirs));

    r->store = st;
    for (int i = 0; i < st->n_dirs; i++) {
        struct dir_retention *d = &r->dirs[i];

        d->all = r;
        d->dir = i;
        list_init(&d->waiting);
        list_init(&d->timer.link);
        d->timer.fire = on_removal_due;
    }
    return r;
}

void retention_stop(struct retention *r, struct msg *call)
{
    r->stopped = call;
    atomic_store(&r->stopping, true);
    for (int i = 0; i < r->store->n_dirs; i++) {
        timer_stop(&r->dirs[i].timer);
        if (r->dirs[i].retaining)
            store_task_cancel(r->dirs[i].retaining);
    }
    if (r->n_jobs == 0)
        loop_return(call);
}

void retention_drop(struct retention *r)
{
    ASSERT(r->n_jobs == 0);
    heap_free(r->store->heap, r);
}
