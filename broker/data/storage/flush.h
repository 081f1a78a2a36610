/* Syncs the logs of one serving loop in the pool: when a request waits for that, and when flush.ms has expired.
 *
 * This is a group commit for each log directory. The logs that became due during one turn of the loop share one sync, and those that become
 * due while it runs share the next one. So a slow directory delays no other.
 *
 * Loop:   the store's.
 * Memory: one small allocation for each call that waits.
 * Order:  after a sync, store_ops.log_synced runs before the calls are returned. */
#pragma once
#include "broker/data/storage/store.h"

/* ---- one sync of open logs, which lie in the same directory; also for the checkpointer ---- */

struct sync_job {
    struct pool_job job;
    struct log_sync *sync;
    enum log_sync_how how;
    int64_t took_ns;
    VECTOR(struct open_log *) logs;
};
bool sync_job_add(struct store *st, struct sync_job *j, struct open_log *o,
                  enum log_sync_how how); /* false: the log is reserved */
void sync_job_run(struct pool_job *job);  /* in the pool */
/* Ends the sync of a job that has logs. If there is an `each`, it is called for each log. The job is empty afterwards. */
void sync_job_end(struct store *st, struct sync_job *j, void (*each)(struct open_log *o, enum err err));

/* ---- flushes; store_flush() in store.h asks for one ---- */

/* Part of each open log. */
struct log_flush {
    /* ---- flush.c's own ---- */
    struct flusher *flusher;
    struct list due;        /* linked while it waits for the next sync of its directory */
    struct list timed;      /* linked while it waits for flush.ms */
    struct list waits;      /* struct flush_wait.link, by offset */
    int n_files, files_dir; /* what it has added to dir_flush.n_files, and where */
    bool running;           /* a flush includes it now */
    bool postponed;         /* it was due while it was reserved */
};

struct flusher *flusher_new(struct store *st);
void flusher_stop(struct flusher *f, struct msg *call); /* waits for the flushes that are due */
void flusher_drop(struct flusher *f);

void flush_init_log(struct flusher *f, struct open_log *o);
void flush_forget(struct open_log *o);   /* returns the calls that wait */
void flush_schedule(struct open_log *o); /* after an append, or a change of its settings */
void flush_resume(struct open_log *o);   /* it is no longer reserved */
