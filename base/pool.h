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
#include "call.h"

struct pool;

struct pool_queue { /* only pool.c uses the fields */
    struct pool *pool;
    int free_turns; /* how many more of its jobs may run now */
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
};

/* Starts the first thread. If the system refuses later ones, jobs wait for the threads that there are. */
struct pool *pool_start(struct io *io);
/* All jobs must be done. Returns `call`, a call of the loop `here`, when the threads have ended. */
void pool_stop(struct pool *p, struct loop *here, struct msg *call);
void pool_drop(struct pool *p); /* after it has stopped */

void pool_queue_init(struct pool_queue *q, struct pool *p, int jobs_at_once);
void pool_call(struct loop *here, struct pool_queue *q, struct pool_job *job, pool_fn work, msg_fn done);
