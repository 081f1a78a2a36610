#include "unpacker.h"
#include "base/time.h"
#include "check.h"
#include <stdatomic.h>

enum { QUEUES = 64, RESULTS_MAX_BYTES = 32 << 20, RETRY_MS = 2 };

struct unpacker {
    struct heap *heap;
    struct loop *loop;
    struct codec_cache *codecs;
    struct list queues[QUEUES]; /* by the user's hash, so users may share one */
    int turn;                   /* the queue of the last job */
    int waiting; /* jobs in the queues; while there are any, `next` is posted or `retry` is set */
    struct msg next;
    struct timer retry; /* while too many results wait */
    _Atomic int64_t results_bytes;
};

static void run_next_job(struct msg *msg)
{
    struct unpacker *u = container_of(msg, struct unpacker, next);

    if (!unpacker_has_capacity(u)) {
        timer_set(u->loop, &u->retry, loop_now(u->loop) + RETRY_MS * NS_PER_MS);
        return;
    }
    do
        u->turn = (u->turn + 1) % QUEUES;
    while (list_empty(&u->queues[u->turn]));
    struct unpack_job *job = container_of(u->queues[u->turn].next, struct unpack_job, link);

    list_remove(&job->link);
    job->began_ns = loop_spent(u->loop);
    job->work(job, u->codecs);
    job->took_ns = unpack_job_spent(job);
    loop_return(&job->call);
    if (--u->waiting > 0)
        loop_post(u->loop, &u->next, run_next_job); /* runs after the jobs that have arrived meanwhile */
}

static void on_retry_timer(struct timer *timer)
{
    run_next_job(&container_of(timer, struct unpacker, retry)->next);
}

static void enqueue_job(struct msg *call)
{
    struct unpack_job *job = container_of(call, struct unpack_job, call);
    struct unpacker *u = job->unpacker;

    list_add(&u->queues[job->user % QUEUES], &job->link);
    if (u->waiting++ == 0)
        loop_post(u->loop, &u->next, run_next_job);
}

void unpacker_call(struct loop *here, struct unpacker *u, struct unpack_job *job, unpack_fn work, msg_fn done)
{
    job->unpacker = u;
    job->work = work;
    loop_call(here, u->loop, &job->call, enqueue_job, done);
}

int64_t unpack_job_spent(const struct unpack_job *job)
{
    return loop_spent(job->unpacker->loop) - job->began_ns;
}

void unpacker_count_results(struct unpacker *u, int64_t bytes)
{
    atomic_fetch_add(&u->results_bytes, bytes);
}

bool unpacker_has_capacity(const struct unpacker *u)
{
    return atomic_load(&u->results_bytes) < RESULTS_MAX_BYTES;
}

struct unpacker *unpacker_start(struct io *io)
{
    struct unpacker *u = heap_alloc(io_heap(io), sizeof(*u));

    u->heap = io_heap(io);
    u->codecs = codec_cache_new(u->heap);
    for (int i = 0; i < QUEUES; i++)
        list_init(&u->queues[i]);
    u->retry.fire = on_retry_timer;
    list_init(&u->retry.link);
    u->loop = loop_start(io, LOOP_DISK, "unpacker");
    return u;
}

void unpacker_stop(struct unpacker *u, struct msg *call)
{
    loop_stop(u->loop, call);
}

struct loop *unpacker_loop(const struct unpacker *u)
{
    return u->loop;
}

void unpacker_drop(struct unpacker *u)
{
    if (!u)
        return;
    ASSERT(u->waiting == 0 && u->results_bytes == 0);
    codec_cache_drop(u->codecs);
    heap_free(u->heap, u);
}
