#include "broker/data/storage/store_internal.h"
#include "log/lend.h"

static void run_read_job(struct pool_job *pool);
static void run_write_job(struct pool_job *pool);
static void end_write_job(struct msg *call);
static void on_log_reserved(struct msg *call);
static void begin_job(struct msg *call);
static enum err work_on_lent_log(struct write_job *write);
static void on_work_done(struct write_job *write, enum err err);
static void end_job(struct exclusive_job *job, enum err err);

/* ---- reading ---- */

void read_job_start(struct read_job *job, struct loop *here, const struct log_range *range, msg_fn done)
{
    ASSERT(range->file && range->origin);
    job->range = *range;
    file_ref(range->file);
    pool_call(here, range->origin->queue, &job->pool, run_read_job, done);
}

/* Does the work of a read job, in the pool. */
static enum err read_range(struct read_job *job)
{
    const struct log_range *range = &job->range;
    enum err err = E_OK;

    if (range->origin->load)
        err = range->origin->load(range->origin, range);
    if (!err && job->read)
        err = job->read(job);
    else if (!err)
        err = file_warm(range->file, range->at, range->len);
    if (err && range->origin->failed)
        range->origin->failed(range->origin, range, err);
    return err;
}

static void run_read_job(struct pool_job *pool)
{
    struct read_job *job = container_of(pool, struct read_job, pool);

    if (job->canceled && atomic_load(job->canceled))
        job->err = E_CANCELED;
    else
        job->err = read_range(job);
    file_unref(job->range.file);
}

/* ---- writing ---- */

bool write_job_add_sync(struct write_job *job, struct open_log *o, enum log_sync_how how)
{
    ASSERT(!job->dir && (!job->sync || job->how == how));
    if (!store_job_begin(o))
        return false;
    if (!job->sync)
        job->sync = log_sync_begin(o->store->io, how);
    job->how = how;
    *vector_add(o->store->heap, &job->to_sync) = o;
    log_sync_add(job->sync, o->log);
    return true;
}

struct log *write_job_borrow(struct write_job *job, struct store *st, struct log *log)
{
    ASSERT(!job->dir);
    if (!job->fork)
        job->fork = log_env_fork(st->env);
    return log_lend(log, job->fork);
}

void write_job_start(struct write_job *job, struct store_dir *dir, enum dir_work kind, write_work_fn work,
                     write_done_fn done)
{
    ASSERT(!job->dir && (work || job->sync));
    job->dir = dir;
    job->work = work;
    job->done = done;
    pool_call(dir->store->owner->loop, &dir->queues[kind], &job->pool, run_write_job, end_write_job);
}

/* Syncs the job's logs in the pool, and measures the sync for the metrics. */
static void run_sync(struct write_job *job)
{
    /* No request waits for a checkpoint's sync. So that sync takes the time to write the records in small
     * pieces first, which blocks appends less. */
    if (job->how == LOG_SYNC_ALL)
        log_sync_write_back(job->sync);
    const int64_t began = loop_clock(job->pool.loop);

    log_sync_run(job->sync);
    job->sync_ns = loop_clock(job->pool.loop) - began;
}

static void run_write_job(struct pool_job *pool)
{
    struct write_job *job = container_of(pool, struct write_job, pool);

    if (job->sync)
        run_sync(job);
    job->err = E_OK;
    if (job->work)
        job->err = job->work(job);
}

/* Back on the loop, advances the synced offsets of the job's logs, and lets other work use those logs
 * again. */
static void end_sync(struct write_job *job)
{
    struct store_dir *dir = job->dir;
    const enum err err = log_sync_end(job->sync);

    histogram_add(job->how == LOG_SYNC_DATA ? &dir->syncs.flushes : &dir->syncs.checkpoints, job->sync_ns);
    if (err)
        TRACE(dir->store->io, sync_failed, job->to_sync.n);
    each_value (o, job->to_sync) {
        ASSERT(open_log_dir(o) == dir); /* a move would have needed a reservation */
        if (job->log_synced)
            job->log_synced(o, open_log_own_error(o, err));
        store_job_end(o);
    }
    vector_drop(dir->store->heap, &job->to_sync);
}

/* Gives the borrowed logs back to the loop, and resets the job, so that `done` may start it again. */
static void end_write_job(struct msg *call)
{
    struct write_job *job = container_of(call, struct write_job, pool.call);

    if (job->sync)
        end_sync(job);
    if (job->fork) {
        log_env_join(job->fork);
        retention_files_renamed(job->dir->store->retention); /* the work may have deleted segments */
    }
    job->sync = NULL;
    job->fork = NULL;
    job->dir = NULL;
    job->done(job, job->err);
}

const struct dir_syncs *store_dir_syncs(const struct store *st, int dir)
{
    return &st->dirs[dir].syncs;
}

/* ---- reservations ---- */

bool reservation_is_granted(const struct log_reservation *r, const struct open_log *o)
{
    return o->reservations.next == &r->link && o->n_jobs == 0;
}

/* Grants the oldest reservation if no job uses the log. The reservation stays first in the list until its
 * release. */
static void grant_first_reservation(struct open_log *o)
{
    if (o->n_jobs == 0 && !list_empty(&o->reservations))
        loop_return(list_first(&o->reservations, struct log_reservation, link)->call);
}

bool store_job_begin(struct open_log *o)
{
    if (!list_empty(&o->reservations))
        return false;
    ASSERT(!log_is_lent(o->log));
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
    bool is_first = list_empty(&o->reservations);

    r->call = call;
    list_add(&o->reservations, &r->link);
    store_task_cancel(o);
    if (is_first)
        grant_first_reservation(o);
}

void store_release(struct open_log *o)
{
    ASSERT(!list_empty(&o->reservations) && !log_is_lent(o->log));
    list_remove(o->reservations.next);
    flush_resume(o);
    retention_resume(o);
    grant_first_reservation(o);
}

/* ---- a job that has a log to itself ---- */

void exclusive_job_start(struct exclusive_job *job, struct open_log *o)
{
    job->open = o;
    store_reserve(o, &job->reservation,
                  call_begin(o->store->owner->loop, &job->write.pool.call, on_log_reserved));
}

/* Begins the job once the checkpoint files have no offsets that are too high for the log (stale_rows.h). For
 * a truncation, a checkpoint must lower the recovery point first. */
static void on_log_reserved(struct msg *call)
{
    struct exclusive_job *job = container_of(call, struct exclusive_job, write.pool.call);
    struct store *st = job->open->store;
    const struct stored_partition *s = job->open->stored;

    job->open->truncates_to = job->truncates_to;
    if (job->truncates_to)
        stale_rows_add_above(st, s, INT64_MAX, *job->truncates_to);
    if (stale_rows_have(st, s->dir, s))
        stale_rows_replace(st, s->dir, s, call_begin(st->owner->loop, call, begin_job));
    else
        begin_job(call);
}

/* Lends the log to the pool, unless the partition was removed meanwhile, or the job's `begin` declines. */
static void begin_job(struct msg *call)
{
    struct exclusive_job *job = container_of(call, struct exclusive_job, write.pool.call);
    struct store *st = job->open->store;
    bool should_run = stored_log(job->open->stored) != NULL;

    ASSERT(reservation_is_granted(&job->reservation, job->open));
    if (should_run && job->begin)
        should_run = job->begin(job);
    if (!should_run) {
        end_job(job, E_CANCELED);
        return;
    }
    job->from = store_log_start(st, job->open);
    job->was_stray = false;
    job->lent = write_job_borrow(&job->write, st, job->open->log);
    write_job_start(&job->write, open_log_dir(job->open), job->queue, work_on_lent_log, on_work_done);
}

/* Does the job's work in the pool. Before that, reads the log's files if they weren't read yet, or creates
 * the log's directory again if it has vanished. */
static enum err work_on_lent_log(struct write_job *write)
{
    struct exclusive_job *job = container_of(write, struct exclusive_job, write);
    enum err err;

    if (log_is_loaded(job->lent))
        err = log_restore_dir(job->lent);
    else
        err = store_read_files(write->dir->store->io, job->lent, &job->from, &job->was_stray);
    if (err || job->was_stray)
        return err;
    return job->work(job, job->lent);
}

/* Ends the job on the loop. But if the job has only found another topic's directory and renamed it to -stray,
 * the job runs again, after a checkpoint has replaced that directory's rows. */
static void on_work_done(struct write_job *write, enum err err)
{
    struct exclusive_job *job = container_of(write, struct exclusive_job, write);
    struct store *st = job->open->store;
    struct open_log *o = job->open;

    st->dirty = true;
    if (job->was_stray) {
        stale_rows_add_above(st, o->stored, 0, 0);
        o->stored->recovery_point = o->stored->hw = 0;
        o->stored->start = -1;
        if (!st->stopping)
            set_aside_files_note_added(st->set_aside, st->dirs[o->stored->dir].log_dir->path);
    }
    if (job->was_stray && !err) {
        on_log_reserved(&write->pool.call);
        return;
    }
    if (o->stored->open == o)
        scrubber_check_log(st->scrubber, o->stored, false);
    if (o->user)
        st->ops->log_synced(st->owner, o->user);
    end_job(job, err);
}

/* Releases the log, and calls the job's `done`, which may free the job and its reservation. `done` counts as
 * a job on the log. So the calls that `done` completes arrive before the next reservation is granted, and
 * don't find the log lent again. */
static void end_job(struct exclusive_job *job, enum err err)
{
    struct open_log *o = job->open;

    o->truncates_to = NULL;
    o->n_jobs++;
    store_release(o);
    job->done(job, err);
    store_job_end(o);
}
