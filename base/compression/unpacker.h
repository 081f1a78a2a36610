/* The unpacker is a node's queue in the pool for slow work on records: decompressing, parsing and compressing. A loop first tries the work
 * itself as short work (codec.h). If that fails with E_TOO_SLOW, it sends the work here as a job.
 *
 * Loop:   unpacker_call() on any loop. `work` runs in the pool, and may read files; `done` runs on the caller's loop.
 * Memory: the machine's cores and memory determine how many jobs run at a time, so the memory for decompression doesn't grow with the
 *         number of clients. A job is embedded in its owner and must stay valid until `done`.
 * Order:  users take turns, each with as many jobs as run at a time. The jobs of one user begin in the order in which they arrive. */
#pragma once
#include "base/compression/codec.h"
#include "base/pool.h"

struct unpacker;

struct unpack_job;
typedef void (*unpack_fn)(struct unpack_job *job, struct codec_cache *codecs);

struct unpack_job {
    uint64_t user; /* request_user_hash() of the client; 0: the node itself */

    struct pool_job pooled;
    struct unpacker *unpacker;
    unpack_fn work;
    int64_t took_ns; /* how long `work` took; `done` may read it */
};

struct unpacker *unpacker_new(struct io *io, struct pool *pool);
void unpacker_drop(struct unpacker *u); /* all jobs must be done; NULL is fine */

/* Like pool_call(). `done` gets &job->pooled.call. */
void unpacker_call(struct loop *here, struct unpacker *u, struct unpack_job *job, unpack_fn work,
                   msg_fn done);
int64_t unpack_job_spent(const struct unpack_job *job); /* inside `work`: ns so far */

/* Any loop. Counts the bytes of results that wait to be written; a negative number says that they were freed. No job begins while
 * there are too many. So count a result only if freeing it doesn't depend on another job. */
void unpacker_count_results(struct unpacker *u, int64_t bytes);
bool unpacker_has_capacity(const struct unpacker *u);
