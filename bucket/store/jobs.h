/* Runs many jobs that each wait for the bucket, such as the reads of 2,000 objects. A command-line tool runs
 * the jobs in parallel, because a single request spends most of its time waiting. A broker and the simulator
 * run the jobs one after the other.
 *
 * Order:  jobs begin in the order of their numbers. A slow job doesn't keep later jobs from running, until
 *         their waiting results fill BUCKET_RESULTS_BYTES.
 * Errors: after the first error, no further job begins, and the requests of running jobs are canceled. c->why
 *         explains that first error. */
#pragma once
#include "bucket/store/bucket.h"

enum {
    BUCKET_JOBS_AT_ONCE = 16,
    /* How many jobs may run at once if they need little memory, or if bucket_jobs.bytes_of() limits their
     * memory. With requests of 400 kB that each take 40 ms, that many jobs read 640 MB/s. */
    BUCKET_JOBS_AT_ONCE_MAX = 64,
    BUCKET_RESULTS_BYTES = 256 << 20,
};

/* Runs job number `i`. Jobs may run on several threads at once, each with its own bucket_call. Guard any
 * state that they share with io_lock(). */
typedef enum err (*bucket_job_fn)(struct bucket_call *c, void *state, int i);

struct bucket_jobs {
    int n, at_once;
    bucket_job_fn job;
    void *state;
    /* Consumes the result of each job, in the order of the jobs' numbers. It runs on the caller's thread,
     * with the caller's bucket_call, while later jobs go on. After an error, the caller must free the results
     * that take() hasn't consumed. May be NULL. */
    bucket_job_fn take;
    /* Returns the memory that job `i` holds from its start until take() has consumed its result. It runs
     * under io_lock(). It is used only together with take(), and may be NULL. */
    size_t (*bytes_of)(const void *state, int i);
};
/* Calls jobs->job() once for each job number from 0 to jobs->n - 1, in parallel if `c` has threads. Returns
 * the first error. */
enum err bucket_run_jobs(struct bucket_call *c, const struct bucket_jobs *jobs);

static inline enum err bucket_for_each(struct bucket_call *c, int n, bucket_job_fn job, void *state)
{
    return bucket_run_jobs(
        c, &(struct bucket_jobs){.n = n, .at_once = BUCKET_JOBS_AT_ONCE, .job = job, .state = state});
}
