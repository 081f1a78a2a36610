/* The unpacker is a node's thread for slow work on records: decompressing, parsing and compressing. A loop first tries the work itself
 * as short work (codec.h). If that fails with E_BUSY, it sends the work here as a job.
 *
 * Loop:   unpacker_add() on any loop. `run` runs on the unpacker, which may read files; `done` runs on the job's loop.
 * Memory: one job runs at a time, so the memory for decompression doesn't grow with the number of clients.
 *         A job is embedded in its owner and lent until `done`.
 * Order:  users take turns, job by job. The jobs of one user run in the order in which they arrive. */
#pragma once
#include "codec.h"
#include "io.h"

struct unpacker;

struct unpack_job {
    void (*run)(struct unpack_job *job, struct codec_cache *codecs);
    void (*done)(struct unpack_job *job);
    struct loop *loop;
    uint64_t user; /* request_user_hash() of the client; 0: the node itself */

    struct unpacker *unpacker;
    struct msg msg;
    struct list link;
    int64_t began_ns;
    int64_t took_ns; /* for `done` */
};

struct unpacker *unpacker_start(struct io *io);
/* All jobs must be done. Posts `stopped` to `tell`; after that the unpacker may be dropped. */
void unpacker_stop(struct unpacker *u, struct msg *call);
void unpacker_drop(struct unpacker *u); /* NULL is fine */
struct loop *unpacker_loop(const struct unpacker *u);

void unpacker_add(struct unpacker *u, struct unpack_job *job);
int64_t unpack_job_spent(const struct unpack_job *job); /* inside `run`: ns so far */

/* Any thread. Counts the bytes of results that wait to be written; a negative number says that they were freed. No job begins while
 * there are too many. So count a result only if freeing it doesn't depend on another job. */
void unpacker_count_results(struct unpacker *u, int64_t bytes);
bool unpacker_has_room(const struct unpacker *u);
