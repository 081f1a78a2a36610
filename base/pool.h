/* The pool is a node's threads for work that may block or takes long, such as syncs, reads from a disk and
 * DNS lookups. The event loops that serve requests never do such work themselves.
 *
 *     pool_call(here, queue, &x->job, x_work, x_done);
 *
 * This runs x_work(job) on a thread of the pool, and then x_done(&job->call) on the loop `here`.
 *
 * Each job belongs to a queue, which limits how many of its jobs run at a time. A job "has a turn" while it
 * occupies one of these places. The pool starts a new thread whenever a job may run and no thread is idle. So
 * a queue whose jobs hang occupies only its own threads, and delays no other queue.
 *
 * Loop:   any loop may call pool_call(). `work` runs on a DISK loop, and must use no data that another loop
 *         uses meanwhile.
 * Memory: a job and its queue must stay valid until `done`. An idle thread doesn't end.
 * Order:  the jobs of a queue begin in the order of the calls of pool_call(). `done` is called once, and
 *         never inside pool_call(). */
#pragma once
#include "base/call.h"
#include <stdatomic.h>

struct pool;

/* A queue of jobs, with a limit on how many of them run at a time. Only pool.c uses the fields. */
struct pool_queue {
    struct pool *pool;
    struct pool_queue *outer; /* The queue whose limit also applies to the jobs of this queue, or NULL. */
    /* How many jobs of the queue may run at a time, and how many more jobs may start now. */
    int turns, free_turns;
    uint32_t ended;
    int pauses;
    struct list waiting;
};

struct pool_job;
typedef void (*pool_fn)(struct pool_job *job);
struct pool_job {
    struct msg call;
    /* While `work` runs, the event loop of the pool's thread that runs the job. `work` may pass this loop to
     * loop_spent() and loop_now() to measure time. */
    struct loop *loop;
    /* Only pool.c uses the remaining fields. */
    struct pool_queue *queue;
    pool_fn work;
    struct list link;
    atomic_bool canceled;
};

/* Creates the pool, and starts its first thread. If the system later refuses to create more threads, jobs
 * wait for the existing threads. */
struct pool *pool_start(struct io *io);
/* Stops the pool's threads. All jobs must be done before. When the threads have ended, the pool completes
 * `call` (call.h), which comes from the loop `here`. */
void pool_stop(struct pool *p, struct loop *here, struct msg *call);
void pool_drop(struct pool *p); /* Frees the pool, after pool_stop() has completed. */

void pool_queue_init(struct pool_queue *q, struct pool *p, int jobs_at_once);
/* Initializes `q` as a subqueue of `outer`. A job of `q` must first fit the limit `jobs_at_once`, and then
 * also waits in `outer` and counts against the limit of `outer`. So a subqueue with many waiting jobs can't
 * starve the other subqueues. */
void pool_queue_init_within(struct pool_queue *q, struct pool_queue *outer, int jobs_at_once);
/* Changes how many jobs of the queue may run at a time. Running jobs continue, even if they exceed the new
 * limit. Any loop may call this. */
void pool_queue_resize(struct pool_queue *q, int jobs_at_once);
/* pool_queue_pause() keeps further jobs of `q` from beginning, until a matching pool_queue_resume(). Pauses
 * nest, so two pauses need two resumes. Any event loop may call these functions. */
void pool_queue_pause(struct pool_queue *q);
void pool_queue_resume(struct pool_queue *q);

struct pool_progress {
    bool running;   /* true if at least one job of the queue is running, or admitted to run */
    uint32_t ended; /* How many jobs of the queue have ended so far. The counter wraps around. */
};
/* Returns whether a job of the queue is running, and how many jobs have ended. By comparing two results, a
 * caller can notice that the jobs hang. Any event loop may call this. */
struct pool_progress pool_queue_progress(const struct pool_queue *q);

void pool_call(struct loop *here, struct pool_queue *q, struct pool_job *job, pool_fn work, msg_fn done);
/* Cancels a job: if the job's `work` hasn't begun, `work` is skipped. `done` is still called, when the job
 * reaches the front of its queue. This has no effect on a job that isn't in the pool. */
void pool_cancel(struct pool_job *job);
