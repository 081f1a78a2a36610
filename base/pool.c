/* A job waits in its queue until the queue has a free turn, then likewise in the outer queue if there is one,
 * and then in pool.ready until a thread takes it.
 * 1. io_lock() protects the pool and its queues. No job runs while its thread holds that lock.
 * 2. A thread becomes idle only if no job is ready. So a job still runs if no thread is idle and no thread
 *    can be started: the next thread that ends a job takes it. */
#include "base/pool.h"
#include "base/check.h"
#include "base/trace.h"

struct pool {
    struct io *io;
    struct list ready;   /* the jobs that have their turns and wait for a thread, by pool_job.link */
    struct list threads; /* all threads, by pool_thread.link */
    struct list idle;    /* by pool_thread.idle; the last thread has worked most recently */
    bool starved;        /* True if the last attempt to start a thread failed, which is logged only once. */
};

struct pool_thread {
    struct pool *pool;
    struct loop *loop;
    struct list link, idle;
    struct msg run;
    struct pool_job *job; /* NULL while the thread is idle */
};

/* Returns the next ready job for the thread. If no job is ready, makes the thread idle and returns NULL. The
 * caller holds the lock. */
static struct pool_job *take_ready_job(struct pool_thread *t)
{
    struct pool_job *job = list_first(&t->pool->ready, struct pool_job, link);

    if (job)
        list_remove(&job->link);
    else
        list_add(&t->pool->idle, &t->idle);
    return job;
}

/* Gives the free turns of `q`, and of its outer queues, to the jobs that wait for a turn. The caller holds
 * the lock. */
static void grant_turns(struct pool_queue *q)
{
    for (; q; q = q->outer)
        while (q->free_turns > 0 && q->pauses <= 0 && !list_empty(&q->waiting)) {
            struct list *first = q->waiting.next;

            q->free_turns--;
            list_remove(first);
            list_add(q->outer ? &q->outer->waiting : &q->pool->ready, first);
        }
}

/* Runs the thread's job, frees the job's turns, and has the thread go on with the next ready job. */
static void run_job(struct msg *msg)
{
    struct pool_thread *t = container_of(msg, struct pool_thread, run);
    struct pool_job *job = t->job;

    job->loop = t->loop;
    if (!atomic_load(&job->canceled))
        job->work(job);
    io_lock(t->pool->io);
    for (struct pool_queue *q = job->queue; q; q = q->outer) {
        q->free_turns++;
        q->ended++;
    }
    grant_turns(job->queue); /* This makes at most one job ready, so no other thread has to be woken. */
    struct pool_job *next = take_ready_job(t);
    t->job = next;
    io_unlock(t->pool->io);
    if (next)
        loop_post(t->loop, &t->run, run_job);
    loop_return(&job->call); /* This comes last, because the job's owner may then free the queue. */
}

static struct pool_thread *thread_new(struct pool *p, struct loop *loop)
{
    struct pool_thread *t = heap_alloc(io_heap(p->io), sizeof(*t));

    t->pool = p;
    t->loop = loop;
    list_add(&p->threads, &t->link);
    return t;
}

/* Returns a thread that has no job, or NULL if the system can't start another thread. The caller holds the
 * lock. */
static struct pool_thread *take_or_start_thread(struct pool *p)
{
    if (!list_empty(&p->idle)) {
        struct pool_thread *t = container_of(p->idle.prev, struct pool_thread, idle);

        list_remove(&t->idle);
        return t;
    }

    struct loop *loop = loop_try_start(p->io, "pool");

    if (!loop && !p->starved)
        TRACE(p->io, thread_not_started);
    p->starved = !loop;
    return loop ? thread_new(p, loop) : NULL;
}

/* Finds threads for the jobs of `q` that may begin, and releases the lock. The threads are woken only after
 * that, because they will need the lock themselves. */
static void start_jobs_and_unlock(struct pool_queue *q)
{
    struct pool *p = q->pool;
    struct pool_thread *t;
    struct list to_wake;

    list_init(&to_wake);
    grant_turns(q);
    while (!list_empty(&p->ready)) {
        t = take_or_start_thread(p);
        if (!t)
            break;
        t->job = take_ready_job(t);
        list_add(&to_wake, &t->idle);
    }
    io_unlock(p->io);
    while ((t = list_first(&to_wake, struct pool_thread, idle))) {
        list_remove(&t->idle);
        loop_post(t->loop, &t->run, run_job);
    }
}

void pool_call(struct loop *here, struct pool_queue *q, struct pool_job *job, pool_fn work, msg_fn done)
{
    call_begin(here, &job->call, done);
    job->queue = q;
    job->work = work;
    atomic_store(&job->canceled, false);
    io_lock(q->pool->io);
    list_add(&q->waiting, &job->link);
    start_jobs_and_unlock(q);
}

void pool_cancel(struct pool_job *job)
{
    atomic_store(&job->canceled, true);
}

void pool_queue_resize(struct pool_queue *q, int jobs_at_once)
{
    ASSERT(jobs_at_once > 0);
    io_lock(q->pool->io);
    q->free_turns += jobs_at_once - q->turns; /* negative while more jobs run than the new limit allows */
    q->turns = jobs_at_once;
    start_jobs_and_unlock(q);
}

void pool_queue_pause(struct pool_queue *q)
{
    io_lock(q->pool->io);
    q->pauses++;
    io_unlock(q->pool->io);
}

void pool_queue_resume(struct pool_queue *q)
{
    io_lock(q->pool->io);
    q->pauses--; /* negative for a moment if this resume overtakes another thread's pause */
    start_jobs_and_unlock(q);
}

struct pool_progress pool_queue_progress(const struct pool_queue *q)
{
    io_lock(q->pool->io);
    const struct pool_progress progress = {.running = q->free_turns < q->turns, .ended = q->ended};
    io_unlock(q->pool->io);
    return progress;
}

void pool_queue_init(struct pool_queue *q, struct pool *p, int jobs_at_once)
{
    ASSERT(jobs_at_once > 0);
    *q = (struct pool_queue){.pool = p, .turns = jobs_at_once, .free_turns = jobs_at_once};
    list_init(&q->waiting);
}

void pool_queue_init_within(struct pool_queue *q, struct pool_queue *outer, int jobs_at_once)
{
    pool_queue_init(q, outer->pool, jobs_at_once);
    q->outer = outer;
}

struct pool *pool_start(struct io *io)
{
    struct pool *p = heap_alloc(io_heap(io), sizeof(*p));

    p->io = io;
    list_init(&p->ready);
    list_init(&p->threads);
    list_init(&p->idle);
    list_add(&p->idle, &thread_new(p, loop_start(io, LOOP_DISK, "pool"))->idle);
    return p;
}

void pool_stop(struct pool *p, struct loop *here, struct msg *call)
{
    struct call_group *g = call_group_new(io_heap(p->io), here, call);

    ASSERT(list_empty(&p->ready));
    list_each (it, &p->threads)
        loop_stop(container_of(it, struct pool_thread, link)->loop, call_group_add(g, NULL));
    call_group_close(g);
}

void pool_drop(struct pool *p)
{
    list_each_safe (it, &p->threads)
        heap_free(io_heap(p->io), container_of(it, struct pool_thread, link));
    heap_free(io_heap(p->io), p);
}
