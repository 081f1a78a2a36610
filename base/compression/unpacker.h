/* Keeps slow work on records (decompressing, parsing and compressing) from blocking an event loop. The
 * "unpacker" is a node's queue for such work in the thread pool. A loop first tries the work itself, under
 * tight limits (codec_short_begin() in codec.h). If that fails with E_TOO_SLOW, the loop sends the work to
 * the unpacker as a job.
 *
 * Loop:   any loop may call unpacker_call(). `work` runs in the pool, and may read files. `done` runs on the
 *         caller's loop.
 * Memory: the machine's cores and memory determine how many jobs run at a time, so the memory for
 *         decompression doesn't grow with the number of clients. A job is embedded in its owner, and must
 *         stay valid until `done`.
 * Order:  users take turns. In its turn, a user may begin as many jobs as can run at a time. The jobs of one
 *         user begin in the order in which they arrive. */
#pragma once
#include "base/compression/codec.h"
#include "base/pool.h"

struct unpacker;

struct unpack_job;
typedef void (*unpack_fn)(struct unpack_job *job, struct codec_cache *codecs);

struct unpack_job {
    /* The user whose request has caused the job, as a hash from request_user_hash(). Users take turns in the
     * queue. 0 if the job is the broker's own work. */
    uint64_t user;

    struct pool_job pooled;
    struct unpacker *unpacker;
    unpack_fn work;
    int64_t took_ns; /* how long `work` took; `done` may read it */
};

struct unpacker *unpacker_new(struct io *io, struct pool *pool);
void unpacker_drop(struct unpacker *u); /* Frees the unpacker. All its jobs must be done. `u` may be NULL. */

/* Queues a job, like pool_call(): `work` runs in the thread pool, and then `done` runs on the loop `here`.
 * The argument of `done` is &job->pooled.call. */
void unpacker_call(struct loop *here, struct unpacker *u, struct unpack_job *job, unpack_fn work,
                   msg_fn done);
/* Returns the nanoseconds that the job has taken so far. Call it only inside the job's `work`. */
int64_t unpack_job_spent(const struct unpack_job *job);

/* Counts the memory of finished jobs' results, such as recompressed batches that wait for their append. Pass
 * the result's `bytes` when it is produced, and the negative number when it is freed. No new job begins while
 * this memory is over its limit. So count a result only if it can be freed without running another job, or
 * the queue could deadlock. Any event loop may call this. */
void unpacker_count_results(struct unpacker *u, int64_t bytes);
/* Returns true if the results of finished jobs, as counted by unpacker_count_results(), take less memory than
 * their limit. */
bool unpacker_has_capacity(const struct unpacker *u);
