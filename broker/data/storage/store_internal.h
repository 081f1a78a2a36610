/* The structs that the files of storage/ share. Only store.c, loading.c and unloading.c change the fields,
 * unless a field's comment says otherwise. */
#pragma once
#include "base/call.h"
#include "base/check.h"
#include "base/cover.h"
#include "base/trace.h"
#include "broker/data/storage/checkpointer.h"
#include "broker/data/storage/cleaner.h"
#include "broker/data/storage/dir_watch.h"
#include "broker/data/storage/directory_moves.h"
#include "broker/data/storage/disk_growth.h"
#include "broker/data/storage/epoch_writer.h"
#include "broker/data/storage/flush.h"
#include "broker/data/storage/kept_logs.h"
#include "broker/data/storage/maintenance.h"
#include "broker/data/storage/move_requests.h"
#include "broker/data/storage/retention.h"
#include "broker/data/storage/scrubber.h"
#include "broker/data/storage/set_aside_files.h"
#include "broker/data/storage/stale_rows.h"
#include "broker/data/storage/store.h"
#include "broker/data/storage/tasks.h"
#include "broker/data/storage/write_back.h"
#include "log/dir/checkpoint.h"
#include "log/manifest_file.h"

/* One directory of log.dirs, as one serving loop sees it. */
struct store_dir {
    struct store *store;
    struct log_dir *log_dir;
    struct log_dir_last_run past;
    struct uuid id; /* the directory's id; zero if the directory couldn't be read at the start */
    uint32_t n_partitions;
    struct pool_queue *queues; /* the directory's job queues, one for each enum dir_work */
    struct range_origin for_requests, for_moves;
    int n_failed_reads; /* the failed reads that reading.c has examined since the start */
    bool close_failed;
    bool changed; /* true if a log here may have changed since the directory's last checkpoint began */
    struct stale_rows stale_rows;
    /* Set when this event loop knows that the directory has failed, or when another event loop has posted the
     * message `failure` to tell this loop. */
    atomic_flag failure_known;
    struct msg failure;
    /* The partitions that wait to be loaded in the background (stored_partition.backlog). */
    struct list backlog;
    int n_from_backlog; /* loads that have left `backlog` and are still running */
    /* Logs that nothing else may use any more, and that wait for a job of unloading.c to close them, delete
     * them, or rename them to -stray. */
    struct list unloading;
    int n_unload_jobs;
    struct msg start_unloading;
    bool unloading_posted;
    struct dir_syncs syncs; /* jobs.c changes it */
};

/* A partition that has, or will have, a directory on this broker. The struct exists whether the partition's
 * log is loaded or not. */
struct stored_partition {
    struct slice name;  /* the name of the partition's directory, such as "orders-7"; a NUL follows it */
    struct slice topic; /* the topic's name, which is the beginning of `name` */
    int32_t index;
    int dir; /* the partition's log directory, as an index in log.dirs */
    /* True if the partition got its directory since the broker's start, and was never loaded. */
    bool fresh;
    bool closed;            /* true if store_close() has closed the log */
    bool retention_due;     /* true if maintenance.c waits for the log to be loaded, to apply retention */
    bool floods;            /* true if the topic floods the partition's disk; flood_watch.c changes it */
    int64_t recovery_point; /* while the log is open, the recovery point that the checkpoint file has */
    int64_t start;          /* while the log is open, the log start offset that the checkpoint file has */
    int64_t hw;
    struct manifest_tip tip;
    /* The partition's open log. NULL if the log isn't loaded; then `recovery_point`, `start` and `hw` are
     * current. */
    struct open_log *open;
    /* Set instead of `open` while the log's load is running, or after the load has failed. */
    struct open_log *opening;
    struct list backlog;
    struct list to_scrub[SCRUB_QUEUES]; /* links for the scrubber's queues; scrubber.c changes them */
};

static inline const char *stored_name(const struct stored_partition *s)
{
    return (const char *)s->name.p;
}

/* Returns the partition's log, whether that is open or still opening, or NULL if there is none. */
static inline struct open_log *stored_log(const struct stored_partition *s)
{
    return s->open ? s->open : s->opening;
}

struct open_log {
    struct store *store;
    struct stored_partition *stored;
    /* The replica that uses the log; NULL if the log isn't loaded yet, or if the partition was removed. */
    struct partition *user;
    struct uuid topic_id;
    struct log *log;
    /* The topic's log settings; NULL if the topic has none of its own, so that store.defaults apply. */
    struct log_config *own_config;
    bool load_failed;
    /* True while the thread pool rebuilds an index, or examines a failed read; reading.c changes it. */
    bool reindexing;
    /* True if retention waits until other work has given up its exclusive use of the log (jobs.h). */
    bool retention_postponed;
    bool appended; /* true if the log was appended to since the last check of maintenance.c */
    /* The jobs of the thread pool that use the log's files (store_job_begin()). */
    int n_jobs;
    const int64_t *truncates_to; /* the offset of a pending truncation; NULL if no truncation is pending */
    /* The requests for exclusive use of the log (jobs.h); the first request is granted when n_jobs is 0. */
    struct list reservations;
    struct store_task *task; /* the running task, such as a compaction, or NULL; tasks.c changes it */
    struct list to_retain;   /* linked while the log waits in the queue of retention.c */
    struct log_flush flush;  /* flush.c changes it */
    struct log_write_back write_back;
    /* The counts of changed segments that `log` doesn't keep itself, such as those from before a move to
     * another directory. cleaner.c changes this field too. */
    struct log_changes changes;
    /* The log's move to another directory, or NULL; directory_moves.c changes it. */
    struct directory_move *move;
    /* flood_watch.c changes these three fields. */
    struct log_growth growth;
    struct account *writer; /* the user who has recently written most to the log; may be NULL */
    int64_t writer_lead;    /* by how many bytes that user is ahead of all others */
};

/* A call that works on several logs returns only its first error, `first`. Returns the error that applies to
 * the log `o`: a storage error applies only if this log is offline. */
static inline enum err open_log_own_error(const struct open_log *o, enum err first)
{
    return first == E_KAFKA_STORAGE_ERROR && !log_is_offline(o->log) ? E_OK : first;
}

/* A partition's name, and one of the log directories. */
struct named_dir {
    int dir;
    char name[];
};

struct store {
    struct log_storage *storage;
    /* `watch`, `flood_watch`, `checkpointer`, `epoch_writer`, `set_aside` and `kept` are shared by the whole node;
     * log_storage.c sets these fields. */
    struct dir_watch *watch;
    struct flood_watch *flood_watch;
    struct checkpointer *checkpointer;
    struct epoch_writer *epoch_writer;
    struct set_aside_files *set_aside;
    struct kept_logs *kept;
    struct serving_loop *owner;
    struct io *io;
    struct heap *heap;
    const struct store_ops *ops;
    struct codec_cache *codecs;
    struct log_env *env;
    struct store_dir *dirs; /* in the order of log.dirs */
    int n_dirs;
    /* `ignores_case` is true if a log directory's file system ignores the case of letters in names.
     * `has_logged_case` is true once a resulting clash of two topics' names was logged. */
    bool ignores_case, has_logged_case;
    /* True if a log directory couldn't be read at the start (store_mark_dir_unlisted()). */
    bool unlisted;
    struct log_config defaults; /* the log settings of topics without settings of their own */
    struct map partitions;      /* name → struct stored_partition */
    /* name → struct named_dir: the partition directories that are on a disk, but not in `partitions` */
    struct map unclaimed;
    /* Name → the newest deletion of a partition of that name that is still running. */
    struct map removals;
    /* Name → the log directory that store_place_in() has chosen for the partition. */
    struct map requested_dirs;
    _Atomic int n_loading; /* the loads that are waiting or running; other loops may read this field */
    VECTOR(struct msg *) await_loads;
    bool holds_removals;
    VECTOR(struct msg *) await_removals;
    int n_unloading;
    bool stopping;      /* true once the broker stops; then no load begins */
    struct msg *closed; /* the call that store_close() has to complete */
    struct msg scanned; /* log_storage.c's call for the scan after a power cut */
    bool dirty;         /* true if an offset in the checkpoint files may be out of date */
    struct flusher *flusher;
    struct write_back *write_back; /* log_storage.c sets it */
    struct maintenance *maintenance;
    struct cleaner *cleaner;
    struct retention *retention;
    struct scrubber *scrubber;
    struct directory_moves *moves;
    struct found_copies *found_copies;
};

static inline struct store_dir *open_log_dir(const struct open_log *o)
{
    return &o->store->dirs[o->stored->dir];
}

struct store *store_new(struct log_storage *storage, struct serving_loop *owner, const struct log_dirs *dirs,
                        struct pool_queue *queues);
/* Frees the store, whose logs must all be closed. Call it after the store's event loop has ended. */
void store_drop(struct store *st);

/* ---- directories ---- */

/* store_dir_in_metadata() returns the directory that the metadata names for this node's replica: an index in
 * log.dirs, or one of these values. */
enum { DIR_NOT_NAMED = -1, DIR_MISSING = -2 /* none of log.dirs has that id */ };
int store_dir_in_metadata(const struct store *st, const struct image_partition *ip);
/* Takes a log directory offline that couldn't be read at the start. Any partition that wasn't found may be in
 * that directory, so only partitions that were created since the start are placed in other directories. Call
 * it before the loop's first metadata image. */
void store_mark_dir_unlisted(struct store *st, int dir);
/* Returns true if the directory may be marked as shut down cleanly, and false if the next start has to scan
 * it. Call it after all logs were closed. */
bool store_dir_is_clean(const struct store *st, int dir);
/* Returns how many file descriptors the logs of this event loop may use. */
int store_files_max(const struct store *st);

/* ---- partitions ---- */

/* Adds a partition that the starting broker has found on disk. `rows` has the partition's offset from each
 * checkpoint file, or -1 where a file has none. Returns false if the store knows the partition already. */
bool store_add_found(struct store *st, int dir, const char *name, const int64_t rows[ROWS_KINDS]);
void store_add_unclaimed(struct store *st, int dir, struct slice name);
/* Puts a replica of a topic that is being undeleted into log.dirs[dir], where its kept log is. Does nothing if
 * the replica has files already, or if this broker has no such replica. */
void store_place_at_kept_log(struct store *st, const struct image_topic *topic, int32_t index, int dir);
/* Returns NULL if the store doesn't have the partition. */
struct stored_partition *store_find(const struct store *st, struct slice topic, int32_t index);
/* Like log_is_offline(), but also works for a partition that isn't loaded. */
bool store_is_offline(const struct store *st, const struct stored_partition *s);
/* Returns the partition, and gives it a log directory first if it has none. That is the directory that the
 * metadata names, or else one that this broker chooses and reports to the controller. Returns NULL if no
 * directory works, or if the partition's directory is missing and no other broker leads the partition. */
struct stored_partition *store_place(struct store *st, const struct image_topic *topic, int32_t index);
/* Chooses the log directory for a replica that this broker doesn't have yet, even if the topic doesn't exist.
 * The choice is forgotten at a restart, and when thousands of such choices are unused. */
void store_place_in(struct store *st, struct slice topic, int32_t index, int dir);
/* Removes the partition from the store. The caller frees `s`. */
void store_forget(struct store *st, struct stored_partition *s);
/* Returns the store's next open log from the position *at on, or NULL at the end. Skips the logs that have
 * failed, or of which a job in the thread pool has exclusive use (jobs.h). */
struct open_log *store_next_open(const struct store *st, uint32_t *at);
/* Ends a move: from now on the partition uses the log `copy`, which lies in the directory `dir`. The caller
 * deletes the old log. */
void store_replace_log(struct store *st, struct open_log *o, struct log *copy, int dir);

/* ---- loading.c ---- */

struct open_log *open_log_new(struct store *st, struct stored_partition *s, const struct image_topic *topic);
/* Starts to load the log of the partition `s` in the background (store_load_later()), and returns true if
 * there is a load to wait for. Returns false if `s` is NULL, was never written, or isn't in the metadata. */
bool store_load_files_later(struct store *st, const struct stored_partition *s);
void store_leave_backlog(struct store *st, struct stored_partition *s);
void store_stop_loading(struct store *st);
struct log_start store_log_start(const struct store *st, const struct open_log *o);
/* Calls log_load(), in the thread pool. If the directory belongs to another topic of the same name, renames
 * the directory to -stray, sets *is_stray, and begins an empty log. */
enum err store_read_files(struct io *io, struct log *log, struct log_start *from, bool *is_stray);

/* ---- unloading.c ---- */

/* Returns true if a directory `name` may exist on disk, although the partition is new to this store. */
bool store_may_have_directory(const struct store *st, struct slice name);
/* Keeps jobs away from a new log until the deletion of an earlier log with the same name has ended. */
void store_follow_removal(struct store *st, struct open_log *o);

/* ---- reading.c ---- */

void store_dir_init_origins(struct store_dir *dir);
/* Has the thread pool rebuild the log's indexes. This is the callback log_env_config.needs_reindex. */
bool store_reindex(void *store, struct log *log);

/* ---- checkpoints ---- */

struct dir_rows {
    struct checkpoint files[ROWS_KINDS];
    /* The contents of the file MANIFEST_CHECKPOINT: where each log ended at its last full sync
     * (log/manifest.h). */
    struct bytes tips;
};

/* Begins a checkpoint of log.dirs[dir] on this event loop. Returns true if the checkpoint has work to do,
 * because a log in the directory, or a line of its checkpoint files, may have changed since the last call. */
bool store_begin_checkpoint(struct store *st, int dir);
/* Adds the checkpoint lines of up to `max` partitions to `rows`, from the position *at on. Returns true if
 * more partitions are left. `saved` says that the lines that were last added for this directory have been
 * written to the disk. */
bool store_add_rows(struct store *st, int dir, bool saved, struct dir_rows *rows, uint32_t *at, int max);
/* Returns the number that stands for a topic's id in the file CHECKPOINT_TOPICS. */
int64_t checkpoint_topic(const struct uuid *topic_id);
