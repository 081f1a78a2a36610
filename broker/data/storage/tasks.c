/* Implements tasks.h. A task goes through advance_task() on the loop, start_work(), and work_on_task() in the
 * pool, again and again, until advance_task() finds that the task has ended. */
#include "broker/data/storage/store_internal.h"

enum {
    PAUSE_MIN_NS = NS_PER_MS, /* a shorter pause isn't worth a timer */
    /* A longer pause is computed anew after this time, because the rate may be raised. */
    PAUSE_MAX_NS = NS_PER_S
};

static void advance_task(struct msg *call);
static void start_work(struct timer *pause);
static enum err work_on_task(struct write_job *job);
static void on_work_done(struct write_job *job, enum err err);

bool store_task_may_start(const struct open_log *o)
{
    return !o->task && list_empty(&o->reservations);
}

void store_task_start(struct store *st, struct open_log *o, struct store_task *t)
{
    bool begun = !o->task && store_job_begin(o);

    ASSERT(begun);
    o->task = t;
    t->store = st;
    t->open = o;
    t->pausing = false;
    t->pause.fire = start_work;
    list_init(&t->pause.link);
    loop_post(st->owner->loop, &t->job.pool.call, advance_task);
}

/* Runs the task's next step on the loop, where the step may change the log. Then starts the next piece of
 * work, or ends the task. */
static void advance_task(struct msg *call)
{
    struct store_task *t = container_of(call, struct store_task, job.pool.call);
    struct store *st = t->store;
    struct open_log *o = t->open;
    const int64_t start_before = log_start(o->log);
    const int64_t synced_before = log_synced(o->log);
    const enum err err = log_task_advance(t->task, io_wall_ms(st->io));

    ASSERT(o->task == t && o->n_jobs > 0 && !log_is_lent(o->log));
    const bool needs_checkpoint = log_start(o->log) != start_before || log_needs_sync(o->log, LOG_SYNC_ALL) ||
                                  log_manifest_tip(o->log)->generation != o->stored->tip.generation;

    st->dirty |= needs_checkpoint;
    if (log_synced(o->log) != synced_before && o->user)
        st->ops->log_synced(st->owner, o->user);
    if (err == E_PENDING) {
        start_work(&t->pause);
    } else {
        o->task = NULL;
        t->done(t, err);
        store_job_end(o);
    }
    /* Retention may have waited for this task, or have files to remove now. */
    retention_continue(st->retention, o->stored->dir);
}

/* Hands the task's next piece of work to the pool, or first pauses if the task's owner asks for that. */
static void start_work(struct timer *pause)
{
    struct store_task *t = container_of(pause, struct store_task, pause);
    struct loop *loop = t->store->owner->loop;
    int64_t ns = 0;

    if (t->pause_ns)
        ns = t->pause_ns(t);

    t->pausing = ns >= PAUSE_MIN_NS;
    if (t->pausing)
        timer_set(loop, pause, loop_now(loop) + min(ns, PAUSE_MAX_NS));
    else
        write_job_start(&t->job, open_log_dir(t->open), DIR_BACKGROUND, work_on_task, on_work_done);
}

static enum err work_on_task(struct write_job *job)
{
    log_task_work(container_of(job, struct store_task, job)->task);
    return E_OK; /* the task keeps its result */
}

static void on_work_done(struct write_job *job, enum err err)
{
    advance_task(&job->pool.call);
}

void store_task_cancel(struct open_log *o)
{
    struct store_task *t = o->task;

    if (!t)
        return;
    log_task_cancel(t->task);
    t->pause_ns = NULL; /* a canceled task pauses no more */
    store_task_resume(t);
}

bool store_task_is_canceled(const struct store_task *t)
{
    return log_task_is_canceled(t->task);
}

void store_task_resume(struct store_task *t)
{
    if (t->pausing) {
        timer_stop(&t->pause);
        start_work(&t->pause);
    }
}
