#include "base/compression/unpacker.h"
#include "base/check.h"

enum {
    USER_QUEUES = 64,
    /* The cores and the memory that the machine must have for each job that runs at a time. A hostile batch
     * can take some hundred MiB. */
    CORES_PER_JOB = 4,
    GIB_PER_JOB = 2,
    RESULT_BYTES_PER_JOB = 32 << 20
};

struct unpacker {
    struct heap *heap;
    struct pool_queue all; /* paused while the jobs' results take too much memory */
    /* The subqueues of `all`. A user's hash selects one, so several users may share a subqueue. */
    struct pool_queue users[USER_QUEUES];
    int64_t results_bytes_max;
    _Atomic int64_t results_bytes;
};

/* Runs a job with a codec cache of its own. Creating the cache takes little time compared with the job, and
 * no memory stays behind on the pool's threads. */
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
    const int64_t before = atomic_fetch_add(&u->results_bytes, bytes);
    const bool was_full = before >= u->results_bytes_max;
    const bool is_full = before + bytes >= u->results_bytes_max;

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
    const int by_cores = io_cores(io) / CORES_PER_JOB;
    const int by_memory = (int)(io_memory_max(io) >> 30) / GIB_PER_JOB;

    return max(min(by_cores, by_memory), 1);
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
