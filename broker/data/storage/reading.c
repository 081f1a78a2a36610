/* A serving loop's read never waits for the disk (log/segment/cold.h). This file does what such a read leaves
 * to the store: it supplies the job queues for ranges that aren't in the page cache, and has wrong indexes
 * rebuilt. */
#include "broker/data/storage/store_internal.h"

static void post_read_failure(struct range_origin *origin, enum err err);
static void on_read_failed(struct msg *msg);
static enum err reindex_log(struct exclusive_job *job, struct log *log);
static void on_log_reindexed(struct exclusive_job *job, enum err err);

/* ---- cold ranges ---- */

/* The message with which the pool tells the store's loop that a read has failed. */
struct read_failure {
    struct msg msg;
    struct store_dir *dir;
    enum err err;
};

void store_dir_init_origins(struct store_dir *dir)
{
    dir->for_requests = (struct range_origin){.queue = &dir->queues[DIR_READ], .failed = post_read_failure};
    dir->for_moves = (struct range_origin){.queue = &dir->queues[DIR_BACKGROUND]};
}

struct range_origin *open_log_origin(const struct open_log *o)
{
    return &open_log_dir(o)->for_requests;
}

/* Runs in the pool, which may not touch the directory's state, and so hands the error to the store's loop. */
static void post_read_failure(struct range_origin *origin, enum err err)
{
    struct store_dir *dir = container_of(origin, struct store_dir, for_requests);
    struct read_failure *f = heap_alloc(dir->store->heap, sizeof(*f));

    *f = (struct read_failure){.dir = dir, .err = err};
    loop_post(dir->store->owner->loop, &f->msg, on_read_failed);
}

/* Takes the directory offline if the error means that the whole disk has failed. */
static void on_read_failed(struct msg *msg)
{
    struct read_failure *f = container_of(msg, struct read_failure, msg);
    struct store *st = f->dir->store;

    if (err_of_device(f->err))
        log_dir_fail(st->env, f->dir->log_dir, f->err, "reading");
    heap_free(st->heap, f);
}

/* ---- wrong indexes ---- */

bool store_reindex(void *store, struct log *log)
{
    struct store *st = store;
    const struct stored_partition *s = map_get(&st->partitions, SLICE(log_name(log)));

    if (!s || !s->open || st->stopping)
        return false;
    if (s->open->reindexing)
        return true;
    s->open->reindexing = true;
    struct exclusive_job *job = heap_alloc(st->heap, sizeof(*job));

    *job = (struct exclusive_job){.queue = DIR_OPEN, .work = reindex_log, .done = on_log_reindexed};
    exclusive_job_start(job, s->open);
    return true;
}

static enum err reindex_log(struct exclusive_job *job, struct log *log)
{
    return log_reindex(log);
}

/* Ends the rebuild. The log has dealt with any error itself: the log is offline, or readers do without the
 * index. */
static void on_log_reindexed(struct exclusive_job *job, enum err err)
{
    job->open->reindexing = false;
    heap_free(job->open->store->heap, job);
}

bool open_log_is_reindexing(const struct open_log *o)
{
    return o->reindexing;
}
