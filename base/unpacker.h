/* The unpacker is a node's thread for slow work on records: decompressing, parsing and compressing. A loop first tries the work itself
 * as short work (codec.h). If that fails with E_BUSY, it sends the work here as a job.
 *
 * Loop:   unpacker_call() on any loop. `work` runs on the unpacker, which may read files; `done` runs on the caller's loop.
 * Memory: one job runs at a time, so the memory for decompression doesn't grow with the number of clients.
 *         A job is embedded in its owner and must stay valid until `done`.
 * Order:  users take turns, job by job. The jobs of one user run in the order in which they arrive. */
#pragma once
#include "call.h"
#include "codec.h"

struct unpacker;

struct unpack_job;
typedef void (*unpack_fn)(struct unpack_job *job, struct codec_cache *codecs);

struct unpack_job {
    uint64_t user; /* request_user_hash() of the client; 0: the node itself */

    struct msg call;
    struct unpacker *unpacker;
    unpack_fn work;
    struct list link;
    int64_t began_ns;
    int64_t took_ns; /* how long `work` took; `done` may read it */
};

struct unpacker *unpacker_start(struct io *io);
/* All jobs must be done. Returns `call` when the thread has ended; after that the unpacker may be dropped. */
void unpacker_stop(struct unpacker *u, struct msg *call);
void unpacker_drop(struct unpacker *u); /* NULL is fine */
struct loop *unpacker_loop(const struct unpacker *u);

/* Like loop_call(), but the job waits for its turn, and is returned when `work` returns. `done` gets job->call. */
void unpacker_call(struct loop *here, struct unpacker *u, struct unpack_job *job, unpack_fn work,
                   msg_fn done);
int64_t unpack_job_spent(const struct unpack_job *job); /* inside `work`: ns so far */

/* Any thread. Counts the bytes of results that wait to be written; a negative number says that they were freed. No job begins while
 * there are too many. So count a result only if freeing it doesn't depend on another job. */
void unpacker_count_results(struct unpacker *u, int64_t bytes);
bool unpacker_has_capacity(const struct unpacker *u);
