/* Runs the compaction of a log in steps, on the log's own loop. Each step posts the message for the next one, so
 * other work gets its turn. Between steps it pauses as log.cleaner.io.max.bytes.per.second demands. A batch that is too
 * much work for a step goes to the unpacker.
 *
 * Loop:   the log's.
 * Memory: embedded in its owner, who keeps it until `done`.
 * Order:  `done` is called once, at the end. It is never called inside clean_task_start() or
 *         clean_task_stop(). */
#pragma once
#include "base/unpacker.h"
#include "log/clean.h"

struct clean_task {
    struct msg msg;
    struct timer timer;
    struct loop *loop;
    struct io *io;
    struct unpacker *unpacker; /* NULL: steps have no time limit */
    struct unpack_job job;
    struct clean *lent;  /* the compaction while the unpacker works on it; otherwise NULL */
    struct clean *clean; /* NULL once it has ended */
    double bytes_per_second;
    int64_t bytes;   /* read and written so far */
    int64_t free_at; /* loop time at which the rate allows the next step */
    int64_t reached; /* the new cleaner checkpoint, if it ended with E_OK */
    struct clean_progress progress;
    enum err err;
    bool waiting; /* for the timer */
    void (*done)(struct clean_task *t, enum err err);
};

/* Starts the task, which takes ownership of `clean`. Set loop, io, unpacker, bytes_per_second and done first. */
void clean_task_start(struct clean_task *t, struct clean *clean);
/* Cancels the compaction, so the log may be closed when this returns. `done` is called later with E_CANCELED. Does nothing if the
 * compaction has already ended. */
void clean_task_stop(struct clean_task *t);
