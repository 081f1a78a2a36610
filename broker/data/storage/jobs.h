/* How a serving loop has the pool work on logs. There is one way to read, and one to write.
 *
 *     read_job     holds a range of a file, and no log. Nothing waits for it, so the log may be truncated or deleted meanwhile.
 *     write_job    takes along what it needs of logs in one directory: their unsynced files, a task's view (tasks.h), or the whole logs.
 *
 * Memory: a job is embedded in its owner, who zeroes it first. `done` may free it, or start it again.
 * Order:  `done` is called once, and never inside the call that starts the job.
 * Always: 1. an open log is borrowed only under a reservation
 *         2. no other write job uses a log while a reservation is granted */
#pragma once
#include "base/pool.h"
#include "log/read.h"
#include "log/sync.h"

struct open_log;
struct store;
struct store_dir;

/* Each log directory has a queue for each kind of work, which all loops share. So a slow disk delays no other directory, and slow syncs
 * delay no reads. */
enum dir_work {
    DIR_SYNC,       /* syncs that a request waits for */
    DIR_READ,       /* reads that a request waits for */
    DIR_OPEN,       /* loading a log for a request, truncating one, and rebuilding its indexes */
    DIR_CREATE,     /* creating the files of a new log, which takes a sync only where Kafka has run */
    DIR_BACKLOG,    /* loading the logs that no request waits for */
    DIR_WRITE_BACK, /* write_back.h */
    DIR_BACKGROUND, /* checkpoints, deletions, compaction, moves */
    DIR_WORK_KINDS
};

/* ---- reading; on any serving loop ---- */

/* Where the bytes of a range come from. It outlives the range. Both functions run in the pool. */
struct range_origin {
    struct pool_queue *queue;
    /* Brings the bytes into the range's file and into the page cache. NULL: the file has them, and is only read. */
    enum err (*load)(struct range_origin *origin, const struct log_range *range);
    void (*failed)(struct range_origin *origin, enum err err); /* may be NULL */
};

struct read_job {
    struct pool_job pool;
    const atomic_bool *canceled; /* if this is set before the job's turn, nothing is read. May be NULL */
    /* Reads `range` in the pool. NULL: the bytes are only brought into the page cache. */
    enum err (*read)(struct read_job *job);
    struct log_range range;
    enum err err; /* the result: E_OK, E_CANCELED, or that of loading or reading */
};
/* `done` gets job->pool.call. The range must have a file and an origin. The caller may drop it at once. */
void read_job_start(struct read_job *job, struct loop *here, const struct log_range *range, msg_fn done);

/* ---- writing; on the store's loop ---- */

struct write_job;
typedef enum err (*write_work_fn)(struct write_job *job);
typedef void (*write_done_fn)(struct write_job *job, enum err err);

struct write_job {
    struct pool_job pool; /* between two runs, the owner may use it */
    struct log_env *fork; /* of the borrowed logs; NULL: there are none */
    VECTOR(struct open_log *) to_sync;
    void (*log_synced)(struct open_log *o, enum err err); /* for each of them, before `done`. May be NULL */
    /* ---- jobs.c's own ---- */
    struct store_dir *dir; /* NULL: it isn't running */
    write_work_fn work;
    write_done_fn done;
    enum err err;
    struct log_sync *sync;
    enum log_sync_how how;
    int64_t sync_ns;
};
/* The next run syncs what the log has now, while appends and reads go on. Returns false if the log is reserved. */
bool write_job_add_sync(struct write_job *job, struct open_log *o, enum log_sync_how how);
/* The next run has the log to itself (log/lend.h). Returns the log that `work` may use. */
struct log *write_job_borrow(struct write_job *job, struct store *st, struct log *log);
/* The pool syncs, and calls `work`, which may be NULL. When the logs are back, `done` gets the result of `work`. */
void write_job_start(struct write_job *job, struct store_dir *dir, enum dir_work kind, write_work_fn work,
                     write_done_fn done);

/* ---- reservations ---- */

/* Several jobs of the pool may use a log's files while its loop appends and reads. Work that would disturb them, such as deleting or
 * truncating the log, reserves it first. A reservation is granted when the jobs have ended and the earlier reservations are released.
 * It cancels retention and compaction of the log (tasks.h). */
bool store_job_begin(struct open_log *o); /* false: the log is reserved, or is about to be */
void store_job_end(struct open_log *o);
struct log_reservation {
    struct list link;
    struct msg *call;
};
/* Returns `call` when it is granted. */
void store_reserve(struct open_log *o, struct log_reservation *r, struct msg *call);
bool reservation_is_granted(const struct log_reservation *r, const struct open_log *o);
void store_release(struct open_log *o);

/* Reserves one log, has a write job borrow it, and releases it. `work` may make any call on the log except those that free it. Meanwhile
 * the partition isn't ready, so its requests wait. A log whose files haven't been read yet is loaded first. The job is skipped if the
 * partition was deleted before its turn. */
struct exclusive_job {
    enum dir_work queue;
    /* Runs when the log is reserved; false skips `work`. May be NULL. */
    bool (*begin)(struct exclusive_job *job);
    enum err (*work)(struct exclusive_job *job, struct log *log); /* in the pool */
    void (*done)(struct exclusive_job *job, enum err err);        /* E_CANCELED: `work` was skipped */
    const int64_t *truncates_to; /* NULL: `work` doesn't lower the log's end */
    struct open_log *open;       /* set by exclusive_job_start() */
    /* ---- jobs.c's own ---- */
    struct log_reservation reservation;
    struct write_job write;
    struct log *lent;
    struct log_start from;
    bool was_stray; /* its directory was another topic's, and was renamed */
};
void exclusive_job_start(struct exclusive_job *job, struct open_log *o);
