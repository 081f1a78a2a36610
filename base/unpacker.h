/* The thread of a node that unpacks, walks and compresses records when that takes too long for the loop that needs it. A loop tries
 * the work itself first, as short work (codec.h), and sends it here if that ends with E_BUSY.
 *
 * Loop:   unpacker_add() on any loop. `run` runs on the unpacker, which may read files; `done` runs on the job's loop.
 * Memory: one job runs at a time, so windows and unpacked records exist once in a node, however many clients ask for them.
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
    uint64_t user; /* a hash of who asked for it; 0: the node itself */

    struct unpacker *unpacker;
    struct msg msg;
    struct list link;
    int64_t began_ns;
    int64_t took_ns; /* for `done` */
};

struct unpacker *unpacker_start(struct io *io);
/* Every job is done. Posts `stopped` to `tell`; after that the unpacker may be dropped. */
void unpacker_stop(struct unpacker *u, struct loop *tell, struct msg *stopped);
void unpacker_drop(struct unpacker *u); /* NULL is fine */
struct loop *unpacker_loop(const struct unpacker *u);

void unpacker_add(struct unpacker *u, struct unpack_job *job);
int64_t unpack_job_spent(const struct unpack_job *job); /* inside `run`: ns so far */

/* Any thread. Counts results that wait to be written, and with a negative number that they are freed. While there are too many, no job
 * begins. So a result may only be counted if it is freed without another job. */
void unpacker_count_results(struct unpacker *u, int64_t bytes);
bool unpacker_has_room(const struct unpacker *u);
