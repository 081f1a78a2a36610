/* The pool is a node's threads for work that may block or takes long: syncs, reads from a disk, lookups of names. No other
 * loop that serves requests does such work.
 *
 *     pool_call(here, queue, &x->job, x_work, x_done);     // x_work(job) on a thread of the pool, then x_done(&job->call) here
 *
 * Each job belongs to a queue, which limits how many of its jobs run at a time. The pool starts a thread whenever a job may
 * run and no thread is idle. So a queue whose jobs hang holds only its own threads, and delays no other queue.
 *
 * Loop:   pool_call() on any loop. `work` runs on a DISK loop, and must use nothing that another loop uses meanwhile.
 * Memory: a job and its queue must stay valid until `done`. Idle threads stay.
 * Order:  the jobs of a queue begin in the order of pool_call(). `done` is called once, and never inside pool_call(). */
#pragma once
#include "base/call.h"
#include <stdatomic.h>

struct pool;

struct pool_queue { /* only pool.c uses the fields */
    struct pool *pool;
    struct pool_queue *outer; /* NULL: it isn't within another queue */
    int turns, free_turns;    /* how many of its jobs may run at a time, and how many more now */
    uint32_t ended;
    int pauses;
    struct list waiting;
};

struct pool_job;
typedef void (*pool_fn)(struct pool_job *job);
struct pool_job {
    struct msg call;
    struct loop *loop; /* while `work` runs: its thread, for loop_spent() and loop_now() */
    /* Only pool.c uses these. */
    struct pool_queue *queue;
    pool_fn work;
    struct list link;
    atomic_bool canceled;
};

/* Starts the first thread. If the system refuses later ones, jobs wait for the threads that there are. */
struct pool *pool_start(struct io *io);
/* All jobs must be done. Returns `call`, a call of the loop `here`, when the threads have ended. */
void pool_stop(struct pool *p, struct loop *here, struct msg *call);
void pool_drop(struct pool *p); /* after it has stopped */

void pool_queue_init(struct pool_queue *q, struct pool *p, int jobs_at_once);
/* A job that has its turn in `q` then waits for a turn in `outer`. So the queues within `outer` take turns, however long they are. */
void pool_queue_init_within(struct pool_queue *q, struct pool_queue *outer, int jobs_at_once);
/* Jobs that run go on, even if they are more than the new limit. Any loop. */
void pool_queue_resize(struct pool_queue *q, int jobs_at_once);
/* No job of `q` begins while there have been more pauses than resumes. Any loop. */
void pool_queue_pause(struct pool_queue *q);
void pool_queue_resume(struct pool_queue *q);

struct pool_progress {
    bool running;   /* a job has its turn */
    uint32_t ended; /* jobs so far; it wraps around */
};
struct pool_progress pool_queue_progress(const struct pool_queue *q); /* any loop */

void pool_call(struct loop *here, struct pool_queue *q, struct pool_job *job, pool_fn work, msg_fn done);
/* If `work` hasn't begun, it is left out. `done` is still called, in the job's turn. Has no effect on a job that isn't in the pool. */
void pool_cancel(struct pool_job *job);
