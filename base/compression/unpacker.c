#include "base/compression/unpacker.h"
#include "base/check.h"

enum {
    USER_QUEUES = 64,
    /* What the machine must have for each job that runs at a time. A hostile batch can take some hundred
     * MiB. */
    CORES_PER_JOB = 4,
    GIB_PER_JOB = 2,
    RESULT_BYTES_PER_JOB = 32 << 20
};

struct unpacker {
    struct heap *heap;
    struct pool_queue all;                /* paused while there are too many results */
    struct pool_queue users[USER_QUEUES]; /* within `all`; by the user's hash, so users may share one */
    int64_t results_bytes_max;
    _Atomic int64_t results_bytes;
};

/* Each job has codecs of its own. Making them takes little time compared with the job, and no memory stays
 * behind. */
static void run_with_codecs(struct pool_job *pooled)
{
    struct unpack_job *job = container_of(pooled, struct unpack_job, pooled);
    struct codec_cache *codecs = codec_cache_new(job->unpacker->heap);

    job->work(job, codecs);
    codec_cache_drop(codecs);
    job->took_ns = unpack_job_spent(job);
}

void unpacker_call(struct loop *here, struct unpacker *u, struct unpack_job *job, unpack_fn work, msg_fn done)
{
    job->unpacker = u;
    job->work = work;
    pool_call(here, &u->users[job->user % USER_QUEUES], &job->pooled, run_with_codecs, done);
}

int64_t unpack_job_spent(const struct unpack_job *job)
{
    return loop_spent(job->pooled.loop);
}

void unpacker_count_results(struct unpacker *u, int64_t bytes)
{
    int64_t before = atomic_fetch_add(&u->results_bytes, bytes);
    bool was_full = before >= u->results_bytes_max, is_full = before + bytes >= u->results_bytes_max;

    if (is_full && !was_full)
        pool_queue_pause(&u->all);
    else if (was_full && !is_full)
        pool_queue_resume(&u->all);
}

bool unpacker_has_capacity(const struct unpacker *u)
{
    return atomic_load(&u->results_bytes) < u->results_bytes_max;
}

static int count_jobs_at_once(struct io *io)
{
    int by_cores = io_cores(io) / CORES_PER_JOB, by_memory = (int)(io_memory_max(io) >> 30) / GIB_PER_JOB;
    int jobs = min(by_cores, by_memory);

    return max(jobs, 1);
}

struct unpacker *unpacker_new(struct io *io, struct pool *pool)
{
    struct unpacker *u = heap_alloc(io_heap(io), sizeof(*u));
    int jobs = count_jobs_at_once(io);

    u->heap = io_heap(io);
    u->results_bytes_max = (int64_t)jobs * RESULT_BYTES_PER_JOB;
    pool_queue_init(&u->all, pool, jobs);
    for (int i = 0; i < USER_QUEUES; i++)
        pool_queue_init_within(&u->users[i], &u->all, jobs);
    return u;
}

void unpacker_drop(struct unpacker *u)
{
    if (!u)
        return;
    ASSERT(u->results_bytes == 0);
    heap_free(u->heap, u);
}
