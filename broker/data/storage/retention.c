#include "log/retention.h"
#include "broker/data/storage/store_internal.h"
#include "log/dir/removals.h"

enum { WAIT_MAX_MS = 60000 }; /* removals are due by the wall clock, which may jump */

struct dir_retention {
    struct retention *all;
    int dir;
    struct list waiting;        /* open_log.to_retain */
    struct open_log *retaining; /* NULL: `task` isn't running */
    struct store_task task;
    struct log_retention segments;
    bool removing; /* the pool has `removal` and `due` */
    struct pool_job removal;
    struct list due;
    struct timer timer; /* for the next removal */
};

struct retention {
    struct store *store;
    struct msg *stopped;
    atomic_bool stopping; /* the pool reads it, too */
    int n_jobs;
    struct dir_retention dirs[];
};

static void end_job(struct retention *r)
{
    ASSERT(r->n_jobs > 0);
    if (--r->n_jobs == 0 && r->stopped)
        loop_return(r->stopped);
}

/* ---- deleting segments ---- */

static bool is_due(const struct store *st, const struct open_log *o)
{
    /* Only its user knows what may be deleted. */
    ASSERT(o->user);
    return log_retention_is_due(o->log, io_wall_ms(st->io), st->ops->retention_end(o->user));
}

static void on_segments_deleted(struct store_task *t, enum err err)
{
    struct dir_retention *d = container_of(t, struct dir_retention, task);
    struct slice name = d->retaining->stored->name;

    /* ops.retention_end may allow only some segments at a time. */
    d->retaining->retention_postponed = err == E_CANCELED || (!err && d->segments.removed > 0);
    if (err && err != E_CANCELED)
        TRACE(d->all->store->io, retention_failed, STR(name), err_text(err));
    d->retaining = NULL;
    end_job(d->all);
}

static bool is_delayed_by_task(const struct open_log *o)
{
    return o->task->delays_retention && !log_directory(o->log)->full;
}

static void retain_next_log(struct dir_retention *d)
{
    struct store *st = d->all->store;
    struct open_log *o;

    while (!d->retaining && !st->holds_removals &&
           (o = list_first(&d->waiting, struct open_log, to_retain))) {
        bool due = is_due(st, o);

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

/* ---- removing files ---- */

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

static void remove_due_files(struct dir_retention *d)
{
    struct store *st = d->all->store;
    struct store_dir *dir = &st->dirs[d->dir];
    struct loop *loop = st->owner->loop;
    int64_t now_ms = io_wall_ms(st->io), next_ms;

    if (d->removing)
        return;
    next_ms = log_removals_take_due(st->env, dir->log_dir, now_ms, &d->due);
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
