/* Syncs the logs of one serving loop in the pool: when a request waits for that (store_flush()), and when flush.ms has expired.
 *
 * This is a group commit for each log directory. The logs that became due during one turn of the loop share one sync, and those that become
 * due while it runs share the next one. So a slow directory delays no other.
 *
 * Loop:   the store's.
 * Memory: one small allocation for each call that waits.
 * Order:  after a sync, store_ops.log_synced runs before the calls are returned. */
#pragma once
#include "broker/data/storage/store.h"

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
