/* Keeps the pool's jobs on one log from disturbing each other (store.h, "work in the pool"). */
#include "broker/data/storage/store_internal.h"

struct pool_queue *store_queue(const struct store *st, const struct open_log *o, enum dir_work kind)
{
    return &st->dirs[o->stored->dir].queues[kind];
}

static void grant_first_reservation(struct open_log *o)
{
    if (o->n_jobs == 0 && !list_empty(&o->reservations))
        loop_return(list_first(&o->reservations, struct log_reservation, link)->call);
}

bool store_job_begin(struct open_log *o)
{
    if (!list_empty(&o->reservations))
        return false;
    o->n_jobs++;
    return true;
}

void store_job_end(struct open_log *o)
{
    ASSERT(o->n_jobs > 0);
    o->n_jobs--;
    grant_first_reservation(o);
}

void store_reserve(struct open_log *o, struct log_reservation *r, struct msg *call)
{
    bool first = list_empty(&o->reservations);

    r->call = call;
    list_add(&o->reservations, &r->link);
    store_task_cancel(o);
    if (first)
        grant_first_reservation(o);
}

void store_release(struct open_log *o)
{
    ASSERT(!list_empty(&o->reservations));
    list_remove(o->reservations.next);
    flush_resume(o);
    retention_resume(o);
    grant_first_reservation(o);
}

/* ---- a job that has a log to itself ---- */

/* `done` may free the job, and its reservation with it. It counts as a job on the log, so the calls that it returns arrive before the next
 * reservation is granted, and don't find the log lent again. */
static void end_job(struct log_job *job, enum err err)
{
    struct open_log *o = job->open;

    o->truncates_to = NULL;
    o->n_jobs++;
    store_release(o);
    job->done(job, err);
    store_job_end(o);
}

static void work_on_lent_log(struct pool_job *pool)
{
    struct log_job *job = container_of(pool, struct log_job, pool);

    job->err = log_is_loaded(job->lent)
                   ? log_restore_dir(job->lent)
                   : store_read_files(job->store->io, job->lent, &job->from, &job->was_stray);
    if (!job->err && !job->was_stray)
        job->err = job->work(job, job->lent);
}

static void on_log_reserved(struct msg *call);

static void on_work_done(struct msg *call)
{
    struct log_job *job = container_of(call, struct log_job, pool.call);
    struct store *st = job->store;
    struct open_log *o = job->open;

    log_env_join(job->fork);
    st->dirty = true;
    if (job->was_stray) { /* the checkpoint files may have the rows of the directory that was set aside */
        stale_rows_add_above(st, o->stored, 0, 0);
        o->stored->recovery_point = o->stored->hw = 0;
        o->stored->start = -1;
        if (!st->stopping)
            set_aside_files_note_added(st->set_aside, st->dirs[o->stored->dir].log_dir->path);
    }
    if (job->was_stray && !job->err) { /* its own work is still to do */
        on_log_reserved(call);
        return;
    }
    if (o->stored->open == o)
        scrubber_check_log(st->scrubber, o->stored, false);
    if (o->user)
        st->ops->log_synced(st->owner, o->user);
    end_job(job, job->err);
    retention_files_renamed(st->retention);
}

static void begin_job(struct msg *call)
{
    struct log_job *job = container_of(call, struct log_job, pool.call);
    struct store *st = job->store;
    const struct stored_partition *s = job->open->stored;

    if ((!s->open && !s->opening) || (job->begin && !job->begin(job))) {
        end_job(job, E_CANCELED);
        return;
    }
    job->from = store_log_start(st, job->open);
    job->was_stray = false;
    job->fork = log_env_fork(st->env);
    job->lent = log_lend(job->open->log, job->fork);
    pool_call(st->owner->loop, store_queue(st, job->open, job->queue), &job->pool, work_on_lent_log,
              on_work_done);
}

static void on_log_reserved(struct msg *call)
{
    struct log_job *job = container_of(call, struct log_job, pool.call);
    struct store *st = job->store;
    const struct stored_partition *s = job->open->stored;

    job->open->truncates_to = job->truncates_to;
    if (job->truncates_to)
        stale_rows_add_above(st, s, INT64_MAX, *job->truncates_to);
    if (stale_rows_have(st, s->dir, s))
        stale_rows_replace(st, s->dir, s, call_begin(st->owner->loop, call, begin_job));
    else
        begin_job(call);
}

void store_run(struct store *st, struct open_log *o, struct log_job *job)
{
    job->store = st;
    job->open = o;
    store_reserve(o, &job->reservation, call_begin(st->owner->loop, &job->pool.call, on_log_reserved));
}
