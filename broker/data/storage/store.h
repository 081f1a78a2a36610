/* A store has the logs of one serving loop: it knows the log directory of each partition, and keeps the logs
 * that are open. The replicas (broker/data/replica) ask the store to load a log, and then append to the log
 * and read it. The store does the rest in the background: flush.ms, retention, compaction, moves between
 * directories, and checkpoints.
 *
 * To load a log is to read its files and open it. A log is loaded only when it is needed. The "user" of an
 * open log is its struct partition. A function with a parameter `call` is asynchronous, and completes the
 * call with loop_return() (base/call.h).
 *
 * Loop:   the serving loop that owns the partitions.
 * Memory: a partition that wasn't used since the start costs its name and three offsets. An open log that
 *         nobody uses costs some hundred bytes and no file descriptor.
 * Always: an open log stays open until store_close(), store_delete() or store_set_aside(). Its struct
 *         open_log stays valid until its jobs have ended and its reservations are released (jobs.h). */
#pragma once
#include "base/containers/histogram.h"
#include "broker/data/storage/jobs.h"
#include "broker/node/partition_id.h"
#include "log/dir/stray.h"
#include "log/log.h"

enum { SYNC_MAX = 1024 /* the most logs that one flush syncs */ };

struct store;
struct open_log;
/* The replica that uses an open log. The store only passes the pointer back to its callbacks. */
struct partition;

/* Says which of the other replicas, or the backup, has copied the least of a log. Compaction keeps the
 * tombstones that this copy still lacks. Only a leader knows which copy is the slowest. */
struct slowest_copy {
    /* The offset up to which the slowest replica, or the backup, has copied the log; INT64_MAX if compaction
     * needn't keep any tombstone for them (log/clean/purges.h). */
    int64_t end;
    int32_t broker; /* the broker of the slowest replica; -1 if there is none, or if it isn't known */
    bool is_backup;
};

/* Callbacks from the store to the replicas. */
struct store_ops {
    /* Called when a log is loaded and ready for use. The callback must call open_log_set_user(). */
    void (*loaded)(struct serving_loop *owner, struct open_log *o, const struct partition_id *id);
    /* Called when store_close() takes the partition's log away. */
    void (*closing)(struct serving_loop *owner, struct partition *p);
    int64_t (*high_watermark)(const struct partition *p);
    struct slowest_copy (*slowest_copy)(const struct partition *p);
    /* Returns an offset that limits retention: no segment that reaches beyond the offset is deleted. */
    int64_t (*retention_end)(struct partition *p);
    /* Called when a move has replaced the log by its copy in another directory. */
    void (*log_replaced)(struct partition *p);
    /* Called when the result of open_log_lacks_space() may have changed (flood_watch.h). */
    void (*space_changed)(struct partition *p);
    /* Called when the log was synced, scanned, or changed by a job in the thread pool. */
    void (*log_synced)(struct serving_loop *owner, struct partition *p);
    /* Called when more damaged records were found in the log (see log_env_config.damaged). */
    void (*log_damaged)(struct serving_loop *owner, struct partition *p);
    /* Called when this one log has failed and goes offline (see log_env_config.log_failed). */
    void (*log_failed)(struct partition *p);
    void (*dir_failed)(struct serving_loop *owner, const struct log_dir *dir);
};
void store_set_ops(struct store *st, const struct store_ops *ops);

/* ---- loading (loading.c) ---- */

/* To load a partition, the thread pool reads the partition's files, and scans them if the broker didn't close
 * the log before its restart. Then the callback store_ops.loaded runs. For a partition that has no files, the
 * callback runs at once, inside store_try_load(), store_prepare() or store_load_later(). */

/* Loads the partition if that needs no work in the thread pool. Returns false if the pool would have to load
 * the partition. Returns true if the partition is loaded now, and also if it is offline. */
bool store_try_load(struct store *st, const struct image_topic *topic, int32_t index);
/* Loads the partition for a request. If `use` is FOR_APPENDING, also creates the log's files. Completes
 * `call`, which may be NULL, whether the load has succeeded or not. */
void store_prepare(struct store *st, const struct image_topic *topic, int32_t index, enum partition_use use,
                   struct msg *call);
/* Loads the partition in the background, where each directory loads only a few partitions at a time
 * (num.recovery.threads.per.data.dir). Returns false if there is no load to wait for. */
bool store_load_later(struct store *st, const struct image_topic *topic, int32_t index);
/* Completes `call` when none of the store's partitions is being loaded. */
void store_await_loads(struct store *st, struct msg *call);
/* Returns true if the partition's log directory has failed or is missing, or if the partition's log or its
 * last load has failed. */
bool store_has_failed(struct store *st, const struct image_topic *topic, int32_t index);

/* ---- open logs ---- */

void open_log_set_user(struct open_log *o, struct partition *user);
/* Returns the replica that uses the log, or NULL if the partition was removed. */
struct partition *open_log_user(const struct open_log *o);
/* Returns the partition's log. The pointer is valid until a move to another directory replaces the log
 * (store_ops.log_replaced). */
struct log *open_log_current(const struct open_log *o);
int64_t open_log_checkpointed_hw(const struct open_log *o);
/* Returns true if, before its restart, the broker has shut the log's directory down cleanly, and knew then
 * that its logs lacked no records. */
bool store_was_closed_cleanly(const struct store *st, const struct open_log *o);
struct uuid store_dir_id(const struct store *st, const struct open_log *o);

/* Reads the default log settings, which apply to topics without settings of their own. Afterwards, call
 * store_configure() for each open log. */
void store_configure_defaults(struct store *st);
/* Applies the topic's settings to the log. Call it when they may have changed. */
void store_configure(struct store *st, struct open_log *o);
void store_appended(struct store *st, struct open_log *o);
/* Has the thread pool sync the records that the log has now (flush.h). Completes `call`, which may be NULL,
 * when these records are on disk, or the sync has failed, or the log was removed. */
void store_flush(struct store *st, struct open_log *o, struct msg *call);
bool store_is_flushing(const struct store *st);
/* With log.durable, an append keeps a file open until the file is synced. store_lacks_files() returns true if
 * the log's directory has fewer than `spare` file descriptors left for that. Only then may you call
 * store_await_files(), which completes `call` after the directory's next sync. */
bool store_lacks_files(const struct store *st, const struct open_log *o, int spare);
void store_await_files(struct store *st, const struct open_log *o, struct msg *call);
/* Has the checkpoint files rewritten if they have offsets beyond what a truncation has left of the log
 * (stale_rows.h). Completes `call` when the files have no such offset. Call it after the log was
 * truncated. */
void store_truncated(struct store *st, struct open_log *o, struct msg *call);
/* Returns how many bytes of truncated records may still be saved in the log's directory, as the argument for
 * log_set_aside(). */
int64_t store_set_aside_room(const struct store *st, const struct open_log *o);
/* Notes that a high watermark has changed, so that the next checkpoint writes its files. */
void store_offsets_changed(struct store *st);
/* Raises the log start offset to `offset`, and has the segments before that offset deleted soon. */
enum err store_delete_records(struct store *st, struct open_log *o, int64_t offset);
/* Deletes the log's expired segments soon. Call it when the result of store_ops.retention_end has risen. */
void store_check_retention(struct open_log *o);
/* Returns true if Kafka was the last to use the log's directory before this process started. */
bool store_dir_was_written_by_kafka(const struct store *st, const struct open_log *o);
/* Returns the offset up to which the log is compacted, or -1 if the log was never compacted. */
int64_t store_compacted_below(const struct store *st, const struct open_log *o);
/* Keeps any compaction of the log from beginning during the next `ms` milliseconds. */
void store_hold_compaction(struct store *st, struct open_log *o, int64_t ms);
/* store_hold_removals() pauses retention and compaction: while `is_on` is set, neither begins in this store.
 * Only during such a pause may you call store_await_removals(), which completes `call` when the pause
 * ends. */
void store_hold_removals(struct store *st, bool is_on);
bool store_holds_removals(const struct store *st);
void store_await_removals(struct store *st, struct msg *call);
/* Counts how often a log's segments were changed since the log was loaded. The counts continue when the log
 * moves to another directory. */
struct log_changes {
    uint32_t compactions; /* compactions that have begun */
    /* How often compaction or a repair has replaced segments, and how many repairs may have changed which
     * batches the log has (log_rewrites() and log_amendments()). */
    uint32_t rewrites, amendments;
};
struct log_changes open_log_changes(const struct open_log *o);
/* Syncs and closes all logs, waits for the running deletions, and then completes `call`. Call it after
 * log_storage_stop(). */
void store_close(struct store *st, struct msg *call);

/* ---- the node's epoch journal (epoch_writer.h) ---- */

struct epochs_write {
    struct msg call;
    struct partition_id id;
    struct epochs epochs;
    bool is_stored; /* the result: true if the entry is on disk, false if the node is stopping */
    /* ---- epoch_writer.c's own ---- */
    struct epoch_writer *writer;
    struct list link;
    int64_t image_offset;
};
/* Stores the leader epochs write->epochs, with their start offsets, as the partition's new entry in the
 * node's epoch journal on disk. Then calls `done` with write->call. Writes end in the order in which they
 * began. */
void store_write_epochs(struct store *st, struct epochs_write *write, msg_fn done);
/* Returns true if replicas have waited too long for a write of the epoch journal, the file that stores where
 * leader epochs begin (dir_watch.h). */
bool store_is_journal_blocked(const struct store *st);
/* Adds to `out` the leader epochs that the epoch journal had for the partition when the node started, if it
 * had any. */
void store_find_epochs(const struct store *st, const struct partition_id *id, struct epochs *out);

/* ---- reading (reading.c) ---- */

/* Returns the job queue and callbacks (an origin, jobs.h) with which the thread pool reads from this log's
 * files. The origin lives as long as the store. */
struct range_origin *open_log_origin(const struct open_log *o);
/* Returns true while the thread pool rebuilds an index of the log. A read that finds a wrong index starts the
 * rebuild, and returns E_PENDING. store_prepare() waits until the rebuild has ended. */
bool open_log_is_reindexing(const struct open_log *o);

/* ---- creating and deleting partitions ---- */

/* Chooses the log directory for a partition that has just been created, and reports the choice to the
 * controller. */
void store_place_new(struct store *st, const struct image_topic *topic, int32_t index);
/* Reports a replica's log directory to the controller, if the metadata doesn't name a directory although the
 * choice is already made. That happens if AlterReplicaLogDirs has chosen the directory, or if the replica's
 * files are still there. */
void store_report_dir(struct store *st, const struct image_topic *topic, const struct image_partition *ip);
/* Deletes the partition's log, open or not, if this store has it. The thread pool renames the partition's
 * directory, and removes the directory later. A new partition of the same name may be used at once: its load
 * waits until the rename is durable. */
void store_delete(struct store *st, const struct image_topic *topic, int32_t index);
/* Like store_delete(), but keeps the log for an undeletion of its topic (kept_logs.h). `is_in_sync` says that
 * the log is known to have every committed record. */
void store_keep(struct store *st, const struct image_topic *topic, int32_t index, bool is_in_sync);
/* Like store_delete(), but keeps the partition's files: the directory is renamed to -stray, and `note` is
 * stored with it. If the checkpoint has a higher high watermark than `note`, the checkpoint's is stored. */
void store_set_aside(struct store *st, const struct image_topic *topic, int32_t index,
                     struct stray_note note);

/* ---- the kept logs of deleted topics (kept_logs.h); on the first serving loop ---- */

struct kept_summary {
    struct partition_id id; /* with the id that the topic had before its deletion */
    struct uuid dir_id;
    int64_t in_sync_end; /* see log/dir/kept.h */
    int64_t bytes;
};
typedef void (*kept_log_fn)(void *arg, const struct kept_summary *log);
/* Lists the log directories again, and completes `call` when that is done. */
void store_refresh_kept_logs(struct store *st, struct msg *call);
/* Calls `visit` for each kept log that the last listing has found. */
void store_visit_kept_logs(const struct store *st, kept_log_fn visit, void *arg);

/* ---- stray directories; on the first serving loop. `dir` is an index in log.dirs ---- */

/* A callback that gets the names of all directories ending in -stray in log.dirs[dir], each time that
 * set_aside_files.h has listed that log directory. The names are valid only during the callback. */
typedef void (*strays_listed_fn)(void *arg, int dir, const char *const *names, int n);
void store_watch_strays(struct store *st, strays_listed_fn listed, void *arg);
void store_list_strays_again(struct store *st, int dir);
/* Removes the partition directory `name` with its files. The directory must already be renamed to end in
 * -delete, and that rename must be durable. */
void store_delete_renamed(struct store *st, int dir, const char *name);
const char *store_dir_path(const struct store *st, int dir);
struct pool_queue *store_background_queue(const struct store *st, int dir);

/* ---- for DescribeLogDirs and the monitor; `dir` is an index in log.dirs ---- */

bool store_dir_is_offline(const struct store *st, int dir);

struct replica_location {
    int dir;
    int64_t size;
    int future_dir; /* the directory to which the replica is being moved; -1 if it isn't being moved */
    int64_t future_size;
    int64_t future_lag; /* how many offsets the copy in `future_dir` is behind */
};
/* Starts to load a replica that has files, because store_locate() knows the size only of a loaded replica. If
 * this returns true, wait with store_await_loads(). */
bool store_load_for_locate(struct store *st, const struct image_topic *topic, int32_t index);
/* Fills `out` with the replica's directory and size. Returns false if the replica is offline or not loaded. A
 * replica that was never used has no files yet, and gets size 0. */
bool store_locate(struct store *st, const struct image_topic *topic, int32_t index,
                  struct replica_location *out);

struct stored_summary {
    struct slice topic;
    int32_t index;
    /* NULL if the partition isn't loaded; then `start` and `hw` have its offsets. */
    const struct partition *user;
    int64_t start, hw;
    bool is_offline;             /* the log, or its whole directory, has failed */
    const struct open_log *open; /* set only if `user` is set */
};
/* Iterates over all partitions of the store: fills `out` with the next partition, or returns false at the
 * end. Begin with *at = 0. Partitions may be added or removed between calls. */
bool store_next(const struct store *st, uint32_t *at, struct stored_summary *out);
/* Returns the environment that the store's logs share, so that the monitor can read its counters. */
const struct log_env *store_env(const struct store *st);

/* Histograms of how long the syncs of this loop's logs in one directory take. */
struct dir_syncs {
    struct histogram flushes, checkpoints;
};
const struct dir_syncs *store_dir_syncs(const struct store *st, int dir);

struct compaction_backlog {
    int64_t bytes;    /* the size of the log's uncompacted part, if the log is due for compaction */
    int64_t delay_ms; /* the time since store_compaction_backlog() first found the log due */
    /* True if a compaction has failed; the log isn't compacted again before the broker's next start. */
    bool has_failed;
};
struct compaction_backlog store_compaction_backlog(struct store *st, const struct open_log *o);
