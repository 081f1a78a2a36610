/* A serving loop's read never waits for the disk (log/segment/cold.h). This file does what such a read leaves
 * to the store: it supplies the job queues for ranges that aren't in the page cache, has a range examined that
 * the disk has failed to read, and has wrong indexes rebuilt. */
#include "broker/data/storage/store_internal.h"
#include "log/damage/sectors.h"

/* A disk that keeps failing reads at new places is dying, even if each place can be repaired. Each loop counts
 * for its own logs. */
enum { FAILED_READS_MAX = 16 };

static void post_read_failure(struct range_origin *origin, const struct log_range *range, enum err err);
static void on_read_failed(struct msg *msg);
static void start_examination(struct store_dir *dir, const struct log_range *range);
static enum err examine_log(struct exclusive_job *job, struct log *log);
static void on_log_examined(struct exclusive_job *job, enum err err);
static enum err reindex_log(struct exclusive_job *job, struct log *log);
static void on_log_reindexed(struct exclusive_job *job, enum err err);

/* ---- cold ranges ---- */

/* The message with which the pool tells the store's loop that a read has failed. */
struct read_failure {
    struct msg msg;
    struct store_dir *dir;
    struct log_range range;
    enum err err;
};

/* The job that finds out which batches a failed read has cost. */
struct examination {
    struct exclusive_job job;
    struct failed_read read;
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
static void post_read_failure(struct range_origin *origin, const struct log_range *range, enum err err)
{
    struct store_dir *dir = container_of(origin, struct store_dir, for_requests);
    struct read_failure *f = heap_alloc(dir->store->heap, sizeof(*f));

    *f = (struct read_failure){.dir = dir, .range = *range, .err = err};
    file_ref(range->file);
    loop_post(dir->store->owner->loop, &f->msg, on_read_failed);
}

/* The reader itself gets KAFKA_STORAGE_ERROR, and tries again. So do the readers whose connections close
 * because a page has left the page cache, and can't be read again for sendfile or TLS. */
static void on_read_failed(struct msg *msg)
{
    struct read_failure *f = container_of(msg, struct read_failure, msg);
    struct store *st = f->dir->store;

    if (f->err == E_IO)
        start_examination(f->dir, &f->range);
    else if (err_of_device(f->err))
        log_dir_fail(st->env, f->dir->log_dir, f->err, "reading");
    log_range_drop(&f->range);
    heap_free(st->heap, f);
}

/* Returns the open log with the name of `log`, or NULL if there is none, or if the store is stopping. */
static struct open_log *find_open_log(const struct store *st, const struct log *log)
{
    const struct stored_partition *s = map_get(&st->partitions, SLICE(log_name(log)));

    if (!s || !s->open || st->stopping)
        return NULL;
    return s->open;
}

/* Has the pool examine the range. Many readers may fail at one place at once, which counts only once. */
static void start_examination(struct store_dir *dir, const struct log_range *range)
{
    struct store *st = dir->store;
    struct failed_read read;
    const struct log *log = sectors_find(st->env, range, &read);
    struct open_log *o = log ? find_open_log(st, log) : NULL;

    if (!o || o->log != log || o->reindexing)
        return;
    if (++dir->n_failed_reads > FAILED_READS_MAX) {
        log_dir_fail(st->env, dir->log_dir, E_IO, "reading, which has failed at many places");
        return;
    }

    struct examination *e = heap_alloc(st->heap, sizeof(*e));
    *e = (struct examination){.job = {.queue = DIR_OPEN, .work = examine_log, .done = on_log_examined},
                              .read = read};
    o->reindexing = true;
    exclusive_job_start(&e->job, o);
}

static enum err examine_log(struct exclusive_job *job, struct log *log)
{
    return sectors_examine(log, &container_of(job, struct examination, job)->read);
}

/* The log has dealt with the result itself: it has damage to repair, or its directory is offline. */
static void on_log_examined(struct exclusive_job *job, enum err err)
{
    job->open->reindexing = false;
    heap_free(job->open->store->heap, container_of(job, struct examination, job));
}

/* ---- wrong indexes ---- */

bool store_reindex(void *store, struct log *log)
{
    struct store *st = store;
    struct open_log *o = find_open_log(st, log);

    if (!o)
        return false;
    if (o->reindexing)
        return true;
    o->reindexing = true;
    struct exclusive_job *job = heap_alloc(st->heap, sizeof(*job));

    *job = (struct exclusive_job){.queue = DIR_OPEN, .work = reindex_log, .done = on_log_reindexed};
    exclusive_job_start(job, o);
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
