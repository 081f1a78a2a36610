/* A serving loop must not wait for the disk, so it hands such work on logs to the thread pool, as jobs. There
 * are two kinds of job:
 *
 *     read_job     holds only a range of a file, and no log. Nothing waits for a read job, so the log may be
 *                  truncated or deleted meanwhile.
 *     write_job    works on logs of one directory, and takes along what it needs: their unsynced files, a
 *                  task's view of a log (tasks.h), or whole logs. A job that takes a whole log "borrows" the
 *                  log: the loop can't use the log until the job has ended.
 *
 * A reservation is a lock that keeps other write jobs away from a log; see store_reserve().
 *
 * Memory: a job is embedded in a struct of its owner, who zeroes the job first. The callback `done` may free
 *         the job, or start it again.
 * Order:  `done` is called once, and never inside the function that starts the job.
 * Always: 1. a job borrows an open log only under a reservation
 *         2. no other write job uses a log while a reservation of the log is granted */
#pragma once
#include "base/pool.h"
#include "log/read.h"
#include "log/sync.h"

struct open_log;
struct store;
struct store_dir;

/* The kinds of work on a log directory. Each directory has one job queue for each kind, and all loops share
 * these queues. So a slow disk delays no other directory, and slow syncs delay no reads. */
enum dir_work {
    DIR_SYNC, /* syncs that a request waits for */
    DIR_READ, /* reads that a request waits for */
    DIR_OPEN, /* loading a log for a request, truncating one, and rebuilding its indexes */
    /* Creating the files of a new log, which needs a sync only in a directory that Kafka has used. */
    DIR_CREATE,
    DIR_BACKLOG,    /* loading the logs that no request waits for */
    DIR_WRITE_BACK, /* writing the page cache back to the disk (write_back.h) */
    DIR_BACKGROUND, /* checkpoints, deletions, compaction, moves */
    DIR_WORK_KINDS
};

/* ---- reading; on any serving loop ---- */

/* Says where the bytes of a log_range come from, and in which job queue they are read. An origin outlives its
 * ranges. Both functions run in the thread pool. */
struct range_origin {
    struct pool_queue *queue;
    /* Brings the range's bytes into the range's file and into the page cache. NULL if the file has the bytes
     * already, and only has to be read. */
    enum err (*load)(struct range_origin *origin, const struct log_range *range);
    /* Called if loading or reading a range has failed. May be NULL. */
    void (*failed)(struct range_origin *origin, const struct log_range *range, enum err err);
};

struct read_job {
    struct pool_job pool;
    /* If this flag is set before the job begins to run, the job reads nothing. May be NULL. */
    const atomic_bool *canceled;
    /* Reads `range`, in the thread pool. If this is NULL, the job only brings the range's bytes into the page
     * cache. */
    enum err (*read)(struct read_job *job);
    struct log_range range;
    enum err err; /* the result: E_OK, E_CANCELED, or the error from loading or reading the range */
};
/* Starts a job that reads `range` in the thread pool. Afterwards `done` is called on the loop `here`, with
 * job->pool.call. The range must have a file and an origin. The job takes its own reference to the file, so
 * the caller may drop the range at once. */
void read_job_start(struct read_job *job, struct loop *here, const struct log_range *range, msg_fn done);

/* ---- writing; on the store's loop ---- */

struct write_job;
typedef enum err (*write_work_fn)(struct write_job *job);
typedef void (*write_done_fn)(struct write_job *job, enum err err);

struct write_job {
    struct pool_job pool; /* the job's owner may use this field while the job isn't running */
    /* The environment in which the thread pool uses the logs that this job has exclusive use of
     * (write_job_borrow()); NULL if the job has no such log. */
    struct log_env *fork;
    VECTOR(struct open_log *) to_sync;
    /* Called for each log in `to_sync` after the sync, before `done`. May be NULL. */
    void (*log_synced)(struct open_log *o, enum err err);
    /* ---- jobs.c's own ---- */
    struct store_dir *dir; /* the directory that the job works in; NULL if the job isn't running */
    write_work_fn work;
    write_done_fn done;
    enum err err;
    struct log_sync *sync;
    enum log_sync_how how;
    int64_t sync_ns;
};
/* Adds a log to those that the job will sync. The job syncs what the log has now, while appends and reads go
 * on. Returns false, and adds nothing, if other work has reserved the log for itself (store_reserve()). */
bool write_job_add_sync(struct write_job *job, struct open_log *o, enum log_sync_how how);
/* Gives the job exclusive use of `log` (log/lend.h), until the job has been started with write_job_start()
 * and has ended. Returns the log that the job's `work` function may use. */
struct log *write_job_borrow(struct write_job *job, struct store *st, struct log *log);
/* Starts the job in the directory's queue for `kind`. The thread pool syncs the logs that
 * write_job_add_sync() has added, and then calls `work`, which may be NULL. Afterwards the event loop may use
 * the job's logs again, and `done` is called there with the result of `work`. */
void write_job_start(struct write_job *job, struct store_dir *dir, enum dir_work kind, write_work_fn work,
                     write_done_fn done);

/* ---- reservations ---- */

/* Several jobs in the thread pool may use a log's files while the log's loop appends and reads.
 * store_job_begin() and store_job_end() count these jobs. Work that would disturb the jobs, such as deleting
 * or truncating the log, reserves the log first. A reservation is granted when the jobs have ended and the
 * earlier reservations are released. A reservation cancels a running retention or compaction of the log
 * (tasks.h). */
/* Counts one more job of the thread pool as using the log's files, until store_job_end(). Returns false if no
 * job may begin, because other work has exclusive use of the log, or waits for it (store_reserve()). */
bool store_job_begin(struct open_log *o);
void store_job_end(struct open_log *o);
struct log_reservation {
    struct list link;
    struct msg *call;
};
/* Asks for exclusive use of the log. Completes `call` when the reservation is granted. */
void store_reserve(struct open_log *o, struct log_reservation *r, struct msg *call);
bool reservation_is_granted(const struct log_reservation *r, const struct open_log *o);
void store_release(struct open_log *o);

/* A job that has one log to itself: it reserves the log, runs `work` on the log in the thread pool, and
 * releases the log. `work` may call any function of the log, except those that free the log. Meanwhile the
 * partition isn't ready, so its requests wait. A log whose files haven't been read yet is loaded first. The
 * job is skipped if the partition is deleted before the job's turn. */
struct exclusive_job {
    enum dir_work queue;
    /* Called on the log's event loop once the job has exclusive use of the log. If the callback returns
     * false, `work` is skipped. May be NULL. */
    bool (*begin)(struct exclusive_job *job);
    enum err (*work)(struct exclusive_job *job, struct log *log); /* runs in the thread pool */
    /* Gets the result of `work`, or E_CANCELED if `work` was skipped. */
    void (*done)(struct exclusive_job *job, enum err err);
    /* The offset to which `work` truncates the log; NULL if `work` doesn't lower the log's end. */
    const int64_t *truncates_to;
    struct open_log *open; /* set by exclusive_job_start() */
    /* ---- jobs.c's own ---- */
    struct log_reservation reservation;
    struct write_job write;
    struct log *lent;
    struct log_start from;
    /* True if the log's directory turned out to belong to another topic, and was renamed to -stray. */
    bool was_stray;
};
void exclusive_job_start(struct exclusive_job *job, struct open_log *o);
