/* Runs many jobs that each wait for the bucket, such as reading 2,000 pages or a million packs. A command runs them side by side, because a
 * single request spends most of its time waiting. A broker and the simulator run them one after the other.
 *
 * Order:  jobs begin in the order of their numbers. A slow job delays no other job until the results behind it fill BUCKET_RESULTS_BYTES.
 * Errors: after the first error no further job begins, and the requests of running jobs are canceled. c->why explains that error. */
#pragma once
#include "bucket/store/bucket.h"

enum {
    BUCKET_JOBS_AT_ONCE = 16,
    /* For jobs whose memory is small or counted. With requests of 400 kB that each take 40 ms, they read 640 MB/s. */
    BUCKET_JOBS_AT_ONCE_MAX = 64,
    BUCKET_RESULTS_BYTES = 256 << 20,
};

/* Jobs may run on several threads, each with a call of its own. Guard what they share with io_lock(). */
typedef enum err (*bucket_job_fn)(struct bucket_call *c, void *state, int i);

struct bucket_jobs {
    int n, at_once;
    bucket_job_fn job;
    void *state;
    /* May be NULL. It uses up the result of each job, in their order, on the caller's thread and with the caller's call. Later jobs run
     * meanwhile. After an error, the caller frees the results that weren't taken. */
    bucket_job_fn take;
    /* Only with take(), and may be NULL: the memory that a job holds from its beginning until it is taken. It runs under io_lock(). */
    size_t (*bytes_of)(const void *state, int i);
};
/* Runs job(…, i) for each i from 0 to n - 1. */
enum err bucket_run_jobs(struct bucket_call *c, const struct bucket_jobs *jobs);

static inline enum err bucket_for_each(struct bucket_call *c, int n, bucket_job_fn job, void *state)
{
    return bucket_run_jobs(
        c, &(struct bucket_jobs){.n = n, .at_once = BUCKET_JOBS_AT_ONCE, .job = job, .state = state});
}
