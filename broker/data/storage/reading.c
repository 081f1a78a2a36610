/* The pool's part of reading a log: it loads the ranges that aren't in the page cache, and rebuilds wrong indexes (log/cold.h). */
#include "broker/data/storage/store_internal.h"

/* ---- cold ranges ---- */

struct read_failure {
    struct msg msg;
    struct store_dir *dir;
    enum err err;
};

static void on_read_failed(struct msg *msg)
{
    struct read_failure *f = container_of(msg, struct read_failure, msg);
    struct store *st = f->dir->store;

    if (err_of_device(f->err))
        log_dir_fail(st->env, f->dir->log_dir, f->err, "reading");
    heap_free(st->heap, f);
}

struct store_dir *store_dir_of(const struct store *st, const struct open_log *o)
{
    return &st->dirs[o->stored->dir];
}

static void warm_range(struct pool_job *pool)
{
    struct warm_job *job = container_of(pool, struct warm_job, pool);
    const struct store *st = job->dir->store;
    struct read_failure *f;

    if (job->canceled && atomic_load(job->canceled))
        job->err = E_CANCELED;
    else
        job->err = job->read ? job->read(job) : file_warm(job->range.file, job->range.at, job->range.len);
    file_unref(job->range.file);
    if (!job->err || job->err == E_CANCELED)
        return;
    f = heap_alloc(st->heap, sizeof(*f));
    *f = (struct read_failure){.dir = job->dir, .err = job->err};
    loop_post(st->owner->loop, &f->msg, on_read_failed);
    job->err = E_KAFKA_STORAGE_ERROR;
}

void store_warm(struct loop *here, struct store_dir *dir, const struct log_range *range, struct warm_job *job,
                msg_fn done)
{
    job->dir = dir;
    job->range = *range;
    file_ref(range->file);
    pool_call(here, &dir->queues[DIR_READ], &job->pool, warm_range, done);
}

/* ---- wrong indexes ---- */

static enum err reindex_log(struct log_job *job, struct log *log)
{
    return log_reindex(log);
}

/* The log has dealt with any error: it is offline, or readers do without the index. */
static void on_log_reindexed(struct log_job *job, enum err err)
{
    job->open->reindexing = false;
    heap_free(job->store->heap, job);
}

bool store_reindex(void *store, struct log *log)
{
    struct store *st = store;
    const struct stored_partition *s = map_get(&st->partitions, SLICE(log_name(log)));
    struct log_job *job;

    if (!s || !s->open || st->stopping)
        return false;
    if (s->open->reindexing)
        return true;
    s->open->reindexing = true;
    job = heap_alloc(st->heap, sizeof(*job));
    *job = (struct log_job){.queue = DIR_OPEN, .work = reindex_log, .done = on_log_reindexed};
    store_run(st, s->open, job);
    return true;
}

bool open_log_is_reindexing(const struct open_log *o)
{
    return o->reindexing;
}
