/* Syncs the logs of one serving loop to the disk, in the thread pool. Such a sync is called a flush. A log is
 * flushed when a request waits for that (store_flush()), and when its flush.ms has expired.
 *
 * Flushes are a group commit for each log directory. The logs that became due during one turn of the loop
 * share one flush, and the logs that become due while that flush runs share the next. Each directory has its
 * own flushes, so a slow directory delays no other.
 *
 * Loop:   the store's serving loop.
 * Memory: one small allocation for each call that waits.
 * Order:  after a flush, the callback store_ops.log_synced runs before the waiting calls are completed. */
#pragma once
#include "broker/data/storage/store.h"

/* The state of one log's flushes. Each struct open_log contains this struct. */
struct log_flush {
    /* ---- flush.c's own ---- */
    struct flusher *flusher;
    struct list due;   /* linked while the log waits for the next flush of its directory */
    struct list timed; /* linked while the log waits for flush.ms to expire */
    struct list waits; /* the calls that wait for a flush (struct flush_wait.link), ordered by offset */
    /* How many files this log keeps open until its next sync, and the index of the log directory that counts
     * these files in dir_flush.n_files. */
    int n_files, files_dir;
    bool running; /* true while a running flush includes this log */
    /* True if a flush became due while other work, such as a truncation, had reserved the log (jobs.h). */
    bool postponed;
};

struct flusher *flusher_new(struct store *st);
/* Stops the timer for flush.ms, and completes `call` when the flushes that are due have ended. */
void flusher_stop(struct flusher *f, struct msg *call);
void flusher_drop(struct flusher *f);

void flush_init_log(struct flusher *f, struct open_log *o);
/* Forgets a log that goes away, and completes the calls that wait for its flush. */
void flush_forget(struct open_log *o);
/* Schedules a flush if the log's settings demand one. Call it after an append, and after a change of the
 * settings. */
void flush_schedule(struct open_log *o);
/* Schedules the log's flush if it was postponed because other work, such as a truncation, had reserved the
 * log (jobs.h). Call it when that reservation has ended. */
void flush_resume(struct open_log *o);
