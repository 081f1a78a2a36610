/* Runs many small jobs that each wait for the bucket, such as reading 2,000 pages. A command runs them side by side, because a single
 * request spends most of its time waiting. A broker and the simulator run them one after the other. */
#pragma once
#include "bucket/store/bucket.h"

enum { BUCKET_JOBS_AT_ONCE = 16 };

/* Jobs may run on several threads, each with a call of its own. Guard what they share with io_lock(). */
typedef enum err (*bucket_job_fn)(struct bucket_call *c, void *state, int i);
/* Runs job(…, i) for each i from 0 to n - 1. After an error no further job begins, and c->why explains the error that is returned. */
enum err bucket_for_each(struct bucket_call *c, int n, bucket_job_fn job, void *state);
